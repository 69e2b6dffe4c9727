/* rdb.h - the payload of DUMP and RESTORE: one value in the format of Redis's RDB files.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   reads what Redis 6 to 8 and Valkey write for the types that Cairn has. Writes the oldest form that holds the value,
 *            so that Redis 7.0 reads all but a hash whose fields expire, which needs Redis 7.4.
 * Payload:   type u8 | the value | RDB version u16 | CRC-64 (Jones) of all before, u64
 * Ownership: a value owns its buffers.
 * Threading: pure. */
#ifndef CAIRN_WIRE_RESP_DUMP_RDB_H
#define CAIRN_WIRE_RESP_DUMP_RDB_H

#include "model/kv/kv_build_types.h"

/* Items, by type:
 *   KV_STRING, KV_TYPE_JSON     the bytes; count is 1
 *   KV_TYPE_LIST, KV_TYPE_SET   lp
 *   KV_TYPE_ZSET                score u64 (kv_score_encode), member lp
 *   KV_HASH                     field lp, value lp, deadline_ms u64 (0: none)
 *   KV_STREAM                   id, varint pairs, pairs x (field lp, value lp); the ids ascend */
struct rdb_value {
    uint8_t type; /* enum kv_type */
    uint64_t count;
    uint64_t count_before; /* of the items in earlier pieces (struct rdb_pieces) */
    struct buf items;
    bool has_deadlines;
    struct kv_id last, deleted; /* of a stream */
    uint64_t added, group_count;
    /* Each group: name lp, last delivered id, entries read i64, varint consumers, consumers x (name lp, seen_ms u64, lp of
     * its pending entries). */
    struct buf groups;
};
void rdb_value_deinit(struct rdb_value *value);

enum { RDB_PENDING_BYTES = 32 }; /* id, delivered_ms u64, deliveries u64 */
int rdb_compare_pending(const void *left, const void *right);

enum rdb_type {
    RDB_STRING = 0,
    RDB_LIST = 1,
    RDB_SET = 2,
    RDB_ZSET_TEXT = 3,
    RDB_HASH = 4,
    RDB_ZSET = 5,
    RDB_MODULE = 7,
    RDB_LIST_ZIPLIST = 10,
    RDB_SET_INTSET = 11,
    RDB_ZSET_ZIPLIST = 12,
    RDB_HASH_ZIPLIST = 13,
    RDB_LIST_ZIPLISTS = 14,
    RDB_STREAM = 15,
    RDB_HASH_LISTPACK = 16,
    RDB_ZSET_LISTPACK = 17,
    RDB_LIST_LISTPACKS = 18,
    RDB_STREAM_COUNTED = 19, /* with the numbers of entries added and read */
    RDB_SET_LISTPACK = 20,
    RDB_STREAM_ACTIVE = 21, /* and with the time that a consumer last got an entry */
    RDB_HASH_DEADLINES_VALKEY = 22,
    RDB_HASH_DEADLINES = 24,
    RDB_HASH_DEADLINES_LISTPACK = 25,
    RDB_STREAM_PRODUCERS = 26, /* and with idempotent producers */
    RDB_STREAM_RETURNED = 27,  /* and with entries that consumers have given back */
    /* Hashes that share the names of their fields, as a template. In a file they name it by a number. */
    RDB_HASH_TEMPLATE_LISTPACK = 29,
    RDB_HASH_NUMBERED_TEMPLATE_LISTPACK = 30,
    RDB_HASH_TEMPLATE = 31,
    RDB_HASH_NUMBERED_TEMPLATE = 32,
    RDB_BITMAP = 33,
    RDB_SET_DEADLINES_LISTPACK = 34,
    RDB_SET_DEADLINES = 35,
};
/* A module's value begins with its type's name and version, here "ReJSON-RL" and 3. Tagged numbers and strings follow. */
#define RDB_JSON_MODULE        UINT64_C(0x45e25238df912c03)
#define RDB_BINARY_JSON_MODULE (RDB_JSON_MODULE + 1) /* version 4: see json_cbor.h */
static inline bool rdb_is_json_module(uint64_t id) { return id == RDB_JSON_MODULE || id == RDB_BINARY_JSON_MODULE; }
enum rdb_module_tag { RDB_TAG_END, RDB_TAG_SIGNED, RDB_TAG_UNSIGNED, RDB_TAG_FLOAT, RDB_TAG_DOUBLE, RDB_TAG_STRING };
enum { RDB_FOOTER_BYTES = 10, RDB_ENTRY_DELETED = 1, RDB_ENTRY_SAME_FIELDS = 2 };

enum rdb_outcome {
    RDB_OK,
    RDB_BAD_FOOTER, /* the version is unknown, or the checksum wrong */
    RDB_BAD_DATA,
    RDB_TOO_LARGE,
    RDB_UNSUPPORTED,
};
struct rdb_limits {
    uint64_t value_bytes_max; /* of one string in it */
    uint64_t bytes_max;       /* of all that is unpacked; each string counts RDB_STRING_COST more */
};
enum { RDB_STRING_COST = 32 };

/* Whatever the outcome, the caller deinits the value. */
enum rdb_outcome rdb_read(struct bytes payload, struct rdb_limits limits, struct rdb_value *out);
void rdb_write(const struct rdb_value *value, struct buf *out);
uint64_t rdb_checksum_after(uint64_t sum, struct bytes data); /* of what has that sum, and then the data */
static inline uint64_t rdb_checksum(struct bytes data) { return rdb_checksum_after(0, data); }

/* ---- for files (rdb_file.h) ---- */

enum { RDB_PIECE_ITEMS = 1024, RDB_PIECE_BYTES = 256 << 10 };
/* Gets a value's items whenever they have come to a piece. They are then dropped, and bytes_max counts anew. */
struct rdb_pieces {
    void (*take)(void *ctx, const struct rdb_value *piece);
    void *ctx;
    /* Of a file: gives the count and the names of a template's fields, and whatever follows them. Empty if there is no such template. */
    struct bytes (*find_template)(void *ctx, uint64_t number);
};
/* Takes one value off `in`; `out` is its last piece. It passes over a value that is too large or unsupported, if it can: `in` has
 * then not failed. */
enum rdb_outcome rdb_take_value(struct reader *in, uint8_t type, uint16_t version, struct rdb_limits limits,
                                const struct rdb_pieces *pieces, struct rdb_value *out);
uint64_t rdb_take_length(struct reader *in);
struct bytes rdb_take_string(struct reader *in, uint64_t bytes_max, struct buf *room); /* lies in `in` or in `room` */
void rdb_put_length(struct buf *out, uint64_t length);
void rdb_put_footer(struct buf *out, size_t start, uint16_t version); /* of the payload that begins at `start` */
bool rdb_take_footer(struct bytes *payload, uint16_t *out_version);   /* false: as RDB_BAD_FOOTER */
bool rdb_knows_version(uint16_t version);
bool rdb_knows_type(uint8_t type, uint16_t version);

/* An element of a listpack ends with its size, in so many bytes. */
unsigned rdb_back_length_bytes(size_t size);

#endif
