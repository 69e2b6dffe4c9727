#!/usr/bin/python3
"""Tables that deltalake and PyIceberg write read, on three nodes, as those libraries read them.

They are installed under build/conda, or under CAIRN_CONDA_ROOT.
"""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
import json
import os
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))
from cluster import Cluster  # noqa: E402
from conda import conda_environment  # noqa: E402
from lake_rows import plain_rows  # noqa: E402
from sql_client import Sql  # noqa: E402

PACKAGES = {"delta": ["python=3.11", "deltalake>=1.4"], "iceberg": ["python=3.13", "pyiceberg", "sqlalchemy"]}
ENVIRONMENTS = {kind: conda_environment(kind, "pyarrow", *packages) for kind, packages in PACKAGES.items()}

with Cluster(sys.argv[1], 3) as cluster:
    sql = Sql(cluster.nodes[2])
    sql.rows("SET TimeZone = 'UTC'")
    for kind in PACKAGES:
        directory = cluster.directory / kind
        directory.mkdir()
        command = [ENVIRONMENTS[kind] / "bin/python", HERE / "lake_tables.py", kind, directory]
        reads = json.loads(subprocess.check_output(command, env=os.environ | {"PYTHONPATH": ""}))
        for file in filter(Path.is_file, directory.rglob("*")):
            sql.put(f"/lake/{file.relative_to(cluster.directory)}", file.read_bytes())
        for path, options, condition, expected in reads:
            query = f"SELECT * FROM read_{kind}('s3://lake/{kind}/{path}'{options}) WHERE {condition}"
            found = plain_rows(sql.rows(query))
            assert found == expected and found, (query, len(found), sorted(set(found) ^ set(expected))[:4])
        print(f"{kind}: {len(reads)} reads are equal")
