"""Lets test_sdk_scenarios.py use the Python SDK: `sdk_driver.py sync` with threads, `sdk_driver.py async` with tasks.

Every SDK has such a driver. It creates an agent, a verifier and, if the SDK has one, an `AuthRAI` client from the
environment. The agent and the verifier use the resource in SERVICE. Each JSON line gets one JSON response, in order:

  {"do": "token", "scope": S, "callers": N, "wait": B}
      N concurrent callers request a token, and the response is {"ok": [each caller's raw token]}.
  {"do": "verify", "tokens": [T, …], "scope": S}
      Verifies all concurrently: {"ok": ["valid", or the rejection reason, …]}.
  {"do": "revoke", "token": T}
      The agent revokes its token: {"ok": null}.
  {"do": "create_agent", "name": N}
      Creates an agent, and reads it back: {"ok": its id}.

Any other outcome is {"error": the kind of error, "approval_id": its approval or null, "message": its text}. The kinds
include "ApprovalRequired", "Denied" and "Unavailable".
"""

import asyncio
import json
import os
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from authrai import Agent, AsyncAuthRAI, AuthRAI, AuthRAIError, InsufficientScope, InvalidToken, Verifier

SERVICE = os.environ["SERVICE"]
IS_ASYNC = sys.argv[1] == "async"
agent, verifier = Agent.from_env(), Verifier.from_env(service=SERVICE)
api = (AsyncAuthRAI if IS_ASYNC else AuthRAI).from_env()
loop = asyncio.new_event_loop()


def concurrently(client, method, calls, **options):
    """Calls a method concurrently, once per argument list, and returns each result or error."""

    async def tasks():
        async_method = getattr(client, f"a{method}")
        return await asyncio.gather(*(async_method(*call, **options) for call in calls), return_exceptions=True)

    def thread(call):
        start.wait()
        return getattr(client, method)(*call, **options)

    if IS_ASYNC:
        return loop.run_until_complete(tasks())
    start = threading.Barrier(len(calls))
    with ThreadPoolExecutor(len(calls)) as threads:
        futures = [threads.submit(thread, call) for call in calls]
    return [future.exception() or future.result() for future in futures]


def succeeded(result):
    if isinstance(result, Exception):
        raise result
    return result


def verdict(result):
    if isinstance(result, InsufficientScope):
        return "insufficient_scope"
    return result.reason if isinstance(result, InvalidToken) else succeeded(result) and "valid"


def token(scope, callers, wait):
    options = {"resource": SERVICE, "wait": wait}
    return [succeeded(it).text for it in concurrently(agent, "token", [[scope]] * callers, **options)]


def verify(tokens, scope):
    return [verdict(it) for it in concurrently(verifier, "verify", [[token, scope] for token in tokens])]


def revoke(token):
    return succeeded(*concurrently(agent, "revoke", [[token]]))


def create_agent(name):
    done = loop.run_until_complete if IS_ASYNC else lambda result: result
    return done(api.agents.get(done(api.agents.create(name=name, owner="tests")).id)).id


COMMANDS = {command.__name__: command for command in (token, verify, revoke, create_agent)}
for line in sys.stdin:
    command = json.loads(line)
    try:
        response = {"ok": COMMANDS[command.pop("do")](**command)}
    except AuthRAIError as error:
        approval = getattr(error, "approval_id", None)
        response = {"error": type(error).__name__, "approval_id": approval, "message": str(error)}
    print(json.dumps(response), flush=True)
