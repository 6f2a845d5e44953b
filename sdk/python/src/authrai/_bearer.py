"""Extracts the bearer token from a request, and builds a service's error responses (RFC 6750)."""

from __future__ import annotations

import logging
import math
from collections.abc import Mapping
from typing import Any, NamedTuple

from . import _trace
from .errors import AuthRAIError, InsufficientScope, InvalidToken

log = logging.getLogger("authrai")


def bearer_token(authorization: str | None) -> str:
    """Returns the token in an `Authorization` header, or an empty string, which a verifier reports as `missing`."""
    scheme, _, token = (authorization or "").partition(" ")
    return token.strip(" ") if scheme.lower() == "bearer" else ""


def token_in(connection: Mapping[str, Any]) -> str:
    """Returns the bearer token from an ASGI scope, and records its trace context for outgoing requests.

    Multiple `Authorization` headers count as a malformed token, because a proxy may have read a different one.
    """
    authorizations = []
    trace = None
    for name, value in connection["headers"]:
        if name == b"authorization":
            authorizations.append(value)
        elif name == b"traceparent":
            trace = value.decode("latin-1")
    _trace.received.set(trace)
    return bearer_token(b",".join(authorizations).decode("latin-1"))


class Rejection(NamedTuple):
    """The response that a service sends when it rejects a caller."""

    status: int
    message: str
    headers: dict[str, str]


def rejection_of(error: AuthRAIError) -> Rejection:
    """Returns 401 or 403 with a challenge (section 3), and 503 for every error that is not the caller's fault."""
    if isinstance(error, InvalidToken):
        # A request without a token gets no error code (section 3.1).
        cause = "" if error.reason == "missing" else f' error="invalid_token", error_description="{error.reason}"'
        return Rejection(401, error.message, {"WWW-Authenticate": f"Bearer{cause}"})
    if isinstance(error, InsufficientScope):
        challenge = f'Bearer error="insufficient_scope", scope="{" ".join(error.scope)}"'
        return Rejection(403, error.message, {"WWW-Authenticate": challenge})

    # The cause includes node URLs, so it goes only to the log.
    log.error("Rejected a request because its token could not be verified: %s", error)
    seconds = str(math.ceil(error.retry_after or 1))
    return Rejection(503, "The token cannot be verified now. Try again.", {"Retry-After": seconds})
