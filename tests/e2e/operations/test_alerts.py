"""Evaluates the alert rules and the dashboard's queries in promtool, with two clusters in one Prometheus."""

import re

import pytest
import yaml

from support.deployment.control_plane import needs_kubernetes
from support.deployment.monitoring import (
    DASHBOARD,
    RULES,
    firing,
    labeled,
    panel_queries,
    release,
    rules_of,
    run_rule_test,
    static,
)
from support.harness import ROOT

# A rate over five minutes needs two samples. At this step, the values below last eight hours.
STEP = "2m"
ZERO, ONE, RISING, GONE = "0x240", "1x240", "0+300x240", "1x2 stale"
WITH_HELM = [pytest.mark.nightly, needs_kubernetes]


def healthy_node(node):
    # Clusters share their instance names, as releases with one name do.
    return {
        "up": ONE,
        f'authrai_may_serve{{node="{node}"}}': ONE,
        f'authrai_leads{{node="{node}"}}': ONE if node == 1 else ZERO,
        f'authrai_not_ready{{node="{node}",reason="no_leader"}}': ZERO,
        f'authrai_applied_index{{node="{node}"}}': "20000x240",
        **{f'authrai_voter{{member="{member}"}}': ONE for member in (1, 2, 3)},
        'authrai_http_requests_total{status="200"}': RISING,
        **revocations(fast=RISING, total=RISING),
        "authrai_disk_free_bytes": "9000x240",
        "authrai_disk_total_bytes": "10000x240",
        "authrai_webhook_failing_age_seconds": ZERO,
        "authrai_webhook_open_retries": ZERO,
        "authrai_active_version": "3x240",
        "authrai_supported_version": "3x240",
        'authrai_time_zones_info{release="2026c"}': ONE,
    }


def revocations(fast, total):
    bucket = "authrai_revoke_wait_seconds_bucket"
    return {f'{bucket}{{le="0.5"}}': fast, f'{bucket}{{le="5"}}': total, f'{bucket}{{le="+Inf"}}': total}


def everywhere(changes):
    return dict.fromkeys((1, 2, 3), changes)


def vanished(node, values=GONE):
    return dict.fromkeys(healthy_node(node), values)


ALL_VANISHED = {node: vanished(node) for node in (1, 2, 3)}
OTHER_ZONES = {'authrai_time_zones_info{release="2026c"}': None, 'authrai_time_zones_info{release="2027a"}': ONE}
OLD_RELEASE = dict.fromkeys(
    ["authrai_active_version", "authrai_supported_version", 'authrai_time_zones_info{release="2026c"}']
)

# The changes to a healthy cluster, by node, that fire each alert and no other. `None` removes a series.
FAULTS = {
    "AuthraiNodeDown": {3: {"up": ZERO}},
    "AuthraiVoterMissing": {3: vanished(3)},
    "AuthraiAbsent": ALL_VANISHED,
    "AuthraiGatewaysAbsent": {"gateway": {"up": GONE}},
    "AuthraiClustersMixed": {2: {'authrai_leads{node="2"}': ONE}},
    "AuthraiNoLeader": {1: {'authrai_leads{node="1"}': ZERO}},
    "AuthraiCannotVerify": {2: {'authrai_may_serve{node="2"}': ZERO}},
    "AuthraiNotReady": {2: {'authrai_not_ready{node="2",reason="no_leader"}': ONE}},
    "AuthraiVerificationsRejected": {1: {"authrai_verification_unavailable_total": RISING}},
    "AuthraiRevokesWait": everywhere(revocations(fast=ZERO, total=RISING)),
    "AuthraiServerErrors": {1: {'authrai_http_requests_total{status="500"}': RISING}},
    "AuthraiNodeBehind": {3: {'authrai_applied_index{node="3"}': ONE}},
    "AuthraiSnapshotRejected": {1: {"authrai_snapshots_rejected_total": RISING}},
    "AuthraiAuditGap": {1: {"authrai_audit_lost_events": ONE}},
    "AuthraiDiskAlmostFull": {1: {"authrai_disk_free_bytes": ONE}},
    "AuthraiDiskFillsUp": {1: {"authrai_disk_free_bytes": "5000-5x240"}},
    "AuthraiCapacityLow": {1: {'authrai_limit_used_ratio{limit="memory"}': "0.81x240"}},
    "AuthraiShareExhausted": {1: {'authrai_capacity_rejections_total{limit="agent"}': RISING}},
    "AuthraiClusterFull": {1: {'authrai_capacity_rejections_total{limit="cluster"}': RISING}},
    "AuthraiArchiveFails": {1: {"authrai_archive_failing": ONE}},
    "AuthraiRetentionHeld": {1: {"authrai_retention_held_age_seconds": ONE}},
    "AuthraiCertificateEnds": {1: {'authrai_certificate_expiry_timestamp_seconds{of="api"}': "86400x240"}},
    "AuthraiConnectionsRejected": {"gateway": {'authrai_connections_shed_total{reason="total"}': RISING}},
    "AuthraiWebhooksFail": {1: {"authrai_webhook_open_retries": "1000x240"}},
    "AuthraiVersionRaisePending": everywhere({"authrai_active_version": "2x240"}),
    "AuthraiTimeZonesDiffer": {3: OTHER_ZONES},
}

# Healthy, but far ahead, far busier and newer, so that it would mask or trigger whatever mixes it with another cluster.
BUSY = {
    node: {
        f'authrai_applied_index{{node="{node}"}}': "9000000x240",
        'authrai_http_requests_total{status="200"}': "0+900000x240",
        **revocations(fast="0+900000x240", total="0+900000x240"),
        "authrai_active_version": "4x240",
        "authrai_supported_version": "4x240",
        **OTHER_ZONES,
    }
    for node in (1, 2, 3)
}


def series_of(cluster, changes):
    """Returns the series of three nodes and a gateway."""
    series = {}
    for target in (1, 2, 3, "gateway"):
        healthy = {"up": ONE} if target == "gateway" else healthy_node(target)
        labels = cluster.gateway_labels if target == "gateway" else cluster.node_labels
        for name, values in (healthy | changes.get(target, {})).items():
            if values:
                series[labeled(name, labels | {"instance": f"authrai-{target}"})] = values
    return series


def alert(name, cluster):
    return {"alertname": name, "authrai_cluster": cluster.name} if cluster.name else {"alertname": name}


def fires_by(name):
    return "7h" if name == "AuthraiVersionRaisePending" else "1h"


def check(folder, series, *checks, rules=(RULES,)):
    run_rule_test(folder, series, *checks, rules=rules, step=STEP)


SETUPS = {
    "static": lambda: (static("production"), static("staging")),
    "one unlabeled": lambda: (static(""), static("staging")),
    "two namespaces": lambda: (release("production", "a"), release("staging", "b")),
    "one namespace": lambda: (release("production", "a"), release("staging", "a")),
    "one release name": lambda: (release("authrai", "a"), release("authrai", "b")),
    "own scraping": lambda: (release("authrai", "a", "monitoring.podMonitor=false"), release("authrai", "b")),
    "two Kubernetes clusters": lambda: tuple(
        release("authrai", "a", f"monitoring.clusterName={name}") for name in ("eu.production", "eu.staging")
    ),
}


def setups(*names):
    plain = ("static", "one unlabeled")
    return [pytest.param(name, marks=[] if name in plain else WITH_HELM) for name in names]


@pytest.fixture(params=setups(*SETUPS))
def clusters(request):
    return SETUPS[request.param]()


def test_every_alert_has_a_fault_and_names_its_cluster():
    assert [rule["alert"] for rule in rules_of(RULES)] == list(FAULTS)
    for rule in rules_of(RULES):
        assert rule["annotations"]["summary"].startswith("{{ with $labels.authrai_cluster }}{{ . }}: {{ end")


@pytest.mark.parametrize("name", FAULTS)
def test_a_fault_alerts_once_and_only_for_its_cluster(clusters, name, tmp_path):
    production, staging = clusters
    fault, other = FAULTS[name], series_of(staging, BUSY)
    if not production.name:
        # With the same namespace and instance, it would be the same target after relabeling.
        other = renamed(other)
        if name == "AuthraiGatewaysAbsent":
            # The history of unlabeled gateways does not count, so they must still be targets.
            fault = {"gateway": {"up": ZERO}}
    series = series_of(production, fault) | other

    check(tmp_path, series, firing([alert(name, production)], fires_by(name)), rules=[production.rules])
    if staging.rules != production.rules:
        check(tmp_path, series, firing([], fires_by(name)), rules=[staging.rules])


def renamed(series):
    return {name.replace('instance="authrai-', 'instance="other-'): values for name, values in series.items()}


@pytest.mark.parametrize("name", FAULTS)
def test_the_same_fault_in_two_clusters_alerts_for_each(name, tmp_path):
    production, staging = SETUPS["static"]()
    series = series_of(production, FAULTS[name]) | series_of(staging, FAULTS[name])
    check(tmp_path, series, firing([alert(name, production), alert(name, staging)], fires_by(name)))


@pytest.mark.parametrize(("name", "prefix"), [("production", "production: "), ("", "")])
def test_a_summary_starts_with_the_cluster_if_it_has_a_name(name, prefix, tmp_path):
    rule = next(rule for rule in rules_of(RULES) if rule["alert"] == "AuthraiVersionRaisePending")
    summary = f"{prefix}Every node supports state machine version 3, but it is not active"
    expected = {
        "exp_labels": rule["labels"] | ({"authrai_cluster": name} if name else {}),
        "exp_annotations": rule["annotations"] | {"summary": summary},
    }
    alerts = {"alertname": rule["alert"], "eval_time": "7h", "exp_alerts": [expected]}
    check(tmp_path, series_of(static(name), FAULTS[rule["alert"]]), alerts)


def test_a_vanished_cluster_alerts_for_three_days_or_for_as_long_as_its_release_exists(clusters, tmp_path):
    production, staging = clusters
    series = {
        labeled('authrai_may_serve{instance="a"}', production.node_labels): "1 stale",
        labeled('authrai_may_serve{instance="b"}', staging.node_labels): "1x100",
        labeled("up", production.gateway_labels): "1x100",
    }
    expected = [alert("AuthraiAbsent", production)]
    checks = [firing(expected, at) for at in ("2h", "71h")]
    checks.append(firing([] if production.rules == RULES else expected, "96h"))
    run_rule_test(tmp_path, series, *checks, rules=[production.rules], step="1h")


def test_a_cluster_whose_targets_never_responded_alerts_by_name(tmp_path):
    production = static("production")
    series = {labeled("up", production.node_labels): ZERO, labeled("up", production.gateway_labels): ZERO}
    names = ["AuthraiNodeDown", "AuthraiAbsent", "AuthraiGatewaysAbsent"]
    check(tmp_path, series, firing([alert(name, production) for name in names], "1h"))


@pytest.mark.parametrize("setup", setups("one namespace", "one release name"))
def test_a_release_whose_pods_were_never_scheduled_alerts_by_name(setup, tmp_path):
    production, staging = SETUPS[setup]()
    expected = [alert("AuthraiAbsent", production), alert("AuthraiGatewaysAbsent", production)]
    check(tmp_path, series_of(staging, {}), firing(expected, "1h"), rules=[production.rules, staging.rules])


@pytest.mark.nightly
@needs_kubernetes
def test_a_release_expects_gateways_only_while_they_are_enabled(tmp_path):
    fault = FAULTS["AuthraiGatewaysAbsent"]
    cluster = release("authrai", "a")
    count = {"expr": 'count(ALERTS{alertstate="firing"})', "eval_time": "1h", "exp_samples": [{"value": 1}]}
    check(tmp_path, series_of(cluster, fault), count, rules=[cluster.rules])
    without = release("authrai", "a", "gateway.enabled=false")
    check(tmp_path, series_of(cluster, fault), firing([], "1h"), rules=[without.rules])


def test_adding_the_label_fires_nothing(tmp_path):
    before = series_of(static(""), ALL_VANISHED | {"gateway": {"up": GONE}})
    after = {name: f"_ _ _ {values}" for name, values in series_of(static("production"), {}).items()}
    check(tmp_path, before | after, firing([], "20m"), firing([], "1h"))


def test_two_clusters_without_the_label_ask_for_it(tmp_path):
    series = series_of(static(""), {}) | renamed(series_of(static(""), {}))
    check(tmp_path, series, firing([{"alertname": "AuthraiClustersMixed"}], "1h"))


def test_the_documented_scrape_configuration_has_the_labels_that_the_rules_expect():
    page = (ROOT / "docs/observability.md").read_text()
    config = yaml.safe_load(re.search(r"```yaml[^\n]*\n(.*?)```", page, re.DOTALL)[1])
    jobs = config["scrape_configs"]
    labels = [{"job": job["job_name"], **group["labels"]} for job in jobs for group in job["static_configs"]]
    production, staging = SETUPS["static"]()
    assert labels == [production.node_labels, staging.node_labels, production.gateway_labels]


PENDING = FAULTS["AuthraiVersionRaisePending"]
RESTART = "1x120 stale _ 1x120"


@pytest.mark.parametrize(
    ("changes", "at", "fires"),
    [
        (PENDING, "5h", False),
        (everywhere({"authrai_active_version": "2x200 3x40"}), "7h", False),
        (everywhere({"authrai_active_version": "3x30 2x210"}), "7h30m", True),
        (PENDING | {3: PENDING[3] | {"authrai_supported_version": "2x240"}}, "7h", False),
        (PENDING | {3: OLD_RELEASE}, "7h", False),
        (PENDING | {3: vanished(3, None)}, "7h", False),
        (PENDING | {3: vanished(3, RESTART) | {"authrai_supported_version": RESTART.replace("1x", "3x")}}, "7h", True),
    ],
    ids=[
        "just upgraded",
        "raised",
        "restored from an old backup",
        "one node supports less",
        "one node lacks the metrics",
        "one voter is unknown",
        "one node restarts",
    ],
)
def test_a_raise_is_pending_only_if_every_member_supports_it(changes, at, fires, tmp_path):
    assert_fires("AuthraiVersionRaisePending", fires, changes, at, tmp_path)


def zones_behind_a_target_label(release):
    renamed = f'authrai_time_zones_info{{release="prometheus",exported_release="{release}"}}'
    return {'authrai_time_zones_info{release="2026c"}': None, renamed: ONE}


def zones_updated(after):
    return {
        'authrai_time_zones_info{release="2026c"}': f"1x{after} stale",
        'authrai_time_zones_info{release="2027a"}': f"_x{after + 1} 1x60",
    }


@pytest.mark.parametrize(
    ("changes", "fires"),
    [
        ({1: zones_updated(20), 2: zones_updated(25), 3: zones_updated(30)}, False),
        ({3: OLD_RELEASE}, True),
        (everywhere(OLD_RELEASE), False),
        (everywhere(zones_behind_a_target_label("2026c")), False),
        (everywhere(zones_behind_a_target_label("2026c")) | {3: zones_behind_a_target_label("2027a")}, True),
    ],
    ids=["rolling update", "one old release", "all old releases", "renamed label, same", "renamed label, different"],
)
def test_time_zone_data_must_match_within_a_cluster(changes, fires, tmp_path):
    assert_fires("AuthraiTimeZonesDiffer", fires, changes, "1h", tmp_path)


def test_a_webhook_that_only_fails_alerts_for_its_cluster(tmp_path):
    changes = {1: {"authrai_webhook_failing_age_seconds": RISING}}
    assert_fires("AuthraiWebhooksFail", True, changes, "1h", tmp_path)


def assert_fires(name, fires, changes, at, folder):
    """Checks one alert of production. In staging, node 1 runs an old release, and voter 2 is missing."""
    production, staging = SETUPS["static"]()
    series = series_of(production, changes) | series_of(staging, BUSY | {1: OLD_RELEASE, 2: vanished(2, None)})
    expr = f'count(ALERTS{{alertname="{name}",alertstate="firing",authrai_cluster="production"}})'
    check(folder, series, {"expr": expr, "eval_time": at, "exp_samples": [{"value": 1}] if fires else []})


def test_no_panel_shows_another_cluster(clusters, tmp_path):
    production, staging = clusters
    others = panel_queries(production.dashboard, production.name)
    own = panel_queries(staging.dashboard, staging.name)

    # Only staging has series, with every metric and label that a panel selects.
    series = {}
    for name in set(re.findall(r"(authrai_\w+)\{", " ".join(own))):
        for bound in ("1", "+Inf") if name.endswith("_bucket") else ("",):
            labels = {"instance": "authrai-1", "route": "/v1/tokens/verify", "le": bound}
            series[labeled(name, staging.node_labels | labels)] = RISING

    checks = [{"expr": query, "eval_time": "1h", "exp_samples": []} for query in others]
    checks += [{"expr": f"group({query})", "eval_time": "1h", "exp_samples": [{"value": 1}]} for query in own]
    check(tmp_path, series, *checks, rules=[])


def test_every_selector_of_the_dashboard_names_the_cluster():
    _, cluster, instance = DASHBOARD["templating"]["list"]
    assert (cluster["name"], cluster["multi"], cluster["includeAll"]) == ("cluster", False, False)
    for query in [*panel_queries(DASHBOARD, "$cluster"), instance["query"]["query"]]:
        assert "authrai_" not in re.sub(r'authrai_\w+\{authrai_cluster="\$cluster"', "", query), query


@pytest.mark.parametrize("setup", setups("one namespace", "one release name", "two Kubernetes clusters"))
def test_each_release_has_its_own_dashboard(setup):
    production, staging = (cluster.dashboard for cluster in SETUPS[setup]())
    assert production["uid"] != staging["uid"] and production["title"] != staging["title"]
    assert len(production["uid"]) <= 40
    assert [variable["name"] for variable in production["templating"]["list"]] == ["datasource", "instance"]
    assert "$cluster" not in str(production)
