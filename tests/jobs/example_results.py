"""Runs the batch examples, and compares their output with results that are computed here."""
# SPDX-License-Identifier: Apache-2.0
import os
import re
import subprocess
from collections import Counter, defaultdict
from pathlib import Path

from cluster import PATIENCE_SECONDS, Node
from job_client import Client
from sql_client import Sql

TEXTS, CATALOGUE, ROUNDS = Path("/usr/share/common-licenses"), Path("/var/lib/dpkg/status"), 3
WORDS = {path.name: re.findall("[a-z]+", path.read_text().lower()) for path in TEXTS.iterdir()}


def run(node: Node, example: str) -> None:
    subprocess.run([f"examples/{example}/run.sh"], check=True, timeout=PATIENCE_SECONDS,
                   env=os.environ | {"CAIRN": str(node.binary), "ADDRESS": node.address, "ROUNDS": str(ROUNDS)})


def word_count(node: Node) -> None:
    run(node, "word-count")
    counts = sorted(f"{word}\t{count}" for word, count in Counter(sum(WORDS.values(), [])).items())
    assert sorted("".join(Client(node).parts("/word-count/by-mapreduce")).splitlines()) == counts
    assert sorted(Sql(node).get("/word-count/by-sql/part-00000.txt").decode().splitlines()) == counts


def inverted_index(node: Node) -> None:
    run(node, "inverted-index")
    files = defaultdict(list)
    for name in sorted(WORDS):
        for word in set(WORDS[name]):
            files[word].append(name)
    assert sorted("".join(Client(node).parts("/inverted-index/words")).splitlines()) == sorted(
        f"{word}\t{','.join(names)}" for word, names in files.items())


def pagerank(node: Node) -> None:
    run(node, "pagerank")
    links: dict[str, set[str]] = defaultdict(set)
    for field, value in re.findall(r"^(Package|Depends|Pre-Depends): (.*)", CATALOGUE.read_text(), flags=re.M):
        if field == "Package":
            package = value
        else:
            links[package].update(re.findall(r"(?:^|[,|] *)([^ :(,|]+)", value))
    ranks = dict.fromkeys(set(links).union(*links.values()), 10**9)
    for _ in range(ROUNDS):
        shares: Counter[str] = Counter()
        for source, targets in links.items():
            shares.update(dict.fromkeys(targets, ranks[source] // len(targets)))
        ranks = {name: 150000000 + shares[name] * 85 // 100 for name in ranks}
    assert sorted(Sql(node).rows(f"SELECT * FROM read_parquet('/pagerank/round-{ROUNDS}.parquet')")) == sorted(
        ranks.items())


EXAMPLES = [word_count, inverted_index, pagerank]
