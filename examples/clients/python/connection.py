"""Opens connections, with the TLS settings and credentials from the environment (../README.md#tls-and-authentication)."""
import base64
import os

import grpc

# These settings detect a gateway whose machine is lost (docs/writing-a-client.md#lost-gateways).
OPTIONS = [
    ("grpc.keepalive_time_ms", 10_000),
    ("grpc.keepalive_timeout_ms", 5_000),
    ("grpc.http2.ping_timeout_ms", 5_000),
    ("grpc.http2.max_pings_without_data", 0),
    ("grpc.http2.bdp_probe", 0),  # its pings would time out on a slow link
    ("grpc.http2.lookahead_bytes", 4_194_304),
    ("grpc.min_reconnect_backoff_ms", 4_000),  # the connect timeout
    ("grpc.max_reconnect_backoff_ms", 1_000),
]


def connect(address, library=grpc, options=None):
    """Opens a channel; library is grpc or grpc.aio."""
    options = [*(options or []), *OPTIONS]
    ca, certificate, login, token = (os.environ.get(f"BARNABAS_{name}") for name in ("CA", "CERTIFICATE", "LOGIN", "TOKEN"))
    if not ca:
        return library.insecure_channel(address, options)
    identity = read(certificate) if certificate else None  # the file also contains the private key
    credentials = grpc.ssl_channel_credentials(read(ca), identity, identity)
    if login or token:
        header = f"Bearer {token}" if token else "Basic " + base64.b64encode(login.encode()).decode()
        sender = grpc.metadata_call_credentials(lambda _, send: send([("authorization", header)], None))
        credentials = grpc.composite_channel_credentials(credentials, sender)
    return library.secure_channel(address, credentials, options)


def read(file):
    with open(file, "rb") as opened:
        return opened.read()
