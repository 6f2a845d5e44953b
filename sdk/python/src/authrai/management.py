"""The client that administers AuthRAI: it has a method for every route of the API."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping, Sequence

from typing_extensions import Self

from ._generated.async_resources import AsyncMethods
from ._generated.resources import Methods
from ._management.api import Api, AsyncApi
from ._management.operation import header_value
from ._management.results import AsyncDownload, AsyncEventStream, AsyncListing, Download, EventStream, Listing
from ._settings import required_variable
from ._transport import DEFAULT_TIMEOUT, Transport
from .errors import ConfigurationError

__all__ = [
    "AsyncAuthRAI",
    "AsyncDownload",
    "AsyncEventStream",
    "AsyncListing",
    "AuthRAI",
    "Download",
    "EventStream",
    "Listing",
]


class _Client(ABC):
    def __init__(
        self,
        url: str | Sequence[str],
        api_key: str | None = None,
        *,
        cookie: str | None = None,
        timeout: float = DEFAULT_TIMEOUT,
        ca_file: str | None = None,
        allow_http: bool = False,
    ) -> None:
        if (api_key is None) == (cookie is None):
            raise ConfigurationError("Pass an API key or an operator key as api_key, or else a person's cookie.")
        session = {} if cookie is None else {"Cookie": header_value("cookie", cookie), "AuthRAI-Session": "1"}
        self._connect(Transport(url, api_key=api_key, timeout=timeout, ca_file=ca_file, allow_http=allow_http), session)

    @abstractmethod
    def _connect(self, transport: Transport, headers: Mapping[str, str]) -> None: ...

    @classmethod
    def from_env(cls, *, timeout: float = DEFAULT_TIMEOUT, allow_http: bool = False) -> Self:
        """Returns the client for the nodes in AUTHRAI_URL, with the key in AUTHRAI_KEY."""
        url = required_variable("AUTHRAI_URL", "the URLs of the nodes, separated by commas")
        return cls(url, required_variable("AUTHRAI_KEY", "an API key"), timeout=timeout, allow_http=allow_http)


class AuthRAI(_Client, Methods):
    """Administers agents, policies, approvals and all else, as the holder of a key.

        client = AuthRAI.from_env()
        agent = client.agents.create(name="crawler", owner="research")
        for event in client.audit.list(event="token.denied"): ...

    An argument that is left out is not sent, so an `update` keeps that field; `None` clears it. Answers are the
    pydantic models of `authrai.models`. A secret in one is a plain attribute that `repr` leaves out.

    A call moves on to the next node until its deadline, and creates nothing twice. The few writes that are not safe to
    repeat raise `Unavailable` with the code `outcome_unknown` instead. A `delete` that had to be repeated can raise
    `NotFound`, because its first attempt has worked. The client is safe to share, and needs no closing.

    Args:
        url: The nodes, as a list or separated by commas.
        api_key: An API key, or an operator key for `cluster` and `organizations`.
        cookie: Instead of a key, the `name=value` of a person's session. Only a person can use `me`.
        timeout: The seconds for all attempts of a call together.
        ca_file: A PEM file with the CAs to trust, by default that in AUTHRAI_CA_FILE.
        allow_http: Permits plain http to other hosts than loopback.
    """

    def _connect(self, transport: Transport, headers: Mapping[str, str]) -> None:
        Methods.__init__(self, Api(transport, headers))


class AsyncAuthRAI(_Client, AsyncMethods):
    """Is `AuthRAI` for asyncio. Await each method, but read a list with `async for`."""

    def _connect(self, transport: Transport, headers: Mapping[str, str]) -> None:
        AsyncMethods.__init__(self, AsyncApi(transport, headers))
