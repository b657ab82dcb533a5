"""Avro payloads. In a union, a class or enum corresponds to the branch that has its name."""

from __future__ import annotations

import contextlib
import enum
import io
import json
from typing import Any

from ._adapter import Adapter
from ._avro_reader import Reader
from ._avro_schema import NamedRecord, NamedSymbol, Node, Schema, short_name
from ._codecs import Source, members, optional_module
from ._round_trip import RoundTrip
from .v1 import schema_service_pb2 as schemas


class AvroCodec:
    type = schemas.SCHEMA_TYPE_AVRO

    def __init__(self, kind: Any, schema: Any) -> None:
        self._fastavro = optional_module("fastavro", "avro")
        self._text = schema if isinstance(schema, str) else json.dumps(schema)
        is_plain = kind in (dict, list, str, bytes, int, float, bool)
        self._adapter = None if is_plain else Adapter(kind, "avro")
        self._round_trip = None if self._adapter is None else RoundTrip(self._adapter, is_json=False)
        nodes = [] if self._adapter is None else self._adapter.of_type("dataclass", "model", "enum")
        self._classes = {node["cls"] for node in nodes}
        self._adapters: dict[Any, Adapter] = {}
        self._schema = Schema(self._text, {one.__name__ for one in self._classes})
        self.name: str | None = self._schema.root.get("name")
        self._writers: dict[str, Schema] = {}

    def source(self) -> Source:
        return Source(self._text)

    def encode(self, value: Any) -> bytes:
        payload = self._write(value)
        if self._round_trip is not None and self._round_trip.is_needed:
            try:
                received = self.decode(payload, self._text)
            except Exception:  # The class is only for writing, and decoding with it fails too.
                return payload
            self._round_trip.check(value, received)
        return payload

    def _write(self, value: Any) -> bytes:
        if self._adapter is not None:
            dumped = self._adapter.pydantic.dump_python(value, by_alias=True, warnings="error")
            value = _with_names(dumped, value, self._adapter)
        output = io.BytesIO()
        self._fastavro.schemaless_writer(
            output, self._schema.parsed, self._schema.check(self._schema.root, value, "value")
        )
        return output.getvalue()

    def decode(self, payload: bytes, writer: str) -> Any:
        written = self._writer(writer)
        if written is self._schema and not written.has_choices:
            value = self._fastavro.schemaless_reader(io.BytesIO(payload), written.parsed)
        else:
            value = Reader(payload, self._identify).read(self._schema.root, written.root, "value")
        return value if self._adapter is None else self._adapter.validate(value)

    def written_name(self, payload: bytes, writer: str) -> str | None:
        return Reader(payload, self._identify).branch(self._writer(writer).root).get("name")

    def _writer(self, text: str) -> Schema:
        if text not in self._writers:
            self._writers[text] = self._schema if json.loads(text) == json.loads(self._text) else Schema(text, set())
        return self._writers[text]

    def _identify(self, union: Node, branch: Node, value: Any) -> Any:
        """Returns a union's value in a form that shows its branch: an instance, or else a (name, value) pair."""
        if not union["has_choices"] or branch["type"] not in ("record", "enum", "map"):
            return value
        named = [one for one in self._classes if one.__name__ == short_name(branch)]
        if len(instances := self._instances(named, value)) == 1:
            return instances[0]
        with contextlib.suppress(ValueError):
            fields = value if self._adapter is None else _as_fields(value, self._adapter)
            chosen = self._schema.choose(union, fields, "value")[0]
            if chosen is branch or chosen["type"] == "string":
                return value
        # Classes with other names can still differ in their fields, such as a Literal.
        instances = [one for one in self._instances(self._classes, value) if set(members(one) or value) == set(value)]
        return instances[0] if len(instances) == 1 else (branch["tag"], value)

    def _instances(self, classes: Any, value: Any) -> list[Any]:
        instances = []
        for kind in classes:
            if kind not in self._adapters:
                self._adapters[kind] = Adapter(kind, "avro")
            with contextlib.suppress(ValueError):
                instances.append(self._adapters[kind].validate(value))
        return instances


def _as_fields(value: Any, adapter: Adapter) -> Any:
    """Replaces the instances within a partly converted value by their fields."""
    if (own := members(value)) is not None:
        return NamedRecord([type(value).__name__], _as_fields(own, adapter))
    if isinstance(value, dict):
        return {key: _as_fields(one, adapter) for key, one in value.items()}
    return (
        [_as_fields(one, adapter) for one in value] if isinstance(value, list) else _with_names(value, value, adapter)
    )


def _with_names(dumped: Any, original: Any, adapter: Adapter) -> Any:
    """Restores the names of classes, which pydantic's output lacks."""
    if isinstance(dumped, enum.Enum):
        return NamedSymbol(type(dumped).__name__, dumped.value) if isinstance(dumped.value, str) else dumped.value
    if isinstance(dumped, dict):
        own = members(original)
        if getattr(original, "__pydantic_root_model__", False):
            return _with_names(dumped, original.root, adapter)
        originals = own or (original if isinstance(original, dict) else {})
        fields = {key: _with_names(one, originals.get(key), adapter) for key, one in dumped.items()}
        return fields if own is None else NamedRecord([one.__name__ for one in adapter.lineage(type(original))], fields)
    if isinstance(dumped, list | tuple):
        is_aligned = isinstance(original, list | tuple) and len(original) == len(dumped)
        items = [_with_names(one, original[index] if is_aligned else None, adapter) for index, one in enumerate(dumped)]
        return tuple(items) if isinstance(dumped, tuple) else items
    return dumped
