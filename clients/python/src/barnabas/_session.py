"""The life cycle that consumers, queue workers and transforms share: a background thread that can be stopped."""

from __future__ import annotations

import math
from abc import ABC, abstractmethod
from collections.abc import Sequence
from dataclasses import dataclass

from ._connection import Backoff, Connection, log
from ._monitor import Monitor, start_thread
from ._status import from_proto, in_context, make_error
from .errors import BarnabasError
from .records import RecordMetadata
from .v1 import record_pb2

LEAVE_TIMEOUT = 10.0
"""How long a stopped worker or transform keeps trying to reach the cluster after its last record."""


def topic_list(topics: str | Sequence[str]) -> list[str]:
    names = [topics] if isinstance(topics, str) else list(topics)
    if not names or not all(isinstance(name, str) and name for name in names):
        raise ValueError(f"Expected a topic name or a list of topic names, not {topics!r}.")
    return names


def unfiltered_error() -> BarnabasError:
    return make_error("UNSUPPORTED_VERSION", "the gateway does not support filters. Upgrade it, or remove the filter")


@dataclass(frozen=True)
class Oversized:
    """Takes the place of a record that is too large to receive."""

    place: RecordMetadata
    error: BarnabasError

    @staticmethod
    def of(topic: str, partition: int, placeholder: record_pb2.ConsumedRecord) -> Oversized:
        error = in_context(
            f'Cannot receive a record of topic "{topic}", partition {partition}', from_proto(placeholder.error)
        )
        return Oversized(RecordMetadata(topic, partition, placeholder.offset), error)


class Session(ABC):
    def __init__(self, connection: Connection, what: str, monitor: Monitor | None = None) -> None:
        self.what = what
        self.monitor = monitor or Monitor()
        self.stopping = False
        self.hurry_at = math.inf
        """When half of the timeout of a `close` has passed."""
        self.finished = False
        self.error: BaseException | None = None
        self.is_error_reported = False
        self._connection = connection
        self.is_inherited = connection.is_inherited
        self.check_process = connection.check_process
        self._backoff = Backoff(connection, what)
        self._aborted = False

    def start(self) -> None:
        start_thread("session", self._main)

    def stop(self) -> None:
        """Stops taking new records. Does not wait."""
        self.stopping = True
        self.monitor.notify()

    def interrupt(self) -> None:
        """Stops because the whole client does, not because the program is done with this session."""
        self.stop()

    def abort(self) -> None:
        """Gives up on a clean shutdown."""
        if not self.finished:
            log.warning("Cannot stop cleanly in time (%s). Unfinished records will be delivered again", self.what)
        self._aborted = True
        self.stop()

    def is_finished(self) -> bool:
        return self.finished

    @abstractmethod
    def _run(self) -> None: ...

    def _main(self) -> None:
        try:
            self._run()
        except BaseException as error:
            if not self._aborted:
                self._on_failure(error)
        finally:
            self.finished = True
            self.monitor.notify()

    def _on_failure(self, error: BaseException) -> None:
        self.error = in_context(f"Cannot {self.what}", error) if isinstance(error, BarnabasError) else error
