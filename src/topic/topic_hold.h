/* topic_hold.h - keeps compaction behind a reader that must see every record, such as a continuous view.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a hold names the row of an internal table in which the reader keeps its next offsets: a varint for each partition in
 *            order, where missing ones are 0. So reading on costs no write here, and the hold ends when that row or its table goes.
 *            Retention ignores holds.
 * Threading: the session's fiber.
 * Errors:    as in data/data.h. */
#ifndef CAIRN_TOPIC_TOPIC_HOLD_H
#define CAIRN_TOPIC_TOPIC_HOLD_H

#include "topic/topic_log.h"

/* In a transaction after which the row exists. Its key must never be used again once it has gone. Does nothing if the hold exists. */
enum status topic_hold_add(struct data_session *s, const struct topic *topic, uint32_t table, struct bytes key,
                           struct error *err);

/* Outside a transaction. Lowers *offset to the lowest that a reader of the partition still needs, and deletes holds that have ended. */
enum status topic_hold_lowest(const struct topic_log *log, int64_t *offset, struct error *err);

#endif
