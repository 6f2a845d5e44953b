"""Adds an agent's token to httpx, httpx2 and requests calls that go to the token's resource."""

from __future__ import annotations

import importlib
import importlib.util
import logging
import re
from collections.abc import AsyncGenerator, Awaitable, Callable, Generator
from typing import TYPE_CHECKING, Any, TypeVar
from urllib.parse import SplitResult, unquote, urljoin, urlsplit

from ._settings import web_url
from ._trace import traceparent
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


def _present(request: Any, token: Token) -> Any:
    request.headers.update(token.headers)
    if trace := traceparent():
        request.headers.setdefault("traceparent", trace)
    return request
