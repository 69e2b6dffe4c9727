/* timed_request.c - see timed_request.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/timed_request.h"

#include "data/access/access.h"

static uint64_t now_ns(struct data *data) { return env_now_ns(env_loop_env(data_loop(data))); }

struct timed_request timed_request_begin(struct data *data)
{
    uint64_t now = now_ns(data);
    return (struct timed_request){data, now, fiber_times(now)};
}

void timed_request_end(const struct timed_request *request, enum protocol protocol, const char *operation,
                       struct principal principal, const char *client)
{
    uint64_t now = now_ns(request->data), took_us = (now - request->began_ns) / NS_PER_US;
    if (took_us < LATENCY_SLOW_US) {
        latency_record(protocol, operation, took_us, now);
        return;
    }
    const struct access *access = data_access(request->data);
    const char *user = access != NULL ? access_name(access, principal) : NULL; /* which has no character to escape */
    struct fiber_times times = fiber_times_since(&request->before, now);
    struct buf fields = {0};
    fiber_times_describe(&times, &fields);
    if (client != NULL) buf_printf(&fields, " client=%s", client);
    if (user != NULL) buf_printf(&fields, " user=\"%s\"", user);
    buf_put_u8(&fields, 0);
    latency_record_with(protocol, operation, (const char *)fields.p, took_us, now);
    buf_deinit(&fields);
}
