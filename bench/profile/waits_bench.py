#!/usr/bin/env python3
"""What a load waits for: how long threads ran and waited for a core, and what log and disk did.

Runs `cairn bench` with the arguments against the nodes at the addresses, whose processes are the PIDs. cost_bench.sh calls it."""
# bench-arguments: ADDRESS,… PID,… ARGUMENT …
# SPDX-License-Identifier: Apache-2.0
import json
import os
import re
import subprocess
import sys
import time
import urllib.request


def threads(pids):
    """(node, thread name) to ns run, ns waited for a core, times it got one."""
    found = {}
    for node, pid in enumerate(pids, 1):
        for task in os.listdir(f"/proc/{pid}/task"):
            try:
                with open(f"/proc/{pid}/task/{task}/comm", encoding="utf-8") as f:
                    name = "loop" if task == pid else f.read().strip()
                with open(f"/proc/{pid}/task/{task}/schedstat", encoding="utf-8") as f:
                    now = [int(x) for x in f.read().split()]
            except OSError:
                continue  # it has ended
            found[node, name] = [a + b for a, b in zip(found.get((node, name), [0, 0, 0]), now)]
    return found


def logs(addresses):
    """Of each node: batches synced, their bytes, seconds spent with that."""
    names = ("cairn_log_batches_total", "cairn_log_synced_bytes_total", "cairn_log_sync_seconds_total")
    result = []
    for address in addresses:
        with urllib.request.urlopen(f"http://{address}/metrics") as f:
            text = f.read().decode()
        result.append([sum(float(x) for x in re.findall(rf"^{n}{{.*}} (\S+)$", text, re.M)) for n in names])
    return result


def machine():
    """Seconds of processor time that the machine was busy."""
    with open("/proc/stat", encoding="utf-8") as f:
        t = [int(x) for x in f.readline().split()[1:9]]
    return (sum(t) - t[3] - t[4]) / os.sysconf("SC_CLK_TCK")


def main():
    addresses, pids = sys.argv[1].split(","), sys.argv[2].split(",")
    before, logs_before, busy, start = threads(pids), logs(addresses), machine(), time.monotonic()
    run = subprocess.run([os.environ.get("BUILD", "build") + "/cairn", "bench", "--address", sys.argv[1], "--json", "--quiet"] + sys.argv[3:],
                         stdout=subprocess.PIPE, check=True)
    seconds = time.monotonic() - start
    after, logs_after, busy = threads(pids), logs(addresses), machine() - busy
    spent = {k: [a - b for a, b in zip(v, before.get(k, [0, 0, 0]))] for k, v in after.items()}
    x = json.loads(run.stdout)["all"]
    servers = sum(v[0] for v in spent.values()) / 1e9
    generator = sum(os.times()[2:4])
    print(f"{x['per_second']:,.0f} a second, p50 {x['p50_us'] / 1e3:.2f} ms, p99 {x['p99_us'] / 1e3:.2f} ms; "
          f"{servers * 1e6 / x['count']:.0f} us of processor time each")
    print(f"cores: servers {servers / seconds:.2f}, generator {generator / seconds:.2f}, "
          f"others {max(0, busy - servers - generator) / seconds:.2f}, of {os.cpu_count()}")
    print("\n| node | thread | runs | waits for a core | us a wait |\n| --- | --- | --- | --- | --- |")
    for (node, name), (ran, waited, times) in sorted(spent.items()):
        if ran > 0.02e9 * seconds:
            print(f"| {node} | {name} | {ran / seconds / 1e7:.0f} % | {waited / seconds / 1e7:.0f} % | "
                  f"{waited / 1e3 / max(1, times):.0f} |")
    print("\n| node | batches of the log a second | KiB each | ms to write and sync | of the time |\n"
          "| --- | --- | --- | --- | --- |")
    for node, (old, new) in enumerate(zip(logs_before, logs_after), 1):
        n, size, took = (b - a for a, b in zip(old, new))
        print(f"| {node} | {n / seconds:.0f} | {size / 1024 / max(1, n):.1f} | {took * 1e3 / max(1, n):.2f} | "
              f"{100 * took / seconds:.0f} % |")


main()
