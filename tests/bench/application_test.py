#!/usr/bin/python3
"""An application's folder for sql/growth: its checks get exact counts, and a wrong result or an error fails the run."""
# SPDX-License-Identifier: Apache-2.0
import sys
import tempfile
import unittest
from pathlib import Path

from cluster import Cluster

BENCH = Path(__file__).resolve().parents[2] / "bench"
sys.path[:0] = [str(BENCH / "sql"), str(BENCH / "lib")]
import application  # noqa: E402
from rounds import Failed  # noqa: E402
from servers import cairn_of  # noqa: E402

FILES = {
    "schema.sql": "DROP TABLE IF EXISTS notes; CREATE TABLE notes (id serial PRIMARY KEY, kind text)",
    "often.pgbench": "-- weight 9\nINSERT INTO notes (kind) VALUES ('often')",
    "seldom.pgbench": "INSERT INTO notes (kind) VALUES ('seldom')",
    "check.sql": """SELECT 'miscounted' FROM notes HAVING count(*) FILTER (WHERE kind = 'often') <> :often
        OR count(*) FILTER (WHERE kind = 'seldom') <> :seldom OR :often <= :seldom""",
}


class Application(unittest.TestCase):
    def turn(self, changes):
        folder = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name, text in (FILES | changes).items():
            (folder / name).write_text(text)
        application.create(system, folder)
        with application.clients_of(system, folder, 4) as work:
            return work(1)

    def test_the_checks_know_how_often_each_script_has_run(self):
        self.assertGreater(self.turn({}).operations, 0)

    def test_a_lost_write_fails_the_run(self):
        self.assertRaisesRegex(Failed, "miscounted", self.turn, {"seldom.pgbench": "SELECT 1"})

    def test_an_error_of_a_client_fails_the_run(self):
        self.assertRaisesRegex(Failed, "division by zero", self.turn, {"seldom.pgbench": "SELECT 1 / 0"})


with Cluster(sys.argv[1]) as cluster:
    system = cairn_of(cluster)
    unittest.main(argv=sys.argv[:1])
