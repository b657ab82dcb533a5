"""Turns SIGTERM into a clean stop while the main thread is consuming or waiting.

At any other time, or if the program has its own handler, SIGTERM is left alone. A second SIGTERM ends the process.
"""

from __future__ import annotations

import _thread
import os
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

_callbacks: list[Callable[[], None]] = []
_fallback: Callable[..., None] | signal.Handlers = signal.SIG_DFL


def set_fallback(handler: Callable[..., None]) -> None:
    """Replaces the default action of SIGTERM, unless the program has its own handler."""
    global _fallback
    if _is_main_thread():
        if signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
            signal.signal(signal.SIGTERM, handler)
        _fallback = handler


def _on_sigterm(*_: object) -> None:
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    # A signal handler must not take locks: the interrupted code may be in the middle of an update.
    for callback in set(_callbacks):
        _thread.start_new_thread(callback, ())


def _is_main_thread() -> bool:
    return threading.current_thread() is threading.main_thread()


def _after_fork() -> None:
    """A child that is forked inside a loop does not consume, so it must not swallow SIGTERM."""
    _callbacks.clear()
    if signal.getsignal(signal.SIGTERM) is _on_sigterm:
        signal.signal(signal.SIGTERM, signal.SIG_DFL)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


@contextmanager
def on_sigterm(callback: Callable[[], None] | None) -> Iterator[None]:
    if callback is None or not _is_main_thread():
        yield
        return
    _callbacks.append(callback)
    if signal.getsignal(signal.SIGTERM) in (signal.SIG_DFL, _fallback):
        signal.signal(signal.SIGTERM, _on_sigterm)
    try:
        yield
    finally:
        if callback in _callbacks:
            _callbacks.remove(callback)
        if not _callbacks and _is_main_thread() and signal.getsignal(signal.SIGTERM) is _on_sigterm:
            signal.signal(signal.SIGTERM, _fallback)
