"""How long the console takes to show many partitions of one node, and to turn a page."""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: chromium:chromium fonts-inter nodejs:node npm:npm
# bench-npm: tests/browser
from pathlib import Path

from cluster import PATIENT
from figures import MILLISECONDS, Sample, Work
from rounds import Run, arguments
from servers import cairn, output

STEPS = ("The first page", "The next page", "The longest pause; under 50 ms counts as 0")


def main() -> None:
    options = arguments(__doc__, rounds=1, partitions=10_000).parse_args()
    with Run(options) as run, cairn(1, ["--shards", "1", *PATIENT, "--partitions", str(options.partitions)]) as ours:
        for _ in run.rounds:
            times = output("node", Path(__file__).with_name("console.mjs"), ours.addresses).split()
            for step, took in zip(STEPS, times):
                run.record(Work(step, MILLISECONDS), ours.name, Sample(float(took)))


if __name__ == "__main__":
    main()
