"""A node that more voters can join."""

from __future__ import annotations

import contextlib
import shutil
import signal
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from http.client import HTTPException
from pathlib import Path

from node import PATIENT, Api, Node, Peer
from process import free_port

NODES = 3
POLL_S = 0.1


class Voters:
    """The first node, which is the leader, and the voters that have joined it."""

    def __init__(self, binary: Path, directory: Path) -> None:
        self._binary = binary
        self._directory = directory
        certificates = ["cluster", "certs", "--out", directory / "certs", "--nodes", str(NODES)]
        subprocess.run([binary, *certificates], check=True, capture_output=True)
        self._first_peer = self._peer(1)
        self.first = Node(binary, directory / "node-1", self._first_peer)
        self.first.operator.retries = PATIENT
        self._others: list[Node] = []

    @property
    def nodes(self) -> list[Node]:
        """All nodes, ordered by id."""
        return [self.first, *self._others]

    @contextlib.contextmanager
    def trial(self) -> Iterator[None]:
        """Rolls back everything in the block, even on failure: the first node ends up alone, with its old data."""
        saved = self._directory / "saved"
        self.first.stop()
        self.first.data.rename(saved)
        shutil.copytree(saved, self.first.data)
        try:
            self.first.start()
            yield
        finally:
            self.stop()
            for directory in [self.first.data, *(node.directory for node in self._others)]:
                shutil.rmtree(directory)
            self._others.clear()
            saved.rename(self.first.data)
            self.first.start()

    def join(self, max_s: float, wrapper: Sequence[str] = ()) -> Node:
        """Starts and admits a new node. Returns it once it is a voter and ready."""
        number, operator = len(self._others) + 2, self.first.operator
        node = Node(self._binary, self._directory / f"node-{number}", self._peer(number), operator.key)
        self._others.append(node)
        node.spawn("cluster", "join", f"1@127.0.0.1:{self._first_peer.port}", wrapper=wrapper)

        def votes() -> bool:
            status = operator.call("GET", "/v1/cluster")
            for waiting in status["waiting"]:
                shown = {name: waiting[name] for name in ("fingerprint", "directory", "role")}
                operator.call("POST", "/v1/cluster/nodes", {"node_id": waiting["id"], **shown})
            Api(node.port).call("GET", "/readyz")
            return any(it["id"] == number and it["voter"] for it in status["members"])

        _wait_until(votes, node, max_s)
        return node

    def leader(self) -> Node:
        """Returns the leader."""
        return self.nodes[self.first.operator.call("GET", "/v1/cluster")["leader"] - 1]

    def stop(self) -> None:
        """Kills all nodes."""
        for node in self.nodes:
            node.stop(signal.SIGKILL)

    def _peer(self, number: int) -> Peer:
        return Peer(number, free_port(), self._directory / "certs")


def _wait_until(is_done: Callable[[], bool], node: Node, max_s: float) -> None:
    """Polls `is_done`, retrying failed requests. `max_s` counts from the start of the node's process."""
    assert node.process
    failure = ""
    while node.process.is_running() and time.monotonic() - node.process.spawned < max_s:
        try:
            if is_done():
                return
        except (OSError, HTTPException, RuntimeError) as error:
            failure = f" The last failure: {str(error)[:1000]}"
        time.sleep(POLL_S)
    waited = time.monotonic() - node.process.spawned
    raise RuntimeError(f"gave up after {waited:.0f} s. The node's log ends with: {node.process.last_line()}{failure}")
