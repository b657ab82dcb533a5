"""JSON payloads through pydantic. Bytes are standard base64, as in the other libraries."""

from __future__ import annotations

import base64
import copy
import functools
import json
from collections.abc import Callable
from typing import Any

from ._adapter import Adapter
from ._codecs import Source, nodes_in, optional_module
from ._round_trip import RoundTrip
from .v1 import schema_service_pb2 as schemas

Node = dict[str, Any]


class JsonCodec:
    type = schemas.SCHEMA_TYPE_JSON

    def __init__(self, kind: Any) -> None:
        self._adapter = Adapter(kind, "json")
        self._round_trip = RoundTrip(self._adapter, is_json=True)
        self._core = optional_module("pydantic_core", "json")
        self._schema_error: Exception | None = None
        try:
            self._schema: Node = self._adapter.pydantic.json_schema(mode="serialization")
        except optional_module("pydantic", "json").PydanticInvalidForJsonSchema as error:
            self._schema, self._schema_error = {}, error  # Only a writer needs the schema.
        self.name: str | None = _branches(self._schema, self._schema)[0].get("title")
        # Only a closed object can gain an optional property without breaking backward compatibility.
        for one in (self._schema, *self._schema.get("$defs", {}).values()):
            if "properties" in one:
                one.setdefault("additionalProperties", False)
        core_nodes = self._adapter.nodes
        is_hex = any(node.get("ser_json_bytes") == "hex" for node in core_nodes)
        self._has_bytes = not is_hex and any(_is_text_bytes(node) for node in nodes_in(self._schema))
        self._has_json_serializers = any(
            "function" in node and str(node.get("when_used")).startswith("json") for node in core_nodes
        )
        self._is_one_way = any(_is_one_way(node) for node in core_nodes)

    def for_events(self) -> JsonCodec:
        """Readers find the event type in the title of the root, which the schema of a recursive class lacks."""
        self._schema["title"] = self.name
        return self

    def legacy(self) -> JsonCodec | None:
        """The codec for the schema that release 0.2 derived, if that differs: it has bytes as UTF-8 text."""
        if not self._has_bytes:
            return None
        codec = copy.copy(self)
        codec._has_bytes = False
        return codec

    def source(self) -> Source:
        if self._schema_error is not None:
            raise self._schema_error
        schema = json.loads(json.dumps(self._schema))
        nodes = list(nodes_in(schema)) if self._has_bytes else []
        for node in [node for node in nodes if isinstance(node.get("default"), str)]:
            if any(_is_text_bytes(one) for one in _branches(schema, node)):
                node["default"] = base64.b64encode(node["default"].encode()).decode()
        for node in filter(_is_text_bytes, nodes):
            for keyword in ("format", "minLength", "maxLength"):
                node.pop(keyword, None)
            node["contentEncoding"] = "base64"
        return Source(json.dumps({"$schema": "https://json-schema.org/draft/2020-12/schema", **schema}))

    def encode(self, value: Any) -> bytes:
        payload = self._write(value)
        # pydantic does not validate when it serializes, so read the payload as a consumer would.
        try:
            received = self._read(payload)
        except Exception as error:
            self._round_trip.check(value, None)
            # Any other error says nothing about the value. For example, a validator needs a context.
            if isinstance(error, ValueError) and not self._is_one_way:
                raise
        else:
            self._round_trip.check(value, received)
        return payload

    def decode(self, payload: bytes, writer: str) -> Any:
        _, has_text_bytes, keys = _describe(writer)
        try:
            return self._read(payload, has_text_bytes, keys)
        except ValueError:
            # Go writes null for an empty slice.
            filled = _convert(self._schema, self._schema, json.loads(payload), _empty_for_null)
        return self._read(json.dumps(filled).encode(), has_text_bytes, keys)

    def written_name(self, payload: bytes, writer: str) -> str | None:
        return _describe(writer)[0]

    def _write(self, value: Any) -> bytes:
        if self._has_bytes:
            return bytes(self._core.to_json(_convert(self._schema, self._schema, self._dump(value), _to_base64)))
        return bytes(self._adapter.pydantic.dump_json(value, by_alias=True, warnings="error"))

    def _dump(self, value: Any) -> Any:
        try:
            return self._adapter.pydantic.dump_python(value, mode="json", by_alias=True, warnings="error")
        except ValueError as error:
            # JSON mode fails for bytes that are not UTF-8. Python mode keeps them, but skips JSON-only serializers.
            if self._has_json_serializers:
                raise ValueError(f"{error}. Next to JSON-only serializers, declare bytes as Base64Bytes") from error
            return self._adapter.pydantic.dump_python(value, by_alias=True, warnings="error")

    def _read(self, payload: bytes, has_text_bytes: bool = False, writer_keys: frozenset[str] = frozenset()) -> Any:
        adapter = self._adapter
        if self._has_bytes and not has_text_bytes:
            plain = _convert(self._schema, self._schema, json.loads(payload), _from_base64)
            return adapter.validator.validate_python(adapter.as_input(plain, writer_keys), strict=False)
        if (
            adapter.rewrites_input
            and (rewritten := adapter.as_input(plain := json.loads(payload), writer_keys)) != plain
        ):
            payload = json.dumps(rewritten).encode()
        return adapter.validator.validate_json(payload)


@functools.lru_cache(maxsize=1024)
def _describe(writer: str) -> tuple[str | None, bool, frozenset[str]]:
    """Returns a schema's title, whether it has bytes as UTF-8 text, as pydantic writes them, and its property names."""
    schema = json.loads(writer)
    title = schema.get("title") if isinstance(schema, dict) else None
    nodes = list(nodes_in(schema))
    keys = frozenset(key for node in nodes if isinstance(node.get("properties"), dict) for key in node["properties"])
    return title, any(map(_is_text_bytes, nodes)), keys


def _is_text_bytes(node: Node) -> bool:
    return node.get("format") == "binary" and "contentEncoding" not in node


def _is_one_way(node: Node) -> bool:
    """Whether this part of a core schema may write a form that its own validation rejects."""
    serialization = node.get("serialization")
    return bool(
        node.get("serialization_exclude")
        or node.get("init_only")
        or node.get("computed_fields")
        or node.get("serialization_alias") != node.get("validation_alias")
        or node.get("type") in ("function-before", "function-plain", "json")
        or (isinstance(serialization, dict) and "function" in serialization)
    )


def _branches(root: Node, node: Any) -> list[Node]:
    """The alternatives of a node, with references followed."""
    if not isinstance(node, dict):
        return [{}]
    if "$ref" in node:
        return _branches(root, root.get("$defs", {}).get(node["$ref"].rpartition("/")[2]))
    alternatives = node.get("anyOf") or node.get("oneOf") or node.get("allOf")
    return [one for branch in alternatives for one in _branches(root, branch)] if alternatives else [node]


def _fit(node: Node, value: dict[str, Any]) -> tuple[bool, bool, int]:
    properties = node.get("properties", {})
    shared = properties.keys() & value.keys()
    has_constants = all(properties[name].get("const", value[name]) == value[name] for name in shared)
    return has_constants, all(name in value for name in node.get("required", ())), len(shared)


def _convert(root: Node, node: Any, value: Any, scalar: Callable[[list[Node], Any], Any]) -> Any:
    """Applies `scalar` to each scalar of a value, with the schemas that it may have."""
    branches = _branches(root, node)
    if isinstance(value, dict):
        objects = (one for one in branches if one.get("type") == "object")
        own: Node = max(objects, key=lambda one: _fit(one, value), default={})
        properties = own.get("properties", {})
        others = next(iter(own.get("patternProperties", {}).values()), own.get("additionalProperties"))
        return {key: _convert(root, properties.get(key, others), one, scalar) for key, one in value.items()}
    if isinstance(value, list | tuple | set | frozenset):
        own = next((one for one in branches if one.get("type") == "array"), {})
        first = dict(enumerate(own.get("prefixItems", ())))
        return [_convert(root, first.get(index, own.get("items")), one, scalar) for index, one in enumerate(value)]
    return scalar(branches, value)


def _means_bytes(branches: list[Node]) -> bool:
    return {_is_text_bytes(one) for one in branches if one.get("type") == "string"} == {True}


def _to_base64(branches: list[Node], value: Any) -> Any:
    if not isinstance(value, str | bytes) or not _means_bytes(branches):
        return value
    return base64.b64encode(value.encode() if isinstance(value, str) else value).decode()


def _from_base64(branches: list[Node], value: Any) -> Any:
    return base64.b64decode(value, validate=True) if isinstance(value, str) and _means_bytes(branches) else value


def _empty_for_null(branches: list[Node], value: Any) -> Any:
    if value is not None or len(branches) > 1 or "properties" in branches[0]:
        return value
    empty: dict[str, Any] = {"array": [], "object": {}}
    return "" if _means_bytes(branches) else empty.get(str(branches[0].get("type")))
