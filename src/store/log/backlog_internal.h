/* backlog_internal.h - what backlog.c and backlog_move.c share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_STORE_BACKLOG_INTERNAL_H
#define CAIRN_STORE_BACKLOG_INTERNAL_H

#include "base/map.h"
#include "store/log/backlog.h"

#define BACKLOG_PATH_MAX 1024

struct backlog {
    /* Workers may read these, which never change. */
    struct env *env;
    char *parent_dir, *dir;
    uint8_t store_id[16];

    struct env_loop *loop;
    struct log *log;
    struct env_worker *worker;
    struct map spans;   /* by replica id */
    struct map files;   /* by number */
    struct list by_age; /* the same */
    uint32_t last_file;
    uint64_t bytes, blocks;
    unsigned jobs; /* reads, removals and the move: each points at this struct */
    bool is_moving, is_closed;
};

void backlog_path(const struct backlog *b, uint32_t file, char out[BACKLOG_PATH_MAX]);
/* Takes over a complete file, whose number is above all others. */
void backlog_add_file(struct backlog *b, uint32_t number, uint64_t bytes, const struct backlog_row *rows, size_t count);
void backlog_end_job(struct backlog *b); /* the last one frees a closed backlog */

#endif
