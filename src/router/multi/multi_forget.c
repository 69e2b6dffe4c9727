/* multi_forget.c - see multi_forget.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   RESTING ──timer──► FINDING ──page after page, all replicas──► FENCING ──all──► FORGETTING ──► FINDING, or the next set at this one's end
 *                         └── nothing was found, or somebody did not answer ──► the next set; after the last one RESTING
 *
 * A replica that misses FORGETTING is left alone with the tombstone. Anti-entropy gives it back to the others, and a later round purges it. */
#include "router/multi/multi_forget.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog.h"
#include "model/kv/kv_build.h"
#include "model/result.h"
#include "router/multi/multi_page.h"
#include "router/multi/multi_set.h"

#define PAGE_KEYS  512u
#define FOUND_MAX  4096u /* keys that go at a time */
#define REST_TIMES 20u   /* looking for deleted keys goes through all keys: at most one part in so many of the time */

enum step { RESTING, FINDING, FENCING, FORGETTING };

struct replica_asked {
    struct multi_forget *all;
    struct request request;
    struct buf result;
    bool ok;
};

struct multi_forget {
    struct gate *gate;
    struct env_timer timer;
    uint64_t round_ns;
    uint64_t asked_ns, took_ns; /* when the page was asked for that is awaited; those of this round */
    struct replica_asked asked[TABLE_REPLICAS_MAX];
    unsigned count, running;
    enum step step;
    bool stopped;
    struct multi_cursor own;
    uint64_t from;    /* hash48 */
    struct buf found; /* as MERGE_FORGET has them */
    uint64_t found_count;
};

static void ask_all(struct multi_forget *f, enum step step);

static void next_set(struct multi_forget *f)
{
    buf_clear(&f->found);
    f->found_count = f->from = 0;
    while (multi_next_here(f->gate, definition_merges, &f->own)) {
        if (f->own.replica != 0) continue;
        if (multi_set_has_stranded(f->gate, &f->own.set) && !MUTATION("purged_while_stranded")) continue;
        ask_all(f, FINDING);
        return;
    }
    f->step = RESTING;
    env_timer_start(&f->timer, MAX(f->round_ns, REST_TIMES * f->took_ns));
}

static uint64_t now_ns(const struct multi_forget *f) { return env_now_ns(env_loop_env(gate_loop(f->gate))); }

static void on_answer(struct request *r);

static void ask_all(struct multi_forget *f, enum step step)
{
    static const uint16_t opcodes[] = {
        [FINDING] = KV_MERGE_PAGE, [FENCING] = KV_MERGE_FENCE, [FORGETTING] = KV_MERGE_FORGET};
    f->step = step;
    f->asked_ns = now_ns(f);
    f->count = f->own.set.replicas;
    ASSERT(f->count <= TABLE_REPLICAS_MAX);
    for (unsigned i = 0; i < f->count; i++) {
        struct replica_asked *one = &f->asked[i];
        struct request *r = &one->request;
        bool reads = step == FINDING;
        one->all = f;
        *r = multi_set_request(&f->own.set, i, reads ? REQUEST_READ : REQUEST_WRITE, opcodes[step], on_answer);
        if (reads) {
            kv_build_merge_page(&r->body, f->from, PAGE_END, KV_PAGE_DELETED, PAGE_KEYS);
        } else if (step == FENCING) {
            buf_put_lp(&r->body, BYTES_LIT(""));
        } else {
            buf_put_varint(&r->body, f->found_count);
            buf_put_bytes(&r->body, buf_view(&f->found));
        }
        f->running++;
        gate_submit(f->gate, r);
    }
}

/* Notes what all replicas have as deleted, with the same sum. False: somebody did not say. */
static bool take_pages(struct multi_forget *f)
{
    struct page pages[TABLE_REPLICAS_MAX];
    uint64_t until = PAGE_END;
    unsigned answered = 0;
    for (unsigned i = 0; i < f->count; i++) {
        if (!f->asked[i].ok || !page_open(&pages[answered], buf_view(&f->asked[i].result))) continue;
        until = MIN(until, pages[answered].next);
        answered++;
    }
    if (answered == 0 || (answered < f->count && !MUTATION("tombstone_purged_early"))) return false;
    for (; pages[0].row.at < until; page_step(&pages[0])) {
        const struct page_row *row = &pages[0].row;
        unsigned same = 1;
        for (unsigned i = 1; i < answered; i++) {
            while (page_compare(&pages[i].row, row) < 0) page_step(&pages[i]);
            same += page_compare(&pages[i].row, row) == 0 && pages[i].row.sum == row->sum;
        }
        if (row->sum == 0 || (same < f->count && !MUTATION("tombstone_purged_early"))) continue;
        uint8_t sum[8];
        put_u64(sum, row->sum);
        buf_put_lp(&f->found, row->key);
        buf_put_lp(&f->found, bytes_of(sum, sizeof sum));
        f->found_count++;
    }
    f->from = until;
    return true;
}

static void on_found(struct multi_forget *f)
{
    bool answered = take_pages(f), end = f->from == PAGE_END;
    if (answered) f->took_ns += now_ns(f) - f->asked_ns;
    if (answered && f->found_count != 0 && (end || f->found_count >= FOUND_MAX)) ask_all(f, FENCING);
    else if (answered && !end) ask_all(f, FINDING);
    else next_set(f);
}

static bool all_ok(const struct multi_forget *f)
{
    for (unsigned i = 0; i < f->count; i++) {
        struct reader r = reader_of(buf_view(&f->asked[i].result));
        struct result v;
        if (!f->asked[i].ok || !result_next(&r, &v) || v.tag != 'i') return false;
    }
    return true;
}

static void on_forgotten(struct multi_forget *f)
{
    f->found_count = 0;
    buf_clear(&f->found);
    if (f->from == PAGE_END) next_set(f);
    else ask_all(f, FINDING);
}

static void on_answer(struct request *r)
{
    struct replica_asked *one = CONTAINER_OF(r, struct replica_asked, request);
    struct multi_forget *f = one->all;
    one->ok = r->status == ST_OK && gate_answer_counts(f->gate, r);
    buf_clear(&one->result);
    if (one->ok) buf_put_bytes(&one->result, r->result);
    buf_deinit(&r->body);
    if (--f->running != 0 || f->stopped) return;
    switch (f->step) {
    case FINDING: on_found(f); break;
    case FENCING:
        if (all_ok(f) || MUTATION("tombstone_purged_early")) ask_all(f, FORGETTING);
        else next_set(f);
        break;
    case FORGETTING: on_forgotten(f); break;
    case RESTING: ASSERT(false);
    }
}

static void on_timer(struct env_timer *timer)
{
    struct multi_forget *f = CONTAINER_OF(timer, struct multi_forget, timer);
    f->took_ns = 0;
    next_set(f);
}

struct multi_forget *multi_forget_new(struct gate *g, uint64_t round_ns)
{
    struct multi_forget *f = mem_zalloc(sizeof *f);
    f->gate = g;
    f->round_ns = round_ns;
    env_timer_init(gate_loop(g), &f->timer, on_timer);
    env_timer_start(&f->timer, round_ns);
    return f;
}

void multi_forget_stop(struct multi_forget *f)
{
    f->stopped = true;
    env_timer_stop(&f->timer);
}

void multi_forget_free(struct multi_forget *f)
{
    if (f == NULL) return;
    ASSERT(f->running == 0);
    env_timer_stop(&f->timer);
    for (unsigned i = 0; i < TABLE_REPLICAS_MAX; i++) buf_deinit(&f->asked[i].result);
    buf_deinit(&f->found);
    mem_free(f);
}

size_t multi_forget_busy(const struct multi_forget *f) { return f->running; }
