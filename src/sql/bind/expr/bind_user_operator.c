/* bind_user_operator.c - see bind_user_operator.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/expr/bind_user_operator.h"

#include "sql/bind/names/bind_schemas.h"
#include "sql/catalog/names/overloads.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/txn/txn.h"

/* NULL if the binder has no schema. */
static struct sql_names *names_of(const struct binder *binder)
{
    struct sql_txn *txn = binder->builder->txn;
    return txn != NULL && txn->names.view != NULL && binder->statement != NULL ? &txn->names : NULL;
}

static bool reads_fresh_text(const struct binder *binder)
{
    return names_of(binder) != NULL && !binds_stored_text(binder);
}

static bool bind_function_of(struct binder *binder, const struct user_operator *operation, const uint32_t *types,
                             struct expr_list args, struct resolved_call *out)
{
    if (operation->built_in != NULL) return operator_built_in(&binder->builder->context, operation, out);
    return bind_known_routine(binder, operation->routine_oid, types, args, out);
}

/* ---- operators ---- */

void bind_note_written_operator(struct binder *binder, const char *name) { bind_note(binder, name); }

/* The note of an operator's name holds the operator. */
static bool note_operator(struct binder *binder, const char *name, const struct relation *object)
{
    struct buf *called = names_of(binder)->called;
    if (binder->view_depth != 0) return true;
    if (called != NULL) buf_put(called, &object->oid, sizeof object->oid);
    if (binder->notes == NULL) return true;
    struct note *note = map_get(&binder->notes->of_syntax, (uintptr_t)name);
    if (note != NULL) note->routine = object;
    return note != NULL ||
           sql_fail(
               binder->builder->error, "0A000",
               "a stored expression or view can use the operator %s only where it is written between two values, or before an array",
               operator_signature(&binder->builder->context, object));
}

bool bind_resolve_operator(struct binder *binder, const char *name, const uint32_t types[2],
                           struct expr *const operands[2], struct resolved_call *out)
{
    const char *dot = strrchr(name, '.'), *sign = dot != NULL ? dot + 1 : name;
    const char *schema = dot != NULL ? arena_string(binder->arena, bytes_of(name, (size_t)(dot - name))) : NULL;
    bool is_prefix = types[0] == TYPE_NONE, is_of_catalog = schema != NULL && strcmp(schema, "pg_catalog") == 0;
    size_t count = 0;
    const struct relation *const *objects = NULL;
    if (schema != NULL ? !is_of_catalog : reads_fresh_text(binder))
        objects = schema_find_operators(names_of(binder), binder->arena, schema, sign, &count);
    struct user_choices choices = bind_user_casts(binder);
    struct function *candidates = count != 0 ? ARENA_ARRAY(binder->arena, struct function, count) : NULL;
    for (size_t i = 0; i < count; i++) {
        uint32_t *declared = ARENA_ARRAY(binder->arena, uint32_t, 2);
        if ((operator_operands(objects[i]->operation, declared) == 1) != is_prefix) continue;
        candidates[choices.routine_count++] = (struct function){.name = name,
                                                                .kind = FUNCTION_OPERATOR,
                                                                .flags = FUNCTION_ROUTINE,
                                                                .result = TYPE_VOID,
                                                                .variant = (int)objects[i]->oid,
                                                                .routine_parameters = declared};
    }
    choices.routines = candidates;
    choices.schema = schema;
    if (count != 0 || (schema != NULL && !is_of_catalog))
        choices.order = overload_order(names_of(binder), binder->arena, schema, binds_stored_text(binder));
    if (!operator_resolve_with(&binder->builder->context, sign, choices, types[0], types[1], out)) return false;
    if ((out->function->flags & FUNCTION_ROUTINE) == 0) return true;
    const struct relation *object = schema_object(names_of(binder), (uint32_t)out->function->variant);
    struct expr_list args = {0};
    for (size_t i = is_prefix; i < 2; i++) expr_list_add(binder->builder, &args, operands[i]);
    return bind_check_schema_of(binder, object, -1) && note_operator(binder, name, object) &&
           bind_function_of(binder, object->operation, out->argument_types, args, out);
}

struct expr *bind_routine_operator(struct binder *binder, struct resolved_call call, struct expr **args, size_t count)
{
    struct plan_call planned = {.resolved = call, .argument_count = count};
    expr_list_add_all(binder->builder, &planned.args, (struct expr_list){args, count});
    struct expr *inlined = bind_inlined_expression(binder, &planned);
    return inlined != NULL || binder->builder->failed ? inlined : bind_routine_result(binder, &planned);
}

/* ---- casts ---- */

struct user_choices bind_user_casts(struct binder *binder)
{
    struct user_choices choices = {0};
    const struct relation *object;
    for (uint32_t after = 0;
         reads_fresh_text(binder) && (object = schema_next_operation(names_of(binder), &after)) != NULL;) {
        if (object->kind != OBJECT_CAST || object->operation->reach != CAST_IS_IMPLICIT) continue;
        choices.casts = arena_grow(binder->arena, choices.casts, choices.cast_count, sizeof *choices.casts);
        choices.casts[choices.cast_count++] = (struct implicit_cast){object->operation->right,
                                                                     object->operation->result};
    }
    return choices;
}

const struct relation *bind_find_user_cast(struct binder *binder, uint32_t source, uint32_t target)
{
    return source != target && source != TYPE_UNKNOWN && reads_fresh_text(binder)
               ? schema_find_cast(names_of(binder), source, target)
               : NULL;
}

bool user_cast_allows(const struct relation *cast, enum cast_context where)
{
    enum cast_reach reach = cast->operation->reach;
    return where == CAST_EXPLICIT || reach == CAST_IS_IMPLICIT ||
           (where == CAST_ASSIGNMENT && reach == CAST_IS_ASSIGNMENT);
}

/* The note of the operand holds the cast. */
struct expr *bind_user_cast(struct binder *binder, const struct relation *cast, struct expr *expr)
{
    const struct user_operator *operation = cast->operation;
    struct note *note = binder->notes != NULL ? map_get(&binder->notes->of_expr, (uintptr_t)expr) : NULL;
    if (binder->notes != NULL && note == NULL)
        return bind_fail(binder, expr->location, "0A000", "a stored expression or view must write out the %s here",
                         operator_signature(&binder->builder->context, cast));
    if (note != NULL) note->routine = cast;
    struct expr as_text = {
        .kind = EXPR_CAST, .type = TYPE_TEXT, .typmod = -1, .location = expr->location, .number = CAST_EXPLICIT};
    if (operation->built_in == NULL && operation->routine_oid == 0)
        return type_category(expr->type) == 'S' ? expr : expr_make(binder->builder, &as_text, &expr, 1);
    struct plan_call call = {.argument_count = 1};
    expr_list_add(binder->builder, &call.args, expr);
    if (!bind_function_of(binder, operation, &operation->right, call.args, &call.resolved))
        return bind_failed_at(binder, expr->location);
    return bind_routine_result(binder, &call);
}

const char *print_user_cast(struct printer *printer, const struct relation *cast)
{
    const struct user_operator *operation = cast->operation;
    struct sql_names *names = &printer->context->txn->names;
    const struct relation *routine = operation->routine_oid != 0 ? schema_object(names, operation->routine_oid) : NULL;
    if (routine != NULL) {
        print_name(printer, schema_namespace_name(names, routine->namespace_oid));
        print_text(printer, ".");
    }
    const char *name = routine != NULL ? routine->name : operation->built_in;
    if (name != NULL) print_name(printer, name);
    print_text(printer, "(");
    return name != NULL || type_category(operation->right) == 'S' ? ")" : ")::text";
}
