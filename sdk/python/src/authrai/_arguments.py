"""Separates a guarded call's reviewer-visible arguments from those that only the function receives."""

from __future__ import annotations

import functools
import inspect
from collections.abc import Callable, Collection, Mapping, Sequence
from inspect import Parameter
from types import GenericAlias, NoneType, SimpleNamespace, UnionType
from typing import Annotated, Any, Union, get_args, get_origin, get_type_hints

from .errors import ConfigurationError, InvalidRequest

AUTH = "auth"
"""The parameter that the guard supplies if a service decides the call."""

# (package, name) of the types that mark a parameter as injected by a framework rather than supplied by the model.
_INJECTED = {
    ("agents", "RunContextWrapper"),
    ("fastmcp", "Context"),
    ("langchain_core", "InjectedToolArg"),
    ("langchain_core", "RunnableConfig"),
    ("langgraph", "ToolRuntime"),
    ("mcp", "Context"),
    ("pydantic_ai", "RunContext"),
}


class Parameters:
    """The parameters of a guarded function.

    Raises:
        ConfigurationError: It is not a plain function, it lacks a required `auth`, or `omit` has an unknown name.
    """

    def __init__(self, function: Callable[..., Any], omit: Collection[str], takes_auth: bool) -> None:
        is_generator = inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function)
        if not inspect.isroutine(function) or is_generator:
            raise ConfigurationError(
                "A guard needs a function that is not a generator. Put it below your framework's decorator."
            )

        signature = inspect.signature(function)
        others = dict(signature.parameters)
        if takes_auth and (AUTH not in others or others.pop(AUTH).kind is not Parameter.KEYWORD_ONLY):
            raise ConfigurationError(f"Add a keyword-only `auth`: def {function.__name__}(..., *, auth: Auth).")
        if isinstance(omit, str) or not set(omit) <= others.keys():
            raise ConfigurationError(f"omit must be a list of parameters of {function.__name__}.")

        self._takes_auth = takes_auth
        self._function = function
        self._signature = signature.replace(parameters=list(others.values()))
        self._omit = set(omit)

    def hide_auth(self, wrapper: Any) -> None:
        """Removes `auth` from everything that frameworks inspect to describe a tool."""
        wrapper.__signature__ = self._signature
        wrapper.__annotations__ = {
            name: annotation for name, annotation in wrapper.__annotations__.items() if name != AUTH
        }

    def arguments(self, args: Sequence[Any], kwargs: Mapping[str, Any]) -> dict[str, Any]:
        """Returns the arguments by name, including defaults. Raises `TypeError` if they do not fit the signature."""
        if self._takes_auth and AUTH in kwargs:
            raise TypeError(f"{self._function.__name__}() gets its auth from the guard. Do not pass one.")

        bound = self._signature.bind(*args, **kwargs)
        bound.apply_defaults()
        for name in self._omit:
            self._reject_data(name, bound.arguments[name])

        arguments: dict[str, Any] = {}
        for name in self._shown:
            if self._is_receiver(name, bound.arguments[name]):
                continue
            is_rest = self._signature.parameters[name].kind is Parameter.VAR_KEYWORD
            more = bound.arguments[name] if is_rest else {name: bound.arguments[name]}
            if twice := more.keys() & arguments.keys():
                raise TypeError(f"{self._function.__name__}() got two values for {twice.pop()}.")
            arguments.update(more)
        return arguments

    def schema(self) -> dict[str, Any]:
        """Returns the JSON schema of what `arguments` returns."""
        return _schema_of(self._function, [self._signature.parameters[name] for name in self._shown])

    def _reject_data(self, name: str, value: object) -> None:
        """An omitted parameter stays in the tool's schema, so a model could fill it in without review."""
        from ._json_form import is_data

        if is_data(value) and value != self._signature.parameters[name].default:
            raise InvalidRequest(
                f"`{name}` of {self._function.__name__} holds data that no reviewer would see. "
                "Remove it from the guard's `omit`, which is for handles such as a database connection.",
                code="invalid_arguments",
            )

    def _is_receiver(self, name: str, value: object) -> bool:
        """Distinguishes a method's `self` or `cls` from an ordinary argument of the same name."""
        owner = self._function.__qualname__.rpartition(".")[0]
        bases = (value if isinstance(value, type) else type(value)).__mro__
        return name in ("self", "cls") and any(base.__qualname__ == owner for base in bases)

    @functools.cached_property
    def _shown(self) -> list[str]:
        # Deferred to the first call, because an annotation may name a class that is defined after the function.
        parameters = [
            parameter for parameter in self._signature.parameters.values() if parameter.name not in self._omit
        ]
        return [parameter.name for parameter in parameters if not _is_injected(_type_of(self._function, parameter))]


def schema_of_function(function: Callable[..., Any]) -> dict[str, Any]:
    """Returns the JSON schema of an unguarded function's parameters, except those that a framework injects."""
    parameters = inspect.signature(function).parameters.values()
    shown = [parameter for parameter in parameters if not _is_injected(_type_of(function, parameter))]
    return _schema_of(function, shown)


def _schema_of(function: Callable[..., Any], parameters: Sequence[Parameter]) -> dict[str, Any]:
    from ._schemas import Argument, schema_of

    arguments = []
    is_open = False
    for parameter in parameters:
        annotation = _type_of(function, parameter)
        if parameter.kind is Parameter.VAR_KEYWORD:
            is_open = True
        elif parameter.kind is Parameter.VAR_POSITIONAL:
            arguments.append(Argument(parameter.name, GenericAlias(list, annotation)))
        elif not _is_declared_receiver(function, parameter):
            arguments.append(Argument(parameter.name, annotation, parameter.default))
    return schema_of(arguments, is_open=is_open)


def _is_declared_receiver(function: Callable[..., Any], parameter: Parameter) -> bool:
    owner = getattr(function, "__qualname__", "").rpartition(".")[0]
    is_in_class = bool(owner) and not owner.endswith("<locals>")
    return is_in_class and parameter.name in ("self", "cls")


def _type_of(function: Callable[..., Any], parameter: Parameter) -> object:
    """Returns `Any` if the annotation is missing or cannot be resolved."""
    if parameter.annotation is Parameter.empty:
        return Any
    alone = SimpleNamespace(__annotations__={"it": parameter.annotation})
    names = getattr(inspect.unwrap(function), "__globals__", {})
    try:
        return get_type_hints(alone, names, include_extras=True)["it"]
    except (AttributeError, NameError, TypeError):
        return Any


def _is_injected(hint: object) -> bool:
    origin = get_origin(hint)
    if origin in (Union, UnionType):
        return all(_is_injected(part) for part in get_args(hint) if part is not NoneType)
    if origin is Annotated:
        return any(_is_injected(part) for part in get_args(hint))
    kind = origin or hint
    bases = (kind if isinstance(kind, type) else type(kind)).__mro__
    return any((base.__module__.partition(".")[0], base.__name__) in _INJECTED for base in bases)
