/* timed_request.c - see timed_request.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/timed_request.h"

static uint64_t now_ns(struct data *data) { return env_now_ns(env_loop_env(data_loop(data))); }

struct request_label request_label_of(const struct backend_request *request, enum protocol protocol,
                                      const char *operation)
{
    const struct counted_kind *kind = request->kind;
    return (struct request_label){protocol, operation, request->backend != NULL ? request->backend->peer : NULL,
                                  kind != NULL && kind->user[0] != 0 ? kind->user : NULL,
                                  kind != NULL ? kind->text : NULL};
}

static void record(struct request_label label, const struct fiber_times *before, uint64_t took_ns, uint64_t now)
{
    uint64_t took_us = took_ns / NS_PER_US;
    if (took_us < LATENCY_SLOW_US) {
        latency_record(label.protocol, label.operation, took_us, now);
        return;
    }
    struct buf fields = {0};
    if (before != NULL) {
        struct fiber_times times = fiber_times_since(before, now);
        fiber_times_describe(&times, &fields);
    }
    if (label.client != NULL) buf_printf(&fields, " client=%s", label.client);
    if (label.user != NULL) request_log_field(&fields, "user", label.user, LOGGED_NAME_BYTES_MAX);
    if (label.statement != NULL) request_log_field(&fields, "statement", label.statement, LOGGED_KIND_BYTES_MAX);
    buf_put_u8(&fields, 0);
    latency_record_with(label.protocol, label.operation, (const char *)fields.p, took_us, now);
    buf_deinit(&fields);
}

struct timed_request timed_request_begin(struct data *data)
{
    uint64_t now = now_ns(data);
    return (struct timed_request){data, now, fiber_times(now)};
}

void timed_request_end(const struct timed_request *request, struct request_label label)
{
    uint64_t now = now_ns(request->data);
    record(label, &request->before, now - request->began_ns, now);
}

void timed_request_record(struct request_label label, uint64_t took_ns, uint64_t now_ns)
{
    record(label, NULL, took_ns, now_ns);
}
