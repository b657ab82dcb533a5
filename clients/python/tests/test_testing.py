"""The test server's reset."""

import pytest

from barnabas import Client
from barnabas.testing import Node


@pytest.mark.parametrize("value", ["first", "second"])
def test_each_test_gets_an_empty_node(barnabas_clean_client: Client, value: str) -> None:
    barnabas_clean_client.producer().send("orders", value).result()
    assert [record.text for record in barnabas_clean_client.consume("orders", stop_at_end=True)] == [value]


def test_a_restart_after_a_reset_keeps_the_address_and_the_new_data(barnabas_clean_node: Node) -> None:
    node = barnabas_clean_node
    node.reset()
    with Client(node.address, tls=False) as client:
        client.producer().send("orders", "kept").result()
        node.stop()
        node.start()
        assert [record.text for record in client.consume("orders", stop_at_end=True)] == ["kept"]
