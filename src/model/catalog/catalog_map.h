/* catalog_map.h - the partitions of a catalog, by place and by id.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    there may be a hundred thousand, and each change of the catalog makes a new copy of it. So partitions are kept as they
 *             are encoded, never changed, in pages that copies share: what a copy or a change costs hardly grows with their number.
 * Ownership:  a map counts references to its pages, a page to its partitions; whoever needs to change a shared page copies it.
 * Cost:       a copy counts one reference for each page; a look-up is a binary search; what is newer than an epoch is found by pages.
 * Threading:  a map has one owner. What maps share may be used by several threads: the counts are atomic. */
#ifndef CAIRN_MODEL_CATALOG_MAP_H
#define CAIRN_MODEL_CATALOG_MAP_H

#include "base/bytes.h"
#include "table/place.h"

struct catalog_page;
struct catalog_order {
    struct catalog_page **pages;
    uint32_t page_count, page_cap;
};
struct catalog_map {
    struct catalog_order by_place, by_id;
    size_t count;
    size_t unplaced, split, merged; /* partitions without copies; with a split that is wanted; with a merge */
};

/* What a map has to know of a partition that is put into it. */
struct catalog_entry {
    uint64_t id, epoch;
    uint32_t table;
    struct point lo, hi;
    uint64_t gained;
    bool unplaced, split, merged;
};

/* A place in the order of table and point. {0} is before the first. */
struct catalog_at {
    uint32_t page, item;
    bool begun; /* catalog_each_of */
};

void catalog_map_copy(struct catalog_map *out, const struct catalog_map *m);
void catalog_map_deinit(struct catalog_map *m);
/* Puts the partition in place of the one of its id. Others that begin in its places are older, and no more: they were merged. */
void catalog_map_put(struct catalog_map *m, const struct catalog_entry *e, struct bytes encoded);
void catalog_map_remove(struct catalog_map *m, uint64_t id);

/* All of these give the partition as it was encoded, borrowed for as long as the map is not changed; p NULL: there is none. */
struct bytes catalog_map_get(const struct catalog_map *m, uint64_t id);
struct bytes catalog_map_of(const struct catalog_map *m, uint32_t table, const struct point *at, uint64_t *out_id,
                            uint64_t *out_gained);
/* The next that changed at that epoch or later. */
struct bytes catalog_map_each(const struct catalog_map *m, struct catalog_at *at, uint64_t epoch);
struct bytes catalog_map_each_split(const struct catalog_map *m, struct catalog_at *at); /* the next being split */
/* Before the first of the table. */
struct catalog_at catalog_map_first(const struct catalog_map *m, uint32_t table);
size_t catalog_map_count(const struct catalog_map *m, uint32_t table);

#endif
