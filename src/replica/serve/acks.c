/* acks.c - whose disks an answer waits for.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A write is applied once it is committed: from then on no change of leaders takes it back. Its answer may have to wait for more disks,
 * by the rule in the group's configuration (enum raft_acks, src/replica/README.md). */
#include <stdio.h>

#include "base/mutation.h"
#include "replica/host/host_internal.h"

static bool waited_for(const struct raft_config *c, const struct raft_member *m)
{
    return (m->roles & RAFT_VOTER) != 0 && !(c->acks == RAFT_ACKS_IN_SYNC && (m->roles & RAFT_BEHIND) != 0);
}

uint64_t acks_index(const struct replica *r)
{
    struct raft_view view;
    uint64_t sorted[RAFT_VOTERS_MAX];
    unsigned n = 0;
    raft_view(r->raft, &view);
    const struct raft_config *c = view.config;
    if (c->acks == RAFT_ACKS_MAJORITY || c->acks == RAFT_ACKS_LEADER) return UINT64_MAX;
    if (view.role != RAFT_LEADER) return 0; /* not any more */
    for (size_t i = 0; i < c->count; i++) {
        struct raft_progress p;
        if (!waited_for(c, &c->members[i]) || !raft_peer_progress(r->raft, c->members[i].replica_id, &p)) continue;
        if (MUTATION("sync_set_shrunk_silently") && p.match < view.commit) continue;
        unsigned at = n++;
        for (; at > 0 && sorted[at - 1] < p.match; at--) sorted[at] = sorted[at - 1];
        sorted[at] = p.match;
    }
    unsigned wanted = c->acks == RAFT_ACKS_COPIES ? c->acks_least : MAX(n, c->acks_least);
    if (c->acks == RAFT_ACKS_COPIES && MUTATION("semi_sync_degrades")) wanted = MIN(wanted, n / 2 + 1);
    return wanted == 0 || wanted > n ? 0 : sorted[wanted - 1];
}

bool acks_possible(const struct replica *r, char *why, size_t size)
{
    struct raft_view view;
    uint64_t now = host_now(r->host);
    unsigned n = 0;
    raft_view(r->raft, &view);
    const struct raft_config *c = view.config;
    if (c->acks_least == 0) return true;
    for (size_t i = 0; i < c->count; i++) {
        const struct raft_member *m = &c->members[i];
        const struct liveness_peer *peer = liveness_peer(&r->host->liveness, m->store);
        bool there = c->acks == RAFT_ACKS_IN_SYNC || m->replica_id == r->replica_id ||
                     (peer != NULL && peer->from_until_ns > now);
        n += there && waited_for(c, m);
    }
    if (n >= c->acks_least) return true;
    snprintf(why, size, "the table wants each write on %u disks, and %u of its replicas %s", c->acks_least, n,
             c->acks == RAFT_ACKS_IN_SYNC ? (n == 1 ? "is in sync" : "are in sync")
                                          : (n == 1 ? "is there" : "are there"));
    return false;
}
