"""Authenticates with SCRAM, which sends no password, and prints a token for BARNABAS_TOKEN. The password is read from stdin.

python scram.py HOST:PORT USER < password.txt
"""
import base64
import hashlib
import hmac
import secrets
import sys

from barnabas.v1 import authentication_service_pb2 as authentication
from barnabas.v1 import authentication_service_pb2_grpc
from connection import connect

if len(sys.argv) < 3:
    sys.exit(__doc__)
address, user = sys.argv[1:3]
password = sys.stdin.readline().rstrip("\r\n")
HASH = "sha512"
sign = lambda key, text: hmac.digest(key, text.encode(), HASH)
xor = lambda left, right: bytes(a ^ b for a, b in zip(left, right))

with connect(address) as channel:
    node = authentication_service_pb2_grpc.AuthenticationServiceStub(channel)
    request = authentication.AuthenticateRequest(mechanism="SCRAM-SHA-512")
    nonce = secrets.token_urlsafe(18)
    first = f"n={user.replace('=', '=3D').replace(',', '=2C')},r={nonce}"
    request.message = f"n,,{first}"
    challenge = node.Authenticate(request)
    all_nonces, salt, iterations = (part[2:] for part in challenge.message.split(","))
    if not all_nonces.startswith(nonce) or not 4096 <= int(iterations) <= 16384:
        sys.exit("The server's SCRAM challenge has an invalid nonce or iteration count")
    salted = hashlib.pbkdf2_hmac(HASH, password.encode(), base64.b64decode(salt), int(iterations))
    key = sign(salted, "Client Key")
    final = f"c=biws,r={all_nonces}"
    signed = f"{first},{challenge.message},{final}"
    proof = xor(key, sign(hashlib.new(HASH, key).digest(), signed))
    request.message, request.state = f"{final},p={base64.b64encode(proof).decode()}", challenge.state
    response = node.Authenticate(request)
    if response.message != "v=" + base64.b64encode(sign(sign(salted, "Server Key"), signed)).decode():
        sys.exit("The server's SCRAM signature is invalid, so its identity cannot be verified")
    print(response.token)
