"""Protobuf payloads. Each starts with the path to its message in the file: a count and indexes, as zigzag varints."""

from __future__ import annotations

import base64
import functools
import io
from typing import Any

from google.protobuf.descriptor_pb2 import FileDescriptorProto

from ._codecs import Source
from .v1 import schema_service_pb2 as schemas


class ProtobufCodec:
    type = schemas.SCHEMA_TYPE_PROTOBUF

    def __init__(self, kind: Any) -> None:
        self._kind = kind
        self.name: str | None = kind.DESCRIPTOR.full_name
        self._local_name: str = kind.DESCRIPTOR.full_name.removeprefix(f"{kind.DESCRIPTOR.file.package}.")
        self._own_file = base64.b64encode(kind.DESCRIPTOR.file.serialized_pb).decode()

    def source(self) -> Source:
        def of(file: Any) -> Source:
            imports = {one.name: of(one) for one in file.dependencies if not one.name.startswith("google/protobuf/")}
            return Source(base64.b64encode(file.serialized_pb).decode(), imports)

        return of(self._kind.DESCRIPTOR.file)

    def indexes(self, registered: str) -> bytes:
        """The path in the registered file, whose map entry types may be in other places than in the compiled one."""
        messages, path = FileDescriptorProto.FromString(base64.b64decode(registered)).message_type, []
        for name in self._local_name.split("."):
            path.append([one.name for one in messages].index(name))
            messages = messages[path[-1]].nested_type
        return b"\0" if path == [0] else b"".join(_varint(2 * number) for number in (len(path), *path))

    def encode(self, value: Any) -> bytes:
        """Returns the part after the indexes."""
        if not isinstance(value, self._kind):
            raise TypeError(f"expected {self.name}, not {type(value).__name__}")
        payload: bytes = value.SerializeToString()
        return payload

    def decode(self, payload: bytes, writer: str) -> Any:
        data = io.BytesIO(payload)
        _, name = _message_name(writer, _read_path(data))
        # Protobuf would parse another message type without an error. The package may differ, as it is not on the wire.
        if name != self._local_name and not _has_moved(writer, name, self._own_file, self._local_name):
            raise ValueError(f"it is a message of type {name}, not {self.name}")
        return self._kind.FromString(data.read())

    def written_name(self, payload: bytes, writer: str) -> str:
        return ".".join(_message_name(writer, _read_path(io.BytesIO(payload)))).lstrip(".")


@functools.lru_cache(maxsize=1024)
def _message_name(writer: str, path: tuple[int, ...]) -> tuple[str, str]:
    """Returns the package, and the name within it."""
    file = FileDescriptorProto.FromString(base64.b64decode(writer))
    messages, names = file.message_type, []
    for index in path:
        if index >= len(messages):
            raise ValueError("its Protobuf message indexes are invalid")
        message, declared = messages[index], [one for one in messages if not one.options.map_entry]
        # The registry lists map entry types last. This writer has counted them earlier, and can mean only one message.
        if message.options.map_entry and declared and (len(declared) == 1 or index == len(messages) - 1):
            message = declared[-1]
        names.append(message.name)
        messages = message.nested_type
    return file.package, ".".join(names)


@functools.lru_cache(maxsize=1024)
def _has_moved(writer: str, written: str, reader: str, wanted: str) -> bool:
    """Whether the message was moved into or out of another one, so that neither file has both names."""
    is_same_end = written.endswith(f".{wanted}") or wanted.endswith(f".{written}")
    return is_same_end and not _declares(writer, wanted) and not _declares(reader, written)


def _declares(file: str, local_name: str) -> bool:
    messages = FileDescriptorProto.FromString(base64.b64decode(file)).message_type
    for name in local_name.split("."):
        if (message := next((one for one in messages if one.name == name), None)) is None:
            return False
        messages = message.nested_type
    return True


def _read_path(data: io.BytesIO) -> tuple[int, ...]:
    return tuple(_read_index(data) for _ in range(_read_index(data))) or (0,)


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
