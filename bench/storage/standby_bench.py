"""How far a standby of one node is behind at a fifth of the primary's top write rate, and how long its promotion takes.

The primary has three nodes, and its schedule archives into a store on loopback that takes 100 ms for each request.
A lag is the age of the standby's data as its status gives it, asked ten times a second; the figure is the highest.
Keys are written first, and then pgbench's rows. The primary is killed before the promotion, whose figure is the time
until the standby has taken a write.
"""
# SPDX-License-Identifier: Apache-2.0
import re
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median
from typing import Callable

from cluster import PATIENT, Cluster, Node, wait_until
from figures import SECONDS, Sample, Work
from rounds import Run, arguments, binary
from servers import Cairn, cairn_of, generate, output, scratch

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests" / "backup"))
from archive_bench import LAG_LIMIT_SECONDS, REQUEST_SECONDS, WRITES, rest, write  # noqa: E402
from mock_aws import Identities, Store  # noqa: E402

PLACE, PROMOTION_LIMIT_SECONDS = "s3://vault/bench", 10


def lag_of(node: Node) -> float:
    return float(node.status()["standby"].get("lag_ms", "inf")) / 1000


def lag_during(node: Node, work: Callable[[], dict[str, float]]) -> Sample:
    """`work` returns figures of its own. The standby must also apply its last writes."""
    with ThreadPoolExecutor() as pool:
        lags: list[float] = []
        working, end = pool.submit(work), time.time()
        while not working.done() or time.time() - lags[-1] < end:
            end = end if working.done() else time.time()
            lags.append(lag_of(node))
            time.sleep(0.1)
        return Sample(max(lags), medians={"median s": median(lags), **working.result()})


def pgbench(ours: Cairn, *options: object) -> dict[str, float]:
    report = output("pgbench", "-h", "127.0.0.1", "-p", ours.port, "-U", "cairn", *options, "cairn")
    found = re.search(r"^tps = ([\d.]+)", report, re.MULTILINE)
    return {"transactions/s": float(found[1])} if found else {}


def promote(primary: Cluster, standby: Cairn) -> Sample:
    for node in primary.nodes:
        node.kill()
    began = time.time()
    standby.command("standby", "promote")
    standby.command("sql", "DELETE FROM pgbench_accounts WHERE aid = 1")
    return Sample(time.time() - began)


def one_round(run: Run, directory: Path, seconds: int) -> None:
    identities = Identities(directory)
    store = Store(identities)
    store.interfere = lambda request: time.sleep(REQUEST_SECONDS)
    keys = identities.issue("bench").variables()
    settings = ("--shards", "1", "--backup-places", store.service.url, *PATIENT)
    with (Cluster(binary(), 3, settings, aged=False, variables=lambda: keys) as primary,
          Cluster(binary(), 1, settings, aged=False, variables=lambda: keys) as second):
        ours, standby, node = cairn_of(primary), cairn_of(second), second.nodes[0]
        clients = ("-n", "-M", "prepared", "-c", 16, "-j", 2)
        pgbench(ours, "-i", "-q", "-s", 16)
        top_rows = pgbench(ours, *clients, "-T", seconds // 3)["transactions/s"]
        top_keys = generate(ours, seconds / 3, *WRITES).figure
        run.note(f"The top rates without an archive were {top_keys:,.0f} writes and {top_rows:,.0f} transactions "
                 "each second.")
        place = (PLACE, "--s3-endpoint", store.service.url)
        ours.command("backup", "schedule", "set", "--to", *place, "--every", "24h", "--archive")
        wait_until(lambda: store.names("vault/bench/manifests/"), "the first backup is made")
        began = time.time()
        standby.command("standby", "start", "--from", *place)
        wait_until(lambda: lag_of(node) < 3, "the standby has caught up")
        run.note(f"The standby loaded 1.6 million rows and the keys, and caught up, in {time.time() - began:.0f} s.")
        for name, work in (("idle", lambda: rest(seconds / 3)),
                           ("keys at a fifth of the top rate", lambda: write(ours, seconds, int(top_keys / 5))),
                           ("pgbench at a fifth of the top rate",
                            lambda: pgbench(ours, *clients, "-T", seconds, "-R", int(top_rows / 5)))):
            run.record(Work(f"The standby's lag, {name}", SECONDS, limit=LAG_LIMIT_SECONDS), ours.name,
                       lag_during(node, work))
        run.record(Work("Promotion", SECONDS, limit=PROMOTION_LIMIT_SECONDS), ours.name, promote(primary, standby))


def main() -> None:
    options = arguments(__doc__, rounds=1, seconds=21).parse_args()
    with Run(options) as run:
        for _ in run.rounds:
            with scratch() as directory:
                one_round(run, directory, options.seconds)


if __name__ == "__main__":
    main()
