/* topic_sink.c - appends changes to a Kafka topic, each as a record whose value is a JSON object.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The key chooses the partition, or without one the row does. So a row's going follows its coming in the same partition.
 * An upsert is the row alone, and the going of a row is then a tombstone: a record without a value. */
#include "base/mutation.h"
#include "scalar/func/types/json_build.h"
#include "scalar/value/jsonb.h"
#include "sql/catalog/txn/branch_names.h"
#include "sql/continuous/readers/topic_reader.h"
#include "sql/continuous/sinks/sink_internal.h"
#include "topic/produce.h"

enum { TAKEN_BYTES_MAX = 1 << 20, WRITTEN_BATCH_BYTES = 256 << 10, RECORD_OVERHEAD_BYTES = 24 };

struct partition_batches {
    struct buf records; /* of the batch that is being filled */
    int32_t record_count;
    struct topic_append **full;
    size_t full_count;
};

struct topic_sink {
    const struct relation *view;
    struct topic topic;
    int key_column; /* or -1 */
    int64_t now_ms;
    size_t batch_bytes_max; /* what the topic allows */
    struct partition_batches *partitions;
    struct arena arena, scratch;
    struct sql_context context; /* in scratch */
    struct buf key, value;
};

static bool check_keys(const struct topic *topic, const struct relation *view, struct sql_error *err)
{
    return view->continuous.sinks.key_number != 0 || view->continuous.rules.upsert_key_count != 0 ||
           !topic_setting_has(&topic->settings, TOPIC_CLEANUP_POLICY, "compact") ||
           sql_fail(err, "55000", "topic \"%s\" is compacted, so the view needs the option topic_key", topic->name);
}

bool topic_sink_prepare(struct sql_txn *txn, const struct relation *view, struct sql_error *err)
{
    struct bytes name = bytes_str(view->continuous.sinks.topic);
    struct topic topic;
    if (!branch_resolve(&txn->runtime, BRANCH_TOPIC, BRANCH_WRITES, &name, err)) return false;
    enum status st = topic_open(txn->side, name, MAY_WRITE, &topic, &txn->data_error);
    if (st == ST_NOT_FOUND) {
        topic = (struct topic){.partition_count = 1};
        st = topic_create(txn->side, name, &topic, &txn->data_error);
    }
    return st == ST_EXISTS || (topic_status_ok(&txn->runtime, st, err) && check_keys(&topic, view, err));
}

static void end_batch(struct topic_sink *sink, struct partition_batches *partition)
{
    if (partition->record_count == 0) return;
    struct topic_append *append = ARENA_NEW(&sink->arena, struct topic_append);
    append->batch = (struct record_batch){.first_time_ms = sink->now_ms,
                                          .max_time_ms = sink->now_ms,
                                          .producer_id = -1,
                                          .producer_epoch = -1,
                                          .first_sequence = -1,
                                          .count = partition->record_count,
                                          .records = bytes_in_arena(&sink->arena, buf_view(&partition->records))};
    partition->full = arena_grow(&sink->arena, (void *)partition->full, partition->full_count, sizeof(void *));
    partition->full[partition->full_count++] = append;
    partition->record_count = 0;
    buf_clear(&partition->records);
}

static bool make_key(struct topic_sink *sink, struct value value, struct bytes *out)
{
    uint32_t type = sink->view->columns[sink->key_column].type;
    buf_clear(&sink->key);
    if (!value.null && type == TYPE_BYTEA) buf_put_bytes(&sink->key, value_view(value));
    else if (!value.null && !value_to_text(&sink->context, type, value, &sink->key)) return false;
    *out = sink->key.n != 0 ? buf_view(&sink->key) : BYTES_LIT("");
    return true;
}

/* Several columns make a JSON object. A single one must not be NULL, which could not be told from an empty text. */
static bool make_upsert_key(struct topic_sink *sink, const struct value *change, struct bytes *out)
{
    const struct view_rules *rules = &sink->view->continuous.rules;
    if (rules->upsert_key_count == 1)
        return (!change[sink->key_column].null ||
                sql_fail(sink->context.error, "22004", "the key of an upsert is NULL")) &&
               make_key(sink, change[sink->key_column], out);
    buf_clear(&sink->key);
    for (size_t k = 0; k < rules->upsert_key_count; k++) {
        int position = relation_column_by_number(sink->view, rules->upsert_keys[k]);
        buf_put_u8(&sink->key, k == 0 ? '{' : ',');
        json_quote(bytes_str(sink->view->columns[position].name), &sink->key);
        buf_put_u8(&sink->key, ':');
        if (!value_to_json(&sink->context, sink->view->columns[position].type, change[position], &sink->key))
            return false;
    }
    buf_put_u8(&sink->key, '}');
    *out = buf_view(&sink->key);
    return true;
}

/* *out_row is the view's own columns in the value. */
static bool make_record(struct topic_sink *sink, const struct value *change, struct topic_record *out,
                        struct bytes *out_row)
{
    bool is_upsert = sink->view->continuous.rules.upsert_key_count != 0;
    size_t row_bytes = 0;
    buf_clear(&sink->value);
    arena_reset(&sink->scratch);
    if (is_upsert && change[sink->view->column_count].i < 0) return make_upsert_key(sink, change, &out->key);
    if (!sink_change_to_json(&sink->context, sink->view, change, &sink->value, &row_bytes)) return false;
    if (is_upsert) {
        sink->value.n = row_bytes;
        buf_put_u8(&sink->value, '}');
    }
    out->value = buf_view(&sink->value);
    *out_row = bytes_of(out->value.p, row_bytes);
    if (is_upsert) return make_upsert_key(sink, change, &out->key);
    return sink->key_column < 0 || make_key(sink, change[sink->key_column], &out->key);
}

static bool add_change(void *ctx, const struct value *change)
{
    struct topic_sink *sink = ctx;
    struct topic_record record = {.time_ms = sink->now_ms};
    struct bytes row = {0};
    if (!make_record(sink, change, &record, &row)) return false;
    size_t bytes = BATCH_HEADER_BYTES + RECORD_OVERHEAD_BYTES + record.key.n + record.value.n;
    if (bytes > sink->batch_bytes_max)
        return sql_fail(sink->context.error, "54000", "a row of %zu bytes exceeds max.message.bytes of topic \"%s\"",
                        bytes, sink->topic.name);
    struct partition_batches *partition = &sink->partitions[topic_partition_of_key(
        sink->key_column >= 0 ? record.key : row, sink->topic.partition_count)];
    if (partition->records.n + bytes > MIN(sink->batch_bytes_max, (size_t)WRITTEN_BATCH_BYTES))
        end_batch(sink, partition);
    record.offset = partition->record_count++;
    topic_record_encode(&record, &(struct record_batch){.first_time_ms = sink->now_ms}, &partition->records);
    return true;
}

/* The heads are locked last and in order, so producers wait only for the commit, and two views can't deadlock. */
static bool append_batches(struct topic_sink *sink, struct sql_txn *txn)
{
    enum status st = ST_OK;
    for (uint32_t i = 0; st == ST_OK && i < sink->topic.partition_count; i++) {
        struct partition_batches *partition = &sink->partitions[i];
        end_batch(sink, partition);
        if (partition->full_count == 0) continue;
        st = MUTATION("sink_appends_apart")
                 ? topic_log_append(&(struct topic_log){txn->side, &sink->topic, i}, partition->full,
                                    partition->full_count, &txn->data_error)
                 : topic_log_append_within(&(struct topic_log){txn->data, &sink->topic, i}, partition->full,
                                           partition->full_count, &txn->data_error);
    }
    return topic_status_ok(&txn->runtime, st, sink->context.error);
}

bool topic_sink_write(struct sink_queue *queue)
{
    struct sql_txn *txn = queue->state->txn;
    struct sql_error *err = queue->state->err;
    const struct continuous_options *options = &queue->view->continuous;
    struct topic_sink sink = {.view = queue->view, .now_ms = (int64_t)env_wall_ms(txn->engine->env), .key_column = -1};
    struct bytes name = bytes_str(options->sinks.topic);
    if (!branch_resolve(&txn->runtime, BRANCH_TOPIC, BRANCH_WRITES, &name, err)) return false;
    enum status st = topic_open(txn->side, name, MAY_WRITE, &sink.topic, &txn->data_error);
    if (!topic_status_ok(&txn->runtime, st, err) || !check_keys(&sink.topic, sink.view, err)) return false;
    if (options->sinks.key_number != 0)
        sink.key_column = relation_column_by_number(sink.view, options->sinks.key_number);
    if (options->rules.upsert_key_count != 0)
        sink.key_column = relation_column_by_number(sink.view, options->rules.upsert_keys[0]);
    sink.batch_bytes_max = topic_batch_bytes_max(&sink.topic.settings);
    sink.partitions = ARENA_ARRAY(&sink.arena, struct partition_batches, sink.topic.partition_count);
    sink.context = sql_txn_local_context(txn, &sink.scratch, err);
    /* A key must keep its text whatever the settings of the database become. */
    sink.context.time_zone = &(struct time_zone){0};
    sink.context.extra_float_digits = 1;
    sink.context.style = (struct text_style){0};
    bool ok = sink_queue_take(queue, TAKEN_BYTES_MAX, add_change, &sink) && append_batches(&sink, txn);
    for (uint32_t i = 0; i < sink.topic.partition_count; i++) buf_deinit(&sink.partitions[i].records);
    buf_deinit(&sink.key);
    buf_deinit(&sink.value);
    arena_deinit(&sink.scratch);
    arena_deinit(&sink.arena);
    return ok;
}
