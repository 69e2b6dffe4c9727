/* archive_dropped.c - the archiver's view of tables that were dropped before it had archived their last second.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The cluster keeps such a table until the archive's hold has passed the drop (model/catalog/catalog_dropped.h). A segment has one
 * inventory for all its seconds, so a round ends at the last second before a drop, and the next begins a segment without the table.
 *
 * A table that was created after the drop may have the same name or number, as when a branch is reset. So the stored inventory leaves
 * out all tables that are newer than the drop. The archiver follows them all the same, because a partition's clock may be a little
 * behind the catalog's, and give one of their commits an earlier time. */
#include <stdlib.h>

#include "backup/archive/archive_internal.h"
#include "base/buf_array.h"

/* It is asked after the inventory, so a table that is dropped in between is in both lists, and never in neither. */
enum status dropped_list_ask(struct backup_run *run, struct dropped_list *list)
{
    buf_clear(&list->tables);
    enum status st = run_call(run, "dropped", &(struct buf){0}, &list->answer, &run->err);
    if (st == ST_OK && !inventory_decode_dropped(buf_view(&list->answer), &list->tables))
        return error_set(&run->err, ST_VERSION,
                         "the cluster's list of dropped tables can't be read: use the version of Cairn that it runs");
    return st;
}

void dropped_list_deinit(struct dropped_list *list)
{
    buf_deinit(&list->answer);
    buf_deinit(&list->tables);
}

static size_t count_of(const struct dropped_list *list) { return BUF_COUNT(list->tables, struct dropped_table); }

static const struct dropped_table *dropped_at(const struct dropped_list *list, size_t index)
{
    return &BUF_ITEMS(list->tables, struct dropped_table)[index];
}

const struct dropped_table *dropped_list_find(const struct dropped_list *list, uint32_t table)
{
    for (size_t i = 0; i < count_of(list); i++)
        if (dropped_at(list, i)->table.id == table) return dropped_at(list, i);
    return NULL;
}

static bool existed_at(const struct dropped_table *dropped, uint64_t second)
{
    return second_begins(second) < dropped->at;
}

uint64_t dropped_list_end_round(const struct dropped_list *list, uint64_t first_second, uint64_t last_second)
{
    for (size_t i = 0; i < count_of(list); i++)
        if (existed_at(dropped_at(list, i), first_second))
            last_second = MIN(last_second, second_with(dropped_at(list, i)->at) - 1);
    return last_second;
}

static int compare_ids(const void *x, const void *y)
{
    const struct inventory_table *a = x, *b = y;
    return (a->id > b->id) - (a->id < b->id);
}

void dropped_list_inventories(const struct dropped_list *list, const struct inventory *now, uint64_t second,
                              struct buf *out_followed, struct buf *out_stored)
{
    struct inventory then = *now;
    struct buf tables = {0};
    uint32_t first_later_id = UINT32_MAX;
    for (size_t i = 0; i < now->table_count; i++)
        if (dropped_list_find(list, now->tables[i].id) == NULL) buf_put(&tables, &now->tables[i], sizeof *now->tables);
    for (size_t i = 0; i < count_of(list); i++) {
        const struct dropped_table *dropped = dropped_at(list, i);
        if (!existed_at(dropped, second)) continue;
        buf_put(&tables, &dropped->table, sizeof dropped->table);
        first_later_id = MIN(first_later_id, dropped->next_table);
    }
    then.tables = BUF_ITEMS(tables, struct inventory_table);
    then.table_count = BUF_COUNT(tables, struct inventory_table);
    if (then.table_count != 0) qsort(then.tables, then.table_count, sizeof *then.tables, compare_ids);
    inventory_encode_again(&then, out_followed);
    while (then.table_count != 0 && then.tables[then.table_count - 1].id >= first_later_id) then.table_count--;
    inventory_encode_again(&then, out_stored);
    buf_deinit(&tables);
}
