"""The SDK's errors. Each one names the cause and the fix, and none contains a secret."""

from __future__ import annotations

from collections.abc import Mapping
from datetime import datetime, timedelta, timezone
from typing import Any

UNKNOWN_RESOURCE = "unknown_resource"
"""The code of the `ConfigurationError` for a call whose resource is not registered."""


class AuthRAIError(Exception):
    """Base class for all AuthRAI errors raised by the SDK.

    Attributes:
        message: What happened, and what to do.
        code: A stable error code. `authrai explain CODE` describes the API's codes.
        status: The HTTP status, or `None` if no node responded.
        request_id: The request's id in the node's log.
        retry_after: The number of seconds to wait before retrying, if the node specified one.
        body: The full response body, with fields such as `errors` or `policy_id`.
    """

    code: str = "unexpected_response"
    status: int | None = None

    def __init__(
        self,
        message: str,
        *,
        code: str | None = None,
        status: int | None = None,
        request_id: str | None = None,
        retry_after: float | None = None,
        body: Mapping[str, Any] | None = None,
    ) -> None:
        super().__init__(message)
        self.message = message
        self.code = code or self.code
        self.status = status or self.status
        self.request_id = request_id
        self.retry_after = retry_after
        self.body = body or {}

    def __str__(self) -> str:
        return f"{self.message} ({self.code}, {self.request_id})" if self.request_id else self.message

    def __reduce__(self) -> tuple[Any, ...]:
        # The default calls the constructor with only the message, which some subclasses do not accept.
        return type(self).__new__, (type(self), *self.args), self.__dict__


class ConfigurationError(AuthRAIError, ValueError):
    """A setting is missing, invalid or unsafe, or a call's resource is not registered. Retrying will not help."""

    code = "configuration"


class Unavailable(AuthRAIError):
    """No node responded before the deadline. The token's validity, or the write's outcome, is unknown."""

    code = "unavailable"
    status = 503


class Denied(AuthRAIError):
    """A token or a call was denied because of a policy, the agent's scopes or status, or a failed approval."""


class ApprovalRequired(AuthRAIError):
    """A person must approve the request. Once they have decided, retry with `approval_id`.

    Attributes:
        approval_id: The id of the pending approval.
        approval_url: The page where a person approves or denies the request. The link itself grants no access.
        expires_at: When the approval request expires.
    """

    code = "approval_pending"

    def __init__(self, message: str, *, approval_id: str, approval_url: str, expires_at: datetime, **rest: Any) -> None:
        super().__init__(message, **rest)
        self.approval_id = approval_id
        self.approval_url = approval_url
        self.expires_at = expires_at


class RateLimited(AuthRAIError):
    """A rate limit or a budget was reached, and will not reset in time. `retry_after` says how long to wait."""

    code = "rate_limited"
    status = 429


class InvalidToken(AuthRAIError):
    """The caller's token is missing or not valid for this service. Respond with 401.

    Attributes:
        reason: `missing`, or the reason that verification failed, such as `revoked` or `wrong_target`.
    """

    code = "invalid_token"
    status = 401

    def __init__(self, message: str, *, reason: str, **rest: Any) -> None:
        super().__init__(message, **rest)
        self.reason = reason


class InsufficientScope(AuthRAIError):
    """The caller's token is valid but lacks a required scope. Respond with 403.

    Attributes:
        scope: All scopes required for the call.
    """

    code = "insufficient_scope"
    status = 403

    def __init__(self, message: str, *, scope: tuple[str, ...], **rest: Any) -> None:
        super().__init__(message, **rest)
        self.scope = scope


class InvalidSignature(AuthRAIError):
    """A webhook request is forged, modified or too old. Respond with 400."""

    code = "invalid_signature"
    status = 400


class InvalidRequest(AuthRAIError):
    """The request is invalid (400, 413, 415, 422). The message names each invalid field."""


class AuthenticationError(AuthRAIError):
    """The node rejected the API key or the agent's credentials (401)."""


class PlanLimitReached(AuthRAIError):
    """The request would exceed a limit of the organization's plan (402)."""


class PermissionDenied(AuthRAIError):
    """The key is valid but is not allowed to do this (403)."""


class NotFound(AuthRAIError):
    """The object does not exist or is not visible to this key, or the route is unknown (404)."""


class Conflict(AuthRAIError):
    """The request conflicts with the object's current state (409)."""


class ServerError(AuthRAIError):
    """AuthRAI or an upstream server failed (500, 502)."""


_BY_STATUS: dict[int, type[AuthRAIError]] = {
    400: InvalidRequest,
    401: AuthenticationError,
    402: PlanLimitReached,
    403: PermissionDenied,
    404: NotFound,
    408: Unavailable,
    409: Conflict,
    413: InvalidRequest,
    415: InvalidRequest,
    422: InvalidRequest,
    429: RateLimited,
    500: ServerError,
    502: ServerError,
    503: Unavailable,
}
_DENYING_CODES = (
    "approval_consumed",
    "approval_denied",
    "approval_expired",
    "approval_stale",
    "policy_denied",
    "subject_token_rejected",
)
_DENYING_OAUTH_ERRORS = ("access_denied", "expired_token", "invalid_grant", "invalid_scope", "unauthorized_client")


def error_of(status: int, body: Mapping[str, Any], retry_after: float | None = None) -> AuthRAIError:
    """Converts a problem document (RFC 9457) or an OAuth error (RFC 6749, section 5.2) to an exception."""
    facts: dict[str, Any] = {
        "code": body.get("code"),
        "status": status,
        "request_id": body.get("request_id"),
        "retry_after": retry_after or body.get("interval"),
        "body": body,
    }

    if body.get("error") == "authorization_pending":
        return ApprovalRequired(
            f"A person must approve this request at {body['approval_url']}",
            approval_id=body["approval_id"],
            approval_url=body["approval_url"],
            expires_at=datetime.now(timezone.utc) + timedelta(seconds=body["approval_expires_in"]),
            **facts,
        )

    message = str(body.get("detail") or body.get("error_description"))
    fields = [f"{error['field']} {error['message']}." for error in body.get("errors", ())]
    return _kind_of(status, body)(" ".join([message, *(field for field in fields if field not in message)]), **facts)


def _kind_of(status: int, body: Mapping[str, Any]) -> type[AuthRAIError]:
    # OAuth reports a plan's limit as `access_denied`.
    if body.get("code") == "plan_limit_reached":
        return PlanLimitReached
    # Only the developer can register the resource, so this must not reach a model as an ordinary denial.
    if body.get("code") == UNKNOWN_RESOURCE:
        return ConfigurationError
    is_denial = body.get("code") in _DENYING_CODES or body.get("error") in _DENYING_OAUTH_ERRORS
    return Denied if is_denial else _BY_STATUS.get(status, AuthRAIError)
