"""Protects an entire ASGI application, such as a Starlette, FastAPI, Quart or Django app."""

from __future__ import annotations

import json
from collections.abc import Awaitable, Callable, Collection, MutableMapping
from typing import Any

from ._bearer import Rejection, rejection_of, token_in
from ._scope import NO_SCOPE, NoScope, Scope, scopes_of
from .errors import AuthRAIError, ConfigurationError
from .verifier import Verifier

Message = MutableMapping[str, Any]
Receive = Callable[[], Awaitable[Message]]
Send = Callable[[Message], Awaitable[None]]


class RequireToken:
    """Middleware that passes only requests with a valid token, and rejects the rest with 401, 403 or 503.

    The `Caller` is available as `request.state.caller`, that is, `scope["state"]["caller"]`. A WebSocket is verified
    once, before the handshake, so revoking the token does not close it.

        app.add_middleware(RequireToken, verifier=verifier, scope="reports.read", public=["/healthz"])

    Args:
        scope: The scopes required for every request.
        public: Exact paths that need no token. Add any CORS middleware outside this one.
    """

    def __init__(
        self,
        app: Callable[[Any, Any, Any], Awaitable[None]],
        verifier: Verifier,
        scope: Scope | NoScope,
        public: Collection[str] = (),
    ) -> None:
        if isinstance(public, str):
            raise ConfigurationError('public must be a list of paths, such as ["/healthz"].')
        self._app = app
        self._verifier = verifier
        self._scope: Scope | NoScope = " ".join(scopes_of(scope)) or NO_SCOPE
        self._public = frozenset(public)

    async def __call__(self, scope: Message, receive: Receive, send: Send) -> None:
        if scope["type"] != "lifespan" and scope["path"] not in self._public:
            try:
                caller = await self._verifier.averify(token_in(scope), self._scope)
            except AuthRAIError as error:
                return await _reject(scope, send, rejection_of(error))
            scope["state"] = {**scope.get("state", {}), "caller": caller}
        await self._app(scope, receive, send)


async def _reject(scope: Message, send: Send, rejection: Rejection) -> None:
    kind = "http.response" if scope["type"] == "http" else "websocket.http.response"
    if scope["type"] != "http" and kind not in (scope.get("extensions") or {}):
        # This server can only reject a handshake with a plain 403.
        return await send({"type": "websocket.close", "code": 1008})

    body = json.dumps({"detail": rejection.message}).encode()
    headers = {"Content-Type": "application/json", "Content-Length": str(len(body)), **rejection.headers}
    encoded = [(name.lower().encode(), value.encode()) for name, value in headers.items()]
    await send({"type": f"{kind}.start", "status": rejection.status, "headers": encoded})
    await send({"type": f"{kind}.body", "body": body})
