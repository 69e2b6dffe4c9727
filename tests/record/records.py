"""Asks `cairn why`, and reads the record's files."""
# SPDX-License-Identifier: Apache-2.0
import ctypes
import json
import os
import struct
import subprocess
import time
from typing import Any

from cluster import Node
from projects import Project

HEADER = struct.Struct("<IIIBQQ")  # of a block: see src/data/record/files.c
PARTS = ("recorded_statements", "recorded_plans", "recorded_waits", "recorded_events", "failures")


def command(node: Node, project: Project | None, *arguments: str) -> subprocess.CompletedProcess[str]:
    login = {"CAIRN_USER": project.user, "CAIRN_PASSWORD": project.password} if project else {}
    return subprocess.run([str(node.binary), "why", *arguments, "--address", node.address], text=True,
                          capture_output=True, env=os.environ | login)


def why(node: Node, project: Project | None, *arguments: str) -> dict[str, Any]:
    done = command(node, project, *arguments, "--json")
    assert done.returncode == 0, done.stderr
    return dict(json.loads(done.stdout))


def window(began: float, ended: float) -> list[str]:
    """The options for this time, in seconds since 1970."""
    middle = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime((began + ended) / 2))
    return ["--at", middle, "--span", f"{max(int(ended - began), 1)}s"]


def unpacked(node: Node) -> bytes:
    """The rows of all files of a node that is not encrypted."""
    zstd = ctypes.CDLL("libzstd.so.1")
    rows = b""
    for path in (node.directory / "record").glob("*-*-*"):
        try:
            content = path.read_bytes()
        except FileNotFoundError:
            return unpacked(node)
        while len(content) >= HEADER.size:
            _, packed, size, *_ = HEADER.unpack_from(content)
            block = ctypes.create_string_buffer(size)
            body, content = content[HEADER.size:HEADER.size + packed], content[HEADER.size + packed:]
            if len(body) == packed:
                assert zstd.ZSTD_decompress(block, ctypes.c_size_t(size), body, ctypes.c_size_t(packed)) == size
                rows += block.raw
    return rows
