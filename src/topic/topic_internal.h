/* topic_internal.h - the rows of a topic's partitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A key is 'l', the topic's id (8), the partition (4), a kind, and a number (8), all big-endian. The kinds sort so that the
 * newest batch, the head and the producers lie together, and an append is usually a commit in one Raft group. */
#ifndef CAIRN_TOPIC_TOPIC_INTERNAL_H
#define CAIRN_TOPIC_TOPIC_INTERNAL_H

#include "data/sweeper.h"
#include "topic/topic_log.h"

enum { TOPIC_FORMAT = 1 }; /* the first byte of every value */

enum log_row_kind {
    LOG_BATCH = 'b', /* by the last offset that it had when it was appended */
    LOG_HEAD = 'h',
    LOG_PRODUCER = 'p', /* by its id */
    LOG_HOLD = 'r'      /* see topic_hold.c */
};

enum { LOG_KEY_BYTES = 22, LOG_KEY_TOPIC_BYTES = 9 };

struct log_key {
    uint8_t bytes[LOG_KEY_BYTES];
};

struct bytes log_key_of(struct log_key *key, const struct topic_log *log, enum log_row_kind kind, int64_t number);
enum status topic_corrupt(struct error *err);

/* In a transaction. Whoever changes a row of a partition holds the lock on its head. */
enum status log_lock_head(const struct topic_log *log, struct topic_head *out, struct error *err);
enum status log_put_head(const struct topic_log *log, const struct topic_head *head, struct error *err);
enum status log_put_batch(const struct topic_log *log, const struct stored_batch *stored, struct error *err);

/* The batches that end at or after `from`, and before `to`. */
struct data_cursor *log_scan(const struct topic_log *log, int64_t from, int64_t to, size_t expected_rows);
void log_encode_batch(const struct stored_batch *stored, struct buf *out);
bool log_decode_batch(const struct data_row *row, struct stored_batch *out);

/* Leaves it to the transaction's COMMIT to append a batch that has no producer, as txn_append does. False if it can't. */
bool log_append_by_commit(const struct topic_log *log, const struct record_batch *batch);

/* Deletes some rows of producers that have been silent for long, from the id *from on. Leaves it negative at the end. */
enum status log_forget_producers(const struct topic_log *log, uint64_t now_ms, int64_t *from, struct error *err);

static inline bool has_passed(uint64_t since_ms, int64_t duration_ms, uint64_t now_ms)
{
    return now_ms >= since_ms && now_ms - since_ms >= (uint64_t)duration_ms;
}

/* ---- compact.c ---- */

bool log_may_need_compaction(const struct topic *topic, const struct topic_head *head, uint64_t now_ms);
enum status log_compact_once(const struct topic_log *log, uint64_t now_ms, struct error *err);

#endif
