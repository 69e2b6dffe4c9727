/* topic_internal.h - the rows of a topic's partitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A key is 'l', the topic's id (8), the partition (4), a kind, and a number (8), all big-endian. The kinds sort so that the
 * newest batch, the head and the producers lie together, and an append is usually a commit in one Raft group. */
#ifndef CAIRN_TOPIC_TOPIC_INTERNAL_H
#define CAIRN_TOPIC_TOPIC_INTERNAL_H

#include "data/sweeper.h"
#include "topic/topic_log.h"
#include "topic/transaction_row.h"

enum {
    TOPIC_FORMAT = 1,    /* the first byte of every value, but for this: */
    ATTACHED_FORMAT = 2, /* of a batch whose records are an attachment */
    PACKED_FORMAT = 3    /* of a row that stands for many batches */
};

enum log_row_kind {
    LOG_BATCH = 'b', /* by the last offset that it had when it was appended */
    LOG_PACK = 'c',  /* no row, but the name of a pack's attachment */
    LOG_HEAD = 'h',
    LOG_OPEN = 'o',     /* a transaction, by its producer's id */
    LOG_PRODUCER = 'p', /* by its id */
    LOG_HOLD = 'r',     /* see topic_hold.c */
    LOG_PACKED = 's',   /* struct packed_state */
    LOG_ABORTED = 'x'   /* a transaction, by its marker's offset */
};

enum { LOG_KEY_BYTES = 22, LOG_KEY_TOPIC_BYTES = 9, LOG_KEY_KIND_AT = 13 };

struct log_key {
    uint8_t bytes[LOG_KEY_BYTES];
};

struct bytes log_key_of(struct log_key *key, const struct topic_log *log, enum log_row_kind kind, int64_t number);
enum status topic_corrupt(struct error *err);
/* ST_UNAVAILABLE on a node that is starting, so that its clients try again. */
enum status topic_require_catalog(struct data_session *s, struct error *err);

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

/* The newest rows of a range, one by one. It ends at the first error, which its user may set too. */
struct row_scan {
    struct data_session *session;
    struct data_cursor *cursor;
    const struct data_row *row;
    size_t left; /* of its page, with that row */
    enum status status;
};

static inline struct row_scan row_scan_open(struct data_session *s, uint32_t table, struct data_range range)
{
    return (struct row_scan){s, data_scan(s, table, range, DATA_LATEST, 0)};
}

static inline bool row_scan_next(struct row_scan *scan, struct error *err)
{
    if (scan->status == ST_OK) scan->status = data_yield(scan->session, err);
    if (scan->status != ST_OK) return false;
    if (scan->left != 0 && --scan->left != 0) scan->row++;
    else scan->status = data_next(scan->cursor, &scan->row, &scan->left, err);
    return scan->status == ST_OK && scan->left != 0;
}

static inline enum status row_scan_close(struct row_scan *scan)
{
    data_cursor_close(scan->cursor);
    return scan->status;
}

/* ---- producers' transactions. The functions on a log run in a transaction ---- */

enum transaction_ending { ENDING_COMMIT, ENDING_ABORT, ENDING_FENCE /* an abort that ends the epoch too */ };

/* Lets the producer append. */
enum status log_open_transaction(const struct topic_log *log, struct bytes id, struct producer_epoch producer,
                                 uint64_t deadline_ms, struct error *err);
/* Sets the outcome of a transactional batch. With APPEND_DONE, the caller must append it and write the head. */
enum status log_admit_batch(const struct topic_log *log, struct topic_head *head, struct topic_append *append,
                            struct error *err);
enum status log_end_transaction(const struct topic_log *log, int64_t producer_id, enum transaction_ending ending,
                                struct error *err);
enum status log_append_marker(const struct topic_log *log, struct topic_head *head, struct producer_epoch producer,
                              bool commits, struct error *err);
/* Batches of earlier epochs get APPEND_OLD_EPOCH from now on. */
enum status log_fence_producer(const struct topic_log *log, struct producer_epoch producer, struct error *err);
/* The marker of an abort may go only after the batches that it has aborted. */
enum status log_delete_batch(const struct topic_log *log, const struct stored_batch *stored, struct error *err);

enum status transactions_abort_overdue(struct data_session *s, uint32_t table, uint64_t now_ms, struct error *err);
enum status transactions_forget_idle(struct data_session *s, uint32_t table, uint64_t now_ms, struct error *err);
enum status transactions_abort_all(struct data_session *s, uint32_t table, struct error *err);

/* ---- attached.c ---- */

/* Before the transaction. Afterwards a batch has an upload only if that has succeeded. */
void log_await_uploads(struct topic_append *const *appends, size_t count);
enum status log_adopt_uploads(const struct topic_log *log, struct topic_append *const *appends, size_t count,
                              struct error *err);
/* The batch then borrows from `space`. ST_NOT_FOUND: there is no such attachment. */
enum status log_load_records(const struct topic_log *log, struct stored_batch *stored, struct buf *space,
                             struct error *err);
/* In the transaction after which no batch that log_scan would give is attached; or with LOG_PACK, packed. */
enum status log_release_attached(const struct topic_log *log, enum log_row_kind kind, int64_t from, int64_t to,
                                 struct error *err);
/* For rows that nothing has led to since a time. ST_NOT_READY: they may still be read. */
enum status topics_free_attached(const struct sweep *sweep, struct data_range keys, hlc_t since, struct error *err);
enum status topics_free_released(struct sweep *sweep, struct error *err);

/* ---- pack.c ---- */

struct log_pack {
    int64_t end, first_offset;
    uint64_t first_ms, last_ms; /* when its first and its last batch were appended */
    int64_t max_time_so_far_ms;
    uint64_t bytes; /* of its batches, as the head counts them */
    hlc_t first_version, last_version;
};
void log_encode_pack(const struct log_pack *pack, struct buf *out);
bool log_decode_pack(const struct data_row *row, struct log_pack *out); /* false also for the row of a batch */
void log_pack_put(struct buf *content, const struct stored_batch *stored);
bool log_pack_next(struct reader *content,
                   struct stored_batch *out); /* false at the end, or once the reader has failed */

/* All zeros for a partition without packs. */
struct packed_state {
    int64_t end; /* of the last pack */
    uint64_t bytes;
    bool is_cold; /* false: all packs are back on the nodes, or on their way */
};
enum status log_read_packed(const struct topic_log *logs, size_t count, struct packed_state *out, struct error *err);
enum status log_put_packed(const struct topic_log *log, const struct packed_state *state, struct error *err);
enum status log_refuse_packs(const struct topic_log *log, struct error *err); /* ST_INVALID, for compaction */
/* Its row, and those of the transactions that its markers have aborted. */
enum status log_delete_pack(const struct topic_log *log, const struct log_pack *pack, struct error *err);

/* As the arguments of topic_log_read. */
struct pack_read {
    int64_t offset, end;
    bool (*each)(void *ctx, const struct stored_batch *stored);
    void *ctx;
    bool reads_ahead;
    bool goes_on; /* result: `each` has not returned false */
};
/* ST_NOT_FOUND: there is no such attachment. */
enum status log_read_pack(const struct topic_log *log, const struct log_pack *pack, struct pack_read *read,
                          struct error *err);

/* ---- packing.c ---- */

bool log_may_need_packing(const struct topic *topic, const struct topic_head *head, const struct packed_state *state);
enum status log_pack_once(const struct topic_log *log, uint64_t now_ms, bool *out_has_more, struct error *err);

/* ---- compact.c ---- */

bool log_may_need_compaction(const struct topic *topic, const struct topic_head *head, uint64_t now_ms);
enum status log_compact_once(const struct topic_log *log, uint64_t now_ms, struct error *err);

#endif
