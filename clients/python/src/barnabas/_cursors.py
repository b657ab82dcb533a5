"""The iterators of a consumer's loops. They tell a commit whether a loop body is still working on its records.

A generator cannot tell that itself: it stays suspended after a break or an exception while a variable refers to it, and
an asynchronous one is finalized later. Each `for` statement therefore gets a cursor, which it drops when it ends.
"""

from __future__ import annotations

import sys
import threading
import weakref
from collections.abc import AsyncGenerator, Callable, Generator
from typing import Any, TypeVar

T = TypeVar("T")


class Recipient:
    """Tracks whether the program has received the records that were last taken from the source."""

    def __init__(self) -> None:
        self.reference: Callable[[], object] | None = None
        """None until they are delivered. It returns None once their loop has ended."""

    def is_processing(self) -> bool:
        return (reference := self.reference) is not None and reference() is not None

    def has_left_loop(self) -> bool:
        return (reference := self.reference) is not None and reference() is None

    def note_polled(self) -> None:
        self.reference = lambda: True

    def note_sliced(self) -> None:
        """The records count as polled, except for another thread or during an exception, which `map` may raise."""
        thread = threading.get_ident()
        self.reference = lambda: (threading.get_ident() == thread and sys.exc_info()[0] is None) or None


def _calling_instruction() -> object:
    frame = sys._getframe(1).f_back
    return frame and (frame.f_code, frame.f_lasti)


class Cursor(Generator[T, None, None]):
    def __init__(self, items: Generator[T, None, None], recipient: Recipient) -> None:
        self._items = items
        self._recipient = recipient
        self._reference = weakref.ref(self)
        self._requested_at: object = None

    def __del__(self) -> None:
        # `islice(consumer, n)` and `next(iter(consumer))` drop the cursor in the instruction that requests its items.
        # A break or an exception in a loop body drops it elsewhere.
        if self._recipient.reference is self._reference and self._requested_at == _calling_instruction():
            self._recipient.note_sliced()

    def __iter__(self) -> Cursor[T]:
        return Cursor(self._items, self._recipient)

    def send(self, value: None = None) -> T:
        self._recipient.reference = None
        item = next(self._items)
        self._requested_at = _calling_instruction()
        self._recipient.reference = self._reference
        return item

    __next__ = send

    def throw(self, *exception: Any) -> T:
        self._recipient.reference = None
        return self._items.throw(*exception)


class AsyncCursor(AsyncGenerator[T, None]):
    def __init__(self, items: AsyncGenerator[T, None], recipient: Recipient) -> None:
        self._items = items
        self._recipient = recipient
        self._reference = weakref.ref(self)

    def __aiter__(self) -> AsyncCursor[T]:
        return AsyncCursor(self._items, self._recipient)

    async def asend(self, value: None = None) -> T:
        self._recipient.reference = None
        item = await anext(self._items)
        self._recipient.reference = self._reference
        return item

    __anext__ = asend

    async def athrow(self, *exception: Any) -> T:
        self._recipient.reference = None
        return await self._items.athrow(*exception)

    async def aclose(self) -> None:
        self._recipient.reference = None
        await self._items.aclose()
