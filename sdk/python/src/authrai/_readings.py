"""Enumerates the tool arguments that a request could represent.

JSON values are taken as sent, however the route converts them. URLs are untyped, so `8` may be a number or a string.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import re
from collections.abc import Iterable
from datetime import datetime
from typing import Any

from fastapi import HTTPException
from pydantic import AliasChoices, AliasPath, RootModel, TypeAdapter
from pydantic.fields import FieldInfo

from ._json_form import fields_of, json_form

ABSENT = object()
"""Marks a parameter that the request omits."""

# Each candidate costs one request to a node.
_CANDIDATES_MAX = 32
_LITERAL = re.compile(r"true|false|0|-?[1-9][0-9]{0,15}")
_FRACTION = re.compile(r"-?[0-9]+\.[0-9]+")
_SCALARS: dict[type, TypeAdapter[Any]] = {kind: TypeAdapter(kind) for kind in (bool, int, float)}


class Readings:
    """The possible values of each argument, most likely first."""

    def __init__(self) -> None:
        self._values: dict[str, dict[str, Any]] = {}

    def add(self, name: str, values: Iterable[Any]) -> None:
        """Records one place where the route reads `name`. All places must agree, so an argument cannot be moved."""
        new = {"" if reading is ABSENT else _canonical(reading): reading for reading in values}
        self._values[name] = {key: reading for key, reading in self._values.get(name, new).items() if key in new}
        if not self._values[name]:
            raise ambiguous(name)

    def sent(self) -> set[str]:
        """Returns the names that have a value."""
        return {name for name, values in self._values.items() if "" not in values}

    def candidates(self) -> list[dict[str, Any]]:
        """Returns the combinations to try. There is at least one."""
        choices = [list(values.values()) for values in self._values.values()]
        rows = list(itertools.islice(itertools.product(*choices), _CANDIDATES_MAX))
        with_defaults = tuple(choice[-1] if choice[0] is ABSENT else choice[0] for choice in choices)
        if with_defaults not in rows[:2]:
            rows.insert(1, with_defaults)
        return [
            {name: reading for name, reading in zip(self._values, row, strict=True) if reading is not ABSENT}
            for row in rows
        ]


def _canonical(value: Any) -> str:
    """Returns the same JSON for 5 and 5.0, which AuthRAI treats as one number."""
    return json.dumps(json.loads(json.dumps(value), parse_float=_number))


def _number(text: str) -> float:
    return int(number) if (number := float(text)).is_integer() else number


def ambiguous(name: str) -> HTTPException:
    """Returns the error for an argument that a reviewer and the route could read differently."""
    return HTTPException(422, f"The argument {name!a} is ambiguous. Send one value, wherever the route declares it.")


def text_readings(text: str, validated: Any) -> list[Any]:
    """Returns the possible values of a URL parameter, starting with the type that the route declares."""
    declared = text
    with contextlib.suppress(KeyError, ValueError):
        declared = _SCALARS[type(validated)].validate_python(text)
    is_literal = _LITERAL.fullmatch(text) or (_FRACTION.fullmatch(text) and repr(float(text)) == text)
    return [declared, text, json.loads(text) if is_literal else as_guarded(text, validated)]


def as_guarded(sent: Any, validated: Any) -> Any:
    """Returns JSON with each `datetime.isoformat()` value in the guard's format: `Z` instead of `+00:00`.

    Raises a 422 if a field is sent under two names or an ignored one, because a policy could read the wrong value.
    """
    if isinstance(validated, RootModel):
        return as_guarded(sent, validated.root)
    if isinstance(sent, list) and isinstance(validated, list | tuple) and len(sent) == len(validated):
        return list(map(as_guarded, sent, validated))
    if isinstance(sent, dict):
        members = validated if isinstance(validated, dict) else _members(sent, validated)
        return {name: as_guarded(value, members.get(name)) for name, value in sent.items()}
    return json_form(validated) if isinstance(validated, datetime) and sent == validated.isoformat() else sent


def aliases_of(name: str, field: FieldInfo) -> list[str]:
    """Returns the names under which a request can send a field."""
    alias = field.validation_alias or field.alias or name
    choices = alias.choices if isinstance(alias, AliasChoices) else [alias]
    return [str(choice.path[0]) if isinstance(choice, AliasPath) else choice for choice in choices]


def _members(sent: dict[str, Any], model: Any) -> dict[str, Any]:
    members = {}
    fields = fields_of(model)
    taken = {alias for name, field in fields.items() for alias in aliases_of(name, field)}
    for name, field in fields.items():
        names = sent.keys() & {*aliases_of(name, field), *({name, field.serialization_alias} - taken)}
        if len(names) > 1 or (names - taken and name not in getattr(model, "model_fields_set", fields)):
            raise ambiguous(name)
        members.update(dict.fromkeys(names, getattr(model, name)))
    return members
