/* deadlock.h - lets a transaction choose its fate in a deadlock.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_TXN_DEADLOCK_H
#define CAIRN_DATA_TXN_DEADLOCK_H

#include "data/data.h"

enum deadlock_role { DEADLOCK_VICTIM, DEADLOCK_SURVIVOR };

/* Only right after txn_begin. It holds against all but one in a million ordinary transactions. Does not block. */
void txn_set_deadlock_role(struct data_session *s, enum deadlock_role role);

#endif
