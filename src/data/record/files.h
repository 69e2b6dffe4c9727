/* files.h - the record on a node's disk.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   appends rows, merges old intervals, removes what is too old or too much, and answers questions.
 * Threading: every call blocks, and only one may run at a time.
 * Errors:    none. The record is worth neither a sync nor a failed start: a damaged block is left out, and rows that can't be
 *            written stay in memory, as far as they fit. */
#ifndef CAIRN_DATA_RECORD_FILES_H
#define CAIRN_DATA_RECORD_FILES_H

#include "data/record/question.h"
#include "env/env.h"

struct record_files;

/* The directory is made when it is first needed. With `bytes_max` 0, the files that are there go. */
struct record_files *record_files_open(struct env *env, const char *dir, uint64_t bytes_max);
void record_files_close(struct record_files *files);

/* Without `has_room`, it writes nothing. */
void record_files_append(struct record_files *files, struct bytes rows, uint64_t now_ms, bool has_room);

/* A project is gone if its id is at most `last_id`, and not in the list. */
struct record_projects {
    const uint32_t *ids; /* ascending, without the default project */
    size_t count;
    uint32_t last_id;
};
/* Call it every few seconds. It rewrites a few files at most. */
void record_files_tidy(struct record_files *files, struct record_projects projects, uint64_t now_ms, bool has_room);

/* Sets the table's intervals. If it becomes full, the older rows are missing. */
void record_files_answer(struct record_files *files, const struct record_question *question, struct record_table *out);

#endif
