/* explain.c - prints plans in the layout of PostgreSQL's EXPLAIN.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/plan/explain.h"

#include <inttypes.h>
#include <math.h>

#include "env/fiber_times.h"
#include "sql/catalog/indexes/covering.h"
#include "sql/catalog/indexes/system_keys.h"
#include "sql/plan/split_source.h"

struct printer {
    struct builder *builder;
    const struct explain_options *options;
    const struct operator_counts *counts;
    struct buf *out;
    struct buf text; /* the title or property that is being put together */
    int indent;      /* of the current operator's properties */
    /* "Outer" or "Inner", if the next operator is an input that PostgreSQL would call so; else NULL. */
    const char *relationship;
    double time_scale; /* below 1 for operators that ran side by side: see print_own_time */
};

static void put_json_string(struct buf *out, struct bytes text)
{
    buf_put_u8(out, '"');
    for (size_t i = 0; i < text.n; i++) {
        if (text.p[i] == '"' || text.p[i] == '\\') buf_put_u8(out, '\\');
        if (text.p[i] < 0x20) buf_printf(out, "\\u%04x", text.p[i]);
        else buf_put_u8(out, text.p[i]);
    }
    buf_put_u8(out, '"');
}

/* Prints the text under this label, unless it is empty. */
static void end_property(struct printer *printer, const char *label)
{
    if (printer->text.n == 0) return;
    if (printer->options->json) {
        buf_printf(printer->out, ", \"%s\": ", label);
        put_json_string(printer->out, buf_view(&printer->text));
    } else {
        buf_printf(printer->out, "%*s%s: ", printer->indent, "", label);
        buf_put_bytes(printer->out, buf_view(&printer->text));
        buf_put_u8(printer->out, '\n');
    }
    buf_clear(&printer->text);
}

static void add_expression(struct printer *printer, const struct expr *expr)
{
    struct buf whole = {0};
    expr_print(printer->builder, expr, &whole);
    if (printer->options->mask != NULL) printer->options->mask(buf_view(&whole), &printer->text);
    else buf_put_bytes(&printer->text, buf_view(&whole));
    buf_deinit(&whole);
}

static void add_item(struct printer *printer, const char *separator, const struct expr *expr)
{
    if (printer->text.n != 0) buf_printf(&printer->text, "%s", separator);
    if (expr != NULL) add_expression(printer, expr);
}

static void print_keys(struct printer *printer, const char *label, const struct sort_key *keys, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        add_item(printer, ", ", keys[i].column);
        if (keys[i].descending) buf_printf(&printer->text, " DESC");
        if (keys[i].nulls_first != keys[i].descending)
            buf_printf(&printer->text, " NULLS %s", keys[i].nulls_first ? "FIRST" : "LAST");
    }
    end_property(printer, label);
}

static void add_index_condition(struct printer *printer, const struct plan *plan, size_t key, const char *relation,
                                const struct expr *value, const char *end)
{
    const struct scan *scan = plan->scan;
    if (scan->index == NULL) {
        add_item(printer, " AND ", NULL);
        buf_printf(&printer->text, "%s", scan->by_row_key ? "ctid" : scan->system_key->column);
    } else {
        const struct index *index = key < scan->index->key_count ? scan->index : relation_primary(scan->relation);
        add_item(printer, " AND ",
                 scan->index_exprs[index - scan->relation->indexes].keys[index == scan->index ? key : 0]);
    }
    buf_printf(&printer->text, " %s", relation);
    if (value != NULL) add_expression(printer, value);
    buf_printf(&printer->text, "%s", end);
}

static void add_extent_condition(struct printer *printer, const struct scan *scan, const struct term_condition *term)
{
    const struct expr *key = scan->index_exprs[scan->index - scan->relation->indexes].keys[term->key];
    add_item(printer, " AND ", term->commuted ? term->value : key);
    buf_printf(&printer->text, " %s %s", term->function->name, term->kind == TERMS_OF_ANY ? "ANY (" : "");
    add_expression(printer, term->commuted ? key : term->value);
    if (term->kind == TERMS_OF_ANY) buf_printf(&printer->text, ")");
}

static void print_inverted_indexes(const struct scan *scan, struct buf *out)
{
    const char *before = " using ";
    for (size_t i = 0; i < scan->relation->index_count; i++) {
        size_t at = 0;
        while (at < scan->term_count && scan->terms[at].index != &scan->relation->indexes[i]) at++;
        if (at == scan->term_count) continue;
        buf_printf(out, "%s%s", before, scan->relation->indexes[i].name);
        before = ", ";
    }
}

static void print_index_conditions(struct printer *printer, const struct plan *plan)
{
    static const char *const relations[] = {[SCAN_KEY_EQUAL] = "= ",
                                            [SCAN_KEY_ANY] = "= ANY (",
                                            [SCAN_KEY_NULL] = "IS NULL",
                                            [SCAN_KEY_JOIN] = "= join key",
                                            [SCAN_KEY_PAIRED] = "= ANY ("};
    const struct scan *scan = plan->scan;
    bool has_index = scan->index != NULL || scan->system_key != NULL || scan->by_row_key;
    for (size_t i = 0; !has_index && i < scan->key_count; i++) add_item(printer, ", ", scan->keys[i].value);
    end_property(printer, "Partition Key");
    if (!has_index) return;
    for (size_t i = 0; i < scan->key_count; i++)
        add_index_condition(printer, plan, i, relations[scan->keys[i].kind], scan->keys[i].value,
                            scan->keys[i].kind == SCAN_KEY_ANY || scan->keys[i].kind == SCAN_KEY_PAIRED ? ")" : "");
    if (scan->low != NULL)
        add_index_condition(printer, plan, scan->key_count, scan->low_inclusive ? ">= " : "> ", scan->low, "");
    if (scan->high != NULL)
        add_index_condition(printer, plan, scan->key_count, scan->high_inclusive ? "<= " : "< ", scan->high, "");
    if (scan->not_null) add_index_condition(printer, plan, scan->key_count, "IS NOT NULL", NULL, "");
    for (size_t i = 0; i < scan->term_count; i++) add_extent_condition(printer, scan, &scan->terms[i]);
    end_property(printer, "Index Cond");
}

static void print_calls(struct printer *printer, const struct plan *plan)
{
    for (size_t c = 0; c < plan->call_count; c++) {
        const struct plan_call *call = &plan->calls[c];
        add_item(printer, ", ", NULL);
        buf_printf(&printer->text, "%s(%s", call->resolved.function->name, call->distinct ? "DISTINCT " : "");
        if (call->argument_count == 0 && call->resolved.function->kind == FUNCTION_AGGREGATE)
            buf_put_u8(&printer->text, '*');
        if (plan->phase == AGGREGATE_FINAL && call->argument_count != 0) buf_printf(&printer->text, "partial");
        for (size_t i = 0; i < call->argument_count && plan->phase != AGGREGATE_FINAL; i++) {
            if (i != 0) buf_printf(&printer->text, ", ");
            add_expression(printer, call->args.items[i]);
        }
        buf_put_u8(&printer->text, ')');
    }
    end_property(printer, "Functions");
}

/* The root's list has the statement's results in their order, as clients match the two. */
static void print_output(struct printer *printer, const struct plan *plan, const struct finished_plan *whole)
{
    if (!printer->options->json || !printer->options->lists_output) {
        for (size_t i = 0; i < plan->layout.count; i++) {
            add_item(printer, ", ", NULL);
            expr_print_column(printer->builder, plan->layout.ids[i], &printer->text);
        }
        end_property(printer, "Output");
        return;
    }
    size_t count = whole != NULL ? printer->options->result_count : plan->layout.count;
    for (size_t i = 0; i < count; i++) {
        buf_printf(printer->out, "%s", i == 0 ? ", \"Output\": [" : ", ");
        expr_print_column(printer->builder, plan->layout.ids[whole != NULL ? (size_t)whole->result_slots[i] : i],
                          &printer->text);
        put_json_string(printer->out, buf_view(&printer->text));
        buf_clear(&printer->text);
    }
    if (count != 0) buf_put_u8(printer->out, ']');
}

static void print_properties(struct printer *printer, const struct plan *plan)
{
    if (plan->kind == PLAN_SCAN && printer->options->put_partitions != NULL)
        printer->options->put_partitions(printer->builder->txn, printer->options->run, plan->scan, &printer->text);
    end_property(printer, "Partitions");
    if (plan->kind == PLAN_SCAN) print_index_conditions(printer, plan);
    if (scan_is_nearest(plan->scan))
        buf_printf(&printer->text, "%s", plan->scan->nearest.effort != 0 ? "approximate" : "exact");
    end_property(printer, "Search");
    for (size_t i = 0; plan->kind == PLAN_JOIN && i < plan->exprs.count; i++)
        add_item(printer, i % 2 == 0 ? " AND " : " = ", plan->exprs.items[i]);
    end_property(printer, "Join Keys");
    for (size_t i = 0; plan->kind == PLAN_MAP && i < plan->exprs.count; i++) {
        add_item(printer, ", ", plan->exprs.items[i]);
        buf_printf(&printer->text, " AS ");
        expr_print_column(printer->builder, plan->produces.ids[i], &printer->text);
    }
    end_property(printer, "Columns");
    for (size_t i = 0; plan->kind == PLAN_EXCHANGE && i < plan->exprs.count; i++)
        add_item(printer, ", ", plan->exprs.items[i]);
    end_property(printer, "Hash Key");
    if (plan->kind == PLAN_SORT || plan->kind == PLAN_APPEND)
        print_keys(printer, "Sort Key", plan->keys.items, plan->keys.count);
    if (plan->kind == PLAN_AGGREGATE || plan->kind == PLAN_UNIQUE)
        print_keys(printer, "Group Key", plan->keys.items, plan->keys.count);
    print_keys(printer, "Presorted Key", plan->presorted.items, plan->presorted.count);
    if (plan->kind == PLAN_WINDOW) print_keys(printer, "Partition Key", plan->keys.items, plan->partition_count);
    print_calls(printer, plan);
    bool implied = plan->kind == PLAN_SCAN && plan->scan->exact && plan->scan->index != NULL;
    bool recheck = plan->target_count != 0 && plan->kind != PLAN_INSERT;
    if (plan->filter != NULL && !implied && !recheck) add_item(printer, "", plan->filter);
    end_property(printer, plan->once ? "One-Time Filter" : plan->kind == PLAN_JOIN ? "Join Filter" : "Filter");
}

static const char *operator_name(struct printer *printer, const struct plan *plan)
{
    static const char *const names[] = {
        [PLAN_FILTER] = "Filter",           [PLAN_MAP] = "Project",
        [PLAN_EXPAND] = "ProjectSet",       [PLAN_WINDOW] = "WindowAgg",
        [PLAN_UNIQUE] = "Unique",           [PLAN_LIMIT] = "Limit",
        [PLAN_INTERSECT] = "Intersect",     [PLAN_EXCEPT] = "Except",
        [PLAN_RECURSE] = "Recursive Union", [PLAN_WORK_SCAN] = "WorkTable Scan",
        [PLAN_CTE_SCAN] = "CTE Scan",       [PLAN_LOCK] = "LockRows",
        [PLAN_UPDATE] = "Update",           [PLAN_DELETE] = "Delete",
        [PLAN_INSERT] = "Insert",
    };
    static const char *const joins[] = {[JOIN_INNER] = "",     [JOIN_LEFT] = " Left", [JOIN_RIGHT] = " Right",
                                        [JOIN_FULL] = " Full", [JOIN_SEMI] = " Semi", [JOIN_ANTI] = " Anti"};
    static const char *const phases[] = {
        [AGGREGATE_WHOLE] = "", [AGGREGATE_PARTIAL] = "Partial ", [AGGREGATE_FINAL] = "Finalize "};
    static const char *const exchanges[] = {
        [EXCHANGE_GATHER] = "Gather", [EXCHANGE_BROADCAST] = "Broadcast", [EXCHANGE_SHUFFLE] = "Shuffle"};
    static const char *const sites[] = {[SITE_ANY] = "",
                                        [SITE_COPARTITIONED] = "Co-partitioned ",
                                        [SITE_ALIGNED] = "Aligned ",
                                        [SITE_REPLICATED] = "Replicated ",
                                        [SITE_BROADCAST] = "Broadcast ",
                                        [SITE_SHUFFLE] = "Shuffle "};
    if (plan->kind == PLAN_UPDATE && plan->targets[0].of_merge) return "Merge";
    switch (plan->kind) {
    case PLAN_SCAN:
        if (scan_is_nearest(plan->scan)) return plan->scan->nearest.index != NULL ? "Vector Index Scan" : "Vector Scan";
        if (scan_is_cached(plan->scan)) return "Cached Scan";
        if (plan->scan->system_key != NULL) return "Catalog Scan";
        if (plan->scan->by_row_key) return "Tid Scan";
        if (plan->scan->term_count != 0 && plan->scan->index == NULL) return "Inverted Index Scan";
        if (index_covers(plan->scan->relation, plan->scan->index, plan->scan->wanted))
            return plan->scan->backward ? "Index Only Scan Backward" : "Index Only Scan";
        return plan->scan->index == NULL ? "Seq Scan" : plan->scan->backward ? "Index Scan Backward" : "Index Scan";
    case PLAN_SOURCE: return plan->source->class->name;
    case PLAN_VALUES: return plan->produces.count == 0 ? "Result" : "Values Scan";
    case PLAN_AGGREGATE:
        return arena_printf(printer->builder->arena, "%s%sAggregate", phases[plan->phase],
                            plan->keys.count == 0        ? ""
                            : plan->presorted.count != 0 ? "Group"
                                                         : "Hash");
    case PLAN_EXCHANGE: return plan->keys.count != 0 ? "Gather Merge" : exchanges[plan->exchange];
    case PLAN_APPEND: return plan->keys.count != 0 ? "Merge Append" : "Append";
    case PLAN_SORT:
        return plan->presorted.count != 0 ? "Incremental Sort" : plan->exprs.count == 0 ? "Sort" : "Top-N Sort";
    case PLAN_JOIN: break;
    default: return names[plan->kind];
    }
    const char *method = plan->method == JOIN_LOOKUP    ? "Lookup"
                         : plan->method == JOIN_LATERAL ? "Lateral"
                         : plan->exprs.count != 0       ? "Hash"
                                                        : "Nested Loop";
    return arena_printf(printer->builder->arena, "%s%s%s Join", sites[plan->site], method, joins[plan->join]);
}

/* The title of a source is a constant of the statement, such as a path or a key. */
static const char *source_name(const struct printer *printer, const struct plan *plan)
{
    if (plan->kind == PLAN_SCAN) return plan->scan->relation->name;
    if (plan->kind == PLAN_SOURCE) return printer->options->mask != NULL ? "?" : plan->source->title;
    if (plan->kind == PLAN_CTE_SCAN || plan->kind == PLAN_WORK_SCAN) return plan->cte->name;
    return plan->target_count != 0 && plan->kind != PLAN_LOCK ? plan->targets[0].relation->name : NULL;
}

/* The bytes of a row. A value of varying length counts as it does in PostgreSQL without statistics. */
static int row_width(const struct printer *printer, const struct plan *plan)
{
    enum { VARYING_BYTES = 32 };
    int width = 0;
    for (size_t i = 0; i < plan->layout.count; i++) {
        const struct type_info *info = type_info(printer->builder->columns[plan->layout.ids[i]].type);
        width += info != NULL && info->length > 0 ? info->length : VARYING_BYTES;
    }
    return width;
}

/* The planner has one cost for an operator. All of it comes before the first row if the operator must read its whole input. */
static double startup_cost(const struct plan *plan)
{
    return (plan->kind == PLAN_SORT || plan->kind == PLAN_AGGREGATE) && plan->presorted.count == 0 ? plan->cost : 0;
}

/* PostgreSQL computes columns and filters within a join. So the operators that do so here show the type of the join below them. */
static const char *join_type(const struct plan *plan)
{
    static const char *const types[] = {[JOIN_INNER] = "Inner", [JOIN_LEFT] = "Left", [JOIN_RIGHT] = "Right",
                                        [JOIN_FULL] = "Full",   [JOIN_SEMI] = "Semi", [JOIN_ANTI] = "Anti"};
    while (plan->kind == PLAN_MAP || plan->kind == PLAN_FILTER) plan = plan->inputs[0];
    return plan->kind == PLAN_JOIN ? types[plan->join] : NULL;
}

/* The inner input of an outer join is the one whose row may be missing. */
static const char *relationship_of(const struct plan *plan, size_t input)
{
    if (plan->kind == PLAN_APPEND) return "Member";
    bool is_right = plan->kind == PLAN_JOIN && plan->join == JOIN_RIGHT;
    return (input != 0) != is_right ? "Inner" : "Outer";
}

static void print_text_title(struct printer *printer, const struct plan *plan)
{
    struct buf *out = printer->out;
    const char *source = source_name(printer, plan);
    buf_printf(out, "%s", operator_name(printer, plan));
    if (plan->scan != NULL && plan->scan->index != NULL) buf_printf(out, " using %s", plan->scan->index->name);
    if (plan->scan != NULL && plan->scan->nearest.index != NULL)
        buf_printf(out, " using %s", plan->scan->nearest.index->name);
    if (plan->scan != NULL && plan->scan->index == NULL) print_inverted_indexes(plan->scan, out);
    if (source != NULL) buf_printf(out, " on %s", source);
    if (plan->scan != NULL && strcmp(plan->scan->alias, plan->scan->relation->name) != 0)
        buf_printf(out, " %s", plan->scan->alias);
    if (printer->options->costs)
        buf_printf(out, "  (cost=%.2f..%.2f rows=%.0f width=%d)", startup_cost(plan), plan->cost, plan->rows,
                   row_width(printer, plan));
    if (printer->options->analyze) {
        const struct operator_counts *counts = &printer->counts[plan->number];
        double runs = fmax(1, (double)counts->runs);
        if (counts->runs == 0) buf_printf(out, " (never executed)");
        else if (!printer->options->timing)
            buf_printf(out, " (actual rows=%.0f loops=%" PRIu64 ")", (double)counts->rows / runs, counts->runs);
        else
            buf_printf(out, " (actual time=%.3f rows=%.0f loops=%" PRIu64 ")", (double)counts->time_ns / 1e6 / runs,
                       (double)counts->rows / runs, counts->runs);
    }
    buf_put_u8(out, '\n');
}

static void print_json_field(struct printer *printer, const char *label, const char *text)
{
    if (text != NULL) buf_printf(&printer->text, "%s", text);
    end_property(printer, label);
}

static void print_json_title(struct printer *printer, const struct plan *plan)
{
    struct buf *out = printer->out;
    buf_printf(out, "{\"Node Type\": \"%s\"", operator_name(printer, plan));
    print_json_field(printer, "Parent Relationship", printer->relationship);
    print_json_field(printer, "Join Type", join_type(plan));
    print_json_field(printer, "Relation Name", source_name(printer, plan));
    print_json_field(printer, "Alias", plan->scan != NULL ? plan->scan->alias : NULL);
    print_json_field(printer, "Index Name",
                     plan->scan != NULL && plan->scan->index != NULL ? plan->scan->index->name : NULL);
    if (printer->options->costs)
        buf_printf(out, ", \"Startup Cost\": %.2f, \"Total Cost\": %.2f, \"Plan Rows\": %.0f, \"Plan Width\": %d",
                   startup_cost(plan), plan->cost, plan->rows, row_width(printer, plan));
    if (!printer->options->analyze) return;
    const struct operator_counts *counts = &printer->counts[plan->number];
    double runs = fmax(1, (double)counts->runs);
    if (printer->options->timing)
        buf_printf(out, ", \"Actual Total Time\": %.3f", (double)counts->time_ns / 1e6 / runs);
    buf_printf(out, ", \"Actual Rows\": %.0f, \"Actual Loops\": %" PRIu64, (double)counts->rows / runs, counts->runs);
}

static void print_number(struct printer *printer, const char *label, uint64_t number)
{
    if (printer->options->json) buf_printf(printer->out, ", \"%s\": %" PRIu64, label, number);
    else buf_printf(printer->out, "%*s%s: %" PRIu64 "\n", printer->indent, "", label, number);
}

static void print_traffic(struct printer *printer, const struct plan *plan)
{
    const struct operator_counts *counts = &printer->counts[plan->number];
    if (plan->kind == PLAN_EXCHANGE && plan->exchange == EXCHANGE_GATHER)
        print_number(printer, "Workers", counts->workers);
    if (plan->kind == PLAN_EXCHANGE || counts->sent_bytes != 0)
        print_number(printer, "Bytes Between Nodes", counts->sent_bytes);
    if (counts->rows_read > counts->rows) print_number(printer, "Rows Read", counts->rows_read);
    if (counts->segment_rows != 0) print_number(printer, "Rows From Cache", counts->segment_rows);
    if (counts->spilled_bytes != 0) print_number(printer, "Bytes Spilled", counts->spilled_bytes);
}

/* The own times of a plan add up to its whole time. Inputs that ran on several workers at once can have taken longer than the operator
 * waited for them, and then count only for that wait. Returns the scale of the inputs' times. */
static double print_own_time(struct printer *printer, const struct plan *plan)
{
    const struct operator_counts *counts = &printer->counts[plan->number];
    double time_ns = (double)(counts->time_ns - MIN(counts->subplan_ns, counts->time_ns)), inputs_ns = 0;
    for (size_t i = 0; i < plan->input_count; i++)
        inputs_ns += (double)printer->counts[plan->inputs[i]->number].time_ns;
    buf_printf(printer->out, ", \"Own Time\": %.3f", printer->time_scale * fmax(time_ns - inputs_ns, 0) / 1e6);
    return inputs_ns > time_ns ? printer->time_scale * time_ns / inputs_ns : printer->time_scale;
}

static void print_operator(struct printer *printer, const struct plan *plan, const char *subplan_name,
                           const struct finished_plan *whole);

static void print_child(struct printer *printer, const struct plan *child, const char *subplan_name, size_t *printed)
{
    int indent = printer->indent;
    if (subplan_name != NULL) printer->relationship = "SubPlan";
    if (printer->options->json) {
        buf_printf(printer->out, "%s", (*printed)++ == 0 ? ", \"Plans\": [" : ", ");
    } else {
        if (subplan_name != NULL) buf_printf(printer->out, "%*s%s\n", indent, "", subplan_name);
        printer->indent += subplan_name != NULL ? 2 : 0;
        buf_printf(printer->out, "%*s->  ", printer->indent, "");
        printer->indent += 6;
    }
    print_operator(printer, child, subplan_name, NULL);
    printer->indent = indent;
}

/* The WITH queries and subqueries of the `whole` plan are printed below its root. */
static void print_operator(struct printer *printer, const struct plan *plan, const char *subplan_name,
                           const struct finished_plan *whole)
{
    struct arena *arena = printer->builder->arena;
    if (!builder_step(printer->builder)) return;
    if (printer->options->json) {
        print_json_title(printer, plan);
        print_json_field(printer, "Subplan Name", subplan_name);
    } else {
        print_text_title(printer, plan);
    }
    if (printer->options->verbose) print_output(printer, plan, whole);
    print_properties(printer, plan);
    if (printer->options->analyze) print_traffic(printer, plan);
    double own_scale = printer->time_scale;
    if (printer->options->json && printer->options->analyze && printer->options->timing)
        printer->time_scale = print_own_time(printer, plan);
    size_t printed = 0;
    for (size_t i = 0; i < plan->input_count; i++) {
        printer->relationship = relationship_of(plan, i);
        print_child(printer, plan->inputs[i], NULL, &printed);
    }
    printer->time_scale = own_scale;
    for (size_t i = 0; whole != NULL && i < whole->cte_count; i++)
        print_child(printer, whole->ctes[i]->finished, arena_printf(arena, "CTE %s", whole->ctes[i]->name), &printed);
    for (size_t i = 0; whole != NULL && i < whole->subquery_count; i++)
        print_child(printer, whole->subqueries[i]->finished, arena_printf(arena, "SubPlan %zu", i + 1), &printed);
    if (printer->options->json) buf_printf(printer->out, "%s}", printed != 0 ? "]" : "");
}

static void print_times(const struct fiber_times *times, bool json, struct buf *out)
{
    buf_printf(out, "%s", json ? ", \"Time Spent\": {" : "Time Spent:");
    for (enum time_kind kind = 0; kind < TIME_KINDS; kind++) {
        double ms = (double)times->ns[kind] / 1e6;
        if (json) buf_printf(out, "%s\"%s\": %.3f", kind != 0 ? ", " : "", time_kind_name(kind), ms);
        else buf_printf(out, " %s=%.3f", time_kind_name(kind), ms);
    }
    buf_printf(out, "%s", json ? "}" : " ms\n");
}

bool plan_explain(struct builder *builder, const struct finished_plan *plan, const struct explain_options *options,
                  const struct operator_counts *counts, uint64_t total_ns, struct buf *out)
{
    struct printer printer = {builder, options, counts, out, .indent = 2, .time_scale = 1};
    if (options->json) buf_printf(out, "[{\"Plan\": ");
    print_operator(&printer, plan->root, NULL, plan);
    printer.indent = 0;
    buf_put_bytes(&printer.text, options->leaves_region);
    end_property(&printer, "Leaves Region");
    bool summary = options->analyze && options->summary;
    if (summary && options->times != NULL) print_times(options->times, options->json, out);
    if (summary && options->json) buf_printf(out, ", \"Execution Time\": %.3f", (double)total_ns / 1e6);
    else if (summary) buf_printf(out, "Execution Time: %.3f ms\n", (double)total_ns / 1e6);
    if (options->json) buf_printf(out, "}]\n");
    buf_deinit(&printer.text);
    return !builder->failed;
}
