"""The `service` command of the conformance driver: a consumer whose handlers wait for the scenario's instructions."""

import asyncio
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from functools import partial
from typing import Any

import barnabas
from barnabas import Record, TopicPartition, aio


class RequestedError(Exception):
    pass


class Service:
    def __init__(self, client: Any, command: Any) -> None:
        self.client, self.c = client, command
        self.outcomes: list[Future[str]] = []
        self.lock = threading.Lock()
        self.stopped = asyncio.Event()

    async def run(self) -> None:
        c = self.c
        if c.style == "queue":
            retries = {"max_deliveries": 1000, "retry_backoff": 0.01, "max_retry_backoff": 0.01}
            read = self.client.work(c.topic, self.handle, concurrency=c.limit, **retries).wait
        else:
            read = self.consume
            self.consumer = self.client.consume(
                c.topic,
                group=c.topic,
                start="earliest",
                auto_commit=c.autoCommit,
                commit_interval=0.05,
                filter=c.keyPrefix and barnabas.Filter(key_prefix=c.keyPrefix),
                **{f"on_{event}": partial(self.report, event) for event in ("assigned", "revoked", "lost")},
            )
        c.stop = self.stopped.set
        c.emit("started")
        await asyncio.gather(self.call(read), self.close_when_stopped())

    async def close_when_stopped(self) -> None:
        await self.stopped.wait()
        self.c.emit("closing")
        await self.call(self.client.close)
        self.c.emit("closed")

    def deliver(self, records: tuple[Record, ...]) -> Future[str]:
        with self.lock:
            self.outcomes.append(Future())
            self.c.emit("delivered", delivery=len(self.outcomes) - 1, numbers=[int(one.text) for one in records])
            return self.outcomes[-1]

    @contextmanager
    def committing(self) -> Iterator[None]:
        try:
            yield
        except barnabas.BarnabasError as error:
            self.c.emit("commitFailed", code=error.code, message=str(error))

    # The blocking interface. AsyncService overrides these methods.

    def call(self, function: Any) -> Any:
        return asyncio.to_thread(function)

    def commit(self) -> Any:
        with self.committing():
            self.consumer.commit()

    def report(self, event: str, partitions: list[TopicPartition]) -> Any:
        if self.c.commitInCallbacks:
            self.commit()
        self.c.emit(event, partitions=[one.partition for one in partitions])

    def handle(self, *records: Record) -> Any:
        outcome = self.deliver(records).result()
        if outcome == "fail":
            raise RequestedError("failed as requested")
        if outcome == "commit":
            self.commit()
        if outcome == "send":
            self.client.producer().send(f"{self.c.topic}.out", "sent")

    def consume(self) -> Any:
        c = self.c
        with suppress(barnabas.ClosedError), self.consumer as consumer:
            while not self.stopped.is_set():
                try:
                    if c.style == "records":
                        for record in consumer:
                            self.handle(record)
                    elif c.style == "batches":
                        for batch in consumer.batches(c.limit, c.maxWaitMs / 1000):
                            self.handle(*batch)
                    elif c.style == "run":
                        consumer.run(self.handle, concurrency=c.limit)
                    elif record := consumer.poll(1):
                        self.handle(record)
                except RequestedError:
                    if c.commitAfterFailure:
                        self.commit()
                    c.emit("interrupted")


class AsyncService(Service):
    client: aio.Client

    def call(self, function: Any) -> Any:
        return function()

    async def commit(self) -> None:
        with self.committing():
            await self.consumer.commit()

    async def report(self, event: str, partitions: list[TopicPartition]) -> None:
        if self.c.commitInCallbacks:
            await self.commit()
        self.c.emit(event, partitions=[one.partition for one in partitions])

    async def handle(self, *records: Record) -> None:
        outcome = await asyncio.wrap_future(self.deliver(records))
        if outcome == "fail":
            raise RequestedError("failed as requested")
        if outcome == "commit":
            await self.commit()
        if outcome == "send":
            await self.client.producer().send(f"{self.c.topic}.out", "sent")

    async def consume(self) -> None:
        c = self.c
        async with self.consumer as consumer:
            while not self.stopped.is_set():
                try:
                    if c.style == "records":
                        async for record in consumer:
                            await self.handle(record)
                    elif c.style == "batches":
                        async for batch in consumer.batches(c.limit, c.maxWaitMs / 1000):
                            await self.handle(*batch)
                    elif c.style == "run":
                        await consumer.run(self.handle, concurrency=c.limit)
                    elif record := await consumer.poll(1):
                        await self.handle(record)
                except RequestedError:
                    if c.commitAfterFailure:
                        await self.commit()
                    c.emit("interrupted")
