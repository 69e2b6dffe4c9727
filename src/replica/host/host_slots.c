/* host_slots.c - which replica of a store has which points of a table.
 * SPDX-License-Identifier: Apache-2.0
 *
 * host.slots has an interval for each replica from when its points are known until it is freed, whatever its state: who searches says
 * which states count. */
#include "replica/host/host_internal.h"

/* A table and a point in it, as bytes in the order of the points. */
struct bound {
    uint8_t bytes[4 + 2 + POINT_UNIT_MAX + 1];
};
_Static_assert(sizeof(struct bound) <= INTERVAL_BOUND_MAX, "the longest unit fits");

/* A 0 follows it: with that it is the next higher bound. */
static struct bytes bound_of(struct bound *out, uint32_t table, const struct point *p)
{
    put_u32(out->bytes, table);
    out->bytes[4] = (uint8_t)(p->slot >> 8);
    out->bytes[5] = (uint8_t)p->slot;
    memcpy(out->bytes + 6, p->unit, p->n);
    out->bytes[6 + p->n] = 0;
    return bytes_of(out->bytes, 6u + p->n);
}

void host_takes_slots(struct replica *r)
{
    struct bound lo, hi;
    intervals_remove(&r->host->slots, r->slots);
    r->slots = intervals_add(&r->host->slots, bound_of(&lo, r->table, &r->lo), bound_of(&hi, r->table, &r->hi), r);
}

static bool is_open(void *unused, void *replica)
{
    struct replica *q = replica;
    return host_replica(q->host, q->partition_id) == q;
}

static bool has_rows_and_is_not(void *r, void *replica)
{
    struct replica *q = replica;
    return q != r &&
           (is_open(NULL, q) || map_get(&q->host->drop.by_partition, q->partition_id) == q || host_is_opening(q));
}

struct replica *host_in_the_way(struct replica *r, const struct point *lo, const struct point *hi)
{
    struct bound from, to;
    return intervals_find(&r->host->slots, bound_of(&from, r->table, lo), bound_of(&to, r->table, hi),
                          has_rows_and_is_not, r);
}

struct replica *host_replica_at(struct host *h, uint32_t table, const struct point *at)
{
    struct bound b;
    struct bytes lo = bound_of(&b, table, at);
    return intervals_find(&h->slots, lo, bytes_of(lo.p, lo.n + 1), is_open, NULL);
}

struct replica *replica_heir(struct replica *r, const struct point *at)
{
    return host_replica_at(r->host, r->table, at);
}
