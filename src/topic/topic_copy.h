/* topic_copy.h - what the branch of a project takes from its parent's table of topics.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber. `from` is the node's session in the parent, in a transaction at the branch's moment. `to` is one in the branch,
 *            in a transaction too.
 * Errors:    as in data/data.h. */
#ifndef CAIRN_TOPIC_TOPIC_COPY_H
#define CAIRN_TOPIC_TOPIC_COPY_H

#include "base/arena.h"
#include "data/data.h"

enum topic_parts { TOPICS_EMPTY, TOPICS_WITH_RECORDS, TOPICS_WITH_GROUPS /* and with records */ };

/* Appends a struct data_range for each run of keys that can be copied as it is. */
enum status topics_live_ranges(struct data_session *from, enum topic_parts parts, struct arena *arena, struct buf *out,
                               struct error *err);
/* For a copy with records, before its ranges, and while `to` has no transaction. If an attachment of the moment has gone, so has the
 * history of its row, and the copy of the ranges then fails. */
enum status topics_copy_attached(struct data_session *from, struct data_session *to, struct error *err);
/* For a copy with groups. They get no members, because a new consumer would have to wait until those time out. For
 * the same reason, it aborts the producers' open transactions in the copy, whose ranges must be there. */
enum status topics_copy_groups(struct data_session *from, struct data_session *to, struct error *err);
/* For a copy without records. Each partition begins where its source ends, so the positions of continuous views stay valid. */
enum status topics_copy_ends(struct data_session *from, struct data_session *to, struct error *err);

#endif
