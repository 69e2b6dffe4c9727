/* in_sync.c - see in_sync.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "replica/repair/in_sync.h"

#include "base/diag.h"
#include "base/mem.h"
#include "replica/host/host_internal.h"
#include "replica/repair/takeover.h"

#define ASK_NS     (250 * NS_PER_MS) /* between two proposals */
#define LATE_NS    NS_PER_S
#define RENEWAL_NS (200 * NS_PER_MS) /* for a lapsed promise, as the leader itself may have been paused */
#define REST_NS    (5 * NS_PER_S) /* a slow copy does not come and go with each write: each time the catalog changes */

struct follower {
    uint64_t id;   /* 0: none */
    uint64_t goal; /* the log's end at since_ns: it should have that soon */
    uint64_t since_ns;
    uint64_t late_ns; /* when it was last late; 0: never */
    bool awaited;     /* its promise, or the entries up to goal */
    bool behind;
};

/* ---- who is behind ---- */

static struct follower *find(const struct replica *r, uint64_t id)
{
    for (size_t i = 0; r->members.followers != NULL && i < RAFT_VOTERS_MAX; i++)
        if (r->members.followers[i].id == id) return &r->members.followers[i];
    return NULL;
}

static bool is_member(const struct raft_config *c, uint64_t id)
{
    const struct raft_member *m = raft_config_find(c, id);
    return m != NULL && (m->roles & RAFT_VOTER) != 0;
}

/* When it has to be looked at again, if nothing happens. */
static uint64_t look(struct follower *f, const struct raft_progress *p, const struct raft_view *view, uint64_t heard_ns,
                     uint64_t now)
{
    bool caught_up = p->fortified && p->match >= view->commit;
    if (!f->awaited || (p->fortified && p->match >= f->goal)) {
        f->goal = view->last_index;
        f->since_ns = now;
    }
    f->awaited = !p->fortified || p->match < f->goal;
    uint64_t due_ns = f->since_ns + LATE_NS;
    /* A promise lapses only after a silence, which counts too. Reads wait from the lapse on. */
    if (!p->fortified) due_ns = MIN(due_ns, MAX(heard_ns + LATE_NS, f->since_ns + RENEWAL_NS));
    if (f->awaited && now >= due_ns) {
        f->late_ns = now;
        f->behind = true;
    } else if (f->behind && caught_up && now >= f->late_ns + REST_NS) {
        f->behind = false;
    }
    if (f->behind) return caught_up ? MAX(f->late_ns + REST_NS, now + NS_PER_MS) : UINT64_MAX;
    return f->awaited ? due_ns : UINT64_MAX;
}

void in_sync_watch(struct replica *r)
{
    struct raft_view view;
    uint64_t now = host_now(r->host);
    raft_view(r->raft, &view);
    r->members.acks_due_ns = UINT64_MAX;
    if (view.role != RAFT_LEADER || view.config->acks != RAFT_ACKS_IN_SYNC) {
        mem_free(r->members.followers);
        r->members.followers = NULL;
        r->members.behind = 0;
        return;
    }
    if (r->members.followers == NULL) r->members.followers = mem_zalloc(RAFT_VOTERS_MAX * sizeof *r->members.followers);
    for (size_t i = 0; i < RAFT_VOTERS_MAX; i++)
        if (!is_member(view.config, r->members.followers[i].id)) r->members.followers[i] = (struct follower){0};
    r->members.behind = 0;
    for (size_t i = 0; i < view.config->count; i++) {
        const struct raft_member *m = &view.config->members[i];
        struct raft_progress p;
        if (!(m->roles & RAFT_VOTER) || m->replica_id == r->replica_id ||
            !raft_peer_progress(r->raft, m->replica_id, &p))
            continue;
        struct follower *f = find(r, m->replica_id);
        if (f == NULL) {
            f = find(r, 0);
            *f = (struct follower){.id = m->replica_id};
            f->behind = (m->roles & RAFT_BEHIND) != 0;
        }
        const struct liveness_peer *store = liveness_peer(&r->host->liveness, m->store);
        uint64_t heard_ns = store != NULL && store->last_heard_ns != 0 ? store->last_heard_ns : now;
        r->members.acks_due_ns = MIN(r->members.acks_due_ns, look(f, &p, &view, heard_ns, now));
        r->members.behind |= (uint16_t)(f->behind << (f - r->members.followers));
    }
}

static bool is_behind(const struct replica *r, uint64_t replica_id)
{
    const struct follower *f = find(r, replica_id);
    return f != NULL && f->behind;
}

/* ---- from the leader to the catalog, and back ---- */

/* True: the catalog says something else than the leader has found. */
static bool ask_catalog(struct replica *r, const struct catalog_partition *p, const struct raft_config *config,
                        uint64_t holder, struct buf *out_ask)
{
    struct catalog_partition next = *p;
    uint64_t now = host_now(r->host);
    bool differs = false, changed = false;
    for (struct catalog_replica *m = next.replicas; m < next.replicas + next.count; m++) {
        struct raft_progress progress;
        if (m->roles != RAFT_VOTER || m->replica_id == holder || !is_member(config, m->replica_id)) continue;
        if (m->behind == is_behind(r, m->replica_id) || !raft_peer_progress(r->raft, m->replica_id, &progress))
            continue;
        differs = true;
        if (m->behind && !progress.fortified) continue; /* a former leader found it late, and this one soon will */
        m->behind = !m->behind;
        changed = true;
    }
    if (changed && now >= r->ask_catalog_ns) {
        r->ask_catalog_ns = now + ASK_NS;
        catalog_op_partition(out_ask, p->epoch, &next);
    }
    return differs;
}

/* Brings what the catalog wants into the configuration, except what would let the group do without `holder`. False: it is so already. */
static bool follow_catalog(const struct replica *r, const struct raft_config *wanted, uint64_t holder,
                           struct raft_config *c)
{
    bool changed = holder == 0 && (c->acks != wanted->acks || c->acks_least != wanted->acks_least);
    if (changed) {
        c->acks = wanted->acks;
        c->acks_least = wanted->acks_least;
    }
    for (struct raft_member *m = c->members; m < c->members + c->count; m++) {
        if (!(m->roles & RAFT_VOTER) || m->replica_id == holder) continue;
        /* Where the catalog counts it as in sync no longer anyway, say because it is to leave, the leader's word is enough. */
        bool own_word = !is_member(wanted, m->replica_id) || wanted->acks != RAFT_ACKS_IN_SYNC;
        bool was = (m->roles & RAFT_BEHIND) != 0;
        bool is = own_word ? was || is_behind(r, m->replica_id) : !raft_config_in_sync(wanted, m->replica_id);
        if (was == (is && c->acks == RAFT_ACKS_IN_SYNC)) continue;
        m->roles ^= RAFT_BEHIND;
        changed = true;
    }
    return changed;
}

bool in_sync_step(struct replica *r, const struct catalog_partition *p, const struct raft_config *wanted,
                  struct buf *out_ask)
{
    struct raft_view view;
    struct raft_config next;
    raft_view(r->raft, &view);
    ASSERT(view.role == RAFT_LEADER);
    if (wanted->epoch < view.config->epoch) return false; /* this node's catalog is behind */
    uint64_t holder = takeover_holder(r, p);
    bool sync = wanted->acks == RAFT_ACKS_IN_SYNC;
    /* A newer epoch alone voids an unused grant, and lets secondaries prove that they know the newest plan. */
    bool restates = view.config->epoch < (sync ? wanted->epoch : p->takeover.epoch);
    raft_config_copy(&next, view.config);
    if (!follow_catalog(r, wanted, holder, &next) && !restates)
        return (sync && ask_catalog(r, p, &next, holder, out_ask)) || holder != 0;
    next.epoch = wanted->epoch;
    if (raft_change_acks(r->raft, host_now(r->host), &next) != ST_OK) return true;
    diag(DIAG_INFO, "raft.acks partition=%llu epoch=%llu", (unsigned long long)p->id, (unsigned long long)next.epoch);
    host_wake(r);
    return true;
}
