"""Typed values. The command-line tool, which has other codecs, reads and writes the same records."""

import json
import subprocess
from dataclasses import dataclass
from typing import Any

import pytest
from pydantic import BaseModel

from barnabas import Client, Record, SerializationError
from barnabas._codecs import Source
from barnabas.testing import Node, find_command
from barnabas.v1 import record_pb2
from barnabas.v1.schema_service_pb2 import SCHEMA_TYPE_JSON

AVRO: dict[str, Any] = {
    "type": "record",
    "name": "Order",
    "fields": [{"name": "id", "type": "long"}, {"name": "item", "type": "string"}],
}


@dataclass
class Order:
    id: int
    item: str


class Model(BaseModel):
    id: int
    item: str


class Newer(Model):
    note: str = "none"


def write(client: Client, topic: str, value: bytes) -> Record:
    client.producer().send(topic, value).result()
    return list(client.consume(topic, stop_at_end=True))[-1]


@pytest.mark.parametrize(
    ("value", "avro", "expected"),
    [
        (Order(7, "tea"), None, {"id": 7, "item": "tea"}),
        (Model(id=7, item="tea"), None, {"id": 7, "item": "tea"}),
        (Order(7, "tea"), AVRO, {"id": 7, "item": "tea"}),
        ({"id": 7, "item": "tea"}, AVRO, {"id": 7, "item": "tea"}),
        (record_pb2.ConsumedRecord(topic="tea"), None, {"topic": "tea"}),  # Not its file's first, and with an import.
    ],
)
def test_a_serde_round_trips_values(
    barnabas_node: Node, barnabas_client: Client, topic: str, value: Any, avro: Any, expected: dict[str, Any]
) -> None:
    serde = barnabas_client.serde(topic, type(value), avro=avro)
    record = write(barnabas_client, topic, serde.encode(value))
    assert barnabas_client.serde(topic, type(value), avro=avro).decode(record) == value
    command = [*find_command(), "consume", topic, "--from-beginning", "-e", "--decode", "-b", barnabas_node.address]
    assert json.loads(subprocess.check_output(command)).items() >= expected.items()


def test_a_schema_can_gain_an_optional_field(barnabas_client: Client, topic: str) -> None:
    record = write(barnabas_client, topic, barnabas_client.serde(topic, Model).encode(Model(id=1, item="a")))
    assert record.json() == {"id": 1, "item": "a"}
    newer = barnabas_client.serde(topic, Newer)
    assert newer.encode(newer.decode(record)).endswith(b'"note":"none"}')

    topic += "-avro"
    record = write(barnabas_client, topic, barnabas_client.serde(topic, Order, avro=AVRO).encode(Order(1, "a")))
    schema = {**AVRO, "fields": [*AVRO["fields"], {"name": "note", "type": "string", "default": "new"}]}
    assert barnabas_client.serde(topic, Newer, avro=schema).decode(record).note == "new"
    with pytest.raises(SerializationError, match="has schema id"):
        record.json()


class File(BaseModel):
    data: bytes


def register_as_release_0_2(client: Client, subject: str) -> bytes:
    """Returns the header of its records."""
    schema = {**File.model_json_schema(mode="serialization"), "additionalProperties": False}
    text = json.dumps({"$schema": "https://json-schema.org/draft/2020-12/schema", **schema})
    version = client.serde(subject, File)._publish(subject, SCHEMA_TYPE_JSON, Source(text), True)
    return b"\0" + version.id.to_bytes(4, "big")


def test_bytes_stay_text_under_the_schema_of_release_0_2(barnabas_client: Client, topic: str) -> None:
    header = register_as_release_0_2(barnabas_client, f"{topic}-value")
    existing = barnabas_client.serde(topic, File, register=False)
    assert existing.encode(File(data=b"text")) == header + b'{"data":"text"}'
    assert existing.decode(write(barnabas_client, topic, existing.encode(File(data=b"abcd")))).data == b"abcd"
    with pytest.raises(SerializationError, match="utf-8"):
        existing.encode(File(data=b"\xff"))
    for register in (True, False):
        assert (
            barnabas_client.serde(topic, File, register=register).encode(File(data=b"\xff"))[5:] == b'{"data":"/w=="}'
        )


def test_a_key_keeps_the_bytes_of_release_0_2(barnabas_client: Client, topic: str) -> None:
    header = register_as_release_0_2(barnabas_client, f"{topic}-key")
    assert barnabas_client.serde(topic, File, key=True).encode(File(data=b"text")) == header + b'{"data":"text"}'


def test_a_schema_mismatch_names_the_record(barnabas_client: Client, topic: str) -> None:
    headers = barnabas_client.serde(topic, record_pb2.Header)
    record = write(barnabas_client, topic, headers.encode(record_pb2.Header(key="a")))
    with pytest.raises(SerializationError, match="offset 0: it is a message of type Header"):
        barnabas_client.serde(topic, record_pb2.Record).decode(record)
    with pytest.raises(SerializationError, match="PROTOBUF"):
        barnabas_client.serde(topic, Order).decode(record)
    for value in (b"plain", b"\0\0\0\7\7x"):
        with pytest.raises(SerializationError):
            headers.decode(write(barnabas_client, topic, value))
    wrong: Any = "seven"
    with pytest.raises(SerializationError, match="Cannot encode"):
        barnabas_client.serde(topic, Order).encode(Order(wrong, "a"))
