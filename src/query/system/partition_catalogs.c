/* partition_catalogs.c - the catalogs and functions that show PARTITION BY.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "query/catalog/txn.h"
#include "query/func/support.h"
#include "query/storage/routing.h"
#include "query/system/system_internal.h"
#include "query/value/array.h"

static void add_inheritance(struct system_scan *scan, uint32_t oid, uint32_t parent_oid)
{
    row_begin(scan);
    row_int(scan, "inhrelid", oid);
    row_int(scan, "inhparent", parent_oid);
    row_int(scan, "inhseqno", 1);
    row_end(scan);
}

bool pg_inherits_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *table = scan->objects[o];
        if (partition_parent_oid(table) == 0) continue;
        add_inheritance(scan, table->oid, partition_parent_oid(table));
        for (size_t i = 0; i < table->index_count; i++) {
            const struct index *above = partition_parent_index(&scan->txn->names, table, &table->indexes[i]);
            if (above != NULL) add_inheritance(scan, table->indexes[i].oid, above->oid);
        }
    }
    return !scan->failed;
}

bool pg_partitioned_table_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *table = scan->objects[o];
        if (!relation_is_partitioned(table)) continue;
        struct value numbers[INDEX_KEYS_MAX];
        for (size_t i = 0; i < table->partitioning->key_count; i++)
            numbers[i] = value_int(table->partitioning->key_numbers[i]);
        row_begin(scan);
        row_int(scan, "partrelid", table->oid);
        row_char(scan, "partstrat", (int)table->partitioning->strategy);
        row_int(scan, "partnatts", (int64_t)table->partitioning->key_count);
        for (size_t i = 0; i < partition_count(table); i++)
            if (partition_at(&scan->txn->names, table, i)->partitioning->bound.is_default)
                row_int(scan, "partdefid", table->partitioning->partitions[i]);
        row_array(scan, "partattrs", numbers, table->partitioning->key_count);
        row_end(scan);
    }
    return !scan->failed;
}

static const struct relation *table_argument(struct call *call, struct value oid)
{
    return schema_object(&call->context->txn->names, (uint32_t)oid.i);
}

static bool key_definition(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *table = table_argument(call, args[0]);
    if (table == NULL || !relation_is_partitioned(table)) return give(out, value_null());
    enum partition_strategy strategy = table->partitioning->strategy;
    const char *text = strategy == BY_HASH ? "HASH (" : strategy == BY_LIST ? "LIST (" : "RANGE (";
    for (size_t i = 0; i < table->partitioning->key_count; i++)
        text = arena_printf(call->context->arena, "%s%s%s", text,
                            quoted_name(call->context, table->columns[partition_key_column(table, i)].name),
                            i + 1 < table->partitioning->key_count ? ", " : ")");
    return give(out, value_string(text));
}

static bool ancestors(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    const struct relation *table = table_argument(call, state->position++ == 0 ? args[0] : state->current);
    if (table == NULL || table->partitioning == NULL) return end_of_set(state);
    state->current = value_int(partition_parent_oid(table));
    return give(row, value_int(table->oid));
}

static bool root(struct call *call, const struct value *args, struct value *out)
{
    *out = value_null();
    for (const struct relation *table = table_argument(call, args[0]); table != NULL && table->partitioning != NULL;
         table = table_argument(call, value_int(partition_parent_oid(table))))
        *out = value_int(table->oid);
    return true;
}

/* tableoid of a row that was read through a parent. */
static bool oid_of_key(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *table = table_of_key(call->context->txn, value_view(args[0]));
    return give(out, table != NULL ? value_int(table->oid) : value_null());
}

/* xmin. It is never one of the three numbers that PostgreSQL reserves. */
static bool row_version(struct call *call, const struct value *args, struct value *out)
{
    struct buf encoded = {0};
    uint64_t hash = 0;
    for (size_t i = 0; i < record_count(args[0]); i++) {
        struct value field = record_at(args[0], i);
        if (field.null) continue; /* so that a new column changes nothing */
        buf_clear(&encoded);
        value_encode(record_type_at(args[0], i), field, &encoded);
        hash = hash64(buf_view(&encoded), hash_u64(hash + i));
    }
    buf_deinit(&encoded);
    return give(out, value_int((int64_t)(3 + hash % (UINT32_MAX - 3))));
}

static const struct function_column ancestor_columns[] = {{"relid", TYPE_REGCLASS}, {0}};
enum { STABLE = FUNCTION_STABLE | FUNCTION_SESSION };

const struct function partition_functions[] = {
    SQL_FUNCTION("pg_get_partkeydef", key_definition, TYPE_TEXT, (TYPE_OID), .flags = STABLE),
    SQL_SET("pg_partition_ancestors", ancestors, TYPE_REGCLASS, (TYPE_REGCLASS), .flags = STABLE,
            .columns = ancestor_columns),
    SQL_FUNCTION("pg_partition_root", root, TYPE_REGCLASS, (TYPE_REGCLASS), .flags = STABLE),
    SQL_FUNCTION("pg_row_version", row_version, TYPE_XID, (TYPE_RECORD), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("pg_table_of_key", oid_of_key, TYPE_OID, (TYPE_BYTEA), .flags = STABLE),
    {0},
};
