/* rows.c - the bounded table of a store's newest rows, in front of the engine.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The table is far larger than the processor's caches, so time goes into waiting for memory: a row is one allocation, found
 * through row_index.h, and linked to no other. It moves when its value needs another size. A row that is being fetched is in
 * the table: whoever changes it meanwhile cuts it off from its fetch. No other file adds, changes or evicts a row.
 *
 * Where memory is short, cold rows are cut to their front, the last written first, as they are still in the caches; then the
 * hand of CLOCK goes round the index: a clean row not referenced since it passed is cut, and one that was cut before is evicted.
 *
 * A cold row that is cut already would grow with each write, only to be cut again. It stays as it is, with the new front, and its
 * value waits for the flush in `spill`: that is what a row means that is both cut and dirty.
 *
 * *Brief* rows, such as history, leave with the next flush. They have an index of their own, which is small enough for the processor's
 * caches. Other shards, the hand of CLOCK and sweeps do not look there.
 *
 * Range deletions not yet flushed are a list. Putting one drops the rows of its range from the table, dirty ones, too;
 * so every dirty row in a range came after it, and a batch is: the ranges, then the dirty rows.
 *
 * There may be a million rows, and no order among the clean ones. So a range that is dropped is a *sweep*: it begins an era, and a row
 * of an earlier era that lies in the range counts as not there. Whoever meets one takes it out, and a hand goes over the index, a segment
 * at a time, until all of them have been seen. It rests between segments unless sweeps pile up: a pass waits for memory at every row,
 * and a loop that is kept busy for that long has used up its share of the processor when requests come. Ranges of history and
 * of new indexes need no sweep, as the table is known to have none of their rows (prefix_counts.h).
 *
 * Other shards may be reading (rows_shared.c). So each function that itself writes to a row, the index or the sweeps closes the latch.
 *
 * A read on the loop that misses this table goes to the engine, and may use the page cache (engine_rocks_files.cc).
 *
 * A worker reads the row in these cases:
 *
 * - A block is not in the page cache, or takes more than 16 KiB on disk.
 * - The file system does not support `RWF_NOWAIT`.
 * - The read failed. Only the worker's read reports damage.
 * - The block cache lacks a block, and the loop has paused its use of the page cache.
 *
 * The loop pauses after 256 missing rows in one iteration, so that a large request does not hold it for long. It also
 * pauses after eight failed reads, and each batch of rows that the workers finish allows one more. Newer kernels start
 * the disk read that `RWF_NOWAIT` refuses to wait for, and without this limit the loop could fill a slow disk's queue
 * and block on it. Scans on the loop read the page cache in the same way, up to 64 blocks each, which count as missing
 * rows. */
#include "store/rows/rows.h"

#include "base/mutation.h"
#include "store/rows/rows_brief.h"
#include "store/rows/rows_internal.h"
#include "store/rows/rows_passed.h"
#include "store/rows/rows_shared.h"

enum {
    EVICT_STEPS = 64,   /* second chances given before one is refused */
    RANGE_COST = 64,    /* counted for a range deletion beside its keys */
    ABSENT_MIN = 16384, /* absent rows that may stay, however few others there are */
    ABSENT_STEPS = 4,
    SHRINK_FACTOR = 4,
    SHRINK_BYTES = 1024,
    SPILL_VALUE_MAX = 4096,
    BRIEF_VALUE_MIN = 64 << 10, /* a cold row so large is a piece of a long value, whose front is of no use */
    SPILL_KEEP = 2 << 20,
    SWEEPS_UNHURRIED = 16,
};

/* ---- the table ---- */

static bool can_cut(const struct row *w) { return w->kind == ROW_VALUE && w->value_n > ROWS_WHOLE_BYTES; }

/* Was it dropped with a range, and only not taken out yet? Eras go round. */
bool rows_is_swept(const struct rows *r, const struct row *w)
{
    if (MUTATION("dropped_rows_found")) return false;
    for (size_t i = r->sweeps_n; i > 0 && (int8_t)(r->sweeps[i - 1].era - w->era) > 0; i--)
        if (in_range(key_of(w), buf_view(&r->sweeps[i - 1].lo), buf_view(&r->sweeps[i - 1].hi))) return true;
    return false;
}

static void overtake(const struct row *w)
{
    if (w->kind == ROW_UNKNOWN) fetch_of(w)->row = NULL;
}

static struct row_slot *slot_of(const struct rows *r, const struct row *w)
{
    const struct row_index *index = w->brief ? &r->brief : r->index;
    struct row_slot *slot = row_index_find(index, w->hash, NULL);
    while (slot->row != w) slot = row_index_find(index, w->hash, slot);
    return slot;
}

static void add_to_index(struct rows *r, struct row *w)
{
    w->era = r->era;
    row_index_add(w->brief ? &r->brief : index_to_change(r), w->hash, w);
    if (!w->brief) prefix_counts_add(&r->prefixes, key_of(w), 1);
}

static void remove_from_index(struct rows *r, const struct row *w)
{
    row_index_remove(w->brief ? &r->brief : index_to_change(r), slot_of(r, w));
    if (!w->brief) prefix_counts_add(&r->prefixes, key_of(w), -1);
}

static void free_row(struct rows *r, struct row *w)
{
    ASSERT(!w->dirty);
    overtake(w);
    if (w->kind != ROW_ABSENT) rows_note_uncached(r, key_of(w));
    r->stats.bytes -= cost(w);
    r->stats.count--;
    r->absent -= w->kind == ROW_ABSENT;
    mem_free(w);
}

/* Takes a row that is not dirty out of the table and frees it. */
static void drop(struct rows *r, struct row *w)
{
    remove_from_index(r, w);
    free_row(r, w);
}

static struct row *find_in(const struct row_index *index, struct bytes key, uint32_t hash)
{
    for (struct row_slot *slot = NULL; (slot = row_index_find(index, hash, slot)) != NULL;) {
        prefetch_row(slot->row);
        if (bytes_equal(key_of(slot->row), key)) return slot->row;
    }
    return NULL;
}

bool rows_may_keep_group_of(const struct rows *r, struct bytes key)
{
    return prefix_counts_may_have(&r->prefixes, key);
}

struct row *rows_find(struct rows *r, struct bytes key, uint32_t hash)
{
    struct row *w = rows_may_keep_group_of(r, key) ? find_in(r->index, key, hash) : NULL;
    if (w == NULL) return r->dirty_n != 0 ? find_in(&r->brief, key, hash) : NULL;
    if (!rows_is_swept(r, w)) return w;
    drop(r, w);
    return NULL;
}

uint32_t rows_hint(const struct rows *r, struct bytes key) { return hash_of(r, key); }

void rows_warm(const struct rows *r, const uint32_t *hints, size_t count)
{
    for (size_t i = 0; i < count; i++) row_index_prefetch(r->index, hints[i]);
    for (size_t i = 0; i < count; i++) {
        const struct row_slot *slot = row_index_find(r->index, hints[i], NULL);
        if (slot != NULL) prefetch_row(slot->row);
    }
}

/* ---- dirty rows ---- */

static uint64_t first_of(struct bytes key)
{
    uint8_t first[8] = {0};
    memcpy(first, key.p, MIN(key.n, sizeof first));
    return get_be64(first);
}

static void mark_dirty(struct rows *r, struct row *w)
{
    latch_close(r->latch);
    if (r->dirty_n == r->dirty_cap) {
        r->dirty_cap = r->dirty_cap != 0 ? r->dirty_cap * 2 : 256;
        r->dirty = mem_realloc(r->dirty, r->dirty_cap * sizeof *r->dirty);
    }
    w->dirty = true;
    w->was_read = false;
    w->dirty_at = (uint32_t)r->dirty_n;
    r->dirty[r->dirty_n++] = (struct dirty){.first = first_of(key_of(w)), .row = w};
    r->stats.dirty++;
    r->stats.dirty_bytes += cost(w);
}

/* The caller takes it out of rows.dirty. */
static void mark_clean(struct rows *r, struct row *w)
{
    latch_close(r->latch);
    w->dirty = false;
    r->stats.dirty--;
    r->stats.dirty_bytes -= cost(w);
}

/* How many of the sorted dirty rows are below the key. */
size_t rows_dirty_below(const struct rows *r, struct bytes key)
{
    size_t lo = 0, hi = r->dirty_sorted;
    while (lo < hi) {
        size_t mid = lo + (hi - lo) / 2;
        if (bytes_compare(key_of(r->dirty[mid].row), key) < 0) lo = mid + 1;
        else hi = mid;
    }
    return lo;
}

static struct dirty *dirty_of(const struct rows *r, const struct row *w)
{
    struct dirty *d = &r->dirty[w->dirty_at >= r->dirty_sorted ? w->dirty_at : rows_dirty_below(r, key_of(w))];
    ASSERT(d->row == w);
    return d;
}

static bool can_spill(const struct rows *r, const struct row *w, struct bytes value)
{
    return w->cut && !w->dirty && value.n > ROWS_WHOLE_BYTES && value.n <= SPILL_VALUE_MAX &&
           r->spill.n <= UINT32_MAX - SPILL_VALUE_MAX;
}

static void spill(struct rows *r, struct row *w, struct bytes value)
{
    latch_close(r->latch);
    memcpy(w->bytes + w->key_n, value.p, ROWS_FRONT_BYTES);
    mark_dirty(r, w);
    struct dirty *d = dirty_of(r, w);
    d->spill_at = (uint32_t)r->spill.n;
    d->spill_n = (uint32_t)value.n;
    buf_put_bytes(&r->spill, value);
    r->stats.bytes += value.n;
    r->stats.dirty_bytes += value.n;
}

static void drop_dirty(struct rows *r, struct bytes lo, struct bytes hi)
{
    size_t kept = 0, sorted = r->dirty_sorted;
    for (size_t i = 0; i < r->dirty_n; i++) {
        struct row *w = r->dirty[i].row;
        if (in_range(key_of(w), lo, hi)) {
            r->dirty_sorted -= i < sorted;
            mark_clean(r, w);
            drop(r, w);
        } else {
            w->dirty_at = (uint32_t)kept;
            r->dirty[kept++] = r->dirty[i];
        }
    }
    r->dirty_n = kept;
}

/* ---- making room ---- */

/* Moves a row to where there is room for `cap` bytes of value, with the first `keep` that it has. */
static struct row *resize(struct rows *r, struct row *w, size_t cap, size_t keep)
{
    ASSERT(cap <= UINT32_MAX);
    latch_close(r->latch);
    struct row *moved = mem_alloc(sizeof *w + w->key_n + cap);
    memcpy(moved, w, sizeof *w + w->key_n + keep);
    moved->value_cap = (uint32_t)cap;
    moved->value_n = (uint32_t)keep;
    slot_of(r, w)->row = moved;
    r->stats.bytes += cost(moved) - cost(w);
    if (w->dirty) {
        dirty_of(r, w)->row = moved;
        r->stats.dirty_bytes += cost(moved) - cost(w);
    }
    mem_free(w);
    return moved;
}

static bool is_pinned(const struct rows *r, const struct row *w)
{
    return r->fetcher.pins.count != 0 && map_get(&r->fetcher.pins, w->hash) != NULL;
}

static void cut(struct rows *r, struct row *w)
{
    ASSERT(!w->dirty && can_cut(w));
    resize(r, w, ROWS_FRONT_BYTES, ROWS_FRONT_BYTES)->cut = true;
    r->stats.cuts++;
}

static void push_cold(struct rows *r, struct row *w)
{
    /* Hashes of rows that were dropped stay until memory is short. A row for which they leave no place is CLOCK's. */
    if (w->stacked || r->cold.n / sizeof w->hash >= 2 * r->stats.count) return;
    latch_close(r->latch);
    w->stacked = true;
    buf_put(&r->cold, &w->hash, sizeof w->hash);
}

/* Cuts the row on top of the stack, unless it was used since. */
static void pop_cold(struct rows *r)
{
    uint32_t hash;
    r->cold.n -= sizeof hash;
    memcpy(&hash, r->cold.p + r->cold.n, sizeof hash);
    struct row_slot *slot = row_index_find(r->index, hash, NULL);
    while (slot != NULL && !slot->row->stacked) slot = row_index_find(r->index, hash, slot);
    if (slot == NULL) return;
    struct row *w = slot->row;
    latch_close(r->latch);
    w->stacked = false;
    if (w->cold && !w->dirty && !is_referenced(w) && can_cut(w) && !is_pinned(r, w)) cut(r, w);
}

/* The next row that the hand of CLOCK meets. The table must not be empty. */
static struct row *clock_next(struct rows *r)
{
    for (;;) {
        uint32_t next;
        struct row_slot *slots = row_index_segment(r->index, r->clock_hash, &next);
        while (r->clock_slot < ROW_INDEX_SLOTS) {
            prefetch_row(slots[(r->clock_slot + 2 * AHEAD) % ROW_INDEX_SLOTS].row);
            struct row *w = slots[r->clock_slot++].row;
            if (w != NULL) return w;
        }
        r->clock_hash = next;
        r->clock_slot = 0;
    }
}

/* Makes room for `more` bytes, if clean rows can give it; if all are dirty, rows_full holds apply back. Any clean row may move or
 * go. The work is bounded in proportion to `more`, and is enough to free as much from the smallest rows. */
void rows_make_room(struct rows *r, uint64_t more)
{
    unsigned chances = EVICT_STEPS;
    uint64_t steps = 2 * EVICT_STEPS + more / sizeof(struct row), room = r->bytes_max - range_cache_bytes(r->scanned);
    if (r->stats.bytes + more <= room) return;
    if (r->latch != NULL) rows_take_notes(r);
    if (!r->wants_idle_ranges && range_cache_idle_bytes(r->scanned) != 0) rows_drop_idle_ranges_soon(r);
    for (; steps > 0 && r->stats.bytes + more > room && r->stats.count > r->stats.dirty; steps--) {
        if (r->cold.n != 0) {
            pop_cold(r);
            continue;
        }
        struct row *w = clock_next(r);
        if (w->dirty || w->kind == ROW_UNKNOWN || is_pinned(r, w)) continue;
        if (is_referenced(w) && chances > 0) {
            chances--;
            set_referenced(w, false);
        } else if (can_cut(w)) {
            cut(r, w);
        } else {
            drop(r, w);
            r->stats.evictions++;
        }
    }
}

/* Keys that come and go would otherwise fill all the memory with their absence. Any clean row may go. */
static void forget_some_absent(struct rows *r)
{
    for (unsigned i = 0; i < ABSENT_STEPS && r->absent > MAX(r->stats.count / 2, (uint64_t)ABSENT_MIN); i++) {
        struct row *w = clock_next(r);
        if (w->kind == ROW_ABSENT && !w->dirty && !is_pinned(r, w)) drop(r, w);
    }
}

/* ---- a row's state ---- */

/* Gives a row its state, and returns where it is then. */
static struct row *set(struct rows *r, struct row *w, enum row_kind kind, struct bytes value)
{
    latch_close(r->latch);
    overtake(w);
    if (value.n > w->value_cap) w = resize(r, w, value.n + (w->dirty ? value.n / 8 : 0), 0); /* it may grow again */
    else if (w->value_cap > SHRINK_FACTOR * value.n + SHRINK_BYTES) w = resize(r, w, value.n, 0);
    if (value.n != 0) memcpy(w->bytes + w->key_n, value.p, value.n);
    w->value_n = (uint32_t)value.n;
    r->absent += (uint64_t)(kind == ROW_ABSENT) - (w->kind == ROW_ABSENT);
    w->kind = kind;
    w->cut = false;
    return w;
}

/* A new, clean row. It is not referenced: a row used once goes before those used again. */
static struct row *insert_as(struct rows *r, struct bytes key, uint32_t hash, enum row_kind kind, struct bytes value,
                             bool brief)
{
    ASSERT(key.n <= UINT32_MAX && value.n <= UINT32_MAX);
    struct row *w = mem_alloc(sizeof *w + key.n + value.n);
    *w = (struct row){.hash = hash, .key_n = (uint32_t)key.n, .value_cap = (uint32_t)value.n, .brief = brief};
    memcpy(w->bytes, key.p, key.n);
    if (!r->in_flush) rows_make_room(r, cost(w));
    add_to_index(r, w);
    r->stats.bytes += cost(w);
    r->stats.count++;
    return set(r, w, kind, value);
}

static struct row *insert(struct rows *r, struct bytes key, uint32_t hash, enum row_kind kind, struct bytes value)
{
    return insert_as(r, key, hash, kind, value, false);
}

static void set_brief(struct rows *r, struct row *w, bool brief)
{
    if (w->brief == brief) return;
    remove_from_index(r, w);
    w->brief = brief;
    add_to_index(r, w);
}

enum keeping { KEEP_WARM, KEEP_COLD, KEEP_BRIEFLY };

static void write_row(struct rows *r, struct bytes key, enum row_kind kind, struct bytes value, enum keeping keeping)
{
    bool cold = keeping == KEEP_COLD, brief = keeping == KEEP_BRIEFLY || (cold && value.n >= BRIEF_VALUE_MIN);
    if (r->written != NULL && in_range(key, bytes_of(r->watched[0], 4), bytes_of(r->watched[1], 4)))
        r->written(r->written_ctx, key, kind == ROW_VALUE ? value : (struct bytes){0});
    range_cache_write(r->scanned, key, kind == ROW_VALUE ? &value : NULL);
    r->ahead.writes++;
    uint32_t hash = hash_of(r, key);
    struct row *w = rows_find(r, key, hash);
    bool again = w != NULL;
    if (again && !w->dirty) {
        latch_close(r->latch);
        w->is_new = w->kind == ROW_ABSENT; /* store invariant 3 */
    }
    if (!again) w = insert_as(r, key, hash, kind, value, brief);
    else if (cold && can_spill(r, w, value)) spill(r, w, value);
    else w = set(r, w, kind, value);
    set_referenced(w, again && !cold);
    w->cold = cold;
    set_brief(r, w, brief);
    if (!w->dirty) mark_dirty(r, w);
}

/* ---- rows that go past the table ---- */

void rows_write_past(struct rows *r, struct bytes key, const struct bytes *value)
{
    struct row *w = rows_find(r, key, hash_of(r, key));
    bool watched = r->written != NULL && in_range(key, bytes_of(r->watched[0], 4), bytes_of(r->watched[1], 4));
    if (watched || (w != NULL && w->dirty)) {
        write_row(r, key, value != NULL ? ROW_VALUE : ROW_ABSENT, value != NULL ? *value : (struct bytes){0},
                  KEEP_COLD);
        return;
    }
    if (w != NULL) drop(r, w);
    range_cache_forget_row(r->scanned, key);
    rows_note_uncached(r, key);
    buf_put_lp(&r->past, key);
    buf_put_u8(&r->past, value == NULL);
    buf_put_lp(&r->past, value != NULL ? *value : (struct bytes){0});
}

/* Makes them dirty rows, as the engine does not have them yet. */
void rows_take_in_past(struct rows *r)
{
    if (r->past.n == 0) return;
    for (struct reader in = reader_of(buf_view(&r->past)); reader_left(&in) != 0;) {
        struct bytes key = reader_lp(&in);
        enum row_kind kind = reader_u8(&in) != 0 ? ROW_ABSENT : ROW_VALUE;
        struct bytes value = reader_lp(&in);
        const struct row *newer = rows_find(r, key, hash_of(r, key));
        if (newer == NULL || !newer->dirty) write_row(r, key, kind, value, KEEP_COLD);
    }
    buf_clear_keep(&r->past, SPILL_KEEP);
}

/* ---- reading and writing ---- */

/* The last deletion to be flushed that holds the key, or NULL. */
const struct range *rows_deleted_range(const struct rows *r, struct bytes key)
{
    for (size_t i = r->ranges_n; i > 0; i--) {
        const struct range *g = &r->ranges[i - 1];
        if (in_range(key, buf_view(&g->lo), buf_view(&g->hi))) return g;
    }
    return NULL;
}

void rows_queue_task(struct rows *r)
{
    if (r->task_queued) return;
    env_defer(r->loop, &r->task);
    r->task_queued = true;
    r->users++;
}

/* Newer kernels start to read a block that the page cache lacks, and that blocks if the disk's queue is full. So such
 * misses are limited, and each batch that the workers finish allows one more: a slow disk is left to the workers. */
enum engine_read rows_read_mode(const struct rows *r)
{
    bool pauses = r->page_reads >= ROWS_PAGE_READS_MAX || r->page_misses >= ROWS_PAGE_MISSES_MAX;
    return pauses ? ENGINE_MEMORY : ENGINE_PAGE_CACHE;
}

void rows_count_page_reads(struct rows *r, unsigned reads, enum status st)
{
    r->page_reads += reads;
    r->page_misses += st == ST_NOT_READY;
    if (reads != 0) rows_queue_task(r);
}

void rows_worker_has_read(struct rows *r)
{
    if (r->page_misses != 0) r->page_misses--;
    r->ahead.worker_has_read = true;
}

/* A read that finds its row not ready is queued, runs once more, and is surveyed, before it fetches the row. Those two look-ups
 * would be in vain, so they are skipped. A hash that is stale, or another key's, costs only a needless fetch. */
static enum status ask_engine(struct rows *r, struct bytes key, uint32_t hash, struct engine_value *out)
{
    struct cold_key *noted = &r->not_ready[hash % NOT_READY_SLOTS];
    if (noted->skips_left != 0 && noted->hash == hash) {
        noted->skips_left--;
        return ST_NOT_READY;
    }
    enum engine_read mode = rows_read_mode(r);
    enum status st = engine_get(r->e, key, mode, out, NULL);
    if (mode == ENGINE_PAGE_CACHE) rows_count_page_reads(r, 1, st);
    if (st == ST_NOT_READY) *noted = (struct cold_key){hash, .skips_left = 2};
    return st;
}

enum source { FROM_ENGINE, FROM_ELSEWHERE };

/* Caches what the engine has answered or would answer, in place of the row's `front` if there is one, and returns the copy of the value. That
 * changes no answer, so it neither waits for a reader nor keeps the others out for longer than it takes. */
static struct bytes keep(struct rows *r, struct bytes key, uint32_t hash, struct row *front, enum row_kind kind,
                         struct bytes value, enum source source)
{
    bool was_open = latch_is_open(r->latch), was_cut = front != NULL;
    struct bytes kept;
    struct buf lent = r->uncached; /* the key may lie in it */
    r->uncached = (struct buf){0};
    if (latch_try_close(r->latch)) {
        if (was_cut) drop(r, front);
        struct row *w = insert(r, key, hash, kind, value);
        set_referenced(w, was_cut);
        w->was_read = source == FROM_ENGINE;
        kept = value_of(w);
    } else {
        buf_reserve(&r->uncached, value.n + 1); /* an empty value has an address too */
        buf_put_bytes(&r->uncached, value);
        kept = buf_view(&r->uncached);
    }
    if (was_open) latch_open(r->latch);
    buf_deinit(&lent);
    return kept;
}

static enum status get(struct rows *r, struct bytes key, bool whole, struct bytes *out)
{
    rows_take_in_past(r);
    uint32_t hash = hash_of(r, key);
    struct row *w = rows_find(r, key, hash);
    if (w != NULL && w->cut && w->dirty && whole) {
        r->stats.hits++;
        *out = dirty_value(r, dirty_of(r, w));
        return ST_OK;
    }
    if (w != NULL && !(w->cut && whole)) {
        if (w->kind == ROW_UNKNOWN) return ST_NOT_READY;
        r->stats.hits++;
        set_referenced(w, true);
        if (w->kind == ROW_VALUE) *out = value_of(w);
        return w->kind == ROW_VALUE ? ST_OK : w->kind == ROW_ABSENT ? ST_NOT_FOUND : (enum status)w->status;
    }
    if (w == NULL && rows_has_all_around(r, key)) {
        r->stats.hits++;
        (void)keep(r, key, hash, NULL, ROW_ABSENT, (struct bytes){0}, FROM_ELSEWHERE);
        return ST_NOT_FOUND;
    }
    struct bytes scanned;
    enum status st = rows_has_read_ahead(r) ? range_cache_get(r->scanned, key, &scanned) : ST_NOT_READY;
    if (st != ST_NOT_READY) {
        r->stats.hits++;
        if (st == ST_OK) *out = keep(r, key, hash, w, ROW_VALUE, scanned, FROM_ENGINE);
        return st;
    }
    r->stats.misses++;
    if (rows_deleted_range(r, key) != NULL) return ST_NOT_FOUND;
    struct engine_value v = {0};
    st = ask_engine(r, key, hash, &v);
    if (st != ST_OK && st != ST_NOT_FOUND) return st;
    if (st == ST_OK) read_ahead_note_miss(r, key, false);
    else rows_note_absent(r, key);
    struct bytes kept = keep(r, key, hash, w, st == ST_OK ? ROW_VALUE : ROW_ABSENT, v.bytes, FROM_ENGINE);
    if (st != ST_OK) return st;
    engine_value_release(&v);
    *out = kept;
    return ST_OK;
}

enum status rows_get(struct rows *r, struct bytes key, struct bytes *out) { return get(r, key, true, out); }

enum status rows_get_front(struct rows *r, struct bytes key, struct bytes *out) { return get(r, key, false, out); }

enum status rows_pass_on(struct rows *r, struct bytes key, struct bytes *out)
{
    struct row *w = rows_find(r, key, hash_of(r, key));
    if (w == NULL || !w->was_read || w->cut) return ST_NOT_READY;
    ASSERT(!w->dirty && (w->kind == ROW_VALUE || w->kind == ROW_ABSENT));
    w->was_read = false;
    if (w->kind == ROW_ABSENT) return ST_NOT_FOUND;
    *out = value_of(w);
    return ST_OK;
}

void rows_take_passed(struct rows *r, struct bytes key, const struct bytes *value)
{
    rows_take_in_past(r);
    uint32_t hash = hash_of(r, key);
    struct row *w = rows_find(r, key, hash);
    if (w != NULL && (w->dirty || !w->cut)) return;
    if (value != NULL) (void)keep(r, key, hash, w, ROW_VALUE, *value, FROM_ELSEWHERE);
    else (void)keep(r, key, hash, w, ROW_ABSENT, (struct bytes){0}, FROM_ELSEWHERE);
}

static void fetched_for_absent(void *rows) { ((struct rows *)rows)->fetches_for_absent = false; }

void rows_expect_absent(struct rows *r, const struct bytes *keys, size_t count)
{
    uint32_t hashes[ROWS_EXPECTED_MAX];
    struct buf end = {0};
    ASSERT(count != 0 && count <= ROWS_EXPECTED_MAX);
    rows_take_in_past(r);
    for (size_t i = 1; i < count; i++)
        if (bytes_compare(keys[i - 1], keys[i]) > 0) return;
    for (size_t i = 0; i < count; i++) row_index_prefetch(r->index, hashes[i] = hash_of(r, keys[i]));
    if (rows_find(r, keys[0], hashes[0]) != NULL) return;
    buf_put_bytes(&end, keys[count - 1]);
    buf_put_u8(&end, 0);
    struct engine_iter *it = engine_iter_new(r->e, NULL, keys[0], buf_view(&end), ENGINE_MEMORY);
    engine_iter_first(it);
    enum status st = engine_iter_valid(it) ? ST_EXISTS : engine_iter_status(it, NULL);
    bool none = st == ST_OK;
    engine_iter_free(it);
    /* The look needs the block that follows the range in each file, and the next ranges of a load need the same blocks. */
    if (st == ST_NOT_READY && !r->fetches_for_absent)
        r->fetches_for_absent = rows_fetch_range(r, keys[0], buf_view(&end), 0, fetched_for_absent, r) == ST_OK;
    buf_deinit(&end);
    if (!none || !latch_try_close(r->latch)) return;
    for (size_t i = 0; i < count; i++)
        if (rows_find(r, keys[i], hashes[i]) == NULL) insert(r, keys[i], hashes[i], ROW_ABSENT, (struct bytes){0});
}

void rows_put(struct rows *r, struct bytes key, struct bytes value) { write_row(r, key, ROW_VALUE, value, KEEP_WARM); }

void rows_put_cold(struct rows *r, struct bytes key, struct bytes value)
{
    write_row(r, key, ROW_VALUE, value, KEEP_COLD);
}

void rows_put_brief(struct rows *r, struct bytes key, struct bytes value)
{
    write_row(r, key, ROW_VALUE, value, KEEP_BRIEFLY);
}

void rows_delete(struct rows *r, struct bytes key) { write_row(r, key, ROW_ABSENT, (struct bytes){0}, KEEP_WARM); }

void rows_delete_brief(struct rows *r, struct bytes key)
{
    write_row(r, key, ROW_ABSENT, (struct bytes){0}, KEEP_BRIEFLY);
}

void rows_through_begin(struct rows *r) { engine_batch_clear(r->batch); }

void rows_through_put(struct rows *r, struct bytes key, struct bytes value)
{
    struct row *w = rows_find(r, key, hash_of(r, key));
    if (w != NULL) drop(r, w);
    range_cache_forget_row(r->scanned, key);
    rows_note_uncached(r, key);
    engine_batch_put(r->batch, key, value);
}

enum status rows_through_end(struct rows *r, struct error *err)
{
    enum status st = engine_batch_count(r->batch) != 0 ? engine_write(r->e, r->batch, err) : ST_OK;
    engine_batch_clear(r->batch);
    return st;
}

static void end_pass(struct rows *r)
{
    size_t done = 0;
    latch_close(r->latch);
    for (size_t i = 0; i < r->sweeps_n; i++) r->sweeps[i].passes--;
    while (done < r->sweeps_n && r->sweeps[done].passes == 0) {
        buf_deinit(&r->sweeps[done].lo);
        buf_deinit(&r->sweeps[done].hi);
        done++;
    }
    r->sweeps_n -= done;
    memmove(r->sweeps, r->sweeps + done, r->sweeps_n * sizeof *r->sweeps);
}

static void sweep_segment(struct rows *r)
{
    latch_close(r->latch);
    struct row_slot *slots = row_index_segment(r->index, r->hand, &r->hand);
    for (size_t i = 0; i < ROW_INDEX_SLOTS; i++) {
        prefetch_row(slots[(i + 2 * AHEAD) % ROW_INDEX_SLOTS].row);
        while (slots[i].row != NULL && rows_is_swept(r, slots[i].row)) drop(r, slots[i].row);
        if (slots[i].row != NULL) slots[i].row->era = r->era;
    }
    if (r->hand == 0) end_pass(r);
}

static void sweep_soon(struct rows *r)
{
    if (r->sweeps_n > SWEEPS_UNHURRIED) rows_queue_task(r);
    else if (r->sweeps_n != 0 && r->sweep.due_ns == 0) env_timer_start(&r->sweep, STEP_REST_NS);
}

static void on_sweep(struct env_timer *timer)
{
    struct rows *r = CONTAINER_OF(timer, struct rows, sweep);
    if (r->sweeps_n != 0 && latch_try_close(r->latch)) sweep_segment(r);
    sweep_soon(r);
}

static void drop_range(struct rows *r, struct bytes lo, struct bytes hi, bool dirty_too)
{
    latch_close(r->latch);
    rows_take_in_past(r);
    rows_end_preloads(r, lo, hi);
    read_ahead_end_runs(r, lo, hi);
    tails_forget(&r->tails, lo, hi);
    whole_slots_forget(&r->whole_slots, lo, hi);
    if (dirty_too || !MUTATION("range_complete_after_ingest"))
        range_cache_forget(r->scanned, (struct key_range){lo, hi});
    if (r->written != NULL && bytes_compare(lo, bytes_of(r->watched[1], 4)) < 0 &&
        (hi.n == 0 || bytes_compare(hi, bytes_of(r->watched[0], 4)) > 0))
        r->written(r->written_ctx, (struct bytes){0}, (struct bytes){0});
    size_t dirty = r->dirty_n;
    drop_dirty(r, lo, hi); /* the next batch must not have them */
    ASSERT(dirty_too || r->dirty_n == dirty);
    if (!prefix_counts_may_have_range(&r->prefixes, lo, hi)) return;
    while (r->sweeps_n == SWEEPS_MAX) sweep_segment(r);
    struct sweep *s = &r->sweeps[r->sweeps_n++];
    *s = (struct sweep){.era = ++r->era, .passes = r->hand == 0 ? 1 : 2};
    buf_put_bytes(&s->lo, lo);
    buf_put_bytes(&s->hi, hi);
    sweep_soon(r);
}

bool rows_may_delete(const struct rows *r, size_t ranges) { return r->sweeps_n + ranges <= SWEEPS_MAX; }

void rows_delete_range(struct rows *r, struct bytes lo, struct bytes hi)
{
    if (bytes_compare(lo, hi) >= 0) return;
    drop_range(r, lo, hi, true);
    if (r->ranges_n == r->ranges_cap) {
        r->ranges_cap = r->ranges_cap != 0 ? r->ranges_cap * 2 : 8;
        r->ranges = mem_realloc(r->ranges, r->ranges_cap * sizeof *r->ranges);
    }
    struct range *g = &r->ranges[r->ranges_n++];
    *g = (struct range){0};
    buf_put_bytes(&g->lo, lo);
    buf_put_bytes(&g->hi, hi);
    r->stats.dirty_bytes += RANGE_COST + lo.n + hi.n;
}

void rows_forget(struct rows *r, struct bytes lo, struct bytes hi) { drop_range(r, lo, hi, false); }

/* ---- after a flush ---- */

static void drop_ranges(struct rows *r)
{
    for (size_t i = 0; i < r->ranges_n; i++) {
        struct range *g = &r->ranges[i];
        r->stats.dirty_bytes -= RANGE_COST + g->lo.n + g->hi.n;
        buf_deinit(&g->lo);
        buf_deinit(&g->hi);
    }
    r->ranges_n = 0;
}

/* Rows that grew by being written make room now, each for itself. That looks at no brief row, so those leave their index together. */
void rows_mark_flushed(struct rows *r)
{
    r->stats.bytes -= r->spill.n;
    r->stats.dirty_bytes -= r->spill.n;
    buf_clear_keep(&r->spill, SPILL_KEEP);
    for (size_t i = 0; i < r->dirty_n; i++) r->stats.bytes -= cost(r->dirty[i].row);
    for (size_t i = 0; i < r->dirty_n; i++) {
        struct row *w = r->dirty[i].row;
        if (w->kind == ROW_ABSENT && !w->brief) forget_some_absent(r);
        rows_make_room(r, w->brief ? 0 : cost(w));
        r->stats.bytes += cost(w);
        mark_clean(r, w);
        if (w->brief) free_row(r, w);
        else if (w->cold && can_cut(w)) push_cold(r, w);
    }
    r->dirty_n = r->dirty_sorted = 0;
    row_index_clear(&r->brief);
    buf_clear_keep(&r->past, SPILL_KEEP);
    drop_ranges(r);
}

void rows_watch(struct rows *r, uint32_t table, void (*written)(void *ctx, struct bytes key, struct bytes value),
                void *ctx)
{
    r->written = written;
    r->written_ctx = ctx;
    put_be32(r->watched[0], table);
    put_be32(r->watched[1], table + 1);
}

/* ---- fetches: fetch_set.c says why none replaces a newer write ---- */

void rows_begin_fetch(struct rows *r, struct fetch *f)
{
    struct bytes key = buf_view(&f->key);
    uint32_t hash = hash_of(r, key);
    struct row *front = rows_find(r, key, hash);
    if (front != NULL) drop(r, front);
    r->not_ready[hash % NOT_READY_SLOTS].skips_left = 0;
    f->row = insert(r, key, hash, ROW_UNKNOWN, bytes_of(&f, sizeof(struct fetch *)));
}

const struct row *rows_end_fetch(struct rows *r, struct fetch *f)
{
    rows_make_room(r, f->value.n);
    struct row *w = f->row;
    if (w == NULL && MUTATION("fetch_overwrites_newer"))
        w = rows_find(r, buf_view(&f->key), hash_of(r, buf_view(&f->key)));
    if (w == NULL) return NULL;
    if (rows_is_swept(r, w)) {
        drop(r, w);
        return NULL;
    }
    enum row_kind kind = f->status == ST_OK ? ROW_VALUE : f->status == ST_NOT_FOUND ? ROW_ABSENT : ROW_FAILED;
    w = set(r, w, kind, buf_view(&f->value));
    w->status = (uint8_t)f->status;
    w->was_read = kind != ROW_FAILED;
    set_referenced(w, true);
    return w;
}

void rows_add_cold(struct rows *r, struct bytes key, struct bytes value)
{
    uint32_t hash = hash_of(r, key);
    if (rows_find(r, key, hash) != NULL || rows_deleted_range(r, key) != NULL) return;
    struct row *w = insert(r, key, hash, ROW_VALUE, value);
    w->cold = true;
    if (can_cut(w)) push_cold(r, w);
}

/* ---- life ---- */

void rows_leave(struct rows *r)
{
    if (--r->users != 0) return;
    ASSERT(r->closed && r->fetcher.pinned_bytes == 0);
    map_deinit(&r->fetcher.pins);
    mem_free(r);
}

static void on_task(struct env_task *task)
{
    struct rows *r = CONTAINER_OF(task, struct rows, task);
    r->page_reads = 0;
    r->task_queued = false;
    if (!r->closed) fetcher_run(r);
    if (!r->closed && r->sweeps_n > SWEEPS_UNHURRIED) on_sweep(&r->sweep);
    rows_leave(r);
}

struct rows *rows_new(struct env_loop *loop, struct engine *e, struct read_pool *pool, uint64_t bytes_max,
                      uint64_t dirty_bytes_max)
{
    ASSERT(bytes_max > 0 && dirty_bytes_max > 0);
    struct rows *r = mem_zalloc(sizeof *r);
    r->loop = loop;
    r->e = e;
    r->users = 1;
    fetcher_init(&r->fetcher, pool);
    r->seed = env_random_u64(env_loop_env(loop));
    r->bytes_max = bytes_max;
    r->dirty_bytes_max = dirty_bytes_max;
    r->index = &r->index_memory;
    row_index_init(index_to_change(r));
    row_index_init(&r->brief);
    r->scanned = range_cache_new(bytes_max / SCANNED_SHARE);
    env_timer_init(loop, &r->ageing, rows_on_ageing);
    r->task.run = on_task;
    env_timer_init(loop, &r->sweep, on_sweep);
    env_timer_init(loop, &r->preload.timer, rows_on_preload);
    env_timer_init(loop, &r->ahead.timer, read_ahead_on_timer);
    r->batch = engine_batch_new();
    return r;
}

static void free_rows_of(struct row_index *index)
{
    uint32_t hash = 0;
    do {
        struct row_slot *slots = row_index_segment(index, hash, &hash);
        for (size_t i = 0; i < ROW_INDEX_SLOTS; i++) mem_free(slots[i].row);
    } while (hash != 0);
    row_index_deinit(index);
}

void rows_free(struct rows *r)
{
    if (r == NULL) return;
    ASSERT(!r->closed && !latch_is_open(r->latch));
    r->closed = true;
    env_timer_stop(&r->sweep);
    env_timer_stop(&r->ageing);
    env_timer_stop(&r->preload.timer);
    env_timer_stop(&r->ahead.timer);
    rows_end_preloads(r, (struct bytes){0}, (struct bytes){0});
    read_ahead_end_runs(r, (struct bytes){0}, (struct bytes){0});
    fetcher_close(&r->fetcher);
    free_rows_of(index_to_change(r));
    free_rows_of(&r->brief);
    range_cache_free(r->scanned);
    mem_free(r->readers);
    buf_deinit(&r->uncached);
    buf_deinit(&r->ahead.from);
    buf_deinit(&r->cold);
    buf_deinit(&r->spill);
    buf_deinit(&r->past);
    for (size_t i = 0; i < r->sweeps_n; i++) {
        buf_deinit(&r->sweeps[i].lo);
        buf_deinit(&r->sweeps[i].hi);
    }
    drop_ranges(r);
    mem_free(r->ranges);
    buf_deinit(&r->failed_range.lo);
    buf_deinit(&r->failed_range.hi);
    mem_free(r->dirty);
    engine_batch_free(r->batch);
    rows_leave(r);
}

/* The limits in force fall only as fast as rows go, so that no other call finds much to evict. */
bool rows_set_limits(struct rows *r, uint64_t bytes_max, uint64_t dirty_bytes_max)
{
    enum { STEP_BYTES = 128 << 10, STEP_SEGMENTS = 64 };
    ASSERT(bytes_max > 0 && dirty_bytes_max > 0);
    uint64_t scanned = range_cache_bytes(r->scanned);
    uint64_t scanned_max = MAX(bytes_max / SCANNED_SHARE, scanned - MIN(scanned, STEP_BYTES));
    range_cache_set_limit(r->scanned, scanned_max);
    r->indexed_bytes = MAX(r->indexed_bytes, r->stats.bytes);
    r->bytes_max = r->stats.bytes + range_cache_bytes(r->scanned);
    if (r->bytes_max > bytes_max) rows_make_room(r, MIN(r->bytes_max - bytes_max, STEP_BYTES));
    r->bytes_max = MAX(bytes_max, r->stats.bytes + range_cache_bytes(r->scanned));
    r->bytes_max = MAX(r->bytes_max, scanned_max);
    r->dirty_bytes_max = dirty_bytes_max;
    if (r->bytes_max > bytes_max || scanned_max > bytes_max / SCANNED_SHARE) return true;
    if (r->shrink_hash == 0 && r->stats.bytes >= r->indexed_bytes / 2) return false;
    r->indexed_bytes = r->stats.bytes;
    for (unsigned i = 0; i < STEP_SEGMENTS; i++) {
        r->shrink_hash = row_index_shrink(index_to_change(r), r->shrink_hash);
        if (r->shrink_hash == 0) return false;
    }
    return true;
}

uint64_t rows_needed_bytes(const struct rows *r)
{
    uint64_t scanned = range_cache_bytes(r->scanned) - range_cache_idle_bytes(r->scanned);
    return MAX(r->stats.bytes + scanned, SCANNED_SHARE * scanned);
}

void rows_stats(const struct rows *r, struct rows_stats *out)
{
    *out = r->stats;
    out->bytes += range_cache_bytes(r->scanned);
}
