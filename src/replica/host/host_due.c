/* host_due.c - which replicas the next ticks have to look at: a heap of deadlines.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A tick looks at the replicas that are due and at no other, so a quiet one costs nothing. When a replica is due follows from
 * its own state, which changes only in its turn or in a tick that looks at it: both end with due_update. What changes from
 * outside wakes it, and so gives it a turn, or calls due_update (host_admit.c). A replica may be looked at too early, which
 * costs a look, never too late. */
#include "base/buf_array.h"
#include "base/mem.h"
#include "replica/host/host_internal.h"
#include "replica/txn/txn_leader.h"

static bool before(const struct replica *a, const struct replica *b)
{
    return a->due.ns != b->due.ns ? a->due.ns < b->due.ns : a->partition_id < b->partition_id;
}

static void place(struct due_heap *d, size_t i, struct replica *r)
{
    d->at[i] = r;
    r->due.at = (uint32_t)i;
}

/* Puts r where it belongs, from the hole at i on. */
static void settle(struct due_heap *d, size_t i, struct replica *r)
{
    for (; i > 0 && before(r, d->at[(i - 1) / 2]); i = (i - 1) / 2) place(d, i, d->at[(i - 1) / 2]);
    for (;;) {
        size_t child = 2 * i + 1;
        if (child + 1 < d->n && before(d->at[child + 1], d->at[child])) child++;
        if (child >= d->n || !before(d->at[child], r)) break;
        place(d, i, d->at[child]);
        i = child;
    }
    place(d, i, r);
}

void due_set(struct replica *r, uint64_t due_ns)
{
    struct due_heap *d = &r->host->due;
    bool in = r->due.ns != UINT64_MAX;
    if (r->due.ns == due_ns) return;
    ASSERT(!in || d->at[r->due.at] == r);
    r->due.ns = due_ns;
    if (due_ns == UINT64_MAX) {
        struct replica *last = d->at[--d->n];
        if (last != r) settle(d, r->due.at, last);
        return;
    }
    if (!in && d->n == d->cap) {
        d->cap = d->cap != 0 ? 2 * d->cap : 64;
        d->at = mem_realloc(d->at, d->cap * sizeof(struct replica *));
    }
    settle(d, in ? r->due.at : d->n++, r);
}

struct replica *due_first(const struct host *h) { return h->due.n != 0 ? h->due.at[0] : NULL; }

void due_deinit(struct host *h)
{
    mem_free(h->due.at);
    buf_deinit(&h->due.stirred);
    h->due = (struct due_heap){0};
}

bool replica_waits(const struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    if ((r->applied < view.commit && !r->stopped && !r->apply.fetching && !r->apply.reading) ||
        r->apply.long_run != NULL)
        return true;
    const struct queues *qs = r->queues;
    return qs != NULL && (!list_empty(&qs->pending) || qs->batch_count != 0 || !list_empty(&qs->waits) ||
                          !list_empty(&qs->reads) || !list_empty(&qs->awaits_due));
}

static bool is_troubled(const struct replica *r)
{
    struct raft_view view;
    struct raft_progress progress;
    raft_view(r->raft, &view);
    for (size_t i = 0; view.role == RAFT_LEADER && i < view.config->count; i++) {
        uint64_t id = view.config->members[i].replica_id;
        if (id != r->replica_id && raft_peer_progress(r->raft, id, &progress) && progress.match < view.last_index)
            return true;
    }
    return r->stopped || r->fenced;
}

/* Trouble is a matter of a replica's own state too, so one that was well stays so until due_update. */
size_t host_each_troubled(struct host *h, void (*each)(void *ctx, struct replica *r), void *ctx)
{
    uint64_t *ids = BUF_ITEMS(h->due.stirred, uint64_t);
    size_t visits = BUF_COUNT(h->due.stirred, uint64_t), kept = 0;
    for (size_t i = 0; i < visits; i++) {
        struct replica *r = map_get(&h->replicas, ids[i]);
        if (r == NULL) continue;
        r->due.is_stirred = is_troubled(r);
        if (!r->due.is_stirred) continue;
        ids[kept++] = ids[i];
        each(ctx, r);
    }
    h->due.stirred.n = kept * sizeof *ids;
    return visits;
}

void due_update(struct replica *r, uint64_t now)
{
    struct host *h = r->host;
    uint64_t due = r->admission.state == ADMIT_WAITING ? UINT64_MAX : raft_deadline(r->raft);
    if (r->dropped) return;
    if (!r->due.is_stirred) buf_put(&h->due.stirred, &r->partition_id, sizeof r->partition_id);
    r->due.is_stirred = true;
    if (r->jobs != 0 || r->copies.receive != NULL || r->copies.sources != NULL || replica_waits(r))
        due = MIN(due, now + h->ticks.interval_ns);
    if (replica_leads(r)) {
        if (h->limits.sweep_ns != 0 && replica_sweeps(r)) due = MIN(due, r->sweep.due_ns);
        if (h->limits.scrub_ns != 0 && !r->stopped)
            due = MIN(due, r->scrub.is_wanted ? now + h->ticks.interval_ns : r->scrub.at_ns);
        due = MIN(due, replica_news_due(r));
    }
    due = MIN(due, MIN(MIN(rebuild_due(r), merge_due(r)), MIN(r->await_check_ns, r->members.acks_due_ns)));
    due = MIN(due, txn_leader_due(r));
    due_set(r, MAX(due, now + NS_PER_MS));
}

const char *due_check(const struct host *h)
{
    const struct due_heap *d = &h->due;
    struct replica *r;
    size_t with_deadline = 0;
    for (size_t i = 0; host_each_replica(h, &i, &r);) {
        if (r->due.ns == UINT64_MAX) continue;
        if (r->due.at >= d->n || d->at[r->due.at] != r) return "due 2: a replica with a deadline is not in the heap";
        with_deadline++;
    }
    if (with_deadline != d->n) return "due 2: the heap has a replica that is not due, or not open";
    for (size_t i = 1; i < d->n; i++)
        if (before(d->at[i], d->at[(i - 1) / 2])) return "due 1: the heap is out of order";
    return NULL;
}
