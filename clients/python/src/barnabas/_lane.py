"""Sends the batches of one destination in order: pipelined on a stream, or else one unary call at a time.

The server writes a stream's request only if the earlier ones have succeeded. After any failure, the lane closes the
stream and repeats the unacknowledged requests one by one. A request keeps its id, so the cluster writes it once.
Protocol: docs/protocols/produce.md, "Pipelined requests with ids".
"""

from __future__ import annotations

import math
import time
import uuid
from collections import deque
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING, Protocol

from ._connection import WARN_AFTER, Backoff, Connection, Method, log
from ._monitor import Monitor
from ._produce_stream import ProduceStream, ProduceStreams
from ._status import from_proto, in_context, is_from_proxy, make_error
from .errors import BarnabasError
from .records import RecordMetadata
from .v1 import record_pb2
from .v1.log_service_pb2 import (
    ProduceRequest,
    ProduceResponse,
    ProduceStreamRequest,
    ProduceStreamResponse,
    RequestSeries,
)

if TYPE_CHECKING:
    from opentelemetry.trace import Span

PRODUCE = Method("LogService/Produce", ProduceResponse)
# The servers' cost is mostly per request, so a batch keeps growing while a request is in flight, unless it is full,
# large, or has waited for _MIN_PIPELINE_DELAY and for twice the time that the server needs for a write.
LARGE_BATCH_BYTES = 512 * 1024
_MIN_PIPELINE_DELAY = 0.01
_MAX_IN_FLIGHT = 4
_MAX_SERIES_NUMBER = 32767
# Limits the wait for the callers that a response has woken, whose event loop may be blocked.
_MAX_REJOIN_SECONDS = 0.005
_IDLE_SECONDS = 5.0
_TICK = 0.1
# One record can cause these errors for its whole batch.
_RECORD_ERRORS = {"MESSAGE_TOO_LARGE", "RECORD_LIST_TOO_LARGE", "INVALID_RECORD", "INVALID_TIMESTAMP"}

_WITHDRAWN = make_error("REQUEST_TIMED_OUT", "The caller stopped waiting before the record was acknowledged", True)

_Outcome = RecordMetadata | BarnabasError | None
_Failures = list[tuple[Sequence[int], BarnabasError]]


class Batch:
    def __init__(self, connection: Connection, deadline: float) -> None:
        self.connection = connection
        self.created = time.monotonic()
        self.deadline = deadline
        self.records: list[record_pb2.Record] = []
        self.size = 0
        self.headers = 0
        self.outcomes: list[_Outcome] = []
        self.done = False
        self.monitor = Monitor()
        self.callbacks: list[Callable[[], object]] = []
        self.spans: list[tuple[int, Span]] = []
        self.observed: set[int] = set()
        """The indexes of the records whose outcome the program has asked for."""
        self.waiters = 0
        """The callers that wait for the outcome, or have been woken and have not run yet."""
        self.withdrawn: set[int] = set()
        """The indexes of the records whose callers have given up."""
        self.last_error: BarnabasError | None = None

    def is_withdrawn(self) -> bool:
        return bool(self.withdrawn) and len(self.withdrawn) == len(self.records)

    def begin(self) -> Sequence[int]:
        """Closes the batch to further records, and returns the indexes of those to send."""
        self.outcomes = [None] * len(self.records)
        if not self.withdrawn:
            return range(len(self.records))
        for index in self.withdrawn:
            self.outcomes[index] = _WITHDRAWN
        return [index for index in range(len(self.records)) if index not in self.withdrawn]

    @contextmanager
    def waiting(self) -> Iterator[None]:
        with self.monitor.lock:
            self.waiters += 1
        try:
            yield
        finally:
            with self.monitor.lock:
                self.waiters -= 1
                if self.waiters == 0:
                    self.monitor.notify()


class _Request:
    def __init__(self, batch: Batch, indexes: Sequence[int]) -> None:
        self.id = uuid.uuid4().hex
        self.series: RequestSeries | None = None
        self.batch = batch
        self.indexes = indexes
        """The records without an outcome. A partition's records fail together, so a retry makes the same batch."""
        self.maybe_written = False
        """An attempt may have passed the proxy, so its size limit is no reason to use new ids."""
        self.last_error: BarnabasError | None = None
        self.started = time.monotonic()
        self.correlation_id = 0


class LaneOwner(Protocol):
    """The part of a producer that its lanes use."""

    connection: Connection
    monitor: Monitor
    compression: str | None
    delivery_timeout: float
    closed: bool
    aborted: bool
    is_dropped: bool

    def check_compression(self, response: ProduceResponse) -> None: ...

    def complete(self, batch: Batch) -> None: ...

    def remove(self, lane: Lane) -> None: ...


class Lane:
    """The producer's lock guards `batches`. Only the lane's thread uses the rest."""

    def __init__(self, producer: LaneOwner, streams: ProduceStreams, topic: str, partition: int | None) -> None:
        self.topic = topic
        self.partition = partition
        self.batches: deque[Batch] = deque()
        self._producer = producer
        self._connection = producer.connection
        self._what = f'produce to topic "{topic}"'
        self._streams = streams
        self._stream: ProduceStream | None = None
        self._in_flight: deque[_Request] = deque()
        self._write_time = 0.0
        self._has_written = False
        self._accepts_series = False
        self._free_series: list[RequestSeries] = []

    def run(self) -> None:
        while True:
            try:
                if not self._step():
                    return
            except Exception as error:
                log.exception("Unexpected error in the producer")
                unexpected = BarnabasError("UNKNOWN_SERVER_ERROR", f"Unexpected error in the producer: {error!r}")
                self._close_stream(cancel=True)
                while self._in_flight:
                    batch = self._in_flight[0].batch
                    batch.outcomes = [outcome or unexpected for outcome in batch.outcomes]
                    self._complete_oldest()

    def _step(self) -> bool:
        """Handles the next event. Returns False once the lane has been removed."""
        producer = self._producer
        with producer.monitor.lock:
            if self._in_flight:
                due_at = self._due_at()
                producer.monitor.wait(
                    lambda: self._has_stream_event() or self._due_at() < due_at, min(_TICK, due_at - time.monotonic())
                )
            else:
                producer.monitor.wait(lambda: self.batches or producer.closed or producer.is_dropped, _IDLE_SECONDS)
                if not self.batches:
                    self._close_stream(cancel=False)
                    producer.remove(self)
                    return False
            request = None
            can_stream = bool(self.batches) and self._can_stream(self.batches[0])
            if (
                not self._has_stream_event()
                and self._due_at() <= time.monotonic()
                and (can_stream or not self._in_flight)
            ):
                batch = self.batches.popleft()
                request = _Request(batch, batch.begin())
                if self._accepts_series:
                    request.series = self._free_series.pop() if self._free_series else RequestSeries(id=request.id)
                self._in_flight.append(request)
        if request is None:
            self._poll_stream()
        elif can_stream and self._stream is not None:
            message = ProduceStreamRequest()
            self._encode(request, message.request)
            request.correlation_id = self._stream.send(message)
        else:
            self._send_unary(request)
        return True

    def _has_stream_event(self) -> bool:
        stream = self._stream
        return stream is not None and bool(stream.responses or stream.end_reason or self._producer.aborted)

    def _can_stream(self, batch: Batch) -> bool:
        return self._stream is not None and self._stream.accepts(batch.size) and time.monotonic() < batch.deadline

    def _due_at(self) -> float:
        """When the next batch may be sent, unless an event changes that."""
        busy = len(self._in_flight)
        if not self.batches or busy >= _MAX_IN_FLIGHT or (busy and not self._can_stream(self.batches[0])):
            return math.inf
        if not busy or len(self.batches) > 1 or (self.batches[0].size >= LARGE_BATCH_BYTES and busy < 2):
            return 0.0
        return self.batches[0].created + max(_MIN_PIPELINE_DELAY, 2 * self._write_time)

    def _send_unary(self, request: _Request) -> None:
        if self._stream is not None and (self._stream.sent_bytes or self._stream.is_stale()):
            self._close_stream(cancel=False)
        self._deliver(request)
        if isinstance(request.batch.outcomes[0], RecordMetadata):
            # A stream would only add to the cost of an occasional record, or of a program that is ending.
            expects_more = self._has_written and (self.batches or not self._producer.closed)
            if self._stream is None and expects_more:
                self._stream = self._streams.open(
                    self._connection, self._producer.monitor, bool(self._producer.compression)
                )
            self._has_written = True
        self._complete_oldest()

    def _complete_oldest(self) -> None:
        request = self._in_flight.popleft()
        batch, series = request.batch, request.series
        if series is not None and series.number < _MAX_SERIES_NUMBER:
            self._free_series.append(RequestSeries(id=series.id, number=series.number + 1))
        has_many_waiters = batch.waiters > 1
        self._producer.complete(batch)
        if has_many_waiters and len(self.batches) < 2:  # The callers that one response has woken join one request.
            batch.monitor.wait(lambda: batch.waiters == 0, _MAX_REJOIN_SECONDS)

    def _poll_stream(self) -> None:
        stream, connection = self._stream, self._connection
        if stream is None:
            return
        if stream.responses:
            self._receive(stream, stream.responses.popleft())
        elif stream.end_reason or self._producer.aborted:
            self._fall_back(stream, f"the stream ended: {stream.end_reason or 'the producer was closed'}")
        elif self._in_flight:
            oldest, now, address = self._in_flight[0], time.monotonic(), stream.gateway.address
            waited = now - max(oldest.started, stream.throttled_until)
            if waited >= WARN_AFTER:
                connection.warn(f"Waiting to {self._what}", f"{address} has not responded for {WARN_AFTER:g} s")
            if waited >= connection.request_timeout:
                connection.hedging.activate()
            elif now < oldest.batch.deadline:
                return
            elif waited < 0:
                reason = "the client has exceeded its quota; send less or raise the quota"
                self._fall_back(stream, reason, "THROTTLING_QUOTA_EXCEEDED")
                return
            connection.avoid(stream.gateway)
            self._fall_back(stream, f"{address} did not respond in time", "REQUEST_TIMED_OUT")

    def _receive(self, stream: ProduceStream, response: ProduceStreamResponse) -> None:
        request = self._in_flight[0]
        # Only the rejection of a request can overtake the responses to earlier ones.
        if response.correlation_id != request.correlation_id or not response.HasField("response"):
            self._fall_back(stream, f"a request on the stream was rejected: {response.error.message}")
        elif failures := self._apply(request, response.response):
            request.indexes = sorted(index for failed, _ in failures for index in failed)
            request.maybe_written, request.last_error = True, failures[0][1]
            self._fall_back(stream, f"a request on the stream failed: {request.last_error}")
        else:
            if throttle_ms := response.response.throttle_time_ms:
                stream.throttled_until = time.monotonic() + throttle_ms / 1000
            self._connection.hedging.note_latency(time.monotonic() - request.started)
            # The estimate falls slowly, so that one quick write does not split the next batches.
            self._write_time = max(self._write_time * 7 / 8, response.write_time_ms / 1000)
            self._complete_oldest()

    def _fall_back(self, stream: ProduceStream, reason: str, code: str = "NETWORK_EXCEPTION") -> None:
        """Closes the stream, and finishes its requests in order with unary calls."""
        self._close_stream(cancel=True)
        while self._in_flight:
            log.debug("Retrying to %s: %s", self._what, reason)
            request = self._in_flight[0]
            # If a proxy rejects the request as too large, the stream through that proxy has not delivered it either.
            request.maybe_written |= not self._connection.is_current(stream.gateway)
            request.last_error = request.last_error or make_error(code, reason, True)
            self._deliver(request)
            self._complete_oldest()

    def _close_stream(self, *, cancel: bool) -> None:
        stream, self._stream = self._stream, None
        if stream is not None:
            stream.close(cancel=cancel)

    def _deliver(self, request: _Request) -> None:
        """Gives each record of the request an outcome."""
        producer, batch, what = self._producer, request.batch, self._what
        backoff = Backoff(self._connection, what)
        last = request.last_error or make_error(
            "REQUEST_TIMED_OUT", "earlier records used up the time, and this one was not sent", True
        )
        while request.indexes:
            if batch.withdrawn.issuperset(request.indexes):
                for index in request.indexes:
                    batch.outcomes[index] = _WITHDRAWN
                return
            if producer.aborted or time.monotonic() >= batch.deadline:
                limit = (
                    "before the producer was closed" if producer.aborted else f"within {producer.delivery_timeout:g} s"
                )
                self._fail(batch, request.indexes, in_context(f"Cannot {what} {limit}", last))
                return
            again: list[int] = []
            for failed, error in self._attempt(request):
                if error.retriable:
                    again += failed
                    last = batch.last_error = error
                    request.maybe_written = True
                elif (
                    error.code in _RECORD_ERRORS
                    and len(failed) > 1
                    and not (request.maybe_written and is_from_proxy(error))
                ):
                    # Nothing of it was written. Halve it until only the records at fault fail.
                    self._deliver(_Request(batch, failed[: len(failed) // 2]))
                    self._deliver(_Request(batch, failed[len(failed) // 2 :]))
                else:
                    self._fail(batch, failed, in_context(f"Cannot {what}", error))
            request.indexes = sorted(again)
            if again:
                self._connection.closed.wait(min(backoff.next_delay(last), batch.deadline - time.monotonic()))

    def _attempt(self, request: _Request) -> _Failures:
        message = ProduceRequest()
        self._encode(request, message)
        try:
            response = self._connection.attempt(PRODUCE, message, self._what, self._timeout(request))
        except BarnabasError as error:
            return [(request.indexes, error)]
        return self._apply(request, response)

    def _timeout(self, request: _Request) -> float:
        return max(0.1, min(self._connection.request_timeout, request.batch.deadline - time.monotonic()))

    def _encode(self, request: _Request, message: ProduceRequest) -> None:
        message.request_id, message.timeout_ms = request.id, int(self._timeout(request) * 800)
        if self._producer.compression:
            message.compression = self._producer.compression
        if request.series is not None:
            message.series.CopyFrom(request.series)
        entry, records = message.entries.add(topic=self.topic, partition=self.partition), request.batch.records
        entry.records.records.extend([records[index] for index in request.indexes])

    def _apply(self, request: _Request, response: ProduceResponse) -> _Failures:
        """Stores the successes of a response, and returns the failures."""
        failures, indexes, outcomes = [], request.indexes, request.batch.outcomes
        self._accepts_series = response.accepts_series
        self._producer.check_compression(response)
        for result in response.results:
            covered = [indexes[at] for at in result.record_indexes] or indexes
            if result.HasField("error"):
                failures.append((covered, from_proto(result.error)))
                continue
            partition = result.partition
            for offset, index in enumerate(covered, result.base_offset):
                outcomes[index] = RecordMetadata(self.topic, partition, offset)
        return failures

    def _fail(self, batch: Batch, indexes: Sequence[int], error: BarnabasError) -> None:
        self._connection.warn("Records failed", error, error.code)
        for index in indexes:
            batch.outcomes[index] = error
