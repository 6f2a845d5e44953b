"""Isolates the SDK's event loop when gevent or eventlet has turned its thread into a greenlet.

Unlike a thread, a greenlet shares asyncio's "running loop" with the application, and survives a fork.
"""

from __future__ import annotations

import asyncio
import os
import selectors
import sys
import threading
from typing import Any


def new_loop() -> asyncio.AbstractEventLoop:
    """Returns a loop that yields to other greenlets (uvloop does not) and runs only in this process."""
    owner = os.getpid()

    # Defined here, because a server may monkey-patch `selectors` after this module is imported.
    class Selector(selectors.DefaultSelector):
        def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
            ready = super().select(timeout)
            if os.getpid() != owner:
                # A forked copy must neither read nor close its parent's sockets.
                threading.Event().wait()
            return ready

    return asyncio.SelectorEventLoop(Selector())


def run_forever(loop: asyncio.AbstractEventLoop) -> None:
    """Runs the loop on the current thread or greenlet."""
    greenlet = sys.modules.get("greenlet")
    if greenlet and greenlet.getcurrent().parent is not None:
        _hide_running_loop(greenlet, loop)
    loop.run_forever()


def _hide_running_loop(greenlet: Any, loop: asyncio.AbstractEventLoop) -> None:
    """Gives the current greenlet its own running loop. Django's ORM and `asyncio.run` fail if they see ours."""
    own = greenlet.getcurrent()
    previous = greenlet.gettrace()
    hidden = asyncio._get_running_loop()
    asyncio._set_running_loop(None)

    def on_switch(event: str, greenlets: tuple[object, object]) -> None:
        nonlocal hidden
        origin, target = greenlets
        if origin is own:
            asyncio._set_running_loop(hidden)
        if previous:
            previous(event, greenlets)
        if target is own:
            hidden = asyncio._get_running_loop()
            asyncio._set_running_loop(loop)

    greenlet.settrace(on_switch)
