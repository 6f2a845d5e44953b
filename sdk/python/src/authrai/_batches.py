"""Batches concurrent verifications into one request.

A verification only joins a batch that has not been sent yet: the node must see each token after the caller presented
it, or a revocation could be missed. A batch is sent once all ready tasks have joined. While another request is in
flight, the batch keeps filling until that one completes, but only briefly, so that a slow node does not stall other
callers. There is one thread switch per batch rather than per caller.
"""

from __future__ import annotations

import asyncio
import contextlib
import copy
import threading
from collections.abc import Awaitable, Callable
from typing import Any

from . import _runtime
from .errors import AuthRAIError, Unavailable

MAX_ITEMS = 100
# Nodes read bodies larger than 128 KiB at a lower priority.
MAX_BYTES = 120 * 1024
# How long a batch waits for an earlier one to complete, in seconds.
MAX_WAIT = 0.025


class _Batch:
    """The items from tasks on one `loop`, or from all threads if `loop` is `None`."""

    def __init__(self, loop: asyncio.AbstractEventLoop | None) -> None:
        self.loop = loop
        self.items: list[Any] = []
        self.size = 0
        self.done: Any = asyncio.Event() if loop else threading.Event()
        self.outcome: list[Any] | AuthRAIError = Unavailable("The verification was interrupted. Try again.")

    def result(self, place: int) -> Any:
        if isinstance(self.outcome, AuthRAIError):
            raise copy.copy(self.outcome)
        return self.outcome[place]

    def soon(self, function: Callable[[], object]) -> None:
        """Schedules a function on the callers' loop, after its ready tasks. Without a loop, runs it immediately."""
        if self.loop is None:
            function()
            return
        # If the callers were canceled, their loop may already be closed.
        with contextlib.suppress(RuntimeError):
            self.loop.call_soon_threadsafe(function)


class Batches:
    """Collects items from threads and tasks. `send` runs on the SDK's loop, and returns a result for each item."""

    def __init__(self, send: Callable[[list[Any]], Awaitable[list[Any]]]) -> None:
        self._send = send
        self._lock = threading.Lock()
        self._open: dict[asyncio.AbstractEventLoop | None, _Batch] = {}
        self._in_flight: set[asyncio.Future[None]] = set()

    def submit(self, item: Any, size: int) -> Any:
        """Returns the result for an item of `size` bytes."""
        batch, place = self._join(item, size, None)
        batch.done.wait()
        return batch.result(place)

    async def asubmit(self, item: Any, size: int) -> Any:
        """Async version of `submit`. Canceling it does not affect the batch."""
        batch, place = self._join(item, size, asyncio.get_running_loop())
        await batch.done.wait()
        return batch.result(place)

    def _join(self, item: Any, size: int, loop: asyncio.AbstractEventLoop | None) -> tuple[_Batch, int]:
        with self._lock:
            batch = self._open.get(loop)
            if batch is None or len(batch.items) == MAX_ITEMS or batch.size + size > MAX_BYTES:
                batch = self._open[loop] = self._begin(loop)
            batch.items.append(item)
            batch.size += size
            return batch, len(batch.items) - 1

    def _begin(self, loop: asyncio.AbstractEventLoop | None) -> _Batch:
        """Creates a batch and schedules its delivery. The request continues the first caller's trace."""
        batch = _Batch(loop)
        sdk = _runtime.loop()
        batch.soon(lambda: sdk.call_soon_threadsafe(lambda: _runtime.spawn(self._deliver(batch))))
        return batch

    async def _deliver(self, batch: _Batch) -> None:
        if self._in_flight:
            await asyncio.wait(self._in_flight, timeout=MAX_WAIT, return_when=asyncio.FIRST_COMPLETED)

        with self._lock:
            if self._open.get(batch.loop) is batch:
                del self._open[batch.loop]

        completed = asyncio.get_running_loop().create_future()
        self._in_flight.add(completed)
        try:
            batch.outcome = await self._send(batch.items)
        except AuthRAIError as error:
            batch.outcome = error
        finally:
            self._in_flight.remove(completed)
            completed.set_result(None)
            batch.soon(batch.done.set)
