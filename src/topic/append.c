/* append.c - appends batches to a partition, each once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An idempotent producer numbers its records, and has at most five batches under way. Its row remembers that many, and is written
 * by the commit that appends them. So a batch that comes again, through any node, gets its first answer.
 *
 *   producer   format u8 | written_ms u64 | epoch u16 | each batch, oldest first: first sequence u32 | count u32 |
 *              first offset u64 | append time u64 */
#include "base/mutation.h"
#include "data/clock.h"
#include "data/txn/deferred.h"
#include "topic/topic_internal.h"

enum { REMEMBERED_BATCHES = 5, PRODUCER_KEPT_MS = 24 * 3600 * 1000, FORGOTTEN_AT_ONCE = 500, RANDOM_ID_BITS = 20 };

struct remembered_batch {
    uint32_t first_sequence, count;
    int64_t first_offset, append_time_ms;
};
_Static_assert(sizeof(struct remembered_batch) == 24, "it is stored as it is");

struct producer {
    int64_t id;          /* negative: none has been read */
    uint64_t written_ms; /* 0: nothing is known of it */
    int16_t epoch;
    size_t count;
    struct remembered_batch batches[REMEMBERED_BATCHES];
};

/* Ids rise. Their low bits are random, so that a restored cluster does not give out again an id that is still in use. */
enum status topic_new_producer(struct data_session *s, int64_t *out_id, struct error *err)
{
    const uint8_t key = TOPIC_ROW_LAST_PRODUCER;
    uint32_t table;
    int64_t number;
    enum status st = data_authorize(s, (struct access_object){ON_CLUSTER}, 0, err);
    if (st == ST_OK) st = topic_table(s, true, &table, err);
    if (st == ST_OK) st = data_sequence(s, table, bytes_of(&key, 1), 1, &number, err);
    if (st != ST_OK) return st;
    uint64_t random = env_random_u64(env_loop_env(data_loop(data_of(s))));
    *out_id = (int64_t)((uint64_t)number << RANDOM_ID_BITS | random >> (64 - RANDOM_ID_BITS));
    return ST_OK;
}

static bool decode_producer(struct bytes value, struct producer *out)
{
    struct reader in = reader_of(value);
    uint8_t format = reader_u8(&in);
    out->written_ms = reader_u64(&in);
    out->epoch = (int16_t)reader_u16(&in);
    for (out->count = 0; reader_left(&in) != 0 && out->count < REMEMBERED_BATCHES; out->count++)
        reader_take(&in, &out->batches[out->count], sizeof *out->batches);
    return format == TOPIC_FORMAT && reader_done(&in);
}

static enum status read_producer(const struct topic_log *log, int64_t id, struct producer *out, struct error *err)
{
    struct log_key space;
    struct bytes key = log_key_of(&space, log, LOG_PRODUCER, id);
    struct data_value value;
    *out = (struct producer){.id = id};
    enum status st = data_get(log->session, log->topic->table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &value, err);
    return st != ST_OK || !value.found || decode_producer(value.value, out) ? st : topic_corrupt(err);
}

static enum status put_producer(const struct topic_log *log, const struct producer *producer, uint64_t now_ms,
                                struct error *err)
{
    struct log_key key;
    struct buf value = {0};
    buf_put_u8(&value, TOPIC_FORMAT);
    buf_put_u64(&value, now_ms);
    buf_put_u16(&value, (uint16_t)producer->epoch);
    buf_put(&value, producer->batches, producer->count * sizeof *producer->batches);
    enum status st = data_put(log->session, log->topic->table, log_key_of(&key, log, LOG_PRODUCER, producer->id),
                              buf_view(&value), err);
    buf_deinit(&value);
    return st;
}

static enum status remember(const struct topic_log *log, struct producer *producer, const struct topic_append *append,
                            uint64_t now_ms, struct error *err)
{
    const struct record_batch *batch = &append->batch;
    if (producer->epoch != batch->producer_epoch) producer->count = 0;
    if (producer->count == REMEMBERED_BATCHES)
        memmove(producer->batches, producer->batches + 1, --producer->count * sizeof *producer->batches);
    producer->epoch = batch->producer_epoch;
    producer->written_ms = now_ms;
    producer->batches[producer->count++] = (struct remembered_batch){
        (uint32_t)batch->first_sequence, (uint32_t)batch->count, append->first_offset, append->append_time_ms};
    return put_producer(log, producer, now_ms, err);
}

enum status log_fence_producer(const struct topic_log *log, struct producer_epoch producer, struct error *err)
{
    return put_producer(log, &(struct producer){producer.id, .epoch = producer.epoch},
                        data_wall_ms(data_of(log->session)), err);
}

/* Returns false, with the answer, if the batch is not to be appended. An unknown producer begins with 0, or its second batch
 * could overtake a first that has failed; but one that may have been forgotten goes on anywhere. */
static bool is_next(const struct topic_head *head, const struct producer *producer, struct topic_append *append)
{
    const struct record_batch *batch = &append->batch;
    append->outcome = APPEND_OUT_OF_ORDER;
    if (producer->written_ms == 0) return batch->first_sequence == 0 || producer->id <= head->forgotten_producer;
    if (batch->producer_epoch < producer->epoch) append->outcome = APPEND_OLD_EPOCH;
    if (batch->producer_epoch != producer->epoch || producer->count == 0)
        return batch->producer_epoch >= producer->epoch && batch->first_sequence == 0;
    for (const struct remembered_batch *old = producer->batches; old < producer->batches + producer->count; old++) {
        if (old->first_sequence != (uint32_t)batch->first_sequence || old->count != (uint32_t)batch->count) continue;
        append->outcome = APPEND_DONE;
        append->first_offset = old->first_offset;
        append->append_time_ms = old->append_time_ms;
        return MUTATION("retried_batch_appended_twice");
    }
    const struct remembered_batch *last = &producer->batches[producer->count - 1];
    return (uint32_t)batch->first_sequence == ((last->first_sequence + last->count) & INT32_MAX);
}

static enum status add_batch(const struct topic_log *log, struct topic_head *head, struct topic_append *append,
                             struct error *err)
{
    struct stored_batch stored = {append->batch, .end = head->end + append->batch.count,
                                  .appended_ms = head->appended_ms};
    struct record_batch *batch = &stored.batch;
    batch->first_offset = head->end;
    batch->last_offset = stored.end - 1;
    batch->has_append_time = topic_setting_has(&log->topic->settings, TOPIC_TIMESTAMP_TYPE, "LogAppendTime");
    if (batch->has_append_time) batch->max_time_ms = (int64_t)head->appended_ms;
    stored.is_attached = append->is_attached = append->upload != NULL;
    append->outcome = APPEND_DONE;
    append->first_offset = head->end;
    append->append_time_ms = batch->has_append_time ? batch->max_time_ms : -1;
    if (head->compacted == head->end) head->dirty_ms = head->appended_ms;
    head->end = stored.end;
    if (!batch->is_marker) head->max_time_ms = MAX(head->max_time_ms, batch->max_time_ms);
    stored.max_time_so_far_ms = head->max_time_ms;
    head->bytes += BATCH_HEADER_BYTES + batch->records.n;
    head->appended_bytes += BATCH_HEADER_BYTES + batch->records.n;
    return log_put_batch(log, &stored, err);
}

enum status log_append_marker(const struct topic_log *log, struct topic_head *head, struct producer_epoch producer,
                              bool commits, struct error *err)
{
    head->appended_ms = MAX(head->appended_ms, data_wall_ms(data_of(log->session)));
    struct record_batch marker = {.first_time_ms = (int64_t)head->appended_ms,
                                  .max_time_ms = (int64_t)head->appended_ms,
                                  .producer_id = producer.id,
                                  .producer_epoch = producer.epoch,
                                  .first_sequence = -1,
                                  .count = 1,
                                  .is_transactional = true,
                                  .is_marker = true,
                                  .records = record_batch_marker(commits)};
    return add_batch(log, head, &(struct topic_append){marker}, err);
}

struct append_work {
    const struct topic_log *log;
    struct topic_append *const *appends;
    size_t count;
};

static enum status adopt_all(struct data_session *s, void *ctx, struct error *err)
{
    const struct append_work *work = ctx;
    return log_adopt_uploads(work->log, work->appends, work->count, err);
}

static enum status append_all(struct data_session *s, void *ctx, struct error *err)
{
    const struct append_work *work = ctx;
    struct producer producer = {.id = -1};
    struct topic_head head;
    enum status st = log_lock_head(work->log, &head, err);
    if (st != ST_OK) return st;
    int64_t old_end = head.end;
    head.appended_ms = MAX(head.appended_ms, data_wall_ms(data_of(s)));
    for (size_t i = 0; i < work->count && (st = data_yield(s, err)) == ST_OK; i++) {
        struct topic_append *append = work->appends[i];
        int64_t id = append->batch.producer_id;
        append->log_start = head.start;
        append->is_attached = false;
        if (id >= 0 && id != producer.id) st = read_producer(work->log, id, &producer, err);
        if (st == ST_OK && id >= 0 && !is_next(&head, &producer, append)) continue;
        if (st == ST_OK && append->batch.is_transactional) {
            st = log_admit_batch(work->log, &head, append, err);
            if (st == ST_OK && append->outcome != APPEND_DONE) continue;
        }
        if (st == ST_OK) st = add_batch(work->log, &head, append, err);
        if (st == ST_OK && id >= 0) st = remember(work->log, &producer, append, head.appended_ms, err);
        if (st != ST_OK) break;
    }
    if (st == ST_OK && !MUTATION("row_commits_before_its_bytes")) st = adopt_all(s, ctx, err);
    return st == ST_OK && head.end != old_end ? log_put_head(work->log, &head, err) : st;
}

enum status topic_log_append(const struct topic_log *log, struct topic_append *const *appends, size_t count,
                             struct error *err)
{
    struct append_work work = {log, appends, count};
    log_await_uploads(appends, count);
    enum status st = txn_run(log->session, TXN_READ_COMMITTED, append_all, &work, err);
    if (st == ST_OK && MUTATION("row_commits_before_its_bytes"))
        st = txn_run(log->session, TXN_READ_COMMITTED, adopt_all, &work, err);
    return st;
}

enum status topic_log_append_within(const struct topic_log *log, struct topic_append *const *appends, size_t count,
                                    struct error *err)
{
    ASSERT(txn_active(log->session));
    return append_all(log->session, &(struct append_work){log, appends, count}, err);
}

/* With LogAppendTime the batch's checksum covers a time that depends on the head. */
bool log_append_by_commit(const struct topic_log *log, const struct record_batch *batch)
{
    struct stored_batch stored = {*batch, .appended_ms = data_wall_ms(data_of(log->session)),
                                  .max_time_so_far_ms = batch->max_time_ms};
    struct log_key key;
    struct buf row = {0};
    ASSERT(batch->producer_id < 0 && batch->first_offset == 0);
    if (topic_setting_has(&log->topic->settings, TOPIC_TIMESTAMP_TYPE, "LogAppendTime")) return false;
    stored.batch.last_offset = batch->count - 1;
    log_encode_batch(&stored, &row);
    bool taken = txn_append(log->session, log->topic->table, log_key_of(&key, log, LOG_HEAD, 0), buf_view(&row));
    buf_deinit(&row);
    return taken;
}

/* ---- forgetting producers ---- */

struct forgetting {
    const struct topic_log *log;
    uint64_t now_ms;
    int64_t from, next;
};

static enum status forget_some(struct data_session *s, void *ctx, struct error *err)
{
    struct forgetting *work = ctx;
    struct topic_head head;
    struct log_key lo, hi;
    struct data_range range = {log_key_of(&lo, work->log, LOG_PRODUCER, work->from),
                               log_key_of(&hi, work->log, LOG_PRODUCER, -1)};
    enum status st = log_lock_head(work->log, &head, err);
    if (st != ST_OK) return st;
    struct data_cursor *cursor = data_scan(s, work->log->topic->table, range, DATA_LATEST, FORGOTTEN_AT_ONCE);
    const struct data_row *rows;
    size_t count;
    int64_t forgotten_before = head.forgotten_producer;
    work->next = -1;
    st = data_next(cursor, &rows, &count, err);
    for (size_t i = 0; st == ST_OK && i < count; i++) {
        struct producer producer;
        uint64_t id = get_be64(rows[i].key.p + LOG_KEY_BYTES - 8);
        work->next = (int64_t)(id + 1);
        if (!decode_producer(rows[i].value, &producer)) st = topic_corrupt(err);
        if (st != ST_OK || !has_passed(producer.written_ms, PRODUCER_KEPT_MS, work->now_ms)) continue;
        head.forgotten_producer = MAX(head.forgotten_producer, (int64_t)id);
        st = data_delete(s, work->log->topic->table, rows[i].key, err);
    }
    data_cursor_close(cursor);
    return st == ST_OK && head.forgotten_producer != forgotten_before ? log_put_head(work->log, &head, err) : st;
}

enum status log_forget_producers(const struct topic_log *log, uint64_t now_ms, int64_t *from, struct error *err)
{
    struct forgetting work = {log, now_ms, *from};
    enum status st = txn_run(log->session, TXN_READ_COMMITTED, forget_some, &work, err);
    if (st == ST_OK) *from = work.next;
    return st;
}
