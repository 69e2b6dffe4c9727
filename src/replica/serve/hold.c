/* hold.c - how long holders of locks are waited for.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A holder keeps its lock until an op takes it away (model/kv_lock.c). If it does not renew in time that is an UNLOCK which the
 * partition's leader proposes. The leader alone counts, on its monotonic clock, from when it applied the LOCK or heard the last
 * renewal. So a renewal costs a read, and no wall clock has a say.
 *
 * A new leader knows of no holder. It looks for all of them, and counts from when it has found them: a change of leaders makes a lease
 * longer, never shorter. Whoever it has not heard of is not lost: it goes on looking, round after round, as keys also come with
 * merges, repartitioning and entries that a worker applied.
 *
 *   counted -> ending -> gone      on_due; ended. If the proposal comes to nothing it is counted again, for a moment */
#include "base/mem.h"
#include "base/mutation.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "replica/host/host_internal.h"
#include "table/place.h"

#define AGAIN_NS  (100 * NS_PER_MS)
#define LOCKS_MAX 256 /* of one look */

struct hold {
    struct env_timer timer;
    struct replica *replica; /* NULL: it leads no more, and the proposal is still under way */
    uint64_t token;
    struct replica_request request;
    struct buf op; /* the UNLOCK */
    bool ending;
};

static void free_hold(struct hold *o)
{
    if (o->replica != NULL) {
        map_remove(&queues(o->replica)->holds, o->token);
        o->replica->host->holds--;
    }
    env_timer_stop(&o->timer);
    buf_deinit(&o->op);
    mem_free(o);
}

static void ended(struct replica_request *q, enum status st, bool maybe, struct bytes result)
{
    struct hold *o = CONTAINER_OF(q, struct hold, request);
    (void)maybe;
    (void)result;
    o->ending = false;
    if (st == ST_OK || st == ST_MOVED || o->replica == NULL) free_hold(o);
    else env_timer_start(&o->timer, AGAIN_NS);
}

static void on_due(struct env_timer *timer)
{
    struct hold *o = CONTAINER_OF(timer, struct hold, timer);
    if (o->replica->counters.handover.state > HANDOVER_GIVEN) { /* it is not certain yet who has the keys */
        env_timer_start(timer, AGAIN_NS);
        return;
    }
    o->request = (struct replica_request){
        .kind = REPLICA_WRITE, .at = o->replica->lo, .op = buf_view(&o->op), .own = true, .done = ended};
    o->ending = replica_submit(o->replica, &o->request) == ST_OK;
    if (!o->ending) env_timer_start(timer, AGAIN_NS);
}

static void begin(struct replica *r, struct bytes key, uint64_t token, uint64_t ttl_ms)
{
    struct buf body = {0};
    struct hold *o = mem_zalloc(sizeof *o);
    o->replica = r;
    o->token = token;
    kv_build_key_u64(&body, key, token);
    op_encode(&(struct op){.semantics = OP_SEMANTICS, .opcode = KV_UNLOCK, .body = buf_view(&body)}, &o->op);
    buf_deinit(&body);
    map_set(&queues(r)->holds, token, o);
    r->host->holds++;
    env_timer_init(r->host->loop, &o->timer, on_due);
    env_timer_start(&o->timer, ttl_ms * NS_PER_MS);
}

static bool held(void *ctx, struct bytes key, uint64_t token, uint64_t ttl_ms, enum op_held what)
{
    struct replica *r = ctx;
    struct hold *o = map_get(&queues(r)->holds, token);
    if (!replica_leads(r) || (o != NULL && o->ending)) return false;
    if (what == HELD_NO_MORE) {
        if (o != NULL) free_hold(o);
        return true;
    }
    if (o != NULL && what != HELD_FOUND) env_timer_start(&o->timer, ttl_ms * NS_PER_MS);
    if (o == NULL && what == HELD_FOUND && MUTATION("lock_ended_by_new_leader")) ttl_ms = 0;
    /* Without room for it, it is found later; until then nobody ends it. */
    if (o == NULL && r->host->holds < r->host->limits.holds_max) begin(r, key, token, ttl_ms);
    return true;
}

void hold_watch(struct replica *r, struct op_view *view)
{
    view->held = held;
    view->held_ctx = r;
}

bool hold_looks(const struct replica *r)
{
    struct raft_view view;
    raft_view(r->raft, &view);
    return r->counters.expires > 0 && (r->sweep.at == NULL || r->sweep.at->holds_term != view.term);
}

void hold_look(struct replica *r)
{
    struct queues *qs = queues(r);
    struct buf body = {0}, result = {0};
    struct op op = {.semantics = OP_SEMANTICS, .opcode = KV_LOCK_FIND, .flags = OP_READ};
    struct result next;
    if (r->counters.handover.state > HANDOVER_GIVEN || MUTATION("locks_forgotten_by_new_leader")) return;
    buf_put_lp(&body, buf_view(&qs->holds_at));
    buf_put_u32(&body, LOCKS_MAX);
    op.body = buf_view(&body);
    buf_clear(&r->host->stage.missing);
    bool ok = replica_read_leased(r, &op, &result);
    if (!ok && r->host->stage.missing.n != 0)
        host_fetch(r, buf_view(&r->host->stage.missing), buf_view(&r->host->stage.missing_hi)); /* next time */
    struct reader in = reader_of(buf_view(&result));
    if (ok && result_next(&in, &next) && next.tag == 'b') {
        struct raft_view view;
        buf_clear(&qs->holds_at);
        buf_put_bytes(&qs->holds_at, next.bytes);
        raft_view(r->raft, &view);
        if (next.bytes.n == 0) r->sweep.at->holds_term = view.term;
    }
    buf_deinit(&body);
    buf_deinit(&result);
}

void hold_forget_all(struct replica *r, bool leads_on)
{
    struct queues *qs = r->queues;
    struct map kept = {0};
    uint64_t token;
    void *value;
    if (r->sweep.at != NULL) r->sweep.at->holds_term = 0;
    if (qs == NULL) return;
    for (size_t i = 0; map_each(&qs->holds, &i, &token, &value);) {
        struct hold *o = value;
        if (o->ending && leads_on) { /* nobody may renew it any more */
            map_set(&kept, token, o);
            continue;
        }
        env_timer_stop(&o->timer);
        r->host->holds--;
        o->replica = NULL;
        if (!o->ending) free_hold(o); /* else when the proposal comes back */
    }
    map_deinit(&qs->holds);
    qs->holds = kept;
    buf_clear(&qs->holds_at);
}
