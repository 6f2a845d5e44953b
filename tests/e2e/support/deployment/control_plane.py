"""A real Kubernetes control plane: etcd, the API server, the controller manager and the scheduler."""

import contextlib
import json
import os
import subprocess
import time
from pathlib import Path

import pytest
import requests

from support.harness import TIMEOUT_S, free_port

PROGRAMS = Path(os.environ["SERVERS"]) / "kubernetes/bin"
# A rollout restarts several nodes in turn.
DEADLINE_S = 20 * TIMEOUT_S
TOKEN = "administrator"

needs_kubernetes = pytest.mark.skipif(not (PROGRAMS / "helm").exists(), reason="Helm and Kubernetes are not installed")


def until(check, what):
    """Polls until `check` returns a true value, and returns it."""
    deadline = time.monotonic() + DEADLINE_S
    while not (found := check()):
        assert time.monotonic() < deadline, f"gave up waiting for {what}"
        time.sleep(0.2)
    return found


class ControlPlane(contextlib.ExitStack):
    """Runs until the block exits. It has no nodes, and no controller that would mark a node as lost."""

    def __init__(self, folder):
        super().__init__()
        self.folder, self.port = folder, free_port()
        self.session = self.enter_context(requests.Session())
        self.certificate, self.key = folder / "server.pem", folder / "server.key"

    def start(self):
        request = "openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=kubernetes"
        files = ["-addext", "subjectAltName=IP:127.0.0.1", "-out", self.certificate, "-keyout", self.key]
        subprocess.run([*request.split(), *files], check=True, capture_output=True)
        (self.folder / "tokens.csv").write_text(f"{TOKEN},admin,1,system:masters\n")
        etcd = f"http://127.0.0.1:{free_port()}"
        self._run(
            "etcd",
            f"--listen-client-urls={etcd} --advertise-client-urls={etcd}",
            f"--listen-peer-urls=http://127.0.0.1:{free_port()}",
        )
        server = self._run(
            "kube-apiserver",
            f"--etcd-servers={etcd} --bind-address=127.0.0.1 --secure-port={self.port} --token-auth-file=tokens.csv",
            "--tls-cert-file=server.pem --tls-private-key-file=server.key --service-cluster-ip-range=10.96.0.0/16",
            "--service-account-key-file=server.key --service-account-signing-key-file=server.key",
            "--service-account-issuer=https://kubernetes --advertise-address=192.0.2.1",
            "--disable-admission-plugins=TaintNodesByCondition",
        )

        def is_ready():
            assert server.poll() is None, (self.folder / "kube-apiserver.log").read_text()
            with contextlib.suppress(requests.ConnectionError):
                return self.call("GET", "/readyz").ok

        until(is_ready, "the API server")
        client = f"--kubeconfig={self.kubeconfig('default')} --leader-elect=false --secure-port=0"
        self._run("kube-controller-manager", client, "--controllers=*,-nodelifecycle --root-ca-file=server.pem")
        self._run("kube-scheduler", client)

    def _run(self, program, *flags):
        log = self.enter_context((self.folder / f"{program}.log").open("w"))
        command = [PROGRAMS / program, *" ".join(flags).split()]
        process = self.enter_context(subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log))
        self.callback(process.kill)
        return process

    def kubeconfig(self, namespace):
        """Returns the path of a client configuration whose current namespace is this one."""
        cluster = {"server": f"https://127.0.0.1:{self.port}", "certificate-authority": str(self.certificate)}
        config = {
            "clusters": [{"name": "test", "cluster": cluster}],
            "users": [{"name": "test", "user": {"token": TOKEN}}],
            "contexts": [{"name": "test", "context": {"cluster": "test", "user": "test", "namespace": namespace}}],
            "current-context": "test",
        }
        path = self.folder / f"{namespace}.kubeconfig"
        path.write_text(json.dumps(config))
        path.chmod(0o600)
        return path

    def call(self, method, path, body=None):
        kind = "application/merge-patch+json" if method == "PATCH" else "application/json"
        headers = {"Authorization": f"Bearer {TOKEN}", "Content-Type": kind}
        url = f"https://127.0.0.1:{self.port}{path}"
        return self.session.request(
            method, url, json=body, headers=headers, verify=self.certificate, timeout=DEADLINE_S
        )

    def expect(self, method, path, body=None):
        """Sends a request, asserts that it succeeds, and returns the body."""
        response = self.call(method, path, body)
        assert response.ok, response.text
        return response.json()
