/* spill_file.h - checksummed blocks in a temporary file, and runs of rows made of them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: these structs start zeroed. `clear` frees what they hold and leaves them usable.
 * Threading: one fiber at a time, which may be away from its loop. */
#ifndef CAIRN_ROWSET_SPILL_FILE_H
#define CAIRN_ROWSET_SPILL_FILE_H

#include "base/bytes.h"
#include "scalar/value/error.h"

struct data;

struct spill_file {
    struct env_file *file;
    uint64_t bytes;
};

struct spill_block {
    uint64_t offset;
    uint32_t bytes, crc;
};

bool spill_write(struct data *data, struct spill_file *file, struct bytes bytes, struct spill_block *out,
                 struct sql_error *err);
bool spill_read(struct data *data, const struct spill_file *file, struct spill_block block, struct buf *out,
                struct sql_error *err); /* replaces `out` */
void spill_file_clear(struct data *data, struct spill_file *file);

/* Rows that are written once, and then read once in the same order. */
struct row_run {
    struct buf blocks; /* of struct spill_block */
    struct buf text;   /* the block that is being written or read */
    struct reader unread;
    size_t next_block;
    uint64_t row_count;
};

bool row_run_write(struct data *data, struct spill_file *file, struct row_run *run,
                   struct sql_error *err); /* run->text, as a block */
/* Leaves rows in run->unread, unless the run has ended. Earlier rows may become invalid. */
bool row_run_read(struct data *data, const struct spill_file *file, struct row_run *run, struct sql_error *err);
void row_run_clear(struct row_run *run);

#endif
