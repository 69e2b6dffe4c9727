/* kv_set.c - sets: what is theirs alone. What they have in common with hashes is in kv_element.c.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "model/kv/kv_internal.h"

#define INTSET_MAX      512 /* Redis has another encoding for larger sets */
/* Up to so many members of a new set are compared among each other, which saves a look at absent rows. */
#define NEW_MEMBERS_MAX 32

void kv_set_put(struct kv_run *run, const struct kv_key *k, struct kv_head *h, struct bytes member)
{
    int64_t number;
    kv_element_put(run, k, h, member, BYTES_LIT(""));
    h->count++;
    if (h->count > INTSET_MAX || !bytes_to_i64(member, &number)) h->form = KV_FORM_RAW; /* for OBJECT ENCODING */
}

static struct kv_head set_head(struct kv_run *run, const struct kv_key *k)
{
    if (k->head.type == KV_TYPE_SET) return k->head;
    uint64_t incarnation = MUTATION("set_lives_again") ? 1 : kv_incarnation(run);
    return (struct kv_head){.type = KV_TYPE_SET, .incarnation = incarnation};
}

static enum status has_member(struct kv_run *run, const struct kv_key *k, struct bytes member, bool *out)
{
    struct bytes unused;
    enum status st = k->head.count != 0 ? kv_element_get(run, k, member, &unused) : ST_NOT_FOUND;
    *out = st == ST_OK;
    return st == ST_NOT_FOUND ? ST_OK : st;
}

static bool repeated(struct reader members, uint64_t before, struct bytes member)
{
    for (uint64_t i = 0; i < before; i++)
        if (bytes_equal(reader_lp(&members), member)) return true;
    return false;
}

enum status kv_op_sadd(struct kv_run *run)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body);
    uint64_t count = reader_varint(&run->body), before;
    struct reader check = run->body, members = run->body;
    bool fits = true;
    for (uint64_t i = 0; i < MIN(count, reader_left(&run->body)); i++) fits = reader_lp(&check).n <= KV_KEY_MAX && fits;
    if (count == 0 || count > reader_left(&run->body) || !reader_done(&check)) return kv_malformed(run);
    if (!fits) return kv_error(run, "ERR a member is longer than 65535 bytes");
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (!kv_may_be(&k, KV_TYPE_SET)) return kv_wrong_type(run);
    bool compare = k.head.type == KV_NONE && count <= NEW_MEMBERS_MAX;
    struct kv_head h = set_head(run, &k);
    before = h.count;
    for (uint64_t i = 0; i < count; i++) {
        struct bytes member = reader_lp(&run->body), unused;
        if (compare) {
            st = repeated(members, i, member) ? ST_OK : ST_NOT_FOUND;
        } else {
            kv_element_row(run, &k, h.incarnation, member);
            st = run->view->get(run->view->ctx, buf_view(&run->row), &unused);
        }
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        if (st == ST_NOT_FOUND) kv_set_put(run, &k, &h, member);
    }
    if (h.count != before) kv_store(run, &k, &h);
    return kv_int(run, (int64_t)(h.count - before));
}

enum status kv_op_sismember(struct kv_run *run)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body);
    bool found;
    if (run->body.failed) return kv_malformed(run);
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (!kv_may_be(&k, KV_TYPE_SET)) return kv_wrong_type(run);
    st = has_member(run, &k, reader_bytes(&run->body, reader_left(&run->body)), &found);
    return st == ST_OK ? kv_int(run, found) : st;
}

enum status kv_op_smismember(struct kv_run *run)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body);
    uint64_t count = reader_varint(&run->body);
    struct reader check = run->body;
    for (uint64_t i = 0; i < MIN(count, reader_left(&run->body)); i++) reader_lp(&check);
    if (count > reader_left(&run->body) || !reader_done(&check)) return kv_malformed(run);
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (!kv_may_be(&k, KV_TYPE_SET)) return kv_wrong_type(run);
    result_array(run->out, count);
    for (uint64_t i = 0; i < count; i++) {
        bool found;
        st = has_member(run, &k, reader_lp(&run->body), &found);
        if (st != ST_OK) return st;
        result_int(run->out, found);
    }
    return ST_OK;
}

/* All members, as a set. */
static enum status answer_set(struct kv_run *run, const struct kv_key *k)
{
    result_set(run->out, k->head.count);
    return k->head.count != 0 ? kv_elements_put(run, k, KV_HASH_FIELDS, run->out) : ST_OK;
}

enum status kv_op_smembers(struct kv_run *run)
{
    struct kv_key k;
    enum status st = kv_open(run, &k, run->op->body);
    if (st != ST_OK) return st;
    return kv_may_be(&k, KV_TYPE_SET) ? answer_set(run, &k) : kv_wrong_type(run);
}

enum status kv_op_spop(struct kv_run *run)
{
    struct kv_key k;
    struct rng rng;
    struct bytes key = reader_lp(&run->body);
    rng_init(&rng, reader_u64(&run->body));
    uint8_t flags = reader_u8(&run->body);
    bool counted = flags & KV_RAND_COUNT;
    uint64_t n = reader_u64(&run->body);
    if (!reader_done(&run->body)) return kv_malformed(run);
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (!kv_may_be(&k, KV_TYPE_SET)) return kv_wrong_type(run);
    n = MIN(counted ? n : 1, k.head.count);
    if (!counted && n == 0) result_nil(run->out);
    if (counted && n == k.head.count) {
        st = answer_set(run, &k);
        if (st == ST_OK) kv_delete(run, &k);
        return st;
    }
    if (counted) result_set(run->out, n);
    if (n == 0) return ST_OK;
    struct buf *members = kv_temp(run);
    st = kv_elements_pop(run, &k, &rng, n, flags, members);
    if (st != ST_OK) return st;
    buf_put_bytes(run->out, buf_view(members));
    struct kv_head h = k.head;
    h.count -= n;
    if (h.count == 0) kv_unlink(run, &k); /* no element is left, so there is no garbage */
    else kv_store(run, &k, &h);
    return ST_OK;
}

enum status kv_op_smove(struct kv_run *run)
{
    struct kv_key from, to;
    struct bytes from_key = reader_lp(&run->body), to_key = reader_lp(&run->body);
    if (run->body.failed) return kv_malformed(run);
    struct bytes member = reader_bytes(&run->body, reader_left(&run->body));
    bool found, there;
    enum status st = kv_open(run, &from, from_key);
    if (st == ST_OK) st = kv_open(run, &to, to_key);
    if (st != ST_OK) return st;
    if (from.head.type == KV_NONE) return kv_int(run, 0);
    if (!kv_may_be(&from, KV_TYPE_SET) || !kv_may_be(&to, KV_TYPE_SET)) return kv_wrong_type(run);
    st = has_member(run, &to, member, &there);
    if (st == ST_OK) st = has_member(run, &from, member, &found);
    if (st != ST_OK) return st;
    if (!found || bytes_equal(from_key, to_key)) return kv_int(run, found);
    run->view->del(run->view->ctx, buf_view(&run->row));
    struct kv_head h = from.head;
    if (--h.count == 0) kv_unlink(run, &from);
    else kv_store(run, &from, &h);
    if (there) return kv_int(run, 1);
    h = set_head(run, &to);
    kv_set_put(run, &to, &h, member);
    kv_store(run, &to, &h);
    return kv_int(run, 1);
}

/* ---- SINTER, SUNION, SDIFF ---- */

#define SOURCES_MAX 4096u

struct sources {
    struct kv_key *keys;
    uint64_t n;
    uint8_t op; /* enum kv_combine */
};

struct combined {
    struct buf *members; /* bulk */
    uint64_t count, count_max;
};

/* Is a member of source `at` one of the result's? Of a union only if no source before has it: there it was found already. */
static enum status belongs(struct kv_run *run, const struct sources *s, uint64_t at, struct bytes member, bool *out)
{
    uint64_t end = s->op == KV_UNION ? at : s->n;
    *out = true;
    for (uint64_t i = 0; i < end && *out; i++) {
        bool found;
        if (i == at) continue;
        enum status st = has_member(run, &s->keys[i], member, &found);
        if (st != ST_OK) return st;
        *out = found == (s->op == KV_INTER);
    }
    return ST_OK;
}

/* Members come in parts, because a scan's callback may not read. */
#define PART_BYTES (256u << 10)
struct part {
    struct buf *members, *last; /* lp; the last row */
    bool more, corrupt;
};

static bool part_each(void *ctx, struct bytes row, struct bytes value)
{
    struct part *p = ctx;
    struct bytes member;
    p->more = p->members->n > PART_BYTES;
    p->corrupt = !kv_element_field(row, &member);
    if (p->more || p->corrupt) return false;
    buf_put_lp(p->members, member);
    buf_clear(p->last);
    buf_put_bytes(p->last, row);
    return true;
}

static enum status take_source(struct kv_run *run, const struct sources *s, uint64_t at, struct combined *out)
{
    struct op_view *v = run->view;
    const struct kv_key *k = &s->keys[at];
    struct part p = {.members = kv_temp(run), .last = kv_temp(run), .more = k->head.count != 0};
    struct bytes lo, hi;
    struct buf *from = kv_temp(run);
    enum status st = kv_through_rows(run, k->head.count * s->n);
    kv_element_range(run, &k->at, k->head.incarnation, &lo, &hi);
    buf_put_bytes(from, lo);
    while (st == ST_OK && p.more && out->count < out->count_max) {
        buf_clear(p.members);
        p.more = false;
        st = v->scan(v->ctx, buf_view(from), hi, false, part_each, &p);
        if (st == ST_OK && p.corrupt) st = ST_CORRUPT;
        struct reader r = reader_of(buf_view(p.members));
        while (st == ST_OK && reader_left(&r) != 0 && out->count < out->count_max) {
            bool one;
            struct bytes member = reader_lp(&r);
            st = belongs(run, s, at, member, &one);
            if (st == ST_OK && one) st = kv_answers(run, member.n);
            if (st != ST_OK || !one) continue;
            result_bulk(out->members, member);
            out->count++;
        }
        buf_clear(from);
        buf_put_bytes(from, buf_view(p.last));
        buf_put_u8(from, 0); /* just above it */
    }
    return st;
}

/* Opens the keys. *out_good is false if one is no set, or there are too many: that is answered. */
static enum status open_sources(struct kv_run *run, struct reader *r, struct sources *s, bool *out_good)
{
    *out_good = s->n <= SOURCES_MAX;
    if (!*out_good) return kv_error(run, "ERR more than 4096 sets at once");
    s->keys = (void *)buf_extend(kv_temp(run), s->n * sizeof *s->keys);
    for (uint64_t i = 0; i < s->n && *out_good; i++) {
        enum status st = kv_open(run, &s->keys[i], reader_lp(r));
        if (st != ST_OK) return st;
        *out_good = kv_may_be(&s->keys[i], KV_TYPE_SET);
    }
    return *out_good ? ST_OK : kv_wrong_type(run);
}

static enum status combine(struct kv_run *run, const struct sources *s, struct combined *out)
{
    enum status st = ST_OK;
    uint64_t least = 0;
    out->members = kv_temp(run);
    if (s->op == KV_UNION) {
        for (uint64_t i = 0; i < s->n && st == ST_OK; i++) st = take_source(run, s, i, out);
        return st;
    }
    for (uint64_t i = 1; i < s->n && s->op == KV_INTER; i++)
        if (s->keys[i].head.count < s->keys[least].head.count) least = i;
    return take_source(run, s, least, out);
}

enum status kv_op_scombine(struct kv_run *run)
{
    struct sources s = {.n = reader_varint(&run->body)};
    struct reader keys = run->body;
    for (uint64_t i = 0; i < MIN(s.n, reader_left(&keys)); i++) reader_lp(&run->body);
    s.op = reader_u8(&run->body);
    bool only_count = reader_u8(&run->body) != 0, good;
    uint64_t count_max = reader_u64(&run->body);
    if (!reader_done(&run->body) || s.n == 0 || s.op > KV_DIFF) return kv_malformed(run);
    struct combined all = {.count_max = count_max != 0 ? count_max : UINT64_MAX};
    enum status st = open_sources(run, &keys, &s, &good);
    if (st != ST_OK || !good) return st;
    st = combine(run, &s, &all);
    if (st != ST_OK) return st;
    if (only_count) return kv_int(run, (int64_t)all.count);
    result_set(run->out, all.count);
    buf_put_bytes(run->out, buf_view(all.members));
    return ST_OK;
}

enum status kv_op_sstore(struct kv_run *run)
{
    struct kv_key to;
    struct sources s = {.n = reader_varint(&run->body)};
    struct reader keys = run->body;
    bool good;
    for (uint64_t i = 0; i < MIN(s.n, reader_left(&keys)); i++) reader_lp(&run->body);
    s.op = reader_u8(&run->body);
    if (!reader_done(&run->body) || s.n < 2 || s.op > KV_DIFF) return kv_malformed(run);
    struct combined all = {.count_max = UINT64_MAX};
    struct bytes to_key = reader_lp(&keys);
    s.n--;
    enum status st = open_sources(run, &keys, &s, &good);
    if (st != ST_OK || !good) return st;
    st = combine(run, &s, &all);
    if (st == ST_OK) st = kv_open_front(run, &to, to_key);
    if (st != ST_OK) return st;
    if (all.count == 0) {
        kv_delete(run, &to);
        return kv_int(run, 0);
    }
    struct kv_head h = {.type = KV_TYPE_SET, .incarnation = kv_incarnation(run)};
    struct reader r = reader_of(buf_view(all.members));
    struct result member;
    while (result_next(&r, &member)) kv_set_put(run, &to, &h, member.bytes);
    kv_store(run, &to, &h);
    return kv_int(run, (int64_t)all.count);
}
