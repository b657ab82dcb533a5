"""The producer's stream: when requests are sent, and how they are repeated after a failure."""

import queue
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any

import grpc
import pytest
from conftest import TIMEOUT, until

import barnabas
from barnabas._produce_stream import ProduceStream
from barnabas.v1 import error_pb2 as errors
from barnabas.v1 import log_service_pb2 as logs

RETRIABLE = errors.Error(code=errors.ERROR_CODE_NOT_ENOUGH_REPLICAS, retriable=True)
HOUR_MS = 3_600_000


def values(request: logs.ProduceRequest) -> list[bytes]:
    return [record.value for record in request.entries[0].records.records]


class Gateway:
    """Accepts all unary calls, and hands the requests of its first stream to the test."""

    def __init__(self) -> None:
        self.unary: list[logs.ProduceRequest] = []
        self.streamed: queue.SimpleQueue[logs.ProduceStreamRequest] = queue.SimpleQueue()
        self.replies: queue.SimpleQueue[logs.ProduceStreamResponse | grpc.StatusCode] = queue.SimpleQueue()
        self.stream_ended = threading.Event()
        self._first = threading.Lock()
        handlers: dict[str, Any] = {
            "Produce": grpc.unary_unary_rpc_method_handler(self._produce, logs.ProduceRequest.FromString),
            "ProduceStream": grpc.stream_stream_rpc_method_handler(self._stream, logs.ProduceStreamRequest.FromString),
        }
        service = grpc.method_handlers_generic_handler("barnabas.v1.LogService", handlers)
        self.server = grpc.server(ThreadPoolExecutor(4), [service])
        self.address = f"127.0.0.1:{self.server.add_insecure_port('127.0.0.1:0')}"
        self.server.start()

    def warm_up(self, producer: barnabas.Producer, write_time_ms: int = 0) -> barnabas.Producer:
        """Sends until the stream is in use. A long write time keeps small batches from being sent by age."""
        self.replies.put(logs.ProduceStreamResponse(request_ids_enabled=True))
        while self.streamed.empty():
            producer.flush()
            self.unary.clear()
            producer.send("t", "warm-up")
            until(lambda: self.unary or not self.streamed.empty())
        self.respond(self.take(), logs.ProduceResult(), write_time_ms=write_time_ms)
        producer.flush()
        return producer

    def take(self) -> logs.ProduceStreamRequest:
        return self.streamed.get(timeout=TIMEOUT)

    def respond(self, to: logs.ProduceStreamRequest, *results: logs.ProduceResult, write_time_ms: int = 0) -> None:
        response = logs.ProduceResponse(results=results)
        self.replies.put(
            logs.ProduceStreamResponse(correlation_id=to.correlation_id, response=response, write_time_ms=write_time_ms)
        )

    def _produce(self, request: logs.ProduceRequest, context: grpc.ServicerContext) -> bytes:
        if request not in self.unary:  # Hedged copies may follow a timeout.
            self.unary.append(request)
        return logs.ProduceResponse(results=[logs.ProduceResult(base_offset=100)]).SerializeToString()

    def _stream(self, requests: Iterator[logs.ProduceStreamRequest], context: grpc.ServicerContext) -> Iterator[bytes]:
        def read() -> None:
            with suppress(grpc.RpcError):
                for request in requests:
                    self.streamed.put(request)
            self.replies.put(grpc.StatusCode.OK)
            self.stream_ended.set()

        if self._first.acquire(blocking=False) and next(requests).enable_request_ids:
            threading.Thread(target=read, daemon=True).start()
            while not isinstance(reply := self.replies.get(), grpc.StatusCode):
                yield reply.SerializeToString()
            context.set_code(reply)


@pytest.fixture
def gateway() -> Iterator[Gateway]:
    gateway = Gateway()
    yield gateway
    gateway.server.stop(None).wait()


@pytest.fixture
def client(gateway: Gateway) -> Iterator[barnabas.Client]:
    with barnabas.Client(gateway.address, tls=False, request_timeout=3) as client:
        yield client


@pytest.mark.parametrize("failure", ["UNAVAILABLE", "UNAUTHENTICATED", "OK", "partition", "request", "silence"])
def test_pipelined_requests_are_repeated_in_order(gateway: Gateway, client: barnabas.Client, failure: str) -> None:
    producer = gateway.warm_up(client.producer(batch_bytes=1))
    for value in "abcde":
        producer.send("t", value)
    sent = [gateway.take() for _ in range(4)]
    if failure == "partition":
        gateway.respond(sent[0], logs.ProduceResult(error=RETRIABLE))
    elif failure == "request":
        gateway.replies.put(logs.ProduceStreamResponse(correlation_id=sent[1].correlation_id, error=RETRIABLE))
    elif failure != "silence":
        gateway.replies.put(grpc.StatusCode[failure])
    producer.flush()
    assert [values(request) for request in gateway.unary] == [[b"a"], [b"b"], [b"c"], [b"d"], [b"e"]]
    assert gateway.unary[:4] == [message.request for message in sent]
    assert gateway.streamed.empty()


def test_small_records_share_a_request_and_only_failed_ones_are_repeated(
    gateway: Gateway, client: barnabas.Client
) -> None:
    producer, batch = gateway.warm_up(client.producer(), HOUR_MS), [b"a", b"b", bytes(600_000)]
    producer.send("t", "lone")
    first = gateway.take()
    deliveries = [producer.send("t", value) for value in batch]
    second = gateway.take()
    assert values(second.request) == batch
    gateway.respond(first, logs.ProduceResult())
    written = logs.ProduceResult(base_offset=7, record_indexes=[0, 2])
    gateway.respond(second, logs.ProduceResult(error=RETRIABLE, record_indexes=[1]), written)
    assert [delivery.result().offset for delivery in deliveries] == [7, 100, 8]
    assert [(values(one), one.request_id) for one in gateway.unary] == [([b"b"], second.request.request_id)]


def test_a_throttled_stream_is_limited_only_by_the_delivery_timeout(gateway: Gateway, client: barnabas.Client) -> None:
    producer = gateway.warm_up(client.producer(batch_bytes=1, delivery_timeout=4))
    _, held = producer.send("t", "a"), producer.send("t", "b")
    first, _ = gateway.take(), gateway.take()
    throttled = logs.ProduceResponse(results=[logs.ProduceResult()], throttle_time_ms=HOUR_MS)
    gateway.replies.put(logs.ProduceStreamResponse(correlation_id=first.correlation_id, response=throttled))
    with pytest.raises(barnabas.BarnabasError, match="exceeded its quota"):
        held.result(TIMEOUT)
    assert gateway.unary == []


def test_close_gives_up_on_pipelined_requests(gateway: Gateway, client: barnabas.Client) -> None:
    producer = gateway.warm_up(client.producer())
    delivery = producer.send("t", "a")
    gateway.take()
    with pytest.raises(barnabas.UnavailableError):
        producer.close(0.01)
    with pytest.raises(barnabas.UnavailableError, match="before the producer was closed"):
        delivery.result(TIMEOUT)
    assert gateway.stream_ended.wait(TIMEOUT)


def test_an_older_server_gets_no_records_on_a_stream(gateway: Gateway, client: barnabas.Client) -> None:
    gateway.replies.put(logs.ProduceStreamResponse(error=errors.Error(code=errors.ERROR_CODE_INVALID_REQUEST)))
    producer = client.producer()
    until(lambda: producer.send("t", "a").result() and gateway.stream_ended.is_set())
    assert producer.send("t", "b").result().offset == 100
    assert gateway.streamed.empty()


def test_consecutive_requests_share_a_series(
    barnabas_client: barnabas.Client, topic: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    streamed: list[logs.ProduceRequest] = []
    sent: list[bytes] = []
    send = ProduceStream.send

    def observe(stream: ProduceStream, message: logs.ProduceStreamRequest) -> int:
        if message.HasField("request"):
            streamed.append(message.request)
        return send(stream, message)

    def send_next() -> bool:
        sent.append(b"%d" % len(sent))
        producer.send(topic, sent[-1]).result(TIMEOUT)
        return len(streamed) == 5

    monkeypatch.setattr(ProduceStream, "send", observe)
    barnabas_client.admin.create_topic(topic, 1)
    with barnabas_client.producer() as producer:
        until(send_next)
    assert len({request.series.id for request in streamed}) == 1
    # Only the first request has no series, so the unary calls before the stream count too.
    assert [request.series.number + 1 for request in streamed] == [int(values(request)[0]) for request in streamed]
    assert [record.value for record in barnabas_client.consume(topic, stop_at_end=True)] == sent
