/* replica_sweep.c - the leader's housekeeping: finds expired keys, elements of dead collections and history that is over, and
 * proposes their removal.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Reads look at applied rows without changing them; what they find becomes ordinary ops, applied by every replica alike, each
 * bounded. One round of each kind is under way at a time; a counter of zero costs nothing.
 *
 * The leader's sweep drops history below the watermark, and speeds up with the amount that it finds overdue. It reads
 * on a worker, because it has to step over the engine's tombstones of what it dropped before, and after each round it
 * rests for 20 times as long as the reads took, up to 10 seconds. A watermark that has fallen behind waits three
 * seconds before it catches up, so that readers can pin their snapshots at a new leader. */
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog_hold.h"
#include "model/catalog/catalog_space.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "model/txn/txn_erase.h"
#include "replica/eviction.h"
#include "replica/host/host_internal.h"
#include "replica/read_only.h"
#include "replica/replica_lead_internal.h"
#include "replica/serve/long_awaits.h"
#include "replica/txn/txn_leader.h"
#include "table/place.h"
#define FOUND_MAX                64   /* slots or incarnations of one look */
#define GARBAGE_FOUND_MAX        256  /* … in a partition that has more garbage than that */
#define ROWS_MAX                 256  /* rows or keys that one op removes */
#define EXAMINE_MAX              4096 /* history rows that one look goes through */
#define HISTORY_ROWS_MAX         2048 /* history rows that one op drops */
#define NEIGHBOURS_MIN           256u /* of those, without one between them that stays: then they go by range */
#define SIMULATED_NEIGHBOURS_MIN 8u

#define WRITERS_BYTES_MIN        4096 /* written since the last batch of history: then the next one follows at once */
#define HISTORY_REST             20   /* times as long as a round's looks took */
#define HISTORY_REST_MAX_NS      (10 * NS_PER_S)
#define HISTORY_A_REST           256 /* times as long as the rest after a batch that has found nothing */
#define VAIN_ROUNDS_APART_NS     (60 * NS_PER_S)
#define HURRY_NS                 (2 * NS_PER_S)
#define AWAITED_RETENTION_MS_MAX 60000u /* replica_has_swept waits for a shorter one to pass */
#define PIN_AGAIN_NS             (3 * NS_PER_S)
#define PRESSED_RETENTION_MS     5000u /* the least snapshot-history: readers have pinned their snapshots by then */

struct sweep {
    struct replica_request request;
    struct replica *replica;
    struct buf op;
    unsigned looks_left; /* of a look: how many may follow it at once, while each finds much */
};

static void proposed(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct sweep *s = CONTAINER_OF(q, struct sweep, request);
    (void)st;
    (void)maybe;
    (void)result;
    s->replica->sweep.proposals--;
    buf_deinit(&s->op);
    mem_free(s);
}

/* NULL: it was refused. */
static struct sweep *submit(struct replica *r, const struct op *op,
                            void (*done)(struct replica_request *q, enum status st, bool maybe, struct bytes result))
{
    struct sweep *s = mem_zalloc(sizeof *s);
    op_encode(op, &s->op);
    s->replica = r;
    s->request = (struct replica_request){.kind = op->flags & OP_READ ? REPLICA_READ : REPLICA_WRITE,
                                          .at = r->lo,
                                          .op = buf_view(&s->op),
                                          .own = true,
                                          .done = done};
    if (replica_submit(r, &s->request) == ST_OK) {
        r->sweep.proposals++;
        return s;
    }
    buf_deinit(&s->op);
    mem_free(s);
    return NULL;
}

static void propose(struct replica *r, uint16_t opcode, struct bytes body)
{
    submit(r, &(struct op){.semantics = OP_SEMANTICS, .opcode = opcode, .body = body}, proposed);
}

static void remove_garbage(struct replica *r, struct reader in, uint64_t count)
{
    struct buf body = {0};
    for (uint64_t i = 0; i + 1 < count; i += 2) {
        struct result place, incarnation;
        if (!result_next(&in, &place) || !result_next(&in, &incarnation)) break;
        buf_clear(&body);
        struct point at = kv_found_point(&place);
        kv_build_clean(&body, &at, (uint64_t)incarnation.number, ROWS_MAX);
        propose(r, KV_CLEAN, buf_view(&body));
    }
    buf_deinit(&body);
}

static void remove_expired(struct replica *r, struct reader in, uint64_t count)
{
    struct buf body = {0};
    struct point points[FOUND_MAX];
    struct result place;
    size_t n = 0;
    while (n < MIN(count, FOUND_MAX) && result_next(&in, &place)) points[n++] = kv_found_point(&place);
    if (n == 0) return;
    kv_build_expire_sweep(&body, points, n, ROWS_MAX);
    propose(r, KV_EXPIRE_SWEEP, buf_view(&body));
    buf_deinit(&body);
}

static struct point *sweep_position(struct replica *r, uint16_t opcode)
{
    return opcode == KV_GARBAGE_FIND ? &r->sweep.at->garbage : &r->sweep.at->expired;
}

/* A look gets through a few hundred slots. An automatic table has all slots in one partition, which must therefore look as often as
 * the usual number of partitions would together. */
static unsigned looks_per_interval(const struct replica *r)
{
    const struct catalog *catalog = r->host->catalog;
    const struct catalog_table *table = catalog != NULL ? catalog_table_of_rows(catalog, r->table) : NULL;
    if (table == NULL || !definition_is_automatic(&table->is) || place_ordered(r->by)) return 1;
    return MAX(1u, (unsigned)(r->hi.slot - r->lo.slot) * TABLE_PARTITIONS_USUAL / SLOTS);
}

static void keep_pace(struct replica *r)
{
    r->sweep.due_ns = MIN(r->sweep.due_ns, host_now(r->host) + r->host->limits.sweep_ns / looks_per_interval(r));
}

static bool is_amid_round(const struct replica *r)
{
    return (r->counters.garbage > 0 && r->sweep.at->garbage.slot > r->lo.slot) ||
           (r->counters.expires > 0 && r->sweep.at->expired.slot > r->lo.slot);
}

static bool has_much_garbage(const struct replica *r) { return r->counters.garbage > GARBAGE_FOUND_MAX; }

static struct op next_look(struct replica *r, uint16_t opcode, struct buf *body)
{
    struct point *at = sweep_position(r, opcode);
    if (!point_in(at, &r->lo, &r->hi)) *at = r->lo;
    bool is_behind = opcode == KV_GARBAGE_FIND && has_much_garbage(r);
    kv_build_find(body, at, is_behind ? GARBAGE_FOUND_MAX : FOUND_MAX);
    return (struct op){.semantics = OP_SEMANTICS, .opcode = opcode, .flags = OP_READ, .body = buf_view(body)};
}

static void found_later(struct replica_request *q, enum status st, bool maybe, struct bytes result);

static bool queue_look(struct replica *r, uint16_t opcode, unsigned looks_left)
{
    struct buf body = {0};
    struct op op = next_look(r, opcode, &body);
    struct sweep *s = submit(r, &op, found_later);
    buf_deinit(&body);
    if (s == NULL) return false;
    s->looks_left = looks_left;
    r->jobs++;
    return true;
}

/* The result of KV_GARBAGE_FIND or KV_EXPIRED_FIND: where to go on, and a list of work. */
static void take_found(struct replica *r, uint16_t opcode, struct bytes result, unsigned looks_left)
{
    struct result pair, next, list;
    struct reader in = reader_of(result);
    if (!result_next(&in, &pair) || pair.tag != 'a' || !result_next(&in, &next) || !result_next(&in, &list)) return;
    if ((next.tag != 'i' && next.tag != 'b') || list.tag != 'a') return;
    bool ends_round = next.tag == 'i' && next.number < 0;
    *sweep_position(r, opcode) = ends_round ? r->lo : kv_found_point(&next);
    if (opcode == KV_GARBAGE_FIND) remove_garbage(r, in, list.count);
    else remove_expired(r, in, list.count);
    if (list.count >= FOUND_MAX && !ends_round && looks_left != 0) queue_look(r, opcode, looks_left - 1);
}

static void found_later(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct sweep *s = CONTAINER_OF(q, struct sweep, request);
    struct op op;
    struct replica *r = s->replica;
    unsigned before = r->sweep.proposals;
    if (st == ST_OK && op_decode(buf_view(&s->op), &op)) take_found(r, op.opcode, result, s->looks_left);
    if (r->sweep.proposals != before)
        r->sweep.due_ns = host_now(r->host) + r->host->limits.sweep_ns / 20; /* there may be more */
    else if (st == ST_OK && is_amid_round(r)) keep_pace(r);
    r->jobs--;
    proposed(q, st, maybe, result);
}

/* Looks for work from the sweep's position on. If that needs the disk a worker does it: the rows between two finds may be
 * more than memory holds. Returns whether a worker does. */
static bool look(struct replica *r, uint16_t opcode)
{
    struct buf body = {0}, result = {0};
    struct op op = next_look(r, opcode, &body);
    unsigned looks_left = looks_per_interval(r) - 1;
    buf_clear(&r->host->stage.missing);
    bool on_disk = false;
    if (replica_read_leased(r, &op, &result)) take_found(r, opcode, buf_view(&result), looks_left);
    else on_disk = r->host->stage.missing.n != 0 && queue_look(r, opcode, looks_left);
    buf_deinit(&body);
    buf_deinit(&result);
    return on_disk;
}

/* The lock of a dead holder lasts until a new leader has found it. */
static void look_for_locks(struct replica *r)
{
    unsigned looks_left = looks_per_interval(r);
    do hold_look(r);
    while (--looks_left != 0 && hold_looks(r) && r->host->stage.missing.n == 0);
}

/* ---- history ---- */

static bool is_pressed(const struct replica *r)
{
    const struct host *h = r->host;
    if (disk_is_pressed(h->options.disk, host_now(r->host))) return true;
    const struct catalog_table *table = h->catalog != NULL ? catalog_table_of_rows(h->catalog, r->table) : NULL;
    return table != NULL && (space_restricted(h, definition_project(&table->is)) & RESTRICTED_HISTORY);
}

static bool is_hurried(const struct replica *r)
{
    return r->sweep.at != NULL && host_now(r->host) < r->sweep.at->hurried_until_ns;
}

/* Users have chosen the history of their own tables. That of an internal table gives way to a full disk. */
static uint64_t kept_ms(const struct replica *r)
{
    const struct catalog *catalog = r->host->catalog;
    const struct catalog_table *table = catalog != NULL && is_pressed(r) ? catalog_table_of_rows(catalog, r->table)
                                                                         : NULL;
    bool gives_way = table != NULL && definition_is_internal(&table->is);
    return gives_way ? MIN(r->counters.retention_ms, PRESSED_RETENTION_MS) : r->counters.retention_ms;
}

/* The watermark rises in steps, so that an idle partition does not write an entry a second. */
static uint64_t step_ms(uint64_t retention_ms) { return MAX(1000, retention_ms / 16); }

static bool erase_waits(const struct replica *r)
{
    return r->sweep.at != NULL && !erase_is_due(&r->counters, r->sweep.at->watermark_wanted);
}

/* The watermark of a partition without history rows stands still, unless somebody waits for it. */
bool replica_may_erase(struct replica *r, hlc_t retired)
{
    if (erase_is_due(&r->counters, retired) || MUTATION("erased_above_a_snapshot")) return true;
    if (r->sweep.at == NULL) r->sweep.at = mem_zalloc(sizeof *r->sweep.at);
    r->sweep.at->watermark_wanted = MAX(r->sweep.at->watermark_wanted, retired);
    return false;
}

/* Long readers hold the watermark with pins in the leader's memory. A watermark that has fallen behind may be passing readers that
 * this leader has not heard of: it is new, a pin has lapsed, or the partition was idle and gave out an old time as a snapshot. So
 * the watermark waits for their pins before it leaps. */
static uint64_t watermark_allowed_ms(struct replica *r, uint64_t target_ms)
{
    const struct op_counters *c = &r->counters;
    uint64_t now_ns = host_now(r->host);
    if (is_pressed(r) || erase_waits(r)) awaits_unpin(r, hlc_from_ms(target_ms));
    hlc_t of_transactions = txn_leader_pinned(r), of_awaits = awaits_pinned(r);
    uint64_t allowed_ms = MIN(target_ms, hlc_ms(MIN(of_transactions, of_awaits)));
    if (allowed_ms > hlc_ms(c->watermark) + 2 * step_ms(kept_ms(r))) {
        if (r->sweep.at->watermark_leaps_ns == 0) r->sweep.at->watermark_leaps_ns = now_ns + PIN_AGAIN_NS;
        if (now_ns < r->sweep.at->watermark_leaps_ns) return 0;
    }
    r->sweep.at->watermark_leaps_ns = 0;
    return allowed_ms;
}

static uint64_t retention_wanted_ms(const struct replica *r)
{
    if (!r->sweep.retention_known) return r->counters.retention_ms;
    return r->sweep.wanted_retention_ms == 0 && r->counters.hold_epoch != 0 ? HOLD_RETENTION_MS
                                                                            : r->sweep.wanted_retention_ms;
}

/* False if this node's catalog may lack a hold that the partition has been told of. */
static bool find_held(const struct replica *r, struct held *out)
{
    const struct catalog *catalog = r->host->catalog;
    *out = catalog_held(catalog, catalog != NULL ? catalog_table_of_rows(catalog, r->table) : NULL);
    return r->counters.hold_epoch <= (catalog != NULL ? catalog->epoch : 0);
}

/* The partitions of a repartitioned table were filled without versions. */
static void propose_hold(struct replica *r, enum hold_need need)
{
    const struct catalog_table *table = catalog_table_of_rows(r->host->catalog, r->table);
    bool from_birth = need == HOLD_NEEDS_VERSIONS && table->id == table->rows && catalog_table_is_own(table);
    struct buf body = {0};
    txn_header_put(&(struct txn_header){.at = r->lo, .owner = 1, .flags = from_birth ? HOLD_FLAG_FROM_BIRTH : 0},
                   &body);
    buf_put_varint(&body, r->host->catalog->epoch);
    buf_put_varint(&body, need);
    propose(r, TXN_OP_HOLD, buf_view(&body));
    buf_deinit(&body);
}

/* Other writes than transactions do not wait for a sweep. Had one come first, the log would not reach back to the table's creation, and
 * the archive would have a gap from there until it has copied the table whole. */
void replica_hold_from_birth(struct replica *r)
{
    struct held held;
    if (r->counters.versions_since != 0 || r->counters.last_delete != 0 || r->sweep.proposals != 0) return;
    if (r->table != TABLE_CATALOG && find_held(r, &held) && held.need == HOLD_NEEDS_VERSIONS)
        propose_hold(r, held.need);
}

/* A new partition takes no transaction before it has a retention, so its version log misses nothing. */
static bool raise_watermark(struct replica *r)
{
    const struct op_counters *c = &r->counters;
    struct buf body = {0};
    uint64_t now_ms = clock_guard_wall_ms(r->host->options.clock);
    uint64_t target_ms = now_ms - MIN(now_ms, kept_ms(r));
    struct held held;
    if (!find_held(r, &held)) return false;
    if (held.need != hold_need_met(c)) {
        propose_hold(r, held.need);
        return true;
    }
    if (!MUTATION("hold_ignored_by_sweep")) target_ms = MIN(target_ms, hlc_ms(held.position));
    target_ms = watermark_allowed_ms(r, target_ms);
    bool changed = retention_wanted_ms(r) != c->retention_ms;
    hlc_t next = c->watermark + hlc_from_ms(step_ms(kept_ms(r)));
    if (is_hurried(r) && r->sweep.at->hurried_to > c->watermark) next = MIN(next, r->sweep.at->hurried_to);
    bool due = c->retention_ms != 0 && hlc_from_ms(target_ms) >= next;
    if (changed || due) {
        kv_build_retention(&body, retention_wanted_ms(r), due ? hlc_from_ms(target_ms) : 0);
        propose(r, KV_RETENTION, buf_view(&body));
    }
    buf_deinit(&body);
    return changed || due;
}

/* The history sweep goes round the partition's history rows, one batch at a time. Its pace follows what it finds: while at least a
 * quarter of a batch can be dropped, the next batch follows at once. So at any write rate, at most about a quarter of the history
 * is overdue, and an idle partition costs one batch a second.
 *
 * Each round steps over the engine's tombstones of all that earlier rounds dropped, until a compaction removes them. They can be
 * millions, so a worker reads the batches, and the sweep rests after a round in proportion to the time that it took.
 *
 * When heavy writes end, a whole retention of history is still to be dropped, and what the sweep fell behind by. That work has no
 * writers to keep up with, so it rests between batches while the store has clients.
 *
 * A batch that finds nothing is followed by a rest that grows with the length of the history, which can then be a little longer.
 *
 * Rows become overdue when the watermark rises. So a round that has found nothing is not repeated under the same watermark, except
 * now and then for rows that a merge has brought. Otherwise each idle partition with a long retention would be read over and over. */

static void sweep_again_after(struct replica *r, uint64_t pause_ns)
{
    r->sweep.due_ns = MIN(r->sweep.due_ns, host_now(r->host) + pause_ns);
    if (!r->dropped) host_wake(r);
}

static void history_erased(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    if (st == ST_OK) sweep_again_after(CONTAINER_OF(q, struct sweep, request)->replica, 0);
    proposed(q, st, maybe, result);
}

/* The load's count is halved now and then, which costs one rest too many. */
static uint64_t rest_after_batch_ns(struct replica *r)
{
    struct queues *qs = queues(r);
    bool has_writers = r->load.counts.write_bytes >= qs->history_write_bytes + WRITERS_BYTES_MIN;
    qs->history_write_bytes = r->load.counts.write_bytes;
    if (has_writers || is_pressed(r) || is_hurried(r) || !r->host->background.budget.has_clients) return 0;
    return MIN(ENV_REST * (host_now(r->host) - qs->history_asked_ns), r->host->limits.sweep_ns / 4);
}

static void much_history_dropped(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct replica *r = CONTAINER_OF(q, struct sweep, request)->replica;
    if (st == ST_OK) sweep_again_after(r, rest_after_batch_ns(r));
    proposed(q, st, maybe, result);
}

static void some_history_dropped(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct replica *r = CONTAINER_OF(q, struct sweep, request)->replica;
    if (st == ST_OK) sweep_again_after(r, r->host->limits.sweep_ns / 20);
    proposed(q, st, maybe, result);
}

/* After a large DELETE or UPDATE the rows that may go are neighbours, and one op drops far more of them than one look finds. */
static bool erase_history(struct replica *r, uint64_t neighbours, struct reader found)
{
    const struct host *h = r->host;
    struct result first;
    struct buf body = {0};
    if (neighbours < (h->env->simulated ? SIMULATED_NEIGHBOURS_MIN : NEIGHBOURS_MIN) || !place_ordered(r->by) ||
        r->counters.handover.state != HANDOVER_NONE || !result_next(&found, &first))
        return false;
    txn_header_put(&(struct txn_header){.at = r->lo, .owner = 1}, &body);
    buf_put_varint(&body, h->env->simulated ? 64 : ERASE_ROWS_MAX);
    buf_put_lp(&body, first.bytes);
    struct op op = {OP_SEMANTICS, TXN_OP_ERASE_HISTORY, OP_BACKGROUND, .body = buf_view(&body)};
    bool submitted = submit(r, &op, history_erased) != NULL;
    buf_deinit(&body);
    if (!submitted) return false;
    buf_clear(&queues(r)->history_at);
    buf_put_bytes(&queues(r)->history_at, first.bytes);
    return true;
}

/* The result of KV_HISTORY_FIND: where to go on, how many rows it saw, and those that may be dropped. */
static void drop_history(struct replica *r, struct bytes result)
{
    struct queues *qs = queues(r);
    struct reader in = reader_of(result);
    struct result list, next, seen, row;
    if (!result_next(&in, &list) || list.tag != 'a' || list.count != 3 || !result_next(&in, &next) || next.tag != 'b' ||
        !result_next(&in, &seen) || seen.tag != 'i' || !result_next(&in, &list) || list.tag != 'a')
        return;
    buf_clear(&qs->history_at);
    buf_put_bytes(&qs->history_at, next.bytes);
    qs->history_seen += (uint64_t)seen.number;
    bool has_no_history = qs->history_at.n == 0 && qs->history_seen == 0;
    if (r->sweep.at != NULL && (list.count != 0 || has_no_history)) r->sweep.at->vain_until_ns = 0;
    if (has_no_history) {
        r->sweep.history_none_applied = qs->history_round_applied;
        /* The sweeps may end here, and the wait for pins has to be a recent one. */
        if (r->sweep.at != NULL && !erase_waits(r)) r->sweep.at->watermark_leaps_ns = 0;
    }
    if (list.count == 0 && qs->history_seen != 0) {
        uint64_t now_ms = clock_guard_wall_ms(r->host->options.clock);
        uint64_t length_ms = now_ms - MIN(now_ms, hlc_ms(r->counters.watermark));
        qs->history_rest_until_ns = host_now(r->host) +
                                    MIN(length_ms / HISTORY_A_REST, HISTORY_REST_MAX_NS / NS_PER_MS) * NS_PER_MS;
    }
    if (list.count == 0 || (list.count == (uint64_t)seen.number && erase_history(r, list.count, in))) return;
    struct buf rows = {0};
    buf_put_varint(&rows, list.count);
    for (uint64_t i = 0; i < list.count && result_next(&in, &row) && row.tag == 'b'; i++) buf_put_lp(&rows, row.bytes);
    submit(r, &(struct op){.semantics = OP_SEMANTICS, .opcode = KV_HISTORY_DROP, .body = buf_view(&rows)},
           list.count * 4 >= (uint64_t)seen.number ? much_history_dropped : some_history_dropped);
    buf_deinit(&rows);
}

static void history_found_on_disk(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct replica *r = CONTAINER_OF(q, struct sweep, request)->replica;
    struct queues *qs = queues(r);
    uint64_t now = host_now(r->host);
    if (st == ST_OK) drop_history(r, result);
    else if (r->sweep.at != NULL) r->sweep.at->vain_until_ns = 0;
    qs->history_spent_ns += now - qs->history_asked_ns;
    if (st == ST_OK && qs->history_at.n == 0)
        qs->history_rest_until_ns = MAX(qs->history_rest_until_ns,
                                        now + MIN(HISTORY_REST * qs->history_spent_ns, HISTORY_REST_MAX_NS));
    if (st == ST_OK && is_hurried(r)) sweep_again_after(r, 0);
    r->jobs--;
    proposed(q, st, maybe, result);
}

/* Returns whether a worker reads the batch. */
static bool sweep_history(struct replica *r)
{
    struct queues *qs = queues(r);
    struct sweep_places *places = r->sweep.at;
    struct buf body = {0};
    qs->history_asked_ns = host_now(r->host);
    bool begins_round = qs->history_at.n == 0;
    if (begins_round) places->swept_watermark = places->round_watermark;
    if (qs->history_asked_ns < qs->history_rest_until_ns && !is_pressed(r) && !is_hurried(r)) return false;
    if (begins_round) {
        if (places->round_watermark == r->counters.watermark && qs->history_asked_ns < places->vain_until_ns)
            return false;
        qs->history_seen = qs->history_spent_ns = 0;
        qs->history_round_applied = r->applied;
    }
    kv_build_history_find(&body, buf_view(&qs->history_at), EXAMINE_MAX, HISTORY_ROWS_MAX);
    struct op op = {.semantics = OP_SEMANTICS, .opcode = KV_HISTORY_FIND, .flags = OP_READ, .body = buf_view(&body)};
    bool on_disk = submit(r, &op, history_found_on_disk) != NULL;
    r->jobs += on_disk;
    if (on_disk && begins_round) {
        places->round_watermark = r->counters.watermark;
        places->vain_until_ns = qs->history_asked_ns + VAIN_ROUNDS_APART_NS;
    }
    buf_deinit(&body);
    return on_disk;
}

static bool has_history(const struct replica *r)
{
    const struct op_counters *c = &r->counters;
    bool changed = retention_wanted_ms(r) != c->retention_ms ||
                   (r->sweep.retention_known && r->sweep.wanted_hold != hold_need_met(c));
    if (!changed && c->retention_ms == 0 && c->watermark == 0) return false; /* never had any */
    /* Otherwise nothing is left, and nothing came since. */
    return changed || r->sweep.history_none_applied != r->applied || erase_waits(r);
}

bool replica_has_swept(struct replica *r, hlc_t time, bool *is_kept)
{
    struct held held;
    if (r->stopped || r->counters.retention_ms == 0 || r->host->limits.sweep_ns == 0 || !has_history(r)) return true;
    if (!find_held(r, &held)) return false;
    uint64_t time_ms = hlc_ms(time),
             allowed_ms = hlc_ms(MIN(held.position, MIN(txn_leader_pinned(r), awaits_pinned(r))));
    if (kept_ms(r) > AWAITED_RETENTION_MS_MAX) allowed_ms = MIN(allowed_ms, time_ms - MIN(time_ms, kept_ms(r)));
    *is_kept |= allowed_ms < time_ms;
    if (r->sweep.at == NULL) r->sweep.at = mem_zalloc(sizeof *r->sweep.at);
    hlc_t wanted = hlc_from_ms(MIN(time_ms, allowed_ms));
    if (r->sweep.at->swept_watermark >= wanted) return true;
    r->sweep.at->hurried_to = wanted;
    r->sweep.at->hurried_until_ns = host_now(r->host) + HURRY_NS;
    sweep_again_after(r, 0);
    return false;
}

bool replica_sweeps(const struct replica *r)
{
    return r->table != TABLE_CATALOG && !r->stopped &&
           (r->counters.garbage > 0 || r->counters.expires > 0 || has_history(r) || eviction_due(r));
}

/* ---- where an ordered partition is halved ---- */

struct cuts *replica_cuts(struct replica *r)
{
    if (r->cuts == NULL) r->cuts = mem_zalloc(sizeof *r->cuts);
    return r->cuts;
}

struct finding {
    struct replica_request request;
    struct replica *replica;
    uint64_t keys;
    struct buf op;
};

static void middle_found(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct finding *f = CONTAINER_OF(q, struct finding, request);
    struct replica *r = f->replica;
    struct reader in = reader_of(result);
    struct result found;
    (void)maybe;
    r->jobs--;
    r->sweep.finding_middle = false;
    if (st == ST_OK && result_next(&in, &found) && (found.tag == 'b' || found.tag == 'n')) {
        r->cuts->middle = (struct middle){.at = found.tag == 'b' ? kv_found_point(&found) : (struct point){0},
                                          .keys = f->keys};
        r->host->options.changed(r->host->options.ctx, r);
    }
    buf_deinit(&f->op);
    mem_free(f);
}

struct point replica_middle(struct replica *r, uint64_t keys_max)
{
    uint64_t keys = (uint64_t)MAX(r->counters.keys, 0);
    if (!place_ordered(r->by) || keys_max == 0 || keys <= keys_max) return (struct point){0};
    const struct middle *m = &replica_cuts(r)->middle;
    bool old = keys > m->keys + m->keys / 4 || keys < m->keys / 4 * 3 ||
               (m->at.slot != 0 && !point_in(&m->at, &r->lo, &r->hi));
    if (old && !r->sweep.finding_middle) {
        struct finding *f = mem_zalloc(sizeof *f);
        struct op op = {.semantics = OP_SEMANTICS, .opcode = KV_MIDDLE, .flags = OP_READ};
        op_encode(&op, &f->op);
        f->replica = r;
        f->keys = keys;
        f->request = (struct replica_request){
            .kind = REPLICA_READ, .at = r->lo, .op = buf_view(&f->op), .own = true, .done = middle_found};
        r->sweep.finding_middle = replica_submit(r, &f->request) == ST_OK;
        r->jobs += r->sweep.finding_middle;
        if (!r->sweep.finding_middle) {
            buf_deinit(&f->op);
            mem_free(f);
        }
    }
    return old ? (struct point){0} : m->at;
}

void replica_sweep(struct replica *r, uint64_t now)
{
    r->sweep.due_ns = now + r->host->limits.sweep_ns;
    /* A round that takes long must not cost a whole interval, or garbage could come faster than it goes. */
    if (r->sweep.proposals != 0 && (has_much_garbage(r) || is_hurried(r)))
        r->sweep.due_ns = now + r->host->limits.sweep_ns / 20;
    if (r->sweep.proposals != 0) keep_pace(r);
    if (r->sweep.proposals != 0 || r->table == TABLE_CATALOG || r->stopped) return;
    if (r->sweep.at == NULL && (r->counters.garbage > 0 || r->counters.expires > 0 || has_history(r)))
        r->sweep.at = mem_zalloc(sizeof *r->sweep.at);
    unsigned looks = 0; /* at workers */
    if (r->counters.garbage > 0) looks += look(r, KV_GARBAGE_FIND);
    if (r->counters.expires > 0 && replica_removes_keys(r)) looks += look(r, KV_EXPIRED_FIND);
    if (r->counters.expires > 0) look_for_locks(r);
    if (has_history(r) && !raise_watermark(r)) looks += sweep_history(r);
    if (replica_removes_keys(r)) eviction_sweep(r);
    /* While there is much to do, go on soon. */
    if (r->sweep.proposals > looks || hold_looks(r)) r->sweep.due_ns = now + r->host->limits.sweep_ns / 20;
    else if (is_amid_round(r)) keep_pace(r);
}

void replica_sweep_first(struct replica *r)
{
    bool is_awaited = r->counters.retention_ms == 0 && r->sweep.wanted_retention_ms != 0;
    if (is_awaited && r->sweep.due_ns == 0 && r->sweep.proposals == 0 && r->applied != 0 &&
        r->host->limits.sweep_ns != 0 && replica_leads(r))
        replica_sweep(r, host_now(r->host));
}

const char *sweep_check(const struct replica *r)
{
    if (r->sweep.finding_middle && r->jobs == 0) return "sweep 1: the search for the middle does not hold the replica";
    if (r->sweep.wanted_retention_ms != 0 && !r->sweep.retention_known)
        return "sweep 2: it wants a retention that nobody named";
    return NULL;
}
