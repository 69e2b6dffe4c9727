/* commit_timeouts.c - a coordinator gives up on a COMMIT that is under way, and so does not know its outcome.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The router resends an op until its timeout, so an unknown outcome needs a partition to be out of reach for seconds, from just
 * the moment at which a COMMIT was sent. Random faults seldom bring that about, and hardly ever for the rarer ways to commit. Here
 * the timeout comes at once. The COMMIT mostly takes effect all the same, which is what shows a caller that tries again. */
#include "model/txn/txn_op.h"
#include "router/gate/flight_internal.h"
#include "sim/cluster_internal.h"

#define PAUSE_NS_MAX (8 * NS_PER_S) /* between timeouts; each holds up its client for five seconds */

static struct flight *find_commit(const struct sim_server *s, unsigned shard)
{
    if (s->node == NULL || !s->ready || shard >= s->node->shard_count || s->node->shards[shard].gate == NULL)
        return NULL;
    struct gate *gate = s->node->shards[shard].gate;
    for (struct link *k = list_first(&gate->all); k != NULL; k = list_next(&gate->all, k)) {
        struct flight *f = CONTAINER_OF(k, struct flight, all);
        if (f->request->opcode == TXN_OP_COMMIT && (f->state == FLIGHT_SENT || f->state == FLIGHT_HERE)) return f;
    }
    return NULL;
}

static void time_out_on(struct sim_server *s, unsigned shard)
{
    struct flight *f = find_commit(s, shard);
    if (f == NULL) return;
    s->cluster->counters.commits_timed_out++;
    flight_give_up(f, "the simulator has timed it out");
}

static void time_out_on_first_shard(void *server) { time_out_on(server, 0); }
static void time_out_on_second_shard(void *server) { time_out_on(server, 1); }

static void plan_timeout(void *server)
{
    struct sim_server *s = server;
    if (!world_running(s->machine)) return;
    if (find_commit(s, 0) != NULL) world_call(world_loop(s->machine, 0), time_out_on_first_shard, s);
    else if (find_commit(s, 1) != NULL) world_call(world_loop(s->machine, 1), time_out_on_second_shard, s);
}

bool server_time_out_commit(struct sim_server *s)
{
    if (find_commit(s, 0) == NULL && find_commit(s, 1) == NULL) return false;
    world_at(s->cluster->world, world_now_ns(s->cluster->world), plan_timeout, s);
    return true;
}

void server_time_out_commit_if_due(struct sim_server *s)
{
    struct sim_cluster *c = s->cluster;
    uint64_t now_ns = world_now_ns(c->world);
    if (!(c->options.faults >> FAULT_FRAME_DROP & 1) || now_ns < c->next_commit_timeout_ns) return;
    if (server_time_out_commit(s)) c->next_commit_timeout_ns = now_ns + rng_below(&c->frame_rng, PAUSE_NS_MAX);
}
