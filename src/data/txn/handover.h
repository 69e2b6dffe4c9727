/* handover.h - lets several sessions, on any nodes, do the work of one transaction.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   each helper reads at the transaction's snapshot, and collects writes in a transaction of its own that it never
 *            commits. It hands them over, and the owner repeats them. So there is one commit, and it is an ordinary one.
 * Threading: the session's fiber. */
#ifndef CAIRN_DATA_TXN_HANDOVER_H
#define CAIRN_DATA_TXN_HANDOVER_H

#include "data/data.h"

/* For a helper: replaces the snapshot of its open transaction. The owner has asked txn_share_range. Does not block. */
void txn_adopt_snapshot(struct data_session *s, hlc_t snapshot);

/* Encodes the transaction's puts and deletes, and passes them on in batches of about batch_bytes. `take` must not use the session.
 * Any status of it but ST_OK ends the call, and is returned. */
enum status txn_hand_over(struct data_session *s, size_t batch_bytes,
                          enum status (*take)(void *ctx, struct bytes batch), void *ctx, struct error *err);
enum status txn_take_over(struct data_session *s, struct bytes batch, struct error *err);

/* For the owner, whose helpers may read the range: the commit is ST_CONFLICT if it has changed since the snapshot. */
enum status txn_validate_range(struct data_session *s, uint32_t table, struct data_range range, struct error *err);

#endif
