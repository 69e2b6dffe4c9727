/* txn_changed.c - exports what has become of some keys between two timestamps.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A collection that has kept its incarnation throughout is exported as a patch, so a long queue costs what was pushed and popped.
 * The patch has every element that was touched, with its last value. So it also fits the collection as it was at any time between
 * the two timestamps, such as a backup's moment. */
#include "model/txn/txn_changed.h"

#include "base/mutation.h"
#include "model/txn/txn_internal.h"
#include "model/txn/txn_patched.h"
#include "model/view/history_blocks.h"
#include "model/view/history_view.h"
#include "store/rows/history.h"

enum {
    WHOLE_ELEMENTS_MAX = 4,  /* a collection with so few is not worth a patch */
    RECORD_BYTES = 64 << 10, /* of elements, beyond which a key goes on in another record */
    PATCH_NAMES_MAX = 128,
    PATCH_ROWS_MAX = 1 << 16, /* of history, that are examined for one record */
    ANSWER_BYTES_MAX = 16 << 20,
};

void changed_key_put(const struct changed_key *key, struct buf *out)
{
    buf_put_u8(out, key->replaced);
    buf_put_lp(out, key->key);
}

bool changed_key_get(struct reader *in, struct changed_key *out)
{
    if (reader_left(in) == 0) return false;
    out->replaced = reader_u8(in) != 0;
    out->key = reader_lp(in);
    return !in->failed;
}

void key_change_put(const struct key_change *change, struct buf *out)
{
    buf_put_u8(out, (uint8_t)change->kind);
    buf_put_lp(out, change->content);
}

bool key_change_get(struct reader *in, struct key_change *out)
{
    if (reader_left(in) == 0) return false;
    uint8_t kind = reader_u8(in);
    out->content = reader_lp(in);
    in->failed = in->failed || kind >= CHANGE_KINDS;
    out->kind = in->failed ? CHANGE_KINDS : (enum key_change_kind)kind;
    return !in->failed;
}

struct change_export {
    struct op_view *view;
    struct history_reader then;
    hlc_t since, ts;
    struct buf *changes, *record;
    struct buf *resume; /* an element's name, or in a patch the rest of a row of its history */
    struct buf *lo, *hi;

    /* Of the key at hand. */
    struct bytes key;
    struct point at;
    struct kv_head head;
    struct buf *row, *stored_head, *elements, *names;
    struct {
        size_t rows, names;
        size_t last_name_at; /* in `names` */
        bool differs;
    } seen;
};

static void put_change(struct change_export *e, enum key_change_kind kind, struct bytes head)
{
    buf_clear(e->record);
    key_record_put(&(struct key_record){.key = e->key, .head = head, .elements = buf_view(e->elements)}, e->record);
    key_change_put(&(struct key_change){kind, buf_view(e->record)}, e->changes);
}

/* The rows of the collection from `resume` on, which it empties. */
static void choose_elements(struct change_export *e, enum space space)
{
    buf_clear(e->lo);
    buf_clear(e->hi);
    row_element(e->lo, e->view->table, &e->at, e->head.incarnation, buf_view(e->resume));
    row_element(e->hi, e->view->table, &e->at, e->head.incarnation + 1, BYTES_LIT(""));
    e->lo->p[HISTORY_SPACE_AT] = e->hi->p[HISTORY_SPACE_AT] = (uint8_t)space;
    buf_clear(e->resume);
}

static struct bytes after_incarnation(struct bytes row)
{
    return bytes_of(row.p + kv_element_at(row), row.n - kv_element_at(row));
}

/* ---- whole collections ---- */

static bool add_element(void *ctx, struct bytes row, struct bytes value)
{
    struct change_export *e = ctx;
    bool full = e->elements->n >= RECORD_BYTES;
    if (full) buf_put_bytes(e->resume, after_incarnation(row));
    else txn_element_put(&(struct txn_element){after_incarnation(row), value}, e->elements);
    return !full;
}

static enum status export_whole(struct change_export *e)
{
    enum key_change_kind kind = e->resume->n == 0 ? CHANGE_KEY : CHANGE_MORE;
    choose_elements(e, SPACE_ELEMENT);
    enum status st = e->then.view.scan(e->then.view.ctx, buf_view(e->lo), buf_view(e->hi), false, add_element, e);
    put_change(e, kind, e->resume->n == 0 ? buf_view(e->stored_head) : (struct bytes){0});
    return st;
}

/* Its pieces have not changed with its value, so it is never exported as CHANGE_PATCH. */
static enum status export_patched_string(struct change_export *e)
{
    struct buf head = {0};
    enum key_change_kind kind = e->resume->n == 0 ? CHANGE_KEY : CHANGE_MORE;
    enum status st = txn_patched_record(e->view, &e->at, &e->head, e->resume, &head, e->elements);
    put_change(e, kind, buf_view(&head));
    buf_deinit(&head);
    return st;
}

/* ---- patches ---- */

static bool compare_old_head(void *ctx, struct bytes row, struct bytes value)
{
    struct change_export *e = ctx;
    struct kv_head old;
    bool present;
    if (!history_is_of(row, SPACE_HISTORY, buf_view(e->row))) return true; /* of a longer key */
    e->seen.rows++;
    e->seen.differs = !history_value_decode(value, &present, &value) || !kv_head_decode(value, &old) ||
                      old.type != e->head.type || old.incarnation != e->head.incarnation || old.seal != 0 ||
                      kv_head_expired(&old, hlc_ms(e->ts));
    return !e->seen.differs;
}

static enum status kept_its_incarnation(struct change_export *e, bool *out)
{
    buf_clear(e->lo);
    buf_clear(e->hi);
    history_key(e->lo, buf_view(e->row), SPACE_HISTORY, e->since + 1);
    history_key(e->hi, buf_view(e->row), SPACE_HISTORY, e->ts + 1);
    e->seen.rows = 0;
    enum status st = history_scan(e->view, buf_view(e->lo), buf_view(e->hi), e->since, compare_old_head, e);
    *out = e->seen.rows != 0 && !e->seen.differs;
    return st;
}

static bool add_touched_name(void *ctx, struct bytes row, struct bytes value)
{
    struct change_export *e = ctx;
    struct bytes rest = after_incarnation(row);
    if (e->seen.names == PATCH_NAMES_MAX || e->seen.rows++ == PATCH_ROWS_MAX) {
        buf_put_bytes(e->resume, rest);
        return false;
    }
    hlc_t superseded = rest.n >= sizeof(hlc_t) ? get_be64(rest.p + rest.n - sizeof(hlc_t)) : 0;
    if (superseded <= e->since || superseded > e->ts) return true;
    struct bytes name = bytes_of(rest.p, rest.n - sizeof(hlc_t));
    if (e->seen.names != 0) {
        struct reader last = reader_of(
            bytes_of(e->names->p + e->seen.last_name_at, e->names->n - e->seen.last_name_at));
        if (bytes_equal(reader_lp(&last), name)) return true;
    }
    e->seen.names++;
    e->seen.last_name_at = e->names->n;
    buf_put_lp(e->names, name);
    return true;
}

static enum status export_patch(struct change_export *e)
{
    choose_elements(e, SPACE_ELEMENT_HISTORY);
    buf_clear(e->names);
    e->seen.rows = e->seen.names = 0;
    enum status st = e->view->scan(e->view->ctx, buf_view(e->lo), buf_view(e->hi), false, add_touched_name, e);
    for (struct reader names = reader_of(buf_view(e->names)); st == ST_OK && reader_left(&names) != 0;) {
        struct txn_element element = {reader_lp(&names)};
        buf_clear(e->lo);
        row_element(e->lo, e->view->table, &e->at, e->head.incarnation, element.name);
        st = e->then.view.get(e->then.view.ctx, buf_view(e->lo), &element.value);
        if (st == ST_NOT_FOUND) element = (struct txn_element){element.name, BYTES_LIT(""), true};
        if (st == ST_NOT_FOUND) st = ST_OK;
        if (st == ST_OK && !(element.deleted && MUTATION("archive_keeps_deleted_elements")))
            txn_element_put(&element, e->elements);
    }
    put_change(e, CHANGE_PATCH, buf_view(e->stored_head));
    return st;
}

/* ---- the op ---- */

/* Appends one change. The key is done if `resume` is empty afterwards. */
static enum status export_change(struct change_export *e, bool replaced)
{
    struct bytes stored;
    buf_clear(e->row);
    buf_clear(e->stored_head);
    buf_clear(e->elements);
    row_head(e->row, e->view->table, e->view->by, e->key);
    enum status st = e->then.view.get(e->then.view.ctx, buf_view(e->row), &stored);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    bool found = st == ST_OK, is_patch = false;
    if (found) buf_put_bytes(e->stored_head, stored);
    if (found && !kv_head_decode(buf_view(e->stored_head), &e->head)) return ST_CORRUPT;
    bool salted = found && e->head.seal != 0;
    bool gone = !found || e->head.type == KV_TYPE_LOCK || kv_head_expired(&e->head, hlc_ms(e->ts));
    if (salted || gone || kv_is_inline(e->head.type)) {
        buf_clear(e->resume);
        if (salted || gone) put_change(e, salted ? CHANGE_SALTED : CHANGE_GONE, (struct bytes){0});
        else put_change(e, CHANGE_KEY, buf_view(e->stored_head));
        return ST_OK;
    }
    if (e->head.is_patched) return export_patched_string(e);
    st = !replaced && e->head.count > WHOLE_ELEMENTS_MAX ? kept_its_incarnation(e, &is_patch) : ST_OK;
    if (st != ST_OK) return st;
    return is_patch ? export_patch(e) : export_whole(e);
}

static enum status export_changes(struct txn_run *run, struct change_export *e, size_t bytes_max)
{
    struct changed_key next;
    enum status st = ST_OK;
    while (st == ST_OK && e->changes->n < bytes_max && changed_key_get(&run->kv.body, &next)) {
        e->key = next.key;
        place_of(e->view->by, next.key, &e->at);
        if (!op_here(e->view, &e->at)) break;
        do st = export_change(e, next.replaced);
        while (st == ST_OK && e->resume->n != 0 && e->changes->n < bytes_max);
        run->number += e->resume->n == 0;
    }
    return st;
}

enum status txn_op_changed(struct txn_run *run)
{
    struct kv_run *kv = &run->kv;
    struct change_export e = {.view = kv->view, .since = reader_varint(&kv->body)};
    e.ts = reader_varint(&kv->body);
    uint64_t bytes_max = reader_varint(&kv->body);
    struct bytes resume = reader_lp(&kv->body);
    if (kv->body.failed || e.since > e.ts || bytes_max == 0) return txn_malformed(run);
    if (e.view->ts < e.ts) return ST_LOCKED;
    if (!txn_has_history(e.view, e.since)) return txn_verdict(run, VERDICT_TOO_OLD, 0);
    if (e.view->budget != NULL) return ST_TOO_LARGE; /* always a worker's job */

    struct buf **buffers[] = {&e.changes, &e.record,      &e.resume,   &e.lo,   &e.hi,
                              &e.row,     &e.stored_head, &e.elements, &e.names};
    for (size_t i = 0; i < ARRAY_COUNT(buffers); i++) *buffers[i] = kv_temp(kv);
    buf_put_bytes(e.resume, resume);
    history_reader_init(&e.then, e.view, MUTATION("archive_reads_newest") ? e.view->ts : e.ts, e.view->ts);
    enum status st = export_changes(run, &e, MIN(bytes_max, ANSWER_BYTES_MAX));
    history_reader_deinit(&e.then);
    buf_put_lp(&run->rest, buf_view(e.resume));
    buf_put_bytes(&run->rest, buf_view(e.changes));
    return st == ST_OK && kv->body.failed ? txn_malformed(run) : st;
}
