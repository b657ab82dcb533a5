"""The blocking interface."""

from __future__ import annotations

import queue
import threading
import weakref
from collections.abc import Callable, Generator, Iterable, Iterator, Mapping, Sequence
from contextlib import closing, contextmanager
from functools import cached_property, partial
from typing import Literal, TypeAlias, TypeVar

from . import _conditional, _tracing
from ._base import (
    BATCH_BYTES,
    BUFFER_BYTES,
    Child,
    ClientBase,
    Collector,
    ConsumerBase,
    TaskBase,
    run_blocking,
    wait_blocking,
)
from ._cursors import Cursor
from ._handlers import finish, require_blocking, require_function
from ._monitor import start_thread
from ._producer import Delivery, ProducerCore, prepare
from ._queue import Done, QueueSession, share_start
from ._scheduler import Scheduler
from ._session import topic_list
from ._transform import Outputs, apply
from .admin import Admin
from .records import Compression, Data, Filter, Headers, Output, Record, RecordMetadata, Start, TopicPartition
from .serde import AvroSchema, Serde

T = TypeVar("T")
RebalanceCallback: TypeAlias = Callable[[list[TopicPartition]], object]


async def _finish_blocking(result: object) -> object:
    return finish(result)


class Producer:
    """Batches records and writes each once, in the order of `send`. Safe to share between threads."""

    def __init__(self, core: ProducerCore) -> None:
        self._core = core
        weakref.finalize(self, core.drop).atexit = False

    def send(
        self,
        topic: str,
        value: Data,
        *,
        key: Data = None,
        headers: Headers | None = None,
        partition: int | None = None,
        timestamp_ms: int | None = None,
        delay: float | None = None,
    ) -> Delivery:
        """Queues a record. Blocks only while the buffer is full. `delay` holds it back from queue workers (seconds)."""
        core, span = self._core, _tracing.begin_send(topic)
        try:
            record, size = prepare(value, key, headers, timestamp_ms, delay, span)
            while (delivery := core.try_append(topic, partition, record, size, span)) is None:
                core.monitor.wait(partial(core.has_space, size))
        except BaseException as error:
            _tracing.end_send(span, error)
            raise
        return delivery

    def append(
        self,
        records: Output | Iterable[Output],
        *,
        expected_last_offset: int | None = None,
        expected_end_offset: int | None = None,
        expected_keys: Mapping[str, int] | Mapping[bytes, int] | None = None,
    ) -> list[RecordMetadata]:
        """Writes records to one partition atomically if all conditions hold, and otherwise raises ConflictError.

        Waits for the acknowledgement, but not for earlier calls of `send`.

        Args:
            expected_last_offset: The last offset of the first record's key, or -1 if it must have no records.
                Conditions on keys require key.index.enable on the topic.
            expected_end_offset: The offset of the partition's next record.
            expected_keys: The last offsets of other keys of the partition.
        """
        return _conditional.append(self._core, records, expected_last_offset, expected_end_offset, expected_keys)

    def flush(self, timeout: float | None = None) -> None:
        """Waits for all records sent so far. Raises if any failed and `result()` has not reported that yet."""
        run_blocking(self._core.flush(wait_blocking, timeout))

    def close(self, timeout: float | None = None) -> None:
        """Flushes, and rejects further records. After the timeout, the remaining records fail."""
        run_blocking(self._core.close(wait_blocking, timeout))

    def __enter__(self) -> Producer:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Consumer(ConsumerBase):
    """An iterator over records. In a group, a record counts as processed when the program asks for the next one.

    The end of a loop closes the consumer, unless it is used in a `with` statement.
    """

    _wait = staticmethod(wait_blocking)
    _finish = staticmethod(_finish_blocking)
    _caller = staticmethod(threading.current_thread)

    def __iter__(self) -> Iterator[Record]:
        return Cursor(self._records(), self._recipient)

    def _records(self) -> Generator[Record, None, None]:
        source = self._source
        with self._loop_then_close():
            while (record := self._take(None)) is not None:
                self._is_unfinished = True
                with _tracing.in_loop(record, source.group, current=True):
                    yield record
                self._is_unfinished = False
                source.confirm()

    def batches(self, max_records: int = 500, max_wait: float = 1) -> Iterator[list[Record]]:
        """Iterates over lists of up to `max_records` records, at most `max_wait` seconds after their first record.

        A batch is committed when the loop asks for the next one. After a break or an exception it is delivered again.
        """
        return Cursor(self._batches(max_records, max_wait), self._recipient)

    def _batches(self, max_records: int, max_wait: float) -> Generator[list[Record], None, None]:
        Collector.check(max_records, max_wait)
        source = self._source
        with self._loop_then_close():
            while batch := run_blocking(self._collect(max_records, max_wait)):
                with _tracing.in_loop(batch, source.group, current=True):
                    yield list(batch)
                self._is_unfinished = False
                source.confirm(commit=True)

    def run(self, handler: Callable[[Record], object], *, concurrency: int = 10) -> None:
        """Runs up to `concurrency` handlers on threads until `stop`. Records with the same key are handled in order.

        Commits stop at each partition's first unfinished record. If a handler raises, `run` waits for the running
        ones and raises that exception. Requires a group.
        """
        require_function(handler, blocking=True)
        member = self._member("run()")
        scheduler = Scheduler(member, concurrency, _HandlerThreads(handler, member.group).dispatch)
        with self._loop_then_close(), closing(scheduler):
            try:
                while member.monitor.wait(scheduler.advance) and scheduler.report is not None:
                    run_blocking(self._report(scheduler.report))
            finally:
                self._is_unfinished = True
                member.monitor.wait(scheduler.is_idle)
            scheduler.raise_error()

    def poll(self, timeout: float | None = None) -> Record | None:
        """Returns the next record, or None after the timeout or when the consumer has ended."""
        if self._iterated_by is threading.current_thread():  # Inside a loop, this continues after its record.
            self._is_unfinished = False
        self._settle()
        if (record := self._take(timeout)) is not None:
            self._recipient.note_polled()
        return record

    def commit(self, timeout: float = 30, *, records: Record | Iterable[Record] | None = None) -> None:
        """Commits the processed records, and waits for the confirmation.

        This includes the records of a running loop body and those that `poll` has returned, but not the last record or
        batch before an exception.

        With `records`, commits only those and the earlier records of their partitions.
        """
        run_blocking(self._commit(timeout, records))

    def seek(self, partition: TopicPartition, to: Start) -> None:
        """Continues an assigned partition at an offset, a datetime, "earliest" or "latest"."""
        self._seek(partition, to)

    def close(self, timeout: float = 10) -> None:
        """Commits what was processed and leaves the group. First waits for a loop on another thread to end."""
        run_blocking(self._close(timeout))

    @contextmanager
    def _loop_then_close(self) -> Iterator[None]:
        try:
            with self._looping(threading.current_thread()):
                yield
        finally:
            if not self._entered:
                self.close()

    def _take(self, timeout: float | None) -> Record | None:
        item = self._source.poll()
        return item if isinstance(item, Record) else run_blocking(self._next_record(item, timeout))

    def __enter__(self) -> Consumer:
        self._entered = True
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Task(TaskBase):
    """A queue worker or a transform that runs in the background."""

    _wait = staticmethod(wait_blocking)

    def wait(self, timeout: float | None = None) -> bool:
        """Waits until it has ended, and raises the error that ended it, if any. Returns False on a timeout."""
        return run_blocking(self._join(timeout))

    def close(self, timeout: float = 30) -> None:
        """Stops, and waits for the records in progress. Raises an error that `wait` has not reported yet."""
        run_blocking(self._close(timeout))

    def __enter__(self) -> Task:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class _HandlerThreads:
    """Runs handlers. Threads start on demand and end when they are idle."""

    def __init__(self, handler: Callable[[Record], object], group: str) -> None:
        self._handler = handler
        self._group = group
        self._jobs: queue.SimpleQueue[tuple[Record, Done]] = queue.SimpleQueue()
        self._idle = threading.Semaphore(0)

    def dispatch(self, record: Record, done: Done) -> None:
        self._jobs.put((record, done))
        if not self._idle.acquire(blocking=False):
            start_thread("handler", self._run)

    def _run(self) -> None:
        while True:
            try:
                record, done = self._jobs.get(timeout=5)
            except queue.Empty:
                if self._idle.acquire(blocking=False):
                    return
                continue
            failure = None
            try:
                with _tracing.in_handler(record, self._group):
                    finish(self._handler(record))
            except BaseException as error:
                failure = error
            self._idle.release()
            done(failure)


class Client(ClientBase):
    """The entry point. Create one for each process, and use it in a `with` statement."""

    _wait = staticmethod(wait_blocking)
    _finish = staticmethod(_finish_blocking)

    @cached_property
    def admin(self) -> Admin:
        return Admin(self._connection)

    def producer(
        self,
        *,
        batch_bytes: int = BATCH_BYTES,
        buffer_bytes: int = BUFFER_BYTES,
        delivery_timeout: float = 120,
        compression: Compression = "none",
    ) -> Producer:
        """Creates a producer.

        Args:
            batch_bytes: The size limit of a request. A larger record is sent alone.
            buffer_bytes: The size limit of all unacknowledged records. `send` waits while it is reached.
            delivery_timeout: Seconds after which a record fails, including all retries. At most 540.
            compression: The codec of the stored batches. With any codec, requests travel compressed with gzip.
        """
        return Producer(self._producer_core(batch_bytes, buffer_bytes, delivery_timeout, compression))

    def serde(
        self,
        topic: str,
        type: type[T] | Sequence[type[T]],
        *,
        avro: AvroSchema | Sequence[AvroSchema] | None = None,
        key: bool = False,
        register: bool = True,
    ) -> Serde[T]:
        """Converts between objects and a topic's values, in the wire format of the schema registry.

        Args:
            type: A Protobuf message class; or a dataclass, pydantic model or TypedDict, for JSON with a schema.
                A list of classes declares several event types, each with the subject TOPIC-NAME.
            avro: Use Avro with this schema, or with one for each event type. A single `type` may then also be dict.
            key: Convert keys instead of values.
            register: With False, encoding fails unless the schema is registered already.
        """
        return Serde(self._connection, topic, type, avro, key, register)

    def consume(
        self,
        topics: str | Sequence[str] = (),
        *,
        pattern: str | None = None,
        group: str | None = None,
        start: Start | None = None,
        partitions: Sequence[int] | None = None,
        stop_at_end: bool = False,
        read_committed: bool = True,
        instance_id: str | None = None,
        commit_interval: float = 1,
        max_processing_time: float = 300,
        on_assigned: RebalanceCallback | None = None,
        on_revoked: RebalanceCallback | None = None,
        on_lost: RebalanceCallback | None = None,
        auto_commit: bool = True,
        filter: Filter | None = None,
        on_oversized: Callable[[RecordMetadata], object] | None = None,
    ) -> Consumer:
        """Reads a topic, or shares the partitions of topics with the other members of a group.

        Args:
            pattern: In a group, also read all present and future topics whose whole name matches this RE2 expression.
            group: The consumer group. Without one, nothing is committed.
            start: Default "latest", or "earliest" with `stop_at_end`. A group uses it only where it has not
                committed yet, and accepts only these two.
            partitions: The partitions to read without a group. Default: all.
            stop_at_end: Without a group, end the loop at the current end of the topic.
            read_committed: Skip records of aborted transactions, and wait for open ones.
            instance_id: Makes the member static, so that a quick restart moves no partition.
            commit_interval: Seconds between commits.
            max_processing_time: Seconds that one record may take before the member gives up its partitions.
            on_assigned: Called before the first records of new partitions. All callbacks run inside the loop.
            on_revoked: Called before partitions are committed and handed over, also on close.
            on_lost: Called when partitions may already belong to another member.
            auto_commit: With False, only `commit` commits processed records.
            filter: Receive only matching records. Commits advance past the others, so all members need the same one.
            on_oversized: Called instead of logging an error when a record above 60 MiB is skipped. Raise to stop there.
        """
        callbacks = {"assigned": on_assigned, "revoked": on_revoked, "lost": on_lost}
        for callback in (*callbacks.values(), on_oversized):
            if callback is not None:
                require_function(callback, blocking=True)
        source = self._source(
            topics,
            group,
            start,
            partitions,
            stop_at_end,
            read_committed,
            instance_id,
            commit_interval,
            max_processing_time,
            any(callbacks.values()),
            auto_commit,
            filter,
            pattern,
        )
        return self._adopt(Consumer(source, self._on_sigterm, callbacks, on_oversized))

    def work(
        self,
        topics: str | Sequence[str],
        handler: Callable[[Record], object],
        *,
        group: str | None = None,
        concurrency: int = 10,
        max_deliveries: int = 5,
        retry_backoff: float = 1,
        max_retry_backoff: float = 60,
        lock_duration: float = 30,
        dead_letter_topic: str | None = None,
        ordered: bool = True,
        filter: Filter | None = None,
        max_records_per_second: float | None = None,
    ) -> Task:
        """Starts a queue worker. A record is accepted when the handler returns, and retried when it raises.

        If the record is a `request` and the handler returns bytes or str, that value is the reply. The record is
        accepted even if the reply cannot be sent. Raise `Retry` to choose the delay of a retry.

        The settings from `max_deliveries` on apply to the whole group. The worker that starts last sets them.

        Args:
            topics: The queue, or several in order of priority.
            group: The share group. Default: the name of the first topic.
            concurrency: The number of handlers that run at once, each on its own thread.
            max_deliveries: Attempts before a record goes to the dead letter topic. `Reject` sends it there at once.
            retry_backoff: Seconds before the first retry. It doubles up to `max_retry_backoff`.
            lock_duration: Seconds after which the records of a dead worker go to others. A live one renews its locks.
            dead_letter_topic: Default: the first topic's name plus ".dead". With "", failed records are dropped.
            ordered: Process records with the same key one at a time, in order.
            filter: The group receives only matching records, and counts the others as finished.
            max_records_per_second: Limits the deliveries to all of the group's workers together.
        """
        require_function(handler, blocking=True)
        start = share_start(
            topic_list(topics),
            group,
            concurrency,
            max_deliveries,
            retry_backoff,
            max_retry_backoff,
            lock_duration,
            dead_letter_topic,
            ordered,
            filter,
            max_records_per_second,
        )

        def handle(record: Record) -> None:
            if (result := finish(handler(record))) is not None:
                run_blocking(self._reply(record, result, session))

        session = QueueSession(self._connection, start, _HandlerThreads(handle, start.group_id).dispatch)
        self._start(session)
        return self._adopt(Task(session, self._on_sigterm))

    def request(
        self,
        topic: str,
        value: Data,
        *,
        key: Data = None,
        headers: Headers | None = None,
        timeout: float = 30,
        require_worker: bool = False,
        group: str | None = None,
    ) -> Record:
        """Sends a record to a queue, and returns its handler's reply.

        Raises RequestFailedError if the request is rejected or reaches the delivery limit. After the timeout, it
        raises UnavailableError, and the request is no longer delivered to a worker.

        Args:
            timeout: Seconds for the whole call, including sending the request.
            require_worker: Fail with the failure code NO_WORKER, without sending, if no worker is connected. The
                answer may be a second old. Requires DESCRIBE on the group.
            group: The share group for `require_worker`. Default: the topic's name.
        """
        worker_group = (group or topic) if require_worker else None
        return run_blocking(self._request(topic, value, key, headers, timeout, worker_group))

    def ping(self, timeout: float = 3) -> None:
        """For readiness probes: returns if a gateway accepts the client's credentials and reports a running broker.

        Otherwise it raises the cause, within `timeout` seconds. It makes one small request, and needs no ACL.
        """
        run_blocking(self._ping(timeout))

    def history(
        self, topic: str, key: bytes | str, *, start: int = 0, partition: int | None = None, timeout: float = 30
    ) -> Iterator[Record]:
        """Iterates over the committed records of one key from offset `start`. The topic needs key.index.enable."""
        for page in _conditional.history_pages(self._connection, topic, key, start, partition, timeout):
            yield from page

    def transform(
        self,
        topics: str | Sequence[str],
        function: Callable[[Record], Outputs],
        *,
        group: str,
        start: Literal["earliest", "latest"] = "earliest",
        transactional_id: str | None = None,
        max_processing_time: float = 300,
    ) -> Task:
        """Starts consuming, transforming and producing exactly once.

        The function returns an Output, several, or None. After a failure it may run again for a record, but the
        outputs of only one run are committed. An exception in it ends the task.

        Args:
            transactional_id: Must differ between running instances. Default: the group plus a random suffix.
        """
        require_blocking(function)
        session = self._transform(
            topics, partial(apply, function, group), group, start, transactional_id, max_processing_time
        )
        return self._adopt(Task(session, self._on_sigterm))

    def wait(self) -> None:
        """Waits until all workers and transforms have ended. Raises as soon as one of them fails."""
        self._connection.check_process()
        run_blocking(self._join())

    def close(self, timeout: float = 30) -> None:
        """Closes consumers, workers and transforms, then flushes producers. `timeout` applies to each of them."""
        run_blocking(self._close(timeout))

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        run_blocking(self._close(None))

    def _at_exit(self) -> None:
        run_blocking(self._close(None))

    def _adopt(self, child: Child) -> Child:
        self._register_exit_handler()
        return super()._adopt(child)
