/* catalog_tenant.c - the catalog's directory: tenants that have partitions of their own.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "model/catalog/catalog_internal.h"
#include "table/tenant.h"

/* ---- bytes ---- */

void catalog_put_tenant(const struct catalog_tenant *t, struct buf *out)
{
    buf_put_u64(out, t->epoch);
    buf_put_u32(out, t->table);
    buf_put_u8(out, t->assigned);
    point_put(&t->lo, out);
    buf_put_lp(out, bytes_str(t->on));
}

bool catalog_get_tenant(struct reader *r, struct catalog_tenant *t)
{
    *t = (struct catalog_tenant){.epoch = reader_u64(r), .table = reader_u32(r), .assigned = reader_u8(r) != 0};
    t->lo = point_get(r);
    struct bytes on = reader_lp(r);
    if (on.n > TENANT_ON_MAX) return false;
    if (on.n != 0) memcpy(t->on, on.p, on.n);
    return !r->failed && t->lo.slot == SLOT_ORDERED && t->lo.n != 0;
}

void catalog_tenant_row(struct buf *out, uint32_t table, const struct point *lo)
{
    uint8_t id[4 + POINT_UNIT_MAX] = {(uint8_t)(table >> 24), (uint8_t)(table >> 16), (uint8_t)(table >> 8),
                                      (uint8_t)table};
    if (lo->n != 0) memcpy(id + 4, lo->unit, lo->n);
    catalog_row(out, CATALOG_KIND_TENANT, bytes_of(id, 4u + lo->n));
}

/* ---- in place ---- */

/* The first that does not lie before it. */
static size_t place_of_tenant(const struct catalog *c, uint32_t table, const struct point *lo)
{
    size_t i = 0, end = c->tenants->count;
    while (i < end) {
        size_t mid = i + (end - i) / 2;
        const struct catalog_tenant *t = &c->tenants->items[mid];
        if (t->table < table || (t->table == table && point_compare(&t->lo, lo) < 0)) i = mid + 1;
        else end = mid;
    }
    return i;
}

const struct catalog_tenant *catalog_tenant(const struct catalog *c, uint32_t table, const struct point *lo)
{
    size_t i = place_of_tenant(c, table, lo);
    if (i == c->tenants->count || c->tenants->items[i].table != table || !point_equal(&c->tenants->items[i].lo, lo))
        return NULL;
    return &c->tenants->items[i];
}

/* The block as this catalog's alone, to be changed: the index is made anew. */
static struct catalog_tenants *own(struct catalog *c)
{
    struct catalog_tenants *t = c->tenants;
    mem_free(c->places);
    c->places = NULL;
    if (__atomic_load_n(&t->refs, __ATOMIC_ACQUIRE) != 1) {
        struct catalog_tenants *mine = mem_copy(t, sizeof *t);
        mine->refs = 1;
        mine->cap = t->count;
        mine->items = mem_copy(t->items, t->count * sizeof *t->items);
        mine->index = NULL;
        catalog_tenants_unref(c);
        c->tenants = t = mine;
    }
    mem_free(t->index);
    t->index = NULL;
    return t;
}

void catalog_tenants_copy(struct catalog *out, const struct catalog *c)
{
    __atomic_add_fetch(&c->tenants->refs, 1, __ATOMIC_RELAXED);
    out->tenants = c->tenants;
    out->places = c->places != NULL ? mem_copy(c->places, c->tenants->count * sizeof *c->places) : NULL;
}

void catalog_tenants_unref(struct catalog *c)
{
    struct catalog_tenants *t = c->tenants;
    mem_free(c->places);
    c->places = NULL;
    if (__atomic_sub_fetch(&t->refs, 1, __ATOMIC_ACQ_REL) != 0) return;
    mem_free(t->items);
    mem_free(t->index);
    mem_free(t);
}

/* A catalog that is loaded gets them in their order: each at the end. */
void catalog_set_tenant(struct catalog *c, const struct catalog_tenant *t)
{
    struct catalog_tenants *all = own(c);
    size_t i = place_of_tenant(c, t->table, &t->lo);
    if (catalog_tenant(c, t->table, &t->lo) == NULL) {
        if (all->count >= all->cap) {
            all->cap = MAX(16, 2 * all->count);
            all->items = mem_realloc(all->items, all->cap * sizeof *all->items);
        }
        memmove(&all->items[i + 1], &all->items[i], (all->count - i) * sizeof *all->items);
        all->count++;
    }
    all->items[i] = *t;
}

void catalog_tenants_of(const struct catalog *c, uint32_t table, size_t *out_first, size_t *out_end)
{
    const struct point least = {0};
    *out_first = place_of_tenant(c, table, &least);
    *out_end = place_of_tenant(c, table + 1, &least);
}

static void remove_between(struct catalog *c, size_t first, size_t end)
{
    if (first == end) return;
    struct catalog_tenants *all = own(c);
    memmove(&all->items[first], &all->items[end], (all->count - end) * sizeof *all->items);
    all->count -= end - first;
}

void catalog_remove_tenants(struct catalog *c, uint32_t table)
{
    size_t first, end;
    catalog_tenants_of(c, table, &first, &end);
    remove_between(c, first, end);
}

enum status catalog_drop_tenant(struct catalog *c, struct bytes id)
{
    struct reader r = reader_of(id);
    struct point lo = {.slot = SLOT_ORDERED};
    uint32_t table = reader_be32(&r);
    if (r.failed || reader_left(&r) == 0 || reader_left(&r) > POINT_UNIT_MAX) return ST_CORRUPT;
    lo.n = (uint8_t)reader_left(&r);
    memcpy(lo.unit, r.p, lo.n);
    size_t i = place_of_tenant(c, table, &lo);
    remove_between(c, i, i + (catalog_tenant(c, table, &lo) != NULL));
    return ST_OK;
}

void catalog_clear_tenants(struct catalog *c)
{
    if (c->tenants->count != 0) own(c)->count = 0;
}

void catalog_forget_tenants(struct catalog *c)
{
    size_t kept = 0, i = 0;
    while (i < c->tenants->count && (c->tenants->items[i].assigned || c->tenants->items[i].epoch > c->forgotten)) i++;
    if (i == c->tenants->count) return; /* mostly */
    struct catalog_tenants *all = own(c);
    for (i = 0; i < all->count; i++)
        if (all->items[i].assigned || all->items[i].epoch > c->forgotten) all->items[kept++] = all->items[i];
    all->count = kept;
}

/* No two tenants overlap: the last one that begins at or before the point is the only one that can end there. */
static bool is_border(const struct catalog *c, const struct catalog_table *t, const struct point *at, bool assigned)
{
    size_t i = place_of_tenant(c, t->id, at);
    const struct catalog_tenant *there = catalog_tenant(c, t->id, at);
    if (there != NULL && there->assigned == assigned) return true;
    if (i == 0 || c->tenants->items[i - 1].table != t->id || c->tenants->items[i - 1].assigned != assigned)
        return false;
    struct point end = tenant_end(&c->tenants->items[i - 1].lo);
    return point_equal(&end, at);
}

bool catalog_tenant_border(const struct catalog *c, const struct catalog_table *t, const struct point *at)
{
    return is_border(c, t, at, true);
}

bool catalog_former_border(const struct catalog *c, const struct catalog_table *t, const struct point *at)
{
    return is_border(c, t, at, false) && !is_border(c, t, at, true);
}

static bool inside(const struct catalog_partition *p, const struct point *at)
{
    return point_compare(at, &p->lo) > 0 && point_compare(at, &p->hi) < 0;
}

bool catalog_tenant_within(const struct catalog *c, const struct catalog_table *t, const struct catalog_partition *p,
                           struct point *out)
{
    size_t first, end;
    catalog_tenants_of(c, t->id, &first, &end);
    size_t i = MAX(place_of_tenant(c, t->id, &p->lo), first + 1) - 1; /* the one before may end in it */
    size_t n = MIN(place_of_tenant(c, t->id, &p->hi), end) - MIN(i, end);
    for (size_t k = 0; k < n; k++) {
        const struct catalog_tenant *tenant = &c->tenants->items[i + (n / 2 + k) % n];
        if (!tenant->assigned) continue;
        *out = tenant->lo;
        if (inside(p, out)) return true;
        *out = tenant_end(&tenant->lo);
        if (inside(p, out) && !MUTATION("tenant_open_end")) return true;
    }
    return false;
}

/* What comes after the word; NULL: it is another one. */
static const char *after(const char *on, const char *word)
{
    size_t n = strlen(word);
    return strncmp(on, word, n) == 0 ? on + n : NULL;
}

bool catalog_is_on(const char *on, const struct catalog_node *n)
{
    const char *zone = after(on, "zone:"), *region = after(on, "region:"), *ids = after(on, "nodes:");
    if (zone != NULL) return strcmp(zone, n->site.zone) == 0;
    if (region != NULL) return strcmp(region, n->site.region) == 0;
    for (const char *at = ids; at != NULL; at = strchr(at, ',')) {
        at += *at == ',';
        if (strtoull(at, NULL, 10) == n->id) return true;
    }
    return on[0] == 0;
}

unsigned catalog_nodes_on(const struct catalog *c, const char *on)
{
    unsigned n = 0;
    for (size_t i = 0; i < c->node_count; i++) n += c->nodes[i].state == NODE_UP && catalog_is_on(on, &c->nodes[i]);
    return n;
}

const char *catalog_tenant_on(const struct catalog *c, const struct catalog_table *t, const struct catalog_partition *p)
{
    if (t == NULL || !is_directory(t->is.by) || c->tenants->count == 0) return "";
    size_t i = place_of_tenant(c, t->id, &p->lo);
    if (catalog_tenant(c, t->id, &p->lo) == NULL && i-- == 0) return ""; /* the last one that begins before it */
    const struct catalog_tenant *tenant = &c->tenants->items[i];
    if (tenant->table != t->id || !tenant->assigned) return "";
    struct point end = tenant_end(&tenant->lo);
    return point_compare(&p->hi, &end) <= 0 ? tenant->on : "";
}

size_t catalog_tenant_partitions(const struct catalog *c, const struct catalog_tenant *t)
{
    const struct catalog_table *table = catalog_table(c, t->table);
    struct catalog_partition p;
    struct point end = tenant_end(&t->lo);
    if (table == NULL || !catalog_partition_of(c, table->rows, &t->lo, &p) || !point_equal(&p.lo, &t->lo)) return 0;
    if (p.merge.with != 0 && !p.merge.takes) return 0;
    size_t n = 1;
    while (point_compare(&p.hi, &end) < 0 && catalog_next_partition(c, &p, &p)) n++;
    return point_equal(&p.hi, &end) && !(p.merge.with != 0 && p.merge.takes) ? n : 0;
}

/* Are all members of its group there? One that is being removed still is a member. */
static bool all_on(const struct catalog *c, const struct catalog_partition *p, const char *on)
{
    for (const struct catalog_replica *m = p->replicas; m < p->replicas + p->count; m++) {
        const struct catalog_node *n = catalog_node(c, store_addr_node(m->store));
        if (!m->left && (n == NULL || !catalog_is_on(on, n))) return false;
    }
    return true;
}

static enum tenant_state state_of(const struct catalog *c, const struct catalog_table *table,
                                  const struct catalog_tenant *t, size_t partitions)
{
    struct catalog_partition p;
    struct point at = t->lo;
    if (!t->assigned) return TENANT_MERGING;
    if (partitions == 0) return TENANT_SPLITTING;
    for (size_t i = 0; t->on[0] != 0 && i < partitions && !MUTATION("tenant_done_when_split"); i++) {
        bool found = catalog_partition_of(c, table->rows, &at, &p);
        ASSERT(found);
        at = p.hi;
        if (!all_on(c, &p, t->on))
            return catalog_nodes_on(c, t->on) < table->is.replicas ? TENANT_LACKS_NODES : TENANT_MOVING;
    }
    return TENANT_DONE;
}

const char *tenant_state_name(enum tenant_state s)
{
    static const char *const names[] = {"splitting", "moving", "lacks-nodes", "done", "merging"};
    return names[s];
}

/* Does a partition begin there, and no assigned tenant need that? */
static bool is_left_over(const struct catalog *c, const struct catalog_table *t, struct point at)
{
    struct catalog_partition p;
    return catalog_partition_of(c, t->rows, &at, &p) && point_equal(&p.lo, &at) && !p.by_hand &&
           catalog_former_border(c, t, &at);
}

bool catalog_each_tenant(const struct catalog *c, const struct catalog_table *t, size_t *at, struct catalog_own *out)
{
    size_t first, end;
    catalog_tenants_of(c, t->id, &first, &end);
    while (is_directory(t->is.by) && first + *at < end) { /* one that was repartitioned may have former tenants */
        const struct catalog_tenant *tenant = &c->tenants->items[first + (*at)++];
        if (!tenant->assigned && !is_left_over(c, t, tenant->lo) && !is_left_over(c, t, tenant_end(&tenant->lo)))
            continue;
        out->name = tenant_name(t->is.by, &tenant->lo);
        out->partitions = catalog_tenant_partitions(c, tenant);
        out->on = tenant->on;
        out->state = state_of(c, t, tenant, out->partitions);
        return true;
    }
    return false;
}

/* ---- the index ---- */

/* People name tenants, not clients: nobody can aim at one place of the table. */
static size_t hash_of(uint32_t table, const struct point *lo) { return hash64(point_unit(lo), table); }

static void make_index(struct catalog_tenants *all)
{
    size_t size = 16;
    while (size < 2 * all->count) size *= 2;
    all->index = mem_zalloc(size * sizeof *all->index);
    all->mask = size - 1;
    for (size_t i = 0; i < all->count; i++) {
        size_t at = hash_of(all->items[i].table, &all->items[i].lo) & all->mask;
        if (!all->items[i].assigned) continue;
        while (all->index[at] != 0) at = (at + 1) & all->mask;
        all->index[at] = (uint32_t)i + 1;
    }
}

void catalog_index(struct catalog *c)
{
    struct catalog_partition p;
    if (c->tenants->count == 0 || c->places != NULL) return;
    make_index(own(c));
    c->places = mem_zalloc(c->tenants->count * sizeof *c->places);
    for (size_t i = 0; i < c->table_count; i++)
        for (struct catalog_at at = {0};
             is_directory(c->tables[i].is.by) && catalog_each_of(c, c->tables[i].rows, &at, &p);)
            catalog_tenants_follow(c, &p);
}

/* What another partition lost to this one, or got from it, is put, too, so each tenant has the one that has it now. */
void catalog_tenants_follow(struct catalog *c, const struct catalog_partition *p)
{
    const struct catalog_table *t = c->places != NULL ? catalog_table_of_rows(c, p->table) : NULL;
    if (t == NULL || !is_directory(t->is.by)) return;
    for (size_t i = place_of_tenant(c, t->id, &p->lo); i < c->tenants->count; i++) {
        const struct catalog_tenant *tenant = &c->tenants->items[i];
        if (tenant->table != t->id || point_compare(&tenant->lo, &p->hi) >= 0) return;
        struct point end = tenant_end(&tenant->lo);
        bool all = point_compare(&end, &p->hi) <= 0;
        c->places[i] = all ? (struct catalog_place){p->id, p->gained} : (struct catalog_place){0};
    }
}

bool catalog_tenant_route(const struct catalog *c, uint32_t table, const struct point *at, uint64_t *out_id,
                          uint64_t *out_gained)
{
    const struct catalog_tenants *all = c->tenants;
    const struct catalog_table *t = at->slot == SLOT_ORDERED ? catalog_table_of_rows(c, table) : NULL;
    struct point lo;
    if (t == NULL || !tenant_at(t->is.by, at, &lo)) return false;
    for (size_t i = hash_of(t->id, &lo) & all->mask; all->index[i] != 0; i = (i + 1) & all->mask) {
        const struct catalog_tenant *tenant = &all->items[all->index[i] - 1];
        if (tenant->table != t->id || !point_equal(&tenant->lo, &lo)) continue;
        const struct catalog_place *p = &c->places[all->index[i] - 1];
        *out_id = p->id;
        *out_gained = p->gained;
        return p->id != 0;
    }
    return false;
}
