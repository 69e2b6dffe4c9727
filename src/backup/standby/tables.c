/* tables.c - keeps a standby's tables like the primary's.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The catalog takes no part in transactions, so it is changed on both sides of the commit that brings another inventory:
 *
 *   before   tables are only created. They are empty until a claim (clones.c), and hidden if their name or number still belongs to another
 *   after    tables are dropped, renamed, shown and altered. What to do follows from the committed row alone, so any node can do it
 *            again, and a promotion does so without the place
 *
 * A runner that has been replaced may still do either. A table that it creates stays empty, and is retired by a later commit. It drops
 * only tables that a commit has retired, and it alters a table only at the epoch that this had while its progress was current. */
#include <inttypes.h>
#include <stdio.h>

#include "backup/restore/restore_internal.h"
#include "backup/standby/standby_internal.h"
#include "base/buf_array.h"
#include "data/bulk/table_copy.h"
#include "model/catalog/catalog_family.h"
#include "router/admin/table_change.h"

bool standby_is_progress_table(const struct table_definition *table)
{
    return definition_is_internal(table) && strcmp(table->name + 1, STANDBY_TABLE) == 0;
}

bool standby_copies(const struct inventory_table *source)
{
    return source->salted_in == 0 && backup_can_archive(&source->definition) &&
           !standby_is_progress_table(&source->definition);
}

static bool is_stale(const struct inventory *inventory, const struct inventory_table *table, const struct buf *gaps,
                     hlc_t time)
{
    if (table->salted_in != 0 || definition_is_internal(&table->definition)) return false;
    for (size_t i = 0; definition_project(&table->definition) == PROJECT_DEFAULT && i < inventory->table_count; i++)
        if (inventory->tables[i].salted_in == table->id) return true;
    for (size_t i = 0; gaps != NULL && i < BUF_COUNT(*gaps, struct table_gap); i++) {
        const struct table_gap *gap = &BUF_ITEMS(*gaps, struct table_gap)[i];
        if (gap->table == table->id && gap->after < time && time < gap->until) return true;
    }
    return !backup_can_archive(&table->definition);
}

void standby_name_stale_tables(const struct inventory *inventory, const struct buf *gaps, hlc_t time, struct buf *out)
{
    for (size_t i = 0; i < inventory->table_count; i++)
        if (is_stale(inventory, &inventory->tables[i], gaps, time))
            buf_printf(out, "%s%s", out->n != 0 ? ", " : "", inventory->tables[i].definition.name);
}

static const struct catalog_table *own_table(const struct standby *s, uint32_t id)
{
    return id != 0 ? gate_table(s->gate, id) : NULL;
}

/* The value of an entry means nothing. */
static void collect_own_ids(const struct copied_tables *tables, struct map *out)
{
    for (size_t i = 0; i < BUF_COUNT(tables->pairs, struct table_pair); i++)
        map_set(out, BUF_ITEMS(tables->pairs, struct table_pair)[i].own, out);
}

/* ---- before the commit ---- */

struct preparation {
    struct standby *standby;
    struct copied_tables *next;
    struct map used; /* the tables here that have the primary's data */
    struct buf *reused;
    struct table_plan plan;
};

static bool is_partitioned_alike(const struct table_definition *a, const struct table_definition *b)
{
    return a->by.kind == b->by.kind && a->by.argument == b->by.argument;
}

static bool is_number_taken(const struct standby *s, const struct table_definition *wanted)
{
    const struct catalog *catalog = gate_catalog(s->gate);
    for (size_t i = 0; wanted->database != TABLE_NO_DATABASE && i < catalog->table_count; i++) {
        const struct catalog_table *other = &catalog->tables[i];
        if (other->is.database == wanted->database && definition_project(&other->is) == definition_project(wanted) &&
            !catalog_table_is_dropped(other))
            return true;
    }
    return false;
}

static const struct catalog_table *table_named_like(const struct standby *s, const struct table_definition *wanted)
{
    return gate_any_table_named(s->gate, definition_project(wanted), bytes_str(wanted->name));
}

/* A table is colocated by name, so only with one that has its final name. */
static bool has_base(const struct preparation *p, const struct table_definition *wanted)
{
    const struct inventory_table *base = inventory_table_named(&p->next->inventory, definition_project(wanted),
                                                               wanted->colocated);
    const struct catalog_table *own = base != NULL ? own_table(p->standby, copied_table_of(p->next, base->id)) : NULL;
    return own != NULL && strcmp(own->is.name, wanted->colocated) == 0;
}

/* The cloned rows will not be in its change feed, so that does not reach back before the step's end. */
static enum status create_clone(struct preparation *p, uint32_t relative, struct table_definition definition,
                                uint32_t *out_id)
{
    struct standby *s = p->standby;
    uint64_t *extra = definition.extra;
    if (!has_base(p, &definition)) definition.colocated[0] = 0;
    restored_definition_fit(s->gate, &definition);
    extra[TABLE_EXTRA_FAMILY] = catalog_family(own_table(s, relative));
    extra[TABLE_EXTRA_BESIDE] = relative;
    extra[TABLE_EXTRA_COPIED_AT] = MAX(extra[TABLE_EXTRA_COPIED_AT], second_begins(p->plan.cloning_second));
    return data_create_like(s->session, relative, definition, out_id, &s->err);
}

static enum status create_table(struct preparation *p, const struct inventory_table *source,
                                const struct table_definition *wanted, uint32_t *out_id)
{
    struct standby *s = p->standby;
    struct table_change change = {.verb = TABLE_CREATE, .definition = *wanted};
    struct table_definition *definition = &change.definition;
    struct buf boundaries = {0}, points = {0};
    uint32_t relative = p->plan.cloning_second != 0 ? standby_relative_of(s, source) : 0;
    if (relative != 0) return create_clone(p, relative, *wanted, out_id);
    if (has_base(p, wanted)) {
        definition->partitions = definition->replicas = 0;
    } else {
        definition->colocated[0] = 0;
        if (place_ordered(wanted->by) && !is_directory(wanted->by))
            change.borders.count = restore_put_boundaries(source->boundaries, &boundaries);
        if (place_ordered(wanted->by)) definition->partitions = 1 + (uint32_t)change.borders.count;
    }
    for (struct reader in = reader_of(buf_view(&boundaries)); reader_left(&in) != 0;) {
        struct point at = point_get(&in);
        buf_put(&points, &at, sizeof at);
    }
    buf_deinit(&boundaries);
    change.borders.at = (void *)points.p;
    restored_definition_fit(s->gate, definition);
    enum status st = data_change_table(s->session, &change, &s->err);
    if (st == ST_OK) st = data_catch_up(s->session, &s->err);
    if (st != ST_OK) return st;
    const struct catalog_table *created = table_named_like(s, wanted);
    if (created == NULL) return error_set(&s->err, ST_CONFLICT, "it was dropped as soon as it was created");
    *out_id = created->id;
    return ST_OK;
}

/* Once the tables are settled, one that no commit has named is empty: a reader, or an attempt that failed, has created it. An internal table can't be renamed, so
 * it is used again if the primary has replaced it. */
static enum status find_or_create(struct preparation *p, const struct inventory_table *source, uint32_t *out_id)
{
    struct standby *s = p->standby;
    struct table_definition wanted = source->definition;
    const struct catalog_table *existing = table_named_like(s, &wanted);
    bool is_used = existing != NULL && map_get(&p->used, existing->id) != NULL;
    if (existing != NULL && definition_is_internal(&wanted)) {
        if (is_used) buf_put(p->reused, &existing->id, sizeof existing->id);
        *out_id = existing->id;
        return ST_OK;
    }
    bool fits = existing != NULL && !is_used && is_partitioned_alike(&existing->is, &wanted) &&
                existing->is.database == wanted.database &&
                existing->is.extra[TABLE_EXTRA_HIDDEN] >= wanted.extra[TABLE_EXTRA_HIDDEN];
    if (!fits && (existing != NULL || is_number_taken(s, &wanted))) {
        snprintf(wanted.name, sizeof wanted.name, "standby-%" PRIu32 "-%" PRIu32, source->id, source->rows);
        wanted.database = TABLE_NO_DATABASE;
        wanted.extra[TABLE_EXTRA_HIDDEN] = 1;
        existing = table_named_like(s, &wanted);
    }
    if (existing == NULL) return create_table(p, source, &wanted, out_id);
    *out_id = existing->id;
    return ST_OK;
}

/* An inventory is listed some time after its seconds. A copy that has no rows by a step's end waits for the step that brings them. */
static bool is_postponed_itself(const struct preparation *p, const struct inventory_table *source)
{
    uint64_t begins = standby_copy_begins(p->standby, source);
    if (p->plan.postpones == POSTPONES_LATER_COPIES) return begins > p->plan.cloning_second;
    return p->plan.postpones == POSTPONES_CLONES && begins != 0 &&
           standby_has_older_relative(&p->next->inventory, source);
}

static bool is_postponed(const struct preparation *p, const struct inventory_table *source)
{
    const struct table_definition *wanted = &source->definition;
    if (!definition_is_internal(wanted)) return false;
    const struct inventory_table *base = inventory_table_named(&p->next->inventory, definition_project(wanted),
                                                               wanted->colocated);
    return is_postponed_itself(p, source) || (base != NULL && is_postponed_itself(p, base));
}

/* A repartitioned table comes whole through the archive, so it can fill a new table. The default table can't be replaced. */
static enum status choose_table(struct preparation *p, const struct inventory_table *source, uint32_t *out_id)
{
    const struct catalog_table *own = own_table(p->standby, copied_table_of(&p->standby->tables, source->id));
    *out_id = own != NULL ? own->id : 0;
    if (source->id == TABLE_DEFAULT) *out_id = TABLE_DEFAULT;
    if (source->id == TABLE_DEFAULT || !standby_copies(source)) return ST_OK;
    if (own != NULL && is_partitioned_alike(&own->is, &source->definition)) return ST_OK;
    if (own != NULL || !is_postponed(p, source)) return find_or_create(p, source, out_id);
    p->next->stored = (struct block_ref){0}; /* so the next step looks at the inventory again */
    return ST_OK;
}

/* The ids of an inventory rise, so a table comes after the one that it is colocated with. */
enum status standby_prepare_tables(struct standby *s, struct copied_tables *next, struct table_plan plan,
                                   struct buf *out_reused)
{
    struct preparation p = {s, next, .reused = out_reused, plan};
    enum status st = data_catch_up(s->session, &s->err);
    collect_own_ids(&s->tables, &p.used);
    for (size_t i = 0; st == ST_OK && i < next->inventory.table_count; i++) {
        const struct inventory_table *source = &next->inventory.tables[i];
        struct table_pair pair = {source->id};
        if (i != 0 && source->id <= source[-1].id) st = error_set(&s->err, ST_CORRUPT, "it is listed out of order");
        if (st == ST_OK) st = standby_check_current(s);
        if (st == ST_OK) st = choose_table(&p, source, &pair.own);
        if (st == ST_OK) st = data_yield(s->session, &s->err);
        if (st != ST_OK) error_prefix(&s->err, st, "table '%s': ", source->definition.name);
        if (st == ST_OK && pair.own != 0) buf_put(&next->pairs, &pair, sizeof pair);
    }
    map_deinit(&p.used);
    if (st == ST_OK) standby_list_retired(s, next);
    return st;
}

/* Nodes remember the ids of the tables that they have created for readers, so those stay unless the primary has dropped them. */
void standby_list_retired(const struct standby *s, struct copied_tables *next)
{
    const struct catalog *catalog = gate_catalog(s->gate);
    struct map before = {0}, after = {0};
    collect_own_ids(&s->tables, &before);
    collect_own_ids(next, &after);
    buf_clear(&next->retired);
    for (size_t i = catalog->table_count; i-- != 0;) { /* a colocated table goes before its base */
        const struct catalog_table *table = &catalog->tables[i];
        if (table->id == TABLE_CATALOG || table->id == TABLE_DEFAULT || catalog_table_is_dropped(table) ||
            !catalog_table_is_own(table) || map_get(&after, table->id) != NULL)
            continue;
        if (map_get(&before, table->id) != NULL || !definition_is_implied(&table->is))
            buf_put(&next->retired, &table->id, sizeof table->id);
    }
    map_deinit(&before);
    map_deinit(&after);
}

/* ---- after the commit ---- */

static enum status alter(struct standby *s, const struct catalog_table *table, struct table_change *change)
{
    change->verb = TABLE_ALTER;
    change->if_epoch = table->epoch;
    enum status st = standby_check_current(s);
    if (st == ST_OK) st = standby_confirm_progress(s);
    return st == ST_OK ? data_change_table(s->session, change, &s->err) : st;
}

static enum status give_final_name(struct standby *s, uint32_t id, const struct table_definition *wanted)
{
    const struct catalog_table *own = own_table(s, id);
    char former_name[sizeof wanted->name];
    if (own == NULL || own->is.extra[TABLE_EXTRA_HIDDEN] == 0) return ST_OK;
    if (strcmp(own->is.name, wanted->name) == 0 && own->is.database == wanted->database) return ST_OK;
    memcpy(former_name, own->is.name, sizeof former_name);
    return alter(s, own, &(struct table_change){.definition = *wanted, .former_name = former_name});
}

/* Its placement and its replication are the standby's own. */
static uint32_t options_that_differ(const struct table_definition *own, const struct table_definition *wanted)
{
    static const enum table_option copied[] = {TABLE_OPTION_CONSISTENCY, TABLE_OPTION_RETENTION, TABLE_OPTION_VALUE_MAX,
                                               TABLE_OPTION_KEYS_MAX,    TABLE_OPTION_BYTES_MAX, TABLE_OPTION_EVICTION,
                                               TABLE_OPTION_NOTIFY};
    uint32_t differing = 0;
    for (size_t i = 0; i < ARRAY_COUNT(copied); i++) {
        char here[64], there[64];
        definition_show(own, copied[i], here, sizeof here);
        definition_show(wanted, copied[i], there, sizeof there);
        if (strcmp(here, there) != 0) differing |= 1u << copied[i];
    }
    return differing;
}

static enum status copy_options(struct standby *s, uint32_t id, const struct table_definition *wanted)
{
    const struct catalog_table *own = own_table(s, id);
    if (own == NULL || !backup_can_archive(wanted)) return ST_OK;
    uint32_t given = options_that_differ(&own->is, wanted);
    if (own->is.extra[TABLE_EXTRA_HIDDEN] > wanted->extra[TABLE_EXTRA_HIDDEN]) given |= TABLE_GIVEN_SHOWN;
    return given != 0 ? alter(s, own, &(struct table_change){.definition = *wanted, .given = given}) : ST_OK;
}

enum status standby_drop_retired(struct standby *s)
{
    const struct copied_tables *tables = &s->tables;
    enum status st = standby_revoke_claim(s);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(tables->retired, uint32_t); i++)
        st = data_drop_table(s->session, BUF_ITEMS(tables->retired, uint32_t)[i], &s->err);
    if (st == ST_OK) s->may_have_claim = false;
    return st;
}

static enum status settle_tables(struct standby *s)
{
    const struct copied_tables *tables = &s->tables;
    enum status st = standby_drop_retired(s);
    for (size_t i = 0; st == ST_OK && i < tables->inventory.table_count; i++) {
        const struct table_definition *wanted = &tables->inventory.tables[i].definition;
        uint32_t id = copied_table_of(tables, tables->inventory.tables[i].id);
        if (definition_is_internal(wanted)) continue;
        st = give_final_name(s, id, wanted);
        if (st == ST_OK) st = copy_options(s, id, wanted);
        if (st != ST_OK) error_prefix(&s->err, st, "table '%s': ", wanted->name);
    }
    s->are_tables_settled = st == ST_OK;
    return st;
}

enum status standby_settle(struct standby *s)
{
    enum status st = s->are_tables_settled ? ST_OK : settle_tables(s);
    return st != ST_OK || s->are_users_settled ? st : standby_copy_users(s, &s->tables.inventory, s->progress.reached);
}
