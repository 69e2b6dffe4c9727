"""A real PostgreSQL on loopback, with locale C, for tests to compare Cairn with.

    with Postgres() as postgres: … postgres.port …      the user is `cairn`, and so is a database
"""
# SPDX-License-Identifier: Apache-2.0
import os
import shutil
import signal
import subprocess
import tempfile
from pathlib import Path
from typing import Sequence

from cluster import free_port, wait_until

# That of Debian 12, whose answers the tests expect; or else that of Debian 13.
BIN = next((path for version in (15, 17) if (path := Path(f"/usr/lib/postgresql/{version}/bin")).exists()),
           Path("/usr/lib/postgresql/15/bin"))
ACCOUNT = "postgres" if os.geteuid() == 0 else None  # PostgreSQL refuses to run as root
# Cairn has these, but whether a PostgreSQL does depends on its minor release. 15.19 and 15.20 each brought one.
SETTINGS_OF_MINOR_RELEASES = ("output_plugin_libraries", "composite_type_mismatch")


class Postgres:
    def __init__(self, settings: Sequence[str] = ("fsync=off",), standby_of: "Postgres | None" = None,
                 programs: Path = BIN, host: str = "127.0.0.1", variables: dict[str, str] | None = None) -> None:
        self.variables = variables or {}  # added to the server's environment
        self.host = host  # another one is that of a Host of network.py
        self.programs = programs  # of another version
        self.port = free_port()
        self.settings = settings
        self.standby_of = standby_of
        self.directory = Path(tempfile.mkdtemp(prefix="cairn-postgres-"))
        self.process: subprocess.Popen[bytes] | None = None

    def tool(self, name: str, *arguments: str) -> subprocess.CompletedProcess[bytes]:
        return subprocess.run([self.programs / name, *arguments], user=ACCOUNT, cwd=self.directory, capture_output=True)

    def address(self) -> list[str]:
        return ["-h", self.host, "-p", str(self.port), "-U", "cairn"]

    def __enter__(self) -> "Postgres":
        try:
            self.start()
        except BaseException:
            self.__exit__()
            raise
        return self

    def start(self) -> None:
        if ACCOUNT:
            shutil.chown(self.directory, ACCOUNT)
        if self.standby_of:
            made = self.tool("pg_basebackup", *self.standby_of.address(), "-D", "data", "-R", "-c", "fast")
        else:
            locale = ["--locale=C", "--lc-ctype=C.UTF-8", "-E", "UTF8"]  # that of a new database of Cairn
            made = self.tool("initdb", "-D", "data", "-U", "cairn", "-A", "trust", *locale, "-N")
        assert made.returncode == 0, made.stderr
        if self.host != "127.0.0.1":
            (self.directory / "data" / "pg_hba.conf").write_text("host all,replication all samenet trust\n")
        self.serve()
        if not self.standby_of:
            self.tool("createdb", *self.address(), "cairn").check_returncode()

    def serve(self) -> None:
        settings = [f"listen_addresses={self.host}", "unix_socket_directories=", "timezone=UTC", *self.settings]
        command = [str(self.programs / "postgres"), "-D", "data", "-p", str(self.port),
                   *(f"--{item}" for item in settings)]
        self.process = subprocess.Popen(command, user=ACCOUNT, cwd=self.directory, stderr=subprocess.DEVNULL,
                                        env=os.environ | self.variables)
        wait_until(lambda: self.tool("pg_isready", *self.address()).returncode == 0, "PostgreSQL is ready")

    def crash(self) -> None:
        """All its processes end at once, without a checkpoint. `serve` recovers it."""
        if self.process is not None:
            self.process.send_signal(signal.SIGQUIT)
            self.process.wait()
            self.process = None

    def require_password(self, user: str, method: str = "scram-sha-256", kind: str = "host") -> None:
        """Takes effect at the next start or reload."""
        rules = self.directory / "data" / "pg_hba.conf"
        rules.write_text(f"{kind} all {user} 127.0.0.1/32 {method}\nhost all {user} all reject\n" + rules.read_text())

    def __exit__(self, *_: object) -> None:
        self.crash()
        shutil.rmtree(self.directory)
