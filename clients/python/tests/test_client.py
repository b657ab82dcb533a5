"""The blocking interface against a real node."""

import itertools
import subprocess
import sys
import threading
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor

import pytest
from conftest import TIMEOUT, until
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider

import barnabas
from barnabas import Client, Output, Record, _member, _producer, _queue, _transform
from barnabas.testing import Node


@pytest.fixture
def client(barnabas_client: Client, topic: str) -> Client:
    for name, partitions in ((topic, 2), (f"{topic}-out", 1)):
        barnabas_client.admin.create_topic(name, partitions)
    return barnabas_client


def fill(client: Client, topic: str, values: Iterable[object], partition: int | None = None) -> None:
    with client.producer() as producer:
        for value in values:
            producer.send(topic, str(value), key=str(value), partition=partition)


def read(client: Client, topic: str) -> list[Record]:
    return list(client.consume(topic, stop_at_end=True))


def test_admin_manages_topics(barnabas_client: Client, topic: str) -> None:
    admin = barnabas_client.admin
    admin.create_topic(topic, 3, configs={"retention.ms": 60_000_000})
    admin.create_topic(topic, exist_ok=True)
    with pytest.raises(barnabas.AlreadyExistsError):
        admin.create_topic(topic)
    with pytest.raises(barnabas.InvalidRequestError, match="Cannot create topic"):
        admin.create_topic("no spaces")
    described = admin.describe_topic(topic)
    assert (len(described.partitions), described.configs["retention.ms"]) == (3, "60000000")
    assert topic in admin.list_topics()
    admin.delete_topic(topic)
    admin.delete_topic(topic, missing_ok=True)
    for call in (admin.describe_topic, admin.delete_topic, admin.group_lag):
        with pytest.raises(barnabas.NotFoundError):
            call(topic)


def test_batches_split_at_the_limit_on_headers(client: Client, topic: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_producer, "_MAX_BATCH_HEADERS", 4)
    producer = client.producer()
    # The lock keeps the sender from taking a batch before all records are buffered.
    with producer._core.monitor.lock:
        deliveries = [producer.send(topic, "v", partition=0, headers=[("a", "1"), ("b", "2")]) for _ in range(5)]
        assert [len(batch.records) for batch in producer._core._lanes[topic, 0].batches] == [2, 2, 1]
    assert [delivery.result().offset for delivery in deliveries] == list(range(5))


def test_records_arrive_unchanged(client: Client, topic: str) -> None:
    producer = client.producer()
    producer.send(topic, None, key=b"", partition=1, headers=[("a", "1"), ("a", None)], timestamp_ms=1_800_000_000_00)
    written = producer.send(topic, '{"é": 1}', partition=1).result()
    assert written == (topic, 1, 1)
    tombstone, text = read(client, topic)
    assert tombstone == Record(topic, 1, 0, 1_800_000_000_00, b"", None, [("a", b"1"), ("a", None)])
    assert (text.key, text.json()) == (None, {"é": 1})
    assert [one.offset for one in client.consume(topic, partitions=[1], start=1, stop_at_end=True)] == [1]


def test_a_record_that_is_too_large_fails_alone(barnabas_client: Client, topic: str) -> None:
    barnabas_client.admin.create_topic(topic, 1, configs={"max.message.bytes": 2000})
    producer = barnabas_client.producer()
    deliveries = [producer.send(topic, bytes(5000) if n == 50 else f"{n:0100}") for n in range(100)]
    with pytest.raises(barnabas.RecordTooLargeError):
        deliveries[50].result()
    producer.flush()
    assert [int(one.text) for one in read(barnabas_client, topic)] == [n for n in range(100) if n != 50]


def test_a_group_repeats_only_the_unfinished_record(client: Client, topic: str) -> None:
    fill(client, topic, range(10), partition=0)
    for record in client.consume(topic, group=topic, start="earliest"):
        if record.text == "3":
            break
    lag = client.admin.group_lag(topic)
    assert (lag.total, lag.members) == (7, 0)
    with client.consume(topic, group=topic) as consumer:
        assert [one.text for one in itertools.islice(consumer, 2)] == ["3", "4"]
        consumer.commit()
        assert client.admin.group_lag(topic).total == 5


def test_renewed_streams_deliver_no_duplicates(client: Client, topic: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_member, "RENEW_AFTER_BYTES", 1000)
    producer = client.producer()
    with client.consume(topic, group=topic, start="earliest") as consumer:
        for n in range(40):
            producer.send(topic, str(n))
            record = consumer.poll(TIMEOUT)
            assert record is not None and record.text == str(n)
        assert isinstance(consumer._source, _member.Member) and consumer._source._incarnation > 2


def test_a_stuck_consumer_gives_up_its_partitions(client: Client, topic: str) -> None:
    fill(client, topic, ["a"])
    lost: list[barnabas.TopicPartition] = []
    with client.consume(topic, group=topic, start="earliest", max_processing_time=1, on_lost=lost.extend) as consumer:
        first = consumer.poll(TIMEOUT)
        until(lambda: client.admin.group_lag(topic).members == 0)
        assert consumer.poll(TIMEOUT) == first
        assert {one.partition for one in lost} == {0, 1}


def test_close_from_another_thread_finishes_the_record(client: Client, topic: str) -> None:
    fill(client, topic, ["a"])
    consumer, busy = client.consume(topic, group=topic, start="earliest"), threading.Event()

    def loop() -> None:
        for _ in consumer:
            busy.set()
            until(lambda: consumer._source.stopping)

    with ThreadPoolExecutor(1) as pool:
        running = pool.submit(loop)
        assert busy.wait(TIMEOUT)
        consumer.close()
        running.result()
    assert client.admin.group_lag(topic).total == 0


def test_sigterm_commits_and_exit_flushes(client: Client, barnabas_node: Node, topic: str) -> None:
    fill(client, topic, range(5), partition=0)
    program = f"""
import os, signal, time, barnabas
client = barnabas.Client({barnabas_node.address!r}, tls=False)
for record in client.consume({topic!r}, group={topic!r}, start="earliest", commit_interval=600):
    if record.offset == 1:
        os.kill(os.getpid(), signal.SIGTERM)
        while not client._sessions[0].stopping:
            time.sleep(0.01)
client.producer().send({topic + "-out"!r}, "never flushed")
"""
    subprocess.run([sys.executable, "-c", program], check=True, timeout=TIMEOUT)
    lag = client.admin.group_lag(topic)
    assert (lag.total, lag.members) == (3, 0)
    assert [one.text for one in read(client, topic + "-out")] == ["never flushed"]


def test_a_worker_retries_and_writes_dead_letters(client: Client, topic: str) -> None:
    fill(client, topic, ["good", "flaky", "broken", "invalid"])
    calls = []

    def handle(job: Record) -> None:
        calls.append(job.text)
        if job.text == "invalid":
            raise barnabas.Reject("not an order")
        if job.text == "broken" or (job.text == "flaky" and job.delivery_count == 1):
            raise ValueError("it failed")

    with client.work(topic, handle, max_deliveries=3, retry_backoff=0):
        until(lambda: len(calls) == 7 and client.admin.group_lag(topic).total == 0)
        until(lambda: len(read(client, f"{topic}.dead")) == 2)
    assert sorted(calls) == ["broken"] * 3 + ["flaky"] * 2 + ["good", "invalid"]
    reasons = {one.text: one.header("__dlq.errors.message") or b"" for one in read(client, f"{topic}.dead")}
    assert b"not an order" in reasons["invalid"] and b"ValueError: it failed" in reasons["broken"]


def test_a_worker_keeps_its_limit_across_renewals(client: Client, topic: str, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_queue, "RENEW_AFTER_BYTES", 2000)
    fill(client, topic, range(120))
    slots, together = threading.Semaphore(3), threading.Barrier(3)
    done = []

    def handle(job: Record) -> None:
        assert slots.acquire(blocking=False)
        together.wait(TIMEOUT)
        slots.release()
        done.append((int(job.text), job.delivery_count))

    with client.work(topic, handle, concurrency=3):
        until(lambda: len(done) == 120)
    assert sorted(done) == [(n, 1) for n in range(120)]
    assert client.admin.group_lag(topic).total == 0


def test_a_delay_becomes_a_delivery_time(client: Client, topic: str) -> None:
    client.producer().send(topic, "later", delay=60).result()
    [record] = read(client, topic)
    assert int(record.header("barnabas.deliver.at.ms") or 0) == record.timestamp_ms + 60_000
    with client.transform(topic, lambda _: Output(f"{topic}-out", "", headers={"barnabas.delay.ms": "5"}), group=topic):
        until(lambda: read(client, f"{topic}-out"))
    assert read(client, f"{topic}-out")[0].header("barnabas.deliver.at.ms") is not None


def test_a_failed_transform_continues_without_duplicates(client: Client, topic: str) -> None:
    fill(client, topic, range(50))

    def double(record: Record) -> list[Output]:
        return [Output(f"{topic}-out", f"{record.text}{suffix}") for suffix in "ab"]

    client.transform(topic, lambda record: double(record) if 1 / (int(record.text) - 30) else None, group=topic)
    with pytest.raises(ZeroDivisionError):
        client.wait()
    with client.transform(topic, double, group=topic):
        until(lambda: len(read(client, f"{topic}-out")) >= 100)
    assert sorted(one.text for one in read(client, f"{topic}-out")) == sorted(
        f"{n}{s}" for n in range(50) for s in "ab"
    )
    assert client.admin.group_lag(topic).total == 0


def test_the_trace_context_follows_the_record(client: Client, topic: str) -> None:
    with TracerProvider().get_tracer("test").start_as_current_span("request") as span:
        client.producer().send(topic, "a").result()
    traces = [trace.get_current_span(read(client, topic)[0].trace_context).get_span_context().trace_id]
    client.transform(topic, lambda record: Output(f"{topic}-out", record.value), group=topic)
    client.work(f"{topic}-out", lambda job: traces.append(trace.get_current_span().get_span_context().trace_id))
    until(lambda: len(traces) == 2)
    assert traces == [span.get_span_context().trace_id] * 2


def test_a_missing_topic_is_reported(barnabas_client: Client, topic: str, caplog: pytest.LogCaptureFixture) -> None:
    with barnabas_client.consume(topic, group=topic, start="earliest") as consumer:
        with pytest.raises(barnabas.NotFoundError):
            read(barnabas_client, topic)
        until(lambda: f'Waiting to consume in group "{topic}"' in caplog.text)
        fill(barnabas_client, topic, ["a"])
        assert consumer.poll(TIMEOUT) is not None


def test_tasks_stop_while_the_cluster_is_down(monkeypatch: pytest.MonkeyPatch) -> None:
    for module in (_queue, _transform):
        monkeypatch.setattr(module, "LEAVE_TIMEOUT", 0.1)
    busy, down = threading.Event(), threading.Event()

    def handle(job: Record) -> None:
        busy.set()
        down.wait(TIMEOUT)

    with Node() as node, Client(node.address, tls=False) as client:
        fill(client, "jobs", ["a"])
        worker = client.work("jobs", handle)
        transform = client.transform("jobs", lambda record: Output("out", ""), group="copy")
        assert busy.wait(TIMEOUT) and client.consume("out", start="earliest").poll(TIMEOUT)
        node.stop()
        down.set()
        client.stop()
        assert worker.wait(TIMEOUT) and transform.wait(TIMEOUT)
