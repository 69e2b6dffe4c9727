/* catalog_op_tenant.c - the catalog op that assigns tenants of a directory table.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include <stdlib.h>

#include "model/catalog/catalog_op_internal.h"
#include "model/result.h"
#include "table/tenant.h"

static bool names_a_node_twice(const char *ids)
{
    for (const char *next; (next = strchr(ids, ',')) != NULL; ids = next + 1)
        for (const char *at = next; at != NULL; at = strchr(at + 1, ','))
            if (strtoull(at + 1, NULL, 10) == strtoull(ids, NULL, 10)) return true;
    return false;
}

/* The first of them that is no node, or one that is leaving; NULL: there is none such. */
static const char *first_missing(const struct catalog *maps, const char *ids)
{
    for (const char *at = ids; at != NULL; at = strchr(at, ',')) {
        at += *at == ',';
        const struct catalog_node *n = catalog_node(maps, strtoull(at, NULL, 10));
        if (n == NULL || n->state != NODE_UP) return at;
    }
    return NULL;
}

/* True: there is no such place, or it can't have all copies, and why is the result. */
static bool refuse_on(struct change *c, const struct catalog *maps, const struct catalog_table *t, const char *on)
{
    unsigned nodes = catalog_nodes_on(maps, on), named = 0;
    for (const char *at = on; strncmp(on, "nodes:", 6) == 0 && at != NULL; at = strchr(at + 1, ',')) named++;
    const char *missing = named != 0 ? first_missing(maps, on + 6) : NULL;
    if (strncmp(on, "zone:", 5) != 0 && strncmp(on, "region:", 7) != 0 && named == 0)
        result_error(c->out, "INVALID '%s' is not a valid place: use zone:NAME, region:NAME, nodes:ID,ID or any", on);
    else if (named != 0 && names_a_node_twice(on + 6))
        result_error(c->out, "INVALID %s names a node twice: each replica needs a node of its own", on);
    else if (missing != NULL)
        result_error(c->out, "NOTFOUND %s: there is no node '%.*s', or it is leaving: see cairn node list", on,
                     (int)strcspn(missing, ","), missing);
    else if (nodes == 0 || nodes < named)
        result_error(c->out, "NOTFOUND %s: there is no such node, or it is leaving: see cairn node list", on);
    else if (t->is.replicas == TABLE_ON_ALL_NODES)
        result_error(c->out, "DENIED table '%s' has a replica of each partition on each node", t->is.name);
    else if (nodes < t->is.replicas)
        result_error(c->out, "DENIED %s: that is %u node%s, and table '%s' has %u replicas of each partition", on,
                     nodes, nodes == 1 ? "" : "s", t->is.name, t->is.replicas);
    return c->out->n != c->out_before;
}

/* Takes one over into maps, as of the next epoch. True: it can't be, and why is the result. */
static bool refuse_tenant(struct change *c, struct catalog *maps, const struct catalog_table *t, struct bytes name,
                          bool assigned, const char *on)
{
    struct catalog_tenant next = {.epoch = c->head.epoch + 1, .table = t->id, .assigned = assigned};
    if (strcmp(on, "any") != 0) snprintf(next.on, sizeof next.on, "%s", on);
    char text[POINT_TEXT_MAX];
    struct error err = {0};
    if (tenant_named(t->is.by, name, &next.lo, &err) != ST_OK) {
        result_error(c->out, "INVALID %s", err.text);
        return true;
    }
    const struct catalog_tenant *is = catalog_tenant(maps, t->id, &next.lo);
    bool was = is != NULL && is->assigned;
    struct point shown = next.lo;
    shown.n = (uint8_t)name.n;
    point_show(&shown, text);
    if (is != NULL && is->epoch == next.epoch)
        result_error(c->out, "EXISTS tenant %s is named twice: nothing was changed", text);
    else if (assigned && was && on[0] == 0)
        result_error(c->out, "EXISTS tenant %s has partitions of its own already: nothing was changed", text);
    else if (!assigned && !was)
        result_error(c->out, "NOTFOUND tenant %s has no partitions of its own: nothing was changed", text);
    else catalog_set_tenant(maps, &next);
    return c->out->n != c->out_before;
}

static bool refuse_assign(struct change *c, struct catalog *maps, const struct catalog_table *t, bool assigned,
                          const char *on, uint32_t count, struct reader *names)
{
    size_t all = 0;
    if (!is_directory(t->is.by)) {
        result_error(c->out, "DENIED " TENANT_NO_DIRECTORY, t->is.name);
        return true;
    }
    if (on[0] != 0 && strcmp(on, "any") != 0 && refuse_on(c, maps, t, on)) return true;
    for (uint32_t i = 0; i < count; i++)
        if (refuse_tenant(c, maps, t, reader_lp(names), assigned, on)) return true;
    for (size_t i = 0; i < maps->tenants->count; i++) all += maps->tenants->items[i].assigned;
    if (all <= CATALOG_TENANTS_MAX || !assigned) return false;
    result_error(c->out, "DENIED with these, %zu tenants had partitions of their own: there may be %u", all,
                 CATALOG_TENANTS_MAX);
    return true;
}

/* What copies hear of those that are assigned no more has a bound: who has not heard of it by now gets the whole catalog. */
static void forget_tenants(struct change *c, struct catalog *maps)
{
    if (maps->tenants->count <= CATALOG_TENANTS_MAX) return;
    for (size_t i = 0; i < maps->tenants->count; i++) {
        const struct catalog_tenant *t = &maps->tenants->items[i];
        if (t->assigned || t->epoch > c->head.epoch) continue;
        c->head.forgotten = MAX(c->head.forgotten, t->epoch);
        change_delete_tenant(c, t);
    }
}

enum status change_run_assign(struct change *c, struct reader *r)
{
    struct bytes name = reader_lp(r);
    uint64_t epoch = reader_u64(r);
    bool assigned = reader_u8(r) != 0;
    char on[TENANT_ON_MAX + 1];
    struct bytes place = reader_lp(r);
    snprintf(on, sizeof on, "%.*s", (int)MIN(place.n, TENANT_ON_MAX), (const char *)place.p);
    uint32_t count = reader_u32(r);
    struct reader names = *r;
    struct catalog *maps;
    for (uint32_t i = 0; i < count && !r->failed; i++) reader_lp(r);
    if (place.n > TENANT_ON_MAX || !reader_done(r) || count == 0 || count > CATALOG_ASSIGN_MAX)
        return change_malformed(c);
    enum status st = change_read_maps_and_tenants(c, &maps);
    if (st != ST_OK) return st;
    if (on[0] != 0) st = change_read_kinds(c, CATALOG_KIND_NODE, CATALOG_KIND_NODE, maps);
    if (st != ST_OK) {
        catalog_unref(maps);
        return st;
    }
    const struct catalog_table *t = change_find_table(c, maps, name, epoch);
    if (t != NULL && !refuse_assign(c, maps, t, assigned, on, count, &names)) {
        struct catalog_table table = *t;
        forget_tenants(c, maps);
        table.epoch = c->head.tables_epoch = ++c->head.epoch;
        for (size_t i = 0; i < maps->tenants->count; i++)
            if (maps->tenants->items[i].epoch == table.epoch) change_write_tenant(c, &maps->tenants->items[i]);
        change_write_table(c, &table);
        change_write_head(c);
        result_int(c->out, (int64_t)c->head.epoch);
    }
    catalog_unref(maps);
    return ST_OK;
}

bool change_has_tenants(const struct catalog *maps, const struct catalog_table *t)
{
    size_t i, end;
    catalog_tenants_of(maps, t->id, &i, &end);
    while (i < end && !maps->tenants->items[i].assigned) i++;
    return i < end;
}
