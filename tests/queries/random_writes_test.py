#!/usr/bin/python3
"""Three sessions change rows and definitions at random, and get PostgreSQL's answers, waits and tables.

Usage: random_writes_test.py CAIRN [FIRST_SEED SEEDS NODES]. A seed makes a script (interleaving.py) while it runs on
PostgreSQL, and Cairn then runs that script. A difference is printed as a short case for interleavings/.

Some outcomes depend on the order of rows or on a race, and a few differ as the SQL reference says. Author withdraws
such a statement: it fails on PostgreSQL, by itself or by a cancel, and the script gets a plain error in its place.
"""
# SPDX-License-Identifier: Apache-2.0
import re
import subprocess
import sys
from collections import Counter
from dataclasses import dataclass, field

from psycopg2.extensions import TRANSACTION_STATUS_IDLE, TRANSACTION_STATUS_INERROR

from cluster import Cluster, by_tier, is_sanitized
from interleaving import WAITS, Sessions, Step
from oracle import Answer, ask, connect, report
from postgres import Postgres
from writes import ROLES, Statement, Writes

STATEMENTS_PER_SEED = 250
SHRINK_RUNS = 150
WRITERS = [1, 2, 3]
CHANGES = ["INSERT", "UPDATE", "DELETE", "MERGE", "upsert", "COPY"]
ALWAYS_ALTERS = r"REPLACE TRIGGER|ADD CONSTRAINT low |x TYPE|CREATE POLICY"  # so both servers wait for a writer
CONTENTS = " UNION ALL ".join(f"SELECT '{name}', id, {name}::text FROM {name}" for name in "abcd")
EFFECTS = "WITH old AS (DELETE FROM log RETURNING entry) TABLE old UNION ALL SELECT total::text FROM total"


class EndOfScript(Exception):
    """What follows the first `length` steps is not defined."""

    def __init__(self, length):
        self.length = length


@dataclass
class Transaction:
    repeatable: bool = False
    savepoint: bool = False
    alone: bool = False  # it holds more locks in Cairn than in PostgreSQL, so other sessions only end theirs
    has_locks: bool = False
    frees_keys: bool = False
    reuses_keys: bool = False
    used: set = field(default_factory=set)  # the names of tables
    updated: set = field(default_factory=set)  # those in which it has surely locked rows
    deleted: set = field(default_factory=set)  # keys, each after the name of its table


@dataclass
class Waiter:
    statement: Statement
    position: int  # of its step
    blockers: set
    meets_reused_keys: bool = False
    contested: bool = False  # other statements have run meanwhile


@dataclass
class Script:
    steps: list = field(default_factory=list)
    answers: list = field(default_factory=list)
    kinds: list = field(default_factory=list)  # of the random statement that a step ends, or ""

    def add(self, step, answer, kind=""):
        self.steps.append(step)
        self.answers.append(answer)
        self.kinds.append(kind)

    def remove(self, positions):
        for position in sorted(positions, reverse=True):
            del self.steps[position], self.answers[position], self.kinds[position]


class Author:
    """Chooses each step by what PostgreSQL has answered so far."""

    def __init__(self, seed, postgres):
        self.writes, self.postgres, self.script = Writes(seed), postgres, Script()
        self.transactions, self.waiters, self.roles = {}, {}, set()

    def status(self, session):
        return self.postgres.connections[session].get_transaction_status()

    def plain(self, session, sql):
        answer = self.postgres.take(Step(session, sql))
        assert answer != WAITS, sql
        self.script.add(Step(session, sql), answer)
        return answer

    # ---- what is defined ----

    def transaction(self, session):
        return self.transactions.get(session, Transaction())

    def others_with_locks(self, session):
        return [other for other in self.transactions if other != session and self.transactions[other].has_locks]

    def is_committed(self, table, column, value):
        return self.postgres.observe(f"SELECT 1 FROM {self.postgres.schema}.{table.name} WHERE {column} = {value}")

    def may_run(self, session, statement):
        if self.waiters and statement.sql.endswith("FOR SHARE"):  # only in PostgreSQL would it pass them
            return False
        if session in self.roles and statement.kind == "upsert" and " WHERE " in statement.sql:
            return False  # Cairn checks the policies before it shows a row to that condition
        # REPEATABLE READ can't take a key that was freed since its snapshot.
        transaction = self.transaction(session)
        return not (transaction.repeatable and statement.keys) or (
            not transaction.alone and all(self.is_committed(statement.table, *key) for key in statement.keys))

    def has_one_outcome(self, session, statement, answer, waited):
        if answer.sqlstate is None:
            return True
        if "already moved to another partition" in answer.message:  # Cairn starts again
            return False
        if not waited and self.others_with_locks(session):  # PostgreSQL checks a row before it waits for its lock
            return False
        if answer.sqlstate == "23503" and self.others_with_locks(session):  # Cairn waits for one that adds the parent
            return False
        if (waited or answer.sqlstate == "40001") and any(column == "u" for column, _ in statement.keys):
            return False  # Cairn neither waits for an update that keeps the key, nor conflicts with it
        errors = statement.errors | ({"42501"} if session in self.roles else set())
        if self.transaction(session).repeatable:
            if answer.sqlstate != "40001":  # PostgreSQL checks a row before it meets the conflict
                return False
            if "23503" in errors:  # Cairn accepts a parent that has replaced the snapshot's
                return False
            errors |= {"40001"}
        return statement.one_row or (errors <= {answer.sqlstate} and not waited)

    def may_wait(self, session, statement, blockers):
        if statement.kind == "DDL":
            return not statement.table.partitioned and all(  # whose partitions Cairn locks one by one
                statement.table.name in self.transaction(other).updated for other in blockers)
        if self.transaction(session).repeatable and statement.keys:
            return False
        children = {child.name for child in self.writes.children(statement.table)} if statement.table else set()
        if re.search("FOR UPDATE|, u = ", statement.sql) and any(
                children & self.transaction(other).used for other in blockers):
            return False  # a second update of a child locks its parent only in PostgreSQL
        parents = {table.name for table in self.writes.tables if statement.table in self.writes.children(table)}
        if statement.kind in ("UPDATE", "MERGE", "upsert") and statement.table.name in self.transaction(session).used \
                and any(parents & self.transaction(other).used for other in blockers):
            return False  # the same, if the parent is locked first
        if statement.kind != "upsert" and not any(self.transaction(other).frees_keys for other in blockers) and any(
                key[0] == "u" and self.is_committed(statement.table, *key) for key in statement.keys):
            return False  # Cairn reports a duplicate without waiting for an update that keeps the key
        deleted = set().union(*(self.transaction(other).deleted for other in blockers))
        if statement.kind == "upsert" and "DO NOTHING" in statement.sql and any(
                (statement.table.name, *key) not in deleted and self.is_committed(statement.table, *key)
                for key in statement.keys):  # Cairn does not wait for an update that keeps the key
            return False
        # Waiters that wake together race, and so do those of one row.
        return all(statement.locks_only not in (None, other.statement.locks_only) and not blockers & other.blockers
                   for other in self.waiters.values())

    def note_locks(self, session, statement, answer):
        transaction = self.transaction(session)
        transaction.has_locks = True
        transaction.used |= {statement.table.name} if statement.table else set()
        transaction.frees_keys |= statement.frees_keys
        transaction.reuses_keys |= transaction.frees_keys and bool(statement.keys)
        if statement.kind == "UPDATE" and answer.sqlstate is None and not answer.tag.endswith(" 0"):
            transaction.updated.add(statement.table.name)
        if "CONFLICT DO NOTHING" in statement.sql and "EXCLUDE" in statement.table.unique:
            transaction.alone = True  # Cairn has locked the primary key of a row that it then left out
        if answer.sqlstate is None and statement.seeks is not None:
            if answer.tag.endswith(" 0"):
                transaction.alone = True  # Cairn has locked the absent key
            elif statement.kind == "DELETE":
                transaction.deleted.add((statement.table.name, "id", statement.seeks))

    def is_deadlocked(self, session, blockers):
        for _ in WRITERS:
            blockers = blockers.union(*(self.waiters[other].blockers for other in blockers if other in self.waiters))
        return session in blockers

    # ---- running ----

    def withdraw(self, session, statement):
        if session in self.transactions:
            sql = "ROLLBACK" if statement.sql == "COMMIT" else "SELECT 1 / 0"
            self.script.add(Step(session, sql), Answer(tag=sql) if sql == "ROLLBACK" else Answer("22012"))

    def run(self, session, statement):
        if not self.may_run(session, statement):
            return
        self.postgres.begin(session, statement.sql)
        blockers = self.postgres.blockers(session)
        if not blockers:
            answer = self.postgres.begun.pop(session).result()
            if self.has_one_outcome(session, statement, answer, False):
                self.script.add(Step(session, statement.sql), answer, statement.kind)
                self.note_locks(session, statement, answer)
            elif session not in self.transactions and self.others_with_locks(session) and not self.waiters:
                self.end_all()
                return self.run(session, statement)
            else:
                self.withdraw(session, statement)
        elif self.may_wait(session, statement, blockers) and not self.is_deadlocked(session, blockers):
            self.transaction(session).has_locks = True
            self.waiters[session] = Waiter(statement, len(self.script.steps), blockers)
            self.script.add(Step(session, statement.sql, True), WAITS)
        else:
            self.postgres.cancel(session)
            self.withdraw(session, statement)
        self.follow_waiters(session)

    def follow_waiters(self, moved):
        """`moved` has run, and may have released locks."""
        transaction = self.transaction(moved)
        if moved not in self.waiters and self.status(moved) == TRANSACTION_STATUS_IDLE:
            self.transactions.pop(moved, None)
        woken = [session for session, waiter in self.waiters.items() if moved in waiter.blockers]
        if woken[1:]:
            raise EndOfScript(len(self.script.steps) - 1)
        for session in woken:
            waiter = self.waiters[session]
            self.transaction(session).alone |= transaction.frees_keys  # Cairn keeps the lock on a key that a row left
            waiter.meets_reused_keys |= transaction.reuses_keys
            waiter.blockers = self.postgres.blockers(session)
            if self.is_deadlocked(session, waiter.blockers):
                raise EndOfScript(waiter.position)
            if waiter.blockers:
                self.script.add(Step(session, waits=True), WAITS)
                continue
            del self.waiters[session]
            answer = self.postgres.begun.pop(session).result()
            has_new_parent = waiter.meets_reused_keys and answer.sqlstate == "23503"  # which Cairn accepts
            if self.has_one_outcome(session, waiter.statement, answer, True) and not has_new_parent:
                self.script.add(Step(session), answer, waiter.statement.kind)
                self.note_locks(session, waiter.statement, answer)
            elif waiter.contested or self.waiters or self.transaction(session).savepoint:
                raise EndOfScript(waiter.position)
            else:
                steps = self.script.steps
                self.script.remove([at for at in range(waiter.position, len(steps)) if steps[at].session == session])
                self.withdraw(session, waiter.statement)
            self.follow_waiters(session)

    def end(self, session):
        commits = self.status(session) != TRANSACTION_STATUS_INERROR and self.writes.chance(0.85)
        self.run(session, Statement("", "COMMIT" if commits else "ROLLBACK", errors={"23503", "23505"}
                                    if self.writes.defers == "keys" else {"23503"}))

    def end_all(self, but=()):
        while open_sessions := [session for session in self.transactions if session not in (*but, *self.waiters)]:
            self.end(self.writes.pick(*open_sessions))

    def compare_tables(self):
        rows = self.plain(0, CONTENTS).rows
        for table in self.writes.tables:
            table.ids = [int(key) for name, key, _ in rows if name == table.name]
        self.plain(0, EFFECTS)

    # ---- choosing ----

    def relieve_waiters(self):
        """A statement that waits holds the locks that it has got so far. Which those are is known only for one row."""
        writes, free = self.writes, [session for session in WRITERS if session not in self.waiters]
        session = writes.pick(*free)
        if (all(waiter.statement.locks_only is not None for waiter in self.waiters.values()) and writes.chance(0.65)
                and not self.transaction(session).savepoint
                and not any(transaction.alone for transaction in self.transactions.values())):
            for waiter in self.waiters.values():
                waiter.contested = True
            self.run(session, writes.change(writes.tables, self.transaction(session).repeatable))
        else:
            session = writes.pick(*(session for session in free if session in self.transactions))
            blockers = set(free) & set().union(*(waiter.blockers for waiter in self.waiters.values()))
            if session not in blockers and any("DEFERRED" in table.foreign_key for table in writes.tables):
                session = min(blockers, default=session)  # in Cairn its checks' shared locks would wait behind a waiter
            self.end(session)

    def define(self, session):
        """In Cairn DDL waits for any row lock, and older snapshots can't read a table that it has rewritten."""
        statement = self.writes.definition()
        writers = [other for other in self.transactions if statement.table.name in self.transactions[other].updated]
        if session not in self.transactions and writers and re.search(ALWAYS_ALTERS, statement.sql):
            self.end_all(but=writers[:1])
        elif statement.new_storage or session in self.transactions:
            self.end_all(but=[session])
        else:
            self.end_all(but=set(WRITERS) - set(self.others_with_locks(session)))
        if session in self.transactions:
            # Each server has its own rules for which DDL a deferred check holds up.
            defers = any("DEFERRED" in table.unique + table.foreign_key for table in self.writes.tables)
            transaction = self.transactions[session]
            if (transaction.repeatable and statement.new_storage) or (defers and transaction.has_locks):
                return
            transaction.alone = True
        statement.one_row = True
        self.run(session, statement)

    def lose_and_undo(self):
        self.end_all()
        loss, undo = self.writes.loss()
        assert self.plain(0, loss).sqlstate is None
        for _ in range(self.writes.number(3) * (1 not in self.roles)):
            self.run(1, self.writes.change(self.writes.tables[:1]))
        answer = self.plain(0, undo)
        self.script.kinds[-1] = "undo"
        if answer.sqlstate and loss.startswith("DROP TABLE d"):
            raise EndOfScript(len(self.script.steps))

    def use_savepoint(self, session):
        transaction = self.transactions[session]
        sql = self.writes.pick("ROLLBACK TO s", "RELEASE s") if transaction.savepoint else "SAVEPOINT s"
        if self.status(session) == TRANSACTION_STATUS_INERROR:
            sql = "ROLLBACK TO s"
        transaction.savepoint = sql != "RELEASE s"
        transaction.alone |= sql == "ROLLBACK TO s"  # Cairn keeps the locks
        self.run(session, Statement("savepoint", sql))

    def choose(self):
        writes = self.writes
        failed = [session for session in self.transactions
                  if session not in self.waiters and self.status(session) == TRANSACTION_STATUS_INERROR]
        if failed:
            recovers = self.transactions[failed[0]].savepoint and not self.waiters
            return self.use_savepoint(failed[0]) if recovers else self.end(failed[0])
        if self.waiters:
            return self.relieve_waiters()
        alone = [session for session, transaction in self.transactions.items() if transaction.alone]
        session = writes.pick(*(alone or WRITERS))
        if alone[1:]:
            return self.end(session)
        is_open = session in self.transactions
        action = writes.weighted({"change": 20, "define": (session not in self.roles) * (0.4 if is_open else 4),
                                  "compare": 2 * (not alone), "end": (8 if alone else 3) * is_open,
                                  "savepoint": 1.5 * is_open, "begin": 14 * (not is_open), "role": 2 * (not is_open),
                                  "undo": 0.15 * (not alone)})
        if action == "change":
            self.run(session, writes.change(writes.tables, self.transaction(session).repeatable))
        elif action == "begin":
            self.transactions[session] = Transaction(repeatable=writes.chance(0.25))
            self.plain(session, "BEGIN" + " ISOLATION LEVEL REPEATABLE READ" * self.transactions[session].repeatable)
            if self.transactions[session].repeatable and writes.chance(0.5):
                self.plain(session, "TABLE total")  # which takes the snapshot
        elif action == "role":
            role = writes.pick("NONE", "NONE", *ROLES)
            self.roles = self.roles - {session} if role == "NONE" else self.roles | {session}
            self.plain(session, f"SET ROLE {role}")
        elif action == "compare":
            self.compare_tables()
        elif action == "undo":
            self.lose_and_undo()
        else:
            {"define": self.define, "end": self.end, "savepoint": self.use_savepoint}[action](session)

    def write(self):
        for sql in self.writes.setup():
            answer = self.plain(0, sql)
            assert answer.sqlstate is None, f"{sql}: {answer}"
        try:
            while sum(map(bool, self.script.kinds)) < STATEMENTS_PER_SEED or self.waiters:
                self.choose()
            self.end_all()
            self.compare_tables()
        except EndOfScript as end:
            self.script.remove(range(end.length, len(self.script.steps)))
        return self.script


def first_difference(cairn, steps, expected):
    for position, (wanted, answer) in enumerate(zip(expected, cairn.answers(steps))):
        if wanted != answer:
            return position, wanted, answer
    return None


def without(steps, first, end):
    """Also drops the steps that follow a statement which is dropped."""
    kept, begun = [], set()
    for step in steps[:first] + steps[end:]:
        if bool(step.sql) != (step.session in begun):
            kept.append(step)
            begun = begun | {step.session} if step.waits else begun - {step.session}
    return kept


def shrink(ports, steps, wanted, answer):
    """Drops steps for as long as the last one differs in the same way."""
    def differs(fewer):
        with Sessions(ports[0], "shrunk", True) as postgres:
            expected = list(postgres.answers(fewer))
        if fewer[-1:] != steps[-1:] or [step.waits for step in fewer] != [one == WAITS for one in expected]:
            return None
        if expected[-1].sqlstate != wanted.sqlstate:
            return None
        with Sessions(ports[1], "shrunk", False) as cairn:
            found = first_difference(cairn, fewer, expected)
        return found if found and found[0] == len(fewer) - 1 and found[2].sqlstate == answer.sqlstate else None

    runs, size = 0, len(steps) // 4
    while size and runs < SHRINK_RUNS:
        for end in range(len(steps) - 1, 0, -size):
            fewer, runs = without(steps, max(end - size, 0), end), runs + 1
            if runs < SHRINK_RUNS and end < len(steps) and (found := differs(fewer)):
                steps, (_, wanted, answer) = fewer, found
        size //= 2
    return steps, wanted, answer


def count(script, counts):
    for step, answer, kind in zip(script.steps, script.answers, script.kinds):
        if kind:
            counts.update(["statements", kind, *["waited"] * (not step.sql), *["succeeded"] * (not answer.sqlstate)])
        if kind in CHANGES:
            counts.update(["changes", *["changed rows"] * (not answer.sqlstate and not answer.tag.endswith(" 0"))])


def compare_seed(seed, postgres_port, cluster, counts):
    ports = [postgres_port], [node.port for node in cluster.nodes]
    with Sessions(ports[0], f"seed{seed}", True) as postgres:
        script = Author(seed, postgres).write()
    with Sessions(ports[1], f"seed{seed}", False) as cairn:
        found = first_difference(cairn, script.steps, script.answers)
        cairn.end_transactions()
        check = subprocess.run([cluster.binary, "check", "--address", cluster.nodes[0].address], capture_output=True,
                               text=True)
    if found:
        steps, wanted, answer = shrink(ports, script.steps[:found[0] + 1], *found[1:])
        common = Counter(wanted.rows) & Counter(answer.rows)
        for one in wanted, answer:
            one.rows, one.columns = list((Counter(one.rows) - common).elements()), []
        report("\n".join([f"== seed {seed}", *map(str, steps)]), wanted, answer)
    elif check.returncode:
        print(f"== seed {seed}\n{check.stdout}{check.stderr}")
    else:
        count(script, counts)
    return bool(found or check.returncode)


def compare_seeds(binary, first, seed_count, nodes):
    seeds, counts = range(first, first + seed_count), Counter()
    with Postgres(["fsync=off", "jit=off", "deadlock_timeout=1h"]) as postgres, Cluster(binary, nodes) as cluster:
        for port in postgres.port, cluster.port:
            assert ask(connect(port), "; ".join(f"CREATE ROLE {role}" for role in ROLES)).sqlstate is None
        differences = sum(compare_seed(seed, postgres.port, cluster, counts) for seed in seeds)
    print(f"{differences} of {len(seeds)} seeds differ; in the others:", dict(counts))
    assert differences == 0
    assert counts["succeeded"] > 0.8 * counts["statements"] and counts["changed rows"] > 0.6 * counts["changes"]
    assert counts["succeeded"] < 0.99 * counts["statements"]
    assert counts["waited"] > 0.03 * counts["statements"] and all(counts[kind] for kind in [*CHANGES, "DDL"])


def main():
    binary = sys.argv[1]
    if sys.argv[2:]:
        compare_seeds(binary, *map(int, sys.argv[2:]))
        return
    compare_seeds(binary, 1, by_tier(16 if is_sanitized(binary) else 4, 300), 1)
    if by_tier(False, True):
        compare_seeds(binary, 1001, 100, 3)


if __name__ == "__main__":
    main()
