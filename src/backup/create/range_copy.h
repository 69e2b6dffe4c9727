/* range_copy.h - what a backup has of one range of a table: a tree of all its keys, and layers of later changes over that.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a range is a partition when it is read whole. It keeps its ends while partitions split and merge.
 * Ownership:  a zeroed copy is empty. It owns its trees.
 * Threading:  pure; a fiber, for the functions that take a run. */
#ifndef CAIRN_BACKUP_CREATE_RANGE_COPY_H
#define CAIRN_BACKUP_CREATE_RANGE_COPY_H

#include "backup/backup_internal.h"
#include "backup/repository/row_set.h"

struct table_range {
    const struct inventory_table *table;
    struct point lo, until;
};

struct range_copy {
    struct table_range range;
    hlc_t moment;
    hlc_t stamp; /* which the range's one partition told for that moment, and which may be later; or STAMP_UNKNOWN */
    uint64_t expiry_ms;  /* the earliest of its keys; UINT64_MAX: none expires */
    uint64_t layered_ms; /* the moment of the first layer; 0: it has none */
    struct manifest_range *trees;
    size_t tree_count;
};
void range_copy_deinit(struct range_copy *copy);                                      /* it keeps its range */
void range_copy_add_tree(struct range_copy *copy, const struct manifest_range *tree); /* takes over its root */
bool storage_has_copy(struct backup_run *run, const struct range_copy *copy);         /* all of its blocks */

/* ---- layers.c ---- */

/* Adds the spans that a partition has listed to the set, but only as far as they lie in `part`. */
enum status changes_add(struct backup_run *run, const struct table_range *part, struct bytes spans,
                        struct row_set *changes, struct error *err);
/* True: the range should be read whole, so that the place can let go of the keys that its layers replace. */
bool layers_are_old(const struct range_copy *copy, hlc_t moment);
bool is_worth_layers(const struct backup_run *run, const struct range_copy *copy);
/* The range has at most `keys_max` by now. */
bool layer_is_worthwhile(const struct range_copy *copy, const struct row_set *changes, uint64_t keys_max);
/* Brings the copy to the moment of run->cluster. It may replace the newest layers. After an error the copy is of no use. */
enum status layer_add(struct backup_run *run, struct range_copy *copy, struct row_set *changes, struct error *err);

#endif
