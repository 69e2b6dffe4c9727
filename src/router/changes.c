/* changes.c - follows what changes in a table.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   ASKING  each part of the table is asked; then what is closed is the answer, or, while there is none and it may wait,
 *   PAUSED  something has changed that is not closed yet: once more in a moment
 *   WAITING a read awaits a change in each part (REQUEST_AWAIT). Some seconds later it says up to when there was none, and is sent anew
 *
 * A part is an interval of the table's points: a partition, as far as is known. An answer says where the partition really ended; what is
 * left is a part of its own. So each point is asked for once, whatever is split or merged meanwhile. */
#include "router/changes.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build.h"
#include "model/kv/kv_changes.h"
#include "model/result.h"

#define PARTS_AT_ONCE  64u
#define BYTES_MAX      (8u << 20)   /* of what is asked for at once, from all partitions */
#define PART_BYTES     (256u << 10) /* an answer ends with the time that reaches it */
#define PART_BYTES_MIN (4u << 10)
#define PAUSE_MIN_NS   (1 * NS_PER_MS)
#define PAUSE_MAX_NS   (20 * NS_PER_MS)
#define BEGIN_NS       (3 * NS_PER_S) /* so long it waits until all partitions of a new table keep history */
#define BEHIND_NS      NS_PER_S       /* so long an answer waits for partitions whose clocks are behind others */

enum state { IDLE, ASKING, PAUSED, WAITING, ENDING };

struct part {
    struct request request;
    struct changes *changes;
    struct point lo, hi;
    hlc_t upto; /* there is nothing to tell at or below it */
    bool asked, running;
    /* the answer */
    hlc_t closed;
    hlc_t kept_from; /* if it begins now: the watermark; UINT64_MAX: the partition keeps no history yet */
    bool more;
    struct buf list; /* encoded */
    uint64_t count;
};

/* A change in the answers; then those to be given. */
struct item {
    struct change is;
    const struct part *part;
    size_t number; /* in its part's answer */
};

struct changes {
    struct changes_options o;
    struct buf text;
    enum state state;
    bool wait, freed;
    bool again; /* WAITING: something has come, or moved */
    hlc_t upto; /* 0: not known yet, it begins now */
    hlc_t seen; /* the latest change in the first answers of a call: 0: there are none yet */
    struct env_timer timer;
    uint64_t pause_ns, since_ns;
    uint64_t epoch; /* of the catalog that the parts are of */
    bool by_key;    /* the key has one place: its history is asked for */
    struct part **parts;
    size_t part_count, part_cap, running;
    struct item *items;
    size_t count;
    struct error err;
};

/* ---- times ---- */

#define COUNTERS (1ull << HLC_LOGICAL_BITS)

size_t changes_put_time(hlc_t ts, char out[CHANGES_TIME_MAX])
{
    size_t n = u64_to_text(hlc_ms(ts), out);
    out[n++] = '-';
    return n + u64_to_text(ts % COUNTERS, out + n);
}

bool changes_take_time(struct bytes text, hlc_t *out)
{
    const uint8_t *dash = text.n != 0 ? memchr(text.p, '-', text.n) : NULL;
    uint64_t ms, counter = 0;
    size_t n = dash != NULL ? (size_t)(dash - text.p) : text.n;
    if (!bytes_to_u64(bytes_of(text.p, n), &ms) || ms >= 1ull << (63 - HLC_LOGICAL_BITS)) return false;
    if (dash != NULL && (!bytes_to_u64(bytes_of(dash + 1, text.n - n - 1), &counter) || counter >= COUNTERS))
        return false;
    *out = hlc_from_ms(ms) + counter;
    if (dash == NULL && *out != 0) --*out; /* what is of that millisecond comes behind */
    return true;
}

static uint64_t now_ns(const struct changes *c) { return env_now_ns(env_loop_env(gate_loop(c->o.gate))); }

/* ---- parts ---- */

static struct part *add_part(struct changes *c, const struct point *lo, const struct point *hi, hlc_t upto)
{
    if (c->part_count == c->part_cap) {
        c->part_cap = c->part_cap != 0 ? 2 * c->part_cap : 4;
        c->parts = mem_realloc(c->parts, c->part_cap * sizeof(struct part *));
    }
    struct part *p = c->parts[c->part_count++] = mem_zalloc(sizeof *p);
    *p = (struct part){.changes = c, .lo = *lo, .hi = *hi, .upto = upto};
    return p;
}

static void drop_parts(struct changes *c)
{
    ASSERT(c->running == 0);
    for (size_t i = 0; i < c->part_count; i++) {
        buf_deinit(&c->parts[i]->request.body);
        buf_deinit(&c->parts[i]->list);
        mem_free(c->parts[i]);
    }
    c->part_count = 0;
}

/* By the newest map. */
static void make_parts(struct changes *c, const struct catalog_table *t)
{
    struct gate_map map;
    struct point at, end;
    drop_parts(c);
    c->epoch = gate_epoch(c->o.gate);
    c->by_key = c->o.key && !is_dealt(t->is.by);
    if (c->by_key) {
        place_of(t->is.by, buf_view(&c->text), &at);
        add_part(c, &at, &at, c->upto);
        return;
    }
    place_all(t->is.by, &at, &end);
    gate_map(c->o.gate, c->o.table, &map);
    for (size_t i = 0; i < map.partition_count; i++) {
        const struct point *hi = &map.partitions[i].hi;
        if (point_compare(hi, &at) <= 0) continue;
        add_part(c, &at, hi, c->upto);
        at = *hi;
    }
    if (point_compare(&at, &end) < 0) add_part(c, &at, &end, c->upto);
}

/* ---- ends ---- */

static void really_free(struct changes *c)
{
    drop_parts(c);
    mem_free(c->parts);
    mem_free(c->items);
    buf_deinit(&c->text);
    mem_free(c);
}

static void end_later(struct changes *c)
{
    c->state = ENDING;
    env_timer_start(&c->timer, 0);
}

static void fail(struct changes *c, enum status st, const char *text)
{
    if (c->err.status == ST_OK) error_set(&c->err, st, "%s", text);
}

/* Takes back what waits. */
static void cancel_awaits(struct changes *c)
{
    for (size_t i = 0; i < c->part_count; i++) {
        struct part *p = c->parts[i];
        if (!p->running) continue;
        gate_cancel(c->o.gate, &p->request);
        p->running = false;
        c->running--;
    }
}

hlc_t changes_upto(const struct changes *c)
{
    hlc_t least = UINT64_MAX;
    if (c->state != WAITING) return c->upto;
    for (size_t i = 0; i < c->part_count; i++) least = MIN(least, c->parts[i]->upto);
    return least;
}

static void stop_waiting(struct changes *c)
{
    c->upto = changes_upto(c);
    cancel_awaits(c);
}

/* ---- asking ---- */

static void fill(struct changes *c, struct part *p, uint8_t how, void (*done)(struct request *r))
{
    struct buf body = p->request.body;
    struct kv_changes ask = {.text = buf_view(&c->text),
                             .from = p->upto,
                             .count_max = (uint32_t)MIN(c->o.count_max, UINT32_MAX),
                             .bytes_max = (uint32_t)MAX(MIN(BYTES_MAX / c->part_count, PART_BYTES), PART_BYTES_MIN),
                             .how = how,
                             .only = c->o.key,
                             .first = p->lo,
                             .end = p->hi};
    buf_clear(&body);
    if (c->by_key) kv_build_key_changes(&body, &ask);
    else kv_build_changes(&body, &ask);
    p->request = (struct request){.kind = how == KV_CHANGES_WAIT ? REQUEST_AWAIT : REQUEST_READ,
                                  .table = c->o.table,
                                  .at = p->lo,
                                  .opcode = c->by_key ? KV_KEY_CHANGES : KV_CHANGES,
                                  .op_flags = OP_READ,
                                  .body = body,
                                  .since_ns = c->since_ns,
                                  .done = done};
    p->running = true;
    c->running++;
    gate_submit(c->o.gate, &p->request);
}

/* False: it is an error, or malformed. */
static bool take_answer(struct changes *c, struct part *p, const struct request *r)
{
    struct reader in = reader_of(r->result);
    struct result head, closed, floor, more, list;
    char text[200], time[CHANGES_TIME_MAX];
    if (r->status != ST_OK) {
        fail(c, r->status, r->err.text);
        return false;
    }
    if (!result_next(&in, &head) || head.tag != 'a' || !result_next(&in, &closed) || !result_next(&in, &floor) ||
        !result_next(&in, &more) || !result_next(&in, &list) || list.tag != 'a') {
        snprintf(text, sizeof text, "%.*s", head.tag == 'e' ? (int)MIN(head.bytes.n, 190u) : 0,
                 (const char *)head.bytes.p);
        fail(c, ST_INVALID, head.tag == 'e' ? text : "unexpected result");
        return false;
    }
    if (floor.number > 0) {
        int n = (int)changes_put_time((hlc_t)floor.number, time);
        snprintf(text, sizeof text,
                 "some changes since then are no longer kept: the earliest time to resume from is %.*s", n, time);
        fail(c, ST_STALE, text);
    } else if (floor.number < 0 && (c->upto != 0 || now_ns(c) >= c->since_ns + BEGIN_NS)) {
        fail(c, ST_UNSUPPORTED, "the table keeps no history yet: try again in a moment");
    }
    p->closed = (hlc_t)closed.number;
    p->more = more.number != 0;
    p->count = list.count / 3;
    struct result watermark;
    bool told = c->upto == 0 && list.count == 0 && result_next(&in, &watermark);
    p->kept_from = floor.number < 0 ? UINT64_MAX : told ? (hlc_t)watermark.number : 0;
    buf_clear(&p->list);
    buf_put(&p->list, in.p, reader_left(&in));
    return floor.number == 0;
}

static void pump(struct changes *c);

static void on_answer(struct request *r)
{
    struct part *p = CONTAINER_OF(r, struct part, request);
    struct changes *c = p->changes;
    p->running = false;
    c->running--;
    if (c->freed) {
        if (c->running == 0) really_free(c);
        return;
    }
    if (take_answer(c, p, r) && !c->by_key && point_compare(&r->seen_hi, &p->hi) < 0) {
        struct point end = p->hi;
        p->hi = r->seen_hi;
        add_part(c, &p->hi, &end, p->upto);
    }
    pump(c);
}

static void pump(struct changes *c)
{
    uint8_t how = c->upto == 0 ? KV_CHANGES_NONE : KV_CHANGES_NOW;
    for (size_t i = 0; i < c->part_count && c->running < PARTS_AT_ONCE && c->err.status == ST_OK; i++) {
        struct part *p = c->parts[i];
        if (p->asked) continue;
        p->asked = true;
        fill(c, p, how, on_answer);
    }
    if (c->running == 0) env_timer_start(&c->timer, 0); /* all have answered */
}

static void begin_round(struct changes *c)
{
    const struct catalog_table *t = gate_table(c->o.gate, c->o.table);
    char text[400];
    c->state = ASKING;
    c->again = false;
    if (gate_epoch(c->o.gate) == 0) {
        fail(c, ST_UNAVAILABLE, "this node does not know the tables yet");
    } else if (t == NULL) {
        fail(c, ST_NOT_FOUND, "there is no such table any more");
    } else if (t->is.by.kind == EVERYWHERE) {
        fail(c, ST_UNSUPPORTED,
             "changes can't be followed in a multi table: its writes have no leader that orders them");
    } else if (t->is.retention_ms == 0) {
        snprintf(
            text, sizeof text,
            "table '%s' keeps no history, which is where its changes are read from: cairn table alter %s --retention 1h",
            t->is.name, t->is.name);
        fail(c, ST_UNSUPPORTED, text);
    }
    if (t == NULL || c->err.status != ST_OK) {
        end_later(c);
        return;
    }
    if (c->epoch != gate_epoch(c->o.gate)) make_parts(c, t);
    for (size_t i = 0; i < c->part_count; i++) c->parts[i]->asked = false;
    pump(c);
}

/* ---- putting the answers together ---- */

static int by_time(const void *x, const void *y)
{
    const struct item *a = x, *b = y;
    if (a->is.ts != b->is.ts) return a->is.ts < b->is.ts ? -1 : 1;
    if (a->part != b->part) return point_compare(&a->part->lo, &b->part->lo);
    return a->number < b->number ? -1 : a->number > b->number;
}

static bool gather(struct changes *c)
{
    size_t total = 0;
    for (size_t i = 0; i < c->part_count; i++) total += c->parts[i]->count;
    c->items = mem_realloc(c->items, MAX(total, 1) * sizeof *c->items);
    for (size_t i = 0; i < c->part_count; i++) {
        struct part *p = c->parts[i];
        struct reader in = reader_of(buf_view(&p->list));
        for (size_t k = 0; k < p->count; k++) {
            struct result ts, what, key;
            if (!result_next(&in, &ts) || !result_next(&in, &what) || !result_next(&in, &key) || key.tag != 'b')
                return false;
            c->items[c->count++] = (struct item){
                .is = {(hlc_t)ts.number, (uint8_t)what.number, key.bytes}, .part = p, .number = k};
        }
    }
    if (c->count != 0) qsort(c->items, c->count, sizeof *c->items, by_time);
    return true;
}

static hlc_t closed_upto(const struct changes *c)
{
    hlc_t closed = UINT64_MAX;
    for (size_t i = 0; i < c->part_count; i++) closed = MIN(closed, c->parts[i]->closed);
    return closed;
}

/* Who does not wait gets all that was there when he asked: is some of it not closed yet, for a partition's clock is behind? */
static bool is_behind(struct changes *c)
{
    hlc_t closed = closed_upto(c);
    if (c->wait || c->count == 0) return false;
    if (c->seen == 0) c->seen = c->items[c->count - 1].is.ts;
    bool enough = c->count >= c->o.count_max && c->items[c->o.count_max - 1].is.ts <= closed;
    return closed < c->seen && !enough && now_ns(c) < c->since_ns + BEHIND_NS;
}

/* A follower that begins now does so at the earliest of the partitions' clocks. Each partition of a new table starts its
 * history at a time of its own, which that must not be before. */
static bool begins_too_early(const struct changes *c)
{
    hlc_t closed = closed_upto(c);
    for (size_t i = 0; i < c->part_count && c->upto == 0; i++)
        if (c->parts[i]->kept_from > closed)
            return c->parts[i]->kept_from == UINT64_MAX || now_ns(c) < c->since_ns + BEGIN_NS;
    return false;
}

/* Keeps what is closed, and not too much of it. True: that was not all. */
static bool close_items(struct changes *c)
{
    size_t n = 0, all = c->count;
    hlc_t closed = closed_upto(c);
    while (n < all && (c->items[n].is.ts <= closed || MUTATION("changes_not_closed"))) n++;
    if (n > c->o.count_max) {
        n = c->o.count_max;
        while (n < all && c->items[n].is.ts == c->items[n - 1].is.ts) n++;
        closed = MIN(closed, c->items[n - 1].is.ts);
    }
    /* Where all that was told is given, the part need not look there again. */
    bool begins = c->upto == 0;
    for (size_t i = 0; i < c->part_count; i++) c->parts[i]->upto = begins ? closed : MAX(closed, c->parts[i]->closed);
    for (size_t i = n; i < all; i++) ((struct part *)c->items[i].part)->upto = closed;
    c->upto = closed;
    c->count = n;
    return n < all;
}

static void begin_waiting(struct changes *c)
{
    c->state = WAITING;
    for (size_t i = 0; i < c->part_count; i++) c->parts[i]->asked = false;
    env_timer_start(&c->timer, 0);
}

static void pause_a_moment(struct changes *c)
{
    c->state = PAUSED;
    env_timer_start(&c->timer, c->pause_ns);
    c->pause_ns = MIN(2 * c->pause_ns, PAUSE_MAX_NS);
}

static void end_round(struct changes *c)
{
    bool more = false, kept = false;
    c->count = 0;
    if (c->err.status == ST_OK && !gather(c)) fail(c, ST_INVALID, "unexpected result");
    for (size_t i = 0; i < c->part_count; i++) more = more || c->parts[i]->more;
    if (c->err.status == ST_OK && !more && (is_behind(c) || begins_too_early(c))) {
        pause_a_moment(c);
        return;
    }
    if (c->err.status == ST_OK) kept = close_items(c);
    if (c->err.status != ST_OK) c->count = 0;
    if (c->err.status != ST_OK || c->count != 0 || (!c->wait && !more)) {
        end_later(c);
    } else if (more) {
        begin_round(c);
    } else if (kept) {
        pause_a_moment(c);
    } else {
        begin_waiting(c);
    }
}

/* ---- waiting ---- */

static void on_awaited(struct request *r)
{
    struct part *p = CONTAINER_OF(r, struct part, request);
    struct changes *c = p->changes;
    p->running = false;
    c->running--;
    bool told = take_answer(c, p, r), whole = c->by_key || point_compare(&r->seen_hi, &p->hi) >= 0;
    if (told && whole && p->count == 0 && !p->more) p->upto = MAX(p->upto, p->closed);
    else c->again = true;
    p->asked = false;
    env_timer_start(&c->timer, 0); /* the others can't be taken back from here */
}

static void await_all(struct changes *c)
{
    c->pause_ns = PAUSE_MIN_NS;
    for (size_t i = 0; i < c->part_count; i++) {
        struct part *p = c->parts[i];
        if (p->asked) continue;
        p->asked = true;
        fill(c, p, KV_CHANGES_WAIT, on_awaited);
    }
}

static void on_timer(struct env_timer *timer)
{
    struct changes *c = CONTAINER_OF(timer, struct changes, timer);
    switch (c->state) {
    case ASKING: end_round(c); break;
    case PAUSED: begin_round(c); break;
    case WAITING:
        if (!c->again) {
            await_all(c);
            break;
        }
        stop_waiting(c);
        if (c->err.status == ST_OK) begin_round(c);
        else end_later(c);
        break;
    case ENDING:
        c->state = IDLE;
        c->o.done(c->o.ctx, c);
        break;
    case IDLE: ASSERT(false);
    }
}

/* ---- the interface ---- */

struct changes *changes_new(const struct changes_options *options)
{
    ASSERT(options->count_max != 0);
    struct changes *c = mem_zalloc(sizeof *c);
    c->o = *options;
    c->upto = options->from;
    buf_put_bytes(&c->text, options->text);
    env_timer_init(gate_loop(options->gate), &c->timer, on_timer);
    return c;
}

void changes_free(struct changes *c)
{
    if (c == NULL) return;
    env_timer_stop(&c->timer);
    if (c->state == WAITING) cancel_awaits(c);
    c->freed = true;
    if (c->running == 0) really_free(c); /* else with the last answer */
}

void changes_next(struct changes *c, bool wait)
{
    ASSERT(c->state == IDLE);
    c->wait = wait;
    c->count = 0;
    c->err = (struct error){0};
    c->pause_ns = PAUSE_MIN_NS;
    c->since_ns = now_ns(c);
    c->seen = 0;
    begin_round(c);
}

void changes_wait_no_more(struct changes *c)
{
    c->wait = false;
    if (c->state != WAITING && c->state != PAUSED) return; /* it ends with its round */
    if (c->state == WAITING) stop_waiting(c);
    c->count = 0;
    end_later(c);
}

const struct error *changes_error(const struct changes *c) { return &c->err; }
size_t changes_count(const struct changes *c) { return c->count; }
struct change changes_at(const struct changes *c, size_t i) { return c->items[i].is; }
