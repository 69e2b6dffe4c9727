"""`cairn import` from MongoDB, beside mongodump and mongorestore into a new MongoDB; and the command's memory.

Cairn's time runs from the check until the import has caught up and built two indexes. Both targets have --nodes
servers. The import is to take at most twice as long.
"""
# SPDX-License-Identifier: Apache-2.0
# bench-packages: python3-pymongo time
import random

from figures import Sample, Work
from mongod import conda_programs, connect, replica_set
from rounds import Failed, Run, Stopwatch, System, arguments
from servers import cairn, output, output_and_usage, scratch


def fill(port: int, documents: int) -> None:
    rng = random.Random(1)
    with connect(port) as client:
        client.shop.people.insert_many({"account": i, "city": rng.randrange(1000), "tags": ["new", "retail"],
                                        "note": rng.randbytes(100).hex()} for i in range(documents))
        client.shop.people.create_index("account", unique=True)
        client.shop.people.create_index("city")


def check_copy(port: int, documents: int) -> None:
    with connect(port) as client:
        if (client.shop.people.count_documents({}), len(client.shop.people.index_information())) != (documents, 3):
            raise Failed("the copy has another number of documents or indexes")


def dump_and_restore(source: str, documents: int, nodes: int) -> Sample:
    tools = conda_programs("mongo-tools", "100")
    with scratch() as directory, replica_set(nodes) as [(port, _), *_]:
        with Stopwatch(System("MongoDB"), rests=False) as watch:
            output(tools / "mongodump", source, "--out", directory)
            output(tools / "mongorestore", f"mongodb://127.0.0.1:{port}", directory)
        check_copy(port, documents)
    return watch.rate(documents)


def move_in(source: str, documents: int, nodes: int) -> Sample:
    with cairn(nodes) as ours:
        with Stopwatch(ours) as watch:
            *_, peak_mib = output_and_usage(ours.cluster.binary, "import", source, "--no-follow",
                                            "--address", ours.cluster.nodes[0].address)
        check_copy(ours.port, documents)
    sample = watch.rate(documents)
    sample.maxima["the command's MiB"] = peak_mib
    return sample


def main() -> None:
    options = arguments(__doc__, documents=500_000, nodes=1).parse_args()
    ways = {"Cairn": move_in, "MongoDB": dump_and_restore}
    with Run(options) as run, replica_set(1) as [(port, _)]:
        source = f"mongodb://127.0.0.1:{port}/shop"
        fill(port, options.documents)
        run.compare(Work(f"Copy {options.documents:,} documents", target=0.5), [System(name) for name in ways],
                    lambda system: ways[system.name](source, options.documents, options.nodes))


if __name__ == "__main__":
    main()
