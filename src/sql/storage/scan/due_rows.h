/* due_rows.h - finds the rows of a table that a rule of ageing has made due (catalog/partitions/ageing.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   it reads an index on the rule's column, oldest first. Without one it reads the whole table, in no order.
 * Grants:    none are checked.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_STORAGE_SCAN_DUE_ROWS_H
#define CAIRN_SQL_STORAGE_SCAN_DUE_ROWS_H

#include "sql/catalog/partitions/ageing.h"
#include "sql/storage/table.h"

struct due_search {
    const struct row_rule *rule;
    const struct relation *leaf; /* one of row_rule_list_leaves */
    struct period keys;          /* that the rows have in the rule's column */
    uint64_t rows_hint;
    bool (*visit)(void *ctx, struct bytes row_key, int64_t key); /* false ends the search */
    void *ctx;
};

const struct index *due_rows_index(const struct row_rule *rule, const struct relation *leaf); /* or NULL */
bool due_rows_each(struct sql_txn *txn, const struct due_search *search, struct sql_error *err);

/* Of all the rule's rows below a key. */
struct due_summary {
    uint64_t count; /* it stops at count_max */
    int64_t oldest; /* TIMESTAMP_INFINITY if there is none */
};
bool due_rows_summarize(struct sql_txn *txn, const struct row_rule *rule, int64_t below, uint64_t count_max,
                        struct due_summary *out, struct sql_error *err);

#endif
