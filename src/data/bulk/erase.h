/* erase.h - frees keys that nothing refers to any more, such as the rows of a dropped table.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    many keys go by range deletions, which write no history and so wait until no snapshot can need them. Few keys are
 *             deleted at once, by transactions.
 * Threading:  calls block the session's fiber, and are not made in a transaction. */
#ifndef CAIRN_DATA_BULK_ERASE_H
#define CAIRN_DATA_BULK_ERASE_H

#include "data/data.h"

struct retired_keys {
    uint32_t table; /* an internal one */
    struct data_range range;
    struct bytes suffix; /* only the keys of the range that end with this */
    hlc_t since;         /* no snapshot from this time on leads to them, and none of them is written later */
};

/* As `since`, for the keys of a load that has failed. No snapshot has ever led to them, so no retention keeps them. */
#define NEVER_PUBLISHED ((hlc_t)1)

/* ST_NOT_READY: a reader, a backup, a restore or the table's retention still needs some; call again in a while, which
 * costs no request while a hold needs them. Any number of callers may erase the same keys. */
enum status data_erase(struct data_session *s, const struct retired_keys *keys, struct error *err);
/* ST_NOT_READY, in the same cases, as long as the range may be read at a time before `since`. It erases nothing. The range should have
 * few keys, and none of them may end with 32 bytes of 0xff. */
enum status data_check_past_is_gone(struct data_session *s, uint32_t table, struct data_range range, hlc_t since,
                                    struct error *err);
/* The same for all of a table, whatever its size. */
enum status data_check_unpinned(struct data_session *s, uint32_t table, hlc_t since, struct error *err);

#endif
