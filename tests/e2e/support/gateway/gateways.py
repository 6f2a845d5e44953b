"""A real gateway for the tests: its files, its processes, and callers that send it JSON-RPC."""

import contextlib
import json
import os
import re
import signal
import subprocess
import time

import requests
import yaml

from support.harness import TIMEOUT_S, free_port

SECRET = "upstream-secret-7f3a9c1e5b"
LEGACY, MODERN = "2025-11-25", "2026-07-28"
META = "io.modelcontextprotocol/"


def eventually(check, what):
    """Polls until `check` returns a true value, and returns it. `what` describes a failure."""
    deadline = time.monotonic() + TIMEOUT_S
    while not (found := check()):
        assert time.monotonic() < deadline, what()
        time.sleep(0.02)
    return found


class Gateway:
    """A gateway's directory. Commands see SECRET in UPSTREAM_SECRET, a key in SESSION_KEY, and `env`."""

    def __init__(self, node, folder, url=None, **env):
        self.node, self.folder, self.url = node, folder, url or f"http://127.0.0.1:{free_port()}"
        self.env = os.environ | {"UPSTREAM_SECRET": SECRET, "SESSION_KEY": "k" * 32} | env

    def command(self, *arguments, status=0, **env):
        """Runs `authrai gateway`, like `cli`."""
        return self.cli("gateway", *arguments, status=status, **env)

    def apply(self):
        """Makes the resources match the files."""
        return self.cli("apply", "-f", "gateway.yaml", "--yes")

    def cli(self, *arguments, status=0, **env):
        """Runs `authrai` with the node's key, asserts its exit status, and returns all its output."""
        env = self.env | {"AUTHRAI_URL": self.node.url, "AUTHRAI_KEY": self.node.api_key} | env
        options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "timeout": TIMEOUT_S}
        done = subprocess.run([env["AUTHRAI_BIN"], *arguments], cwd=self.folder, env=env, **options)
        assert done.returncode == status, done.stdout
        return done.stdout

    def add(self, name, url, *flags, operations=None):
        """Adds an MCP server, or an HTTP API with `operations`. Returns the resource's URL."""
        if operations is not None:
            (self.folder / f"{name}.tools.yaml").write_text(yaml.safe_dump({"operations": operations}))
            flags = ("--http", *flags)
        self.command("add", name, url, "--public-url", self.url, *flags)
        return f"{self.url}/{name}" + ("" if "--http" in flags else "/mcp")

    def add_command(self, name, command, *flags):
        """Adds a stdio server, and returns the resource's URL."""
        self.command("add", name, "--public-url", self.url, *flags, "--", *command)
        return f"{self.url}/{name}/mcp"

    @contextlib.contextmanager
    def editing(self, file="gateway.yaml"):
        """Yields a file's content, and writes it back."""
        content = yaml.safe_load((self.folder / file).read_text())
        yield content
        (self.folder / file).write_text(yaml.safe_dump(content))

    @contextlib.contextmanager
    def running(self, *flags, **env):
        """Runs the gateway without an AuthRAI key, and asserts that it stops cleanly and never logs SECRET."""
        process = Process(self, flags, env)
        try:
            process.wait_until_listening()
            yield process
            if process.popen.poll() is None:
                assert process.stop() == 0, process.log()
        finally:
            process.kill()
        assert "panic" not in process.log() and SECRET not in process.log(), process.log()

    def replica(self, *flags, **env):
        """Like `running`, on another port. Resources keep their URLs."""
        return self.running("--listen", f"127.0.0.1:{free_port()}", *flags, **env)

    def token(self, resource, scope=None, agent_id=None, **fields):
        """Issues a token for a resource's URL: by default to a new agent, with all the resource's scopes."""
        scope = scope or [it["name"] for it in self.resource(resource)["scopes"]]
        agent_id = agent_id or self.node.agent()["id"]
        return self.node.token(agent_id, scope=scope, target_service=resource, **fields)["token"]

    def resource(self, url):
        """Returns the resource that the node has registered for a URL."""
        return next(it for it in self.node.call("GET", "/v1/resources").json()["data"] if it["identifier"] == url)


class Process:
    """A process of `authrai gateway run`."""

    def __init__(self, gateway, flags, env):
        self._log = gateway.folder / f"gateway-{time.monotonic_ns()}.log"
        command = [gateway.env["AUTHRAI_BIN"], "gateway", "run", *flags]
        with self._log.open("w") as log:
            self.popen = subprocess.Popen(command, cwd=gateway.folder, env=gateway.env | env, stdout=log, stderr=log)

    def log(self):
        """Returns both output streams so far."""
        return self._log.read_text()

    def wait_for(self, pattern, start=0):
        """Returns the first match in the log from `start`, once there is one."""

        def find():
            status = self.popen.poll()
            found = re.search(pattern, self.log()[start:])
            assert found or status is None, self.log()
            return found

        return eventually(find, self.log)

    def wait_until_listening(self):
        self.address = self.wait_for(r"The gateway is listening on (\S+),").group(1)
        self.url = f"http://{self.address}"

    def reload(self):
        """Sends SIGHUP, and returns the log line with the outcome."""
        start = len(self.log())
        self.popen.send_signal(signal.SIGHUP)
        return self.wait_for(r".*(reloaded the configuration|cannot reload).*\n", start).group()

    def stop(self):
        """Sends SIGTERM, and returns the exit status."""
        self.popen.terminate()
        return self.popen.wait(timeout=TIMEOUT_S)

    def kill(self):
        self.popen.kill()
        self.popen.wait()


class Client:
    """An MCP client of one version. With `None`, it omits the version header. It keeps the last session ID."""

    def __init__(self, url, token, version=LEGACY, session=None):
        self.url, self.token, self.version, self.session = url, token, version, session

    def send(self, method="POST", headers=None, **options):
        """Sends an HTTP request. A header whose value is `None` is omitted."""
        own = {
            "Authorization": f"Bearer {self.token}",
            "Accept": "application/json, text/event-stream",
            "Content-Type": "application/json",
            "MCP-Protocol-Version": self.version,
            "Mcp-Session-Id": self.session,
        }
        options = {"timeout": TIMEOUT_S, "allow_redirects": False, **options}
        response = requests.request(method, self.url, headers=own | (headers or {}), **options)
        self.session = response.headers.get("Mcp-Session-Id", self.session)
        return response

    def request(self, method, params=None, headers=None, **options):
        """Sends a JSON-RPC request or notification, with the `_meta` and headers that its version requires."""
        params, mirrored = params or {}, {}
        if self.version == MODERN:
            meta = {f"{META}protocolVersion": MODERN, f"{META}clientCapabilities": {}}
            params = params | {"_meta": meta | params.get("_meta", {})}
            name = params.get("uri" if method == "resources/read" else "name")
            mirrored = {"Mcp-Method": method, "Mcp-Name": name}
        id_ = {} if method.startswith("notifications/") else {"id": 1}
        message = {"jsonrpc": "2.0", **id_, "method": method, "params": params}
        return self.send(json=message, headers=mirrored | (headers or {}), **options)

    def initialize(self, **params):
        """Sends a legacy `initialize`, and returns the response."""
        info = {"name": "tests", "version": "1"}
        own = {"protocolVersion": self.version or LEGACY, "capabilities": {}, "clientInfo": info}
        return self.request("initialize", own | params)

    def call(self, tool, arguments=None, **options):
        """Calls a tool, and returns the response."""
        return self.request("tools/call", {"name": tool, "arguments": arguments or {}}, **options)

    def resume(self, approval):
        """Calls `authrai_resume`, and returns the response."""
        return self.call("authrai_resume", {"approval_id": approval})


def events(response):
    """Yields each JSON message of an event stream as it arrives."""
    for line in response.iter_lines(chunk_size=None):
        # An event without data only gives the client an ID to resume from.
        if line.startswith(b"data:") and line.rstrip() != b"data:":
            yield json.loads(line.removeprefix(b"data:"))


def message(response):
    """Returns the JSON-RPC response in a JSON body or at the end of an event stream."""
    is_stream = response.headers.get("Content-Type", "").startswith("text/event-stream")
    return list(events(response))[-1] if is_stream else response.json()


def tool_text(response, is_error=False):
    """Asserts that a response is a tool result with this `isError`, and returns its text."""
    reply = message(response)
    assert response.status_code == 200 and "result" in reply, reply
    assert reply["result"].get("isError", False) == is_error, reply
    return "".join(part.get("text", "") for part in reply["result"]["content"])


def approval_id(text):
    """Returns the ID of the approval that a pending call's text links to."""
    return re.search(r"/approvals/(apr_\w+)", text).group(1)


def review(node, approval, verb="approve", **body):
    """Approves or denies with a new key, because the key that requested the token is not independent."""
    reviewer = {"name": "reviewer", "environment": "live", "permissions": ["approvals:read", "approvals:write"]}
    key = node.post("/v1/api-keys", reviewer, 201)["key"]
    response = node.call("POST", f"/v1/approvals/{approval}/{verb}", key, json=body)
    assert response.status_code == 200, response.text
