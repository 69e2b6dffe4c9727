/* near.c - reads that a replica answers though it need not lead, and how it knows how old its rows are.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Rows are a prefix of the log, so a read of them needs no more than a proof that the prefix is long enough. A replica asks its
 * leader how far it is: the question goes out at `sent`, and a leader whose lease holds answers with its commit index and a
 * timestamp that all later entries are above. Whoever has applied that index has all that was acknowledged before `sent`, by his
 * own clock; no other clock takes part. Questions of a turn go to a store in one frame, and each replica has one under way.
 *
 *   bounded:TIME      the newest proof is not older than that; it is renewed when half of the time is over
 *   bounded:Nentries  a question sent after the read came; up to N of what is committed may be missing
 *   strong:near       the same, and nothing may be missing
 *   session, monotonic  what is applied, or was proved, reaches the timestamp that the session has seen
 *   a global table    as bounded:TIME, which table/global.h makes strong
 *
 * What is not proved is refused, and the gate asks the leader instead.
 *
 * Strong reads here and at the leader must not contradict each other: a follower may have applied what its leader has committed, but
 * not applied yet. So once a leader was asked for a strong read, it answers its own only when it has applied all that is committed
 * (replica.nears_term); and a follower answers only while it is in the term of the leader that it asked.
 *
 * A transaction's read brings its own proof, which its coordinator has asked for (data/txn/follower_reads.c). It shows no more than
 * the leader had applied, so the leader's reads need not wait because of it. */
#include "base/mem.h"
#include "base/mutation.h"
#include "consensus/raft/raft_relax.h"
#include "model/txn/txn_proof.h"
#include "replica/host/host_internal.h"
#include "replica/serve/proofs.h"
#include "replica/shared/permits.h"
#include "table/global.h"

#define PATIENCE_NS      (100 * NS_PER_MS) /* a question that is not answered by then, or in three round trips, is lost */
#define BOUNDED_RENEW_NS (500 * NS_PER_MS)
#define ASKS_MAX         1024u /* partitions in one frame */
#define LATELY_NS        (10 * NS_PER_S)

enum { ASK_BYTES = 9, ANSWER_BYTES = 32 };
enum reason { FOR_READ, FOR_STRONG_READ, FOR_UPKEEP }; /* of a question; the values are sent */

/* Of replicas that were asked for such reads, or had a log to replay. */
struct near {
    struct replica *replica;
    struct link link;   /* in host.near.asking: a question is to be sent (sent_ns is 0), or is under way */
    bool strong;        /* … for a strong read */
    bool unasked;       /* … for no read */
    struct link kept;   /* in host.near.kept_proofs */
    uint64_t sent_ns;   /* our clock */
    struct near_proof { /* of the answers: the newest whose index is applied, and the next */
        uint64_t sent_ns, index;
        hlc_t ts; /* what comes after `index` is stamped above it */
    } proved, next;
    uint64_t loaded_index, loaded_term; /* of the last entry that its log had when it was opened; 0: none */
    hlc_t brought_ts;                   /* the rows are complete up to it, by the proofs that reads have brought */
    uint64_t brought_ns;                /* about when the last one came */
    struct buf held_answers;            /* of a leader: node u64, endpoint u16, the body of MESH_REPLY lp */
};

static struct near *near_of(struct replica *r)
{
    if (r->near != NULL) return r->near;
    r->near = mem_zalloc(sizeof *r->near);
    r->near->replica = r;
    return r->near;
}

void near_note_loaded(struct replica *r, const struct entry *e)
{
    if (e->index <= r->applied) return;
    near_of(r)->loaded_index = e->index;
    r->near->loaded_term = e->term;
}

void near_free(struct replica *r)
{
    if (r->near != NULL && link_linked(&r->near->link)) link_remove(&r->near->link);
    if (r->near != NULL && link_linked(&r->near->kept)) link_remove(&r->near->kept);
    if (r->near != NULL) buf_deinit(&r->near->held_answers);
    mem_free(r->near);
    r->near = NULL;
}

void replica_want_proof(struct replica *r, enum proof_upkeep upkeep)
{
    if (r->near != NULL && link_linked(&r->near->kept)) link_remove(&r->near->kept);
    if (upkeep == PROOF_ON_DEMAND) return;
    list_push_back(&r->host->near.kept_proofs[upkeep - 1], &near_of(r)->kept);
    host_tick_soon(r->host);
}

static const struct near_proof *proof_of(struct replica *r)
{
    static const struct near_proof none;
    struct near *n = r->near;
    if (n == NULL) return &none;
    if (n->next.sent_ns != 0 && r->applied >= n->next.index) {
        n->proved = n->next;
        n->next = (struct near_proof){0};
    }
    return &n->proved;
}

/* All that is stamped up to it is in the rows. */
static hlc_t complete_to(struct replica *r)
{
    hlc_t proved_ts = proof_of(r)->ts;
    return MAX(ahead_ts(r), MAX(proved_ts, r->near != NULL ? r->near->brought_ts : 0));
}

bool near_waits(const struct level *l)
{
    return l->kind == LEVEL_NEAR || (l->kind == LEVEL_BOUNDED && l->within_ns == 0);
}

/* ---- questions ---- */

static void ask(struct replica *r, bool strong)
{
    struct host *h = r->host;
    struct near *n = near_of(r);
    if (link_linked(&n->link) && n->sent_ns != 0) return; /* who waits has the next one */
    n->strong = n->strong || strong;
    n->unasked = false;
    if (link_linked(&n->link)) return;
    list_push_back(&h->near.asking, &n->link);
    env_defer(h->loop, &h->turns.task);
    host_tick_soon(h);
}

/* Ends the reads that wait for an answer to a question sent by then: no answer will come. */
static void refuse_waiting(struct replica *r, uint64_t sent_ns)
{
    struct queues *qs = queues(r);
    struct link *next;
    for (struct link *k = list_first(&qs->reads); k != NULL; k = next) {
        struct replica_request *q = CONTAINER_OF(k, struct replica_request, link);
        next = list_next(&qs->reads, k);
        if (q->near && q->deadline_ns == 0 && q->since_ns <= sent_ns) replica_refuse_read(r, q);
    }
}

static void unanswered(struct near *n, uint64_t now)
{
    link_remove(&n->link);
    n->sent_ns = 0;
    n->strong = false;
    refuse_waiting(n->replica, now);
}

static void send_asks(struct host *h, store_addr_t to, uint64_t now)
{
    struct buf *b = &h->message;
    unsigned count = 0;
    buf_clear_keep(b, HOST_BUFFER_KEEP);
    buf_put_u64(b, now);
    buf_put_u16(b, store_addr_store(h->self));
    for (struct link *k = list_first(&h->near.asking); k != NULL && count < ASKS_MAX;
         k = list_next(&h->near.asking, k)) {
        struct near *n = CONTAINER_OF(k, struct near, link);
        if (n->sent_ns != 0 || replica_leader_store(n->replica) != to) continue;
        buf_put_u64(b, n->replica->partition_id);
        buf_put_u8(b, n->strong ? FOR_STRONG_READ : n->unasked ? FOR_UPKEEP : FOR_READ);
        n->sent_ns = now;
        count++;
    }
    h->stats.nears_asked += count;
    mesh_send(h->mesh, store_addr_node(to), store_addr_store(to), MESH_URGENT, MESH_HOW_FAR, buf_view(b));
}

void near_turn(struct host *h)
{
    struct link *next;
    uint64_t now = host_now(h);
    for (struct link *k = list_first(&h->near.asking); k != NULL; k = next) {
        struct near *n = CONTAINER_OF(k, struct near, link);
        store_addr_t leader = replica_leader_store(n->replica);
        next = list_next(&h->near.asking, k);
        if (n->sent_ns != 0) continue;
        if (leader == 0 || leader == h->self) unanswered(n, now);
        else send_asks(h, leader, now);
    }
}

static bool is_lost(const struct near *n, uint64_t now)
{
    uint64_t rtt_ns = 0;
    if (n->sent_ns == 0 || n->sent_ns + PATIENCE_NS >= now) return false;
    return !link_linked(&n->kept) ||
           !mesh_reaches(n->replica->host->mesh, store_addr_node(replica_leader_store(n->replica)), &rtt_ns) ||
           n->sent_ns + 3 * rtt_ns < now;
}

static uint64_t renew_kept_proofs(struct host *h, enum proof_upkeep upkeep, uint64_t now)
{
    const struct list *kept = &h->near.kept_proofs[upkeep - 1];
    uint64_t *due_ns = &h->near.kept_proofs_due_ns[upkeep - 1];
    if (list_empty(kept)) return UINT64_MAX;
    if (now < *due_ns) return *due_ns;
    for (struct link *k = list_first(kept); k != NULL; k = list_next(kept, k)) {
        struct near *n = CONTAINER_OF(k, struct near, kept);
        if (link_linked(&n->link) || n->replica->stopped || replica_leads(n->replica)) continue;
        ask(n->replica, false);
        n->unasked = true;
    }
    return *due_ns = now + (upkeep == PROOF_FOR_GLOBAL ? GLOBAL_RENEW_NS : BOUNDED_RENEW_NS);
}

uint64_t near_tick(struct host *h, uint64_t now)
{
    struct link *next;
    for (struct link *k = list_first(&h->near.asking); k != NULL; k = next) {
        struct near *n = CONTAINER_OF(k, struct near, link);
        next = list_next(&h->near.asking, k);
        if (is_lost(n, now)) unanswered(n, now);
    }
    uint64_t bounded_ns = renew_kept_proofs(h, PROOF_FOR_BOUNDED, now);
    uint64_t global_ns = renew_kept_proofs(h, PROOF_FOR_GLOBAL, now);
    return MIN(bounded_ns, global_ns);
}

/* ---- the leader ---- */

/* MESH_HOW_FAR: sent u64, store u16 | partition u64, enum reason u8 | …
 * MESH_SO_FAR:  sent u64 | partition u64, term u64 (0: it can't say), commit index u64, timestamp u64 | … */
void near_on_question(struct host *h, const struct mesh_frame *f)
{
    struct reader in = reader_of(f->body);
    struct buf *b = &h->message;
    uint64_t sent_ns = reader_u64(&in);
    uint16_t store = reader_u16(&in);
    if (in.failed || reader_left(&in) > ASKS_MAX * ASK_BYTES) return;
    buf_clear_keep(b, HOST_BUFFER_KEEP);
    buf_put_u64(b, sent_ns);
    while (reader_left(&in) != 0) {
        uint64_t partition_id = reader_u64(&in);
        uint8_t reason = reader_u8(&in);
        if (in.failed) return;
        struct replica *r = host_replica(h, partition_id);
        struct raft_view view = {0};
        hlc_t ts = 0;
        if (r != NULL && !h->failed && replica_vouches(r, &ts)) {
            raft_view(r->raft, &view);
            if (reason == FOR_STRONG_READ) r->nears_term = view.term;
            if (reason != FOR_UPKEEP) relax_forbid(r);
            permit_update(r);
        }
        buf_put_u64(b, partition_id);
        buf_put_u64(b, view.term);
        buf_put_u64(b, r != NULL ? MAX(view.commit, ahead_index(r)) : 0);
        buf_put_u64(b, ts);
    }
    mesh_send(h->mesh, f->from_node, store, MESH_URGENT, MESH_SO_FAR, buf_view(b));
}

/* ---- the answer ---- */

static void learn(struct replica *r, uint64_t sent_ns, uint64_t term, const struct near_proof *said)
{
    struct queues *qs = queues(r);
    struct near *n = r->near;
    bool more = false, strong = false;
    struct link *next;
    link_remove(&n->link);
    n->sent_ns = 0;
    n->strong = false;
    proof_of(r);
    /* The next to be proved stays until it is: another with each answer would never be. But if its entries do not come … */
    if (n->next.sent_ns == 0 || r->applied >= said->index || n->next.sent_ns + NS_PER_S < said->sent_ns)
        n->next = *said;
    for (struct link *k = list_first(&qs->reads); k != NULL; k = next) {
        struct replica_request *q = CONTAINER_OF(k, struct replica_request, link);
        next = list_next(&qs->reads, k);
        if (!q->near || q->deadline_ns != 0) continue;
        if (q->since_ns >= sent_ns) { /* it came later: the next question is for it */
            more = true;
            strong = strong || q->consistency.level.kind == LEVEL_NEAR;
            continue;
        }
        uint32_t missing = q->consistency.level.entries;
        q->deadline_ns = (said->index > missing ? said->index - missing : 0) + 1;
        q->near_term = term;
    }
    if (more) ask(r, strong);
    host_wake(r);
}

void near_on_answer(struct host *h, const struct mesh_frame *f)
{
    struct reader in = reader_of(f->body);
    uint64_t sent_ns = reader_u64(&in), now = host_now(h);
    if (in.failed || reader_left(&in) % ANSWER_BYTES != 0) return;
    while (reader_left(&in) != 0) {
        struct replica *r = host_replica(h, reader_u64(&in));
        uint64_t term = reader_u64(&in);
        struct near_proof said = {.sent_ns = sent_ns, .index = reader_u64(&in), .ts = reader_u64(&in)};
        if (MUTATION("bound_from_reply_time")) said.sent_ns = now;
        /* An answer to a question given up on, or that the network repeats, is as true as ever, but not waited for. */
        if (r == NULL || r->near == NULL || r->near->sent_ns != sent_ns || !link_linked(&r->near->link)) continue;
        if (term == 0) unanswered(r->near, now);
        else learn(r, sent_ns, term, &said);
    }
}

/* ---- the proofs of transactions ---- */

/* A follower hears of a commit late, and a relaxed leader may not even have sent it the entry. Both now go ahead of the answer, on
 * the same connection, so that the follower is not behind when the read comes. */
bool proof_holds_answer(struct replica *r, uint64_t node, uint16_t endpoint, const struct reply_head *answer)
{
    struct host *h = r->host;
    if (h->failed || h->closing || r->dropped || !replica_leads(r)) return false;
    bool has_sent = raft_catch_up(r->raft, host_now(h), node, r->applied);
    if (!has_sent && (r->near == NULL || r->near->held_answers.n == 0)) return false;
    struct buf *held = &near_of(r)->held_answers;
    buf_clear_keep(&h->message, HOST_BUFFER_KEEP);
    reply_encode(answer, &h->message);
    buf_put_u64(held, node);
    buf_put_u16(held, endpoint);
    buf_put_lp(held, buf_view(&h->message));
    host_wake(r);
    return true;
}

void proof_send_answers(struct replica *r)
{
    if (r->near == NULL) return;
    for (struct reader in = reader_of(buf_view(&r->near->held_answers)); reader_left(&in) != 0;) {
        uint64_t node = reader_u64(&in);
        uint16_t endpoint = reader_u16(&in);
        mesh_send(r->host->mesh, node, endpoint, MESH_URGENT, MESH_REPLY, reader_lp(&in));
    }
    buf_clear(&r->near->held_answers);
}

static bool brings_proof(const struct op *op, struct txn_read_parts *out)
{
    return txn_read_parts_get(op->opcode, op->body, out) && out->header.flags & TXN_FLAG_PROOF;
}

/* A read that names no time shows the newest rows, so those must be the very ones that the leader had. Keys that expire are left to
 * the leader, which waits if its time lags (model/read_lag.h). */
static bool fits_rows(const struct txn_read_parts *read, struct applied_rows rows)
{
    if (!point_in(&read->header.at, rows.lo, rows.hi)) return false; /* the proof is of another partition */
    hlc_t leader_ts = read->header.above;
    bool fits = read->read_ts != 0 ? rows.ts >= leader_ts : rows.ts == leader_ts;
    return (fits || MUTATION("follower_behind_its_proof")) && rows.counters->expires == 0;
}

bool proof_fits_rows(const struct op *op, struct applied_rows rows)
{
    struct txn_read_parts read;
    return brings_proof(op, &read) && fits_rows(&read, rows);
}

void proof_note_use(struct replica *r) { near_of(r)->brought_ns = r->host->ticks.last_ns; }

bool proof_admits_read(struct replica *r, const struct op *op, const struct consistency *c)
{
    struct txn_read_parts read;
    if (!brings_proof(op, &read)) return true;
    if (r->installing || !fits_rows(&read, (struct applied_rows){&r->lo, &r->hi, r->applied_ts, &r->counters}))
        return false;
    struct near *n = near_of(r);
    n->brought_ts = MAX(n->brought_ts, c->after);
    proof_note_use(r);
    return true;
}

bool proof_was_used_lately(const struct replica *r)
{
    return r->near != NULL && r->near->brought_ts != 0 && r->host->ticks.last_ns < r->near->brought_ns + LATELY_NS;
}

/* ---- reads ---- */

/* A session's token rises to the timestamp of its read. Were that the proof's, it would outdate the proofs of all other partitions,
 * whose renewal would outdate this one, and so on without any write. So it gets the oldest timestamp at which the rows were as they
 * are; but keys that expire change without an entry. */
static hlc_t read_at(struct replica *r, const struct consistency *c, hlc_t complete)
{
    if (level_is_global(&c->level)) return MAX(complete, c->after);
    bool has_token = c->level.kind == LEVEL_SESSION || c->level.kind == LEVEL_MONOTONIC;
    if (!has_token || r->counters.expires != 0) return complete;
    return MAX(ahead_ts(r), c->after);
}

/* Whether it may have applied more before it was restarted. An entry of a later term follows all that was committed by then. */
static bool is_replaying(const struct replica *r)
{
    const struct near *n = r->near;
    return n != NULL && r->applied < n->loaded_index && r->applied_term <= n->loaded_term &&
           !MUTATION("restarted_replica_answers_early");
}

/* May the rows answer this as they are? If so, what the receipt says is filled in. */
bool near_allows(struct replica *r, struct consistency *c, uint64_t now)
{
    const struct near_proof *p = proof_of(r);
    hlc_t complete = complete_to(r);
    if (r->installing || r->applied == 0 || r->applied_config.n == 0) return false;
    if (ahead_active(r)) return false; /* a leader without a lease: what it has run ahead may be lost by now */
    if (c->level.kind == LEVEL_EVENTUAL && is_replaying(r)) return false;
    if (c->inherited && r->counters.handover.run == 0) return false;
    hlc_t closed = complete + (level_is_global(&c->level) ? hlc_from_ms(GLOBAL_WAIT_MS) : 0);
    if (closed < c->after && !MUTATION("session_ignored")) {
        ask(r, false); /* a quiet partition has nothing newer, and the leader can say so */
        return false;
    }
    uint64_t age = p->sent_ns != 0 ? now - p->sent_ns : UINT64_MAX;
    if (c->level.kind == LEVEL_BOUNDED && c->level.within_ns != 0) {
        if (age > c->level.within_ns / 2) ask(r, false);
        if (age > c->level.within_ns && !(level_is_global(&c->level) && MUTATION("global_read_outlives_lease")))
            return false;
    }
    bool lies = c->level.kind == LEVEL_EVENTUAL && MUTATION("stale_called_strong");
    c->got = (struct receipt){.level = lies ? LEVEL_STRONG : c->level.kind,
                              .follower = !replica_leads(r),
                              .node_id = r->host->options.node_id,
                              .ts = read_at(r, c, complete),
                              .stale_ns = age};
    return true;
}

/* Is it still in the term of the leader that answered for this read, or does it fit the proof that the read has brought? */
bool near_holds(const struct replica *r, const struct replica_request *q)
{
    struct raft_view view;
    struct op op;
    if (op_decode(q->op, &op) && !proof_admits_read(q->replica, &op, &q->consistency)) return false;
    raft_view(r->raft, &view);
    return q->near_term == 0 || q->consistency.level.kind != LEVEL_NEAR || view.term == q->near_term;
}

bool near_serves(const struct replica *r, const struct consistency *c)
{
    if (c->level.kind == LEVEL_STRONG || c->level.kind == LEVEL_AVAILABLE) return false;
    if (!replica_leads(r)) return true;
    /* A leader's lease proves all there is. Without one it answers what needs no proof. */
    return c->level.kind >= LEVEL_SESSION && raft_lease_until(r->raft) <= host_now(r->host);
}

enum status near_submit(struct replica *r, struct replica_request *q)
{
    struct queues *qs = queues(r);
    struct host *h = r->host;
    uint64_t now = host_now(h);
    if (!point_in(&q->at, &r->lo, replica_serves_to(r))) return ST_MOVED;
    if (qs->reads_by_id.count + qs->reads_out >= h->limits.raft.reads_max) return ST_NOT_LEADER;
    bool waits = near_waits(&q->consistency.level);
    /* A proof is looked at in the replica's turn, after the entries that came with it have been applied. */
    struct op op;
    bool has_proof = op_decode(q->op, &op) && brings_proof(&op, &(struct txn_read_parts){0});
    if (!waits && !has_proof && !near_allows(r, &q->consistency, now)) return ST_NOT_LEADER;
    q->near = true;
    q->since_ns = now;
    q->near_term = 0;
    q->deadline_ns = waits ? 0 : 1; /* as replica_serve_reads has it: from which index on it may be answered, and one */
    q->index = ++r->host->read_id_last;
    map_set(&qs->reads_by_id, q->index, q);
    list_push_back(&qs->reads, &q->link);
    if (waits) ask(r, q->consistency.level.kind == LEVEL_NEAR);
    host_wake(r);
    return ST_OK;
}

static bool is_current(const struct near *n) { return n->replica->near == n && !n->replica->dropped; }

const char *nears_check(const struct host *h)
{
    bool all_current = true;
    for (const struct link *k = list_first(&h->near.asking); k != NULL; k = list_next(&h->near.asking, k))
        all_current = all_current && is_current(CONTAINER_OF(k, struct near, link));
    for (size_t i = 0; i < ARRAY_COUNT(h->near.kept_proofs); i++)
        for (const struct link *k = list_first(&h->near.kept_proofs[i]); k != NULL;
             k = list_next(&h->near.kept_proofs[i], k))
            all_current = all_current && is_current(CONTAINER_OF(k, struct near, kept));
    return all_current ? NULL : "nears: a dropped replica asks its leader";
}
