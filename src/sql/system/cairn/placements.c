/* placements.c - how tables are partitioned and replicated, in cairn.placements and cairn.index_placements.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/placement/placement.h"
#include "sql/catalog/placement/regional.h"
#include "sql/catalog/placement/table_group.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/system_internal.h"

/* Of a table with PARTITION BY, that which its new partitions get. */
static const struct placement *shown_placement(const struct relation *table)
{
    return relation_is_partitioned(table) ? &table->partitioning->handed_down : &table->placement;
}

static const char *kind_name(const struct placement *placement)
{
    if (placement->member_id != 0) return "group";
    return placement->kind == PLACED_BY_HASH ? "hash" : placement->kind == PLACED_AT_HOME ? "home" : "range";
}

static void add_option(struct arena *arena, struct value **options, size_t *count, const char *name, const char *value)
{
    *options = arena_grow(arena, *options, *count, sizeof **options);
    (*options)[(*count)++] = value_string(arena_printf(arena, "%s=%s", name, value));
}

static void add_locality(struct arena *arena, const struct relation *table, struct value **options, size_t *count)
{
    const struct home *home = &table->placement.home;
    if (home->region[0] != 0) add_option(arena, options, count, "home", home->region);
    if (home->survive != SURVIVE_UNSET)
        add_option(arena, options, count, "survive", home_show(home, HOME_FIELD_SURVIVE));
    if (home->read_replicas != READ_REPLICAS_UNSET)
        add_option(arena, options, count, "read_replicas", home_show(home, HOME_FIELD_READ_REPLICAS));
    if (table_is_by_region(table))
        add_option(arena, options, count, "home_column", table->columns[partition_key_column(table, 0)].name);
}

static struct value *key_names(struct system_scan *scan, const struct relation *table)
{
    const struct placement *placement = shown_placement(table);
    struct value *names = ARENA_ARRAY(scan->context.arena, struct value, placement->key_count);
    for (size_t i = 0; i < placement->key_count; i++)
        names[i] = value_string(table->columns[relation_column_by_number(table, placement->key_numbers[i])].name);
    return names;
}

/* The text of the array, without its braces. */
static const char *key_text(struct system_scan *scan, const struct relation *table)
{
    struct value array;
    scan->failed |= !array_make(&scan->context, TYPE_TEXT, key_names(scan, table), shown_placement(table)->key_count,
                                &array);
    const char *text = scan->failed ? "{}" : value_describe(&scan->context, TYPE_TEXT_ARRAY, array);
    return arena_string(scan->context.arena, bytes_of(text + 1, strlen(text) - 2));
}

static const char *replicas_text(struct system_scan *scan, const struct placement *placement)
{
    if (placement->replicas == PLACEMENT_ALL_NODES) return "all";
    return placement->replicas != 0 ? arena_printf(scan->context.arena, "%u", placement->replicas) : NULL;
}

static uint32_t rank_in_group(const struct relation *table)
{
    if (relation_is_partitioned(table)) return UINT32_MAX;
    if (table_is_in_group(table)) return table->placement.member_id;
    return table->placement.home_oid == table->placement.group_oid ? 0 : table->oid;
}

/* The table that its group began with, or else the oldest of the group; NULL if it is that itself. */
static const char *base_name(struct system_scan *scan, const struct relation *table)
{
    const struct relation *base = table;
    uint32_t group_oid = shown_placement(table)->group_oid;
    for (size_t o = 0; group_oid != 0 && o < scan->object_count; o++)
        if (scan->objects[o]->placement.group_oid == group_oid && rank_in_group(scan->objects[o]) < rank_in_group(base))
            base = scan->objects[o];
    if (base == table) return NULL;
    return arena_printf(scan->context.arena, "%s.%s", schema_namespace_name(&scan->txn->names, base->namespace_oid),
                        base->name);
}

/* pg_dump copies reloptions into CREATE TABLE. PostgreSQL would refuse the options of a placement there, and so would Cairn,
 * as pg_dump adds the primary keys last. So they are in cairn.placements only. A locality is in both, as a restore that left
 * it out would put rows where they must not be. */
void row_placement_options(struct system_scan *scan, const struct relation *table)
{
    struct arena *arena = scan->context.arena;
    struct value *options;
    size_t count = option_list(arena, table->options, &options);
    if (table->placement.kind == PLACED_IN_DATABASE && table->cache_id != 0) {
        options = arena_grow(arena, options, count, sizeof *options);
        options[count++] = value_string("cache=true");
    }
    add_locality(arena, table, &options, &count);
    if (count > 0) row_array(scan, "reloptions", options, count);
}

static void row_options(struct system_scan *scan, const struct relation *table)
{
    const struct placement *placement = shown_placement(table);
    struct arena *arena = scan->context.arena;
    if (table_has_home(table)) {
        struct value *locality = NULL;
        size_t count = 0;
        add_locality(arena, table, &locality, &count);
        row_array(scan, "options", locality, count);
        return;
    }
    const char *const options[][2] = {{"cache", table->cache_id != 0 ? "true" : NULL},
                                      {"partitioning", kind_name(placement)},
                                      {"partitions", arena_printf(arena, "%u", placement->partitions)},
                                      {"key", placement->key_count != 0 ? key_text(scan, table) : NULL},
                                      {"split_at", placement->split_at},
                                      {"colocate_with", base_name(scan, table)},
                                      {"replicas", replicas_text(scan, placement)}};
    struct value texts[ARRAY_COUNT(options)];
    size_t count = 0;
    for (size_t i = 0; i < ARRAY_COUNT(options); i++)
        if (options[i][1] != NULL)
            texts[count++] = value_string(arena_printf(arena, "%s=%s", options[i][0], options[i][1]));
    row_array(scan, "options", texts, count);
}

bool cluster_placements_rows(struct system_scan *scan)
{
    struct sql_txn *txn = scan->txn;
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *table = scan->objects[o];
        const struct placement *placement = shown_placement(table);
        uint32_t rows_table = 0;
        if (placement->kind == PLACED_IN_DATABASE) continue;
        enum status st = relation_is_partitioned(table)
                             ? ST_OK
                             : placement_find(txn->side, txn->database, placement, &rows_table, &txn->data_error);
        if (st == ST_NOT_FOUND) continue; /* it has just been dropped, or was left out of a restore */
        if (!sql_txn_ok(txn, st, scan->context.error)) return false;
        row_begin(scan);
        row_text(scan, "schema_name", schema_namespace_name(&scan->txn->names, table->namespace_oid));
        row_text(scan, "name", table->name);
        row_text(scan, "partitioning", kind_name(placement));
        row_array(scan, "key", key_names(scan, table), placement->key_count);
        row_text(scan, "colocated_with", base_name(scan, table));
        row_text(scan, "replicas", replicas_text(scan, placement));
        if (rows_table != 0) row_text(scan, "table_name", cluster_table_name(scan, rows_table));
        row_options(scan, table);
        row_end(scan);
    }
    return !scan->failed;
}

/* pg_get_indexdef leaves these options out, so that a dump loads into PostgreSQL, and into tables without their placements. */
bool cluster_index_placements_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *table = scan->objects[o];
        for (const struct index *index = table->indexes; index != NULL && index < table->indexes + table->index_count;
             index++) {
            if (index->buckets == 0 && index->local_id == 0) continue;
            struct value option = value_string(
                index->local_id != 0 ? "local=true" : arena_printf(scan->context.arena, "buckets=%u", index->buckets));
            row_begin(scan);
            row_text(scan, "schema_name", schema_namespace_name(&scan->txn->names, table->namespace_oid));
            row_text(scan, "name", index->name);
            row_text(scan, "relation", table->name);
            row_array(scan, "options", &option, 1);
            row_end(scan);
        }
    }
    return !scan->failed;
}
