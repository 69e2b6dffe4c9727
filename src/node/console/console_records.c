/* console_records.c - a page of a topic's records, partition after partition. Bytes travel in hex.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The request has `topic`, and optionally one `partition`; `start`, the first offset in each partition, which counts from the end if it
 * is negative; `search`, a text in the key or the value; and `from`, the `next` of the previous answer. A request reads a bounded
 * amount, so an answer may have a `next` and no `records`. */
#include "data/shares.h"
#include "node/console/console_internal.h"
#include "topic/topic_log.h"

#define TIMEOUT_NS (8 * NS_PER_S)
enum {
    RECORDS_MAX = 50,
    PARTITIONS_READ_MAX = 256,
    BYTES_READ_MAX = 32 << 20,
    SHOWN_BYTES_MAX = 16 << 10,
    NAME_BYTES_MAX = 1 << 10, /* of a key, and of a header's name and value */
    HEADERS_MAX = 20,
};

struct search {
    struct console_request *request;
    struct bytes text;
    struct topic_log log;
    int64_t offset; /* the next to be looked at; -1: the partition has not been begun */
    struct record_cursor cursor;
    size_t found, bytes_read;
    bool is_full;
    enum status status;
};

static void put_beginning(struct json *j, const char *name, struct bytes data, size_t bytes_max)
{
    if (data.p == NULL) {
        json_put_null(j, name);
        return;
    }
    json_begin_object(j, name);
    console_put_hex(j, "hex", bytes_of(data.p, MIN(data.n, bytes_max)));
    json_put_u64(j, "length", data.n);
    json_end_object(j);
}

static void put_record(struct json *j, uint32_t partition, const struct topic_record *record)
{
    struct reader headers = reader_of(record->headers);
    struct bytes name, value;
    json_begin_object(j, NULL);
    json_put_u64(j, "partition", partition);
    json_put_i64(j, "offset", record->offset);
    json_put_i64(j, "time_ms", record->time_ms);
    put_beginning(j, "key", record->key, NAME_BYTES_MAX);
    put_beginning(j, "value", record->value, SHOWN_BYTES_MAX);
    json_begin_array(j, "headers");
    for (size_t i = 0; i < HEADERS_MAX && topic_record_next_header(&headers, &name, &value); i++) {
        json_begin_array(j, NULL);
        put_beginning(j, NULL, name, NAME_BYTES_MAX);
        put_beginning(j, NULL, value, NAME_BYTES_MAX);
        json_end_array(j);
    }
    json_end_array(j);
    json_put_bool(j, "more_headers", reader_left(&headers) != 0);
    json_end_object(j);
}

static bool contains(struct bytes data, struct bytes text)
{
    return text.n == 0 || (data.n != 0 && memmem(data.p, data.n, text.p, text.n) != NULL);
}

static bool search_batch(void *ctx, const struct stored_batch *stored)
{
    struct search *s = ctx;
    struct error *err = &s->request->err;
    struct topic_record record;
    if (!stored_batch_counts(stored)) {
        s->offset = stored->end;
        s->bytes_read += stored->encoded.n;
        s->is_full = s->bytes_read > BYTES_READ_MAX;
        return !s->is_full;
    }
    s->status = topic_log_open_batch(&s->log, &stored->batch, &s->cursor, err);
    while (s->status == ST_OK && record_cursor_next(&s->cursor, &record)) {
        s->status = data_yield(s->log.session, err);
        if (record.offset < s->offset) continue;
        bool matches = contains(record.key, s->text) || contains(record.value, s->text);
        s->offset = record.offset;
        s->is_full = s->bytes_read > BYTES_READ_MAX || (matches && s->found == RECORDS_MAX);
        if (s->is_full) return false;
        if (matches) put_record(&s->request->answer, s->log.partition, &record);
        s->found += matches;
        s->bytes_read += BATCH_HEADER_BYTES + record.encoded.n; /* each may be a batch */
    }
    if (s->status == ST_OK && s->cursor.rest.failed) s->status = error_set(err, ST_CORRUPT, "a record is damaged");
    return s->status == ST_OK;
}

static enum status search_partition(struct search *s, int64_t start)
{
    struct topic_head head;
    enum status st = topic_log_head(&s->log, &head, &s->request->err);
    if (st != ST_OK) return st;
    if (s->offset < 0) s->offset = start < 0 ? topic_stable_end(&head) + start : start;
    s->offset = MAX(s->offset, head.start);
    st = topic_log_read_stable(&s->log, s->offset, topic_stable_end(&head), head.aborts_end, search_batch, s,
                               &s->request->err);
    return st != ST_OK ? st : s->status;
}

static enum status search_topic(struct search *s)
{
    struct console_request *r = s->request;
    json_int_t first = 0, start = 0, offset = -1;
    if (json_unpack((json_t *)r->body, "{s?I s?I s?{sI sI}}", "partition", &first, "start", &start, "from", "partition",
                    &first, "offset", &offset) != 0)
        return error_set(&r->err, ST_INVALID, "partitions and offsets must be whole numbers");
    if (first < 0 || first >= s->log.topic->partition_count)
        return error_set(&r->err, ST_NOT_FOUND, "the topic has no such partition");
    s->log.partition = (uint32_t)first;
    s->offset = offset;
    uint32_t end = json_object_get(r->body, "partition") != NULL ? s->log.partition + 1 : s->log.topic->partition_count;
    enum status st = ST_OK;
    json_begin_array(&r->answer, "records");
    for (; s->log.partition < end && s->log.partition < first + PARTITIONS_READ_MAX; s->log.partition++) {
        st = search_partition(s, start);
        if (st != ST_OK || s->is_full) break;
        s->offset = -1;
    }
    json_end_array(&r->answer);
    if (s->log.partition == end) return st;
    json_begin_object(&r->answer, "next");
    json_put_u64(&r->answer, "partition", s->log.partition);
    json_put_i64(&r->answer, "offset", s->offset);
    json_end_object(&r->answer);
    return st;
}

enum status console_records(struct console_request *r)
{
    struct topic topic;
    struct search s = {r, bytes_str(console_field(r, "search")), {data_session_open(r->data, r->principal), &topic}};
    share_enter(r->data, r->principal);
    data_set_deadline(s.log.session, TIMEOUT_NS);
    enum status st = topic_open(s.log.session, bytes_str(console_field(r, "topic")), MAY_READ, &topic, &r->err);
    if (st == ST_OK) st = search_topic(&s);
    record_cursor_deinit(&s.cursor);
    data_session_close(s.log.session);
    return st;
}
