#!/usr/bin/python3
"""What TLS costs, and what a cluster of three nodes still serves under three times the load that it can take."""
# SPDX-License-Identifier: Apache-2.0
import argparse
import json
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

sys.path.insert(0, str(Path(__file__).resolve().parent.parent / "tests" / "lib"))
from cluster import Cluster  # noqa: E402


def load(cluster: Cluster, seconds: int, *options: str) -> dict[str, Any]:
    addresses = ",".join(node.address for node in cluster.nodes)
    command = [str(cluster.binary), "bench", "--address", addresses, "--duration", f"{seconds}s", "--json", "--quiet",
               *options]
    return dict(json.loads(subprocess.run(command, stdout=subprocess.PIPE).stdout))


def useful(result: dict[str, Any]) -> float:
    return float(result["all"]["per_second"])


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("cairn")
    parser.add_argument("--seconds", type=int, default=10, help="of each run; the overload lasts six times as long")
    arguments = parser.parse_args()
    seconds, busy = arguments.seconds, ["--clients", "48", "--pipeline", "16"]
    with tempfile.TemporaryDirectory() as certs:
        subprocess.run([arguments.cairn, "cert", "node", "--dir", certs], check=True, stdout=subprocess.DEVNULL)
        with Cluster(arguments.cairn, 3, ["--shards", "1", "--tls", f"{certs}/node"]) as cluster:
            encrypted = useful(load(cluster, seconds, *busy, "--tls", certs))
    with Cluster(arguments.cairn, 3, ["--shards", "1"]) as cluster:
        peak = useful(load(cluster, seconds, *busy))
        print(f"plain {peak:.0f}/s, TLS {encrypted:.0f}/s: {encrypted / peak:.2f} (wanted: 0.6)", flush=True)
        # The generator sends a request only when a client has a free place, so the clients need far more places than
        # at the peak. With fewer, the cluster would get less work than it can take, and not more.
        flood = load(cluster, 6 * seconds, "--clients", "144", "--pipeline", "1024", "--rate", str(int(3 * peak)))
        print(f"at three times the peak {useful(flood):.0f}/s: {useful(flood) / peak:.2f} (wanted: 0.7); "
              f"{flood['errors']} errors, {flood['not_sent']} requests held back by flow control", flush=True)
        after = useful(load(cluster, seconds, *busy))
        print(f"in the {seconds} s after it {after:.0f}/s: {after / peak:.2f}")


if __name__ == "__main__":
    main()
