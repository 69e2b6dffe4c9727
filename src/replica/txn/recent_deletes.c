/* recent_deletes.c - when keys were last deleted on a store, as far as a small table can remember.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/txn/recent_deletes.h"

#include "base/hash.h"
#include "base/mem.h"
#include "base/status.h"

#define BUCKETS 8192u

struct recent_delete {
    uint64_t hash;
    hlc_t ts;
    hlc_t others_ts; /* the last deletion of any key that this bucket has forgotten */
};

void recent_deletes_deinit(struct recent_deletes *d) { mem_free(d->buckets); }

void recent_deletes_note(struct recent_deletes *d, struct bytes row, hlc_t ts)
{
    uint64_t hash = hash64(row, 0);
    if (d->buckets == NULL) d->buckets = mem_zalloc(BUCKETS * sizeof *d->buckets);
    struct recent_delete *bucket = &d->buckets[hash % BUCKETS];
    if (bucket->hash != hash) *bucket = (struct recent_delete){hash, 0, MAX(bucket->others_ts, bucket->ts)};
    bucket->ts = MAX(bucket->ts, ts);
}

void recent_deletes_unknown(struct recent_deletes *d, hlc_t ts) { d->unknown_up_to = MAX(d->unknown_up_to, ts); }

hlc_t recent_deletes_bound(const struct recent_deletes *d, struct bytes row)
{
    if (d->buckets == NULL) return d->unknown_up_to;
    uint64_t hash = hash64(row, 0);
    const struct recent_delete *bucket = &d->buckets[hash % BUCKETS];
    return MAX(d->unknown_up_to, MAX(bucket->others_ts, bucket->hash == hash ? bucket->ts : 0));
}
