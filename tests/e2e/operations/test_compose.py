"""Runs the three nodes that scripts/compose.yaml and the Dockerfile define.

The test needs no container engine: each service runs as a process with its container's arguments and environment.
Mounts become paths, and addresses become loopback ports. `scripts/test nightly image` runs them in containers.
"""

import contextlib
import os
import re
import shutil
import subprocess
from pathlib import Path

import pytest
import requests
import tomllib
import yaml

from support.deployment.founders import authrai, eventually
from support.harness import ROOT, TIMEOUT_S, free_port, wait_until_ready

COMPOSE = yaml.safe_load((ROOT / "scripts/compose.yaml").read_text())
DOCKERFILE = (ROOT / "Dockerfile").read_text()
NODES = ["node-1", "node-2", "node-3"]


def image_environment():
    """Returns the image's ENV."""
    final = DOCKERFILE[DOCKERFILE.rindex("\nFROM ") :]
    return dict(re.findall(r"(AUTHRAI_[A-Z_]+)=(\S+)", final))


def binary_path():
    """Returns a PATH on which `authrai` is the binary under test."""
    binary = Path(os.environ["AUTHRAI_BIN"]).resolve()
    return f"{binary.parent}:{os.environ['PATH']}"


def mounts(service):
    """Returns the service's mounts as {target: source}, where the source is a volume or a file in one."""
    found = {}
    for mount in COMPOSE["services"][service]["volumes"]:
        if isinstance(mount, str):
            source, target = mount.split(":")[:2]
            found[target] = Path(source)
        else:
            found[mount["target"]] = Path(mount["source"], mount.get("volume", {}).get("subpath", ""))
    return found


class Containers:
    """The compose file's services, run as processes."""

    def __init__(self, directory):
        self.directory = directory
        self.path = binary_path()
        self.peers = {name: free_port() for name in NODES}
        self.apis = {name: free_port() for name in NODES}

    def here(self, service, text):
        """Replaces the addresses and the mounted directories of this service."""
        text = re.sub(r"(node-\d):7600", lambda node: f"127.0.0.1:{self.peers[node[1]]}", text)
        if service in self.peers:
            text = text.replace("0.0.0.0:7600", f"127.0.0.1:{self.peers[service]}")
            text = text.replace("0.0.0.0:8080", f"127.0.0.1:{self.apis[service]}")
        text = re.sub(r"0\.0\.0\.0:\d+", "127.0.0.1:0", text)
        # Each container has its own loopback interface; here, the services share one.
        text = re.sub(r"^127\.0\.0\.1:9464$", "127.0.0.1:0", text)
        for target, source in mounts(service).items():
            text = text.replace(target, str(self.directory / source))
        return text

    def start(self, service):
        """Starts a service, and returns its process and its log file."""
        spec = COMPOSE["services"][service]
        arguments = ["authrai", *spec.get("command", ["serve"])]
        settings = {
            "AUTHRAI__DATA_DIR": "/var/lib/authrai",
            **image_environment(),
            **spec.get("environment", {}),
        }
        environment = {name: self.here(service, value) for name, value in settings.items()}
        log = self.directory / f"{service}.log"
        with log.open("a") as output:
            process = subprocess.Popen(
                [self.here(service, argument) for argument in arguments],
                env={"PATH": self.path, **environment},
                stdout=output,
                stderr=output,
            )
        return process, log

    @contextlib.contextmanager
    def up(self):
        """Starts all services, and yields the operator key."""
        process, log = self.start("certs")
        assert process.wait(TIMEOUT_S) == 0, log.read_text()
        processes = []
        try:
            processes.extend(self.start(name) for name in NODES)
            for name, (process, log) in zip(NODES, processes, strict=True):
                wait_until_ready(f"http://127.0.0.1:{self.apis[name]}", process, log)
            yield (self.directory / "certs/operator.key").read_text().strip()
        finally:
            for process, _ in processes:
                process.terminate()
            for process, log in processes:
                assert process.wait(TIMEOUT_S) == 0, log.read_text()


def test_the_compose_file_starts_and_restarts_a_three_node_cluster(tmp_path):
    containers = Containers(tmp_path)
    keys = set()
    for _ in range(2):
        with containers.up() as operator_key:
            keys.add(operator_key)
            for name in NODES:
                response = requests.get(
                    f"http://127.0.0.1:{containers.apis[name]}/v1/cluster",
                    headers={"Authorization": f"Bearer {operator_key}"},
                    timeout=TIMEOUT_S,
                )
                members = response.json()["members"]
                assert [member["voter"] for member in members] == [True, True, True]
    assert len(keys) == 1


@pytest.mark.nightly
def test_after_two_lost_volumes_the_survivor_is_saved_and_the_cluster_starts_over(tmp_path):
    containers = Containers(tmp_path)
    with containers.up():
        pass
    for name in NODES[1:]:
        shutil.rmtree(tmp_path / name)

    nodes = [containers.start(name) for name in NODES]
    try:
        eventually(lambda: any("on a survivor" in log.read_text() for _, log in nodes), lambda: "no advice")
    finally:
        for process, _ in nodes:
            process.kill()
            process.wait()
    saved = authrai("backup", "create", tmp_path / "saved.backup", "--data-dir", tmp_path / "node-1")
    assert saved.returncode == 0, saved.stderr

    for volume in COMPOSE["volumes"]:
        shutil.rmtree(tmp_path / volume)
    with containers.up():
        pass


def test_a_node_mounts_no_private_key_but_its_own_and_the_shared_key_file():
    shared = ["ca.pem", "secrets.key", "operator.hash", *(f"{name}.pem" for name in NODES)]
    for name in NODES:
        allowed = {Path(name), *(Path("certs", file) for file in [f"{name}.key", *shared])}
        assert set(mounts(name).values()) == allowed


def test_ports_are_published_only_on_localhost():
    ports = [port for service in COMPOSE["services"].values() for port in service.get("ports", [])]
    assert [port.split(":")[0] for port in ports] == ["127.0.0.1"] * len(NODES)


def test_the_image_and_the_package_keep_the_default_retention():
    package = tomllib.loads((ROOT / "deploy/authrai.toml").read_text())
    assert "retention" not in package.get("audit", {})
    assert "AUTHRAI_AUDIT__RETENTION" not in image_environment()


def test_every_source_of_the_image_exists_and_is_not_ignored():
    sources = re.findall(r"^COPY (?!--from)(.+) \S+$", DOCKERFILE, re.MULTILINE)
    names = [name for line in sources for name in line.split()]
    assert len(names) > 5
    sent = {line[1:] for line in (ROOT / ".dockerignore").read_text().splitlines() if line[0] == "!"}
    for name in names:
        assert (ROOT / name).exists(), f"{name} does not exist"
        assert name in sent, f"{name} is ignored by .dockerignore"
    for member in tomllib.loads((ROOT / "Cargo.toml").read_text())["workspace"]["members"]:
        assert any(Path(member).is_relative_to(name) for name in names), f"cargo needs {member}"
