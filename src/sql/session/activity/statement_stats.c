/* statement_stats.c - how often and how long each kind of statement has run.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/activity/statement_stats.h"

#include "base/audit.h"
#include "base/hash.h"
#include "data/backends.h"
#include "scalar/func/support.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/parse/tokens.h"
#include "sql/session/activity/answers.h"
#include "sql/session/commands/audit_ddl.h"
#include "sql/session/session_internal.h"

enum {
    READ_BYTES_MAX = 1 << 20,  /* of a statement's text; the rest does not tell kinds apart */
    KIND_BYTES_MAX = 16 << 10, /* the same, without the constants */
    SHOWN_BYTES_MAX = 2048,
};

static struct bytes normalized(struct statement_stats *stats, const struct statement *statement)
{
    buf_clear(&stats->text);
    sql_generalize(utf8_clip(statement_text(statement), READ_BYTES_MAX), KIND_BYTES_MAX, &stats->text);
    return buf_view(&stats->text);
}

/* The numbers of parameters do not count, as they depend on the lengths of lists. Nor do spaces, and the comments for those lists. */
static uint64_t query_id_of(struct statement_stats *stats, const struct statement *statement)
{
    struct bytes text = normalized(stats, statement);
    struct sql_token token;
    uint64_t hash = 0;
    for (size_t at = 0; sql_next_token(text, &at, &token);)
        hash = hash64(token.kind == SQL_PARAMETER ? BYTES_LIT("$") : token.text, hash);
    return hash | 1;
}

void statement_stats_begin(struct sql_session *session, struct statement *statement)
{
    struct statement_stats *stats = &session->engine->registry->statement_stats;
    const char *user = sql_txn_user(session->txn);
    uint32_t database = session->txn->database->oid;
    if (statement->query_id == 0) statement->query_id = query_id_of(stats, statement);
    session->last_query_id = statement->query_id;
    uint64_t key = session->last_stats_key = hash64(bytes_str(user), statement->query_id + database);
    struct counted_kind *kind = request_kinds_use(&stats->kinds, key);
    if (kind == NULL) {
        kind = request_kinds_add(&stats->kinds, key, user, utf8_clip(normalized(stats, statement), SHOWN_BYTES_MAX));
        kind->query_id = statement->query_id;
        kind->protocol = PROTOCOL_POSTGRESQL;
        kind->database = database;
    }
    if (audit_is_wanted()) audit_ddl_statement(session, kind->text);
}

/* NULL if it was removed while its statement ran. */
static struct counted_kind *last_kind(const struct sql_session *session)
{
    return map_get(&session->engine->registry->statement_stats.kinds.by_key, session->last_stats_key);
}

void statement_stats_count(struct sql_session *session, bool is_first_part, uint64_t took_ns, uint64_t rows)
{
    struct counted_kind *kind = last_kind(session);
    if (kind == NULL) return;
    kind->rows += rows;
    session->recorded.rows = rows;
    counted_kind_count(kind, is_first_part, took_ns);
}

struct request_kinds *statement_stats_kinds(struct sql_engine *engine)
{
    return &engine->registry->statement_stats.kinds;
}

void statement_stats_deinit(struct statement_stats *stats)
{
    request_kinds_deinit(&stats->kinds);
    buf_deinit(&stats->text);
}

void statement_stats_clear(struct sql_engine *engine)
{
    request_kinds_reset(&engine->registry->statement_stats.kinds);
    request_kinds_reset(backends_kinds(engine->options.data));
}

/* ---- showing them ---- */

void sql_session_describe_last(const struct sql_session *session, struct buf *out)
{
    const struct counted_kind *kind = last_kind(session);
    buf_printf(out, " pid=%u client=%s", session->key.process_id, session->client);
    const char *project = sql_txn_project_name(session->txn);
    if (project != NULL) request_log_field(out, "project", project, LOGGED_NAME_BYTES_MAX);
    request_log_field(out, "user", sql_txn_user(session->txn), LOGGED_NAME_BYTES_MAX);
    request_log_field(out, "database", sql_txn_database(session->txn), LOGGED_NAME_BYTES_MAX);
    if (kind != NULL) request_log_field(out, "statement", kind->text, LOGGED_KIND_BYTES_MAX);
}

enum { COLUMN_USER = 1 };
const struct function_column statement_stats_columns[] = {
    {"dbid", TYPE_OID},    {"usename", TYPE_NAME},      {"queryid", TYPE_INT8},  {"query", TYPE_TEXT},
    {"calls", TYPE_INT8},  {"rows", TYPE_INT8},         {"total_ns", TYPE_INT8}, {"min_ns", TYPE_INT8},
    {"max_ns", TYPE_INT8}, {"squares_ms", TYPE_FLOAT8}, {"protocol", TYPE_TEXT}, {0}};

static void put_kind(const struct counted_kind *kind, struct buf *out)
{
    bool is_sql = kind->protocol == PROTOCOL_POSTGRESQL;
    answer_put_number_if(out, is_sql, kind->database);
    answer_put_text_or_null(out, kind->user[0] != 0 ? kind->user : NULL);
    answer_put_number(out, (int64_t)kind->query_id);
    answer_put_foreign_text(out, kind->text, is_sql ? SHOWN_BYTES_MAX : FOREIGN_TEXT_BYTES_MAX);
    answer_put_number(out, (int64_t)kind->calls);
    answer_put_number_if(out, is_sql, (int64_t)kind->rows);
    const uint64_t times_ns[] = {kind->total_ns, kind->min_ns, kind->max_ns};
    for (size_t i = 0; i < ARRAY_COUNT(times_ns); i++) answer_put_number(out, (int64_t)times_ns[i]);
    answer_put_number(out, value_float(kind->squares_ms).i); /* its bits */
    answer_put_text(out, bytes_str(protocol_name(kind->protocol)));
}

static void put_kinds(const struct request_kinds *kinds, struct buf *out)
{
    for (struct link *link = list_first(&kinds->by_use); link != NULL; link = list_next(&kinds->by_use, link)) {
        const struct counted_kind *kind = CONTAINER_OF(link, struct counted_kind, in_by_use);
        if (kind->calls != 0) put_kind(kind, out);
    }
}

void statement_stats_put(struct sql_engine *engine, struct buf *out)
{
    put_kinds(&engine->registry->statement_stats.kinds, out);
    put_kinds(backends_kinds(engine->options.data), out);
}

/* Other users' statements are for administrators alone. */
bool statement_stats_rows(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error ignored;
    if (state->data == NULL && !answers_ask_and_keep(call, state, ASK_STATEMENTS)) return false;
    while (answers_take_row(call, state, row))
        if ((!row[COLUMN_USER].null && bytes_equal(value_view(row[COLUMN_USER]), bytes_str(sql_txn_user(txn)))) ||
            privileges_check_cluster(txn, MAY_ADMINISTER, &ignored))
            return true;
    return end_of_set(state);
}

bool statement_stats_reset(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct buf answer = {0};
    bool ok = privileges_check_cluster(txn, MAY_ADMINISTER, call->context->error) &&
              answers_ask(txn, ASK_TO_RESET_STATEMENTS, 0, &answer, call->context->error);
    buf_deinit(&answer);
    *out = value_string("");
    return ok;
}
