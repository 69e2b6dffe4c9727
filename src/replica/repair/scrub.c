/* scrub.c - compares the rows of a partition's replicas at the same entry, and fences one that differs.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The leader proposes an ENTRY_SCRUB now and then. Where it is applied, each replica takes a snapshot of its rows and hashes
 * them on a worker, without the history rows that nobody can see any more; followers send theirs to whoever led that term.
 * The leader waits for all members it knows of, or a while, and compares: those whose rows are wrong (scrub_verdict.h) are told so.
 * They are fenced, and rebuilt (rebuild.c).
 * MESH_SCRUB: partition u64 | from u64 | to u64 (replica ids) | index u64 | hash u64 | rows u64 | verdict u8 (0 a report, 1 it
 *             differs, 2 the sender is fenced at index and wants a snapshot, 3 it is fenced and wants none, 4 to 6 are of
 *             merges, with the plan's epoch as index (merge.c))
 * A report may end with flags u8 (enum scrub_flag), and there are the verdicts 7, its rows are confirmed,
 * and 8, it is to scrub as soon as it leads. */
#include "base/diag.h"
#include "base/hash.h"
#include "base/mem.h"
#include "model/catalog/catalog.h"
#include "replica/host/host_internal.h"
#include "store/rows/history.h"
#include "table/place.h"

/* What a store scrubs in HOST_SCRUB_NS at most, beside limits.scrub_rows. A shorter scrub_ns takes the place of that time. */
#define SCRUBS_MAX            2400u           /* four a second: each is an entry, synced by all members */
#define SCRUB_BYTES_MAX       (2400ull << 20) /* of the engine's files: 4 MiB a second */
/* The store has one worker, so a partition is hashed in slices, between which flushes and copies get their turn. */
#define SLICE_BYTES           (8u << 20)
#define SIMULATED_SLICE_BYTES 4096u

struct scrub_job {
    struct env_job job;
    struct replica *replica;
    struct engine_snapshot *snapshot;
    struct row_ranges rows;
    struct history_skip skip;
    unsigned range; /* of rows: it is in this one, at `at` */
    struct buf at;
    uint64_t range_hash;
    uint64_t index, hash, row_count; /* hash: of the ranges before, as host_hash_rows has it */
    uint64_t ticket, seen;           /* seen: rows, also those skipped */
    uint64_t leader;                 /* replica id; 0: unknown */
    store_addr_t leader_store;
    int64_t keys_left; /* the counter of keys, less the heads that were seen */
    bool counts_keys, is_copy;
    enum status status;
    struct error err;
};

enum { REPORT, DIFFERS, WANTS_ROWS, FENCED, CONFIRMED = MERGE_FLUSHED + 1, SCRUB_NEXT };

/* That is kv invariant 6, which does not hold while a partition has parts of keys. */
bool scrub_counts_keys(const struct replica *r)
{
    return r->table != TABLE_CATALOG && r->counters.handover.state != HANDOVER_TAKING;
}

static void await_scrub(struct replica *r, uint64_t index)
{
    mem_free(r->scrub.reports);
    r->scrub.reports = NULL;
    r->scrub.count = 0;
    r->scrub.index = index;
}

void scrub_note_copied_rows(struct replica *r)
{
    r->is_copy = true;
    await_scrub(r, 0); /* one that is under way has not seen them */
}

void scrub_send(struct host *h, store_addr_t to_store, struct replica *r, uint64_t to, const struct scrub_report *p,
                uint8_t verdict)
{
    struct buf *b = &h->message;
    buf_clear(b);
    buf_put_u64(b, r->partition_id);
    buf_put_u64(b, r->replica_id);
    buf_put_u64(b, to);
    buf_put_u64(b, p->index);
    buf_put_u64(b, p->hash);
    buf_put_u64(b, p->rows);
    buf_put_u8(b, verdict);
    if (verdict == REPORT && p->flags != 0) buf_put_u8(b, p->flags);
    mesh_send(h->mesh, store_addr_node(to_store), store_addr_store(to_store), MESH_URGENT, MESH_SCRUB, buf_view(b));
}

static void stop_differing(struct replica *r)
{
    r->host->stats.scrub_mismatches++;
    replica_fence(r, "scrub: its rows differ from those of the other replicas");
}

/* The next entry's applied row stores this. If a crash comes first, the next scrub confirms it again. */
static void become_witness(struct replica *r) { r->is_copy = false; }

/* ---- the leader compares ---- */

static const struct scrub_report *report_of(const struct replica *r, uint64_t replica_id)
{
    for (size_t i = 0; i < r->scrub.count; i++)
        if (r->scrub.reports[i].replica_id == replica_id) return &r->scrub.reports[i];
    return NULL;
}

/* It first drops the reports of those who are no members any more. */
static struct scrub_verdict weigh_reports(struct replica *r, const struct raft_config *config)
{
    uint16_t kept = 0;
    for (size_t i = 0; i < r->scrub.count; i++)
        if (raft_config_find(config, r->scrub.reports[i].replica_id) != NULL)
            r->scrub.reports[kept++] = r->scrub.reports[i];
    r->scrub.count = kept;
    return scrub_verdict(r->scrub.reports, kept, config->count);
}

static bool is_wrong(const struct scrub_report *p, struct scrub_verdict verdict)
{
    return p != NULL && verdict.right != NULL && !scrub_reports_agree(p, verdict.right);
}

static void tell(struct replica *r, const struct raft_config *config, const struct scrub_report *p, uint8_t verdict)
{
    scrub_send(r->host, raft_config_find(config, p->replica_id)->store, r, p->replica_id, p, verdict);
}

/* Fenced replicas can't lead, and vote for no shorter log than theirs. If they were half of the voters, the partition might never get
 * a leader again. */
static bool leaves_electable(const struct replica *r, const struct raft_config *config, struct scrub_verdict verdict)
{
    unsigned voters = 0, fenced = 0;
    for (size_t i = 0; i < config->count; i++) {
        uint64_t id = config->members[i].replica_id;
        if (config->members[i].roles == RAFT_LEARNER) continue;
        voters++;
        fenced += is_wrong(report_of(r, id), verdict) || rebuild_unfit(r, id, host_now(r->host));
    }
    return 2 * fenced < voters;
}

/* A transfer brings its successor's log up to date. That one then scrubs, and fences the others. */
static void give_way(struct replica *r, const struct raft_config *config, struct scrub_verdict verdict)
{
    struct error no_voter;
    for (const struct scrub_report *p = r->scrub.reports; p < r->scrub.reports + r->scrub.count; p++) {
        if (is_wrong(p, verdict) || raft_transfer(r->raft, host_now(r->host), p->replica_id, &no_voter) != ST_OK)
            continue;
        tell(r, config, p, SCRUB_NEXT);
        host_wake(r);
        return;
    }
}

/* Without a verdict it names every replica, so that people can see which ones agree. False if all do. */
static bool log_mismatches(const struct replica *r, struct scrub_verdict verdict)
{
    bool any = false;
    for (size_t i = 1; i < r->scrub.count; i++) any |= !scrub_reports_agree(&r->scrub.reports[0], &r->scrub.reports[i]);
    for (size_t i = 0; any && i < r->scrub.count; i++) {
        const struct scrub_report *p = &r->scrub.reports[i];
        if (verdict.right != NULL && !is_wrong(p, verdict)) continue;
        diag(DIAG_ERROR,
             "scrub.mismatch partition=%llu replica=%llu index=%llu rows=%llu hash=%016llx reports=%zu copy=%d",
             (unsigned long long)r->partition_id, (unsigned long long)p->replica_id, (unsigned long long)p->index,
             (unsigned long long)p->rows, (unsigned long long)p->hash, (size_t)r->scrub.count,
             (p->flags & SCRUB_IS_COPY) != 0);
    }
    return any;
}

static void announce(struct replica *r, const struct raft_config *config, struct scrub_verdict verdict)
{
    for (size_t i = 0; i < r->scrub.count; i++) {
        const struct scrub_report *p = &r->scrub.reports[i];
        bool is_own = p->replica_id == r->replica_id;
        if (is_wrong(p, verdict)) {
            if (!is_own) tell(r, config, p, DIFFERS);
        } else if (verdict.confirms && (p->flags & SCRUB_IS_COPY) != 0) {
            if (is_own) become_witness(r);
            else tell(r, config, p, CONFIRMED);
        }
    }
    if (is_wrong(report_of(r, r->replica_id), verdict)) stop_differing(r);
}

/* A difference that fences nobody is counted here, so that it raises the alert too. */
static void judge(struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    struct scrub_verdict verdict = weigh_reports(r, view.config);
    bool gives_way = is_wrong(report_of(r, r->replica_id), verdict) && !leaves_electable(r, view.config, verdict);
    if (log_mismatches(r, verdict) && (verdict.right == NULL || gives_way)) r->host->stats.scrub_mismatches++;
    if (gives_way) give_way(r, view.config, verdict);
    else announce(r, view.config, verdict);
    r->host->stats.scrubs++;
    await_scrub(r, 0);
}

static bool has_witness(const struct replica *r, const struct scrub_report *own)
{
    for (const struct scrub_report *p = r->scrub.reports; p < r->scrub.reports + r->scrub.count; p++)
        if (p != own && (p->flags & SCRUB_IS_COPY) == 0 && scrub_reports_agree(p, own)) return true;
    return false;
}

/* A member that is fenced or waits for a snapshot never reports, and a wrong replica should not serve for a whole round because of
 * that. But a wrong leader waits unless it is being copied: it has to learn who else is wrong, so that no such one succeeds it. */
static bool is_urgent(const struct replica *r, const struct scrub_report *own, struct scrub_verdict so_far)
{
    if (is_wrong(own, so_far)) return snapshot_sends(r);
    for (size_t i = 0; i < r->scrub.count; i++)
        if (is_wrong(&r->scrub.reports[i], so_far)) return true;
    return false;
}

static void add_report(struct replica *r, const struct scrub_report *p)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    if (view.role != RAFT_LEADER || p->index != r->scrub.index || report_of(r, p->replica_id) != NULL) return;
    r->scrub.reports = mem_realloc(r->scrub.reports, (r->scrub.count + 1u) * sizeof *r->scrub.reports);
    r->scrub.reports[r->scrub.count++] = *p;
    struct scrub_verdict so_far = weigh_reports(r, view.config);
    const struct scrub_report *own = report_of(r, r->replica_id);
    if (own != NULL && has_witness(r, own)) snapshot_end_doubts(r, own->index);
    if (r->scrub.count == view.config->count) {
        judge(r);
    } else if (own != NULL && is_urgent(r, own, so_far)) {
        r->scrub.is_wanted = !is_wrong(own, so_far); /* for those who have not reported */
        judge(r);
        host_wake(r);
    }
}

/* ---- each replica hashes ---- */

/* Goes on in the present range, until it ends or the bytes are used up. */
static enum status hash_range(struct scrub_job *s, size_t *bytes_left)
{
    struct host *h = s->replica->host;
    const struct row_range *range = &s->rows.at[s->range];
    struct engine_iter *it = engine_iter_new(h->engine, s->snapshot, buf_view(&range->lo), buf_view(&range->hi),
                                             ENGINE_DISK);
    if (s->at.n == 0) engine_iter_first(it);
    else engine_iter_seek(it, buf_view(&s->at));
    for (; *bytes_left != 0 && engine_iter_valid(it); engine_iter_next(it)) {
        struct bytes key = engine_iter_key(it), value = engine_iter_value(it);
        *bytes_left -= MIN(*bytes_left, key.n + value.n);
        if (host_has_clients(h)) host_rest(h, ++s->seen);
        if (history_skip(&s->skip, key, value)) continue;
        s->range_hash = engine_checksum_row(s->range_hash, key, value);
        s->row_count++;
        s->keys_left -= key.n > HISTORY_SPACE_AT && key.p[HISTORY_SPACE_AT] == SPACE_HEAD;
    }
    buf_clear(&s->at);
    if (engine_iter_valid(it)) {
        buf_put_bytes(&s->at, engine_iter_key(it));
    } else {
        s->hash = s->range++ == 0 ? s->range_hash : hash_u64(s->hash ^ s->range_hash);
        s->range_hash = 0;
    }
    enum status st = engine_iter_status(it, &s->err);
    engine_iter_free(it);
    return st;
}

static void run(struct env_job *job)
{
    struct scrub_job *s = CONTAINER_OF(job, struct scrub_job, job);
    struct host *h = s->replica->host;
    size_t bytes_left = h->env->simulated ? SIMULATED_SLICE_BYTES : SLICE_BYTES;
    host_take_time(h, s->ticket);
    s->status = ST_OK;
    while (s->status == ST_OK && bytes_left != 0 && s->range < s->rows.n) s->status = hash_range(s, &bytes_left);
}

static void done(struct env_job *job);

static void submit_slice(struct scrub_job *s)
{
    struct host *h = s->replica->host;
    s->job = (struct env_job){.run = run, .done = done};
    s->status = ST_STOPPED;
    /* A new ticket would hurry the flush that came before this slice. */
    if (h->flush.is_running && s->row_count != 0) env_worker_submit(h->worker, h->loop, &s->job);
    else host_submit_unhurried(h, &s->job, &s->ticket);
}

static void done(struct env_job *job)
{
    struct scrub_job *s = CONTAINER_OF(job, struct scrub_job, job);
    struct replica *r = s->replica;
    struct host *h = r->host;
    if (s->status == ST_OK && s->range < s->rows.n && !h->closing && !r->dropped && !r->stopped) {
        submit_slice(s);
        return;
    }
    r->jobs--;
    engine_snapshot_release(h->engine, s->snapshot);
    struct scrub_report p = {r->replica_id, s->index, s->hash, s->row_count, s->is_copy ? SCRUB_IS_COPY : 0};
    if (s->counts_keys) p.flags |= s->keys_left == 0 ? SCRUB_COUNT_FITS : SCRUB_COUNT_IS_OFF;
    if (h->closing || r->dropped || r->stopped) {
        /* nobody asks any more */
    } else if (s->status == ST_CORRUPT || s->status == ST_IO) {
        replica_fence(r, "scrub: %s", s->err.text);
    } else if (s->status == ST_OK && s->leader == r->replica_id) {
        add_report(r, &p);
    } else if (s->status == ST_OK && s->leader != 0) {
        scrub_send(h, s->leader_store, r, s->leader, &p, REPORT);
    }
    row_ranges_deinit(&s->rows);
    buf_deinit(&s->at);
    mem_free(s);
}

static uint64_t round_ns(struct host *h, uint64_t now);

static uint8_t bits_of(uint64_t round) { return (uint8_t)(64 - __builtin_clzll(round)); }

bool scrub_apply(struct replica *r, const struct entry *e)
{
    struct host *h = r->host;
    struct error err = {0};
    struct raft_view view;
    if (rows_flush(h->rows, &err) != ST_OK) return false; /* the engine is busy: the entry is applied later */
    raft_view(r->raft, &view);
    struct scrub_job *s = mem_zalloc(sizeof *s);
    *s = (struct scrub_job){.replica = r,
                            .snapshot = engine_snapshot_take_of(h->engine, r->table),
                            .skip = {r->counters.watermark, {SPACE_HISTORY, SPACE_ELEMENT_HISTORY}},
                            .index = e->index,
                            .keys_left = r->counters.keys,
                            .counts_keys = scrub_counts_keys(r),
                            .is_copy = r->is_copy,
                            .leader = e->term == view.term ? view.leader : 0,
                            .leader_store = view.leader_store};
    row_ranges_init(&s->rows, r->table, &r->lo, &r->hi);
    await_scrub(r, e->index);
    if (s->leader != r->replica_id && h->limits.scrub_ns != 0) {
        /* if it becomes the leader, it goes on with this round */
        uint64_t now = host_now(h), round = round_ns(h, now);
        r->scrub.at_ns = now + round;
        r->scrub.round_bits = bits_of(round) & 63;
    }
    r->jobs++;
    submit_slice(s);
    return true;
}

void scrub_on_frame(struct host *h, const struct mesh_frame *f)
{
    struct reader in = reader_of(f->body);
    uint64_t partition = reader_u64(&in);
    struct scrub_report p = {.replica_id = reader_u64(&in)};
    uint64_t to = reader_u64(&in);
    p.index = reader_u64(&in);
    p.hash = reader_u64(&in);
    p.rows = reader_u64(&in);
    uint8_t verdict = reader_u8(&in);
    if (verdict == REPORT && reader_left(&in) != 0) p.flags = reader_u8(&in);
    struct replica *r = host_replica(h, partition);
    if (!reader_done(&in) || r == NULL || r->replica_id != to || r->stopped) return;
    if (verdict == MERGE_READY || verdict == MERGE_CLOSED || verdict == MERGE_FLUSHED) {
        merge_heard(r, p.replica_id, verdict, p.index);
    } else if (verdict == REPORT) {
        add_report(r, &p);
    } else if (verdict == WANTS_ROWS || verdict == FENCED) {
        rebuild_asked(r, p.replica_id, p.index, verdict == WANTS_ROWS);
    } else if (verdict == CONFIRMED) {
        if (p.index == r->scrub.index) become_witness(r);
    } else if (verdict == SCRUB_NEXT) {
        r->scrub.is_wanted = true;
        host_wake(r);
    } else if (verdict == DIFFERS) {
        struct raft_view view;
        raft_view(r->raft, &view);
        if (view.leader == p.replica_id) stop_differing(r); /* only the leader of now may say so */
    }
}

/* The time between two scrubs of a partition: scrub_ns, or longer if the store holds more than it may scrub in that time.
 * The leader's store stands for those of the followers, which are balanced with it. */
static uint64_t round_ns(struct host *h, uint64_t now)
{
    if (now >= h->scrub_size.until_ns) { /* thousands of leaders may ask in one tick */
        struct engine_stats engine;
        engine_stats(h->engine, &engine);
        h->scrub_size.rounds = MAX((double)engine.rows_estimate / (double)h->limits.scrub_rows,
                                   (double)engine.disk_bytes / (double)SCRUB_BYTES_MAX);
        h->scrub_size.until_ns = now + NS_PER_S;
    }
    double rounds = MAX(h->scrub_size.rounds, (double)(h->replicas.count + h->opening.by_partition.count) / SCRUBS_MAX);
    double needed_ns = rounds * (double)MIN(h->limits.scrub_ns, HOST_SCRUB_NS);
    return MAX(h->limits.scrub_ns, (uint64_t)MIN(needed_ns, (double)HOST_SCRUB_MAX_NS));
}

void scrub_tick(struct replica *r)
{
    struct host *h = r->host;
    uint64_t index, term;
    uint64_t now = host_now(h); /* afresh: the raft may have seen a later time in this very tick */
    if (h->limits.scrub_ns == 0 || r->stopped || r->shape.into != 0) return;
    if (now < r->scrub.at_ns && !r->scrub.is_wanted) return;
    /* A new replica draws its time, so that not all scrub at once. So does one whose store has outgrown the time that it had:
     * otherwise all that a load has written would be read within the short round of the empty store. */
    uint64_t round = round_ns(h, now);
    uint8_t round_bits = bits_of(round);
    bool grown = round_bits > r->scrub.round_bits;
    r->scrub.round_bits = round_bits & 63;
    if (grown && !r->scrub.is_wanted) {
        r->scrub.at_ns = now + env_random_u64(h->env) % round;
        if (now < r->scrub.at_ns) return;
    }
    /* Who has not answered by the next time is left out. */
    if (r->scrub.index != 0 && r->scrub.count > 1) judge(r);
    await_scrub(r, 0);
    if (r->stopped) return;
    now = host_now(h); /* a verdict may have told the raft a later time */
    r->scrub.at_ns = now + round;
    hlc_see(&h->clock, raft_hlc_floor(r->raft)); /* a configuration's entry may have raised it */
    hlc_t ts = MAX(h->clock.last, r->last_ts) + 1;
    if (ts > raft_hlc_limit(r->raft, now)) return;
    if (raft_propose(r->raft, now, ENTRY_SCRUB, ts, (struct bytes){0}, &index, &term) != ST_OK) return;
    r->scrub.is_wanted = false;
    hlc_see(&h->clock, ts);
    host_wake(r);
}

const char *scrub_check(const struct replica *r)
{
    const struct replica_scrub *s = &r->scrub;
    for (size_t i = 0; i < s->count; i++) {
        if (s->reports[i].index != s->index) return "scrub: a report is of another scrub";
        for (size_t k = 0; k < i; k++)
            if (s->reports[k].replica_id == s->reports[i].replica_id) return "scrub: a replica has two votes";
    }
    return NULL;
}
