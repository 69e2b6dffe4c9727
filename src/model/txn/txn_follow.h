/* txn_follow.h - a READ or SCAN of an index that also returns the rows which its entries name.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    saves the round trip for those rows. It is only an offer: the partition leaves out whichever row it does not have at
 *             hand as of the read's time.
 * Body:       with TXN_FLAG_FOLLOWS, a txn_follow stands after the header (txn_tuples.h). A SCAN then has one range.
 * Answer:     with VERDICT_OK the usual rest is followed by the rows, each a key lp, a version varint and a value lp, in the order
 *             of the entries; and then by the length of those rows as a u32.
 * Threading:  pure. */
#ifndef CAIRN_MODEL_TXN_FOLLOW_H
#define CAIRN_MODEL_TXN_FOLLOW_H

#include "base/bytes.h"

/* A row's key is the prefix and then its entry's value. */
struct txn_follow {
    struct bytes prefix;
    bool is_framed;      /* … or rather the lp with which that value begins */
    struct bytes fields; /* of the rows, as in struct txn_read_options. It is no part of this encoding */
};

static inline void txn_follow_put(const struct txn_follow *follow, struct buf *out)
{
    buf_put_lp(out, follow->prefix);
    buf_put_u8(out, follow->is_framed);
}

static inline struct txn_follow txn_follow_get(struct reader *in)
{
    struct bytes prefix = reader_lp(in);
    return (struct txn_follow){prefix, reader_u8(in) != 0};
}

#endif
