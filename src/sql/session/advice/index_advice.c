/* index_advice.c - finds the indexes that are worth creating, by planning the database's statements as if they existed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each statement is planned once without its values, and the planner notes which indexes it could have used. Each of those is then put
 * into a private copy of the schema, and the statements on its table are planned again. It would save the same share of a statement's
 * measured time as of its estimated cost. The one that saves most is advised first. The others are then tried beside it, so that no
 * saving counts twice. */
#include "sql/session/advice/index_advice.h"

#include <inttypes.h>
#include <stdlib.h>

#include "scalar/func/support.h"
#include "scalar/value/array.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/settings/setting_overrides.h"
#include "sql/exec/query_sample.h"
#include "sql/parse/tokens.h"
#include "sql/session/advice/index_advice_internal.h"

enum { PLANNED_MAX = 500, CANDIDATES_MAX = 100, ADVISED_MAX = 20, SEARCHED_SCHEMAS_MAX = 100 };
enum { TYPED_PARAMETERS_MAX = 128, GUESSES_MAX = 8 };
#define SAVED_SHARE_MIN 0.3   /* of a statement's cost; estimates are no more exact */
#define SAVED_COST_MIN  1000. /* in rows read in order: a smaller table needs no index */
#define FIRST_TRIAL_OID (UINT32_MAX - ADVISED_MAX - 1)

const struct function_column index_advice_columns[] = {
    {"action", TYPE_TEXT}, {"table_name", TYPE_TEXT},     {"statement", TYPE_TEXT},
    {"reason", TYPE_TEXT}, {"saved_ms", TYPE_FLOAT8},     {"saved_share", TYPE_FLOAT8},
    {"calls", TYPE_INT8},  {"queryids", TYPE_INT8_ARRAY}, {0}};
static_assert(ARRAY_COUNT(index_advice_columns) == ADVICE_COLUMNS + 1);

static const char *quoted(struct advising *advising, const char *name)
{
    struct buf text = {};
    sql_quote_identifier(bytes_str(name), &text);
    name = arena_string(advising->context.arena, buf_view(&text));
    buf_deinit(&text);
    return name;
}

const char *advice_full_name(struct advising *advising, const struct relation *table, const char *name)
{
    const char *schema = schema_namespace_name(&advising->context.txn->names, table->namespace_oid);
    return arena_printf(advising->context.arena, "%s.%s", quoted(advising, schema), quoted(advising, name));
}

struct value *advice_add_row(struct advising *advising, const char *action, const struct relation *table,
                             const char *statement, const char *reason)
{
    struct value *row = (struct value *)buf_extend(&advising->rows, ADVICE_COLUMNS * sizeof *row);
    for (size_t i = 0; i < ADVICE_COLUMNS; i++) row[i] = value_null();
    row[ADVICE_ACTION] = value_string(action);
    row[ADVICE_TABLE] = value_string(advice_full_name(advising, table, table->name));
    row[ADVICE_STATEMENT] = value_string(statement);
    row[ADVICE_REASON] = value_string(reason);
    return row;
}

/* ---- planning ---- */

static void wishes_deinit(struct index_wishes *wishes)
{
    buf_deinit(&wishes->wished);
    buf_deinit(&wishes->used);
}

/* If it can't be planned, *out_cost is negative, and the context's error says why. Fails only if the running statement must. */
static bool plan(struct advising *advising, const struct advised_statement *statement, struct index_wishes *wishes,
                 double *out_cost)
{
    struct sql_txn *txn = advising->context.txn;
    struct query *query = NULL;
    if (!sql_txn_poll(txn, advising->context.error)) return false;
    txn->wishes = wishes;
    bool ok = query_prepare(txn, statement->node, &statement->options, &query, advising->context.error);
    txn->wishes = NULL;
    *out_cost = ok ? query_cost(query) : -1;
    if (ok) query_unref(query);
    const char *state = advising->context.error->sqlstate;
    return ok || !(txn->run->stale || strncmp(state, "57", 2) == 0 || strncmp(state, "53", 2) == 0);
}

/* A number had a type of its own, which its parameter lacks, as in `$1 + $2`. So if the error is about a type, the first parameter
 * without one from the error's place on becomes an integer. False if there is none. */
static bool guess_type(const struct sql_error *error, struct bytes text, uint32_t *types, size_t *count)
{
    static const char *const states[] = {"42725", "42883", "42804", "42P18"};
    struct sql_token token;
    bool is_of_type = false;
    for (size_t i = 0; i < ARRAY_COUNT(states); i++) is_of_type |= strcmp(error->sqlstate, states[i]) == 0;
    for (size_t at = 0; is_of_type && sql_next_token(text, &at, &token);) {
        uint64_t number;
        if (token.kind != SQL_PARAMETER || at < (size_t)error->position ||
            !bytes_to_u64(bytes_of(token.text.p + 1, token.text.n - 1), &number) || number == 0 ||
            number > TYPED_PARAMETERS_MAX || types[number - 1] != TYPE_NONE)
            continue;
        types[number - 1] = TYPE_INT4;
        *count = MAX(*count, (size_t)number);
        return true;
    }
    return false;
}

static bool reads_tables(const char *text)
{
    struct sql_token first;
    return sql_next_token(bytes_str(text), &(size_t){0}, &first) &&
           (sql_token_among(first, "select with update delete merge ( prepare declare") ||
            (sql_token_among(first, "insert") && strcasestr(text, "select") != NULL));
}

static const PgQuery__Node *parse(struct bytes text, struct arena *arena)
{
    struct sql_error ignored;
    PgQuery__ParseResult *tree;
    if (!sql_parse(text, arena, &tree, &ignored) || tree->n_stmts != 1) return NULL;
    const PgQuery__Node *node = tree->stmts[0]->stmt;
    if (node->node_case == PG_QUERY__NODE__NODE_PREPARE_STMT) node = node->prepare_stmt->query;
    else if (node->node_case == PG_QUERY__NODE__NODE_DECLARE_CURSOR_STMT) node = node->declare_cursor_stmt->query;
    return statement_is_query(node) ? node : NULL;
}

/* Leaves its `node` NULL if it can't be planned. */
static bool plan_first(struct advising *advising, struct advised_statement *statement)
{
    struct arena *arena = advising->context.arena;
    struct buf restored = {};
    uint32_t *types = ARENA_ARRAY(arena, uint32_t, TYPED_PARAMETERS_MAX);
    workload_restore_syntax(bytes_str(statement->ran->text), &restored);
    struct bytes text = bytes_str(arena_string(arena, buf_view(&restored)));
    buf_deinit(&restored);
    statement->node = parse(text, arena);
    statement->options.parameter_types = types;
    for (int guesses = 0; statement->node != NULL; guesses++) {
        if (!plan(advising, statement, &statement->wishes, &statement->first_cost)) return false;
        if (statement->first_cost >= 0) break;
        if (guesses == GUESSES_MAX ||
            !guess_type(advising->context.error, text, types, &statement->options.parameter_count))
            statement->node = NULL;
    }
    statement->cost = statement->first_cost;
    return arena_check(arena, 0, advising->context.error);
}

static bool plan_workload(struct advising *advising, struct workload workload)
{
    size_t tried = 0, left_out = 0;
    advising->statements = ARENA_ARRAY(advising->context.arena, struct advised_statement, workload.count);
    for (size_t i = 0; i < workload.count; i++) {
        if (!reads_tables(workload.statements[i].text)) continue;
        struct advised_statement *statement = &advising->statements[advising->statement_count++];
        statement->ran = &workload.statements[i];
        if (tried++ < PLANNED_MAX && !plan_first(advising, statement)) return false;
        left_out += statement->node == NULL;
    }
    if (left_out != 0)
        sql_txn_notice(advising->context.txn, "NOTICE", "00000",
                       "the advice leaves out %zu of %zu kinds of statement, which could not be planned again",
                       left_out, tried);
    return true;
}

/* ---- trying an index ---- */

struct candidate {
    struct index_wish index;
    double saved_ms;
};

static const char *key_text(struct advising *advising, const struct relation *table, struct wished_key key)
{
    const char *name = quoted(advising, table->columns[key.column].name);
    return key.is_lowered ? arena_printf(advising->context.arena, "lower(%s)", name) : name;
}

/* Returns a reference to a view that differs from `view` by the index. */
static struct schema_view *view_with_index(struct advising *advising, const struct schema_view *view,
                                           const struct index_wish *wish, uint32_t oid)
{
    const struct relation *table = schema_view_object(view, wish->table_oid);
    struct relation *copy = object_copy(table);
    struct index *index = OBJECT_APPEND(copy, copy->indexes, copy->index_count);
    *index = (struct index){oid,
                            oid,
                            "",
                            .valid = true,
                            .key_count = wish->key_count,
                            .inverted = wish->is_inverted,
                            .method = wish->is_inverted ? INDEX_GIN : INDEX_BTREE,
                            .uses_recipes = true,
                            .edition = (uint8_t)advising->context.edition};
    index->keys = ARENA_ARRAY(object_arena(copy), struct index_key, wish->key_count);
    for (size_t k = 0; k < wish->key_count; k++) {
        struct wished_key key = wish->keys[k];
        index->keys[k] = (struct index_key){key.column, NULL, table->columns[key.column].type, key.descending,
                                            key.nulls_first};
        if (key.is_lowered)
            index->keys[k] = (struct index_key){-1, object_text(copy, key_text(advising, table, key)), TYPE_TEXT,
                                                key.descending, key.nulls_first};
    }
    copy->version = table->version;
    struct schema_view *trial = schema_view_copy(view);
    schema_view_set(trial, copy->oid, copy);
    object_unref(copy);
    return trial;
}

static double saved_ms(const struct advised_statement *statement, double cost)
{
    return statement->ran->total_ms * (statement->cost - cost) / statement->first_cost;
}

/* Sets the cost of each statement in the pinned view, and what the index saves. One that gains little keeps its cost. */
static bool try_index(struct advising *advising, struct candidate *candidate, uint32_t oid, double *costs)
{
    candidate->saved_ms = 0;
    for (size_t i = 0; i < advising->statement_count; i++) {
        const struct advised_statement *statement = &advising->statements[i];
        struct index_wishes wishes = {};
        double cost;
        costs[i] = statement->cost;
        if (statement->node == NULL || !index_wishes_use(&statement->wishes, candidate->index.table_oid)) continue;
        bool ok = plan(advising, statement, &wishes, &cost), is_used = index_wishes_use(&wishes, oid);
        wishes_deinit(&wishes);
        if (!ok) return false;
        if (cost < 0 || !is_used || statement->cost - cost < MAX(SAVED_COST_MIN, SAVED_SHARE_MIN * statement->cost))
            continue;
        costs[i] = cost;
        candidate->saved_ms += saved_ms(statement, cost);
    }
    return true;
}

static const char *create_statement(struct advising *advising, const struct relation *table,
                                    const struct index_wish *index)
{
    struct buf text = {};
    buf_printf(&text, "CREATE INDEX %sON %s %s(", relation_is_partitioned(table) ? "" : "CONCURRENTLY ",
               advice_full_name(advising, table, table->name), index->is_inverted ? "USING gin " : "");
    for (size_t k = 0; k < index->key_count; k++) {
        struct wished_key key = index->keys[k];
        buf_printf(&text, "%s%s%s%s", k != 0 ? ", " : "", key_text(advising, table, key), key.descending ? " DESC" : "",
                   key.nulls_first == key.descending ? ""
                   : key.nulls_first                 ? " NULLS FIRST"
                                                     : " NULLS LAST");
    }
    buf_put_u8(&text, ')');
    const char *statement = arena_string(advising->context.arena, buf_view(&text));
    buf_deinit(&text);
    return statement;
}

static bool advise(struct advising *advising, const struct candidate *candidate, const double *costs)
{
    const struct relation *table = schema_object(&advising->context.txn->names, candidate->index.table_oid);
    struct value *ids = ARENA_ARRAY(advising->context.arena, struct value, advising->statement_count);
    size_t count = 0;
    uint64_t calls = 0;
    double total_ms = 0;
    for (size_t i = 0; i < advising->statement_count; i++) {
        struct advised_statement *statement = &advising->statements[i];
        if (costs[i] == statement->cost) continue;
        statement->cost = costs[i];
        ids[count++] = value_int(statement->ran->query_id);
        calls += statement->ran->calls;
        total_ms += statement->ran->total_ms;
    }
    const char *reason = arena_printf(
        advising->context.arena,
        "It would save about %.0f of the %.0f ms that %" PRIu64 " call%s of %zu kind%s of statement took.",
        candidate->saved_ms, total_ms, calls, calls == 1 ? "" : "s", count, count == 1 ? "" : "s");
    struct value *row = advice_add_row(advising, "create", table, create_statement(advising, table, &candidate->index),
                                       reason);
    row[ADVICE_SAVED_MS] = value_float(candidate->saved_ms);
    row[ADVICE_SAVED_SHARE] = value_float(candidate->saved_ms / total_ms);
    row[ADVICE_CALLS] = value_int((int64_t)calls);
    return array_make(&advising->context, TYPE_INT8, ids, count, &row[ADVICE_IDS]);
}

/* ---- choosing ---- */

static bool can_be_created(struct advising *advising, const struct index_wish *index)
{
    const struct relation *table = schema_object(&advising->context.txn->names, index->table_oid);
    for (size_t k = 0; k < index->key_count; k++)
        if (!index->is_inverted && !type_is_ordered(table->columns[index->keys[k].column].type)) return false;
    return !relation_holds_cql_rows(advising->context.txn, table);
}

/* Those of the costliest statements come first. */
static size_t list_candidates(struct advising *advising, struct candidate out[CANDIDATES_MAX])
{
    size_t count = 0;
    for (const struct advised_statement *s = advising->statements; s < advising->statements + advising->statement_count;
         s++) {
        for (size_t w = 0;
             s->node != NULL && s->cost >= SAVED_COST_MIN && w < BUF_COUNT(s->wishes.wished, struct index_wish); w++) {
            const struct index_wish *index = &BUF_ITEMS(s->wishes.wished, struct index_wish)[w];
            size_t at = 0;
            while (at < count && !index_wish_equal(&out[at].index, index)) at++;
            if (at == count && count < CANDIDATES_MAX && can_be_created(advising, index))
                out[count++] = (struct candidate){*index};
        }
    }
    return count;
}

/* A further key must add a hundredth to the saving. */
static double merit(const struct candidate *candidate)
{
    return candidate->saved_ms * (1 - 0.01 * (double)candidate->index.key_count);
}

/* An index saves less, and never more, once others exist. So only the best one so far is tried again, until one stays the best. */
static bool advise_creations(struct advising *advising)
{
    struct sql_txn *txn = advising->context.txn;
    struct candidate *candidates = ARENA_ARRAY(advising->context.arena, struct candidate, CANDIDATES_MAX);
    double *costs = ARENA_ARRAY(advising->context.arena, double, advising->statement_count);
    size_t count = list_candidates(advising, candidates), advised = 0;
    struct schema_view *view = schema_view_ref(txn->names.view);
    bool ok = true;
    for (size_t untried = count; ok && count != 0 && advised < ADVISED_MAX; untried -= untried != 0) {
        struct candidate *next = &candidates[untried != 0 ? untried - 1 : 0];
        for (size_t i = 1; untried == 0 && i < count; i++)
            if (merit(&candidates[i]) > merit(next)) next = &candidates[i];
        if (untried == 0 && next->saved_ms == 0) break;
        uint32_t oid = FIRST_TRIAL_OID + (uint32_t)advised;
        struct schema_view *trial = view_with_index(advising, view, &next->index, oid);
        catalog_pin(txn, trial);
        ok = try_index(advising, next, oid, costs);
        bool is_best = ok && untried == 0 && next->saved_ms > 0;
        for (size_t i = 0; is_best && i < count; i++) is_best = merit(&candidates[i]) <= merit(next);
        schema_view_unref(is_best ? view : trial);
        if (!is_best) continue;
        view = trial;
        ok = advise(advising, next, costs);
        advised++;
        *next = candidates[--count];
    }
    schema_view_unref(view);
    return ok;
}

/* The sessions that ran the statements may have had other schemas on their paths. */
static void put_wider_path(struct sql_txn *txn, struct buf *out)
{
    const struct relation *space;
    size_t count = 0;
    buf_put(out, "search_path", sizeof "search_path");
    buf_put_text(out, *txn->settings->search_path != 0 ? txn->settings->search_path : "public");
    for (uint32_t after = 0;
         count < SEARCHED_SCHEMAS_MAX &&
         (space = schema_next_linked(&txn->names, link_of_id(LINK_NAMESPACE, 0), &after)) != NULL;) {
        if (space->kind != OBJECT_NAMESPACE || space->temporary) continue;
        buf_put_text(out, ", ");
        sql_quote_identifier(bytes_str(space->name), out);
        count++;
    }
    buf_put_u8(out, 0);
}

static bool compute_advice(struct advising *advising)
{
    struct sql_txn *txn = advising->context.txn;
    struct sql_error *err = advising->context.error;
    struct workload workload;
    struct buf path = {};
    if (!privileges_check_database(txn, MAY_ADMINISTER, err) ||
        !workload_gather(txn, advising->context.arena, &workload, err) || !catalog_refresh(txn, err))
        return false;
    struct schema_view *view = schema_view_ref(txn->names.view);
    struct schema_view *pinned = txn->catalog.pinned != NULL ? schema_view_ref(txn->catalog.pinned) : NULL;
    put_wider_path(txn, &path);
    struct bytes overrides = sql_settings_override(txn->settings, buf_view(&path));
    catalog_pin(txn, view);
    bool ok = plan_workload(advising, workload) && advise_creations(advising);
    catalog_pin(txn, view);
    ok = ok && advise_drops(advising);
    catalog_pin(txn, pinned);
    sql_settings_override(txn->settings, overrides);
    for (size_t i = 0; i < advising->statement_count; i++) wishes_deinit(&advising->statements[i].wishes);
    schema_view_unref(pinned);
    schema_view_unref(view);
    buf_deinit(&path);
    return ok;
}

bool index_advice_rows(struct call *call, const struct value *arguments, struct set_state *state, struct value *row)
{
    struct bytes *rows = state->data;
    if (rows == NULL) {
        struct advising advising = {*call->context};
        advising.context.arena = call->state_arena;
        bool ok = compute_advice(&advising);
        rows = state->data = ARENA_NEW(call->state_arena, struct bytes);
        if (ok) *rows = value_view(value_copy(call->state_arena, value_bytes(buf_view(&advising.rows))));
        buf_deinit(&advising.rows);
        if (!ok) return false;
    }
    size_t row_bytes = ADVICE_COLUMNS * sizeof *row, at = (size_t)state->position++ * row_bytes;
    if (at == rows->n) return end_of_set(state);
    memcpy(row, rows->p + at, row_bytes);
    return true;
}
