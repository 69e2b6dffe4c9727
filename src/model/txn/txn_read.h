/* txn_read.h - what the reads of keys (txn_read.c) and of ranges (txn_scan.c) share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_MODEL_TXN_TXN_READ_H
#define CAIRN_MODEL_TXN_TXN_READ_H

#include "model/txn/txn_internal.h"

/* Returns whether the head now lacks fields that the read does not name. */
bool txn_project(struct txn_run *run, struct kv_head *head);
/* Appends the key's value, lp. Only strings have one. */
enum status txn_put_string(struct txn_run *run, const struct kv_key *k);
/* Opens the key as it was at ts, and calls put with it. */
enum status txn_with_key_at(struct txn_run *run, struct bytes key, hlc_t ts,
                            enum status (*put)(struct txn_run *run, const struct kv_key *k));
/* The time of a read that names none. A transaction prepared after the read arrived was not acknowledged before the read began,
 * so it need not be waited for. It may commit below view->ts, though, so the read cannot claim that time. */
hlc_t txn_newest_time(const struct txn_run *run);
/* Waits until nothing can commit at or below ts any more among run->intents. */
enum status txn_wait_for(struct txn_run *run, hlc_t ts);
/* The same for a read that locks nothing, by txn_check_read. */
enum status txn_wait_to_read(struct txn_run *run, hlc_t ts);
/* After that: run->kv.view shows the writes of run->committed up to a time, for the rest of the op. UINT64_MAX: all. */
void txn_show_unwritten(struct txn_run *run, hlc_t ts);
/* The time at which to read: the op's own, or with TXN_FLAG_TAKES_SNAPSHOT the partition's. That is a snapshot of the table if no other
 * partition has keys of it, and if no transaction is prepared here, whose commit another table may have stamped later. */
hlc_t txn_time_to_read_at(struct txn_run *run, hlc_t named);

#endif
