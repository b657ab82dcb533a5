"""The blocking interface."""

from __future__ import annotations

import atexit
import inspect
import os
import queue
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack
from functools import cached_property, partial
from typing import Literal, TypeAlias

from . import _tracing
from ._base import BATCH_BYTES, BUFFER_BYTES, ClientBase, ConsumerBase, TaskBase
from ._member import Rebalance
from ._monitor import start_thread
from ._producer import Delivery, ProducerCore, prepare
from ._queue import Done, QueueSession, share_start
from ._session import topic_list
from ._signals import on_sigterm
from ._transform import Outputs, apply
from .admin import Admin
from .records import Data, Headers, Record, Start, TopicPartition

RebalanceCallback: TypeAlias = Callable[[list[TopicPartition]], object]


class Producer:
    """Batches records and writes each once, in the order of `send`. Safe to share between threads."""

    def __init__(self, core: ProducerCore) -> None:
        self._core = core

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
        core = self._core
        record, size = prepare(value, key, headers, timestamp_ms, delay)
        while (delivery := core.try_append(topic, partition, record, size)) is None:
            core.monitor.wait(partial(core.has_space, size))
        return delivery

    def flush(self, timeout: float | None = None) -> None:
        """Waits for all records sent so far. Raises if any failed and `result()` has not reported that yet."""
        if not self._core.monitor.wait(self._core.flushed(), timeout):
            raise TimeoutError(f"Not all records were acknowledged within {timeout} s. The producer is still trying.")
        self._core.raise_unobserved()

    def close(self, timeout: float | None = None) -> None:
        """Flushes, and rejects further records. After the timeout, the remaining records fail."""
        self._core.stop_accepting()
        if not self._core.monitor.wait(self._core.flushed(), timeout):
            raise self._core.abort()
        self._core.raise_unobserved()

    def __enter__(self) -> Producer:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _is_settled(self) -> bool:
        return self._core.is_settled()


class Consumer(ConsumerBase):
    """An iterator over records. In a group, a record counts as processed when the program asks for the next one.

    The end of a loop closes the consumer, unless it is used in a `with` statement.
    """

    def __iter__(self) -> Iterator[Record]:
        self._check_open()
        self._iterated_by = threading.current_thread()
        try:
            with on_sigterm(self._on_sigterm):
                while (record := self.poll()) is not None:
                    yield record
        finally:
            self._iterated_by = None
            self._source.monitor.notify()
            if not self._entered:
                self.close()

    def poll(self, timeout: float | None = None) -> Record | None:
        """Returns the next record, or None after the timeout or when the consumer has ended."""
        source = self._source
        deadline = None if timeout is None else time.monotonic() + timeout
        while True:
            item = source.poll()
            if isinstance(item, Record):
                return item
            if isinstance(item, Rebalance):
                self._call_back(item)
                self._member("Rebalancing").release(item)
            elif source.is_over():
                if source.error is not None:
                    raise source.error
                return None
            elif not source.monitor.wait(source.is_ready, deadline and deadline - time.monotonic()):
                return None

    def commit(self, timeout: float = 30) -> None:
        """Commits all records returned so far, including the current one, and waits for the confirmation."""
        member = self._member("commit()")
        partitions = member.begin_commit()
        member.monitor.wait(partial(member.is_settled, partitions), timeout)
        member.check_commit(partitions)

    def close(self, timeout: float = 10) -> None:
        """Commits what was processed and leaves the group. First waits for a loop on another thread to end."""
        source = self._source
        source.stop()
        source.monitor.wait(lambda: self._iterated_by in (None, threading.current_thread()), timeout)
        try:
            for event in self._final_events():
                self._call_back(event)
        finally:
            self._leave()
            if not source.monitor.wait(source.is_finished, timeout):
                source.abort()

    def __enter__(self) -> Consumer:
        self._entered = True
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class Task(TaskBase):
    """A queue worker or a transform that runs in the background."""

    def wait(self, timeout: float | None = None) -> bool:
        """Waits until it has ended, and raises the error that ended it, if any. Returns False on a timeout."""
        with on_sigterm(self._on_sigterm):
            ended = self._session.monitor.wait(self._session.is_finished, timeout)
        self._raise_error()
        return ended

    def close(self, timeout: float = 30) -> None:
        """Stops, and waits for the records in progress. Raises an error that `wait` has not reported yet."""
        self.stop()
        if not self._session.monitor.wait(self._session.is_finished, timeout):
            self._session.abort()
        if not self._reported:
            self._raise_error()

    def __enter__(self) -> Task:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()


class _HandlerThreads:
    """Runs a queue's handlers. Threads start on demand and end when they are idle."""

    def __init__(self, handler: Callable[[Record], object]) -> None:
        self._handler = handler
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
                with _tracing.activate(record.headers):
                    self._handler(record)
            except BaseException as error:
                failure = error
            self._idle.release()
            done(failure)


def _require_blocking(function: object) -> None:
    if not callable(function) or inspect.iscoroutinefunction(function):
        raise TypeError(f"Expected an ordinary function, not {function!r}. For coroutines, use barnabas.aio.Client.")


class Client(ClientBase):
    """The entry point. Create one for each process, and use it in a `with` statement."""

    _children: Sequence[Producer | Consumer | Task] = ()

    @cached_property
    def admin(self) -> Admin:
        return Admin(self._connection)

    def producer(
        self, *, batch_bytes: int = BATCH_BYTES, buffer_bytes: int = BUFFER_BYTES, delivery_timeout: float = 120
    ) -> Producer:
        """Creates a producer.

        Args:
            batch_bytes: The size limit of a request. A larger record is sent alone.
            buffer_bytes: The size limit of all unacknowledged records. `send` waits while it is reached.
            delivery_timeout: Seconds after which a record fails, including all retries. At most 540.
        """
        self._check_open()
        producer = Producer(ProducerCore(self._connection, batch_bytes, buffer_bytes, delivery_timeout))
        self._adopt(producer)
        return producer

    def consume(
        self,
        topics: str | Sequence[str],
        *,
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
    ) -> Consumer:
        """Reads a topic, or shares the partitions of topics with the other members of a group.

        Args:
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
        """
        callbacks = {"assigned": on_assigned, "revoked": on_revoked, "lost": on_lost}
        for callback in filter(None, callbacks.values()):
            _require_blocking(callback)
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
        )
        consumer = Consumer(source, self._on_sigterm, callbacks)
        self._adopt(consumer)
        return consumer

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
    ) -> Task:
        """Starts a queue worker. A record is accepted when the handler returns, and retried when it raises.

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
        """
        _require_blocking(handler)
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
        )
        session = QueueSession(self._connection, start, _HandlerThreads(handler).dispatch)
        self._start(session)
        task = Task(session, self._on_sigterm)
        self._adopt(task)
        return task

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
        _require_blocking(function)
        session = self._transform(topics, partial(apply, function), group, start, transactional_id, max_processing_time)
        task = Task(session, self._on_sigterm)
        self._adopt(task)
        return task

    def wait(self) -> None:
        """Waits until all workers and transforms have ended. Raises as soon as one of them fails."""
        with on_sigterm(self._on_sigterm):
            while tasks := [one for one in self._children if isinstance(one, Task) and not one._is_settled()]:
                for task in tasks:
                    task._raise_error()
                tasks[0].wait(0.1)

    def close(self, timeout: float = 30) -> None:
        """Closes consumers, workers and transforms, then flushes producers. `timeout` applies to each of them."""
        if self._closing:
            return
        self.stop()
        with ExitStack() as stack:  # Runs every step, last first, even if one raises.
            stack.callback(self._connection.close)
            stack.callback(self._close_children, Producer, timeout)
            stack.callback(setattr, self, "_closing", True)
            stack.callback(self._close_children, (Consumer, Task), timeout)
            atexit.unregister(self._close_at_exit)

    def __enter__(self) -> Client:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _adopt(self, child: Producer | Consumer | Task) -> None:
        with self._lock:
            atexit.unregister(self._close_at_exit)
            atexit.register(self._close_at_exit)
            self._children = [*(one for one in self._children if not one._is_settled()), child]

    def _close_children(self, kinds: type | tuple[type, ...], timeout: float) -> None:
        with ExitStack() as stack:
            for child in self._children:
                if isinstance(child, kinds):
                    stack.callback(child.close, timeout)

    def _close_at_exit(self) -> None:
        if os.getpid() == self._pid:
            self.close()
