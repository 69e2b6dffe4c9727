/* expr.h - expressions whose names and types are resolved.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the trees that the binder makes, the planner rewrites, and eval.h computes.
 * Ownership: a node lies in the builder's arena and does not change once it is made, so trees share their parts.
 * Errors:    a constructor returns NULL if an argument is NULL, so that the binder checks once for a whole tree. */
#ifndef CAIRN_SCALAR_EXPR_EXPR_H
#define CAIRN_SCALAR_EXPR_EXPR_H

#include "base/status.h"
#include "scalar/expr/builder.h"

enum expr_kind {
    EXPR_CONSTANT,  /* value */
    EXPR_PARAMETER, /* number: from 0 */
    EXPR_COLUMN,    /* number: a column id. In a finished plan: a column of an enclosing query */
    EXPR_INPUT,     /* only in a finished plan: column `number` is at `slot` of the operator's batch */
    EXPR_LET,       /* computes all arguments but the last, and then the last, in which they are EXPR_LOCAL */
    EXPR_LOCAL,     /* number: an argument of the nearest EXPR_LET */
    EXPR_CALL,      /* function */
    EXPR_CAST,      /* number: enum cast_context */
    EXPR_AND,
    EXPR_OR,
    EXPR_NOT,
    EXPR_IS_NULL,
    EXPR_IS_TRUE,
    EXPR_DISTINCT, /* function: the equality of its two arguments */
    EXPR_ANY,      /* function: the operator between the first argument and the elements of the second */
    EXPR_ALL,
    EXPR_CASE, /* condition, result, condition, result, ..., the result otherwise */
    EXPR_COALESCE,
    EXPR_EXTREME,   /* number: 1 for GREATEST, -1 for LEAST */
    EXPR_ARRAY,     /* number: 1 if the arguments are arrays themselves */
    EXPR_ROW,       /* shape */
    EXPR_FIELD,     /* number: the position in the record */
    EXPR_SUBSCRIPT, /* the array, then the subscripts */
    EXPR_SLICE,     /* the array, then a lower and an upper bound for each dimension */
    EXPR_ASSIGN,    /* the array, the new element, then the subscripts */
    EXPR_SUBQUERY,  /* subquery; the arguments are its operands, then the values of its outer columns */
};

/* What a node or any node below it does. */
enum expr_flag {
    EXPR_VOLATILE = 1,
    EXPR_STABLE = 2, /* depends on settings, the schema or the statement's time */
    EXPR_LATE = 4,   /* has a parameter, or a literal whose meaning depends on the time */
    EXPR_HAS_SUBQUERY = 8,
    EXPR_HAS_LOCAL = 16, /* of an EXPR_LET above it */
    EXPR_HAS_INPUT = 32,
};

enum subquery_kind { SUBQUERY_EXISTS, SUBQUERY_SCALAR, SUBQUERY_ARRAY, SUBQUERY_ANY, SUBQUERY_ALL };

struct plan;

struct subquery {
    enum subquery_kind kind;
    struct plan *plan;
    struct column_list results;
    struct column_set outer; /* the columns of enclosing queries that it reads */
    uint32_t result_type;    /* of SUBQUERY_SCALAR and SUBQUERY_ARRAY: that of its one result */
    bool is_volatile;
    /* ANY and ALL: an operator for each result, between an operand and that result. Of several, all are `=` and all
     * must hold, or all are `<>` and one must. */
    struct resolved_call *operators;
    size_t operand_count;
    const char *text;      /* where it may be repeated in GROUP BY or ORDER BY: its normalised SQL; else NULL */
    struct plan *finished; /* set by the planner, with the number */
    int *result_slots;     /* in what `finished` gives */
    size_t number;
};

struct expr {
    enum expr_kind kind;
    uint32_t type;
    int32_t typmod;
    int location; /* in the statement's text, or -1 */
    int number;
    int slot; /* of EXPR_INPUT; of any other node in a finished plan, where it keeps state between batches */
    struct expr **args;
    size_t arg_count;
    struct value value;
    const struct function *function;
    const uint32_t *argument_types;
    struct subquery *subquery;
    const struct record_shape *shape;
    /* For the binder alone: an oid, or 0 for the database's. Unless it is set, expr_make takes it from the arguments. */
    uint32_t collation;
    bool collation_explicit; /* it comes from a COLLATE clause */

    /* Derived by expr_make. */
    unsigned flags;
    unsigned size; /* nodes; it stops growing at a million */
    struct column_set columns;
};

/* In place of a collation: two operands have different ones, from their columns or from COLLATE. */
enum { COLLATION_UNDECIDED = 1, COLLATION_MISMATCH = 2 };
/* A record, or an array of records, has the collations of its fields. In place of one collation it has the oid of the composite
 * type that it was cast from, or from this number on the position of its fields in a list that the binder keeps. */
#define COLLATION_FIRST_RECORD 0x80000000u
static inline bool collation_is_of_fields(uint32_t collation) { return collation >= TYPE_FIRST_ROW; }

/* Of text, by PostgreSQL's rules: COLLATE wins over a column's collation, and that over the default. `out_explicit` may be NULL. */
uint32_t expr_common_collation(struct expr *const *args, size_t count, bool *out_explicit);
/* Of a value of any type that is made from these. */
uint32_t expr_result_collation(uint32_t type, struct expr *const *args, size_t count);

struct expr_list {
    struct expr **items;
    size_t count, capacity; /* capacity 0: the items are borrowed, and are copied before the list grows */
};

void expr_list_add(struct builder *builder, struct expr_list *list, struct expr *expr);
void expr_list_add_all(struct builder *builder, struct expr_list *list, struct expr_list more);

/* A node like `model` with these arguments, which are copied. */
struct expr *expr_make(struct builder *builder, const struct expr *model, struct expr *const *args, size_t count);
struct expr *expr_node(struct builder *builder, enum expr_kind kind, uint32_t type, struct expr *const *args,
                       size_t count);
struct expr *expr_constant(struct builder *builder, uint32_t type, struct value value);
struct expr *expr_column(struct builder *builder, int id);
struct expr *expr_test(struct builder *builder, enum expr_kind kind, struct expr *arg); /* NOT, IS_NULL, IS_TRUE */
struct expr *expr_both(struct builder *builder, enum expr_kind kind, struct expr *a, struct expr *b); /* AND, OR */
struct expr *expr_combine(struct builder *builder, enum expr_kind kind, struct expr_list list);       /* AND, OR */
struct expr *expr_call(struct builder *builder, enum expr_kind kind, const struct resolved_call *call,
                       struct expr *const *args, size_t count);
/* `a OP b` for values of one representation; NULL if there is no such operator. It is no error. */
struct expr *expr_compare(struct builder *builder, enum comparison comparison, struct expr *a, struct expr *b);

bool expr_equal(struct builder *builder, const struct expr *a, const struct expr *b);
bool expr_list_has(struct builder *builder, struct expr_list list, const struct expr *expr);
void expr_split(struct builder *builder, enum expr_kind kind, struct expr *expr, struct expr_list *out); /* AND, OR */

/* Rebuilds a tree from the top. `replace` returns what stands for a node and all below it, or NULL to go on. */
typedef struct expr *(*expr_replace_fn)(void *context, struct expr *expr);
struct expr *expr_rewrite(struct builder *builder, struct expr *expr, expr_replace_fn replace, void *context);

/* Without the casts around it that leave a value and its order as they are. */
struct expr *expr_strip_casts(struct expr *expr);

static inline enum comparison expr_comparison(const struct expr *expr)
{
    return expr->kind == EXPR_CALL ? expr->function->comparison : COMPARE_NONE;
}
static inline bool expr_is_null(const struct expr *expr) { return expr->kind == EXPR_CONSTANT && expr->value.null; }

/* Computes what is constant and removes what can't matter. As in PostgreSQL, an error in a constant that is not
 * behind a constant condition fails the statement. */
struct expr *expr_simplify(struct builder *builder, struct expr *expr);

/* For EXPLAIN. */
void expr_print(struct builder *builder, const struct expr *expr, struct buf *out);
void expr_print_column(struct builder *builder, int id, struct buf *out);

#endif
