"""Runs the examples as a reader would: `examples/run` installs the built package into an empty environment."""

import os
import runpy
import shutil
import socket
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
import uvicorn
from authrai import Agent
from authrai.langchain import GuardMiddleware
from authrai.testing import DevNode
from langchain.agents import create_agent
from langgraph.checkpoint.memory import InMemorySaver
from tool_runs import scripted_chat_model, turn_of

ROOT = Path(__file__).parents[3]
# The examples ask for the latest libraries. Pin them to the versions that the other tests use.
PINNED = {"UV_CONSTRAINT": str(Path(__file__).with_name("requirements.txt"))}


def fresh(example: str) -> list[str]:
    """Removes an example's old environment, and returns the command that runs it."""
    shutil.rmtree(ROOT / "target/examples" / example, ignore_errors=True)
    return [str(ROOT / "examples/run"), example]


def story_of(example: str, variables: dict[str, str]) -> list[str]:
    told = subprocess.check_output(fresh(example), env=os.environ | PINNED | variables, text=True, timeout=300)
    return told.splitlines()


def test_the_large_refund_is_paid_after_its_approval(authrai: DevNode) -> None:
    env, story = os.environ | PINNED | authrai.env | {"MODEL": ""}, []
    with subprocess.Popen(fresh("refund"), env=env, stdout=subprocess.PIPE, text=True) as example:
        try:
            for line in example.stdout or ():
                story.append(line.partition(" http")[0].strip())
                if line.startswith("A refund is waiting"):
                    authrai.approve(line.strip().rpartition("/")[2])
            assert example.wait() == 0
        finally:
            example.kill()
    assert story[-4:] == [
        "The shop pays 4900 cents for order 7.",
        "A refund is waiting for your approval at",
        "The shop pays 14900 cents for order 8.",
        "The agent: Order 7 is refunded. Order 8 is refunded.",
    ]


@pytest.fixture
def shop(authrai: DevNode, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """Serves the shop of the refund example, where refunds above 100 EUR need approval."""
    for name, value in authrai.env.items():
        monkeypatch.setenv(name, value)

    with socket.create_server(("127.0.0.1", 0)) as listener:
        url = f"http://127.0.0.1:{listener.getsockname()[1]}"
        resource = authrai.resource(url, "refunds.create")
        rule = {"effect": "require_approval", "tools": ["refund"], "condition": "call.arguments.cents > 10000"}
        policy = authrai.request("POST", "/v1/policies", {"name": url, "rules": [{**rule, "resources": [resource]}]})

        app = runpy.run_path(str(ROOT / "examples/refund/shop.py"))["shop"](url)
        server = uvicorn.Server(uvicorn.Config(app, log_config=None))
        thread = threading.Thread(target=server.run, args=([listener],))
        thread.start()
        yield url

        server.should_exit = True
        thread.join()
        # A later server may get the same port.
        authrai.request("DELETE", f"/v1/policies/{policy['id']}")
        authrai.request("DELETE", f"/v1/resources/{resource}")


class Crashing(GuardMiddleware):
    """Fails after the tool has run, before its result is saved."""

    def wrap_tool_call(self, request: Any, handler: Any) -> Any:
        super().wrap_tool_call(request, handler)
        raise SystemError("crash")


@pytest.mark.parametrize(("cents", "told"), [(4900, "Order 8 is refunded."), (14900, "already used")])
def test_the_shop_pays_once_if_the_agent_crashes_after_the_payment(
    authrai: DevNode,
    shop: str,
    monkeypatch: pytest.MonkeyPatch,
    capsys: pytest.CaptureFixture[str],
    cents: int,
    told: str,
) -> None:
    for name, value in authrai.agent_env("refunds.create").items():
        monkeypatch.setenv(name, value)
    refund_tool = runpy.run_path(str(ROOT / "examples/refund/agent.py"))["refund_tool"]
    model = scripted_chat_model({"a": {"order": 8, "cents": cents}})
    saver = InMemorySaver()

    def start(middleware: GuardMiddleware, request: Any) -> Any:
        """Only the checkpoints survive from one start to the next."""
        tools = [refund_tool(Agent.from_env(), shop)]
        graph: Any = create_agent(model, tools, middleware=[middleware], checkpointer=saver)
        return turn_of(graph.invoke(request, {"configurable": {"thread_id": "1"}}))

    with pytest.raises(SystemError, match="crash"):
        (approval_id,) = start(Crashing(), {"messages": "Go."}).pending
        authrai.approve(approval_id)
        start(Crashing(), None)

    assert told in start(GuardMiddleware(), None).told["a"]
    assert capsys.readouterr().out == f"The shop pays {cents} cents for order 8.\n"


def test_the_python_mcp_server_allows_one_tool_and_rejects_the_other(authrai: DevNode) -> None:
    assert [line.partition(", resource_metadata")[0] for line in story_of("mcp-python", authrai.env)] == [
        "list_files is allowed: notes.txt, report.txt",
        'The server responded with 403: Bearer error="insufficient_scope", scope="files.read files.write"',
        "delete_file was rejected.",
        "list_files is allowed: notes.txt, report.txt",
    ]


def test_the_typescript_mcp_server_holds_one_call_for_approval(authrai: DevNode) -> None:
    listed, deleted, held, _ = story_of("mcp-typescript", authrai.env)
    assert listed == "list_files: report.txt, scratch.tmp (for the team search)"
    assert deleted == "delete_file: Deleted scratch.tmp."
    assert held.startswith("delete_file: The call has not run") and "/approvals/apr_" in held


def test_each_write_to_the_filesystem_server_needs_its_own_approval(authrai: DevNode) -> None:
    reviews, story = [authrai.approve, authrai.deny], []
    with subprocess.Popen(fresh("gateway"), env=os.environ | authrai.env, stdout=subprocess.PIPE, text=True) as example:
        try:
            for line in example.stdout or ():
                story.append(line.partition(" http")[0].strip())
                if "is waiting" in line:
                    reviews.pop(0)(line.strip().rpartition("/")[2])
            assert example.wait() == 0
        finally:
            example.kill()
    assert story == [
        "A request without a token gets 401.",
        "Sign in at",
        "read_text_file todo.txt: Buy milk",
        "write_file done.txt is waiting for your approval at",
        "write_file done.txt: Successfully wrote to done.txt",
        "write_file todo.txt is waiting for your approval at",
        'write_file todo.txt: The call was denied and has not run. A reviewer denied this request: "Denied by a test."',
        'On disk, done.txt has "Bought milk".',
        'On disk, todo.txt has "Buy milk".',
    ]


def test_one_revocation_stops_all_helpers_on_the_examples_own_node() -> None:
    story = story_of("planner", {"AUTHRAI_URL": ""})
    assert [line.partition(" on behalf of agent_")[0].partition(":")[0] for line in story] == [
        "The reader uses files.read",
        "The writer uses files.write",
        "The reader was denied files.write",
        "The planner revoked the task's token.",
        "The reader was denied files.read",
        "The writer was denied files.write",
    ]
