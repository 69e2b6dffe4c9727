/* topic_log.h - one partition of a topic: batches of records with dense offsets.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   appends and reads. The caller has opened the topic, which checks the grants.
 * Threading: the session's fiber, outside a transaction or in one at a past time. Any number of nodes may use one partition at once.
 * Errors:    as in data/data.h. ST_NOT_FOUND: the topic has been deleted, or has no such partition. */
#ifndef CAIRN_TOPIC_TOPIC_LOG_H
#define CAIRN_TOPIC_TOPIC_LOG_H

#include "topic/record_batch.h"
#include "topic/topic.h"

struct attachment_upload;
struct gate_partition;
struct wakeup;

struct topic_log {
    struct data_session *session;
    const struct topic *topic;
    uint32_t partition;
    /* Optional, for reads. If it returns false, a large batch of that size comes without its bytes, which saves fetching them. */
    bool (*needs_records)(void *ctx, size_t encoded_bytes);
    void *needs_ctx;
    bool spares_cold; /* no pack is fetched ahead, and topic_log_peek takes one for a single batch */
};

/* A producer's transaction that has records in the partition, and no marker yet. */
struct open_transaction {
    int64_t first_offset;
    uint64_t appended_ms, deadline_ms; /* when that record came; when the transaction times out */
};

struct topic_head {
    bool exists;
    int64_t start, end;                   /* the lowest offset that may be read, and the next to be given */
    int64_t max_time_ms;                  /* of all records that were ever appended, or -1 */
    uint64_t appended_ms, appended_bytes; /* when the last batch came; the size of all that ever came */
    uint64_t bytes;                       /* of the batches that are stored */

    int64_t forgotten_producer; /* the highest id of those that have been forgotten; 0: none */

    /* For retention. */
    int64_t trimmed;                  /* no batch ends below this offset */
    uint64_t oldest_ms, oldest_bytes; /* of the first batch; 0: it has to be looked at */

    /* For compaction. */
    int64_t compacted;        /* below this offset each key occurs once */
    uint64_t compacted_bytes; /* appended_bytes, less the size of the batches beyond that offset */
    uint64_t dirty_ms;        /* no batch beyond that offset came earlier */
    uint64_t tombstones_ms;   /* the earliest kept_ms of a batch; 0: none */

    /* For Kafka's transactions. All are zero until one writes here. */
    bool has_transactions;
    uint64_t open_count;
    struct open_transaction oldest_open; /* if there is any */
    int64_t aborts_end;                  /* nothing has been aborted from this offset on */

    hlc_t version; /* of its row, when that was read */
};

/* Kafka's last stable offset: each record below it is either committed or aborted. */
static inline int64_t topic_stable_end(const struct topic_head *head)
{
    return head->open_count != 0 ? MAX(head->start, head->oldest_open.first_offset) : head->end;
}

struct stored_batch {
    struct record_batch batch;
    struct bytes encoded;       /* the same, for a consumer */
    int64_t end;                /* of the offsets that it had when it was appended */
    uint64_t appended_ms;       /* never below that of an earlier batch */
    uint64_t kept_ms;           /* when compaction first kept a tombstone of it; 0: it has not */
    int64_t max_time_so_far_ms; /* of this batch and all earlier ones */
    int64_t aborted_at; /* only from topic_log_read_stable: the offset of the marker that has aborted it, or 0 */
    bool is_attached;   /* its records are not in its row. Until they are loaded, they and `encoded` have only a size */
    hlc_t version;      /* of its row */
};

/* Whether an application is to see its records. */
static inline bool stored_batch_counts(const struct stored_batch *stored)
{
    return !stored->batch.is_marker && stored->aborted_at == 0;
}

/* Reads several heads at once. All logs have the same session. */
enum status topic_log_heads(const struct topic_log *logs, size_t count, struct topic_head *out, struct error *err);
enum status topic_log_head(const struct topic_log *log, struct topic_head *out, struct error *err);

/* The part of the head's bytes that lies in the cold store, or is on its way there. */
enum status topic_log_cold_bytes(const struct topic_log *log, uint64_t *out, struct error *err);

/* Makes the wake-up due when the head of that version changes. Does not block. */
void topic_log_await(const struct topic_log *log, hlc_t head_version, struct wakeup *wakeup);

/* The Raft group that takes the appends, or NULL. Does not block; borrowed until the fiber does. */
const struct gate_partition *topic_log_place(const struct topic_log *log);

/* An id for an idempotent producer. Any user may get one. */
enum status topic_new_producer(struct data_session *s, int64_t *out_id, struct error *err);

enum append_outcome {
    APPEND_DONE, /* now, or when the producer sent it before */
    APPEND_OUT_OF_ORDER,
    APPEND_OLD_EPOCH,
    APPEND_NO_TRANSACTION /* the partition is no part of an open transaction of this producer */
};

struct topic_append {
    struct record_batch batch;     /* from record_batch_check */
    struct bytes transactional_id; /* of a transactional batch; the caller has checked the grant on it */
    enum append_outcome outcome;
    int64_t first_offset, log_start;
    int64_t append_time_ms;           /* -1 unless the topic stamps its records */
    struct attachment_upload *upload; /* see attached.h */
    bool is_attached;                 /* the transaction has adopted that */
};

/* Appends the batches in order, in one commit. The results count only with ST_OK. */
enum status topic_log_append(const struct topic_log *log, struct topic_append *const *appends, size_t count,
                             struct error *err);
/* The same as a part of the session's open transaction. */
enum status topic_log_append_within(const struct topic_log *log, struct topic_append *const *appends, size_t count,
                                    struct error *err);

/* When the first batch that topic_log_read would give was appended, and where it ends. If there is none: UINT64_MAX, and `end`. */
enum status topic_log_peek(const struct topic_log *log, int64_t offset, int64_t end, uint64_t *out_appended_ms,
                           int64_t *out_end, struct error *err);

/* Gives the batches that have records from `offset` on, and before `end`, which is that of a head, until `each` returns false.
 * The first may begin earlier. `each` may block. ST_TOO_OLD: the next records have been deleted meanwhile. */
enum status topic_log_read(const struct topic_log *log, int64_t offset, int64_t end,
                           bool (*each)(void *ctx, const struct stored_batch *stored), void *ctx, struct error *err);
/* The same up to a head's stable end at most, with that head's aborts_end. It says which batches were aborted. */
enum status topic_log_read_stable(const struct topic_log *log, int64_t offset, int64_t end, int64_t aborts_end,
                                  bool (*each)(void *ctx, const struct stored_batch *stored), void *ctx,
                                  struct error *err);
/* Outside a transaction. If a producer's transaction holds the stable end back beyond its time-out, tries to abort it, and reads
 * the head again. So readers do not depend on the sweeper. */
void topic_log_end_overdue(const struct topic_log *log, struct topic_head *head);
/* Lowers *end, which is that of a newer head, to what it was at a time. It needs no history, but is right only if the partition
 * has never been compacted. */
enum status topic_log_end_at(const struct topic_log *log, hlc_t time, int64_t start, int64_t *end, struct error *err);
/* Records that others append no longer fail the session's SERIALIZABLE transaction for what it has read so far. */
void topic_forget_reads(struct data_session *s, const struct topic *topic);
/* record_cursor_open, on a worker if there is something to decompress. */
enum status topic_log_open_batch(const struct topic_log *log, const struct record_batch *batch,
                                 struct record_cursor *cursor, struct error *err);

/* Finds the first record whose time is not below *time_ms, and gives its time and offset; both are -1 if there is none. */
enum status topic_log_find_time(const struct topic_log *log, int64_t *time_ms, int64_t *out_offset, struct error *err);
/* The same for the first record that has the highest time. */
enum status topic_log_find_highest_time(const struct topic_log *log, int64_t *out_time_ms, int64_t *out_offset,
                                        struct error *err);
/* Raises the start to *offset, or for -1 to the end, and gives the start. ST_INVALID: the offset is beyond the end. */
enum status topic_log_delete_before(const struct topic_log *log, int64_t *offset, struct error *err);

#endif
