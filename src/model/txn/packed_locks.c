/* packed_locks.c - see packed_locks.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The blocks are the leaves of a B-tree of two levels. Each is one series, and none is empty. No two locks of a set overlap.
 *
 * A lock in a series, which TXN_OP_RECLAIM also carries:
 *
 *   varint   how many bytes its key shares with the one before, times four, plus HAS_GRANT and IS_SPAN
 *   lp       the rest of the key
 *   lp       with IS_SPAN: the last key
 *   u8       with HAS_GRANT: the mode. Otherwise this and the following are those of the lock before
 *   varint   the time of the grant
 *   varints  a savepoint for each mode from LOCK_KEY_SHARE up to that mode */
#include "model/txn/packed_locks.h"

#include <stdlib.h>

#include "base/arena.h"
#include "base/buf_array.h"
#include "base/common_prefix.h"
#include "base/mem.h"

#define BLOCK_BYTES     464u /* so that a full block mostly fits an allocation of 512 */
#define BLOCK_LOCKS_MIN 8u   /* of a full block, however long their keys are */

enum { HAS_GRANT = 1, IS_SPAN = 2, FLAG_BITS = 2 };

struct block {
    struct buf series;
    size_t count;
    uint64_t first_savepoint, last_savepoint; /* of all its grants */
};

/* A commit looks up all its keys in ascending order, so each look-up goes on from the one before. */
struct packed_cursor {
    bool is_valid;
    bool has_lock; /* the series is at the block's first lock that does not end before `asked`; false: there is none */
    size_t block;
    struct reader rest;
    struct packed_series series;
    struct buf asked;
};

struct packed_lock packed_lock_of(struct bytes key, enum lock_mode mode, hlc_t since, uint64_t savepoint)
{
    struct packed_lock lock = {.key = key, .since = since};
    while (lock.mode < mode) lock.granted_under[++lock.mode] = savepoint;
    return lock;
}

/* ---- series ---- */

static bool have_same_grant(const struct packed_lock *a, const struct packed_lock *b)
{
    return a->mode == b->mode && a->since == b->since &&
           memcmp(&a->granted_under[LOCK_KEY_SHARE], &b->granted_under[LOCK_KEY_SHARE], a->mode * sizeof(uint64_t)) ==
               0;
}

void packed_series_put(struct packed_series *series, const struct packed_lock *lock, struct buf *out)
{
    ASSERT(lock_mode_is_valid(lock->mode));
    size_t shared = bytes_common_prefix(buf_view(&series->key), lock->key);
    struct bytes rest = shared != 0 ? bytes_of(lock->key.p + shared, lock->key.n - shared) : lock->key;
    bool has_grant = !have_same_grant(&series->lock, lock);
    buf_put_varint(out,
                   shared << FLAG_BITS | (has_grant ? HAS_GRANT : 0u) | (packed_lock_is_span(lock) ? IS_SPAN : 0u));
    buf_put_lp(out, rest);
    if (packed_lock_is_span(lock)) buf_put_lp(out, lock->last);
    series->key.n = shared;
    buf_put_bytes(&series->key, rest);
    if (!has_grant) return;
    buf_put_u8(out, (uint8_t)lock->mode);
    buf_put_varint(out, lock->since);
    for (enum lock_mode mode = LOCK_KEY_SHARE; mode <= lock->mode; mode++)
        buf_put_varint(out, lock->granted_under[mode]);
    series->lock = *lock;
    series->lock.key = series->lock.last = (struct bytes){0}; /* they were borrowed */
}

static void get_grant(struct reader *in, struct packed_lock *lock)
{
    uint8_t strongest = reader_u8(in);
    lock->mode = lock_mode_is_valid(strongest) ? (enum lock_mode)strongest : LOCK_NONE;
    lock->since = reader_varint(in);
    for (enum lock_mode mode = LOCK_KEY_SHARE; mode <= lock->mode; mode++)
        lock->granted_under[mode] = reader_varint(in);
}

bool packed_series_get(struct packed_series *series, struct reader *in)
{
    struct packed_lock *lock = &series->lock;
    if (reader_left(in) == 0) return false;
    uint64_t head = reader_varint(in), shared = head >> FLAG_BITS;
    struct bytes rest = reader_lp(in);
    lock->last = head & IS_SPAN ? reader_lp(in) : (struct bytes){0};
    if (head & HAS_GRANT) get_grant(in, lock);
    in->failed = in->failed || shared > series->key.n || lock->mode == LOCK_NONE;
    if (in->failed) return false;
    series->key.n = shared;
    buf_put_bytes(&series->key, rest);
    lock->key = buf_view(&series->key);
    in->failed = packed_lock_is_span(lock) &&
                 (bytes_compare(lock->key, lock->last) >= 0 || lock_is_of_table(lock->mode));
    return !in->failed;
}

void packed_series_deinit(struct packed_series *series)
{
    buf_deinit(&series->key);
    *series = (struct packed_series){0};
}

/* ---- blocks ---- */

static size_t block_count(const struct packed_locks *set) { return BUF_COUNT(set->blocks, struct block); }
static struct block *block_at(const struct packed_locks *set, size_t i)
{
    return &BUF_ITEMS(set->blocks, struct block)[i];
}
static bool is_full(const struct block *b) { return b->series.n >= BLOCK_BYTES && b->count >= BLOCK_LOCKS_MIN; }

static struct bytes first_key(const struct block *b)
{
    struct reader in = reader_of(buf_view(&b->series));
    reader_varint(&in);
    return reader_lp(&in);
}

/* The last block that begins at or before the key, or else the first. */
static size_t block_of(const struct packed_locks *set, struct bytes key)
{
    size_t lo = 0, hi = block_count(set);
    while (hi - lo > 1) {
        size_t middle = lo + (hi - lo) / 2;
        if (bytes_compare(first_key(block_at(set, middle)), key) <= 0) lo = middle;
        else hi = middle;
    }
    return lo;
}

/* After the lock has been written into the block, whose buffer had `old_cap` bytes. */
static void count_added(struct packed_locks *set, struct block *b, size_t old_cap, const struct packed_lock *lock)
{
    set->bytes += b->series.cap - old_cap;
    *set->budget += b->series.cap - old_cap;
    set->count++;
    set->encoded_count++;
    if (set->cursor != NULL) set->cursor->is_valid = false;
    if (b->count++ == 0) b->first_savepoint = UINT64_MAX;
    for (enum lock_mode mode = LOCK_KEY_SHARE; mode <= lock->mode; mode++) {
        b->first_savepoint = MIN(b->first_savepoint, lock->granted_under[mode]);
        b->last_savepoint = MAX(b->last_savepoint, lock->granted_under[mode]);
    }
    set->last_savepoint = MAX(set->last_savepoint, b->last_savepoint);
}

static void append(struct packed_locks *set, struct block *b, struct packed_series *series,
                   const struct packed_lock *lock)
{
    size_t old_cap = b->series.cap;
    packed_series_put(series, lock, &b->series);
    count_added(set, b, old_cap, lock);
}

static void empty_block(struct packed_locks *set, struct block *b)
{
    ASSERT(set->bytes >= b->series.cap && set->count >= b->count);
    set->bytes -= b->series.cap;
    *set->budget -= b->series.cap;
    set->count -= b->count;
    if (set->cursor != NULL) set->cursor->is_valid = false;
    set->tail.is_valid = false;
    buf_deinit(&b->series);
    *b = (struct block){0};
}

static void insert_block(struct packed_locks *set, size_t at)
{
    size_t following = block_count(set) - at;
    buf_extend(&set->blocks, sizeof(struct block));
    memmove(block_at(set, at) + 1, block_at(set, at), following * sizeof(struct block));
    *block_at(set, at) = (struct block){0};
    if (block_count(set) > 1 && set->cursor == NULL) set->cursor = mem_zalloc(sizeof *set->cursor);
}

static void remove_empty_blocks(struct packed_locks *set)
{
    size_t kept = 0;
    for (size_t i = 0; i < block_count(set); i++)
        if (block_at(set, i)->count != 0) *block_at(set, kept++) = *block_at(set, i);
    set->blocks.n = kept * sizeof(struct block);
    set->tail.is_valid = false;
}

/* Fills an empty block, which becomes the tail. */
static void pack(struct packed_locks *set, size_t block, const struct packed_lock *locks, size_t count)
{
    ASSERT(block_at(set, block)->count == 0);
    buf_clear(&set->tail.series.key);
    set->tail.series.lock.mode = LOCK_NONE;
    for (size_t i = 0; i < count; i++) append(set, block_at(set, block), &set->tail.series, &locks[i]);
    set->tail.block = block;
    set->tail.is_valid = count != 0 && !packed_lock_is_span(&locks[count - 1]);
}

static bool is_before_next_block(const struct packed_locks *set, size_t block, struct bytes key)
{
    return block + 1 == block_count(set) || bytes_compare(key, first_key(block_at(set, block + 1))) < 0;
}

static bool follows_tail(const struct packed_locks *set, struct bytes key)
{
    return set->tail.is_valid && bytes_compare(buf_view(&set->tail.series.key), key) < 0 &&
           is_before_next_block(set, set->tail.block, key);
}

static void cursor_deinit(struct packed_cursor *cursor)
{
    packed_series_deinit(&cursor->series);
    buf_deinit(&cursor->asked);
}

void packed_locks_deinit(struct packed_locks *set)
{
    for (size_t i = 0; i < block_count(set); i++) empty_block(set, block_at(set, i));
    ASSERT(set->bytes == 0 && set->count == 0);
    buf_deinit(&set->blocks);
    packed_series_deinit(&set->tail.series);
    if (set->cursor != NULL) cursor_deinit(set->cursor);
    mem_free(set->cursor);
    *set = (struct packed_locks){.budget = set->budget};
}

/* ---- blocks that are being changed ---- */

struct unpacked {
    struct arena arena;
    struct packed_lock *locks; /* with room for one more */
    size_t count;
};

static struct bytes copy_key(struct arena *arena, struct bytes key)
{
    return key.n != 0 ? bytes_of(arena_copy(arena, key.p, key.n), key.n) : BYTES_LIT("");
}

/* Leaves the blocks from `first` up to and including `last` empty. The caller deinits the arena. */
static void unpack(struct packed_locks *set, size_t first, size_t last, struct unpacked *out)
{
    struct packed_series *series = &set->tail.series;
    size_t room = 1;
    for (size_t i = first; i <= last; i++) room += block_at(set, i)->count;
    *out = (struct unpacked){0};
    out->locks = arena_alloc(&out->arena, room * sizeof *out->locks);
    for (size_t i = first; i <= last; i++) {
        for (struct reader in = reader_of(buf_view(&block_at(set, i)->series)); packed_series_get(series, &in);) {
            struct packed_lock *lock = &out->locks[out->count++];
            *lock = series->lock;
            lock->key = copy_key(&out->arena, lock->key);
            lock->last = copy_key(&out->arena, lock->last);
        }
        empty_block(set, block_at(set, i));
    }
    ASSERT(out->count == room - 1);
}

/* The result covers the keys of both, as strongly as either, and outlasts every rollback that either outlasts. */
static void join(struct packed_lock *lock, const struct packed_lock *other)
{
    struct bytes last = packed_lock_last(lock);
    if (bytes_compare(last, packed_lock_last(other)) < 0) last = packed_lock_last(other);
    if (bytes_compare(other->key, lock->key) < 0) lock->key = other->key;
    if (!bytes_equal(lock->key, last)) lock->last = last;
    for (enum lock_mode mode = LOCK_KEY_SHARE; mode <= other->mode; mode++)
        if (mode > lock->mode || other->granted_under[mode] < lock->granted_under[mode])
            lock->granted_under[mode] = other->granted_under[mode];
    lock->mode = MAX(lock->mode, other->mode);
    lock->since = MIN(lock->since, other->since);
}

/* Returns the lock's position. */
static size_t insert(struct unpacked *all, struct packed_lock lock)
{
    size_t at = 0;
    while (at < all->count && bytes_compare(packed_lock_last(&all->locks[at]), lock.key) < 0) at++;
    size_t end = at;
    while (end < all->count && bytes_compare(all->locks[end].key, packed_lock_last(&lock)) <= 0)
        join(&lock, &all->locks[end++]);
    memmove(&all->locks[at + 1], &all->locks[end], (all->count - end) * sizeof lock);
    all->locks[at] = lock;
    all->count = at + 1 + (all->count - end);
    return at;
}

static int compare_sizes(const void *left, const void *right)
{
    size_t a = *(const size_t *)left, b = *(const size_t *)right;
    return (a > b) - (a < b);
}

static size_t closeness(const struct packed_lock *lock, const struct packed_lock *next)
{
    return bytes_common_prefix(packed_lock_last(lock), next->key);
}

/* Closes at least half of the gaps. Keys of two SQL tables share the shortest prefixes, so those gaps go last. */
static void join_closest(struct unpacked *all)
{
    ASSERT(all->count >= 2);
    size_t gaps = all->count - 1, kept = 1;
    size_t *sorted = arena_alloc(&all->arena, gaps * sizeof *sorted);
    for (size_t i = 0; i < gaps; i++) sorted[i] = closeness(&all->locks[i], &all->locks[i + 1]);
    qsort(sorted, gaps, sizeof *sorted, compare_sizes);
    for (size_t i = 1; i < all->count; i++) {
        if (closeness(&all->locks[kept - 1], &all->locks[i]) >= sorted[gaps / 2])
            join(&all->locks[kept - 1], &all->locks[i]);
        else all->locks[kept++] = all->locks[i];
    }
    all->count = kept;
}

static bool may_grow(const struct packed_locks *set)
{
    return set->bytes < PACKED_SMALL_BYTES || *set->budget < PACKED_BUDGET_BYTES;
}

/* A full block is split behind the new lock if that leaves it half full, so that ascending keys can be appended from then on. */
static void add_by_rewriting(struct packed_locks *set, const struct packed_lock *lock)
{
    size_t first = block_of(set, lock->key), last = packed_lock_is_span(lock) ? block_of(set, lock->last) : first;
    bool was_full = is_full(block_at(set, first)), grows = may_grow(set);
    struct unpacked all;
    unpack(set, first, last, &all);
    size_t at = insert(&all, *lock);
    bool overflows = was_full && all.count >= BLOCK_LOCKS_MIN;
    if (overflows && !grows) join_closest(&all);
    size_t staying = overflows && grows ? MIN(MAX(at + 1, all.count / 2), all.count - 1) : all.count;
    if (staying != all.count) {
        insert_block(set, first + 1);
        pack(set, first + 1, all.locks + staying, all.count - staying);
    }
    pack(set, first, all.locks, staying);
    if (last != first) remove_empty_blocks(set);
    arena_deinit(&all.arena);
}

static void replace_bytes(struct buf *buf, size_t from, size_t to, struct bytes with)
{
    size_t following = buf->n - to, size = from + with.n + following;
    if (size > buf->n) buf_extend(buf, size - buf->n);
    memmove(buf->p + from + with.n, buf->p + to, following);
    memcpy(buf->p + from, with.p, with.n);
    buf->n = size;
}

/* For a single key outside any span, in a block with room; false otherwise. A lock's encoding depends only on the lock before it, so
 * only this one and its successor are encoded. A change that finds its rows through an index locks most of them this way. */
static bool add_in_place(struct packed_locks *set, struct packed_lock lock)
{
    size_t block = block_of(set, lock.key), at = 0, shared = 0;
    struct block *b = block_at(set, block);
    if (packed_lock_is_span(&lock) || is_full(b)) return false;
    struct packed_series read = {0}, *written = &set->tail.series;
    struct reader in = reader_of(buf_view(&b->series));
    bool has_next;
    set->tail.is_valid = false;
    written->lock.mode = LOCK_NONE;
    while ((has_next = packed_series_get(&read, &in)) && bytes_compare(packed_lock_last(&read.lock), lock.key) < 0) {
        written->lock = read.lock;
        shared = bytes_common_prefix(read.lock.key, lock.key);
        at = b->series.n - reader_left(&in);
    }
    written->lock.key = written->lock.last = (struct bytes){0}; /* they were borrowed */
    if (has_next && bytes_compare(read.lock.key, lock.key) <= 0) {
        if (packed_lock_is_span(&read.lock)) {
            packed_series_deinit(&read);
            return false;
        }
        join(&lock, &read.lock);
        has_next = packed_series_get(&read, &in);
        b->count--;
        set->count--;
    }
    struct buf encoded = {0};
    size_t old_cap = b->series.cap;
    buf_clear(&written->key);
    buf_put(&written->key, lock.key.p, shared); /* of the key before, only this prefix matters */
    packed_series_put(written, &lock, &encoded);
    if (has_next) packed_series_put(written, &read.lock, &encoded);
    replace_bytes(&b->series, at, b->series.n - reader_left(&in), buf_view(&encoded));
    count_added(set, b, old_cap, &lock);
    set->encoded_count += has_next;
    set->tail.block = block;
    set->tail.is_valid = !has_next;
    buf_deinit(&encoded);
    packed_series_deinit(&read);
    return true;
}

void packed_locks_add(struct packed_locks *set, const struct packed_lock *lock)
{
    ASSERT(!lock_is_of_table(lock->mode)); /* a span could not cover it */
    bool is_next = !packed_lock_is_span(lock) && follows_tail(set, lock->key);
    if (is_next && !is_full(block_at(set, set->tail.block))) {
        append(set, block_at(set, set->tail.block), &set->tail.series, lock);
    } else if (set->count == 0 || (is_next && may_grow(set))) {
        size_t at = is_next ? set->tail.block + 1 : 0;
        insert_block(set, at);
        pack(set, at, lock, 1);
    } else if (!add_in_place(set, *lock)) {
        add_by_rewriting(set, lock);
    }
}

/* ---- looking up ---- */

bool packed_locks_each(const struct packed_locks *set, struct bytes lo, struct bytes hi,
                       bool (*each)(void *ctx, const struct packed_lock *lock), void *ctx)
{
    struct packed_series series = {0};
    bool goes_on = true, is_before_end = true;
    for (size_t i = block_of(set, lo); goes_on && is_before_end && i < block_count(set); i++) {
        struct reader in = reader_of(buf_view(&block_at(set, i)->series));
        while (goes_on && is_before_end && packed_series_get(&series, &in)) {
            is_before_end = hi.n == 0 || bytes_compare(series.lock.key, hi) < 0;
            if (is_before_end && bytes_compare(lo, packed_lock_last(&series.lock)) <= 0)
                goes_on = each(ctx, &series.lock);
        }
    }
    packed_series_deinit(&series);
    return goes_on;
}

static bool stop_at_first(void *ctx, const struct packed_lock *lock) { return false; }

bool packed_locks_touch(const struct packed_locks *set, struct bytes lo, struct bytes hi)
{
    return set->count != 0 && !packed_locks_each(set, lo, hi, stop_at_first, NULL);
}

static void seek(const struct packed_locks *set, struct packed_cursor *cursor, struct bytes key)
{
    if (!cursor->is_valid || bytes_compare(key, buf_view(&cursor->asked)) < 0 ||
        !is_before_next_block(set, cursor->block, key)) {
        cursor->is_valid = true;
        cursor->block = block_of(set, key);
        cursor->rest = reader_of(buf_view(&block_at(set, cursor->block)->series));
        cursor->has_lock = packed_series_get(&cursor->series, &cursor->rest);
    }
    while (cursor->has_lock && bytes_compare(packed_lock_last(&cursor->series.lock), key) < 0)
        cursor->has_lock = packed_series_get(&cursor->series, &cursor->rest);
    buf_clear(&cursor->asked);
    buf_put_bytes(&cursor->asked, key);
}

struct packed_hold packed_locks_find(const struct packed_locks *set, struct bytes key)
{
    struct packed_hold found = {0};
    if (set->count == 0 || follows_tail(set, key)) return found;
    struct packed_cursor own = {0}, *cursor = set->cursor != NULL ? set->cursor : &own;
    const struct packed_lock *lock = &cursor->series.lock;
    seek(set, cursor, key);
    if (cursor->has_lock && bytes_compare(lock->key, key) <= 0)
        found = (struct packed_hold){lock->mode, lock->since, packed_lock_is_span(lock)};
    cursor_deinit(&own);
    return found;
}

/* ---- removing ---- */

/* `keeps` may weaken the lock. The block may be empty afterwards. */
static void filter_block(struct packed_locks *set, size_t block,
                         bool (*keeps)(const void *ctx, struct packed_lock *lock), const void *ctx)
{
    struct unpacked all;
    size_t kept = 0;
    unpack(set, block, block, &all);
    for (size_t i = 0; i < all.count; i++)
        if (keeps(ctx, &all.locks[i])) all.locks[kept++] = all.locks[i];
    pack(set, block, all.locks, kept);
    arena_deinit(&all.arena);
}

static bool outlasts_rollback(const void *first, struct packed_lock *lock)
{
    while (lock->mode != LOCK_NONE && lock->granted_under[lock->mode] >= *(const uint64_t *)first) lock->mode--;
    return lock->mode != LOCK_NONE;
}

bool packed_locks_release_since(struct packed_locks *set, uint64_t first)
{
    ASSERT(first != 0);
    if (set->last_savepoint < first) return false;
    for (size_t i = 0; i < block_count(set); i++) {
        if (block_at(set, i)->first_savepoint >= first) empty_block(set, block_at(set, i));
        else if (block_at(set, i)->last_savepoint >= first) filter_block(set, i, outlasts_rollback, &first);
    }
    remove_empty_blocks(set);
    set->last_savepoint = first - 1;
    return true;
}

struct cut {
    struct bytes end;
    bool (*keeps)(const void *ctx, struct bytes key);
    const void *ctx;
};

static bool outlasts_cut(const void *ctx, struct packed_lock *lock)
{
    const struct cut *cut = ctx;
    if (cut->end.n != 0) return bytes_compare(lock->key, cut->end) < 0;
    return packed_lock_is_span(lock) || cut->keeps(cut->ctx, lock->key);
}

void packed_locks_cut(struct packed_locks *set, struct bytes end, bool (*keeps)(const void *ctx, struct bytes key),
                      const void *ctx)
{
    for (size_t i = block_of(set, end); i < block_count(set); i++) {
        if (end.n != 0 && bytes_compare(first_key(block_at(set, i)), end) >= 0) empty_block(set, block_at(set, i));
        else filter_block(set, i, outlasts_cut, &(struct cut){end, keeps, ctx});
    }
    remove_empty_blocks(set);
}
