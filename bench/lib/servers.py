"""Starts Cairn and the programs of its peers, and runs Cairn's load generator."""
# SPDX-License-Identifier: Apache-2.0
import json
import os
import shutil
import subprocess
import tempfile
from contextlib import AbstractContextManager, ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any, Iterator, Mapping, Sequence

from cluster import Cluster
from conda import conda_environment
from figures import Sample
from rounds import Failed, Stopwatch, System, binary
from slow_disk import SlowDisks

PERIOD_US = 10_000  # of a control group's quota
QUOTA_US_MIN = 1000  # the kernel's; a smaller share gets a longer period
WEIGHT = 20  # of a control group, in usual processes


def output(*command: object, text: str = "", may_fail: bool = False, **options: Any) -> str:
    """Runs a command with `text` as its input. If it fails, so does the run."""
    words = [str(word) for word in command]
    try:
        done = subprocess.run(words, input=text, capture_output=True, text=True, **options)
    except FileNotFoundError:
        raise Failed(f"{words[0]} is not installed") from None
    if done.returncode != 0 and not may_fail:
        raise Failed(f"{' '.join(words)[:300]} ended with {done.returncode}:\n{(done.stdout + done.stderr)[-3000:]}")
    return str(done.stdout)


def output_and_usage(*command: object, **options: Any) -> tuple[str, float, float]:
    """Also the command's CPU seconds and its peak of memory in MiB."""
    with tempfile.NamedTemporaryFile("r") as usage:
        printed = output("time", "-q", "-f", "%U %S %M", "-o", usage.name, *command, **options)
        user, system, kib = map(float, usage.read().split())
    return printed, user + system, kib / 1024


@contextmanager
def scratch() -> Iterator[Path]:
    with tempfile.TemporaryDirectory(prefix="cairn-bench-") as directory:
        yield Path(directory)


@contextmanager
def server(command: Sequence[object], variables: Mapping[str, str] | None = None,
           log: Path = Path(os.devnull)) -> Iterator[subprocess.Popen[bytes]]:
    if shutil.which(str(command[0])) is None:
        raise Failed(f"{command[0]} is not installed")
    with log.open("ab") as file, subprocess.Popen(list(map(str, command)), env={**os.environ, **(variables or {})},
                                                  stdin=subprocess.DEVNULL, stdout=file, stderr=file) as process:
        try:
            yield process
        finally:
            process.kill()


@contextmanager
def capped_group(name: str, percent: int, of_threads: bool) -> Iterator[Path]:
    """A control group that gets so much of a core, before other programs get theirs.

    Yields the file that takes its members. That needs root."""
    is_version_1 = Path("/sys/fs/cgroup/cpu").is_dir()
    root = Path("/sys/fs/cgroup/cpu" if is_version_1 else "/sys/fs/cgroup")
    group, quota_us = root / f"cairn-bench-{name}", max(PERIOD_US * percent // 100, QUOTA_US_MIN)
    period_us = quota_us * 100 // percent
    members = "cgroup.procs" if not of_threads else "tasks" if is_version_1 else "cgroup.threads"
    group.mkdir()
    try:
        if is_version_1:
            (group / "cpu.cfs_period_us").write_text(str(period_us))
            (group / "cpu.cfs_quota_us").write_text(str(quota_us))
            (group / "cpu.shares").write_text(str(1024 * WEIGHT))
        else:
            if of_threads:
                (group / "cgroup.type").write_text("threaded")
            (group / "cpu.max").write_text(f"{quota_us} {period_us}")
            (group / "cpu.weight").write_text(str(100 * WEIGHT))
        yield group / members
    finally:
        for member in (group / members).read_text().split():
            with suppress(ProcessLookupError):  # it has ended
                (root / members).write_text(member)
        group.rmdir()


@contextmanager
def confined(pid: int, percent: int) -> Iterator[None]:
    """The process gets so much of a core and no more."""
    with capped_group(str(pid), percent, of_threads=False) as members:
        members.write_text(str(pid))
        yield


def favoured() -> AbstractContextManager[None]:
    """The benchmark, and the load generators that it starts, get the cores before other programs do."""
    return confined(os.getpid(), 100 * len(os.sched_getaffinity(0)))


@contextmanager
def threads_confined(pid: int, percent: int) -> Iterator[None]:
    """Each thread gets so much of a core, so a small machine stands in for one with many slow cores.

    A thread that starts later shares the quota of the one that starts it."""
    if (root := Path("/sys/fs/cgroup/cgroup.procs")).exists():
        root.write_text(str(pid))  # in version 2, threads may go only to groups right below that of their process
    with ExitStack() as stack:
        for thread in os.listdir(f"/proc/{pid}/task"):
            members = stack.enter_context(capped_group(thread, percent, of_threads=True))
            with suppress(ProcessLookupError):  # it has ended
                members.write_text(thread)
        yield


def conda_programs(name: str, *packages: str) -> Path:
    """The `bin` folder of an environment with peers that Debian lacks. Tests share these environments."""
    return conda_environment(name, *packages) / "bin"


def program_beside_cairn(name: str) -> Path:
    program = binary().with_name(name)
    if not program.exists():
        raise Failed(f"{program} does not exist: build the target {name} there")
    return program


@dataclass
class Cairn(System):
    cluster: Cluster = field(kw_only=True)

    def command(self, *words: object) -> str:
        return output(self.cluster.binary, *words, "--address", self.cluster.nodes[0].address)

    def is_balanced(self) -> bool:
        """Nothing moves, and the balancer plans nothing."""
        plan = json.loads(self.command("rebalance", "--explain", "--json"))
        return not (plan["moving"] or plan["leaderless"] or plan["changes"])


def cairn_of(cluster: Cluster, name: str = "Cairn") -> Cairn:
    return Cairn(name, [node.port for node in cluster.nodes],
                 lambda: [node.process.pid for node in cluster.nodes if node.process], cluster=cluster,
                 hosts={node.port: node.host for node in cluster.nodes})


@contextmanager
def cairn(nodes: int = 3, settings: Sequence[str] = (), name: str = "Cairn",
          disks: SlowDisks | None = None) -> Iterator[Cairn]:
    """A new cluster, with default settings but for those given."""
    with Cluster(binary(), nodes, settings, aged=False, variables=disks.new if disks else dict) as cluster:
        yield replace(cairn_of(cluster, name), disks=disks)


def generator_sample(watch: Stopwatch, report: Mapping[str, Any]) -> Sample:
    """From the JSON of `cairn bench` or of etcdload."""
    if report["errors"] != 0:
        raise Failed(f"{report['errors']:,} requests failed; the first: {report['first_error']}")
    sample = watch.sample(report["all"]["per_second"], report["all"]["count"])
    sample.medians = {"p50 ms": report["all"]["p50_us"] / 1000, "p99 ms": report["all"]["p99_us"] / 1000}
    return sample


def generator_command(system: System, seconds: float, *options: object) -> list[object]:
    return [binary(), "bench", "--address", system.addresses, "--duration", f"{round(1000 * seconds)}ms", "--json",
            "--quiet", *options]


def generate(system: System, seconds: float, *options: object, rests: bool = True) -> Sample:
    """Runs `cairn bench` against all addresses of a system that speaks Redis's protocol."""
    with Stopwatch(system, rests) as watch:
        report = output(*generator_command(system, seconds, *options))
    return generator_sample(watch, json.loads(report))
