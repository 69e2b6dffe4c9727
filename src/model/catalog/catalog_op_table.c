/* catalog_op_table.c - catalog ops on tables: create, alter, drop.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A new table's partitions get all their replicas in one change, so even the first write is on a majority. A replica
 * founds its group only while all first members are still in the catalog. */
#include "base/mutation.h"
#include "model/catalog/catalog_op_internal.h"
#include "model/catalog/catalog_project.h"
#include "model/result.h"
#include "table/place.h"
#include "table/replica_sets.h"

struct project_tables catalog_project_tables(const struct catalog *c, uint32_t project)
{
    struct project_tables used = {0};
    for (size_t i = 0; project != PROJECT_DEFAULT && i < c->table_count; i++) {
        if (definition_project(&c->tables[i].is) != project || catalog_table_is_dropped(&c->tables[i])) continue;
        used.tables++;
        used.partitions += c->tables[i].is.partitions;
    }
    return used;
}

static bool refuse_room_in_project(struct change *c, const struct catalog *maps, const struct table_definition *d)
{
    struct project_tables used = catalog_project_tables(maps, definition_project(d));
    if (used.tables >= PROJECT_TABLES_MAX)
        result_error(c->out,
                     "DENIED a project has at most %u key-value tables, databases and tables with their own partitions",
                     PROJECT_TABLES_MAX);
    else if (used.partitions + d->partitions > PROJECT_PARTITIONS_MAX)
        result_error(c->out, "DENIED the tables of a project are created with at most %u partitions in all",
                     PROJECT_PARTITIONS_MAX);
    else if (maps->table_count >= CATALOG_TABLES_FOR_PROJECTS)
        result_error(c->out, "DENIED the cluster has no room for more tables of projects");
    else return false;
    return true;
}

bool change_refuse_room(struct change *c, const struct catalog *maps, const struct table_definition *d)
{
    if (definition_project(d) != PROJECT_DEFAULT && refuse_room_in_project(c, maps, d)) return true;
    if (maps->table_count >= CATALOG_TABLES_MAX) {
        result_error(c->out, "DENIED there are %u tables, which is the most that there can be", CATALOG_TABLES_MAX);
        return true;
    }
    if (catalog_count(maps) + d->partitions <= CATALOG_PARTITIONS_MAX) return false;
    result_error(c->out, "DENIED there are %zu partitions: with %u more they were above the most that there can be, %u",
                 catalog_count(maps), d->partitions, CATALOG_PARTITIONS_MAX);
    return true;
}

static bool refuse_taken(struct change *c, const struct catalog *maps, const struct table_definition *d)
{
    for (size_t i = 0; i < maps->table_count; i++) {
        const struct table_definition *old = &maps->tables[i].is;
        if (definition_project(old) != definition_project(d)) continue;
        if (strcmp(old->name, d->name) == 0) {
            result_error(c->out, "EXISTS table '%s' already exists", d->name);
            return true;
        }
        if (d->database != TABLE_NO_DATABASE && old->database == d->database) {
            result_error(c->out, "EXISTS table '%s' has the number %u for SELECT already", old->name, d->database);
            return true;
        }
    }
    return false;
}

/* What a table takes over from the one that it shares its places with. True: it does not fit, and why is the result. */
static bool refuse_colocated(struct change *c, const struct catalog *maps, struct catalog_table *t)
{
    char ours[80], theirs[80];
    const struct catalog_table *base = catalog_base(maps, t);
    if (t->is.colocated[0] == 0) return false;
    if (base == NULL) {
        result_error(c->out, "NOTFOUND there is no table '%s' to colocate it with", t->is.colocated);
        return true;
    }
    if (base->is.colocated[0] != 0) {
        result_error(c->out, "DENIED table '%s' is where '%s' is: colocate with that", base->is.name,
                     base->is.colocated);
        return true;
    }
    definition_show(&t->is, TABLE_OPTION_HASH_OF, ours, sizeof ours);
    definition_show(&base->is, TABLE_OPTION_HASH_OF, theirs, sizeof theirs);
    bool same = t->is.by.kind == base->is.by.kind && t->is.by.argument == base->is.by.argument;
    if (!same)
        result_error(c->out, "DENIED table '%s' hashes %s of a key, not %s: colocated tables have to be the same",
                     base->is.name, theirs, ours);
    else if (t->is.partitions != 0 && t->is.partitions != base->is.partitions)
        result_error(c->out, "DENIED table '%s' has %u partitions: omit partitions, or give the same number",
                     base->is.name, base->is.partitions);
    else if (t->is.replicas != 0 && t->is.replicas != base->is.replicas)
        result_error(c->out, "DENIED a table has as many replicas as the one it is colocated with: omit replicas");
    else if (catalog_successor(maps, base) != NULL)
        result_error(c->out, "DENIED table '%s' is being repartitioned: try again later", base->is.name);
    t->is.partitions = base->is.partitions;
    t->is.extra[TABLE_EXTRA_AUTOMATIC] = definition_is_automatic(&base->is);
    t->is.replicas = base->is.replicas;
    return !same || c->out->n != c->out_before;
}

bool change_read_borders(struct reader *r, struct table_definition *d)
{
    uint64_t count = reader_varint(r);
    struct point last = point_of_slot(SLOT_ORDERED), unit;
    for (uint64_t i = 0; i < count && !r->failed; i++) {
        struct point at = point_get(r);
        place_unit(d->by, point_unit(&at), &unit);
        if (at.slot != SLOT_ORDERED || point_compare(&at, &last) <= 0 || unit.n != at.n) return false;
        last = at;
    }
    if (place_ordered(d->by) && d->colocated[0] == 0) d->partitions = (uint32_t)MIN(count, TABLE_PARTITIONS_MAX) + 1;
    return reader_done(r) && count < TABLE_PARTITIONS_MAX && (count == 0 || place_ordered(d->by));
}

/* Where partition i of a new table begins; i may be how many there are. */
static struct point first_border(const struct table_definition *d, struct reader borders, uint64_t i)
{
    struct point all[2], at;
    place_all(d->by, &all[0], &all[1]);
    if (!place_ordered(d->by)) return point_of_slot((uint32_t)(i * SLOTS / d->partitions));
    if (i == 0 || i == d->partitions) return all[i != 0];
    reader_varint(&borders);
    for (uint64_t k = 0; k < i; k++) at = point_get(&borders);
    return at;
}

/* If the other partition's members are changing, the planner places this one as usual. */
static void place_beside(struct change *c, const struct catalog *maps, const struct catalog_table *other,
                         struct catalog_partition *p)
{
    struct catalog_partition there;
    uint8_t voters = 0;
    if (!catalog_partition_of(maps, other->rows, &p->lo, &there) || !catalog_all_stay(&there)) return;
    for (size_t i = 0; i < there.count; i++) voters += there.replicas[i].roles == RAFT_VOTER;
    for (const struct catalog_replica *m = there.replicas; m < there.replicas + there.count; m++)
        if (m->roles == RAFT_VOTER)
            p->replicas[p->count++] = (struct catalog_replica){c->head.next_replica++, m->store, RAFT_VOTER,
                                                               .initial = voters};
}

void change_add_table(struct change *c, const struct catalog *maps, struct catalog_table *table,
                      const struct catalog_table *base, struct reader borders)
{
    struct catalog_partition there;
    struct catalog_at at = {0};
    uint32_t beside_id = (uint32_t)table->is.extra[TABLE_EXTRA_BESIDE];
    const struct catalog_table *beside = beside_id != 0 ? catalog_table(maps, beside_id) : NULL;
    table->is.extra[TABLE_EXTRA_BESIDE] = 0;
    table->epoch = c->head.tables_epoch = ++c->head.epoch;
    table->id = table->rows = c->head.next_table++;
    if (MUTATION("table_id_reused") && c->head.dropped_count != 0)
        table->id = table->rows = c->head.dropped[c->head.dropped_count - 1].table;
    change_write_table(c, table);
    size_t n = base != NULL ? catalog_count_of(maps, base->rows) : table->is.partitions;
    for (uint64_t i = 0; i < n; i++) {
        struct catalog_partition p = {.id = c->head.next_partition++, .epoch = table->epoch, .table = table->rows};
        if (base != NULL) catalog_each_of(maps, base->rows, &at, &there); /* the same intervals as they are now */
        p.lo = base != NULL ? there.lo : first_border(&table->is, borders, i);
        p.hi = base != NULL ? there.hi : first_border(&table->is, borders, i + 1);
        p.first_hi = p.hi;
        if (beside != NULL) place_beside(c, maps, beside, &p);
        change_write_partition(c, &p);
    }
}

/* What only the whole tells, once it is known how many copies there are. */
static bool refuse_acks(struct change *c, const struct table_definition *d)
{
    struct error err = {0};
    if (definition_replicas_fit(d, &err) == ST_OK) return false;
    result_error(c->out, "DENIED %s", err.text);
    return true;
}

/* What a new table has to be compared with: the tables; the partitions, too, if they are shared, or may be so many that there is no room.
 * Ids of partitions are never given again, so there are fewer than the next one says. */
static enum status read_for_new(struct change *c, const struct table_definition *d, struct catalog **out)
{
    if (d->colocated[0] != 0 || d->extra[TABLE_EXTRA_BESIDE] != 0 ||
        c->head.next_partition + TABLE_PARTITIONS_MAX > CATALOG_PARTITIONS_MAX)
        return change_read_maps(c, out);
    struct catalog *tables = catalog_new();
    enum status st = change_read_kinds(c, CATALOG_KIND_TABLE, CATALOG_KIND_TABLE, tables);
    if (st == ST_OK) *out = tables;
    else catalog_unref(tables);
    return st;
}

static bool refuse_level(struct change *c, const struct table_definition *d)
{
    struct error err = {0};
    if (level_given(definition_replication(d), &d->consistency, &err) == ST_OK) return false;
    result_error(c->out, "DENIED %s", err.text);
    return true;
}

enum status change_check_multi(struct change *c, const struct table_definition *d, bool *out_refused)
{
    unsigned nodes = 0;
    for (uint64_t id = 1; d->by.kind == EVERYWHERE && id < c->head.next_node; id++) {
        struct catalog_node node;
        enum status st = change_read_node(c, id, &node);
        if (st != ST_OK && st != ST_NOT_FOUND) return st;
        nodes += st == ST_OK && node.state == NODE_UP;
    }
    *out_refused = d->by.kind == EVERYWHERE && d->replicas > MIN(nodes, TABLE_REPLICAS_MAX);
    if (*out_refused)
        result_error(c->out, "DENIED a multi table with %u replicas needs as many nodes, and there are %u", d->replicas,
                     nodes);
    return ST_OK;
}

/* A table never merges below the partitions of its definition. A copy begins with its source's boundaries, but may lose as many. */
static void let_copy_merge(struct change *c, struct catalog_table *table, uint32_t of_source)
{
    bool is_copy = table->is.extra[TABLE_EXTRA_COPIED_AT] != 0 || table->is.extra[TABLE_EXTRA_BRANCH] != 0;
    if (!is_copy || !place_ordered(table->is.by) || of_source == 0 || of_source >= table->is.partitions) return;
    table->is.partitions = of_source;
    change_write_table(c, table);
}

enum status change_run_table_create(struct change *c, struct reader *r, struct bytes home_ranges)
{
    struct catalog_table table = {0};
    struct catalog *maps;
    if (!definition_decode(r, &table.is) ||
        (table.is.database == 0 && definition_project(&table.is) == PROJECT_DEFAULT))
        return change_malformed(c);
    struct reader borders = *r;
    uint32_t given_partitions = table.is.partitions;
    if (!change_read_borders(r, &table.is) || !home_ranges_valid(home_ranges) ||
        (home_ranges.n != 0 && table.is.by.kind != ORDERED))
        return change_malformed(c);
    enum status st = read_for_new(c, &table.is, &maps);
    if (st != ST_OK) return st;
    if (!refuse_colocated(c, maps, &table)) {
        const struct catalog_table *usual = catalog_table(maps, TABLE_DEFAULT);
        if (table.is.partitions == 0) definition_inherit_partitions(&table.is, usual != NULL ? &usual->is : NULL);
        if (table.is.replicas == 0) table.is.replicas = usual != NULL ? usual->is.replicas : 1;
        bool refused = false;
        st = change_check_multi(c, &table.is, &refused);
        if (st == ST_OK && !refused && (home_is_set(&table.is.home) || home_ranges.n != 0))
            st = change_check_homes(c, maps, &table, home_ranges, &refused);
        if (st != ST_OK) {
            catalog_unref(maps);
            return st;
        }
        if (table.is.by.kind == EVERYWHERE) {
            if (!refused) definition_lay_out(&table.is, MIN(table.is.partitions, SETS_MAX));
        } else if (is_dealt(table.is.by)) {
            definition_deal(&table.is);
        }
        if (!refused && !refuse_acks(c, &table.is) && !refuse_taken(c, maps, &table.is) &&
            !change_refuse_room(c, maps, &table.is)) {
            change_add_table(c, maps, &table, catalog_base(maps, &table), borders);
            let_copy_merge(c, &table, given_partitions);
            if (home_ranges.n != 0) change_write_ranges(c, maps, table.id, home_ranges);
            change_write_head(c);
            result_int(c->out, table.id);
        }
    }
    catalog_unref(maps);
    return ST_OK;
}

const struct catalog_table *change_find_table(struct change *c, const struct catalog *maps, struct bytes name,
                                              uint64_t epoch)
{
    const struct catalog_table *t = catalog_table_by_full_name(maps, name);
    if (t == NULL) {
        result_error(c->out, "NOTFOUND there is no table '%.*s'", (int)MIN(name.n, TABLE_NAME_MAX),
                     (const char *)name.p);
        return NULL;
    }
    const struct catalog_table *next = catalog_successor(maps, t);
    if (next != NULL && next->repartition < REPARTITION_DONE) {
        result_error(c->out, "DENIED table '%s' is being repartitioned: wait until that has ended, or give it up",
                     t->is.name);
        return NULL;
    }
    if (epoch == 0 || epoch == t->epoch) return t;
    result_error(c->out, "STALE table '%s' was changed: it is at epoch %llu, not %llu. Look at it again", t->is.name,
                 (unsigned long long)t->epoch, (unsigned long long)epoch);
    return NULL;
}

/* Options that this kind of table can't have, or can't change. */
static bool refuse_options(struct change *c, const struct catalog_table *t, const struct table_definition *to,
                           uint32_t given)
{
    const uint32_t fixed = 1u << TABLE_OPTION_KEYS_MAX | 1u << TABLE_OPTION_BYTES_MAX;
    bool paxos = t->is.conflicts >= CONFLICTS_PAXOS, conflicts = given & 1u << TABLE_OPTION_CONFLICTS;
    bool multi = t->is.by.kind == EVERYWHERE;
    struct table_definition next = t->is;
    struct error err;
    definition_alter(&next, to, given);
    if (multi && given & fixed)
        result_error(c->out, "DENIED table '%s' is a multi table: it has no keys-max and no bytes-max", t->is.name);
    else if (multi && next.retention_ms != 0) result_error(c->out, "DENIED " TABLE_MULTI_NO_RETENTION);
    else if (given & 1u << TABLE_OPTION_QUORUMS && !paxos)
        result_error(c->out, "DENIED quorums is for multi tables with conflicts paxos, and '%s' is none", t->is.name);
    else if (definition_conflicts_fit(&next, given, &err) != ST_OK || definition_home_fits(&next, &err) != ST_OK ||
             definition_limits_fit(&next, &err) != ST_OK)
        result_error(c->out, "DENIED %s", err.text);
    else if (conflicts && paxos != (to->conflicts >= CONFLICTS_PAXOS))
        result_error(c->out,
                     "DENIED whether replicas agree on each write first is fixed when a table is made: create another "
                     "table and copy the data");
    else return false;
    return true;
}

/* Quorums of a multi table from before and after such a change need not overlap, so they must not be of the same replicas. */
static bool needs_new_sets(const struct table_definition *d, const struct table_definition *to, uint32_t given)
{
    struct table_definition next = *d;
    definition_alter(&next, to, given);
    return d->by.kind == EVERYWHERE &&
           (next.replicas != d->replicas || memcmp(&next.quorums, &d->quorums, sizeof d->quorums) != 0);
}

static bool changes_placement(const struct table_definition *d, uint32_t given)
{
    const uint32_t home = 1u << TABLE_OPTION_HOME | 1u << TABLE_OPTION_SURVIVE | 1u << TABLE_OPTION_READ_REPLICAS;
    return given & home ||
           (home_is_set(&d->home) && given & (1u << TABLE_OPTION_REPLICAS | 1u << TABLE_OPTION_REPLICATION));
}

static bool is_drawn_by_hand(const struct catalog *maps, const struct catalog_table *t, const struct point *border)
{
    struct catalog_partition p;
    return catalog_partition_of(maps, t->rows, border, &p) && p.by_hand && point_equal(&p.lo, border);
}

/* So far the base has kept the borders that people drew. The table takes those with it that it has, or is being split at. */
static void keep_drawn_borders(struct change *c, const struct catalog *maps, const struct catalog_table *t)
{
    const struct catalog_table *base = catalog_base(maps, t);
    struct catalog_partition p;
    for (struct catalog_at at = {0}; base != NULL && catalog_each_of(maps, t->rows, &at, &p);) {
        p.by_hand = is_drawn_by_hand(maps, base, &p.lo);
        p.split.by_hand = p.split.at.slot != 0 && is_drawn_by_hand(maps, base, &p.split.at);
        if (!p.by_hand && !p.split.by_hand) continue;
        p.epoch = c->head.epoch;
        change_write_partition(c, &p);
    }
}

/* No client has seen it, so nothing refers to its former name. */
static enum status rename_hidden(struct change *c, const struct catalog *maps, struct catalog_table table,
                                 const struct table_definition *to)
{
    if (table.is.extra[TABLE_EXTRA_HIDDEN] == 0 || definition_is_internal(to)) return change_malformed(c);
    memcpy(table.is.name, to->name, sizeof table.is.name);
    table.is.database = to->database;
    if (refuse_taken(c, maps, &table.is)) return ST_OK;
    table.epoch = c->head.tables_epoch = ++c->head.epoch;
    change_write_table(c, &table);
    change_write_head(c);
    result_int(c->out, (int64_t)c->head.epoch);
    return ST_OK;
}

enum status change_run_table_alter(struct change *c, struct reader *r)
{
    struct bytes name = reader_lp(r);
    uint64_t epoch = reader_u64(r);
    uint32_t given = reader_u32(r);
    struct table_definition to;
    struct catalog *maps;
    if (!definition_decode(r, &to) || !reader_done(r) || (given != 0 && definition_may_alter(given, NULL) != ST_OK))
        return change_malformed(c);
    enum status st = change_read_maps(c, &maps);
    if (st != ST_OK) return st;
    const struct catalog_table *old = change_find_table(c, maps, name, epoch);
    bool detaches = given & 1u << TABLE_OPTION_COLOCATE_WITH;
    if (old != NULL && given == 0) {
        st = rename_hidden(c, maps, *old, &to);
    } else if (old != NULL && detaches && to.colocated[0] != 0) {
        result_error(c->out, "DENIED a table is colocated when it is made: colocate-with can only be altered to none");
    } else if (old != NULL && old->is.colocated[0] != 0 && !detaches && given & 1u << TABLE_OPTION_REPLICAS) {
        result_error(c->out, "DENIED table '%s' has as many replicas as '%s': alter that one", old->is.name,
                     old->is.colocated);
    } else if (old != NULL && given & 1u << TABLE_OPTION_REPLICATION &&
               (old->is.by.kind == EVERYWHERE) != (to.by.kind == EVERYWHERE)) {
        st = change_replication(c, maps, old, &to, given);
    } else if (old != NULL && refuse_options(c, old, &to, given)) {
        /* the reason is the result */
    } else if (old != NULL && needs_new_sets(&old->is, &to, given)) {
        struct table_definition next = old->is;
        definition_alter(&next, &to, given);
        if (!refuse_level(c, &next)) st = change_replica_sets(c, maps, old, next, sets_count(old->is.by));
    } else if (old != NULL) {
        struct catalog_table table = *old;
        definition_alter(&table.is, &to, given);
        bool refused = refuse_acks(c, &table.is) || refuse_level(c, &table.is) || !change_may_have_salted(c, &table);
        for (size_t i = 0; i < maps->table_count && !refused; i++) {
            struct catalog_table other = maps->tables[i];
            other.is.replicas = table.is.replicas;
            refused = catalog_base(maps, &other) == old &&
                      (refuse_acks(c, &other.is) || !change_may_have_salted(c, &other));
        }
        if (!refused && changes_placement(&table.is, given))
            st = change_check_homes(c, maps, &table, (struct bytes){0}, &refused);
        if (refused || st != ST_OK) {
            catalog_unref(maps);
            return st;
        }
        table.epoch = c->head.tables_epoch = ++c->head.epoch;
        change_write_altered(c, maps, &table);
        if (detaches) keep_drawn_borders(c, maps, old);
        for (size_t i = 0; i < maps->table_count; i++) { /* those colocated with it have as many copies */
            struct catalog_table *other = &maps->tables[i];
            if (catalog_base(maps, other) != old || other->is.replicas == table.is.replicas) continue;
            other->is.replicas = table.is.replicas;
            other->epoch = table.epoch;
            change_write_altered(c, maps, other);
        }
        change_write_head(c);
        result_int(c->out, (int64_t)c->head.epoch);
    }
    catalog_unref(maps);
    return st;
}

enum status change_run_table_full(struct change *c, struct reader *r)
{
    uint32_t id = reader_u32(r);
    uint8_t full = reader_u8(r);
    struct catalog *maps;
    if (!reader_done(r) || full > (FULL_KEYS | FULL_BYTES)) return change_malformed(c);
    enum status st = change_read_tables(c, &maps);
    if (st != ST_OK) return st;
    const struct catalog_table *t = catalog_table(maps, id);
    if (t != NULL && t->full != full) {
        struct catalog_table table = *t;
        table.full = full;
        table.epoch = c->head.tables_epoch = ++c->head.epoch;
        change_write_table(c, &table);
        change_write_head(c);
    }
    result_int(c->out, (int64_t)c->head.epoch);
    catalog_unref(maps);
    return ST_OK;
}

static void remember_dropped(struct catalog *head, const struct catalog_table *t)
{
    if (head->dropped_count == CATALOG_DROPPED_MAX) {
        head->forgotten = MAX(head->forgotten, head->dropped[0].epoch);
        memmove(&head->dropped[0], &head->dropped[1], (CATALOG_DROPPED_MAX - 1) * sizeof head->dropped[0]);
        head->dropped_count--;
    }
    head->dropped[head->dropped_count].epoch = head->epoch;
    head->dropped[head->dropped_count].rows = t->rows;
    head->dropped[head->dropped_count++].table = t->id;
}

void change_delete_tenant(struct change *c, const struct catalog_tenant *t)
{
    buf_clear(&c->key);
    catalog_tenant_row(&c->key, t->table, &t->lo);
    c->view->del(c->view->ctx, buf_view(&c->key));
}

void change_remove_table(struct change *c, const struct catalog *maps, const struct catalog_table *t)
{
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each_of(maps, t->rows, &at, &p);) change_delete_partition(c, p.id);
    size_t first, end;
    catalog_tenants_of(maps, t->id, &first, &end);
    for (size_t i = first; i < end; i++) change_delete_tenant(c, &maps->tenants->items[i]);
    change_row_of_id(c, CATALOG_KIND_TABLE, t->id);
    c->view->del(c->view->ctx, buf_view(&c->key));
    c->head.tables_epoch = ++c->head.epoch;
    remember_dropped(&c->head, t);
}

static void keep_or_remove(struct change *c, const struct catalog *maps, const struct catalog_table *t,
                           const struct catalog_drop *drop)
{
    if (drop->at != 0) change_keep_dropped(c, maps, t, drop);
    else change_remove_table(c, maps, t);
}

void change_drop_table(struct change *c, const struct catalog *maps, const struct catalog_table *t,
                       const struct catalog_drop *drop)
{
    const struct catalog_table *former = catalog_successor(maps, t);
    if (former != NULL) change_remove_table(c, maps, former);
    for (size_t i = 0; i < maps->table_count; i++)
        if (maps->tables[i].salt.of == t->id) keep_or_remove(c, maps, &maps->tables[i], drop);
    keep_or_remove(c, maps, t, drop);
}

enum status change_run_table_drop(struct change *c, struct reader *r)
{
    struct bytes name = reader_lp(r);
    uint64_t epoch = reader_u64(r);
    struct catalog *maps;
    if (!reader_done(r)) return change_malformed(c);
    enum status st = change_read_maps_and_tenants(c, &maps);
    if (st != ST_OK) return st;
    const struct catalog_table *t = change_find_table(c, maps, name, epoch);
    if (t != NULL && t->id == TABLE_DEFAULT) {
        result_error(c->out, "DENIED the default table can't be dropped: FLUSHDB empties it");
    } else if (t != NULL && catalog_colocated(maps, t, NULL) != NULL) {
        result_error(c->out, "DENIED table '%s' is colocated with '%s': drop that one first",
                     catalog_colocated(maps, t, NULL)->is.name, t->is.name);
    } else if (t != NULL) {
        struct catalog_drop drop;
        st = change_find_drop(c, maps, t, &drop);
        if (st == ST_OK) {
            change_drop_table(c, maps, t, &drop);
            change_write_head(c);
            result_int(c->out, (int64_t)c->head.epoch);
        }
    }
    catalog_unref(maps);
    return st;
}
