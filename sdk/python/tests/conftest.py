"""Shared fixtures. Most tests use the one `authrai` node, even if the package is not installed."""

import time
from collections.abc import Iterator

import pytest
from authrai._pytest_plugin import authrai as authrai
from authrai._reporter import flush_all
from authrai.testing import DevNode
from clocked import ClockedNode
from relay import PATIENCE, SERVICE, Relay, serving


@pytest.fixture(scope="session", autouse=True)
def service(authrai: DevNode) -> None:
    """Registers the shared service before any test gets a token for it, which registering would revoke."""
    authrai.resource(SERVICE, "a b calls.run db.read db.write pay", name="Reports")


@pytest.fixture
def clocked(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[ClockedNode]:
    """A new node whose clock the test can advance. `time.time` follows it, because agents sign with the time."""
    node = ClockedNode(tmp_path_factory.mktemp("clock"))
    system_time = time.time
    monkeypatch.setattr(time, "time", lambda: system_time() + node.advanced_s)
    with node:
        yield node


@pytest.fixture
def relay(authrai: DevNode) -> Iterator[Relay]:
    """A proxy to the node that records requests, and can drop, hold or modify them."""
    relay = Relay(authrai)
    with serving(relay) as relay.url:
        yield relay
        relay.released.set()
        # A later server may get the same port, and must not receive this test's reports.
        relay.is_down = False
        flush_all(PATIENCE)
