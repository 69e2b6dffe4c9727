/* half.c - where the bytes of a partition are halved.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A worker bisects the partition's points by the engine's estimates of ranges, so no row is read: slots in a hashed table, and in an
 * ordered one the bytes of a unit, one after the other. */
#include "base/mutation.h"
#include "replica/host/host_internal.h"
#include "replica/reshape/cuts.h"

#define EVEN_ONE_IN      32 /* a cut whose parts differ by so little of the whole ends the search */
#define AGAIN_ONE_IN     8  /* it is searched again when the partition has changed by so much of the bound */
#define STORAGE_ID_BYTES 4

/* Without the record of changes: that lies at a partition's first point, wherever it is cut. */
static uint64_t bytes_below(const struct half *h, const struct point *at)
{
    struct row_ranges rows;
    uint64_t bytes = 0;
    row_ranges_init(&rows, h->table, &h->lo, at);
    for (const struct row_range *r = rows.at; r < rows.at + rows.n; r++)
        if (r->space != SPACE_CHANGE && !(h->live_only && space_is_history(r->space)))
            bytes += engine_range_bytes(h->engine, buf_view(&r->lo), buf_view(&r->hi));
    row_ranges_deinit(&rows);
    return bytes;
}

/* Keeps the cut if it is the best so far. True: more than half lies below it. */
static bool try_cut(struct half *h, const struct point *near)
{
    struct point at = *near;
    if (at.slot == SLOT_ORDERED) place_unit(h->by, point_unit(near), &at); /* between units, not within one */
    if (point_compare(&at, &h->lo) <= 0) return false;
    if (point_compare(&at, &h->hi) >= 0) return true;
    uint64_t below = bytes_below(h, &at), above = h->total - MIN(below, h->total);
    if (MIN(below, above) > h->smaller) {
        h->smaller = MIN(below, above);
        h->at = at;
    }
    return below > above;
}

static bool is_even(const struct half *h) { return 2 * h->smaller + h->total / EVEN_ONE_IN >= h->total; }

static void bisect_slots(struct half *h)
{
    for (unsigned lo = h->lo.slot, hi = h->hi.slot; hi - lo > 1 && !is_even(h);) {
        struct point at = point_of_slot(lo + (hi - lo) / 2);
        if (try_cut(h, &at)) hi = at.slot;
        else lo = at.slot;
    }
}

/* A database's keys begin with their table or index. A cut between two of those is worth some unevenness. */
static bool parts_tables(const struct half *h, const struct point *tried)
{
    return h->live_only && tried->n == STORAGE_ID_BYTES && h->smaller >= h->total / 3;
}

static void bisect_units(struct half *h)
{
    struct point at = point_of_slot(SLOT_ORDERED);
    while (at.n < POINT_UNIT_MAX && !is_even(h) && !parts_tables(h, &at)) {
        uint8_t *last = &at.unit[at.n++];
        unsigned lo = 0, hi = UINT8_MAX + 1;
        while (hi - lo > 1) {
            *last = (uint8_t)(lo + (hi - lo) / 2);
            if (try_cut(h, &at)) hi = *last;
            else lo = *last;
        }
        *last = (uint8_t)lo;
    }
}

static void search(struct env_job *job)
{
    struct half *h = CONTAINER_OF(job, struct half, job);
    h->total = bytes_below(h, &h->hi);
    if (place_ordered(h->by)) bisect_units(h);
    else bisect_slots(h);
}

static void searched(struct env_job *job)
{
    struct half *h = CONTAINER_OF(job, struct half, job);
    struct replica *r = h->replica;
    r->jobs--;
    h->searching = false;
    if (!r->dropped && !r->host->closing) r->host->options.changed(r->host->options.ctx, r);
}

uint64_t replica_history_bytes(const struct replica *r)
{
    return r->cuts != NULL && !MUTATION("history_counts_for_splits") ? MIN(r->cuts->history_bytes, r->bytes) : 0;
}

static bool is_current(const struct half *h, const struct replica *r, uint64_t bytes, uint64_t bound)
{
    uint64_t change = MAX(bytes, h->for_bytes) - MIN(bytes, h->for_bytes);
    return point_equal(&h->hi, &r->hi) && change <= bound / AGAIN_ONE_IN;
}

static struct point find_half(struct replica *r, uint64_t bound, bool live_only)
{
    const struct point none = {0};
    struct host *host = r->host;
    uint64_t least = MUTATION("split_off_anything") ? 0 : bound / 4;
    uint64_t bytes = r->bytes - (live_only ? replica_history_bytes(r) : 0);
    if (bound == 0 || bytes <= bound || r->table == TABLE_CATALOG || host->closing) return none;
    if (r->counters.keys == 0) return none; /* these bytes were deleted; the halves would be merged again */
    struct half *h = &replica_cuts(r)->half;
    if (h->searching) return none;
    if (h->live_only == live_only && is_current(h, r, bytes, bound)) {
        /* History is first measured by a flush, so until then `bytes` includes it. The search's own total does not. */
        bool is_large = !live_only || h->total > bound - bound / AGAIN_ONE_IN;
        return is_large && h->smaller >= least ? h->at : none;
    }
    *h = (struct half){.job = {.run = search, .done = searched},
                       .replica = r,
                       .searching = true,
                       .engine = host->engine,
                       .table = r->table,
                       .by = r->by,
                       .lo = r->lo,
                       .hi = r->hi,
                       .live_only = live_only,
                       .for_bytes = bytes};
    r->jobs++;
    host_submit(host, &h->job);
    return none;
}

struct point replica_half(struct replica *r) { return find_half(r, r->host->limits.split_bytes, false); }

struct point replica_live_half(struct replica *r, uint64_t bound_bytes)
{
    return find_half(r, bound_bytes, !MUTATION("history_counts_for_splits"));
}
