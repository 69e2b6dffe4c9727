/* record_functions.c - cairn.why() and the other functions that read the record. docs/reference/record.md describes them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The first call of each asks all nodes, and has a worker put their answers in order. Each row is then made from one item of that
 * result. A column's name says which field of the item it shows, so the functions differ only in their questions and their columns. */
#include <inttypes.h>

#include "base/buf_array.h"
#include "data/access/project.h"
#include "data/record/causes.h"
#include "scalar/func/support.h"
#include "scalar/value/datetime.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/txn.h"
#include "sql/distribute/record_survey.h"
#include "sql/system/cairn/key_owners.h"

#define WHY_SPAN_MS (5 * RECORD_MINUTE_MS)
enum {
    WHY_INTERVALS = 30,
    SLOWER_INTERVALS = 24,
    FINEST_STEP_MS = 5000,
    GATHERED_BYTES_MAX = 64 << 20,
    GATHERED_GROWTH = 6, /* of a row, from an answer to a table */
    COLUMNS_MAX = 32
};

enum listing_kind { WHY, SLOWER, WHO_CHANGED, FAILURES, STATEMENTS, PLANS, WAITS, EVENTS };

struct listing {
    enum listing_kind kind;
    struct record_question question;
    const struct record_answer *answers;
    size_t answer_count;

    struct record_table table;
    struct arena texts;
    struct buf items;   /* struct cause, struct slowdown, or pointers to rows */
    struct map holders; /* by transaction */
    uint8_t fields[COLUMNS_MAX];
};

static void listing_release(void *listing)
{
    struct listing *l = listing;
    record_table_clear(&l->table);
    arena_deinit(&l->texts);
    buf_deinit(&l->items);
    map_deinit(&l->holders);
}

/* ---- questions ---- */

static bool is_given(const struct call *call, const struct value *arguments, size_t i)
{
    return i < call->argument_count && !arguments[i].null;
}

/* An infinite time is the beginning or the end of the record. */
static uint64_t time_argument(const struct call *call, const struct value *arguments, size_t i, uint64_t default_ms)
{
    const int64_t far_us = INT64_C(1) << 52;
    if (!is_given(call, arguments, i)) return default_ms;
    return (uint64_t)(MIN(MAX(arguments[i].i, -SQL_EPOCH_UNIX_US), far_us) + SQL_EPOCH_UNIX_US) / 1000;
}

static bool length_argument(struct call *call, const struct value *arguments, size_t i, uint64_t *out_ms)
{
    if (!is_given(call, arguments, i)) return true;
    __int128 ms = interval_span(interval_of(arguments[i])) / 1000;
    if (ms < 1000 || ms > RECORD_KEPT_MS)
        return sql_fail(call->context->error, "22023", "the interval of %s must be from 1 second to 14 days",
                        call->function->name);
    *out_ms = (uint64_t)ms;
    return true;
}

static struct record_intervals divided(uint64_t since_ms, uint64_t until_ms, uint64_t count)
{
    return (struct record_intervals){since_ms, ((until_ms - MIN(since_ms, until_ms)) / count / FINEST_STEP_MS + 1) *
                                                   FINEST_STEP_MS};
}

static bool ask_why(struct call *call, const struct value *arguments, uint64_t now_ms, struct record_question *q)
{
    uint64_t span_ms = WHY_SPAN_MS, at_ms = time_argument(call, arguments, 0, now_ms);
    if (!length_argument(call, arguments, 1, &span_ms)) return false;
    if (at_ms > now_ms + span_ms / 2 || at_ms + RECORD_KEPT_MS < now_ms)
        return sql_fail(call->context->error, "22023", "the record has the last 14 days, and this time is %s",
                        at_ms > now_ms ? "in the future" : "earlier");
    uint64_t end_ms = MIN(at_ms + span_ms / 2, now_ms);
    if (end_ms < now_ms) q->until_ms = end_ms;
    q->intervals = divided(end_ms - span_ms, end_ms, WHY_INTERVALS);
    q->earlier_ms = RECORD_DAY_MS;
    return true;
}

static enum record_sight sight_of(struct sql_txn *txn)
{
    struct sql_error ignored;
    if (privileges_check_cluster(txn, MAY_ADMINISTER, &ignored))
        return SEES_ALL_PROJECTS; /* if this is the default one */
    return privileges_check_cluster(txn, MAY_MONITOR, &ignored) ? SEES_CLUSTER : SEES_OWN;
}

static bool make_question(struct call *call, const struct value *arguments, struct record_question *q)
{
    enum {
        TEXT = RECORD_PART(RECORD_TEXT),
        RUNS = RECORD_PART(RECORD_STATEMENT) | TEXT,
        READS = RECORD_PART(RECORD_READS)
    };
    static const uint32_t parts[] = {[WHY] = CAUSES_PARTS,
                                     [SLOWER] = RUNS | READS,
                                     [WHO_CHANGED] = RECORD_PART(RECORD_EVENT),
                                     [FAILURES] = RECORD_PART(RECORD_FAILURE) | RECORD_PART(RECORD_EVENT) | TEXT,
                                     [STATEMENTS] = RUNS,
                                     [PLANS] = RUNS | READS | RECORD_PART(RECORD_PLAN) | RECORD_PART(RECORD_TIMED_PLAN),
                                     [WAITS] = RECORD_PART(RECORD_WAIT) | RECORD_PART(RECORD_HOLDER) | TEXT,
                                     [EVENTS] = RECORD_PART(RECORD_EVENT)};
    struct sql_txn *txn = call->context->txn;
    enum listing_kind kind = (enum listing_kind)call->function->variant;
    uint64_t now_ms = env_wall_ms(txn->engine->env);
    /* Without an end it takes all, as other nodes' clocks may be ahead. */
    *q = (struct record_question){parts[kind], .until_ms = UINT64_MAX, .sight = sight_of(txn),
                                  .user = bytes_str(sql_txn_user(txn))};
    if (kind == WHY) return ask_why(call, arguments, now_ms, q);
    if (kind == WHO_CHANGED) {
        if (is_given(call, arguments, 0)) q->word = utf8_clip(value_view(arguments[0]), 1024);
        q->intervals = (struct record_intervals){time_argument(call, arguments, 1, 0), 1};
        q->kinds = EVENTS_OF_CHANGES;
        return true;
    }
    uint64_t since_ms = time_argument(call, arguments, 0, now_ms - (kind <= FAILURES ? RECORD_DAY_MS : RECORD_HOUR_MS));
    q->intervals = kind == SLOWER ? divided(since_ms, now_ms, SLOWER_INTERVALS)
                                  : (struct record_intervals){since_ms, kind == EVENTS};
    q->earlier_ms = kind == SLOWER ? RECORD_DAY_MS : 0;
    q->until_ms = time_argument(call, arguments, 1, UINT64_MAX);
    q->kinds = kind == FAILURES ? EVENTS_OF_JOBS : EVENTS_ALL;
    return length_argument(call, arguments, 2, &q->intervals.step_ms);
}

/* ---- putting the answers in order, on a worker ---- */

static int oldest_first(const struct record_row *a, const struct record_row *b)
{
    return (a->first_ms > b->first_ms) - (a->first_ms < b->first_ms);
}

static int newest_first(const struct record_row *a, const struct record_row *b)
{
    return (a->last_ms < b->last_ms) - (a->last_ms > b->last_ms);
}

/* A row loses the fields that the function has no column for, so that those which then look alike are added up. */
static void gather_rows(struct listing *l, const struct record_answer *answer)
{
    struct record_row row;
    for (struct reader in = reader_of(answer->rows); record_row_next(&in, &row);) {
        if (!record_is_note(row.part) && l->kind != FAILURES && l->kind != PLANS) row.node = answer->node_id;
        if (row.part == RECORD_STATEMENT && l->kind == PLANS)
            row = (struct record_row){row.part,
                                      row.project,
                                      .query_id = row.query_id,
                                      .plan_id = row.plan_id,
                                      .first_ms = row.first_ms,
                                      .last_ms = row.last_ms,
                                      .figures = row.figures};
        record_table_add(&l->table, &row);
    }
}

static void list_rows(struct listing *l)
{
    record_table_sort(&l->table, l->kind <= FAILURES ? newest_first : oldest_first);
    for (size_t i = 0; i < record_table_size(&l->table); i++) {
        const struct record_row *row = record_table_at(&l->table, i);
        if (row->part == RECORD_HOLDER) map_set(&l->holders, row->transaction, (void *)(uintptr_t)row);
        else if (!record_is_note(row->part) && (l->kind != PLANS || row->plan_id != 0))
            buf_put(&l->items, (const void *)&row, sizeof(struct record_row *));
    }
}

static void arrange(void *listing)
{
    struct listing *l = listing;
    l->table = (struct record_table){l->question.intervals, GATHERED_BYTES_MAX};
    for (size_t i = 0; i < l->answer_count; i++)
        if (l->kind <= SLOWER) series_gather(&l->table, l->answers[i].node_id, l->answers[i].rows);
        else gather_rows(l, &l->answers[i]);
    if (l->kind <= SLOWER) series_sort(&l->table);
    if (l->kind == WHY) causes_find(&l->table, &l->texts, &l->items);
    else if (l->kind == SLOWER) slowdowns_find(&l->table, &l->items);
    else list_rows(l);
}

static bool ask_nodes(struct call *call, struct listing *l)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    size_t answer_bytes = 0;
    if (!record_survey(txn, &l->question, call->state_arena, &l->answers, &l->answer_count, err)) return false;
    for (size_t i = 0; i < l->answer_count; i++) answer_bytes += l->answers[i].rows.n;
    if (!arena_check(call->state_arena, MIN(answer_bytes * GATHERED_GROWTH, (size_t)GATHERED_BYTES_MAX), err) ||
        !sql_txn_ok(txn, data_offload(txn->side, arrange, l, &txn->data_error), err))
        return false;
    if (l->table.is_cut)
        sql_txn_notice(txn, "WARNING", "01000",
                       "the nodes have too many rows, so some are left out: ask for a shorter time");
    return true;
}

/* A record that begins later than the default day has nothing to compare with. Its first half is then compared with its second. */
static bool ask_of_young_record(struct call *call, struct listing *l)
{
    uint64_t first_ms = UINT64_MAX, now_ms = env_wall_ms(call->context->txn->engine->env);
    for (struct series s = {&l->table}; series_next(&s);) first_ms = MIN(first_ms, series_at(&s, s.first)->first_ms);
    if (first_ms < l->question.intervals.since_ms || first_ms > now_ms) return true;
    listing_release(l);
    l->question.intervals = divided(first_ms / 2 + now_ms / 2, now_ms, SLOWER_INTERVALS);
    return ask_nodes(call, l);
}

/* ---- columns ---- */

/* clang-format off */
#define FIELDS(X) \
    X(rank) X(cause) X(summary) X(advice) X(seconds) X(time) X(began) X(first) X(ended) X(last) X(project) X(node) \
    X(database) X(protocol) X(usename) X(pid) X(queryid) X(query) X(planid) X(planid_now) X(planid_before) \
    X(plan_changed) X(reads) X(reads_now) X(reads_before) X(plan) X(timed_plan) X(before_ms) X(now_ms) X(factor) \
    X(kind) X(wait) X(object) X(detail) X(job) X(code) X(reason) X(blocker_pid) X(blocker_usename) X(blocker_query) \
    X(calls) X(count) X(rows) X(rows_read) X(spilled_bytes) X(total_ms) X(mean_ms) X(max_ms) X(p50_ms) X(p99_ms) \
    X(locks_ms) X(consensus_ms) X(disk_ms) X(nodes_ms) X(cpu_ms) X(other_ms)
/* clang-format on */
#define AS_ENUM(name) FIELD_##name,
#define AS_TEXT(name) #name,
enum field { FIELDS(AS_ENUM) };
static const char *const field_names[] = {FIELDS(AS_TEXT)};
_Static_assert(FIELD_other_ms - FIELD_locks_ms == TIME_OTHER - TIME_LOCKS, "in the order of enum time_kind");

/* One row of a function. A cause or a slowdown also has what it shares with rows in `row`. */
struct item {
    struct sql_context *context;
    struct listing *listing;
    int64_t rank;
    struct record_row row;
    struct record_figures figures;
    struct cause cause;
    struct slowdown slowdown;
};

/* The texts of other protocols' clients may be any bytes. */
static struct value text_value(const struct item *item, struct bytes text)
{
    struct sql_error ignored;
    if (text.n == 0) return value_null();
    if (sql_check_utf8(text, &ignored)) return value_bytes(text);
    uint8_t *copy = arena_copy(item->context->arena, text.p, text.n);
    for (size_t i = 0; i < text.n; i++)
        if (copy[i] >= 0x80 || copy[i] == 0) copy[i] = '?';
    return value_bytes(bytes_of(copy, text.n));
}

static struct value id_value(uint64_t id) { return id != 0 ? value_int((int64_t)id) : value_null(); }
static struct value time_value(uint64_t ms) { return value_int((int64_t)ms * 1000 - SQL_EPOCH_UNIX_US); }
static struct value ms_value(double ns) { return value_float(__builtin_round(ns / 1000) / 1000); }
static struct value count_value(const struct item *item, int figure)
{
    return value_int((int64_t)MIN(item->figures.of[figure], INT64_MAX));
}

static struct value note_value(const struct item *item, enum record_part note, struct record_row row, uint64_t plan_id)
{
    row.plan_id = plan_id;
    return text_value(item, record_table_note(&item->listing->table, note, &row));
}

static struct value project_value(const struct item *item)
{
    const struct access *access = data_access(data_of(item->context->txn->side));
    if (item->row.project == PROJECT_DEFAULT) return value_string("default");
    const struct project *project = access != NULL
                                        ? policy_project(access_cluster_policy(access), (uint32_t)item->row.project)
                                        : NULL;
    return project != NULL ? value_string(arena_strdup(item->context->arena, project->name)) : value_null();
}

/* For a key, the object of the asker's own project that it belongs to, if that can be found. */
static struct value object_value(const struct item *item)
{
    const struct record_row *row = &item->row;
    bool is_own_key = item->cause.is_of_key && row->project == data_project(data_of(item->context->txn->side));
    struct bytes owner = is_own_key && row->object.n != 0 ? key_owner_name(item->context, row->object, row->prefix)
                                                          : (struct bytes){0};
    return text_value(item, owner.n != 0 ? owner : row->object);
}

static struct value blocker_value(const struct item *item, enum field field)
{
    const struct record_row *holder = map_get(&item->listing->holders, item->row.blocker);
    if (holder == NULL) return value_null();
    return field == FIELD_blocker_pid       ? id_value(holder->process_id)
           : field == FIELD_blocker_usename ? text_value(item, holder->user)
                                            : note_value(item, RECORD_TEXT, *holder, 0);
}

static struct value field_value(const struct item *item, enum field field)
{
    const struct record_row *row = &item->row;
    const struct runs *before = &item->slowdown.before, *now = &item->slowdown.now;
    const uint64_t *figures = item->figures.of;
    bool is_job = row->part == RECORD_EVENT;
    switch (field) {
    case FIELD_rank: return value_int(item->rank);
    case FIELD_cause: return value_string(item->cause.name);
    case FIELD_summary: return text_value(item, bytes_str(item->cause.summary));
    case FIELD_advice: return value_string(item->cause.advice);
    case FIELD_seconds:
        return ms_value(item->listing->kind == WHY ? item->cause.lost_ns / 1000 : 1e6 * (double)figures[FIGURE_COUNT]);
    case FIELD_began:
    case FIELD_first: return time_value(row->first_ms);
    case FIELD_time:
    case FIELD_ended:
    case FIELD_last: return time_value(row->last_ms);
    case FIELD_project: return project_value(item);
    case FIELD_node: return id_value(row->node);
    case FIELD_database: return text_value(item, row->database);
    case FIELD_protocol: return value_string(is_job ? "job" : protocol_name((enum protocol)row->protocol));
    case FIELD_usename: return text_value(item, row->user);
    case FIELD_pid: return id_value(row->process_id);
    case FIELD_queryid: return id_value(row->query_id);
    case FIELD_query: return note_value(item, RECORD_TEXT, *row, 0);
    case FIELD_planid:
    case FIELD_planid_now: return id_value(row->plan_id);
    case FIELD_planid_before: return id_value(before->plan_id);
    case FIELD_plan_changed: return value_bool(before->plan_id != row->plan_id);
    case FIELD_reads:
    case FIELD_reads_now: return note_value(item, RECORD_READS, *row, row->plan_id);
    case FIELD_reads_before: return note_value(item, RECORD_READS, *row, before->plan_id);
    case FIELD_plan: return note_value(item, RECORD_PLAN, *row, row->plan_id);
    case FIELD_timed_plan: return note_value(item, RECORD_TIMED_PLAN, *row, row->plan_id);
    case FIELD_before_ms: return ms_value(runs_mean(before, before->total_ns));
    case FIELD_now_ms: return ms_value(runs_mean(now, now->total_ns));
    case FIELD_factor:
        return ms_value(1e6 * runs_mean(now, now->total_ns) / MAX(runs_mean(before, before->total_ns), 1));
    case FIELD_kind:
    case FIELD_wait: return text_value(item, row->name);
    case FIELD_object: return object_value(item);
    case FIELD_detail: return text_value(item, row->text);
    case FIELD_job: return text_value(item, row->object);
    case FIELD_code: return text_value(item, row->code);
    case FIELD_reason: return text_value(item, is_job ? row->text : row->name);
    case FIELD_blocker_pid:
    case FIELD_blocker_usename:
    case FIELD_blocker_query: return blocker_value(item, field);
    case FIELD_calls:
    case FIELD_count: return count_value(item, FIGURE_COUNT);
    case FIELD_rows: return count_value(item, FIGURE_ROWS);
    case FIELD_rows_read: return count_value(item, FIGURE_ROWS_READ);
    case FIELD_spilled_bytes: return count_value(item, FIGURE_SPILLED_BYTES);
    case FIELD_total_ms: return ms_value((double)figures[FIGURE_TOTAL_NS]);
    case FIELD_mean_ms: return ms_value((double)figures[FIGURE_TOTAL_NS] / (double)MAX(figures[FIGURE_COUNT], 1));
    case FIELD_max_ms: return ms_value((double)figures[FIGURE_MAX_NS]);
    case FIELD_p50_ms: return ms_value(record_quantile_ns(&item->figures, 0.5));
    case FIELD_p99_ms: return ms_value(record_quantile_ns(&item->figures, 0.99));
    default:
        return row->protocol == PROTOCOL_POSTGRESQL
                   ? ms_value((double)figures[FIGURE_SPENT_NS + (field - FIELD_locks_ms)])
                   : value_null();
    }
}

static bool take_item(const struct listing *l, size_t i, struct item *out)
{
    if (l->kind == WHY) {
        if (i >= BUF_COUNT(l->items, struct cause)) return false;
        struct cause c = out->cause = BUF_ITEMS(l->items, struct cause)[i];
        out->row = (struct record_row){.project = c.project,
                                       .node = c.node,
                                       .query_id = c.query_id,
                                       .object = c.object,
                                       .prefix = c.prefix,
                                       .first_ms = c.first_ms,
                                       .last_ms = c.last_ms};
    } else if (l->kind == SLOWER) {
        if (i >= BUF_COUNT(l->items, struct slowdown)) return false;
        out->slowdown = BUF_ITEMS(l->items, struct slowdown)[i];
        out->row = *out->slowdown.statement;
        out->figures.of[FIGURE_COUNT] = (uint64_t)MIN(out->slowdown.now.calls, 1e18);
    } else {
        if (i >= BUF_COUNT(l->items, struct record_row *)) return false;
        out->row = *BUF_ITEMS(l->items, const struct record_row *)[i];
        record_figures_add(&out->figures, out->row.figures);
    }
    return true;
}

/* ---- the functions ---- */

static bool begin(struct call *call, const struct value *arguments, struct listing *l)
{
    const struct function_column *columns = call->function->columns;
    l->kind = (enum listing_kind)call->function->variant;
    for (size_t i = 0; columns[i].name != NULL; i++) {
        ASSERT(i < COLUMNS_MAX);
        while (strcmp(field_names[l->fields[i]], columns[i].name) != 0)
            ASSERT(++l->fields[i] < ARRAY_COUNT(field_names));
    }
    arena_on_release(call->state_arena, listing_release, l);
    return make_question(call, arguments, &l->question) && ask_nodes(call, l) &&
           (l->kind != SLOWER || is_given(call, arguments, 0) || ask_of_young_record(call, l));
}

static bool next_row(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    if (state->data == NULL && !begin(call, arguments, state->data = ARENA_NEW(call->state_arena, struct listing)))
        return false;
    struct item item = {call->context, state->data, state->position + 1, .cause = {"", "", ""}};
    if (!take_item(item.listing, (size_t)state->position++, &item)) return end_of_set(state);
    for (size_t i = 0; call->function->columns[i].name != NULL; i++)
        row[i] = value_copy(call->context->arena, field_value(&item, (enum field)item.listing->fields[i]));
    return true;
}

/* clang-format off */
#define TEXT(name)   {#name, TYPE_TEXT}
#define INT8(name)   {#name, TYPE_INT8}
#define FLOAT8(name) {#name, TYPE_FLOAT8}
#define TIME(name)   {#name, TYPE_TIMESTAMPTZ}
#define WHEN_AND_WHERE TIME(first), TIME(last), TEXT(project), INT8(node), TEXT(database), TEXT(protocol), TEXT(usename)

static const struct function_column
    why_columns[] = {
        {"rank", TYPE_INT4}, TEXT(cause), FLOAT8(seconds), TIME(began), TIME(ended), TEXT(project), INT8(node),
        TEXT(object), INT8(queryid), TEXT(query), TEXT(summary), TEXT(advice), {0}},
    slower_columns[] = {
        TEXT(project), TEXT(database), TEXT(protocol), INT8(queryid), TEXT(query), INT8(calls), FLOAT8(before_ms),
        FLOAT8(now_ms), FLOAT8(factor), {"plan_changed", TYPE_BOOL}, INT8(planid_before), INT8(planid_now),
        TEXT(reads_before), TEXT(reads_now), {0}},
    change_columns[] = {
        TIME(time), TEXT(project), INT8(node), TEXT(kind), TEXT(usename), TEXT(database), TEXT(object), TEXT(detail), {0}},
    failure_columns[] = {
        TIME(first), TIME(last), INT8(count), TEXT(project), TEXT(database), TEXT(protocol), TEXT(usename), TEXT(job),
        INT8(queryid), TEXT(query), TEXT(code), TEXT(reason), {0}},
    statement_columns[] = {
        WHEN_AND_WHERE, INT8(queryid), TEXT(query), INT8(planid), INT8(calls), INT8(rows), INT8(rows_read),
        INT8(spilled_bytes), FLOAT8(total_ms), FLOAT8(max_ms), FLOAT8(p50_ms), FLOAT8(p99_ms), FLOAT8(locks_ms),
        FLOAT8(consensus_ms), FLOAT8(disk_ms), FLOAT8(nodes_ms), FLOAT8(cpu_ms), FLOAT8(other_ms), {0}},
    plan_columns[] = {
        TIME(first), TIME(last), TEXT(project), INT8(queryid), TEXT(query), INT8(planid), INT8(calls), FLOAT8(mean_ms),
        TEXT(reads), {"plan", TYPE_JSON}, {"timed_plan", TYPE_JSON}, {0}},
    wait_columns[] = {
        WHEN_AND_WHERE, {"pid", TYPE_INT4}, INT8(queryid), TEXT(query), TEXT(wait), FLOAT8(seconds),
        {"blocker_pid", TYPE_INT4}, TEXT(blocker_usename), TEXT(blocker_query), {0}},
    event_columns[] = {
        TIME(first), TIME(last), INT8(count), TEXT(project), INT8(node), TEXT(kind), TEXT(usename), TEXT(database),
        TEXT(object), TEXT(detail), {0}};

#define LISTING(name, kind, its_columns, ...) \
    SQL_SET("cairn." name, next_row, TYPE_RECORD, (__VA_ARGS__), .variant = (kind), .columns = (its_columns), \
            .flags = FUNCTION_SESSION | FUNCTION_VOLATILE | FUNCTION_TAKES_NULL)
#define WITH_TIMES(name, kind, columns) \
    LISTING(name, kind, columns, TYPE_NONE), \
    LISTING(name, kind, columns, TYPE_TIMESTAMPTZ), \
    LISTING(name, kind, columns, TYPE_TIMESTAMPTZ, TYPE_TIMESTAMPTZ), \
    LISTING(name, kind, columns, TYPE_TIMESTAMPTZ, TYPE_TIMESTAMPTZ, TYPE_INTERVAL)
/* clang-format on */

const struct function record_functions[] = {
    LISTING("why", WHY, why_columns, TYPE_NONE),
    LISTING("why", WHY, why_columns, TYPE_TIMESTAMPTZ),
    LISTING("why", WHY, why_columns, TYPE_TIMESTAMPTZ, TYPE_INTERVAL),
    LISTING("slower", SLOWER, slower_columns, TYPE_NONE),
    LISTING("slower", SLOWER, slower_columns, TYPE_TIMESTAMPTZ),
    LISTING("who_changed", WHO_CHANGED, change_columns, TYPE_NONE),
    LISTING("who_changed", WHO_CHANGED, change_columns, TYPE_TEXT),
    LISTING("who_changed", WHO_CHANGED, change_columns, TYPE_TEXT, TYPE_TIMESTAMPTZ),
    WITH_TIMES("failures", FAILURES, failure_columns),
    WITH_TIMES("recorded_statements", STATEMENTS, statement_columns),
    WITH_TIMES("recorded_plans", PLANS, plan_columns),
    WITH_TIMES("recorded_waits", WAITS, wait_columns),
    WITH_TIMES("recorded_events", EVENTS, event_columns),
    {0},
};
