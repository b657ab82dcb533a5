"""Carries the OpenTelemetry context in record headers, if opentelemetry-api is installed."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING

try:
    from opentelemetry import context, propagate

    ENABLED = True
except ImportError:
    ENABLED = False

if TYPE_CHECKING:
    from opentelemetry.context import Context


def current_headers() -> dict[str, str]:
    carrier: dict[str, str] = {}
    if ENABLED and context.get_current():
        propagate.inject(carrier)
    return carrier


def extract(headers: Sequence[tuple[str, bytes | None]]) -> Context | None:
    if not ENABLED:
        return None
    return propagate.extract({name: value.decode(errors="replace") for name, value in headers if value is not None})


@contextmanager
def activate(headers: Sequence[tuple[str, bytes | None]]) -> Iterator[None]:
    """Makes the context in the headers the current one."""
    found = extract(headers) if headers else None
    token = context.attach(found) if found else None
    try:
        yield
    finally:
        if token is not None:
            context.detach(token)
