/* row_set.h - the keys that a layer of a backup replaces, as spans of head rows.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a set is read from blocks, or made from a replica's list (model/txn/txn_stamp.h). As a block it is its row_spans, in
 *             their order and without overlaps.
 * Memory:     CHANGED_SPANS_BYTES_MAX for the layers of one range together, and 32 bytes for each span.
 * Threading:  a fiber, which leaves sorting and filtering to the run's worker. */
#ifndef CAIRN_BACKUP_REPOSITORY_ROW_SET_H
#define CAIRN_BACKUP_REPOSITORY_ROW_SET_H

#include "backup/backup.h"
#include "model/txn/txn_stamp.h"

/* A zeroed set is empty. */
struct row_set {
    struct buf encoded; /* append spans in any order, and then call row_set_sort */
    struct buf spans;   /* struct row_span: in `encoded`, sorted */
};
void row_set_deinit(struct row_set *set);

/* Sorts and joins the spans, and drops what lies outside `within`, unless that is NULL. ST_CORRUPT: they can't be decoded. */
enum status row_set_sort(struct backup_run *run, struct row_set *set, const struct row_span *within, struct error *err);
/* Adds the sets in these blocks. */
enum status row_set_read(struct backup_run *run, const struct block_ref *blocks, size_t count, struct row_set *set,
                         struct error *err);

/* Appends the block_refs of the sets that replace keys of a manifest's range: those of the layers above it. */
void replacing_sets(const struct backup_manifest *manifest, size_t range, struct buf *out_blocks);
/* Likewise, and reads them. */
enum status row_set_read_replacing(struct backup_run *run, const struct backup_manifest *manifest, size_t range,
                                   struct row_set *set, struct error *err);

/* Removes the records whose keys are in the set. Unless out_keys is NULL, it adds how many whole keys those were. */
enum status row_set_remove_from(struct backup_run *run, const struct row_set *set, struct partitioner by,
                                struct buf *records, uint64_t *out_keys, struct error *err);

/* The head row of a record's key, without its table. It lies in `scratch`. */
struct bytes row_of_record(struct partitioner by, const struct key_record *record, struct buf *scratch);

#endif
