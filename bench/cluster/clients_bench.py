"""How long real clients of each protocol are out of work after a node is killed or frozen.

They have the settings of docs/guides/connect.md, with TLS and a project's login. In a round, each of three nodes is
killed and frozen once, and a client's figure is its longest outage: the time until its last failed or slow write ends.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: haproxy nodejs:node npm:npm python3-boto3 python3-cassandra python3-confluent-kafka python3-psycopg2
# bench-packages: python3-pymongo python3-redis
# bench-npm: tests/reach
import sys

from figures import SECONDS, Sample, Work
from rounds import ROOT, Run, arguments

sys.path.append(str(ROOT / "tests" / "reach"))
from deployment import deploy  # noqa: E402
from outages import outages  # noqa: E402

LIMIT_SECONDS = {"kill": 3, "freeze": 10}


def main() -> None:
    options = arguments(__doc__, rounds=1).parse_args()
    with Run(options) as run:
        for way in run.turns(["haproxy", "direct"]):
            longest: dict[Work, float] = {}
            with deploy(options.cairn, way == "haproxy") as deployment:
                for fault, of_clients in outages(deployment):
                    for client, seconds in of_clients.items():
                        work = Work(f"{client} ({way}) after a {fault}", SECONDS, limit=LIMIT_SECONDS[fault], table=way)
                        longest[work] = max(longest.get(work, 0), seconds)
            for work, seconds in longest.items():
                run.record(work, "Cairn", Sample(seconds))


if __name__ == "__main__":
    main()
