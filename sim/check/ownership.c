/* ownership.c - what has to hold of every catalog that a node routes by: each key has one partition, whose replicas are on distinct nodes.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>

#include "sim/cluster_internal.h"
#include "sim/workload/client.h"

static bool shares_a_node(const struct catalog_partition *p)
{
    for (size_t i = 0; i < p->count; i++)
        for (size_t k = 0; k < i; k++)
            if (p->replicas[i].roles != 0 && p->replicas[k].roles != 0 &&
                store_addr_node(p->replicas[i].store) == store_addr_node(p->replicas[k].store))
                return true;
    return false;
}

/* NULL: nothing is. */
static const char *what_is_wrong(const struct catalog *x)
{
    bool whole = true;
    struct catalog_partition p;
    struct point begins, ends = {0}, last = {0};
    uint32_t table = UINT32_MAX;
    for (struct catalog_at at = {0}; catalog_each(x, &at, &p); last = p.hi, table = p.table) {
        const struct catalog_table *t = catalog_table_of_rows(x, p.table);
        bool first = p.table != table;
        whole = whole && (!first || point_equal(&last, &ends));
        if (first) place_all(t != NULL ? t->is.by : (struct partitioner){0}, &begins, &ends);
        whole = whole && point_equal(&p.lo, first ? &begins : &last);
        if (shares_a_node(&p)) return "a partition has two replicas on one node";
    }
    return whole && point_equal(&last, &ends) ? NULL : "a key has no partition, or two";
}

/* hash, range, directory or single. */
static unsigned strategy_of(struct partitioner by)
{
    return is_directory(by) ? DIRECTORY_UNTIL : place_ordered(by) ? ORDERED : by.kind == SINGLE ? SINGLE : HASH_TAG;
}

/* A table's rows get a higher number with each repartition. */
static void count_strategies(struct sim_cluster *c, const struct catalog *x)
{
    const struct catalog_table *t = catalog_table_named(x, PROJECT_DEFAULT, BYTES_LIT(SIM_RESHAPED));
    if (t == NULL || t->rows <= c->reshaped_rows) return;
    c->counters.strategies_changed += strategy_of(t->is.by) != strategy_of(c->reshaped_by);
    c->reshaped_rows = t->rows;
    c->reshaped_by = t->is.by;
}

void server_check_catalog(void *server, const struct catalog *x)
{
    const struct sim_server *s = server;
    struct sim_cluster *c = s->cluster;
    /* Without faults all nodes come by an epoch in the same way, and there may be hundreds of them: one look is enough. */
    if (c->finding[0] != 0 || (c->options.faults == 0 && x->epoch <= c->checked_epoch)) return;
    c->checked_epoch = x->epoch;
    count_strategies(c, x);
    const char *wrong = what_is_wrong(x);
    if (wrong != NULL)
        snprintf(c->finding, sizeof c->finding, "by the catalog of %s at epoch %" PRIu64 " %s", s->host, x->epoch,
                 wrong);
}
