"""Calls tools with the installed version of the MCP Python SDK, as described in gateway/test_sdk_clients.py."""

import asyncio
import contextlib
import json
import os
from importlib.metadata import version

import mcp
from mcp.client.streamable_http import streamable_http_client

URL, HEADERS = os.environ["MCP_URL"], {"Authorization": f"Bearer {os.environ['TOKEN']}"}


@contextlib.asynccontextmanager
async def version_1():
    import httpx

    async with (
        httpx.AsyncClient(headers=HEADERS, timeout=None) as http,
        streamable_http_client(URL, http_client=http) as (read, write, _),
        mcp.ClientSession(read, write) as client,
    ):
        yield client, (await client.initialize()).protocolVersion


@contextlib.asynccontextmanager
async def version_2():
    import httpx2

    async with (
        httpx2.AsyncClient(headers=HEADERS, timeout=None) as http,
        mcp.Client(streamable_http_client(URL, http_client=http)) as client,
    ):
        yield client, client.protocol_version


async def main():
    connect = version_1 if version("mcp").startswith("1.") else version_2
    async with connect() as (client, protocol):
        print("connected", protocol, *(tool.name for tool in (await client.list_tools()).tools))
        while line := await asyncio.to_thread(input):
            result = await client.call_tool(*json.loads(line))
            print("result", result.model_dump_json(by_alias=True))
    print("closed")


asyncio.run(main())
