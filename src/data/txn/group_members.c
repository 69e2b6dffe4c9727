/* group_members.c - which transactions can share a commit, and how they are merged into one.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mutation.h"
#include "data/changes/journal_internal.h"
#include "data/shares.h"
#include "data/txn/fences.h"
#include "data/txn/group_internal.h"
#include "model/catalog/catalog.h"

enum { MEMBER_WEIGHT_MAX = 32 << 10, KEY_WEIGHT = 128, RANGE_WEIGHT = 512 };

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
    /* What member_merge carries over. */
    FIELD(writes), FIELD(checks.ranges), FIELD(checks.guards), FIELD(deferred), FIELD(journal), FIELD(priority), FIELD(written),
    FIELD(locks.need_confirming), FIELD(locks.unconfirmed), FIELD(beat), FIELD(commit.feeds_changes),
    /* What stays with the member, or is made anew by the group's commit. */
    FIELD(data), FIELD(options), FIELD(optimistic), FIELD(owner), FIELD(attempt), FIELD(began_ns), FIELD(tables), FIELD(process_id),
    FIELD(sequence), FIELD(key), FIELD(key_writes), FIELD(appends), FIELD(commit.unresolved), FIELD(failure),
    FIELD(locks.values), FIELD(locks.patch_bases), FIELD(locks.watch), FIELD(locks.grants), FIELD(locks.promised),
    /* What has served its statements. */
    FIELD(reads), FIELD(views), FIELD(locks.savepoint), FIELD(checks.validates_reads), FIELD(checks.read_guards),
    FIELD(checks.accepts_until), FIELD(checks.guards_advanced), FIELD(checks.read_sequence),
};
/* clang-format on */

/* Whether its commit consists of keys, ranges, guards and deferred writes alone. */
static bool is_plain(const struct txn *t)
{
    static const uint8_t unset[sizeof *t];
    uint8_t rest[sizeof *t];
    memcpy(rest, t, sizeof rest); /* txn_begin has zeroed its padding */
    for (size_t i = 0; i < ARRAY_COUNT(shareable_fields); i++)
        memset(rest + shareable_fields[i].offset, 0, shareable_fields[i].size);
    return memcmp(rest, unset, sizeof rest) == 0 && (t->writes == NULL || write_set_spilled_bytes(t->writes) == 0);
}

/* A group may wait for what only another member needs. That must not use up this one's time. */
static bool has_time(const struct data_session *s)
{
    uint64_t needed_ns = 2 * (GROUP_TURN_MAX_NS + GROUP_PATIENCE_NS);
    return !s->patient && (s->lock_timeout_ns == 0 || s->lock_timeout_ns >= GROUP_PATIENCE_NS) &&
           (s->deadline_ns == 0 || s->deadline_ns >= env_now_ns(s->data->env) + needed_ns);
}

struct need *member_need(const struct member *m, uint64_t partition_id)
{
    for (size_t i = need_count(m); i-- != 0;)
        if (need_at(m, i)->partition_id == partition_id) return need_at(m, i);
    return NULL;
}

/* NULL if this node has no map of the table. */
static struct need *note_need(struct member *m, const struct table_ref *table, struct bytes key)
{
    struct gate *gate = m->session->data->gate;
    struct point at = table_point(table, key);
    const struct gate_partition *p = gate_partition_of(gate, table->id, &at);
    if (p == NULL) return NULL;
    if (member_need(m, p->partition_id) == NULL) {
        struct need need = {p->partition_id, table_address(table, &at), gate_region(gate, p->leader_node)};
        buf_put(&m->needs, &need, sizeof need);
    }
    return member_need(m, p->partition_id);
}

static void note_deferred_key(void *member, const struct table_ref *table, struct bytes key)
{
    struct need *need = note_need(member, table, key);
    if (need != NULL) need->is_deferred = true;
}

/* Watchers of a key-value table with history see the timestamps of its writes. One that is not the only table may not decide. */
static bool may_share_writes(const struct txn *t, const struct table_ref *table)
{
    if (table->internal) return !table->global;
    const struct catalog_table *known = gate_table(t->data->gate, table->id);
    return known != NULL && known->is.retention_ms == 0 && BUF_COUNT(t->tables, struct table_ref) == 1 &&
           deferred_weight(t) == 0;
}

/* A lent lock can't be made stronger. */
static bool weigh_key(void *ctx, const struct table_ref *table, struct bytes key, const struct key_state *state)
{
    struct member *m = ctx;
    struct need *need = note_need(m, table, key);
    m->weight += KEY_WEIGHT + key.n + state->write.value.n;
    if (need == NULL || m->weight > MEMBER_WEIGHT_MAX) return false;
    need->has_lock = need->has_lock || state->checks.locked_at != 0;
    m->is_optimistic = m->is_optimistic || (state->checks.has_version && state->checks.lock == LOCK_NONE);
    if (state->write.kind == 0) return true;
    need->has_rows = true;
    enum lock_mode needed = txn_item_lock(state->write.must_be_absent ? ITEM_INSERT : state->write.kind);
    return may_share_writes(m->session->txn, table) &&
           (state->checks.lock == LOCK_NONE || state->checks.lock >= needed);
}

static size_t range_count(const struct txn *t) { return BUF_COUNT(t->checks.ranges, struct range_check); }
static const struct range_check *range_at(const struct txn *t, size_t i)
{
    return &BUF_ITEMS(t->checks.ranges, struct range_check)[i];
}

/* A range must lie in one partition. */
static bool weigh_ranges(struct member *m)
{
    struct txn *t = m->session->txn;
    for (size_t i = 0; i < range_count(t); i++) {
        const struct range_check *range = range_at(t, i);
        struct table_ref table;
        m->is_optimistic = true;
        m->weight += RANGE_WEIGHT + range->lo.n + range->hi.n;
        if (range->kind != ITEM_RANGE || m->weight > MEMBER_WEIGHT_MAX ||
            txn_table(t, range->table, &table, NULL) != ST_OK)
            return false;
        const struct need *need = note_need(m, &table, buf_view(&range->lo));
        if (need == NULL) return false;
        struct point end = table_partition(t->data, &table, &need->address.at).hi;
        if (end.slot == SLOT_ORDERED && (range->hi.n == 0 || bytes_compare(buf_view(&range->hi), point_unit(&end)) > 0))
            return false;
    }
    return true;
}

/* Most commits are of a small database, and are told apart here without a look at their keys. */
static bool may_write_several_partitions(const struct txn *t)
{
    struct gate_map map;
    if (BUF_COUNT(t->tables, struct table_ref) != 1) return true;
    gate_map(t->data->gate, BUF_ITEMS(t->tables, struct table_ref)[0].id, &map);
    return map.partition_count > 1;
}

static bool writes_several_partitions(const struct member *m)
{
    size_t written = 0;
    for (size_t i = 0; i < need_count(m); i++) written += need_at(m, i)->has_rows;
    return written > 1;
}

bool member_may_join(struct member *m)
{
    struct data_session *s = m->session;
    struct txn *t = s->txn;
    struct error ignored; /* its own commit reports it */
    buf_clear(&m->needs);
    m->weight = deferred_weight(t);
    bool defers = m->weight != 0;
    /* Before that feature, a record with many keys blocks the keys between them too. */
    if (!defers && !(may_write_several_partitions(t) && gate_has_feature(s->data->gate, FEATURE_SHARED_COMMITS)))
        return false;
    /* What such a transaction has read is complete only once its deferred writes have been made. */
    if (defers && (t->options.isolation == TXN_SERIALIZABLE || t->views != NULL)) return false;
    return m->weight <= MEMBER_WEIGHT_MAX && is_plain(t) && journal_may_be_shared(t, &m->lsns) && has_time(s) &&
           all_keys(t, weigh_key, m) && (defers || writes_several_partitions(m)) && weigh_ranges(m) &&
           deferred_each_key(t, note_deferred_key, m) && need_count(m) != 0 && session_check(s, &ignored) == ST_OK &&
           session_check_role(s, TABLE_WRITE, &ignored) == ST_OK &&
           share_check_own_storage(s->data, m->weight, &ignored) == ST_OK;
}

struct sought {
    uint32_t table;
    struct bytes key;
};

static struct bytes shown_of(struct bytes key) { return bytes_of(key.p, MIN(key.n, TXN_KEY_SHOWN)); }

static bool is_other_key(void *ctx, const struct table_ref *table, struct bytes key, const struct key_state *state)
{
    const struct sought *sought = ctx;
    return state->write.kind == 0 || table->id != sought->table || !bytes_equal(shown_of(key), shown_of(sought->key));
}

bool member_writes(const struct member *m, uint32_t table, struct bytes key)
{
    return !all_keys(m->session->txn, is_other_key, &(struct sought){table, key});
}

/* ---- merging ---- */

static bool has_checks(const struct key_checks *c)
{
    return c->has_version || c->must_exist || c->unchanged_since != 0 || c->lock != LOCK_NONE;
}

/* Whether all that `a` asks of a key is that it exists, which holds before and after `b`. Children of a row ask that of it. */
static bool only_needs_it_kept(const struct key_state *a, const struct key_state *b)
{
    bool is_kept = b->write.kind == 0 || (b->write.kind == ITEM_PUT && !b->write.must_be_absent);
    return a->write.kind == 0 && !a->checks.has_version && a->checks.unchanged_since == 0 &&
           a->checks.lock <= LOCK_KEY_SHARE && is_kept;
}

static bool key_fits(void *merged, const struct table_ref *table, struct bytes key, const struct key_state *state)
{
    struct key_state known;
    const struct key_checks *a = &state->checks, *b = &known.checks;
    if (write_set_find(((struct txn *)merged)->writes, state->key, &known, NULL) != ST_OK) return false;
    if (MUTATION("group_members_overlap") || (known.write.kind == 0 && !has_checks(b))) return true;
    if (only_needs_it_kept(state, &known) || only_needs_it_kept(&known, state)) return true;
    return known.write.kind == 0 && state->write.kind == 0 && a->has_version == b->has_version &&
           a->version == b->version && a->must_exist == b->must_exist && a->unchanged_since == b->unchanged_since;
}

static bool is_outside_ranges(void *reader, const struct table_ref *table, struct bytes key,
                              const struct key_state *state)
{
    for (size_t i = 0; state->write.kind != 0 && i < range_count(reader); i++)
        if (txn_range_has(range_at(reader, i), table->id, key)) return MUTATION("group_member_writes_into_range");
    return true;
}

bool member_fits(const struct member *m, struct txn *merged)
{
    struct txn *t = m->session->txn;
    return journal_has_room(merged, m->lsns) && all_keys(t, key_fits, merged) &&
           (range_count(merged) == 0 || all_keys(t, is_outside_ranges, merged)) &&
           (range_count(t) == 0 || all_keys(merged, is_outside_ranges, t));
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

bool member_merge(const struct member *m, struct data_session *s, struct arena *arena)
{
    struct data_session *from = m->session;
    const struct txn *t = from->txn;
    for (size_t i = 0; i < BUF_COUNT(t->checks.guards, struct guard); i++) {
        const struct guard *guard = &BUF_ITEMS(t->checks.guards, struct guard)[i];
        data_guard(s, guard->table, buf_view(&guard->key), guard->version, guard->read_at);
    }
    if (!journal_add_member(s, from->txn, m->lsns)) return false;
    s->txn->commit.feeds_changes |= t->commit.feeds_changes;
    for (size_t i = 0; i < range_count(t); i++) {
        const struct range_check *range = range_at(t, i);
        struct data_range keys = {buf_view(&range->lo), buf_view(&range->hi)};
        if (txn_add_range(s->txn, range->table, ITEM_RANGE, keys, range->since, NULL) != ST_OK) return false;
    }
    data_see(s, from->token);
    if (from->deadline_ns != 0 && (s->deadline_ns == 0 || from->deadline_ns < s->deadline_ns))
        s->deadline_ns = from->deadline_ns;
    txn_rely_on_locks(s, from);
    fences_copy(s->txn, t);
    s->txn->written.adds_data |= t->written.adds_data;
    s->txn->written.note_bytes += t->written.note_bytes;
    s->txn->priority = MIN(s->txn->priority, t->priority);
    return all_keys(from->txn, merge_key, &(struct merging){s->txn, from, arena}) && deferred_copy(s, t) == ST_OK;
}
