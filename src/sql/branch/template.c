/* template.c - the attempts to copy a SQL database, for CREATE DATABASE with TEMPLATE.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   open ─► record the attempt ─► choose the moment ─► copy ─► commit
 *
 * The copy's tables are named by a new oid, so no client finds them until the publishing commit gives that oid a name. The attempt's
 * record has the oid before any table is made. The publishing transaction holds the record's lock from the start, and deletes it. So the
 * record either goes with the commit that names the database, or stays for whoever removes the tables. */
#include "data/audited.h"
#include "data/bulk/reserve.h"
#include "data/bulk/table_copy.h"
#include "data/bulk/transfer.h"
#include "data/clock.h"
#include "data/shares.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "sql/branch/branch_internal.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/storage/bulk/load_memory.h"

/* Lists the template's tables, and chooses the copy's oid. It leaves nothing that would have to be removed. */
static enum status open_template(struct branching *b, struct branch_part *part)
{
    struct branch_work *work = b->work;
    struct database_table_name name;
    uint32_t source_oid = 0, oid = 0, own_table;
    if (strlen(part->name) > DATABASE_NAME_MAX)
        return error_set(&work->err, ST_INVALID, "the name of database \"%s\" would be longer than %d bytes",
                         part->name, DATABASE_NAME_MAX);
    enum status st = database_registry_find(work->session, part->source, &source_oid, &work->err);
    part->source_id = source_oid;
    if (st == ST_OK)
        st = data_internal_table(work->session, database_table_name(&name, source_oid), &own_table, &work->err);
    if (st == ST_OK) st = database_registry_new_oid(work->session, &oid, &work->err);
    part->id = oid;
    const struct catalog *catalog = gate_catalog(branch_work_gate(work));
    for (const struct catalog_table *table = catalog->tables;
         st == ST_OK && table < catalog->tables + catalog->table_count; table++)
        if (definition_is_internal(&table->is) &&
            definition_project(&table->is) == data_project(data_of(work->session)) &&
            database_oid_of_table(table->is.name) == source_oid)
            buf_put(&b->tables, &table->id, sizeof table->id);
    return st == ST_OK ? check_database_name(work, b->branch, part) : st;
}

static enum status record_attempt(struct branching *b)
{
    struct branch_work *work = b->work;
    struct buf value = {0};
    enum status st = data_internal_table(work->session, BRANCHES_TABLE, &work->table, &work->err);
    branch_encode(b->branch, &value);
    struct garbage_record record = {work->table, branch_attempt_key(work, b->branch), value.n};
    b->load.witness.table = record.table;
    b->load.witness.key = record.key;
    if (st == ST_OK) st = data_reserve(b->publisher, record, value.p, &b->load.witness.version, &work->err);
    buf_deinit(&value);
    return st;
}

/* All but the commit. */
static enum status fill(struct branching *b, struct branch_part *part)
{
    struct branch_work *work = b->work;
    enum status st = record_attempt(b);
    if (st == ST_OK) st = database_settle_sequences(b, (uint32_t)part->source_id);
    if (st == ST_OK)
        st = txn_begin_at_moment(b->reader, BUF_ITEMS(b->tables, uint32_t), BUF_COUNT(b->tables, uint32_t),
                                 &b->branch->moment, &work->err);
    data_see(b->publisher, b->branch->moment);
    if (st == ST_OK) st = database_copy(b, part);
    if (st == ST_OK) st = data_yield(b->txn->data, &work->err);
    if (st == ST_OK) st = database_registry_name(b->publisher, part->name, (uint32_t)part->id, &work->err);
    data_see(b->publisher, data_token(work->session));
    if (st == ST_TOO_OLD) return part_lacks_moment(work, part);
    return st == ST_OUTCOME_UNKNOWN ? ST_UNAVAILABLE : st; /* that of the whole is known */
}

/* If the outcome of the commit is unknown, either the database exists or the sweep finds the attempt's record. */
static enum status fill_and_commit(struct branching *b, struct branch_part *part)
{
    struct branch_work *work = b->work;
    txn_begin(b->publisher, (struct txn_options){0});
    enum status st = fill(b, part);
    txn_abort(b->reader);
    if (st == ST_OK) {
        st = txn_commit(b->publisher, &work->err);
        b->so_far->last_lost_its_commit = st == ST_CONFLICT;
    }
    txn_abort(b->publisher);
    if (st == ST_OK || st == ST_OUTCOME_UNKNOWN) return st;
    struct error cause = work->err;
    b->so_far->last_is_undone = branch_undo_attempt(work, *b->branch) == ST_OK; /* else the sweep does it */
    work->err = cause;
    return st;
}

static enum status attempt(struct branch_work *work, struct sql_txn *txn, struct branch_part part,
                           struct attempts *so_far)
{
    struct data *data = data_of(work->session);
    struct load_memory memory = load_take_memory(txn);
    struct branch copy = {.name = "",
                          .id = env_random_u64(work->engine->env) | 1,
                          .state = BRANCH_CREATING,
                          .created_ms = data_wall_ms(data),
                          .creator = sql_txn_user(txn),
                          .parts = &part,
                          .part_count = 1};
    struct branching b = {.work = work,
                          .branch = &copy,
                          .txn = txn,
                          .reader = data_session_fork(work->session),
                          .publisher = data_session_fork(work->session),
                          .load.memory_bytes = memory.bytes,
                          .so_far = so_far};
    enum status st = share_check_own_storage(data, 0, &work->err);
    if (st == ST_OK) st = data_catch_up(work->session, &work->err);
    if (st == ST_OK) st = open_template(&b, &part);
    if (st == ST_OK) st = fill_and_commit(&b, &part);
    data_session_close(b.reader);
    data_session_close(b.publisher);
    buf_deinit(&b.tables);
    load_give_memory(memory);
    return st;
}

/* A clone needs all replicas, and a copy only a majority. A failover shortly before the commit costs the publishing transaction its lock.
 * And even the present is beyond a retention that was set just now, until each partition has logged that. */
static enum status keep_attempting(struct branch_work *work, struct sql_txn *txn, struct branch_part part)
{
    enum { ATTEMPTS_MAX = 6, FIRST_PAUSE_MS = 100 };
    struct attempts so_far = {0};
    for (unsigned count = 1;; count++) {
        bool could_clone = !so_far.clone_has_failed;
        enum status st = attempt(work, txn, part, &so_far);
        if (!so_far.last_is_undone || count == ATTEMPTS_MAX) return st;
        if (could_clone && so_far.clone_has_failed)
            sql_txn_notice(txn, "NOTICE", "00000", "the rows can't be shared, and are copied instead: %s",
                           work->err.text);
        else if (!so_far.last_lost_its_commit && st != ST_TOO_OLD) return st;
        st = st == ST_TOO_OLD ? data_sleep(work->session, FIRST_PAUSE_MS * NS_PER_MS << (count - 1), &work->err)
                              : ST_OK;
        if (st != ST_OK) return st;
        so_far.last_is_undone = so_far.last_lost_its_commit = false;
    }
}

bool database_create_like(struct sql_txn *txn, const char *name, const char *template_name, struct sql_error *err)
{
    struct branch_work work;
    branch_work_init(&work, txn->engine);
    enum status st = keep_attempting(&work, txn, (struct branch_part){BRANCH_DATABASE, template_name, name});
    audit_object(data_audited_user(txn->data), st, "create", "database", name);
    bool ok = st == ST_EXISTS      ? sql_fail(err, "42P04", "database \"%s\" already exists", name)
              : st == ST_NOT_FOUND ? sql_fail(err, "3D000", "database \"%s\" does not exist", template_name)
                                   : branch_work_ok(&work, st, txn, err);
    branch_work_deinit(&work);
    return ok;
}
