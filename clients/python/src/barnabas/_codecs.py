"""The payload formats of a Serde: Protobuf, JSON through pydantic, and Avro through fastavro."""

from __future__ import annotations

import base64
import enum
import importlib
import io
import json
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Protocol

from google.protobuf.descriptor_pb2 import FileDescriptorProto
from google.protobuf.message import Message

from .v1 import schema_service_pb2 as schemas


@dataclass(frozen=True)
class Source:
    """The text of a schema, and the schemas that it imports, by name."""

    text: str
    imports: Mapping[str, Source] = field(default_factory=dict)


class Codec(Protocol):
    type: schemas.SchemaType

    def source(self) -> Source: ...

    def encode(self, value: Any) -> bytes: ...

    def decode(self, payload: bytes, writer: str) -> Any:
        """`writer` is the schema that the payload was written with."""


def codec_for(kind: type, avro: str | Mapping[str, Any] | None) -> Codec:
    if avro is not None:
        return _Avro(kind, avro)
    return _Protobuf(kind) if isinstance(kind, type) and issubclass(kind, Message) else _Json(kind)


def _optional(module: str, extra: str) -> Any:
    try:
        return importlib.import_module(module)
    except ImportError:
        raise ImportError(f'This format needs {module}. Install it, or this package\'s extra "{extra}".') from None


class _Json:
    type = schemas.SCHEMA_TYPE_JSON

    def __init__(self, kind: Any) -> None:
        self._adapter = _optional("pydantic", "json").TypeAdapter(kind)

    def source(self) -> Source:
        schema = self._adapter.json_schema(mode="serialization")
        # Only a closed object can gain an optional property without breaking backward compatibility.
        for one in (schema, *schema.get("$defs", {}).values()):
            if "properties" in one:
                one.setdefault("additionalProperties", False)
        return Source(json.dumps({"$schema": "https://json-schema.org/draft/2020-12/schema", **schema}))

    def encode(self, value: Any) -> bytes:
        payload: bytes = self._adapter.dump_json(value, by_alias=True, warnings="error")
        return payload

    def decode(self, payload: bytes, writer: str) -> Any:
        return self._adapter.validate_json(payload)


class _Avro:
    type = schemas.SCHEMA_TYPE_AVRO

    def __init__(self, kind: Any, schema: str | Mapping[str, Any]) -> None:
        self._fastavro = _optional("fastavro", "avro")
        self._text = schema if isinstance(schema, str) else json.dumps(schema)
        self._schema = self._fastavro.parse_schema(json.loads(self._text))
        is_plain = kind in (dict, list, str, bytes, int, float, bool)
        self._adapter = None if is_plain else _optional("pydantic", "avro").TypeAdapter(kind)
        self._writers: dict[str, Any] = {}

    def source(self) -> Source:
        return Source(self._text)

    def encode(self, value: Any) -> bytes:
        if self._adapter is not None:
            value = _without_enums(self._adapter.dump_python(value, by_alias=True, warnings="error"))
        output = io.BytesIO()
        self._fastavro.validate(value, self._schema)
        self._fastavro.schemaless_writer(output, self._schema, value, strict_allow_default=True)
        return output.getvalue()

    def decode(self, payload: bytes, writer: str) -> Any:
        if writer not in self._writers:
            self._writers[writer] = self._fastavro.parse_schema(json.loads(writer))
        value = self._fastavro.schemaless_reader(io.BytesIO(payload), self._writers[writer], self._schema)
        return value if self._adapter is None else self._adapter.validate_python(value)


def _without_enums(value: Any) -> Any:
    if isinstance(value, dict):
        return {key: _without_enums(one) for key, one in value.items()}
    if isinstance(value, list):
        return [_without_enums(one) for one in value]
    return value.value if isinstance(value, enum.Enum) else value


class _Protobuf:
    """The payload starts with the path to the message in its file: a count and the indexes, as zigzag varints."""

    type = schemas.SCHEMA_TYPE_PROTOBUF

    def __init__(self, kind: Any) -> None:
        self._kind = kind
        self._name: str = kind.DESCRIPTOR.full_name
        file = FileDescriptorProto.FromString(kind.DESCRIPTOR.file.serialized_pb)
        messages, path = file.message_type, []
        for name in self._name.removeprefix(f"{file.package}.").split("."):
            path.append([one.name for one in messages].index(name))
            messages = messages[path[-1]].nested_type
        self._prefix = b"\0" if path == [0] else b"".join(_varint(2 * number) for number in (len(path), *path))
        self._names: dict[tuple[str, tuple[int, ...]], str] = {}

    def source(self) -> Source:
        def of(file: Any) -> Source:
            imports = {one.name: of(one) for one in file.dependencies if not one.name.startswith("google/protobuf/")}
            return Source(base64.b64encode(file.serialized_pb).decode(), imports)

        return of(self._kind.DESCRIPTOR.file)

    def encode(self, value: Any) -> bytes:
        if not isinstance(value, self._kind):
            raise TypeError(f"expected {self._name}, not {type(value).__name__}")
        payload: bytes = value.SerializeToString()
        return self._prefix + payload

    def decode(self, payload: bytes, writer: str) -> Any:
        data = io.BytesIO(payload)
        path = tuple(_read_index(data) for _ in range(_read_index(data))) or (0,)
        if (writer, path) not in self._names:
            self._names[writer, path] = _message_name(writer, path)
        # Protobuf would parse another message type without an error. The package may differ, as it is not on the wire.
        if (name := self._names[writer, path]) != self._kind.DESCRIPTOR.name:
            raise ValueError(f"it is a message of type {name}, not {self._name}")
        return self._kind.FromString(data.read())


def _message_name(writer: str, path: tuple[int, ...]) -> str:
    messages, name = FileDescriptorProto.FromString(base64.b64decode(writer)).message_type, ""
    for index in path:
        name, messages = messages[index].name, messages[index].nested_type
    return name


def _varint(number: int) -> bytes:
    return bytes([number]) if number < 0x80 else bytes([number & 0x7F | 0x80]) + _varint(number >> 7)


def _read_index(data: io.BytesIO) -> int:
    number = 0
    for shift in range(0, 35, 7):
        if not (byte := data.read(1)):
            break
        number |= (byte[0] & 0x7F) << shift
        if byte[0] < 0x80 and number % 2 == 0:
            return number // 2
        if byte[0] < 0x80:
            break
    raise ValueError("its Protobuf message indexes are invalid")
