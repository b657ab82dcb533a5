"""Sends from forks, from children that exit without closing, and under gevent and proxy variables."""

import gc
import os
import subprocess
import sys
import weakref

import pytest
from conftest import TIMEOUT, until

from barnabas import Client
from barnabas.testing import Node

SEND = """
def send(*_):
    producer = barnabas.Client().producer()
    for _ in range(10):
        producer.send(TOPIC, "1")
"""
PROGRAMS = {
    "process": "child = multiprocessing.Process(target=send); child.start(); child.join()",
    "pool": "with multiprocessing.Pool(1) as pool: pool.map(send, [0])",
    "exit": "if os.fork() == 0: send(); os._exit(0)\nos.wait()",
    "in-loop": """
client = barnabas.Client()
client.producer().send(TOPIC + "-input", "1").result()
for _ in client.consume(TOPIC + "-input", stop_at_end=True):
    with multiprocessing.Pool(1) as pool: pool.map(send, [0])
""",
    "while-streaming": """
producer = barnabas.Client().producer()
for _ in range(20): producer.send(TOPIC + "-parent", "1").result()
child = multiprocessing.Process(target=send); child.start()
assert not barnabas._produce_stream._running
child.join()
assert producer.send(TOPIC + "-parent", "1").result(30) and child.exitcode == 0
""",
    "pipelined": """
producer = barnabas.Client().producer(batch_bytes=1)
for _ in range(10): producer.send(TOPIC, "1")
""",
    "after-use": """
with barnabas.Client() as client:
    client.admin.list_topics()
    child = multiprocessing.Process(target=send); child.start(); child.join()
    client.admin.list_topics()
""",
}


def run(node: Node, topic: str, program: str, prelude: str = "", **environment: str) -> str:
    code = f"{prelude}\nimport barnabas, multiprocessing, os\nTOPIC = {topic!r}\n{SEND}\n{program}"
    variables = {**os.environ, "BARNABAS_BOOTSTRAP": node.address, **environment}
    return subprocess.check_output([sys.executable, "-c", code], env=variables, text=True, timeout=2 * TIMEOUT)


def count(client: Client, topic: str) -> int:
    return len(list(client.consume(topic, stop_at_end=True)))


@pytest.mark.parametrize("name", PROGRAMS)
def test_a_subprocess_flushes_on_exit(barnabas_node: Node, barnabas_client: Client, topic: str, name: str) -> None:
    run(barnabas_node, topic, f"multiprocessing.set_start_method('fork')\n{PROGRAMS[name]}")
    assert count(barnabas_client, topic) == 10


def test_an_inherited_producer_raises(barnabas_node: Node, topic: str) -> None:
    program = """
producer = barnabas.Client().producer()
if os.fork() == 0:
    try:
        producer.send(TOPIC, "1")
    except barnabas.ClosedError as error:
        print(error, flush=True)
    os._exit(0)
os.wait()
"""
    assert "post_fork" in run(barnabas_node, topic, program)


def test_the_client_works_with_gevent(barnabas_node: Node, topic: str) -> None:
    program = "send()\nprint(next(iter(barnabas.Client().consume(TOPIC, group=TOPIC, start='earliest'))).text)"
    assert run(barnabas_node, topic, program, "from gevent import monkey; monkey.patch_all()") == "1\n"


def test_the_producer_pipelines_with_gevent(barnabas_node: Node, barnabas_client: Client, topic: str) -> None:
    run(
        barnabas_node,
        topic,
        PROGRAMS["pipelined"] + "producer.flush()",
        "from gevent import monkey; monkey.patch_all()",
    )
    assert count(barnabas_client, topic) == 10


def test_a_proxy_variable_does_not_capture_loopback(barnabas_node: Node, barnabas_client: Client, topic: str) -> None:
    # The node is not an HTTP proxy, so a CONNECT request to it would fail.
    proxy = f"http://{barnabas_node.address}"
    run(barnabas_node, topic, "send()", grpc_proxy=proxy, no_grpc_proxy="", no_proxy="")
    assert count(barnabas_client, topic) == 10


def test_a_dropped_producer_delivers_and_is_freed(barnabas_client: Client, topic: str) -> None:
    producer = barnabas_client.producer()
    core, delivery = weakref.ref(producer._core), producer.send(topic, "1")
    del producer
    assert delivery.result(TIMEOUT).offset == 0
    until(lambda: gc.collect() >= 0 and core() is None)
