/* reach.c - walks a plan for the tables that it reads and writes, and for their homes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/exec/reach.h"

#include <stdio.h>

#include "data/txn/first_read.h"
#include "data/txn/regional.h"
#include "data/txn/snapshot.h"
#include "scalar/value/array.h"
#include "scalar/value/scalar.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/txn/model_readers.h"
#include "sql/catalog/txn/txn.h"
#include "sql/exec/operator.h"
#include "sql/storage/constraints/across.h"
#include "sql/storage/scan/pruning.h"

enum {
    UNSENT_ROWS_MAX = 256, /* so many are surely computed before the client sees one */
    REPEATED_COST_MAX =
        5000, /* a plan that costs more gains little from a first read's snapshot, and a restart wastes much */
    RANGED_TABLES_MAX = 32,
    LISTED_VALUES_MAX = 256,
};

/* How sure a use is. */
enum likelihood {
    SURELY,
    IF_NOT_AT_HOME, /* a unique key is looked for in this region first */
    BY_VALUES,      /* that are known only when it runs */
};

struct table_use {
    const struct relation *table; /* one that has rows of its own */
    enum likelihood likelihood;
    bool locks;                 /* or writes */
    const struct scan *by_scan; /* or NULL */
};

struct walk {
    struct sql_txn *txn;
    struct planned_run run;
    struct arena arena;
    struct buf uses;               /* struct table_use */
    struct buf changes;            /* of plan pointers: the operators that lock or write */
    const struct relation *parent; /* not NULL: it lists only the scanned partitions of this table, in `partitions` */
    struct buf *partitions;
    bool reads_others; /* something that is no table */
};

typedef const struct plan *plan_pointer;
typedef const struct relation *relation_pointer;

static void add_use(struct walk *walk, struct table_use use)
{
    if (use.table == NULL) return; /* the scan will find that its view is out of date */
    if (!relation_is_partitioned(use.table)) buf_put(&walk->uses, &use, sizeof use);
    for (size_t i = 0; i < partition_count(use.table); i++)
        add_use(walk, (struct table_use){partition_at(&walk->txn->names, use.table, i), use.likelihood, use.locks});
}

static bool has_column(const struct expr *expr, unsigned depth)
{
    for (size_t i = 0; i < expr->arg_count; i++)
        if (depth == 0 || has_column(expr->args[i], depth - 1)) return true;
    return expr->kind == EXPR_COLUMN || expr->kind == EXPR_INPUT;
}

/* A user's function is not called, as it may read. */
static bool compute_early(struct walk *walk, const struct expr *expr, struct value *out)
{
    struct sql_error ignored; /* the run reports it */
    struct evaluator evaluator = {.context = walk->txn->context, .parameters = walk->run.parameters};
    evaluator.context.error = &ignored;
    if ((expr->flags & (EXPR_VOLATILE | EXPR_HAS_SUBQUERY)) != 0 || has_column(expr, 8)) return false;
    if ((expr->flags & EXPR_LATE) != 0 && walk->run.parameters == NULL) return false; /* EXPLAIN (GENERIC_PLAN) */
    const struct expr *bare = expr;
    while (bare->kind == EXPR_CAST) bare = bare->args[0];
    bool is_plain = bare->kind == EXPR_CONSTANT || bare->kind == EXPR_PARAMETER;
    return (is_plain || !walk->run.description->calls_routines) && expr_eval_once(&evaluator, expr, &walk->arena, out);
}

/* ---- reads ---- */

static struct column_limit list_of(struct arena *arena, const struct column_test *test, struct value value)
{
    size_t count = value.null ? 0 : test->any ? array_count(value) : 1;
    struct value *values = ARENA_ARRAY(arena, struct value, count + 1);
    struct column_limit limit = {test->column, true, values};
    for (size_t i = 0; i < count; i++) {
        values[limit.count] = test->any ? array_at(value, i) : value;
        limit.count += !values[limit.count].null;
    }
    return limit;
}

static bool reads_unique_keys(const struct scan *scan)
{
    for (size_t k = 0; k < scan->key_count; k++)
        if (scan->keys[k].kind == SCAN_KEY_NULL || (scan->merges && scan->keys[k].kind != SCAN_KEY_EQUAL)) return false;
    return scan->index != NULL && index_crosses_regions(scan->relation, scan->index) &&
           scan->key_count == scan->index->key_count;
}

static void add_scan_by_region(struct walk *walk, const struct scan *scan)
{
    int column = partition_key_column(scan->relation, 0);
    struct column_limit *limits = ARENA_ARRAY(&walk->arena, struct column_limit, scan->column_test_count + 1);
    struct table_scan_options options = {scan->relation, .limits = limits};
    bool by_values = false;
    for (const struct column_test *test = scan->column_tests;
         test != NULL && test < scan->column_tests + scan->column_test_count; test++) {
        struct value value;
        if (test->column != column || test->comparison != COMPARE_EQ) continue;
        if (!compute_early(walk, test->value, &value)) by_values = true;
        else if (!test->any || value.null || array_count(value) <= LISTED_VALUES_MAX)
            limits[options.limit_count++] = list_of(&walk->arena, test, value);
    }
    for (size_t k = 0; scan->index != NULL && k < scan->key_count; k++)
        by_values |= scan->index->keys[k].column == column && scan->keys[k].kind == SCAN_KEY_JOIN;
    const struct relation **tables;
    size_t count;
    if (!prune_partitions(&walk->txn->names, &options, &walk->arena, &tables, &count)) count = 0;
    size_t here = tables_here_first(walk->txn, tables, count);
    enum likelihood elsewhere = here == 0                               ? SURELY
                                : by_values && options.limit_count == 0 ? BY_VALUES
                                : reads_unique_keys(scan)               ? IF_NOT_AT_HOME
                                                                        : SURELY;
    for (size_t i = 0; i < count; i++) add_use(walk, (struct table_use){tables[i], i < here ? SURELY : elsewhere});
}

/* *out_prunes_later: the run knows values that may prune more. */
static struct table_scan_options pruning_options(struct walk *walk, const struct scan *scan, bool *out_prunes_later)
{
    struct column_limit *limits = ARENA_ARRAY(&walk->arena, struct column_limit, scan->column_test_count);
    struct value *values = ARENA_ARRAY(&walk->arena, struct value, scan->column_test_count);
    struct table_scan_options options = {scan->relation, .limits = limits};
    *out_prunes_later = false;
    for (size_t i = 0; i < scan->column_test_count; i++) {
        const struct column_test *test = &scan->column_tests[i];
        if (!compute_early(walk, test->value, &values[i])) *out_prunes_later = true;
        else if (scan_limit_of(&walk->arena, test, &values[i], &limits[options.limit_count])) options.limit_count++;
    }
    for (size_t k = 0; k < scan->key_count; k++) *out_prunes_later |= scan->keys[k].kind == SCAN_KEY_JOIN;
    return options;
}

/* A parent comes before its own partitions. */
static bool list_partitions(struct walk *walk, struct table_scan_options options, struct buf *out)
{
    const struct relation **tables;
    size_t count;
    bool is_whole = true;
    if (!prune_partitions(&walk->txn->names, &options, &walk->arena, &tables, &count)) return false;
    for (size_t i = 0; i < count; i++) {
        buf_put(out, &tables[i], sizeof(relation_pointer));
        options.relation = tables[i];
        if (relation_is_partitioned(tables[i])) is_whole &= list_partitions(walk, options, out);
    }
    return is_whole;
}

static void add_scan(struct walk *walk, const struct scan *scan)
{
    bool unused;
    if (walk->parent != NULL && scan->relation->oid != walk->parent->oid) return;
    if (table_is_by_region(scan->relation)) add_scan_by_region(walk, scan);
    else if (walk->parent != NULL) list_partitions(walk, pruning_options(walk, scan, &unused), walk->partitions);
    else add_use(walk, (struct table_use){scan->relation, .by_scan = scan});
}

static void walk_below(struct walk *walk, const struct plan *plan)
{
    struct sql_error too_deep;
    if (plan == NULL) return;
    if (plan->kind == PLAN_SOURCE || !sql_check_stack(&too_deep) ||
        (plan->kind == PLAN_SCAN && plan->scan->relation->kind != OBJECT_TABLE)) {
        walk->reads_others = true;
        return;
    }
    if (plan->kind == PLAN_SCAN) add_scan(walk, plan->scan);
    for (size_t i = 0; i < plan->input_count; i++) walk_below(walk, plan->inputs[i]);
    if (plan->target_count != 0) buf_put(&walk->changes, &plan, sizeof(plan_pointer));
}

static void walk_plan(struct walk *walk)
{
    const struct finished_plan *plan = walk->run.plan;
    walk->reads_others = walk->run.description->models.kinds != 0;
    walk_below(walk, plan->root);
    for (size_t i = 0; i < plan->cte_count; i++) walk_below(walk, plan->ctes[i]->finished);
    for (size_t i = 0; i < plan->subquery_count; i++) walk_below(walk, plan->subqueries[i]->finished);
}

static void walk_deinit(struct walk *walk)
{
    arena_deinit(&walk->arena);
    buf_deinit(&walk->uses);
    buf_deinit(&walk->changes);
}

void reach_list_scanned_partitions(struct sql_txn *txn, struct planned_run run, const struct relation *parent,
                                   struct buf *out)
{
    struct walk walk = {txn, run, .parent = parent, .partitions = out};
    if (run.plan != NULL) walk_plan(&walk);
    const struct table_use *uses = BUF_ITEMS(walk.uses, struct table_use);
    for (size_t i = 0; i < BUF_COUNT(walk.uses, struct table_use); i++)
        if (uses[i].likelihood == SURELY) buf_put(out, &uses[i].table, sizeof(relation_pointer));
    walk_deinit(&walk);
}

static bool any_has_home(struct sql_txn *txn, const struct query_description *description)
{
    for (size_t i = 0; i < description->dependency_count; i++) {
        const struct relation *relation = description->dependencies[i].relation;
        if (table_has_home(relation) || table_is_by_region(relation)) return true;
    }
    return description->dependency_count != 0 && data_own_region(data_of(txn->data))[0] != 0 &&
           data_table_home(data_of(txn->data), txn->database->table).region[0] != 0;
}

/* ---- the snapshot ---- */

static bool expect_table(struct sql_txn *txn, const struct relation *table, bool by_ranges, struct sql_error *err)
{
    static const struct data_range whole;
    struct catalog_key key;
    uint32_t rows_table;
    if (!placement_table(txn, table, &rows_table, err)) return false;
    txn_expect_read(txn->data, rows_table,
                    by_ranges && !table_has_home(table) ? catalog_rows_range(&key, table) : whole);
    for (size_t i = 0; i < table->index_count && !table_has_home(table); i++)
        if (table->indexes[i].storage_id != 0 && table->indexes[i].local_id == 0)
            txn_expect_read(txn->data, txn->database->table,
                            by_ranges ? catalog_range(&key, table->indexes[i].storage_id) : whole);
    return true;
}

static bool any_is_in_group(const struct query_description *description)
{
    for (size_t i = 0; i < description->dependency_count; i++)
        if (table_is_in_group(description->dependencies[i].relation)) return true;
    return false;
}

/* The one bucket that a scan of a group's table reads. False if its keys do not fix the partition key before the statement runs. */
static bool find_bucket(struct walk *walk, const struct table_use *use, uint32_t *out)
{
    const struct scan *scan = use->by_scan;
    const struct relation *table = use->table;
    struct value values[INDEX_KEYS_MAX];
    if (scan == NULL || !table_is_in_group(table) || scan->term_count != 0 || scan->by_row_key) return false;
    if (scan->index != NULL && !scan->index->primary && scan->index->local_id == 0) return false;
    for (size_t i = 0; i < table->placement.key_count; i++) {
        size_t at = scan->index != NULL ? placement_key_position(table, scan->index, i) : i;
        if (at >= scan->key_count || scan->keys[at].kind != SCAN_KEY_EQUAL) return false;
        const struct expr *key = scan->keys[at].value;
        uint32_t type = table->columns[relation_column_by_number(table, table->placement.key_numbers[i])].type;
        if (key->type != type && !(type_is_integer(key->type) && type_is_integer(type))) return false;
        if (!compute_early(walk, key, &values[i])) return false;
    }
    *out = placement_bucket_of(table->placement.partitions, placed_hash(table, NULL, values));
    return true;
}

/* A statement that reads single buckets of table groups asks only their partitions, so its cost does not grow with the cluster. */
static bool expect_buckets(struct sql_txn *txn, struct planned_run run, bool *out_expected, struct sql_error *err)
{
    struct walk walk = {txn, run};
    walk_plan(&walk);
    const struct table_use *uses = BUF_ITEMS(walk.uses, struct table_use);
    size_t count = BUF_COUNT(walk.uses, struct table_use);
    uint32_t *buckets = ARENA_ARRAY(&walk.arena, uint32_t, count + 1);
    bool ok = true;
    *out_expected = !walk.reads_others && count != 0;
    for (size_t i = 0; *out_expected && i < count; i++) *out_expected = find_bucket(&walk, &uses[i], &buckets[i]);
    for (size_t i = 0; *out_expected && ok && i < count; i++) {
        uint8_t lo[GROUP_HEAD_BYTES], hi[GROUP_HEAD_BYTES];
        uint32_t rows_table;
        /* With the other tables and the local indexes, should the bucket have been split. */
        group_put_head(&uses[i].table->placement, buckets[i], 0, lo);
        group_put_head(&uses[i].table->placement, buckets[i], UINT32_MAX, hi);
        ok = placement_table(txn, uses[i].table, &rows_table, err);
        if (ok)
            txn_expect_read(txn->data, rows_table,
                            (struct data_range){bytes_of(lo, sizeof lo), bytes_of(hi, sizeof hi)});
    }
    walk_deinit(&walk);
    return ok && (!*out_expected || sql_txn_ok(txn, txn_snapshot(txn->data, NULL, 0, &txn->data_error), err));
}

/* A read outside the snapshot's tables may be a conflict, which a client at READ COMMITTED must not see. */
static bool may_be_repeated(struct sql_txn *txn, struct planned_run run)
{
    const struct query_description *description = run.description;
    if (txn->run == &txn->bottom && description->kind == QUERY_SELECT && !description->calls_volatile &&
        run.plan->root->rows > UNSENT_ROWS_MAX)
        txn->bottom.repeatable = false;
    return txn->bottom.repeatable && !txn->bottom.irrevocable;
}

/* What a plan does besides reading tables at its snapshot. */
struct traits {
    bool runs_unknown_code; /* which may read anything, or do what can't be repeated */
    bool shares_snapshot;   /* with workers or a cache */
};

static void add_traits(const struct plan *plan, struct traits *traits)
{
    struct sql_error too_deep;
    if (plan == NULL) return;
    const struct scan *scan = plan->kind == PLAN_SCAN ? plan->scan : NULL;
    bool is_unknown = plan->kind == PLAN_SOURCE || (scan != NULL && scan->relation->kind != OBJECT_TABLE) ||
                      !sql_check_stack(&too_deep);
    if (plan->is_volatile) {
        is_unknown |= plan->call_count != 0 || (plan->filter != NULL && plan->filter->flags & EXPR_VOLATILE);
        for (size_t i = 0; i < plan->exprs.count; i++)
            is_unknown |= plan->exprs.items[i] != NULL && plan->exprs.items[i]->flags & EXPR_VOLATILE;
    }
    for (size_t i = 0; plan->kind != PLAN_LOCK && i < plan->target_count; i++)
        is_unknown |= plan->targets[i].relation->trigger_count != 0 ||
                      relation_is_partitioned(plan->targets[i].relation);
    traits->runs_unknown_code |= is_unknown;
    traits->shares_snapshot |= plan->kind == PLAN_EXCHANGE ||
                               (scan != NULL &&
                                (scan_is_cached(scan) || scan->term_count != 0 || scan_is_nearest(scan)));
    for (size_t i = 0; !traits->runs_unknown_code && i < plan->input_count; i++) add_traits(plan->inputs[i], traits);
}

static struct traits traits_of(struct planned_run run)
{
    const struct query_description *description = run.description;
    struct traits traits = {description->calls_routines || description->calls_volatile ||
                            !model_reads_are_none(&description->models)};
    add_traits(run.plan->root, &traits);
    for (size_t i = 0; i < run.plan->cte_count; i++) add_traits(run.plan->ctes[i]->finished, &traits);
    for (size_t i = 0; i < run.plan->subquery_count; i++) add_traits(run.plan->subqueries[i]->finished, &traits);
    return traits;
}

bool reach_allow_restart(struct sql_txn *txn, uint64_t kind)
{
    if (txn_snapshot_time(txn->data) != 0 || !txn_allow_restart(txn->data, kind)) return false;
    txn_read_no_earlier(txn->data, txn->catalog.version); /* or it would count as a snapshot of older definitions */
    return true;
}

/* Keeps the snapshot of a plain statement away from the nodes that have none of its tables. True: it asks nobody, and may restart. */
static bool narrow_snapshot(struct sql_txn *txn, struct planned_run run, bool may_restart)
{
    const struct query_description *description = run.description;
    bool is_in_database = true, reads = false, is_nested = txn->run != &txn->bottom;
    uint64_t kind = description->kind;
    for (size_t i = 0; i < description->dependency_count; i++) {
        const struct relation *relation = description->dependencies[i].relation;
        is_in_database &= relation->placement.kind == PLACED_IN_DATABASE && !relation_is_partitioned(relation);
        reads |= description->dependencies[i].scanned;
        kind = kind * 31 + relation->oid;
    }
    if (!reads || !(is_nested ? txn->run->repeatable : txn->run->is_query) ||
        (is_in_database && txn_snapshot_comes_with_read(txn->data, txn->database->table)) ||
        any_has_home(txn, description))
        return false;
    struct traits traits = traits_of(run);
    if (traits.runs_unknown_code) return false;
    if (is_in_database && !is_nested) txn_scope_snapshot(txn->data, &txn->database->table, 1);
    return may_restart && !traits.shares_snapshot && run.plan->root->cost <= REPEATED_COST_MAX &&
           reach_allow_restart(txn, kind);
}

bool reach_prepare_snapshot(struct sql_txn *txn, struct planned_run run, bool runs_at_once, bool *out_is_arranged,
                            struct sql_error *err)
{
    *out_is_arranged = false;
    if (txn->settings->isolation != SQL_READ_COMMITTED || txn->historic || txn_snapshot_time(txn->data) != 0)
        return true;
    if (run.plan == NULL) {
        *out_is_arranged = any_has_home(txn, run.description);
        return true;
    }
    bool repeatable = may_be_repeated(txn, run), ok = true, at_once = false;
    bool restarts = txn->run == &txn->bottom ? repeatable
                                             : run.plan->root->rows <= UNSENT_ROWS_MAX && !txn->run->irrevocable;
    if (narrow_snapshot(txn, run, restarts && runs_at_once)) return *out_is_arranged = true;
    bool shares = txn->run->shares_snapshot || run.description->calls_routines;
    if (!shares && any_is_in_group(run.description) && !expect_buckets(txn, run, out_is_arranged, err)) return false;
    if (*out_is_arranged) return true;
    if ((shares && !repeatable) || !any_has_home(txn, run.description)) return true;
    struct walk walk = {txn, run};
    walk_plan(&walk);
    const struct table_use *uses = BUF_ITEMS(walk.uses, struct table_use);
    size_t count = BUF_COUNT(walk.uses, struct table_use);
    *out_is_arranged = !walk.reads_others;
    for (size_t i = 0; *out_is_arranged && i < count; i++)
        *out_is_arranged = table_has_home(uses[i].table) || table_home(txn, uses[i].table).region[0] != 0;
    for (size_t i = 0; *out_is_arranged && ok && i < count; i++) {
        if (repeatable && uses[i].likelihood != SURELY) continue;
        ok = expect_table(txn, uses[i].table, count <= RANGED_TABLES_MAX, err);
        at_once |= uses[i].table->placement.kind != PLACED_IN_DATABASE;
    }
    walk_deinit(&walk);
    if (*out_is_arranged && repeatable) txn_expect_repeat(txn->data);
    return ok && (!at_once || sql_txn_ok(txn, txn_snapshot(txn->data, NULL, 0, &txn->data_error), err));
}

bool reach_is_one_scan(struct planned_run run) { return run.plan->one_scan; }

/* The operator that computes a column of this one's input, if that is a map or VALUES. *out_at: the place of its first expression. */
static const struct plan *source_of(const struct plan *plan, const struct expr *expr, size_t *out_at)
{
    if (expr->kind != EXPR_INPUT || plan->input_count != 1 || (size_t)expr->slot >= plan->inputs[0]->layout.count)
        return NULL;
    const struct plan *input = plan->inputs[0];
    *out_at = (size_t)input->picks[expr->slot] + input->produces.count - input->width;
    return *out_at < input->produces.count && (input->kind == PLAN_MAP || input->kind == PLAN_VALUES) ? input : NULL;
}

static bool is_random_uuid(const struct plan *plan, const struct expr *expr)
{
    size_t at;
    const struct plan *source = source_of(plan, expr, &at);
    if (source == NULL)
        return expr->kind == EXPR_CALL && !(expr->function->flags & FUNCTION_ROUTINE) &&
               strcmp(expr->function->name, "gen_random_uuid") == 0;
    for (; at < source->exprs.count; at += source->produces.count)
        if (!is_random_uuid(source, source->exprs.items[at])) return false;
    return true;
}

const struct column *reach_random_column(struct sql_txn *txn, const struct plan *plan)
{
    const struct relation *table = plan->targets[0].relation;
    if (plan->kind != PLAN_INSERT || !table_is_by_region(table) || plan->on_conflict != CONFLICT_ERROR ||
        table->trigger_count != 0)
        return NULL;
    for (size_t i = 0; i < partition_count(table); i++) {
        const struct relation *partition = partition_at(&txn->names, table, i);
        if (partition == NULL || partition->trigger_count != 0) return NULL;
    }
    for (size_t i = 0; i < table->column_count; i++)
        if (is_random_uuid(plan, plan->exprs.items[i])) return &table->columns[i];
    return NULL;
}

/* ---- EXPLAIN ---- */

struct verdict {
    struct walk walk;
    struct buf sure, unsure; /* the reasons, each followed by "; " */
};

static void give_reason(struct verdict *verdict, bool sure, const char *reason)
{
    struct buf *reasons = sure ? &verdict->sure : &verdict->unsure;
    const char *item = arena_printf(&verdict->walk.arena, "%s; ", reason);
    if (reasons->n < 512 && strstr(arena_string(&verdict->walk.arena, buf_view(reasons)), item) == NULL)
        buf_put_bytes(reasons, bytes_str(item));
}

/* The expression that gives a column of an operator's input, for each of its rows; false if that is not known. */
static bool add_rows_homed_by(struct walk *walk, const struct plan *plan, const struct expr *expr,
                              const struct relation *parent)
{
    while (expr->kind == EXPR_CAST && expr->args[0]->kind == EXPR_INPUT && expr->args[0]->type == expr->type)
        expr = expr->args[0];
    size_t at;
    const struct plan *source = source_of(plan, expr, &at);
    for (; source != NULL && at < source->exprs.count; at += source->produces.count)
        if (!add_rows_homed_by(walk, source, source->exprs.items[at], parent)) return false;
    if (source != NULL) return true;
    struct value *row = ARENA_ARRAY(&walk->arena, struct value, parent->column_count);
    struct buf scratch = {0};
    if (!compute_early(walk, expr, &row[partition_key_column(parent, 0)])) return false;
    add_use(walk, (struct table_use){partition_for_row(&walk->txn->names, parent, row, &scratch), SURELY, true});
    buf_deinit(&scratch);
    return true;
}

static bool assigns_key(const struct plan_target *target, const struct index *index)
{
    for (size_t k = 0; target->assigned != NULL && k < index->key_count; k++)
        if (index->keys[k].column < 0 || target->assigned[index->keys[k].column]) return true;
    return target->assigned == NULL;
}

static bool assigns_any(const struct plan_target *target, const int *columns, size_t count)
{
    for (size_t k = 0; target->assigned != NULL && k < count; k++)
        if (target->assigned[columns[k]]) return true;
    return target->assigned == NULL;
}

/* Whether a foreign key between two tables by region makes a child lie in the region of its parent. */
static bool shares_region(const struct relation *child, const struct constraint *foreign, const struct relation *parent)
{
    for (size_t k = 0; table_is_by_region(child) && table_is_by_region(parent) && k < foreign->column_count; k++)
        if (foreign->columns[k] == partition_key_column(child, 0) &&
            foreign->parent_numbers[k] == parent->partitioning->key_numbers[0])
            return true;
    return false;
}

static bool inserts(const struct plan *plan)
{
    return plan->kind == PLAN_INSERT || (plan->targets[0].merge_events & TRIGGER_INSERT) != 0;
}

static bool deletes(const struct plan *plan)
{
    return plan->kind == PLAN_DELETE || (plan->targets[0].merge_events & TRIGGER_DELETE) != 0;
}

static void add_foreign_keys(struct walk *walk, const struct plan *plan, const struct relation *table)
{
    struct sql_names *names = &walk->txn->names;
    for (size_t i = 0; plan->kind != PLAN_DELETE && i < table->constraint_count; i++) {
        const struct constraint *foreign = &table->constraints[i];
        const struct relation *parent = schema_object(names, foreign->parent_oid);
        if (foreign->kind != CONSTRAINT_FOREIGN || parent == NULL || shares_region(table, foreign, parent) ||
            (!inserts(plan) && !assigns_any(plan->targets, foreign->columns, foreign->column_count)))
            continue;
        add_use(walk, (struct table_use){parent, table_is_by_region(parent) ? IF_NOT_AT_HOME : SURELY, true});
    }
    uint32_t position = 0;
    for (const struct relation *child;
         plan->kind != PLAN_INSERT && (child = schema_next_child(names, table, &position)) != NULL;) {
        for (size_t i = 0; partition_parent_oid(child) == 0 && i < child->constraint_count; i++) {
            const struct constraint *foreign = &child->constraints[i];
            if (foreign->parent_oid == table->oid && !shares_region(child, foreign, table) &&
                (deletes(plan) || assigns_key(plan->targets, schema_index(names, foreign->index_oid, NULL))))
                add_use(walk, (struct table_use){child, SURELY, true});
        }
    }
}

static void add_change(struct verdict *verdict, const struct plan *plan, const struct plan_target *target)
{
    struct walk *walk = &verdict->walk;
    const struct relation *table = target->relation, *parent = regional_parent(&walk->txn->names, table);
    bool stores = plan->kind == PLAN_INSERT || plan->kind == PLAN_UPDATE;
    if (table->kind != OBJECT_TABLE) return;
    if (plan->kind != PLAN_LOCK) add_foreign_keys(walk, plan, table);
    if (plan->kind != PLAN_LOCK && table->trigger_count != 0)
        give_reason(verdict, false, arena_printf(&walk->arena, "%s has triggers", table->name));
    if (table_is_by_region(table)) parent = table;
    else add_use(walk, (struct table_use){table, SURELY, true});
    for (size_t i = 0; stores && parent != NULL && i < parent->index_count; i++)
        if (index_crosses_regions(parent, &parent->indexes[i]) &&
            !across_is_random(parent, &parent->indexes[i], reach_random_column(walk->txn, plan)) &&
            (inserts(plan) || assigns_key(target, &parent->indexes[i])))
            give_reason(
                verdict, plan->on_conflict == CONFLICT_ERROR,
                arena_printf(&walk->arena, "a new key of %s is checked in every region", parent->indexes[i].name));
    int column = parent == table ? partition_key_column(table, 0) : -1;
    if (stores && column >= 0 && (inserts(plan) || assigns_any(target, &column, 1)) &&
        !add_rows_homed_by(walk, plan, plan->exprs.items[column], table))
        add_use(walk, (struct table_use){table, BY_VALUES, true});
    for (size_t i = 0; plan->kind != PLAN_INSERT && parent == table && i < BUF_COUNT(walk->uses, struct table_use);
         i++) {
        struct table_use *use = &BUF_ITEMS(walk->uses, struct table_use)[i];
        use->locks |= partition_parent_oid(use->table) == table->oid;
    }
}

static void judge_use(struct verdict *verdict, struct table_use use)
{
    static const char *const conditions[] = {
        [SURELY] = "", [IF_NOT_AT_HOME] = ", if a key is not found here", [BY_VALUES] = ", if a row belongs there"};
    struct sql_txn *txn = verdict->walk.txn;
    struct arena *arena = &verdict->walk.arena;
    struct home home = table_home(txn, use.table);
    const char *name = use.table->name;
    if (!use.locks &&
        (table_is_global(use.table) || (home_in_every_region(&home) && txn->settings->level.kind >= LEVEL_BOUNDED)))
        return;
    if (table_is_global(use.table))
        give_reason(verdict, true, arena_printf(arena, "%s is global, and is locked or written", name));
    else if (home.region[0] == 0) give_reason(verdict, false, arena_printf(arena, "%s has no home", name));
    else if (!table_is_here(txn, use.table))
        give_reason(verdict, use.likelihood == SURELY,
                    arena_printf(arena, "%s is in %s%s", name, home.region, conditions[use.likelihood]));
    else if (use.locks && home.survive == SURVIVE_REGION)
        give_reason(verdict, true, arena_printf(arena, "writes of %s wait for a second region", name));
}

void reach_explain(struct sql_txn *txn, struct planned_run run, struct buf *out)
{
    struct verdict verdict = {{txn, run}};
    struct walk *walk = &verdict.walk;
    if (!any_has_home(txn, run.description)) return;
    walk_plan(walk);
    for (size_t i = 0; i < BUF_COUNT(walk->changes, plan_pointer); i++) {
        const struct plan *plan = BUF_ITEMS(walk->changes, plan_pointer)[i];
        for (size_t k = 0; k < plan->target_count; k++) add_change(&verdict, plan, &plan->targets[k]);
    }
    for (size_t i = 0; i < BUF_COUNT(walk->uses, struct table_use); i++)
        judge_use(&verdict, BUF_ITEMS(walk->uses, struct table_use)[i]);
    if (txn->settings->isolation != SQL_READ_COMMITTED)
        give_reason(&verdict, true, "a snapshot above READ COMMITTED asks all nodes");
    if (walk->reads_others) give_reason(&verdict, false, "it reads more than tables");
    if (run.description->calls_routines) give_reason(&verdict, false, "it calls a user's function");
    const struct buf *reasons = verdict.sure.n != 0 ? &verdict.sure : &verdict.unsure;
    if (reasons->n == 0) buf_printf(out, "no");
    else
        buf_printf(out, "%s (%.*s)", verdict.sure.n != 0 ? "yes" : "perhaps", (int)reasons->n - 2,
                   (const char *)reasons->p);
    walk_deinit(walk);
    buf_deinit(&verdict.sure);
    buf_deinit(&verdict.unsure);
}

bool reach_list_partitions_of_scan(struct sql_txn *txn, const struct value *parameters, const struct scan *scan,
                                   struct buf *out)
{
    static const struct query_description without_routines; /* a scan that calls one stays in the session */
    static const struct value no_parameter;
    struct walk walk = {txn, {&without_routines, .parameters = parameters != NULL ? parameters : &no_parameter}};
    bool unused, is_whole = list_partitions(&walk, pruning_options(&walk, scan, &unused), out);
    arena_deinit(&walk.arena);
    return is_whole;
}

void reach_put_partitions(struct sql_txn *txn, const void *run, const struct scan *scan, struct buf *out)
{
    if (!relation_is_partitioned(scan->relation) || scan->relation->partitioning->by_region) return;
    struct walk walk = {txn, *(const struct planned_run *)run};
    struct buf partitions = {0};
    bool prunes_later;
    list_partitions(&walk, pruning_options(&walk, scan, &prunes_later), &partitions);
    for (size_t i = 0; i < BUF_COUNT(partitions, relation_pointer); i++) {
        const struct relation *partition = BUF_ITEMS(partitions, relation_pointer)[i];
        if (relation_is_partitioned(partition)) continue;
        if (out->n != 0) buf_put_text(out, ", ");
        sql_quote_identifier(bytes_str(partition->name), out);
    }
    buf_deinit(&partitions);
    buf_put_text(out, out->n == 0 ? "none" : prunes_later ? " (before pruning at run time)" : "");
    arena_deinit(&walk.arena);
}
