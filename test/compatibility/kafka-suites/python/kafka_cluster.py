"""Takes the place of a module with which confluent-kafka's tests start Kafka."""

import pytest


class KafkaCluster:
    def __init__(self, **conf):
        pytest.skip("these tests start no Kafka of their own")
