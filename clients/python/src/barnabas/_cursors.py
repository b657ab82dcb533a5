"""The iterators of a consumer's loops. They tell a commit whether a loop body is still working on its records.

A generator cannot tell that itself: it stays suspended after a break or an exception while a variable refers to it, and
an asynchronous one is finalized later. Each `for` statement therefore gets a cursor, which it drops when it ends.

Python does not tell an iterator why it was dropped, so the cursor looks at the instruction that drops it. One
that it does not recognize counts as a failure, which repeats a record and never loses one.
"""

from __future__ import annotations

import asyncio
import dis
import sys
import threading
import weakref
from collections.abc import AsyncGenerator, Callable, Generator
from types import CodeType
from typing import Any, TypeVar

T = TypeVar("T")

# `break` and `return` discard a loop's iterator with one of these instructions, which cannot raise an exception.
_DISCARDS = {dis.opmap[name] for name in ("POP_TOP", "POP_ITER") if name in dis.opmap}


class Recipient:
    """Tracks whether the program has received the records that were last taken from the source."""

    def __init__(self) -> None:
        self.reference: Callable[[], object] | None = None
        """None until they are delivered. It returns None once their loop has ended."""
        self._warned_about: object = None

    def is_processing(self) -> bool:
        return (reference := self.reference) is not None and reference() is not None

    def should_warn(self) -> bool:
        """Returns True once for each loop whose last records a commit must omit."""
        if (reference := self.reference) is None or reference is self._warned_about or reference() is not None:
            return False
        self._warned_about = reference
        return True

    def note_polled(self) -> None:
        self.reference = lambda: True

    def note_clean_exit(self) -> None:
        """The code after the loop may commit the records, unless it is handling an exception. A timer may not."""
        thread, task = threading.get_ident(), _current_task()

        def may_commit() -> bool:
            is_same_task = task is None or task.done() or task is _current_task()
            return threading.get_ident() == thread and is_same_task and sys.exc_info()[0] is None

        self.reference = lambda: may_commit() or None


def _current_task() -> asyncio.Task[Any] | None:
    try:
        return asyncio.current_task()
    except RuntimeError:  # No event loop is running.
        return None


def _calling_instruction() -> tuple[CodeType, int] | None:
    frame = sys._getframe(1).f_back
    return None if frame is None else (frame.f_code, frame.f_lasti)


def _is_break(instruction: tuple[CodeType, int] | None) -> bool:
    return instruction is not None and instruction[0].co_code[instruction[1]] in _DISCARDS


class Cursor(Generator[T, None, None]):
    def __init__(self, items: Generator[T, None, None], recipient: Recipient) -> None:
        self._items = items
        self._recipient = recipient
        self._reference = weakref.ref(self)
        self._requested_at: object = None

    def __del__(self) -> None:
        # `islice(consumer, n)` and `next(iter(consumer))` drop the cursor in the instruction that requests its items.
        if self._recipient.reference is self._reference:
            instruction = _calling_instruction()
            if instruction == self._requested_at or _is_break(instruction):
                self._recipient.note_clean_exit()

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

    def __del__(self) -> None:
        if self._recipient.reference is self._reference and _is_break(_calling_instruction()):
            self._recipient.note_clean_exit()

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
