/* txn_transfer.c - exports the keys of a partition as they were at a timestamp, and imports them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Locks are left out, because their holders do not outlive the cluster. So is the sealed head of a salted key, whose value is in
 * the table of its parts, and the empty key under which a replica of a multi-master table describes itself. */
#include "model/txn/txn_transfer.h"

#include "base/mutation.h"
#include "consensus/paxos/paxos_tally.h"
#include "model/kv/multi/crdt.h"
#include "model/kv/multi/kv_merge.h"
#include "model/txn/txn_internal.h"
#include "model/txn/txn_patched.h"
#include "model/txn/txn_stamp.h"
#include "model/view/history_view.h"
#include "model/view/version_notes.h"

enum {
    TABLE_BYTES = 4, /* with which every row begins */
    FLAGS_AT = 1,    /* in a head; kv_head.c has the format */
    VERSION_AT = 2,
    STRING_AT = 10,
    WATCHED_BYTES = 6, /* at the end of a stream's extended head */
    WINDOW_HEADS = 1024,
    WINDOW_BYTES = 256 << 10,
    RECORD_BYTES = 64 << 10, /* of elements, beyond which a key goes on in another record */
};

/* ---- encodings ---- */

static bool has_watched_version(struct bytes stored)
{
    struct kv_head head;
    return stored.n != 0 && stored.p[0] == KV_STREAM && kv_head_decode(stored, &head) && head.stream.watched != 0;
}

/* What an import chooses anew is stored as 0, so a key and its copy have the same records. */
void key_record_put(const struct key_record *record, struct buf *out)
{
    buf_put_lp(out, record->key);
    buf_put_varint(out, record->slot);
    buf_put_lp(out, record->head);
    uint8_t *head = out->p + out->n - record->head.n;
    size_t incarnation_at = txn_head_incarnation_at(record->head);
    if (record->head.n >= STRING_AT) put_u64(head + VERSION_AT, 0);
    if (incarnation_at != 0) put_u64(head + incarnation_at, 0);
    if (has_watched_version(record->head)) memset(head + record->head.n - WATCHED_BYTES, 0, WATCHED_BYTES);
    buf_put_lp(out, record->elements);
}

bool key_record_get(struct reader *in, struct key_record *out)
{
    if (reader_left(in) == 0) return false;
    out->key = reader_lp(in);
    uint64_t slot = reader_varint(in);
    out->slot = (uint16_t)slot;
    out->head = reader_lp(in);
    out->elements = reader_lp(in);
    in->failed = in->failed || slot >= SLOTS;
    return !in->failed;
}

bool key_record_string(const struct key_record *record, struct bytes *out) { return kv_head_plain(record->head, out); }

bool key_record_fits_run(const struct key_record *record, struct bytes *out)
{
    return kv_head_plain(record->head, out) && record->head.p[FLAGS_AT] == KV_FORM_SET && out->n <= KV_INLINE_MAX &&
           record->elements.n == 0 && record->key.n <= KV_KEY_MAX;
}

bool key_record_plain_string(const struct key_record *record, struct buf *out)
{
    struct kv_head head;
    struct txn_element piece;
    size_t start = out->n;
    if (!kv_head_decode(record->head, &head) || head.has_expiry || head.is_patched) return false;
    if (head.type == KV_STRING) buf_put_bytes(out, head.text);
    if (head.type != KV_LONG) return head.type == KV_STRING;
    for (struct reader in = reader_of(record->elements); txn_element_get(&in, &piece);) buf_put_bytes(out, piece.value);
    if (out->n - start == head.count) return true;
    out->n = start;
    return false;
}

/* The version of such an item is the time at which its writer saw the deadlines of the fields (txn_piece.c). */
void key_record_put_head_item(const struct key_record *record, struct buf *out)
{
    buf_put_lp(out, record->head);
    if (record->head.n >= STRING_AT) put_u64(out->p + out->n - record->head.n + VERSION_AT, INT64_MAX);
    buf_put_bytes(out, record->elements);
}

static void put_string_record(struct bytes key, uint16_t slot, struct bytes value, struct buf *out)
{
    const uint8_t front[STRING_AT] = {KV_STRING};
    buf_put_lp(out, key);
    buf_put_varint(out, slot);
    buf_put_varint(out, sizeof front + value.n);
    buf_put(out, front, sizeof front);
    buf_put_bytes(out, value);
    buf_put_varint(out, 0);
}

void key_record_put_string(struct bytes key, struct bytes value, struct buf *out)
{
    put_string_record(key, 0, value, out);
}

const char *key_record_type(const struct key_record *record)
{
    struct kv_head head;
    return kv_type_name(kv_head_decode(record->head, &head) ? head.type : KV_NONE);
}

uint64_t key_record_expiry_ms(const struct key_record *record)
{
    struct kv_head head;
    uint64_t due_ms;
    return record->head.n != 0 && kv_head_decode(record->head, &head) && kv_head_due(&head, &due_ms) ? due_ms
                                                                                                     : UINT64_MAX;
}

void export_position_put(const struct export_position *position, struct buf *out)
{
    point_put(&position->at, out);
    buf_put_lp(out, position->row);
    buf_put_lp(out, position->element);
}

bool export_position_get(struct reader *in, struct export_position *out)
{
    out->at = point_get(in);
    out->row = reader_lp(in);
    out->element = reader_lp(in);
    return !in->failed;
}

static struct bytes without_table(struct bytes row) { return bytes_of(row.p + TABLE_BYTES, row.n - TABLE_BYTES); }

void export_position_put_key(struct partitioner by, struct bytes key, struct buf *out)
{
    struct export_position position = {0};
    struct buf row = {0};
    place_of(by, key, &position.at);
    row_head(&row, 0, by, key);
    position.row = without_table(buf_view(&row));
    export_position_put(&position, out);
    buf_deinit(&row);
}

enum status txn_op_held_time(struct txn_run *run)
{
    buf_put_u8(&run->rest, run->kv.view->counters->retention_ms == TXN_HELD_RETENTION_MS);
    return txn_op_time(run);
}

/* ---- export ---- */

/* The next heads of the partition. Rows of a hashed table lie slot by slot, so a window also ends at a slot's other rows. */
struct window {
    hlc_t ts;
    struct buf *heads; /* row lp, value lp */
    struct buf *end;   /* the row before which the window ends; empty: it reaches as far as was asked */
    size_t count;
    bool past;      /* the view shows the past, and the end has been chosen */
    bool ends_slot; /* the scan stopped at a row that is no head */
    bool has_newer, corrupt;
};

struct exporter {
    struct txn_run *run;
    struct history_reader then;
    hlc_t ts;
    bool reads_past;
    size_t bytes_max;
    struct buf *from, *until; /* the head rows that are left */
    struct buf *element;      /* of the key at `from`: where its elements go on */
    struct buf *records, *key, *elements, *whole_head, *lo, *hi;
    struct window window;
    bool full;
};

static bool add_head(void *ctx, struct bytes row, struct bytes value)
{
    struct window *w = ctx;
    struct kv_head head;
    bool is_head = row.n > TABLE_BYTES + 2 && row.p[TABLE_BYTES + 2] == SPACE_HEAD;
    /* A scan of the past goes on to the end of the slot in which it should stop. */
    if (w->past && w->end->n != 0 && bytes_compare(row, buf_view(w->end)) >= 0) return false;
    if (!is_head || w->count == WINDOW_HEADS || w->heads->n >= WINDOW_BYTES) {
        buf_clear(w->end);
        buf_put_bytes(w->end, row);
        w->ends_slot = !is_head;
        return false;
    }
    w->corrupt = !kv_head_decode(value, &head);
    if (w->corrupt) return false;
    w->has_newer = w->has_newer || head.version > w->ts;
    buf_put_lp(w->heads, row);
    buf_put_lp(w->heads, value);
    w->count++;
    return true;
}

static enum status read_window(struct exporter *e)
{
    struct op_view *view = e->run->kv.view;
    struct window *w = &e->window;
    *w = (struct window){.ts = e->ts, .heads = w->heads, .end = w->end};
    buf_clear(w->heads);
    buf_clear(w->end);
    enum status st = view->scan(view->ctx, buf_view(e->from), buf_view(e->until), false, add_head, w);
    if (w->ends_slot) { /* the slot's history belongs to the window: it may have keys that were deleted since */
        struct point next = point_of_slot(get_be16(w->end->p + TABLE_BYTES) + 1u);
        buf_clear(w->end);
        row_prefix(w->end, view->table, &next, SPACE_HEAD);
    }
    if (st == ST_OK && e->reads_past && (w->has_newer || view->counters->last_delete > e->ts)) {
        buf_clear(e->hi);
        buf_put_bytes(e->hi, buf_view(w->end->n != 0 ? w->end : e->until));
        buf_clear(w->heads);
        w->count = 0;
        w->past = true;
        st = e->then.view.scan(e->then.view.ctx, buf_view(e->from), buf_view(e->hi), false, add_head, w);
    }
    return st == ST_OK && w->corrupt ? ST_CORRUPT : st;
}

static bool add_element(void *ctx, struct bytes row, struct bytes value)
{
    struct exporter *e = ctx;
    struct bytes name = bytes_of(row.p + kv_element_at(row), row.n - kv_element_at(row));
    if (e->elements->n >= RECORD_BYTES) {
        buf_put_bytes(e->element, name);
        return false;
    }
    txn_element_put(&(struct txn_element){name, value}, e->elements);
    return true;
}

/* Appends records until the key is complete, or else the answer is full. */
static enum status export_elements(struct exporter *e, const struct point *at, uint64_t incarnation,
                                   struct key_record record)
{
    struct op_view *view = e->reads_past && !MUTATION("backup_reads_newest_elements") ? &e->then.view : e->run->kv.view;
    struct bytes head = record.head;
    do {
        buf_clear(e->lo);
        buf_clear(e->hi);
        buf_clear(e->elements);
        row_element(e->lo, view->table, at, incarnation, buf_view(e->element));
        row_element(e->hi, view->table, at, incarnation + 1, BYTES_LIT(""));
        buf_clear(e->element);
        enum status st = view->scan(view->ctx, buf_view(e->lo), buf_view(e->hi), false, add_element, e);
        if (st != ST_OK) return st;
        record.head = e->element->n == 0 ? head : (struct bytes){0};
        record.elements = buf_view(e->elements);
        key_record_put(&record, e->records);
        e->full = e->element->n != 0 && e->records->n >= e->bytes_max;
    } while (e->element->n != 0 && !e->full);
    return ST_OK;
}

/* As export_elements. */
static enum status export_patched(struct exporter *e, const struct point *at, const struct kv_head *head,
                                  struct key_record record)
{
    do {
        enum status st = txn_patched_record(e->run->kv.view, at, head, e->element, e->whole_head, e->elements);
        if (st != ST_OK) return st;
        record.head = buf_view(e->whole_head);
        record.elements = buf_view(e->elements);
        key_record_put(&record, e->records);
        e->full = e->element->n != 0 && e->records->n >= e->bytes_max;
    } while (e->element->n != 0 && !e->full);
    return ST_OK;
}

/* A value that merges is only of use whole. */
static enum status export_whole_string(struct exporter *e, const struct key_record *record)
{
    struct kv_key k;
    buf_clear(e->elements);
    enum status st = kv_open(&e->run->kv, &k, record->key);
    if (st == ST_OK) st = kv_merge_load(&e->run->kv, &k, e->elements);
    if (st == ST_OK) put_string_record(record->key, record->slot, buf_view(e->elements), e->records);
    return st;
}

static enum status export_key(struct exporter *e, struct bytes row, struct bytes value)
{
    struct partitioner by = e->run->kv.view->by;
    struct row_parts parts;
    struct kv_head head;
    if (!row_parse(row, &parts) || !kv_head_decode(value, &head)) return ST_CORRUPT;
    bool is_multi = by.kind == PLACED, keys_only = e->run->header.flags & TXN_FLAG_KEYS_ONLY;
    struct key_record record = {row_key_of(&parts, e->key), is_multi || is_dealt(by) ? parts.at.slot : 0, value};
    if (head.type == KV_TYPE_LOCK || head.seal != 0 || kv_head_expired(&head, hlc_ms(e->ts))) return ST_OK;
    if (is_multi && record.key.n == 0) return ST_OK;
    if (keys_only) record.head.n -= head.text.n;
    if (keys_only || kv_is_inline(head.type)) {
        key_record_put(&record, e->records);
        return ST_OK;
    }
    if (head.is_patched) return export_patched(e, &parts.at, &head, record);
    return is_multi ? export_whole_string(e, &record) : export_elements(e, &parts.at, head.incarnation, record);
}

static void go_on_at(struct exporter *e, struct bytes row)
{
    buf_clear(e->from);
    buf_put_bytes(e->from, row);
}

static enum status export_window(struct exporter *e)
{
    const struct window *w = &e->window;
    enum status st = read_window(e);
    for (struct reader heads = reader_of(buf_view(w->heads)); st == ST_OK && reader_left(&heads) != 0;) {
        struct bytes row = reader_lp(&heads), value = reader_lp(&heads);
        if (e->element->n != 0 && !bytes_equal(row, buf_view(e->from))) buf_clear(e->element);
        e->full = e->records->n >= e->bytes_max;
        if (!e->full) st = export_key(e, row, value);
        if (!e->full) continue;
        go_on_at(e, row);
        return st;
    }
    buf_clear(e->element);
    go_on_at(e, buf_view(w->end->n != 0 ? w->end : e->until));
    return st;
}

static void choose_rows(struct exporter *e, const struct export_position *from, const struct point *until)
{
    const struct op_view *view = e->run->kv.view;
    if (place_ordered(view->by)) {
        row_range_of_space(e->from, e->until, view->table, &from->at, until, SPACE_HEAD);
    } else {
        struct point end = view->by.kind == PLACED ? point_of_slot(from->at.slot + 1u) : *until;
        row_prefix(e->from, view->table, &from->at, SPACE_HEAD);
        row_prefix(e->until, view->table, &end, 0);
    }
    buf_put_be32(e->lo, view->table);
    buf_put_bytes(e->lo, from->row);
    if (bytes_compare(buf_view(e->lo), buf_view(e->from)) > 0) go_on_at(e, buf_view(e->lo));
    buf_put_bytes(e->element, from->element);
}

static enum status export_rows(struct exporter *e, const struct point *until)
{
    struct export_position next = {.at = *until};
    struct row_parts parts;
    enum status st = ST_OK;
    while (st == ST_OK && !e->full && bytes_compare(buf_view(e->from), buf_view(e->until)) < 0) st = export_window(e);
    if (st != ST_OK) return st;
    if (e->full && !row_parse(buf_view(e->from), &parts)) return ST_CORRUPT;
    if (e->full) next = (struct export_position){parts.at, without_table(buf_view(e->from)), buf_view(e->element)};
    export_position_put(&next, &e->run->rest);
    buf_put_bytes(&e->run->rest, buf_view(e->records));
    return ST_OK;
}

static bool is_head_position(const struct export_position *position)
{
    return position->row.n == 0 || (position->row.n > 2 && position->row.p[2] == SPACE_HEAD);
}

/* An export reads the stored rows, so it waits for the pieces of a commit up to its time. */
static enum status await_rows(struct txn_run *run, hlc_t ts)
{
    struct txn_record record;
    enum status st = txn_check_read(run, ts);
    for (struct reader in = reader_of(buf_view(&run->committed)); txn_going(run, st) && txn_record_get(&in, &record);)
        if (record.commit_ts <= ts) st = ST_LOCKED;
    return st;
}

enum status txn_op_export(struct txn_run *run)
{
    struct kv_run *kv = &run->kv;
    struct op_view *view = kv->view;
    struct export_position from;
    hlc_t read_ts = reader_varint(&kv->body);
    uint64_t bytes_max = reader_varint(&kv->body);
    export_position_get(&kv->body, &from);
    struct point until = point_get(&kv->body);
    if (!reader_done(&kv->body) || bytes_max == 0 || !point_equal(&from.at, &run->header.at) ||
        !is_head_position(&from) || point_compare(&from.at, &until) >= 0 || (view->by.kind == PLACED && read_ts != 0))
        return txn_malformed(run);
    bool has_whole_range = point_compare(view->hi, &until) >= 0;
    if (!has_whole_range) until = *view->hi;
    if (view->ts < read_ts) return ST_LOCKED;
    intents_add(&run->intents, (struct intent){INTENT_READ, BYTES_LIT(""), BYTES_LIT("\xff\xff\xff\xff")});
    bool awaits_intents = read_ts != 0 && !MUTATION("backup_ignores_intents");
    if (MUTATION("branch_leaves_intents")) awaits_intents = false;
    enum status st = awaits_intents ? await_rows(run, read_ts) : ST_OK;
    if (!txn_going(run, st)) return st;
    /* A partition that has never had a key needs no history. So an unused table does not prevent a branch of the past. */
    bool was_empty = view->counters->keys == 0 && view->counters->last_delete == 0 &&
                     !(run->header.flags & TXN_EXPORT_STAMP);
    if (read_ts != 0 && !was_empty && !txn_has_history(view, read_ts)) return txn_verdict(run, VERDICT_TOO_OLD, 0);
    if (run->header.flags & TXN_EXPORT_STAMP) {
        bool can_tell = has_whole_range && view->counters->handover.state == HANDOVER_NONE;
        return can_tell ? txn_stamp_answer(view, from.element, &run->rest) : ST_OK;
    }
    if (view->budget != NULL) return ST_TOO_LARGE; /* always a worker's job */

    struct exporter e = {.run = run,
                         .ts = read_ts != 0 ? read_ts : view->ts,
                         .reads_past = read_ts != 0 && !MUTATION("backup_reads_newest"),
                         .bytes_max = MIN(bytes_max, 16u << 20)};
    struct buf **buffers[] = {&e.from, &e.until, &e.element,      &e.records,    &e.key,       &e.elements,
                              &e.lo,   &e.hi,    &e.window.heads, &e.window.end, &e.whole_head};
    for (size_t i = 0; i < ARRAY_COUNT(buffers); i++) *buffers[i] = kv_temp(kv);
    run->number = e.ts;
    choose_rows(&e, &from, &until);
    history_reader_init(&e.then, view, e.ts, view->ts);
    st = export_rows(&e, &until);
    history_reader_deinit(&e.then);
    return st;
}

/* ---- import ---- */

struct import_options {
    uint64_t salt;
    enum import_values values;
};

static struct import_options take_options(struct reader *body)
{
    uint64_t salt = reader_varint(body);
    uint8_t values = reader_u8(body);
    body->failed = body->failed || values > IMPORT_REGISTERS;
    return (struct import_options){salt, (enum import_values)values};
}

void txn_import_reads(struct reader body, struct op_view *view, op_reads_each each, void *ctx)
{
    struct key_record record;
    struct buf row = {0};
    for (take_options(&body); key_record_get(&body, &record); buf_clear(&row)) {
        row_head(&row, view->table, view->by, record.key);
        each(ctx, buf_view(&row), (struct bytes){0}, false);
    }
    buf_deinit(&row);
}

static bool well_formed(const struct op_view *view, const struct key_record *record, enum import_values values)
{
    struct kv_head head = {0};
    struct txn_element element;
    struct reader elements = reader_of(record->elements);
    while (txn_element_get(&elements, &element)) continue;
    if (elements.failed || record->key.n > KV_KEY_MAX) return false;
    if (record->head.n == 0) return values <= IMPORT_PARTS;
    if (!kv_head_decode(record->head, &head) || head.seal != 0 || head.type == KV_TYPE_LOCK || head.is_patched)
        return false;
    if (values <= IMPORT_PARTS)
        return head.type != KV_STRING || (head.text.n <= KV_INLINE_MAX && record->elements.n == 0);
    if (view->by.kind != PLACED || head.type != KV_STRING || record->key.n == 0) return false;
    return values == IMPORT_REGISTERS ? paxos_register_load(head.text, &(struct paxos_register){0})
                                      : crdt_read(head.text, &(struct crdt){0});
}

/* Elements are written before their head, so all records of a key must agree on its incarnation without one. It lies below every
 * real timestamp, and the salt keeps it apart from the garbage of an earlier restore. */
static uint64_t incarnation_of(struct bytes key, uint64_t salt) { return hash64(key, salt) >> 7 | 1; }

static enum status import_register(struct kv_run *kv, struct kv_key *k, struct bytes stored)
{
    struct kv_own own;
    enum status st = kv_own_open(kv, &own);
    if (st == ST_OK) st = kv_tree_change(kv, &own, k->key, 0, kv_register_sum(k->key, stored));
    if (st == ST_OK) kv_set_string(kv, k, stored, NULL);
    return st;
}

/* A key that exists is left alone, so an import can be repeated and never destroys anything. Only the parts of a key replace the
 * empty ones that salting has made. */
static enum status import_record(struct txn_run *run, const struct key_record *record, struct import_options options)
{
    struct kv_run *kv = &run->kv;
    struct op_view *view = kv->view;
    struct kv_head head = {0};
    struct txn_element element;
    struct kv_key k;
    bool has_head = kv_head_decode(record->head, &head);
    if (options.values == IMPORT_MERGED) return kv_merge_take(kv, record->key, head.text, true);
    enum status st = kv_open_stored(kv, &k, record->key);
    if (st != ST_OK) return st;
    bool exists = k.stored.type != KV_NONE && !kv_head_expired(&k.stored, kv->now_ms);
    if (exists && options.values != IMPORT_PARTS) return ST_OK;
    if (options.values == IMPORT_REGISTERS) return import_register(kv, &k, head.text);
    head.incarnation = incarnation_of(record->key, options.salt);
    for (struct reader in = reader_of(record->elements); txn_element_get(&in, &element);) {
        buf_clear(&kv->row);
        row_element(&kv->row, view->table, &k.at, head.incarnation, element.name);
        view->put(view->ctx, buf_view(&kv->row), element.value);
    }
    if (has_head) kv_store(kv, &k, &head);
    return ST_OK;
}

/* In a new partition history begins here, so that a restored continuous view does not take the absence of changes since its
 * checkpoint for the truth. */
void txn_note_restore(struct op_view *view)
{
    struct op_counters *counters = view->counters;
    if (counters->retention_ms != 0 && counters->keys == 0 && counters->last_delete == 0)
        counters->watermark = view->ts;
}

/* Writes no history: a key's version alone hides it from older snapshots. */
enum status txn_op_import(struct txn_run *run)
{
    struct reader *body = &run->kv.body;
    struct import_options options = take_options(body);
    struct key_record record;
    struct reader survey = *body;
    while (key_record_get(&survey, &record)) {
        struct point at;
        if (!well_formed(run->kv.view, &record, options.values)) return txn_malformed(run);
        place_of(run->kv.view->by, record.key, &at);
        if (!op_here(run->kv.view, &at)) return txn_verdict(run, VERDICT_MOVED, 0);
    }
    if (survey.failed) return txn_malformed(run);
    if (!(run->header.flags & TXN_IMPORT_COPIES)) txn_note_restore(run->kv.view);
    enum status st = ST_OK;
    struct version_writer log = version_notes_begin(run->kv.view);
    while (st == ST_OK && key_record_get(body, &record)) {
        st = import_record(run, &record, options);
        if (record.head.n != 0) version_writer_note(&log, &(struct version_note){NOTE_IMPORTED, record.key});
    }
    version_writer_end(&log);
    return st == ST_OK && run->rest.n != 0 ? txn_refuse(run, "a value can't be merged with the one that exists") : st;
}
