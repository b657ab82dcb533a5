"""Checks values against an Avro schema and selects union branches, so that fastavro neither guesses nor coerces."""

from __future__ import annotations

import contextlib
import datetime
import json
import struct
from collections.abc import Mapping, Sequence
from decimal import Decimal
from fractions import Fraction
from numbers import Integral
from typing import Any

from ._codecs import optional_module

Node = dict[str, Any]
"""A type with its references linked. "tag" is its name in a union, and a union has "branches"."""


class NamedRecord(dict[str, Any]):
    """The fields of an instance, and the names of its class and of the bases that it may be written as."""

    def __init__(self, names: Sequence[str], fields: Mapping[str, Any]) -> None:
        super().__init__(fields)
        self.names = names


class NamedSymbol(str):
    """The value of an enum member, and the name of its class."""

    names: Sequence[str]

    def __new__(cls, name: str, symbol: str) -> NamedSymbol:
        self = super().__new__(cls, symbol)
        self.names = [name]
        return self


def short_name(node: Node) -> str:
    return str(node.get("name", "")).rpartition(".")[2]


class Schema:
    def __init__(self, text: str, class_names: set[str]) -> None:
        self._fastavro = optional_module("fastavro", "avro")
        self._class_names = class_names
        self._named: dict[str, Node] = {}
        self.has_choices = False
        """Whether a union has several branches besides null."""
        self.parsed = self._fastavro.parse_schema(json.loads(text))
        self.root = self._link(self.parsed)

    def _link(self, given: Any) -> Node:
        if isinstance(given, list):
            branches = [self._link(one) for one in given]
            has_choices = sum(one["type"] != "null" for one in branches) > 1
            self.has_choices |= has_choices
            return {"type": "union", "tag": "union", "branches": branches, "has_choices": has_choices}
        node: Node = {"type": given} if isinstance(given, str) else dict(given)
        if node["type"] in self._named:
            return self._named[node["type"]]
        if node["type"] in ("record", "error", "enum", "fixed"):
            self._named[node["name"]] = node
        else:
            node.pop("name", None)
        node["tag"] = node.get("name", node["type"])
        if node["type"] in ("record", "error"):
            node["type"] = "record"
            node["fields"] = {one["name"]: {**one, "type": self._link(one["type"])} for one in node["fields"]}
        elif key := {"array": "items", "map": "values"}.get(node["type"]):
            node[key] = self._link(node[key])
        return node

    def check(self, node: Node, value: Any, path: str) -> Any:
        """Returns the value as fastavro's input. Raises ValueError if it does not fit, or would change."""
        kind = node["type"]
        if kind == "union":
            branch, checked = self.choose(node, value, path)
            return branch["tag"], checked
        if kind == "record" and isinstance(value, Mapping):
            return self._record(node, value, path)
        if kind == "map" and isinstance(value, Mapping) and all(isinstance(key, str) for key in value):
            return {key: self.check(node["values"], one, f"{path}.{key}") for key, one in value.items()}
        if kind == "array" and isinstance(value, Sequence) and not isinstance(value, str | bytes | bytearray):
            return [self.check(node["items"], one, f"{path}[{index}]") for index, one in enumerate(value)]
        if kind not in ("record", "map", "array"):
            with contextlib.suppress(ValueError, TypeError, OverflowError):
                stored = self._stored(node, str(value) if isinstance(value, NamedSymbol) else value)
                if _fits(node, stored):
                    return stored
        raise ValueError(f"{path} is {value!r:.80}, which does not fit the Avro type {describe(node)}")

    def _record(self, node: Node, value: Mapping[str, Any], path: str) -> dict[str, Any]:
        name = short_name(node)
        if isinstance(value, NamedRecord) and name not in value.names and name in self._class_names:
            raise ValueError(f"{path} is a {value.names[0]}, but would be read as a {name}")
        if unknown := value.keys() - node["fields"].keys():
            raise ValueError(f"{path} has the fields {sorted(map(str, unknown))}, which {node['name']} lacks")
        checked = {}
        for key, field in node["fields"].items():
            if key not in value and "default" not in field:
                raise ValueError(f"{path}.{key} is missing, and has no default")
            one = value[key] if key in value else default_of(field["type"], field["default"])
            checked[key] = self.check(field["type"], one, f"{path}.{key}")
        return checked

    def _stored(self, node: Node, value: Any) -> Any:
        """Converts the value of a logical type to the underlying type."""
        if (logical := node.get("logicalType")) is None:
            return value
        if logical == "decimal" and isinstance(value, Decimal):
            unscaled, denominator = (Fraction(value) * 10 ** node.get("scale", 0)).as_integer_ratio()
            if denominator != 1 or abs(unscaled) >= 10 ** node["precision"]:
                raise ValueError("too many digits")
            return unscaled.to_bytes(node.get("size", unscaled.bit_length() // 8 + 1), "big", signed=True)
        if logical.startswith(("local-", "time-")) and getattr(value, "tzinfo", None) is not None:
            raise ValueError("the time zone would be lost")
        prepare = self._fastavro.write.LOGICAL_WRITERS.get(f"{node['type']}-{logical}")
        return value if prepare is None else prepare(value, node)

    def choose(self, union: Node, value: Any, path: str) -> tuple[Node, Any]:
        """Returns the branch that preserves the value best, and the checked value. A (name, value) pair selects one."""
        branches = union["branches"]
        if isinstance(value, tuple) and len(value) == 2:
            for branch in branches:
                if branch["tag"] == value[0]:
                    return branch, self.check(branch, value[1], path)
        candidates = [one for one in branches if (one["type"] == "null") == (value is None)]
        if isinstance(value, NamedRecord | NamedSymbol):
            named = ([one for one in candidates if short_name(one) == name] for name in value.names)
            candidates = next(filter(None, named), candidates)
        elif isinstance(value, str):  # It must not become a member of an enum class.
            candidates = [one for one in candidates if short_name(one) not in self._class_names] or candidates
        if len(candidates) == 1:
            return candidates[0], self.check(candidates[0], value, path)
        for loss in sorted({_loss(one, value) for one in candidates}):
            fitting = []
            for branch in (one for one in candidates if _loss(one, value) == loss):
                with contextlib.suppress(ValueError):
                    fitting.append((branch, self.check(branch, value, path)))
            if len(names := [branch["name"] for branch, _ in fitting if "name" in branch]) > 1:
                raise ValueError(
                    f"{path} matches the union branches {' and '.join(names)}."
                    f" Name its class after one, or pass ({names[0]!r}, value)"
                )
            if fitting:
                return fitting[0]
        raise ValueError(f"{path} is {value!r:.80}, which fits none of {describe(union)}")


def describe(node: Node) -> str:
    if node["type"] == "union":
        return ", ".join(describe(one) for one in node["branches"])
    if node.get("logicalType") == "decimal":
        return f"decimal({node.get('precision')}, {node.get('scale', 0)})"
    return str(node.get("logicalType", node["tag"]))


def _loss(node: Node, value: Any) -> int:
    """Orders the branches that accept a value: 0 if a reader gets the same value and type."""
    kind, logical = node["type"], node.get("logicalType")
    if kind == "record" and isinstance(value, Mapping):
        return 2 * len(node["fields"].keys() - value.keys())
    if logical is not None:
        return (
            3
            if isinstance(value, int | str | bytes) or (logical == "date" and isinstance(value, datetime.datetime))
            else 0
        )
    if kind == "enum":
        return -1 if isinstance(value, NamedSymbol) else 0
    return {"map": 1, "fixed": 1, "double": 1, "float": 2}.get(kind, 0)


def _fits(node: Node, value: Any) -> bool:
    kind = node["type"]
    if kind == "string":
        return isinstance(value, str)
    if kind == "null" or value is None:
        return kind == "null" and value is None
    if kind == "boolean" or isinstance(value, bool):
        return kind == "boolean" and isinstance(value, bool)
    if kind in ("int", "long"):
        limit = 1 << (31 if kind == "int" else 63)
        return isinstance(value, Integral) and -limit <= int(value) < limit
    if kind in ("float", "double"):
        layout = "<f" if kind == "float" else "<d"
        if isinstance(value, str | bytes | Decimal):
            return False
        (rounded,) = struct.unpack(layout, struct.pack(layout, float(value)))
        return not isinstance(value, Integral) or bool(rounded == value)
    if kind == "enum":
        return value in node["symbols"]
    return (
        kind in ("bytes", "fixed")
        and isinstance(value, bytes | bytearray)
        and len(value) == node.get("size", len(value))
    )


def default_of(node: Node, given: Any) -> Any:
    """Converts a JSON default to underlying types, with a (name, value) pair for each union."""
    kind = node["type"]
    if kind == "union":
        for branch in node["branches"]:
            with contextlib.suppress(ValueError, TypeError):
                return branch["tag"], default_of(branch, given)
    elif kind == "record" and isinstance(given, dict):
        return {key: default_of(one["type"], given.get(key, one.get("default"))) for key, one in node["fields"].items()}
    elif kind == "map" and isinstance(given, dict):
        return {key: default_of(node["values"], one) for key, one in given.items()}
    elif kind == "array" and isinstance(given, list):
        return [default_of(node["items"], one) for one in given]
    elif kind in ("bytes", "fixed") and isinstance(given, str):
        return given.encode("latin-1")
    elif kind in ("float", "double"):
        return float(given)
    elif _fits(node, given):
        return given
    raise ValueError(f"the default {given!r} does not fit the Avro type {describe(node)}")
