"""A lane's ProduceStream, and the client's limits on such streams.

A stream is only the fast path: the lane repeats whatever fails on it with unary calls, which also handle failover and
authentication. It needs no heartbeats, because its requests time out and the lane closes it when it is idle.
"""

from __future__ import annotations

import os
import queue
import threading
import time
from collections import deque
from typing import Any

import grpc

from . import _stream
from ._connection import Connection, Method
from ._monitor import Monitor, start_thread
from .v1.log_service_pb2 import ProduceStreamRequest, ProduceStreamResponse

_METHOD = Method("LogService/ProduceStream", ProduceStreamResponse)
# Proxies limit the concurrent calls of a connection, typically to 100. Further lanes make unary calls.
_MAX_STREAMS = 16
# Renewing streams lets a connection drain after GOAWAY, and spreads the load over new gateways.
_MAX_AGE = 30.0
# After a stream breaks, no other is opened for this long.
_BROKEN_PAUSE = 1.0
# How long the client remembers an older server, or a proxy's limit on the size of a stream.
_LIMIT_MEMORY = 60.0

_running: set[ProduceStream] = set()


def _before_fork() -> None:
    """gRPC cannot prepare for a fork while a call is open, and the child would share the parent's connections."""
    for stream in _running.copy():
        stream.close(cancel=True)
        stream.finished.wait(1)


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork, after_in_child=_running.clear)


class ProduceStreams:
    """Shared by the lanes of a client."""

    def __init__(self) -> None:
        self.slots = threading.Semaphore(_MAX_STREAMS)
        self.paused_until = 0.0
        self.limited_until = 0.0

    def open(self, connection: Connection, monitor: Monitor, compress: bool) -> ProduceStream | None:
        """Starts a call in the background. Returns None if the client may not open another one now."""
        if time.monotonic() < self.paused_until or not self.slots.acquire(blocking=False):
            return None
        stream = ProduceStream(self, connection, monitor, compress)
        _running.add(stream)
        try:
            start_thread("produce-stream", stream.run)
        except RuntimeError:  # Python 3.12 starts no thread during exit.
            _running.discard(stream)
            self.slots.release()
            return None
        return stream


class ProduceStream:
    """Notifies the monitor of each response, and of its end."""

    def __init__(self, owner: ProduceStreams, connection: Connection, monitor: Monitor, compress: bool) -> None:
        self.responses: deque[ProduceStreamResponse] = deque()
        self.end_reason: str | None = None
        self.finished = threading.Event()
        self.sent_bytes = 0
        self.throttled_until = 0.0
        """The server reads no request before then, because the client has exceeded a quota."""
        self._owner = owner
        self._connection = connection
        self._monitor = monitor
        self._compression = grpc.Compression.Gzip if compress else None
        self._outbox: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()
        self._call: Any = None
        self._is_ready = False
        self._is_closed = False
        self._is_limited = time.monotonic() < owner.limited_until
        self._stale_at = time.monotonic() + _MAX_AGE
        self._last_id = 0

    def is_stale(self) -> bool:
        return time.monotonic() >= self._stale_at

    def accepts(self, size: int) -> bool:
        fits = not self._is_limited or self.sent_bytes + size <= _stream.RENEW_AFTER_BYTES
        return self._is_ready and fits and not self.is_stale()

    def send(self, message: ProduceStreamRequest) -> int:
        """Returns the request's correlation id."""
        message.correlation_id = self._last_id = self._last_id + 1
        data = message.SerializeToString()
        self.sent_bytes += len(data)
        self._outbox.put(data)
        return self._last_id

    def close(self, *, cancel: bool) -> None:
        """Without `cancel`, the server ends the stream, so that proxies and metrics count no error."""
        self._is_closed = True
        if self._call is not None and (cancel or not self._is_ready):
            self._call.cancel()
        self._outbox.put(None)

    def run(self) -> None:
        reason, pause = "the server closed it", _BROKEN_PAUSE
        try:
            self._read()
        except grpc.RpcError as error:
            reason = f"{error.code().name}: {error.details()}"
            if error.code() is grpc.StatusCode.UNIMPLEMENTED:
                pause = _LIMIT_MEMORY
        except Exception as error:
            reason = repr(error)
        owner, now = self._owner, time.monotonic()
        if not self._is_closed:
            owner.paused_until = max(owner.paused_until, now + pause)
            if self.sent_bytes > _stream.RENEW_AFTER_BYTES:
                owner.limited_until = now + _LIMIT_MEMORY
        owner.slots.release()
        _running.discard(self)
        self.end_reason = reason
        self.finished.set()
        self._monitor.notify()

    def _read(self) -> None:
        connection = self._connection
        self.gateway = connection.gateway()
        metadata = connection.metadata(self.gateway)
        self._stale_at = min(self._stale_at, connection.credentials_due_at())
        self._outbox.put(ProduceStreamRequest(enable_request_ids=True).SerializeToString())
        channel: Any = self.gateway.channel
        stub = channel.stream_stream(_METHOD.path, None, _METHOD.response.FromString)
        # The deadline frees the slot if a frozen server never ends the stream.
        self._call = stub(
            iter(self._outbox.get, None),
            2 * _MAX_AGE + connection.request_timeout,
            metadata,
            compression=self._compression,
        )
        for response in self._call:
            self.gateway.note_response()
            if self._is_ready:
                self.responses.append(response)
                self._monitor.notify()
            elif response.request_ids_enabled:
                self._is_ready = True
            else:  # An older server would ignore the request ids.
                self._owner.paused_until = time.monotonic() + _LIMIT_MEMORY
                self._outbox.put(None)
