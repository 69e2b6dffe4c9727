/* start_at.h - where a view begins to read its streams and topics.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the option start_at is 'latest', a time, or a JSON object. That has an array of offsets for a topic, and the id of an
 *            entry for a stream. 'latest' is turned into such an object once, so a view that is built again begins where it first did.
 * Threading: the session's fiber.
 * Errors:    false, with the error in the context or in flow->state.err. */
#ifndef CAIRN_SQL_CONTINUOUS_SOURCES_START_AT_H
#define CAIRN_SQL_CONTINUOUS_SOURCES_START_AT_H

#include "sql/continuous/state/state.h"

struct dataflow;
struct flow_operator;

/* For DDL. Gives the text to store, in the context's arena; NULL for 'earliest'. */
bool start_at_parse(struct sql_context *context, const char *given, const char **out);
/* Checks that the option names only sources of the view. For 'latest', gives the view's start_ends with the present ends of the
 * sources that they lack; else NULL. */
bool start_at_resolve(struct dataflow *flow, struct arena *arena, const char **out_ends);

/* Zero is the earliest record. */
struct source_start {
    int64_t time_ms;      /* or 0 */
    struct bytes offsets; /* of a topic: a JSON array; or empty */
    struct position id;   /* of a stream: that of the first entry to read, also if the option is a time */
    bool was_end;         /* it comes from 'latest', and does not apply to a source that has begun anew since */
};

bool start_at_of(const struct flow_operator *source, struct source_start *out);
bool start_at_next_offset(struct bytes offsets, size_t *at, int64_t *out); /* `at` begins at 0. False at the end */

/* What a source had already lost when the view began, in a form of its own. It is stored under the source's name, so it is found
 * even if the view's query no longer compiles. An absent one is empty. */
bool start_at_store_losses(const struct flow_operator *source, struct bytes losses);
bool start_at_load_losses(const struct flow_operator *source, const struct state *state, struct bytes *out);

#endif
