/* segment_file.h - one column segment in a file of its own.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each column can be read alone. Nothing is synced: a file that a crash has torn fails its checksums, and is made again.
 *            So is one of another format, which therefore needs no migration.
 * Ownership: the caller owns struct segment_header; zero is empty.
 * Threading: the calls that take an env block, and are for workers.
 * Errors:    ST_CORRUPT, and those of files. */
#ifndef CAIRN_SQL_STORAGE_SEGMENTS_SEGMENT_FILE_H
#define CAIRN_SQL_STORAGE_SEGMENTS_SEGMENT_FILE_H

#include "env/env.h"
#include "scalar/column/segment.h"

struct column_place {
    uint64_t offset; /* behind the header */
    uint32_t size;   /* 0: the segment lacks the column */
    uint32_t checksum;
};

struct segment_header {
    uint64_t id;          /* random; it seeds the checksums */
    struct buf table_key; /* see segment_table_of */
    struct buf lo, hi;
    size_t row_count, column_count;
    struct column_place *places; /* column_count + SEGMENT_OWN_COLUMNS */
    uint64_t header_bytes, file_bytes;
};

void segment_header_deinit(struct segment_header *header);
bool segment_header_decode(struct bytes encoded, struct segment_header *out); /* of the part behind the checksum */

/* The caller has set the first four fields of the header. It creates the directory if need be. */
enum status segment_file_write(struct env *env, const char *dir, struct segment_header *header,
                               const struct column_segment *segment, struct error *err);
enum status segment_file_read_header(struct env *env, const char *dir, const char *name, struct segment_header *out,
                                     struct error *err);
/* Fills out[c] wherever wanted[c] is set. After an error they are all empty. */
enum status segment_file_read_columns(struct env *env, const char *dir, const struct segment_header *header,
                                      const bool *wanted, struct packed_column *out, struct error *err);
void segment_file_remove(struct env *env, const char *dir, uint64_t id);

#endif
