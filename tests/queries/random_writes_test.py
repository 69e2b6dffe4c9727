#!/usr/bin/python3
"""Three sessions change and lock rows and tables at random, and get PostgreSQL's answers, waits and tables.

Usage: random_writes_test.py CAIRN [FIRST_SEED SEEDS NODES]. A seed makes a script (interleaving.py) while it runs on
PostgreSQL, and Cairn then runs that script. A difference is printed as a short case for interleavings/.
The full tier's 400 seeds make about 85,000 statements; `1 500 1` makes over 100,000.

Some outcomes depend on the order of rows or on a race, and a few differ as the SQL reference says. Author withdraws
such a statement: it fails on PostgreSQL, by itself or by a cancel, and the script gets a plain error in its place.
"""
# SPDX-License-Identifier: Apache-2.0
# test-seed: SEED 10 1
import re
import subprocess
import sys
from collections import Counter
from copy import deepcopy
from dataclasses import dataclass, field

from psycopg2.extensions import TRANSACTION_STATUS_IDLE, TRANSACTION_STATUS_INERROR

from cluster import Cluster, by_tier
from interleaving import WAITS, Sessions, Step
from oracle import Answer, ask, connect, report
from recording import Handle, RecordedPostgres, recorded_whole
from writes import ROLES, STRONG_MODES, WEAK_MODES, Statement, Writes

STATEMENTS_PER_SEED = 250
SHRINK_RUNS = 150
WRITERS = [1, 2, 3]
CHANGES = ["INSERT", "UPDATE", "DELETE", "MERGE", "upsert", "COPY"]
LEVELS = {"": 8, "READ COMMITTED": 1, "READ UNCOMMITTED": 1, "REPEATABLE READ": 3, "SERIALIZABLE": 2}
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
    serializable: bool = False
    overtaken: bool = False  # it is serializable, and another may have committed since its snapshot
    savepoints: list = field(default_factory=list)  # what it had locked at each
    alone: bool = False  # it holds more locks in Cairn than in PostgreSQL, so other sessions only end theirs
    has_released: bool = False  # a savepoint
    has_snapshot: bool = False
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
    has_begun: bool = True  # else it waits for its table's lock, and in Cairn too has done nothing yet
    takes_snapshot: bool = False  # that of its whole transaction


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
        self.locked_table = None  # while a session has it in a strong mode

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
        if table is self.locked_table:  # the question might wait
            return False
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
        # Expected error: this is PostgreSQL's answer.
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

    def reads_first(self, statement):
        return statement.kind in ("UPDATE", "DELETE", "MERGE", "SELECT") or "SELECT" in statement.sql

    def may_wait(self, session, statement, blockers):
        if statement.kind == "LOCK":
            return True
        if self.locked_table:  # Cairn adds a row without a key, and checks any row, before it meets the lock
            return self.reads_first(statement) or (statement.table.has_key and not statement.keys)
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
        takes_snapshot = self.transaction(session).repeatable and not self.transaction(session).has_snapshot
        self.transaction(session).has_snapshot |= statement.kind not in ("LOCK", "savepoint")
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
            self.waiters[session] = Waiter(statement, len(self.script.steps), blockers, takes_snapshot=takes_snapshot,
                                           has_begun=not (self.locked_table and self.reads_first(statement)))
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
            for other in self.transactions.values():
                other.overtaken = other.serializable and other.has_snapshot
        woken = [session for session, waiter in self.waiters.items() if moved in waiter.blockers]
        if woken[1:]:
            raise EndOfScript(len(self.script.steps) - 1)
        for session in woken:
            waiter = self.waiters[session]
            if waiter.has_begun:  # Cairn keeps the lock on a key that a row left
                self.transaction(session).alone |= transaction.frees_keys
                waiter.meets_reused_keys |= transaction.reuses_keys
            waiter.blockers = self.postgres.blockers(session)
            if self.is_deadlocked(session, waiter.blockers):
                raise EndOfScript(waiter.position)
            if moved in waiter.blockers and transaction.has_released and transaction.savepoints:
                raise EndOfScript(waiter.position)  # PostgreSQL waits for all of a transaction, not a released part
            if waiter.blockers:
                self.script.add(Step(session, waits=True), WAITS)
                continue
            del self.waiters[session]
            answer = self.postgres.begun.pop(session).result()
            has_new_parent = waiter.meets_reused_keys and answer.sqlstate == "23503"  # which Cairn accepts
            fails_early = self.locked_table and waiter.has_begun and answer.sqlstate
            if self.has_one_outcome(session, waiter.statement, answer, waiter.has_begun) \
                    and not has_new_parent and not fails_early:
                self.script.add(Step(session), answer, waiter.statement.kind)
                self.note_locks(session, waiter.statement, answer)
            elif waiter.contested or self.waiters:
                raise EndOfScript(waiter.position)
            elif waiter.takes_snapshot and self.transaction(session).savepoints:
                raise EndOfScript(waiter.position)  # it would go on with a later snapshot, that of the plain error
            else:
                steps = self.script.steps
                self.script.remove([at for at in range(waiter.position, len(steps)) if steps[at].session == session])
                self.withdraw(session, waiter.statement)
            self.follow_waiters(session)

    def end(self, session):
        commits = self.status(session) != TRANSACTION_STATUS_INERROR and self.writes.chance(0.85) \
            and not self.transaction(session).overtaken  # Cairn fails it for any change of what it has read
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
                and not self.transaction(session).overtaken
                and not any(transaction.alone for transaction in self.transactions.values())):
            for waiter in self.waiters.values():
                waiter.contested = True
            self.run(session, writes.change(writes.tables, self.transaction(session).repeatable))
        else:
            session = writes.pick(*(session for session in free if session in self.transactions))
            blockers = set(free) & set().union(*(waiter.blockers for waiter in self.waiters.values()))
            if session not in blockers and any("DEFERRED" in table.foreign_key for table in writes.tables):
                session = min(blockers, default=session)  # in Cairn its checks' shared locks would wait behind a waiter
            if self.transactions[session].savepoints and writes.chance(0.5):
                return self.use_savepoint(session, "ROLLBACK TO s")
            self.end(session)

    def begin(self, session):
        """PostgreSQL's SERIALIZABLE differs from Cairn's where two such transactions meet."""
        level = self.writes.weighted(LEVELS)
        if level == "SERIALIZABLE" and any(other.serializable for other in self.transactions.values()):
            level = "REPEATABLE READ"
        self.transactions[session] = Transaction(level in ("REPEATABLE READ", "SERIALIZABLE"), level == "SERIALIZABLE")
        self.plain(session, "BEGIN" + f" ISOLATION LEVEL {level}" * bool(level))
        self.script.kinds[-1] = level

    def lock_table(self, session):
        """In Cairn a strong mode waits only for locks on rows, and holds up all of them. So the session meets one
        writer before it, and one statement behind it."""
        writes = self.writes
        writers = [(other, table) for other, transaction in self.transactions.items() for table in writes.tables
                   if other != session and table.name in transaction.updated and not table.partitioned
                   and self.status(other) != TRANSACTION_STATUS_INERROR]
        writer, table = writes.pick(*writers) if writers else (None, writes.pick(*writes.tables))
        self.end_all(but=[session, writer])
        if self.waiters:  # a COMMIT, whose deferred check waits for one of the two
            return
        if session not in self.transactions:
            self.begin(session)
        if writes.chance(0.3):
            self.use_savepoint(session, "SAVEPOINT s")
        depth = len(self.transactions[session].savepoints)
        self.run(session, writes.lock(table, writes.pick(*STRONG_MODES)))
        self.end_all(but=[session])
        self.locked_table, behind = table, writes.pick(*(other for other in WRITERS if other != session))
        if writes.chance(0.5):
            self.begin(behind)
        statement = writes.change([table], self.transaction(behind).repeatable)
        if statement.kind != "SELECT" and not re.search(r"(WHERE|AND) (\w\.)?s = NULL", statement.sql):  # reads no row
            self.run(behind, statement)
        for _ in range(writes.number(4)):
            if self.status(session) == TRANSACTION_STATUS_INERROR or self.transactions[session].overtaken \
                    or any(waiter.has_begun for waiter in self.waiters.values()):
                break
            for waiter in self.waiters.values():
                waiter.contested = True
            self.run(session, writes.change([table], self.transactions[session].repeatable))
        if depth and writes.chance(0.5) and not self.transactions[session].savepoints[-1][-1]:
            self.use_savepoint(session, "ROLLBACK TO s")
        else:
            self.end(session)
        self.locked_table = None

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

    def use_savepoint(self, session, sql=None):
        transaction = self.transactions[session]
        sql = sql or self.writes.pick("SAVEPOINT s", *["ROLLBACK TO s", "RELEASE s"] * 2 * bool(transaction.savepoints))
        if sql == "SAVEPOINT s":
            transaction.savepoints.append(deepcopy([transaction.alone, transaction.updated, transaction.deleted,
                                                    transaction.has_locks]))
        elif sql == "RELEASE s":
            transaction.savepoints.pop()
            transaction.has_released = True
        else:
            transaction.alone, transaction.updated, transaction.deleted, transaction.has_locks = deepcopy(
                transaction.savepoints[-1])
        self.run(session, Statement("savepoint", sql))

    def choose(self):
        writes = self.writes
        failed = [session for session in self.transactions
                  if session not in self.waiters and self.status(session) == TRANSACTION_STATUS_INERROR]
        if failed:
            recovers = self.transactions[failed[0]].savepoints
            return self.use_savepoint(failed[0], "ROLLBACK TO s") if recovers else self.end(failed[0])
        if self.waiters:
            return self.relieve_waiters()
        alone = [session for session, transaction in self.transactions.items() if transaction.alone]
        session = writes.pick(*(alone or WRITERS))
        if alone[1:] or self.transaction(session).overtaken:
            return self.end(session)
        is_open = session in self.transactions
        action = writes.weighted({"change": 20, "define": (session not in self.roles) * (0.4 if is_open else 4),
                                  "compare": 2 * (not alone), "end": (8 if alone else 3) * is_open,
                                  "savepoint": 4 * is_open, "begin": 14 * (not is_open), "role": 2 * (not is_open),
                                  "undo": 0.15 * (not alone), "weak lock": 0.5 * is_open, "lock": 2 * (not alone)})
        if action == "change":
            self.run(session, writes.change(writes.tables, self.transaction(session).repeatable))
        elif action == "begin":
            self.begin(session)
            if self.transactions[session].repeatable and writes.chance(0.5):
                self.transactions[session].has_snapshot = True
                self.plain(session, "TABLE total")
        elif action == "weak lock":
            self.run(session, writes.lock(writes.pick(*writes.tables), writes.pick(*WEAK_MODES)))
        elif action == "role":
            role = writes.pick("NONE", "NONE", *ROLES)
            self.roles = self.roles - {session} if role == "NONE" else self.roles | {session}
            self.plain(session, f"SET ROLE {role}")
        elif action == "compare":
            self.compare_tables()
        elif action == "undo":
            self.lose_and_undo()
        else:
            {"define": self.define, "end": self.end, "savepoint": self.use_savepoint,
             "lock": self.lock_table}[action](session)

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


@recorded_whole
def write_script(postgres_port, seed):
    with Sessions([postgres_port], f"seed{seed}", True) as postgres:
        return Author(seed, postgres).write()


def compare_seed(seed, postgres_port, cluster, counts):
    ports = [postgres_port], [node.port for node in cluster.nodes]
    script = write_script(postgres_port, seed)
    with Sessions(ports[1], f"seed{seed}", False) as cairn:
        found = first_difference(cairn, script.steps, script.answers)
        cairn.end_transactions()
        check = subprocess.run([cluster.binary, "check", "--address", cluster.nodes[0].address], capture_output=True,
                               text=True)
    if found:
        steps, (_, wanted, answer) = script.steps[:found[0] + 1], found
        if not isinstance(postgres_port, Handle):  # a recording has no answers to other scripts
            steps, wanted, answer = shrink(ports, steps, wanted, answer)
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
    settings = ["fsync=off", "jit=off", "deadlock_timeout=1h"]
    with RecordedPostgres(settings) as postgres, Cluster(binary, nodes) as cluster:
        for port in postgres.port, cluster.port:
            assert ask(connect(port), "; ".join(f"CREATE ROLE {role}" for role in ROLES)).sqlstate is None
        differences = sum(compare_seed(seed, postgres.port, cluster, counts) for seed in seeds)
    print(f"{differences} of {len(seeds)} seeds differ; in the others:", dict(counts))
    assert differences == 0
    assert counts["succeeded"] > 0.8 * counts["statements"] and counts["changed rows"] > 0.6 * counts["changes"]
    assert counts["succeeded"] < 0.99 * counts["statements"]
    assert counts["waited"] > 0.03 * counts["statements"]
    assert all(counts[kind] for kind in [*CHANGES, "DDL", "LOCK", "savepoint", "REPEATABLE READ", "SERIALIZABLE"])


def main():
    binary = sys.argv[1]
    if sys.argv[2:]:
        compare_seeds(binary, *map(int, sys.argv[2:]))
        return
    compare_seeds(binary, 1, by_tier(16, 300), 1)
    if by_tier(False, True):
        compare_seeds(binary, 1001, 100, 3)


if __name__ == "__main__":
    main()
