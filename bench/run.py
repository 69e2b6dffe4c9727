#!/usr/bin/python3
"""./dev bench [NAME] [--cairn BINARY] [OPTION …]

NAME is a subject, or one benchmark with or without its subject. The default is keys/compare.

  --list          names the benchmarks, or those of a subject
  --cairn BINARY  measures this program instead of the optimised build, build/lto/cairn
  --write         puts the measured tables into docs/benchmarks.md
  --rounds N      of each comparison
  NAME --help     says what a benchmark does, and lists its other options
"""
# SPDX-License-Identifier: Apache-2.0
import argparse
import os
import re
import shlex
import signal
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Iterator, Sequence

ROOT = Path(__file__).resolve().parent.parent
DEFAULT = "keys/compare"
HEADER_LINES = 40
DIRECTIVES = {"packages", "npm", "targets", "arguments"}
# Debian's Python, as only that one sees the client libraries that are installed.
INTERPRETERS: dict[str, list[str]] = {".py": ["/usr/bin/python3", "-B"], ".sh": ["bash"], ".c": []}
PYTHON_FOLDERS = ("bench/lib", "tests/lib", "tests/kafka", "tests/mongo", "tests/queries")
PYTHON_PATH = ":".join(str(ROOT / folder) for folder in PYTHON_FOLDERS)


@dataclass
class Benchmark:
    path: Path

    @property
    def subject(self) -> str:
        return self.path.parent.name

    @property
    def short_name(self) -> str:
        return self.path.stem.removesuffix("_bench")

    @property
    def name(self) -> str:
        return f"{self.subject}/{self.short_name}"

    @cached_property
    def text(self) -> str:
        return self.path.read_text()

    @property
    def summary(self) -> str:
        """The first line of its header."""
        line = next(line for line in self.text.splitlines() if not line.startswith("#!"))
        text = re.sub(r'^("""|# |/\* )([\w.]+ - )?|"""$', "", line)
        return text[0].upper() + text[1:]

    @property
    def has_rounds(self) -> bool:
        return "Run(options" in self.text

    def directive(self, name: str) -> list[str]:
        """The words of the header's lines "bench-NAME: …" (bench/README.md)."""
        header = "\n".join(self.text.splitlines()[:HEADER_LINES])
        found = re.findall(r"^\W*bench-([a-z]+): *(.*)$", header, re.MULTILINE)
        for unknown in {key for key, _ in found} - DIRECTIVES:
            sys.exit(f"{self.path}: there is no directive 'bench-{unknown}': see bench/README.md")
        return [word for key, words in found if key == name for word in words.split()]

    def command(self, cairn: Path) -> list[str]:
        if self.path.suffix != ".c":
            return [*INTERPRETERS[self.path.suffix], str(self.path)]
        if not (program := cairn.with_name(self.path.stem)).exists():
            sys.exit(f"{program} does not exist: build the target {program.name} there")
        return [str(program)]


def all_benchmarks() -> list[Benchmark]:
    return [Benchmark(path) for path in sorted(ROOT.glob("bench/*/*_bench.*")) if path.suffix in INTERPRETERS]


def select(name: str) -> list[Benchmark]:
    found = [each for each in all_benchmarks() if name in (each.subject, each.short_name, each.name)]
    return found or sys.exit(f"there is no benchmark or subject '{name}': './dev bench --list' names them")


def needs(benchmarks: Sequence[Benchmark], builds: bool) -> Iterator[str]:
    """Lines for ./dev, which installs and builds."""
    for each in benchmarks:
        yield from (f"package {word.replace(':', ' ')}" for word in each.directive("packages"))
        yield from (f"npm {folder}" for folder in each.directive("npm"))
        if builds:
            targets = [each.path.stem] if each.path.suffix == ".c" else ["cairn", *each.directive("targets")]
            yield from (f"target {target}" for target in targets)


def run(benchmark: Benchmark, cairn: Path, words: Sequence[str], shown: Sequence[str]) -> bool:
    """Scripts find the program as $BUILD/cairn, whatever its name is."""
    with tempfile.TemporaryDirectory(prefix="cairn-bench-") as build:
        Path(build, "cairn").symlink_to(cairn)
        variables = {"BUILD": build, "PYTHONPATH": PYTHON_PATH, "PYTHONDONTWRITEBYTECODE": "1",
                     "BENCH_COMMAND": shlex.join(["./dev", "bench", benchmark.name, *shown])}
        with subprocess.Popen([*benchmark.command(cairn), *words], cwd=ROOT, env=os.environ | variables) as process:
            stopped: list[int] = []

            def stop(number: int, _: object) -> None:
                stopped.append(number)
                if number == signal.SIGTERM:  # Ctrl-C reaches it from the terminal
                    process.terminate()

            signal.signal(signal.SIGINT, stop)
            signal.signal(signal.SIGTERM, stop)
            process.wait()  # until it has ended its servers
    if stopped:
        sys.exit(128 + stopped[0])
    return process.returncode == 0


def parse() -> tuple[argparse.Namespace, list[str]]:
    """The runner's options with `name`, and the words that are the benchmark's own."""
    parser = argparse.ArgumentParser("./dev bench", add_help=False, allow_abbrev=False)
    parser.add_argument("--cairn")
    parser.add_argument("--rounds")
    for flag in ("--list", "--needs", "--write"):
        parser.add_argument(flag, action="store_true")
    options, words = parser.parse_known_args()
    options.name = words.pop(0) if words and not words[0].startswith("-") else None
    return options, words


def main() -> None:
    options, words = parse()
    chosen = select(options.name or DEFAULT)
    asks_for_help = "--help" in words or "-h" in words
    is_subject = options.name == chosen[0].subject
    if is_subject and words and not asks_for_help:
        sys.exit(f"a subject takes only --cairn, --rounds and --write, not '{words[0]}': name one benchmark")
    if (options.write or options.rounds) and not any(each.has_rounds for each in chosen):
        sys.exit(f"{options.name} has no rounds and writes no table")
    only_tells = options.list or (asks_for_help and (is_subject or not chosen[0].has_rounds))
    if options.needs:
        print(*dict.fromkeys([] if only_tells else needs(chosen, not options.cairn and not asks_for_help)), sep="\n")
    elif options.list:
        for each in chosen if options.name else all_benchmarks():
            print(f"{each.name:24}{each.summary}")
    elif only_tells:
        print(__doc__ if is_subject else re.split(r"\n(?:import|source|set|#include) ", chosen[0].text)[0])
    else:
        if asks_for_help and not options.name:
            print(__doc__, flush=True)
        run_all(chosen, options, words, asks_for_help)


def run_all(chosen: Sequence[Benchmark], options: argparse.Namespace, words: list[str], asks_for_help: bool) -> None:
    cairn = Path(options.cairn or ROOT / "build" / "lto" / "cairn").resolve()
    if not cairn.is_file() and not asks_for_help and any(each.path.suffix != ".c" for each in chosen):
        sys.exit(f"{cairn} does not exist")
    failed = []
    for each in chosen:
        if (wanted := each.directive("arguments")) and not words:
            print(f"{each.name} needs arguments: ./dev bench {each.name} {' '.join(wanted)}", file=sys.stderr)
            failed += [each.name] * (options.name != each.subject)
            continue
        own = [*words, *(["--rounds", options.rounds] if options.rounds and each.has_rounds else [])]
        shown = [*own, *(["--cairn", options.cairn] if options.cairn else [])]
        if not run(each, cairn, own + ["--write"] * (options.write and each.has_rounds), shown):
            failed.append(each.name)
    if failed:
        sys.exit(f"failed: {', '.join(failed)}")


if __name__ == "__main__":
    main()
