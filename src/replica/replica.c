/* replica.c - one copy of a partition: opening it, its applied row, and what it does in a turn.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The applied row is in the same engine batch as the effects of the entries it counts.
 *
 * A replica without recent requests frees its queues and buffers (`replica_rest`, `raft_rest`), and allocates rarely
 * used state on demand. It keeps the same struct, so no other code needs to know a second, dormant form. */
#include <stdarg.h>
#include <stdio.h>

#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "replica/host/host_internal.h"
#include "replica/repair/in_sync.h"
#include "replica/repair/loss.h"
#include "replica/repair/relatives.h"
#include "replica/replica_members.h"
#include "replica/serve/proofs.h"
#include "replica/serve/written_keys.h"
#include "replica/shared/permits.h"
#include "replica/txn/changed_rows.h"
#include "replica/txn/recent_writes.h"
#include "replica/txn/txn_leader.h"
#include "table/place.h"

#define REPLAY_MAX 64u /* entries that a member without anything is given from the log's beginning */

enum { APPLIED_CONFIG = 1, APPLIED_LED = 2, APPLIED_COPY = 4, APPLIED_STAMP = 8 }; /* the bits of an applied row */

#define APPLIED_FORMAT         1
#define APPLIED_FORMAT_HISTORY 2 /* with retention and watermark: only once the partition has had history */

void keep_point(struct kept_point *k, const struct point *p)
{
    struct point *old = k->whole;
    k->slot = p->slot;
    k->whole = p->n != 0 ? mem_copy(p, sizeof *p) : NULL;
    mem_free(old);
}

/* The applied row:
 *
 *   offset  size  meaning
 *   0       1     format: 1; 2 if the partition keeps history, or has kept some
 *   1       8     replica id: a row of another replica counts for nothing
 *   9       8     applied index
 *   17      8     its term
 *   25      8     timestamp
 *   33      24    counters: keys, keys with an expiry, garbage rows; i64 each
 *   57      8     timestamp of the last op that removed a head
 *   65      8     windows: the highest log time of a session that was forgotten
 *   73      8     windows: their generation
 *   81      …     the points (replica_encode_slots)
 *   then    16    only with format 2: retention ms, watermark; u64 each
 *   then    1     bits: 1 a configuration follows; 2 the last term in which this replica led follows before it, u64 (of
 *                 asynchronous tables); 4 it is a copy (repair/scrub_verdict.h); 8 its stamp follows that term,
 *                 u64 (txn/write_stamp.h)
 *   then    …     configuration as of the applied index */
void replica_encode_applied(const struct replica *r, struct buf *out)
{
    bool history = r->counters.retention_ms != 0 || r->counters.watermark != 0;
    buf_put_u8(out, history ? APPLIED_FORMAT_HISTORY : APPLIED_FORMAT);
    buf_put_u64(out, r->replica_id);
    buf_put_u64(out, r->applied);
    buf_put_u64(out, r->applied_term);
    buf_put_u64(out, r->applied_ts);
    buf_put_u64(out, (uint64_t)r->counters.keys);
    buf_put_u64(out, (uint64_t)r->counters.expires);
    buf_put_u64(out, (uint64_t)r->counters.garbage);
    buf_put_u64(out, r->counters.last_delete);
    buf_put_u64(out, r->windows.forgotten);
    buf_put_u64(out, r->windows.generation);
    replica_encode_slots(r, out);
    if (history) {
        buf_put_u64(out, r->counters.retention_ms);
        buf_put_u64(out, r->counters.watermark);
    }
    /* A new member that is fed from the log's beginning has none until it applies its first one. */
    bool led = loss_keeps_led(r);
    /* A row that is made for a restore has no stamp, and is read as just written. */
    bool has_stamp = r->host != NULL || r->write_stamp != 0;
    buf_put_u8(out, (uint8_t)((r->applied_config.n != 0 ? APPLIED_CONFIG : 0) | (led ? APPLIED_LED : 0) |
                              (r->is_copy ? APPLIED_COPY : 0) | (has_stamp ? APPLIED_STAMP : 0)));
    if (led) buf_put_u64(out, r->loss.led_last);
    if (has_stamp) buf_put_u64(out, r->write_stamp);
    buf_put_bytes(out, buf_view(&r->applied_config));
}

bool replica_applied_config(const struct replica *r, struct raft_config *out)
{
    return r->applied_config.n != 0 && raft_config_decode(buf_view(&r->applied_config), out);
}

void replica_set_applied_config(struct replica *r, const struct raft_config *c)
{
    buf_clear(&r->applied_config);
    raft_config_encode(c, &r->applied_config);
    r->applied_config.cap = r->applied_config.n; /* every replica keeps one */
    r->applied_config.p = mem_realloc(r->applied_config.p, r->applied_config.cap);
}

static bool knows_format(uint8_t format) { return format == APPLIED_FORMAT || format == APPLIED_FORMAT_HISTORY; }

uint64_t replica_applied_owner(struct bytes row)
{
    struct reader in = reader_of(row);
    return knows_format(reader_u8(&in)) ? reader_u64(&in) : 0;
}

static bool load_applied(struct replica *r, struct bytes row)
{
    struct reader in = reader_of(row);
    uint8_t format = reader_u8(&in);
    if (reader_u64(&in) != r->replica_id) return false;
    r->applied = reader_u64(&in);
    r->applied_term = reader_u64(&in);
    r->applied_ts = reader_u64(&in);
    r->counters.keys = (int64_t)reader_u64(&in);
    r->counters.expires = (int64_t)reader_u64(&in);
    r->counters.garbage = (int64_t)reader_u64(&in);
    r->counters.last_delete = reader_u64(&in);
    r->windows.forgotten = reader_u64(&in);
    r->windows.generation = reader_u64(&in);
    if (!replica_decode_slots(&in, r)) return false;
    r->counters.retention_ms = format == APPLIED_FORMAT_HISTORY ? reader_u64(&in) : 0;
    r->counters.watermark = format == APPLIED_FORMAT_HISTORY ? reader_u64(&in) : 0;
    r->last_ts = r->applied_ts;
    uint8_t more = reader_u8(&in);
    bool has_config = (more & APPLIED_CONFIG) != 0;
    r->is_copy = (more & APPLIED_COPY) != 0;
    r->loss.led_last = more & APPLIED_LED ? reader_u64(&in) : 0;
    r->write_stamp = more & APPLIED_STAMP ? reader_u64(&in) : r->applied_ts;
    if (in.failed || !has_config) return reader_done(&in);
    struct raft_config config;
    if (!raft_config_decode(reader_bytes(&in, reader_left(&in)), &config)) return false;
    replica_set_applied_config(r, &config);
    return true;
}

enum status replica_load_applied(struct replica *r, struct bytes row, struct error *err)
{
    if (row.n != 0 && !knows_format(row.p[0]))
        return error_set(
            err, ST_VERSION,
            "partition %llu: its applied row has format %u; this build reads up to %u: use the newer cairn",
            (unsigned long long)r->partition_id, row.p[0], APPLIED_FORMAT_HISTORY);
    if (load_applied(r, row)) return ST_OK;
    return error_set(err, ST_CORRUPT, "partition %llu: its applied row can't be read, or is another replica's",
                     (unsigned long long)r->partition_id);
}

static void put_window(struct replica *r, uint64_t session)
{
    struct buf key = {0}, id = {0}, value = {0};
    buf_put_be64(&id, session);
    row_system(&key, r->partition_id, SYSTEM_WINDOW, buf_view(&id));
    buf_put_u64(&value, r->windows.generation);
    windows_encode(&r->windows, session, &value);
    rows_put_brief(r->host->rows, buf_view(&key), buf_view(&value));
    buf_deinit(&key);
    buf_deinit(&id);
    buf_deinit(&value);
}

void replica_put_applied(struct replica *r)
{
    if (!r->apply.is_dirty) return;
    r->apply.is_dirty = false;
    struct buf key = {0}, value = {0};
    row_system(&key, r->partition_id, SYSTEM_APPLIED, BYTES_LIT(""));
    replica_encode_applied(r, &value);
    rows_put_brief(r->host->rows, buf_view(&key), buf_view(&value));
    buf_deinit(&key);
    buf_deinit(&value);
    changed_rows_save(r);
    uint64_t session;
    void *unused;
    if (r->queues == NULL) return;
    for (size_t i = 0; map_each(&r->queues->windows_dirty, &i, &session, &unused);)
        if (map_get(&r->windows.sessions, session) != NULL) put_window(r, session);
    map_deinit(&r->queues->windows_dirty);
}

void replica_stop(struct replica *r, const char *fmt, ...)
{
    if (r->stopped) return;
    if (r->stop == NULL) r->stop = mem_zalloc(sizeof *r->stop);
    va_list args;
    va_start(args, fmt);
    vsnprintf(r->stop->text, sizeof r->stop->text, fmt, args);
    va_end(args);
    r->stopped = true;
    diag(DIAG_ERROR, "replica.stopped partition=%llu replica=%llu why=\"%s\"", (unsigned long long)r->partition_id,
         (unsigned long long)r->replica_id, r->stop->text);
    raft_step_down(r->raft, host_now(r->host), "the replica stopped");
    permit_update(r);
    host_wake(r);
}

struct queues *replica_queues_new(struct replica *r)
{
    struct queues *qs = mem_zalloc(sizeof *qs);
    list_init(&qs->pending);
    list_init(&qs->flights);
    list_init(&qs->answers);
    list_init(&qs->reads);
    list_init(&qs->waits);
    list_init(&qs->awaits);
    list_init(&qs->awaits_due);
    list_init(&qs->prefetches);
    r->queues = qs;
    return qs;
}

static bool queues_empty(const struct queues *qs)
{
    return qs->batch_count == 0 && list_empty(&qs->pending) && list_empty(&qs->flights) && list_empty(&qs->answers) &&
           qs->holds.count == 0 && qs->holds_at.n == 0 && qs->history_at.n == 0 && qs->reads_by_id.count == 0 &&
           qs->reads_out == 0 && list_empty(&qs->waits) && list_empty(&qs->awaits) && list_empty(&qs->prefetches) &&
           qs->windows_dirty.count == 0 && qs->read_entries == NULL && qs->txn == NULL && qs->handed_locks.n == 0 &&
           qs->written == NULL;
}

static void queues_free(struct queues *qs)
{
    if (qs == NULL) return;
    for (struct link *k; (k = list_pop_front(&qs->flights)) != NULL || (k = list_pop_front(&qs->answers)) != NULL;)
        flight_free(CONTAINER_OF(k, struct flight, link));
    map_deinit(&qs->windows_dirty);
    map_deinit(&qs->reads_by_id);
    map_deinit(&qs->awaited);
    map_deinit(&qs->await_lines);
    ASSERT(qs->holds.count == 0);
    map_deinit(&qs->holds);
    buf_deinit(&qs->holds_at);
    buf_deinit(&qs->history_at);
    buf_deinit(&qs->batch);
    buf_deinit(&qs->hints);
    buf_deinit(&qs->handed_locks);
    mem_free(qs->batch_requests);
    mem_free(qs);
}

struct replica *replica_new(struct host *h, const struct replica_spec *spec)
{
    struct replica *r = mem_zalloc(sizeof *r);
    *r = (struct replica){.host = h,
                          .partition_id = spec->partition_id,
                          .replica_id = spec->replica_id,
                          .table = spec->table,
                          .by = spec->by,
                          .lo = spec->lo,
                          .hi = spec->hi,
                          .due.ns = UINT64_MAX};
    keep_point(&r->first_hi, spec->first_hi.slot != 0 ? &spec->first_hi : &spec->hi);
    windows_init(&r->windows, h->limits.window_sessions_max);
    r->members.acks_due_ns = UINT64_MAX;
    r->await_check_ns = UINT64_MAX;
    return r;
}

void replica_free(struct replica *r)
{
    permit_revoke(r);
    txn_leader_end(r);
    txn_leader_forget_roster(r);
    recent_writes_end(r);
    written_keys_end(r);
    changed_rows_free(r);
    replica_long_abandon(r);
    split_lost_leadership(r);
    near_free(r);
    prefetch_forget_all(r);
    disk_read_forget(r);
    intervals_remove(&r->host->slots, r->slots);
    if (r->raft != NULL) liveness_forget(&r->host->liveness, raft_past_bound(r->raft));
    raft_free(r->raft);
    windows_deinit(&r->windows);
    buf_deinit(&r->applied_config);
    keep_point(&r->first_hi, &(struct point){0});
    keep_point(&r->shape.mark, &(struct point){0});
    mem_free(r->sweep.at);
    mem_free(r->cuts);
    mem_free(r->demand);
    replica_forget_read(r);
    mem_free(r->stop);
    mem_free(r->damage_text);
    mem_free(r->unfit);
    merge_free(r);
    mem_free(r->scrub.reports);
    mem_free(r->members.watched);
    mem_free(r->members.followers);
    ahead_end(r);
    loss_forget(r);
    queues_free(r->queues);
    mem_free(r);
}

void replica_rest(struct replica *r)
{
    if (r->jobs != 0 || replica_waits(r)) return;
    if (r->queues != NULL && (!list_empty(&r->queues->flights) || !list_empty(&r->queues->answers))) return;
    raft_rest(r->raft);
    replica_forget_read(r); /* what is not applied can be read again */
    if (r->queues != NULL && queues_empty(r->queues) && !txn_leader_withholds_advisory(r, host_now(r->host))) {
        queues_free(r->queues);
        r->queues = NULL;
    }
    if (r->sweep.proposals == 0 &&
        !(replica_leads(r) && replica_sweeps(r))) { /* else the sweep would begin anew each time */
        mem_free(r->sweep.at);
        r->sweep.at = NULL;
    }
}

/* ---- a turn ---- */

static void persist(struct replica *r, const struct raft_ready *ready)
{
    struct host *h = r->host;
    if (ready->persist_from <= ready->persist_to) {
        loss_log_changes(r, ready->persist_from, raft_term_at(r->raft, ready->persist_to));
        r->loss.log_end = ready->persist_to;
        r->loss.log_end_term = raft_term_at(r->raft, ready->persist_to);
        for (uint64_t i = ready->persist_from; i <= ready->persist_to; i++) {
            struct entry *e = raft_entry_peek(r->raft, i);
            ASSERT(e != NULL);
            hlc_see(&h->clock, e->ts);
            txn_leader_note_logged(r, e);
            if (e->kind == ENTRY_OPS) r->asked_ns = MAX(r->asked_ns, h->ticks.last_ns);
            log_append(h->log, r->replica_id, &e, 1);
        }
        struct after *a = mem_zalloc(sizeof *a);
        a->replica = r;
        a->position = log_position(h->log);
        a->persisted_index = ready->persist_to;
        a->persisted_term = raft_term_at(r->raft, ready->persist_to);
        list_push_back(&h->log_waits.after, &a->link);
    }
    if (ready->vote_changed) {
        struct raft_view view;
        raft_view(r->raft, &view);
        log_set_vote(h->log, r->replica_id, view.term, view.vote);
    }
    if (ready->suspect_cleared) log_clear_suspect(h->log, r->replica_id);
}

/* Leader: who has nothing yet gets the rows rather than a long log. That has each of them at least once, is sent as fast as it can be,
 * and each of its entries would be applied anew. The log of a copy may have clones, whose source a new member lacks (apply/clone.c).
 * The rows of their source have to be in files when the clones arrive, or those could not share them. */
void replica_spare_replay(struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    const struct catalog_table *table = r->host->catalog != NULL ? catalog_table_of_rows(r->host->catalog, r->table)
                                                                 : NULL;
    bool is_copy = table != NULL && table->is.extra[TABLE_EXTRA_COPIED_AT] != 0;
    if (view.first_index != 1 || r->applied == 0 || MUTATION("long_logs_replayed")) return;
    if (r->applied > REPLAY_MAX || is_copy || relatives_are_in_catalog(r)) raft_compacted(r->raft, 1);
}

static void role_changed(struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    if (view.leader != 0 || r->led_term != 0) r->ask_catalog_ns = 0;
    if (view.role != RAFT_LEADER || r->led_term != view.term) {
        mem_free(r->demand);
        r->demand = NULL;
    }
    if (view.role == RAFT_LEADER) {
        if (r->led_term != view.term) {
            if (r->led_term != 0) replica_lost_leadership(r); /* lost and won again between two turns */
            r->led_term = r->loss.led_last = view.term;
            loss_term_begins(r);
            r->host->stats.elections++;
            r->load = (struct load){.time.began_ns = host_now(r->host)}; /* as a follower it saw no requests */
            r->told.busy = 0;
            /* Who hands over because he stops does not want it back at once. */
            r->members.transfer_retry_ns = host_now(r->host) + TRANSFER_AGAIN_NS;
            replica_spare_replay(r);
            /* Above all that a former leader may have stamped or served. */
            r->read_ts = MAX(r->read_ts, raft_hlc_floor(r->raft));
            hlc_see(&r->host->clock, r->read_ts);
        }
    } else {
        r->led_term = 0;
        loss_forget(r);
        replica_lost_leadership(r);
    }
    r->host->options.changed(r->host->options.ctx, r);
}

static bool take_ready(struct replica *r)
{
    struct raft_ready ready;
    struct host *h = r->host;
    raft_ready(r->raft, &ready);
    if (ready.role_changed || ready.before_count + ready.after_count != 0) permit_update(r);
    if (ready.role_changed) role_changed(r);
    persist(r, &ready);
    for (size_t i = 0; i < ready.before_count; i++) host_send_raft(h, r, &ready.before[i], false);
    for (uint64_t i = ready.persist_from; i <= ready.persist_to; i++) prefetch_entry(r, raft_entry_peek(r->raft, i));
    for (size_t i = 0; i < ready.after_count; i++)
        if (!catch_up_holds_reply(r, &ready.after[i]))
            host_send_raft(h, r, &ready.after[i], !MUTATION("reply_before_fsync"));
    for (size_t i = 0; i < ready.fetch_count; i++) {
        if (ready.fetches[i].kind == RAFT_FETCH_ENTRIES) catch_up_fetch(r, &ready.fetches[i]);
        else snapshot_start(r, ready.fetches[i].to);
    }
    replica_serve_reads(r, ready.reads, ready.read_count);
    return ready.role_changed || ready.persist_from <= ready.persist_to || ready.vote_changed ||
           ready.before_count != 0 || ready.after_count != 0 || ready.fetch_count != 0 || ready.read_count != 0;
}

/* Keys, load and what was acknowledged ahead are told once a second, the rest at once. */
uint64_t replica_news_due(const struct replica *r)
{
    if (!replica_leads(r) || r->stopped) return UINT64_MAX;
    if (r->told.hi != (uint32_t)point_hash(&r->hi) || r->told.plan_epoch != r->shape.plan_epoch ||
        r->told.copies != snapshot_sends(r) || r->told.behind != r->members.behind)
        return 0;
    bool asked = r->told.load != 0 || r->load.counts.reads != 0 || r->load.counts.writes != 0 ||
                 (r->demand != NULL && r->demand->run_ns != 0);
    bool grown = r->told.promised != r->loss.promised || r->told.keys != (uint64_t)r->counters.keys ||
                 r->told.bytes != r->bytes;
    return asked || grown ? r->told.at_ns + NS_PER_S : UINT64_MAX;
}

static void tell_news(struct replica *r, uint64_t now)
{
    if (replica_news_due(r) > now) return;
    struct load_counts rates = load_rates(&r->load, now);
    r->told.load = load_total(&rates);
    r->told.busy = r->told.load != 0 ? rates.busy_ns : 0;
    r->told.keys = (uint64_t)r->counters.keys;
    r->told.bytes = r->bytes;
    r->told.plan_epoch = r->shape.plan_epoch;
    r->told.hi = (uint32_t)point_hash(&r->hi);
    r->told.copies = snapshot_sends(r);
    r->told.behind = r->members.behind;
    r->told.promised = r->loss.promised;
    r->told.at_ns = now;
    r->host->options.changed(r->host->options.ctx, r);
}

void replica_turn(struct replica *r)
{
    uint64_t began = host_now(r->host);
    txn_leader_turn(r);
    /* A leader stamps nothing before the news that it leads has raised the clock above its predecessors'. */
    bool more = take_ready(r) ||
                (r->queues != NULL && (r->queues->batch_count != 0 || !list_empty(&r->queues->pending)));
    replica_close_batch(r);
    /* What is taken or proposed may cause more at once, but not without end. */
    for (int i = 0; more && i < 4; i++) more = take_ready(r);
    proof_send_answers(r);
    replica_apply(r);
    replica_answer_waiting(r);
    in_sync_watch(r);
    ahead_run(r);
    replica_run_reads(r);
    replica_run_waits(r);
    await_run(r);
    replica_sweep_first(r);
    host_watch_config(r);
    host_share(r, true);
    permit_update(r);
    uint64_t ended = host_now(r->host);
    tell_news(r, ended);
    load_pass(&r->load, ended);
    r->load.counts.busy_ns += ended - began;
    host_note_unflushed(r);
    admit_release(r);
    due_update(r, ended);
    /* Not only at the next flush: by then the buffers of a hundred thousand elections would have doubled the heap. */
    if (!replica_in_use(r) && raft_stable(r->raft)) replica_rest(r);
}

/* ---- what others ask ---- */

uint64_t replica_partition(const struct replica *r) { return r->partition_id; }

store_addr_t replica_store(const struct replica *r) { return r->host->self; }

bool replica_leads(const struct replica *r) { return raft_leads(r->raft); }

store_addr_t replica_leader_store(const struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    return view.leader != 0 ? view.leader_store : 0;
}

bool replica_peer_progress(const struct replica *r, uint64_t replica_id, struct raft_progress *out)
{
    return raft_peer_progress(r->raft, replica_id, out);
}

bool replica_has_voter_behind(const struct replica *r)
{
    struct raft_view view;
    struct raft_progress p;
    if (!replica_leads(r)) return false;
    raft_view(r->raft, &view);
    uint64_t before_log = host_log_begins_after(r, &view);
    for (const struct raft_member *m = view.config->members; m < view.config->members + view.config->count; m++)
        if ((m->roles & RAFT_VOTER) && m->replica_id != r->replica_id &&
            raft_peer_progress(r->raft, m->replica_id, &p) && p.match < before_log)
            return true;
    return false;
}

void replica_info(const struct replica *r, struct replica_info *out)
{
    *out = (struct replica_info){.partition_id = r->partition_id,
                                 .store = r->host->self,
                                 .replica_id = r->replica_id,
                                 .table = r->table,
                                 .lo = r->lo,
                                 .hi = r->hi,
                                 .counters = r->counters,
                                 .bytes = r->bytes,
                                 .busy_us = r->told.busy / NS_PER_US,
                                 .promised = r->loss.promised_term == r->led_term ? r->loss.promised : 0,
                                 .began = r->loss.began != NULL ? r->loss.began->previous_index : 0,
                                 .plan_epoch = r->shape.plan_epoch,
                                 .gained = r->shape.gained,
                                 .closed_for = r->shape.into,
                                 .plan_durable = r->shape.split_index == 0 || r->only_marked,
                                 .stopped = r->stopped,
                                 .stopped_text = r->stop != NULL ? r->stop->text : NULL,
                                 .fenced = r->fenced,
                                 .no_rows = rebuild_has_no_rows(r),
                                 .is_refilled = rebuild_gave_up_rows(r) && r->copies.receive != NULL,
                                 .copies = snapshot_sends(r),
                                 .rebuilds = r->rebuilds};
    raft_view(r->raft, &out->raft);
    out->raft.applied = r->applied;
    out->last_term = raft_term_at(r->raft, out->raft.last_index);
    if (out->raft.role == RAFT_LEADER) out->leases_until_ns = raft_lease_until(r->raft);
    if (!out->raft.damaged || out->raft.leader != 0 || r->damage_text == NULL) return;
    out->lost_text = r->damage_text;
    out->others = replica_has_others(r);
    out->lost = true;
    for (size_t i = 0; i < out->raft.config->count; i++)
        if (out->raft.config->members[i].replica_id != r->replica_id &&
            (out->raft.config->members[i].roles & (RAFT_VOTER | RAFT_VOTER_OUT)))
            out->lost = false;
}

const char *replica_beyond_repair(const struct replica *r)
{
    struct replica_info info;
    replica_info(r, &info);
    if (info.lost) return info.lost_text;
    unsigned other_voters = 0;
    for (size_t i = 0; i < info.raft.config->count; i++) {
        const struct raft_member *m = &info.raft.config->members[i];
        other_voters += m->replica_id != r->replica_id && (m->roles & (RAFT_VOTER | RAFT_VOTER_OUT));
    }
    return r->fenced && info.raft.can_vote && other_voters == 0 ? info.stopped_text : NULL;
}

enum status replica_scan(struct replica *r, struct bytes lo, struct bytes hi,
                         bool (*each)(void *ctx, struct bytes row, struct bytes value), void *ctx)
{
    enum status st = rows_scan(r->host->rows, lo, hi, false, each, ctx);
    if (st == ST_NOT_READY) host_fetch(r, lo, hi);
    return st;
}

void replica_want_retention(struct replica *r, uint64_t retention_ms)
{
    if (r->sweep.retention_known && r->sweep.wanted_retention_ms == retention_ms) return;
    r->sweep.wanted_retention_ms = retention_ms;
    r->sweep.retention_known = true;
    if (retention_ms != r->counters.retention_ms) r->sweep.due_ns = 0;
    host_wake(r);
}

void replica_want_hold(struct replica *r, uint8_t need)
{
    if (r->sweep.wanted_hold == need) return;
    r->sweep.wanted_hold = need;
    r->sweep.due_ns = 0;
    host_wake(r);
}

enum status replica_recover(struct replica *r, uint64_t epoch, uint64_t floor, uint64_t term_min, struct bytes op,
                            struct error *err)
{
    struct buf ops = {0};
    if ((r->stopped && !r->fenced) || rebuild_has_no_rows(r)) return error_set(err, ST_DENIED, "%s", r->stop->text);
    if (r->installing || r->copies.receive != NULL) return error_set(err, ST_BUSY, "its rows are being replaced");
    if (op.n != 0) {
        buf_put_varint(&ops, 1);
        buf_put_lp(&ops, op);
    }
    enum status st = raft_recover(r->raft, host_now(r->host), epoch, floor, term_min, buf_view(&ops), err);
    buf_deinit(&ops);
    if (st != ST_OK) return st;
    diag(DIAG_WARN, "replica.recovered partition=%llu replica=%llu fenced=%d damaged=\"%s\"",
         (unsigned long long)r->partition_id, (unsigned long long)r->replica_id, r->fenced,
         r->damage_text != NULL ? r->damage_text : "");
    mem_free(r->damage_text);
    r->damage_text = NULL;
    rebuild_give_up(r);
    near_free(r); /* what former leaders said of the time after is void */
    host_wake(r);
    return ST_OK;
}
