"""`cairn import` from Redis, beside Redis's own dump and restore; and the command's memory.

Cairn's time runs until the import has caught up. Redis's is that of `redis-cli --rdb`, and of a new server that loads
the file. Half of the keys are strings, of which half expire; the others are hashes, lists, sets and sorted sets.
The import is to take at most twice as long.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: redis-server redis-tools:redis-cli time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from cluster import free_port, wait_until
from figures import Sample, Work
from rounds import Failed, Run, Stopwatch, System, arguments
from servers import cairn, output, output_and_usage, scratch, server

FILL = """for i = 1, tonumber(ARGV[1]) do
    local key, a, b, kind = 'key:' .. i, redis.sha1hex(i), redis.sha1hex(-i), i % 8
    if kind < 2 then redis.call('SET', key, a .. b)
    elseif kind < 4 then redis.call('SET', key, a .. b, 'EX', 86400)
    elseif kind == 4 then redis.call('HSET', key, 'id', i, 'name', a, 'note', b)
    elseif kind == 5 then redis.call('RPUSH', key, i, a, b)
    elseif kind == 6 then redis.call('SADD', key, i, a, b)
    else redis.call('ZADD', key, 1, i, 2, a, 3, b) end
end"""


@contextmanager
def redis(directory: Path) -> Iterator[int]:
    port = free_port()
    with server(["redis-server", "--bind", "127.0.0.1", "--port", port, "--dir", directory, "--save", "",
                 "--repl-diskless-sync-delay", 0]):
        wait_until(lambda: "PONG" in output("redis-cli", "-p", port, "PING", may_fail=True), "Redis has loaded")
        yield port


def check_count(port: int, keys: int) -> None:
    if int(output("redis-cli", "-p", port, "DBSIZE")) != keys:
        raise Failed("the copy has another number of keys")


def dump_and_restore(source: int, keys: int) -> Sample:
    with scratch() as directory, Stopwatch(System("Redis"), rests=False) as watch:
        output("redis-cli", "-p", source, "--rdb", directory / "dump.rdb")
        with redis(directory) as port:
            check_count(port, keys)
    return watch.rate(keys)


def move_in(source: int, keys: int, nodes: int) -> Sample:
    with cairn(nodes) as ours:
        with Stopwatch(ours) as watch:
            *_, peak_mib = output_and_usage(ours.cluster.binary, "import", f"redis://127.0.0.1:{source}", "--no-follow",
                                            "--address", ours.cluster.nodes[0].address)
        check_count(ours.port, keys + 1)  # with the import's record
    sample = watch.rate(keys)
    sample.maxima["the command's MiB"] = peak_mib
    return sample


def main() -> None:
    options = arguments(__doc__, keys=500_000, nodes=1).parse_args()
    with Run(options) as run, scratch() as directory, redis(directory) as source:
        output("redis-cli", "-p", source, "EVAL", FILL, 0, options.keys)
        run.compare(Work(f"Copy {options.keys:,} keys", target=0.5), [System("Cairn"), System("Redis")],
                    lambda system: move_in(source, options.keys, options.nodes) if system.name == "Cairn"
                    else dump_and_restore(source, options.keys))


if __name__ == "__main__":
    main()
