"""Reads a topic without a group, and resumes after a broken stream without a gap or a duplicate."""

from __future__ import annotations

import time
from collections import deque
from datetime import datetime

from ._connection import WARN_AFTER, Connection, Method
from ._session import Oversized, Session, unfiltered_error
from ._status import from_proto
from ._stream import Ended, Stream
from .errors import BarnabasError, IncompleteReadError, NotFoundError
from .records import Record, Start, decode
from .v1 import log_service_pb2 as logs
from .v1 import record_pb2

_CONSUME = Method("LogService/Consume", logs.ConsumeResponse)
_BOUNDED_READ_TIMEOUT = 30.0


def start_position(start: Start) -> logs.StartPosition:
    if start == "earliest":
        return logs.StartPosition(earliest=True)
    if start == "latest":
        return logs.StartPosition(latest=True)
    if isinstance(start, datetime):
        return logs.StartPosition(timestamp_ms=int(start.timestamp() * 1000))
    if type(start) is int and start >= 0:
        return logs.StartPosition(offset=start)
    raise ValueError(f'start must be "earliest", "latest", an offset or a datetime, not {start!r}.')


class Reader(Session):
    group = None
    _requires_filter = True

    def __init__(self, connection: Connection, request: logs.ConsumeRequest) -> None:
        super().__init__(connection, f'read topic "{request.topic}"')
        self._request = request
        self._positions: dict[int, int] = {}
        self._buffer: deque[record_pb2.ConsumedRecord] = deque()
        self._failing_since: float | None = None
        self._has_read_all = False
        self._is_interrupted = False
        self._batch: list[Record] = []
        self._again: deque[Record] = deque()

    def is_ready(self) -> bool:
        return bool(self._buffer or self._again) or self.stopping or self.finished

    def is_over(self) -> bool:
        return self.stopping or (self.finished and not self._buffer and not self._again)

    def interrupt(self) -> None:
        self._is_interrupted |= not self.stopping
        self.stop()

    def raise_error(self) -> None:
        """Raises unless the read has ended as it should."""
        if self.error is not None:
            self.is_error_reported = True
            raise self.error
        is_complete = self._has_read_all and not (self._buffer or self._again)
        if self._request.stop_at_end and self._is_interrupted and not is_complete:
            raise IncompleteReadError("INCOMPLETE_READ", f"Cannot {self.what} to its end: the client was stopped")

    def poll(self) -> Record | Oversized | None:
        if self._again and not self.stopping:
            return self._again.popleft()
        if self.stopping or not self._buffer:
            return None
        record = self._buffer.popleft()
        if not self._buffer:
            self.monitor.notify()
        if not record.value and record.HasField("error"):
            return Oversized.of(self._request.topic, record.partition, record)
        return decode(self._request.topic, record.partition, record)

    def fill(self, batch: list[Record], max_records: int) -> Oversized | bool:
        """Adds the available records to the batch. Returns whether it must be delivered now."""
        self._batch = batch
        while len(batch) < max_records and (item := self.poll()) is not None:
            if isinstance(item, Oversized):
                return item
            batch.append(item)
        return len(batch) >= max_records or self.is_over()

    def set_busy(self, busy: bool) -> None:
        """Only a group limits the processing time."""

    def confirm(self, *, commit: bool = False) -> None:
        self._batch = []

    def put_back(self) -> None:
        """Repeats an unfinished batch. Single records are not repeated, because nothing is committed."""
        self._again.extendleft(reversed(self._batch))
        self._batch = []

    def _run(self) -> None:
        while not self.stopping:
            try:
                self._read()
            except Ended:
                self._has_read_all = True
                return
            except BarnabasError as error:
                if not error.retriable or error.code == "INCONSISTENT_TOPIC_ID" or self._has_waited_enough(error):
                    raise
                self.monitor.wait(lambda: self.stopping, self._backoff.next_delay(error))

    def _has_waited_enough(self, error: BarnabasError) -> bool:
        """A read that is expected to end must not wait forever."""
        self._failing_since = self._failing_since or time.monotonic()
        limit = WARN_AFTER if isinstance(error, NotFoundError) else _BOUNDED_READ_TIMEOUT
        return self._request.stop_at_end and time.monotonic() - self._failing_since >= limit

    def _keeps_reading(self) -> bool:
        return not self.stopping

    def _read(self) -> None:
        request = self._request
        if self._positions:
            del request.positions.partitions[:]
            for partition, offset in self._positions.items():
                request.positions.partitions.add(partition=partition, offset=offset)
        stream = Stream(self._connection, _CONSUME, request, self._backoff, None)
        try:
            while self._keeps_reading():
                if (response := stream.receive()) is not None:
                    self._handle(response)
        except Ended:
            if request.stop_at_end:
                raise
            raise stream.unexpected_end() from None
        finally:
            stream.cancel()

    def _handle(self, response: logs.ConsumeResponse) -> None:
        self._backoff.reset()
        if response.records and self._requires_filter and self._request.HasField("filter") and not response.filtered:
            raise unfiltered_error()
        if response.HasField("positions"):
            self._request.positions.topic_id = response.positions.topic_id
            self._request.positions.default_start.CopyFrom(response.positions.default_start)
        for position in response.positions.partitions:
            if position.offset > self._positions.get(position.partition, position.offset):
                self._failing_since = None
            self._positions[position.partition] = position.offset
        for state in response.partitions:
            if state.HasField("error"):
                self._connection.warn(f"Waiting to {self.what}, partition {state.partition}", from_proto(state.error))
        if records := list(response.records):
            self._failing_since = None
            for record in records:
                self._positions[record.partition] = record.offset + 1
            self.monitor.wait(lambda: not self._buffer or self.stopping)
            self._buffer.extend(records)
            self.monitor.notify()
