#!/usr/bin/python3
"""A real Redis sends the messages that sim/scenario/caches_test.c expects of a cluster."""
# SPDX-License-Identifier: Apache-2.0
# test-build: none
import re
from pathlib import Path

from peer import Connection, redis_server

with redis_server() as port:
    connections = {name: Connection(port) for name in "abrw"}
    for name in "ab":
        connections[name].ask("HELLO", 3)
    script = Path("sim/scenario/testdata/tracking.txt").read_text().replace("@", str(connections["r"]("CLIENT", "ID")))
    for sender, commands, expected in re.findall(r"^(\w) (.*) =>(.*)", script, re.MULTILINE):
        connections[sender].stream.write(commands.replace(";", "\n").encode() + b"\n")
        connections[sender].stream.flush()
        if commands == "QUIT":
            assert connections[sender].stream.read() == b"+OK\r\n"
            continue
        for name, wanted in re.findall(r"\[(\w)\] ([^[]*)", expected + " "):
            heard = ""
            while len(heard) < len(wanted):
                heard += connections[name].read().decode().replace("\r\n", " ")
            assert heard == wanted, (commands, name, heard, wanted)
