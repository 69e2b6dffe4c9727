"""Inserts, finds and updates through MongoDB's protocol, beside a replica set of three members.

Writes are retryable, as drivers send them, and wait for the journals of a majority. Reads are MongoDB's default ones
from the primary, and Cairn's linearizable ones. MongoDB's clients all use the primary, and Cairn's are spread over its
three nodes, as a driver does with each. Messages are encoded once, as a driver would take more processor time than the
servers. --seconds is the length of a turn.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: python3-pymongo
import os
from contextlib import ExitStack

from documents import WORKLOADS, fill, keys_of, requests
from figures import Work
from mongod import connect, replica_set
from rounds import Run, System, arguments
from servers import cairn, conda_programs


def main() -> None:
    parser = arguments(__doc__, rounds=4, seconds=2, clients=64, documents=30_000)
    parser.add_argument("--workloads", nargs="+", choices=list(WORKLOADS), default=list(WORKLOADS))
    parser.add_argument("--serve", default="", help="options of Cairn's nodes")
    parser.add_argument("--alone", action="store_true", help="leaves MongoDB out")
    options = parser.parse_args()
    with Run(options, "alone" * options.alone) as run, ExitStack() as stack:
        systems: list[System] = [stack.enter_context(cairn(3, options.serve.split()))]
        if not options.alone:
            if "CAIRN_MONGOD" not in os.environ:
                os.environ["CAIRN_MONGOD"] = str(conda_programs("mongodb", "mongodb=8") / "mongod")
            members = stack.enter_context(replica_set(3, "--wiredTigerCacheSizeGB", "0.5"))
            systems.append(System("MongoDB", [members[0][0]], lambda: [pid for _, pid in members]))
            with connect(members[0][0]) as client:
                run.note(f"Version: MongoDB {client.server_info()['version']}.")
        for system in systems:
            fill(system, options.documents)
        for workload in options.workloads:
            keys = {system.name: keys_of(workload, options.documents) for system in systems}
            run.compare(Work(workload.capitalize(), target=2 if workload == "insert" else 1), systems,
                        lambda system: requests(system, workload, keys[system.name], options.clients, options.seconds))


if __name__ == "__main__":
    main()
