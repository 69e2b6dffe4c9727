/* catalog.h - where the objects of SQL databases are stored, cached and changed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   a database is one internal ordered table. Its objects are rows of it, so DDL is transactional. Each shard
 *            caches the newest view that it has read; a session adds its own uncommitted changes to that.
 * Threading: one shard. Calls that take `err` block the session's fiber.
 * Errors:    a call that finds the session's view out of date fails with 40001 and sets txn->run->stale; the
 *            session then refreshes the view and runs the statement again. */
#ifndef CAIRN_SQL_CATALOG_CATALOG_H
#define CAIRN_SQL_CATALOG_CATALOG_H

#include "base/bytes_map.h"
#include "base/map.h"
#include "data/data.h"
#include "sql/catalog/links.h"
#include "sql/catalog/object.h"

/* Every key of a database's table begins with four bytes, big-endian: one of these, or a storage id. */
enum key_prefix {
    PREFIX_VERSION = 1,      /* one key, written by every transaction with DDL: see schema_log.c */
    PREFIX_OBJECT,           /* + oid: object_encode */
    PREFIX_NAME,             /* + namespace oid, name: empty; makes two creators of one name conflict */
    PREFIX_OID_COUNTER,      /* + 0 or 1: a counter. For the other keys see id_records.c */
    PREFIX_SEQUENCE,         /* + storage id: a counter */
    PREFIX_STATISTICS,       /* + storage id: see statistics.c */
    PREFIX_GARBAGE,          /* + storage id: its keys are to be deleted. Empty, or placement_garbage */
    PREFIX_ADVISORY,         /* + lock number: only locked, never written */
    PREFIX_DATABASE,         /* + name: its oid; in the table of the default database alone */
    PREFIX_KEY_CHANGED,      /* + storage id: see storage/rows/following.c */
    PREFIX_SCHEMA_LOG,       /* + slot: see schema_log.c */
    PREFIX_PROGRESS,         /* + a random number: see storage/bulk/progress.c */
    PREFIX_NOTIFICATION,     /* see notification_log.c */
    PREFIX_DEFAULTS,         /* + enum default_kind: see defaults.c */
    PREFIX_SUBSCRIPTION,     /* see subscription.c */
    PREFIX_DROPPED_DATABASE, /* + oid: see dropped_databases.c; in the table of the default database alone */
    PREFIX_LARGE_OBJECT,     /* + oid: see storage/large_objects.c */
    PREFIX_LARGE_PAGE,       /* + oid, page number: likewise */
    PREFIX_FENCES, /* one key, from cluster version 7: see data/txn/fences.c. A table with a home has its own */
};

struct catalog_key {
    uint8_t bytes[8];
};
static inline struct bytes catalog_key(struct catalog_key *key, uint32_t space, uint32_t id)
{
    put_be32(key->bytes, space);
    put_be32(key->bytes + 4, id);
    return bytes_of(key->bytes, 8);
}
/* All keys of a key space or storage id. */
static inline struct data_range catalog_range(struct catalog_key *key, uint32_t space)
{
    catalog_key(key, space, space + 1);
    return (struct data_range){bytes_of(key->bytes, 4), bytes_of(key->bytes + 4, 4)};
}

/* ---- views ---- */

/* A view that shares all its memory with `view`, or an empty one if that is NULL. */
struct schema_view *schema_view_copy(const struct schema_view *view);
/* Whether schema_view_set may change it: nobody else has a reference to it, or its list of objects. */
bool schema_view_is_private(const struct schema_view *view);
void schema_view_set(struct schema_view *view, uint32_t oid, const struct relation *object); /* NULL removes it */
struct schema_view *schema_view_ref(struct schema_view *view);
void schema_view_unref(struct schema_view *view); /* NULL is fine */

/* The object that has this name in a namespace: a relation, the table of an index, or an enum. Namespace 0 holds the
 * namespaces. */
const struct relation *schema_view_find(const struct schema_view *view, uint32_t namespace_oid, const char *name);

const struct relation *schema_view_object(const struct schema_view *view, uint32_t oid);     /* or NULL */
const struct relation *schema_view_next(const struct schema_view *view, uint32_t after_oid); /* NULL at the end */

/* What was looked up in a view while sql_names.lookups pointed here. Zero is the empty record. */
struct schema_lookups {
    struct buf items;
    bool incomplete; /* there were too many, or one was for a list of objects */
};
/* Whether each of them finds the same object in this view. The caller still holds the view that they were made in. */
bool schema_lookups_hold(const struct schema_lookups *lookups, const struct schema_view *view);

/* ---- databases ---- */

/* What one shard knows of a database. It lives as long as the engine. */
struct sql_database {
    struct sql_engine *engine;
    uint32_t oid, table;
    struct schema_view *view; /* committed; NULL until it is first read */
    uint64_t version;         /* of the PREFIX_VERSION key that the view goes with */
    uint64_t log_end;         /* the number of entries of the schema log that it holds */
    hlc_t read_at;            /* the view was current then */
    uint64_t leased_ns;       /* when the read was sent that gave the view its lease; 0: it gets none */
    bool kept, refilled;      /* session/background/home_keeper.c has a fiber for that lease, and one for sequences */
    unsigned loading;         /* the sessions that are reading all objects */
    uint64_t named_at_epoch, last_drop; /* what dropped_databases.c saw when it last found that it has its name */
    struct schema_view *detached_view;  /* the last that a detached session has read, if `view` was behind; or NULL */
    uint64_t detached_version;
    uint32_t next_oid, oid_end;
    struct map statistics;     /* by storage id */
    uint64_t statistics_epoch; /* rises when an estimate has changed enough to change plans */
    bool collecting, collect_again;
    bool temporaries_swept;
    struct buf branch_names; /* branch_names.c's copy of its row */
    uint64_t branch_names_version;
    struct counter_call *counter_calls; /* of nextval (sequence.c), oldest first; each lies on its fiber's stack */
    struct {
        bool is_started, is_summarizing, is_probing;
        hlc_t watched_at;
    } ids;                            /* transaction_ids.c's */
    struct schema_view *earlier_view; /* the last that snapshot_schema.c has read; or NULL */
    uint64_t earlier_version;
    struct shard_locks *locks; /* or NULL */
};

struct database_entry {
    uint32_t oid;
    const char *name;
};

bool database_open(struct sql_txn *txn, const char *name, struct sql_database **out, struct sql_error *err);
struct sql_database *database_at(struct sql_engine *engine, uint32_t oid, uint32_t table); /* does not block */
bool database_find_default(struct data *data, uint32_t *out_table); /* false until its first use; does not block */
void database_free(struct sql_database *database);
bool database_list(struct sql_txn *txn, struct arena *arena, struct database_entry **out, size_t *out_count,
                   struct sql_error *err);
/* Without locale->collate, it stores no locale, and so has C. */
bool database_create(struct sql_txn *txn, const char *name, const struct collation_definition *locale,
                     struct sql_error *err);
bool database_drop(struct sql_txn *txn, const char *name, struct sql_error *err);
/* Its two steps. The second returns ST_NOT_FOUND if another session was quicker. */
bool database_check_no_subscriptions(struct sql_txn *txn, const char *name, uint32_t oid, bool only_with_slot,
                                     struct sql_error *err);
enum status database_remove(struct data_session *s, const char *name, uint32_t oid, struct error *err);
/* Deletes, in the background, the keys of the storage ids that committed transactions have retired. */
void database_collect_garbage(struct sql_database *database);
/* Starts the sweep that collects, in all databases, what the nodes that dropped it have left. On one shard of each node. */
void database_sweep_garbage(struct data *data);

/* ---- a session's view ---- */

struct catalog_change {
    uint32_t oid;
    const struct relation *object; /* NULL: dropped */
    struct buf stored;             /* as it was written */
};

struct catalog_session {
    struct schema_view *base; /* the committed view that names.view was made from */
    uint64_t version;         /* of `base` */
    hlc_t read_at;            /* of `base` */
    struct schema_view *past; /* not NULL: it takes the place of the shard's view, and nothing is guarded */
    bool detached;            /* it only reads, and gets `past` from a replica that may have no leader */
    bool runs_queries;   /* the transaction's statements come from session/execute.c, which ends their read guards */
    bool only_locks;     /* what is being guarded now will not be written: see catalog_guard_for_locks */
    struct buf changes;  /* of struct catalog_change: the transaction's DDL, in order */
    struct buf guarded;  /* of uint32_t: the objects that the transaction has guarded */
    struct buf retired;  /* of view pointers: replaced during this statement, which may still point into them */
    struct buf replaced; /* of object pointers: likewise */
    struct schema_view *pinned;       /* not NULL: it is names.view, whatever `base` becomes */
    struct snapshot_schema *snapshot; /* or NULL */
    struct relation_locks *locks;     /* or NULL */
};

struct catalog_mark {
    size_t changes, guarded, access_changes;
};

/* Takes the shard's newest view, and reads a newer one if the shard has heard that there is one. */
bool catalog_begin_statement(struct sql_txn *txn, struct sql_error *err);
void catalog_adopt_view(struct sql_txn *txn); /* the shard's newest, whatever that has heard */
void catalog_end_statement(struct sql_txn *txn);
/* Makes the view hold every change committed so far: one round trip, if there was none. */
bool catalog_refresh(struct sql_txn *txn, struct sql_error *err);
/* Until the transaction ends, which must only read, it sees the objects as they were at a time. */
bool catalog_enter_past(struct sql_txn *txn, hlc_t time, struct sql_error *err);
/* The transaction relies on this object: its reads and its commit fail if the object has changed. */
void catalog_guard(struct sql_txn *txn, const struct relation *object);
/* The running statement only reads it, so it has to be unchanged only up to that statement's snapshot. */
void catalog_guard_read(struct sql_txn *txn, const struct relation *object);
/* While this is on, catalog_guard and placement_guard let pass the changes that leave a table's rows as they are. */
void catalog_guard_for_locks(struct sql_txn *txn, bool is_on);
/* Names mean what they do in this view, until the statement ends. NULL returns to the newest view. */
void catalog_pin(struct sql_txn *txn, struct schema_view *view);

struct catalog_mark catalog_mark(const struct sql_txn *txn);
void catalog_roll_back(struct sql_txn *txn, struct catalog_mark mark);
bool catalog_prepare_commit(struct sql_txn *txn, struct sql_error *err);
void catalog_end_transaction(struct sql_txn *txn);
void catalog_session_deinit(struct sql_txn *txn);

/* ---- changing objects ---- */

bool catalog_new_oid(struct sql_txn *txn, uint32_t *out, struct sql_error *err);
/* Gives a copy of a table, and its indexes, new storage ids: once it is stored, the table is empty. */
bool catalog_renew_storage(struct sql_txn *txn, struct relation *table, struct sql_error *err);
/* Locks an object's definition: DATA_KEY_SHARE or DATA_SHARE to depend on it, DATA_EXCLUSIVE to change it, which also
 * waits for the writers of a table, and holds up new ones. locks/object_locks.c has these five. */
bool catalog_lock(struct sql_txn *txn, const struct relation *object, enum data_lock lock, struct sql_error *err);
/* The relation's lock for a change that concerns no writer. */
bool catalog_lock_to_maintain(struct sql_txn *txn, const struct relation *table, struct sql_error *err);
/* Holds up other writers of a table until the transaction ends. flags: DATA_NOWAIT. */
bool catalog_lock_rows(struct sql_txn *txn, const struct relation *table, unsigned flags, struct sql_error *err);
/* Locks only the definition's own row. flags: those of data_get. */
bool catalog_lock_definition(struct sql_txn *txn, const struct relation *object, enum data_lock lock, unsigned flags,
                             struct sql_error *err);
bool catalog_is_stored_as(struct sql_txn *txn, const struct relation *object, const struct data_value *stored);
/* Where a table's rows lie in their Cairn table. For a placed table the range may hold other keys too. */
struct data_range catalog_rows_range(struct catalog_key *key, const struct relation *table);
/* Stores a new object, or a changed copy of one that catalog_lock has locked. The caller keeps its own reference, and
 * must not change the object any more. Storage ids that it no longer uses are retired.
 * A move that was under way ends. */
bool catalog_store(struct sql_txn *txn, struct relation *object, struct sql_error *err);
bool catalog_remove(struct sql_txn *txn, const struct relation *object, struct sql_error *err);

/* ---- sequences ---- */

bool sequence_next(struct sql_txn *txn, const struct relation *sequence, int64_t *out, struct sql_error *err);
bool sequence_set(struct sql_txn *txn, const struct relation *sequence, int64_t value, bool called,
                  struct sql_error *err);
struct sequence_position {
    int64_t last_value;
    bool called;     /* last_value was handed out; otherwise it is the next value */
    bool passed_end; /* nextval has failed at the bound, or has cycled */
};
bool sequence_position(struct sql_txn *txn, const struct relation *sequence, struct sequence_position *out,
                       struct sql_error *err);
/* For a sequence that gets a new counter: waits for those who have drawn from it, and nextval and setval in other sessions then wait. */
bool sequence_pause(struct sql_txn *txn, const struct relation *sequence, struct sql_error *err);
/* For a sequence that is about to be dropped: undo will read its counter's key as of now. */
void sequence_settle(struct sql_txn *txn, const struct relation *sequence);
/* What sequence_next last gave this session: for one sequence, or for any if it is NULL. */
bool sequence_has_just_given(struct sql_txn *txn, int64_t value); /* it is the session's lastval() */
bool sequence_current(struct sql_txn *txn, const struct relation *sequence, int64_t *out, struct sql_error *err);
void sequence_end_statement(struct sql_txn *txn);    /* may block: gives back values that were not used */
void sequence_repeat_statement(struct sql_txn *txn); /* its attempt was undone: the next may reuse values */
void sequence_forget(struct sql_txn *txn);

#endif
