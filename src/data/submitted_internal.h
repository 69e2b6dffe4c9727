/* submitted_internal.h - a request of data_submit, which spanning.c, run.c or mset.c runs.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_DATA_SUBMITTED_INTERNAL_H
#define CAIRN_DATA_SUBMITTED_INTERNAL_H

#include "data/backends.h"

struct submitted {
    struct data *data;
    struct request *request;
    unsigned use; /* enum session_use */
    struct backend_request listed;
};

/* Sets the session's token and deadline, and lists it as the request's. */
void submitted_begin(struct submitted *submitted, struct data_session *s, unsigned use);
/* Answers the request, and frees `submitted`. */
void submitted_end(struct submitted *submitted, const struct data_session *s, enum status st, const struct error *err,
                   struct bytes result);
uint64_t submitted_timeout_ns(const struct request *r);
bool submit_as_spanning_op(struct submitted *submitted); /* false: it is none, and nothing was done */
void submit_as_transaction(struct submitted *submitted);
void mset_submit(struct submitted *submitted);

#endif
