/* locks_internal.h - the locks of relations that one transaction has, and what its shard knows.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_CATALOG_LOCKS_LOCKS_INTERNAL_H
#define CAIRN_SQL_CATALOG_LOCKS_LOCKS_INTERNAL_H

#include "base/list.h"
#include "data/txn/fences.h"
#include "data/txn/table_locks.h"
#include "sql/catalog/locks/relation_locks.h"

static inline bool mode_is_weak(enum lock_mode mode) { return mode <= TABLE_ROW_EXCLUSIVE; }
static inline bool mode_is_strong(enum lock_mode mode) { return mode >= TABLE_SHARE; }

static inline bool ddl_stops_readers(const struct sql_txn *txn)
{
    return txn->settings->locks_as_postgresql && txn->run->ddl_reach == DDL_STOPS_READERS;
}

/* One step by which a transaction's lock on a relation has become stronger. */
struct held_lock {
    uint32_t oid;
    uint32_t place;       /* the Cairn table of the lock's keys; in range_locks.c, the storage id */
    enum lock_mode mode;  /* joined with the earlier steps */
    enum lock_mode asked; /* for this step */
    uint64_t savepoint;   /* the newest when it was taken */
    enum { HELD_BY_SHARD, HELD_AT_LEADER, HELD_ON_ROWS } where;
    bool is_relied_on; /* the commit has it confirmed */
    bool heeds_fences; /* it is at the leader but not relied on, and the transaction has written under it */
    bool must_fence;   /* a recall for this step or an earlier one may have missed a holder */
    bool has_fenced;
    hlc_t since;     /* at the leader: when it was granted, or has fenced */
    hlc_t notice_at; /* of a strong one: when its notice was posted */
    size_t previous; /* the position of the relation's step before this one, plus one; 0: none */
};

/* One serves all transactions of a struct sql_txn in turn. */
struct relation_locks {
    struct sql_txn *txn;
    struct link in_shard;
    uint64_t owner;             /* the data transaction that has them. They have ended if `txn` has another */
    struct buf held;            /* of struct held_lock, oldest first */
    struct map newest;          /* oid → the position of its last step, plus one */
    struct shown_lock wanted;   /* its oid is 0 unless the leader is being asked */
    struct shown_lock missed;   /* that a statement has last given way for */
    uint64_t missed_timeout_ns; /* lock_timeout as it was then, which a routine may have set for itself */
};

struct permit {
    uint64_t version;           /* of the relation's definition */
    struct fence_target target; /* its oid is 0 unless the relation is a table */
    hlc_t checked_at;           /* no fence up to this time has ended it */
    uint64_t checked_ns;
};

/* See reader_waits.c. */
struct open_relations {
    struct map known;        /* a set of places and oids */
    uint64_t forgettings;    /* how often it was emptied */
    uint64_t reconnected_ns; /* data_reconnected_ns, when it was last used */
};
void open_relations_forget(struct open_relations *open);

/* Of one database. */
struct shard_locks {
    struct list holders;   /* struct relation_locks */
    struct map permits;    /* oid → struct permit */
    struct map must_ask;   /* the oids whose last recall was for a lock that leaves the rows unlocked */
    uint64_t recall_count; /* that have reached it */
    struct open_relations open_relations;
};

struct shard_locks *shard_locks_of(struct sql_database *database);
struct relation_locks *locks_of(struct sql_txn *txn);
size_t held_count(const struct sql_txn *txn);
struct held_lock *held_at(const struct sql_txn *txn, size_t position);
struct held_lock *held_find(const struct sql_txn *txn, uint32_t oid); /* its last step; or NULL */
const struct held_lock *held_before(const struct sql_txn *txn, const struct held_lock *step); /* or NULL */
void held_add(struct sql_txn *txn, struct held_lock step);

/* Keys beside the relation's definition, which are locked but never written. The numbers of relation_await_writers have bit 1 set. */
enum { KEY_OF_LOCK, KEY_OF_NOTICE, KEY_OF_READERS = 4 };
static inline struct table_lock lock_on(uint32_t table, uint32_t oid, uint64_t number, enum lock_mode mode)
{
    struct table_lock lock = {.table = table, .mode = mode};
    put_be32(lock.key, PREFIX_OBJECT);
    put_be32(lock.key + 4, oid);
    put_be64(lock.key + 8, number);
    return lock;
}

/* ---- relation_locks.c ---- */

bool relation_has_lock(const struct sql_txn *txn, const struct relation *relation);
const struct relation *newest_definition(const struct sql_txn *txn, uint32_t oid); /* that is committed; or NULL */
bool find_place(struct sql_txn *txn, const struct relation *relation, uint32_t *out, struct sql_error *err);
/* See relation_lock_missed. The second returns the status with which the statement fails. */
bool would_give_way(const struct sql_txn *txn, enum lock_mode mode);
enum status give_way(struct sql_txn *txn, struct shown_lock missed);
/* After a wait: the shard's view learns what the last strong locker has done, and RELATION_CURRENT takes effect. */
bool follow_definitions(struct sql_txn *txn, struct sql_error *err);
bool check_current(struct sql_txn *txn, const struct relation *relation, unsigned flags, struct sql_error *err);
/* Turns the status of a request for a lock into the statement's error. */
bool lock_was_taken(struct sql_txn *txn, const struct relation *relation, bool waits, enum status st,
                    struct sql_error *err);

/* ---- recall.c ---- */

/* Ends the relation's permits, and has the locks that only their shards know registered. *out_is_complete: none can be missing. */
bool recall_permits(struct sql_txn *txn, uint32_t oid, bool locks_rows, bool *out_is_complete, struct sql_error *err);
/* Has all present writers lock a key in ROW EXCLUSIVE mode. *out_number is that key's, or 0 if there is none. */
bool recall_writers(struct sql_txn *txn, uint32_t oid, bool readers_too, uint64_t *out_number, struct sql_error *err);
/* Has all shards that answer forget which relations of this database are open to readers. */
void recall_open_relations(struct sql_txn *txn);

/* ---- fence.c ---- */

/* `place` is that of the relation's lock. */
bool find_fence_target(struct sql_txn *txn, const struct relation *relation, uint32_t place, struct fence_target *out,
                       struct sql_error *err);
bool cluster_has_fences(const struct sql_txn *txn);
/* The step has just been granted, and must fence. */
bool fence_table(struct sql_txn *txn, const struct relation *table, struct held_lock *step, struct sql_error *err);
bool permit_may_be_fenced(const struct sql_txn *txn, const struct permit *permit);
/* Drops the permits that a fence in the target's list has ended. */
bool check_permits(struct sql_txn *txn, struct fence_target target, struct sql_error *err);

/* ---- range_locks.c ---- */

bool range_lock(struct sql_txn *txn, const struct relation *relation, enum lock_mode mode, unsigned flags,
                struct sql_error *err);

#endif
