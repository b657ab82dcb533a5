"""The parts of the blocking and the asyncio client that do not wait: options, validation and bookkeeping."""

from __future__ import annotations

import os
import threading
import uuid
from collections.abc import Callable, Sequence

from ._connection import Connection
from ._member import Member, Rebalance
from ._reader import Reader, start_position
from ._session import Session, topic_list
from ._transform import Encoded, TransformSession
from .errors import ClosedError
from .records import Record, Start, TopicPartition
from .security import TLS, Credentials
from .v1 import log_service_pb2, record_pb2

BATCH_BYTES = 900_000
BUFFER_BYTES = 32 * 1024 * 1024


class ClientBase:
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
        self._stopping = False
        self._closing = False
        self._lock = threading.Lock()
        self._pid = os.getpid()

    @property
    def stopping(self) -> bool:
        """Whether `stop` has been called, or SIGTERM has arrived."""
        return self._stopping

    def stop(self) -> None:
        """Makes all consumers, workers and transforms end after their current records. Safe from any thread."""
        self._stopping = True
        for session in list(self._sessions):
            session.stop()

    def _check_open(self) -> None:
        if self._closing:
            raise ClosedError()
        if os.getpid() != self._pid:
            raise ClosedError(message="The client belongs to the parent process. Create a new one after the fork")

    def _start(self, session: Session) -> None:
        self._check_open()
        with self._lock:
            self._sessions = [*(one for one in self._sessions if not one.finished), session]
        if self._stopping:
            session.stop()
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
    ) -> Member | Reader:
        names = topic_list(topics)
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
            )
        elif len(names) > 1 or instance_id or has_callbacks:
            raise ValueError("Several topics, instance_id and rebalance callbacks require group=...")
        elif partitions is not None and not partitions:
            raise ValueError("partitions is empty. Omit it to read all partitions.")
        else:
            request = log_service_pb2.ConsumeRequest(
                topic=names[0],
                partitions=partitions,
                start=start_position(start if start is not None else "earliest" if stop_at_end else "latest"),
                stop_at_end=stop_at_end,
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
    def __init__(
        self,
        source: Member | Reader,
        on_sigterm: Callable[[], None] | None,
        callbacks: dict[str, Callable[[list[TopicPartition]], object] | None],
    ) -> None:
        self._source = source
        self._on_sigterm = on_sigterm
        self._callbacks = callbacks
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
        self._source.stop()

    def _member(self, feature: str) -> Member:
        if not isinstance(self._source, Member):
            raise ValueError(f"{feature} requires a group. Pass group=... to consume().")
        return self._source

    def _check_open(self) -> None:
        if self._closed:
            raise ClosedError(message="The consumer is closed")

    def _call_back(self, event: Rebalance) -> object:
        callback = self._callbacks[event.kind]
        return None if callback is None else callback(sorted(one.name for one in event.partitions))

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


class TaskBase:
    def __init__(self, session: Session, on_sigterm: Callable[[], None] | None) -> None:
        self._session = session
        self._on_sigterm = on_sigterm
        self._reported = False

    @property
    def done(self) -> bool:
        return self._session.finished

    def stop(self) -> None:
        """Stops taking records, and lets those in progress finish. Does not wait. Safe from any thread."""
        self._session.stop()

    def _is_settled(self) -> bool:
        return self.done and (self._reported or self._session.error is None)

    def _raise_error(self) -> None:
        if self._session.error is not None:
            self._reported = True
            raise self._session.error
