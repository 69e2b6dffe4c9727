/* statement_stats.c - how often and how long each kind of statement has run.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/activity/statement_stats.h"

#include "base/audit.h"
#include "base/hash.h"
#include "data/backends.h"
#include "data/clock.h"
#include "router/gate/gate.h"
#include "scalar/func/support.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/catalog/txn/usage.h"
#include "sql/distribute/survey.h"
#include "sql/parse/tokens.h"
#include "sql/session/activity/answers.h"
#include "sql/session/commands/audit_ddl.h"
#include "sql/session/session_internal.h"
#include "sql/system/system.h"

enum {
    READ_BYTES_MAX = 1 << 20,  /* of a statement's text; the rest does not tell kinds apart */
    KIND_BYTES_MAX = 16 << 10, /* the same, without the constants */
    SHOWN_BYTES_MAX = 2048,
};

static struct bytes normalized(struct statement_stats *stats, struct bytes text)
{
    buf_clear(&stats->text);
    sql_generalize(utf8_clip(text, READ_BYTES_MAX), KIND_BYTES_MAX, &stats->text);
    return buf_view(&stats->text);
}

/* The numbers of parameters do not count, as they depend on the lengths of lists. Nor do spaces, and the comments for those lists. */
uint64_t query_id_of_text(struct sql_engine *engine, struct bytes text)
{
    text = normalized(&engine->registry->statement_stats, text);
    struct sql_token token;
    uint64_t hash = 0;
    for (size_t at = 0; sql_next_token(text, &at, &token);)
        hash = hash64(token.kind == SQL_PARAMETER ? BYTES_LIT("$") : token.text, hash);
    return hash | 1;
}

uint64_t statement_query_id(struct sql_engine *engine, struct statement *statement)
{
    if (statement->query_id == 0) statement->query_id = query_id_of_text(engine, statement_text(statement));
    return statement->query_id;
}

void statement_stats_begin(struct sql_session *session, struct statement *statement)
{
    struct statement_stats *stats = &session->engine->registry->statement_stats;
    const char *user = sql_txn_user(session->txn);
    uint32_t database = session->txn->database->oid;
    session->last_query_id = statement_query_id(session->engine, statement);
    usage_begin_work(&session->txn->runtime);
    session->work_before = usage_work(&session->txn->runtime);
    uint64_t key = session->last_stats_key = hash64(bytes_str(user), statement->query_id + database);
    struct counted_kind *kind = request_kinds_use(&stats->kinds, key);
    if (kind == NULL) {
        kind = request_kinds_add(&stats->kinds, key, user,
                                 utf8_clip(normalized(stats, statement_text(statement)), SHOWN_BYTES_MAX));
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
    request_work_add(&kind->work, session->work_before, usage_work(&session->txn->runtime));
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

enum { COLUMN_USER = 1, COLUMN_FIRST_WORK = 11 };
#define STATEMENT_COLUMNS                                                                                           \
    {"dbid", TYPE_OID}, {"usename", TYPE_NAME}, {"queryid", TYPE_INT8}, {"query", TYPE_TEXT}, {"calls", TYPE_INT8}, \
        {"rows", TYPE_INT8}, {"total_ns", TYPE_INT8}, {"min_ns", TYPE_INT8}, {"max_ns", TYPE_INT8},                 \
        {"squares_ms", TYPE_FLOAT8},                                                                                \
    {                                                                                                               \
        "protocol", TYPE_TEXT                                                                                       \
    }
const struct function_column statement_stats_columns[] = {STATEMENT_COLUMNS, {0}};
const struct function_column statement_work_columns[] = {
    STATEMENT_COLUMNS,      {"rows_read", TYPE_INT8},     {"blocks_hit", TYPE_INT8},      {"blocks_read", TYPE_INT8},
    {"read_ns", TYPE_INT8}, {"spilled_bytes", TYPE_INT8}, {"unspilled_bytes", TYPE_INT8}, {0}};
static_assert(ARRAY_COUNT(statement_work_columns) == COLUMN_FIRST_WORK + WORK_COUNTS + 1);
const struct function_column statement_info_columns[] = {{"evictions", TYPE_INT8}, {"reset_at", TYPE_TIMESTAMPTZ}, {0}};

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

static void put_kinds(const struct request_kinds *kinds, bool with_work, struct buf *out)
{
    for (struct link *link = list_first(&kinds->by_use); link != NULL; link = list_next(&kinds->by_use, link)) {
        const struct counted_kind *kind = CONTAINER_OF(link, struct counted_kind, in_by_use);
        if (kind->calls == 0) continue;
        put_kind(kind, out);
        for (size_t i = 0; with_work && i < WORK_COUNTS; i++)
            answer_put_number_if(out, kind->protocol == PROTOCOL_POSTGRESQL, (int64_t)kind->work.of[i]);
    }
}

/* ASK_TO_RESET_SOME is followed by a database's oid u32, a query id u64, and the name of a user. */
void statement_stats_respond(struct sql_engine *engine, struct bytes question, struct buf *answer)
{
    struct statement_stats *stats = &engine->registry->statement_stats;
    struct request_kinds *tables[] = {&stats->kinds, backends_kinds(engine->options.data)};
    struct reader in = reader_of(question);
    enum question asked = reader_u8(&in);
    struct kind_filter filter = {};
    if (asked == ASK_TO_RESET_SOME) {
        filter.database = reader_u32(&in);
        filter.query_id = reader_u64(&in);
        filter.user = reader_bytes(&in, reader_left(&in));
    }
    if (in.failed) return;
    for (size_t i = 0; i < ARRAY_COUNT(tables); i++) {
        if (asked == ASK_STATEMENTS || asked == ASK_STATEMENT_WORK)
            put_kinds(tables[i], asked == ASK_STATEMENT_WORK, answer);
        if (asked == ASK_TO_RESET_STATEMENTS || asked == ASK_TO_RESET_SOME) request_kinds_reset(tables[i], filter);
        if (asked == ASK_TO_RESET_STATEMENTS) tables[i]->evictions = 0;
    }
    if (asked == ASK_TO_RESET_STATEMENTS)
        stats->reset_us = (int64_t)data_wall_ms(engine->options.data) * 1000 - SQL_EPOCH_UNIX_US;
    if (asked != ASK_STATEMENTS_INFO) return;
    answer_put_number(answer, (int64_t)(tables[0]->evictions + tables[1]->evictions));
    answer_put_number_if(answer, stats->reset_us != 0, stats->reset_us);
}

static bool shards_tell_work(struct sql_txn *txn)
{
    return gate_has_feature(data_gate(data_of(txn->data)), FEATURE_ADVICE);
}

/* Other users' statements are for administrators alone. */
bool statement_stats_rows(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error ignored;
    bool wants_work = call->function->columns == statement_work_columns;
    if (state->data == NULL) {
        state->position = wants_work && shards_tell_work(txn) ? WORK_COUNTS : 0;
        if (!answers_ask_and_keep(call, state, state->position != 0 ? ASK_STATEMENT_WORK : ASK_STATEMENTS))
            return false;
    }
    for (size_t i = 0; wants_work && i < WORK_COUNTS; i++) row[COLUMN_FIRST_WORK + i] = value_null();
    for (struct reader *in = state->data; reader_left(in) != 0 && !in->failed;) {
        for (int64_t i = 0; i < COLUMN_FIRST_WORK + state->position; i++) row[i] = answer_get(in);
        bool is_own = !row[COLUMN_USER].null && bytes_equal(value_view(row[COLUMN_USER]), bytes_str(sql_txn_user(txn)));
        if (!in->failed && (is_own || privileges_check_cluster(txn, MAY_ADMINISTER, &ignored))) return true;
    }
    return end_of_set(state);
}

bool statement_stats_info(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    if (!shards_tell_work(call->context->txn)) return end_of_set(state);
    if (state->data == NULL && !answers_ask_and_keep(call, state, ASK_STATEMENTS_INFO)) return false;
    return answers_take_row(call, state, row) || end_of_set(state);
}

bool statement_stats_reset(struct call *call, const struct value *arguments, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    enum { USER, DATABASE, QUERY };
    int64_t chosen[] = {[USER] = 0, [DATABASE] = 0, [QUERY] = 0};
    for (size_t i = 0; i < call->argument_count; i++) chosen[i] = arguments[i].i;
    bool resets_all = chosen[USER] == 0 && chosen[DATABASE] == 0 && chosen[QUERY] == 0;
    *out = value_string("");
    if (!privileges_check_cluster(txn, MAY_ADMINISTER, err)) return false;
    if (!resets_all && !sql_txn_ok(txn,
                                   gate_require_version(data_gate(data_of(txn->data)), FEATURE_ADVICE,
                                                        "a selective reset of pg_stat_statements", &txn->data_error),
                                   err))
        return false;
    const char *user = chosen[USER] != 0 ? system_role_name(call->context, (uint32_t)chosen[USER]) : "";
    if (user == NULL) return true; /* it has no statements */
    struct buf question = {}, answer = {};
    buf_put_u8(&question, resets_all ? ASK_TO_RESET_STATEMENTS : ASK_TO_RESET_SOME);
    buf_put_u32(&question, (uint32_t)chosen[DATABASE]);
    if (!resets_all) {
        buf_put_u64(&question, (uint64_t)chosen[QUERY]);
        buf_put_text(&question, user);
    }
    bool ok = survey_ask(txn, buf_view(&question), &answer, err);
    buf_deinit(&question);
    buf_deinit(&answer);
    return ok;
}
