"""Loads the alert rules and the Grafana dashboard into a real Prometheus, which scrapes a real node."""

import re
import subprocess
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest
import requests
import yaml

from support.deployment.founders import Site, authrai, eventually
from support.deployment.monitoring import ALERTS, DASHBOARD, PROGRAMS, RULES, panel_queries, rules_of, run_rule_test
from support.harness import TIMEOUT_S, free_port


def test_a_filling_disk_alerts_only_within_two_weeks_and_names_the_days(tmp_path):
    free = {
        "soon": "3650-1x60",
        "late": "30000-1x60",
        "steady": "3650x60",
        "pruned": "3650+1x60",
        "briefly": "30000x40 9x20",
        "new": "99000-100x60",
    }
    series = {}
    for name, values in free.items():
        series[f'authrai_disk_free_bytes{{instance="{name}"}}'] = values
        series[f'authrai_disk_total_bytes{{instance="{name}"}}'] = "100000x60"

    rule = next(rule for rule in rules_of(RULES) if rule["alert"] == "AuthraiDiskFillsUp")
    alert = {
        "exp_labels": {"instance": "soon", **rule["labels"]},
        "exp_annotations": {**rule["annotations"], "summary": "The disk of soon will be full in 2.5 days"},
    }
    expected = {"eval_time": "50m", "alertname": rule["alert"], "exp_alerts": [alert]}
    run_rule_test(tmp_path, series, expected)


def assert_firing(expected, series, at, folder):
    """Asserts exactly which alerts fire at a time. `expected` has their labels, and `series` one value a minute."""
    check = {
        "expr": 'count by (alertname, member) (ALERTS{alertstate="firing"})',
        "eval_time": at,
        "exp_samples": [{"labels": f"{{{labels}}}", "value": 1} for labels in expected],
    }
    run_rule_test(folder, series, check)


def scrape(url):
    """Returns a node's samples by series."""
    lines = requests.get(f"{url}/metrics", timeout=TIMEOUT_S).text.splitlines()
    return dict(line.rsplit(" ", 1) for line in lines if line.startswith("authrai_"))


@pytest.mark.parametrize(
    ("presence", "expected"),
    [
        (["1x60", "1x60", "1x60"], []),
        (["1x60", "1x60", "1x57 stale _ _"], []),
        (["1x60", "1x60", "1x5 stale"], ['alertname="AuthraiVoterMissing",member="3"']),
        (["1x60", "1x60", "_x60"], ['alertname="AuthraiVoterMissing",member="3"']),
        (["1x5 stale", "1x5 stale", "1x5 stale"], ['alertname="AuthraiAbsent"']),
        (["_x60", "_x60", "_x60"], ['alertname="AuthraiAbsent"']),
    ],
    ids=["healthy", "restarting", "one gone", "one never scheduled", "all gone", "none ever scheduled"],
)
def test_a_pod_that_is_no_target_still_alerts(presence, expected, tmp_path):
    series = {}
    for node, values in enumerate(presence, start=1):
        series[f'up{{job="authrai",instance="{node}"}}'] = values
        series[f'authrai_may_serve{{instance="{node}",node="{node}"}}'] = values
        for member in (1, 2, 3):
            series[f'authrai_voter{{instance="{node}",member="{member}"}}'] = values
    assert_firing(expected, series, "60m", tmp_path)


@pytest.mark.parametrize(("no_leader", "expected"), [(0, []), (1, ['alertname="AuthraiNoLeader"'])])
def test_a_leader_without_a_majority_counts_as_no_leader(no_leader, expected, tmp_path):
    series = {
        'authrai_may_serve{node="1"}': f"{1 - no_leader}x2",
        'authrai_leads{node="1"}': "1x2",
        'authrai_not_ready{node="1",reason="no_leader"}': f"{no_leader}x2",
    }
    consequences = ['alertname="AuthraiCannotVerify"'] if no_leader else []
    assert_firing(expected + consequences, series, "1m", tmp_path)


def test_a_lost_voter_alerts_until_it_is_removed(tmp_path):
    def survivors_series():
        series = {}
        for node in (1, 2):
            for name, value in scrape(site.urls[node]).items():
                if name.startswith(("authrai_voter{", "authrai_may_serve{")):
                    series[name.replace("{", f'{{instance="{node}",')] = f"{value}x10"
        return series

    def missing(expected):
        # A busy machine can cost a survivor its lease, which is another alert.
        series = {name: "1x10" if "may_serve" in name else values for name, values in survivors_series().items()}
        assert_firing(expected, series, "10m", tmp_path)

    def has_voter_3(value):
        return all(scrape(site.urls[node]).get('authrai_voter{member="3"}') == value for node in (1, 2))

    with SiteWithMetrics(tmp_path) as site:
        site.start(1, 2, 3)
        for node in (1, 2, 3):
            assert authrai("health", "--url", site.urls[node], "--wait", 3 * TIMEOUT_S).returncode == 0
        eventually(lambda: has_voter_3("1"), survivors_series)
        site.kill(3)
        missing(['alertname="AuthraiVoterMissing",member="3"'])

        def remove():
            authrai("cluster", "remove", 3, "--yes", "--url", site.urls[1], AUTHRAI_OPERATOR_KEY=site.key)
            return has_voter_3("0")

        eventually(remove, survivors_series)
        missing([])


class SiteWithMetrics(Site):
    """Serves each node's metrics at its API address."""

    def configuration(self, n, **differences):
        address = self.urls[n].removeprefix("http://")
        return super().configuration(n, **differences).replace("127.0.0.1:0", address)


@pytest.mark.parametrize(
    ("failing_age", "open_retries", "fires"),
    [
        ("0+60x45", "1x45", True),
        ("400000+60x45", "0x45", True),
        ("0+60x36 0x9", "1x36 0x9", False),
        ("0x45", "3x45", False),
        ("0x45", "1000x45", True),
    ],
    ids=["dead with one event", "dead after its last retry", "back for the fourth attempt", "flaky", "backlog full"],
)
def test_a_webhook_alerts_when_it_keeps_failing(failing_age, open_retries, fires, tmp_path):
    series = {
        "authrai_may_serve": "1x45",
        "authrai_webhook_failing_age_seconds": failing_age,
        "authrai_webhook_open_retries": open_retries,
    }
    expected = ['alertname="AuthraiWebhooksFail"'] if fires else []
    assert_firing(expected, series, "45m" if fires else "36m", tmp_path)


def test_one_event_for_a_dead_webhook_counts_beside_a_healthy_one_until_it_is_paused(node):
    def failing_age():
        return float(scrape(node.url)["authrai_webhook_failing_age_seconds"])

    def create(url):
        return node.post("/v1/webhooks", {"url": url, "events": ["agent.created"]}, 201)["id"]

    with ThreadingHTTPServer(("127.0.0.1", 0), HealthyEndpoint) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        healthy = create(f"http://127.0.0.1:{server.server_port}/hook")
        dead = create(f"http://127.0.0.1:{free_port()}/hook")
        assert failing_age() == 0

        node.agent()
        eventually(lambda: node.get(f"/v1/webhooks/{healthy}/deliveries")["data"], lambda: "no delivery")
        eventually(lambda: failing_age() > 0, lambda: "the dead webhook does not count")
        server.shutdown()

    node.patch(f"/v1/webhooks/{dead}", enabled=False)
    assert failing_age() == 0


class HealthyEndpoint(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(204)
        self.end_headers()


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
    for expression in panel_queries(DASHBOARD, cluster=""):
        result = prometheus("query", query=expression)["result"]
        # This node has no certificate and no peers.
        absent = "certificate" in expression or "peer_messages" in expression
        assert result or absent, expression


def test_every_rule_evaluates_and_names_existing_metrics(prometheus):
    names = set(prometheus("label/__name__/values"))
    # This node has no certificate, and the other name is a label.
    names |= {"authrai_certificate_expiry_timestamp_seconds", "authrai_cluster"}
    for rule in rules_of(RULES):
        assert set(re.findall(r"authrai_\w+", rule["expr"])) <= names, rule["alert"]
    deadline = time.monotonic() + TIMEOUT_S
    while True:
        loaded = [rule for group in prometheus("rules")["groups"] for rule in group["rules"]]
        # The health of a rule is unknown until its first evaluation.
        if all(rule["health"] != "unknown" for rule in loaded) or time.monotonic() > deadline:
            break
        time.sleep(0.1)
    assert len(loaded) == len(rules_of(RULES))
    for rule in loaded:
        assert rule["health"] == "ok", rule
