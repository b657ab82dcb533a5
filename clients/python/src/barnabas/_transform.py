"""Consumes, transforms and produces exactly once: outputs and consumed offsets are committed in one transaction.

A transaction keeps its request id across retries. If it fails for good because the member or the producer was fenced,
the member returns to the committed offsets, and the function runs again for the records after them.
"""

from __future__ import annotations

import time
import uuid
from collections.abc import Callable, Iterable
from typing import TypeAlias

from . import _tracing
from ._connection import Connection, Method, log
from ._member import MEMBERSHIP_ERRORS, Member, Partition, Rebalance
from ._session import LEAVE_TIMEOUT, Oversized, Session
from .errors import BarnabasError
from .records import Output, Record, encode
from .v1 import record_pb2
from .v1 import transaction_service_pb2 as transactions

Outputs: TypeAlias = Output | Iterable[Output] | None
Encoded: TypeAlias = list[tuple[str, int | None, record_pb2.Record]]

_TRANSACT = Method("TransactionService/Transact", transactions.TransactResponse)
_MAX_BYTES = 900_000
_MAX_RECORDS = 10_000
# With a backlog, a transaction collects records for as long as the last commit took, within these bounds. Otherwise
# slow commits would leave the function almost no time to run.
_MIN_BATCH_SECONDS = 0.1
_MAX_BATCH_SECONDS = 2.0
_COMMIT_TIMEOUT = 60.0
# A transaction that a crash leaves open delays its partitions' next owner by this long.
_TRANSACTION_TIMEOUT_MS = 15_000
_FENCED = MEMBERSHIP_ERRORS | {
    "ILLEGAL_GENERATION",
    "INVALID_PRODUCER_EPOCH",
    "INVALID_PRODUCER_ID_MAPPING",
    "INVALID_TXN_STATE",
    "PRODUCER_FENCED",
    "TRANSACTION_COORDINATOR_FENCED",
}


def encode_outputs(outputs: Outputs) -> Encoded:
    encoded = []
    for one in [] if outputs is None else outputs if isinstance(outputs, Iterable) else [outputs]:
        if not isinstance(one, Output):
            raise TypeError(f"A transform function must return Output, several of them or None, not {outputs!r}.")
        encoded.append((one.topic, one.partition, encode(one.value, one.key, one.headers, one.timestamp_ms)))
    return encoded


def apply(function: Callable[[Record], Outputs], group: str, record: Record) -> Encoded:
    with _tracing.in_handler(record, group):
        return encode_outputs(function(record))


class TransformSession(Session):
    def __init__(
        self, connection: Connection, member: Member, transactional_id: str, function: Callable[[Record], Encoded]
    ) -> None:
        super().__init__(connection, f'commit transaction "{transactional_id}"', member.monitor)
        self._member = member
        self._transactional_id = transactional_id
        self._function = function
        self._committed: dict[Partition, int] = {}
        self._usual_seconds = 0.0
        """How long the last transaction took."""
        self._reset()

    def abort(self) -> None:
        self._aborted = True
        self.stop()
        self._member.abort()

    def _on_failure(self, error: BaseException) -> None:
        self.error = error
        log.error("The transform has stopped: %r", error)

    def _reset(self) -> None:
        self._outputs: dict[tuple[str, int | None], list[record_pb2.Record]] = {}
        self._sources: set[Partition] = set()
        self._bytes = self._count = 0
        self._due: float | None = None

    def _run(self) -> None:
        member = self._member
        member.start()
        try:
            while not self.stopping and not member.is_over():
                member.confirm()
                item = member.poll()
                if isinstance(item, Record):
                    self._process(item)
                elif isinstance(item, Oversized):
                    log.error("Skipping a record: %s", item.error)
                elif isinstance(item, Rebalance):
                    self._rebalance(item)
                else:
                    self._commit(member.progress(self._committed))
                    self.monitor.wait(lambda: self.stopping or member.is_ready())
            if member.error is not None:
                raise member.error
            self._commit(member.progress(self._committed))
        finally:
            member.leave()
            if not self.monitor.wait(member.is_finished, LEAVE_TIMEOUT):
                member.abort()

    def _process(self, record: Record) -> None:
        source = self._member.current_partition()
        try:
            outputs = self._function(record)
        except Exception:
            self._commit(self._member.progress(self._committed, include_current=False))
            raise
        size = sum(one.ByteSize() + 16 for _, _, one in outputs)
        if self._count and self._bytes + size > _MAX_BYTES:
            self._commit(self._member.progress(self._committed, include_current=False))
        for topic, partition, one in outputs:
            self._outputs.setdefault((topic, partition), []).append(one)
        self._sources.add(source)
        self._bytes += size
        self._count += len(outputs)
        if self._due is None:
            self._due = time.monotonic() + min(max(self._usual_seconds, _MIN_BATCH_SECONDS), _MAX_BATCH_SECONDS)
        if self._count >= _MAX_RECORDS or time.monotonic() >= self._due:
            self._commit(self._member.progress(self._committed))

    def _rebalance(self, event: Rebalance) -> None:
        member = self._member
        self._commit(member.progress(self._committed))
        if event.kind == "assigned":
            starting = member.begin_commit()
            self.monitor.wait(lambda: self.stopping or member.is_settled(starting))
            return
        member.release(event)
        for partition in event.partitions:
            self._committed.pop(partition, None)

    def _commit(self, progress: dict[Partition, int]) -> None:
        partitions, outputs = self._sources | progress.keys(), self._outputs
        self._reset()
        if not partitions:
            return
        offsets = self._member.transaction_offsets(partitions)
        if offsets is None:
            if progress:  # Some partitions are still owned, and their outputs are discarded with the others.
                self._member.rewind()
            return
        request = transactions.TransactRequest(
            transactional_id=self._transactional_id,
            transaction_timeout_ms=_TRANSACTION_TIMEOUT_MS,
            request_id=uuid.uuid4().hex,
            offsets=[offsets],
        )
        for (topic, partition), records in outputs.items():
            request.records.add(topic=topic, partition=partition, records=records)
        connection, began = self._connection, time.monotonic()
        timeout, failures = connection.request_timeout, 0

        def attempt() -> None:
            nonlocal timeout, failures
            started, limit = time.monotonic(), timeout
            if connection.hedging.is_active():
                limit = min(timeout, connection.hedging.short_timeout(self._usual_seconds, failures))
            try:
                connection.attempt(_TRANSACT, request, self.what, limit)
            except BarnabasError as error:
                failures += 1
                if error.code == "REQUEST_TIMED_OUT" and limit == timeout:
                    # Each attempt aborts the one before it, so a slow cluster needs more time to finish any.
                    timeout = max(timeout, min(2 * timeout, _TRANSACTION_TIMEOUT_MS / 1000))
                raise
            self._usual_seconds = time.monotonic() - started

        def must_give_up(error: BarnabasError) -> bool:
            return self.stopping and time.monotonic() - began > LEAVE_TIMEOUT

        try:
            connection.retrying(self.what, _COMMIT_TIMEOUT, attempt, must_give_up)
        except BarnabasError as error:
            if not error.retriable and error.code not in _FENCED:
                raise
            connection.warn("Returning to the committed offsets", error, error.code)
            self._member.rewind()
            self.monitor.wait(lambda: self.stopping, self._backoff.next_delay(error))
        else:
            self._backoff.reset()
            self._committed.update(progress)
