/* deadlock.h - who takes part in a deadlock, and who is its victim.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_TXN_DEADLOCK_H
#define CAIRN_DATA_TXN_DEADLOCK_H

#include "data/data.h"

enum deadlock_role { DEADLOCK_VICTIM, DEADLOCK_SURVIVOR };

/* Only right after txn_begin. It holds against all but one in a million ordinary transactions. Does not block. */
void txn_set_deadlock_role(struct data_session *s, enum deadlock_role role);

/* The two sessions serve one client, so while either waits for a lock, the other's locks stay. Call this before `s` begins a
 * transaction. Does not block. */
void data_share_client(struct data_session *s, struct data_session *first);

#endif
