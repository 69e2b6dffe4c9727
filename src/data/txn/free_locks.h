/* free_locks.h - locks the first of some keys that nobody else holds, in one round trip however many are held.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber, in an open transaction.
 * Errors:    as in data.h. */
#ifndef CAIRN_DATA_TXN_FREE_LOCKS_H
#define CAIRN_DATA_TXN_FREE_LOCKS_H

#include "data/data.h"

struct data_choice {
    size_t wanted; /* at most so many keys come back that are not skipped */
    /* At READ COMMITTED, a key that was written since the snapshot may be skipped too. Its writer held the lock after the snapshot was
     * taken, so this is what a faster caller would have got. Set it only if the caller's client can't tell how fast it was. */
    bool skips_changed;
    size_t examined; /* set by the call: how many of the first keys it has answered, at least one */
};

/* As data_get with a lock and DATA_SKIP_LOCKED, of keys that exist in the statement's snapshot and are in the order in which they are
 * wanted. At READ COMMITTED a key that has been deleted may come back as skipped. */
enum status data_get_first_free(struct data_session *s, uint32_t table, const struct bytes *keys, size_t count,
                                enum data_lock lock, unsigned flags, struct data_choice *choice, struct data_value *out,
                                struct error *err);

/* Only about time: takes DATA_KEY_SHARE on the keys in one request, in their order, as far as it need not wait. A data_get of such a key
 * with that lock, DATA_LATEST and DATA_KEYS_ONLY then sends nothing. At most DATA_SHARED_AHEAD_MAX keys. */
#define DATA_SHARED_AHEAD_MAX 16u
enum status data_share_ahead(struct data_session *s, uint32_t table, const struct bytes *keys, size_t count,
                             struct error *err);

#endif
