/* json_path.h - the SQL/JSON path language.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose: a value of type jsonpath is its canonical text, which is parsed again where it is used. */
#ifndef CAIRN_SCALAR_SEARCH_JSON_PATH_H
#define CAIRN_SCALAR_SEARCH_JSON_PATH_H

#include "base/status.h"
#include "scalar/func/support.h"
#include "scalar/value/jsonb.h"

enum path_kind {
    /* predicates */
    PATH_OR,
    PATH_AND,
    PATH_EQUAL,
    PATH_NOT_EQUAL,
    PATH_LESS_OR_EQUAL,
    PATH_GREATER_OR_EQUAL,
    PATH_LESS,
    PATH_GREATER,
    PATH_STARTS_WITH,
    PATH_LIKE_REGEX,
    PATH_NOT,
    PATH_IS_UNKNOWN,
    PATH_EXISTS,
    /* arithmetic */
    PATH_ADD,
    PATH_SUBTRACT,
    PATH_MULTIPLY,
    PATH_DIVIDE,
    PATH_MODULO,
    PATH_PLUS,
    PATH_MINUS,
    /* the beginnings of a path */
    PATH_LITERAL,
    PATH_VARIABLE,
    PATH_ROOT,
    PATH_CURRENT,
    PATH_LAST,
    /* its steps */
    PATH_KEY,
    PATH_ANY_KEY,
    PATH_ANY_ELEMENT,
    PATH_ELEMENTS,
    PATH_DESCENDANTS,
    PATH_FILTER,
    PATH_TYPE,
    PATH_SIZE,
    PATH_ABS,
    PATH_FLOOR,
    PATH_CEILING,
    PATH_DOUBLE,
    PATH_KEYVALUE,
    PATH_DATETIME,
    /* the methods of PostgreSQL 17. `left` and `right` are the literals of a precision and a scale, or NULL */
    PATH_BIGINT,
    PATH_BOOLEAN,
    PATH_DECIMAL,
    PATH_INTEGER,
    PATH_NUMBER,
    PATH_STRING,
    PATH_DATE,
    PATH_TIME,
    PATH_TIME_TZ,
    PATH_TIMESTAMP,
    PATH_TIMESTAMP_TZ,
    PATH_SUBSCRIPT, /* `left`, or `left` to `right`. PATH_ELEMENTS has a list of them, joined by `next` */
};

struct path_node {
    enum path_kind kind;
    struct path_node *left, *right; /* the operands */
    struct path_node *next;         /* the step that is applied to each result */
    struct bytes text;              /* a key, a variable's name or a pattern; of a literal, its jsonb */
    uint32_t first, last;           /* the levels of PATH_DESCENDANTS; UINT32_MAX is `last` */
    unsigned flags;                 /* of a pattern: a bit for each letter of "ismxq" */
    unsigned height;                /* of the tree of its operands */
    struct call pattern;            /* keeps the compiled pattern */
};

struct json_path {
    struct path_node *root;
    bool strict;
};

bool json_path_parse(struct sql_context *context, struct bytes text, struct json_path *out);
static inline bool path_is_predicate(const struct path_node *node) { return node->kind <= PATH_EXISTS; }
const char *path_method_name(enum path_kind kind);
struct regex *path_regex(struct sql_context *context, struct path_node *node); /* NULL on error */
struct bytes json_of_number(struct arena *arena, struct value number);
struct bytes json_of_string(struct arena *arena, struct bytes text);
struct bytes json_of_constant(enum json_kind kind); /* null, false or true */

/* ---- json_path_run.c ---- */

struct path_items {
    struct bytes *items; /* jsonb, or moments (json_path_moment.h) */
    size_t count;
    bool first_only; /* set by the caller: one item is enough */
};

enum path_outcome { PATH_SUCCEEDED, PATH_BAD_DATA, PATH_FAILED }; /* the last two fill the error */

/* Runs a path as JSON_VALUE and its kin do, with the session's time zone. `variables` is an object, or empty. */
enum path_outcome json_path_apply(struct call *call, struct bytes target, struct bytes path, struct bytes variables,
                                  struct path_items *out);
bool path_items_to_array(struct sql_context *context, const struct bytes *items, size_t count, struct value *out);

/* ---- json_path_convert.c ---- */

/* Applies a method from PATH_BIGINT on. */
bool path_convert(struct sql_context *context, const struct path_node *method, struct bytes item, bool uses_zone,
                  struct bytes *out);

/* ---- json_path_stability.c ---- */

struct path_variable {
    const char *name;
    uint32_t type;
};

/* Whether the result may depend on the session's time zone. *out_gives_moment: an item may be a date or a time. */
bool json_path_needs_zone(const struct json_path *path, const struct path_variable *variables, size_t count,
                          bool *out_gives_moment);

#endif
