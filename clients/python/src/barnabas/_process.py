"""Adapts the client to the process that it runs in: forks, exits that skip atexit, and green threads."""

from __future__ import annotations

import _thread
import logging
import os
import signal
import sys
from collections.abc import Callable
from typing import NoReturn

from . import _signals
from .errors import ClosedError

log = logging.getLogger("barnabas")

_flushes: list[Callable[[], None]] = []
_is_forked = False
_has_grpc = False
_exit_is_wrapped = False
_uses_gevent = False


def _after_fork() -> None:
    global _is_forked
    _is_forked = True
    _flushes.clear()


if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=_after_fork)


def forked_error() -> ClosedError:
    return ClosedError(
        message="The client belongs to the parent process, and does not work after a fork. Create it in each child, for"
        " example in gunicorn's post_fork hook or Celery's worker_process_init signal"
    )


def before_connecting() -> None:
    """Prepares gRPC for this process, or raises if it cannot work here."""
    global _has_grpc, _uses_gevent
    eventlet, gevent = sys.modules.get("eventlet.patcher"), sys.modules.get("gevent.monkey")
    if eventlet is not None and eventlet.is_monkey_patched("thread"):
        raise RuntimeError("Cannot run under eventlet, which gRPC does not support. Use threads or gevent.")
    if gevent is not None and gevent.is_module_patched("threading") and not _uses_gevent:
        if _has_grpc:
            raise RuntimeError("gevent patched this process after it used barnabas. Call monkey.patch_all() first.")
        from grpc.experimental.gevent import init_gevent  # type: ignore[import-not-found, import-untyped, unused-ignore]

        init_gevent()
        _uses_gevent = True
    _has_grpc = True


def flush_before_child_exits(flush: Callable[[], None]) -> None:
    """Child processes end with os._exit or SIGTERM, which skip atexit and would lose buffered records."""
    global _exit_is_wrapped
    multiprocessing = sys.modules.get("multiprocessing")
    is_worker = multiprocessing is not None and multiprocessing.parent_process() is not None
    if not (_is_forked or is_worker) or flush in _flushes:
        return
    _flushes.append(flush)
    if is_worker:  # Leaving the `with` block of a Pool terminates its workers.
        _signals.set_fallback(_on_sigterm)
    if not _exit_is_wrapped:
        _exit_is_wrapped, exit_now = True, os._exit

        def flush_and_exit(status: int) -> NoReturn:
            is_complete = False
            try:
                is_complete = _flush_all()
            finally:
                exit_now(status or int(not is_complete))

        os._exit = flush_and_exit


def forget(flush: Callable[[], None]) -> None:
    if flush in _flushes:
        _flushes.remove(flush)


def _flush_all() -> bool:
    is_complete = True
    for flush in list(_flushes):
        try:
            flush()
        except Exception as error:
            log.error("Records were lost when the process exited: %s", error)
            is_complete = False
    return is_complete


def _on_sigterm(*_: object) -> None:
    def flush_and_terminate() -> None:
        _flush_all()
        os.kill(os.getpid(), signal.SIGTERM)

    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    # A signal handler must not take locks: the interrupted code may be in the middle of an update.
    _thread.start_new_thread(flush_and_terminate, ())
