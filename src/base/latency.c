/* latency.c - how long requests take, by protocol.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/latency.h"

#include "base/bytes.h"
#include "base/diag.h"
#include "base/status.h"

const uint64_t latency_bounds_us[LATENCY_BOUNDS] = {100,   250,   500,    1000,   2500,    5000,    10000,
                                                    25000, 50000, 100000, 250000, 1000000, 5000000, 30000000};

static _Thread_local struct latencies counted;
static _Thread_local uint64_t logged_ns, unlogged;
static bool logs_slow_requests;

void latency_log_slow_requests(void) { logs_slow_requests = true; }

const char *protocol_name(enum protocol protocol)
{
    static const char *const names[PROTOCOL_COUNT] = {"redis",    "postgresql", "http", "s3",   "webhdfs",
                                                      "dynamodb", "mongodb",    "cql",  "kafka"};
    return names[protocol];
}

const struct latencies *latencies_of_thread(void) { return &counted; }

void latency_record(enum protocol protocol, const char *operation, uint64_t took_us, uint64_t now_ns)
{
    latency_record_with(protocol, operation, "", took_us, now_ns);
}

void latency_record_with(enum protocol protocol, const char *operation, const char *fields, uint64_t took_us,
                         uint64_t now_ns)
{
    unsigned bucket = 0;
    while (bucket < LATENCY_BOUNDS && took_us > latency_bounds_us[bucket]) bucket++;
    counted.buckets[protocol][bucket]++;
    counted.sum_us[protocol] += took_us;
    if (took_us < LATENCY_SLOW_US || !logs_slow_requests) return;
    if (now_ns >= logged_ns && now_ns - logged_ns < NS_PER_S / 10) {
        unlogged++;
        return;
    }
    diag(DIAG_INFO, "request.slow protocol=%s operation=%s ms=%llu more_like_it=%llu%s", protocol_name(protocol),
         operation, (unsigned long long)(took_us / 1000), (unsigned long long)unlogged, fields);
    logged_ns = now_ns;
    unlogged = 0;
}
