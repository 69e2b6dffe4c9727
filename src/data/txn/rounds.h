/* rounds.h - asks every node of the cluster for its time, and raises it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    one message to each node stands for all its partitions (replica/txn/node_time.h). The sessions that ask within one
 *             loop iteration share the messages.
 * Threading:  the shard's loop; calls that take a session block its fiber. */
#ifndef CAIRN_DATA_TXN_ROUNDS_H
#define CAIRN_DATA_TXN_ROUNDS_H

#include "data/data.h"

struct rounds *rounds_new(struct data *d);
void rounds_free(struct rounds *rounds);

struct round {
    hlc_t time; /* not below any timestamp that a node which was heard had logged when the round began */
    /* The nodes that were heard include a member of every majority, so `time` is above every acknowledged commit. */
    bool covers_all;
    struct buf
        missed; /* uint64_t: the nodes that did not answer, or are still reading their logs; the caller deinits it */
};

/* An impatient round does not wait long for a node that it can do without. Nor does any round, for one that has none of
 * `tables`. Those are the uint32_t ids of all that the caller reads, or NULL if it can't say. */
enum status round_ask(struct data_session *s, bool impatient, const struct buf *tables, struct round *out,
                      struct error *err);
/* Makes the leaders of all nodes stamp above a time. Appends the ids of the nodes that did not confirm it, as uint64_t. */
enum status round_raise(struct data_session *s, hlc_t time, const struct buf *tables, struct buf *out_missed,
                        struct error *err);
/* Tells all nodes that guarded keys of a table have changed, and waits briefly for their answers. */
void round_announce_guarded(struct data_session *s, uint32_t table, hlc_t changed_at);
/* This node's time, which is at least its wall clock. Its leaders then stamp above it. */
hlc_t rounds_own_time(struct data *d, hlc_t at_least);
bool nodes_have(const struct buf *node_ids, uint64_t node_id);

/* Sends them all to every store that has a replica of one of their tables. */
struct pin;
void rounds_send_pins(struct data *d, const struct pin *pins, size_t count);

#endif
