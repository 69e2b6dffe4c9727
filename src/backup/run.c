/* run.c - what making and restoring a backup share: requests that are repeated, work in parallel, and the rate limit.
 * SPDX-License-Identifier: Apache-2.0 */
#include <jansson.h>
#include <stdio.h>

#include "backup/backup_internal.h"
#include "backup/http_wait.h"
#include "backup/protocol.h"
#include "base/cluster_version.h"
#include "base/large.h"
#include "base/mem_reuse.h"

#define ANSWER_NS (70 * NS_PER_S)      /* a little more than a node works on a request */
#define QUICK_NS  (BACKUP_HOLD_NS / 5) /* so that a silent node leaves time to ask another */

uint64_t run_now_ns(const struct backup_run *run) { return env_now_ns(env_loop_env(run->options.loop)); }

void backup_run_deinit(struct backup_run *run) { inventory_deinit(&run->cluster); }

void run_note(struct backup_run *run, const char *format, ...)
{
    char text[600];
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(text, sizeof text, format, arguments);
    va_end(arguments);
    if (run->options.note != NULL) run->options.note(text);
    else if (run->host != NULL) buf_put_lp(&run->host->notes, bytes_str(text));
}

void run_note_each(struct backup_run *run, struct bytes texts)
{
    if (texts.n == 0 || texts.p[texts.n - 1] != 0) return;
    for (const char *text; (text = repository_next_name(&texts)) != NULL;) run_note(run, "%s", text);
}

bool run_must_stop(struct backup_run *run)
{
    if (http_stop_is_due(run_stop(run)))
        run_fail(run, ST_STOPPED, &(struct error){ST_STOPPED, "the node has stopped the work"});
    return run->failed;
}

/* ---- requests ---- */

static void node_address(const struct backup_run *run, size_t node, char *out, size_t size)
{
    struct reader addresses = reader_of(run->cluster.addresses);
    struct bytes address = bytes_str(run->options.address);
    for (size_t i = 0; i < node % (run->cluster.node_count + 1); i++) address = reader_lp(&addresses);
    snprintf(out, size, "%.*s", (int)address.n, (const char *)address.p);
}

static enum status status_of(int http_status)
{
    if (http_status == 200) return ST_OK;
    return http_status == 503 ? ST_UNAVAILABLE : http_status == 404 || http_status == 410 ? ST_STALE : ST_DENIED;
}

static enum status refusal(const char *address, int status, struct bytes answer, struct error *err)
{
    json_t *object = json_loadb((const char *)answer.p, answer.n, 0, NULL);
    const char *why = json_string_value(json_object_get(object, "error"));
    enum status st = status_of(status);
    if (why != NULL) error_set(err, st, "%s%s", why, status == 401 ? " (--user NAME logs in)" : "");
    else error_set(err, st, "%s answered with HTTP status %d: is it a node of Cairn?", address, status);
    json_decref(object);
    return st;
}

static bool is_quick(const char *verb)
{
    return strcmp(verb, "hold") == 0 || strcmp(verb, "allows") == 0 || strcmp(verb, "locate") == 0 ||
           strncmp(verb, "record-", strlen("record-")) == 0;
}

enum status run_call_node(struct backup_run *run, const char *address, const char *verb, struct bytes message,
                          struct buf *out, struct error *err)
{
    char path[64];
    snprintf(path, sizeof path, BACKUP_ROUTE "%s", verb);
    struct http_call_options options = {address,
                                        "POST",
                                        path,
                                        "Content-Type: " BACKUP_CONTENT_TYPE "\r\n",
                                        message,
                                        BACKUP_MESSAGE_MAX,
                                        is_quick(verb) ? QUICK_NS : ANSWER_NS};
    int status = http_call_wait_until(run->options.loop, options, run_stop(run), out, err);
    (void)run_must_stop(run);
    if (status == 0) return run->cluster.node_count != 0 ? ST_UNAVAILABLE : ST_IO; /* probably a wrong address */
    return status == 200 ? ST_OK : refusal(address, status, buf_view(out), err);
}

static enum status call_node(struct backup_run *run, size_t node, const char *verb, struct bytes message,
                             struct buf *out, struct error *err)
{
    char address[300];
    if (run->host != NULL) {
        enum status st = status_of(run->host->serve(run->host, verb, message, out, err));
        (void)run_must_stop(run);
        return st;
    }
    node_address(run, node, address, sizeof address);
    return run_call_node(run, address, verb, message, out, err);
}

enum status run_call(struct backup_run *run, const char *verb, struct buf *body, struct buf *out, struct error *err)
{
    struct buf message = {0}, ignored = {0};
    uint64_t began_ns = run_now_ns(run);
    enum status st;
    buf_put(&message, run->cluster.cluster_id, CLUSTER_ID_BYTES);
    large_put(&message, buf_view(body), body);
    buf_deinit(body);
    for (uint64_t pause_ns = PAUSE_NS_MIN;; pause_ns = MIN(2 * pause_ns, PAUSE_NS_MAX)) {
        size_t node = run->node;
        st = call_node(run, node, verb, buf_view(&message), out != NULL ? out : &ignored, err);
        if (st != ST_UNAVAILABLE || run->failed || run_now_ns(run) - began_ns > run->options.patience_ns) break;
        if (run->node == node) run->node++;
        fiber_sleep(pause_ns);
    }
    buf_deinit(&message);
    buf_deinit(&ignored);
    return st;
}

enum status run_take_inventory(struct backup_run *run, struct bytes encoded)
{
    struct inventory inventory;
    if (!inventory_decode(encoded, &inventory))
        return error_set(&run->err, ST_VERSION,
                         "the cluster's list of tables can't be read: use the version of Cairn that it runs");
    inventory_deinit(&run->cluster);
    run->cluster = inventory;
    return ST_OK;
}

enum status run_call_inventory(struct backup_run *run, const char *verb, struct buf *body)
{
    struct buf answer = {0};
    enum status st = run_call(run, verb, body, &answer, &run->err);
    if (st == ST_OK) st = run_take_inventory(run, buf_view(&answer));
    buf_deinit(&answer);
    return st;
}

enum status run_ask_version(struct backup_run *run, uint32_t *out)
{
    struct buf answer = {0};
    enum status st = run_call(run, "version", &(struct buf){0}, &answer, &run->err);
    struct reader in = reader_of(buf_view(&answer));
    *out = (uint32_t)reader_varint(&in);
    buf_deinit(&answer);
    if (st == ST_STALE || (st == ST_OK && *out < CLUSTER_VERSION_6))
        return error_set(&run->err, ST_UNSUPPORTED,
                         "the cluster is below version 6: use the version of Cairn that it runs, or upgrade it");
    return st;
}

struct table_reader table_reader_between(const struct inventory_table *table, hlc_t moment, struct bytes first,
                                         struct bytes last)
{
    struct partitioner by = table->definition.by;
    struct table_reader reader = {table, moment};
    struct point *until = &reader.until;
    export_position_put_key(by, first, &reader.position);
    place_of(by, last, until);
    if (until->n < POINT_UNIT_MAX) {
        until->unit[until->n++] = 0;
        return reader;
    }
    while (until->n != 0 && ++until->unit[until->n - 1] == 0) until->n--;
    if (until->n == 0) *until = point_of_slot(SLOT_ORDERED + 1);
    return reader;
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
    uint64_t default_bytes = reader->keys_only ? 4096 : 4 * (uint64_t)run->options.limits.block_bytes;
    buf_put_varint(&body, reader->page_bytes != 0 ? reader->page_bytes : default_bytes);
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
    uint64_t now = run_now_ns(run), credit_ns = MIN(now, NS_PER_S / 10);
    run->throttled_until_ns = MAX(run->throttled_until_ns, now - credit_ns) +
                              bytes * NS_PER_S / run->options.bytes_per_s;
    if (run->throttled_until_ns > now) fiber_sleep(run->throttled_until_ns - now);
}

void run_fail(struct backup_run *run, enum status st, const struct error *err)
{
    if (!run->failed) error_set(&run->err, st, "%s", err->text);
    run->failed = true;
}

struct parallel_work {
    struct backup_run *run;
    struct steps steps;
    bool fails_run;
    struct error failure;
    size_t next;
    unsigned running;
    struct fiber *waiter;
};

static void take_steps(void *ctx)
{
    struct parallel_work *work = ctx;
    while (!run_must_stop(work->run) && work->failure.status == ST_OK && work->next < work->steps.count) {
        struct error err = {0};
        enum status st = work->steps.step(work->steps.ctx, work->next++, &err);
        if (st != ST_OK && work->failure.status == ST_OK) error_set(&work->failure, st, "%s", err.text);
        if (st != ST_OK && work->fails_run) run_fail(work->run, st, &err);
    }
    work->running--;
    fiber_wake(work->waiter);
}

static void work_in_fibers(struct parallel_work *work)
{
    mem_reuse_request(); /* in the client for good, since only nodes call mem_reuse_tick */
    work->waiter = fiber_current();
    for (; work->running < MIN(work->steps.count, work->steps.fibers); work->running++)
        fiber_start(work->run->options.fibers, take_steps, work);
    while (work->running != 0) fiber_suspend();
}

enum status run_steps(struct backup_run *run, struct steps steps, struct error *err)
{
    struct parallel_work work = {run, steps};
    work_in_fibers(&work);
    if (work.failure.status != ST_OK) return error_set(err, work.failure.status, "%s", work.failure.text);
    return work.next == steps.count ? ST_OK : error_set(err, ST_UNAVAILABLE, "the task was stopped");
}

unsigned run_lanes(const struct backup_run *run)
{
    return run->options.parallel * (unsigned)MAX(run->task_node_count, 1);
}

enum status run_parallel(struct backup_run *run, size_t count,
                         enum status (*step)(void *ctx, size_t index, struct error *err), void *ctx)
{
    work_in_fibers(&(struct parallel_work){run, {count, run_lanes(run), step, ctx}, .fails_run = true});
    return run_must_stop(run) ? run->err.status : ST_OK;
}

void run_begin_stage(struct backup_run *run, const char *stage, uint64_t total)
{
    run->progress.stage = stage;
    run->progress.done = 0;
    run->progress.total = total;
}

struct turn_waiter {
    struct fiber *fiber; /* NULL: it has the turn */
    struct turn_waiter *next;
};

void turn_take(struct turns *turns)
{
    struct turn_waiter waiter = {fiber_current()}, **last = &turns->first;
    if (!turns->taken) {
        turns->taken = true;
        return;
    }
    while (*last != NULL) last = &(*last)->next;
    *last = &waiter;
    while (waiter.fiber != NULL) fiber_suspend();
}

void turn_give(struct turns *turns)
{
    struct turn_waiter *waiter = turns->first;
    ASSERT(turns->taken);
    turns->taken = waiter != NULL;
    if (waiter == NULL) return;
    turns->first = waiter->next;
    fiber_wake(waiter->fiber);
    waiter->fiber = NULL;
}
