"""A node's issuing rate under full load. The node and the load generator share all CPUs."""

from __future__ import annotations

import wrk
from wrk import RequestFile

CONNECTIONS = 256
SECONDS = 4


def rate(port: int, requests: RequestFile) -> float:
    """Returns the tokens per second that a node issues under full load."""
    return wrk.load(port, requests, connections=CONNECTIONS, seconds=SECONDS).rate
