"""Turns SIGTERM into a clean stop while the main thread is consuming or waiting.

At any other time, or if the program has its own handler, SIGTERM is left alone. A second SIGTERM ends the process.
"""

from __future__ import annotations

import _thread
import signal
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager

_callbacks: list[Callable[[], None]] = []


def _on_sigterm(*_: object) -> None:
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    # A signal handler must not take locks: the interrupted code may be in the middle of an update.
    for callback in set(_callbacks):
        _thread.start_new_thread(callback, ())


def _is_main_thread() -> bool:
    return threading.current_thread() is threading.main_thread()


@contextmanager
def on_sigterm(callback: Callable[[], None] | None) -> Iterator[None]:
    if callback is None or not _is_main_thread():
        yield
        return
    _callbacks.append(callback)
    if signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
        signal.signal(signal.SIGTERM, _on_sigterm)
    try:
        yield
    finally:
        _callbacks.remove(callback)
        if not _callbacks and _is_main_thread() and signal.getsignal(signal.SIGTERM) is _on_sigterm:
            signal.signal(signal.SIGTERM, signal.SIG_DFL)
