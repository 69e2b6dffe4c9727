/* scan.c - builds the rows of a system relation, column by column.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "sql/catalog/indexes/system_keys.h"
#include "sql/catalog/settings/announced_version.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/lookup.h"

bool shows_own_schema(const struct system_scan *scan)
{
    return strcmp(sql_settings_get(scan->txn->settings, "cairn.show_own_schema", NULL), "on") == 0;
}

const struct relation *object_as_announced(const struct system_scan *scan, const struct relation *object)
{
    if (object->kind != OBJECT_VIRTUAL) return object;
    const struct relation *form = scan->version > POSTGRESQL_15 ? newer_form_named(object->name, scan->version) : NULL;
    if (form != NULL) return form;
    return relation_form_version(object) == POSTGRESQL_15 ? object : NULL;
}

void system_scan_init(struct system_scan *scan, struct sql_txn *txn, struct arena *arena, struct virtual_rows *rows,
                      struct sql_error *err)
{
    *scan = (struct system_scan){.context = *sql_txn_context(txn), .txn = txn, .rows = rows};
    scan->context.arena = arena;
    scan->context.error = err;
    scan->version = announced_version(txn->settings);
    scan->has_routines = scan->has_some_objects = lookup_objects(scan);
    if (scan->has_some_objects) return;
    size_t system_count = 0, stored_count;
    while (any_system_relation_at(system_count) != NULL) system_count++;
    const struct relation *const *stored = schema_objects(&txn->names, &stored_count);
    scan->objects = ARENA_ARRAY(arena, const struct relation *, system_count + stored_count);
    bool own_too = shows_own_schema(scan);
    for (size_t i = 0; i < system_count; i++) {
        const struct relation *relation = object_as_announced(scan, any_system_relation_at(i));
        if (relation != NULL && (own_too || relation->namespace_oid != OID_NAMESPACE_CAIRN))
            scan->objects[scan->object_count++] = relation;
    }
    for (size_t i = 0; i < stored_count; i++) scan->objects[scan->object_count++] = stored[i];
    for (size_t i = 0; i < stored_count; i++)
        scan->has_routines |= stored[i]->routine != NULL || stored[i]->kind == OBJECT_OPERATOR;
}

void row_begin(struct system_scan *scan)
{
    ASSERT(scan->column_count <= SYSTEM_COLUMNS_MAX);
    for (size_t i = 0; i < scan->column_count; i++) {
        const struct column *column = &scan->columns[i];
        scan->row[i] = (struct value){.null = !column->not_null};
        if (column->not_null && type_is_array(column->type)) row_array(scan, column->name, NULL, 0);
    }
}

void row_end(struct system_scan *scan)
{
    if (!scan->failed) virtual_rows_add(scan->rows, scan->row);
}

/* Each row names its columns in about the same order, so the search starts at the one that came next in the last row. */
static size_t find_column(struct system_scan *scan, const char *name)
{
    size_t last = scan->last_set, at = scan->set_after[last];
    for (size_t tried = 0; strcmp(scan->columns[at].name, name) != 0; tried++) {
        ASSERT(tried < scan->column_count);
        at = (last + tried) % scan->column_count;
    }
    if (at != last) scan->set_after[last] = (uint8_t)at;
    return scan->last_set = at;
}

bool row_wants(struct system_scan *scan, const char *column)
{
    return !scan->failed && virtual_rows_want(scan->rows, find_column(scan, column));
}

void row_set(struct system_scan *scan, const char *column, struct value value)
{
    scan->row[find_column(scan, column)] = value;
}
void row_int(struct system_scan *scan, const char *column, int64_t number) { row_set(scan, column, value_int(number)); }
void row_text(struct system_scan *scan, const char *column, const char *text)
{
    row_set(scan, column, text != NULL ? value_string(text) : value_null());
}

void row_char(struct system_scan *scan, const char *column, int letter)
{
    uint8_t byte = (uint8_t)letter;
    row_set(scan, column, value_copy(scan->context.arena, value_bytes(bytes_of(&byte, byte != 0))));
}

void row_array(struct system_scan *scan, const char *column, const struct value *elements, size_t count)
{
    size_t position = find_column(scan, column);
    uint32_t type = scan->columns[position].type;
    struct array_shape shape = {
        type_element(type), 1, {(int32_t)count}, {type != TYPE_INT2VECTOR && type != TYPE_OIDVECTOR}};
    if (!array_make_shaped(&scan->context, &shape, elements, &scan->row[position])) scan->failed = true;
}

struct data_session *system_data(struct system_scan *scan) { return scan->txn->data; }
