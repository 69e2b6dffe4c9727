#!/usr/bin/python3
"""pyarrow writes Parquet with every codec and encoding; Cairn reads and rewrites it; pyarrow finds the same rows.

pyarrow is installed under build/conda, or under CAIRN_CONDA_ROOT.
"""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
import itertools
import os
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))
from cluster import Cluster  # noqa: E402
from conda import conda_environment  # noqa: E402
from sql_client import Sql  # noqa: E402

prefix = conda_environment("arrow", "pyarrow")


def pyarrow(verb: str, directory: Path) -> None:
    subprocess.run([prefix / "bin/python", HERE / "parquet_files.py", verb, directory], check=True,
                   env=os.environ | {"PYTHONPATH": ""})


with Cluster(sys.argv[1]) as cluster:
    sql = Sql(cluster.nodes[0])
    pyarrow("write", cluster.directory)
    codecs = itertools.cycle(["snappy", "zstd", "gzip", "none"])
    for path, codec in zip(sorted(cluster.directory.glob("*.parquet")), codecs):
        source = f"read_parquet('/data/in/{path.name}', split_size => '10KiB')"
        sql.put(f"/data/in/{path.name}", path.read_bytes())
        sql.rows(f"COPY (SELECT * FROM {source} ORDER BY id) TO '/data/out/{path.name}' (COMPRESSION {codec})")
        assert sql.one(f"SELECT count(*) FROM {source} WHERE id >= 1699 AND id <= 3400") == 1702
        path.write_bytes(sql.get(f"/data/out/{path.name}"))
    pyarrow("check", cluster.directory)
    damaged = bytearray(sql.get("/data/in/flat-plain.parquet"))
    damaged[200] ^= 1
    sql.put("/data/damaged", bytes(damaged))
    sql.fails("SELECT sum(id) FROM read_parquet('/data/damaged')", "22P04", "checksum")
    sql.fails("SELECT * FROM read_parquet('/data/in')", "22P04", "union_by_name")
