"""Well-behaved clients that observe a cluster while one of its nodes is overloaded."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing, suppress
from dataclasses import dataclass
from http.client import HTTPConnection, HTTPException
from itertools import cycle

from attacks import VERIFY
from node import Api, Node

VERIFICATIONS_PER_SECOND = 50
REVOCATIONS_PER_SECOND = 10
LEASE_POLL_S = 0.1
#: A request that takes longer has failed.
TIMEOUT_S = 5
FAILURES = OSError, HTTPException, RuntimeError


@dataclass(frozen=True)
class Sample:
    """The outcome of one request."""

    succeeded: bool
    seconds: float


def verify(conditions: Mapping[str, object], api: Api, token: str) -> bool:
    """Returns whether the node reports the token as valid."""
    return bool(api.call("POST", VERIFY, {"token": token, **conditions})["valid"])


def revoke(api: Api, token: str) -> bool:
    """Returns true once the node acknowledges the revocation."""
    api.call("POST", "/v1/tokens/revoke", {"token": token})
    return True


def at_rate(rate: int, send: Callable[[Api, str], bool], apis: Sequence[Api], tokens: Sequence[str]) -> list[Sample]:
    """Sends each token once, to the nodes in turn. No request waits for another, so a stall cannot hide samples."""
    start = time.monotonic()
    pending = []
    with ThreadPoolExecutor(len(tokens)) as threads:
        for number, (token, api) in enumerate(zip(tokens, cycle(apis))):
            time.sleep(max(0, start + number / rate - time.monotonic()))
            pending.append(threads.submit(_sample, send, api, token))

    return [future.result() for future in pending]


def _sample(send: Callable[[Api, str], bool], api: Api, token: str) -> Sample:
    start = time.monotonic()
    try:
        succeeded = send(api, token)
    except FAILURES:
        succeeded = False
    return Sample(succeeded, time.monotonic() - start)


def reports_lost_lease(node: Node, end: float) -> bool:
    """Returns whether the node's readiness check fails before `end`."""
    with closing(HTTPConnection("127.0.0.1", node.port, timeout=TIMEOUT_S)) as connection:
        while time.monotonic() < end:
            try:
                connection.request("GET", "/readyz/verify")
                if b'"not_ready"' in connection.getresponse().read():
                    return True
            except FAILURES:
                connection.close()
            time.sleep(LEASE_POLL_S)
    return False


def members_without_lease(observer: Node, end: float) -> set[int]:
    """Returns the members that `observer` sees without a lease before `end`, even if their own API is backed up."""
    operator = Api(observer.port, observer.operator.key, timeout_s=TIMEOUT_S)
    lost: set[int] = set()
    while time.monotonic() < end:
        with suppress(*FAILURES):
            members = operator.call("GET", "/v1/cluster")["members"]
            lost.update(member["id"] for member in members if member["lease_left_ms"] == 0)
        time.sleep(LEASE_POLL_S)
    return lost
