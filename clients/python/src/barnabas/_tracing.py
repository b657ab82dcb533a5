"""Send and process spans that follow OpenTelemetry's messaging conventions, and the context in record headers.

Without opentelemetry-api nothing happens. Without a tracer provider, only the context is passed on.
"""

from __future__ import annotations

import threading
from collections.abc import Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, nullcontext
from typing import TYPE_CHECKING, Protocol

try:
    from opentelemetry import context, propagate, trace

    ENABLED = True
except ImportError:
    ENABLED = False

if TYPE_CHECKING:
    from opentelemetry.context import Context
    from opentelemetry.trace import Span, Tracer

_MAX_LINKS = 128
_NOTHING = nullcontext()
_tracer: Tracer | None = None


class _Position(Protocol):
    @property
    def partition(self) -> int: ...

    @property
    def offset(self) -> int: ...


class _Record(_Position, Protocol):
    @property
    def topic(self) -> str: ...

    @property
    def headers(self) -> Sequence[tuple[str, bytes | None]]: ...


def tracer() -> Tracer | None:
    """Returns None until the program has set a tracer provider, which it can do only once."""
    global _tracer
    if _tracer is None and ENABLED and not isinstance(trace.get_tracer_provider(), trace.ProxyTracerProvider):
        _tracer = trace.get_tracer("barnabas")
    return _tracer


def current_headers(span: Span | None = None) -> dict[str, str]:
    carrier: dict[str, str] = {}
    if span is not None:
        propagate.inject(carrier, trace.set_span_in_context(span))
    elif ENABLED and context.get_current():
        propagate.inject(carrier)
    return carrier


def extract(headers: Sequence[tuple[str, bytes | None]]) -> Context | None:
    if not ENABLED:
        return None
    return propagate.extract({name: value.decode(errors="replace") for name, value in headers if value is not None})


def _attributes(operation: str, topic: str | None) -> dict[str, str | int]:
    return {
        "messaging.system": "barnabas",
        "messaging.operation.name": operation,
        "messaging.operation.type": operation,
        **({} if topic is None else {"messaging.destination.name": topic}),
    }


def _place(record: _Position) -> dict[str, str | int]:
    return {"messaging.destination.partition.id": str(record.partition), "messaging.kafka.offset": record.offset}


def _mark_failed(span: Span, error: BaseException) -> None:
    span.set_attribute("error.type", str(getattr(error, "code", type(error).__qualname__)))
    span.set_status(trace.Status(trace.StatusCode.ERROR, str(error)))


def begin_send(topic: str) -> Span | None:
    if (active := tracer()) is None:
        return None
    return active.start_span(f"send {topic}", kind=trace.SpanKind.PRODUCER, attributes=_attributes("send", topic))


def end_send(span: Span | None, outcome: _Position | BaseException | None) -> None:
    if span is None:
        return
    if isinstance(outcome, BaseException):
        _mark_failed(span, outcome)
    elif outcome is not None:
        span.set_attributes(_place(outcome))
    span.end()


def _begin_process(active: Tracer, records: Sequence[_Record], group: str | None) -> tuple[Span, Context]:
    """One record's span is a child of its producer's. A batch's span has links to the producers instead."""
    first = records[0]
    topic = first.topic if all(one.topic == first.topic for one in records) else None
    origins = [extract(one.headers) or context.Context() for one in records[:_MAX_LINKS]]
    producers = [trace.get_current_span(origin).get_span_context() for origin in origins]
    attributes = _attributes("process", topic)
    attributes.update(_place(first) if len(records) == 1 else {"messaging.batch.message_count": len(records)})
    if group is not None:
        attributes["messaging.consumer.group.name"] = group
    parent = origins[0] if len(records) == 1 else context.Context()
    links = [trace.Link(one) for one in producers if one.is_valid]
    span = active.start_span(f"process {topic or ''}".strip(), parent, trace.SpanKind.CONSUMER, attributes, links)
    return span, trace.set_span_in_context(span, parent)


def in_handler(record: _Record, group: str) -> AbstractContextManager[None]:
    """Runs a handler in a process span, or without a tracer provider, in the producer's context."""
    return _processing([record], group, True) if tracer() or (ENABLED and record.headers) else _NOTHING


def in_loop(item: _Record | Sequence[_Record], group: str | None, *, current: bool) -> AbstractContextManager[None]:
    """The span for the body of a loop. An asynchronous generator cannot make it `current`, as it may end elsewhere."""
    return _NOTHING if tracer() is None else _processing(item if isinstance(item, Sequence) else [item], group, current)


@contextmanager
def _processing(records: Sequence[_Record], group: str | None, current: bool) -> Iterator[None]:
    active = tracer()
    span, inner = (None, extract(records[0].headers)) if active is None else _begin_process(active, records, group)
    token, thread = context.attach(inner) if current and inner else None, threading.get_ident()
    try:
        yield
    except Exception as error:
        if span is not None:
            _mark_failed(span, error)
        raise
    finally:
        if token is not None and threading.get_ident() == thread:
            context.detach(token)
        if span is not None:
            span.end()
