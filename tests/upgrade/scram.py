"""The client's side of a login by SCRAM-SHA-256 (RFC 5802), for the steps of SQL and MongoDB."""
# SPDX-License-Identifier: Apache-2.0
import base64
import functools
import hashlib
import hmac
import os

salted_password = functools.cache(hashlib.pbkdf2_hmac)  # each step logs in again


class Scram:
    def __init__(self, user: str, password: str) -> None:
        self.password = password
        self.greeting = f"n={user},r={os.urandom(12).hex()}"

    def first_message(self) -> bytes:
        return f"n,,{self.greeting}".encode()

    def final_message(self, challenge: bytes) -> bytes:
        nonce, salt, iterations = (field[2:] for field in challenge.decode().split(","))
        salted = salted_password("sha256", self.password.encode(), base64.b64decode(salt), int(iterations))
        key, answer = hmac.digest(salted, b"Client Key", "sha256"), f"c=biws,r={nonce}"
        exchanged = f"{self.greeting},{challenge.decode()},{answer}".encode()
        signature = hmac.digest(hashlib.sha256(key).digest(), exchanged, "sha256")
        return f"{answer},p=".encode() + base64.b64encode(bytes(a ^ b for a, b in zip(key, signature)))
