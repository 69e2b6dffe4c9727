/* compatible_changes.c - see compatible_changes.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/compatible_changes.h"

#include "base/buf_array.h"
#include "sql/catalog/object.h"
#include "sql/catalog/placement/placement.h"

/* Comparing encodings covers every field, also one that is added later. */
static void encode_without_indexes(const struct relation *table, struct buf *out)
{
    struct buf kept = {0};
    for (size_t i = 0; i < table->constraint_count; i++)
        if (!constraint_is_key(&table->constraints[i]))
            buf_put(&kept, &table->constraints[i], sizeof(struct constraint));
    struct relation bare = *table;
    bare.index_count = 0;
    bare.storage_id = 0; /* a primary key renews it, but a parent has no rows there */
    bare.constraints = BUF_ITEMS(kept, struct constraint);
    bare.constraint_count = BUF_COUNT(kept, struct constraint);
    object_encode(&bare, out);
    buf_deinit(&kept);
}

bool parent_only_gains_indexes(const struct relation *old, const struct relation *changed)
{
    /* The writers of a table by region do use its indexes, to find equal keys in other regions. */
    if (!relation_is_partitioned(old) || old->partitioning->by_region) return false;
    if (changed->index_count < old->index_count || changed->constraint_count < old->constraint_count ||
        changed->index_count + changed->constraint_count == old->index_count + old->constraint_count)
        return false;
    struct buf before = {0}, after = {0};
    encode_without_indexes(old, &before);
    encode_without_indexes(changed, &after);
    bool is_same = bytes_equal(buf_view(&before), buf_view(&after));
    buf_deinit(&before);
    buf_deinit(&after);
    return is_same;
}

/* A row stores the order of its label, which never changes, and no label is ever dropped. For sequences see sequence.c. */
bool object_keeps_its_values(const struct relation *old, const struct relation *changed)
{
    return old->kind == OBJECT_ENUM || (old->kind == OBJECT_SEQUENCE && old->storage_id == changed->storage_id);
}

bool table_keeps_its_rows(const struct relation *old, const struct relation *changed)
{
    if (old->kind != OBJECT_TABLE || old->storage_id != changed->storage_id ||
        old->column_count != changed->column_count || old->index_count != changed->index_count ||
        !placement_is_same(&old->placement, &changed->placement))
        return false;
    for (size_t i = 0; i < old->index_count; i++)
        if (old->indexes[i].storage_id != changed->indexes[i].storage_id) return false;
    return true;
}

bool partition_takes_same_rows(const struct relation *old, const struct relation *changed,
                               const struct relation *parent)
{
    bool is_same = partition_parent_oid(old) != 0 && partition_parent_oid(changed) == partition_parent_oid(old) &&
                   !old->partitioning->bound.is_default &&
                   strcmp(old->partitioning->bound.shown, changed->partitioning->bound.shown) == 0 &&
                   changed->column_count == parent->column_count;
    for (size_t i = 0; is_same && i < parent->column_count; i++) {
        const struct column *made = &parent->columns[i], *stored = &changed->columns[i];
        is_same = made->type == stored->type && made->typmod == stored->typmod && strcmp(made->name, stored->name) == 0;
    }
    return is_same;
}
