"""Stand-ins on loopback for S3 and for the services of AWS that give out keys. botocore checks the signatures."""
# SPDX-License-Identifier: Apache-2.0
import base64
import collections
import dataclasses
import hashlib
import http.server
import json
import re
import secrets
import ssl
import subprocess
import threading
import time
import urllib.parse
from pathlib import Path
from typing import Any, Callable
from xml.etree import ElementTree
from xml.sax.saxutils import escape

import botocore.auth  # type: ignore[import]
import botocore.awsrequest  # type: ignore[import]
import botocore.credentials  # type: ignore[import]
from cluster import free_port

Answer = tuple[int, bytes]
ROLES_PATH = "/latest/meta-data/iam/security-credentials/"


def error(status: int, code: str) -> Answer:
    return status, f"<Error><Code>{code}</Code><Message>says the mock</Message></Error>".encode()


@dataclasses.dataclass
class Key:
    source: str
    secret: str = dataclasses.field(default_factory=lambda: secrets.token_hex(20))
    name: str = dataclasses.field(default_factory=lambda: secrets.token_hex(10))
    token: str | None = None
    expires: float = float("inf")

    def variables(self) -> dict[str, str]:
        return {"AWS_ACCESS_KEY_ID": self.name, "AWS_SECRET_ACCESS_KEY": self.secret}

    def profile(self) -> str:
        return f"aws_access_key_id = {self.name}\naws_secret_access_key = {self.secret}\n"

    def expiration(self) -> str:
        return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(self.expires))


class Request(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: "Service"
    body: bytes
    key: Key | None = None  # that has signed it

    def setup(self) -> None:
        super().setup()
        self.server.connections.append(self.client_address)

    def serve(self) -> None:
        length = int(self.headers.get("Content-Length", 0))
        self.body = self.rfile.read(length)
        if len(self.body) < length:
            raise ConnectionError("the client has gone")
        status, answer = self.server.answer(self)
        self.send_response(status)
        self.send_header("Content-Length", str(len(answer)))
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(answer)

    do_GET = do_HEAD = do_PUT = do_POST = do_DELETE = serve

    def handle(self) -> None:
        try:
            super().handle()
        except (ConnectionError, ssl.SSLError):
            pass  # tests kill their clients

    def log_message(self, *_: Any) -> None:
        pass


class Service(http.server.ThreadingHTTPServer):
    request_queue_size = 256

    def __init__(self, answer: Callable[[Request], Answer], certificate: Path | None = None) -> None:
        super().__init__(("127.0.0.1", free_port()), Request)
        self.answer = answer
        self.connections: list[Any] = []
        self.url = f"{'https' if certificate else 'http'}://127.0.0.1:{self.server_port}"
        if certificate:
            context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
            context.load_cert_chain(certificate)
            self.socket = context.wrap_socket(self.socket, server_side=True, do_handshake_on_connect=False)
        threading.Thread(target=self.serve_forever, daemon=True).start()


def make_certificate(directory: Path) -> Path:
    """One file with a key and its self-signed certificate."""
    path = directory / "mock.pem"
    path.write_bytes(subprocess.run(
        ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-noenc", "-keyout", "-",
         "-subj", "/CN=mock", "-addext", "subjectAltName=IP:127.0.0.1,DNS:127.1"],
        check=True, capture_output=True).stdout)
    return path


class Identities:
    """STS, and the services of a container and an instance. `variables` holds what leads a client to each."""

    def __init__(self, directory: Path, certificate: Path | None = None) -> None:
        self.keys: dict[str, Key] = {}
        self.life_seconds = 3600
        self.failures_left = 0
        self.knows_sessions = True
        self.asked: list[str] = []
        self.forms: list[dict[str, str]] = []
        self.token_file = directory / "token"
        self.token_file.write_text("first token\n")
        self.tokens = {"first token"}
        sts, metadata = Service(self.answer_sts, certificate), Service(self.answer_metadata)
        self.variables = {
            "sts": {"AWS_ENDPOINT_URL_STS": sts.url},
            "web": {"AWS_ENDPOINT_URL_STS": sts.url, "AWS_ROLE_ARN": "web",
                    "AWS_WEB_IDENTITY_TOKEN_FILE": str(self.token_file)},
            "container": {"AWS_CONTAINER_CREDENTIALS_FULL_URI": f"{metadata.url}/container?id=1",
                          "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": str(self.token_file)},
            "instance": {"AWS_EC2_METADATA_SERVICE_ENDPOINT": f"{metadata.url}/", "AWS_EC2_METADATA_DISABLED": "false",
                         "AWS_METADATA_SERVICE_TIMEOUT": "60"}}

    def fails(self) -> bool:
        self.failures_left -= 1
        return self.failures_left >= 0

    def issue(self, source: str, is_temporary: bool = False) -> Key:
        key = Key(source)
        if is_temporary:
            key.token, key.expires = secrets.token_urlsafe(900), int(time.time()) + self.life_seconds
        self.keys[key.name] = key
        return key

    def check(self, request: Request, service: str) -> Answer | None:
        """Sets request.key, or returns the refusal."""
        request.key = None
        claim = re.fullmatch(r"AWS4-HMAC-SHA256 Credential=(\w+)/\d+/([\w-]+)/\w+/aws4_request, SignedHeaders=(\S+), "
                             r"Signature=(\w+)", request.headers.get("Authorization", ""))
        if not claim:
            return error(403, "AccessDenied")
        key = self.keys.get(claim[1])
        if not key or key.token != request.headers.get("x-amz-security-token"):
            return error(403, "InvalidAccessKeyId")
        signed = botocore.awsrequest.AWSRequest(request.command, "http://mock" + request.path,
                                                {name: request.headers[name] for name in claim[3].split(";")})
        signed.context["timestamp"] = request.headers["x-amz-date"]
        signer = botocore.auth.S3SigV4Auth(botocore.credentials.Credentials(key.name, key.secret), service, claim[2])
        if signer.signature(signer.string_to_sign(signed, signer.canonical_request(signed)), signed) != claim[4] or \
                request.headers["x-amz-content-sha256"] != hashlib.sha256(request.body).hexdigest():
            return error(403, "SignatureDoesNotMatch")
        if key.expires < time.time():
            return error(400, "ExpiredToken")
        request.key = key
        return None

    def answer_sts(self, request: Request) -> Answer:
        form = dict(urllib.parse.parse_qsl(request.body.decode()))
        action = form["Action"]
        self.asked.append("sts")
        self.forms.append(form)
        refusal = error(503, "ServiceUnavailable") if self.fails() else None
        if action == "AssumeRole":
            refusal = refusal or self.check(request, "sts")
        elif form["WebIdentityToken"] not in self.tokens:
            refusal = error(400, "InvalidIdentityToken")
        if refusal:
            return refusal[0], b"<ErrorResponse>" + refusal[1] + b"</ErrorResponse>"
        key = self.issue(form["RoleArn"] + (f" by {request.key.source}" if request.key else ""), True)
        return 200, (f'<{action}Response xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><{action}Result>'
                     f"<Credentials><AccessKeyId>{key.name}</AccessKeyId><SessionToken>{key.token}</SessionToken>"
                     f"<SecretAccessKey>{key.secret}</SecretAccessKey><Expiration>{key.expiration()}</Expiration>"
                     f"</Credentials></{action}Result></{action}Response>").encode()

    def answer_metadata(self, request: Request) -> Answer:
        source = "container" if request.path == "/container?id=1" else "instance"
        self.asked.append(source)
        if self.fails():
            return 500, b""
        if source == "container":
            if request.headers["Authorization"] not in self.tokens:
                return 401, b""
        elif (request.command, request.path) == ("PUT", "/latest/api/token"):
            is_good = self.knows_sessions and request.headers["x-aws-ec2-metadata-token-ttl-seconds"]
            return (200, b"session") if is_good else (404, b"")
        elif self.knows_sessions and request.headers["x-aws-ec2-metadata-token"] != "session":
            return 401, b""
        elif request.path != ROLES_PATH + "the-role":
            return (200, b"the-role\n") if request.path == ROLES_PATH else (404, b"")
        key = self.issue(source, True)
        return 200, json.dumps({"Code": "Success", "AccessKeyId": key.name, "SecretAccessKey": key.secret,
                                "Token": key.token, "Expiration": key.expiration()}).encode()


class Store:
    """S3 in memory. Every bucket exists, and that named `public` needs no signature."""

    def __init__(self, identities: Identities, certificate: Path | None = None) -> None:
        self.identities = identities
        self.objects: dict[str, bytes] = {}  # by BUCKET/KEY
        self.served: list[tuple[str, str, Key | None]] = []  # the method, the object or bucket, and who signed
        self.configurations: dict[str, str] = {}  # of all buckets, by the query that asks for one
        self.bucket_of_host: dict[str, str] = {}  # requests to these hosts have no bucket in their paths
        self.refused: list[str] = []
        self.interfere: Callable[[Request], Answer | None] = lambda request: None
        self.undeletable_in_batches: Callable[[str], bool] = lambda name: False
        self.service = Service(self.answer, certificate)
        self.variables = {"AWS_ENDPOINT_URL": self.service.url}
        if certificate:
            self.variables["SSL_CERT_FILE"] = str(certificate)

    def names(self, prefix: str) -> list[str]:
        return sorted(name for name in list(self.objects) if name.startswith(prefix))

    def methods(self, prefix: str = "") -> collections.Counter[str]:
        return collections.Counter(method for method, name, _ in list(self.served) if name.startswith(prefix))

    def signers(self, prefix: str = "") -> set[str | None]:
        return {key.source if key else None for _, name, key in list(self.served) if name.startswith(prefix)}

    def answer(self, request: Request) -> Answer:
        path, _, query = request.path.partition("?")
        if bucket := self.bucket_of_host.get(request.headers["Host"]):
            path = f"/{bucket}{path.rstrip('/')}"
        name, parameters = urllib.parse.unquote(path[1:]), dict(urllib.parse.parse_qsl(query))
        refusal = self.identities.check(request, "s3")
        if name.split("/")[0] == "public" and "Authorization" not in request.headers:
            refusal = None
        if refusal := refusal or self.interfere(request):
            self.refused.append(refusal[1].decode())
            return refusal
        self.served.append((request.command, name, request.key))
        checksum = base64.b64encode(hashlib.md5(request.body).digest()).decode()
        if request.command in ("PUT", "POST") and request.headers["Content-MD5"] != checksum:
            return error(400, "InvalidRequest")
        if request.command == "POST":
            return self.delete_batch(name, request.body)
        if configuration := self.configurations.get(query.rstrip("=")):
            return 200, configuration.encode()
        if "list-type" in parameters:
            return self.listing(name, parameters)
        if source := request.headers["x-amz-copy-source"]:
            if (original := self.objects.get(urllib.parse.unquote(source[1:]))) is None:
                return error(404, "NoSuchKey")
            self.objects[name] = original
            return 200, b"<CopyObjectResult><ETag>e</ETag></CopyObjectResult>"
        if request.command == "PUT":
            self.objects[name] = request.body
            return 200, b""
        if request.command == "DELETE":
            self.objects.pop(name, None)
            return 204, b""
        content = self.objects.get(name)
        if content is not None and (span := re.fullmatch(r"bytes=(\d+)-(\d+)", request.headers.get("Range", ""))):
            return 206, content[int(span[1]):int(span[2]) + 1]
        return error(404, "NoSuchKey") if content is None else (200, content)

    def listing(self, bucket: str, parameters: dict[str, str]) -> Answer:
        names = [name for name in self.names(f"{bucket}/{parameters.get('prefix', '')}")
                 if name > parameters.get("continuation-token", "")]
        text = "".join(f"<Contents><Key>{escape(name.partition('/')[2])}</Key><ETag>e</ETag>"
                       f"<Size>{len(self.objects.get(name, b''))}</Size>"
                       "<LastModified>2026-01-01T00:00:00Z</LastModified></Contents>" for name in names[:1000])
        if len(names) > 1000:
            text += f"<NextContinuationToken>{escape(names[999])}</NextContinuationToken>"
        truncated = str(len(names) > 1000).lower()
        return 200, f"<ListBucketResult><IsTruncated>{truncated}</IsTruncated>{text}</ListBucketResult>".encode()

    def delete_batch(self, bucket: str, body: bytes) -> Answer:
        names = [f"{bucket}/{key.text}" for key in ElementTree.fromstring(body).iterfind("{*}Object/{*}Key")]
        if not 0 < len(names) <= 1000:
            return error(400, "MalformedXML")
        errors = b""
        for name in names:
            if self.undeletable_in_batches(name):
                errors += error(500, "InternalError")[1]
            else:
                self.objects.pop(name, None)
        return 200, b"<DeleteResult>" + errors + b"</DeleteResult>"
