"""The load generator in `benches/tools`, which counts accepted and rejected requests separately."""

from __future__ import annotations

import json
import subprocess
from dataclasses import dataclass
from pathlib import Path

from process import pinned
from wrk import RequestFile


@dataclass(frozen=True)
class Report:
    """The result of a run."""

    seconds: float
    #: The number of responses with each status.
    statuses: dict[int, int]
    #: Rejections without a `Retry-After` header.
    without_retry_after: int
    #: Connections that failed.
    errors: int
    #: The response times of accepted requests.
    p50_ms: float
    p99_ms: float
    #: The number of accepted requests in each tenth of a second.
    accepted: list[int]

    @property
    def accepted_count(self) -> int:
        """The number of accepted requests."""
        return sum(self.accepted)

    @classmethod
    def of(cls, shown: str) -> Report:
        """Reads the output of the load generator."""
        result = json.loads(shown)
        return cls(
            seconds=result["seconds"],
            statuses={int(status): count for status, count in result["statuses"].items()},
            without_retry_after=result["without_retry_after"],
            errors=result["errors"],
            p50_ms=result["p50_us"] / 1000,
            p99_ms=result["p99_us"] / 1000,
            accepted=result["accepted"],
        )


class Client:
    """Starts the load generator."""

    def __init__(self, program: Path) -> None:
        self._program = program

    def start(
        self,
        port: int,
        requests: RequestFile,
        *,
        connections: int,
        seconds: float,
        cores: str | None = None,
        rate: float | None = None,
        count: int | None = None,
        save: Path | None = None,
        times: Path | None = None,
        source: str | None = None,
        idle: bool = False,
        once: bool = False,
    ) -> subprocess.Popen[str]:
        """Starts sending the requests round-robin. `result` waits for completion.

        `source` is the client's own address. An `idle` client runs only when a CPU is otherwise idle.
        """
        if requests.is_template():
            raise ValueError(f"{requests.path.name} would measure retries. Pass its `expanded` requests")

        options = {
            "address": f"127.0.0.1:{port}",
            "requests": requests.path,
            "length": requests.length,
            "connections": connections,
            "seconds": seconds,
            "rate": rate,
            "count": count,
            "save": save,
            "times": times,
            "source": source,
        }
        given = [f"--{name}={value}" for name, value in options.items() if value is not None]
        given += ["--once"] if once else []
        priority = ["chrt", "--idle", "0"] if idle else []
        command = pinned([*priority, self._program, "load", *given], cores)
        return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)

    def responses(self, port: int, requests: RequestFile, count: int, save: Path) -> list[bytes]:
        """Sends requests until `count` are accepted, and returns the response bodies."""
        running = self.start(port, requests, connections=min(count, 256), seconds=600, count=count, save=save)
        return _bodies(running, save, {200, 201})

    def once(self, port: int, requests: RequestFile, save: Path) -> list[bytes]:
        """Sends each request until it is accepted, and returns the response bodies in any order."""
        running = self.start(port, requests, connections=32, seconds=600, save=save, once=True)
        return _bodies(running, save, {200, 201, 429, 503})


def _bodies(running: subprocess.Popen[str], save: Path, statuses: set[int]) -> list[bytes]:
    report = result(running)
    if set(report.statuses) - statuses or report.errors:
        raise RuntimeError(f"requests were rejected: {report.statuses}, {report.errors} errors")
    bodies = save.read_bytes().splitlines()
    save.unlink()
    return bodies


def result(running: subprocess.Popen[str]) -> Report:
    """Waits for a run to finish."""
    shown, errors = running.communicate()
    if running.returncode != 0:
        raise RuntimeError(f"the load generator failed: {errors.strip()}")
    return Report.of(shown)
