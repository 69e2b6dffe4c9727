"""What the tests of continuous views and topologies share: a client, and the examples with their results."""
# SPDX-License-Identifier: Apache-2.0
import json
import re
import subprocess
import sys
from collections import Counter, defaultdict
from datetime import datetime, timedelta
from pathlib import Path
from typing import Any, Iterable, Mapping, Sequence

import psycopg2
import redis  # type: ignore[import]

from cluster import PATIENCE_SECONDS, Node, wait_until

OPTIONS = ["--job-programs"]
EXAMPLES = Path("examples")
FAST = "continuous, checkpoint_interval = '50 ms'"
ALONE_AND_SPREAD = [("alone", ""), ("spread", ", spread_rows = 1")]  # names, and more options
Row = tuple[Any, ...]


def connect(port: int, database: str = "cairn", user: str = "cairn", password: str = "") -> Any:
    connection = psycopg2.connect(host="127.0.0.1", port=port, user=user, password=password, dbname=database)
    connection.autocommit = True
    return connection


class Client:
    def __init__(self, node: Node, database: str = "cairn") -> None:
        self.node = node
        self.cursor = connect(node.port, database, *node.login or ()).cursor()
        self.redis = redis.Redis(port=node.port, decode_responses=True)

    def sql(self, text: str) -> list[Row]:
        self.cursor.execute(text)
        return list(self.cursor.fetchall()) if self.cursor.description else []

    def refusal(self, text: str) -> str:
        try:
            self.sql(text)
        except psycopg2.Error as error:
            return str(error.pgerror)
        raise AssertionError(f"this was not refused: {text}")

    def add(self, key: str, entries: Iterable[Mapping[Any, Any]]) -> None:
        pipeline = self.redis.pipeline(transaction=False)
        for entry in entries:
            pipeline.xadd(key, dict(entry))
        pipeline.execute()

    def add_and_trim(self, key: str, entries: Iterable[Mapping[Any, Any]], keep: int) -> None:
        """In one transaction, so that no reader sees the entries that are trimmed."""
        pipeline = self.redis.pipeline(transaction=True)
        for entry in entries:
            pipeline.xadd(key, dict(entry))
        pipeline.xtrim(key, keep, approximate=False)
        pipeline.execute()

    def entries(self, key: str) -> list[dict[str, str]]:
        return [fields for _, fields in self.redis.xrange(key)]

    def expect(self, query: str, rows: Iterable[Row]) -> None:
        """Waits until the query gives these rows, in any order. A view may still be stopped by a mended error."""
        wanted = Counter(rows)

        def has_rows() -> bool:
            try:
                return Counter(self.sql(query)) == wanted
            except psycopg2.Error as error:
                if "has stopped" not in str(error):
                    raise
                return False

        try:
            wait_until(has_rows, f"{query} has the expected rows")
        except AssertionError:
            found = Counter(self.sql(query))
            print("missing:", list(wanted - found)[:20], "extra:", list(found - wanted)[:20], file=sys.stderr)
            raise

    def expect_stop(self, view: str, cause: str) -> None:
        def has_stopped() -> bool:
            try:
                self.sql(f"TABLE {view}")
            except psycopg2.Error as error:
                return error.pgcode == "55000" and "has stopped" in str(error) and cause in str(error)
            return False

        wait_until(has_stopped, f"{view} has stopped with: {cause}")

    def alerts(self, name: str) -> list[Any]:
        return [found for found in json.loads(self.node.http("GET", "/api/alerts")[1])
                if found["labels"]["alertname"] == name]

    def command(self, *arguments: str) -> "subprocess.CompletedProcess[str]":
        return subprocess.run([str(self.node.binary), "job", "--address", self.node.address, *arguments],
                              capture_output=True, text=True, timeout=PATIENCE_SECONDS)

    def job(self, job: int, part: str = "") -> Any:
        def answer() -> Any:
            code, body = self.node.http("GET", f"/api/jobs/{job}{part}")
            assert code in (200, 503), body
            return json.loads(body) if code == 200 else None

        return wait_until(answer, f"job {job} can be read")

    def counter(self, job: int, name: str) -> int:
        return sum(counter["value"] for counter in self.job(job)["counters"] if counter["name"] == name)

    def job_of(self, view: str) -> int:
        return int(self.sql(f"SELECT job FROM cairn.continuous_views WHERE name = '{view}'")[0][0])

    def run_topology(self, path: Path) -> int:
        result = self.command("run", "--json", str(path))
        assert result.returncode == 0, result.stderr
        return int(json.loads(result.stdout)["id"])


def notices(client: Client, statement: str) -> str:
    client.cursor.connection.notices.clear()
    client.sql(statement)
    return "".join(client.cursor.connection.notices)


def progress(columns: str, view: str) -> str:
    return f"SELECT {columns} FROM cairn.continuous_views WHERE name = '{view}'"


def send(client: Client, topic: str, *values: str, partition: int = 0) -> None:
    for value in values:
        client.sql(f"SELECT cairn.produce('{topic}', NULL, '{value}'::text, partition => {partition})")


def example_clicks() -> list[dict[str, str]]:
    text = subprocess.check_output([sys.executable, str(EXAMPLES / "dashboard/clicks.py")], text=True)
    return [dict(zip(words[3::2], words[4::2])) for words in map(str.split, text.splitlines())]


def check_dashboard(client: Client, clicks: Sequence[Mapping[str, str]]) -> None:
    sections = dict((path, section) for path, section in client.sql("SELECT path, section FROM pages"))
    times: dict[tuple[datetime, str], list[int]] = defaultdict(list)
    latest, late = datetime.fromisoformat("2000-01-01T00:00:00+00:00"), 0
    for click in clicks:
        seen = datetime.fromisoformat(click["seen"].replace("Z", "+00:00"))
        minute = seen.replace(second=0)
        if minute + timedelta(seconds=60 + 30) <= latest:
            late += 1
        else:
            times[minute, sections[click["path"]]].append(int(click["millis"]))
        latest = max(latest, seen)
    client.expect("SELECT * FROM dashboard", ((*key, len(millis), max(millis)) for key, millis in times.items()))
    client.expect("SELECT input_rows, late_rows FROM cairn.continuous_views WHERE name = 'page_minutes'",
                  [(len(clicks), late)])
    assert late > 0 and client.sql("SELECT count(*) FROM cairn.late_rows('page_minutes')") == [(late,)]


def example_lines() -> list[str]:
    return Path("LICENSE").read_text().splitlines()


def start_word_topology(client: Client) -> int:
    client.sql("CREATE TABLE words (word text PRIMARY KEY, total bigint)")
    return client.run_topology(EXAMPLES / "topology/topology.json")


def check_words(client: Client, lines: Sequence[str]) -> None:
    totals = Counter(re.findall("[a-z]+", "\n".join(lines).lower()))
    client.expect("SELECT word, total FROM words", totals.items())
    popular = {word for word, total in totals.items() if total >= 30}
    assert popular and {entry["word"] for entry in client.entries("popular")} == popular
