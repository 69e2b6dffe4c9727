/* range_clone.h - copies a large internal table by having each replica clone the rows that its own store has.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the rows pass through neither the network nor the log, and mostly share their bytes on the disk with the originals
 *             (docs/internals/branches.md). Partitions that are small, or not on the stores of their source, are copied as in range_copy.h.
 * Threading:  a fiber. */
#ifndef CAIRN_DATA_BULK_RANGE_CLONE_H
#define CAIRN_DATA_BULK_RANGE_CLONE_H

#include "data/bulk/range_copy.h"

bool data_may_clone(struct data *d, uint32_t table); /* all its replicas have to be up */
/* Whether the table is large enough. Its copy should then be created with TABLE_EXTRA_BESIDE. `reader` is in a
 * transaction at the moment. */
enum status data_is_worth_cloning(struct data_session *reader, uint32_t table, bool *out, struct error *err);

struct range_clone {
    struct range_copy copy;
    /* The keys of copy.range that its filter lets pass, as in struct txn_clone. None of them may be erased while the moment can be read. */
    struct bytes ranges;
    struct data_session *reader;
    bool has_failed; /* set with an error that data_copy_rows might not have met */
};

/* As data_copy_rows. After an error the new table must be dropped: some of its replicas may be unable to apply their logs. */
enum status data_clone_rows(struct data_session *s, struct range_clone *clone, struct data_session *caller,
                            struct error *err);

#endif
