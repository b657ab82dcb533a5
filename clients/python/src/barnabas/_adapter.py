"""Validates what pydantic has serialized for a type. pydantic may expect other keys than those that it writes."""

from __future__ import annotations

import json
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from ._codecs import nodes_in, optional_module

Node = dict[str, Any]
"""A part of a pydantic core schema."""
Path = tuple[str | int, ...]


@dataclass(frozen=True)
class Field:
    name: str
    node: Node
    key: str | None
    """The key that serialization writes, or None if the field is excluded."""
    paths: tuple[Path, ...]
    """The places that validation tries, in order."""

    @property
    def is_renamed(self) -> bool:
        return self.key is not None and (self.key,) not in self.paths


@dataclass(frozen=True)
class Layout:
    """The fields of a model, dataclass or TypedDict."""

    fields: list[Field]
    computed: set[str]
    ignores_extras: bool

    @property
    def keys(self) -> set[str]:
        return {one.key for one in self.fields if one.key is not None} | self.computed


class Adapter:
    def __init__(self, kind: Any, extra: str) -> None:
        self.pydantic = optional_module("pydantic", extra).TypeAdapter(kind)
        self._root: Node = dict(self.pydantic.core_schema)  # This builds a deferred schema.
        self.nodes = list(nodes_in(self._root))
        self._definitions = {node["ref"]: node for node in self.nodes if isinstance(node.get("ref"), str)}
        self._layouts: dict[int, Layout] = {}
        self.layouts: dict[Any, Layout] = {}
        """By class."""
        for node in self.of_type("model", "dataclass", "typed-dict"):
            for inner in self._branches([] if node.get("root_model") else [node]):
                if "fields" in inner:
                    self._layouts[id(inner)] = self.layouts[node.get("cls")] = _layout(inner, node.get("config", {}))
        self._keys = {key for layout in self._layouts.values() for key in layout.keys}
        self.rewrites_input = bool(self.of_type("json")) or any(
            any(one.is_renamed for one in layout.fields) or (layout.computed and not layout.ignores_extras)
            for layout in self._layouts.values()
        )
        self._unions = [set(self._classes_in(node)) for node in self.of_type("union", "tagged-union")]
        self.validator = self.pydantic
        if any(node.get("init") is False for node in self.of_type("dataclass-field")):
            self.validator = _validator_of_all_fields(self._root, optional_module("pydantic_core", extra))

    def of_type(self, *types: str) -> list[Node]:
        return [node for node in self.nodes if node.get("type") in types]

    def lineage(self, kind: type) -> Iterator[type]:
        """The classes that an instance may be written as: its own, and its bases up to one that a union tells apart."""
        for index, base in enumerate(kind.__mro__):
            if any(base in union and not union.isdisjoint(kind.__mro__[:index]) for union in self._unions):
                return
            yield base

    def validate(self, data: Any) -> Any:
        return self.validator.validate_python(self.as_input(data))

    def as_input(self, data: Any, writer_keys: frozenset[str] = frozenset()) -> Any:
        """Moves serialized fields to where validation looks, unless the writer uses the validation aliases itself."""
        return self._rewrite([self._root], data, writer_keys - self._keys) if self.rewrites_input else data

    def _branches(self, nodes: Iterable[Any]) -> Iterator[Node]:
        """The alternatives of the nodes, without wrappers such as defaults, validators and references."""
        for node in nodes:
            if isinstance(node, tuple):  # A choice with a label.
                node = node[0]
            if not isinstance(node, dict):
                continue
            inner = self._inner(node)
            yield from self._branches(inner) if inner and node["type"] != "json" else [node]

    def _inner(self, node: Node) -> list[Any]:
        if "schema_ref" in node:
            return [self._definitions.get(node["schema_ref"])]
        choices = node.get("choices") or node.get("steps") or []
        wrapped = [node[key] for key in ("schema", "json_schema", "lax_schema") if key in node]
        return wrapped or list(choices.values() if isinstance(choices, dict) else choices)

    def _classes_in(self, node: Any) -> Iterator[Any]:
        node = node[0] if isinstance(node, tuple) else node
        if isinstance(node, dict) and "cls" in node:
            yield node["cls"]
        elif isinstance(node, dict):
            for inner in self._inner(node):
                yield from self._classes_in(inner)

    def _rewrite(self, nodes: list[Any], data: Any, writer_keys: frozenset[str]) -> Any:
        branches = list(self._branches(nodes))
        if data is not None and not isinstance(data, str | bytes) and {one["type"] for one in branches} == {"json"}:
            return json.dumps(self._rewrite([one.get("schema") for one in branches], data, writer_keys))
        if type(data) is list:
            return [
                self._rewrite([_item_node(one, index) for one in branches], item, writer_keys)
                for index, item in enumerate(data)
            ]
        if not isinstance(data, dict):
            return data
        layouts = [self._layouts[id(one)] for one in branches if id(one) in self._layouts]
        maps = [one.get("values_schema") for one in branches if "values_schema" in one or one["type"] == "dict"]
        layout = max(layouts, key=lambda one: self._fit(one, data), default=None)
        if layout is None or (maps and not layout.keys >= data.keys()):
            return {key: self._rewrite(maps, one, writer_keys) for key, one in data.items()}
        return self._rewrite_fields(layout, data, writer_keys)

    def _fit(self, layout: Layout, data: dict[str, Any]) -> tuple[bool, int, int]:
        has_literals = all(self._allows(one.node["schema"], data[one.key]) for one in layout.fields if one.key in data)
        return has_literals, len(layout.keys & data.keys()), -len(layout.keys)

    def _allows(self, node: Node, value: Any) -> bool:
        """False if the node has only literals, and none of them is the value."""
        return any(
            value in [getattr(literal, "value", literal) for literal in one["expected"]] if "expected" in one else True
            for one in self._branches([node])
        )

    def _rewrite_fields(self, layout: Layout, data: dict[str, Any], writer_keys: frozenset[str]) -> dict[str, Any]:
        result, moves = dict(data), []
        foreign = (data.keys() - layout.keys) | writer_keys
        taken = {one.key for one in layout.fields if not one.is_renamed}
        for field in layout.fields:
            if field.key is None or field.key not in data:
                continue
            if field.is_renamed and any(path[0] in foreign for path in field.paths):
                continue
            value = self._rewrite([field.node["schema"]], data[field.key], writer_keys)
            if not field.is_renamed:
                result[field.key] = value
                continue
            if not layout.ignores_extras:
                result.pop(field.key, None)
            moves += [(path, value) for path in field.paths if path[0] not in taken][:1]
        if not layout.ignores_extras:
            for key in layout.computed - taken:
                result.pop(key, None)
        for path, value in moves:
            result = _with(result, path, value)
        return result


def _layout(node: Node, config: Mapping[str, Any]) -> Layout:
    by_name = config.get("populate_by_name") or config.get("validate_by_name")
    declared = node["fields"] if isinstance(node["fields"], dict) else {one["name"]: one for one in node["fields"]}
    fields = []
    for name, one in declared.items():
        alias = one.get("validation_alias") if config.get("validate_by_alias", True) else None
        choices = [[alias]] if isinstance(alias, str) else [alias] if alias and isinstance(alias[0], str) else alias
        paths = (*map(tuple, choices or ()), *([(name,)] if by_name or not choices else []))
        is_excluded = one.get("serialization_exclude") or one.get("init_only")
        fields.append(Field(name, one, None if is_excluded else one.get("serialization_alias") or name, paths))
    computed = {one.get("alias") or one["property_name"] for one in node.get("computed_fields", ())}
    extras = node.get("extra_behavior") or config.get("extra_fields_behavior")
    return Layout(fields, computed, extras in (None, "ignore"))


def _item_node(node: Node, index: int) -> Any:
    items = node.get("items_schema")
    if items is None:  # A named tuple.
        declared = node.get("arguments_schema", {}).get("arguments_schema") or node.get("fields")
        items = [one["schema"] for one in declared] if isinstance(declared, list) else []
    if not isinstance(items, list):
        return items
    return items[min(index, len(items) - 1)] if items else None


def _with(container: Any, path: Path, value: Any) -> Any:
    """Returns a copy of the container that has the value at the path."""
    if not path:
        return value
    step = path[0]
    if isinstance(step, str):
        entries = container if isinstance(container, dict) else {}
        return {**entries, step: _with(entries.get(step), path[1:], value)}
    items = list(container) if isinstance(container, list) else []
    items += [None] * ((step + 1 if step >= 0 else -step) - len(items))
    items[step] = _with(items[step], path[1:], value)
    return items


def _validator_of_all_fields(root: Node, core: Any) -> Any:
    """pydantic writes a dataclass field with init=False, but would read its default."""

    def patched(tree: Any) -> Any:
        if type(tree) is list:
            return [patched(one) for one in tree]
        if type(tree) is not dict:
            return tree
        node = {key: one if key == "default" and "type" in tree else patched(one) for key, one in tree.items()}
        return {**node, "init": True} if node.get("type") == "dataclass-field" else node

    try:
        return core.SchemaValidator(patched(root), _use_prebuilt=False)
    except TypeError:  # Older releases lack the option.
        return core.SchemaValidator(patched(root))
