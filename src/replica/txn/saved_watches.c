/* saved_watches.c - encodes and checks saved watches.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   the file  for each replica: its id u64 | its state lp | its watches lp
 *   a watch   lo lp | hi lp | floor, asked_ts and down_from, each u64 | the count of its keys, a varint |
 *             for each key: its time above the one before, a varint | the key lp */
#include "replica/txn/saved_watches.h"

void saved_replica_put(const struct saved_replica *replica, struct buf *out)
{
    buf_put_u64(out, replica->replica_id);
    buf_put_lp(out, replica->state);
    buf_put_lp(out, replica->watches);
}

void saved_watch_put(const struct saved_watch *watch, struct buf *out)
{
    buf_put_lp(out, watch->lo);
    buf_put_lp(out, watch->hi);
    buf_put_u64(out, watch->floor);
    buf_put_u64(out, watch->asked_ts);
    buf_put_u64(out, watch->down_from);
    buf_put_varint(out, watch->key_count);
}

void saved_key_put(struct saved_key key, hlc_t previous_ts, struct buf *out)
{
    buf_put_varint(out, key.ts - previous_ts);
    buf_put_lp(out, key.key);
}

bool saved_key_get(struct reader *in, hlc_t previous_ts, struct saved_key *out)
{
    struct saved_key key = {previous_ts + reader_varint(in)};
    key.key = reader_lp(in);
    if (in->failed || key.ts < previous_ts) return false;
    *out = key;
    return true;
}

bool saved_watch_get(struct reader *in, struct saved_watch *out)
{
    struct saved_watch watch = {reader_lp(in)};
    watch.hi = reader_lp(in);
    watch.floor = reader_u64(in);
    watch.asked_ts = reader_u64(in);
    watch.down_from = reader_u64(in);
    watch.key_count = reader_varint(in);
    if (in->failed || (watch.hi.n != 0 && bytes_compare(watch.lo, watch.hi) >= 0)) return false;
    *out = watch;
    return true;
}

static bool are_well_formed(struct bytes watches)
{
    struct saved_watch watch = {0};
    for (struct reader in = reader_of(watches); reader_left(&in) != 0;) {
        struct bytes previous_hi = watch.hi;
        struct saved_key key = {0};
        if (!saved_watch_get(&in, &watch) || bytes_compare(watch.lo, previous_hi) < 0) return false;
        for (uint64_t i = 0; i < watch.key_count; i++)
            if (!saved_key_get(&in, key.ts, &key)) return false;
        if (watch.hi.n == 0) return reader_done(&in); /* nothing lies above a range without an end */
    }
    return true;
}

bool saved_replica_get(struct reader *in, struct saved_replica *out)
{
    struct saved_replica replica = {reader_u64(in)};
    replica.state = reader_lp(in);
    replica.watches = reader_lp(in);
    if (in->failed || replica.replica_id == 0 || !are_well_formed(replica.watches)) return false;
    *out = replica;
    return true;
}
