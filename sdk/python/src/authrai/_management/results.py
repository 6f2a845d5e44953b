"""The results that arrive piece by piece: lists, downloads and streams, each for threads and for tasks."""

from __future__ import annotations

from collections.abc import AsyncGenerator, AsyncIterator, Callable, Generator, Iterator, Mapping
from contextlib import aclosing
from typing import Any, Generic, TypeVar

from typing_extensions import Self

Item = TypeVar("Item")
Page = TypeVar("Page")
Names = Mapping[str, str]


class Listing(Generic[Item, Page]):
    """A list of the API. A `for` reads all of it, and requests each page when it is needed.

    The argument `limit` is the size of a page, and does not end the loop. Each loop begins again at the start.
    """

    def __init__(self, pages: Callable[[], Iterator[Page]]) -> None:
        self._pages = pages

    def __iter__(self) -> Iterator[Item]:
        page: Any
        for page in self._pages():
            yield from page.data

    def pages(self) -> Iterator[Page]:
        """Yields whole pages."""
        return self._pages()

    def page(self) -> Page:
        """Returns only the first page, with its `data`, their `names`, the `total` and `next_starting_after`."""
        return next(self._pages())


class AsyncListing(Generic[Item, Page]):
    """Is `Listing` for `async for`."""

    def __init__(self, pages: Callable[[], AsyncGenerator[Page, None]]) -> None:
        self._pages = pages

    async def __aiter__(self) -> AsyncIterator[Item]:
        page: Any
        async for page in self._pages():
            for item in page.data:
                yield item

    def pages(self) -> AsyncIterator[Page]:
        """Yields whole pages."""
        return self._pages()

    async def page(self) -> Page:
        """Returns only the first page, with its `data`, the `total` and `next_starting_after`."""
        async with aclosing(self._pages()) as pages:
            return await anext(pages)


class Stream(Iterator[Item]):
    """An open connection, whose items a `for` reads as they arrive. Leaving a `with` closes it."""

    def __init__(self, values: Generator[Any, None, None], read: Callable[[Any], Item]) -> None:
        self._values = values
        self._read = read

    def __next__(self) -> Item:
        return self._read(next(self._values))

    def close(self) -> None:
        """Ends the connection."""
        self._values.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class AsyncStream(AsyncIterator[Item]):
    """Is `Stream` for `async for` and `async with`."""

    def __init__(self, values: AsyncGenerator[Any, None], read: Callable[[Any], Item]) -> None:
        self._values = values
        self._read = read

    async def __anext__(self) -> Item:
        return self._read(await anext(self._values))

    async def aclose(self) -> None:
        """Ends the connection."""
        await self._values.aclose()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()


class EventStream(Stream[Item]):
    """The audit log as it grows.

    Attributes:
        names: The current names, by id, of the objects that the event which was read last mentions.
    """

    def __init__(self, values: Generator[Any, None, None], read: Callable[[Any], Item], names: Names) -> None:
        super().__init__(values, read)
        self.names = names


class AsyncEventStream(AsyncStream[Item]):
    """Is `EventStream` for `async for` and `async with`."""

    def __init__(self, values: AsyncGenerator[Any, None], read: Callable[[Any], Item], names: Names) -> None:
        super().__init__(values, read)
        self.names = names


class Download(Stream[bytes]):
    """A file in pieces, for `file.writelines(download)`. One that breaks off raises `Unavailable`.

    Attributes:
        headers: Those of the answer, such as `Content-Disposition` and `AuthRAI-Checkpoint`.
    """

    def __init__(self, headers: Mapping[str, str], pieces: Generator[bytes, None, None]) -> None:
        super().__init__(pieces, bytes)
        self.headers = headers


class AsyncDownload(AsyncStream[bytes]):
    """Is `Download` for `async for`."""

    def __init__(self, headers: Mapping[str, str], pieces: AsyncGenerator[bytes, None]) -> None:
        super().__init__(pieces, bytes)
        self.headers = headers
