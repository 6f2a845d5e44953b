"""The gateway's problem document (RFC 9457), as a service writes it and an agent reads it.

A service decides each call with its caller's token, and rejects it with this document unless it is allowed. The agent's
guard turns the document into the error that it raises for its own decisions. So a call is decided and charged once.
"""

from __future__ import annotations

import json
import logging
from collections.abc import Mapping
from http import HTTPStatus
from typing import Any

from ._bearer import rejection_of
from .calls import DeniedCall, PendingCall, ThrottledCall
from .errors import (
    UNKNOWN_RESOURCE,
    AuthRAIError,
    ConfigurationError,
    Denied,
    InsufficientScope,
    InvalidRequest,
    InvalidToken,
    RateLimited,
    Unavailable,
)

log = logging.getLogger("authrai")


class Problem(Exception):
    """The response to a call that has not run. It repeats the message in each member that a common API client reads."""

    def __init__(
        self, status: int, code: str, detail: str, headers: Mapping[str, str] | None = None, **members: object
    ) -> None:
        super().__init__(detail)
        data = {**members, "code": code, "message": detail}
        error = {**data, "type": code, "root_cause": [{"type": code, "reason": detail}]}
        title = HTTPStatus(status).phrase

        self.status = status
        self.headers = headers
        self.body = json.dumps(
            {**data, "status": status, "title": title, "detail": detail, "error": error, "ok": False}
        )


class Held(AuthRAIError):
    """Stops a guarded function whose request a service held for approval. Its guard catches this."""


def problem_of(cause: DeniedCall | PendingCall | ThrottledCall | AuthRAIError) -> Problem:
    """Returns the response to a call that was not allowed, or could not be decided."""
    match cause:
        case DeniedCall(message):
            return Problem(403, "call_denied", message)
        case ThrottledCall(message, retry_after, remaining):
            return Problem(429, "call_throttled", message, {"Retry-After": str(retry_after)}, remaining=remaining)
        case PendingCall(id, url, expires_at):
            detail = (
                f"The request has not run, because a person must approve it at {url}. "
                "Once it is approved, send exactly the same request again."
            )
            expiry = expires_at.isoformat(timespec="seconds").replace("+00:00", "Z")
            return Problem(403, "approval_required", detail, approval_id=id, approval_url=url, expires_at=expiry)
        case InvalidRequest():
            return Problem(400, "invalid_arguments", cause.message)
        case _:
            return _undecided(cause)


def _undecided(error: AuthRAIError) -> Problem:
    if error.code == UNKNOWN_RESOURCE:
        log.error("Rejected a call: %s", error)
        detail = "The request has not run, because this service is not a registered resource. Its log has the fix."
        return Problem(503, "resource_not_registered", detail)

    status, message, headers = rejection_of(error)
    if isinstance(error, InvalidToken) and error.reason == "missing":
        return Problem(status, "missing_token", message, headers)
    if isinstance(error, InvalidToken | InsufficientScope):
        return Problem(status, error.code, message, headers)
    if error.code == RateLimited.code:
        return Problem(429, error.code, "The request has not run, because it exceeds a rate limit. Slow down.", headers)
    return Problem(
        503, "authrai_unavailable", "The request has not run, because no decision arrived. Try again.", headers
    )


# The class and code that a guard raises for each status and code. After any of these, the request has not run.
_ERRORS: dict[tuple[int, str], tuple[type[AuthRAIError], str]] = {
    (400, "invalid_arguments"): (InvalidRequest, "invalid_arguments"),
    (401, "invalid_token"): (Denied, "invalid_token"),
    (403, "approval_required"): (Held, "approval_required"),
    (403, "call_denied"): (Denied, "call_denied"),
    (403, "insufficient_scope"): (Denied, "insufficient_scope"),
    (429, "call_throttled"): (RateLimited, "policy_throttled"),
    (429, "rate_limited"): (RateLimited, "rate_limited"),
    (503, "authrai_unavailable"): (Unavailable, "unavailable"),
    (503, "resource_not_registered"): (ConfigurationError, UNKNOWN_RESOURCE),
}


def may_be_problem(response: Any) -> bool:
    """Returns whether to read the body of an httpx, httpx2 or requests response."""
    return bool(response.status_code >= 400 and response.headers.get("Content-Type", "").startswith("application/json"))


def error_in(response: Any) -> AuthRAIError | None:
    """Returns the error for a response that has been read, or `None` if it is one of the service's own."""
    try:
        body = response.json()
        kind, code = _ERRORS[response.status_code, body["code"]]
        detail = str(body["detail"])
    except (KeyError, TypeError, ValueError):
        return None

    seconds = response.headers.get("Retry-After", "")
    retry_after = float(seconds) if seconds.isdecimal() else None
    return kind(detail, code=code, status=response.status_code, retry_after=retry_after, body=body)
