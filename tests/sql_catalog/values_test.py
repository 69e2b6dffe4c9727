#!/usr/bin/python3
"""Cairn has PostgreSQL 15's functions of values, aggregates, operators, types and casts, or refuses them by name.

The lists come from a running PostgreSQL. Each entry is used on both servers, which must give the same type and text
or both fail, and its rows in the catalogs must agree. value_exceptions.py explains every other outcome.
Usage: values_test.py CAIRN [SEED]
"""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: default
import sys

from cluster import by_tier
from recording import RecordedPostgres
from shared_cluster import shared_cluster
from value_comparison import Comparison, answer

HAS_TODAYS_OFFSET = """SELECT extract(timezone FROM noon::timetz)
    = extract(timezone FROM (current_date + noon)::timestamptz) FROM (SELECT time '12:00' AS noon) t"""


def main(binary, seed="1"):
    with RecordedPostgres() as postgres, shared_cluster(binary) as cluster:
        comparison = Comparison(postgres.port, cluster.port, seed, calls=by_tier(2, 16))
        comparison.compare_all()
        assert answer(comparison.cairn, HAS_TODAYS_OFFSET)[1] == [("t",)]
    assert comparison.counts["calls"] > 5000
    comparison.finish()


if __name__ == "__main__":
    main(*sys.argv[1:])
