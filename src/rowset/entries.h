/* entries.h - what a row has in one index, and how that changes when the row does.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    index upkeep for every kind of index, of tables and of collections. A kind only turns a row into a sorted
 *             list of entries. An insert, an update, a delete and a build are each the difference of two such lists.
 * Ownership:  a list lies in the arena that it was added to, and borrows its keys and owners. Zero is the empty list.
 * Threading:  any; it has no effects but through the writer that it is given. */
#ifndef CAIRN_ROWSET_ENTRIES_H
#define CAIRN_ROWSET_ENTRIES_H

#include "base/bytes.h"

struct arena;

struct index_entry {
    struct bytes key;
    struct bytes owner; /* the stored value: it names the row, and may hold some of its columns */
    bool unique;        /* the key does not contain the owner, so another row may want it too */
    const void *source; /* the caller's own, such as the values to show if it is a duplicate */
};

struct entry_list {
    struct index_entry *items;
    size_t count;
};

void entry_list_add(struct arena *arena, struct entry_list *list, struct index_entry entry);
void entry_list_sort(struct entry_list *list); /* by key; it keeps one entry of each key */

/* Each callback returns false after an error, which it keeps in ctx. */
struct entry_writer {
    bool (*remove)(void *ctx, const struct index_entry *entry);
    bool (*add)(void *ctx, const struct index_entry *entry);
    void *ctx;
};

/* Writes the difference of two sorted lists, in the order of keys. A key whose owner changes is removed, then added. */
bool entry_list_change(struct entry_list before, struct entry_list after, struct entry_writer writer);

#endif
