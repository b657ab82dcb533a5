"""Requests while the cluster is down, and replies that cannot be sent."""

import asyncio
import threading
import time

import pytest
from conftest import TIMEOUT, until

from barnabas import Client, Record, RequestFailedError, UnavailableError, aio
from barnabas.testing import Node

UNREACHABLE = "127.0.0.1:1"


def test_a_request_that_was_given_up_is_not_written_later(topic: str) -> None:
    with Node() as node, Client(node.address) as client:
        with client.work(topic, lambda request: request.text):
            assert client.request(topic, "before", timeout=TIMEOUT).text == "before"
        node.stop()
        for _ in range(3):
            with pytest.raises(UnavailableError):
                client.request(topic, "late", timeout=0.2)
        node.start()
        with client.work(topic, lambda request: request.text):
            assert client.request(topic, "after", timeout=TIMEOUT).text == "after"
        assert sorted(record.text for record in client.consume(topic, stop_at_end=True)) == ["after", "before"]


def test_cancelled_calls_leave_no_thread() -> None:
    async def main() -> None:
        async with aio.Client(UNREACHABLE) as client:
            calls = [client.request("jobs", "a", timeout=TIMEOUT, require_worker=True) for _ in range(50)]
            others = [client.admin.list_topics(timeout=TIMEOUT), client.ping(TIMEOUT)]
            with pytest.raises(asyncio.TimeoutError):
                await asyncio.wait_for(asyncio.gather(*calls, *others), 0.3)
            await asyncio.get_running_loop().shutdown_default_executor()
            until(lambda: not {one for one in threading.enumerate() if one.name.startswith("barnabas")} - before)

    before, began = set(threading.enumerate()), time.monotonic()
    asyncio.run(main())
    assert time.monotonic() - began < 25  # An idle reader would stay for 30 s.


def test_a_result_that_cannot_be_a_reply_fails_the_request(barnabas_client: Client, topic: str) -> None:
    runs: list[Record] = []

    def charge(request: Record) -> object:
        runs.append(request)
        return {"status": "approved"}

    with barnabas_client.work(topic, charge, retry_backoff=0), pytest.raises(RequestFailedError) as failure:
        barnabas_client.request(topic, "card", timeout=TIMEOUT)
    assert (failure.value.failure_code, len(runs)) == ("REPLY_NOT_SENT", 1)


def test_requests_continue_after_the_reply_topic_is_recreated(barnabas_client: Client, topic: str) -> None:
    with barnabas_client.work(topic, lambda request: request.text):
        for value in "abc":
            assert barnabas_client.request(topic, value, timeout=TIMEOUT).text == value
        barnabas_client.admin.delete_topic(f"{topic}.replies")
        barnabas_client.admin.create_topic(f"{topic}.replies", exist_ok=True)
        assert barnabas_client.request(topic, "d", timeout=TIMEOUT).text == "d"


def test_a_worker_that_is_closed_accepts_a_request_whose_reply_is_stuck(topic: str) -> None:
    runs: list[str | None] = []

    def charge(request: Record) -> str:
        runs.append(request.text)
        return "approved"

    with Node(config={"auto.create.topics.enable": "false"}) as node, Client(node.address) as client:
        for name in (topic, f"{topic}.dead"):
            client.admin.create_topic(name, 1)
        with client.producer() as producer:
            producer.send(topic, "first", key="card", headers={"barnabas.reply.to": "missing"})
        worker = client.work(topic, charge, retry_backoff=0)
        until(lambda: bool(runs))
        worker.close(4)
        with client.producer() as producer:
            producer.send(topic, "second", key="card")
        with client.work(topic, charge, retry_backoff=0):
            until(lambda: "second" in runs)
    assert runs == ["first", "second"]
