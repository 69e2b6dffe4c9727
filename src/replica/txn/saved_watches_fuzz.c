/* saved_watches_fuzz.c - arbitrary bytes as saved watches. An accepted replica keeps the invariants, and survives a round trip.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/txn/saved_watches.h"

#include "base/status.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void encode_again(struct bytes watches, struct buf *out)
{
    struct saved_watch watch, previous = {0};
    bool is_first = true;
    for (struct reader in = reader_of(watches); !reader_done(&in); previous = watch, is_first = false) {
        ASSERT(saved_watch_get(&in, &watch));
        ASSERT(watch.hi.n == 0 || bytes_compare(watch.lo, watch.hi) < 0);
        ASSERT(is_first || (previous.hi.n != 0 && bytes_compare(previous.hi, watch.lo) <= 0));
        saved_watch_put(&watch, out);
        struct saved_key key = {0};
        for (uint64_t i = 0; i < watch.key_count; i++) {
            hlc_t previous_ts = key.ts;
            ASSERT(saved_key_get(&in, previous_ts, &key) && key.ts >= previous_ts);
            saved_key_put(key, previous_ts, out);
        }
    }
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct saved_replica replica, again;
    for (struct reader in = reader_of(bytes_of(data, size)); saved_replica_get(&in, &replica);) {
        struct buf watches = {0}, file = {0}, watches_again = {0};
        encode_again(replica.watches, &watches);
        replica.watches = buf_view(&watches);
        saved_replica_put(&replica, &file);
        struct reader back = reader_of(buf_view(&file));
        ASSERT(saved_replica_get(&back, &again) && reader_done(&back));
        ASSERT(again.replica_id == replica.replica_id && bytes_equal(again.state, replica.state));
        encode_again(again.watches, &watches_again);
        ASSERT(bytes_equal(buf_view(&watches), buf_view(&watches_again)));
        buf_deinit(&watches);
        buf_deinit(&file);
        buf_deinit(&watches_again);
    }
    return 0;
}
