"""A transactional librdkafka producer, driven by kafka-producers.ts. Each line of JSON is a command, and gets one line back."""

import json
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

BOOTSTRAP, NAME, TOPIC, TRANSACTION_TIMEOUT_MS = sys.argv[1:]
TIMEOUT_SECONDS = 30

common = {"bootstrap.servers": BOOTSTRAP, "client.id": NAME, "log_level": 0, "reconnect.backoff.max.ms": 1000}
producer = Producer(
    {
        **common,
        "transactional.id": NAME,
        "transaction.timeout.ms": int(TRANSACTION_TIMEOUT_MS),
        # Small batches, so that several are in flight for a partition.
        "batch.num.messages": 2,
        "linger.ms": 0,
    }
)
consumer = Consumer({"group.id": NAME, "log_level": 0})
group = consumer.consumer_group_metadata()
consumer.close()


def retried(call, *args):
    """Retries as librdkafka's documentation asks, a limited number of times."""
    for attempts_left in (2, 1, 0):
        try:
            return call(*args, TIMEOUT_SECONDS)
        except KafkaException as error:
            if attempts_left == 0 or not error.args[0].retriable():
                raise


def send(records):
    for record in records:
        producer.produce(TOPIC, record["value"], partition=record["partition"])
    producer.flush(TIMEOUT_SECONDS)


COMMANDS = {
    "init": lambda _: retried(producer.init_transactions),
    "begin": lambda _: producer.begin_transaction(),
    "send": send,
    "offset": lambda at: retried(producer.send_offsets_to_transaction, [TopicPartition(TOPIC, 0, at)], group),
    "commit": lambda _: retried(producer.commit_transaction),
    "abort": lambda _: retried(producer.abort_transaction),
}

for line in sys.stdin:
    command, argument = json.loads(line)
    try:
        COMMANDS[command](argument)
        print("{}", flush=True)
    except KafkaException as error:
        print(json.dumps({"type": error.args[0].name(), "message": error.args[0].str()}), flush=True)
