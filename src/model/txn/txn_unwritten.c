/* txn_unwritten.c - see txn_unwritten.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Why the view is right. A key's write intent lasts until its piece is written, and keeps every other writer away. So the key's row is
 * still the one that the commit replaces, no two records have a write of it, and a read at or above the commit timestamp must find
 * exactly that write. The op that writes a key also marks it as written in the record.
 *
 * A read's cost does not depend on the size of the commit. The map of pieces (txn_exact.h) names the piece that can have a key, and a
 * scan merges only a window of writes at a time. */
#include "model/txn/txn_unwritten.h"

#include <stdlib.h>

#include "base/buf_array.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "base/patch.h"
#include "model/txn/txn_exact.h"
#include "model/txn/txn_internal.h"
#include "model/txn/txn_parts.h"
#include "model/view/op_overlay.h"
#include "model/view/row_merge.h"
#include "store/rows/history.h"

#define LOADED_BYTES_MAX      (4u << 20) /* of pieces; beyond that, all are dropped before the next is loaded */
#define PIECE_BYTE_COST       4u         /* in the units of op_view.budget */
#define WINDOW_WRITES_MIN     16u        /* of each piece; a scan begins with few, as it may want only one row */
#define WINDOW_WRITES_MAX     1024u
#define UNSTORED_INCARNATIONS (UINT64_C(1) << 63) /* no op has such a timestamp */

struct write {
    struct bytes order; /* sorts as its head row does */
    struct bytes item;  /* encoded, and followed by the rest of the piece */
};

struct piece {
    uint32_t number;
    struct buf items, rows;
    struct buf writes; /* struct write: the last of each key, ascending */
};

struct commit {
    struct txn_record record;
    bool conflicts;
    struct buf listed; /* the mapped_piece that was last looked up */
    bool has_unlisted; /* the next field has been read */
    struct buf unlisted;
    struct buf pieces; /* struct piece: those that are loaded */
};

struct txn_unwritten {
    struct op_view view;
    struct op_view *base;
    struct op_counters counters;
    struct buf records, commits; /* struct commit, which points into records */
    hlc_t newest_commit;
    struct op_overlay made; /* the rows of the long strings and collections that `get` was asked for */
    struct kv_made made_counts;
    uint64_t loaded_bytes, made_bytes;
    struct buf row, key, head;
};

static struct commit *commit_at(const struct txn_unwritten *u, size_t i)
{
    return i < BUF_COUNT(u->commits, struct commit) ? &BUF_ITEMS(u->commits, struct commit)[i] : NULL;
}

static void set_row(struct buf *out, struct bytes row)
{
    buf_clear(out);
    buf_put_bytes(out, row);
}

static void set_just_above(struct buf *out, struct bytes row)
{
    set_row(out, row);
    buf_put_u8(out, 0);
}

static enum status spend(const struct txn_unwritten *u, uint64_t cost)
{
    return kv_through(&(struct kv_run){.view = u->base}, cost);
}

/* Before the view holds so many more bytes. */
static enum status reserve(const struct txn_unwritten *u, uint64_t bytes)
{
    const struct op_view *base = u->base;
    enum status st = spend(u, PIECE_BYTE_COST * bytes);
    if (st != ST_OK || base->answers == NULL) return st;
    return base->answers(base->answers_ctx, u->loaded_bytes + u->made_bytes + bytes);
}

/* ---- pieces ---- */

static size_t write_count(const struct piece *p) { return BUF_COUNT(p->writes, struct write); }

/* Leaves the item's head row in u->row. */
static struct txn_item write_at(struct txn_unwritten *u, const struct piece *p, size_t i)
{
    struct txn_item item;
    struct reader in = reader_of(BUF_ITEMS(p->writes, struct write)[i].item);
    bool decoded = txn_item_get(&in, &item);
    ASSERT(decoded);
    buf_clear(&u->row);
    row_head(&u->row, u->base->table, u->base->by, item.key);
    return item;
}

static size_t writes_below(struct txn_unwritten *u, const struct piece *p, struct bytes row)
{
    size_t first = 0;
    for (size_t end = write_count(p); first < end;) {
        size_t middle = first + (end - first) / 2;
        write_at(u, p, middle);
        if (bytes_compare(buf_view(&u->row), row) < 0) first = middle + 1;
        else end = middle;
    }
    return first;
}

/* The later write of a key comes first. */
static int by_order(const void *left, const void *right)
{
    const struct write *a = left, *b = right;
    int order = bytes_compare(a->order, b->order);
    return order != 0 ? order : (a->item.n > b->item.n) - (a->item.n < b->item.n);
}

static void sort_writes(struct piece *p)
{
    struct write *writes = BUF_ITEMS(p->writes, struct write);
    size_t count = write_count(p), kept = 0, ascending = 1;
    while (ascending < count && bytes_compare(writes[ascending - 1].order, writes[ascending].order) < 0) ascending++;
    if (ascending >= count) return;
    qsort(writes, count, sizeof *writes, by_order);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || !bytes_equal(writes[kept - 1].order, writes[i].order)) writes[kept++] = writes[i];
    p->writes.n = kept * sizeof *writes;
}

/* The heads of a hashed table are not in the order of their keys. */
static void order_by_rows(struct txn_unwritten *u, struct piece *p)
{
    for (size_t i = 0; i < write_count(p); i++) {
        write_at(u, p, i);
        buf_put_lp(&p->rows, buf_view(&u->row));
    }
    struct reader rows = reader_of(buf_view(&p->rows));
    for (size_t i = 0; i < write_count(p); i++) BUF_ITEMS(p->writes, struct write)[i].order = reader_lp(&rows);
}

static enum status index_piece(struct txn_unwritten *u, struct piece *p)
{
    struct reader in = reader_of(buf_view(&p->items));
    struct txn_item item;
    for (struct reader at = in; txn_item_get(&in, &item); at = in)
        if (txn_item_writes(item.kind))
            buf_put(&p->writes, &(struct write){item.key, bytes_of(at.p, reader_left(&at))}, sizeof(struct write));
    if (!place_ordered(u->base->by)) order_by_rows(u, p);
    sort_writes(p);
    return in.failed ? ST_CORRUPT : ST_OK;
}

static void drop_pieces(struct txn_unwritten *u)
{
    struct commit *c;
    for (size_t i = 0; (c = commit_at(u, i)) != NULL; i++) {
        for (size_t k = 0; k < BUF_COUNT(c->pieces, struct piece); k++) {
            struct piece *p = &BUF_ITEMS(c->pieces, struct piece)[k];
            buf_deinit(&p->items);
            buf_deinit(&p->rows);
            buf_deinit(&p->writes);
        }
        buf_deinit(&c->pieces);
    }
    u->loaded_bytes = 0;
}

/* The piece is valid until the next one is loaded. */
static enum status load_piece(struct txn_unwritten *u, struct commit *c, const struct mapped_piece *mapped,
                              const struct piece **out)
{
    struct bytes stored;
    for (size_t i = 0; i < BUF_COUNT(c->pieces, struct piece); i++) {
        *out = &BUF_ITEMS(c->pieces, struct piece)[i];
        if ((*out)->number == mapped->number) return ST_OK;
    }
    if (u->loaded_bytes + mapped->bytes > LOADED_BYTES_MAX) drop_pieces(u);
    buf_clear(&u->row);
    txn_piece_row(u->base, &c->record, mapped->number, &u->row);
    enum status st = reserve(u, mapped->bytes);
    if (st == ST_OK) st = u->base->get(u->base->ctx, buf_view(&u->row), &stored);
    if (st != ST_OK) return st == ST_NOT_FOUND ? ST_CORRUPT : st;
    struct buf items = {0};
    uint32_t parts = txn_parts_count(stored);
    if (parts == 0) buf_put_bytes(&items, txn_piece_rest(&c->record, mapped->number, stored));
    else st = txn_parts_get(u->base, c->record.attempt, mapped->number, parts, &items);
    if (st != ST_OK) {
        buf_deinit(&items);
        return st;
    }
    struct piece *p = (struct piece *)buf_extend(&c->pieces, sizeof *p);
    *p = (struct piece){.number = mapped->number, .items = items};
    st = index_piece(u, p);
    u->loaded_bytes += p->items.n + p->rows.n + p->writes.n;
    *out = p;
    return st;
}

static bool covers(struct bytes encoded, struct bytes row)
{
    struct reader in = reader_of(encoded);
    struct mapped_piece piece;
    return mapped_piece_get(&in, &piece) && bytes_compare(piece.first, row) <= 0 && bytes_compare(row, piece.last) <= 0;
}

typedef enum status (*piece_visit)(struct txn_unwritten *u, struct commit *c, const struct mapped_piece *piece,
                                   void *ctx);

/* Visits the commit's listed piece that a scan of [lo, hi) would meet first, and all its unlisted ones. */
static enum status visit_pieces(struct txn_unwritten *u, struct commit *c, struct bytes lo, struct bytes hi,
                                bool reverse, piece_visit visit, void *ctx)
{
    struct mapped_piece piece;
    enum status st = ST_OK;
    if (reverse || !covers(buf_view(&c->listed), lo)) {
        buf_clear(&c->listed);
        st = txn_exact_find_listed(u->base, &c->record, lo, hi, reverse, &c->listed);
    }
    if (st == ST_OK && !c->has_unlisted && !MUTATION("unlisted_piece_not_read")) {
        buf_clear(&c->unlisted);
        st = txn_exact_find_unlisted(u->base, &c->record, &c->unlisted);
        c->has_unlisted = st == ST_OK;
    }
    const struct buf *maps[] = {&c->listed, &c->unlisted};
    for (size_t i = 0; i < ARRAY_COUNT(maps) && st == ST_OK; i++) {
        struct reader in = reader_of(buf_view(maps[i]));
        while (st == ST_OK && mapped_piece_get(&in, &piece)) st = visit(u, c, &piece, ctx);
        if (in.failed) st = ST_CORRUPT;
    }
    return st;
}

/* ---- what a write makes of its key ---- */

static const struct op NO_OP = {.semantics = OP_SEMANTICS};

/* The patch was validated against the key's present value. */
static enum status put_patched(struct txn_unwritten *u, const struct txn_item *item, struct buf *out)
{
    struct kv_run kv;
    struct kv_key k;
    struct patch patch;
    kv_run_init(&kv, &NO_OP, u->base, &u->made_counts, NULL);
    struct buf *old = kv_temp(&kv);
    enum status st = patch_decode(item->value, &patch) ? reserve(u, patch.base_bytes + patch.value_bytes) : ST_CORRUPT;
    if (st == ST_OK) st = kv_open_stored_whole(&kv, &k, item->key);
    if (st == ST_OK && !(kv_is_string(&k) && kv_length(&k) == patch.base_bytes)) st = ST_NOT_FOUND; /* in a survey */
    if (st == ST_OK) st = kv_read(&kv, &k, 0, patch.base_bytes, old);
    if (st == ST_OK) patch_apply(&patch, buf_view(old), out);
    kv_run_deinit(&kv);
    return st;
}

/* Leaves the key's head in u->head, or returns ST_NOT_FOUND. A string is inline however long it is. */
static enum status make_head(struct txn_unwritten *u, const struct commit *c, const struct txn_item *item)
{
    if (c->conflicts) return ST_CONFLICT;
    if (item->kind == ITEM_DELETE) return ST_NOT_FOUND;
    buf_clear(&u->head);
    if (item->kind == ITEM_HEAD) {
        struct reader in = reader_of(item->value);
        buf_put_bytes(&u->head, reader_lp(&in));
        if (u->head.n < KV_VERSION_AT + sizeof(hlc_t)) return ST_CORRUPT;
        put_u64(u->head.p + KV_VERSION_AT, c->record.commit_ts);
        return ST_OK;
    }
    kv_head_put_plain(c->record.commit_ts, BYTES_LIT(""), &u->head);
    if (item->kind == ITEM_PATCH) return put_patched(u, item, &u->head);
    buf_put_bytes(&u->head, item->value);
    return ST_OK;
}

/* Writes the key to u->made, as RESOLVE will to the partition. */
static enum status make_rows(struct txn_unwritten *u, const struct commit *c, const struct txn_item *item)
{
    struct op_view writer = u->made.view;
    struct kv_run kv;
    struct kv_key k;
    writer.ts = UNSTORED_INCARNATIONS;
    writer.commit_ts = c->record.commit_ts;
    kv_run_init(&kv, &NO_OP, &writer, &u->made_counts, NULL);
    enum status st = reserve(u, item->value.n);
    if (st == ST_OK) st = kv_open_stored(&kv, &k, item->key);
    if (st == ST_OK && item->kind == ITEM_HEAD) txn_piece_write_head(&kv, &k, item);
    else if (st == ST_OK) kv_set_string(&kv, &k, item->value, NULL);
    u->made_bytes += item->value.n;
    kv_run_deinit(&kv);
    return st;
}

/* ---- one row ---- */

struct lookup {
    struct bytes row;
    bool is_in_head; /* u->head is the answer. Otherwise u->made has it */
};

static enum status look_in_piece(struct txn_unwritten *u, struct commit *c, const struct mapped_piece *mapped,
                                 void *ctx)
{
    struct lookup *l = ctx;
    const struct piece *p;
    if (bytes_compare(l->row, mapped->first) < 0 || bytes_compare(l->row, mapped->last) > 0) return ST_OK;
    enum status st = load_piece(u, c, mapped, &p);
    if (st != ST_OK) return st;
    size_t i = writes_below(u, p, l->row);
    if (i == write_count(p)) return ST_OK;
    struct txn_item item = write_at(u, p, i);
    if (!bytes_equal(buf_view(&u->row), l->row)) return ST_OK;
    if ((st = make_head(u, c, &item)) != ST_OK) return st;
    if (item.kind != ITEM_HEAD) {
        item.kind = ITEM_PUT;
        kv_head_plain(buf_view(&u->head), &item.value);
        l->is_in_head = item.value.n <= KV_INLINE_MAX;
    }
    return l->is_in_head ? ST_OK : make_rows(u, c, &item);
}

static enum status get_row(struct txn_unwritten *u, struct bytes row, struct bytes *out,
                           enum status (*get_made)(void *ctx, struct bytes row, struct bytes *out))
{
    struct lookup l = {row};
    struct commit *c;
    enum status st = ST_OK;
    if (row.n <= HISTORY_SPACE_AT || row.p[HISTORY_SPACE_AT] != SPACE_HEAD ||
        row_tree_find(&u->made.writes, row) != NULL)
        return get_made(&u->made, row, out);
    set_just_above(&u->key, row);
    for (size_t i = 0; st == ST_OK && !l.is_in_head && (c = commit_at(u, i)) != NULL; i++)
        st = visit_pieces(u, c, row, buf_view(&u->key), false, look_in_piece, &l);
    if (st != ST_OK) return st;
    if (!l.is_in_head) return get_made(&u->made, row, out);
    *out = buf_view(&u->head);
    return ST_OK;
}

static enum status view_get(void *ctx, struct bytes row, struct bytes *out)
{
    struct txn_unwritten *u = ctx;
    return get_row(u, row, out, u->made.view.get);
}

static enum status view_get_front(void *ctx, struct bytes row, struct bytes *out)
{
    struct txn_unwritten *u = ctx;
    return get_row(u, row, out, u->made.view.get_front);
}

/* ---- ranges ---- */

/* The next stretch of a scan. Each piece shortens it at its far end, until `heads` has all writes that lie in it. It never gets empty. */
struct window {
    struct buf lo, hi;
    bool reverse;
    size_t writes_max;
    struct row_tree heads;
};

static enum status add_write(struct txn_unwritten *u, const struct commit *c, const struct txn_item *item,
                             struct window *w)
{
    enum status st = spend(u, OP_ROW_COST);
    if (st == ST_OK) st = make_head(u, c, item);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    row_tree_put(&w->heads, buf_view(&u->row), st == ST_OK ? buf_view(&u->head) : BYTES_LIT(""))->deleted = st != ST_OK;
    return ST_OK;
}

static enum status fill_forward(struct txn_unwritten *u, struct commit *c, const struct mapped_piece *mapped,
                                struct window *w)
{
    const struct piece *p;
    if (bytes_compare(mapped->first, buf_view(&w->lo)) > 0) { /* the scan may end before the piece */
        set_row(&w->hi, mapped->first);
        return ST_OK;
    }
    set_just_above(&u->key, mapped->last);
    if (bytes_compare(buf_view(&u->key), buf_view(&w->hi)) < 0 && !MUTATION("window_passes_next_piece"))
        set_row(&w->hi, buf_view(&u->key));
    enum status st = load_piece(u, c, mapped, &p);
    if (st != ST_OK) return st;
    for (size_t first = writes_below(u, p, buf_view(&w->lo)), i = first; st == ST_OK && i < write_count(p); i++) {
        struct txn_item item = write_at(u, p, i);
        if (bytes_compare(buf_view(&u->row), buf_view(&w->hi)) >= 0) break;
        if (i - first == w->writes_max) set_row(&w->hi, buf_view(&u->row));
        else st = add_write(u, c, &item, w);
    }
    return st;
}

static enum status fill_backward(struct txn_unwritten *u, struct commit *c, const struct mapped_piece *mapped,
                                 struct window *w)
{
    const struct piece *p;
    set_just_above(&u->key, mapped->last);
    if (bytes_compare(buf_view(&u->key), buf_view(&w->hi)) < 0) { /* the scan may end before the piece */
        set_row(&w->lo, buf_view(&u->key));
        return ST_OK;
    }
    if (bytes_compare(mapped->first, buf_view(&w->lo)) > 0) set_row(&w->lo, mapped->first);
    enum status st = load_piece(u, c, mapped, &p);
    if (st != ST_OK) return st;
    for (size_t end = writes_below(u, p, buf_view(&w->hi)), i = end; st == ST_OK && i != 0; i--) {
        struct txn_item item = write_at(u, p, i - 1);
        if (bytes_compare(buf_view(&u->row), buf_view(&w->lo)) < 0) break;
        if (end - i == w->writes_max) set_just_above(&w->lo, buf_view(&u->row));
        else st = add_write(u, c, &item, w);
    }
    return st;
}

static enum status fill_from_piece(struct txn_unwritten *u, struct commit *c, const struct mapped_piece *mapped,
                                   void *window)
{
    struct window *w = window;
    if (bytes_compare(mapped->last, buf_view(&w->lo)) < 0 || bytes_compare(mapped->first, buf_view(&w->hi)) >= 0)
        return ST_OK;
    return (w->reverse ? fill_backward : fill_forward)(u, c, mapped, w);
}

static enum status view_scan(void *ctx, struct bytes lo, struct bytes hi, bool reverse,
                             bool (*each)(void *each_ctx, struct bytes row, struct bytes value), void *each_ctx)
{
    struct txn_unwritten *u = ctx;
    struct window w = {.reverse = reverse, .writes_max = WINDOW_WRITES_MIN};
    struct row_merge merge = {.base = &u->made.view, .over = &w.heads};
    struct commit *c;
    enum status st = ST_OK;
    set_row(&w.lo, lo);
    set_row(&w.hi, hi);
    for (bool stopped = false; st == ST_OK && !stopped && bytes_compare(buf_view(&w.lo), buf_view(&w.hi)) < 0;) {
        for (size_t i = 0; st == ST_OK && (c = commit_at(u, i)) != NULL; i++)
            st = visit_pieces(u, c, buf_view(&w.lo), buf_view(&w.hi), reverse, fill_from_piece, &w);
        ASSERT(bytes_compare(buf_view(&w.lo), buf_view(&w.hi)) < 0);
        if (st == ST_OK)
            st = row_merge_scan(&merge, buf_view(&w.lo), buf_view(&w.hi), reverse, each, each_ctx, &stopped);
        if (w.heads.count >= w.writes_max) w.writes_max = MIN(2 * w.writes_max, WINDOW_WRITES_MAX);
        row_tree_deinit(&w.heads);
        set_row(reverse ? &w.hi : &w.lo, buf_view(reverse ? &w.lo : &w.hi));
        set_row(reverse ? &w.lo : &w.hi, reverse ? lo : hi);
    }
    buf_deinit(&w.lo);
    buf_deinit(&w.hi);
    return st;
}

/* ---- the view ---- */

static hlc_t deleted_at(void *ctx, struct bytes row)
{
    const struct txn_unwritten *u = ctx;
    return MAX(u->newest_commit, u->base->deleted_at(u->base->deleted_at_ctx, row));
}

/* The base's deleted_after stays as it is: the deletions that it lacks are not later than the read. */
static void init_view(struct txn_unwritten *u)
{
    u->counters = *u->base->counters;
    u->counters.last_delete = MAX(u->counters.last_delete, u->newest_commit);
    u->view = *u->base;
    u->view.ctx = u;
    u->view.counters = &u->counters;
    u->view.get = view_get;
    u->view.get_front = view_get_front;
    u->view.scan = view_scan;
    if (u->base->deleted_at != NULL) u->view.deleted_at = deleted_at;
    u->view.deleted_at_ctx = u;
    op_overlay_init(&u->made, u->base);
}

struct txn_unwritten *txn_unwritten_new(struct op_view *base, struct bytes records, hlc_t read_ts,
                                        enum later_commits later)
{
    ASSERT(base->put == NULL);
    if (records.n == 0 || MUTATION("unwritten_pieces_not_read")) return NULL;
    struct txn_unwritten *u = mem_zalloc(sizeof *u);
    struct commit c = {0};
    u->base = base;
    buf_put_bytes(&u->records, records);
    for (struct reader in = reader_of(buf_view(&u->records)); txn_record_get(&in, &c.record);) {
        ASSERT(c.record.state == RECORD_COMMITTED && c.record.flags & TXN_FLAG_MAPPED);
        c.conflicts = c.record.commit_ts > read_ts;
        if (c.conflicts && (later == LATER_COMMITS_HIDDEN || MUTATION("unwritten_commit_no_conflict"))) continue;
        if (!c.conflicts) u->newest_commit = MAX(u->newest_commit, c.record.commit_ts);
        buf_put(&u->commits, &c, sizeof c);
    }
    if (u->commits.n == 0) {
        txn_unwritten_free(u);
        return NULL;
    }
    init_view(u);
    return u;
}

struct op_view *txn_unwritten_view(struct txn_unwritten *u) { return &u->view; }

void txn_unwritten_free(struct txn_unwritten *u)
{
    struct commit *c;
    if (u == NULL) return;
    drop_pieces(u);
    for (size_t i = 0; (c = commit_at(u, i)) != NULL; i++) {
        buf_deinit(&c->listed);
        buf_deinit(&c->unlisted);
    }
    op_overlay_deinit(&u->made);
    struct buf *buffers[] = {&u->records, &u->commits, &u->row, &u->key, &u->head};
    for (size_t i = 0; i < ARRAY_COUNT(buffers); i++) buf_deinit(buffers[i]);
    mem_free(u);
}
