/* json_syntax.h - the syntax of SQL/JSON, in a tree of PostgreSQL 15's grammar.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   lower_json.c rewrites each construct into a call of its reserved name. The arguments are its expressions, types and
 *            clauses in the order of the text. A clause is a named argument whose value is an enum json_clause:
 *
 *                JSON_VALUE(doc, '$[$n]' PASSING 2 AS n RETURNING int)
 *                "\xffjson_value"("\xff" => START, (doc), ('$[$n]'), "\xff" => PASSING, (2), "n" => AS,
 *                                 "\xff" => RETURNING, CAST(NULL AS int))
 *
 *            So whatever walks a tree, as a rename does, finds the expressions and types without knowing of SQL/JSON. The clauses
 *            after the ORDER BY of JSON_ARRAYAGG are the arguments of a last sort key. The binder and the printer read all that
 *            back with json_syntax_read.
 * Threading: pure. */
#ifndef CAIRN_SQL_PARSE_JSON_SYNTAX_H
#define CAIRN_SQL_PARSE_JSON_SYNTAX_H

#include "scalar/search/sql_json.h"
#include "sql/parse/lower.h"
#include "sql/parse/parse.h"

#define JSON_PREDICATE_NAME SQL_RESERVED("is json ") /* two digits follow: the enum json_shape, and 1 for unique keys */

enum json_form {
    FORM_JSON,
    FORM_SCALAR,
    FORM_SERIALIZE,
    FORM_OBJECT,
    FORM_ARRAY,
    FORM_OBJECTAGG,
    FORM_ARRAYAGG,
    FORM_EXISTS,
    FORM_VALUE,
    FORM_QUERY,
    FORM_TABLE,
    FORM_PREDICATE,
    /* In JSON_TABLE. A column is also FORM_EXISTS, or FORM_VALUE until its type or its clauses make it a query. */
    FORM_ORDINALITY,
    FORM_NESTED,
    FORM_NONE,
};
extern const char *const json_form_names[FORM_PREDICATE]; /* in lower case */

enum json_format { FORMAT_NOT_GIVEN, FORMAT_JSON, FORMAT_UTF8, FORMAT_UTF16, FORMAT_UTF32 };

enum json_clause {
    CLAUSE_START,
    CLAUSE_IS_QUERY, /* the expression before it is the query of JSON_ARRAY */
    CLAUSE_PASSING,
    CLAUSE_AS,        /* has the name of the variable or path before it */
    CLAUSE_RETURNING, /* a type follows */
    CLAUSE_NULL_ON_NULL,
    CLAUSE_ABSENT_ON_NULL,
    CLAUSE_WITH_UNIQUE,
    CLAUSE_WITHOUT_UNIQUE,
    CLAUSE_KEEP_QUOTES,
    CLAUSE_OMIT_QUOTES,
    CLAUSE_ON_EMPTY, /* these two follow their behavior */
    CLAUSE_ON_ERROR,
    CLAUSE_COLUMN, /* has its name. A type or CLAUSE_ORDINALITY follows */
    CLAUSE_ORDINALITY,
    CLAUSE_EXISTS,
    CLAUSE_PATH,   /* a path follows */
    CLAUSE_NESTED, /* the same */
    CLAUSE_END_OF_COLUMNS,
    CLAUSE_FORMAT = 32,   /* plus an enum json_format */
    CLAUSE_WRAPPER = 48,  /* plus an enum json_wrapper */
    CLAUSE_BEHAVIOR = 64, /* plus an enum json_behavior. An expression follows DEFAULT */
};

struct json_input {
    const PgQuery__Node *node;
    enum json_format format;
    const char *name; /* of a variable */
};

struct json_inputs {
    struct json_input *items;
    size_t count;
};

struct json_response {
    bool given;
    enum json_behavior behavior;
    const PgQuery__Node *value; /* of DEFAULT */
    int location;
};

/* A construct, or an item of COLUMNS. */
struct json_syntax {
    enum json_form form;
    int location;
    bool is_plain;               /* it has the syntax of an ordinary call */
    struct json_inputs operands; /* keys and values alternate. The path is not among them */
    const PgQuery__Node *path;   /* or NULL */
    const char *name;            /* of a column or a path, or NULL */
    struct json_inputs variables;
    const PgQuery__TypeName *type; /* or NULL */
    enum json_format type_format;
    size_t order_count; /* how many of the call's sort keys the user wrote */
    bool is_query, skips_nulls, unique_keys;
    enum json_shape shape;
    bool has_wrapper, has_quotes, omits_quotes;
    enum json_wrapper wrapper;
    struct json_response responses[2];           /* by enum json_event */
    struct json_syntax *columns, *next, *parent; /* the items of COLUMNS are a list */
};

/* The pass (lower.h), and what parse.c does with each node afterwards. */
bool lower_json(struct edited_text *edited, struct sql_error *err);
void json_syntax_finish(PgQuery__Node *node);

/* Which construct a call is, or FORM_NONE. A call such as json_value(a, b) is one only if it finds no function of a user. */
enum json_form json_form_of(const PgQuery__FuncCall *call);
bool json_is_predicate(const PgQuery__Node *node);
const PgQuery__FuncCall *json_table_of(const PgQuery__RangeFunction *item); /* or NULL */

/* For a call that has a form. NULL if it has parts that the construct does not take, such as OVER. */
const struct json_syntax *json_syntax_read(struct arena *arena, const PgQuery__FuncCall *call);

#endif
