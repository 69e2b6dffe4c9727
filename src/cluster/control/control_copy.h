/* control_copy.h - the catalog's copy on disk, kept up to date.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    what is new is appended; once that is half as much as the whole was, the file is made anew. So a change costs what it says,
 *             however many partitions there are. control_save and control_load (control.h) write and read a copy as a whole.
 * Ownership:  the caller's; all zero is closed.
 * Threading:  blocking; one thread at a time.
 * Errors:     after one the copy is closed, and the next save makes the file anew. */
#ifndef CAIRN_CLUSTER_CONTROL_COPY_H
#define CAIRN_CLUSTER_CONTROL_COPY_H

#include "cluster/control/control.h"

struct control_copy {
    struct env_file *file;
    uint64_t size, whole;     /* of the file now, and when it was made */
    uint64_t epoch;           /* of what is in it */
    uint32_t cluster_version; /* likewise: it decides the file's format */
};

/* Durable when it returns. c is newer than what was saved before. */
enum status control_copy_save(struct control_copy *k, struct env *env, const char *dir, const struct catalog *c,
                              struct error *err);
void control_copy_close(struct control_copy *k);

/* Of a copy below cluster version 6: has this binary saved it, so that earlier releases refuse it for good? */
enum status control_copy_is_marked(struct env *env, const char *dir, bool *out, struct error *err);

#endif
