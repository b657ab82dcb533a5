"""Reads a value of the writer's type as one of the reader's, by "Schema Resolution" in Avro's specification.

fastavro's own resolution loses the union branch, and ignores the logical types of defaults and of the reader.
"""

from __future__ import annotations

import io
import struct
from collections.abc import Callable, Iterator
from typing import Any

from ._avro_schema import Node, default_of, describe, short_name
from ._codecs import optional_module

# In order of preference.
_PROMOTIONS = {
    "int": ("long", "double", "float"),
    "long": ("double", "float"),
    "float": ("double",),
    "string": ("bytes",),
    "bytes": ("string",),
}
_MAX_EMPTY_ITEMS = 1_000_000


class Reader:
    def __init__(self, payload: bytes, identify: Callable[[Node, Node, Any], Any]) -> None:
        """`identify` converts each value of a union, given the union and the branch."""
        self._input = io.BytesIO(payload)
        self._identify = identify
        self._remaining_items = len(payload) + _MAX_EMPTY_ITEMS

    def branch(self, writer: Node) -> Node:
        """Reads the index of the branch if the type is a union."""
        branch: Node = self._pick(writer["branches"]) if writer["type"] == "union" else writer
        return branch

    def read(self, reader: Node, writer: Node, path: str) -> Any:
        written = self.branch(writer)
        own = written if reader is writer else _match(reader, written, path)
        # The stored number has the writer's unit or scale.
        meaning = written if "logicalType" in own and "logicalType" in written else own
        value = _logical(meaning, self._plain(own, written, path))
        return self._identify(reader, own, value) if reader["type"] == "union" else value

    def _plain(self, reader: Node, writer: Node, path: str) -> Any:
        match writer["type"]:
            case "int" | "long":
                return self._long() if reader["type"] in ("int", "long") else float(self._long())
            case "string" | "bytes":
                data = self._take(self._long())
                return data.decode() if reader["type"] == "string" else data
            case "boolean":
                return self._take(1) != b"\0"
            case "float":
                return struct.unpack("<f", self._take(4))[0]
            case "double":
                return struct.unpack("<d", self._take(8))[0]
            case "fixed":
                return self._take(writer["size"])
            case "enum":
                if (symbol := self._pick(writer["symbols"])) not in reader["symbols"] and "default" not in reader:
                    raise ValueError(f"{path} is {symbol}, which the reader's enum {reader['name']} lacks")
                return symbol if symbol in reader["symbols"] else reader["default"]
            case "array":
                return [self.read(reader["items"], writer["items"], path) for _ in self._items()]
            case "map":
                return {
                    self._take(self._long()).decode(): self.read(reader["values"], writer["values"], path)
                    for _ in self._items()
                }
            case "record":
                return self._record(reader["fields"], writer["fields"], path)
        return None

    def _record(self, own: dict[str, Node], written: dict[str, Node], path: str) -> dict[str, Any]:
        added = [field for name, field in own.items() if name not in written]
        record = {}
        for name, field in written.items():
            target = own.get(name) or next((one for one in added if name in one.get("aliases", ())), None)
            value = self.read((target or field)["type"], field["type"], f"{path}.{name}")
            if target is not None:
                record[target["name"]] = value
        for field in added:
            if field["name"] in record:
                continue
            if "default" not in field:
                raise ValueError(f"{path}.{field['name']} is missing in the writer's schema, and has no default")
            record[field["name"]] = self._default(field["type"], default_of(field["type"], field["default"]))
        return record

    def _default(self, node: Node, value: Any) -> Any:
        match node["type"]:
            case "union":
                branch = next(one for one in node["branches"] if one["tag"] == value[0])
                return self._identify(node, branch, self._default(branch, value[1]))
            case "record":
                return {key: self._default(node["fields"][key]["type"], one) for key, one in value.items()}
            case "map":
                return {key: self._default(node["values"], one) for key, one in value.items()}
            case "array":
                return [self._default(node["items"], one) for one in value]
        return _logical(node, value)

    def _items(self) -> Iterator[int]:
        while count := self._long():
            if count < 0:  # The size of the block follows.
                self._long()
            self._remaining_items -= abs(count)
            if self._remaining_items < 0:
                raise ValueError("it has too many items for its size")
            yield from range(abs(count))

    def _pick(self, items: list[Any]) -> Any:
        if not 0 <= (index := self._long()) < len(items):
            raise ValueError(f"it has the invalid union or enum index {index}")
        return items[index]

    def _long(self) -> int:
        number = 0
        for shift in range(0, 70, 7):
            byte = self._take(1)[0]
            number |= (byte & 0x7F) << shift
            if byte < 0x80:
                return (number >> 1) ^ -(number & 1)
        raise ValueError("it has an integer of more than 10 bytes")

    def _take(self, size: int) -> bytes:
        if len(data := self._input.read(size)) != size:
            raise ValueError("it is truncated")
        return data


def _logical(node: Node, value: Any) -> Any:
    if "logicalType" not in node:
        return value
    convert = optional_module("fastavro.read", "avro").LOGICAL_READERS.get(f"{node['type']}-{node['logicalType']}")
    return value if convert is None else convert(value, node, node)


def _match(reader: Node, writer: Node, path: str) -> Node:
    """Returns the reader's type or branch for a written type."""
    branches: list[Node] = [one for one in reader.get("branches", (reader,)) if _keeps_values(one, writer)]
    for tag in (writer["tag"], *_PROMOTIONS.get(writer["type"], ())):
        for one in branches:
            if one["tag"] == tag and ("name" not in one or one["type"] == writer["type"]):
                return one
    for one in branches:
        names = [name.rpartition(".")[2] for name in (one["tag"], *one.get("aliases", ()))]
        if one["type"] == writer["type"] and short_name(writer) in names:
            return one
    raise ValueError(f"{path} was written as {describe(writer)}, and cannot be read as {describe(reader)}")


def _keeps_values(reader: Node, writer: Node) -> bool:
    if reader.get("size") != writer.get("size"):
        return False
    if "logicalType" not in reader or "logicalType" not in writer:
        return True
    own, other = (one["logicalType"].removeprefix("local-").partition("-")[0] for one in (reader, writer))
    return bool(own == other)
