"""What the tests of DynamoDB share: clients with dummy keys, for nodes on loopback."""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import os

import boto3
import botocore.config
import botocore.exceptions
from cluster import PATIENCE_SECONDS

for name in [name for name in os.environ if name.startswith("AWS_") or name.lower().endswith("_proxy")]:
    del os.environ[name]
os.environ.update(AWS_ACCESS_KEY_ID="test", AWS_SECRET_ACCESS_KEY="test-secret", AWS_DEFAULT_REGION="us-east-1",
                  AWS_REGION="us-east-1", AWS_EC2_METADATA_DISABLED="true", AWS_CONFIG_FILE=os.devnull,
                  AWS_SHARED_CREDENTIALS_FILE=os.devnull)


def connect(node, attempts=10, scheme="http", **options):
    config = botocore.config.Config(read_timeout=PATIENCE_SECONDS, parameter_validation=False,
                                    retries={"total_max_attempts": attempts, "mode": "standard"})
    return boto3.client("dynamodb", endpoint_url=f"{scheme}://{node.address}", config=config, **options)


def key_schema(*names):
    return [{"AttributeName": name, "KeyType": role} for name, role in zip(names, ("HASH", "RANGE"))]


def declared(**types):
    return [{"AttributeName": name, "AttributeType": kind} for name, kind in types.items()]


def create_table(client, name, **keys):
    client.create_table(TableName=name, KeySchema=key_schema(*keys), AttributeDefinitions=declared(**keys),
                        BillingMode="PAY_PER_REQUEST")


def fails(code, call, saying="", **parameters):
    """Returns the error's response."""
    try:
        call(**parameters)
    except botocore.exceptions.ClientError as error:
        assert error.response["Error"]["Code"] == code and saying in str(error), f"expected {code} {saying}: {error}"
        return error.response
    raise AssertionError(f"expected {code}: {parameters}")


def same(actual, expected):
    assert actual == expected, f"\n  expected {expected}\n  but got  {actual}"


class Plain:
    """Sends requests as they are given, without retries. Only servers that check no signature take them."""

    def __init__(self, port, keep_alive=True):
        self.keep_alive = keep_alive
        self.connection = http.client.HTTPConnection("127.0.0.1", port, timeout=PATIENCE_SECONDS)

    def call(self, operation, request):
        """Returns the name of the exception, or None, and the answer."""
        self.connection.request("POST", "/", request if isinstance(request, bytes) else json.dumps(request).encode(), {
            "X-Amz-Target": f"DynamoDB_20120810.{operation}", "Content-Type": "application/x-amz-json-1.0",
            "X-Amz-Date": "20240101T000000Z",
            "Authorization": "AWS4-HMAC-SHA256 Credential=test/20240101/us-east-1/dynamodb/aws4_request, "
                             "SignedHeaders=host, Signature=0"})
        response = self.connection.getresponse()
        answer = json.loads(response.read())
        if not self.keep_alive:  # Node closes a connection that has been idle for five seconds
            self.connection.close()
        return None if response.status == 200 else answer["__type"].split("#")[1], answer
