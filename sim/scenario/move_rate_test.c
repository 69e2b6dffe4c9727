/* move_rate_test.c - `cairn moves rate` bounds what all nodes copy together, however many partitions move and wherever they are led.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/tier_test_util.h"
#include "cluster/control/move.h"
#include "sim/scenario/noise_test_util.h"
#include "sim/scenario/propose_test_util.h"

enum { PARTITIONS = 12, KEYS = 1200, CHUNK = 1 << 10, RATE = 32 << 10, WINDOW_S = 10, SECONDS = 80, SHARDS = 2 };

/* Rows, and no log from which a new replica could get them instead. */
static void fill(struct desk *d, uint64_t seed)
{
    desk_init_with(d, seed, (struct sim_cluster_options){.shards = SHARDS, .partitions = PARTITIONS});
    d->g.c->base.limits.snapshot_chunk_bytes = CHUNK; /* of those that join */
    for (unsigned i = 0; i < NODES; i++)
        for (unsigned k = 0; k < SHARDS; k++)
            d->g.c->servers[i].node->shards[k].hosts[0]->limits.snapshot_chunk_bytes = CHUNK;
    desk_fill_with_noise(d, KEYS);
    desk_run(d, 70); /* flushed */
}

/* What the nodes have sent, and how many of them send now. */
static uint64_t copied(const struct sim_cluster *c, unsigned *out_senders)
{
    uint64_t bytes = 0;
    *out_senders = 0;
    for (const struct sim_server *s = c->servers; s < c->servers + c->count; s++) {
        bool sends = false;
        for (unsigned k = 0; s->ready && k < SHARDS; k++) {
            struct host_stats x;
            host_stats(s->node->shards[k].hosts[0], &x);
            bytes += x.copied_bytes;
            sends = sends || x.copying != 0;
        }
        *out_senders += sends;
    }
    return bytes;
}

/* Three nodes join three. Partitions that begin to copy take more than their part until all have heard of them, and a chunk goes
 * as a whole: so a tenth more is allowed in any ten seconds. */
static bool keeps_the_rate(uint64_t seed)
{
    struct desk d;
    struct buf op = {0};
    char text[32];
    uint64_t sent[SECONDS + 1], most = 0;
    unsigned senders, senders_most = 0;
    fill(&d, seed);
    snprintf(text, sizeof text, "%d", RATE);
    catalog_op_setting(&op, MOVE_RATE, text);
    assert_int_equal(propose(d.g.c, &d.g.c->servers[0], CATALOG_SETTING, &op), 'i');
    sent[0] = copied(d.g.c, &senders);
    for (unsigned i = 0; i < NODES; i++) cluster_add(d.g.c, NULL);
    for (unsigned t = 1; t <= SECONDS; t++) {
        desk_run(&d, 1);
        sent[t] = copied(d.g.c, &senders);
        senders_most = MAX(senders_most, senders);
        if (t >= WINDOW_S) most = MAX(most, sent[t] - sent[t - WINDOW_S]);
    }
    double times = (double)most / (RATE * WINDOW_S);
    bool done = sim_cluster_whole(d.g.c, NULL, 0);
    print_message("%llu KiB from up to %u nodes at once, at %.2f times the rate at most\n",
                  (unsigned long long)(sent[SECONDS] - sent[0]) >> 10, senders_most, times);
    rig_deinit(&d.g);
    return done && senders_most >= NODES && times >= 0.9 && times <= 1.1;
}

static void test_one_rate_for_the_cluster(void **state)
{
    for (uint64_t seed = 1; seed <= by_tier(1, 3); seed++) assert_true(keeps_the_rate(seed));
#ifdef CAIRN_MUTATIONS
    assert_true(caught("rate_for_each_partition", keeps_the_rate, 1));
#endif
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(test_one_rate_for_the_cluster)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
