/* engine_iter.c - iterators and snapshots of both engines, which do not step over the same deleted rows again and again.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A deleted row stays as a tombstone until a compaction removes it, and the head of a queue may lie behind millions. So a move that
 * was costly leaves a *gap* (gaps.h): the range that it crossed, which holds no row. Later iterators jump over it.
 *
 * The engine's gaps hold no row now, because every change cuts its rows out of them. Two races are left:
 *
 * - Using. An iterator or a snapshot takes a copy of the gaps, and keeps it only if no change was made or under way while its view
 *   of the rows came to be. Then the copy is right for that view, however long it lives.
 * - Learning. A move proves a range empty in its own view. If nothing has changed since, that is a gap. Otherwise a row may have
 *   been put there unnoticed, and the range becomes a *candidate*, which puts shorten from then on. A later view that finds it empty
 *   again has seen all the puts that the candidate missed. Only workers need this, as the event loop is the one that writes.
 *
 * A move is costly from 64 dead rows on. An engine keeps 64 gaps, in memory. On a store that is being written to, the
 * first two reads after a large deletion pay for it. */
#include "base/mem.h"
#include "base/mutation.h"
#include "store/engine/engine_internal.h"

#define MEASURED_MOVES 64u /* of one iterator: measuring would slow a long scan, which dead rows matter less to */

struct engine_snapshot {
    struct inner_snapshot *inner;
    struct view_gaps view;
    atomic_uint *count; /* that it is in; NULL: it is loose */
};

/* ---- what the engine knows ---- */

void known_gaps_init(struct known_gaps *k) { pthread_mutex_init(&k->lock, NULL); }

void known_gaps_deinit(struct known_gaps *k)
{
    gaps_deinit(&k->gaps);
    for (size_t i = 0; i < GAP_CANDIDATES; i++) {
        buf_deinit(&k->candidates[i].lo);
        buf_deinit(&k->candidates[i].hi);
    }
    pthread_mutex_destroy(&k->lock);
}

static void set_key(struct buf *b, struct bytes key)
{
    buf_clear(b);
    buf_put_bytes(b, key);
}

static void forget_candidates(struct known_gaps *k) { k->candidate_count = 0; }

static void shorten_candidates(struct known_gaps *k, struct bytes key)
{
    for (struct gap_candidate *c = k->candidates; c < k->candidates + k->candidate_count; c++)
        if (bytes_compare(key, buf_view(&c->lo)) >= 0 && bytes_compare(key, buf_view(&c->hi)) < 0)
            set_key(&c->hi, bytes_of(key.p, MIN(key.n, GAP_KEY_MAX)));
}

void known_gaps_write_begin(struct known_gaps *k)
{
    pthread_mutex_lock(&k->lock);
    k->writing = true;
    k->version++;
    pthread_mutex_unlock(&k->lock);
}

void known_gaps_write_end(struct known_gaps *k, const struct engine_batch *written)
{
    struct engine_op op;
    pthread_mutex_lock(&k->lock);
    bool matters = written != NULL && k->gaps.count + k->candidate_count != 0;
    for (struct reader in = reader_of(matters ? buf_view(&written->ops) : BYTES_LIT("")); engine_op_next(&in, &op);) {
        if (op.kind == ENGINE_OP_DELETE && k->ingests == 0) gaps_note_delete(&k->gaps, op.a);
        if (op.kind != ENGINE_OP_PUT) continue;
        gaps_note_put(&k->gaps, op.a);
        shorten_candidates(k, op.a);
    }
    k->writing = false;
    k->version++;
    pthread_mutex_unlock(&k->lock);
}

/* An ingest takes long, so the other gaps stay in use meanwhile. None grows. */
void known_gaps_ingest_begin(struct known_gaps *k, struct bytes lo, struct bytes hi)
{
    pthread_mutex_lock(&k->lock);
    gaps_remove(&k->gaps, lo, hi);
    forget_candidates(k);
    k->ingests++;
    k->version++;
    pthread_mutex_unlock(&k->lock);
}

void known_gaps_ingest_end(struct known_gaps *k)
{
    pthread_mutex_lock(&k->lock);
    k->ingests--;
    k->version++;
    pthread_mutex_unlock(&k->lock);
}

/* Returns whether the range was a candidate, in part at least. */
static bool confirm_candidates(struct known_gaps *k, uint64_t view_version, struct bytes lo, struct bytes hi,
                               uint64_t weight)
{
    bool confirmed = false;
    for (size_t i = k->candidate_count; i-- > 0;) {
        struct gap_candidate c = k->candidates[i];
        struct bytes from = bytes_compare(lo, buf_view(&c.lo)) > 0 ? lo : buf_view(&c.lo);
        struct bytes to = bytes_compare(hi, buf_view(&c.hi)) < 0 ? hi : buf_view(&c.hi);
        if (view_version < c.version || bytes_compare(from, to) >= 0) continue;
        gaps_add(&k->gaps, from, to, weight);
        confirmed = true;
        k->candidates[i] = k->candidates[--k->candidate_count];
        k->candidates[k->candidate_count] = c; /* its buffers are used again */
    }
    return confirmed;
}

static void learn(struct known_gaps *k, uint64_t view_version, struct bytes lo, struct bytes hi, uint64_t weight)
{
    if (lo.n > GAP_KEY_MAX || hi.n > GAP_KEY_MAX || bytes_compare(lo, hi) >= 0) return;
    pthread_mutex_lock(&k->lock);
    bool is_current = (view_version == k->version && !k->writing) || MUTATION("gap_learnt_from_old_view");
    if (k->ingests == 0 && is_current) {
        gaps_add(&k->gaps, lo, hi, weight);
    } else if (k->ingests == 0 && !confirm_candidates(k, view_version, lo, hi, weight)) {
        size_t i = k->candidate_count < GAP_CANDIDATES ? k->candidate_count++ : k->replaced++ % GAP_CANDIDATES;
        set_key(&k->candidates[i].lo, lo);
        set_key(&k->candidates[i].hi, hi);
        k->candidates[i].version = k->version; /* a write under way shortens it when it ends */
    }
    pthread_mutex_unlock(&k->lock);
}

/* Around making a view. */
static struct view_gaps view_begin(struct known_gaps *k, struct bytes lo, struct bytes hi, bool counts_as_use)
{
    pthread_mutex_lock(&k->lock);
    struct view_gaps view = {k->writing ? NULL : gap_list_copy(k->gaps.at, k->gaps.count, lo, hi), k->version};
    if (view.list != NULL && counts_as_use) gaps_note_use(&k->gaps, lo, hi);
    pthread_mutex_unlock(&k->lock);
    return view;
}

static void view_end(struct known_gaps *k, struct view_gaps *view)
{
    if (view->list == NULL) return;
    pthread_mutex_lock(&k->lock);
    bool changed = k->version != view->version;
    pthread_mutex_unlock(&k->lock);
    if (!changed) return;
    mem_free(view->list);
    view->list = NULL;
}

/* ---- snapshots ---- */

static struct engine_snapshot *take_snapshot(struct engine *e, atomic_uint *count)
{
    ASSERT(e != NULL);
    struct engine_snapshot *s = mem_alloc(sizeof *s);
    s->count = count;
    if (count != NULL) atomic_fetch_add(count, 1);
    s->view = view_begin(&e->known, BYTES_LIT(""), BYTES_LIT(""), false);
    s->inner = e->ops->snapshot_take(e);
    view_end(&e->known, &s->view);
    return s;
}

struct engine_snapshot *engine_snapshot_take(struct engine *e) { return take_snapshot(e, &e->strict_snapshots); }
struct engine_snapshot *engine_snapshot_take_loose(struct engine *e) { return take_snapshot(e, NULL); }

struct engine_snapshot *engine_snapshot_take_of(struct engine *e, uint32_t table)
{
    return take_snapshot(e, &e->table_snapshots[(uint8_t)table]);
}

bool engine_must_hide(struct engine *e, struct bytes first, struct bytes last)
{
    bool is_of_one_table = MIN(first.n, last.n) >= sizeof(uint32_t) && get_be32(first.p) == get_be32(last.p);
    for (size_t i = 0; i < ARRAY_COUNT(e->table_snapshots); i++)
        if ((!is_of_one_table || i == (uint8_t)get_be32(first.p)) && e->table_snapshots[i] != 0) return true;
    return e->strict_snapshots != 0;
}

const struct inner_snapshot *engine_snapshot_inner(const struct engine_snapshot *s) { return s->inner; }

void engine_snapshot_release(struct engine *e, struct engine_snapshot *s)
{
    if (s == NULL) return;
    e->ops->snapshot_release(e, s->inner);
    if (s->count != NULL) atomic_fetch_sub(s->count, 1);
    mem_free(s->view.list);
    mem_free(s);
}

/* ---- iterators ---- */

struct engine_iter *engine_iter_new(struct engine *e, const struct engine_snapshot *s, struct bytes lo, struct bytes hi,
                                    enum engine_read mode)
{
    struct view_gaps view = s != NULL ? s->view : view_begin(&e->known, lo, hi, true);
    struct engine_iter *it = e->ops->iter_new(e, s != NULL ? s->inner : NULL, lo, hi, mode);
    if (s == NULL) view_end(&e->known, &view);
    else if (view.list != NULL) view.list = gap_list_copy(view.list->at, view.list->count, lo, hi);
    it->owner = e;
    it->view = view;
    it->measured_moves = MEASURED_MOVES;
    return it;
}

void engine_iter_free(struct engine_iter *it)
{
    if (it == NULL) return;
    mem_free(it->view.list);
    buf_deinit(&it->from);
    it->ops->iter_free(it);
}

/* The first gap that ends above the key; NULL: none does. */
static const struct gap *gap_above(const struct engine_iter *it, struct bytes key)
{
    const struct gap_list *list = it->view.list;
    size_t i = list != NULL ? gap_search(list->at, list->count, key) : 0;
    return list != NULL && i < list->count ? &list->at[i] : NULL;
}

/* The gap that holds the keys just below this one; NULL: none does. */
static const struct gap *gap_just_below(const struct engine_iter *it, struct bytes key)
{
    const struct gap_list *list = it->view.list;
    if (list == NULL) return NULL;
    size_t i = gap_search(list->at, list->count, key);
    if (i != 0 && bytes_equal(list->at[i - 1].hi, key)) return &list->at[i - 1];
    return i < list->count && bytes_compare(list->at[i].lo, key) < 0 ? &list->at[i] : NULL;
}

/* After a measured move, upwards from it->from or downwards from just below it. */
static void learn_from_move(struct engine_iter *it, bool upwards)
{
    struct buf above_row = {0};
    it->measured_moves--;
    bool on_row = it->wasted != 0 && engine_iter_valid(it);
    if (it->wasted == 0 || (!on_row && it->ops->iter_status(it, NULL) != ST_OK)) return;
    if (on_row && !upwards) {
        buf_put_bytes(&above_row, engine_iter_key(it));
        buf_put_u8(&above_row, 0);
    }
    struct bytes lo = upwards ? buf_view(&it->from) : on_row ? buf_view(&above_row) : it->lo;
    struct bytes hi = !upwards ? buf_view(&it->from) : on_row ? engine_iter_key(it) : it->hi;
    learn(&it->owner->known, it->view.version, lo, hi, it->wasted);
    buf_deinit(&above_row);
}

void engine_iter_seek(struct engine_iter *it, struct bytes key)
{
    if (bytes_compare(key, it->lo) < 0) key = it->lo;
    const struct gap *gap = gap_above(it, key);
    set_key(&it->from, gap != NULL && bytes_compare(gap->lo, key) <= 0 ? gap->hi : key);
    if (it->from.n == 0) it->ops->iter_first(it);
    else it->ops->iter_seek(it, buf_view(&it->from));
    if (it->measured_moves != 0) learn_from_move(it, true);
}

void engine_iter_first(struct engine_iter *it) { engine_iter_seek(it, it->lo); }

void engine_iter_next(struct engine_iter *it)
{
    ASSERT(engine_iter_valid(it));
    if (it->view.list == NULL && it->measured_moves == 0) {
        it->ops->iter_next(it);
        return;
    }
    struct bytes key = engine_iter_key(it);
    const struct gap *gap = gap_above(it, key);
    if (gap != NULL && key_follows(key, gap->lo)) {
        engine_iter_seek(it, gap->hi);
        return;
    }
    if (it->measured_moves != 0) {
        set_key(&it->from, key);
        buf_put_u8(&it->from, 0);
    }
    it->ops->iter_next(it);
    if (it->measured_moves != 0) learn_from_move(it, true);
}

/* To the last row below `end`, which is where `move` goes. */
static void move_below(struct engine_iter *it, struct bytes end, void (*move)(struct engine_iter *))
{
    const struct gap *gap = gap_just_below(it, end);
    if (it->measured_moves != 0) set_key(&it->from, gap != NULL ? gap->lo : end);
    if (gap != NULL) it->ops->iter_seek_prev(it, gap->lo); /* no row has that key */
    else move(it);
    if (it->measured_moves != 0) learn_from_move(it, false);
}

void engine_iter_last(struct engine_iter *it) { move_below(it, it->hi, it->ops->iter_last); }

void engine_iter_prev(struct engine_iter *it)
{
    ASSERT(engine_iter_valid(it));
    move_below(it, engine_iter_key(it), it->ops->iter_prev);
}

void engine_iter_seek_prev(struct engine_iter *it, struct bytes key) { it->ops->iter_seek_prev(it, key); }
bool engine_iter_valid(const struct engine_iter *it) { return it->ops->iter_valid(it); }
unsigned engine_iter_blocks_read(const struct engine_iter *it) { return it->blocks_read; }
struct bytes engine_iter_key(const struct engine_iter *it) { return it->ops->iter_key(it); }
struct bytes engine_iter_value(const struct engine_iter *it) { return it->ops->iter_value(it); }
