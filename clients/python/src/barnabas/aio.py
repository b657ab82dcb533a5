"""The asyncio interface. It has the options and guarantees of the blocking one, whose docstrings describe them.

The protocol runs on background threads, so a busy event loop does not cost a group membership or a lock. Handlers
and callbacks run on the event loop.
"""

from __future__ import annotations

import asyncio
import inspect
import weakref
from collections.abc import AsyncGenerator, AsyncIterator, Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import closing
from functools import cached_property, partial
from typing import Generic, Literal, TypeAlias, TypeVar

from . import _conditional, _tracing, admin, serde
from ._base import BATCH_BYTES, BUFFER_BYTES, ClientBase, Collector, ConsumerBase, TaskBase
from ._connection import in_thread
from ._cursors import AsyncCursor
from ._handlers import finish_async, require_function
from ._monitor import Monitor
from ._producer import Delivery, ProducerCore, prepare
from ._queue import Done, QueueSession, share_start
from ._scheduler import Scheduler
from ._session import topic_list
from ._transform import Encoded, Outputs, encode_outputs
from .records import Compression, Data, Filter, Headers, Output, Record, RecordMetadata, Start, TopicPartition
from .serde import AvroSchema

__all__ = ["Admin", "Client", "Consumer", "Producer", "Serde", "Task"]

T = TypeVar("T")
RebalanceCallback: TypeAlias = Callable[[list[TopicPartition]], object]
"""An ordinary function or a coroutine function."""

# A loop that never has to wait yields to other tasks after this many records.
_YIELD_EVERY = 128


class Producer:
    """Batches records and writes each once, in the order of `send`."""

    def __init__(self, core: ProducerCore) -> None:
        self._core = core
        self._turn = asyncio.Lock()
        self._sent = 0
        weakref.finalize(self, core.drop).atexit = False

    async def send(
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
        """Queues a record, and waits only while the buffer is full. Await the result for the acknowledgement."""
        core, span = self._core, _tracing.begin_send(topic)
        try:
            record, size = prepare(value, key, headers, timestamp_ms, delay, span)
            async with self._turn:  # Tasks that wait for space keep their order.
                while (delivery := core.try_append(topic, partition, record, size, span)) is None:
                    await core.monitor.wait_async(partial(core.has_space, size))
        except BaseException as error:
            _tracing.end_send(span, error)
            raise
        self._sent += 1
        if self._sent % _YIELD_EVERY == 0:
            await asyncio.sleep(0)
        return delivery

    async def send_and_wait(
        self,
        topic: str,
        value: Data,
        *,
        key: Data = None,
        headers: Headers | None = None,
        partition: int | None = None,
        timestamp_ms: int | None = None,
        delay: float | None = None,
    ) -> RecordMetadata:
        """Sends a record and waits for its acknowledgement."""
        return await (
            await self.send(
                topic, value, key=key, headers=headers, partition=partition, timestamp_ms=timestamp_ms, delay=delay
            )
        )

    async def append(
        self,
        records: Output | Iterable[Output],
        *,
        expected_last_offset: int | None = None,
        expected_end_offset: int | None = None,
        expected_keys: Mapping[str, int] | Mapping[bytes, int] | None = None,
    ) -> list[RecordMetadata]:
        """Writes records atomically if all conditions hold. See barnabas.Producer.append."""
        return await in_thread(
            _conditional.append, self._core, records, expected_last_offset, expected_end_offset, expected_keys
        )

    async def flush(self, timeout: float | None = None) -> None:
        """Waits for all records sent so far. Raises if any failed and their deliveries were not awaited."""
        await self._core.flush(Monitor.wait_async, timeout)

    async def close(self, timeout: float | None = None) -> None:
        """Flushes, and rejects further records. After the timeout, the remaining records fail."""
        await self._core.close(Monitor.wait_async, timeout)

    async def __aenter__(self) -> Producer:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class Consumer(ConsumerBase):
    """An asynchronous iterator over records. In a group, a record counts as processed when the next is requested.

    The end of a loop closes the consumer, unless it is used in an `async with` statement.
    """

    _wait = staticmethod(Monitor.wait_async)
    _finish = staticmethod(finish_async)
    _caller = staticmethod(asyncio.current_task)
    _polled = 0

    def __aiter__(self) -> AsyncIterator[Record]:
        return AsyncCursor(self._records(), self._recipient)

    async def _records(self) -> AsyncGenerator[Record, None]:
        source = self._source
        async with _Loop(self):
            while (record := await self._take(None)) is not None:
                self._is_unfinished = True
                with _tracing.in_loop(record, source.group, current=False):
                    yield record
                self._is_unfinished = False
                source.confirm()

    def batches(self, max_records: int = 500, max_wait: float = 1) -> AsyncIterator[list[Record]]:
        """Iterates over lists of records. See barnabas.Consumer.batches."""
        return AsyncCursor(self._batches(max_records, max_wait), self._recipient)

    async def _batches(self, max_records: int, max_wait: float) -> AsyncGenerator[list[Record], None]:
        Collector.check(max_records, max_wait)
        source = self._source
        async with _Loop(self):
            while batch := await self._collect(max_records, max_wait):
                with _tracing.in_loop(batch, source.group, current=False):
                    yield list(batch)
                self._is_unfinished = False
                source.confirm(commit=True)

    async def run(self, handler: Callable[[Record], Awaitable[object]], *, concurrency: int = 10) -> None:
        """Runs handlers as tasks, in key order. Cancelling it cancels them. See barnabas.Consumer.run."""
        require_function(handler, blocking=False)
        member = self._member("run()")
        tasks = _HandlerTasks(handler, member.group)
        scheduler = Scheduler(member, concurrency, tasks.begin)
        async with _Loop(self):
            with closing(scheduler):
                try:
                    while await member.monitor.wait_async(scheduler.advance) and scheduler.report is not None:
                        await self._report(scheduler.report)
                except asyncio.CancelledError:
                    tasks.cancel()
                    raise
                finally:
                    self._is_unfinished = True
                    await member.monitor.wait_async(scheduler.is_idle)
                scheduler.raise_error()

    async def poll(self, timeout: float | None = None) -> Record | None:
        """Returns the next record, or None after the timeout or when the consumer has ended."""
        self._settle()
        if (record := await self._take(timeout)) is not None:
            self._recipient.note_polled()
        return record

    async def commit(self, timeout: float = 30, *, records: Record | Iterable[Record] | None = None) -> None:
        """Commits the processed records, or the given ones. See barnabas.Consumer.commit."""
        await self._commit(timeout, records)

    async def seek(self, partition: TopicPartition, to: Start) -> None:
        """Continues an assigned partition at an offset, a datetime, "earliest" or "latest"."""
        await in_thread(self._seek, partition, to)

    async def close(self, timeout: float = 10) -> None:
        """Commits what was processed and leaves the group. First waits for a loop in another task to end."""
        await self._close(timeout)

    async def _take(self, timeout: float | None) -> Record | None:
        self._polled += 1
        if self._polled % _YIELD_EVERY == 0:
            await asyncio.sleep(0)
        item = self._source.poll()
        return item if isinstance(item, Record) else await self._next_record(item, timeout)

    async def _collect(self, max_records: int, max_wait: float) -> list[Record]:
        await asyncio.sleep(0)
        return await super()._collect(max_records, max_wait)

    async def __aenter__(self) -> Consumer:
        self._entered = True
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class _Loop:
    """The scope of one loop over a consumer. Not a generator, which the event loop would finalize on its own."""

    def __init__(self, consumer: Consumer) -> None:
        self._consumer = consumer
        self._scope = consumer._looping(asyncio.current_task())

    async def __aenter__(self) -> None:
        self._scope.__enter__()

    async def __aexit__(self, *_: object) -> None:
        self._scope.__exit__(None, None, None)
        if not self._consumer._entered:
            await self._consumer.close()


class _HandlerTasks:
    """Runs handlers as tasks of the current event loop."""

    def __init__(self, handler: Callable[[Record], Awaitable[object]], group: str) -> None:
        self._handler = handler
        self._group = group
        self._loop = asyncio.get_running_loop()
        self._running: set[asyncio.Task[None]] = set()

    def dispatch(self, record: Record, done: Done) -> None:
        """Like `begin`, from any thread."""
        self._loop.call_soon_threadsafe(self.begin, record, done)

    def begin(self, record: Record, done: Done) -> None:
        task = self._loop.create_task(self._handle(record))
        self._running.add(task)
        task.add_done_callback(partial(self._finish, done))

    def cancel(self) -> None:
        for task in self._running:
            task.cancel()

    async def _handle(self, record: Record) -> None:
        with _tracing.in_handler(record, self._group):
            await finish_async(self._handler(record))

    def _finish(self, done: Done, task: asyncio.Task[None]) -> None:
        self._running.discard(task)
        done(asyncio.CancelledError() if task.cancelled() else task.exception())


class Task(TaskBase):
    """A queue worker or a transform that runs in the background."""

    _wait = staticmethod(Monitor.wait_async)

    async def wait(self, timeout: float | None = None) -> bool:
        """Waits until it has ended, and raises the error that ended it, if any. Returns False on a timeout."""
        return await self._join(timeout)

    async def close(self, timeout: float = 30) -> None:
        """Stops, and waits for the records in progress. Raises an error that `wait` has not reported yet."""
        await self._close(timeout)

    async def __aenter__(self) -> Task:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()


class Serde(Generic[T]):
    """See barnabas.Serde. Only the first use of a schema waits for the registry."""

    def __init__(self, inner: serde.Serde[T]) -> None:
        self._inner = inner

    async def encode(self, value: T) -> bytes:
        inner = self._inner
        return await in_thread(inner.encode, value) if inner._must_register(value) else inner.encode(value)

    async def decode(self, record: Record) -> T:
        inner = self._inner
        return await in_thread(inner.decode, record) if inner._must_fetch(record) else inner.decode(record)


class Admin:
    """Available as `Client.admin`. See barnabas.Admin."""

    def __init__(self, inner: admin.Admin) -> None:
        self._inner = inner

    async def create_topic(
        self,
        name: str,
        partitions: int | None = None,
        *,
        replication_factor: int | None = None,
        configs: Mapping[str, str | int | bool] | None = None,
        exist_ok: bool = False,
        timeout: float = 30,
    ) -> None:
        await in_thread(
            self._inner.create_topic,
            name,
            partitions,
            replication_factor=replication_factor,
            configs=configs,
            exist_ok=exist_ok,
            timeout=timeout,
        )

    async def delete_topic(self, name: str, *, missing_ok: bool = False, timeout: float = 30) -> None:
        await in_thread(self._inner.delete_topic, name, missing_ok=missing_ok, timeout=timeout)

    async def list_topics(self, *, timeout: float = 30) -> list[str]:
        return await in_thread(self._inner.list_topics, timeout=timeout)

    async def describe_topic(self, name: str, *, timeout: float = 30) -> admin.TopicDescription:
        return await in_thread(self._inner.describe_topic, name, timeout=timeout)

    async def group_lag(self, group: str, *, timeout: float = 30) -> admin.GroupLag:
        return await in_thread(self._inner.group_lag, group, timeout=timeout)


class Client(ClientBase):
    """The entry point. Create one for each event loop, and use it in an `async with` statement."""

    _wait = staticmethod(Monitor.wait_async)
    _finish = staticmethod(finish_async)

    @cached_property
    def admin(self) -> Admin:
        return Admin(admin.Admin(self._connection))

    def producer(
        self,
        *,
        batch_bytes: int = BATCH_BYTES,
        buffer_bytes: int = BUFFER_BYTES,
        delivery_timeout: float = 120,
        compression: Compression = "none",
    ) -> Producer:
        """Creates a producer. See barnabas.Client.producer."""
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
        """Converts between objects and a topic's values. See barnabas.Client.serde."""
        return Serde(serde.Serde(self._connection, topic, type, avro, key, register))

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
        """Reads a topic, alone or in a group. See barnabas.Client.consume."""
        callbacks = {"assigned": on_assigned, "revoked": on_revoked, "lost": on_lost}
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
        handler: Callable[[Record], Awaitable[object]],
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
        """Starts a queue worker whose handlers are tasks of the running loop. See barnabas.Client.work."""
        require_function(handler, blocking=False)

        async def handle(record: Record) -> None:
            await self._reply(record, await finish_async(handler(record)), session)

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
        session = QueueSession(self._connection, start, _HandlerTasks(handle, start.group_id).dispatch)
        self._start(session)
        return self._adopt(Task(session, self._on_sigterm))

    async def request(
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
        """Sends a record to a queue, and returns its handler's reply. See barnabas.Client.request."""
        worker_group = (group or topic) if require_worker else None
        return await self._request(topic, value, key, headers, timeout, worker_group)

    async def ping(self, timeout: float = 3) -> None:
        """For readiness probes: raises unless the cluster is ready for this client. See barnabas.Client.ping."""
        await self._ping(timeout)

    async def history(
        self, topic: str, key: bytes | str, *, start: int = 0, partition: int | None = None, timeout: float = 30
    ) -> AsyncIterator[Record]:
        """Iterates over the committed records of one key. See barnabas.Client.history."""
        pages = _conditional.history_pages(self._connection, topic, key, start, partition, timeout)
        while (page := await in_thread(lambda: next(pages, None))) is not None:
            for record in page:
                yield record

    def transform(
        self,
        topics: str | Sequence[str],
        function: Callable[[Record], Awaitable[Outputs] | Outputs],
        *,
        group: str,
        start: Literal["earliest", "latest"] = "earliest",
        transactional_id: str | None = None,
        max_processing_time: float = 300,
    ) -> Task:
        """Starts consuming, transforming and producing exactly once. See barnabas.Client.transform."""
        loop = asyncio.get_running_loop()

        async def apply(record: Record) -> Encoded:
            with _tracing.in_handler(record, group):
                result = function(record)
                return encode_outputs(await result if inspect.isawaitable(result) else result)

        def on_loop(record: Record) -> Encoded:
            return asyncio.run_coroutine_threadsafe(apply(record), loop).result()

        session = self._transform(topics, on_loop, group, start, transactional_id, max_processing_time)
        return self._adopt(Task(session, self._on_sigterm))

    async def wait(self) -> None:
        """Waits until all workers and transforms have ended. Raises as soon as one of them fails."""
        await self._join()

    async def close(self, timeout: float = 30) -> None:
        """Closes consumers, workers and transforms, then flushes producers. `timeout` applies to each of them."""
        await self._close(timeout)

    async def __aenter__(self) -> Client:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self._close(None)
