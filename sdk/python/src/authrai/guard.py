"""Enforces policies on a tool: it runs only once AuthRAI has allowed a call with its exact arguments.

The guard is framework-agnostic. An adapter runs each tool inside a `GuardedCall`, which controls how a pending approval
is handled, and then checks the `Outcome` to pause the run or report an error to the model.
"""

from __future__ import annotations

import asyncio
import functools
import hashlib
import inspect
import json
import logging
import re
import time
import uuid
from collections.abc import AsyncIterator, Callable, Collection, Iterator, Mapping, Sequence
from contextlib import AsyncExitStack, ExitStack, asynccontextmanager, contextmanager, suppress
from contextvars import ContextVar
from dataclasses import dataclass
from datetime import datetime, timezone
from typing import TYPE_CHECKING, Any, Protocol, TypeVar

from . import _runtime
from ._arguments import TOKEN, Parameters
from ._options import TokenOptions
from ._scope import Scope
from .calls import Attempt
from .details import Details, tool_details
from .errors import ApprovalRequired, AuthRAIError, ConfigurationError, Denied, InvalidRequest, ServerError, Unavailable
from .token import Token
from .tools import DECLARE, Declaration

if TYPE_CHECKING:
    from typing_extensions import Unpack

    from ._issuer import Issuer

__all__ = ["Guard", "GuardedCall"]

R = TypeVar("R")

log = logging.getLogger("authrai")

MARK = "_authrai_guard"
"""The attribute that marks a function as guarded."""

# How often a call checks whether a concurrent attempt at the same call has finished, in seconds.
_TURN_POLL = 0.05
_running: _runtime.PerProcess[dict[str, object]] = _runtime.PerProcess(dict)
_current: ContextVar[GuardedCall | None] = ContextVar("authrai_call", default=None)


class GuardedCall:
    """Assigns an id to the first guarded call in a `with` block, so that any process can resume the call.

        with GuardedCall("order-8", wait=False):
            refund(order=8, cents=500)

    Any other guarded call gets a new id and waits for approval.

    Args:
        id: A later call with the same id and arguments picks up the decision on this one. An id that is not valid
            in a header is replaced by its hash. Defaults to a random id.
        wait: Whether to wait for approval. If false, a pending approval raises `ApprovalRequired`.
        approval_id: The approval from an earlier attempt. If it has expired or was consumed, the call fails
            instead of asking a person again.

    Attributes:
        pending: The approval left pending by the latest attempt.
    """

    def __init__(self, id: str | None = None, *, wait: bool = True, approval_id: str | None = None) -> None:
        self._is_retryable = True
        id = id or f"call_{uuid.uuid4().hex}"
        self.id = id if re.fullmatch(r"[!-~]{1,128}", id) else hashlib.sha256(ascii(id).encode()).hexdigest()
        self.wait = wait
        self.approval_id = approval_id
        self.pending: ApprovalRequired | None = None
        self._action: tuple[Guard, Details] | None = None
        self._prepared: Token | Attempt | None = None

    def __enter__(self) -> GuardedCall:
        self.pending = None
        self._outer = _current.set(self)
        return self

    def __exit__(self, *_: object) -> None:
        _current.reset(self._outer)

    @classmethod
    def _anonymous(cls) -> GuardedCall:
        """Returns a call that cannot be retried, because its caller never learns the id."""
        call = cls()
        call._is_retryable = False
        return call

    @contextmanager
    def _authorizing(self) -> Iterator[Token | Attempt | None]:
        """Hands out what was prepared, at most once, and records the approval if it is left pending."""
        prepared = self._prepared
        self._prepared = None
        self.pending = None
        try:
            yield prepared
        except ApprovalRequired as approval:
            self.pending = approval
            raise


class Authority(Protocol):
    """The part of `Agent` that a guard uses."""

    def token(self, scope: Scope, **options: Unpack[TokenOptions]) -> Token: ...

    async def atoken(self, scope: Scope, **options: Unpack[TokenOptions]) -> Token: ...

    def _admit(self, attempt: Attempt, options: TokenOptions) -> None: ...

    async def _aadmit(self, attempt: Attempt, options: TokenOptions) -> None: ...


@dataclass(frozen=True, eq=False, repr=False)
class Guard:
    """What `Agent.guard` returns. Use it as a decorator, or pass it to an adapter along with a ready-made tool."""

    _agent: Authority
    _issuer: Issuer
    _scope: tuple[str, ...]
    _options: TokenOptions
    _tool: str | None
    _omit: Collection[str]

    def __call__(self, function: Callable[..., R]) -> Callable[..., R]:
        """Returns the wrapper that replaces `function`."""
        parameters = Parameters(function, self._omit)
        action: Callable[..., Any] = function

        def invocation(args: Sequence[Any], kwargs: Mapping[str, Any]) -> Invocation:
            return Invocation(self, action.__name__, lambda: parameters.arguments(args, kwargs), parameters.takes_token)

        def run(*args: Any, **kwargs: Any) -> Any:
            with invocation(args, kwargs).admitted() as passed:
                return action(*args, **kwargs, **passed)

        async def arun(*args: Any, **kwargs: Any) -> Any:
            async with invocation(args, kwargs).aadmitted() as passed:
                return await action(*args, **kwargs, **passed)

        guarded: Callable[..., Any] = functools.wraps(action)(arun if inspect.iscoroutinefunction(function) else run)
        parameters.hide_token(guarded)
        vars(guarded)[MARK] = invocation
        vars(guarded)[DECLARE] = lambda: [self._declaration(action.__name__, action.__doc__, parameters.schema())]
        return guarded

    def _declaration(self, name: str, description: str | None, schema: Mapping[str, Any]) -> Declaration:
        return Declaration(str(self._options["resource"]), self._tool or name, self._scope, description, schema)

    def __deepcopy__(self, memo: object) -> Guard:
        return self


class Invocation:
    """One invocation of a guarded tool. It joins the current `GuardedCall`, unless that belongs to another call.

    Args:
        name: The tool's own name, which the guard's `tool` overrides.
        arguments: Returns the current arguments, which other code may mutate while the call waits.
    """

    def __init__(
        self, guard: Guard, name: str, arguments: Callable[[], Mapping[str, Any]], takes_token: bool = False
    ) -> None:
        self._guard = guard
        self._tool = guard._tool or name
        self._arguments = arguments
        self._takes_token = takes_token

        self._call = _current.get() or GuardedCall._anonymous()
        self._details = self._current_details()
        if self._call._action not in (None, (guard, self._details)):
            self._call = GuardedCall._anonymous()
            self._details = self._current_details()
        self._call._action = (guard, self._details)

    @contextmanager
    def admitted(self) -> Iterator[dict[str, Token]]:
        """Enters only if the call is allowed. Yields the extra keyword arguments for the tool."""
        agent = self._guard._agent
        call = self._call
        with ExitStack() as stack:
            if not self._takes_token:
                with self._deciding() as (attempt, options):
                    agent._admit(attempt, options)
                yield self._if_unchanged({})
                return

            while not self._take_turn(stack):
                time.sleep(_TURN_POLL)
            with self._requesting() as (prepared, options):
                token = prepared or agent.token(self._guard._scope, **options)
            if call._is_retryable:
                stack.callback(lambda: _runtime.run(self._retire(token)))
            yield self._if_unchanged({TOKEN: token})

    @asynccontextmanager
    async def aadmitted(self) -> AsyncIterator[dict[str, Token]]:
        """Async version of `admitted`."""
        async with AsyncExitStack() as stack:
            if not self._takes_token:
                await self._aadmit()
                yield self._if_unchanged({})
                return

            while not self._take_turn(stack):
                await asyncio.sleep(_TURN_POLL)
            token = await self._atoken()
            if self._call._is_retryable:
                stack.push_async_callback(lambda: asyncio.shield(_runtime.arun(self._retire(token))))
            yield self._if_unchanged({TOKEN: token})

    async def prepare(self) -> None:
        """Decides the current `GuardedCall` early. Running it then uses this token, or resends this attempt."""
        self._call._prepared = await (self._atoken() if self._takes_token else self._aadmit())

    async def _aadmit(self) -> Attempt:
        with self._deciding() as (attempt, options):
            await self._guard._agent._aadmit(attempt, options)
        return attempt

    async def _atoken(self) -> Token:
        with self._requesting() as (prepared, options):
            return prepared or await self._guard._agent.atoken(self._guard._scope, **options)

    @contextmanager
    def _deciding(self) -> Iterator[tuple[Attempt, TokenOptions]]:
        """Yields the attempt, and the options for the agent's access token."""
        call = self._call
        arguments = self._details[0]["arguments"]
        with call._authorizing() as attempt:
            if not isinstance(attempt, Attempt):
                attempt = Attempt(self._tool, arguments, self._guard._scope, call.id, call.approval_id)
            try:
                yield attempt, self._guard._options | {"wait": call.wait}
            finally:
                call.approval_id = attempt.approval_id

    @contextmanager
    def _requesting(self) -> Iterator[tuple[Token | None, TokenOptions]]:
        """Yields the prepared token if it is still valid, and the options for requesting a new one."""
        call = self._call
        options: TokenOptions = {"details": self._details, "wait": call.wait, "approval_id": call.approval_id}
        with call._authorizing() as token:
            if not isinstance(token, Token) or token.expires_at <= datetime.now(timezone.utc):
                token = None
            try:
                yield token, self._guard._options | options
            except ApprovalRequired as approval:
                call.approval_id = approval.approval_id
                raise

    def _take_turn(self, stack: ExitStack | AsyncExitStack) -> bool:
        """Locks out other attempts at this call until `stack` exits, because each would replace the last one's token.

        Returns false if one is already running.
        """
        running = _running.get()
        key = json.dumps(self._details, sort_keys=True)
        if running.setdefault(key, stack) is not stack:
            return False
        stack.callback(running.pop, key)
        return True

    async def _retire(self, token: Token) -> None:
        """Consumes the token if no service did. Until it is consumed, its approval can be redeemed again."""
        try:
            with suppress(Denied):
                await self._guard._issuer.consume(token)
        except AuthRAIError as error:
            # The function has run. Raising would discard its result and invite a retry.
            log.warning("Could not confirm that the token for %s was consumed: %s", self._tool, error)

    def _current_details(self) -> Details:
        return tool_details(self._tool, self._arguments(), self._call.id)

    def _if_unchanged(self, passed: dict[str, Token]) -> dict[str, Token]:
        if self._current_details() != self._details:
            message = f"The arguments of {self._tool} changed while the call was being decided. Pass it a copy."
            raise InvalidRequest(message, code="invalid_arguments")
        return passed


def unguarded(tool: str) -> str:
    """Returns what the model is told when an adapter blocks a tool."""
    return f"The call has not run, because the tool {tool} has no guard. Add one, or list the tool in `exempt`."


def names_of(exempt: Collection[str]) -> frozenset[str]:
    """Validates an adapter's list of exempt tools."""
    if isinstance(exempt, str) or not all(isinstance(name, str) for name in exempt):
        raise ConfigurationError('exempt must be a list of tool names, such as ["search"].')
    return frozenset(exempt)


class Outcome:
    """Runs a `with` block as a `GuardedCall`, and catches the errors that a model run can recover from.

    Outages and configuration errors propagate: the model cannot fix them, and a failed run can be resumed.

    Attributes:
        pending: The data to pause the run with: `approval_id`, `approval_url` and `expires_at` (RFC 3339). It also has
            `call_id`, unless the approval is for the agent's access token.
        rejection: The message to give the model instead of the tool's result.
    """

    def __init__(self, call: GuardedCall) -> None:
        self._call = call
        self.pending: dict[str, str] | None = None
        self.rejection: str | None = None

    def __enter__(self) -> Outcome:
        self._call.__enter__()
        return self

    def __exit__(self, _: object, error: BaseException | None, __: object) -> bool:
        self._call.__exit__()
        if error is not None and not isinstance(error, Exception):
            return False

        # The call records its approval even if the framework turned the exception into a message.
        if approval := self._call.pending:
            self.pending = {
                **({"call_id": self._call.id} if approval.approval_id == self._call.approval_id else {}),
                "approval_id": approval.approval_id,
                "approval_url": approval.approval_url,
                "expires_at": approval.expires_at.isoformat(timespec="seconds"),
            }
            error = approval

        if isinstance(error, AuthRAIError) and not isinstance(error, Unavailable | ServerError | ConfigurationError):
            self.rejection = f"This call is not allowed ({error.code}): {error.message}"
        return self.rejection is not None
