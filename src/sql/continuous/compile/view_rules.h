/* view_rules.h - what the options retention, emit, store_rows and topic_format ask of a view's result.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: false, with the error in flow->state.err. */
#ifndef CAIRN_SQL_CONTINUOUS_COMPILE_VIEW_RULES_H
#define CAIRN_SQL_CONTINUOUS_COMPILE_VIEW_RULES_H

#include "sql/continuous/operators/dataflow_internal.h"

/* What the compiler has made of a query. */
struct flow_result {
    const struct plan *plan;
    struct flow_operator *root;
    struct column_list columns;
    bool has_final_groups, has_idle_groups;
};

/* Adds the operators that write the result, or refuses an option that would not be right for it. */
bool flow_add_output(const struct flow_result *result);

/* Refuses `what`, but only once an epoch is to run. pg_dump creates a view WITH NO DATA before the keys and indexes of its tables. */
void flow_await_index(struct dataflow *flow, const char *what, const char *hint);

/* For DDL: tells the client of options that the view probably wants, and of rows that its sinks may get twice. */
bool flow_advise(const struct dataflow *flow, bool will_fill);

#endif
