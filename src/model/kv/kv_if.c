/* kv_if.c - conditions on which ops depend: IF in front of a transaction's ops, IF_THEN around a single one.
 * SPDX-License-Identifier: Apache-2.0
 *
 * They are tested where the op is applied, against the rows as they are there. A test changes nothing, but for FENCE: its key
 * remembers the highest token that it was shown. */
#include "base/mutation.h"
#include "model/kv/kv_internal.h"

enum status kv_is_value(struct kv_run *run, const struct kv_key *k, struct bytes value, bool *out)
{
    *out = kv_is_string(k) && kv_length(k) == value.n;
    if (!*out || k->head.type == KV_STRING) {
        *out = *out && bytes_equal(k->head.text, value);
        return ST_OK;
    }
    struct buf *whole = kv_temp(run);
    enum status st = kv_through(run, value.n);
    if (st == ST_OK) st = kv_read(run, k, 0, value.n, whole);
    *out = bytes_equal(buf_view(whole), value);
    return st;
}

/* A fence is a string with a number: anybody may look at it, and set it. */
static bool passes(struct kv_run *run, struct kv_key *k, uint64_t token)
{
    uint64_t highest = 0;
    if (k->head.type != KV_NONE && (k->head.type != KV_STRING || !bytes_to_u64(k->head.text, &highest))) return false;
    if (token < highest) return MUTATION("lower_token_passes");
    if (token == highest && k->head.type != KV_NONE) return true;
    char text[24];
    kv_set_string(run, k, bytes_of(text, i64_to_text((int64_t)token, text)), NULL);
    return true;
}

enum status kv_take_if(struct kv_run *run, bool *out_met, bool *out_malformed)
{
    struct kv_key k;
    struct bytes key = reader_lp(&run->body);
    uint8_t test = reader_u8(&run->body);
    struct bytes operand = reader_lp(&run->body);
    bool token = test == KV_TEST_HELD || test == KV_TEST_FENCE;
    *out_malformed = run->body.failed || test >= KV_TESTS || (token && operand.n != 8);
    if (*out_malformed) return ST_OK;
    bool whole = test != KV_TEST_EXISTS && test != KV_TEST_ABSENT;
    enum status st = whole ? kv_open(run, &k, key) : kv_open_front(run, &k, key);
    if (st != ST_OK) return st;
    switch (test) {
    case KV_TEST_EXISTS: *out_met = k.head.type != KV_NONE; return ST_OK;
    case KV_TEST_ABSENT: *out_met = k.head.type == KV_NONE; return ST_OK;
    case KV_TEST_VALUE: return kv_is_value(run, &k, operand, out_met);
    case KV_TEST_HELD:
        *out_met = k.head.type == KV_TYPE_LOCK && kv_lock_held(k.head.text, get_u64(operand.p));
        return ST_OK;
    default: *out_met = passes(run, &k, get_u64(operand.p)); return ST_OK;
    }
}

enum status kv_op_if(struct kv_run *run)
{
    bool met, malformed;
    enum status st = kv_take_if(run, &met, &malformed);
    if (st != ST_OK) return st;
    return malformed || !reader_done(&run->body) ? kv_malformed(run) : kv_int(run, met);
}
