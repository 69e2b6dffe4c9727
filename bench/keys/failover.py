"""The longest time without an acknowledged write when a leader is killed under 16 writers."""
# SPDX-License-Identifier: Apache-2.0
import json
import threading
import time
from functools import partial
from typing import Callable

from cluster import free_port, wait_until
from figures import MILLISECONDS, Sample, Work
from rounds import Run, System
from servers import Cairn, output, server
from stores import Etcd, Redis, built

KILL_SECONDS, LOAD_SECONDS = 3, 10


def leaders(ours: Cairn) -> list[list[str]]:
    """Each leader's address and its number of slots, most first."""
    return [line.split() for line in output(built("probe"), "leaders", ours.cluster.nodes[0].address).splitlines()]


def await_spread(ours: Cairn, seconds: int) -> None:
    """Until the balancer is done, or for so long."""
    deadline = time.monotonic() + seconds
    wait_until(lambda: time.monotonic() > deadline or ours.is_balanced(), "the leaders are spread")


def gap(kill: Callable[[], None], *generator: object) -> Sample:
    """Writes fail meanwhile, as they must. A gap that has not ended with the load counts up to there."""
    killer = threading.Timer(KILL_SECONDS, kill)
    killer.start()
    try:
        report = json.loads(output(*generator))
    finally:
        killer.join()
    return Sample(report["gap_ms"], maxima={"largest": report["gap_ms"], "outlasted the load": not report["recovered"]})


def cairn_gap(ours: Cairn, value_bytes: int) -> Sample:
    victim = {node.address: node for node in ours.cluster.nodes}[leaders(ours)[0][0]]
    sample = gap(victim.kill, built("probe"), "gap", "--seconds", LOAD_SECONDS, "--size", value_bytes,
                 "--led-by", victim.address, *ours.addresses.split(","))
    victim.start()
    ours.cluster.wait_healthy()
    await_spread(ours, 30)
    return sample


def etcd_gap(etcd: Etcd, value_bytes: int) -> Sample:
    victim = etcd.leader()
    sample = gap(partial(etcd.kill, victim), built("etcdload"), "--gap", "--seconds", LOAD_SECONDS,
                 "--value-size", value_bytes, "--keys", 100_000, "--clients", 16, "--connections", 4,
                 "--endpoints", etcd.system.addresses)
    etcd.start(victim)
    etcd.leader()
    time.sleep(3)
    return sample


def start_sentinels(redis: Redis) -> Callable[[], int]:
    """Returns a function that asks them for the primary's port."""
    def ask(*words: str) -> str:
        return output("redis-cli", "-p", ports[0], "sentinel", *words, "m", may_fail=True)

    ports = [free_port() for _ in range(3)]
    for port in ports:
        settings = redis.directory / f"sentinel-{port}.conf"
        settings.write_text(f"port {port}\nbind 127.0.0.1\ndir {redis.directory}\n"
                            f"sentinel monitor m 127.0.0.1 {redis.primary} 2\n"
                            "sentinel down-after-milliseconds m 1000\nsentinel failover-timeout m 5000\n")
        redis.stack.enter_context(server([redis.program, settings, "--sentinel"]))
    wait_until(lambda: "num-other-sentinels\n2\n" in ask("master"), "the sentinels have found one another")
    time.sleep(2)
    return lambda: int(ask("get-master-addr-by-name").split()[-1])


def redis_gap(redis: Redis, primary: Callable[[], int], value_bytes: int) -> Sample:
    victim = primary()
    sample = gap(partial(redis.kill, victim), built("probe"), "gap", "--seconds", LOAD_SECONDS, "--size", value_bytes,
                 "--wait", 1, *(f"127.0.0.1:{port}" for port in redis.ports))
    wait_until(lambda: primary() != victim, "the sentinels have promoted a replica")
    redis.primary = primary()
    redis.start(victim)
    redis.await_replicas()
    time.sleep(5)  # a sentinel does not fail over again at once
    return sample


def compare(run: Run, kills: int, value_bytes: int, ours: Cairn | None, etcd: Etcd | None, redis: Redis | None) -> None:
    turns: dict[str, Callable[[int], Sample]] = {}
    if ours:
        turns["Cairn"] = partial(cairn_gap, ours)
    if etcd:
        turns["etcd"] = partial(etcd_gap, etcd)
    if redis and kills:
        turns["Redis"] = partial(redis_gap, redis, start_sentinels(redis))
    for _ in range(kills):
        run.take_turns(Work("Write gap after the leader is killed", MILLISECONDS, limit=1000, table="nodes"),
                       list(map(System, turns)), lambda system: turns[system.name](value_bytes))
