"""The asyncio interface against a real node."""

import asyncio

import pytest
from conftest import TIMEOUT

import barnabas
from barnabas import Output, Record, TopicPartition, aio
from barnabas.testing import Node


def test_an_asyncio_pipeline_transforms_and_processes_records(barnabas_node: Node, topic: str) -> None:
    async def main() -> None:
        jobs: asyncio.Queue[str] = asyncio.Queue()
        events = []

        async def upper(record: Record) -> Output:
            await asyncio.sleep(0)
            return Output(f"{topic}-jobs", record.text.upper())

        async def handle(job: Record) -> None:
            if job.delivery_count == 1 and job.text == "N3":
                raise ValueError("once")
            await jobs.put(job.text)

        async def on_revoked(partitions: list[TopicPartition]) -> None:
            events.append(("revoked", len(partitions)))

        async with aio.Client(barnabas_node.address, tls=False) as client:
            await client.admin.create_topic(topic, 1)
            producer = client.producer(buffer_bytes=200)
            deliveries = [await producer.send(topic, f"n{n}") for n in range(20)]
            assert [written.offset for written in await asyncio.gather(*deliveries)] == list(range(20))

            client.transform(topic, upper, group=f"{topic}-upper")
            client.work(f"{topic}-jobs", handle, retry_backoff=0)
            assert {await jobs.get() for _ in range(20)} == {f"N{n}" for n in range(20)}

            async for record in client.consume(
                topic,
                group=topic,
                start="earliest",
                on_assigned=lambda partitions: events.append(("assigned", len(partitions))),
                on_revoked=on_revoked,
            ):
                if record.text == "n14":
                    client.stop()
            await client.wait()
            assert events == [("assigned", 1), ("revoked", 1)]
            assert (await client.admin.group_lag(topic)).total == 5

    asyncio.run(asyncio.wait_for(main(), TIMEOUT))


def test_cancellation_commits_what_was_processed(barnabas_node: Node, topic: str) -> None:
    async def main() -> None:
        async with aio.Client(barnabas_node.address, tls=False) as client:
            await client.admin.create_topic(topic, 1)
            with pytest.raises(barnabas.AlreadyExistsError):
                await client.admin.create_topic(topic)
            for value in "abc":
                await client.producer().send_and_wait(topic, value)
            busy = asyncio.Event()

            async def loop() -> None:
                async with client.consume(topic, group=topic, start="earliest") as consumer:
                    async for record in consumer:
                        if record.text == "c":
                            busy.set()
                            await asyncio.Event().wait()

            task = asyncio.create_task(loop())
            await busy.wait()
            task.cancel()
            await asyncio.wait([task])
            lag = await client.admin.group_lag(topic)
            assert (lag.total, lag.members) == (1, 0)

    asyncio.run(asyncio.wait_for(main(), TIMEOUT))
