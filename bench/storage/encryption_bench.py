"""Keys and files with encryption at rest, beside the same without.

Each round starts two clusters of three nodes. Their caches are small, so that reads go to the engine's files.
--seconds is the length of a turn.
"""
# SPDX-License-Identifier: Apache-2.0
import http.client
import os
import time
from concurrent.futures import ThreadPoolExecutor

from cluster import PATIENT
from figures import MIB_PER_SECOND, Sample, Work
from rounds import Run, Stopwatch, arguments
from servers import Cairn, cairn, generate, scratch

SETTINGS = ("--shards", "1", "--memory", "64MiB", *PATIENT)
TARGET = 0.9
LARGE = ("--keys", 200_000, "--value-size", 1000)
KEY_LOADS = {"Small `SET`s": (0,), "`SET`s of 1 kB": (0, *LARGE), "`GET`s of 1 kB": (100, *LARGE)}
FILE_LOADS = {"Files of 8 MiB put": "PUT", "The same got": "GET"}


def files(ours: Cairn, seconds: int, method: str) -> Sample:
    """Four clients go round eight files of 8 MiB each."""
    content = os.urandom(8 << 20) if method == "PUT" else None

    def client(number: int) -> int:
        node, count = ours.cluster.nodes[number % 3], 0
        connection = http.client.HTTPConnection(node.host, node.port)
        while count < 8 or time.monotonic() < end:
            connection.request(method, f"/files/{number}-{count % 8}", content)
            response = connection.getresponse()
            answer = response.read()
            assert response.status == 200, answer
            count += 1
        return count

    ours.cluster.nodes[0].http("PUT", "/files")
    with Stopwatch(ours) as watch, ThreadPoolExecutor(4) as pool:
        end = time.monotonic() + seconds
        count = sum(pool.map(client, range(4)))
    return watch.sample(8 * count / watch.seconds, count)


def main() -> None:
    options = arguments(__doc__, seconds=5).parse_args()
    with Run(options) as run, scratch() as directory:
        (key := directory / "key").touch(0o600)
        key.write_text(os.urandom(32).hex() + "\n")
        for _ in run.rounds:
            with cairn(3, [*SETTINGS, "--encryption-key-file", str(key)]) as ours, cairn(3, SETTINGS, "plain") as plain:
                for name, words in KEY_LOADS.items():
                    run.take_turns(Work(name, target=TARGET), [ours, plain], lambda system: generate(
                        system, options.seconds, "--clients", 48, "--pipeline", 16, "--read-percent", *words))
                for name, method in FILE_LOADS.items():
                    run.take_turns(Work(name, MIB_PER_SECOND, TARGET), [ours, plain],
                                   lambda system: files(system, options.seconds, method))


if __name__ == "__main__":
    main()
