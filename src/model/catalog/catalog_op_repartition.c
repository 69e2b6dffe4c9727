/* catalog_op_repartition.c - catalog ops that start, advance and cancel a repartition.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/mutation.h"
#include "model/catalog/catalog_op_internal.h"
#include "model/result.h"
#include "table/replica_sets.h"

/* 0: no node has a stranded replica of the table. */
static uint64_t stranded_on(const struct catalog *maps, const struct catalog_table *t)
{
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each_of(maps, t->rows, &at, &p);)
        if (p.stranded.replica_id != 0) return store_addr_node(p.stranded.store);
    return 0;
}

static bool is_under_way(const struct catalog *maps, const struct catalog_table *t)
{
    struct catalog_partition p;
    for (struct catalog_at at = {0}; catalog_each_of(maps, t->rows, &at, &p);)
        if (p.split.at.slot != 0 || p.merge.with != 0) return true;
    return false;
}

/* True: there is a reason, and it is the result. */
static bool refuse_repartition(struct change *c, const struct catalog *maps, const struct catalog_table *t,
                               const struct catalog_table *next)
{
    size_t before = c->out->n;
    struct error err = {0};
    /* Tables that are colocated with it take any borders that it gets, but not another partitioner. */
    bool same = next->is.by.kind == t->is.by.kind && next->is.by.argument == t->is.by.argument;
    const struct catalog_table *bound = t->is.colocated[0] != 0 ? t : same ? NULL : catalog_colocated(maps, t, NULL);
    if (bound != NULL)
        result_error(c->out, "DENIED table '%s' lies where '%s' does: alter its colocate-with to none first",
                     bound->is.name, bound->is.colocated);
    else if (keys_have_parts(t->is.by) && (t->is.by.kind != DEALT || is_dealt(next->is.by)))
        result_error(
            c->out,
            "DENIED each key of table '%s' has parts in %u fixed places: cairn partition split and merge change the number of its partitions",
            t->is.name, t->is.by.argument);
    else if (keys_have_parts(next->is.by) && next->is.by.kind != DEALT)
        result_error(
            c->out,
            "DENIED the keys of table '%s' can't be cut into the parts of a salted table: salt single keys (cairn table salt), or make one, and copy",
            t->is.name);
    else if (definition_limits_fit(&next->is, &err) != ST_OK) result_error(c->out, "DENIED %s", err.text);
    else if (t->salted_count != 0)
        result_error(c->out, "DENIED table '%s' has salted keys: unsalt them first (cairn table unsalt)", t->is.name);
    else if (change_has_tenants(maps, t))
        result_error(c->out,
                     "DENIED table '%s' has tenants with partitions of their own: take them away first (cairn table "
                     "unassign)",
                     t->is.name);
    else if (t->is.database == 0 && next->is.by.kind != HASH_TAG)
        result_error(c->out,
                     "DENIED the default table is hashed by tag: clients of Redis Cluster find its keys by that");
    else if (is_under_way(maps, t))
        result_error(c->out, "DENIED a partition of table '%s' is being split or merged: try again in a moment",
                     t->is.name);
    else if (stranded_on(maps, t) != 0)
        result_error(
            c->out,
            "DENIED node %llu may have writes of table '%s' that no other has: bring it back, or decommission it",
            (unsigned long long)stranded_on(maps, t), t->is.name);
    else if (catalog_successor(maps, t) != NULL)
        result_error(c->out, "DENIED table '%s' was repartitioned a moment ago: try again in a minute", t->is.name);
    return c->out->n != before || change_refuse_room(c, maps, &next->is);
}

/* The table gets a successor, which is filled from now on. */
static void add_successor(struct change *c, const struct catalog *maps, const struct catalog_table *of,
                          const struct table_definition *is, struct reader borders)
{
    struct catalog_table next = {.is = *is, .successor_of = of->id, .repartition = REPARTITION_FILLING}, t = *of;
    next.is.database = TABLE_NO_DATABASE;
    if (refuse_repartition(c, maps, of, &next)) return;
    change_add_table(c, maps, &next, NULL, borders);
    if (t.refused[0] != 0) {
        t.refused[0] = 0;
        t.epoch = c->head.epoch;
        change_write_table(c, &t);
    }
    change_write_head(c);
    result_int(c->out, (int64_t)c->head.epoch);
}

/* A replica that replaces a lost one has forgotten its votes, which the handover of registers counts. */
static enum status find_joining(struct change *c, const struct catalog *maps, const struct catalog_table *t, bool *out)
{
    struct catalog *settings = catalog_new();
    struct catalog_partition p;
    enum status st = change_read_kinds(c, CATALOG_KIND_SETTING, CATALOG_KIND_SETTING, settings);
    *out = false;
    for (struct catalog_at at = {0}; st == ST_OK && !*out && catalog_each_of(maps, t->rows, &at, &p);)
        *out = catalog_joins(settings, &p);
    catalog_unref(settings);
    return st;
}

enum status change_replica_sets(struct change *c, const struct catalog *maps, const struct catalog_table *t,
                                struct table_definition d, unsigned sets)
{
    struct error err = {0};
    bool refused = false, joining = false;
    d.by = (struct partitioner){.kind = EVERYWHERE};
    d.partitions = sets;
    if (d.replicas == 0) return change_malformed(c);
    if (definition_check(&d, &err) != ST_OK) {
        result_error(c->out, "DENIED %s", err.text);
        return ST_OK;
    }
    enum status st = definition_agrees(&d) ? find_joining(c, maps, t, &joining) : ST_OK;
    if (st == ST_OK) st = change_check_multi(c, &d, &refused);
    if (st != ST_OK || refused) return st;
    definition_lay_out(&d, sets);
    if (joining)
        result_error(c->out, "DENIED a lost replica of table '%s' is being replaced: try again when that is done",
                     d.name);
    else add_successor(c, maps, t, &d, (struct reader){0});
    return ST_OK;
}

enum status change_replication(struct change *c, const struct catalog *maps, const struct catalog_table *t,
                               const struct table_definition *to, uint32_t given)
{
    const struct catalog_table *usual = catalog_table(maps, TABLE_DEFAULT);
    struct table_definition d = t->is;
    struct error err = {0};
    bool multi = to->by.kind == EVERYWHERE;
    d.by = (struct partitioner){.kind = multi ? EVERYWHERE : HASH_TAG};
    d.partitions = d.conflicts = 0;
    d.extra[TABLE_EXTRA_AUTOMATIC] = 0;
    d.consistency = (struct level){0};
    definition_alter(&d, to, given);
    if (t->is.conflicts >= CONFLICTS_PAXOS || d.conflicts >= CONFLICTS_PAXOS) {
        result_error(c->out,
                     "DENIED a table whose replicas agree on each write (conflicts paxos) can't become another one, or "
                     "be made of one: make a table, and copy");
        return ST_OK;
    }
    if (multi && (d.keys_max != 0 || d.bytes_max != 0)) {
        result_error(c->out, "DENIED a multi table has no keys-max and no bytes-max: alter them to none first");
        return ST_OK;
    }
    if (definition_may_create(&d, given, &err) != ST_OK) {
        result_error(c->out, "DENIED %s", err.text);
        return ST_OK;
    }
    /* Also if there are none now: writes may conflict until the cutover. */
    if (!multi && !(given & TABLE_GIVEN_NO_CONFLICTS)) {
        result_error(c->out,
                     "DENIED this discards the conflict records of table '%s' (SCAN 0 TYPE conflict lists them): "
                     "add conflicts none to confirm",
                     d.name);
        return ST_OK;
    }
    definition_inherit_partitions(&d, usual != NULL ? &usual->is : NULL);
    if (multi) return change_replica_sets(c, maps, t, d, MIN(d.partitions, SETS_MAX));
    add_successor(c, maps, t, &d, (struct reader){0});
    return ST_OK;
}

enum status change_run_repartition(struct change *c, struct reader *r)
{
    struct bytes name = reader_lp(r);
    uint64_t epoch = reader_u64(r);
    bool only_count = reader_u8(r) != 0;
    struct table_definition d;
    struct catalog *maps;
    if (!definition_decode(r, &d)) return change_malformed(c);
    struct reader borders = *r;
    if (!change_read_borders(r, &d)) return change_malformed(c);
    enum status st = change_read_maps_and_tenants(c, &maps);
    if (st != ST_OK) return st;
    const struct catalog_table *t = change_find_table(c, maps, name, epoch);
    if (t != NULL && definition_is_automatic(&d) && (only_count ? is_dealt(t->is.by) : t->is.by.kind == EVERYWHERE)) {
        result_error(c->out, "DENIED partitions auto is for hash tables with a leader, and '%s' is none", t->is.name);
    } else if (t != NULL && t->is.by.kind == EVERYWHERE && d.by.kind == HASH_TAG) {
        st = change_replica_sets(c, maps, t, t->is, d.partitions != 0 ? d.partitions : sets_count(t->is.by));
    } else if (t != NULL && (t->is.by.kind == EVERYWHERE || d.by.kind == EVERYWHERE)) {
        result_error(
            c->out,
            "DENIED a multi table is partitioned by the hash of the tag: only the number of its partitions can be changed");
    } else if (t != NULL && only_count && (place_ordered(t->is.by) || t->is.by.kind == SINGLE)) {
        result_error(c->out,
                     "DENIED table '%s' is not hashed, so a number of partitions is not enough: give its partitioning "
                     "too, and for keys in order split-at or sample",
                     t->is.name);
    } else if (t != NULL) {
        struct table_definition next = t->is;
        if (!only_count) next.by = d.by;
        next.partitions = d.partitions;
        next.extra[TABLE_EXTRA_AUTOMATIC] = definition_is_automatic(&d);
        if (d.partitions == 0) definition_inherit_partitions(&next, &t->is);
        if (keys_have_parts(next.by)) definition_deal(&next);
        add_successor(c, maps, t, &next, borders);
    }
    catalog_unref(maps);
    return st;
}

/* The table gets the successor's partitions, and the successor the former ones. Colocated tables will get as many. */
static void change_places(struct change *c, const struct catalog *maps, struct catalog_table *t,
                          struct catalog_table *next)
{
    struct catalog_table was = *t;
    t->rows = next->rows;
    t->is = next->is;
    t->is.database = was.is.database;
    next->rows = was.rows;
    next->is = was.is;
    next->is.database = TABLE_NO_DATABASE;
    t->epoch = next->epoch;
    change_write_table(c, t);
    for (const struct catalog_table *is = NULL; (is = catalog_colocated(maps, t, is)) != NULL;) {
        struct catalog_table other = *is;
        other.is.partitions = t->is.partitions;
        other.is.extra[TABLE_EXTRA_AUTOMATIC] = definition_is_automatic(&t->is);
        other.epoch = t->epoch;
        change_write_table(c, &other);
    }
}

static bool refuse_step(struct change *c, const struct catalog_table *is, enum repartition how, uint64_t run)
{
    static const char *const texts[] = {[REPARTITION_FILLING] = "goes on",
                                        [REPARTITION_GIVEN_UP] = "was given up",
                                        [REPARTITION_DONE] = "is done already"};
    enum repartition outcome = MIN(is->repartition, REPARTITION_DONE);
    bool filling = outcome == REPARTITION_FILLING;
    bool fits = how == REPARTITION_NONE      ? !filling
                : how == REPARTITION_SETTLED ? outcome == REPARTITION_DONE
                                             : filling || outcome == how;
    if (!fits) {
        result_error(c->out, "DENIED this repartitioning %s", texts[outcome]);
        return true;
    }
    bool ends = how == REPARTITION_DONE || how == REPARTITION_GIVEN_UP;
    bool stale = how == REPARTITION_FILLING ? run < is->run : ends && run != is->run;
    if (stale && !MUTATION("repartition_by_two")) {
        result_error(c->out, "STALE somebody else drives this repartitioning now");
        return true;
    }
    return false;
}

enum status change_run_repartition_step(struct change *c, struct reader *r)
{
    uint32_t id = reader_u32(r);
    uint8_t how = reader_u8(r);
    uint64_t run = reader_u64(r);
    struct bytes reason = reader_bytes(r, reader_left(r));
    struct catalog *maps;
    if (r->failed || how > REPARTITION_SETTLED ||
        (how != REPARTITION_FILLING && (how == REPARTITION_GIVEN_UP) != (reason.n != 0)) ||
        reason.n > CATALOG_REASON_MAX || (reason.n != 0 && memchr(reason.p, 0, reason.n) != NULL))
        return change_malformed(c);
    enum status st = how == REPARTITION_NONE ? change_read_maps(c, &maps) : change_read_tables(c, &maps);
    if (st != ST_OK) return st;
    const struct catalog_table *is = catalog_table(maps, id);
    const struct catalog_table *of = is != NULL ? catalog_table(maps, is->successor_of) : NULL;
    if (of == NULL) {
        result_error(c->out, "NOTFOUND this repartitioning has ended");
    } else if (!refuse_step(c, is, how, run)) {
        bool waits = how == REPARTITION_FILLING && reason.n != 0 && !bytes_equal(reason, bytes_str(is->refused));
        if (how == REPARTITION_NONE) {
            change_remove_table(c, maps, is);
        } else if (how > is->repartition || (how == REPARTITION_FILLING && run > is->run) || waits) {
            struct catalog_table next = *is, t = *of;
            if (how == REPARTITION_FILLING) next.run = MAX(run, is->run);
            next.repartition = how;
            if (waits) snprintf(next.refused, sizeof next.refused, "%.*s", (int)reason.n, (const char *)reason.p);
            if (how != REPARTITION_FILLING) next.refused[0] = 0;
            next.epoch = c->head.tables_epoch = ++c->head.epoch;
            if (how == REPARTITION_DONE) change_places(c, maps, &t, &next);
            if (how == REPARTITION_GIVEN_UP) {
                snprintf(t.refused, sizeof t.refused, "%.*s", (int)reason.n, (const char *)reason.p);
                t.epoch = next.epoch;
                change_write_table(c, &t);
            }
            change_write_table(c, &next);
        }
        change_write_head(c);
        result_int(c->out, (int64_t)c->head.epoch);
    }
    catalog_unref(maps);
    return ST_OK;
}

enum status change_run_repartition_cancel(struct change *c, struct reader *r)
{
    struct bytes name = reader_lp(r);
    reader_u64(r);
    struct catalog *maps;
    if (!reader_done(r)) return change_malformed(c);
    enum status st = change_read_tables(c, &maps);
    if (st != ST_OK) return st;
    const struct catalog_table *t = catalog_table_by_full_name(maps, name);
    const struct catalog_table *is = t != NULL ? catalog_successor(maps, t) : NULL;
    if (is == NULL || is->repartition >= REPARTITION_DONE) {
        result_error(c->out, "NOTFOUND no table '%.*s' is being repartitioned", (int)MIN(name.n, TABLE_NAME_MAX),
                     (const char *)name.p);
    } else {
        struct catalog_table next = *is;
        next.repartition = REPARTITION_GIVEN_UP;
        next.epoch = c->head.tables_epoch = ++c->head.epoch;
        change_write_table(c, &next);
        change_write_head(c);
        result_int(c->out, (int64_t)c->head.epoch);
    }
    catalog_unref(maps);
    return ST_OK;
}
