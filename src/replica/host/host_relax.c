/* host_relax.c - decides when a busy leader keeps back the messages that no commit waits for (consensus/raft/raft_relax.h).
 * SPDX-License-Identifier: Apache-2.0
 *
 * With three replicas, an entry costs eight messages and three syncs, of which the commit needs two and two. The rest is cheaper in
 * batches. One timer ends the relaxation of all the store's leaders, so a follower gets their entries together and syncs once.
 *
 * The price: if the follower that a leader relies on stalls, commits wait for that timer, once.
 *
 * A leader relaxes when it proposes twice within 10 ms. It then sends entries at once only to the followers that made
 * its last commit, and tells of a commit only with the next entry. It does not relax for a second after a WAIT or a
 * follower's question for a read, nor in the metadata partition or another mode than raft. */
#include "base/mutation.h"
#include "consensus/raft/raft_relax.h"
#include "model/catalog/catalog.h"
#include "replica/host/host_internal.h"

#define RELAXED_NS (10 * NS_PER_MS)
#define WATCHED_NS NS_PER_S /* for so long after somebody has waited for a follower, nothing is kept back */

static void end_relaxation(struct replica *r)
{
    if (r->queues == NULL || r->queues->relaxed_bytes == 0) return;
    r->queues->relaxed_bytes = 0;
    raft_relax(r->raft, false);
    host_wake(r);
}

static void on_timer(struct env_timer *timer)
{
    struct host *h = CONTAINER_OF(timer, struct host, relax.timer);
    for (struct reader in = reader_of(buf_view(&h->relax.partitions)); reader_left(&in) != 0;) {
        struct replica *r = host_replica(h, reader_u64(&in));
        if (r == NULL || MUTATION("relaxation_never_ends")) continue;
        raft_relax(r->raft, false); /* its queues may have been freed meanwhile */
        if (r->queues != NULL) r->queues->relaxed_bytes = 0;
        host_wake(r);
    }
    buf_clear(&h->relax.partitions);
}

void relax_init(struct host *h) { env_timer_init(h->loop, &h->relax.timer, on_timer); }

void relax_stop(struct host *h)
{
    env_timer_stop(&h->relax.timer);
    buf_deinit(&h->relax.partitions);
}

void relax_forbid(struct replica *r)
{
    queues(r)->prompt_until_ns = host_now(r->host) + WATCHED_NS;
    end_relaxation(r);
}

/* Every node follows the catalog, and the other modes of replication wait for more disks than a majority's, or for none. */
static bool may_relax(struct replica *r, uint64_t now)
{
    const struct queues *qs = queues(r);
    struct raft_view view;
    raft_view(r->raft, &view);
    return now < qs->proposed_ns + RELAXED_NS && now >= qs->prompt_until_ns && list_empty(&qs->waits) &&
           r->table != TABLE_CATALOG && view.config->acks == RAFT_ACKS_MAJORITY && !r->host->closing;
}

void relax_after_proposal(struct replica *r, size_t bytes, uint64_t now)
{
    struct host *h = r->host;
    struct queues *qs = queues(r);
    /* What is kept back is sent as one append, which should stay in the urgent lane. */
    bool relaxes = may_relax(r, now) && qs->relaxed_bytes + bytes <= h->limits.raft.urgent_bytes_max / 2;
    qs->proposed_ns = now;
    if (!relaxes) {
        end_relaxation(r);
        return;
    }
    ASSERT(bytes != 0);
    if (qs->relaxed_bytes == 0) {
        buf_put_u64(&h->relax.partitions, r->partition_id);
        raft_relax(r->raft, true);
    }
    qs->relaxed_bytes += bytes;
    if (h->relax.timer.due_ns == 0) env_timer_start(&h->relax.timer, RELAXED_NS);
}
