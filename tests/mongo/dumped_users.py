"""Users and roles in the form that a dump of MongoDB has them in."""
# SPDX-License-Identifier: Apache-2.0
import base64
import hashlib
import hmac
import os
from typing import Any

ITERATIONS = 15000


def references(database: str, roles: list[str]) -> list[dict[str, str]]:
    """A role is NAME, or NAME@DATABASE."""
    return [{"role": name, "db": other or database} for name, _, other in (role.partition("@") for role in roles)]


def dumped_user(name: str, database: str, password: str, roles: list[str]) -> dict[str, Any]:
    salt = os.urandom(28)
    salted = hashlib.pbkdf2_hmac("sha256", password.encode(), salt, ITERATIONS)
    keys = {"salt": salt, "storedKey": hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest(),
            "serverKey": hmac.digest(salted, b"Server Key", "sha256")}
    credentials: dict[str, Any] = {key: base64.b64encode(value).decode() for key, value in keys.items()}
    credentials["iterationCount"] = ITERATIONS
    return {"_id": f"{database}.{name}", "user": name, "db": database, "roles": references(database, roles),
            "credentials": {"SCRAM-SHA-256": credentials}}


def dumped_role(name: str, database: str, actions: list[str], roles: list[str]) -> dict[str, Any]:
    privileges = [{"resource": {"db": database, "collection": ""}, "actions": actions}] if actions else []
    return {"_id": f"{database}.{name}", "role": name, "db": database, "privileges": privileges,
            "roles": references(database, roles)}
