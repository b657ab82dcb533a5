"""The Python library or Confluent's serializers as a party of the matrix. See main.ts for the input and output."""

import functools
import importlib
import json
import os
import sys
from datetime import datetime
from enum import Enum

from google.protobuf.message import Message

party, action = sys.argv[1:]
CASES = importlib.import_module(f"{party}_cases").CASES


class Library:
    def __init__(self):
        self.barnabas = importlib.import_module("barnabas")
        self.client = self.barnabas.Client()

    @functools.cache
    def serde(self, case):
        topic, format, writers, readers, _ = CASES[case]
        types = writers if action == "write" else readers
        kind, schema = types[0] if len(types) == 1 else zip(*types)
        return self.client.serde(topic, kind, avro=schema if format == "AVRO" else None)

    def encode(self, case, sample):
        return self.serde(case).encode(sample[1])

    def decode(self, case, sample, data):
        """Returns the actual and the expected value."""
        return self.serde(case).decode(self.barnabas.Record("", 0, 0, 0, None, data, [])), sample[2]


class Confluent:
    """Reads each record with the writer's schema."""

    def __init__(self):
        from confluent_kafka.schema_registry import SchemaRegistryClient

        self.registry = SchemaRegistryClient({"url": os.environ["REGISTRY_URL"]})

    @functools.cache
    def serde(self, case, index):
        from confluent_kafka.schema_registry import avro, json_schema, protobuf
        from confluent_kafka.serialization import MessageField, SerializationContext

        topic, format, types, _, _ = CASES[case]
        (kind, schema), registry = types[index], self.registry
        conf = {"subject.name.strategy.type": "TOPIC" if len(types) == 1 else "TOPIC_RECORD"}
        convert = {
            ("AVRO", "write"): lambda: avro.AvroSerializer(registry, schema, conf=conf),
            ("AVRO", "read"): lambda: avro.AvroDeserializer(registry, conf=conf),
            ("JSON", "write"): lambda: json_schema.JSONSerializer(schema, registry, conf=conf),
            ("JSON", "read"): lambda: json_schema.JSONDeserializer(None, schema_registry_client=registry, conf=conf),
            ("PROTOBUF", "write"): lambda: protobuf.ProtobufSerializer(kind, registry, conf),
            ("PROTOBUF", "read"): lambda: protobuf.ProtobufDeserializer(kind, conf, registry),
        }[format, action]()
        return lambda value: convert(value, SerializationContext(topic, MessageField.VALUE))

    def encode(self, case, sample):
        return self.serde(case, sample[0])(sample[1])

    def decode(self, case, sample, data):
        actual = self.serde(case, sample[0])(data)
        return with_floats(actual, sample[1]) if CASES[case][1] == "JSON" else actual, sample[1]


def with_floats(actual, expected):
    """Untyped JSON does not tell a whole double from an integer."""
    if isinstance(actual, dict) and isinstance(expected, dict):
        return {key: with_floats(one, expected.get(key)) for key, one in actual.items()}
    if isinstance(actual, list) and isinstance(expected, list) and len(actual) == len(expected):
        return list(map(with_floats, actual, expected))
    return float(actual) if type(actual) is int and type(expected) is float else actual


def show(value):
    """Equal for equal values of the same types."""
    if isinstance(value, Message):
        return f"{value.DESCRIPTOR.full_name} {str(value)!r}"
    if isinstance(value, tuple) and party == "confluent":  # It takes a branch's name, but does not return it.
        return show(value[1])
    if isinstance(value, dict):
        return "{" + ", ".join(f"{key!r}: {show(value[key])}" for key in sorted(value)) + "}"
    if isinstance(value, list):
        return "[" + ", ".join(map(show, value)) + "]"
    if hasattr(value, "__dict__") and not isinstance(value, Enum):
        return type(value).__name__ + show(vars(value))
    return value.isoformat() if isinstance(value, datetime) else repr(value)


def outcome(record):
    case = record["case"]
    sample = CASES[case][4][record["sample"]]
    try:
        if action == "write":
            return {"hex": own.encode(case, sample).hex()}
        actual, expected = map(show, own.decode(case, sample, bytes.fromhex(record["hex"])))
        return {} if actual == expected else {"error": f"read {actual} instead of {expected}"}
    except Exception as error:
        return {"error": repr(error)}


own = Library() if party == "python" else Confluent()
json.dump([{**record, **outcome(record)} for record in json.load(sys.stdin)], sys.stdout)
