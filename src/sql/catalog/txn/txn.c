/* txn.c - the life of a SQL transaction, its stack of statements, and data errors as SQLSTATEs.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/txn/txn.h"

#include "base/mutation.h"
#include <stdio.h>

#include "base/mem.h"
#include "data/clock.h"
#include "data/projects.h"
#include "data/read_only.h"
#include "env/fiber_away.h"
#include "router/gate/gate.h"
#include "sql/catalog/indexes/editions.h"
#include "sql/catalog/txn/error_texts.h"
#include "sql/catalog/txn/usage.h"

uint64_t engine_node_id(const struct sql_engine *engine) { return gate_self(data_gate(engine->options.data)); }

struct sql_txn *sql_txn_new(struct sql_engine *engine, struct sql_settings *settings, const struct sql_hooks *hooks)
{
    struct sql_txn *txn = mem_zalloc(sizeof *txn);
    if (engine->row_id_suffix == 0) engine->row_id_suffix = (uint32_t)env_random_u64(engine->env);
    txn->engine = engine;
    txn->settings = settings;
    txn->names.settings = settings;
    txn->data = data_session_open(engine->options.data, (struct principal){0});
    txn->side = data_session_open(engine->options.data, (struct principal){0});
    txn->runtime = (struct sql_runtime){engine, txn->data, txn->side, &txn->data_error, &txn->context};
    txn->run = &txn->bottom;
    txn->context = (struct sql_context){
        .arena = &txn->arena, .time_zone = &settings->time_zone, .hooks = hooks, .txn = txn, .heavy = engine->heavy};
    txn->context.edition = edition_of_cluster(engine->options.data);
    return txn;
}

void sql_txn_free(struct sql_txn *txn)
{
    ASSERT(txn->run == &txn->bottom);
    sequence_forget(txn);
    error_texts_forget(txn);
    data_session_close(txn->data);
    data_session_close(txn->side);
    catalog_session_deinit(txn);
    arena_deinit(&txn->arena);
    mem_free(txn);
}

void sql_txn_set_principal(struct sql_txn *txn, struct principal principal)
{
    ASSERT(!txn->identity.rules.is_lent);
    txn->identity.login = principal;
    data_set_principal(txn->data, principal);
    data_set_principal(txn->side, principal);
}

void sql_txn_cancel(struct sql_txn *txn)
{
    data_cancel(txn->data);
    data_cancel(txn->side);
    if (txn->waiting != NULL) data_cancel(txn->waiting);
}

void sql_txn_abandon(struct sql_txn *txn)
{
    txn->abandoned = true;
    sql_txn_cancel(txn);
}

/* ---- the stack of statements ---- */

bool sql_txn_push(struct sql_txn *txn, struct sql_run *run, struct sql_error *err)
{
    struct sql_run *outer = txn->run;
    if (outer->depth + 1 >= STATEMENT_DEPTH_MAX)
        return sql_fail(err, "54001", "statements can be nested at most %d deep", STATEMENT_DEPTH_MAX);
    *run = (struct sql_run){.outer = outer, .depth = outer->depth + 1, .alone = outer->alone, .fresh = outer->fresh};
    txn->run = run;
    return true;
}

void sql_txn_pop(struct sql_txn *txn, struct sql_run *run)
{
    ASSERT(txn->run == run);
    ASSERT(run->outer != NULL);
    txn->run = run->outer;
    txn->run->fresh |= run->fresh;
    txn->run->stale |= run->stale;
    txn->run->conflicted |= run->conflicted;
    txn->run->irrevocable |= run->irrevocable;
}

bool sql_txn_check_attached(struct sql_txn *txn, struct sql_error *err)
{
    return !txn->catalog.detached || sql_fail(err, "57P03", "the database has no leader that this node can reach");
}

bool sql_txn_check_writable(struct sql_txn *txn, const char *command, struct sql_error *err)
{
    struct error why;
    bool is_standby = data_check_writable(data_of(txn->data), &why) != ST_OK;
    if (!txn->settings->read_only && !txn->historic && !is_standby) return sql_txn_check_attached(txn, err);
    sql_error_set(err, "25006", "cannot execute %s in a read-only transaction", command);
    if (is_standby) return sql_hint(err, "Write to the primary: %s.", why.text);
    return txn->historic ? sql_hint(err, "cairn.as_of and SET TRANSACTION SNAPSHOT allow only reading.") : false;
}

bool sql_txn_check_alone(struct sql_txn *txn, const char *command, struct sql_error *err)
{
    return txn->run->alone || sql_fail(err, "25001", "%s cannot run inside a transaction block", command);
}

bool sql_txn_restart(struct sql_txn *txn, struct sql_error *err) { return txn->engine->callbacks->restart(txn, err); }

bool sql_txn_retry(struct sql_txn *txn, struct retry *retry, enum retry_cause cause, struct sql_error *err)
{
    enum status interruption;
    bool again = retry_again(txn->data, retry, cause, &interruption, &txn->data_error);
    return sql_txn_ok(txn, interruption, err) && again;
}

enum retry_cause idempotent_retry_cause(const struct sql_error *err)
{
    enum error_class class = sql_error_class(err);
    return class == ERROR_CONFLICT || class == ERROR_OUTCOME_UNKNOWN ? RETRY_CONFLICT : RETRY_NEVER;
}

/* ---- what statements and functions ask ---- */

bool sql_txn_keep_going(struct sql_context *context) { return sql_txn_poll(context->txn, context->error); }

void sql_txn_random(struct sql_context *context, void *out, size_t size)
{
    env_random(((struct sql_txn *)context->txn)->engine->env, out, size);
}

int64_t sql_txn_context_clock_us(struct sql_context *context) { return sql_txn_clock_us(context->txn); }

uint64_t sql_txn_clock_ns(struct sql_txn *txn) { return runtime_clock_ns(&txn->runtime); }

size_t sql_txn_node_count(struct sql_txn *txn)
{
    struct gate_map map;
    size_t count = 0;
    gate_map(data_gate(txn->engine->options.data), txn->database->table, &map);
    for (size_t i = 0; i < map.node_count; i++) count += map.nodes[i].up;
    return MAX(count, 1);
}

bool sql_txn_poll(struct sql_txn *txn, struct sql_error *err)
{
    return sql_txn_ok(txn, data_yield(txn->data, &txn->data_error), err);
}

struct sql_context sql_txn_local_context(const struct sql_txn *txn, struct arena *arena, struct sql_error *err)
{
    return runtime_local_context(&txn->runtime, arena, err);
}

int64_t sql_txn_clock_us(const struct sql_txn *txn)
{
    return (int64_t)data_wall_us(txn->engine->options.data) - SQL_EPOCH_UNIX_US;
}

/* ---- errors and notices ---- */

bool sql_txn_stale(struct sql_txn *txn, struct sql_error *err)
{
    txn->run->stale = true;
    return sql_data_ok(txn->data, ST_STALE, &txn->data_error, err);
}

static const char *sqlstate_of(enum status st)
{
    switch (st) {
    case ST_TOO_OLD: return "72000";
    case ST_UNAVAILABLE: return "57P03";
    case ST_OUTCOME_UNKNOWN: return "40003";
    case ST_OVERLOADED:
    case ST_BUSY: return "53000";
    case ST_DISK_FULL: return "53100";
    case ST_NO_MEMORY: return "53200";
    case ST_QUOTA: return "53400";
    case ST_READ_ONLY: return "25006";
    case ST_TOO_LARGE: return "54000";
    case ST_UNSUPPORTED: return "0A000";
    case ST_DENIED: return "42501";
    case ST_INVALID: return "22023";
    case ST_CORRUPT: return "XX001";
    default: return "58000";
    }
}

static const char *stop_reason(struct data *data)
{
    return data_project(data) != PROJECT_DEFAULT && data_stopping(data) ? data_stop_reason(data)
                                                                        : "the node is shutting down";
}

/* The Cairn table of a placed table goes with its DROP, whoever still reads it. */
static bool fail_dropped_storage(struct sql_txn *txn, struct sql_error *err)
{
    if (txn->catalog.pinned == NULL) return sql_txn_stale(txn, err);
    return sql_fail(err, "72000", "snapshot too old: a table with partitions of its own was dropped or moved since");
}

/* A timeout or a cancel makes a request give up sooner, so they are the cause if it then found no leader. Either way it had no effect. */
static enum status cause_of_giving_up(struct data_session *session)
{
    struct error ignored;
    enum status st = data_yield(session, &ignored);
    return st == ST_TIMEOUT || st == ST_CANCELLED ? st : ST_UNAVAILABLE;
}

bool sql_data_ok(struct data_session *session, enum status st, const struct error *cause, struct sql_error *err)
{
    if (st == ST_UNAVAILABLE) st = cause_of_giving_up(session);
    switch (st) {
    case ST_OK: return true;
    case ST_STALE: return sql_fail(err, "40001", "could not serialize access due to a concurrent schema change");
    case ST_DEADLOCK: return sql_fail(err, "40P01", "deadlock detected");
    case ST_LOCKED: return sql_fail(err, "55P03", "canceling statement due to lock timeout");
    case ST_CANCELLED: return sql_fail(err, "57014", "canceling statement due to user request");
    case ST_TIMEOUT: return sql_fail(err, "57014", "canceling statement due to statement timeout");
    case ST_STOPPED: return sql_fail(err, "57P01", "%s", stop_reason(data_of(session)));
    case ST_CONFLICT:
        sql_error_set(err, "40001", "could not serialize access due to concurrent update");
        /* A lost lock looks like any other conflict to a program, but an operator must be able to tell them apart. */
        if (cause->status == ST_CONFLICT) sql_error_detail(err, "Reason: %s.", cause->text);
        return sql_hint(err, "The transaction might succeed if retried.");
    default: return sql_fail(err, sqlstate_of(st), "%s", cause->text);
    }
}

/* A statement that has lost its snapshot starts again only if little work is lost. Otherwise it would likely lose the next one too. */
static bool may_take_new_snapshot(const struct sql_txn *txn)
{
    enum { REPEATED_US_MAX = 10 * 1000 * 1000 };
    return !txn->historic && (sql_txn_clock_us(txn) - txn->context.statement_time_us < REPEATED_US_MAX ||
                              MUTATION("long_statement_starts_again"));
}

bool sql_txn_ok(struct sql_txn *txn, enum status st, struct sql_error *err)
{
    switch (st) {
    case ST_OK: return true;
    case ST_STALE: return sql_txn_stale(txn, err);
    case ST_EXISTS: return txn->engine->callbacks->report_duplicate(txn, txn_failed_key(txn->data), err);
    case ST_NOT_FOUND:
        if (gate_table(data_gate(data_of(txn->data)), txn->database != NULL ? txn->database->table : UINT32_MAX) !=
            NULL)
            return fail_dropped_storage(txn, err);
        return sql_fail(err, "3D000", "database \"%s\" does not exist", txn->names.database_name);
    case ST_DEADLOCK: usage_add_to_database(txn, USAGE_DEADLOCKS); break;
    case ST_TOO_OLD: txn->run->conflicted |= may_take_new_snapshot(txn); break;
    case ST_CONFLICT: txn->run->conflicted = true; break;
    default: break;
    }
    return sql_data_ok(txn->data, st, &txn->data_error, err);
}

void sql_txn_notice(struct sql_txn *txn, const char *severity, const char *sqlstate, const char *format, ...)
{
    if (!(strcmp(severity, "WARNING") == 0 ? txn->settings->warnings : txn->settings->notices)) return;
    struct sql_error notice;
    char message[2 * sizeof notice.message];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(message, sizeof message, format, arguments);
    va_end(arguments);
    sql_error_set(&notice, sqlstate, "%s", message);
    fiber_return_to_loop();
    txn->notice(txn, severity, &notice);
}

bool sql_txn_set_frees_space(struct sql_txn *txn, bool frees)
{
    data_set_frees_space(txn->side, frees);
    return data_set_frees_space(txn->data, frees);
}
