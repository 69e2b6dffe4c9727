/* access.c - chooses how a table is read: whole, or through which part of which index.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The scan's filter keeps all conditions, also those that its keys stand for, so a key only has to be no narrower. */
#include <math.h>

#include "scalar/value/array.h"
#include "scalar/value/row_types.h"
#include "sql/catalog/indexes/avoided.h"
#include "sql/catalog/indexes/key_forms.h"
#include "sql/catalog/indexes/system_keys.h"
#include "sql/catalog/indexes/vector_index.h"
#include "sql/catalog/old_snapshot.h"
#include "sql/catalog/partitions/partition_columns.h"
#include "sql/catalog/partitions/partition_order.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/txn/txn.h"
#include "sql/plan/ctid.h"
#include "sql/plan/extents.h"
#include "sql/plan/implied.h"
#include "sql/plan/inverted.h"
#include "sql/plan/nearest.h"
#include "sql/plan/planner_internal.h"
#include "sql/plan/term_estimate.h"

#define COST_INDEXED_ROW       3.0    /* an entry of a secondary index, and then its row */
#define COST_COVERED_ROW       1.2    /* such an entry alone */
#define COST_RANGE_LOOKUP      30.0   /* a scan for one row of a join, which opens an iterator of its own */
#define COST_NAME_SEARCH       100.0  /* a pass over the names of all objects */
#define COST_CACHED_SCAN       8000.0 /* asking for the changes, and the risk that segments must be made first */
#define ROWS_WORTH_CACHING     10000.0
#define FEW_RANGES             256.0 /* are asked for together */
#define JOINED_RANGES_MAX      32.0  /* for each row of a batch of a lookup join */
#define ROW_KEYS_ASSUMED       100.0 /* in a list of unknown length */
#define SEARCH_RISK            4.0   /* a filter may reject so many times the expected rows before a LIMIT is reached */
#define ROWS_SORTED_HERE       1000.0 /* so few are not worth sorting on other nodes */
#define SHARE_OF_UNKNOWN_LIMIT 0.2    /* of the rows that costs assume for it, the first page has these */
#define ROWS_WORTH_VALUES      200.0  /* reading fewer costs less than planning again */
/* If statistics know nothing of the terms: an index is made for searches that find little. */
#define TERMS_SELECTIVITY_MAX  0.01
#define TERMS_RISK             0.1 /* the chance that an ordered scan finds too few rows with a term */

struct request {
    struct planner *planner;
    const struct plan *logical;
    struct expr_list conditions, join_keys; /* these conditions are for the indexes, and follow from the filter */
    struct goal goal;
    struct expr_list filter;
    struct expr_list testable; /* the conditions that cost nothing unless an index uses them */
    bool has_terms;            /* an inverted index can answer some of them */
    bool guesses_terms;        /* and the plan can't rely on an estimate of those */
};

struct path {
    struct scan scan;
    struct scan_key keys[INDEX_KEYS_MAX];
    struct expr_list used;  /* the conditions that narrow the scan */
    struct expr *last_list; /* that of the last SCAN_KEY_ANY, or NULL */
    bool single_values;     /* each key has one value, which is not NULL */
    bool uses_join;
    size_t ordered; /* as in struct plan */
    double rows_read, skipped, cost;
};

bool scan_has_keys(const struct scan *scan)
{
    size_t system_key_count;
    system_keys_of(scan->relation, &system_key_count);
    return scan->relation->index_count + system_key_count != 0;
}

static bool is_fixed(const struct request *request, const struct expr *expr)
{
    return (expr->flags & EXPR_VOLATILE) == 0 && !column_set_overlaps(expr->columns, request->logical->outputs);
}

static bool is_key(const struct request *request, struct expr *expr, struct expr *key)
{
    return expr_equal(request->planner->builder, expr_strip_casts(expr), expr_strip_casts(key));
}

/* Reads a condition as `key OP *out_value`. */
static enum comparison compares_key(const struct request *request, const struct expr *condition, struct expr *key,
                                    struct expr **out_value)
{
    enum comparison comparison = expr_comparison(condition);
    for (size_t side = 0; side < 2 && comparison != COMPARE_NONE; side++) {
        *out_value = condition->args[1 - side];
        if (is_key(request, condition->args[side], key) && is_fixed(request, *out_value))
            return side == 0 ? comparison : mirrored_comparison(comparison);
    }
    return COMPARE_NONE;
}

static bool gives_key_value(const struct request *request, struct expr *condition, struct expr *key,
                            struct scan_key *out)
{
    *out = (struct scan_key){SCAN_KEY_EQUAL};
    if (compares_key(request, condition, key, &out->value) == COMPARE_EQ) return true;
    bool negated = condition->kind == EXPR_NOT;
    if (key->type == TYPE_BOOL && is_key(request, negated ? condition->args[0] : condition, key)) {
        out->value = expr_constant(request->planner->builder, TYPE_BOOL, value_bool(!negated));
        return true;
    }
    if (condition->kind == EXPR_IS_NULL) *out = (struct scan_key){SCAN_KEY_NULL};
    else if (condition->kind == EXPR_ANY && condition->function->comparison == COMPARE_EQ &&
             is_fixed(request, condition->args[1]))
        *out = (struct scan_key){SCAN_KEY_ANY, condition->args[1]};
    else return false;
    return is_key(request, condition->args[0], key);
}

static double list_size(const struct expr *list)
{
    if (list->kind == EXPR_CONSTANT && !list->value.null) return fmax(1, (double)array_count(list->value));
    return list->kind == EXPR_ARRAY && list->number == 0 ? fmax(1, (double)list->arg_count) : INFINITY;
}

/* How many combinations the lists among the keys have. */
static double range_count(const struct path *path)
{
    double count = 1;
    for (size_t k = 0; k < path->scan.key_count; k++)
        if (path->keys[k].kind == SCAN_KEY_ANY) count *= list_size(path->keys[k].value);
    return count;
}

/* Whether both lists come from the same `(a, b) IN ((1, 2), (3, 4))`. Their values are then in the order of its rows. */
static bool are_paired(const struct request *request, const struct expr *first, const struct expr *second)
{
    struct builder *builder = request->planner->builder;
    for (size_t i = 0; i < request->conditions.count; i++) {
        struct expr_list lists = implied_lists(builder, request->conditions.items[i]);
        if (expr_list_has(builder, lists, first) && expr_list_has(builder, lists, second)) return true;
    }
    return false;
}

/* Of starting a range that has so many keys. Whole unique keys are fetched together. */
static double cost_of_range(const struct path *path, size_t key_count)
{
    const struct index *index = path->scan.index;
    return index != NULL && index->unique && key_count == index->key_count ? COST_KEY_FETCH : COST_RANGE_LOOKUP;
}

/* The rows that the path's keys and bounds leave; in a lookup join, for one left row. */
static double rows_of_keys(const struct request *request, const struct path *path)
{
    struct planner *planner = request->planner;
    double table_rows = estimate_table_rows(planner, path->scan.relation);
    double rows = table_rows * estimate_selectivity(planner, path->used, request->logical->outputs);
    for (size_t k = 0; k < path->scan.key_count; k++)
        if (path->keys[k].kind == SCAN_KEY_JOIN)
            rows /= estimate_key_distinct(planner, request->join_keys.items[path->keys[k].join_key], table_rows);
    return rows;
}

/* A further list multiplies the ranges. That pays while they cost less than the rows that the scan would read without it. */
static bool is_worth_ranges(const struct request *request, const struct path *path, const struct expr *list)
{
    struct planner *planner = request->planner;
    double ranges = range_count(path) * list_size(list);
    if (request->join_keys.count != 0 && !path->uses_join) return ranges <= JOINED_RANGES_MAX;
    if (!path->uses_join && (path->last_list == NULL || ranges <= FEW_RANGES)) return true;
    double rows = rows_of_keys(request, path), range_cost = cost_of_range(path, path->scan.key_count + 1);
    if (!path->uses_join) {
        planner->wants_values |= isinf(ranges) && rows >= ROWS_WORTH_VALUES; /* they tell the lengths of the lists */
        return ranges * range_cost < rows && fits_in_memory(planner, ranges);
    }
    double cost_without = range_count(path) * COST_RANGE_LOOKUP + rows;
    planner->wants_values |= isinf(ranges) && rows >= 2 * COST_RANGE_LOOKUP;
    return ranges * range_cost < cost_without && ranges <= FEW_RANGES;
}

/* The ranges that a key makes of each earlier one. */
static double fanout_of(struct scan_key key)
{
    return key.kind == SCAN_KEY_ANY ? list_size(key.value) : key.kind == SCAN_KEY_PAIRED ? 1 : 0;
}

/* Takes one value if there is one, else a join key, else the shortest list. */
static bool match_equal_key(const struct request *request, struct expr *key, struct path *path)
{
    struct scan_key *chosen = &path->keys[path->scan.key_count], found;
    struct expr *source = NULL;
    for (size_t i = 0; i < request->conditions.count && (source == NULL || fanout_of(*chosen) != 0); i++) {
        struct expr *condition = request->conditions.items[i];
        if (!gives_key_value(request, condition, key, &found)) continue;
        if (found.kind == SCAN_KEY_ANY && path->last_list != NULL && are_paired(request, path->last_list, condition))
            found.kind = SCAN_KEY_PAIRED;
        if ((source != NULL && fanout_of(found) > fanout_of(*chosen)) ||
            (found.kind == SCAN_KEY_ANY && !is_worth_ranges(request, path, found.value)))
            continue;
        source = condition;
        *chosen = found;
    }
    for (size_t i = 0; i < request->join_keys.count && (source == NULL || fanout_of(*chosen) != 0); i++) {
        if (!is_key(request, request->join_keys.items[i], key)) continue;
        *chosen = (struct scan_key){SCAN_KEY_JOIN, .join_key = i};
        return path->uses_join = true;
    }
    if (source == NULL) return false;
    expr_list_add(request->planner->builder, &path->used, source);
    path->single_values &= chosen->kind == SCAN_KEY_EQUAL;
    if (chosen->kind == SCAN_KEY_ANY) path->last_list = source;
    return true;
}

static bool match_prefix(const struct request *request, const struct expr *condition, struct expr *key,
                         struct scan *scan)
{
    struct builder *builder = request->planner->builder;
    struct bytes low, high;
    if (!like_prefix_bounds(builder, condition, &low, &high) || type_representation(key->type) != REPR_BYTES ||
        !is_key(request, condition->args[0], key))
        return false;
    scan->low = expr_constant(builder, TYPE_TEXT, value_bytes(low));
    scan->high = expr_constant(builder, high.p[high.n - 1] < 0x80 ? TYPE_TEXT : TYPE_BYTEA, value_bytes(high));
    scan->low_inclusive = true;
    scan->high_inclusive = false;
    return true;
}

static bool is_narrower(const struct request *request, struct expr *condition, struct expr *other)
{
    struct planner *planner = request->planner;
    if (other == NULL || condition_implies(planner->builder, condition, other)) return true;
    return estimate_selectivity(planner, (struct expr_list){&condition, 1}, request->logical->outputs) <
           estimate_selectivity(planner, (struct expr_list){&other, 1}, request->logical->outputs);
}

/* Takes the narrowest bound on each side. A prefix serves if it leaves fewer rows than either. */
static void match_range(const struct request *request, struct expr *key, struct path *path)
{
    struct builder *builder = request->planner->builder;
    struct scan *scan = &path->scan;
    struct expr *lower = NULL, *upper = NULL;
    for (size_t i = 0; i < request->conditions.count; i++) {
        struct expr *condition = request->conditions.items[i], *value = NULL;
        enum comparison comparison = compares_key(request, condition, key, &value);
        if ((comparison == COMPARE_GT || comparison == COMPARE_GE) && is_narrower(request, condition, lower)) {
            lower = condition;
            scan->low = value;
            scan->low_inclusive = comparison == COMPARE_GE;
        } else if ((comparison == COMPARE_LT || comparison == COMPARE_LE) && is_narrower(request, condition, upper)) {
            upper = condition;
            scan->high = value;
            scan->high_inclusive = comparison == COMPARE_LE;
        }
    }
    for (size_t i = 0; i < request->conditions.count; i++) {
        struct expr *condition = request->conditions.items[i];
        struct scan prefixed = *scan;
        if (!match_prefix(request, condition, key, &prefixed) || !is_narrower(request, condition, lower) ||
            !is_narrower(request, condition, upper))
            continue;
        *scan = prefixed;
        lower = upper = condition;
    }
    if (lower != NULL) expr_list_add(builder, &path->used, lower);
    if (upper != NULL && upper != lower) expr_list_add(builder, &path->used, upper);
}

static bool may_be_null(const struct request *request, const struct index_key *key)
{
    const struct relation *table = request->logical->scan->relation;
    return key->column < 0 ||
           !snapshot_can_trust_not_null(request->planner->builder->txn, table, &table->columns[key->column]);
}

static void match_not_null(const struct request *request, struct expr *key, struct path *path)
{
    for (size_t i = 0; i < request->conditions.count && !path->scan.not_null; i++) {
        struct expr *condition = request->conditions.items[i];
        path->scan.not_null = condition->kind == EXPR_NOT && condition->args[0]->kind == EXPR_IS_NULL &&
                              is_key(request, condition->args[0]->args[0], key);
        if (path->scan.not_null) expr_list_add(request->planner->builder, &path->used, condition);
    }
}

/* An entry of a secondary index ends with its row's key. In a hashed table that begins with a hash, and has no order. */
static const struct index *index_of_row_key(const struct relation *relation, const struct index *index)
{
    return index->primary || relation->placement.kind == PLACED_BY_HASH ? NULL : relation_primary(relation);
}

/* The k-th key by which the entries are sorted, or NULL. */
static const struct index_key *entry_key(const struct scan *scan, size_t k, struct expr **out_expr)
{
    const struct index *index = scan->index;
    if (k >= index->key_count) {
        k -= index->key_count;
        index = index_of_row_key(scan->relation, index);
    }
    if (index == NULL || k >= index->key_count) return NULL;
    *out_expr = scan->index_exprs[index - scan->relation->indexes].keys[k];
    return &index->keys[k];
}

static bool is_constant_key(const struct path *path, size_t k)
{
    return k < path->scan.key_count && (path->keys[k].kind == SCAN_KEY_EQUAL || path->keys[k].kind == SCAN_KEY_NULL);
}

static bool is_constant(const struct request *request, const struct path *path, struct expr *expr)
{
    const struct scan *scan = &path->scan;
    for (size_t k = 0; k < scan->key_count; k++)
        if (is_constant_key(path, k) &&
            is_key(request, expr, scan->index_exprs[scan->index - scan->relation->indexes].keys[k]))
            return true;
    return false;
}

/* Whether all rows that pass the filter have the same value, even if the index knows nothing of it. */
static bool is_same_in_result(const struct request *request, struct expr *expr)
{
    if ((expr->flags & EXPR_VOLATILE) != 0 || may_hold_rows(type_representation(expr->type))) return false;
    struct scan_key found;
    for (size_t i = 0; i < request->filter.count; i++)
        if (gives_key_value(request, request->filter.items[i], expr, &found) && found.kind != SCAN_KEY_ANY) return true;
    return expr->columns.count == 0;
}

/* The first key from the k-th on in which the entries of the result can differ. */
static size_t next_varying_key(const struct request *request, const struct path *path, size_t k)
{
    for (;; k++) {
        struct expr *expr;
        const struct index_key *key = entry_key(&path->scan, k, &expr);
        if (!is_constant_key(path, k) && (key == NULL || key->form != FORM_PLAIN || !is_same_in_result(request, expr)))
            return k;
    }
}

/* How many leading keys of the goal's order the entries have. Sets the direction of the scan. A key that only the filter makes
 * constant counts beside one that varies: by itself it would let every index claim an order that stops no sort early. */
static size_t count_ordered_keys(const struct request *request, struct path *path)
{
    struct sort_keys order = request->goal.order;
    const struct scan *scan = &path->scan;
    bool has_direction = false, is_bounded = scan->not_null || scan->low != NULL || scan->high != NULL;
    size_t count = 0;
    for (size_t g = 0, k = 0; g < order.count; g++) {
        struct sort_key wanted = order.items[g];
        bool is_given = is_constant(request, path, wanted.column);
        if (is_given || is_same_in_result(request, wanted.column)) {
            if (is_given || has_direction) count = g + 1;
            continue;
        }
        k = next_varying_key(request, path, k);
        struct expr *expr;
        const struct index_key *key = entry_key(scan, k, &expr);
        if (key == NULL) /* no two entries have the same primary key */
            return scan->index->primary || index_of_row_key(scan->relation, scan->index) != NULL ? order.count : count;
        bool backward = wanted.descending != key->descending;
        bool has_nulls = may_be_null(request, key) && !(k == scan->key_count && is_bounded);
        if (key->form != FORM_PLAIN || !is_key(request, wanted.column, expr) ||
            (has_direction && backward != scan->backward) ||
            (has_nulls && (wanted.nulls_first != key->nulls_first) != backward))
            return count;
        path->scan.backward = backward;
        has_direction = true;
        count = g + 1;
        k++;
    }
    return count;
}

/* About which fraction of the partitions the conditions on their key leave. */
static double fraction_of_partitions(const struct request *request)
{
    struct builder *builder = request->planner->builder;
    const struct relation *parent = request->logical->scan->relation;
    int column = partition_key_column(parent, 0);
    if ((size_t)column >= parent->column_count) return 1;
    struct expr *key = expr_column(builder, request->logical->produces.ids[column]), *value;
    struct expr_list pruning = {0};
    for (size_t i = 0; i < request->testable.count; i++) {
        struct expr *condition = request->testable.items[i];
        struct scan_key given;
        bool is_equal = gives_key_value(request, condition, key, &given) && given.kind != SCAN_KEY_NULL;
        if (is_equal && parent->partitioning->key_count == 1 &&
            (given.kind == SCAN_KEY_EQUAL || !isinf(list_size(given.value))))
            return (given.kind == SCAN_KEY_ANY ? list_size(given.value) : 1) / fmax((double)partition_count(parent), 1);
        enum comparison comparison = compares_key(request, condition, key, &value);
        if (parent->partitioning->strategy != BY_HASH && comparison != COMPARE_NONE && comparison != COMPARE_NE)
            expr_list_add(builder, &pruning, condition);
    }
    return estimate_selectivity(request->planner, pruning, request->logical->outputs);
}

/* Partitions are merged only for their first rows: reading them in turn and sorting needs less memory. */
static void merge_partitions(const struct request *request, struct path *path)
{
    struct scan *scan = &path->scan;
    while (is_constant_key(path, scan->constant_keys)) scan->constant_keys++;
    scan->merges = request->goal.rows != 0 &&
                   partitions_can_merge(&request->planner->builder->txn->names,
                                        (struct partitioned_index){scan->relation, scan->index, scan->constant_keys},
                                        fraction_of_partitions(request));
    if (!scan->merges) path->ordered = 0;
}

static bool predicate_holds(const struct request *request, struct expr *predicate)
{
    struct builder *builder = request->planner->builder;
    if (predicate == NULL) return true;
    struct premises premises = {{request->conditions.items, request->conditions.count}};
    expr_list_add_all(builder, &premises.conditions, request->filter);
    for (size_t i = 0; i < request->join_keys.count; i++) { /* a lookup join finds no row by a NULL */
        const struct expr *key = expr_strip_casts(request->join_keys.items[i]);
        if (key->kind == EXPR_COLUMN)
            premises.not_null = column_set_union(builder->arena, premises.not_null, key->columns);
    }
    return premises_imply(builder, premises, predicate);
}

static bool is_readable(const struct request *request, const struct index *index)
{
    const struct scan *scan = request->logical->scan;
    return index->valid && !scan->index_exprs[index - scan->relation->indexes].is_outdated &&
           !index_is_avoided(request->planner->settings->avoided_indexes, index) &&
           snapshot_can_use_index(request->planner->builder->txn, scan->relation, index);
}

bool index_has_rows_of(struct planner *planner, const struct plan *scan, size_t position)
{
    struct request request = {planner, scan};
    split_condition(planner->builder, scan->filter, &request.filter);
    request.conditions = conditions_for_indexes(planner->builder, request.filter, scan->outputs);
    return is_readable(&request, &scan->scan->relation->indexes[position]) &&
           predicate_holds(&request, scan->scan->index_exprs[position].predicate);
}

static bool match_index(const struct request *request, size_t position, struct path *path)
{
    const struct scan *logical = request->logical->scan;
    const struct index *index = &logical->relation->indexes[position];
    const struct index_exprs *exprs = &logical->index_exprs[position];
    if (!is_readable(request, index) || index->inverted || index_is_of_vectors(index) || index_is_of_elements(index) ||
        !predicate_holds(request, exprs->predicate))
        return false;
    *path = (struct path){.scan = *logical, .single_values = true};
    path->scan.index = index;
    while (path->scan.key_count < index->key_count && index->keys[path->scan.key_count].form != FORM_OMITTED &&
           match_equal_key(request, exprs->keys[path->scan.key_count], path))
        path->scan.key_count++;
    if (path->scan.key_count < placement_leading_keys(logical->relation, index)) return false;
    size_t next = path->scan.key_count;
    bool next_is_sorted = next < index->key_count && index->keys[next].form == FORM_PLAIN;
    if (next_is_sorted) match_range(request, exprs->keys[next], path);
    if (next_is_sorted && path->scan.low == NULL && path->scan.high == NULL && may_be_null(request, &index->keys[next]))
        match_not_null(request, exprs->keys[next], path);
    if (index_has_extents(index))
        match_extents(request->planner->builder, request->logical, request->conditions, &path->scan);
    path->ordered = path->scan.term_count == 0 ? count_ordered_keys(request, path) : 0;
    if (path->ordered < request->goal.order.count && request->goal.rows == 0) path->ordered = 0;
    if (path->ordered != 0 && relation_is_partitioned(logical->relation)) merge_partitions(request, path);
    path->scan.backward &= path->ordered != 0;
    struct expr *row_key; /* a later page of `WHERE a = 1 AND id > 100 ORDER BY id` */
    if (path->ordered != 0 && next == index->key_count && !index->unique &&
        entry_key(&path->scan, next, &row_key) != NULL)
        match_range(request, row_key, path);
    expr_split(request->planner->builder, EXPR_AND, exprs->predicate, &path->used);
    return request->join_keys.count != 0 ? path->uses_join
                                         : path->used.count != 0 || path->scan.term_count != 0 || path->ordered != 0;
}

/* A hashed table without a primary key is still read in one place if its whole partition key is given. */
static bool match_partition_key(const struct request *request, struct path *path)
{
    const struct relation *relation = request->logical->scan->relation;
    if (relation->placement.kind != PLACED_BY_HASH || relation_primary(relation) != NULL ||
        request->join_keys.count != 0)
        return false;
    *path = (struct path){.scan = *request->logical->scan, .single_values = true};
    for (size_t *k = &path->scan.key_count; *k < relation->placement.key_count; ++*k) {
        int column = relation_column_by_number(relation, relation->placement.key_numbers[*k]);
        if (!match_equal_key(request, expr_column(request->planner->builder, request->logical->produces.ids[column]),
                             path))
            return false;
    }
    return path->single_values;
}

/* WHERE CURRENT OF has the key alone. */
static bool match_bare_row_key(const struct request *request, struct expr *key, struct path *path)
{
    if (!match_equal_key(request, key, path) || path->keys[0].kind != SCAN_KEY_EQUAL) return false;
    path->keys[0].value = ctid_without_stamp(request->planner->builder, path->keys[0].value);
    return true;
}

/* `ctid = …`. The statistics have nothing on that column, and need not: each value names one row. */
static bool match_row_key(const struct request *request, struct path *path)
{
    const struct plan *logical = request->logical;
    struct builder *builder = request->planner->builder;
    *path = (struct path){.scan = *logical->scan};
    if (logical->scan->relation->kind != OBJECT_TABLE) return false;
    struct expr *key = expr_column(builder, logical->produces.ids[logical->produces.count - 1]);
    if (!((plan_scans_stamps(logical) && match_equal_key(request, ctid_of_scan(builder, logical), path)) ||
          match_bare_row_key(request, key, path)))
        return false;
    path->scan.by_row_key = true;
    path->scan.key_count = 1;
    path->rows_read = isinf(range_count(path)) ? ROW_KEYS_ASSUMED : range_count(path);
    path->cost = path->rows_read * COST_KEY_FETCH + (path->uses_join ? 0 : COST_ROUND_TRIP);
    return path->keys[0].kind != SCAN_KEY_NULL && path->uses_join == (request->join_keys.count != 0);
}

static bool match_system_key(const struct request *request, const struct system_key *key, struct path *path)
{
    const struct scan *logical = request->logical->scan;
    struct builder *builder = request->planner->builder;
    struct expr *column = expr_column(
        builder, request->logical->produces.ids[relation_find_column(logical->relation, key->column)]);
    *path = (struct path){.scan = *logical};
    path->scan.system_key = key;
    if (match_equal_key(request, column, path)) {
        path->scan.key_count = 1;
        return path->keys[0].kind != SCAN_KEY_NULL && path->uses_join == (request->join_keys.count != 0);
    }
    for (size_t i = 0; i < request->conditions.count && request->join_keys.count == 0; i++) {
        if (!match_prefix(request, request->conditions.items[i], column, &path->scan)) continue;
        expr_list_add(builder, &path->used, request->conditions.items[i]);
        return true;
    }
    return false;
}

/* A look-up in a system relation needs no round trip. */
static void estimate_system_path(const struct request *request, struct path *path)
{
    double selectivity = estimate_selectivity(request->planner, path->used, request->logical->outputs);
    path->rows_read = path->uses_join || path->scan.key_count == 0 ? path->scan.system_key->rows
                                                                   : estimate_clamp(SYSTEM_ROWS_ASSUMED * selectivity);
    path->cost = path->rows_read + (path->scan.key_count == 0 ? COST_NAME_SEARCH : 1);
    if (request->planner->settings->index_scan_disabled) path->cost += COST_DISABLED;
}

static bool match_terms(const struct request *request, struct path *path)
{
    const struct scan *logical = request->logical->scan;
    struct builder *builder = request->planner->builder;
    bool *usable = NULL;
    for (size_t i = 0; i < logical->relation->index_count && request->join_keys.count == 0; i++) {
        const struct index *index = &logical->relation->indexes[i];
        if (!index->inverted || !is_readable(request, index) ||
            !predicate_holds(request, logical->index_exprs[i].predicate))
            continue;
        if (usable == NULL) usable = ARENA_ARRAY(builder->arena, bool, logical->relation->index_count);
        usable[i] = true;
    }
    if (usable == NULL) return false;
    *path = (struct path){.scan = *logical};
    return match_inverted(builder, request->logical, request->conditions, usable, &path->scan, &path->used);
}

bool scan_can_search_terms(struct planner *planner, const struct plan *logical, struct expr *condition)
{
    struct expr_list one = {&condition, 1};
    struct path path;
    return match_terms(&(struct request){planner, logical,
                                         conditions_for_indexes(planner->builder, one, logical->outputs),
                                         .filter = one},
                       &path);
}

static bool reads_one_row(const struct path *path)
{
    return path->scan.index != NULL && path->scan.index->unique &&
           path->scan.key_count == path->scan.index->key_count && path->single_values;
}

bool scan_gives_one_row(struct planner *planner, const struct plan *logical, struct expr_list conditions)
{
    const struct relation *relation = logical->scan->relation;
    struct request request = {planner, logical, conditions, .filter = conditions};
    struct path path;
    if (relation_is_partitioned(relation)) return false; /* a partition may lack its parent's index */
    for (size_t i = 0; i < relation->index_count; i++)
        if (relation->indexes[i].unique && match_index(&request, i, &path) && reads_one_row(&path)) return true;
    return false;
}

/* How many of its rows must be read to find the goal's. A sort of the remaining keys needs all ties of the last one. */
static double rows_for_goal(const struct request *request, const struct path *path, double result_rows)
{
    struct goal goal = request->goal;
    if (goal.rows == 0 || path->ordered == goal.order.count) return goal.rows != 0 ? goal.rows : result_rows;
    double ties = result_rows;
    for (size_t g = 0; g < path->ordered; g++)
        if (!is_constant(request, path, goal.order.items[g].column) &&
            !is_same_in_result(request, goal.order.items[g].column))
            ties /= estimate_distinct(request->planner, goal.order.items[g].column, INFINITY);
    return goal.rows + ties;
}

/* What a search for the first rows in an order may read beyond the expected rows. Those that pass may all lie at the far end, or be
 * fewer than the LIMIT. That is likely for a term of an inverted index, if the statistics know nothing of it. */
static double rows_risked(const struct request *request, const struct path *path, double taken, double read)
{
    if (request->goal.order.count == 0 || taken * SEARCH_RISK >= read) return 0;
    double risked = fmax(read * (SEARCH_RISK - 1), request->guesses_terms ? path->rows_read * TERMS_RISK : 0);
    return fmin(risked, path->rows_read - read);
}

/* The scan will read so many rows. */
static enum scan_caching choose_caching(const struct planner *planner, const struct scan *scan, double rows)
{
    const struct relation *relation = scan->relation;
    enum cache_setting setting = planner->settings->cache_tables;
    bool in_stored_order = scan->index == NULL || (scan->index->primary && !relation_is_partitioned(relation));
    if (relation->kind != OBJECT_TABLE || setting == CACHE_NEVER || !in_stored_order || scan->term_count != 0 ||
        scan->key_count != 0 || scan->low != NULL || scan->high != NULL || scan->not_null || scan->backward ||
        snapshot_predates_table(planner->builder->txn, relation) ||
        has_reordered_partitions(&planner->builder->txn->names, relation))
        return NOT_CACHED;
    if (setting == CACHE_ALWAYS || relation->cache_id != 0) return CACHED_AT_ONCE;
    return rows >= ROWS_WORTH_CACHING ? CACHED_WHEN_REPEATED : NOT_CACHED;
}

/* Whether a plan may count on segments. A statement that changes or locks rows reads them without the cache. */
static bool will_be_cached(const struct planner *planner, const struct relation *relation, double rows)
{
    const struct sql_engine_options *engine = &planner->builder->txn->engine->options;
    double row_bytes = 32 + 8 * (double)relation->column_count;
    double cluster_bytes = (double)engine->column_cache_bytes * engine->shard_count *
                           (double)sql_txn_node_count(planner->builder->txn);
    return planner->statement != NULL && !planner->statement->is_volatile && 2 * rows * row_bytes <= cluster_bytes;
}

/* If all values of the keys are equally common. */
static double rows_of_ranges(const struct request *request, const struct path *path)
{
    const struct scan *scan = &path->scan;
    double table_rows = estimate_table_rows(request->planner, scan->relation), each = table_rows;
    for (size_t k = 0; k < scan->key_count; k++)
        each /= estimate_distinct(request->planner, scan->index_exprs[scan->index - scan->relation->indexes].keys[k],
                                  table_rows);
    return range_count(path) * estimate_clamp(each);
}

/* Of computing the lists among the keys that come from subqueries, and of starting a range for each of their values. */
static double cost_of_subquery_lists(const struct request *request, const struct path *path)
{
    double total = 0, rows, cost;
    for (size_t k = 0; k < path->scan.key_count; k++) {
        if (path->keys[k].kind != SCAN_KEY_ANY ||
            !subquery_list_estimate(request->planner, path->keys[k].value, &rows, &cost))
            continue;
        total += cost + rows * cost_of_range(path, path->scan.key_count);
        if (!fits_in_memory(request->planner, rows)) return INFINITY;
    }
    return total;
}

static void estimate_path(const struct request *request, struct path *path, double result_rows)
{
    struct planner *planner = request->planner;
    const struct index *index = path->scan.index;
    double table_rows = estimate_table_rows(planner, path->scan.relation), rows = rows_of_keys(request, path);
    for (size_t k = 0; k < path->scan.key_count; k++) /* its list has counted as if each value met each other one */
        if (path->keys[k].kind == SCAN_KEY_PAIRED) rows = fmin(rows, rows_of_ranges(request, path));
    bool inverted = path->scan.term_count != 0 && index == NULL;
    struct extent_estimate search = {0};
    if (path->scan.term_count != 0 && index != NULL) {
        search = estimate_extents(planner, &path->scan, rows);
        rows = search.rows;
        result_rows = fmin(result_rows, estimate_clamp(rows));
    }
    if (inverted && request->guesses_terms) rows = fmin(rows, table_rows * TERMS_SELECTIVITY_MAX);
    path->rows_read = reads_one_row(path) ? 1 : estimate_clamp(rows);
    double row_cost = !inverted && (index == NULL || index->primary) ? 1 : COST_INDEXED_ROW;
    if (row_cost == COST_INDEXED_ROW && !inverted && path->rows_read > 1 &&
        index_may_cover(planner, request->logical, index))
        row_cost = COST_COVERED_ROW;
    path->cost = path->rows_read * row_cost + search.cost + cost_of_subquery_lists(request, path);
    if (path->uses_join && reads_one_row(path)) path->cost = COST_KEY_FETCH + row_cost - 1;
    else if (path->uses_join) path->cost += range_count(path) * cost_of_range(path, path->scan.key_count);
    else path->cost += COST_ROUND_TRIP;
    if (index != NULL) /* each bucket is asked in turn */
        path->cost += (placement_buckets_read(path->scan.relation, index, path->scan.key_count) - 1) * COST_ROUND_TRIP;
    /* A table that is small now may not stay so while the plan is cached, and a small index scan costs little. */
    if (index == NULL) path->cost += (inverted ? 1 : 4) * COST_ROUND_TRIP;
    if (index == NULL && !inverted ? planner->settings->table_scan_disabled : planner->settings->index_scan_disabled)
        path->cost += COST_DISABLED;
    double taken = fmin(result_rows, rows_for_goal(request, path, result_rows));
    path->skipped = 1 - taken / result_rows;
    path->cost -= path->rows_read * row_cost * path->skipped;
    double read = path->rows_read * (1 - path->skipped);
    double risked = rows_risked(request, path, taken, read);
    path->cost += risked * row_cost;
    path->scan.caching = choose_caching(planner, &path->scan, read);
    /* A segment is made whole before it gives a row, and saves little if each row goes to the client. */
    if (planner->of_cursor && path->skipped != 0 && request->filter.count == 0 &&
        path->scan.caching == CACHED_WHEN_REPEATED)
        path->scan.caching = NOT_CACHED;
    if (path->scan.caching != NOT_CACHED && will_be_cached(planner, path->scan.relation, table_rows))
        path->cost -= fmax(0, (read + risked) * (1 - COST_CACHED_ROW) - COST_CACHED_SCAN);
    if (path->ordered == request->goal.order.count) return;
    path->cost += taken * COST_KEPT_ROW * 2;
    /* The order still pays if there are many more rows than expected, as for a common value of a parameter. */
    bool may_pay = result_rows < ROWS_SORTED_HERE && rows_for_goal(request, path, result_rows) < request->goal.rows + 2;
    if (path->skipped == 0 && !may_pay) path->ordered = 0;
}

/* Segments make it cheap to compare a column, but not to compute for each row what an index has ready. */
static bool is_cheaper(const struct path *path, const struct path *best)
{
    bool is_computed = path->scan.term_count != 0 || (path->used.count != 0 && path->scan.index->keys[0].column < 0);
    double rows = is_computed && best->scan.caching != NOT_CACHED ? best->rows_read * (1 - best->skipped) : 0;
    return path->cost < best->cost + rows * COST_COMPUTED_KEY;
}

static struct plan *plan_of_path(const struct request *request, const struct path *path, double rows)
{
    struct builder *builder = request->planner->builder;
    struct plan *plan = plan_copy(builder, request->logical);
    *plan->scan = path->scan;
    if (builder->txn->wishes != NULL) note_used_indexes(builder->txn->wishes, plan->scan);
    plan->scan->keys = arena_copy(builder->arena, path->keys, path->scan.key_count * sizeof *path->keys);
    plan->scan->point = reads_one_row(path) && path->scan.index->primary && !path->uses_join;
    plan->scan->exact = path->scan.term_count == 0 && request->filter.count <= path->used.count;
    for (size_t i = 0; i < request->filter.count && plan->scan->exact; i++)
        plan->scan->exact = expr_list_has(builder, path->used, request->filter.items[i]);
    plan->scan->rows_expected = path->skipped != 0 && !request->planner->of_cursor
                                    ? path->rows_read * (1 - path->skipped)
                                    : 0;
    if (request->planner->limit_unknown) plan->scan->rows_expected *= SHARE_OF_UNKNOWN_LIMIT;
    plan->filter = join_conditions(builder, request->filter);
    plan->scan->merges &= path->ordered != 0;
    find_column_tests(builder, plan, request->testable, path->used);
    plan->ordered = path->ordered;
    plan->skipped = path->skipped;
    plan->rows = rows;
    plan->cost = path->cost;
    plan_derive(builder, plan);
    return plan;
}

/* ---- parameters ---- */

static bool is_in_index(const struct request *request, const struct expr *condition, bool as_predicate)
{
    const struct scan *scan = request->logical->scan;
    if (scan_has_keys(scan) && scan->relation->kind == OBJECT_VIRTUAL) return !as_predicate;
    for (size_t i = 0; i < scan->relation->index_count; i++) {
        const struct index_exprs *exprs = &scan->index_exprs[i];
        if (exprs->predicate != NULL && column_set_overlaps(exprs->predicate->columns, condition->columns)) return true;
        for (size_t k = 0; k < scan->relation->indexes[i].key_count && !as_predicate; k++)
            if (column_set_overlaps(exprs->keys[k]->columns, condition->columns)) return true;
    }
    return false;
}

/* Notes whether the plan could be much better if the values of the parameters were known. */
static void note_parameters(const struct request *request, const struct path *best)
{
    struct planner *planner = request->planner;
    if (estimate_table_rows(planner, best->scan.relation) < ROWS_WORTH_VALUES) return;
    bool reads_many = best->rows_read >= ROWS_WORTH_VALUES;
    for (size_t i = 0; i < request->testable.count; i++) {
        struct expr *condition = request->testable.items[i];
        if ((condition->flags & EXPR_LATE) == 0) continue;
        bool equal = (condition->kind == EXPR_CALL || condition->kind == EXPR_ANY) &&
                     condition->function->comparison == COMPARE_EQ;
        bool plain = equal && (condition->args[0]->columns.count == 0 || condition->args[1]->columns.count == 0) &&
                     ((condition->args[0]->flags & EXPR_LATE) == 0 || condition->args[0]->columns.count == 0);
        bool skewed = plain && estimate_is_skewed(planner, condition->args[condition->args[0]->columns.count == 0],
                                                  request->logical->outputs);
        bool guessed = skewed || (!plain && reads_many);
        bool narrows_rows = best->scan.index != NULL && best->scan.index->primary &&
                            expr_list_has(planner->builder, best->used, condition);
        planner->guessed |= guessed;
        planner->wants_values |= !narrows_rows && (guessed || reads_many) && is_in_index(request, condition, !guessed);
    }
}

/* These say nothing new about the number of rows, but give indexes more to work with. */
static void add_implied_conditions(struct request *request)
{
    struct planner *planner = request->planner;
    struct expr_list given = request->conditions;
    for (size_t i = 0; i < given.count; i++)
        add_common_bounds(planner->builder, given.items[i], request->logical->outputs, &request->conditions);
    request->testable = request->conditions;
    for (size_t i = 0; i < given.count && request->join_keys.count == 0; i++)
        if (request->logical->scan->relation->kind == OBJECT_TABLE)
            add_subquery_lists(planner, given.items[i], request->logical->outputs, &request->conditions);
}

struct plan *plan_scan(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                       struct expr_list join_keys, struct goal goal)
{
    conditions = conditions_with_barrier(planner->builder, logical, conditions);
    struct request request = {
        planner,   logical, conditions_for_indexes(planner->builder, conditions, logical->outputs),
        join_keys, goal,    conditions};
    request.testable = request.conditions;
    const struct relation *relation = logical->scan->relation;
    struct path best = {.scan = *logical->scan}, path;
    /* A whole unique key needs no statistics, which might have to be fetched. */
    for (size_t i = 0; i < relation->index_count && join_keys.count == 0 && !planner->settings->index_scan_disabled;
         i++) {
        if (!relation->indexes[i].unique || !match_index(&request, i, &path) || !reads_one_row(&path)) continue;
        path.cost = COST_ROUND_TRIP;
        path.ordered = goal.order.count;
        return plan_of_path(&request, &path, 1);
    }
    if (match_row_key(&request, &path)) return plan_of_path(&request, &path, path.rows_read);
    if (planner->builder->txn->wishes != NULL)
        note_wished_indexes(planner, logical, request.conditions, join_keys, goal);
    double selectivity = estimate_selectivity(planner, request.conditions, logical->outputs);
    double rows = estimate_clamp(estimate_table_rows(planner, relation) * selectivity);
    struct path by_terms;
    request.has_terms = match_terms(&request, &by_terms);
    if (request.has_terms) {
        enum term_knowledge known = term_knowledge_of(planner, by_terms.used, logical->outputs);
        bool stops_early = goal.rows != 0 && goal.order.count != 0;
        request.guesses_terms = known < (stops_early ? TERMS_COUNTED : TERMS_COMBINED);
        planner->wants_values |= known == TERMS_IN_PARAMETERS && stops_early;
    }
    if (request.guesses_terms)
        rows = fmin(rows, estimate_clamp(estimate_table_rows(planner, relation) * TERMS_SELECTIVITY_MAX));
    add_implied_conditions(&request);
    estimate_path(&request, &best, rows);
    if (join_keys.count != 0) best.cost = INFINITY;
    if (match_partition_key(&request, &path)) {
        estimate_path(&request, &path, rows);
        best = path;
    }
    for (size_t i = 0; i < relation->index_count; i++) {
        if (!match_index(&request, i, &path)) continue;
        estimate_path(&request, &path, rows);
        if (is_cheaper(&path, &best)) best = path;
    }
    size_t system_key_count;
    const struct system_key *system_keys = system_keys_of(relation, &system_key_count);
    for (size_t i = 0; i < system_key_count; i++) {
        if (!match_system_key(&request, &system_keys[i], &path)) continue;
        estimate_system_path(&request, &path);
        if (path.cost >= best.cost) continue;
        best = path;
        rows = fmin(rows, path.rows_read);
    }
    if (request.has_terms) {
        estimate_path(&request, &by_terms, rows);
        if (is_cheaper(&by_terms, &best)) return plan_of_path(&request, &by_terms, fmin(rows, by_terms.rows_read));
    }
    if (best.scan.term_count != 0) rows = fmin(rows, best.rows_read);
    else if (join_keys.count == 0) note_parameters(&request, &best);
    if (join_keys.count == 0) return plan_of_path(&request, &best, rows);
    return best.uses_join ? plan_of_path(&request, &best, fmin(rows, best.rows_read)) : NULL;
}
