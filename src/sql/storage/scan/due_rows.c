/* due_rows.c - see due_rows.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/storage/scan/due_rows.h"

#include "sql/catalog/txn/txn.h"

static int column_in(const struct row_rule *rule, const struct relation *leaf)
{
    return relation_find_column(leaf, rule->table->columns[rule->column].name);
}

const struct index *due_rows_index(const struct row_rule *rule, const struct relation *leaf)
{
    return ageing_index_on(leaf, column_in(rule, leaf));
}

bool due_rows_each(struct sql_txn *txn, const struct due_search *search, struct sql_error *err)
{
    const struct relation *leaf = search->leaf;
    const struct index *index = due_rows_index(search->rule, leaf);
    uint32_t type = search->rule->scale.type;
    int column = column_in(search->rule, leaf);
    if (column < 0) return sql_txn_stale(txn, err);
    bool wanted[RELATION_COLUMNS_MAX + 1] = {false}, goes_on = true;
    wanted[column] = true;
    struct value low = value_of_key(type, search->keys.lo), high = value_of_key(type, search->keys.hi);
    struct table_scan_options options = {leaf,
                                         index,
                                         &(struct table_range){.low = &low, .high = &high, .low_inclusive = true},
                                         index != NULL,
                                         .backward = index != NULL && index->keys[0].descending,
                                         .wanted = wanted,
                                         .rows_hint = index != NULL ? search->rows_hint : 0,
                                         .authorized = true,
                                         .index_only = true,
                                         .counting = NOT_COUNTED};
    struct table_scan *scan = NULL;
    bool ok = table_scan_open(txn, &options, &scan, err);
    for (size_t count = 1; ok && goes_on && count != 0;) {
        const struct table_row *rows;
        ok = sql_txn_poll(txn, err) && table_scan_next(scan, &rows, &count, err);
        for (size_t i = 0; ok && goes_on && i < count; i++) {
            if (rows[i].values[column].null) continue;
            int64_t key = key_of_value(type, rows[i].values[column]);
            if (key >= search->keys.lo && key < search->keys.hi) goes_on = search->visit(search->ctx, rows[i].key, key);
        }
    }
    table_scan_close(scan);
    return ok;
}

struct summing {
    struct due_summary summary;
    uint64_t count_max;
    bool is_in_order;
};

static bool add_to_summary(void *ctx, struct bytes row_key, int64_t key)
{
    struct summing *summing = ctx;
    summing->summary.oldest = MIN(summing->summary.oldest, key);
    summing->summary.count += summing->summary.count < summing->count_max;
    return summing->summary.count < summing->count_max || !summing->is_in_order;
}

bool due_rows_summarize(struct sql_txn *txn, const struct row_rule *rule, int64_t below, uint64_t count_max,
                        struct due_summary *out, struct sql_error *err)
{
    struct summing summing = {{.oldest = TIMESTAMP_INFINITY}, count_max};
    struct due_search search = {
        rule, NULL, {TIMESTAMP_MINUS_INFINITY, below}, .visit = add_to_summary, .ctx = &summing};
    struct buf leaves = {0};
    bool ok = true;
    row_rule_list_leaves(&txn->names, rule, &leaves);
    for (size_t i = 0; ok && i < BUF_COUNT(leaves, uint32_t); i++) {
        search.leaf = schema_object(&txn->names, BUF_ITEMS(leaves, uint32_t)[i]);
        if (search.leaf == NULL) continue;
        search.rows_hint = MAX(count_max - summing.summary.count, 1);
        summing.is_in_order = due_rows_index(rule, search.leaf) != NULL;
        ok = due_rows_each(txn, &search, err);
    }
    buf_deinit(&leaves);
    if (ok) *out = summing.summary;
    return ok;
}
