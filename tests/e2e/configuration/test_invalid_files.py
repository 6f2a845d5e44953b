"""An invalid file changes nothing, even after valid ones, and the error gives its name and line."""

import re

import pytest

from support.harness import running_node
from support.terminal.repository import GITHUB, MAIL, Repository, company

# The text of a file, in which `#!` marks the line at fault, and a part of the error.
IN_CI = {
    "syntax": ("agents:\n  - name: a\n    owner: b: c #!\n", ""),
    "unknown field": ("agents:\n  - name: a\n    owner: b\n    alowed_scope: [x] #!\n", "alowed_scope"),
    "duplicate key": ("agents:\n  - name: a\n    owner: b\n    owner: c #!\n", "owner"),
    "condition": (
        "policies:\n  - name: p\n    rules:\n      - effect: allow\n      - effect: deny\n"
        "        condition: request.ttl > #!\n",
        "condition",
    ),
    "ambiguous agent": ("agents:\n  - {name: a, owner: b}\n  - {name: twin, owner: b} #!\n", "twin"),
    "too many identities": (
        "trusted_issuers:\n  - name: k\n    kind: workload\n    issuer: https://k.example\n    identities:\n"
        + "".join(f"      - {{agent: postmaster, claims: {{sub: s{n}}}}}\n" for n in range(20))
        + "      - {agent: postmaster, claims: {sub: last}} #!\n",
        "20",
    ),
}
RESOURCE = "resources:\n  - name: R\n    identifier: https://r.example\n    scopes: [{name: r}]\n"
ISSUER = "trusted_issuers:\n  - name: G\n    kind: workload\n    issuer: https://gitlab.com\n    identities:\n"
RULE = "policies:\n  - name: p\n    rules:\n      - effect: deny\n"
WEBHOOK = "webhooks:\n  - name: w\n"
NIGHTLY = {
    "tab": ("agents:\n\t- name: a #!\n", "tab"),
    "not a mapping": ("- name: a #!\n", ""),
    "unknown section": ("agents: []\npolices: [] #!\n", "polices"),
    "the removed set": ("policies: []\nset: payments #!\n", "set"),
    "duplicate section": ("agents: []\npolicies: []\nagents: [] #!\n", "agents"),
    "settings twice": ("agents: []\nsettings: {default_effect: allow} #!\n", "authrai.yaml"),
    "missing field": ("agents:\n  - {name: a, owner: b}\n  - name: c #!\n", "owner is required"),
    "wrong type": ("agents:\n  - name: a\n    owner: [b] #!\n", "owner"),
    "list item": (
        "agents:\n  - name: a\n    owner: b\n    allowed_scope:\n      - a\n      - a b #!\n",
        "allowed_scope",
    ),
    "after a block scalar": (
        "# é\n\nagents:\n  - name: a\n    description: |\n      owner: é\n\n      x\n    owner: '' #!\n",
        "owner",
    ),
    "Windows line ends": ("agents:\r\n  - name: a\r\n    owner: '' #!\r\n", "owner"),
    "status": ("agents:\n  - name: a\n    owner: b\n    status: revoked #!\n", "status"),
    "agent in two files": ("agents:\n  - {name: mailer, owner: b} #!\n", "mailer"),
    "policy in two files": ("policies:\n  - {name: Mail needs a person, rules: [{effect: allow}]} #!\n", "Mail needs"),
    "resource in two spellings": (
        f"resources:\n  - {{name: M, identifier: '{MAIL.upper()}:443', scopes: [{{name: m}}]}} #!\n",
        "",
    ),
    "issuer in two files": (f"trusted_issuers:\n  - {{name: G, kind: workload, issuer: '{GITHUB}'}} #!\n", ""),
    "unknown id": ("agents:\n  - {id: agent_01mb189jvvd7c1cvvy53xn8zhh, name: a, owner: b} #!\n", "id"),
    "unknown agent of a resource": (RESOURCE + "    agent: nobody #!\n", "nobody"),
    "ambiguous agent of a resource": (RESOURCE + "    agent: twin #!\n", "twin"),
    "unknown agent of an identity": (ISSUER + "      - {agent: nobody, claims: {project_id: '1'}} #!\n", "nobody"),
    "ambiguous agent of an identity": (ISSUER + "      - {agent: twin, claims: {project_id: '1'}} #!\n", "twin"),
    "unknown resource": (RULE + "        resources: [Mial] #!\n", "Mail"),
    "name as a target": (RULE + "        target_services: [Mail] #!\n", "resources"),
    "ambiguous policy": ("policies:\n  - {name: twin, rules: [{effect: deny}]} #!\n", "twin"),
    "ambiguous webhook": ("webhooks:\n  - {name: twin, url: 'https://w.example', events: ['*']} #!\n", "twin"),
    "identity too wide": (ISSUER + "      - {agent: mailer, claims: {ref: main}} #!\n", "project_id"),
    "tool without its scope": (RESOURCE + "    tools: [{name: t, scope: other}] #!\n", "scope"),
    "unset variable": (WEBHOOK + "    format: slack\n    url_env: UNSET #!\n", "not set"),
    "literal chat URL": (WEBHOOK + "    format: teams\n    url: https://chat.example/hush #!\n", "url_env"),
    "literal URL that implies chat": (WEBHOOK + "    url: https://hooks.slack.com/services/hush #!\n", "url_env"),
    "variable that is no URL": ("webhooks:\n  - {name: w, events: ['*'], url_env: AUTHRAI_KEY} #!\n", "URL"),
    "unknown event": (WEBHOOK + "    url: https://w.example\n    events: [token.isued] #!\n", "events[0]"),
}


@pytest.fixture(scope="module")
def twins(node):
    """An environment with two agents, policies and webhooks that are named `twin`."""
    for n in (1, 2):
        node.agent(name="twin")
        node.post("/v1/policies", {"name": "twin", "rules": [{"effect": "deny"}]}, 201)
        node.post("/v1/webhooks", {"name": "twin", "url": f"https://{n}.example", "events": ["token.revoked"]}, 201)
    return node


@pytest.fixture
def repo(twins, tmp_path):
    return Repository(twins, tmp_path).write(company())


@pytest.mark.parametrize("case", [*IN_CI, *(pytest.param(it, marks=pytest.mark.nightly) for it in NIGHTLY)])
def test_an_error_in_the_last_file_changes_nothing_and_gives_its_line(repo, case):
    text, cause = (IN_CI | NIGHTLY)[case]
    line = text[: text.index("#!")].count("\n") + 1
    error = repo.write(text, "teams/last.yaml").rejects()
    assert re.search(rf"teams/last\.yaml:{line}:.*{re.escape(cause)}", error), error
    assert "hush" not in error and repo.node.api_key not in error


@pytest.mark.nightly
@pytest.mark.parametrize("fault", ['"owner": ""', '"owner": "b", "owner": "c"', '"owner" "b"'])
def test_an_error_in_json_gives_its_line(repo, fault):
    assert (
        "last.json:4:" in repo.write(f'{{\n\t"agents": [{{\n\t\t"name": "a",\n\t\t{fault}}}]}}', "last.json").rejects()
    )


def test_a_plan_reports_the_errors_of_all_files_at_once(repo):
    repo.write("agents:\n  - name: a\n", "a.yaml").write(RULE + "        scope: [x]\n", "b.yaml")
    error = repo.plan(code=65)
    assert "a.yaml:2: owner is required" in error and "b.yaml:5:" in error, error


@pytest.mark.nightly
def test_a_second_yaml_document_is_never_ignored(repo):
    assert "last.yaml:" in repo.write("agents: []\n---\nagents: [{name: a}]\n", "last.yaml").rejects()


@pytest.mark.nightly
def test_aliases_cannot_exhaust_memory(repo):
    levels = "".join(f"    - &a{n + 1} [{', '.join([f'*a{n}'] * 10)}]\n" for n in range(12))
    assert "last.yaml" in repo.write(f"agents:\n    - &a0 x\n{levels}", "last.yaml").rejects()


@pytest.mark.nightly
def test_a_file_that_exceeds_the_plan_changes_nothing(tmp_path, tmp_path_factory):
    with running_node(tmp_path_factory.mktemp("free"), "--plan", "free") as node:
        repo = Repository(node.organization("Small"), tmp_path).write(company())
        repo.write({"agents": [{"name": f"worker-{n}", "owner": "fleet"} for n in range(24)]}, "fleet.yaml")
        assert "25" in repo.rejects()
