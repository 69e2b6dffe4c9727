/* topic_spread.h - gives each node an equal part of the topics' partitions to lead.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the partitions of all topics, in the order of their keys, are cut into one *run* for each node. Each run gets a Raft group,
 *            which that node leads (model/catalog/catalog_runs.h). A few partitions stay in one group, where their commits share ops.
 * Threading: a fiber. */
#ifndef CAIRN_TOPIC_TOPIC_SPREAD_H
#define CAIRN_TOPIC_TOPIC_SPREAD_H

#include "topic/topic_log.h"

/* The runs that the topics have or are about to get. Zero-initialised, it knows no topic. */
struct topic_spread {
    struct buf topics;  /* the ids and sizes that it was made for */
    struct buf borders; /* struct point */
    uint64_t made_ns;
};
void topic_spread_deinit(struct topic_spread *spread);

/* Makes it anew if it is old, or does not know the topic. After an error it stays as it was. Several fibers may share it. */
void topic_spread_refresh(struct topic_spread *spread, struct data_session *s, const struct topic *topic);
/* The node that leads a partition's run, or soon will; 0: its Raft group may be led by any. Does not block. */
uint64_t topic_spread_leader(const struct topic_spread *spread, const struct topic_log *log);

/* A pass of the sweeper, which moves the table's boundaries toward the runs. */
struct sweep;
void topic_spread_sweep(struct sweep *sweep, void *ctx);

#endif
