/* produce.c - see produce.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A topic is a target whose one note is its definition, so a transaction reads that once. Its partitions are further targets, named
 * by the topic, a zero, its id and their number. Their notes are records: struct noted_record, and the bytes. */
#include "topic/produce.h"

#include "base/mutation.h"
#include "data/clock.h"
#include "data/txn/deferred.h"
#include "topic/topic_internal.h"

enum { FILLED_BATCH_BYTES = 256 << 10, RECORD_OVERHEAD_BYTES = 24, LENGTH_BYTES_MAX = 4, NULL_SIZE = -1 };

struct used_topic {
    struct topic topic;
    size_t batch_bytes_max;
    uint32_t keyless_partition;
    bool is_new; /* the transaction itself has created it, so a COMMIT would not find its heads */
};

struct noted_record {
    const struct used_topic *used;
    uint32_t partition;
    int32_t key_size, value_size; /* the headers are the rest */
};

/* MurmurHash2 with the seed of Kafka's Java producer, which so puts a key into the same partition. */
uint32_t topic_partition_of_key(struct bytes key, uint32_t partition_count)
{
    const uint32_t multiplier = 0x5bd1e995;
    uint32_t hash = 0x9747b28cu ^ (uint32_t)key.n, tail = 0;
    struct reader in = reader_of(key);
    while (reader_left(&in) >= 4) {
        uint32_t word = reader_u32(&in) * multiplier;
        hash = hash * multiplier ^ (word ^ word >> 24) * multiplier;
    }
    for (unsigned shift = 0; reader_left(&in) != 0; shift += 8) tail |= (uint32_t)reader_u8(&in) << shift;
    if (key.n % 4 != 0) hash = (hash ^ tail) * multiplier;
    hash = (hash ^ hash >> 13) * multiplier;
    return ((hash ^ hash >> 15) & INT32_MAX) % partition_count;
}

/* ---- at the commit ---- */

static bool is_partition(const struct deferred_target *target)
{
    return memchr(target->name.p, 0, target->name.n) != NULL;
}

static const struct noted_record *noted(const struct deferred_write *write) { return (const void *)write->note; }

static struct topic_log log_of(struct data_session *s, const struct deferred_target *target)
{
    return (struct topic_log){s, &noted(target->first)->used->topic, noted(target->first)->partition};
}

static struct bytes take_field(struct reader *in, int32_t size)
{
    return size == NULL_SIZE ? (struct bytes){0} : reader_bytes(in, (size_t)size);
}

/* Makes a batch of the records from *next on, and moves that past them. The batch lies in `records`. */
static struct record_batch fill_batch(struct data_session *s, const struct deferred_write **next, struct buf *records)
{
    int64_t now_ms = (int64_t)data_wall_ms(data_of(s));
    size_t bytes_max = MIN(noted(*next)->used->batch_bytes_max, (size_t)FILLED_BATCH_BYTES);
    struct record_batch batch = {
        .first_time_ms = now_ms, .max_time_ms = now_ms, .producer_id = -1, .producer_epoch = -1, .first_sequence = -1};
    buf_clear(records);
    for (; *next != NULL; *next = (*next)->next_of_target) {
        struct reader in = reader_of(bytes_of((*next)->note, (*next)->size));
        struct topic_record record = {.offset = batch.count, .time_ms = now_ms};
        reader_bytes(&in, sizeof(struct noted_record));
        if (batch.count != 0 && BATCH_HEADER_BYTES + records->n + RECORD_OVERHEAD_BYTES + reader_left(&in) > bytes_max)
            break;
        record.key = take_field(&in, noted(*next)->key_size);
        record.value = take_field(&in, noted(*next)->value_size);
        record.headers = reader_bytes(&in, reader_left(&in));
        topic_record_encode(&record, &batch, records);
        batch.count++;
    }
    batch.records = buf_view(records);
    return batch;
}

static bool append_by_commit(struct data_session *s, const struct deferred_writes *writes)
{
    struct buf records = {0};
    bool fits = !MUTATION("records_committed_apart");
    for (size_t i = 0; fits && i < writes->target_count; i++) {
        const struct deferred_write *next = writes->targets[i]->first;
        if (!is_partition(writes->targets[i])) continue;
        struct topic_log log = log_of(s, writes->targets[i]);
        struct record_batch batch = fill_batch(s, &next, &records);
        fits = next == NULL && !noted(writes->targets[i]->first)->used->is_new && log_append_by_commit(&log, &batch);
    }
    buf_deinit(&records);
    return fits;
}

static enum status append_batch(struct topic_log log, struct topic_append *append, struct error *err)
{
    if (!MUTATION("records_committed_apart")) return topic_log_append_within(&log, &append, 1, err);
    log.session = data_session_fork(log.session);
    enum status st = topic_log_append(&log, &append, 1, err);
    data_session_close(log.session);
    return st;
}

static enum status append_under_locks(struct data_session *s, struct deferred_writes *writes, struct error *err)
{
    struct buf records = {0};
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < writes->target_count; i++) {
        if (!is_partition(writes->targets[i])) continue;
        struct topic_log log = log_of(s, writes->targets[i]);
        for (const struct deferred_write *next = writes->targets[i]->first; st == ST_OK && next != NULL;)
            st = append_batch(log, &(struct topic_append){fill_batch(s, &next, &records)}, err);
        if (st == ST_NOT_FOUND)
            st = error_set(err, ST_INVALID, "topic \"%s\" was deleted before the commit", log.topic->name);
    }
    buf_deinit(&records);
    return st;
}

static uint32_t locate_head(const struct deferred_target *target, struct buf *out_key)
{
    if (!is_partition(target)) return 0;
    struct topic_log log = log_of(NULL, target);
    struct log_key key;
    buf_put_bytes(out_key, log_key_of(&key, &log, LOG_HEAD, 0));
    return log.topic->table;
}

static const struct deferred_type deferred_records = {DEFERRED_RECORDS, append_by_commit, append_under_locks, NULL,
                                                      locate_head};

/* ---- noting a record ---- */

/* The definition is read outside the transaction, which a change of the topic's settings is not to fail. */
static enum status note_topic(struct data_session *s, struct data_session *outside, struct bytes name,
                              struct arena_budget *budget, struct error *err)
{
    struct used_topic used;
    enum status st = topic_open_shared(outside, name, MAY_WRITE, &used.topic, err);
    used.is_new = st == ST_NOT_FOUND;
    if (used.is_new) st = topic_open(s, name, MAY_WRITE, &used.topic, err);
    if (st != ST_OK) return st;
    if (topic_setting_number(&used.topic.settings, TOPIC_MIN_INSYNC_REPLICAS) > 1 &&
        topic_replica_count(data_of(s), used.topic.table) == 1)
        return error_set(err, ST_UNAVAILABLE, "topic \"%s\" has fewer replicas than min.insync.replicas",
                         used.topic.name);
    used.batch_bytes_max = topic_batch_bytes_max(&used.topic.settings);
    used.keyless_partition = (uint32_t)(env_random_u64(env_loop_env(data_loop(data_of(s)))) %
                                        used.topic.partition_count);
    return txn_defer(s, &deferred_records, name, bytes_of(&used, sizeof used), budget, err);
}

static enum status check_record(const struct used_topic *used, const struct produced_record *produced,
                                struct error *err)
{
    const struct topic *topic = &used->topic;
    const struct topic_record *record = &produced->record;
    size_t bytes = BATCH_HEADER_BYTES + RECORD_OVERHEAD_BYTES + record->key.n + record->value.n;
    for (size_t i = 0; i < 2 * produced->header_count; i++) bytes += LENGTH_BYTES_MAX + produced->headers[i].n;
    if (produced->has_partition && (uint32_t)produced->partition >= topic->partition_count)
        return error_set(err, ST_INVALID, "topic \"%s\" has no partition %d", topic->name, (int)produced->partition);
    if (record->key.p == NULL && topic_setting_has(&topic->settings, TOPIC_CLEANUP_POLICY, "compact"))
        return error_set(err, ST_INVALID, "topic \"%s\" is compacted, so a record needs a key", topic->name);
    if (bytes <= used->batch_bytes_max) return ST_OK;
    return error_set(err, ST_TOO_LARGE, "a record of %zu bytes exceeds max.message.bytes of topic \"%s\", which is %zu",
                     bytes, topic->name, used->batch_bytes_max);
}

static int32_t size_of(struct bytes field) { return field.p != NULL ? (int32_t)field.n : NULL_SIZE; }

enum status topic_produce(struct data_session *s, struct data_session *outside, const struct produced_record *produced,
                          struct arena_budget *budget, struct error *err)
{
    const struct topic_record *record = &produced->record;
    enum status st = topic_authorize(s, produced->topic, MAY_WRITE, err);
    if (st == ST_OK && txn_deferred_target(s, DEFERRED_RECORDS, produced->topic) == NULL)
        st = note_topic(s, outside, produced->topic, budget, err);
    if (st != ST_OK) return st;
    const struct used_topic *used =
        (const void *)txn_deferred_target(s, DEFERRED_RECORDS, produced->topic)->first->note;
    st = check_record(used, produced, err);
    if (st != ST_OK) return st;
    struct noted_record front = {used, used->keyless_partition, size_of(record->key), size_of(record->value)};
    if (produced->has_partition) front.partition = (uint32_t)produced->partition;
    else if (record->key.p != NULL) front.partition = topic_partition_of_key(record->key, used->topic.partition_count);
    struct buf target = {0}, note = {0};
    buf_put(&target, used->topic.name, produced->topic.n + 1);
    buf_put_be64(&target, used->topic.id);
    buf_put_be32(&target, front.partition);
    buf_put(&note, &front, sizeof front);
    buf_put_bytes(&note, record->key);
    buf_put_bytes(&note, record->value);
    for (size_t i = 0; i < produced->header_count; i++)
        topic_record_put_header(produced->headers[2 * i], produced->headers[2 * i + 1], &note);
    st = txn_defer(s, &deferred_records, buf_view(&target), buf_view(&note), budget, err);
    buf_deinit(&target);
    buf_deinit(&note);
    return st;
}
