#!/usr/bin/python3
"""Random files give one table in `cairn load` and in SQL, and each value survives or a notice accounts for it.

The generator knows what each value means, so no rule of inference is repeated here. Arguments: CAIRN [SEED ...]"""
# SPDX-License-Identifier: Apache-2.0
# test-retry: no, it checks invariants or a model
# test-cluster: default
import csv
import io
import json
import random
import re
import sys
from datetime import datetime, timedelta, timezone
from decimal import Decimal

from both_readers import Readers, Table
from cluster import by_tier
from shared_cluster import shared_cluster
from sql_client import Sql

PARSERS = {"int8": int, "numeric": Decimal, "bool": lambda text: text == "t", "date": datetime.fromisoformat,
           "timestamp": datetime.fromisoformat, "timestamptz": datetime.fromisoformat}
WORDS = ["Ada", "Lee, Ann", 'say "hi"', "a;b", "two\r\nlines", " spaced ", "Zoë", "5 € off", "back\\slash"]


def values(rng: random.Random) -> dict:
    """For each kind, a value's text and its meaning. One whose meaning is None may only be read as text."""
    n, long, cents = rng.randrange(1, 5000), rng.randrange(10**25), Decimal(rng.randrange(10**7)).scaleb(-2)
    day = datetime(2024, rng.randint(1, 12), rng.randint(1, rng.choice([12, 28])))
    time = day + timedelta(seconds=rng.randrange(86400))
    zoned = time.replace(tzinfo=timezone(timedelta(minutes=30 * rng.randint(-20, 20))))
    return {"integer": (f"{-n}", -n), "long": (f"{long}", long), "decimal": (f"{cents}", cents),
            "precise": (f"0.{long}e-3", Decimal(f"0.{long}e-3")), "grouped": (f"{cents:,}", cents),
            "comma": (f"{cents}".replace(".", ","), cents), "zeros": (f"{n:05}", None), "phone": (f"+{n}", None),
            "code": (f"{n}E{n % 9}", None), "price": (f"${cents}", cents),
            "boolean": (json.dumps(n < 2500), n < 2500),
            "date": (f"{day:%F}", day), "dmy": (f"{day:%d/%m/%Y}", day), "mdy": (f"{day:%m-%d-%Y}", day),
            "ymd": (f"{day:%Y/%m/%d}", day), "time": (f"{time}", time), "zoned": (zoned.isoformat(), zoned),
            "nanoseconds": (f"{time}.{n:08}1", None), "word": (rng.choice(WORDS), None), "missing": ("NA", None),
            "empty": ("", None)}


def random_column(rng: random.Random, count: int) -> list[tuple]:
    """Values of one kind, perhaps with one of another. Beside fractions a code is a number by any reading."""
    usual, odd = rng.choices(list(values(rng)), k=2)
    kinds = [usual if rng.random() < 0.9 else "empty" for _ in range(count)]
    has_fractions = {usual, odd} & {"decimal", "precise", "grouped", "comma"}
    if rng.random() < 0.5 and not ("code" in (usual, odd) and has_fractions):
        kinds[rng.choice([0, -1, -1])] = odd
    return [(*values(rng)[kind], kind) for kind in kinds]


def as_csv(rng: random.Random, names: list[str], rows: list[list]) -> tuple[bytes, list[str]]:
    """The file, and the notices that its oddities call for."""
    lines, notices, text = [names, *rows], [], io.StringIO()
    for line, notice in [([""] * len(names), "without any value"), (names, "repeat the header"), ([], "")]:
        if rng.random() < 0.2:
            lines.insert(rng.randint(2, len(lines)), line)
            notices.append(notice)
    if rng.random() < 0.2:
        lines.insert(0, ["Yearly report"])
        notices.append("Yearly report")
    csv.writer(text, delimiter=rng.choice(",;\t|"), lineterminator=rng.choice(["\n", "\r\n"])).writerows(lines)
    encoding = rng.choice(["utf-8", "utf-8-sig", "utf-16", "utf-32"])
    return text.getvalue().encode(encoding), notices


def as_json(rng: random.Random, names: list[str], rows: list[list]) -> tuple[bytes, list[str]]:
    def token(text: str) -> str:
        is_bare = re.fullmatch(r"true|false|-?(0|[1-9]\d*)(\.\d+(e-3)?)?", text)
        return text if is_bare else json.dumps(text or None)

    objects = ["{" + ", ".join(f'"{name}": {token(text)}' for name, text in zip(names, row)) + "}" for row in rows]
    repeats = rng.random() < 0.3
    if repeats:
        objects[-1] = '{"id": "earlier", ' + objects[-1][1:]
    content = "\n".join(objects) if rng.random() < 0.5 else "[" + ",\n".join(objects) + "]"
    return content.encode(), ['member, such as "id"'] * repeats


def check(table: Table, columns: list[list[tuple]], sees_all: bool) -> None:
    rows = sorted(table.rows, key=lambda row: int(row[0]))
    assert [int(row[0]) for row in rows] == list(range(len(columns[0]))), table
    for position, column in enumerate(columns, 1):
        name, kind = table.names[position], table.types[position]
        told = "".join(re.findall(f'(?i)column "?{name}\\b.*', table.told))
        for row, (text, meaning, _) in zip(rows, column):
            found = row[position]
            survives = found == (text or None) if kind == "text" or not text else PARSERS[kind](found) == meaning
            assert survives or (not sees_all and f'"{text}"' in told), (name, text, found, table.told)
        kinds = {kind for _, _, kind in column} - {"missing", "empty"}
        if sees_all and kind == "text" and kinds and "word" not in kinds:
            assert any(f'"{text}"' in told for text, _, _ in column), (name, column, table.told)


def run(readers: Readers, seed: int) -> None:
    rng = random.Random(seed)
    count, kind = rng.choice([2, 5, 200]), rng.choice(["csv", "csv", "json"])
    columns = [random_column(rng, count) for _ in range(rng.randint(1, 6))]
    names = ["id", *(f"c{i}" for i in range(len(columns)))]
    rows = [[str(i), *(column[i][0] for column in columns)] for i in range(count)]
    content, notices = (as_csv if kind == "csv" else as_json)(rng, names, rows)
    for table in readers.both(content, kind, f", split_size => '{rng.choice(['2KiB', '1MiB'])}'"):
        assert table.names == names and all(notice in table.told for notice in notices), (content, table)
        check(table, columns, True)
    sampled = readers.select(f"read_{kind}('/typing/file', sample_size => '1KiB')")
    if sampled.names:
        check(sampled, columns, False)
    else:
        assert re.search(r'line \d+: column "c\d"', sampled.told), sampled.told


def main() -> None:
    with shared_cluster(sys.argv[1]) as cluster:
        readers = Readers(cluster.binary, Sql(cluster.nodes[1]))
        for seed in map(int, sys.argv[2:] or range(by_tier(30, 400))):
            print("seed", seed, flush=True)
            run(readers, seed)


main()
