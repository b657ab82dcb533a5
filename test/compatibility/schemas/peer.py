"""Confluent's own serializers for Python. `write` sends three records of each kind, `read` prints what it finds, as JSON."""
import json
import sys
import time

from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, descriptor_pool, json_format, message_factory

does, kafka, url, prefix = sys.argv[1:]
registry = SchemaRegistryClient({"url": url})


def message():
    """As a compiler would make it. Order is the second message of its file."""
    file = descriptor_pb2.FileDescriptorProto(name="order.proto", package="shop", syntax="proto3")
    file.message_type.add(name="Skipped")
    order = file.message_type.add(name="Order")
    order.field.add(name="id", number=1, type=3, label=1)
    order.field.add(name="name", number=2, type=9, label=1)
    pool = descriptor_pool.Default()
    pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))


Order = message()
fields = [{"name": "id", "type": "long"}, {"name": "name", "type": ["null", "string"], "default": None}]
avro = json.dumps({"type": "record", "name": "Order", "namespace": "shop", "fields": fields})
schema = json.dumps({"title": "Order", "type": "object", "properties": {"id": {"type": "integer"}, "name": {"type": "string"}}})
plain = {"use.deprecated.format": False}
kinds = {
    "avro": (AvroSerializer(registry, avro), AvroDeserializer(registry), dict),
    "json": (JSONSerializer(schema, registry), JSONDeserializer(None, schema_registry_client=registry), dict),
    "protobuf": (
        ProtobufSerializer(Order, registry, plain),
        ProtobufDeserializer(Order, plain, registry),
        lambda value: Order(**value),
    ),
}

if does == "write":
    producer = Producer({"bootstrap.servers": kafka})
    for kind, (serialize, _, make) in kinds.items():
        topic = f"{prefix}-{kind}"
        for number in range(1, 4):
            value = make({"id": number, "name": "ann"})
            producer.produce(topic, serialize(value, SerializationContext(topic, MessageField.VALUE)))
    sys.exit(producer.flush(30))

for kind, (_, deserialize, _) in kinds.items():
    topic = f"{prefix}-{kind}"
    consumer = Consumer({"bootstrap.servers": kafka, "group.id": f"python-{time.time()}", "auto.offset.reset": "earliest"})
    consumer.subscribe([topic])
    found, until = 0, time.time() + 60
    while found < 3 and time.time() < until:
        record = consumer.poll(1)
        if record is None or record.error():
            continue
        found += 1
        value = deserialize(record.value(), SerializationContext(topic, MessageField.VALUE))
        # 64-bit numbers are texts in the JSON of Protocol Buffers.
        value = value if isinstance(value, dict) else {"id": value.id, "name": json_format.MessageToDict(value).get("name")}
        print(json.dumps({"topic": topic, "value": value}))
    consumer.close()
