/* txn_time.h - TXN_OP_TIME for a snapshot that asks only some partitions (data/txn/regional.c). From cluster version 3.
 * SPDX-License-Identifier: Apache-2.0
 *
 * It concerns the prepared records that write, and whose commit may have been decided. Without `above` it does not wait, and the
 * rest of its answer is the txn_address of each one's decider. With `above` it waits for those that were prepared by then. */
#ifndef CAIRN_MODEL_TXN_TIME_H
#define CAIRN_MODEL_TXN_TIME_H

enum { TXN_FLAG_NAMES_DECIDERS = 1 << 28 }; /* beside enum txn_flags */

#endif
