/* print_expr.c - expressions as text.
 * SPDX-License-Identifier: Apache-2.0
 *
 * With the binder's notes, literals get their types, implicit casts are written out, and IN, BETWEEN and LIKE become
 * the operators that they stand for. Writing out a cast that the binder made, or leaving it for the binder to make
 * again, never changes the meaning; which of the two is done only follows PostgreSQL's text. */
#include "sql/bind/expr/bind_json.h"
#include "sql/bind/expr/bind_user_operator.h"
#include "sql/bind/print/print_schemas.h"
#include "sql/catalog/names/user_operators.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/txn/txn.h"

#define KIND(name) PG_QUERY__A__EXPR__KIND__AEXPR_##name

/* Which of a node's coercions to show, if not the n-th. IN and BETWEEN use an operand several times. */
enum { USE_COMMON = -1, USE_BARE = -2 };

enum { PAIRED_COMPARISONS_MAX = 16 };

/* What stands around an operand. It decides whether `pretty` gives the operand parentheses. */
enum place { IN_OTHER, IN_NOT, IN_AND, IN_OR, LEFT_OF_SUM, RIGHT_OF_SUM, LEFT_OF_PRODUCT, RIGHT_OF_PRODUCT };

struct operand {
    const PgQuery__Node *node;
    int use;
};

static void print_node(struct printer *printer, const PgQuery__Node *node);

static void print_open(struct printer *printer) { print_text(printer, printer->options.pretty ? "" : "("); }
static void print_close(struct printer *printer) { print_text(printer, printer->options.pretty ? "" : ")"); }

static bool is_literal(const PgQuery__Node *node)
{
    return NODE_IS(node, A_CONST) && (node->a_const->isnull || node->a_const->val_case == PG_QUERY__A__CONST__VAL_SVAL);
}

static const struct coercion *coercion_of(const struct note *note, int use)
{
    if (note == NULL || note->coercion_count == 0) return NULL;
    if (use >= 0 && (size_t)use < note->coercion_count) return &note->coercions[use];
    for (size_t i = 1; i < note->coercion_count; i++)
        if (note->coercions[i].type != note->coercions[0].type) return NULL;
    return &note->coercions[0];
}

static void print_use(struct printer *printer, const PgQuery__Node *node, int use)
{
    ASSERT(node != NULL);
    const struct note *note = printer_note(printer, node);
    const struct coercion *coercion = coercion_of(note, use);
    if (coercion != NULL && is_literal(node)) {
        print_literal(printer, node->a_const, coercion->type, coercion->type == TYPE_INTERVAL ? coercion->typmod : -1);
    } else if (coercion != NULL && note->routine != NULL && note->routine->kind == OBJECT_CAST &&
               note->routine->operation->result == coercion->type) {
        const char *end = print_user_cast(printer, note->routine);
        print_node(printer, node);
        buf_printf(&printer->out, "%s::", end);
        print_type(printer, coercion->type, -1);
    } else if (coercion != NULL && coercion->implicit && coercion->type != note->type && use != USE_BARE &&
               coercion->type != TYPE_RECORD) {
        print_text(printer, "(");
        print_node(printer, node);
        print_text(printer, ")::");
        print_type(printer, coercion->type, -1);
    } else {
        print_node(printer, node);
    }
}

void print_expr(struct printer *printer, const PgQuery__Node *node) { print_use(printer, node, USE_COMMON); }
void print_bare_expr(struct printer *printer, const PgQuery__Node *node) { print_use(printer, node, USE_BARE); }

void print_exprs(struct printer *printer, PgQuery__Node *const *nodes, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (i > 0) print_text(printer, ", ");
        print_expr(printer, nodes[i]);
    }
}

/* ---- parentheses ---- */

static const char *operator_of(const PgQuery__AExpr *syntax) { return node_string(syntax->name[syntax->n_name - 1]); }

static enum place left_of(const char *name)
{
    if (name[1] != '\0') return IN_OTHER;
    return strchr("+-", name[0]) != NULL ? LEFT_OF_SUM : strchr("*/%", name[0]) != NULL ? LEFT_OF_PRODUCT : IN_OTHER;
}

/* The parser joins `(a AND b) AND c` into one list. Stored text keeps the two apart by a cast to boolean. */
static const PgQuery__Node *without_separating_cast(const PgQuery__Node *node)
{
    if (!NODE_IS(node, TYPE_CAST) || !NODE_IS(node->type_cast->arg, BOOL_EXPR)) return node;
    const PgQuery__TypeName *type = node->type_cast->type_name;
    bool to_boolean = type->n_names == 2 && strcmp(node_string(type->names[0]), "pg_catalog") == 0 &&
                      strcmp(node_string(type->names[1]), "bool") == 0 && type->n_array_bounds == 0;
    return to_boolean ? node->type_cast->arg : node;
}

static void end_connective(struct printer *printer, bool is_and)
{
    *(is_and ? &printer->and_end : &printer->or_end) = printer->out.n;
}

/* After the first operand of an AND or OR. */
static void separate_connective(struct printer *printer, bool is_and)
{
    if (printer->notes != NULL && (is_and ? printer->and_end : printer->or_end) == printer->out.n)
        print_text(printer, "::boolean");
}

static bool needs_parentheses(const PgQuery__Node *node, enum place place)
{
    ASSERT(node != NULL);
    bool in_connective = place == IN_NOT || place == IN_AND || place == IN_OR;
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_A_CONST:
        return (node->a_const->val_case == PG_QUERY__A__CONST__VAL_IVAL && node->a_const->ival->ival < 0) ||
               (node->a_const->val_case == PG_QUERY__A__CONST__VAL_FVAL && node->a_const->fval->fval[0] == '-');
    case PG_QUERY__NODE__NODE_BOOL_EXPR:
        return place != IN_OR && (place != IN_AND || node->bool_expr->boolop == PG_QUERY__BOOL_EXPR_TYPE__OR_EXPR);
    case PG_QUERY__NODE__NODE_SUB_LINK:
    case PG_QUERY__NODE__NODE_NULL_TEST:
    case PG_QUERY__NODE__NODE_BOOLEAN_TEST: return !in_connective;
    case PG_QUERY__NODE__NODE_FUNC_CALL: return json_is_predicate(node) && !in_connective;
    case PG_QUERY__NODE__NODE_COLLATE_CLAUSE: return true;
    case PG_QUERY__NODE__NODE_A_EXPR: break;
    default: return false;
    }
    const PgQuery__AExpr *syntax = node->a_expr;
    if (syntax->kind == KIND(NULLIF)) return false;
    if (syntax->kind == KIND(OP_ANY) || syntax->kind == KIND(OP_ALL)) return true;
    enum place own = syntax->kind == KIND(OP) && syntax->lexpr != NULL ? left_of(operator_of(syntax)) : IN_OTHER;
    if (own == LEFT_OF_PRODUCT && place >= LEFT_OF_SUM) return place == RIGHT_OF_PRODUCT;
    return !in_connective && (own != LEFT_OF_SUM || place != LEFT_OF_SUM);
}

static void print_operand(struct printer *printer, const PgQuery__Node *node, int use, enum place place)
{
    if (printer->options.for_reader) node = without_separating_cast(node);
    bool enclosed = printer->options.pretty && needs_parentheses(node, place);
    if (enclosed) print_text(printer, "(");
    print_use(printer, node, use);
    if (enclosed) print_text(printer, ")");
}

/* ---- columns and rows ---- */

void print_column(struct printer *printer, const struct named_column *column)
{
    const struct from_item *owner = column->owner;
    bool has_names = owner != NULL && owner->printed_name != NULL;
    if (has_names) {
        print_name(printer, owner->printed_name);
        print_text(printer, ".");
    }
    print_name(printer, has_names && column->ordinal >= 0 ? owner->printed_columns[column->ordinal] : column->name);
}

static void print_column_ref(struct printer *printer, const PgQuery__ColumnRef *ref)
{
    const struct note *note = printer_note(printer, ref);
    if (note == NULL) {
        print_names(printer, ref->fields, ref->n_fields, ".");
    } else if (note->item != NULL) {
        print_name(printer, note->item->printed_name != NULL ? note->item->printed_name : note->item->alias);
        print_text(printer, ".*");
    } else {
        print_column(printer, &note->columns.items[0]);
    }
}

size_t print_value_count(const struct printer *printer, const PgQuery__Node *node)
{
    const struct note *note = printer_note(printer, node);
    return note != NULL && note->is_expanded ? note->columns.count : 1;
}

static bool is_left_as_it_is(const struct note *note)
{
    const struct coercion *coercion = coercion_of(note, 0);
    return coercion == NULL || coercion->type == note->type;
}

void print_value(struct printer *printer, const PgQuery__Node *node, size_t position)
{
    const struct note *note = printer_note(printer, node);
    if (note == NULL || !note->is_expanded) {
        const struct note *ref = NODE_IS(node, COLUMN_REF) ? printer_note(printer, node->column_ref) : NULL;
        print_expr(printer, node);
        if (ref == NULL || ref->item == NULL) return;
        print_text(printer, "::"); /* or t.* would be expanded */
        print_type(printer, note != NULL && is_left_as_it_is(note) ? note->type : TYPE_RECORD, -1);
    } else if (note->meaning != NULL && NODE_IS(node, COLUMN_REF)) { /* the fields of a parameter */
        print_text(printer, "(");
        print_node(printer, node);
        print_text(printer, ").");
        print_name(printer, note->columns.items[position].name);
    } else if (NODE_IS(node, COLUMN_REF) || note->item != NULL) {
        print_column(printer, &note->columns.items[position]);
    } else {
        print_text(printer, "(");
        print_expr(printer, node->a_indirection->arg);
        print_text(printer, ")");
        print_indirection(printer, node->a_indirection->indirection, node->a_indirection->n_indirection - 1);
        print_text(printer, ".");
        print_name(printer, note->columns.items[position].name);
    }
}

static void print_row(struct printer *printer, const PgQuery__RowExpr *row, const char *opening)
{
    const char *separator = "";
    print_text(printer, opening);
    for (size_t i = 0; i < row->n_args; i++) {
        for (size_t k = 0; k < print_value_count(printer, row->args[i]); k++, separator = ", ") {
            print_text(printer, separator);
            print_value(printer, row->args[i], k);
        }
    }
    print_text(printer, ")");
}

void print_indirection(struct printer *printer, PgQuery__Node *const *steps, size_t count)
{
    for (size_t i = 0; i < count; i++) {
        if (!NODE_IS(steps[i], A_INDICES)) {
            print_text(printer, ".");
            print_names(printer, &steps[i], 1, "");
            continue;
        }
        const PgQuery__AIndices *index = steps[i]->a_indices;
        print_text(printer, "[");
        if (index->lidx != NULL) print_bare_expr(printer, index->lidx);
        if (index->is_slice) print_text(printer, ":");
        if (index->uidx != NULL) print_bare_expr(printer, index->uidx);
        print_text(printer, "]");
    }
}

static void print_selection(struct printer *printer, const PgQuery__AIndirection *syntax)
{
    const struct note *note = printer_note(printer, syntax);
    if (note != NULL) { /* a field of a FROM item's row is that column, and follows it when it is renamed */
        print_column(printer, &note->columns.items[0]);
        print_indirection(printer, syntax->indirection + 1, syntax->n_indirection - 1);
        return;
    }
    bool enclosed = !NODE_IS(syntax->arg, COLUMN_REF) || !NODE_IS(syntax->indirection[0], A_INDICES);
    if (enclosed) print_text(printer, "(");
    print_expr(printer, syntax->arg);
    if (enclosed) print_text(printer, ")");
    print_indirection(printer, syntax->indirection, syntax->n_indirection);
}

/* ---- operators ---- */

static uint32_t type_of(const struct printer *printer, struct operand operand)
{
    const struct note *note = printer_note(printer, operand.node);
    const struct coercion *coercion = is_literal(operand.node) ? coercion_of(note, operand.use) : NULL;
    return coercion != NULL ? coercion->type : note != NULL ? note->type : TYPE_NONE;
}

static bool is_point_in_time(uint32_t type)
{
    return type == TYPE_DATE || type == TYPE_TIMESTAMP || type == TYPE_TIMESTAMPTZ;
}

/* Whether PostgreSQL has an operator for these two types, where the binder casts one to the other. */
static bool takes_both_types(const char *name, uint32_t left, uint32_t right)
{
    bool compares = strcmp(name, "=") == 0 || strcmp(name, "<>") == 0 ||
                    (strchr("<>", name[0]) != NULL && (name[1] == '\0' || strcmp(name + 1, "=") == 0));
    bool computes = name[1] == '\0' && strchr("+-*/", name[0]) != NULL;
    if ((type_is_integer(left) && type_is_integer(right)) || (type_is_float(left) && type_is_float(right)))
        return compares || computes;
    if (is_point_in_time(left) && is_point_in_time(right)) return compares;
    return compares && (left == TYPE_NAME || left == TYPE_TEXT) && (right == TYPE_NAME || right == TYPE_TEXT);
}

static void hide_needless_casts(const struct printer *printer, const char *name, struct operand *left,
                                struct operand *right)
{
    uint32_t left_type = type_of(printer, *left), right_type = type_of(printer, *right);
    bool both = takes_both_types(name, left_type, right_type);
    if (!is_literal(left->node) &&
        (both || (left_type == TYPE_FLOAT4 && takes_both_types(name, left_type, TYPE_FLOAT8))))
        left->use = USE_BARE;
    if (!is_literal(right->node) &&
        (both || (right_type == TYPE_FLOAT4 && takes_both_types(name, TYPE_FLOAT8, right_type))))
        right->use = USE_BARE;
}

static bool is_plain_row(const struct printer *printer, const PgQuery__Node *node)
{
    for (size_t i = 0; NODE_IS(node, ROW_EXPR) && i < node->row_expr->n_args; i++) {
        const struct note *note = printer_note(printer, node->row_expr->args[i]);
        if (note == NULL || note->is_expanded || NODE_IS(node->row_expr->args[i], ROW_EXPR)) return false;
    }
    return NODE_IS(node, ROW_EXPR) && node->row_expr->n_args > 1;
}

static void print_binary(struct printer *printer, const char *name, struct operand left, struct operand right)
{
    bool equal = strcmp(name, "=") == 0;
    print_open(printer);
    if ((equal || strcmp(name, "<>") == 0) && is_plain_row(printer, left.node) && is_plain_row(printer, right.node)) {
        for (size_t i = 0; i < left.node->row_expr->n_args; i++) {
            if (i > 0) print_text(printer, equal ? " AND " : " OR ");
            print_binary(printer, name, (struct operand){left.node->row_expr->args[i], left.use},
                         (struct operand){right.node->row_expr->args[i], right.use});
        }
        print_close(printer);
        end_connective(printer, equal);
        return;
    }
    enum place place = left_of(name);
    hide_needless_casts(printer, strcmp(name, "IS DISTINCT FROM") == 0 ? "=" : name, &left, &right);
    print_operand(printer, left.node, left.use, place);
    buf_printf(&printer->out, " %s ", name);
    print_operand(printer, right.node, right.use, place == IN_OTHER ? place : place + 1);
    print_close(printer);
}

static void print_range(struct printer *printer, const PgQuery__AExpr *syntax, bool negated, int round)
{
    PgQuery__Node *const *bounds = syntax->rexpr->list->items;
    print_text(printer, "(");
    print_binary(printer, negated ? "<" : ">=", (struct operand){syntax->lexpr, 2 * round},
                 (struct operand){bounds[round], round});
    print_text(printer, negated ? " OR " : " AND ");
    print_binary(printer, negated ? ">" : "<=", (struct operand){syntax->lexpr, 2 * round + 1},
                 (struct operand){bounds[1 - round], round});
    print_text(printer, ")");
    end_connective(printer, !negated);
}

static void print_between(struct printer *printer, const PgQuery__AExpr *syntax)
{
    bool negated = syntax->kind == KIND(NOT_BETWEEN) || syntax->kind == KIND(NOT_BETWEEN_SYM);
    bool symmetric = syntax->kind == KIND(BETWEEN_SYM) || syntax->kind == KIND(NOT_BETWEEN_SYM);
    if (printer->notes == NULL) {
        print_open(printer);
        print_operand(printer, syntax->lexpr, USE_COMMON, IN_OTHER);
        buf_printf(&printer->out, " %sBETWEEN %s", negated ? "NOT " : "", symmetric ? "SYMMETRIC " : "");
        print_operand(printer, syntax->rexpr->list->items[0], USE_COMMON, IN_OTHER);
        print_text(printer, " AND ");
        print_operand(printer, syntax->rexpr->list->items[1], USE_COMMON, IN_OTHER);
        print_close(printer);
        return;
    }
    if (symmetric) print_text(printer, "(");
    print_range(printer, syntax, negated, 0);
    if (!symmetric) return;
    print_text(printer, negated ? " AND " : " OR ");
    print_range(printer, syntax, negated, 1);
    print_text(printer, ")");
    end_connective(printer, negated);
}

static bool is_in_array(const struct printer *printer, const struct note *list, const PgQuery__Node *item)
{
    const struct note *note = printer_note(printer, item);
    return list->type != TYPE_NONE && note != NULL && !note->has_columns && !NODE_IS(item, ROW_EXPR);
}

/* The values of an IN list that the binder made into one array. */
static void print_in_array(struct printer *printer, const PgQuery__AExpr *syntax, const struct note *note)
{
    const char *name = operator_of(syntax), *separator = "";
    const PgQuery__List *list = syntax->rexpr->list;
    struct operand left = {syntax->lexpr, 0};
    uint32_t element = type_element(note->type), compared = note->coercions[0].type;
    bool as_is = takes_both_types(name, type_of(printer, left), element);
    print_text(printer, "(");
    print_use(printer, left.node, as_is && !is_literal(left.node) ? USE_BARE : 0);
    bool is_cast = !as_is && compared != note->type;
    buf_printf(&printer->out, " %s %s (%sARRAY[", name, name[0] == '=' ? "ANY" : "ALL", is_cast ? "(" : "");
    for (size_t i = 0; i < list->n_items; i++) {
        if (!is_in_array(printer, note, list->items[i])) continue;
        print_text(printer, separator);
        print_use(printer, list->items[i], 0);
        separator = ", ";
    }
    print_text(printer, is_cast ? "])::" : "]");
    if (is_cast) print_type(printer, compared, -1);
    print_text(printer, "))");
}

static void print_in(struct printer *printer, const PgQuery__AExpr *syntax)
{
    const struct note *note = printer_note(printer, syntax);
    const PgQuery__List *list = syntax->rexpr->list;
    const char *name = operator_of(syntax);
    if (note == NULL) {
        print_open(printer);
        print_operand(printer, syntax->lexpr, USE_COMMON, IN_OTHER);
        print_text(printer, name[0] == '=' ? " IN (" : " NOT IN (");
        print_exprs(printer, list->items, list->n_items);
        print_text(printer, ")");
        print_close(printer);
        return;
    }
    int use = note->type != TYPE_NONE, parts = use;
    for (size_t i = 0; i < list->n_items; i++) parts += !is_in_array(printer, note, list->items[i]);
    /* PostgreSQL nests the comparisons in pairs. A long list stays flat, so that it can be parsed again. */
    bool negated = name[0] != '=', paired = parts <= PAIRED_COMPARISONS_MAX;
    for (int i = 1; i < (paired ? parts : 2); i++) print_text(printer, "(");
    if (note->type != TYPE_NONE) print_in_array(printer, syntax, note);
    for (size_t i = 0; i < list->n_items; i++) {
        if (is_in_array(printer, note, list->items[i])) continue;
        if (use > 0) separate_connective(printer, negated);
        if (use > 0) print_text(printer, negated ? " AND " : " OR ");
        print_binary(printer, name, (struct operand){syntax->lexpr, use++}, (struct operand){list->items[i], 0});
        if (use == 1 || (!paired && use < parts)) continue;
        print_text(printer, ")");
        end_connective(printer, negated);
    }
}

static void print_quantified(struct printer *printer, const PgQuery__AExpr *syntax)
{
    struct operand left = {syntax->lexpr, USE_COMMON}, right = {syntax->rexpr, USE_COMMON};
    if (takes_both_types(operator_of(syntax), type_of(printer, left), type_element(type_of(printer, right))))
        left.use = right.use = USE_BARE;
    print_open(printer);
    print_operand(printer, left.node, left.use, IN_OTHER);
    buf_printf(&printer->out, " %s %s (", printed_operator(printer, syntax),
               syntax->kind == KIND(OP_ANY) ? "ANY" : "ALL");
    print_operand(printer, right.node, right.use, IN_OTHER);
    print_text(printer, ")");
    print_close(printer);
}

static const char *own_type_name(const PgQuery__AConst *constant)
{
    return constant->val_case == PG_QUERY__A__CONST__VAL_IVAL   ? "int4"
           : constant->val_case == PG_QUERY__A__CONST__VAL_FVAL ? "numeric"
                                                                : "bool";
}

/* Whether the cast only names the type that its unquoted constant has anyway. */
static bool is_label(const PgQuery__TypeCast *cast)
{
    const char *name = node_string(cast->type_name->names[cast->type_name->n_names - 1]);
    return NODE_IS(cast->arg, A_CONST) && !is_literal(cast->arg) && !needs_parentheses(cast->arg, IN_OTHER) &&
           strcmp(name, own_type_name(cast->arg->a_const)) == 0;
}

static const PgQuery__Node *without_label(const PgQuery__Node *node)
{
    bool labelled = NODE_IS(node, TYPE_CAST) && is_label(node->type_cast) && node->type_cast->type_name->n_typmods == 0;
    return labelled ? node->type_cast->arg : node;
}

void print_label(struct printer *printer, size_t start)
{
    struct bytes text = bytes_of(printer->out.p + start, printer->out.n - start);
    size_t digits = 0;
    while (digits < text.n && (ascii_is_digit(text.p[digits]) || text.p[digits] == '.')) digits++;
    if (printer->notes == NULL || text.n == 0) return;
    if (digits == text.n) print_text(printer, memchr(text.p, '.', text.n) != NULL ? "::numeric" : "::integer");
    else if (bytes_equal(text, BYTES_LIT("true")) || bytes_equal(text, BYTES_LIT("false")))
        print_text(printer, "::boolean");
}

static bool is_null(const PgQuery__Node *node) { return NODE_IS(node, A_CONST) && node->a_const->isnull; }

static void print_distinct(struct printer *printer, const PgQuery__AExpr *syntax)
{
    bool negated = syntax->kind == KIND(NOT_DISTINCT);
    const PgQuery__Node *other = is_null(syntax->rexpr) ? syntax->lexpr : is_null(syntax->lexpr) ? syntax->rexpr : NULL;
    const struct note *note = other != NULL ? printer_note(printer, other) : NULL;
    if (note != NULL && !type_is_row(note->type)) {
        print_text(printer, "(");
        print_expr(printer, other);
        print_text(printer, negated ? " IS NULL)" : " IS NOT NULL)");
        return;
    }
    if (negated) print_text(printer, printer->options.pretty ? "NOT " : "(NOT ");
    print_binary(printer, "IS DISTINCT FROM", (struct operand){syntax->lexpr, USE_COMMON},
                 (struct operand){syntax->rexpr, USE_COMMON});
    if (negated) print_close(printer);
}

static void print_operator(struct printer *printer, const PgQuery__AExpr *syntax)
{
    struct operand left = {syntax->lexpr, USE_COMMON}, right = {syntax->rexpr, USE_COMMON};
    switch (syntax->kind) {
    case KIND(IN): print_in(printer, syntax); break;
    case KIND(BETWEEN):
    case KIND(NOT_BETWEEN):
    case KIND(BETWEEN_SYM):
    case KIND(NOT_BETWEEN_SYM): print_between(printer, syntax); break;
    case KIND(OP_ANY):
    case KIND(OP_ALL): print_quantified(printer, syntax); break;
    case KIND(DISTINCT):
    case KIND(NOT_DISTINCT): print_distinct(printer, syntax); break;
    case KIND(NULLIF):
        hide_needless_casts(printer, "=", &left, &right);
        print_text(printer, "NULLIF(");
        print_use(printer, left.node, left.use);
        print_text(printer, ", ");
        print_use(printer, right.node, right.use);
        print_text(printer, ")");
        break;
    default:
        if (left.node != NULL) {
            print_binary(printer, printed_operator(printer, syntax), left, right);
            break;
        }
        print_open(printer);
        buf_printf(&printer->out, "%s ", printed_operator(printer, syntax));
        size_t start = printer->out.n;
        print_operand(printer, printer->options.for_reader && !printer->in_key ? without_label(right.node) : right.node,
                      right.use, IN_OTHER);
        print_label(printer, start); /* or the parser would make one constant of `- 3` */
        print_close(printer);
    }
}

static void print_connective(struct printer *printer, const PgQuery__BoolExpr *syntax)
{
    enum place place = syntax->boolop == PG_QUERY__BOOL_EXPR_TYPE__AND_EXPR  ? IN_AND
                       : syntax->boolop == PG_QUERY__BOOL_EXPR_TYPE__OR_EXPR ? IN_OR
                                                                             : IN_NOT;
    print_open(printer);
    for (size_t i = 0; i < syntax->n_args; i++) {
        if (i > 0 || place == IN_NOT) print_text(printer, place == IN_AND ? " AND " : place == IN_OR ? " OR " : "NOT ");
        print_operand(printer, syntax->args[i], USE_BARE, place);
        if (i == 0 && place != IN_NOT) separate_connective(printer, place == IN_AND);
    }
    print_close(printer);
    if (place != IN_NOT) end_connective(printer, place == IN_AND);
}

void print_test(struct printer *printer, const PgQuery__Node *arg, const char *test)
{
    print_open(printer);
    print_operand(printer, arg, USE_COMMON, IN_OTHER);
    print_text(printer, test);
    print_close(printer);
}

/* ---- casts ---- */

static void print_resolved_cast(struct printer *printer, const PgQuery__Node *arg, uint32_t type, int32_t typmod)
{
    const struct note *note = printer_note(printer, arg);
    if (is_literal(arg) && type != TYPE_UNKNOWN) {
        print_literal(printer, arg->a_const, type, typmod);
        return;
    }
    bool same_type = note != NULL && note->type == type;
    /* A cast keeps `t.*` from being expanded, ROW() from being compared field by field, and ANY ((SELECT ...)) from
     * being read as a test of the subquery's rows. */
    const struct note *ref = NODE_IS(arg, COLUMN_REF) ? printer_note(printer, arg->column_ref) : NULL;
    bool is_whole = ref != NULL && ref->item != NULL;
    bool is_row = type == TYPE_RECORD || (type_is_composite(type) && (NODE_IS(arg, ROW_EXPR) || is_whole));
    bool matters = is_row || (NODE_IS(arg, SUB_LINK) && type_is_array(type));
    if (same_type && note->typmod == typmod && !matters) {
        print_bare_expr(printer, arg);
        return;
    }
    bool enclosed = (!same_type && !(is_whole && type == TYPE_RECORD)) ||
                    (!is_row && (!NODE_IS(arg, A_CONST) || modifier_is_domain(typmod)));
    if (enclosed) print_text(printer, "(");
    print_bare_expr(printer, arg);
    print_text(printer, enclosed ? ")::" : "::");
    print_type(printer, type, typmod);
}

/* A cast around ARRAY[] is a cast of each element. */
static bool print_cast_array(struct printer *printer, const PgQuery__AArrayExpr *array, const struct note *type)
{
    uint32_t element = type_element(type->type);
    if (element == TYPE_NONE || type_array_of(element) != type->type || type->typmod != -1 || array->n_elements == 0)
        return false;
    for (size_t i = 0; i < array->n_elements; i++) {
        const struct note *note = printer_note(printer, array->elements[i]);
        if (note == NULL || type_is_array(note->type)) return false;
    }
    for (size_t i = 0; i < array->n_elements; i++) {
        print_text(printer, i == 0 ? "ARRAY[" : ", ");
        print_resolved_cast(printer, array->elements[i], element, -1);
    }
    print_text(printer, "]");
    return true;
}

static void print_cast(struct printer *printer, const PgQuery__TypeCast *cast)
{
    const struct note *type = printer_note(printer, cast->type_name);
    const PgQuery__Node *arg = cast->arg;
    bool is_array = NODE_IS(arg, A_ARRAY_EXPR);
    if (type != NULL && is_array && print_cast_array(printer, arg->a_array_expr, type)) return;
    if (type != NULL && !is_array) {
        print_resolved_cast(printer, arg, type->type, type->typmod);
        return;
    }
    if (is_literal(arg)) {
        print_cast_literal(printer, cast);
        return;
    }
    const char *name = node_string(cast->type_name->names[cast->type_name->n_names - 1]);
    bool attached = (is_array && arg->a_array_expr->n_elements == 0) || strcmp(name, "record") == 0 || is_label(cast);
    if (!attached) print_open(printer);
    print_operand(printer, arg, USE_BARE, IN_OTHER);
    if (!attached) print_close(printer);
    print_text(printer, "::");
    print_type_name(printer, cast->type_name);
}

/* ---- calls ---- */

void print_direction(struct printer *printer, const PgQuery__SortBy *by)
{
    bool descending = by->sortby_dir == PG_QUERY__SORT_BY_DIR__SORTBY_DESC, by_bytes = false;
    if (by->sortby_dir == PG_QUERY__SORT_BY_DIR__SORTBY_USING) {
        const char *name = node_string(by->use_op[by->n_use_op - 1]);
        descending = strchr(name, '>') != NULL;
        by_bytes = strcmp(name, "~<~") == 0 || strcmp(name, "~>~") == 0;
        if (!by_bytes && strcmp(name, ">") != 0 && strcmp(name, "<") != 0) print_unsupported(printer);
    }
    if (by_bytes) print_text(printer, descending ? " USING ~>~" : " USING ~<~");
    else if (descending) print_text(printer, " DESC");
    if (by->sortby_nulls == PG_QUERY__SORT_BY_NULLS__SORTBY_NULLS_FIRST && !descending)
        print_text(printer, " NULLS FIRST");
    if (by->sortby_nulls == PG_QUERY__SORT_BY_NULLS__SORTBY_NULLS_LAST && descending)
        print_text(printer, " NULLS LAST");
}

static void print_order(struct printer *printer, PgQuery__Node *const *order, size_t count, int use)
{
    for (size_t i = 0; i < count; i++) {
        print_text(printer, i == 0 ? "ORDER BY " : ", ");
        print_use(printer, order[i]->sort_by->node, use);
        print_direction(printer, order[i]->sort_by);
    }
}

void print_sort_keys(struct printer *printer, PgQuery__Node *const *order, size_t count)
{
    print_order(printer, order, count, USE_COMMON);
}

static void print_frame_edge(struct printer *printer, int options, const PgQuery__Node *offset, bool is_end)
{
    options >>= is_end; /* each bit of the end follows that of the start */
    if (options & OPTION_START_CURRENT) {
        print_text(printer, "CURRENT ROW");
    } else if (options & (OPTION_START_PRECEDING | OPTION_START_FOLLOWING)) {
        print_bare_expr(printer, offset);
        print_text(printer, options & OPTION_START_PRECEDING ? " PRECEDING" : " FOLLOWING");
    } else {
        print_text(printer, is_end ? "UNBOUNDED FOLLOWING" : "UNBOUNDED PRECEDING");
    }
}

static void print_gap(struct printer *printer, size_t start) { print_text(printer, printer->out.n > start ? " " : ""); }

void print_window(struct printer *printer, const PgQuery__WindowDef *window)
{
    int options = window->frame_options;
    print_text(printer, "(");
    size_t start = printer->out.n;
    if (window->refname[0] != '\0') print_name(printer, window->refname);
    if (window->n_partition_clause != 0) {
        print_gap(printer, start);
        print_text(printer, "PARTITION BY ");
        print_exprs(printer, window->partition_clause, window->n_partition_clause);
    }
    if (window->n_order_clause != 0) print_gap(printer, start);
    print_order(printer, window->order_clause, window->n_order_clause, USE_BARE);
    if (options & OPTION_GIVEN) {
        print_gap(printer, start);
        print_text(printer, options & OPTION_ROWS ? "ROWS " : options & OPTION_GROUPS ? "GROUPS " : "RANGE ");
        if (options & OPTION_BETWEEN) print_text(printer, "BETWEEN ");
        print_frame_edge(printer, options, window->start_offset, false);
        if (options & OPTION_BETWEEN) {
            print_text(printer, " AND ");
            print_frame_edge(printer, options, window->end_offset, true);
        }
        if (options & OPTION_EXCLUDE_ROW) print_text(printer, " EXCLUDE CURRENT ROW");
        if (options & OPTION_EXCLUDE_GROUP) print_text(printer, " EXCLUDE GROUP");
        if (options & OPTION_EXCLUDE_TIES) print_text(printer, " EXCLUDE TIES");
    }
    print_text(printer, ")");
}

/* Calls that have a syntax of their own. A digit stands for that argument; after `@` it is an operator's operand. */
static const struct {
    const char *function;
    size_t argument_count;
    const char *form;
} call_forms[] = {
    {"timezone", 2, "(@1 AT TIME ZONE @0)"},
    {"timezone", 1, "(@0 AT LOCAL)"},
    {"overlaps", 4, "((0, 1) OVERLAPS (2, 3))"},
    {"position", 2, "POSITION((1) IN (0))"},
    {"substring", 2, "SUBSTRING(0 FROM 1)"},
    {"substring", 3, "SUBSTRING(0 FROM 1 FOR 2)"},
    {"overlay", 3, "OVERLAY(0 PLACING 1 FROM 2)"},
    {"overlay", 4, "OVERLAY(0 PLACING 1 FROM 2 FOR 3)"},
    {"btrim", 1, "TRIM(BOTH FROM 0)"},
    {"btrim", 2, "TRIM(BOTH 1 FROM 0)"},
    {"ltrim", 1, "TRIM(LEADING FROM 0)"},
    {"ltrim", 2, "TRIM(LEADING 1 FROM 0)"},
    {"rtrim", 1, "TRIM(TRAILING FROM 0)"},
    {"rtrim", 2, "TRIM(TRAILING 1 FROM 0)"},
};

static bool print_call_form(struct printer *printer, const char *name, const PgQuery__FuncCall *call)
{
    if (call->funcformat != PG_QUERY__COERCION_FORM__COERCE_SQL_SYNTAX) return false;
    if (strcmp(name, "extract") == 0) {
        const char *field = call->args[0]->a_const->sval->sval;
        print_text(printer, "EXTRACT(");
        bool is_word = field[0] != '\0' && field[strspn(field, "abcdefghijklmnopqrstuvwxyz_")] == '\0';
        (is_word ? print_name : print_string)(printer, field);
        print_text(printer, " FROM ");
        print_bare_expr(printer, call->args[1]);
        print_text(printer, ")");
        return true;
    }
    for (size_t i = 0; i < ARRAY_COUNT(call_forms); i++) {
        if (strcmp(call_forms[i].function, name) != 0 || call_forms[i].argument_count != call->n_args) continue;
        for (const char *at = call_forms[i].form; *at != '\0'; at++) {
            if (*at == '@') print_operand(printer, call->args[*++at - '0'], USE_BARE, IN_OTHER);
            else if (ascii_is_digit(*at)) print_bare_expr(printer, call->args[*at - '0']);
            else buf_put_u8(&printer->out, (uint8_t)*at);
        }
        return true;
    }
    return false;
}

static void print_plain_call(struct printer *printer, const PgQuery__FuncCall *call)
{
    print_function_name(printer, call);
    print_text(printer, call->agg_star ? "(*" : call->agg_distinct ? "(DISTINCT " : "(");
    for (size_t i = 0; i < call->n_args; i++) {
        if (i > 0) print_text(printer, ", ");
        if (call->func_variadic && i == call->n_args - 1) print_text(printer, "VARIADIC ");
        /* With DISTINCT, the keys of ORDER BY must be written as the arguments are. */
        print_use(printer, call->args[i], call->agg_distinct && call->n_agg_order != 0 ? USE_BARE : USE_COMMON);
    }
    if (call->n_agg_order != 0) print_text(printer, call->agg_within_group ? ") WITHIN GROUP (" : " ");
    print_sort_keys(printer, call->agg_order, call->n_agg_order);
    print_text(printer, ")");
}

static void print_call(struct printer *printer, const PgQuery__FuncCall *call)
{
    if (print_call_form(printer, node_string(call->funcname[call->n_funcname - 1]), call)) return;
    if (!print_json_call(printer, call)) print_plain_call(printer, call);
    if (call->agg_filter != NULL) {
        print_text(printer, " FILTER (WHERE ");
        print_bare_expr(printer, call->agg_filter);
        print_text(printer, ")");
    }
    if (call->over == NULL) return;
    print_text(printer, " OVER ");
    if (call->over->name[0] != '\0') print_name(printer, call->over->name);
    else print_window(printer, call->over);
}

/* ---- the other kinds ---- */

static void print_case(struct printer *printer, const PgQuery__Node *node)
{
    const PgQuery__CaseExpr *syntax = node->case_expr;
    const struct note *note = printer_note(printer, node);
    print_line(printer, syntax->arg != NULL ? "CASE " : "CASE", 0, INDENT_ITEM, 0);
    if (syntax->arg != NULL) print_bare_expr(printer, syntax->arg);
    for (size_t i = 0; i < syntax->n_args; i++) {
        print_line(printer, "WHEN ", 0, 0, 0);
        print_bare_expr(printer, syntax->args[i]->case_when->expr);
        print_text(printer, " THEN ");
        print_expr(printer, syntax->args[i]->case_when->result);
    }
    if (syntax->defresult != NULL) {
        print_line(printer, "ELSE ", 0, 0, 0);
        print_expr(printer, syntax->defresult);
    } else if (note != NULL) {
        print_line(printer, "ELSE NULL::", 0, 0, 0);
        print_type(printer, note->type, -1);
    }
    print_line(printer, "END", -INDENT_ITEM, 0, 0);
}

static void print_sublink(struct printer *printer, const PgQuery__SubLink *link)
{
    PgQuery__SubLinkType type = link->sub_link_type;
    bool is_value = type == PG_QUERY__SUB_LINK_TYPE__EXPR_SUBLINK || type == PG_QUERY__SUB_LINK_TYPE__ARRAY_SUBLINK;
    print_text(printer, type == PG_QUERY__SUB_LINK_TYPE__ARRAY_SUBLINK ? "ARRAY(" : "(");
    if (type == PG_QUERY__SUB_LINK_TYPE__EXISTS_SUBLINK) print_text(printer, "EXISTS (");
    if (link->testexpr != NULL) {
        const char *name = link->n_oper_name != 0 ? node_string(link->oper_name[link->n_oper_name - 1]) : "=";
        const struct note *note = printer_note(printer, link->testexpr);
        bool is_any = type == PG_QUERY__SUB_LINK_TYPE__ANY_SUBLINK;
        const struct coercion *coercion = coercion_of(note, USE_COMMON);
        bool as_is = coercion != NULL && takes_both_types(name, note->type, coercion->type);
        if (NODE_IS(link->testexpr, ROW_EXPR) && link->testexpr->row_expr->n_args > 1)
            print_row(printer, link->testexpr->row_expr, "(");
        else print_operand(printer, link->testexpr, as_is ? USE_BARE : USE_COMMON, IN_OTHER);
        name = printed_operator_of(printer, link->oper_name, link->n_oper_name, link->testexpr, NULL);
        if (is_any && strcmp(name, "=") == 0) print_text(printer, " IN (");
        else buf_printf(&printer->out, " %s %s (", name, is_any ? "ANY" : "ALL");
    }
    print_query(printer, link->subselect, false);
    print_text(printer, is_value ? ")" : "))");
}

static void print_value_function(struct printer *printer, const PgQuery__SQLValueFunction *syntax)
{
    static const char *const names[] = {"CURRENT_DATE",      "CURRENT_TIME",    "CURRENT_TIME",  "CURRENT_TIMESTAMP",
                                        "CURRENT_TIMESTAMP", "LOCALTIME",       "LOCALTIME",     "LOCALTIMESTAMP",
                                        "LOCALTIMESTAMP",    "CURRENT_ROLE",    "CURRENT_USER",  "USER",
                                        "SESSION_USER",      "CURRENT_CATALOG", "CURRENT_SCHEMA"};
    size_t at = (size_t)syntax->op - PG_QUERY__SQLVALUE_FUNCTION_OP__SVFOP_CURRENT_DATE;
    ASSERT(at < ARRAY_COUNT(names));
    print_text(printer, names[at]);
    if (syntax->typmod >= 0) buf_printf(&printer->out, "(%d)", syntax->typmod);
}

static void print_list(struct printer *printer, const char *before, PgQuery__Node *const *nodes, size_t count,
                       const char *after)
{
    print_text(printer, before);
    print_exprs(printer, nodes, count);
    print_text(printer, after);
}

static void print_node(struct printer *printer, const PgQuery__Node *node)
{
    static const char *const tests[] = {" IS TRUE",      " IS NOT TRUE", " IS FALSE",
                                        " IS NOT FALSE", " IS UNKNOWN",  " IS NOT UNKNOWN"};
    if (!printer_step(printer)) return;
    const struct note *note = printer_note(printer, node);
    if (note != NULL && note->meaning != NULL) node = note->meaning;
    switch (node->node_case) {
    case PG_QUERY__NODE__NODE_A_CONST: print_constant(printer, node->a_const); break;
    case PG_QUERY__NODE__NODE_PARAM_REF: buf_printf(&printer->out, "$%d", node->param_ref->number); break;
    case PG_QUERY__NODE__NODE_COLUMN_REF: print_column_ref(printer, node->column_ref); break;
    case PG_QUERY__NODE__NODE_A_EXPR: print_operator(printer, node->a_expr); break;
    case PG_QUERY__NODE__NODE_FUNC_CALL: print_call(printer, node->func_call); break;
    case PG_QUERY__NODE__NODE_SUB_LINK: print_sublink(printer, node->sub_link); break;
    case PG_QUERY__NODE__NODE_BOOL_EXPR: print_connective(printer, node->bool_expr); break;
    case PG_QUERY__NODE__NODE_CASE_EXPR: print_case(printer, node); break;
    case PG_QUERY__NODE__NODE_TYPE_CAST: print_cast(printer, node->type_cast); break;
    case PG_QUERY__NODE__NODE_ROW_EXPR: print_row(printer, node->row_expr, "ROW("); break;
    case PG_QUERY__NODE__NODE_A_INDIRECTION: print_selection(printer, node->a_indirection); break;
    case PG_QUERY__NODE__NODE_SQLVALUE_FUNCTION: print_value_function(printer, node->sqlvalue_function); break;
    case PG_QUERY__NODE__NODE_SET_TO_DEFAULT: print_text(printer, "DEFAULT"); break;
    case PG_QUERY__NODE__NODE_NULL_TEST:
        print_test(printer, node->null_test->arg,
                   node->null_test->nulltesttype == PG_QUERY__NULL_TEST_TYPE__IS_NULL ? " IS NULL" : " IS NOT NULL");
        break;
    case PG_QUERY__NODE__NODE_BOOLEAN_TEST:
        print_test(printer, node->boolean_test->arg,
                   tests[node->boolean_test->booltesttype - PG_QUERY__BOOL_TEST_TYPE__IS_TRUE]);
        break;
    case PG_QUERY__NODE__NODE_GROUPING_FUNC:
        print_list(printer, "GROUPING(", node->grouping_func->args, node->grouping_func->n_args, ")");
        break;
    case PG_QUERY__NODE__NODE_COALESCE_EXPR:
        print_list(printer, "COALESCE(", node->coalesce_expr->args, node->coalesce_expr->n_args, ")");
        break;
    case PG_QUERY__NODE__NODE_MIN_MAX_EXPR:
        print_list(printer, node->min_max_expr->op == PG_QUERY__MIN_MAX_OP__IS_GREATEST ? "GREATEST(" : "LEAST(",
                   node->min_max_expr->args, node->min_max_expr->n_args, ")");
        break;
    case PG_QUERY__NODE__NODE_A_ARRAY_EXPR:
        print_list(printer, "ARRAY[", node->a_array_expr->elements, node->a_array_expr->n_elements, "]");
        break;
    case PG_QUERY__NODE__NODE_NAMED_ARG_EXPR:
        print_name(printer, node->named_arg_expr->name);
        print_list(printer, " => ", &node->named_arg_expr->arg, 1, "");
        break;
    case PG_QUERY__NODE__NODE_COLLATE_CLAUSE:
        print_open(printer);
        print_operand(printer, node->collate_clause->arg, USE_COMMON, IN_OTHER);
        print_text(printer, " COLLATE ");
        print_collation_name(printer, node->collate_clause);
        print_close(printer);
        break;
    default: print_unsupported(printer);
    }
}
