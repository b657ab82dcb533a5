"""The Python driver of the conformance suite. test/conformance/driver.ts describes its commands and events.

python conformance_driver.py blocking|asyncio
"""

import asyncio
import json
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from typing import Any
from unittest.mock import patch

from conformance_service import AsyncService, Service

import barnabas
from barnabas import Output, Record, TopicPartition, aio
from barnabas._lane import Lane

output = threading.Lock()


class Command:
    def __init__(self, line: bytes) -> None:
        self.fields = json.loads(line)
        self.stop: Callable[[], None] = lambda: None
        self.ended = asyncio.Event()

    def __getattr__(self, name: str) -> Any:
        return self.fields.get(name)

    def emit(self, event: str, **values: object) -> None:
        with output:
            print(json.dumps({"id": self.id, "event": event, **values}), flush=True)

    def client_options(self) -> dict[str, Any]:
        kind = {"PLAIN": barnabas.Plain, "SCRAM-SHA-512": barnabas.Scram}.get(self.mechanism)
        credentials = kind and kind(self.username, self.password)
        return {"tls": False, "credentials": credentials, "request_timeout": self.requestTimeoutMs / 1000}

    def records(self) -> Iterator[tuple[str, str]]:
        for n in range(self.first, self.first + self.count):
            yield f"k{n % self.keys}", f"{n}{' ' * self.padding}"

    def records_until_stopped(self) -> Iterator[tuple[str, str]]:
        stopped, n = threading.Event(), self.first
        self.stop = stopped.set
        while not stopped.is_set():
            yield f"k{n % self.keys}", str(n)
            n += 1
        self.emit("sent", total=n - self.first + self.count)
        self.fields.update(first=n, padding=0, intervalMs=0)
        yield from self.records()

    @contextmanager
    def reporting_requests(self) -> Iterator[None]:
        step, deliver = Lane._step, Lane._deliver

        def observed_step(lane: Lane) -> bool:
            if lane._stream is not None and lane._stream.sent_bytes:
                self.emit("pipeline", total=len(lane._in_flight))
            return step(lane)

        def observed_deliver(lane: Lane, request: Any) -> None:
            if request.correlation_id:
                self.emit("retried")
            deliver(lane, request)

        with patch.multiple(Lane, _step=observed_step, _deliver=observed_deliver):
            yield

    def consumer_options(self) -> dict[str, Any]:
        def report(event: str) -> Callable[[list[TopicPartition]], None]:
            return lambda partitions: self.emit(event, partitions=[one.partition for one in partitions])

        callbacks = {f"on_{event}": report(event) for event in ("assigned", "revoked", "lost") if self.group}
        wanted = None if self.keyPrefix is None else barnabas.Filter(key_prefix=self.keyPrefix)
        options = {"filter": wanted, "auto_commit": self.commitOn is None}
        return {"group": self.group, "start": "earliest", **options, **callbacks}

    def on_batch(self, batch: list[Record]) -> None:
        if any(int(record.text) == self.failOn for record in batch):
            raise RuntimeError("failed as requested")
        for record in batch:
            self.on_record(record)
        self.emit("batch", total=len(batch))

    def worker_options(self) -> dict[str, Any]:
        limits = {"concurrency": self.concurrency, "max_deliveries": self.deliveryLimit}
        return {"group": self.group, "lock_duration": self.lockMs / 1000, "retry_backoff": 0.05, **limits}

    def on_record(self, record: Record) -> None:
        self.emit("record", partition=record.partition, offset=record.offset, n=int(record.text))

    def begin_job(self, job: Record) -> None:
        self.emit("job", n=int(job.text), deliveryCount=job.delivery_count)

    def end_job(self, job: Record) -> None:
        if int(job.text) == self.failOn:
            raise RuntimeError("failed as requested")
        if int(job.text) == self.rejectOn:
            raise barnabas.Reject("rejected as requested")

    def reply(self, request: Record) -> str:
        self.begin_job(request)
        n = int(request.text)
        if n == 404:
            raise barnabas.Reject("no such item", code="NOT_FOUND")
        if n == 503:
            raise barnabas.Retry("try later", code="BUSY", delay=0.01)
        return " " * 2_000_000 if n == 413 else str(-n)

    def server_options(self) -> dict[str, Any]:
        controls = {"filter": barnabas.Filter(key_prefix=self.keyPrefix), "max_records_per_second": 1000}
        return {"retry_backoff": 600, "max_retry_backoff": 600, **(controls if self.keyPrefix else {})}

    def request_options(self) -> dict[str, Any]:
        return {"headers": self.headers, "timeout": self.timeoutMs / 1000, "require_worker": bool(self.requireWorker)}

    @contextmanager
    def appending(self) -> Iterator[dict[str, Any]]:
        records = [Output(self.topic, str(n), key=self.key) for n in self.numbers]
        try:
            yield {"records": records, "expected_last_offset": self.lastOffset, "expected_end_offset": self.endOffset}
        except barnabas.ConflictError as error:
            self.emit("conflict", offset=error.actual_offset)

    def copy(self, record: Record) -> Output:
        return Output(self.to, record.value, key=record.key)


def run_blocking(client: barnabas.Client, c: Command) -> None:
    def handle(job: Record) -> None:
        c.begin_job(job)
        time.sleep(c.delayMs / 1000)
        c.end_job(job)

    if c.op == "createTopic":
        client.admin.create_topic(c.topic, c.partitions, replication_factor=c.replicationFactor)
    elif c.op == "ping":
        client.ping(60)
    elif c.op == "lag":
        c.emit("lag", total=client.admin.group_lag(c.group).total)
    elif c.op == "produce":
        with client.producer(compression=c.compression or "none") as producer:
            for key, value in c.records():
                producer.send(c.topic, value, key=key)
                time.sleep(c.intervalMs / 1000)
    elif c.op == "stream":
        with c.reporting_requests(), client.producer(batch_bytes=c.batchBytes) as producer:
            for key, value in c.records_until_stopped():
                producer.send(c.topic, value, key=key)
                time.sleep(c.intervalMs / 1000)
    elif c.op == "consume":
        consumer = client.consume(c.topic or (), pattern=c.pattern, **c.consumer_options())
        c.stop = consumer.stop
        for record in consumer:
            time.sleep(c.delayMs / 1000)
            c.on_record(record)
            if int(record.text) == c.commitOn:
                consumer.commit(records=record)
    elif c.op == "serve":
        task = client.work(c.topic, c.reply, **c.server_options())
        c.stop = task.stop
        task.wait()
    elif c.op == "request":
        c.on_record(client.request(c.topic, str(c.n), **c.request_options()))
    elif c.op == "append":
        with c.appending() as arguments:
            c.emit("written", offset=(client.producer().append(**arguments))[-1].offset)
    elif c.op == "history":
        for record in client.history(c.topic, c.key):
            c.on_record(record)
    elif c.op == "batches":
        with client.consume(c.topic, **c.consumer_options()) as consumer:
            c.stop = consumer.stop
            for batch in consumer.batches(c.maxRecords, c.maxWaitMs / 1000):
                c.on_batch(batch)
    else:
        is_worker = c.op == "work"
        task = (
            client.work(c.topic, handle, **c.worker_options())
            if is_worker
            else client.transform(c.topic, c.copy, group=c.group)
        )
        c.stop = task.stop
        task.wait()


async def run_asyncio(client: aio.Client, c: Command) -> None:
    async def handle(job: Record) -> None:
        c.begin_job(job)
        await asyncio.sleep(c.delayMs / 1000)
        c.end_job(job)

    if c.op == "createTopic":
        await client.admin.create_topic(c.topic, c.partitions, replication_factor=c.replicationFactor)
    elif c.op == "ping":
        await client.ping(60)
    elif c.op == "lag":
        c.emit("lag", total=(await client.admin.group_lag(c.group)).total)
    elif c.op == "produce":
        async with client.producer(compression=c.compression or "none") as producer:
            for key, value in c.records():
                await producer.send(c.topic, value, key=key)
                await asyncio.sleep(c.intervalMs / 1000)
    elif c.op == "stream":
        with c.reporting_requests():
            async with client.producer(batch_bytes=c.batchBytes) as producer:
                for key, value in c.records_until_stopped():
                    await producer.send(c.topic, value, key=key)
                    await asyncio.sleep(c.intervalMs / 1000)
    elif c.op == "consume":
        consumer = client.consume(c.topic or (), pattern=c.pattern, **c.consumer_options())
        c.stop = consumer.stop
        async for record in consumer:
            await asyncio.sleep(c.delayMs / 1000)
            c.on_record(record)
            if int(record.text) == c.commitOn:
                await consumer.commit(records=record)
    elif c.op == "serve":
        task = client.work(c.topic, lambda request: asyncio.sleep(0, c.reply(request)), **c.server_options())
        c.stop = task.stop
        await task.wait()
    elif c.op == "request":
        c.on_record(await client.request(c.topic, str(c.n), **c.request_options()))
    elif c.op == "append":
        with c.appending() as arguments:
            c.emit("written", offset=(await client.producer().append(**arguments))[-1].offset)
    elif c.op == "history":
        async for record in client.history(c.topic, c.key):
            c.on_record(record)
    elif c.op == "batches":
        async with client.consume(c.topic, **c.consumer_options()) as consumer:
            c.stop = consumer.stop
            async for batch in consumer.batches(c.maxRecords, c.maxWaitMs / 1000):
                c.on_batch(batch)
    else:
        is_worker = c.op == "work"
        task = (
            client.work(c.topic, handle, **c.worker_options())
            if is_worker
            else client.transform(c.topic, c.copy, group=c.group)
        )
        c.stop = task.stop
        await task.wait()


async def main(interface: str) -> None:
    loop = asyncio.get_running_loop()
    loop.set_default_executor(ThreadPoolExecutor(256))
    lines = asyncio.StreamReader()
    transport, _ = await loop.connect_read_pipe(lambda: asyncio.StreamReaderProtocol(lines), sys.stdin)
    loop.add_signal_handler(signal.SIGTERM, transport.close)
    first = Command(await lines.readline())
    client = (aio.Client if interface == "asyncio" else barnabas.Client)(first.addresses, **first.client_options())
    first.emit("done")
    commands: dict[int, Command] = {}
    services: dict[int, Service] = {}

    async def run(c: Command) -> None:
        try:
            if c.op == "stop":
                commands[c.target].stop()
                await commands[c.target].ended.wait()
            elif c.op == "service":
                own = type(client)(first.addresses, **first.client_options())
                services[c.id] = (AsyncService if interface == "asyncio" else Service)(own, c)
                await services[c.id].run()
            elif c.op == "finish":
                services[c.target].outcomes[c.delivery].set_result(c.outcome)
            elif c.op == "commit":
                await services[c.target].call(services[c.target].commit)
            elif isinstance(client, aio.Client):
                await run_asyncio(client, c)
            else:
                await asyncio.to_thread(run_blocking, client, c)
            c.emit("done")
        except Exception as error:
            c.emit("failed", code=getattr(error, "code", "UNKNOWN"), message=repr(error))
        c.ended.set()

    tasks = []
    async for line in lines:
        command = Command(line)
        commands[command.id] = command
        tasks.append(asyncio.create_task(run(command)))
    client.stop()
    for service in services.values():
        service.stopped.set()
    await asyncio.gather(*tasks)
    await (client.close() if isinstance(client, aio.Client) else asyncio.to_thread(client.close))


if __name__ == "__main__":
    asyncio.run(main(sys.argv[1]))
