#!/usr/bin/env python3
"""idle_bench.py - what many quiet partitions cost: three nodes, each with a replica of every partition, and nobody asks for anything.
SPDX-License-Identifier: Apache-2.0

  ./dev bench idle [--partitions N] [--port P] [--rest SECONDS]

Prints how long the tables took to create, CPU time and memory of each node at rest, how long a restart takes, and how long it
takes until all partitions serve after a node is killed."""
import argparse, json, os, re, shutil, signal, socket, subprocess, sys, tempfile, time, urllib.error, urllib.request

ROOT = os.path.dirname(os.path.dirname(os.path.dirname(os.path.abspath(__file__))))
CAIRN = os.environ.get("BUILD", f"{ROOT}/build") + "/cairn"
A_TABLE = 1000  # partitions; a table has at most 1024
PATIENCE = 1800  # seconds
FLUSHED = 75  # seconds: a minute after the last write its rows are flushed, and its log is given up


class Node:
    def __init__(self, work, port, index):
        self.address = f"127.0.0.1:{port + index}"
        self.command = [CAIRN, "serve", "--data", f"{work}/{index}", "--listen", self.address,
                        "--shards", "1", "--log-level", "warn"]
        if index > 0:
            self.command += ["--join", f"127.0.0.1:{port}"]
        self.log = open(f"{work}/{index}.log", "ab")

    def start(self):
        # Linux shares CPU time between sessions: each node gets its own, as a service does.
        self.process = subprocess.Popen(self.command, stdout=self.log, stderr=self.log, start_new_session=True)

    def end(self, how):
        self.process.send_signal(how)
        self.process.wait()

    def ask(self, path, body=None):
        request = urllib.request.Request(f"http://{self.address}{path}", data=body,
                                         headers={"Content-Type": "application/json"} if body else {})
        with urllib.request.urlopen(request, timeout=20) as answer:
            return answer.read().decode()

    def redis(self, *commands):
        with socket.create_connection(self.address.split(":"), timeout=60) as s, s.makefile() as answers:
            s.sendall("\r\n".join([*commands, "QUIT", ""]).encode())
            return answers.read()

    def metric(self, name):
        """From INFO, which is cheap and up to a second old; 0 if the node does not answer."""
        try:
            return int(re.search(rf"^{name}:(\d+)", self.redis("INFO replication"), re.M)[1])
        except (OSError, TypeError):
            return 0

    def read_all(self, table):
        """True if the leader of every partition of the table answered a strong read."""
        return self.redis(f"TABLE USE {table}", "DBSIZE").startswith("+OK\n:0\n")

    def leases_lost(self):
        with open(self.log.name) as log:
            return log.read().count("store.lost")

    def cpu(self):
        tasks = f"/proc/{self.process.pid}/task"
        return sum(int(open(f"{tasks}/{t}/schedstat").read().split()[0]) for t in os.listdir(tasks)) / 1e9

    def memory(self):
        return int(re.search(r"VmRSS:\s+(\d+)", open(f"/proc/{self.process.pid}/status").read())[1]) * 1024


def wait(what, true):
    """Seconds until it is true."""
    began = time.monotonic()
    while not true():
        waited = time.monotonic() - began
        if waited > PATIENCE:
            sys.exit(f"idle: after {PATIENCE} s: {what}")
        time.sleep(0.1)
    return time.monotonic() - began


def create(nodes, name, partitions):
    body = json.dumps({"name": name, "partitions": partitions}).encode()
    for _ in range(50):
        try:
            return nodes[0].ask("/api/tables", body)
        except urllib.error.HTTPError as e:
            if e.code == 409:  # it was made, and the answer lost
                return None
            if e.code not in (503, 504):
                sys.exit(f"idle: {e.code}: {e.read().decode()}")
        except OSError:
            pass
        time.sleep(0.2)
    sys.exit("idle: no table could be made")


def total(nodes, metric):
    return sum(n.metric(metric) for n in nodes)


def settled(nodes, partitions):
    """All partitions are led, each node leads about its share, and no replica waits."""
    leaders = [n.metric("replicas_leading") for n in nodes]
    return sum(leaders) >= partitions and min(leaders) >= 0.98 * (partitions // 3) and total(nodes, "replicas_waiting") == 0


def stopwatch(event):
    began = time.monotonic()
    return lambda what: print(f"{event}: {what} after {time.monotonic() - began:.1f} s", flush=True)


def rest(nodes, seconds, empty, partitions):
    time.sleep(FLUSHED)
    before = [n.cpu() for n in nodes]
    time.sleep(seconds)
    used = [n.cpu() - b for n, b in zip(nodes, before)]
    for i, n in enumerate(nodes):
        print(f"node {i + 1}: {n.metric('replicas'):.0f} replicas, {n.metric('replicas_leading'):.0f} leaders; "
              f"{used[i] / seconds * 100:.1f} % of a core, {(n.memory() - empty[i]) / partitions:.0f} bytes a replica, "
              f"{n.memory() / 2**20:.0f} MiB", flush=True)


def restart(nodes, partitions):
    nodes[2].end(signal.SIGTERM)
    lap = stopwatch("restart")
    nodes[2].start()
    wait("not all replicas are open", lambda: nodes[2].metric("replicas") >= partitions)
    lap("all replicas open")
    wait("not all partitions have leaders", lambda: total(nodes, "replicas_leading") >= partitions)
    lap("all partitions led")
    wait("leaders are not spread", lambda: settled(nodes, partitions))
    lap("leads its third again")


def kill(nodes, partitions, tables):
    nodes[1].end(signal.SIGKILL)
    lap = stopwatch("kill")
    wait("a table does not serve", lambda: nodes[0].read_all(tables[len(tables) // 2]))
    lap("a table that a client waits for serves")
    wait("not all partitions have leaders", lambda: total(nodes[::2], "replicas_leading") >= partitions)
    lap("all partitions led")
    for table in tables:
        wait("a table does not serve", lambda: nodes[0].read_all(table))
    lap("every partition has answered a read")


def main():
    p = argparse.ArgumentParser()
    p.add_argument("--partitions", type=int, default=4000)
    p.add_argument("--port", type=int, default=17800)
    p.add_argument("--rest", type=int, default=30)
    o = p.parse_args()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit("idle: ended"))  # and so do the nodes
    os.makedirs(f"{ROOT}/build/bench", exist_ok=True)
    work = tempfile.mkdtemp(dir=f"{ROOT}/build/bench", prefix="idle.")
    nodes = [Node(work, o.port, i) for i in range(3)]
    try:
        for n in nodes:
            n.start()
            wait("a node is not ready", lambda: n.metric("replicas") > 0)
        time.sleep(5)
        empty = [n.memory() for n in nodes]
        partitions = total(nodes, "replicas_leading") + o.partitions
        tables = {f"t{i}": min(A_TABLE, o.partitions - i) for i in range(0, o.partitions, A_TABLE)}
        lap = stopwatch("create")
        for name, count in tables.items():
            create(nodes, name, count)
        wait("not all replicas are open", lambda: total(nodes, "replicas") >= 3 * partitions)
        wait("leaders are not spread", lambda: settled(nodes, partitions))
        lap(f"{o.partitions} partitions led")
        rest(nodes, o.rest, empty, o.partitions)
        restart(nodes, partitions)
        time.sleep(5)
        kill(nodes, partitions, list(tables))
        print(f"leases lost between stores: {sum(n.leases_lost() for n in nodes)} (the restart and the kill account for 4)")
    finally:
        for n in nodes:
            if hasattr(n, "process") and n.process.poll() is None:
                n.end(signal.SIGKILL)
        shutil.rmtree(work)


main()
