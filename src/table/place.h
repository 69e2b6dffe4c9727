/* place.h - where a key lies: its slot, and the rows it has in the engine.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   partitioners (where a key lies, by its table's definition), the points of a table's partition space, and the permanent
 *            layout of rows.
 * Space:     one line for all tables: 16,384 slots, in which hashed keys lie, and behind them slot 16,384, in which the keys of
 *            ordered tables lie in their order. A point is a slot, and in the last one a *unit*: the key, or the part of it that its
 *            table keeps together. A partition is an interval of points, and its borders lie between units: so what agrees in its
 *            unit is never separated. A table has hashed slots or the ordered one, never both.
 *            A unit has at most POINT_UNIT_MAX bytes: keys that agree in so many lie together. Units are in the order of their keys.
 * Layout:    (all big-endian, so that rows sort; docs/internals/formats.md, "Keys")
 *              table u32 | slot u16 | space u8 | in slot 16,384: the unit, escaped and ended | rest
 *            So the rows of a partition of a hashed table are one range and its changes, those of an ordered one one range a space
 *            (row_ranges); a split or merge moves none.
 *              SPACE_HEAD     hash48 | key                       one per key; SCAN goes by (slot, hash48)
 *              SPACE_ELEMENT  incarnation u64 | rest             fields of hashes, 64 KiB pieces of long strings
 *              SPACE_HISTORY  hash48 | key | superseded u64      what heads were (store/history.h)
 *              SPACE_GARBAGE  incarnation u64                    elements to be cleaned
 *              SPACE_EXPIRY   expiry_ms u64 | hash48 | key       what will expire
 *              SPACE_ELEMENT_HISTORY  incarnation u64 | rest | superseded u64   what elements were
 *              SPACE_NOTE     of a partition whose keys are being handed over: what has changed (model/kv_handover.h). All of its
 *                             notes are at its first point
 *              SPACE_CHANGE   changed u64 | number u32           which keys have changed, in the order of time (model/kv_changes.h). A
 *                             partition writes all of them at its first point. In a hashed table that is slot 16,384, too, with the
 *                             slot in place of a unit (place_changes): so what lies in a partition is one range. The rows of the
 *                             version log lie among them (model/view/version_log.h)
 *              SPACE_TRANSACTION  prepared transactions, at the partition's first point (model/txn/txn_directory.h)
 *            In an ordered table there is no hash48, and of the key only what the unit lacks: so heads are in the order of keys.
 *            Elements hang on the incarnation (the timestamp of the op that made the collection), not on the key, so that
 *            RENAME and DEL touch only head rows.
 *            Table TABLE_SYSTEM holds each replica's own rows: partition u64 | kind u8 | rest.
 * Threading: pure. */
#ifndef CAIRN_TABLE_PLACE_H
#define CAIRN_TABLE_PLACE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/bytes.h"

#define SLOTS         16384u
#define SLOT_ORDERED  SLOTS       /* all keys of an ordered table are here */
#define TABLE_CATALOG 0u          /* the meta group's */
#define TABLE_DEFAULT 1u          /* what Redis clients see as database 0 */
#define TABLE_SYSTEM  0xfffffffeu /* applied rows, outcome windows: never in a partition's range */

enum space {
    SPACE_HEAD = 1,
    SPACE_ELEMENT = 2,
    SPACE_HISTORY = 3,
    SPACE_GARBAGE = 4,
    SPACE_EXPIRY = 5,
    SPACE_ELEMENT_HISTORY = 6,
    SPACE_NOTE = 7,
    SPACE_CHANGE = 8,
    SPACE_TRANSACTION = 9,
};

enum system_kind {
    SYSTEM_APPLIED = 1,      /* index, term, timestamp, configuration, counters of the replica; local */
    SYSTEM_WINDOW = 2,       /* session u64: outcomes of recent ops; replicated state */
    SYSTEM_FENCE = 3,        /* why the rows of this replica are not to be used; local, gone once they were replaced */
    SYSTEM_CHANGED_ROWS = 8, /* the keys written since a backup (model/txn/txn_stamp.h): a state, and pages; local */
};

/* ---- points ---- */

#define POINT_UNIT_MAX 93u

struct point {
    uint16_t slot; /* one beyond the last is the end of the space */
    uint8_t n;     /* of unit; 0 but in SLOT_ORDERED */
    uint8_t unit[POINT_UNIT_MAX];
};
/* Where no border can be stands for "none": slot 0. */

static inline struct point point_of_slot(uint32_t slot) { return (struct point){.slot = (uint16_t)slot}; }
int point_compare_units(const struct point *a, const struct point *b);
static inline int point_compare(const struct point *a, const struct point *b)
{
    if (a->slot != b->slot) return a->slot < b->slot ? -1 : 1;
    return (a->n | b->n) == 0 ? 0 : point_compare_units(a, b);
}
uint64_t point_hash(const struct point *p); /* of this process: not to be kept */
static inline bool point_equal(const struct point *a, const struct point *b) { return point_compare(a, b) == 0; }
/* In [lo, hi)? */
static inline bool point_in(const struct point *p, const struct point *lo, const struct point *hi)
{
    return point_compare(p, lo) >= 0 && point_compare(p, hi) < 0;
}
static inline struct bytes point_unit(const struct point *p) { return (struct bytes){p->unit, p->n}; }
/* Can [lo, hi) be a partition? */
static inline bool point_interval(const struct point *lo, const struct point *hi)
{
    bool inside = lo->slot < SLOT_ORDERED ? hi->slot <= SLOTS && hi->n == 0 : hi->slot <= SLOT_ORDERED + 1;
    return inside && point_compare(lo, hi) < 0;
}
/* slot u16, and in SLOT_ORDERED: length u8, unit. */
void point_put(const struct point *p, struct buf *out);
struct point point_get(struct reader *r);
/* A short border between two points of an ordered table: above `below`, and at or below `at`, which is above `below`. */
struct point point_between(const struct point *below, const struct point *at);
/* For people: in quotes, with \xNN for what is no printable ASCII. out has KEY_TEXT_MAX(key.n) bytes. */
#define KEY_TEXT_MAX(n) (4 * (n) + 3)
void key_show(struct bytes key, char *out);
/* In place of the slot: "slot 12", or the unit as a key. */
#define POINT_TEXT_MAX KEY_TEXT_MAX(POINT_UNIT_MAX)
void point_show(const struct point *p, char out[POINT_TEXT_MAX]);

/* ---- partitioners ---- */

/* How a table's keys find their places. Fixed when its partitions are made: all their rows lie by it, and every replica applies by it. */
enum partitioner_kind {
    HASH_TAG = 0,      /* Redis Cluster's function: the part in `{}` is hashed, if there is one, else the whole key */
    HASH_UNTIL = 1,    /* the key up to the first byte `argument`; the whole key if it has none */
    HASH_FIRST = 2,    /* the first `argument` bytes of the key */
    SINGLE = 3,        /* nothing is hashed: all keys are in slot 0, so that one op may have any of them */
    ORDERED = 4,       /* the unit is the key */
    ORDERED_UNTIL = 6, /* … the key up to the first byte `argument`, that byte included; the key if it has none */
    ORDERED_FIRST = 9, /* … the first `argument` bytes of the key */
    /* The unit is the key, as in ORDERED, and what keys begin with is their tenant (table/tenant.h): */
    DIRECTORY_UNTIL = 10, /* up to the first byte `argument`, that byte included; a key without it has none */
    DIRECTORY_FIRST = 11, /* the first `argument` bytes; a shorter key has none */
    /* Each key has a part in each of `argument` places, which lie evenly over the slots: */
    DEALT = 5,           /* round-robin: streams, their entries dealt in turn */
    SALTED_COUNTERS = 7, /* additions dealt in turn */
    SALTED_SETS = 8,     /* members by their hash */
    EVERYWHERE = 12,     /* multi tables: all of the key in each place of its replica set (replica_sets.h) */
    PLACED = 255,        /* of no table: an op names the slot of its keys, `argument` */
};
struct partitioner {
    uint8_t kind;
    uint16_t argument;
};
/* Added to the argument of a directory: the unit is the tenant, so that its keys are never separated. */
#define TENANT_TOGETHER 0x100u
static inline bool is_directory(struct partitioner by)
{
    return by.kind == DIRECTORY_UNTIL || by.kind == DIRECTORY_FIRST;
}
static inline bool place_ordered(struct partitioner by)
{
    return by.kind == ORDERED || by.kind == ORDERED_UNTIL || by.kind == ORDERED_FIRST || is_directory(by);
}

/* The slot of a key, in a table that is partitioned so: CRC16 of what is hashed, modulo SLOTS; SLOT_ORDERED in an ordered one. */
uint16_t place_slot(struct partitioner by, struct bytes key);
/* … and the unit. Together the only function that says where a key lies. */
void place_unit(struct partitioner by, struct bytes key, struct point *out);
static inline void place_of(struct partitioner by, struct bytes key, struct point *out)
{
    out->slot = place_slot(by, key);
    out->n = 0;
    if (out->slot == SLOT_ORDERED) place_unit(by, key, out);
}
static inline bool place_together(struct partitioner by, struct bytes a, struct bytes b)
{
    struct point p, q;
    place_of(by, a, &p);
    place_of(by, b, &q);
    return point_equal(&p, &q);
}
/* The points that a table partitioned so has: [lo, hi). */
void place_all(struct partitioner by, struct point *lo, struct point *hi);
/* In a table as Redis Cluster has it (HASH_TAG): CRC16 of the part between the first `{` and the next `}` if that is not empty,
 * else of the whole key. (Redis Cluster specification, "Hash tags".) */
uint16_t key_slot(struct bytes key);
struct bytes key_tag(struct bytes key); /* … that part; borrowed */
/* Places of a table whose keys have parts. Each is one slot, for ever, so partitions are split and moved as any; there are as many in
 * each of the partitions that the table was made with. */
#define PLACES_MAX 2048u
static inline bool keys_have_parts(struct partitioner by)
{
    return by.kind == DEALT || by.kind == SALTED_COUNTERS || by.kind == SALTED_SETS;
}
static inline bool is_dealt(struct partitioner by) { return keys_have_parts(by) || by.kind == EVERYWHERE; }
uint16_t dealt_places(uint32_t partitions); /* how many a table of so many partitions gets */
uint16_t dealt_slot(struct partitioner by, uint32_t place);
uint32_t dealt_place(struct partitioner by, uint16_t slot);        /* the first at or behind that slot */
bool dealt_has(struct partitioner by, uint16_t slot);              /* is that slot a place of such a table? */
uint32_t dealt_member(struct partitioner by, struct bytes member); /* SALTED_SETS: its place, for ever */
/* Of a key that has rows in that slot: where a key may have parts in several, this is the one that is meant. */
static inline struct partitioner place_in(struct partitioner by, uint16_t slot)
{
    return is_dealt(by) ? (struct partitioner){PLACED, slot} : by;
}
/* The upper 48 bits of XXH3-64 (seed 0) of the key: its place within the slot. Permanent. */
uint64_t key_hash48(struct bytes key);

/* ---- rows ---- */

void row_prefix(struct buf *out, uint32_t table, const struct point *at, enum space space);
void row_head(struct buf *out, uint32_t table, struct partitioner by, struct bytes key);
void row_head_at(struct buf *out, uint32_t table, uint16_t slot, uint64_t hash48, struct bytes key); /* hashed */
void row_element(struct buf *out, uint32_t table, const struct point *at, uint64_t incarnation, struct bytes rest);
void row_garbage(struct buf *out, uint32_t table, const struct point *at, uint64_t incarnation);
void row_expiry(struct buf *out, uint32_t table, const struct point *at, uint64_t expiry_ms, uint64_t hash48,
                struct bytes key);

/* All rows of the points [lo, hi) of a table, as ranges in rising order. */
#define ROW_RANGES_MAX 9u
struct row_range {
    struct buf lo, hi; /* [lo, hi) */
    uint8_t space;     /* all of its rows are of that one; 0: of all but SPACE_CHANGE */
};
struct row_ranges {
    struct row_range at[ROW_RANGES_MAX];
    unsigned n;
};
void row_ranges_init(struct row_ranges *out, uint32_t table, const struct point *lo, const struct point *hi);
void row_ranges_deinit(struct row_ranges *r);
bool row_ranges_have(const struct row_ranges *r, struct bytes row_key);
/* Where the changes lie that a partition writes which begins at `at`; hashed: its table is. Its end becomes theirs. */
struct point place_changes(bool hashed, const struct point *at);
/* Of one space, in an ordered table; and of changes, in any, between such points. */
void row_range_of_space(struct buf *out_lo, struct buf *out_hi, uint32_t table, const struct point *lo,
                        const struct point *hi, enum space space);

void row_system(struct buf *out, uint64_t partition_id, enum system_kind kind, struct bytes rest);

/* A row's key taken apart; false if it is none of ours. */
struct row_parts {
    uint32_t table;
    uint8_t space;
    struct point at;
    uint64_t hash48;      /* head, history, expiry */
    uint64_t incarnation; /* element, its history, garbage */
    uint64_t expiry_ms;   /* expiry */
    struct bytes
        rest; /* the key (hashed heads, expiry), what the unit lacks of it (ordered heads), the rest (element); borrowed */
};
bool row_parse(struct bytes row_key, struct row_parts *out); /* false: out is of no use */
/* A shortcut for scans: the key of an ordered head, if it stands in the row as it is. False: row_parse has to tell. */
bool row_plain_key(struct bytes row_key, struct bytes *out);
/* The key of a head. `scratch` may hold it: good until that or the row changes. */
struct bytes row_key_of(const struct row_parts *head, struct buf *scratch);
/* Where a row's key goes on behind table, slot, space and unit; 0: it ends before. */
size_t row_unit_end(struct bytes row_key);
static inline size_t row_rest_at(struct bytes row_key)
{
    enum { SLOT_AT = 4, REST_AT = 7 };
    bool hashed = row_key.n >= REST_AT && (row_key.p[SLOT_AT] & 0xc0) == 0; /* below 2^14 */
    return hashed ? REST_AT : row_unit_end(row_key);
}

#endif
