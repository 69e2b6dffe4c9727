/* console_history.c - the last hour of a node's load and resources, so that the console's charts have a past when they open.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Shard 0 takes a sample at each multiple of five seconds by the wall clock, so those of different nodes can be added up.
 * The page is {"bounds_us": of the latency buckets, "samples": each an array of the numbers in struct sample}. */
#include "base/mem.h"
#include "node/console/console_internal.h"

enum { STEP_MS = 5000, SAMPLES_MAX = 3600 * 1000 / STEP_MS };

/* Counted since the start; in a sample, since the sample before. */
struct counts {
    uint64_t elapsed_us, cpu_us, reads, writes;
    uint64_t requests[LATENCY_BOUNDS + 1]; /* by how long they took */
};

struct sample {
    uint64_t time_ms, resident_bytes, free_bytes;
    struct counts counts;
};

struct console_history {
    struct node *node;
    struct sample samples[SAMPLES_MAX]; /* a ring */
    size_t taken;
    uint64_t free_bytes; /* a worker measures it */
};

static struct counts count(const struct shard *s, const struct env_process_stats *process)
{
    struct counts all = {.elapsed_us = env_now_ns(s->node->env) / NS_PER_US,
                         .cpu_us = (process->cpu_user_ns + process->cpu_system_ns) / NS_PER_US};
    for (uint16_t i = 0; i < s->node->shard_count; i++) {
        const struct shard_stats *stats = &s->stats->shards[i];
        all.reads += stats->gate.reads + stats->gate.reads_here;
        all.writes += stats->gate.writes;
        for (int protocol = 0; protocol < PROTOCOL_COUNT; protocol++) /* HTTP is mostly the console itself */
            for (size_t k = 0; protocol != PROTOCOL_HTTP && k <= LATENCY_BOUNDS; k++)
                all.requests[k] += stats->latencies.buckets[protocol][k];
    }
    return all;
}

static uint64_t growth(uint64_t now, uint64_t before) { return now - MIN(before, now); }

static struct counts difference(const struct counts *now, const struct counts *before)
{
    struct counts grown = {growth(now->elapsed_us, before->elapsed_us), growth(now->cpu_us, before->cpu_us),
                           growth(now->reads, before->reads), growth(now->writes, before->writes)};
    for (size_t k = 0; k <= LATENCY_BOUNDS; k++) grown.requests[k] = growth(now->requests[k], before->requests[k]);
    return grown;
}

static void measure_disk(void *ctx)
{
    struct console_history *history = ctx;
    if (env_disk_free(history->node->env, history->node->dir, &history->free_bytes, NULL) != ST_OK)
        history->free_bytes = 0;
}

static void record(void *ctx)
{
    struct shard *s = ctx;
    struct env *env = s->node->env;
    struct console_history *history = s->node->console_history = mem_zalloc(sizeof *history);
    struct data_session *session = data_session_open(s->data, PRINCIPAL_NODE);
    struct env_process_stats process;
    struct error err;
    history->node = s->node;
    env_process_stats(env, &process);
    struct counts before = count(s, &process);
    /* A sleep of at least half a step, so that one that ends a little early by the wall clock gives no second sample. */
    while (data_sleep(session, (STEP_MS * 3 / 2 - (env_wall_ms(env) + STEP_MS / 2) % STEP_MS) * NS_PER_MS, &err) ==
           ST_OK) {
        env_process_stats(env, &process);
        struct counts now = count(s, &process);
        struct sample sample = {(env_wall_ms(env) + STEP_MS / 2) / STEP_MS * STEP_MS, process.resident_bytes,
                                .counts = difference(&now, &before)};
        before = now;
        if (data_offload(session, measure_disk, history, &err) != ST_OK) break;
        sample.free_bytes = history->free_bytes;
        history->samples[history->taken++ % SAMPLES_MAX] = sample;
    }
    s->node->console_history = NULL;
    data_session_close(session);
    mem_free(history);
}

void console_start_history(struct shard *s) { data_spawn(s->data, record, s); }

/* ---- the page ---- */

/* Travels to shard 0 and back, while its fiber waits. */
struct history_request {
    uint64_t after_ms;
    struct buf *out;
    uint16_t asker;
    struct fiber *waiting;
};

static void put_sample(struct json *j, const struct sample *sample)
{
    const struct counts *c = &sample->counts;
    const uint64_t fields[] = {
        sample->time_ms, sample->resident_bytes, sample->free_bytes, c->elapsed_us, c->cpu_us, c->reads, c->writes};
    json_begin_array(j, NULL);
    for (size_t i = 0; i < ARRAY_COUNT(fields); i++) json_put_u64(j, NULL, fields[i]);
    for (size_t k = 0; k <= LATENCY_BOUNDS; k++) json_put_u64(j, NULL, c->requests[k]);
    json_end_array(j);
}

static void wake(struct shard *s, void *arg)
{
    struct history_request *request = arg;
    fiber_wake(request->waiting);
    request->waiting = NULL;
}

static void write_page(struct shard *s, void *arg)
{
    struct history_request *request = arg;
    const struct console_history *history = s->node->console_history;
    size_t taken = history != NULL ? history->taken : 0;
    struct json j = {request->out, false};
    json_begin_object(&j, NULL);
    json_begin_array(&j, "bounds_us");
    for (size_t k = 0; k < LATENCY_BOUNDS; k++) json_put_u64(&j, NULL, latency_bounds_us[k]);
    json_end_array(&j);
    json_begin_array(&j, "samples");
    for (size_t i = taken - MIN(taken, (size_t)SAMPLES_MAX); i < taken; i++)
        if (history->samples[i % SAMPLES_MAX].time_ms > request->after_ms)
            put_sample(&j, &history->samples[i % SAMPLES_MAX]);
    json_end_array(&j);
    json_end_object(&j);
    node_on_shard(s->node, request->asker, wake, request);
}

enum status console_history(struct shard *s, uint64_t after_ms, struct buf *out, struct error *err)
{
    struct history_request request = {after_ms, out, s->index, fiber_current()};
    if (!node_enter(s->node)) return error_set(err, ST_STOPPED, "the node is stopping");
    node_on_shard(s->node, 0, write_page, &request);
    while (request.waiting != NULL) fiber_suspend();
    node_leave(s->node);
    return ST_OK;
}
