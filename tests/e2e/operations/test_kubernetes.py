"""Follows docs/kubernetes.md with real Helm, kubectl and a control plane, whose pods run as processes."""

import contextlib
import json
import os
import re
import subprocess
import uuid
from pathlib import Path

import pytest
import requests

from support.deployment.control_plane import DEADLINE_S, PROGRAMS, ControlPlane, needs_kubernetes, until
from support.deployment.kubelet import ASSIGNED_IDS, MACHINES, Kubelet
from support.deployment.monitoring import release
from support.gateway.gateways import SECRET, Client, Gateway, tool_text
from support.harness import ROOT, TIMEOUT_S, Node
from support.servers.recording_upstream import RecordingUpstream, tool
from support.terminal import fences
from support.terminal.programs import DOCS

pytestmark = [pytest.mark.nightly, needs_kubernetes]

CHART = ROOT / "deploy/helm/authrai"
UPGRADE = "helm upgrade authrai authrai-0.2.0.tgz --reuse-values"
VOTERS = {"authrai-1", "authrai-2", "authrai-3"}
# The CLI does not retry cluster changes, and a busy machine can cost the cluster its leader at any time.
RETRYING = """
authrai() {
  for _ in {1..60}; do command authrai "$@" && return || code=$?; ((code == 69)) || break; sleep 1; done
  return $code
}
"""


def steps(heading, page="kubernetes.md"):
    """Returns the `sh` blocks under a heading."""
    section = re.search(rf"^#+ {heading}\n(.*?)(^#+ |\Z)", (DOCS / page).read_text(), re.MULTILINE | re.DOTALL)[1]
    return [step.text for step in fences.steps(section)]


@pytest.fixture(scope="module")
def plane(tmp_path_factory):
    with ControlPlane(tmp_path_factory.mktemp("kubernetes")) as plane:
        plane.start()
        metadata = {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}
        storage = {"metadata": metadata, "provisioner": "tests.example.com", "allowVolumeExpansion": True}
        plane.expect("POST", "/apis/storage.k8s.io/v1/storageclasses", storage)
        # Stand-ins for the Prometheus Operator's definitions, which accept any fields.
        for kind in ("PodMonitor", "PrometheusRule"):
            schema = {"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": True}}
            spec = {
                "group": "monitoring.coreos.com",
                "names": {"kind": kind, "plural": f"{kind.lower()}s"},
                "scope": "Namespaced",
                "versions": [{"name": "v1", "served": True, "storage": True, "schema": schema}],
            }
            definition = {"metadata": {"name": f"{kind.lower()}s.monitoring.coreos.com"}, "spec": spec}
            plane.expect("POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", definition)
        yield plane


class Reader:
    """A reader with the packaged chart, and a namespace that enforces the restricted Pod Security Standard."""

    def __init__(self, kubelet, folder):
        self.kubelet, self.folder = kubelet, folder
        path = [PROGRAMS, Path(os.environ["AUTHRAI_BIN"]).parent, os.environ["PATH"]]
        config = kubelet.plane.kubeconfig(kubelet.namespace)
        self.env = {"PATH": ":".join(map(str, path)), "HOME": str(folder), "KUBECONFIG": str(config)}
        # This replaces the guide's tunnel, which needs a real kubelet.
        tunnel = re.search(r"port-forward service/(\S+) 8080:(\d+)", (DOCS / "kubernetes.md").read_text())
        self.address = kubelet.address_of(tunnel[1], int(tunnel[2]))
        self.run(f"tar --dereference -czf authrai-0.2.0.tgz -C {CHART.parent} authrai")

    def attempt(self, script):
        script = RETRYING + script.replace("127.0.0.1:8080", self.address)
        options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True, "timeout": 2 * DEADLINE_S}
        return subprocess.run(["bash", "-eo", "pipefail", "-c", script], cwd=self.folder, env=self.env, **options)

    def run(self, script):
        """Runs commands, asserts that they succeed without a warning from Kubernetes, and returns their output."""
        done = self.attempt(script)
        assert done.returncode == 0 and "Warning:" not in done.stdout, f"{script}\n{done.stdout}{self.kubelet.report()}"
        return done.stdout

    def follow(self, *section):
        return self.run("".join(steps(*section)))

    def rejects(self, script, message):
        done = self.attempt(script)
        assert done.returncode != 0 and message in done.stdout, done.stdout

    def install(self, flags="--set config.server.drain_ms=2000,config.peers.round_trip_max_ms=300"):
        """Follows the first section. The default flags speed up rollouts, and tolerate a busy machine."""
        install, first_key = steps("Install")
        self.notes = self.run(f"{install.rstrip()} {flags}")
        shown = self.run(first_key)
        operator_key = (self.folder / "certs/operator.key").read_text().strip()
        self.node = Node(f"http://{self.address}", re.search(r"rai_pk_live_\S+", shown)[0], operator_key)

    def upgrade(self):
        """Follows the upgrade section with a chart whose image has the tag `next`."""
        self.run(f"helm package {CHART} --app-version next")
        self.follow("Upgrade")

    def call(self, method, path, body=None, key=None, url=None):
        """Sends a request until a node is available, asserts that it succeeds, and returns the body."""
        node = Node(url or self.node.url, key or self.node.api_key, self.node.operator_key)

        def send():
            with contextlib.suppress(requests.ConnectionError):
                response = node.call(method, path, json=body)
                return response.status_code != 503 and [response]

        (response,) = until(send, f"{method} {path}")
        assert response.ok, response.text
        return response.json()

    def token(self):
        agent = self.call("POST", "/v1/agents", {"name": uuid.uuid4().hex, "owner": "tests"})
        return self.call("POST", "/v1/tokens", {"agent_id": agent["id"], "scope": ["a"], "ttl": 3600})["token"]

    def verifies(self, token, pods):
        urls = [self.kubelet.pod(name).url("http") for name in pods]
        return all(self.call("POST", "/v1/tokens/verify", {"token": token}, url=url)["valid"] for url in urls)

    def cluster(self):
        return self.call("GET", "/v1/cluster", key=self.node.operator_key)

    def wait_for_members(self, voters, learners=()):
        expected = dict.fromkeys(voters, True) | dict.fromkeys(learners, False)
        until(lambda: {it["id"]: it["voter"] for it in self.cluster()["members"]} == expected, f"members {expected}")

    def get(self, what):
        return json.loads(self.run(f"kubectl get {what} -o json"))


@pytest.fixture
def reader(plane, tmp_path):
    namespace = f"test-{uuid.uuid4().hex[:8]}"
    labels = {f"pod-security.kubernetes.io/{mode}": "restricted" for mode in ("enforce", "warn")}
    plane.expect("POST", "/api/v1/namespaces", {"metadata": {"name": namespace, "labels": labels}})
    until(lambda: plane.call("GET", f"/api/v1/namespaces/{namespace}/configmaps/kube-root-ca.crt").ok, "a namespace")
    with Kubelet(plane, namespace) as kubelet:
        kubelet.start()
        yield Reader(kubelet, tmp_path)
    plane.expect("DELETE", f"/api/v1/namespaces/{namespace}")


def test_seven_commands_lead_to_a_working_api_key(reader):
    commands = "".join(steps("Install")).replace("\\\n", "").splitlines()
    assert len([*commands, "the tunnel"]) == 7
    reader.install(flags="")
    assert steps("Install")[1] in re.sub(r"(?m)^  ", "", reader.notes)
    reader.wait_for_members([1, 2, 3])
    assert reader.verifies(reader.token(), VOTERS)
    pods = reader.kubelet.pods.values()
    assert sorted((it.spec["nodeName"], it.exits) for it in pods) == [(it, []) for it in MACHINES]
    assert until(lambda: reader.get("poddisruptionbudget authrai")["status"]["disruptionsAllowed"], "a budget") == 1


def test_an_upgrade_restarts_one_voter_at_a_time(reader):
    reader.install(flags="")
    token, old = reader.token(), list(reader.kubelet.pods.values())
    reader.upgrade()
    for pod in old:
        assert (pod.exits, pod.ready_at_stop) == ([0], VOTERS - {pod.name})
        assert reader.kubelet.pod(pod.name).spec["containers"][0]["image"] == "registry.example.com/authrai:next"
    assert reader.verifies(token, VOTERS)


def test_backups_go_on_after_an_upgrade(reader):
    reader.install()
    *enable, back_up = steps("Backups")
    reader.run("".join(enable))
    reader.upgrade()
    assert ".backup: a backup of cluster" in reader.run(back_up)


def test_a_node_that_lost_its_disk_returns_only_after_one_command(reader):
    reader.install()
    token, old = reader.token(), reader.kubelet.pod("authrai-3")
    lose, replace = steps("Replace a lost disk")
    reader.run(lose)
    until(lambda: "authrai cluster replace 3" in reader.attempt("kubectl logs authrai-3").stdout, "the node's advice")
    new = reader.kubelet.pod("authrai-3")
    assert new.mounts["/var/lib/authrai"] != old.mounts["/var/lib/authrai"] and not new.is_ready
    # Its peers can resolve its name, but clients do not reach it.
    name, port = new.variables["AUTHRAI_PEERS__ADVERTISE"].split(":")
    until(lambda: reader.kubelet.endpoints(name, int(port)), "a DNS record")
    until(lambda: len(reader.kubelet.endpoints("authrai", 80)) == 2, "two endpoints")
    reader.run(replace)
    reader.wait_for_members([1, 2, 3])
    assert reader.verifies(token, VOTERS) and new.exits == []


def lose_two_disks(reader):
    reader.run("kubectl delete persistentvolumeclaim/data-authrai-{2,3} pod/authrai-{2,3}")
    until(lambda: "on a survivor" in reader.attempt("kubectl logs authrai-3").stdout, "the node's advice")


def test_a_cluster_that_lost_two_disks_starts_over(reader):
    reader.install()
    lose_two_disks(reader)
    reader.follow("Start over")
    reader.wait_for_members([1, 2, 3])


def test_the_cluster_outlives_its_release_and_its_volumes_grow(reader):
    reader.install()
    token = reader.token()
    reader.run("helm uninstall authrai; kubectl delete pods --all")
    reader.run(steps("Install")[0][steps("Install")[0].index("helm install") :])
    pods = dict(reader.kubelet.pods)
    reader.rejects(f"{UPGRADE} --set voters.storage.size=50Gi", "updates to statefulset spec")
    reader.follow("Grow the volumes")
    assert reader.verifies(token, VOTERS) and reader.kubelet.pods == pods
    assert not any(reader.kubelet.pod(name).is_deleted for name in VOTERS)


def test_learners_come_and_go_without_the_voters_secrets(reader):
    reader.install()
    reader.follow("Add learners")
    reader.wait_for_members([1, 2, 3], [101, 102])
    token, pod = reader.token(), reader.kubelet.pod("authrai-learner-101")
    assert reader.verifies(token, ["authrai-learner-101", "authrai-learner-102"])
    assert "authrai-voters" not in json.dumps(pod.spec)
    seen = {file.read_bytes() for it in pod.mounts.values() for file in [it, *it.rglob("*")] if file.is_file()}
    assert [it.name for it in (reader.folder / "certs").glob("*.key") if it.read_bytes() in seen] == ["node-101.key"]

    reader.rejects(f"{UPGRADE} --set learners.replicas=1", "each id below 102, then set learners.firstId=102")
    reader.rejects(f"{UPGRADE} --set learners.replicas=0", "then set learners.firstId=103")
    assert reader.get("statefulset authrai-learner")["spec"]["replicas"] == 2
    reader.follow("Remove learners")
    reader.wait_for_members([1, 2, 3], [102])
    reader.run(f"authrai cluster remove 102 --yes; {UPGRADE} --wait --set learners.firstId=103,learners.replicas=0")
    reader.rejects(f"{UPGRADE} --set learners.firstId=101,learners.replicas=2", "Set learners.firstId=103")
    again = steps("Add learners")[0].replace("{101..102}", "103").replace("102", "103").replace("=2", "=1")
    reader.run(f"kubectl delete secret authrai-learners\n{again}")
    reader.wait_for_members([1, 2, 3], [103])
    url = f"http://{reader.kubelet.address_of('authrai-learner', 80)}"
    assert reader.call("POST", "/v1/tokens/verify", {"token": token}, url=url)["valid"]


def test_voters_are_added_above_and_removed_from_below(reader):
    reader.install()
    token = reader.token()
    reader.rejects(f"{UPGRADE} --set voters.replicas=5", "First upgrade with voters.pending=2")
    # These three would found a second cluster.
    reader.rejects(f"{UPGRADE} --set voters.firstId=4", "Adding and removing voters at once")
    reader.follow("Add voters")
    reader.wait_for_members([1, 2, 3, 4, 5])
    reader.rejects(f"{UPGRADE} --set voters.replicas=3", "each id below 3, then set voters.firstId=3")
    reader.follow("Remove voters")
    reader.wait_for_members([3, 4, 5])
    assert reader.verifies(token, ["authrai-3", "authrai-4", "authrai-5"])


def pin_volume(reader, claim, machine):
    """Makes a claim's disk reachable from one machine only, as if each machine were in a zone of its own."""
    volume = reader.get(f"persistentvolumeclaim {claim}")["spec"]["volumeName"]
    zone = {"key": "kubernetes.io/hostname", "operator": "In", "values": [machine]}
    affinity = {"required": {"nodeSelectorTerms": [{"matchExpressions": [zone]}]}}
    reader.kubelet.plane.expect("PATCH", f"/api/v1/persistentvolumes/{volume}", {"spec": {"nodeAffinity": affinity}})


@pytest.mark.parametrize("source", ["backup", "survivor"])
def test_a_new_cluster_is_restored_from(reader, source):
    reader.install()
    reader.call("POST", "/v1/agents", {"name": "before", "owner": "tests"})
    assert ".backup: a backup of cluster" in reader.follow("Backups")
    stored_key = "$(kubectl get secret authrai-backup -o jsonpath={.data.key} | base64 -d)"
    reader.rejects(f"AUTHRAI_OPERATOR_KEY={stored_key} authrai cluster status --url {reader.node.url}", "backup role")
    agent = reader.call("POST", "/v1/agents", {"name": "after", "owner": "tests"})
    reader.call("GET", f"/v1/agents/{agent['id']}", url=reader.kubelet.pod("authrai-1").url("http"))
    reader.rejects(f"{UPGRADE} --set restore.file=latest", "cannot be imported into the current release")

    restore, start, suspended = steps("Restore")
    if source == "survivor":
        lose_two_disks(reader)
        pin_volume(reader, "data-authrai-1", MACHINES[0])
        pin_volume(reader, "authrai-backups", MACHINES[1])
        values = re.search(r"`(restore.file=\S+)`", (DOCS / "kubernetes.md").read_text())[1]
        restore = restore.replace("restore.file=latest", values)
    reader.node.operator_key = re.search(r"rai_op_[\w-]+", reader.run(restore))[0]
    reader.run(start + suspended.replace("rai_op_…", reader.node.operator_key) + "authrai backup lift --all")
    reader.wait_for_members([4, 5, 6])
    assert reader.verifies(reader.token(), ["authrai-4", "authrai-5", "authrai-6"])
    names = {it["name"] for it in reader.call("GET", "/v1/agents")["data"]}
    assert ("before" in names, "after" in names) == (True, source == "survivor")


def test_the_gateway_forwards_an_allowed_call(reader):
    reader.install()
    with RecordingUpstream([tool("echo")]) as upstream:
        gateway = Gateway(reader.node, reader.folder, "https://tools.example.com")
        resource = gateway.add("tools", f"{upstream.url}/mcp", "--secret-env", "UPSTREAM_SECRET")
        with gateway.editing() as config:
            config |= {"allow_http": True, "session_key_env": "SESSION_KEY"}
            config["authrai"]["urls"] = ["http://authrai"]
        (reader.folder / "gateway.env").write_text(f"UPSTREAM_SECRET={SECRET}\nSESSION_KEY={'k' * 32}\n")
        reader.follow("Kubernetes", "gateway.md")
        (rule,) = reader.get("ingress authrai-gateway")["spec"]["rules"]
        service = rule["http"]["paths"][0]["backend"]["service"]["name"]
        url = resource.replace(f"https://{rule['host']}", f"http://{reader.kubelet.address_of(service, 80)}")
        assert requests.post(url, timeout=TIMEOUT_S).status_code == 401
        client = Client(url, gateway.token(resource))
        until(lambda: client.initialize().ok, "a session")
        assert tool_text(until(lambda: client.call("echo"), "a call")) == "ran echo"
        assert upstream.requests[-1].headers["Authorization"] == f"Bearer {SECRET}"


def test_the_ingress_and_the_monitors_select_the_nodes(reader):
    reader.install()
    reader.follow("Ingress")
    reader.follow("Monitoring")
    ingress = reader.get("ingress authrai")["spec"]
    assert ingress["tls"] == [{"hosts": ["auth.example.com"], "secretName": "authrai-tls"}]
    assert ingress["rules"][0]["http"]["paths"][0]["backend"]["service"] == {
        "name": "authrai",
        "port": {"name": "http"},
    }
    monitor = reader.get("podmonitor authrai-nodes")["spec"]
    selector = [f"{key}={value}" for key, value in monitor["selector"]["matchLabels"].items()]
    selector += [f"{it['key']} in ({','.join(it['values'])})" for it in monitor["selector"]["matchExpressions"]]
    assert {it["metadata"]["name"] for it in reader.get(f"pods -l '{','.join(selector)}'")["items"]} == VOTERS
    metrics = reader.kubelet.pod("authrai-1").url(monitor["podMetricsEndpoints"][0]["port"]) + "/metrics"
    assert "authrai_may_serve" in requests.get(metrics, timeout=TIMEOUT_S).text
    rendered = release("authrai", reader.kubelet.namespace, "gateway.enabled=false")
    assert reader.get("prometheusrule authrai")["spec"] == rendered.rules
    (dashboard,) = reader.get("configmap authrai-dashboard")["data"].values()
    assert json.loads(dashboard) == rendered.dashboard


def test_a_renamed_release_runs_and_backs_up_as_openshifts_arbitrary_user(reader):
    values = "global.openshift=true,fullnameOverride=idp,existingSecret=authrai-voters,service.port=8000"
    reader.address = reader.kubelet.address_of("idp", 8000)
    reader.install(
        f"--set {values},clusterDomain=cluster.local,backup.existingSecret=authrai-backup"
        " --set config.peers.round_trip_max_ms=300"
    )
    assert reader.verifies(reader.token(), ["idp-1", "idp-2", "idp-3"])

    backups = "".join(steps("Backups")).replace("cronjob/authrai", "cronjob/idp")
    assert ".backup: a backup of cluster" in reader.run(backups)
    assert all(pod.ids.items() >= ASSIGNED_IDS.items() for pod in reader.kubelet.pods.values())


def test_unsafe_scaling_is_rejected_when_helm_only_renders(reader):
    def sync(values):
        # No machine matches the selector, so no pod starts, and no rollout finishes.
        base = "image.repository=authrai,publicUrl=https://a.test,nodeSelector.pool=none,scalingPolicy.create=false"
        running = "voters.firstId=3,voters.replicas=5,learners.firstId=102,learners.replicas=2"
        return f"helm template authrai authrai-0.2.0.tgz --set {base},{running},{values} | kubectl apply -f -"

    reader.follow("The scaling policy", CHART / "README.md")
    reader.run(sync("voters.pending=0"))
    scale = "kubectl scale statefulset authrai --replicas=1 --dry-run=server"
    until(lambda: "Change the chart's values" in reader.attempt(scale).stdout, "the policy")
    reader.rejects("""kubectl patch statefulset authrai -p '{"spec":{"replicas":1}}'""", "Change the chart's values")

    for values, message in {
        "voters.replicas=3": "each id below 5, then set voters.firstId=5",
        "voters.replicas=7": "First upgrade with voters.pending=2",
        "voters.firstId=1,voters.replicas=7": "Set voters.firstId=3",
        "voters.firstId=8": "Adding and removing voters at once",
        "voters.firstId=7,voters.replicas=1": "Stopping a majority",
        "learners.replicas=1": "then set learners.firstId=103",
        "learners.firstId=101,learners.replicas=0": "Set learners.firstId=102",
        "restore.file=latest,backup.claim=backups": "Restore into a new release",
    }.items():
        reader.rejects(sync(values), message)
    specs = [item["spec"] for item in reader.get("statefulsets")["items"]]
    assert [(spec["ordinals"]["start"], spec["replicas"]) for spec in specs] == [(3, 5), (102, 2)]

    reader.run(sync("voters.pending=2"))
    reader.rejects(sync("voters.replicas=7"), "wait for the rollout")
    reader.run(sync("voters.firstId=5,voters.replicas=3"))

    # The README's way to override the policy.
    reader.run("kubectl delete statefulsets --all --cascade=orphan")
    reader.run(sync("voters.firstId=1"))


@pytest.mark.parametrize("restore", ["", "saved.backup"])
def test_the_api_server_accepts_every_option_under_strict_validation(reader, restore):
    values = Path(__file__).with_name("chart-values.yaml")
    # The longest name that the chart allows, which makes the learners' revision label as long as Kubernetes allows.
    render = f"helm template {'a' * 36} authrai-0.2.0.tgz -n {reader.kubelet.namespace} -f {values}"
    created = reader.run(
        f"{render} --set restore.file={restore} | kubectl create --validate=strict --dry-run=server -f -"
    )
    assert ("-restore created" in created, "cronjob.batch/" in created) == (bool(restore), not restore)
