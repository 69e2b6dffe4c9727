/* workload.c - see workload.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/advice/workload.h"

#include <stdlib.h>

#include "scalar/value/scalar.h"
#include "sql/distribute/record_survey.h"
#include "sql/parse/tokens.h"
#include "sql/session/activity/answers.h"
#include "sql/session/session_internal.h"

/* ---- gathering ---- */

enum origin { COUNTED, RECORDED, ORIGINS };

struct sums {
    const char *text;
    uint64_t calls[ORIGINS], total_ns[ORIGINS];
};

struct gathering {
    struct arena *arena;
    struct map by_query_id; /* struct sums */
};

static struct sums *add(struct gathering *gathering, uint64_t query_id, enum origin origin, uint64_t calls,
                        uint64_t total_ns)
{
    struct sums *sums = map_get(&gathering->by_query_id, query_id);
    if (sums == NULL) map_set(&gathering->by_query_id, query_id, sums = ARENA_NEW(gathering->arena, struct sums));
    sums->calls[origin] += calls;
    sums->total_ns[origin] += total_ns;
    return sums;
}

static void set_text(struct gathering *gathering, struct sums *sums, struct bytes text)
{
    if (sums != NULL && sums->text == NULL) sums->text = arena_string(gathering->arena, text);
}

/* The columns are those of statement_stats_columns. */
static bool add_counted(struct sql_txn *txn, struct gathering *gathering, struct sql_error *err)
{
    enum { DATABASE, QUERY_ID = 2, TEXT, CALLS, TOTAL_NS = 6, COLUMNS = 11 };
    struct buf rows = {};
    bool ok = answers_ask(txn, ASK_STATEMENTS, 0, &rows, err) && arena_check(gathering->arena, rows.n, err);
    for (struct reader in = reader_of(buf_view(&rows)); ok && reader_left(&in) != 0 && !in.failed;) {
        struct value row[COLUMNS];
        for (size_t i = 0; i < COLUMNS; i++) row[i] = answer_get(&in);
        if (in.failed || row[DATABASE].null || row[DATABASE].i != txn->database->oid) continue;
        set_text(gathering,
                 add(gathering, (uint64_t)row[QUERY_ID].i, COUNTED, (uint64_t)row[CALLS].i, (uint64_t)row[TOTAL_NS].i),
                 value_view(row[TEXT]));
        ok = sql_txn_poll(txn, err);
    }
    buf_deinit(&rows);
    return ok;
}

/* A text may come before the runs that it belongs to. */
static bool add_recorded(struct sql_txn *txn, struct gathering *gathering, struct sql_error *err)
{
    uint64_t now_ms = env_wall_ms(txn->engine->env);
    struct record_question question = {RECORD_PART(RECORD_STATEMENT) | RECORD_PART(RECORD_TEXT),
                                       {now_ms - MIN(now_ms, RECORD_KEPT_MS)},
                                       .until_ms = UINT64_MAX,
                                       .sight = SEES_PROJECT};
    const struct record_answer *answers;
    struct record_row row;
    size_t count;
    if (!record_survey(txn, &question, gathering->arena, &answers, &count, err)) return false;
    for (size_t i = 0; i < 2 * count; i++) {
        for (struct reader in = reader_of(answers[i / 2].rows); record_row_next(&in, &row);) {
            if (i % 2 == 0 && row.part == RECORD_STATEMENT && row.database_oid == txn->database->oid)
                add(gathering, row.query_id, RECORDED, record_figure(&row, FIGURE_COUNT),
                    record_figure(&row, FIGURE_TOTAL_NS));
            if (i % 2 == 1 && row.part == RECORD_TEXT)
                set_text(gathering, map_get(&gathering->by_query_id, row.query_id), row.text);
            if (!sql_txn_poll(txn, err)) return false;
        }
    }
    return true;
}

static int most_time_first(const void *left, const void *right)
{
    const struct workload_statement *a = left, *b = right;
    return a->total_ms != b->total_ms ? (a->total_ms > b->total_ms ? -1 : 1)
                                      : (a->query_id > b->query_id) - (a->query_id < b->query_id);
}

/* The record reaches further back, but lacks the newest runs, and may be off. Both count the others, so the greater one stands. */
bool workload_gather(struct sql_txn *txn, struct arena *arena, struct workload *out, struct sql_error *err)
{
    struct gathering gathering = {arena};
    bool ok = add_counted(txn, &gathering, err) && add_recorded(txn, &gathering, err);
    uint64_t query_id;
    void *found;
    *out = (struct workload){ARENA_ARRAY(arena, struct workload_statement, gathering.by_query_id.count)};
    for (size_t at = 0; map_each(&gathering.by_query_id, &at, &query_id, &found);) {
        const struct sums *sums = found;
        enum origin origin = sums->calls[RECORDED] > sums->calls[COUNTED] ? RECORDED : COUNTED;
        if (sums->text != NULL)
            out->statements[out->count++] = (struct workload_statement){
                (int64_t)query_id, sums->text, sums->calls[origin], (double)sums->total_ns[origin] / NS_PER_MS};
    }
    map_deinit(&gathering.by_query_id);
    if (out->count != 0) qsort(out->statements, out->count, sizeof *out->statements, most_time_first);
    return ok;
}

/* ---- the syntax ---- */

enum { PARAMETERS_MAX = 1024 }; /* a text of the workload has no room for more */

struct restoring {
    struct bytes text;
    size_t at;
    struct buf *out;
    struct bytes parameters[PARAMETERS_MAX];
    size_t parameter_count;
};

/* A folded list leaves gaps among the numbers, and a parameter that is never used has no type. */
static void put_parameter(struct restoring *r, struct bytes name)
{
    size_t i = 0;
    while (i < r->parameter_count && !bytes_equal(r->parameters[i], name)) i++;
    if (i == r->parameter_count && i < PARAMETERS_MAX) r->parameters[r->parameter_count++] = name;
    buf_printf(r->out, "$%zu", i + 1);
}

static bool take_parameter(struct restoring *r, struct sql_token *out)
{
    size_t ahead = r->at;
    if (!sql_next_token(r->text, &ahead, out) || out->kind != SQL_PARAMETER) return false;
    r->at = ahead;
    return true;
}

/* As after numeric in `numeric($1, $2)`. */
static void skip_modifiers(struct restoring *r)
{
    struct sql_token token;
    size_t start = r->at;
    if (!sql_take_words(r->text, &r->at, "(")) return;
    while (take_parameter(r, &token) && sql_take_words(r->text, &r->at, ",")) continue;
    if (!sql_take_words(r->text, &r->at, ")")) r->at = start;
}

/* `GROUP BY $1, $2` had the numbers of results, which are most often the first ones. */
static void put_group_numbers(struct restoring *r)
{
    struct sql_token token;
    for (unsigned number = 1; take_parameter(r, &token); number++) {
        buf_printf(r->out, " %u", number);
        if (!sql_take_words(r->text, &r->at, ",")) return;
        buf_put_u8(r->out, ',');
    }
}

void workload_restore_syntax(struct bytes text, struct buf *out)
{
    struct restoring r = {text, .out = out};
    struct sql_token token, parameter, last = {SQL_SYMBOL};
    for (size_t end = 0; sql_next_token(text, &r.at, &token); end = r.at, last = token) {
        if (token.text.p != text.p + end) buf_put_u8(out, ' ');
        if (sql_token_among(token, "interval date time timestamp timestamptz uuid json jsonb") &&
            take_parameter(&r, &parameter)) {
            put_parameter(&r, parameter.text);
            buf_put_text(out, "::");
        }
        if (token.kind == SQL_PARAMETER) put_parameter(&r, token.text);
        else buf_put_bytes(out, token.text);
        if (sql_token_among(token, "numeric decimal varchar varying char character timestamp timestamptz vector"))
            skip_modifiers(&r);
        if (sql_token_among(last, "group") && sql_token_among(token, "by")) put_group_numbers(&r);
    }
}
