/* stream.c - reads and appends to Redis streams.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/continuous/stream.h"

#include "model/kv/stream/kv_build_stream.h"
#include "query/session/session_internal.h"
#include "query/value/jsonb.h"

enum { PAGE_BYTES = 1 << 20, APPEND_ENTRIES = 256, SHOWN_BYTES = 100 };

#define SHOWN_TEXT(text) (int)MIN((text).n, (size_t)SHOWN_BYTES), (const char *)(text).p

/* A key-value table belongs to no database, so the user needs the grant itself, also through a view. */
bool stream_check_privilege(struct sql_session *session, struct stream_name name, struct sql_error *err)
{
    struct access_object table = {ON_TABLE, arena_string(&session->arena, name.table)};
    struct error refusal;
    enum status st = access_check(data_access(data_of(session->data)), session->principal, table, MAY_READ, &refusal);
    return st == ST_OK || sql_fail(err, st == ST_DENIED ? "42501" : "57P03", "permission denied: %s", refusal.text);
}

static bool run_op(struct sql_session *session, struct stream_name name, uint16_t opcode, uint8_t flags,
                   struct bytes body, struct buf *out_answer, struct sql_error *err)
{
    uint32_t table;
    buf_clear(out_answer);
    enum status st = data_table(session->side, name.table, &table, &session->data_error);
    if (st == ST_OK) st = data_run(session->side, table, opcode, flags, body, out_answer, &session->data_error);
    if (st == ST_NOT_FOUND)
        return sql_fail(err, "42P01", "key-value table \"%.*s\" does not exist", SHOWN_TEXT(name.table));
    return session_data_ok(session, st, err);
}

static bool refused(struct stream_name name, const struct result *answer, struct sql_error *err)
{
    struct bytes why = answer->tag == 'e' ? answer->bytes : BYTES_LIT("it is no plain stream");
    return sql_fail(err, "42809", "stream \"%.*s\" can't be used: %.*s", SHOWN_TEXT(name.key), SHOWN_TEXT(why));
}

bool stream_read_page(struct stream_reader *reader, size_t count_max, struct sql_error *err)
{
    struct kv_id first = {reader->position.major, reader->position.minor + 1};
    struct buf body = {0};
    reader->entries_left = 0;
    reader->at_end = true;
    if (first.seq == 0 && first.ms++ == UINT64_MAX) return true;
    kv_build_xpart(&body, reader->name.key, false, first, KV_ID_MAX, count_max, PAGE_BYTES);
    bool ok = run_op(reader->session, reader->name, KV_XPART, OP_READ, buf_view(&body), &reader->page, err);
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
    return true;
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
    out->id = stream_next_field(&reader->rest);
    if (!result_next(&reader->rest, &fields)) return false;
    reader->position = position_of_id(out->id);
    out->time_ms = reader->position.major;
    out->field_count = result_inner(&fields) / 2;
    out->fields = reader->rest;
    for (size_t i = 0; i < 2 * out->field_count; i++) stream_next_field(&reader->rest);
    return true;
}

void stream_reader_deinit(struct stream_reader *reader) { buf_deinit(&reader->page); }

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

bool stream_append(struct sql_session *session, struct stream_name name, const struct bytes *objects, size_t count,
                   struct sql_error *err)
{
    struct arena scratch = {0};
    struct sql_context context = session_context(session, &scratch, err);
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
        ok = ok && run_op(session, name, KV_MULTI, 0, buf_view(&body), &answer, err) &&
             check_appended(name, buf_view(&answer), err);
        arena_reset(&scratch);
    }
    buf_deinit(&body);
    buf_deinit(&entry);
    buf_deinit(&answer);
    arena_deinit(&scratch);
    return ok;
}
