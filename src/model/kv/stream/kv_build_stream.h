/* kv_build_stream.h - the bodies of the stream ops, and the functions that write them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   as kv_build.h, which has the opcodes and what lp and `…` mean.
 * Bodies:    id is ms u64, sequence u64.
 *            trim: mode u8 (enum kv_trim_mode, perhaps with KV_TRIM_ABOUT); if it is not 0: an id (MAXLEN: the length in ms),
 *            rows_max u32. read: flags u8 (enum kv_read_flags), count u64 (0: all), group lp, consumer lp, varint keys,
 *            keys × (key lp, from u8 (enum kv_read_from), id).
 *
 *   op                 body                                     result
 *   XADD               key lp, flags u8, how u8 (enum kv_id_how), id, trim, entry…    bulk id, nil, error
 *                      entry: varint pairs, pairs × (field lp, value lp)    [id, body of an XTRIM]: KV_XADD_IN_STEPS, and there are more
 *   XTRIM              key lp, trim                             number of entries deleted; [number]: there are more to delete, go on
 *   XDEL               key lp, varint count, ids                number
 *   XLEN               key…                                     number
 *   XRANGE             key lp, reverse u8, first id, last id, count u64    array of entries: [id, [field, value, …]]
 *   XPART              key lp, reverse u8, first id, last id, count u64, bytes u64    [ms, number, more, array of entries]: what a
 *                                                               part of a stream has of them. No later one of it will have an id up to
 *                                                               KV_DEALT_ID of ms and number. more: it ended with count or bytes
 *   XOLDEST            key lp, count u64                        array of numbers: the length, then the oldest ids, two numbers each
 *   XSETID             key lp, id, flags u8 (enum kv_setid_flags), added u64, deleted id    ok, error
 *   XREAD              read                                     keyed: entries by key; nil array: there is nothing
 *   XREAD_WAIT         read                                     as XREAD, of one who has been told that there is nothing: a key of
 *                                                               another type has nothing, too
 *   XLAST              read                                     array: the last id of each stream, as two numbers
 *   XGROUP_CREATE      key lp, group lp, flags u8 (enum kv_group_flags), id, entries_read i64    ok, error
 *   XGROUP_SETID       as XGROUP_CREATE                         ok, error
 *   XGROUP_DESTROY     key lp, group lp, rows_max u32           1, 0; [0]: there are rows left to delete, go on
 *   XGROUP_ADD_CONSUMER   key lp, group lp, consumer lp         1, 0, error
 *   XGROUP_DEL_CONSUMER   key lp, group lp, consumer lp, rows_max u32    number of its pending entries; [number]: go on
 *   XREADGROUP         read                                     as XREAD
 *   XREADY             read                                     1: XREADGROUP would answer something; nil array; an error that ends
 *                                                               the waiting
 *   XACK               key lp, group lp, varint count, ids, error…  number; the error, if there is one, unless there is no
 *                                                               such group
 *   XPENDING           key lp, group lp                         [number, lowest id, highest id, [[consumer, number], …]]
 *   XPENDING_RANGE     key lp, group lp, min_idle i64, first id, last id, count u64, one u8, consumer lp
 *                                                               array of [id, consumer, idle ms, deliveries]
 *   XCLAIM             key lp, group lp, consumer lp, min_idle i64, flags u8 (enum kv_claim_flags), when, deliveries i64, last id,
 *                      varint count, ids                        array of entries, or of ids
 *   XAUTOCLAIM         key lp, group lp, consumer lp, min_idle i64, flags u8, first id, count u64
 *                                                               [where to go on, array of entries or ids, array of deleted ids]
 *   XINFO_STREAM       key lp, full u8, count u64               map
 *   XINFO_GROUPS       key…                                     array of maps
 *   XINFO_CONSUMERS    key lp, group lp                         array of maps
 *
 * Threading: pure. */
#ifndef CAIRN_MODEL_KV_BUILD_STREAM_H
#define CAIRN_MODEL_KV_BUILD_STREAM_H

#include "model/kv/kv_build.h"

/* Entries that one op deletes, or gives to a consumer, at most: what is more is done by further ops. Within a MULTI XTRIM and
 * XGROUP do all of it. */
#define KV_STREAM_ROWS_MAX              4096u
/* Ids of a round-robin table: the milliseconds and the counter of the op's timestamp, and in the lowest bits the place. */
#define KV_PLACE_BITS                   11
#define KV_PLACE_MASK                   ((1u << KV_PLACE_BITS) - 1)
#define KV_DEALT_ID(ms, counter, place) ((struct kv_id){(ms), (uint64_t)(counter) << KV_PLACE_BITS | (place)})
#define KV_STREAM_NAME_MAX              4096u /* bytes of a group's or a consumer's name: they are in row keys */

/* The place that has the entry. Ids that a stream had before it was salted name none, and are spread by the same bits. */
static inline uint32_t kv_id_place(struct partitioner by, struct kv_id id)
{
    return (uint32_t)(id.seq & KV_PLACE_MASK) % by.argument;
}

#define KV_GROUP_NEEDS_KEY                                                                                        \
    "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to use the MKSTREAM " \
    "option to create an empty stream automatically."

enum kv_id_how {
    KV_ID_AUTO = 0, /* '*': from the op's time */
    KV_ID_PART = 1, /* 'ms-*': the sequence is chosen */
    KV_ID_GIVEN = 2,
    KV_ID_DEALT = 3, /* from the op's timestamp; the sequence given is the place, which is in it */
    KV_ID_IN_MS = 4, /* as KV_ID_PART, but it never goes on to the next millisecond; from cluster version 2 */
};
enum kv_xadd_flags {
    KV_XADD_NOMKSTREAM = 1,
    /* These two from cluster version 3. Without them XADD deletes at most KV_STREAM_ROWS_MAX entries. */
    KV_XADD_TRIM_ALL = 2,
    KV_XADD_IN_STEPS = 4, /* with TRIM_ALL, unless it is inside another op: leaves the rest to XTRIMs */
};
enum kv_trim_mode { KV_TRIM_NONE = 0, KV_TRIM_MAXLEN = 1, KV_TRIM_MINID = 2, KV_TRIM_ABOUT = 4 };
enum kv_setid_flags { KV_SETID_ADDED = 1, KV_SETID_DELETED = 2 };
enum kv_read_flags {
    KV_READ_NOACK = 1,
    KV_READ_ALL = 2,       /* XREADGROUP is bounded only by its count and the size of a reply; from cluster version 3 */
    KV_READ_UNWATCHED = 4, /* from now on WATCH does not see changes to the groups; from cluster version 3 */
};
enum kv_read_from {
    KV_FROM_ID = 0,
    KV_FROM_LAST = 1, /* '$' */
    KV_FROM_NEW = 2,  /* '>': what the group has not delivered */
};
enum kv_group_flags {
    KV_GROUP_LAST = 1, /* '$' instead of the id */
    KV_GROUP_MKSTREAM = 2,
    KV_GROUP_UNWATCHED = 4, /* as KV_READ_UNWATCHED */
};
enum kv_claim_flags { KV_CLAIM_FORCE = 1, KV_CLAIM_JUSTID = 2 };

struct kv_trim {
    uint8_t mode;
    struct kv_id at; /* MAXLEN: ms is the length */
    uint32_t rows_max;
};
struct kv_read_key {
    struct bytes key;
    uint8_t from;
    struct kv_id id;
};
struct kv_claim {
    int64_t min_idle_ms;
    uint8_t flags;
    struct kv_when when; /* of the delivery: KV_WHEN_NONE now, KV_WHEN_RELATIVE so long ago, KV_WHEN_ABSOLUTE */
    int64_t deliveries;  /* below 0: counted on */
    struct kv_id last;   /* the group's last delivered id is this one at least */
};

bool kv_take_trim(struct reader *r, struct kv_trim *out); /* false: malformed */
static inline bool kv_trims_by_length(const struct kv_trim *t) { return (t->mode & ~KV_TRIM_ABOUT) == KV_TRIM_MAXLEN; }

void kv_build_xadd(struct buf *body, struct bytes key, uint8_t flags, uint8_t how, struct kv_id id,
                   const struct kv_trim *trim, const struct bytes *pairs, size_t n);
/* Makes an XADD of a whole stream one for that place, or the other way round. False: there is none that means the same. */
bool kv_rebuild_xadd(struct buf *body, bool dealt, uint32_t place);
void kv_xadd_in_steps(struct buf *body); /* for a caller that will send the XTRIMs */
void kv_build_xtrim(struct buf *body, struct bytes key, const struct kv_trim *trim);
void kv_build_xrange(struct buf *body, struct bytes key, bool reverse, struct kv_id first, struct kv_id last,
                     uint64_t count);
void kv_build_xpart(struct buf *body, struct bytes key, bool reverse, struct kv_id first, struct kv_id last,
                    uint64_t count, uint64_t bytes);
void kv_build_xoldest(struct buf *body, struct bytes key, uint64_t count); /* at most KV_STREAM_ROWS_MAX */
void kv_build_xsetid(struct buf *body, struct bytes key, struct kv_id id, uint8_t flags, uint64_t added,
                     struct kv_id deleted);
void kv_build_ids(struct buf *body, const struct kv_id *ids, size_t n); /* XDEL, XACK: behind key, and group */
void kv_build_xread(struct buf *body, uint8_t flags, uint64_t count, struct bytes group, struct bytes consumer,
                    const struct kv_read_key *keys, size_t n);
/* Puts what XLAST answered for '$' in its place in the body of an XREAD. false: it is no such answer. */
bool kv_build_from_last(struct buf *body, struct bytes result);
void kv_build_xgroup(struct buf *body, struct bytes key, struct bytes group, uint8_t flags, struct kv_id id,
                     int64_t entries_read);
void kv_build_pending_range(struct buf *body, struct bytes key, struct bytes group, int64_t min_idle_ms,
                            struct kv_id first, struct kv_id last, uint64_t count, const struct bytes *consumer);
void kv_build_xclaim(struct buf *body, struct bytes key, struct bytes group, struct bytes consumer,
                     const struct kv_claim *claim, const struct kv_id *ids, size_t n);
void kv_build_xautoclaim(struct buf *body, struct bytes key, struct bytes group, struct bytes consumer,
                         int64_t min_idle_ms, uint8_t flags, struct kv_id first, uint64_t count);

#endif
