/* timed_request.h - counts a request among the latencies, and logs it if it was slow.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_WIRE_TIMED_REQUEST_H
#define CAIRN_WIRE_TIMED_REQUEST_H

#include "data/backends.h"
#include "env/fiber_times.h"

struct timed_request {
    struct data *data;
    uint64_t began_ns;
    struct fiber_times before;
};

/* What the log says of a request. The last three may be NULL. */
struct request_label {
    enum protocol protocol;
    const char *operation; /* a name of ours, not a client's text */
    const char *client, *user, *statement;
};
struct request_label request_label_of(const struct backend_request *request, enum protocol protocol,
                                      const char *operation);

/* For a request that one fiber serves: the log tells where its time went. */
struct timed_request timed_request_begin(struct data *data);
void timed_request_end(const struct timed_request *request, struct request_label label);
/* For any other. */
void timed_request_record(struct request_label label, uint64_t took_ns, uint64_t now_ns);

#endif
