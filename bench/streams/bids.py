"""Events in the manner of Nexmark, and what the benchmarks of continuous views do alike."""
# SPDX-License-Identifier: Apache-2.0
import heapq
import time
from collections import defaultdict
from datetime import datetime, timedelta
from typing import Iterator

from processes import await_rest
from servers import Cairn

SECONDS, CATEGORIES = 600, 5
TIMES = [str(datetime(2025, 1, 1) + timedelta(seconds=second)) for second in range(SECONDS)]


def bids(count: int, auction_count: int) -> Iterator[tuple[int, int, int, str]]:
    return ((number * 7919 % auction_count, number, number * number % 99991, TIMES[number * SECONDS // count])
            for number in range(count))


def auctions(count: int) -> Iterator[tuple[int, int, int]]:
    return ((number, number % 1000, number % CATEGORIES) for number in range(count))


def expected_sum(work: str, count: int, auction_count: int) -> int:
    prices = defaultdict(list)
    for auction, _, price, _ in bids(count, auction_count):
        if work not in ("join", "lookup") or auction % CATEGORIES == 0:
            prices[auction].append(price)
    return sum(sum(heapq.nlargest(3, each) if work == "top" else each) for each in prices.values())


def sql(ours: Cairn, text: str) -> list[str]:
    """The fields of the last line, if there is one."""
    return ours.command("sql", "--csv", text).strip().split("\n")[-1].split(",")


def start_jobs(ours: Cairn) -> None:
    """So that the start of a cluster's first job is not measured."""
    sql(ours, "CREATE MATERIALIZED VIEW first_job WITH (continuous) AS SELECT 1")
    sql(ours, "DROP MATERIALIZED VIEW first_job")


def await_full_rest(ours: Cairn) -> None:
    """Until earlier work's flushes, splits and moves have ended."""
    await_rest(ours.pids(), cores=0.03 * len(ours.ports), step_seconds=2, steps=60)


def await_input(ours: Cairn, view: str, rows: int, pause_seconds: float) -> None:
    while int(sql(ours, f"SELECT input_rows FROM cairn.continuous_views WHERE name = '{view}'")[0]) < rows:
        time.sleep(pause_seconds)
