#!/usr/bin/python3
"""Every field of many kinds of errors is the same as PostgreSQL's.

Loaders find a bad row by the line in a COPY's context."""
# SPDX-License-Identifier: Apache-2.0
# test-cluster: node
import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[1] / "lib"))
from recording import RecordedPostgres  # noqa: E402
from scripts import ERROR_FIELDS, compare  # noqa: E402
from statements import connect, run  # noqa: E402
from shared_cluster import shared_cluster  # noqa: E402

MANY = "".join(f"{n},v{n},1\n" for n in range(100, 3000))
ROWS = ["1,a,1\n2,b,1\n1,c,1", "1,a,1\n2,a,1\n3,c,1", "1,a,1\n50,b,1\n3,c,1", "1,a,1\n2,old,1",
        f"1,a,1\n2,{'k' * 300},1",
        "1,a,1\nx,b,1", "1,a,1\n,b,1", "1,a,1\n2,b,", "1,a,1\n2,b,0", "1,a", "1,a,1,1", f"-1,{'é' * 80},1", '1,"a',
        '1,"a",1\n2,"b\nb",1\nx,c,1', MANY + "150,a,1\n1,b,1", MANY + "1,v2000,1\n2,b,1"]


def copies():
    """A duplicate is found at once, at the end of the statement, at the commit, or in the sort of a bulk load."""
    for before in ("", f"INSERT INTO t VALUES (50, 'old', 1), (51, '{'k' * 300}', 1);\n"):
        for rows in ROWS:
            copy = f"COPY t FROM STDIN CSV\n{rows};\n"
            yield f"TRUNCATE t;\n{before}BEGIN;\n{copy}ROLLBACK;\n{copy}"
    yield "COPY t FROM STDIN CSV HEADER\nid,v,p\n7,x,1\n7,y,1;\nINSERT INTO t VALUES (50, 'z', 1);\n"
    yield "COPY loose FROM STDIN\n1\tx;\nCOPY orders (who, cost) FROM STDIN\n9\t1;\n"


with shared_cluster(sys.argv[1]) as cluster, RecordedPostgres() as postgres:
    both = connect(cluster.port), connect(postgres.port)
    script = (Path(__file__).parent / "testdata" / "errors.sql").read_text()
    same, heading, similar = script.partition("-- These differ")
    different = compare(*both, same)
    names = [field for field in ERROR_FIELDS if field.endswith("_name")]
    different += compare(*both, heading + similar, ["sqlstate", *names])
    different += compare(*both, "CREATE TABLE t (id int PRIMARY KEY CHECK (id > 0), v text UNIQUE, p price);\n")
    run(both[0], "SET cairn.bulk_threshold = '64kB'")
    different += sum(compare(*both, script) for script in copies())
sys.exit(different > 0)
