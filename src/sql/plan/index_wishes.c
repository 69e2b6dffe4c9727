/* index_wishes.c - reads the conditions and the wanted order of a scan as the keys of indexes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/plan/index_wishes.h"

#include "sql/catalog/indexes/vector_index.h"
#include "sql/catalog/txn/txn.h"
#include "sql/plan/planner_internal.h"

struct scan_wishes {
    struct planner *planner;
    const struct plan *logical;
    struct index_wishes *out;
    struct index_wish equal; /* the keys that get one value or a list, the one with the most values first */
    double distinct[WISHED_KEYS_MAX];
};

static bool is_same_column(struct wished_key a, struct wished_key b)
{
    return a.column == b.column && a.is_lowered == b.is_lowered;
}

bool index_wish_equal(const struct index_wish *a, const struct index_wish *b)
{
    bool is_equal = a->table_oid == b->table_oid && a->key_count == b->key_count && a->is_inverted == b->is_inverted;
    for (size_t k = 0; is_equal && k < a->key_count; k++)
        is_equal = is_same_column(a->keys[k], b->keys[k]) && a->keys[k].descending == b->keys[k].descending &&
                   a->keys[k].nulls_first == b->keys[k].nulls_first;
    return is_equal;
}

static void wish(struct scan_wishes *scan, struct index_wish index)
{
    struct buf *wished = &scan->out->wished;
    size_t count = BUF_COUNT(*wished, struct index_wish);
    index.table_oid = scan->logical->scan->relation->oid;
    for (size_t i = 0; i < count; i++)
        if (index_wish_equal(&BUF_ITEMS(*wished, struct index_wish)[i], &index)) return;
    if (index.key_count != 0 && count < WISHES_MAX) buf_put(wished, &index, sizeof index);
}

static void append_key(struct index_wish *index, struct wished_key key)
{
    for (size_t k = 0; k < index->key_count; k++)
        if (is_same_column(index->keys[k], key)) return;
    if (index->key_count < WISHED_KEYS_MAX) index->keys[index->key_count++] = key;
}

static bool as_key(const struct scan_wishes *scan, struct expr *expr, struct wished_key *out)
{
    expr = expr_strip_casts(expr);
    *out = (struct wished_key){.is_lowered = expr->kind == EXPR_CALL && expr->arg_count == 1 &&
                                             strcmp(expr->function->name, "lower") == 0};
    if (out->is_lowered) expr = expr_strip_casts(expr->args[0]);
    for (size_t c = 0; expr->kind == EXPR_COLUMN && c < scan->logical->scan->relation->column_count; c++) {
        out->column = (int16_t)c;
        if (scan->logical->produces.ids[c] == expr->number) return true;
    }
    return false;
}

/* Reads a condition as `key OP value` or `key OP ANY (value)`, where the value does not depend on the row. */
static struct expr *key_of_condition(const struct scan_wishes *scan, const struct expr *condition,
                                     struct wished_key *out)
{
    if ((condition->kind != EXPR_CALL && condition->kind != EXPR_ANY) || condition->arg_count != 2) return NULL;
    ASSERT(condition->args[0] != NULL && condition->args[1] != NULL);
    for (size_t side = 0; side < (condition->kind == EXPR_ANY ? 1u : 2u); side++)
        if (as_key(scan, condition->args[side], out) &&
            !column_set_overlaps(condition->args[1 - side]->columns, scan->logical->outputs))
            return condition->args[side];
    return NULL;
}

/* One place is left for a range or an order. */
static void add_equal_key(struct scan_wishes *scan, struct expr *expr, struct wished_key key)
{
    struct index_wish *equal = &scan->equal;
    double distinct = estimate_key_distinct(scan->planner, expr,
                                            estimate_table_rows(scan->planner, scan->logical->scan->relation));
    size_t at = equal->key_count;
    wish(scan, (struct index_wish){.key_count = 1, .keys = {key}});
    append_key(equal, key);
    if (equal->key_count == at) return;
    for (; at > 0 && scan->distinct[at - 1] < distinct; at--) {
        equal->keys[at] = equal->keys[at - 1];
        scan->distinct[at] = scan->distinct[at - 1];
    }
    equal->keys[at] = key;
    scan->distinct[at] = distinct;
    equal->key_count = MIN(equal->key_count, (size_t)WISHED_KEYS_MAX - 1);
}

/* An index is read in either direction, so its first such key rises. */
static void wish_for_order(struct scan_wishes *scan, struct sort_keys order)
{
    struct index_wish index = scan->equal;
    struct wished_key key;
    for (size_t i = 0; i < order.count && as_key(scan, order.items[i].column, &key); i++) {
        key.descending = order.items[i].descending != order.items[0].descending;
        key.nulls_first = order.items[i].nulls_first != order.items[0].descending;
        append_key(&index, key);
    }
    wish(scan, index);
}

static bool has_terms(uint32_t type) { return type == TYPE_JSONB || type == TYPE_TSVECTOR || type_is_array(type); }

void note_wished_indexes(struct planner *planner, const struct plan *logical, struct expr_list conditions,
                         struct expr_list join_keys, struct goal goal)
{
    const struct relation *table = logical->scan->relation;
    struct scan_wishes scan = {planner, logical, planner->builder->txn->wishes};
    struct wished_key key;
    if (table->kind != OBJECT_TABLE || table->temporary) return;
    for (size_t i = 0; i < join_keys.count; i++)
        if (as_key(&scan, join_keys.items[i], &key)) add_equal_key(&scan, join_keys.items[i], key);
    for (size_t i = 0; i < conditions.count; i++) {
        const struct expr *condition = conditions.items[i];
        struct expr *expr = key_of_condition(&scan, condition, &key);
        if (expr != NULL && condition->function->comparison == COMPARE_EQ) add_equal_key(&scan, expr, key);
        if (condition->kind == EXPR_IS_NULL && as_key(&scan, condition->args[0], &key))
            add_equal_key(&scan, condition->args[0], key);
        for (size_t arm = 0; condition->kind == EXPR_OR && arm < condition->arg_count; arm++)
            if (key_of_condition(&scan, condition->args[arm], &key) != NULL)
                wish(&scan, (struct index_wish){.key_count = 1, .keys = {key}});
    }
    wish(&scan, scan.equal);
    for (size_t i = 0; i < conditions.count; i++) {
        if (key_of_condition(&scan, conditions.items[i], &key) == NULL) continue;
        enum comparison comparison = conditions.items[i]->function->comparison;
        struct index_wish with_range = scan.equal;
        append_key(&with_range, key);
        if (comparison != COMPARE_NONE && comparison != COMPARE_NE) wish(&scan, with_range);
        if (comparison == COMPARE_NONE && has_terms(table->columns[key.column].type))
            wish(&scan, (struct index_wish){.key_count = 1, .is_inverted = true, .keys = {key}});
    }
    if (goal.rows != 0) wish_for_order(&scan, goal.order);
}

bool index_wishes_use(const struct index_wishes *wishes, uint32_t oid)
{
    for (size_t i = 0; i < BUF_COUNT(wishes->used, uint32_t); i++)
        if (BUF_ITEMS(wishes->used, uint32_t)[i] == oid) return true;
    return false;
}

static void note_used(struct index_wishes *wishes, uint32_t oid)
{
    if (!index_wishes_use(wishes, oid)) buf_put(&wishes->used, &oid, sizeof oid);
}

/* An index of vectors is chosen later, and by values, so any scan of its table counts for it. */
void note_used_indexes(struct index_wishes *wishes, const struct scan *scan)
{
    note_used(wishes, scan->relation->oid);
    if (scan->index != NULL) note_used(wishes, scan->index->oid);
    for (size_t i = 0; i < scan->term_count; i++)
        if (scan->terms[i].index != NULL) note_used(wishes, scan->terms[i].index->oid);
    for (size_t i = 0; i < scan->relation->index_count; i++)
        if (index_is_of_vectors(&scan->relation->indexes[i])) note_used(wishes, scan->relation->indexes[i].oid);
}
