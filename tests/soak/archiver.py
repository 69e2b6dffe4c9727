"""`cairn backup archive` as a service of the soak."""
# SPDX-License-Identifier: Apache-2.0
import calendar
import re
import subprocess
import time
from pathlib import Path

from clients import Client
from cluster import Node

TIME_FORMAT = "%Y-%m-%dT%H:%M:%SZ"


class Address:
    """Stands in for a connection."""

    def __init__(self, node: Node) -> None:
        self.address = node.address

    def close(self) -> None:
        pass


class Archiver(Client):
    """It may end during a fault, and is then started again. Restores to a second judge what it has stored."""
    timed = False

    def __init__(self, binary: Path, place: Path, key_file: Path) -> None:
        super().__init__("archiver", Address, 5)
        self.command = [str(binary), "backup"]
        self.source = ["--from", str(place), "--key-file", str(key_file)]
        self.target = ["--to", *self.source[1:]]
        self.log = place.with_name("archiver.log")
        self.process: subprocess.Popen[bytes] | None = None

    def step(self, node: Address) -> None:
        if self.process is None:
            with self.log.open("ab") as log:
                self.process = subprocess.Popen([*self.command, "archive", *self.target, "--address", node.address],
                                                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        elif self.process.poll() is not None:
            self.process = None
            raise OSError(f"the archiver has ended: {self.log.read_text()[-300:]}")

    def last_second(self) -> int:
        listed = subprocess.run([*self.command, "list", *self.source], capture_output=True, text=True).stdout
        ends = re.findall(r"archived from \S+ to (\S+)", listed)
        return calendar.timegm(time.strptime(ends[-1], TIME_FORMAT)) if ends else 0

    def stop(self) -> None:
        if self.process is not None:
            self.process.kill()
            self.process.wait()
