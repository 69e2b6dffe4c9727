"""Gives a level on a database, which no SQL statement does."""
# SPDX-License-Identifier: Apache-2.0
import os
import subprocess

from cluster import Node


def make_administrator(node: Node, role: str, database: str, password_of_root: str) -> None:
    login = {"CAIRN_USER": "root", "CAIRN_PASSWORD": password_of_root}
    subprocess.run([node.binary, "user", "grant", role, "admin", "--database", database, "--address", node.address],
                   env=os.environ | login, check=True, stdout=subprocess.DEVNULL)
