"""The nodes that several rows share. Each is created when a row first needs it."""

from __future__ import annotations

import tempfile
import time
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import cached_property
from pathlib import Path

from client import Client
from cluster import Cluster
from disk import settled_bytes
from node import Node
from organizations import Organizations
from programs import Programs
from progress import say
from tenant import Tenant
from voters import Voters


@dataclass(frozen=True)
class Large:
    """A node that gets filled with tokens, and its initial size."""

    node: Node
    tenant: Tenant
    empty_resident_bytes: int
    empty_disk_bytes: int


@dataclass(frozen=True)
class Scale:
    """The scale of the rows with many organizations."""

    organizations: int
    tokens: int


@dataclass(frozen=True)
class Selection:
    """The options that shorten a row. Without them, each row uses its own defaults."""

    patterns: Sequence[str]
    seconds: int | None
    runs: int | None

    def includes(self, case: str) -> bool:
        """Returns whether to measure this case."""
        return not self.patterns or any(fnmatchcase(case, pattern) for pattern in self.patterns)


@dataclass(frozen=True)
class Shared:
    """A node with many organizations, the voters that can join it, and its initial memory usage."""

    organizations: Organizations
    voters: Voters
    empty_resident_bytes: int


class Session:
    """One benchmark run, with its binaries and its directory."""

    def __init__(
        self, programs: Programs, baseline: Path | None, directory: Path, scale: Scale, selection: Selection
    ) -> None:
        self.target = programs.target
        self.binary = programs.authrai
        self.tools = programs.tools
        #: The `benches/peers` binary, if other products are being measured.
        self.peers = programs.peers
        #: An older binary to compare with.
        self.baseline = baseline
        self.directory = directory
        self.scale = scale
        self.selection = selection
        self.client = Client(self.tools)
        self._running: list[Node | Cluster | Voters] = []

    def node(self, name: str, binary: Path | None = None) -> Node:
        """Creates a node that is stopped when the session ends."""
        node = Node(binary or self.binary, self.directory / name)
        self._running.append(node)
        return node

    def nodes(self, name: str, settings: Mapping[str, str]) -> Cluster:
        """Starts a cluster that is stopped when the session ends."""
        say("starting a cluster of three nodes")
        cluster = Cluster(self.binary, self.directory / name, settings)
        self._running.append(cluster)
        return cluster

    @cached_property
    def small(self) -> tuple[Node, Tenant]:
        """A node with hardly any data: 10,000 agents and a policy."""
        say("starting an empty node")
        node = self.node("small")
        node.start()
        return node, Tenant(node, self.client)

    @cached_property
    def large(self) -> Large:
        """A node that the rows fill with up to 1.2 million tokens."""
        say("starting a node to fill")
        node = self.node("large")
        node.start()
        time.sleep(1)
        memory, disk = node.running_on(None).resident_bytes(), settled_bytes(node.data)
        tenant = Tenant(node, self.client)
        return Large(node, tenant, memory, disk)

    @cached_property
    def shared(self) -> Shared:
        """A node that many organizations share."""
        voters = Voters(self.binary, Path(tempfile.mkdtemp(dir=self.directory)))
        self._running.append(voters)
        voters.first.start()
        time.sleep(1)
        memory = voters.first.running_on(None).resident_bytes()
        return Shared(Organizations(voters.first, self.client, self.scale.organizations), voters, memory)

    def stop(self) -> None:
        """Stops all nodes."""
        for running in self._running:
            running.stop()
