"""The interface of a Serde's payload formats, and the helpers that they share."""

from __future__ import annotations

import functools
import importlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, fields, is_dataclass
from typing import Any, Protocol

from .v1 import schema_service_pb2 as schemas


@dataclass(frozen=True)
class Source:
    """The text of a schema, and the schemas that it imports, by name."""

    text: str
    imports: Mapping[str, Source] = field(default_factory=dict)


class Codec(Protocol):
    type: schemas.SchemaType
    name: str | None
    """The full name of the record or message, or the title of a JSON schema."""

    def source(self) -> Source: ...

    def encode(self, value: Any) -> bytes: ...

    def decode(self, payload: bytes, writer: str) -> Any:
        """`writer` is the schema that the payload was written with."""

    def written_name(self, payload: bytes, writer: str) -> str | None:
        """The name of the payload's type."""


def optional_module(module: str, extra: str) -> Any:
    try:
        return importlib.import_module(module)
    except ImportError:
        raise ImportError(f'This format needs {module}. Install it, or this package\'s extra "{extra}".') from None


def members(value: Any) -> dict[str, Any] | None:
    """The fields of a dataclass or pydantic model, by their serialized names. None for any other value."""
    kind: Any = type(value)
    names = _field_names(kind)
    return None if names is None else {key: getattr(value, name, None) for key, name in names.items()}


@functools.lru_cache(maxsize=1024)
def _field_names(kind: Any) -> dict[str, str] | None:
    declared = getattr(kind, "__pydantic_fields__", None) or getattr(kind, "model_fields", None)
    if isinstance(declared, dict):
        return {info.serialization_alias or name: name for name, info in declared.items()}
    return {one.name: one.name for one in fields(kind)} if is_dataclass(kind) else None


def nodes_in(tree: Any) -> Iterator[dict[str, Any]]:
    """Yields each dictionary of a JSON schema or pydantic core schema."""
    if isinstance(tree, dict):
        yield tree
        tree = list(tree.values())
    if isinstance(tree, list | tuple):
        for one in tree:
            yield from nodes_in(one)
