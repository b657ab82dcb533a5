"""Typed keys and values in Confluent's wire format: a zero byte, the id of a registered schema, and the payload."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Generic, TypeVar

from google.protobuf.message import Message

from ._codecs import Codec, Source, codec_for
from ._connection import Connection, Method, Response
from .errors import BarnabasError, SerializationError
from .records import Record
from .v1 import schema_service_pb2 as schemas

T = TypeVar("T")

_REGISTER = Method("SchemaService/RegisterSchema", schemas.RegisterSchemaResponse)
_LOOK_UP = Method("SchemaService/LookupSchema", schemas.LookupSchemaResponse)
_GET = Method("SchemaService/GetSchema", schemas.GetSchemaResponse)
_TIMEOUT = 30
_HEADER_BYTES = 5


class Serde(Generic[T]):
    """Converts the values or keys of one topic. Get one from `Client.serde`. Safe to share between threads."""

    def __init__(
        self,
        connection: Connection,
        topic: str,
        kind: type[T],
        avro: str | Mapping[str, Any] | None,
        key: bool,
        register: bool,
    ) -> None:
        self._connection = connection
        self._part = "key" if key else "value"
        self._subject = f"{topic}-{self._part}"
        self._register = register
        self._codec: Codec = codec_for(kind, avro)
        self._header: bytes | None = None
        self._writers: dict[int, schemas.Schema] = {}

    def encode(self, value: T) -> bytes:
        """Raises SerializationError if the value does not match. The first call registers the schema."""
        try:
            payload = self._codec.encode(value)
        except Exception as error:
            raise SerializationError(f'Cannot encode a {self._part} for subject "{self._subject}": {error}') from error
        if self._header is None:
            self._header = b"\0" + self._publish(self._subject, self._codec.source()).id.to_bytes(4, "big")
        return self._header + payload

    def decode(self, record: Record) -> T:
        """Raises SerializationError if the record does not match, or is a tombstone."""
        data = record.key if self._part == "key" else record.value
        try:
            if data is None:
                raise ValueError(f"it is null. Check record.{self._part} first")
            if (schema_id := _schema_id(data)) is None:
                raise ValueError("it does not start with a schema id")
            writer = self._writer(schema_id)
            if (writer.type or schemas.SCHEMA_TYPE_AVRO) != self._codec.type:
                raise ValueError(f"its schema {schema_id} is a {schemas.SchemaType.Name(writer.type)}")
            value: T = self._codec.decode(data[_HEADER_BYTES:], writer.text)
        except Exception as error:
            if isinstance(error, BarnabasError) and error.code != "RESOURCE_NOT_FOUND":
                raise
            place = f'topic "{record.topic}", partition {record.partition}, offset {record.offset}'
            raise SerializationError(f"Cannot decode the {self._part} at {place}: {error}") from error
        return value

    def _must_fetch(self, record: Record) -> bool:
        return _schema_id((record.key if self._part == "key" else record.value) or b"") not in self._writers

    def _writer(self, schema_id: int) -> schemas.Schema:
        if schema_id not in self._writers:
            request = schemas.GetSchemaRequest(id=schema_id, serialized=True, resolved=True)
            self._writers[schema_id] = self._call(_GET, request, f"fetch schema {schema_id}").schema
        return self._writers[schema_id]

    def _publish(self, subject: str, source: Source) -> schemas.SchemaVersion:
        """An imported file is registered under its path, as Confluent's serializers do."""
        schema = schemas.Schema(type=self._codec.type, text=source.text)
        for name, imported in source.imports.items():
            schema.references.add(name=name, subject=name, version=self._publish(name, imported).version)
        if self._register:
            request = schemas.RegisterSchemaRequest(subject=subject, schema=schema)
            return self._call(_REGISTER, request, f'register a schema for subject "{subject}"').version
        lookup = schemas.LookupSchemaRequest(subject=subject, schema=schema)
        return self._call(_LOOK_UP, lookup, f'find the schema in subject "{subject}"').version

    def _call(self, method: Method[Response], request: Message, what: str) -> Response:
        return self._connection.retrying(what, _TIMEOUT, lambda: self._connection.attempt(method, request, what))


def _schema_id(data: bytes) -> int | None:
    return int.from_bytes(data[1:_HEADER_BYTES], "big") if len(data) >= _HEADER_BYTES and data[0] == 0 else None
