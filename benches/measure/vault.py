"""AuthRAI compared with Vault on Raft storage, which also syncs every write. All processes share all CPUs.

Vault stores *service* tokens, which can be revoked like ours. *Batch* tokens are only encrypted, and cannot be revoked.
"""

from __future__ import annotations

import json
import shutil
import statistics
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from functools import partial
from pathlib import Path

import wrk
from figures import Row, Spread, Unit, compared, repeat
from node import Api
from process import Process, free_port, running, wait_for_port
from progress import say
from session import Session
from wrk import RequestFile, post

TOKENS = 5_000
CONNECTIONS = 64
SECONDS = 2
TIMES = 3
READY_MAX_S = 60


def compare(session: Session) -> list[Row]:
    """Compares verifying with token lookup, and issuing with token creation."""
    node, tenant = session.small
    tenant.fill(TOKENS)
    node.running_on(None)
    ours = {"Verify": tenant.verifications(TOKENS), "Issue": tenant.issue}
    program = _install(session.target / "bench" / "vault")
    version = subprocess.run([program, "version"], check=True, capture_output=True, text=True).stdout.split()[1]
    rows = []
    with _vault(program, session.directory / "vault") as vault:
        for kind in ("service", "batch"):
            say(f"measuring Vault's {kind} tokens")
            for (action, own), theirs in zip(ours.items(), _requests(session, vault, kind), strict=True):
                rates = repeat(TIMES, partial(_rate, node.port, own), partial(_rate, vault.port, theirs))
                sides = Spread(rates[0], Unit.PER_SECOND), Spread(rates[1], Unit.PER_SECOND)
                rows.append(compared(f"{action} vs. Vault, {kind} tokens", sides, None))
    rows[0].notes.append(f"Vault {version.rstrip(',')}, without an audit device.")
    return rows


def _requests(session: Session, vault: Api, kind: str) -> tuple[RequestFile, RequestFile]:
    """Returns the lookups of new tokens of this kind, and the request that creates one."""
    body = {"type": kind, "ttl": "1h", "policies": ["default"]}
    create = RequestFile.write(session.directory / "create", [post("/v1/auth/token/create", body, vault.key)])
    responses = session.client.responses(vault.port, create, TOKENS, session.directory / "responses")
    tokens = [json.loads(response)["auth"]["client_token"] for response in responses if response]
    usual = statistics.mode(map(len, tokens))
    lookups = (post("/v1/auth/token/lookup", {"token": token}, vault.key) for token in tokens if len(token) == usual)
    return RequestFile.write(session.directory / "lookup", lookups), create


def _rate(port: int, requests: RequestFile) -> float:
    return wrk.load(port, requests, connections=CONNECTIONS, seconds=SECONDS).rate


def _install(prefix: Path) -> Path:
    """Returns the Vault binary on the PATH, or else the one from conda-forge."""
    program = Path(shutil.which("vault") or prefix / "bin" / "vault")
    if not program.exists():
        if not shutil.which("micromamba"):
            raise RuntimeError("install Vault, or micromamba")
        channel = ["--override-channels", "--channel", "conda-forge"]
        create = ["micromamba", "create", "--yes", "--quiet", "--prefix", str(prefix), *channel, "vault=2.0.1"]
        subprocess.run(create, check=True)
    return program


@contextmanager
def _vault(program: Path, directory: Path) -> Iterator[Api]:
    """Runs an unsealed server for the duration of the block. The client has its root token."""
    directory.mkdir()
    port = free_port()
    configuration = {
        "storage": {"raft": {"path": str(directory), "node_id": "one"}},
        "listener": {"tcp": {"address": f"127.0.0.1:{port}", "tls_disable": True}},
        "api_addr": f"http://127.0.0.1:{port}",
        "cluster_addr": f"https://127.0.0.1:{free_port()}",
        "disable_mlock": True,
        "log_level": "error",
    }
    file = directory / "vault.json"
    file.write_text(json.dumps(configuration))
    with running(Process([program, "server", f"-config={file}"], directory / "log")) as process:
        wait_for_port(process, port)
        keys = Api(port).call("PUT", "/v1/sys/init", {"secret_shares": 1, "secret_threshold": 1})
        Api(port).call("PUT", "/v1/sys/unseal", {"key": keys["keys"][0]})
        vault = Api(port, keys["root_token"])
        _wait_until_active(vault)
        yield vault


def _wait_until_active(vault: Api) -> None:
    until = time.monotonic() + READY_MAX_S
    while time.monotonic() < until:
        with suppress(RuntimeError):
            vault.call("GET", "/v1/auth/token/lookup-self")
            return
        time.sleep(0.2)
    raise RuntimeError("Vault did not become active")
