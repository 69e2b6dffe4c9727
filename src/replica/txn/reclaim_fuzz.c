/* reclaim_fuzz.c - arbitrary bytes as a roll call, a roster, and a slice of locks that are restored.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/txn/txn_reclaim.h"
#include "replica/txn/lock_table.h"
#include "replica/txn/roster.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void restore(struct lock_table *table, struct lock_owner *owner, struct bytes locks, bool are_ranges)
{
    struct packed_series series = {0};
    for (struct reader in = reader_of(locks); packed_series_get(&series, &in);)
        lock_restore(table, owner, &series.lock, are_ranges);
    packed_series_deinit(&series);
}

static void restore_slice(const struct reclaim_slice *slice)
{
    struct lock_table table;
    struct lock_owner owner;
    struct packed_series series = {0};
    size_t budget = 0;
    lock_table_init(&table, 1);
    table.claims_max = 2;
    table.packed_budget = &budget;
    lock_owner_join(&table, &owner, 1);
    restore(&table, &owner, slice->ranges, true);
    restore(&table, &owner, slice->keys, false);
    for (struct reader in = reader_of(slice->keys); packed_series_get(&series, &in);)
        ASSERT(lock_key_is_claimed(&table, series.lock.key) &&
               lock_key_is_claimed(&table, packed_lock_last(&series.lock)));
    packed_series_deinit(&series);
    lock_release_since(&table, &owner, 1, UINT64_MAX);
    lock_owner_leave(&table, &owner);
    lock_table_deinit(&table);
    ASSERT(budget == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct roll_call call, again;
    struct reclaim_slice slice;
    struct roster roster = {0};
    if (roll_call_get(input, &call)) {
        struct buf out = {0};
        roll_call_put(&call, &out);
        bool good = roll_call_get(buf_view(&out), &again);
        ASSERT(good && again.id == call.id && again.heard_ns == call.heard_ns && point_equal(&again.hi, &call.hi));
        buf_deinit(&out);
    }
    roster_set(&roster, 100, input);
    roster_allows(&roster, size >= 8 ? get_u64(data) : 1, BYTES_LIT(""), BYTES_LIT(""), 99);
    roster_deinit(&roster);
    buf_put_bytes(&roster.parts, input);
    roster_allows(&roster, 1, BYTES_LIT("a"), BYTES_LIT("b"), 99);
    roster_deinit(&roster);
    restore_slice(reclaim_slice_get(reader_of(input), &slice) ? &slice : &(struct reclaim_slice){.keys = input});
    return 0;
}
