/* kv_hyperloglog.c - HyperLogLog sketches, stored as strings in Redis's format so that GET and SET move them between the two.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Value:    "HYLL" | encoding u8 (0 dense, 1 sparse) | 3 zero bytes | cached count u64 (top bit: not valid) | 16,384 registers
 *   dense:  6 bits each, the least significant first
 *   sparse: runs. 00xxxxxx: x + 1 zeros; 01xxxxxx yyyyyyyy: xy + 1 zeros; 1vvvvvxx: x + 1 registers of value v + 1
 * PFCOUNT is a read here, so the cached count is never made valid.
 * Estimate: Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches" (2017), algorithm 6. It uses only
 *           operations that IEEE 754 defines exactly, so every replica computes the same number. */
#include <math.h>

#include "model/kv/types/kv_type.h"

#define INDEX_BITS       14
#define REGISTERS        (1u << INDEX_BITS)
#define RUN_BITS         (64 - INDEX_BITS)
#define HEADER_BYTES     16u
#define DENSE_BYTES      (HEADER_BYTES + REGISTERS * 6 / 8)
#define SPARSE_BYTES_MAX 3000u
#define SPARSE_VALUE_MAX 32u
enum { DENSE = 0, SPARSE = 1 };

#define NOT_A_SKETCH "WRONGTYPE Key is not a valid HyperLogLog string value."
#define DAMAGED      "INVALIDOBJ Corrupted HLL object detected"

struct sketch {
    uint8_t registers[REGISTERS];
    bool dense;
};

/* MurmurHash64A (Austin Appleby, public domain) with the seed that the format prescribes. */
static uint64_t element_hash(struct bytes element)
{
    const uint64_t multiplier = 0xc6a4a7935bd1e995u;
    uint64_t hash = 0xadc83b19u ^ (element.n * multiplier);
    struct reader r = reader_of(element);
    while (reader_left(&r) >= 8) {
        uint64_t word = reader_u64(&r) * multiplier;
        hash = (hash ^ (word ^ word >> 47) * multiplier) * multiplier;
    }
    if (reader_left(&r) != 0) {
        uint64_t tail = 0;
        reader_take(&r, &tail, reader_left(&r));
        hash = (hash ^ tail) * multiplier;
    }
    hash = (hash ^ hash >> 47) * multiplier;
    return hash ^ hash >> 47;
}

static bool raise_register(struct sketch *s, uint32_t index, uint32_t value)
{
    if (s->registers[index] >= value) return false;
    s->registers[index] = (uint8_t)value;
    return true;
}

static void merge_dense(struct sketch *s, const uint8_t *packed)
{
    for (uint32_t i = 0; i < REGISTERS; i += 4, packed += 3) {
        uint32_t four = packed[0] | (uint32_t)packed[1] << 8 | (uint32_t)packed[2] << 16;
        for (uint32_t k = 0; k < 4; k++) raise_register(s, i + k, four >> 6 * k & 63);
    }
    s->dense = true;
}

static bool merge_sparse(struct sketch *s, struct reader runs)
{
    uint32_t at = 0;
    while (reader_left(&runs) != 0) {
        uint32_t code = reader_u8(&runs), value = 0, length = (code & 63) + 1;
        if (code & 0x80) {
            value = (code >> 2 & 31) + 1;
            length = (code & 3) + 1;
        } else if (code & 0x40) {
            length = ((code & 63) << 8 | reader_u8(&runs)) + 1;
        }
        if (length > REGISTERS - at) return false;
        for (uint32_t i = 0; value != 0 && i < length; i++) raise_register(s, at + i, value);
        at += length;
    }
    return reader_done(&runs) && at == REGISTERS;
}

/* Opens the key and merges its sketch into s. *out_answered: it holds none, and the error is the op's result. */
static enum status merge_key(struct kv_run *run, struct sketch *s, struct kv_key *k, struct bytes key,
                             bool *out_answered)
{
    enum status st = kv_through(run, REGISTERS);
    if (st == ST_OK) st = kv_open(run, k, key);
    *out_answered = st == ST_OK && k->head.type != KV_NONE;
    if (!*out_answered) return st;
    if (!kv_is_string(k)) return kv_wrong_type(run);
    struct bytes text = k->head.text; /* empty for a long string, which no sketch is */
    if (text.n < HEADER_BYTES || memcmp(text.p, "HYLL", 4) != 0 || text.p[4] > SPARSE ||
        (text.p[4] == DENSE && text.n != DENSE_BYTES))
        return kv_error(run, NOT_A_SKETCH);
    if (text.p[4] == DENSE) merge_dense(s, text.p + HEADER_BYTES);
    else if (!merge_sparse(s, reader_of(bytes_of(text.p + HEADER_BYTES, text.n - HEADER_BYTES))))
        return kv_error(run, DAMAGED);
    *out_answered = false;
    return ST_OK;
}

/* Returns false if the sketch does not fit the sparse form. */
static bool put_sparse(const struct sketch *s, struct buf *out)
{
    for (uint32_t at = 0, length; at < REGISTERS; at += length) {
        uint32_t value = s->registers[at], length_max = MIN(value != 0 ? 4 : REGISTERS, REGISTERS - at);
        if (value > SPARSE_VALUE_MAX) return false;
        for (length = 1; length < length_max && s->registers[at + length] == value;) length++;
        if (value != 0) buf_put_u8(out, (uint8_t)(0x80 | (value - 1) << 2 | (length - 1)));
        else if (length <= 64) buf_put_u8(out, (uint8_t)(length - 1));
        else buf_put_be16(out, (uint16_t)(0x4000 | (length - 1)));
    }
    return out->n <= SPARSE_BYTES_MAX;
}

static void store(struct kv_run *run, struct kv_key *k, const struct sketch *s)
{
    static const uint8_t header[HEADER_BYTES] = {'H', 'Y', 'L', 'L', SPARSE, [HEADER_BYTES - 1] = 0x80};
    struct buf *value = kv_temp(run);
    buf_put(value, header, sizeof header);
    if (s->dense || !put_sparse(s, value)) {
        value->n = HEADER_BYTES;
        value->p[4] = DENSE;
        for (const uint8_t *r = s->registers; r < s->registers + REGISTERS; r += 4) {
            uint32_t four = r[0] | (uint32_t)r[1] << 6 | (uint32_t)r[2] << 12 | (uint32_t)r[3] << 18;
            buf_put(value, &four, 3);
        }
    }
    uint64_t expiry_ms = k->head.expiry_ms;
    kv_set_string_as(run, k, buf_view(value), KV_FORM_RAW, k->head.has_expiry ? &expiry_ms : NULL);
}

static double sigma(double x)
{
    double sum = x, before = -1, weight = 1;
    if (x == 1) return INFINITY;
    while (sum != before) {
        before = sum;
        x *= x;
        sum += x * weight;
        weight *= 2;
    }
    return sum;
}

static double tau(double x)
{
    double sum = 1 - x, before = -1, weight = 1;
    if (x == 0 || x == 1) return 0;
    while (sum != before) {
        before = sum;
        x = sqrt(x);
        weight /= 2;
        sum -= (1 - x) * (1 - x) * weight;
    }
    return sum / 3;
}

static int64_t estimate(const struct sketch *s)
{
    const double m = REGISTERS, alpha = 0.7213475204444817; /* 1 / (2 ln 2) */
    uint32_t histogram[64] = {0};
    for (uint32_t i = 0; i < REGISTERS; i++) histogram[s->registers[i]]++;
    double z = m * tau((m - histogram[RUN_BITS + 1]) / m);
    for (int value = RUN_BITS; value >= 1; value--) z = (z + histogram[value]) / 2;
    z += m * sigma(histogram[0] / m);
    return z > 1e-9 ? llround(alpha * m * m / z) : INT64_MAX;
}

static struct sketch *sketch_new(struct kv_run *run)
{
    return memset(buf_extend(kv_temp(run), sizeof(struct sketch)), 0, sizeof(struct sketch));
}

enum status kv_op_pfadd(struct kv_run *run)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body);
    uint64_t count;
    struct reader elements = kv_take_list(&run->body, &count);
    bool answered;
    if (!reader_done(&run->body)) return kv_malformed(run);
    struct sketch *s = sketch_new(run);
    enum status st = merge_key(run, s, &k, key, &answered);
    if (st != ST_OK || answered) return st;
    bool changed = k.head.type == KV_NONE;
    for (uint64_t i = 0; i < count; i++) {
        uint64_t hash = element_hash(reader_lp(&elements));
        uint32_t zeros = (uint32_t)__builtin_ctzll(hash >> INDEX_BITS | 1ull << RUN_BITS);
        changed = raise_register(s, hash % REGISTERS, zeros + 1) || changed;
    }
    if (changed) store(run, &k, s);
    return kv_int(run, changed);
}

/* PFCOUNT, PFMERGE. */
enum status kv_op_pfunion(struct kv_run *run)
{
    struct kv_key first, other;
    uint64_t count;
    struct reader keys = kv_take_list(&run->body, &count);
    if (!reader_done(&run->body) || count == 0) return kv_malformed(run);
    struct sketch *s = sketch_new(run);
    for (uint64_t i = 0; i < count; i++) {
        bool answered;
        enum status st = merge_key(run, s, i == 0 ? &first : &other, reader_lp(&keys), &answered);
        if (st != ST_OK || answered) return st;
    }
    if (run->op->opcode == KV_PFCOUNT) return kv_int(run, estimate(s));
    store(run, &first, s);
    result_ok(run->out);
    return ST_OK;
}
