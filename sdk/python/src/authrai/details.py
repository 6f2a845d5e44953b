"""Describes one tool call as `authorization_details` (RFC 9396), in the same way for the agent and the service."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from decimal import Decimal
from typing import Any

Details = Sequence[Mapping[str, Any]]
"""The one action that a token allows: objects with a `type` each, of at most 2 KiB and 8 levels together."""

CALL_ID_HEADER = "AuthRAI-Call-Id"
"""The header in which the id of a tool call reaches the service."""


def tool_details(type: str, arguments: Mapping[str, Any], call_id: str | None = None) -> list[dict[str, Any]]:
    """Returns `[{"type": …, "arguments": {…}, "call_id": …}]`. The id makes an approval count for this call alone.

    Models, dates, enums and the like take the JSON form that Pydantic gives them. AuthRAI accepts only integers below
    2^53 as numbers, so every other number becomes the text that JavaScript prints for it: 5.0 is 5, and 0.10 is "0.1".

    Raises:
        ValueError: An argument has no JSON form, or one that hides part of it, such as a `SecretStr`.
    """
    from ._json_form import json_form

    detail = {"type": type, "arguments": portable(json_form(arguments))}
    return [detail if call_id is None else {**detail, "call_id": call_id}]


def portable(value: Any) -> Any:
    """Returns JSON whose only numbers are integers below 2^53."""
    if isinstance(value, dict):
        return {name: portable(member) for name, member in value.items()}
    if isinstance(value, list):
        return [portable(item) for item in value]
    if isinstance(value, float):
        return int(value) if value.is_integer() and abs(value) < 2**53 else _javascript_text(value)
    if isinstance(value, int) and abs(value) >= 2**53:
        return str(value)
    return value


def _javascript_text(number: float) -> str:
    """Follows ECMA-262, Number::toString. Python finds the same digits, but has other rules for the exponent."""
    digits = Decimal(repr(number))
    return f"{digits:f}".removesuffix(".0") if 1e-6 <= abs(number) < 1e21 else f"{digits:e}"
