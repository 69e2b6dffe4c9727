#!/usr/bin/python3
"""A job gives the exact result although a node is killed in each stage, and although a frozen node comes back."""
# SPDX-License-Identifier: Apache-2.0
import signal
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).parent.parent))

from cluster import Cluster, wait_until  # noqa: E402
from job_client import MAPPER, REDUCER, Client, check_word_count, is_alive, job_cluster, random_text  # noqa: E402
from sql_client import Sql  # noqa: E402

TEXT = random_text(3, 40000)
SLOTS = 6  # three nodes with two each


def held(command: str, gate: Path) -> str:
    """The command, behind a wait for the gate. It leaves a file named by its node's process and its own."""
    return f"touch {gate}.$PPID.$$; until [ -e {gate} ]; do sleep 0.1; done; {command}"


def waiting_programs(gate: Path, cluster: Cluster, node: int) -> list[int]:
    process = cluster.nodes[node].process
    assert process is not None
    return [int(file.suffix[1:]) for file in gate.parent.glob(f"{gate.name}.{process.pid}.*")]


def submit(client: Client, output: str, mapper: str, reducer: str) -> int:
    return client.submit(input="/data/text", output=output, mapper=mapper, reducer=reducer, reducers=SLOTS,
                         split_bytes=len(TEXT) // SLOTS + 1)


def kill_in_each_stage(cluster: Cluster, shared: Path) -> None:
    gates = [shared / "map", shared / "reduce"]
    job = submit(Client(cluster.nodes[0]), "/data/killed", held(MAPPER, gates[0]), held(REDUCER, gates[1]))
    client = Client(cluster.nodes[2])
    programs = wait_until(lambda: waiting_programs(gates[0], cluster, 0), "the submitting node runs a mapper")
    cluster.nodes[0].kill()
    wait_until(lambda: not any(map(is_alive, programs)), "the programs have died with their node")
    gates[0].touch()
    wait_until(lambda: waiting_programs(gates[1], cluster, 1), "the map stage has ended on two nodes")
    cluster.nodes[0].start()
    cluster.wait_healthy()
    cluster.nodes[1].kill()
    assert not client.exists("/data/killed")
    gates[1].touch()
    check_word_count(client, client.wait(job), TEXT)
    assert {attempt["stage"] for attempt in client.attempts(job) if attempt["outcome"] == "lost"} == {"map", "reduce"}
    cluster.nodes[1].start()
    cluster.wait_healthy()
    wait_until(lambda: not list(shared.glob("cairn-job-*")), "the restarted nodes have removed their scratch files")


def late_attempt_is_refused(cluster: Cluster, shared: Path) -> None:
    """A frozen node's mappers write a wrong word. The node comes back while later attempts hold their tasks."""
    first, later, homes = shared / "first", shared / "later", shared / "homes"
    client, frozen = Client(cluster.nodes[0]), cluster.nodes[2].process
    assert frozen is not None
    mapper = f"""if [ -e {first} ]; then {held(MAPPER, later)}
                 elif [ $PPID = {frozen.pid} ]; then echo $HOME >> {homes}; {held("echo wrong", first)}
                 else {held(MAPPER, first)}; fi"""
    job = submit(client, "/data/frozen", mapper, REDUCER)
    wait_until(lambda: all(len(waiting_programs(first, cluster, node)) >= 2 for node in range(3)), "all mappers run")
    frozen.send_signal(signal.SIGSTOP)
    first.touch()
    wait_until(lambda: len(list(shared.glob("later.*"))) >= 2, "other nodes have taken its tasks over")
    frozen.send_signal(signal.SIGCONT)
    wait_until(lambda: not any(Path(home).exists() for home in homes.read_text().split()), "its attempts have ended")
    later.touch()
    check_word_count(client, client.wait(job), TEXT)


def sql_job_takes_effect_once(cluster: Cluster) -> None:
    """The job's node is killed between its two inserts, where the job waits for a lock that the test holds."""
    sql = Sql(cluster.nodes[0])
    sql.rows("CREATE TABLE lines (line text); CREATE TABLE gate AS SELECT 1 AS n")
    insert = "INSERT INTO lines SELECT line FROM read_text('/data/text', split_size => '100KiB')"
    sql.rows("BEGIN; UPDATE gate SET n = n")
    job = Client(cluster.nodes[0]).submit(type="sql", sql=f"{insert}; UPDATE gate SET n = n + 1; {insert}")
    runner = wait_until(lambda: sql.rows("SELECT address FROM cairn.locks JOIN cairn.nodes ON id = node "
                                         "WHERE NOT granted"), "the job waits")[0][0]
    victim = next(node for node in cluster.nodes if node.address == runner)
    victim.kill()
    sql.connection.close()
    survivor = next(node for node in cluster.nodes if node is not victim)
    assert Client(survivor).wait(job)["state"] == "succeeded"
    assert Sql(survivor).rows("SELECT count(*), (SELECT n FROM gate) FROM lines") == [(2 * TEXT.count("\n"), 2)]


def main() -> None:
    with job_cluster(sys.argv[1]) as (cluster, shared):
        Client(cluster.nodes[0]).put("/data/text", TEXT)
        kill_in_each_stage(cluster, shared)
        late_attempt_is_refused(cluster, shared)
        sql_job_takes_effect_once(cluster)


main()
