/* topic_source.c - a Kafka topic as a leaf of a dataflow.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The position is the topic's id and the sum of the offsets. The offsets themselves are one value of the state, as varints. A hold
 * on the topic names that value, so compaction spares what the view has not read.
 *
 * Each task reads some of the partitions. An epoch takes from all of them what had arrived by one time, so that the watermark, which
 * moves when it ends, passes no record that arrived earlier in another partition. That time is the earliest at which a partition
 * has given its part of the epoch's rows. In a view with a watermark, it is also before the records of a producer's open transaction,
 * which would otherwise be late once they are committed. */
#include <inttypes.h>

#include "sql/continuous/operators/dataflow_internal.h"
#include "sql/continuous/operators/input_times.h"
#include "sql/continuous/readers/topic_rows.h"
#include "sql/continuous/sources/start_at.h"
#include "topic/topic_await.h"
#include "topic/topic_hold.h"

struct topic_operator {
    struct flow_operator base;
    struct topic_rows rows;
    struct buf key, offsets;
};

static bool is_own(const struct topic_operator *source, uint32_t partition)
{
    return (partition + source->base.number) % source->base.flow->task_count == source->base.flow->task;
}

/* ---- where a new view begins ---- */

static bool open_reader(struct topic_operator *source)
{
    const struct state *state = &source->base.flow->state;
    return source->rows.reader.runtime != NULL ||
           topic_reader_open(&source->rows.reader, state->txn, source->rows.description.name.key, state->err);
}

/* Gives 0 if the partition's first record is already of that time, as some that it no longer has may have been too. */
static bool find_offset_at(const struct topic_reader *reader, uint32_t partition, int64_t time_ms, int64_t *out,
                           struct sql_error *err)
{
    const struct topic_place *place = &reader->places[partition];
    struct topic_log log = {reader->session, &reader->topic, partition};
    if (!runtime_ok(reader->runtime, topic_log_find_time(&log, &time_ms, out, reader->runtime->data_error), err))
        return false;
    *out = *out < 0 ? place->end : MIN(*out, place->end);
    if (*out <= place->next) *out = 0;
    return true;
}

/* The offset that the option start_at gives for each partition, which may be below the partition's start. */
static bool find_starts(struct topic_operator *source, int64_t **out)
{
    struct dataflow *flow = source->base.flow;
    const struct topic_reader *reader = &source->rows.reader;
    uint32_t count = reader->topic.partition_count;
    struct source_start start;
    int64_t *offsets = *out = ARENA_ARRAY(&flow->arena, int64_t, count), offset;
    if (!start_at_of(&source->base, &start)) return false;
    for (uint32_t i = 0; start.time_ms != 0 && i < count; i++)
        if (!find_offset_at(reader, i, start.time_ms, &offsets[i], flow->state.err)) return false;
    for (size_t at = 0, i = 0; start_at_next_offset(start.offsets, &at, &offset); i++) {
        if (i < count && offset <= reader->places[i].end) offsets[i] = offset;
        else if (!start.was_end)
            return sql_fail(flow->state.err, "22023",
                            "start_at: topic \"%s\" has no offset %" PRId64 " in partition %zu", reader->topic.name,
                            offset, i);
    }
    return true;
}

/* The topic's earlier losses are the offset below which each partition lacks records, as varints. */
static bool begin_topic(struct topic_operator *source)
{
    struct topic_reader *reader = &source->rows.reader;
    struct buf losses = {0};
    bool has_losses = false;
    int64_t *starts;
    if (!find_starts(source, &starts)) return false;
    for (uint32_t i = 0; i < reader->topic.partition_count; i++) {
        struct topic_place *place = &reader->places[i];
        buf_put_varint(&losses, (uint64_t)place->whole_from);
        has_losses = has_losses || place->whole_from != 0;
        place->next = MAX(place->next, starts[i]);
    }
    bool ok = !has_losses || source->base.flow->task != 0 || start_at_store_losses(&source->base, buf_view(&losses));
    buf_deinit(&losses);
    return ok;
}

static bool topic_has_lost(struct flow_operator *op, const struct earlier_reading *earlier, bool *out)
{
    struct topic_operator *source = (struct topic_operator *)op;
    const struct topic_reader *reader = &source->rows.reader;
    struct bytes losses, *offsets;
    int64_t *starts;
    state_key_begin(earlier->state, earlier->space, &source->key);
    if (!open_reader(source) || !find_starts(source, &starts) || !start_at_load_losses(op, earlier->state, &losses) ||
        !state_get(earlier->state, (struct bytes[]){buf_view(&source->key)}, 1, &op->flow->arena, &offsets))
        return false;
    struct reader lost = reader_of(losses), read = reader_of(offsets[0]);
    *out = earlier->position != NULL && earlier->position->minor != 0 && earlier->position->major != reader->topic.id;
    for (uint32_t i = 0; !*out && i < reader->topic.partition_count; i++) {
        int64_t lost_before = (int64_t)reader_varint(&lost), from = MAX(starts[i], lost_before);
        int64_t until = earlier->position != NULL ? (int64_t)reader_varint(&read) : INT64_MAX;
        bool has_missed = earlier->position != NULL && reader->places[i].next > MAX(until, from);
        *out = has_missed || (until > from && reader->places[i].whole_from > from);
    }
    return true;
}

static bool put_topic_end(struct flow_operator *op, struct buf *out)
{
    const struct topic_reader *reader = &((struct topic_operator *)op)->rows.reader;
    if (!open_reader((struct topic_operator *)op)) return false;
    for (uint32_t i = 0; i < reader->topic.partition_count; i++)
        buf_printf(out, "%c%" PRId64, i == 0 ? '[' : ',', reader->places[i].end);
    buf_put_u8(out, ']');
    return true;
}

/* ---- an epoch ---- */

static bool resume_topic(struct topic_operator *source)
{
    struct dataflow *flow = source->base.flow;
    struct topic_reader *reader = &source->rows.reader;
    const struct position *position = flow_position(&source->base);
    struct bytes *stored;
    state_key_begin(&flow->state, source->base.number, &source->key);
    if (position->major == 0) return begin_topic(source);
    /* The topic of a branch begins empty, and the view goes on there with the state that it has from the parent's. */
    bool is_of_branch = !bytes_equal(source->rows.description.name.key, bytes_str(reader->topic.name));
    if (position->major != reader->topic.id && is_of_branch) return true;
    if (position->major != reader->topic.id)
        return sql_fail(flow->state.err, "55000", "topic \"%s\" has been deleted and created again: refresh the view",
                        reader->topic.name);
    if (!state_get(&flow->state, (struct bytes[]){buf_view(&source->key)}, 1, &flow->arena, &stored)) return false;
    struct reader in = reader_of(stored[0]);
    for (uint32_t i = 0; i < reader->topic.partition_count; i++) {
        struct topic_place *place = &reader->places[i];
        int64_t next = reader_left(&in) != 0 ? (int64_t)reader_varint(&in) : 0;
        if (next < place->next && is_own(source, i)) reader->missed += (uint64_t)(place->next - next);
        place->next = MAX(place->next, next);
    }
    return true;
}

/* Sets the time up to which the epoch reads, and leaves the reader only this task's partitions. */
static bool choose_end(struct topic_operator *source)
{
    struct dataflow *flow = source->base.flow;
    struct sql_txn *txn = flow->state.txn;
    struct topic_reader *reader = &source->rows.reader;
    int64_t unread = 0, busy_partitions = 0, end_ms = INT64_MAX;
    for (uint32_t i = 0; i < reader->topic.partition_count; i++) {
        struct topic_place *place = &reader->places[i];
        unread += MAX(place->end - place->next, 0);
        busy_partitions += place->next < place->end;
        if (!is_own(source, i)) place->end = place->next;
    }
    if (!flow_will_read(flow, (uint64_t)unread)) return false;
    if (flow->view->continuous.watermark_us >= 0) reader->round_ms = reader->stable_ms;
    flow->checkpoint.complete_ms = MIN(flow->checkpoint.complete_ms, reader->round_ms);
    if (flow->reading_ns == 0) return true;
    int64_t quota = (int64_t)flow->pace_rows / MAX(busy_partitions, 1);
    for (uint32_t i = 0; i < reader->topic.partition_count; i++) {
        struct topic_place *place = &reader->places[i];
        if (place->next + quota >= place->end) continue;
        struct topic_log log = {reader->session, &reader->topic, i};
        uint64_t arrival_ms;
        enum status st = topic_log_peek(&log, place->next + quota, place->end, &arrival_ms, &place->end,
                                        &txn->data_error);
        if (!sql_txn_ok(txn, st, flow->state.err)) return false;
        end_ms = (int64_t)MIN((uint64_t)end_ms, arrival_ms);
    }
    int64_t negated = -(int64_t)MIN((uint64_t)end_ms,
                                    reader->round_ms); /* other tasks have read the heads at other times */
    if (!flow_share_highest(&source->base, &negated)) return false;
    if (-negated == INT64_MAX || (uint64_t)-negated >= reader->round_ms) return true;
    reader->round_ms = (uint64_t)-negated;
    flow->has_backlog = flow->is_paced = true;
    flow->checkpoint.complete_ms = MIN(flow->checkpoint.complete_ms, reader->round_ms);
    return true;
}

/* Each task tells the topic's id and its number of partitions, and the offsets of its own. */
static bool share_offsets(struct topic_operator *source)
{
    struct dataflow *flow = source->base.flow;
    struct topic_reader *reader = &source->rows.reader;
    uint32_t count = reader->topic.partition_count;
    struct bytes *all;
    buf_put_varint(&source->offsets, reader->topic.id);
    buf_put_varint(&source->offsets, count);
    for (uint32_t i = 0; i < count; i++) {
        if (!is_own(source, i)) continue;
        buf_put_varint(&source->offsets, i);
        buf_put_varint(&source->offsets, (uint64_t)reader->places[i].next);
    }
    if (!flow_share(&source->base, buf_view(&source->offsets), &all)) return false;
    for (size_t task = 0; task < flow->task_count; task++) {
        struct reader in = reader_of(all[task]);
        if (reader_varint(&in) != reader->topic.id || reader_varint(&in) != count)
            return sql_fail(flow->state.err, "40001", "topic \"%s\" has just been changed", reader->topic.name);
        while (reader_left(&in) != 0) {
            uint64_t partition = reader_varint(&in);
            if (in.failed || partition >= count) return state_corrupt(&flow->state);
            reader->places[partition].next = (int64_t)reader_varint(&in);
        }
    }
    return true;
}

static bool hold_topic(struct topic_operator *source, const struct topic *topic)
{
    const struct state *state = &source->base.flow->state;
    enum status st = topic_hold_add(state->txn->data, topic, state->table, buf_view(&source->key),
                                    &state->txn->data_error);
    return sql_txn_ok(state->txn, st, state->err);
}

static bool suspend_topic(struct topic_operator *source)
{
    const struct topic_reader *reader = &source->rows.reader;
    struct position reached = {reader->topic.id}, *position = flow_position(&source->base);
    buf_clear(&source->offsets);
    for (uint32_t i = 0; i < reader->topic.partition_count; i++) {
        buf_put_varint(&source->offsets, (uint64_t)reader->places[i].next);
        reached.minor += (uint64_t)reader->places[i].next;
    }
    if (source->base.flow->task != 0) return true;
    /* A view from before there were holds gets one as soon as it matters. */
    bool needs_hold = position->major == 0 ||
                      topic_setting_has(&reader->topic.settings, TOPIC_CLEANUP_POLICY, "compact");
    if (needs_hold && !hold_topic(source, &reader->topic)) return false;
    if (reached.major == position->major && reached.minor == position->minor) return true;
    *position = reached;
    return state_put(&source->base.flow->state, buf_view(&source->key), buf_view(&source->offsets));
}

static bool read_topic(struct flow_operator *op)
{
    struct topic_operator *source = (struct topic_operator *)op;
    struct topic_reader *reader = &source->rows.reader;
    struct dataflow *flow = op->flow;
    struct sql_context context = flow_context(flow, &op->scratch);
    if (!open_reader(source) || !resume_topic(source) || !choose_end(source)) return false;
    source->rows.tracking = flow_tracking(op);
    input_times_expect(op, reader->topic.partition_count);
    for (uint32_t i = 0; i < reader->topic.partition_count; i++)
        topic_log_await(&(struct topic_log){reader->session, &reader->topic, i}, reader->places[i].head_version,
                        flow->state.wakeup);
    if (reader->stable_ms != UINT64_MAX)
        wakeup_poll(flow->state.wakeup); /* it is a reader that ends an abandoned transaction */
    if (wakeup_may_rest(flow->state.wakeup))
        topic_await_definition(flow->state.txn->side, &reader->topic, flow->state.wakeup);
    do {
        arena_reset(&op->scratch);
        const struct value **page = ARENA_ARRAY(&op->scratch, const struct value *, op->row_columns.count);
        size_t count;
        if (!topic_rows_next(&source->rows, &context, page, &count) ||
            !flow_push_page(op, page, source->rows.tracking.positions, count))
            return false;
    } while (!source->rows.round_has_ended);
    flow->checkpoint.skipped_rows += source->rows.skipped;
    return flow_note_missed(op, reader->missed) && share_offsets(source) && suspend_topic(source);
}

bool flow_hold_topics(struct dataflow *flow)
{
    for (size_t i = 0; i < flow->operator_count; i++) {
        if (flow->operators[i]->class->finish != read_topic) continue;
        struct topic_operator *source = (struct topic_operator *)flow->operators[i];
        struct topic topic;
        state_key_begin(&flow->state, source->base.number, &source->key);
        if (!topic_check_readable(flow->state.txn, source->rows.description.name.key, &topic, flow->state.err) ||
            !state_put(&flow->state, buf_view(&source->key), BYTES_LIT("")) || !hold_topic(source, &topic))
            return false;
    }
    return true;
}

static void close_topic(struct flow_operator *op)
{
    struct topic_operator *source = (struct topic_operator *)op;
    topic_reader_close(&source->rows.reader);
    buf_deinit(&source->key);
    buf_deinit(&source->offsets);
}

struct flow_operator *flow_topic(struct dataflow *flow, struct bytes description, struct column_list columns)
{
    static const struct flow_class class = {.finish = read_topic, .deinit = close_topic};
    static const struct flow_log log = {true, put_topic_end, topic_has_lost};
    struct topic_operator *source = flow_add_operator(flow, &class, sizeof *source, NULL, 0);
    struct stream_description *decoded = &source->rows.description;
    struct topic topic;
    source->base.row_columns = columns;
    source->base.append_only = true;
    source->base.place = FLOW_IN_ALL_TASKS;
    flow->stream_count++;
    if (!stream_description_decode(description, &flow->arena, decoded, flow->state.err) ||
        !topic_check_readable(flow->state.txn, decoded->name.key, &topic, flow->state.err))
        return NULL;
    source->base.log = &log;
    source->base.source_name = arena_string(&flow->arena, decoded->name.key);
    return &source->base;
}
