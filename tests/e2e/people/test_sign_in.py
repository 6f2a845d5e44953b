"""People sign in through oidc-provider, in Chromium. Also runs docs/single-sign-on.md."""

import pytest

from support.harness import assert_shows, run_shell, running_node
from support.people.person import api_get, look_at
from support.servers.identity_provider import CLIENT, allow_redirect, log_in, running_provider
from support.terminal.programs import blocks

GUIDE = "single-sign-on.md"
ROLES = [{"group": "staff", "role": "member"}, {"group": "finance", "role": "approver"}]


@pytest.fixture(scope="module")
def issuer(tmp_path_factory):
    with running_provider(tmp_path_factory.mktemp("provider")) as url:
        yield url


@pytest.fixture(scope="module")
def provider(node, issuer):
    settings = {"name": "Acme SSO", "issuer": issuer, "role_mappings": ROLES, **CLIENT}
    provider = node.post("/v1/identity-providers", settings, 201)
    allow_redirect(issuer, provider)
    return provider


def me(node, page):
    return api_get(page, f"{node.url}/v1/me")


def permissions(node, page):
    return api_get(page, f"{node.url}/v1/session").json()["permissions"]


def test_a_persons_roles_follow_the_groups_from_their_latest_sign_in(node, provider, page):
    page.goto(f"{node.url}/sign-in")
    look_at(page, "sign-in-provider", "Continue with Acme SSO")
    log_in(page, page.url, "ada+staff+finance+chess")
    first = me(node, page).json()
    assert (first["name"], first["email"], first["groups"]) == ("ADA", "ada@example.com", ["chess", "finance", "staff"])
    assert "approvals:read" in permissions(node, page)

    log_in(page, f"{node.url}/sign-in", "ada+staff")
    second = me(node, page).json()
    assert (second["id"], second["groups"]) == (first["id"], ["staff"])
    assert "approvals:read" not in permissions(node, page)


def test_a_person_without_a_role_learns_whom_to_ask_and_nothing_is_written(node, provider, page):
    before = node.log_index()
    for person in ("bob+chess", "bea+chess"):
        log_in(page, f"{node.url}/sign-in", person)
        look_at(page, "sign-in-no-role", "You do not have access yet", "Whom to ask")
        assert me(node, page).status == 401
    # A write for each person would make two. The node itself may write once, to record when API keys were last used.
    assert node.log_index() - before <= 1


def test_an_id_token_with_one_fault_signs_nobody_in(node, provider, page):
    before = node.log_index()
    for fault, cause in {
        "wrong-issuer": "iss is",
        "wrong-audience": "aud is",
        "wrong-nonce": "nonce does not match",
        "no-nonce": "nonce does not match",
        "expired": "exp is",
        "unsigned": "alg is none",
        "mac-with-public-key": "alg is HS256",
        "mac-with-client-secret": "alg is HS256",
        "wrong-signature": "signature of the ID token",
    }.items():
        log_in(page, f"{node.url}/sign-in", f"{fault}+staff")
        look_at(page, f"sign-in-{fault}", "response is not valid", cause)
        assert me(node, page).status == 401, fault
    # The node itself may write once in the meantime, to record when API keys were last used.
    assert node.log_index() - before <= 1
    log_in(page, f"{node.url}/sign-in", "no-fault+staff")
    assert me(node, page).json()["name"] == "NO-FAULT"


def test_the_commands_of_the_guide_let_an_administrator_sign_in(issuer, page, tmp_path):
    variables = {"ISSUER": issuer, **{name.upper(): value for name, value in CLIENT.items()}}
    with running_node(tmp_path) as node:
        done = run_shell(node, "".join(blocks("sh", GUIDE)), tmp_path, **variables)
        assert_shows("".join(blocks("text", GUIDE)), done)
        (provider,) = node.get("/v1/identity-providers")["data"]
        allow_redirect(issuer, provider)
        log_in(page, f"{node.url}/sign-in", "grace+platform+finance")
        (person,) = node.call("GET", "/v1/people", params={"role": "admin", "q": "grace"}).json()["data"]
        assert person["groups"] == ["finance", "platform"]
