"""Reads partition 0 of each topic with librdkafka. clients.ts describes the arguments and output."""

import sys

from confluent_kafka import OFFSET_BEGINNING, Consumer, KafkaError, TopicPartition

broker, level, *topics = sys.argv[1:]
consumer = Consumer(
    {
        "bootstrap.servers": broker,
        "isolation.level": level,
        "group.id": "unused",
        "enable.auto.commit": False,
        "enable.partition.eof": True,
        "auto.offset.reset": "error",
        "check.crcs": True,
    }
)
consumer.assign([TopicPartition(topic, 0, OFFSET_BEGINNING) for topic in topics])
while True:
    message = consumer.poll()
    error = message.error()
    if error is not None and error.code() != KafkaError._PARTITION_EOF:
        sys.exit(f"{message.topic()}: {error}")
    print("record" if error is None else "position", message.topic(), message.offset(), flush=True)
