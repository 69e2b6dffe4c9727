#!/usr/bin/python3
"""A recording stands for PostgreSQL: it gives the same answers, and says when it is missing, incomplete or stale."""
# SPDX-License-Identifier: Apache-2.0
# test-build: none
import os
import subprocess
import sys
import tempfile
import unittest
from pathlib import Path

from recording import CHECK, REPLAY, VARIABLE, WRITE

sys.argv.pop(1)
COMMAND = "./dev test --record area/sample"
# Its server is the environment's ANSWERS. The arguments are questions, each with the answer that it must get.
SAMPLE = """
import os, sys, unittest.mock, recording
recording.Postgres = unittest.mock.MagicMock()

@recording.opens_session
def connect(port):
    return eval(os.environ["ANSWERS"])

@recording.recorded
def ask(session, question):
    return session[question]

with getattr(recording, "RecordedPostgres")(varying="clock") as postgres:
    session = connect(postgres.port)
    for question, expected in (argument.split("=") for argument in sys.argv[1:]):
        assert ask(session, question) == eval(expected), "the answers differ"
"""
ANSWERS = "{'a': 1, 'clock': 5, 'many': ('tag', list(range(9999)))}"
QUESTIONS = "a=1", "many=('tag', list(range(9999)))", "clock=unittest.mock.ANY"


class Recordings(unittest.TestCase):
    def setUp(self):
        self.folder = Path(self.enterContext(tempfile.TemporaryDirectory())) / "area"
        self.folder.mkdir()
        (self.folder / "sample_test.py").write_text(SAMPLE)
        self.file = self.folder / "recorded" / "sample.txt"
        self.assertEqual(self.failure(WRITE, ANSWERS, *QUESTIONS), "")

    def failure(self, mode, answers, *questions):
        done = subprocess.run([sys.executable, self.folder / "sample_test.py", *questions], capture_output=True,
                              text=True, env=os.environ | {VARIABLE: mode, "ANSWERS": answers})
        return done.stderr.splitlines()[-1] if done.returncode else ""

    def test_a_replay_asks_no_server_and_sees_each_difference(self):
        self.assertEqual(self.failure(REPLAY, "1 / 0", *QUESTIONS), "")
        self.assertLess(self.file.stat().st_size, 200)
        for wrong in "a=2", "many=('tag', [*range(9998), 0])", "many=('other', list(range(9999)))":
            self.assertIn("the answers differ", self.failure(REPLAY, "", wrong), wrong)

    def test_other_questions_fail_with_the_command(self):
        for questions in [*QUESTIONS, "b=1"], [*QUESTIONS, "a=1"], QUESTIONS[1:], QUESTIONS[::-1]:
            self.assertIn(COMMAND, self.failure(REPLAY, "", *questions), questions)
        self.file.unlink()
        self.assertIn(COMMAND, self.failure(REPLAY, "", *QUESTIONS))

    def test_a_check_reports_a_changed_answer_and_writes_nothing(self):
        before = self.file.read_text()
        self.assertEqual(self.failure(CHECK, ANSWERS + " | {'clock': 6}", *QUESTIONS), "")
        self.assertIn(f"is stale. Record PostgreSQL's answers again: {COMMAND}",
                      self.failure(CHECK, ANSWERS + " | {'a': 2}", "a=2", *QUESTIONS[1:]))
        self.assertEqual(self.file.read_text(), before)

    def test_a_run_that_breaks_off_keeps_the_recording(self):
        before = self.file.read_text()
        self.assertIn("KeyError", self.failure(WRITE, ANSWERS, "a=1", "b=1"))
        self.assertEqual(self.file.read_text(), before)


unittest.main()
