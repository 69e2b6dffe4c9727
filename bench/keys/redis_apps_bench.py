"""Each family of redis-benchmark, BullMQ's jobs and replicated SETs, beside Valkey with two replicas.

Valkey runs with `appendfsync always`. For the last row its clients send `WAIT 1` after each batch of 16;
redis-benchmark and BullMQ can't, so in their rows Valkey does not wait for a replica. The clients of the last row are
spread over Cairn's three nodes; the other tools take one address. Each round starts new systems, as one family works
on what the earlier ones left. `MGET` reads ten random keys, and `EVAL` copies one random key to another.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: redis-tools:redis-benchmark nodejs:node npm:npm
# bench-npm: tests/redis
import csv
from pathlib import Path

from figures import Sample, Work
from rounds import ROOT, Run, Stopwatch, System, arguments
from servers import cairn, conda_programs, generate, output
from stores import valkey

# In redis-benchmark's own order.
FAMILIES = ("SET", "GET", "INCR", "LPUSH", "RPUSH", "LPOP", "RPOP", "SADD", "HSET", "SPOP", "ZADD", "ZPOPMIN",
            "LRANGE_100", "MSET")
KEY = "key:__rand_int__"
SCRIPT = "return redis.call('SET', KEYS[2], redis.call('GET', KEYS[1]) or 'none')"
COMMANDS = {"SETEX": ["SETEX", KEY, "3600", "value"], "MGET": ["MGET", *[KEY] * 10],
            "EVAL": ["EVAL", SCRIPT, "2", KEY, KEY]}


def family(system: System, name: str, depth: int, requests: int) -> Sample:
    command = ["redis-benchmark", "-p", system.port, "-c", 64, "-P", depth, "-n", requests, "-r", 100_000, "--csv"]
    test = COMMANDS.get(name, ["-t", name])
    if name == "LRANGE_100":  # the two steps of that test, so that the first one's CPU time is left out
        output(*command, "-t", "LPUSH")
        test = ["LRANGE", "mylist", "0", "99"]
    with Stopwatch(system) as watch:
        row, = csv.DictReader(output(*command, *test).splitlines())
    return watch.sample(float(row["rps"]), requests)


def bullmq(system: System, jobs: int) -> Sample:
    with Stopwatch(system) as watch:
        rate = output("node", ROOT / "tests/redis/workers/bullmq_rate.mjs", system.port, jobs)
    return watch.sample(float(rate), jobs)


def replicated_sets(system: System, seconds: int) -> Sample:
    waits = ["--wait", "1"] if system.name == "Valkey" else []
    return generate(system, seconds, "--clients", 64, "--pipeline", 16, "--read-percent", 0, *waits)


def main() -> None:
    parser = arguments(__doc__, requests=20_000, jobs=3000, seconds=4)
    parser.add_argument("--valkey", type=Path, help="the program; by default it comes from conda-forge")
    parser.add_argument("--without-families", action="store_true")
    parser.add_argument("--only", default="", help="the families to run")
    parser.add_argument("--serve", default="", help="options of Cairn's nodes")
    options = parser.parse_args()
    with Run(options) as run:
        program = options.valkey or conda_programs("valkey-server-9.1", "valkey-server=9.1") / "valkey-server"
        for _ in run.rounds:
            with cairn(3, options.serve.split()) as ours, valkey(program) as theirs:
                run.note(f"Version: {theirs.version}.")
                systems = [ours, theirs.system]
                for depth in () if options.without_families else (1, 16):
                    for name in options.only.split() or (*FAMILIES, *COMMANDS):
                        run.take_turns(Work(f"`{name}`" + f", {depth} deep" * (depth > 1)), systems,
                                       lambda system: family(system, name, depth, options.requests),
                                       repeatable="POP" not in name)  # which would find nothing left
                run.take_turns(Work("BullMQ's jobs", target=0.6), systems, lambda system: bullmq(system, options.jobs))
                run.take_turns(Work("`SET` by 64 clients, 16 deep, over all nodes", target=1), systems,
                               lambda system: replicated_sets(system, options.seconds))


if __name__ == "__main__":
    main()
