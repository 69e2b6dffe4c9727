/* kv_head.c - head rows: what a key is, when it expires, and what is left of it when it goes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Head row value:
 *   type u8 | flags u8 (1: has expiry; 2, 4: enum kv_form; 8: sealed; 16: taking; 32, 64: sealed as a set, a stream; 128: extended) |
 *   version u64 | [expiry_ms u64, or seal u32] |
 *     string: the bytes to the end; lock: its holders (kv_lock.c); long string: incarnation u64, length u64; hash, set, list, sorted set, JSON: incarnation u64, elements u64;
 *     stream: incarnation u64, entries u64, last id, first id, highest deleted id (each ms u64, sequence u64), added u64
 *   if it is a hash with the flag 4, from cluster version 5: the last position of a field u64
 *   if extended, from cluster version 3:
 *     hash: fields that expire u64, first deadline u64, last deadline u64; stream: version minus watched version, 48 bits BE
 *   A long string that is extended is patched (kv_patched.h), from cluster version 5. It has no other flag, and goes on after its version:
 *     incarnation u64, length u32, the patch to the end
 * Garbage row value: nothing, or (when history is kept) died u64: the timestamp of the op that made it garbage.
 * Expiry rows have no value.
 *
 * The types are 1 string, 2 long string (above 65,536 bytes), 3 hash, 4 stream, 5 set, 6 lock, 7 list, 8 sorted set and 9 JSON.
 * A sealed key has no expiry; without a value it is an empty string, and without the flags 32 and 64 it is sealed as a
 * counter. A lock has token u64, ttl_ms u64 and value lp for each holder, the longest holding first. Its expiry is 2^64
 * - 1, which gives it a row by which it is found, and never ends it. A stream without entries has the first id 0-0. */
#include "base/mutation.h"
#include "model/kv/types/kv_patched.h"
#include "model/kv/types/kv_type.h"

#define HEAD_HAS_EXPIRY 1
#define HEAD_FORM       (KV_FORM_RAW | KV_FORM_TEXT)
#define HEAD_ORDERED    4 /* of a hash, which has no form */
#define HEAD_SEALED     8 /* never with an expiry */
#define HEAD_TAKING     16
#define HEAD_AS_SET     32
#define HEAD_AS_STREAM  64
#define HEAD_EXTENDED   128
#define WATCHED_AGE_MAX 0xffffffffffffu /* 49 days; then WATCH sees one change that it need not see */
#define HEAD_FIXED_MAX  96              /* all but a string's bytes */
#define HEAD_STRING_MAX 22              /* of these, before a string's bytes or patch */
_Static_assert(HEAD_STRING_MAX <= OP_FRONT_BYTES && HEAD_FIXED_MAX <= OP_WHOLE_BYTES, "kv_open_front needs them");

static uint8_t seal_flags(const struct kv_head *h)
{
    uint8_t as = h->sealed_as == KV_TYPE_SET ? HEAD_AS_SET : h->sealed_as == KV_STREAM ? HEAD_AS_STREAM : 0;
    return HEAD_SEALED | as | (h->taking ? HEAD_TAKING : 0);
}

static bool is_extended(const struct kv_head *h) { return h->deadlines.count != 0 || h->stream.watched != 0; }

static void take_extension(struct reader *r, struct kv_head *h)
{
    if (h->type == KV_STREAM) {
        h->stream.watched = h->version - reader_be48(r);
        /* A backup stores 0 as the version, but 0 here would mean that the head is not extended. */
        if (h->stream.watched == 0) h->stream.watched = 1;
    }
    if (h->type != KV_HASH) return;
    h->deadlines.count = reader_u64(r);
    h->deadlines.first_ms = reader_u64(r);
    h->deadlines.last_ms = reader_u64(r);
}

static void put_extension(const struct kv_head *h, struct buf *out)
{
    if (h->type == KV_STREAM) {
        buf_put_be48(out, h->version - h->stream.watched);
        return;
    }
    buf_put_u64(out, h->deadlines.count);
    buf_put_u64(out, h->deadlines.first_ms);
    buf_put_u64(out, h->deadlines.last_ms);
}

static bool decode_patched(struct reader r, struct kv_head h, struct kv_head *out)
{
    h.is_patched = true;
    h.incarnation = reader_u64(&r);
    h.count = reader_u32(&r);
    h.text = reader_bytes(&r, reader_left(&r));
    if (!r.failed) *out = h;
    return !r.failed;
}

static void encode_patched(const struct kv_head *h, struct buf *out)
{
    ASSERT(h->type == KV_LONG && !h->has_expiry && h->seal == 0); /* invariant 2 of kv_patched.h */
    buf_put_u8(out, KV_LONG);
    buf_put_u8(out, HEAD_EXTENDED);
    buf_put_u64(out, h->version);
    buf_put_u64(out, h->incarnation);
    buf_put_u32(out, (uint32_t)h->count);
    buf_put_bytes(out, h->text);
}

bool kv_head_decode(struct bytes value, struct kv_head *out)
{
    struct bytes text;
    if (kv_head_plain(value, &text)) { /* as nearly all rows of a scan are */
        *out = (struct kv_head){KV_STRING, value.p[1], .version = get_u64(value.p + 2), .text = text};
        return true;
    }
    struct reader r = reader_of(value);
    struct kv_head h = {.type = reader_u8(&r)};
    uint8_t flags = reader_u8(&r);
    h.version = reader_u64(&r);
    if (h.type == KV_LONG && flags == HEAD_EXTENDED) return decode_patched(r, h, out);
    h.has_expiry = flags & HEAD_HAS_EXPIRY;
    h.form = flags & HEAD_FORM;
    if (h.has_expiry) h.expiry_ms = reader_u64(&r);
    else if (flags & HEAD_SEALED) h.seal = reader_u32(&r);
    h.taking = flags & HEAD_TAKING;
    if (h.seal != 0) h.sealed_as = flags & HEAD_AS_SET ? KV_TYPE_SET : flags & HEAD_AS_STREAM ? KV_STREAM : KV_STRING;
    switch (h.type) {
    case KV_STRING:
    case KV_TYPE_LOCK: h.text = reader_bytes(&r, reader_left(&r)); break;
    case KV_STREAM:
        h.incarnation = reader_u64(&r);
        h.count = reader_u64(&r);
        h.stream.last = kv_take_id(&r);
        h.stream.first = kv_take_id(&r);
        h.stream.deleted = kv_take_id(&r);
        h.stream.added = reader_u64(&r);
        break;
    default:
        if (kv_type_of(h.type) == NULL || !kv_type_of(h.type)->counted) return false;
        h.incarnation = reader_u64(&r);
        h.count = reader_u64(&r);
    }
    if (h.type == KV_HASH && flags & HEAD_ORDERED) {
        h.form &= (uint8_t)~HEAD_ORDERED;
        h.last_position = reader_u64(&r);
        if (h.last_position == 0) return false;
    }
    if (flags & HEAD_EXTENDED) take_extension(&r, &h);
    uint8_t known = HEAD_FORM | (is_extended(&h) ? HEAD_EXTENDED : 0) |
                    (h.seal != 0 ? seal_flags(&h) : HEAD_HAS_EXPIRY);
    if (!reader_done(&r) || (flags & ~known) != 0) return false;
    *out = h;
    return true;
}

bool kv_head_sealed(struct bytes value) { return value.n > 1 && value.p[1] & HEAD_SEALED; }

bool kv_head_plain(struct bytes value, struct bytes *out_text)
{
    enum { FIXED = 10 }; /* type, flags, version */
    if (value.n < FIXED || value.p[0] != KV_STRING || (value.p[1] & ~HEAD_FORM) != 0) return false;
    *out_text = bytes_of(value.p + FIXED, value.n - FIXED);
    return true;
}

static void head_encode(const struct kv_head *h, struct buf *out)
{
    buf_put_u8(out, h->type);
    uint8_t sealed = h->seal != 0 ? seal_flags(h) : 0;
    uint8_t form = h->form | (h->last_position != 0 ? HEAD_ORDERED : 0);
    buf_put_u8(out,
               (uint8_t)((h->has_expiry ? HEAD_HAS_EXPIRY : sealed) | form | (is_extended(h) ? HEAD_EXTENDED : 0)));
    buf_put_u64(out, h->version);
    if (h->has_expiry) buf_put_u64(out, h->expiry_ms);
    else if (h->seal != 0) buf_put_u32(out, h->seal);
    if (kv_is_inline(h->type)) {
        buf_put_bytes(out, h->text);
    } else {
        buf_put_u64(out, h->incarnation);
        buf_put_u64(out, h->count);
    }
    if (h->type == KV_STREAM) {
        kv_put_id(out, h->stream.last);
        kv_put_id(out, h->stream.first);
        kv_put_id(out, h->stream.deleted);
        buf_put_u64(out, h->stream.added);
    }
    if (h->last_position != 0) buf_put_u64(out, h->last_position);
    if (is_extended(h)) put_extension(h, out);
}

void kv_head_put_plain(uint64_t version, struct bytes text, struct buf *out)
{
    ASSERT(text.n <= KV_INLINE_MAX);
    uint8_t *fixed = buf_extend(out, 10);
    fixed[0] = KV_STRING;
    fixed[1] = KV_FORM_SET;
    put_u64(fixed + 2, version);
    buf_put_bytes(out, text);
}

void kv_head_put_long(uint64_t version, uint64_t incarnation, uint64_t length, struct buf *out)
{
    head_encode(&(struct kv_head){.type = KV_LONG, .version = version, .incarnation = incarnation, .count = length},
                out);
}

bool kv_head_expired(const struct kv_head *h, uint64_t now_ms)
{
    return (h->has_expiry && h->expiry_ms <= now_ms) ||
           (h->deadlines.count != 0 && h->deadlines.count == h->count && h->deadlines.last_ms <= now_ms);
}

bool kv_head_due(const struct kv_head *h, uint64_t *out_ms)
{
    *out_ms = MIN(h->has_expiry ? h->expiry_ms : UINT64_MAX,
                  h->deadlines.count != 0 ? h->deadlines.first_ms : UINT64_MAX);
    return h->has_expiry || h->deadlines.count != 0;
}

enum key_removal kv_head_removal(struct bytes head, uint64_t now_ms)
{
    struct kv_head h;
    if (!kv_head_decode(head, &h) || h.deadlines.count == 0 || (h.has_expiry && h.expiry_ms <= now_ms))
        return KEY_EXPIRED;
    return kv_head_expired(&h, now_ms) ? KEY_LAST_FIELDS_EXPIRED : KEY_FIELDS_EXPIRED;
}

uint64_t kv_head_version(struct bytes value, hlc_t ts)
{
    struct kv_head h;
    return kv_head_decode(value, &h) && !kv_head_expired(&h, hlc_ms(ts)) ? h.version : 0;
}

bool kv_place(struct kv_run *run, struct kv_key *k, struct bytes key)
{
    k->key = key;
    place_of(run->view->by, key, &k->at);
    if (!op_here(run->view, &k->at)) return false;
    k->head = k->stored = (struct kv_head){0};
    k->expired_version = 0;
    k->last_delete = run->view->counters->last_delete;
    if (k->at.slot == SLOT_ORDERED) {
        struct buf fixed = {.p = k->fixed, .cap = sizeof k->fixed};
        struct buf *row = 9 + 2u * k->at.n + key.n <= sizeof k->fixed ? &fixed : kv_temp(run);
        row_head(row, run->view->table, run->view->by, key);
        k->row = buf_view(row);
        return true;
    }
    k->hash48 = key_hash48(key);
    size_t n = 13 + key.n;
    uint8_t *p = n <= sizeof k->fixed ? k->fixed : buf_extend(kv_temp(run), n);
    k->row = bytes_of(p, n);
    put_be32(p, run->view->table);
    put_be16(p + 4, k->at.slot);
    p[6] = SPACE_HEAD;
    put_be16(p + 7, (uint16_t)(k->hash48 >> 32));
    put_be32(p + 9, (uint32_t)k->hash48);
    if (key.n != 0) memcpy(p + 13, key.p, key.n);
    return true;
}

static enum status read_head(struct kv_run *run, struct kv_key *k, struct bytes key, bool whole)
{
    if (!kv_place(run, k, key)) return ST_STALE;
    struct bytes value;
    enum status st = whole ? run->view->get(run->view->ctx, k->row, &value)
                           : run->view->get_front(run->view->ctx, k->row, &value);
    if (st == ST_NOT_FOUND) return ST_OK;
    if (st != ST_OK) return st;
    if (!kv_head_decode(value, &k->head)) return ST_CORRUPT;
    if (!whole) k->head.text = (struct bytes){0};
    if (whole && k->head.is_patched) { /* it has to outlast the reads of the base */
        struct buf *patch = kv_temp(run);
        buf_put_bytes(patch, k->head.text);
        k->head.text = buf_view(patch);
    }
    k->stored = k->head;
    k->stored.text = (struct bytes){0};
    if (k->head.type == KV_TYPE_LOCK) k->head.has_expiry = false; /* as far as anyone is told */
    return ST_OK;
}

enum status kv_open_stored(struct kv_run *run, struct kv_key *k, struct bytes key)
{
    return read_head(run, k, key, false);
}

enum status kv_open_stored_whole(struct kv_run *run, struct kv_key *k, struct bytes key)
{
    return read_head(run, k, key, true);
}

static enum status open_head(struct kv_run *run, struct kv_key *k, struct bytes key, bool whole)
{
    enum status st = read_head(run, k, key, whole);
    if (st == ST_OK && whole && run->writing && k->head.is_patched) {
        st = kv_store_unpatched(run, k);
        if (st == ST_OK) st = read_head(run, k, key, whole);
    }
    if (st != ST_OK || k->head.type == KV_NONE) return st;
    if (kv_head_expired(&k->head, run->now_ms)) {
        if (MUTATION("expired_key_served") && !run->writing) return ST_OK;
        k->expired_version = k->head.version;
        if (run->writing) kv_delete(run, k);
        else k->head = (struct kv_head){0};
    }
    return ST_OK;
}

enum status kv_open(struct kv_run *run, struct kv_key *k, struct bytes key) { return open_head(run, k, key, true); }

enum status kv_open_front(struct kv_run *run, struct kv_key *k, struct bytes key)
{
    return open_head(run, k, key, false);
}

enum status kv_open_at(struct kv_run *run, struct kv_key *k, uint16_t slot, struct bytes key)
{
    struct partitioner by = run->view->by;
    run->view->by = place_in(by, slot);
    enum status st = kv_open_front(run, k, key);
    run->view->by = by;
    return st;
}

uint64_t kv_watch_version(const struct kv_key *k)
{
    if (k->head.type != KV_NONE) return k->head.stream.watched != 0 ? k->head.stream.watched : k->head.version;
    if (MUTATION("absent_has_no_version")) return 0;
    return 0 - (k->expired_version != 0 ? k->expired_version : k->last_delete);
}

static bool has_elements(const struct kv_head *h) { return h->type != KV_NONE && !kv_is_inline(h->type); }

/* Another head, or none, takes the place of the stored one: what hung on it is put right. */
static void supersede(struct kv_run *run, struct kv_key *k, const struct kv_head *next, bool keep_elements)
{
    struct op_view *v = run->view;
    const struct kv_head *old = &k->stored;
    bool was = old->type != KV_NONE, is = next->type != KV_NONE;
    uint64_t old_ms, next_ms;
    bool was_due = kv_head_due(old, &old_ms), is_due = kv_head_due(next, &next_ms);
    op_count(v, &k->at, is - was, is_due - was_due, 0);
    if (was && !is) v->counters->last_delete = v->ts;

    bool same_expiry = was_due && is_due && old_ms == next_ms;
    if (was_due && !same_expiry) {
        buf_clear(&run->row);
        row_expiry(&run->row, v->table, &k->at, old_ms, k->hash48, k->key);
        v->del(v->ctx, buf_view(&run->row));
    }
    if (is_due && !same_expiry) {
        buf_clear(&run->row);
        row_expiry(&run->row, v->table, &k->at, next_ms, k->hash48, k->key);
        v->put(v->ctx, buf_view(&run->row), BYTES_LIT(""));
    }
    bool lost = has_elements(old) && !(has_elements(next) && next->incarnation == old->incarnation);
    if (lost && !keep_elements) {
        buf_clear(&run->row);
        row_garbage(&run->row, v->table, &k->at, old->incarnation);
        uint8_t died[8];
        put_u64(died, v->ts); /* reads at earlier times still need the elements */
        v->put(v->ctx, buf_view(&run->row), bytes_of(died, v->keep_history ? sizeof died : 0));
        op_count(v, &k->at, 0, 0, 1);
    }
}

static void store(struct kv_run *run, struct kv_key *k, const struct kv_head *h, bool watched)
{
    ASSERT(run->writing && h->type != KV_NONE);
    ASSERT(!kv_is_inline(h->type) || h->text.n <= KV_INLINE_MAX);
    struct kv_head next = *h;
    next.version = op_write_ts(run->view);
    /* A version that a transaction's coordinator has made up may be later than the commit: the difference then wraps around. */
    if (next.stream.watched != 0 && (watched || next.version - next.stream.watched > WATCHED_AGE_MAX))
        next.stream.watched = next.version;
    if (h->type == KV_TYPE_LOCK) {
        next.has_expiry = true;
        next.expiry_ms = KV_LOCK_EXPIRY_MS;
    }
    /* Encoded before anything else is written: text may be the view's. */
    uint8_t fixed[512];
    struct buf value = {.p = fixed, .cap = sizeof fixed};
    bool small = next.text.n + HEAD_FIXED_MAX <= sizeof fixed;
    struct buf *encoded = small ? &value : kv_temp(run);
    if (!small) buf_reserve(encoded, next.text.n + HEAD_FIXED_MAX);
    (next.is_patched ? encode_patched : head_encode)(&next, encoded);
    supersede(run, k, &next, false);
    run->view->put(run->view->ctx, k->row, buf_view(encoded));
    next.text = (struct bytes){0};
    k->head = k->stored = next;
}

void kv_store(struct kv_run *run, struct kv_key *k, const struct kv_head *h) { store(run, k, h, true); }

void kv_store_unwatched(struct kv_run *run, struct kv_key *k, const struct kv_head *h) { store(run, k, h, false); }

static void drop(struct kv_run *run, struct kv_key *k, bool keep_elements)
{
    ASSERT(run->writing);
    if (k->stored.type != KV_NONE) {
        supersede(run, k, &(struct kv_head){0}, keep_elements);
        run->view->del(run->view->ctx, k->row);
    }
    k->head = k->stored = (struct kv_head){0};
}

void kv_delete(struct kv_run *run, struct kv_key *k) { drop(run, k, false); }

void kv_unlink(struct kv_run *run, struct kv_key *k) { drop(run, k, true); }

void kv_element_range(struct kv_run *run, const struct point *at, uint64_t incarnation, struct bytes *out_lo,
                      struct bytes *out_hi)
{
    struct buf *lo = kv_temp(run), *hi = kv_temp(run);
    row_prefix(lo, run->view->table, at, SPACE_ELEMENT);
    buf_put_be64(lo, incarnation);
    row_prefix(hi, run->view->table, at, SPACE_ELEMENT);
    if (incarnation != UINT64_MAX) buf_put_be64(hi, incarnation + 1);
    else hi->p[hi->n - 1]++; /* the next space, or what no row begins with */
    *out_lo = buf_view(lo);
    *out_hi = buf_view(hi);
}

bool kv_take_when(struct kv_run *run, struct kv_when *out)
{
    struct kv_when w = {.mode = reader_u8(&run->body)};
    if (w.mode == KV_WHEN_RELATIVE || w.mode == KV_WHEN_ABSOLUTE) w.ms = (int64_t)reader_u64(&run->body);
    *out = w;
    return !run->body.failed && w.mode <= KV_WHEN_PERSIST;
}

bool kv_when_ms(const struct kv_run *run, struct kv_when when, uint64_t *out_ms)
{
    ASSERT(when.mode == KV_WHEN_RELATIVE || when.mode == KV_WHEN_ABSOLUTE);
    int64_t now = (int64_t)run->now_ms; /* 46 bits */
    int64_t at = when.ms;
    if (when.mode == KV_WHEN_RELATIVE && __builtin_add_overflow(now, when.ms, &at)) at = INT64_MAX;
    if (at <= now) return false;
    *out_ms = (uint64_t)at;
    return true;
}
