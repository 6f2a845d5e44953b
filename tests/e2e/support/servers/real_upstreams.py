"""Servers that others wrote. Each is a context manager that takes a folder for its log, and yields its URL."""

import contextlib
import os
import sys
from pathlib import Path

import pytest

from support.deployment.proxies import SERVERS, running
from support.gateway.gateways import SECRET, eventually
from support.harness import CHROMIUM, PROGRAMS, free_port

NODE_BIN = Path(os.environ["NODE_PACKAGES"]) / "node_modules/.bin"
NIGHTLY_MODULES = Path(os.environ["NODE_PACKAGES"]).with_name("js-nightly") / "node_modules"
#: The commands of stdio servers. Only `python` speaks 2026-07-28.
STDIO = {
    "files": [NODE_BIN / "mcp-server-filesystem"],
    "everything": [NODE_BIN / "mcp-server-everything"],
    "python": [sys.executable, PROGRAMS / "conformance_server.py", "stdio"],
}


@contextlib.contextmanager
def serving(folder, *command):
    """Runs a command without this machine's variables, with a free port in place of `{port}`."""
    port = str(free_port())
    command = ["env", "-i", f"PATH={os.environ['PATH']}", *(str(it).replace("{port}", port) for it in command)]
    with running(command, f"127.0.0.1:{port}", folder) as url:
        yield f"{url}/mcp"


def grafana(folder, url):
    """Grafana's server, in Go, for the Grafana at `url`. It requires SECRET as a bearer token."""
    env = [f"GRAFANA_URL={url}", f"MCP_GRAFANA_SERVER_TOKEN={SECRET}"]
    flags = ["-transport", "streamable-http", "-address", "127.0.0.1:{port}", "-usage-stats", "disabled"]
    return serving(folder, *env, Path(sys.executable).with_name("mcp-grafana"), *flags)


def everything(folder):
    """The reference server, on version 1 of the TypeScript SDK. It has sessions, and does not speak 2026-07-28."""
    return serving(folder, "PORT={port}", NODE_BIN / "mcp-server-everything", "streamableHttp")


def python_sdk(folder):
    """A server on version 2 of the Python SDK, which also speaks 2026-07-28."""
    return serving(folder, sys.executable, PROGRAMS / "conformance_server.py", "{port}")


def playwright(folder):
    """Playwright's server, with one Chromium context per session. It closes a session that misses a ping."""
    flags = ["--host", "127.0.0.1", "--port", "{port}", "--allowed-hosts", "*", "--output-dir", folder]
    flags += ["--executable-path", CHROMIUM, "--headless", "--isolated", "--no-sandbox"]
    return serving(folder, f"HOME={folder}", NIGHTLY_MODULES / ".bin/playwright-mcp", *flags)


@contextlib.contextmanager
def mongodb(folder):
    """MongoDB's server, connected to an empty `mongod`."""
    program = SERVERS / "mongodb/bin/mongod"
    if not program.exists():
        pytest.skip(f"{program} is missing: scripts/test nightly installs it if micromamba is on the PATH")

    data = folder / "data"
    data.mkdir()
    port = str(free_port())
    env = [f"HOME={folder}", f"MDB_MCP_CONNECTION_STRING=mongodb://127.0.0.1:{port}"]
    flags = ["--transport", "http", "--httpPort", "{port}", "--telemetry", "disabled"]
    command = [program, "--dbpath", data, "--port", port, "--nounixsocket"]
    with (
        running(command, f"127.0.0.1:{port}", data, speaks_http=False),
        serving(folder, *env, NIGHTLY_MODULES / ".bin/mongodb-mcp-server", *flags) as url,
    ):
        yield url


@contextlib.contextmanager
def vault(folder):
    """A Vault whose root token is SECRET."""
    program, address = SERVERS / "vault/bin/vault", f"127.0.0.1:{free_port()}"
    if not program.exists():
        pytest.skip(f"{program} is missing: scripts/test nightly installs it if micromamba is on the PATH")
    command = [program, "server", "-dev", f"-dev-listen-address={address}", f"-dev-root-token-id={SECRET}"]
    with running(command, address, folder) as url:
        eventually(lambda: "Root Token" in (folder / "log").read_text(), (folder / "log").read_text)
        yield url


def add_filesystem(gateway, folder, *flags):
    """Adds the reference stdio server for `folder` as `files`, and returns the resource's URL."""
    return gateway.add_command("files", [*STDIO["files"], folder], *flags)


def open_resources_and_prompts(gateway, name):
    with gateway.editing(f"{name}.tools.yaml") as pins:
        pins["resources"] = pins["prompts"] = {"scope": f"{name}.read"}
    gateway.apply()
