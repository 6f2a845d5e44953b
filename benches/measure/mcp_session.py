"""An MCP session at the gateway, in the last protocol version that has sessions."""

from __future__ import annotations

import http.client
import json
from contextlib import closing

import wrk

VERSION = "2025-11-25"
#: Enough for a server to start on a busy machine.
TIMEOUT_S = 60


class McpSession:
    """A session whose handshake is complete."""

    def __init__(self, port: int, path: str, token: str) -> None:
        self._port = port
        self._path = path
        self._token = token
        self._headers = {"Accept": "application/json, text/event-stream", "MCP-Protocol-Version": VERSION}

        params = {"protocolVersion": VERSION, "capabilities": {}, "clientInfo": {"name": "bench", "version": "1"}}
        self._exchange("POST", {"method": "initialize", "params": params, "id": 0})
        self._exchange("POST", {"method": "notifications/initialized"})

    def call(self, tool: str, arguments: object) -> str:
        """Calls a tool, and returns the response body."""
        return self._exchange("POST", _call(tool, arguments))

    def start_call(self, tool: str, arguments: object) -> http.client.HTTPConnection:
        """Sends a tool call without waiting for its response."""
        return self._send("POST", _call(tool, arguments))

    def encode_call(self, tool: str, arguments: object) -> bytes:
        """Returns a tool call for `wrk`, which gives each copy its own JSON-RPC ID."""
        return wrk.post(self._path, {"jsonrpc": "2.0", **_call(tool, arguments)}, self._token, self._headers)

    def close(self) -> None:
        """Ends the session."""
        self._exchange("DELETE", None)

    def _send(self, method: str, message: dict[str, object] | None) -> http.client.HTTPConnection:
        headers = {**self._headers, "Authorization": f"Bearer {self._token}", "Content-Type": "application/json"}
        body = json.dumps({"jsonrpc": "2.0", **message}) if message else None
        connection = http.client.HTTPConnection("127.0.0.1", self._port, timeout=TIMEOUT_S)
        connection.request(method, self._path, body, headers)
        return connection

    def _exchange(self, method: str, message: dict[str, object] | None) -> str:
        with closing(self._send(method, message)) as connection:
            response = connection.getresponse()
            body = response.read().decode()

        if response.status >= 400:
            raise RuntimeError(f"{method} {self._path}: {response.status} {body}")
        if session := response.headers["Mcp-Session-Id"]:
            self._headers["Mcp-Session-Id"] = session
        return body


def _call(tool: str, arguments: object) -> dict[str, object]:
    return {"method": "tools/call", "params": {"name": tool, "arguments": arguments}, "id": wrk.UNIQUE}
