/* kv_element.c - what hashes and sets have in common: a head with the number of elements, and a row for each.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Element row: incarnation | hash48 of the field | field; its value is the field's (but see kv_hash.h). The members of a set are fields without values.
 * HSCAN and SSCAN go by hash48. */
#include "model/kv/types/kv_element.h"

#include "model/kv/types/kv_hash.h"
#include "model/view/row_tree.h"

/* A field or member stands behind its hash48. */
static size_t field_at(struct bytes row) { return kv_element_at(row) + 6; }
/* Up to so many elements are answered by HSCAN or SSCAN in one go, as Redis does with its small encodings. */
#define SMALL_FIELDS 128

/* The type that the op is about. */
static enum kv_type type_of(const struct kv_run *run)
{
    return run->op->opcode >= KV_SADD && run->op->opcode <= KV_SMOVE ? KV_TYPE_SET : KV_HASH;
}

uint64_t kv_element_count(struct bytes head)
{
    struct kv_head h;
    return kv_head_decode(head, &h) && (h.type == KV_HASH || h.type == KV_TYPE_SET) ? h.count : 0;
}

void kv_element_row(struct kv_run *run, const struct kv_key *k, uint64_t incarnation, struct bytes field)
{
    buf_clear(&run->row);
    row_prefix(&run->row, run->view->table, &k->at, SPACE_ELEMENT);
    buf_put_be64(&run->row, incarnation);
    buf_put_be48(&run->row, key_hash48(field));
    buf_put_bytes(&run->row, field);
}

enum status kv_element_get(struct kv_run *run, const struct kv_key *k, struct bytes field, struct bytes *out)
{
    kv_element_row(run, k, k->head.incarnation, field);
    return run->view->get(run->view->ctx, buf_view(&run->row), out);
}

void kv_element_put(struct kv_run *run, const struct kv_key *k, const struct kv_head *h, struct bytes field,
                    struct bytes value)
{
    kv_element_row(run, k, h->incarnation, field);
    run->view->put(run->view->ctx, buf_view(&run->row), value);
}

/* [lo, hi) of the rows of fields or members, without those of deadlines. */
static void elements_range(struct kv_run *run, const struct kv_key *k, struct bytes *out_lo, struct bytes *out_hi)
{
    kv_element_range(run, &k->at, k->head.incarnation, out_lo, out_hi);
    if (k->head.deadlines.count == 0) return;
    struct buf *hi = kv_temp(run);
    buf_put_bytes(hi, *out_lo);
    buf_put_be48(hi, KV_RESERVED_HASH);
    *out_hi = buf_view(hi);
}

struct field_scan {
    bool (*each)(void *ctx, struct bytes row, struct bytes value);
    void *ctx;
    bool damaged;
};

static bool without_position(void *ctx, struct bytes row, struct bytes value)
{
    struct field_scan *s = ctx;
    s->damaged = hash_take_position(&value) == 0;
    return !s->damaged && s->each(s->ctx, row, value);
}

/* Scans rows of k's elements. `each` sees the values as clients do. */
static enum status scan_values(struct kv_run *run, const struct kv_key *k, struct bytes lo, struct bytes hi,
                               bool (*each)(void *ctx, struct bytes row, struct bytes value), void *ctx)
{
    struct op_view *v = run->view;
    struct field_scan s = {each, ctx};
    if (k->head.last_position == 0) return v->scan(v->ctx, lo, hi, false, each, ctx);
    enum status st = v->scan(v->ctx, lo, hi, false, without_position, &s);
    return st == ST_OK && s.damaged ? ST_CORRUPT : st;
}

enum status hash_scan_stored(struct kv_run *run, const struct kv_key *k,
                             bool (*each)(void *ctx, struct bytes row, struct bytes value), void *ctx)
{
    struct bytes lo, hi;
    elements_range(run, k, &lo, &hi);
    return run->view->scan(run->view->ctx, lo, hi, false, each, ctx);
}

enum status kv_op_srem(struct kv_run *run)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body);
    uint64_t count = reader_varint(&run->body);
    struct reader check = run->body;
    for (uint64_t i = 0; i < MIN(count, reader_left(&run->body)); i++) reader_lp(&check);
    if (count > reader_left(&run->body) || !reader_done(&check)) return kv_malformed(run);
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (!kv_may_be(&k, type_of(run))) return kv_wrong_type(run);
    struct kv_head h = k.head;
    int64_t deleted = 0;
    for (uint64_t i = 0; i < count && h.count != 0; i++) {
        struct bytes value;
        st = kv_element_get(run, &k, reader_lp(&run->body), &value);
        if (st == ST_NOT_FOUND) continue;
        if (st != ST_OK) return st;
        run->view->del(run->view->ctx, buf_view(&run->row));
        h.count--;
        deleted++;
    }
    if (deleted != 0 && h.count == 0) {
        kv_unlink(run, &k); /* no element is left, so there is no garbage */
    } else if (deleted != 0) {
        kv_store(run, &k, &h);
    }
    return kv_int(run, deleted);
}

enum status kv_op_scard(struct kv_run *run)
{
    struct kv_key k;
    enum status st = kv_open(run, &k, run->op->body);
    if (st != ST_OK) return st;
    if (!kv_may_be(&k, type_of(run))) return kv_wrong_type(run);
    return kv_int(run, (int64_t)k.head.count);
}

/* A pass over the elements. */
struct walk {
    const struct kv_run *run;
    struct buf *out;
    uint8_t parts;
    uint64_t count;
    enum status status;
};

/* Answers an element. Going through its row is paid for already, but not a large value. */
static enum status put_parts(const struct kv_run *run, struct buf *out, uint8_t parts, struct bytes field,
                             struct bytes value)
{
    enum status st = value.n > OP_ROW_COST ? kv_through(run, value.n) : ST_OK;
    if (st == ST_OK)
        st = kv_answers(run, (parts & KV_HASH_FIELDS ? field.n : 0) + (parts & KV_HASH_VALUES ? value.n : 0));
    if (st != ST_OK) return st;
    if (parts & KV_HASH_FIELDS) result_bulk(out, field);
    if (parts & KV_HASH_VALUES) result_bulk(out, value);
    return ST_OK;
}

bool kv_element_field(struct bytes row, struct bytes *out)
{
    if (row.n < field_at(row)) return false;
    *out = bytes_of(row.p + field_at(row), row.n - field_at(row));
    return true;
}

static bool walk_row(void *ctx, struct bytes row, struct bytes value)
{
    struct walk *w = ctx;
    struct bytes field;
    if (!kv_element_field(row, &field)) {
        w->status = ST_CORRUPT;
        return false;
    }
    w->status = put_parts(w->run, w->out, w->parts, field, value);
    w->count++;
    return w->status == ST_OK;
}

enum status kv_elements_scan(struct kv_run *run, const struct kv_key *k,
                             bool (*each)(void *ctx, struct bytes row, struct bytes value), void *ctx)
{
    struct bytes lo, hi;
    enum status st = kv_through_rows(run, k->head.count);
    if (st != ST_OK) return st;
    elements_range(run, k, &lo, &hi);
    return scan_values(run, k, lo, hi, each, ctx);
}

/* All elements, into w. */
static enum status walk_all(struct kv_run *run, const struct kv_key *k, struct walk *w)
{
    w->run = run;
    bool done;
    enum status st = hash_scan_in_order(run, k, walk_row, w, &done);
    if (st == ST_OK && !done) st = kv_elements_scan(run, k, walk_row, w);
    if (st == ST_OK) st = w->status;
    if (st == ST_OK && w->count != k->head.count) st = ST_CORRUPT;
    return st;
}

enum status kv_elements_put(struct kv_run *run, const struct kv_key *k, uint8_t parts, struct buf *out)
{
    struct walk w = {.out = out, .parts = parts};
    return walk_all(run, k, &w);
}

enum status kv_elements_answer(struct kv_run *run, const struct kv_key *k, uint8_t parts, bool pairs)
{
    bool both = parts == (KV_HASH_FIELDS | KV_HASH_VALUES);
    uint64_t count = k->head.count;
    if (!both) result_array(run->out, count);
    else if (pairs) result_pairs(run->out, count);
    else result_map(run->out, count);
    return count != 0 ? kv_elements_put(run, k, parts, run->out) : ST_OK;
}

/* One element at a random place among the hashes, for hashes and sets too large to number their elements. */
struct first_row {
    struct buf *field, *value;
    const struct row_tree *but; /* fields that are passed over; NULL: none */
    unsigned skip;              /* so many others are passed over, too */
    bool found;
};

static bool first_each(void *ctx, struct bytes row, struct bytes value)
{
    struct first_row *f = ctx;
    struct bytes field;
    if (!kv_element_field(row, &field)) return false;
    if (f->but != NULL && row_tree_find(f->but, field) != NULL) return true;
    if (f->skip != 0) {
        f->skip--;
        return true;
    }
    buf_clear(f->field);
    buf_clear(f->value);
    buf_put_bytes(f->field, field);
    buf_put_bytes(f->value, value);
    f->found = true;
    return false;
}

static enum status random_element(struct kv_run *run, const struct kv_key *k, struct rng *rng, struct first_row *f)
{
    struct bytes lo, hi;
    elements_range(run, k, &lo, &hi);
    struct buf *at = kv_temp(run);
    buf_put_bytes(at, lo);
    buf_put_be48(at, rng_next(rng) >> 16);
    f->found = false;
    enum status st = scan_values(run, k, buf_view(at), hi, first_each, f);
    if (st == ST_OK && !f->found) st = scan_values(run, k, lo, hi, first_each, f); /* around the end */
    if (st == ST_OK && !f->found) st = ST_CORRUPT;                                 /* there are no elements */
    return st;
}

/* Chooses fields by number in one pass: `left` of the `remaining` ones still to come, each set equally likely (Knuth,
 * algorithm S). */
struct sample {
    struct buf *out;
    uint8_t parts;
    uint64_t left, remaining;
    struct rng *rng;
    const struct kv_run *run;
    enum status status;
};

static bool sample_row(void *ctx, struct bytes row, struct bytes value)
{
    struct sample *s = ctx;
    struct bytes field;
    if (s->remaining == 0 || !kv_element_field(row, &field)) {
        s->status = ST_CORRUPT;
        return false;
    }
    if (rng_below(s->rng, s->remaining) < s->left) {
        s->status = put_parts(s->run, s->out, s->parts, field, value);
        s->left--;
    }
    s->remaining--;
    return s->left != 0 && s->status == ST_OK;
}

static enum status sample_some(struct kv_run *run, const struct kv_key *k, struct rng *rng, uint64_t n, uint8_t parts,
                               struct buf *out)
{
    struct sample s = {.out = out, .parts = parts, .left = n, .remaining = k->head.count, .rng = rng, .run = run};
    enum status st = kv_elements_scan(run, k, sample_row, &s);
    if (st == ST_OK) st = s.status;
    return st == ST_OK && s.left != 0 ? ST_CORRUPT : st;
}

#define NUMBERED_POP_MAX 1024u /* SPOP: up to so many members all are gone through, so that each is as likely */

/* With KV_RAND_DRAW, sets of more than SMALL_FIELDS are sampled by rejection. Taking the first member behind a random hash favours
 * those behind large gaps, so the gaps grow, and each pop passes more deleted rows than the last. */
#define WINDOW_MEMBERS   4u /* in a window of hashes, on average */
#define WINDOW_PLACES    8u /* of which one is chosen; if the window has fewer members, another is tried */
#define WINDOW_TRIES     16u
#define HASHES           (1ull << 48)

static enum status draw_member(struct kv_run *run, const struct kv_key *k, struct rng *rng, struct first_row *f)
{
    struct op_view *v = run->view;
    struct bytes first, end;
    elements_range(run, k, &first, &end);
    struct buf *lo = kv_temp(run), *hi = kv_temp(run);
    uint64_t width = HASHES / k->head.count * WINDOW_MEMBERS;
    enum status st = ST_OK;
    f->found = false;
    for (unsigned tries = 0; tries < WINDOW_TRIES && st == ST_OK && !f->found; tries++) {
        uint64_t window_end = rng_below(rng, HASHES + width); /* a window may reach beyond either end */
        buf_clear(lo);
        buf_put_bytes(lo, first);
        buf_put_be48(lo, window_end - MIN(width, window_end));
        buf_clear(hi);
        buf_put_bytes(hi, window_end < HASHES ? first : end);
        if (window_end < HASHES) buf_put_be48(hi, window_end);
        f->skip = (unsigned)rng_below(rng, WINDOW_PLACES);
        st = v->scan(v->ctx, buf_view(lo), buf_view(hi), false, first_each, f);
    }
    f->skip = 0;
    return st == ST_OK && !f->found ? random_element(run, k, rng, f) : st;
}

/* KV_SPOP_BUCKETS also samples by rejection, but from fixed buckets of hashes, each of which it scans whole. So the store reads a
 * bucket from its engine once, and has it among its cached ranges for the next pops. Nearly every window at a random place needs
 * the engine. These numbers decide what the op pops, so they never change. */
#define BUCKET_MEMBERS 16u /* on average at least so many, and under twice as many */

struct bucket {
    struct first_row *f;
    struct rng *rng;
    uint64_t places, chosen, seen;
};

/* In a bucket with more members than places, those beyond compete as in reservoir sampling. */
static bool bucket_each(void *ctx, struct bytes row, struct bytes value)
{
    struct bucket *b = ctx;
    struct bytes field;
    if (!kv_element_field(row, &field)) return false;
    if (row_tree_find(b->f->but, field) != NULL) return true;
    bool takes = b->seen < b->places ? b->seen == b->chosen : rng_below(b->rng, b->seen + 1) == 0;
    if (takes) first_each(b->f, row, value);
    return ++b->seen < SMALL_FIELDS; /* which bounds the work if hashes collide */
}

static enum status draw_from_bucket(struct kv_run *run, const struct kv_key *k, struct rng *rng, struct first_row *f)
{
    struct op_view *v = run->view;
    struct bytes first, end;
    elements_range(run, k, &first, &end);
    struct buf *lo = kv_temp(run), *hi = kv_temp(run);
    uint64_t buckets = 1;
    while (k->head.count / buckets >= 2 * BUCKET_MEMBERS) buckets *= 2;
    uint64_t width = HASHES / buckets, places = buckets == 1 ? k->head.count : k->head.count / buckets * 3 / 2 + 2;
    enum status st = ST_OK;
    f->found = false;
    for (unsigned tries = 0; tries < WINDOW_TRIES && st == ST_OK && !f->found; tries++) {
        uint64_t next = rng_below(rng, buckets) + 1;
        buf_clear(lo);
        buf_put_bytes(lo, first);
        buf_put_be48(lo, (next - 1) * width);
        buf_clear(hi);
        buf_put_bytes(hi, next < buckets ? first : end);
        if (next < buckets) buf_put_be48(hi, next * width);
        struct bucket b = {f, rng, places, rng_below(rng, places)};
        st = v->scan(v->ctx, buf_view(lo), buf_view(hi), false, bucket_each, &b);
    }
    return st == ST_OK && !f->found ? random_element(run, k, rng, f) : st;
}

/* n elements, as if each was gone before the next is chosen. */
static enum status random_elements(struct kv_run *run, const struct kv_key *k, struct rng *rng, uint64_t n, bool draws,
                                   struct buf *out)
{
    struct row_tree chosen = {0};
    struct first_row f = {.field = kv_temp(run), .value = kv_temp(run), .but = &chosen};
    enum status st = ST_OK;
    for (uint64_t i = 0; i < n && st == ST_OK; i++) {
        if (run->op->opcode == KV_SPOP_BUCKETS) st = draw_from_bucket(run, k, rng, &f);
        else st = draws ? draw_member(run, k, rng, &f) : random_element(run, k, rng, &f);
        if (st == ST_OK) st = put_parts(run, out, KV_HASH_FIELDS, buf_view(f.field), (struct bytes){0});
        if (st == ST_OK) row_tree_put(&chosen, buf_view(f.field), (struct bytes){0});
    }
    row_tree_deinit(&chosen);
    return st;
}

enum status kv_elements_pop(struct kv_run *run, const struct kv_key *k, struct rng *rng, uint64_t n, uint8_t flags,
                            struct buf *out)
{
    bool draws = flags & KV_RAND_DRAW;
    bool is_small = run->op->opcode != KV_SPOP_BUCKETS && k->head.count <= (draws ? SMALL_FIELDS : NUMBERED_POP_MAX);
    bool numbered = is_small || (n > 1 && n > k->head.count / 8);
    enum status st = numbered ? sample_some(run, k, rng, n, KV_HASH_FIELDS, out)
                              : random_elements(run, k, rng, n, draws, out);
    if (st != ST_OK) return st;
    /* Only now is it known that the answer fits: an op that ends in an error has deleted nothing. */
    struct reader r = reader_of(buf_view(out));
    struct result member;
    while (result_next(&r, &member)) {
        kv_element_row(run, k, k->head.incarnation, member.bytes);
        run->view->del(run->view->ctx, buf_view(&run->row));
    }
    return ST_OK;
}

#define NUMBERED_FIELDS_MAX 65536u /* up to so many fields a random one is chosen by its number: exactly even */

static enum status answer_repeated(struct kv_run *run, const struct kv_key *k, struct rng *rng, uint64_t n,
                                   uint8_t parts)
{
    if (k->head.count > NUMBERED_FIELDS_MAX) {
        struct first_row f = {.field = kv_temp(run), .value = kv_temp(run)};
        if (kv_through_rows(run, n) != ST_OK) return ST_TOO_LARGE;
        for (uint64_t i = 0; i < n; i++) {
            enum status st = random_element(run, k, rng, &f);
            if (st == ST_OK) st = put_parts(run, run->out, parts, buf_view(f.field), buf_view(f.value));
            if (st != ST_OK) return st;
        }
        return ST_OK;
    }
    struct buf *all = kv_temp(run), *starts = kv_temp(run);
    struct walk w = {.out = all, .parts = parts};
    enum status st = walk_all(run, k, &w);
    if (st != ST_OK) return st;
    struct reader r = reader_of(buf_view(all));
    struct result part;
    for (uint64_t i = 0; i < w.count; i++) {
        buf_put_u64(starts, (uint64_t)(r.p - all->p));
        result_next(&r, &part);
        if (parts & KV_HASH_VALUES) result_next(&r, &part);
    }
    buf_put_u64(starts, all->n);
    for (uint64_t i = 0; i < n; i++) {
        const uint8_t *at = starts->p + 8 * rng_below(rng, w.count);
        st = kv_answers(run, get_u64(at + 8) - get_u64(at));
        if (st != ST_OK) return st;
        buf_put(run->out, all->p + get_u64(at), get_u64(at + 8) - get_u64(at));
    }
    return ST_OK;
}

/* Drawing costs the same at every size: one of the DRAW_ROWS elements behind a random hash is taken. Taking the first
 * would favour elements behind a large gap between hashes; this way the gaps are averaged. */
#define DRAW_ROWS 32u

struct draw {
    struct buf *field, *value;
    uint64_t skip; /* elements that are still to be passed over */
    bool found;
};

static bool draw_row(void *ctx, struct bytes row, struct bytes value)
{
    struct draw *d = ctx;
    struct bytes field;
    if (!kv_element_field(row, &field)) return false;
    if (d->skip-- != 0) return true;
    buf_clear(d->field);
    buf_clear(d->value);
    buf_put_bytes(d->field, field);
    buf_put_bytes(d->value, value);
    d->found = true;
    return false;
}

/* Results of a logged op must stay the same in every version, so only reads, which have no `put`, draw. Small
 * collections, and large parts of a collection, are chosen by number, which is exactly even. */
static bool should_draw(const struct kv_run *run, const struct kv_key *k, uint64_t n)
{
    return run->view->put == NULL && k->head.count > SMALL_FIELDS && n <= k->head.count / DRAW_ROWS;
}

static enum status answer_drawn(struct kv_run *run, const struct kv_key *k, struct rng *rng, uint64_t n, uint8_t parts,
                                bool distinct)
{
    struct row_tree chosen = {0};
    struct draw d = {.field = kv_temp(run), .value = kv_temp(run)};
    struct buf *at = kv_temp(run);
    struct bytes lo, hi;
    elements_range(run, k, &lo, &hi);
    size_t out_before = run->out->n;
    uint64_t repeats = 0;
    /* The first draw counts as one row, so a pipeline of draws stays on the event loop. A worker has no cached ranges, and would pass
     * the deleted rows again for each. */
    enum status st = kv_through_rows(run, 1 + (n - 1) * DRAW_ROWS);
    for (uint64_t left = n; left != 0 && st == ST_OK && repeats <= k->head.count / DRAW_ROWS;) {
        buf_clear(at);
        buf_put_bytes(at, lo);
        buf_put_be48(at, rng_next(rng) >> 16);
        d.skip = rng_below(rng, DRAW_ROWS);
        d.found = false;
        st = scan_values(run, k, buf_view(at), hi, draw_row, &d);
        if (st == ST_OK && !d.found) st = scan_values(run, k, lo, hi, draw_row, &d); /* around the end */
        if (st == ST_OK && !d.found) st = ST_CORRUPT;
        if (st != ST_OK) break;
        if (row_tree_find(&chosen, buf_view(d.field)) != NULL) {
            repeats++;
            continue;
        }
        if (distinct) row_tree_put(&chosen, buf_view(d.field), (struct bytes){0});
        st = put_parts(run, run->out, parts, buf_view(d.field), buf_view(d.value));
        left--;
    }
    row_tree_deinit(&chosen);
    if (st != ST_OK || repeats <= k->head.count / DRAW_ROWS) return st;
    run->out->n = out_before; /* the hashes lie so close together that the same few elements keep coming */
    return sample_some(run, k, rng, n, parts, run->out);
}

/* HRANDFIELD, SRANDMEMBER. */
enum status kv_op_hrandfield(struct kv_run *run)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body);
    uint64_t random = reader_u64(&run->body);
    uint8_t flags = reader_u8(&run->body);
    int64_t count = (int64_t)reader_u64(&run->body);
    if (!reader_done(&run->body) || flags > 3 || count == INT64_MIN) return kv_malformed(run);
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (!kv_may_be(&k, type_of(run))) return kv_wrong_type(run);
    if (hash_has_expired_fields(run, &k)) return hash_read_living(run, key);
    struct rng rng;
    rng_init(&rng, random);
    uint8_t parts = flags & KV_RAND_VALUES ? KV_HASH_FIELDS | KV_HASH_VALUES : KV_HASH_FIELDS;
    if (!(flags & KV_RAND_COUNT)) {
        if (should_draw(run, &k, 1)) return answer_drawn(run, &k, &rng, 1, KV_HASH_FIELDS, false);
        if (k.head.type != KV_NONE) return answer_repeated(run, &k, &rng, 1, KV_HASH_FIELDS);
        result_nil(run->out);
        return ST_OK;
    }
    if (k.head.type == KV_NONE || count == 0) {
        result_array(run->out, 0);
        return ST_OK;
    }
    if (count < -(int64_t)KV_RAND_REPEAT_MAX) return kv_error(run, "ERR value is out of range");
    uint64_t n = count < 0 ? (uint64_t)-count : (uint64_t)count;
    bool pairs = flags & KV_RAND_VALUES;
    if (count > 0 && n >= k.head.count) return kv_elements_answer(run, &k, parts, true);
    if (pairs) result_pairs(run->out, n);
    else result_array(run->out, n);
    if (should_draw(run, &k, n)) return answer_drawn(run, &k, &rng, n, parts, count > 0);
    if (count < 0) return answer_repeated(run, &k, &rng, n, parts);
    return sample_some(run, &k, &rng, n, parts, run->out);
}

struct hscan {
    const struct kv_run *run;
    struct buf *out;
    uint8_t parts;
    struct bytes pattern;
    uint64_t seen, count_max, answered;
    uint64_t last, next; /* hash48 of the last field seen; of the first not answered */
    bool all, more;
    enum status status;
};

static bool hscan_row(void *ctx, struct bytes row, struct bytes value)
{
    struct hscan *s = ctx;
    struct bytes field;
    if (!kv_element_field(row, &field)) {
        s->status = ST_CORRUPT;
        return false;
    }
    struct reader r = reader_of(bytes_of(row.p + field_at(row) - 6, 6));
    uint64_t hash48 = reader_be48(&r);
    if (!s->all && s->seen >= s->count_max && hash48 != s->last) { /* fields of one hash48 stay together */
        s->more = true;
        s->next = hash48;
        return false;
    }
    s->seen++;
    s->last = hash48;
    if (kv_glob(s->pattern, field)) {
        s->status = put_parts(s->run, s->out, s->parts, field, value);
        s->answered++;
    }
    return s->status == ST_OK;
}

/* HSCAN, HSCAN_FIELDS, SSCAN. */
enum status kv_op_hscan(struct kv_run *run)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body);
    uint64_t cursor = reader_u64(&run->body), count = reader_u64(&run->body);
    if (run->body.failed) return kv_malformed(run);
    struct bytes pattern = reader_bytes(&run->body, reader_left(&run->body));
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (!kv_may_be(&k, type_of(run))) return kv_wrong_type(run);
    if (hash_has_expired_fields(run, &k)) return hash_read_living(run, key);
    bool pairs = run->op->opcode == KV_HSCAN;
    struct hscan s = {.run = run,
                      .out = kv_temp(run),
                      .parts = pairs ? KV_HASH_FIELDS | KV_HASH_VALUES : KV_HASH_FIELDS,
                      .pattern = pattern,
                      .count_max = MAX(count, 1)};
    bool done = false;
    s.all = cursor == 0;
    if (s.all) st = hash_scan_in_order(run, &k, hscan_row, &s, &done);
    if (st == ST_OK) st = s.status;
    if (st != ST_OK) return st;
    if (!done && k.head.type != KV_NONE && cursor >> 48 == 0) {
        s.all = cursor == 0 && k.head.count <= SMALL_FIELDS;
        st = kv_through_rows(run, MIN(s.count_max, k.head.count));
        if (st != ST_OK) return st;
        struct bytes lo, hi;
        elements_range(run, &k, &lo, &hi);
        struct buf *at = kv_temp(run);
        buf_put_bytes(at, lo);
        buf_put_be48(at, cursor);
        st = scan_values(run, &k, buf_view(at), hi, hscan_row, &s);
        if (st == ST_OK) st = s.status;
        if (st != ST_OK) return st;
    }
    char text[24];
    result_array(run->out, 2);
    result_bulk(run->out, bytes_of(text, u64_to_text(s.more ? s.next : 0, text)));
    result_array(run->out, pairs ? 2 * s.answered : s.answered);
    buf_put_bytes(run->out, buf_view(s.out));
    return ST_OK;
}
