/* node_time.c - the time of a node, which snapshots ask for instead of asking each of its partitions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/txn/node_time.h"

#include <stdatomic.h>

#include "base/status.h"

static hlc_t raise_to(_Atomic hlc_t *time, hlc_t ts)
{
    hlc_t known = atomic_load(time);
    while (known < ts && !atomic_compare_exchange_weak(time, &known, ts)) continue;
    return MAX(known, ts);
}

void node_time_note_logged(struct node_time *time, hlc_t ts) { raise_to(&time->logged, ts); }

hlc_t node_time_raise(struct node_time *time, hlc_t ts)
{
    hlc_t logged = atomic_load(&time->logged);
    return raise_to(&time->floor, MAX(ts, logged));
}

hlc_t node_time_floor(const struct node_time *time) { return atomic_load(&time->floor); }

bool node_time_is_whole(const struct node_time *time) { return atomic_load(&time->shards_loading) == 0; }

void node_time_note_guarded(struct node_time *time, uint32_t table, hlc_t ts)
{
    raise_to(&time->guarded[table % NODE_GUARDED_SLOTS], ts);
}

hlc_t node_time_guarded(const struct node_time *time, uint32_t table)
{
    return atomic_load(&time->guarded[table % NODE_GUARDED_SLOTS]);
}

/* life u64 | round varint | time u64 | guarded_table u32 | guarded_at varint | epoch varint | last_node varint | whole u8
 *
 * From cluster version 3. The reply echoes the asker's life and round. A question raises the receiver to its time, and
 * has 0 in the last three fields. `guarded_at`, unless 0, is when the guarded keys of that table were changed. `whole`
 * says that the node has read all its logs. */
void time_message_put(const struct time_message *m, struct buf *out)
{
    buf_put_u64(out, m->life);
    buf_put_varint(out, m->round);
    buf_put_u64(out, m->time);
    buf_put_u32(out, m->guarded_table);
    buf_put_varint(out, m->guarded_at);
    buf_put_varint(out, m->epoch);
    buf_put_varint(out, m->last_node);
    buf_put_u8(out, m->whole);
}

bool time_message_get(struct bytes body, struct time_message *out)
{
    struct reader in = reader_of(body);
    out->life = reader_u64(&in);
    out->round = reader_varint(&in);
    out->time = reader_u64(&in);
    out->guarded_table = reader_u32(&in);
    out->guarded_at = reader_varint(&in);
    out->epoch = reader_varint(&in);
    out->last_node = reader_varint(&in);
    out->whole = reader_u8(&in) != 0;
    return reader_done(&in);
}
