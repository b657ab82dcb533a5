"""A node of the key-value service, in Python. It stores the table in SQLite, and resumes after a restart.

python node.py HOST:PORT FOLDER [PORT]    Serves the same HTTP API as node.ts. A lost FOLDER is rebuilt from the topic.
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
db = sqlite3.connect(f"{folder}/kv.db", check_same_thread=False, isolation_level=None)
db.execute("CREATE TABLE IF NOT EXISTS kv (key TEXT PRIMARY KEY, value BLOB, version INTEGER)")
db.execute("CREATE TABLE IF NOT EXISTS position (next INTEGER)")
# These settings detect a gateway whose machine is lost (docs/writing-a-client.md#lost-gateways).
options = [
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 5_000),
    ("grpc.http2.ping_timeout_ms", 5_000),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.http2.bdp_probe", 0),  # its pings would time out on a slow link
    ("grpc.http2.lookahead_bytes", 4_194_304),
    ("grpc.min_reconnect_backoff_ms", 4_000),  # the connect timeout
    ("grpc.max_reconnect_backoff_ms", 1_000),
]
service = log_service_pb2_grpc.LogServiceStub(grpc.insecure_channel(address, options))
updated = threading.Condition()  # guards the database, and notifies waiters of new records


def position():
    return (db.execute("SELECT next FROM position").fetchone() or [0])[0]


def apply(records):
    """Updates the table and its position in one transaction, so that they stay consistent after a crash."""
    with updated:
        db.execute("BEGIN")
        for record in records:
            if record.HasField("value"):
                db.execute("REPLACE INTO kv VALUES (?, ?, ?)", (record.key.decode(), record.value, record.offset))
            else:
                db.execute("DELETE FROM kv WHERE key = ?", (record.key.decode(),))
        db.execute("DELETE FROM position")
        db.execute("INSERT INTO position VALUES (?)", (records[-1].offset + 1,))
        db.execute("COMMIT")
        updated.notify_all()


def follow():
    while True:
        try:
            start = log.StartPosition(offset=position()) if position() > 0 else log.StartPosition(earliest=True)
            for response in service.Consume(log.ConsumeRequest(
                    topic="kv", partitions=[0], start=start, isolation_level=ISOLATION_LEVEL_READ_COMMITTED)):
                if response.records:
                    apply(response.records)
        except grpc.RpcError as error:
            if error.code() == grpc.StatusCode.OUT_OF_RANGE:  # the topic was deleted and recreated
                with updated:
                    db.executescript("DELETE FROM kv; DELETE FROM position;")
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
        with updated:
            if not updated.wait_for(lambda: position() > after, timeout=30):
                return self.reply(503, b"this node has not caught up yet\n")
            row = db.execute("SELECT value, version FROM kv WHERE key = ?", (unquote(url.path[1:]),)).fetchone()
        self.reply(404) if row is None else self.reply(200, *row)

    def write(self, value):
        record = Record(key=unquote(self.path[1:]).encode(), value=value)
        entry = log.ProduceEntry(topic="kv", partition=0, records=log.RecordList(records=[record]))
        expected = self.headers.get("If-Match")
        if expected is not None:
            entry.conditional.CopyFrom(log.ConditionalAppend(
                records=log.RecordList(records=[record]),
                keys=[log.ExpectedKey(key=record.key, last_offset=int(expected.strip('"')))]))
        # A retry with the same request_id does not write a duplicate.
        request = log.ProduceRequest(entries=[entry], request_id=str(uuid.uuid4()))
        result = service.Produce(request, timeout=30, wait_for_ready=True).results[0]
        if result.HasField("error"):
            is_conflict = result.error.code == ERROR_CODE_APPEND_CONFLICT
            return self.reply(412 if is_conflict else 500, f"{result.error.message}\n".encode())
        with updated:
            updated.wait_for(lambda: position() > result.base_offset, timeout=30)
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
