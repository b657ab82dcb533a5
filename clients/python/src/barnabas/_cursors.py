"""The iterators of a consumer's loops. They tell a commit whether a loop body is still working on its records.

A generator cannot tell that itself: it stays suspended after a break or an exception while a variable refers to it, and
an asynchronous one is finalized later. Each `for` statement therefore gets a cursor, which it drops when it ends.

Python does not tell an iterator why it was dropped, so the cursor looks at the instruction that drops it. The exit is
clean at a `break` or `return`, and at an instruction that was waiting for the cursor's item and has now completed. Any
other instruction counts as a failure, which repeats a record and never loses one.
"""

from __future__ import annotations

import asyncio
import contextlib
import dis
import inspect
import sys
import threading
import weakref
from collections.abc import AsyncGenerator, Callable, Generator
from types import CodeType, FrameType
from typing import Any, TypeVar

T = TypeVar("T")

Instruction = tuple[CodeType, int]


def _opcodes(*names: str) -> set[int]:
    return {dis.opmap[name] for name in names if name in dis.opmap}


# `break`, `return` and `del` discard an iterator with one of these instructions, which cannot raise an exception.
_DISCARDS = _opcodes("POP_TOP", "POP_ITER", "DELETE_FAST", "DELETE_NAME")
_YIELDS = _opcodes("YIELD_VALUE", "YIELD_FROM", "RESUME", "CLEANUP_THROW")
_DELEGATES = _opcodes("SEND", "YIELD_FROM")
# These complete the preceding instruction.
_SUFFIXES = _opcodes("CACHE", "END_SEND")
_GENERATORS = inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR
_CLOSERS = (contextlib.closing.__exit__.__code__, contextlib.aclosing.__aexit__.__code__)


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

    def note_clean_exit(self, task: asyncio.Task[Any] | None) -> None:
        """The code after the task's loop may commit the records, unless it handles an exception. A timer may not."""
        thread = threading.get_ident()
        # The event loop closes an abandoned asynchronous generator later, however its loop has ended.
        is_uncertain = task is not _current_task()

        def may_commit() -> bool:
            if threading.get_ident() != thread or sys.exc_info()[0] is not None:
                return False
            if task is None or task is _current_task():
                return True
            return task.done() and not (is_uncertain and (task.cancelled() or task.exception()))

        self.reference = lambda: may_commit() or None


def _current_task() -> asyncio.Task[Any] | None:
    try:
        return asyncio.current_task()
    except RuntimeError:  # No event loop is running.
        return None


def _instruction(frame: FrameType) -> Instruction:
    code, offset = frame.f_code.co_code, frame.f_lasti
    while offset > 0 and code[offset] in _SUFFIXES:
        offset -= 2
    return frame.f_code, offset


def _is_closing(frame: FrameType) -> bool:
    """Whether this is a generator that is being closed, rather than one that has failed."""
    if not frame.f_code.co_flags & _GENERATORS:
        return False
    code, offset = frame.f_code.co_code, frame.f_lasti
    # Python 3.10 suspends `yield from` one instruction early.
    is_suspended = code[offset] in _YIELDS or not _opcodes("YIELD_FROM").isdisjoint(code[offset + 2 : offset + 3])
    return is_suspended or sys.exc_info()[0] is GeneratorExit


def _is_delegation(code: CodeType, offset: int) -> bool:
    return code.co_code[offset] in _DELEGATES


def _may_hide_failure(code: CodeType, offset: int) -> bool:
    """Whether this is a loop in a function that could catch the body's exception, and then return as usual."""
    opcodes, index = code.co_code[::2], offset // 2
    is_loop = opcodes[index] == dis.opmap["FOR_ITER"] or opcodes[max(0, index - 2)] == dis.opmap["GET_ANEXT"]
    return is_loop and not code.co_flags & _GENERATORS and dis.opmap["POP_EXCEPT"] in opcodes


class _CursorBase:
    def __init__(self, recipient: Recipient) -> None:
        self._recipient = recipient
        self._reference = weakref.ref(self)
        self._requested_at: Instruction | None = None
        self._waiting: set[Instruction] = set()
        """The instruction that has requested the last item, and those of its callers."""
        self._task: asyncio.Task[Any] | None = None

    def __del__(self) -> None:
        if self._recipient.reference is not self._reference:
            return
        frame, is_async_generator = sys._getframe().f_back, False
        while frame is not None and _is_closing(frame):
            is_async_generator |= bool(frame.f_code.co_flags & inspect.CO_ASYNC_GENERATOR)
            frame = frame.f_back
        if frame is None:
            return
        if frame.f_code in _CLOSERS:
            is_clean = frame.f_locals["exc_info"][0] is None
        else:
            is_clean = frame.f_code.co_code[frame.f_lasti] in _DISCARDS or _instruction(frame) in self._waiting
        if is_clean or (is_async_generator and self._task is not _current_task()):
            self._recipient.note_clean_exit(self._task)

    def _note_delivery(self, frame: FrameType | None) -> None:
        self._recipient.reference = self._reference
        if frame is None or self._requested_at == (requested_at := _instruction(frame)):
            return
        self._requested_at, self._waiting, self._task = requested_at, set(), _current_task()
        while frame is not None:
            self._waiting.add(instruction := _instruction(frame))
            frame = None if _may_hide_failure(*instruction) else frame.f_back

    def _note_close(self) -> None:
        """Closing does not change the outcome of a loop that has already ended."""
        if sys.exc_info()[0] not in (None, GeneratorExit):
            self._recipient.reference = None
        elif self._recipient.reference is self._reference:
            self._recipient.note_clean_exit(self._task)


class Cursor(_CursorBase, Generator[T, None, None]):
    def __init__(self, items: Generator[T, None, None], recipient: Recipient) -> None:
        super().__init__(recipient)
        self._items = items

    def __iter__(self) -> Cursor[T]:
        return Cursor(self._items, self._recipient)

    def send(self, value: None = None) -> T:
        self._recipient.reference = None
        item = next(self._items)
        self._note_delivery(sys._getframe().f_back)
        return item

    __next__ = send

    def throw(self, *exception: Any) -> T:
        self._recipient.reference = None
        return self._items.throw(*exception)

    def close(self) -> None:
        # `yield from` closes its iterator after an exception too, and then drops it.
        if self._requested_at is None or not _is_delegation(*self._requested_at):
            self._note_close()
        self._items.close()


class AsyncCursor(_CursorBase, AsyncGenerator[T, None]):
    def __init__(self, items: AsyncGenerator[T, None], recipient: Recipient) -> None:
        super().__init__(recipient)
        self._items = items

    def __aiter__(self) -> AsyncCursor[T]:
        return AsyncCursor(self._items, self._recipient)

    async def asend(self, value: None = None) -> T:
        self._recipient.reference = None
        item = await anext(self._items)
        self._note_delivery(sys._getframe().f_back)
        return item

    __anext__ = asend

    async def athrow(self, *exception: Any) -> T:
        self._recipient.reference = None
        return await self._items.athrow(*exception)

    async def aclose(self) -> None:
        self._note_close()
        await self._items.aclose()
