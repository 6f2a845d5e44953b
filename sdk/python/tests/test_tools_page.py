"""Runs the commands and every Python block of docs/tools.md."""

import ast
import asyncio
import os
import re
import shutil
import socket
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import httpx2
import pytest
import tool_runs
import uvicorn
from authrai import RateLimited
from authrai.testing import DevNode
from langchain_core.tools import StructuredTool

PAGE = (Path(__file__).parents[3] / "docs" / "tools.md").read_text()
BLOCKS = re.findall(r"^```python[^\n]*\n(.*?)^```", PAGE, re.MULTILINE | re.DOTALL)
GUARD, PLAIN, LIST, LANGCHAIN, RESUME, LANGGRAPH, OPENAI, WAKE, PYDANTIC, WOKEN, READY_MADE, AT_SERVICE, SERVICE = (
    BLOCKS
)
CALLS = {"call_1": {"order": 8, "cents": 14900}}


class Reader:
    """Follows the page in one namespace. It needs its own node, because the policy applies to every agent."""

    def __init__(self, node: DevNode, address: str) -> None:
        self.node, self.address = node, address
        self.names: dict[str, Any] = {"__name__": "page"}
        self.printed: list[str] = []
        self.names["print"] = lambda *parts: self.printed.append(" ".join(parts))

    def run(self, block: str) -> None:
        code = compile(
            block.replace("127.0.0.1:8000", self.address), "tools.md", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT
        )
        if awaitable := eval(code, self.names):
            asyncio.run(awaitable)

    def approve(self) -> None:
        assert self.printed[-1].startswith("Approve at http")
        self.node.approve(self.printed[-1].rpartition("/")[2])


@pytest.fixture(scope="module")
def served(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Reader]:
    with DevNode() as node, socket.create_server(("127.0.0.1", 0)) as listener, pytest.MonkeyPatch.context() as patch:
        program = Path(shutil.which(os.environ.get("AUTHRAI_BIN", "authrai")) or "").absolute()
        reader = Reader(node, f"127.0.0.1:{listener.getsockname()[1]}")
        page = PAGE.replace("127.0.0.1:8000", reader.address)
        folder = tmp_path_factory.mktemp("page")
        for title, text in re.findall(r'^```yaml title="(.+?)"\n(.*?)^```', page, re.M | re.S):
            (folder / title).write_text(text)

        (commands,) = re.findall(r"^```sh\n(.*?)^```", page, re.M | re.S)
        script = ["bash", "-ec", f'PATH="{program.parent}:$PATH"\n{commands}env']
        shown = subprocess.check_output(script, cwd=folder, env=os.environ | node.env, text=True)
        for name, value in re.findall(r"^(AUTHRAI_\w+)=(.*)", shown, re.MULTILINE):
            patch.setenv(name, value)
        reader.run(SERVICE)
        server = uvicorn.Server(uvicorn.Config(reader.names["app"], log_config=None))
        thread = threading.Thread(target=server.run, args=([listener],))
        thread.start()
        yield reader
        server.should_exit = True
        thread.join()


@pytest.fixture
def reader(served: Reader, monkeypatch: pytest.MonkeyPatch) -> Reader:
    """Every test but the first gets a new agent, because together they exceed the page's budget."""
    if "agent" in served.names:
        for name, value in served.node.agent_env("refunds.create").items():
            monkeypatch.setenv(name, value)
    served.run(GUARD)
    return served


def test_a_plain_call_is_paid_immediately_or_after_approval_or_not_at_all(reader: Reader) -> None:
    assert reader.names["refund"](7, 4900) == "Order 7 is refunded."
    reader.run(PLAIN)
    reader.approve()
    reader.run(PLAIN)
    assert reader.printed[-1] == "Order 8 is refunded."
    with pytest.raises(RateLimited):
        reader.names["refund"](9, 60000)


def test_the_tool_list_is_printed_as_shown(reader: Reader) -> None:
    reader.run(LIST)
    assert f"```text\n{reader.printed[-1]}\n```" in PAGE


def test_the_service_pays_a_large_refund_only_after_approval_even_without_the_guard(reader: Reader) -> None:
    reader.run(AT_SERVICE)
    assert reader.names["refund"](7, 4900) == '"Order 7 is refunded."'
    reader.run(PLAIN)
    reader.approve()
    reader.run(PLAIN)
    assert reader.printed[-1] == '"Order 8 is refunded."'

    shop = f"http://{reader.address}"
    auth = reader.names["agent"].auth("refunds.create", resource=shop)
    response = httpx2.post(f"{shop}/refunds", json=CALLS["call_1"], auth=auth, timeout=60)
    assert (response.status_code, response.json()["code"]) == (403, "approval_required")


def test_langchain_and_langgraph_pause_and_resume(reader: Reader) -> None:
    reader.names["model"] = tool_runs.scripted_chat_model(CALLS)
    reader.names["vendor_refund"] = StructuredTool.from_function(reader.names["refund"].__wrapped__)
    reader.names["search"] = StructuredTool.from_function(lambda: "", name="search", description="Searches.")
    invoke = LANGCHAIN[LANGCHAIN.index("config =") :]
    for start in (LANGCHAIN, LANGGRAPH + invoke, READY_MADE + invoke):
        reader.run(start)
        reader.approve()
        reader.run(RESUME)
        assert tool_runs.turn_of(reader.names["state"]).told == {"call_1": "Order 8 is refunded."}


def test_the_openai_agents_sdk_pauses_and_resumes(reader: Reader) -> None:
    reader.names["model"] = tool_runs.openai_agent(reader.names["refund"], CALLS, False).model
    reader.run(OPENAI)
    reader.approve()
    reader.run(WAKE)
    assert "Order 8 is refunded." in str(reader.names["result"].to_input_list())


def test_pydantic_ai_pauses_and_resumes(reader: Reader) -> None:
    reader.names["model"] = tool_runs.pydantic_agent(reader.names["refund"], CALLS).model
    reader.run(PYDANTIC)
    reader.approve()
    reader.run(WOKEN)
    assert "Order 8 is refunded." in str(reader.names["result"].all_messages())
