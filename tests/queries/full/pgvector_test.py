"""The extension vector agrees with pgvector, which comes from conda-forge. Five nodes load its dump, and search it."""
# test-rotation: no, it needs a peer from conda-forge
# SPDX-License-Identifier: Apache-2.0
import itertools
import subprocess
import sys
from pathlib import Path

from cluster import Cluster
from conda import conda_environment
from postgres import Postgres

sys.path.insert(0, str(Path(__file__).resolve().parents[1]))
from oracle import ask, connect  # noqa: E402

DENSE = ["[1,2,3]", " [ -1.5, 0, 0.1 ] ", "[0,0,0]", "[65504,6e-8,2049]", "[1,2]"]
BAD_DENSE = ["[]", "[1,]", "[NaN]", "[Infinity]", "[65520]", "[1e39]", "1", "[1] x"]
VALUES = {"vector": DENSE, "halfvec": DENSE, "varbit": ["101", "000", "110", "1"],
          "sparsevec": ["{1:1,3:2}/3", " { 3 : -1.5 , 2:0, 1:0.1} / 3 ", "{}/3", "{2:-4}/3", "{1:-2}/3", "{1:1}/4"]}
BAD = {"vector": BAD_DENSE, "halfvec": BAD_DENSE, "varbit": [],
       "sparsevec": ["", "{}", "{}/0", "{}/-1", "{0:1}/2", "{3:1}/2", "{1:1,1:2}/2", "{1:NaN}/2", "{1}/2", "{1:1,}/2",
                     "{}/1000000001", "{1000000000:1}/1000000000", "{1:1e39}/1", "{}/1x"]}
OF_ONE = ["{}", "{}::vector", "{}::halfvec(3)", "{}::sparsevec(3)", "{}::real[]", "l2_normalize({})", "vector_dims({})",
          "binary_quantize({})", "subvector({}, 2, 5)", "avg({})", "sum({})", "ARRAY[{}]", "l2_norm({})"]


def expressions():
    for kind, texts in VALUES.items():
        values = [f"'{text}'::{kind}" for text in texts]
        yield from (f"'{text}'::{kind}" for text in BAD[kind])
        yield from (form.format(value) for form in [*OF_ONE, kind + "_send({})"] for value in values)
        for a, b in itertools.product(values, values):
            yield from (f"{a} {sign} {b}" for sign in "<-> <=> <#> <+> <~> <%> + - || < =".split())
            yield from (f"{name}({a}, {b})" for name in ("inner_product", "cosine_distance", "jaccard_distance"))
        yield from (f"ARRAY[1.5, 0, 3]::{kind}", f"{values[0]} * {values[1]}", f"{values[0]} <-> '[1,1,1]'::vector")
    yield "'[1]'::halfvec || '[2]'"


def agree(ours, theirs):
    if ours.sqlstate or theirs.sqlstate:
        return ours.sqlstate == theirs.sqlstate
    a, b = ours.rows[0][0], theirs.rows[0][0]  # pgvector sums in single precision
    return a == b or (theirs.columns[0][1] == 701 and abs(float(a) - float(b)) <= 1e-6 * max(1, abs(float(b))))


def main():
    programs = conda_environment("pgvector", "pgvector=0.8", "postgresql") / "bin"

    def run(name, port, *words, data=None):
        return subprocess.run([programs / name, "-h", "127.0.0.1", "-p", str(port), "-U", "cairn", *words], input=data,
                              stdout=subprocess.PIPE, check=True).stdout

    def load(port, database, dump):
        run("psql", port, "-Xv", "ON_ERROR_STOP=1", database, data=dump.replace(b"SET transaction_timeout = 0;", b""))

    with Cluster(sys.argv[1], 5) as cluster, Postgres(programs=programs) as peer:
        load(peer.port, "cairn", b"""
            CREATE EXTENSION vector;
            CREATE TABLE items (id int PRIMARY KEY, v vector(3), h halfvec(3), s sparsevec(3), b bit(3));
            INSERT INTO items SELECT n, v, v, v, binary_quantize(v)
                FROM generate_series(1, 3000) n, CAST(ARRAY[n % 17 - 8, n % 19, n % 23 - 3] AS vector) v;
            CREATE INDEX ON items USING hnsw (h halfvec_l2_ops) WITH (m = 4, ef_construction = 8);
            CREATE INDEX ON items USING hnsw (s sparsevec_ip_ops) WITH (m = 4, ef_construction = 8);
            CREATE INDEX ON items USING ivfflat ((binary_quantize(v)::bit(3)) bit_hamming_ops) WITH (lists = 2)""")
        load(cluster.port, "cairn", run("pg_dump", peer.port, "cairn"))
        run("createdb", peer.port, "returned")
        load(peer.port, "returned", run("pg_dump", cluster.port, "cairn"))
        assert run("pg_dump", peer.port, "--restrict-key=k", "returned") == run("pg_dump", peer.port,
                                                                                "--restrict-key=k", "cairn")
        load(cluster.port, "cairn", b"CREATE TABLE spread (LIKE items INCLUDING ALL) WITH (partitions = 5)")
        run("psql", cluster.port, "-Xc", "COPY spread FROM STDIN BINARY",
            data=run("psql", peer.port, "-Xc", "COPY items TO STDOUT BINARY"))
        theirs = connect(peer.port)
        ask(theirs, "SET enable_indexscan = off")
        for node, distance in itertools.product(cluster.nodes, ["h <-> '[1,2,3]'", "s <#> '{1:1,3:2}/3'"]):
            ours, end = connect(node.port), f"WHERE id % 3 = 1 ORDER BY {distance}, id LIMIT 9"
            for table in "items", "spread":
                assert ask(ours, f"SELECT * FROM {table} {end}").rows == ask(theirs, f"SELECT * FROM items {end}").rows
            plan = str(ask(ours, f"EXPLAIN SELECT * FROM spread {end}").rows)
            assert "Gather" in plan and "Vector Index Scan" in plan, plan
        answers = [(text, ask(ours, "SELECT " + text), ask(theirs, "SELECT " + text)) for text in expressions()]
        wrong = [f"{text}: {a.rows or (a.sqlstate, a.message)}, but {b.rows or (b.sqlstate, b.message)}"
                 for text, a, b in answers if not agree(a, b)]
        assert not wrong, "\n".join(wrong)
        print(len(answers), "expressions agree")


main()
