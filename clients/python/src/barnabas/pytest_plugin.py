"""pytest fixtures. Installing the package registers them."""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from .client import Client
from .testing import Node


@pytest.fixture(scope="session")
def barnabas_config() -> dict[str, str | int | bool]:
    """The configuration of `barnabas_node` and `barnabas_clean_node`. Override this fixture to change it."""
    return {}


@pytest.fixture(scope="session")
def barnabas_node(barnabas_config: dict[str, str | int | bool]) -> Iterator[Node]:
    """A real node that all tests of the session share."""
    with Node(barnabas_config) as node:
        yield node


@pytest.fixture
def barnabas_client(barnabas_node: Node) -> Iterator[Client]:
    """A client of `barnabas_node`, closed after the test."""
    with Client(barnabas_node.address, tls=False) as client:
        yield client


@pytest.fixture(scope="session")
def _barnabas_reused_node(barnabas_config: dict[str, str | int | bool]) -> Iterator[Node]:
    # Separate from barnabas_node, whose users may rely on its address and data for the whole session.
    with Node(barnabas_config) as node:
        yield node


@pytest.fixture
def barnabas_clean_node(_barnabas_reused_node: Node) -> Iterator[Node]:
    """A real node that is empty at the start of each test. All tests share its process."""
    yield _barnabas_reused_node
    _barnabas_reused_node.reset()


@pytest.fixture
def barnabas_clean_client(barnabas_clean_node: Node) -> Iterator[Client]:
    """A client of `barnabas_clean_node`, closed after the test."""
    with Client(barnabas_clean_node.address, tls=False) as client:
        yield client
