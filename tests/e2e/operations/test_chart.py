"""Checks the Helm chart without a cluster. test_kubernetes.py installs it."""

import json
import re
import subprocess
from pathlib import Path

import kubernetes_validate
import pytest
import yaml

from support.deployment.control_plane import PROGRAMS, needs_kubernetes
from support.deployment.kubelet import expand
from support.harness import ROOT

CHART = ROOT / "deploy/helm/authrai"
VALUES = Path(__file__).with_name("chart-values.yaml")


def with_helm(test):
    return pytest.mark.nightly(needs_kubernetes(test))


def helm(*arguments):
    return subprocess.run([PROGRAMS / "helm", *arguments], capture_output=True, text=True)


def render(*flags):
    """Returns the manifests with every part turned on, by kind and name."""
    done = helm("template", "authrai", CHART, "--values", VALUES, *flags)
    assert done.returncode == 0, done.stderr
    return {(it["kind"], it["metadata"]["name"]): it for it in yaml.safe_load_all(done.stdout) if it}


def test_the_chart_has_the_version_of_the_binary():
    version = re.search(r'^version = "(.+)"', (ROOT / "Cargo.toml").read_text(), re.MULTILINE)[1]
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert (chart["version"], chart["appVersion"]) == (version, version)


def test_the_schema_has_every_setting_that_the_chart_does_not_manage():
    sections = json.loads((CHART / "values.schema.json").read_text())["properties"]["config"]["properties"]
    accepted = {f"{name}.{key}" for name, section in sections.items() for key in section["propertyNames"]["enum"]}
    documented = re.findall(r"^### `(\w+\.\w+)`", (ROOT / "docs/configuration.md").read_text(), re.MULTILINE)
    managed = r"(dev|founding|metrics|secrets|tls)\.|peers\.(?!round_trip)"
    assert accepted == {it for it in documented if not re.match(managed, it)}


@with_helm
def test_the_chart_is_valid_for_the_oldest_supported_kubernetes():
    done = helm("lint", "--strict", CHART, "--values", VALUES)
    assert done.returncode == 0, done.stdout
    for manifest in render("--kube-version", "1.28.0").values():
        if not manifest["apiVersion"].startswith("monitoring.coreos.com"):
            kubernetes_validate.validate(manifest, "1.28", strict=True)


@with_helm
@pytest.mark.parametrize(
    ("value", "message"),
    [
        ("voters.replica=3", "'replica' not allowed"),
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
