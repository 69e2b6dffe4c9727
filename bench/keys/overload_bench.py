"""What three nodes still serve under three times the load that they can take, and just after it.

Each round starts a new cluster and measures its peak for --seconds. The overload lasts six times as long. A node may
refuse requests meanwhile, so here errors are counted, and do not fail the run.
"""
# SPDX-License-Identifier: Apache-2.0
import json

from figures import Work
from rounds import Run, Stopwatch, arguments
from servers import cairn, generate, generator_command, output

BUSY = ("--clients", 48, "--pipeline", 16)


def measure(run: Run, seconds: int) -> None:
    with cairn(3, ["--shards", "1"]) as ours:
        peak = generate(ours, seconds, *BUSY)
        # The generator sends a request only when a client has a free place, so the clients need far more places than
        # at the peak. With fewer, the cluster would get less work than it can take, and not more.
        with Stopwatch(ours, rests=False) as watch:
            report = json.loads(output(*generator_command(ours, 6 * seconds, "--clients", 144, "--pipeline", 1024,
                                                          "--rate", int(3 * peak.figure)), may_fail=True))
        after = generate(ours, seconds, *BUSY)
    flood = watch.sample(report["all"]["per_second"], report["all"]["count"])
    flood.maxima = {"errors": report["errors"], "held back by flow control": report["not_sent"]}
    peak.medians = after.medians = {}
    for work, sample in ((Work("Answers at three times the peak", target=0.7), flood),
                         (Work(f"In the {seconds} s after that"), after)):
        run.record(work, ours.name, sample)
        run.record(work, "peak", peak)


def main() -> None:
    options = arguments(__doc__, seconds=10).parse_args()
    with Run(options) as run:
        for _ in run.rounds:
            measure(run, options.seconds)


if __name__ == "__main__":
    main()
