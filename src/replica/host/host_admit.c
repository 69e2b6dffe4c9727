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
#include "base/mutation.h"
#include "replica/host/host_internal.h"

#define IN_USE_NS      (2 * NS_PER_S) /* after a request: longer than a gate waits before it tries again */
#define SCAN_MAX       256u           /* replicas checked for lease changes, or taken from a queue, in one turn */
#define FALLBACK_SHARE 16u            /* that window is so many times smaller */

void admit_init(struct host *h)
{
    list_init(&h->admission.scan);
    for (size_t i = 0; i < ARRAY_COUNT(h->admission.windows); i++) {
        list_init(&h->admission.windows[i].waiting);
        list_init(&h->admission.windows[i].admitted);
        h->admission.windows[i].count_max = MAX(h->limits.elections_max / (i == ADMIT_FALLBACK ? FALLBACK_SHARE : 1),
                                                1);
    }
}

bool replica_in_use(const struct replica *r)
{
    return r->table == TABLE_CATALOG || (r->asked_ns != 0 && r->asked_ns + IN_USE_NS > r->host->ticks.last_ns);
}

/* ---- slots ---- */

static void leave(struct replica *r)
{
    if (r->admission.state == ADMIT_IDLE) return;
    if (r->admission.state == ADMIT_WAITING) r->host->stats.admission_waiting--;
    else if (!MUTATION("admission_slot_leaks")) r->host->admission.windows[r->admission.class].count--;
    link_remove(&r->admission.link);
    r->admission.state = ADMIT_IDLE;
}

static void take_slot(struct replica *r, enum admit_class c, uint64_t now)
{
    struct admit_window *w = &r->host->admission.windows[c];
    ASSERT(w->count < w->count_max);
    leave(r);
    r->admission.state = ADMIT_ADMITTED;
    r->admission.class = (uint8_t)c;
    r->admission.admitted_ns = now;
    list_push_back(&w->admitted, &r->admission.link);
    w->count++;
    host_wake(r); /* a turn gives the slot back */
}

static bool has_lease(const struct replica *r) { return raft_lease_until(r->raft) > r->host->ticks.last_ns; }

static enum admit_class class_of(const struct replica *r)
{
    if (replica_in_use(r)) return ADMIT_IN_USE;
    if (has_lease(r)) return ADMIT_SERVING;
    return raft_leader_alive(r->raft, r->host->ticks.last_ns) ? ADMIT_FALLBACK : ADMIT_BACKGROUND;
}

bool admit_try(struct replica *r, uint64_t now)
{
    const struct admit_window *w = &r->host->admission.windows[class_of(r)];
    if (r->admission.state == ADMIT_ADMITTED) return true;
    if (w->count >= w->count_max || !list_empty(&w->waiting)) return false;
    take_slot(r, class_of(r), now);
    return true;
}

static void enqueue(struct replica *r, void (*push)(struct list *l, struct link *k))
{
    leave(r);
    r->admission.state = ADMIT_WAITING;
    r->admission.class = (uint8_t)class_of(r);
    push(&r->host->admission.windows[r->admission.class].waiting, &r->admission.link);
    r->host->stats.admission_waiting++;
    host_tick_soon(r->host);
}

void admit_add(struct replica *r)
{
    r->admission.lease_event = r->host->liveness.events;
    list_push_back(&r->host->admission.scan, &r->admission.scan_link);
}

void admit_remove(struct replica *r)
{
    leave(r);
    link_remove(&r->admission.scan_link);
}

void admit_release(struct replica *r)
{
    bool done = false; /* a waiting leader has yet to hear of a lease change, or to resend something */
    if (r->admission.state == ADMIT_IDLE) return;
    if (!replica_leads(r)) done = raft_stable(r->raft);
    else if (r->admission.state == ADMIT_ADMITTED)
        done = r->admission.class == ADMIT_SERVING ? raft_stable(r->raft) : has_lease(r);
    if (done) leave(r);
}

/* ---- lease changes ---- */

/* Tells the raft of the lease changes that it has not heard of. A leader may send messages, a follower only sets its timer.
 * True: it follows a leader whose store lost our support. */
static bool tell_leases(struct replica *r)
{
    struct host *h = r->host;
    struct raft_view view;
    uint64_t told = r->admission.lease_event;
    if (told == h->liveness.events) return false;
    r->admission.lease_event = h->liveness.events;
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
        if (p != NULL && p->change_event > r->admission.lease_event) return true;
    }
    return false;
}

/* Leaders, and followers whose turn to campaign is the first, go to the front of the queue; timers that expire later go to
 * its back. So retries of groups without a quorum hold up nobody, and two stores work through their common groups in opposite
 * directions: in the same direction one would catch up with the other, and split every vote from there on. */
static void check_leases(struct replica *r)
{
    struct host *h = r->host;
    if (r->admission.lease_event == h->liveness.events) return;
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
    h->admission.scan_left = h->replicas.count;
    env_defer(h->loop, &h->turns.task);
}

/* ---- acting ---- */

static void act(struct replica *r)
{
    ASSERT(r->admission.state == ADMIT_ADMITTED);
    tell_leases(r); /* first: a leader whose support is back need not step down */
    uint64_t now = host_now(r->host);
    if (raft_deadline(r->raft) <= now) raft_tick(r->raft, now);
    host_wake(r);
}

void admit_timer(struct replica *r, uint64_t now)
{
    if (admit_try(r, now)) act(r);
    else if (r->admission.state == ADMIT_IDLE) enqueue(r, list_push_back);
}

void replica_asked(struct replica *r, uint64_t now)
{
    r->asked_ns = now;
    if (r->host->closing) return;
    check_leases(r);
    if (r->admission.state != ADMIT_WAITING || r->admission.class == ADMIT_IN_USE) return;
    enqueue(r, list_push_back);
    host_wake(r);
}

static void fill_window(struct host *h, enum admit_class c)
{
    struct admit_window *w = &h->admission.windows[c];
    for (unsigned n = 0; w->count < w->count_max && !list_empty(&w->waiting); n++) {
        struct replica *r = CONTAINER_OF(list_first(&w->waiting), struct replica, admission.link);
        if (n == SCAN_MAX) {
            env_defer(h->loop, &h->turns.task);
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
    h->admission.scan_left = MIN(h->admission.scan_left, h->replicas.count);
    for (unsigned n = 0; n < SCAN_MAX && h->admission.scan_left != 0; n++, h->admission.scan_left--) {
        struct link *k = list_pop_front(&h->admission.scan);
        list_push_back(&h->admission.scan, k);
        check_leases(CONTAINER_OF(k, struct replica, admission.scan_link));
    }
    if (h->admission.scan_left != 0) env_defer(h->loop, &h->turns.task);
    for (enum admit_class c = 0; c < ADMIT_CLASSES; c++) fill_window(h, c);
}

void admit_tick(struct host *h, uint64_t now)
{
    for (size_t i = 0; i < ARRAY_COUNT(h->admission.windows); i++)
        for (struct link *k; (k = list_first(&h->admission.windows[i].admitted)) != NULL;) {
            struct replica *r = CONTAINER_OF(k, struct replica, admission.link);
            if (now < r->admission.admitted_ns + raft_election_timeout(r->raft)) break;
            leave(r);
        }
    if (h->stats.admission_waiting != 0) env_defer(h->loop, &h->turns.task);
}

/* ---- checking ---- */

/* SIZE_MAX: one of them has another state or class. */
static size_t count_members(const struct list *members, enum admit_state state, enum admit_class c)
{
    size_t count = 0;
    for (const struct link *k = list_first(members); k != NULL; k = list_next(members, k), count++) {
        const struct replica *r = CONTAINER_OF(k, struct replica, admission.link);
        if (r->admission.state != state || r->admission.class != c) return SIZE_MAX;
    }
    return count;
}

const char *admit_check(const struct host *h)
{
    const struct host_admission *a = &h->admission;
    size_t waiting = 0, admitted = 0, scanned = 0, active = 0;
    for (enum admit_class c = 0; c < ADMIT_CLASSES; c++) {
        const struct admit_window *w = &a->windows[c];
        size_t in = count_members(&w->admitted, ADMIT_ADMITTED, c),
               queued = count_members(&w->waiting, ADMIT_WAITING, c);
        if (in == SIZE_MAX || queued == SIZE_MAX) return "admission 2: a replica is in the wrong list";
        if (in != w->count || in > w->count_max) return "admission 1: a window miscounts its slots";
        admitted += in;
        waiting += queued;
    }
    for (const struct link *k = list_first(&a->scan); k != NULL; k = list_next(&a->scan, k), scanned++)
        active += CONTAINER_OF(k, struct replica, admission.scan_link)->admission.state != ADMIT_IDLE;
    if (scanned != h->replicas.count) return "admission 4: the scan misses a replica";
    if (active != admitted + waiting) return "admission 2: a replica is in no list";
    return waiting != h->stats.admission_waiting ? "admission 3: the waiting replicas are miscounted" : NULL;
}
