/* worker_session.c - the sessions in which other nodes run parts of a statement, and what they share with the client's.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "query/catalog/placement.h"
#include "query/distribute/service.h"
#include "query/session/session_internal.h"

struct query_service *sql_session_service(struct sql_session *session) { return session->engine->service; }

bool sql_session_may_retry(struct sql_session *session)
{
    session->run.conflicted = true;
    return false;
}

static bool share_table(struct sql_session *session, const struct relation *table, bool *out_shared,
                        struct sql_error *err)
{
    struct catalog_key key;
    uint32_t rows_table;
    if (schema_object(session, table->oid) != table) return session_stale(session, err);
    *out_shared = table->version != DATA_OWN_VERSION && table->version <= txn_snapshot_time(session->data);
    return !*out_shared || (table_attach(session, table, &rows_table, err) &&
                            session_data_ok(session,
                                            txn_share_range(session->data, rows_table, catalog_rows_range(&key, table),
                                                            out_shared, &session->data_error),
                                            err));
}

/* Workers check no guards. Reading the schema after the snapshot was taken stands in for that. */
bool sql_session_share(struct sql_session *session, const struct relation *const *tables, size_t count,
                       struct session_setup *out, bool *out_shared, struct sql_error *err)
{
    *out_shared = txn_active(session->data) && session->settings.level.kind == LEVEL_STRONG;
    if (!*out_shared) return true;
    if (!storage_snapshot(session, tables, count, err) || (count != 0 && !catalog_refresh(session, err))) return false;
    for (size_t i = 0; i < count && *out_shared; i++)
        if (!share_table(session, tables[i], out_shared, err)) return false;
    *out = (struct session_setup){session->database->oid,
                                  session->database->table,
                                  txn_snapshot_time(session->data),
                                  session->context.transaction_time_us,
                                  session->context.statement_time_us,
                                  session->context.extra_float_digits,
                                  session->settings.query.memory_bytes_max,
                                  bytes_str(sql_settings_get(&session->settings, "TimeZone", NULL))};
    return true;
}

enum { NOTICES_BYTES_MAX = 64 << 10 };

struct worker_state {
    struct sql_database database;
    struct sql_hooks hooks;
    struct sql_session *session;
    struct buf *notices;
};

static void keep_notice(void *ctx, const char *severity, const struct sql_error *notice)
{
    struct buf *notices = ((struct worker_state *)ctx)->notices;
    if (notices->n > NOTICES_BYTES_MAX) return;
    buf_put_lp(notices, bytes_str(severity));
    buf_put_lp(notices, bytes_str(notice->sqlstate));
    buf_put_lp(notices, bytes_str(notice->message));
}

void sql_session_pass_notices(struct sql_session *session, struct bytes notices)
{
    for (struct reader in = reader_of(notices); reader_left(&in) != 0 && !in.failed;) {
        const char *severity = arena_string(&session->arena, reader_lp(&in));
        const char *sqlstate = arena_string(&session->arena, reader_lp(&in));
        session_notice(session, severity, sqlstate, "%s", arena_string(&session->arena, reader_lp(&in)));
    }
}

static void abandon(void *ctx, const struct sql_error *cause)
{
    sql_session_abandon(((struct worker_state *)ctx)->session);
}
static const struct sql_frontend no_client = {.notice = keep_notice, .terminate = abandon};

struct sql_session *sql_worker_session_new(struct sql_engine *engine, const struct session_setup *setup,
                                           struct buf *notices)
{
    struct sql_session *session = sql_session_new(engine, &no_client, NULL);
    const struct sql_hooks *usual = session->context.hooks;
    struct worker_state *state = mem_alloc(sizeof *state);
    *state = (struct worker_state){{.engine = engine, .oid = setup->database_oid, .table = setup->database_table},
                                   {usual->keep_going, usual->random, usual->clock_us},
                                   session,
                                   notices};
    session->frontend_ctx = state;
    session->database = &state->database;
    session->context.hooks = &state->hooks;
    session->context.transaction_time_us = setup->transaction_time_us;
    session->context.statement_time_us = setup->statement_time_us;
    session->context.extra_float_digits = setup->extra_float_digits;
    session->settings.query.memory_bytes_max = setup->memory_bytes_max;
    time_zone_find(setup->time_zone, &session->settings.time_zone);
    data_see(session->data, setup->snapshot);
    data_see(session->side, setup->snapshot);
    txn_begin(session->data, (struct txn_options){.as_of = setup->snapshot});
    return session;
}

void sql_worker_session_cancel(struct sql_session *session) { sql_session_abandon(session); }

void sql_worker_session_free(struct sql_session *session)
{
    struct worker_state *state = session->frontend_ctx;
    sql_session_free(session);
    mem_free(state);
}
