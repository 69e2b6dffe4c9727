/* version_log.c - what each commit has changed in a partition, in the order of commit timestamps.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/view/version_log.h"

#include "model/kv/kv_internal.h"
#include "model/view/version_notes.h"

#define ROW_BYTES     (32u << 10) /* a row ends with the version that takes it beyond this */
#define CHUNK_BIT     (UINT64_C(1) << 63)
#define JOURNALED_BIT (1u << 30)

enum { KIND_AT = 8, OP_TS_AT = 9, NUMBER_AT = 17 };

struct version_mark version_mark_after(hlc_t ts)
{
    struct version_mark mark = {0};
    put_be64(mark.bytes, ts);
    mark.bytes[KIND_AT] = VERSION_KINDS;
    return mark;
}

hlc_t version_mark_covers(const struct version_mark *m)
{
    hlc_t ts = version_mark_ts(m);
    return m->bytes[KIND_AT] >= VERSION_KINDS || ts == 0 ? ts : ts - 1;
}

bool version_mark_is_chunk(const struct version_mark *m) { return (get_be64(m->bytes + OP_TS_AT) & CHUNK_BIT) != 0; }

bool version_mark_is_journaled(const struct version_mark *m)
{
    return (get_be32(m->bytes + NUMBER_AT) & JOURNALED_BIT) != 0;
}

struct version_mark version_mark_get(struct reader *in)
{
    struct version_mark mark = {0};
    struct bytes stored = reader_bytes(in, sizeof mark.bytes);
    if (!in->failed) memcpy(mark.bytes, stored.p, sizeof mark.bytes);
    return mark;
}

bool version_row(const struct row_parts *p, struct version_mark *out)
{
    if (p->space != SPACE_CHANGE || p->rest.n != sizeof out->bytes) return false;
    memcpy(out->bytes, p->rest.p, sizeof out->bytes);
    return true;
}

void version_row_key(struct buf *out, uint32_t table, const struct point *at, const struct version_mark *mark)
{
    row_prefix(out, table, at, SPACE_CHANGE);
    buf_put(out, mark->bytes, sizeof mark->bytes);
}

bool logged_version_get(struct reader *in, struct logged_version *out)
{
    if (in->failed || reader_left(in) == 0) return false;
    out->key = reader_lp(in);
    out->before = reader_lp(in);
    out->after = reader_lp(in);
    return !in->failed;
}

/* ---- writing ---- */

static void put_state(struct bytes encoded_head, struct buf *out)
{
    struct kv_head head;
    if (encoded_head.n == 0) {
        buf_put_varint(out, 0);
        return;
    }
    bool is_string = kv_head_decode(encoded_head, &head) && head.type == KV_STRING;
    struct bytes text = is_string ? head.text : BYTES_LIT("");
    buf_put_varint(out, 1 + text.n);
    buf_put_u8(out, encoded_head.p[0]);
    buf_put_bytes(out, text);
}

static void put_row(struct op_view *view, hlc_t commit_ts, enum version_kind kind, uint64_t writer, uint32_t number,
                    struct bytes value)
{
    struct point at = place_changes(view->lo->slot < SLOT_ORDERED, view->lo);
    struct version_mark mark;
    struct buf row = {0};
    put_be64(mark.bytes, commit_ts);
    mark.bytes[KIND_AT] = (uint8_t)kind;
    put_be64(mark.bytes + OP_TS_AT, writer);
    put_be32(mark.bytes + NUMBER_AT, number);
    version_row_key(&row, view->table, &at, &mark);
    view->put(view->ctx, buf_view(&row), value);
    buf_deinit(&row);
}

static void write_row(struct version_writer *w, enum version_kind kind)
{
    put_row(w->view, w->commit_ts, kind, w->view->ts, w->number++ | (w->is_journaled ? JOURNALED_BIT : 0),
            buf_view(&w->pending[kind]));
    buf_clear(&w->pending[kind]);
}

void version_log_put_chunk(struct op_view *view, hlc_t commit_ts, uint64_t attempt, uint32_t number, struct bytes chunk)
{
    put_row(view, commit_ts, VERSION_INSERT, attempt | CHUNK_BIT, number, chunk);
}

void version_writer_add(struct version_writer *w, struct bytes key, struct bytes old_head, struct bytes new_head)
{
    if (w->view == NULL || (old_head.n == 0 && new_head.n == 0)) return;
    enum version_kind kind = new_head.n == 0 ? VERSION_DELETE : old_head.n == 0 ? VERSION_INSERT : VERSION_UPDATE;
    struct buf *out = &w->pending[kind];
    buf_put_lp(out, key);
    put_state(old_head, out);
    put_state(new_head, out);
    if (out->n >= ROW_BYTES) write_row(w, kind);
}

void version_writer_end(struct version_writer *w)
{
    for (enum version_kind kind = 0; kind < VERSION_KINDS; kind++) {
        if (w->pending[kind].n != 0) write_row(w, kind);
        buf_deinit(&w->pending[kind]);
    }
}

/* ---- notes ---- */

bool version_note_decode(struct bytes key, struct version_note *out)
{
    struct reader in = reader_of(key);
    uint8_t kind = reader_u8(&in);
    if (kind >= NOTE_KINDS) return false;
    out->kind = (enum version_note_kind)kind;
    out->lo = reader_lp(&in);
    out->hi = reader_lp(&in);
    out->suffix = reader_lp(&in);
    return reader_done(&in);
}

struct version_writer version_notes_begin(struct op_view *view)
{
    return (struct version_writer){.view = version_log_is_on(view) ? view : NULL, .commit_ts = view->ts};
}

void version_writer_note(struct version_writer *w, const struct version_note *note)
{
    struct buf key = {0}, *out = &w->pending[VERSION_INSERT];
    if (w->view == NULL) return;
    buf_put_u8(&key, (uint8_t)note->kind);
    buf_put_lp(&key, note->lo);
    buf_put_lp(&key, note->hi);
    buf_put_lp(&key, note->suffix);
    buf_put_lp(out, buf_view(&key));
    put_state(BYTES_LIT(""), out);
    put_state(BYTES_LIT(""), out);
    buf_deinit(&key);
    if (out->n >= ROW_BYTES) write_row(w, VERSION_INSERT);
}
