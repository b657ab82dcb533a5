"""Batches, manual commits, seeks, filters, and the ways in which a loop, a callback or a handler can fail."""

import asyncio
import threading
from collections.abc import Iterator
from typing import Any

import pytest
from conftest import TIMEOUT, until

import barnabas
from barnabas import Client, Consumer, Filter, Record, TopicPartition, aio
from barnabas.testing import Node


def fill(client: Client, topic: str, count: int, partitions: int = 1) -> None:
    client.admin.create_topic(topic, partitions)
    with client.producer() as producer:
        for n in range(count):
            headers = {"parity": "odd"} if n % 2 else None
            producer.send(topic, str(n), key=f"k{n}", headers=headers, partition=n % partitions)


def join(client: Client, topic: str, **options: Any) -> Consumer:
    return client.consume(topic, group=topic, start="earliest", **options)


def take(consumer: Consumer, count: int = 1) -> list[Record]:
    records = [consumer.poll(TIMEOUT) for _ in range(count)]
    assert None not in records
    return [one for one in records if one is not None]


def offsets(records: list[Record]) -> list[int]:
    return [one.offset for one in records]


def lag(client: Client, topic: str) -> int:
    return client.admin.group_lag(topic).total


def test_a_second_loop_repeats_the_record_that_failed(barnabas_client: Client, topic: str) -> None:
    fill(barnabas_client, topic, 5)
    with join(barnabas_client, topic) as consumer:
        with pytest.raises(OSError):
            for record in consumer:
                if record.offset == 2:
                    raise OSError
        assert next(iter(consumer)).offset == 2
        assert offsets(take(consumer, 2)) == [2, 3]


def test_a_commit_in_on_revoked_does_not_cover_the_record_that_failed(barnabas_client: Client, topic: str) -> None:
    fill(barnabas_client, topic, 5)
    consumer: Consumer = join(barnabas_client, topic, on_revoked=lambda _: consumer.commit())
    with pytest.raises(OSError), consumer:
        for record in consumer:
            if record.offset == 2:
                raise OSError
    assert lag(barnabas_client, topic) == 3


def test_a_batch_is_committed_only_after_it_is_processed(barnabas_client: Client, topic: str) -> None:
    fill(barnabas_client, topic, 6_000)  # More than the stream's credit.
    with join(barnabas_client, topic) as consumer:
        assert offsets(next(consumer.batches(5_500, TIMEOUT))) == list(range(5_500))
        batches = consumer.batches(5_999, TIMEOUT)
        assert offsets(next(batches)) == list(range(5_999))
    assert lag(barnabas_client, topic) == 6_000
    with join(barnabas_client, topic) as consumer:
        for batch in consumer.batches(5_999, 0.1):
            if batch[-1].offset == 5_999:
                consumer.stop()
    assert lag(barnabas_client, topic) == 0


def test_batches_of_a_bounded_read_have_every_record(barnabas_client: Client, topic: str) -> None:
    fill(barnabas_client, topic, 25)
    assert [len(one) for one in barnabas_client.consume(topic, stop_at_end=True).batches(10, TIMEOUT)] == [10, 10, 5]


def test_without_auto_commit_only_the_given_record_is_committed(barnabas_client: Client, topic: str) -> None:
    fill(barnabas_client, topic, 10)
    with join(barnabas_client, topic, auto_commit=False) as consumer:
        records = take(consumer, 8)
        consumer.commit(records=records[3])
        consumer.commit(records=records[1])
        assert next(iter(consumer)).offset == 8
        assert next(iter(consumer)).offset == 4  # The loop before it has ended without a commit.
    assert lag(barnabas_client, topic) == 6


def test_pause_resume_and_seek(barnabas_client: Client, topic: str) -> None:
    fill(barnabas_client, topic, 10, partitions=2)
    first = TopicPartition(topic, 0)
    consumer: Consumer = join(barnabas_client, topic, on_assigned=lambda new: consumer.pause({first} & set(new)))
    with consumer:
        assert [one.partition for one in take(consumer, 5)] == [1] * 5
        until(lambda: consumer.poll(0) is None and consumer.paused == [first])
        consumer.resume()
        assert [one.text for one in take(consumer, 3)] == ["0", "2", "4"]
        consumer.commit()
        consumer.seek(first, "earliest")
        assert offsets(take(consumer, 2)) == [0, 1]
        consumer.seek(first, 1)
    assert lag(barnabas_client, topic) == 4


@pytest.mark.parametrize(
    ("wanted", "expected"),
    [
        (Filter(key="k1"), [1]),
        (Filter(key_prefix="k1"), [1, 10, 11]),
        (Filter(key_prefix="k1", headers={"parity": "odd"}), [1, 11]),
        (Filter(headers={"parity": True}), [1, 3, 5, 7, 9, 11]),
        (Filter(key="none"), []),
    ],
)
def test_a_filter_selects_records(barnabas_client: Client, topic: str, wanted: Filter, expected: list[int]) -> None:
    fill(barnabas_client, topic, 12)
    assert offsets(list(barnabas_client.consume(topic, stop_at_end=True, filter=wanted))) == expected
    with join(barnabas_client, topic, filter=wanted) as consumer:
        assert offsets(take(consumer, len(expected))) == expected
        until(lambda: consumer.poll(0) is None and consumer.assignment)
        until(lambda: consumer.poll(0) is None and consumer.commit() is None and lag(barnabas_client, topic) == 0)  # type: ignore[func-returns-value]


def test_a_bounded_read_that_is_stopped_raises(barnabas_node: Node, topic: str) -> None:
    with Client(barnabas_node.address) as client:
        fill(client, topic, 3)
        with pytest.raises(barnabas.IncompleteReadError):
            for _ in client.consume(topic, stop_at_end=True):
                client.stop()


def test_a_failing_callback_does_not_block_the_rebalance(barnabas_client: Client, topic: str) -> None:
    fill(barnabas_client, topic, 0, partitions=2)
    failures = [OSError()]

    def on_revoked(_: object) -> None:
        if failures:
            raise failures.pop()

    with join(barnabas_client, topic, on_revoked=on_revoked) as first:
        until(lambda: len(first.assignment) == 2)
        with join(barnabas_client, topic) as second:
            with pytest.raises(OSError):
                first.poll(TIMEOUT)
            until(lambda: second.assignment)


async def a_coroutine() -> None: ...


def a_generator() -> Iterator[None]:
    yield


@pytest.mark.parametrize("function", [a_coroutine, a_generator])
def test_a_handler_that_has_not_run_stops_the_worker(barnabas_client: Client, topic: str, function: Any) -> None:
    fill(barnabas_client, topic, 1)
    with pytest.raises(TypeError, match="The function returned"):
        barnabas_client.work(topic, lambda _: function(), retry_backoff=0).wait(TIMEOUT)
    delivered = threading.Event()
    with barnabas_client.work(topic, lambda _: delivered.set()):
        assert delivered.wait(TIMEOUT)


def test_asyncio_repeats_a_cancelled_batch(barnabas_node: Node, barnabas_client: Client, topic: str) -> None:
    fill(barnabas_client, topic, 4)

    async def main() -> None:
        async with (
            aio.Client(barnabas_node.address) as client,
            client.consume(topic, group=topic, start="earliest") as consumer,
        ):
            seen: asyncio.Queue[list[int]] = asyncio.Queue()

            async def hang() -> None:
                async for batch in consumer.batches(3, TIMEOUT):
                    seen.put_nowait(offsets(batch))
                    await asyncio.Event().wait()

            for _ in range(2):
                task = asyncio.create_task(hang())
                assert await seen.get() == [0, 1, 2]
                task.cancel()
                await asyncio.wait([task])

    asyncio.run(main())
    assert lag(barnabas_client, topic) == 4
