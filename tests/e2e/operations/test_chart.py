"""Checks the Helm chart without a cluster. test_kubernetes.py installs it."""

import json
import re
import shutil
import subprocess
from pathlib import Path

import kubernetes_validate
import pytest
import yaml

from support.deployment.control_plane import PROGRAMS, needs_kubernetes
from support.deployment.kubelet import expand
from support.harness import ROOT
from support.terminal.fences import steps

CHART = ROOT / "deploy/helm/authrai"
VALUES = Path(__file__).with_name("chart-values.yaml")
SCHEMA = json.loads((CHART / "values.schema.json").read_text())
README = (CHART / "README.md").read_text()


def with_helm(test):
    return pytest.mark.nightly(needs_kubernetes(test))


def helm(*arguments):
    return subprocess.run([PROGRAMS / "helm", *arguments], capture_output=True, text=True)


def render(*flags, chart=CHART, values=VALUES):
    """Returns the manifests with every part turned on, by kind and name."""
    done = helm("template", "authrai", chart, "--values", values, *flags)
    assert done.returncode == 0, done.stderr
    return {(it["kind"], it["metadata"]["name"]): it for it in yaml.safe_load_all(done.stdout) if it}


def render_with_restore(*flags):
    """Also returns the restore's objects, which the chart never renders together with backups."""
    return render(*flags, "--set", "restore.file=saved.backup") | render(*flags)


def pods(manifests):
    """Returns every pod template, by component."""
    found = {}
    for manifest in manifests.values():
        spec = manifest.get("spec", {})
        if "jobTemplate" in spec:
            spec = spec["jobTemplate"]["spec"]
        if pod := spec.get("template"):
            found[pod["metadata"]["labels"]["app.kubernetes.io/component"]] = pod
    assert set(found) >= {"voter", "learner", "gateway", "backup"}
    return found


def value_names(schema, name=""):
    """Yields the dotted name of every value that the schema accepts."""
    if "$ref" in schema:
        schema = SCHEMA["definitions"][schema["$ref"].split("/")[-1]]
    if "properties" not in schema or name.endswith(("config", "resources", "Probe")):
        yield name
        return

    for key, child in schema["properties"].items():
        yield from value_names(child, f"{name}.{key}".lstrip("."))


def shown_default(name, values):
    for key in name.split("."):
        values = values.get(key, {})
    if values in ("", [], {}):
        return ""
    if isinstance(values, (dict, list)):
        return "[values.yaml](values.yaml)"
    return f"`{values if isinstance(values, str) else json.dumps(values)}`"


def test_the_readme_lists_every_value_with_its_default():
    row = re.compile(r"^\| `(\S+)` \| (.*?) ?\|", re.MULTILINE)
    documented = dict(row.findall(README))
    defaults = yaml.safe_load((CHART / "values.yaml").read_text())
    assert documented == {name: shown_default(name, defaults) for name in documented}

    # The README lists a group of values once, and says where else it applies.
    names = set(documented)
    for name, _ in row.findall(README.split("### Pods")[1].split("###")[0]):
        names |= {f"{section}.{name}" for section in ("voters", "learners", "gateway")}
        if not re.search("Probe|Budget", name):
            names.add(f"backup.{name}")
    for original, copy in [
        ("voters.storage.", "learners.storage."),
        ("service.", "learners.service."),
        ("service.", "gateway.service."),
        ("ingress.", "gateway.ingress."),
    ]:
        names |= {name.replace(original, copy) for name in documented if name.startswith(original)}
    assert names == set(value_names(SCHEMA))


def test_the_readme_installs_with_the_guides_tested_commands():
    assert steps(README)[0] == steps((ROOT / "docs/kubernetes.md").read_text())[0]


def test_no_template_uses_a_feature_that_argo_cd_renders_differently():
    unstable = r"\b(lookup|rand[A-Z]\w+|gen[A-Z]\w+|uuidv4|now)\b[^\n]*}}|Release\.(Is|Revision)|helm\.sh/hook"
    assert [file.name for file in (CHART / "templates").iterdir() if re.search(unstable, file.read_text())] == []


def test_the_chart_has_the_version_of_the_binary():
    version = re.search(r'^version = "(.+)"', (ROOT / "Cargo.toml").read_text(), re.MULTILINE)[1]
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert (chart["version"], chart["appVersion"]) == (version, version)


def test_the_schema_has_every_setting_that_the_chart_does_not_manage():
    sections = SCHEMA["properties"]["config"]["properties"]
    accepted = {f"{name}.{key}" for name, section in sections.items() for key in section["propertyNames"]["enum"]}
    documented = re.findall(r"^### `(\w+\.\w+)`", (ROOT / "docs/configuration.md").read_text(), re.MULTILINE)
    managed = r"(dev|founding|metrics|secrets|tls)\.|peers\.(?!round_trip)"
    assert accepted == {it for it in documented if not re.match(managed, it)}


@with_helm
def test_the_chart_is_valid_for_the_oldest_supported_kubernetes():
    done = helm("lint", "--strict", CHART, "--values", VALUES)
    assert done.returncode == 0, done.stdout
    for manifest in render_with_restore("--kube-version", "1.30.0").values():
        if not manifest["apiVersion"].startswith("monitoring.coreos.com"):
            kubernetes_validate.validate(manifest, "1.30", strict=True)


@with_helm
@pytest.mark.parametrize(
    ("value", "message"),
    [
        ("voters.replica=3", "'replica' not allowed"),
        ("fullNameOverride=a", "'fullNameOverride' not allowed"),
        ("serviceAccount.anotations.a=b", "'anotations' not allowed"),
        ("backup.podSecurityContext.runAsUsr=1", "invalid propertyName 'runAsUsr'"),
        ("livenessProbe.period=1", "'period' not allowed"),
        ("backup.keep=0", "'/backup/keep': minimum"),
        ("image.digest=abc", "does not match pattern"),
        ("fullnameOverride=" + "a" * 45, "Set a shorter fullnameOverride"),
        ("existingSecret=keys,gateway.existingSecret=keys", "must not see the voters' keys"),
        ("restore.file=latest", "set restore.file to a new name"),
        ("gateway.ingress.hots=a", "'hots' not allowed"),
        ("config.audit.retension=7d", "must be one of 'archive_url', 'archive_every', 'retention'"),
        ("config.peers.voter=false", "invalid propertyName 'voter'"),
        ("voters.replicas=2", "must be one of 1, 3, 5, 7"),
        ("voters.firstId=99", "Ids above 100 belong to learners"),
        ("learners.firstId=4", "'/learners/firstId': minimum"),
        (r"learners.podLabels.app\.kubernetes\.io/component=voter", "invalid propertyName"),
        ("publicUrl=", "Set publicUrl"),
        ("publicUrl=http://localhost.example.com", "Use https://"),
        ("publicUrl=https://example.com/auth", "does not match pattern"),
        ("image.repository=", "Set image.repository"),
        ("image.tag=latest", "Name a version"),
        ("backup.claim=", "Set backup.claim"),
        ("networkPolicy.enabled=false,config.server.trusted_proxies=10.244.0.0/16", "forge client addresses"),
        ("gateway.ingress.host=", "gateway.ingress needs"),
        ("monitoring.clusterName=$1", "does not match pattern"),
        ("gateway.claim=homes", "gateway.replicas=1"),
    ],
)
def test_a_typo_or_an_unsafe_value_is_rejected(value, message):
    done = helm("template", "authrai", CHART, "--values", VALUES, "--set", value)
    assert done.returncode != 0 and message in done.stderr, done.stderr


@with_helm
def test_settings_reach_the_node_unchanged():
    pod = render()["StatefulSet", "authrai"]["spec"]["template"]["spec"]
    env = {it["name"]: expand(it.get("value", ""), {"PRICE": "9"}) for it in pod["containers"][0]["env"]}
    assert env["AUTHRAI_AUDIT__RETENTION"] == "forever"
    assert env["AUTHRAI_STORAGE__SNAPSHOT_EVERY_ENTRIES"] == "1000000"
    assert env["AUTHRAI_OAUTH__ANY_CLIENT_DOCUMENT"] == "true"
    assert "'$$5 or $(PRICE)'" in env["AUTHRAI_PLANS__OFFERED"]
    # The drain, and then the default grace period.
    assert pod["terminationGracePeriodSeconds"] > 120 + 20


@with_helm
def test_one_service_for_the_api_includes_nodes_that_are_not_ready():
    manifests = render()
    for name in ("authrai", "authrai-learner"):
        ready, every = (manifests["Service", it]["spec"] for it in (name, f"{name}-all"))
        assert "publishNotReadyAddresses" not in ready and every == ready | {"publishNotReadyAddresses": True}


@with_helm
def test_only_nodes_reach_the_peer_port_and_no_scraper_means_none():
    policy = render("--set-json", "networkPolicy.scrapers=[]")["NetworkPolicy", "authrai-nodes"]["spec"]
    sources = {port["port"]: rule["from"] for rule in policy["ingress"] for port in rule["ports"]}
    assert set(sources) == {8080, 7600}
    assert sources[7600] == [{"podSelector": policy["podSelector"]}]
    assert policy["podSelector"]["matchExpressions"][0]["values"] == ["voter", "learner"]


@with_helm
def test_top_level_pod_settings_reach_every_pod():
    values = yaml.safe_load(VALUES.read_text())
    verbatim = """nodeSelector tolerations affinity priorityClassName runtimeClassName schedulerName hostUsers dnsPolicy
        dnsConfig hostAliases imagePullSecrets"""
    for component, pod in pods(render_with_restore()).items():
        spec = pod["spec"]
        for key in verbatim.split():
            assert spec[key] == values[key], (component, key)
        assert pod["metadata"]["labels"].items() >= (values["podLabels"] | values["commonLabels"]).items()
        assert pod["metadata"]["annotations"] == values["podAnnotations"] | values["commonAnnotations"]
        assert (spec["serviceAccountName"], spec["automountServiceAccountToken"]) == ("archive", False)
        assert spec["securityContext"].items() >= {"runAsUser": 1000680000, "runAsNonRoot": True}.items()
        assert values["extraVolumes"][0] in spec["volumes"]

        (spread,) = spec["topologySpreadConstraints"]
        assert spread["labelSelector"]["matchLabels"]["app.kubernetes.io/component"] == component

        main, *sidecars = spec["containers"]
        assert main["securityContext"]["runAsGroup"] == 2000
        for key, field in {"extraEnv": "env", "extraEnvFrom": "envFrom", "extraVolumeMounts": "volumeMounts"}.items():
            assert values[key][0] in main[field], (component, key)

        assert spec["initContainers"][0] == values["extraInitContainers"][0]
        if component in ("backup", "restore"):
            assert not sidecars
            assert spec["initContainers"][1] == values["extraContainers"][0] | {"restartPolicy": "Always"}
        else:
            assert sidecars == values["extraContainers"]
            assert main["startupProbe"]["failureThreshold"] == 60


@with_helm
def test_a_components_settings_change_only_its_own_pods():
    overrides = {
        "containerSecurityContext": {"readOnlyRootFilesystem": False, "runAsGroup": None},
        "tolerations": [{"operator": "Exists"}],
        "serviceAccountName": "tools",
    }
    before = pods(render())
    after = pods(render("--set-json", f"gateway={json.dumps(overrides | {'enabled': True})}"))
    assert [component for component in before if before[component] != after[component]] == ["gateway"]

    spec = after["gateway"]["spec"]
    assert (spec["serviceAccountName"], len(spec["tolerations"])) == ("tools", 2)
    assert spec["containers"][0]["securityContext"] == {
        "allowPrivilegeEscalation": False,
        "capabilities": {"drop": ["ALL"]},
        "readOnlyRootFilesystem": False,
    }


@with_helm
def test_names_and_common_metadata_reach_every_object():
    names = "nameOverride=app,fullnameOverride=idp,namespaceOverride=other,serviceAccount.name="
    for (kind, name), manifest in render_with_restore("--set", names).items():
        metadata = manifest["metadata"]
        assert name.startswith(("idp", "data-idp-"))
        assert metadata.get("namespace") == (None if kind.startswith("ValidatingAdmission") else "other")
        assert metadata["labels"].items() >= {"cost-center": "42", "app.kubernetes.io/name": "app"}.items()
        assert metadata["annotations"]["example.com/owner"] == "platform"
        assert '"app.kubernetes.io/name": "authrai"' not in json.dumps(manifest)


@with_helm
def test_existing_secrets_replace_every_default_name():
    names = "existingSecret=a,learners.existingSecret=b,backup.existingSecret=c,gateway.existingSecret=d"
    default_name = re.compile(r"authrai-(voters|learners|backup|gateway)")
    assert len(set(default_name.findall(json.dumps(pods(render()))))) == 4
    renamed = render_with_restore("--set", f"{names},gateway.existingConfigMap=e")
    assert default_name.findall(json.dumps(pods(renamed))) == []


@with_helm
@pytest.mark.parametrize(
    "flag",
    [
        "--api-versions=security.openshift.io/v1",
        "--set=global.openshift=true",
        "--set=global.compatibility.openshift.adaptSecurityContext=force",
    ],
)
def test_openshift_assigns_every_user_and_group(flag):
    for pod in pods(render_with_restore(flag)).values():
        assert not re.search(r'"(runAsUser|runAsGroup|fsGroup)"', json.dumps(pod))
        assert pod["spec"]["securityContext"]["runAsNonRoot"]


@with_helm
def test_a_parent_chart_sets_the_alias_and_the_globals(tmp_path):
    shutil.copytree(CHART, tmp_path / "charts/authrai")
    dependency = {"name": "authrai", "version": "*", "alias": "agentAuth"}
    parent = {"apiVersion": "v2", "name": "parent", "version": "1.0.0", "dependencies": [dependency]}
    (tmp_path / "Chart.yaml").write_text(yaml.safe_dump(parent))
    shared = {"imageRegistry": "mirror.test", "imagePullSecrets": ["mirror"], "defaultStorageClass": "ssd", "other": 1}
    values = tmp_path / "values.yaml"
    values.write_text(yaml.safe_dump({"global": shared, "agentAuth": yaml.safe_load(VALUES.read_text())}))

    digest = "sha256:" + "a" * 64
    manifests = render("--set", f"agentAuth.image.digest={digest}", chart=tmp_path, values=values)
    for pod in pods(manifests).values():
        assert pod["spec"]["containers"][0]["image"] == f"mirror.test/authrai:1.2.3@{digest}"
        assert pod["spec"]["imagePullSecrets"] == [{"name": "mirror"}, {"name": "registry"}]
    (claim,) = manifests["StatefulSet", "authrai-agentauth"]["spec"]["volumeClaimTemplates"]
    assert (claim["spec"]["storageClassName"], claim["metadata"]["labels"]) == ("ssd", {"tier": "gold"})

    assert render("--set", "agentAuth.enabled=false,agentAuth.publicUrl=", chart=tmp_path, values=values) == {}


@with_helm
def test_a_platform_can_replace_the_charts_objects_with_its_own():
    off = "serviceAccount.create=false,scalingPolicy.create=false,podDisruptionBudget.enabled=false"
    extra = [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "{{ .Release.Name }}-extra"}}]
    manifests = render("--set", f"{off},gateway.replicas=null", "--set-json", f"extraObjects={json.dumps(extra)}")
    assert not [kind for kind, _ in manifests if kind.startswith(("ServiceAccount", "Validating", "PodDisruption"))]
    assert "replicas" not in manifests["Deployment", "authrai-gateway"]["spec"]
    assert ("ConfigMap", "authrai-extra") in manifests


@with_helm
@pytest.mark.parametrize(
    ("values", "source"),
    [
        ("restore.survivor=data-authrai-2,backup.claim=backups", "data-authrai-2"),
        ("restore.survivor=data-authrai-2,backup.claim=,backup.enabled=false", "data-authrai-2"),
        ("restore.survivor=,backup.claim=backups", "backups"),
    ],
)
def test_a_restore_mounts_only_one_disk_that_already_has_a_zone(values, source):
    job = render("--set", f"restore.file=saved.backup,voters.firstId=4,{values}")["Job", "authrai-restore"]
    volumes = job["spec"]["template"]["spec"]["volumes"]
    claims = {volume["persistentVolumeClaim"]["claimName"] for volume in volumes if "persistentVolumeClaim" in volume}
    assert claims == {source, "data-authrai-4"}


@with_helm
def test_argo_cd_does_not_prune_the_restored_volume():
    claim = render_with_restore()["PersistentVolumeClaim", "data-authrai-1"]
    assert "Prune=false" in claim["metadata"]["annotations"]["argocd.argoproj.io/sync-options"]


@with_helm
def test_a_gateway_with_a_claim_keeps_its_homes_there_and_never_runs_twice():
    spec = render("--set", "gateway.claim=state,gateway.replicas=1")["Deployment", "authrai-gateway"]["spec"]
    pod = spec["template"]["spec"]
    container = pod["containers"][0]
    (mount,) = [it["mountPath"] for it in container["volumeMounts"] if it["name"] == "homes"]

    assert spec["strategy"]["type"] == "Recreate"
    assert {"name": "homes", "persistentVolumeClaim": {"claimName": "state"}} in pod["volumes"]
    assert {"name": "XDG_STATE_HOME", "value": mount} in container["env"]
