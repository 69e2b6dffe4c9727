"""Spark on webhdfs://. Arguments: the URL of a bucket, and the process id of the node to kill while Spark writes."""
# SPDX-License-Identifier: Apache-2.0
import os
import signal
import sys
import time
from concurrent.futures import ThreadPoolExecutor

from pyspark.sql import SparkSession, functions

ROWS = 400_000
base, victim = sys.argv[1], int(sys.argv[2])
spark = (SparkSession.builder.master("local[2]").config("spark.ui.enabled", "false")
         .config("spark.ui.showConsoleProgress", "false").config("spark.sql.shuffle.partitions", "2").getOrCreate())


def first_task_has_committed():
    pattern = spark._jvm.org.apache.hadoop.fs.Path(f"{base}/numbers/_temporary/0/task_*")
    return len(pattern.getFileSystem(spark._jsc.hadoopConfiguration()).globStatus(pattern)) > 0


numbers = spark.range(ROWS, numPartitions=8).selectExpr("id", "md5(string(id)) AS text", "id % 3 AS part")
with ThreadPoolExecutor(1) as pool:
    writing = pool.submit(numbers.write.partitionBy("part").parquet, f"{base}/numbers")
    while not writing.done() and not first_task_has_committed():
        time.sleep(0.05)
    if not writing.done():
        os.kill(victim, signal.SIGKILL)
    writing.result()

stored = spark.read.parquet(f"{base}/numbers")
assert tuple(stored.agg(functions.count("*"), functions.sum("id")).first()) == (ROWS, ROWS * (ROWS - 1) // 2)
assert stored.where("part = 1 AND text = md5(string(id))").count() == len(range(1, ROWS, 3))

# The second stream is a new query. It can know which files and ids were seen only from the checkpoint.
for first, end in ((0, 100), (50, 150)):
    spark.range(first, end, numPartitions=1).write.mode("append").json(f"{base}/incoming")
    (spark.readStream.schema("id LONG").json(f"{base}/incoming").dropDuplicates(["id"]).writeStream.format("parquet")
     .option("checkpointLocation", f"{base}/checkpoint").trigger(availableNow=True).start(f"{base}/distinct")
     .awaitTermination())
assert sorted(row.id for row in spark.read.parquet(f"{base}/distinct").collect()) == list(range(150))
spark.stop()
