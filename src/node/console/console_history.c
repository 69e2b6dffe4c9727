/* console_history.c - records the last hour of a node's load and resources, and its statements, and saves them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Shard 0 takes a sample at each multiple of five seconds by the wall clock, so those of different nodes can be added up.
 * The page is {"bounds_us": of the latency buckets, "samples": each an array of the numbers in struct sample}. */
#include "base/mem.h"
#include "data/backends.h"
#include "node/console/console_internal.h"
#include "node/console/history_file.h"
#include "node/console/statement_history.h"
#include "sql/session/activity/statement_stats.h"

enum { STEP_MS = 5000, SAMPLES_MAX = 3600 * 1000 / STEP_MS, STEPS_PER_MINUTE = 60000 / STEP_MS };
/* A larger history is saved less often, to spare the disk. */
enum { SAVED_BYTES_PER_STEP = 32 << 10, UNSAVED_STEPS_MAX = 5 * STEPS_PER_MINUTE };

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
    struct statement_history statements;
    struct buf loaded;
    size_t saved_bytes, unsaved_steps;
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

/* ---- visiting a shard ---- */

/* Travels there and back, while its fiber waits. */
struct visit {
    void (*run)(struct shard *s, const struct history_page *page, struct buf *out);
    const struct history_page *page;
    struct buf *out;
    uint16_t home;
    struct fiber *waiting;
};

static void come_back(struct shard *s, void *arg)
{
    struct visit *visit = arg;
    fiber_wake(visit->waiting);
    visit->waiting = NULL;
}

static void arrive(struct shard *s, void *arg)
{
    struct visit *visit = arg;
    visit->run(s, visit->page, visit->out);
    node_on_shard(s->node, visit->home, come_back, visit);
}

/* Returns false if the node is stopping. */
static bool visit_shard(struct shard *s, uint16_t index, struct visit visit)
{
    visit.home = s->index;
    visit.waiting = fiber_current();
    if (!node_enter(s->node)) return false;
    node_on_shard(s->node, index, arrive, &visit);
    while (visit.waiting != NULL) fiber_suspend();
    node_leave(s->node);
    return true;
}

/* ---- the file: the samples lp, as varints in the order of their fields | the records of statement_history.h ---- */

enum { SAMPLE_FIELDS = 22 };
_Static_assert(sizeof(struct sample) == SAMPLE_FIELDS * sizeof(uint64_t), "saved samples have these fields");

static void save(void *ctx)
{
    struct console_history *history = ctx;
    struct buf samples = {0}, content = {0};
    for (size_t i = history->taken - MIN(history->taken, (size_t)SAMPLES_MAX); i < history->taken; i++) {
        uint64_t fields[SAMPLE_FIELDS];
        memcpy(fields, &history->samples[i % SAMPLES_MAX], sizeof fields);
        for (size_t k = 0; k < SAMPLE_FIELDS; k++) buf_put_varint(&samples, fields[k]);
    }
    buf_put_lp(&content, buf_view(&samples));
    statement_history_encode(&history->statements, &content);
    history_file_write(history->node->env, history->node->dir, buf_view(&content));
    history->saved_bytes = content.n;
    history->unsaved_steps = 0;
    buf_deinit(&samples);
    buf_deinit(&content);
}

static void read_file(void *ctx)
{
    struct console_history *history = ctx;
    history_file_read(history->node->env, history->node->dir, &history->loaded);
}

static void load(struct console_history *history, struct data_session *session)
{
    struct error err;
    if (data_offload(session, read_file, history, &err) == ST_OK && history->loaded.n != 0) {
        uint64_t now_ms = env_wall_ms(history->node->env), fields[SAMPLE_FIELDS];
        struct reader in = reader_of(buf_view(&history->loaded));
        for (struct reader samples = reader_of(reader_lp(&in)); reader_left(&samples) != 0;) {
            for (size_t k = 0; k < SAMPLE_FIELDS; k++) fields[k] = reader_varint(&samples);
            bool is_recent = fields[0] <= now_ms + STEP_MS && fields[0] + (uint64_t)SAMPLES_MAX * STEP_MS > now_ms;
            if (!samples.failed && is_recent)
                memcpy(&history->samples[history->taken++ % SAMPLES_MAX], fields, sizeof fields);
        }
        statement_history_add(&history->statements, reader_bytes(&in, reader_left(&in)), now_ms);
    }
    buf_deinit(&history->loaded);
}

/* ---- recording ---- */

static void drain(struct shard *s, const struct history_page *page, struct buf *records)
{
    uint64_t now_ms = env_wall_ms(s->node->env);
    if (s->sql == NULL || s->data == NULL) return;
    statement_history_drain(statement_stats_kinds(s->sql), now_ms, records);
    statement_history_drain(backends_kinds(s->data), now_ms, records);
}

static void collect_statements(struct shard *s, struct console_history *history)
{
    struct buf records = {0};
    for (uint16_t i = 0; i < s->node->shard_count && visit_shard(s, i, (struct visit){drain, .out = &records}); i++) {
        statement_history_add(&history->statements, buf_view(&records), env_wall_ms(s->node->env));
        buf_clear(&records);
    }
    buf_deinit(&records);
    if (history->taken % STEPS_PER_MINUTE == 0) statement_history_age(&history->statements, env_wall_ms(s->node->env));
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
    load(history, session);
    collect_statements(s, history); /* from now on, the shards sample plans */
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
        history->unsaved_steps++;
        collect_statements(s, history);
        bool is_due = history->unsaved_steps >
                      MIN(history->saved_bytes / SAVED_BYTES_PER_STEP, (size_t)UNSAVED_STEPS_MAX - 1);
        if (is_due && data_offload(session, save, history, &err) != ST_OK) break;
    }
    if (history->unsaved_steps != 0) save(history); /* on the loop, because workers take no more jobs */
    s->node->console_history = NULL;
    statement_history_deinit(&history->statements);
    data_session_close(session);
    mem_free(history);
}

void console_start_history(struct shard *s) { data_spawn(s->data, record, s); }

/* ---- the page ---- */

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

static void write_statements(struct shard *s, const struct history_page *page, struct buf *out)
{
    const struct console_history *history = s->node->console_history;
    uint64_t now_ms = env_wall_ms(s->node->env);
    struct statement_choice choice = {page->of_all_users ? NULL : page->user, page->query_id,
                                      now_ms - MIN(page->span_ms, now_ms)};
    struct json j = {out, false};
    json_begin_object(&j, NULL);
    json_put_u64(&j, "now_ms", now_ms);
    statement_history_show(history != NULL ? &history->statements : &(struct statement_history){0}, choice, &j);
    json_end_object(&j);
}

static void write_samples(struct shard *s, const struct history_page *page, struct buf *out)
{
    const struct console_history *history = s->node->console_history;
    size_t taken = history != NULL ? history->taken : 0;
    struct json j = {out, false};
    json_begin_object(&j, NULL);
    json_begin_array(&j, "bounds_us");
    for (size_t k = 0; k < LATENCY_BOUNDS; k++) json_put_u64(&j, NULL, latency_bounds_us[k]);
    json_end_array(&j);
    json_begin_array(&j, "samples");
    for (size_t i = taken - MIN(taken, (size_t)SAMPLES_MAX); i < taken; i++)
        if (history->samples[i % SAMPLES_MAX].time_ms > page->after_ms)
            put_sample(&j, &history->samples[i % SAMPLES_MAX]);
    json_end_array(&j);
    json_end_object(&j);
}

enum status console_history(struct shard *s, const struct history_page *page, struct buf *out, struct error *err)
{
    struct visit visit = {page->of_statements ? write_statements : write_samples, page, out};
    return visit_shard(s, 0, visit) ? ST_OK : error_set(err, ST_STOPPED, "the node is stopping");
}
