"""TLS and every kind of credentials against a secured node."""

import base64
import json
import subprocess
import threading
from collections.abc import Iterator
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, HTTPServer
from pathlib import Path

import pytest

import barnabas
from barnabas import TLS, Client, Credentials, OAuth, OAuthClientCredentials, Plain, Scram
from barnabas.testing import Node, find_command

PASSWORD = 'a, "=secret" é'
MAKE_TOKEN = """
const { generateKeyPairSync, sign } = require('node:crypto');
const { publicKey, privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
require('node:fs').writeFileSync('jwks.json', JSON.stringify({ keys: [publicKey.export({ format: 'jwk' })] }));
const text = [{ alg: 'RS256' }, { sub: 'ann', exp: Math.floor(Date.now() / 1000) + 3600 }]
  .map((part) => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
console.log(`${text}.${sign('sha256', Buffer.from(text), privateKey).toString('base64url')}`);
"""


@dataclass
class Secured:
    address: str
    certs: Path
    token: str

    def client(self, credentials: Credentials | None, certificate: Path | None = None) -> Client:
        return Client(self.address, tls=TLS(self.certs / "ca.pem", certificate), credentials=credentials)


@pytest.fixture(scope="module")
def secured(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Secured]:
    folder = tmp_path_factory.mktemp("secured")

    def run(*command: str, stdin: str = "") -> str:
        return subprocess.run(command, cwd=folder, input=stdin, check=True, text=True, stdout=subprocess.PIPE).stdout

    run(*find_command(), "certs", "dev", "--client", "ann")
    token = run("node", "-e", MAKE_TOKEN).strip()
    config = {
        "gateway.listeners": "SECURE://127.0.0.1:0",
        "listener.security.protocol.map": "SECURE:SASL_SSL,CLIENT:PLAINTEXT,CONTROLLER:PLAINTEXT",
        "ssl.keystore.location": f"{folder}/certs/node.pem",
        "ssl.truststore.location": f"{folder}/certs/ca.pem",
        "ssl.client.auth": "requested",
        "barnabas.ssl.login.enable": "true",
        "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512,OAUTHBEARER",
        "sasl.oauthbearer.jwks.endpoint.url": f"{folder}/jwks.json",
        "barnabas.sasl.plain.users": "admin:secret",
    }
    with Node(config) as node:
        profile = (
            f"bootstrap.servers={node.address}\nsecurity.protocol=SASL_SSL\nssl.truststore.location=certs/ca.pem\n"
        )
        (folder / "admin.properties").write_text(profile + "sasl.username=admin\nsasl.password=secret\n")
        for mechanism in ("SCRAM-SHA-256", "SCRAM-SHA-512"):
            arguments = ("--profile", "./admin.properties", "users", "set", "ann", "--mechanism", mechanism)
            run(*find_command(), *arguments, stdin=PASSWORD + "\n")
        yield Secured(node.address, folder / "certs", token)


def round_trip(client: Client) -> None:
    with client:
        written = client.producer().send("secured", "hello", partition=0).result()
        records = client.consume("secured", partitions=[0], start=written.offset, stop_at_end=True)
        assert [one.text for one in records] == ["hello"]


@pytest.mark.parametrize(
    "credentials", [Plain("ann", PASSWORD), Scram("ann", PASSWORD), Scram("ann", PASSWORD, "SCRAM-SHA-256")]
)
def test_passwords_authenticate_and_stay_out_of_repr(secured: Secured, credentials: Credentials) -> None:
    assert PASSWORD not in repr(credentials)
    round_trip(secured.client(credentials))


def test_a_client_certificate_authenticates(secured: Secured) -> None:
    round_trip(secured.client(None, secured.certs / "ann.pem"))


def test_replaced_certificates_are_used(secured: Secured, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("barnabas._connection._TLS_CHECK_INTERVAL", 0)
    subprocess.run([*find_command(), "certs", "dev", "--client", "ann"], cwd=tmp_path, check=True, capture_output=True)
    ca, own = tmp_path / "certs/ca.pem", tmp_path / "certs/ann.pem"
    client = Client(secured.address, tls=TLS(ca, own))
    for file in ca, own:
        file.write_bytes((secured.certs / file.name).read_bytes())
    client.admin.list_topics()
    own.write_bytes(own.read_bytes()[:100])  # A partly written file is ignored.
    round_trip(client)


def test_a_rejected_token_is_replaced(secured: Secured) -> None:
    tokens = iter(["expired", secured.token])
    client = secured.client(OAuth(lambda: next(tokens)))
    client._connection.metadata(client._connection.gateway())  # Caches the first token.
    round_trip(client)


def test_the_oauth_client_credentials_grant_authenticates(secured: Secured) -> None:
    class Provider(BaseHTTPRequestHandler):
        def do_POST(self) -> None:
            form = self.rfile.read(int(self.headers["Content-Length"]))
            valid = self.headers["Authorization"] == "Basic " + base64.b64encode(b"shop:secret").decode()
            self.send_response(200 if valid and form == b"grant_type=client_credentials&scope=log" else 401)
            self.end_headers()
            self.wfile.write(json.dumps({"access_token": secured.token, "expires_in": 3600}).encode())

    with HTTPServer(("127.0.0.1", 0), Provider) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        url = f"http://127.0.0.1:{server.server_port}/token"
        round_trip(secured.client(OAuthClientCredentials(url, "shop", "secret", "log")))
        with pytest.raises(barnabas.AuthenticationError, match="HTTP 401"):
            round_trip(secured.client(OAuthClientCredentials(url, "shop", "guess", "log")))
        server.shutdown()


@pytest.mark.parametrize("credentials", [None, Plain("ann", "guess"), Scram("ann", "guess"), OAuth("guess")])
def test_wrong_credentials_fail_every_operation(secured: Secured, credentials: Credentials | None) -> None:
    with secured.client(credentials) as client:
        for operation in (
            client.admin.list_topics,
            lambda: client.producer().send("secured", "a").result(),
            lambda: list(client.consume("secured")),
            lambda: list(client.consume("secured", group="g")),
            lambda: client.work("secured", print).wait(),
            lambda: client.transform("secured", lambda record: None, group="g").wait(),
        ):
            with pytest.raises(barnabas.AuthenticationError):
                operation()


def test_a_tls_port_without_tls_is_explained(secured: Secured) -> None:
    with Client(secured.address, tls=False) as client, pytest.raises(barnabas.UnavailableError, match="uses TLS"):
        client.admin.list_topics(timeout=0.5)
