"""Takes the place of a module of kafka-python's tests that starts Kafka, and that their source package leaves out."""


class ExternalService:
    def __init__(self, host, port):
        pass

    def open(self):
        pass

    def stop(self):
        pass

    def close(self):
        pass


class SpawnedService:
    def __init__(self, *args, **options):
        raise RuntimeError("these tests start no Kafka of their own")
