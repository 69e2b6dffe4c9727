/* log_transactions.c - what one partition knows of producers' transactions: which are open, and which were aborted.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   open      format u8 | epoch u16 | first offset u64, or -1 | when that came u64 | deadline_ms u64 | transactional.id
 *   aborted   format u8 | producer u64 | first offset u64 | the stable offset once it had ended u64
 *
 * The row of an open transaction is what lets its producer append. It goes with the marker, under the head's lock, so no batch
 * follows its marker. It is created without that lock, as nobody else can write it before it exists.
 *
 * The row of an aborted transaction is deleted with its marker, and so after its batches. A reader therefore reads these rows first
 * and the batches afterwards: if it has missed a row, it can't meet that row's batches. */
#include "base/buf_array.h"
#include "base/mutation.h"
#include "data/clock.h"
#include "topic/topic_internal.h"
#include "topic/transaction.h"

enum { ABORTS_AT_ONCE = 256, SIMULATED_ABORTS_AT_ONCE = 2 };

struct open_row {
    int16_t epoch;
    struct open_transaction place;
    struct bytes id;
};

struct aborted_range {
    int64_t producer_id, first, marker;
};

static struct row_scan scan_from(const struct topic_log *log, enum log_row_kind kind, int64_t number)
{
    struct log_key lo, hi;
    struct data_range range = {log_key_of(&lo, log, kind, number), log_key_of(&hi, log, kind, -1)};
    return row_scan_open(log->session, log->topic->table, range);
}

/* ---- open transactions ---- */

static enum status put_open(const struct topic_log *log, int64_t producer_id, const struct open_row *row,
                            struct error *err)
{
    struct log_key key;
    struct buf value = {0};
    buf_put_u8(&value, TOPIC_FORMAT);
    buf_put_u16(&value, (uint16_t)row->epoch);
    buf_put_u64(&value, (uint64_t)row->place.first_offset);
    buf_put_u64(&value, row->place.appended_ms);
    buf_put_u64(&value, row->place.deadline_ms);
    buf_put_bytes(&value, row->id);
    enum status st = data_put(log->session, log->topic->table, log_key_of(&key, log, LOG_OPEN, producer_id),
                              buf_view(&value), err);
    buf_deinit(&value);
    return st;
}

static enum status decode_open(struct bytes value, struct open_row *out, struct error *err)
{
    struct reader in = reader_of(value);
    uint8_t format = reader_u8(&in);
    out->epoch = (int16_t)reader_u16(&in);
    out->place.first_offset = (int64_t)reader_u64(&in);
    out->place.appended_ms = reader_u64(&in);
    out->place.deadline_ms = reader_u64(&in);
    out->id = reader_bytes(&in, reader_left(&in));
    return format == TOPIC_FORMAT && !in.failed ? ST_OK : topic_corrupt(err);
}

/* The epoch is negative if there is no such row. */
static enum status read_open(const struct topic_log *log, int64_t producer_id, struct open_row *out, struct error *err)
{
    struct log_key space;
    struct bytes key = log_key_of(&space, log, LOG_OPEN, producer_id);
    struct data_value value;
    *out = (struct open_row){-1};
    enum status st = data_get(log->session, log->topic->table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &value, err);
    return st == ST_OK && value.found ? decode_open(value.value, out, err) : st;
}

static bool next_open(struct row_scan *scan, struct open_row *out, struct error *err)
{
    if (!row_scan_next(scan, err)) return false;
    scan->status = decode_open(scan->row->value, out, err);
    return scan->status == ST_OK;
}

enum status log_open_transaction(const struct topic_log *log, struct bytes id, struct producer_epoch producer,
                                 uint64_t deadline_ms, struct error *err)
{
    return put_open(log, producer.id, &(struct open_row){producer.epoch, {-1, 0, deadline_ms}, id}, err);
}

static void count_open(struct topic_head *head, struct open_transaction place)
{
    if (head->open_count++ == 0 || place.first_offset < head->oldest_open.first_offset) head->oldest_open = place;
    head->has_transactions = true;
}

enum status log_admit_batch(const struct topic_log *log, struct topic_head *head, struct topic_append *append,
                            struct error *err)
{
    const struct record_batch *batch = &append->batch;
    struct open_row row;
    enum status st = read_open(log, batch->producer_id, &row, err);
    append->outcome = batch->producer_epoch < row.epoch ? APPEND_OLD_EPOCH : APPEND_NO_TRANSACTION;
    if (st != ST_OK || row.epoch != batch->producer_epoch || !bytes_equal(row.id, append->transactional_id)) return st;
    append->outcome = APPEND_DONE;
    if (row.place.first_offset >= 0) return ST_OK;
    row.place.first_offset = head->end;
    row.place.appended_ms = head->appended_ms;
    count_open(head, row.place);
    return put_open(log, batch->producer_id, &row, err);
}

/* Rows that are newer than the head mean that a failover has taken its lock. */
static enum status disagrees_with_head(const struct topic_log *log, struct error *err)
{
    enum status st = txn_confirm_locks(log->session, err);
    return st != ST_OK ? st : topic_corrupt(err);
}

/* After the row of the one that began at this offset has been deleted. */
static enum status uncount_open(const struct topic_log *log, struct topic_head *head, int64_t first_offset,
                                struct error *err)
{
    if (head->open_count == 0) return disagrees_with_head(log, err);
    if (--head->open_count == 0 || head->oldest_open.first_offset != first_offset) return ST_OK;
    struct row_scan scan = scan_from(log, LOG_OPEN, 0);
    struct open_row row;
    head->open_count = 0;
    while (next_open(&scan, &row, err))
        if (row.place.first_offset >= head->end) scan.status = disagrees_with_head(log, err);
        else if (row.place.first_offset >= 0) count_open(head, row.place);
    return row_scan_close(&scan);
}

/* Its marker is the head's last batch. */
static enum status put_aborted(const struct topic_log *log, struct topic_head *head, int64_t producer_id,
                               int64_t first_offset, struct error *err)
{
    const int64_t numbers[] = {producer_id, first_offset, topic_stable_end(head)};
    uint8_t value[1 + sizeof numbers] = {TOPIC_FORMAT};
    struct log_key key;
    memcpy(value + 1, numbers, sizeof numbers);
    head->aborts_end = head->end;
    return data_put(log->session, log->topic->table, log_key_of(&key, log, LOG_ABORTED, head->end - 1),
                    bytes_of(value, sizeof value), err);
}

static enum status end_under_lock(const struct topic_log *log, struct topic_head *head, int64_t producer_id,
                                  const struct open_row *row, enum transaction_ending ending, struct error *err)
{
    struct producer_epoch producer = {producer_id, (int16_t)(row->epoch + (ending == ENDING_FENCE))};
    int64_t first_offset = row->place.first_offset;
    enum status st = ending == ENDING_FENCE ? log_fence_producer(log, producer, err) : ST_OK;
    if (st != ST_OK || first_offset < 0) return st;
    st = uncount_open(log, head, first_offset, err);
    if (st == ST_OK) st = log_append_marker(log, head, producer, ending == ENDING_COMMIT, err);
    if (MUTATION("abort_covers_earlier_commits")) first_offset = 0;
    if (st == ST_OK && ending != ENDING_COMMIT) st = put_aborted(log, head, producer_id, first_offset, err);
    return st == ST_OK ? log_put_head(log, head, err) : st;
}

enum status log_end_transaction(const struct topic_log *log, int64_t producer_id, enum transaction_ending ending,
                                struct error *err)
{
    struct topic_head head;
    struct open_row row = {-1};
    struct log_key key;
    enum status st = log_lock_head(log, &head, err);
    if (st == ST_OK) st = read_open(log, producer_id, &row, err);
    else if (st == ST_NOT_FOUND) st = ST_OK; /* the topic has been deleted */
    if (st == ST_OK)
        st = data_delete(log->session, log->topic->table, log_key_of(&key, log, LOG_OPEN, producer_id), err);
    /* The row is missing too if a failover has let another node end it. The commit then fails for its lost locks. */
    return st == ST_OK && row.epoch >= 0 ? end_under_lock(log, &head, producer_id, &row, ending, err) : st;
}

void topic_log_end_overdue(const struct topic_log *log, struct topic_head *head)
{
    struct data *d = data_of(log->session);
    if (head->open_count == 0 || data_wall_ms(d) < head->oldest_open.deadline_ms) return;
    struct row_scan scan = scan_from(log, LOG_OPEN, 0);
    struct topic_head newer;
    struct open_row row;
    struct error ignored;
    while (next_open(&scan, &row, &ignored))
        if (data_wall_ms(d) >= row.place.deadline_ms) scan.status = transaction_expire(d, row.id, &ignored);
    if (row_scan_close(&scan) == ST_OK && topic_log_head(log, &newer, &ignored) == ST_OK) *head = newer;
}

/* ---- aborted transactions ---- */

enum status log_delete_batch(const struct topic_log *log, const struct stored_batch *stored, struct error *err)
{
    struct log_key key;
    uint32_t table = log->topic->table;
    enum status st = data_delete(log->session, table, log_key_of(&key, log, LOG_BATCH, stored->end - 1), err);
    if (st != ST_OK || !record_batch_is_abort(&stored->batch)) return st;
    return data_delete(log->session, table, log_key_of(&key, log, LOG_ABORTED, stored->end - 1), err);
}

/* Finds all that overlap the offsets from `from` to *to, which it lowers if they are many. */
static enum status find_aborted(const struct topic_log *log, int64_t from, int64_t *to, struct buf *out,
                                struct error *err)
{
    bool is_simulated = env_loop_env(data_loop(data_of(log->session)))->simulated;
    struct row_scan scan = scan_from(log, LOG_ABORTED, from);
    for (int64_t stable = from; stable < *to && row_scan_next(&scan, err);) {
        struct reader in = reader_of(scan.row->value);
        struct aborted_range range = {.marker = (int64_t)get_be64(scan.row->key.p + scan.row->key.n - 8)};
        uint8_t format = reader_u8(&in);
        range.producer_id = (int64_t)reader_u64(&in);
        range.first = (int64_t)reader_u64(&in);
        stable = (int64_t)reader_u64(&in); /* those that ended later began at this offset or beyond it */
        if (format != TOPIC_FORMAT || !reader_done(&in)) scan.status = topic_corrupt(err);
        if (range.first < *to) buf_put(out, &range, sizeof range);
        if (BUF_COUNT(*out, struct aborted_range) >= (is_simulated ? SIMULATED_ABORTS_AT_ONCE : ABORTS_AT_ONCE))
            *to = MIN(*to, range.marker + 1);
        if (MUTATION("overlapping_abort_missed")) stable = range.marker + 1;
    }
    return row_scan_close(&scan);
}

struct stable_read {
    bool (*each)(void *ctx, const struct stored_batch *stored);
    void *ctx;
    struct buf ranges;
    bool has_stopped;
};

static bool judge_batch(void *ctx, const struct stored_batch *stored)
{
    struct stable_read *read = ctx;
    struct stored_batch judged = *stored;
    size_t count = stored->batch.is_transactional ? BUF_COUNT(read->ranges, struct aborted_range) : 0;
    for (size_t i = 0; i < count && judged.aborted_at == 0; i++) {
        const struct aborted_range *range = BUF_ITEMS(read->ranges, struct aborted_range) + i;
        if (range->producer_id == stored->batch.producer_id && range->first < stored->end &&
            stored->end <= range->marker + 1)
            judged.aborted_at = range->marker;
    }
    read->has_stopped = !read->each(read->ctx, &judged);
    return !read->has_stopped;
}

enum status topic_log_read_stable(const struct topic_log *log, int64_t offset, int64_t end, int64_t aborts_end,
                                  bool (*each)(void *ctx, const struct stored_batch *stored), void *ctx,
                                  struct error *err)
{
    struct stable_read read = {each, ctx};
    enum status st = ST_OK;
    while (st == ST_OK && offset < end && !read.has_stopped) {
        int64_t to = end;
        buf_clear(&read.ranges);
        if (offset < aborts_end) st = find_aborted(log, offset, &to, &read.ranges, err);
        ASSERT(offset < to);
        if (st == ST_OK) st = topic_log_read(log, offset, to, judge_batch, &read, err);
        offset = to;
    }
    buf_deinit(&read.ranges);
    return st;
}
