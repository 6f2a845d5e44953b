"""Nodes that found a cluster by themselves, as in docs/cluster.md, and the faults that can hit them."""

import contextlib
import json
import os
import shutil
import signal
import subprocess
import time

import requests

from support.harness import TIMEOUT_S, free_port

#: Every site has certificates for these ids, whether or not it lists them.
IDS = range(1, 6)


def eventually(check, what):
    """Polls until `check` returns a true value, and returns it. The deadline allows for several elections."""
    deadline = time.monotonic() + 4 * TIMEOUT_S
    while not (found := check()):
        assert time.monotonic() < deadline, what()
        time.sleep(0.1)
    return found


def authrai(*arguments, **env):
    command = [os.environ["AUTHRAI_BIN"], *map(str, arguments)]
    return subprocess.run(command, env=os.environ | env, capture_output=True, text=True, timeout=4 * TIMEOUT_S)


class Site(contextlib.AbstractContextManager):
    """The machines of one cluster. Every response that it sees must come from the same cluster."""

    def __init__(self, folder, voters=(1, 2, 3), learners=()):
        self.folder, self.voters, self.learners = folder, list(voters), list(learners)
        self.certs = folder / "certs"
        self.certify()
        self.key = (self.certs / "operator.key").read_text().strip()
        self.urls = {n: f"http://127.0.0.1:{free_port()}" for n in IDS}
        self.peers = {n: f"127.0.0.1:{free_port()}" for n in IDS}
        self.processes, self.paused, self.log_starts = {}, set(), {}
        #: The hash of the cluster's first audit event, which contains its creation time.
        self.origin = None
        #: An organization that the cluster has acknowledged.
        self.marker = None

    def __exit__(self, *_):
        for n in list(self.processes):
            self.kill(n)
        for log in sorted(self.folder.glob("*.log")):
            text = log.read_text()
            # pytest shows this if the test fails.
            print(f"--- {log}\n{text[-4000:]}")
            assert "panicked" not in text

    def certify(self, *reissued):
        """Creates the missing certificates and the `reissued` ones, in each node's current role."""
        for n in reissued:
            (self.certs / f"node-{n}.pem").unlink()
        learners = [f"--learner-ids={n}" for n in self.learners]
        made = authrai("cluster", "certs", "--out", self.certs, "--nodes", len(IDS), *learners)
        assert made.returncode == 0, made.stderr

    def configuration(self, n, voters=None, **files):
        """Returns the settings of node `n`. `files` replaces some of the files in `certs`."""

        def file(name):
            return json.dumps(str(files.get(name.replace(".", "_").replace("-", "_"), self.certs / name)))

        members = "".join(
            f'{{id = {it}, address = "{self.peers[it]}", certificate_file = {file(f"node-{it}.pem")}, '
            f"voter = {json.dumps(it not in self.learners)}}},"
            for it in (voters or self.voters) + self.learners
        )
        secrets = f"key_file = {file('secrets.key')}\noperator_key_hash_file = {file('operator.hash')}"
        return f"""
            listen = "{self.urls[n].removeprefix("http://")}"
            public_url = "{self.urls[1]}"
            data_dir = "node-{n}"
            node_id = {n}
            metrics.listen = "127.0.0.1:0"
            server.drain_ms = 0
            [peers]
            listen = "{self.peers[n]}"
            ca_file = {file("ca.pem")}
            certificate_file = {file(f"node-{n}.pem")}
            key_file = {file(f"node-{n}.key")}
            voter = {json.dumps(n not in self.learners)}
            [founding]
            members = [{members}]
            {"" if n in self.learners else secrets}
        """

    def start(self, *nodes, **differences):
        """Starts or resumes nodes, without waiting for them."""
        for n in nodes:
            if n in self.processes:
                self.processes[n].send_signal(signal.SIGCONT)
                self.paused.discard(n)
                continue
            (self.folder / f"node-{n}.toml").write_text(self.configuration(n, **differences))
            with (self.folder / f"node-{n}.log").open("a") as log:
                self.log_starts[n] = log.tell()
                command = [os.environ["AUTHRAI_BIN"], "serve", "--config", f"node-{n}.toml"]
                self.processes[n] = subprocess.Popen(command, cwd=self.folder, stdout=log, stderr=log)

    def kill(self, *nodes):
        for n in nodes:
            if process := self.processes.pop(n, None):
                process.kill()
                process.wait()
            self.paused.discard(n)

    def pause(self, n):
        if n in self.processes:
            self.processes[n].send_signal(signal.SIGSTOP)
            self.paused.add(n)

    def wipe(self, *nodes):
        self.kill(*nodes)
        for n in nodes:
            shutil.rmtree(self.folder / f"node-{n}", ignore_errors=True)

    def log(self, n):
        """Returns what node `n` has logged since its last start."""
        return (self.folder / f"node-{n}.log").read_bytes()[self.log_starts[n] :].decode(errors="ignore")

    def wait_for_log(self, n, *parts):
        """Waits for a line that contains all `parts`."""
        eventually(
            lambda: any(all(it in line for it in parts) for line in self.log(n).splitlines()),
            lambda: f"node {n} did not log {parts}",
        )

    def call(self, n, method, path, **options):
        """Returns the body of a successful response, or None if the node is down or unavailable."""
        if n not in self.processes or n in self.paused:
            return None
        assert self.processes[n].poll() is None, f"node {n} exited: {self.log(n)[-1000:]}"
        headers = {"Authorization": f"Bearer {self.key}"}
        with contextlib.suppress(requests.ConnectionError):
            response = requests.request(method, self.urls[n] + path, headers=headers, timeout=TIMEOUT_S, **options)
            if response.status_code != 503:
                assert response.ok, f"node {n}, {path}: {response.text}"
                return response.json()
        return None

    def operate(self, n, *arguments):
        """Runs an operator command, again if an election makes the node ask for a retry."""

        def attempt():
            done = authrai("cluster", *arguments, "--url", self.urls[n], AUTHRAI_OPERATOR_KEY=self.key)
            return "Retry shortly" not in done.stderr and done

        return eventually(attempt, lambda: f"node {n} stays unavailable")

    def serves(self, n):
        """Returns whether node `n` serves requests. Fails if it does so as part of a second cluster."""
        if not (self.call(n, "GET", "/readyz") and (events := self.call(n, "GET", "/v1/audit?limit=1"))):
            return False
        self.origin = self.origin or events["data"][0]["hash"]
        assert events["data"][0]["hash"] == self.origin, f"node {n} is in a second cluster"
        # A second cluster would respond with 404.
        return not self.marker or bool(self.call(n, "GET", f"/v1/organizations/{self.marker}"))

    def write(self, n):
        """Creates an organization through node `n`, and returns whether the cluster acknowledged it."""
        created = self.call(n, "POST", "/v1/organizations", json={"name": "marker"})
        self.marker = self.marker or (created and created["id"])
        return bool(created)

    def get(self, n, path):
        return eventually(lambda: self.call(n, "GET", path), lambda: f"node {n} does not serve {path}")

    def status(self, n):
        return self.get(n, "/v1/cluster")

    def leader(self):
        return eventually(lambda: self.status(1)["leader"], lambda: "there is no leader")

    def wait_until_complete(self):
        """Waits until every listed node serves in its role, and has the marker."""
        roles = {n: n in self.voters for n in self.voters + self.learners}
        for n in roles:
            eventually(lambda n=n: self.serves(n), lambda n=n: f"node {n} does not serve")
        first = self.voters[0]
        eventually(
            lambda: {it["id"]: it["voter"] for it in self.status(first)["members"]} == roles,
            lambda: self.status(first),
        )
        eventually(lambda: self.write(first), lambda: "the cluster does not write")

    def found(self):
        self.start(*self.voters, *self.learners)
        self.wait_until_complete()

    def replace(self, n):
        """Runs the command that the empty node `n` logs, through another voter."""
        self.wait_for_log(n, f"authrai cluster replace {n}")
        other = next(it for it in self.voters if it != n)
        eventually(lambda: self.write(other), lambda: "the other nodes have no quorum")
        done = self.operate(other, "replace", n, "--yes")
        assert done.returncode == 0, done.stderr
        self.wait_until_complete()

    def events(self, name):
        """Returns the node ids in the cluster's audit events of one type."""
        found = self.get(self.voters[0], f"/v1/audit?event=cluster.{name}")
        return [it["data"]["node_id"] for it in found["data"]]
