/* snapshot_source.c - what a replica keeps while another member is being copied to: its rows as of the copy's entry, and its log.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The leader chooses its commit index, which no follower has passed by the time that it hears of the copy, unless a message is lost or
 * overtaken. A replica that has passed it is no source, but keeps its log all the same. The engine's snapshot keeps overwritten rows
 * on the disk, so it is taken as late as possible: before the next entry is applied, or when rows are asked for.
 *
 * The leader also keeps the entries after an installed snapshot until the receiver has had time to apply them. Otherwise a partition that
 * takes long to copy would be copied for ever. */
#include "base/buf_array.h"
#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "replica/repair/snapshot_internal.h"

#define RATE_NS         (2 * NS_PER_S)   /* what is told as the rate is that of the last one or two of these */
#define REST_MAX_NS     (600 * NS_PER_S) /* then a copy that rests is given up: files and log entries are kept for it */
#define REFUSED_MAX_NS  (16 * NS_PER_S)
#define CATCH_UP_FACTOR 4 /* times as long as its copy took, the log is kept for a replica */

static struct snapshot_source *find_source(const struct replica *r, uint64_t member)
{
    struct snapshot_source *source = r->copies.sources;
    while (source != NULL && source->receiver.replica_id != member) source = source->next;
    return source;
}

bool snapshot_sends(const struct replica *r)
{
    for (const struct snapshot_source *source = r->copies.sources; source != NULL; source = source->next)
        if (source->send != NULL || replica_leads(r)) return true;
    return false;
}

/* ---- the log ---- */

/* A member that has installed a snapshot. */
struct catching_up {
    uint64_t sender, member; /* replica ids */
    uint64_t index, until_ns;
};

static void note_catching_up(const struct snapshot_source *source)
{
    struct host *h = source->replica->host;
    struct catching_up *all = BUF_ITEMS(h->copies.catching_up, struct catching_up);
    uint64_t now = host_now(h);
    size_t kept = 0;
    for (size_t i = 0; i < BUF_COUNT(h->copies.catching_up, struct catching_up); i++)
        if (all[i].until_ns > now) all[kept++] = all[i];
    h->copies.catching_up.n = kept * sizeof *all;
    struct catching_up added = {source->replica->replica_id, source->receiver.replica_id, source->index,
                                now + CATCH_UP_FACTOR * (now - source->begun_ns)};
    if (!MUTATION("log_not_kept_after_copy")) buf_put(&h->copies.catching_up, &added, sizeof added);
}

uint64_t snapshot_retained(const struct replica *r)
{
    uint64_t index = UINT64_MAX;
    /* A store that has just started has yet to hear of the copies under way, and may lead at once. */
    if (host_now(r->host) < r->host->liveness.options.start_ns + QUIET_NS && !space_is_full(r->host)) return 0;
    for (const struct snapshot_source *source = r->copies.sources; source != NULL; source = source->next)
        if (replica_leads(r) || !space_is_full(r->host)) index = MIN(index, source->index);
    for (size_t i = 0; i < BUF_COUNT(r->host->copies.catching_up, struct catching_up); i++) {
        const struct catching_up *c = &BUF_ITEMS(r->host->copies.catching_up, struct catching_up)[i];
        struct raft_progress progress;
        if (c->sender == r->replica_id && host_now(r->host) < c->until_ns &&
            raft_peer_progress(r->raft, c->member, &progress))
            index = MIN(index, MAX(c->index, progress.match));
    }
    return index;
}

/* ---- refusals ---- */

/* A member that refuses one snapshot after the other, most likely because its disk has no room. Each costs the leader a flush, and both
 * some megabytes, so the pause between them doubles. A repair is not held up, as the replica itself says when it wants one. */
struct refusal {
    uint64_t sender, member; /* replica ids */
    uint64_t at_ns;          /* of the last one */
    uint64_t pause_ns;       /* 0 after the first */
};

static struct refusal *find_refusal(const struct replica *r, uint64_t member)
{
    struct host *h = r->host;
    struct refusal *all = BUF_ITEMS(h->copies.refusals, struct refusal), *found = NULL;
    uint64_t now = host_now(h);
    size_t kept = 0;
    for (size_t i = 0; i < BUF_COUNT(h->copies.refusals, struct refusal); i++) {
        if (all[i].at_ns + 4 * REFUSED_MAX_NS < now) continue;
        all[kept] = all[i];
        if (all[kept].sender == r->replica_id && all[kept].member == member) found = &all[kept];
        kept++;
    }
    h->copies.refusals.n = kept * sizeof *all;
    return found;
}

static void note_refusal(const struct replica *r, uint64_t member)
{
    struct refusal *known = find_refusal(r, member), next = {r->replica_id, member, host_now(r->host)};
    if (known != NULL) next.pause_ns = MIN(MAX(2 * known->pause_ns, NS_PER_S), REFUSED_MAX_NS);
    if (known != NULL) *known = next;
    else buf_put(&r->host->copies.refusals, &next, sizeof next);
}

static bool has_just_refused(const struct replica *r, uint64_t member)
{
    const struct refusal *refusal = find_refusal(r, member);
    uint64_t now = host_now(r->host);
    return refusal != NULL && now < refusal->at_ns + refusal->pause_ns && !rebuild_unfit(r, member, now);
}

/* ---- the state ---- */

static void put_header(const struct snapshot_source *source, struct buf *out)
{
    struct replica *r = source->replica;
    struct buf window = {0};
    ASSERT(source->is_origin && out->n == 0);
    ASSERT(r->applied == source->index || MUTATION("source_sends_later_rows"));
    buf_put_u64(out, r->applied);
    buf_put_u64(out, r->applied_term);
    buf_put_u64(out, r->applied_ts);
    buf_put_u64(out, (uint64_t)r->counters.keys);
    buf_put_u64(out, (uint64_t)r->counters.expires);
    buf_put_u64(out, (uint64_t)r->counters.garbage);
    buf_put_u64(out, r->counters.last_delete);
    buf_put_u64(out, r->windows.forgotten);
    replica_encode_slots(r, out);
    if (source->has_history) {
        buf_put_u64(out, r->counters.retention_ms);
        buf_put_u64(out, r->counters.watermark);
    }
    buf_put_lp(out, buf_view(&r->applied_config));
    uint64_t *sessions;
    size_t n = snapshot_sessions(&r->windows, &sessions);
    buf_put_varint(out, n);
    for (size_t i = 0; i < n; i++) {
        buf_clear(&window);
        windows_encode(&r->windows, sessions[i], &window);
        buf_put_u64(out, sessions[i]);
        buf_put_lp(out, buf_view(&window));
    }
    if (source->has_notes) buf_put_u64(out, r->write_stamp);
    mem_free(sessions);
    buf_deinit(&window);
}

/* Applying never waits for this: a replica whose engine is busy is no source. */
bool snapshot_source_take_state(struct snapshot_source *source)
{
    struct replica *r = source->replica;
    struct host *h = r->host;
    struct error err = {0};
    if (source->state != STATE_AWAITED || r->applied < source->index) return source->state == STATE_HELD;
    bool is_late = r->applied > source->index && !MUTATION("source_sends_later_rows");
    if (is_late || r->stopped || r->installing || r->running_off || r->applied_config.n == 0 ||
        rows_flush(h->rows, &err) != ST_OK) {
        source->state = STATE_MISSED;
        return false;
    }
    ASSERT(source->snapshot == NULL);
    source->state = STATE_HELD;
    source->snapshot = engine_snapshot_take_of(h->engine, r->table);
    source->has_history = r->counters.retention_ms != 0 || r->counters.watermark != 0;
    source->keys_all = (uint64_t)MAX(r->counters.keys, 0);
    source->counts_keys = scrub_counts_keys(r) && h->limits.scrub_ns != 0 && !MUTATION("snapshot_is_not_counted");
    row_ranges_init(&source->rows, r->table, &r->lo, &r->hi);
    if (source->is_origin) put_header(source, &source->header);
    if (source->is_origin) changed_rows_begin_copy(r, &source->changed_rows);
    return true;
}

void snapshot_before_apply(struct replica *r)
{
    for (struct snapshot_source *source = r->copies.sources; source != NULL; source = source->next)
        if (source->is_origin || !MUTATION("source_sends_later_rows")) snapshot_source_take_state(source);
}

static void release_state(struct snapshot_source *source)
{
    engine_snapshot_release(source->replica->host->engine, source->snapshot);
    source->snapshot = NULL;
}

/* ---- beginning and ending ---- */

static struct snapshot_source *source_new(struct replica *r, uint64_t id, struct snapshot_peer receiver, uint64_t index)
{
    ASSERT(find_source(r, receiver.replica_id) == NULL); /* a member gets one copy at a time */
    struct snapshot_source *source = mem_alloc(sizeof *source);
    uint64_t now = host_now(r->host);
    *source = (struct snapshot_source){.replica = r,
                                       .next = r->copies.sources,
                                       .refs = 1,
                                       .id = id,
                                       .index = index,
                                       .receiver = receiver,
                                       .keys_all = (uint64_t)MAX(r->counters.keys, 0),
                                       .begun_ns = now,
                                       .heard_ns = now,
                                       .told_ns = now,
                                       .marks = {{now}, {now}}};
    r->copies.sources = source;
    return source;
}

void snapshot_source_unref(struct snapshot_source *source)
{
    ASSERT(source->refs != 0);
    if (--source->refs != 0) return;
    ASSERT(source->send == NULL);
    release_state(source);
    row_ranges_deinit(&source->rows);
    buf_deinit(&source->header);
    buf_deinit(&source->changed_rows.state);
    mem_free(source);
}

static void forget(struct snapshot_source *source)
{
    struct snapshot_source **at = &source->replica->copies.sources;
    ASSERT(find_source(source->replica, source->receiver.replica_id) == source);
    snapshot_send_end(source);
    while (*at != source) at = &(*at)->next;
    *at = source->next;
    snapshot_source_unref(source);
}

static struct snapshot_note note_of(const struct snapshot_source *source)
{
    return (struct snapshot_note){source->id, source->receiver, source->index};
}

static void announce(struct snapshot_source *source, enum snapshot_word word)
{
    struct replica *r = source->replica;
    struct snapshot_note note = note_of(source);
    struct raft_view view;
    ASSERT(source->has_notes); /* an older member would not understand */
    raft_view(r->raft, &view);
    for (const struct raft_member *m = view.config->members; m < view.config->members + view.config->count; m++)
        if (m->replica_id != r->replica_id && snapshot_may_serve(m, source->receiver.store))
            snapshot_tell(r, (struct snapshot_peer){m->replica_id, m->store}, word, &note);
    source->told_ns = host_now(r->host);
}

void snapshot_source_end(struct snapshot_source *source, enum copy_end how)
{
    struct replica *r = source->replica;
    uint64_t member = source->receiver.replica_id;
    bool is_open = !r->dropped && !r->host->closing;
    if (source->has_sent)
        diag(DIAG_INFO, "snapshot.sent partition=%llu to=%llu index=%llu bytes=%llu installed=%d",
             (unsigned long long)r->partition_id, (unsigned long long)member, (unsigned long long)source->index,
             (unsigned long long)source->progress.bytes, how == COPY_INSTALLED);
    if (how == COPY_INSTALLED) r->host->stats.snapshots_sent += source->send != NULL;
    if (is_open && replica_leads(r)) {
        raft_snapshot_ended(r->raft, host_now(r->host), member, how == COPY_INSTALLED);
        if (how == COPY_REFUSED) note_refusal(r, member);
        if (source->has_notes && (how == COPY_REFUSED || !source->is_answered))
            announce(source, NOTE_ABORTED); /* the receiver may not know of the copy */
        if (how == COPY_INSTALLED) rebuild_sent(r, member);
        if (how == COPY_INSTALLED) note_catching_up(source);
        host_wake(r);
    }
    forget(source);
}

static void tell_receiver(struct snapshot_source *source, enum snapshot_word word)
{
    struct snapshot_note note = note_of(source);
    ASSERT(word >= NOTE_QUERY && word < SNAPSHOT_WORDS);
    snapshot_tell(source->replica, source->receiver, word, &note);
    source->told_ns = host_now(source->replica->host);
}

void snapshot_source_decline(struct snapshot_source *source, uint64_t stream_id)
{
    struct snapshot_note note = note_of(source);
    note.stream_id = stream_id;
    snapshot_tell(source->replica, source->receiver, NOTE_CANNOT, &note);
}

bool snapshot_source_is_unfit(const struct snapshot_source *source)
{
    return source->replica->stopped && !MUTATION("fenced_source_is_continued");
}

/* The source stays until the receiver has given up, so that it can repeat this. */
void snapshot_source_spoil(struct snapshot_source *source)
{
    if (!source->has_notes || !(source->has_sent || source->is_answered)) {
        snapshot_source_end(source, COPY_GIVEN_UP);
        return;
    }
    snapshot_send_end(source);
    source->state = STATE_SPOILED;
    tell_receiver(source, NOTE_VOID);
}

/* After a failure the leader sends the rows itself, as only it can have them scrubbed. */
static bool has_local_source(const struct replica *r, const struct raft_config *config, const struct raft_member *to)
{
    uint64_t node = store_addr_node(to->store);
    if (node == r->host->options.node_id || find_refusal(r, to->replica_id) != NULL) return false;
    for (const struct raft_member *m = config->members; m < config->members + config->count; m++)
        if (m != to && store_addr_node(m->store) == node) return true;
    return false;
}

/* Has the leader wait for a copy that is under way. False if its log does not go on from there. */
static bool adopt(struct snapshot_source *source)
{
    struct replica *r = source->replica;
    uint64_t term = source->index == r->applied ? r->applied_term : raft_term_at(r->raft, source->index);
    struct raft_view view;
    raft_view(r->raft, &view);
    if (source->index + 1 < view.first_index || term == 0) return false;
    raft_snapshot_begun(r->raft, source->receiver.replica_id, source->index, term);
    return true;
}

void snapshot_start(struct replica *r, uint64_t to)
{
    struct host *h = r->host;
    struct snapshot_source *source = find_source(r, to);
    if (source != NULL && !MUTATION("new_leader_copies_anew") && adopt(source)) return;
    if (source != NULL) { /* the next attempt finds that all have forgotten it */
        if (source->has_notes) tell_receiver(source, NOTE_VOID);
        snapshot_source_end(source, COPY_GIVEN_UP);
        return;
    }
    struct raft_view view;
    raft_view(r->raft, &view);
    const struct raft_member *m = raft_config_find(view.config, to);
    bool held = r->copies_held && m != NULL && m->roles == RAFT_LEARNER;
    if (m == NULL || held || has_just_refused(r, to) || r->stopped || r->running_off || r->applied_config.n == 0 ||
        h->copies.count >= h->limits.snapshots_max) {
        raft_snapshot_ended(r->raft, host_now(h), to, false); /* it asks again after a while */
        return;
    }
    bool has_notes = h->catalog != NULL && h->catalog->cluster_version >= FEATURE_RANGE_COPIES;
    source = source_new(r, env_random_u64(h->env), (struct snapshot_peer){to, m->store},
                        has_notes ? MAX(view.commit, r->applied) : r->applied);
    source->has_notes = has_notes;
    source->is_origin = true;
    if (!adopt(source)) {
        snapshot_source_end(source, COPY_GIVEN_UP);
        return;
    }
    if (has_notes) announce(source, NOTE_BEGUN);
    snapshot_send_begin(source, has_notes && has_local_source(r, view.config, m));
}

void snapshot_lost_leadership(struct replica *r)
{
    for (struct snapshot_source *source = r->copies.sources, *next; source != NULL; source = next) {
        next = source->next;
        /* A receiver takes the first chunk only from its leader, and only a leader has a scrub judged. */
        if (!source->has_notes || (source->is_origin && !source->is_answered))
            snapshot_source_end(source, COPY_GIVEN_UP);
        else if (source->send != NULL && snapshot_send_is_in_doubt(source->send)) snapshot_source_spoil(source);
    }
}

void snapshot_end_doubts(struct replica *r, uint64_t index)
{
    for (struct snapshot_source *source = r->copies.sources; source != NULL; source = source->next)
        if (source->send != NULL && source->index <= index) snapshot_send_end_doubt(source->send);
}

/* ---- progress ---- */

void snapshot_source_note_progress(struct snapshot_source *source, struct snapshot_progress progress)
{
    uint64_t now = host_now(source->replica->host);
    if (source->progress.bytes == 0 && source->send == NULL) /* it has joined late */
        source->marks[0].bytes = source->marks[1].bytes = progress.bytes;
    source->progress = progress;
    if (now < source->marks[1].ns + RATE_NS) return;
    source->marks[0] = source->marks[1];
    source->marks[1].ns = now;
    source->marks[1].bytes = progress.bytes;
}

bool replica_copying(const struct replica *r, uint64_t to, struct replica_copy *out)
{
    const struct snapshot_source *source = find_source(r, to);
    if (source == NULL) return false;
    const struct snapshot_progress *p = &source->progress;
    uint64_t now = host_now(r->host), passed = now - source->marks[0].ns;
    *out = (struct replica_copy){.bytes = p->bytes,
                                 .bytes_all = MAX(p->bytes, p->bytes_all),
                                 .keys = p->keys,
                                 .keys_all = MAX(p->keys, source->keys_all),
                                 .for_ns = now - source->begun_ns};
    uint64_t lately = p->bytes - MIN(p->bytes, source->marks[0].bytes);
    if (passed != 0) out->rate = (uint64_t)((double)lately * (double)NS_PER_S / (double)passed);
    return true;
}

void replica_hold_copies(struct replica *r, bool hold)
{
    if (r->copies_held == hold) return;
    r->copies_held = hold;
    r->copies.held_ns = host_now(r->host);
    host_wake(r);
}

/* Only the leader is told of a pause, and only copies to members that do not vote yet are paused. */
bool snapshot_source_rests(const struct snapshot_source *source)
{
    const struct replica *r = source->replica;
    struct raft_view view;
    if (!r->copies_held) return false;
    raft_view(r->raft, &view);
    const struct raft_member *m = raft_config_find(view.config, source->receiver.replica_id);
    return view.role == RAFT_LEADER && m != NULL && m->roles == RAFT_LEARNER;
}

/* ---- notes ---- */

/* Any note starts a source, so that a replica that has restarted learns of the copy too. NULL: another copy is under way. */
static struct snapshot_source *source_for(struct replica *r, enum snapshot_word word, const struct snapshot_note *note)
{
    struct snapshot_source *source = find_source(r, note->receiver.replica_id);
    if (source != NULL && source->id == note->id && source->index == note->index) return source;
    bool is_alive = source != NULL && source->heard_ns + QUIET_NS > host_now(r->host);
    if (is_alive && (source->is_answered || word != NOTE_BEGUN)) return NULL;
    if (source != NULL) snapshot_source_end(source, COPY_GIVEN_UP);
    source = source_new(r, note->id, note->receiver, note->index);
    source->has_notes = true;
    /* A worker may have written some of the next entry's rows. */
    if (r->applied == note->index && r->apply.fetching) source->state = STATE_MISSED;
    host_wake(r);
    return source;
}

void snapshot_source_on_note(struct replica *r, enum snapshot_word word, const struct snapshot_note *note)
{
    struct snapshot_source *source;
    if (word == NOTE_INSTALLED || word == NOTE_ABORTED) {
        source = find_source(r, note->receiver.replica_id);
        if (source != NULL && source->id == note->id)
            snapshot_source_end(source, word == NOTE_INSTALLED ? COPY_INSTALLED : COPY_REFUSED);
        return;
    }
    if ((source = source_for(r, word, note)) == NULL) return;
    source->heard_ns = host_now(r->host);
    if (word == NOTE_BEGUN) return;
    source->is_answered = true;
    if (source->send == NULL || word == NOTE_CONTINUE) snapshot_source_note_progress(source, note->progress);
    if (source->state == STATE_SPOILED) tell_receiver(source, NOTE_VOID);
    else if (word == NOTE_CONTINUE) snapshot_send_continue(source, note);
}

/* ---- time ---- */

static void source_tick(struct snapshot_source *source, uint64_t now)
{
    struct replica *r = source->replica;
    bool rests = snapshot_source_rests(source);
    ASSERT(source->state != STATE_HELD || source->snapshot != NULL);
    ASSERT(source->state != STATE_SPOILED || source->send == NULL);
    if (snapshot_is_silent(source->begun_ns, source->heard_ns, now)) {
        snapshot_source_end(source, COPY_GIVEN_UP);
        return;
    }
    if (rests && now > r->copies.held_ns + REST_MAX_NS) {
        if (source->has_notes) tell_receiver(source, NOTE_VOID);
        snapshot_source_end(source, COPY_GIVEN_UP);
        return;
    }
    if (snapshot_source_is_unfit(source) && source->has_sent && source->state != STATE_SPOILED) {
        snapshot_source_spoil(source);
        return;
    }
    /* Rows that were found wrong are not offered, and a full disk needs the room of the overwritten ones. */
    if (source->state == STATE_HELD && source->refs == 1 && (r->stopped || space_is_full(r->host))) {
        release_state(source);
        source->state = STATE_MISSED;
    }
    if (source->has_notes && now >= source->told_ns + PROBE_NS) {
        if (source->is_origin && !source->is_answered) announce(source, NOTE_BEGUN);
        else if (now > source->heard_ns + QUIET_NS) tell_receiver(source, NOTE_QUERY);
        else if (rests && source->send == NULL) tell_receiver(source, NOTE_REST);
    }
    if (source->send != NULL) snapshot_send_tick(source, now);
}

void snapshot_sources_tick(struct replica *r, uint64_t now)
{
    for (struct snapshot_source *source = r->copies.sources, *next; source != NULL; source = next) {
        next = source->next;
        source_tick(source, now);
    }
}
