"""The partitions of a cluster: cutting a database by hand, and waiting until the planner has finished."""
# SPDX-License-Identifier: Apache-2.0
import sys
import threading
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from typing import Callable, NamedTuple

from cluster import wait_until
from databases import sql
from rounds import Failed
from servers import Cairn

LOOK_SECONDS = 3  # between two looks at the partitions, which cost the node some of its time
PATIENCE_SECONDS = 900


class Partition(NamedTuple):
    id: str
    table: str
    start: str
    leader: str
    replicas: str

    def __str__(self) -> str:
        return f"partition {self.id} of {self.table} from {self.start}: led by {self.leader}, on {self.replicas}"


def partitions_of(system: Cairn) -> list[Partition]:
    query = """SELECT id, table_name, range_start, leader, (SELECT array_agg(r ORDER BY r) FROM unnest(replicas) r)
        FROM cairn.partitions"""
    found = []
    for line in sql(system.port, query, system.host_of(system.port)).splitlines():
        number, table, rest = line.split("|", 2)
        found.append(Partition(number, table, *rest.rsplit("|", 2)))
    return found


def most_partitions(system: Cairn) -> int:
    """Of any one database, or table of keys or documents."""
    return max(Counter(each.table for each in partitions_of(system)).values())


def force_ranges(system: Cairn, count: int) -> None:
    """Halves a database's partitions by their keys, the largest first, until there are so many."""
    def ids() -> set[str]:
        return {each.id for each in partitions_of(system) if each.table.startswith("_sql")}

    queue = sorted(ids())
    while len(queue) < count:
        known, halved = set(queue), queue.pop(0)
        wait_until(lambda: system.cluster.nodes[0].http("POST", f"/api/partitions/split?id={halved}")[0] == 200,
                   "the split is accepted")
        queue += [halved, *wait_until(lambda: ids() - known, "it has happened")]


def await_settled(system: Cairn, load: Callable[[int], object], quiet_seconds: int) -> None:
    """Runs the load until the partitions have stayed as they are for so long, and the balancer plans nothing."""
    def keep_loaded() -> None:
        while not is_over.is_set():
            load(max(LOOK_SECONDS, quiet_seconds // 3))  # some clients connect anew each time, which is a pause

    is_over, layout = threading.Event(), partitions_of(system)
    began = changed = time.monotonic()
    with ThreadPoolExecutor(1) as pool:
        loading = pool.submit(keep_loaded)
        try:
            while not loading.done():
                time.sleep(LOOK_SECONDS)
                before, layout, now = layout, partitions_of(system), time.monotonic()
                if layout != before:
                    changed = now
                    print(f"{system.name}, after {now - began:.0f} s: the leaders are",
                          *(each.leader for each in layout), file=sys.stderr, flush=True)
                elif now - changed >= quiet_seconds and system.is_balanced():
                    break
                if now - began > PATIENCE_SECONDS:
                    raise Failed(f"{system.name} did not settle in {PATIENCE_SECONDS} s")
        finally:
            is_over.set()
        loading.result()
