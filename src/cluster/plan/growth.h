/* growth.h - splits the tables that saturate a thread, and knows what keeps one from growing.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    a table that has saturated a thread for a while is cut into about threads / replicas busy groups of equal work, so that
 *             each replica can have a thread of its own. The table is then *spread*: its busy groups are marked in the reports,
 *             plan_spread.c places them, and they are not merged. That lasts until one thread could easily do all its work.
 * Weights:    a group's part of its table is its part of the counted work. Measured time would not do: the same requests take longer on a
 *             saturated thread, so each move would change the weights that it was planned by.
 * Memory:     only the metadata leader has this state. A new one takes a table for spread if its leaders' threads together are busier
 *             than one could be.
 * Bounds:     an entry for each partition that reports its work, which few do on each thread, and for each saturated or spread table.
 *             All zero is empty.
 * Threading:  one owner; pure. */
#ifndef CAIRN_CLUSTER_GROWTH_H
#define CAIRN_CLUSTER_GROWTH_H

#include "cluster/control/leads.h"

#define GROWTH_SATURATED_SECONDS 10u /* a shorter burst splits nothing */
#define GROWTH_SPLITS_MAX        4u

/* What keeps a saturated table from growing. */
enum growth_limit {
    GROWTH_FREE,        /* nothing, or it saturates no thread */
    GROWTH_KNOT,        /* no cut divides the load of the saturated partition */
    GROWTH_FEW_THREADS, /* more groups would have no threads of their own */
    GROWTH_ALL_BUSY,    /* the other threads have no time to spare either */
    GROWTH_ONE_NODE,    /* its clients use one node, and keep that busy */
};

struct growth_table {
    uint32_t rows;
    bool is_spread;
    unsigned groups;            /* busy ones */
    unsigned threads, replicas; /* as of the last time that it was saturated */
    enum growth_limit limit;
    /* Unless GROWTH_FREE, the saturated partition with the most work: */
    uint64_t partition_id, leader_node;
    enum plan_knot knot;
    struct point hot;

    unsigned goal;          /* so many groups it is cut into; 0: it has not been cut */
    unsigned cuts_left;     /* before its groups move, even if the goal has not been reached */
    double thread_work;     /* what one thread managed when it was saturated */
    size_t partition_count; /* a second ago */
    /* In seconds: */
    unsigned saturated, calm; /* for how long it has been that */
    unsigned lopsided;        /* for how long its goal has left it saturated beside threads with time */
    unsigned cutting;         /* how long it may still be cut toward its goal; no group moves meanwhile */
    unsigned splitting;       /* for how long a split has been under way */
    unsigned measuring;       /* until the work of its partitions is known again, after a boundary has changed */
};

struct growth {
    struct map parts;  /* by partition id */
    struct map tables; /* the rows' id → struct growth_table */
    uint64_t due_ns;
    uint64_t seconds; /* ticks so far */
};

struct growth_options {
    uint64_t busy_us; /* a table that takes less of a saturated thread, a second, is not the cause; 0: none is split */
    uint64_t merge_after_ns; /* the setting */
};

struct growth_news {
    struct plan_step splits[GROWTH_SPLITS_MAX];
    size_t split_count;
    bool reports_changed;
};

void growth_deinit(struct growth *g);
/* Takes a report as its leader has sent it, and sets is_spread and weight_us in it. */
void growth_hear(struct growth *g, struct plan_report *report);
/* Once due_ns has come, which is once a second. `reports` are those of `in`, and get the new marks and weights. */
void growth_tick(struct growth *g, const struct plan_input *in, const struct growth_options *options,
                 struct leads *reports, uint64_t now_ns, struct growth_news *out);

#endif
