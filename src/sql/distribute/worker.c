/* worker.c - the contexts in which nodes run parts of a statement, and what the client's transaction gives them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "data/shares.h"
#include "data/spill_file.h"
#include "sql/catalog/grant_changes.h"
#include "sql/catalog/old_snapshot.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/settings/spill_limit.h"
#include "sql/catalog/txn/txn.h"
#include "sql/distribute/service.h"
#include "sql/storage/storage.h"

struct query_service *sql_txn_service(struct sql_txn *txn) { return txn->engine->service; }

/* A member of a table group shares only its own ranges, so that SERIALIZABLE does not count the other members as read. */
static bool share_rows(struct sql_txn *txn, const struct relation *table, uint32_t rows_table, bool *out_shared,
                       struct sql_error *err)
{
    enum status st = ST_OK;
    for (uint32_t i = 0; st == ST_OK && *out_shared && i < rows_range_count(table); i++) {
        struct rows_range_keys keys;
        struct data_range rows = range_without_marker(table, rows_range(&keys, table, i));
        st = txn_share_range(txn->data, rows_table, rows, out_shared, &txn->data_error);
    }
    return sql_txn_ok(txn, st, err);
}

static bool share_table(struct sql_txn *txn, const struct relation *table, bool *out_shared, struct sql_error *err)
{
    uint32_t rows_table;
    bool own_rows_only; /* false, as a shared table is older than the snapshot */
    /* Partitions come and go beside readers, so the session reads such a table itself instead of failing. */
    if (schema_object(&txn->names, table->oid) != table && table->partitioning == NULL) return sql_txn_stale(txn, err);
    *out_shared = schema_view_object(txn->catalog.base, table->oid) == table &&
                  table->version <= txn_snapshot_time(txn->data);
    return !*out_shared ||
           (snapshot_check_table(txn, table, &own_rows_only, err) &&
            table_attach_to_read(txn, table, &rows_table, err) && share_rows(txn, table, rows_table, out_shared, err));
}

/* Workers have no catalog, so all checks of the tables are made here. They check no guards either: reading the schema after the
 * snapshot was taken stands in for that. */
bool sql_txn_share(struct sql_txn *txn, const struct relation *const *tables, size_t count, struct session_setup *out,
                   bool *out_shared, struct sql_error *err)
{
    *out_shared = txn_active(txn->data) && txn->settings->level.kind == LEVEL_STRONG && txn->catalog.past == NULL;
    if (!*out_shared) return true;
    if (!storage_snapshot(txn, tables, count, err) || (count != 0 && !catalog_refresh(txn, err))) return false;
    for (size_t i = 0; i < count && *out_shared; i++)
        if (!share_table(txn, tables[i], out_shared, err)) return false;
    *out = (struct session_setup){txn->database->oid,
                                  txn->database->table,
                                  txn_snapshot_time(txn->data),
                                  txn->context.transaction_time_us,
                                  txn->context.statement_time_us,
                                  txn->context.extra_float_digits,
                                  txn->settings->query.memory_bytes_max,
                                  bytes_str(sql_settings_get(txn->settings, "TimeZone", NULL)),
                                  txn->context.style,
                                  share_current_role(),
                                  txn->context.edition,
                                  sql_settings_spill_limit(txn->settings)};
    return true;
}

enum { NOTICES_BYTES_MAX = 64 << 10 };

struct worker_state {
    struct sql_worker worker;
    struct time_zone time_zone;
    struct buf *notices;
};

static struct worker_state *state_of(struct sql_worker *worker)
{
    return CONTAINER_OF(worker, struct worker_state, worker);
}

static void keep_notice(struct sql_worker *worker, const char *severity, const struct sql_error *notice)
{
    struct buf *notices = state_of(worker)->notices;
    /* Notices about many files must leave room for a warning. */
    if (notices->n > (strcmp(severity, "WARNING") == 0 ? NOTICES_BYTES_MAX : NOTICES_BYTES_MAX / 2)) return;
    buf_put_lp(notices, bytes_str(severity));
    buf_put_lp(notices, bytes_str(notice->sqlstate));
    buf_put_lp(notices, bytes_str(notice->message));
}

void sql_txn_pass_notices(struct sql_txn *txn, struct bytes notices)
{
    for (struct reader in = reader_of(notices); reader_left(&in) != 0 && !in.failed;) {
        const char *severity = arena_string(&txn->arena, reader_lp(&in));
        const char *sqlstate = arena_string(&txn->arena, reader_lp(&in));
        sql_txn_notice(txn, severity, sqlstate, "%s", arena_string(&txn->arena, reader_lp(&in)));
    }
}

static bool keep_going(struct sql_context *context) { return runtime_poll(context->owner, context->error); }

static void random_bytes(struct sql_context *context, void *out, size_t size)
{
    env_random(((struct sql_runtime *)context->owner)->engine->env, out, size);
}

/* The client's node has checked the statement's privileges. */
static struct data_session *open_session(struct sql_engine *engine, hlc_t snapshot)
{
    struct data_session *session = data_session_open(engine->options.data, PRINCIPAL_NODE);
    data_see(session, snapshot);
    return session;
}

struct sql_worker *worker_new(struct sql_engine *engine, const struct session_setup *setup, struct buf *notices)
{
    static const struct sql_hooks hooks = {.keep_going = keep_going, .random = random_bytes};
    struct worker_state *state = mem_zalloc(sizeof *state);
    struct sql_worker *worker = &state->worker;
    state->notices = notices;
    time_zone_find(setup->time_zone, &state->time_zone);
    share_enter_uncounted(engine->options.data,
                          (struct principal){setup->user_id, .is_node = setup->user_id == SHARE_OF_NODE});
    *worker = (struct sql_worker){
        .runtime = {engine, open_session(engine, setup->snapshot), open_session(engine, setup->snapshot),
                    &worker->data_error, &worker->context, .is_worker = true},
        .database_oid = setup->database_oid,
        .database_table = setup->database_table,
        .memory_bytes_max = setup->memory_bytes_max,
        .storage = storage_session_new(),
        .notice = keep_notice,
        .context = {.time_zone = &state->time_zone,
                    .transaction_time_us = setup->transaction_time_us,
                    .statement_time_us = setup->statement_time_us,
                    .extra_float_digits = setup->extra_float_digits,
                    .hooks = &hooks,
                    .owner = &worker->runtime,
                    .heavy = engine->heavy,
                    .style = setup->style,
                    .edition = setup->edition},
    };
    data_set_spill_limit(worker->runtime.data, setup->spill_bytes_max);
    txn_begin(worker->runtime.data, (struct txn_options){.as_of = setup->snapshot});
    return worker;
}

void worker_cancel(struct sql_worker *worker)
{
    data_cancel(worker->runtime.data);
    data_cancel(worker->runtime.side);
}

void worker_free(struct sql_worker *worker)
{
    txn_abort(worker->runtime.data);
    storage_session_free(worker->storage);
    data_session_close(worker->runtime.data);
    data_session_close(worker->runtime.side);
    mem_free(state_of(worker));
}
