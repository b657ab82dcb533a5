"""The logic that the blocking and the asyncio client share.

An operation that waits is written once, as a coroutine. The asyncio client awaits it. The blocking client passes it to
`run_blocking`, which needs no event loop, because that client's `_wait` and `_finish` block instead of suspending.
"""

from __future__ import annotations

import atexit
import threading
import time
import uuid
from collections.abc import Awaitable, Callable, Coroutine, Iterable, Iterator, Sequence
from contextlib import AsyncExitStack, contextmanager
from functools import partial
from typing import TypeVar, cast

from . import _process
from ._connection import MAX_RECORD_BYTES, Connection, log, require_positive
from ._cursors import Recipient
from ._member import Member, Partition, Rebalance
from ._monitor import Monitor, Wait
from ._ping import Ping
from ._producer import DELIVERY_TIMEOUT, ProducerCore, Producers
from ._reader import Reader, start_position
from ._requests import Requests, needs_reply
from ._session import Oversized, Session, topic_list
from ._signals import on_sigterm
from ._transform import Encoded, TransformSession
from .errors import ClosedError
from .records import Compression, Data, Filter, Headers, Record, RecordMetadata, Start, TopicPartition
from .security import TLS, Credentials
from .v1 import log_service_pb2, record_pb2

BATCH_BYTES = 900_000
BUFFER_BYTES = 32 * 1024 * 1024
CLOSE_TIMEOUT = 30

T = TypeVar("T")
Child = TypeVar("Child", bound="ConsumerBase | TaskBase")


async def wait_blocking(monitor: Monitor, condition: Callable[[], object], timeout: float | None) -> bool:
    return monitor.wait(condition, timeout)


def run_blocking(operation: Coroutine[object, None, T]) -> T:
    try:
        operation.send(None)
    except StopIteration as end:
        return cast(T, end.value)
    except RuntimeError as error:
        # A coroutine replaces a StopIteration from the program's code with this error.
        if error.args == ("coroutine raised StopIteration",) and error.__cause__ is not None:
            raise error.__cause__ from None
        raise
    raise AssertionError("A blocking operation was suspended.")


class ClientBase:
    _wait: Wait
    _finish: Callable[[object], Awaitable[object]]

    def __init__(
        self,
        addresses: str | Sequence[str] | None = None,
        *,
        tls: TLS | bool | None = None,
        credentials: Credentials | None = None,
        client_id: str = "barnabas-python",
        request_timeout: float = 10,
        handle_sigterm: bool = True,
    ) -> None:
        """Prepares connections. Nothing is sent until the first operation.

        Args:
            addresses: Gateways or proxies, as a list or separated by commas. Default: $BARNABAS_BOOTSTRAP, or
                127.0.0.1:7600.
            tls: True, or TLS settings. Default: $BARNABAS_CA and $BARNABAS_CERTIFICATE, or no TLS.
            credentials: Plain, Scram, OAuth or OAuthClientCredentials. Default, unless `tls` is given:
                $BARNABAS_TOKEN or $BARNABAS_LOGIN, or none.
            client_id: A name for logs and quotas.
            request_timeout: Seconds to wait for one gateway before trying the next.
            handle_sigterm: Call `stop` on SIGTERM while the main thread iterates a consumer or is in `wait`.
        """
        self._connection = Connection(addresses, tls, credentials, client_id, request_timeout)
        self._on_sigterm = self.stop if handle_sigterm else None
        self._sessions: list[Session] = []
        self._children: list[ConsumerBase | TaskBase] = []
        self._stopping = False
        self._closing = False
        self._has_exit_handler = False
        self._lock = threading.Lock()
        self._producers = Producers()
        self._requests: Requests | None = None

    @property
    def stopping(self) -> bool:
        """Whether `stop` has been called, or SIGTERM has arrived."""
        return self._stopping

    def stop(self) -> None:
        """Makes all consumers, workers and transforms end after their current records. Safe from any thread."""
        self._stopping = True
        for session in [] if self._connection.is_inherited() else list(self._sessions):
            session.interrupt()

    def _check_open(self) -> None:
        if self._closing:
            raise ClosedError()
        self._connection.check_process()

    def _producer_core(
        self, batch_bytes: int, buffer_bytes: int, delivery_timeout: float, compression: Compression
    ) -> ProducerCore:
        self._check_open()
        core = ProducerCore(self._connection, self._producers, batch_bytes, buffer_bytes, delivery_timeout, compression)
        self._producers.add(core)
        _process.flush_before_child_exits(self._flush_at_exit)
        self._register_exit_handler()
        return core

    def _shared_requests(self) -> Requests:
        if self._requests is None:
            core = self._producer_core(BATCH_BYTES, BUFFER_BYTES, DELIVERY_TIMEOUT, "none")
            with self._lock:
                self._requests = self._requests or Requests(self._connection, core, self._wait)
        return self._requests

    async def _request(
        self, topic: str, value: Data, key: Data, headers: Headers | None, timeout: float, worker_group: str | None
    ) -> Record:
        self._check_open()
        return await self._shared_requests().request(topic, value, key, headers, timeout, worker_group)

    async def _reply(self, request: Record, result: object, session: Session) -> None:
        if needs_reply(request, result) and not self._closing:
            await self._shared_requests().reply(request, result, session)

    def _flush_at_exit(self) -> None:
        if not self._connection.is_inherited():
            run_blocking(self._close_producers(wait_blocking, None))

    async def _close_producers(self, wait: Wait, timeout: float | None) -> None:
        async with AsyncExitStack() as stack:
            for core in self._producers.unsettled():
                limit = core.close_timeout(CLOSE_TIMEOUT) if timeout is None else timeout
                stack.push_async_callback(core.close, wait, limit)

    def _at_exit(self) -> None:
        self._flush_at_exit()

    def _register_exit_handler(self) -> None:
        with self._lock:
            if not self._has_exit_handler:
                self._has_exit_handler = True
                atexit.register(self._at_exit)

    async def _close(self, timeout: float | None) -> None:
        if self._connection.closed.is_set() or self._connection.is_inherited():
            return
        self.stop()
        async with AsyncExitStack() as stack:  # Runs every step, last first, even if one raises.
            stack.callback(self._connection.close)
            stack.callback(_process.forget, self._flush_at_exit)
            stack.push_async_callback(self._close_producers, self._wait, timeout)
            stack.callback(lambda: self._requests.close() if self._requests else None)
            stack.callback(setattr, self, "_closing", True)
            for child in self._children:
                stack.push_async_callback(self._close_child, child, CLOSE_TIMEOUT if timeout is None else timeout)
            atexit.unregister(self._at_exit)

    async def _close_child(self, child: ConsumerBase | TaskBase, timeout: float) -> None:
        await self._finish(child.close(timeout))  # The public method, which a program may have wrapped.

    async def _ping(self, timeout: float) -> None:
        self._check_open()
        ping = Ping(self._connection, timeout)
        try:
            await self._wait(ping.monitor, ping.is_finished, timeout)
            ping.raise_unless_ready()
        finally:
            ping.abandoned.set()

    async def _join(self) -> None:
        with on_sigterm(self._on_sigterm):
            while tasks := [one for one in self._children if isinstance(one, TaskBase) and not one._is_settled()]:
                for task in tasks:
                    task._raise_error()
                await tasks[0]._join(0.1)

    def _adopt(self, child: Child) -> Child:
        with self._lock:
            self._children = [*(one for one in self._children if not one._is_settled()), child]
        return child

    def _start(self, session: Session) -> None:
        self._check_open()
        with self._lock:
            self._sessions = [*(one for one in self._sessions if not one.finished), session]
        if self._stopping:
            session.interrupt()
        session.start()

    def _source(
        self,
        topics: str | Sequence[str],
        group: str | None,
        start: Start | None,
        partitions: Sequence[int] | None,
        stop_at_end: bool,
        read_committed: bool,
        instance_id: str | None,
        commit_interval: float,
        max_processing_time: float,
        has_callbacks: bool,
        auto_commit: bool,
        filter: Filter | None,
        pattern: str | None,
    ) -> Member | Reader:
        if not isinstance(filter, Filter | None):
            raise TypeError(f"filter must be a barnabas.Filter, not {filter!r}.")
        if pattern is not None and not (isinstance(pattern, str) and pattern):
            raise ValueError(f"pattern must be a regular expression in a non-empty string, not {pattern!r}.")
        names = [] if pattern and not topics else topic_list(topics)
        source: Member | Reader
        if group is not None:
            if partitions is not None or stop_at_end:
                raise ValueError("partitions and stop_at_end are not available in a group. Omit group, or omit them.")
            source = Member(
                self._connection,
                names,
                group,
                start,
                read_committed=read_committed,
                instance_id=instance_id,
                commit_interval=commit_interval,
                max_processing_time=max_processing_time,
                auto_commit=auto_commit,
                filter=filter,
                pattern=pattern,
            )
        elif len(names) > 1 or pattern or instance_id or has_callbacks:
            raise ValueError("Several topics, pattern, instance_id and rebalance callbacks require group=...")
        elif partitions is not None and not partitions:
            raise ValueError("partitions is empty. Omit it to read all partitions.")
        else:
            request = log_service_pb2.ConsumeRequest(
                topic=names[0],
                partitions=partitions,
                start=start_position(start if start is not None else "earliest" if stop_at_end else "latest"),
                stop_at_end=stop_at_end,
                filter=filter._message() if filter else None,
                max_record_bytes=MAX_RECORD_BYTES,
                isolation_level=record_pb2.ISOLATION_LEVEL_READ_COMMITTED if read_committed else None,
            )
            source = Reader(self._connection, request)
        self._start(source)
        return source

    def _transform(
        self,
        topics: str | Sequence[str],
        function: Callable[[Record], Encoded],
        group: str,
        start: Start,
        transactional_id: str | None,
        max_processing_time: float,
    ) -> Session:
        member = Member(
            self._connection,
            topic_list(topics),
            group,
            start,
            read_committed=True,
            instance_id=None,
            commit_interval=1,
            max_processing_time=max_processing_time,
            transactional=True,
        )
        session = TransformSession(self._connection, member, transactional_id or f"{group}-{uuid.uuid4()}", function)
        self._start(session)
        return session


class ConsumerBase:
    close: Callable[[float], object]
    _wait: Wait
    _finish: Callable[[object], Awaitable[object]]
    """Waits for the result of a callback."""
    _caller: Callable[[], object]
    """Returns the current thread or task."""

    def __init__(
        self,
        source: Member | Reader,
        on_sigterm: Callable[[], None] | None,
        callbacks: dict[str, Callable[[list[TopicPartition]], object] | None],
        on_oversized: Callable[[RecordMetadata], object] | None = None,
    ) -> None:
        self._on_oversized = on_oversized
        self._loop: object = None
        """Identifies the latest loop."""
        self._is_unfinished = False
        """Whether the records that the program holds are from a loop or a call that did not continue after them."""
        self._source = source
        self._on_sigterm = on_sigterm
        self._callbacks = callbacks
        self._recipient = Recipient()
        self._closed_by: object = None
        """The thread or task that is running the callbacks of `close`."""
        self._entered = False
        self._closed = False
        self._iterated_by: object = None
        """The thread or task that is in a loop over this consumer."""

    @property
    def assignment(self) -> list[TopicPartition]:
        """The partitions that this member of a group owns now."""
        return self._member("assignment").assignment()

    def stop(self) -> None:
        """Ends the loop after the current record. Safe from any thread."""
        if not self._source.is_inherited():
            self._source.stop()

    @property
    def paused(self) -> list[TopicPartition]:
        return self._member("paused").paused()

    def pause(self, partitions: Iterable[TopicPartition] | None = None) -> None:
        """Stops receiving records from these partitions, or all assigned ones, until `resume` or their revocation."""
        self._member("pause()").set_paused(partitions, True)

    def resume(self, partitions: Iterable[TopicPartition] | None = None) -> None:
        self._member("resume()").set_paused(partitions, False)

    def _seek(self, partition: TopicPartition, to: Start) -> None:
        member, position = self._member("seek()"), start_position(to)
        topic, index = partition
        offset = to if isinstance(to, int) else member.look_up(TopicPartition(topic, index), position)
        member.seek(TopicPartition(topic, index), offset)

    async def _commit(self, timeout: float, records: Record | Iterable[Record] | None) -> None:
        member, offsets = self._begin_commit(timeout, records)
        await self._wait(member.monitor, partial(member.is_settled, offsets), timeout)
        member.check_commit(offsets)

    def _begin_commit(
        self, timeout: object, records: Record | Iterable[Record] | None
    ) -> tuple[Member, dict[Partition, int]]:
        if not isinstance(timeout, int | float | None):
            raise TypeError("The first argument of commit() is a timeout. To commit a record, pass records=...")
        member = self._member("commit()")
        if records is not None:
            return member, member.begin_commit([records] if isinstance(records, Record) else records)
        with member.monitor.lock:
            if member.has_unconfirmed() and self._recipient.should_warn():
                log.warning(
                    'A commit of group "%s" omits the record or batch at which the loop ended, which may have failed. '
                    "To include it, commit inside the loop or pass records=...",
                    member.group,
                )
            return member, member.begin_commit(include_held=self._recipient.is_processing())

    def _settle(self) -> None:
        """Confirms the record of the last `poll`, or repeats those that a loop did not finish."""
        self._source.check_process()
        self._recipient.reference = None
        if self._is_unfinished:
            self._source.put_back()
        else:
            self._source.confirm()
        self._is_unfinished = False

    @contextmanager
    def _looping(self, owner: object) -> Iterator[None]:
        self._check_open()
        if self._loop is not None and not self._entered:
            raise ClosedError(message="The consumer closed with its first loop. Use a with statement to loop again")
        self._settle()
        self._loop = loop = object()
        self._iterated_by = owner
        try:
            with on_sigterm(self._on_sigterm):
                yield
        finally:
            # An abandoned asynchronous generator may end after the next loop has begun.
            if self._loop is loop and not self._source.is_inherited():
                self._iterated_by = None
                self._source.monitor.notify()

    async def _next_record(self, item: Record | Rebalance | Oversized | None, timeout: float | None) -> Record | None:
        """Continues after a poll of the source that has returned `item`."""
        source = self._source
        deadline = None if timeout is None else time.monotonic() + timeout
        while not isinstance(item, Record):
            if item is not None:
                await self._report(item)
                source.confirm()
            elif source.is_over():
                source.raise_error()
                return None
            elif not await self._wait(source.monitor, source.is_ready, deadline and deadline - time.monotonic()):
                return None
            item = source.poll()
        return item

    async def _collect(self, max_records: int, max_wait: float) -> list[Record]:
        """Returns an empty list when the consumer has ended."""
        source, collector = self._source, Collector(self._source, max_records, max_wait)
        while (outcome := collector.step()) is not True:
            self._is_unfinished = bool(collector.records)
            if outcome is False:
                await self._wait(source.monitor, source.is_ready, collector.time_left())
            else:
                await self._report(outcome)
                if not collector.records:
                    source.confirm()
        self._is_unfinished = bool(collector.records)
        if not collector.records:
            source.raise_error()
        return collector.records

    async def _report(self, item: Rebalance | Oversized) -> None:
        if isinstance(item, Oversized):
            was_unfinished, self._is_unfinished = self._is_unfinished, True
            if self._on_oversized is None:
                log.error("Skipping a record: %s", item.error)
            else:
                await self._finish(self._on_oversized(item.place))
            self._is_unfinished = was_unfinished
            return
        try:
            await self._call_back(item)
        finally:  # As in Kafka, the rebalance completes even if the callback fails or is cancelled.
            self._member("Rebalancing").release(item)

    def _member(self, feature: str) -> Member:
        self._source.check_process()
        if not isinstance(self._source, Member):
            raise ValueError(f"{feature} requires a group. Pass group=... to consume().")
        return self._source

    def _check_open(self) -> None:
        if self._closed:
            raise ClosedError(message="The consumer is closed")

    async def _call_back(self, event: Rebalance) -> None:
        if (callback := self._callbacks[event.kind]) is not None:
            await self._finish(callback(sorted(one.name for one in event.partitions)))

    async def _close(self, timeout: float) -> None:
        source = self._source
        if source.is_inherited():
            return
        source.stop()
        try:
            if not await self._wait(source.monitor, partial(self._may_close, self._caller()), timeout):
                message = "Closing a consumer that is still busy after %g s (%s). Unfinished records are not committed"
                log.warning(message, timeout, source.what)
            async with AsyncExitStack() as stack:  # Calls every callback, even if one raises.
                for event in reversed(self._final_events()):
                    stack.push_async_callback(self._call_back, event)
        finally:
            self._leave()
            if not await self._wait(source.monitor, source.is_finished, timeout):
                source.abort()
            if source.error is not None and not source.is_error_reported:
                source.is_error_reported = True
                log.error("The consumer has stopped: %s", source.error)

    def _may_close(self, caller: object) -> bool:
        """Whether no other thread or task is in a loop or is closing. If so, the others now wait for the caller."""
        if self._iterated_by not in (None, caller) or self._closed_by not in (None, caller):
            return False
        self._closed_by = caller
        return True

    def _final_events(self) -> list[Rebalance]:
        """Marks the consumer as closed. Only the first call returns events."""
        with self._source.monitor.lock:
            was_closed, self._closed = self._closed, True
        self._source.stop()
        return self._source.final_events() if isinstance(self._source, Member) and not was_closed else []

    def _is_settled(self) -> bool:
        return self._closed and self._source.finished

    def _leave(self) -> None:
        if isinstance(self._source, Member):
            self._source.leave()
        self._closed_by = None
        self._source.monitor.notify()


class Collector:
    """Collects one batch. It does not wait."""

    def __init__(self, source: Member | Reader, max_records: int, max_wait: float) -> None:
        self.records: list[Record] = []
        self._source = source
        self._max_records = max_records
        self._max_wait = max_wait
        self._due: float | None = None

    @staticmethod
    def check(max_records: int, max_wait: float) -> None:
        require_positive(max_records=max_records)
        if not 0 <= max_wait <= 86_400:
            raise ValueError(f"max_wait must be between 0 and 86400 seconds, not {max_wait!r}.")

    def step(self) -> Rebalance | Oversized | bool:
        """Returns something to report, True if the batch is complete, or False to wait for `time_left`."""
        outcome = self._source.fill(self.records, self._max_records)
        if outcome is not False:
            return outcome
        self._due = (self._due or time.monotonic() + self._max_wait) if self.records else None
        is_due = self._due is not None and time.monotonic() >= self._due
        self._source.set_busy(is_due)
        return is_due

    def time_left(self) -> float | None:
        return None if self._due is None else self._due - time.monotonic()


class TaskBase:
    close: Callable[[float], object]
    _wait: Wait

    def __init__(self, session: Session, on_sigterm: Callable[[], None] | None) -> None:
        self._session = session
        self._on_sigterm = on_sigterm
        self._reported = False

    @property
    def done(self) -> bool:
        return self._session.finished

    def stop(self) -> None:
        """Stops taking records, and lets those in progress finish. Does not wait. Safe from any thread."""
        if not self._session.is_inherited():
            self._session.stop()

    async def _join(self, timeout: float | None) -> bool:
        self._session.check_process()
        with on_sigterm(self._on_sigterm):
            ended = await self._wait(self._session.monitor, self._session.is_finished, timeout)
        self._raise_error()
        return ended

    async def _close(self, timeout: float) -> None:
        if self._session.is_inherited():
            return
        if timeout is not None:  # The type forbids None, but it has always meant no limit.
            self._session.hurry_at = min(self._session.hurry_at, time.monotonic() + timeout / 2)
        self.stop()
        if not await self._wait(self._session.monitor, self._session.is_finished, timeout):
            self._session.abort()
        if not self._reported:
            self._raise_error()

    def _is_settled(self) -> bool:
        return self.done and (self._reported or self._session.error is None)

    def _raise_error(self) -> None:
        if self._session.error is not None:
            self._reported = True
            raise self._session.error
