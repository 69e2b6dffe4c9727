/* capacity.h - cairn.advise_capacity(): which key, partition or node limits a project, and whether another node would help.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: capacity_limits is pure. The SQL function blocks the session's fiber. */
#ifndef CAIRN_SQL_SESSION_ADVICE_CAPACITY_H
#define CAIRN_SQL_SESSION_ADVICE_CAPACITY_H

#include "sql/session/advice/load.h"

enum { CAPACITY_LIMITS_MAX = 8 };

struct capacity_limit {
    const char *limited_by;
    uint64_t node_id, partition; /* 0: none in particular */
    const char *object;          /* or NULL */
    bool more_nodes_help;
    const char *reason, *advice;
};

/* Gives at least one, the tightest first. Their texts lie in the arena. */
size_t capacity_limits(const struct load_picture *load, struct arena *arena,
                       struct capacity_limit out[CAPACITY_LIMITS_MAX]);

extern const struct function_column capacity_columns[];
bool capacity_rows(struct call *call, const struct value *arguments, struct set_state *state, struct value *row);

#endif
