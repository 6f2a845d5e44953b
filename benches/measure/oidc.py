"""`oidc-provider`, an OpenID provider for Node.js that keeps its tokens in memory."""

from __future__ import annotations

import base64
import http.client
import json
import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import urlencode

from process import Process, free_port, running, wait_for_port
from programs import ROOT
from wrk import RequestFile, post_form

SOURCE = ROOT / "benches/peers/oidc"
#: Tokens to introspect. The provider keeps 1,000 at most.
TOKENS = 500
CLIENT = "crawler", "bench"
AUTHORIZATION = "Basic " + base64.b64encode(":".join(CLIENT).encode()).decode()
FORM = "application/x-www-form-urlencoded"


@dataclass(frozen=True)
class Oidc:
    """A running provider, with the requests to measure."""

    process: Process
    port: int
    issue: RequestFile
    introspect: RequestFile


@contextmanager
def provider(directory: Path, core: str) -> Iterator[Oidc]:
    """Installs the provider under `directory`, and runs it for the duration of the block."""
    shutil.copytree(SOURCE, directory)
    install = ["npm", "install", "--ignore-scripts", "--no-audit", "--no-fund", "--no-package-lock", "--silent"]
    subprocess.run(install, cwd=directory, check=True, capture_output=True)
    port = free_port()
    command = ["node", str(directory / "server.mjs"), str(port)]
    with running(Process(command, directory / "log", core)) as process:
        wait_for_port(process, port)
        grant = {"grant_type": "client_credentials", "scope": "db.read"}
        issue = post_form("/token", {**grant, "resource": "urn:billing"}, CLIENT)
        tokens = [_token(port, grant) for _ in range(TOKENS)]
        introspections = (post_form("/token/introspection", {"token": token}, CLIENT) for token in tokens)
        yield Oidc(
            process,
            port,
            RequestFile.write(directory / "issue", [issue]),
            RequestFile.write(directory / "introspect", introspections),
        )


def _token(port: int, grant: dict[str, str]) -> str:
    connection = http.client.HTTPConnection("127.0.0.1", port, timeout=10)
    headers = {"Authorization": AUTHORIZATION, "Content-Type": FORM}
    connection.request("POST", "/token", urlencode(grant), headers)
    response = json.loads(connection.getresponse().read())
    connection.close()
    return str(response["access_token"])
