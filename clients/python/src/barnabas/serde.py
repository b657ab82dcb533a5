"""Typed keys and values in Confluent's wire format: a zero byte, the id of a registered schema, and the payload."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Generic, TypeAlias, TypeVar

from google.protobuf.message import Message

from ._avro_codec import AvroCodec
from ._codecs import Codec, Source
from ._connection import Connection, Method, Response
from ._json_codec import JsonCodec
from ._protobuf_codec import ProtobufCodec
from .errors import BarnabasError, SerializationError
from .records import Record
from .v1 import schema_service_pb2 as schemas

T = TypeVar("T")
AvroSchema: TypeAlias = str | Mapping[str, Any]
"""An Avro schema, as JSON text or parsed."""

_REGISTER = Method("SchemaService/RegisterSchema", schemas.RegisterSchemaResponse)
_LOOK_UP = Method("SchemaService/LookupSchema", schemas.LookupSchemaResponse)
_GET = Method("SchemaService/GetSchema", schemas.GetSchemaResponse)
_TIMEOUT = 30
_HEADER_BYTES = 5


@dataclass
class _EventType:
    kind: Any
    codec: Codec
    subject: str
    writer: tuple[bytes, Codec] | None = None
    """The header of each record, and the codec for the schema that it names."""


class Serde(Generic[T]):
    """Converts the values or keys of one topic. Get one from `Client.serde`. Safe to share between threads."""

    def __init__(
        self,
        connection: Connection,
        topic: str,
        kind: type[T] | Sequence[type[T]],
        avro: AvroSchema | Sequence[AvroSchema] | None,
        key: bool,
        register: bool,
    ) -> None:
        self._connection = connection
        self._part = "key" if key else "value"
        self._topic = topic
        self._register = register
        self._writers: dict[int, schemas.Schema] = {}
        self._has_events = isinstance(kind, list | tuple)
        if isinstance(kind, list | tuple):
            self._types = _event_types(topic, kind, avro)
        else:
            self._types = [_EventType(kind, _codec_for(kind, avro), f"{topic}-{self._part}")]

    def encode(self, value: T) -> bytes:
        """Raises SerializationError if the value does not match. The first call registers the schema."""
        own = self._type_of(value)
        if own.writer is None:
            payload = self._encode(own.subject, own.codec, value)  # An invalid value registers nothing.
            header, codec = own.writer = self._new_writer(own)
            if codec is own.codec:
                return header + payload
        header, codec = own.writer
        return header + self._encode(own.subject, codec, value)

    def decode(self, record: Record) -> T:
        """Raises SerializationError if the record does not match, or is a tombstone."""
        data = record.key if self._part == "key" else record.value
        try:
            if data is None:
                raise ValueError(f"it is null. Check record.{self._part} first")
            if (schema_id := _schema_id(data)) is None:
                raise ValueError("it does not start with a schema id")
            writer = self._writer(schema_id)
            payload = data[_HEADER_BYTES:]
            value: T = self._codec_of(payload, schema_id).decode(payload, writer.text)
        except Exception as error:
            if isinstance(error, BarnabasError) and error.code != "RESOURCE_NOT_FOUND":
                raise
            place = f'topic "{record.topic}", partition {record.partition}, offset {record.offset}'
            raise SerializationError(f"Cannot decode the {self._part} at {place}: {error}") from error
        return value

    def _encode(self, subject: str, codec: Codec, value: T) -> bytes:
        try:
            return codec.encode(value)
        except Exception as error:
            raise SerializationError(f'Cannot encode a {self._part} for subject "{subject}": {error}') from error

    def _new_writer(self, own: _EventType) -> tuple[bytes, Codec]:
        version, codec = self._version_of(own.subject, own.codec)
        indexes = codec.indexes(self._writer(version.id).text) if isinstance(codec, ProtobufCodec) else b""
        return b"\0" + version.id.to_bytes(4, "big") + indexes, codec

    def _version_of(self, subject: str, codec: Codec) -> tuple[schemas.SchemaVersion, Codec]:
        """Uses the schema that release 0.2 derived if the subject has it, and cannot get the current one."""
        legacy = codec.legacy() if isinstance(codec, JsonCodec) else None
        # A new id would move each key to another partition.
        if legacy is not None and self._part == "key":
            for one in (codec, legacy):
                if (version := self._find(subject, one)) is not None:
                    return version, one
        try:
            return self._publish(subject, codec.type, codec.source(), self._register), codec
        except BarnabasError as error:
            if legacy is None or error.retriable or (version := self._find(subject, legacy)) is None:
                raise
            return version, legacy

    def _find(self, subject: str, codec: Codec) -> schemas.SchemaVersion | None:
        try:
            return self._publish(subject, codec.type, codec.source(), False)
        except BarnabasError as error:
            if error.retriable:
                raise
            return None

    def _type_of(self, value: T) -> _EventType:
        for one in self._types:
            if not self._has_events or type(value) is one.kind:
                return one
        reason = self._unlisted(type(value).__name__)
        raise SerializationError(f'Cannot encode a {self._part} for topic "{self._topic}": {reason}')

    def _codec_of(self, payload: bytes, schema_id: int) -> Codec:
        writer = self._writer(schema_id)
        codecs = [one.codec for one in self._types if one.codec.type == (writer.type or schemas.SCHEMA_TYPE_AVRO)]
        if not codecs:
            raise ValueError(f"its schema {schema_id} is a {schemas.SchemaType.Name(writer.type)}")
        if not self._has_events:
            return codecs[0]
        name = codecs[0].written_name(payload, writer.text)
        for codec in codecs:
            if codec.name == name:
                return codec
        raise ValueError(self._unlisted(name or "(unnamed)"))

    def _unlisted(self, name: str) -> str:
        return f"{name} is not among the given event types: {', '.join(str(one.codec.name) for one in self._types)}"

    def _must_register(self, value: T) -> bool:
        return self._type_of(value).writer is None

    def _must_fetch(self, record: Record) -> bool:
        return _schema_id((record.key if self._part == "key" else record.value) or b"") not in self._writers

    def _writer(self, schema_id: int) -> schemas.Schema:
        if schema_id not in self._writers:
            request = schemas.GetSchemaRequest(id=schema_id, serialized=True, resolved=True)
            self._writers[schema_id] = self._call(_GET, request, f"fetch schema {schema_id}").schema
        return self._writers[schema_id]

    def _publish(self, subject: str, kind: schemas.SchemaType, source: Source, register: bool) -> schemas.SchemaVersion:
        """An imported file is registered under its path, as Confluent's serializers do."""
        schema = schemas.Schema(type=kind, text=source.text)
        for name, imported in source.imports.items():
            schema.references.add(
                name=name, subject=name, version=self._publish(name, kind, imported, register).version
            )
        # Registering a known Protobuf file could add a version that differs only in its message indexes.
        if not register or kind == schemas.SCHEMA_TYPE_PROTOBUF:
            try:
                lookup = schemas.LookupSchemaRequest(subject=subject, schema=schema)
                return self._call(_LOOK_UP, lookup, f'find the schema in subject "{subject}"').version
            except BarnabasError as error:
                if not register or error.code != "RESOURCE_NOT_FOUND":
                    raise
        request = schemas.RegisterSchemaRequest(subject=subject, schema=schema)
        return self._call(_REGISTER, request, f'register a schema for subject "{subject}"').version

    def _call(self, method: Method[Response], request: Message, what: str) -> Response:
        return self._connection.retrying(what, _TIMEOUT, lambda: self._connection.attempt(method, request, what))


def _codec_for(kind: Any, avro: Any) -> Codec:
    if avro is not None:
        return AvroCodec(kind, avro)
    return ProtobufCodec(kind) if Message in getattr(kind, "__mro__", ()) else JsonCodec(kind)


def _event_types(topic: str, kinds: Sequence[Any], avro: Any) -> list[_EventType]:
    """Subjects follow Confluent's TopicRecordNameStrategy."""
    if avro is not None and (not isinstance(avro, list | tuple) or len(avro) != len(kinds)):
        raise ValueError("With a list of event types, avro must be a list with one schema for each type.")
    if (
        not kinds
        or len(set(kinds)) < len(kinds)
        or any(not isinstance(one, type) or issubclass(one, dict) for one in kinds)
    ):
        raise ValueError("Event types must be distinct dataclasses, pydantic models or Protobuf message classes.")
    codecs = [_codec_for(kind, schema) for kind, schema in zip(kinds, avro or [None] * len(kinds), strict=True)]
    names = [codec.name for codec in codecs]
    if None in names or len(set(names)) < len(names):
        raise ValueError(f"The schemas of event types must have distinct names, but have {names}.")
    return [
        _EventType(kind, codec.for_events() if isinstance(codec, JsonCodec) else codec, f"{topic}-{codec.name}")
        for kind, codec in zip(kinds, codecs, strict=True)
    ]


def _schema_id(data: bytes) -> int | None:
    return int.from_bytes(data[1:_HEADER_BYTES], "big") if len(data) >= _HEADER_BYTES and data[0] == 0 else None
