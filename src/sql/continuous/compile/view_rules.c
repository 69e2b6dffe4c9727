/* view_rules.c - see view_rules.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/compile/view_rules.h"

#include "sql/continuous/compile/join_order.h"
#include "sql/continuous/compile/rewrite.h"
#include "sql/continuous/sinks/sink_internal.h"
#include "sql/plan/planner.h"

/* ---- whether a plan can have two rows that agree in some columns ---- */

static bool is_keyed_by(struct builder *builder, const struct plan *plan, struct column_set keys);

static struct column_set with_column(struct builder *builder, struct column_set columns, int id)
{
    return column_set_union(builder->arena, columns, expr_column(builder, id)->columns);
}

static bool has_sort_keys(struct column_set keys, struct sort_keys wanted, size_t count)
{
    for (size_t k = 0; k < count; k++)
        if (!column_set_has(keys, wanted.items[k].column->number)) return false;
    return true;
}

static bool has_unique_index(const struct plan *scan, struct column_set keys)
{
    const struct relation *table = scan->scan->relation;
    for (const struct index *index = table->indexes; index < table->indexes + table->index_count; index++) {
        bool covers = index->unique && index->valid && index->predicate_sql == NULL;
        for (size_t k = 0; covers && k < index->key_count; k++) {
            int position = index->keys[k].column;
            covers = position >= 0 && table->columns[position].not_null &&
                     column_set_has(keys, scan->produces.ids[position]);
        }
        if (covers) return true;
    }
    return false;
}

/* Whether a filter leaves only the first row of each partition of a window, as for DISTINCT ON. */
static bool takes_first_of_each(struct builder *builder, const struct plan *filter, struct column_set keys)
{
    const struct plan *window = filter->inputs[0];
    struct expr_list conditions = {0};
    while (window->kind == PLAN_MAP) window = window->inputs[0];
    if (window->kind != PLAN_WINDOW || !has_sort_keys(keys, window->keys, window->partition_count)) return false;
    expr_split(builder, EXPR_AND, filter->filter, &conditions);
    for (size_t i = 0; i < conditions.count; i++) {
        struct expr *condition = conditions.items[i];
        if (expr_comparison(condition) != COMPARE_EQ && expr_comparison(condition) != COMPARE_LE) continue;
        const struct expr *number = condition->args[0], *bound = expr_simplify(builder, condition->args[1]);
        int at = number->kind == EXPR_COLUMN ? column_list_find(window->produces, number->number) : -1;
        if (at >= 0 && is_window_function(&window->calls[at], WINDOW_ROW_NUMBER) && bound != NULL &&
            bound->kind == EXPR_CONSTANT && type_representation(bound->type) == REPR_INTEGER && bound->value.i == 1)
            return true;
    }
    return false;
}

/* Whether the keys tell the rows of one side apart, and each of those has at most one partner. */
static bool is_keyed_by_side(struct builder *builder, const struct plan *join, size_t side, struct column_set keys)
{
    const struct plan *own = join->inputs[side], *other = join->inputs[1 - side];
    struct column_set fixed = join->join == JOIN_INNER ? keys : (struct column_set){0};
    struct expr_list conditions = {0};
    if (join->filter != NULL) expr_split(builder, EXPR_AND, join->filter, &conditions);
    for (size_t i = 0; i < conditions.count; i++) {
        int at = join_key_side(builder, conditions.items[i], other->outputs, own->outputs);
        const struct expr *column = at >= 0 ? expr_strip_casts(conditions.items[i]->args[at]) : NULL;
        if (column != NULL && column->kind == EXPR_COLUMN) fixed = with_column(builder, fixed, column->number);
    }
    return is_keyed_by(builder, own, keys) && is_keyed_by(builder, other, fixed);
}

static bool is_keyed_by(struct builder *builder, const struct plan *plan, struct column_set keys)
{
    if (!builder_step(builder)) return false;
    switch (plan->kind) {
    case PLAN_SCAN: return has_unique_index(plan, keys);
    case PLAN_AGGREGATE:
    case PLAN_UNIQUE: return has_sort_keys(keys, plan->keys, plan->keys.count);
    case PLAN_FILTER: return takes_first_of_each(builder, plan, keys) || is_keyed_by(builder, plan->inputs[0], keys);
    case PLAN_MAP:
    case PLAN_WINDOW: return is_keyed_by(builder, plan->inputs[0], keys);
    case PLAN_JOIN:
        return plan->join != JOIN_FULL && (is_keyed_by_side(builder, plan, 0, keys) ||
                                           (plan->join == JOIN_INNER && is_keyed_by_side(builder, plan, 1, keys)));
    case PLAN_CTE_SCAN: {
        struct column_set inner = {0};
        for (size_t i = 0; i < plan->produces.count; i++)
            if (column_set_has(keys, plan->produces.ids[i]))
                inner = with_column(builder, inner, plan->cte->results.ids[i]);
        return is_keyed_by(builder, plan->cte->plan, inner);
    }
    default: return false;
    }
}

/* ---- the options ---- */

static bool refuse(struct dataflow *flow, const char *what, const char *hint)
{
    flow_refuse(&flow->builder, what, hint);
    return false;
}

void flow_await_index(struct dataflow *flow, const char *what, const char *hint)
{
    struct sql_error *unmet = ARENA_NEW(&flow->arena, struct sql_error);
    flow_refuse(&(struct builder){.error = unmet}, what, hint);
    flow->unmet = unmet;
}

/* If two rows had one key, the tombstone of either would delete both. */
static void check_upserts(const struct flow_result *result)
{
    struct dataflow *flow = result->root->flow;
    const struct view_rules *rules = &flow->view->continuous.rules;
    struct column_set keys = {0};
    if (rules->upsert_key_count == 0 || rules->discards_rows) return;
    for (size_t k = 0; k < rules->upsert_key_count; k++)
        keys = with_column(&flow->builder, keys,
                           result->columns.ids[relation_column_by_number(flow->view, rules->upsert_keys[k])]);
    if (!is_keyed_by(&flow->builder, result->plan, keys))
        flow_await_index(flow, "topic_format = 'upsert' with a topic_key that may be the same for several rows",
                         "Name all keys of GROUP BY or DISTINCT ON, or the primary key of the table.");
}

static bool check_final(const struct flow_result *result)
{
    struct dataflow *flow = result->root->flow;
    if (!flow->view->continuous.rules.emits_final) return true;
    if (!result->has_final_groups)
        return refuse(flow, "emit = 'final' without groups whose window closes",
                      "Set the option watermark, and group by window_start or window_end of tumble or hop.");
    return result->root->append_only ||
           refuse(flow, "emit = 'final' for rows that may change after their window has closed",
                  "Let a second view read the final rows of this one.");
}

/* The window by which the view's rows are stored; or NULL. */
static const struct window_key *window_of_rows(const struct flow_result *result)
{
    return flow_shows_unique_columns(result->root, result->columns) ? result->root->window_key : NULL;
}

static bool add_stored_output(const struct flow_result *result)
{
    struct flow_operator *root = result->root;
    struct dataflow *flow = root->flow;
    bool has_retention = flow->view->continuous.rules.retention_us != 0, drops_rows = has_retention && root->is_endless;
    const struct window_key *window = drops_rows ? window_of_rows(result) : NULL;
    if (drops_rows && window == NULL && !root->append_only)
        return refuse(flow, "a retention for rows that may still change",
                      "Show all keys of the grouping by window as columns, or set emit = 'final'.");
    if (drops_rows && window == NULL) root->is_unique = false; /* so its rows are numbered */
    struct flow_operator *output = flow_output(root, result->columns);
    if (has_retention) flow_retention(flow, drops_rows ? output : NULL, window);
    return true;
}

bool flow_add_output(const struct flow_result *result)
{
    struct flow_operator *root = result->root;
    struct dataflow *flow = root->flow;
    const struct continuous_options *options = &flow->view->continuous;
    bool stores_endlessly = root->is_endless && !options->rules.discards_rows;
    check_upserts(result);
    if (flow->builder.failed || !check_final(result)) return false;
    if (options->rules.retention_us != 0 && !root->is_endless && !result->has_idle_groups && options->watermark_us < 0)
        return refuse(flow, "a retention with nothing to drop", "This view does not grow with its input.");
    flow->advice.stores_endlessly = stores_endlessly && options->rules.retention_us == 0;
    if (!options->rules.discards_rows) return add_stored_output(result);
    if (!root->append_only)
        return refuse(flow, "store_rows = off for rows that may change or go",
                      "Name the tables that it joins in the option lookup, set emit = 'final', or use a retention.");
    flow_sink_output(root, result->columns);
    if (options->rules.retention_us != 0) flow_retention(flow, NULL, NULL);
    return true;
}

bool flow_advise(const struct dataflow *flow, bool will_fill)
{
    struct sql_txn *txn = flow->state.txn;
    const struct continuous_options *options = &flow->view->continuous;
    struct sink_position position;
    if (flow->unmet != NULL && !will_fill)
        sql_txn_notice(txn, "WARNING", "01000", "\"%s\" will not run until its tables have the keys that it needs: %s",
                       flow->view->name, flow->unmet->message);
    if (flow->advice.joined_table != NULL)
        sql_txn_notice(txn, "NOTICE", "00000",
                       "a change of \"%s\" will change the rows of earlier events too; with the option lookup, each "
                       "event meets that table once",
                       flow->advice.joined_table->name);
    if (options->sinks.state_id == 0) return true;
    if (flow->advice.stores_endlessly)
        sql_txn_notice(txn, "NOTICE", "00000",
                       "\"%s\" also stores all rows that it writes to its sinks; the options store_rows and retention "
                       "limit that",
                       flow->view->name);
    if (!options->rules.discards_rows && options->rules.retention_us == 0) return true;
    if (!sinks_read_position(txn, flow->view, DATA_NO_LOCK, &position, flow->state.err)) return false;
    if (position.last_batch != 0)
        sql_txn_notice(txn, "WARNING", "01000",
                       "\"%s\" has not kept all rows that it has written, so its sinks may get some of them again",
                       flow->view->name);
    return true;
}
