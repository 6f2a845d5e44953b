"""Calls to a stdio server that the gateway runs, compared with the same server behind `mcp-proxy` and the gateway."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from figures import Row, Spread, Unit, compared, repeat
from gateway import Gateway
from mcp_session import McpSession
from progress import say
from session import Session
from upstreams import Upstreams
from wrk import RequestFile

CALLERS = 1, 16
TIMES = 5
SECONDS = 3
ARGUMENTS = {"message": "hello"}
RESULT = "Echo: hello"


def measure(session: Session) -> Iterator[Row]:
    """Calls the reference server's `echo` tool. One gateway serves both upstreams."""
    gateway = Gateway(session, "gateway-stdio")
    upstreams = Upstreams(session.target, gateway.directory)
    seconds = session.selection.seconds or SECONDS

    with upstreams.mcp_proxy(upstreams.everything) as proxy:
        gateway.add("stdio", "--", str(upstreams.everything))
        gateway.add("proxy", f"http://127.0.0.1:{proxy}/mcp")
        with gateway.running():
            for callers in CALLERS:
                yield _compare(gateway, callers, seconds)
    gateway.node.stop()


def _compare(gateway: Gateway, callers: int, seconds: int) -> Row:
    who = "1 caller" if callers == 1 else f"{callers} callers"
    say(f"calling a stdio server with and without mcp-proxy, {who}")
    sides = [_connect(gateway, name, callers, seconds) for name in ("stdio", "proxy")]

    # Warms up Node.js's compiler.
    repeat(1, *sides)
    ours, theirs = (Spread(rates, Unit.PER_SECOND) for rates in repeat(TIMES, *sides))

    notes = ["Each caller has its own process. Behind `mcp-proxy`, all callers share one."]
    return compared(f"Gateway calls, stdio, {who} vs. `mcp-proxy`", (ours, theirs), ("≥", 1), notes)


def _connect(gateway: Gateway, name: str, callers: int, seconds: int) -> Callable[[], float]:
    """Opens a session per caller, and returns a function that measures their calls per second."""
    path = f"/{name}/mcp"
    sessions = [McpSession(gateway.port, path, token) for token in gateway.tokens(path, f"{name}.read", callers)]
    calls = RequestFile.write(gateway.directory / name, (opened.encode_call("echo", ARGUMENTS) for opened in sessions))
    return lambda: gateway.load(calls, callers, seconds, RESULT).rate
