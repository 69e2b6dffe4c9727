/* bind_xmin.c - the system column xmin, and its comparisons.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/bind/names/bind_xmin.h"

#include "sql/bind/binder_internal.h"
#include "sql/plan/ctid.h"

enum { NAME_PARTS_MAX = 4 };

struct expr *bind_new_stamp(struct binder *binder, const struct from_item *item)
{
    if (!binder->statement->has_stamps || item->relation->kind != OBJECT_TABLE) return NULL;
    return expr_column(binder->builder,
                       builder_add_column(binder->builder, (struct column_info){"stamp", item->name, TYPE_XID, -1}));
}

struct expr *bind_xmin(struct binder *binder, const struct from_item *item, struct expr *row, int location)
{
    struct expr *stamp = item->stamp, *hash = bind_plain_call(binder, "pg_row_version", &row, 1, location);
    binder->statement->names_xmin |= item->relation->kind == OBJECT_TABLE;
    if (item->scan != NULL && plan_scans_stamps(item->scan))
        stamp = expr_column(binder->builder, item->scan->produces.ids[item->scan->produces.count - 2]);
    if (stamp == NULL || hash == NULL) return hash;
    return expr_node(binder->builder, EXPR_COALESCE, TYPE_XID, (struct expr *[]){stamp, hash}, 2);
}

bool expr_is_xmin(const struct expr *expr)
{
    while (expr->kind == EXPR_CAST) expr = expr->args[0];
    if (expr->kind == EXPR_COALESCE && expr->arg_count == 2 && expr->args[0]->kind == EXPR_COLUMN) expr = expr->args[1];
    return expr->kind == EXPR_CALL && strcmp(expr->function->name, "pg_row_version") == 0;
}

/* Perhaps under casts. */
static bool is_computed_xid(const struct expr *expr)
{
    while (expr->kind == EXPR_CAST && expr->type != TYPE_XID) expr = expr->args[0];
    return expr->type == TYPE_XID && expr->kind != EXPR_CONSTANT;
}

bool expr_is_number_of_text(const struct expr *expr)
{
    if (expr->kind != EXPR_CAST || (expr->type != TYPE_XID8 && type_category(expr->type) != 'N')) return false;
    while (expr->kind == EXPR_CAST) expr = expr->args[0];
    return expr->kind != EXPR_CONSTANT && type_category(expr->type) == 'S';
}

bool expr_may_be_xmin(const struct expr *expr)
{
    if (expr->type == TYPE_XID8 && expr_is_number_of_text(expr)) return true;
    bool is_routine = expr->kind == EXPR_CALL && (expr->function->flags & FUNCTION_ROUTINE) != 0;
    if ((!is_routine && expr->kind != EXPR_CAST) || (expr->type != TYPE_XID8 && type_category(expr->type) != 'N'))
        return false;
    if (!is_routine) return is_computed_xid(expr) && !expr_is_xmin(expr);
    for (size_t i = 0; i < expr->arg_count; i++)
        if (is_computed_xid(expr->args[i])) return true;
    return expr->type == TYPE_XID8;
}

struct expr *bind_id_check(struct binder *binder, struct expr *expr)
{
    if (expr == NULL || !(expr_may_be_xmin(expr) || expr_is_number_of_text(expr))) return expr;
    binder->statement->may_hold_xmin = true;
    if (!binder->statement->checks_ids) return expr;
    struct resolved_call call = {.function = bind_hidden_function(ID_CHECK),
                                 .result_type = expr->type,
                                 .argument_types = arena_copy(binder->arena, &expr->type, sizeof expr->type)};
    return expr_call(binder->builder, EXPR_CALL, &call, &expr, 1);
}

static bool is_comparison(const char *name)
{
    static const char *const names[] = {"<", "<=", "=", "<>", ">=", ">"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (strcmp(name, names[i]) == 0) return true;
    return false;
}

static const PgQuery__Node *without_casts(const PgQuery__Node *node)
{
    while (NODE_IS(node, TYPE_CAST)) node = node->type_cast->arg;
    return node;
}

static bool is_system_xmin(struct binder *binder, const PgQuery__Node *column)
{
    if (!NODE_IS(column, COLUMN_REF) || column->column_ref->n_fields > NAME_PARTS_MAX) return false;
    const PgQuery__Node *last = column->column_ref->fields[column->column_ref->n_fields - 1];
    if (!NODE_IS(last, STRING) || strcmp(last->string->sval, "xmin") != 0) return false;
    const struct expr *bound = bind_expr(binder, column);
    return bound != NULL && expr_is_xmin(bound);
}

/* The reference to the system column, if the node casts that to a number. */
static const PgQuery__Node *xmin_as_number(struct binder *binder, const PgQuery__Node *node)
{
    if (!NODE_IS(node, TYPE_CAST) || !NODE_IS(node->type_cast->arg, TYPE_CAST)) return NULL;
    const PgQuery__Node *column = node->type_cast->arg->type_cast->arg;
    uint32_t type;
    int32_t typmod;
    if (!is_system_xmin(binder, column) || !bind_type(binder, node->type_cast->type_name, &type, &typmod)) return NULL;
    return type_category(type) == 'N' ? column : NULL;
}

/* Such as pg_current_xact_id()::xid, xid(pg_current_xact_id()) or (txid_current() % 4294967296)::text. */
static bool is_made_of_own_id(const PgQuery__Node *node)
{
    node = without_casts(node);
    if (NODE_IS(node, A_EXPR)) return node->a_expr->lexpr != NULL && is_made_of_own_id(node->a_expr->lexpr);
    if (!NODE_IS(node, FUNC_CALL)) return false;
    const PgQuery__FuncCall *call = node->func_call;
    if (call->n_args != 0) return is_made_of_own_id(call->args[0]);
    const char *name = node_string(call->funcname[call->n_funcname - 1]);
    return strcmp(name, "pg_current_xact_id") == 0 || strcmp(name, "pg_current_xact_id_if_assigned") == 0 ||
           strcmp(name, "txid_current") == 0 || strcmp(name, "txid_current_if_assigned") == 0;
}

/* As an xid or as text, xmin would never equal the id. */
static bool refuse_hash_beside_id(struct binder *binder, const PgQuery__AExpr *syntax, struct expr **out)
{
    if (!(is_system_xmin(binder, without_casts(syntax->lexpr)) && is_made_of_own_id(syntax->rexpr)) &&
        !(is_system_xmin(binder, without_casts(syntax->rexpr)) && is_made_of_own_id(syntax->lexpr)))
        return false;
    *out = bind_unsupported(binder, syntax->location, "this comparison of xmin with a transaction's id");
    (void)sql_hint(binder->builder->error, "Compare xmin::text::bigint with txid_current().");
    return true;
}

/* The key of the same row. NULL, with an error, if a variable or a column has taken the name ctid. */
static struct expr *bind_key_beside(struct binder *binder, const PgQuery__Node *xmin)
{
    PgQuery__ColumnRef reference = *xmin->column_ref;
    PgQuery__Node *fields[NAME_PARTS_MAX], last = *reference.fields[reference.n_fields - 1], node = *xmin;
    PgQuery__String name = *last.string;
    name.sval = (char[]){"ctid"};
    last.string = &name;
    for (size_t i = 0; i < reference.n_fields; i++)
        fields[i] = i + 1 < reference.n_fields ? reference.fields[i] : &last;
    reference.fields = fields;
    node.column_ref = &reference;
    struct expr *ctid = bind_expr(binder, &node);
    if (ctid == NULL) return NULL;
    return ctid->kind == EXPR_CALL && ctid->function == ctid_functions
               ? ctid->args[0]
               : bind_unsupported(binder, reference.location, "xmin as a number here");
}

bool bind_xmin_comparison(struct binder *binder, const char *name, const PgQuery__AExpr *syntax, struct expr **out)
{
    if (binder->notes != NULL || syntax->kind != PG_QUERY__A__EXPR__KIND__AEXPR_OP || !is_comparison(name))
        return false;
    const PgQuery__Node *left = xmin_as_number(binder, syntax->lexpr);
    const PgQuery__Node *xmin = left != NULL ? left : xmin_as_number(binder, syntax->rexpr);
    if (xmin == NULL) return refuse_hash_beside_id(binder, syntax, out);
    struct expr *key = bind_key_beside(binder, xmin);
    struct expr *id = bind_require(binder, bind_expr(binder, left != NULL ? syntax->rexpr : syntax->lexpr), TYPE_INT8,
                                   "a comparison with xmin");
    *out = NULL;
    if (key == NULL || id == NULL) return true;
    uint32_t *types = ARENA_ARRAY(binder->arena, uint32_t, 2);
    types[0] = key->type;
    types[1] = TYPE_INT8;
    struct resolved_call call = {
        .function = bind_hidden_function(XMIN_COMPARISON), .result_type = TYPE_INT4, .argument_types = types};
    struct expr *sign = expr_call(binder->builder, EXPR_CALL, &call, (struct expr *[]){key, id}, 2);
    struct expr *zero = expr_constant(binder->builder, TYPE_INT4, value_int(0));
    binder->statement->compares_xmin = binder->statement->description.models.transaction_ids = true;
    *out = bind_operator(binder, name, left != NULL ? sign : zero, left != NULL ? zero : sign, syntax->location);
    return true;
}

bool bind_check_xmin(const struct bound_statement *statement, struct sql_error *err)
{
    for (size_t i = 0; statement->compares_xmin && i < statement->description.dependency_count; i++) {
        const struct query_dependency *used = &statement->description.dependencies[i];
        if (used->updated || used->deleted || (used->written && !used->inserted))
            return sql_unsupported(err, "xmin as a number in a statement that changes or locks rows");
    }
    return true;
}
