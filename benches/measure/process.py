"""A child process that can be pinned to CPUs, and its memory and CPU usage."""

from __future__ import annotations

import contextlib
import os
import signal
import socket
import subprocess
import time
from collections.abc import Iterator, Sequence
from pathlib import Path

#: Seconds to wait for a process to stop before failing.
STOP_TIMEOUT_S = 60


def pinned(command: Sequence[str | Path], cores: str | None) -> list[str]:
    """Returns the command, pinned to `cores` (in `taskset` notation)."""
    return [*(["taskset", "-c", cores] if cores else []), *map(str, command)]


def cpu_times(pid: int) -> tuple[float, float]:
    """Returns the user and system CPU time of any process."""
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    ticks = os.sysconf("SC_CLK_TCK")
    return int(fields[11]) / ticks, int(fields[12]) / ticks


def resident_bytes(pid: int, field: str = "VmRSS") -> int:
    """Returns the resident memory of any process, or another field of its status."""
    status = Path(f"/proc/{pid}/status").read_text()
    line = next(line for line in status.splitlines() if line.startswith(f"{field}:"))
    return int(line.split()[1]) * 1024


class Process:
    """A running program whose output goes to a log file."""

    def __init__(self, command: Sequence[str | Path], log: Path, cores: str | None = None) -> None:
        self.log = log
        self.cores = cores
        self.spawned = time.monotonic()
        with log.open("ab") as output:
            self._child = subprocess.Popen(
                pinned(command, cores), stdin=subprocess.DEVNULL, stdout=output, stderr=output
            )

    @property
    def pid(self) -> int:
        """The process id."""
        return self._child.pid

    def is_running(self) -> bool:
        """Returns whether the process is still running."""
        return self._child.poll() is None

    def resident_bytes(self) -> int:
        """Returns the process's resident memory."""
        return resident_bytes(self.pid)

    def peak_bytes(self) -> int:
        """Returns the process's peak resident memory."""
        return resident_bytes(self.pid, "VmHWM")

    def reset_peak(self) -> None:
        """Lowers the process's peak resident memory to the current value."""
        Path(f"/proc/{self.pid}/clear_refs").write_text("5")

    def cpu_seconds(self) -> float:
        """Returns the process's total CPU time."""
        return sum(self.cpu_times())

    def cpu_times(self) -> tuple[float, float]:
        """Returns the process's user and system CPU time."""
        return cpu_times(self.pid)

    def stop(self, number: signal.Signals = signal.SIGTERM) -> int:
        """Stops the process, and returns its exit status."""
        if self.is_running():
            self._child.send_signal(number)
        try:
            return self._child.wait(STOP_TIMEOUT_S)
        except subprocess.TimeoutExpired:
            self._child.kill()
            self._child.wait()
            raise

    def last_line(self) -> str:
        """Returns the end of the log, which explains why a process exited."""
        lines = self.log.read_text(errors="replace").splitlines()
        return lines[-1] if lines else "no output"


@contextlib.contextmanager
def running(process: Process) -> Iterator[Process]:
    """Stops the process when the block exits."""
    try:
        yield process
    finally:
        process.stop()


def busy_share(seconds: float = 0.5) -> float:
    """Returns the current system-wide CPU usage, as a fraction."""

    def times() -> tuple[int, int]:
        line = Path("/proc/stat").read_text().partition("\n")[0]
        fields = [int(field) for field in line.split()[1:9]]
        return sum(fields), fields[3] + fields[4]

    all_before, idle_before = times()
    time.sleep(seconds)
    all_after, idle_after = times()
    return 1 - (idle_after - idle_before) / (all_after - all_before)


def free_port() -> int:
    """Returns a loopback port that is currently free."""
    with socket.socket() as listener:
        listener.bind(("127.0.0.1", 0))
        return int(listener.getsockname()[1])


def wait_for_port(process: Process, port: int) -> None:
    """Waits until the process accepts connections."""
    while True:
        with contextlib.suppress(OSError), socket.create_connection(("127.0.0.1", port), 1):
            return
        if not process.is_running():
            raise RuntimeError(f"a server exited: {process.last_line()}")
        time.sleep(0.02)
