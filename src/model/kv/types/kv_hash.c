/* kv_hash.c - hashes: what is theirs alone. What they have in common with sets is in kv_element.c.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A hash with fields that expire keeps its deadlines in a rank tree. Its head has the first, for the key's one expiry
 * row, and the last, which tells when the key is gone. Until the sweep deletes an expired field, reads check its
 * deadline, and `HLEN` subtracts a rank. */
#include "model/kv/types/kv_hash.h"

/* Up to so many fields, none longer than that, Redis keeps a hash in its small encoding. */
#define SMALL_FIELDS   128
#define SMALL_VALUE    64
/* Up to so many fields of a new hash are compared among each other, which saves a look at absent rows. */
#define NEW_FIELDS_MAX 32

static bool pair_repeated(struct reader pairs, uint64_t before, struct bytes field)
{
    for (uint64_t i = 0; i < before; i++) {
        struct bytes other = reader_lp(&pairs);
        reader_lp(&pairs);
        if (bytes_equal(other, field)) return true;
    }
    return false;
}

static bool names_reserved_field(struct reader pairs, uint64_t count)
{
    for (uint64_t i = 0; i < count; i++, reader_lp(&pairs))
        if (hash_name_is_reserved(reader_lp(&pairs))) return true;
    return false;
}

/* HSET, HMSET, HSETNX. */
enum status kv_op_hset(struct kv_run *run)
{
    uint16_t opcode = kv_unordered_opcode(run->op->opcode);
    struct kv_key k;
    struct hash h;
    enum status st;
    struct bytes key = reader_lp(&run->body);
    uint64_t count = reader_varint(&run->body), deadline_ms;
    struct reader check = run->body, pairs = run->body;
    bool fits = true;
    for (uint64_t i = 0; i < MIN(count, reader_left(&run->body)); i++) {
        fits = reader_lp(&check).n <= KV_KEY_MAX && fits;
        reader_lp(&check);
    }
    if (count == 0 || count > reader_left(&run->body) || !reader_done(&check) || (opcode == KV_HSETNX && count != 1))
        return kv_malformed(run);
    if (!fits) return kv_error(run, FIELD_TOO_LONG);
    if (!hash_open(run, &h, &k, key, &st)) return st;
    if (k.head.deadlines.count != 0 && names_reserved_field(pairs, count)) return kv_error(run, FIELD_RESERVED);
    bool compares = k.head.type == KV_NONE && count <= NEW_FIELDS_MAX;
    int64_t added = 0;
    for (uint64_t i = 0; i < count; i++) {
        struct bytes field = reader_lp(&run->body), value = reader_lp(&run->body), old;
        bool is_new = true;
        if (opcode == KV_HSETNX && (st = hash_get(&h, field, &old, &deadline_ms)) != ST_NOT_FOUND)
            return st == ST_OK ? kv_int(run, 0) : st;
        if (compares && !pair_repeated(pairs, i, field)) hash_add(&h, field, value);
        else if ((st = hash_put(&h, field, value, HASH_NO_DEADLINE, &is_new)) != ST_OK) return st;
        added += is_new;
    }
    if (opcode == KV_HMSET) result_ok(run->out);
    else result_int(run->out, added);
    return hash_store(&h);
}

/* HGET, HEXISTS, HSTRLEN. */
enum status kv_op_hget(struct kv_run *run)
{
    struct kv_key k;
    struct hash h;
    enum status st;
    uint64_t deadline_ms;
    struct bytes key = reader_lp(&run->body), value;
    if (run->body.failed) return kv_malformed(run);
    struct bytes field = reader_bytes(&run->body, reader_left(&run->body));
    if (!hash_open(run, &h, &k, key, &st)) return st;
    if (run->op->opcode == KV_HGET) return hash_answer_field(&h, field);
    st = hash_get(&h, field, &value, &deadline_ms);
    if (st != ST_OK) return st == ST_NOT_FOUND ? kv_int(run, 0) : st;
    return kv_int(run, run->op->opcode == KV_HEXISTS ? 1 : (int64_t)value.n);
}

enum status kv_op_hmget(struct kv_run *run)
{
    struct kv_key k;
    struct hash h;
    enum status st;
    struct bytes key = reader_lp(&run->body);
    uint64_t count = reader_varint(&run->body);
    if (count > reader_left(&run->body)) return kv_malformed(run);
    if (!hash_open(run, &h, &k, key, &st)) return st;
    size_t before = run->out->n;
    result_array(run->out, count);
    for (uint64_t i = 0; i < count && st == ST_OK; i++) st = hash_answer_field(&h, reader_lp(&run->body));
    if (st != ST_OK || reader_done(&run->body)) return st;
    run->out->n = before;
    return kv_malformed(run);
}

enum status kv_op_hdel(struct kv_run *run)
{
    struct kv_key k;
    struct hash h;
    enum status st;
    struct bytes key = reader_lp(&run->body);
    uint64_t count;
    struct reader fields = kv_take_list(&run->body, &count);
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (!hash_open(run, &h, &k, key, &st)) return st;
    for (uint64_t i = 0; i < count; i++) {
        struct bytes field = reader_lp(&fields), value;
        uint64_t deadline_ms;
        st = hash_get(&h, field, &value, &deadline_ms);
        if (st == ST_OK) st = hash_remove(&h, field, deadline_ms);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
    }
    result_int(run->out, (int64_t)(k.head.count - h.head.count));
    return hash_store(&h);
}

enum status kv_op_hlen(struct kv_run *run)
{
    struct kv_key k;
    struct hash h;
    enum status st;
    uint64_t expired;
    if (!hash_open(run, &h, &k, run->op->body, &st)) return st;
    st = hash_count_expired(&h, &expired);
    return st == ST_OK ? kv_int(run, (int64_t)(k.head.count - expired)) : st;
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
    return hash_has_expired_fields(run, &k) ? hash_read_living(run, key) : kv_elements_answer(run, &k, parts, false);
}

enum status kv_op_hincr(struct kv_run *run)
{
    struct kv_key k;
    struct hash h;
    enum status st;
    struct bytes key = reader_lp(&run->body), field = reader_lp(&run->body), old;
    int64_t delta = (int64_t)reader_u64(&run->body), value = 0;
    uint64_t deadline_ms;
    if (!reader_done(&run->body)) return kv_malformed(run);
    if (field.n > KV_KEY_MAX) return kv_error(run, FIELD_TOO_LONG);
    if (!hash_open(run, &h, &k, key, &st)) return st;
    if (k.head.deadlines.count != 0 && hash_name_is_reserved(field)) return kv_error(run, FIELD_RESERVED);
    st = hash_get(&h, field, &old, &deadline_ms);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    if (st == ST_OK && !bytes_to_i64(old, &value)) return kv_error(run, "ERR hash value is not an integer");
    if (__builtin_add_overflow(value, delta, &value)) return kv_error(run, "ERR increment or decrement would overflow");
    char text[24];
    bool added;
    st = hash_put(&h, field, bytes_of(text, i64_to_text(value, text)), deadline_ms, &added);
    if (st == ST_OK) st = hash_store(&h);
    return st == ST_OK ? kv_int(run, value) : st;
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
    struct small_check c = {.large = k->head.count > SMALL_FIELDS || k->head.deadlines.count != 0};
    enum status st = c.large ? ST_OK : kv_elements_scan(run, k, small_each, &c);
    *out = c.large ? "hashtable" : "listpack";
    return st;
}
