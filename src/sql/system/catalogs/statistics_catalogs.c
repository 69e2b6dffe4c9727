/* statistics_catalogs.c - pg_statistic_ext, and the definitions of its objects.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/catalogs/statistics_catalogs.h"

#include "scalar/func/support.h"
#include "sql/catalog/objects/statistics_objects.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/system_internal.h"

static const char *listed(struct sql_context *context, const char *list, const char *item)
{
    return list != NULL ? arena_printf(context->arena, "%s, %s", list, item) : item;
}

static void add_object(struct system_scan *scan, const struct relation *table, const struct statistics_object *object)
{
    struct value numbers[STATISTICS_KEYS_MAX], kinds[STATISTICS_KINDS + 1];
    size_t kind_count = 0;
    const char *expressions = NULL;
    for (size_t i = 0; i < object->column_count; i++) numbers[i] = value_int(object->numbers[i]);
    for (size_t i = 0; i < object->expression_count; i++)
        expressions = listed(&scan->context, expressions,
                             expression_definition(&scan->context, object->expressions[i]));
    for (size_t i = 0; i < STATISTICS_KINDS; i++)
        if ((object->kinds >> i & 1) != 0) kinds[kind_count++] = value_string(statistics_kinds[i].letter);
    if (expressions != NULL) kinds[kind_count++] = value_string("e");
    row_begin(scan);
    row_int(scan, "oid", object->oid);
    row_int(scan, "stxrelid", table->oid);
    row_text(scan, "stxname", object->name);
    row_int(scan, "stxnamespace", object->namespace_oid);
    row_int(scan, "stxowner", relation_owner_oid(scan, table));
    row_int(scan, "stxstattarget", object->target);
    row_array(scan, "stxkeys", numbers, object->column_count);
    row_array(scan, "stxkind", kinds, kind_count);
    row_text(scan, "stxexprs", expressions);
    row_end(scan);
}

bool pg_statistic_ext_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++)
        for (size_t i = 0; i < scan->objects[o]->statistics_count; i++)
            add_object(scan, scan->objects[o], &scan->objects[o]->statistics[i]);
    return !scan->failed;
}

static struct found_statistics asked_for(struct call *call, struct value oid)
{
    return statistics_with_oid(&call->context->txn->names, (uint32_t)oid.i);
}

static const char *keys_of(struct sql_context *context, struct found_statistics found)
{
    const struct statistics_object *object = found.object;
    const char *keys = NULL;
    for (size_t i = 0; i < object->column_count + object->expression_count; i++) {
        struct index_key key = {-1};
        if (i < object->column_count) key.column = relation_column_by_number(found.table, object->numbers[i]);
        else key.expression_sql = object->expressions[i - object->column_count];
        keys = listed(context, keys, index_key_definition(context, found.table, &key, true));
    }
    ASSERT(keys != NULL);
    return keys;
}

bool get_statistics_keys(struct call *call, const struct value *args, struct value *out)
{
    struct found_statistics found = asked_for(call, args[0]);
    return give(out, found.object != NULL ? value_string(keys_of(call->context, found)) : value_null());
}

bool get_statistics_definition(struct call *call, const struct value *args, struct value *out)
{
    struct sql_context *context = call->context;
    struct found_statistics found = asked_for(call, args[0]);
    const char *kinds = NULL;
    if (found.object == NULL) return give(out, value_null());
    for (size_t i = 0; found.object->kinds != ALL_STATISTICS_KINDS && i < STATISTICS_KINDS; i++)
        if ((found.object->kinds >> i & 1) != 0) kinds = listed(context, kinds, statistics_kinds[i].name);
    kinds = kinds != NULL ? arena_printf(context->arena, " (%s)", kinds) : "";
    const char *name = qualified_name(context, found.object->namespace_oid, found.object->name);
    const char *table = value_describe(context, TYPE_REGCLASS, value_int(found.table->oid));
    return give(out, value_string(arena_printf(context->arena, "CREATE STATISTICS %s%s ON %s FROM %s", name, kinds,
                                               keys_of(context, found), table)));
}

bool get_statistics_expressions(struct call *call, const struct value *args, struct value *out)
{
    const struct statistics_object *object = asked_for(call, args[0]).object;
    struct value texts[STATISTICS_KEYS_MAX];
    if (object == NULL || object->expression_count == 0) return give(out, value_null());
    for (size_t i = 0; i < object->expression_count; i++)
        texts[i] = value_string(expression_definition(call->context, object->expressions[i]));
    return array_make(call->context, TYPE_TEXT, texts, object->expression_count, out);
}

bool statistics_are_visible(struct call *call, const struct value *args, struct value *out)
{
    const struct statistics_object *object = asked_for(call, args[0]).object;
    if (object == NULL) return give(out, value_null());
    return give(out, value_bool(statistics_on_path(&call->context->txn->names, object->name).object == object));
}
