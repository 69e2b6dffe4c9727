/* table_group.h - hashed tables that share one Cairn table, so that their rows of one partition key commit in one Raft group.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the keys of a group's members. A *bucket* is one of the partitions that the group was made with. Within a bucket each
 *             member has one range, as each local index has (storage/rows/buckets.c):
 *
 *               size  a row's stored key
 *               2     the first hash of its bucket
 *               1     0xff
 *               4     the table's member_id, big-endian
 *               …     the primary key, and the storage id
 *
 * Lifetime:   each member has a marker of its own (placement.h), from the commit that lets it join until the collector has deleted
 *             it. A table joins only beside a member that it has locked. So once no marker is left, none will come, and the
 *             collector drops the Cairn table.
 * Threading:  pure, but for the cursor, which blocks the fiber. */
#ifndef CAIRN_SQL_CATALOG_PLACEMENT_TABLE_GROUP_H
#define CAIRN_SQL_CATALOG_PLACEMENT_TABLE_GROUP_H

#include "data/data.h"
#include "sql/catalog/schema.h"

enum { GROUP_HEAD_BYTES = 7, GROUP_RANGE_MARK = 0xff };

static inline bool table_is_in_group(const struct relation *table) { return table->placement.member_id != 0; }

/* What lies between a row's storage id and its primary key. */
static inline size_t row_head_bytes(const struct relation *table)
{
    return table_is_in_group(table) ? GROUP_HEAD_BYTES : table->placement.kind == PLACED_BY_HASH ? 2 : 0;
}

/* Of a hashed table. `values` are the leading keys of `primary`, or of a local index; if that is NULL, the partition key. */
uint16_t placed_hash(const struct relation *table, const struct index *primary, const struct value *values);
/* The start of the range that a member or a local index has in a bucket. */
void group_put_head(const struct placement *placement, uint32_t bucket, uint32_t id, uint8_t out[GROUP_HEAD_BYTES]);

/* An index of a member is local by itself if it begins with the partition key. */
void group_localize_index(const struct relation *table, struct index *index);
void group_localize_indexes(struct relation *table);
void group_reset_indexes(struct relation *table); /* undoes that, before the table gets another placement */
/* The number of the column by which a group would make the index local; 0: there is none. */
uint16_t group_key_that_localizes(const struct relation *table, const struct index *index);

/* ---- the stored keys of any table's rows ---- */

struct rows_range_keys {
    uint8_t lo[GROUP_HEAD_BYTES], hi[GROUP_HEAD_BYTES];
};
/* The ranges ascend. Those of a table with rotated keys may hold keys of other storage ids too. */
uint32_t rows_range_count(const struct relation *table);
struct data_range rows_range(struct rows_range_keys *space, const struct relation *table, uint32_t position);

/* A data cursor over those ranges. Set the first six fields, and close it whatever it has returned. */
struct rows_cursor {
    struct data_session *data;
    uint32_t rows_table;
    const struct relation *table;
    unsigned flags;
    size_t expected_rows;
    struct bytes from; /* lower keys are left out */
    uint32_t next_range;
    struct data_cursor *open;
};
enum status rows_cursor_next(struct rows_cursor *cursor, const struct data_row **out_rows, size_t *out_count,
                             struct error *err);
void rows_cursor_close(struct rows_cursor *cursor);

#endif
