"""A real cluster for the tests."""

import contextlib
import json
import os
import socket
import subprocess

import pytest

from support.harness import ROOT, TIMEOUT_S, Node


def free_base_port():
    """Returns a base port for scripts/cluster whose ports are free and below the ephemeral range."""
    worker = int(os.environ.get("PYTEST_XDIST_WORKER", "gw0")[2:])
    for base in range(30_000 + 3 * worker, 32_000, 200):
        with contextlib.suppress(OSError), contextlib.ExitStack() as listeners:
            for port in (*range(base, base + 3), *range(base + 100, base + 103)):
                listeners.enter_context(socket.create_server(("127.0.0.1", port)))
            return base
    pytest.fail("there are no free ports for a cluster")


class Cluster:
    """The three nodes of scripts/cluster, with the additional environment variables `env`."""

    def __init__(self, folder, env=None):
        self._folder, self._env = folder, os.environ | (env or {})
        script = ROOT / "scripts/cluster"
        self._command = [script, "--data-dir", folder, "--base-port", str(free_base_port())]

    def start(self):
        """Starts the nodes that are not running."""
        subprocess.run(self._command, env=self._env, check=True, stdout=subprocess.DEVNULL, timeout=4 * TIMEOUT_S)
        shown = json.loads((self._folder / "cluster.json").read_text())
        self.pids = {node["url"]: node["pid"] for node in shown["nodes"]}
        self.nodes = [Node(url, shown["api_key"], shown["operator_key"]) for url in self.pids]

    def stop(self):
        subprocess.run([*self._command, "--stop"], check=True)

    def leader_first(self):
        """Returns the node URLs. A client starts with the first one."""
        first = self.nodes[0]
        leader = first.call("GET", "/v1/cluster", first.operator_key).json()["leader"]
        return sorted(self.pids, key=lambda url: url != self.nodes[leader - 1].url)
