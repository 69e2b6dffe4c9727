/* txn.c - a transaction from its beginning to its end: buffered writes, savepoints and guards.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/changes/changes.h"
#include "data/data_internal.h"
#include "data/txn/compatible.h"
#include "data/txn/deadlock.h"
#include "data/txn/fences.h"
#include "data/txn/group_commit.h"
#include "data/txn/late_options.h"
#include "data/txn/new_keys.h"
#include "data/txn/patch_bases.h"
#include "data/txn/pin_floor.h"
#include "data/txn/read_guards.h"
#include "data/txn/reclaim.h"
#include "data/txn/release.h"
#include "data/txn/retry.h"
#include "data/txn/rounds.h"
#include "data/txn/table_locks.h"
#include "data/txn/writers.h"
#include "env/fiber_share.h"
#include "model/txn/txn_new_key.h"

#define RANGES_MAX      1000000u
#define RETRY_FOR_NS    (30 * NS_PER_S)
#define RECHECK_KEYS    1000u /* at a time */
#define RECHECK_SHARE   64u   /* keys for each call of txn_recheck, on average */
#define DELETE_BATCH    1000u
#define DELETE_REST     5u  /* times as long as a batch took */
#define PRIORITY_RANDOM 20u /* bits below the time that a transaction began */

void txn_begin(struct data_session *s, struct txn_options options)
{
    struct data *d = s->data;
    ASSERT(s->txn == NULL);
    struct txn *t = s->txn = mem_zalloc(sizeof *t);
    t->data = d;
    t->options = options;
    t->owner = rng_next(&d->shard->rng) >> 1 | 2; /* never 0 or 1, and positive as a signed number */
    t->priority = env_wall_ms(d->env) << PRIORITY_RANDOM | t->owner >> (64 - PRIORITY_RANDOM);
    t->began_ns = env_now_ns(d->env);
    t->reads.snapshot = options.as_of;
    t->beat.waiter.node_id = gate_self(d->gate);
    t->client = s->client;
    t->process_id = s->process_id;
    list_init(&t->reads.cursors);
    list_init(&t->reads.parked);
    d->shard->stats.open++;
}

void txn_set_options(struct data_session *s, struct txn_options options)
{
    s->txn->options = options;
    s->txn->reads.snapshot = options.as_of;
    buf_clear(&s->txn->reads.proofs);
}

/* The member of a cycle with the highest id is its victim (fetch.c). The id keeps 43 random bits. */
void txn_set_deadlock_role(struct data_session *s, enum deadlock_role role)
{
    const uint64_t top_bits = (uint64_t)0xfffff << 43;
    ASSERT(s->txn != NULL && s->txn->beat.waits == 0);
    s->txn->owner = role == DEADLOCK_VICTIM ? s->txn->owner | top_bits : s->txn->owner & ~top_bits;
}

bool txn_active(const struct data_session *s) { return s->txn != NULL; }

bool txn_begin_implicit(struct data_session *s)
{
    bool implicit = s->txn == NULL;
    if (implicit) txn_begin(s, (struct txn_options){0});
    return implicit;
}

enum status txn_end_call(struct data_session *s, bool implicit, enum status st, struct error *err)
{
    if (st != ST_OK) s->txn->failure = st;
    if (st == ST_TOO_OLD) pin_floor_explain(s, err);
    if (implicit && st == ST_OK) return txn_commit(s, err);
    if (implicit) txn_abort(s);
    return st;
}

enum status txn_table(struct txn *t, uint32_t table, struct table_ref *out, struct error *err)
{
    for (size_t i = 0; i < BUF_COUNT(t->tables, struct table_ref); i++) {
        *out = BUF_ITEMS(t->tables, struct table_ref)[i];
        if (out->id == table) return ST_OK;
    }
    enum status st = table_ref_of(t->data, table, out, err);
    if (st == ST_OK) buf_put(&t->tables, out, sizeof *out);
    return st;
}

/* ---- statements ---- */

void txn_statement(struct data_session *s)
{
    struct txn *t = s->txn;
    if (t == NULL) return;
    t->reads.expects_write = t->reads.has_ended = false;
    if (!MUTATION("proof_outlives_statement")) buf_clear(&t->reads.proofs);
    if (t->options.isolation != TXN_READ_COMMITTED) return;
    for (size_t i = 0; i < BUF_COUNT(t->checks.guards, struct guard); i++)
        BUF_ITEMS(t->checks.guards, struct guard)[i].is_outdated = false; /* the next snapshot has the change */
    t->reads.snapshot = t->options.as_of;
    t->reads.names_its_reads = t->reads.may_repeat = t->reads.may_restart = false;
    t->reads.snapshot_read_from = 0;
    buf_clear(&t->reads.expected);
    buf_clear(&t->reads.scope);
    if (t->options.as_of == 0) snapshot_forget_unused_doubts(t); /* the next read may get the same time, and no gaps */
    key_reads_next_statement(t);
}

hlc_t txn_snapshot_time(const struct data_session *s) { return s->txn != NULL ? s->txn->reads.snapshot : 0; }

bool txn_reads_loosely(const struct data_session *s)
{
    const struct txn *t = s->txn;
    return s->level.kind != LEVEL_STRONG && t->options.isolation == TXN_READ_COMMITTED && t->options.as_of == 0 &&
           t->writes == NULL && t->beat.sites.n == 0;
}

/* ---- guards ---- */

static void add_guard(struct buf *guards, struct guard guard, struct bytes key)
{
    for (size_t i = BUF_COUNT(*guards, struct guard); i-- > 0;) {
        struct guard *known = &BUF_ITEMS(*guards, struct guard)[i];
        if (known->table != guard.table || known->version != guard.version ||
            (known->only_reads && !guard.only_reads) || (known->only_locks && !guard.only_locks) ||
            !bytes_equal(buf_view(&known->key), key))
            continue;
        known->read_at = MAX(known->read_at, guard.read_at);
        return;
    }
    guard.key = (struct buf){0};
    buf_put_bytes(&guard.key, key);
    buf_put(guards, &guard, sizeof guard);
}

static void begin_guard(struct txn *t, struct guard guard, struct bytes key)
{
    ASSERT(t != NULL);
    if (guard.version == DATA_OWN_VERSION) return;
    guard.sequence = ++t->sequence;
    guard.read_at = MAX(MAX(guard.read_at, 1), guard_last_read(t->data, guard.table, key, guard.version));
    add_guard(&t->checks.guards, guard, key);
}

void data_guard(struct data_session *s, uint32_t table, struct bytes key, uint64_t version, hlc_t read_at)
{
    begin_guard(s->txn, (struct guard){.table = table, .version = version, .read_at = read_at}, key);
}

void data_guard_read(struct data_session *s, uint32_t table, struct bytes key, uint64_t version, hlc_t read_at)
{
    begin_guard(s->txn, (struct guard){.table = table, .version = version, .read_at = read_at, .only_reads = true},
                key);
}

void data_guard_for_locks(struct data_session *s, uint32_t table, struct bytes key, uint64_t version, hlc_t read_at)
{
    begin_guard(s->txn, (struct guard){.table = table, .version = version, .read_at = read_at, .only_locks = true},
                key);
}

void txn_accept_compatible(struct data_session *s, hlc_t until)
{
    if (s->txn != NULL) s->txn->checks.accepts_until = until;
}

/* A rollback does not undo reads, and a guarded key says where the rows that were read are stored. Once it has changed, others
 * write those rows elsewhere, and validating the old keys proves nothing. So the guards of a SERIALIZABLE read are set aside for
 * the commit. Until then they are not sent, so that a transaction that only reads does not fail for them. */
static void set_guard_aside(struct txn *t, struct guard guard)
{
    guard.only_reads = guard.is_outdated = false;
    if (guard.sequence <= t->checks.read_sequence) add_guard(&t->checks.read_guards, guard, buf_view(&guard.key));
}

static void set_read_guards_aside(struct txn *t, uint64_t savepoint)
{
    const struct guard *guards = BUF_ITEMS(t->checks.guards, struct guard);
    for (size_t i = 0; i < BUF_COUNT(t->checks.guards, struct guard); i++)
        if (guards[i].sequence > savepoint) set_guard_aside(t, guards[i]);
}

static void restore_read_guards(struct txn *t)
{
    for (size_t i = 0; i < BUF_COUNT(t->checks.read_guards, struct guard); i++) {
        struct guard *guard = &BUF_ITEMS(t->checks.read_guards, struct guard)[i];
        add_guard(&t->checks.guards, *guard, buf_view(&guard->key));
        buf_deinit(&guard->key);
    }
    buf_deinit(&t->checks.read_guards);
}

void txn_end_read_guards(struct data_session *s, uint64_t savepoint)
{
    struct txn *t = s->txn;
    if (t == NULL) return;
    struct guard *guards = BUF_ITEMS(t->checks.guards, struct guard);
    size_t kept = 0;
    for (size_t i = 0; i < BUF_COUNT(t->checks.guards, struct guard); i++) {
        if (!guards[i].only_reads || guards[i].sequence <= savepoint) {
            guards[kept++] = guards[i];
            continue;
        }
        if (t->options.isolation == TXN_SERIALIZABLE) set_guard_aside(t, guards[i]);
        buf_deinit(&guards[i].key);
    }
    t->checks.guards.n = kept * sizeof *guards;
}

static void drop_guards_after(struct txn *t, uint64_t sequence)
{
    for (size_t count; (count = BUF_COUNT(t->checks.guards, struct guard)) != 0;
         t->checks.guards.n -= sizeof(struct guard)) {
        struct guard *last = &BUF_ITEMS(t->checks.guards, struct guard)[count - 1];
        if (last->sequence <= sequence) return;
        buf_deinit(&last->key);
    }
}

void txn_changes_guarded(struct data_session *s, uint32_t table)
{
    struct txn *t = s->txn;
    ASSERT(t != NULL);
    for (size_t i = 0; i < BUF_COUNT(t->checks.ranges, struct range_check); i++) {
        const struct range_check *known = &BUF_ITEMS(t->checks.ranges, struct range_check)[i];
        if (known->kind == ITEM_GUARDED && known->table == table && known->lo.n == 0 && known->hi.n == 0) return;
    }
    buf_put(&t->checks.ranges, &(struct range_check){.table = table, .kind = ITEM_GUARDED}, sizeof(struct range_check));
}

struct txn_header txn_header_for(const struct txn *t, uint32_t table, uint32_t flags)
{
    struct txn_header header = {.owner = t->owner, .attempt = t->attempt, .priority = t->priority, .flags = flags};
    for (size_t i = 0; i < BUF_COUNT(t->checks.guards, struct guard); i++) {
        const struct guard *guard = &BUF_ITEMS(t->checks.guards, struct guard)[i];
        if (guard->table == table && !guard->is_outdated && (header.guard == 0 || guard->read_at < header.guard))
            header.guard = guard->read_at;
    }
    return header;
}

/* ---- the write set ---- */

struct bytes txn_key(struct txn *t, const struct table_ref *table, struct bytes key)
{
    buf_clear(&t->key);
    buf_put_be32(&t->key, table->id);
    buf_put_be16(&t->key, place_slot(table->by, key));
    buf_put_bytes(&t->key, key);
    return buf_view(&t->key);
}

static struct write_set *writes_of(struct txn *t)
{
    struct data *d = t->data;
    if (t->writes == NULL)
        t->writes = write_set_new(&(struct write_set_options){d->env, d->shard->files, d->shard->spill_dir,
                                                              d->shard->options.txn_memory_bytes, d,
                                                              &t->written.adds_data});
    return t->writes;
}

void txn_will_write(struct txn *t)
{
    writes_of(t);
    t->written.has_any = true;
}

enum status txn_add_checks(struct txn *t, const struct table_ref *table, struct bytes key,
                           const struct key_checks *checks, struct error *err)
{
    t->checks.read_sequence = t->sequence;
    struct bytes stored = txn_key(t, table, key);
    if (t->locks.savepoint == 0 || t->options.isolation != TXN_SERIALIZABLE)
        return write_set_check(writes_of(t), stored, t->locks.savepoint, checks, err);
    /* A rollback to the savepoint releases the lock, but the transaction has still seen what it read. */
    struct key_checks lock = {.lock = checks->lock, .locked_at = checks->locked_at, .may_retake = checks->may_retake};
    struct key_checks read = *checks;
    read.lock = LOCK_NONE;
    read.locked_at = 0;
    read.may_retake = false;
    enum status st = write_set_check(writes_of(t), stored, 0, &read, err);
    return st == ST_OK && lock.lock != LOCK_NONE ? write_set_check(t->writes, stored, t->locks.savepoint, &lock, err)
                                                 : st;
}

bool txn_range_has(const struct range_check *range, uint32_t table, struct bytes key)
{
    return range->kind == ITEM_RANGE && range->table == table && bytes_compare(buf_view(&range->lo), key) <= 0 &&
           (range->hi.n == 0 || bytes_compare(key, buf_view(&range->hi)) < 0);
}

enum status txn_check_earlier_reads(struct txn *t, const struct table_ref *table, struct bytes key, uint64_t version,
                                    struct error *err)
{
    struct key_state own = {0};
    enum status st = t->writes != NULL ? write_set_find(t->writes, txn_key(t, table, key), &own, err) : ST_OK;
    if (st != ST_OK) return st;
    bool outdated = own.checks.has_version && own.checks.version != version;
    for (size_t i = 0; i < BUF_COUNT(t->checks.ranges, struct range_check) && !outdated; i++) {
        const struct range_check *range = &BUF_ITEMS(t->checks.ranges, struct range_check)[i];
        outdated = range->since < version && txn_range_has(range, table->id, key);
    }
    return outdated ? error_set(err, ST_CONFLICT, "a concurrent transaction changed a key that this one has read")
                    : ST_OK;
}

void txn_count_put(const struct data_session *s, size_t bytes)
{
    if (s->frees_space) s->txn->written.note_bytes += bytes;
    else s->txn->written.added_bytes += bytes;
    s->txn->written.adds_data |= !s->frees_space;
}

enum status txn_begin_writing(struct txn *t, struct error *err)
{
    if (t->options.as_of != 0) return error_set(err, ST_INVALID, "a transaction at a past time cannot write");
    txn_will_write(t);
    return ST_OK;
}

enum status txn_add_write(struct txn *t, const struct table_ref *table, struct bytes key, const struct key_write *write,
                          struct error *err)
{
    if (key.n > DATA_KEY_MAX) return error_set(err, ST_TOO_LARGE, "a key is longer than %u bytes", DATA_KEY_MAX);
    if (write->value.n > DATA_VALUE_MAX)
        return error_set(err, ST_TOO_LARGE, "a value is larger than %u MiB", DATA_VALUE_MAX >> 20);
    enum status st = txn_begin_writing(t, err);
    if (st != ST_OK) return st;
    t->written.last_write = t->sequence + 1;
    if (write->kind != ITEM_DELETE) t->written.last_put = t->written.last_write;
    t->written.freed_keys += write->kind == ITEM_DELETE;
    struct key_write kept = *write;
    patch_bases_attach(t, table, key, &kept);
    return write_set_write(t->writes, txn_key(t, table, key), ++t->sequence, &kept, err);
}

/* Makes the last range longer if the new one adjoins it, as the pages of a scan do. */
static bool extend_last_range(struct txn *t, uint32_t table, struct data_range range, hlc_t since)
{
    if (t->checks.ranges.n == 0) return false;
    struct range_check *last = &BUF_ITEMS(t->checks.ranges,
                                          struct range_check)[BUF_COUNT(t->checks.ranges, struct range_check) - 1];
    if (last->kind != ITEM_RANGE || last->table != table || last->since != since) return false;
    bool after = last->hi.n != 0 && bytes_equal(buf_view(&last->hi), range.lo);
    bool before = range.hi.n != 0 && bytes_equal(buf_view(&last->lo), range.hi);
    if (!after && !before)
        return bytes_equal(buf_view(&last->lo), range.lo) && bytes_equal(buf_view(&last->hi), range.hi);
    buf_clear(after ? &last->hi : &last->lo);
    buf_put_bytes(after ? &last->hi : &last->lo, after ? range.hi : range.lo);
    return true;
}

enum status txn_add_range(struct txn *t, uint32_t table, enum txn_item_kind kind, struct data_range range, hlc_t since,
                          struct error *err)
{
    t->checks.read_sequence = t->sequence;
    if (extend_last_range(t, table, range, since)) return ST_OK;
    if (BUF_COUNT(t->checks.ranges, struct range_check) == RANGES_MAX)
        return error_set(err, ST_TOO_LARGE, "a transaction can validate at most %u ranges", RANGES_MAX);
    struct range_check check = {.table = table, .kind = kind, .since = since};
    buf_put_bytes(&check.lo, range.lo);
    buf_put_bytes(&check.hi, range.hi);
    buf_put(&t->checks.ranges, &check, sizeof check);
    heartbeat_pin_read(t, table, range);
    return ST_OK;
}

static enum status key_exists(struct data_session *s, struct bytes key, struct error *err)
{
    buf_clear(&s->failed_key);
    buf_put(&s->failed_key, key.p, MIN(key.n, TXN_KEY_SHOWN));
    return error_set(err, ST_EXISTS, "the key already exists");
}

static enum status buffer_write(struct data_session *s, uint32_t table_id, struct bytes key, struct key_write write,
                                struct error *err)
{
    struct txn *t = s->txn;
    struct table_ref table;
    struct key_state own = {0};
    enum status st = session_table(s, table_id, TABLE_WRITE, &table, err);
    if (st == ST_OK && write.must_be_absent && t->written.has_any)
        st = write_set_find(t->writes, txn_key(t, &table, key), &own, err);
    if (st != ST_OK) return st;
    if (own.write.kind != 0 && own.write.kind != ITEM_DELETE) return key_exists(s, key, err);
    write.must_be_absent = write.must_be_absent && own.write.kind == 0;
    /* First committer wins. SERIALIZABLE validates what was read instead, and a blind write needs no check there. */
    if (t->options.isolation == TXN_REPEATABLE_READ && t->reads.snapshot != 0 && !write.must_be_absent)
        st = txn_add_checks(t, &table, key, &(struct key_checks){.unchanged_since = t->reads.snapshot}, err);
    if (st == ST_OK && write.kind != ITEM_DELETE) txn_count_put(s, key.n + write.value.n);
    return st == ST_OK ? txn_add_write(t, &table, key, &write, err) : st;
}

static enum status write_key(struct data_session *s, uint32_t table, struct bytes key, struct key_write write,
                             struct error *err)
{
    bool implicit = txn_begin_implicit(s);
    return txn_end_call(s, implicit, buffer_write(s, table, key, write, err), err);
}

enum status data_put(struct data_session *s, uint32_t table, struct bytes key, struct bytes value, struct error *err)
{
    return write_key(s, table, key, (struct key_write){.kind = ITEM_PUT, .value = value}, err);
}

enum status data_insert(struct data_session *s, uint32_t table, struct bytes key, struct bytes value, struct error *err)
{
    return write_key(s, table, key, (struct key_write){.kind = ITEM_PUT, .must_be_absent = true, .value = value}, err);
}

enum status data_delete(struct data_session *s, uint32_t table, struct bytes key, struct error *err)
{
    return write_key(s, table, key, (struct key_write){.kind = ITEM_DELETE}, err);
}

static enum status write_unchecked(struct data_session *s, uint32_t table_id, struct bytes key, struct key_write write,
                                   struct error *err)
{
    struct table_ref table;
    ASSERT(s->txn != NULL);
    if (write.kind == ITEM_PUT) txn_count_put(s, key.n + write.value.n);
    enum status st = session_table(s, table_id, TABLE_WRITE, &table, err);
    return txn_end_call(s, false, st == ST_OK ? txn_add_write(s->txn, &table, key, &write, err) : st, err);
}

enum status data_overwrite(struct data_session *s, uint32_t table_id, struct bytes key, const struct bytes *value,
                           struct error *err)
{
    struct key_write write = {.kind = ITEM_DELETE};
    if (value != NULL) write = (struct key_write){.kind = ITEM_PUT, .value = *value};
    return write_unchecked(s, table_id, key, write, err);
}

enum status data_put_new(struct data_session *s, uint32_t table_id, struct bytes key, struct bytes value,
                         struct error *err)
{
    struct key_write write = {.kind = ITEM_PUT, .value = value, .number = TXN_NEW_KEY};
    return write_unchecked(s, table_id, key, write, err);
}

struct bytes txn_failed_key(const struct data_session *s) { return buf_view(&s->failed_key); }

uint64_t txn_savepoint(struct data_session *s) { return s->txn->sequence; }

bool txn_has_written(const struct data_session *s)
{
    return s->txn != NULL && (s->txn->written.has_any || s->txn->written.last_write != 0);
}

bool txn_has_written_since(const struct data_session *s, uint64_t savepoint)
{
    return MAX(s->txn->written.last_write, s->txn->written.last_put) > savepoint;
}

void txn_mark(struct data_session *s) { s->txn->written.mark = s->txn->sequence; }

/* The transaction's last write of the key that has a number up to `until`. The state is empty if there is none. */
static enum status find_own_write(struct txn *t, uint32_t table_id, struct bytes key, uint64_t until,
                                  struct key_state *out, struct error *err)
{
    struct table_ref table;
    *out = (struct key_state){0};
    enum status st = txn_table(t, table_id, &table, err);
    return st == ST_OK && t->written.has_any ? write_set_find_as_of(t->writes, txn_key(t, &table, key), until, out, err)
                                             : st;
}

enum status txn_wrote_since_mark(struct data_session *s, uint32_t table_id, struct bytes key, bool *out,
                                 struct error *err)
{
    struct key_state own;
    enum status st = find_own_write(s->txn, table_id, key, UINT64_MAX, &own, err);
    *out = own.sequence > s->txn->written.mark;
    return st;
}

bool txn_only_deleted_since_mark(const struct data_session *s)
{
    return s->txn->written.last_put <= s->txn->written.mark;
}

enum status txn_first_write_since_mark(struct data_session *s, uint32_t table_id, struct bytes key, uint64_t *out,
                                       struct error *err)
{
    *out = 0;
    for (uint64_t until = UINT64_MAX;; until = *out - 1) {
        struct key_state own;
        enum status st = find_own_write(s->txn, table_id, key, until, &own, err);
        if (st != ST_OK || own.sequence <= s->txn->written.mark) return st;
        *out = own.sequence;
    }
}

enum status txn_has_deleted(struct data_session *s, uint32_t table_id, struct bytes key, bool *out, struct error *err)
{
    struct key_state own;
    enum status st = find_own_write(s->txn, table_id, key, UINT64_MAX, &own, err);
    *out = own.write.kind == ITEM_DELETE;
    return st;
}

size_t txn_memory_bytes(const struct data_session *s) { return s->data->shard->options.txn_memory_bytes; }

void txn_rollback_to(struct data_session *s, uint64_t savepoint)
{
    struct txn *t = s->txn;
    ASSERT(t != NULL && t->views == NULL);
    if (t->writes != NULL) write_set_roll_back(t->writes, savepoint, t->sequence);
    if (t->journal.entries != NULL && !MUTATION("journal_not_rolled_back"))
        write_set_roll_back(t->journal.entries, savepoint, t->sequence);
    if (t->options.isolation == TXN_SERIALIZABLE) set_read_guards_aside(t, savepoint);
    /* The ranges that were read stay, as the client has seen their rows. */
    if (MUTATION("rollback_forgets_read_ranges")) t->checks.ranges.n = 0;
    drop_guards_after(t, savepoint);
    deferred_roll_back(t, savepoint);
}

/* ---- the end ---- */

static void free_spilled(void *writes) { write_set_free(writes); }

void txn_discard_set(struct data *d, struct write_set *set)
{
    uint64_t spilled = set != NULL ? write_set_spilled_bytes(set) : 0;
    d->shard->stats.spilled_bytes += spilled;
    if (spilled != 0 && !d->stopping) data_spawn(d, free_spilled, set);
    else write_set_free(set);
}

void txn_end(struct data_session *s)
{
    struct txn *t = s->txn;
    struct data *d = s->data;
    s->txn = NULL;
    d->shard->stats.open--;
    release_sites(s, t);
    if (link_linked(&t->beat.link)) link_remove(&t->beat.link);
    if (t->locks.watch.lost != NULL) map_remove(&d->shard->watched, t->owner);
    cursors_detach(t);
    while (!list_empty(&t->reads.parked)) list_pop_front(&t->reads.parked);
    table_locks_free(t);
    txn_discard_set(d, t->writes);
    txn_discard_set(d, t->journal.entries);
    buf_deinit(&t->journal.scopes);
    buf_deinit(&t->journal.text);
    for (size_t i = 0; i < BUF_COUNT(t->checks.ranges, struct range_check); i++) {
        buf_deinit(&BUF_ITEMS(t->checks.ranges, struct range_check)[i].lo);
        buf_deinit(&BUF_ITEMS(t->checks.ranges, struct range_check)[i].hi);
    }
    restore_read_guards(t);
    range_locks_deinit(&t->locks.of_ranges);
    reclaim_free(t);
    buf_deinit(&t->locks.retake.prompt_keys);
    buf_deinit(&t->locks.lenders);
    buf_deinit(&t->locks.unconfirmed);
    buf_deinit(&t->commit.awaited);
    drop_guards_after(t, 0);
    remote_views_free(t->views);
    deferred_free(t);
    key_reads_free(t);
    bytes_map_deinit(&t->commit.lent_for_writes);
    buf_deinit(&t->tables);
    buf_deinit(&t->reads.pinning);
    buf_deinit(&t->reads.expected);
    buf_deinit(&t->reads.scope);
    buf_deinit(&t->reads.proofs);
    buf_deinit(&t->reads.followed.rows);
    buf_deinit(&t->locks.values.all);
    patch_bases_forget(t);
    buf_deinit(&t->reads.pinned_ranges);
    snapshot_forget_doubts(t, UINT64_MAX);
    buf_deinit(&t->checks.ranges);
    buf_deinit(&t->checks.guards);
    buf_deinit(&t->key);
    buf_deinit(&t->beat.sites);
    mem_free(t);
}

static enum txn_abort_cause cause_of(enum status st)
{
    switch (st) {
    case ST_CONFLICT:
    case ST_STALE: return ABORT_CONFLICT;
    case ST_DEADLOCK: return ABORT_DEADLOCK;
    case ST_LOCKED: return ABORT_LOCK_TIMEOUT;
    case ST_TOO_OLD: return ABORT_TOO_OLD;
    case ST_UNAVAILABLE:
    case ST_OVERLOADED: return ABORT_UNAVAILABLE;
    default: return ABORT_OTHER;
    }
}

void txn_abort(struct data_session *s)
{
    if (s->txn == NULL) return;
    s->data->shard->stats.aborts[cause_of(s->txn->failure)]++;
    txn_end(s);
}

/* ---- validating without the log ----
 *
 * A transaction that wrote nothing reads its keys a second time. If none has changed, all had their values at once, between the
 * last first read and the first second one. The second reads follow the session's token, so that moment has the token's
 * timestamp. */

static bool still_holds(const struct key_checks *checks, const struct txn_value *now)
{
    if (!checks->has_version) return now->found || !checks->must_exist;
    return checks->version != 0 ? now->found && now->version == checks->version
                                : !now->found && now->version <= checks->read_at;
}

static enum status recheck_batch(struct data_session *s, uint32_t table_id, struct buf *states, struct error *err)
{
    struct table_ref table;
    struct buf results = {0};
    const struct key_state *all = BUF_ITEMS(*states, struct key_state);
    size_t count = BUF_COUNT(*states, struct key_state);
    hlc_t token = s->token;
    struct fetch f = {
        .table = &table, .count = count, .above = token, .flags = TXN_FLAG_KEYS_ONLY, .results = &results};
    f.keys = mem_alloc(count * sizeof *f.keys);
    for (size_t i = 0; i < count; i++)
        f.keys[i] = (struct fetched){bytes_of(all[i].key.p + TXN_KEY_PREFIX, all[i].key.n - TXN_KEY_PREFIX), i};
    enum status st = txn_table(s->txn, table_id, &table, err);
    if (st == ST_OK) st = fetch_run(s, &f, err);
    for (size_t i = 0; i < count && st == ST_OK; i++)
        if (!still_holds(&all[f.keys[i].index].checks, &f.keys[i].value))
            st = error_set(err, ST_CONFLICT, "a concurrent transaction changed a key that this one has read");
    if (!MUTATION("recheck_moves_the_token")) s->token = token; /* the later times hold for one partition each */
    mem_free(f.keys);
    results_clear(&results);
    buf_clear(states);
    return st;
}

/* The write set has not spilled, so the keys of its states stay valid. */
static enum status recheck_reads(struct data_session *s, bool only_present, size_t *out_visited, struct error *err)
{
    struct write_set_iterator *it = write_set_iterate(s->txn->writes, BYTES_LIT(""), BYTES_LIT(""), false, UINT64_MAX);
    struct buf states = {0};
    struct key_state state;
    uint32_t table = 0;
    enum status st = ST_OK;
    for (*out_visited = 0; st == ST_OK && write_set_next(it, &state, err) == ST_OK; ++*out_visited) {
        if (only_present && state.checks.version == 0) continue;
        if (states.n != 0 && (get_be32(state.key.p) != table || BUF_COUNT(states, struct key_state) == RECHECK_KEYS))
            st = recheck_batch(s, table, &states, err);
        table = get_be32(state.key.p);
        buf_put(&states, &state, sizeof state);
    }
    if (st == ST_OK && states.n != 0) st = recheck_batch(s, table, &states, err);
    buf_deinit(&states);
    write_set_iterator_free(it);
    return st;
}

/* An import that catches each duplicate calls this for every row, which must not take quadratic time. So the more keys a check has
 * visited, the more calls go without one. That risks only the choice of the error: the commit validates all keys anyway. */
enum status txn_recheck(struct data_session *s, struct error *err)
{
    struct txn *t = s->txn;
    size_t visited;
    if (t->writes == NULL || write_set_spilled_bytes(t->writes) != 0) return ST_OK;
    if (t->checks.rechecks_to_skip != 0) {
        t->checks.rechecks_to_skip--;
        return ST_OK;
    }
    enum status st = recheck_reads(s, true, &visited, err);
    if (st == ST_OK) t->checks.rechecks_to_skip = visited / RECHECK_SHARE;
    return st;
}

static enum status commit(struct data_session *s, struct error *err)
{
    struct txn *t = s->txn;
    enum status st = t->views != NULL ? remote_collect_writes(s, err) : ST_OK;
    if (st == ST_OK && t->written.has_any) st = snapshot_order_commit(s, err);
    if (st != ST_OK) return st;
    restore_read_guards(t);
    bool spilled = t->writes != NULL && write_set_spilled_bytes(t->writes) != 0;
    if (t->written.has_any || (t->checks.validates_reads && (spilled || t->checks.ranges.n != 0)))
        return deferred_weight(t) == 0 ? commit_in_group(s, commit_logged, err) : commit_logged(s, err);
    size_t visited;
    if (t->checks.validates_reads && t->writes != NULL) st = recheck_reads(s, false, &visited, err);
    if (st == ST_OK) st = fences_check_if_in_doubt(s, err);
    if (st == ST_OK) st = commit_confirm_locks(s, err);
    s->data->shard->stats.commits_read_only += st == ST_OK;
    return st;
}

static enum status commit_with_deferred(struct data_session *s, struct error *err)
{
    enum status st = key_reads_validate_listings(s, err);
    if (st == ST_OK) st = deferred_write_all(s, err);
    if (st == ST_OK) st = commit(s, err);
    if (st == ST_OK) deferred_announce(s);
    return st;
}

enum status txn_commit(struct data_session *s, struct error *err)
{
    ASSERT(s->txn != NULL);
    s->committed_at = 0;
    if (s->txn->written.has_any) snapshot_share_time(s);
    uint64_t computed_ns = fiber_hurry_begin(); /* its intents hold up even readers */
    s->is_committing = true;
    patch_bases_forget(s->txn); /* a large commit may wait long for its turn */
    /* Deferred writes are merged before they are made, and other writes once they are complete. */
    enum status st = deferred_weight(s->txn) != 0 ? commit_in_group(s, commit_with_deferred, err)
                                                  : commit_with_deferred(s, err);
    s->is_committing = false;
    if (st == ST_TOO_OLD) pin_floor_explain(s, err);
    fiber_hurry_end(computed_ns);
    if (st == ST_OK && s->txn->written.has_any) snapshot_share_time(s);
    if (st == ST_OK && s->txn->commit.awaited.n != 0) st = all_replicas_await(s, err);
    uint32_t announced = st == ST_OK ? s->txn->commit.announces : 0;
    if (st != ST_OK && s->txn->commit.group == NULL)
        ++*(st == ST_OUTCOME_UNKNOWN ? &s->data->shard->stats.unknown : &s->data->shard->stats.aborts[cause_of(st)]);
    txn_end(s);
    if (announced != 0) round_announce_guarded(s, announced, s->token);
    return st;
}

enum status txn_run(struct data_session *s, enum txn_isolation isolation,
                    enum status (*body)(struct data_session *s, void *ctx, struct error *err), void *ctx,
                    struct error *err)
{
    struct retry retry = {.deadline_ns = env_now_ns(s->data->env) + RETRY_FOR_NS};
    for (uint64_t priority = 0;;) {
        txn_begin(s, (struct txn_options){.isolation = isolation});
        if (retry.failures == 0) priority = s->txn->priority;
        s->txn->priority = priority; /* it grows older, and wins in the end */
        enum status st = txn_end_call(s, true, body(s, ctx, err), err), interruption;
        bool lost = st == ST_CONFLICT || st == ST_DEADLOCK || st == ST_TOO_OLD ||
                    (st == ST_OUTCOME_UNKNOWN && MUTATION("txn_repeats_unknown_commit"));
        if (!retry_again(s, &retry, lost ? RETRY_CONFLICT : RETRY_NEVER, &interruption, err))
            return interruption != ST_OK ? interruption : st;
    }
}

/* ---- deleting a range ---- */

struct range_deletion {
    uint32_t table;
    struct data_range range;
    struct buf last; /* the last key of this batch */
    size_t count;
    struct bytes suffix;
};

static enum status delete_batch(struct data_session *s, void *ctx, struct error *err)
{
    struct range_deletion *r = ctx;
    const struct data_row *rows;
    struct data_cursor *c = data_scan(s, r->table, r->range, DATA_LATEST | DATA_KEYS_ONLY, DELETE_BATCH);
    r->count = 0;
    enum status st = data_next(c, &rows, &r->count, err);
    for (size_t i = 0; i < r->count && st == ST_OK; i++) {
        struct bytes key = rows[i].key;
        if (key.n >= r->suffix.n && bytes_equal(bytes_of(key.p + key.n - r->suffix.n, r->suffix.n), r->suffix))
            st = data_delete(s, r->table, key, err);
        buf_clear(&r->last);
        buf_put_bytes(&r->last, key);
    }
    data_cursor_close(c);
    return st;
}

static enum status delete_in_batches(struct data_session *s, struct range_deletion r, struct error *err)
{
    struct buf from = {0};
    enum status st = ST_OK;
    while (st == ST_OK) {
        uint64_t began_ns = env_now_ns(s->data->env);
        st = txn_run(s, TXN_READ_COMMITTED, delete_batch, &r, err);
        if (st != ST_OK || r.count == 0) break;
        /* Nobody waits for this, and clients' requests wait behind each batch, so it rests for most of the time. */
        st = data_sleep(s, MIN(DELETE_REST * (env_now_ns(s->data->env) - began_ns), NS_PER_S), err);
        buf_clear(&from);
        buf_put_bytes(&from, buf_view(&r.last));
        buf_put_u8(&from, 0);
        r.range.lo = buf_view(&from);
    }
    buf_deinit(&from);
    buf_deinit(&r.last);
    return st;
}

enum status data_delete_range(struct data_session *s, uint32_t table, struct data_range range, struct error *err)
{
    return delete_in_batches(s, (struct range_deletion){.table = table, .range = range, .suffix = BYTES_LIT("")}, err);
}

enum status delete_by_transactions(struct data_session *s, uint32_t table, struct data_range range, struct bytes suffix,
                                   struct error *err)
{
    return delete_in_batches(s, (struct range_deletion){.table = table, .range = range, .suffix = suffix}, err);
}
