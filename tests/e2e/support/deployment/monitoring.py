"""The alert rules and the dashboard, as plain files and as the chart renders them, and promtool to evaluate them."""

import functools
import json
import os
import subprocess
from dataclasses import dataclass
from pathlib import Path

import yaml

from support.deployment import control_plane
from support.harness import ROOT

PROGRAMS = Path(os.environ["SERVERS"]) / "usr/bin"
ALERTS = ROOT / "deploy/prometheus/alerts.yaml"
DASHBOARD = json.loads((ROOT / "deploy/grafana/authrai.json").read_text())
RULES = yaml.safe_load(ALERTS.read_text())


@dataclass
class Monitored:
    """A cluster's target labels, and the rules and the dashboard that watch it."""

    node_labels: dict
    gateway_labels: dict
    rules: dict
    dashboard: dict

    @property
    def name(self):
        return self.node_labels.get("authrai_cluster", "")


def static(name):
    """Returns a cluster in a static scrape configuration. If `name` is empty, its targets have no cluster label."""
    labels = {"authrai_cluster": name} if name else {}
    return Monitored({"job": "authrai", **labels}, {"job": "authrai-gateway", **labels}, RULES, DASHBOARD)


@functools.cache
def release(name, namespace, values=""):
    """Returns a release of the chart. Without PodMonitors, its targets have no cluster label."""
    defaults = (
        "image.repository=authrai,publicUrl=https://auth.example.com,gateway.enabled=true,gateway.existingConfigMap=a,"
        "monitoring.podMonitor=true,monitoring.prometheusRule=true,monitoring.grafanaDashboard=true"
    )
    command = [control_plane.PROGRAMS / "helm", "template", name, ROOT / "deploy/helm/authrai"]
    flags = ["--namespace", namespace, "--show-only", "templates/monitoring.yaml", "--set", f"{defaults},{values}"]
    done = subprocess.run([*command, *flags], capture_output=True, text=True)
    assert done.returncode == 0, done.stderr

    cluster = static("")
    for manifest in yaml.safe_load_all(done.stdout):
        if manifest["kind"] == "PrometheusRule":
            cluster.rules = manifest["spec"]
        elif manifest["kind"] == "ConfigMap":
            ((file, text),) = manifest["data"].items()
            cluster.dashboard = json.loads(text)
            assert file == f"{cluster.dashboard['uid']}.json"
        elif manifest["metadata"]["name"].endswith("-gateway"):
            cluster.gateway_labels = target_labels(manifest)
        else:
            cluster.node_labels = target_labels(manifest)
    return cluster


def target_labels(monitor):
    """Returns the labels that all of a PodMonitor's targets share."""
    (endpoint,) = monitor["spec"]["podMetricsEndpoints"]
    fixed = {step["targetLabel"]: step["replacement"] for step in endpoint["relabelings"] if "replacement" in step}
    return {"namespace": monitor["metadata"]["namespace"], **fixed}


def rules_of(file):
    return [rule for group in file["groups"] for rule in group["rules"]]


def panel_queries(dashboard, cluster):
    """Returns a dashboard's expressions, with its variables substituted."""
    queries = [target["expr"] for panel in dashboard["panels"] for target in panel.get("targets", [])]
    for variable, value in {"$cluster": cluster, "$instance": ".*", "$__rate_interval": "5m"}.items():
        queries = [query.replace(variable, value) for query in queries]
    return queries


def labeled(series, labels):
    """Adds labels to a series such as `up` or `up{job="a"}`."""
    name, _, own = series.removesuffix("}").partition("{")
    pairs = [f'{key}="{value}"' for key, value in labels.items()]
    return f"{name}{{{','.join(filter(None, [own, *pairs]))}}}"


def firing(expected, at, by="alertname, authrai_cluster"):
    """Returns a check that exactly these alerts fire. `expected` has a dict of labels for each."""
    return {
        "expr": f'group by ({by}) (ALERTS{{alertstate="firing"}})',
        "eval_time": at,
        "exp_samples": [{"labels": labeled("", labels), "value": 1} for labels in expected],
    }


def run_rule_test(folder, series, *checks, rules=(RULES,), step="1m"):
    """Runs promtool. `series` maps each series to its values, one per `step`."""
    files = []
    for number, content in enumerate(rules):
        files.append(folder / f"rules-{number}.yaml")
        files[-1].write_text(json.dumps(content))

    test = {
        "interval": step,
        "input_series": [{"series": name, "values": values} for name, values in series.items()],
        "promql_expr_test": [check for check in checks if "expr" in check],
        "alert_rule_test": [check for check in checks if "alertname" in check],
    }
    file = folder / "tests.yaml"
    file.write_text(json.dumps({"rule_files": list(map(str, files)), "evaluation_interval": step, "tests": [test]}))
    done = subprocess.run([PROGRAMS / "promtool", "test", "rules", file], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr
