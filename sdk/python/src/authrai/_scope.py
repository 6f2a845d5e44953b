"""Parses the scopes that an agent requests or a service requires."""

from __future__ import annotations

import enum
import functools
import re
from collections.abc import Sequence
from typing import Final, NoReturn

from .errors import ConfigurationError

Scope = str | Sequence[str]
"""A single scope, a space-separated string of scopes, or a list of scopes."""


class NoScope(enum.Enum):
    """The type of `NO_SCOPE`."""

    NO_SCOPE = enum.auto()

    @classmethod
    def __get_pydantic_core_schema__(cls, *_: object) -> NoReturn:
        # With `Depends(verifier.require)`, FastAPI would take the scope from the request, and check no token.
        raise ConfigurationError(
            'A request must not choose its own scope. Write Depends(verifier.require("files.read")).'
        )


NO_SCOPE: Final = NoScope.NO_SCOPE
"""Tells a verifier to accept any valid token for the service. An empty scope is rejected as a likely mistake."""

_NAME = r"[!#-)+\-/-\[\]-~]+"
_SCOPE = re.compile(rf"\*|{_NAME}(\.{_NAME})*(\.\*)?")
MAX_SCOPES = 64
_MAX_SCOPE_LENGTH = 128


def scopes_of(scope: Scope | NoScope) -> tuple[str, ...]:
    """Returns the scopes, sorted and deduplicated.

    Raises:
        ConfigurationError: There are no scopes, or one is invalid.
    """
    if scope is NO_SCOPE:
        return ()
    if isinstance(scope, str):
        return _parse(scope)
    if isinstance(scope, list | tuple | set | frozenset) and all(
        isinstance(name, str) and name.strip() for name in scope
    ):
        return _parse(" ".join(scope))
    raise ConfigurationError('scope must be a string such as "files.read", or a list of such strings.')


def covers(granted: Sequence[str], scope: str) -> bool:
    """Returns whether `scope` is granted, either directly or by a wildcard such as `db.*`."""
    return any(pattern == scope or (pattern.endswith("*") and scope.startswith(pattern[:-1])) for pattern in granted)


@functools.lru_cache(maxsize=1024)
def _parse(text: str) -> tuple[str, ...]:
    scopes = tuple(sorted(set(text.split())))
    if not 0 < len(scopes) <= MAX_SCOPES:
        raise ConfigurationError(f'Specify between 1 and {MAX_SCOPES} scopes, such as "files.read".')

    # Do not echo the input: it may be a token if two arguments were swapped.
    if not all(len(name) <= _MAX_SCOPE_LENGTH and _SCOPE.fullmatch(name) for name in scopes):
        raise ConfigurationError(
            f'A scope is a dot-separated name, such as "files.read", of at most {_MAX_SCOPE_LENGTH} characters. '
            "Separate multiple scopes with spaces, not commas."
        )
    return scopes
