/* wakeup.c - keeps a reader's awaits at the leaders of its partitions.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Why no wake-up is lost. An await carries the reader's position, and a leader first compares that with its rows. So it does not
 * matter what was committed between the read and the await, or under another leader: the router sends the same await to the next.
 * A partition that has been split answers, and the next round follows the new map.
 *
 * An await of the last round may stand in for a new one that differs only by a later position: whatever is news for the new one is news
 * for the old one too. It does so only in the first half of its time. So the awaits of an idle reader end together, and wake it once. */
#include "data/changes/wakeup.h"

#include "base/mem.h"
#include "base/mutation.h"
#include "data/data_internal.h"
#include "model/txn/txn_await.h"
#include "model/view/version_log.h"
#include "replica/serve/long_awaits.h"

#define POLL_NS      (50 * NS_PER_MS)
#define BURST_NS     (20 * NS_PER_MS) /* of spacing, that a reader at rest has saved up */
#define LATE_NS      NS_PER_S         /* a round ends so long after its leaders should have answered */
#define ROUND_NS_MAX (AWAIT_MS_MAX * NS_PER_MS)

enum { AWAITS_MAX = 1024, KEY_BYTES_MAX = 1024 };
enum { PER_AWAIT_MS = 5000, REST_MS = 60000, REST_PER_AWAIT_MS = 15000 };

struct sent_await {
    struct link link;
    struct wakeup *wakeup;
    struct request request;
    size_t key_count;
    struct buf name;              /* what it waits for, without the position. If it is empty, the body tells */
    struct version_mark position; /* in a feed or a version log */
    uint64_t ends_ns;
    bool is_under_way, is_of_last_round;
};

struct wakeup {
    struct data *data;
    struct gate *gate; /* which outlives a project's data */
    struct fiber *waiter;
    uint64_t spacing_ns, earliest_ns;
    bool is_rest_allowed;
    struct wakeup_round {
        size_t await_count;
        struct map of_keys; /* partition id → the struct sent_await that takes its next key */
        bool is_sent, polls, was_answered;
        uint64_t sent_ns, due_ns;
        hlc_t time;
        struct buf feed_keys;
    } round;
    struct list awaits;  /* of the round */
    struct map standing; /* the hash of a name → an await of the last round; empty once this round has been sent */
};

static uint64_t now_ns(const struct wakeup *w) { return env_now_ns(w->data->env); }
static void due_by(struct wakeup *w, uint64_t ns) { w->round.due_ns = MIN(w->round.due_ns, ns); }
static uint64_t next_poll_ns(const struct wakeup *w) { return w->round.sent_ns + MAX(w->spacing_ns, POLL_NS); }

struct wakeup *wakeup_new(struct data *d)
{
    struct wakeup *w = mem_alloc(sizeof *w);
    *w = (struct wakeup){d, d->gate, .round.due_ns = UINT64_MAX};
    list_init(&w->awaits);
    return w;
}

/* NULL is fine. */
static void drop_await(struct sent_await *await)
{
    if (await == NULL) return;
    if (await->is_under_way) gate_cancel(await->wakeup->gate, &await->request);
    buf_deinit(&await->request.body);
    buf_deinit(&await->name);
    mem_free(await);
}

static void drop_standing(struct wakeup *w)
{
    uint64_t hash;
    void *await;
    for (size_t i = 0; map_each(&w->standing, &i, &hash, &await);) drop_await(await);
    map_deinit(&w->standing);
    w->standing = (struct map){0};
}

static struct bytes name_of(const struct sent_await *await)
{
    return buf_view(await->name.n != 0 ? &await->name : &await->request.body);
}

static uint64_t hash_of_name(uint32_t table, struct bytes name) { return hash64(name, table) | 1; }

static void end_round(struct wakeup *w)
{
    ASSERT(w->waiter == NULL);
    for (struct link *link; (link = list_pop_front(&w->awaits)) != NULL;) {
        struct sent_await *await = CONTAINER_OF(link, struct sent_await, link);
        await->is_of_last_round = true;
        /* The answer to a lone await may list the keys since its position. */
        if (!await->is_under_way || w->round.await_count == 1) drop_await(await);
        else drop_await(map_set(&w->standing, hash_of_name(await->request.table, name_of(await)), await));
    }
    map_deinit(&w->round.of_keys);
    buf_deinit(&w->round.feed_keys);
    w->round = (struct wakeup_round){.due_ns = UINT64_MAX};
}

void wakeup_free(struct wakeup *w)
{
    if (w == NULL) return;
    end_round(w);
    drop_standing(w);
    mem_free(w);
}

void wakeup_reset(struct wakeup *w, uint64_t spacing_ns)
{
    uint64_t now = now_ns(w);
    if (w->round.was_answered) w->earliest_ns = MIN(MAX(w->earliest_ns, now - MIN(now, BURST_NS)), now) + spacing_ns;
    w->spacing_ns = spacing_ns;
    end_round(w);
}

void wakeup_allow_rest(struct wakeup *w, bool is_allowed) { w->is_rest_allowed = is_allowed; }

bool wakeup_may_rest(const struct wakeup *w)
{
    return w != NULL && w->is_rest_allowed && !w->round.polls && w->round.await_count <= AWAITS_MAX;
}

static void on_answered(struct request *r)
{
    struct sent_await *await = CONTAINER_OF(r, struct sent_await, request);
    struct wakeup *w = await->wakeup;
    struct txn_answer answer;
    ASSERT(await->is_under_way && w->round.is_sent != await->is_of_last_round);
    await->is_under_way = false;
    if (await->is_of_last_round) return;
    if (r->status == ST_OK && txn_answer_get(r->result, &answer) &&
        (answer.verdict == VERDICT_OK || answer.verdict == VERDICT_BLOCKED)) {
        w->round.was_answered = true;
        w->round.time = MAX(w->round.time, answer.number);
        if (w->round.await_count == 1) buf_put_bytes(&w->round.feed_keys, answer.rest);
        due_by(w, w->earliest_ns);
    } else {
        due_by(w, next_poll_ns(w));
    }
    if (w->waiter != NULL) fiber_wake(w->waiter);
}

/* ---- what a round waits for ---- */

void wakeup_poll(struct wakeup *w)
{
    if (w != NULL) w->round.polls = true;
}

void wakeup_within(struct wakeup *w, uint64_t ns)
{
    if (w != NULL) due_by(w, now_ns(w) + MIN(ns, ROUND_NS_MAX));
}

/* False if the table's leaders can't be asked. The round then polls. */
static bool find_table(struct wakeup *w, uint32_t table, struct table_ref *out)
{
    struct error ignored;
    if (w == NULL) return false;
    ASSERT(!w->round.is_sent);
    bool found = w->round.await_count <= AWAITS_MAX && table_ref_of(w->data, table, out, &ignored) == ST_OK;
    if (!found) wakeup_poll(w);
    return found;
}

static struct sent_await *add_await(struct wakeup *w, uint32_t table, const struct point *at,
                                    enum await_subject subject)
{
    struct sent_await *await = mem_zalloc(sizeof *await);
    await->wakeup = w;
    await->request = (struct request){.kind = REQUEST_AWAIT,
                                      .table = table,
                                      .at = *at,
                                      .opcode = TXN_OP_AWAIT,
                                      .op_flags = OP_READ,
                                      .done = on_answered};
    txn_header_put(&(struct txn_header){.at = *at, .owner = 1}, &await->request.body);
    buf_put_u8(&await->request.body, (uint8_t)subject);
    list_push_back(&w->awaits, &await->link);
    w->round.await_count++;
    return await;
}

void wakeup_on_key(struct wakeup *w, uint32_t table, struct bytes key, hlc_t since)
{
    struct table_ref ref;
    if (!find_table(w, table, &ref)) return;
    struct point at = table_point(&ref, key);
    uint64_t partition_id = table_partition(w->data, &ref, &at).id;
    if (partition_id == 0 || key.n > KEY_BYTES_MAX) {
        wakeup_poll(w);
        return;
    }
    struct sent_await *await = map_get(&w->round.of_keys, partition_id);
    if (await == NULL || await->key_count == TXN_AWAIT_KEYS_MAX) {
        await = add_await(w, table, &at, AWAIT_KEYS);
        map_set(&w->round.of_keys, partition_id, await);
    }
    await->key_count++;
    buf_put_lp(&await->request.body, key);
    buf_put_varint(&await->request.body, since);
}

enum status wakeup_on_next_write(struct wakeup *w, struct data_session *s, uint32_t table, struct bytes key,
                                 struct error *err)
{
    struct table_ref ref;
    struct data_value value;
    if (!find_table(w, table, &ref)) return ST_OK;
    enum status st = data_get(s, table, &key, 1, DATA_NO_LOCK, DATA_KEYS_ONLY | DATA_LATEST, &value, err);
    if (st == ST_OK) wakeup_on_key(w, table, key, value.found ? value.version : value.read_at);
    return st;
}

void wakeup_on_rows(struct wakeup *w, uint32_t table, struct data_range range, uint64_t version_sum)
{
    struct table_ref ref;
    if (!find_table(w, table, &ref)) return;
    struct point at = table_point(&ref, range.lo);
    struct buf *body = &add_await(w, table, &at, AWAIT_ROWS)->request.body;
    buf_put_lp(body, range.lo);
    buf_put_lp(body, range.hi);
    buf_put_varint(body, version_sum);
}

/* A change lies where the partition began that applied it, so those of a range may lie anywhere before its end. */
void wakeup_on_feed(struct wakeup *w, uint32_t table, struct data_range range, hlc_t after)
{
    struct table_ref ref;
    struct point at, end;
    if (!find_table(w, table, &ref)) return;
    place_all(ref.by, &at, &end);
    if (range.hi.n != 0 && place_ordered(ref.by)) end = table_point(&ref, range.hi);
    while (point_compare(&at, &end) < 0 && w->round.await_count <= AWAITS_MAX) {
        struct sent_await *await = add_await(w, table, &at, AWAIT_FEED);
        struct buf *body = &await->request.body;
        at = table_partition(w->data, &ref, &at).hi;
        point_put(point_compare(&at, &end) < 0 ? &at : &end, body);
        buf_put_bytes(&await->name, buf_view(body));
        buf_put_varint(body, after);
        size_t range_at = body->n;
        buf_put_lp(body, range.lo);
        buf_put_lp(body, range.hi);
        buf_put(&await->name, body->p + range_at, body->n - range_at);
        await->position = version_mark_after(after);
    }
}

static void name_versions(const struct point *lo, const struct point *hi, hlc_t wanted, struct buf *out)
{
    point_put(lo, out);
    point_put(hi, out);
    buf_put_u64(out, wanted);
}

/* NULL: there is none. */
static struct sent_await *find_standing(const struct wakeup *w, uint32_t table, struct bytes name)
{
    struct sent_await *await = w->standing.count != 0 ? map_get(&w->standing, hash_of_name(table, name)) : NULL;
    if (await == NULL || await->request.table != table || !bytes_equal(name_of(await), name)) return NULL;
    return await->is_under_way || MUTATION("answered_await_stands") ? await : NULL;
}

bool wakeup_awaits_versions(const struct wakeup *w, uint32_t table, const struct point *lo, const struct point *hi)
{
    struct buf name = {0};
    name_versions(lo, hi, 0, &name);
    bool stands = find_standing(w, table, buf_view(&name)) != NULL;
    buf_deinit(&name);
    return stands;
}

void wakeup_on_versions(struct wakeup *w, uint32_t table, const struct point *lo, const struct point *hi,
                        const struct version_mark *mark, hlc_t wanted)
{
    struct table_ref ref;
    if (!find_table(w, table, &ref)) return;
    struct sent_await *await = add_await(w, table, lo, AWAIT_VERSIONS);
    struct buf *body = &await->request.body;
    name_versions(lo, hi, wanted, &await->name);
    await->position = *mark;
    buf_put_varint(body, wanted);
    point_put(hi, body);
    buf_put(body, mark->bytes, sizeof mark->bytes);
    buf_put_varint(body, 1);         /* bytes_max: one row is enough */
    buf_put_lp(body, BYTES_LIT("")); /* of any key */
    buf_put_lp(body, BYTES_LIT(""));
}

/* ---- waiting ---- */

static uint64_t round_ns(const struct wakeup *w)
{
    uint64_t count = w->round.await_count;
    uint64_t ms = w->is_rest_allowed ? REST_MS + count * REST_PER_AWAIT_MS
                  : count > 1        ? count * PER_AWAIT_MS
                                     : TXN_AWAIT_MS;
    return MIN(ms * NS_PER_MS, ROUND_NS_MAX);
}

/* Adds the await to the round, or one that stands in for it. */
static void send_await(struct wakeup *w, struct sent_await *await, uint64_t kept_ns)
{
    uint32_t table = await->request.table;
    struct sent_await *old = w->round.await_count > 1 ? find_standing(w, table, name_of(await)) : NULL;
    if (old != NULL && old->ends_ns >= w->round.sent_ns + kept_ns / 2 &&
        version_mark_compare(&old->position, &await->position) <= 0) {
        map_remove(&w->standing, hash_of_name(table, name_of(old)));
        old->is_of_last_round = false;
        list_push_back(&w->awaits, &old->link);
        drop_await(await);
        return;
    }
    await->is_under_way = true;
    await->ends_ns = w->round.sent_ns + kept_ns;
    await->request.since_ns = w->round.sent_ns;
    await->request.timeout_ns = kept_ns;
    list_push_back(&w->awaits, &await->link);
    gate_submit(w->gate, &await->request);
}

void wakeup_begin(struct wakeup *w)
{
    ASSERT(!w->round.is_sent);
    struct wakeup_round *round = &w->round;
    bool asks = round->await_count != 0 && round->await_count <= AWAITS_MAX && !w->data->stopping;
    round->is_sent = true;
    round->sent_ns = now_ns(w);
    due_by(w, round->polls || !asks ? next_poll_ns(w) : round->sent_ns + round_ns(w) + LATE_NS);
    /* If its withdrawal is lost, an await should not outlast the round by much. */
    uint64_t kept_ns = MIN(round_ns(w), round->due_ns - MIN(round->due_ns, round->sent_ns) + LATE_NS);
    for (size_t i = 0; asks && i < round->await_count; i++)
        send_await(w, CONTAINER_OF(list_pop_front(&w->awaits), struct sent_await, link), kept_ns);
    drop_standing(w);
}

bool wakeup_is_pending(const struct wakeup *w) { return w->round.is_sent && now_ns(w) < w->round.due_ns; }

uint64_t wakeup_attach(struct wakeup *w)
{
    ASSERT(w->waiter == NULL);
    if (!w->round.is_sent) wakeup_begin(w);
    w->waiter = fiber_current();
    uint64_t now = now_ns(w);
    return w->round.due_ns - MIN(now, w->round.due_ns);
}

void wakeup_detach(struct wakeup *w) { w->waiter = NULL; }

enum status wakeup_sleep(struct wakeup *w, struct data_session *s, uint64_t ns, struct error *err)
{
    uint64_t now = now_ns(w), until_ns = now + MIN(ns, UINT64_MAX / 2);
    enum status st;
    if (s->deadline_ns != 0) until_ns = MIN(until_ns, s->deadline_ns);
    wakeup_attach(w);
    s->sleeper = fiber_current();
    list_push_back(&s->data->sleepers, &s->in_sleepers);
    for (; (st = session_check(s, err)) == ST_OK && now < MIN(until_ns, w->round.due_ns); now = now_ns(w))
        fiber_suspend_for(MIN(until_ns, w->round.due_ns) - now);
    link_remove(&s->in_sleepers);
    s->sleeper = NULL;
    wakeup_detach(w);
    return st;
}

hlc_t wakeup_time(const struct wakeup *w) { return w->round.time; }

bool wakeup_feed_keys(const struct wakeup *w, struct bytes *out)
{
    *out = buf_view(&w->round.feed_keys);
    return w->round.await_count == 1 && w->round.time != 0;
}
