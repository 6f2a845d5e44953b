"""Converts an argument to JSON, and rejects it if a reviewer would see less than the code acts on."""

from __future__ import annotations

import contextlib
import copy
import dataclasses
from collections import deque
from collections.abc import Iterator, Mapping
from typing import Any

from pydantic import BaseModel, RootModel, Secret, SecretBytes, SecretStr, TypeAdapter
from pydantic.fields import FieldInfo
from pydantic_core import to_jsonable_python

from .errors import InvalidRequest


def json_form(value: Any) -> Any:
    """Returns Pydantic's JSON form of a value. Raises `ValueError` if there is none, or if it loses information."""
    kind = type(value).__name__
    if isinstance(value, Secret | SecretStr | SecretBytes):
        raise ValueError(f"A {kind} hides its value. Use a plain type.")
    if isinstance(value, set | frozenset | Iterator):
        raise ValueError(f"A {kind} has no stable JSON form. Use a list.")

    if isinstance(value, list | tuple | deque):
        return [json_form(item) for item in value]
    if isinstance(value, Mapping):
        return _object(list(value.items()))
    if isinstance(value, BaseModel) or dataclasses.is_dataclass(value):
        return _model(value)
    return to_jsonable_python(value)


def is_data(value: Any) -> bool:
    """Returns whether a value could have come from JSON, as opposed to a handle such as a database connection."""
    if isinstance(value, Iterator):
        return False
    try:
        to_jsonable_python(value)
    except ValueError:
        return False
    return True


def as_declared(schema: Mapping[str, Any], arguments: Mapping[str, Any]) -> dict[str, Any]:
    """Adds the defaults in a tool's JSON schema to arguments that have not been validated yet.

    Raises:
        InvalidRequest: A name is not in the schema. It could be an alias, and override a default that rules see.
    """
    properties = schema.get("properties", {})
    is_closed = "properties" in schema and schema.get("additionalProperties", False) is False
    if is_closed and (unknown := arguments.keys() - properties.keys()):
        message = f"The tool's schema has no argument {min(unknown)!a:.100}. Remove it."
        raise InvalidRequest(message, code="invalid_arguments")
    return {**defaults_of(schema), **arguments}


def defaults_of(schema: Mapping[str, Any]) -> dict[str, Any]:
    """Returns a JSON schema's top-level defaults, except `null`, which a tool may treat differently if it is sent."""
    return {
        name: copy.deepcopy(member["default"])
        for name, member in schema.get("properties", {}).items()
        if isinstance(member, dict) and member.get("default") is not None
    }


def fields_of(value: Any) -> dict[str, FieldInfo]:
    """Returns the fields of a model or a dataclass. Other values have none."""
    plain = dataclasses.fields(value) if dataclasses.is_dataclass(value) else ()
    return getattr(type(value), "__pydantic_fields__", None) or {field.name: FieldInfo() for field in plain}


def distinct(members: list[tuple[str, object]]) -> dict[str, object]:
    """An `object_pairs_hook` that rejects duplicate keys, which parsers resolve differently."""
    if len(found := dict(members)) != len(members):
        raise ValueError("Duplicate key.")
    return found


def _object(members: list[tuple[Any, Any]]) -> dict[str, Any]:
    json_form([name for name, _ in members])  # A key can be a secret too.
    form: dict[str, Any] = to_jsonable_python({name: json_form(value) for name, value in members})
    if len(form) < len(members):
        raise ValueError("Two keys have the same name in JSON. Use distinct strings.")
    return form


def _model(value: Any) -> Any:
    """Accepts a model whose JSON shows every field unchanged, or validates back to an equal model."""
    members = [(field.serialization_alias or name, getattr(value, name)) for name, field in fields_of(value).items()]
    complete = _object([*members, *(getattr(value, "model_extra", None) or {}).items()])

    form = to_jsonable_python(value)
    shown = {"root": form} if isinstance(value, RootModel) else form
    if isinstance(shown, dict) and complete.items() <= shown.items():
        if not getattr(value, "__pydantic_private__", None):
            return form
    with contextlib.suppress(TypeError, ValueError):
        if TypeAdapter(type(value)).validate_python(to_jsonable_python(value)) == value:
            return form

    raise ValueError(
        f"The JSON form of {type(value).__name__} omits or changes a value. "
        "Remove its excluded fields, private attributes and lossy serializers."
    )
