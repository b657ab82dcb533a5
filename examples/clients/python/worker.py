"""A queue worker. Records that begin with "bad" fail: they are retried, and then go to the topic QUEUE.dead.

python worker.py HOST:PORT[,HOST:PORT...] QUEUE [GROUP]
"""

import sys

import barnabas

if len(sys.argv) < 3:
    sys.exit(__doc__)
address, topic, group, *_ = [*sys.argv[1:], sys.argv[2]]


def handle(job: barnabas.Record) -> None:
    if job.text.startswith("bad"):
        raise ValueError("invalid job")
    print(f"{job.partition} {job.offset} {job.text}\n", end="", flush=True)  # One write: handlers run in parallel.


with barnabas.Client(address) as client:
    client.work(topic, handle, group=group, concurrency=10).wait()
