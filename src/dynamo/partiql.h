/* partiql.h - DynamoDB's dialect of PartiQL: a statement as a tree, and the keys that its WHERE clause reaches.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   conditions and assignments become the trees of expression.h, with the request's parameters in place of "?".
 * Ownership: results lie in the context's arena and point into the request.
 * Threading: pure. */
#ifndef CAIRN_DYNAMO_PARTIQL_H
#define CAIRN_DYNAMO_PARTIQL_H

#include "dynamo/definition.h"
#include "dynamo/expression.h"

enum partiql_verb { PARTIQL_SELECT, PARTIQL_EXISTS, PARTIQL_INSERT, PARTIQL_UPDATE, PARTIQL_DELETE };

struct partiql_column {
    struct bytes name; /* the path from its last name on: a.b[0] is called b[0] */
    struct item_path path;
};

struct partiql_order {
    struct bytes name;
    bool descending;
};

struct partiql {
    enum partiql_verb verb;
    struct bytes table, index; /* index.p == NULL: none */
    struct partiql_column *columns;
    size_t column_count; /* 0: all attributes */
    const struct item_term *where;
    struct partiql_order order[2];
    size_t order_count;
    struct attribute item; /* of INSERT */
    struct item_actions update;
    enum returned returned;
};

/* ---- partiql_parse.c ---- */

/* Reads the members Statement and Parameters of a request. */
bool partiql_read(struct sql_context *context, struct bytes object, struct partiql *out);

/* ---- partiql_plan.c ---- */

struct key_bound {
    const struct attribute *value; /* NULL: there is no bound */
    bool inclusive;
};

/* The items with one hash key whose range key lies between two bounds. */
struct key_span {
    const struct attribute *hash;
    struct key_bound low, high;
};

/* Every item that a SELECT can return lies in these spans. They are disjoint, and in the order of the result. */
struct partiql_plan {
    bool scans; /* the condition leaves the hash key open, so there are no spans */
    struct key_span *spans;
    size_t count;
    bool hash_descending, range_descending;
};

bool partiql_plan(struct sql_context *context, const struct partiql *select, const struct dynamo_index *index,
                  struct partiql_plan *out);
/* Negative if the span is read before the item with these keys, 0 if it holds it. `range` is NULL if there is no range key. */
int partiql_compare_span(const struct partiql_plan *plan, const struct key_span *span, const struct attribute *hash,
                         const struct attribute *range);
/* Gives the key of the one item that the statement names. Fails unless WHERE sets each key of the table equal to a value. */
bool partiql_key(struct sql_context *context, const struct partiql *statement, const struct dynamo_index *primary,
                 struct attribute *out);
struct attribute partiql_project(struct arena *arena, const struct partiql *select, const struct attribute *item);

#endif
