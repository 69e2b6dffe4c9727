/* distribute.c - moves the parts of a physical plan that read many rows to the nodes that have them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * One pass goes up the plan. A subtree is *spread* if each worker can compute a part of its rows. It stays so for as long
 * as exchanges can bring together the rows that an operator needs; then a gather takes its rows to the client's session.
 * With a single worker every exchange does nothing, so the same plan also runs in that session alone. */
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/leading_key.h"
#include "sql/catalog/txn/txn.h"
#include "sql/plan/planner_internal.h"

#define WORK_WORTH_SPREADING 20000.0 /* in rows read: starting the workers costs about as much */

#define ROWS_WORTH_A_SAMPLE  200000.0
#define ROWS_READ_FOR_A_FEW  10.0   /* a plan that reads so many rows for each that it gives finds few */
#define ALIGNED_VALUES_MIN   1000.0 /* of a leading key. With fewer, the workers' shares might be very uneven */

enum { HASH_KEYS_MAX = 4 };

/* Lists of columns whose hash says which worker has a row. After a join, there may be several such lists. */
struct hashed_by {
    struct column_list keys[HASH_KEYS_MAX];
    size_t count;
    uint32_t group_oid; /* as in struct plan */
};

/* Columns that equal the leading key of a table, whose rows are still on the workers that have read them. An operator that names
 * the table as `aligned` finds all rows with one value on one worker (distribute/alignment.c). */
struct leading_columns {
    const struct relation *table; /* NULL: there are none */
    struct column_set columns;
    bool is_divided; /* this table, or one that is aligned with it, is read by several workers */
};

struct subtree {
    struct plan *local;  /* runs in the client's session. It has no exchange if `spread` is set */
    struct plan *spread; /* or NULL */
    struct hashed_by by;
    double work;
    bool computes;                  /* it does more than read rows and pass them on */
    bool everywhere;                /* each node has all rows that `local` reads */
    const struct subtree *unsorted; /* if it is a sort that runs on the workers, and gives all rows: its input */
    struct leading_columns leading;
};

static struct subtree distribute(struct planner *planner, struct plan *plan, bool repeated);

static struct plan *with_inputs(struct builder *builder, const struct plan *model, struct plan *first,
                                struct plan *second)
{
    return plan_make(builder, plan_copy(builder, model), first, second);
}

static struct plan *exchange(struct builder *builder, struct plan model, struct plan *input)
{
    ASSERT(input != NULL);
    model.kind = PLAN_EXCHANGE;
    model.rows = input->rows;
    model.skipped = input->skipped;
    model.cost = input->cost + input->rows * COST_KEPT_ROW;
    return with_inputs(builder, &model, input, NULL);
}

static bool worth_spreading(const struct planner *planner, struct subtree subtree)
{
    return subtree.spread != NULL && (planner->settings->distribute == DISTRIBUTE_ALWAYS ||
                                      (subtree.computes && subtree.work >= WORK_WORTH_SPREADING));
}

/* The plan that gives the subtree's rows in the client's session. */
static struct plan *collect(struct planner *planner, struct subtree subtree)
{
    if (!worth_spreading(planner, subtree)) return subtree.local;
    return exchange(planner->builder, (struct plan){.exchange = EXCHANGE_GATHER}, subtree.spread);
}

static void shuffle(struct builder *builder, struct subtree *subtree, struct expr_list keys, uint32_t group_oid)
{
    struct column_list columns = {0};
    for (size_t i = 0; i < keys.count; i++)
        if (expr_strip_casts(keys.items[i])->kind == EXPR_COLUMN)
            column_list_add(builder->arena, &columns, expr_strip_casts(keys.items[i])->number);
    subtree->spread = exchange(
        builder, (struct plan){.exchange = EXCHANGE_SHUFFLE, .exprs = keys, .group_oid = group_oid}, subtree->spread);
    subtree->by = (struct hashed_by){{columns}, columns.count == keys.count, group_oid};
    subtree->leading = (struct leading_columns){0};
}

/* ---- scans ---- */

/* Rows are best read at their leader, so only a scan of segments may go wherever another table's pieces are. */
static struct leading_columns leading_columns_of(struct planner *planner, const struct plan *plan)
{
    struct builder *builder = planner->builder;
    const struct relation *table = plan->scan->relation;
    int position = leading_key_column(table);
    bool always = planner->settings->distribute == DISTRIBUTE_ALWAYS;
    if (position < 0 || (!always && plan->scan->caching == NOT_CACHED)) return (struct leading_columns){0};
    struct expr *column = expr_column(builder, plan->produces.ids[position]);
    if (!always && estimate_distinct(planner, column, estimate_table_rows(planner, table)) < ALIGNED_VALUES_MIN)
        return (struct leading_columns){0};
    return (struct leading_columns){table, column->columns, always || estimate_is_divided(planner, table)};
}

static struct subtree spread_scan(struct planner *planner, struct plan *plan)
{
    struct builder *builder = planner->builder;
    struct subtree result = {plan, plan_copy(builder, plan), .work = plan->cost, .computes = plan->filter != NULL};
    result.spread->shared = true;
    const struct scan *scan = plan->scan;
    if (scan != NULL && scan->term_count != 0) return (struct subtree){plan}; /* a search can't be divided */
    if (scan == NULL || (scan->index != NULL && !scan->index->primary)) return result;
    const struct placement *placement = &scan->relation->placement;
    if (relation_is_partitioned(scan->relation)) { /* its partitions may each be placed in another way */
        if (scan->relation->partitioning->handed_down.partitions > 1 && scan->index == NULL)
            result.work += WORK_WORTH_SPREADING;
        return result;
    }
    result.leading = leading_columns_of(planner, plan);
    result.everywhere = placement->replicas == PLACEMENT_ALL_NODES;
    if (placement->partitions > 1 && scan->index == NULL && scan->key_count == 0) result.work += WORK_WORTH_SPREADING;
    if (placement->kind != PLACED_BY_HASH) return result;
    result.by = (struct hashed_by){.count = 1, .group_oid = placement->group_oid};
    for (size_t i = 0; i < placement->key_count; i++)
        column_list_add(builder->arena, &result.by.keys[0],
                        plan->produces.ids[relation_column_by_number(scan->relation, placement->key_numbers[i])]);
    return result;
}

/* ---- joins ---- */

static bool is_column(struct expr *expr, int id)
{
    return expr_strip_casts(expr)->kind == EXPR_COLUMN && expr_strip_casts(expr)->number == id;
}

/* If the join equates each of these columns of one side with something: those expressions of the other side. With
 * `theirs`, they must be exactly these columns. */
static bool find_partners(struct builder *builder, const struct plan *join, size_t side, struct column_list ours,
                          const struct column_list *theirs, struct expr_list *out)
{
    *out = (struct expr_list){0};
    for (size_t i = 0; i < ours.count && (theirs == NULL || theirs->count == ours.count); i++) {
        struct expr **pair = join->exprs.items, **end = pair + join->exprs.count;
        while (pair < end &&
               !(is_column(pair[side], ours.ids[i]) && (theirs == NULL || is_column(pair[1 - side], theirs->ids[i]))))
            pair += 2;
        if (pair < end) expr_list_add(builder, out, pair[1 - side]);
    }
    return out->count == ours.count;
}

static bool are_copartitioned(struct builder *builder, const struct plan *join, const struct subtree sides[2])
{
    struct expr_list partners;
    for (size_t l = 0; l < sides[0].by.count && sides[0].by.group_oid == sides[1].by.group_oid; l++)
        for (size_t r = 0; r < sides[1].by.count; r++)
            if (find_partners(builder, join, 0, sides[0].by.keys[l], &sides[1].by.keys[r], &partners)) return true;
    return false;
}

static bool is_leading(struct expr *expr, struct leading_columns leading)
{
    return expr_strip_casts(expr)->kind == EXPR_COLUMN &&
           column_set_has(leading.columns, expr_strip_casts(expr)->number);
}

static bool can_align(const struct plan *join, const struct subtree sides[2])
{
    if (join->method != JOIN_HASH || !(sides[0].leading.is_divided || sides[1].leading.is_divided)) return false;
    for (struct expr **pair = join->exprs.items; pair < join->exprs.items + join->exprs.count; pair += 2)
        if (is_leading(pair[0], sides[0].leading) && is_leading(pair[1], sides[1].leading)) return true;
    return false;
}

/* Whether a side can stay where it is in a shuffle join. The other is then shuffled by `out`. */
static bool can_stay(struct builder *builder, const struct plan *join, size_t side, struct hashed_by by,
                     struct expr_list *out)
{
    for (size_t i = 0; i < by.count; i++)
        if (find_partners(builder, join, side, by.keys[i], NULL, out)) return true;
    return false;
}

/* Whether each worker may have all rows of a side: its rows without a match are not in the result. */
static bool may_copy(const struct plan *join, size_t side)
{
    return side == 0 ? join->join == JOIN_INNER || join->join == JOIN_RIGHT
                     : join->join != JOIN_RIGHT && join->join != JOIN_FULL;
}

/* Chooses between a broadcast and a shuffle, by the rows that each sends. SITE_ANY if neither can be used. */
static enum join_site move_rows(struct planner *planner, const struct plan *join, struct subtree sides[2])
{
    struct builder *builder = planner->builder;
    enum join_setting setting = planner->settings->distributed_joins;
    double rows[] = {sides[0].spread->rows, sides[1].spread->rows};
    size_t copied = may_copy(join, 0) && (!may_copy(join, 1) || rows[0] < rows[1]) ? 0 : 1;
    struct expr_list partners[2];
    bool stays[] = {can_stay(builder, join, 0, sides[0].by, &partners[0]),
                    can_stay(builder, join, 1, sides[1].by, &partners[1])};
    size_t staying = stays[0] && (!stays[1] || rows[0] >= rows[1]) ? 0 : 1;
    double shuffled = stays[staying] ? rows[1 - staying] : rows[0] + rows[1];
    double broadcast = rows[copied] * (double)MAX(sql_txn_node_count(builder->txn), 2);
    bool prefers_broadcast = setting == JOINS_AUTO ? broadcast < shuffled : setting == JOINS_BROADCAST;
    if (may_copy(join, copied) && (prefers_broadcast || join->exprs.count == 0)) {
        sides[copied].spread = exchange(builder, (struct plan){.exchange = EXCHANGE_BROADCAST}, sides[copied].spread);
        sides[copied].by.count = 0;
        sides[copied].leading = (struct leading_columns){0};
        return SITE_BROADCAST;
    }
    if (join->exprs.count == 0) return SITE_ANY;
    if (stays[staying]) shuffle(builder, &sides[1 - staying], partners[staying], sides[staying].by.group_oid);
    for (size_t side = 0; side < 2 && !stays[staying]; side++) {
        struct expr_list keys = {0};
        for (size_t i = side; i < join->exprs.count; i += 2) expr_list_add(builder, &keys, join->exprs.items[i]);
        shuffle(builder, &sides[side], keys, 0);
    }
    return SITE_SHUFFLE;
}

static enum join_site choose_site(struct planner *planner, const struct plan *join, struct subtree sides[2])
{
    bool free_choice = planner->settings->distributed_joins == JOINS_AUTO;
    enum join_site site = SITE_ANY;
    if (are_copartitioned(planner->builder, join, sides)) site = SITE_COPARTITIONED;
    if (site != SITE_ANY && free_choice && join->method == JOIN_HASH) return site;
    if (free_choice && can_align(join, sides)) return SITE_ALIGNED;
    for (size_t side = 2; side-- > 0;) {
        bool looks_up = side == 1 && join->method == JOIN_LOOKUP;
        if (!looks_up && !(free_choice && sides[side].everywhere && may_copy(join, side))) continue;
        sides[side].spread = sides[side].local;
        sides[side].leading = (struct leading_columns){0};
        if (site == SITE_ANY) sides[side].by.count = 0;
        return site == SITE_ANY && sides[side].everywhere ? SITE_REPLICATED : site;
    }
    return move_rows(planner, join, sides);
}

static bool spread_join(struct planner *planner, const struct plan *join, const struct subtree inputs[2],
                        struct subtree *result)
{
    struct subtree sides[] = {inputs[0], inputs[1]};
    enum join_site site = choose_site(planner, join, sides);
    if (site == SITE_ANY && join->method != JOIN_LOOKUP) return false;
    result->spread = with_inputs(planner->builder, join, sides[0].spread, sides[1].spread);
    result->spread->site = site;
    if (join->method == JOIN_LOOKUP) result->work = sides[0].work + join->cost - join->inputs[0]->cost;
    ASSERT(site == SITE_ALIGNED || sides[0].leading.table == NULL || sides[1].leading.table == NULL);
    /* The columns of a side say nothing of a row in which they may be NULL for want of a match. */
    for (size_t side = 0; side < 2; side++) {
        struct leading_columns own = sides[side].leading;
        if (site == SITE_ALIGNED) result->spread->aligned[side] = own.table;
        if (own.table != NULL && may_copy(join, 1 - side))
            result->leading = (struct leading_columns){
                own.table, column_set_union(planner->builder->arena, result->leading.columns, own.columns),
                own.is_divided || site == SITE_ALIGNED};
        for (size_t i = 0; i < sides[side].by.count && may_copy(join, 1 - side); i++) {
            result->by.group_oid = sides[side].by.group_oid;
            if (result->by.count < HASH_KEYS_MAX) result->by.keys[result->by.count++] = sides[side].by.keys[i];
        }
    }
    return true;
}

/* ---- groups ---- */

static struct expr_list key_exprs(struct builder *builder, const struct plan *plan)
{
    struct expr_list keys = {0};
    for (size_t i = 0; i < plan->keys.count; i++) expr_list_add(builder, &keys, plan->keys.items[i].column);
    return keys;
}

static bool groups_are_whole(struct builder *builder, const struct plan *plan, struct hashed_by by)
{
    struct column_list keys = {0};
    for (size_t i = 0; i < plan->keys.count; i++)
        column_list_add(builder->arena, &keys, plan->keys.items[i].column->number);
    for (size_t i = 0; i < by.count; i++)
        if (column_set_within(column_set_of(builder->arena, by.keys[i]), column_set_of(builder->arena, keys)))
            return true;
    return false;
}

static bool groups_by_leading_key(const struct plan *plan, struct leading_columns leading)
{
    for (size_t i = 0; i < plan->keys.count && leading.is_divided; i++)
        if (is_leading(plan->keys.items[i].column, leading)) return true;
    return false;
}

/* Puts the first phase on top of `below`, and returns the model of the second. */
static struct plan *split_phases(struct builder *builder, const struct plan *plan, struct subtree *below)
{
    struct plan *partial, *final;
    phases_split(builder, plan, plan->keys, &partial, &final);
    below->spread = plan_make(builder, partial, below->spread, NULL);
    return final;
}

/* A first phase is wasted on a table's rows if one of the keys hardly repeats. */
static bool has_few_rows_a_group(struct planner *planner, const struct plan *plan)
{
    const struct plan *input = plan->inputs[0];
    while (input->kind == PLAN_FILTER || input->kind == PLAN_MAP) input = input->inputs[0];
    if (input->kind == PLAN_SOURCE) planner->samples_sources |= input->rows >= ROWS_WORTH_A_SAMPLE;
    for (size_t i = 0; i < plan->keys.count && input->input_count == 0; i++) {
        if (input->kind == PLAN_SOURCE && !estimate_is_sampled(planner, plan->keys.items[i].column)) continue;
        double rows = key_source_rows(planner, plan->keys.items[i].column, 0);
        if (rows >= WORK_WORTH_SPREADING && estimate_distinct(planner, plan->keys.items[i].column, rows) > 0.8 * rows)
            return true;
    }
    return false;
}

static void spread_by_keys(struct planner *planner, const struct plan *plan, struct subtree *below)
{
    struct builder *builder = planner->builder;
    bool aligns = plan->phase != AGGREGATE_PARTIAL && groups_by_leading_key(plan, below->leading);
    if (plan->phase != AGGREGATE_PARTIAL && !aligns && !groups_are_whole(builder, plan, below->by)) {
        if (phases_can_split(plan) && !has_few_rows_a_group(planner, plan)) plan = split_phases(builder, plan, below);
        shuffle(builder, below, key_exprs(builder, plan), 0);
    }
    below->spread = with_inputs(builder, plan, below->spread, NULL);
    below->spread->aligned[0] = aligns ? below->leading.table : NULL;
}

/* If all calls are count(DISTINCT x) of one column, the workers remove the duplicates together, and the result counts plainly. */
static const struct plan *spread_distinct_values(struct planner *planner, const struct plan *plan,
                                                 struct subtree *below)
{
    struct builder *builder = planner->builder;
    struct column_list columns = {0};
    if (plan->call_count == 0 || plan->phase != AGGREGATE_WHOLE || groups_are_whole(builder, plan, below->by) ||
        groups_by_leading_key(plan, below->leading))
        return plan;
    for (const struct plan_call *call = plan->calls; call < plan->calls + plan->call_count; call++)
        if (!call->distinct || call->filter != NULL || call->args.count != 1 ||
            strcmp(call->resolved.function->name, "count") != 0 || call->args.items[0]->kind != EXPR_COLUMN ||
            call->args.items[0]->number != plan->calls->args.items[0]->number)
            return plan;
    column_list_add(builder->arena, &columns, plan->calls->args.items[0]->number);
    for (size_t i = 0; i < plan->keys.count; i++)
        if (plan->keys.items[i].column->number != columns.ids[0])
            column_list_add(builder->arena, &columns, plan->keys.items[i].column->number);
    struct plan *unique = plan_unique(builder, plan->inputs[0], columns), *counts = plan_copy(builder, plan);
    unique->rows = MIN(plan->inputs[0]->rows,
                       plan->rows * estimate_distinct(planner, plan->calls->args.items[0], plan->inputs[0]->rows));
    unique->cost = plan->cost;
    spread_by_keys(planner, unique, below);
    for (size_t c = 0; c < counts->call_count; c++) counts->calls[c].distinct = false;
    counts->inputs[0] = below->spread;
    return counts;
}

static bool spread_groups(struct planner *planner, const struct plan *plan, struct subtree below,
                          struct subtree *result)
{
    struct builder *builder = planner->builder;
    below.computes = true;
    if (plan->grouping_sets != NULL) return false;
    plan = spread_distinct_values(planner, plan, &below);
    if (plan->keys.count == 0) {
        if (!phases_can_split(plan) || !worth_spreading(planner, below)) return false;
        const struct plan *final = split_phases(builder, plan, &below);
        *result = (struct subtree){with_inputs(builder, final, collect(planner, below), NULL)};
        return true;
    }
    spread_by_keys(planner, plan, &below);
    result->spread = below.spread;
    result->by = below.by;
    result->leading = below.leading;
    return true;
}

/* ---- set operations, and what needs sorted rows ---- */

static bool spread_comparison(struct builder *builder, const struct plan *plan, const struct subtree inputs[2],
                              struct subtree *result)
{
    struct subtree sides[] = {inputs[0], inputs[1]};
    size_t width = plan->produces.count;
    if (width == 0) return false;
    for (size_t side = 0; side < 2; side++) {
        struct expr_list keys = {0};
        for (size_t c = 0; c < width; c++) expr_list_add(builder, &keys, plan->exprs.items[side * width + c]);
        shuffle(builder, &sides[side], keys, 0);
    }
    result->spread = with_inputs(builder, plan, sides[0].spread, sides[1].spread);
    result->by = (struct hashed_by){{plan->produces}, 1};
    return true;
}

/* Each worker gets whole partitions, and sorts them itself. */
static struct subtree spread_window(struct builder *builder, struct plan *plan, struct subtree below)
{
    struct plan partitions = {.keys = {plan->keys.items, plan->partition_count}};
    if (!groups_are_whole(builder, &partitions, below.by)) shuffle(builder, &below, key_exprs(builder, &partitions), 0);
    struct plan *sort = with_inputs(builder, plan->inputs[0], below.spread, NULL);
    return (struct subtree){plan, with_inputs(builder, plan, sort, NULL), below.by, below.work, .computes = true};
}

/* The first row of a group is also the first of that group on its worker, so each worker sends only those. */
static struct subtree spread_first_rows(struct builder *builder, const struct plan *plan, struct subtree below)
{
    struct plan *sort = with_inputs(builder, plan->inputs[0], below.spread, NULL);
    struct plan *gather = exchange(builder, (struct plan){.exchange = EXCHANGE_GATHER, .keys = sort->keys},
                                   with_inputs(builder, plan, sort, NULL));
    return (struct subtree){with_inputs(builder, plan, gather, NULL)};
}

/* ---- rows that are locked ---- */

static bool order_depends_on_timing(const struct plan *plan)
{
    if (plan->kind == PLAN_EXCHANGE) return plan->keys.count == 0;
    if (plan->kind == PLAN_SORT || (plan->kind == PLAN_AGGREGATE && plan->keys.count == 0)) return false;
    for (size_t i = 0; i < plan->input_count; i++)
        if (order_depends_on_timing(plan->inputs[i])) return true;
    return false;
}

/* A gather gives rows as they arrive. If they were locked in that order, two runs of one statement could deadlock with each other.
 * So the few rows that workers find for an UPDATE or DELETE are sorted by their keys. Many rows cost less to read in the session,
 * and FOR UPDATE must give its first row without having found its last. Nor may a sort come between a change and a volatile
 * function, which must see the changes of the rows before its own. */
static struct plan *input_in_lock_order(struct planner *planner, const struct plan *plan, struct plan *gathered)
{
    struct builder *builder = planner->builder;
    struct plan *local = plan->inputs[0];
    if (!order_depends_on_timing(gathered)) return gathered;
    bool finds_few = local->rows * ROWS_READ_FOR_A_FEW < local->cost ||
                     planner->settings->distribute == DISTRIBUTE_ALWAYS;
    const struct plan_target *target = plan->targets;
    if (plan->kind == PLAN_LOCK || target->relation->kind != OBJECT_TABLE || !finds_few || local->is_volatile)
        return local;
    struct sort_key key = {expr_column(builder, target->columns.ids[target->columns.count - 1])};
    struct plan sort = {.kind = PLAN_SORT,
                        .keys = {arena_copy(builder->arena, &key, sizeof key), 1},
                        .rows = gathered->rows,
                        .cost = gathered->cost + gathered->rows * COST_KEPT_ROW * 2};
    return plan_make(builder, &sort, gathered, NULL);
}

/* ---- the pass ---- */

/* A projection that renames a column keeps the partitioning under both names. */
static void follow_renames(struct builder *builder, const struct plan *map, struct subtree *subtree)
{
    struct hashed_by *by = &subtree->by;
    struct column_list leading = {0};
    for (size_t i = 0; i < map->exprs.count; i++)
        if (is_leading(map->exprs.items[i], subtree->leading))
            column_list_add(builder->arena, &leading, map->produces.ids[i]);
    subtree->leading.columns = column_set_union(builder->arena, subtree->leading.columns,
                                                column_set_of(builder->arena, leading));
    for (size_t i = 0, count = by->count; i < count && by->count < HASH_KEYS_MAX; i++) {
        struct column_list renamed = {0};
        for (size_t k = 0; k < by->keys[i].count; k++) {
            size_t at = 0;
            while (at < map->exprs.count && !is_column(map->exprs.items[at], by->keys[i].ids[k])) at++;
            if (at < map->exprs.count) column_list_add(builder->arena, &renamed, map->produces.ids[at]);
        }
        if (renamed.count == by->keys[i].count) by->keys[by->count++] = renamed;
    }
}

/* All inputs are spread. False if the operator has to run in the client's session. */
static bool spread_operator(struct planner *planner, struct plan *plan, struct subtree *inputs, struct subtree *result)
{
    struct builder *builder = planner->builder;
    switch (plan->kind) {
    case PLAN_MAP:
    case PLAN_FILTER:
    case PLAN_EXPAND:
        result->spread = with_inputs(builder, plan, inputs[0].spread, NULL);
        result->by = inputs[0].by;
        result->leading = inputs[0].leading;
        result->computes = plan->kind != PLAN_MAP || inputs[0].computes;
        if (plan->kind == PLAN_MAP) follow_renames(builder, plan, result);
        return true;
    case PLAN_APPEND:
        result->spread = plan_copy(builder, plan);
        for (size_t i = 0; i < plan->input_count; i++) result->spread->inputs[i] = inputs[i].spread;
        plan_derive(builder, result->spread);
        return true;
    case PLAN_JOIN: return plan->method != JOIN_LATERAL && spread_join(planner, plan, inputs, result);
    case PLAN_AGGREGATE:
    case PLAN_UNIQUE: return spread_groups(planner, plan, inputs[0], result);
    case PLAN_SORT:
        result->spread = with_inputs(builder, plan, inputs[0].spread, NULL);
        if (!worth_spreading(planner, *result)) return false;
        *result = (struct subtree){
            exchange(builder, (struct plan){.exchange = EXCHANGE_GATHER, .keys = plan->keys}, result->spread),
            .unsorted = plan->exprs.count == 0 ? &inputs[0] : NULL};
        return true;
    case PLAN_INTERSECT:
    case PLAN_EXCEPT: return plan->compared.count == 0 && spread_comparison(builder, plan, inputs, result);
    default: return false;
    }
}

/* Of a scan or an inner join. The conditions that can't leave the client's session are checked there, after the others. */
static struct plan *spread_part_of_filter(struct planner *planner, const struct plan *plan)
{
    struct builder *builder = planner->builder;
    struct expr_list all = {0}, shipped = {0}, kept = {0};
    expr_split(builder, EXPR_AND, plan->filter, &all);
    for (size_t i = 0; i < all.count; i++)
        expr_list_add(builder, expr_is_shippable(builder, all.items[i]) ? &shipped : &kept, all.items[i]);
    struct plan *lower = plan_copy(builder, plan);
    lower->filter = join_conditions(builder, shipped);
    plan_derive(builder, lower);
    struct subtree below = distribute(planner, lower, false);
    if (!worth_spreading(planner, below)) {
        below.local->filter = plan->filter;
        return plan_make(builder, below.local, NULL, NULL);
    }
    struct plan filter = {
        .kind = PLAN_FILTER, .filter = join_conditions(builder, kept), .rows = plan->rows, .cost = plan->cost};
    return plan_make(builder, &filter, collect(planner, below), NULL);
}

/* A hash join fills its table once, however often it runs. */
static bool input_is_kept(const struct plan *plan, size_t input)
{
    return plan->kind == PLAN_JOIN && input == 1 && plan->method == JOIN_HASH && may_copy(plan, 1) &&
           !plan->inputs[1]->is_volatile;
}

/* `repeated`: the operator runs again for each row of something else, so it would start the workers each time. */
static struct subtree distribute(struct planner *planner, struct plan *plan, bool repeated)
{
    struct builder *builder = planner->builder;
    if (!builder_step(builder)) return (struct subtree){plan};
    repeated |= plan->outer.count != 0;
    bool movable = !repeated && !plan->in_order;
    bool has_conditions = (plan->kind == PLAN_SCAN && !scan_is_nearest(plan->scan)) ||
                          (plan->kind == PLAN_JOIN && plan->join == JOIN_INNER);
    if (movable && has_conditions && plan->filter != NULL && !expr_is_shippable(builder, plan->filter))
        return (struct subtree){spread_part_of_filter(planner, plan)};
    if (plan->input_count == 0) {
        movable &= plan->kind == PLAN_SCAN || plan->kind == PLAN_SOURCE;
        return movable && operator_is_shippable(builder, plan) ? spread_scan(planner, plan) : (struct subtree){plan};
    }
    struct subtree *inputs = ARENA_ARRAY(builder->arena, struct subtree, plan->input_count);
    struct subtree result = {plan, .computes = true, .everywhere = true};
    bool looks_up = plan->kind == PLAN_JOIN && plan->method == JOIN_LOOKUP;
    for (size_t i = 0; i < plan->input_count; i++) {
        inputs[i] = distribute(planner, plan->inputs[i], repeated && !input_is_kept(plan, i));
        movable &= inputs[i].spread != NULL;
        result.work += inputs[i].work;
        result.everywhere &= inputs[i].everywhere;
    }
    if (inputs[0].unsorted != NULL && !repeated && operator_is_shippable(builder, plan)) {
        if (plan->kind == PLAN_WINDOW && plan->partition_count != 0 && !plan->in_order)
            return spread_window(builder, plan, *inputs[0].unsorted);
        if (plan->adjacent) return spread_first_rows(builder, plan, *inputs[0].unsorted);
    }
    if (movable && operator_is_shippable(builder, plan) && spread_operator(planner, plan, inputs, &result))
        return result;
    struct plan *local = plan_copy(builder, plan);
    for (size_t i = 0; i < plan->input_count - looks_up; i++) local->inputs[i] = collect(planner, inputs[i]);
    if (plan->kind == PLAN_LOCK || plan->kind == PLAN_UPDATE || plan->kind == PLAN_DELETE)
        local->inputs[0] = input_in_lock_order(planner, plan, local->inputs[0]);
    return (struct subtree){local};
}

struct plan *plan_distribute(struct planner *planner, struct plan *physical)
{
    if (planner->settings->distribute == DISTRIBUTE_NEVER) return physical;
    return collect(planner, distribute(planner, postpone_local_conditions(planner, physical), false));
}
