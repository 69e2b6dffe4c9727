/* reader_waits.c - see reader_waits.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A locker closes a relation by locking two keys at the place of the relation's lock: the relation's *own key* exclusively, and in SHARE
 * mode the *common key* of all relations of that place. DDL locks neither. Both end with the transaction, or with its savepoint.
 *
 * A reader looks at both in one request. If the common key is free, its shard remembers that the whole place is open. Otherwise, if the own key
 * is free, the shard remembers that of the relation. Otherwise the reader waits for that key, as for any lock, and nothing is remembered.
 *
 * Before LOCK answers, it has all shards forget what they remember. So a look that came before the keys were locked is forgotten, or
 * its answer was still on its way; the count of announcements shows that, and the answer is then not remembered. A shard that has
 * connected to a node anew may have missed an announcement, and forgets by itself. */
#include "sql/catalog/locks/reader_waits.h"

#include "base/mutation.h"
#include "data/txn/snapshot.h"
#include "data/txn/writers.h"
#include "router/gate/gate.h"
#include "sql/catalog/locks/locks_internal.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/schema_lease.h"

enum { WHOLE_PLACE = 0 }; /* as an oid: that of the common key */

static struct table_lock readers_key(uint32_t place, uint32_t oid)
{
    return lock_on(place, oid, KEY_OF_READERS, LOCK_NONE);
}

static enum status lock_key(struct sql_txn *txn, struct table_lock at, enum data_lock lock, unsigned flags)
{
    struct bytes key = bytes_of(at.key, sizeof at.key);
    struct data_value ignored;
    return data_get(txn->data, at.table, &key, 1, lock, flags | DATA_LATEST | DATA_KEYS_ONLY, &ignored,
                    &txn->data_error);
}

bool cluster_lets_readers_wait(const struct sql_txn *txn)
{
    return gate_cluster_version(data_gate(data_of(txn->data))) >= FEATURE_READERS_WAIT;
}

/* The committed definition, which says where its keys are; NULL if it has none. Of a parent by region, only the partitions are closed. */
static const struct relation *closable(const struct sql_txn *txn, const struct relation *relation)
{
    if (!relation_has_lock(txn, relation) || relation->kind == OBJECT_SEQUENCE || table_is_by_region(relation) ||
        txn->historic || !cluster_lets_readers_wait(txn))
        return NULL;
    return newest_definition(txn, relation->oid);
}

/* ---- the locker ---- */

bool relation_close_to_readers(struct sql_txn *txn, const struct relation *relation, struct sql_error *err)
{
    const struct held_lock *held = held_find(txn, relation->oid);
    if (closable(txn, relation) == NULL || held == NULL) return true;
    ASSERT(held->mode == TABLE_ACCESS_EXCLUSIVE);
    uint32_t place = held->place;
    enum status st = lock_key(txn, readers_key(place, WHOLE_PLACE), DATA_SHARE, 0);
    if (st == ST_OK) st = lock_key(txn, readers_key(place, relation->oid), DATA_EXCLUSIVE, 0);
    return sql_txn_ok(txn, st, err);
}

void relations_announce_closed(struct sql_txn *txn)
{
    if (cluster_lets_readers_wait(txn) && !MUTATION("closed_table_unannounced")) recall_open_relations(txn);
}

/* ---- readers ---- */

void open_relations_forget(struct open_relations *open)
{
    map_deinit(&open->known);
    open->known = (struct map){0};
    open->forgettings++;
}

static struct open_relations *open_relations_of(struct sql_txn *txn)
{
    struct open_relations *open = &shard_locks_of(txn->database)->open_relations;
    uint64_t reconnected_ns = data_reconnected_ns(data_of(txn->data));
    if (open->reconnected_ns != reconnected_ns && !MUTATION("open_table_outlives_cut")) open_relations_forget(open);
    open->reconnected_ns = reconnected_ns;
    return open;
}

static uint64_t known_id(uint32_t place, uint32_t oid) { return (uint64_t)place << 32 | oid; }

static bool is_known_open(struct sql_txn *txn, uint32_t place, uint32_t oid)
{
    return map_get(&open_relations_of(txn)->known, known_id(place, oid)) != NULL;
}

static bool look_up(struct sql_txn *txn, uint32_t place, uint32_t oid, bool *out_is_open, struct sql_error *err)
{
    struct table_lock common = readers_key(place, WHOLE_PLACE), own = readers_key(place, oid);
    struct bytes keys[] = {bytes_of(common.key, sizeof common.key), bytes_of(own.key, sizeof own.key)};
    struct data_value seen[ARRAY_COUNT(keys)] = {0};
    uint64_t forgettings = open_relations_of(txn)->forgettings;
    enum status st = data_get(txn->side, place, keys, ARRAY_COUNT(keys), DATA_UPDATE,
                              DATA_LATEST | DATA_KEYS_ONLY | DATA_SKIP_LOCKED | DATA_LOCK_NOT_KEPT, seen,
                              &txn->data_error);
    if (!sql_txn_ok(txn, st, err)) return false;
    *out_is_open = !seen[1].skipped;
    struct open_relations *open = open_relations_of(txn);
    if (*out_is_open && open->forgettings == forgettings)
        map_set(&open->known, known_id(place, seen[0].skipped ? oid : WHOLE_PLACE), open);
    return true;
}

static bool wait_until_open(struct sql_txn *txn, const struct relation *relation, uint32_t place, unsigned flags,
                            struct sql_error *err)
{
    struct shown_lock wanted = {relation->oid, TABLE_ACCESS_SHARE};
    bool waits = (flags & RELATION_NOWAIT) == 0, gives_way = waits && would_give_way(txn, wanted.mode);
    locks_of(txn)->wanted = wanted;
    enum status st = lock_key(txn, readers_key(place, relation->oid), DATA_KEY_SHARE,
                              DATA_LOCK_NOT_KEPT | (waits && !gives_way ? 0 : DATA_NOWAIT));
    locks_of(txn)->wanted.oid = 0;
    if (st == ST_LOCKED && gives_way) st = give_way(txn, wanted);
    return lock_was_taken(txn, relation, waits, st, err) && follow_definitions(txn, err) &&
           check_current(txn, relation, flags, err);
}

static bool reads_may_wait(const struct sql_txn *txn)
{
    return !txn->catalog.detached && txn->settings->level.kind == LEVEL_STRONG;
}

/* Nobody else can have closed a relation that the transaction has locked itself. A table stays readable while the partition with its
 * keys is down, when the locker can't commit either. */
bool relation_admit_reader(struct sql_txn *txn, const struct relation *relation, unsigned flags, struct sql_error *err)
{
    if (relation_reads_lock(txn)) return relation_lock(txn, relation, TABLE_ACCESS_SHARE, flags, err);
    const struct relation *newest = reads_may_wait(txn) ? closable(txn, relation) : NULL;
    uint32_t place;
    if (newest == NULL || relation_is_locked(txn, relation)) return true;
    bool is_cut_off = !table_has_home(newest) && database_is_cut_off(txn->database), is_open;
    object_ref(newest);
    bool ok = find_place(txn, newest, &place, err);
    object_unref(newest);
    if (!ok || is_known_open(txn, place, WHOLE_PLACE) || is_known_open(txn, place, relation->oid) || is_cut_off ||
        data_table_is_down(data_of(txn->data), place))
        return ok;
    return look_up(txn, place, relation->oid, &is_open, err) &&
           (is_open || wait_until_open(txn, relation, place, flags, err));
}

bool relations_admit_all_readers(struct sql_txn *txn)
{
    bool has_homes = txn->database->kept;
    return !relation_reads_lock(txn) && (!reads_may_wait(txn) || !cluster_lets_readers_wait(txn) ||
                                         (!has_homes && is_known_open(txn, txn->database->table, WHOLE_PLACE)));
}
