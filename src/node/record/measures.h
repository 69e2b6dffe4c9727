/* measures.h - the rows of the record about a node's resources, and about its busiest partitions and keys.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: shard 0. Nothing blocks. */
#ifndef CAIRN_NODE_RECORD_MEASURES_H
#define CAIRN_NODE_RECORD_MEASURES_H

#include "data/record/table.h"
#include "node/admin/node_report.h"

struct node_counts {
    struct record_figures since_start;
};

/* Adds the row, with what has been counted since the last call. `out` may be NULL. */
void measure_node(const struct shard *s, struct node_counts *counts, uint64_t free_bytes, struct record_row row,
                  struct record_table *out);
/* The report's rates stand for the last `span_ms`. */
void measure_loads(const struct shard *s, const struct node_report *report, uint64_t span_ms, struct record_table *out);

#endif
