/* column_set.c - sets of column ids as sorted arrays.
 * SPDX-License-Identifier: Apache-2.0 */
#include "scalar/expr/column_set.h"

#include <stdlib.h>

#include "base/status.h"

void column_list_add_all(struct arena *arena, struct column_list *list, const int *ids, size_t count)
{
    if (count == 0) return;
    if (list->count + count > list->capacity) {
        list->capacity = MAX(4, MAX(list->count * 2, list->count + count));
        int *grown = arena_alloc(arena, list->capacity * sizeof *grown);
        if (list->count != 0) memcpy(grown, list->ids, list->count * sizeof *grown);
        list->ids = grown;
    }
    memcpy(list->ids + list->count, ids, count * sizeof *ids);
    list->count += count;
}

void column_list_add(struct arena *arena, struct column_list *list, int id)
{
    column_list_add_all(arena, list, &id, 1);
}

int column_list_find(struct column_list list, int id)
{
    for (size_t i = 0; i < list.count; i++)
        if (list.ids[i] == id) return (int)i;
    return -1;
}

static int compare_ids(const void *a, const void *b) { return *(const int *)a - *(const int *)b; }

struct column_set column_set_of(struct arena *arena, struct column_list list)
{
    if (list.count == 0) return (struct column_set){0};
    int *ids = arena_copy(arena, list.ids, list.count * sizeof *ids);
    size_t count = 1;
    while (count < list.count && ids[count - 1] < ids[count]) count++;
    if (count == list.count) return (struct column_set){ids, count};
    qsort(ids, list.count, sizeof *ids, compare_ids);
    count = 1;
    for (size_t i = 1; i < list.count; i++)
        if (ids[i] != ids[count - 1]) ids[count++] = ids[i];
    return (struct column_set){ids, count};
}

struct column_set column_set_union(struct arena *arena, struct column_set a, struct column_set b)
{
    if (column_set_within(b, a)) return a;
    if (column_set_within(a, b)) return b;
    int *ids = arena_alloc(arena, (a.count + b.count) * sizeof *ids);
    size_t count = 0, i = 0, j = 0;
    while (i < a.count && j < b.count) {
        int next = MIN(a.ids[i], b.ids[j]);
        i += a.ids[i] == next;
        j += b.ids[j] == next;
        ids[count++] = next;
    }
    while (i < a.count) ids[count++] = a.ids[i++];
    while (j < b.count) ids[count++] = b.ids[j++];
    return (struct column_set){ids, count};
}

struct column_set column_set_minus(struct arena *arena, struct column_set a, struct column_set b)
{
    if (!column_set_overlaps(a, b)) return a;
    if (column_set_within(a, b)) return (struct column_set){0};
    int *ids = arena_alloc(arena, a.count * sizeof *ids);
    size_t count = 0;
    for (size_t i = 0; i < a.count; i++)
        if (!column_set_has(b, a.ids[i])) ids[count++] = a.ids[i];
    return (struct column_set){ids, count};
}

bool column_set_has(struct column_set set, int id)
{
    size_t low = 0, high = set.count;
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (set.ids[middle] == id) return true;
        if (set.ids[middle] < id) low = middle + 1;
        else high = middle;
    }
    return false;
}

bool column_set_within(struct column_set part, struct column_set whole)
{
    if (part.count > whole.count) return false;
    for (size_t i = 0; i < part.count; i++)
        if (!column_set_has(whole, part.ids[i])) return false;
    return true;
}

bool column_set_overlaps(struct column_set a, struct column_set b)
{
    if (a.count > b.count) return column_set_overlaps(b, a);
    for (size_t i = 0; i < a.count; i++)
        if (column_set_has(b, a.ids[i])) return true;
    return false;
}
