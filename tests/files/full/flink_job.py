"""Flink on webhdfs://: writes, reads and checkpoints. The argument is the URL of a bucket."""
# SPDX-License-Identifier: Apache-2.0
import sys

from pyflink.common import Configuration
from pyflink.table import EnvironmentSettings, TableEnvironment

ROWS = 1000
base = sys.argv[1]


def tables(options):
    configuration = Configuration()
    for name, value in {"rest.bind-address": "127.0.0.1", "parallelism.default": "1", **options}.items():
        configuration.set_string(name, value)
    environment = TableEnvironment.create(EnvironmentSettings.new_instance().with_configuration(configuration).build())
    environment.execute_sql(f"""CREATE TABLE numbers (id BIGINT)
        WITH ('connector' = 'filesystem', 'path' = '{base}/numbers', 'format' = 'csv')""")
    return environment


def generate(environment, rate):
    environment.execute_sql(f"""CREATE TABLE generated (id BIGINT)
        WITH ('connector' = 'datagen', 'fields.id.kind' = 'sequence', 'fields.id.start' = '1',
              'fields.id.end' = '{ROWS}', 'number-of-rows' = '{ROWS}', 'rows-per-second' = '{rate}')""")


batch = tables({"execution.runtime-mode": "batch"})
generate(batch, 100000)
batch.execute_sql("INSERT INTO numbers SELECT id FROM generated").wait()
assert [tuple(row) for row in batch.execute_sql("SELECT COUNT(*), SUM(id) FROM numbers").collect()] == \
    [(ROWS, ROWS * (ROWS + 1) // 2)]

# Results are handed out only once a checkpoint that covers them is complete.
stream = tables({"execution.checkpointing.interval": "500 ms", "execution.checkpointing.dir": f"{base}/checkpoints",
                 "execution.checkpointing.data-inline-threshold": "0", "execution.checkpointing.num-retained": "2",
                 "execution.checkpointing.externalized-checkpoint-retention": "RETAIN_ON_CANCELLATION"})
stream.execute_sql(f"""CREATE TABLE watched (id BIGINT) WITH ('connector' = 'filesystem', 'path' = '{base}/numbers',
    'format' = 'csv', 'source.monitor-interval' = '1 s')""")
with stream.execute_sql("SELECT COUNT(*), SUM(id) FROM watched").collect() as results:
    assert next(row[1] for row in results if row[0] == ROWS) == ROWS * (ROWS + 1) // 2
