"""Containing a leaked key ends all access that a thief got with it, and nothing else."""

import datetime
from concurrent.futures import ThreadPoolExecutor
from itertools import islice

import pytest
import requests

from support.deployment.cluster import Cluster
from support.harness import TIMEOUT_S, assert_shows, run_shell
from support.people import thief as tricks
from support.people.session import Provider, Session
from support.people.thief import TRICKS, by_secret, caller, enabled, issued, new_key, new_person, new_webhook, root_keys
from support.servers.fake_platform import Platform
from support.servers.webhook_receiver import serving
from support.terminal.fences import steps
from support.terminal.programs import DOCS

NOTHING = dict.fromkeys(("tokens", "agents", "api_keys", "identities", "trusted_issuers", "identity_providers"), 0)
NOTHING |= dict.fromkeys(("webhooks", "resources", "people", "roles", "approvals"), 0)


@pytest.fixture
def owner(node):
    return next(root_keys(node))


@pytest.fixture
def leaked(owner):
    return new_key(owner, name="ci")


def contain(owner, key, **body):
    return owner.post(f"{key.path}/contain", body, 200)


def next_second(owner, clock):
    """Advances to the second after the newest event, and returns it. Tokens record whole seconds."""
    last = datetime.datetime.fromisoformat(owner.get("/v1/audit", order="desc")["data"][0]["at"])
    since = last.replace(microsecond=0) + datetime.timedelta(seconds=1)
    clock.advance(1)
    return since


def working(probes, urls):
    return {name for name, probe in probes.items() if any(probe(url) for url in urls)}


def assert_contains(owner, thief, urls, deletes_first=False):
    legitimate = {f"legitimate {n}": it for n, it in enumerate(tricks.legitimate_access(owner))}
    planted = {f"{trick.__name__} {n}": it for trick in TRICKS for n, it in enumerate(trick(thief, owner))}
    assert working(planted, [owner.url]) == planted.keys()
    if deletes_first:
        thief.delete(thief.path)
    contain(owner, thief)
    assert working(planted, urls) == set()
    for url in urls:
        assert working(legitimate, [url]) == legitimate.keys()
    assert owner.get("/v1/audit/verify")["ok"]


def test_nothing_that_a_thief_planted_works(owner, leaked):
    assert_contains(owner, leaked, [owner.url])


@pytest.mark.nightly
def test_a_root_key_is_contained_even_after_it_deleted_itself(node):
    assert_contains(*root_keys(node), [node.url], deletes_first=True)


@pytest.mark.nightly
def test_nothing_that_a_thief_planted_works_on_any_node(tmp_path):
    cluster = Cluster(tmp_path, {"AUTHRAI_OAUTH__PRIVATE_HOSTS": "*", "AUTHRAI_WEBHOOKS__PRIVATE_HOSTS": "*"})
    try:
        cluster.start()
        assert_contains(*root_keys(cluster.nodes[0]), list(reversed(cluster.pids)))
    finally:
        cluster.stop()


@pytest.mark.nightly
def test_a_busy_thief_keeps_no_token_even_if_they_take_several_log_entries(owner, leaked):
    shared, adopted = owner.agent(), new_key(Session(owner, new_person(leaked)["sign_in_url"]))
    owner.post(f"{adopted.path}/adopt", None, 200)
    stolen = [leaked.token(shared["id"], ttl=3600)["token"] for _ in range(300)]
    login, request = by_secret(owner, leaked.agent()), {"agent_id": shared["id"], "scope": ["a"]}
    sources = [lambda: login(owner.url), lambda: adopted.call("POST", "/v1/tokens", json=request).json().get("token")]
    with ThreadPoolExecutor(4) as pool:
        racing = [pool.submit(list, islice(iter(source, None), 1000)) for source in 2 * sources]
        contain(owner, leaked)
    stolen += [token for it in racing for token in it.result()]
    assert not any(tricks.token(it)(owner.url) for it in stolen)


def test_the_preview_changes_nothing_and_predicts_the_result(owner, leaked):
    child, platform = new_key(leaked), tricks.Platform()
    probes = [issued(child, owner.agent()), enabled(owner, new_webhook(leaked)), caller(child)]
    leaked.agent(name="backdoor")
    tricks.new_identity(leaked, owner.agent(name="mailer"), tricks.new_issuer(leaked, platform))
    tricks.new_provider(leaked, tricks.Platform())
    preview = owner.get(f"{leaked.path}/contain")
    assert all(probe(owner.url) for probe in probes)
    assert (preview["name"], [it["id"] for it in preview["revokes"]["api_keys"]]) == ("ci", [child.id])
    seen = preview["secrets_seen"]["agents"]
    assert {(it["name"], it["contained"]) for it in seen} == {("backdoor", False), ("mailer", False)}
    kinds = ("tokens", "agents", "identities", "trusted_issuers", "identity_providers", "webhooks")
    assert preview["contains"] == NOTHING | dict.fromkeys(kinds, 1)

    result = contain(owner, leaked)
    assert result["contains"] == preview["contains"]
    assert [(it["name"], it["contained"]) for it in result["secrets_seen"]["agents"]] == [("backdoor", True)]


def test_containing_again_suspends_only_what_was_resumed_without_a_new_secret(owner, leaked):
    rotated, careless = leaked.agent(), leaked.agent()
    stolen_token = issued(leaked, rotated)
    contain(owner, leaked)
    assert contain(owner, leaked)["contains"] == NOTHING
    new_secret = owner.post(f"/v1/agents/{rotated['id']}/rotate-key", {}, 200)
    for agent in (rotated, careless):
        owner.patch(f"/v1/agents/{agent['id']}", status="active")
    new_token = tricks.token(by_secret(owner, new_secret)(owner.url))
    assert not stolen_token(owner.url) and by_secret(owner, careless)(owner.url)

    assert contain(owner, leaked)["contains"]["agents"] == 1
    assert not by_secret(owner, careless)(owner.url)
    assert new_token(owner.url) and by_secret(owner, new_secret)(owner.url)


def test_only_the_stolen_tokens_of_a_shared_agent_are_revoked(owner, leaked):
    agent = owner.agent()
    probes = [issued(owner, agent), issued(leaked, agent), by_secret(owner, agent)]
    assert contain(owner, leaked)["contains"] == NOTHING | {"tokens": 1}
    assert [bool(probe(owner.url)) for probe in probes] == [True, False, True]


def test_since_spares_what_the_key_did_before_the_leak(owner, leaked, clock):
    old, changed, shared = leaked.agent(), leaked.agent(), owner.agent()
    spared = [by_secret(owner, old), enabled(owner, new_webhook(leaked)), issued(leaked, shared)]
    redirected = new_webhook(leaked)
    since = next_second(owner, clock)
    stolen = [by_secret(owner, leaked.agent()), issued(leaked, shared), issued(leaked, old), caller(leaked)]
    stolen += [by_secret(owner, leaked.post(f"/v1/agents/{changed['id']}/rotate-key", {}, 200))]
    leaked.patch(redirected, url="http://127.0.0.1:2/thief")

    preview = owner.get(f"{leaked.path}/contain", since=since.isoformat())
    assert preview["contains"] == NOTHING | {"tokens": 2, "agents": 2, "webhooks": 1}
    assert contain(owner, leaked, since=since.isoformat())["contains"] == preview["contains"]
    assert not any(probe(owner.url) for probe in [*stolen, enabled(owner, redirected)])
    assert all(probe(owner.url) for probe in spared)
    contain(owner, leaked)
    assert not any(probe(owner.url) for probe in spared)


def test_an_unused_link_and_an_uncollected_approval_end_with_the_key(owner, leaked):
    owner.post("/v1/policies", {"name": "Ask", "rules": [{"effect": "require_approval"}]}, 201)
    asker, request = new_key(owner), {"agent_id": owner.agent()["id"], "scope": ["a"]}
    leaked.post(f"/v1/approvals/{asker.post('/v1/tokens', request, 202)['approval_id']}/approve", None, 200)
    link = new_person(leaked)["sign_in_url"]
    contain(owner, leaked)
    assert not caller(Session(owner, link))(owner.url)
    assert asker.call("POST", "/v1/tokens", json=request).status_code != 201


def test_the_webhook_of_a_thief_receives_nothing_more(owner, leaked):
    with serving() as thiefs, serving() as owners:
        for key, server in ((leaked, thiefs), (owner, owners)):
            new_webhook(key, f"http://127.0.0.1:{server.server_port}", "agent.created")
        contain(owner, leaked)
        for _ in range(2):
            owner.agent()
            owners.arrived.get(timeout=TIMEOUT_S)
        assert thiefs.arrived.empty()


def test_a_signing_secret_that_the_thief_has_seen_is_left_to_rotate(owner, leaked):
    webhook = new_webhook(owner)
    leaked.post(f"{webhook}/rotate-secret", {}, 200)
    (seen,) = contain(owner, leaked)["secrets_seen"]["webhooks"]
    assert not seen["contained"] and "Rotate" in seen["remedy"] and owner.get(webhook)["enabled"]
    owner.post(f"{webhook}/rotate-secret", {"grace_seconds": 0}, 200)
    assert owner.get(f"{leaked.path}/contain")["secrets_seen"]["webhooks"] == []


def test_a_token_that_the_key_approved_is_revoked(owner, leaked):
    owner.post("/v1/policies", {"name": "Ask", "rules": [{"effect": "require_approval"}]}, 201)
    asker = new_key(owner)
    probes = []
    for reviewer in (leaked, new_key(owner)):
        request = {"agent_id": owner.agent()["id"], "scope": ["a"]}
        approval = asker.post("/v1/tokens", request, 202)["approval_id"]
        reviewer.post(f"/v1/approvals/{approval}/approve", None, 200)
        probes.append(tricks.token(asker.post("/v1/tokens", request | {"approval_id": approval}, 201)["token"]))

    contain(owner, leaked)
    assert [probe(owner.url) for probe in probes] == [False, True]


def test_since_does_not_spare_secrets_that_can_be_replayed(owner, leaked, clock):
    def replayable(path, body):
        headers = {"Authorization": f"Bearer {leaked.api_key}", "Idempotency-Key": "nightly"}
        return requests.post(owner.url + path, json=body, headers=headers, timeout=TIMEOUT_S).json()

    spared = by_secret(owner, leaked.agent())
    login = by_secret(owner, replayable("/v1/agents", {"name": "old", "owner": "it", "allowed_scope": ["a"]}))
    token = tricks.token(replayable("/v1/tokens", {"agent_id": owner.agent()["id"], "scope": ["a"]})["token"])
    assert login(owner.url) and token(owner.url)

    contain(owner, leaked, since=next_second(owner, clock).isoformat())
    assert not login(owner.url) and not token(owner.url)
    assert spared(owner.url)


def test_offboarding_follows_a_deleted_provider_even_after_erasure(owner):
    ada = new_person(owner)
    path = f"/v1/people/{ada['id']}"
    session = Session(owner, ada["sign_in_url"])
    probes = tricks.deletes_the_provider_that_it_used(session, owner)
    session.delete(path)

    seen = owner.get(f"{path}/offboard")["secrets_seen"]
    assert len(seen["api_keys"]) == len(seen["agents"]) == 1
    assert all(probe(owner.url) for probe in probes)
    assert owner.post(f"{path}/offboard", {"contain": True}, 200)["status"] == "erased"
    assert not any(probe(owner.url) for probe in probes)


def test_only_an_independent_administrator_lifts_an_inherited_expiry(owner):
    in_an_hour = datetime.datetime.now(datetime.UTC) + datetime.timedelta(hours=1)
    temporary = new_key(owner, expires_at=in_an_hour.isoformat())
    expiry = owner.get(temporary.path)["expires_at"]
    provider = Provider(temporary)

    for proof in (new_person(temporary)["sign_in_url"], provider):
        session = Session(owner, proof)
        key = new_key(session)
        assert session.post(f"{key.path}/adopt", None, 200)["expires_at"] == expiry
        assert owner.post(f"{key.path}/adopt", None, 200)["expires_at"] is None
        assert session.call("POST", f"{key.path}/rotate", json={}).status_code == 403

    administrator = Session(owner, new_person(owner)["sign_in_url"])
    assert administrator.post(f"{new_key(temporary).path}/adopt", None, 200)["expires_at"] is None

    for is_enabled in (False, True):
        owner.patch(f"/v1/identity-providers/{provider.settings['id']}", enabled=is_enabled)
    assert owner.get(new_key(Session(owner, provider)).path)["expires_at"] is None


def test_only_an_independent_administrator_contains_a_key(node, owner, leaked):
    permissions = owner.get(owner.path)["permissions"]
    almost = new_key(owner, permissions=[it for it in permissions if it != "domains:read"])
    callers = {
        "lacks a permission": (almost, 200, 403),
        "only reads keys": (new_key(owner, permissions=["api_keys:read"]), 403, 403),
        "test key": (new_key(owner, "test"), 403, 403),
        "other organization": (next(root_keys(node)), 404, 404),
        "the key itself": (leaked, 200, 403),
        "its child": (new_key(leaked), 200, 403),
        "a session from its link": (Session(owner, new_person(leaked)["sign_in_url"]), 200, 403),
        "a session from its provider": (Session(owner, Provider(leaked)), 200, 403),
    }
    path = f"{leaked.path}/contain"
    for name, (client, *expected) in callers.items():
        assert [client.call("GET", path).status_code, client.call("POST", path, json={}).status_code] == expected, name
    assert caller(leaked)(owner.url)
    contain(Session(owner, new_person(owner)["sign_in_url"]), leaked)
    assert not caller(leaked)(owner.url)


def test_offboarding_suspends_shared_credentials_only_with_contain(owner):
    ada = new_person(owner)
    session, path = Session(owner, ada["sign_in_url"]), f"/v1/people/{ada['id']}/offboard"
    laptop, production = new_key(session), new_key(session)
    owner.post(f"{production.path}/adopt", None, 200)
    shared = [caller(production), issued(laptop, owner.agent()), by_secret(owner, session.agent())]
    shared += [enabled(owner, new_webhook(laptop))]
    expected = NOTHING | {"tokens": 1, "agents": 1, "api_keys": 1, "webhooks": 1}
    assert owner.get(path)["contains"] == expected

    manager = new_key(owner, permissions=["people:read", "people:write"])
    assert manager.call("POST", path, json={"contain": True}).status_code == 403
    assert caller(session)(owner.url)
    assert manager.post(path, None, 200)["contains"] == NOTHING
    assert not caller(laptop)(owner.url) and all(probe(owner.url) for probe in shared)
    # The probes have just requested another token.
    assert owner.post(path, {"contain": True}, 200)["contains"] == expected | {"tokens": 2}
    assert not any(probe(owner.url) for probe in shared)


def test_the_guide_prints_what_it_shows(node, tmp_path):
    # The last section needs a cluster, so tests/integration/docs/guides.rs runs it.
    rehearsal, _ = (DOCS / "incidents.md").read_text().split("## Other leaked secrets")
    script = "".join(step.text for step in steps(rehearsal))
    shown = "".join(step.shown for step in steps(rehearsal))
    assert_shows(shown, run_shell(node, "exec 2>&1\n" + script, tmp_path))


def test_no_apply_resumes_a_contained_agent_that_the_thief_had_paused(owner, leaked):
    def apply(client, status):
        agents = [{"name": "mailer", "owner": "tests", "allowed_scope": ["*"], "status": status}]
        return client.call("POST", "/v1/configuration/apply", json={"configuration": {"agents": agents}}).status_code

    agent = owner.agent(name="mailer")
    assert [apply(owner, status) for status in ("active", "paused", "active")] == [200, 200, 200]
    leaked.post(f"/v1/agents/{agent['id']}/rotate-key", {}, 200)
    assert apply(leaked, "paused") == 200

    contain(owner, leaked)
    assert apply(owner, "active") == 422


@pytest.mark.parametrize("section", ["webhooks", "trusted_issuers"])
def test_no_apply_enables_a_contained_object_that_the_thief_had_disabled(owner, leaked, section):
    fields = {
        "webhooks": {"url": "http://127.0.0.1:1/thief", "events": ["domain.lost"]},
        "trusted_issuers": {"kind": "workload", "issuer": "https://i.example", "jwks": tricks.jwks(Platform())},
    }

    def apply(client, is_enabled, **options):
        files = {section: [{"name": "planted", "enabled": is_enabled, **fields[section]}]}
        return client.call("POST", "/v1/configuration/apply", json={"configuration": files, **options}).status_code

    assert [apply(leaked, True), apply(leaked, False)] == [200, 200]

    contain(owner, leaked)
    assert apply(owner, True) == 422
    assert apply(owner, True, overwrite=["planted"]) == 200


def test_containment_reaches_the_child_of_a_key_that_the_thief_enabled(owner, leaked):
    parent = new_key(Session(owner, new_person(owner)["sign_in_url"]))
    child = new_key(parent)
    owner.patch(parent.path, enabled=False)

    leaked.patch(parent.path, enabled=True)
    probes = {"key": caller(child), "agent": by_secret(owner, child.agent())}
    leaked.post(f"{child.path}/adopt", None, 200)

    contain(owner, leaked)
    assert working(probes, [owner.url]) == set()


def test_an_old_key_passes_on_the_expiry_of_the_role_that_revived_it(owner):
    person = new_person(owner)
    old = new_key(Session(owner, person["sign_in_url"]))
    owner.patch(f"/v1/people/{person['id']}", roles=["member"])

    end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(hours=1)
    expiring = new_key(owner, expires_at=end.isoformat(timespec="seconds"))
    expiring.patch(f"/v1/people/{person['id']}", roles=["admin"])

    assert owner.get(new_key(old).path)["expires_at"] == owner.get(expiring.path)["expires_at"]
