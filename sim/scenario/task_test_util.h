/* task_test_util.h - repeats functions that use the data API on nodes that may die, and checks the cluster in the end.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_TASK_TEST_UTIL_H
#define CAIRN_SIM_TASK_TEST_UTIL_H

#include <inttypes.h>

#include "replica/serve/disk_view.h"
#include "sim/scenario/data_test_util.h"

#define F(name) (1u << FAULT_##name)
static const uint32_t faults = F(KILL) | F(POWER) | F(POWER_ALL) | F(CUT_BOTH) | F(CUT_ONE_WAY) | F(ISOLATE) |
                               F(RESET) | F(SLOW_LINK) | F(PAUSE) | F(STALL_LOOP) | F(CLOCK_JUMP) | F(DISK_SLOW) |
                               F(DISK_STALL) | F(STOP) | F(ADD_NODE) | F(DRAIN) | F(FRAME_DROP) | F(FRAME_REPEAT) |
                               F(FRAME_DELAY) | F(SPLIT) | F(MERGE);

static struct scenario {
    struct rig rig;
    struct rng rng;
    int round;
    uint64_t held; /* background ops that stores have held back */
    char finding[200];
} now;

#define FIND(...) (now.finding[0] == 0 ? (void)snprintf(now.finding, sizeof now.finding, __VA_ARGS__) : (void)0)

struct task {
    enum status (*run)(struct data_session *s, uint32_t table, struct error *err);
    struct sim_server *server; /* NULL: it is not under way */
    uint64_t server_started_ns;
    struct data *data;
    enum status status;
    bool ended;
};

/* ---- tasks on nodes that may die ---- */

static inline void task_main(void *ctx)
{
    struct task *t = ctx;
    struct data_session *s = data_session_open(t->data, PRINCIPAL_NODE);
    struct error err;
    uint32_t table;
    t->status = data_internal_table(s, "test", &table, &err);
    if (t->status == ST_OK) t->status = t->run(s, table, &err);
    data_session_close(s);
    t->ended = true;
}

static inline void task_spawn(void *ctx)
{
    struct task *t = ctx;
    if (data_stopping(t->data)) t->ended = true;
    else data_spawn(t->data, task_main, t);
}

static inline bool task_is_running(const struct task *t)
{
    return t->server != NULL && !t->ended && t->server->node != NULL && t->server->started_ns == t->server_started_ns;
}

static inline bool task_succeeded(const struct task *t) { return t->ended && t->status == ST_OK; }

static inline void task_start_unless_running(struct task *t)
{
    struct sim_server *server = &now.rig.c->servers[rng_below(&now.rng, now.rig.c->count)];
    if (task_is_running(t) || server->node == NULL || !server->ready || server->stopped) return;
    *t = (struct task){t->run, server, server->started_ns, server->node->shards[0].data, ST_STOPPED};
    world_call(world_loop(server->machine, 0), task_spawn, t);
}

/* Repeats a task until it has succeeded, and another one beside it. */
static inline void insist(struct task task, struct task beside)
{
    static struct task t, other;
    uint64_t until_ns = world_now_ns(now.rig.w) + 600 * NS_PER_S;
    t = task;
    other = beside;
    while ((!task_succeeded(&t) || task_is_running(&other)) && now.finding[0] == 0) {
        if (!task_succeeded(&t)) task_start_unless_running(&t);
        if (!task_succeeded(&t) && other.run != NULL) task_start_unless_running(&other);
        world_run(now.rig.w, 300 * NS_PER_MS);
        if (world_now_ns(now.rig.w) > until_ns) FIND("round %d does not end: %s", now.round, status_name(t.status));
    }
}

static inline void insist_on(enum status (*run)(struct data_session *, uint32_t, struct error *))
{
    insist((struct task){run}, (struct task){0});
}

/* ---- the end ---- */

static inline bool count_row(void *count, struct bytes row, struct bytes value)
{
    ++*(int64_t *)count;
    return true;
}

static inline void check_counts(struct sim_server *server)
{
    struct host *h = server->node->shards[0].hosts[0];
    struct replica *r;
    now.held += h->background.held_count;
    world_enter(server->machine);
    for (size_t i = 0; host_each_replica(h, &i, &r);) {
        if (!place_ordered(r->by) || r->applied == 0 || r->shape.into != 0 || r->running_off || rows_dirty(h->rows))
            continue;
        struct disk_view disk = {.engine = h->engine};
        struct buf lo = {0}, hi = {0};
        int64_t heads = 0;
        row_range_of_space(&lo, &hi, r->table, &r->lo, &r->hi, SPACE_HEAD);
        ASSERT(disk_view_scan(&disk, buf_view(&lo), buf_view(&hi), false, count_row, &heads) == ST_OK);
        if (heads != r->counters.keys)
            FIND("partition %" PRIu64 " has %" PRId64 " keys and counts %" PRId64, r->partition_id, heads,
                 r->counters.keys);
        buf_deinit(&lo);
        buf_deinit(&hi);
    }
    world_leave(now.rig.w);
}

static inline void check_cluster(void)
{
    struct sim_cluster *c = now.rig.c;
    char why[200];
    sim_cluster_heal(c);
    if (now.rig.clients != NULL) sim_clients_finish(now.rig.clients);
    for (unsigned i = 0; i < 300 && !sim_cluster_whole(c, why, sizeof why); i++) world_run(now.rig.w, NS_PER_S);
    world_run(now.rig.w, 3 * NS_PER_S);
    if (!sim_cluster_agrees(c, stdout)) FIND("replicas differ");
    if (sim_cluster_finding(c) != NULL) FIND("%s", sim_cluster_finding(c));
    for (unsigned i = 0; i < c->count; i++)
        if (c->servers[i].node != NULL && c->servers[i].ready) check_counts(&c->servers[i]);
}

#endif
