/* group_internal.h - what the files of group commit share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_TXN_GROUP_INTERNAL_H
#define CAIRN_DATA_TXN_GROUP_INTERNAL_H

#include "data/txn/group_commit.h"

#define GROUP_TURN_MAX_NS (250 * NS_PER_MS) /* a commit that takes longer no longer holds up the next */
#define GROUP_PATIENCE_NS (250 * NS_PER_MS) /* for a lock or a slow partition, which only some members may need */

/* A partition that a member's commit visits. */
struct need {
    uint64_t partition_id;
    struct txn_address address;
    uint32_t region; /* of its leader */
    bool has_rows;   /* the member's write set writes there */
    bool is_deferred;
    bool has_lock; /* that the commit names */
};

enum member_state {
    MEMBER_WAITS,
    MEMBER_DONE,
    MEMBER_ALONE, /* it is to commit by itself */
    MEMBER_AGAIN, /* it is to join another group */
};

/* It lies on the stack of its fiber. */
struct member {
    struct data_session *session;
    struct fiber *fiber;
    enum status (*alone)(struct data_session *s, struct error *err);
    struct error *err;
    enum member_state state;
    enum status status;         /* if it is done */
    size_t weight;              /* bytes, and some more for each key */
    unsigned lsns;              /* see journal_may_be_shared */
    struct buf needs;           /* struct need */
    const struct need *decider; /* one of those; NULL: it has only deferred writes */
    bool is_optimistic;         /* it has read what it has not locked, and its commit validates that */
    /* What becomes of it if the group's commit fails. MEMBER_WAITS: it is not to blame, so it stays for the next attempt. */
    enum member_state if_failed;
};

static inline size_t need_count(const struct member *m) { return BUF_COUNT(m->needs, struct need); }
static inline struct need *need_at(const struct member *m, size_t i) { return &BUF_ITEMS(m->needs, struct need)[i]; }

/* A partition whose leader has learnt from the commit that the members are ending. */
struct told {
    struct partition_ref partition;
    bool has_released; /* their locks */
};

struct group {
    struct data_session *session; /* that has the merged transaction */
    struct member **members;
    size_t count;
    struct buf misfits; /* struct member *: they conflict with a member, and so wait until the group has ended */
    struct buf told;    /* struct told */
};

/* What a shard has lately seen of a partition. Partitions may share one of these, so nothing but speed depends on it. */
struct partition_traffic {
    unsigned members;            /* that need it, and are waiting or committing */
    unsigned decides;            /* for how many of those */
    uint64_t usual_ns;           /* the time of a commit that it decides; 0: not known */
    uint64_t conflicts_until_ns; /* until then, optimistic members that it would decide commit alone */
    bool lags;                   /* it has kept a group waiting, and no member that needs it has committed since */
};

/* ---- group_commit.c ---- */

struct partition_traffic *traffic_of(struct data *d, uint64_t partition_id);
uint64_t usual_commit_ns(const struct member *m);

/* ---- group_members.c ---- */

/* Sets the member's weight and needs. False: it must commit alone, or gains nothing from a group. */
bool member_may_join(struct member *m);
struct need *member_need(const struct member *m, uint64_t partition_id); /* NULL: it does not visit that partition */
/* `key` may be cut short after TXN_KEY_SHOWN bytes. */
bool member_writes(const struct member *m, uint32_t table, struct bytes key);
/* Whether it conflicts with none of the members that are in the transaction so far. */
bool member_fits(const struct member *m, struct txn *merged);
/* Copies its checks and writes into the session's transaction, and lends it its locks. False: the transaction is spoilt. */
bool member_merge(const struct member *m, struct data_session *s, struct arena *arena);

/* ---- group_calls.c ---- */

/* After the group has committed: spares the member the releases, and the waits for them, that the commit has made needless. */
void group_note_released(const struct group *g, struct member *m);

#endif
