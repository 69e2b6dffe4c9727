"""Runs statements in DuckDB or Spark for engines.py: one JSON text a line in, and one answer a line out."""
# SPDX-License-Identifier: Apache-2.0
import importlib
import json
import os
import sys
import time
from typing import Any, Callable


def connect(engine: str) -> Callable[[str], Any]:
    if engine == "duckdb":
        connection = importlib.import_module("duckdb").connect(config={"autoinstall_known_extensions": False})
        return lambda statement: connection.execute(statement).fetchall()
    builder = importlib.import_module("pyspark.sql").SparkSession.builder.master("local[*]")
    for name, value in {"driver.memory": "4g", "ui.enabled": "false", "ui.showConsoleProgress": "false",
                        "sql.shuffle.partitions": str(os.cpu_count()), "log.level": "ERROR"}.items():
        builder = builder.config(f"spark.{name}", value)
    session = builder.getOrCreate()
    return lambda statement: session.sql(statement).collect()


run = connect(sys.argv[1])
for line in sys.stdin:
    began = time.monotonic()
    rows = run(json.loads(line))
    print("answer", json.dumps([time.monotonic() - began, [list(row) for row in rows]], default=str), flush=True)
