/* stream.c - reads and appends to Redis streams.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/continuous/readers/stream.h"

#include <inttypes.h>

#include "data/changes/wakeup.h"
#include "data/txn/key_reads.h"
#include "model/catalog/catalog.h"
#include "model/kv/stream/kv_build_stream.h"
#include "router/gate/gate.h"
#include "scalar/value/jsonb.h"
#include "sql/catalog/txn/branch_names.h"
#include "sql/catalog/txn/model_readers.h"
#include "sql/catalog/txn/txn.h"
#include "sql/continuous/readers/read_ahead.h"

enum { PAGE_BYTES = 1 << 20, APPEND_ENTRIES = 256, SHOWN_BYTES = 100 };

#define SHOWN_TEXT(text) (int)MIN((text).n, (size_t)SHOWN_BYTES), (const char *)(text).p

/* A key-value table belongs to no database, so the user needs the grant itself, also through a view. */
bool stream_check_privilege(struct sql_txn *txn, struct stream_name name, struct sql_error *err)
{
    if (!branch_resolve(&txn->runtime, BRANCH_TABLE, BRANCH_READS, &name.table, err)) return false;
    struct access_object table = {ON_TABLE, arena_string(&txn->arena, name.table)};
    struct error refusal;
    enum status st = data_authorize(txn->data, table, MAY_READ, &refusal);
    return st == ST_OK || sql_fail(err, st == ST_DENIED ? "42501" : "57P03", "permission denied: %s", refusal.text);
}

static bool run_op(struct sql_runtime *runtime, struct stream_name name, uint16_t opcode, uint8_t flags,
                   struct bytes body, struct buf *out_answer, struct sql_error *err)
{
    uint32_t table;
    buf_clear(out_answer);
    if (!branch_resolve(runtime, BRANCH_TABLE, flags & OP_READ ? BRANCH_READS : BRANCH_WRITES, &name.table, err))
        return false;
    enum status st = data_table(runtime->side, name.table, &table, runtime->data_error);
    if (st == ST_OK) st = data_run(runtime->side, table, opcode, flags, body, out_answer, runtime->data_error);
    if (st == ST_NOT_FOUND)
        return sql_fail(err, "42P01", "key-value table \"%.*s\" does not exist", SHOWN_TEXT(name.table));
    return runtime_ok(runtime, st, err);
}

static bool find_table(struct sql_runtime *runtime, struct stream_name name, uint32_t *out, struct sql_error *err)
{
    if (!branch_resolve(runtime, BRANCH_TABLE, BRANCH_READS, &name.table, err)) return false;
    enum status st = data_table(runtime->side, name.table, out, runtime->data_error);
    if (st == ST_NOT_FOUND)
        return sql_fail(err, "42P01", "key-value table \"%.*s\" does not exist", SHOWN_TEXT(name.table));
    return runtime_ok(runtime, st, err);
}

static bool read_at_snapshot(struct sql_runtime *runtime, struct stream_name name, uint16_t opcode, struct bytes body,
                             struct buf *out_answer, struct sql_error *err)
{
    struct key_op op = {0, name.key, opcode, body};
    buf_clear(out_answer);
    return find_table(runtime, name, &op.table, err) &&
           model_keys_ok(runtime, "read_stream", op.table,
                         txn_read_key(runtime->data, &op, out_answer, runtime->data_error), err);
}

bool stream_choose_moment(struct sql_txn *txn, struct stream_name name, bool *out_at_snapshot, struct sql_error *err)
{
    uint32_t table = 0;
    struct buf type = {0};
    bool ok = find_table(&txn->runtime, name, &table, err) &&
              model_listing_moment(txn, "read_stream", table, out_at_snapshot, err);
    const struct catalog *catalog = gate_catalog(data_gate(data_of(txn->data)));
    const struct catalog_table *known = gate_table(data_gate(data_of(txn->data)), table);
    if (ok && known != NULL && catalog_parts_of(catalog, known, name.key) != NULL) {
        *out_at_snapshot = false;
        return model_check_present(txn, "read_stream", "the key is salted", err);
    }
    ok = ok && (!*out_at_snapshot || read_at_snapshot(&txn->runtime, name, KV_TYPE, name.key, &type, err));
    buf_deinit(&type);
    return ok;
}

static bool refused(struct stream_name name, const struct result *answer, struct sql_error *err)
{
    struct bytes why = answer->tag == 'e' ? answer->bytes : BYTES_LIT("it is no plain stream");
    return sql_fail(err, "42809", "stream \"%.*s\" can't be used: %.*s", SHOWN_TEXT(name.key), SHOWN_TEXT(why));
}

/* False if no id can follow the reader's position. */
static bool build_page_request(const struct stream_reader *reader, size_t count_max, struct buf *out)
{
    struct kv_id first = {reader->position.major, reader->position.minor + 1};
    if (first.seq == 0 && first.ms++ == UINT64_MAX) return false;
    kv_build_xpart(out, reader->name.key, false, first, KV_ID_MAX, count_max, PAGE_BYTES);
    return true;
}

/* A copy of the reader that has taken all of the page. */
static struct stream_reader after_page(const struct stream_reader *reader)
{
    struct stream_reader later = *reader;
    for (struct stream_entry entry; stream_next_entry(&later, &entry);) {
    }
    return later;
}

/* The stream may have been trimmed past the position since stream_resume, and a page does not show that. So the stream is asked again,
 * unless the page is exactly what it had then. What has been trimmed by now counts as missed, and is left out of the page. */
static bool find_missed_before_page(struct stream_reader *reader, struct sql_error *err)
{
    struct stream_reader asking = {reader->runtime, reader->name};
    struct stream_summary stream;
    if (reader->passed + reader->entries_left == reader->added_at_resume &&
        stream_compare_ids(after_page(reader).position, reader->last_at_resume) == 0)
        return true;
    bool ok = stream_summarize(&asking, &stream, err);
    stream_reader_deinit(&asking);
    uint64_t removed = stream.added - stream.length;
    if (!ok || removed <= reader->passed ||
        (stream.length != 0 && stream_compare_ids(stream.first, reader->position) <= 0))
        return ok;
    reader->missed_before_page = removed - reader->passed;
    struct stream_reader next = *reader;
    for (struct stream_entry entry; stream_next_entry(&next, &entry) &&
                                    (stream.length == 0 || stream_compare_ids(next.position, stream.first) < 0);)
        *reader = next;
    reader->passed = removed;
    return true;
}

static bool ask_for_next_page(struct stream_reader *reader, size_t count_max, struct sql_error *err)
{
    struct stream_reader later = after_page(reader);
    struct buf body = {0};
    uint32_t table = 0;
    if (!find_table(reader->runtime, reader->name, &table, err)) return false;
    if (build_page_request(&later, count_max, &body))
        reader->ahead = read_ahead_start(reader->runtime->side, table, KV_XPART, buf_view(&body));
    buf_deinit(&body);
    return true;
}

bool stream_read_page(struct stream_reader *reader, size_t count_max, struct sql_error *err)
{
    struct buf body = {0};
    bool has_page = reader->ahead != NULL && read_ahead_finish(reader->ahead, reader->runtime->data, &reader->page);
    reader->ahead = NULL;
    reader->entries_left = reader->missed_before_page = 0;
    reader->at_end = true;
    if (!build_page_request(reader, count_max, &body)) return true;
    bool ok = has_page ||
              (reader->at_snapshot
                   ? read_at_snapshot(reader->runtime, reader->name, KV_XPART, buf_view(&body), &reader->page, err)
                   : run_op(reader->runtime, reader->name, KV_XPART, OP_READ, buf_view(&body), &reader->page, err));
    buf_deinit(&body);
    if (!ok) return false;
    struct result head = {0}, skipped, more, list;
    struct reader *in = &reader->rest;
    *in = reader_of(buf_view(&reader->page));
    if (!result_next(in, &head) || head.tag != 'a' || !result_next(in, &skipped) || !result_next(in, &skipped) ||
        !result_next(in, &more) || !result_next(in, &list))
        return refused(reader->name, &head, err);
    reader->entries_left = list.count;
    reader->at_end = more.number == 0;
    if (reader->knows_passed && reader->entries_left != 0 && !find_missed_before_page(reader, err)) return false;
    return reader->at_end || !reader->reads_ahead || ask_for_next_page(reader, count_max, err);
}

static struct position position_of_id(struct bytes id)
{
    struct position position = {0};
    uint64_t *part = &position.major;
    for (size_t i = 0; i < id.n; i++) {
        if (id.p[i] == '-') part = &position.minor;
        else *part = *part * 10 + (uint64_t)(id.p[i] - '0');
    }
    return position;
}

bool stream_next_entry(struct stream_reader *reader, struct stream_entry *out)
{
    struct result pair, fields;
    if (reader->entries_left == 0 || !result_next(&reader->rest, &pair)) return false;
    reader->entries_left--;
    reader->passed++;
    out->id = stream_next_field(&reader->rest);
    if (!result_next(&reader->rest, &fields)) return false;
    reader->position = position_of_id(out->id);
    out->time_ms = reader->position.major;
    out->field_count = result_inner(&fields) / 2;
    out->fields = reader->rest;
    for (size_t i = 0; i < 2 * out->field_count; i++) stream_next_field(&reader->rest);
    return true;
}

void stream_reader_deinit(struct stream_reader *reader)
{
    read_ahead_abandon(reader->ahead);
    reader->ahead = NULL;
    buf_deinit(&reader->page);
}

/* ---- entries that were removed before they were read ---- */

int stream_compare_ids(struct position a, struct position b)
{
    if (a.major != b.major) return a.major < b.major ? -1 : 1;
    return (a.minor > b.minor) - (a.minor < b.minor);
}

/* If the key holds no stream, reading its first page says so. */
bool stream_summarize(struct stream_reader *reader, struct stream_summary *out, struct sql_error *err)
{
    struct buf body = {0};
    buf_put_lp(&body, reader->name.key);
    buf_put_u8(&body, false); /* not FULL */
    buf_put_u64(&body, 1);
    bool ok = run_op(reader->runtime, reader->name, KV_XINFO_STREAM, OP_READ, buf_view(&body), &reader->page, err);
    buf_deinit(&body);
    struct reader in = reader_of(buf_view(&reader->page));
    struct result map, name, value;
    *out = (struct stream_summary){0};
    if (!ok || !result_next(&in, &map) || map.tag != 'm') return ok;
    while (result_next(&in, &name) && result_next(&in, &value) && result_inner(&value) == 0) {
        if (bytes_equal(name.bytes, BYTES_LIT("length"))) out->length = (uint64_t)value.number;
        if (bytes_equal(name.bytes, BYTES_LIT("entries-added"))) out->added = (uint64_t)value.number;
        if (bytes_equal(name.bytes, BYTES_LIT("recorded-first-entry-id"))) out->first = position_of_id(value.bytes);
        if (bytes_equal(name.bytes, BYTES_LIT("max-deleted-entry-id"))) out->deleted = position_of_id(value.bytes);
        if (bytes_equal(name.bytes, BYTES_LIT("last-generated-id"))) out->last = position_of_id(value.bytes);
    }
    return true;
}

static bool load_passed(struct stream_reader *reader, const struct state *state, uint16_t space)
{
    struct arena arena = {0};
    struct buf key = {0};
    struct bytes *stored;
    state_key_begin(state, space, &key);
    bool ok = state_get(state, (struct bytes[]){buf_view(&key)}, 1, &arena, &stored);
    struct reader in = reader_of(stored[0]);
    reader->knows_passed = stored[0].p != NULL;
    reader->passed = reader->knows_passed ? reader_varint(&in) : 0;
    buf_deinit(&key);
    arena_deinit(&arena);
    return ok;
}

/* A stream that has parts in several places is polled. */
static bool await_entries(const struct stream_reader *reader, const struct state *state)
{
    uint32_t table = 0;
    struct error ignored;
    if (state->wakeup == NULL) return true;
    if (!find_table(reader->runtime, reader->name, &table, state->err)) return false;
    if (wakeup_on_next_write(state->wakeup, reader->runtime->side, table, reader->name.key, &ignored) != ST_OK)
        wakeup_poll(state->wakeup);
    return true;
}

/* The stream tells how many entries lie behind the reader only if that has taken all that it holds, or none of them. */
bool stream_resume(struct stream_reader *reader, const struct state *state, uint16_t space, uint64_t *out_missed)
{
    struct stream_summary stream;
    *out_missed = 0;
    if (!load_passed(reader, state, space) || !await_entries(reader, state) ||
        !stream_summarize(reader, &stream, state->err))
        return false;
    reader->last_at_resume = stream.last;
    reader->added_at_resume = stream.added;
    int end_order = stream_compare_ids(stream.last, reader->position);
    if (end_order < 0 && stream.length != 0 && reader->knows_passed)
        return sql_fail(state->err, "55000",
                        "stream \"%.*s\" has begun anew with ids below %" PRIu64 "-%" PRIu64
                        ", which has been read: refresh the view, or run the topology again",
                        SHOWN_TEXT(reader->name.key), reader->position.major, reader->position.minor);
    bool holds_only_new = stream.length == 0 || stream_compare_ids(stream.first, reader->position) > 0;
    bool lacks_one = stream.added - stream.length == reader->passed + 1;
    reader->has_gaps_ahead = stream_compare_ids(stream.deleted, reader->position) > 0 && (!holds_only_new || lacks_one);
    bool starts_ahead = end_order < 0 && !reader->knows_passed;
    if (starts_ahead || (end_order != 0 && !holds_only_new)) return true;
    uint64_t passed = holds_only_new ? stream.added - stream.length : stream.added;
    if (reader->knows_passed && passed > reader->passed) *out_missed = passed - reader->passed;
    reader->was_deleted = reader->knows_passed && passed < reader->passed;
    reader->passed = passed;
    reader->knows_passed = true;
    return true;
}

bool stream_has_newer_entries(const struct stream_reader *reader)
{
    return stream_compare_ids(reader->position, reader->last_at_resume) > 0;
}

void stream_excuse_gaps(struct stream_reader *reader)
{
    reader->knows_passed = stream_compare_ids(reader->position, reader->last_at_resume) == 0;
    reader->passed = reader->added_at_resume;
    reader->forgets_passed = !reader->knows_passed;
}

bool stream_suspend(const struct stream_reader *reader, const struct state *state, uint16_t space)
{
    struct buf key = {0}, value = {0};
    if (!reader->knows_passed && !reader->forgets_passed) return true;
    state_key_begin(state, space, &key);
    buf_put_varint(&value, reader->passed);
    bool ok = reader->knows_passed ? state_put(state, buf_view(&key), buf_view(&value))
                                   : state_delete(state, buf_view(&key));
    buf_deinit(&key);
    buf_deinit(&value);
    return ok;
}

/* ---- appending ---- */

static bool build_entry(struct sql_context *context, struct bytes key, struct bytes object, struct buf *out)
{
    size_t count = jsonb_count(object);
    struct bytes *pairs = ARENA_ARRAY(context->arena, struct bytes, 2 * count);
    for (size_t i = 0; i < count; i++) {
        struct bytes member = jsonb_at(object, i);
        bool is_string = jsonb_kind(member) == JSON_KIND_STRING;
        buf_clear(out);
        if (!is_string && !jsonb_format(context, member, out)) return false;
        pairs[2 * i] = jsonb_key_at(object, i);
        pairs[2 * i + 1] = is_string ? jsonb_string(member) : bytes_in_arena(context->arena, buf_view(out));
    }
    buf_clear(out);
    kv_build_xadd(out, key, 0, KV_ID_AUTO, (struct kv_id){0}, &(struct kv_trim){0}, pairs, count);
    return true;
}

static bool check_appended(struct stream_name name, struct bytes answer, struct sql_error *err)
{
    struct reader in = reader_of(answer);
    struct result list = {0}, id = {0};
    if (!result_next(&in, &list) || list.tag != 'a') return refused(name, &list, err);
    for (uint64_t i = 0; i < list.count; i++)
        if (!result_next(&in, &id) || id.tag != 'b') return refused(name, &id, err);
    return true;
}

bool stream_append(struct sql_txn *txn, struct stream_name name, const struct bytes *objects, size_t count,
                   struct sql_error *err)
{
    struct arena scratch = {0};
    struct sql_context context = sql_txn_local_context(txn, &scratch, err);
    struct buf body = {0}, entry = {0}, answer = {0};
    bool ok = true;
    for (size_t first = 0, end = 0; ok && first < count; first = end) {
        for (size_t bytes = 0; end < count && end - first < APPEND_ENTRIES && bytes < PAGE_BYTES; end++)
            bytes += objects[end].n;
        buf_clear(&body);
        kv_build_multi(&body, NULL, 0, end - first);
        for (size_t i = first; ok && i < end; i++) {
            ok = build_entry(&context, name.key, objects[i], &entry);
            kv_build_multi_op(&body, KV_XADD, 0, buf_view(&entry));
        }
        ok = ok && run_op(&txn->runtime, name, KV_MULTI, 0, buf_view(&body), &answer, err) &&
             check_appended(name, buf_view(&answer), err);
        arena_reset(&scratch);
    }
    buf_deinit(&body);
    buf_deinit(&entry);
    buf_deinit(&answer);
    arena_deinit(&scratch);
    return ok;
}
