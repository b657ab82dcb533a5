"""Request and reply over a queue (docs/protocols/calls.md).

A caller only ever waits on a monitor, so its deadline and its cancellation hold in every state. Background threads
talk to the cluster, and end when no caller needs them.
"""

from __future__ import annotations

import itertools
import math
import threading
import time
import uuid
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager, suppress
from functools import partial

from . import _tracing
from ._connection import MAX_RECORD_BYTES, Connection, Method
from ._member import LIST_OFFSETS
from ._monitor import MAX_WAIT, Monitor, Wait, start_thread
from ._producer import DELIVERY_TIMEOUT, Delivery, ProducerCore, prepare
from ._reader import Reader, start_position
from ._session import Session
from ._status import check, in_context, make_error
from .admin import GET_METADATA
from .errors import BarnabasError, ClosedError, NotFoundError, SerializationError
from .records import Data, Headers, Record, RecordMetadata
from .v1 import log_service_pb2 as logs
from .v1 import share_service_pb2 as shares
from .v1.metadata_service_pb2 import GetMetadataRequest

_REPLY_TO = "barnabas.reply.to"
_CORRELATION_ID = "barnabas.correlation.id"
_ACCEPTS_FAILURE = "barnabas.reply.failures"
_FAILURE_CODE = "barnabas.failure.code"
_FAILURE_MESSAGE = "barnabas.failure.message"
_EXPIRES_AT = "barnabas.expires.at.ms"
# A handler may forward the headers of the request that it is serving, or of a reply.
_OWN_HEADERS = {_REPLY_TO, _CORRELATION_ID, _ACCEPTS_FAILURE, _FAILURE_CODE, _FAILURE_MESSAGE, _EXPIRES_AT}
_DESCRIBE = Method("ShareService/DescribeShareGroups", shares.DescribeShareGroupsResponse)
_CLOCK_REFRESH_SECONDS = 600
_IDLE_SECONDS = 30
_WORKERS_PRESENT_SECONDS = 1.0
_WORKERS_ABSENT_SECONDS = 0.1
_REPLY_PATIENCE_SECONDS = 5
_REPLY_CHECK_SECONDS = 0.2
_MAX_MESSAGE_LENGTH = 1000
_MAX_IDLE_ENTRIES = 64


class RequestFailedError(BarnabasError):
    """A request has failed, and will not be delivered again. Its `code` is "REQUEST_FAILED"."""

    failure_code: str
    """The handler's own code, or REJECTED, DELIVERY_LIMIT_REACHED, REPLY_NOT_SENT or NO_WORKER."""
    failure_message: str
    """The handler's message, or a description of the failure."""
    reply: Record | None
    """The reply that reported the failure. None with NO_WORKER."""


def needs_reply(request: Record, result: object) -> bool:
    """A handler that returns nothing, or the result of a send, has forwarded the request or replies itself."""
    return result is not None and not isinstance(result, RecordMetadata) and request.header(_REPLY_TO) is not None


class _Call:
    """A request that waits for its reply."""

    def __init__(self, queue: str, timeout: float) -> None:
        if not isinstance(queue, str) or not queue:
            raise ValueError(f"Expected a topic name, not {queue!r}.")
        if not 0 < timeout < math.inf:
            raise ValueError(f"timeout must be a finite number of seconds greater than 0, not {timeout!r}.")
        self.monitor = Monitor()
        self.queue = queue
        self.began = time.monotonic()
        self.deadline = self.began + min(timeout, MAX_WAIT)
        self.expires_at_ms = 0
        self._timeout = timeout
        self._outcome: Record | BaseException | None = None

    def time_left(self) -> float:
        return max(0, self.deadline - time.monotonic())

    def is_settled(self) -> bool:
        return self._outcome is not None

    def settle(self, outcome: Record | BaseException) -> None:
        self._outcome = self._outcome or outcome
        self.monitor.notify()

    def on_sent(self, delivery: Delivery) -> None:
        try:
            delivery.result()
        except BarnabasError as error:
            self.settle(error)

    def timed_out(self, cause: BarnabasError | None = None) -> BarnabasError:
        problem = f'No reply from queue "{self.queue}" within {self._timeout:g} s'
        if cause is not None:
            return in_context(problem, cause)
        advice = "Check that it is not paused, that its workers are running, and that their handler returns a reply"
        return make_error("REQUEST_TIMED_OUT", f"{problem}. {advice}", True)

    def result(self) -> Record:
        reply = self._outcome
        if not isinstance(reply, Record):
            raise reply or self.timed_out()
        if (code := reply.header(_FAILURE_CODE)) is None:
            return reply
        if code == b"EXPIRED" and reply.timestamp_ms >= self.expires_at_ms:
            raise self.timed_out()  # The coordinator has noticed the deadline just before the caller.
        message = (reply.header(_FAILURE_MESSAGE) or b"").decode(errors="replace")
        raise _failed(self.queue, code.decode(errors="replace"), message, reply)


def _unsent() -> BarnabasError:
    return make_error(
        "REQUEST_TIMED_OUT", "the request was not acknowledged. Check that the cluster is reachable", True
    )


def _failed(queue: str, code: str, message: str, reply: Record | None = None) -> RequestFailedError:
    error = RequestFailedError("REQUEST_FAILED", f'A request to queue "{queue}" failed with {code}: {message}')
    error.failure_code, error.failure_message, error.reply = code, message, reply
    return error


class _ReplyReader(Reader):
    """Not among the client's sessions, so that handlers can finish their requests while the client stops."""

    _requires_filter = False

    def __init__(self, connection: Connection, topic: str) -> None:
        self._prefix = f"{uuid.uuid4().hex}.".encode()
        # `start` applies to partitions that are added later, and to a recreated topic.
        request = logs.ConsumeRequest(topic=topic, start=start_position("earliest"), max_record_bytes=MAX_RECORD_BYTES)
        request.filter.header_prefix.key, request.filter.header_prefix.value = _CORRELATION_ID, self._prefix
        super().__init__(connection, request)
        self.topic = topic
        self.is_positioned = False
        """No later reply can be missed."""
        self.obstacle: BarnabasError | None = None
        self.clock_offset = time.time() - time.monotonic()
        """The cluster's clock, by which requests expire, minus the monotonic one."""
        self._ids = itertools.count()
        self._waiting: dict[bytes | None, _Call] = {}
        self._used_at = time.monotonic()
        self._refresh_at = 0.0

    def add(self, call: _Call) -> bytes | None:
        """Returns the call's correlation id, or None if the reader has ended."""
        with self.monitor.lock:
            if self.stopping:
                return None
            correlation_id = b"%b%x" % (self._prefix, next(self._ids))
            self._waiting[correlation_id] = call
            return correlation_id

    def remove(self, correlation_id: bytes) -> None:
        self._used_at = time.monotonic()
        self._waiting.pop(correlation_id, None)

    def fail_all(self, error: BaseException) -> None:
        with self.monitor.lock:
            for call in self._waiting.copy().values():
                call.settle(error)
            self.stop()

    def _is_needed(self, idle_seconds: float) -> bool:
        with self.monitor.lock:
            self.stopping |= not self._waiting and time.monotonic() - self._used_at >= idle_seconds
            return not self.stopping

    def _keeps_reading(self) -> bool:
        return self._is_needed(_IDLE_SECONDS) and time.monotonic() < self._refresh_at

    def _run(self) -> None:
        while self._is_needed(_IDLE_SECONDS if self.obstacle is None else 0):
            try:
                self._prepare()
                self._read()
            except BarnabasError as error:
                if error.code in ("INCONSISTENT_TOPIC_ID", "OFFSET_OUT_OF_RANGE"):
                    self._positions.clear()
                    self._request.ClearField("positions")
                elif not error.retriable:
                    raise
                self.obstacle = error
                self.monitor.wait(lambda: self.stopping, self._backoff.next_delay(error))

    def _prepare(self) -> None:
        connection, topic = self._connection, self.topic
        request = GetMetadataRequest(topics=[topic], allow_auto_topic_creation=True)
        metadata = connection.attempt(GET_METADATA, request, self.what)
        check(metadata.topics[0])
        if metadata.HasField("time_ms"):
            self.clock_offset = metadata.time_ms / 1000 - time.monotonic()
        self._refresh_at = time.monotonic() + _CLOCK_REFRESH_SECONDS
        partitions = [one.partition for one in metadata.topics[0].partitions if one.leader >= 0]
        if partitions and not self.is_positioned:
            entries = [logs.ListOffsetsEntry(topic=topic, partition=one, latest=True) for one in partitions]
            ends = connection.attempt(LIST_OFFSETS, logs.ListOffsetsRequest(entries=entries), self.what).results
            for end in ends:
                check(end)
            self._positions = {end.partition: end.offset for end in ends}
            self._request.positions.topic_id = metadata.topics[0].topic_id
        self.is_positioned, self.obstacle = True, None
        self.monitor.notify()

    def _handle(self, response: logs.ConsumeResponse) -> None:
        super()._handle(response)
        while (item := self.poll()) is not None:
            if isinstance(item, Record) and (call := self._waiting.get(item.header(_CORRELATION_ID))):
                call.settle(item)

    def _main(self) -> None:
        super()._main()
        self.fail_all(self.error or ClosedError())


class _Workers:
    """Whether a group has workers for a queue. Requests that arrive close together share one call."""

    def __init__(self, connection: Connection, queue: str, group: str) -> None:
        self.monitor = Monitor()
        self.obstacle: BarnabasError | None = None
        self._connection = connection
        self._queue = queue
        self._group = group
        self._outcome: bool | BarnabasError = False
        self._valid_until = -math.inf
        self._is_asking = False

    def is_known(self, since: float) -> bool:
        """Starts a call if necessary. The caller holds the lock."""
        if since >= self._valid_until and not self._is_asking:
            start_thread("workers", self._ask)
            self._is_asking = True
        return since < self._valid_until

    def require(self) -> None:
        if isinstance(outcome := self._outcome, BarnabasError):
            raise in_context(f'Cannot check for workers of group "{self._group}"', outcome)
        if not outcome:
            raise _failed(self._queue, "NO_WORKER", f'no worker of group "{self._group}" is connected')

    def _ask(self) -> None:
        outcome: bool | BarnabasError
        try:
            request = shares.DescribeShareGroupsRequest(group_ids=[self._group])
            group = self._connection.attempt(_DESCRIBE, request, "check for workers").groups[0]
            check(group)
            outcome = any(self._queue in member.topics for member in group.members)
        except BarnabasError as error:
            outcome = False if error.code == "GROUP_ID_NOT_FOUND" else error
        self.obstacle = outcome if isinstance(outcome, BarnabasError) and outcome.retriable else None
        if self.obstacle is not None:
            self._connection.closed.wait(_WORKERS_ABSENT_SECONDS)
        with self.monitor.lock:
            if self.obstacle is None:
                lifetime = _WORKERS_PRESENT_SECONDS if outcome is True else _WORKERS_ABSENT_SECONDS
                self._outcome, self._valid_until = outcome, time.monotonic() + lifetime
            self._is_asking = False
            self.monitor.notify()


class Requests:
    """Sends a client's requests and replies."""

    def __init__(self, connection: Connection, core: ProducerCore, wait: Wait) -> None:
        self._connection = connection
        self._core = core
        self._wait = wait
        self._lock = threading.Lock()
        self._readers: dict[str, _ReplyReader] = {}
        self._workers: dict[tuple[str, str], _Workers] = {}

    def close(self) -> None:
        """Fails the waiting requests."""
        for reader in self._readers.copy().values():
            reader.fail_all(ClosedError())

    async def request(
        self, queue: str, value: Data, key: Data, headers: Headers | None, timeout: float, worker_group: str | None
    ) -> Record:
        call, wait = _Call(queue, timeout), self._wait
        given = headers.items() if isinstance(headers, Mapping) else headers or ()
        with self._expecting(call) as (reader, correlation_id):
            if worker_group is not None:
                await self._require_worker(call, worker_group)
            if not await wait(reader.monitor, lambda: reader.is_positioned or call.is_settled(), call.time_left()):
                raise call.timed_out(reader.obstacle or _unsent())
            if call.is_settled():
                return call.result()
            call.expires_at_ms = math.ceil((call.deadline + reader.clock_offset) * 1000)
            all_headers: list[tuple[str, Data]] = [
                *(one for one in given if one[0] not in _OWN_HEADERS),
                (_EXPIRES_AT, str(call.expires_at_ms)),
                (_REPLY_TO, reader.topic),
                (_CORRELATION_ID, correlation_id),
                (_ACCEPTS_FAILURE, "1"),
            ]
            delivery, withdraw = await self._send(queue, value, key, all_headers, call.deadline)
            try:
                delivery.add_done_callback(call.on_sent)
                await wait(call.monitor, call.is_settled, call.time_left())
                if not call.is_settled() and not delivery.done():
                    error = delivery._last_error()
                    raise call.timed_out(error if isinstance(error, NotFoundError) else _unsent())
                return call.result()
            finally:
                withdraw()

    async def reply(self, request: Record, result: object, worker: Session) -> None:
        """Sends a handler's result. A failure is only a warning, because the handler must not run again."""
        topic = (request.header(_REPLY_TO) or b"").decode(errors="replace")
        headers: dict[str, Data] = {_CORRELATION_ID: request.header(_CORRELATION_ID) or b""}
        try:
            if not isinstance(result, str | bytes | bytearray | memoryview):
                raise SerializationError(f"the handler returned {type(result).__name__}. Return bytes or str")
            await self._send_reply(topic, result if isinstance(result, str) else bytes(result), headers, worker)
        except (BarnabasError, ValueError) as error:
            self._connection.warn(f'Cannot reply to a request of queue "{request.topic}"', error)
            # After a timeout the reply may have been written, and another record would fare no better.
            if request.header(_ACCEPTS_FAILURE) is not None and not getattr(error, "retriable", False):
                message = str(error)[:_MAX_MESSAGE_LENGTH].encode(errors="replace")
                headers |= {_FAILURE_CODE: "REPLY_NOT_SENT", _FAILURE_MESSAGE: message}
                with suppress(BarnabasError):  # The warning above has the cause.
                    await self._send_reply(topic, None, headers, worker)

    async def _send_reply(self, topic: str, value: Data, headers: Headers, worker: Session) -> None:
        delivery, withdraw = await self._send(topic, value, None, headers, time.monotonic() + DELIVERY_TIMEOUT)
        patient_until = time.monotonic() + _REPLY_PATIENCE_SECONDS
        while not await delivery._wait(self._wait, _REPLY_CHECK_SECONDS):
            # A worker that is being closed must have time left to accept the record.
            if time.monotonic() < min(patient_until, worker.hurry_at):
                continue
            # A caller creates its reply topic before it sends, so one that stays unknown has no reader.
            if isinstance(error := delivery._last_error(), NotFoundError):
                withdraw()
                raise in_context(f'Cannot produce to topic "{topic}"', error)
            if worker.stopping:
                raise make_error("REQUEST_TIMED_OUT", "the worker is stopping, and the reply is still unsent", True)
        delivery.result()

    async def _send(
        self, topic: str, value: Data, key: Data, headers: Headers, deadline: float
    ) -> tuple[Delivery, Callable[[], None]]:
        """Queues a record. Also returns the function that withdraws it."""
        core, span = self._core, _tracing.begin_send(topic)
        try:
            record, size = prepare(value, key, headers, None, None, span)
            while (delivery := core.try_append(topic, None, record, size, span)) is None:
                if not await self._wait(core.monitor, partial(core.has_space, size), deadline - time.monotonic()):
                    message = f'Cannot produce to topic "{topic}": earlier records filled the buffer until the timeout'
                    raise make_error("REQUEST_TIMED_OUT", message, True)
        except BaseException as error:
            _tracing.end_send(span, error)
            raise
        return delivery, partial(core.withdraw, topic, delivery, size)

    async def _require_worker(self, call: _Call, group: str) -> None:
        with self._lock:
            if (workers := self._workers.get((call.queue, group))) is None:
                if len(self._workers) >= _MAX_IDLE_ENTRIES:
                    del self._workers[next(iter(self._workers))]
                workers = self._workers[call.queue, group] = _Workers(self._connection, call.queue, group)
        if not await self._wait(workers.monitor, partial(workers.is_known, call.began), call.time_left()):
            raise call.timed_out(workers.obstacle or _unsent())
        workers.require()

    @contextmanager
    def _expecting(self, call: _Call) -> Iterator[tuple[_ReplyReader, bytes]]:
        reader = correlation_id = None
        try:
            with self._lock:
                reader = self._readers.get(call.queue)
                if reader is None or (correlation_id := reader.add(call)) is None:
                    reader = _ReplyReader(self._connection, f"{call.queue}.replies")
                    correlation_id = reader.add(call)
                    assert correlation_id is not None
                    reader.start()
                    running = {queue: one for queue, one in self._readers.items() if not one.stopping}
                    self._readers = {**running, call.queue: reader}
            yield reader, correlation_id
        finally:
            if reader is not None and correlation_id is not None:
                reader.remove(correlation_id)
