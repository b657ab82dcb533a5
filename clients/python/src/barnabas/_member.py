"""A member of a consumer group: one Subscribe stream at a time, resumed when it breaks.

The program takes records and rebalance events with `poll`. A record counts as processed at the next `poll`. The
member commits explicitly, so a revoked partition moves only after the program's callback and the commit.

All state is guarded by the monitor's lock.
"""

from __future__ import annotations

import itertools
import time
import uuid
from collections import deque
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Literal

from ._connection import Connection, Method, log, require_positive
from ._session import Session
from ._status import from_proto, in_context, make_error
from ._stream import RENEW_AFTER_BYTES, Ended, Stream
from .errors import AuthorizationError, BarnabasError
from .records import Record, Start, TopicPartition, decode
from .v1 import group_service_pb2 as groups
from .v1 import record_pb2, transaction_service_pb2

_SUBSCRIBE = Method("GroupService/Subscribe", groups.SubscribeResponse)
_HEARTBEAT = groups.SubscribeRequest(heartbeat=True)
_ALIVE = groups.SubscribeRequest(alive=groups.SubscribeAlive())
_RESETS = {
    None: groups.AUTO_OFFSET_RESET_UNSPECIFIED,
    "earliest": groups.AUTO_OFFSET_RESET_EARLIEST,
    "latest": groups.AUTO_OFFSET_RESET_LATEST,
}
MEMBERSHIP_ERRORS = {"UNKNOWN_MEMBER_ID", "FENCED_MEMBER_EPOCH", "STALE_MEMBER_EPOCH"}
_COMMIT_RETRY_SECONDS = 0.2

_Stream = Stream[groups.SubscribeResponse]


class Partition:
    """One period of ownership. A partition that is assigned again gets a new object."""

    def __init__(self, position: groups.SubscribePosition) -> None:
        self.name = TopicPartition(position.topic, position.partition)
        self.topic_id = position.topic_id
        self.offset = self.first_offset = position.offset
        """The next offset to process."""
        self.leader_epoch = position.leader_epoch if position.HasField("leader_epoch") else -1
        self.committed = -1
        self.commit_error: BarnabasError | None = None
        self.confirmed = True
        """Whether the current stream has confirmed the ownership."""
        self.revocation: Rebalance | None = None
        self.releasing = False

    def position(self) -> groups.SubscribePosition:
        return groups.SubscribePosition(
            topic=self.name.topic,
            topic_id=self.topic_id,
            partition=self.name.partition,
            offset=self.offset,
            leader_epoch=self.leader_epoch,
        )


@dataclass(eq=False)
class Rebalance:
    kind: Literal["assigned", "revoked", "lost"]
    partitions: list[Partition]


@dataclass(slots=True)
class _Batch:
    partition: Partition
    records: deque[record_pb2.ConsumedRecord]
    end: groups.SubscribePosition
    is_jump: bool = False


class Member(Session):
    def __init__(
        self,
        connection: Connection,
        topics: Sequence[str],
        group: str,
        start: Start | None,
        *,
        read_committed: bool,
        instance_id: str | None,
        commit_interval: float,
        max_processing_time: float,
        transactional: bool = False,
    ) -> None:
        """With `transactional`, transactions commit the offsets, and every new stream starts at the committed ones."""
        super().__init__(connection, f'consume in group "{group}"')
        require_positive(commit_interval=commit_interval, max_processing_time=max_processing_time)
        if not (start is None or isinstance(start, str)) or start not in _RESETS:
            raise ValueError(f'In a group, start must be "earliest" or "latest", not {start!r}.')
        self._start = groups.SubscribeStart(
            group_id=group,
            topics=topics,
            instance_id=instance_id,
            client_id=connection.client_id,
            auto_offset_reset=_RESETS[start],
            auto_commit_interval_ms=-1,
            accepts_more=True,
            max_poll_interval_ms=min(2**31 - 1, int(max_processing_time * 1000)),
            isolation_level=record_pb2.ISOLATION_LEVEL_READ_COMMITTED if read_committed else None,
        )
        self._commit_interval = commit_interval
        self._max_processing_time = max_processing_time
        self._transactional = transactional
        self._owned: dict[TopicPartition, Partition] = {}
        self._events: deque[Rebalance] = deque()
        self._batches: deque[_Batch] = deque()
        self._current: tuple[Partition, int] | None = None
        self._busy_since: float | None = None
        """Since when the program has had something to do without calling `poll`."""
        self._stream: _Stream | None = None
        self._correlation_ids = itertools.count(1)
        self._committing: list[tuple[Partition, int]] | None = None
        self._commit_at = 0.0
        self._commit_wanted = False
        self._alive_at = 0.0
        self._leaving = False
        self._rewinding = False
        self._stalled = False
        self._become_new_member()

    # Called by the program's thread.

    def is_ready(self) -> bool:
        return bool(self._events or self._batches) or self.is_over()

    def is_over(self) -> bool:
        return self.stopping or self.finished

    def poll(self) -> Record | Rebalance | None:
        with self.monitor.lock:
            self._finish_current()
            if self._stalled:
                self._stalled = False
                self.monitor.notify()
            self._busy_since = time.monotonic()
            if self.is_over():
                return None
            if self._events:
                return self._events.popleft()
            while self._batches:
                batch = self._batches[0]
                partition = batch.partition
                while batch.records:
                    record = batch.records.popleft()
                    # A resumed stream repeats the record that was being processed when the last one broke.
                    if record.offset >= partition.offset:
                        self._current = partition, record.offset + 1
                        return decode(*partition.name, record)
                self._finish_batch(self._batches.popleft())
            self._busy_since = None
            return None

    def release(self, event: Rebalance) -> None:
        """The program is done with the partitions of a revocation."""
        with self.monitor.lock:
            for partition in event.partitions:
                partition.releasing |= partition.revocation is event
            self._commit_soon()

    def assignment(self) -> list[TopicPartition]:
        with self.monitor.lock:
            return sorted(self._owned)

    def begin_commit(self) -> list[Partition]:
        """Marks the current record as processed, and returns the partitions to wait for."""
        with self.monitor.lock:
            current = self._current
            self._finish_current()
            self._commit_soon()
            return [one for one in {*self._owned.values(), *(current[:1] if current else ())} if self._is_dirty(one)]

    def is_settled(self, partitions: list[Partition]) -> bool:
        return self.finished or not any(self._needs_commit(one) for one in partitions)

    def check_commit(self, partitions: list[Partition]) -> None:
        with self.monitor.lock:
            for one in partitions:
                if not self._is_dirty(one):
                    continue
                error = one.commit_error or make_error(
                    "REQUEST_TIMED_OUT", "the commit was not confirmed in time", True
                )
                if not self._owns(one):
                    error = make_error("STALE_MEMBER_EPOCH", "the partition belongs to another member now")
                raise in_context(f'Cannot commit topic "{one.name.topic}", partition {one.name.partition}', error)

    def final_events(self) -> list[Rebalance]:
        """Stops, and returns the events that tell the program that it owns nothing any more."""
        with self.monitor.lock:
            self.stop()
            events, self._events = list(self._events), deque()
            kept = [one for one in self._owned.values() if one.revocation is None]
            return [*events, Rebalance("lost" if self.finished else "revoked", kept)] if kept else events

    def leave(self) -> None:
        """Commits what was processed and leaves the group. Does not wait."""
        with self.monitor.lock:
            self._leaving = True
            self._commit_soon()
            self.stop()

    def progress(self, since: dict[Partition, int], include_current: bool = True) -> dict[Partition, int]:
        """Returns the processed offsets that differ from those in `since`."""
        with self.monitor.lock:
            if include_current:
                self._finish_current()
            kept = (one for one in self._owned.values() if not one.releasing)
            return {one: one.offset for one in kept if one.offset != since.get(one, one.first_offset)}

    def current_partition(self) -> Partition:
        assert self._current is not None
        return self._current[0]

    def transaction_offsets(self, partitions: Iterable[Partition]) -> transaction_service_pb2.TransactOffsets | None:
        """Returns the positions with the member's identity, or None if one of the partitions is no longer owned."""
        with self.monitor.lock:
            if not all(self._owns(one) for one in partitions):
                return None
            return transaction_service_pb2.TransactOffsets(
                group_id=self._start.group_id,
                member_id=self._member_id,
                member_epoch=self._epoch,
                incarnation=self._incarnation,
                positions=[one.position() for one in partitions],
            )

    def rewind(self) -> None:
        """Returns to the committed offsets. The new incarnation fences transactions that are still in flight."""
        with self.monitor.lock:
            self._lose_all()
            self._rewinding = True
            self._commit_soon()

    def _finish_current(self) -> None:
        if self._current is not None:
            partition, offset = self._current
            partition.offset, partition.leader_epoch = offset, -1
            self._current = None

    def _finish_batch(self, batch: _Batch) -> None:
        partition, end = batch.partition, batch.end
        if batch.is_jump or end.offset >= partition.offset:
            partition.offset = end.offset
            partition.leader_epoch = end.leader_epoch if end.HasField("leader_epoch") else -1
        if self._stream is not None and not batch.is_jump:
            self._stream.send(groups.SubscribeRequest(ack=groups.SubscribeAck(positions=[end])))

    def _commit_soon(self) -> None:
        self._commit_wanted = True
        self._commit_at = 0.0
        if self._stream is not None:
            self._stream.wake()

    def _owns(self, partition: Partition) -> bool:
        return self._owned.get(partition.name) is partition

    def _is_dirty(self, partition: Partition) -> bool:
        if self._transactional:  # Only the starting position is committed outside a transaction.
            return partition.committed < 0 <= partition.offset == partition.first_offset
        return 0 <= partition.offset != partition.committed

    def _needs_commit(self, partition: Partition) -> bool:
        return self._is_dirty(partition) and partition.commit_error is None and self._owns(partition)

    # Called by the session's thread.

    def _become_new_member(self) -> None:
        self._member_id, self._epoch, self._incarnation, self._has_joined = str(uuid.uuid4()), 0, 0, False

    def _run(self) -> None:
        while not self._aborted and not (self._leaving and not self._has_joined):
            try:
                self._subscribe()
            except Ended:
                if self._leaving:
                    return
                self._become_new_member()
                self.monitor.wait(lambda: not self._stalled or self._leaving or self._aborted)
            except BarnabasError as error:
                if error.code in MEMBERSHIP_ERRORS:
                    self._connection.warn(f"Rejoining to {self.what}", error)
                    with self.monitor.lock:
                        self._lose_all()
                        self._become_new_member()
                elif not error.retriable:
                    raise
                self.monitor.wait(lambda: self._aborted, self._backoff.next_delay(error))

    def _start_request(self) -> groups.SubscribeRequest:
        with self.monitor.lock:
            if self._transactional:
                self._lose_all()
            self._rewinding = False
            self._incarnation += 1
            request = groups.SubscribeRequest(start=self._start)
            request.start.member_id, request.start.incarnation = self._member_id, self._incarnation
            if self._has_joined:
                resume = request.start.resume
                resume.member_id, resume.member_epoch = self._member_id, self._epoch
                resume.incarnation = self._incarnation
                resume.owned.extend(one.position() for one in self._owned.values())
            return request

    def _subscribe(self) -> None:
        """Runs one stream. Returns to have it renewed, and raises Ended after leaving the group."""
        stream = self._stream = Stream(self._connection, _SUBSCRIBE, self._start_request(), self.what, _HEARTBEAT)
        has_left = False
        try:
            while not self._aborted:
                response = stream.receive()
                with self.monitor.lock:
                    if has_left:
                        continue
                    if self._rewinding or (stream.sent_bytes > RENEW_AFTER_BYTES and not self._leaving):
                        return
                    if response is not None:
                        for one in (response, *response.more.responses):
                            self._handle(one)
                    if has_left := self._tick(stream):
                        stream.half_close()
        except Ended:
            if has_left:
                raise
            raise stream.unexpected_end() from None
        finally:
            stream.cancel()
            with self.monitor.lock:
                self._stream = self._committing = None
                self._batches.clear()
                for partition in self._owned.values():
                    partition.confirmed = False

    def _tick(self, stream: _Stream) -> bool:
        """Sends what is due. Returns whether the member leaves the group now."""
        now = time.monotonic()
        if self._committing is None and now >= self._commit_at:
            self._commit(stream, now)
        if self._busy_since is not None and not self._stalled:
            if now - self._busy_since > self._max_processing_time:
                log.warning(
                    'Leaving group "%s" until the program asks for the next record: it has not done so for %g s. '
                    "Raise max_processing_time if records take this long",
                    self._start.group_id,
                    self._max_processing_time,
                )
                self._stalled = True
                self._lose_all()
            elif now >= self._alive_at:
                self._alive_at = now + min(5.0, self._max_processing_time / 4)
                stream.send(_ALIVE)
        return self._stalled or (self._leaving and not any(self._needs_commit(one) for one in self._owned.values()))

    def _commit(self, stream: _Stream, now: float) -> None:
        """Releases the revoked partitions that are committed, and commits the rest."""
        owned = list(self._owned.values())
        if released := [one for one in owned if one.releasing and one.confirmed and not self._needs_commit(one)]:
            names = [
                groups.GroupPartition(topic=one.name.topic, topic_id=one.topic_id, partition=one.name.partition)
                for one in released
            ]
            stream.send(groups.SubscribeRequest(released=groups.SubscribeReleased(partitions=names)))
            for one in released:
                del self._owned[one.name]
        dirty = [one for one in owned if self._needs_commit(one)]
        self._commit_wanted &= bool(dirty) or any(one.releasing for one in self._owned.values())
        self._commit_at = now + (_COMMIT_RETRY_SECONDS if self._commit_wanted else self._commit_interval)
        if ready := [one for one in dirty if one.confirmed]:
            self._committing = [(one, one.offset) for one in ready]
            positions = [one.position() for one in ready]
            commit = groups.SubscribeCommit(correlation_id=next(self._correlation_ids), positions=positions)
            stream.send(groups.SubscribeRequest(commit=commit))

    def _handle(self, response: groups.SubscribeResponse) -> None:
        match response.WhichOneof("response"):
            case "records":
                batch = response.records
                partition = self._owned.get(TopicPartition(batch.topic, batch.partition))
                if partition is not None and partition.revocation is None:
                    self._batches.append(_Batch(partition, deque(batch.records), batch.position))
            case "joined":
                joined = response.joined
                self._member_id, self._epoch = joined.member_id, joined.member_epoch
                self._incarnation, self._has_joined = joined.incarnation, True
                self._backoff.reset()
            case "assigned":
                self._on_assigned(response.assigned)
            case "revoked":
                self._on_revoked(response.revoked)
            case "lost":
                self._connection.warn(f"Rejoining to {self.what}", from_proto(response.lost.error))
                self._lose_all()
            case "committed":
                self._on_committed(response.committed)
            case "sought":
                self._on_sought(response.sought)
            case "partition_error":
                self._on_partition_error(response.partition_error)
            case _:
                return
        if self._busy_since is None and (self._batches or self._events):
            self._busy_since = time.monotonic()
        self.monitor.notify()

    def _on_assigned(self, assigned: groups.SubscribeAssigned) -> None:
        self._epoch = assigned.member_epoch
        added = []
        for position in assigned.positions:
            partition = self._owned.get(TopicPartition(position.topic, position.partition))
            if partition is None or partition.confirmed or partition.topic_id != position.topic_id:
                partition = Partition(position)
                self._owned[partition.name] = partition
                added.append(partition)
            elif partition.revocation is not None:  # If the revocation still applies, this stream repeats it.
                partition.revocation, partition.releasing = None, False
                added.append(partition)
            partition.confirmed = True
        if added:
            self._events.append(Rebalance("assigned", added))
            # Without a committed starting position, the next owner of a "latest" group would skip records.
            self._commit_soon()

    def _on_revoked(self, revoked: groups.SubscribeRevoked) -> None:
        event = Rebalance("revoked", [])
        for name in revoked.partitions:
            if (partition := self._owned.get(TopicPartition(name.topic, name.partition))) is not None:
                partition.confirmed = True
                if partition.revocation is None:
                    partition.revocation = event
                    event.partitions.append(partition)
        self._batches = deque(batch for batch in self._batches if batch.partition.revocation is None)
        if event.partitions:
            self._events.append(event)

    def _lose_all(self) -> None:
        if lost := [one for one in self._owned.values() if one.revocation is None or self._transactional]:
            self._events.append(Rebalance("lost", lost))
        self._owned.clear()
        self._batches.clear()
        self.monitor.notify()

    def _on_committed(self, committed: groups.SubscribeCommitted) -> None:
        asked, self._committing = self._committing or [], None
        errors = {(one.partition.topic, one.partition.partition): one.error for one in committed.results}
        failed = False
        for partition, offset in asked:
            problem = committed.error if committed.HasField("error") else errors.get(partition.name)
            if problem is None or problem.code == 0:
                partition.committed = offset
                continue
            failed = True
            error = from_proto(problem)
            if not error.retriable:
                if error.code not in MEMBERSHIP_ERRORS and error.code != "UNKNOWN_TOPIC_ID":
                    raise error
                partition.commit_error = error
            elif error.code in ("UNKNOWN_TOPIC_ID", "UNKNOWN_TOPIC_OR_PARTITION") and partition.revocation:
                partition.commit_error = error  # The topic was deleted.
            self._connection.warn(f'Cannot commit offsets of group "{self._start.group_id}"', error, error.code)
        # A commit that was asked for while this one was in flight has reset _commit_at, and is still wanted.
        if not failed and self._commit_wanted and self._commit_at:
            self._commit_wanted = self._leaving or any(one.releasing for one in self._owned.values())
            if self._commit_wanted:
                self._commit_at = 0.0

    def _on_sought(self, sought: groups.SubscribeSought) -> None:
        for position in sought.positions:
            if (partition := self._owned.get(TopicPartition(position.topic, position.partition))) is not None:
                log.warning(
                    'The next records of topic "%s", partition %d no longer exist. Continuing at offset %d',
                    *partition.name,
                    position.offset,
                )
                self._batches.append(_Batch(partition, deque(), position, is_jump=True))

    def _on_partition_error(self, report: groups.SubscribePartitionError) -> None:
        error = from_proto(report.error)
        topic = report.topic or report.partition.topic
        if isinstance(error, AuthorizationError) or (report.HasField("partition") and not error.retriable):
            raise error
        self._connection.warn(f"Waiting to {self.what}", error, error.code + topic)
