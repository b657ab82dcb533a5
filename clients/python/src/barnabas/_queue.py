"""A queue worker: takes records from a share group, runs handlers, renews locks and acknowledges.

The cluster does the retries, the backoff and the dead lettering. A job outlives a broken stream: if its record is
delivered here again, the running handler keeps it. All state is guarded by the monitor's lock.
"""

from __future__ import annotations

import itertools
import math
import time
from collections import defaultdict, deque
from collections.abc import Callable
from dataclasses import dataclass, field
from functools import partial
from typing import TypeAlias

from ._connection import Connection, Method, log
from ._handlers import HandlerNotRunError
from ._monitor import start_thread
from ._session import LEAVE_TIMEOUT, Session
from ._status import check, from_proto, make_error
from ._stream import RENEW_AFTER_BYTES, Ended, Stream
from .admin import GET_METADATA
from .errors import BarnabasError, Reject, Retry
from .records import Filter, Record, decode
from .v1 import metadata_service_pb2
from .v1 import share_service_pb2 as shares

_SHARE_CONSUME = Method("ShareService/ShareConsume", shares.ShareConsumeResponse)
_HEARTBEAT = shares.ShareConsumeRequest(heartbeat=True)
_DRAIN = shares.ShareConsumeRequest(drain=shares.ShareDrain())
_NO_CONTROLS = "the cluster does not support filters and rate limits for queues. Upgrade it, or remove those options"
_MAX_REASON_LENGTH = 1000
_MAX_ACCEPTS_PER_MESSAGE = 1000
_ACCEPT_DELAY = 0.002
"""While other handlers are running, an ACCEPT waits this long to share a message with theirs."""

Done: TypeAlias = Callable[[BaseException | None], None]
Dispatch: TypeAlias = Callable[[Record, Done], None]
"""Starts the handler for a record without blocking, and reports its exception, if any, when it ends."""


@dataclass(eq=False)
class _Link:
    """One ShareConsume stream. There are two while one is being renewed."""

    stream: Stream[shares.ShareConsumeResponse]
    renewal_interval: float | None = None
    renew_at: float = 0.0
    draining: bool = False
    closed: bool = False
    is_busy: bool = False
    """Records have just arrived, so the stream's thread looks for acknowledgements without being woken."""
    accepts_more: bool = False
    unanswered: dict[int, list[_Job]] = field(default_factory=dict)
    accepted: list[_Job] = field(default_factory=list)
    """Jobs whose ACCEPT has not been sent yet."""
    accept_at: float = 0.0


@dataclass(eq=False)
class _Job:
    record: Record
    link: _Link | None
    running: bool = False
    outcome: shares.AcknowledgeType | None = None
    reason: str = ""
    failure_code: str | None = None
    retry_delay_ms: int | None = None

    @property
    def key(self) -> tuple[str, int, int]:
        return self.record.topic, self.record.partition, self.record.offset


class QueueSession(Session):
    def __init__(self, connection: Connection, start: shares.ShareStart, dispatch: Dispatch) -> None:
        super().__init__(connection, f'process queue "{start.topics[0]}"')
        self._start = start
        self._dispatch = dispatch
        self._jobs: dict[tuple[str, int, int], _Job] = {}
        self._waiting: deque[_Job] = deque()
        self._running = 0
        self._link: _Link | None = None
        self._draining_links = 0
        self._accepts_controls = False
        self._correlation_ids = itertools.count(1)

    def _on_failure(self, error: BaseException) -> None:
        super()._on_failure(error)
        log.error("The worker has stopped: %s", self.error)

    def _limit_shutdown(self) -> None:
        """An unreachable cluster must not keep a stopped worker alive."""
        self.monitor.wait(lambda: self.stopping and not self._running)
        if not self.monitor.wait(self.is_finished, LEAVE_TIMEOUT):
            self.abort()

    def _run(self) -> None:
        start_thread("queue-shutdown", self._limit_shutdown)
        topics_exist = False
        try:
            while not self._aborted and not (self.stopping and not self._jobs):
                try:
                    if not topics_exist:
                        self._ensure_topics()
                        topics_exist = True
                    self._consume()
                except BarnabasError as error:
                    if not error.retriable:
                        raise
                    topics_exist &= error.code != "UNKNOWN_TOPIC_OR_PARTITION"
                    self.monitor.wait(lambda: self._aborted, self._backoff.next_delay(error))
        finally:
            self.stop()
            self.monitor.wait(lambda: self._aborted or not (self._running or self._draining_links))

    def _ensure_topics(self) -> None:
        """Creates the topics if the cluster allows that. Dead letters would otherwise wait unnoticed."""
        names = [name for name in (*self._start.topics, self._start.settings.dead_letter_topic) if name]
        request = metadata_service_pb2.GetMetadataRequest(topics=names, allow_auto_topic_creation=True)
        for topic in self._connection.attempt(GET_METADATA, request, self.what).topics:
            check(topic)

    def _consume(self) -> None:
        request = shares.ShareConsumeRequest(start=self._start)
        link = _Link(Stream(self._connection, _SHARE_CONSUME, request, self._backoff, _HEARTBEAT))
        if self._serve(link):
            with self.monitor.lock:
                self._start.ClearField("replaces_member_id")
                self._draining_links += 1
            start_thread("queue-drain", partial(self._drain, link))

    def _drain(self, link: _Link) -> None:
        try:
            self._serve(link)
        except BarnabasError as error:
            log.debug("A stream broke while it was being renewed: %s", error)
        finally:
            with self.monitor.lock:
                self._draining_links -= 1
                self.monitor.notify()

    def _serve(self, link: _Link) -> bool:
        """Runs the stream until it ends. Returns True, and leaves it open, if it is due for renewal."""
        renew = False
        try:
            while not self._aborted and not renew:
                response = link.stream.receive(_ACCEPT_DELAY if link.accepted or link.is_busy else None)
                with self.monitor.lock:
                    if not link.closed:
                        link.is_busy = response is not None and response.HasField("records")
                        if response is not None:
                            self._handle(link, response)
                        renew = self._tick(link)
        except Ended:
            if not link.closed:
                raise link.stream.unexpected_end() from None
        finally:
            if not renew:
                link.stream.cancel()
                self._detach(link)
        return renew

    def _detach(self, link: _Link) -> None:
        with self.monitor.lock:
            link.closed = True
            for job in [job for job in self._jobs.values() if job.link is link]:
                job.link = None
                if job.outcome is not None:
                    self._acknowledge(job)
                elif not job.running:
                    del self._jobs[job.key]

    def _tick(self, link: _Link) -> bool:
        if link.renewal_interval is None:  # The server accepts nothing before it has sent `started`.
            if self.stopping and not self._jobs:
                link.closed = True
                link.stream.half_close()
            return False
        now = time.monotonic()
        if link.accepted and now >= link.accept_at:
            self._send_accepted(link)
        if now >= link.renew_at:
            link.renew_at = now + link.renewal_interval
            self._renew_locks(link)
        if not link.draining and (self.stopping or link.stream.sent_bytes > RENEW_AFTER_BYTES):
            link.draining = True
            link.stream.send(_DRAIN)
            return not self.stopping
        if link.draining:
            self._start_handlers()
            if not any(job.link in (link, None) for job in self._jobs.values()):
                link.closed = True
                link.stream.half_close()
        return False

    def _renew_locks(self, link: _Link) -> None:
        held = defaultdict(list)
        for job in self._jobs.values():
            if job.link is link and job.outcome is None:
                held[job.record.topic, job.record.partition].append(job.record.offset)
        for (topic, partition), offsets in held.items():
            renew = shares.ShareAcknowledge(
                topic=topic, partition=partition, offsets=offsets, type=shares.ACKNOWLEDGE_TYPE_RENEW
            )
            link.stream.send(shares.ShareConsumeRequest(acknowledge=renew))

    def _handle(self, link: _Link, response: shares.ShareConsumeResponse) -> None:
        match response.WhichOneof("response"):
            case "started":
                self._accepts_controls, settings = response.started.accepts_controls, self._start.settings
                if not self._accepts_controls and (settings.HasField("filter") or settings.max_records_per_second):
                    self._on_failure(make_error("UNSUPPORTED_VERSION", _NO_CONTROLS))
                    self.stop()
                    return
                self._backoff.reset()
                self._link = link
                link.accepts_more = response.started.accepts_more
                self._start.replaces_member_id = response.started.member_id
                link.renewal_interval = response.started.record_lock_duration_ms / 3000
                for job in [job for job in self._jobs.values() if job.link is None and job.outcome is not None]:
                    self._acknowledge(job)
            case "records":
                for shared in response.records.records:
                    self._on_record(link, shared)
                self._start_handlers()
            case "acknowledged":
                for result in (response.acknowledged, *response.acknowledged.more.results):
                    self._on_acknowledged(link, result)

    def _on_acknowledged(self, link: _Link, result: shares.ShareAcknowledged) -> None:
        jobs = link.unanswered.pop(result.correlation_id, [])
        for job in jobs:
            if self._jobs.get(job.key) is job:
                del self._jobs[job.key]
        if result.HasField("error") and jobs:
            subject = f'A record of queue "{jobs[0].record.topic}" may be processed again'
            self._connection.warn(subject, from_proto(result.error))

    def _on_record(self, link: _Link, shared: shares.SharedRecord) -> None:
        record = decode(shared.record.topic, shared.record.partition, shared.record)
        record.delivery_count = shared.delivery_count
        job = _Job(record, link)
        known = self._jobs.get(job.key)
        if known is None or known.outcome not in (None, shares.ACKNOWLEDGE_TYPE_ACCEPT):
            self._jobs[job.key] = job
            self._waiting.append(job)
            return
        known.link = link
        if known.outcome is not None:
            self._acknowledge(known)

    def _start_handlers(self) -> None:
        while self._waiting and (self.stopping or self._running < self._start.max_records):
            job = self._waiting.popleft()
            if self._jobs.get(job.key) is not job:
                continue
            if self.stopping:  # The half-close returns it without counting a delivery.
                del self._jobs[job.key]
                continue
            job.running = True
            self._running += 1
            self._dispatch(job.record, partial(self._on_done, job))

    def _on_done(self, job: _Job, error: BaseException | None) -> None:
        outcome, reason = shares.ACKNOWLEDGE_TYPE_ACCEPT, ""
        if isinstance(error, Reject):
            outcome, reason = shares.ACKNOWLEDGE_TYPE_REJECT, str(error)
            log.warning('The handler rejected topic "%s", partition %d, offset %d: %s', *job.key, reason)
        elif error is not None:
            outcome = shares.ACKNOWLEDGE_TYPE_RELEASE
            reason = str(error) if isinstance(error, Retry) else f"{type(error).__name__}: {error}"
            message = 'The handler failed on topic "%s", partition %d, offset %d (delivery %d)'
            log.warning(message, *job.key, job.record.delivery_count, exc_info=error)
        if isinstance(error, Reject | Retry) and error.failure_code is not None:
            job.failure_code = _wire_text(str(error.failure_code))
        if isinstance(error, Retry) and error.delay is not None:
            job.retry_delay_ms = math.ceil(error.delay * 1000)
            if not self._accepts_controls:
                self._connection.warn("The cluster does not support retry delays", "the backoff applies. Upgrade it")
        with self.monitor.lock:
            if isinstance(error, HandlerNotRunError) and self.error is None:  # Every other record would fail too.
                self._on_failure(error)
                self.stop()
            job.running, job.outcome = False, outcome
            job.reason = _wire_text(reason)
            self._running -= 1
            link = job.link
            if outcome == shares.ACKNOWLEDGE_TYPE_ACCEPT and link is not None:
                self._accept_soon(link, job)
            else:
                self._acknowledge(job)
            self._start_handlers()
            if self.stopping:
                self.monitor.notify()

    def _acknowledge(self, job: _Job) -> None:
        if job.link is None:
            # The lock ended with its stream. Only ACCEPT is valid without one.
            if job.outcome != shares.ACKNOWLEDGE_TYPE_ACCEPT:
                del self._jobs[job.key]
                return
            if self._link is None or self._link.closed:
                return
            job.link = self._link
        job.link.stream.send(shares.ShareConsumeRequest(acknowledge=self._request(job.link, [job])))

    def _accept_soon(self, link: _Link, job: _Job) -> None:
        link.accepted.append(job)
        if not self._running or len(link.accepted) >= _MAX_ACCEPTS_PER_MESSAGE:
            self._send_accepted(link)
        elif len(link.accepted) == 1:
            link.accept_at = time.monotonic() + _ACCEPT_DELAY
            if not link.is_busy:
                link.stream.wake()

    def _send_accepted(self, link: _Link) -> None:
        by_partition = defaultdict(list)
        for job in link.accepted:
            by_partition[job.record.topic, job.record.partition].append(job)
        link.accepted = []
        requests = [self._request(link, jobs) for jobs in by_partition.values()]
        if link.accepts_more and len(requests) > 1:
            requests[0].more.acknowledgements.extend(requests[1:])
            del requests[1:]
        for request in requests:
            link.stream.send(shares.ShareConsumeRequest(acknowledge=request))

    def _request(self, link: _Link, jobs: list[_Job]) -> shares.ShareAcknowledge:
        """The jobs have the same partition and outcome."""
        correlation_id, first = next(self._correlation_ids), jobs[0]
        link.unanswered[correlation_id] = jobs
        return shares.ShareAcknowledge(
            correlation_id=correlation_id,
            topic=first.record.topic,
            partition=first.record.partition,
            offsets=sorted(job.record.offset for job in jobs),
            type=first.outcome,
            reason=first.reason,
            failure_code=first.failure_code,
            retry_delay_ms=first.retry_delay_ms,
        )


def _wire_text(text: str) -> str:
    return text[:_MAX_REASON_LENGTH].encode(errors="replace").decode()


def share_start(
    topics: list[str],
    group: str | None,
    concurrency: int,
    max_deliveries: int,
    retry_backoff: float,
    max_retry_backoff: float,
    lock_duration: float,
    dead_letter_topic: str | None,
    ordered: bool,
    filter: Filter | None = None,
    max_records_per_second: float | None = None,
) -> shares.ShareStart:
    if not isinstance(filter, Filter | None):
        raise TypeError(f"filter must be a barnabas.Filter, not {filter!r}.")
    if max_records_per_second is not None and not 0.001 <= max_records_per_second < math.inf:
        raise ValueError(f"max_records_per_second must be at least 0.001, not {max_records_per_second!r}.")
    if not 1 <= concurrency <= 10_000:
        raise ValueError(f"concurrency must be between 1 and 10000, not {concurrency!r}.")
    if max_deliveries < 1 or lock_duration <= 0 or retry_backoff < 0 or max_retry_backoff <= 0:
        raise ValueError("max_deliveries, lock_duration and max_retry_backoff must be positive, retry_backoff >= 0.")
    settings = shares.ShareGroupSettings(
        delivery_count_limit=max_deliveries,
        record_lock_duration_ms=round(lock_duration * 1000),
        retry_backoff_ms=round(retry_backoff * 1000),
        retry_backoff_max_ms=round(max_retry_backoff * 1000),
        dead_letter_topic=f"{topics[0]}.dead" if dead_letter_topic is None else dead_letter_topic,
        order=shares.SHARE_ORDER_KEY if ordered else shares.SHARE_ORDER_NONE,
        filter=filter._message() if filter and filter != Filter() else None,
        max_records_per_second=max_records_per_second,
    )
    return shares.ShareStart(group_id=group or topics[0], topics=topics, max_records=concurrency, settings=settings)
