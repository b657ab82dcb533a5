"""Batches records and writes them without duplicates.

Each topic (or explicitly named partition) has a lane (_lane.py), which sends its batches in order.
"""

from __future__ import annotations

import inspect
import time
import weakref
from collections import deque
from collections.abc import Callable, Generator
from functools import partial
from typing import TYPE_CHECKING, Any, get_args

from . import _tracing
from ._connection import Connection, log, require_positive
from ._lane import LARGE_BATCH_BYTES, Batch, Lane
from ._monitor import Monitor, Wait, start_thread
from ._produce_stream import ProduceStreams
from ._status import in_context, make_error
from .errors import BarnabasError, ClosedError
from .records import Compression, Data, Headers, RecordMetadata, encode
from .v1 import log_service_pb2, record_pb2

if TYPE_CHECKING:
    from opentelemetry.trace import Span

DELIVERY_TIMEOUT = 120
_MAX_BATCH_RECORDS = 10_000
# With the records, this stays below a node's limit of 1,000,000 records and headers in a request.
_MAX_BATCH_HEADERS = 500_000
_MAX_RECORD_BYTES = 15 * 1024 * 1024
# The cluster remembers a request id for 10 minutes. A later retry could write a duplicate.
_MAX_DELIVERY_TIMEOUT = 540.0
# Added to each record's size, for its framing in requests and record batches.
_RECORD_OVERHEAD = 32
_MAX_FAILED_PRODUCERS = 1000


class Delivery:
    """The future outcome of one record. Call `result()`, or await it."""

    __slots__ = ("_batch", "_index")

    def __init__(self, batch: Batch, index: int) -> None:
        self._batch = batch
        self._index = index

    def done(self) -> bool:
        return self._batch.done

    def result(self, timeout: float | None = None) -> RecordMetadata:
        """Waits until the record is acknowledged. Raises BarnabasError if it failed, or TimeoutError."""
        if not self._batch.done:
            self._batch.connection.check_process()
            with self._batch.waiting():
                self._batch.monitor.wait(self.done, timeout)
            if not self._batch.done:
                raise TimeoutError(f"The record was not acknowledged within {timeout} s. The producer is still trying.")
        outcome = self._batch.outcomes[self._index]
        if isinstance(outcome, BarnabasError):
            self._batch.observed.add(self._index)
            raise type(outcome)(outcome.code, outcome.message, outcome.retriable)
        assert outcome is not None
        return outcome

    def add_done_callback(self, callback: Callable[[Delivery], object]) -> None:
        """Calls the function once the outcome is known, on the producer's thread. It must not block."""
        if inspect.iscoroutinefunction(callback):
            raise TypeError(f"Expected an ordinary function, not {callback!r}. In a coroutine, await the delivery.")
        with self._batch.monitor.lock:
            if not self._batch.done:
                self._batch.callbacks.append(partial(callback, self))
                return
        callback(self)

    async def _wait(self, wait: Wait, timeout: float) -> bool:
        with self._batch.waiting():
            return await wait(self._batch.monitor, self.done, timeout)

    def _last_error(self) -> BarnabasError | None:
        """Why the record is being retried."""
        return None if self._batch.done else self._batch.last_error

    def __await__(self) -> Generator[Any, None, RecordMetadata]:
        if not self._batch.done:
            with self._batch.waiting():
                yield from self._batch.monitor.wait_async(self.done).__await__()
        return self.result()


def prepare(
    value: Data, key: Data, headers: Headers | None, timestamp_ms: int | None, delay: float | None, span: Span | None
) -> tuple[record_pb2.Record, int]:
    """Returns the message for a record, and the buffer space that it takes."""
    record = encode(value, key, headers, timestamp_ms, span)
    if delay is not None:
        if delay < 0:
            raise ValueError(f"delay must not be negative, but is {delay!r}.")
        record.headers.add(key="barnabas.delay.ms", value=b"%d" % round(delay * 1000))
    return record, record.ByteSize() + _RECORD_OVERHEAD


class Producers:
    """A client's producers. One that the program has dropped stays only while it has records or unreported failures."""

    def __init__(self) -> None:
        self.streams = ProduceStreams()
        self._monitor = Monitor()
        self._all: weakref.WeakSet[ProducerCore] = weakref.WeakSet()  # The thread of a lane refers to its producer.
        self._failed: dict[ProducerCore, None] = {}

    def add(self, core: ProducerCore) -> None:
        with self._monitor.lock:
            self._all.add(core)

    def keep_failed(self, core: ProducerCore) -> None:
        """Lets the client's `close` raise the failure. The oldest are forgotten; they have been logged."""
        with self._monitor.lock:
            self._failed[core] = None
            if len(self._failed) > _MAX_FAILED_PRODUCERS:
                del self._failed[next(iter(self._failed))]

    def unsettled(self) -> list[ProducerCore]:
        with self._monitor.lock:
            return [one for one in self._all if not one.is_settled()]


class ProducerCore:
    def __init__(
        self,
        connection: Connection,
        owner: Producers,
        batch_bytes: int,
        buffer_bytes: int,
        delivery_timeout: float,
        compression: Compression = "none",
    ) -> None:
        if compression not in get_args(Compression):
            raise ValueError(f"compression must be one of {', '.join(get_args(Compression))}, not {compression!r}.")
        require_positive(batch_bytes=batch_bytes, buffer_bytes=buffer_bytes, delivery_timeout=delivery_timeout)
        if delivery_timeout > _MAX_DELIVERY_TIMEOUT:
            raise ValueError(f"delivery_timeout must be at most {_MAX_DELIVERY_TIMEOUT:g} s, not {delivery_timeout}.")
        self.monitor = Monitor()
        self.compression: str | None = None if compression == "none" else compression
        self.closed = False
        self.connection = connection
        self._owner = owner
        self.is_dropped = False
        self._batch_bytes = batch_bytes
        self._buffer_bytes = buffer_bytes
        self.delivery_timeout = delivery_timeout
        self._lanes: dict[tuple[str, int | None], Lane] = {}
        self._pending: set[Batch] = set()
        self._buffered = 0
        self.aborted = False
        self._failed: deque[Batch] = deque()
        self._older_failures = 0
        self._first_failure: BarnabasError | None = None

    def drop(self) -> None:
        """Ends idle threads, because the program no longer refers to the producer. The garbage collector calls this."""
        self.is_dropped = True
        if not self.connection.is_inherited() and self.monitor.lock.acquire(blocking=False):
            try:
                self.monitor.notify()
            finally:
                self.monitor.lock.release()

    def close_timeout(self, default: float) -> float:
        """How long to wait if the program gives no timeout. A delivery timeout that it has chosen is not cut short."""
        return default if self.delivery_timeout == DELIVERY_TIMEOUT else max(default, self.delivery_timeout + 1)

    def check_compression(self, response: log_service_pb2.ProduceResponse) -> None:
        if self.compression and not response.compressed:
            reason = "the gateway does not support a producer's codec. Upgrade it, or set the topic's compression.type"
            self.connection.warn("Records are compressed only in transit", reason)

    def has_space(self, size: int) -> bool:
        return self.closed or self._buffered + size <= self._buffer_bytes

    def try_append(
        self, topic: str, partition: int | None, record: record_pb2.Record, size: int, span: Span | None
    ) -> Delivery | None:
        """Returns None if the buffer is full."""
        self.connection.check_process()
        if not isinstance(topic, str) or not (partition is None or (type(partition) is int and 0 <= partition < 2**31)):
            raise ValueError(
                f"Cannot produce to topic {topic!r}, partition {partition!r}: expected a name and an index."
            )
        limit = min(self._buffer_bytes, _MAX_RECORD_BYTES)
        if size > limit:
            raise make_error("MESSAGE_TOO_LARGE", f"A record of {size} bytes exceeds the producer's limit of {limit}")
        with self.monitor.lock:
            if self.closed:
                raise ClosedError(message="The producer is closed")
            if self._buffered + size > self._buffer_bytes:
                return None
            lane = self._lanes.get((topic, partition))
            if lane is None:
                lane = Lane(self, self._owner.streams, topic, partition)
                start_thread(f"producer-{topic}", lane.run)
                self._lanes[topic, partition] = lane
            batch = lane.batches[-1] if lane.batches else None
            headers = len(record.headers)
            if (
                batch is None
                or batch.size + size > self._batch_bytes
                or len(batch.records) >= _MAX_BATCH_RECORDS
                or batch.headers + headers > _MAX_BATCH_HEADERS
            ):
                batch = Batch(self.connection, time.monotonic() + self.delivery_timeout)
                lane.batches.append(batch)
                self._pending.add(batch)
                self.monitor.notify()
            elif batch.size < LARGE_BATCH_BYTES <= batch.size + size:
                self.monitor.notify()
            if span is not None:
                batch.spans.append((len(batch.records), span))
            batch.records.append(record)
            batch.size += size
            batch.headers += headers
            self._buffered += size
            return Delivery(batch, len(batch.records) - 1)

    def withdraw(self, topic: str, delivery: Delivery, size: int) -> None:
        """Keeps a record without a partition from being written, unless an attempt has already been made."""
        batch, index = delivery._batch, delivery._index
        if batch.done:
            return
        with self.monitor.lock:
            batch.withdrawn.add(index)
            batch.observed.add(index)
            self.monitor.notify()
            lane = self._lanes.get((topic, None))
            if lane is None or batch not in lane.batches:
                return
            batch.records[index] = record_pb2.Record()
            batch.size -= size
            self._buffered -= size
            if not batch.is_withdrawn():
                return
            lane.batches.remove(batch)
            batch.begin()
        self.complete(batch)

    def flushed(self) -> Callable[[], bool]:
        """Returns a condition that holds once all records sent so far have an outcome."""
        self.connection.check_process()
        with self.monitor.lock:
            batches = [] if self.aborted else list(self._pending)
        return lambda: all(one not in self._pending or one.is_withdrawn() for one in batches)

    async def flush(self, wait: Wait, timeout: float | None) -> None:
        if not await wait(self.monitor, self.flushed(), timeout):
            raise TimeoutError(f"Not all records were acknowledged within {timeout} s. The producer is still trying.")
        self.raise_unobserved()

    async def close(self, wait: Wait, timeout: float | None) -> None:
        if self.connection.is_inherited():  # The parent process delivers the records.
            return
        self.stop_accepting()
        if not await wait(self.monitor, self.flushed(), timeout):
            raise self.abort()
        self.raise_unobserved()

    def stop_accepting(self) -> None:
        with self.monitor.lock:
            self.closed = True
            self.monitor.notify()

    def is_settled(self) -> bool:
        """Whether it is closed, and a further close would have nothing to do."""
        return self.closed and (self.aborted or not (self._pending or self._failed))

    def abort(self) -> BarnabasError:
        """Gives up on the records that have no outcome yet."""
        with self.monitor.lock:
            self.aborted = True
            self.monitor.notify()
            count = sum(len(batch.records) for batch in self._pending)
        message = f"The producer was closed before {count} records were acknowledged. They may not have been written"
        return make_error("REQUEST_TIMED_OUT", message, True)

    def raise_unobserved(self) -> None:
        """Raises if records have failed since the last flush and the program has not seen their errors."""
        with self.monitor.lock:
            self._retire_failures(keep=0)
            count, error = self._older_failures, self._first_failure
            self._older_failures, self._first_failure = 0, None
        if error is not None:
            raise in_context(f"{count} of the records sent failed. The first error", error)

    def _retire_failures(self, keep: int) -> None:
        while len(self._failed) > keep:
            batch = self._failed.popleft()
            for index, outcome in enumerate(batch.outcomes):
                if isinstance(outcome, BarnabasError) and index not in batch.observed:
                    self._older_failures += 1
                    self._first_failure = self._first_failure or outcome

    def remove(self, lane: Lane) -> None:
        """The caller holds the lock."""
        del self._lanes[lane.topic, lane.partition]

    def complete(self, batch: Batch) -> None:
        """Publishes the outcomes of a batch."""
        for index, span in batch.spans:
            _tracing.end_send(span, batch.outcomes[index])
        with batch.monitor.lock:
            batch.done = True
            batch.monitor.notify()
        for callback in batch.callbacks:
            try:
                callback()
            except BaseException:  # Nothing may end the thread of a lane.
                log.exception("A delivery callback failed")
        with self.monitor.lock:
            batch.records, batch.callbacks, batch.spans = [], [], []
            self._buffered -= batch.size
            self._pending.remove(batch)
            if any(
                isinstance(one, BarnabasError) and at not in batch.observed for at, one in enumerate(batch.outcomes)
            ):
                self._failed.append(batch)
                self._owner.keep_failed(self)
                self._retire_failures(keep=1000)
            self.monitor.notify()
