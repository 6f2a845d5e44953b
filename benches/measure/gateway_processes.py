"""The processes that remain after stdio sessions have ended in every way, and after the gateway has stopped."""

from __future__ import annotations

import contextlib
import itertools
import os
import signal
import sys
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from figures import Row, Spread, Unit, limited
from gateway import Gateway
from mcp_session import McpSession
from programs import ROOT
from progress import say
from session import Session

SERVER = ROOT / "tests/e2e/programs/stdio_server.py"
PATH = "/local/mcp"
SESSIONS = 1_000
OPEN_AT_SIGTERM = 30
THREADS = 16
IDLE_S = 5
TIMEOUT_S = 10
#: Enough for a call to time out, and for its process to become idle and be killed.
SETTLE_S = 45


class Host:
    """A new agent's session, whose server has a child that only SIGKILL stops. Each method leaves it in another way."""

    def __init__(self, gateway: Gateway) -> None:
        self._port = gateway.port
        self._api = gateway.api
        agent = self._api.call("POST", "/v1/agents", {"name": "host", "owner": "bench", "allowed_scope": ["*"]})
        request = {"agent_id": agent["id"], "scope": ["local.write"], "target_service": gateway.url + PATH}
        self._token = self._api.call("POST", "/v1/tokens", request)["token"]

        self._session = McpSession(self._port, PATH, self._token)
        self._run("ignore_sigterm(), grandchild(), 'forked'", "forked")

    def close(self) -> None:
        """Closes the session."""
        self._session.close()

    def abandon(self) -> None:
        """Leaves the session open."""

    def evict(self) -> None:
        """Opens another session, which takes the caller's only place."""
        McpSession(self._port, PATH, self._token)

    def crash(self) -> None:
        """Kills the server during a call."""
        self._run("os.kill(os.getpid(), signal.SIGKILL)", "The outcome is unknown")

    def exit(self) -> None:
        """Has the server exit between calls."""
        self._run("finish(request_id, 'exiting'), os._exit(0)", "exiting")

    def hang(self) -> None:
        """Has the server stop reading."""
        self._run("finish(request_id, 'hanging'), hang()", "hanging")

    def disconnect(self) -> None:
        """Drops the connection during a call."""
        with self._calling():
            pass

    def revoke(self) -> None:
        """Revokes the token during a call."""
        with self._calling() as read:
            self._api.call("POST", "/v1/tokens/revoke", {"token": self._token})
            read()

    def _run(self, code: str, expected: str) -> None:
        if expected not in (response := self._session.call("run", {"code": code})):
            raise RuntimeError(f"unexpected response to {code}: {response}")

    @contextlib.contextmanager
    def _calling(self) -> Iterator[Callable[[], bytes]]:
        """Starts a call that never finishes, and yields a function that reads its response."""
        connection = self._session.start_call("run", {"code": "notify('started') or PENDING"})
        with contextlib.closing(connection):
            yield connection.getresponse().read


ENDINGS = [Host.close, Host.abandon, Host.evict, Host.crash, Host.exit, Host.hang, Host.disconnect, Host.revoke]


def measure(session: Session) -> Iterator[Row]:
    """Counts processes in `/proc`, without trusting the gateway's own metric."""
    gateway = Gateway(session, "gateway-processes")
    records = session.directory / "stdio-records"
    records.mkdir()
    gateway.add("local", "--", sys.executable, "-IS", str(SERVER), str(records))
    gateway.configure(
        "local", max_processes=SESSIONS, processes_per_caller=1, idle_seconds=IDLE_S, max_call_seconds=TIMEOUT_S
    )

    with gateway.running() as process:
        say(f"ending {SESSIONS:,} stdio sessions in {len(ENDINGS)} ways")
        _run_sessions(gateway, ENDINGS, SESSIONS)
        deadline = time.monotonic() + SETTLE_S
        while _remaining(records, process.pid) and time.monotonic() < deadline:
            time.sleep(0.5)
        yield _sweep(f"Gateway processes left after {SESSIONS:,} sessions", _remaining(records, process.pid))

        _run_sessions(gateway, [Host.abandon, Host.hang, Host.disconnect], OPEN_AT_SIGTERM)
        before = len(_remaining(records, process.pid))
        if not before:
            raise RuntimeError("no server was running before SIGTERM")

    row = _sweep("Gateway processes left after SIGTERM", _remaining(records, process.pid))
    row.notes.append(f"{before} were running before it.")
    yield row
    gateway.node.stop()


def _run_sessions(gateway: Gateway, endings: list[Callable[[Host], None]], count: int) -> None:
    with ThreadPoolExecutor(THREADS) as pool:
        list(pool.map(lambda end: end(Host(gateway)), itertools.islice(itertools.cycle(endings), count)))


def _remaining(records: Path, gateway_pid: int) -> list[int]:
    """Returns the servers and their children, which have `records` as an argument, and the gateway's zombies."""
    found = []
    for entry in Path("/proc").glob("[0-9]*"):
        with contextlib.suppress(OSError):
            is_server = bytes(records) in (entry / "cmdline").read_bytes().split(b"\0")
            if is_server or f"\nPPid:\t{gateway_pid}\n" in (entry / "status").read_text():
                found.append(int(entry.name))
    return found


def _sweep(what: str, pids: list[int]) -> Row:
    """Reports leaked processes, and kills them."""
    for pid in pids:
        with contextlib.suppress(ProcessLookupError):
            os.kill(pid, signal.SIGKILL)
    return limited(what, Spread([len(pids)], Unit.COUNT), 0)
