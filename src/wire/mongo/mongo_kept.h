/* mongo_kept.h - counts cursors and transactions for their project, and for the connection that has opened them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   they outlive commands and connections, so data/kept_memory.h decides whether there is room for them.
 * Threading: the shard that has the cursor or the transaction. */
#ifndef CAIRN_WIRE_MONGO_MONGO_KEPT_H
#define CAIRN_WIRE_MONGO_MONGO_KEPT_H

#include "wire/mongo/mongo_internal.h"

/* Zeroed, it counts nothing. */
struct mongo_kept {
    struct mongo_keeper *keeper;
    size_t bytes;
};

/* It has so many bytes from now on. If there is no room for that, the command fails, and the count stays as it was. */
bool mongo_keep(struct mongo_command *command, struct mongo_kept *kept, size_t bytes);
void mongo_kept_shrink(struct mongo_kept *kept, size_t bytes); /* to some, if it has any */
void mongo_kept_release(struct mongo_kept *kept);
bool mongo_should_spill(const struct mongo_command *command, size_t bytes); /* a result that a cursor may keep */

#endif
