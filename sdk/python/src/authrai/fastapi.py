"""The dependency returned by `Verifier.require`. Requires the `authrai[fastapi]` extra."""

# FastAPI reads the annotations of `__call__` at runtime, so this module does not defer them.

from collections.abc import Mapping
from typing import Any, Protocol

from fastapi import HTTPException, params
from fastapi.openapi.models import HTTPBearer
from fastapi.requests import HTTPConnection
from fastapi.security.base import SecurityBase

from ._bearer import rejection_of, token_in
from ._route_arguments import arguments_of
from ._scope import NO_SCOPE, NoScope, Scope, scopes_of
from .caller import Caller
from .details import CALL_ID_HEADER
from .errors import AuthRAIError, ConfigurationError, InvalidToken


class _Verifier(Protocol):
    """The part of `Verifier` that a requirement calls."""

    async def averify(self, token: str, scope: Scope | NoScope) -> Caller: ...

    async def aconsume_call(
        self, headers: Mapping[str, str], scope: Scope | NoScope, tool: str, arguments: Mapping[str, Any]
    ) -> Caller: ...


class Requirement(SecurityBase, params.Depends):
    """Provides the `Caller` to a route, and marks the route as requiring a bearer token in the OpenAPI document.

    It also works if you forget `Depends`. Otherwise, FastAPI would parse the `Caller` from the request body.
    """

    __eq__ = object.__eq__
    __hash__ = object.__hash__
    __repr__ = object.__repr__

    def __init__(self, verifier: _Verifier, scope: Scope | NoScope, consume: str | None) -> None:
        if consume is not None and not (isinstance(consume, str) and consume):
            raise ConfigurationError('consume must be the name of the guarded tool, such as consume="refund".')
        params.Depends.__init__(self, self)
        self.model = HTTPBearer(description="An AuthRAI token for this service.")
        self.scheme_name = "AuthRAI"
        self._verifier = verifier
        self._scope: Scope | NoScope = " ".join(scopes_of(scope)) or NO_SCOPE
        self._consume = consume

    async def __call__(self, connection: HTTPConnection) -> Caller:
        token = token_in(connection.scope)
        try:
            if self._consume is None or not token:
                return await self._verifier.averify(token, self._scope)
            headers = {"Authorization": f"Bearer {token}", CALL_ID_HEADER: connection.headers.get(CALL_ID_HEADER, "")}
            return await self._consume_any(headers, self._consume, await arguments_of(connection, Requirement))
        except ConfigurationError:
            raise
        except AuthRAIError as error:
            raise HTTPException(*rejection_of(error)) from None

    async def _consume_any(self, headers: dict[str, str], tool: str, candidates: list[dict[str, Any]]) -> Caller:
        """Tries each interpretation of the request. A mismatch does not consume the token."""
        mismatches = []
        for arguments in candidates:
            try:
                return await self._verifier.aconsume_call(headers, self._scope, tool, arguments)
            except InvalidToken as error:
                if error.reason != "wrong_details":
                    raise
                mismatches.append(error)
        raise mismatches[0]
