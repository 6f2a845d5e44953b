"""Attacks with the tokens of a trusted platform."""

import http.client
import socket
import threading
from urllib.parse import urlencode

import requests

from conftest import TIMEOUT_S
from fake_platform import Platform

GRANT = {"grant_type": "urn:ietf:params:oauth:grant-type:jwt-bearer", "scope": "a"}


class SlowPlatform(Platform):
    """A platform that counts the fetches of its keys, and answers them once `released` is set."""

    def __init__(self):
        super().__init__()
        self.fetches, self.asked, self.released = 0, threading.Event(), threading.Event()

    def answer(self, path, query):
        if path == "/keys":
            self.fetches += 1
            self.asked.set()
            self.released.wait(TIMEOUT_S)
        return super().answer(path, query)


def trust(node, platform, **settings):
    """Trusts the platform, and returns the id of the issuer."""
    issuer = {"name": "platform", "kind": "workload", "issuer": platform.url, **settings}
    return node.post("/v1/trusted-issuers", issuer, 201)["id"]


def workload(node, issuer):
    """Returns the id of a new agent that the jobs of the issuer can be."""
    agent = node.agent()["id"]
    node.post(f"/v1/agents/{agent}/identities", {"trusted_issuer_id": issuer, "claims": {"sub": "job"}}, 201)
    return agent


def ask(node, **form):
    answer = requests.post(f"{node.url}/oauth/token", data={**GRANT, **form}, timeout=TIMEOUT_S)
    return answer.status_code, answer.json().get("error")


def test_a_client_that_disconnects_causes_no_second_fetch(node):
    platform = SlowPlatform()
    workload(node, trust(node, platform))
    assertion = platform.sign(node.url)
    connection = http.client.HTTPConnection(node.url.removeprefix("http://"), timeout=TIMEOUT_S)
    connection.request("POST", "/oauth/token", urlencode({**GRANT, "assertion": assertion}))
    assert platform.asked.wait(TIMEOUT_S)
    connection.sock.shutdown(socket.SHUT_WR)
    assert connection.sock.recv(1) == b"", "the node drops the request"
    connection.close()
    platform.released.set()
    assert ask(node, assertion=assertion) == (200, None)
    assert platform.fetches == 1


def test_a_single_use_token_that_matches_two_agents_works_once(node):
    platform = Platform()
    issuer = trust(node, platform, single_use=True)
    first, second = workload(node, issuer), workload(node, issuer)
    assertion = platform.sign(node.url)
    assert ask(node, assertion=assertion, client_id=first) == (200, None)
    assert ask(node, assertion=assertion, client_id=second) == (400, "invalid_grant")
    assert ask(node, assertion=platform.sign(node.url), client_id=second) == (200, None)
