/* work.h - the row that says how much of a view's work each node has done, and how fast the view goes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   an epoch that had input writes it beside the checkpoint. No result depends on it.
 * Threading: the session's fiber. */
#ifndef CAIRN_SQL_CONTINUOUS_STATE_WORK_H
#define CAIRN_SQL_CONTINUOUS_STATE_WORK_H

#include "sql/continuous/state/state.h"

enum { WORK_NODES_MAX = 64 };

struct work_counts {
    uint64_t input_rows;    /* read from sources */
    uint64_t received_rows; /* from other tasks */
    uint64_t output_rows;   /* written to the view */
};

struct node_work {
    uint64_t node_id;
    uint64_t epochs, last_checkpoint, last_tasks;
    struct work_counts counts;
};

struct view_work {
    bool had_backlog;
    uint64_t pace_rows; /* that an epoch takes from a topic; 0: not known yet */
    struct node_work nodes[WORK_NODES_MAX];
    size_t node_count;
};

bool view_work_read(const struct state *state, struct view_work *out);
bool view_work_write(const struct state *state, const struct view_work *work);
/* Counts one task. If the list is full, a new node replaces the one that has not worked for the longest time. */
void view_work_count(struct view_work *work, uint64_t node_id, uint64_t checkpoint, struct work_counts counts);
bool view_work_has_node(const struct view_work *work, uint64_t node_id);

#endif
