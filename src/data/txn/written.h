/* written.h - which keys of a range may differ between the transaction's snapshot and a copy that the caller keeps.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   asks the leaders, which list the keys in their memory (replica/txn/recent_writes.h). Unlike versions.h it needs no
 *            hold and costs writers nothing on disk, but a restart or many writes make the list begin anew.
 * Threading: a fiber.
 * Errors:    as in data.h. */
#ifndef CAIRN_DATA_TXN_WRITTEN_H
#define CAIRN_DATA_TXN_WRITTEN_H

#include "data/data.h"

struct data_written {
    uint32_t table; /* an ordered one */
    struct data_range
        watched;             /* the leaders list its keys from the first call on. Callers must agree on these ranges */
    struct data_range range; /* a part of it */
    hlc_t copy_ts;           /* as of which the caller has that part; 0: it is about to make a copy at the snapshot */
    /* Not NULL: a few writes of the transaction's own do not make the range private. Their keys are appended here, each lp. */
    struct buf *out_own_keys;
};

enum written_outcome {
    WRITTEN_LISTED,  /* all other keys are at the snapshot as in the copy; or a new copy can be kept up */
    WRITTEN_UNKNOWN, /* the list does not reach back that far, or is too long */
    /* The transaction sees something else than the range at a snapshot: it has written there, reads at a weak level, or has
     * doubts about its snapshot. */
    WRITTEN_PRIVATE,
};

/* Takes the snapshot if there is none. Appends keys, each lp; they come in no order, some twice, and others may come too.
 * Unless the outcome is WRITTEN_PRIVATE, a SERIALIZABLE transaction counts as having read the range. */
enum status data_written(struct data_session *s, const struct data_written *request, struct buf *out_keys,
                         enum written_outcome *out, struct error *err);
/* As txn_share_range, for the range without a few keys that the transaction has written; see data_written.out_own_keys. */
enum status txn_share_unwritten(struct data_session *s, uint32_t table, struct data_range range,
                                struct buf *out_own_keys, bool *out_shared, struct error *err);
/* Has the leaders list the keys of the range from now on, so that the lists reach back to the session's next snapshot. It may fail
 * without a word. */
void data_watch_writes(struct data_session *s, uint32_t table, struct data_range watched);

#endif
