"""
Takes the place of the fixtures with which aiokafka's tests start Kafka in Docker. Theirs are beside it, as suite_conftest.py.
"""

import os
from types import SimpleNamespace

import pytest

from .suite_conftest import *  # noqa: F403


@pytest.fixture(scope="session")
def kafka_server():
    host, port = os.environ["KAFKA"].split(":")
    place = {"host": host, "port": int(port), "hosts": [os.environ["KAFKA"]]}
    return SimpleNamespace(**place, ssl_port=None, sasl_plain_port=None, sasl_ssl_port=None)


def left_out(scope):
    return pytest.fixture(scope=scope)(lambda: None)


acl_manager = left_out("class")
kafka_config = left_out("class")
kerberos_utils = left_out("class")
ssl_folder = left_out("session")
