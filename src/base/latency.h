/* latency.h - how long requests take, by protocol: histograms for /metrics, and the log of slow requests.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: each thread counts for itself, so each shard does. */
#ifndef CAIRN_BASE_LATENCY_H
#define CAIRN_BASE_LATENCY_H

#include <stdint.h>

enum protocol {
    PROTOCOL_REDIS,
    PROTOCOL_POSTGRESQL,
    PROTOCOL_HTTP,
    PROTOCOL_S3,
    PROTOCOL_WEBHDFS,
    PROTOCOL_DYNAMODB,
    PROTOCOL_MONGODB,
    PROTOCOL_CQL,
    PROTOCOL_KAFKA,
    PROTOCOL_COUNT
};
enum { LATENCY_BOUNDS = 14 };
#define LATENCY_SLOW_US 1000000u

extern const uint64_t latency_bounds_us[LATENCY_BOUNDS];
const char *protocol_name(enum protocol protocol);

struct latencies {
    uint64_t buckets[PROTOCOL_COUNT][LATENCY_BOUNDS + 1]; /* not cumulative; the last has no bound */
    uint64_t sum_us[PROTOCOL_COUNT];
};

/* `operation` goes into the log if the request was slow, so it must not hold a client's data. */
void latency_record(enum protocol protocol, const char *operation, uint64_t took_us, uint64_t now_ns);
/* The same, with further fields for the log, each after a space. Only a slow request needs them. */
void latency_record_with(enum protocol protocol, const char *operation, const char *fields, uint64_t took_us,
                         uint64_t now_ns);
/* Turns that log on, before other threads start. The simulator leaves it off: its nodes share one thread. */
void latency_log_slow_requests(void);
const struct latencies *latencies_of_thread(void);

#endif
