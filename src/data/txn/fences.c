/* fences.c - see fences.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A fence is a small commit. It writes its time into a list, and counts as a change of guarded keys in every partition of the Cairn
 * table that has the rows. A holder sends the time of its lock as a guard, with each PREPARE and COMMIT in that Cairn table. So it is
 * refused there once a fence has followed its lock, and only then does it read the list to learn whether that fence concerns it.
 *
 * Why no holder commits after the fence has returned:
 *
 *   - Its decider is in that Cairn table. Then its COMMIT precedes the fence in the decider's log, or is refused.
 *   - Its decider is elsewhere. Then it prepares a check of the anchor (commit.c). That PREPARE is refused, or leaves an intent on the
 *     anchor, and the fence waits until the outcome is known there (guarded.c). Or the check is promised: the fence is then stamped
 *     above the holder's commit, and its session reads above the fence (replica/txn/promises.c).
 *
 * A transaction without writes sends no commit that could be refused. It reads the list if its shard has any sign that it may have been
 * passed. Nothing that is stored depends on that. */
#include "data/txn/fences.h"

#include "base/cluster_version.h"
#include "base/mutation.h"
#include "data/cancel.h"
#include "data/data_internal.h"
#include "data/txn/promises.h"
#include "data/txn/snapshot.h"
#include "mesh/mesh_silence.h"

#define PAUSE_NS (300 * NS_PER_MS) /* far less than it takes to pass a shard */

enum { ENTRIES_MAX = 1024, UNKNOWN_OUTCOMES_MAX = 3 };

struct short_key short_key_of(uint32_t table, struct bytes key)
{
    struct short_key out = {table, (uint8_t)key.n};
    ASSERT(key.n <= sizeof out.bytes);
    memcpy(out.bytes, key.p, key.n);
    return out;
}

static struct bytes key_bytes(const struct short_key *key) { return bytes_of(key->bytes, key->size); }

/* ---- the list ----
 *
 * Its value is a series of entries, the one that was fenced longest ago first:
 *
 *   oid u32 | writers_at u64 | lockers_at u64
 *
 * These are the times of the last fence that has ended ROW EXCLUSIVE, and of the last that has ended ROW SHARE too. A commit does not
 * know its own time, so it stores UINT64_MAX, and no time counts as later than the key's version. The oid 0 stands for all tables, and
 * has the latest times of the entries that were dropped for lack of room. */

struct fence {
    uint32_t oid;
    hlc_t writers_at, lockers_at;
};

static size_t fence_count(const struct fences *fences) { return BUF_COUNT(fences->entries, struct fence); }
static struct fence *fence_at(const struct fences *fences, size_t i)
{
    return &BUF_ITEMS(fences->entries, struct fence)[i];
}

static enum status decode(struct bytes value, uint64_t version, struct fences *out, struct error *err)
{
    struct reader in = reader_of(value);
    while (!in.failed && reader_left(&in) != 0) {
        uint32_t oid = reader_u32(&in);
        hlc_t writers_at = reader_u64(&in), lockers_at = reader_u64(&in);
        buf_put(&out->entries, &(struct fence){oid, MIN(writers_at, version), MIN(lockers_at, version)},
                sizeof(struct fence));
    }
    return in.failed ? error_set(err, ST_CORRUPT, "the list of fenced tables is cut short") : ST_OK;
}

static void put_fence(struct fence fence, struct buf *out)
{
    buf_put_u32(out, fence.oid);
    buf_put_u64(out, fence.writers_at);
    buf_put_u64(out, fence.lockers_at);
}

hlc_t fences_last(const struct fences *fences, uint32_t oid, enum lock_mode mode)
{
    hlc_t last = 0;
    ASSERT(mode == TABLE_ROW_SHARE || mode == TABLE_ROW_EXCLUSIVE);
    for (size_t i = 0; i < fence_count(fences); i++) {
        const struct fence *fence = fence_at(fences, i);
        if (fence->oid == oid || fence->oid == 0)
            last = MAX(last, mode == TABLE_ROW_SHARE ? fence->lockers_at : fence->writers_at);
    }
    return last;
}

static void encode_with(const struct fences *before, struct fence added, struct buf *out)
{
    struct fence dropped = {0};
    size_t others = 0;
    for (size_t i = 0; i < fence_count(before); i++)
        others += fence_at(before, i)->oid != 0 && fence_at(before, i)->oid != added.oid;
    for (size_t i = 0; i < fence_count(before); i++) {
        const struct fence *fence = fence_at(before, i);
        if (fence->oid == added.oid) {
            added.lockers_at = MAX(added.lockers_at, fence->lockers_at);
        } else if (fence->oid == 0 || others-- >= ENTRIES_MAX) {
            dropped.writers_at = MAX(dropped.writers_at, fence->writers_at);
            dropped.lockers_at = MAX(dropped.lockers_at, fence->lockers_at);
        } else {
            put_fence(*fence, out);
        }
    }
    put_fence(added, out);
    if (dropped.writers_at != 0 && !MUTATION("dropped_fence_forgotten")) put_fence(dropped, out);
}

enum status data_read_fences(struct data_session *s, const struct short_key *list, hlc_t above, struct fences *out,
                             struct error *err)
{
    struct table_ref table;
    struct buf results = {0};
    struct fetched key = {.key = key_bytes(list)};
    struct fetch fetch = {
        .table = &table, .keys = &key, .count = 1, .unguarded = true, .above = MAX(above, 1), .results = &results};
    *out = (struct fences){0};
    enum status st = txn_table(s->txn, list->table, &table, err);
    if (st == ST_OK) st = fetch_run(s, &fetch, err);
    if (st == ST_OK && key.value.found) st = decode(key.value.value, key.value.version, out, err);
    out->read_at = MAX(key.read_at, above);
    results_clear(&results);
    return st;
}

/* ---- holders ---- */

static size_t lock_count(const struct txn *t) { return BUF_COUNT(t->locks.unconfirmed, struct unconfirmed_lock); }
static struct unconfirmed_lock *lock_at(const struct txn *t, size_t i)
{
    return &BUF_ITEMS(t->locks.unconfirmed, struct unconfirmed_lock)[i];
}

void txn_heed_fences(struct data_session *s, const struct fence_target *target, enum lock_mode mode, hlc_t since,
                     uint64_t savepoint)
{
    ASSERT(mode == TABLE_ROW_SHARE || mode == TABLE_ROW_EXCLUSIVE);
    struct unconfirmed_lock lock = {
        *target, mode, MAX(since, 1), savepoint, env_now_ns(s->data->env), heartbeat_running_ns(s->data)};
    buf_put(&s->txn->locks.unconfirmed, &lock, sizeof lock);
    heartbeat_start(s->txn); /* which measures the shard's pauses */
}

void fences_forget_since(struct txn *t, uint64_t savepoint)
{
    size_t kept = 0;
    for (size_t i = 0; i < lock_count(t); i++)
        if (lock_at(t, i)->savepoint < savepoint) *lock_at(t, kept++) = *lock_at(t, i);
    t->locks.unconfirmed.n = kept * sizeof(struct unconfirmed_lock);
}

void fences_copy(struct txn *to, const struct txn *from)
{
    if (!MUTATION("group_ignores_fences")) buf_put_bytes(&to->locks.unconfirmed, buf_view(&from->locks.unconfirmed));
}

hlc_t fences_guard(const struct txn *t, uint32_t table, hlc_t guard)
{
    for (size_t i = 0; i < lock_count(t); i++)
        if (lock_at(t, i)->target.anchor.table == table && (guard == 0 || lock_at(t, i)->since < guard))
            guard = lock_at(t, i)->since;
    return guard;
}

/* Checks all the locks that share this one's list, and moves them on to the time of the read. */
static enum status check_list_of(struct data_session *s, const struct unconfirmed_lock *first, hlc_t above,
                                 struct error *err)
{
    struct fences fences;
    enum status st = data_read_fences(s, &first->target.list, above, &fences, err);
    for (size_t i = 0; st == ST_OK && i < lock_count(s->txn); i++) {
        struct unconfirmed_lock *lock = lock_at(s->txn, i);
        if (lock->target.list.table != first->target.list.table) continue;
        hlc_t fenced_at = fences_last(&fences, lock->target.oid, lock->mode);
        if (fenced_at <= lock->since) {
            lock->since = MAX(lock->since, fences.read_at);
            continue;
        }
        data_note_guarded(s->data, lock->target.anchor.table, fenced_at);
        st = error_set(err, ST_CONFLICT,
                       "the transaction lost the lock of a table, because a node failed or was silent for too long");
    }
    buf_deinit(&fences.entries);
    return st;
}

enum status fences_check(struct data_session *s, uint32_t table, hlc_t changed_at, struct error *err)
{
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && i < lock_count(s->txn); i++) {
        const struct unconfirmed_lock *lock = lock_at(s->txn, i);
        if (lock->target.anchor.table == table && lock->since < changed_at)
            st = check_list_of(s, lock, changed_at, err);
    }
    return st;
}

uint64_t data_reconnected_ns(const struct data *d) { return mesh_any_mended_ns(d->shard->options.mesh); }

/* The deadline of a COMMIT is shorter than this window (commit.c). */
bool data_may_have_orphaned_commits(const struct data *d)
{
    uint64_t restarted_ns = mesh_restarted_ns(d->shard->options.mesh);
    return restarted_ns != 0 && env_now_ns(d->env) < restarted_ns + TXN_COMMIT_WINDOW_MS * NS_PER_MS &&
           !MUTATION("restarted_node_vouches_for_recall");
}

static bool misses_a_node(const struct data *d)
{
    struct gate_map map;
    gate_map(d->gate, TABLE_DEFAULT, &map);
    for (size_t i = 0; i < map.node_count; i++)
        if (!map.nodes[i].self && (!map.nodes[i].up || mesh_is_silent(d->shard->options.mesh, map.nodes[i].node_id)))
            return true;
    return false;
}

void fences_on_heartbeat(struct txn *t)
{
    if (t->written.has_any || lock_count(t) == 0 || !misses_a_node(t->data)) return;
    for (size_t i = 0; i < lock_count(t); i++) lock_at(t, i)->has_missed_node = true;
}

static bool may_have_been_passed(const struct data *d, const struct unconfirmed_lock *lock)
{
    uint64_t open_ns = env_now_ns(d->env) - lock->taken_ns;
    bool has_paused = lock->taken_running_ns + open_ns >= heartbeat_running_ns(d) + PAUSE_NS;
    return has_paused || lock->has_missed_node || mesh_any_broke_ns(d->shard->options.mesh) >= lock->taken_ns ||
           data_guarded_changed(d, lock->target.anchor.table) > lock->since;
}

/* A table can be used while the partition with its lock is down. If its rows seem down too, this node may be the one that is cut off. */
static bool does_without_list(struct data *d, const struct fence_target *target)
{
    return data_table_is_down(d, target->list.table) && !data_table_is_down(d, target->anchor.table);
}

enum status fences_check_if_in_doubt(struct data_session *s, struct error *err)
{
    enum status st = ST_OK;
    uint32_t checked_table = 0;
    for (size_t i = 0; st == ST_OK && i < lock_count(s->txn) && !MUTATION("reader_ignores_fences"); i++) {
        const struct unconfirmed_lock *lock = lock_at(s->txn, i);
        if (lock->target.list.table == checked_table || !may_have_been_passed(s->data, lock) ||
            does_without_list(s->data, &lock->target))
            continue;
        checked_table = lock->target.list.table;
        st = check_list_of(s, lock, 0, err);
    }
    return st;
}

/* ---- fencing ---- */

struct fencing {
    const struct fence_target *target;
    enum lock_mode mode;
    struct fences before;
};

static void visit_partitions(struct data_session *s, const struct short_key *anchor)
{
    struct txn *t = s->txn;
    struct range_check awaited = {.table = anchor->table, .kind = ITEM_GUARDED};
    txn_changes_guarded_ranges(s, anchor->table, NULL, 0);
    t->commit.resolves_first = true;
    if (MUTATION("fence_overtakes_records")) return;
    buf_put_bytes(&awaited.lo, key_bytes(anchor));
    buf_put_bytes(&awaited.hi, key_bytes(anchor));
    buf_put_u8(&awaited.hi, 0);
    buf_put(&t->checks.ranges, &awaited, sizeof awaited);
    t->checks.guards_ranges = true;
}

static enum status write_fence(struct data_session *s, void *ctx, struct error *err)
{
    struct fencing *fencing = ctx;
    const struct short_key *list = &fencing->target->list;
    struct bytes key = key_bytes(list);
    struct data_value stored;
    struct buf value = {0};
    buf_clear(&fencing->before.entries);
    enum status st = data_get(s, list->table, &key, 1, DATA_UPDATE, DATA_LATEST, &stored, err);
    if (st == ST_OK && stored.found) st = decode(stored.value, stored.version, &fencing->before, err);
    if (st != ST_OK) return st;
    struct fence added = {fencing->target->oid, UINT64_MAX,
                          lock_modes_conflict(fencing->mode, TABLE_ROW_SHARE) ? UINT64_MAX : 0};
    encode_with(&fencing->before, added, &value);
    st = data_put(s, list->table, key, buf_view(&value), err);
    buf_deinit(&value);
    visit_partitions(s, &fencing->target->anchor);
    return st;
}

/* The fence ends none of its own transaction's locks, but an earlier one may have. */
static void spare_own_locks(struct txn *t, const struct fencing *fencing, hlc_t fenced_at)
{
    for (size_t i = 0; i < lock_count(t); i++) {
        struct unconfirmed_lock *lock = lock_at(t, i);
        if (lock->target.list.table == fencing->target->list.table &&
            fences_last(&fencing->before, lock->target.oid, lock->mode) <= lock->since)
            lock->since = MAX(lock->since, fenced_at);
    }
}

enum status data_fence(struct data_session *s, const struct fence_target *target, enum lock_mode mode, hlc_t *out_time,
                       struct error *err)
{
    ASSERT(lock_modes_conflict(mode, TABLE_ROW_EXCLUSIVE) && target->oid != 0);
    ASSERT(gate_cluster_version(s->data->gate) >= CLUSTER_VERSION_7);
    struct fencing fencing = {target, mode};
    struct data_session *own = data_session_fork(s);
    data_cancel_with(own, s);
    data_set_frees_space(own, true); /* a full disk must not hold up a DROP */
    data_see(own, s->token);
    enum status st = ST_OUTCOME_UNKNOWN;
    for (unsigned i = 0; st == ST_OUTCOME_UNKNOWN && i < UNKNOWN_OUTCOMES_MAX; i++) /* a second fence does no harm */
        st = txn_run(own, TXN_READ_COMMITTED, write_fence, &fencing, err);
    if (st == ST_OUTCOME_UNKNOWN)
        st = error_set(err, ST_UNAVAILABLE, "a partition of the table did not answer in time");
    if (st == ST_OK) {
        spare_own_locks(s->txn, &fencing, own->committed_at);
        data_see(s, own->token);
        data_share_floor(s, own);
        *out_time = own->committed_at;
    }
    data_session_close(own);
    buf_deinit(&fencing.before.entries);
    return st;
}
