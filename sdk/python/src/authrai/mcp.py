"""Protects a server of the MCP Python SDK. It needs the extra `authrai[mcp]`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

from mcp.server.auth.provider import AccessToken
from mcp.server.auth.settings import AuthSettings
from mcp.server.mcpserver import MCPServer
from pydantic import Field
from starlette.applications import Starlette

from ._mcp_gate import Gate, Rules
from ._scope import NoScope, Scope
from .verifier import Verifier

__all__ = ["ProtectedServer"]


class ProtectedServer(MCPServer[Any]):
    """An `MCPServer` that verifies every HTTP request, and publishes its metadata (RFC 9728).

    It answers 401 without a valid token, 403 with a challenge if a scope is missing, and 503 if no node can tell. In a
    tool, the SDK's `get_access_token()` has the agent as `client_id`, the one for whom it acts as `subject`, and the
    fields of `Caller` as `claims`. The transport stdio has no tokens, and is not protected.

    Args:
        verifier: Its `service` is the public URL of the MCP endpoint.
        scope: The scopes that every request needs. They alone protect resources, prompts and the list of tools.
        tool_scopes: The further scopes of each tool, by its name. **A tool that is absent cannot be called.** Hosts
            ask for all of them at the first consent.
        issuer: Where hosts get their tokens. By default it is AUTHRAI_ISSUER, or else the verifier's first URL.
        options: Those of `MCPServer`.

    Raises:
        ConfigurationError: The service is no URL, or a scope is malformed.
    """

    def __init__(
        self,
        name: str,
        verifier: Verifier,
        *,
        scope: Scope | NoScope,
        tool_scopes: Mapping[str, Scope | NoScope],
        issuer: str | None = None,
        **options: Any,
    ) -> None:
        self._rules = Rules(verifier, scope, tool_scopes, issuer)
        settings = {
            "issuer_url": self._rules.issuer,
            "resource_server_url": verifier.service,
            "required_scopes": self._rules.scope,
            "scopes_supported": self._rules.advertised,
            "validate_token_resource": True,
        }
        auth = AuthSettings.model_validate(settings)
        super().__init__(name, auth=auth, token_verifier=_TokenVerifier(self._rules), **options)

    def streamable_http_app(self, **options: Any) -> Starlette:
        """Returns the ASGI application, as `MCPServer` does."""
        return self._gated(super().streamable_http_app(**options))

    def sse_app(self, **options: Any) -> Starlette:
        """Returns the ASGI application of the older transport, as `MCPServer` does."""
        return self._gated(super().sse_app(**options))

    def _gated(self, app: Starlette) -> Starlette:
        app.add_middleware(Gate, self._rules)
        return app


class _AccessToken(AccessToken):
    token: str = Field(repr=False)


class _TokenVerifier:
    def __init__(self, rules: Rules) -> None:
        self._rules = rules

    async def verify_token(self, token: str) -> AccessToken | None:
        fields = self._rules.admitted()
        return _AccessToken(**fields) if fields else None
