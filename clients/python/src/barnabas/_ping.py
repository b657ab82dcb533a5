"""The check behind `Client.ping`. It runs on a thread, because authentication can block for longer than its timeout."""

from __future__ import annotations

import threading

from ._connection import Connection, abandon_on, require_positive
from ._monitor import MAX_WAIT, Monitor, start_thread
from ._status import in_context, make_error
from .admin import GET_METADATA
from .errors import BarnabasError
from .v1.metadata_service_pb2 import GetMetadataRequest

_WHAT = "reach the cluster"


class Ping:
    def __init__(self, connection: Connection, timeout: float) -> None:
        require_positive(timeout=timeout)
        self.monitor = Monitor()
        self.abandoned = threading.Event()
        self._connection = connection
        self._timeout = min(timeout, MAX_WAIT)
        self._is_finished = False
        self._is_ready = False
        self._failure: Exception | None = None
        start_thread("ping", self._run)

    def is_finished(self) -> bool:
        return self._is_finished

    def raise_unless_ready(self) -> None:
        if self._is_ready:
            return
        failure = self._failure or make_error("REQUEST_TIMED_OUT", f"no response within {self._timeout:g} s", True)
        raise in_context(f"Cannot {_WHAT}", failure) if isinstance(failure, BarnabasError) else failure

    def _run(self) -> None:
        abandon_on(self.abandoned)
        try:
            self._connection.retrying(_WHAT, self._timeout, self._attempt)
            self._is_ready = True
        except Exception as error:
            self._failure = self._failure or error
        self._is_finished = True
        self.monitor.notify()

    def _attempt(self) -> None:
        connection = self._connection
        # A gateway that never responds must leave time for the next one.
        timeout = min(connection.request_timeout, self._timeout / min(2, connection.gateway_count))
        try:
            brokers = connection.attempt(GET_METADATA, GetMetadataRequest(brokers_only=True), _WHAT, timeout).brokers
            if all(broker.fenced for broker in brokers):
                raise make_error("BROKER_NOT_AVAILABLE", "no broker is running", True)
        except BarnabasError as error:
            # An attempt that was cut short says less than the one before it.
            if self._failure is None or error.code != "REQUEST_TIMED_OUT":
                self._failure = error
            raise
