"""Certificates and signed tokens log users in, by the same rules in every protocol."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import shutil
import ssl
import tempfile
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import cassandra.auth
import cassandra.cluster
import confluent_kafka
import jwt
import kafka
import pymongo
from cluster import PATIENCE_SECONDS, Cluster, wait_until
from cryptography.hazmat.primitives.asymmetric import ec, ed25519, rsa
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat
from secure_cluster import CAIRN, Client, expect, password_of, run

ISSUER, AUTHORITY, APP = "https://issuer.invalid", "certs/ca.crt", "certs/users/app"
TOKENS = ["--token-keys", "keys", "--token-issuer", ISSUER, "--token-audience", "cairn"]
RSA = rsa.generate_private_key(65537, 2048)
KEYS = {name: RSA for name in ("RS256", "RS384", "RS512", "PS256", "PS384", "PS512")} | {
    "ES256": ec.generate_private_key(ec.SECP256R1()), "ES384": ec.generate_private_key(ec.SECP384R1()),
    "ES512": ec.generate_private_key(ec.SECP521R1()), "EdDSA": ed25519.Ed25519PrivateKey.generate()}


def jwk(name, **members):
    text = jwt.algorithms.get_default_algorithms()[name].to_jwk(KEYS[name].public_key())
    return json.loads(text) | {"kid": name, "alg": name} | members


def pem(key):
    return key.public_key().public_bytes(Encoding.PEM, PublicFormat.SubjectPublicKeyInfo).decode()


def token(algorithm="RS256", key=None, header=None, **changes):
    claims = {"iss": ISSUER, "aud": "cairn", "sub": "app", "exp": int(time.time()) + 3600} | changes
    return jwt.encode({name: value for name, value in claims.items() if value is not None},
                      key or KEYS.get(algorithm), algorithm, {"kid": algorithm} | (header or {}))


def replace(path, text):
    Path("new").write_text(text)
    os.rename("new", path)


def has(part, text):
    assert part in text, f"{text[:600]!r} lacks {part!r}"


class Login:
    """A real client of each protocol, with a certificate's directory or a token. Each returns an answer or an error."""

    def __init__(self, node, files=None, secret=None, user="app"):
        self.node, self.files, self.secret, self.user = node, files, secret, user
        self.tls = ssl.create_default_context(cafile=AUTHORITY)
        if files:
            self.tls.load_cert_chain(f"{files}/tls.pem")

    def curl(self, path="/api/users/self", *more):
        login = ["--oauth2-bearer", self.secret] if self.secret else ["--cert", f"{self.files}/tls.pem"]
        return run("curl", "-sS", "--noproxy", "*", "--cacert", AUTHORITY, *login, *more,
                   f"https://{self.node.address}{path}")

    def psql(self, more=""):
        files = f"sslcert={self.files}/tls.crt sslkey={self.files}/tls.key" if self.files else ""
        return run("psql", "-XAtwc", "SELECT 'I am ' || current_user",
                   f"host={self.node.host} port={self.node.port} user={self.user} dbname=cairn sslmode=verify-full "
                   f"sslrootcert={AUTHORITY} {files} {more}", PGPASSWORD=self.secret or "")

    def redis(self, *words):
        login = ["-a", self.secret] if self.secret else ["--cert", f"{self.files}/tls.pem", "--key",
                                                         f"{self.files}/tls.key"]
        return run("redis-cli", "--no-auth-warning", "-h", self.node.host, "-p", self.node.port, "--tls",
                   "--cacert", AUTHORITY, *login, *words)

    def mongo(self, **options):
        options |= ({"authMechanism": "PLAIN", "username": self.user, "password": self.secret} if self.secret else
                    {"authMechanism": "MONGODB-X509", "tlsCertificateKeyFile": f"{self.files}/tls.pem"})
        with pymongo.MongoClient(self.node.address, tls=True, tlsCAFile=AUTHORITY, **options) as client:
            try:
                return str(client.admin.command("connectionStatus")["authInfo"]["authenticatedUsers"])
            except pymongo.errors.OperationFailure as error:
                return str(error)

    def cql(self):
        provider = cassandra.auth.PlainTextAuthProvider(self.user, self.secret) if self.secret else None
        with cassandra.cluster.Cluster([self.node.host], self.node.port, protocol_version=4, ssl_context=self.tls,
                                       ssl_options={"server_hostname": self.node.host}, auth_provider=provider,
                                       connect_timeout=PATIENCE_SECONDS, schema_metadata_enabled=False,
                                       control_connection_timeout=PATIENCE_SECONDS) as driver:
            try:
                return str(driver.connect().execute("SELECT key FROM system.local", timeout=PATIENCE_SECONDS).one())
            except cassandra.cluster.NoHostAvailable as error:
                return str(error)

    def librdkafka(self, mechanism="OAUTHBEARER"):
        outcomes = []
        options = {"security.protocol": "SASL_SSL", "sasl.mechanism": mechanism}
        if not self.secret:
            options = {"security.protocol": "SSL", "ssl.certificate.location": f"{self.files}/tls.crt",
                       "ssl.key.location": f"{self.files}/tls.key"}
        elif mechanism == "PLAIN":
            options |= {"sasl.username": self.user, "sasl.password": self.secret}
        else:
            options["oauth_cb"] = lambda _: (self.secret, time.time() + 3600)
        producer = confluent_kafka.Producer(options | {
            "bootstrap.servers": self.node.address, "ssl.ca.location": AUTHORITY, "log_level": 0,
            "error_cb": lambda error: error.name() == "_AUTHENTICATION" and outcomes.append(error.str())})
        producer.produce("news", b"x", on_delivery=lambda error, _: outcomes.append(str(error or "delivered")))
        wait_until(lambda: producer.poll(0.05) is not None and outcomes, "librdkafka has an outcome")
        return outcomes[0]

    def token(self):
        """For kafka-python."""
        return self.secret

    def cairn(self, command, *words, **options):
        return run(CAIRN, command, "--address", self.node.address, "--tls", self.files or "certs", *words,
                   CAIRN_TOKEN=self.secret or "", **options)


def check_admitted(login):
    has('"name":"app"', login.curl())
    has('"user":"app"', login.curl("/api/console/project", "--json", "{}"))
    has("FileStatuses", login.curl("/webhdfs/v1/?op=LISTSTATUS"))
    has("ListAllMyBucketsResult", login.curl("/", "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"))
    has("TableNames", login.curl("/", "-H", "X-Amz-Target: DynamoDB_20120810.ListTables", "-d", "{}"))
    has("I am app", login.psql())
    assert login.redis("ACL", "WHOAMI") == "app\n"
    has("'user': 'app'", login.mongo())
    has("key='local'", login.cql())
    has("delivered", login.librdkafka())
    has("I am app", login.cairn("sql", "SELECT 'I am ' || current_user"))
    has("user app\n", login.cairn("user", "whoami", "--user", "app"))
    has("NOPERM user 'app'", login.cairn("query", "SET", "k", "v"))
    has("user 'app' lacks the grant", login.cairn("user", "cluster-key"))


def check_tokens(node, pool):
    check_admitted(Login(node, secret=token(groups=["g" * 80] * 100)))  # nearly the longest
    login = Login(node, secret=token(aud=["other", "cairn"], nbf=int(time.time())))
    has("delivered", login.librdkafka("PLAIN"))
    producer = kafka.KafkaProducer(bootstrap_servers=node.address, security_protocol="SASL_SSL", api_version=(2, 4),
                                   ssl_cafile=AUTHORITY, sasl_mechanism="OAUTHBEARER", sasl_oauth_token_provider=login)
    producer.send("news", b"y").get(PATIENCE_SECONDS)
    producer.close()
    Path("token").write_text("\ufeff" + token() + "\r\n")
    has("user app\n", Login(node).cairn("user", "whoami", "--token-file", "token"))
    has("must hold one signed token", Login(node).cairn("user", "whoami", "--token-file", "keys"))
    has("user app\n", Login(node, APP, "KEY.secret").cairn("user", "whoami"))
    has("CAIRN_TOKEN holds no signed token", Login(node, secret="KEY.secret").cairn("user", "whoami"))
    for route, body in ("password", '{"name": "app", "password": "for ever"}'), ("key", '{"name": "app"}'):
        has("lacks the grant 'admin'", login.curl(f"/api/users/{route}", "--json", body))  # it would outlast the token
    for algorithm in KEYS:
        has('"name":"app"', Login(node, secret=token(algorithm)).curl())

    offer = "options=-ccairn.login=token"  # root has a password too
    has("I am root", Login(node, secret=token(sub="root"), user="root").psql(offer))
    has("I am root", Login(node, secret=password_of("root"), user="root").psql())
    has("another user", Login(node, secret=token(), user="root").psql(offer))
    has("another user", login.redis("--user", "root", "PING"))

    expired = Login(node, secret=token(exp=int(time.time()) - 1))
    for answer in pool.map(lambda attempt: attempt(), [
            expired.curl, expired.psql, expired.mongo, expired.cql, expired.librdkafka, lambda: expired.redis("PING"),
            lambda: expired.curl("/webhdfs/v1/?op=LISTSTATUS"), lambda: expired.cairn("sql", "SELECT 1")]):
        has("the token has expired", answer)
    head, _, signature = token().split(".")
    refused = [("algorithm is 'none'", token("none")), ("algorithm is not supported", token("HS256", "shared")),
               ("not that of its key", token("PS256", header={"kid": "RS256"})),
               ("key is not among", token(header={"kid": "other"})), ("key is not among", token(header={"kid": "enc"})),
               ("signature is wrong", token("ES256", ec.generate_private_key(ec.SECP256R1()))),
               ("signature is wrong", f"{head}.{token(sub='root').split('.')[1]}.{signature}"),
               ("signature is wrong", token().rpartition(".")[0] + "."), ("(crit)", token(header={"crit": ["x"]})),
               ("(iss)", token(iss=ISSUER + "/")), ("(iss)", token(iss=None)), ("(aud)", token(aud=["other"])),
               ("(aud)", token(aud=None)), ("(exp)", token(exp=None)), ("(exp)", token(exp="never")),
               ("not valid yet", token(nbf=int(time.time()) + 1800)), ("(cnf)", token(cnf={})),
               ("names no user", token(sub="nobody")), ("names no user", token(sub="team")),
               ("holds no user name", token(sub=None)), ("well-formed", token(sub="app\0x")),
               ("well-formed", "eyJ.a.b"), ("longer than", token(padding="x" * 9500))]
    for (reason, _), answer in zip(refused, pool.map(lambda case: Login(node, secret=case[1]).curl(), refused)):
        has(reason, answer)
    has('"name":"app"', login.curl())  # all those failures do not hold back a valid token
    assert head not in node.log.read_text() + Path("audit").read_text()


def check_new_keys(node):
    replace("keys", "{")
    wait_until(lambda: "token_keys.not_reloaded" in node.log.read_text(), "the damaged keys are noticed")
    has('"name":"app"', Login(node, secret=token()).curl())
    new = ec.generate_private_key(ec.SECP256R1())
    replace("keys", (pem(RSA) + pem(new)).replace("\n", "\r\n"))
    wait_until(lambda: "token_keys.reloaded" in node.log.read_text(), "the new keys are in use")
    for answer, secret in [('"app"', token("ES256", new)), ('"app"', token()), ("signature is wrong", token("ES256")),
                           ("not that of its key", token("RS512"))]:
        has(answer, Login(node, secret=secret).curl())


def issue_by_firm(subject):
    files = Path(tempfile.mkdtemp(dir="."))
    text = run("openssl", "req", "-x509", "-CA", "firm/ca.crt", "-CAkey", "firm/ca.key", "-key", f"{APP}/tls.key",
               "-subj", subject)
    (files / "tls.pem").write_text(Path(APP, "tls.key").read_text() + text)
    return files


def check_certificates(node):
    login = Login(node, APP)
    check_admitted(login)
    has("'user': 'app'", login.mongo(username="CN=app,OU=cairn-user,O=Cairn"))
    has("another user", login.mongo(username="root"))
    has("no password supplied", Login(node, APP, user="root").psql())
    has("I am root", Login(node, APP, password_of("root"), "root").psql())
    has('"name":"root"', login.curl("/api/users/self", "--user", f"root:{password_of('root')}"))
    has("must hold a basic login", login.curl("/api/users/self", "-H", "Authorization: cairn-user root"))
    has("no user's certificate", Login(node, issue_by_firm("/CN=app/CN=root")).mongo())
    has('"name":"app"', Login(node, issue_by_firm("/O=Firm/CN=app")).curl())
    has("needs a login", Login(node, issue_by_firm("/CN=team")).curl())
    wait_until(lambda: 'subject="CN=team"' in node.log.read_text(), "the log names the certificate without a user")

    # The node's certificate has CN=node, and a user has that name too.
    has("a node's certificate", run(CAIRN, "user", "whoami", "--address", node.address, "--tls", "certs/node"))
    has("curl: (", Login(node, issue_by_firm("/OU=cairn-node/CN=app")).curl())
    wait_until(lambda: "only for users" in node.log.read_text(), "the node says why it refused")

    # The console reads a node's pages with the rights of the user, and not of the node that asks.
    def keys_seen(user):
        Client(node, "root", AUTHORITY).psql(*["UPDATE hot SET n = n + 1 WHERE k = 'private'"] * 50)
        return Login(node, issue_by_firm(f"/CN={user}")).curl("/api/console/nodes/1/hot.json")
    Client(node, "root", AUTHORITY).psql("CREATE TABLE hot (k text PRIMARY KEY, n int)",
                                         "INSERT INTO hot VALUES ('private', 0)")
    wait_until(lambda: "private" in keys_seen("root"), "an administrator sees the hot key")
    wait_until(lambda: "(hidden)" in keys_seen("app"), "a monitor does not")


def check_mapped_subjects(node):
    web = token(sub="system:serviceaccount:shop:web")
    for answer, subject in [('"name":"root"', "Ann Lee"), ('"name":"root"', "x" * 200), ("no line of", "root"),
                            ('"name":"app@firm.invalid"', "system:serviceaccount:app:web"),
                            ("names no user", "system:serviceaccount:other:web"),
                            ("no line of", "system:serviceaccount::web"),
                            ("no line of", "system:serviceaccount:app:web2"),
                            ("no line of", f"system:serviceaccount:{'a' * 60}:web")]:
        has(answer, Login(node, secret=token(sub=subject)).curl())
    has("I am root", Login(node, secret=web).cairn("sql", "SELECT 'I am ' || current_user"))
    has("another user", Login(node, secret=web, user="node").psql("options=-ccairn.login=token"))
    replace("users", "alone\n")
    wait_until(lambda: "token_users.not_reloaded" in node.log.read_text(), "the damaged map is noticed")
    has('"name":"root"', Login(node, secret=web).curl())
    replace("users", "# nobody\n")
    wait_until(lambda: "no line of" in Login(node, secret=web).curl(), "the new map is in use")


def check_other_settings(node):
    def restart(*options):
        node.stop()
        node.options = ["--tls", "certs/node", *options]
        node.start()
        node.wait_ready()
        return Client(node, "root", AUTHORITY).wait_known()

    restart(*TOKENS, "--token-user-claim", "email").manage("create", name="app@firm.invalid")
    login = Login(node, secret=token(email="app@firm.invalid", email_verified=True))
    wait_until(lambda: '"name":"app@firm.invalid"' in login.curl(), "the address logs in")
    has("not verified", Login(node, secret=token(email="app@firm.invalid", email_verified=False)).curl())
    replace("users", "# A comment\n\nsystem:serviceaccount:shop:web  root\r\nAnn Lee\troot\n"
                     "system:serviceaccount:*:web *@firm.invalid\n" + "x" * 200 + " root")
    restart(*TOKENS, "--token-users", "users")
    check_mapped_subjects(node)
    restart()
    run(CAIRN, "cert", "--user", "root")
    has("lacks --certificate-logins", Login(node, "certs/users/root").cairn("sql", "SELECT 1"))
    has("takes no signed tokens", Login(node, secret=token(sub="root")).curl())


def check_bad_settings():
    serve = [CAIRN, "serve", "--listen", "127.0.0.1:0", "--data", "never"]
    expect("not valid for a TLS server", *serve, "--tls", APP)
    expect("needs --tls", *serve, "--certificate-logins")
    expect("need all of", *serve, *TOKENS[:4])
    expect("No such file", *serve, *TOKENS)
    for reason, text in [("private key", Path(APP, "tls.key").read_text()), ("neither PEM nor", "<html>"),
                         ("cut short", pem(RSA) + pem(RSA)[:100]), ("2048", pem(rsa.generate_private_key(65537, 1024))),
                         ("shared secrets", '{"kty": "oct", "k": "AA"}'),
                         ("does not fit", json.dumps(jwk("ES256", alg="RS256"))),
                         ("not for signatures", json.dumps(jwk("RS256", use="enc")))]:
        replace("keys", text)
        expect(reason, *serve, *TOKENS)
    expect("need all of", *serve, "--token-users", "users")
    replace("keys", pem(RSA))
    for reason, text in [("line 2: it needs a subject and a user", "a b\nc"), ("more than one *", "*:* a"),
                         ("its subject has none", "a *"), ("can't be the name", "app system:serviceaccount:a:b")]:
        replace("users", text)
        expect(reason, *serve, *TOKENS, "--token-users", "users")
    expect("holds no authority", CAIRN, "cert", "--user", "app", "--dir", "never")
    expect("letters, digits", CAIRN, "cert", "--user", "../node")
    assert not Path("never").exists()


def check(cluster):
    node = cluster.nodes[0]
    run(CAIRN, "user", "create", "root", "--role", "admin", "--password-stdin", "--address", node.address,
        "--tls", "certs/node", stdin=password_of("root"))
    root = Client(node, "root", AUTHORITY).wait_known()
    root.manage("create", name="app", roles=["monitor"])
    root.manage("grant", name="app", level="read", database="cairn")
    root.manage("grant", name="app", level="write", topic="news")
    root.manage("create", name="team", login=False)
    root.manage("create", name="node", password="eyes.like.a token")
    Client(node, "node", AUTHORITY, "eyes.like.a token").wait_known()
    with ThreadPoolExecutor(8) as pool:
        check_tokens(node, pool)
    check_certificates(node)
    check_new_keys(node)

    def audited():
        records = [json.loads(line) for line in Path("audit").read_text().split("\n")[:-1]]
        return {(record["protocol"], record["method"]) for record in records if "method" in record}
    wait_until(lambda: len(audited()) == 6 * 2, "both methods are in the audit log for six protocols")
    connected = Client(node, "app", AUTHORITY, token()).redis()
    root.psql("ALTER ROLE app NOLOGIN")
    wait_until(lambda: "NOAUTH" in connected.call("GET", "k"), "the open connection has lost its login")
    wait_until(lambda: "NOAUTH" in Login(node, APP).redis("GET", "k"), "the certificate is void")
    wait_until(lambda: "names no user" in Login(node, secret=token()).curl(), "the token is void")
    check_other_settings(node)


with tempfile.TemporaryDirectory() as directory:
    os.chdir(directory)
    run(CAIRN, "cert", "node")
    run(CAIRN, "cert", "unused", "--dir", "firm")
    expect("made the certificate of the user app", CAIRN, "cert", "--user", "app")
    shutil.copy("firm/ca.crt", "certs/node/users-ca.crt")
    check_bad_settings()
    replace("keys", json.dumps({"keys": [jwk("RS256", kid="enc", use="enc", alg="RSA-OAEP"), *map(jwk, KEYS)]}))
    with Cluster(CAIRN, options=["--tls", "certs/node", "--certificate-logins", *TOKENS,
                                 "--audit-log", "audit"]) as running:
        check(running)
