/* key_reads.h - a transaction reads Redis's keys at its snapshot, although their table may keep no past.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a key that has not changed since the snapshot needs no history. If it has, and the table keeps none, the read fails.
 *             The commit validates what was read at SERIALIZABLE, and at every level the keys that were both read and written.
 *             The reads do not see deferred writes (deferred.h).
 * Threading:  the session's fiber, in an open transaction.
 * Errors:     as in data/data.h. ST_TOO_OLD: the table no longer has what was there at the snapshot. */
#ifndef CAIRN_DATA_TXN_KEY_READS_H
#define CAIRN_DATA_TXN_KEY_READS_H

#include "data/data.h"

enum { KEY_LISTINGS_MAX = 10000 }; /* of one transaction, with different patterns */

struct key_op {
    uint32_t table;
    struct bytes key;
    uint16_t opcode; /* of an op that reads only this key */
    struct bytes body;
};
/* Appends the op's result (model/result.h). A READ COMMITTED statement that has no snapshot takes none: its first key is read as it
 * is now, and later ones as of that moment. */
enum status txn_read_key(struct data_session *s, const struct key_op *op, struct buf *out_result, struct error *err);

/* As data_each_key, at the snapshot, which must have been taken. It gives every key that existed then. It may also give newer
 * ones, so read each with data_get. */
enum status txn_list_keys(struct data_session *s, uint32_t table, struct bytes pattern,
                          void (*each)(void *ctx, struct bytes key), void *ctx, struct error *err);

/* Call it before deferring a write of the key. If the transaction has read the key, it then commits only if that is unchanged. */
enum status txn_will_write_key(struct data_session *s, uint32_t table, struct bytes key, struct error *err);

#endif
