"""The archive on a real S3 server (SeaweedFS), and the tools that people read it with."""

import contextlib
import json
import os
import re
import signal
import socket
import subprocess
import threading
import time
from pathlib import Path

import boto3
import duckdb
import pytest
from botocore.config import Config
from botocore.exceptions import BotoCoreError, ClientError

from support.deployment.cluster import Cluster
from support.harness import TIMEOUT_S, free_port, running_node
from support.terminal.programs import blocks

WEED = Path(os.environ["SERVERS"]) / "seaweedfs/bin/weed"
BUCKET = "audit"
CREDENTIALS = {"AWS_ACCESS_KEY_ID": "archive", "AWS_SECRET_ACCESS_KEY": "secret-of-the-archive"}

pytestmark = pytest.mark.skipif(not WEED.exists(), reason="scripts/test extended installs SeaweedFS with micromamba")


def until(what, ready, clock=None):
    """Polls until `ready` returns a true value, and returns it. `clock` advances by an hour between polls."""
    deadline = time.monotonic() + 3 * TIMEOUT_S
    while not (value := ready()):
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        if clock:
            clock.advance(3600)
        time.sleep(0.1)
    return value


@pytest.fixture(scope="module")
def s3(tmp_path_factory):
    """A client of a server whose bucket has object lock."""
    folder = tmp_path_factory.mktemp("seaweedfs")
    services = ["master", "volume", "filer", "s3"]
    ports = {f"{service}.port{kind}": free_port() for service in services for kind in ("", ".grpc")}
    command = [WEED, "server", "-s3", "-ip=127.0.0.1", f"-dir={folder}", "-s3.port.iceberg=0"]
    command += ["-master.volumeSizeLimitMB=16", "-volume.max=32", "-volume.minFreeSpace=0", "-master.raftHashicorp"]
    command += ["-master.electionTimeout=1s", *(f"-{name}={port}" for name, port in ports.items())]
    client = boto3.client(
        "s3",
        endpoint_url=f"http://127.0.0.1:{ports['s3.port']}",
        region_name="us-east-1",
        config=Config(retries={"total_max_attempts": 1}, proxies={}),
        **{name.lower(): value for name, value in CREDENTIALS.items()},
    )

    def accepts_objects():
        assert server.poll() is None, (folder / "log").read_text()
        with contextlib.suppress(BotoCoreError, ClientError):
            if not client.list_buckets()["Buckets"]:
                client.create_bucket(Bucket=BUCKET, ObjectLockEnabledForBucket=True)
            return client.put_object(Bucket=BUCKET, Key="ready", Body=b"ready")

    with (folder / "log").open("w") as log:
        server = subprocess.Popen(command, stdout=log, stderr=log, cwd=folder, env=os.environ | CREDENTIALS)
    try:
        until("SeaweedFS", accepts_objects)
        lock = {"ObjectLockEnabled": "Enabled", "Rule": {"DefaultRetention": {"Mode": "COMPLIANCE", "Days": 1}}}
        client.put_object_lock_configuration(Bucket=BUCKET, ObjectLockConfiguration=lock)
        yield client
    finally:
        server.kill()
        server.wait()


class Wire:
    """The network between the nodes and the server. It can go down, or drop requests that match a pattern."""

    def __init__(self, s3):
        self.is_down, self.swallows, self.has_swallowed = False, None, threading.Event()
        self._server = ("127.0.0.1", int(s3.meta.endpoint_url.rpartition(":")[2]))
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.url = f"http://127.0.0.1:{self.listener.getsockname()[1]}"
        threading.Thread(target=self._accept, daemon=True).start()

    def _accept(self):
        with contextlib.suppress(OSError):
            while True:
                node, server = self.listener.accept()[0], socket.create_connection(self._server)
                for ends in (node, server), (server, node):
                    threading.Thread(target=self._pass_on, args=ends, daemon=True).start()

    def _pass_on(self, source, target):
        with contextlib.suppress(OSError), source:
            is_swallowed = False
            while (data := source.recv(1 << 16)) and not self.is_down:
                if self.swallows and re.match(self.swallows, data):
                    is_swallowed = True
                    self.has_swallowed.set()
                if not is_swallowed:
                    target.sendall(data)
            target.shutdown(socket.SHUT_RDWR)


@pytest.fixture
def wire(s3):
    wire = Wire(s3)
    with wire.listener:
        yield wire


def settings(endpoint, url, **more):
    return {**CREDENTIALS, "AWS_ENDPOINT_URL": endpoint, "AUTHRAI_AUDIT__ARCHIVE_URL": url, **more}


def authrai(node, *arguments, **env):
    keys = {"AUTHRAI_URL": node.url, "AUTHRAI_KEY": node.api_key, "AUTHRAI_OPERATOR_KEY": node.operator_key}
    command = [os.environ["AUTHRAI_BIN"], *arguments]
    done = subprocess.run(command, env=os.environ | keys | env, capture_output=True, text=True, timeout=3 * TIMEOUT_S)
    return done.returncode, done.stdout + done.stderr


def status(node):
    return node.call("GET", "/v1/cluster", node.operator_key).json()["audit"]


def until_archived(node, clock):
    def is_archived():
        audit = status(node)
        return audit["archive_url"] and not audit["backlog_events"] and not audit["failure"]

    until("the archive", is_archived, clock)


def origin_of(node):
    return until("a log key", lambda: node.call("GET", "/v1/audit/checkpoint")).text.partition("\n")[0]


def download(s3, prefix, folder):
    """Copies the objects to `folder/archive`, and returns their keys. No object may have been written twice."""
    keys = [version["Key"] for version in s3.list_object_versions(Bucket=BUCKET, Prefix=f"{prefix}/")["Versions"]]
    assert len(set(keys)) == len(keys)
    for key in keys:
        file = folder / "archive" / key.removeprefix(f"{prefix}/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(s3.get_object(Bucket=BUCKET, Key=key)["Body"].read())
    return sorted(keys)


def shell(script, folder):
    return subprocess.check_output(["bash", "-eo", "pipefail", "-c", script], cwd=folder, text=True)


def test_a_wrong_bucket_wrong_credentials_and_an_unreachable_store_are_reported_immediately(s3, tmp_path):
    right = settings(s3.meta.endpoint_url, f"s3://{BUCKET}/wrong")
    for cause, wrong in {
        "the bucket does not exist": {"AUTHRAI_AUDIT__ARCHIVE_URL": "s3://misspelled"},
        "the store rejected the credentials": {"AWS_SECRET_ACCESS_KEY": "another-secret"},
        "the connection was refused": {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{free_port()}"},
    }.items():
        (folder := tmp_path / cause).mkdir()
        with running_node(folder, **right | wrong) as node:
            assert cause in until("a failure", lambda node=node: status(node)["failure"])
            node.token(node.agent()["id"])
            code, shown = authrai(node, "cluster", "doctor")
            assert code == 1 and "FAULT  archive" in shown and cause in shown, shown
            assert "\nauthrai_archive_failing 1\n" in node.call("GET", "/metrics").text
        log = (folder / "log").read_text().replace(str(folder), "")
        assert cause in log and "another-secret" not in log, log


def test_an_outage_loses_nothing_and_other_programs_read_the_archive(s3, wire, tmp_path, monkeypatch, clock):
    env = settings(wire.url, f"s3://{BUCKET}/outage", AUTHRAI_AUDIT__RETENTION="1d")
    with running_node(tmp_path, **env) as node:
        agent = node.agent()["id"]
        tokens = [node.token(agent)["token_id"] for _ in range(5)]
        until_archived(node, clock)
        wire.is_down = True
        tokens += [node.token(agent)["token_id"] for _ in range(5)]
        clock.advance(2 * 86_400)
        assert "the store cannot be reached" in until("a failure", lambda: status(node)["failure"], clock)
        until("the end of the retention", lambda: node.call("GET", "/v1/audit/proof?seq=1").status_code == 410, clock)
        assert tokens[-1] in node.call("GET", "/v1/audit/export?format=jsonl").text
        wire.is_down = False
        until("the pruning", lambda: tokens[-1] not in node.call("GET", "/v1/audit/export?format=jsonl").text, clock)
        until_archived(node, clock)
        origin, key = origin_of(node), node.call("GET", "/.well-known/audit-keys").text.strip()
        # A hung store does not keep the node from stopping.
        wire.swallows = rb"PUT "
        node.token(agent)
        until("an upload", wire.has_swallowed.is_set, clock)

    keys = [key for key in download(s3, "outage", tmp_path) if origin in key and key.endswith(".zst")]
    page = "audit-siem.md"
    script = blocks("shell", page)[0].replace("CLUSTER/ORGANIZATION/live", origin)
    assert shell(script, tmp_path).split() == tokens
    monkeypatch.chdir(tmp_path)
    assert duckdb.sql(blocks("sql", page)[0]).fetchall() == [(agent, len(tokens))]

    def verify():
        return authrai(node, "audit", "verify", f"s3://{BUCKET}/outage", "--key", key, "--origin", origin, **env)

    wire.swallows = None
    assert verify()[0] == 0, verify()
    s3.put_object(Bucket=BUCKET, Key=keys[0], Body=b"damaged")
    code, shown = verify()
    assert code != 0 and f"{Path(keys[0]).name} in the archive is damaged" in shown, shown
    s3.delete_object(Bucket=BUCKET, Key=keys[0])
    code, shown = verify()
    assert code != 0 and f"{Path(keys[0]).name} is missing" in shown, shown


def test_the_next_leader_completes_a_killed_leaders_object(s3, wire, tmp_path, clock):
    cluster = Cluster(tmp_path / "cluster", settings(wire.url, f"s3://{BUCKET}/killed"))
    try:
        cluster.start()
        origin = origin_of(cluster.nodes[0])
        until_archived(cluster.nodes[0], clock)
        wire.swallows = rf"PUT /{BUCKET}/killed/{origin}/\S+\.tlog-proof".encode()
        agent = cluster.nodes[0].agent()["id"]
        until("an upload", wire.has_swallowed.is_set, clock)
        cluster.nodes[0].token(agent)
        leader, other, _ = cluster.leader_first()
        os.kill(cluster.pids[leader], signal.SIGKILL)
        wire.swallows = None
        node = next(node for node in cluster.nodes if node.url == other)
        until_archived(node, clock)
        exported = until("an export", lambda: node.call("GET", "/v1/audit/export?format=jsonl")).text
    finally:
        cluster.stop()
    download(s3, "killed", tmp_path)
    assert shell(f"zstd -dc archive/{origin}/*.jsonl.zst", tmp_path) == exported
    assert json.loads(exported.splitlines()[-1])["event"] == "token.issued"
