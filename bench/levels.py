#!/usr/bin/env python3
# levels.py - processor time that nodes take for a read at each level of consistency, and what receipts add.
# SPDX-License-Identifier: Apache-2.0
"""levels.py PORT,… PID,… ROUNDS DEPTH [WORD]

Reads 1,000 keys through all nodes in turn, DEPTH commands under way. All kinds, or those with WORD in their names, take turns in each round. Prints microseconds for a read, of
all nodes together: the lower quartile of the rounds, the median, and the range; for receipts the median of what they
added within a round. Start the nodes with --idle-poll 0s, or their waiting is counted."""
import os
import socket
import statistics
import sys

KEYS, READS = 1000, 960  # short rounds, and many: kinds that are compared meet the same machine
RECEIPT_BYTES = 64  # of one in RESP3. The kind "with padding" has values that are so much longer instead: what the bytes alone cost
LEVELS = ("strong", "strong:near", "bounded:1s", "bounded:100entries", "session", "monotonic", "eventual", "weak")


def cpu_ns(pids):
    total = 0
    for pid in pids:
        for task in os.listdir(f"/proc/{pid}/task"):
            with open(f"/proc/{pid}/task/{task}/schedstat") as f:
                total += int(f.read().split()[0])
    return total


def connect(port, first):
    s = socket.create_connection(("127.0.0.1", port))
    s.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    for line in first:
        s.sendall(line.encode() + b"\r\n")
        s.recv(65536)
    return s


def read_keys(s, prefix, start, count, depth):
    value = b"v" * 64 + b"\r\n"
    for at in range(start, start + count, depth):
        s.sendall(b"".join(b"GET %s:%d\r\n" % (prefix, (at + i) * 7919 % KEYS) for i in range(depth)))
        got, rest = 0, b""
        while got < depth:
            rest += s.recv(1 << 20)
            got += rest.count(value)
            end = rest.rfind(value)
            rest = rest[end + len(value):] if end >= 0 else rest


def main():
    ports, pids = [int(p) for p in sys.argv[1].split(",")], sys.argv[2].split(",")
    rounds, depth = int(sys.argv[3]), int(sys.argv[4])
    s = connect(ports[0], ())
    for i in range(KEYS):
        for prefix, pad in (b"key", 0), (b"pad", RECEIPT_BYTES):
            s.sendall(b"SET %s:%d %s\r\n" % (prefix, i, b"p" * pad + b"v" * 64))
            s.recv(100)
    kinds = {level: (f"CONSISTENCY {level}",) for level in LEVELS}
    kinds["eventual, with receipts"] = ("CONSISTENCY eventual", "RECEIPT ON")
    kinds["eventual, RESP3"] = ("HELLO 3", "CONSISTENCY eventual")
    kinds["eventual, RESP3, with receipts"] = ("HELLO 3", "CONSISTENCY eventual", "RECEIPT ON")
    kinds["eventual, RESP3, with padding"] = ("HELLO 3", "CONSISTENCY eventual")
    kinds["strong, RESP3"] = ("HELLO 3",)
    kinds["strong, RESP3, with receipts"] = ("HELLO 3", "RECEIPT ON")
    kinds = {kind: first for kind, first in kinds.items() if sys.argv[5:] == [] or sys.argv[5] in kind}
    sockets = {kind: [connect(port, first) for port in ports] for kind, first in kinds.items()}
    took = {kind: [] for kind in kinds}
    for n in range(rounds + 1):
        for kind in list(kinds)[::1 if n % 2 else -1]:  # no kind always follows the same one
            count = READS // len(ports)
            before = cpu_ns(pids)
            for s in sockets[kind]:
                read_keys(s, b"pad" if kind.endswith("padding") else b"key", n * count, count, depth)
            if n != 0:  # the first one warms up
                took[kind].append((cpu_ns(pids) - before) / count / len(ports) / 1000)
    print("| read: CPU us | lower quartile | median | rounds | added |\n| --- | --- | --- | --- | --- |")
    for kind, each in took.items():
        t, plain = sorted(each), kind.partition(", with ")[0]
        added = f"{statistics.median(a / b - 1 for a, b in zip(each, took[plain])):+.1%}" if plain != kind and plain in took else ""
        print(f"| {kind} | {t[len(t) // 4]:.2f} | {statistics.median(t):.2f} | {t[0]:.2f} to {t[-1]:.2f} | {added} |")


if __name__ == "__main__":
    main()
