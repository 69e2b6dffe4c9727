/* worker.c - the transactions in which other nodes run parts of a statement, and what they share with the client's.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/cluster_version.h"
#include "base/mem.h"
#include "data/shares.h"
#include "data/spill_file.h"
#include "router/gate/gate.h"
#include "sql/catalog/grant_changes.h"
#include "sql/catalog/placement.h"
#include "sql/catalog/spill_limit.h"
#include "sql/catalog/txn.h"
#include "sql/distribute/service.h"
#include "sql/storage/storage_internal.h"

struct query_service *sql_txn_service(struct sql_txn *txn) { return txn->engine->service; }

bool sql_txn_may_retry(struct sql_txn *txn)
{
    txn->run->conflicted = true;
    return false;
}

static bool share_table(struct sql_txn *txn, const struct relation *table, bool *out_shared, struct sql_error *err)
{
    struct catalog_key key;
    uint32_t rows_table;
    if (schema_object(&txn->names, table->oid) != table) return sql_txn_stale(txn, err);
    *out_shared = schema_view_object(txn->catalog.base, table->oid) == table &&
                  table->version <= txn_snapshot_time(txn->data);
    struct data_range rows = range_without_marker(table, catalog_rows_range(&key, table));
    return !*out_shared ||
           (scan_check_snapshot(txn, table, err) && table_attach_to_read(txn, table, &rows_table, err) &&
            sql_txn_ok(txn, txn_share_range(txn->data, rows_table, rows, out_shared, &txn->data_error), err));
}

/* Workers check no guards. Reading the schema after the snapshot was taken stands in for that. */
bool sql_txn_share(struct sql_txn *txn, const struct relation *const *tables, size_t count, struct session_setup *out,
                   bool *out_shared, struct sql_error *err)
{
    *out_shared = txn_active(txn->data) && txn->settings->level.kind == LEVEL_STRONG && txn->catalog.past == NULL;
    uint64_t spill_bytes_max = sql_settings_spill_limit(txn->settings);
    if (spill_bytes_max != UINT64_MAX && !gate_has_feature(data_gate(data_of(txn->data)), FEATURE_PROJECT_LIMITS))
        *out_shared = false; /* an older worker would ignore it */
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
                                  spill_bytes_max};
    return true;
}

enum { NOTICES_BYTES_MAX = 64 << 10 };

struct worker_state {
    struct sql_database database;
    struct sql_settings settings;
    struct buf *notices;
};

static struct worker_state *state_of(struct sql_txn *txn)
{
    return CONTAINER_OF(txn->database, struct worker_state, database);
}

static void keep_notice(struct sql_txn *txn, const char *severity, const struct sql_error *notice)
{
    struct buf *notices = state_of(txn)->notices;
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

struct sql_txn *worker_txn_new(struct sql_engine *engine, const struct session_setup *setup, struct buf *notices)
{
    static const struct sql_hooks hooks = {
        .keep_going = sql_txn_keep_going, .random = sql_txn_random, .clock_us = sql_txn_context_clock_us};
    struct worker_state *state = mem_alloc(sizeof *state);
    *state = (struct worker_state){
        .database = {.engine = engine, .oid = setup->database_oid, .table = setup->database_table}, .notices = notices};
    share_enter_uncounted(engine->options.data,
                          (struct principal){setup->user_id, .is_node = setup->user_id == SHARE_OF_NODE});
    sql_settings_init(&state->settings);
    struct sql_txn *txn = sql_txn_new(engine, &state->settings, &hooks);
    sql_txn_set_principal(txn, PRINCIPAL_NODE); /* the client's node has checked the statement's privileges */
    txn->notice = keep_notice;
    txn->storage = storage_session_new();
    txn->database = &state->database;
    txn->context.transaction_time_us = setup->transaction_time_us;
    txn->context.statement_time_us = setup->statement_time_us;
    txn->context.extra_float_digits = setup->extra_float_digits;
    txn->context.style = setup->style;
    txn->context.edition = setup->edition;
    txn->settings->query.memory_bytes_max = setup->memory_bytes_max;
    data_set_spill_limit(txn->data, setup->spill_bytes_max);
    time_zone_find(setup->time_zone, &txn->settings->time_zone);
    data_see(txn->data, setup->snapshot);
    data_see(txn->side, setup->snapshot);
    txn_begin(txn->data, (struct txn_options){.as_of = setup->snapshot});
    return txn;
}

void worker_txn_free(struct sql_txn *txn)
{
    struct worker_state *state = state_of(txn);
    txn_abort(txn->data);
    storage_end_transaction(txn, false);
    storage_session_free(txn->storage);
    sql_txn_free(txn);
    sql_settings_deinit(&state->settings);
    mem_free(state);
}
