"""A continuous view whose state is ten times the node's caches, beside the same view on a node that caches it all.

The view keeps a count and a text of 256 bytes for each user. It first gets one event for each user. In each turn, one transaction
then appends events of random users to its topic, and the time runs until the view has them all. The kernel's page cache
still holds the small node's files, unless --slow-disk limits that too and makes each other read take 1 ms, for both nodes.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: python3-kafka
from contextlib import ExitStack

from bids import await_full_rest, await_input, sql
from cluster import PATIENT
from figures import Sample, Work
from kafka_client import Connection
from rounds import Failed, Run, Stopwatch, arguments
from servers import Cairn, cairn
from slow_disk import slow_disks

NOTE_BYTES, FILL_EVENTS, AMPLE_MIB = 256, 50_000, 4096
# Random bytes, which the stores can't compress away.
NOTE = " || ".join(f"sha512((n * 4 + {part})::text::bytea)" for part in range(NOTE_BYTES // 64))
VIEW = """CREATE MATERIALIZED VIEW users WITH (continuous, checkpoint_interval = '1 s') AS
          SELECT id, count(*), length(max(_value)) FROM (SELECT _key::bigint AS id, _value
              FROM read_topic('events') AS e (_key text, _value bytea)) AS e GROUP BY id"""


def produce(ours: Cairn, user: str, note: str, first: int, count: int) -> None:
    sql(ours, f"SELECT count(cairn.produce('events', ({user})::text::bytea, {note})) "
              f"FROM generate_series({first}::bigint, {first + count - 1}) AS n")


def fill(ours: Cairn, users: int) -> None:
    Connection(ours.port).create("events", 2)
    sql(ours, VIEW)
    for first in range(0, users, FILL_EVENTS):
        produce(ours, "n", NOTE, first, min(FILL_EVENTS, users - first))
    await_input(ours, "users", users, 0.2)


def main() -> None:
    parser = arguments(__doc__, memory_mib=16, events=100_000)
    parser.add_argument("--slow-disk", action="store_true")
    options = parser.parse_args()
    users = 10 * (options.memory_mib << 20) // NOTE_BYTES
    taken: dict[str, int] = {}

    def measure(ours: Cairn) -> Sample:
        before = taken.get(ours.name, users)
        taken[ours.name] = before + options.events
        await_full_rest(ours)
        produce(ours, f"abs(hashint8(n)::bigint) % {users}", "''::bytea", before, options.events)
        with Stopwatch(ours) as watch:
            await_input(ours, "users", taken[ours.name], 0.02)
        return watch.rate(options.events)

    with Run(options, "slow disk" * options.slow_disk) as run, ExitStack() as stack:
        systems = []
        for name, mib in {"Cairn": options.memory_mib, "with all state in memory": AMPLE_MIB}.items():
            disks = stack.enter_context(slow_disks(options.memory_mib)) if options.slow_disk else None
            systems.append(stack.enter_context(cairn(1, [*PATIENT, "--memory", f"{mib}MiB"], name, disks)))
            fill(systems[-1], users)
            if disks:
                disks.slow_down()
        run.compare(Work("Events of an aggregate with ten times the memory", target=0.3), systems, measure)
        for ours in systems:
            if sql(ours, "SELECT count(*), sum(count) FROM users") != [str(users), str(taken[ours.name])]:
                raise Failed(f"the result of {ours.name} is wrong")


if __name__ == "__main__":
    main()
