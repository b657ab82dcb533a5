"""The iterators of a consumer's loops. They tell a commit whether a loop body is still working on its records.

A generator cannot tell that itself: it stays suspended after a break or an exception while a variable refers to it, and
an asynchronous one is finalized later. Each `for` statement therefore gets a cursor, which it drops when it ends.

Python does not tell an iterator why it was dropped, so the cursor looks at the instruction that drops it. The exit is
clean at a `break` or `return`, and at an instruction that was waiting for the cursor's item and has now completed. Any
other instruction counts as a failure, which repeats a record and never loses one.

Some exits look the same with and without an exception. After one of those, only a commit within the same `try` block
covers the record, because code after the block may follow a caught exception.
"""

from __future__ import annotations

import asyncio
import contextlib
import inspect
import sys
import threading
import weakref
from collections.abc import AsyncGenerator, Callable, Generator
from types import CodeType, FrameType
from typing import Any, TypeVar

from . import _frames as frames

T = TypeVar("T")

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

    def note_clean_exit(self, task: asyncio.Task[Any] | None, block: frames.TryBlock | None = None) -> None:
        """The code after the task's loop may commit the records, unless it handles an exception. A timer may not."""
        thread = threading.get_ident()
        # The event loop closes an abandoned asynchronous generator later, however its loop has ended.
        is_uncertain = task is not _current_task()

        def may_commit() -> bool:
            if threading.get_ident() != thread or sys.exc_info()[0] is not None:
                return False
            if block is not None and not block.is_running(sys._getframe()):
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


def _exception_of_closer(frame: FrameType) -> object:
    return frame.f_locals["exc_info"][0] if frame.f_code in _CLOSERS else None


class _CursorBase:
    def __init__(self, recipient: Recipient) -> None:
        self._recipient = recipient
        self._reference = weakref.ref(self)
        self._requested_at: frames.Instruction | None = None
        self._taken_at: frames.Instruction | None = None
        """The instruction that has received the last item through any generators."""
        self._waiting: set[frames.Instruction] = set()
        """The instruction that has requested the last item, and its callers up to one that may catch a failure."""
        self._block: frames.TryBlock | None = None
        """The innermost block that may catch a failure."""
        self._outside_block: set[CodeType] = set()
        """The function that has the block, and its callers."""
        self._task: asyncio.Task[Any] | None = None

    def __del__(self) -> None:
        self._note_end(sys._getframe().f_back, is_close=False)

    def _note_end(self, frame: FrameType | None, *, is_close: bool) -> None:
        if self._recipient.reference is not self._reference:
            return
        is_async_generator = False
        while frame is not None and (frames.is_closing(frame) or _exception_of_closer(frame) is GeneratorExit):
            is_async_generator |= bool(frame.f_code.co_flags & inspect.CO_ASYNC_GENERATOR)
            frame, is_close = frame.f_back, False
        if frame is not None and frame.f_code in _CLOSERS:
            if _exception_of_closer(frame) is not None:
                return
            frame, is_close = frame.f_back, True
        if frame is None:
            return
        instruction, opcode = frames.instruction_of(frame), frame.f_code.co_code[frame.f_lasti]
        if is_async_generator and self._task is not _current_task():
            is_certain = False
        elif is_close or opcode in frames.DELETIONS:
            is_certain = frame.f_code not in self._outside_block
        elif opcode in frames.DISCARDS or instruction == self._requested_at:
            is_certain = True
        elif instruction in self._waiting:
            is_certain = instruction != self._taken_at or not frames.may_process_items(*instruction)
        else:
            return
        self._recipient.note_clean_exit(self._task, None if is_certain else self._block)

    def _note_delivery(self, frame: FrameType | None) -> None:
        self._recipient.reference = self._reference
        if frame is None:
            return
        taker = frame
        while taker.f_code.co_flags & frames.GENERATORS and taker.f_back is not None:
            taker = taker.f_back
        if self._taken_at == (taken_at := frames.instruction_of(taker)):
            return
        self._requested_at, self._taken_at, self._task = frames.instruction_of(frame), taken_at, _current_task()
        self._waiting, self._block, self._outside_block = set(), None, set()
        is_hidden = False
        for caller in frames.callers(frame):
            if not is_hidden:
                self._waiting.add(instruction := frames.instruction_of(caller))
                self._block = frames.try_block_of(caller)
                is_hidden = self._block is not None or frames.may_hide_failure(*instruction)
            elif self._block is None:
                self._block = frames.try_block_of(caller)
            if self._block is not None:
                self._outside_block.add(caller.f_code)

    def _note_close(self, frame: FrameType | None) -> None:
        """Closing does not change the outcome of a loop that has already ended."""
        if sys.exc_info()[0] not in (None, GeneratorExit):
            self._recipient.reference = None
            return
        self._note_end(frame, is_close=True)
        if self._recipient.reference is self._reference:
            self._recipient.reference = lambda: None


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
        if (at := self._requested_at) is None or at[0].co_code[at[1]] not in frames.DELEGATIONS:
            self._note_close(sys._getframe().f_back)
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
        self._note_close(sys._getframe().f_back)
        await self._items.aclose()
