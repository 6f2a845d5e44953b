"""Builds the JSON schema of a call's arguments as rules see them: validated, and in Pydantic's JSON form."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterable
from dataclasses import dataclass
from inspect import Parameter
from typing import Annotated, Any, get_args, get_origin

from pydantic import PydanticUndefinedAnnotation, PydanticUserError, TypeAdapter
from pydantic.fields import FieldInfo
from pydantic.json_schema import GenerateJsonSchema
from pydantic_core import PydanticUndefined

from ._json_form import json_form


@dataclass(frozen=True)
class Argument:
    """One argument. `annotation` is `Any` if the type is unknown, and `default` may be a Pydantic `Field`."""

    name: str
    annotation: Any
    default: Any = Parameter.empty


def schema_of(arguments: Iterable[Argument], *, is_open: bool = False) -> dict[str, Any]:
    """Returns an object schema. An argument whose type has no JSON schema accepts any value."""
    by_name = {argument.name: argument for argument in arguments}
    adapters = [_adapter_of(argument.annotation) for argument in by_name.values()]
    schemas, definitions = TypeAdapter.json_schemas(
        [(name, "serialization", adapter) for name, adapter in zip(by_name, adapters, strict=True)],
        schema_generator=_WithoutTitles,
    )

    properties = {}
    required = []
    for name, argument in by_name.items():
        properties[name] = schemas[name, "serialization"] | _default_of(argument)
        if "default" not in properties[name]:
            required.append(name)

    schema = {"type": "object", "properties": properties, "required": required, "additionalProperties": is_open}
    return schema | definitions


class _WithoutTitles(GenerateJsonSchema):
    def field_title_should_be_set(self, schema: object) -> bool:
        return False


def _adapter_of(annotation: Any) -> TypeAdapter[Any]:
    # An argument is serialized by its value, so a parameter's own aliases and serializers do not apply.
    plain = get_args(annotation)[0] if get_origin(annotation) is Annotated else annotation
    try:
        adapter = TypeAdapter(plain)
        adapter.json_schema(mode="serialization")
    except (PydanticUndefinedAnnotation, PydanticUserError):
        return TypeAdapter(Any)
    return adapter


def _default_of(argument: Argument) -> dict[str, Any]:
    default = argument.default.default if isinstance(argument.default, FieldInfo) else argument.default
    if default is not Parameter.empty and default is not PydanticUndefined:
        with contextlib.suppress(ValueError):
            return {"default": json.loads(json.dumps(json_form(default), allow_nan=False))}
    return {}
