/* timed_request.h - counts a request that one fiber serves among the latencies, and logs it if it was slow.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_WIRE_TIMED_REQUEST_H
#define CAIRN_WIRE_TIMED_REQUEST_H

#include "base/latency.h"
#include "data/data.h"
#include "env/fiber_times.h"

struct timed_request {
    struct data *data;
    uint64_t began_ns;
    struct fiber_times before;
};

struct timed_request timed_request_begin(struct data *data);
/* `operation` is a name of ours, not a client's text. `client` may be NULL. */
void timed_request_end(const struct timed_request *request, enum protocol protocol, const char *operation,
                       struct principal principal, const char *client);

#endif
