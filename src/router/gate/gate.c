/* gate.c - takes requests in, gives them their op ids, and ends each once.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each (gate, partition) pair is a session of its own with its own sequences, so that a slow partition does not hold back
 * what others may forget, and windows never have to be told apart when partitions are merged. Where a partition was split or
 * merged, what was under way goes on under the same op id: whoever has the place now has taken the windows over. */
#include "router/gate/gate.h"

#include "base/hash.h"
#include "base/map.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv.h"
#include "model/kv/kv_build.h"
#include "model/kv/kv_span.h"
#include "model/kv/kv_written.h"
#include "model/op.h"
#include "model/txn/txn_op.h"
#include "replica/host/host.h"
#include "replica/shared/shared_reads.h"
#include "router/gate/flight_internal.h"
#include "router/gate/gate_patience.h"
#include "router/gate/gate_restore.h"
#include "router/gate/gate_role.h"
#include "router/gate/gate_shared.h"
#include "router/gate/gate_writer.h"
#include "router/multi/agreed.h"

#define RETRY_TICK_NS  NS_PER_MS /* while requests wait to be retried … */
#define RETRY_TICK_MAX 1024      /* … and no more than these are under way: a tick looks at each */
#define BACKOFF_MIN    (2 * NS_PER_MS)
#define BACKOFF_MAX    (100 * NS_PER_MS)

struct env_loop *gate_loop(struct gate *g) { return g->options.loop; }

/* ---- flights ---- */

static struct flight *flight_new(struct gate *g)
{
    struct flight *f = g->pool;
    struct buf op = {0};
    if (f != NULL) {
        g->pool = *(struct flight **)f;
        memcpy(&op, (char *)f + offsetof(struct flight, op), sizeof op);
        g->pool_count--;
        mem_prefetch(g->pool, sizeof *f);
    } else {
        f = mem_alloc(sizeof *f);
    }
    *f = (struct flight){.gate = g, .id = g->id_next++, .backoff_ns = BACKOFF_MIN};
    f->op = op;
    buf_clear(&f->op);
    return f;
}

void flight_release(struct flight *f)
{
    struct gate *g = f->gate;
    buf_deinit(&f->copy);
    if (g->pool_count >= 1024 || f->op.cap > 4096) {
        buf_deinit(&f->op);
        mem_free(f);
        return;
    }
    *(struct flight **)f = g->pool;
    g->pool = f;
    g->pool_count++;
}

/* Takes a flight out of all that knows it. */
static void detach(struct flight *f)
{
    struct gate *g = f->gate;
    unqueue(f);
    link_remove(&f->all);
    if (link_linked(&f->order)) link_remove(&f->order);
    map_remove(&g->flights, f->id);
    *(is_await(f) ? &g->stats.awaiting : &g->stats.under_way) -= 1;
}

void flight_finish(struct flight *f, enum status st, struct bytes result, const char *why)
{
    struct gate *g = f->gate;
    struct request *r = f->request;
    if (st == ST_OK && result.n != 0 && result.p[0] == 'e') flight_body_back(f);
    detach(f);
    r->status = st;
    r->result = result;
    if (st != ST_OK) error_set(&r->err, st, "%s", why);
    if (st == ST_OUTCOME_UNKNOWN) g->stats.unknown++;
    if (st == ST_UNAVAILABLE) g->stats.unavailable++;
    if (st == ST_OVERLOADED) g->stats.overloaded++;
    f->request = NULL;
    bool with_replica = f->state == FLIGHT_HERE;
    f->abandoned = with_replica;
    r->done(r);
    if (!with_replica) flight_release(f);
}

void flight_give_up(struct flight *f, const char *why)
{
    ASSERT(f->request != NULL); /* what has ended is in no list */
    bool write = f->request->kind == REQUEST_WRITE;
    bool maybe = write && (f->unknown || f->state == FLIGHT_SENT || f->state == FLIGHT_HERE);
    flight_finish(f, maybe ? ST_OUTCOME_UNKNOWN : ST_UNAVAILABLE, (struct bytes){0}, why);
}

void gate_give_up(struct gate *g, struct request *r, const char *why)
{
    struct flight *f = r->owner;
    ASSERT(r->owner != g->agreed && f->gate == g && f->request == r);
    flight_give_up(f, why);
}

void gate_tick_within(struct gate *g, uint64_t now, uint64_t ns)
{
    if (g->tick.due_ns != 0 && g->tick.due_ns <= now + ns) return;
    g->tick_due_ns = now + ns;
    env_timer_start(&g->tick, ns);
}

void flight_tick_for_retry(const struct flight *f, uint64_t now)
{
    uint64_t least_ns = f->gate->stats.under_way <= RETRY_TICK_MAX ? RETRY_TICK_NS : TICK_NS;
    gate_tick_within(f->gate, now, MAX(f->retry_ns - now, least_ns));
}

void flight_dispatch_after(struct flight *f, uint64_t now, uint64_t ns)
{
    unqueue(f);
    f->state = FLIGHT_WAIT;
    f->retry_ns = now + ns;
    list_push_back(&f->gate->waiting, &f->queue);
    flight_tick_for_retry(f, now);
}

void flight_retry_later(struct flight *f, uint64_t now)
{
    f->near_refused = false;
    flight_dispatch_after(f, now, f->backoff_ns / 2 + rng_below(&f->gate->rng, f->backoff_ns));
    f->backoff_ns = MIN(f->backoff_ns * 2, BACKOFF_MAX);
    f->gate->stats.retries++;
}

/* ---- tables that were repartitioned ---- */

static bool aim_each(void *ctx, struct bytes key, bool read)
{
    struct aim *a = ctx;
    struct point at;
    (void)read;
    place_of(a->by, key, &at);
    a->apart = a->found && !point_equal(&at, &a->at);
    a->at = at;
    a->found = true;
    return !a->apart;
}

struct aim gate_aim_at(const struct op *op, struct partitioner by)
{
    struct aim a = {.by = by};
    op_keys(op, aim_each, &a);
    return a;
}

/* Doors know where a key is, but for a table that has been repartitioned since they looked. */
static enum fit aim(const struct gate *g, struct request *r)
{
    const struct catalog_table *t = catalog_table(g->catalog, r->table);
    r->rows = r->of_rows != 0 ? r->of_rows : t != NULL ? t->rows : r->table;
    r->consistency.inherited = r->rows != r->table;
    if (r->of_rows != 0 || r->rows == r->table || r->kind == REQUEST_WAIT) return FITS;
    if (r->op_flags & OP_PLACED) return is_dealt(t->is.by) ? FITS : OTHER_KIND;
    const struct op op = {.opcode = r->opcode, .body = buf_view(&r->body)};
    struct aim a = gate_aim_at(&op, t->is.by);
    if (t->is.by.kind == EVERYWHERE || (t->is.by.kind == DEALT && a.found)) return OTHER_KIND;
    if (r->spans && kv_first_point(&op, t->is.by, &r->at)) return FITS;
    if (a.found) r->at = a.at;
    return a.apart ? KEYS_APART : FITS;
}

/* ---- taking requests ---- */

/* The op takes the request's body over; what comes before the body is put before it. */
static void encode_large(struct flight *f, struct op *op)
{
    struct buf head = {0}, *body = &f->request->body;
    f->body_n = body->n;
    op->body = (struct bytes){0};
    op_encode(op, &head);
    buf_extend(body, head.n);
    memmove(body->p + head.n, body->p, f->body_n);
    memcpy(body->p, head.p, head.n);
    buf_deinit(&head);
    buf_deinit(&f->op);
    f->op = *body;
    *body = (struct buf){0};
}

void flight_body_back(struct flight *f)
{
    struct buf *body = &f->request->body;
    if (f->body_n == 0) return;
    *body = f->op;
    f->op = (struct buf){0};
    memmove(body->p, body->p + (body->n - f->body_n), f->body_n);
    body->n = f->body_n;
    f->body_n = 0;
}

void flight_encode_op(struct flight *f)
{
    struct request *r = f->request;
    flight_body_back(f);
    buf_clear(&f->copy);
    struct place *p = f->place;
    struct op op = {.semantics = OP_SEMANTICS,
                    .opcode = r->opcode,
                    .flags = r->op_flags,
                    .slot = r->at.slot,
                    .body = buf_view(&r->body)};
    if (r->kind == REQUEST_WAIT) return;
    if (r->kind == REQUEST_READ && r->opcode == KV_MULTI) kv_limit_answer(&op, KV_SPAN_BYTES_MAX);
    if (r->kind == REQUEST_WRITE) {
        op.flags |= OP_HAS_ID | (p->since != 0 ? OP_SINCE : 0);
        op.since = p->since;
        op.session = p->session;
        if (f->named != p && link_linked(&f->order)) link_remove(&f->order);
        f->named = p;
        if (!link_linked(&f->order)) { /* else it has its number, and is sent as a new op all the same */
            r->sequence = p->next_sequence++;
            list_push_back(&p->writes, &f->order);
        }
        op.sequence = r->sequence;
        op.resolved = CONTAINER_OF(list_first(&p->writes), struct flight, order)->request->sequence;
        if (f->gate->options.results != NULL) kv_limit_answer(&op, f->gate->options.results->limit);
    }
    if (r->body.n > BULK_BYTES) { /* moved a little, instead of copied: memory that is new costs more than the move */
        encode_large(f, &op);
        return;
    }
    buf_clear(&f->op);
    op_encode(&op, &f->op);
}

/* Is it for a register, not for one of its replicas? */
static bool is_agreed_on(const struct gate *g, const struct request *r)
{
    if (!g->any_agree || r->op_flags & OP_PLACED) return false;
    const struct catalog_table *t = catalog_table(g->catalog, r->table);
    return t != NULL && definition_agrees(&t->is) && !catalog_table_is_dropped(t);
}

bool flight_is_held(const struct flight *f)
{
    const struct request *r = f->request;
    return f->gate->writes_held != NULL && r->kind == REQUEST_WRITE && r->table != TABLE_CATALOG && f->sends == 0;
}

bool flight_find_place(struct flight *f)
{
    struct gate *g = f->gate;
    struct request *r = f->request;
    if (g->catalog == NULL || g->catalog->epoch < r->epoch || flight_is_held(f)) return false;
    if (flight_is_too_new(f)) {
        if (g->catalog->epoch != 0) gate_read_version(g); /* else the cluster is still being founded */
        return false;
    }
    if (gate_is_barred_by_drop(g, r)) return false;
    if (is_agreed_on(g, r)) return false; /* it came before the table was known here: it will be asked again */
    f->misfit = (uint8_t)aim(g, r);
    uint64_t id;
    struct catalog_partition any;
    if (f->misfit == OTHER_KIND && !MUTATION("misfit_waits_for_its_point")) {
        /* It ends without being sent. Its point is of the former partitions, and may be in none of these. */
        if (!catalog_each_of(g->catalog, r->rows, &(struct catalog_at){0}, &any)) return false;
        id = any.id;
    } else if (!catalog_route(g->catalog, r->rows, &r->at, &id, &f->gained)) {
        return false;
    }
    f->place = gate_place(g, id);
    flight_encode_op(f);
    return true;
}

static bool beyond_limit(const struct flight *f)
{
    const struct gate *g = f->gate;
    return (is_await(f) ? g->stats.awaiting : g->stats.under_way) > g->options.requests_max;
}

/* Transactions are refused by their coordinator, which knows those of the standby's own runner. The creation of a table asks its
 * partitions for their size, and a clone waits for their replicas. */
static bool awaits_seed(const struct gate *g, const struct request *r)
{
    return g->role == CLUSTER_SEEDING && r->kind != REQUEST_WRITE && r->kind != REQUEST_WAIT &&
           r->table != TABLE_CATALOG && !txn_is_op(r->opcode) && r->opcode != KV_DBSIZE;
}

/* A restore writes by ops of transactions, and salts keys. The creation of a table asks for the size of particular rows. */
static bool awaits_restore(const struct gate *g, const struct request *r)
{
    if (g->restore.closed == CLOSED_NOTHING || txn_is_op(r->opcode) ||
        op_has(r->opcode, OP_HANDS_OVER | OP_PASSES_SEALS))
        return false;
    return gate_table_is_closed(g, r->table) && !(r->opcode == KV_DBSIZE && r->of_rows != 0);
}

static void refuse_closed(struct gate *g, struct flight *f)
{
    struct error why;
    (void)restore_mark_refuse(&g->restore, &why);
    flight_give_up(f, why.text);
}

static void on_answer(struct env_task *task)
{
    struct gate *g = CONTAINER_OF(task, struct gate, answer);
    for (struct link *k; (k = list_pop_front(&g->answered)) != NULL;) {
        struct flight *f = CONTAINER_OF(k, struct flight, queue);
        if (g->refusal != NULL) flight_give_up(f, g->refusal);
        else if (awaits_seed(g, f->request)) flight_give_up(f, SEEDING_TEXT);
        else if (awaits_restore(g, f->request)) refuse_closed(g, f);
        else if (flight_end_if_gone(f)) continue;
        else if (f->place == NULL || beyond_limit(f))
            flight_finish(f, ST_OVERLOADED, (struct bytes){0},
                          "too many requests are under way on this node: try again later");
        else flight_dispatch(f);
    }
}

void gate_submit(struct gate *g, struct request *r)
{
    uint64_t now = env_now_ns(g->env);
    r->attempts = 0;
    r->result_whole = NULL;
    r->deadline_ns = now + (r->timeout_ns != 0 ? r->timeout_ns : g->options.timeout_ns) +
                     2 * r->body.n * SLOW_NS_PER_BYTE;
    struct op_need need = gate_unmet_need(g, r);
    if (need.version == 0 && is_agreed_on(g, r) && !awaits_restore(g, r)) {
        agreed_submit(g->agreed, r);
        return;
    }
    struct flight *f = flight_new(g);
    f->request = r;
    f->need = need;
    f->version_read = g->version.reads + 1;
    r->owner = f;
    bool await = is_await(f);
    list_push_back(await ? &g->awaits : &g->all, &f->all);
    gate_tick_within(g, now, MIN(MAX(r->deadline_ns - now, TICK_NS), SLOW_TICK_NS));
    map_set(&g->flights, f->id, f);
    *(await ? &g->stats.awaiting : &g->stats.under_way) += 1;
    if (r->kind == REQUEST_WRITE) g->stats.writes++;
    else g->stats.reads++;
    if (g->refusal != NULL || awaits_seed(g, r) || awaits_restore(g, r) || beyond_limit(f)) {
        list_push_back(&g->answered, &f->queue);
        env_defer(g->options.loop, &g->answer);
        return;
    }
    if (!flight_find_place(f)) {
        bool gone = gate_request_is_gone(g, r);
        f->state = gone ? FLIGHT_NEW : FLIGHT_WAIT;
        list_push_back(gone ? &g->answered : &g->early, &f->queue);
        if (gone) env_defer(g->options.loop, &g->answer);
        return;
    }
    f->near = r->kind == REQUEST_READ && r->consistency.level.kind != LEVEL_STRONG &&
              r->consistency.level.kind != LEVEL_AVAILABLE;
    /* What refuses at once would answer inside this call: such flights are dispatched from a task. */
    if (f->misfit != FITS || f->near || flight_wants_any_copy(f) || f->op.n > BULK_BYTES ||
        gate_saw_lost(g, &r->consistency.exposure) || gate_is_outdated(g, r)) {
        list_push_back(&g->answered, &f->queue);
        env_defer(g->options.loop, &g->answer);
        return;
    }
    struct replica *replica = f->place->leader != 0 && store_addr_node(f->place->leader) != g->node_id
                                  ? NULL
                                  : g->options.local(g->options.ctx, f->place->partition_id);
    if (replica == NULL || replica_leads(replica)) {
        if (replica != NULL) {
            f->target = replica_leader_store(replica);
            f->here = flight_request_here(f, now);
            r->attempts = 1;
            if (replica_submit(replica, &f->here) == ST_OK) {
                f->state = FLIGHT_HERE;
                f->sends++;
                return;
            }
        } else if (f->place->leader != 0 && !f->place->doubted) {
            flight_dispatch(f); /* over the mesh, in one frame: that ends no request */
            return;
        }
    }
    list_push_back(&g->answered, &f->queue);
    env_defer(g->options.loop, &g->answer);
}

uint64_t gate_writer(const struct gate *g, const struct request *r)
{
    if (r->sequence == 0 || r->owner == g->agreed) return 0;
    const struct flight *f = r->owner;
    return f->named != NULL ? written_by(f->named->session, r->sequence) : 0;
}

void gate_pass_on(struct gate *g, const struct request *r)
{
    uint64_t id, unused;
    ASSERT(r->kind == REQUEST_AWAIT && r->status == ST_OK);
    if (r->wait_count == 0 || !catalog_route(g->catalog, r->rows, &r->at, &id, &unused)) return;
    struct replica *replica = g->options.local(g->options.ctx, id);
    store_addr_t leader = gate_place(g, id)->leader;
    if (replica != NULL && replica_leads(replica)) await_pass_on(replica, r->wait_count);
    else if (leader != 0) gate_withdraw(g, r, leader, id, 0);
}

void gate_cancel(struct gate *g, struct request *r)
{
    if (r->owner == g->agreed) {
        agreed_cancel(g->agreed, r);
        return;
    }
    struct flight *f = r->owner;
    bool await = r->kind == REQUEST_AWAIT;
    ASSERT((await || r->kind == REQUEST_READ) && f->gate == g && f->request == r);
    if (await && f->state == FLIGHT_SENT && f->target != 0 && !g->stopped && !MUTATION("await_not_withdrawn"))
        gate_withdraw(g, r, f->target, f->asked, f->id << TAG_BITS | f->tag);
    detach(f);
    f->request = NULL;
    f->abandoned = f->state == FLIGHT_HERE;
    if (!f->abandoned) flight_release(f);
    else if (await) await_cancel(&f->here); /* like a read, it comes back and is freed */
}

void gate_use_shared_reads(struct gate *g, struct shared_reads *shared) { g->shared = shared; }

/* The store of this node that leads the partition, or whose follower the request asks for. 0: there is none that other shards may read. */
static store_addr_t shared_store(struct gate *g, uint64_t partition_id, const struct request *r)
{
    struct place *place = g->shared != NULL ? map_get(&g->places, partition_id) : NULL;
    if (place == NULL) return 0;
    if (store_addr_node(place->leader) == g->node_id) return place->leader;
    return r->near_node == g->node_id ? gate_choose_near(g, place, r) : 0;
}

static bool read_own_replica(struct replica *replica, struct request *r, const struct op *op, struct buf *out)
{
    if (!replica_read_now(replica, op, &r->consistency, out)) return false;
    r->seen_hi = *replica_serves_to(replica);
    r->seen_before = replica_begins_before(replica, &r->at);
    return true;
}

static bool read_other_shard(struct gate *g, store_addr_t store, uint64_t partition_id, struct request *r,
                             const struct op *op, struct buf *out)
{
    struct shared_read read = {.shard = g->options.shard,
                               .clock = g->options.clock,
                               .catalog_epoch = g->catalog->epoch,
                               .store = store_addr_store(store),
                               .partition_id = partition_id,
                               .at = &r->at,
                               .op = op,
                               .consistency = &r->consistency,
                               .out_seen_hi = &r->seen_hi,
                               .out_seen_before = &r->seen_before};
    return shared_read_now(g->shared, &read, out);
}

bool gate_read_now(struct gate *g, struct request *r, struct buf *out)
{
    if (g->catalog == NULL || g->catalog->epoch < r->epoch || g->refusal != NULL || is_agreed_on(g, r)) return false;
    if (gate_is_barred_by_drop(g, r) || awaits_seed(g, r) || awaits_restore(g, r)) return false;
    if ((r->near_node != 0 && r->near_node != g->node_id) || gate_unmet_need(g, r).version != 0) return false;
    if ((!g->in_touch && r->consistency.level.kind != LEVEL_STRONG) || aim(g, r) != FITS) return false;
    uint64_t id, unused;
    if (!catalog_route(g->catalog, r->rows, &r->at, &id, &unused)) return false;
    struct replica *replica = g->options.local(g->options.ctx, id);
    store_addr_t store = replica == NULL ? shared_store(g, id, r) : 0;
    if ((replica == NULL && store == 0) || gate_saw_lost(g, &r->consistency.exposure)) return false;
    r->consistency.term_below = gate_term_below(g, r, id);
    struct op op = {.semantics = OP_SEMANTICS,
                    .opcode = r->opcode,
                    .flags = r->op_flags,
                    .slot = r->at.slot,
                    .body = buf_view(&r->body)};
    size_t before = out->n;
    if (replica != NULL ? !read_own_replica(replica, r, &op, out) : !read_other_shard(g, store, id, r, &op, out))
        return false;
    struct bytes result = bytes_of(out->p + before, out->n - before);
    if (is_handed_over(result) || is_sealed(result)) {
        out->n = before;
        return false;
    }
    g->stats.reads_here++;
    return true;
}

/* ---- the node, for doors ---- */

void gate_info(struct gate *g, const char *section, struct buf *out) { g->options.info(g->options.ctx, section, out); }

bool gate_config_get(struct gate *g, size_t at, const char **out_name, char *out_value, size_t value_max)
{
    return g->options.config_get(g->options.ctx, at, out_name, out_value, value_max);
}

enum status gate_config_set(struct gate *g, const char *name, const char *value, struct error *err)
{
    return g->options.config_set(g->options.ctx, name, value, err);
}

void gate_set_timeout(struct gate *g, uint64_t timeout_ns)
{
    g->options.timeout_ns = timeout_ns;
    g->has_patience = false;
}

void gate_stats(const struct gate *g, struct gate_stats *out) { *out = g->stats; }

/* ---- making and ending ---- */

struct gate *gate_new(const struct gate_options *options)
{
    struct gate *g = mem_zalloc(sizeof *g);
    g->options = *options;
    g->env = env_loop_env(options->loop);
    g->map_version++;
    g->life = env_random_u64(g->env) | 1;
    g->id_next = env_random_u64(g->env) >> TAG_BITS; /* a late answer to a former life must find nothing */
    list_init(&g->all);
    list_init(&g->sent);
    list_init(&g->waiting);
    list_init(&g->awaits);
    list_init(&g->awaits_sent);
    list_init(&g->near_sent);
    list_init(&g->early);
    list_init(&g->answered);
    g->answer.run = on_answer;
    rng_init(&g->rng, env_random_u64(g->env));
    env_timer_init(options->loop, &g->tick, gate_on_tick);
    g->agreed = agreed_new(g);
    return g;
}

void gate_refuse(struct gate *g, const char *why)
{
    g->refusal = why;
    for (struct link *k; (k = list_first(&g->all)) != NULL;) flight_give_up(CONTAINER_OF(k, struct flight, all), why);
    for (struct link *k; (k = list_first(&g->awaits)) != NULL;)
        flight_give_up(CONTAINER_OF(k, struct flight, all), why);
}

void gate_stop(struct gate *g)
{
    if (g == NULL || g->stopped) return;
    g->stopped = true;
    g->refusal = "the node is stopping";
    env_timer_stop(&g->tick);
    agreed_stop(g->agreed);
    gate_refuse(g, g->refusal);
}

void gate_free(struct gate *g)
{
    if (g == NULL) return;
    gate_stop(g);
    agreed_free(g->agreed);
    for (struct flight *f; (f = g->pool) != NULL;) {
        g->pool = *(struct flight **)f;
        buf_deinit(&f->op);
        mem_free(f);
    }
    uint64_t id;
    void *p;
    for (size_t i = 0; map_each(&g->places, &i, &id, &p);) mem_free(p);
    map_deinit(&g->places);
    for (size_t i = 0; map_each(&g->attempts, &i, &id, &p);) mem_free(p);
    map_deinit(&g->attempts);
    map_deinit(&g->flights);
    catalog_unref(g->catalog);
    mem_free(g->map_nodes);
    mem_free(g->network_nodes);
    for (size_t i = 0; i < GATE_MAPS; i++) mem_free(g->maps[i].partitions);
    mem_free(g);
}
