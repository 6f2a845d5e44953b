"""Exchanges that span multiple requests or chunks: pagination, downloads, the audit stream and approvals.

They run on the SDK's loop and return plain JSON, so that building models does not block other callers.
"""

from __future__ import annotations

import asyncio
import json
import logging
import random
import time
import uuid
from collections.abc import AsyncGenerator, Mapping
from contextlib import aclosing
from dataclasses import replace
from typing import Any

import httpx2

from .._generated.models import PendingApproval
from .._transport import Call, Transport, body_of, json_of
from ..errors import ApprovalRequired, RateLimited, ServerError, Unavailable
from .model import parse

# The maximum delay before reconnecting a stream, in seconds.
RECONNECT_PAUSE = 0.2


async def pages(transport: Transport, call: Call) -> AsyncGenerator[dict[str, Any], None]:
    """Yields each page of a list. Only the cursor signals the end, because a filtered page may be empty."""
    while True:
        page = json_of(await transport.request(call))
        yield page
        if (cursor := page.get("next_starting_after")) is None:
            return
        call = replace(call, query={**call.query, "starting_after": cursor, "offset": None})


async def download(transport: Transport, call: Call) -> AsyncGenerator[Any, None]:
    """Yields the response headers, then the chunks of the body."""
    response = await transport.request(call, stream=True)
    async with aclosing(response), aclosing(body_of(response)) as pieces:
        yield response.headers
        async for piece in pieces:
            yield piece


async def events(transport: Transport, call: Call, names: dict[str, str]) -> AsyncGenerator[Any, None]:
    """Yields `True` once the stream has a position, then each event. The stream can resume on any node.

    The contents of `names` are replaced whenever the node sends names ahead of a group of events.
    """
    position: str | None = None
    while True:
        resumed = call if position is None else replace(call, headers={**call.headers, "Last-Event-ID": position})
        async with aclosing(_messages(await transport.request(resumed, stream=True))) as messages:
            async for message in messages:
                if message.get("event") == "problem":
                    problem = json.loads(message["data"])
                    remedy = f"Run `authrai explain {problem['code']}`."
                    raise ServerError(f"{problem['detail']} {remedy}", code=problem["code"])
                if message.get("event") == "names":
                    names.clear()
                    names.update(json.loads(message["data"]))
                elif "id" in message:
                    position = message["id"]
                    yield json.loads(message["data"])
                elif position is None and message.get("", "").startswith("after "):
                    position = message[""].removeprefix("after ")
                    yield True

        await asyncio.sleep(random.uniform(RECONNECT_PAUSE / 2, RECONNECT_PAUSE))


async def _messages(response: httpx2.Response) -> AsyncGenerator[Mapping[str, str], None]:
    """Yields the fields of each complete server-sent event until the connection closes or fails.

    Comments appear under the empty field name. httpx2's parser drops them, but the first one carries the position.
    """
    rest = b""
    try:
        async with aclosing(body_of(response)) as pieces:
            async for piece in pieces:
                *whole, rest = (rest + piece).split(b"\n\n")
                for message in whole:
                    fields = (line.partition(":") for line in message.decode().split("\n"))
                    yield {name: value.removeprefix(" ") for name, _, value in fields}
    except Unavailable:
        return


async def issue(transport: Transport, call: Call, wait: bool) -> dict[str, Any]:
    """Returns an issued token. While approval is pending, raises or polls with the same idempotency key."""
    call = replace(call, headers={"Idempotency-Key": str(uuid.uuid4()), **call.headers})
    try:
        return await _issue_once(transport, call)
    except ApprovalRequired as error:
        if not wait:
            raise
        pending = error

    logging.getLogger("authrai").warning("%s", pending.message)
    while True:
        await asyncio.sleep(pending.retry_after or 1)
        try:
            return await _issue_once(transport, call)
        except ApprovalRequired as error:
            if error.approval_id != pending.approval_id:
                # The first approval ended between polls. Passing its id makes the node report why.
                call = replace(call, json={**call.json, "approval_id": pending.approval_id})
        except (RateLimited, Unavailable):
            if time.time() > pending.expires_at.timestamp():
                raise


async def _issue_once(transport: Transport, call: Call) -> dict[str, Any]:
    response = await transport.request(call)
    if response.status_code != 202:
        return json_of(response)

    pending = parse(PendingApproval, json_of(response))
    raise ApprovalRequired(
        f"A person must approve this request at {pending.approval_url}",
        approval_id=pending.approval_id,
        approval_url=pending.approval_url,
        expires_at=pending.expires_at,
        status=202,
        request_id=response.headers.get("X-Request-Id"),
        retry_after=float(response.headers.get("Retry-After", 1)),
    )
