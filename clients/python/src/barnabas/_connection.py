"""The channels to the gateways: failover between addresses, authentication, and retries of unary calls."""

from __future__ import annotations

import asyncio
import logging
import os
import queue
import random
import threading
import time
import weakref
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from typing import Any, Generic, ParamSpec, TypeVar

import grpc
from google.protobuf.message import Message

from . import _hedging, _process
from ._monitor import MAX_WAIT
from ._status import from_status, in_context, is_from_gateway, make_error
from .errors import AuthenticationError, BarnabasError, ClosedError
from .security import TLS, Credentials, OAuth, Plain, _is_loopback
from .v1.authentication_service_pb2 import AuthenticateResponse
from .v1.log_service_pb2 import ProduceRequest

log = logging.getLogger("barnabas")

Response = TypeVar("Response", bound=Message)
Result = TypeVar("Result")
Arguments = ParamSpec("Arguments")

WARN_AFTER = 3.0
_TLS_CHECK_INTERVAL = 5.0
_WARN_INTERVAL = 60.0
_MAX_MESSAGE_BYTES = 16 * 1024 * 1024
MAX_RECORD_BYTES = 60 * 1024 * 1024
"""A compressed record can be much larger than any request. The server replaces larger ones with placeholders."""
_deadline: ContextVar[float | None] = ContextVar("deadline", default=None)
"""When the operation that is being retried must end."""
_abandoned: ContextVar[threading.Event | None] = ContextVar("abandoned", default=None)
"""Set once the task that awaits this thread's operation has been cancelled."""
_CHANNEL_OPTIONS: list[tuple[str, Any]] = [
    ("grpc.max_receive_message_length", 64 * 1024 * 1024),
    ("grpc.max_send_message_length", _MAX_MESSAGE_BYTES),
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 5_000),
    ("grpc.http2.ping_timeout_ms", 5_000),
    # A fixed window turns off the pings that estimate the bandwidth, which time out on a slow link or a busy gateway.
    ("grpc.http2.bdp_probe", 0),
    ("grpc.http2.lookahead_bytes", 4 * 1024 * 1024),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.initial_reconnect_backoff_ms", 200),
    ("grpc.max_reconnect_backoff_ms", 1_000),
    ("grpc.dns_min_time_between_resolutions_ms", 2_000),
    ("grpc.use_local_subchannel_pool", 1),
]


@dataclass(frozen=True)
class Method(Generic[Response]):
    """An RPC, as "Service/Method", and the type of its responses."""

    name: str
    response: type[Response]

    @property
    def path(self) -> str:
        return f"/barnabas.v1.{self.name}"


_AUTHENTICATE = Method("AuthenticationService/Authenticate", AuthenticateResponse)


@dataclass(eq=False)
class Gateway:
    """One channel to an address. The channel stays open while a call holds this object."""

    address: str
    channel: grpc.Channel
    attempt: int
    """The number of consecutive channels that have had no response, including this one."""
    heard_at: float = field(default_factory=time.monotonic)

    def note_response(self) -> None:
        self.attempt, self.heard_at = 0, time.monotonic()


def _connect_timeout(attempt: int) -> float:
    """Short, because a load balancer may send one connection to a lost machine and the next elsewhere. Every fourth
    attempt waits longer, for a gateway that is only busy."""
    return 10.0 if attempt > 0 and attempt % 4 == 0 else 4.0


def _security_from_environment() -> tuple[TLS | None, Credentials | None]:
    ca, certificate, login, token = (os.environ.get(f"BARNABAS_{n}") for n in ("CA", "CERTIFICATE", "LOGIN", "TOKEN"))
    tls = TLS(ca or None, certificate or None) if ca or certificate else None
    if token:
        return tls, OAuth(token)
    if login and ":" not in login:
        raise ValueError("BARNABAS_LOGIN must have the form USER:PASSWORD.")
    return tls, Plain(*login.split(":", 1)) if login else None


async def in_thread(
    operation: Callable[Arguments, Result], *args: Arguments.args, **kwargs: Arguments.kwargs
) -> Result:
    """Like asyncio.to_thread, but a cancellation also ends the operation's calls and retries."""
    abandoned = threading.Event()

    def run() -> Result:
        abandon_on(abandoned)
        return operation(*args, **kwargs)

    try:
        return await asyncio.to_thread(run)
    finally:
        abandoned.set()


def abandon_on(event: threading.Event) -> None:
    """Makes this thread's calls and retries end once the event is set."""
    _abandoned.set(event)


def _check_abandoned() -> None:
    if (abandoned := _abandoned.get()) is not None and abandoned.is_set():
        raise ClosedError(message="The operation was cancelled")


def require_positive(**values: float | None) -> None:
    for name, value in values.items():
        if value is not None and not value > 0:
            raise ValueError(f"{name} must be greater than 0, not {value!r}.")


def wire_ms(seconds: float) -> int:
    """Converts to the protocol's durations, which end at about 25 days."""
    return int(min(seconds * 1000, 2**31 - 1))


class Connection:
    def __init__(
        self,
        addresses: str | Sequence[str] | None,
        tls: TLS | bool | None,
        credentials: Credentials | None,
        client_id: str,
        request_timeout: float,
    ) -> None:
        require_positive(request_timeout=request_timeout)
        if addresses is None:
            addresses = os.environ.get("BARNABAS_BOOTSTRAP") or "127.0.0.1:7600"
        names = [one.strip() for one in (addresses.split(",") if isinstance(addresses, str) else addresses)]
        if not names or not all(one.rpartition(":")[2].isdigit() and ":" in one and "/" not in one for one in names):
            raise ValueError(f"Addresses must have the form host:port, not {addresses!r}.")
        if not (client_id.isascii() and client_id.isprintable()):
            raise ValueError(f"client_id must be printable ASCII, not {client_id!r}.")
        if tls is None and credentials is None:
            tls, credentials = _security_from_environment()
        elif tls is None:
            tls = _security_from_environment()[0]
        settings = TLS() if tls is True else tls or None

        _process.before_connecting()
        self.pid = os.getpid()
        self._has_orphaned_calls = False
        self.hedging = _hedging.Hedging()
        self.client_id = client_id
        self.request_timeout = min(request_timeout, MAX_WAIT)
        self.server_timeout_ms = wire_ms(request_timeout * 0.8)
        """Leaves the server time to report which part of a request was late."""
        self.closed = threading.Event()
        self._tls = settings
        self._tls_files = settings._read() if settings else ()
        self._tls_checked_at = time.monotonic()
        self._channels_lock = threading.RLock()
        self._gateways = [self._open(name, self._tls_files) for name in names]
        # Replaced channels, each of which stays open while a call holds its gateway.
        self._retired: list[tuple[weakref.ref[Gateway], grpc.Channel]] = []
        self._current = random.randrange(len(names))
        self._credentials = credentials
        self._authorization = ""
        self._renew_at = 0.0
        self._issued_at = 0.0
        self._authentication_lock = threading.Lock()
        self._warned_at: dict[str, float] = {}

    def _open(self, address: str, tls_files: tuple[bytes | None, ...], attempt: int = 1) -> Gateway:
        tls = self._tls
        # Despite its name, this option is gRPC's connect timeout.
        options = [*_CHANNEL_OPTIONS, ("grpc.min_reconnect_backoff_ms", wire_ms(_connect_timeout(attempt)))]
        if _is_loopback(address.rpartition(":")[0]):
            options.append(("grpc.enable_http_proxy", 0))
        if tls is None:
            return Gateway(address, grpc.insecure_channel(address, options), attempt)
        override = [("grpc.ssl_target_name_override", tls.server_name)] if tls.server_name else []
        credentials = grpc.ssl_channel_credentials(*tls_files)
        return Gateway(address, grpc.secure_channel(address, credentials, options + override), attempt)

    def _follow_tls_files(self, tls: TLS) -> None:
        """Opens new channels if a file was replaced, because gRPC keeps a channel's certificates forever."""
        self._tls_checked_at = time.monotonic()
        try:
            files = tls._read()
            if files == self._tls_files:
                return
            tls._validate()
        except OSError as error:
            self.warn("Failed to load replaced certificates; the previous ones remain in use", error)
            return
        self._tls_files = files
        for gateway in self._gateways.copy():
            self._replace(gateway)

    def _replace(self, gateway: Gateway) -> None:
        """Gives new calls a new channel to the same address, unless that has happened already."""
        with self._channels_lock:
            if gateway in self._gateways and not self.closed.is_set() and not self._has_orphaned_calls:
                fresh = self._open(gateway.address, self._tls_files, gateway.attempt + 1)
                self._gateways[self._gateways.index(gateway)] = fresh
                self._retired.append((weakref.ref(gateway), gateway.channel))

    def _close_unused_channels(self) -> None:
        with self._channels_lock:
            unused = [one for one in self._retired if one[0]() is None and not self._has_orphaned_calls]
            for retired in unused:
                self._retired.remove(retired)
        for _, channel in unused:
            channel.close()

    def close(self) -> None:
        self.closed.set()
        if self._has_orphaned_calls:
            return
        with self._channels_lock:
            channels = [gateway.channel for gateway in self._gateways] + [channel for _, channel in self._retired]
        for channel in channels:
            channel.close()

    def _abandon_channels(self) -> None:
        """Closing or freeing a channel would wait forever for a call whose thread did not start."""
        import ctypes

        self._has_orphaned_calls = True
        ctypes.pythonapi.Py_IncRef(ctypes.py_object((self._gateways, self._retired)))

    def is_inherited(self) -> bool:
        """Whether this process is a fork of the one that made the connection. No thread survives a fork."""
        return os.getpid() != self.pid

    def check_process(self) -> None:
        if os.getpid() != self.pid:
            raise _process.forked_error()

    def gateway(self) -> Gateway:
        self.check_process()
        if self._retired:
            self._close_unused_channels()
        if self._tls and time.monotonic() - self._tls_checked_at >= _TLS_CHECK_INTERVAL:
            with self._channels_lock:
                if not self.closed.is_set() and not self._has_orphaned_calls:
                    self._follow_tls_files(self._tls)
        if self.closed.is_set():
            raise ClosedError()
        return self._gateways[self._current]

    @property
    def gateway_count(self) -> int:
        return len(self._gateways)

    def is_current(self, gateway: Gateway) -> bool:
        return self._gateways[self._current].address == gateway.address

    def avoid(self, gateway: Gateway) -> None:
        """Moves new calls to the next address, unless another failed call has done so already.

        A silent channel is also replaced: a lost machine resets nothing, and a new connection to the same address may
        reach another gateway. Calls in flight keep the old channel, so a gateway that is only busy can finish them.
        """
        if time.monotonic() - gateway.heard_at >= _connect_timeout(gateway.attempt):
            self._replace(gateway)
        current = self._current
        if self._gateways[current].address == gateway.address:
            self._current = (current + 1) % len(self._gateways)

    def metadata(self, gateway: Gateway) -> tuple[tuple[str, str], ...]:
        """The headers of a call. Authenticates first if necessary."""
        identity = ("barnabas-client-id", self.client_id)
        if self._credentials is None:
            return (identity,)
        with self._authenticating(gateway):
            if time.monotonic() >= self._renew_at:
                self._authorization, lifetime = self._credentials._authorization(
                    lambda request: self._send(gateway, _AUTHENTICATE, request, (identity,), "authenticate", None)
                )
                self._issued_at = time.monotonic()
                self._renew_at = self._issued_at + lifetime / 2
            return identity, ("authorization", self._authorization)

    @contextmanager
    def _authenticating(self, gateway: Gateway) -> Iterator[None]:
        """Holds the lock, which another call may keep for longer than this one can wait."""
        while not self._authentication_lock.acquire(timeout=_hedging.MIN_DELAY):
            _check_abandoned()
            if (deadline := _deadline.get()) is not None and time.monotonic() >= deadline:
                raise make_error(
                    "REQUEST_TIMED_OUT", f"{gateway.address} did not authenticate the client in time", True
                )
        try:
            yield
        finally:
            self._authentication_lock.release()

    def credentials_due_at(self) -> float:
        """When the headers that `metadata` last returned should be renewed."""
        return float("inf") if self._credentials is None else self._renew_at

    def translate(self, failure: grpc.RpcError, gateway: Gateway, started: float, *, stream: bool) -> BarnabasError:
        """Returns the exception for a call that began at `started`, and prepares the next attempt."""
        if self.closed.is_set():
            return ClosedError()
        if is_from_gateway(failure):
            gateway.note_response()
        error = from_status(failure, gateway.address, tls=self._tls is not None, stream=stream)
        if error.retriable:
            self.avoid(gateway)
        elif isinstance(error, AuthenticationError) and self._authorization:
            # A cached token may have expired or been revoked. Only the rejection of a new one is final.
            error.retriable = self._issued_at < started
            self._renew_at = 0.0
        return error

    def attempt(
        self, method: Method[Response], request: Message, what: str, timeout: float | None = None, request_id: str = ""
    ) -> Response:
        """Makes one attempt at a unary call. The attempts of one admin change share a `request_id`."""
        gateway, started = self.gateway(), time.monotonic()
        metadata = self.metadata(gateway) + ((("barnabas-request-id", request_id),) if request_id else ())
        return self._send(gateway, method, request, metadata, what, timeout, started)

    def _send(
        self,
        gateway: Gateway,
        method: Method[Response],
        request: Message,
        metadata: tuple[tuple[str, str], ...],
        what: str,
        timeout: float | None,
        started: float = 0.0,
    ) -> Response:
        began, timeout = time.monotonic(), timeout or self.request_timeout
        if (deadline := _deadline.get()) is not None:
            timeout = max(0.1, min(timeout, deadline - began))
        finished: queue.SimpleQueue[Any] = queue.SimpleQueue()
        copies: dict[Any, float] = {}
        next_copy_at = began
        compression = grpc.Compression.Gzip if isinstance(request, ProduceRequest) and request.compression else None
        try:
            stub = gateway.channel.unary_unary(method.path, type(request).SerializeToString, method.response.FromString)
            while True:
                _check_abandoned()
                now = time.monotonic()
                if not copies or (next_copy_at <= now < began + timeout and self.hedging.hedges(method.name)):
                    next_copy_at = now + self.hedging.delay() * 2 ** len(copies)
                    try:
                        future = stub.future(request, began + timeout - now, metadata, compression=compression)
                    except RuntimeError:  # A future needs a thread, which Python 3.12 does not start during exit.
                        self._abandon_channels()
                        return stub(request, began + timeout - now, metadata, compression=compression)
                    copies[future] = now
                    future.add_done_callback(finished.put)
                try:
                    first = finished.get(timeout=_hedging.MIN_DELAY)
                except queue.Empty:
                    if now - began >= WARN_AFTER:
                        self.warn(f"Waiting to {what}", f"{gateway.address} has not responded for {WARN_AFTER:g} s")
                    continue
                response: Response = first.result()
                gateway.note_response()
                self.hedging.note_latency(time.monotonic() - copies[first])
                if first is not next(iter(copies)):
                    self.hedging.activate()
                return response
        except ValueError:
            if self.closed.is_set():
                raise ClosedError() from None
            raise
        except grpc.FutureCancelledError:
            raise ClosedError() from None
        except grpc.RpcError as failure:
            if failure.code() is grpc.StatusCode.DEADLINE_EXCEEDED and timeout >= self.request_timeout:
                self.hedging.activate()
                if len(copies) > 2:
                    self.hedging.note_all_copies_late()
            raise self.translate(failure, gateway, started, stream=False) from None
        finally:
            for copy in copies:
                copy.cancel()

    def retrying(
        self,
        what: str,
        timeout: float,
        operation: Callable[[], Result],
        final: Callable[[BarnabasError], bool] = lambda error: False,
    ) -> Result:
        """Repeats the operation after retriable errors, for at most `timeout` seconds."""
        backoff = Backoff(self, what)
        deadline = time.monotonic() + timeout
        while True:
            token = _deadline.set(deadline)
            try:
                return operation()
            except BarnabasError as error:
                if not error.retriable or final(error):
                    raise in_context(f"Cannot {what}", error) from None
                delay = backoff.next_delay(error)
                if time.monotonic() + delay >= deadline:
                    raise in_context(f"Cannot {what} within {timeout:g} s", error) from None
            finally:
                _deadline.reset(token)
            self.closed.wait(delay)

    def warn(self, subject: str, reason: object, kind: str = "") -> None:
        """Logs a warning, at most once a minute for each subject and kind."""
        now = time.monotonic()
        recent = {key: at for key, at in self._warned_at.copy().items() if now - at < _WARN_INTERVAL}
        if subject + kind not in recent:
            self._warned_at = {**recent, subject + kind: now}
            log.warning("%s: %s", subject, reason)


class Backoff:
    """The pauses between the attempts of one operation, and a warning if it keeps failing."""

    def __init__(self, connection: Connection, what: str) -> None:
        self._connection = connection
        self.what = what
        self._silences = 0
        self._silent_at = 0.0
        self.reset()

    def reset(self) -> None:
        self.failures = 0
        self._delay = 0.02
        self._failing_since: float | None = None

    def note_silence(self) -> None:
        self._silences, self._silent_at = self.silence_factor().bit_length(), time.monotonic()

    def silence_factor(self) -> int:
        """Doubles while streams keep falling silent, because one large message on a slow link looks like silence."""
        return 1 << min(self._silences, 4) if time.monotonic() - self._silent_at < 120 else 1

    def next_delay(self, error: BarnabasError) -> float:
        now = time.monotonic()
        self.failures += 1
        if self._failing_since is None:
            self._failing_since = now
        log.debug("Retrying to %s: %s", self.what, error)
        if now - self._failing_since >= WARN_AFTER:
            self._connection.warn(f"Waiting to {self.what}", error, error.code)
        delay, self._delay = self._delay, min(1.0, self._delay * 2)
        if error.code == "REQUEST_TIMED_OUT":
            delay += self._connection.hedging.note_timeout()
        return delay * random.uniform(0.8, 1.2)
