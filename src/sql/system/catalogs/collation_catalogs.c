/* collation_catalogs.c - pg_collation, and the collations of columns, keys and databases.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/catalogs/collation_catalogs.h"

#include "scalar/func/text/collator.h"
#include "sql/catalog/names/collations.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/lookup.h"

uint32_t column_collation(const struct column *column)
{
    return column->collation != 0 ? column->collation : type_collation(column->type);
}

uint32_t key_collation(const struct relation *table, const struct index_key *key)
{
    if (key->collation != 0) return key->collation;
    return key->column >= 0 ? column_collation(&table->columns[key->column]) : type_collation(key->type);
}

const char *collation_name(struct sql_context *context, uint32_t oid)
{
    struct collation collation;
    collation_describe(context->txn, context->arena, oid, &collation);
    if (collation_find(&context->txn->names, NULL, collation.name) == oid) return quoted_name(context, collation.name);
    return qualified_name(context, collation.namespace_oid, collation.name);
}

static void row_icu_version(struct system_scan *scan, const char *column, const struct collation_definition *definition)
{
    if (definition->icu_locale != NULL)
        row_text(scan, column, arena_printf(scan->context.arena, "%u", collator_version()));
}

static void add_collation(struct system_scan *scan, uint32_t oid)
{
    struct collation collation;
    bool is_default = oid == COLLATION_DEFAULT;
    collation_describe(scan->txn, scan->context.arena, oid, &collation);
    if (is_default) collation.definition = (struct collation_definition){0};
    row_begin(scan);
    row_int(scan, "oid", oid);
    row_text(scan, "collname", collation.name);
    row_int(scan, "collnamespace", collation.namespace_oid);
    row_int(scan, "collowner",
            relation_owner_oid(scan, oid >= OID_FIRST_USER ? schema_object(&scan->txn->names, oid) : NULL));
    row_char(scan, "collprovider", is_default ? 'd' : collation.definition.icu_locale != NULL ? 'i' : 'c');
    row_int(scan, "collisdeterministic", !collation.definition.nondeterministic);
    row_int(scan, "collencoding", -1);
    row_text(scan, "collcollate", collation.definition.collate);
    row_text(scan, "collctype", collation.definition.ctype);
    row_text(scan, "colliculocale", collation.definition.icu_locale);
    row_icu_version(scan, "collversion", &collation.definition);
    row_end(scan);
}

/* A name such as de_AT.utf8 stands for ICU's collation too. It is listed once something has it. */
static void add_if_spelled(struct system_scan *scan, struct map *listed, uint32_t oid)
{
    if (oid >= COLLATION_FIRST_LOCALE && map_set(listed, oid, scan) == NULL) add_collation(scan, oid);
}

bool pg_collation_rows(struct system_scan *scan)
{
    static const uint32_t fixed[] = {COLLATION_DEFAULT, COLLATION_C, COLLATION_POSIX, COLLATION_UCS_BASIC,
                                     COLLATION_C_UTF8};
    struct map listed = {0};
    const char *locale;
    size_t count;
    const struct relation *const *objects = schema_objects(&scan->txn->names, &count);
    for (size_t i = 0; i < ARRAY_COUNT(fixed); i++) add_collation(scan, fixed[i]);
    if (lookup_wants_only(scan, fixed, ARRAY_COUNT(fixed))) return !scan->failed;
    add_if_spelled(scan, &listed, collation_of_icu_locale("und"));
    for (size_t i = 0; (locale = collator_locale_at(i)) != NULL; i++)
        add_if_spelled(scan, &listed, collation_of_icu_locale(locale));
    for (size_t o = 0; o < count; o++) {
        const struct relation *object = objects[o];
        if (object->kind == OBJECT_COLLATION && object->oid != COLLATION_DEFAULT) add_collation(scan, object->oid);
        for (size_t i = 0; i < object->column_count; i++) add_if_spelled(scan, &listed, object->columns[i].collation);
        for (size_t i = 0; i < object->index_count; i++)
            for (size_t k = 0; k < object->indexes[i].key_count; k++)
                add_if_spelled(scan, &listed, object->indexes[i].keys[k].collation);
    }
    map_deinit(&listed);
    return !scan->failed;
}

void row_locale(struct system_scan *scan, uint32_t database_oid)
{
    struct collation_definition locale = usual_locale;
    if (!locale_of_database(scan->txn, scan->context.arena, database_oid, &locale, scan->context.error))
        scan->failed = true;
    row_char(scan, "datlocprovider", locale.icu_locale != NULL ? 'i' : 'c');
    row_text(scan, "datcollate", locale.collate);
    row_text(scan, "datctype", locale.ctype);
    row_text(scan, "daticulocale", locale.icu_locale);
    row_icu_version(scan, "datcollversion", &locale);
}

void row_collation(struct system_scan *scan, const struct column *column)
{
    struct collation collation;
    if (column->collation == 0 || !collation_describe(scan->txn, scan->context.arena, column->collation, &collation))
        return;
    row_text(scan, "collation_catalog", sql_txn_database(scan->txn));
    row_text(scan, "collation_schema", schema_namespace_name(&scan->txn->names, collation.namespace_oid));
    row_text(scan, "collation_name", collation.name);
}
