/* host_admit.c - admission control for the raft traffic that replicas start by themselves.
 * SPDX-License-Identifier: Apache-2.0
 *
 * One lost lease between two stores concerns all their groups at once. If all of them acted, heartbeats would queue behind
 * their messages, the next lease would be lost, and so on for ever. So a replica needs a slot in a window before it acts on a
 * raft timer, asks to be fortified again, or transfers leadership. Incoming messages and client requests need none.
 *
 *   idle ──(window full)──► waiting ──(a slot is free)──► admitted ──(it is done, or an election timeout passes)──► idle
 *     └──────────────────(a slot is free)────────────────────▲
 *
 * Slots come back as elections finish, so the rate follows what CPUs, disks and network can do. Each admit_class has a
 * window of its own. Waiting only delays timers, which is always safe: leases and promises are checked when they are used.
 * See docs/internals/consensus.md.
 *
 *   slots  window
 *   128    Partitions with a request in the last two seconds, and the catalog.
 *   128    Idle partitions without a leader.
 *   128    Leaders that hold their lease.
 *   8      Followers whose leader's store has come back. Fortifying is cheaper than electing.
 *
 * A store retries about 400 groups without a quorum each second, and cairn_replicas_waiting shows the backlog. */
#include "replica/host/host_internal.h"

#define IN_USE_NS      (2 * NS_PER_S) /* after a request: longer than a gate waits before it tries again */
#define SCAN_MAX       256u           /* replicas checked for lease changes, or taken from a queue, in one turn */
#define FALLBACK_SHARE 16u            /* that window is so many times smaller */

void admit_init(struct host *h)
{
    list_init(&h->scan);
    for (size_t i = 0; i < ARRAY_COUNT(h->admission); i++) {
        list_init(&h->admission[i].waiting);
        list_init(&h->admission[i].admitted);
        h->admission[i].count_max = MAX(h->limits.elections_max / (i == ADMIT_FALLBACK ? FALLBACK_SHARE : 1), 1);
    }
}

bool replica_in_use(const struct replica *r)
{
    return r->table == TABLE_CATALOG || (r->asked_ns != 0 && r->asked_ns + IN_USE_NS > r->host->ticked_ns);
}

/* ---- slots ---- */

static void leave(struct replica *r)
{
    if (r->admit_state == ADMIT_IDLE) return;
    if (r->admit_state == ADMIT_WAITING) r->host->stats.admission_waiting--;
    else r->host->admission[r->admit_class].count--;
    link_remove(&r->admit_link);
    r->admit_state = ADMIT_IDLE;
}

static void take_slot(struct replica *r, enum admit_class c, uint64_t now)
{
    struct admit_window *w = &r->host->admission[c];
    ASSERT(w->count < w->count_max);
    leave(r);
    r->admit_state = ADMIT_ADMITTED;
    r->admit_class = (uint8_t)c;
    r->admitted_ns = now;
    list_push_back(&w->admitted, &r->admit_link);
    w->count++;
    host_wake(r); /* a turn gives the slot back */
}

static bool has_lease(const struct replica *r) { return raft_lease_until(r->raft) > r->host->ticked_ns; }

static enum admit_class class_of(const struct replica *r)
{
    if (replica_in_use(r)) return ADMIT_IN_USE;
    if (has_lease(r)) return ADMIT_SERVING;
    return raft_leader_alive(r->raft, r->host->ticked_ns) ? ADMIT_FALLBACK : ADMIT_BACKGROUND;
}

bool admit_try(struct replica *r, uint64_t now)
{
    const struct admit_window *w = &r->host->admission[class_of(r)];
    if (r->admit_state == ADMIT_ADMITTED) return true;
    if (w->count >= w->count_max || !list_empty(&w->waiting)) return false;
    take_slot(r, class_of(r), now);
    return true;
}

static void enqueue(struct replica *r, void (*push)(struct list *l, struct link *k))
{
    leave(r);
    r->admit_state = ADMIT_WAITING;
    r->admit_class = (uint8_t)class_of(r);
    push(&r->host->admission[r->admit_class].waiting, &r->admit_link);
    r->host->stats.admission_waiting++;
    host_tick_soon(r->host);
}

void admit_add(struct replica *r)
{
    r->lease_event = r->host->liveness.events;
    list_push_back(&r->host->scan, &r->scan_link);
}

void admit_remove(struct replica *r)
{
    leave(r);
    link_remove(&r->scan_link);
}

void admit_release(struct replica *r)
{
    bool done = false; /* a waiting leader has yet to hear of a lease change, or to resend something */
    if (r->admit_state == ADMIT_IDLE) return;
    if (!replica_leads(r)) done = raft_stable(r->raft);
    else if (r->admit_state == ADMIT_ADMITTED)
        done = r->admit_class == ADMIT_SERVING ? raft_stable(r->raft) : has_lease(r);
    if (done) leave(r);
}

/* ---- lease changes ---- */

/* Tells the raft of the lease changes that it has not heard of. A leader may send messages, a follower only sets its timer.
 * True: it follows a leader whose store lost our support. */
static bool tell_leases(struct replica *r)
{
    struct host *h = r->host;
    struct raft_view view;
    uint64_t told = r->lease_event;
    if (told == h->liveness.events) return false;
    r->lease_event = h->liveness.events;
    raft_view(r->raft, &view);
    for (size_t i = 0; view.role == RAFT_LEADER && i < view.config->count; i++) {
        const struct liveness_peer *p = liveness_peer(&h->liveness, view.config->members[i].store);
        if (p != NULL && p->change_event > told) raft_support_changed(r->raft, host_now(h), p->addr);
    }
    const struct liveness_peer *p = liveness_peer(&h->liveness, replica_leader_store(r));
    if (p == NULL || p->lapse_event <= told) return false;
    raft_support_lost(r->raft, host_now(h), p->addr, true);
    return true;
}

static bool support_changed(const struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    for (size_t i = 0; i < view.config->count; i++) {
        const struct liveness_peer *p = liveness_peer(&r->host->liveness, view.config->members[i].store);
        if (p != NULL && p->change_event > r->lease_event) return true;
    }
    return false;
}

/* Leaders, and followers whose turn to campaign is the first, go to the front of the queue; timers that expire later go to
 * its back. So retries of groups without a quorum hold up nobody, and two stores work through their common groups in opposite
 * directions: in the same direction one would catch up with the other, and split every vote from there on. */
static void check_leases(struct replica *r)
{
    struct host *h = r->host;
    if (r->lease_event == h->liveness.events) return;
    if (!replica_leads(r) || !support_changed(r)) {
        if (!tell_leases(r)) return;
        uint64_t now = host_now(h);
        leave(r);
        if (raft_deadline(r->raft) <= now && !admit_try(r, now)) enqueue(r, list_push_front);
        due_update(r, now);
        host_tick_soon(h);
    } else if (admit_try(r, host_now(h))) {
        tell_leases(r);
        host_wake(r);
    } else {
        enqueue(r, list_push_front);
    }
}

void admit_leases_changed(struct host *h)
{
    h->scan_left = h->replicas.count;
    env_defer(h->loop, &h->turn);
}

/* ---- acting ---- */

static void act(struct replica *r)
{
    ASSERT(r->admit_state == ADMIT_ADMITTED);
    tell_leases(r); /* first: a leader whose support is back need not step down */
    uint64_t now = host_now(r->host);
    if (raft_deadline(r->raft) <= now) raft_tick(r->raft, now);
    host_wake(r);
}

void admit_timer(struct replica *r, uint64_t now)
{
    if (admit_try(r, now)) act(r);
    else if (r->admit_state == ADMIT_IDLE) enqueue(r, list_push_back);
}

void replica_asked(struct replica *r, uint64_t now)
{
    r->asked_ns = now;
    if (r->host->closing) return;
    check_leases(r);
    if (r->admit_state != ADMIT_WAITING || r->admit_class == ADMIT_IN_USE) return;
    enqueue(r, list_push_back);
    host_wake(r);
}

static void fill_window(struct host *h, enum admit_class c)
{
    struct admit_window *w = &h->admission[c];
    for (unsigned n = 0; w->count < w->count_max && !list_empty(&w->waiting); n++) {
        struct replica *r = CONTAINER_OF(list_first(&w->waiting), struct replica, admit_link);
        if (n == SCAN_MAX) {
            env_defer(h->loop, &h->turn);
            return;
        }
        if (c == ADMIT_BACKGROUND && class_of(r) != c) { /* a store is back */
            enqueue(r, list_push_back);
            continue;
        }
        take_slot(r, c, host_now(h));
        act(r);
    }
}

void admit_turn(struct host *h)
{
    h->scan_left = MIN(h->scan_left, h->replicas.count);
    for (unsigned n = 0; n < SCAN_MAX && h->scan_left != 0; n++, h->scan_left--) {
        struct link *k = list_pop_front(&h->scan);
        list_push_back(&h->scan, k);
        check_leases(CONTAINER_OF(k, struct replica, scan_link));
    }
    if (h->scan_left != 0) env_defer(h->loop, &h->turn);
    for (enum admit_class c = 0; c < ADMIT_CLASSES; c++) fill_window(h, c);
}

void admit_tick(struct host *h, uint64_t now)
{
    for (size_t i = 0; i < ARRAY_COUNT(h->admission); i++)
        for (struct link *k; (k = list_first(&h->admission[i].admitted)) != NULL;) {
            struct replica *r = CONTAINER_OF(k, struct replica, admit_link);
            if (now < r->admitted_ns + raft_election_timeout(r->raft)) break;
            leave(r);
        }
    if (h->stats.admission_waiting != 0) env_defer(h->loop, &h->turn);
}
