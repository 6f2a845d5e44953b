"""A call to a generated method, and the request that it maps to."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any, Literal
from urllib.parse import quote

from .._transport import Call
from ..errors import ConfigurationError
from .model import json_value


@dataclass(frozen=True)
class Operation:
    """A route with its arguments.

    Attributes:
        path: Contains a `{name}` placeholder for each of the `ids`.
        retry: When to retry a request whose outcome is unknown. `keyed` requests carry an `Idempotency-Key`.
        params: The query for a GET, otherwise the body. A trailing underscore, as in `from_`, is stripped.
    """

    method: str
    path: str
    retry: Literal["keyed", "always", "never"]
    timeout: float | None
    ids: Sequence[str | int] = ()
    params: Mapping[str, Any] | None = field(default=None, repr=False)
    idempotency_key: str | None = None

    def call(self, headers: Mapping[str, str]) -> Call:
        """Returns the request. Raises `ConfigurationError` if an id or the key cannot be sent."""
        ids = iter(self.ids)
        path = re.sub(r"{(\w+)}", lambda place: _segment(place[1], next(ids)), self.path)
        values = json_value({name.removesuffix("_"): value for name, value in (self.params or {}).items()})
        if self.idempotency_key is not None:
            headers = {**headers, "Idempotency-Key": header_value("idempotency_key", self.idempotency_key)}

        is_read = self.method == "GET"
        return Call(
            self.method,
            path,
            query=_query(values) if is_read else {},
            json=None if is_read or self.params is None else values,
            headers=headers,
            creates=self.retry == "keyed",
            retryable=self.retry != "never",
            timeout=self.timeout,
        )


def header_value(name: str, text: str) -> str:
    """Validates a header value. The error names the argument but not its value."""
    if isinstance(text, str) and text and text.isascii() and text.isprintable() and text == text.strip():
        return text
    raise ConfigurationError(f"{name} must be a string of visible ASCII characters.")


def _segment(name: str, value: str | int) -> str:
    """Escapes an id. An empty id or a dot segment would change the route."""
    if not isinstance(value, str | int) or value in ("", ".", ".."):
        raise ConfigurationError(f"{name} must be an id, such as the `id` from an earlier response.")
    return quote(str(value), safe="")


def _query(values: Mapping[str, Any]) -> dict[str, Any]:
    """Flattens mappings: `metadata={"region": "eu"}` becomes `metadata.region=eu`."""
    query: dict[str, Any] = {}
    for name, value in values.items():
        if isinstance(value, dict):
            query |= {f"{name}.{key}": member for key, member in value.items()}
        else:
            query[name] = value
    return query
