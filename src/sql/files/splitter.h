/* splitter.h - divides files into splits, and says where each is best read.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: the splits lie in the context's arena.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_FILES_SPLITTER_H
#define CAIRN_SQL_FILES_SPLITTER_H

#include "sql/files/inputs.h"
#include "sql/plan/split_source.h"

/* Footers are read one after another, and more files than this spread well enough by chance. */
enum { FOOTERS_READ_MAX = 32 };

struct splitter {
    struct sql_context *context;
    struct input_client *client;
    uint64_t split_bytes;
    size_t footers_left; /* so many Parquet files are looked into, to leave out the splits without rows */

    struct split *splits;
    size_t count;
    uint64_t *starts; /* of each split in its file */
    size_t placed_count;
};

typedef struct bytes split_encoder(const void *ctx, uint64_t start, uint64_t end, struct arena *arena);

bool splitter_add(struct splitter *splitter, const struct input *input, split_encoder *encode, const void *ctx);

#endif
