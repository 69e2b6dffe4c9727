/* kv_seal.c - sealed keys: sealing, giving and taking their items, unsealing.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A sealed key that has no value is an empty string, which no counter is. */
#include "model/kv/move/kv_seal.h"

#include "base/mutation.h"
#include "model/kv/stream/kv_stream.h"

/* ---- bodies ---- */

static void put_seal(struct buf *body, const struct kv_seal *s)
{
    buf_put_lp(body, s->key);
    buf_put_u32(body, s->rows);
    buf_put_u8(body, s->type);
    buf_put_u32(body, s->seal);
}

static struct kv_seal take_seal(struct reader *r)
{
    struct kv_seal s = {.key = reader_lp(r)};
    s.rows = reader_u32(r);
    s.type = reader_u8(r);
    s.seal = reader_u32(r);
    if (s.seal == 0 || (s.type != KV_STRING && s.type != KV_TYPE_SET && s.type != KV_STREAM)) r->failed = true;
    return s;
}

void kv_build_seal(struct buf *body, const struct kv_seal *s, uint64_t epoch, uint64_t elements_max)
{
    put_seal(body, s);
    buf_put_u64(body, epoch);
    buf_put_u64(body, elements_max);
}

void kv_build_sealed_give(struct buf *body, const struct kv_seal *s, uint32_t bytes_max, struct bytes cursor)
{
    put_seal(body, s);
    buf_put_u32(body, bytes_max);
    buf_put_bytes(body, cursor);
}

void kv_build_sealed_take(struct buf *body, const struct kv_seal *s, uint64_t count, struct bytes items)
{
    put_seal(body, s);
    buf_put_varint(body, count);
    buf_put_bytes(body, items);
}

void kv_build_unseal(struct buf *body, const struct kv_seal *s, uint64_t epoch, hlc_t above)
{
    put_seal(body, s);
    buf_put_u64(body, epoch);
    buf_put_u64(body, above);
}

/* ---- sealing ---- */

static bool has_value(const struct kv_head *h) { return h->type != KV_STRING || h->text.n != 0; }

/* True: the value can't be moved, and why is the result. */
static bool deny(struct kv_run *run, const struct kv_head *h, uint8_t type, uint64_t elements_max)
{
    int64_t number;
    if (h->type == KV_NONE || (h->seal != 0 && !has_value(h))) return false;
    if (h->type != type && (h->type != KV_LONG || type != KV_STRING))
        result_error(run->out, KV_SEAL_DENIED "it is a %s, not a %s", kv_type_name(h->type),
                     type == KV_STRING ? "counter" : kv_type_name(type));
    else if (type == KV_STRING && !bytes_to_i64(h->text, &number))
        result_error(run->out, KV_SEAL_DENIED "its value is not an integer");
    else if (h->has_expiry) result_error(run->out, KV_SEAL_DENIED "it has a time to live: PERSIST it first");
    else if (h->count > elements_max)
        result_error(run->out, KV_SEAL_DENIED "it has %llu elements, and at most %llu are moved while clients wait",
                     (unsigned long long)h->count, (unsigned long long)elements_max);
    else if (type == KV_STREAM && h->stream.last.ms > run->now_ms)
        result_error(run->out, KV_SEAL_DENIED "its last id is in the future, and parts make their ids from the clock");
    else return false;
    return true;
}

static enum status stale(struct kv_run *run, const char *why)
{
    result_error(run->out, KV_SEAL_STALE "%s", why);
    return ST_OK;
}

enum status kv_op_seal(struct kv_run *run)
{
    struct op_counters *counters = run->view->counters;
    struct kv_seal s = take_seal(&run->body);
    uint64_t epoch = reader_u64(&run->body), elements_max = reader_u64(&run->body);
    struct kv_key k;
    if (!reader_done(&run->body) || run->nested) return kv_malformed(run);
    enum status st = kv_open(run, &k, s.key);
    if (st != ST_OK) return st;
    if (k.head.seal == s.seal) return kv_int(run, (int64_t)run->view->ts);
    if (epoch < counters->seal_floor || s.rows != run->view->table || k.head.seal > s.seal)
        return stale(run, "a later move has come first");
    bool discards = elements_max == KV_SEAL_DISCARDS;
    if (!discards && deny(run, &k.head, s.type, elements_max)) return ST_OK;
    /* A lower seal is of a move that the catalog has lost, by a recovery or a restore: its value is taken over. */
    struct kv_head h = k.head.type != KV_NONE && !discards ? k.head : (struct kv_head){.type = KV_STRING};
    counters->sealed += k.head.seal == 0 && counters->sealed != OP_SEALED_MAX;
    h.seal = s.seal;
    h.sealed_as = s.type;
    h.taking = discards;
    kv_store(run, &k, &h);
    return kv_int(run, (int64_t)run->view->ts);
}

/* ---- giving ---- */

enum status kv_op_sealed_give(struct kv_run *run)
{
    struct kv_key k;
    struct kv_seal s = take_seal(&run->body);
    uint32_t bytes_max = reader_u32(&run->body);
    struct bytes cursor = reader_bytes(&run->body, reader_left(&run->body));
    if (run->body.failed || run->nested || bytes_max == 0) return kv_malformed(run);
    enum status st = kv_open(run, &k, s.key);
    if (st != ST_OK) return st;
    if (k.head.seal != s.seal || k.head.taking) return stale(run, "the key is not the source of this move");
    struct kv_item_writer w = kv_item_writer(run, &k);
    struct kv_item_page page = {kv_temp(run), kv_temp(run)};
    if (cursor.n == 0 && has_value(&k.head)) kv_item_write_head(&w);
    if (k.head.type != KV_STRING && (st = kv_through(run, bytes_max)) == ST_OK)
        st = kv_item_page(run, &k, cursor, bytes_max, &page);
    for (struct reader r = reader_of(buf_view(page.rows)); st == ST_OK && reader_left(&r) != 0;) {
        struct bytes rest = reader_lp(&r), value = reader_lp(&r);
        st = kv_item_write_element(&w, rest, &value);
    }
    if (st != ST_OK) return st;
    result_array(run->out, 2);
    result_bulk(run->out, buf_view(page.next));
    result_array(run->out, w.count);
    for (struct reader r = reader_of(buf_view(w.items)); reader_left(&r) != 0;) result_bulk(run->out, reader_lp(&r));
    return ST_OK;
}

/* ---- taking ---- */

uint64_t kv_sealed_take_timestamps(const struct op *op)
{
    struct reader r = reader_of(op->body);
    take_seal(&r);
    uint64_t count = reader_varint(&r);
    return (count <= reader_left(&r) ? count : 0) + 1; /* groups, and the key */
}

enum status kv_op_sealed_take(struct kv_run *run)
{
    struct kv_key k;
    struct kv_item item;
    struct kv_seal s = take_seal(&run->body);
    uint64_t count = reader_varint(&run->body);
    struct reader check = run->body;
    for (uint64_t i = 0; i < count && !check.failed; i++)
        if (!kv_item_decode(reader_lp(&check), s.type, &item) || item.kind == KV_ITEM_NO_ENTRY) check.failed = true;
    if (!reader_done(&check) || run->nested) return kv_malformed(run);
    enum status st = kv_open(run, &k, s.key);
    if (st != ST_OK) return st;
    result_ok(run->out);
    if (k.head.seal != s.seal || (k.head.taking && count == 0)) return ST_OK;
    bool keeps = k.head.taking || MUTATION("fold_keeps_old_value");
    if (!keeps || k.head.type != s.type) {
        k.head = (struct kv_head){.type = count != 0 ? s.type : KV_STRING, .sealed_as = s.type, .seal = s.seal};
        if (k.head.type != KV_STRING) k.head.incarnation = kv_incarnation(run);
    }
    k.head.taking = true;
    for (uint64_t i = 0; i < count && st == ST_OK; i++) {
        kv_item_decode(reader_lp(&run->body), s.type, &item);
        st = kv_item_take(run, &k, &item);
    }
    if (st == ST_OK) kv_store(run, &k, &k.head);
    return st;
}

/* ---- unsealing ---- */

/* Groups that have been delivered everything go on behind the last id, which is known only now. */
static enum status settle_groups(struct kv_run *run, const struct kv_key *k)
{
    struct buf *groups = kv_temp(run);
    enum status st = stream_groups_copy(run, k, groups);
    for (struct reader r = reader_of(buf_view(groups)); st == ST_OK && reader_left(&r) != 0;) {
        struct stream_group g;
        struct bytes name = reader_lp(&r);
        if (!stream_group_decode(name, reader_lp(&r), &g)) return ST_CORRUPT;
        if (kv_id_compare(g.last, k->head.stream.last) <= 0) continue;
        g.last = k->head.stream.last;
        stream_group_put(run, k, &g);
    }
    return st;
}

enum status kv_op_unseal(struct kv_run *run)
{
    struct op_counters *counters = run->view->counters;
    struct kv_seal s = take_seal(&run->body);
    uint64_t epoch = reader_u64(&run->body);
    hlc_t above = reader_u64(&run->body);
    struct kv_key k;
    if (!reader_done(&run->body) || run->nested) return kv_malformed(run);
    enum status st = kv_open(run, &k, s.key);
    if (st != ST_OK) return st;
    if (run->view->ts <= above) return stale(run, "this partition's clock is behind");
    counters->seal_floor = MAX(counters->seal_floor, epoch);
    result_ok(run->out);
    if (k.head.seal != s.seal) return ST_OK;
    if (k.head.type == KV_STREAM && k.head.taking && (st = settle_groups(run, &k)) != ST_OK) return st;
    counters->sealed -= counters->sealed != 0;
    k.head.seal = 0;
    k.head.taking = false;
    if (has_value(&k.head)) kv_store(run, &k, &k.head);
    else kv_delete(run, &k);
    return ST_OK;
}
