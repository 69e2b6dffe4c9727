/* dynamo_rows.c - finds DynamoDB's tables among SQL's relations, and reads and writes items as their rows.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "dynamo/dynamo_internal.h"
#include "scalar/value/numeric.h"
#include "sql/catalog/roles/privileges.h"

typedef struct item_address *address_pointer;

/* ---- tables ---- */

const struct dynamo_table *dynamo_table_of(struct sql_txn *txn, const struct relation *relation)
{
    if (relation == NULL || relation->kind != OBJECT_TABLE || relation->comment == NULL) return NULL;
    if (relation->cache->dynamo_table != NULL) return relation->cache->dynamo_table;
    if (relation->namespace_oid != schema_find_namespace(&txn->names, DYNAMO_SCHEMA)) return NULL;
    struct sql_error ignored;
    struct sql_context context = {.arena = object_arena(relation), .error = &ignored};
    struct arena_mark mark = arena_mark(context.arena);
    struct dynamo_table *table = ARENA_NEW(context.arena, struct dynamo_table);
    char name[NAME_BYTES_MAX + 1] = "";
    if (definition_read_stored(&context, bytes_str(relation->comment), table))
        definition_relation_name(table->name, name);
    if (strcmp(name, relation->name) != 0 || !definition_bind(table, relation)) {
        arena_release(context.arena, mark);
        return NULL;
    }
    relation->cache->dynamo_table = table;
    return table;
}

/* The front end keeps the tokens of every user's transactions, in a table that no request can name. */
static bool holds_tokens(const struct relation *relation) { return strcmp(relation->name, TOKEN_TABLE) == 0; }

const struct dynamo_table *dynamo_find_table(struct dynamo_request *request, struct bytes name)
{
    char relation_name[NAME_BYTES_MAX + 1];
    definition_relation_name(name, relation_name);
    const struct dynamo_table *table = dynamo_table_of(
        request->txn, schema_find_relation(&request->txn->names, DYNAMO_SCHEMA, relation_name));
    return table != NULL && bytes_equal(table->name, name) ? table : NULL;
}

bool dynamo_open_table(struct dynamo_request *request, struct bytes name, unsigned privileges,
                       const struct dynamo_table **out)
{
    static const char marker[] = ":table/";
    const uint8_t *found = name.n > 4 && memcmp(name.p, "arn:", 4) == 0 ? memmem(name.p, name.n, marker, strlen(marker))
                                                                        : NULL;
    if (found != NULL) name = text_from(name, (size_t)(found - name.p) + strlen(marker));
    if (!definition_check_name(name, "TableName", request->err)) return false;
    *out = dynamo_find_table(request, name);
    if (*out == NULL)
        return sql_fail(request->err, DYNAMO_NOT_FOUND, "Requested resource not found: Table: %.*s not found",
                        SHOWN(name));
    return privileges_check_schema_of(request->txn, (*out)->relation, request->err) &&
           privileges_check_relation(request->txn, (*out)->relation, privileges, request->err);
}

bool dynamo_open_named_table(struct dynamo_request *request, struct bytes object, unsigned privileges,
                             const struct dynamo_table **out)
{
    struct bytes name = {0};
    return parameter_text(object, "TableName", &name, request->err) &&
           dynamo_open_table(request, name, privileges, out);
}

/* ---- keys ---- */

static bool check_key(const struct dynamo_index *index, size_t position, const struct attribute *attribute,
                      struct sql_error *err)
{
    const struct dynamo_key *key = &index->keys[position];
    size_t bytes_max = position == 1 && index->key_count == 2 ? RANGE_KEY_BYTES_MAX : HASH_KEY_BYTES_MAX;
    if (attribute->type != key->type)
        return dynamo_invalid(err, INVALID_VALUES "Type mismatch for key %.*s: expected type %s, actual type %s",
                              SHOWN(key->name), attribute_type_names[key->type], attribute_type_names[attribute->type]);
    if (attribute->text.n == 0)
        return dynamo_invalid(err, INVALID_VALUES "The key attribute %.*s cannot contain an empty %s value",
                              SHOWN(key->name), key->type == ATTRIBUTE_STRING ? "string" : "binary");
    return attribute->text.n <= bytes_max ||
           dynamo_invalid(err, INVALID_VALUES "The key attribute %.*s exceeds the size limit of %zu bytes",
                          SHOWN(key->name), bytes_max);
}

bool dynamo_key_value(struct dynamo_request *request, const struct dynamo_index *index, size_t position,
                      const struct attribute *attribute, struct value *out)
{
    if (!check_key(index, position, attribute, request->err)) return false;
    *out = value_bytes(attribute->text);
    return attribute->type != ATTRIBUTE_NUMBER || numeric_parse(&request->context, attribute->text, out);
}

bool dynamo_position(struct dynamo_request *request, const struct dynamo_index *index, const struct attribute *item,
                     struct value out[1 + ORDER_KEYS_MAX])
{
    for (size_t i = 0; i < index->order_count; i++) {
        const struct attribute *attribute = attribute_member(item, index->keys[i].name);
        if (attribute == NULL)
            return dynamo_invalid(request->err,
                                  "The provided key does not match the schema: it is missing the key %.*s",
                                  SHOWN(index->keys[i].name));
        if (!dynamo_key_value(request, index, i, attribute, &out[1 + i])) return false;
        if (i == 0) out[0] = definition_slot(&request->arena, attribute);
    }
    return true;
}

bool dynamo_check_index_keys(struct dynamo_request *request, const struct dynamo_table *table,
                             const struct attribute *item)
{
    for (const struct dynamo_index *index = table->indexes;
         index != NULL && index < table->indexes + table->index_count; index++) {
        for (size_t i = 0; i < index->key_count; i++) {
            const struct attribute *attribute = attribute_member(item, index->keys[i].name);
            if (attribute != NULL && !check_key(index, i, attribute, request->err)) return false;
        }
    }
    return true;
}

bool dynamo_address_of_item(struct dynamo_request *request, const struct dynamo_table *table,
                            const struct attribute *item, struct item_address *out)
{
    *out = (struct item_address){.table = table, .key = *item};
    return dynamo_position(request, &table->primary, item, out->position);
}

bool dynamo_address_of_key(struct dynamo_request *request, const struct dynamo_table *table, struct bytes key_node,
                           struct item_address *out)
{
    struct attribute key;
    if (key_node.p == NULL) return dynamo_invalid(request->err, "The parameter Key is required");
    if (!item_read(&request->context, key_node, &key) || !dynamo_address_of_item(request, table, &key, out))
        return false;
    return key.count == table->primary.key_count ||
           dynamo_invalid(request->err,
                          "The provided key element does not match the schema: it has other attributes too");
}

/* ---- reading ---- */

static int compare_addresses(const void *left, const void *right)
{
    const struct item_address *a = *(const address_pointer *)left, *b = *(const address_pointer *)right;
    if (a->table != b->table) return a->table->relation->oid < b->table->relation->oid ? -1 : 1;
    const struct index *primary = a->table->primary.stored;
    int order = 0;
    for (size_t i = 0; order == 0 && i < primary->key_count; i++)
        order = value_compare(primary->keys[i].type, a->position[i], b->position[i]);
    return order;
}

static bool is_row_of(const struct item_address *address, const struct table_row *row)
{
    const struct index *primary = address->table->primary.stored;
    for (size_t i = 0; i < primary->key_count; i++)
        if (value_compare(primary->keys[i].type, address->position[i], row->values[primary->keys[i].column]) != 0)
            return false;
    return true;
}

static struct table_row copy_row(struct arena *arena, const struct relation *relation, const struct table_row *row)
{
    struct table_row copy = {bytes_of(arena_copy(arena, row->key.p, row->key.n), row->key.n),
                             arena_alloc(arena, relation->column_count * sizeof *row->values)};
    for (size_t i = 0; i < relation->column_count; i++) copy.values[i] = value_copy(arena, row->values[i]);
    return copy;
}

/* The scan gives the rows that exist, in the order of the addresses. */
static bool fetch_from_table(struct dynamo_request *request, struct item_address **addresses, size_t count, bool lock)
{
    const struct dynamo_table *table = addresses[0]->table;
    struct table_range *ranges = arena_alloc(&request->arena, count * sizeof *ranges);
    for (size_t i = 0; i < count; i++)
        ranges[i] = (struct table_range){addresses[i]->position, 1 + table->primary.key_count};
    struct table_scan_options options = {table->relation, table->primary.stored, ranges, count, .will_lock = lock};
    struct table_scan *scan;
    options.authorized = holds_tokens(options.relation);
    if (!table_scan_open(request->txn, &options, &scan, request->err)) return false;
    const struct table_row *rows;
    size_t row_count = 0;
    _Static_assert((int)BATCH_ITEMS_MAX < (int)TABLE_BATCH_ROWS, "one batch holds all rows");
    bool ok = table_scan_next(scan, &rows, &row_count, request->err);
    for (size_t i = 0, next = 0; ok && i < count && next < row_count; i++)
        if (is_row_of(addresses[i], &rows[next]))
            addresses[i]->row = copy_row(&request->arena, table->relation, &rows[next++]);
    table_scan_close(scan);
    return ok;
}

bool dynamo_fetch(struct dynamo_request *request, struct item_address **addresses, size_t count, bool lock)
{
    if (count > 1) qsort(addresses, count, sizeof(address_pointer), compare_addresses);
    for (size_t i = 1; i < count; i++)
        if (compare_addresses(&addresses[i - 1], &addresses[i]) == 0)
            return dynamo_invalid(request->err, "Provided list of item keys contains duplicates");
    if (lock) embedded_set_reads(request->txn, EMBEDDED_LATEST);
    for (size_t first = 0, end; first < count; first = end) {
        for (end = first + 1; end < count && addresses[end]->table == addresses[first]->table;) end++;
        if (!fetch_from_table(request, addresses + first, end - first, lock)) return false;
    }
    return true;
}

bool dynamo_item_of_row(struct dynamo_request *request, const struct dynamo_table *table, const struct table_row *row,
                        struct attribute *out)
{
    if (item_read(&request->context, value_view(row->values[item_column(table)]), out)) return true;
    struct sql_error cause = *request->err;
    return dynamo_invalid(request->err, "A stored item of %.*s can't be read: %s", SHOWN(table->name), cause.message);
}

/* ---- what SQL may write ---- */

/* The slot is a hash of the key's stored text, and requests look where the shortest form of that text leads. */
static bool check_hash_key_form(struct sql_context *context, const struct dynamo_index *index, struct bytes stored,
                                const struct attribute *item)
{
    const struct dynamo_key *key = index->keys;
    const struct attribute *attribute = attribute_member(item, key->name);
    struct bytes node;
    if (attribute == NULL || attribute->type != key->type || !jsonb_find(stored, key->name, &node)) return true;
    struct bytes text = attribute_scalar_text(context->arena, attribute);
    return bytes_equal(text, jsonb_string(jsonb_at(node, 0))) ||
           dynamo_invalid(context->error, "The hash key %.*s must be written as %.*s", SHOWN(key->name), SHOWN(text));
}

/* An index leaves out an item whose attribute is no valid key, so that alone is no fault. */
static bool check_stored_item(struct sql_context *context, const struct dynamo_table *table, struct bytes stored)
{
    struct attribute item;
    if (!item_read(context, stored, &item)) return false;
    for (size_t i = 0; i < table->primary.key_count; i++) {
        const struct attribute *key = attribute_member(&item, table->primary.keys[i].name);
        if (key != NULL && !check_key(&table->primary, i, key, context->error)) return false;
    }
    for (size_t i = 0; i < table->index_count; i++)
        if (!check_hash_key_form(context, &table->indexes[i], stored, &item)) return false;
    return check_hash_key_form(context, &table->primary, stored, &item);
}

bool dynamo_check_item(struct sql_txn *txn, const struct relation *table, const struct value *row,
                       struct arena *scratch, struct sql_error *err)
{
    const struct dynamo_table *definition = dynamo_table_of(txn, table);
    struct sql_error cause;
    if (definition == NULL || row[item_column(definition)].null) return true;
    struct arena_mark mark = arena_mark(scratch);
    bool ok = check_stored_item(&(struct sql_context){.arena = scratch, .error = &cause}, definition,
                                value_view(row[item_column(definition)]));
    arena_release(scratch, mark);
    if (!ok && strcmp(cause.sqlstate, "53200") == 0) return sql_fail(err, cause.sqlstate, "%s", cause.message);
    return ok || sql_fail(err, "23514", "new row for relation \"%s\" is no valid item of DynamoDB: %s", table->name,
                          cause.message);
}

/* ---- writing ---- */

bool dynamo_store(struct dynamo_request *request, const struct item_address *address, const struct attribute *item)
{
    const struct table_row *old = address->row.values != NULL ? &address->row : NULL;
    struct value values[4] = {value_null(), value_null(), value_null(), value_null()};
    struct table_writer *writer;
    if (item == NULL && old == NULL) return true;
    if (item != NULL && !item_to_jsonb(&request->context, item, &values[item_column(address->table)])) return false;
    if (!(holds_tokens(address->table->relation) ? table_writer_open_authorized : table_writer_open)(
            request->txn, address->table->relation, &writer, request->err))
        return false;
    bool ok = item == NULL  ? table_delete(writer, old, request->err)
              : old != NULL ? table_update(writer, old, values, request->err)
                            : table_insert(writer, values, request->err);
    ok = ok && table_writer_finish(writer, request->err);
    table_writer_close(writer);
    return ok;
}
