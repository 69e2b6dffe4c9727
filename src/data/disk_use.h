/* disk_use.h - a node's answer to the question what its projects and tables use there. job/sizes.c asks all nodes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   nothing is measured until somebody asks. A responder can't wait, so it gives the last figures, starts a measuring if
 *            they are old, and says so. The asker then asks again.
 * Answer:    varints: the node | whether it is measuring | for each account: 1 + the project, connections, spilled bytes | 0
 *            | for each table that has bytes there: 1 + catalog_table.rows, bytes, bytes of history | 0
 * Threading: a shard's loop. Only shard 0 answers. */
#ifndef CAIRN_DATA_DISK_USE_H
#define CAIRN_DATA_DISK_USE_H

#include "data/data.h"

/* Work that clients ask for, and that may take only a part of a node's time however often they do. Any thread. */
struct measuring {
    _Atomic bool is_under_way;
    _Atomic uint64_t began_ns, rests_until_ns;
};
bool measuring_begin(struct measuring *m, uint64_t now_ns); /* true: the caller has to do it, and then to end it */
void measuring_end(struct measuring *m, uint64_t now_ns);
struct measuring *measuring_of_projects(struct data *d); /* the node's */

struct table_disk_use {
    uint32_t rows;
    uint64_t bytes, history_bytes;
};
void disk_use_note(struct data *d, struct buf *tables); /* takes these, after account_host.measure_disks */

/* A question has one u32: whether it is the first, and so may start a measuring. */
void disk_use_respond(struct data *d, bool may_start, struct buf *answer);

#endif
