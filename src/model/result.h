/* result.h - what an op answers, independent of any door.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a small self-describing encoding that every door can turn into its protocol (RESP2, RESP3, later others). It is
 *            computed by apply on every replica and kept in outcome windows, so it is deterministic.
 * Format:    one tag byte, then: (docs/internals/formats.md, "Results")
 *              'n' nil; 'N' nil array; 'o' OK; 'T' 'F' booleans; 'i' zigzag varint; 'd' lp text of a double;
 *              'b' lp bulk; 's' lp simple string; 'e' lp error text ("CODE message");
 *              'a' varint count, then results; 'm' varint pairs, then 2 × results; 't' varint count (a set), then results;
 *              'p' varint pairs, then 2 × results: pairs that are no map (RESP2 a flat array, RESP3 an array of two-element arrays);
 *              'k' varint pairs, then 2 × results: a map by key (RESP2 an array of two-element arrays, RESP3 a map);
 *              'X' u64: blocked by that transaction; 'V' nothing more: versions read have changed (evaluate again);
 *              'Z' nothing more: executed, but its reply was too large to keep;
 *              'M' nothing more: not executed, the key is in another partition. Only replicas meet it;
 *              'H' rows u32, partitioner u8, u16: not executed, the key was handed over to another table's partitions, or will be in
 *              a moment (rows 0): ask there, as a new op (gate_answer.c);
 *              'S' nothing more: not executed, a key is sealed (kv_seal.h). For the gate only;
 *              'W' u64: not executed now; its session is not known, and ops of such were forgotten up to that timestamp (gate_answer.c).
 * Threading: pure. */
#ifndef CAIRN_MODEL_RESULT_H
#define CAIRN_MODEL_RESULT_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"
#include "base/status.h"

#define RESULT_DEPTH_MAX 8

void result_nil(struct buf *out);
void result_nil_array(struct buf *out);
void result_ok(struct buf *out);
void result_bool(struct buf *out, bool v);
void result_int(struct buf *out, int64_t v);
void result_double(struct buf *out, struct bytes text);
void result_bulk(struct buf *out, struct bytes s);
void result_bulk_head(struct buf *out, uint64_t n); /* a bulk's start: the caller appends its n bytes */
void result_simple(struct buf *out, struct bytes s);
void result_error(struct buf *out, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void result_array(struct buf *out, uint64_t count);
void result_map(struct buf *out, uint64_t pairs);
void result_pairs(struct buf *out, uint64_t pairs);
void result_keyed(struct buf *out, uint64_t pairs);
void result_set(struct buf *out, uint64_t count);
void result_blocked(struct buf *out, uint64_t txn);
void result_conflict(struct buf *out);
void result_too_large(struct buf *out);
void result_sealed(struct buf *out);
void result_moved(struct buf *out);
void result_forgotten(struct buf *out, uint64_t up_to);
void result_handed_over(struct buf *out, uint32_t rows, uint8_t by, uint16_t argument);

/* One result taken off a reader. For 'a', 'm', 'p', 'k', 't' the elements follow: call again `count` times, twice so often for
 * 'm', 'p', 'k'. */
struct result {
    uint8_t tag;
    int64_t number;     /* 'i' */
    uint64_t count;     /* 'a', 'm', 'p', 'k', 't'; 'X' the transaction; 'W' the timestamp */
    struct bytes bytes; /* 'b', 's', 'e', 'd', 'H'; borrowed */
};
bool result_next(struct reader *r, struct result *out); /* false: malformed or at the end */
/* How many results lie directly within this one. */
static inline uint64_t result_inner(const struct result *v)
{
    if (v->tag == 'a' || v->tag == 't') return v->count;
    return v->tag == 'm' || v->tag == 'p' || v->tag == 'k' ? 2 * v->count : 0;
}
/* Passes over one result with all that lies within. false: malformed. */
bool result_skip(struct reader *r);
/* Checks a whole encoding: well formed, depth bounded, nothing left. */
bool result_check(struct bytes encoded);

/* For a loop that goes through cold memory in short steps: asks for two cache lines some way after p, which need not exist. */
static inline void result_prefetch(const uint8_t *p)
{
    uintptr_t ahead = (uintptr_t)p + 768;
    __builtin_prefetch((const void *)ahead);
    __builtin_prefetch((const void *)(ahead + 64));
}

/* result_next for long lists: takes a bulk of less than 128 bytes. False, and nothing is taken, if anything else comes. A long list
 * was written by a worker on another core, and each length tells where the next one is: without a prefetch each is a cache miss. */
static inline bool result_next_short_bulk(struct reader *r, struct bytes *out)
{
    size_t left = reader_left(r);
    if (r->failed || left < 2 || r->p[0] != 'b' || r->p[1] >= 0x80 || r->p[1] > left - 2) return false;
    result_prefetch(r->p);
    *out = bytes_of(r->p + 2, r->p[1]);
    r->p += 2 + out->n;
    return true;
}

#endif
