"""Avro payloads. In a union, a class or enum corresponds to the branch that has its name."""

from __future__ import annotations

import contextlib
import enum
import io
import json
from typing import Any

from ._avro_reader import Reader
from ._avro_schema import NamedRecord, NamedSymbol, Node, Schema, short_name
from ._codecs import Source, members, nodes_in, optional_module
from .v1 import schema_service_pb2 as schemas


class AvroCodec:
    type = schemas.SCHEMA_TYPE_AVRO

    def __init__(self, kind: Any, schema: Any) -> None:
        self._fastavro = optional_module("fastavro", "avro")
        self._text = schema if isinstance(schema, str) else json.dumps(schema)
        is_plain = kind in (dict, list, str, bytes, int, float, bool)
        self._adapter = None if is_plain else optional_module("pydantic", "avro").TypeAdapter(kind)
        nodes = nodes_in(None if self._adapter is None else self._adapter.core_schema)
        self._classes = {node["cls"] for node in nodes if node.get("type") in ("dataclass", "model", "enum")}
        self._adapters: dict[Any, Any] = {}
        self._schema = Schema(self._text, {one.__name__ for one in self._classes})
        self.name: str | None = self._schema.root.get("name")
        self._writers: dict[str, Schema] = {}

    def source(self) -> Source:
        return Source(self._text)

    def encode(self, value: Any) -> bytes:
        if self._adapter is not None:
            value = _with_names(self._adapter.dump_python(value, by_alias=True, warnings="error"), value)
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
        return value if self._adapter is None else self._adapter.validate_python(value)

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
            chosen = self._schema.choose(union, value if self._adapter is None else _as_fields(value), "value")[0]
            if chosen is branch or chosen["type"] == "string":
                return value
        # Classes with other names can still differ in their fields, such as a Literal.
        instances = [one for one in self._instances(self._classes, value) if set(members(one) or value) == set(value)]
        return instances[0] if len(instances) == 1 else (branch["tag"], value)

    def _instances(self, classes: Any, value: Any) -> list[Any]:
        instances = []
        for kind in classes:
            if kind not in self._adapters:
                self._adapters[kind] = optional_module("pydantic", "avro").TypeAdapter(kind)
            with contextlib.suppress(ValueError):
                instances.append(self._adapters[kind].validate_python(value))
        return instances


def _as_fields(value: Any) -> Any:
    """Replaces the instances within a partly converted value by their fields."""
    if (own := members(value)) is not None:
        return NamedRecord(type(value).__name__, _as_fields(own))
    if isinstance(value, dict):
        return {key: _as_fields(one) for key, one in value.items()}
    return [_as_fields(one) for one in value] if isinstance(value, list) else _with_names(value, value)


def _with_names(dumped: Any, original: Any) -> Any:
    """Restores the names of classes, which pydantic's output lacks."""
    if isinstance(dumped, enum.Enum):
        return NamedSymbol(type(dumped).__name__, dumped.value) if isinstance(dumped.value, str) else dumped.value
    if isinstance(dumped, dict):
        own = members(original)
        if getattr(original, "__pydantic_root_model__", False):
            return _with_names(dumped, original.root)
        originals = own or (original if isinstance(original, dict) else {})
        fields = {key: _with_names(one, originals.get(key)) for key, one in dumped.items()}
        return fields if own is None else NamedRecord(type(original).__name__, fields)
    if isinstance(dumped, list | tuple):
        is_aligned = isinstance(original, list | tuple) and len(original) == len(dumped)
        items = [_with_names(one, original[index] if is_aligned else None) for index, one in enumerate(dumped)]
        return tuple(items) if isinstance(dumped, tuple) else items
    return dumped
