"""Decides when a handler or callback has finished. One that returns unfinished work has not processed its record."""

from __future__ import annotations

import asyncio
import inspect
from concurrent.futures import Future

from ._producer import Delivery


class HandlerNotRunError(TypeError):
    """A function returned a coroutine or a generator, whose code has not run."""


def require_function(function: object, *, blocking: bool) -> None:
    if not callable(function) or inspect.isgeneratorfunction(function) or inspect.isasyncgenfunction(function):
        raise TypeError(f"Expected a function that does not yield, not {function!r}.")
    if blocking:
        require_blocking(function)


def require_blocking(function: object) -> None:
    if not callable(function) or inspect.iscoroutinefunction(function):
        raise TypeError(f"Expected an ordinary function, not {function!r}. For coroutines, use barnabas.aio.Client.")


def _reject_generator(result: object) -> None:
    if inspect.isgenerator(result) or inspect.isasyncgen(result):
        raise HandlerNotRunError(f"The function returned {result!r}, which has not run. Remove its yield statements.")


def finish(result: object) -> object:
    """Waits for a delivery or a future that a blocking function has returned, and returns its result."""
    if result is None:
        return None
    while isinstance(result, Delivery | Future):
        result = result.result()
    if inspect.isawaitable(result):
        if inspect.iscoroutine(result):
            result.close()
        raise HandlerNotRunError(f"The function returned {result!r}, which nothing awaits. Use barnabas.aio.Client.")
    _reject_generator(result)
    return result


async def finish_async(result: object) -> object:
    """Also awaits a coroutine that a coroutine has returned."""
    while inspect.isawaitable(result) or isinstance(result, Future):
        result = await (asyncio.wrap_future(result) if isinstance(result, Future) else result)
    _reject_generator(result)
    return result
