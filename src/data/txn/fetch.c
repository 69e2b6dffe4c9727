/* fetch.c - reads and locks keys and ranges at their partitions: data_get and data_lock_range.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Reads go to all their partitions at once. Locks are taken one partition after another, in the order of the keys, so that two
 * calls never deadlock with each other. The exception is in range_locks.h. */
#include <stdlib.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "data/txn/advisory.h"
#include "data/txn/compatible.h"
#include "data/txn/fields.h"
#include "data/txn/first_read.h"
#include "data/txn/followed.h"
#include "data/txn/follower_reads.h"
#include "data/txn/free_locks.h"
#include "data/txn/patch_bases.h"
#include "data/txn/prefetch.h"
#include "data/txn/range_locks.h"
#include "data/txn/reclaim.h"
#include "data/txn/regional_internal.h"
#include "data/txn/snapshot.h"
#include "data/txn/waits.h"
#include "data/txn/writers.h"
#include "model/txn/txn_await.h"
#include "model/txn/txn_reclaim.h"
#include "model/txn/txn_tuples.h"
#include "table/global.h"

#define KEYS_PER_CALL 1024u /* a batch of the SQL executor */
#define CALLS_AT_ONCE 64u
#define GET_ADVISORY  (1u << 31) /* beside enum data_read_flags */
#define GET_AHEAD     (1u << 30)
#define REQUEST_BYTES (1u << 20)
#define RENEWAL_POLLS 4u /* after which a waiter gives its probe a new number */
#define STALE_POLLS   8u /* in which another has heard the same number */

_Static_assert((int)DATA_KEY_SHARE == (int)LOCK_KEY_SHARE && (int)DATA_EXCLUSIVE == (int)LOCK_EXCLUSIVE,
               "enum data_lock is sent as enum lock_mode");

void results_clear(struct buf *results)
{
    for (size_t i = 0; i < BUF_COUNT(*results, struct buf); i++) buf_deinit(&BUF_ITEMS(*results, struct buf)[i]);
    buf_deinit(results);
}

void results_keep(struct buf *results, struct buf *result)
{
    buf_put(results, result, sizeof *result);
    *result = (struct buf){0};
}

/* ---- waiting for locks ---- */

struct heard_probe {
    struct txn_probe probe;
    uint64_t first_poll;
};

struct lock_wait {
    uint64_t waited_ns;   /* toward the lock timeout */
    bool queued;          /* a leader may have it in a queue */
    uint64_t queued_ns;   /* since about when */
    bool suspects;        /* it has had a probe of its own back, and has sent a new one */
    uint64_t counts_from; /* the lowest number of its own probe that shows a cycle */
    uint64_t polls;       /* answers that the lock is still held */
    struct buf crowd;     /* struct heard_probe, one for each owner that a full list has named */
    uint64_t node_id;     /* that answered last, as in struct receipt */
    uint64_t reclaims;    /* reclaim_count before the last request */
};

static void begin_wait(struct txn *t)
{
    t->beat.waiter.wait = txn_wait_number(++t->beat.waits, false);
    t->beat.waiter.probes.count = 0;
}

static void tell_observer(const struct data_session *s, const struct lock_wait *wait, enum wait_progress progress)
{
    if (s->observer != NULL) s->observer->notify(s->observer, progress, env_now_ns(s->data->env) - wait->queued_ns);
}

static void end_wait(struct data_session *s, struct lock_wait *wait, enum status st)
{
    struct txn *t = s->txn;
    buf_deinit(&wait->crowd);
    if (wait->queued) tell_observer(s, wait, st == ST_OK ? WAIT_GRANTED : WAIT_FAILED);
    t->beat.waiter.wait = 0;
    t->beat.queued = false;
    t->beat.waiter.probes.count = 0;
    if (wait->queued && st != ST_OK) heartbeat_send(t); /* it leaves the queue */
    if (wait->queued) waits_tell_siblings(t);
}

static enum status check_lock_timeout(struct data_session *s, struct lock_wait *wait, uint64_t asked_ns,
                                      struct error *err)
{
    if (waits_reach_lock_timeout(s, &wait->waited_ns, asked_ns))
        return error_set(err, ST_LOCKED, "a lock was not granted within the lock timeout");
    return ST_OK;
}

/* A leader has answered VERDICT_BLOCKED. A failover or a stalled log is no wait for a lock, and must not look like a conflict. */
static enum status still_blocked(struct data_session *s, const struct call *c, struct lock_wait *wait,
                                 uint64_t asked_ns, struct error *err)
{
    if (bytes_equal(c->answer.rest, BLOCKED_BY_NO_RIVAL) && !MUTATION("grace_counts_as_lock_wait")) return ST_OK;
    return check_lock_timeout(s, wait, asked_ns, err);
}

/* The probe of a wait that has ended goes round a cycle of lower ids for ever, and a list that is full of such probes has no room for
 * the cycle's own. A wait that goes on renews its probe, so one that keeps its number is dropped from full lists. Then each cycle
 * either loses those probes, or has room beside them. */
static bool is_stale(struct lock_wait *wait, struct txn_probe probe)
{
    struct heard_probe now = {probe, wait->polls};
    for (size_t i = 0; i < BUF_COUNT(wait->crowd, struct heard_probe); i++) {
        struct heard_probe *known = &BUF_ITEMS(wait->crowd, struct heard_probe)[i];
        if (known->probe.owner != probe.owner) continue;
        if (probe.wait > known->probe.wait) *known = now;
        return wait->polls - known->first_poll >= STALE_POLLS && !MUTATION("stale_probes_circle");
    }
    buf_put(&wait->crowd, &now, sizeof now);
    return false;
}

/* A leader has answered VERDICT_LOCKED after holding the request for a while. ST_OK: ask again.
 *
 * One probe that comes back does not prove a cycle. Waiters line up anew after a change of leaders or a split, so the transaction
 * ahead may still carry a probe from when it stood behind. It cannot have a probe that was sent since, under the same leader. */
static enum status still_locked(struct data_session *s, const struct call *c, struct lock_wait *wait, uint64_t asked_ns,
                                struct error *err)
{
    struct txn *t = s->txn;
    struct reader in = reader_of(c->answer.rest);
    struct txn_probes heard, passed_on = {0};
    bool is_new = !wait->queued;
    wait->queued = t->beat.queued = true;
    wait->polls++;
    if (is_new) wait->queued_ns = env_now_ns(s->data->env) - TXN_LOCK_POLL_MS * NS_PER_MS;
    if (is_new) wait->counts_from = t->beat.waiter.wait;
    tell_observer(s, wait, WAIT_GOES_ON);
    txn_probes_get(&in, &heard);
    uint64_t own = 0; /* the wait that its own probe names */
    for (uint32_t i = 0; i < heard.count; i++) {
        if (heard.at[i].owner == t->owner) own = heard.at[i].wait;
        if (heard.at[i].owner > t->owner && !(heard.count == TXN_PROBES_MAX && is_stale(wait, heard.at[i])))
            txn_probes_add(&passed_on, heard.at[i]);
    }
    bool came_back = own >= wait->counts_from;
    /* A cycle goes on bringing the old probe until it brings the new one. */
    if (own == 0 || wait->node_id != c->request.consistency.got.node_id) wait->suspects = false;
    wait->node_id = c->request.consistency.got.node_id;
    if (came_back && (wait->suspects || MUTATION("deadlock_not_confirmed")))
        return error_set(err, ST_DEADLOCK, "deadlock: this transaction waits for one that waits for it");
    bool renews = came_back || wait->polls % RENEWAL_POLLS == 0;
    wait->suspects = wait->suspects || came_back;
    if (renews) t->beat.waiter.wait = txn_wait_number(++t->beat.waits, wait->suspects);
    if (came_back) wait->counts_from = t->beat.waiter.wait;
    bool changed = renews || passed_on.count != t->beat.waiter.probes.count ||
                   memcmp(passed_on.at, t->beat.waiter.probes.at, passed_on.count * sizeof passed_on.at[0]) != 0;
    t->beat.waiter.probes = passed_on;
    if (changed) heartbeat_send(t);
    if (changed || is_new) waits_tell_siblings(t);
    return check_lock_timeout(s, wait, asked_ns, err);
}

static enum status refuse_locked(struct error *err)
{
    return error_set(err, ST_LOCKED, "another transaction holds the lock");
}

/* ---- keys ---- */

static int compare_fetched(const void *left, const void *right)
{
    const struct fetched *a = left, *b = right;
    int order = a->slot != b->slot ? (int)a->slot - (int)b->slot : bytes_compare(a->key, b->key);
    return order != 0 ? order : (a->index > b->index) - (a->index < b->index);
}

static bool needs_sorting(const struct fetch *f)
{
    for (size_t i = 1; i < f->count; i++)
        if (compare_fetched(&f->keys[i - 1], &f->keys[i]) > 0) return true;
    return false;
}

/* The keys that one call asks for: those from `first` up to `end` that are not done. */
struct batch {
    size_t first, end;
};

/* Fills in a call for the next keys that lie in one partition, from batch->first on, which is not done. */
static void build_call(struct data_session *s, const struct fetch *f, struct batch *batch, struct call *c)
{
    struct txn *t = s->txn;
    struct point at = table_point(f->table, f->keys[batch->first].key);
    struct txn_address to = table_address(f->table, &at);
    struct txn_header header = txn_header_for(t, f->table->id, f->flags | (f->skip_locked ? TXN_FLAG_NOWAIT : 0));
    struct txn_read_options options = read_options_for(f->lock == LOCK_NONE ? f->fields : (struct bytes){0}, f->follow);
    struct buf *body = &c->request.body;
    if (f->lock != LOCK_NONE && f->fields.n != 0) {
        header.flags |= TXN_FLAG_FIELDS;
        header.fields = f->fields;
    }
    header.above = f->first_read != NOT_FIRST_READ ? first_read_floor(s, f->first_read) : f->above;
    if (!f->loose && (f->read_ts == 0 || f->lock != LOCK_NONE)) header.above = MAX(header.above, s->floor);
    header.flags |= txn_read_options_flags(&options);
    if (f->first_read == FIRST_READ_OF_WHOLE_TABLE) header.flags |= TXN_FLAG_TAKES_SNAPSHOT;
    if (f->unguarded) header.guard = 0;
    if (f->scanned_at != 0) header.flags |= TXN_FLAG_SCANNED;
    if (f->uncertain) header.flags |= TXN_FLAG_UNCERTAIN;
    if (f->lock != LOCK_NONE) header.flags |= TXN_FLAG_CONFIRMS;
    if (f->lock != LOCK_NONE && f->lock <= LOCK_SHARE && s->shares_at_once && !(f->flags & TXN_FLAG_ADVISORY))
        header.flags |= TXN_FLAG_SHARES_AT_ONCE;
    if (f->lock != LOCK_NONE) savepoint_name(t, &header);
    call_init(c, &to, f->lock != LOCK_NONE ? TXN_OP_LOCK : TXN_OP_READ, header);
    c->request.consistency.after = MAX(MAX(f->read_ts, header.above), f->loose ? loose_read_floor(s) : 0);
    if (f->loose) c->request.consistency.level = s->level;
    else if (f->table->global && f->lock == LOCK_NONE && txn_reads_nearby(t, f->table))
        c->request.consistency.level = LEVEL_OF_GLOBAL_READ;
    /* Guards and earlier reads are checked again at the leader, as are keys whose heads an op is about to run on. */
    bool is_plain = f->lock == LOCK_NONE && f->above == 0 && !f->unguarded && !(f->flags & TXN_FLAG_HEADS);
    c->may_use_follower = is_plain && follower_reads_suit(t, f->table);
    txn_read_options_put(&options, body);
    if (f->lock != LOCK_NONE) {
        /* A request that neither waits nor keeps its lock leaves nothing at the leader to renew or release. */
        if (!(f->skip_locked && f->flags & TXN_FLAG_INSTANT)) heartbeat_add_site(t, f->table, &at);
        txn_waiter_put(&t->beat.waiter, body);
        buf_put_varint(body, f->lock);
    }
    buf_put_varint(body, f->scanned_at != 0 ? f->scanned_at : f->read_ts);
    buf_put_lp(body, f->keys[batch->first].key);
    batch->end = batch->first + 1;
    if (batch->end == f->count) return;
    struct point hi = table_partition(s->data, f->table, &at).hi;
    for (; batch->end < MIN(f->count, batch->first + KEYS_PER_CALL) && body->n < REQUEST_BYTES; batch->end++) {
        if (f->keys[batch->end].done) continue;
        at = table_point(f->table, f->keys[batch->end].key);
        if (point_compare(&at, &hi) >= 0) return;
        buf_put_lp(body, f->keys[batch->end].key);
    }
}

/* A partition answers the first keys of a batch, at least one. The others stay to be asked again. */
static enum status take_values(struct data_session *s, const struct fetch *f, struct batch batch, struct call *c,
                               struct error *err)
{
    struct reader in = reader_of(c->answer.rest);
    for (struct fetched *key = f->keys + batch.first; key < f->keys + batch.end && reader_left(&in) != 0; key++) {
        if (key->done) continue;
        key->value = txn_value_get(&in);
        if (f->flags & TXN_FLAG_HEADS) key->elements = txn_elements_get(&in);
        key->read_at = c->answer.number;
        key->done = true;
        if (f->lock != LOCK_NONE) reclaim_note_grant(s->txn, f, key);
    }
    if (in.failed || !f->keys[batch.first].done) return error_set(err, ST_CORRUPT, "a partition's answer is cut short");
    data_see(s, f->loose ? c->request.consistency.got.ts : c->answer.number);
    if (s->txn != NULL && s->txn->options.as_of != 0) call_count_read(s, c);
    results_keep(f->results, &c->result);
    return ST_OK;
}

static void read_at_snapshot(struct txn *t, struct fetch *f)
{
    f->read_ts = t->reads.snapshot;
    for (size_t i = 0; i < f->count && (t->reads.names_its_reads || t->reads.doubts != NULL); i++) {
        struct data_range key = {f->keys[i].key, f->keys[i].key};
        heartbeat_pin_read(t, f->table->id, key);
        f->uncertain = f->uncertain || snapshot_has_gap(t, t->reads.snapshot, f->table, key);
    }
}

/* A read that names no time may have waited for a commit, which its decider has stamped above the time of the answer. The keys are then
 * read again at the snapshot, as only the intents up to the answer's time were heeded. */
static enum status fit_snapshot_to_values(struct data_session *s, struct fetch *f, hlc_t read_at, struct error *err)
{
    hlc_t newest = 0;
    for (const struct fetched *key = f->keys; key < f->keys + f->count; key++)
        if (key->done && !MUTATION("first_read_below_its_values")) newest = MAX(newest, key->value.version);
    bool is_first = f->first_read != NARROWING_READ;
    bool fits = is_first ? newest <= read_at : first_read_narrow(s->txn, newest, read_at);
    for (size_t i = 0; !fits && i < f->count; i++) f->keys[i].done = false;
    enum status st = is_first ? first_read_take(s, f->table, f->first_read, MAX(newest, read_at), err) : ST_OK;
    f->first_read = NOT_FIRST_READ;
    read_at_snapshot(s->txn, f);
    return st;
}

static void skip_key(const struct fetch *f, struct batch batch, uint64_t index)
{
    for (struct fetched *key = f->keys + batch.first; key < f->keys + batch.end; key++) {
        if (key->done || index-- != 0) continue;
        key->done = key->skipped = true;
        return;
    }
}

static enum status take_answer(struct data_session *s, struct fetch *f, struct batch batch, struct call *c,
                               struct lock_wait *wait, uint64_t asked_ns, struct error *err)
{
    if (c->status != ST_OK) return call_error(c, err);
    if (f->first_read != NOT_FIRST_READ && c->answer.verdict == VERDICT_MOVED) {
        enum status st = txn_need_snapshot(s, f->table, err);
        f->first_read = NOT_FIRST_READ;
        read_at_snapshot(s->txn, f);
        return st;
    }
    switch (c->answer.verdict) {
    case VERDICT_OK: {
        if (f->lock != LOCK_NONE && wait->reclaims != reclaim_count(s->txn)) return ST_OK; /* it asks again */
        enum status st = f->read_ts != 0 ? snapshot_check_answer(s->txn, c, err) : ST_OK;
        if (f->flags & TXN_FLAG_ADVISORY && s->txn->locks.watch.lost != NULL) {
            /* A grant that has been long on its way would run out before the first probe, so it is asked for again. */
            if (env_now_ns(s->data->env) - asked_ns > TXN_ADVISORY_HOLDER_MS * NS_PER_MS / 2) return ST_OK;
            s->txn->locks.watch.asked_ns = asked_ns;
            s->txn->locks.watch.asked_running_ns = heartbeat_running_ns(s->data) -
                                                   (env_now_ns(s->data->env) - asked_ns);
        }
        wait->waited_ns = 0;
        if (st == ST_OK && f->follow != NULL) st = followed_take(s->txn, f->table->id, f->follow, &c->answer, err);
        if (st == ST_OK) st = take_values(s, f, batch, c, err);
        if (st != ST_OK || f->first_read == NOT_FIRST_READ) return st;
        return fit_snapshot_to_values(s, f, c->answer.number, err);
    }
    case VERDICT_GUARD_CHANGED:
        return guards_refresh(s, f->table, c->answer.number, f->lock == LOCK_NONE ? f->read_ts : 0, err);
    case VERDICT_BLOCKED:
        /* While it has prepared records of its own, it must not wait for those of others. */
        if (s->txn->attempt != 0) return error_set(err, ST_BUSY, "a key is being committed by another transaction");
        /* A plain read waits only for commits under way, and its snapshot even for those of other keys. That is no conflict. */
        if (f->lock == LOCK_NONE && !MUTATION("read_counts_as_lock_wait")) return ST_OK;
        return still_blocked(s, c, wait, asked_ns, err);
    case VERDICT_LOCKED:
        if (f->skip_locked) {
            skip_key(f, batch, c->answer.number);
            return ST_OK;
        }
        return f->flags & TXN_FLAG_NOWAIT ? refuse_locked(err) : still_locked(s, c, wait, asked_ns, err);
    default: return snapshot_refuse_read(s, c, err);
    }
}

enum status fetch_run(struct data_session *s, const struct fetch *asked, struct error *err)
{
    struct fetch current = *asked, *f = &current;
    size_t first = 0;
    while (first < f->count && f->keys[first].done) first++;
    if (first == f->count) return ST_OK;
    struct call one;
    struct batch batches[CALLS_AT_ONCE];
    struct lock_wait wait = {0};
    size_t width = f->lock != LOCK_NONE ? 1 : MIN(f->count, CALLS_AT_ONCE);
    struct call *calls = width > 1 ? mem_alloc(width * sizeof *calls) : &one;
    enum status st = ST_OK;
    for (size_t i = 0; f->count > 1 && i < f->count; i++) f->keys[i].slot = place_slot(f->table->by, f->keys[i].key);
    if (needs_sorting(f)) qsort(f->keys, f->count, sizeof *f->keys, compare_fetched);
    first = 0;
    if (f->lock != LOCK_NONE) begin_wait(s->txn);
    while (st == ST_OK && first < f->count && (st = data_yield(s, err)) == ST_OK) {
        size_t count = 0;
        for (size_t next = first; next < f->count && count < (f->first_read != NOT_FIRST_READ ? 1 : width); next++) {
            if (f->keys[next].done) continue;
            batches[count].first = next;
            build_call(s, f, &batches[count], &calls[count]);
            next = batches[count++].end - 1;
        }
        uint64_t asked_ns = s->lock_timeout_ns != 0 || f->flags & TXN_FLAG_ADVISORY ? env_now_ns(s->data->env) : 0;
        if (f->lock != LOCK_NONE) wait.reclaims = reclaim_count(s->txn);
        session_calls_run(s, calls, count);
        for (size_t i = 0; i < count; i++) {
            if (st == ST_OK) st = take_answer(s, f, batches[i], &calls[i], &wait, asked_ns, err);
            call_deinit(&calls[i]);
        }
        while (first < f->count && f->keys[first].done) first++;
    }
    if (f->lock != LOCK_NONE) end_wait(s, &wait, st);
    if (f->lock != LOCK_NONE && st == ST_OK && s->cancelled) st = session_check(s, err); /* just as it got the lock */
    if (calls != &one) mem_free(calls);
    return st;
}

/* Whether the guard holds for the value that its key has now. The shard hears of a version that is accepted, so that the next user of
 * the cached key does not take this guard for a check of the old one. */
static bool guard_follows(struct txn *t, struct guard *guard, const struct txn_value *now)
{
    if (guard->version == (now->found ? now->version : 0)) return true;
    uint64_t since = now->found ? compatible_since(now->value) : 0;
    if (guard->only_locks) since &= ~COMPATIBLE_FOR_LOCKS; /* for any other guard, the flag makes it too late */
    if (since == 0 || since > guard->version || now->version > t->checks.accepts_until) return false;
    if (!guard->only_reads) guard->version = now->version; /* which may yet be compared with an earlier value */
    t->checks.guards_advanced++;
    data_note_guarded(t->data, guard->table, now->version);
    return true;
}

/* For a guard whose key has changed: see read_guards.h. */
static enum status check_guard_at(struct data_session *s, const struct table_ref *table, struct guard *guard,
                                  hlc_t read_ts, struct error *err)
{
    if (guard->only_reads && read_ts != 0 && s->txn->checks.accepts_until == COMPATIBLE_ALL) {
        struct buf results = {0};
        struct fetched then = {.key = buf_view(&guard->key)};
        struct fetch f = {
            .table = table, .keys = &then, .count = 1, .read_ts = read_ts, .unguarded = true, .results = &results};
        enum status st = fetch_run(s, &f, err);
        guard->is_outdated = st == ST_OK && guard_follows(s->txn, guard, &then.value);
        results_clear(&results);
        if (st != ST_OK || guard->is_outdated) return st;
    }
    return error_set(err, ST_STALE, "a concurrent transaction changed the schema");
}

/* Reads the guards that were last read before `before`, at a time that is not below `above`. */
static enum status read_guards(struct data_session *s, const struct table_ref *table, hlc_t before, hlc_t above,
                               hlc_t read_ts, struct error *err)
{
    struct txn *t = s->txn;
    struct guard *guards = BUF_ITEMS(t->checks.guards, struct guard);
    struct buf results = {0};
    struct fetch f = {.table = table,
                      .flags = t->checks.accepts_until != 0 ? 0 : TXN_FLAG_KEYS_ONLY,
                      .unguarded = true,
                      .above = above,
                      .results = &results};
    f.keys = mem_alloc((BUF_COUNT(t->checks.guards, struct guard) + 1) * sizeof *f.keys);
    for (size_t i = 0; i < BUF_COUNT(t->checks.guards, struct guard); i++)
        if (guards[i].table == table->id && !guards[i].is_outdated && guards[i].read_at < before)
            f.keys[f.count++] = (struct fetched){.key = buf_view(&guards[i].key), .index = i};
    enum status st = fetch_run(s, &f, err);
    for (const struct fetched *key = f.keys; key < f.keys + f.count && st == ST_OK; key++) {
        struct guard *guard = &guards[key->index];
        bool is_unchanged = key->value.found && key->value.version == guard->version;
        if (guard_follows(t, guard, &key->value)) guard->read_at = key->read_at;
        else st = check_guard_at(s, table, guard, read_ts, err);
        if (is_unchanged) guard_note_read(s->data, guard);
    }
    mem_free(f.keys);
    results_clear(&results);
    return st;
}

enum status guards_refresh(struct data_session *s, const struct table_ref *table, hlc_t changed_at, hlc_t read_ts,
                           struct error *err)
{
    data_note_guarded(s->data, table->id, changed_at);
    return read_guards(s, table, changed_at, changed_at, read_ts, err);
}

enum status guards_read_again(struct data_session *s, const struct table_ref *table, struct error *err)
{
    return read_guards(s, table, UINT64_MAX, s->token, 0, err);
}

/* ---- data_get ---- */

struct get {
    struct fetch fetch;
    unsigned flags; /* enum data_read_flags */
    struct data_value *values;
    struct data_choice *choice; /* or NULL */
    bool confirms;              /* it takes locks that the commit must have confirmed */
};

/* Answers a key from the transaction's own writes. It has to be fetched unless that is all there is to do. */
static enum status read_own_write(struct txn *t, struct get *g, struct bytes key, size_t index, struct error *err)
{
    struct key_state own = {0};
    enum status st = t->written.has_any ? write_set_find(t->writes, txn_key(t, g->fetch.table, key), &own, err) : ST_OK;
    struct data_value *value = &g->values[index];
    *value = (struct data_value){0};
    bool after_mark = g->flags & DATA_BEFORE_MARK && own.sequence > t->written.mark;
    if (st == ST_OK && after_mark && g->fetch.lock == LOCK_NONE)
        st = write_set_find_as_of(t->writes, txn_key(t, g->fetch.table, key), t->written.mark, &own, err);
    if (st != ST_OK) return st;
    if (own.write.kind != 0) {
        struct buf copy = {0};
        if (!(g->flags & DATA_KEYS_ONLY)) buf_put_bytes(&copy, own.write.value);
        *value = (struct data_value){
            .found = own.write.kind != ITEM_DELETE, .value = buf_view(&copy), .version = DATA_OWN_VERSION};
        if (copy.n != 0) results_keep(g->fetch.results, &copy);
    }
    value->skipped = after_mark && g->fetch.lock != LOCK_NONE;
    bool needs_stronger_lock = (own.checks.lock != LOCK_NONE || g->flags & DATA_LOCK_WRITTEN) &&
                               own.checks.lock < g->fetch.lock;
    if (own.write.kind == 0 || needs_stronger_lock)
        g->fetch.keys[g->fetch.count++] = (struct fetched){.key = key, .index = index};
    return ST_OK;
}

static enum status choose_read_time(struct data_session *s, struct get *g, struct error *err)
{
    struct txn *t = s->txn;
    bool locking = g->fetch.lock != LOCK_NONE;
    if (locking && t->options.as_of != 0) return error_set(err, ST_INVALID, "a transaction at a past time cannot lock");
    g->fetch.loose = !locking && !(g->flags & (DATA_VALIDATE | DATA_PREFETCH)) && txn_reads_loosely(s);
    bool newest = g->flags & DATA_LATEST || g->fetch.loose || (locking && t->options.isolation == TXN_READ_COMMITTED);
    /* A serializable transaction that starts with a lock can wait for it, and take its snapshot later. */
    newest = newest || (locking && t->options.isolation == TXN_SERIALIZABLE && t->reads.snapshot == 0);
    if (newest && t->options.as_of == 0) return ST_OK;
    g->fetch.follow = locking ? NULL : t->reads.followed.asked;
    g->fetch.first_read = locking ? NOT_FIRST_READ : first_read_of(s, g->fetch.table);
    if (g->fetch.first_read != NOT_FIRST_READ) return ST_OK;
    enum status st = snapshot_for_read(s, g->fetch.table, err);
    read_at_snapshot(t, &g->fetch);
    return st;
}

static void note_retakable(struct txn *t, hlc_t granted_at)
{
    t->locks.retake.since = t->locks.retake.since != 0 ? MIN(t->locks.retake.since, granted_at) : granted_at;
}

static enum status take_fetched(struct txn *t, const struct get *g, const struct fetched *key, struct error *err)
{
    struct data_value *value = &g->values[key->index];
    const struct txn_value *read = &key->value;
    bool relies_on_lock = (g->flags & (DATA_LOCK_NOT_KEPT | DATA_LOCK_UNCONFIRMED)) == 0;
    struct key_checks checks = {.lock = relies_on_lock ? g->fetch.lock : LOCK_NONE,
                                .version = read->found ? read->version : 0,
                                .read_at = key->read_at};
    if (key->skipped) {
        *value = (struct data_value){.skipped = true};
        return ST_OK;
    }
    if (!MUTATION("snapshot_moves_below_value")) first_read_note(t, read->version);
    if (value->version != DATA_OWN_VERSION)
        *value = (struct data_value){read->found, false, read->value, checks.version, key->read_at};
    if (g->flags & DATA_PREFETCH) return ST_OK;
    bool serializable = t->options.isolation == TXN_SERIALIZABLE && t->options.as_of == 0;
    if (checks.lock == LOCK_NONE && !serializable && !(g->flags & DATA_VALIDATE)) return ST_OK;
    /* The commit would fail. Failing now keeps the caller from blaming the client, as for a duplicate that it had looked for. */
    if (serializable && t->reads.snapshot != 0 && checks.version > t->reads.snapshot) {
        enum status st = txn_check_earlier_reads(t, g->fetch.table, key->key, checks.version, err);
        if (st != ST_OK) return st;
    }
    if (g->confirms && relies_on_lock) {
        checks.locked_at = key->read_at;
        checks.may_retake = (g->flags & DATA_LOCK_RETAKEN) != 0;
        if (checks.may_retake) note_retakable(t, key->read_at);
        t->locks.need_confirming = true;
        if (!key->was_locked) locked_values_add(t, &g->fetch, key);
    }
    if (checks.lock >= LOCK_UPDATE && g->fetch.fields.n == 0) patch_bases_add(t, g->fetch.table, key->key, read);
    /* At SERIALIZABLE the value counts as read too, unless it was not asked for. */
    checks.must_exist = checks.lock == LOCK_KEY_SHARE && read->found;
    checks.has_version = !checks.must_exist || (serializable && !(g->flags & (DATA_KEYS_ONLY | DATA_LATEST)));
    t->checks.validates_reads = t->checks.validates_reads || g->flags & DATA_VALIDATE ||
                                (serializable && g->fetch.read_ts == 0);
    return txn_add_checks(t, g->fetch.table, key->key, &checks, err);
}

/* Leaves in the fetch only the keys that are examined. The leader chooses among the first ones that the transaction has not written. */
static enum status choose_keys(struct data_session *s, struct get *g, size_t count, struct error *err)
{
    struct fetch *f = &g->fetch;
    size_t unwritten = 0;
    while (unwritten < f->count && f->keys[unwritten].index == unwritten && !g->values[unwritten].version) unwritten++;
    if (unwritten != 0) {
        f->count = unwritten;
        enum status st = fetch_choose_free(s, f, g->choice, err);
        g->choice->examined = f->count;
        return st;
    }
    g->choice->examined = MIN(count, g->choice->wanted);
    while (f->count != 0 && f->keys[f->count - 1].index >= g->choice->examined) f->count--;
    return ST_OK;
}

/* Leaves in the fetch only the keys that it has locked. One key alone is left to the caller's next call. */
static enum status lock_ahead(struct data_session *s, struct fetch *f, struct error *err)
{
    size_t kept = 0;
    locked_values_answer(s->txn, f);
    for (size_t i = 0; i < f->count; i++)
        if (!f->keys[i].done) f->keys[kept++] = f->keys[i];
    f->count = kept > 1 ? kept : 0;
    return f->count != 0 ? fetch_choose_free(s, f, NULL, err) : ST_OK;
}

/* Reads that go out together could each come back with another time. */
static void narrow_if_possible(struct data_session *s, struct fetch *f)
{
    if (f->read_ts == 0 || f->lock != LOCK_NONE || f->follow != NULL || !first_read_may_narrow(s->txn, f->table))
        return;
    struct point at = table_point(f->table, f->keys[0].key);
    struct partition_ref partition = table_partition(s->data, f->table, &at);
    for (const struct fetched *key = f->keys; key < f->keys + f->count; key++) {
        at = table_point(f->table, key->key);
        if (key->done || !point_in(&at, &partition.lo, &partition.hi)) return;
    }
    f->first_read = NARROWING_READ;
    f->read_ts = 0;
    f->uncertain = false;
}

static enum status get_keys(struct data_session *s, struct get *g, const struct bytes *keys, size_t count,
                            struct error *err)
{
    enum status st = ST_OK;
    for (size_t i = 0; i < count && st == ST_OK; i++) {
        if (keys[i].n > DATA_KEY_MAX)
            return error_set(err, ST_TOO_LARGE, "a key is longer than %u bytes", DATA_KEY_MAX);
        st = read_own_write(s->txn, g, keys[i], i, err);
        if (st == ST_OK)
            st = snapshot_note_read(s->txn, g->fetch.table->id, (struct data_range){keys[i], keys[i]}, err);
    }
    if (st == ST_OK && g->fetch.count != 0) st = choose_read_time(s, g, err);
    if (st == ST_OK && g->choice != NULL) st = choose_keys(s, g, count, err);
    if (st == ST_OK && g->flags & GET_AHEAD) st = lock_ahead(s, &g->fetch, err);
    if (st == ST_OK && g->fetch.read_ts != 0) followed_answer(s->txn, &g->fetch);
    if (st == ST_OK && g->confirms) locked_values_answer(s->txn, &g->fetch);
    if (st == ST_OK) narrow_if_possible(s, &g->fetch);
    if (st == ST_OK) st = fetch_unless_scanned(s, &g->fetch, err);
    for (size_t i = 0; i < g->fetch.count && st == ST_OK; i++) st = take_fetched(s->txn, g, &g->fetch.keys[i], err);
    return st;
}

static enum status get(struct data_session *s, uint32_t table_id, const struct bytes *keys, size_t count,
                       enum data_lock lock, unsigned flags, struct data_choice *choice, struct bytes fields,
                       struct data_value *out, struct error *err)
{
    bool implicit = txn_begin_implicit(s);
    struct table_ref table;
    struct fetched one;
    struct buf results = {0};
    /* A statement that has waited must keep its snapshot, which the holder's commit would end if it were tentative. */
    bool restarts_to_wait = lock != DATA_NO_LOCK && !(flags & (DATA_NOWAIT | DATA_SKIP_LOCKED | GET_ADVISORY)) &&
                            txn_snapshot_is_tentative(s);
    struct get g = {.fetch = {.table = &table,
                              .keys = count > 1 ? mem_alloc(count * sizeof one) : &one,
                              .lock = (enum lock_mode)lock,
                              .flags = (flags & DATA_KEYS_ONLY ? TXN_FLAG_KEYS_ONLY : 0) |
                                       (flags & DATA_NOWAIT || restarts_to_wait ? TXN_FLAG_NOWAIT : 0) |
                                       (flags & DATA_LOCK_NOT_KEPT ? TXN_FLAG_INSTANT : 0) |
                                       (flags & GET_ADVISORY ? TXN_FLAG_ADVISORY : 0),
                              .skip_locked = (flags & DATA_SKIP_LOCKED) != 0,
                              .unguarded = (flags & DATA_PREFETCH) != 0,
                              .above = flags & DATA_AFTER_TOKEN ? s->token : 0,
                              .fields = fields,
                              .results = &results},
                    .flags = flags | (implicit && count == 1 ? DATA_LATEST : 0),
                    .values = out,
                    .choice = choice,
                    .confirms = lock != DATA_NO_LOCK && !implicit};
    enum status st = session_table(s, table_id, TABLE_READ, &table, err);
    if (st == ST_OK) st = get_keys(s, &g, keys, count, err);
    if (st == ST_LOCKED && restarts_to_wait) st = txn_restart(s, err);
    s->txn->reads.followed.asked = NULL;
    if (count > 1) mem_free(g.fetch.keys);
    results_clear(&s->results); /* only now: the keys may have pointed into them */
    s->results = results;
    return txn_end_call(s, implicit, st, err);
}

enum status data_get(struct data_session *s, uint32_t table, const struct bytes *keys, size_t count,
                     enum data_lock lock, unsigned flags, struct data_value *out, struct error *err)
{
    return get(s, table, keys, count, lock, flags, NULL, (struct bytes){0}, out, err);
}

enum status data_get_fields(struct data_session *s, uint32_t table, const struct bytes *keys, size_t count,
                            enum data_lock lock, struct bytes fields, unsigned flags, struct data_value *out,
                            struct error *err)
{
    if (lock != DATA_NO_LOCK && !gate_has_feature(s->data->gate, FEATURE_LONG_VALUES)) fields = (struct bytes){0};
    return get(s, table, keys, count, lock, flags, NULL, fields, out, err);
}

enum status data_get_first_free(struct data_session *s, uint32_t table, const struct bytes *keys, size_t count,
                                enum data_lock lock, unsigned flags, struct data_choice *choice, struct data_value *out,
                                struct error *err)
{
    ASSERT(s->txn != NULL && lock != DATA_NO_LOCK && count != 0 && choice->wanted != 0);
    return get(s, table, keys, count, lock, flags | DATA_SKIP_LOCKED, choice, (struct bytes){0}, out, err);
}

enum status data_share_ahead(struct data_session *s, uint32_t table, const struct bytes *keys, size_t count,
                             struct error *err)
{
    struct data_value ignored[DATA_SHARED_AHEAD_MAX];
    ASSERT(s->txn != NULL && count <= DATA_SHARED_AHEAD_MAX);
    return get(s, table, keys, count, DATA_KEY_SHARE, DATA_LATEST | DATA_KEYS_ONLY | DATA_SKIP_LOCKED | GET_AHEAD, NULL,
               (struct bytes){0}, ignored, err);
}

enum status data_lock_advisory(struct data_session *s, uint32_t table, struct bytes key, enum data_lock lock,
                               unsigned flags, struct error *err)
{
    struct data_value ignored;
    ASSERT(s->txn != NULL && (flags & ~(unsigned)DATA_NOWAIT) == 0);
    return data_get(s, table, &key, 1, lock, flags | GET_ADVISORY | DATA_LATEST, &ignored, err);
}

/* ---- ranges ---- */

/* The partition from `at` up to `end` has granted its part of the range. */
static void note_range_lock(struct txn *t, uint32_t table, struct data_range range, const struct point *at,
                            const struct point *end, hlc_t since, bool may_retake)
{
    struct range_lock lock = {
        .table = table, .since = since, .savepoint = t->locks.savepoint, .may_retake = may_retake};
    if (bytes_compare(range.lo, point_unit(at)) < 0) range.lo = point_unit(at);
    if (end->slot == SLOT_ORDERED && (range.hi.n == 0 || bytes_compare(point_unit(end), range.hi) < 0))
        range.hi = point_unit(end);
    if (range.hi.n != 0 && bytes_compare(range.lo, range.hi) >= 0) return;
    for (size_t i = 0; i < BUF_COUNT(t->locks.of_ranges, struct range_lock); i++) {
        const struct range_lock *known = &BUF_ITEMS(t->locks.of_ranges, struct range_lock)[i];
        if (known->table == table && known->may_retake == may_retake && bytes_equal(buf_view(&known->lo), range.lo) &&
            bytes_equal(buf_view(&known->hi), range.hi))
            return;
    }
    buf_put_bytes(&lock.lo, range.lo);
    buf_put_bytes(&lock.hi, range.hi);
    buf_put(&t->locks.of_ranges, &lock, sizeof lock);
    if (may_retake) note_retakable(t, since);
    t->locks.need_confirming = true;
}

static void build_range_lock(struct txn *t, const struct table_ref *table, struct data_range range, unsigned flags,
                             const struct point *at, struct call *out)
{
    struct txn_address to = table_address(table, at);
    heartbeat_add_site(t, table, at);
    struct txn_header header = txn_header_for(t, table->id,
                                              (flags & DATA_NOWAIT ? TXN_FLAG_NOWAIT : 0) | TXN_FLAG_CONFIRMS);
    savepoint_name(t, &header);
    call_init(out, &to, TXN_OP_LOCK_RANGE, header);
    txn_waiter_put(&t->beat.waiter, &out->request.body);
    buf_put_lp(&out->request.body, range.lo);
    buf_put_lp(&out->request.body, range.hi);
}

static bool range_goes_on_at(struct data_range range, const struct point *at)
{
    return at->slot == SLOT_ORDERED && (range.hi.n == 0 || bytes_compare(point_unit(at), range.hi) < 0);
}

/* Locks the range in the partition that has `at`, and moves `at` to that partition's end. */
static enum status lock_range_at(struct data_session *s, const struct table_ref *table, struct data_range range,
                                 unsigned flags, struct point *at, struct lock_wait *wait, struct error *err)
{
    struct txn *t = s->txn;
    struct call c;
    uint64_t asked_ns = env_now_ns(s->data->env);
    build_range_lock(t, table, range, flags, at, &c);
    wait->reclaims = reclaim_count(t);
    session_calls_run(s, &c, 1);
    enum status st = ST_OK;
    if (c.status == ST_OK && c.answer.verdict == VERDICT_LOCKED) {
        st = flags & DATA_NOWAIT ? refuse_locked(err) : still_locked(s, &c, wait, asked_ns, err);
    } else if (c.status == ST_OK && c.answer.verdict == VERDICT_BLOCKED) {
        st = still_blocked(s, &c, wait, asked_ns, err);
    } else if (c.status != ST_OK || c.answer.verdict != VERDICT_OK) {
        st = call_error(&c, err);
    } else if (point_compare(&c.request.seen_hi, at) > 0 && wait->reclaims == reclaim_count(t)) {
        note_range_lock(t, table->id, range, at, &c.request.seen_hi, c.answer.number, (flags & DATA_LOCK_RETAKEN) != 0);
        data_see(s, c.answer.number);
        *at = c.request.seen_hi;
    }
    call_deinit(&c);
    return st;
}

enum status data_lock_range(struct data_session *s, uint32_t table_id, struct data_range range, unsigned flags,
                            struct error *err)
{
    struct table_ref table;
    struct lock_wait wait = {0};
    ASSERT(s->txn != NULL);
    enum status st = session_table(s, table_id, TABLE_WRITE, &table, err);
    if (st != ST_OK) return st;
    if (!place_ordered(table.by)) return error_set(err, ST_UNSUPPORTED, "only an ordered table has ranges of keys");
    struct point at = table_point(&table, range.lo);
    begin_wait(s->txn);
    while (st == ST_OK && range_goes_on_at(range, &at)) {
        st = session_check(s, err);
        if (st == ST_OK) st = lock_range_at(s, &table, range, flags, &at, &wait, err);
    }
    end_wait(s, &wait, st);
    if (st == ST_OK && s->cancelled) st = session_check(s, err);
    return txn_end_call(s, false, st, err);
}

/* The part of a range in one partition, by this node's map. */
struct range_part {
    const struct data_range *range;
    struct point lo, hi;
    bool is_locked;
    hlc_t first_asked; /* by the partition's clock, for data_await_pieces */
};
enum { PARTS_AT_ONCE = 256 };

static void cut_into_parts(struct data_session *s, const struct table_ref *table, const struct data_range *ranges,
                           size_t count, struct buf *out)
{
    ASSERT(place_ordered(table->by));
    for (const struct data_range *range = ranges; range < ranges + count; range++) {
        struct range_part part = {range, table_point(table, range->lo)};
        for (; range_goes_on_at(*range, &part.lo); part.lo = part.hi) {
            part.hi = table_partition(s->data, table, &part.lo).hi;
            buf_put(out, &part, sizeof part);
        }
    }
}

static enum status lock_free_parts(struct data_session *s, const struct table_ref *table, struct range_part *parts,
                                   size_t count, unsigned flags, struct error *err)
{
    struct txn *t = s->txn;
    struct call *calls = mem_alloc(count * sizeof *calls);
    struct lock_wait wait = {.reclaims = reclaim_count(t)};
    enum status st = ST_OK;
    begin_wait(t);
    for (size_t i = 0; i < count; i++)
        build_range_lock(t, table, *parts[i].range, flags | DATA_NOWAIT, &parts[i].lo, &calls[i]);
    session_calls_run(s, calls, count);
    for (size_t i = 0; i < count; i++) {
        const struct call *c = &calls[i];
        const struct point *end = &c->request.seen_hi;
        if (c->status != ST_OK && st == ST_OK) st = call_error(c, err);
        if (c->status == ST_OK && c->answer.verdict == VERDICT_OK && wait.reclaims == reclaim_count(t) &&
            point_compare(end, &parts[i].lo) > 0) {
            note_range_lock(t, table->id, *parts[i].range, &parts[i].lo, end, c->answer.number,
                            (flags & DATA_LOCK_RETAKEN) != 0);
            data_see(s, c->answer.number);
            parts[i].is_locked = point_compare(end, &parts[i].hi) >= 0;
        }
        call_deinit(&calls[i]);
    }
    mem_free(calls);
    end_wait(s, &wait, st);
    return txn_end_call(s, false, st, err);
}

enum status data_lock_ranges(struct data_session *s, uint32_t table_id, const struct data_range *ranges, size_t count,
                             unsigned flags, struct error *err)
{
    struct table_ref table;
    struct buf list = {0};
    ASSERT(s->txn != NULL);
    enum status st = session_table(s, table_id, TABLE_WRITE, &table, err);
    if (st == ST_OK) cut_into_parts(s, &table, ranges, count, &list);
    struct range_part *parts = BUF_ITEMS(list, struct range_part);
    size_t total = BUF_COUNT(list, struct range_part);
    bool is_at_once = flags & DATA_LOCK_AT_ONCE && total > 1;
    for (size_t i = 0; is_at_once && i < total && st == ST_OK && (st = session_check(s, err)) == ST_OK;
         i += PARTS_AT_ONCE)
        st = lock_free_parts(s, &table, parts + i, MIN(total - i, (size_t)PARTS_AT_ONCE), flags, err);
    const struct data_range *awaited = NULL;
    for (size_t i = 0; st == ST_OK && i < total; i++) {
        if (parts[i].is_locked || parts[i].range == awaited) continue;
        awaited = parts[i].range;
        st = data_lock_range(s, table_id, *awaited, flags, err);
    }
    buf_deinit(&list);
    return st;
}

static void build_await_pieces(const struct table_ref *table, const struct range_part *part, struct call *out)
{
    struct txn_address to = table_address(table, &part->lo);
    call_init(out, &to, TXN_OP_AWAIT, (struct txn_header){.owner = 1});
    buf_put_u8(&out->request.body, AWAIT_PIECES);
    buf_put_varint(&out->request.body, part->first_asked);
    buf_put_lp(&out->request.body, part->range->lo);
    buf_put_lp(&out->request.body, part->range->hi);
}

/* Asks about the last parts of the list, and removes those that have nothing left to write. *out_waits: some have stayed. */
static enum status drop_written_parts(struct data_session *s, const struct table_ref *table, struct buf *list,
                                      bool *out_waits, struct error *err)
{
    size_t count = MIN(BUF_COUNT(*list, struct range_part), (size_t)PARTS_AT_ONCE), kept = 0;
    struct range_part *parts = BUF_ITEMS(*list, struct range_part) + BUF_COUNT(*list, struct range_part) - count;
    struct call *calls = mem_alloc(count * sizeof *calls);
    enum status st = ST_OK;
    for (size_t i = 0; i < count; i++) build_await_pieces(table, &parts[i], &calls[i]);
    session_calls_run(s, calls, count);
    for (size_t i = 0; i < count; i++) {
        if (calls[i].status != ST_OK && st == ST_OK) st = call_error(&calls[i], err);
        if (calls[i].status == ST_OK && calls[i].answer.verdict == VERDICT_BLOCKED) {
            parts[i].first_asked = calls[i].answer.number;
            parts[kept++] = parts[i];
        }
        call_deinit(&calls[i]);
    }
    mem_free(calls);
    list->n -= (count - kept) * sizeof *parts;
    *out_waits = kept != 0;
    return st;
}

enum status data_await_pieces(struct data_session *s, uint32_t table_id, const struct data_range *ranges, size_t count,
                              struct error *err)
{
    struct table_ref table;
    struct buf list = {0};
    struct lock_wait wait = {0};
    if (!gate_has_feature(s->data->gate, FEATURE_PUSHED_COMMITS)) return ST_OK;
    enum status st = table_ref_of(s->data, table_id, &table, err);
    if (st == ST_OK && place_ordered(table.by)) cut_into_parts(s, &table, ranges, count, &list);
    for (unsigned round = 0; st == ST_OK && list.n != 0; round++) {
        uint64_t asked_ns = env_now_ns(s->data->env);
        bool waits;
        st = drop_written_parts(s, &table, &list, &waits, err);
        if (st == ST_OK && waits) st = session_back_off(s, round, err);
        if (st == ST_OK && waits) st = check_lock_timeout(s, &wait, asked_ns, err);
    }
    buf_deinit(&list);
    return st;
}
