"""Stock API clients behind the gateway, with a new base URL and an AuthRAI token as their key."""

import json
import threading
from urllib.parse import parse_qs, urlsplit

import github
import hvac
import openai
import pytest

from support.gateway.gateways import SECRET, Gateway, approval_id, review
from support.harness import TIMEOUT_S
from support.servers import real_upstreams
from support.servers.recording_upstream import RecordingUpstream

WITH_SECRET = ("--secret-env", "UPSTREAM_SECRET")
OPENAI = {"chat": {"route": "POST /chat/completions", "scope": "openai.write", "body": "any"}}
GITHUB = {
    "list_issues": {"route": "GET /repos/{owner}/{repo}/issues", "scope": "github.read", "query": ["state", "page"]},
    "create_issue": {"route": "POST /repos/{owner}/{repo}/issues", "scope": "github.write", "body": "any"},
}
VAULT = {
    "read_secret": {"route": "GET /v1/secret/data/{*path}", "scope": "vault.read", "query": ["version"]},
    "list_secrets": {"route": "LIST /v1/secret/metadata/{*path}", "scope": "vault.read"},
    "write_secret": {"route": "POST /v1/secret/data/{*path}", "scope": "vault.write", "body": "any"},
    "lookup_self": {"route": "GET /v1/auth/token/lookup-self", "scope": "vault.read"},
}
RULES = [
    {"effect": "deny", "tools": ["chat"], "condition": "call.arguments.body.model == 'huge'", "message": "Too costly."},
    {"effect": "require_approval", "tools": ["chat"], "condition": "call.arguments.body.model == 'large'"},
    {"effect": "require_approval", "tools": ["create_issue"]},
]
VAULT_RULES = [
    {"effect": "require_approval", "tools": ["write_secret"]},
    {"effect": "deny", "tools": ["read_secret"], "condition": "call.arguments.path.path.startsWith('prod/')"},
]
QUESTION = [{"role": "user", "content": "Hello?"}]
PAGES = 3


def serve_openai(request):
    request.reply({"object": "chat.completion", "choices": [{"message": {"role": "assistant", "content": "Hi."}}]})


def serve_github(request):
    """Like GitHub, links to pages by the repository's ID, and puts its own URLs in bodies."""
    base, url = request.server.url, urlsplit(request.path)
    page = int(parse_qs(url.query).get("page", ["1"])[0])
    issue = {"number": page, "url": f"{base}/repos/acme/web/issues/{page}"}
    if request.command == "POST":
        request.reply(issue | request.json, 201, {"Location": issue["url"]})
    else:
        pages = {"next": page + 1, "last": PAGES} if page < PAGES else {"prev": page - 1, "first": 1}
        links = (f'<{base}/repositories/1300192/issues?state=open&page={n}>; rel="{rel}"' for rel, n in pages.items())
        request.reply([issue], headers={"Link": ", ".join(links)})


@pytest.fixture(scope="module")
def gateway(node, tmp_path_factory):
    gateway = Gateway(node, tmp_path_factory.mktemp("gateway"))
    with RecordingUpstream(handler=serve_openai) as models, RecordingUpstream(handler=serve_github) as hub:
        gateway.add("openai", f"{models.url}/v1", *WITH_SECRET, operations=OPENAI)
        gateway.add("github", hub.url, *WITH_SECRET, operations=GITHUB)
        node.post("/v1/policies", {"name": "rules", "rules": RULES}, 201)
        with gateway.running():
            yield gateway, {"openai": models, "github": hub}


def connect(gateway, name):
    """Returns an upstream's base URL at the gateway, a token for it, and its stand-in."""
    gateway, upstreams = gateway
    upstreams[name].reset()
    return f"{gateway.url}/{name}", gateway.token(f"{gateway.url}/{name}"), upstreams[name]


@pytest.fixture
def chat(gateway):
    url, token, upstream = connect(gateway, "openai")
    with openai.OpenAI(base_url=url, api_key=token) as client:
        yield lambda model, **more: client.chat.completions.create(model=model, messages=QUESTION, **more), upstream


@pytest.fixture
def hub(gateway):
    url, token, upstream = connect(gateway, "github")
    pauses = {"seconds_between_requests": None, "seconds_between_writes": None}
    # Unless it is lazy, PyGithub follows the URLs in GitHub's bodies, which the gateway does not rewrite.
    with github.Github(base_url=url, auth=github.Auth.Token(token), lazy=True, retry=None, **pauses) as client:
        yield client, upstream


def test_openai_completes_a_chat(chat):
    create, upstream = chat
    assert create("small", temperature=0.2).choices[0].message.content == "Hi."
    (request,) = upstream.requests
    assert (request.path, request.headers["Authorization"]) == ("/v1/chat/completions", f"Bearer {SECRET}")
    assert request.json == {"model": "small", "messages": QUESTION, "temperature": 0.2}


def test_openai_gets_each_chunk_before_the_next_is_sent(chat):
    (create, upstream), was_read, words = chat, threading.Semaphore(0), []

    def stream(request):
        request.start_stream()
        for word in ("Hi", " there", "."):
            request.chunk(f"data: {json.dumps({'choices': [{'delta': {'content': word}}]})}\n\n".encode())
            assert was_read.acquire(timeout=TIMEOUT_S)
        request.chunk(b"data: [DONE]\n\n")
        request.chunk()

    upstream.next(stream)
    for chunk in create("small", stream=True):
        words.append(chunk.choices[0].delta.content)
        was_read.release()
    assert words == ["Hi", " there", "."]


@pytest.mark.parametrize("stream", [False, True])
def test_openai_raises_an_error_for_a_denied_or_pending_call(chat, stream):
    create, upstream = chat
    for model, code, words in (("huge", "call_denied", "Too costly."), ("large", "approval_required", "/approvals/")):
        with pytest.raises(openai.PermissionDeniedError, match=words) as raised:
            create(model, stream=stream)
        assert raised.value.code == code
    assert upstream.requests == []


def test_openai_does_not_repeat_a_call_whose_outcome_is_unknown(chat):
    create, upstream = chat
    upstream.next(lambda request: None)
    with pytest.raises(openai.InternalServerError, match="outcome is unknown"):
        create("small")
    assert len(upstream.requests) == 1


def test_pygithub_follows_pages_that_github_links_by_repository_id(hub):
    client, upstream = hub
    assert [issue.number for issue in client.get_repo("acme/web").get_issues(state="open")] == [1, 2, 3]
    queries = ("state=open", "page=2&state=open", "page=3&state=open")
    assert [it.path for it in upstream.requests] == [f"/repos/acme/web/issues?{query}" for query in queries]
    assert {it.headers["Authorization"] for it in upstream.requests} == {f"Bearer {SECRET}"}


def test_pygithub_shows_the_approval_link_and_creates_the_issue_once_approved(hub, node):
    client, upstream = hub
    repo = client.get_repo("acme/web")
    with pytest.raises(github.GithubException) as raised:
        repo.create_issue("It broke")
    assert upstream.requests == []
    review(node, approval_id(str(raised.value)))
    assert repo.create_issue("It broke").title == "It broke"
    assert [(it.command, it.json) for it in upstream.requests] == [("POST", {"title": "It broke"})]


@pytest.fixture
def vault(tmp_path):
    with real_upstreams.vault(tmp_path) as url:
        yield url


@pytest.mark.nightly
def test_hvac_uses_a_real_vault_without_its_token(node, vault, tmp_path):
    direct = hvac.Client(vault, SECRET).secrets.kv.v2
    direct.create_or_update_secret("prod/db", {"password": "hunter2"})
    gateway = Gateway(node, tmp_path)
    url = gateway.add("vault", vault, *WITH_SECRET, "--secret-header", "X-Vault-Token", operations=VAULT)
    node.post("/v1/policies", {"name": "vault", "rules": VAULT_RULES}, 201)
    client = hvac.Client(url, gateway.token(url))
    secrets, latest = client.secrets.kv.v2, {"raise_on_deleted_version": True}
    with gateway.running():
        with pytest.raises(hvac.exceptions.Forbidden) as raised:
            secrets.create_or_update_secret("dev/db", {"password": "swordfish"})
        with pytest.raises(hvac.exceptions.InvalidPath):
            secrets.read_secret_version("dev/db", **latest)
        review(node, approval_id(str(raised.value)))
        assert secrets.create_or_update_secret("dev/db", {"password": "swordfish"})["data"]["version"] == 1
        assert secrets.read_secret_version("dev/db", 1, **latest)["data"]["data"] == {"password": "swordfish"}
        assert secrets.list_secrets("dev")["data"]["keys"] == ["db"]
        for path in ("prod/db", "dev/../prod/db"):
            with pytest.raises(hvac.exceptions.Forbidden, match="call_denied"):
                secrets.read_secret_version(path, **latest)
        with pytest.raises(hvac.exceptions.Forbidden, match="operation_not_listed"):
            client.auth.token.create()
        assert client.lookup_token()["data"]["id"] == "*" * len(SECRET)
        node.post("/v1/tokens/revoke", {"token": client.token}, 200)
        with pytest.raises(hvac.exceptions.Unauthorized):
            secrets.read_secret_version("dev/db", **latest)
