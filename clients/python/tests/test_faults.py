"""Failures that a scripted gateway can produce exactly."""

import logging
import queue
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import grpc
import pytest
from conftest import TIMEOUT, until

import barnabas
from barnabas import _connection
from barnabas.v1 import admin_service_pb2 as admin
from barnabas.v1 import authentication_service_pb2 as authentication
from barnabas.v1 import error_pb2 as errors
from barnabas.v1 import log_service_pb2 as logs

Reply = Callable[[logs.ProduceRequest, grpc.ServicerContext], logs.ProduceResponse]


def accept(request: logs.ProduceRequest, context: grpc.ServicerContext) -> logs.ProduceResponse:
    return logs.ProduceResponse(results=[logs.ProduceResult(base_offset=100)])


def reset(code: grpc.StatusCode) -> Reply:
    return lambda request, context: context.abort(code, "reset by a proxy")


class Gateway:
    """Answers Produce with the queued replies, and accepts once they are used up."""

    def __init__(self) -> None:
        self.requests: list[logs.ProduceRequest] = []
        self.replies: list[Reply] = []
        self.held = threading.Event()
        self.server = grpc.server(ThreadPoolExecutor(4))
        handler: Any = grpc.unary_unary_rpc_method_handler(
            self._produce, logs.ProduceRequest.FromString, logs.ProduceResponse.SerializeToString
        )
        service = grpc.method_handlers_generic_handler("barnabas.v1.LogService", {"Produce": handler})
        self.server.add_generic_rpc_handlers([service])
        self.address = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"
        self.server.start()

    def hold(self, request: logs.ProduceRequest, context: grpc.ServicerContext) -> logs.ProduceResponse:
        self.held.wait(TIMEOUT)
        return accept(request, context)

    def values(self) -> list[list[bytes]]:
        return [[record.value for record in request.entries[0].records.records] for request in self.requests]

    def _produce(self, request: logs.ProduceRequest, context: grpc.ServicerContext) -> logs.ProduceResponse:
        self.requests.append(request)
        return (self.replies.pop(0) if self.replies else accept)(request, context)


@pytest.fixture
def gateway() -> Iterator[Gateway]:
    gateway = Gateway()
    yield gateway
    gateway.held.set()
    gateway.server.stop(None).wait()


@pytest.fixture
def client(gateway: Gateway) -> Iterator[barnabas.Client]:
    with barnabas.Client(gateway.address, tls=False, request_timeout=TIMEOUT) as client:
        yield client


def test_a_retry_repeats_the_request_id(gateway: Gateway, client: barnabas.Client) -> None:
    codes = grpc.StatusCode
    gateway.replies = [reset(code) for code in (codes.UNAVAILABLE, codes.INTERNAL, codes.CANCELLED, codes.UNKNOWN)]
    producer = client.producer()
    assert producer.send("t", "a").result().offset == 100
    producer.send("t", "b").result()
    ids = [request.request_id for request in gateway.requests]
    assert ids[:5] == [ids[0]] * 5
    assert ids[5] not in ("", ids[0])


def test_a_gateway_that_ignores_the_codec_is_logged(client: barnabas.Client, caplog: pytest.LogCaptureFixture) -> None:
    client.producer(compression="zstd").send("t", "a").result()
    assert "compressed only in transit" in caplog.text


def test_only_the_failed_partition_is_retried_and_later_records_wait(gateway: Gateway, client: barnabas.Client) -> None:
    error = errors.Error(code=errors.ERROR_CODE_NOT_ENOUGH_REPLICAS, retriable=True)
    producer = client.producer()

    def partly(request: logs.ProduceRequest, context: grpc.ServicerContext) -> logs.ProduceResponse:
        producer.send("t", "later")
        written = logs.ProduceResult(partition=1, base_offset=7, record_indexes=[1])
        return logs.ProduceResponse(results=[logs.ProduceResult(error=error, record_indexes=[0, 2]), written])

    gateway.replies = [gateway.hold, partly]
    producer.send("t", "first")
    until(lambda: gateway.requests)
    deliveries = [producer.send("t", value) for value in "abc"]
    gateway.held.set()
    assert [delivery.result()[1:] for delivery in deliveries] == [(0, 100), (1, 7), (0, 101)]
    producer.flush()
    assert gateway.values() == [[b"first"], [b"a", b"b", b"c"], [b"a", b"c"], [b"later"]]
    assert gateway.requests[1].request_id == gateway.requests[2].request_id


def test_send_waits_while_the_buffer_is_full(gateway: Gateway, client: barnabas.Client) -> None:
    gateway.replies = [gateway.hold]
    producer = client.producer(buffer_bytes=1500)
    first = producer.send("t", bytes(1000))
    with ThreadPoolExecutor(1) as pool:
        first_was_done = pool.submit(lambda: (producer.send("t", bytes(1000)), first.done())[1])
        until(lambda: gateway.requests and first_was_done.running())
        gateway.held.set()
        assert first_was_done.result()
    with pytest.raises(barnabas.RecordTooLargeError, match="limit of 1500"):
        producer.send("t", bytes(2000))


def test_a_failure_is_reported_once(gateway: Gateway, client: barnabas.Client) -> None:
    gateway.replies = [reset(grpc.StatusCode.PERMISSION_DENIED)] * 2
    producer = client.producer()
    with pytest.raises(barnabas.AuthorizationError):
        producer.send("t", "seen").result()
    producer.flush()
    outcomes: queue.SimpleQueue[bool] = queue.SimpleQueue()
    producer.send("t", "unseen").add_done_callback(lambda delivery: outcomes.put(delivery.done()))
    with pytest.raises(barnabas.AuthorizationError, match="1 of the records sent failed"):
        producer.close()
    assert outcomes.get_nowait()
    with pytest.raises(barnabas.ClosedError):
        producer.send("t", "late")


def test_a_silent_gateway_is_skipped(gateway: Gateway) -> None:
    gateway.replies = [gateway.hold] * 4
    other = Gateway()
    with barnabas.Client([gateway.address, other.address], tls=False, request_timeout=0.5) as client:
        client._connection._current = 0
        client.producer().send("t", "a").result()
    other.server.stop(None).wait()
    assert other.values()[0] == [b"a"]


def test_waiting_is_logged_and_ends_at_the_timeout(
    gateway: Gateway, client: barnabas.Client, caplog: pytest.LogCaptureFixture, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(_connection, "WARN_AFTER", 0.01)
    gateway.server.stop(None).wait()
    with caplog.at_level(logging.WARNING, "barnabas"), pytest.raises(barnabas.UnavailableError, match="within 1 s"):
        client.producer(delivery_timeout=1).send("t", "a").result()
    assert f'Waiting to produce to topic "t": {gateway.address}' in caplog.text


@pytest.mark.parametrize(
    ("call", "error", "text"),
    [
        (lambda c: barnabas.Client("localhost"), ValueError, "host:port"),
        (lambda c: barnabas.Client("http://localhost:7600"), ValueError, "host:port"),
        (lambda c: c.producer().send("t", {"a": 1}), TypeError, "not dict"),
        (lambda c: c.producer().send("t", "a", partition=-1), ValueError, "partition -1"),
        (lambda c: c.producer(delivery_timeout=600), ValueError, "at most 540"),
        (lambda c: c.consume("t", start="first"), ValueError, "'first'"),
        (lambda c: c.consume("t", group="g", start=5), ValueError, "In a group"),
        (lambda c: c.consume(["a", "b"]), ValueError, "require group"),
        (lambda c: c.work("t", print, concurrency=0), ValueError, "concurrency"),
        (lambda c: c.work("t", barnabas.aio.Client.wait), TypeError, "barnabas.aio"),
    ],
)
def test_invalid_arguments(client: barnabas.Client, call: Callable[[Any], object], error: Any, text: str) -> None:
    with pytest.raises(error, match=text):
        call(client)


def test_scram_repeats_only_the_failed_step() -> None:
    states: list[str] = []

    def exchange(request: authentication.AuthenticateRequest) -> authentication.AuthenticateResponse:
        states.append(request.state)
        if len(states) == 2:
            raise barnabas.UnavailableError("REQUEST_TIMED_OUT", "the gateway is frozen", True)
        nonce = request.message.partition(",r=")[2]
        return authentication.AuthenticateResponse(message=f"r={nonce},s=c2FsdA==,i=4096", state="second")

    with pytest.raises(barnabas.AuthenticationError, match="signature"):
        barnabas.Scram("ann", "secret")._authorization(exchange)
    assert states == ["", "second", "second"]


def test_admin_retries_share_a_request_id(gateway: Gateway, client: barnabas.Client) -> None:
    ids: list[str | bytes] = []

    def create(request: bytes, context: grpc.ServicerContext) -> bytes:
        ids.extend(value for key, value in context.invocation_metadata() if key == "barnabas-request-id")
        if len(ids) == 1:
            context.abort(grpc.StatusCode.UNAVAILABLE, "the response was lost")
        response = admin.CreateTopicsResponse()
        response.results.add().error.code = errors.ERROR_CODE_TOPIC_ALREADY_EXISTS
        return response.SerializeToString()

    handler: Any = grpc.unary_unary_rpc_method_handler(create)
    service = grpc.method_handlers_generic_handler("barnabas.v1.AdminService", {"CreateTopics": handler})
    gateway.server.add_generic_rpc_handlers([service])
    for _ in range(2):
        with pytest.raises(barnabas.AlreadyExistsError):
            client.admin.create_topic("t")
    assert ids[0] == ids[1] != ids[2]


def test_a_silent_channel_is_replaced_and_closed_after_its_calls(gateway: Gateway, client: barnabas.Client) -> None:
    gateway.replies = [gateway.hold]
    connection = client._connection
    produce = _connection.Method("LogService/Produce", logs.ProduceResponse)
    old = connection.gateway()
    old.heard_at = float("inf")
    connection.avoid(old)
    assert connection.gateway() is old
    with ThreadPoolExecutor(1) as pool:
        slow = pool.submit(connection.attempt, produce, logs.ProduceRequest(), "produce")
        until(lambda: gateway.requests)
        old.heard_at = float("-inf")
        connection.avoid(old)
        channel: Any = old.channel
        del old
        assert connection.gateway().channel is not channel
        gateway.held.set()
        assert slow.result().results[0].base_offset == 100
    until(lambda: connection.gateway() and not connection._retired)
    with pytest.raises(ValueError, match="closed channel"):
        channel.unary_unary(produce.path)(b"")
