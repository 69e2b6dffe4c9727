"""Passwords, certificates and tokens lead MongoDB, Kafka, CQL and DynamoDB into their project, and never into the
default one, whether that has users or not."""
# SPDX-License-Identifier: Apache-2.0
import base64
import http.client
import json
import os
import ssl
import subprocess
import sys
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import jwt
import pymongo
from cassandra.auth import PlainTextAuthProvider
from cassandra.cluster import NoHostAvailable
from cluster import PATIENCE_SECONDS, PATIENT, Cluster
from cryptography.hazmat.primitives.asymmetric import ed25519
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from kafka.protocol.admin import SaslAuthenticateRequest, SaslHandShakeRequest
from kafka.protocol.metadata import MetadataRequest
from projects import change_projects, create_project

sys.path += [str(Path(__file__).resolve().parents[1] / area) for area in ("cql", "kafka")]
from cql_client import KEYSPACE, connect  # noqa: E402
from kafka_client import Connection  # noqa: E402

CAIRN = Path(sys.argv[1]).resolve()
AUTHORITY, ISSUER, KEY = "certs/ca.crt", "https://issuer.invalid", ed25519.Ed25519PrivateKey.generate()
NAME, REFUSED = "of_the_project", "refused"


def cairn(*words):
    subprocess.run([CAIRN, *words], input="a password", text=True, check=True, stdout=subprocess.DEVNULL)


class Login:
    """Each protocol's method lists names, after it has created NAME if it is asked to."""

    def __init__(self, user=None, password=None, token=None, certificate=None):
        self.user, self.secret, self.token, self.certificate = user, password or token, token, certificate
        self.tls = ssl.create_default_context(cafile=AUTHORITY)
        if certificate:
            self.tls.load_cert_chain(certificate)

    def mongo(self, creates):
        options = {"username": self.user, "password": self.secret} | ({"authMechanism": "PLAIN"} if self.token else {})
        if self.certificate:
            options = {"authMechanism": "MONGODB-X509", "tlsCertificateKeyFile": self.certificate}
        with pymongo.MongoClient(node.address, tls=True, tlsCAFile=AUTHORITY, **options) as client:
            if creates:
                client[NAME].items.insert_one({})
            try:
                return client.list_database_names()
            except pymongo.errors.OperationFailure:
                return REFUSED

    def kafka(self, creates):
        client = Connection(node.port)
        client.socket = self.tls.wrap_socket(client.socket, server_hostname=node.host)
        client.input = client.socket.makefile("rb")
        if self.secret:
            client.call(SaslHandShakeRequest[1]("OAUTHBEARER" if self.token else "PLAIN"))
            proof = f"n,,\1auth=Bearer {self.token}\1\1" if self.token else f"\0{self.user}\0{self.secret}"
            if client.call(SaslAuthenticateRequest[0](proof.encode())).error_code:
                return client.receive_body() or REFUSED
        if creates:
            client.create(NAME)
        client.send(MetadataRequest[1](None))
        return client.receive_body() or REFUSED

    def cql(self, creates):
        try:
            session = connect(node, protocol_version=4, ssl_context=self.tls,
                              ssl_options={"server_hostname": node.host},
                              auth_provider=PlainTextAuthProvider(self.user or "", self.secret or ""))
        except NoHostAvailable:
            return REFUSED
        with session.cluster:
            if creates:
                session.execute(KEYSPACE.format(NAME))
            return list(session.cluster.metadata.keyspaces)

    def dynamo(self, creates):
        def call(operation, **request):
            headers = {"X-Amz-Target": f"DynamoDB_20120810.{operation}"}
            if self.secret:
                basic = base64.b64encode(f"{self.user}:{self.secret}".encode()).decode()
                headers["Authorization"] = f"Bearer {self.token}" if self.token else f"Basic {basic}"
            client = http.client.HTTPSConnection(node.host, node.port, timeout=PATIENCE_SECONDS, context=self.tls)
            client.request("POST", "/", json.dumps(request), headers)
            return json.load(client.getresponse())
        if creates:
            call("CreateTable", TableName=NAME, KeySchema=[{"AttributeName": "k", "KeyType": "HASH"}],
                 AttributeDefinitions=[{"AttributeName": "k", "AttributeType": "S"}], BillingMode="PAY_PER_REQUEST")
        return call("ListTables").get("TableNames", REFUSED)

    def expect(self, outcome, creates=False):
        """None: it is let in, and does not see NAME."""
        with ThreadPoolExecutor() as pool:
            answers = list(pool.map(lambda each: each(creates), (self.mongo, self.kafka, self.cql, self.dynamo)))
        for answer in answers:
            found = next((word for word in (NAME, REFUSED) if word in str(answer)), None)
            assert found == outcome, (vars(self), answers)


def logins_of(project):
    cairn("cert", "--user", project.user)
    claims = {"iss": ISSUER, "aud": "cairn", "sub": project.user, "exp": int(time.time()) + 3600}
    return [Login(project.user, project.password), Login(project.user, token=jwt.encode(claims, KEY, "EdDSA")),
            Login(certificate=f"certs/users/{project.user}/tls.pem")]


def check_all(right, wrong):
    for login in right:
        login.expect(NAME)
    for login in wrong:
        login.expect(REFUSED)


with tempfile.TemporaryDirectory() as directory:
    os.chdir(directory)
    cairn("cert", "node")
    Path("keys").write_bytes(KEY.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo))
    with Cluster(CAIRN, options=["--tls", "certs/node", "--certificate-logins", "--token-keys", "keys", *PATIENT,
                                 "--token-issuer", ISSUER, "--token-audience", "cairn"]) as cluster:
        node = cluster.nodes[0]
        right, wrong = (logins_of(create_project(node, name)) for name in ("shop", "gone"))
        wrong.append(Login("app~shop", "wrong"))
        change_projects(node, "drop", name="gone")
        right[0].expect(NAME, creates=True)
        Login().expect(None)
        check_all(right, wrong)
        cairn("user", "create", "app", "--role", "admin", "--password-stdin", "--address", node.address,
              "--tls", "certs/node")
        Login("app", "a password").expect(None)
        check_all(right, wrong + [Login()])
