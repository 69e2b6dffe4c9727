/* inheritance.c - the relatives of a table, and what it has from them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/partitions/inheritance.h"

#include "base/map.h"
#include "scalar/expr/builder.h"

bool oid_list_has(struct oid_list list, uint32_t oid)
{
    for (size_t i = 0; i < list.count; i++)
        if (list.items[i] == oid) return true;
    return false;
}

static void append(struct arena *arena, struct oid_list *list, uint32_t oid)
{
    list->items = arena_grow(arena, list->items, list->count, sizeof oid);
    list->items[list->count++] = oid;
}

enum kin { KIN_ANCESTORS, KIN_ALL_HEIRS, KIN_VISIBLE_HEIRS, KIN_LASTING_HEIRS };

static bool belongs(const struct sql_names *names, const struct relation *table, enum kin kin)
{
    if (table == NULL) return false;
    if (!table->temporary || kin == KIN_ANCESTORS || kin == KIN_ALL_HEIRS) return true;
    return kin == KIN_VISIBLE_HEIRS && table->namespace_oid == names->temporary_namespace;
}

static struct oid_list relatives(struct sql_names *names, struct arena *arena, const struct relation *table,
                                 enum kin kin)
{
    struct oid_list found = {0};
    struct map seen = {0};
    append(arena, &found, table->oid);
    for (size_t i = 0; i < found.count; i++) {
        if (i > 0) table = schema_object(names, found.items[i]);
        struct oid_list next = kin == KIN_ANCESTORS ? table->inherits : table->heirs;
        for (size_t k = 0; k < next.count; k++) {
            if (map_get(&seen, next.items[k]) != NULL || !belongs(names, schema_object(names, next.items[k]), kin))
                continue;
            map_set(&seen, next.items[k], &seen);
            append(arena, &found, next.items[k]);
        }
    }
    map_deinit(&seen);
    return found;
}

struct oid_list table_family(struct sql_names *names, struct arena *arena, const struct relation *table)
{
    return relatives(names, arena, table, KIN_VISIBLE_HEIRS);
}

struct oid_list table_whole_family(struct sql_names *names, struct arena *arena, const struct relation *table)
{
    return relatives(names, arena, table, KIN_ALL_HEIRS);
}

struct oid_list table_lasting_family(struct sql_names *names, struct arena *arena, const struct relation *table)
{
    return relatives(names, arena, table, table->temporary ? KIN_VISIBLE_HEIRS : KIN_LASTING_HEIRS);
}

bool table_has_visible_heirs(struct sql_names *names, const struct relation *table)
{
    for (size_t i = 0; i < table->heirs.count; i++)
        if (belongs(names, schema_object(names, table->heirs.items[i]), KIN_VISIBLE_HEIRS)) return true;
    return false;
}

struct oid_list table_ancestry(struct sql_names *names, struct arena *arena, const struct relation *table)
{
    return relatives(names, arena, table, KIN_ANCESTORS);
}

const int *heir_positions(struct arena *arena, const struct relation *ancestor, const struct relation *heir)
{
    int *positions = ARENA_ARRAY(arena, int, ancestor->column_count + 1);
    for (size_t i = 0, next = 0; i < ancestor->column_count; next = (size_t)positions[i++] + 1) {
        const struct column *column = &ancestor->columns[i];
        bool follows = next < heir->column_count && strcmp(heir->columns[next].name, column->name) == 0;
        positions[i] = follows ? (int)next : relation_find_column(heir, column->name);
        if (positions[i] < 0 || heir->columns[positions[i]].type != column->type) return NULL;
    }
    return positions;
}

bool table_passes_on(const struct relation *table, enum inherited_part part, const char *name)
{
    if (part == INHERITED_COLUMN) return relation_find_column(table, name) >= 0;
    for (size_t i = 0; i < table->constraint_count; i++)
        if (strcmp(table->constraints[i].name, name) == 0)
            return table->constraints[i].kind == CONSTRAINT_CHECK && !table->constraints[i].no_inherit;
    return false;
}

int inheritance_count(struct sql_names *names, const struct relation *table, enum inherited_part part, const char *name)
{
    int count = 0;
    for (size_t i = 0; i < table->inherits.count; i++) {
        const struct relation *parent = schema_object(names, table->inherits.items[i]);
        count += parent != NULL && table_passes_on(parent, part, name);
    }
    return count;
}
