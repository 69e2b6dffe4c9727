/* kv_build_types.h - the bodies of the ops that came after the first release.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Bodies:  as in kv_build.h. A score is a u64 as kv_score_encode makes it. `end` is a u8 (enum kv_end).
 *
 *   op           body                                                     result
 *   LENGTH       key lp, type u8                                          number of elements
 *   FILLED       as LENGTH                                                the same; nil if the key is absent or of another type
 *   USAGE        key…                                                     bytes that its rows take, about, nil
 *   SAMPLE       cursor u64, count u64 (as SCAN)                          bulk: next cursor u64, then of each key: key lp,
 *                                                                         version u64, expiry_ms u64 (0: none), bytes u64
 *   EVICT        varint count, count x (key lp, version as lp of a u64)   array of the keys that had that version, and are deleted
 *   LPUSH        key lp, end, only_existing u8, list of values            length
 *   LPOP         list of keys, end, form u8 (enum kv_pop_form), count u64 by form, from the first key that exists
 *   LMOVE        from lp, to lp, end, end                                 bulk, nil
 *   LRANGE       key lp, start i64, stop i64                              array
 *   LINDEX       key lp, index i64                                        bulk, nil
 *   LSET         key lp, index i64, value…                                ok, error
 *   LINSERT      key lp, after u8, pivot lp, value…                       length, -1
 *   LREM         key lp, count i64, value…                                number
 *   LTRIM        as LRANGE                                                ok
 *   LPOS         key lp, rank i64, count i64 (-1: none), examine_max u64, value…   number, nil, array
 *   ZADD         key lp, flags u8 (enum kv_zadd_flags), varint count, count x (score, member lp)   number; double, nil
 *   ZREM         key lp, list of members                                  number
 *   ZSCORE       key lp, as_array u8, list of members                     double, nil; array of them
 *   ZRANK        key lp, reverse u8, member…                              number, nil
 *   ZRANGE       key lp, range, answer u8 (enum kv_zanswer)               array, pairs, number
 *   ZREMRANGE    key lp, range                                            number
 *   ZRANGESTORE  destination lp, key lp, range                            number
 *   ZPOP         as LPOP                                                  by form
 *   ZRANDMEMBER  as HRANDFIELD                                            bulk, nil, array, pairs
 *   ZSCAN        as HSCAN                                                 array: bulk cursor, array of members and scores
 *   ZCOMBINE     list of keys, op u8 (enum kv_combine), aggregate u8, a weight (score) for each key, answer u8, count_max u64
 *   ZSTORE       as ZCOMBINE, with the destination as the list's first key, which has no weight       number
 *   PFADD        key lp, list of elements                                 1, 0
 *   PFCOUNT      list of keys                                             number
 *   PFMERGE      list (destination, sources)                              ok
 *
 *   And these:
 *   ZRANK_SCORE  as ZRANK                                                 array: number, double; nil array
 *   HEXPIRE      key lp, flags u8 (enum kv_expire_flags), when, list of fields     array of numbers. `when` may be PERSIST
 *   HGETEX       as HEXPIRE                                               array of bulk, nil
 *   HGETDEL      as HGETEX, with a time that has passed                   as HGETEX
 *   HSETEX       key lp, flags u8 (enum kv_hsetex_flags), when, varint pairs, pairs x (field lp, value lp)     1, 0
 *   HTTL         key lp, mode u8 (enum kv_ttl_mode), list of fields       array of numbers
 *   HDEADLINES   key…                                                     array of bulks: deadline u64 BE, field; expired ones too
 *   HSCAN_FIELDS as HSCAN                                                 array: bulk cursor, array of fields
 *   STORED_VERSION  key…                                                  the head's version; 0: the key is absent
 *   XCONSUMER_LOAD  key lp, group lp, consumer lp, seen_ms u64, then to the end (id, delivered_ms u64, deliveries u64)
 *                                                                         ok, error. Adds the consumer and these pending entries
 *
 *   range        by u8 (enum kv_zrange_by), reverse u8, two bounds (lower first, but positions as given), offset i64, limit i64
 *   bound        by position: i64; else kind u8 (enum kv_bound), and a score or a member (lp)
 *
 * Threading: pure. */
#ifndef CAIRN_MODEL_KV_BUILD_TYPES_H
#define CAIRN_MODEL_KV_BUILD_TYPES_H

#include "model/kv/kv_build.h"
#include "table/notify.h"

/* These continue enum kv_type. */
enum { KV_TYPE_LIST = 7, KV_TYPE_ZSET = 8, KV_TYPE_JSON = 9 };
/* The type that TYPE names so; UINT8_MAX: there is none. */
uint8_t kv_type_named(struct bytes name);

/* What has expired of the key with this head row, whose expiry row is due. */
enum key_removal kv_head_removal(struct bytes head, uint64_t now_ms);

/* Is it one of these ops, or has it one inside? A partition keeps all of such an op's reply until the router has it. */
bool kv_has_type_op(const struct op *op);

enum kv_end { KV_END_FIRST = 0 /* left; the lowest score */, KV_END_LAST = 1 };
enum kv_pop_form {
    KV_POP_ONE = 0,        /* LPOP key, ZPOPMIN key */
    KV_POP_MANY = 1,       /* LPOP key count, ZPOPMIN key count */
    KV_POP_KEYED_ONE = 2,  /* BLPOP, BZPOPMIN */
    KV_POP_KEYED_MANY = 3, /* LMPOP, ZMPOP */
};
enum kv_zadd_flags {
    KV_ZADD_NX = 1,
    KV_ZADD_XX = 2,
    KV_ZADD_GT = 4,
    KV_ZADD_LT = 8,
    KV_ZADD_CH = 16,
    KV_ZADD_INCR = 32,
};
enum kv_zrange_by { KV_BY_POSITION = 0, KV_BY_SCORE = 1, KV_BY_MEMBER = 2 };
enum kv_bound { KV_BOUND_CLOSED = 0, KV_BOUND_OPEN = 1, KV_BOUND_LOWEST = 2, KV_BOUND_HIGHEST = 3 };
enum kv_zanswer { KV_ZANSWER_MEMBERS = 0, KV_ZANSWER_SCORES = 1, KV_ZANSWER_COUNT = 2 };
enum kv_aggregate { KV_AGGREGATE_SUM = 0, KV_AGGREGATE_MIN = 1, KV_AGGREGATE_MAX = 2 };
enum kv_hsetex_flags {
    KV_HSETEX_NX = 1, /* of the key */
    KV_HSETEX_XX = 2,
    KV_HSETEX_FNX = 4, /* of all the fields */
    KV_HSETEX_FXX = 8,
    KV_HSETEX_EACH = 16, /* each pair is followed by its own deadline, a u64; 0: none */
};

/* HEXPIRE, HGETEX, HGETDEL */
void kv_build_hexpire(struct buf *body, struct bytes key, uint8_t flags, struct kv_when when,
                      const struct bytes *fields, size_t n);
void kv_build_hsetex(struct buf *body, struct bytes key, uint8_t flags, struct kv_when when, const struct bytes *pairs,
                     size_t n);

/* A score as a number that has the same order. Negative zero becomes zero. */
static inline uint64_t kv_score_encode(double score)
{
    uint64_t bits = 0;
    if (score != 0) memcpy(&bits, &score, sizeof bits);
    return bits >> 63 ? ~bits : bits | 1ull << 63;
}
static inline double kv_score_decode(uint64_t encoded)
{
    uint64_t bits = encoded >> 63 ? encoded & ~(1ull << 63) : ~encoded;
    double score;
    memcpy(&score, &bits, sizeof score);
    return score;
}
#define KV_SCORE_TEXT_MAX 32
/* As Redis prints it; the result points into `text`. */
struct bytes kv_score_text(double score, char text[KV_SCORE_TEXT_MAX]);

#endif
