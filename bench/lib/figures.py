"""What is measured, and how the samples of its rounds become a table. Nothing here has an effect."""
# SPDX-License-Identifier: Apache-2.0
from dataclasses import dataclass, field
from statistics import median
from typing import Mapping, NamedTuple, Sequence

CAIRN = "Cairn"


class Unit(NamedTuple):
    suffix: str
    higher_is_better: bool


PER_SECOND, PER_MINUTE, MIB_PER_SECOND = Unit("/s", True), Unit("/min", True), Unit(" MiB/s", True)
SECONDS, MILLISECONDS, CPU_MICROSECONDS = Unit(" s", False), Unit(" ms", False), Unit(" µs of CPU", False)
MIB, CORE_PERCENT = Unit(" MiB", False), Unit(" % of a core", False)


class Pair(NamedTuple):
    """Two systems that a row compares. The ratio says how many times better `ours` is."""
    ours: str
    theirs: str
    target: float | None = None


@dataclass(frozen=True)
class Work:
    name: str
    unit: Unit = PER_SECOND
    target: float | None = None  # the ratio to reach, if there are no `pairs`
    pairs: tuple[Pair, ...] | None = None  # None: the system named Cairn is compared with each other one
    limit: float | None = None  # what Cairn's own figure is to stay below
    table: str = ""  # tells apart the tables of one benchmark


@dataclass
class Sample:
    """What one system did in one round."""
    figure: float  # in the work's unit
    cpu_us: float | None = None  # of its servers, for each operation
    medians: dict[str, float] = field(default_factory=dict)  # further figures; the table has their medians
    maxima: dict[str, float] = field(default_factory=dict)  # likewise, with the largest of all rounds
    operations: float = 0  # among which its CPU time is divided


Rounds = Mapping[str, Sequence[Sample]]  # by the names of the systems


@dataclass
class Row:
    work: Work
    ours: str
    figure: float
    theirs: str = ""
    their_figure: float | None = None
    target: float | None = None
    ratio: float | None = None
    spread: tuple[float, float] | None = None  # the lowest and highest ratio of a round
    cpu_us: Sequence[float] = ()
    cpu_ratio: float | None = None
    details: Mapping[str, Sequence[float]] = field(default_factory=dict)


def ratios(ours: Sequence[float], theirs: Sequence[float], higher_is_better: bool) -> list[float]:
    """One for each round: only figures of the same round met the same machine."""
    pairs = zip(ours, theirs) if higher_is_better else zip(theirs, ours)
    return [more / less for more, less in pairs if less > 0]


def cpu_times(samples: Sequence[Sample]) -> list[float]:
    return [sample.cpu_us for sample in samples if sample.cpu_us is not None]


def details_of(sides: Sequence[Sequence[Sample]]) -> dict[str, list[float]]:
    details: dict[str, list[float]] = {}
    for samples in sides:
        for name in samples[0].medians:
            details.setdefault(name, []).append(median(sample.medians[name] for sample in samples))
        for name in samples[0].maxima:
            details.setdefault(name, []).append(max(sample.maxima[name] for sample in samples))
    return details


def row_of(work: Work, pair: Pair, rounds: Rounds) -> Row:
    """Without `pair.theirs`, the row of one system alone."""
    sides = [rounds[name] for name in pair[:2] if name in rounds]
    figures, cpu = [[sample.figure for sample in side] for side in sides], [cpu_times(side) for side in sides]
    row = Row(work, pair.ours, median(figures[0]), details=details_of(sides))
    row.cpu_us = [median(times) for times in cpu if times] if cpu[0] else ()
    if len(sides) == 2:
        row.theirs, row.their_figure, row.target = pair.theirs, median(figures[1]), pair.target
        if each := ratios(figures[0], figures[1], work.unit.higher_is_better):
            row.ratio, row.spread = median(each), (min(each), max(each)) if len(each) > 1 else None
        if each := ratios(cpu[0], cpu[1], higher_is_better=False):
            row.cpu_ratio = median(each)
    return row


def rows_of(work: Work, rounds: Rounds) -> list[Row]:
    """A row for each pair that was measured, and one for each system that is in none."""
    usual = [Pair(CAIRN, other, work.target) for other in rounds if other != CAIRN]
    wanted = usual if work.pairs is None else work.pairs
    pairs = [pair for pair in wanted if pair.ours in rounds and pair.theirs in rounds]
    pairs += [Pair(name, "") for name in rounds if not any(name in pair[:2] for pair in pairs)]
    return [row_of(work, pair, rounds) for pair in pairs]


def number(value: float) -> str:
    """Three digits, or all before the point."""
    return f"{value:,.0f}" if value >= 99.95 else f"{value:.3g}"


def times(ratio: float | None) -> str:
    return "" if ratio is None else f"{ratio:.2f}" if 0.1 <= ratio < 10 else f"{ratio:.{3 if ratio >= 10 else 2}g}"


def cells_of(row: Row, with_targets: bool) -> dict[str, str]:
    def bold(text: str, missed: bool) -> str:
        return f"**{text}**" if missed and with_targets else text

    suffix, limit = row.work.unit.suffix, row.work.limit if row.ours == CAIRN else None
    targets = [] if row.target is None else [f"{row.target:.3g}"]
    targets += [] if limit is None else [f"below {number(limit)}{suffix}"]
    return {
        "Work": row.work.name,
        "Cairn": ("" if row.ours == CAIRN else f"{row.ours}: ")
        + bold(number(row.figure) + suffix, limit is not None and row.figure >= limit),
        "Compared with": "" if row.their_figure is None else f"{row.theirs}: {number(row.their_figure)}{suffix}",
        "Ratio": bold(times(row.ratio), row.ratio is not None and row.target is not None and row.ratio < row.target),
        "Spread": " to ".join(map(times, row.spread or ())),
        "Target": "; ".join(targets) if with_targets else "",
        "CPU µs for each": " / ".join(map(number, row.cpu_us)),
        "CPU ratio": times(row.cpu_ratio),
        "Also": "; ".join(f"{name}: {' / '.join(map(number, values))}" for name, values in row.details.items()),
    }


def markdown(rows: Sequence[Row], with_targets: bool) -> str:
    """Columns that no row fills are left out. With targets, a figure that misses its target is bold."""
    cells = [cells_of(row, with_targets) for row in rows]
    heads = [head for head in cells[0] if any(line[head] for line in cells)]
    lines = [heads, ["---"] * len(heads), *([line[head] for head in heads] for line in cells)]
    return "".join("|" + "".join(f" {cell} |" if cell else " |" for cell in line) + "\n" for line in lines)
