"""What projects cost: a request in one beside the same in the default project, making one, and many idle ones.

Requests go to one node whose tables have one partition in both projects, and both clients log in. Each idle project
has a SQL table, a key, a document, a record and a file, on three nodes.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-15 python3-psycopg2 python3-kafka redis-tools
import json
import os
import time
from contextlib import closing

import kafka
from figures import CAIRN, CORE_PERCENT, CPU_MICROSECONDS, MILLISECONDS, Pair, Sample, Work
from postgres import BIN
from projects import Project, create_project
from rounds import Run, Stopwatch, arguments, rotated
from servers import Cairn, cairn, output
from statements import connect, run as execute

INSIDE, OUTSIDE = "in a project", "in the default project"
SLOWEST_SWEEP_SECONDS = 60


def pgbench(port: int, login: tuple[str, str], *words: object) -> None:
    output(BIN / "pgbench", "-h", "127.0.0.1", "-p", port, "-U", login[0], *words, "cairn",
           env=os.environ | {"PGPASSWORD": login[1]})


def send(work: str, port: int, login: tuple[str, str], count: int) -> None:
    if work.isupper():
        output("redis-benchmark", "-p", port, "--user", login[0], "-a", login[1], "-t", work, "-n", count, "-r", 1000)
    else:
        pgbench(port, login, "-n", "-M", "prepared", "-b", work, "-c", 4, "-t", count // 4)


def compare_requests(run: Run, system: Cairn) -> None:
    node = system.cluster.nodes[0]
    project = create_project(node, "shop")
    node.http("POST", "/api/users/create", json.dumps({"name": "alice", "password": "secret", "roles": ["admin"]}))
    sides = [(INSIDE, (project.user, project.password)), (OUTSIDE, ("alice", "secret"))]
    for _, login in sides:
        pgbench(node.port, login, "-i")
    for name, count in [("select-only", 20000), ("simple-update", 2000), ("SET", 40000), ("GET", 40000)]:
        work = Work(name, CPU_MICROSECONDS, pairs=(Pair(INSIDE, OUTSIDE, 0.97),))
        for number in run.rounds:
            for side, login in rotated(sides, number):
                with Stopwatch(system) as watch:
                    send(name, node.port, login, count)
                run.record(work, side, watch.cost(count))


def use_every_model(binary: str, port: int, project: Project) -> None:
    address = f"127.0.0.1:{port}"
    output(binary, "bucket", "create", "files", "--address", address,
           env=os.environ | {"CAIRN_USER": project.user, "CAIRN_PASSWORD": project.password})
    with closing(kafka.KafkaProducer(bootstrap_servers=address, security_protocol="SASL_PLAINTEXT", api_version=(2, 1),
                                     sasl_mechanism="PLAIN", sasl_plain_username=project.user,
                                     sasl_plain_password=project.password)) as producer:
        producer.send("events", b"1").get()
    with closing(connect(port, user=project.user, password=project.password)) as sql:
        execute(sql, "CREATE TABLE t AS SELECT 1 AS id")
        execute(sql, "SELECT cairn.set_key('default', 'k', 1), cairn.put_file('/files/f', 1), "
                     "cairn.insert_document('app', 'carts', '{}')")


def idle_sample(system: Cairn, seconds: int) -> Sample:
    with Stopwatch(system, rests=False) as watch:
        time.sleep(seconds)
    return Sample(100 * watch.cpu_seconds / watch.seconds / len(system.ports),
                  medians={"MiB": system.cluster.nodes[0].resident_mib()})


def rest(run: Run, system: Cairn, binary: str, count: int) -> None:
    node = system.cluster.nodes[-1]
    run.record(Work("An idle node without projects", CORE_PERCENT), CAIRN, idle_sample(system, 10))
    for number in range(count):
        with Stopwatch(system, rests=False) as watch:
            project = create_project(node, f"p{number}")
        run.record(Work("Making a project", MILLISECONDS, limit=1000), CAIRN,
                   Sample(1000 * watch.seconds, maxima={"slowest ms": 1000 * watch.seconds}))
        use_every_model(binary, node.port, project)
    time.sleep(SLOWEST_SWEEP_SECONDS)
    run.record(Work(f"A node with {count} idle projects", CORE_PERCENT, limit=5), CAIRN,
               idle_sample(system, SLOWEST_SWEEP_SECONDS))


def main() -> None:
    options = arguments(__doc__, rounds=9, projects=200).parse_args()
    with Run(options) as run:
        with cairn(1, ["--partitions", "1", "--shards", "1"]) as system:
            compare_requests(run, system)
        with cairn(3) as system:
            rest(run, system, options.cairn, options.projects)


if __name__ == "__main__":
    main()
