"""Prints the jobs per second of a queue worker with an empty handler, from the first job to the last.

python worker_rate.py HOST:PORT QUEUE JOBS GROUP CONCURRENCY
"""

import sys
import time

import barnabas

address, queue, jobs, group, concurrency = sys.argv[1:]
times: list[float] = []

with barnabas.Client(address) as client:

    def handle(_: barnabas.Record) -> None:
        times.append(time.perf_counter())
        if len(times) >= int(jobs):
            client.stop()

    client.work(queue, handle, group=group, concurrency=int(concurrency)).wait()
print(int(jobs) / (times[-1] - times[0]))
