#!/usr/bin/python3
"""Libraries with their default settings on three nodes. The job queues lose a leader while they work."""
# SPDX-License-Identifier: Apache-2.0
# test-cases: yes
import os
import signal
import subprocess
import sys
from pathlib import Path

from cluster import PATIENCE_SECONDS, Cluster, wait_until
from projects import create_project

JOBS = 30
WORKERS = Path(__file__).resolve().parent.parent / "workers"
PYTHON = "/usr/bin/python3"
# For each library: its worker, its producer, and the key of its queue.
QUEUES = {
    "rq": ([PYTHON, "-m", "rq.cli", "worker"], [PYTHON, "rq_jobs.py"], "rq:queue:default"),
    "celery": ([PYTHON, "-m", "celery", "-A", "celery_jobs", "worker"], [PYTHON, "celery_jobs.py"], "celery"),
    "sidekiq": (["sidekiq", "-r", "./sidekiq_jobs.rb"], ["ruby", "sidekiq_jobs.rb"], "queue:default"),
    "bullmq": (["node", "bullmq_jobs.mjs", "work"], ["node", "bullmq_jobs.mjs"], "bull:jobs:wait"),
}


def connect(node, login):
    import redis  # not at the top: --cases is asked before the packages are installed
    return redis.Redis.from_url(f"redis://{login}{node.address}")


def leader_of(cluster, login, key):
    client = connect(cluster.nodes[0], login)
    client.execute_command("CLIENT", "CAPA", "redirect")
    slot = client.execute_command("CLUSTER", "KEYSLOT", key)
    port = next(master[1] for first, last, master, *_ in client.execute_command("CLUSTER", "SLOTS")
                if first <= slot <= last)
    return next(node for node in cluster.nodes if node.port == port)


def run_queue(cluster, login, worker_command, producer_command, key):
    """Each job notes its number and then waits for a permit, so that the leader dies with jobs under way."""
    node = next(node for node in cluster.nodes if node is not leader_of(cluster, login, key))
    client = connect(node, login)
    url = f"redis://{login}{node.address}/0"
    environment = os.environ | {"REDIS_URL": url, "RQ_REDIS_URL": url, "JOBS": str(JOBS)}
    worker, producer = [subprocess.Popen(command, cwd=WORKERS, env=environment, start_new_session=True)
                        for command in (worker_command, producer_command)]
    try:
        client.rpush("permits", *range(JOBS // 3))
        wait_until(lambda: client.llen("done") > JOBS // 3, "a third of the jobs has run")
        victim = leader_of(cluster, login, key)
        client.rpush("permits", *range(JOBS))
        (victim if victim is not node else next(other for other in cluster.nodes if other is not node)).kill()
        wait_until(lambda: client.llen("done") >= JOBS, "all jobs have run")
        assert producer.wait(PATIENCE_SECONDS) == 0
        assert sorted(map(int, client.lrange("done", 0, -1))) == list(range(JOBS))
    finally:
        for process in worker, producer:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)
                process.wait()


def main(binary, case):
    with Cluster(binary, nodes=3) as cluster:
        if case in QUEUES:
            run_queue(cluster, "", *QUEUES[case])
        elif case.endswith("-in-project"):
            project = create_project(cluster.nodes[0], "shop")
            run_queue(cluster, f"{project.user}:{project.password}@", *QUEUES[case.removesuffix("-in-project")])
        elif case == "redis-benchmark":
            subprocess.run(["redis-benchmark", "-h", "127.0.0.1", "-p", str(cluster.port), "-n", "500", "-q"],
                           check=True)
        else:
            ports = " ".join(str(node.port) for node in cluster.nodes)
            subprocess.run(["node", "--test", "others.mjs"], cwd=WORKERS, env=os.environ | {"CAIRN_PORTS": ports},
                           check=True)


if "--cases" in sys.argv:
    print(*QUEUES, *(f"{name}-in-project" for name in QUEUES), "others", "redis-benchmark", sep="\n")
else:
    main(*sys.argv[1:])
