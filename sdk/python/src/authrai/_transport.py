"""Sends a request to a cluster: picks a node, fails over and retries, all within one deadline.

`Transport.request` and `body_of` run on the SDK's loop. Other code must call `send` or `asend`.
"""

from __future__ import annotations

import asyncio
import random
import ssl
import time
import uuid
from collections.abc import AsyncGenerator, Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Any

import anyio
import httpx2

from . import _runtime
from ._connections import pool, tls_context
from ._settings import node_urls, variable
from ._trace import traceparent
from ._version import __version__
from .errors import AuthRAIError, ConfigurationError, RateLimited, Unavailable, error_of

DEFAULT_TIMEOUT = 30.0
# Each attempt gets this fraction of the deadline, so that a hung node leaves time for the others.
ATTEMPT_SHARE = 1 / 4
# If a node has not responded after this fraction of the deadline, new calls start at another node.
SLOW_SHARE = 1 / 20
INITIAL_BACKOFF = 0.05
MAX_BACKOFF = 1.0
# The idle timeout for streams, in seconds. Nodes send keep-alive comments more often than this.
STREAM_IDLE_TIMEOUT = 45.0


@dataclass(frozen=True)
class Call:
    """An API request, shared by all of its attempts.

    Attributes:
        path: The percent-encoded path, with a leading slash.
        query: A list value repeats the parameter, and `None` omits it.
        json: The JSON body, or `None` for no body.
        form: Builds the body of an OAuth request. Called per attempt, because assertions are single-use.
        creates: Whether all attempts share one `Idempotency-Key`. A key in `headers` takes precedence.
        retryable: If false, an attempt gets the whole deadline, and is not retried if it may have taken effect.
        timeout: Overrides the transport's deadline, in seconds.
    """

    method: str
    path: str
    query: Mapping[str, Any] = field(default_factory=dict)
    json: Any = field(default=None, repr=False)
    form: Callable[[], Awaitable[Mapping[str, str]]] | None = None
    headers: Mapping[str, str] = field(default_factory=dict, repr=False)
    creates: bool = False
    retryable: bool = True
    timeout: float | None = None


class _NotDone(Unavailable):
    """A failed attempt that cannot have taken effect, even though no API error code says so."""


class Transport:
    """The HTTP transport for one cluster.

    Args:
        urls: The node URLs, as a list or a comma-separated string.
        api_key: Sent with every request.
        timeout: The deadline in seconds for a call, including retries.
        ca_file: A PEM file with the CAs to trust. Defaults to AUTHRAI_CA_FILE.
        allow_http: Allows plain HTTP to hosts other than loopback.
        min_index: Whether each request waits until its node has applied this transport's earlier writes.
    """

    def __init__(
        self,
        urls: str | Sequence[str],
        *,
        api_key: str | None = None,
        timeout: float = DEFAULT_TIMEOUT,
        ca_file: str | None = None,
        allow_http: bool = False,
        min_index: bool = True,
    ) -> None:
        if not isinstance(timeout, int | float) or not 0 < timeout < float("inf"):
            raise ConfigurationError("timeout must be a positive number of seconds.")

        self.urls = node_urls(urls, allow_http)
        self.timeout = timeout
        self.ca_file = ca_file or variable("AUTHRAI_CA_FILE")
        if self.ca_file:
            tls_context(self.ca_file)

        self._headers = httpx2.Headers({"User-Agent": f"authrai-python/{__version__}"})
        if api_key is not None:
            if not (api_key and api_key.isascii() and api_key.isprintable() and " " not in api_key):
                raise ConfigurationError("The API key is empty or contains whitespace. Check AUTHRAI_KEY.")
            self._headers["Authorization"] = f"Bearer {api_key}"

        self._sends_index = min_index
        self._index = 0
        self._preferred = 0

    def __reduce__(self) -> tuple[Any, ...]:
        raise TypeError(
            "An AuthRAI client cannot be pickled, because it may hold secrets. Create one where you need it."
        )

    def send(self, call: Call) -> httpx2.Response:
        """Returns the first successful response, with its body.

        Raises:
            Unavailable: No node responded before the deadline.
            AuthRAIError: A node rejected the call. The subclass says why.
        """
        return _runtime.run(self.request(call))

    async def asend(self, call: Call) -> httpx2.Response:
        """Async version of `send`."""
        return await _runtime.arun(self.request(call))

    async def request(self, call: Call, *, stream: bool = False) -> httpx2.Response:
        """Implements `send` on the SDK's loop. Tries each node in turn, and backs off between rounds."""
        timeout = call.timeout or self.timeout
        deadline = time.monotonic() + timeout
        headers = self._headers_of(call)
        failures: dict[str, AuthRAIError] = {}
        # A node that sent `Retry-After` is skipped until that time.
        not_before = [0.0] * len(self.urls)
        backoff = INITIAL_BACKOFF

        while True:
            for node in self._order():
                if not not_before[node] <= time.monotonic() < deadline:
                    continue
                try:
                    return await self._attempt(node, call, headers, deadline, stream)
                except RateLimited as error:
                    # The rate limit applies to the caller, so do not try to evade it on another node.
                    not_before = [time.monotonic() + (error.retry_after or 0)] * len(self.urls)
                    # A node omits `Retry-After` if waiting does not help.
                    is_final = error.code == "limit_reached" and error.retry_after is None
                    if is_final or not_before[node] + backoff >= deadline:
                        raise
                    failures[self.urls[node]] = error
                    break
                except Unavailable as error:
                    if not call.retryable and _can_have_effect(error):
                        self._move_on(node)
                        raise _outcome_unknown(error) from None
                    not_before[node] = time.monotonic() + (error.retry_after or 0)
                    failures[self.urls[node]] = error
                    self._move_on(node)

            resume = max(min(not_before), time.monotonic()) + random.uniform(backoff / 2, backoff)
            if resume >= deadline:
                raise _unavailable(failures, timeout)
            await asyncio.sleep(resume - time.monotonic())
            backoff = min(backoff * 2, MAX_BACKOFF)

    def _headers_of(self, call: Call) -> httpx2.Headers:
        headers = self._headers.copy()
        if call.creates:
            headers["Idempotency-Key"] = str(uuid.uuid4())
        if trace := traceparent():
            headers["traceparent"] = trace
        headers.update(call.headers)
        return headers

    def _order(self) -> list[int]:
        return [(self._preferred + step) % len(self.urls) for step in range(len(self.urls))]

    def _move_on(self, node: int) -> None:
        if self._preferred == node:
            self._preferred = (node + 1) % len(self.urls)

    async def _attempt(
        self, node: int, call: Call, headers: httpx2.Headers, deadline: float, stream: bool
    ) -> httpx2.Response:
        url = self.urls[node]
        timeout = call.timeout or self.timeout
        index = self._index

        slow = asyncio.get_running_loop().call_later(timeout * SLOW_SHARE, self._move_on, node)
        try:
            with anyio.fail_after(min(timeout * (ATTEMPT_SHARE if call.retryable else 1), deadline - time.monotonic())):
                request = await _request_of(call, url, headers, index)
                if stream:
                    request.extensions["timeout"] = {"read": STREAM_IDLE_TIMEOUT}
                response = await pool(url, self.ca_file).send(request, stream=stream)
        except (httpx2.RequestError, OSError) as error:
            kind = _NotDone if isinstance(error, httpx2.ConnectError) else Unavailable
            raise kind(_cause_of(error)) from None
        finally:
            slow.cancel()

        if response.is_success:
            written = response.headers.get("AuthRAI-Log-Index", "")
            if self._sends_index and written.isdecimal():
                self._index = max(self._index, int(written))
            return response

        rejection = _error_from(response, url)
        if rejection.code == "index_unknown" and index:
            # The cluster was restored or recreated, so there is no write to wait for.
            self._index = 0
            raise _NotDone(rejection.message)
        raise rejection


async def _request_of(call: Call, url: str, headers: httpx2.Headers, index: int) -> httpx2.Request:
    request = httpx2.Request(
        call.method,
        url + call.path,
        params={name: value for name, value in call.query.items() if value is not None} or None,
        headers=headers,
        json=call.json,
        data=await call.form() if call.form else None,
    )
    if index:
        request.headers.setdefault("AuthRAI-Min-Index", str(index))
    return request


async def body_of(response: httpx2.Response) -> AsyncGenerator[bytes, None]:
    """Yields a streamed response body, then closes it. Raises `Unavailable` if it is cut off or stalls."""
    try:
        async for chunk in response.aiter_bytes():
            yield chunk
    except httpx2.RequestError as error:
        raise Unavailable(f"The response was cut off ({type(error).__name__}). Retry the request.") from None
    finally:
        await response.aclose()


def json_of(response: httpx2.Response) -> dict[str, Any]:
    """Returns the JSON object in a response, or an empty dict if there is none."""
    try:
        body = response.json()
    except ValueError:
        return {}
    return body if isinstance(body, dict) else {}


def _error_from(response: httpx2.Response, url: str) -> AuthRAIError:
    status = response.status_code
    body = json_of(response)
    seconds = response.headers.get("Retry-After", "")
    retry_after = float(seconds) if seconds.isdecimal() else None

    if "code" in body and "request_id" in body:
        return error_of(status, body, retry_after)
    if status >= 500 or status in (408, 429):
        kind = RateLimited if status == 429 else Unavailable
        return kind(f"A proxy in front of the node returned {status}.", retry_after=retry_after)

    what = "a redirect, which the SDK never follows" if 300 <= status < 400 else "not an AuthRAI response"
    return ConfigurationError(f"{url} returned {status}, which is {what}. Use a node's URL.", status=status)


def _cause_of(error: BaseException) -> str:
    """Describes a failure's root cause. Omits the message of a protocol error, which may quote a header."""
    if isinstance(error, TimeoutError):
        return "The request timed out."

    cause: BaseException | None = error
    text = type(error).__name__
    while cause is not None:
        if isinstance(cause, ssl.SSLCertVerificationError):
            return f"Its certificate is not trusted: {cause.verify_message}. Set AUTHRAI_CA_FILE to your CA's PEM file."
        if isinstance(cause, OSError):
            text = f"{type(cause).__name__}: {cause}"
        cause = cause.__cause__ or cause.__context__
    return f"The connection failed ({text})."


def _can_have_effect(error: Unavailable) -> bool:
    return not isinstance(error, _NotDone) and error.code in (Unavailable.code, "outcome_unknown", "timed_out")


def _outcome_unknown(error: Unavailable) -> Unavailable:
    remedy = "The request may have taken effect and is not safe to retry. Check the object's current state first."
    return Unavailable(f"{error.message} {remedy}", code="outcome_unknown", request_id=error.request_id)


def _unavailable(failures: Mapping[str, AuthRAIError], timeout: float) -> Unavailable:
    """Builds an error that lists each node's last failure. The code comes from a node that responded."""
    causes = "".join(f"\n  {url}: {error.message}" for url, error in failures.items())
    reported = next((error for error in failures.values() if error.request_id), Unavailable(""))
    return Unavailable(
        f"No AuthRAI node could serve the request within {timeout:g} s. Check the URLs and nodes, then retry.{causes}",
        code=reported.code,
        request_id=reported.request_id,
        retry_after=reported.retry_after,
        body=reported.body,
    )
