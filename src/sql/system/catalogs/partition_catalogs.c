/* partition_catalogs.c - the catalogs and functions that show PARTITION BY.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/hash.h"
#include "scalar/func/support.h"
#include "scalar/value/array.h"
#include "sql/catalog/txn/txn.h"
#include "sql/storage/rows/routing.h"
#include "sql/system/catalogs/class_catalogs.h"
#include "sql/system/catalogs/collation_catalogs.h"
#include "sql/system/definitions/partition_conditions.h"
#include "sql/system/system_internal.h"

static void add_inheritance(struct system_scan *scan, uint32_t oid, uint32_t parent_oid, size_t position)
{
    row_begin(scan);
    row_int(scan, "inhrelid", oid);
    row_int(scan, "inhparent", parent_oid);
    row_int(scan, "inhseqno", (int64_t)position + 1);
    row_end(scan);
}

bool pg_inherits_rows(struct system_scan *scan)
{
    for (size_t o = 0; o < scan->object_count; o++) {
        const struct relation *table = scan->objects[o];
        for (size_t i = 0; i < table->inherits.count; i++)
            add_inheritance(scan, table->oid, table->inherits.items[i], i);
        if (partition_parent_oid(table) == 0) continue;
        add_inheritance(scan, table->oid, partition_parent_oid(table), 0);
        for (size_t i = 0; i < table->index_count; i++) {
            const struct index *above = partition_parent_index(&scan->txn->names, table, &table->indexes[i]);
            if (above != NULL) add_inheritance(scan, table->indexes[i].oid, above->oid, 0);
        }
    }
    return !scan->failed;
}

static void row_partition_keys(struct system_scan *scan, const struct relation *table)
{
    struct value classes[INDEX_KEYS_MAX], collations[INDEX_KEYS_MAX];
    const char *expressions = NULL;
    for (size_t i = 0; i < table->partitioning->key_count; i++) {
        struct index_key key = partition_key_as_index_key(table, i);
        classes[i] = value_int(
            default_class_oid(scan, table->partitioning->strategy == BY_HASH ? INDEX_HASH : INDEX_BTREE, key.type));
        collations[i] = value_int(key_collation(table, &key));
        if (key.column >= 0) continue;
        const char *text = expression_definition(&scan->context, key.expression_sql);
        expressions = expressions == NULL ? text : arena_printf(scan->context.arena, "%s, %s", expressions, text);
    }
    row_array(scan, "partclass", classes, table->partitioning->key_count);
    row_array(scan, "partcollation", collations, table->partitioning->key_count);
    row_text(scan, "partexprs", expressions);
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
        row_partition_keys(scan, table);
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
        text = arena_printf(call->context->arena, "%s%s%s", text, partition_key_text(call->context, table, i),
                            i + 1 < table->partitioning->key_count ? ", " : ")");
    return give(out, value_string(text));
}

/* A table of a tree of partitions, or one of its indexes. */
struct member {
    const struct relation *table; /* NULL: it is in no such tree */
    const struct index *index;
    uint32_t parent_oid;
};

static struct member find_member(struct call *call, uint32_t oid)
{
    struct sql_names *names = &call->context->txn->names;
    struct member member = {schema_object(names, oid)};
    if (member.table == NULL) member.index = schema_index(names, oid, &member.table);
    if (member.table == NULL) return member;
    const struct index *above = member.index != NULL ? partition_parent_index(names, member.table, member.index) : NULL;
    member.parent_oid = member.index == NULL ? partition_parent_oid(member.table) : above != NULL ? above->oid : 0;
    return member.parent_oid != 0 || relation_is_partitioned(member.table) ? member : (struct member){0};
}

static bool ancestors(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct value oid = state->position++ == 0 ? args[0] : state->current;
    struct member member = find_member(call, (uint32_t)oid.i);
    if (member.table == NULL) return end_of_set(state);
    state->current = value_int(member.parent_oid);
    return give(row, oid);
}

struct queued {
    uint32_t oid;
    int64_t level;
};

static void enqueue(struct call *call, struct set_state *state, struct queued item)
{
    state->data = arena_grow(call->state_arena, state->data, (size_t)state->current.i, sizeof item);
    ((struct queued *)state->data)[state->current.i++] = item;
}

/* Level by level. `data` is the queue, and `current` its length. */
static bool tree(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    if (state->position == 0) enqueue(call, state, (struct queued){(uint32_t)args[0].i});
    if (state->position == state->current.i) return end_of_set(state);
    struct queued item = ((struct queued *)state->data)[state->position++];
    struct member member = find_member(call, item.oid);
    if (member.table == NULL) return end_of_set(state);
    for (size_t i = 0; i < partition_count(member.table); i++) {
        const struct relation *partition = partition_at(&call->context->txn->names, member.table, i);
        const struct index *index = partition != NULL && member.index != NULL ? partition_index(partition, member.index)
                                                                              : NULL;
        if (partition != NULL && (index != NULL || member.index == NULL))
            enqueue(call, state, (struct queued){index != NULL ? index->oid : partition->oid, item.level + 1});
    }
    row[0] = value_int(item.oid);
    row[1] = member.parent_oid != 0 ? value_int(member.parent_oid) : value_null();
    row[2] = value_bool(!relation_is_partitioned(member.table));
    row[3] = value_int(item.level);
    return true;
}

static bool root(struct call *call, const struct value *args, struct value *out)
{
    *out = value_null();
    struct member member;
    for (uint32_t oid = (uint32_t)args[0].i; (member = find_member(call, oid)).table != NULL; oid = member.parent_oid)
        *out = value_int(oid);
    return true;
}

/* tableoid of a row that was read through a parent. */
static bool oid_of_key(struct call *call, const struct value *args, struct value *out)
{
    const struct relation *table = table_of_key(call->context->txn, value_view(args[0]));
    return give(out, table != NULL ? value_int(table->oid) : value_null());
}

/* tableoid of a row that was changed through a parent. Only the binder calls it, with a row of that table. */
static bool oid_of_row(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    const struct relation *table = schema_object(&txn->names, (uint32_t)args[0].i), *partition;
    if (table == NULL || table->column_count != record_count(args[1])) return sql_txn_stale(txn, call->context->error);
    struct value *row = ARENA_ARRAY(call->context->arena, struct value, table->column_count);
    for (size_t i = 0; i < table->column_count; i++) row[i] = record_at(args[1], i);
    struct buf scratch = {0};
    bool ok = partition_route(txn, table, row, &scratch, &partition, call->context->error);
    buf_deinit(&scratch);
    return ok && give(out, value_int(partition->oid));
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

/* For TABLESAMPLE: the row's key, the percentage, the seed, and a number that is 0 if the sample is REPEATABLE. */
static bool is_sampled(struct call *call, const struct value *args, struct value *out)
{
    if (args[2].null) return sql_fail(call->context->error, "2202G", "TABLESAMPLE REPEATABLE parameter cannot be null");
    if (args[1].null || !(args[1].f >= 0 && args[1].f <= 100))
        return sql_fail(call->context->error, "2202H", "sample percentage must be between 0 and 100");
    uint64_t seed = args[3].i == 0 ? value_hash(TYPE_FLOAT8, args[2], 0)
                                   : hash_u64((uint64_t)call->context->statement_time_us) + (uint64_t)args[3].i;
    return give(out, value_bool((double)(hash64(value_view(args[0]), seed) >> 11) < args[1].f / 100 * 0x1p53));
}

static bool is_page_and_item(struct bytes text)
{
    enum { TID_TEXT_MAX = 32 };
    if (text.n < 5 || text.n > TID_TEXT_MAX || text.p[0] != '(' || text.p[text.n - 1] != ')') return false;
    for (size_t i = 1; i + 1 < text.n; i++)
        if (text.p[i] == 0 || strchr("0123456789, ", text.p[i]) == NULL) return false;
    return true;
}

/* A parameter beside ctid. One that is written as PostgreSQL's `(page,item)` would find no row. */
static bool checked_ctid(struct call *call, const struct value *args, struct value *out)
{
    if (is_page_and_item(value_view(args[0])))
        return sql_unsupported(call->context->error, "a ctid as a page and an item");
    return give(out, args[0]);
}

static bool checked_ctids(struct call *call, const struct value *args, struct value *out)
{
    struct value first = array_count(args[0]) != 0 ? array_at(args[0], 0) : value_null();
    return (first.null || checked_ctid(call, &first, out)) && give(out, args[0]);
}

static const struct function_column tree_columns[] = {
    {"relid", TYPE_REGCLASS}, {"parentrelid", TYPE_REGCLASS}, {"isleaf", TYPE_BOOL}, {"level", TYPE_INT4}, {0}};
static const struct function_column ancestor_columns[] = {{"relid", TYPE_REGCLASS}, {0}};
enum { STABLE = FUNCTION_STABLE | FUNCTION_SESSION, TYPE_BYTEA_ARRAY = 1001 };

const struct function partition_functions[] = {
    SQL_FUNCTION("pg_checked_ctid", checked_ctid, TYPE_BYTEA, (TYPE_BYTEA)),
    SQL_FUNCTION("pg_checked_ctid", checked_ctids, TYPE_BYTEA_ARRAY, (TYPE_BYTEA_ARRAY)),
    SQL_FUNCTION("pg_get_partkeydef", key_definition, TYPE_TEXT, (TYPE_OID), .flags = STABLE),
    SQL_SET("pg_partition_ancestors", ancestors, TYPE_REGCLASS, (TYPE_REGCLASS), .flags = STABLE,
            .columns = ancestor_columns),
    SQL_FUNCTION("pg_partition_root", root, TYPE_REGCLASS, (TYPE_REGCLASS), .flags = STABLE),
    SQL_SET("pg_partition_tree", tree, TYPE_RECORD, (TYPE_REGCLASS), .flags = STABLE, .columns = tree_columns),
    SQL_FUNCTION("pg_row_is_sampled", is_sampled, TYPE_BOOL, (TYPE_BYTEA, TYPE_FLOAT4, TYPE_FLOAT8, TYPE_INT4),
                 .flags = FUNCTION_STABLE | FUNCTION_TAKES_NULL),
    SQL_FUNCTION("pg_row_version", row_version, TYPE_XID, (TYPE_RECORD), .flags = FUNCTION_STABLE),
    SQL_FUNCTION("pg_table_of_key", oid_of_key, TYPE_OID, (TYPE_BYTEA), .flags = STABLE),
    {0},
};

const struct function routing_functions[] = {
    SQL_FUNCTION("partition_of_row", oid_of_row, TYPE_OID, (TYPE_OID, TYPE_RECORD), .flags = STABLE | FUNCTION_HIDDEN),
    {0},
};
