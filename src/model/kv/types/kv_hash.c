/* kv_hash.c - hashes: what is theirs alone. What they have in common with sets is in kv_element.c.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/kv/kv_internal.h"

#define FIELD_TOO_LONG "ERR a field is longer than 65535 bytes"
/* Up to so many fields, none longer than that, Redis keeps a hash in its small encoding. */
#define SMALL_FIELDS   128
#define SMALL_VALUE    64
/* Up to so many fields of a new hash are compared among each other, which saves a look at absent rows. */
#define NEW_FIELDS_MAX 32

/* The head to go on with: the key's own, or that of a new hash. */
static struct kv_head hash_head(struct kv_run *run, const struct kv_key *k)
{
    if (k->head.type == KV_HASH) return k->head;
    return (struct kv_head){.type = KV_HASH, .incarnation = kv_incarnation(run)};
}

static bool pair_repeated(struct reader pairs, uint64_t before, struct bytes field)
{
    for (uint64_t i = 0; i < before; i++) {
        struct bytes other = reader_lp(&pairs);
        reader_lp(&pairs);
        if (bytes_equal(other, field)) return true;
    }
    return false;
}

/* HSET, HMSET, HSETNX. */
enum status kv_op_hset(struct kv_run *run)
{
    uint16_t opcode = run->op->opcode;
    struct kv_key k;
    struct bytes key = reader_lp(&run->body);
    uint64_t count = reader_varint(&run->body);
    struct reader check = run->body, pairs = run->body;
    bool fits = true;
    for (uint64_t i = 0; i < MIN(count, reader_left(&run->body)); i++) {
        fits = reader_lp(&check).n <= KV_KEY_MAX && fits;
        reader_lp(&check);
    }
    if (count == 0 || count > reader_left(&run->body) || !reader_done(&check) || (opcode == KV_HSETNX && count != 1))
        return kv_malformed(run);
    if (!fits) return kv_error(run, FIELD_TOO_LONG);
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (!kv_may_be(&k, KV_HASH)) return kv_wrong_type(run);
    bool is_new = k.head.type == KV_NONE;
    struct kv_head h = hash_head(run, &k);
    int64_t added = 0;
    for (uint64_t i = 0; i < count; i++) {
        struct bytes field = reader_lp(&run->body), value = reader_lp(&run->body), old;
        bool exists;
        if (is_new && count <= NEW_FIELDS_MAX) {
            exists = pair_repeated(pairs, i, field);
        } else {
            kv_element_row(run, &k, h.incarnation, field);
            st = run->view->get(run->view->ctx, buf_view(&run->row), &old);
            if (st != ST_OK && st != ST_NOT_FOUND) return st;
            exists = st == ST_OK;
        }
        if (exists && opcode == KV_HSETNX) return kv_int(run, 0);
        kv_element_put(run, &k, &h, field, value);
        added += !exists;
    }
    h.count += (uint64_t)added;
    kv_store(run, &k, &h);
    if (opcode != KV_HMSET) return kv_int(run, added);
    result_ok(run->out);
    return ST_OK;
}

/* HGET, HEXISTS, HSTRLEN. */
enum status kv_op_hget(struct kv_run *run)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body), value;
    if (run->body.failed) return kv_malformed(run);
    struct bytes field = reader_bytes(&run->body, reader_left(&run->body));
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (!kv_may_be(&k, KV_HASH)) return kv_wrong_type(run);
    st = k.head.type == KV_HASH ? kv_element_get(run, &k, field, &value) : ST_NOT_FOUND;
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    bool found = st == ST_OK;
    switch (run->op->opcode) {
    case KV_HEXISTS: return kv_int(run, found);
    case KV_HSTRLEN: return kv_int(run, found ? (int64_t)value.n : 0);
    default:
        if (!found) {
            result_nil(run->out);
            return ST_OK;
        }
        st = kv_answers(run, value.n);
        if (st == ST_OK) result_bulk(run->out, value);
        return st;
    }
}

enum status kv_op_hmget(struct kv_run *run)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body);
    uint64_t count = reader_varint(&run->body);
    if (count > reader_left(&run->body)) return kv_malformed(run);
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (!kv_may_be(&k, KV_HASH)) return kv_wrong_type(run);
    size_t before = run->out->n;
    result_array(run->out, count);
    for (uint64_t i = 0; i < count; i++) {
        struct bytes field = reader_lp(&run->body), value;
        st = k.head.type == KV_HASH ? kv_element_get(run, &k, field, &value) : ST_NOT_FOUND;
        if (st == ST_OK) st = kv_answers(run, value.n);
        if (st == ST_OK) result_bulk(run->out, value);
        else if (st == ST_NOT_FOUND) result_nil(run->out);
        else return st;
    }
    if (!reader_done(&run->body)) {
        run->out->n = before;
        return kv_malformed(run);
    }
    return ST_OK;
}

enum status kv_op_hgetall(struct kv_run *run)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body);
    uint8_t parts = reader_u8(&run->body);
    if (!reader_done(&run->body) || parts < 1 || parts > 3) return kv_malformed(run);
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (!kv_may_be(&k, KV_HASH)) return kv_wrong_type(run);
    return kv_elements_answer(run, &k, parts, false);
}

enum status kv_op_hincr(struct kv_run *run)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body), field = reader_lp(&run->body);
    int64_t delta = (int64_t)reader_u64(&run->body), value = 0;
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (field.n > KV_KEY_MAX) return kv_error(run, FIELD_TOO_LONG);
    enum status st = kv_open(run, &k, key);
    if (st != ST_OK) return st;
    if (!kv_may_be(&k, KV_HASH)) return kv_wrong_type(run);
    bool exists = false;
    if (k.head.type == KV_HASH) {
        struct bytes old;
        st = kv_element_get(run, &k, field, &old);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        exists = st == ST_OK;
        if (exists && !bytes_to_i64(old, &value)) return kv_error(run, "ERR hash value is not an integer");
    }
    if (__builtin_add_overflow(value, delta, &value)) return kv_error(run, "ERR increment or decrement would overflow");
    char text[24];
    size_t n = i64_to_text(value, text);
    struct kv_head h = hash_head(run, &k);
    kv_element_put(run, &k, &h, field, bytes_of(text, n));
    h.count += !exists;
    kv_store(run, &k, &h);
    return kv_int(run, value);
}

struct small_check {
    bool large;
};

static bool small_each(void *ctx, struct bytes row, struct bytes value)
{
    struct small_check *c = ctx;
    struct bytes field = {0};
    c->large = value.n > SMALL_VALUE || !kv_element_field(row, &field) || field.n > SMALL_VALUE;
    return !c->large;
}

/* OBJECT ENCODING of a hash: what Redis would call one of this size. */
enum status kv_hash_encoding(struct kv_run *run, const struct kv_key *k, const char **out)
{
    struct small_check c = {.large = k->head.count > SMALL_FIELDS};
    enum status st = c.large ? ST_OK : kv_elements_scan(run, k, small_each, &c);
    *out = c.large ? "hashtable" : "listpack";
    return st;
}
