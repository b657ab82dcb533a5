"""Measures the producer: one thread sends keyed records of 1 KiB one at a time, while another process reads them.

python throughput.py ADDRESS TOPIC
"""

import random
import subprocess
import sys
import time

import barnabas

WARM_UP, MEASURED = 4, 8


def read(client: barnabas.Client, topic: str) -> float:
    count, began = 0, time.monotonic()
    for _ in client.consume(topic, start="earliest"):
        elapsed = time.monotonic() - began
        count += elapsed > WARM_UP
        if elapsed > WARM_UP + MEASURED:
            break
    return count / MEASURED


def write(client: barnabas.Client, topic: str, seconds: float) -> float:
    value, count, began = bytes(1024), 0, time.monotonic()
    with client.producer() as producer:
        while time.monotonic() - began < seconds:
            producer.send(topic, value, key=b"%d" % random.getrandbits(20))
            count += 1
    return count / (time.monotonic() - began)


def main(address: str, topic: str, role: str = "write") -> None:
    with barnabas.Client(address) as client:
        if role == "read":
            print(f"read/s={read(client, topic):.0f}")
            return
        with subprocess.Popen([sys.executable, __file__, address, topic, "read"], stdout=subprocess.PIPE) as reader:
            write(client, topic, WARM_UP)
            rate = write(client, topic, MEASURED)
            while reader.poll() is None:  # The reader checks its time only when it gets a record.
                write(client, topic, 0.1)
            print(f"written/s={rate:.0f} {reader.communicate()[0].decode().strip()}")


if __name__ == "__main__":
    main(*sys.argv[1:])
