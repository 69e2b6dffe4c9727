/* bind_composite.c - expressions of composite types.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/expr/bind_composite.h"

#include "scalar/value/composite.h"

static bool find_fields(struct binder *binder, uint32_t type, struct row_type *out)
{
    if (!binder->builder->failed && row_type_find(&binder->builder->context, type, out)) return true;
    bind_failed_at(binder, -1);
    return false;
}

static const struct record_shape *shape_of(struct binder *binder, struct row_type row)
{
    struct record_shape *shape = ARENA_NEW(binder->arena, struct record_shape);
    *shape = (struct record_shape){ARENA_ARRAY(binder->arena, const char *, row.count),
                                   ARENA_ARRAY(binder->arena, uint32_t, row.count), row.count};
    for (size_t i = 0; i < row.count; i++) {
        shape->names[i] = arena_strdup(binder->arena, row.fields[i].name);
        shape->types[i] = row.fields[i].type;
    }
    return shape;
}

struct expr *bind_shaped(struct binder *binder, struct expr *expr)
{
    struct row_type row;
    if (expr == NULL || expr->shape != NULL || !type_is_composite(expr->type)) return expr;
    if (!find_fields(binder, expr->type, &row)) return NULL;
    expr = arena_copy(binder->arena, expr, sizeof *expr);
    expr->shape = shape_of(binder, row);
    return expr;
}

int32_t bind_field_modifier(struct binder *binder, const struct expr *record, size_t position)
{
    struct row_type row;
    if (record->type == TYPE_RECORD && record->shape->fields != NULL) {
        int32_t modifier = record->shape->fields[position]->typmod;
        return modifier_is_domain(modifier) ? modifier : -1;
    }
    bool known = type_is_composite(record->type) && find_fields(binder, record->type, &row) && position < row.count;
    return known ? row.fields[position].modifier : -1;
}

static struct expr *make_row(struct binder *binder, uint32_t type, struct row_type row, struct expr **args,
                             int location)
{
    struct expr model = {
        .kind = EXPR_ROW, .type = type, .typmod = -1, .location = location, .shape = shape_of(binder, row)};
    return expr_make(binder->builder, &model, args, row.count);
}

static struct expr *bind_typed_row(struct binder *binder, const PgQuery__RowExpr *syntax, uint32_t type,
                                   enum cast_context where)
{
    struct row_type row;
    struct named_columns items = {0};
    if (!builder_step(binder->builder) || !find_fields(binder, type, &row)) return NULL;
    for (size_t i = 0; i < syntax->n_args; i++) {
        const PgQuery__Node *item = syntax->args[i];
        if (NODE_IS(item, ROW_EXPR) && items.count < row.count)
            named_columns_add(
                binder, &items,
                (struct named_column){"", bind_expr_for(binder, item, row.fields[items.count].type, where)});
        else if (!bind_target(binder, item, "", &items)) return NULL;
    }
    struct expr **args = ARENA_ARRAY(binder->arena, struct expr *, row.count);
    bool fits = items.count == row.count;
    for (size_t i = 0; fits && i < row.count; i++) {
        struct expr *item = items.items[i].value;
        if (item == NULL) return NULL;
        fits = cast_allowed(item->type, row.fields[i].type, where);
        if (fits) args[i] = bind_coerce(binder, item, row.fields[i].type, row.fields[i].modifier, where);
    }
    if (fits) return make_row(binder, type, row, args, syntax->location);
    return bind_fail(binder, syntax->location, "42846", "cannot cast type record to %s", bind_type_name(binder, type));
}

struct expr *bind_expr_for(struct binder *binder, const PgQuery__Node *node, uint32_t type, enum cast_context where)
{
    if (!NODE_IS(node, ROW_EXPR) || !type_is_composite(type)) return bind_expr(binder, node);
    return bind_note_expr(binder, node, bind_typed_row(binder, node->row_expr, type, where));
}

/* ---- assignments to parts ---- */

static struct expr *assign_within(struct binder *binder, struct expr *old, struct type_use use, PgQuery__Node **steps,
                                  size_t count, struct expr *value, const char *name)
{
    if (count != 0) value = bind_assign_part(binder, old, steps, count, value, name);
    return bind_assign(binder, value, use.type, use.modifier, name);
}

static struct expr *assign_field(struct binder *binder, struct expr *old, PgQuery__Node **steps, size_t count,
                                 struct expr *value, const char *name)
{
    const char *field = node_string(steps[0]);
    struct row_type row;
    if (!type_is_composite(old->type))
        return bind_fail(binder, -1, "42804",
                         "cannot assign to field \"%s\" of column \"%s\" because its type %s is not a composite type",
                         field, name, bind_type_name(binder, old->type));
    if ((old = bind_shaped(binder, old)) == NULL || !find_fields(binder, old->type, &row)) return NULL;
    struct expr **args = ARENA_ARRAY(binder->arena, struct expr *, row.count);
    bool found = false;
    for (size_t i = 0; i < row.count; i++) {
        args[i] = bind_field(binder, old, i);
        if (strcmp(row.fields[i].name, field) != 0) continue;
        struct type_use use = {row.fields[i].type, row.fields[i].modifier};
        args[i] = assign_within(binder, args[i], use, steps + 1, count - 1, value, field);
        found = true;
    }
    if (found) return make_row(binder, old->type, row, args, -1);
    return bind_fail(binder, -1, "42703",
                     "cannot assign to field \"%s\" of column \"%s\" because there is no such column in data type %s",
                     field, name, bind_type_name(binder, old->type));
}

static struct expr *assign_key(struct binder *binder, struct expr *store, const PgQuery__Node *key, struct expr *value,
                               const char *name)
{
    struct builder *builder = binder->builder;
    struct expr *pair[] = {bind_require(binder, bind_expr(binder, key), TYPE_TEXT, "a subscript"),
                           bind_assign(binder, value, TYPE_TEXT, -1, name)};
    struct expr *before[] = {store, expr_constant(builder, TYPE_HSTORE, value_string(""))};
    struct expr *added = bind_cast(binder, expr_node(builder, EXPR_ARRAY, TYPE_TEXT_ARRAY, pair, 2), TYPE_HSTORE, -1,
                                   -1);
    return bind_operator(binder, "pg_catalog.||", expr_node(builder, EXPR_COALESCE, TYPE_HSTORE, before, 2), added, -1);
}

/* NULL is taken for an empty array if the first subscript is a number, and else for an empty object. */
static struct expr *assign_in_jsonb(struct binder *binder, struct expr *old, PgQuery__Node **steps, size_t count,
                                    struct expr *value, const char *name)
{
    struct builder *builder = binder->builder;
    struct expr_list path = {0};
    const char *empty = "{}";
    for (size_t i = 0; i < count; i++) {
        if (!NODE_IS(steps[i], A_INDICES) || steps[i]->a_indices->is_slice)
            return bind_fail(binder, -1, "42804", "jsonb takes only plain subscripts");
        struct expr *step = bind_expr(binder, steps[i]->a_indices->uidx);
        if (step == NULL) return NULL;
        bool is_number = step->type == TYPE_INT4 || step->type == TYPE_INT2;
        if (i == 0 && is_number) empty = "[]";
        expr_list_add(builder, &path,
                      is_number ? bind_cast(binder, step, TYPE_TEXT, -1, -1)
                                : bind_require(binder, step, TYPE_TEXT, "a subscript"));
    }
    struct expr *before[] = {
        old, bind_cast(binder, expr_constant(builder, TYPE_UNKNOWN, value_string(empty)), TYPE_JSONB, -1, -1)};
    struct expr *args[] = {expr_node(builder, EXPR_COALESCE, TYPE_JSONB, before, 2),
                           bind_assign(binder, value, TYPE_JSONB, -1, name),
                           expr_node(builder, EXPR_ARRAY, TYPE_TEXT_ARRAY, path.items, count)};
    return bind_plain_call(binder, "pg_assign_jsonb", args, ARRAY_COUNT(args), -1);
}

static struct expr *assign_slice(struct binder *binder, struct expr *old, PgQuery__Node **steps, size_t count,
                                 struct expr *value, const char *name)
{
    struct expr_list bounds = {0};
    for (size_t i = 0; i < count; i++)
        if (!NODE_IS(steps[i], A_INDICES))
            return bind_fail(binder, -1, "42804", "a slice of column \"%s\" has no fields", name);
    if (!bind_subscripts(binder, steps, count, true, &bounds)) return NULL;
    struct expr *args[] = {
        old, bind_assign(binder, value, old->type, modifier_of_array(modifier_of_element(old->typmod)), name),
        expr_node(binder->builder, EXPR_ARRAY, TYPE_INT4_ARRAY, bounds.items, bounds.count)};
    return bind_plain_call(binder, "pg_assign_slice", args, ARRAY_COUNT(args), -1);
}

struct expr *bind_assign_part(struct binder *binder, struct expr *old, PgQuery__Node **steps, size_t count,
                              struct expr *value, const char *name)
{
    if (old == NULL || !builder_step(binder->builder)) return NULL;
    if (NODE_IS(steps[0], STRING)) return assign_field(binder, old, steps, count, value, name);
    size_t subscripts = 0;
    while (subscripts < count && NODE_IS(steps[subscripts], A_INDICES) && !steps[subscripts]->a_indices->is_slice)
        subscripts++;
    if (old->type == TYPE_JSONB) return assign_in_jsonb(binder, old, steps, count, value, name);
    if (type_category(old->type) == 'G') return bind_unsupported(binder, -1, "assigning to a part of a shape");
    if (old->type == TYPE_HSTORE && count == 1 && subscripts == 1)
        return assign_key(binder, old, steps[0]->a_indices->uidx, value, name);
    if (!type_is_array(old->type))
        return bind_fail(binder, -1, "42804", "cannot subscript type %s because it does not support subscripting",
                         bind_type_name(binder, old->type));
    if (subscripts < count && !NODE_IS(steps[subscripts], STRING))
        return assign_slice(binder, old, steps, count, value, name);
    struct type_use use = {type_element(old->type), modifier_of_element(old->typmod)};
    struct expr_list read = {0}, write = {0};
    expr_list_add(binder->builder, &read, old);
    if (!bind_subscripts(binder, steps, subscripts, false, &read)) return NULL;
    struct expr *element = expr_node(binder->builder, EXPR_SUBSCRIPT, use.type, read.items, read.count);
    expr_list_add(binder->builder, &write, old);
    expr_list_add(binder->builder, &write,
                  assign_within(binder, element, use, steps + subscripts, count - subscripts, value, name));
    expr_list_add_all(binder->builder, &write, (struct expr_list){read.items + 1, read.count - 1});
    struct expr model = {.kind = EXPR_ASSIGN, .type = old->type, .typmod = -1, .location = old->location};
    if (modifier_is_domain(use.modifier)) model.typmod = old->typmod; /* the one new element has been checked */
    return expr_make(binder->builder, &model, write.items, write.count);
}
