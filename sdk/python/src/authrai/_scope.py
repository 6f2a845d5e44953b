"""Reads the scopes that an agent asks for, or that a service requires."""

from __future__ import annotations

import enum
import functools
import re
from collections.abc import Sequence
from typing import Final, NoReturn

from .errors import ConfigurationError

Scope = str | Sequence[str]
"""One scope, several that are separated by spaces, or a list of them."""


class NoScope(enum.Enum):
    """The type of `NO_SCOPE`."""

    NO_SCOPE = enum.auto()

    @classmethod
    def __get_pydantic_core_schema__(cls, *_: object) -> NoReturn:
        # With `Depends(verifier.require)`, FastAPI would take the scope from the request, and check no token.
        raise ConfigurationError('No request can choose its scope. Write Depends(verifier.require("files.read")).')


NO_SCOPE: Final = NoScope.NO_SCOPE
"""Tells a verifier to accept every valid token for the service. An empty scope is refused as an accident."""

_NAME = r"[!#-)+\-/-\[\]-~]+"
_SCOPE = re.compile(rf"\*|{_NAME}(\.{_NAME})*(\.\*)?")
MOST_SCOPES = 64
_LONGEST_SCOPE = 128


def scopes_of(scope: Scope | NoScope) -> tuple[str, ...]:
    """Returns the scopes in order, each one once.

    Raises:
        ConfigurationError: There is none, or one that AuthRAI would refuse.
    """
    if scope is NO_SCOPE:
        return ()
    if isinstance(scope, str):
        return _parse(scope)
    if isinstance(scope, list | tuple | set | frozenset) and all(isinstance(it, str) and it.strip() for it in scope):
        return _parse(" ".join(scope))
    raise ConfigurationError('scope must be a text such as "files.read", or a list of such texts.')


def covers(granted: Sequence[str], scope: str) -> bool:
    """Returns whether one of the granted scopes is this one, or a pattern such as `db.*` above it."""
    return any(it == scope or (it.endswith("*") and scope.startswith(it[:-1])) for it in granted)


@functools.lru_cache(maxsize=1024)
def _parse(text: str) -> tuple[str, ...]:
    scopes = tuple(sorted(set(text.split())))
    if not 0 < len(scopes) <= MOST_SCOPES:
        raise ConfigurationError(f'Name between 1 and {MOST_SCOPES} scopes, such as "files.read".')
    # The error does not repeat the text, which is a token if two arguments were swapped.
    if not all(len(it) <= _LONGEST_SCOPE and _SCOPE.fullmatch(it) for it in scopes):
        raise ConfigurationError(
            f'A scope is names with dots between them, such as "files.read", of at most {_LONGEST_SCOPE} characters. '
            "Separate several by spaces, not by commas."
        )
    return scopes
