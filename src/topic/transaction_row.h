/* transaction_row.h - the stored state of a transactional.id.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: what is decoded borrows from its bytes.
 * Threading: pure. */
#ifndef CAIRN_TOPIC_TRANSACTION_ROW_H
#define CAIRN_TOPIC_TRANSACTION_ROW_H

#include "topic/topic.h"

/* These numbers are stored. An end is one commit, so there is no state between open and ended. */
enum transaction_state { TRANSACTION_EMPTY, TRANSACTION_OPEN, TRANSACTION_COMMITTED, TRANSACTION_ABORTED };
enum { ANY_CONNECTION, NO_CONNECTION /* in the rows of 0.4.0 */, FIRST_CONNECTION };

struct producer_epoch {
    int64_t id; /* negative: none */
    int16_t epoch;
};

struct transaction_row {
    enum transaction_state state;
    struct producer_epoch producer;
    struct producer_epoch previous; /* what the same client had before, and may still believe it has */
    uint32_t timeout_ms;
    uint64_t since_ms;                           /* when it got this state */
    uint64_t end_connection, offsets_connection; /* on which such requests count; see transaction.c */
    struct bytes parts;                          /* of an open one, in the order of transaction_part_compare */
};

enum { PART_IS_GROUP = -1 };

/* A partition that a transaction may write to, or a group whose offsets it may commit. */
struct transaction_part {
    struct bytes name;
    uint64_t topic_id;
    int32_t partition; /* or PART_IS_GROUP */
};

void transaction_row_encode(const struct transaction_row *row, struct buf *out);
bool transaction_row_decode(struct bytes value, struct transaction_row *out);

void transaction_part_put(const struct transaction_part *part, struct buf *out);
bool transaction_part_next(struct reader *parts, struct transaction_part *out);
/* For qsort. It is the order in which SQL's commits lock: groups, and then the heads of topics by name. */
int transaction_part_compare(const void *left, const void *right);

#endif
