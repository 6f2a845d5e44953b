"""Collects the arguments of a FastAPI request as they were sent, so that a token can be compared with them.

Validated values are never compared, because a type may hide its input (`SecretStr`) or rewrite it (`datetime`).
"""

import contextlib
import inspect
import json
import re
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from fastapi import HTTPException, Request, params
from fastapi._compat import field_annotation_is_sequence
from fastapi.dependencies.models import Dependant
from fastapi.dependencies.utils import get_dependant, request_body_to_args, request_params_to_args, solve_dependencies
from fastapi.exceptions import RequestValidationError
from fastapi.requests import HTTPConnection
from pydantic import BaseModel, RootModel
from pydantic.fields import FieldInfo

from ._json_form import distinct, fields_of, json_form
from ._readings import ABSENT, Readings, aliases_of, ambiguous, as_guarded, text_readings
from .details import CALL_ID_HEADER
from .errors import ConfigurationError

_PROTOCOL_HEADERS = {"authorization", CALL_ID_HEADER.lower(), "traceparent"}
_JSON_TYPE = re.compile(r"application/([\w.-]+\+)?json *(;|$)", re.ASCII | re.IGNORECASE)
# The sentinel for a missing body. Only newer FastAPI releases distinguish it from `null`.
_NO_BODY = inspect.signature(solve_dependencies).parameters["body"].default


async def arguments_of(connection: HTTPConnection, checker: type) -> list[dict[str, Any]]:
    """Returns the tool arguments that the path, query and body could represent, most likely first.

    FastAPI validates a request only after running its dependencies. Validating here as well keeps a request that fails
    with 422 from consuming its token. Dependencies of the `checker` class are exempt from the binding check.

    Raises:
        ConfigurationError: The route has an input that a token cannot bind.
    """
    declared = list(_with_dependencies(_dependant_of(connection), connection.app.dependency_overrides))
    for dependant in declared:
        if not isinstance(dependant.call, checker):
            _reject_unbound(dependant)

    reader = _Reader(connection)
    reader.read_path([field for dependant in declared for field in dependant.path_params])
    reader.read_query([field for dependant in declared for field in dependant.query_params])
    await reader.read_body([field for dependant in declared for field in dependant.body_params])
    return reader.readings.candidates()


class _Reader:
    """Reads each field separately, because a route and its dependencies can use one name for different things."""

    def __init__(self, connection: HTTPConnection) -> None:
        self.readings = Readings()
        self._connection = connection

    def read_path(self, fields: list[Any]) -> None:
        path = self._connection.path_params
        values = {field.alias: _valid(field, *request_params_to_args([field], path)) for field in fields}
        for name, text in path.items():
            self.readings.add(name, text_readings(str(text), values.get(name, text)))

    def read_query(self, fields: list[Any]) -> None:
        query = self._connection.query_params
        undeclared = set(query)
        sees_all = False
        for field in fields:
            value = _valid(field, *request_params_to_args([field], query))
            if isinstance(value, BaseModel):
                sees_all = True
                for name, info in fields_of(value).items():
                    undeclared.discard(self._read_parameter(name, info, getattr(value, name), []))
            else:
                undeclared.discard(self._read_parameter(field.alias, field.field_info, value, self._default(value)))

        if sees_all and undeclared:
            raise HTTPException(422, f"The route does not declare the query parameter {min(undeclared)!a}.")

    async def read_body(self, fields: list[Any]) -> None:
        is_whole = len({field.name for field in fields}) == 1 and not getattr(fields[0].field_info, "embed", False)
        members: dict[str, Any] = {}
        validated: dict[str, Any] = {}

        for field in fields:
            sent = await _json(self._connection)
            value = _valid(field, *await request_body_to_args([field], await _json(self._connection), not is_whole))
            if is_whole and isinstance(sent, dict):
                self._read_object(field, sent, value.root if isinstance(value, RootModel) else value)
            else:
                members = sent if isinstance(sent, dict) else {} if sent is _NO_BODY else {field.alias: sent}
                validated[self._find(field.alias, field.field_info, members, self._default(value))] = value

        self._read_members(members, validated)

    def _read_parameter(self, name: str, info: FieldInfo, value: Any, default: list[Any]) -> str:
        alias = self._find(name, info, self._connection.query_params, default)
        texts = self._connection.query_params.getlist(alias)
        if texts and field_annotation_is_sequence(info.annotation):
            items = list(value) if isinstance(value, Collection) and len(value) == len(texts) else texts
            self.readings.add(alias, map(list, zip(*map(text_readings, texts, items), strict=True)))
        elif len(texts) > 1:
            raise ambiguous(alias)
        elif texts:
            self.readings.add(alias, text_readings(texts[0], value))
        return alias

    def _read_object(self, field: Any, sent: dict[str, Any], value: Any) -> None:
        # Any other body is keyed by its parameter name. If the route accepts both, `{"name": [1]}` could mean `[1]`.
        inner = sent.get(field.alias, {})
        if not isinstance(inner, dict) and not field.validate(json_form(inner))[1]:
            raise ambiguous(field.alias)
        if isinstance(value, Mapping) and (missing := self.readings.sent() - sent.keys()):
            raise HTTPException(422, f"The route could read {min(missing)!a} from its dict body. Send it there too.")
        for name, info in fields_of(value).items():
            self._find(name, info, sent, [])
        self._read_members(sent, value)

    def _read_members(self, sent: dict[str, Any], validated: Any) -> None:
        for name, guarded in as_guarded(sent, validated).items():
            self.readings.add(name, [sent[name], guarded])

    def _find(self, name: str, info: FieldInfo, sent: Collection[str], default: list[Any]) -> str:
        """Returns the alias under which a field was sent, and records that no other place may supply it instead."""
        aliases = aliases_of(name, info)
        used = next((alias for alias in aliases if alias in sent), aliases[0])
        for alias in aliases:
            if alias != used:
                self.readings.add(alias, [ABSENT])
        if used not in sent:
            self.readings.add(used, [ABSENT, *default])
        return used

    def _default(self, value: Any) -> list[Any]:
        """An omitted parameter also matches its default, unless the route can tell the two apart."""
        with contextlib.suppress(ValueError):
            return [] if fields_of(value) else [json_form(value)]
        return []


def _reject_unbound(dependant: Dependant) -> None:
    if name := dependant.request_param_name or dependant.http_connection_param_name or dependant.websocket_param_name:
        raise ConfigurationError(
            f"consume= cannot bind `{name}`, which gives the route every request header. "
            "Declare its inputs as parameters, or pass them to verifier.aconsume_call() in this route."
        )

    headers = [
        field
        for field in dependant.header_params
        if not {alias.lower() for alias in aliases_of(field.alias, field.field_info)} <= _PROTOCOL_HEADERS
    ]
    forms = [field for field in dependant.body_params if isinstance(field.field_info, params.Form)]
    if unbound := [*headers, *dependant.cookie_params, *forms]:
        raise ConfigurationError(
            f"consume= cannot bind `{unbound[0].name}`, which is a header, a cookie or a form field. "
            "Move it to the path, the query or a JSON body, or pass it to verifier.aconsume_call() in this route."
        )


def _dependant_of(connection: HTTPConnection) -> Any:
    """Newer FastAPI releases store `include_router` dependencies next to the route rather than in it."""
    route = connection.scope["route"]
    included = connection.scope.get("fastapi", {}).get("effective_route_context")
    return (getattr(included, "original_route", None) is route and included.dependant) or route.dependant


def _with_dependencies(dependant: Dependant, overrides: Mapping[Any, Any]) -> Iterator[Dependant]:
    yield dependant
    for child in dependant.dependencies:
        override = overrides.get(child.call) if overrides else None
        actual = get_dependant(path=child.path or "", call=override, scope=child.scope) if override else child
        yield from _with_dependencies(actual, overrides)


def _valid(field: Any, values: dict[str, Any], errors: list[Any]) -> Any:
    if errors:
        raise RequestValidationError(errors)
    return values[field.name]


async def _json(connection: HTTPConnection) -> Any:
    """Parses a fresh copy of the body, because a validator may mutate its input and the route uses FastAPI's copy."""
    if not isinstance(connection, Request):
        raise ConfigurationError("consume= reads only JSON bodies. Call verifier.aconsume_call() in this route.")
    if not (body := await connection.body()):
        return _NO_BODY
    # FastAPI does not parse other content types, so the route would get its defaults instead.
    if not _JSON_TYPE.match(connection.headers.get("content-type", "")):
        raise HTTPException(422, "Send the body with Content-Type: application/json.")

    try:
        return json.loads(body, object_pairs_hook=distinct)
    except ValueError:
        raise HTTPException(422, "The body must be valid JSON without duplicate keys.") from None
