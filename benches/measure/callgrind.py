"""Runs a server under callgrind, and reads its profile.

The format is described at https://valgrind.org/docs/manual/cl-format.html.
"""

from __future__ import annotations

import subprocess
from collections import Counter, defaultdict
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path

from process import Process


@dataclass
class Function:
    """What a function cost, without the functions that it called."""

    instructions: int = 0
    system_calls: int = 0
    #: How often each other function called this one.
    calls: Counter[str] = field(default_factory=Counter)
    #: The instructions that those calls took, including nested calls.
    callers: Counter[str] = field(default_factory=Counter)


#: Functions by name. A hash at the end distinguishes the instances of a generic function.
Profile = dict[str, Function]


class Callgrind:
    """Records one profile, and leaves it in a file that `callgrind_annotate` and KCachegrind can read."""

    def __init__(self, file: Path) -> None:
        file.parent.mkdir(parents=True, exist_ok=True)
        self._file = file
        #: The command that runs the server. Counting starts only in `record`.
        self.wrapper = [
            *("env", "TOKIO_WORKER_THREADS=1", "valgrind", "--tool=callgrind", "--instr-atstart=no"),
            *("--collect-systime=yes", "--demangle=no", "--separate-recs=1", "--compress-strings=no"),
            f"--callgrind-out-file={file}.raw",
        ]

    def record(self, process: Process, warm_up: Callable[[], object], load: Callable[[], None]) -> Profile:
        """Returns what `process` does during `load`."""
        _control(process, "--instr=on")
        warm_up()
        _control(process, "--zero")
        load()
        _control(process, "--dump")
        _control(process, "--instr=off")

        dump = Path(f"{self._file}.raw.1")
        text = subprocess.run(["c++filt"], input=dump.read_text(), check=True, capture_output=True, text=True).stdout
        dump.unlink()
        self._file.write_text(text)
        return parse(text)


def _control(process: Process, command: str) -> None:
    subprocess.run(["callgrind_control", command, str(process.pid)], check=True, capture_output=True)


def parse(text: str) -> Profile:
    """Reads a profile whose first events are instructions and system calls."""
    profile: Profile = defaultdict(Function)
    name = callee = ""
    lines = iter(text.splitlines())
    for line in lines:
        key, _, value = line.partition("=")
        if key == "fn":
            name = value
        elif key == "cfn":
            callee = value
        elif key == "calls":
            instructions, _ = _costs(next(lines))
            if callee != name:
                profile[callee].calls[name] += int(value.split()[0])
                profile[callee].callers[name] += instructions
        elif line.startswith(tuple("0123456789+-*")):
            instructions, system_calls = _costs(line)
            profile[name].instructions += instructions
            profile[name].system_calls += system_calls
    return profile


def _costs(line: str) -> tuple[int, int]:
    # A line omits trailing zeros.
    _position, instructions, system_calls, *_ = *line.split(), "0", "0"
    return int(instructions), int(system_calls)
