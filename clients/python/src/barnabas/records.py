"""The values that programs send and receive, and their conversion to and from messages."""

from __future__ import annotations

import contextlib
import json
from collections.abc import Iterable, Mapping
from dataclasses import KW_ONLY, dataclass
from datetime import datetime
from typing import TYPE_CHECKING, Any, Literal, NamedTuple, TypeAlias

from . import _tracing
from .errors import SerializationError
from .v1 import record_pb2

if TYPE_CHECKING:
    from opentelemetry.context import Context
    from opentelemetry.trace import Span

Data: TypeAlias = bytes | str | None
"""A key, value or header value. Text is encoded as UTF-8."""
Headers: TypeAlias = Mapping[str, Data] | Iterable[tuple[str, Data]]
Compression: TypeAlias = Literal["none", "gzip", "snappy", "lz4", "zstd"]
Start: TypeAlias = Literal["earliest", "latest"] | int | datetime
"""Where to start reading: an end of the log, an offset or a time."""


class TopicPartition(NamedTuple):
    topic: str
    partition: int


class RecordMetadata(NamedTuple):
    """Where a record was written."""

    topic: str
    partition: int
    offset: int


@dataclass(slots=True)
class Record:
    """A record that was read from a topic."""

    topic: str
    partition: int
    offset: int
    timestamp_ms: int
    key: bytes | None
    value: bytes | None
    """None is a tombstone."""
    headers: list[tuple[str, bytes | None]]
    delivery_count: int = 1
    """In a queue, the number of this delivery, from 1."""

    @property
    def text(self) -> str:
        """The value decoded as UTF-8. Empty for a tombstone."""
        return (self.value or b"").decode()

    def json(self) -> Any:
        """The value parsed as JSON, also if it is an object or array after a schema id. None for a tombstone."""
        value = self.value
        if value is None:
            return None
        if len(value) < 5 or value[0] != 0:
            return json.loads(value)
        # Without a schema id, only UTF-16 and UTF-32 start with a zero.
        for text in (value[5:], value) if value[5:].lstrip()[:1] in (b"{", b"[") else (value,):
            with contextlib.suppress(ValueError):
                return json.loads(text)
        raise SerializationError(
            f'The value at topic "{self.topic}", partition {self.partition}, offset {self.offset} has schema id'
            f" {int.from_bytes(value[1:5], 'big')} and is not a JSON object. Decode it with client.serde()"
        )

    def header(self, name: str) -> bytes | None:
        """The value of the last header with this name."""
        return next((value for key, value in reversed(self.headers) if key == name), None)

    @property
    def trace_context(self) -> Context | None:
        """The producer's OpenTelemetry context, or None if opentelemetry-api is not installed."""
        return _tracing.extract(self.headers)


@dataclass(slots=True)
class Output:
    """A record that a transform function returns, or that `Producer.append` writes."""

    topic: str
    value: Data
    _: KW_ONLY
    key: Data = None
    headers: Headers | None = None
    partition: int | None = None
    timestamp_ms: int | None = None


@dataclass(frozen=True, kw_only=True)
class Filter:
    """Selects records on the server. A record must meet all conditions."""

    key: bytes | str | None = None
    """The key must be exactly this."""
    key_prefix: bytes | str | None = None
    """The key must start with this."""
    headers: Mapping[str, bytes | str | Literal[True]] | None = None
    """The record must have each of these headers with the given value, or with any value if that is True."""

    def _message(self) -> record_pb2.RecordFilter:
        message = record_pb2.RecordFilter(key=_to_bytes("key", self.key), key_prefix=_to_bytes("key", self.key_prefix))
        for name, value in (self.headers or {}).items():
            if value is None:
                raise TypeError(f'The filter has None for header "{name}". Use True to accept any value.')
            message.headers.add(key=name, value=None if value is True else _to_bytes("header value", value))
        return message


def _to_bytes(what: str, data: Data) -> bytes | None:
    if data is None or isinstance(data, bytes):
        return data
    if isinstance(data, str):
        return data.encode()
    if isinstance(data, bytearray | memoryview):
        return bytes(data)
    raise TypeError(f"A record's {what} must be bytes, str or None, not {type(data).__name__}. Serialize it first.")


def encode(
    value: Data, key: Data, headers: Headers | None, timestamp_ms: int | None, span: Span | None = None
) -> record_pb2.Record:
    """Builds the message for a record, and adds the current trace context unless the headers have one."""
    record = record_pb2.Record(key=_to_bytes("key", key), value=_to_bytes("value", value), timestamp_ms=timestamp_ms)
    trace = _tracing.current_headers(span)
    if headers:
        for name, data in headers.items() if isinstance(headers, Mapping) else headers:
            record.headers.add(key=name, value=_to_bytes("header value", data))
            trace.pop(name, None)
    for name, text in trace.items():
        record.headers.add(key=name, value=text.encode())
    return record


def decode(topic: str, partition: int, record: record_pb2.ConsumedRecord) -> Record:
    key, value = record.key, record.value
    return Record(
        topic,
        partition,
        record.offset,
        record.timestamp_ms,
        key if key or record.HasField("key") else None,
        value if value or record.HasField("value") else None,
        [(one.key, one.value if one.HasField("value") else None) for one in record.headers],
    )
