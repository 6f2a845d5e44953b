"""The node's responses match its OpenAPI document.

schemathesis generates valid and invalid requests from the document, and checks the responses. The
seed is fixed, so that a failure can be reproduced.
"""

import importlib
import subprocess
import sys
from pathlib import Path

import pytest

from support.harness import running_node

CHECKS = (
    "not_a_server_error",
    "status_code_conformance",
    "content_type_conformance",
    "response_headers_conformance",
    "response_schema_conformance",
)
SCHEMATHESIS = Path(sys.executable).with_name("schemathesis")


# The stream never ends.
STREAM = "/audit/stream$"
# A webhook test returns 502 if its target fails, and no target exists here.
TEST = r"/webhooks/\{id\}/test$"


# One node per test, because a run can delete the organization or the key that the next one needs.
@pytest.fixture
def node(tmp_path_factory, dns):
    with running_node(tmp_path_factory.mktemp("node"), AUTHRAI_DNS__SERVERS=dns) as node:
        yield node


def run(node, key, folder, *options):
    command = [SCHEMATHESIS, "run", node.url + "/openapi.json"]
    command += ["--header", f"Authorization: Bearer {key}", "--checks", ",".join(CHECKS)]
    command += ["--seed", "2718", "--continue-on-failure", "--no-color", *options]
    done = subprocess.run(command, cwd=folder, capture_output=True, text=True)
    assert done.returncode == 0, done.stdout[-20_000:] + done.stderr


# Two halves that can run in parallel.
@pytest.mark.nightly
@pytest.mark.parametrize("routes", ["^/v1/[a-c]", "^(?!/v1/[a-c])"])
def test_every_response_to_an_api_key_is_described(node, tmp_path, routes):
    paths = ("--include-path-regex", routes, "--exclude-path-regex", f"{STREAM}|{TEST}")
    # A debug build on a busy machine takes many seconds to apply a thousand policies.
    run(node, node.api_key, tmp_path, "--max-examples", "40", "--request-timeout", "60", *paths)


@pytest.mark.nightly
def test_every_message_of_the_event_stream_is_described(node, tmp_path):
    options = ("--phases", "examples,coverage", "--request-timeout", "1")
    run(node, node.api_key, tmp_path, "--include-path-regex", STREAM, *options)


@pytest.mark.parametrize("routes", ["/organizations", pytest.param("/cluster", marks=pytest.mark.nightly)])
def test_every_response_to_an_operator_key_is_described(node, tmp_path, routes):
    options = ("--max-examples", "40", "--include-path-regex", f"^/v1{routes}")
    run(node, node.operator_key, tmp_path, *options)


@pytest.mark.nightly
def test_every_response_without_a_key_is_described(node, tmp_path):
    options = ("--phases", "examples,coverage", "--exclude-path-regex", STREAM)
    run(node, "none", tmp_path, *options)


def test_openapi_python_client_makes_a_working_client_without_a_warning(node, tmp_path, monkeypatch):
    # Its hooks would only format the code.
    (tmp_path / "config.json").write_text('{"post_hooks": []}')
    command = [sys.executable, "-m", "openapi_python_client", "generate", "--url", node.url + "/openapi.json"]
    command += ["--config", "config.json", "--meta", "none", "--output-path", "generated", "--fail-on-warning"]
    subprocess.run(command, cwd=tmp_path, check=True)

    monkeypatch.syspath_prepend(tmp_path)
    modules = ("", ".models", ".api.agents.create_agent", ".api.audit_log.list_audit_log")
    package, models, create_agent, list_audit_log = (importlib.import_module("generated" + name) for name in modules)
    with package.AuthenticatedClient(node.url, node.api_key) as client:
        agent = create_agent.sync(client=client, body=models.CreateAgent(name="generated", owner="generators"))
        (event,) = list_audit_log.sync(client=client, agent_id=agent.id).data
    assert isinstance(event, models.AgentCreatedEvent) and event.data.name == "generated"
