"""Call decisions compared with Cerbos, a stateless policy server. All processes share all cores."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import wrk
from calls import ARGUMENTS, Callers
from disk import sync_note
from figures import Row, Spread, Unit, compared, repeat
from node import Api
from process import Process, free_port, running, wait_for_port
from programs import ROOT
from progress import say
from session import Session
from tenant import AGENTS
from wrk import RequestFile

SOURCE = ROOT / "benches/peers/cerbos"
CHECK_PATH = "/api/check/resources"
CONNECTIONS = 64
TIMES = 5
SECONDS = 3
NOTE = "Both evaluate the same condition. Only AuthRAI verifies a token, charges a budget and syncs an audit event."


def compare(session: Session) -> list[Row]:
    """Compares `POST /v1/calls` with Cerbos's HTTP API, at one decision per request."""
    say("deciding calls with AuthRAI and Cerbos")
    node = session.node("versus-cerbos")
    node.start()
    callers = Callers(session, node)
    requests = (wrk.post(CHECK_PATH, _check(agent, ARGUMENTS)) for agent in range(AGENTS))
    checks = RequestFile.write(node.directory / "checks", requests)

    with _server(session.directory / "cerbos") as port:
        _verify_policy(port)
        ours, theirs = repeat(
            TIMES + 1,
            lambda: callers.rate(CONNECTIONS, SECONDS),
            lambda: wrk.load(port, checks, connections=CONNECTIONS, seconds=SECONDS).rate,
        )
    node.stop()

    # The first round warms the servers up.
    sides = Spread(ours[1:], Unit.PER_SECOND), Spread(theirs[1:], Unit.PER_SECOND)
    what = f"Calls decided, {CONNECTIONS} clients vs. Cerbos's HTTP API"
    return [compared(what, sides, None, [NOTE, sync_note(session.directory)])]


@contextmanager
def _server(directory: Path) -> Iterator[int]:
    """Installs Cerbos under `directory`, and runs it for the duration of the block, which gets its port."""
    shutil.copytree(SOURCE, directory)
    install = ["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", "--no-package-lock", "--silent"]
    subprocess.run(install, cwd=directory, check=True, capture_output=True)

    port = free_port()
    settings = [
        f"server.httpListenAddr=127.0.0.1:{port}",
        f"server.grpcListenAddr=127.0.0.1:{free_port()}",
        "storage.driver=disk",
        f"storage.disk.directory={directory / 'policies'}",
        "telemetry.disabled=true",
    ]
    binary = directory / "node_modules/@cerbos/cerbos-linux-x64/cerbos-linux-x64"
    # At its default level, Cerbos logs every request.
    command = [str(binary), "server", "--log-level=error", *(f"--set={setting}" for setting in settings)]

    with running(Process(command, directory / "log")) as process:
        wait_for_port(process, port)
        yield port


def _check(agent: int, arguments: object) -> dict[str, object]:
    resource = {"kind": "payments", "id": "payments", "attr": arguments}
    return {
        "principal": {"id": f"agent-{agent:05}", "roles": ["agent"]},
        "resources": [{"resource": resource, "actions": ["refund"]}],
    }


def _verify_policy(port: int) -> None:
    """Fails unless Cerbos allows the measured refund and denies a larger one. Both get status 200."""
    cases = {"EFFECT_ALLOW": ARGUMENTS, "EFFECT_DENY": {**ARGUMENTS, "cents": 10_001}}
    for effect, arguments in cases.items():
        response = Api(port).call("POST", CHECK_PATH, _check(0, arguments))
        if response["results"][0]["actions"]["refund"] != effect:
            raise RuntimeError(f"expected {effect} from Cerbos, got {response}")
