import os
import re
import time
from collections.abc import Callable
from pathlib import Path

import pytest

os.environ["PATH"] = f"{Path(__file__).resolve().parents[3] / 'bin'}{os.pathsep}{os.environ['PATH']}"

TIMEOUT = 300  # Only ends a test that hangs.


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + TIMEOUT
    while not condition():
        assert time.monotonic() < deadline, "the condition never held"
        time.sleep(0.02)


@pytest.fixture(scope="session")
def barnabas_config() -> dict[str, str | int | bool]:
    return {"group.consumer.heartbeat.interval.ms": 500}


@pytest.fixture
def topic(request: pytest.FixtureRequest) -> str:
    """A name that no other test uses."""
    return re.sub(r"\W", "-", request.node.name)
