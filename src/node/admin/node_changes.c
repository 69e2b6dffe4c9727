/* node_changes.c - what changes in a table, as server-sent events.
 * SPDX-License-Identifier: Apache-2.0
 *
 * GET /api/tables/NAME/changes[?prefix=P | ?key=K][&from=TIME]
 * Each event has the changes of one time, which is its id: {"time", "changes": [{"key", "is"} …]}. Ids without data come at times, so that
 * who was told nothing for long can go on from there. A client that comes back with Last-Event-ID misses nothing, and gets nothing
 * twice. Without that and `from` it begins now.
 * The next changes are read when the last ones have left: a slow client is behind, and nothing is kept for it. */
#include <stdio.h>

#include "base/mem.h"
#include "model/kv/kv_changes.h"
#include "node/admin/node_login.h"
#include "node/admin/node_pages.h"
#include "router/changes.h"

#define BATCH    1000u
#define BEAT_NS  (15 * NS_PER_S)
#define AGAIN_NS (200 * NS_PER_MS) /* after a partition could not be asked */

struct feed {
    struct http_exchange *exchange;
    struct changes *changes;
    const struct access *access;
    struct principal principal;
    char table[TABLE_NAME_MAX + 1];
    struct env_timer beat, again;
    bool streams; /* the answer has begun */
    bool full;    /* the next changes are read when the last ones have left */
    hlc_t told;   /* the last id */
};

static void feed_free(void *ctx)
{
    struct feed *f = ctx;
    env_timer_stop(&f->beat);
    env_timer_stop(&f->again);
    changes_free(f->changes);
    mem_free(f);
}

static void on_again(struct env_timer *timer) { changes_next(CONTAINER_OF(timer, struct feed, again)->changes, true); }

static void on_room(void *ctx)
{
    struct feed *f = ctx;
    if (f->full) changes_next(f->changes, true);
    f->full = false;
}

static const struct http_stream_events events = {.room = on_room, .gone = feed_free};

static void put_id(struct feed *f, struct buf *out, hlc_t ts)
{
    char time[CHANGES_TIME_MAX];
    buf_printf(out, "id: %.*s\n", (int)changes_put_time(ts, time), time);
    f->told = ts;
}

/* All changes of one time, from the i-th on; returns how many. */
static size_t put_event(struct feed *f, size_t i, struct buf *out)
{
    const struct changes *c = f->changes;
    struct json j = {out, false};
    struct change is = changes_at(c, i);
    char time[CHANGES_TIME_MAX];
    hlc_t ts = is.ts;
    size_t n = 0;
    put_id(f, out, ts);
    buf_put(out, "data: ", 6);
    json_begin_object(&j, NULL);
    json_put_bytes(&j, "time", bytes_of(time, changes_put_time(ts, time)));
    json_begin_array(&j, "changes");
    for (; i + n < changes_count(c) && (is = changes_at(c, i + n)).ts == ts; n++) {
        json_begin_object(&j, NULL);
        json_put_bytes(&j, "key", is.key);
        json_put_text(&j, "is", kv_change_name(is.what));
        json_end_object(&j);
    }
    json_end_array(&j);
    json_end_object(&j);
    buf_put(out, "\n\n", 2);
    return n;
}

static void on_beat(struct env_timer *timer)
{
    struct feed *f = CONTAINER_OF(timer, struct feed, beat);
    struct buf out = {0};
    hlc_t upto = changes_upto(f->changes);
    env_timer_start(&f->beat, BEAT_NS);
    if (f->full) return;
    if (upto > f->told) put_id(f, &out, upto);
    else buf_put(&out, ":\n", 2);
    buf_put(&out, "\n", 1);
    http_stream_put(f->exchange, buf_view(&out));
    buf_deinit(&out);
}

static bool for_now(enum status st) { return st == ST_UNAVAILABLE || st == ST_OVERLOADED || st == ST_TIMEOUT; }

/* False: the answer has ended. */
static bool put_failure(struct feed *f, const struct error *err)
{
    struct buf out = {0};
    if (f->streams && for_now(err->status)) {
        env_timer_start(&f->again, AGAIN_NS);
        return true;
    }
    if (f->streams) {
        struct json j = {&out, false};
        buf_printf(&out, "event: error\ndata: ");
        json_begin_object(&j, NULL);
        json_put_text(&j, "error", err->text);
        json_end_object(&j);
        buf_put(&out, "\n\n", 2);
        http_stream_put(f->exchange, buf_view(&out));
        http_stream_end(f->exchange);
    } else {
        int status = for_now(err->status)          ? 503
                     : err->status == ST_STALE     ? 410
                     : err->status == ST_NOT_FOUND ? 404
                                                   : 409;
        answer_error(f->exchange, status, err->text);
    }
    buf_deinit(&out);
    return false;
}

static void on_changes(void *ctx, struct changes *c)
{
    struct feed *f = ctx;
    struct buf out = {0};
    bool goes_on = true;
    struct error denied;
    if (access_check(f->access, f->principal, (struct access_object){ON_TABLE, f->table}, MAY_READ, &denied) != ST_OK) {
        goes_on = put_failure(f, &denied);
    } else if (changes_error(c)->status != ST_OK) {
        goes_on = put_failure(f, changes_error(c));
    } else {
        if (!f->streams) {
            http_header(f->exchange, "Cache-Control", "no-store");
            f->streams = goes_on = http_stream(f->exchange, "text/event-stream", &events, f);
            put_id(f, &out, changes_upto(c));
            buf_put(&out, "\n", 1);
            if (changes_count(c) != 0) buf_clear(&out);
            env_timer_start(&f->beat, BEAT_NS);
        }
        for (size_t i = 0; i < changes_count(c);) i += put_event(f, i, &out);
        f->full = goes_on && http_stream_put(f->exchange, buf_view(&out)) != 0;
        if (goes_on && !f->full) changes_next(c, true);
    }
    buf_deinit(&out);
    if (!goes_on) feed_free(f);
}

void changes_get(struct shard *s, struct http_exchange *x, const struct http_request *r, struct bytes table)
{
    char text[160], from[PARAMETER_BYTES], name[PARAMETER_BYTES];
    const struct catalog_table *t = gate_table_named(s->gate, data_project(http_data(x)), table);
    struct changes_options options = {.gate = s->gate, .count_max = BATCH, .done = on_changes};
    bool since = r->last_event_id.count != 0 || http_query(r->query, "from", from, sizeof from);
    struct bytes time = r->last_event_id.count != 0 ? r->last_event_id.value
                        : since                     ? bytes_str(from)
                                                    : (struct bytes){0};
    if (t == NULL) {
        snprintf(text, sizeof text, "there is no table '%.*s'", (int)MIN(table.n, TABLE_NAME_MAX),
                 (const char *)table.p);
        answer_error(x, 404, text);
        return;
    }
    if (!node_http_allows(x, r, (struct access_object){ON_TABLE, t->is.name}, MAY_READ)) return;
    if (since && (!changes_take_time(time, &options.from) || options.from == 0)) {
        answer_error(x, 400, "from and Last-Event-ID are the id of an event, or milliseconds since 1970");
        return;
    }
    options.key = http_query(r->query, "key", name, sizeof name);
    if (options.key || http_query(r->query, "prefix", name, sizeof name)) options.text = bytes_str(name);
    struct feed *f = mem_zalloc(sizeof *f);
    options.table = t->id;
    options.ctx = f;
    f->exchange = x;
    f->access = node_http_access(x);
    f->principal = r->principal;
    snprintf(f->table, sizeof f->table, "%s", t->is.name);
    f->changes = changes_new(&options);
    env_timer_init(s->loop, &f->beat, on_beat);
    env_timer_init(s->loop, &f->again, on_again);
    changes_next(f->changes, false);
}
