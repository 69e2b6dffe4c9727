/* txn_ending.h - how a leader knows that a transaction's client may already have heard of its end.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A commit is answered before its RESOLVEs and RELEASEs arrive. So a leader takes a transaction to be *ending* from its PREPARE on, or
 * from the CONFIRM that is all of its commit. A request that would not wait for a lock does wait for such a holder's outcome. */
#ifndef CAIRN_MODEL_TXN_ENDING_H
#define CAIRN_MODEL_TXN_ENDING_H

#include "model/txn/txn_op.h"

/* CONFIRM, from cluster version 7: a RELEASE follows. The bit is otherwise that of LOCK. */
enum { TXN_FLAG_ENDS = TXN_FLAG_INSTANT };

#endif
