/* similar_columns.c - the hint of the error about a column that does not exist.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/names/similar_columns.h"

#include "sql/bind/binder_internal.h"

enum { EDITS_MAX = 3, COMPARED_COLUMNS_MAX = 2000 };

/* The edit distance; limit + 1 if it is greater than the limit. */
static size_t edits_between(const char *a, const char *b, size_t limit)
{
    for (; *a != 0 && *a == *b; b++) a++;
    if (*a == 0 || *b == 0 || limit == 0) return MIN(strlen(a) + strlen(b), limit + 1);
    size_t replaced = edits_between(a + 1, b + 1, limit - 1), removed = edits_between(a + 1, b, limit - 1),
           added = edits_between(a, b + 1, limit - 1), fewest = MIN(removed, added);
    return 1 + MIN(replaced, fewest);
}

struct nearest {
    size_t edits, count, compared;
    const char *tables[2], *columns[2];
};

static void compare_item(struct nearest *nearest, const struct from_item *item, const char *qualifier, const char *name)
{
    size_t of_table = qualifier != NULL ? edits_between(qualifier, item->name, EDITS_MAX) : 0;
    for (size_t i = 0; i < item->columns.count && nearest->compared++ < COMPARED_COLUMNS_MAX; i++) {
        size_t of_column = edits_between(name, item->columns.items[i].name, EDITS_MAX), edits = of_table + of_column;
        if (of_column > strlen(name) / 2 || edits > nearest->edits) continue;
        if (edits < nearest->edits) nearest->count = 0;
        nearest->edits = edits;
        nearest->tables[nearest->count % 2] = item->name;
        nearest->columns[nearest->count++ % 2] = item->columns.items[i].name;
    }
}

void hint_at_similar_columns(struct binder *binder, const char *qualifier, const char *name)
{
    struct sql_error *error = binder->builder->error;
    struct nearest nearest = {EDITS_MAX};
    for (const struct scope *scope = binder->scope; scope != NULL; scope = scope->parent)
        for (size_t i = 0; i < scope->item_count; i++)
            if (scope->items[i]->name != NULL) compare_item(&nearest, scope->items[i], qualifier, name);
    if (nearest.edits == 0)
        sql_error_hint(
            error,
            "There is a column named \"%s\" in table \"%s\", but it cannot be referenced from this part of the query.",
            name, nearest.tables[0]);
    else if (nearest.count == 1)
        sql_error_hint(error, "Perhaps you meant to reference the column \"%s.%s\".", nearest.tables[0],
                       nearest.columns[0]);
    else if (nearest.count == 2)
        sql_error_hint(error, "Perhaps you meant to reference the column \"%s.%s\" or the column \"%s.%s\".",
                       nearest.tables[0], nearest.columns[0], nearest.tables[1], nearest.columns[1]);
}
