/* gate_news.c - what news of leaders, a newer catalog and the passing of time do to requests under way.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "base/mutation.h"
#include "mesh/mesh_silence.h"
#include "router/gate/flight_internal.h"
#include "router/gate/gate_hold.h"
#include "router/gate/gate_restore.h"
#include "router/gate/gate_role.h"

#define NEAR_NS        (200 * NS_PER_MS) /* a near copy that has not answered by then: the leader is asked */
#define LOST_AWAITS_NS (250 * NS_PER_MS) /* between searches for them, at least */
#define OVERDUE_FACTOR 4 /* past its deadline a request is repeated less often, as a stalled leader keeps every copy */

/* What was sent to others than the leader of p. */
static void take_sent_elsewhere(struct list *sent, const struct place *p, struct list *out)
{
    struct link *next;
    for (struct link *k = list_first(sent); k != NULL; k = next) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        next = list_next(sent, k);
        if (f->place != p || f->target == p->leader) continue;
        f->unknown = f->unknown || f->request->kind == REQUEST_WRITE;
        link_remove(k);
        list_push_back(out, k);
    }
}

bool gate_knows_leader(const struct gate *g, uint32_t table, const struct point *at)
{
    uint64_t id, gained;
    if (g->catalog == NULL || !catalog_route(g->catalog, catalog_rows_of(g->catalog, table), at, &id, &gained))
        return false;
    const struct place *p = map_get(&g->places, id);
    return p != NULL && p->leader != 0 && !p->doubted;
}

void gate_leader(struct gate *g, uint64_t partition_id, uint64_t leader_store, uint64_t term, bool own)
{
    struct place *p = gate_place(g, partition_id);
    if (leader_store != 0 && (!own || partition_id == PARTITION_META)) g->in_touch = true;
    if (term < p->term || (term == p->term && p->own && !own)) return;
    bool same_term = p->term == term;
    /* A replica that has not yet heard of a leader in this term may never: it may have just left its group. Meta knows better. */
    bool ignorant = own && leader_store == 0 && !(same_term && p->own);
    if (ignorant && same_term) return;
    p->term = term;
    p->own = own && !ignorant;
    if (p->leader == leader_store && same_term) return; /* it was said before: a doubt stays until somebody answers */
    gate_learn_leader(g, p, leader_store);
    if (leader_store == 0) return;
    struct link *next;
    struct list again;
    list_init(&again);
    take_sent_elsewhere(&g->sent, p, &again);
    take_sent_elsewhere(&g->awaits_sent, p, &again);
    for (struct link *k = list_first(&g->waiting); k != NULL; k = next) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        next = list_next(&g->waiting, k);
        if (f->place != p) continue;
        link_remove(k);
        list_push_back(&again, k);
    }
    for (struct link *k; (k = list_pop_front(&again)) != NULL;) {
        CONTAINER_OF(k, struct flight, queue)->state = FLIGHT_NEW;
        list_push_back(&g->answered, k);
    }
    env_defer(g->options.loop, &g->answer);
}

void gate_retry_early(struct gate *g)
{
    struct list now;
    list_init(&now);
    for (struct link *k; (k = list_pop_front(&g->early)) != NULL;) list_push_back(&now, k);
    for (struct link *k; (k = list_pop_front(&now)) != NULL;) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        f->state = FLIGHT_NEW;
        if (flight_end_if_gone(f)) continue;
        if (flight_find_place(f)) flight_dispatch(f);
        else {
            f->state = FLIGHT_WAIT;
            list_push_back(&g->early, &f->queue);
        }
    }
}

void gate_hold_writes(struct gate *g, const char *why)
{
    g->writes_held = why;
    if (why == NULL && g->refusal == NULL) gate_retry_early(g);
}

const char *gate_writes_held(const struct gate *g) { return g->writes_held; }

/* Has that time come? If not there is a tick for it. Nearly all requests are answered long before any of their times. */
static bool is_due(struct gate *g, uint64_t now, uint64_t at_ns)
{
    if (at_ns > now) gate_tick_within(g, now, MIN(MAX(at_ns - now, TICK_NS), SLOW_TICK_NS));
    return at_ns <= now;
}

/* Does a replica work at it? Then it is neither asked for again nor given up: it would only take longer. */
static bool is_patient(const struct flight *f, uint64_t now)
{
    return f->state == FLIGHT_HERE ? f->here.working : f->state == FLIGHT_SENT && f->patient_ns > now;
}

/* Are writes that were sent before it still being answered? Then it is queued, not lost, and a second copy would make the queue longer.
 * Reads tell nothing: they pass the queue. */
static bool is_queued(const struct flight *f, uint64_t now)
{
    const struct place *p = f->place;
    return p->written_sent_ns <= f->sent_ns && now < p->written_ns + f->gate->options.attempt_ns;
}

/* An await is meant to stay unanswered, so its loss would show only after AWAIT_MS. There may be very many, so they are looked
 * through only after a connection has broken. */
static void resend_lost_awaits(struct gate *g, uint64_t now)
{
    struct link *next;
    if (list_empty(&g->awaits_sent) || now < g->awaits_checked_ns + LOST_AWAITS_NS) return;
    if (mesh_any_broke_ns(g->options.mesh) < g->awaits_checked_ns || MUTATION("await_lost_with_connection")) return;
    g->awaits_checked_ns = now;
    for (struct link *k = list_first(&g->awaits_sent); k != NULL; k = next) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        next = list_next(&g->awaits_sent, k);
        if (mesh_broke_ns(g->options.mesh, store_addr_node(f->target)) < f->sent_ns) continue;
        if (f->place->leader == f->target) f->place->doubted = true;
        flight_retry_later(f, now);
    }
}

void gate_on_tick(struct env_timer *timer)
{
    struct gate *g = CONTAINER_OF(timer, struct gate, tick);
    uint64_t now = env_now_ns(g->env);
    struct link *next;
    if (now >= g->tick_due_ns + g->options.attempt_ns) g->woke_ns = now;
    for (struct link *k = list_first(&g->all); k != NULL; k = next) {
        struct flight *f = CONTAINER_OF(k, struct flight, all);
        next = list_next(&g->all, k);
        /* Nearly all have the same timeout, so the list is nearly in the order of deadlines; WAIT may name its own. */
        struct request *r = f->request;
        /* A write's own timeout counts from the last sign of work on it, so that a change of leaders gets all of it. */
        if (r->kind == REQUEST_WRITE && r->timeout_ns != 0 && is_patient(f, now) &&
            !MUTATION("queued_run_dies_with_leader"))
            r->deadline_ns = MAX(r->deadline_ns, now + r->timeout_ns);
        bool late = is_due(g, now, f->request->deadline_ns);
        if (!late && f->request->timeout_ns == 0) break;
        if (!late || is_patient(f, now) || flight_outwaits_deadline(f, now)) continue;
        flight_give_up(f, flight_is_too_new(f)    ? GATE_VERSION_UNKNOWN
                          : flight_is_held(f)     ? g->writes_held
                          : f->place == NULL      ? "this node does not know the partitions yet"
                          : f->place->leader == 0 ? "the partition has no leader that this node can reach"
                          : f->locked             ? "a key stayed locked by a transaction"
                          : f->busy               ? "the partition's leader was busy, and did not answer in time"
                                                  : "the partition's leader did not answer in time");
    }
    for (struct link *k = list_first(&g->sent); k != NULL; k = next) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        next = list_next(&g->sent, k);
        if (!is_due(g, now, f->sent_ns + g->options.attempt_ns)) break; /* sent in order */
        /* A large one takes its time on the way and on the disks: a second copy of it would only make it later. */
        if (f->sent_ns + g->options.attempt_ns + f->op.n * SLOW_NS_PER_BYTE > now || is_patient(f, now) ||
            is_queued(f, now))
            continue;
        if (f->sent_ns >= f->request->deadline_ns && now < f->sent_ns + OVERDUE_FACTOR * g->options.attempt_ns &&
            f->target == f->place->leader)
            continue;
        f->unknown = f->unknown || f->request->kind == REQUEST_WRITE;
        if (f->place->leader == f->target) f->place->doubted = true;
        flight_retry_later(f, now);
    }
    for (struct link *k; (k = list_first(&g->near_sent)) != NULL;) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        if (!is_due(g, now, f->sent_ns + NEAR_NS)) break;
        flight_is_near_answer(f, ST_TIMEOUT, (struct bytes){0});
    }
    for (struct link *k; (k = list_first(&g->awaits_sent)) != NULL;) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        if (f->sent_ns + AWAIT_MS * NS_PER_MS + g->options.attempt_ns > now) break;
        if (f->request->timeout_ns != 0 && MUTATION("lost_await_not_sent_again")) break;
        if (f->place->leader == f->target) f->place->doubted = true;
        flight_retry_later(f, now);
    }
    resend_lost_awaits(g, now);
    struct list due;
    list_init(&due);
    for (struct link *k = list_first(&g->waiting); k != NULL; k = next) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        next = list_next(&g->waiting, k);
        if (f->retry_ns > now) {
            flight_tick_for_retry(f, now);
            continue;
        }
        link_remove(k);
        list_push_back(&due, k);
    }
    for (struct link *k; (k = list_pop_front(&due)) != NULL;) flight_dispatch(CONTAINER_OF(k, struct flight, queue));
    if (!list_empty(&g->all) || !list_empty(&g->awaits)) gate_tick_within(g, now, SLOW_TICK_NS);
}

void gate_set_self(struct gate *g, uint64_t node_id) { g->node_id = node_id; }

static bool has_replica_here(const struct gate *g, const struct catalog_partition *p)
{
    for (size_t i = 0; i < p->count; i++)
        if (store_addr_node(p->replicas[i].store) == g->node_id) return true;
    return false;
}

/* Requests that were sent, or wait to be: one that is with a replica here comes back when that is dropped. */
static void end_gone(struct gate *g)
{
    struct link *next;
    for (struct link *k = list_first(&g->all); k != NULL; k = next) {
        struct flight *f = CONTAINER_OF(k, struct flight, all);
        next = list_next(&g->all, k);
        if (f->state == FLIGHT_SENT || f->state == FLIGHT_WAIT) flight_end_if_gone(f);
    }
}

/* The replicas of a dropped table that is kept go on, and would never answer an await. An answer may cancel other awaits, so each is
 * looked up by its id. */
static void end_awaits_of_dropped(struct gate *g)
{
    struct buf ids = {0};
    for (struct link *k = list_first(&g->awaits); k != NULL; k = list_next(&g->awaits, k)) {
        const struct flight *f = CONTAINER_OF(k, struct flight, all);
        if (gate_is_barred_by_drop(g, f->request)) buf_put_u64(&ids, f->id);
    }
    for (struct reader in = reader_of(buf_view(&ids)); reader_left(&in) != 0;) {
        struct flight *f = map_get(&g->flights, reader_u64(&in));
        if (f == NULL || f->state == FLIGHT_NEW) continue;
        bool with_replica = f->state == FLIGHT_HERE;
        flight_end_if_gone(f);
        if (with_replica) await_cancel(&f->here); /* it comes back, and is freed then */
    }
    buf_deinit(&ids);
}

static bool points_at(const struct list *flights, const struct place *p)
{
    for (struct link *k = list_first(flights); k != NULL; k = list_next(flights, k)) {
        const struct flight *f = CONTAINER_OF(k, struct flight, all);
        if (f->place == p || f->named == p) return true;
    }
    return false;
}

/* What is known of partitions that are no more. False: a request still points at some. */
static bool forget_places(struct gate *g)
{
    bool all = true;
    uint64_t id;
    void *value;
    uint64_t *gone = mem_alloc((g->places.count + 1) * sizeof *gone);
    size_t n = 0;
    for (size_t i = 0; map_each(&g->places, &i, &id, &value);)
        if (catalog_partition_gone(g->catalog, id)) gone[n++] = id;
    for (size_t i = 0; i < n; i++) {
        struct place *p = map_get(&g->places, gone[i]);
        if (points_at(&g->all, p) || points_at(&g->awaits, p)) all = false;
        else mem_free(map_remove(&g->places, gone[i]));
    }
    mem_free(gone);
    return all;
}

enum cluster_role gate_role(const struct gate *g) { return (enum cluster_role)g->role; }

const struct restore_mark *gate_restore_mark(const struct gate *g) { return &g->restore; }

/* The parts of a salted key bear the name of their table. */
bool gate_table_is_closed(const struct gate *g, uint32_t table)
{
    if (g->restore.closed != CLOSED_TABLE) return g->restore.closed == CLOSED_CLUSTER && table != TABLE_CATALOG;
    const struct catalog_table *found = catalog_table(g->catalog, table);
    return found != NULL && definition_project(&found->is) == g->restore.project &&
           strcmp(found->is.name, g->restore.name) == 0;
}

void gate_set_catalog(struct gate *g, struct catalog *c)
{
    uint64_t since = g->catalog != NULL ? g->catalog->epoch : 0;
    struct catalog_partition q;
    catalog_unref(g->catalog);
    g->catalog = catalog_ref(c);
    gate_note_losses(g);
    g->map_version++;
    g->role = (uint8_t)catalog_role(c);
    g->restore = catalog_restore_mark(c);
    g->any_agree = false;
    for (size_t i = 0; i < c->table_count; i++) g->any_agree = g->any_agree || definition_agrees(&c->tables[i].is);
    for (struct catalog_at at = {0}; catalog_each_since(c, since, &at, &q);) {
        struct place *p = map_get(&g->places, q.id);
        if (p != NULL && p->own && !has_replica_here(g, &q)) p->own = false; /* no more news of its own */
    }
    g->keeps_dropped = catalog_next_dropped(c, NULL) != NULL;
    if (c->dropped_count != 0 || g->keeps_dropped) end_gone(g);
    if (g->keeps_dropped) end_awaits_of_dropped(g);
    if (catalog_gone(c) != g->gone_forgotten && forget_places(g)) g->gone_forgotten = catalog_gone(c);
    gate_retry_early(g);
}
