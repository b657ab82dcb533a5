"""Reads the bytecode of the running frames, to find out how a loop has ended."""

from __future__ import annotations

import dis
import functools
import inspect
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from types import CodeType, FrameType

Instruction = tuple[CodeType, int]


def _opcodes(*names: str) -> set[int]:
    return {dis.opmap[name] for name in names if name in dis.opmap}


# `break` and `return` discard a loop's iterator with one of these instructions, which cannot raise an exception.
DISCARDS = _opcodes("POP_TOP", "POP_ITER")
DELETIONS = _opcodes("DELETE_FAST", "DELETE_NAME")
DELEGATIONS = _opcodes("SEND", "YIELD_FROM")
GENERATORS = inspect.CO_GENERATOR | inspect.CO_ASYNC_GENERATOR
_YIELDS = _opcodes("YIELD_VALUE", "YIELD_FROM", "RESUME", "CLEANUP_THROW")
# These complete the preceding instruction.
_SUFFIXES = _opcodes("CACHE", "END_SEND")
_MATCHES = ("CHECK_EXC_MATCH", "CHECK_EG_MATCH", "JUMP_IF_NOT_EXC_MATCH")


@dataclass(frozen=True)
class TryBlock:
    """A statement that may catch an exception from an instruction."""

    code: CodeType
    offset: int
    handler: int

    def is_running(self, frame: FrameType | None) -> bool:
        """Whether the frame or one of its callers has continued within the block, which thus has caught nothing."""
        return any(
            code is self.code and offset >= self.offset and self.handler in _catching_handlers(code, offset)
            for code, offset in map(instruction_of, callers(frame))
        )


def callers(frame: FrameType | None) -> Iterator[FrameType]:
    while frame is not None:
        yield frame
        frame = frame.f_back


def instruction_of(frame: FrameType) -> Instruction:
    code, offset = frame.f_code.co_code, frame.f_lasti
    while offset > 0 and code[offset] in _SUFFIXES:
        offset -= 2
    return frame.f_code, offset


def is_closing(frame: FrameType) -> bool:
    """Whether this is a generator that is being closed, rather than one that has failed."""
    if not frame.f_code.co_flags & GENERATORS:
        return False
    code, offset = frame.f_code.co_code, frame.f_lasti
    # Python 3.10 suspends `yield from` one instruction early.
    is_suspended = code[offset] in _YIELDS or not _opcodes("YIELD_FROM").isdisjoint(code[offset + 2 : offset + 3])
    return is_suspended or sys.exc_info()[0] is GeneratorExit


def may_hide_failure(code: CodeType, offset: int) -> bool:
    """Whether this is a loop in a function that could catch the body's exception, and then return as usual."""
    opcodes, index = code.co_code[::2], offset // 2
    is_loop = opcodes[index] == dis.opmap["FOR_ITER"] or opcodes[max(0, index - 2)] == dis.opmap["GET_ANEXT"]
    return is_loop and not code.co_flags & GENERATORS and dis.opmap["POP_EXCEPT"] in opcodes


def may_process_items(code: CodeType, offset: int) -> bool:
    """Whether this may call a built-in function that can fail after it has taken an item, such as `executemany`."""
    is_call = "CALL" in dis.opname[code.co_code[offset]]
    return "map" in code.co_names or (is_call and {"next", "list", "tuple"}.isdisjoint(code.co_names))


def try_block_of(frame: FrameType) -> TryBlock | None:
    """The innermost block around the frame's instruction. The event loop passes exceptions on to a task's awaiter."""
    if frame.f_code.co_flags & GENERATORS or str(frame.f_globals.get("__name__")).startswith("asyncio."):
        return None
    instruction = instruction_of(frame)
    return next((TryBlock(*instruction, handler) for handler in _catching_handlers(*instruction)), None)


@functools.lru_cache(maxsize=1024)
def _catching_handlers(code: CodeType, offset: int) -> list[int]:
    """The offsets of the `except` clauses and `suppress` blocks around an instruction, innermost first."""
    instructions = list(dis.get_instructions(code))
    has_one_clause = sum(one.opname in _MATCHES for one in instructions) == 1
    found = []
    for handler in _handlers(code, offset):
        rest = [one for one in instructions if one.offset >= handler and one.opname != "PUSH_EXC_INFO"]
        # A clause loads its exception classes and then matches them. A bare `except` discards the exception at once.
        size = next(i for i, one in enumerate(rest) if not one.opname.startswith(("LOAD", "DUP", "BUILD", "EXTENDED")))
        if rest[size].opname in _MATCHES:
            catches = not (has_one_clause and rest[size - 1].argval in ("StopIteration", "StopAsyncIteration"))
        elif rest[0].opname == "WITH_EXCEPT_START":
            catches = "suppress" in code.co_names
        else:
            catches = rest[0].opname == "POP_TOP"
        if catches:
            found.append(handler)
    return found


def _handlers(code: CodeType, offset: int) -> list[int]:
    bytecode = dis.Bytecode(code)
    if (entries := getattr(bytecode, "exception_entries", None)) is None:  # Python 3.10 has no exception table.
        return [one.argval for one in bytecode if one.opname.startswith("SETUP_") and _spans(one, offset)][::-1]
    found: list[int] = []
    while (entry := next((one for one in entries if one.start <= offset < one.end), None)) is not None:
        if (offset := entry.target) in found:
            break
        found.append(offset)
    return found


def _spans(setup: dis.Instruction, offset: int) -> bool:
    return setup.argval is not None and setup.offset < offset < setup.argval
