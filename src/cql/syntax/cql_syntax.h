/* cql_syntax.h - the tree of a CQL statement, and its parser.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: the tree lies in the arena that it was parsed into, and points into the text. Binding fills in the fields
 *            that are marked so, and a tree is bound once.
 * Threading: pure.
 * Errors:    42601 for bad syntax, 0A000 for what Cairn lacks, 22023 for the rest. */
#ifndef CAIRN_CQL_SYNTAX_CQL_SYNTAX_H
#define CAIRN_CQL_SYNTAX_CQL_SYNTAX_H

#include "cql/value/cql_value.h"

enum { CQL_NESTING_MAX = 64, CQL_MARKERS_MAX = 65535, CQL_NAME_BYTES_MAX = 1024 };

/* Adds a zeroed item to an array that only this macro has allocated, and gives a pointer to it. */
#define CQL_APPEND(arena, array, count) \
    ((array) = arena_grow(arena, array, count, sizeof(__typeof__(*(array)))), &(array)[(count)++])

enum token_kind {
    TOKEN_END,
    TOKEN_WORD,
    TOKEN_QUOTED_NAME,
    TOKEN_SYMBOL,
    TOKEN_INVALID,
    TOKEN_STRING, /* from here on, the kinds of constants */
    TOKEN_INTEGER,
    TOKEN_FLOAT,
    TOKEN_BOOLEAN,
    TOKEN_UUID,
    TOKEN_HEX,
    TOKEN_DURATION,
};

struct cql_name {
    const char *keyspace; /* NULL: not given */
    const char *name;
};

struct type_syntax {
    struct cql_name name; /* also "frozen", "list" and the like */
    bool quoted;
    struct type_syntax *parts;
    size_t part_count;
};

enum term_kind {
    TERM_CONSTANT,
    TERM_NULL,
    TERM_MARKER,
    TERM_LIST,
    TERM_SET,     /* also {}, which may be a map */
    TERM_MAP,     /* keys and values in turn */
    TERM_TUPLE,   /* also what follows IN */
    TERM_FIELDS,  /* of a user type */
    TERM_HINT,    /* (type) part */
    TERM_CAST,    /* CAST(part AS type) */
    TERM_CALL,    /* count(*) has no parts */
    TERM_COLUMN,  /* from here on, the terms that need a row */
    TERM_FIELD,   /* part.name */
    TERM_ELEMENT, /* part[part] */
    TERM_SLICE,   /* part[part..part]; an open end is TERM_NULL */
};

struct term {
    enum term_kind kind;
    enum token_kind literal;
    struct bytes source;
    struct bytes value;     /* a constant's text; once it is bound, its value */
    const char *name;       /* of a column, function, field or named marker */
    const char *field_name; /* of a part of TERM_FIELDS */
    struct term *parts;
    size_t part_count;
    struct type_syntax *named_type;
    size_t position; /* of a marker; once it is bound, of a column, a field or an aggregate */

    const struct cql_type *type; /* bound */
    const struct cql_function *function;
};

enum cql_operator {
    OP_EQ,
    OP_LT,
    OP_LE,
    OP_GT,
    OP_GE,
    OP_NE,
    OP_IN,
    OP_CONTAINS,
    OP_CONTAINS_KEY,
    OP_LIKE,
    OP_IS_NOT_NULL
};
extern const char *const cql_operator_names[];

/* A part of WHERE or of IF. */
struct predicate {
    struct term left, right;
    enum cql_operator op;
    bool enforced;                 /* bound: every row of the ranges that are read fulfils it */
    const struct cql_index *index; /* bound: the SAI or SASI index that serves it, whose analyzer applies; or NULL */
};

enum change_kind { CHANGE_SET, CHANGE_ADD, CHANGE_SUBTRACT, CHANGE_PREPEND, CHANGE_DELETE };
struct change {
    struct term target, value;
    enum change_kind kind;
};

struct selector {
    struct term term;
    const char *name; /* the alias; once it is bound, the name of the result's column */
};

struct ordering {
    const char *column;
    bool descending;
};

/* `name = value`, or `name = {key: value, …}`. */
struct cql_option {
    const char *name, *value; /* the value is NULL for a map */
    struct cql_option *entries;
    size_t entry_count;
};
struct cql_options {
    struct cql_option *at;
    size_t count;
};

struct column_syntax {
    const char *name, *new_name;
    struct type_syntax type;
    bool is_static;
};

enum statement_kind {
    STATEMENT_SELECT,
    STATEMENT_INSERT,
    STATEMENT_UPDATE,
    STATEMENT_DELETE,
    STATEMENT_BATCH,
    STATEMENT_USE,
    STATEMENT_TRUNCATE,
    STATEMENT_CREATE,
    STATEMENT_ALTER,
    STATEMENT_DROP,
    STATEMENT_DESCRIBE,
};
enum cql_subject {
    DESCRIBE_CLUSTER,
    DESCRIBE_KEYSPACES, /* these five list names */
    DESCRIBE_TABLES,
    DESCRIBE_TYPES,
    DESCRIBE_FUNCTIONS,
    DESCRIBE_AGGREGATES,
    DESCRIBE_SCHEMA, /* from here on, those that give statements */
    DESCRIBE_FULL_SCHEMA,
    DESCRIBE_KEYSPACE,
    DESCRIBE_ONLY_KEYSPACE,
    DESCRIBE_TABLE,
    DESCRIBE_INDEX,
    DESCRIBE_VIEW,
    DESCRIBE_TYPE,
    DESCRIBE_NAME, /* whatever has the name */
};
enum schema_target { TARGET_KEYSPACE, TARGET_TABLE, TARGET_TYPE, TARGET_INDEX, TARGET_VIEW };
enum alteration { ALTER_OPTIONS, ALTER_ADD, ALTER_DROP, ALTER_RENAME };
enum batch_kind { BATCH_LOGGED, BATCH_UNLOGGED, BATCH_COUNTER }; /* the protocol's numbers */

struct definition_syntax {
    enum schema_target target;
    enum alteration alteration;
    struct column_syntax *columns; /* also the fields of a type, and the column of an index */
    size_t column_count;
    const char **key;
    size_t key_count, partition_count;
    struct cql_options options;
    const char *index_name;
    const char *index_part;  /* "keys", "values", "entries", "full" or NULL */
    const char *index_class; /* or NULL */
    struct cql_name base;    /* of a materialized view */
    struct bytes source;     /* of a materialized view: the whole text that was parsed */
};

struct cql_statement {
    enum statement_kind kind;
    struct cql_name name; /* a keyspace's own name is in .keyspace */
    bool if_exists, if_not_exists;
    size_t marker_count; /* of the whole text */

    struct selector *selectors; /* none: all columns */
    size_t selector_count;
    bool json, distinct, allow_filtering;
    struct predicate *where, *conditions;
    size_t where_count, condition_count;
    struct ordering *group, *order; /* `order` is also CLUSTERING ORDER */
    size_t group_count, order_count;
    struct term *limit, *partition_limit, *ttl, *timestamp, *json_row; /* each may be NULL */
    bool default_unset;
    struct change *changes;
    size_t change_count;

    enum batch_kind batch;
    struct cql_statement *children;
    size_t child_count;
    struct definition_syntax definition;
    enum cql_subject subject;

    const struct cql_table *table; /* bound */
    struct cql_access *access;
    struct cql_selection *selection;
    bool changes_static, changes_regular, checks_static, checks_regular;
};

bool cql_parse(struct arena *arena, struct bytes text, struct cql_statement *out, struct sql_error *err);
bool cql_is_bare_name(const char *name); /* it is read as it is without quotes */
struct kind_text;
void cql_shape(struct bytes text, struct kind_text *out); /* the text with ? for its constants, and no comments */
/* Several statements, as definitions are stored. They are the children of `out`. */
bool cql_parse_script(struct arena *arena, struct bytes text, struct cql_statement *out, struct sql_error *err);

#endif
