#!/usr/bin/python3
"""Roles grant, revoke, change owners and use objects at random, also under savepoints, and get PostgreSQL's answers.

Usage: random_grants_test.py CAIRN [FIRST_SEED SEEDS NODES]. A seed makes a script (interleaving.py) while it runs on
PostgreSQL, and Cairn then runs that script: for an even seed in a cluster with users, else in one without. A
difference is printed as a short script.

Session 1 does the work. Session 2 asks what each role may do, so it also shows that nothing uncommitted is seen.
The script leaves out what differs as docs/reference/users.md says.
"""
# SPDX-License-Identifier: Apache-2.0
# test-seed: SEED 10 1
import os
import random
import re
import sys
from collections import Counter

from psycopg2.extensions import TRANSACTION_STATUS_IDLE, TRANSACTION_STATUS_INERROR

from cluster import Cluster, by_tier
from interleaving import Sessions, Step
from oracle import Answer, ask, connect, report
from recording import Handle, RecordedPostgres, recorded_whole

STATEMENTS_PER_SEED = 250
SHRINK_RUNS = 60
# Cairn accepts a circle of grant options, and only warns a role that has no privilege on a column but one on its table.
ONLY_POSTGRES_REFUSES = "granted back to your own grantor|permission denied for column"
ROLES = ["ann", "bob", "cy", "team", "staff"]  # a role joins only later ones, as a cycle has another SQLSTATE
TABLES = ["a", "b", "closed.c", "closed.listed"]
RELATIONS = [*TABLES, "v"]
ON_TABLE = ["SELECT", "INSERT", "UPDATE", "DELETE", "TRUNCATE"]
SETUP = [
    "CREATE SCHEMA closed", "GRANT CREATE ON SCHEMA work TO PUBLIC",
    *(f"CREATE TABLE {table} (n int, m int)" for table in TABLES),
    "CREATE VIEW v AS TABLE a", "CREATE SEQUENCE s", "CREATE FUNCTION f() RETURNS int RETURN 1",
    "ALTER TABLE b OWNER TO bob", "ALTER TABLE closed.c OWNER TO team"]
CLEAN_UP = ["RESET ROLE", "DROP SCHEMA IF EXISTS closed CASCADE",
            f"REVOKE {', '.join(ROLES)} FROM {', '.join(ROLES)}",
            f"REVOKE CREATE ON DATABASE cairn FROM {', '.join(ROLES)}"]
EACH_ROLE = f"unnest('{{{','.join(ROLES)}}}'::name[]) r"
OBJECTS = "pg_class c WHERE relnamespace IN (current_schema::regnamespace, 'closed'::regnamespace)"
QUESTIONS = [
    f"SELECT r, relname, p FROM {EACH_ROLE}, unnest('{{{','.join(ON_TABLE)},SELECT WITH GRANT OPTION}}'::text[]) p, "
    f"{OBJECTS} AND relkind IN ('r', 'v') AND has_table_privilege(r, c.oid, p)",
    f"SELECT r, relname, p FROM {EACH_ROLE}, unnest('{{SELECT,INSERT,UPDATE}}'::text[]) p, "
    f"{OBJECTS} AND CASE WHEN relkind = 'r' THEN has_column_privilege(r, c.oid, 'n', p) END",
    "SELECT r, has_schema_privilege(r, 'closed', 'USAGE'), has_schema_privilege(r, 'closed', 'CREATE'), "
    "has_function_privilege(r, 'f()', 'EXECUTE'), has_sequence_privilege(r, 's', 'USAGE'), "
    f"has_database_privilege(r, 'cairn', 'CREATE') FROM {EACH_ROLE}",
    f"SELECT r, g, pg_has_role(r, g, 'MEMBER'), pg_has_role(r, g, 'USAGE') FROM {EACH_ROLE}, {EACH_ROLE[:-1]}g",
    f"SELECT relname, pg_get_userbyid(relowner) FROM {OBJECTS}",
    # Nothing is stored for a superuser that owns an object, so its own item always shows all privileges.
    # Any owner has all grant options, but PostgreSQL marks those that it had before it became the owner.
    "SELECT relname, CASE WHEN item LIKE owner || '=%' THEN replace(item, '*', '') ELSE item END "
    "FROM (SELECT relname, pg_get_userbyid(relowner) AS owner, unnest(coalesce(relacl, "
    f"acldefault(CASE relkind WHEN 'S' THEN 's' ELSE 'r' END::\"char\", relowner)))::text item FROM {OBJECTS}) acl "
    "WHERE item NOT LIKE 'cairn=%'"]


class GrantSessions(Sessions):
    """Roles outlast a script, so their memberships and their grants on the database are taken back."""

    def __exit__(self, *error):
        self.end_transactions()
        for sql in CLEAN_UP:
            self.observe(sql)
        super().__exit__(*error)


class Author:
    """Chooses each statement by the state that PostgreSQL is in."""

    def __init__(self, seed, postgres):
        self.random, self.postgres = random.Random(seed), postgres
        self.steps, self.answers, self.savepoints = [], [], 0

    def pick(self, *choices):
        return self.random.choice(choices)

    def maybe(self, chance, text):
        return text if self.random.random() < chance else ""

    def some(self, choices):
        return ", ".join(self.random.sample(choices, self.pick(1, 1, 2)))

    def add(self, session, sql):
        answer = self.postgres.run(session, sql)
        if sql.startswith(("GRANT", "REVOKE")) and re.search(ONLY_POSTGRES_REFUSES, answer.message):
            sql, answer = "SELECT 1 / 0", Answer("22012")
        self.steps.append(Step(session, sql))
        self.answers.append(answer)
        return answer

    def is_superuser(self):
        return self.postgres.run(1, "SELECT current_user").rows == [("cairn",)]

    def privileges(self, words, on, options=True):
        grantees = self.some([*ROLES, "PUBLIC"])
        option = options and "PUBLIC" not in grantees
        if self.random.random() < 0.6:
            return f"GRANT {words} ON {on} TO {grantees}{self.maybe(0.3 * option, ' WITH GRANT OPTION')}"
        return (f"REVOKE {self.maybe(0.15 * option, 'GRANT OPTION FOR ')}{words} ON {on} FROM {grantees}"
                f"{self.maybe(0.6, ' CASCADE')}")

    def on_relation(self):
        words, relation = self.pick("ALL", *[self.some(ON_TABLE)] * 3), self.pick(*RELATIONS)
        return self.privileges(words, relation)

    def on_columns(self):
        table = self.pick(*TABLES[1:])  # on `a` they would not count for the view's owner
        owns = f"SELECT pg_has_role(relowner, 'USAGE')::text FROM pg_class WHERE relname = '{table.split('.')[-1]}'"
        if self.postgres.run(1, owns).rows != [("true",)]:  # in PostgreSQL they would outlast their grant option
            return self.on_relation()
        return self.privileges(f"{self.pick('SELECT', 'INSERT', 'UPDATE')} ({self.some(['n', 'm'])})", table, False)

    def on_other(self):
        return self.pick(
            self.privileges(self.pick("USAGE", "USAGE", "CREATE", "ALL"), "SCHEMA closed"),
            self.privileges(self.pick("USAGE", "SELECT", "ALL"), "SEQUENCE s"),
            self.privileges("EXECUTE", "FUNCTION f"))

    def as_superuser(self):
        if not self.is_superuser():
            return self.pick("RESET ROLE", self.use())
        member, group = sorted(self.random.sample(ROLES, 2), key=ROLES.index)
        return self.pick(*[f"GRANT {group} TO {member}", f"REVOKE {group} FROM {member}"] * 3,
                         f"GRANT CREATE ON DATABASE cairn TO {member}",
                         f"REVOKE CREATE ON DATABASE cairn FROM {member}",
                         f"REVOKE {self.some(ON_TABLE)} ON ALL TABLES IN SCHEMA closed FROM {group} CASCADE")

    def change_owner(self):
        if self.random.random() < 0.2:
            return f"ALTER TABLE closed.c OWNER TO {self.pick(*ROLES)}"
        owner = self.pick(*ROLES, "cairn")
        target = self.pick("TABLE a", "TABLE b", "VIEW v", "SEQUENCE s", "FUNCTION f")
        owns = self.postgres.run(1, "SELECT pg_get_userbyid(proowner) FROM pg_proc WHERE oid = 'f'::regproc").rows
        if target == "FUNCTION f" and owns == [(owner,)]:  # which PostgreSQL allows to everybody
            target = "TABLE a"
        return f"ALTER {target} OWNER TO {owner}"

    def use(self):
        table, column = self.pick(*TABLES), self.pick("n", "m")
        returning = self.pick("", " RETURNING 1", " RETURNING n", " RETURNING *")
        return self.pick(
            f"SELECT {self.pick('*', column, 'count(*)')} FROM {self.pick(*RELATIONS)}",
            f"INSERT INTO {table} ({column}) VALUES (1){returning}", f"INSERT INTO v VALUES (2, 2){returning}",
            f"UPDATE {table} SET {column} = {self.pick('3', 'n')}{returning}",
            f"DELETE FROM {table}{self.pick('', ' WHERE m = 1')}", f"TRUNCATE {table}",
            self.pick("SELECT nextval('s') > 0", "SELECT f()", f"COMMENT ON TABLE {table} IS 'mine'"))

    def set_role(self):
        return f"SET ROLE {self.pick(*ROLES, 'NONE')}"

    def control(self, status):
        if status == TRANSACTION_STATUS_IDLE:
            self.savepoints = 0
            return "BEGIN"
        failed = status == TRANSACTION_STATUS_INERROR
        if self.savepoints and self.random.random() < (0.8 if failed else 0.4):
            self.savepoints = self.random.randint(1, self.savepoints)
            if failed or self.random.random() < 0.75:
                return f"ROLLBACK TO point{self.savepoints}"
            self.savepoints -= 1
            return f"RELEASE point{self.savepoints + 1}"
        if failed or self.random.random() < 0.45:
            return self.pick("COMMIT", "COMMIT", "ROLLBACK")
        self.savepoints += 1
        return f"SAVEPOINT point{self.savepoints}"

    def write(self):
        for sql in SETUP:
            assert self.add(1, sql).sqlstate is None, sql
        choices = {self.on_relation: 22, self.on_columns: 5, self.on_other: 10, self.as_superuser: 12,
                   self.change_owner: 4, self.use: 30, self.set_role: 12}
        while len(self.steps) < STATEMENTS_PER_SEED:
            status = self.postgres.connections[1].get_transaction_status()
            if status == TRANSACTION_STATUS_INERROR or self.random.random() < 0.15:
                self.add(1, self.control(status))
            elif self.random.random() < 0.15:
                self.add(1 if self.random.random() < 0.5 and self.is_superuser() else 2, self.pick(*QUESTIONS))
            else:
                self.add(1, self.random.choices(list(choices), list(choices.values()))[0]())
        self.add(1, "COMMIT")
        for question in QUESTIONS:
            self.add(2, question)
        return self.steps, self.answers


def first_difference(ports, steps, expected):
    with GrantSessions(ports, "work", False) as cairn:
        for position, (step, wanted) in enumerate(zip(steps, expected)):
            if (answer := cairn.run(step.session, step.sql)) != wanted:
                return position, wanted, answer
    return None


def shrink(postgres_port, ports, steps, wanted, answer):
    """Drops steps for as long as the last one differs in the same way."""
    runs, size = 0, len(steps) // 4
    while size and runs < SHRINK_RUNS:
        for end in range(len(steps) - 1, len(SETUP), -size):
            fewer, runs = steps[:max(end - size, len(SETUP))] + steps[end:], runs + 1
            if runs >= SHRINK_RUNS or end >= len(steps):
                continue
            with GrantSessions([postgres_port], "work", True) as postgres:
                expected = [postgres.run(step.session, step.sql) for step in fewer]
            found = expected[-1].sqlstate == wanted.sqlstate and first_difference(ports, fewer, expected)
            if found and found[0] == len(fewer) - 1 and found[2].sqlstate == answer.sqlstate:
                steps, (_, wanted, answer) = fewer, found
        size //= 2
    return steps, wanted, answer


@recorded_whole
def write_script(postgres_port, seed):
    with GrantSessions([postgres_port], "work", True) as postgres:
        return Author(seed, postgres).write()


def compare_seed(seed, postgres_port, ports, counts):
    steps, answers = write_script(postgres_port, seed)
    found = first_difference(ports, steps, answers)
    if not found:
        for step, answer in zip(steps, answers):
            counts.update(["statements", step.sql.split()[0], answer.sqlstate or "succeeded"])
        return False
    steps, (_, wanted, answer) = steps[:found[0] + 1], found
    if not isinstance(postgres_port, Handle):  # a recording has no answers to other scripts
        steps, wanted, answer = shrink(postgres_port, ports, steps, wanted, answer)
    common = Counter(wanted.rows) & Counter(answer.rows)
    for one in wanted, answer:
        one.rows, one.columns = list((Counter(one.rows) - common).elements()), []
    report("\n".join([f"== seed {seed}", *map(str, steps[len(SETUP):])]), wanted, answer)
    return True


def compare_seeds(binary, first, seed_count, nodes):
    seeds, counts, differences = range(first, first + seed_count), Counter(), 0
    os.environ["PGPASSWORD"] = "a password"
    with RecordedPostgres(["fsync=off", "jit=off"]) as postgres, Cluster(binary, nodes) as cluster:
        for port in postgres.port, cluster.port:
            for role in ROLES:
                assert ask(connect(port), f"CREATE ROLE {role} {'NOINHERIT' * (role == 'cy')}").sqlstate is None
        # Memberships reach other nodes a moment later, so all sessions are on one node.
        differences += sum(compare_seed(seed, postgres.port, [cluster.port], counts) for seed in seeds if seed % 2)
        assert ask(connect(cluster.port), "CREATE USER cairn SUPERUSER PASSWORD 'a password'").sqlstate is None
        differences += sum(compare_seed(seed, postgres.port, [cluster.port], counts) for seed in seeds if not seed % 2)
    print(f"{differences} of {len(seeds)} seeds differ; in the others:", dict(counts))
    assert differences == 0
    assert counts["succeeded"] > 0.6 * counts["statements"] and counts["42501"] > 0.05 * counts["statements"]
    assert all(counts[kind] for kind in ("GRANT", "REVOKE", "ALTER", "SET", "SAVEPOINT", "ROLLBACK", "COMMIT"))


if __name__ == "__main__":
    compare_seeds(sys.argv[1], *(map(int, sys.argv[2:]) if sys.argv[2:] else (1, by_tier(4, 400), 1)))
