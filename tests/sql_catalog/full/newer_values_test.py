#!/usr/bin/python3
"""The functions that PostgreSQL has gained since version 15, and that Cairn has, give PostgreSQL 18's answers."""
# SPDX-License-Identifier: Apache-2.0
# test-rotation: no, it installs programs from conda-forge
import sys
from pathlib import Path

from cluster import Cluster
from conda import conda_environment
from postgres import Postgres

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from value_comparison import Comparison, connect  # noqa: E402


def main(binary):
    programs = conda_environment("postgresql-18", "postgresql=18") / "bin"
    with Postgres() as older, Postgres(programs=programs) as newer, Cluster(binary) as cluster:
        comparison = Comparison(newer.port, cluster.port, seed="1", calls=40)
        comparison.compare_added_since(connect(older.port))
    assert comparison.counts["compared"] > 50
    comparison.finish()


if __name__ == "__main__":
    main(*sys.argv[1:])
