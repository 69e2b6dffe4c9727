/* dynamo_streams.c - DynamoDB Streams.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A stream has one shard, which never ends. A place in it is a commit timestamp and the number of the table's changes in that commit
 * that have been read. A sequence number is those two in decimal, and an iterator is one after the stream's ARN. So a node keeps
 * nothing between two requests. */
#include "dynamo/dynamo_streams.h"

#include <inttypes.h>
#include <stdlib.h>

#include "data/changes/project_holds.h"
#include "sql/catalog/replication/slots.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/replication/row_changes.h"
#include "sql/storage/rows/row.h"
#include "sql/storage/rows/row_stamp.h"

#define HOLD_NAME "dynamodb-streams"
#define WINDOW_MS (UINT64_C(24) * 3600 * 1000)
#define SHARD_ID  "shardId-00000000000000000001-00000001"
#define ALL_READ  UINT32_MAX

enum {
    TS_DIGITS = 20,
    READ_DIGITS = 10,
    RECORDS_MAX = 1000,
    RECORDS_BYTES = 1 << 20,
    STEPS_MAX = 64,
    LISTED_MAX = 100
};

struct place {
    hlc_t ts;
    uint32_t read;
};

/* ---- the hold ---- */

static bool ensure_hold(struct dynamo_request *request, struct catalog_hold *out)
{
    struct sql_txn *txn = request->txn;
    *out = (struct catalog_hold){HOLD_NAME, "dynamodb", txn->database->table, HOLD_NEEDS_VERSIONS,
                                 .window_ms = WINDOW_MS};
    return sql_txn_ok(txn, data_hold_ensure(txn->side, out, &txn->data_error), request->err);
}

bool dynamo_begin_stream(struct dynamo_request *request, struct dynamo_table *table)
{
    struct catalog_hold hold;
    if (!table->stream.enabled || table->stream.since != 0) return true;
    if (!ensure_hold(request, &hold) || !slots_current_time(request->txn, &table->stream.since, request->err))
        return false;
    table->stream.since = MAX(table->stream.since, hold.position);
    return true;
}

/* The table of the next stream by the order of oids, which begins with 0; NULL at the end. */
static const struct dynamo_table *next_streamed(struct sql_txn *txn, uint32_t *after_oid)
{
    uint32_t link = link_of_id(LINK_NAMESPACE, schema_find_namespace(&txn->names, DYNAMO_SCHEMA));
    for (const struct relation *relation; (relation = schema_next_linked(&txn->names, link, after_oid)) != NULL;) {
        const struct dynamo_table *table = dynamo_table_of(txn, relation);
        if (table != NULL && table->stream.enabled) return table;
    }
    return NULL;
}

/* It looks again after a drop, as another client may be enabling a stream. */
static bool settle(struct dynamo_request *request, void *ctx)
{
    struct sql_txn *txn = request->txn;
    struct catalog_hold hold;
    for (;;) {
        if (!catalog_refresh(txn, request->err)) return false;
        if (next_streamed(txn, &(uint32_t){0}) != NULL) return ensure_hold(request, &hold);
        if (!data_find_hold(data_of(txn->side), HOLD_NAME, &hold)) return true;
        enum status st = data_hold_drop(txn->side, HOLD_NAME, &txn->data_error);
        if (st != ST_NOT_FOUND && !sql_txn_ok(txn, st, request->err)) return false;
    }
}

bool dynamo_settle_streams(struct dynamo_request *request) { return dynamo_transact(request, settle, NULL); }

/* ---- names ---- */

static const char *sequence_number(struct dynamo_request *request, struct place place)
{
    return arena_printf(&request->arena, "%0*" PRIu64 "%0*" PRIu32, TS_DIGITS, place.ts, READ_DIGITS, place.read);
}

static bool read_place(struct bytes text, const char *parameter, struct place *out, struct sql_error *err)
{
    uint64_t numbers[2] = {0};
    bool fits = text.n > READ_DIGITS && text.n <= TS_DIGITS + READ_DIGITS;
    for (size_t i = 0; fits && i < text.n; i++) {
        uint64_t *number = &numbers[i >= text.n - READ_DIGITS];
        fits = ascii_is_digit(text.p[i]) && *number < INT64_MAX / 10;
        *number = *number * 10 + (uint64_t)(text.p[i] - '0');
    }
    *out = (struct place){numbers[0], (uint32_t)numbers[1]};
    return (fits && numbers[0] > 1 && numbers[1] <= ALL_READ) || dynamo_invalid(err, "Invalid %s", parameter);
}

static bool open_stream(struct dynamo_request *request, struct bytes arn, unsigned privileges,
                        const struct dynamo_table **out)
{
    const uint8_t *end = arn.n != 0 ? memmem(arn.p, arn.n, "/stream/", strlen("/stream/")) : NULL;
    if (end == NULL || !text_is(utf8_clip(arn, 4), "arn:")) return dynamo_invalid(request->err, "Invalid StreamArn");
    if (!catalog_refresh(request->txn, request->err) ||
        !dynamo_open_table(request, bytes_of(arn.p, (size_t)(end - arn.p)), privileges, out))
        return false;
    struct bytes label = text_from(arn, (size_t)(end - arn.p) + strlen("/stream/"));
    return ((*out)->stream.enabled && text_is(label, definition_stream_label(&request->arena, *out))) ||
           sql_fail(request->err, DYNAMO_NOT_FOUND, "Requested resource not found: Stream: %.*s not found", SHOWN(arn));
}

static bool open_named_stream(struct dynamo_request *request, unsigned privileges, const struct dynamo_table **out)
{
    struct bytes arn = {0};
    return parameter_text(request->parameters, "StreamArn", &arn, request->err) &&
           open_stream(request, arn, privileges, out);
}

static void answer_iterator(struct dynamo_request *request, const char *key, const struct dynamo_table *table,
                            struct place place)
{
    json_put_text(&request->answer, key,
                  arena_printf(&request->arena, "%s|%s", definition_stream_arn(&request->arena, table),
                               sequence_number(request, place)));
}

/* ---- describing ---- */

static void answer_stream(struct dynamo_request *request, const struct dynamo_table *table)
{
    json_put_text(&request->answer, "StreamArn", definition_stream_arn(&request->arena, table));
    json_put_text(&request->answer, "StreamLabel", definition_stream_label(&request->arena, table));
    json_put_bytes(&request->answer, "TableName", table->name);
}

bool dynamo_list_streams(struct dynamo_request *request)
{
    struct bytes name = {0}, after_arn = {0};
    const struct dynamo_table *table, *last = NULL;
    int64_t limit = LISTED_MAX;
    if (!parameter_text(request->parameters, "TableName", &name, request->err) ||
        !parameter_text(request->parameters, "ExclusiveStartStreamArn", &after_arn, request->err) ||
        !parameter_integer(request->parameters, "Limit", 1, LISTED_MAX, &limit, request->err) ||
        !catalog_refresh(request->txn, request->err) ||
        (name.p != NULL && !dynamo_open_table(request, name, 0, &table)) ||
        (after_arn.p != NULL && !open_stream(request, after_arn, 0, &last)))
        return false;
    json_begin_array(&request->answer, "Streams");
    for (uint32_t after = last != NULL ? last->relation->oid : 0;
         (table = next_streamed(request->txn, &after)) != NULL;) {
        if (name.p != NULL && !bytes_equal(name, table->name)) continue;
        if (limit-- == 0) break;
        json_begin_object(&request->answer, NULL);
        answer_stream(request, last = table);
        json_end_object(&request->answer);
    }
    json_end_array(&request->answer);
    if (table != NULL && last != NULL)
        json_put_text(&request->answer, "LastEvaluatedStreamArn", definition_stream_arn(&request->arena, last));
    return true;
}

bool dynamo_describe_stream(struct dynamo_request *request)
{
    struct json *out = &request->answer;
    const struct dynamo_table *table;
    struct bytes after = {0};
    if (!open_named_stream(request, 0, &table) ||
        !parameter_text(request->parameters, "ExclusiveStartShardId", &after, request->err))
        return false;
    json_begin_object(out, "StreamDescription");
    answer_stream(request, table);
    json_put_text(out, "StreamStatus", "ENABLED");
    json_put_text(out, "StreamViewType", stream_view_names[table->stream.view]);
    json_put_u64(out, "CreationRequestDateTime", hlc_ms(table->stream.since) / 1000);
    definition_describe_keys(out, &table->primary);
    json_begin_array(out, "Shards");
    if (bytes_compare(after, bytes_str(SHARD_ID)) < 0) {
        json_begin_object(out, NULL);
        json_put_text(out, "ShardId", SHARD_ID);
        json_begin_object(out, "SequenceNumberRange");
        json_put_text(out, "StartingSequenceNumber", sequence_number(request, (struct place){table->stream.since + 1}));
        json_end_object(out);
        json_end_object(out);
    }
    json_end_array(out);
    json_end_object(out);
    return true;
}

/* ---- reading ---- */

static hlc_t read_after(struct place place) { return place.read == ALL_READ ? place.ts : place.ts - 1; }

static bool trimmed(struct sql_error *err)
{
    return sql_fail(err, DYNAMO_TRIMMED, "The records from that place on are no longer kept");
}

bool dynamo_get_shard_iterator(struct dynamo_request *request)
{
    enum { TRIM_HORIZON, LATEST, AT, AFTER };
    static const char *const types[] = {"TRIM_HORIZON", "LATEST", "AT_SEQUENCE_NUMBER", "AFTER_SEQUENCE_NUMBER", NULL};
    struct sql_error *err = request->err;
    const struct dynamo_table *table;
    struct bytes shard = {0}, number = {0};
    struct catalog_hold hold;
    int type = 0;
    if (!parameter_require(request->parameters, "ShardIteratorType", err) ||
        !parameter_choice(request->parameters, "ShardIteratorType", types, &type, err) ||
        !parameter_text(request->parameters, "ShardId", &shard, err) ||
        !parameter_text(request->parameters, "SequenceNumber", &number, err) ||
        !open_named_stream(request, MAY_READ, &table) || !ensure_hold(request, &hold))
        return false;
    if (!text_is(shard, SHARD_ID)) return sql_fail(err, DYNAMO_NOT_FOUND, "Requested resource not found: Shard");
    if ((type >= AT) != (number.p != NULL))
        return dynamo_invalid(err, "SequenceNumber goes with AT_SEQUENCE_NUMBER and AFTER_SEQUENCE_NUMBER");
    hlc_t horizon = MAX(table->stream.since, hold.position);
    struct place place = {horizon, ALL_READ};
    if (type == LATEST && !slots_current_time(request->txn, &place.ts, err)) return false;
    if (type >= AT && !read_place(number, "SequenceNumber", &place, err)) return false;
    if (type == AT && place.read != 0) place.read--;
    if (type == LATEST) place.ts = MAX(place.ts, horizon);
    if (read_after(place) < horizon) return trimmed(err);
    answer_iterator(request, "ShardIterator", table, place);
    return true;
}

struct page {
    struct dynamo_request *request;
    const struct dynamo_table *table;
    struct place start, place;
    int64_t left;
    bool full;      /* which is why the sink has failed */
    bool is_expiry; /* the change at hand is a deletion by the time to live */
};

static bool wants(void *ctx, const struct relation *table)
{
    return table->oid == ((struct page *)ctx)->table->relation->oid;
}

static bool read_item(struct page *page, const struct relation *table, struct bytes stored, struct attribute *out)
{
    struct table_row row = {0};
    struct value *values;
    if (table->column_count <= item_column(page->table) || table->columns[item_column(page->table)].type != TYPE_JSONB)
        return trimmed(page->request->err);
    if (!row_decode(table, stored, NULL, &page->request->arena, &values, page->request->err)) return false;
    row.values = values;
    return dynamo_item_of_row(page->request, page->table, &row, out);
}

static size_t answer_image(struct dynamo_request *request, const char *key, const struct attribute *item)
{
    item_print(item, dynamo_answer_value(request, key));
    return item_size(item);
}

static bool answer_record(struct page *page, const struct relation *table, struct bytes before, struct bytes after)
{
    struct dynamo_request *request = page->request;
    struct json *out = &request->answer;
    enum stream_view view = page->table->stream.view;
    struct attribute old = {0}, new = {0}, keys = {.type = ATTRIBUTE_MAP};
    if ((before.p != NULL && !read_item(page, table, before, &old)) ||
        (after.p != NULL && !read_item(page, table, after, &new)))
        return false;
    for (size_t i = 0; i < page->table->primary.key_count; i++) {
        const struct attribute *key = attribute_member(after.p != NULL ? &new : &old,
                                                       page->table->primary.keys[i].name);
        if (key != NULL) attribute_put_member(&request->arena, &keys, *key);
    }
    json_begin_object(out, NULL);
    json_put_text(out, "eventID",
                  arena_printf(&request->arena, "%016" PRIx64 "%08" PRIx32 "%08" PRIx32, page->place.ts,
                               page->place.read, table->oid));
    json_put_text(out, "eventName", before.p == NULL ? "INSERT" : after.p == NULL ? "REMOVE" : "MODIFY");
    json_put_text(out, "eventVersion", "1.1");
    json_put_text(out, "eventSource", "aws:dynamodb");
    json_put_text(out, "awsRegion", "local");
    if (page->is_expiry) {
        json_begin_object(out, "userIdentity");
        json_put_text(out, "Type", "Service");
        json_put_text(out, "PrincipalId", "dynamodb.amazonaws.com");
        json_end_object(out);
    }
    json_begin_object(out, "dynamodb");
    json_put_u64(out, "ApproximateCreationDateTime", hlc_ms(page->place.ts) / 1000);
    size_t size = answer_image(request, "Keys", &keys);
    if (after.p != NULL && (view == VIEW_NEW || view == VIEW_BOTH)) size += answer_image(request, "NewImage", &new);
    if (before.p != NULL && (view == VIEW_OLD || view == VIEW_BOTH)) size += answer_image(request, "OldImage", &old);
    json_put_text(out, "SequenceNumber", sequence_number(request, page->place));
    json_put_u64(out, "SizeBytes", size);
    json_put_text(out, "StreamViewType", stream_view_names[view]);
    json_end_object(out);
    json_end_object(out);
    return true;
}

static bool add_record(struct page *page, hlc_t ts, const struct relation *table, struct bytes before,
                       struct bytes after)
{
    page->full = page->left == 0 || page->request->body.n >= RECORDS_BYTES;
    if (page->full) return false;
    page->place = (struct place){ts, ts == page->place.ts ? page->place.read + 1 : 1};
    if ((ts == page->start.ts && page->place.read <= page->start.read) ||
        bytes_equal(row_without_stamp(before), row_without_stamp(after)))
        return true;
    struct arena_mark mark = arena_mark(&page->request->arena);
    bool ok = answer_record(page, table, before, after);
    arena_release(&page->request->arena, mark);
    page->left--;
    return ok;
}

/* SQL can give an item another key, which takes two records. */
static bool add_change(void *ctx, hlc_t ts, const struct changed_row *row, struct sql_error *err)
{
    const struct bytes none = {0};
    ((struct page *)ctx)->is_expiry = row->flags & ROW_HAS_EXPIRED;
    if (row->flags & ROW_HAS_MADE_WAY) return add_record(ctx, ts, row->table, none, row->after);
    if (!(row->flags & ROW_GETS_OTHER_KEY)) return add_record(ctx, ts, row->table, row->before, row->after);
    return add_record(ctx, ts, row->table, row->before, none) && add_record(ctx, ts, row->table, none, row->after);
}

/* A stream has no record for that, so the reader gets what came before, and then an error. */
static bool note_truncated(void *ctx, hlc_t ts, struct truncation truncation, struct sql_error *err)
{
    struct page *page = ctx;
    for (size_t i = 0; i < truncation.count; i++) {
        if (!wants(page, truncation.tables[i])) continue;
        page->full = page->place.ts != 0 && page->place.ts != page->start.ts;
        return sql_fail(err, DYNAMO_TRIMMED, "The table was truncated through SQL");
    }
    return true;
}

static bool note_commit(void *ctx, hlc_t ts, struct sql_error *err) { return true; }
static void note_schema(void *ctx) {}

/* Reads until the page is full or nothing is left. It gives up sooner if it has only passed the changes of other tables. */
static bool fill_page(struct page *page)
{
    struct dynamo_request *request = page->request;
    struct row_change_sink sink = {page, wants, add_change, note_truncated, note_commit, note_schema};
    struct row_changes *changes = NULL;
    struct version_reader *idle = NULL;
    hlc_t after = read_after(page->start);
    bool ok = row_changes_open(request->txn, after, sink, &changes, request->err);
    for (int step = 0; ok && idle == NULL && (step < STEPS_MAX || row_changes_done(changes) <= page->start.ts); step++)
        ok = row_changes_step(changes, &idle, request->err);
    if (page->place.ts == 0 || (page->place.ts == page->start.ts && page->place.read < page->start.read))
        page->place = page->start;
    if (ok && row_changes_done(changes) >= page->place.ts)
        page->place = (struct place){row_changes_done(changes), ALL_READ};
    row_changes_close(changes);
    if (ok || page->full) return true;
    return strcmp(request->err->sqlstate, "72000") == 0 ? trimmed(request->err) : false;
}

bool dynamo_get_records(struct dynamo_request *request)
{
    struct page page = {request, .left = RECORDS_MAX};
    struct bytes iterator = {0};
    if (!parameter_text(request->parameters, "ShardIterator", &iterator, request->err) ||
        !parameter_integer(request->parameters, "Limit", 1, RECORDS_MAX, &page.left, request->err))
        return false;
    const uint8_t *bar = iterator.n != 0 ? memchr(iterator.p, '|', iterator.n) : NULL;
    if (bar == NULL) return dynamo_invalid(request->err, "Invalid ShardIterator");
    size_t arn_bytes = (size_t)(bar - iterator.p);
    if (!read_place(text_from(iterator, arn_bytes + 1), "ShardIterator", &page.start, request->err) ||
        !open_stream(request, bytes_of(iterator.p, arn_bytes), MAY_READ, &page.table))
        return false;
    if (read_after(page.start) < page.table->stream.since) return trimmed(request->err);
    json_begin_array(&request->answer, "Records");
    if (!fill_page(&page)) return false;
    json_end_array(&request->answer);
    answer_iterator(request, "NextShardIterator", page.table, page.place);
    return true;
}
