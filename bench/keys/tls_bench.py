"""Requests with TLS, beside the same without.

`cairn bench` runs 48 clients, 16 deep, on three nodes of one shard. --seconds is the length of a turn.
"""
# SPDX-License-Identifier: Apache-2.0
from figures import Work
from rounds import Run, arguments
from servers import cairn, generate, output, scratch


def main() -> None:
    options = arguments(__doc__, seconds=3).parse_args()
    with Run(options) as run, scratch() as certificates:
        output(options.cairn, "cert", "node", "--dir", certificates)
        with (cairn(3, ["--shards", "1", "--tls", f"{certificates}/node"]) as ours,
              cairn(3, ["--shards", "1"], "plain") as plain):
            run.compare(Work("Requests with TLS", target=0.6), [ours, plain], lambda system: generate(
                system, options.seconds, "--clients", 48, "--pipeline", 16,
                *(["--tls", certificates] if system is ours else [])))


if __name__ == "__main__":
    main()
