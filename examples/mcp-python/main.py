"""Registers the server and an agent, starts the server, and lets the agent call it."""

import asyncio
import os
import socket
import threading
from contextlib import ExitStack

import uvicorn
from authrai import Agent, AuthRAI
from server import files_server

from client import tidy_up

with ExitStack() as cleanup:
    listener = socket.create_server(("127.0.0.1", 0))
    port = listener.getsockname()[1]
    url = f"http://127.0.0.1:{port}/mcp"

    admin = AuthRAI.from_env()
    scopes = ["files.read", "files.write"]
    mcp = files_server(url)
    resource = admin.resources.create(
        identifier=url,
        name=f"Files on port {port}",
        scopes=[{"name": name} for name in scopes],
        tools=asyncio.run(mcp.tool_list()),
    )
    cleanup.callback(admin.resources.delete, resource.id)
    reader = admin.agents.create(name="reader", owner="mcp-example", allowed_scope=["files.read"])
    cleanup.callback(admin.agents.revoke, reader.id)

    server = uvicorn.Server(uvicorn.Config(mcp.streamable_http_app(), log_level="warning"))
    threading.Thread(target=server.run, args=([listener],), daemon=True).start()
    asyncio.run(tidy_up(Agent(os.environ["AUTHRAI_URL"], client_id=reader.id, client_secret=reader.secret_key), url))
