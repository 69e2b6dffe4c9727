/* tables.c - lists the source's tables, and decides how each is followed.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A partition is followed as a table of its own, unless it lies below a table with hash partitions. Cairn divides those rows
 * differently, so the highest such table is followed as a whole.
 *
 * Of a table without a replica identity only the insertions can be followed. If it has a unique index, not even those: a row that
 * is deleted and inserted again would break that index in Cairn, and so stop the whole import. */
#include "cli/import/postgres/import_internal.h"

/* The source does not send generated columns, so a key that has one identifies no row. */
#define HAS_KEY(table)                                                                                                \
    "EXISTS (SELECT FROM pg_index i WHERE indrelid = " table ".oid AND indimmediate AND indisvalid AND "              \
    "CASE " table ".relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END AND NOT EXISTS (SELECT " \
    "FROM pg_attribute WHERE attrelid = indrelid AND attnum = ANY (indkey) AND attgenerated <> ''))"
#define COLUMNS(condition)                                                                                        \
    "(SELECT string_agg('\"' || replace(attname, '\"', '\"\"') || '\"', ', ' ORDER BY attnum) FROM pg_attribute " \
    "WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped" condition ")"

enum { OID, SCHEMA, NAME, IS_PARTITIONED, IS_OWNED, ALL_COLUMNS, STORED_COLUMNS, IS_LOGGED, HAS_IDENTITY, HAS_UNIQUE };

/* clang-format off */
static const char tables_query[] =
    "WITH hashed AS (SELECT partrelid FROM pg_partitioned_table WHERE partstrat = 'h') "
    "SELECT c.oid, n.nspname, c.relname, c.relkind = 'p', pg_has_role(c.relowner, 'USAGE'), "
    COLUMNS("") ", " COLUMNS(" AND attgenerated = ''") ", parts.* "
    "FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace, LATERAL ("
    "SELECT bool_and(p.relpersistence = 'p'), "
    "bool_and(p.relreplident = c.relreplident AND (p.relreplident = 'f' OR " HAS_KEY("p") ")), "
    "bool_or(EXISTS (SELECT FROM pg_index WHERE indrelid = p.oid AND (indisunique OR indisexclusion))) "
    "FROM pg_class p WHERE p.oid = ANY (c.oid || ARRAY(SELECT relid::oid FROM pg_partition_tree(c.oid)))) parts "
    "WHERE (c.relkind = 'r' OR c.oid IN (TABLE hashed)) AND " IS_USERS_RELATION " AND NOT EXISTS ("
    "SELECT FROM pg_partition_ancestors(c.oid) a WHERE a.relid <> c.oid AND a.relid IN (TABLE hashed)) ORDER BY 2, 3";
/* clang-format on */

bool exists_in_target(struct import *im, const char *name, bool *out)
{
    struct remote_rows rows;
    if (!ask(im, TARGET, &rows, "SELECT to_regclass(%s) IS NOT NULL", literal(im, name))) return false;
    *out = is_true(&rows, 0, 0);
    return true;
}

bool list_tables(struct import *im, struct source_tables *out)
{
    struct remote_rows rows;
    if (!ask(im, SOURCE, &rows, "%s", tables_query)) return false;
    *out = (struct source_tables){ARENA_ARRAY(&im->arena, struct source_table, rows.count + 1), rows.count};
    for (size_t i = 0; i < rows.count; i++) {
        const char *schema = remote_value(&rows, i, SCHEMA), *name = remote_value(&rows, i, NAME);
        struct source_table *table = &out->items[i];
        *table = (struct source_table){.oid = (uint32_t)number_in(&rows, i, OID),
                                       .shown = arena_printf(&im->arena, "%s.%s", schema, name),
                                       .name = name_in_sql(im, schema, name),
                                       .only = is_true(&rows, i, IS_PARTITIONED) ? "" : "ONLY ",
                                       .columns = remote_value(&rows, i, ALL_COLUMNS),
                                       .stored_columns = remote_value(&rows, i, STORED_COLUMNS),
                                       .following = !is_true(&rows, i, IS_LOGGED)     ? FOLLOW_NOTHING
                                                    : is_true(&rows, i, HAS_IDENTITY) ? FOLLOW_ALL
                                                    : is_true(&rows, i, HAS_UNIQUE)   ? FOLLOW_NOTHING
                                                                                      : FOLLOW_INSERTS,
                                       .is_logged = is_true(&rows, i, IS_LOGGED),
                                       .is_owned = is_true(&rows, i, IS_OWNED)};
        if (!exists_in_target(im, table->name, &table->is_in_target)) return false;
    }
    return true;
}
