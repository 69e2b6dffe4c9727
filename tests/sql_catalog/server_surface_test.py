#!/usr/bin/python3
"""The system relations, settings and server functions are as in PostgreSQL, or server_surface.txt says why not."""
# SPDX-License-Identifier: Apache-2.0
# test-sanitizer: no, as it would take a minute or more
import sys
from fnmatch import fnmatchcase
from pathlib import Path

from cluster import Cluster
from postgres import SETTINGS_OF_MINOR_RELEASES
from recording import RecordedPostgres
from server_surface import Server, compare_functions, compare_relations, compare_settings

HERE = Path(__file__).parent
# The answers to these have counts, times, positions or places of one run of PostgreSQL.
VARYING = (r"pg_stat(io)?_|pg_locks|pg_settings|SELECT name, setting, unit|"
           r"SHOW (port|data_directory|\w+_file)$|inet_|_time\b|_size\b|_lsn\"\(\)"
           r"|pg_(backend_pid|control_system|cursor|lock_status|logical_emit|ls_|prepared_statement|show_all_"
           r"|get_\w+mem|timezone_|available_ext)")


def read_explanations():
    lines = [line.split() for line in (HERE / "server_surface.txt").read_text().splitlines() if line.startswith(" ")]
    return {(words[0], pattern) for words in lines for pattern in words[1:]}


def explanations_for(postgres):
    """A difference in a setting can't be seen beside a minor release that lacks the setting."""
    lacking = [name for name in SETTINGS_OF_MINOR_RELEASES if postgres.ask(f"SHOW {name}").sqlstate == "42704"]
    return {(kind, pattern) for kind, pattern in read_explanations() if pattern.split(".")[0] not in lacking}


def check(explanations, differences):
    used, unexplained = set(), []
    for kind, name, seen in differences:
        fitting = {(listed, pattern) for listed, pattern in explanations
                   if listed.replace("varies", "value") == kind and fnmatchcase(name, pattern)}
        used |= fitting
        if not fitting:
            unexplained.append(f"{kind} {name}: {seen}")
    stale = [f"no longer so: {kind} {pattern}" for kind, pattern in sorted(explanations - used) if kind != "varies"]
    assert not unexplained + stale, "\n" + "\n".join(unexplained + stale)


def main():
    # It makes roles, and compares lists of sessions and databases, so the cluster is its own.
    settings = ["fsync=off", "wal_level=logical", "autovacuum=off"]
    with Cluster(sys.argv[1]) as cluster, RecordedPostgres(settings, varying=VARYING) as postgres:
        servers = Server(cluster.port), Server(postgres.port)
        for statement in (HERE / "server_surface.sql").read_text().split(";\n")[:-1]:
            for server in servers:
                server.rows(statement)
        check(explanations_for(servers[1]),
              [*compare_relations(*servers), *compare_settings(*servers), *compare_functions(*servers)])


if __name__ == "__main__":
    main()
