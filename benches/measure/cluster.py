"""A three-node AuthRAI cluster on this machine, started by `scripts/cluster`."""

from __future__ import annotations

import json
import os
import random
import socket
import subprocess
from collections.abc import Mapping
from pathlib import Path

from node import Api
from programs import ROOT

NODES = 3
#: The offset from a node's client port to its peer port.
PEER_PORT_OFFSET = 100


class Cluster:
    """A running cluster without rate limits. `settings` are environment variables for its nodes."""

    def __init__(self, binary: Path, directory: Path, settings: Mapping[str, str]) -> None:
        self.directory = directory
        #: The data directories of all nodes.
        self.data = [directory / f"node-{node + 1}" for node in range(NODES)]
        self._environment = {**os.environ, **settings, "AUTHRAI_BIN": str(binary)}
        base = _free_base_port()
        self._script("--nodes", str(NODES), "--base-port", str(base))
        described = json.loads((directory / "cluster.json").read_text())
        self.operator = Api(base, described["operator_key"])
        leader = self.operator.call("GET", "/v1/cluster")["leader"]
        ports = {node["id"]: int(node["url"].rpartition(":")[2]) for node in described["nodes"]}
        #: The processes of all nodes.
        self.pids = [int(node["pid"]) for node in described["nodes"]]
        #: The leader's port.
        self.port = ports[leader]
        self.operator = Api(self.port, described["operator_key"])

    def stop(self) -> None:
        """Stops all nodes."""
        self._script("--stop")

    def _script(self, *arguments: str) -> None:
        command = [str(ROOT / "scripts/cluster"), "--data-dir", str(self.directory), *arguments]
        subprocess.run(command, env=self._environment, check=True, capture_output=True)


def _free_base_port() -> int:
    """Returns a base port for which all ports of the cluster are currently free."""
    while True:
        base = random.randrange(10_000, 30_000)
        ports = [base + node + offset for node in range(NODES) for offset in (0, PEER_PORT_OFFSET)]
        if all(map(_is_free, ports)):
            return base


def _is_free(port: int) -> bool:
    with socket.socket() as listener:
        try:
            listener.bind(("127.0.0.1", port))
        except OSError:
            return False
        return True
