"""The one event loop on which the SDK talks to AuthRAI.

It runs on a daemon thread, which starts at the first request of a process. Threads block on it, and tasks of any other
loop await it. So every behaviour is written once, as a coroutine, and all callers share connections, tokens and
batches. The context variables of a caller, such as its trace, travel with its coroutine.
"""

from __future__ import annotations

import asyncio
import contextlib
import os
import selectors
import threading
from collections.abc import AsyncGenerator, Callable, Coroutine, Generator
from concurrent.futures import Future, ThreadPoolExecutor
from typing import Any, Generic, TypeVar

from ._greenlets import new_loop, run_forever

T = TypeVar("T")

_process = object()


def _forked() -> None:
    global _process
    _process = object()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_forked)


class PerProcess(Generic[T]):
    """A value that is made anew after a fork, because the parent's threads, locks and sockets are of no use there.

    The parent's value stays referenced: its finalizers would take sockets out of the selector that both share.
    """

    def __init__(self, make: Callable[[], T]) -> None:
        self._make = make
        self._values: dict[object, T] = {}

    def get(self) -> T:
        """Returns the value of this process. Threads that race may each make one, and all get the same."""
        # uWSGI forks without running Python's hooks, and a process id alone can be reused.
        # Patching by gevent counts as a fork, because its locks cannot wait for a thread that started before.
        process = (_process, os.getpid(), selectors.DefaultSelector)
        try:
            return self._values[process]
        except KeyError:
            return self._values.setdefault(process, self._make())


class _DaemonThreads(ThreadPoolExecutor):
    """Runs the loop's name lookups. The standard pool refuses them once the main thread has ended."""

    def submit(self, function: Callable[..., T], /, *args: Any, **kwargs: Any) -> Future[T]:
        future: Future[T] = Future()

        def work() -> None:
            try:
                future.set_result(function(*args, **kwargs))
            except Exception as error:
                future.set_exception(error)

        future.set_running_or_notify_cancel()
        threading.Thread(target=work, name="authrai-blocking", daemon=True).start()
        return future


class _Runtime:
    def __init__(self) -> None:
        self.lock = threading.Lock()
        self.loop: asyncio.AbstractEventLoop | None = None
        # A loop holds only weak references to its tasks.
        self.tasks: set[asyncio.Task[Any]] = set()


_runtime = PerProcess(_Runtime)


def loop() -> asyncio.AbstractEventLoop:
    """Returns the SDK's loop, and starts it if necessary."""
    runtime = _runtime.get()
    with runtime.lock:
        if runtime.loop is None:
            new = new_loop()
            new.set_default_executor(_DaemonThreads())
            threading.Thread(target=run_forever, args=(new,), name="authrai", daemon=True).start()
            runtime.loop = new
        return runtime.loop


def spawn(work: Coroutine[Any, Any, T]) -> asyncio.Task[T]:
    """Starts a task that goes on if nobody waits for it. Only code on the SDK's loop can call this."""
    tasks = _runtime.get().tasks
    task = asyncio.create_task(work)
    tasks.add(task)
    task.add_done_callback(tasks.discard)
    return task


def run(work: Coroutine[Any, Any, T]) -> T:
    """Blocks until the SDK's loop has done the work. An interrupt cancels the work."""
    future = asyncio.run_coroutine_threadsafe(work, loop())
    try:
        return future.result()
    finally:
        future.cancel()


async def arun(work: Coroutine[Any, Any, T]) -> T:
    """Waits until the SDK's loop has done the work. Cancelling the caller cancels the work."""
    return await asyncio.wrap_future(asyncio.run_coroutine_threadsafe(work, loop()))


async def _next(items: AsyncGenerator[T, None]) -> T | None:
    return await anext(items, None)


def _close(items: AsyncGenerator[Any, None]) -> None:
    """Closes a generator without waiting, because the garbage collector can call this on any thread."""

    async def close() -> None:
        # A generator that is still running is being cancelled, which closes it too.
        with contextlib.suppress(RuntimeError):
            await items.aclose()

    loop().call_soon_threadsafe(lambda: spawn(close()))


def iterate(items: AsyncGenerator[T, None]) -> Generator[T, None, None]:
    """Runs a generator on the SDK's loop, one item at a time. It must not yield `None`."""
    try:
        while (item := run(_next(items))) is not None:
            yield item
    finally:
        _close(items)


async def aiterate(items: AsyncGenerator[T, None]) -> AsyncGenerator[T, None]:
    """Is `iterate` for a task."""
    try:
        while (item := await arun(_next(items))) is not None:
            yield item
    finally:
        _close(items)
