/* group_commit.c - small transactions with deferred writes share one commit.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A row and its event lie in two partitions, so their commit costs four logged ops where the row alone costs one. And transactions
 * that add to one list would take turns for its lock. So those that reach a shard while earlier ones are committing form a *group*.
 * Its first member copies the checks and writes of all into one new transaction, and commits that.
 *
 * Why that is right. No member writes a key that another has written, locked or validates, and deferred writes keep the order of the
 * members. So the result is that of committing them one after another. Members keep their locks, and lend them to the commit, which
 * has them confirmed. If it fails without effect, each member commits alone, so none gets the error of another.
 *
 * The members get one timestamp. Readers of changes would take them for one transaction, so what they follow joins no group. */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/batcher.h"
#include "data/changes/journal.h"
#include "data/data_internal.h"
#include "data/shares.h"
#include "data/txn/fences.h"

#define TURN_NS (50 * NS_PER_MS) /* a commit that takes longer no longer holds up the next */
#define PATIENCE_NS \
    (250 * NS_PER_MS) /* of a group, for a lock; a deadlock through a member's lock would not be found */

enum {
    BUSY_MEMBERS = 3,
    GROUP_WEIGHT_MAX = 256 << 10,
    MEMBER_WEIGHT_MAX = 32 << 10,
    KEY_WEIGHT = 128 /* a weight counts bytes, and so many for each key */
};

/* It lies on the stack of its fiber. */
struct member {
    struct data_session *session;
    struct fiber *fiber;
    struct error *err;
    enum { MEMBER_WAITS, MEMBER_ALONE, MEMBER_DONE } state;
    enum status status; /* if it is done */
    size_t weight;
    struct buf partitions; /* uint64_t: the ids of those that its commit needs; only within may_join */
    uint64_t lane_id;      /* a hash of that set */
};

struct group {
    void **members;
    size_t count;
};

static struct member *member_at(const struct group *g, size_t i) { return g->members[i]; }

/* Calls `each` for the keys of a write set that has not spilled, until it returns false. Returns whether it never did. */
static bool all_keys(struct txn *t,
                     bool (*each)(void *ctx, const struct table_ref *table, struct bytes key,
                                  const struct key_state *state),
                     void *ctx)
{
    struct key_state state;
    struct table_ref table;
    bool all = true;
    if (t->writes == NULL) return true;
    struct write_set_iterator *it = write_set_iterate(t->writes, BYTES_LIT(""), BYTES_LIT(""), false, UINT64_MAX);
    while (all && write_set_next(it, &state, NULL) == ST_OK)
        all = txn_table(t, get_be32(state.key.p), &table, NULL) == ST_OK &&
              each(ctx, &table, bytes_of(state.key.p + TXN_KEY_PREFIX, state.key.n - TXN_KEY_PREFIX), &state);
    write_set_iterator_free(it);
    return all;
}

/* ---- who may join ---- */

/* The fields that a member's transaction may have set. With any other, also one that is added later, it commits alone. */
/* clang-format off */
#define FIELD(name) {offsetof(struct txn, name), sizeof(__typeof__(((struct txn *)NULL)->name))}
static const struct { size_t offset, size; } shareable_fields[] = {
    /* What merge() carries over. */
    FIELD(writes), FIELD(checks.guards), FIELD(deferred), FIELD(journal), FIELD(priority), FIELD(written),
    FIELD(locks.need_confirming), FIELD(locks.unconfirmed), FIELD(beat),
    /* What stays with the member, or is made anew by the group's commit. */
    FIELD(data), FIELD(options), FIELD(optimistic), FIELD(owner), FIELD(attempt), FIELD(began_ns), FIELD(tables),
    FIELD(sequence), FIELD(key), FIELD(key_writes), FIELD(appends), FIELD(commit.unresolved), FIELD(failure),
    FIELD(locks.values), FIELD(locks.patch_bases), FIELD(locks.watch), FIELD(locks.grants),
    /* What has served its statements. */
    FIELD(reads), FIELD(locks.savepoint), FIELD(checks.validates_reads), FIELD(checks.read_guards),
    FIELD(checks.accepts_until), FIELD(checks.guards_advanced), FIELD(checks.read_sequence),
};
/* clang-format on */

/* Whether its commit consists of keys, guards and deferred writes alone. */
static bool is_plain(const struct txn *t)
{
    static const uint8_t unset[sizeof *t];
    uint8_t rest[sizeof *t];
    memcpy(rest, t, sizeof rest); /* txn_begin has zeroed its padding */
    for (size_t i = 0; i < ARRAY_COUNT(shareable_fields); i++)
        memset(rest + shareable_fields[i].offset, 0, shareable_fields[i].size);
    return memcmp(rest, unset, sizeof rest) == 0 && t->options.isolation != TXN_SERIALIZABLE &&
           t->journal.entries == NULL && (t->writes == NULL || write_set_spilled_bytes(t->writes) == 0);
}

/* A group may wait for a lock that only another member needs. That must not use up this one's time. */
static bool has_time(const struct data_session *s)
{
    return (s->lock_timeout_ns == 0 || s->lock_timeout_ns >= PATIENCE_NS) &&
           (s->deadline_ns == 0 || s->deadline_ns >= env_now_ns(s->data->env) + 2 * (TURN_NS + PATIENCE_NS));
}

static void note_partition(void *member, const struct table_ref *table, struct bytes key)
{
    struct member *m = member;
    struct point at = table_point(table, key);
    uint64_t id = table_partition(m->session->data, table, &at).id;
    for (size_t i = 0; i < BUF_COUNT(m->partitions, uint64_t); i++)
        if (BUF_ITEMS(m->partitions, uint64_t)[i] == id) return;
    buf_put(&m->partitions, &id, sizeof id);
    m->lane_id += hash_u64(id);
}

/* A lent lock can't be made stronger. */
static bool weigh_key(void *ctx, const struct table_ref *table, struct bytes key, const struct key_state *state)
{
    struct member *m = ctx;
    note_partition(m, table, key);
    m->weight += KEY_WEIGHT + key.n + state->write.value.n;
    if (state->write.kind == 0) return m->weight <= MEMBER_WEIGHT_MAX;
    enum lock_mode needed = txn_item_lock(state->write.must_be_absent ? ITEM_INSERT : state->write.kind);
    return m->weight <= MEMBER_WEIGHT_MAX && !table->global &&
           (state->checks.lock == LOCK_NONE || state->checks.lock >= needed);
}

static bool may_join(struct member *m)
{
    struct data_session *s = m->session;
    struct error ignored; /* its own commit reports it */
    m->weight = deferred_weight(s->txn);
    bool may = m->weight != 0 && m->weight <= MEMBER_WEIGHT_MAX && is_plain(s->txn) && has_time(s) &&
               all_keys(s->txn, weigh_key, m) && deferred_each_key(s->txn, note_partition, m) &&
               session_check(s, &ignored) == ST_OK && share_check_own_storage(s->data, m->weight, &ignored) == ST_OK;
    buf_deinit(&m->partitions);
    return may;
}

/* ---- merging ---- */

static bool has_checks(const struct key_checks *c)
{
    return c->has_version || c->must_exist || c->unchanged_since != 0 || c->lock != LOCK_NONE;
}

static bool key_fits(void *merged, const struct table_ref *table, struct bytes key, const struct key_state *state)
{
    struct key_state known;
    const struct key_checks *a = &state->checks, *b = &known.checks;
    if (write_set_find(((struct txn *)merged)->writes, state->key, &known, NULL) != ST_OK) return false;
    if (MUTATION("group_members_overlap") || (known.write.kind == 0 && !has_checks(b))) return true;
    return known.write.kind == 0 && state->write.kind == 0 && a->has_version == b->has_version &&
           a->version == b->version && a->must_exist == b->must_exist && a->unchanged_since == b->unchanged_since;
}

struct merging {
    struct txn *into;
    struct data_session *from;
    struct arena *arena;
};

static bool merge_key(void *ctx, const struct table_ref *table, struct bytes key, const struct key_state *state)
{
    const struct merging *m = ctx;
    struct key_checks checks = state->checks;
    checks.locked_at = 0; /* the member has the lock */
    if (has_checks(&checks) && txn_add_checks(m->into, table, key, &checks, NULL) != ST_OK) return false;
    if (state->write.kind == 0) return true;
    if (state->checks.locked_at != 0) {
        struct txn_held held = {checks.lock, state->checks.locked_at, m->from->txn->owner};
        bytes_map_add(&m->into->commit.lent_for_writes,
                      bytes_of(arena_copy(m->arena, state->key.p, state->key.n), state->key.n),
                      arena_copy(m->arena, &held, sizeof held));
    }
    return txn_add_write(m->into, table, key, &state->write, NULL) == ST_OK;
}

static bool merge(struct data_session *s, struct data_session *from, struct arena *arena)
{
    const struct txn *t = from->txn;
    for (size_t i = 0; i < BUF_COUNT(t->checks.guards, struct guard); i++) {
        const struct guard *guard = &BUF_ITEMS(t->checks.guards, struct guard)[i];
        data_guard(s, guard->table, buf_view(&guard->key), guard->version, guard->read_at);
    }
    for (size_t i = 0; i < BUF_COUNT(t->journal.scopes, struct journal_scope); i++)
        if (journal_is_kept(s, BUF_ITEMS(t->journal.scopes, struct journal_scope)[i].table)) return false;
    data_see(s, from->token);
    txn_rely_on_locks(s, from);
    fences_copy(s->txn, t);
    s->txn->written.adds_data |= t->written.adds_data;
    s->txn->written.note_bytes += t->written.note_bytes;
    s->txn->priority = MIN(s->txn->priority, t->priority);
    return all_keys(from->txn, merge_key, &(struct merging){s->txn, from, arena}) && deferred_copy(s, t) == ST_OK;
}

/* Takes the members that do not fit out of the group. */
static bool merge_all(struct data_session *s, struct group *g, struct arena *arena)
{
    size_t kept = 0;
    bool ok = true;
    for (size_t i = 0; i < g->count; i++) {
        struct member *m = member_at(g, i);
        if (i == 0 || (ok && all_keys(m->session->txn, key_fits, s->txn))) {
            g->members[kept++] = m;
            ok = merge(s, m->session, arena);
        } else {
            m->state = MEMBER_ALONE;
            fiber_wake(m->fiber);
        }
    }
    g->count = kept;
    return ok;
}

/* ---- committing ---- */

static void commit_merged(struct data *d, struct group *g)
{
    struct data_session *s = data_session_open(d, PRINCIPAL_NODE);
    struct arena arena = {0};
    struct error err = {0};
    data_set_lock_timeout(s, PATIENCE_NS);
    txn_begin(s, (struct txn_options){0});
    txn_will_write(s->txn);
    s->txn->commit.is_group = true;
    s->txn->commit.lent_for_writes.seed = s->txn->owner;
    enum status st = merge_all(s, g, &arena) ? txn_commit(s, &err) : ST_CONFLICT;
    bool is_settled = st == ST_OK || (st == ST_OUTCOME_UNKNOWN && !MUTATION("group_repeats_unknown_commit"));
    if (st == ST_OK) d->shard->stats.commits_grouped += g->count;
    for (size_t i = 0; i < g->count; i++) {
        struct member *m = member_at(g, i);
        ASSERT(m->state == MEMBER_WAITS);
        m->state = is_settled ? MEMBER_DONE : MEMBER_ALONE;
        m->status = st;
        if (st == ST_OUTCOME_UNKNOWN) error_set(m->err, st, "%s", err.text);
        data_see(m->session, s->token);
        m->session->committed_at = s->committed_at;
        m->session->commit_copies = s->commit_copies;
        if (i != 0) fiber_wake(m->fiber);
    }
    data_session_close(s);
    arena_deinit(&arena);
}

/* On the fiber of the first member. */
static void commit_members(struct data *d, void **members, size_t count, bool is_overdue)
{
    struct member *first = members[0];
    if (count > 1) {
        commit_merged(d, &(struct group){members, count});
    } else {
        first->status = commit_alone(first->session, first->err);
        first->state = MEMBER_DONE;
    }
}

static uint64_t turn_ns(struct data *d, const void *first_waiting) { return TURN_NS; }

enum status commit_in_group(struct data_session *s, struct error *err)
{
    static const struct batch_rules rules = {commit_members, turn_ns, .overlap_below = BUSY_MEMBERS};
    struct member m = {s, fiber_current(), err};
    if (s->txn->commit.is_group || !may_join(&m)) return commit_alone(s, err);
    struct batch *begun = batch_join(s->data, (struct batch_lane){&rules, {m.lane_id}}, &m, m.weight, GROUP_WEIGHT_MAX);
    if (begun != NULL) batch_run(begun);
    while (m.state == MEMBER_WAITS) fiber_suspend();
    return m.state == MEMBER_DONE ? m.status : commit_alone(s, err);
}
