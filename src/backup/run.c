/* run.c - what making and restoring a backup share: requests that are repeated, work in parallel, and the rate limit.
 * SPDX-License-Identifier: Apache-2.0 */
#include <jansson.h>
#include <stdio.h>

#include "backup/backup_internal.h"
#include "backup/http_wait.h"
#include "backup/protocol.h"
#include "base/large.h"
#include "base/mem_reuse.h"

#define ANSWER_NS    (70 * NS_PER_S)      /* a little more than a node works on a request */
#define RENEWAL_NS   (BACKUP_HOLD_NS / 5) /* so that a silent node leaves time to ask another */
#define PAUSE_NS_MAX NS_PER_S

static uint64_t now_ns(const struct backup_run *run) { return env_now_ns(env_loop_env(run->options.loop)); }

void backup_run_deinit(struct backup_run *run) { inventory_deinit(&run->cluster); }

void run_note(struct backup_run *run, const char *format, ...)
{
    char text[600];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (run->options.note != NULL) run->options.note(text);
}

/* ---- requests ---- */

static void node_address(const struct backup_run *run, size_t node, char *out, size_t size)
{
    struct reader addresses = reader_of(run->cluster.addresses);
    struct bytes address = bytes_str(run->options.address);
    for (size_t i = 0; i < node % (run->cluster.node_count + 1); i++) address = reader_lp(&addresses);
    snprintf(out, size, "%.*s", (int)address.n, (const char *)address.p);
}

static enum status refusal(const char *address, int status, struct bytes answer, struct error *err)
{
    json_t *object = json_loadb((const char *)answer.p, answer.n, 0, NULL);
    const char *why = json_string_value(json_object_get(object, "error"));
    enum status st = status == 503 ? ST_UNAVAILABLE : status == 404 || status == 410 ? ST_STALE : ST_DENIED;
    if (why != NULL) error_set(err, st, "%s%s", why, status == 401 ? " (--user NAME logs in)" : "");
    else error_set(err, st, "%s answered with HTTP status %d: is it a node of Cairn?", address, status);
    json_decref(object);
    return st;
}

static enum status call_node(struct backup_run *run, size_t node, const char *verb, struct bytes message,
                             struct buf *out, struct error *err)
{
    char address[300], path[64], headers[1024];
    node_address(run, node, address, sizeof address);
    snprintf(path, sizeof path, BACKUP_ROUTE "%s", verb);
    snprintf(headers, sizeof headers, "Content-Type: " BACKUP_CONTENT_TYPE "\r\n%s", run->options.authorization);
    struct http_call_options options = {address,
                                        "POST",
                                        path,
                                        headers,
                                        message,
                                        BACKUP_MESSAGE_MAX,
                                        strcmp(verb, "hold") == 0 ? RENEWAL_NS : ANSWER_NS};
    int status = http_call_wait(run->options.loop, options, out, err);
    if (status == 0) return run->cluster.node_count != 0 ? ST_UNAVAILABLE : ST_IO; /* probably a wrong address */
    return status == 200 ? ST_OK : refusal(address, status, buf_view(out), err);
}

enum status run_call(struct backup_run *run, const char *verb, struct buf *body, struct buf *out, struct error *err)
{
    struct buf message = {0}, ignored = {0};
    uint64_t began_ns = now_ns(run);
    enum status st;
    buf_put(&message, run->cluster.cluster_id, CLUSTER_ID_BYTES);
    large_put(&message, buf_view(body), body);
    buf_deinit(body);
    for (uint64_t pause_ns = 20 * NS_PER_MS;; pause_ns = MIN(2 * pause_ns, PAUSE_NS_MAX)) {
        size_t node = run->node;
        st = call_node(run, node, verb, buf_view(&message), out != NULL ? out : &ignored, err);
        if (st != ST_UNAVAILABLE || run->failed || now_ns(run) - began_ns > run->options.patience_ns) break;
        if (run->node == node) run->node++;
        fiber_sleep(pause_ns);
    }
    buf_deinit(&message);
    buf_deinit(&ignored);
    return st;
}

enum status run_call_inventory(struct backup_run *run, const char *verb, struct buf *body)
{
    struct buf answer = {0};
    struct inventory inventory;
    enum status st = run_call(run, verb, body, &answer, &run->err);
    if (st == ST_OK && !inventory_decode(buf_view(&answer), &inventory))
        st = error_set(&run->err, ST_VERSION,
                       "the cluster's list of tables can't be read: use the version of Cairn that it runs");
    if (st == ST_OK) {
        inventory_deinit(&run->cluster);
        run->cluster = inventory;
    }
    buf_deinit(&answer);
    return st;
}

enum status table_reader_next(struct backup_run *run, struct table_reader *reader, struct bytes *out_records,
                              struct error *err)
{
    struct buf body = {0};
    struct export_position next;
    buf_put_varint(&body, reader->table->id);
    buf_put_varint(&body, reader->table->rows);
    buf_put_varint(&body, reader->moment);
    buf_put_varint(&body, reader->keys_only);
    buf_put_varint(&body, reader->keys_only ? 4096 : 4 * (uint64_t)run->options.block_bytes);
    point_put(&reader->until, &body);
    buf_put_bytes(&body, buf_view(&reader->position));
    enum status st = run_call(run, "export", &body, &reader->page, err);
    if (st != ST_OK) return error_prefix(err, st, "table '%s': ", reader->table->definition.name);
    struct reader in = reader_of(buf_view(&reader->page));
    if (!export_position_get(&in, &next)) return error_set(err, ST_CORRUPT, "a node's answer is cut short");
    buf_clear(&reader->position);
    if (point_compare(&next.at, &reader->until) < 0) export_position_put(&next, &reader->position);
    *out_records = reader_bytes(&in, reader_left(&in));
    return ST_OK;
}

void table_reader_deinit(struct table_reader *reader)
{
    buf_deinit(&reader->position);
    buf_deinit(&reader->page);
}

/* ---- work ---- */

void run_count_bytes(struct backup_run *run, uint64_t bytes)
{
    run->progress.bytes += bytes;
    if (run->options.bytes_per_s == 0) return;
    uint64_t now = now_ns(run), credit_ns = MIN(now, NS_PER_S / 10);
    run->throttled_until_ns = MAX(run->throttled_until_ns, now - credit_ns) +
                              bytes * NS_PER_S / run->options.bytes_per_s;
    if (run->throttled_until_ns > now) fiber_sleep(run->throttled_until_ns - now);
}

struct parallel_work {
    struct backup_run *run;
    enum status (*step)(void *ctx, size_t index, struct error *err);
    void *ctx;
    size_t next, count;
    unsigned running;
    struct fiber *waiter;
};

static void take_steps(void *ctx)
{
    struct parallel_work *work = ctx;
    struct backup_run *run = work->run;
    while (!run->failed && work->next < work->count) {
        struct error err = {0};
        enum status st = work->step(work->ctx, work->next++, &err);
        run->progress.done++;
        if (st == ST_OK || run->failed) continue;
        run->failed = true;
        error_set(&run->err, st, "%s", err.text);
    }
    work->running--;
    fiber_wake(work->waiter);
}

enum status run_parallel(struct backup_run *run, const char *stage, size_t count,
                         enum status (*step)(void *ctx, size_t index, struct error *err), void *ctx)
{
    struct parallel_work work = {run, step, ctx, .count = count, .waiter = fiber_current()};
    mem_reuse_request(); /* for good, since only nodes call mem_reuse_tick */
    run->progress.stage = stage;
    run->progress.done = 0;
    run->progress.total = count;
    for (; work.running < MIN(count, run->options.parallel); work.running++)
        fiber_start(run->options.fibers, take_steps, &work);
    while (work.running != 0) fiber_suspend();
    run->progress.stage = NULL;
    return run->failed ? run->err.status : ST_OK;
}
