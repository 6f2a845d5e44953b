"""A thief can neither keep an operator from containing them, nor hide behind credentials that they revived."""

import datetime
from urllib.parse import urlparse

import pytest

from support.harness import run_shell
from support.people.session import Provider, Session
from support.people.thief import (
    by_secret,
    caller,
    deletes_the_provider_that_it_used,
    issued,
    new_key,
    new_person,
    root_keys,
)


@pytest.fixture
def owner(node):
    return next(root_keys(node))


@pytest.fixture
def temporary(owner):
    end = datetime.datetime.now(datetime.UTC) + datetime.timedelta(hours=1)
    return new_key(owner, expires_at=end.isoformat(timespec="seconds"))


def organization_of(client):
    return client.get("/v1/session")["organization_id"]


def contain(node, organization, actor):
    return node.call("POST", f"/v1/organizations/{organization}/contain", node.operator_key, json={"actor": actor})


def test_an_operator_contains_a_thief_who_deleted_every_root_key(node):
    owner, thief = root_keys(node)
    organization = organization_of(owner)
    spared = by_secret(owner, owner.agent())
    hideout = Session(owner, Provider(thief))
    probes = [caller(hideout), *deletes_the_provider_that_it_used(thief, owner)]
    hideout.delete(owner.path)
    hideout.delete(thief.path)
    assert all(probe(node.url) for probe in probes)

    assert contain(node, organization_of(node), thief.id).status_code == 404
    assert contain(node, organization, thief.id).json()["name"] == "root"
    assert not any(probe(node.url) for probe in probes)
    assert spared(node.url)


def test_an_operator_contains_a_person_in_a_suspended_organization(node, owner, tmp_path):
    person = new_person(owner)
    session = Session(owner, person["sign_in_url"])
    probes = [caller(session), issued(session, owner.agent()), *deletes_the_provider_that_it_used(session, owner)]

    organization = organization_of(owner)
    script = f"""
        export AUTHRAI_OPERATOR_KEY={node.operator_key}
        authrai org suspend {organization}
        authrai org contain {organization} --actor {person["id"]} --yes
        authrai org resume {organization}
    """
    done = run_shell(node, script, tmp_path)
    assert done.returncode == 0 and "Offboarded Ada" in done.stdout, done.stderr
    assert not any(probe(node.url) for probe in probes)
    assert caller(owner)(node.url)


def test_containment_follows_the_sessions_of_a_key_that_the_thief_enabled(owner):
    thief = new_key(owner)
    inviter = new_key(owner)
    session = Session(owner, new_person(inviter)["sign_in_url"])
    spared = by_secret(owner, session.agent())
    owner.patch(inviter.path, enabled=False)

    thief.patch(inviter.path, enabled=True)
    probes = [caller(session), caller(new_key(session)), by_secret(owner, session.agent())]

    owner.post(f"{thief.path}/contain", {}, 200)
    owner.patch(inviter.path, enabled=True)
    assert [bool(probe(owner.url)) for probe in probes] == [False, False, False]
    assert spared(owner.url)


def test_containment_follows_a_key_whose_sponsor_the_thief_promoted(owner):
    thief = new_key(owner)
    sponsor = new_person(owner)
    guest = new_person(Session(owner, sponsor["sign_in_url"]))
    key = new_key(Session(owner, guest["sign_in_url"]))
    owner.patch(f"/v1/people/{sponsor['id']}", roles=["member"])
    assert not caller(key)(owner.url)

    thief.patch(f"/v1/people/{sponsor['id']}", roles=["admin"])
    probes = [caller(key), by_secret(owner, key.agent())]
    thief.post(f"{key.path}/adopt", None, 200)

    owner.post(f"{thief.path}/contain", {}, 200)
    assert [bool(probe(owner.url)) for probe in probes] == [False, False]


def test_an_expiring_key_enables_no_key_that_outlives_it(owner, temporary):
    for key, status in ((new_key(temporary), 200), (new_key(owner), 403)):
        temporary.patch(key.path, enabled=False)
        assert temporary.call("PATCH", key.path, json={"enabled": True}).status_code == status


def test_an_expiring_key_revives_no_lasting_key_by_adopting_it(owner, temporary):
    person = new_person(owner)
    key = new_key(Session(owner, person["sign_in_url"]))

    for role in ("member", "admin"):
        temporary.patch(f"/v1/people/{person['id']}", roles=[role])
        assert temporary.call("POST", f"{key.path}/adopt").status_code == 403
    owner.post(f"{key.path}/adopt", None, 200)


def test_an_expiring_key_unblocks_no_account(owner, temporary):
    Session(owner, Provider(owner))
    path = "/v1/people/" + owner.get("/v1/people")["data"][0]["id"]
    owner.delete(path)

    assert temporary.call("DELETE", f"{path}/block").status_code == 403
    owner.delete(f"{path}/block")


def test_the_scim_secret_of_an_expiring_key_unblocks_no_account(owner, temporary):
    secret_path = f"/v1/identity-providers/{Provider(owner).settings['id']}/scim-secret"

    for creator, status in ((owner, 200), (temporary, 403)):
        scim = creator.post(secret_path, None, 201)
        users = urlparse(scim["scim_url"]).path + "/Users"
        user = {"userName": creator.id, "externalId": creator.id, "active": False}
        path = f"{users}/" + owner.call("POST", users, scim["secret"], json=user).json()["id"]
        assert owner.call("PUT", path, scim["secret"], json=user | {"active": True}).status_code == status
