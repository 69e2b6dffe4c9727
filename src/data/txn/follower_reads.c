/* follower_reads.c - see follower_reads.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A proof (model/txn/txn_proof.h) is a strong read of the leader that touches no row. It gives the time A of the leader's last applied
 * entry, and the time P at which the leader would read. Timestamps rise along the log, and no leader ever stamps an entry between A
 * and P. So a follower that has applied an entry at or above A has every write and every intent up to P. It answers a read at such a
 * time as the leader would, and passes the read on if it meets an intent or has not reached A (replica/serve/near.c).
 *
 * A read uses only a proof that was asked for after its statement began. The follower then also knows every change of a guarded key
 * that was acknowledged before the statement, and has each such commit as rows or as intents, which is all that a read in a gap of
 * the snapshot needs. The reads of a shard that need a proof in one loop iteration share the question.
 *
 * A read that names no time must show what the leader had when it gave the proof, and nothing newer: the follower may have applied
 * more than the leader has, whose next read would then go back in time. Such a read always gets a new proof, and there are three cases:
 *
 * - The partition had no transaction records. Every acknowledged commit was in its rows, so the read is sent as one at P.
 * - It had records. One of them may be of a commit that was acknowledged, and stamped above P by its decider. A read at P would miss
 *   that commit once it is resolved. So the read stays as it is, and the follower answers it only while it stands exactly at A.
 * - The read was to take its statement's snapshot. P is that under the same conditions as the leader's time would be. Otherwise the
 *   caller gets VERDICT_MOVED, as from the leader.
 *
 * The question takes the place of the round trip that the first read would have made. A read that the follower passes on makes a
 * second one, so a follower that often does is left alone for a while. */
#include "data/txn/follower_reads.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/txn/txn_proof.h"

#define STATEMENT_PROOFS_MAX 64u  /* further partitions are asked for each read */
#define LOOKUPS_AT_LEADER    4u   /* more than these are worth a proof */
#define HINTS                256u /* partitions that share a place forget each other's */
#define MISS_WEIGHT          2u   /* against 1 for a read that the follower answers: it may pass on a third */
#define MISSES_MAX           16u
#define PAUSE_MIN_NS         (50 * NS_PER_MS)
#define PAUSE_MAX_NS         (3200 * NS_PER_MS)
#define STUCK_PAUSE_NS       (30 * NS_PER_S)

struct proof {
    uint32_t table;
    uint8_t flags; /* enum txn_proof_flags */
    uint64_t partition_id;
    struct point hi; /* it holds from the partition's beginning, which never changes, at least up to here */
    hlc_t applied_ts, time;
};

/* What a shard remembers of a partition. It decides only where reads go. */
struct hint {
    uint64_t partition_id;
    hlc_t time; /* of the newest proof */
    unsigned misses;
    uint64_t pause_ns, paused_until_ns;
};

struct follower_reads {
    struct data *data;
    struct list unsent;    /* struct question */
    struct map by_subject; /* the same, by subject_of */
    struct env_task send;
    struct hint hints[HINTS];
};

/* One request for a proof. It frees itself when it is answered. */
struct question {
    struct link link;
    struct follower_reads *owner;
    uint64_t subject;
    struct txn_address to;
    hlc_t above;
    struct list reads; /* that wait for it */
    struct call call;
};

enum read_state {
    READ_AWAITS_PROOF,
    READ_HAS_PROOF,
    READ_GOES_TO_LEADER,
    READ_FAILED, /* the leader could not be asked, and the call has that error */
    READ_RELEASED,
};

struct follower_read {
    struct link link; /* in question.reads */
    struct fiber *fiber;
    struct call *call;
    enum read_state state;
    struct txn_read_parts parts; /* of the body as the caller made it */
    struct proof proof;
    bool has_asked; /* and was answered, so the proof is new */
    uint64_t self_node;
    struct buf own_body; /* not empty: the call has another meanwhile */
    struct consistency own_consistency;
};

static struct hint *hint_of(struct follower_reads *reads, uint64_t partition_id)
{
    struct hint *hint = &reads->hints[partition_id % HINTS];
    if (hint->partition_id != partition_id) *hint = (struct hint){.partition_id = partition_id};
    return hint;
}

/* ---- which reads go this way ---- */

/* A writer's reads could use a follower, but a second round trip would then be made while it holds locks, or just before it asks the
 * leader anyway. A snapshot that has missed partitions depends on which
 * leader answers. A time that is still to come would hold up the reads that share its question. */
bool follower_reads_suit(const struct txn *t, const struct table_ref *table)
{
    bool writes = t->written.has_any || t->beat.sites.n != 0 || t->attempt != 0 || t->reads.expects_write;
    if (!table->internal || table->global || writes || snapshot_lacks_partitions(t)) return false;
    return t->options.as_of == 0 || hlc_ms(t->options.as_of) <= env_wall_ms(t->data->env);
}

/* The call's partition, if this node has a follower of it that is worth asking. Other modes of replication may lose applied entries. */
static const struct gate_partition *find_followed_partition(struct data *d, const struct request *r)
{
    const struct gate_partition *p = gate_partition_of(d->gate, r->table, &r->at);
    uint64_t self = gate_self(d->gate);
    bool has_replica = false;
    if (p == NULL || p->leader_node == self || p->leader_node == 0) return NULL;
    for (size_t i = 0; i < p->replica_count; i++) has_replica = has_replica || p->replica_nodes[i] == self;
    const struct catalog_table *table = gate_table(d->gate, r->table);
    if (!has_replica || table == NULL || definition_replication(&table->is) != REPLICATION_RAFT) return NULL;
    uint64_t paused_until_ns = hint_of(d->shard->follower_reads, p->partition_id)->paused_until_ns;
    return paused_until_ns == 0 || env_now_ns(d->env) >= paused_until_ns ? p : NULL;
}

static void note_outcome(struct data *d, uint64_t partition_id, bool was_served)
{
    struct hint *hint = hint_of(d->shard->follower_reads, partition_id);
    if (was_served) {
        if (hint->misses != 0) hint->misses--;
        if (hint->misses == 0) hint->pause_ns = 0;
        return;
    }
    uint64_t now_ns = env_now_ns(d->env);
    hint->misses = MIN(hint->misses + MISS_WEIGHT, MISSES_MAX);
    if (hint->misses < MISSES_MAX || now_ns < hint->paused_until_ns) return;
    hint->pause_ns = MIN(MAX(2 * hint->pause_ns, PAUSE_MIN_NS), PAUSE_MAX_NS);
    hint->paused_until_ns = now_ns + hint->pause_ns;
}

static void note_stuck(struct data *d, uint64_t partition_id)
{
    hint_of(d->shard->follower_reads, partition_id)->paused_until_ns = env_now_ns(d->env) + STUCK_PAUSE_NS;
}

/* ---- the proofs of a statement ---- */

static struct proof *find_proof(const struct txn *t, const struct proof *wanted)
{
    for (size_t i = 0; t != NULL && i < BUF_COUNT(t->reads.proofs, struct proof); i++) {
        struct proof *proof = &BUF_ITEMS(t->reads.proofs, struct proof)[i];
        if (proof->partition_id == wanted->partition_id && proof->table == wanted->table &&
            point_equal(&proof->hi, &wanted->hi))
            return proof;
    }
    return NULL;
}

static void keep_proof(struct txn *t, const struct proof *proof)
{
    struct proof *known = find_proof(t, proof);
    if (known != NULL) *known = *proof;
    else if (BUF_COUNT(t->reads.proofs, struct proof) < STATEMENT_PROOFS_MAX)
        buf_put(&t->reads.proofs, proof, sizeof *proof);
}

/* ---- questions ---- */

static void stop_waiting(struct follower_read *read, enum read_state state)
{
    ASSERT(read->state == READ_AWAITS_PROOF);
    link_remove(&read->link);
    read->state = state;
    fiber_wake(read->fiber);
}

/* The partition may have been split since this node's map was made. The proof then says nothing about the part that it has lost. */
static enum read_state take_proof(struct follower_read *read, const struct request *r, const struct txn_answer *answer)
{
    if (point_compare(&r->seen_hi, &read->proof.hi) < 0) return READ_GOES_TO_LEADER;
    read->proof.applied_ts = r->consistency.got.ts;
    read->proof.time = answer->number;
    read->proof.flags = answer->rest.p[0];
    read->has_asked = true;
    return READ_HAS_PROOF;
}

/* A read fails with its question, as it would only wait for the same leader once more. */
static void on_answered(struct request *r)
{
    struct question *q = CONTAINER_OF(r, struct question, call.request);
    struct txn_answer answer;
    bool is_proof = r->status == ST_OK && txn_answer_get(r->result, &answer) && answer.verdict == VERDICT_OK &&
                    answer.rest.n == 1 && answer.number >= q->above && !r->consistency.got.uncommitted;
    for (struct link *k; (k = list_first(&q->reads)) != NULL;) {
        struct follower_read *read = CONTAINER_OF(k, struct follower_read, link);
        bool has_failed = r->status != ST_OK && r->status != ST_LOCKED;
        if (has_failed) read->call->status = error_set(&read->call->request.err, r->status, "%s", r->err.text);
        if (is_proof) {
            struct hint *hint = hint_of(q->owner, read->proof.partition_id);
            hint->time = MAX(hint->time, answer.number);
        }
        stop_waiting(read, is_proof ? take_proof(read, r, &answer) : has_failed ? READ_FAILED : READ_GOES_TO_LEADER);
    }
    call_deinit(&q->call);
    mem_free(q);
}

/* The newest values of a few keys cost the leader little more than a proof does, and no other read could use that proof. */
static bool has_only_few_lookups(const struct question *q)
{
    unsigned count = 0;
    for (struct link *k = list_first(&q->reads); k != NULL; k = list_next(&q->reads, k)) {
        const struct follower_read *read = CONTAINER_OF(k, struct follower_read, link);
        if (++count > LOOKUPS_AT_LEADER || read->call->request.opcode != TXN_OP_READ || read->parts.read_ts != 0 ||
            read->parts.header.flags & TXN_FLAG_TAKES_SNAPSHOT)
            return false;
    }
    return true;
}

static void send_questions(struct env_task *task)
{
    struct follower_reads *reads = CONTAINER_OF(task, struct follower_reads, send);
    for (struct link *k; (k = list_pop_front(&reads->unsent)) != NULL;) {
        struct question *q = CONTAINER_OF(k, struct question, link);
        map_remove(&reads->by_subject, q->subject);
        while (!list_empty(&q->reads) && has_only_few_lookups(q))
            stop_waiting(CONTAINER_OF(list_first(&q->reads), struct follower_read, link), READ_GOES_TO_LEADER);
        if (list_empty(&q->reads)) {
            mem_free(q);
            continue;
        }
        call_init(&q->call, &q->to, TXN_OP_TIME,
                  (struct txn_header){.owner = 1, .above = q->above, .flags = TXN_FLAG_PROOF});
        q->call.request.done = on_answered;
        reads->data->shard->stats.read_proofs++;
        gate_submit(reads->data->gate, &q->call.request);
    }
}

/* The leader holds a question until its time has reached `above`, which may take until a write in flight is applied. Reads that need
 * no later time than it is known to have reached do not share such a question. */
static uint64_t subject_of(const struct hint *hint, hlc_t above)
{
    return hint->partition_id << 1 | (above > hint->time);
}

static void ask_soon(struct follower_reads *reads, struct follower_read *read, const struct point *partition_lo)
{
    hlc_t above = read->call->request.consistency.after;
    uint64_t subject = subject_of(hint_of(reads, read->proof.partition_id), above);
    struct question *q = map_get(&reads->by_subject, subject);
    if (q == NULL) {
        q = mem_alloc(sizeof *q);
        *q = (struct question){
            .owner = reads, .subject = subject, .to = {read->proof.table, read->call->rows, *partition_lo}};
        list_init(&q->reads);
        list_push_back(&reads->unsent, &q->link);
        map_set(&reads->by_subject, subject, q);
        env_defer(reads->data->loop, &reads->send);
    }
    q->above = MAX(q->above, above);
    list_push_back(&q->reads, &read->link);
}

/* ---- a read ---- */

/* The router passes the new request on to the leader if the follower refuses it, and it is right there too. */
static void attach_proof(struct follower_read *read)
{
    struct request *r = &read->call->request;
    struct txn_read_parts parts = read->parts;
    const struct proof *proof = &read->proof;
    ASSERT(r->consistency.after <= proof->time && parts.read_ts <= proof->time);
    bool keeps_no_time = proof->flags & PROOF_HAS_RECORDS && !MUTATION("proof_ignores_records");
    if (parts.read_ts == 0 && !keeps_no_time) parts.read_ts = proof->time;
    parts.header.above = proof->applied_ts;
    parts.header.flags = (parts.header.flags & ~(uint64_t)TXN_FLAG_TAKES_SNAPSHOT) | TXN_FLAG_PROOF;
    read->own_body = r->body;
    read->own_consistency = r->consistency;
    r->body = (struct buf){0};
    buf_reserve(&r->body, read->own_body.n + 3 * (size_t)VARINT_MAX);
    txn_read_parts_put(&parts, &r->body);
    r->consistency.level.kind = LEVEL_SESSION;
    r->consistency.after = parts.read_ts != 0 ? parts.read_ts : proof->time;
    r->near_node = read->self_node;
}

void follower_read_begin(struct data *d, const struct txn *t, struct call *c)
{
    const struct request *r = &c->request;
    ASSERT(c->follower_read == NULL);
    /* A patient call has its own timeout, which a shared question would not keep. */
    if (!c->may_use_follower || r->consistency.level.kind != LEVEL_STRONG || r->timeout_ns != 0 || d->stopping) return;
    const struct gate_partition *p = find_followed_partition(d, r);
    struct txn_read_parts parts;
    if (p == NULL || !txn_read_parts_get(r->opcode, buf_view(&r->body), &parts) ||
        parts.header.flags & TXN_FLAG_STATEMENT)
        return;
    struct follower_read *read = c->follower_read = mem_alloc(sizeof *read);
    *read = (struct follower_read){.fiber = fiber_current(),
                                   .call = c,
                                   .parts = parts,
                                   .proof = {.table = r->table, .partition_id = p->partition_id, .hi = p->hi},
                                   .self_node = gate_self(d->gate)};
    const struct proof *known = read->parts.read_ts != 0 ? find_proof(t, &read->proof) : NULL;
    if (known == NULL || known->time < r->consistency.after) {
        ask_soon(d->shard->follower_reads, read, &p->lo);
        return;
    }
    read->proof = *known;
    read->state = READ_RELEASED;
    attach_proof(read);
}

bool follower_read_is_held(const struct call *c)
{
    return c->follower_read != NULL && c->follower_read->state != READ_RELEASED;
}

bool follower_read_awaits_proof(const struct call *c) { return c->follower_read->state == READ_AWAITS_PROOF; }

bool follower_read_proceed(struct call *c)
{
    struct follower_read *read = c->follower_read;
    enum read_state state = read->state;
    ASSERT(state != READ_AWAITS_PROOF && state != READ_RELEASED);
    read->state = READ_RELEASED;
    if (state != READ_HAS_PROOF) return state == READ_GOES_TO_LEADER;
    bool is_snapshot = read->proof.flags & PROOF_SPANS_TABLE && !(read->proof.flags & PROOF_HAS_RECORDS);
    if (read->parts.header.flags & TXN_FLAG_TAKES_SNAPSHOT && !is_snapshot) {
        txn_answer_put(VERDICT_MOVED, 0, (struct bytes){0}, &c->result);
        return false;
    }
    attach_proof(read);
    return true;
}

bool follower_read_has_proof(const struct call *c)
{
    return c->follower_read != NULL && c->follower_read->own_body.n != 0;
}

bool follower_read_end(struct data *d, struct txn *t, struct call *c)
{
    struct follower_read *read = c->follower_read;
    struct request *r = &c->request;
    if (read == NULL) return false;
    if (read->state == READ_AWAITS_PROOF) link_remove(&read->link);
    if (read->has_asked && t != NULL) keep_proof(t, &read->proof);
    bool had_proof = follower_read_has_proof(c), was_stuck = had_proof && c->status == ST_BUSY;
    if (was_stuck) note_stuck(d, read->proof.partition_id);
    if (had_proof) {
        if (read->has_asked && c->status == ST_OK)
            note_outcome(d, read->proof.partition_id, r->consistency.got.follower);
        buf_deinit(&r->body);
        r->body = read->own_body;
        r->consistency.level = read->own_consistency.level;
        r->consistency.after = read->own_consistency.after;
        r->near_node = 0;
    }
    /* That must not happen to a caller that has named no time. */
    bool is_too_old = had_proof && read->parts.read_ts == 0 && c->status == ST_OK &&
                      c->answer.verdict == VERDICT_TOO_OLD;
    mem_free(read);
    c->follower_read = NULL;
    return was_stuck || is_too_old;
}

/* ---- beginning and end ---- */

struct follower_reads *follower_reads_new(struct data *d)
{
    struct follower_reads *reads = mem_zalloc(sizeof *reads);
    reads->data = d;
    reads->send.run = send_questions;
    list_init(&reads->unsent);
    return reads;
}

void follower_reads_free(struct follower_reads *reads)
{
    ASSERT(list_empty(&reads->unsent));
    map_deinit(&reads->by_subject);
    mem_free(reads);
}
