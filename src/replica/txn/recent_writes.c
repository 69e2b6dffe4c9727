/* recent_writes.c - lists the keys that a replica applies in the ranges that readers watch.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Keys are listed under the timestamp of the op that applied them, which is never below that of their commit. So the keys that
 * are listed above a time include all that were committed above it. That holds on every replica, whoever led at the time.
 *
 * ENTRY_WATCH has the range: lo lp, hi lp. It changes no row, so a replica may ignore it. */
#include "replica/txn/recent_writes.h"

#include <stdio.h>

#include "base/buf_array.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "env/hint_file.h"
#include "model/catalog/catalog.h"
#include "model/txn/txn_written.h"
#include "replica/host/host_internal.h"
#include "replica/txn/saved_watches.h"

#define STORE_BYTES_MAX  (64u << 20)  /* of all watches of a store; less if its row cache is small */
#define ANSWER_BYTES_MAX (256u << 10) /* more changes are not worth listing */
#define LOG_AGAIN_MS     30000u       /* for new followers, and so that the others know that the watch is in use */

struct listed_key {
    hlc_t ts;
    size_t end; /* in watch.text; it begins where the one before ends */
};

struct watch {
    struct link by_use; /* in host.watch.by_use */
    struct replica *replica;
    struct buf lo, hi;
    hlc_t floor;
    hlc_t asked_ts;           /* no copy of a reader is newer than this */
    hlc_t logged_ts;          /* of its last ENTRY_WATCH; 0: it has had none */
    hlc_t down_from, down_to; /* the last time in which its node did not run; or 0 */
    struct buf keys, text;    /* struct listed_key, in the order of applying; their bytes */
    size_t bytes;             /* as counted in host.watch.bytes */
};
typedef struct watch *watch_pointer;

struct recent_writes {
    uint64_t gained;    /* of the replica. With another, it has rows that it did not apply itself */
    struct buf watches; /* watch_pointer, by their ranges, which do not overlap */
};

static struct recent_writes *writes_of(const struct replica *r)
{
    return map_get(&r->host->watch.by_replica, (uintptr_t)r);
}
static watch_pointer *watches_of(const struct recent_writes *all) { return BUF_ITEMS(all->watches, watch_pointer); }
static size_t watch_count(const struct recent_writes *all) { return BUF_COUNT(all->watches, watch_pointer); }
static bool is_below(struct bytes key, struct bytes hi) { return hi.n == 0 || bytes_compare(key, hi) < 0; }

/* The position of the first watch that ends above the key. */
static size_t find_watch(const struct recent_writes *all, struct bytes key)
{
    size_t low = 0, high = watch_count(all);
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (is_below(key, buf_view(&watches_of(all)[middle]->hi))) high = middle;
        else low = middle + 1;
    }
    return low;
}

static void end_watch(struct watch *w)
{
    struct replica *r = w->replica;
    struct recent_writes *all = writes_of(r);
    size_t at = find_watch(all, buf_view(&w->lo));
    ASSERT(at < watch_count(all) && watches_of(all)[at] == w);
    all->watches.n -= sizeof(watch_pointer);
    for (; at < watch_count(all); at++) watches_of(all)[at] = watches_of(all)[at + 1];
    r->host->watch.bytes -= w->bytes;
    link_remove(&w->by_use);
    buf_deinit(&w->lo);
    buf_deinit(&w->hi);
    buf_deinit(&w->keys);
    buf_deinit(&w->text);
    mem_free(w);
}

void recent_writes_end(struct replica *r)
{
    if (!r->is_watched) return;
    struct recent_writes *all = writes_of(r);
    while (watch_count(all) != 0) end_watch(watches_of(all)[watch_count(all) - 1]);
    buf_deinit(&all->watches);
    mem_free(map_remove(&r->host->watch.by_replica, (uintptr_t)r));
    r->is_watched = false;
}

/* ---- memory ---- */

static size_t store_bytes_max(const struct host *h) { return MIN(h->limits.rows_bytes_max / 8, STORE_BYTES_MAX); }

static void forget_older_half(struct watch *w)
{
    struct listed_key *keys = BUF_ITEMS(w->keys, struct listed_key);
    size_t count = BUF_COUNT(w->keys, struct listed_key), gone = (count + 1) / 2, gone_bytes = keys[gone - 1].end;
    w->floor = keys[gone - 1].ts;
    for (size_t i = gone; i < count; i++) keys[i - gone] = (struct listed_key){keys[i].ts, keys[i].end - gone_bytes};
    w->keys.n -= gone * sizeof *keys;
    w->text.n -= gone_bytes;
    if (w->text.n != 0) memmove(w->text.p, w->text.p + gone_bytes, w->text.n);
}

static void count_bytes(struct watch *w)
{
    struct host *h = w->replica->host;
    h->watch.bytes -= w->bytes;
    w->bytes = sizeof *w + w->lo.cap + w->hi.cap + w->keys.cap + w->text.cap;
    h->watch.bytes += w->bytes;
}

/* It may end any watch, also this one. */
static void keep_within_limits(struct watch *w)
{
    struct host *h = w->replica->host;
    bool is_full = w->keys.n + w->text.n > store_bytes_max(h) / 8;
    if (is_full) forget_older_half(w);
    count_bytes(w);
    if (is_full && w->floor > w->asked_ts) end_watch(w);
    while (h->watch.bytes > store_bytes_max(h))
        end_watch(CONTAINER_OF(list_first(&h->watch.by_use), struct watch, by_use));
}

/* ---- writes ---- */

void recent_writes_lose(struct replica *r, struct bytes lo_row, struct bytes hi_row)
{
    struct buf first = {0}, end = {0};
    const struct recent_writes *all = writes_of(r);
    for (size_t i = all != NULL ? watch_count(all) : 0; i-- > 0;) {
        struct watch *w = watches_of(all)[i];
        buf_clear(&first);
        buf_clear(&end);
        if (w->hi.n == 0) row_range_of_space(&first, &end, r->table, &r->lo, &r->hi, SPACE_HEAD);
        else row_head(&end, r->table, r->by, buf_view(&w->hi));
        buf_clear(&first);
        row_head(&first, r->table, r->by, buf_view(&w->lo));
        if (bytes_compare(lo_row, buf_view(&end)) < 0 && bytes_compare(buf_view(&first), hi_row) <= 0) end_watch(w);
    }
    buf_deinit(&first);
    buf_deinit(&end);
}

static void note_key(const struct recent_writes *all, struct bytes key, hlc_t ts)
{
    size_t at = find_watch(all, key);
    if (at == watch_count(all) || bytes_compare(key, buf_view(&watches_of(all)[at]->lo)) < 0) return;
    struct watch *w = watches_of(all)[at];
    buf_put_bytes(&w->text, key);
    buf_put(&w->keys, &(struct listed_key){ts, w->text.n}, sizeof(struct listed_key));
    keep_within_limits(w);
}

void recent_writes_note(struct replica *r, const struct stage *stage, hlc_t ts)
{
    const struct recent_writes *all = writes_of(r);
    struct buf scratch = {0};
    struct row_parts parts;
    if (MUTATION("follower_lists_no_writes") && !replica_leads(r)) return;
    for (struct reader in = reader_of(buf_view(&stage->ranges)); reader_left(&in) != 0;) {
        struct bytes lo = reader_lp(&in), hi = reader_lp(&in);
        recent_writes_lose(r, lo, hi);
    }
    for (size_t i = 0; i < stage->count; i++)
        if (row_parse(stage_key(stage, i), &parts) && parts.space == SPACE_HEAD)
            note_key(all, row_key_of(&parts, &scratch), ts);
    buf_deinit(&scratch);
    if (watch_count(all) == 0) recent_writes_end(r);
}

/* ---- starting watches ---- */

static struct watch *watch_range(struct replica *r, struct bytes lo, struct bytes hi)
{
    struct recent_writes *all = writes_of(r);
    if (all == NULL || all->gained != r->shape.gained) {
        recent_writes_end(r);
        all = mem_copy(&(struct recent_writes){r->shape.gained}, sizeof *all);
        map_set(&r->host->watch.by_replica, (uintptr_t)r, all);
        r->is_watched = true;
    }
    size_t at = find_watch(all, lo);
    while (at < watch_count(all) && is_below(buf_view(&watches_of(all)[at]->lo), hi)) {
        struct watch *w = watches_of(all)[at];
        if (bytes_equal(buf_view(&w->lo), lo) && bytes_equal(buf_view(&w->hi), hi)) return w;
        end_watch(w);
    }
    struct watch *w = mem_alloc(sizeof *w);
    *w = (struct watch){.replica = r, .floor = MAX(r->applied_ts, r->last_ts)};
    buf_put_bytes(&w->lo, lo);
    buf_put_bytes(&w->hi, hi);
    buf_extend(&all->watches, sizeof(watch_pointer));
    for (size_t i = watch_count(all) - 1; i > at; i--) watches_of(all)[i] = watches_of(all)[i - 1];
    watches_of(all)[at] = w;
    list_push_back(&r->host->watch.by_use, &w->by_use);
    return w;
}

static void note_use(struct watch *w, hlc_t ts)
{
    w->asked_ts = MAX(w->asked_ts, ts);
    link_remove(&w->by_use);
    list_push_back(&w->replica->host->watch.by_use, &w->by_use);
}

static void tell_followers(struct watch *w)
{
    struct replica *r = w->replica;
    const struct host *h = r->host;
    if (hlc_ms(w->asked_ts) < hlc_ms(w->logged_ts) + LOG_AGAIN_MS || r->shape.into != 0) return;
    struct buf data = {0};
    buf_put_lp(&data, buf_view(&w->lo));
    buf_put_lp(&data, buf_view(&w->hi));
    if (split_propose(r, ENTRY_WATCH, &data)) w->logged_ts = h->clock.last;
    buf_deinit(&data);
}

void recent_writes_apply(struct replica *r, struct bytes data, hlc_t ts)
{
    struct reader in = reader_of(data);
    struct bytes lo = reader_lp(&in), hi = reader_lp(&in);
    if (!reader_done(&in) || !is_below(lo, hi) || !place_ordered(r->by)) return;
    struct watch *w = watch_range(r, lo, hi);
    w->logged_ts = MAX(w->logged_ts, ts);
    note_use(w, ts);
    keep_within_limits(w);
}

/* The child stamps its ops above all of the parent's, so its lists stay in order. */
void recent_writes_split(const struct replica *parent, struct replica *child)
{
    const struct recent_writes *all = writes_of(parent);
    if (all == NULL || all->gained != parent->shape.gained) return;
    for (size_t i = find_watch(all, point_unit(&child->lo)); i < watch_count(all); i++) {
        const struct watch *old = watches_of(all)[i];
        if (child->host->watch.bytes + old->bytes > store_bytes_max(child->host)) return;
        struct watch *w = watch_range(child, buf_view(&old->lo), buf_view(&old->hi));
        ASSERT(w->keys.n == 0 && old->floor <= w->floor);
        w->floor = old->floor;
        w->asked_ts = old->asked_ts;
        w->logged_ts = old->logged_ts;
        w->down_from = old->down_from;
        w->down_to = old->down_to;
        if (!MUTATION("split_forgets_written_keys")) {
            buf_put_bytes(&w->keys, buf_view(&old->keys));
            buf_put_bytes(&w->text, buf_view(&old->text));
        }
        count_bytes(w);
    }
}

/* ---- across a restart ----
 *
 * A replica that comes back with the same applied entry has only paused, so its lists are still complete. But its directory may be an
 * older one that an operator has put back, while a reader has kept a copy from the time that was given up. So a watch does not answer
 * for copies that were made while it was down. */

enum { PATH_BYTES = 512 };

static const char *saved_path(const struct host *h, char out[PATH_BYTES])
{
    snprintf(out, PATH_BYTES, "%s/watches", h->options.dir);
    return out;
}

static hlc_t time_now(const struct host *h) { return MAX(h->clock.last, hlc_from_ms(env_wall_ms(h->env))); }

static void put_state(const struct replica *r, struct buf *out)
{
    const uint64_t numbers[] = {r->partition_id, r->applied, r->applied_term, r->shape.gained};
    for (size_t i = 0; i < ARRAY_COUNT(numbers); i++) buf_put_u64(out, numbers[i]);
    buf_put_bytes(out, buf_view(&r->applied_config));
}

/* It keeps one time of being down. The one before goes below the floor, if that leaves the floor among the applied times. */
static void put_watch(const struct watch *w, struct buf *out)
{
    const struct listed_key *keys = BUF_ITEMS(w->keys, struct listed_key);
    bool has_run = w->down_to <= w->replica->applied_ts;
    struct saved_watch saved = {buf_view(&w->lo),
                                buf_view(&w->hi),
                                has_run ? MAX(w->floor, w->down_to) : w->floor,
                                w->asked_ts,
                                has_run ? time_now(w->replica->host) : w->down_from,
                                MUTATION("restart_forgets_written_keys") ? 0 : BUF_COUNT(w->keys, struct listed_key)};
    saved_watch_put(&saved, out);
    for (size_t i = 0; i < saved.key_count; i++) {
        struct listed_key before = i != 0 ? keys[i - 1] : (struct listed_key){0};
        saved_key_put((struct saved_key){keys[i].ts, bytes_of(w->text.p + before.end, keys[i].end - before.end)},
                      before.ts, out);
    }
}

void recent_writes_save(struct host *h)
{
    struct buf file = {0}, state = {0}, watches = {0};
    struct replica *r;
    char path[PATH_BYTES];
    for (size_t at = 0; host_each_replica(h, &at, &r);) {
        const struct recent_writes *all = writes_of(r);
        if (all == NULL || all->gained != r->shape.gained || r->stopped || r->installing) continue;
        buf_clear(&state);
        buf_clear(&watches);
        put_state(r, &state);
        for (size_t i = 0; i < watch_count(all); i++) put_watch(watches_of(all)[i], &watches);
        saved_replica_put(&(struct saved_replica){r->replica_id, buf_view(&state), buf_view(&watches)}, &file);
    }
    if (file.n != 0) hint_file_write(h->env, saved_path(h, path), SAVED_WATCHES_FORMAT, buf_view(&file));
    buf_deinit(&file);
    buf_deinit(&state);
    buf_deinit(&watches);
}

struct saved_watches {
    struct buf state, watches;
};

static void free_saved(struct saved_watches *saved)
{
    if (saved == NULL) return;
    buf_deinit(&saved->state);
    buf_deinit(&saved->watches);
    mem_free(saved);
}

void recent_writes_load(struct host *h)
{
    struct buf file = {0};
    char path[PATH_BYTES];
    hint_file_take(h->env, saved_path(h, path), SAVED_WATCHES_FORMAT, &file);
    struct saved_replica replica;
    for (struct reader in = reader_of(buf_view(&file)); saved_replica_get(&in, &replica);) {
        struct saved_watches *saved = mem_zalloc(sizeof *saved);
        buf_put_bytes(&saved->state, replica.state);
        buf_put_bytes(&saved->watches, replica.watches);
        free_saved(map_set(&h->watch.saved, replica.replica_id, saved));
    }
    buf_deinit(&file);
}

/* `in` is at the watch's keys. */
static void resume_watch(struct replica *r, const struct saved_watch *saved, struct reader *in)
{
    struct watch *w = watch_range(r, saved->lo, saved->hi);
    struct saved_key key = {0};
    w->floor = saved->floor;
    w->asked_ts = saved->asked_ts;
    w->down_from = saved->down_from;
    w->down_to = time_now(r->host);
    for (uint64_t i = 0; i < saved->key_count; i++) {
        bool is_read = saved_key_get(in, key.ts, &key);
        ASSERT(is_read); /* saved_replica_get has checked them */
        buf_put_bytes(&w->text, key.key);
        buf_put(&w->keys, &(struct listed_key){key.ts, w->text.n}, sizeof(struct listed_key));
    }
    keep_within_limits(w);
}

void recent_writes_resume(struct replica *r)
{
    struct saved_watches *saved = map_remove(&r->host->watch.saved, r->replica_id);
    struct buf state = {0};
    if (saved == NULL) return;
    put_state(r, &state);
    bool has_paused = bytes_equal(buf_view(&state), buf_view(&saved->state));
    struct saved_watch watch;
    for (struct reader in = reader_of(buf_view(&saved->watches)); has_paused && saved_watch_get(&in, &watch);)
        resume_watch(r, &watch, &in);
    if (!has_paused) recent_writes_end(r);
    buf_deinit(&state);
    free_saved(saved);
}

void recent_writes_drop_saved(struct host *h)
{
    uint64_t id;
    void *saved;
    for (size_t at = 0; map_each(&h->watch.saved, &at, &id, &saved);) free_saved(saved);
    map_deinit(&h->watch.saved);
}

/* ---- questions ---- */

/* False if there are too many. */
static bool put_keys(const struct watch *w, const struct txn_written *ask, struct buf *out)
{
    const struct listed_key *keys = BUF_ITEMS(w->keys, struct listed_key);
    for (size_t i = BUF_COUNT(w->keys, struct listed_key); i-- > 0 && keys[i].ts > ask->since;) {
        size_t begin = i != 0 ? keys[i - 1].end : 0;
        struct bytes key = bytes_of(w->text.p + begin, keys[i].end - begin);
        if (bytes_compare(key, ask->lo) >= 0 && is_below(key, ask->hi)) buf_put_lp(out, key);
        if (out->n > ANSWER_BYTES_MAX) return false;
    }
    return true;
}

void recent_writes_answer(struct replica *r, const struct op *op, struct buf *result, size_t result_at)
{
    struct reader body = reader_of(op->body);
    struct txn_header header;
    struct txn_written ask;
    struct txn_answer answer;
    if (!replica_leads(r) || ahead_active(r) ||
        !txn_answer_get(bytes_of(result->p + result_at, result->n - result_at), &answer) ||
        answer.verdict != VERDICT_OK || !txn_header_get(&body, &header) || !txn_written_get(&body, &ask))
        return;
    struct watch *w = watch_range(r, ask.watched_lo, ask.watched_hi);
    struct buf rest = {0};
    note_use(w, ask.read_ts);
    tell_followers(w);
    bool was_down = ask.since > w->down_from && ask.since < w->down_to;
    hlc_t floor = was_down ? MAX(w->floor, w->down_to) : w->floor;
    buf_put_varint(&rest, floor);
    if (ask.since < floor || put_keys(w, &ask, &rest)) {
        result->n = result_at;
        /* The reader's next snapshot is at or above this time, so the followers' lists reach back to it too. */
        txn_answer_put(VERDICT_OK, MAX(answer.number, w->logged_ts), buf_view(&rest), result);
    }
    buf_deinit(&rest);
    keep_within_limits(w);
}

const char *recent_writes_check(const struct host *h)
{
    size_t bytes = 0;
    for (const struct link *k = list_first(&h->watch.by_use); k != NULL; k = list_next(&h->watch.by_use, k)) {
        const struct watch *w = CONTAINER_OF(k, struct watch, by_use);
        if (!w->replica->is_watched || writes_of(w->replica) == NULL) return "watches: one misses its replica's writes";
        bytes += w->bytes;
    }
    return bytes != h->watch.bytes ? "watches: their memory is miscounted" : NULL;
}
