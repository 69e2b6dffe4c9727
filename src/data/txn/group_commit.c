/* group_commit.c - small transactions that write several partitions share one commit.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A commit costs two logged ops in each partition but its decider, where a commit in one partition costs one op in all. And transactions
 * that add to one list would take turns for its lock. So those that reach a shard while earlier ones are committing form a *group*.
 * Its first member copies the checks and writes of all into one new transaction, and commits that.
 *
 * Why that is right. No member writes a key that another writes, or whose value or range another has locked or validates, and deferred writes keep
 * the order of the members. So the result is that of committing them one after another. Members keep their locks, and lend them to the
 * commit, which has them confirmed. If it fails without effect, those that may have caused that commit alone, and the others try
 * again. So none gets the error of another.
 *
 * Why a failed partition fails only those that need it. Nobody but the decider can tell the outcome of a COMMIT, so that is a partition
 * which every member writes: a member chooses it first, and gathers in its lane. Any other partition can be given up before the
 * COMMIT is sent (group_calls.c).
 *
 * A conflict names no key, and gets likelier the longer a commit takes. So members that validate unlocked reads, as SERIALIZABLE ones do,
 * have lanes of their own. Such a group waits for nobody, and after a failure they all commit alone for a while.
 *
 * The members get one timestamp. Its journal tells streams where each of them begins (changes/journal.c). */
#include "base/mem.h"
#include "base/mutation.h"
#include "data/batcher.h"
#include "data/thread_use.h"
#include "data/txn/group_internal.h"

#define FIRST_TURN_NS (50 * NS_PER_MS) /* while the usual time of a commit is not known */

enum {
    FEW_MEMBERS = 4, /* while a shard has no more that wait or commit, nobody waits */
    BUSY_PERMILLE = 500,
    GROUP_WEIGHT_MAX = 256 << 10,
    GROUP_LSNS = 220,   /* with so many it is full. The last member mostly still fits into STREAMED_COMMIT_STEP */
    ATTEMPTS_MAX = 4,   /* of a group */
    JOINS_MAX = 3,      /* of a member */
    CONFLICT_REST = 50, /* times the usual time of a commit */
    TRAFFIC_SLOTS = 256,
};

/* ---- lanes ---- */

struct partition_traffic *traffic_of(struct data *d, uint64_t partition_id)
{
    if (d->shard->traffic == NULL) d->shard->traffic = mem_zalloc(TRAFFIC_SLOTS * sizeof *d->shard->traffic);
    return &d->shard->traffic[partition_id % TRAFFIC_SLOTS];
}

static struct partition_traffic *traffic_of_lane(const struct member *m)
{
    return traffic_of(m->session->data, (m->decider != NULL ? m->decider : need_at(m, 0))->partition_id);
}

uint64_t usual_commit_ns(const struct member *m) { return traffic_of_lane(m)->usual_ns; }

/* The partition that most others need too, so that groups are few and large. One that decides already is preferred, so members do not
 * waver between two. On a quiet shard it is where the member has locked last, as that lock is the likeliest to be waited for. */
static const struct need *choose_decider(const struct member *m)
{
    const struct buf *sites = &m->session->txn->beat.sites;
    uint64_t locked_last = sites->n != 0
                               ? BUF_ITEMS(*sites, struct site)[BUF_COUNT(*sites, struct site) - 1].partition_id
                               : 0;
    const struct need *chosen = NULL;
    unsigned best = 0;
    for (size_t i = 0; i < need_count(m); i++) {
        const struct need *need = need_at(m, i);
        const struct partition_traffic *traffic = traffic_of(m->session->data, need->partition_id);
        unsigned score = traffic->lags
                             ? 1
                             : 2 + 2 * (traffic->members + traffic->decides) + (need->partition_id == locked_last);
        if (!need->has_rows || score <= best) continue;
        chosen = need;
        best = score;
    }
    return chosen;
}

/* Besides their decider, the members of a lane have in common the partitions of their deferred writes, of which one may have to decide.
 * They also wait for the same regions and the same lagging partitions, so that none is held up by what only another needs. */
static uint64_t hash_of_lane(const struct member *m)
{
    /* A commit has a journal, or feeds its changes, for all its keys or for none. */
    uint64_t hash = m->is_optimistic + 2u * (m->lsns != 0) + 4u * m->session->txn->commit.feeds_changes;
    for (size_t i = 0; i < need_count(m); i++) {
        const struct need *need = need_at(m, i);
        size_t first = 0;
        while (need_at(m, first)->region != need->region) first++;
        if (first == i) hash += hash_u64(~(uint64_t)need->region);
        if (need->is_deferred || traffic_of(m->session->data, need->partition_id)->lags)
            hash += hash_u64(need->partition_id);
    }
    return hash;
}

static void count_member(const struct member *m, int change)
{
    m->session->data->shard->group_members += (unsigned)change;
    for (size_t i = 0; i < need_count(m); i++) {
        struct partition_traffic *traffic = traffic_of(m->session->data, need_at(m, i)->partition_id);
        traffic->members += (unsigned)change;
        if (need_at(m, i) == m->decider) traffic->decides += (unsigned)change;
        if (m->state == MEMBER_DONE && m->status == ST_OK) traffic->lags = false;
    }
}

void data_note_thread_use(struct data *d, unsigned permille) { d->shard->busy_permille = permille; }

/* A commit takes two rounds of replication, and the next one begins as it enters the second. But a busy thread has other work meanwhile,
 * and gains more from larger groups. */
static uint64_t turn_ns(struct data *d, const void *first_waiting)
{
    uint64_t usual_ns = usual_commit_ns(first_waiting);
    if (d->shard->group_members <= FEW_MEMBERS) return 0;
    if (usual_ns == 0) return FIRST_TURN_NS;
    return MIN(d->shard->busy_permille >= BUSY_PERMILLE ? 2 * usual_ns : usual_ns / 2, GROUP_TURN_MAX_NS);
}

/* ---- committing ---- */

const struct txn_address *group_decider(const struct group *g)
{
    const struct need *decider = g->members[0]->decider;
    return decider != NULL && !MUTATION("group_decides_anywhere") ? &decider->address : NULL;
}

static void dismiss(struct member *m, enum member_state state)
{
    ASSERT(m->state == MEMBER_WAITS && state != MEMBER_WAITS);
    m->state = state;
    if (m->fiber != fiber_current()) fiber_wake(m->fiber);
}

/* False: the transaction is spoilt. */
static bool merge_all(struct group *g, struct arena *arena)
{
    size_t kept = 0;
    bool ok = true;
    for (size_t i = 0; i < g->count; i++) {
        struct member *m = g->members[i];
        if (ok && !member_fits(m, g->session->txn)) {
            buf_put(&g->misfits, (const void *)&m, sizeof(struct member *));
            continue;
        }
        g->members[kept++] = m;
        ok = ok && member_merge(m, g->session, arena);
    }
    g->count = kept;
    return ok;
}

static void hand_outcome(const struct group *g, struct member *m, enum status st, const struct error *err)
{
    m->status = st;
    if (st == ST_OK) group_note_released(g, m);
    else error_set(m->err, st, "%s", err->text);
    data_see(m->session, g->session->token);
    m->session->committed_at = g->session->committed_at;
    m->session->commit_copies = g->session->commit_copies;
    dismiss(m, MEMBER_DONE);
}

/* After a failure without effect. If no member is to blame, nothing says that another attempt would do better. */
static void dismiss_blamed(struct group *g, enum status st, const struct error *err)
{
    size_t kept = 0;
    for (size_t i = 0; i < g->count; i++) {
        struct member *m = g->members[i];
        if (m->if_failed == MEMBER_WAITS) g->members[kept++] = m;
        else if (m->if_failed != MEMBER_DONE) dismiss(m, m->if_failed);
        else if (st == ST_UNAVAILABLE) hand_outcome(g, m, st, err);
        else dismiss(m, MEMBER_ALONE);
    }
    if (kept == g->count)
        while (kept != 0) dismiss(g->members[--kept], MEMBER_ALONE);
    g->count = kept;
}

/* Leaves in the group those that are to try again. Returns whether it has committed. */
static bool attempt(struct data *d, struct group *g)
{
    struct data_session *s = g->session = data_session_open(d, PRINCIPAL_NODE);
    struct arena arena = {0};
    struct error err = {0};
    bool waits = !g->members[0]->is_optimistic ||
                 deferred_weight(g->members[0]->session->txn) != 0; /* those take locks */
    data_set_lock_timeout(s, waits ? GROUP_PATIENCE_NS : 1);
    txn_begin(s, (struct txn_options){0});
    txn_will_write(s->txn);
    s->txn->commit.group = g;
    s->txn->commit.lent_for_writes.seed = s->txn->owner;
    for (size_t i = 0; i < g->count; i++) g->members[i]->if_failed = MEMBER_WAITS;
    enum status st = merge_all(g, &arena) ? txn_commit(s, &err) : ST_CONFLICT;
    if (st == ST_OK || (st == ST_OUTCOME_UNKNOWN && !MUTATION("group_repeats_unknown_commit"))) {
        if (st == ST_OK) d->shard->stats.commits_grouped += g->count;
        for (size_t i = 0; i < g->count; i++) hand_outcome(g, g->members[i], st, &err);
        g->count = 0;
    } else {
        struct partition_traffic *traffic = traffic_of_lane(g->members[0]);
        if (g->members[0]->is_optimistic && st != ST_EXISTS)
            traffic->conflicts_until_ns = env_now_ns(d->env) + MIN(CONFLICT_REST * traffic->usual_ns, 10 * NS_PER_S);
        dismiss_blamed(g, st, &err);
    }
    buf_deinit(&g->told);
    data_session_close(s);
    arena_deinit(&arena);
    return st == ST_OK;
}

/* On the fiber of the first member. */
static void commit_members(struct data *d, void **members, size_t count, bool is_overdue)
{
    struct group g = {.members = (struct member **)members, .count = count};
    struct member *first = members[0];
    struct partition_traffic *traffic = traffic_of_lane(first);
    uint64_t began_ns = env_now_ns(d->env);
    bool has_committed = false;
    if (count == 1) {
        first->status = first->alone(first->session, first->err);
        first->state = MEMBER_DONE;
        has_committed = first->status == ST_OK;
    } else {
        for (unsigned i = 0; i < ATTEMPTS_MAX && g.count > 1; i++) has_committed = attempt(d, &g) && i == 0;
        for (size_t i = 0; i < g.count; i++) dismiss(g.members[i], MEMBER_ALONE);
        for (size_t i = 0; i < BUF_COUNT(g.misfits, struct member *); i++)
            dismiss(BUF_ITEMS(g.misfits, struct member *)[i], MEMBER_AGAIN);
        buf_deinit(&g.misfits);
    }
    if (!has_committed) return;
    uint64_t took_ns = MAX(env_now_ns(d->env) - began_ns, 1);
    traffic->usual_ns = traffic->usual_ns != 0 ? (3 * traffic->usual_ns + took_ns) / 4 : took_ns;
}

static void join(struct member *m)
{
    static const struct batch_rules rules = {commit_members, turn_ns};
    m->decider = choose_decider(m);
    bool expects_conflict = m->is_optimistic &&
                            env_now_ns(m->session->data->env) < traffic_of_lane(m)->conflicts_until_ns;
    m->state = expects_conflict ? MEMBER_ALONE : MEMBER_WAITS;
    if (expects_conflict) return;
    struct batch_lane lane = {&rules, {m->decider != NULL ? m->decider->partition_id : 0, hash_of_lane(m)}};
    count_member(m, 1);
    size_t weight = MAX(m->weight, (size_t)m->lsns * (GROUP_WEIGHT_MAX / GROUP_LSNS));
    struct batch *begun = batch_join(m->session->data, lane, m, weight, GROUP_WEIGHT_MAX);
    if (begun != NULL) batch_run(begun);
    uint64_t mark = fiber_wait_begin();
    while (m->state == MEMBER_WAITS) fiber_suspend();
    fiber_wait_end(mark, TIME_CONSENSUS);
    count_member(m, -1);
}

enum status commit_in_group(struct data_session *s, enum status (*alone)(struct data_session *s, struct error *err),
                            struct error *err)
{
    struct member m = {s, fiber_current(), alone, err, MEMBER_AGAIN};
    if (s->txn->commit.group != NULL) return alone(s, err);
    for (unsigned joins = 0; m.state == MEMBER_AGAIN && joins < JOINS_MAX && member_may_join(&m); joins++) join(&m);
    buf_deinit(&m.needs);
    return m.state == MEMBER_DONE ? m.status : alone(s, err);
}
