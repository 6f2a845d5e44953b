"""Every operation whose work depends on stored data, at the usual size and at ten times that."""

from __future__ import annotations

import ctypes
import http.client
import json
import os
import shutil
import statistics
import subprocess
import time
from collections.abc import Callable
from contextlib import closing, suppress
from dataclasses import dataclass
from pathlib import Path
from string import Template

from figures import Row, Spread, Unit, goal, limited
from process import resident_bytes
from programs import ROOT
from progress import say
from session import Session
from width_cases import COMMANDS, WRITES, Case, Kind, reads, values
from width_data import Company

FACTOR = 10
GROWTH_MAX = 15
#: Growth counts only for cases that take longer than this at the large size.
GROWTH_ABOVE_S = 0.1
SMALL_MAX_MS = 50
STREAM_MAX_MIB = 100
TIMEOUT_S = 1_800
#: A small read runs this often, and its median counts, because the node also works in the background.
SMALL_RUNS = 3
OFFENDERS_SHOWN = 8

#: The command that the first word of a case stands for.
Clients = dict[str, list[str | Path]]


@dataclass(frozen=True)
class Cost:
    """What a case took."""

    #: The CPU time of the node and the client.
    seconds: float
    #: The client's peak resident memory.
    peak_bytes: int
    error: str | None


class Meter:
    """Runs cases against a company's node."""

    def __init__(self, company: Company, clients: Clients) -> None:
        self._company = company
        self._clients = clients
        self.values = values(company)
        self._directory = company.node.directory / "files"
        self._directory.mkdir()
        (self._directory / "owners.json").write_text(json.dumps(company.new_owners()))

        # `/proc` counts in steps of 10 ms, which is too coarse.
        self._node_clock = ctypes.c_int()
        ctypes.CDLL(None).clock_getcpuclockid(company.node.running_on(None).pid, ctypes.byref(self._node_clock))

    def cost(self, case: Case) -> Cost:
        """Runs a case."""
        is_repeated = case.kind is Kind.SMALL and case not in WRITES
        costs = [self._once(case) for _ in range(SMALL_RUNS if is_repeated else 1)]
        costs.sort(key=lambda cost: cost.seconds)
        return next((cost for cost in costs if cost.error), costs[len(costs) // 2])

    def _once(self, case: Case) -> Cost:
        first, *rest = Template(case.text).substitute(self.values).split()
        before = time.clock_gettime(self._node_clock.value)
        if first in self._clients:
            client = self._run([*self._clients[first], *rest])
        else:
            client = self._send(first, rest[0], case.body)

        node_seconds = time.clock_gettime(self._node_clock.value) - before
        return Cost(node_seconds + client.seconds, client.peak_bytes, client.error)

    def _send(self, method: str, path: str, body: object) -> Cost:
        """Sends a request, and discards the response. This client is not ours to measure, so it costs nothing."""
        headers = {"Authorization": f"Bearer {self._company.api.key}", "Content-Type": "application/json"}
        content = None if body is None else Template(json.dumps(body)).substitute(self.values)
        try:
            with closing(http.client.HTTPConnection("127.0.0.1", self._company.node.port, timeout=TIMEOUT_S)) as link:
                link.request(method, path, content, headers)
                response = link.getresponse()
                if response.status >= 300:
                    return Cost(0, 0, f"{response.status} {response.read().decode()}")
                while response.read(2**20):
                    pass
        except (OSError, http.client.HTTPException) as error:
            return Cost(0, 0, repr(error))
        return Cost(0, 0, None)

    def _run(self, command: list[str | Path]) -> Cost:
        node = self._company.node
        variables = {
            **os.environ,
            "AUTHRAI_URL": f"http://127.0.0.1:{node.port}",
            "AUTHRAI_KEY": self._company.api.key or "",
            "AUTHRAI_OPERATOR_KEY": node.operator.key or "",
            "XDG_CONFIG_HOME": str(self._directory),
        }
        log = self._directory / "errors"
        with log.open("wb") as errors:
            quiet = subprocess.DEVNULL
            child = subprocess.Popen(
                command, cwd=self._directory, env=variables, stdin=quiet, stdout=quiet, stderr=errors
            )

        # `ru_maxrss` starts at this process's own peak, so read the child's while it runs.
        peak = 0
        deadline = time.monotonic() + TIMEOUT_S
        while not (ended := os.wait4(child.pid, os.WNOHANG))[0]:
            with suppress(OSError, StopIteration):
                peak = resident_bytes(child.pid, "VmHWM")
            if time.monotonic() > deadline:
                child.kill()
            time.sleep(0.02)

        _, status, usage = ended
        child.returncode = os.waitstatus_to_exitcode(status)
        error = f"exit code {child.returncode}: {log.read_text()[-200:].strip()}" if child.returncode else None
        return Cost(usage.ru_utime + usage.ru_stime, peak, error)


def measure(session: Session) -> list[Row]:
    """Runs every case at both sizes, and returns a row per target."""
    clients: Clients = {"authrai": [session.binary], **_install_sdks(session.directory / "width-sdks")}
    usual, _ = _costs(session, clients, 1)
    large, uncovered = _costs(session, clients, FACTOR)
    return _rows(usual, large, uncovered)


def _install_sdks(directory: Path) -> Clients:
    """Installs the built SDKs, and returns the command that reads a list with each."""
    say("installing the SDKs")
    shutil.copytree(ROOT / "benches/lists", directory)
    subprocess.run([ROOT / "scripts/sdk", "python", directory / "python"], check=True)
    subprocess.run([ROOT / "scripts/sdk", "node", directory], check=True, stdout=subprocess.DEVNULL)
    return {
        "python": [directory / "python/bin/python", directory / "read_list.py"],
        # By default, V8 lets garbage grow with the machine's memory. A client that keeps its rows fails instead.
        "node": ["node", "--max-old-space-size=32", "--max-semi-space-size=2", directory / "read-list.mjs"],
    }


def _costs(session: Session, clients: Clients, factor: int) -> tuple[dict[Case, Cost], list[str]]:
    """Fills a node, and returns each case's cost, and what has no case."""
    node = session.node(f"width-{factor}")
    node.start()
    meter = Meter(Company(node, session.client, factor), clients)

    costs = {}
    uncovered: list[str] = []
    for case in [*reads(meter.values, uncovered), *COMMANDS, *WRITES]:
        cost = meter.cost(case)
        say(f"{cost.seconds * 1000:9,.1f} ms {cost.peak_bytes / 2**20:4.0f} MiB  {case} {cost.error or ''}")
        costs[case] = cost

    node.stop()
    shutil.rmtree(node.directory)
    return costs, uncovered


def _rows(usual: dict[Case, Cost], large: dict[Case, Cost], uncovered: list[str]) -> list[Row]:
    """Compares the costs with the targets."""
    failures = [f"`{case}`: {cost.error}" for case, cost in [*usual.items(), *large.items()] if cost.error]
    coverage = f"{len(large)} cases. Not covered: {', '.join(f'`{text}`' for text in uncovered)}."
    growth = {case: cost.seconds / usual[case].seconds for case, cost in large.items() if cost.seconds > GROWTH_ABOVE_S}
    small = {case: cost.seconds * 1000 for case, cost in large.items() if case.kind is Kind.SMALL}
    streams = {case: cost.peak_bytes / 2**20 for case, cost in large.items() if case.kind is Kind.STREAM}

    return [
        limited("Large data: operations that fail", Spread([len(failures)], Unit.COUNT), 0, [*failures, coverage]),
        _row("CPU time vs. a tenth of the data, median", growth, statistics.median, Unit.TIMES, GROWTH_MAX),
        goal(_row("one object, page or revocation, slowest", small, max, Unit.MILLISECONDS, SMALL_MAX_MS)),
        goal(_row("a streaming client's memory, largest", streams, max, Unit.MEBIBYTES, STREAM_MAX_MIB)),
    ]


def _row(what: str, figures: dict[Case, float], combine: Callable[[list[float]], float], unit: Unit, most: int) -> Row:
    """Returns a row whose note names the worst cases."""
    worst = sorted(figures, key=figures.__getitem__, reverse=True)[:OFFENDERS_SHOWN]
    above = sum(figure > most for figure in figures.values())
    shown = "; ".join(f"`{case}` {unit.text(figures[case])}{unit.value}" for case in worst)
    note = f"{above} of {len(figures)} cases exceed the target. The worst: {shown}."
    return limited(f"Large data: {what}", Spread([combine(list(figures.values()))], unit), most, [note])
