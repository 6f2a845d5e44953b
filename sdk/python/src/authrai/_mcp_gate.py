"""Authorizes each HTTP request to an MCP server before the framework sees it, and each tool call before it runs.

A framework's token verifier sees only the token, and can only accept or reject it. It cannot require per-tool scopes or
report that verification is unavailable. So this middleware does the verification, and sends 403 and 503 itself. The
framework's verifier just picks up the result, and the framework sends 401 if there is none.

Calls are decided later, inside the framework, because only there are their arguments validated and converted.
"""

from __future__ import annotations

import dataclasses
import json
import logging
from collections.abc import Mapping
from contextvars import ContextVar
from typing import Any

from mcp.server.auth.routes import build_resource_metadata_url
from pydantic import AnyHttpUrl
from pydantic_core import to_jsonable_python
from starlette.requests import ClientDisconnect, Request
from starlette.responses import JSONResponse, Response
from starlette.types import ASGIApp, Message, Receive, Send
from starlette.types import Scope as Connection

from ._bearer import rejection_of, token_in
from ._json_form import as_declared, distinct
from ._scope import MAX_SCOPES, NO_SCOPE, NoScope, Scope, covers, scopes_of
from ._settings import variable, web_url
from .caller import Caller
from .errors import UNKNOWN_RESOURCE, AuthRAIError, ConfigurationError, InsufficientScope, InvalidRequest, InvalidToken
from .tools import Declaration
from .verifier import Verifier

# The MCP SDK's default limit.
_BODY_MAX_BYTES = 4 * 1024 * 1024
# The error codes of JSON-RPC 2.0, section 5.1.
_INVALID_REQUEST = -32600
_INVALID_PARAMS = -32602

log = logging.getLogger("authrai")

_admitted: ContextVar[Caller | None] = ContextVar("authrai_mcp_caller", default=None)


class Rules:
    """A server's requirements. See `authrai.mcp.ProtectedServer` for the arguments."""

    def __init__(
        self, verifier: Verifier, scope: Scope | NoScope, tool_scopes: Mapping[str, Scope | NoScope], issuer: str | None
    ) -> None:
        web_url(verifier.service, "The MCP verifier's service")
        self.verifier = verifier
        self.scope = list(scopes_of(scope))
        self.tool_scopes = {name: scopes_of(needed) or tuple(self.scope) for name, needed in tool_scopes.items()}
        if any("*" in name for needed in self.tool_scopes.values() for name in needed):
            raise ConfigurationError("A tool needs specific scopes. Remove * from tool_scopes.")

        # Many hosts ask for consent only once, so advertise every scope up front if they all fit in one token.
        every = sorted(set(self.scope).union(*self.tool_scopes.values()))
        self.advertised = every if len(every) <= MAX_SCOPES else self.scope
        self.issuer = web_url(issuer or variable("AUTHRAI_ISSUER") or verifier.urls[0], "The issuer").geturl()

    def admitted(self) -> dict[str, Any] | None:
        """Returns the fields for the framework's `AccessToken` if the gate admitted the current request."""
        if (caller := _admitted.get()) is None:
            return None

        return {
            "token": caller.token.text,
            "client_id": caller.agent_id,
            # The framework compares strings, and does not know that `files.*` covers `files.read`.
            "scopes": sorted({*caller.scope, *self.scope}),
            "resource": caller.target_service,
            "subject": caller.subject or caller.agent_id,
            "expires_at": int(caller.expires_at.timestamp()),
            "claims": to_jsonable_python(dataclasses.asdict(caller)),
        }

    def declaration(self, tool: str, description: str | None, schema: Mapping[str, Any]) -> Declaration:
        """Describes a tool that is listed in `tool_scopes`."""
        return Declaration(self.verifier.service, tool, self.tool_scopes[tool], description, schema)

    async def rejection(self, tool: str, arguments: Mapping[str, Any], schema: Mapping[str, Any]) -> str | None:
        """Decides a call. Returns `None` if the tool may run, and otherwise the text of the error result.

        `schema` is the tool's JSON schema, or empty if the arguments are already validated.
        """
        if tool not in self.tool_scopes:
            return _unlisted(tool)

        caller = _admitted.get()
        try:
            decision = await self.verifier.adecide(
                caller.token if caller else None,
                self.tool_scopes[tool] or NO_SCOPE,
                tool,
                as_declared(schema, arguments),
            )
        except (InsufficientScope, InvalidRequest, InvalidToken) as error:
            return f"The call has not run. {error.message}"
        except AuthRAIError as error:
            log.error("Did not run %s, because the call could not be decided: %s", tool, error)
            if error.code == UNKNOWN_RESOURCE:
                return f"The call has not run. {error.message}"
            # Other causes include node URLs, so they go only to the log.
            return "The call has not run, because it cannot be authorized right now. Try again later."

        return None if decision.decision == "allowed" else decision.text


class Gate:
    """ASGI middleware that must wrap the framework's authentication."""

    def __init__(self, app: ASGIApp, rules: Rules) -> None:
        self._app = app
        self._rules = rules

    async def __call__(self, connection: Connection, receive: Receive, send: Send) -> None:
        try:
            caller = await self._caller(connection)
            if caller:
                self._require(caller, ())
            if caller and connection["method"] == "POST":
                receive = await self._inspect(caller, Request(connection, receive))
        except _Rejected as rejected:
            return await rejected.response(connection, receive, send)
        except ClientDisconnect:
            return

        outer = _admitted.set(caller)
        try:
            await self._app(connection, receive, send)
        finally:
            _admitted.reset(outer)

    async def _caller(self, connection: Connection) -> Caller | None:
        if connection["type"] != "http":
            return None

        try:
            caller = await self._rules.verifier.averify(token_in(connection), NO_SCOPE)
        except InvalidToken:
            return None
        except AuthRAIError as error:
            # A 401 would make the host discard its tokens and ask the person to sign in again.
            status, message, headers = rejection_of(error)
            body = {"error": "temporarily_unavailable", "error_description": message}
            raise _Rejected(JSONResponse(body, status, headers)) from None

        # MCP accepts only tokens issued for this server (RFC 8707), which excludes tokens for any resource.
        return caller if caller.target_service == self._rules.verifier.service else None

    async def _inspect(self, caller: Caller, request: Request) -> Receive:
        """Checks each tool call in the body, and returns a channel that replays the body to the framework."""
        body = bytearray()
        async for chunk in request.stream():
            body += chunk
            if len(body) > _BODY_MAX_BYTES:
                raise _rpc_error(413, None, _INVALID_REQUEST, "The request exceeds the 4 MiB limit.")
        for message in _messages_in(body):
            if isinstance(message, dict) and message.get("method") == "tools/call":
                self._require(caller, self._scope_of(message))
        unread: list[Message] = [{"type": "http.request", "body": bytes(body)}]

        async def receive() -> Message:
            return unread.pop() if unread else await request.receive()

        return receive

    def _scope_of(self, call: dict[str, Any]) -> tuple[str, ...]:
        name = call["params"].get("name") if isinstance(call.get("params"), dict) else None
        if not isinstance(name, str) or name not in self._rules.tool_scopes:
            # More consent would not help, so return an MCP error instead of a challenge.
            raise _rpc_error(200, call.get("id"), _INVALID_PARAMS, _unlisted(name))
        return self._rules.tool_scopes[name]

    def _require(self, caller: Caller, scope: tuple[str, ...]) -> None:
        """Responds with a challenge that prompts the host to request more scopes (RFC 6750, section 3.1)."""
        # Only a tool call can wait for an approval, so the server's own scopes must be held outright.
        needed = [*self._rules.scope, *(name for name in scope if name not in caller.on_approval)]
        if missing := [name for name in needed if not covers(caller.scope, name)]:
            # Some hosts request exactly the scopes in the challenge, so include the ones they already have.
            wanted = " ".join(sorted({*caller.scope, *caller.on_approval, *missing}))
            metadata = build_resource_metadata_url(AnyHttpUrl(self._rules.verifier.service))
            challenge = f'Bearer error="insufficient_scope", scope="{wanted}", resource_metadata="{metadata}"'
            body = {"error": "insufficient_scope", "error_description": f"Request a token with {wanted}."}
            raise _Rejected(JSONResponse(body, 403, {"WWW-Authenticate": challenge}))


class _Rejected(Exception):
    def __init__(self, response: Response) -> None:
        self.response = response


def _unlisted(tool: object) -> str:
    return f"Unknown tool: {tool!a:.100}. Only tools listed in the server's tool_scopes can be called."


def _messages_in(body: bytearray) -> list[object]:
    """Rejects an invalid or ambiguous body, because the framework's parser might find a tool call in it."""
    try:
        messages = json.loads(body.decode(), object_pairs_hook=distinct) if body else []
    except (RecursionError, ValueError):
        raise _rpc_error(400, None, _INVALID_REQUEST, "The body must be JSON without duplicate keys.") from None
    return messages if isinstance(messages, list) else [messages]


def _rpc_error(status: int, id: object, code: int, message: str) -> _Rejected:
    body = {
        "jsonrpc": "2.0",
        "id": id if isinstance(id, int | str) else None,
        "error": {"code": code, "message": message},
    }
    return _Rejected(Response(json.dumps(body), status, media_type="application/json"))
