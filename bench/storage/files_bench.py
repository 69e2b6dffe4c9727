"""Puts and gets of objects on three nodes, beside SeaweedFS and MinIO.

Cairn and MinIO sync before they answer. SeaweedFS is told to sync its volumes, and keeps its names on one node. MinIO
only erasure-codes (2+1 here) and SeaweedFS only replicates as it writes, so each stands beside the Cairn bucket of the
same redundancy. MinIO is a single process with three drives, so it has no network between its pieces. Each round starts
new systems, so that no put overwrites.
"""
# SPDX-License-Identifier: Apache-2.0
import contextlib
import http.client
import json
from pathlib import Path
from typing import Iterator, Sequence

from cluster import free_port, wait_until
from figures import MIB_PER_SECOND, PER_SECOND, Sample, Work
from objects import BUCKET, GIB, KEY, KIB, MIB, SECRET, cairn_with_bucket, connect, load, send
from rounds import Run, System, arguments
from servers import conda_programs, output, scratch, server


def takes_writes(port: int) -> bool:
    for path, size in ((f"/{BUCKET}", 0), (f"/{BUCKET}/probe", MIB)):
        try:
            with contextlib.closing(connect([port])) as connection:
                send(connection, "PUT", path, size)
        except (OSError, http.client.HTTPException):
            if size:
                return False
    return True


@contextlib.contextmanager
def running(name: str, commands: Sequence[Sequence[object]], variables: dict[str, str], port: int) -> Iterator[System]:
    with contextlib.ExitStack() as stack:
        pids = [stack.enter_context(server(command, variables)).pid for command in commands]
        wait_until(lambda: takes_writes(port), f"{name} takes writes")
        yield System(name, [port], lambda: pids)


def minio(program: Path, directory: Path) -> contextlib.AbstractContextManager[System]:
    """One process with three drives: in a container MinIO does not form a cluster on loopback."""
    port = free_port()
    environment = {"MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_UPDATE": "off", "MINIO_BROWSER": "off",
                   "MINIO_CI_CD": "on", "MINIO_STORAGE_CLASS_STANDARD": "EC:1"}  # CI_CD: allows drives on the root disk
    command = [program, "server", "--certs-dir", directory / "certs", "--address", f"127.0.0.1:{port}",
               *(directory / f"drive-{i}" for i in range(3))]
    return running("MinIO", [command], environment, port)


@contextlib.contextmanager
def seaweedfs(program: Path, directory: Path) -> Iterator[System]:
    def listening(port: int, grpc: int) -> list[str]:
        return ["-ip=127.0.0.1", "-ip.bind=127.0.0.1", f"-port={port}", f"-port.grpc={grpc}"]

    master, master_grpc, filer, filer_grpc, s3 = (free_port() for _ in range(5))
    to_master = f"-master=127.0.0.1:{master}.{master_grpc}"
    keys = directory / "keys.json"
    keys.write_text(json.dumps({"identities": [{"name": KEY, "actions": ["Admin", "Read", "Write", "List"],
                                                "credentials": [{"accessKey": KEY, "secretKey": SECRET}]}]}))
    for name in ("master", "filer", "0", "1", "2"):
        (directory / name).mkdir()
    commands: list[list[object]] = [
        [program, "master", *listening(master, master_grpc), f"-mdir={directory}/master", "-peers=none",
         "-defaultReplication=002", "-volumeSizeLimitMB=1024", "-telemetry=false"],
        *([program, "volume", *listening(free_port(), free_port()), to_master, f"-dir={directory}/{i}", "-max=30"]
          for i in range(3)),
        [program, "filer", *listening(filer, filer_grpc), to_master, f"-defaultStoreDir={directory}/filer"],
        [program, "s3", "-ip.bind=127.0.0.1", f"-port={s3}", f"-port.grpc={free_port()}", "-port.iceberg=0",
         f"-filer=127.0.0.1:{filer}.{filer_grpc}", f"-config={keys}"]]
    with running("SeaweedFS", commands, {}, s3) as system:
        output(program, "shell", to_master, text="fs.configure -locationPrefix=/buckets/ -fsync -apply\n")
        wait_until(lambda: all(takes_writes(s3) for _ in range(10)), "SeaweedFS takes writes again")
        yield system


def one_round(run: Run, systems: Sequence[System], redundancy: str, scale: float) -> None:
    def transfer(system: System) -> Sample:
        watch = load(system, method, size, count, clients)
        return watch.sample(count * (1 if is_small else size / MIB) / watch.seconds, count)

    for name, size, count, clients in (("4 KiB, 64 clients", 4 * KIB, max(64, int(20000 * scale)), 64),
                                       ("4 MiB, 8 clients", 4 * MIB, max(8, int(256 * scale)), 8),
                                       (f"{int(1024 * scale):,} MiB, 1 client", int(GIB * scale), 2, 1)):
        is_small = size == 4 * KIB
        for method in ("PUT", "GET"):
            run.take_turns(Work(f"{method.capitalize()} of {name}, {redundancy}",
                                PER_SECOND if is_small else MIB_PER_SECOND, 2 if is_small else 1), systems, transfer,
                           repeatable=method == "GET")


def main() -> None:
    parser = arguments(__doc__)
    parser.add_argument("--peers", type=Path, help="holds `minio` and `weed`; by default they come from conda-forge")
    parser.add_argument("--scale", type=float, default=1.0, help="multiplies all sizes and counts")
    options = parser.parse_args()
    with Run(options) as run:
        programs = options.peers or conda_programs("object-stores", "minio-server", "seaweedfs")
        for redundancy, program, start in (("replicas 3", "weed", seaweedfs), ("erasure 2+1", "minio", minio)):
            for _ in run.rounds:
                with (cairn_with_bucket(redundancy) as ours, scratch() as directory,
                      start(programs / program, directory) as theirs):
                    one_round(run, [ours, theirs], redundancy, options.scale)


if __name__ == "__main__":
    main()
