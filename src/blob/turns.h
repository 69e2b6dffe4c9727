/* turns.h - two ways for fibers to wait for one another: a fair limit on how many do something, and a child task.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the fibers of one shard. */
#ifndef CAIRN_BLOB_TURNS_H
#define CAIRN_BLOB_TURNS_H

#include "data/data.h"

struct turns {
    size_t free;
    struct list waiting;
};

void turns_init(struct turns *t, size_t count);
void turns_take(struct turns *t); /* waits, first come first served */
void turns_give(struct turns *t);

/* Work in a fiber of its own. Whoever starts it must wait for it. */
struct child {
    void (*run)(struct child *child);
    struct fiber *waiter;
    bool running;
};

void child_start(struct data *data, struct child *child, void (*run)(struct child *child));
void child_wait(struct child *child); /* returns at once if it is not running */

#endif
