/* expression.h - DynamoDB's conditions, projections and updates: their trees, and what they do to an item.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:   the readers take a request's expression, or the older parameter that says the same in JSON, and give one tree
 *            for both. They check all that can be known without an item.
 * Ownership: trees and results lie in the context's arena. No function changes the item that it is given.
 * Threading: pure. */
#ifndef CAIRN_DYNAMO_EXPRESSION_H
#define CAIRN_DYNAMO_EXPRESSION_H

#include "dynamo/attribute.h"

struct path_step {
    struct bytes name; /* p == NULL: the step goes into a list */
    uint32_t position;
};

/* Such as a.b[2]. The first step is a name. */
struct item_path {
    struct path_step *steps;
    size_t count;
};

enum term_kind {
    /* operands */
    TERM_PATH,
    TERM_VALUE,
    TERM_SIZE,
    TERM_IF_NOT_EXISTS,
    TERM_LIST_APPEND,
    TERM_PLUS,
    TERM_MINUS,
    /* conditions */
    TERM_EQUAL,
    TERM_NOT_EQUAL,
    TERM_LESS,
    TERM_LESS_OR_EQUAL,
    TERM_GREATER,
    TERM_GREATER_OR_EQUAL,
    TERM_BETWEEN,
    TERM_BEGINS_WITH,
    TERM_IN,
    TERM_CONTAINS,
    TERM_NOT_CONTAINS, /* of the older parameters: false where the attribute is missing */
    TERM_EXISTS,
    TERM_NOT_EXISTS,
    TERM_HAS_TYPE,
    TERM_AND,
    TERM_OR,
    TERM_NOT,
};

struct item_term {
    enum term_kind kind;
    struct item_path path;
    struct attribute value;
    struct item_term *arguments;
    size_t count;
};

enum action_kind { ACTION_SET, ACTION_REMOVE, ACTION_ADD, ACTION_DELETE, ACTION_KEEP /* of a projection */ };

struct item_action {
    enum action_kind kind;
    struct item_path path;
    struct item_term operand; /* of SET, ADD and DELETE */
};

/* An update or a projection, sorted by path. No path is part of another. */
struct item_actions {
    struct item_action *list;
    size_t count;
};

/* What a write gives back of its item. */
enum returned { RETURN_NONE, RETURN_ALL_OLD, RETURN_UPDATED_OLD, RETURN_ALL_NEW, RETURN_UPDATED_NEW };

/* ---- reading a request (expression_request.c) ---- */

struct placeholders {
    struct bytes object; /* jsonb; p == NULL: none were given */
    bool *used;
};

struct expression_reader {
    struct sql_context *context;
    struct bytes request;
    struct placeholders names, values;
    struct attribute *read_values;            /* for each of `values` that is used */
    const char *expression_seen, *older_seen; /* a parameter of each kind: a request may not mix them */
    bool older_condition_seen;
};

bool expression_reader_init(struct expression_reader *reader, struct sql_context *context, struct bytes request);
/* Fails if a placeholder is unused, or if both kinds of parameters were given. */
bool expression_reader_finish(const struct expression_reader *reader);

enum condition_role { CONDITION_OF_WRITE, CONDITION_OF_KEY, CONDITION_OF_QUERY, CONDITION_OF_SCAN };
/* *out is NULL, and out->count 0, if the request has none. */
bool expression_read_condition(struct expression_reader *reader, enum condition_role role,
                               const struct item_term **out);
bool expression_read_projection(struct expression_reader *reader, struct item_actions *out);
bool expression_read_update(struct expression_reader *reader, struct item_actions *out);
/* Fails if two paths overlap. `parameter` is for messages. */
bool expression_sort_actions(struct item_actions *actions, const char *parameter, struct sql_error *err);

/* ---- the text of expressions (expression_parse.c). `parameter` is for messages. ---- */

bool expression_parse_condition(struct expression_reader *reader, const char *parameter, struct bytes text,
                                struct item_term *out);
bool expression_parse_projection(struct expression_reader *reader, struct bytes text, struct item_actions *out);
bool expression_parse_update(struct expression_reader *reader, struct bytes text, struct item_actions *out);
/* Checks the types and the order of the constant arguments. `name` is the operator as the client wrote it. */
bool expression_check_constants(const struct item_term *term, struct bytes name, struct sql_error *err);
/* A call of a function is begun, then given its arguments, then checked. */
bool expression_begin_call(struct bytes name, bool in_update, struct item_term *out, struct sql_error *err);
bool expression_check_call(const struct item_term *call, struct sql_error *err);
void expression_add_argument(struct arena *arena, struct item_term *term, const struct item_term *argument);
struct item_action *expression_add_action(struct arena *arena, struct item_actions *actions, enum action_kind kind);

/* ---- evaluation (expression_apply.c) ---- */

bool condition_holds(const struct item_term *condition, const struct attribute *item); /* the item may be NULL */
bool condition_names(const struct item_term *condition, struct bytes name); /* whether a path begins with it */
/* Turns "1 < a" into "a > 1". */
struct item_term condition_with_path_first(struct arena *arena, const struct item_term *condition);
const struct attribute *item_follow(const struct item_path *path, const struct attribute *item); /* or NULL */
struct attribute item_project(struct arena *arena, const struct item_actions *paths, const struct attribute *item);
bool item_update(struct sql_context *context, const struct item_actions *update, const struct attribute *item,
                 struct attribute *out);

#endif
