"""Shared scenarios for every SDK, against three real nodes. sdk_driver.py describes how a test drives an SDK."""

import contextlib
import http.client
import json
import os
import signal
import subprocess
import sys
import threading
from concurrent.futures import ThreadPoolExecutor
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from support.deployment.cluster import Cluster
from support.harness import PROGRAMS, SCRIPTS, TIMEOUT_S

SERVICE = "https://reports.example"
PAGE_SCOPES = [f"reports.page{number}" for number in range(20)]
SCOPES = ["files.read", "refunds.create", "reports.read", "reports.write", *PAGE_SCOPES]
SDKS = ["python", "python-async", "typescript", "rust"]
#: The Rust client has no `AuthRAI`.
MANAGING_SDKS = SDKS[:-1]


def driver_command(sdk):
    if sdk == "rust":
        return [os.environ["RUST_SDK_DRIVER"]]
    if sdk == "typescript":
        return ["node", "--input-type=module", "--eval", (SCRIPTS / "sdk-driver.mjs").read_text()]
    return [sys.executable, PROGRAMS / "sdk_driver.py", "async" if sdk == "python-async" else "sync"]


@pytest.fixture(scope="module")
def cluster(tmp_path_factory):
    cluster = Cluster(tmp_path_factory.mktemp("cluster"))
    try:
        cluster.start()
        cluster.nodes[0].resource(SERVICE, "Reports", SCOPES)
        rule = {"effect": "require_approval", "scopes": ["refunds.*"]}
        cluster.nodes[0].post("/v1/policies", {"name": "Refunds", "rules": [rule]}, 201)
        yield cluster
    finally:
        cluster.stop()


class Driver:
    """A process that uses an SDK."""

    def __init__(self, process):
        self._process = process

    def send(self, do, **command):
        self._process.stdin.write(json.dumps({"do": do, **command}) + "\n")
        self._process.stdin.flush()

    def receive(self):
        watchdog = threading.Timer(2 * TIMEOUT_S, self._process.kill)
        watchdog.start()
        line = self._process.stdout.readline()
        watchdog.cancel()
        assert line, "the driver exited or did not respond in time"
        return json.loads(line)

    def ok(self, do, **command):
        self.send(do, **command)
        response = self.receive()
        assert "ok" in response, response
        return response["ok"]

    def ask(self, scope, callers=1, wait=False):
        """Sends a command that requests a token."""
        self.send("token", scope=scope, callers=callers, wait=wait)

    def token(self, scope):
        return self.ok("token", scope=scope, callers=1, wait=False)[0]


class World:
    """A dedicated agent for one test, and the processes that act as that agent."""

    def __init__(self, cluster, sdk, processes):
        self.api = cluster.nodes[1]
        self.agent = self.api.agent()
        self._cluster, self._sdk, self._processes = cluster, sdk, processes

    def driver(self, urls=None):
        organization = self.api.call("GET", "/v1/session").json()["organization_id"]
        variables = {
            "AUTHRAI_URL": ",".join(urls or self._cluster.pids),
            "AUTHRAI_ISSUER": self.api.call("GET", "/v1/settings").json()["issuer"],
            "AUTHRAI_ORGANIZATION": organization,
            "AUTHRAI_KEY": self.api.api_key,
            "AUTHRAI_CLIENT_ID": self.agent["id"],
            "AUTHRAI_CLIENT_SECRET": self.agent["secret_key"],
            "SERVICE": SERVICE,
        }
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        where = {"cwd": os.environ["NODE_PACKAGES"], "env": {**os.environ, **variables}}
        self._processes.append(subprocess.Popen(driver_command(self._sdk), **pipes, **where))
        return Driver(self._processes[-1])

    def kill_drivers(self):
        while self._processes:
            with self._processes.pop() as process:
                process.kill()

    def decide_approval(self, approval, verb):
        approver = self.api.post("/v1/api-keys", {"name": "approver", "environment": "live"}, 201)
        assert self.api.call("POST", f"/v1/approvals/{approval}/{verb}", approver["key"]).status_code == 200


@pytest.fixture(params=SDKS)
def world(request, cluster):
    world = World(cluster, request.param, [])
    yield world
    world.kill_drivers()


class Relay(ThreadingHTTPServer):
    """Forwards requests to a node and records their paths. It can drop a response after the node has acted."""

    def __init__(self, node):
        super().__init__(("127.0.0.1", 0), Relaying)
        self.node, self.url = node.removeprefix("http://"), f"http://127.0.0.1:{self.server_port}"
        self.paths, self.loses = [], None


class Relaying(BaseHTTPRequestHandler):
    def do_POST(self):
        self.server.paths.append(self.path)
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        with contextlib.closing(http.client.HTTPConnection(self.server.node, timeout=TIMEOUT_S)) as node:
            node.request(self.command, self.path, body, dict(self.headers))
            response = node.getresponse()
            content = response.read()
        if self.path == self.server.loses:
            self.server.loses = None
            return
        self.send_response_only(response.status)
        for header in response.getheaders():
            self.send_header(*header)
        self.end_headers()
        self.wfile.write(content)

    do_GET = do_POST


@pytest.fixture
def relay(cluster):
    with Relay(cluster.nodes[0].url) as relay, ThreadPoolExecutor(1) as threads:
        threads.submit(relay.serve_forever, 0.01)
        yield relay
        relay.shutdown()


@pytest.mark.parametrize("fault", [signal.SIGKILL, signal.SIGSTOP], ids=["killed", "hanging"])
def test_no_call_fails_when_the_leader_is_lost_mid_run(cluster, world, fault):
    urls = cluster.leader_first()
    driver = world.driver(urls)
    token = driver.token("reports.read")
    for number in range(20):
        driver.ask(f"reports.page{number}")
        driver.send("verify", tokens=[token] * 3, scope="reports.read")
    responses = [driver.receive() for _ in range(4)]
    try:
        os.kill(cluster.pids[urls[0]], fault)
        responses += [driver.receive() for _ in range(36)]
    finally:
        with contextlib.suppress(ProcessLookupError):
            os.kill(cluster.pids[urls[0]], signal.SIGCONT)
        cluster.start()
    assert [response for response in responses if "ok" not in response] == []
    assert [response["ok"] for response in responses[1::2]] == [["valid"] * 3] * 20


@pytest.mark.parametrize("world", MANAGING_SDKS, indirect=True)
def test_a_create_runs_once_even_if_its_response_is_lost(cluster, world, relay):
    name, relay.loses = world.agent["id"], "/v1/agents"
    created = world.driver([relay.url, cluster.nodes[2].url]).ok("create_agent", name=name)
    agents = world.api.call("GET", "/v1/agents?limit=100").json()["data"]
    assert relay.loses is None
    assert [agent["id"] for agent in agents if agent["name"] == name] == [created]


def test_a_revoked_token_fails_the_very_next_request(cluster, world):
    driver = world.driver([cluster.nodes[2].url])
    for number, scope in enumerate(PAGE_SCOPES[:5]):
        token = driver.token(scope)
        assert driver.ok("verify", tokens=[token], scope=scope) == ["valid"]
        if number % 2:
            driver.ok("revoke", token=token)
        else:
            world.api.post("/v1/tokens/revoke", {"token": token}, 200)
        assert driver.ok("verify", tokens=[token], scope=scope) == ["revoked"]


def test_a_thousand_concurrent_callers_cause_one_token_request(world, relay):
    tokens = world.driver([relay.url]).ok("token", scope="reports.read", callers=1000, wait=False)
    assert (len(tokens), len(set(tokens))) == (1000, 1)
    assert [path.rpartition("/oauth/")[2] for path in relay.paths] == ["token"]


def test_each_of_many_concurrent_verifications_gets_its_own_verdict(world):
    driver = world.driver()
    foreign = world.api.token(world.agent["id"], scope=["reports.read"], target_service="https://other.example")
    verdicts = {
        driver.token("reports.read"): "valid",
        driver.token("files.read"): "insufficient_scope",
        foreign["token"]: "wrong_target",
        "nonsense": "malformed",
        "x" * 100_000: "malformed",
    }
    assert driver.ok("verify", tokens=[*verdicts] * 40, scope="reports.read") == [*verdicts.values()] * 40


def test_an_approval_survives_a_restart_of_the_agent(world):
    driver = world.driver()
    driver.ask("refunds.create")
    pending = driver.receive()
    assert pending["error"] == "ApprovalRequired"
    world.kill_drivers()
    world.decide_approval(pending["approval_id"], "approve")

    driver = world.driver()
    assert driver.ok("verify", tokens=[driver.token("refunds.create")], scope="refunds.create") == ["valid"]


def test_a_denial_ends_the_wait_for_an_approval(world):
    driver = world.driver()
    driver.ask("refunds.create")
    approval = driver.receive()["approval_id"]
    driver.ask("refunds.create", wait=True)
    world.decide_approval(approval, "deny")
    assert driver.receive()["error"] == "Denied"
