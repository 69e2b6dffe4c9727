/* search_queries.c - the functions of text search that run their caller's query: ts_stat, and ts_rewrite with a table of rules.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The query runs as it would in a STABLE function: with the current user's rights, at the snapshot of the statement around it, and
 * without changing anything. */
#include "scalar/func/support.h"
#include "scalar/func/writers.h"
#include "scalar/search/rewrite.h"
#include "scalar/search/word_counts.h"
#include "sql/procedure/frame_internal.h"

/* What a function wants of its query. */
struct row_reader {
    uint32_t type; /* of each column */
    size_t width;
    const char *wanted; /* those two, for an error */
    bool (*take)(struct sql_context *context, void *ctx, const struct value *row);
    void *ctx;
};

static bool fail_shape(const struct call *call, struct row_reader reader)
{
    return sql_fail(call->context->error, "22023", "%s query must return %s", call->function->name, reader.wanted);
}

static bool take_rows(const struct call *call, struct portal *portal, struct row_reader reader)
{
    struct sql_context *context = call->context;
    const struct query_column *columns;
    size_t width;
    if (!nested_columns(portal, &columns, &width) || width != reader.width) return fail_shape(call, reader);
    for (size_t i = 0; i < width; i++)
        if (columns[i].type != reader.type) return fail_shape(call, reader);
    for (const struct value *row; nested_step(context->txn, portal, true, &row, context->error);) {
        if (row == NULL) return true;
        if (!reader.take(context, reader.ctx, row)) return false;
    }
    return false;
}

static bool run_statement(const struct call *call, struct statement *statement, struct row_reader reader)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error *err = call->context->error;
    struct suspended_statement suspended;
    struct portal *portal = NULL;
    if (!storage_suspend(txn, false, &suspended, err)) return false;
    bool ok = nested_run(txn, statement, (struct nested_options){.read_only = true}, &portal, err) &&
              take_rows(call, portal, reader);
    nested_close(txn, portal);
    storage_resume(txn, &suspended);
    return ok;
}

static bool read_query(const struct call *call, struct value text, struct row_reader reader)
{
    struct sql_context *context = call->context;
    struct statement **statements;
    size_t count = 0;
    if (!sql_keep_going(context)) return false; /* each call plans a query, and a batch has many */
    if (context->txn->session == NULL)
        return sql_fail(context->error, "0A000", "%s() needs a session", call->function->name);
    bool is_parsed = nested_parse(context->txn, value_view(text), context->arena, &statements, &count, context->error);
    bool ok = is_parsed && (count == 1 ? run_statement(call, statements[0], reader)
                                       : sql_fail(context->error, "42P11", "%s takes one query", call->function->name));
    for (size_t i = 0; is_parsed && i < count; i++) nested_release(statements[i]);
    if (!ok) nested_blame(context->txn, context->error, arena_string(context->arena, value_view(text)), 0);
    return ok;
}

/* ---- ts_rewrite ---- */

/* Each rule is applied in an arena of its own, so that many rules need no more memory than one. */
static bool apply_rule(struct sql_context *context, void *ctx, const struct value *rule)
{
    struct buf *query = ctx;
    if (rule[0].null || rule[0].n == 0 || rule[1].null) return true;
    struct arena arena = {.bytes_max = context->arena->bytes_max, .budget = context->arena->budget};
    struct sql_context own = *context;
    struct value result;
    own.arena = &arena;
    bool ok = tsquery_rewrite(&own, value_copy(&arena, value_bytes(buf_view(query))), rule[0], rule[1], &result);
    context->work = own.work;
    buf_clear(query);
    if (ok) buf_put_bytes(query, value_view(result));
    arena_deinit(&arena);
    return ok;
}

static bool rewrite_by_rules(struct call *call, const struct value *args, struct value *out)
{
    struct buf query = {0};
    struct value unsorted, none = value_string("");
    if (args[0].n == 0) return give(out, args[0]);
    buf_put_bytes(&query, value_view(args[0]));
    bool ok = read_query(call, args[1],
                         (struct row_reader){TYPE_TSQUERY, 2, "two tsquery columns", apply_rule, &query});
    return value_from_buf(call->context, ok, &query, &unsorted) &&
           tsquery_rewrite(call->context, unsorted, none, none, out);
}

/* ---- ts_stat ---- */

static bool count_words(struct sql_context *context, void *ctx, const struct value *row)
{
    return row->null || word_counts_add(context, ctx, *row);
}

static bool count_all_words(struct call *call, const struct value *args, struct word_count **out)
{
    struct word_counts counts;
    word_counts_init(&counts, call->context, call->state_arena,
                     call->argument_count == 2 ? value_view(args[1]) : BYTES_LIT(""));
    bool ok = read_query(call, args[0],
                         (struct row_reader){TYPE_TSVECTOR, 1, "one tsvector column", count_words, &counts});
    *out = counts.first;
    word_counts_deinit(&counts);
    return ok;
}

static bool next_word(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct word_count *count = state->data;
    if (state->position++ == 0 && !count_all_words(call, args, &count)) return false;
    if (count == NULL) return end_of_set(state);
    state->data = count->next;
    row[0] = value_bytes(count->word);
    row[1] = value_int(count->documents);
    row[2] = value_int(count->entries);
    return true;
}

enum { FLAGS = FUNCTION_SESSION | FUNCTION_VOLATILE | FUNCTION_RUNS_QUERY };
static const struct function_column word_columns[] = {
    {"word", TYPE_TEXT}, {"ndoc", TYPE_INT4}, {"nentry", TYPE_INT4}, {0}};

const struct function search_query_functions[] = {
    SQL_FUNCTION("ts_rewrite", rewrite_by_rules, TYPE_TSQUERY, (TYPE_TSQUERY, TYPE_TEXT), .flags = FLAGS),
    SQL_SET("ts_stat", next_word, TYPE_RECORD, (TYPE_TEXT), .flags = FLAGS, .columns = word_columns),
    SQL_SET("ts_stat", next_word, TYPE_RECORD, (TYPE_TEXT, TYPE_TEXT), .flags = FLAGS, .columns = word_columns),
    {0},
};
