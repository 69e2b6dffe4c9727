/* bind_heirs.c - the scans of a table and its heirs.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/query/bind_heirs.h"

#include "sql/bind/query/bind_policy.h"
#include "sql/catalog/partitions/inheritance.h"
#include "sql/catalog/txn/txn.h"

/* The statement depends on the table, but not directly, and needs no grant on it. */
static struct plan *bind_member(struct binder *binder, const struct from_item *item, const struct relation *table,
                                struct from_item *out)
{
    size_t accesses = binder->statement->description.access_count;
    binder->view_depth++;
    struct from_item *own = bind_relation_item(binder, table, table == item->relation ? item->name : table->name);
    struct plan *scan = bind_scan(binder, own);
    binder->view_depth--;
    binder->statement->description.access_count = accesses;
    const int *positions = heir_positions(binder->arena, item->relation, table);
    if (scan == NULL) return NULL;
    if (positions == NULL)
        return bind_fail(binder, -1, "42804", "table \"%s\" lacks a column of \"%s\"", table->name,
                         item->relation->name);
    *out = (struct from_item){item->name, .relation = item->relation, .scan = scan, .owning_view = item->owning_view};
    for (size_t i = 0; i < item->columns.count; i++)
        named_columns_add(binder, &out->columns, own->columns.items[positions[i]]);
    return scan;
}

/* In the order of the item's scan, where a stamp and the key follow the columns. */
static struct expr *member_column(struct builder *builder, const struct from_item *member, size_t position)
{
    struct column_list own = member->scan->produces;
    return position < member->columns.count
               ? member->columns.items[position].value
               : expr_column(builder,
                             own.ids[member->scan->scan->relation->column_count + position - member->columns.count]);
}

struct plan *bind_heirs(struct binder *binder, struct from_item *item)
{
    struct builder *builder = binder->builder;
    struct oid_list family = table_family(&builder->txn->names, binder->arena, item->relation);
    struct plan all = {.kind = PLAN_APPEND,
                       .all = true,
                       .produces = item->scan->produces,
                       .inputs = ARENA_ARRAY(binder->arena, struct plan *, family.count),
                       .input_count = family.count};
    item->members = ARENA_ARRAY(binder->arena, struct from_item, family.count);
    for (size_t i = 0; i < family.count; i++) {
        all.inputs[i] = bind_member(binder, item, schema_object(&builder->txn->names, family.items[i]),
                                    &item->members[i]);
        if (all.inputs[i] == NULL || !builder_step(builder)) return NULL;
        for (size_t c = 0; c < all.produces.count; c++)
            expr_list_add(builder, &all.exprs, member_column(builder, &item->members[i], c));
    }
    item->member_count = family.count;
    /* The parent's keys, NOT NULL and statistics do not hold for these columns. */
    for (size_t c = 0; c < all.produces.count; c++) builder->columns[all.produces.ids[c]].relation = NULL;
    binder->statement->needs_snapshot = true;
    return plan_make(builder, &all, NULL, NULL);
}

void bind_note_heirs_written(struct binder *binder, const struct from_item *item)
{
    binder->view_depth++;
    for (size_t i = 0; i < item->member_count; i++)
        bind_depend_on(binder, item->members[i].scan->scan->relation)->written = true;
    binder->view_depth--;
}

struct substitution {
    struct builder *builder;
    const struct from_item *item, *member;
};

static struct expr *of_member(void *context, struct expr *expr)
{
    const struct substitution *by = context;
    int position = expr->kind == EXPR_COLUMN ? column_list_find(by->item->scan->produces, expr->number) : -1;
    return position >= 0 ? member_column(by->builder, by->member, (size_t)position) : NULL;
}

void bind_pass_barrier_on(struct binder *binder, const struct from_item *item, struct expr *condition)
{
    for (size_t i = 0; i < item->member_count && !binder->builder->failed; i++) {
        struct substitution by = {binder->builder, item, &item->members[i]};
        bind_add_barrier(binder, by.member, expr_rewrite(binder->builder, condition, of_member, &by));
    }
}
