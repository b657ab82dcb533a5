"""A node of the key-value service, in Python. Keeps the table on its own disk, and goes on where it stopped.

python node.py HOST:PORT FOLDER [PORT]    Speaks HTTP as node.ts does. A lost FOLDER is made again from the topic.
"""
import pathlib
import sqlite3
import sys
import threading
import time
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qs, unquote, urlsplit

import grpc
from barnabas.v1 import log_service_pb2 as log, log_service_pb2_grpc
from barnabas.v1.error_pb2 import ERROR_CODE_APPEND_CONFLICT
from barnabas.v1.record_pb2 import ISOLATION_LEVEL_READ_COMMITTED, Record

address, folder, port, *_ = [*sys.argv[1:], "0"]
pathlib.Path(folder).mkdir(parents=True, exist_ok=True)
disk = sqlite3.connect(f"{folder}/kv.db", check_same_thread=False, isolation_level=None)
disk.execute("CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, value BLOB, version INTEGER)")
disk.execute("CREATE TABLE IF NOT EXISTS position (next INTEGER)")
service = log_service_pb2_grpc.LogServiceStub(grpc.insecure_channel(address))
moved = threading.Condition()  # guards the disk, and tells of each record


def position():
    return (disk.execute("SELECT next FROM position").fetchone() or [0])[0]


def apply(records):
    """The table and how far it goes change together: whenever the process dies, they fit."""
    with moved:
        disk.execute("BEGIN")
        for one in records:
            if one.HasField("value"):
                disk.execute("REPLACE INTO kv VALUES (?, ?, ?)", (one.key.decode(), one.value, one.offset))
            else:
                disk.execute("DELETE FROM kv WHERE key = ?", (one.key.decode(),))
        disk.execute("DELETE FROM position")
        disk.execute("INSERT INTO position VALUES (?)", (records[-1].offset + 1,))
        disk.execute("COMMIT")
        moved.notify_all()


def follow():
    while True:
        try:
            start = log.StartPosition(offset=position()) if position() > 0 else log.StartPosition(earliest=True)
            for answer in service.Consume(log.ConsumeRequest(
                    topic="kv", partitions=[0], start=start, isolation_level=ISOLATION_LEVEL_READ_COMMITTED)):
                if answer.records:
                    apply(answer.records)
        except grpc.RpcError as error:
            if error.code() == grpc.StatusCode.OUT_OF_RANGE:  # another topic of this name
                with moved:
                    disk.executescript("DELETE FROM kv; DELETE FROM position;")
            print(f"Reconnecting after error: {error.details()}", file=sys.stderr)
            time.sleep(0.2)


class Node(BaseHTTPRequestHandler):
    def reply(self, status, body=b"", version=None):
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        if version is not None:
            self.send_header("ETag", f'"{version}"')
        self.end_headers()
        self.wfile.write(body)

    def do_GET(self):
        url = urlsplit(self.path)
        after = int(parse_qs(url.query).get("after", ["-1"])[0])
        with moved:
            if not moved.wait_for(lambda: position() > after, timeout=30):
                return self.reply(503, b"this node has not caught up yet\n")
            row = disk.execute("SELECT value, version FROM kv WHERE key = ?", (unquote(url.path[1:]),)).fetchone()
        self.reply(404) if row is None else self.reply(200, *row)

    def write(self, value):
        record = Record(key=unquote(self.path[1:]).encode(), value=value)
        entry = log.ProduceEntry(topic="kv", partition=0, records=log.RecordList(records=[record]))
        expected = self.headers.get("If-Match")
        if expected is not None:
            entry.conditional.CopyFrom(log.ConditionalAppend(
                records=log.RecordList(records=[record]),
                keys=[log.ExpectedKey(key=record.key, last_offset=int(expected.strip('"')))]))
        # Sending this again with the same request_id appends nothing twice.
        request = log.ProduceRequest(entries=[entry], request_id=str(uuid.uuid4()))
        result = service.Produce(request, timeout=30, wait_for_ready=True).results[0]
        if result.HasField("error"):
            is_conflict = result.error.code == ERROR_CODE_APPEND_CONFLICT
            return self.reply(412 if is_conflict else 500, f"{result.error.message}\n".encode())
        with moved:
            moved.wait_for(lambda: position() > result.base_offset, timeout=30)
        self.reply(204, version=result.base_offset)

    def do_PUT(self):
        self.write(self.rfile.read(int(self.headers.get("Content-Length", 0))))

    def do_DELETE(self):
        self.write(None)

    def log_message(self, *_):
        pass


threading.Thread(target=follow, daemon=True).start()
server = ThreadingHTTPServer(("127.0.0.1", int(port)), Node)
print(f"http://127.0.0.1:{server.server_port}", flush=True)
try:
    server.serve_forever()
except KeyboardInterrupt:
    pass
