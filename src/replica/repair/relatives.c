/* relatives.c - chooses the tables that a snapshot's rows most likely resemble.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The parent is not enough: it may have been rewritten or dropped, while its clones still equal each other. So the clones that were made
 * at about the same time come next. Where the family is not known, the number of keys has to tell. */
#include "replica/repair/relatives.h"

#include <stdlib.h>

#include "model/catalog/catalog_family.h"
#include "replica/host/host_internal.h"

struct search {
    const struct replica *replica;
    const struct catalog_table *table;
    int64_t keys;
    bool (*is_writing)(const struct replica *r);
    struct relatives found;
    int64_t distances[SIMILAR_TABLES_MAX]; /* of found.similar, rising */
};

static const struct catalog_table *table_of(const struct replica *r)
{
    return r->host->catalog != NULL ? catalog_table_of_rows(r->host->catalog, r->table) : NULL;
}

bool relatives_has_rows(const struct replica *r) { return r->applied != 0 && !rebuild_has_no_rows(r); }

static void rank(struct search *s, uint32_t rows, int64_t distance)
{
    struct similar_tables *similar = &s->found.similar;
    if (similar->count == SIMILAR_TABLES_MAX && s->distances[similar->count - 1] <= distance) return;
    if (similar->count < SIMILAR_TABLES_MAX) similar->count++;
    unsigned at = similar->count - 1;
    for (; at > 0 && s->distances[at - 1] > distance; at--) {
        similar->ids[at] = similar->ids[at - 1];
        s->distances[at] = s->distances[at - 1];
    }
    similar->ids[at] = rows;
    s->distances[at] = distance;
}

static void look_at(struct search *s, const struct catalog_table *other)
{
    const struct replica *r = s->replica;
    struct catalog_partition p;
    int64_t keys = 0;
    for (struct point at = r->lo;
         point_compare(&at, &r->hi) < 0 && catalog_partition_of(r->host->catalog, other->rows, &at, &p); at = p.hi) {
        struct replica *relative = host_replica(r->host, p.id);
        if (relative == NULL || relative->dropped) continue;
        if (relatives_has_rows(relative)) keys += relative->counters.keys;
        s->found.one_is_writing |= s->is_writing(relative);
        if (catalog_is_branch(other) || relatives_has_rows(relative)) continue;
        s->found.parent_may_come = true;
        s->found.parent_is_coming |= replica_leader_store(relative) != 0;
    }
    if (keys == 0) return;
    uint32_t family = catalog_family(s->table);
    if (family == other->id) s->found.similar.original = other->rows;
    if (family == CLONE_FAMILY_UNKNOWN) rank(s, other->rows, llabs(keys - s->keys));
    else rank(s, other->rows, family == other->id ? 0 : llabs((int64_t)other->id - s->table->id));
}

struct relatives relatives_of(const struct replica *r, int64_t keys, bool (*is_writing)(const struct replica *r))
{
    const struct catalog *c = r->host->catalog;
    struct search s = {r, table_of(r), keys, is_writing, {.has_family = relatives_are_in_catalog(r)}};
    if (!catalog_is_branch(s.table)) return s.found;
    s.found.gives_way = catalog_family(s.table) == CLONE_FAMILY_UNKNOWN;
    for (const struct catalog_table *other = c->tables; other < c->tables + c->table_count; other++) {
        if (!catalog_may_be_related(c, s.table, other)) continue;
        s.found.gives_way |= other->id < s.table->id;
        look_at(&s, other);
    }
    return s.found;
}

bool relatives_are_in_catalog(const struct replica *r)
{
    const struct catalog *c = r->host->catalog;
    const struct catalog_table *table = table_of(r);
    for (size_t i = 0; table != NULL && i < c->table_count; i++)
        if (catalog_may_be_related(c, table, &c->tables[i])) return true;
    return false;
}
