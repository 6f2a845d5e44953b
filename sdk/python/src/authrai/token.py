"""A token as its holder sees it."""

from __future__ import annotations

from datetime import datetime
from typing import Any


class Token:
    """An access token. Printing it does not reveal the secret, and it cannot be pickled.

    Attributes:
        id: The token's id in the audit log. It is not a secret.
        scope: The scopes that were granted.
        resource: The resource that the token is for, or `None` for every resource.
        expires_at: When the token expires, by this machine's clock.
    """

    # Not a dataclass, and has no `__dict__`, so that serializers and checkpoints cannot copy the secret.
    __slots__ = ("_text", "expires_at", "id", "resource", "scope")

    def __init__(
        self, text: str, *, id: str, scope: tuple[str, ...], resource: str | None, expires_at: datetime
    ) -> None:
        self._text = text
        self.id = id
        self.scope = scope
        self.resource = resource
        self.expires_at = expires_at

    @property
    def text(self) -> str:
        """The raw token, for passing to an agent in another process. Treat it as a secret."""
        return self._text

    @property
    def headers(self) -> dict[str, str]:
        """The `Authorization` header that presents the token."""
        return {"Authorization": f"Bearer {self._text}"}

    def __repr__(self) -> str:
        return f"Token(id={self.id!r}, scope={self.scope!r}, resource={self.resource!r})"

    def __reduce__(self) -> tuple[Any, ...]:
        raise TypeError("A Token cannot be pickled, because it is a secret. To pass it on, send `token.text`.")

    def __deepcopy__(self, memo: object) -> Token:
        return self


def text_of(token: Token | str) -> str:
    """Returns the raw token, given a `Token` or a string."""
    return token.text if isinstance(token, Token) else token
