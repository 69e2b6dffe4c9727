"""The Node.js driver logs in by MONGODB-OIDC, as a user of $external."""
# SPDX-License-Identifier: Apache-2.0
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import jwt
from cluster import PATIENCE_SECONDS, Cluster
from cryptography.hazmat.primitives.asymmetric import rsa
from pymongo import MongoClient

ISSUER = "https://issuer.invalid"
KEY = rsa.generate_private_key(65537, 2048)


def token(seconds_left):
    return jwt.encode({"iss": ISSUER, "aud": "cairn", "sub": "app", "exp": time.time() + seconds_left}, KEY, "RS256")


with tempfile.NamedTemporaryFile("w") as keys:
    print(jwt.algorithms.RSAAlgorithm.to_jwk(KEY.public_key()), file=keys, flush=True)
    with Cluster(sys.argv[1], options=["--token-keys", keys.name, "--token-issuer", ISSUER,
                                       "--token-audience", "cairn"]) as cluster:
        address = cluster.nodes[0].address
        MongoClient(address).admin.command("createUser", "root", pwd="a password", roles=["root"])
        MongoClient(address, username="root", password="a password")["$external"].command(
            "createUser", "app", roles=[{"role": "readWrite", "db": "shop"}])
        subprocess.run(["node", Path(__file__).with_name("oidc_client.mjs"), address, ISSUER, token(3600), token(-1)],
                       check=True, timeout=PATIENCE_SECONDS)
