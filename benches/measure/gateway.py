"""The gateway's setup for all rows, and its memory with many streams and with a huge response."""

from __future__ import annotations

import http.client
import json
import os
import resource
import socket
import subprocess
import time
from collections.abc import Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from pathlib import Path

import wrk
from figures import Row, Spread, Unit, limited
from process import Process, free_port, resident_bytes, running, wait_for_port
from progress import say
from session import Session
from upstreams import Upstreams
from wrk import Load, RequestFile

AGENTS = 100
CONNECTIONS = 64
#: 50 per agent, within the default `requests_per_caller` of 128 and the burst of 200 undecided requests.
STREAMS = 5_000
#: How long the gateway is left alone before its memory is read. It verifies the streams' tokens every second.
SETTLE_S = 5
DOWNLOAD_BYTES = 10**9
READ_BYTES_PER_S = 50 * 10**6
IDLE_MAX_MIB, STREAMS_MAX_MIB, GROWTH_MAX_MIB = 32, 400, 8
PAUSING_CALLERS = 3
#: A fifth of the Helm chart's limit, which must also cover the kernel's socket buffers.
PAUSED_MAX_MIB = 400

VERSION = "2026-07-28"
META = {"io.modelcontextprotocol/protocolVersion": VERSION, "io.modelcontextprotocol/clientCapabilities": {}}
MCP_PATH, MCP_SCOPE = "/grafana/mcp", "grafana.write"
#: This tool needs no Grafana server.
TOOL, ARGUMENTS = "generate_deeplink", {"resourceType": "dashboard", "dashboardUid": "abc"}
#: Part of the tool's result. MCP reports errors with status 200.
RESULT = "/d/abc"
RULES = [{"effect": "deny", "tools": [TOOL], "condition": 'call.arguments.dashboardUid == "secret"'}]
OPERATIONS = 'operations:\n  download: {route: "GET /{file}", scope: files.read}\n'


class Gateway:
    """A gateway's files, and a node with its organization and agents."""

    def __init__(self, session: Session, name: str, binary: Path | None = None) -> None:
        self._session = session
        self._binary = binary or session.binary
        self.node = session.node(name, binary)
        self.node.start()

        self.directory = self.node.directory
        self.port = free_port()
        self.url = f"http://127.0.0.1:{self.port}"
        self._config = self.directory / "gateway.yaml"
        # Keeps the homes of stdio servers out of the user's own.
        os.environ["XDG_STATE_HOME"] = str(session.directory / "state")

        self.organization, self.api = self.node.operator.organization(name)
        agent = {"name": "caller", "owner": "bench", "allowed_scope": ["*"]}
        self._agents = [self.api.call("POST", "/v1/agents", agent)["id"] for _ in range(AGENTS)]

    def add(self, name: str, *arguments: str) -> None:
        """Adds an upstream, given its URL and flags, or `--` and its command."""
        access = {"AUTHRAI_URL": f"http://127.0.0.1:{self.node.port}", "AUTHRAI_KEY": self.api.key or ""}
        command = self._command("add", name, "--public-url", self.url, *arguments)
        subprocess.run(command, env=os.environ | access, check=True, stdout=subprocess.DEVNULL)

    def add_http(self, name: str, url: str, operations: str) -> None:
        """Adds an HTTP upstream, given the contents of its tools file."""
        (self.directory / f"{name}.tools.yaml").write_text(operations)
        self.add(name, url, "--http")

    def configure(self, name: str, **settings: object) -> None:
        """Adds keys to an upstream in `gateway.yaml`."""
        heading = f"\n  {name}:\n"
        before, after = self._config.read_text().split(heading)
        lines = "".join(f"    {key}: {json.dumps(value)}\n" for key, value in settings.items())
        self._config.write_text(before + heading + lines + after)

    def add_policy(self, name: str, rules: Sequence[object]) -> None:
        """Creates a policy. Add its upstreams first, because the node checks rules against their resources."""
        self.api.call("POST", "/v1/policies", {"name": name, "rules": rules})

    @contextmanager
    def running(self, wrapper: Sequence[str] = ()) -> Iterator[Process]:
        """Runs a new gateway process for the duration of the block."""
        with running(Process([*wrapper, *self._command("run")], self.directory / "gateway.log")) as process:
            wait_for_port(process, self.port)
            yield process

    def tokens(self, path: str, scope: str, count: int) -> list[str]:
        """Issues tokens for the upstream at `path`, to each agent in turn."""
        body = {"scope": [scope], "target_service": self.url + path, "ttl": 3_600}
        requests = (wrk.post("/v1/tokens", {"agent_id": agent, **body}, self.api.key) for agent in self._agents)
        file = RequestFile.write(self.directory / "issue", requests)
        responses = self._session.client.responses(self.node.port, file, count, self.directory / "responses")
        return [json.loads(response)["token"] for response in responses[:count]]

    def calls(self, name: str, path: str, tokens: Sequence[str | None]) -> RequestFile:
        """Returns the tool call with each token."""
        params = {"name": TOOL, "arguments": ARGUMENTS}
        requests = (mcp_request(path, "tools/call", params, token) for token in tokens)
        return RequestFile.write(self.directory / name, requests)

    def load(self, calls: RequestFile, connections: int, seconds: int, expected: str = RESULT) -> Load:
        """Sends tool calls. Fails unless each one has the `expected` result and an audit event."""
        before = self._events()
        load = wrk.load(self.port, calls, connections=connections, seconds=seconds, expected=expected)
        if (events := self._events() - before) < load.requests:
            raise RuntimeError(f"only {events} of {load.requests} calls have an audit event")
        return load

    def _events(self) -> int:
        return int(self.api.call("GET", "/v1/audit?limit=1")["total"])

    def _command(self, verb: str, *arguments: str) -> list[str]:
        return [str(self._binary), "gateway", verb, "--config", str(self._config), *arguments]


def mcp_request(path: str, method: str, params: dict[str, object], token: str | None) -> bytes:
    """Returns the bytes of an MCP request in protocol version `VERSION`."""
    headers = {"Accept": "application/json, text/event-stream", "MCP-Protocol-Version": VERSION, "Mcp-Method": method}
    if "name" in params:
        headers["Mcp-Name"] = str(params["name"])
    body = {"jsonrpc": "2.0", "id": 1, "method": method, "params": {**params, "_meta": META}}
    return wrk.post(path, body, token, headers)


def memory(session: Session) -> Iterator[Row]:
    """Measures a gateway that is idle, one with many open streams, and one that relays huge responses."""
    gateway = Gateway(session, "gateway-memory")
    upstreams = Upstreams(session.target, gateway.directory)
    with upstreams.grafana() as grafana, upstreams.nginx("root .;") as nginx:
        gateway.add("grafana", f"http://127.0.0.1:{grafana}/mcp")
        gateway.add_policy("dashboards", RULES)
        gateway.add_http("files", f"http://127.0.0.1:{nginx}", OPERATIONS)
        with gateway.running() as process:
            tokens = gateway.tokens(MCP_PATH, MCP_SCOPE, STREAMS)
            gateway.load(gateway.calls("calls", MCP_PATH, tokens[:1]), 1, 1)
            time.sleep(SETTLE_S)
            own = _mib(resident_bytes(process.pid, "RssAnon")).text()
            notes = [f"{own} is the process's own. The rest is pages of the executable, which the kernel can reclaim."]
            idle = _mib(process.resident_bytes())
            yield limited("Gateway memory, idle after a second of calls", idle, IDLE_MAX_MIB, notes)
            yield _streams(gateway.port, process, tokens)
        with gateway.running() as process:
            yield _download(gateway, process)
            yield _paused_downloads(gateway, process)
    gateway.node.stop()


def _streams(port: int, process: Process, tokens: list[str]) -> Row:
    say(f"opening {len(tokens):,} streams")
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with ExitStack() as stack:
        streams = [stack.enter_context(_listen(port, token)) for token in tokens]
        time.sleep(SETTLE_S)
        peak = process.peak_bytes()
        if ended := sum(map(_has_ended, streams)):
            raise RuntimeError(f"{ended} of {len(streams)} streams ended")
    notes = [f"The peak. Each stream has its own token, from one of {AGENTS} agents."]
    return limited(f"Gateway memory, {len(tokens):,} open streams", _mib(peak), STREAMS_MAX_MIB, notes)


def _listen(port: int, token: str) -> socket.socket:
    """Opens a stream of notifications, and reads the upstream's acknowledgment."""
    stream = socket.create_connection(("127.0.0.1", port), 10)
    stream.sendall(mcp_request(MCP_PATH, "subscriptions/listen", {"notifications": {"toolsListChanged": True}}, token))
    response = http.client.HTTPResponse(stream)
    response.begin()
    if b"notifications/subscriptions/acknowledged" not in (first := response.read1()):
        raise RuntimeError(f"a stream did not open: {response.status} {first!r}")
    return stream


def _has_ended(stream: socket.socket) -> bool:
    """Returns whether anything has happened on a connection whose upstream sends no notifications."""
    stream.setblocking(False)
    try:
        stream.recv(1)
    except BlockingIOError:
        return False
    return True


def _download(gateway: Gateway, process: Process) -> Row:
    say("reading a huge response slowly")
    token = gateway.tokens("/files", "files.read", 1)[0]

    def fetch(size: int) -> None:
        with (gateway.directory / "download").open("wb") as sparse:
            sparse.truncate(size)
        connection = http.client.HTTPConnection("127.0.0.1", gateway.port, timeout=10)
        connection.request("GET", "/files/download", headers={"Authorization": f"Bearer {token}"})
        response, received = connection.getresponse(), 0
        while chunk := response.read(10**6):
            received += len(chunk)
            time.sleep(len(chunk) / READ_BYTES_PER_S)
        if received != size:
            raise RuntimeError(f"a response with status {response.status} had {received} of {size} bytes")

    # A small response first, so that loading the code does not count.
    fetch(100_000)
    before = process.resident_bytes()
    fetch(DOWNLOAD_BYTES)
    what = f"Gateway memory growth, a response of {DOWNLOAD_BYTES / 1e9:g} GB to a slow reader"
    notes = [f"The peak, minus {_mib(before).text()} before. The reader takes at most {READ_BYTES_PER_S / 1e6:g} MB/s."]
    return limited(what, _mib(process.peak_bytes() - before), GROWTH_MAX_MIB, notes)


def _paused_downloads(gateway: Gateway, process: Process) -> Row:
    say("pausing as many downloads as the gateway allows")
    with ExitStack() as stack:
        tokens = gateway.tokens("/files", "files.read", PAUSING_CALLERS)
        counts = [_pause_until_rejected(stack, gateway.port, token) for token in tokens]
        time.sleep(SETTLE_S)
        peak = process.peak_bytes()

    if not all(counts):
        raise RuntimeError(f"the callers started {counts} downloads")
    notes = [f"The peak, with {sum(counts):,} unread responses. It excludes the kernel's socket buffers."]
    return limited(f"Gateway memory, {PAUSING_CALLERS} callers' paused downloads", _mib(peak), PAUSED_MAX_MIB, notes)


def _pause_until_rejected(stack: ExitStack, port: int, token: str) -> int:
    """Starts downloads without reading their bodies, until the caller is at its limit. Returns how many."""
    for count in range(STREAMS):
        connection = stack.enter_context(closing(http.client.HTTPConnection("127.0.0.1", port, timeout=10)))
        connection.request("GET", "/files/download", headers={"Authorization": f"Bearer {token}"})
        response = connection.getresponse()
        if response.status == 200:
            continue
        if b"too_many_requests" not in (body := response.read()):
            raise RuntimeError(f"a download did not start: {response.status} {body!r}")
        return count
    raise RuntimeError("a caller's downloads are not limited")


def _mib(size: int) -> Spread:
    return Spread([size / 2**20], Unit.MEBIBYTES)
