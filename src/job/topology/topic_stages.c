/* topic_stages.c - the stages that read and write Kafka's topics.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A reader keeps two rows in its space: its next offsets, in the form that a hold on the topic needs (topic/topic_hold.h), and under the
 * suffix ID_SUFFIX the id of the topic that they belong to. Both those and a writer's records commit with the epoch. A cancelled
 * topology has the offsets under the suffix UNHELD_SUFFIX instead. */
#include <inttypes.h>

#include "base/hex.h"
#include "base/mem.h"
#include "job/topology/topology_internal.h"
#include "scalar/value/numeric.h"
#include "sql/catalog/txn/branch_names.h"
#include "sql/catalog/txn/txn.h"
#include "sql/continuous/readers/stream_rows.h"
#include "sql/continuous/readers/topic_reader.h"
#include "topic/produce.h"
#include "topic/topic_await.h"
#include "topic/topic_hold.h"

enum {
    ID_SUFFIX = 'i',
    UNHELD_SUFFIX = 'u',
    HEADERS_MAX = 10000,
    WRITTEN_BATCH_BYTES = 256 << 10,
    RECORD_OVERHEAD_BYTES = 24
};

static struct job_key id_key(struct job_key offsets_key)
{
    offsets_key.bytes[offsets_key.length++] = ID_SUFFIX;
    return offsets_key;
}

static struct bytes key_bytes(const struct job_key *key) { return bytes_of(key->bytes, key->length); }

static struct bytes encode_offsets(const struct topic_reader *reader, struct arena *arena)
{
    struct buf offsets = {0};
    for (uint32_t i = 0; i < reader->topic.partition_count; i++)
        buf_put_varint(&offsets, (uint64_t)reader->places[i].next);
    struct bytes copy = bytes_in_arena(arena, buf_view(&offsets));
    buf_deinit(&offsets);
    return copy;
}

static enum status put_offsets(struct data_session *session, uint32_t table, struct job_key key,
                               const struct topic *topic, struct bytes offsets, bool adds_hold, struct error *err)
{
    struct job_key key_of_id = id_key(key);
    uint8_t id[8];
    put_u64(id, topic->id);
    enum status st = data_put(session, table, key_bytes(&key), offsets, err);
    if (st == ST_OK) st = data_put(session, table, key_bytes(&key_of_id), bytes_of(id, sizeof id), err);
    return st == ST_OK && adds_hold ? topic_hold_add(session, topic, table, key_bytes(&key), err) : st;
}

/* ---- where a reader begins ---- */

static bool start_at(struct topic_reader *reader, uint64_t partition, int64_t offset, struct sql_error *err)
{
    if (partition >= reader->topic.partition_count)
        return sql_fail(err, "22023", "topic \"%s\" has no partition %" PRIu64, reader->topic.name, partition);
    struct topic_place *place = &reader->places[partition];
    if (offset > place->end)
        return sql_fail(err, "22023", "partition %" PRIu64 " of topic \"%s\" ends at offset %" PRId64, partition,
                        reader->topic.name, place->end);
    place->next = offset;
    return true;
}

static bool find_start(struct topic_reader *reader, const struct topic_start *start, struct sql_error *err)
{
    struct sql_runtime *runtime = reader->runtime;
    if (start->kind == START_AT_TIME && (uint64_t)start->number > env_wall_ms(runtime->engine->env))
        return sql_fail(err, "22023", "a topic can't be read from a time that has not come yet");
    for (uint32_t i = 0; start->kind != START_EARLIEST && i < reader->topic.partition_count; i++) {
        int64_t end = reader->places[i].end, offset = start->kind == START_AT_OFFSET ? start->number : end;
        if (start->kind == START_AT_TIME) {
            enum status st = topic_log_find_time(&(struct topic_log){runtime->side, &reader->topic, i},
                                                 &(int64_t){start->number}, &offset, runtime->data_error);
            if (!topic_status_ok(runtime, st, err)) return false;
            offset = offset < 0 ? end : MIN(offset, end);
        }
        if (!start_at(reader, i, offset, err)) return false;
    }
    for (size_t i = 0; i < start->offset_count; i++)
        if (!start_at(reader, start->offsets[i].partition, start->offsets[i].offset, err)) return false;
    return true;
}

bool topic_stage_find_start(struct sql_txn *txn, const struct stage_spec *stage, struct arena *arena,
                            struct first_offsets *out, struct sql_error *err)
{
    struct topic_reader reader;
    bool ok = topic_reader_open(&reader, txn, bytes_str(stage->topic), err) && find_start(&reader, &stage->start, err);
    if (ok) *out = (struct first_offsets){reader.topic, encode_offsets(&reader, arena)};
    topic_reader_close(&reader);
    return ok;
}

enum status topic_stage_store_start(struct job_store *s, uint64_t job, uint16_t space,
                                    const struct first_offsets *first)
{
    return put_offsets(s->client.session, s->table, topology_key(job, space), &first->topic, first->offsets, true,
                       &s->client.err);
}

/* ---- while a topology is cancelled ---- */

static struct job_key unheld_key(struct job_key offsets_key)
{
    offsets_key.bytes[offsets_key.length++] = UNHELD_SUFFIX;
    return offsets_key;
}

static enum status move_row(struct job_store *s, struct job_key from, struct job_key to)
{
    struct data_value row;
    enum status st = job_row_get(s, from, DATA_EXCLUSIVE, &row);
    if (st != ST_OK || !row.found) return st;
    buf_clear(&s->value);
    buf_put_bytes(&s->value, row.value);
    st = job_row_put(s, to, buf_view(&s->value));
    return st == ST_OK ? job_row_delete(s, from) : st;
}

enum status topic_stage_end_hold(struct job_store *s, uint64_t job, uint16_t space)
{
    return move_row(s, topology_key(job, space), unheld_key(topology_key(job, space)));
}

enum status topic_stage_renew_hold(struct job_store *s, uint64_t job, uint16_t space, const struct topic *topic)
{
    struct job_key key = topology_key(job, space);
    enum status st = move_row(s, unheld_key(key), key);
    return st == ST_OK ? topic_hold_add(s->client.session, topic, s->table, key_bytes(&key), &s->client.err) : st;
}

/* ---- from Kafka's records to those of a topology ---- */

static bool is_utf8(struct bytes text) { return sql_check_utf8(text, &(struct sql_error){0}); }

/* What is not text is written as SQL writes a bytea. */
static void put_bytes(struct jsonb_writer *writer, struct bytes name, struct bytes value)
{
    struct buf hex = {0};
    jsonb_member(writer, name);
    if (value.p == NULL) {
        jsonb_put_constant(writer, JSON_KIND_NULL);
        return;
    }
    if (!is_utf8(value)) {
        buf_put_bytes(&hex, BYTES_LIT("\\x"));
        hex_encode(value, &hex);
    }
    jsonb_put_string(writer, hex.n != 0 ? buf_view(&hex) : value);
    buf_deinit(&hex);
}

static void put_number(struct jsonb_writer *writer, const char *name, int64_t number)
{
    jsonb_member(writer, bytes_str(name));
    jsonb_put_number(writer, numeric_short(number, 0));
}

/* Returns false if it has left some out. */
static bool put_headers(struct jsonb_writer *writer, struct bytes headers)
{
    struct reader in = reader_of(headers);
    struct bytes name, value;
    bool has_next = topic_record_next_header(&in, &name, &value);
    if (!has_next) return true;
    jsonb_member(writer, BYTES_LIT("_headers"));
    struct jsonb_container object = jsonb_open(writer, JSON_KIND_OBJECT);
    for (size_t count = 0; has_next && count < HEADERS_MAX && is_utf8(name); count++) {
        put_bytes(writer, name, value);
        has_next = topic_record_next_header(&in, &name, &value);
    }
    jsonb_close(writer, object);
    return !has_next;
}

/* Sets *out_fault if the value is no JSON object, and then writes nothing. */
static bool put_members(struct source_batch *batch, struct jsonb_writer *writer, struct bytes text,
                        const char **out_fault)
{
    struct sql_error *err = batch->context.error;
    struct value parsed;
    if (!sql_check_utf8(text, err) || !jsonb_parse(&batch->context, text, &parsed)) {
        if (!is_malformed_input(err)) return false;
        *out_fault = arena_printf(&batch->arena, "the value of the record is not JSON: %s", err->message);
        *err = (struct sql_error){0};
        return true;
    }
    struct bytes object = value_view(parsed);
    if (jsonb_kind(object) != JSON_KIND_OBJECT) *out_fault = "the value of the record is not a JSON object";
    for (size_t i = 0; *out_fault == NULL && i < jsonb_count(object); i++) {
        jsonb_member(writer, jsonb_key_at(object, i));
        jsonb_put_node(writer, jsonb_at(object, i));
    }
    return true;
}

static bool add_record(struct source_batch *batch, uint32_t partition, const struct topic_record *record)
{
    struct topology *topology = batch->topology;
    bool keeps_value = topology->spec.stages[batch->stage].takes_text || record->value.p == NULL;
    struct jsonb_writer writer = {0};
    struct jsonb_container object = jsonb_open(&writer, JSON_KIND_OBJECT);
    const char *fault = NULL;
    struct value result;
    bool ok = keeps_value || put_members(batch, &writer, record->value, &fault);
    if (keeps_value || fault != NULL) put_bytes(&writer, BYTES_LIT("_value"), record->value);
    put_bytes(&writer, BYTES_LIT("_key"), record->key);
    put_number(&writer, "_partition", partition);
    put_number(&writer, "_offset", record->offset);
    put_number(&writer, "_time_ms", record->time_ms);
    if (!put_headers(&writer, record->headers))
        fault = "the record has too many headers, or one whose name is not UTF-8 text";
    jsonb_close(&writer, object);
    if (!jsonb_finish(&batch->context, ok, &writer, &result)) return false;
    if (fault != NULL) {
        topology->checkpoint.input_rows++;
        if (!topology_give_up(topology, batch->stage, value_view(result), fault, "")) return false;
    } else {
        records_add(&batch->records, &batch->arena, value_view(result));
    }
    return (batch->records.count < BATCH_RECORDS && batch->arena.bytes < BATCH_BYTES) || topology_send_batch(batch);
}

/* ---- reading ---- */

struct reading {
    struct source_batch *batch;
    struct topic_reader reader;
    struct arena arena;
    struct job_key key;
    struct bytes stored_offsets; /* p is NULL if they are not of this topic */
    int64_t *ends;               /* of the partitions, when the epoch began */
};

/* A topic that was deleted and created again is read from its start. */
static bool resume_reading(struct reading *reading)
{
    struct topic_reader *reader = &reading->reader;
    struct job_key key_of_id = id_key(reading->key);
    const struct bytes keys[] = {key_bytes(&reading->key), key_bytes(&key_of_id)};
    struct bytes *stored;
    if (!state_get(&reading->batch->topology->state, keys, ARRAY_COUNT(keys), &reading->arena, &stored)) return false;
    if (stored[1].n == sizeof(uint64_t) && get_u64(stored[1].p) == reader->topic.id)
        reading->stored_offsets = stored[0];
    struct reader in = reader_of(reading->stored_offsets);
    reading->ends = ARENA_ARRAY(&reading->arena, int64_t, reader->topic.partition_count);
    for (uint32_t i = 0; i < reader->topic.partition_count; i++) {
        struct topic_place *place = &reader->places[i];
        int64_t next = reader_left(&in) != 0 ? (int64_t)reader_varint(&in) : 0;
        reader->missed += (uint64_t)MAX(place->next - next, 0);
        place->next = MAX(place->next, next);
        reading->ends[i] = place->end;
    }
    return true;
}

/* Takes about a batch from each partition, so that none waits for the backlog of another. */
static bool read_round(struct reading *reading)
{
    struct topic_reader *reader = &reading->reader;
    struct sql_runtime *runtime = reader->runtime;
    struct sql_error *err = reading->batch->topology->err;
    for (uint32_t i = 0; i < reader->topic.partition_count; i++) {
        struct topic_place *place = &reader->places[i];
        place->end = reading->ends[i];
        if (place->next + BATCH_RECORDS >= place->end) continue;
        enum status st = topic_log_peek(&(struct topic_log){reader->session, &reader->topic, i},
                                        place->next + BATCH_RECORDS, place->end, &(uint64_t){0}, &place->end,
                                        runtime->data_error);
        if (!topic_status_ok(runtime, st, err)) return false;
    }
    reader->partition = 0;
    for (bool found = true; found;) {
        struct topic_record record;
        if (!topic_reader_next(reader, &record, &found, err) ||
            (found && !add_record(reading->batch, reader->partition, &record)))
            return false;
    }
    return topology_send_batch(reading->batch);
}

static uint64_t count_unread(const struct reading *reading, uint64_t *complete_ms)
{
    uint64_t unread = 0;
    for (uint32_t i = 0; i < reading->reader.topic.partition_count; i++) {
        const struct topic_place *place = &reading->reader.places[i];
        if (place->next >= reading->ends[i]) continue;
        unread += (uint64_t)(reading->ends[i] - place->next);
        if (place->next_ms != 0) *complete_ms = MIN(*complete_ms, place->next_ms);
    }
    return unread;
}

static void await_records(const struct topic_reader *reader, struct wakeup *wakeup)
{
    for (uint32_t i = 0; i < reader->topic.partition_count; i++)
        topic_log_await(&(struct topic_log){reader->session, &reader->topic, i}, reader->places[i].head_version,
                        wakeup);
    if (reader->stable_ms != UINT64_MAX) wakeup_poll(wakeup); /* it is a reader that ends an abandoned transaction */
    if (wakeup_may_rest(wakeup)) topic_await_definition(reader->runtime->side, &reader->topic, wakeup);
}

static bool suspend_reading(struct reading *reading)
{
    const struct state *state = &reading->batch->topology->state;
    const struct topic *topic = &reading->reader.topic;
    struct bytes offsets = encode_offsets(&reading->reader, &reading->arena);
    if (bytes_equal(offsets, reading->stored_offsets)) return true;
    reading->batch->topology->has_moved = true;
    bool adds_hold = reading->stored_offsets.p == NULL ||
                     topic_setting_has(&topic->settings, TOPIC_CLEANUP_POLICY, "compact");
    enum status st = put_offsets(state->txn->data, state->table, reading->key, topic, offsets, adds_hold,
                                 &state->txn->data_error);
    return sql_txn_ok(state->txn, st, state->err);
}

bool topic_stage_read(struct source_batch *batch)
{
    struct topology *topology = batch->topology;
    struct sql_txn *txn = topology->state.txn;
    struct reading reading = {batch, .key = topology_key(topology->run->task.job, topology->spaces[batch->stage])};
    uint64_t deadline_ns = sql_txn_clock_ns(txn) + READING_NS;
    bool ok = topic_reader_open(&reading.reader, txn, bytes_str(topology->spec.stages[batch->stage].topic),
                                topology->err) &&
              resume_reading(&reading) && topology_note_missed(batch, reading.reader.missed);
    reading.reader.missed = 0;
    if (ok) await_records(&reading.reader, topology->state.wakeup);
    do {
        ok = ok && read_round(&reading);
    } while (ok && count_unread(&reading, &(uint64_t){0}) != 0 && sql_txn_clock_ns(txn) < deadline_ns);
    if (ok) {
        topology->unread[batch->stage] = count_unread(&reading, &topology->checkpoint.complete_ms);
        topology->has_backlog = topology->has_backlog || topology->unread[batch->stage] != 0;
    }
    ok = ok && topology_note_missed(batch, reading.reader.missed) && suspend_reading(&reading);
    topic_reader_close(&reading.reader);
    arena_deinit(&reading.arena);
    return ok;
}

/* ---- writing ---- */

struct partition_output {
    struct buf records; /* of the batch that is being filled */
    int32_t count;
    struct topic_append **full;
    size_t full_count;
};

/* It keeps an epoch's records until its end, unless they are many. So other producers wait only for the commit. */
struct topic_writer {
    struct topic topic;
    int64_t now_ms;
    struct partition_output *partitions;
    struct arena arena; /* of the full batches */
    size_t bytes;       /* that wait */
    struct buf key, value;
};

static enum status open_for_writing(struct sql_txn *txn, struct bytes name, struct topic *out)
{
    return topic_open(txn->side, name, MAY_WRITE, out, &txn->data_error);
}

static bool check_keys(const struct topic *topic, const struct stage_spec *stage, struct sql_error *err)
{
    return stage->key_member != NULL || !topic_setting_has(&topic->settings, TOPIC_CLEANUP_POLICY, "compact") ||
           sql_fail(err, "55000", "topic \"%s\" is compacted, so the stage needs a 'key'", topic->name);
}

bool topic_stage_prepare(struct sql_txn *txn, const struct stage_spec *stage, struct sql_error *err)
{
    struct bytes name = bytes_str(stage->topic);
    struct topic topic;
    if (!branch_resolve(&txn->runtime, BRANCH_TOPIC, BRANCH_WRITES, &name, err)) return false;
    enum status st = open_for_writing(txn, name, &topic);
    if (st == ST_NOT_FOUND) {
        topic = (struct topic){.partition_count = 1};
        st = topic_create(txn->side, name, &topic, &txn->data_error);
    }
    return st == ST_EXISTS || (topic_status_ok(&txn->runtime, st, err) && check_keys(&topic, stage, err));
}

static bool open_writer(struct topology *topology, size_t stage)
{
    const struct stage_spec *spec = &topology->spec.stages[stage];
    struct sql_txn *txn = topology->state.txn;
    struct bytes name = bytes_str(spec->topic);
    struct topic topic;
    if (!branch_resolve(&txn->runtime, BRANCH_TOPIC, BRANCH_WRITES, &name, topology->err) ||
        !topic_status_ok(&txn->runtime, open_for_writing(txn, name, &topic), topology->err) ||
        !check_keys(&topic, spec, topology->err))
        return false;
    struct topic_writer *writer = topology->writers[stage] = mem_alloc(sizeof *writer);
    *writer = (struct topic_writer){topic, (int64_t)env_wall_ms(topology->env),
                                    mem_zalloc(topic.partition_count * sizeof *writer->partitions)};
    return true;
}

static struct record_batch batch_at(int64_t time_ms)
{
    return (struct record_batch){.first_time_ms = time_ms,
                                 .max_time_ms = time_ms,
                                 .producer_id = -1,
                                 .producer_epoch = -1,
                                 .first_sequence = -1};
}

static void end_batch(struct topic_writer *writer, struct partition_output *output)
{
    if (output->count == 0) return;
    struct topic_append *append = ARENA_NEW(&writer->arena, struct topic_append);
    append->batch = batch_at(writer->now_ms);
    append->batch.count = output->count;
    append->batch.records = bytes_in_arena(&writer->arena, buf_view(&output->records));
    output->full = arena_grow(&writer->arena, (void *)output->full, output->full_count, sizeof(void *));
    output->full[output->full_count++] = append;
    output->count = 0;
    buf_clear(&output->records);
}

static bool flush_writer(struct topology *topology, size_t stage)
{
    struct topic_writer *writer = topology->writers[stage];
    struct sql_txn *txn = topology->state.txn;
    enum status st = ST_OK;
    for (uint32_t i = 0; st == ST_OK && i < writer->topic.partition_count; i++) {
        struct partition_output *output = &writer->partitions[i];
        end_batch(writer, output);
        if (output->full_count != 0)
            st = topic_log_append_within(&(struct topic_log){txn->data, &writer->topic, i}, output->full,
                                         output->full_count, &txn->data_error);
        buf_deinit(&output->records);
        *output = (struct partition_output){0};
    }
    arena_reset(&writer->arena);
    writer->bytes = 0;
    return topic_status_ok(&txn->runtime, st, topology->err) ||
           topology_blame(&topology->spec.stages[stage], topology->err);
}

/* A text is the key as it is, and any other value as JSON. A null, or a member that is missing, is no key. */
static bool find_key(struct topic_writer *writer, struct sql_context *context, const char *member, struct bytes object,
                     struct bytes *out)
{
    struct bytes node;
    if (member == NULL || !jsonb_find(object, bytes_str(member), &node) || jsonb_kind(node) == JSON_KIND_NULL)
        return true;
    buf_clear(&writer->key);
    if (jsonb_kind(node) != JSON_KIND_STRING && !jsonb_format(context, node, &writer->key)) return false;
    *out = jsonb_kind(node) == JSON_KIND_STRING ? jsonb_string(node) : buf_view(&writer->key);
    return true;
}

static bool write_record(struct topology *topology, size_t stage, struct sql_context *context, struct bytes object)
{
    struct topic_writer *writer = topology->writers[stage];
    struct topic_record record = {.time_ms = writer->now_ms};
    size_t bytes_max = topic_batch_bytes_max(&writer->topic.settings);
    uint32_t count = writer->topic.partition_count;
    buf_clear(&writer->value);
    if (!jsonb_format(context, object, &writer->value) ||
        !find_key(writer, context, topology->spec.stages[stage].key_member, object, &record.key))
        return false;
    record.value = buf_view(&writer->value);
    size_t bytes = BATCH_HEADER_BYTES + RECORD_OVERHEAD_BYTES + record.key.n + record.value.n;
    if (bytes > bytes_max)
        return topology_give_up(topology, stage, object, "the record exceeds the topic's max.message.bytes", "");
    if (record.key.p == NULL && topic_setting_has(&writer->topic.settings, TOPIC_CLEANUP_POLICY, "compact"))
        return topology_give_up(topology, stage, object, "the topic is compacted, so a record needs a key", "");
    struct partition_output *output =
        &writer->partitions[record.key.p != NULL ? topic_partition_of_key(record.key, count)
                                                 : topology->checkpoint.number % count];
    if (output->records.n + bytes > MIN(bytes_max, (size_t)WRITTEN_BATCH_BYTES)) end_batch(writer, output);
    record.offset = output->count++;
    topic_record_encode(&record, &(struct record_batch){.first_time_ms = writer->now_ms}, &output->records);
    writer->bytes += bytes;
    return writer->bytes < BATCH_BYTES || flush_writer(topology, stage);
}

bool topic_stage_write(struct topology *topology, size_t stage, struct records input)
{
    struct arena arena = {0};
    struct sql_context context = job_session_context(topology->session, &arena, topology->err);
    bool ok = topology->writers[stage] != NULL || open_writer(topology, stage);
    for (size_t i = 0; ok && i < input.count; i++) ok = write_record(topology, stage, &context, input.items[i]);
    arena_deinit(&arena);
    return ok || topology_blame(&topology->spec.stages[stage], topology->err);
}

bool topic_stages_flush(struct topology *topology)
{
    for (size_t i = 0; i < topology->spec.stage_count; i++)
        if (topology->writers[i] != NULL && !flush_writer(topology, i)) return false;
    return true;
}

void topic_stages_end(struct topology *topology)
{
    for (size_t i = 0; i < topology->spec.stage_count; i++) {
        struct topic_writer *writer = topology->writers[i];
        if (writer == NULL) continue;
        for (uint32_t p = 0; p < writer->topic.partition_count; p++) buf_deinit(&writer->partitions[p].records);
        arena_deinit(&writer->arena);
        buf_deinit(&writer->key);
        buf_deinit(&writer->value);
        mem_free(writer->partitions);
        mem_free(writer);
        topology->writers[i] = NULL;
    }
}
