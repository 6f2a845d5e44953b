"""Webhook messages: the reference library and the receivers of docs/webhooks.md accept them."""

import subprocess

import pytest
import requests
import standardwebhooks

from support.harness import TIMEOUT_S, assert_shows, run_shell, running_node
from support.servers.webhook_receiver import serving
from support.terminal.programs import LANGUAGES, Reader, blocks


@pytest.fixture
def receiver():
    with serving() as server:
        yield server


def certificate(folder, name):
    """Creates a self-signed certificate for localhost."""
    path = folder / f"{name}.pem"
    command = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
    command += ["-nodes", "-keyout", path.with_suffix(".key"), "-out", path, "-days", "2"]
    command += ["-subj", f"/CN={name}", "-addext", "subjectAltName=DNS:localhost"]
    command += ["-addext", "basicConstraints=critical,CA:FALSE"]
    subprocess.run(command, check=True, capture_output=True)
    return path


def register(node, port, events, host="http://127.0.0.1"):
    body = {"url": f"{host}:{port}/hook", "events": events}
    return node.post("/v1/webhooks", body, 201)


def test_messages_verify_with_the_reference_library(node, receiver):
    webhook = register(node, receiver.server_port, ["agent.created", "token.issued"])
    agent = node.agent()
    token = node.token(agent["id"])
    verifier = standardwebhooks.Webhook(webhook["secret"])
    events = {}
    for _ in range(2):
        headers, body = receiver.arrived.get(timeout=TIMEOUT_S)
        event = verifier.verify(body, headers)
        assert event["id"] == headers["webhook-id"]
        events[event["type"]] = event["data"]
        with pytest.raises(standardwebhooks.WebhookVerificationError):
            verifier.verify(body.replace(b"agent", b"agemt"), headers)
    assert events["agent.created"]["agent_id"] == agent["id"]
    assert events["token.issued"]["token_id"] == token["token_id"]

    rotated = node.call("POST", f"/v1/webhooks/{webhook['id']}/rotate-secret").json()
    node.agent()
    headers, body = receiver.arrived.get(timeout=TIMEOUT_S)
    for secret in (webhook["secret"], rotated["secret"]):
        standardwebhooks.Webhook(secret).verify(body, headers)
    assert node.call("DELETE", f"/v1/webhooks/{webhook['id']}").status_code == 200


def test_messages_are_sent_only_to_trusted_certificates(tmp_path):
    trusted, unknown = (certificate(tmp_path, name) for name in ("trusted", "unknown"))
    with (
        running_node(tmp_path, SSL_CERT_FILE=str(trusted)) as node,
        serving(trusted) as good,
        serving(unknown) as bad,
    ):
        for server, status in ((good, 200), (bad, 502)):
            hook = register(node, server.server_port, ["*"], "https://localhost")
            response = node.call("POST", f"/v1/webhooks/{hook['id']}/test")
            assert response.status_code == status, response.text
            if status == 200:
                headers, body = server.arrived.get(timeout=TIMEOUT_S)
                standardwebhooks.Webhook(hook["secret"]).verify(body, headers)
            else:
                assert response.json()["target"]["error"] == "certificate_of_unknown_ca", response.text
                assert server.arrived.empty()


@pytest.mark.parametrize("language", LANGUAGES)
def test_the_documented_receivers_accept_only_signed_messages(language, node, tmp_path):
    reader = Reader(node, tmp_path, language)
    (command,), (program,) = blocks("sh", "webhooks.md"), blocks(language, "webhooks.md")
    created = run_shell(node, command, tmp_path, HOOK_URL=f"{reader.url}/hook")
    assert_shows(blocks("text", "webhooks.md")[0], created)
    webhook = node.get("/v1/webhooks")["data"][0]

    with reader.serving(program, HOOK_SECRET=created.stdout.split()[-1]) as receiver:
        agent = node.agent()
        assert receiver.stdout.readline() == f"created {agent['id']}\n"
        assert requests.post(f"{reader.url}/hook", json={}, timeout=TIMEOUT_S).status_code == 400
    assert node.call("DELETE", f"/v1/webhooks/{webhook['id']}").status_code == 200
