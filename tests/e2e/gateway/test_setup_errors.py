"""A wrong URL, secret, certificate or file gets an error that names the cause and the fix, and never the secret."""

import shutil
import socket

import pytest
import yaml

from support.gateway.gateways import SECRET, Gateway
from support.harness import free_port
from support.servers.raw_server import certificate, response, serve
from support.servers.recording_upstream import RecordingUpstream, tool

WITH_SECRET = ("--secret-env", "UPSTREAM_SECRET")
USAGE_ERROR = 64
CONFIG_ERROR = 78


def assert_fails(gateway, arguments, *words, status=CONFIG_ERROR, **env):
    """Asserts that a command fails with these words, and changes no file. Returns its output."""

    def files():
        return {it.name: it.read_bytes() for it in gateway.folder.iterdir()}

    before = files()
    output = gateway.command(*arguments, status=status, **env)
    assert all(it in output for it in words) and SECRET not in output, output
    assert files() == before
    return output


@pytest.fixture(scope="module")
def upstream():
    with RecordingUpstream([tool("echo")]) as upstream:
        yield upstream


@pytest.fixture
def new(node, tmp_path):
    """An empty directory. No command that fails there registers a resource."""
    before = node.call("GET", "/v1/resources").json()
    yield Gateway(node, tmp_path)
    assert node.call("GET", "/v1/resources").json() == before


@pytest.fixture(scope="module")
def template(node, upstream, tmp_path_factory):
    gateway = Gateway(node, tmp_path_factory.mktemp("gateway"))
    gateway.add("tools", upstream.url, *WITH_SECRET)
    return gateway.folder


@pytest.fixture
def added(node, template, tmp_path):
    """A directory in which the MCP server `tools` has been added."""
    return Gateway(node, shutil.copytree(template, tmp_path / "added"))


def test_add_explains_a_wrong_url(new, upstream):
    redirect = response(b"", "307 Temporary Redirect", f"Location: /mcp?key={SECRET}\r\n")
    for url, *words in (
        ("localhost:8000/mcp", "must begin with http://"),
        (f"http://user:{SECRET}@localhost/mcp", "no user, password"),
        (f"http://127.0.0.1:{free_port()}/mcp?key={SECRET}", "was refused", "that it is running"),
        ("http://nowhere.invalid/mcp", "does not resolve", "Check its url"),
        (upstream.url.replace("http:", "https:"), "does not speak TLS", "scheme and port"),
        (serve(b""), "closed the connection", "scheme and port"),
        (serve(response(b"<html>", "404 Not Found")), "404", "often /mcp", "--http"),
        (serve(redirect), 'redirects to "/mcp?key=***', "Use that URL"),
    ):
        assert_fails(new, ("add", "tools", url, *WITH_SECRET), *words)


def test_add_quotes_the_server_and_suggests_the_fix_for_its_status(new):
    said = f"{SECRET} needs X-Tenant"
    escaped = said.replace("-", r"\u002d")
    for status, body, fix in (
        (400, f"{said}\x1b[2J{'.' * 9000}", "--header 'Name: value'"),
        (403, f"<html><style>{'p {} ' * 200}</style><p>{said}</p></html>", "--header"),
        (406, f'{{"error": "bad", "hint": "{escaped}"}}', "--header"),
        (422, f'{{"detail": [{{"msg": "{said}"}}]}}', "--header"),
        (200, f'{{"id": 0, "error": {{"code": 1, "message": "Invalid", "data": "{escaped}"}}}}', "--header"),
        (200, said, "URL's path"),
        (401, said, "Check the secret"),
        (405, said, "URL's path"),
        (421, said, "host name"),
        (429, said, "try again later"),
        (503, said, "Check its log"),
    ):
        url = serve(response(body.encode(), f"{status} Status"))
        output = assert_fails(new, ("add", "tools", url, *WITH_SECRET), str(status), "*** needs X-Tenant", fix)
        assert ("path" in output) == ("path" in fix) and "\x1b" not in output and len(output) < 1500, output


def test_add_reports_the_handshake_that_the_server_supports(new):
    with RecordingUpstream(handler=lambda request: request.reply(b"Missing X-Tenant", 400)) as modern:
        modern.next(lambda request: request.reply({"error": {"code": -32022, "message": "Too old"}}, 400))
        assert_fails(new, ("add", "tools", modern.url), "server/discover", "Missing X-Tenant")


@pytest.mark.parametrize("methods", [{"GET"}, {"GET", "POST"}])
def test_add_recognizes_the_old_sse_transport(new, methods):
    def serve_sse(request):
        if request.command not in methods:
            return request.reply(status=405)
        request.start_stream()
        request.chunk(b"event: endpoint\r\ndata: /messages\r\n\r\n")
        request.hang()

    with RecordingUpstream(handler=serve_sse) as old:
        assert_fails(new, ("add", "tools", old.url), "HTTP+SSE", "stdio command")


def test_an_error_does_not_repeat_a_key_in_the_url(new):
    path = f"/s/{SECRET}/mcp"
    for status in ("307 Temporary Redirect", "401 Unauthorized", "404 Not Found"):
        url = serve(response(f"Cannot POST {path}".encode(), status, f"Location: {path}/\r\n"))
        assert_fails(new, ("add", "tools", url + path), "/s/***")


def test_add_rejects_a_malformed_header(new, upstream):
    for header, *words in (
        (SECRET, "'Name: value'"),
        ("X-Team: a\nb", "'Name: value'"),
        ("Content-Length: 0", "automatically"),
        ("x-tenant: other", "already set"),
    ):
        flags = ("--header", "X-Tenant: acme", "--header", header)
        assert_fails(new, ("add", "tools", upstream.url, *flags), *words, status=USAGE_ERROR)


def test_add_explains_a_wrong_url_or_certificate_of_an_http_api(new, tmp_path):
    foreign = serve(response(b""), certificate(tmp_path, "foreign", certificate(tmp_path, "stranger")))
    for url, *words in ((f"http://127.0.0.1:{free_port()}", "was refused"), (foreign, "--upstream-ca-file")):
        assert_fails(new, ("add", "api", url, "--http", *WITH_SECRET), *words)


def test_add_explains_a_wrong_secret(new, upstream):
    (new.folder / "empty").write_text("\n")
    (new.folder / "two-lines").write_text(f"{SECRET}\nmore")
    for flags, *words in (
        (("--secret-env", "UNSET"), "UNSET is not set", "Export it"),
        (("--secret-env", SECRET), "Give its name", "not its value"),
        (("--secret-env", "AKIAIOSFODNN7EXAMPLE"), "Give its name", "not its value"),
        (("--secret-file", SECRET), "No such file", "path"),
        (("--secret-file", "empty"), "is empty"),
        (("--secret-file", "two-lines"), "several lines", "Copy it again"),
        ((*WITH_SECRET, "--secret-header", f"X-Api-Key: {SECRET}"), "header", "name"),
    ):
        assert_fails(new, ("add", "tools", upstream.url, *flags), *words)
    locked = serve(response(b"Missing key", "401 Unauthorized"))
    assert_fails(new, ("add", "tools", locked), "requires an upstream credential", "--secret-env", "Missing key")
    echo = f'{{"jsonrpc": "2.0", "id": 0, "error": {{"code": 1, "message": "{SECRET} has expired"}}}}'.encode()
    for status, flags, *words in (
        ("401 Unauthorized", WITH_SECRET, "rejected", "Check the secret in UPSTREAM_SECRET"),
        ("403 Forbidden", WITH_SECRET, "403", "*** has expired"),
    ):
        assert_fails(new, ("add", "tools", serve(response(echo, status)), *flags), *words)


def test_add_explains_a_wrong_certificate(new, tmp_path):
    ca = certificate(tmp_path, "ca")

    def tls(name, signer=ca, **options):
        return serve(response(b""), certificate(tmp_path, name, signer, **options))

    for url, ca_file, *words in (
        (tls("foreign", certificate(tmp_path, "stranger")), "ca.pem", "unknown CA", "--upstream-ca-file"),
        (tls("other", host="other.example"), "ca.pem", "not valid for this host name", "Use a host name"),
        (tls("old", days=(-2, -1)), "ca.pem", "has expired", "needs a valid server certificate"),
        (tls("own", None), "own.pem", "self-signed", "from a CA"),
        ("https://localhost", "missing.pem", "cannot read missing.pem", "ca_file"),
        ("https://localhost", "ca.key", "ca.key has no PEM certificate"),
    ):
        assert_fails(new, ("add", "tools", url, *WITH_SECRET, "--upstream-ca-file", ca_file), *words)


def test_add_explains_a_wrong_operation(new, upstream):
    for operation, *words in (
        ("{route: /items, scope: a.read}", "operation get", "such as GET /items"),
        ('{route: "GET /items?page=1", scope: a.read}', "operation get", "under `query`"),
        ("{route: GET /items}", "missing field `scope`", "line 2"),
        ("{route: GET /items, scope: a.*}", "operation get", "without *"),
        ("{route: GET /items, scope: a.read, body: json}", "operation get", "a JSON Schema, or `any`"),
        ("{route: GET /a, scope: a.read}\n  also: {route: GET /A, scope: a.write}", "have the same route"),
    ):
        (new.folder / "api.tools.yaml").write_text(f"operations:\n  get: {operation}\n")
        assert_fails(new, ("add", "api", upstream.url, "--http"), "api.tools.yaml", *words)


@pytest.mark.parametrize("command", ["pin", "run"])
def test_pin_and_run_explain_a_wrong_file_or_secret(added, command):
    assert_fails(added, (command, "--config", "missing.yaml"), "missing.yaml", "authrai gateway add")
    assert_fails(added, (command,), "tools: secret_env", "is empty", UPSTREAM_SECRET="")
    for name, old, new, *words in (
        ("gateway.yaml", "secret_env: UPSTREAM_SECRET", f"secret: {SECRET}", "`secret_env`", "at line"),
        ("gateway.yaml", "UPSTREAM_SECRET", f'"{SECRET}', "gateway.yaml", "at line"),
        ("gateway.yaml", "UPSTREAM_SECRET", SECRET, "tools: secret_env", "not its value"),
        ("gateway.yaml", ' url: "http://', ' url: "', "tools: url must begin with http://"),
        ("gateway.yaml", "127.0.0.1", "tools.example", "public_url", "Use https"),
        ("tools.tools.yaml", "{scope:", "{scopes:", "tools.tools.yaml", "`scope`", "at line"),
    ):
        file = added.folder / name
        good = file.read_text()
        file.write_text(good.replace(old, new, 1))
        assert_fails(added, (command,), *words)
        file.write_text(good)


def test_pin_explains_a_rejected_secret(added, upstream):
    upstream.next(lambda request: request.reply(SECRET, 401))
    assert_fails(added, ("pin",), "tools: ", "Check the secret in UPSTREAM_SECRET")


def test_add_explains_a_key_of_another_organization(added, upstream, node):
    key = node.organization("other").api_key
    assert_fails(added, ("add", "more", upstream.url), "but the key is for", "Use a key", AUTHRAI_KEY=key)


def test_run_explains_a_wrong_address_certificate_or_session_key(added):
    certificate(added.folder, "gateway")
    certificate(added.folder, "other")
    with socket.create_server(("127.0.0.1", 0)) as taken, added.editing() as good:
        for change, *words in (
            ({"listen": f"127.0.0.1:{taken.getsockname()[1]}"}, "already in use", "set `listen`"),
            ({"tls": {"certificate_file": "no.pem", "key_file": "other.key"}}, "tls.certificate_file", "No such file"),
            ({"tls": {"certificate_file": "gateway.pem", "key_file": "other.key"}}, "tls.key_file", "other.key"),
            ({"session_key_env": "UPSTREAM_SECRET"}, "at least 32 characters", "openssl rand"),
            ({"authrai": good["authrai"] | {"organization": "acme"}}, "authrai.organization", "org_"),
            ({"authrai": good["authrai"] | {"urls": ["http://node.example"]}}, "plain text", "Use https"),
        ):
            (added.folder / "gateway.yaml").write_text(yaml.safe_dump(good | change))
            assert_fails(added, ("run",), *words)
    assert_fails(added, ("run",), "OTEL_EXPORTER_OTLP_ENDPOINT", OTEL_EXPORTER_OTLP_ENDPOINT="collector:4318")
