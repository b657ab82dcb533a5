"""Opens connections, with the TLS settings and credentials from the environment (../README.md#tls-and-authentication)."""
import base64
import os

import grpc


def connect(address, library=grpc, options=None):
    """Opens a channel; library is grpc or grpc.aio."""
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
