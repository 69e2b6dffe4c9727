"""Backups beside plain reads, and restores beside loads and uploads.

Each round loads a new cluster of three nodes, and restores its backup into another. There is no rate limit.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: postgresql-client:psql redis-tools:redis-cli
import random
import subprocess
from pathlib import Path
from typing import Callable

from cluster import PATIENT
from figures import Sample, Unit, Work
from rounds import Run, Stopwatch, System, arguments
from servers import Cairn, cairn, output, scratch

OPTIONS = ("--shards", "1", *PATIENT)
UNLIMITED = ("--rate", "0", "--quiet")
ROWS, MEGABYTES = Unit(" rows/s", True), Unit(" MB/s", True)
Step = Callable[[Cairn], object]


def one_round(run: Run, kind: str, unit: Unit, amount: int, load: tuple[str, Step], read: tuple[str, Step],
              prepare: Step = lambda _: None) -> None:
    """`load` and `read` are the plain ways in and out, with their names."""
    def rate(ours: Cairn, step: Step) -> Sample:
        with Stopwatch(ours) as watch:
            step(ours)
        return watch.rate(amount)

    with scratch() as directory:
        place = directory / "backup"
        steps = {"Cairn": lambda ours: ours.command("backup", "create", "--to", place, *UNLIMITED), read[0]: read[1]}
        with cairn(3, OPTIONS) as first:
            prepare(first)
            loaded = rate(first, load[1])
            run.take_turns(Work(f"Backup of {kind}", unit, 0.5), list(map(System, steps)),
                           lambda way: rate(first, steps[way.name]), repeatable=False)
        with cairn(3, OPTIONS) as second:
            restored = rate(second, lambda ours: ours.command("backup", "restore", "--from", place, *UNLIMITED))
    run.record(Work(f"Restore of {kind}", unit, 1), "Cairn", restored)
    run.record(Work(f"Restore of {kind}", unit, 1), load[0], loaded)


def write_csv(path: Path, size: int) -> int:
    rng = random.Random(1)
    rows = 0
    with path.open("w") as out:
        size -= out.write("id,name,city,amount,note\n")
        while size > 0:
            size -= out.write(f"{rows},n{rng.randbytes(6).hex()},city {rng.randrange(1000)},{rng.uniform(0, 1000):.2f},"
                              f"n{rng.randbytes(rng.randint(40, 120)).hex()}\n")
            rows += 1
    return rows


def discard(*command: object) -> None:
    subprocess.run(list(map(str, command)), check=True, stdout=subprocess.DEVNULL)


def measure_rows(run: Run, directory: Path, megabytes: int) -> None:
    csv = directory / "rows.csv"
    rows = write_csv(csv, megabytes * 1_000_000)
    for _ in run.rounds:
        one_round(run, "SQL rows", ROWS, rows,
                  ("`cairn load`", lambda ours: ours.command("load", csv, "--sql", "items")),
                  ("`COPY TO`", lambda ours: discard("psql", "-X", "-h", "127.0.0.1", "-p", ours.port, "cairn", "-c",
                                                     "COPY items TO STDOUT")))
        one_round(run, "hashes", ROWS, rows, ("`cairn load`", lambda ours: ours.command("load", csv)),
                  ("`SCAN` of the keys", lambda ours: discard("redis-cli", "-p", ours.port, "--scan")))


def measure_files(run: Run, source: Path, megabytes: int) -> None:
    def upload(ours: Cairn) -> None:
        ours.command("fs", "cp", "--recursive", "--quiet", source, "cairn:/files/all")

    def download(ours: Cairn) -> None:
        ours.command("fs", "cp", "--recursive", "--quiet", "cairn:/files/all", copies / "copy")
        output("sync", *(path for path in copies.rglob("*") if path.is_file()))

    for number in range(10):
        (source / str(number)).write_bytes(random.Random(number).randbytes(megabytes * 100_000))
    for _ in run.rounds:
        with scratch() as copies:
            one_round(run, "files", MEGABYTES, megabytes, ("upload", upload), ("download and sync", download),
                      prepare=lambda ours: ours.command("bucket", "create", "files"))


def main() -> None:
    parser = arguments(__doc__, megabytes=30, file_megabytes=400)
    parser.add_argument("--only", nargs="+", choices=("rows", "files"), default=("rows", "files"))
    options = parser.parse_args()
    parts = {"rows": (measure_rows, options.megabytes), "files": (measure_files, options.file_megabytes)}
    with Run(options) as run:
        for measure, megabytes in map(parts.__getitem__, options.only):
            with scratch() as directory:
                measure(run, directory, megabytes)


if __name__ == "__main__":
    main()
