"""How far the archive of backups is behind: idle, at half of the top write rate, and beside a large upload.

The cluster has three nodes, and its schedule archives into a store on loopback that takes 100 ms for each request.
A figure is the longest time from the end of a second until the store has a segment with that second. --seconds is the
length of a turn; the last one goes on until the upload has ended. --file-mib is the size of that upload.
"""
# SPDX-License-Identifier: Apache-2.0
import http.client
import json
import os
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from statistics import median
from typing import Callable, Iterator

from cluster import PATIENT, Cluster, wait_until
from figures import SECONDS, Sample, Work
from rounds import Run, arguments, binary
from servers import Cairn, cairn_of, generate, generator_command, output, scratch

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "tests" / "backup"))
from mock_aws import Answer, Identities, Request, Store  # noqa: E402

REQUEST_SECONDS, LAG_LIMIT_SECONDS = 0.1, 10
SEGMENT_HEADER_BYTES, HLC_COUNTER_BITS = 9, 18
WRITES = ("--read-percent", 0, "--keys", 1_000_000, "--clients", 48, "--pipeline", 16)


def varints(data: bytes) -> Iterator[int]:
    number = shift = 0
    for byte in data:
        number |= (byte & 0x7f) << shift
        shift += 7
        if byte < 0x80:
            yield number
            number = shift = 0


class SlowStore(Store):
    """It neither checks nor keeps the archive's blocks, because it shares the machine with the cluster."""

    def __init__(self, identities: Identities) -> None:
        self.arrivals: dict[int, float] = {}  # by second: when a segment first reached it
        self.last_second = 0
        super().__init__(identities)

    def answer(self, request: Request) -> Answer:
        time.sleep(REQUEST_SECONDS)
        if request.command == "PUT" and "/changes/" in request.path:
            return 200, b"<CopyObjectResult/>" if request.headers["x-amz-copy-source"] else b""
        answer = super().answer(request)
        if request.command == "PUT" and "/archive/" in request.path:
            _, _, end, *_ = varints(request.body[SEGMENT_HEADER_BYTES:SEGMENT_HEADER_BYTES + 30])
            second = (end >> HLC_COUNTER_BITS) // 1000
            self.arrivals |= dict.fromkeys(range((self.last_second or second - 1) + 1, second + 1), time.time())
            self.last_second = max(self.last_second, second)
        return answer

    def lag_during(self, work: Callable[[], dict[str, float]]) -> Sample:
        """`work` returns figures of its own."""
        first = int(time.time()) + 1
        figures = work()
        last = int(time.time()) + 1
        wait_until(lambda: self.last_second >= last, "the archive has caught up")
        lags = [self.arrivals[second] - second for second in range(first, last + 1)]
        return Sample(max(lags), medians={"median s": median(lags), **figures})


def rest(seconds: float) -> dict[str, float]:
    time.sleep(seconds)
    return {}


def write(ours: Cairn, seconds: float, rate: int) -> dict[str, float]:
    report = json.loads(output(*generator_command(ours, seconds, *WRITES, "--rate", rate)))
    return {"writes/s": report["all"]["per_second"]}


def upload(ours: Cairn, mib: int) -> float:
    """In one request, so that the file is committed at once. Returns its MiB each second."""
    began, noise = time.time(), os.urandom((4 << 20) + mib)
    connection = http.client.HTTPConnection("127.0.0.1", ours.port)
    connection.request("PUT", "/files/large", (noise[at:at + (4 << 20)] for at in range(mib // 4)),
                       {"Content-Length": str(mib // 4 * (4 << 20))})
    assert connection.getresponse().status == 200
    return mib / (time.time() - began)


def write_beside_upload(ours: Cairn, seconds: float, rate: int, mib: int) -> dict[str, float]:
    with ThreadPoolExecutor() as pool:
        uploading, rates = pool.submit(upload, ours, mib), [write(ours, seconds, rate)["writes/s"]]
        while not uploading.done():
            rates.append(write(ours, seconds / 4, rate)["writes/s"])
        return {"writes/s": median(rates), "upload MiB/s": uploading.result()}


def one_round(run: Run, directory: Path, seconds: int, mib: int) -> None:
    identities = Identities(directory)
    store = SlowStore(identities)
    keys = identities.issue("bench").variables()
    settings = ("--shards", "1", "--backup-places", store.service.url, *PATIENT)
    with Cluster(binary(), 3, settings, aged=False, variables=lambda: keys) as cluster:
        ours = cairn_of(cluster)
        top = generate(ours, seconds / 3, *WRITES).figure
        run.note(f"The top rate without an archive was {top:,.0f} writes each second.")
        ours.command("bucket", "create", "files")
        ours.command("backup", "schedule", "set", "--to", "s3://vault/bench", "--s3-endpoint", store.service.url,
                     "--every", "24h", "--archive")
        wait_until(lambda: store.names("vault/bench/manifests/") and store.last_second, "the archive has begun")
        rate = int(top / 2)
        for name, work in (("idle", lambda: rest(seconds / 3)),
                           ("at half of the top rate", lambda: write(ours, seconds, rate)),
                           (f"also beside {mib:,} MiB", lambda: write_beside_upload(ours, seconds, rate, mib))):
            run.record(Work(f"The archive's lag, {name}", SECONDS, limit=LAG_LIMIT_SECONDS), ours.name,
                       store.lag_during(work))


def main() -> None:
    options = arguments(__doc__, rounds=1, seconds=20, file_mib=2048).parse_args()
    with Run(options) as run:
        for _ in run.rounds:
            with scratch() as directory:
                one_round(run, directory, options.seconds, options.file_mib)


if __name__ == "__main__":
    main()
