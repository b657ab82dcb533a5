"""Whether a commit covers the last record, for each way in which a program can take it. These tests need no node."""

import asyncio
import contextlib
import itertools
import sqlite3
from collections.abc import AsyncGenerator, Callable, Generator
from typing import Any

import pytest

from barnabas._cursors import AsyncCursor, Cursor, Recipient


class Consumer:
    def __init__(self) -> None:
        self.recipient = Recipient()

    def __iter__(self) -> Any:
        return Cursor((number for number in itertools.count()), self.recipient)

    def __aiter__(self) -> Any:
        async def numbers() -> AsyncGenerator[int, None]:
            await asyncio.sleep(0)
            yield 0

        return AsyncCursor(numbers(), self.recipient)


def fail(*_: object) -> None:
    raise OSError


def ignore(*_: object) -> None:
    pass


def wrapped(items: Any) -> Generator[Any, None, None]:
    for item in items:
        yield str(item)


def delegated(items: Any) -> Generator[Any, None, None]:
    yield from items


def guarded(items: Any) -> Generator[Any, None, None]:
    with contextlib.nullcontext():
        for item in items:
            yield str(item)


Handler = Callable[[Any], object]
Adapter = Callable[[Any], Any]


def loop_with_break(consumer: Any, adapt: Adapter, handle: Handler) -> None:
    for item in adapt(consumer):
        handle(item)
        break


def loop_over_a_slice(consumer: Any, adapt: Adapter, handle: Handler) -> None:
    for item in itertools.islice(adapt(consumer), 2):
        handle(item)


def loop_over_a_variable(consumer: Any, adapt: Adapter, handle: Handler) -> None:
    items = adapt(consumer)
    for item in items:
        handle(item)
        return


def loop_with_closing(consumer: Any, adapt: Adapter, handle: Handler) -> None:
    with contextlib.closing(adapt(consumer)) as items:
        for item in items:
            handle(item)
            break


def next_of_a_variable(consumer: Any, adapt: Adapter, handle: Handler) -> None:
    items = adapt(consumer)
    handle(next(items))


def handler_in_a_generator(consumer: Any, adapt: Adapter, handle: Handler) -> None:
    list(itertools.islice((handle(item) for item in adapt(consumer)), 2))


@pytest.mark.parametrize("handle", [ignore, fail])
@pytest.mark.parametrize("adapt", [iter, wrapped, delegated, guarded, lambda items: wrapped(delegated(items))])
@pytest.mark.parametrize(
    "take",
    [
        loop_with_break,
        loop_over_a_slice,
        loop_over_a_variable,
        loop_with_closing,
        next_of_a_variable,
        handler_in_a_generator,
    ],
)
def test_a_commit_covers_the_last_record_unless_it_failed(take: Any, adapt: Adapter, handle: Handler) -> None:
    consumer = Consumer()
    with contextlib.suppress(OSError):
        take(consumer, adapt, handle)
    assert consumer.recipient.is_processing() == (handle is ignore)


def test_a_failure_that_the_function_of_the_loop_catches_is_not_committed() -> None:
    def take(items: Any) -> None:
        with contextlib.suppress(OSError):
            for item in items:
                fail(item)

    consumer = Consumer()
    take(wrapped(consumer))
    assert not consumer.recipient.is_processing()


def drain(items: Any, handle: Handler) -> None:
    for item in items:
        handle(item)


def caught_by_a_caller(consumer: Any) -> None:
    def safely(items: Any) -> None:
        try:
            drain(items, fail)
        except OSError as error:
            ignore(error)

    safely(itertools.islice(consumer, 2))


def caught_before_closing(consumer: Any) -> None:
    with contextlib.closing(wrapped(consumer)) as items:
        try:
            drain(items, fail)
        except OSError as error:
            ignore(error)


def caught_before_del(consumer: Any) -> None:
    items = wrapped(consumer)
    next(items)
    with contextlib.suppress(OSError):
        drain(items, fail)
    del items


def raised_by_a_built_in_function(consumer: Any) -> None:
    with contextlib.closing(sqlite3.connect(":memory:")) as database, contextlib.suppress(sqlite3.IntegrityError):
        database.execute("CREATE TABLE t (n CHECK (n > 0))")
        database.executemany("INSERT INTO t VALUES (?)", ((item,) for item in consumer))


def raised_in_map(consumer: Any) -> None:
    with contextlib.suppress(OSError):
        list(map(fail, wrapped(consumer)))


def closed_by_a_generator(consumer: Any) -> None:
    def pulled() -> Generator[Any, None, None]:
        with contextlib.closing(iter(consumer)) as items:
            while True:
                yield next(items)

    with contextlib.suppress(OSError):
        for item in pulled():
            fail(item)


@pytest.mark.parametrize(
    "take",
    [
        caught_by_a_caller,
        caught_before_closing,
        caught_before_del,
        raised_by_a_built_in_function,
        raised_in_map,
        closed_by_a_generator,
    ],
)
def test_a_commit_after_a_caught_failure_omits_the_record(take: Any) -> None:
    consumer = Consumer()
    take(consumer)
    assert not consumer.recipient.is_processing()
    assert consumer.recipient.should_warn()


def test_a_commit_within_the_try_block_covers_the_record() -> None:
    consumer = Consumer()
    with contextlib.suppress(OSError):
        ",".join(itertools.islice(wrapped(consumer), 2))
        assert consumer.recipient.is_processing()


def test_catching_the_end_of_the_records_hides_no_failure() -> None:
    def take(items: Any) -> Any:
        try:
            return next(items)
        except StopIteration:
            return None

    consumer = Consumer()
    take(wrapped(consumer))
    assert consumer.recipient.is_processing()


async def async_wrapped(items: Any) -> AsyncGenerator[Any, None]:
    async for item in items:
        yield item


async def anext_alone(consumer: Any, handle: Handler) -> None:
    handle(await anext(aiter(consumer)))


async def anext_with_a_timeout(consumer: Any, handle: Handler) -> None:
    handle(await asyncio.wait_for(anext(aiter(consumer)), 60))


async def anext_of_a_variable(consumer: Any, handle: Handler) -> None:
    items = aiter(consumer)
    handle(await anext(items))


async def loop_with_aclosing(consumer: Any, handle: Handler) -> None:
    async with contextlib.aclosing(aiter(consumer)) as items:
        async for item in items:
            handle(item)
            return


async def generator_with_aclosing(consumer: Any, handle: Handler) -> None:
    async with contextlib.aclosing(async_wrapped(consumer)) as items:
        async for item in items:
            handle(item)
            return


async def abandoned_generator(consumer: Any, handle: Handler) -> None:
    async for item in async_wrapped(consumer):
        handle(item)
        return


async def finish_abandoned_generators() -> None:
    await asyncio.sleep(0)
    await asyncio.gather(*asyncio.all_tasks() - {asyncio.current_task()})


@pytest.mark.parametrize("handle", [ignore, fail])
@pytest.mark.parametrize(
    "take",
    [
        anext_alone,
        anext_with_a_timeout,
        loop_with_aclosing,
        generator_with_aclosing,
        abandoned_generator,
    ],
)
def test_an_asynchronous_commit_covers_the_last_record_unless_it_failed(take: Any, handle: Handler) -> None:
    async def main() -> bool:
        consumer = Consumer()
        try:
            await take(consumer, handle)
            await finish_abandoned_generators()
            return consumer.recipient.is_processing()
        except OSError:
            # As with poll(), a record that anext has returned counts as processed once its exception is caught.
            if take in (anext_alone, anext_with_a_timeout):
                return consumer.recipient.is_processing()
        await finish_abandoned_generators()
        return consumer.recipient.is_processing()

    assert asyncio.run(main()) == (handle is ignore)


@pytest.mark.parametrize("handle", [ignore, fail])
def test_a_commit_after_anext_of_a_variable(handle: Handler) -> None:
    async def main() -> bool:
        consumer = Consumer()
        with contextlib.suppress(OSError):
            await anext_of_a_variable(consumer, handle)
        return consumer.recipient.is_processing()

    assert asyncio.run(main()) == (handle is ignore)


def test_the_record_of_a_failed_task_is_not_committed() -> None:
    async def main() -> bool:
        consumer = Consumer()
        await asyncio.gather(abandoned_generator(consumer, fail), return_exceptions=True)
        await finish_abandoned_generators()
        return consumer.recipient.is_processing()

    assert not asyncio.run(main())
