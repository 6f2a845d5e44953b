"""Adds an agent's token to httpx, httpx2 and requests calls that go to the token's resource."""

from __future__ import annotations

import importlib
import importlib.util
import logging
import re
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator
from contextlib import aclosing, suppress
from typing import TYPE_CHECKING, Any, TypeVar
from urllib.parse import SplitResult, unquote, urljoin, urlsplit

from ._problems import error_in, may_be_problem
from ._settings import web_url
from ._trace import traceparent
from .calls import IDEMPOTENCY_KEY
from .errors import AuthRAIError, ConfigurationError
from .token import Token

R = TypeVar("R")
log = logging.getLogger("authrai")

# Each library accepts only subclasses of its own `Auth`.
_LIBRARIES = [importlib.import_module(name) for name in ("httpx2", "httpx") if importlib.util.find_spec(name)]
_REPLAYABLE_BODIES = tuple(library.ByteStream for library in _LIBRARIES)

if TYPE_CHECKING:
    import httpx
    import httpx2

    class _LibraryAuth(httpx2.Auth, httpx.Auth):  # type: ignore[misc]
        pass
else:
    _LibraryAuth = type("_LibraryAuth", tuple(dict.fromkeys(library.Auth for library in _LIBRARIES)), {})


class _Area:
    """The URLs on one origin that lie under a base path, compared by whole segments."""

    def __init__(self, url: str) -> None:
        base = web_url(url, "base_url (or resource)")
        self.url = url
        self._origin = _origin_of(base)
        self._path = base.path.rstrip("/")

    def has(self, url: str) -> bool:
        try:
            parts = urlsplit(url)
            return _origin_of(parts) == self._origin and "\\" not in parts.netloc and self.has_path(parts.path)
        except ValueError:
            return False

    def has_path(self, path: str) -> bool:
        if not self._path:
            return True
        # Servers and proxies decode paths differently, so match every spelling of `..` that any of them accepts.
        climbs = re.search(r"[/\\]\.\.([/\\;]|$)", unquote(unquote(path)))
        return f"{path}/".startswith(f"{self._path}/") and not climbs


def _origin_of(url: SplitResult) -> tuple[str, str | None, int]:
    return url.scheme, url.hostname, url.port or (443 if url.scheme == "https" else 80)


class Auth(_LibraryAuth):
    """Returned by `Agent.auth`. Any number of sync and async clients can share it.

    httpx and httpx2 follow redirects without consulting `auth`, and strip the token only when the origin changes. For
    redirects to another path, this class strips it through the `trace` extension, so a custom transport that ignores
    the extension will send the token there.
    """

    def __init__(
        self, url: str, token: Callable[[Token | None], Token], atoken: Callable[[Token | None], Awaitable[Token]]
    ) -> None:
        """`token` and `atoken` take the token that the service rejected, if any, and return a different one."""
        self._area = _Area(url)
        self._token = token
        self._atoken = atoken

    def __repr__(self) -> str:
        return f"Auth({self._area.url!r})"

    def sync_auth_flow(self, request: Any) -> Generator[Any, Any, None]:
        """The auth flow for an httpx or httpx2 `Client`."""
        if not self._area.has(str(request.url)):
            self._explain((yield request))
            return
        other_trace = request.extensions.get("trace")

        def trace(event: str, info: dict[str, Any]) -> None:
            self._confine(event, info)
            if other_trace:
                other_trace(event, info)

        request.extensions = {**request.extensions, "trace": trace}
        token = self._token(None)
        response = yield _present(request, token)
        if self._rejects(response):
            token = self._token(token)
            if isinstance(response.request.stream, _REPLAYABLE_BODIES):
                yield _present(response.request, token)

    async def async_auth_flow(self, request: Any) -> AsyncGenerator[Any, Any]:
        """The auth flow for an httpx or httpx2 `AsyncClient`. Does not block the event loop."""
        if not self._area.has(str(request.url)):
            self._explain((yield request))
            return
        other_trace = request.extensions.get("trace")

        async def trace(event: str, info: dict[str, Any]) -> None:
            self._confine(event, info)
            if other_trace:
                await other_trace(event, info)

        request.extensions = {**request.extensions, "trace": trace}
        token = await self._atoken(None)
        response = yield _present(request, token)
        if self._rejects(response):
            token = await self._atoken(token)
            if isinstance(response.request.stream, _REPLAYABLE_BODIES):
                yield _present(response.request, token)

    def __call__(self, request: R) -> R:
        """The auth handler for requests, which calls the hook on each response before following a redirect."""
        prepared: Any = request
        if not self._area.has(prepared.url):
            prepared.register_hook("response", lambda response, **_: self._explain(response))
            return request
        token = self._token(None)
        may_renew = True

        def hook(response: Any, **options: Any) -> Any:
            nonlocal token, may_renew
            sent = response.request
            if may_renew and self._rejects(response):
                token = self._token(token)
                may_renew = False
                if isinstance(sent.body, str | bytes | None):
                    response.close()
                    response = response.connection.send(_present(sent, token), **options)

            if response.is_redirect and not self._area.has(urljoin(sent.url, response.headers["Location"])):
                # The next request is a copy of this one.
                sent.headers.pop("Authorization", None)
            return response

        _present(prepared, token).register_hook("response", hook)
        return request

    def _confine(self, event: str, info: dict[str, Any]) -> None:
        """Strips the token from a request that httpcore is about to send, if its path is outside the resource."""
        if event.endswith(".send_request_headers.started"):
            request = info["request"]
            target = request.url.target.decode("latin-1")
            # A request to a proxy has an absolute URL as its target.
            path = target.partition("?")[0] if target.startswith("/") else urlsplit(target).path
            if not self._area.has_path(path):
                request.headers = [header for header in request.headers if header[0].lower() != b"authorization"]

    def _rejects(self, response: Any) -> bool:
        """Returns whether the service rejected the token. After a redirect, only the last request is retried."""
        sent = response.request
        return response.status_code == 401 and "Authorization" in sent.headers and self._area.has(str(sent.url))

    def _explain(self, response: Any) -> None:
        if response.status_code == 401:
            log.warning(
                "A request got a 401. No token was sent, because the URL is not under %s. If the service's URL "
                "differs from its resource, pass base_url to agent.auth().",
                self._area.url,
            )


class CallAuth(Auth):
    """Sends the one request of a guarded function, and raises if the service rejects the call.

    Attributes:
        failure: What it raised. The guard reads this, because an HTTP client may catch or wrap the exception.
    """

    def __init__(self, auth: Auth, key: str | None) -> None:
        super().__init__(auth._area.url, auth._token, auth._atoken)
        self.failure: AuthRAIError | None = None
        self._key = key
        self._is_used = False

    def sync_auth_flow(self, request: Any) -> Generator[Any, Any, None]:
        flow = super().sync_auth_flow(self._begin(request))
        response = yield next(flow)
        with suppress(StopIteration):
            response = yield flow.send(response)

        if may_be_problem(response):
            response.read()
            self._fail(error_in(response))

    async def async_auth_flow(self, request: Any) -> AsyncGenerator[Any, Any]:
        async with aclosing(super().async_auth_flow(self._begin(request))) as flow:
            response = yield await anext(flow)
            with suppress(StopAsyncIteration):
                response = yield await flow.asend(response)

        if may_be_problem(response):
            await response.aread()
            self._fail(error_in(response))

    def __call__(self, request: R) -> R:
        def check(response: Any, **_: Any) -> None:
            if may_be_problem(response):
                self._fail(error_in(response))

        super().__call__(self._begin(request)).register_hook("response", check)
        return request

    def _begin(self, request: Any) -> Any:
        if self._is_used:
            message = "A guarded function can send only one request, because it runs again after an approval."
            self._fail(self.failure or ConfigurationError(f"{message} Split the tool, and turn off retries."))
        self._is_used = True

        if not self._area.has(str(request.url)):
            self._fail(ConfigurationError(f"The URL is not under {self._area.url}. Pass base_url to agent.guard()."))
        if self._key:
            request.headers.setdefault(IDEMPOTENCY_KEY, self._key)
        return request

    def _fail(self, error: AuthRAIError | None) -> None:
        if error:
            self.failure = error
            raise error


def _present(request: Any, token: Token) -> Any:
    request.headers.update(token.headers)
    if trace := traceparent():
        request.headers.setdefault("traceparent", trace)
    return request
