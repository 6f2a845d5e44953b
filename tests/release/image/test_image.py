"""Tests the image in IMAGE_ARCHIVE, and a Debian package of the binary in it. Run with tests/release/image/run."""

import base64
import contextlib
import hashlib
import json
import os
import re
import tarfile
import tempfile
import time
import unittest
import urllib.request
from pathlib import Path

import engines
from engines import TIMEOUT_S, render, run

ROOT = Path(__file__).resolve().parents[3]
ARCHIVE = os.environ["IMAGE_ARCHIVE"]
ENGINE = getattr(engines, os.environ["ENGINE"])
NODES = ["node-1", "node-2", "node-3"]
BINARY = "usr/local/bin/authrai"
# The two `docker run` commands in docs/production.md.
SINGLE_NODE = """
services:
  init: { image: authrai, command: [cluster, init], volumes: ["data:/var/lib/authrai"] }
  node:
    image: authrai
    ports: ["127.0.0.1:8080:8080"]
    volumes: ["data:/var/lib/authrai"]
    depends_on: { init: { condition: service_completed_successfully } }
volumes: { data: }
"""
HTTP = urllib.request.build_opener(urllib.request.ProxyHandler({}))


def get(url, key=""):
    request = urllib.request.Request(url, headers={"Authorization": f"Bearer {key}"})
    with HTTP.open(request, timeout=TIMEOUT_S) as response:
        return json.load(response)


def wait_until_ready(engine, services):
    deadline = time.monotonic() + TIMEOUT_S
    for service in services:
        while True:
            with contextlib.suppress(OSError):
                get(engine.url(service) + "/readyz")
                break
            assert time.monotonic() < deadline, f"{service} is not ready:\n{engine.logs(service)}"
            time.sleep(0.1)


class Image(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.root = Path(cls.enterClassContext(tempfile.TemporaryDirectory()))
        with tarfile.open(ARCHIVE) as archive:
            (manifest,) = json.load(archive.extractfile("manifest.json"))
            cls.config = json.load(archive.extractfile(manifest["Config"]))["config"]
            for name in manifest["Layers"]:
                with tarfile.open(fileobj=archive.extractfile(name)) as layer:
                    layer.extractall(cls.root)

    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory()))

    def start(self, file):
        engine = ENGINE(render(file), ARCHIVE, self.folder)
        self.addCleanup(engine.remove)
        engine.up()
        return engine

    def test_authrai_is_the_only_program_and_does_not_run_as_root(self):
        executables = [path for path in self.root.rglob("*") if path.is_file() and path.stat().st_mode & 0o111]
        programs = [str(path.relative_to(self.root)) for path in executables if ".so." not in path.name]
        self.assertEqual(programs, [BINARY])
        self.assertEqual(self.config["User"], "10001:10001")

    def test_an_arbitrary_user_can_reach_the_binary_and_the_charts_mounts(self):
        for path in (BINARY, "etc", "etc/authrai", "var", "var/lib"):
            self.assertTrue((self.root / path).stat().st_mode & 0o001, path)

    def test_the_image_trusts_the_public_certificate_authorities(self):
        bundle = self.root / "etc/ssl/certs/ca-certificates.crt"
        self.assertIn("ISRG Root X1", run("openssl", "storeutl", "-noout", "-text", "-certs", bundle))

        version = re.search(r"certifi==(\S+)", (ROOT / "deploy/image/requirements.txt").read_text())[1]
        record = (self.root / f"usr/share/doc/certifi-{version}.dist-info/RECORD").read_text()
        digest = base64.urlsafe_b64encode(hashlib.sha256(bundle.read_bytes()).digest()).decode().rstrip("=")
        self.assertIn(f"certifi/cacert.pem,sha256={digest},", record)

    def test_a_single_node_is_healthy_and_keeps_audit_events_forever(self):
        (self.folder / "compose.yaml").write_text(SINGLE_NODE)
        engine = self.start(self.folder / "compose.yaml")
        wait_until_ready(engine, ["node"])
        kind, *health_check = self.config["Healthcheck"]["Test"]
        self.assertEqual(kind, "CMD")
        engine.execute("node", health_check)
        key = re.search(r"rai_op_[\w-]+", engine.logs("init"))[0]
        self.assertEqual(get(engine.url("node") + "/v1/cluster/settings", key)["audit_retention"], "forever")

    def test_compose_founds_one_cluster_that_survives_another_up_and_a_restart(self):
        engine = self.start(ROOT / "scripts/compose.yaml")
        wait_until_ready(engine, NODES)
        key = engine.read("certs", "/etc/authrai/operator.key").strip()
        engine.execute("node-1", ["authrai", "org", "create", "Acme"], AUTHRAI_OPERATOR_KEY=key)
        engine.up()
        engine.down()
        engine.up()
        wait_until_ready(engine, NODES)
        for node in NODES:
            engine.execute(node, self.config["Healthcheck"]["Test"][1:])
            members = get(engine.url(node) + "/v1/cluster", key)["members"]
            self.assertEqual([member["voter"] for member in members], [True] * 3)
            organizations = get(engine.url(node) + "/v1/organizations", key)["data"]
            self.assertEqual([organization["name"] for organization in organizations], ["Acme"])

    def test_lintian_has_no_errors_or_warnings_for_the_debian_package(self):
        binary, package = self.root / BINARY, self.folder / "authrai.deb"
        run(ROOT / "deploy/debian-package", binary, run(binary, "--version").split()[1], package)
        run("lintian", "--profile", "debian", "--fail-on", "error,warning", package)


if __name__ == "__main__":
    unittest.main()
