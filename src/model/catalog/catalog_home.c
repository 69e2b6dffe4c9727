/* catalog_home.c - the homes of tables and of key ranges: how they are stored, found and changed.
 * SPDX-License-Identifier: Apache-2.0 */
#include "model/catalog/catalog_home.h"

#include "base/mem.h"
#include "model/catalog/catalog_op_internal.h"
#include "model/result.h"

/* Immutable, and shared by the copies of a catalog. */
struct catalog_homes {
    _Atomic uint32_t references;
    uint64_t epoch;
    size_t size;
    uint8_t lists[];
};

static struct bytes all_lists(const struct catalog *c)
{
    return c->homes != NULL ? bytes_of(c->homes->lists, c->homes->size) : (struct bytes){0};
}

uint64_t catalog_homes_epoch(const struct catalog *c) { return c->homes != NULL ? c->homes->epoch : 0; }

void catalog_share_homes(const struct catalog *c)
{
    if (c->homes != NULL) c->homes->references++;
}

void catalog_clear_homes(struct catalog *c)
{
    if (c->homes != NULL && --c->homes->references == 0) mem_free(c->homes);
    c->homes = NULL;
}

void catalog_put_homes(const struct catalog *c, struct buf *out)
{
    buf_put_u64(out, catalog_homes_epoch(c));
    buf_put_lp(out, all_lists(c));
}

bool catalog_get_homes(struct reader *r, struct catalog *c)
{
    uint64_t epoch = reader_u64(r);
    struct bytes lists = reader_lp(r);
    if (r->failed || epoch == 0) return false;
    for (struct reader in = reader_of(lists); reader_left(&in) != 0;) {
        reader_u32(&in);
        if (!home_ranges_valid(reader_lp(&in)) || in.failed) return false;
    }
    catalog_clear_homes(c);
    c->homes = mem_alloc(sizeof *c->homes + lists.n);
    c->homes->references = 1;
    c->homes->epoch = epoch;
    c->homes->size = lists.n;
    if (lists.n != 0) memcpy(c->homes->lists, lists.p, lists.n);
    return true;
}

/* ---- finding ---- */

struct bytes catalog_home_ranges(const struct catalog *c, uint32_t table)
{
    for (struct reader in = reader_of(all_lists(c)); reader_left(&in) != 0;) {
        uint32_t id = reader_u32(&in);
        struct bytes list = reader_lp(&in);
        if (id == table) return list;
    }
    return (struct bytes){0};
}

static const struct catalog_table *parent_of(const struct catalog *c, const struct table_definition *d)
{
    const char *dot = definition_is_internal(d) ? strrchr(d->name, '.') : NULL;
    /* "sql.1" has none, and is asked for often. */
    if (dot == NULL || dot == strchr(d->name, '.')) return NULL;
    return catalog_table_named(c, definition_project(d), bytes_of(d->name, (size_t)(dot - d->name)));
}

struct home catalog_table_home(const struct catalog *c, const struct catalog_table *t)
{
    if (t != NULL && t->salt.of != 0) t = catalog_table(c, t->salt.of);
    if (t != NULL && catalog_base(c, t) != NULL) t = catalog_base(c, t);
    if (t == NULL || t->is.replicas == TABLE_ON_ALL_NODES) return (struct home){0};
    struct home home = t->is.home;
    const struct catalog_table *parent = parent_of(c, &t->is);
    if (parent != NULL) home_inherit(&home, &parent->is.home);
    return home;
}

static struct bytes ranges_of(const struct catalog *c, const struct catalog_table *t)
{
    return t != NULL && t->is.by.kind == ORDERED ? catalog_home_ranges(c, t->id) : (struct bytes){0};
}

struct home catalog_home_at(const struct catalog *c, const struct catalog_table *t, const struct point *at)
{
    struct home of_table = catalog_table_home(c, t);
    struct home_range range;
    struct bytes key = point_unit(at);
    for (struct reader in = reader_of(ranges_of(c, t)); home_range_next(&in, &range);) {
        if (bytes_compare(key, range.lo) < 0) break;
        if (range.hi.n != 0 && bytes_compare(key, range.hi) >= 0) continue;
        home_inherit(&range.home, &of_table);
        return range.home;
    }
    return of_table;
}

/* Gives the points at which a table's home changes, rising. */
struct border_walk {
    struct reader list;
    struct home of_table, current;
    struct home_range range;
    bool more, inside;
};

static struct border_walk walk_borders(const struct catalog *c, const struct catalog_table *t)
{
    struct border_walk w = {.list = reader_of(ranges_of(c, t))};
    w.more = home_range_next(&w.list, &w.range);
    if (w.more) w.current = w.of_table = catalog_table_home(c, t);
    return w;
}

static bool next_border(struct border_walk *w, struct point *out)
{
    while (w->more) {
        struct bytes key = w->inside ? w->range.hi : w->range.lo;
        if (w->inside) w->more = home_range_next(&w->list, &w->range);
        w->inside = w->more && bytes_equal(w->range.lo, key);
        struct home before = w->current;
        w->current = w->inside ? w->range.home : w->of_table;
        home_inherit(&w->current, &w->of_table);
        if (key.n == 0 || home_equal(&before, &w->current)) continue;
        *out = (struct point){.slot = SLOT_ORDERED, .n = (uint8_t)key.n};
        memcpy(out->unit, key.p, key.n);
        return true;
    }
    return false;
}

bool catalog_home_border(const struct catalog *c, const struct catalog_table *t, const struct point *at)
{
    struct point border;
    for (struct border_walk w = walk_borders(c, t); next_border(&w, &border);)
        if (point_compare(&border, at) >= 0) return point_equal(&border, at);
    return false;
}

bool catalog_home_border_within(const struct catalog *c, const struct catalog_table *t,
                                const struct catalog_partition *p, struct point *out)
{
    struct point border;
    struct border_walk all = walk_borders(c, t), half = all;
    size_t before = 0, within = 0;
    while (next_border(&all, &border) && point_compare(&border, &p->hi) < 0) {
        if (point_compare(&border, &p->lo) <= 0) before++;
        else within++;
    }
    for (size_t i = 0; within != 0 && i < before + (within + 1) / 2; i++) next_border(&half, out);
    return within != 0;
}

/* ---- changing ---- */

void catalog_op_homes(struct buf *out, uint32_t table, struct bytes expected, struct bytes wanted)
{
    buf_put_u32(out, table);
    buf_put_lp(out, expected);
    buf_put_lp(out, wanted);
}

enum status change_read_homes(struct change *c, struct catalog *into)
{
    return change_read_kinds(c, CATALOG_KIND_HOMES, CATALOG_KIND_HOMES, into);
}

/* The lists of `maps` with this one for the table, and without those of dropped tables. */
static void replace_list(const struct catalog *maps, uint32_t table, struct bytes list, struct buf *out)
{
    for (struct reader in = reader_of(all_lists(maps)); reader_left(&in) != 0;) {
        uint32_t id = reader_u32(&in);
        struct bytes other = reader_lp(&in);
        if (id == table || catalog_table(maps, id) == NULL) continue;
        buf_put_u32(out, id);
        buf_put_lp(out, other);
    }
    if (list.n == 0) return;
    buf_put_u32(out, table);
    buf_put_lp(out, list);
}

void change_write_ranges(struct change *c, const struct catalog *maps, uint32_t table, struct bytes list)
{
    struct buf lists = {0};
    replace_list(maps, table, list, &lists);
    change_row_of_id(c, CATALOG_KIND_HOMES, 0);
    buf_clear(&c->value);
    buf_put_u64(&c->value, c->head.epoch);
    buf_put_lp(&c->value, buf_view(&lists));
    c->view->put(c->view->ctx, buf_view(&c->key), buf_view(&c->value));
    buf_deinit(&lists);
}

static bool refuse_size(struct change *c, const struct catalog *maps, uint32_t table, struct bytes list)
{
    struct buf lists = {0};
    replace_list(maps, table, list, &lists);
    bool refused = lists.n > CATALOG_HOMES_BYTES_MAX;
    buf_deinit(&lists);
    if (refused) result_error(c->out, "DENIED the cluster has too many key ranges with a home of their own");
    return refused;
}

enum status change_run_homes(struct change *c, struct reader *r)
{
    uint32_t id = reader_u32(r);
    struct bytes expected = reader_lp(r), wanted = reader_lp(r);
    struct catalog *maps;
    if (!reader_done(r) || !home_ranges_valid(wanted)) return change_malformed(c);
    enum status st = change_read_tables(c, &maps);
    if (st != ST_OK) return st;
    st = change_read_homes(c, maps);
    const struct catalog_table *t = catalog_table(maps, id);
    if (st != ST_OK) {
        /* there is no result */
    } else if (t == NULL || t->is.by.kind != ORDERED) {
        result_error(c->out, "NOTFOUND there is no ordered table %u", id);
    } else if (!bytes_equal(catalog_home_ranges(maps, id), expected)) {
        result_int(c->out, -(int64_t)c->head.epoch);
    } else if (!refuse_size(c, maps, id, wanted)) {
        c->head.tables_epoch = ++c->head.epoch;
        change_write_ranges(c, maps, id, wanted);
        change_write_head(c);
        result_int(c->out, (int64_t)c->head.epoch);
    }
    catalog_unref(maps);
    return st;
}

static enum status check_ranges(const struct catalog_regions *regions, const struct home *of_table, unsigned replicas,
                                struct bytes list, struct error *err)
{
    struct home_range range;
    enum status st = home_check(regions, of_table, replicas, err);
    for (struct reader in = reader_of(list); st == ST_OK && home_range_next(&in, &range);) {
        home_inherit(&range.home, of_table);
        st = home_check(regions, &range.home, home_range_replicas(regions, &range.home, replicas), err);
    }
    return st;
}

enum status catalog_check_homes(const struct catalog *c, const struct catalog_table *t,
                                const struct catalog_regions *regions, struct error *err)
{
    struct home home = catalog_table_home(c, t);
    return check_ranges(regions, &home, t->is.replicas, ranges_of(c, t), err);
}

enum status change_check_homes(struct change *c, struct catalog *maps, const struct catalog_table *t,
                               struct bytes new_ranges, bool *out_refused)
{
    struct catalog_regions regions;
    struct error err = {0};
    enum status st = change_read_kinds(c, CATALOG_KIND_NODE, CATALOG_KIND_NODE, maps);
    if (st == ST_OK) st = change_read_homes(c, maps);
    if (st != ST_OK) return st;
    catalog_regions(maps, 0, &regions);
    struct home home = catalog_table_home(maps, t);
    enum status met = definition_home_fits(&t->is, &err);
    if (met == ST_OK)
        met = check_ranges(&regions, &home, t->is.replicas, new_ranges.n != 0 ? new_ranges : ranges_of(maps, t), &err);
    for (const struct catalog_table *heir = maps->tables; met == ST_OK && heir < maps->tables + maps->table_count;
         heir++) {
        size_t length = strlen(t->is.name);
        if (!catalog_same_project(heir, t) || strncmp(heir->is.name, t->is.name, length) != 0 ||
            heir->is.name[length] != '.' || !definition_is_internal(&heir->is) ||
            heir->is.replicas == TABLE_ON_ALL_NODES || heir->is.colocated[0] != 0)
            continue;
        struct home its = heir->is.home;
        home_inherit(&its, &home);
        met = check_ranges(&regions, &its, heir->is.replicas, ranges_of(maps, heir), &err);
    }
    if (met != ST_OK) result_error(c->out, "DENIED %s", err.text);
    *out_refused = met != ST_OK || (new_ranges.n != 0 && refuse_size(c, maps, t->id, new_ranges));
    return ST_OK;
}
