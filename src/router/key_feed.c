/* key_feed.c - see key_feed.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each part asks the partition that has its first point, and learns from the answer where that ends. `arrange` then adds parts for
 * what a split has left uncovered, and removes those that a merge has covered. Whenever a part comes to answer for other points than
 * before, that counts as a loss, so nothing depends on the order in which the parts learn of it. */
#include "router/key_feed.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build.h"

#define BUSY_BYTES \
    256u /* after so large an answer the next question waits a moment, so that batches grow with the load */
#define BUSY_PAUSE_NS NS_PER_MS
#define RETRY_NS      (100 * NS_PER_MS)

struct part {
    struct part *next; /* in the order of their points */
    struct key_feed *feed;
    struct point lo, hi;
    struct written_cursor cursor;
    struct request request;
    struct env_timer pause;
    bool is_asking;
    uint64_t asked_ns;
    uint64_t reported_ns; /* all that was applied before this time has been reported */
};

struct key_feed {
    struct key_feed_options options;
    struct env *env;
    uint32_t rows; /* catalog_table.rows that the parts are of */
    struct point end;
    struct part *parts;
    struct env_timer rearrange; /* an answer's callback can't cancel other requests */
    uint64_t lost_ns;           /* when it last reported a loss, which stands for all earlier changes */
    bool has_started;
};

bool key_feed_suits(const struct catalog_table *table)
{
    return table != NULL && !catalog_table_is_dropped(table) && !is_dealt(table->is.by);
}

bool key_feed_has_started(const struct key_feed *feed) { return feed->has_started; }

static void report_loss(struct key_feed *feed)
{
    const struct part *unanswered = feed->has_started ? NULL : feed->parts;
    while (unanswered != NULL && unanswered->cursor.list != 0) unanswered = unanswered->next;
    feed->has_started = unanswered == NULL;
    feed->lost_ns = env_now_ns(feed->env);
    feed->options.lost(feed->options.ctx);
}

static void on_answer(struct request *request)
{
    struct part *part = CONTAINER_OF(request, struct part, request);
    struct key_feed *feed = part->feed;
    struct written_answer answer;
    part->is_asking = false;
    if (request->status != ST_OK || !written_answer_get(request->result, &answer) ||
        point_compare(&request->seen_hi, &part->lo) <= 0) {
        env_timer_start(&part->pause, RETRY_NS);
        return;
    }
    bool has_moved = !point_equal(&request->seen_hi, &part->hi) && !MUTATION("feed_ignores_split");
    if (has_moved) {
        part->hi = request->seen_hi;
        env_timer_start(&feed->rearrange, 0);
    }
    part->cursor = answer.next;
    if (has_moved || answer.flags & WRITTEN_LOST) report_loss(feed);
    struct reader keys = reader_of(answer.keys);
    for (struct written_key key; written_key_next(&keys, &key);) feed->options.changed(feed->options.ctx, key);
    bool is_complete = !(answer.flags & WRITTEN_MORE);
    if (is_complete) part->reported_ns = part->asked_ns;
    env_timer_start(&part->pause, is_complete && answer.keys.n >= BUSY_BYTES ? BUSY_PAUSE_NS : 0);
}

static void ask(struct env_timer *timer)
{
    struct part *part = CONTAINER_OF(timer, struct part, pause);
    struct key_feed *feed = part->feed;
    struct buf body = part->request.body;
    ASSERT(!part->is_asking);
    buf_clear(&body);
    written_question_put(part->cursor, &body);
    part->is_asking = true;
    part->asked_ns = env_now_ns(feed->env);
    part->request = (struct request){.kind = REQUEST_AWAIT,
                                     .table = feed->options.table,
                                     .of_rows = feed->rows,
                                     .at = part->lo,
                                     .opcode = KV_WRITTEN,
                                     .op_flags = OP_READ,
                                     .body = body,
                                     .since_ns = part->asked_ns,
                                     .done = on_answer};
    gate_submit(feed->options.gate, &part->request);
}

/* The map only saves round trips: the first answer says where the part ends. */
static void insert_part(struct key_feed *feed, struct part **at, const struct point *lo)
{
    const struct gate_partition *known = gate_partition_of(feed->options.gate, feed->options.table, lo);
    struct part *part = mem_alloc(sizeof *part);
    *part = (struct part){.next = *at, .feed = feed, .lo = *lo, .hi = *at != NULL ? (*at)->lo : feed->end};
    if (known != NULL && point_compare(lo, &known->hi) < 0 && point_compare(&known->hi, &part->hi) < 0)
        part->hi = known->hi;
    ASSERT(point_compare(&part->lo, &part->hi) < 0);
    *at = part;
    env_timer_init(gate_loop(feed->options.gate), &part->pause, ask);
    env_timer_start(&part->pause, 0);
}

static void remove_part(struct part **at)
{
    struct part *part = *at;
    *at = part->next;
    if (part->is_asking) gate_cancel(part->feed->options.gate, &part->request);
    env_timer_stop(&part->pause);
    buf_deinit(&part->request.body);
    mem_free(part);
}

/* Makes the parts cover each point of the table once. */
static void arrange(struct env_timer *timer)
{
    struct key_feed *feed = CONTAINER_OF(timer, struct key_feed, rearrange);
    for (struct part *part = feed->parts; part != NULL; part = part->next) {
        while (part->next != NULL && point_compare(&part->next->lo, &part->hi) < 0) remove_part(&part->next);
        if (point_compare(&part->hi, part->next != NULL ? &part->next->lo : &feed->end) < 0)
            insert_part(feed, &part->next, &part->hi);
    }
}

static void follow_rows(struct key_feed *feed, const struct catalog_table *table)
{
    struct point first;
    while (feed->parts != NULL) remove_part(&feed->parts);
    feed->rows = table->rows;
    place_all(table->is.by, &first, &feed->end);
    insert_part(feed, &feed->parts, &first);
    arrange(&feed->rearrange);
}

struct key_feed *key_feed_new(const struct key_feed_options *options)
{
    const struct catalog_table *table = gate_table(options->gate, options->table);
    ASSERT(key_feed_suits(table));
    struct key_feed *feed = mem_alloc(sizeof *feed);
    *feed = (struct key_feed){.options = *options, .env = env_loop_env(gate_loop(options->gate))};
    feed->lost_ns = env_now_ns(feed->env);
    env_timer_init(gate_loop(options->gate), &feed->rearrange, arrange);
    follow_rows(feed, table);
    return feed;
}

void key_feed_free(struct key_feed *feed)
{
    while (feed->parts != NULL) remove_part(&feed->parts);
    env_timer_stop(&feed->rearrange);
    mem_free(feed);
}

void key_feed_tick(struct key_feed *feed)
{
    const struct catalog_table *table = gate_table(feed->options.gate, feed->options.table);
    uint64_t now_ns = env_now_ns(feed->env), reported_ns = now_ns;
    if (key_feed_suits(table) && table->rows != feed->rows) follow_rows(feed, table);
    for (const struct part *part = feed->parts; part != NULL; part = part->next)
        reported_ns = MIN(reported_ns, part->reported_ns);
    if (now_ns < MAX(reported_ns, feed->lost_ns) + KEY_FEED_SILENCE_NS) return;
    feed->has_started = true;
    report_loss(feed);
}
