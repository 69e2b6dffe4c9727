/* kv_check.c - do a partition's rows fit together?
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/kv_check.h"

#include "base/hash.h"
#include "base/hex.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/patch.h"
#include "model/kv/kv_changes.h"
#include "model/kv/types/kv_hash.h"
#include "model/view/version_log.h"

/* What is known of an incarnation. */
struct owner {
    uint8_t type;   /* of the head; KV_NONE: garbage */
    uint64_t count; /* of a patched string, the length of its base */
    bool is_patched;
    uint64_t piece_bytes; /* seen */
    uint64_t elements;    /* seen */
    bool has_deadlines;
    uint64_t last_position;
};

struct check {
    struct op_view *view;
    struct map owners; /* by place and incarnation: owner_key */
    struct op_counters counted;
    uint64_t sealed;
    uint64_t expiry_rows;
    struct buf heads;   /* lp: the expiry rows that must be there */
    struct buf streams; /* point, lp head */
    struct buf checked; /* lp: the keys whose types have a check of their own */
    struct error *err;
    enum status status;
};

static bool bad(struct check *c, const char *what, struct bytes row)
{
    char hex[2 * 64 + 1];
    hex_format(bytes_of(row.p, MIN(row.n, 64)), hex);
    if (c->status == ST_OK) c->status = error_set(c->err, ST_CORRUPT, "%s: row %s", what, hex);
    return false;
}

/* Elsewhere the same incarnation may have another owner: partitions that were merged stamped apart before. */
static uint64_t owner_key(const struct point *at, uint64_t incarnation)
{
    return hash64(point_unit(at), at->slot) ^ hash_u64(incarnation);
}

static bool own(struct check *c, uint64_t incarnation, const struct point *at, const struct kv_head *h,
                struct bytes row)
{
    uint64_t key = owner_key(at, incarnation);
    if (map_get(&c->owners, key) != NULL) return bad(c, "kv invariant 2: an incarnation with two owners", row);
    struct owner *o = mem_zalloc(sizeof *o);
    *o = (struct owner){.type = h->type,
                        .count = h->count,
                        .is_patched = h->is_patched,
                        .has_deadlines = h->deadlines.count != 0,
                        .last_position = h->last_position};
    map_set(&c->owners, key, o);
    return true;
}

static bool check_head(struct check *c, const struct row_parts *p, struct bytes row, struct bytes value)
{
    struct kv_head h;
    if (!kv_head_decode(value, &h)) return bad(c, "kv invariant 1: a head that can't be read", row);
    struct buf scratch = {0}, expected = {0};
    struct bytes key = row_key_of(p, &scratch);
    struct partitioner by = c->view->by;
    row_head(&expected, p->table, place_in(by, p->at.slot), key);
    bool placed = (by.kind != DEALT || dealt_has(by, p->at.slot)) && bytes_equal(buf_view(&expected), row);
    uint64_t due_ms;
    bool is_due = kv_head_due(&h, &due_ms);
    if (placed && is_due) {
        struct buf expiry = {0};
        row_expiry(&expiry, p->table, &p->at, due_ms, p->hash48, key);
        buf_put_lp(&c->heads, buf_view(&expiry));
        buf_deinit(&expiry);
    }
    if (placed && (kv_type_of(h.type)->check != NULL || h.deadlines.count != 0)) buf_put_lp(&c->checked, key);
    buf_deinit(&scratch);
    buf_deinit(&expected);
    if (!placed) return bad(c, "kv invariant 1: a head in the wrong place", row);
    if (h.version > c->view->ts) return bad(c, "kv invariant 1: a version of the future", row);
    c->counted.keys++;
    c->counted.expires += is_due;
    if (h.seal != 0 && ++c->sealed > c->view->counters->sealed)
        return bad(c, "kv invariant 16: more sealed keys than counted", row);
    if (kv_type_of(h.type)->never_empty && h.count == 0) return bad(c, "kv invariant 3: an empty hash or set", row);
    struct patch patch = {0};
    if (h.is_patched && (!patch_decode(h.text, &patch) || patch.value_bytes != h.count))
        return bad(c, "kv invariant 4: a patch that does not make its string", row);
    if (h.is_patched) h.count = patch.base_bytes;
    if (h.type == KV_LONG && !h.is_patched && (h.count <= KV_INLINE_MAX || h.count > KV_STRING_MAX))
        return bad(c, "kv invariant 4: a long string of that length", row);
    if (h.type == KV_TYPE_LOCK && (h.text.n == 0 || h.expiry_ms != KV_LOCK_EXPIRY_MS))
        return bad(c, "kv invariant 15: a lock that nobody holds, or that would expire", row);
    if (kv_is_inline(h.type)) return h.text.n <= KV_INLINE_MAX || bad(c, "kv invariant 4: too long to be inline", row);
    if (h.type == KV_STREAM) {
        point_put(&p->at, &c->streams);
        buf_put_lp(&c->streams, value);
    }
    return own(c, h.incarnation, &p->at, &h, row);
}

static bool check_change(struct check *c, const struct row_parts *p, struct bytes row, struct bytes value)
{
    hlc_t ts;
    uint8_t what;
    struct bytes key;
    struct version_mark mark;
    if (version_row(p, &mark)) ts = version_mark_ts(&mark);
    else if (!kv_change_row(p, value, &ts, &what, &key)) return bad(c, "a change that can't be read", row);
    return ts <= c->view->ts || bad(c, "kv invariant 14: a change of the future", row);
}

/* First pass: heads, garbage, and the number of expiry rows. */
static bool pass_owners(void *ctx, struct bytes row, struct bytes value)
{
    struct check *c = ctx;
    struct row_parts p;
    if (!row_parse(row, &p)) return bad(c, "a row that is none of ours", row);
    switch (p.space) {
    case SPACE_HEAD: return check_head(c, &p, row, value);
    case SPACE_GARBAGE: c->counted.garbage++; return own(c, p.incarnation, &p.at, &(struct kv_head){0}, row);
    case SPACE_EXPIRY: c->expiry_rows++; return true;
    case SPACE_CHANGE: return check_change(c, &p, row, value);
    default: return true;
    }
}

/* Second pass: every element has its owner. */
static bool pass_elements(void *ctx, struct bytes row, struct bytes value)
{
    struct check *c = ctx;
    struct row_parts p;
    if (!row_parse(row, &p) || p.space != SPACE_ELEMENT) return true;
    struct owner *o = map_get(&c->owners, owner_key(&p.at, p.incarnation));
    if (o == NULL) return bad(c, "kv invariant 2: an element without owner", row);
    o->elements++;
    struct reader r = reader_of(p.rest);
    if (o->type == KV_LONG) {
        uint64_t start = (uint64_t)reader_be32(&r) * KV_PIECE;
        o->piece_bytes += value.n;
        if (!reader_done(&r) || value.n > KV_PIECE || start + value.n > o->count)
            return bad(c, "kv invariant 4: a piece beyond its string", row);
    } else if (o->type == KV_HASH || o->type == KV_TYPE_SET) {
        uint64_t hash48 = reader_be48(&r);
        struct bytes field = reader_bytes(&r, reader_left(&r));
        if (o->has_deadlines && hash48 == KV_RESERVED_HASH) return true;
        if (r.failed || key_hash48(field) != hash48) return bad(c, "kv invariant 3: a field in the wrong place", row);
        if (o->last_position == 0) return true;
        uint64_t position = hash_take_position(&value);
        if (value.n > HASH_ORDERED_BYTES_MAX ? position != value.n : position == 0 || position > o->last_position)
            return bad(c, "kv invariant 3: a field with a position that its hash has not given", row);
    }
    return true;
}

static void check_value(struct check *c, struct bytes key)
{
    struct kv_run run;
    struct kv_key k;
    uint64_t rows = 0;
    struct op_view view = *c->view;
    view.get_front = view.get; /* a view that is checked needs only get and scan */
    kv_run_init(&run, &(struct op){0}, &view, NULL, NULL);
    enum status st = kv_open_stored(&run, &k, key);
    if (st == ST_OK) st = (k.head.type == KV_HASH ? hash_check : kv_type_of(k.head.type)->check)(&run, &k, &rows);
    const struct owner *o = st == ST_OK ? map_get(&c->owners, owner_key(&k.at, k.head.incarnation)) : NULL;
    if (st == ST_CORRUPT || (o != NULL && o->elements != rows))
        bad(c, "kv invariant 17: a list, sorted set, hash or JSON document whose rows do not fit together", k.row);
    else c->status = st;
    kv_run_deinit(&run);
}

static void check_counts(struct check *c)
{
    for (struct reader keys = reader_of(buf_view(&c->checked)); c->status == ST_OK && reader_left(&keys) != 0;)
        check_value(c, reader_lp(&keys));
    uint64_t key;
    void *value;
    for (size_t i = 0; map_each(&c->owners, &i, &key, &value);) {
        const struct owner *o = value;
        if (c->status == ST_OK && o->is_patched && o->piece_bytes != o->count)
            c->status = error_set(c->err, ST_CORRUPT, "kv invariant 4: a patched string lacks a part of its base");
        if (c->status == ST_OK && (o->type == KV_HASH || o->type == KV_TYPE_SET) && !o->has_deadlines &&
            o->elements != o->count)
            c->status = error_set(c->err, ST_CORRUPT, "kv invariant 3: a hash or set of %llu elements has %llu",
                                  (unsigned long long)o->count, (unsigned long long)o->elements);
    }
    struct reader r = reader_of(buf_view(&c->heads));
    while (c->status == ST_OK && reader_left(&r) != 0) {
        struct bytes row = reader_lp(&r), unused;
        enum status st = c->view->get(c->view->ctx, row, &unused);
        if (st == ST_NOT_FOUND) bad(c, "kv invariant 5: an expiry without its row", row);
        else if (st != ST_OK) c->status = st;
    }
    r = reader_of(buf_view(&c->streams));
    while (c->status == ST_OK && reader_left(&r) != 0) {
        struct kv_head h;
        struct point at = point_get(&r);
        bool ok = kv_head_decode(reader_lp(&r), &h);
        ASSERT(ok);
        c->status = kv_check_stream(c->view, &at, &h, c->err);
    }
    const struct op_counters *is = c->view->counters, *seen = &c->counted;
    if (c->status == ST_OK && c->expiry_rows != (uint64_t)seen->expires)
        c->status = error_set(c->err, ST_CORRUPT, "kv invariant 5: %llu expiry rows for %lld heads that expire",
                              (unsigned long long)c->expiry_rows, (long long)seen->expires);
    if (c->status == ST_OK && (is->keys != seen->keys || is->expires != seen->expires || is->garbage != seen->garbage))
        c->status = error_set(c->err, ST_CORRUPT,
                              "kv invariant 6: counters keys %lld expires %lld garbage %lld, rows %lld %lld %lld",
                              (long long)is->keys, (long long)is->expires, (long long)is->garbage,
                              (long long)seen->keys, (long long)seen->expires, (long long)seen->garbage);
}

enum status kv_check(struct op_view *view, struct error *err)
{
    struct check c = {.view = view, .err = err};
    if (view->counters->handover.state == HANDOVER_TAKING) return ST_OK; /* it has parts of keys */
    struct row_ranges rows;
    enum status st = ST_OK;
    row_ranges_init(&rows, view->table, view->lo, view->hi);
    ASSERT(rows.n != 0);
    for (unsigned i = 0; i < 2 * rows.n && st == ST_OK && c.status == ST_OK; i++) {
        const struct row_range *r = &rows.at[i % rows.n];
        st = view->scan(view->ctx, buf_view(&r->lo), buf_view(&r->hi), false, i < rows.n ? pass_owners : pass_elements,
                        &c);
    }
    if (st == ST_OK && c.status == ST_OK) check_counts(&c);
    uint64_t key;
    void *value;
    for (size_t i = 0; map_each(&c.owners, &i, &key, &value);) mem_free(value);
    map_deinit(&c.owners);
    buf_deinit(&c.heads);
    buf_deinit(&c.streams);
    buf_deinit(&c.checked);
    row_ranges_deinit(&rows);
    return st != ST_OK ? st : c.status;
}
