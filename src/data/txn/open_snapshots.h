/* open_snapshots.h - whose snapshots keep history. heartbeat.c implements it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's shard. Nothing blocks. */
#ifndef CAIRN_DATA_TXN_OPEN_SNAPSHOTS_H
#define CAIRN_DATA_TXN_OPEN_SNAPSHOTS_H

#include "data/data.h"

/* The client's statement will read no more. At READ COMMITTED, a transaction that has neither written nor locked then keeps only the
 * history that its cursors need, however long it is idle. */
void txn_end_reading(struct data_session *s);

/* Names the session's client, as pg_stat_activity does. */
void data_set_process_id(struct data_session *s, uint32_t process_id);

struct open_snapshot {
    uint32_t table;
    uint32_t process_id; /* 0: it is no client's, but that of a query's worker or of the node's own work */
    hlc_t ts;
};
/* For each transaction of the project on this shard, the oldest snapshot that it pins. */
void open_snapshots_each(struct data *d, void (*each)(void *ctx, const struct open_snapshot *snapshot), void *ctx);

#endif
