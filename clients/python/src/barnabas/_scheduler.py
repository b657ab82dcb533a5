"""Schedules concurrent handlers for the records of a group. It does not wait; the two interfaces do.

Invariants:
  - The records of one key in one partition are handled one at a time, in order.
  - A partition's processed offset never passes a record that is waiting, is running or has failed.
  - A rebalance is reported only when none of its partitions has a running handler.

All state is guarded by the member's lock.
"""

from __future__ import annotations

import time
from collections import OrderedDict, deque
from dataclasses import dataclass, field
from functools import partial

from ._connection import log
from ._member import Member, Partition, Rebalance
from ._queue import Dispatch
from ._session import Oversized
from .records import Record

# A partition is not read while this many of its records or bytes are unfinished.
MAX_BACKLOG_RECORDS = 10_000
_MAX_BACKLOG_BYTES = 16 * 1024 * 1024


@dataclass(eq=False)
class _Backlog:
    partition: Partition
    unfinished: OrderedDict[_Job, None] = field(default_factory=OrderedDict)
    by_key: dict[bytes, deque[_Job]] = field(default_factory=dict)
    """The first job of each key is ready or running."""
    size: int = 0
    running: int = 0


@dataclass(eq=False, slots=True)
class _Job:
    backlog: _Backlog
    record: Record
    key: bytes | None
    offset: int
    size: int
    moves: int

    def is_obsolete(self) -> bool:
        return self.moves != self.backlog.partition.moves


class Scheduler:
    def __init__(self, member: Member, concurrency: int, dispatch: Dispatch) -> None:
        if type(concurrency) is not int or not 1 <= concurrency <= 10_000:
            raise ValueError(f"concurrency must be between 1 and 10000, not {concurrency!r}.")
        self._member = member
        self._concurrency = concurrency
        self._dispatch = dispatch
        self._backlogs: dict[Partition, _Backlog] = {}
        self._ready: deque[_Job] = deque()
        self._running: OrderedDict[_Job, float] = OrderedDict()
        """The start times, oldest first."""
        self._oversized: _Job | None = None
        self._error: BaseException | None = None
        self._is_closed = False
        self.report: Rebalance | Oversized | None = None

    def advance(self) -> bool:
        """Starts handlers. Returns True if there is a `report` to deliver, or if the run is over."""
        member, self.report = self._member, None
        if self._oversized is not None:  # Its report has succeeded.
            self._finish(self._oversized)
            self._oversized = None
        if self._error is not None or member.is_over():
            return self.is_idle()
        self.report = self._take_event() or self._start_handlers()
        member.note_busy_since(next(iter(self._running.values()), time.monotonic() if self.report else None))
        return self.report is not None

    def is_idle(self) -> bool:
        return not self._running

    def raise_error(self) -> None:
        error, self._error = self._error, None
        if error is not None:
            raise error
        self._member.raise_error()

    def close(self) -> None:
        """Handlers that end later no longer move any offset."""
        with self._member.monitor.lock:
            self._is_closed = True
            for partition in self._backlogs:
                self._member.drop_unprocessed(partition)
            if self._error is not None:
                log.error('A handler of group "%s" failed', self._member.group, exc_info=self._error)

    def _take_event(self) -> Rebalance | None:
        event = self._member.take_event(lambda one: one not in self._backlogs or not self._backlogs[one].running)
        for partition in event.partitions if event else ():
            if self._backlogs.pop(partition, None) is not None:
                self._member.drop_unprocessed(partition)
        return event

    def _start_handlers(self) -> Oversized | None:
        while len(self._running) < self._concurrency:
            if self._ready:
                self._start(self._ready.popleft())
            elif (item := self._member.take_record()) is None:
                break
            elif isinstance(item, Oversized):
                self._oversized = self._add(Record(*item.place, 0, None, None, []))
                return item
            elif (job := self._add(item)).key is None or job.backlog.by_key[job.key][0] is job:
                self._start(job)
        return None

    def _add(self, record: Record) -> _Job:
        partition = self._member.current_partition()
        backlog = self._backlogs.get(partition) or self._backlogs.setdefault(partition, _Backlog(partition))
        size = len(record.key or b"") + len(record.value or b"")
        size += sum(len(name) + len(value or b"") for name, value in record.headers)
        job = _Job(backlog, record, record.key, record.offset, size, partition.moves)
        backlog.unfinished[job] = None
        backlog.size += size
        if job.key is not None:
            backlog.by_key.setdefault(job.key, deque()).append(job)
        if len(backlog.unfinished) >= MAX_BACKLOG_RECORDS or backlog.size >= _MAX_BACKLOG_BYTES:
            self._member.set_full(partition, True)
        return job

    def _start(self, job: _Job) -> None:
        if job.is_obsolete():
            self._finish(job)
        elif self._member.keeps(job.backlog.partition):  # Otherwise its rebalance drops the backlog.
            self._dispatch(job.record, partial(self._on_done, job))
            self._running[job] = time.monotonic()
            job.backlog.running += 1

    def _on_done(self, job: _Job, error: BaseException | None) -> None:
        with self._member.monitor.lock:
            del self._running[job]
            job.backlog.running -= 1
            if error is None:
                if not self._is_closed:
                    self._finish(job)
            elif self._error is None and not self._is_closed:
                self._error = error
            else:
                message = 'The handler failed on topic "%s", partition %d, offset %d'
                log.error(message, *job.backlog.partition.name, job.offset, exc_info=error)
            self._member.monitor.notify()

    def _finish(self, job: _Job) -> None:
        backlog = job.backlog
        del backlog.unfinished[job]
        backlog.size -= job.size
        if job.key is not None:
            same_key = backlog.by_key[job.key]
            same_key.popleft()
            if same_key:
                self._ready.append(same_key[0])
            else:
                del backlog.by_key[job.key]
        if not job.is_obsolete():
            first = next((one.offset for one in backlog.unfinished if not one.is_obsolete()), None)
            self._member.mark_processed(backlog.partition, first)
        if len(backlog.unfinished) <= MAX_BACKLOG_RECORDS // 2 and backlog.size <= _MAX_BACKLOG_BYTES // 2:
            self._member.set_full(backlog.partition, False)
