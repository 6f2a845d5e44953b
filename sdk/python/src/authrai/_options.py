"""The options of a token request, shared by `Agent` and its guards."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypedDict

from .errors import ApprovalRequired

OnApproval = Callable[[ApprovalRequired], object]
"""Notifies a person of a pending approval. Runs in the waiting thread or task; async callers await its result."""


class TokenOptions(TypedDict, total=False):
    """Keyword arguments accepted by every method that requests a token."""

    resource: str | None
    """The identifier of the token's resource, never its name. If omitted, every resource accepts the token."""
    ttl: int | None
    """The token's lifetime in seconds. Defaults to 300."""
    intent: str | None
    """The purpose of the token. Reviewers see it, and it is recorded permanently in the audit log."""
    wait: bool
    """Whether to wait for approval (the default). If false, a pending approval raises `ApprovalRequired`."""
    approval_id: str | None
    """The approval from an earlier attempt. If it has expired, the call raises `Denied` instead of asking again."""
    on_approval: OnApproval | None
    """Overrides the agent's `on_approval` for this call."""
