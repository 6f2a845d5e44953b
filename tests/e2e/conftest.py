"""Test fixtures: a real node (`authrai dev`, from the binary in AUTHRAI_BIN) and a real browser."""

import socket
import threading

import pytest
from playwright.sync_api import sync_playwright

from support.clock import VARIABLE, Clock
from support.harness import CHROMIUM, running_node


def serve_nxdomain(socket_):
    """Runs a DNS server that responds to every query with NXDOMAIN."""
    while True:
        try:
            query, sender = socket_.recvfrom(4096)
        except OSError:
            return
        # The query id, the flags of a response to a recursive query, and one question.
        header = query[:2] + bytes([0x81, 0x83, 0, 1, 0, 0, 0, 0, 0, 0])
        question_end = query.index(0, 12) + 5
        socket_.sendto(header + query[12:question_end], sender)


@pytest.fixture(scope="session", autouse=True)
def state_home(tmp_path_factory):
    """Keeps the homes of stdio servers out of the user's own."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("XDG_STATE_HOME", str(tmp_path_factory.mktemp("state")))
        yield


@pytest.fixture(scope="session")
def dns():
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 0))
        threading.Thread(target=serve_nxdomain, args=(server,), daemon=True).start()
        yield f"127.0.0.1:{server.getsockname()[1]}"


@pytest.fixture(scope="module")
def clock(tmp_path_factory):
    """The clock of every node, gateway and command in a file. An advance lasts for the file's remaining tests."""
    clock = Clock(tmp_path_factory.mktemp("clock") / "clock")
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv(VARIABLE, str(clock.file))
        yield clock


@pytest.fixture(scope="module", autouse=True)
def clock_first(request):
    """Sets up the clock before any process starts, if one of the file's tests needs it."""
    if any("clock" in test.fixturenames for test in request.session.items if test.path == request.path):
        request.getfixturevalue("clock")


# One node per file, so that key changes do not affect other files.
@pytest.fixture(scope="module")
def node(tmp_path_factory, dns):
    # All tests share one address, so one test's failed authentications would rate-limit the next test.
    settings = {"AUTHRAI_DNS__SERVERS": dns, "AUTHRAI_RATE_LIMITS__OAUTH_PER_ADDRESS": "0"}
    with running_node(tmp_path_factory.mktemp("node"), **settings) as node:
        yield node


# One browser per file, because no test can use asyncio while Playwright runs.
@pytest.fixture(scope="module")
def browser():
    with sync_playwright() as playwright:
        yield playwright.chromium.launch(executable_path=CHROMIUM, args=["--disable-background-networking"])


@pytest.fixture
def page(browser):
    """A tab without cookies, as wide as a phone."""
    with browser.new_context(viewport={"width": 380, "height": 760}) as context:
        yield context.new_page()
