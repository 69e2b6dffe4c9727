/* replay_sort.c - see replay_sort.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A piece that is superseded within one run is superseded among all. So each run is filtered as it is written, and a hot key takes
 * one place in it.
 *
 *   piece in a run: table varint | kind u8 | is of blob u8 | number varint | key lp | name lp | value lp */
#include "backup/replay/replay_sort.h"

#include <stdlib.h>

/* A merge holds a block of each run. PIECE_OVERHEAD stands for a piece's alignment, its pointer, and the sort's copy of that. */
enum { MERGED_RUNS_MAX = 64, BLOCKS_IN_MEMORY = 4 * MERGED_RUNS_MAX, BLOCK_BYTES_MIN = 1024, PIECE_OVERHEAD = 32 };

static bool is_element(const struct piece *piece) { return piece->kind >= PIECE_ELEMENT; }
static int compare_numbers(uint64_t a, uint64_t b) { return (a > b) - (a < b); }

static int compare_pieces(const void *unused, const void *left, const void *right)
{
    const struct piece *a = left, *b = right;
    int order = compare_numbers(a->table, b->table);
    if (order == 0) order = compare_numbers(a->is_of_blob, b->is_of_blob);
    if (order == 0) order = bytes_compare(a->key, b->key);
    if (order == 0) order = compare_numbers(is_element(a), is_element(b));
    if (order == 0) order = bytes_compare(a->name, b->name);
    if (order == 0) order = compare_numbers(b->number, a->number);
    return order != 0 ? order : compare_numbers(a->kind, b->kind);
}

static void piece_put(const struct piece *piece, struct buf *out)
{
    buf_put_varint(out, piece->table);
    buf_put_u8(out, piece->kind);
    buf_put_u8(out, piece->is_of_blob);
    buf_put_varint(out, piece->number);
    buf_put_lp(out, piece->key);
    buf_put_lp(out, piece->name);
    buf_put_lp(out, piece->value);
}

static void piece_get(const struct sorter *unused, struct reader *in, void *head)
{
    struct piece *piece = head;
    piece->table = (uint32_t)reader_varint(in);
    piece->kind = reader_u8(in);
    piece->is_of_blob = reader_u8(in) != 0;
    piece->number = reader_varint(in);
    piece->key = reader_lp(in);
    piece->name = reader_lp(in);
    piece->value = reader_lp(in);
}

/* ---- superseded pieces ---- */

/* Returns whether the piece is the first of its key. */
static bool filter_follow(struct piece_filter *f, const struct piece *piece)
{
    if (f->has_key && f->table == piece->table && f->is_of_blob == piece->is_of_blob &&
        bytes_equal(buf_view(&f->key), piece->key))
        return false;
    *f = (struct piece_filter){true, piece->is_of_blob, .table = piece->table, .key = f->key, .name = f->name};
    buf_clear(&f->key);
    buf_put_bytes(&f->key, piece->key);
    return true;
}

/* The first piece of a key always passes. */
static bool filter_passes(struct piece_filter *f, const struct piece *piece)
{
    if (is_element(piece)) {
        if (piece->number < f->replaced_by || (f->has_element && bytes_equal(buf_view(&f->name), piece->name)))
            return false;
        f->has_element = true;
        buf_clear(&f->name);
        buf_put_bytes(&f->name, piece->name);
        return true;
    }
    if (f->is_replaced || (piece->kind == PIECE_PATCH && f->has_patch)) return false;
    if (piece->kind == PIECE_PATCH) {
        f->has_patch = true;
    } else {
        f->is_replaced = true;
        f->replaced_by = piece->number;
    }
    return true;
}

/* ---- adding ---- */

void replay_sort_init(struct replay_sort *s, struct backup_run *run, const char *directory, size_t bytes_max)
{
    *s = (struct replay_sort){run->options.worker, bytes_max};
    arena_init(&s->memory, 0);
    s->runs = (struct sorter){{env_loop_env(run->options.loop), s->worker, directory},
                              {sizeof(struct piece), piece_get, compare_pieces},
                              MAX(bytes_max / BLOCKS_IN_MEMORY, (size_t)BLOCK_BYTES_MIN),
                              .compress = true};
}

static void free_held(struct replay_sort *s)
{
    arena_deinit(&s->memory);
    buf_deinit(&s->held);
    s->held_bytes = 0;
}

void replay_sort_deinit(struct replay_sort *s)
{
    free_held(s);
    sorter_clear(&s->runs);
    buf_deinit(&s->filter.key);
    buf_deinit(&s->filter.name);
}

static size_t held_count(const struct replay_sort *s) { return BUF_COUNT(s->held, struct piece *); }
static const struct piece *held_at(const struct replay_sort *s, size_t index)
{
    return BUF_ITEMS(s->held, struct piece *)[index];
}

static int compare_held(const void *a, const void *b)
{
    return compare_pieces(NULL, *(struct piece *const *)a, *(struct piece *const *)b);
}

static void sort_on_worker(void *ctx)
{
    struct replay_sort *s = ctx;
    if (s->held.n != 0) qsort(s->held.p, held_count(s), sizeof(struct piece *), compare_held);
}

static enum status sort_held(struct replay_sort *s, struct error *err)
{
    return fiber_offload(s->worker, sort_on_worker, s) ? ST_OK : error_set(err, ST_STOPPED, "stopped");
}

static enum status runs_failed(const struct replay_sort *s, struct error *err)
{
    return error_set(err, s->runs.error.status, "the changes can't be sorted in %s: %s", s->runs.place.dir,
                     s->runs.error.text);
}

static enum status spill(struct replay_sort *s, struct error *err)
{
    enum status st = sort_held(s, err);
    if (st != ST_OK) return st;
    struct buf *run = sorter_begin_run(&s->runs, false);
    for (size_t i = 0; i < held_count(s); i++) {
        (void)filter_follow(&s->filter, held_at(s, i));
        if (!filter_passes(&s->filter, held_at(s, i))) continue;
        piece_put(held_at(s, i), run);
        if (sorter_end_record(&s->runs) && !sorter_write(&s->runs)) return runs_failed(s, err);
    }
    s->filter.has_key = false;
    free_held(s);
    return sorter_end_run(&s->runs) ? ST_OK : runs_failed(s, err);
}

static struct bytes copy_to(uint8_t **room, struct bytes content)
{
    struct bytes copy = bytes_of(*room, content.n);
    if (content.n != 0) memcpy(*room, content.p, content.n);
    *room += content.n;
    return copy;
}

static void hold(struct replay_sort *s, const struct piece *piece)
{
    size_t size = sizeof *piece + piece->key.n + piece->name.n + piece->value.n;
    struct piece *copy = arena_alloc(&s->memory, size);
    uint8_t *room = (uint8_t *)(copy + 1);
    *copy = *piece;
    copy->key = copy_to(&room, piece->key);
    copy->name = copy_to(&room, piece->name);
    copy->value = copy_to(&room, piece->value);
    buf_put(&s->held, (const void *)&copy, sizeof(struct piece *));
    s->held_bytes += size + PIECE_OVERHEAD;
}

enum status replay_sort_add(struct replay_sort *s, const struct piece *piece, struct error *err)
{
    turn_take(&s->turns);
    enum status st = s->runs.error.status != ST_OK ? runs_failed(s, err) : ST_OK; /* in another fiber */
    if (st == ST_OK) hold(s, piece);
    if (st == ST_OK && s->held_bytes > s->bytes_max) st = spill(s, err);
    turn_give(&s->turns);
    return st;
}

/* ---- reading ---- */

enum status replay_sort_finish(struct replay_sort *s, struct error *err)
{
    if (sorter_run_count(&s->runs) == 0) return sort_held(s, err);
    enum status st = s->held.n != 0 ? spill(s, err) : ST_OK;
    size_t copied;
    for (bool ready = false; st == ST_OK && !ready;) {
        /* A block is at least as large as a piece, so large values allow fewer runs. */
        size_t runs_max = s->bytes_max / MAX(s->runs.largest_block_bytes, s->runs.block_bytes);
        runs_max = MAX(MIN(runs_max, (size_t)MERGED_RUNS_MAX), (size_t)2);
        if (!sorter_prepare(&s->runs, runs_max, &copied, &ready)) st = runs_failed(s, err);
    }
    return st;
}

enum status replay_sort_next(struct replay_sort *s, const struct piece **out, bool *out_begins_key, struct error *err)
{
    const void *piece;
    do {
        if (sorter_run_count(&s->runs) == 0) piece = s->next_held < held_count(s) ? held_at(s, s->next_held++) : NULL;
        else if (!merger_next(&s->runs.merger, &piece)) return runs_failed(s, err);
        *out_begins_key = piece == NULL || filter_follow(&s->filter, piece);
    } while (piece != NULL && !filter_passes(&s->filter, piece));
    *out = piece;
    return ST_OK;
}
