"""Acts for a person with the MCP Python SDK or FastMCP, as described in test_browser_clients.py."""

import asyncio
import os
import sys
from urllib.parse import parse_qsl, urlparse

import httpx2
from mcp.client.auth import OAuthClientProvider
from mcp.client.client import Client
from mcp.client.streamable_http import streamable_http_client
from mcp.shared.auth import AuthorizationCodeResult, OAuthClientMetadata
from token_storage import InMemory

URL, DOCUMENT_URL = os.environ["MCP_URL"], os.environ.get("DOCUMENT_URL")


def with_sdk():
    """Returns the SDK's provider, and a function that calls the tool with it."""

    async def show(url):
        print(url)

    async def callback():
        return AuthorizationCodeResult(**dict(parse_qsl(urlparse(input()).query)))

    async def call():
        async with httpx2.AsyncClient(auth=auth) as http, Client(streamable_http_client(URL, http_client=http)) as mcp:
            return await mcp.call_tool("list_files")

    metadata = OAuthClientMetadata(client_name="Python SDK", redirect_uris=[os.environ["REDIRECT_URI"]])
    auth = OAuthClientProvider(URL, metadata, InMemory(), show, callback, client_metadata_url=DOCUMENT_URL)
    return auth, call


def with_fastmcp():
    """FastMCP opens the program in `BROWSER`, and listens for the redirect itself."""
    import fastmcp
    from fastmcp.client.auth import OAuth

    async def call():
        async with fastmcp.Client(URL, auth=auth) as mcp:
            return await mcp.call_tool("list_files")

    auth = OAuth(URL, client_metadata_url=DOCUMENT_URL)
    return auth, call


async def refuse(_):
    """Exits when the client tries to send the person to the browser again."""
    print("refused", flush=True)
    os._exit(0)


async def main():
    auth, call = {"sdk": with_sdk, "fastmcp": with_fastmcp}[sys.argv[1]]()
    print((await call()).content[0].text, auth.context.current_tokens.access_token)
    auth.context.redirect_handler = refuse
    # The SDK refreshes when it believes that its token has expired.
    auth.context.token_expiry_time = 1
    print((await call()).content[0].text, auth.context.current_tokens.access_token)
    while input() != "suspended":
        pass
    await call()


asyncio.run(main())
