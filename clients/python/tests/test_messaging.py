"""Request and reply, conditional appends, topic patterns and compression."""

import asyncio
from typing import Any

import pytest
from conftest import TIMEOUT
from test_consumers import fill, take

from barnabas import Client, ConflictError, Output, Record, RecordTooLargeError, UnavailableError, aio
from barnabas.testing import Node


def test_each_request_gets_its_own_reply(barnabas_node: Node, barnabas_client: Client, topic: str) -> None:
    async def main() -> list[Record]:
        async with aio.Client(barnabas_node.address) as client:

            async def forward(request: Record) -> bytes | None:
                return (await client.request(topic, request.value, headers=request.headers)).value

            client.work(f"{topic}-front", forward)
            return await asyncio.gather(*(client.request(f"{topic}-front", one) for one in "abcde"))

    with barnabas_client.work(topic, lambda request: request.text.upper()):
        assert barnabas_client.request(topic, "").value == b""
        assert [reply.text for reply in asyncio.run(main())] == list("ABCDE")
        with pytest.raises(RecordTooLargeError):
            barnabas_client.request(topic, bytes(2_000_000))
    with pytest.raises(UnavailableError, match="No reply"):
        barnabas_client.request(topic, "late", timeout=0.05)


def test_a_handler_can_request_and_reply_during_close(barnabas_node: Node, barnabas_client: Client, topic: str) -> None:
    async def main() -> Record:
        started = asyncio.Event()

        async def forward(request: Record) -> bytes | None:
            started.set()
            return (await client.request(topic, request.value)).value

        async with aio.Client(barnabas_node.address) as client:
            client.work(f"{topic}-front", forward)
            reply = asyncio.create_task(asyncio.to_thread(barnabas_client.request, f"{topic}-front", "a"))
            await asyncio.wait_for(started.wait(), TIMEOUT)
        return await reply

    with barnabas_client.work(topic, lambda request: request.text.upper()):
        assert asyncio.run(main()).text == "A"


def test_only_one_of_concurrent_appends_succeeds(barnabas_node: Node, barnabas_client: Client, topic: str) -> None:
    barnabas_client.admin.create_topic(topic, 2, configs={"key.index.enable": True})
    events = [Output(topic, value, key="ann") for value in "ab"]
    assert [one.offset for one in barnabas_client.producer().append(events, expected_last_offset=-1)] == [0, 1]

    async def main() -> None:
        async with aio.Client(barnabas_node.address) as client:
            appends = (client.producer().append(events, expected_last_offset=1) for _ in range(3))
            outcomes = await asyncio.gather(*appends, return_exceptions=True)
            conflicts = [(one.key, one.actual_offset) for one in outcomes if isinstance(one, ConflictError)]
            assert conflicts == [(b"ann", 3)] * 2
            assert [one.offset async for one in client.history(topic, "ann", start=2)] == [2, 3]

    asyncio.run(main())
    with pytest.raises(ConflictError) as conflict:
        barnabas_client.producer().append(events, expected_end_offset=3)
    assert (conflict.value.key, conflict.value.actual_offset) == (None, 4)
    barnabas_client.producer().append(events * 600, expected_end_offset=4)
    assert [one.offset for one in barnabas_client.history(topic, "ann")] == list(range(1_204))


def test_an_append_goes_to_the_partition_of_its_records(barnabas_client: Client, topic: str) -> None:
    barnabas_client.admin.create_topic(topic, 3, configs={"key.index.enable": True})
    producer, records = barnabas_client.producer(), [Output(topic, "", key="äbcdefghi"[:n]) for n in range(10)]
    for record in records:
        [written] = producer.append(record, expected_keys={"other": -1})
        assert written.partition == producer.send(topic, "", key=record.key).result().partition
    with pytest.raises(ValueError, match="one partition"):
        producer.append(records, expected_end_offset=0)
    with pytest.raises(ValueError, match="a partition or a key"):
        producer.append(Output(topic, ""), expected_end_offset=0)


def test_a_pattern_includes_new_topics(barnabas_client: Client, topic: str) -> None:
    fill(barnabas_client, f"{topic}-1", 1)
    fill(barnabas_client, f"{topic}-1x", 1)
    with barnabas_client.consume(pattern=rf"{topic}-\d", group=topic, start="earliest") as consumer:
        assert take(consumer)[0].topic == f"{topic}-1"
        fill(barnabas_client, f"{topic}-2", 1)
        assert take(consumer)[0].topic == f"{topic}-2"
        assert len(consumer.assignment) == 2


@pytest.mark.parametrize("codec", ["gzip", "snappy", "lz4", "zstd"])
def test_compressed_records_fit_a_limit_that_they_would_exceed(
    barnabas_client: Client, topic: str, codec: Any, caplog: pytest.LogCaptureFixture
) -> None:
    barnabas_client.admin.create_topic(topic, 1, configs={"max.message.bytes": 30_000})
    values = [bytes([n]) * 40_000 * n for n in range(1, 9)]
    with pytest.raises(RecordTooLargeError):
        barnabas_client.producer().send(topic, values[0]).result()
    with barnabas_client.producer(compression=codec) as producer:
        producer.append(Output(topic, values[0]), expected_end_offset=0)
        for value in values[1:]:  # The later ones use a stream.
            producer.send(topic, value).result()
    assert [one.value for one in barnabas_client.consume(topic, stop_at_end=True)] == values
    assert "only in transit" not in caplog.text
