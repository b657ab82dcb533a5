"""Send and process spans, as the OpenTelemetry SDK records them."""

import pytest
from conftest import until
from opentelemetry import trace
from opentelemetry.sdk.trace import TracerProvider
from opentelemetry.sdk.trace.export import SimpleSpanProcessor
from opentelemetry.sdk.trace.export.in_memory_span_exporter import InMemorySpanExporter

from barnabas import Client, _tracing


def test_tracing_creates_spans(barnabas_client: Client, topic: str, monkeypatch: pytest.MonkeyPatch) -> None:
    provider, exporter = TracerProvider(), InMemorySpanExporter()
    provider.add_span_processor(SimpleSpanProcessor(exporter))
    monkeypatch.setattr(trace, "get_tracer_provider", lambda: provider)
    monkeypatch.setattr(_tracing, "_tracer", None)
    for _ in range(2):
        barnabas_client.producer().send(topic, "1", partition=0).result()
    current = [trace.get_current_span().get_span_context() for _ in barnabas_client.consume(topic, stop_at_end=True)]
    list(barnabas_client.consume(topic, stop_at_end=True).batches(2, 60))
    with barnabas_client.work(topic, lambda _: 1 / 0, concurrency=1):
        until(lambda: len(exporter.get_finished_spans()) >= 6)

    send, other, process, _, batch, job = exporter.get_finished_spans()[:6]
    assert (send.name, send.kind) == (f"send {topic}", trace.SpanKind.PRODUCER)
    assert (process.name, process.kind) == (f"process {topic}", trace.SpanKind.CONSUMER)
    assert process.parent is not None and process.parent.span_id == send.context.span_id
    assert current[0] == process.context
    assert dict(send.attributes or {}) == {
        "messaging.system": "barnabas",
        "messaging.operation.name": "send",
        "messaging.operation.type": "send",
        "messaging.destination.name": topic,
        "messaging.destination.partition.id": "0",
        "messaging.kafka.offset": 0,
    }
    assert [link.context.span_id for link in batch.links] == [send.context.span_id, other.context.span_id]
    assert (job.attributes or {})["error.type"] == "ZeroDivisionError"
