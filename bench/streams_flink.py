"""Flink's part of streams.py. The argument is a directory with few.csv and all.csv. Prints the latter's seconds."""
# SPDX-License-Identifier: Apache-2.0
import os
import sys
import time

from pyflink.common import Configuration
from pyflink.table import EnvironmentSettings, TableEnvironment

directory = sys.argv[1]


def run(number: int, name: str) -> float:
    configuration = Configuration()
    for key, value in {"rest.bind-address": "127.0.0.1", "parallelism.default": str(len(os.sched_getaffinity(0))),
                       "execution.checkpointing.interval": "1 s", "pipeline.object-reuse": "true",
                       "execution.checkpointing.dir": f"file://{directory}/checkpoints"}.items():
        configuration.set_string(key, value)
    tables = TableEnvironment.create(EnvironmentSettings.new_instance().with_configuration(configuration).build())
    tables.execute_sql(f"""
        CREATE TABLE events (k INT, v INT, t TIMESTAMP(0), WATERMARK FOR t AS t - INTERVAL '5' SECOND)
        WITH ('connector' = 'filesystem', 'path' = 'file://{directory}/{name}.csv', 'format' = 'csv')""")
    tables.execute_sql(f"""
        CREATE TABLE totals (window_start TIMESTAMP(3), k INT, events BIGINT, total BIGINT)
        WITH ('connector' = 'filesystem', 'path' = 'file://{directory}/out-{number}', 'format' = 'csv')""")
    began = time.monotonic()
    tables.execute_sql("""
        INSERT INTO totals SELECT window_start, k, COUNT(*), SUM(v)
        FROM TABLE(TUMBLE(TABLE events, DESCRIPTOR(t), INTERVAL '1' MINUTE))
        GROUP BY window_start, window_end, k""").wait()
    return time.monotonic() - began


run(0, "few")
start_up = run(1, "few")
print(max(run(2, "all") - start_up, 0.001))
