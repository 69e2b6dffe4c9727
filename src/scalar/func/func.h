/* func.h - SQL functions, operators and aggregates, and how a call finds one.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the binder resolves a name and argument types to a struct function, by PostgreSQL's rules, and casts the
 *            arguments as the result says. The executor keeps one struct call for each call site.
 * Ownership: functions are static. A result may point into an argument, the context's arena or the call's arenas.
 * Threading: pure, but for functions marked FUNCTION_SESSION. A struct call is used by one thread at a time.
 * Errors:    false, with context->error filled.
 * Not here:  AND, OR, NOT, CASE, COALESCE, NULLIF, GREATEST, LEAST, IS ..., IN, ANY and ALL are expressions. */
#ifndef CAIRN_SCALAR_FUNC_FUNC_H
#define CAIRN_SCALAR_FUNC_FUNC_H

#include "scalar/value/value.h"

#define FUNCTION_PARAMETERS_MAX 8   /* declared */
#define FUNCTION_ARGUMENTS_MAX  100 /* passed to a variadic function */

enum function_kind {
    FUNCTION_SCALAR,
    FUNCTION_OPERATOR, /* called as a scalar is; with one parameter it is a prefix operator. LIKE is "~~" */
    FUNCTION_SET,      /* returns rows */
    FUNCTION_AGGREGATE,
    FUNCTION_WINDOW, /* only the signature is here: `variant` is an enum window_function, which the executor computes */
};

enum function_flag {
    FUNCTION_TAKES_NULL = 1,   /* otherwise a NULL argument gives NULL, no rows, or a row that the aggregate skips */
    FUNCTION_STABLE = 2,       /* constant within one statement only */
    FUNCTION_VOLATILE = 4,     /* never constant */
    FUNCTION_VARIADIC = 8,     /* the last parameter stands for one or more arguments */
    FUNCTION_SESSION = 16,     /* uses context->txn and may wait: runs in the session's fiber only */
    FUNCTION_ORDERED_SET = 32, /* f(a) WITHIN GROUP (ORDER BY b) is resolved as f(a, b), and fed in that order */
    FUNCTION_ROUTINE = 1024,   /* a user's: `variant` is its oid, and each call site has a struct of its own */
    FUNCTION_HIDDEN = 1 << 12, /* the binder puts it in the place of another; no name finds it */
    /* Immutable here, but stable in PostgreSQL. A new index can't use it; those of earlier releases may. */
    FUNCTION_DECLARED_STABLE = 1 << 13,
    /* It costs far more than a hash of its first argument, and equal arguments give the same result. So a batch computes it once
     * for each distinct row. */
    FUNCTION_COSTLY = 1 << 14,
    FUNCTION_CONSTANT_TIME = 1 << 15, /* whatever the size of its arguments */
    FUNCTION_APPENDS = 1 << 16, /* to the array that is its first argument: an element, or those of another array */
};

/* Set on an operator that means no more than value_compare_as on its arguments, which share a representation. Such an
 * operator can drive an index scan, a hash join or a merge join. */
enum comparison { COMPARE_NONE, COMPARE_EQ, COMPARE_NE, COMPARE_LT, COMPARE_LE, COMPARE_GT, COMPARE_GE };

enum window_function {
    WINDOW_ROW_NUMBER,
    WINDOW_RANK,
    WINDOW_DENSE_RANK,
    WINDOW_PERCENT_RANK,
    WINDOW_CUME_DIST,
    WINDOW_NTILE,
    WINDOW_LAG,
    WINDOW_LEAD,
    WINDOW_FIRST_VALUE,
    WINDOW_LAST_VALUE,
    WINDOW_NTH_VALUE,
};

/* One call site in one execution. The caller zeroes it, and fills all but `cache`. */
struct call {
    struct sql_context *context;
    const struct function *function;
    const uint32_t *argument_types; /* as resolved */
    size_t argument_count;
    uint32_t result_type;
    struct arena *cache_arena; /* lives as long as this struct; NULL turns caching off */
    struct arena *state_arena; /* aggregates and sets only: lives as long as their states */
    void *cache;               /* the function's own: a compiled pattern */
};

/* Rows for an aggregate, each with its own state. */
struct aggregate_batch {
    struct value *const *groups; /* the state of row r is at groups[r] + state_slot. NULL: the row is skipped */
    size_t state_slot;
    const struct value *const *arguments; /* arguments[argument][row] */
    size_t count;
    /* If the rows have few states, there may also be runs. Run i has rows of one state: their numbers lie in run_rows, from
     * run_ends[i - 1], or 0, up to run_ends[i]. One state may have several runs, so they do not keep its rows in order. */
    size_t run_count;
    const size_t *run_ends;
    const uint16_t *run_rows; /* NULL: one run of all rows */
};

/* An aggregate's state is `state_count` values, zeroed at first. Like all values they can be copied or sent to
 * another node, to be given to `combine` there as `other`. */
struct aggregate {
    size_t state_count;
    bool (*step)(struct call *call, struct value *state, const struct value *arguments); /* copies what it keeps */
    bool (*combine)(struct call *call, struct value *state, const struct value *other);  /* NULL if it has none */
    /* Leaves the state usable, as a window needs. The result may point into the state until the next step. */
    bool (*finish)(struct call *call, const struct value *state, struct value *out);
    /* Optional: does what `step` would do for each row in order. It skips rows with a NULL argument itself. */
    bool (*step_all)(struct call *call, struct aggregate_batch batch);
};

/* Zeroed before the first row of each set. */
struct set_state {
    int64_t position;
    struct value current;
    void *data; /* in call->state_arena */
    bool done;  /* set by `next` in place of giving a row */
};

struct function_column {
    const char *name;
    uint32_t type;
    uint32_t collation;
};

struct function {
    const char *name;
    enum function_kind kind;
    unsigned flags;
    uint32_t result;
    uint32_t parameters[FUNCTION_PARAMETERS_MAX]; /* ends at the first TYPE_NONE */
    enum comparison comparison;
    int variant; /* tells apart the functions that share an implementation */
    bool (*scalar)(struct call *call, const struct value *arguments, struct value *out);
    /* Optional: out[i] = f(columns[0][i], columns[1][i]) for i below count. It handles NULL itself. */
    bool (*batch)(struct call *call, const struct value *const *columns, size_t count, struct value *out);
    /* Gives the next row of a set: one value, or one for each of `columns`. The arguments are the same each time. */
    bool (*next)(struct call *call, const struct value *arguments, struct set_state *state, struct value *row);
    const struct aggregate *aggregate;
    /* The named results of a set, ended by a NULL name; else NULL. If there are several, `result` is TYPE_RECORD. A
     * column of TYPE_ANYELEMENT has the element type of the first argument. */
    const struct function_column *columns;
    const uint32_t *routine_parameters; /* of FUNCTION_ROUTINE, in place of `parameters`: one for each argument */
    uint32_t collation;                 /* of FUNCTION_ROUTINE: that of the call's arguments, which its variables get */
    /* Optional: as `batch` for the first rows, as long as they are quick and can't fail. Returns how many it has computed. */
    size_t (*prefix)(struct call *call, const struct value *const *columns, size_t count, struct value *out);
};

static inline bool function_same(const struct function *a, const struct function *b)
{
    return a == b || (a != NULL && b != NULL && (a->flags & b->flags & FUNCTION_ROUTINE) != 0 &&
                      a->variant == b->variant && a->collation == b->collation);
}

/* Calls a scalar function or an operator. `out` must not be one of the arguments. */
static inline bool function_call(struct call *call, const struct value *arguments, struct value *out)
{
    if ((call->function->flags & FUNCTION_TAKES_NULL) == 0) {
        for (size_t i = 0; i < call->argument_count; i++) {
            if (!arguments[i].null) continue;
            *out = value_null();
            return true;
        }
    }
    return call->function->scalar(call, arguments, out);
}

struct resolved_call {
    const struct function *function;
    uint32_t result_type;
    /* In the context's arena. The binder casts each argument to its type here; an implicit cast exists. */
    uint32_t *argument_types;
};

/* Pass TYPE_UNKNOWN for quoted literals, NULL and untyped parameters. count(*) has no arguments. Errors are 42883
 * (none fits), 42725 (several do), 42804, and 0A000 for a function of PostgreSQL that Cairn lacks. */
bool function_resolve(struct sql_context *context, const char *name, const uint32_t *types, size_t count,
                      struct resolved_call *out);
/* The same among users' functions that take `count` arguments, and the built-in ones if `with_built_in`. */
bool function_resolve_among(struct sql_context *context, const char *name, bool with_built_in,
                            const struct function *routines, size_t routine_count, const uint32_t *types, size_t count,
                            struct resolved_call *out);
/* `left` is TYPE_NONE for a prefix operator, which then has one argument. */
bool operator_resolve(struct sql_context *context, const char *name, uint32_t left, uint32_t right,
                      struct resolved_call *out);
/* The type of a UNION column, CASE, COALESCE, ARRAY or VALUES; `construct` names it in error 42804. */
bool common_type(struct sql_context *context, const char *construct, const uint32_t *types, size_t count,
                 uint32_t *out);

/* The first function of this name, or NULL: tells an aggregate or a set before the arguments are bound. */
const struct function *function_named(const char *name);
/* For f(name => value): the parameter's position, or -1; and the text of the default at a position, or NULL. */
int function_parameter_position(const char *function, const char *parameter);
const char *function_parameter_default(const char *function, size_t position);

/* For sql/built_in, which lists all tables of functions. It keeps the array. */
void functions_register(const struct function *const *all, size_t count);

/* Every function has a number, from 0, which is the same in all processes of one build. */
const struct function *function_at(size_t number); /* NULL past the end */
size_t function_number(const struct function *function);
size_t function_parameter_count(const struct function *function);

/* Entries of a table of functions, which ends with {0} and is listed in sql/built_in. After the result type comes the
 * list of parameter types in parentheses, and then any other fields: `.flags = FUNCTION_STABLE`. */
#define FUNCTION_LIST(...) \
    {                      \
        __VA_ARGS__        \
    }
#define SQL_FUNCTION(sql_name, implementation, result_type, types, ...)                             \
    {                                                                                               \
        .name = sql_name, .kind = FUNCTION_SCALAR, .scalar = implementation, .result = result_type, \
        .parameters = FUNCTION_LIST types, __VA_ARGS__                                              \
    }
#define SQL_OPERATOR(sql_name, implementation, result_type, types, ...)                               \
    {                                                                                                 \
        .name = sql_name, .kind = FUNCTION_OPERATOR, .scalar = implementation, .result = result_type, \
        .parameters = FUNCTION_LIST types, __VA_ARGS__                                                \
    }
#define SQL_SET(sql_name, implementation, result_type, types, ...)                             \
    {                                                                                          \
        .name = sql_name, .kind = FUNCTION_SET, .next = implementation, .result = result_type, \
        .parameters = FUNCTION_LIST types, __VA_ARGS__                                         \
    }
#define SQL_AGGREGATE(sql_name, implementation, result_type, types, ...)                                     \
    {                                                                                                        \
        .name = sql_name, .kind = FUNCTION_AGGREGATE, .aggregate = &(implementation), .result = result_type, \
        .parameters = FUNCTION_LIST types, __VA_ARGS__                                                       \
    }

#endif
