"""Kills and freezes each node in turn while all clients write, and waits until they work again without that node."""
# SPDX-License-Identifier: Apache-2.0
import logging
import signal
import threading
import time
from contextlib import ExitStack
from typing import Iterator

from cluster import wait_until
from deployment import Deployment
from writers import Write, writers_of

STREAK = 20  # of writes that succeed in a row, each with another key
PAUSE_SECONDS = 0.05
SLOW_SECONDS = 0.3  # a write that takes longer counts as part of the outage
WITHOUT_TIMEOUT = {"psycopg2"}  # only a balancer frees these from a frozen node


class Application(threading.Thread):
    def __init__(self, name: str, write: Write) -> None:
        super().__init__(name=name, daemon=True)
        self.write = write
        self.ending = threading.Event()
        self.streak: list[float] = []  # when each write since the last failure began
        self.troubled_until = 0.0
        self.error: Exception | None = None

    def run(self) -> None:
        number = 0
        while not self.ending.wait(PAUSE_SECONDS):
            number += 1
            began = time.monotonic()
            try:
                self.write(number)
            except Exception as error:
                self.error, self.streak, self.troubled_until = error, [], time.monotonic()
                continue
            if time.monotonic() - began > SLOW_SECONDS:
                self.troubled_until = time.monotonic()
            self.streak.append(began)

    def wait_working(self, since: float) -> float:
        """Returns the length of its outage."""
        try:
            wait_until(lambda: sum(began > since for began in self.streak) >= STREAK, f"{self.name} works")
        except AssertionError as failure:
            raise failure from self.error
        return max(self.troubled_until - since, 0)


def outages(to: Deployment) -> Iterator[tuple[str, dict[str, float]]]:
    """For each fault, its kind and the seconds of each client's outage."""
    logging.disable()
    with ExitStack() as stack:
        applications = [Application(name, writer(to, stack)) for name, writer in writers_of(to).items()]
        for application in applications:
            application.start()
            stack.callback(application.ending.set)
        for fault in ("kill", "freeze"):
            for node in to.cluster.nodes:
                for application in applications:
                    application.wait_working(0)
                to.cluster.wait_healthy()
                process, now = node.process, time.monotonic()
                assert process is not None
                if fault == "kill":
                    node.kill()
                else:
                    process.send_signal(signal.SIGSTOP)
                yield fault, {each.name: each.wait_working(now) for each in applications
                              if to.is_balanced or fault == "kill" or each.name not in WITHOUT_TIMEOUT}
                if fault == "kill":
                    node.start()
                else:
                    process.send_signal(signal.SIGCONT)
                to.cluster.wait_healthy()
