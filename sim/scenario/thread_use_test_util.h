/* thread_use_test_util.h - how busy simulated threads are. Simulated work takes almost no time, so a test says how many threads its
 * load would need, and that is divided among them by the requests that their leaders get.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_THREAD_USE_TEST_UTIL_H
#define CAIRN_SIM_THREAD_USE_TEST_UTIL_H

#include "sim/scenario/rig_test_util.h"

static struct {
    struct sim_cluster *cluster;
    unsigned leaders_permille; /* of one thread, for all leaders together */
    unsigned base_permille;    /* of each thread, for its own clients */
} thread_use;

static inline uint64_t load_led_by(const struct shard *s)
{
    uint64_t load = 0;
    struct replica *r;
    for (size_t k = 0; k < s->host_count; k++)
        for (size_t i = 0; s->hosts[k] != NULL && host_each_replica(s->hosts[k], &i, &r);)
            if (replica_leads(r) && r->partition_id != PARTITION_META) load += r->told.load;
    return load;
}

static inline unsigned thread_use_permille(const struct env_loop *loop)
{
    uint64_t own = 0, all = 0;
    for (unsigned i = 0; i < thread_use.cluster->count; i++) {
        const struct node *n = thread_use.cluster->servers[i].node;
        for (uint16_t k = 0; n != NULL && k < n->shard_count; k++) {
            uint64_t load = n->shards[k].opened ? load_led_by(&n->shards[k]) : 0;
            all += load;
            own += n->shards[k].loop == loop ? load : 0;
        }
    }
    return (unsigned)MIN(thread_use.base_permille + thread_use.leaders_permille * own / MAX(all, 1), 1000);
}

/* Before its nodes start. All threads are idle until the test says otherwise. */
static inline void thread_use_begin(struct sim_cluster *c)
{
    thread_use.cluster = c;
    thread_use.leaders_permille = thread_use.base_permille = 0;
    c->base.loop_busy_permille = thread_use_permille;
}

#endif
