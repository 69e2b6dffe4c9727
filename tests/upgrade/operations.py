"""The operations that every kind of stored object is taken through. Each gets three new nodes with users."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import re
import shutil
import subprocess
import time
from dataclasses import replace
from pathlib import Path

import psycopg2
from cluster import Cluster, Node, wait_until
from copies import redirect
from dump import CLUSTER_QUERIES, Part, dump_part, mongo_client, rows_of, sql_session
from steps import Outcome, login_of, login_variables, must_run, run_step, with_login
from trial import ADMINISTRATOR, FIRST, SECOND, Trial, add_node, found, log_in
from workload import Workload

CAIRN_DATABASE = Part("database", "cairn")
MISTAKES = ('cairn sql --address $address "DROP TABLE notes CASCADE; UPDATE published SET n = 0"',
            'cairn sql --address $address "DROP DATABASE press"', "redis default FLUSHDB", "kafka delete bells",
            """mongo shop '{"dropDatabase": 1}'""", f"http DELETE /replicated/{SECOND}/large",
            'cql "TRUNCATE meters.hits"', """dynamo DeleteTable '{"TableName": "ranked"}'""")
# A project can't have these tables, nor assign tenants.
CLUSTER_TABLES = r"cairn table (?:salt|create(?=.*(?:replication (?:primary|multi)|round-robin|salted))) (\S+)"


def fill(trial: Trial, node: Node) -> None:
    trial.set_up(node, trial.workloads)
    trial.write_round(node, FIRST, trial.workloads)
    trial.write_round(node, SECOND, trial.workloads)
    trial.take_dump(node)


def names_of(trial: Trial, kind: str) -> list[str]:
    return [part.name for part in trial.dump if part.kind == kind]


def restart(node: Node) -> None:
    node.stop()
    node.start()


# ---- backups ----

def restore_after_loss(trial: Trial, source: Cluster, options: str) -> None:
    """All nodes are lost. New ones, without users, take their addresses, which a subscription has stored."""
    for node in source.nodes:
        node.kill()
    with Cluster(source.binary, 0, source.options) as cluster:
        found(cluster, [node.address for node in source.nodes])
        left_out: list[str] = []
        while True:
            exceptions = f"--except {','.join(left_out)}" if left_out else ""
            outcome = run_step(cluster.nodes[0], f"cairn backup restore --address $address --quiet "
                                                 f"--from {source.directory}/place {options} {exceptions}")
            if not outcome.failed:
                break
            named = re.search(r"table '([^']+)'", outcome.output)
            assert named and named[1] not in left_out, outcome
            trial.note_failure(None, "restore", outcome)
            left_out.append(named[1])
        trial.say("restored")
        log_in(cluster)
        with sql_session(cluster.nodes[1]) as query:  # a periodic sweep gives keyspaces and buckets their homes again
            homes = trial.dump[Part("cluster", "")]["homes"]
            wait_until(lambda: rows_of(query, CLUSTER_QUERIES["homes"]) == homes, "all homes are back")
        absent: dict[Part, str | None] = {Part("table", name): None for name in left_out}
        trial.dump = {part: items for part, items in trial.dump.items() if part not in absent}
        trial.compare_dump(cluster.nodes[1])
        trial.compare_answers(cluster.nodes[2], lambda _, step: redirect(step, absent))
        trial.use(cluster.nodes[0], lambda _, step: redirect(step, absent))
        trial.check_indexes(cluster.nodes[0])


def backup(trial: Trial, cluster: Cluster) -> None:
    fill(trial, cluster.nodes[0])
    must_run(cluster.nodes[1], "cairn backup create --address $address --to place")
    restore_after_loss(trial, cluster, "")


def second(trial: Trial, cluster: Cluster) -> None:
    """The first round is in the archive's backup, the second in its changes, and mistakes follow."""
    def wait_archived() -> str:
        """Returns a second that is in the archive, and began after this call."""
        moment = time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime(time.time() + 1))

        def has_moment() -> bool:
            assert archiver.poll() is None, "the archiver has ended"
            time.sleep(0.5)
            listed = run_step(node, "cairn backup list --from place").output
            return any(end > moment for end in re.findall(r"archived from \S+ to (\S+Z)", listed))

        wait_until(has_moment, f"the archive has {moment}")
        return moment

    node = cluster.nodes[0]
    trial.set_up(node, trial.workloads)
    trial.write_round(node, FIRST, trial.workloads)
    command = [str(cluster.binary), "backup", "archive", "--address", cluster.nodes[1].address, "--to", "place"]
    with subprocess.Popen(command, cwd=cluster.directory, env=os.environ | login_variables(node)) as archiver:
        try:
            wait_archived()
            trial.write_round(node, SECOND, trial.workloads)
            trial.take_dump(node)
            moment = wait_archived()
            for step in MISTAKES:
                must_run(node, step)
            wait_archived()
        finally:
            archiver.kill()
    restore_after_loss(trial, cluster, f"--at {moment}")


def standby(trial: Trial, cluster: Cluster) -> None:
    """The standby is seeded before any object exists, so all come through the archive. It answers the reads while it
    follows, and does all else after a planned switch."""
    def shown(node: Node) -> dict[str, object]:
        return dict(json.loads(must_run(node, "cairn standby show --json --address $address")))

    place = cluster.directory / "place"
    place.mkdir()
    first = cluster.nodes[0]
    command = [str(cluster.binary), "backup", "archive", "--address", cluster.nodes[1].address, "--to", str(place)]
    with (subprocess.Popen(command, env=os.environ | login_variables(first)) as archiver,
          Cluster(cluster.binary, 0, [*cluster.options, "--backup-places", str(place)]) as other):
        try:
            found(other)
            wait_until(lambda: not run_step(other.nodes[0], f"cairn standby start --from {place} --address $address")
                       .failed, "the standby starts")
            log_in(other)
            fill(trial, first)
            demotion = run_when_repartitioned(first, "cairn standby demote --accept-unarchived --address $address")
            assert not demotion.failed, demotion.output
            wait_until(lambda: "last_write_ms" in shown(other.nodes[0]), "the standby has all")
        finally:
            archiver.kill()
        for node in cluster.nodes:
            node.kill()
        stale = str(shown(other.nodes[0])["stale_tables"] or "")
        if stale:
            trial.note(None, f"the standby does not follow {stale}", is_refusal=True)
        absent: dict[Part, str | None] = {Part("table", name): None for name in stale.split(", ")}
        trial.dump = {part: items for part, items in trial.dump.items() if part not in absent}
        trial.say("followed")
        trial.compare_answers(other.nodes[1], lambda _, step: redirect(step, absent))
        must_run(other.nodes[2], "cairn standby promote --planned --address $address")
        trial.say("promoted")
        with sql_session(other.nodes[1]) as query:
            homes = trial.dump[Part("cluster", "")]["homes"]
            wait_until(lambda: rows_of(query, CLUSTER_QUERIES["homes"]) == homes, "all homes are back")
        trial.compare_parts(other.nodes[1], {part: part.name for part in trial.dump})
        trial.use(other.nodes[0], lambda _, step: redirect(step, absent))
        trial.check_indexes(other.nodes[0])


# ---- branches ----

def run_when_repartitioned(node: Node, step: str) -> Outcome:
    """A workload's repartitioning ends about a minute after its command."""
    def attempt() -> list[Outcome]:
        outcome = run_step(node, step)
        if "is being repartitioned" not in str(outcome.output):
            return [outcome]
        time.sleep(1)
        return []

    return wait_until(attempt, "no table is being repartitioned")[0]


def for_project(workload: Workload) -> Workload:
    absent: dict[Part, str | None] = {Part("table", named[1]): None for _, step in workload.lines
                                      if (named := re.match(CLUSTER_TABLES, step))}
    return replace(workload, lines=[(verb, step) for verb, step in workload.lines
                                    if redirect(step, absent) and not step.startswith("cairn table assign ")])


def branch(trial: Trial, cluster: Cluster) -> None:
    """The workloads run in the default project."""
    branch_and_compare(trial, cluster, "default", cluster.nodes, f"{ADMINISTRATOR}~offshoot")


def branch_project(trial: Trial, cluster: Cluster) -> None:
    must_run(cluster.nodes[0], "project origin")
    branch_and_compare(trial, cluster, "origin", [with_login(node, "app~origin") for node in cluster.nodes],
                       "app~offshoot")


def branch_and_compare(trial: Trial, cluster: Cluster, project: str, parent: list[Node], child_user: str) -> None:
    """The branch has all under the same names."""
    child = [with_login(node, child_user) for node in cluster.nodes]
    trial.workloads = [for_project(workload) for workload in trial.workloads if not workload.needs_cluster]
    fill(trial, parent[0])
    outcome = run_when_repartitioned(cluster.nodes[1], f"project offshoot {project}")
    assert not outcome.failed, outcome
    with sql_session(child[0]) as query:  # a branch has no passwords
        for step in (step for workload in trial.workloads for step in workload.steps("setup")):
            if step.startswith("login "):
                query("ALTER USER {} PASSWORD '{}'".format(*login_of(step.split()[1])))
    trial.say("branched the project")

    trial.compare_dump(child[2])
    trial.compare_answers(child[2])
    trial.use(child[0])
    trial.compare_parts(parent[1], {part: part.name for part in trial.dump}, "parent")  # no write has reached it
    trial.check_indexes(child[0])


# ---- undo ----

def undo_database(trial: Trial, cluster: Cluster) -> None:
    """The database cairn can't be dropped, so a copy of it stands in."""
    first, second, third = cluster.nodes
    fill(trial, first)
    must_run(first, 'cairn sql --address $address "CREATE DATABASE spare TEMPLATE cairn"')
    must_run(first, 'cairn sql --address $address --database spare "DROP SUBSCRIPTION inbound"')  # it forbids a drop
    trial.take_dump(first)
    for name in names_of(trial, "database"):
        other = "postgres" if name == "cairn" else "cairn"
        drop = f'cairn sql --address $address --database {other} "DROP DATABASE {name}"'
        if (outcome := run_step(first, drop)).failed:
            trial.note_failure(None, drop, outcome)
        else:
            must_run(second, f"cairn undo --address $address --kind database {name}")
    for name in names_of(trial, "mongo-database"):
        must_run(first, f"""mongo {name} '{{"dropDatabase": 1}}'""")
        if (outcome := run_step(second, f"cairn undo --address $address --kind collection {name}")).failed:
            trial.note_failure(None, f"undo {name}", outcome)
    trial.say("dropped and brought back every database")
    trial.compare(third)
    trial.use(first)
    trial.check_indexes(first)
    for name, drop in (("tills", "cairn table drop tills --yes --force --address $address"),
                       ("bells", "kafka delete bells"), ("homed-empty", "http DELETE /homed-empty")):
        must_run(first, drop)
        if (outcome := run_step(first, f"cairn undo --address $address {name}")).failed:
            trial.note_failure(None, f"{drop}, and undo", outcome)


def undo_table(trial: Trial, cluster: Cluster) -> None:
    """Each table and collection is dropped and brought back. A table that something depends on is truncated instead,
    and last, because a refusal of that undo leaves it empty."""
    def lose_and_undo(database: str, verb: str, schema: str, name: str) -> bool:
        """Returns false if the table is too much needed for that."""
        with sql_session(first, database) as query:
            rows = rows_of(query, f'TABLE "{schema}"."{name}"')
            try:
                query(f'{verb} "{schema}"."{name}"')
            except (psycopg2.errors.DependentObjectsStillExist, psycopg2.errors.FeatureNotSupported):
                return False
            step = f"""cairn sql --address $address --database {database} "CALL cairn.undo('{schema}.{name}')" """
            if (outcome := run_step(second, step)).failed:
                trial.note_failure(None, f"{verb}, and {step}", outcome)
            elif rows_of(query, f'TABLE "{schema}"."{name}"') != rows:
                trial.note(None, f"{verb}, and {step}: the rows differ")
        return True

    first, second, third = cluster.nodes
    fill(trial, first)
    needed = []
    for database in names_of(trial, "database"):
        with sql_session(first, database) as query:
            tables = query("SELECT nspname, relname FROM pg_class c JOIN pg_namespace n ON n.oid = relnamespace "
                           "WHERE relkind IN ('r', 'p') AND NOT relispartition AND c.oid >= 16384 ORDER BY 1, 2")
        needed += [(database, *table) for table in tables if not lose_and_undo(database, "DROP TABLE", *table)]
    with mongo_client(first) as client:
        for database in names_of(trial, "mongo-database"):
            for name in client[database].list_collection_names():
                client[database].drop_collection(name)
                step = f"""cairn sql --address $address "SELECT cairn.undo_collection('{database}.{name}')" """
                if (outcome := run_step(second, step)).failed:
                    trial.note_failure(None, step, outcome)
    trial.say("dropped and brought back every table and collection")
    trial.compare(third)
    trial.use(first)
    for database, schema, name in needed:
        lose_and_undo(database, "TRUNCATE", schema, name)
    trial.check_indexes(first)


# ---- nodes and disks ----

def is_healthy(node: Node) -> bool:
    """Also files have all their fragments. The failover of an asynchronous table stays on record, and is no fault."""
    time.sleep(0.5)
    status = run_step(node, "cairn status --address $address").output
    problems = status.partition("\nProblems\n")[2].strip().splitlines()
    return "Healthy." in status or bool(problems) and all("may have been lost with" in line for line in problems)


def is_retired(node: Node, number: int) -> bool:
    """By itself, Cairn keeps a member whose disk may have writes to multi-master tables that no other has."""
    outcome = run_step(node, f"cairn node decommission {number} --force --address $address")
    print(outcome.output if outcome.failed else "", end="", flush=True)
    return not outcome.failed


def move(trial: Trial, cluster: Cluster) -> None:
    """Two nodes join, and two leave. While the third is down, every answer comes from replicas that have moved."""
    first, second, third = cluster.nodes
    fill(trial, third)
    for _ in range(2):
        add_node(cluster).start()
        cluster.nodes[-1].wait_ready()
    fourth, fifth = cluster.nodes[3:]
    trial.compare_answers(fourth)  # while the balancer moves replicas
    for number in (1, 2):
        must_run(third, f"cairn node drain {number} --address $address")
    for number, node in ((1, first), (2, second)):
        must_run(third, f"cairn node decommission {number} --wait --address $address")
        node.wait_for_end()
    wait_until(lambda: is_healthy(third), "all has moved")
    trial.say("moved")
    trial.compare(fifth)
    trial.use(fourth)
    trial.check_indexes(fourth)


def rebuild(trial: Trial, cluster: Cluster) -> None:
    """Each node in turn loses its disk, so that in the end every replica and fragment has been rebuilt."""
    fill(trial, cluster.nodes[0])
    for number, node in enumerate(cluster.nodes, 1):
        other = cluster.nodes[number % 3]
        node.kill()
        shutil.rmtree(node.directory)
        if "--join" in node.options:
            del node.options[(at := node.options.index("--join")):at + 2]
        node.options += ["--join", other.address]
        node.start()
        node.wait_ready()
        wait_until(lambda: is_retired(other, number) and is_healthy(other), f"node {number} is rebuilt")
        trial.say(f"rebuilt node {number}")
    trial.compare(cluster.nodes[1])
    trial.use(cluster.nodes[0])
    trial.check_indexes(cluster.nodes[0])


def full_disk(trial: Trial, cluster: Cluster) -> None:
    """On full disks all can be read, each workload is refused before it adds anything, and works again with room."""
    first, second, third = cluster.nodes
    fill(trial, first)
    for node in cluster.nodes:
        node.options += ["--disk-reserve", "1TiB"]
        restart(node)
    for node in cluster.nodes:
        wait_until(lambda: node.status().get("partitions") and b"is full" in node.http("GET", "/health")[1],
                   "the disk counts as full")
    for workload in trial.workloads:
        for step in workload.steps("write", "full"):
            if (outcome := run_step(first, step)).failed:
                if not re.search(r"disk is full|^error 56\b|^http 507", f"{outcome.status} {outcome.output}"):
                    trial.note_failure(workload, step, outcome)
                break
    trial.compare_dump(second, dump_part)  # without waiting for continuous views, which can't store their progress
    trial.compare_answers(second)
    for node in cluster.nodes:
        del node.options[-2:]
        restart(node)
    cluster.wait_healthy()
    trial.use(third)
    trial.check_indexes(third)


def upgrade(trial: Trial, cluster: Cluster, binary: Path) -> None:
    """The last release writes the first round, and a new node among old ones the second."""
    def replace_binary(node: Node) -> None:
        node.binary = binary
        restart(node)
        cluster.wait_healthy()

    first, second, third = cluster.nodes
    version = first.status()["cluster_version"]
    released = [workload for workload in trial.workloads if workload.cluster_version <= version]
    newer = [workload for workload in trial.workloads if workload not in released]
    trial.set_up(first, released)
    trial.write_round(first, FIRST, released)
    replace_binary(first)
    trial.write_round(first, SECOND, released)
    trial.take_dump(third)
    replace_binary(second)
    trial.compare_answers(third)
    replace_binary(third)
    wait_until(lambda: all(node.status().get("cluster_version", 0) > version for node in cluster.nodes),
               "the cluster version has risen")
    trial.compare(second)
    trial.set_up(third, newer)
    for name in (FIRST, SECOND):
        trial.write_round(third, name, newer)
    trial.use(third)
    trial.check_indexes(third)
