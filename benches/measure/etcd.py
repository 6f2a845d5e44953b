"""etcd clusters and their put throughput. Like AuthRAI, etcd syncs every write."""

from __future__ import annotations

import json
import subprocess
import urllib.request
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from pathlib import Path

from process import Process, free_port, running, wait_for_port

#: The connections shared by all clients in a measurement. More would slow etcd down.
CONNECTIONS_MAX = 4
VALUE_BYTES = 300


@dataclass(frozen=True)
class Etcd:
    """A running cluster."""

    program: Path
    leader: str

    def run(self, clients: int, seconds: int) -> tuple[float, float]:
        """Puts new keys through the leader. Returns the rate, and the median response time in milliseconds."""
        options = {
            "url": self.leader,
            "clients": clients,
            "connections": min(clients, CONNECTIONS_MAX),
            "value-bytes": VALUE_BYTES,
            "seconds": seconds,
        }
        command = [str(self.program), "etcd", *(f"--{name}={value}" for name, value in options.items())]
        shown = subprocess.run(command, capture_output=True, text=True, check=False)
        if shown.returncode != 0:
            raise RuntimeError(f"the etcd client failed: {shown.stderr.strip()}")
        result = json.loads(shown.stdout)
        return result["rate"], result["p50_ms"]


@contextmanager
def cluster(program: Path, directory: Path, members: int) -> Iterator[Etcd]:
    """Runs a cluster in this process group for the duration of the block."""
    directory.mkdir()
    clients, peers = ([f"http://127.0.0.1:{free_port()}" for _ in range(members)] for _ in range(2))
    everyone = ",".join(f"m{number}={url}" for number, url in enumerate(peers))
    with ExitStack() as stack:
        processes = []
        for number, (client, peer) in enumerate(zip(clients, peers, strict=True)):
            options = {
                "name": f"m{number}",
                "data-dir": directory / f"m{number}",
                "listen-client-urls": client,
                "advertise-client-urls": client,
                "listen-peer-urls": peer,
                "initial-advertise-peer-urls": peer,
                "initial-cluster": everyone,
                "log-level": "error",
            }
            command = ["etcd", *(f"--{name}={value}" for name, value in options.items())]
            process = Process(command, directory / f"m{number}.log")
            processes.append(stack.enter_context(running(process)))
        for process, client in zip(processes, clients, strict=True):
            wait_for_port(process, int(client.rpartition(":")[2]))
        leader = next(url for url in clients if _leads(url))
        yield Etcd(program, leader)


def _leads(url: str) -> bool:
    """Returns whether this member is the leader, once there is one."""
    while True:
        request = urllib.request.Request(f"{url}/v3/maintenance/status", b"{}")
        with urllib.request.urlopen(request, timeout=10) as response:
            status = json.load(response)
        if int(status.get("leader", 0)):
            return bool(status["leader"] == status["header"]["member_id"])
