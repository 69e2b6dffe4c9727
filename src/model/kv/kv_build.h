/* kv_build.h - the key-value model's opcodes, the bodies of its ops, and the functions that write bodies.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   what doors use to say what they mean. Opcodes and bodies are permanent: they are in logs.
 * Bodies:    lp is a varint length and the bytes; list is a varint count and so many lp; `…` reaches to the body's end.
 *            when: mode u8 (enum kv_when_mode), and i64 milliseconds if the mode is relative or absolute.
 *
 *   op              body                                        result
 *   GET             key…                                        bulk, nil
 *   SET             key lp, flags u8, when, value…              ok; KV_SET_NX, KV_SET_XX or KV_SET_IFEQ not met: nil;
 *                   KV_SET_IFEQ: the old value, lp, before it   KV_SET_GET: the old bulk or nil; KV_SET_INT: 1 or 0
 *   GETDEL          key…                                        bulk, nil
 *   GETEX           key lp, when                                bulk, nil
 *   APPEND          key lp, length_max u64, value…              length; an error if the string would become longer than that
 *   STRLEN          key…                                        length
 *   SETRANGE        key lp, length_max u64, offset u64, value…  length; as APPEND
 *   GETRANGE        key lp, start i64, end i64                  bulk
 *   INCR            key lp, delta i64                           number
 *   INCR_FLOAT      key lp, increment…   (OP_EVALUATE)          bulk
 *   MGET            list of keys                                array of bulk, nil
 *   MSET            varint pairs, pairs × (key lp, value lp)    ok
 *   MSETNX          as MSET                                     1, or 0 if any key exists
 *   LCS             key lp, key lp, flags u8, min_length u64    bulk; length; map
 *   GETBIT          key lp, offset u64                          0, 1
 *   SETBIT          key lp, offset u64, bit u8                  the old bit
 *   BITCOUNT        key lp, flags u8, start i64, end i64        number
 *   BITPOS          key lp, flags u8, bit u8, start i64, end i64  number
 *   BITOP           list (destination, sources), op u8          length
 *   BITFIELD        key lp, varint count, count × (op u8, signed u8, bits u8, overflow u8, offset u64, value i64)
 *                                                               array of numbers, nil where an overflow failed
 *   BITFIELD_RO     as BITFIELD, with gets only
 *   DEL, EXISTS     list of keys                                number
 *   TYPE            key…                                        simple
 *   TTL             key lp, mode u8 (enum kv_ttl_mode)          number
 *   EXPIRE          key lp, flags u8, when                      1, 0
 *   PERSIST         key…                                        1, 0
 *   RENAME          from lp, to lp                              ok, error
 *   RENAMENX        from lp, to lp                              1, 0, error
 *   COPY            from lp, to lp, replace u8                  1, 0
 *   OBJECT          key lp, question u8 (enum kv_object)        bulk, number, nil, error
 *   SORT            key…                                        array: a set's members by number; error
 *   SORT_PART       key lp, how u8 (enum kv_sort), first u64, count u64    as SORT, in the order asked for, so many of them
 *   SORT_STORE      key lp, destination lp                      0, error
 *   VERSION         key…                                        what MULTI's watches compare (also of an absent key)
 *   HSET            key lp, varint pairs, pairs × (field lp, value lp)   number of new fields
 *   HMSET           as HSET                                     ok
 *   HSETNX          as HSET, one pair                           1, 0
 *   HGET            key lp, field…                              bulk, nil
 *   HMGET           key lp, list of fields                      array of bulk, nil
 *   HDEL            key lp, list of fields                      number
 *   HLEN            key…                                        number
 *   HEXISTS         key lp, field…                              1, 0
 *   HSTRLEN         key lp, field…                              length
 *   HGETALL         key lp, parts u8 (KV_HASH_FIELDS | KV_HASH_VALUES)   map or array
 *   HINCR           key lp, field lp, delta i64                 number
 *   HINCR_FLOAT     key lp, field lp, increment…  (OP_EVALUATE) bulk
 *   HRANDFIELD      key lp, random u64, flags u8, count i64     bulk, nil, array, pairs
 *   HSCAN           key lp, cursor u64, count u64, pattern…     array: bulk cursor, array of fields and values
 *   SADD, SREM      key lp, list of members                     number
 *   SISMEMBER       key lp, member…                             1, 0
 *   SMISMEMBER      key lp, list of members                     array of 1, 0
 *   SCARD           key…                                        number
 *   SMEMBERS        key…                                        set
 *   SRANDMEMBER     as HRANDFIELD                               bulk, nil, array
 *   SPOP            as HRANDFIELD                               bulk, nil, set
 *   SPOP_BUCKETS    as SPOP. It draws from buckets of hashes, and its whole result is kept for retries
 *   SSCAN           as HSCAN                                    array: bulk cursor, array of members
 *   SMOVE           from lp, to lp, member…                     1, 0
 *   SCOMBINE        list of keys, op u8 (enum kv_combine), only_count u8, count_max u64 (0: all)    set, number
 *   SSTORE          list (destination, sources), op u8          number of members
 *   SCAN            cursor u64, count u64, type u8, pattern…    array: bulk cursor, array of keys. With OP_PLACED: of that
 *                                                               slot alone, which the cursor is in
 *   KEYS            pattern…                                    array of the partition's keys
 *   DBSIZE          (empty), or from cluster version 3 a byte   number of the partition's keys; with the byte an array: that, and
 *                                                               the number of its expiry rows, both of now
 *   RANDOMKEY       random u64                                  bulk, nil
 *   FLUSH           cursor u64, rows_max u32, from…             the next cursor, -1 at the partition's end. In an ordered table:
 *                                                               from the key `from` on; where to go on is a bulk
 *   MULTI           varint watches, watches × (key lp, version u64), varint count, count × lp op   (OP_EVALUATE if any is)
 *                                                               array of results, nil of what was passed over by IF and ELSE; nil
 *                                                               array if a version differs, or an IF is 0 and there is no ELSE
 *   ONCE            as MULTI, with one "watch", the id and for how many ms it is kept, and one op, or none
 *                                                               the op's result, also if it was executed before; none: closes the id,
 *                                                               and answers as OUTCOME
 *   OUTCOME         key…                                        array: "open", "not executed", or "executed", its time, its result
 *   EFFECT          result lp, varint count, count × lp op      that result (made by evaluation only)
 *   CLEAN           point, incarnation u64, rows_max u32        1: more is left, 0: done, 2: not yet, the watermark is below its end
 *   EXPIRE_SWEEP    varint count, count × point, keys_max u32   array: keys deleted, 1 if more is left
 *   GARBAGE_FIND    point, found_max u32                        array: next slot or -1, array of slot, incarnation, …
 *   EXPIRED_FIND    point, found_max u32                        array: next slot or -1, array of slots with expired keys
 *                                                               In an ordered table units (bulk) instead of slots
 *   RETENTION       retention_ms u64, watermark u64             the watermark: it rises to the one given, but not above the op's
 *                                                               time; to the op's time when history begins or ends
 *   HISTORY_FIND    from lp (row key or empty), examine_max u32, found_max u32
 *                                                               array: bulk where to go on (empty: from the beginning), number of
 *                                                               history rows seen, array of keys of those that may go
 *   HISTORY_DROP    list of keys of history rows                number of those at or below the watermark: they are deleted
 *   REFUSE          list of keys, type u8, absent u8 (enum kv_absent), wrong lp, error…
 *                                                               the error that a command has earned, unless what its keys are comes
 *                                                               first: one of another type answers `wrong` (empty: WRONGTYPE), and
 *                                                               an absent first one what `absent` says
 *   RANGE           flags u8 (enum kv_range_flags), limit u64, bytes_max u64, from lp, to…
 *                                                               of an ordered table: array: where to go on or nil, array of keys,
 *                                                               values, or both in turn; a value that is no string is nil. Keys from
 *                                                               `from` on and below `to` (empty: all). To go on: the next `from`;
 *                                                               with KV_RANGE_REVERSE the next `to`
 *   MIDDLE          (empty)                                     of an ordered table: a point (table/place.h: its unit) that halves the
 *                                                               partition's keys; nil: there is none
 *
 *                                                               Of a multi table, whose values are crdt.h's. The empty key holds what
 *                                                               a replica knows of itself (kv_merge.h):
 *   MERGE_WRITE     key lp, lp (empty), fence u64, known lp, context lp, how u8 (enum kv_merge_how), varint count, count × (kind u8,
 *                   removes u8, name lp, value lp), [reply u8 (enum kv_merge_reply), [id lp, attempt u64]]
 *                                                               merges `known`, then writes: array: the reply, the write's time, the
 *                                                               key's value now. An integer below 0: nothing was done, as with MERGE
 *   MERGE           key lp, lp (empty), fence u64, value…       1 if the key's value is another one with that merged into it, else 0;
 *                                                               below 0: not merged, it was put together before the fence rose to that
 *   MERGE_PAGE      first u64, end u64, which u8, count u64     keys by hash48 (enum kv_page_of): array: where to go on (-1:
 *                                                               nowhere), array of key, its sum (0: not known), …
 *   MERGE_SUMS      lp (empty), level u8, number u16            bulk: a node of the tree of sums; empty: there is nothing below it
 *   MERGE_FENCE     lp (empty)                                  the fence, raised by one
 *   MERGE_FORGET    varint count, count × (key lp, lp sum u64)  how many of them were deleted, had that sum, and are no more
 *   REGISTER        key lp, message…                            of a table whose writes are agreed on: what the key's register (paxos.h)
 *                                                               answers; nil: nothing
 *   REGISTER_READ   likewise, of a PAXOS_READ                   likewise
 *
 *   LOCK            key lp, ttl_ms u64, holders_max u32, value…  bulk: the new holder's token; nil: it has so many holders
 *   UNLOCK          key lp, token u64                           1, or 0: that is no holder
 *   LOCK_RENEW      key lp, token u64                           1, or 0: that is no holder, or not for long
 *   LOCK_FREE       as LOCK                                     1; nil: it has so many holders
 *   LOCK_HOLDERS    key…                                        array of maps, the longest holding first
 *   LOCK_FIND       from lp (row key or empty), locks_max u32   bulk: where to go on (empty: from the beginning). Tells of the holders
 *                                                               of some locks (op_view.held)
 *   IF              key lp, test u8 (enum kv_test), operand lp  1, 0. In front of a MULTI's other ops: they run only if all are 1
 *   ELSE            (empty)   (in a MULTI with IFs)             those behind it run only if not
 *   IF_THEN         key lp, test u8, operand lp, varint 1, lp op  the op's result; an error if the test fails
 *
 *   X…              streams: kv_build_stream.h
 *   HANDOVER, GIVE, FORGET, TAKE   kv_handover.h
 *   SEAL, SEALED_GIVE, SEALED_TAKE, UNSEAL   kv_seal.h
 *   CHANGES, KEY_CHANGES           kv_changes.h
 *
 * Cursors:   SCAN's is slot << 48 | hash48 of the next key: 62 bits, 0 to begin and at the end. The partition that holds the
 *            slot serves it, and at its end answers with the first slot of the next one.
 * Threading: pure. */
#ifndef CAIRN_MODEL_KV_BUILD_H
#define CAIRN_MODEL_KV_BUILD_H

#include "model/kv/kv.h"

enum kv_opcode {
    KV_GET = OPCODE_KV + 1,
    KV_SET = OPCODE_KV + 2,
    KV_GETDEL = OPCODE_KV + 3,
    KV_GETEX = OPCODE_KV + 4,
    KV_APPEND = OPCODE_KV + 5,
    KV_STRLEN = OPCODE_KV + 6,
    KV_SETRANGE = OPCODE_KV + 7,
    KV_GETRANGE = OPCODE_KV + 8,
    KV_INCR = OPCODE_KV + 9,
    KV_INCR_FLOAT = OPCODE_KV + 10,
    KV_MGET = OPCODE_KV + 11,
    KV_MSET = OPCODE_KV + 12,
    KV_MSETNX = OPCODE_KV + 13,
    KV_LCS = OPCODE_KV + 14,
    KV_GETBIT = OPCODE_KV + 15,
    KV_SETBIT = OPCODE_KV + 16,
    KV_BITCOUNT = OPCODE_KV + 17,
    KV_BITPOS = OPCODE_KV + 18,
    KV_BITOP = OPCODE_KV + 19,
    KV_BITFIELD = OPCODE_KV + 20,
    KV_BITFIELD_RO = OPCODE_KV + 21,
    KV_DEL = OPCODE_KV + 22,
    KV_EXISTS = OPCODE_KV + 23,
    KV_TYPE = OPCODE_KV + 24,
    KV_TTL = OPCODE_KV + 25,
    KV_EXPIRE = OPCODE_KV + 26,
    KV_PERSIST = OPCODE_KV + 27,
    KV_RENAME = OPCODE_KV + 28,
    KV_RENAMENX = OPCODE_KV + 29,
    KV_COPY = OPCODE_KV + 30,
    KV_OBJECT = OPCODE_KV + 31,
    KV_SORT = OPCODE_KV + 32,
    KV_SORT_STORE = OPCODE_KV + 33,
    KV_VERSION = OPCODE_KV + 34,
    KV_HSET = OPCODE_KV + 35,
    KV_HMSET = OPCODE_KV + 36,
    KV_HSETNX = OPCODE_KV + 37,
    KV_HGET = OPCODE_KV + 38,
    KV_HMGET = OPCODE_KV + 39,
    KV_HDEL = OPCODE_KV + 40,
    KV_HLEN = OPCODE_KV + 41,
    KV_HEXISTS = OPCODE_KV + 42,
    KV_HSTRLEN = OPCODE_KV + 43,
    KV_HGETALL = OPCODE_KV + 44,
    KV_HINCR = OPCODE_KV + 45,
    KV_HINCR_FLOAT = OPCODE_KV + 46,
    KV_HRANDFIELD = OPCODE_KV + 47,
    KV_HSCAN = OPCODE_KV + 48,
    KV_SCAN = OPCODE_KV + 49,
    KV_KEYS = OPCODE_KV + 50,
    KV_DBSIZE = OPCODE_KV + 51,
    KV_RANDOMKEY = OPCODE_KV + 52,
    KV_FLUSH = OPCODE_KV + 53,
    KV_MULTI = OPCODE_KV + 54,
    KV_EFFECT = OPCODE_KV + 55,
    KV_CLEAN = OPCODE_KV + 56,
    KV_EXPIRE_SWEEP = OPCODE_KV + 57,
    KV_GARBAGE_FIND = OPCODE_KV + 58,
    KV_EXPIRED_FIND = OPCODE_KV + 59,
    KV_RETENTION = OPCODE_KV + 60,
    KV_HISTORY_FIND = OPCODE_KV + 61,
    KV_HISTORY_DROP = OPCODE_KV + 62,
    KV_XADD = OPCODE_KV + 63,
    KV_XTRIM = OPCODE_KV + 64,
    KV_XDEL = OPCODE_KV + 65,
    KV_XLEN = OPCODE_KV + 66,
    KV_XRANGE = OPCODE_KV + 67,
    KV_XSETID = OPCODE_KV + 68,
    KV_XREAD = OPCODE_KV + 69,
    KV_XLAST = OPCODE_KV + 70,
    KV_XGROUP_CREATE = OPCODE_KV + 71,
    KV_XGROUP_SETID = OPCODE_KV + 72,
    KV_XGROUP_DESTROY = OPCODE_KV + 73,
    KV_XGROUP_ADD_CONSUMER = OPCODE_KV + 74,
    KV_XGROUP_DEL_CONSUMER = OPCODE_KV + 75,
    KV_XREADGROUP = OPCODE_KV + 76,
    KV_XREADY = OPCODE_KV + 77,
    KV_XACK = OPCODE_KV + 78,
    KV_XPENDING = OPCODE_KV + 79,
    KV_XPENDING_RANGE = OPCODE_KV + 80,
    KV_XCLAIM = OPCODE_KV + 81,
    KV_XAUTOCLAIM = OPCODE_KV + 82,
    KV_XINFO_STREAM = OPCODE_KV + 83,
    KV_XINFO_GROUPS = OPCODE_KV + 84,
    KV_XINFO_CONSUMERS = OPCODE_KV + 85,
    KV_XREAD_WAIT = OPCODE_KV + 86,
    KV_REFUSE = OPCODE_KV + 87,
    KV_XPART = OPCODE_KV + 88,
    KV_SADD = OPCODE_KV + 89,
    KV_SREM = OPCODE_KV + 90,
    KV_SISMEMBER = OPCODE_KV + 91,
    KV_SMISMEMBER = OPCODE_KV + 92,
    KV_SCARD = OPCODE_KV + 93,
    KV_SMEMBERS = OPCODE_KV + 94,
    KV_SRANDMEMBER = OPCODE_KV + 95,
    KV_SPOP = OPCODE_KV + 96,
    KV_SSCAN = OPCODE_KV + 97,
    KV_SMOVE = OPCODE_KV + 98,
    KV_SCOMBINE = OPCODE_KV + 99,
    KV_SSTORE = OPCODE_KV + 100,
    KV_RANGE = OPCODE_KV + 101,
    KV_MIDDLE = OPCODE_KV + 102,
    KV_HANDOVER = OPCODE_KV + 103,
    KV_GIVE = OPCODE_KV + 104,
    KV_FORGET = OPCODE_KV + 105,
    KV_TAKE = OPCODE_KV + 106,
    KV_CHANGES = OPCODE_KV + 107,
    KV_KEY_CHANGES = OPCODE_KV + 108,
    KV_MERGE_WRITE = OPCODE_KV + 109,
    KV_MERGE = OPCODE_KV + 110,
    KV_MERGE_PAGE = OPCODE_KV + 111,
    KV_LOCK = OPCODE_KV + 112,
    KV_UNLOCK = OPCODE_KV + 113,
    KV_LOCK_RENEW = OPCODE_KV + 114,
    KV_LOCK_FREE = OPCODE_KV + 115,
    KV_LOCK_HOLDERS = OPCODE_KV + 116,
    KV_LOCK_FIND = OPCODE_KV + 117,
    KV_IF = OPCODE_KV + 118,
    KV_ELSE = OPCODE_KV + 119,
    KV_ONCE = OPCODE_KV + 120,
    KV_OUTCOME = OPCODE_KV + 121,
    KV_IF_THEN = OPCODE_KV + 122,
    KV_MERGE_SUMS = OPCODE_KV + 123,
    KV_MERGE_FENCE = OPCODE_KV + 124,
    KV_MERGE_FORGET = OPCODE_KV + 125,
    KV_REGISTER = OPCODE_KV + 126,
    KV_REGISTER_READ = OPCODE_KV + 127,
    KV_LACKS = OPCODE_KV + 128,
    KV_SORT_PART = OPCODE_KV + 129,
    KV_XOLDEST = OPCODE_KV + 130,
    KV_SEAL = OPCODE_KV + 131,
    KV_SEALED_GIVE = OPCODE_KV + 132,
    KV_SEALED_TAKE = OPCODE_KV + 133,
    KV_UNSEAL = OPCODE_KV + 134,
    /* The bodies of these are in kv_build_types.h. */
    KV_LENGTH = OPCODE_KV + 135,
    KV_FILLED = OPCODE_KV + 136,
    KV_USAGE = OPCODE_KV + 137,
    KV_STORED_VERSION = OPCODE_KV + 138,
    KV_XCONSUMER_LOAD = OPCODE_KV + 139,
    KV_SAMPLE = OPCODE_KV + 140,
    KV_EVICT = OPCODE_KV + 141,
    KV_LPUSH = OPCODE_KV + 145,
    KV_LPOP = OPCODE_KV + 146,
    KV_LMOVE = OPCODE_KV + 147,
    KV_LRANGE = OPCODE_KV + 148,
    KV_LINDEX = OPCODE_KV + 149,
    KV_LSET = OPCODE_KV + 150,
    KV_LINSERT = OPCODE_KV + 151,
    KV_LREM = OPCODE_KV + 152,
    KV_LTRIM = OPCODE_KV + 153,
    KV_LPOS = OPCODE_KV + 154,
    KV_ZADD = OPCODE_KV + 160,
    KV_ZREM = OPCODE_KV + 161,
    KV_ZSCORE = OPCODE_KV + 162,
    KV_ZRANK = OPCODE_KV + 163,
    KV_ZRANGE = OPCODE_KV + 164,
    KV_ZREMRANGE = OPCODE_KV + 165,
    KV_ZRANGESTORE = OPCODE_KV + 166,
    KV_ZPOP = OPCODE_KV + 167,
    KV_ZRANDMEMBER = OPCODE_KV + 168,
    KV_ZSCAN = OPCODE_KV + 169,
    KV_ZRANK_SCORE = OPCODE_KV + 170,
    KV_ZCOMBINE = OPCODE_KV + 175,
    KV_ZSTORE = OPCODE_KV + 176,
    KV_PFADD = OPCODE_KV + 180,
    KV_PFCOUNT = OPCODE_KV + 181,
    KV_PFMERGE = OPCODE_KV + 182,
    KV_HEXPIRE = OPCODE_KV + 185,
    KV_HGETEX = OPCODE_KV + 186,
    KV_HGETDEL = OPCODE_KV + 187,
    KV_HSETEX = OPCODE_KV + 188,
    KV_HTTL = OPCODE_KV + 189,
    KV_HDEADLINES = OPCODE_KV + 190,
    KV_HSCAN_FIELDS = OPCODE_KV + 191,
    /* Each is its namesake, except that a hash which it creates keeps the order of its fields. */
    KV_HSET_ORDERED = OPCODE_KV + 192,
    KV_HMSET_ORDERED = OPCODE_KV + 193,
    KV_HSETNX_ORDERED = OPCODE_KV + 194,
    KV_HINCR_ORDERED = OPCODE_KV + 195,
    KV_HINCR_FLOAT_ORDERED = OPCODE_KV + 196,
    KV_HSETEX_ORDERED = OPCODE_KV + 197,
    KV_WRITTEN = OPCODE_KV + 198, /* kv_written.h */
    /* types/kv_json.h */
    KV_JSON_READ = OPCODE_KV + 199,
    KV_JSON_WRITE = OPCODE_KV + 200,
    KV_SPOP_BUCKETS = OPCODE_KV + 201,
};

/* The namesake of an op that creates ordered hashes; any other opcode as it is. */
static inline uint16_t kv_unordered_opcode(uint16_t opcode)
{
    switch (opcode) {
    case KV_HSET_ORDERED: return KV_HSET;
    case KV_HMSET_ORDERED: return KV_HMSET;
    case KV_HSETNX_ORDERED: return KV_HSETNX;
    case KV_HINCR_ORDERED: return KV_HINCR;
    case KV_HINCR_FLOAT_ORDERED: return KV_HINCR_FLOAT;
    case KV_HSETEX_ORDERED: return KV_HSETEX;
    default: return opcode;
    }
}

enum kv_type { KV_NONE = 0, KV_STRING = 1, KV_LONG = 2, KV_HASH = 3, KV_STREAM = 4, KV_TYPE_SET = 5, KV_TYPE_LOCK = 6 };

/* What IF asks of a key. */
enum kv_test {
    KV_TEST_EXISTS,
    KV_TEST_ABSENT,
    KV_TEST_VALUE, /* a string, and this one */
    KV_TEST_HELD,  /* a lock, and this token (u64) is a holder's */
    KV_TEST_FENCE, /* no higher token (u64) was shown to it; this one it remembers, as a string */
    KV_TESTS,
};
#define KV_LOCK_MS_MAX      86400000u /* a day: whoever wants a lock for longer renews it */
#define KV_LOCK_HOLDERS_MAX 1024u
#define KV_LOCK_VALUE_MAX   1024u

/* Of a stream's entry. */
struct kv_id {
    uint64_t ms, seq;
};
#define KV_ID_MAX ((struct kv_id){UINT64_MAX, UINT64_MAX})
static inline int kv_id_compare(struct kv_id a, struct kv_id b)
{
    if (a.ms != b.ms) return a.ms < b.ms ? -1 : 1;
    return a.seq < b.seq ? -1 : a.seq > b.seq;
}
static inline void kv_put_id(struct buf *out, struct kv_id id)
{
    buf_put_u64(out, id.ms);
    buf_put_u64(out, id.seq);
}
static inline struct kv_id kv_take_id(struct reader *r)
{
    uint64_t ms = reader_u64(r);
    return (struct kv_id){ms, reader_u64(r)};
}

enum kv_when_mode {
    KV_WHEN_NONE = 0,     /* SET: no expiry; GETEX: as it is */
    KV_WHEN_RELATIVE = 1, /* after the op's timestamp */
    KV_WHEN_ABSOLUTE = 2, /* since 1970 */
    KV_WHEN_KEEP = 3,     /* SET: as it was */
    KV_WHEN_PERSIST = 4,  /* GETEX: none from now on */
};
struct kv_when {
    uint8_t mode;
    int64_t ms;
};

enum kv_set_flags {
    KV_SET_NX = 1,
    KV_SET_XX = 2,
    KV_SET_GET = 4,
    KV_SET_INT = 8,
    KV_SET_TEXT = 16, /* KV_FORM_TEXT */
    KV_SET_IFEQ = 32, /* only if the key is a string with that value */
};
enum kv_absent {
    KV_ABSENT_ERROR = 0,
    KV_ABSENT_NIL = 1,
    KV_ABSENT_ZERO = 2,
    KV_ABSENT_MINUS_ONE = 3,
    KV_ABSENT_SCAN = 4
};
enum kv_expire_flags { KV_EXPIRE_NX = 1, KV_EXPIRE_XX = 2, KV_EXPIRE_GT = 4, KV_EXPIRE_LT = 8 };
enum kv_ttl_mode { KV_TTL_S = 0, KV_TTL_MS = 1, KV_TTL_AT_S = 2, KV_TTL_AT_MS = 3 };
enum kv_object { KV_OBJECT_ENCODING = 0, KV_OBJECT_REFCOUNT = 1, KV_OBJECT_IDLETIME = 2, KV_OBJECT_FREQ = 3 };
enum kv_lcs_flags { KV_LCS_LEN = 1, KV_LCS_IDX = 2, KV_LCS_WITH_LENGTHS = 4 };
enum kv_bit_flags { KV_BIT_START = 1, KV_BIT_END = 2, KV_BIT_UNIT = 4 /* indexes are of bits, not bytes */ };
enum kv_bitop { KV_BITOP_AND = 0, KV_BITOP_OR = 1, KV_BITOP_XOR = 2, KV_BITOP_NOT = 3 };
enum kv_field_op { KV_FIELD_GET = 0, KV_FIELD_SET = 1, KV_FIELD_INCR = 2 };
enum kv_overflow { KV_OVERFLOW_WRAP = 0, KV_OVERFLOW_SAT = 1, KV_OVERFLOW_FAIL = 2 };
enum kv_sort { KV_SORT_BYTES = 1, KV_SORT_DOWN = 2, KV_SORT_ANY = 4 /* in no order */ };
enum kv_combine { KV_INTER = 0, KV_UNION = 1, KV_DIFF = 2 };
enum kv_hash_parts { KV_HASH_FIELDS = 1, KV_HASH_VALUES = 2 };
/* KV_RAND_DRAW: SPOP of cluster version 2, which goes through all members only in a small set. */
enum kv_rand_flags { KV_RAND_COUNT = 1, KV_RAND_VALUES = 2, KV_RAND_DRAW = 4 };

/* The product of the lengths of two strings that LCS compares: a table with a bit for each pair of bytes, 64 MiB. */
#define KV_LCS_PAIRS_MAX   (512ull << 20)
#define KV_LCS_LENGTH_MAX  (16ull << 20)
/* HRANDFIELD with a negative count may repeat fields: at most so many are answered. */
#define KV_RAND_REPEAT_MAX (1 << 20)
#define KV_ONCE_MS_MAX     (400ull * 24 * 3600 * 1000) /* so long may an id be kept */
/* Sub-ops of a MULTI. */
#define KV_MULTI_OPS_MAX   65536u

struct kv_field {
    uint8_t op, is_signed, bits, overflow;
    uint64_t offset;
    int64_t value;
};

/* Writers of bodies; they append to body. */
void kv_build_key(struct buf *body, struct bytes key);                         /* the ops with body `key…` */
void kv_build_key_rest(struct buf *body, struct bytes key, struct bytes rest); /* HGET, INCR_FLOAT, … */
void kv_build_keys(struct buf *body, const struct bytes *keys, size_t n);      /* the ops with a list of keys */
void kv_build_two(struct buf *body, struct bytes a, struct bytes b);           /* RENAME, RENAMENX, SORT_STORE */
void kv_build_key_u8(struct buf *body, struct bytes key, uint8_t v);           /* TTL, OBJECT, HGETALL */
void kv_build_key_i64(struct buf *body, struct bytes key, int64_t v);          /* INCR, GETBIT */
void kv_build_when(struct buf *body, struct kv_when when);
void kv_build_set(struct buf *body, struct bytes key, uint8_t flags, struct kv_when when, struct bytes value);
/* As kv_build_set, with KV_SET_IFEQ. */
void kv_build_set_ifeq(struct buf *body, struct bytes key, uint8_t flags, struct kv_when when, struct bytes old,
                       struct bytes value);
void kv_build_getex(struct buf *body, struct bytes key, struct kv_when when);
void kv_build_append(struct buf *body, struct bytes key, uint64_t length_max, struct bytes value);
void kv_build_setrange(struct buf *body, struct bytes key, uint64_t length_max, uint64_t offset, struct bytes value);
void kv_build_range(struct buf *body, struct bytes key, int64_t start, int64_t end);
void kv_build_pairs(struct buf *body, const struct bytes *pairs, size_t n); /* MSET: n pairs, so 2 n views */
void kv_build_lcs(struct buf *body, struct bytes a, struct bytes b, uint8_t flags, uint64_t min_length);
void kv_build_setbit(struct buf *body, struct bytes key, uint64_t offset, uint8_t bit);
void kv_build_bitcount(struct buf *body, struct bytes key, uint8_t flags, int64_t start, int64_t end);
void kv_build_bitpos(struct buf *body, struct bytes key, uint8_t flags, uint8_t bit, int64_t start, int64_t end);
/* BITOP, SSTORE: the destination first */
void kv_build_bitop(struct buf *body, uint8_t op, const struct bytes *keys, size_t n);
void kv_build_bitfield(struct buf *body, struct bytes key, const struct kv_field *fields, size_t n);
void kv_build_expire(struct buf *body, struct bytes key, uint8_t flags, struct kv_when when);
void kv_build_copy(struct buf *body, struct bytes from, struct bytes to, bool replace);
void kv_build_hset(struct buf *body, struct bytes key, const struct bytes *pairs, size_t n);
/* HMGET, HDEL, SADD, SREM, SMISMEMBER */
void kv_build_fields(struct buf *body, struct bytes key, const struct bytes *fields, size_t n);
void kv_build_hincr(struct buf *body, struct bytes key, struct bytes field, int64_t delta);
void kv_build_hincr_float(struct buf *body, struct bytes key, struct bytes field, struct bytes increment);
void kv_build_hrandfield(struct buf *body, struct bytes key, uint64_t random, uint8_t flags, int64_t count);
void kv_build_hscan(struct buf *body, struct bytes key, uint64_t cursor, uint64_t count, struct bytes pattern);
void kv_build_smove(struct buf *body, struct bytes from, struct bytes to, struct bytes member);
void kv_build_sort(struct buf *body, struct bytes key, uint8_t how, uint64_t first, uint64_t count); /* SORT_PART */
void kv_build_scombine(struct buf *body, const struct bytes *keys, size_t n, uint8_t op, bool only_count,
                       uint64_t count_max);
void kv_build_scan(struct buf *body, uint64_t cursor, uint64_t count, uint8_t type, struct bytes pattern);
void kv_build_flush(struct buf *body, uint64_t cursor, uint32_t rows_max, struct bytes from);
void kv_build_clean(struct buf *body, const struct point *at, uint64_t incarnation, uint32_t rows_max);
void kv_build_expire_sweep(struct buf *body, const struct point *points, size_t n, uint32_t keys_max);
void kv_build_find(struct buf *body, const struct point *from, uint32_t found_max); /* GARBAGE_FIND, EXPIRED_FIND */

/* What a write to a multi table replaces. */
enum kv_merge_how {
    KV_MERGE_ALL,               /* all that is there */
    KV_MERGE_ALONE,             /* likewise, but it is refused if there are several values: KV_MERGE_CONFLICT */
    KV_MERGE_KNOWING,           /* what `context` has seen: a crdt.h value, of which the entries don't count */
    KV_MERGE_LOSERS,            /* as KV_MERGE_ALL, and what is hidden from readers goes without being recorded */
    KV_MERGE_CLAIM,             /* the key is an id, and the change a claim: what kv_claim_admit says */
    KV_MERGE_REGISTER,          /* as KV_MERGE_ALL, but it is refused if the key has another type */
    KV_MERGE_LOSERS_BUT_VALUES, /* as KV_MERGE_LOSERS, but siblings stay */
};
enum kv_merge_reply {
    KV_REPLY_CHANGED, /* how many changes made a difference */
    KV_REPLY_OK,
    KV_REPLY_TOTAL,   /* of the counter */
    KV_REPLY_BEFORE,  /* the string that was shown before, or nil */
    KV_REPLY_EXISTED, /* 1, 0 */
};
#define KV_MERGE_CONFLICT                                                                                                 \
    "CONFLICT not executed: several values were written at once. SIBLINGS shows them and their context, and RESOLVE key " \
    "context value puts one in their place"
#define KV_TREE_LEVELS 4u
#define KV_TREE_BITS   16u
struct crdt_change;
struct kv_merge_write {
    enum kv_merge_how how;
    struct bytes context; /* KV_MERGE_KNOWING */
    const struct crdt_change *changes;
    size_t count; /* 0: the value is only merged and answered */
    enum kv_merge_reply reply;
    struct bytes id;  /* not empty: it is made only by the holder of a claim on this id (kv_claim.h) … */
    uint64_t attempt; /* … this one */
};
/* known: what other replicas have of the key; fence: the one that was heard of before that was read. write: as the other builds it. */
void kv_build_merge_write(struct buf *body, struct bytes key, uint64_t fence, struct bytes known, struct bytes write);
void kv_build_merge_changes(struct buf *write, const struct kv_merge_write *w);
void kv_build_merge(struct buf *body, struct bytes key, uint64_t fence, struct bytes value);
enum kv_page_of {
    KV_PAGE_ALL,
    KV_PAGE_DELETED,   /* and ids that have expired */
    KV_PAGE_SHOWN,     /* those that readers may see */
    KV_PAGE_CONFLICTS, /* those that may have siblings or losers */
    KV_PAGE_REGISTERS, /* all, with the sums of conflicts paxos */
};
void kv_build_merge_page(struct buf *body, uint64_t first, uint64_t end, enum kv_page_of which, uint64_t count);
void kv_build_merge_sums(struct buf *body, uint8_t level, uint16_t number);
struct result;
struct point kv_found_point(const struct result *r); /* as these name them */

enum kv_range_flags { KV_RANGE_KEYS = 1, KV_RANGE_VALUES = 2, KV_RANGE_REVERSE = 4 };
struct kv_range {
    uint8_t flags;
    uint64_t limit, bytes_max; /* of entries, and of their bytes: at least one entry is answered */
    struct bytes from, to;
};
void kv_build_range_op(struct buf *body, const struct kv_range *r);
/* What a client who was answered `result` to a RANGE will ask for next, if he goes on: an encoded op, and the point that its partition
 * has, this one or the one behind it. False: nothing, or it can't be told. */
struct op;
struct op_view;
bool kv_range_next(const struct op *op, const struct op_view *view, struct bytes result, struct buf *out_op,
                   struct point *out_at);
void kv_build_retention(struct buf *body, uint64_t retention_ms, hlc_t watermark);
void kv_build_history_find(struct buf *body, struct bytes from, uint32_t examine_max, uint32_t found_max);

struct kv_refusal {
    uint8_t type, absent;
    struct bytes wrong, error;
};
void kv_build_refuse(struct buf *body, const struct bytes *keys, size_t n, const struct kv_refusal *r);

/* MULTI: watches first, then ops; both counts are given before. */
struct kv_watch {
    struct bytes key;
    uint64_t version;
};
void kv_build_multi(struct buf *body, const struct kv_watch *watches, size_t watch_count, size_t op_count);
/* flags: OP_READ and OP_EVALUATE as the sub-op's builder said; an op with any OP_EVALUATE makes MULTI one. */
void kv_build_multi_op(struct buf *body, uint16_t opcode, uint8_t flags, struct bytes op_body);
void kv_build_lock(struct buf *body, struct bytes key, uint64_t ttl_ms, uint32_t holders_max, struct bytes value);
void kv_build_key_u64(struct buf *body, struct bytes key, uint64_t v); /* UNLOCK, LOCK_RENEW */
/* IF; for IF_THEN kv_build_then follows. */
void kv_build_if(struct buf *body, struct bytes key, enum kv_test test, struct bytes operand);
void kv_build_then(struct buf *body, uint16_t opcode, uint8_t flags, struct bytes op_body);
/* How many commands an op stands for: those of a MULTI, else 1. What is malformed is one. */
uint64_t kv_commands(const struct op *op);

/* Does it compare versions that were seen before (WATCH)? */
bool kv_watches(const struct op *op);
/* May the op be in a MULTI with others though nobody asked for that? Not what copies or answers whole values: all ops of a MULTI
 * together may do as much of that as one alone, and would be refused for what each of them may do. */
bool kv_may_share(uint16_t opcode, struct bytes op_body);
/* Does it answer the same whatever the rows are (SET without conditions, MSET, and several of them)? Then that is appended to out. */
bool kv_answer_known(const struct op *op, struct buf *out);

#endif
