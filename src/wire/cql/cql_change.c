/* cql_change.c - applies the assignments and deletions of a statement or a batch to the cells of a row.
 * SPDX-License-Identifier: Apache-2.0
 *
 * In Cassandra they all have one timestamp, so their order does not matter. Of two writes to a cell a deletion wins, and else the
 * value whose bytes are greater. Each element of a collection is a cell. Assigning a whole collection deletes only the elements
 * from before, and adds its own; DELETE of the column also deletes those that are added beside it. */
#include <inttypes.h>
#include <stdlib.h>

#include "query/expr/heavy.h"
#include "wire/cql/cql_internal.h"

struct entry {
    struct bytes key, value; /* a set has no value */
    int64_t expiry;
};

/* A column that is not frozen, while it is changed. An element that is taken away stays in its place as null until the
 * end, so that all positions in a list mean those from before. */
struct parts {
    const struct cql_type *type; /* NULL until the first change */
    struct cql_items items;
    int64_t *expiries;
    struct cql_items unwanted;   /* the elements, or keys, to take away when the statement ends */
    size_t first_old, old_count; /* of a list: where the elements from before lie */
    struct cql_items old;        /* as they were */
    bool *written;               /* for each element of a list from before, or field */
    struct entry *added;         /* to a set or a map, at the end */
    size_t added_count;
    bool emptied, deleted;
};

static struct parts parts_of(struct arena *arena, const struct cql_type *type, struct cql_cell cell)
{
    struct parts parts = {type, cql_split(arena, type, cell.value)};
    parts.old_count = parts.items.count / cql_stride(type);
    parts.expiries = ARENA_ARRAY(arena, int64_t, parts.old_count);
    for (size_t i = 0; i < parts.old_count; i++)
        parts.expiries[i] = cell.expiries != NULL ? cell.expiries[i] : cell.expiry;
    parts.old = cql_split(arena, type, cell.value);
    parts.written = ARENA_ARRAY(arena, bool, parts.old_count);
    return parts;
}

static int compare_entries(const void *left, const void *right)
{
    const struct entry *a = left, *b = right;
    int order = bytes_compare(a->value, b->value);
    return order != 0 ? order : (a->expiry > b->expiry) - (a->expiry < b->expiry);
}

static void write_cell(struct bytes *value, int64_t *expiry, bool *written, struct entry new)
{
    if (*written && (value->p == NULL ||
                     (new.value.p != NULL &&compare_entries(&new, &(struct entry){.value = *value, *expiry}) <= 0)))
        return;
    *value = new.value;
    *expiry = new.expiry;
    *written = true;
}

static void write_part(struct parts *parts, size_t index, struct bytes value, int64_t expiry)
{
    size_t at = parts->first_old + index;
    write_cell(&parts->items.at[at], &parts->expiries[at], &parts->written[index],
               (struct entry){.value = value, expiry});
}

static void insert(struct arena *arena, struct parts *parts, struct cql_items added, bool in_front, int64_t expiry)
{
    size_t stride = cql_stride(parts->type), old = parts->items.count, count = old + added.count;
    struct bytes *items = ARENA_ARRAY(arena, struct bytes, count);
    int64_t *expiries = ARENA_ARRAY(arena, int64_t, count / stride);
    for (size_t i = 0; i < count / stride; i++) expiries[i] = expiry;
    size_t shift = in_front ? added.count : 0;
    memcpy(items + shift, parts->items.at, old * sizeof *items);
    memcpy(expiries + shift, parts->expiries, old / stride * sizeof *expiries);
    memcpy(items + (in_front ? 0 : old), added.at, added.count * sizeof *items);
    parts->first_old += shift;
    parts->items = (struct cql_items){items, count};
    parts->expiries = expiries;
}

static void add(struct arena *arena, struct parts *parts, struct cql_items items, bool in_front, int64_t expiry)
{
    size_t stride = cql_stride(parts->type);
    if (parts->type->kind == CQL_LIST) {
        insert(arena, parts, items, in_front, expiry);
    } else if (!cql_is_collection(parts->type)) {
        for (size_t i = 0; i < items.count; i++)
            if (items.at[i].p != NULL) write_part(parts, i, items.at[i], expiry);
    } else {
        for (size_t i = 0; i < items.count; i += stride)
            *CQL_APPEND(arena, parts->added, parts->added_count) = (struct entry){
                items.at[i], stride == 2 ? items.at[i + 1] : BYTES_LIT(""), expiry};
    }
}

/* Of equal keys cql_sort keeps the last, so the entry that wins goes last. */
static void insert_added(struct arena *arena, struct parts *parts)
{
    size_t stride = cql_stride(parts->type), first = parts->items.count / stride;
    struct cql_items items = {ARENA_ARRAY(arena, struct bytes, parts->added_count * stride),
                              parts->added_count * stride};
    qsort(parts->added, parts->added_count, sizeof *parts->added, compare_entries);
    for (size_t i = 0; i < parts->added_count; i++) {
        items.at[i * stride] = parts->added[i].key;
        if (stride == 2) items.at[i * stride + 1] = parts->added[i].value;
    }
    insert(arena, parts, items, false, 0);
    for (size_t i = 0; i < parts->added_count; i++) parts->expiries[first + i] = parts->added[i].expiry;
}

/* Takes away the unwanted elements or keys. From a list it takes only elements from before, by the values that they had. */
static void take_away(struct arena *arena, struct parts *parts)
{
    const struct cql_type *type = parts->type->parts[0];
    struct cql_items among = parts->type->kind == CQL_LIST ? parts->old : parts->items;
    cql_sort(arena, cql_type_make(arena, CQL_SET, &type, 1), &parts->unwanted, NULL);
    for (size_t i = 0; i < among.count; i += cql_stride(parts->type))
        if (among.at[i].p != NULL && cql_is_among(type, among.at[i], parts->unwanted))
            parts->items.at[parts->first_old + i] = CQL_NULL;
}

static void mark_unwanted(struct arena *arena, struct parts *parts, struct cql_items items)
{
    for (size_t i = 0; i < items.count; i++)
        *CQL_APPEND(arena, parts->unwanted.at, parts->unwanted.count) = items.at[i];
}

static struct cql_cell cell_of(struct arena *arena, struct parts parts)
{
    size_t stride = cql_stride(parts.type), kept = 0;
    if (parts.deleted) return (struct cql_cell){CQL_NULL};
    for (size_t i = 0; parts.emptied && i < parts.old_count; i++)
        if (!parts.written[i]) parts.items.at[parts.first_old + i * stride] = CQL_NULL;
    if (parts.added_count > 0) insert_added(arena, &parts);
    if (parts.unwanted.count > 0) take_away(arena, &parts);
    for (size_t i = 0; i < parts.items.count; i += stride) {
        if (parts.items.at[i].p == NULL && cql_is_collection(parts.type)) continue;
        memmove(parts.items.at + kept, parts.items.at + i, stride * sizeof *parts.items.at);
        parts.expiries[kept / stride] = parts.expiries[i / stride];
        kept += stride;
    }
    parts.items.count = kept;
    cql_sort(arena, parts.type, &parts.items, parts.expiries);
    return cql_cell_of_items(arena, parts.type, parts.items, parts.expiries);
}

static bool change_element(struct sql_context *context, struct parts *parts, struct evaluated_change change,
                           int64_t expiry)
{
    struct bytes entry[] = {change.key, change.value};
    if (change.key.p == NULL) return cql_invalid(context->error, "Invalid null value for a map key or list index");
    if (parts->type->kind != CQL_LIST) {
        if (change.value.p == NULL) mark_unwanted(context->arena, parts, (struct cql_items){entry, 1});
        else add(context->arena, parts, (struct cql_items){entry, 2}, false, expiry);
        return true;
    }
    int64_t index = cql_integer(change.key);
    if (parts->old_count == 0)
        return cql_invalid(context->error, "Attempted to %s a list which is null",
                           change.change->kind == CHANGE_DELETE ? "delete an element from" : "set an element on");
    if ((uint64_t)index >= parts->old_count)
        return cql_invalid(context->error, "List index %" PRId64 " out of bound, list has size %zu", index,
                           parts->old_count);
    write_part(parts, (size_t)index, change.value, expiry);
    return true;
}

static bool change_parts(struct sql_context *context, struct parts *parts, struct evaluated_change change)
{
    const struct term *target = &change.change->target;
    enum change_kind kind = change.change->kind;
    if (target->kind == TERM_ELEMENT) return change_element(context, parts, change, change.expiry);
    if (target->kind == TERM_FIELD) {
        write_part(parts, target->position, change.value, change.expiry);
        return true;
    }
    parts->deleted = parts->deleted || kind == CHANGE_DELETE;
    parts->emptied = parts->emptied || kind == CHANGE_SET;
    if (kind == CHANGE_DELETE) return true;
    struct cql_items items = cql_split(context->arena, kind == CHANGE_SET ? parts->type : change.change->value.type,
                                       change.value);
    if (kind == CHANGE_SUBTRACT) mark_unwanted(context->arena, parts, items);
    else add(context->arena, parts, items, kind == CHANGE_PREPEND, change.expiry);
    return true;
}

static bool count(struct sql_context *context, struct evaluated_change change, struct cql_cell *cell)
{
    if (change.value.p == NULL)
        return cql_invalid(context->error, "Invalid null value for counter increment/decrement");
    uint64_t sum = (uint64_t)cql_integer(cell->value), step = (uint64_t)cql_integer(change.value);
    cell->value = cql_of_integer(context->arena, (int64_t)(change.change->kind == CHANGE_ADD ? sum + step : sum - step),
                                 8);
    return true;
}

static bool apply_changes(struct sql_context *context, const struct cql_table *table,
                          const struct evaluated_change *changes, size_t change_count, bool to_static,
                          struct cql_row *row)
{
    struct arena *arena = context->arena;
    struct parts *open = NULL; /* for each column */
    bool *written = ARENA_ARRAY(arena, bool, table->column_count);
    for (const struct evaluated_change *change = changes; change < changes + change_count; change++) {
        const struct term *target = &change->change->target;
        size_t column = target->kind == TERM_COLUMN ? target->position : target->parts[0].position;
        const struct cql_type *type = table->columns[column].type;
        enum change_kind kind = change->change->kind;
        struct cql_cell *cell = &row->cells[column];
        if (table->columns[column].is_static != to_static || cql_is_unset(change->value) || cql_is_unset(change->key))
            continue;
        if (!arena_check(arena, 0, context->error)) return false;
        if (!cql_is_multicell(type) && (kind == CHANGE_SET || kind == CHANGE_DELETE)) {
            write_cell(&cell->value, &cell->expiry, &written[column],
                       (struct entry){.value = change->value, change->expiry});
        } else if (type->kind == CQL_COUNTER) {
            if (!written[column] && !count(context, *change, cell)) return false;
        } else {
            if (open == NULL) open = ARENA_ARRAY(arena, struct parts, table->column_count);
            if (open[column].type == NULL) open[column] = parts_of(arena, type, *cell);
            if (!change_parts(context, &open[column], *change)) return false;
        }
    }
    for (size_t i = 0; open != NULL && i < table->column_count; i++)
        if (open[i].type != NULL) row->cells[i] = cell_of(arena, open[i]);
    return true;
}

struct row_change {
    const struct cql_table *table;
    const struct evaluated_change *changes;
    size_t change_count;
    bool to_static;
    struct cql_row *row;
};

/* It needs nothing of the session, so a worker never starts it again on a row that it has half changed. */
static bool change_row(struct sql_context *context, void *ctx)
{
    const struct row_change *c = ctx;
    return apply_changes(context, c->table, c->changes, c->change_count, c->to_static, c->row);
}

bool cql_apply_changes(struct sql_context *context, const struct cql_table *table,
                       const struct evaluated_change *changes, size_t change_count, bool to_static, struct cql_row *row)
{
    size_t bytes = 0; /* each change of a collection passes over it */
    for (size_t i = 0; i < change_count; i++) {
        const struct term *target = &changes[i].change->target;
        size_t column = target->kind == TERM_COLUMN ? target->position : target->parts[0].position;
        if (table->columns[column].is_static != to_static || !cql_is_multicell(table->columns[column].type)) continue;
        bytes += row->cells[column].value.n + changes[i].value.n;
        if (table->columns[column].type->kind == CQL_LIST) bytes += i; /* and over what was added before */
    }
    return heavy_run_if_large(context, bytes, change_row,
                              &(struct row_change){table, changes, change_count, to_static, row});
}
