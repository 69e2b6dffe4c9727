/* set_aside.h - the records and rows that a view with on_error = 'skip' has left out, each with its reason.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   they are a part of the view's state, so each is listed exactly if its epoch has committed. A row that goes again, as
 *            when a table's row is corrected, causes the same error with the opposite weight, and so leaves the list.
 * Threading: the task's fiber.
 * Errors:    false, with the error in the state's err. */
#ifndef CAIRN_SQL_CONTINUOUS_OPERATORS_SET_ASIDE_H
#define CAIRN_SQL_CONTINUOUS_OPERATORS_SET_ASIDE_H

#include "sql/continuous/state/state.h"

struct dataflow;
struct delta;
struct flow_operator;

/* The reason is the error in flow->state.err. The first is for a source that can't read a record; `source` is its operator. */
bool set_aside_record(void *source, struct position position, struct bytes record);
/* `from` gave the row, and `row` has it alone, perhaps without columns. Both are NULL if no more than the reason is known. */
bool set_aside_row(struct dataflow *flow, const struct flow_operator *from, const struct delta *row, int64_t weight);
bool set_aside_finish(struct dataflow *flow);         /* in all tasks, after all operators */
bool set_aside_take(void *ctx, struct bytes message); /* of another task, for the dataflow `ctx` */
void set_aside_free(struct dataflow *flow);
/* Forgets the rows that this operator gave. */
bool set_aside_forget(struct dataflow *flow, uint16_t number);

/* An empty text is not known. */
struct aside_entry {
    int64_t copies;
    int64_t partition; /* -1 unless the source is a topic */
    struct bytes source, position, reason, record;
};

/* Zero it to begin. */
struct aside_page {
    struct aside_entry *entries;
    size_t count; /* 0: the list has ended */
    uint8_t last_key[2 * STATE_IDENTITY_BYTES];
    size_t last_key_bytes;
};

bool set_aside_count(const struct state *state, int64_t *out);
bool set_aside_next_page(const struct state *state, struct arena *arena, struct aside_page *page);

#endif
