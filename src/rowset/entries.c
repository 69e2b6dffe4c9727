/* entries.c - sorted lists of index entries, and their difference.
 * SPDX-License-Identifier: Apache-2.0 */
#include "rowset/entries.h"

#include <stdlib.h>

#include "base/arena.h"
#include "base/status.h"

void entry_list_add(struct arena *arena, struct entry_list *list, struct index_entry entry)
{
    list->items = arena_grow(arena, list->items, list->count, sizeof entry);
    list->items[list->count++] = entry;
}

static int by_key(const void *a, const void *b)
{
    return bytes_compare(((const struct index_entry *)a)->key, ((const struct index_entry *)b)->key);
}

void entry_list_sort(struct entry_list *list)
{
    if (list->count < 2) return;
    qsort(list->items, list->count, sizeof *list->items, by_key);
    size_t kept = 1;
    for (size_t i = 1; i < list->count; i++)
        if (by_key(&list->items[kept - 1], &list->items[i]) != 0) list->items[kept++] = list->items[i];
    list->count = kept;
}

static const struct index_entry *take(struct entry_list list, size_t *next)
{
    const struct index_entry *entry = &list.items[(*next)++];
    ASSERT(*next == 1 || by_key(entry - 1, entry) < 0); /* or the merge would remove entries that stay */
    return entry;
}

bool entry_list_change(struct entry_list before, struct entry_list after, struct entry_writer writer)
{
    ASSERT(before.count == 0 || before.items != NULL);
    ASSERT(after.count == 0 || after.items != NULL);
    for (size_t b = 0, a = 0; b < before.count || a < after.count;) {
        int order = b == before.count ? 1 : a == after.count ? -1 : by_key(&before.items[b], &after.items[a]);
        const struct index_entry *gone = order <= 0 ? take(before, &b) : NULL;
        const struct index_entry *come = order >= 0 ? take(after, &a) : NULL;
        if (order == 0 && bytes_equal(gone->owner, come->owner)) continue;
        if (gone != NULL && !writer.remove(writer.ctx, gone)) return false;
        if (come != NULL && !writer.add(writer.ctx, come)) return false;
    }
    return true;
}
