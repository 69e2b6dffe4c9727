"""What the tests of files share: clients with dummy keys, for nodes on loopback."""
# SPDX-License-Identifier: Apache-2.0
import base64
import http.client
import json
import os
import random
import subprocess
import urllib.parse

import boto3
import botocore.config
from cluster import PATIENCE_SECONDS, wait_until

MIB = 1 << 20

for name in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
    del os.environ[name]
os.environ.update(AWS_ACCESS_KEY_ID="test", AWS_SECRET_ACCESS_KEY="test-secret", AWS_DEFAULT_REGION="us-east-1",
                  AWS_REGION="us-east-1",
                  AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull, AWS_SHARED_CREDENTIALS_FILE=os.devnull)


def s3_client(node, key=None, domain=None, **config):
    """A client with a `domain` puts buckets into its host's name. It is only for signing links, never for sending."""
    options = botocore.config.Config(s3={"addressing_style": "virtual" if domain else "path"},
                                     read_timeout=PATIENCE_SECONDS, retries={"max_attempts": 10, "mode": "standard"},
                                     **config)
    login = {"aws_access_key_id": key["key"], "aws_secret_access_key": key["secret"]} if key else {}
    return boto3.client("s3", endpoint_url=domain or f"http://{node.address}", config=options, **login)


def create_user(node, name, by=None, **more):
    """Returns an access key of the new user. `by` is that of an administrator, if there is one yet."""
    def manage(verb, login, **fields):
        status, _, body = request(node, "POST", f"/api/users/{verb}", json.dumps({"name": name, **fields}),
                                  {"Content-Type": "application/json"} | login)
        assert status == 200, body
        return json.loads(body)

    manage("create", {"Authorization": f"Bearer {by['key']}.{by['secret']}"} if by else {}, password="a password",
           **more)
    return manage("key", {"Authorization": "Basic " + base64.b64encode(f"{name}:a password".encode()).decode()})


def content(size, seed=0):
    return random.Random(f"{size} {seed}").randbytes(size)


def request(node, method, target, body=None, headers=None):
    """Returns the status, the headers and the body."""
    connection = http.client.HTTPConnection("127.0.0.1", node.port, timeout=PATIENCE_SECONDS)
    try:
        connection.request(method, target, body, headers or {})
        response = connection.getresponse()
        return response.status, response.headers, response.read()
    finally:
        connection.close()


def hdfs(node, method, path, op, body=None, **params):
    """Returns the status and the answer, decoded if it is JSON."""
    query = urllib.parse.urlencode({"op": op, **params})
    status, headers, answer = request(node, method, f"/webhdfs/v1{urllib.parse.quote(path)}?{query}", body)
    return status, json.loads(answer) if headers["Content-Type"] == "application/json" else answer


def cairn(node, *arguments, code=0, stdin=None):
    """Runs a command of the binary, and returns its output, or its errors if it is to fail."""
    result = subprocess.run([node.binary, *map(str, arguments), "--address", node.address], capture_output=True,
                            input=stdin, timeout=10 * PATIENCE_SECONDS)
    assert result.returncode == code, result
    return result.stdout if code == 0 else result.stderr


def wait_for_chunks(node, what, **wanted):
    """Waits until all chunks have been checked, none is degraded or misplaced, and these figures are as given."""
    wanted = {"checked_percent": 100, "degraded": 0, "misplaced": 0} | wanted
    seen = {}

    def reached():
        seen.update(node.status().get("files", {}))
        return all(seen.get(name) == value for name, value in wanted.items())

    try:
        wait_until(reached, what)
    except AssertionError as error:
        raise AssertionError(f"{error}: {seen}") from None
    return seen


def volume_bytes(node):
    total = 0
    for path in node.directory.glob("volumes/*.volume"):
        try:
            total += path.stat().st_size
        except FileNotFoundError:
            pass
    return total
