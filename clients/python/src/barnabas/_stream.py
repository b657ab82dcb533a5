"""One streaming call: its heartbeats, the detection of a silent gateway, and the bytes that it has sent."""

from __future__ import annotations

import queue
import threading
import time
from typing import Any, Generic

import grpc
from google.protobuf.message import Message

from ._connection import WARN_AFTER, Backoff, Connection, Method, Response
from ._monitor import start_thread
from ._status import make_error
from .errors import BarnabasError, ClosedError

_INTERVAL_HEADER = "barnabas-heartbeat-interval-ms"
_MISSED_HEARTBEATS = 3
_TICK = 0.1
_FRAME_HEADER_BYTES = 5
_READ_AHEAD = 4
RENEW_AFTER_BYTES = 512 * 1024
"""nginx ends a stream after 1 MiB of requests by default. The rest is for finishing the work in progress."""


class Ended(Exception):
    """The server ended the stream without an error."""


class Stream(Generic[Response]):
    """Any thread may send. One thread receives, and must keep doing so to drive the heartbeats."""

    def __init__(
        self,
        connection: Connection,
        method: Method[Response],
        first: Message,
        backoff: Backoff,
        heartbeat: Message | None,
    ) -> None:
        """`heartbeat` is the client's heartbeat message, or None if only the server streams."""
        self.sent_bytes = 0
        self._connection = connection
        self._what = backoff.what
        self._backoff = backoff
        self._silence_factor = backoff.silence_factor()
        self._heartbeat = heartbeat
        self._interval = min(3.0, max(0.5, connection.request_timeout * 0.3))
        self._outbox: queue.SimpleQueue[bytes | None] = queue.SimpleQueue()
        self._inbox: queue.SimpleQueue[Response | Exception | None] = queue.SimpleQueue()
        self._read_ahead = threading.Semaphore(_READ_AHEAD)
        self._has_heartbeats: bool | None = None
        self._started = time.monotonic()
        self._gateway = connection.gateway()
        metadata = (*connection.metadata(self._gateway), (_INTERVAL_HEADER, str(int(self._interval * 1000))))
        self._last_sent = self._last_heard = time.monotonic()
        channel: Any = self._gateway.channel
        self.send(first)
        if heartbeat is None:
            self.half_close()
        try:
            # Not unary_stream, which is the same on the wire: OpenTelemetry's instrumentation replaces its call with a
            # generator that has no headers and cannot be cancelled.
            stub = channel.stream_stream(method.path, None, method.response.FromString)
            self._call = stub(iter(self._outbox.get, None), None, metadata)
        except ValueError:
            if connection.closed.is_set():
                raise ClosedError() from None
            raise
        start_thread("stream", self._read)

    def send(self, message: Message) -> None:
        data = message.SerializeToString()
        self.sent_bytes += len(data) + _FRAME_HEADER_BYTES
        self._last_sent = time.monotonic()
        self._outbox.put(data)

    def half_close(self) -> None:
        self._heartbeat = None
        self._outbox.put(None)

    def cancel(self) -> None:
        # The order matters: a half-close that reaches the server means "leave the group".
        self._call.cancel()
        self._outbox.put(None)
        self._read_ahead.release(_READ_AHEAD)

    def wake(self) -> None:
        """Makes `receive` return now."""
        self._inbox.put(None)

    def receive(self, timeout: float | None = None) -> Response | None:
        """Returns the next message, or None after a short wait. Raises Ended or BarnabasError."""
        try:
            item = self._inbox.get(timeout=timeout or _TICK)
        except queue.Empty:
            item = None
        now = time.monotonic()
        if self._has_heartbeats and self._heartbeat is not None and now - self._last_sent >= self._interval:
            self.send(self._heartbeat)
        if isinstance(item, grpc.RpcError):
            raise self._connection.translate(item, self._gateway, self._started, stream=True)
        if isinstance(item, Exception):
            raise item
        if item is not None:
            self._last_heard = now
            self._read_ahead.release()
        elif self._inbox.empty():
            self._check_silence(now - self._last_heard)
        return item

    def unexpected_end(self) -> BarnabasError:
        self._connection.avoid(self._gateway)
        return make_error("NETWORK_EXCEPTION", f"{self._gateway.address} ended the stream", True)

    def _check_silence(self, seconds: float) -> None:
        address = self._gateway.address
        if self._has_heartbeats is None and seconds >= WARN_AFTER:
            self._connection.warn(f"Waiting to {self._what}", f"{address} has not responded for {WARN_AFTER:g} s")
        limit = _MISSED_HEARTBEATS * self._interval * (self._silence_factor if self._has_heartbeats else 1)
        if self._has_heartbeats is not False and seconds >= limit:
            if self._has_heartbeats:
                self._backoff.note_silence()
            self._connection.avoid(self._gateway)
            self._connection.hedging.activate()
            error = make_error("REQUEST_TIMED_OUT", f"{address} has sent nothing for {seconds:.0f} s", True)
            self._connection.warn(f"Reconnecting to {self._what}", error)
            raise error
        hedging = self._connection.hedging
        if (
            self._has_heartbeats is None
            and hedging.is_active()
            and seconds >= hedging.short_timeout(0, self._backoff.failures)
        ):
            self._connection.avoid(self._gateway)
            raise make_error("REQUEST_TIMED_OUT", f"{address} has not responded for {seconds:.1f} s", True)

    def _read(self) -> None:
        try:
            self._has_heartbeats = any(key == _INTERVAL_HEADER for key, _ in self._call.initial_metadata() or ())
            if self._has_heartbeats:
                self._connection.hedging.note_latency(time.monotonic() - self._started)
            for message in self._call:
                self._gateway.note_response()
                self._inbox.put(message)
                self._read_ahead.acquire()
            self._inbox.put(Ended())
        except Exception as error:
            self._inbox.put(error)
