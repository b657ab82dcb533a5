"""Rejects a value of which pydantic would lose a part by accident.

Serializers and validators are not compared: they may hash, scale, mask or reshape a value on purpose.
"""

from __future__ import annotations

import enum
import math
from datetime import datetime, timedelta
from typing import Any

from ._adapter import Adapter, Field, Layout, Node
from ._codecs import members, nodes_in

_TIME_FORMATS = ("ser_json_temporal", "ser_json_timedelta")


class RoundTrip:
    def __init__(self, adapter: Adapter, *, is_json: bool) -> None:
        nodes = adapter.nodes
        self._adapter = adapter
        self._is_json = is_json
        self._writes_non_finite = any(node.get("ser_json_inf_nan") in ("strings", "constants") for node in nodes)
        self._is_polymorphic = any(node.get("polymorphic_serialization") is True for node in nodes)
        # A serializer's "function" is the function itself, and a validator's is a dictionary.
        self._has_functions = any(
            (isinstance(node.get("function"), dict) and "function" in node["function"])
            or _has_serializer(node)
            or node.get("post_init")
            or node.get("custom_init")
            for node in nodes
        )
        self._has_time_format = any(key in node for node in nodes for key in _TIME_FORMATS)
        self._fragile = {
            id(one) for layout in adapter.layouts.values() for one in layout.fields if _is_fragile(layout, one)
        }
        self._duck_typed = {
            id(one)
            for layout in adapter.layouts.values()
            for one in layout.fields
            if any(map(_is_duck_typed, nodes_in(one.node)))
        }
        reshaped = {node["cls"] for node in adapter.of_type("model") if _has_custom_serializer(node)}
        self._converted = {
            id(one)
            for kind, layout in adapter.layouts.items()
            for one in layout.fields
            if kind in reshaped or any(map(_has_custom_serializer, nodes_in(one.node)))
        }
        self.is_needed = (
            self._is_polymorphic
            or adapter.rewrites_input
            or adapter.validator is not adapter.pydantic
            or bool(self._fragile or self._duck_typed)
            or any(node.get("serialization_exclude_if") for node in nodes)
        )
        """Whether the class itself can lose a value, apart from the format."""

    def check(self, sent: Any, received: Any, path: str = "value", field: Field | None = None) -> None:
        """Compares a value with what its class reads. `received` is None if the class cannot read it."""
        if isinstance(sent, bytes) and id(field) in self._converted:
            return
        if self._is_json:
            self._check_json_scalar(sent, received, path)
        if type(sent) in (str, int, float, bool) or sent is None:
            return
        if (own := members(sent)) is not None:
            self._check_instance(sent, own, received, path, field)
        elif isinstance(sent, dict):
            for key, one in sent.items():
                other = received.get(key) if isinstance(received, dict) else None
                self.check(one, other, f"{path}.{key}", field)
        elif isinstance(sent, list | tuple | set | frozenset):
            is_aligned = isinstance(received, list | tuple) and len(received) == len(sent)
            for index, one in enumerate(sent):
                self.check(one, received[index] if is_aligned else None, f"{path}[{index}]", field)

    def _check_json_scalar(self, sent: Any, received: Any, path: str) -> None:
        if isinstance(sent, str) and isinstance(received, bytes):
            raise ValueError(f"{path} is text, but would be read as bytes")
        if type(sent) in (str, int, bool) or sent is None:
            return
        if isinstance(sent, float) and not math.isfinite(sent):
            if not (self._writes_non_finite and isinstance(received, float) and str(received) == str(float(sent))):
                raise ValueError(f"{path} is {sent}, which JSON cannot represent")
        elif isinstance(sent, bytes) and isinstance(received, str):
            raise ValueError(f"{path} has bytes, but would be read as text. Declare it as bytes")
        elif isinstance(sent, bytes) and isinstance(received, bytes) and sent != received:
            raise ValueError(
                f"{path} would be read as other bytes. If a serializer converts it, declare its return type"
            )
        elif isinstance(sent, enum.Enum) and isinstance(received, enum.Enum) and type(sent) is not type(received):
            raise _other_class(sent, received, path)
        elif self._has_functions:  # They may convert a time.
            return
        elif _is_naive(sent) and isinstance(received, datetime) and received.tzinfo:
            raise ValueError(f"{path} has no time zone, but would be read with one. Use an aware datetime")
        elif (
            self._has_time_format
            and isinstance(sent, timedelta)
            and isinstance(received, timedelta)
            and sent != received
        ):
            raise ValueError(f"{path} would be read as {received}. Write durations in seconds, or with a serializer")

    def _may_be_read_as(self, sent: Any, received: Any) -> bool:
        kinds = {type(received), _origin(received)}
        return _origin(sent) in kinds or not kinds.isdisjoint(self._adapter.lineage(type(sent)))

    def _check_instance(self, sent: Any, own: dict[str, Any], received: Any, path: str, outer: Field | None) -> None:
        other, is_duck_typed = members(received), id(outer) in self._duck_typed
        if other is not None and self._is_json and not self._may_be_read_as(sent, received):
            raise _other_class(sent, received, path)
        if other is not None and (is_duck_typed or self._is_polymorphic) and own.keys() - other.keys():
            raise _other_class(sent, received, path)
        kinds = type(sent if other is None else received).__mro__
        layout = next((self._adapter.layouts[one] for one in kinds if one in self._adapter.layouts), None)
        if layout is None or (other is None and received is not None):  # A root model, or an instance in Any.
            self.check(own, received if other is None else other, path, outer)
            return
        extras = getattr(sent, "__pydantic_extra__", None) or {}
        if hidden := extras.keys() & layout.keys:
            raise ValueError(f"{path} has the extra fields {sorted(hidden)}, which would replace declared ones")
        self.check(extras, getattr(received, "__pydantic_extra__", None), path)
        for field in layout.fields:
            if field.key is None:
                continue
            one, back, place = (
                getattr(sent, field.name, None),
                getattr(received, field.name, None),
                f"{path}.{field.key}",
            )
            if (is_omitted := field.node.get("serialization_exclude_if")) and is_omitted(one):
                if other is not None and repr(one) != repr(back) and one != back:
                    raise ValueError(f"{place} is omitted by exclude_if, but would be read as its default {back!r:.80}")
                continue
            if other is not None and id(field) in self._fragile and one != back:
                raise ValueError(f"{path}.{field.name} would be read as another value. Give each field its own alias")
            self.check(one, back, place, field)


def _is_naive(value: Any) -> bool:
    return isinstance(value, datetime) and value.tzinfo is None


def _has_serializer(node: Node) -> bool:
    return isinstance(node.get("serialization"), dict) and "function" in node["serialization"]


def _has_custom_serializer(node: Node) -> bool:
    """Excludes pydantic's own serializers, and those without a return type, whose text would be written as base64."""
    if not _has_serializer(node) or "return_schema" not in node["serialization"]:
        return False
    return str(getattr(node["serialization"]["function"], "__module__", "")).partition(".")[0] != "pydantic"


def _is_duck_typed(node: Node) -> bool:
    """Whether an instance is written with the fields of its own class. Older releases of pydantic use a wrapper."""
    own = node.get("serialization")
    return isinstance(own, dict) and {"type": "any"} in (own, own.get("schema"))


def _is_fragile(layout: Layout, field: Field) -> bool:
    """Whether the field may be read from another field's key."""
    others = {one.key for one in layout.fields if one is not field} | layout.computed
    return field.key is not None and (field.key in others or any(path[0] in others for path in field.paths))


def _other_class(sent: Any, received: Any, path: str) -> ValueError:
    return ValueError(
        f"{path} is a {type(sent).__name__}, but would be read as a {type(received).__name__}."
        " Use a union whose classes differ in a Literal field, or a list of event types"
    )


def _origin(value: Any) -> Any:
    """The class of a value, without the parameters of a generic model."""
    return getattr(value, "__pydantic_generic_metadata__", {}).get("origin") or type(value)
