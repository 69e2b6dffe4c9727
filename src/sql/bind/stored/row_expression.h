/* row_expression.h - expressions over one row: defaults, checks, generated columns, index keys, arguments of EXECUTE.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_BIND_STORED_ROW_EXPRESSION_H
#define CAIRN_SQL_BIND_STORED_ROW_EXPRESSION_H

#include "sql/catalog/schema.h"
#include "sql/parse/parse.h"

/* In which edition an expression is computed (catalog/indexes/editions.h). */
enum edition_use {
    IN_CURRENT_EDITION,
    IN_OWN_EDITION,
    IN_EITHER_EDITION, /* a condition that fails in the current edition is tried in its own */
};

struct row_expression_options {
    const struct relation *relation; /* whose columns it may name; NULL: none */
    const char *clause;              /* for errors: "check constraints", "DEFAULT expressions" */
    uint32_t type;                   /* casts the result, as an assignment does; 0: leaves it */
    int32_t typmod;                  /* with type; -1: none */
    const char *column_name;         /* with type, for the error; NULL: the expression is a condition */
    bool of_trigger;                 /* it reads two rows of the relation, old and then new */
    bool is_stored;                  /* row_expression_parse sets it */
    bool without_recipes;            /* it is a part of an index that lacks uses_recipes */
    enum edition_use edition_use;
    uint8_t edition; /* its own */
    /* Whose owner it belongs to (catalog/roles/effective_role.h). NULL: `relation`, if it is stored. */
    const struct relation *holder;
    struct zone_uses *zones; /* not NULL: the time zones that it uses are added there (catalog/indexes/zone_rules.h) */
};

struct row_expression_description {
    uint32_t type;
    int32_t typmod;
    bool immutable;           /* depends on the row alone */
    bool is_volatile;         /* may differ from row to row of one statement: random(), nextval() */
    const bool *used_columns; /* for each column of the relation */
    const char *name;         /* what a SELECT would call it */
    uint32_t collation;
    uint32_t corrections; /* corrections_of_expr; 0 with IN_CURRENT_EDITION */
};

struct row_expression;

/* The result lies in the arena. Subqueries, aggregates and parameters are errors. */
bool row_expression_bind(struct sql_txn *txn, const PgQuery__Node *node, const struct row_expression_options *options,
                         struct arena *arena, const struct row_expression **out, struct sql_error *err);
bool row_expression_parse(struct sql_txn *txn, const char *text, const struct row_expression_options *options,
                          struct arena *arena, const struct row_expression **out, struct sql_error *err);
const struct row_expression_description *row_expression_describe(const struct row_expression *expression);
bool row_expression_needs_session(
    const struct row_expression *expression); /* as a user's function does; NULL does not */
/* Whether the planner can prove it for every row that has no NULL at these positions. */
bool row_expression_holds_if_not_null(struct sql_txn *txn, const struct row_expression *condition, const int *columns,
                                      size_t count, bool *out, struct sql_error *err);
/* `row` has a value for each column of the relation. The result may point into the row, the expression or `scratch`. */
bool row_expression_eval(struct sql_txn *txn, const struct row_expression *expression, const struct value *row,
                         struct arena *scratch, struct value *out, struct sql_error *err);

/* The type that a type name means (not `serial`: that is the caller's). 42704 if there is none. */
bool query_resolve_type(struct sql_txn *txn, const PgQuery__TypeName *name, uint32_t *out_type, int32_t *out_typmod,
                        struct sql_error *err);

#endif
