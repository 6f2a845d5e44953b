"""Loads the alert rules and the Grafana dashboard into a real Prometheus, which scrapes a real node."""

import json
import os
import re
import subprocess
import time
from pathlib import Path

import pytest
import requests
import yaml

from support.harness import ROOT, TIMEOUT_S, free_port

ALERTS = ROOT / "deploy/prometheus/alerts.yaml"
DASHBOARD = json.loads((ROOT / "deploy/grafana/authrai.json").read_text())
PROGRAMS = Path(os.environ["SERVERS"]) / "usr/bin"

# A series for which each alert fires, with its values for an hour.
FIRING = {
    "AuthraiNodeDown": ('up{job="authrai"}', "0x60"),
    "AuthraiNoLeader": ("authrai_leads", "0x60"),
    "AuthraiCannotVerify": ("authrai_may_serve", "0x60"),
    "AuthraiNotReady": ('authrai_not_ready{reason="no_leader"}', "1x60"),
    "AuthraiVerificationsRejected": ("authrai_verification_unavailable_total", "0+1x60"),
    "AuthraiRevokesWait": ('authrai_revoke_wait_seconds_bucket{le="+Inf"}', "0+9x60"),
    "AuthraiServerErrors": ('authrai_http_requests_total{status="500"}', "0+9x60"),
    "AuthraiNodeBehind": ('authrai_applied_index{instance="behind"}', "1x60"),
    "AuthraiAuditGap": ("authrai_audit_lost_events", "40x60"),
    "AuthraiSnapshotRejected": ("authrai_snapshots_rejected_total", "0+1x60"),
    "AuthraiDiskAlmostFull": ("authrai_disk_free_bytes", "1x60"),
    "AuthraiDiskFillsUp": ("authrai_disk_free_bytes", "5000-1x60"),
    "AuthraiCapacityLow": ('authrai_limit_used_ratio{limit="memory"}', "0.81x60"),
    "AuthraiShareExhausted": ('authrai_capacity_rejections_total{limit="agent"}', "0+1x60"),
    "AuthraiClusterFull": ('authrai_capacity_rejections_total{limit="cluster"}', "0+1x60"),
    "AuthraiArchiveFails": ("authrai_archive_failing", "1x60"),
    "AuthraiRetentionHeld": ("authrai_retention_held_age_seconds", "86400x60"),
    "AuthraiCertificateEnds": ('authrai_certificate_expiry_timestamp_seconds{of="api"}', "86400x60"),
    "AuthraiConnectionsRejected": ('authrai_connections_shed_total{reason="total"}', "0+1x60"),
    "AuthraiWebhooksFail": ("authrai_webhook_open_retries", "2000x60"),
}
# Additional series that some of these alerts need.
CONTEXT = {
    "AuthraiRevokesWait": [
        ('authrai_revoke_wait_seconds_bucket{le="0.5"}', "0x60"),
        ('authrai_revoke_wait_seconds_bucket{le="5"}', "0+9x60"),
    ],
    "AuthraiNodeBehind": [('authrai_applied_index{instance="ahead"}', "20000x60")],
    "AuthraiDiskAlmostFull": [("authrai_disk_total_bytes", "100x60")],
    "AuthraiDiskFillsUp": [("authrai_disk_total_bytes", "10000x60")],
}


def rules():
    groups = yaml.safe_load(ALERTS.read_text())["groups"]
    return [rule for group in groups for rule in group["rules"]]


def expressions():
    """Returns the dashboard's expressions, with its variables substituted."""
    targets = [target for panel in DASHBOARD["panels"] for target in panel.get("targets", [])]
    for target in targets:
        yield target["expr"].replace("$instance", ".*").replace("$__rate_interval", "30s")


def test_every_alert_fires(tmp_path):
    tests = []
    for rule in rules():
        name = rule["alert"]
        series = [FIRING[name], *CONTEXT.get(name, [])]
        tests.append(
            {
                "interval": "1m",
                "input_series": [{"series": series, "values": values} for series, values in series],
                "promql_expr_test": [
                    {
                        "expr": f'count(ALERTS{{alertname="{name}",alertstate="firing"}})',
                        "eval_time": "50m",
                        "exp_samples": [{"labels": "{}", "value": 1}],
                    }
                ],
            }
        )
    run_rule_tests(tests, tmp_path)


def test_a_filling_disk_alerts_only_within_two_weeks_and_names_the_days(tmp_path):
    free = {
        "soon": "3650-1x60",
        "late": "30000-1x60",
        "steady": "3650x60",
        "pruned": "3650+1x60",
        "briefly": "30000x40 9x20",
        "new": "99000-100x60",
    }
    series = []
    for name, values in free.items():
        series.append({"series": f'authrai_disk_free_bytes{{instance="{name}"}}', "values": values})
        series.append({"series": f'authrai_disk_total_bytes{{instance="{name}"}}', "values": "100000x60"})

    rule = next(rule for rule in rules() if rule["alert"] == "AuthraiDiskFillsUp")
    alert = {
        "exp_labels": {"instance": "soon", **rule["labels"]},
        "exp_annotations": {**rule["annotations"], "summary": "The disk of soon will be full in 2.5 days"},
    }
    expected = {"eval_time": "50m", "alertname": rule["alert"], "exp_alerts": [alert]}
    run_rule_tests([{"interval": "1m", "input_series": series, "alert_rule_test": [expected]}], tmp_path)


def run_rule_tests(tests, folder):
    file = folder / "tests.yaml"
    file.write_text(yaml.safe_dump({"rule_files": [str(ALERTS)], "tests": tests}))
    done = subprocess.run([PROGRAMS / "promtool", "test", "rules", file], capture_output=True, text=True)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.fixture(scope="module")
def prometheus(node, tmp_path_factory):
    folder, port = tmp_path_factory.mktemp("prometheus"), free_port()
    address = node.url.removeprefix("http://")
    config = {
        "global": {"scrape_interval": "1s", "evaluation_interval": "1s"},
        "rule_files": [str(ALERTS)],
        "scrape_configs": [{"job_name": "authrai", "static_configs": [{"targets": [address]}]}],
    }
    (folder / "prometheus.yaml").write_text(yaml.safe_dump(config))
    command = [
        PROGRAMS / "prometheus",
        f"--config.file={folder}/prometheus.yaml",
        f"--storage.tsdb.path={folder}/data",
        f"--web.listen-address=127.0.0.1:{port}",
    ]
    with (folder / "log").open("w") as log:
        process = subprocess.Popen(command, stderr=log)
    url = f"http://127.0.0.1:{port}/api/v1"

    def query(path, **parameters):
        response = requests.get(f"{url}/{path}", params=parameters, timeout=TIMEOUT_S)
        assert response.status_code == 200, response.text
        return response.json()["data"]

    try:
        deadline = time.monotonic() + TIMEOUT_S
        while True:
            try:
                # A rate needs several values.
                if query("query", query="count_over_time(authrai_ready[1m]) > 3")["result"]:
                    break
            except (requests.ConnectionError, AssertionError):
                pass
            assert time.monotonic() < deadline, (folder / "log").read_text()
            time.sleep(0.1)
        yield query
    finally:
        process.kill()
        process.wait()


def test_every_dashboard_panel_shows_data(prometheus):
    for expression in expressions():
        result = prometheus("query", query=expression)["result"]
        # This node has no certificate and no peers.
        absent = "certificate" in expression or "peer_messages" in expression
        assert result or absent, expression


def test_every_rule_evaluates_and_names_existing_metrics(prometheus):
    names = set(prometheus("label/__name__/values"))
    names.add("authrai_certificate_expiry_timestamp_seconds")
    for rule in rules():
        assert set(re.findall(r"authrai_\w+", rule["expr"])) <= names, rule["alert"]
    deadline = time.monotonic() + TIMEOUT_S
    while True:
        loaded = [rule for group in prometheus("rules")["groups"] for rule in group["rules"]]
        # The health of a rule is unknown until its first evaluation.
        if all(rule["health"] != "unknown" for rule in loaded) or time.monotonic() > deadline:
            break
        time.sleep(0.1)
    assert len(loaded) == len(rules())
    for rule in loaded:
        assert rule["health"] == "ok", rule
