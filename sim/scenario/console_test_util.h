/* console_test_util.h - three simulated nodes with a console each, for tests that read like a session.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SIM_CONSOLE_TEST_UTIL_H
#define CAIRN_SIM_CONSOLE_TEST_UTIL_H

#include "sim/scenario/rig_test_util.h"
#include "sim/workload/console.h"

enum { NODES = 3 };

struct desk {
    struct rig g; /* without its clients */
    struct console at[NODES];
};

static inline void desk_run(struct desk *d, unsigned seconds) { world_run(d->g.w, seconds * NS_PER_S); }

static inline void desk_init_with(struct desk *d, uint64_t seed, struct sim_cluster_options options)
{
    static const char *const hosts[NODES] = {"c1", "c2", "c3"};
    d->g = (struct rig){.w = world_new(seed)};
    options.nodes = MAX(options.nodes, NODES);
    options.shards = MAX(options.shards, 1);
    d->g.c = sim_cluster_new(d->g.w, &options);
    for (unsigned i = 0; i < NODES; i++) console_init(&d->at[i], d->g.w, hosts[i], d->g.c->servers[i].address);
    desk_run(d, 10);
    assert_true(sim_cluster_ready(d->g.c));
}

static inline void desk_init(struct desk *d, uint64_t seed, unsigned partitions)
{
    desk_init_with(d, seed, (struct sim_cluster_options){.partitions = partitions});
}

static inline const struct catalog_table *desk_table(struct desk *d, const char *name)
{
    const struct catalog_table *t = catalog_table_named(cluster_catalog(d->g.c), PROJECT_DEFAULT, bytes_str(name));
    assert_non_null(t);
    return t;
}

static inline size_t desk_partitions(struct desk *d, const char *table)
{
    return catalog_count_of(cluster_catalog(d->g.c), desk_table(d, table)->rows);
}

/* Sends one command, or two; the last reply has to begin so. */
static inline void desk_expect(struct desk *d, unsigned node, const char *commands, const char *begins)
{
    const char *reply = console_ask(&d->at[node], commands, strchr(commands, '\n') != NULL ? 2 : 1);
    if (strncmp(reply, begins, strlen(begins)) != 0) fail_msg("%s: '%s', not '%s'", commands, reply, begins);
}

#endif
