/* rows_shared.c - see rows_shared.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A peek reads the index, the rows, the sweeps and the cached ranges. It does not read the list of dirty rows, which scans sort with
 * the latch open, nor anything else that is only on its way to the engine: a row that is cached is the newest in any case.
 *
 * A note names a row by its hash and a span by its number, so a note that has outlived its subject is harmless. */
#include "store/rows/rows_shared.h"

#include "base/mutation.h"
#include "base/spsc_ring.h"
#include "store/rows/rows_internal.h"

#define NOTE_OF_SPAN (UINT64_C(1) << 63)

struct rows_reader {
    struct spsc_ring notes;
    _Atomic uint64_t hits, scan_hits;
    uint8_t apart[CACHE_LINE];
    uint64_t hits_taken, scan_hits_taken; /* the owner's */
};

/* ---- readers ---- */

static void count_one(_Atomic uint64_t *own)
{
    atomic_store_explicit(own, atomic_load_explicit(own, memory_order_relaxed) + 1, memory_order_relaxed);
}

static void note_span(void *reader, uint64_t number)
{
    spsc_ring_push(&((struct rows_reader *)reader)->notes, NOTE_OF_SPAN | number);
}

static enum status peek_scanned(const struct rows *r, unsigned reader, struct bytes key, struct bytes *out)
{
    uint64_t unmarked = 0;
    enum status st = rows_has_read_ahead(r) ? range_cache_peek_row(r->scanned, key, out, &unmarked) : ST_NOT_READY;
    if (st == ST_NOT_READY) return st;
    if (unmarked != 0) note_span(&r->readers[reader], unmarked);
    count_one(&r->readers[reader].hits);
    return st;
}

enum status rows_peek(const struct rows *r, unsigned reader, struct bytes key, bool whole, struct bytes *out)
{
    uint32_t hash = hash_of(r, key);
    const struct row_slot *slot = row_index_find(r->index, hash, NULL);
    while (slot != NULL && !bytes_equal(key_of(slot->row), key)) slot = row_index_find(r->index, hash, slot);
    if (slot == NULL) return peek_scanned(r, reader, key, out);
    const struct row *w = slot->row;
    if (rows_is_swept(r, w) || (w->kind != ROW_VALUE && w->kind != ROW_ABSENT) || (w->cut && whole))
        return ST_NOT_READY;
    if (!is_referenced(w) && !MUTATION("shared_rows_look_unused")) spsc_ring_push(&r->readers[reader].notes, hash);
    count_one(&r->readers[reader].hits);
    if (w->kind == ROW_ABSENT) return ST_NOT_FOUND;
    *out = value_of(w);
    return ST_OK;
}

enum status rows_peek_range(const struct rows *r, unsigned reader, struct bytes lo, struct bytes hi, bool reverse,
                            bool (*each)(void *ctx, struct bytes key, struct bytes value), void *ctx)
{
    if (hi.n != 0 && bytes_compare(lo, hi) >= 0) return ST_OK;
    struct range_peek peek = {{lo, hi}, reverse, each, ctx, note_span, &r->readers[reader]};
    if (!range_cache_peek(r->scanned, peek)) return ST_NOT_READY;
    count_one(&r->readers[reader].scan_hits);
    return ST_OK;
}

/* ---- the owner ---- */

void rows_share(struct rows *r, struct latch *latch)
{
    ASSERT(r->latch == NULL && !latch_is_open(latch));
    r->latch = latch;
    r->readers = mem_zalloc(latch_readers(latch) * sizeof *r->readers);
    range_cache_share(r->scanned, latch);
}

static void take_note(struct rows *r, uint64_t note)
{
    if (note & NOTE_OF_SPAN) {
        range_cache_mark_peeked(r->scanned, note & ~NOTE_OF_SPAN);
        return;
    }
    for (const struct row_slot *slot = NULL; (slot = row_index_find(r->index, (uint32_t)note, slot)) != NULL;)
        set_referenced(slot->row, true);
}

static uint64_t take_count(const _Atomic uint64_t *count, uint64_t *taken)
{
    uint64_t fresh = atomic_load_explicit(count, memory_order_relaxed) - *taken;
    *taken += fresh;
    return fresh;
}

void rows_take_notes(struct rows *r)
{
    for (unsigned i = 0; r->latch != NULL && i < latch_readers(r->latch); i++) {
        struct rows_reader *reader = &r->readers[i];
        uint64_t note;
        for (unsigned n = 0; n < SPSC_RING_ITEMS && spsc_ring_pop(&reader->notes, &note); n++) take_note(r, note);
        r->stats.hits += take_count(&reader->hits, &reader->hits_taken);
        r->stats.scan_hits += take_count(&reader->scan_hits, &reader->scan_hits_taken);
    }
}
