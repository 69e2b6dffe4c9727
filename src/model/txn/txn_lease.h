/* txn_lease.h - the longer lease of locks that are held for hours.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_MODEL_TXN_LEASE_H
#define CAIRN_MODEL_TXN_LEASE_H

#include "model/txn/txn_op.h"

/* CONFIRM, with FEATURE_WOKEN_READERS: the leader keeps the owner's locks for TXN_LONG_LEASE_MS. The bit is otherwise RESOLVE's. */
enum { TXN_FLAG_LONG_LEASE = TXN_FLAG_KEEP_LOCKS };

#define TXN_LONG_LEASE_MS 4500u

#endif
