"""A support agent whose refunds are governed by a policy."""

import time
from collections.abc import Callable
from typing import Any

import httpx2
from authrai import Agent
from authrai.auth import Auth
from authrai.langchain import GuardMiddleware
from langchain.agents import create_agent
from langchain_core.language_models import BaseChatModel
from langgraph.checkpoint.memory import InMemorySaver


def refund_tool(agent: Agent, shop: str) -> Callable[..., str]:
    """Returns the tool for the shop with this URL. Its guard pauses the run if the shop holds a refund."""

    @agent.guard("refunds.create", resource=shop, decided_by="service")
    def refund(order: int, cents: int, *, auth: Auth) -> str:
        """Refunds this many cents of an order."""
        return httpx2.post(f"{shop}/refunds", json={"order": order, "cents": cents}, auth=auth, timeout=60).text

    return refund


def support(refund: Callable[..., str], model: BaseChatModel | str, request: str) -> str:
    """Handles one customer request, and returns the model's reply."""
    graph: Any = create_agent(model, [refund], middleware=[GuardMiddleware()], checkpointer=InMemorySaver())
    config = {"configurable": {"thread_id": "1"}}
    state = graph.invoke({"messages": request}, config)
    shown: set[str] = set()
    # With a persistent checkpointer, this process could exit here, and a webhook could resume the run in another one.
    while "__interrupt__" in state:
        for url in {paused.value["approval_url"] for paused in state["__interrupt__"]} - shown:
            print(f"A refund is waiting for your approval at {url}", flush=True)
            shown.add(url)
        time.sleep(1)
        state = graph.invoke(None, config)
    return str(state["messages"][-1].text)
