/* log_bench.c - the log beside plain pwrite and fdatasync, on the same disk.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Usage: log_bench [directory [seconds per measurement [rounds]]]
 * For batches of 1, 64 and 1000 entries of 256 bytes, the rate of durable batches of
 *   append     pwrite of the same bytes at the end of a file that grows, and fdatasync, in this thread;
 *   rewrite    the same over a file that was written before: no metadata changes, so this is harder to reach;
 *   log        log_append, with one batch at the disk and others ready (batches are bounded, so that none joins another);
 *   thread     rewrites, each handed to a worker and back: what a loop that must not block can reach at best when each
 *              batch waits for the one before;
 *   waiting    log_append, then waiting for events.synced.
 * They take turns, and the medians are printed: disks and neighbours are moody. Then the log with as many appends under
 * way as it likes, for some seconds, through the making, recycling and reclaiming of segments. */
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

#include "base/mem.h"
#include "env/real.h"
#include "store/log/log.h"
#include "store/log/log_format.h"

enum { ENTRY_BYTES = 256, ROUNDS_MAX = 31, PLAIN_BYTES = 8 << 20, UNDER_WAY_MAX = 4 };
enum { APPEND, REWRITE, LOG, THREAD, WAITING, KINDS };

struct bench {
    struct env *env;
    struct env_loop *loop;
    struct log *log;
    struct env_worker *worker;
    struct env_file *plain, *growing;
    uint64_t plain_at, plain_bytes, growing_at;
    uint8_t *bytes;
    struct entry **entries;
    size_t batch;
    uint64_t index;                    /* last appended */
    uint64_t positions[UNDER_WAY_MAX]; /* awaited, in order */
    unsigned awaited, awaited_max;
    uint64_t done, end_ns;
    struct env_job job;
    struct env_task task;
    bool many;
    uint64_t under_way;
};

static void die(const char *what, const struct error *err)
{
    fprintf(stderr, "%s: %s\n", what, err->text);
    exit(1);
}

static void plain_once(struct bench *b)
{
    struct error err = {0};
    size_t n = b->batch * ENTRY_BYTES;
    if (b->plain_at + n > b->plain_bytes) b->plain_at = 0;
    if (env_file_write(b->plain, b->plain_at, b->bytes, n, &err) != ST_OK || env_file_sync(b->plain, &err) != ST_OK)
        die("write", &err);
    b->plain_at += n;
}

static void grow_once(struct bench *b)
{
    struct error err = {0};
    size_t n = b->batch * ENTRY_BYTES;
    if (env_file_write(b->growing, b->growing_at, b->bytes, n, &err) != ST_OK ||
        env_file_sync(b->growing, &err) != ST_OK)
        die("append", &err);
    b->growing_at += n;
}

static void begin(struct bench *b, double seconds)
{
    b->done = 0;
    b->end_ns = env_now_ns(b->env) + (uint64_t)(seconds * 1e9);
}

static double plain_rate(struct bench *b, double seconds, void (*once)(struct bench *b))
{
    struct error err = {0};
    if (env_file_truncate(b->growing, 0, &err) != ST_OK || env_file_sync(b->growing, &err) != ST_OK)
        die("truncate", &err);
    b->growing_at = 0;
    begin(b, seconds);
    while (env_now_ns(b->env) < b->end_ns) {
        once(b);
        b->done++;
    }
    return (double)b->done / seconds;
}

static void job_run(struct env_job *j) { plain_once(CONTAINER_OF(j, struct bench, job)); }

static void job_done(struct env_job *j)
{
    struct bench *b = CONTAINER_OF(j, struct bench, job);
    b->done++;
    if (env_now_ns(b->env) >= b->end_ns) env_real_loop_stop(b->loop);
    else env_defer(b->loop, &b->task);
}

static void job_submit(struct env_task *t)
{
    struct bench *b = CONTAINER_OF(t, struct bench, task);
    env_worker_submit(b->worker, b->loop, &b->job);
}

static double thread_rate(struct bench *b, double seconds)
{
    begin(b, seconds);
    b->job = (struct env_job){.run = job_run, .done = job_done};
    b->task = (struct env_task){.run = job_submit};
    env_defer(b->loop, &b->task);
    env_real_loop_run(b->loop);
    return (double)b->done / seconds;
}

static void append(struct bench *b)
{
    for (size_t i = 0; i < b->batch; i++) b->entries[i]->index = ++b->index;
    log_append(b->log, 1, b->entries, b->batch);
    if (b->index % 4096 < b->batch && b->index > 8192) log_compact(b->log, 1, b->index - 8192);
}

static void append_task(struct env_task *t)
{
    struct bench *b = CONTAINER_OF(t, struct bench, task);
    while (b->awaited < b->awaited_max) {
        append(b);
        b->positions[b->awaited++] = log_position(b->log);
    }
}

static void on_synced(void *ctx, uint64_t position)
{
    struct bench *b = ctx;
    if (b->awaited_max == 0) return; /* what the log still syncs by itself is no answer */
    bool in_time = env_now_ns(b->env) < b->end_ns;
    while (b->awaited > 0 && b->positions[0] <= position) { /* else a copy was synced */
        memmove(b->positions, b->positions + 1, --b->awaited * sizeof b->positions[0]);
        b->done += in_time;
    }
    if (in_time && b->awaited < b->awaited_max) env_defer(b->loop, &b->task);
    if (in_time || b->awaited != 0) return;
    b->awaited_max = 0;
    env_real_loop_stop(b->loop);
}

static void on_failed(void *ctx, enum status st, const char *text)
{
    fprintf(stderr, "log failed: %s\n", text);
    exit(1);
}

static double log_rate(struct bench *b, double seconds, unsigned under_way)
{
    begin(b, seconds);
    b->awaited_max = under_way;
    b->task = (struct env_task){.run = append_task};
    env_defer(b->loop, &b->task);
    env_real_loop_run(b->loop);
    return (double)b->done / seconds;
}

static int by_value(const void *a, const void *b)
{
    double x = *(const double *)a, y = *(const double *)b;
    return x < y ? -1 : x > y;
}

static double median(double *v, int n)
{
    qsort(v, (size_t)n, sizeof *v, by_value);
    return v[n / 2];
}

static void open_plain(struct bench *b, const char *dir)
{
    char path[1024];
    struct error err = {0};
    snprintf(path, sizeof path, "%s/plain", dir);
    unlink(path);
    b->plain_bytes = 256 << 20;
    if (env_file_open(b->env, path, ENV_CREATE, &b->plain, &err) != ST_OK ||
        env_file_zero_fill(b->plain, b->plain_bytes, &err) != ST_OK || env_file_sync(b->plain, &err) != ST_OK)
        die("plain file", &err);
    snprintf(path, sizeof path, "%s/growing", dir);
    if (env_file_open(b->env, path, ENV_CREATE, &b->growing, &err) != ST_OK) die("growing file", &err);
}

static void open_log(struct bench *b, const char *dir, const struct log_events *events, size_t batch_bytes_max)
{
    static const uint8_t store[16] = "bench";
    struct log_limits limits = {.segment_bytes = 64 << 20,
                                .first_segment_bytes = 1 << 20,
                                .bytes_max = 512 << 20,
                                .batch_bytes_max = batch_bytes_max,
                                .fill_batch_bytes = 64 << 10,
                                .reserve_bytes = 64 << 20};
    struct error err = {0};
    if (env_dir_create(b->env, dir, &err) != ST_OK) die("directory", &err);
    if (log_open(b->loop, dir, store, &limits, events, b, &b->log, &err) != ST_OK) die("log_open", &err);
    b->index = 0;
}

static void compare(struct bench *b, const char *dir, double seconds, int rounds)
{
    static const struct log_events events = {on_synced, on_failed};
    static const size_t sizes[] = {1, 64, 1000};
    printf("\n%8s %10s %10s %10s %10s %10s %10s | %10s %10s %10s\n", "entries", "append/s", "rewrite/s", "log/s",
           "log MB/s", "of append", "of rewrite", "thread/s", "waiting/s", "of thread");
    for (size_t s = 0; s < ARRAY_COUNT(sizes); s++) {
        double rates[KINDS][ROUNDS_MAX], m[KINDS];
        char path[1100];
        b->batch = sizes[s];
        snprintf(path, sizeof path, "%s/log%zu", dir, sizes[s]);
        open_log(b, path, &events, sizes[s] * log_record_size(ENTRY_BYTES));
        log_rate(b, 1, 1); /* into its second segment */
        for (int i = 0; i < rounds; i++) {
            rates[APPEND][i] = plain_rate(b, seconds, grow_once);
            rates[REWRITE][i] = plain_rate(b, seconds, plain_once);
            rates[LOG][i] = log_rate(b, seconds, UNDER_WAY_MAX);
            rates[THREAD][i] = thread_rate(b, seconds);
            rates[WAITING][i] = log_rate(b, seconds, 1);
        }
        log_close(b->log);
        for (int k = 0; k < KINDS; k++) m[k] = median(rates[k], rounds);
        printf("%8zu %10.0f %10.0f %10.0f %10.1f %9.0f%% %9.0f%% | %10.0f %10.0f %9.0f%%\n", sizes[s], m[APPEND],
               m[REWRITE], m[LOG], m[LOG] * (double)(sizes[s] * ENTRY_BYTES) / 1e6, 100 * m[LOG] / m[APPEND],
               100 * m[LOG] / m[REWRITE], m[THREAD], m[WAITING], 100 * m[WAITING] / m[THREAD]);
    }
}

/* Appends whenever less than 4 MiB are under way. */
static void fill_task(struct env_task *t)
{
    struct bench *b = CONTAINER_OF(t, struct bench, task);
    if (env_now_ns(b->env) >= b->end_ns) {
        env_real_loop_stop(b->loop);
        return;
    }
    for (int i = 0; i < 64 && b->index * ENTRY_BYTES - b->under_way < 4 << 20; i++) append(b);
}

static void on_synced_many(void *ctx, uint64_t position)
{
    struct bench *b = ctx;
    b->under_way = b->index * ENTRY_BYTES; /* at least: good enough to keep the queue short */
    if (!b->task.queued) env_defer(b->loop, &b->task);
}

static void sustained(struct bench *b, const char *dir, double seconds)
{
    static const struct log_events events = {on_synced_many, on_failed};
    struct log_stats stats;
    open_log(b, dir, &events, 4 << 20);
    b->batch = 16;
    b->under_way = 0;
    begin(b, seconds);
    b->task = (struct env_task){.run = fill_task};
    env_defer(b->loop, &b->task);
    env_real_loop_run(b->loop);
    log_stats(b->log, &stats);
    printf(
        "\nsustained, 16 entries an append, segments of 64 MiB, bound 512 MiB: %.0f entries/s, %.0f MB/s of entries,\n"
        "%.0f batches/s of %.0f KB, sync %.2f ms on average; %" PRIu64 " segments, %" PRIu64 " MB on disk, %" PRIu64
        " MB copied\n",
        (double)b->index / seconds, (double)b->index * ENTRY_BYTES / 1e6 / seconds, (double)stats.batches / seconds,
        (double)stats.synced_bytes / 1e3 / (double)stats.batches,
        (double)stats.sync_ns_total / 1e6 / (double)stats.batches, stats.segments, stats.bytes >> 20,
        stats.rewritten_bytes >> 20);
    log_close(b->log);
    b->batch = MAX(stats.synced_bytes / stats.batches / ENTRY_BYTES, 1);
    double append = plain_rate(b, seconds, grow_once), rewrite = plain_rate(b, seconds, plain_once);
    double rate = (double)stats.batches / seconds;
    printf(
        "plain pwrite and fdatasync of as many bytes: %.0f appends/s, %.0f rewrites/s; the log did %.0f%% and %.0f%%\n",
        append, rewrite, 100 * rate / append, 100 * rate / rewrite);
}

static void remove_all(struct bench *b, const char *dir)
{
    char command[1200];
    snprintf(command, sizeof command, "rm -rf '%s'", dir);
    if (system(command) != 0) fprintf(stderr, "could not remove %s\n", dir);
}

int main(int argc, char **argv)
{
    char root[1024], path[1100];
    struct bench b = {0};
    double seconds = argc > 2 ? atof(argv[2]) : 1;
    int rounds = argc > 3 ? atoi(argv[3]) : 5;
    rounds = MAX(1, MIN(rounds, (int)ROUNDS_MAX));
    snprintf(root, sizeof root, "%s/cairn-log-bench-XXXXXX", argc > 1 ? argv[1] : ".");
    if (mkdtemp(root) == NULL) {
        perror(root);
        return 1;
    }
    b.env = env_real_new();
    b.loop = env_real_loop_new(b.env);
    b.worker = env_worker_new(b.env, "plain", 1);
    b.bytes = mem_zalloc(PLAIN_BYTES);
    b.entries = mem_alloc(1000 * sizeof(struct entry *));
    for (size_t i = 0; i < 1000; i++) b.entries[i] = entry_new(ENTRY_OPS, 1, 1, 1, bytes_of(b.bytes, ENTRY_BYTES));
    open_plain(&b, root);
    compare(&b, root, seconds, rounds);
    snprintf(path, sizeof path, "%s/many", root);
    sustained(&b, path, 5 * seconds);
    env_worker_free(b.worker);
    env_file_close(b.plain);
    env_file_close(b.growing);
    for (size_t i = 0; i < 1000; i++) entry_unref(b.entries[i]);
    mem_free(b.entries);
    mem_free(b.bytes);
    env_real_loop_free(b.loop);
    env_real_free(b.env);
    remove_all(&b, root);
    return 0;
}
