"""One AuthRAI node with its own data directory and no effective rate limits."""

from __future__ import annotations

import http.client
import json
import os
import re
import signal
import subprocess
import time
from collections.abc import Sequence
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

from process import Process, free_port

#: The `unlimited` plan allows a million requests per second, more than a node can serve. Floods use `free`.
CONFIGURATION = """\
listen = "127.0.0.1:{port}"
data_dir = "{directory}/data"

[[plans.offered]]
name = "free"
price = "Free"
agents = 25
tokens_per_month = 10000
webhooks = 2
requests_per_second = 20

[[plans.offered]]
name = "unlimited"
price = "Self-hosted"
requests_per_second = 1000000

[metrics]
listen = ""

[server]
drain_ms = 0
"""
PEERS = """
[peers]
listen = "127.0.0.1:{port}"
ca_file = "{certificates}/ca.pem"
certificate_file = "{certificates}/node-{id}.pem"
key_file = "{certificates}/node-{id}.key"
"""
RETRY_AFTER_S = 0.25
#: Enough retries to outlast an election or a stall on a busy machine.
PATIENT = 80


@dataclass(frozen=True)
class Peer:
    """The settings of a node that can have peers."""

    id: int
    port: int
    certificates: Path


class Api:
    """A client for single requests. `wrk` sends the load."""

    def __init__(self, port: int, key: str | None = None, retries: int = 0, timeout_s: float = 60) -> None:
        self.port = port
        self.key = key
        #: How many times a request is retried after a 503.
        self.retries = retries
        self._timeout_s = timeout_s

    def call(self, method: str, path: str, body: object = None, request_id: str | None = None) -> Any:
        """Sends a request and returns the JSON of a successful response."""
        headers = {"Content-Type": "application/json"} if body is not None else {}
        if self.key:
            headers["Authorization"] = f"Bearer {self.key}"
        if request_id:
            headers["X-Request-Id"] = request_id
        content = json.dumps(body) if body is not None else None
        for retries_left in range(self.retries, -1, -1):
            connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=self._timeout_s)
            connection.request(method, path, content, headers)
            response = connection.getresponse()
            text = response.read().decode()
            connection.close()
            if response.status != 503 or not retries_left:
                break
            time.sleep(RETRY_AFTER_S)
        if response.status >= 300:
            raise RuntimeError(f"{method} {path}: {response.status} {text}")
        return json.loads(text)

    def organization(self, name: str) -> tuple[str, Api]:
        """Creates an organization, and returns its id and a client with its first key. Requires an operator key."""
        made = self.call("POST", "/v1/organizations", {"name": name})
        path = f"/v1/organizations/{made['id']}/api-keys"
        key = self.call("POST", path, {"name": "first", "environment": "live"})
        return made["id"], Api(self.port, key["key"])


class Node:
    """A node and its directory. It can be restarted on different CPUs.

    Creates a new cluster, unless it is given the `operator_key` of a cluster to join.
    """

    def __init__(
        self, binary: Path, directory: Path, peer: Peer | None = None, operator_key: str | None = None
    ) -> None:
        directory.mkdir(parents=True)
        self.directory = directory
        self.port = free_port()
        self._binary = binary
        self._config = directory / "authrai.toml"
        text = CONFIGURATION.format(port=self.port, directory=directory)
        self._config.write_text(f"node_id = {peer.id}\n{text}{PEERS.format(**asdict(peer))}" if peer else text)
        self.operator = Api(self.port, operator_key or self._init())
        self.process: Process | None = None

    def _init(self) -> str:
        """Creates the cluster, and returns its operator key."""
        command: list[str | Path] = [self._binary, "cluster", "init", "--config", self._config]
        shown = subprocess.run(command, capture_output=True, text=True, check=False)
        key = re.search(r"rai_op_[\w-]+", shown.stdout)
        if not key:
            raise RuntimeError(f"cannot create a cluster: {shown.stderr.strip()}")
        return key[0]

    @property
    def data(self) -> Path:
        """The data directory."""
        return self.directory / "data"

    def start(self, cores: str | None = None, wrapper: Sequence[str] = ()) -> float:
        """Starts the node, and returns the seconds until `/readyz` returns 200.

        `wrapper` is a command that runs the node.
        """
        process = self.spawn("serve", cores=cores, wrapper=wrapper)
        while not self._is_ready():
            time.sleep(0.002)
        return time.monotonic() - process.spawned

    def spawn(self, *arguments: str, cores: str | None = None, wrapper: Sequence[str] = ()) -> Process:
        """Starts the node with this command, without waiting for it."""
        command: list[str | Path] = [*wrapper, self._binary, *arguments, "--config", self._config]
        self.process = Process(command, self.directory / "log", cores)
        return self.process

    def running_on(self, cores: str | None) -> Process:
        """Returns the process, restarting it first if it is pinned to different CPUs."""
        if self.process is None or self.process.cores != cores:
            self.stop()
            self.start(cores)
        assert self.process
        return self.process

    def stop(self, number: signal.Signals = signal.SIGTERM) -> None:
        """Stops the node if it is running."""
        if self.process:
            self.process.stop(number)
            self.process = None

    def operate(self, *arguments: str | Path) -> None:
        """Runs an operator command against the running node."""
        access = {"AUTHRAI_URL": f"http://127.0.0.1:{self.port}", "AUTHRAI_OPERATOR_KEY": self.operator.key or ""}
        subprocess.run([self._binary, *arguments], env={**os.environ, **access}, check=True, capture_output=True)

    def _is_ready(self) -> bool:
        """Returns whether `/readyz` responds with 200. Fails if the node has exited."""
        if self.process and not self.process.is_running():
            raise RuntimeError(f"the node exited: {self.process.last_line()}")
        connection = http.client.HTTPConnection("127.0.0.1", self.port, timeout=5)
        try:
            connection.request("GET", "/readyz")
            return connection.getresponse().status == 200
        except OSError:
            return False
        finally:
            connection.close()
