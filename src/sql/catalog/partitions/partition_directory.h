/* partition_directory.h - the partitions of one parent, sorted by their bounds.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a statement finds its partitions by a binary search, so its cost does not depend on those that it prunes.
 * Ownership: a directory is made at its first use, and belongs to all views that have the same parents and partitions. The caller may
 *            use it until the fiber next waits or changes a definition.
 * Threading: one shard; nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_PARTITIONS_PARTITION_DIRECTORY_H
#define CAIRN_SQL_CATALOG_PARTITIONS_PARTITION_DIRECTORY_H

#include "base/arena.h"
#include "base/map.h"
#include "sql/catalog/partitions/partitions.h"

struct partition_entry {
    struct bytes key; /* the first of a range, one of a list, or a modulus and a remainder, both big-endian */
    size_t rank;      /* of its partition in `partitions` */
};

struct partition_directory {
    const struct relation *parent;
    /* All but the default partition. Ranges are in the order of their keys, and other partitions in that of their creation. */
    const struct relation **partitions;
    size_t count;
    const struct relation *fallback; /* the default partition, or NULL */
    struct partition_entry *entries; /* sorted. Of ranges, each has the position of its partition */
    size_t entry_count;
    bool is_whole;            /* false: the parent names a partition that the view has dropped or detached */
    bool has_reordered;       /* at any level (partition_columns.h) */
    struct map merged_counts; /* what partition_order.c has found out */
    struct arena arena;
};

struct partition_directory *partition_directory_of(struct sql_names *names, const struct relation *parent);

/* The entries from `first` up to `end`. */
struct partition_span {
    size_t first, end;
};

/* Of ranges and lists: those that can hold a key from `lo` up to `hi`, which is left out. */
struct partition_span partition_directory_span(const struct partition_directory *directory, struct bytes lo,
                                               struct bytes hi);
/* The entry of the partition that holds the key, or NULL. `whole` is as partition_key_of has returned it. */
const struct partition_entry *partition_directory_find(const struct partition_directory *directory, struct bytes key,
                                                       bool whole);

/* For view.c: the directories that some views share. */
struct partition_directories *partition_directories_new(void);
struct partition_directories *partition_directories_ref(struct partition_directories *directories);
void partition_directories_unref(struct partition_directories *directories);
struct partition_directories *schema_view_directories(const struct schema_view *view);

#endif
