"""Lists guarded tools for their resource's `tools`, so that AuthRAI can check rules against their arguments."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import TYPE_CHECKING, Any

from .errors import ConfigurationError

if TYPE_CHECKING:
    from .params import Tool

__all__ = ["tool_list"]

DECLARE = "_authrai_declare"
"""The attribute of a guarded object that holds a function, which returns its `Declaration`s."""

_TITLE_MAX_CHARS = 100


@dataclass(frozen=True)
class Declaration:
    """A guarded tool. `schema` describes the arguments that its guard sends, and `description` supplies its title."""

    resource: str
    name: str
    scope: Sequence[str]
    description: str | None
    schema: Mapping[str, Any]


def tool_list(tools: Iterable[object]) -> list[Tool]:
    """Returns the `tools` list for a resource, with each tool's `name`, `scope`, `title` and `input_schema`.

        print(json.dumps(tool_list([refund, lookup]), indent=2))

    Paste the output into a configuration file, or pass the list to `resources.create`. This sends no request. The title
    is the first line of the tool's description, if that has at most 100 characters.

    Args:
        tools: Guarded functions, framework tools that wrap one, or the results of an adapter, for one resource.

    Raises:
        ConfigurationError: A tool has no guard or several scopes, or the tools differ in resource or share a name.
    """
    return entries_of([declaration for tool in tools for declaration in _declarer_of(tool)()])


def entries_of(declarations: Sequence[Declaration]) -> list[Tool]:
    """Converts declarations to the API's format."""
    resources = sorted({declaration.resource for declaration in declarations})
    if len(resources) > 1:
        raise ConfigurationError(f"These tools belong to {' and '.join(resources)}. List one resource at a time.")

    entries: dict[str, Tool] = {}
    for declaration in declarations:
        if declaration.name in entries:
            raise ConfigurationError(f"Two tools are named {declaration.name}. List only one, or rename the other.")
        entries[declaration.name] = _entry_of(declaration)
    return list(entries.values())


def _declarer_of(tool: object) -> Callable[[], list[Declaration]]:
    # LangChain keeps a tool's function in `func` or `coroutine`, and Pydantic AI in `function`.
    for holder in (tool, *(getattr(tool, name, None) for name in ("func", "coroutine", "function"))):
        if hasattr(holder, DECLARE):
            declare: Callable[[], list[Declaration]] = getattr(holder, DECLARE)
            return declare

    name = getattr(tool, "name", None) or getattr(tool, "__name__", type(tool).__name__)
    raise ConfigurationError(f"The tool {name} has no guard. Add one, or leave the tool out of the list.")


def _entry_of(declaration: Declaration) -> Tool:
    # Rules exempt tools by their registered scope, so picking one of several could exempt a write as a read.
    if len(declaration.scope) != 1:
        raise ConfigurationError(
            f"A resource lists each tool with exactly one scope, but {declaration.name} has "
            f"{' and '.join(declaration.scope) or 'none'}. Give it one scope."
        )

    entry: Any = {"name": declaration.name, "scope": declaration.scope[0]}
    title = (declaration.description or "").strip().partition("\n")[0].strip().removesuffix(".")
    if 0 < len(title) <= _TITLE_MAX_CHARS and title.isprintable():
        entry["title"] = title
    entry["input_schema"] = dict(declaration.schema)
    listed: Tool = entry
    return listed
