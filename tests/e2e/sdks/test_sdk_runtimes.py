"""The core of the TypeScript SDK works wherever `fetch` does: in workerd, and behind Node's proxy."""

import os
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest
import requests
from authrai.testing import DevNode

from support.deployment.proxies import forward_proxy
from support.harness import SCRIPTS, TIMEOUT_S
from support.terminal.dialogue import talking_to

PACKAGES = Path(os.environ["NODE_PACKAGES"])
PROGRAMS = PACKAGES / "node_modules/.bin"
WORKERD = """
using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "main", worker = (modules = [(name = "worker", esModule = embed "worker.js")],
      compatibilityDate = "2026-01-01", compatibilityFlags = ["{flag}"], bindings = [{bindings}])),
    (name = "internet", network = (allow = ["local"])),
  ],
  sockets = [(name = "http", address = "127.0.0.1:0", http = (), service = "main")],
);
"""


@pytest.fixture(scope="module")
def resource(node):
    node.resource("https://worker.example", "Worker", ["a.read"])


@pytest.mark.parametrize("flag", ["nodejs_compat", pytest.param("no_nodejs_compat", marks=pytest.mark.nightly)])
@pytest.mark.usefixtures("resource")
def test_concurrent_requests_share_a_client_in_workerd(flag, node, tmp_path):
    agent = node.agent()
    env = dict(re.findall(r"(AUTHRAI_\w+)=(\S+)", node.export), TOKEN=node.token(agent["id"])["token"])
    env |= {"AUTHRAI_CLIENT_ID": agent["id"], "AUTHRAI_CLIENT_SECRET": agent["secret_key"]}
    bindings = ", ".join(f'(name = "{name}", text = "{value}")' for name, value in env.items())
    (tmp_path / "config.capnp").write_text(WORKERD.format(flag=flag, bindings=bindings))
    source = (SCRIPTS / "worker.mjs").read_bytes()
    bundle = [PROGRAMS / "esbuild", "--bundle", "--format=esm", "--external:cloudflare:workers"]
    (tmp_path / "worker.js").write_bytes(subprocess.check_output(bundle, input=source, cwd=PACKAGES))
    command = [PROGRAMS / "workerd", "serve", "config.capnp", "--control-fd=1"]
    with talking_to(command, tmp_path) as workerd, ThreadPoolExecutor(40) as threads:
        port = workerd.expect(r'"port":(\d+)\D')[1]
        for route in ("verify", "token", "fetch", "guard", "manage"):
            urls = [f"http://127.0.0.1:{port}/{route}"] * 40
            assert set(threads.map(lambda it: requests.get(it, timeout=TIMEOUT_S).text, urls)) == {agent["id"]}, route


PROXIED = """
import assert from "node:assert/strict";
import https from "node:https";
import { once } from "node:events";
import { AuthRAI } from "@authrai/sdk";
await AuthRAI.fromEnv().agents.create({ name: "proxied", owner: "tests" });
console.log("created");
// The CA is trusted only for the SDK's requests, although they share Node's connection pool.
await assert.rejects(once(https.get(process.env.AUTHRAI_URL), "response"), /certificate/);
"""


def test_a_private_ca_does_not_bypass_the_proxy(tmp_path):
    with DevNode(["--tls"]) as node, forward_proxy(tmp_path) as (address, log):
        url = node.url.replace("127.0.0.1", "localhost")
        env = {**node.env, "AUTHRAI_URL": url, "PATH": os.environ["PATH"], "NODE_USE_ENV_PROXY": "1"}
        env["HTTPS_PROXY"] = f"http://user:hunter2@{address}"
        command = ["node", "--input-type=module", "--eval", PROXIED]
        assert subprocess.check_output(command, cwd=PACKAGES, env=env, timeout=2 * TIMEOUT_S) == b"created\n"
        assert log.read_text().count(f"CONNECT {url.removeprefix('https://')} ") == 2
