"""Flink's part of views_bench.py. The arguments are the directory with its input, and a work. Prints the seconds."""
# SPDX-License-Identifier: Apache-2.0
import os
import signal
import sys
import time

from pyflink.common import Configuration
from pyflink.java_gateway import get_gateway
from pyflink.table import EnvironmentSettings, TableEnvironment

directory, work = sys.argv[1:]
COLUMNS, QUERY = {
    "window": ("window_start TIMESTAMP(3), auction INT, bids BIGINT, price BIGINT",
               "SELECT window_start, auction, COUNT(*), SUM(price) "
               "FROM TABLE(TUMBLE(TABLE bids, DESCRIPTOR(t), INTERVAL '1' MINUTE)) "
               "GROUP BY window_start, window_end, auction"),
    "join": ("auction INT, bidder INT, seller INT, price INT",
             "SELECT auction, bidder, seller, price FROM auctions JOIN bids ON auction = id WHERE category = 0"),
    "lookup": ("auction INT, bidder INT, seller INT, price INT",
               "SELECT auction, bidder, seller, price FROM bids JOIN lots FOR SYSTEM_TIME AS OF bids.arrival "
               "ON auction = id WHERE category = 0"),
    "top": ("auction INT, bidder INT, price INT",
            "SELECT auction, bidder, price FROM (SELECT *, ROW_NUMBER() OVER (PARTITION BY auction "
            "ORDER BY price DESC) AS place FROM bids) WHERE place <= 3"),
}[work]


def files(name: str) -> str:
    return f"WITH ('connector' = 'filesystem', 'path' = 'file://{directory}/{name}', 'format' = 'csv')"


def run(number: int, size: str) -> float:
    configuration = Configuration()
    for key, value in {"rest.bind-address": "127.0.0.1", "parallelism.default": str(len(os.sched_getaffinity(0))),
                       "execution.checkpointing.interval": "1 s", "pipeline.object-reuse": "true",
                       "execution.checkpointing.mode": "EXACTLY_ONCE",
                       "execution.checkpointing.dir": f"file://{directory}/checkpoints",
                       "execution.checkpointing.incremental": "true", "state.backend.type": "rocksdb",
                       "state.backend.rocksdb.localdir": f"{directory}/state",
                       "taskmanager.memory.managed.size": "1 gb"}.items():
        configuration.set_string(key, value)
    if work == "lookup":
        configuration.set_string("pipeline.jars", f"file://{directory}/lookup.jar")
    tables = TableEnvironment.create(EnvironmentSettings.new_instance().with_configuration(configuration).build())
    times = "arrival AS PROCTIME()" if work == "lookup" else "WATERMARK FOR t AS t - INTERVAL '5' SECOND"
    tables.execute_sql(f"CREATE TABLE bids (auction INT, bidder INT, price INT, t TIMESTAMP(0), {times}) "
                       f"{files(f'{size}-bids.csv')}")
    tables.execute_sql("CREATE TABLE lots (id INT, seller INT, category INT) "
                       f"WITH ('connector' = 'csv-lookup', 'path' = '{directory}/{size}-auctions.csv')")
    tables.execute_sql(f"CREATE TABLE auctions (id INT, seller INT, category INT) {files(f'{size}-auctions.csv')}")
    sink = "WITH ('connector' = 'blackhole')" if work == "top" else files(f"{work}-{number}")
    tables.execute_sql(f"CREATE TABLE results ({COLUMNS}) {sink}")
    began = time.monotonic()
    tables.execute_sql(f"INSERT INTO results {QUERY}").wait()
    return time.monotonic() - began


run(0, "few")
start_up = run(1, "few")
print(max(run(2, "all") - start_up, 0.001), flush=True)
# Unless this process collects the virtual machine, the benchmark takes its CPU time for that of another program.
machine = get_gateway().jvm.java.lang.management.ManagementFactory.getRuntimeMXBean().getName()
os.kill(pid := int(machine.split("@")[0]), signal.SIGKILL)
os.waitpid(pid, 0)
os._exit(0)
