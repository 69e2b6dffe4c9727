/* routine.h - the definitions of functions, procedures and triggers, and what runs them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Ownership: a definition lies in the arena of its object.
 * Threading: one shard. See src/sql/procedure/README.md. */
#ifndef CAIRN_SQL_CATALOG_OBJECTS_ROUTINE_H
#define CAIRN_SQL_CATALOG_OBJECTS_ROUTINE_H

#include "scalar/func/func.h"
#include "sql/catalog/schema.h"

struct PgQuery__Node;

/* The oids of pg_language. */
enum routine_language { LANGUAGE_SQL = 14, LANGUAGE_PLPGSQL = 13100 };
/* The letters of pg_proc.proargmodes and provolatile. */
enum parameter_mode { MODE_IN = 'i', MODE_OUT = 'o', MODE_INOUT = 'b', MODE_VARIADIC = 'v', MODE_TABLE = 't' };
enum volatility { ROUTINE_IMMUTABLE = 'i', ROUTINE_STABLE = 's', ROUTINE_VOLATILE = 'v' };

struct routine_parameter {
    const char *name; /* empty if it has none */
    uint32_t type;
    int32_t domain; /* the modifier that names one, or -1 */
    enum parameter_mode mode;
    const char *default_sql; /* or NULL */
};

struct routine_setting {
    const char *name, *value;
};

struct routine {
    enum routine_language language;
    const char *body;
    bool body_resolved; /* it was written as RETURN or BEGIN ATOMIC, and is stored as a view's query is */
    struct routine_parameter *parameters;
    size_t parameter_count;
    uint32_t result;
    int32_t result_domain;
    uint32_t result_relation; /* not 0: `result` is TYPE_RECORD, with the columns of this table or view */
    bool is_procedure, returns_set, strict, leakproof, security_definer;
    enum volatility volatility;
    char parallel;
    const char *cost, *rows; /* as written; NULL: the default */
    struct routine_setting *settings;
    size_t setting_count;
    const char *owner; /* who created it, as whom SECURITY DEFINER runs */
    uint64_t owner_role;
    bool restricted; /* PUBLIC may not call it: only administrators, and the roles in its object's grants */

    /* Of an aggregate; else step_oid is 0. */
    uint32_t step_oid, final_oid, state_type;
    const char *step_name, *final_name; /* of built-in functions, whose oids are not stable; the oid is then 1 */
    const char *initial_state;          /* or NULL */
};

/* The resolved statements of a view, a policy or a routine; else NULL. */
static inline const char *object_statements(const struct relation *object)
{
    return object->routine != NULL && object->routine->body_resolved ? object->routine->body : object->view_sql;
}

static inline bool parameter_is_input(const struct routine_parameter *parameter)
{
    return parameter->mode != MODE_OUT && parameter->mode != MODE_TABLE;
}
static inline bool parameter_is_output(const struct routine_parameter *parameter)
{
    return parameter->mode != MODE_IN && parameter->mode != MODE_VARIADIC;
}
/* CALL has an argument for an OUT parameter too. */
static inline bool parameter_is_passed(const struct routine *routine, const struct routine_parameter *parameter)
{
    return routine->is_procedure || parameter_is_input(parameter);
}

bool type_is_polymorphic(uint32_t type);
/* What a declared type stands for in a call with these arguments, one for each passed parameter; or TYPE_NONE. */
uint32_t routine_actual_type(const struct routine *routine, uint32_t declared, const uint32_t *argument_types);
size_t routine_input_types(const struct routine *routine, uint32_t out[FUNCTION_ARGUMENTS_MAX]);
/* The fields of its result, ended by a NULL name; NULL if it is no row, or a record of unknown fields. */
const struct function_column *routine_result_columns(struct sql_names *names, const struct routine *routine,
                                                     const uint32_t *argument_types, struct arena *arena);
const char *routine_signature(struct sql_context *context, const struct relation *object); /* "f(integer)" */

/* Completes a call that has been resolved to the routine, which is no aggregate. */
bool routine_describe_call(struct sql_context *context, const struct routine *routine, struct resolved_call *call);
/* The same for an aggregate (user_aggregate.c). */
bool aggregate_describe_call(struct sql_context *context, const struct routine *routine, struct resolved_call *call);
/* Finds the transition or final function of an aggregate: the routine `oid`, or if that is 0 any function of the name. */
bool aggregate_find_function(struct sql_context *context, uint32_t oid, const char *schema, const char *name,
                             const uint32_t *types, size_t count, struct resolved_call *out);

/* The routines of this name: in the namespace, or if that is NULL in those of search_path, in that order. */
const struct relation *const *schema_find_routines(struct sql_names *names, struct arena *arena,
                                                   const char *namespace_name, const char *name, size_t *out_count);
const struct relation *schema_find_routine(struct sql_names *names, struct arena *arena, const char *namespace_name,
                                           const char *name, const uint32_t *input_types, size_t count); /* or NULL */

/* The bits of pg_trigger.tgtype. */
enum trigger_type {
    TRIGGER_ROW = 1,
    TRIGGER_BEFORE = 2,
    TRIGGER_INSERT = 4,
    TRIGGER_DELETE = 8,
    TRIGGER_UPDATE = 16,
    TRIGGER_TRUNCATE = 32,
    TRIGGER_INSTEAD = 64,
};
/* The letters of pg_trigger.tgenabled. */
enum trigger_state { TRIGGER_ON_ORIGIN = 'O', TRIGGER_DISABLED = 'D', TRIGGER_ON_REPLICA = 'R', TRIGGER_ALWAYS = 'A' };

struct trigger {
    uint32_t oid;
    const char *name, *comment;
    uint32_t routine_oid; /* below OID_FIRST_USER: see built_in_trigger_named */
    unsigned type;
    enum trigger_state state;
    int16_t *column_numbers; /* UPDATE OF */
    size_t column_count;
    const char *when_sql;              /* or NULL; it names columns as old.x and new.x */
    const struct row_expression *when; /* bound by storage at its first use */
    const char **arguments;
    size_t argument_count;
    const char *old_table, *new_table; /* REFERENCING; or NULL */
    bool is_constraint, deferrable, initially_deferred;
    uint32_t parent_oid; /* in a partition: the trigger of its parent that it is a copy of; else 0 */
};

const char *trigger_event_name(unsigned event);                                /* "INSERT" */
const char *trigger_timing_name(const struct trigger *trigger);                /* "BEFORE" */
struct trigger *trigger_named(const struct relation *table, const char *name); /* or NULL */

/* One call of a trigger's function. */
struct trigger_call {
    const struct relation *table;
    const struct trigger *trigger;
    unsigned event;                               /* TRIGGER_INSERT, and so on */
    const struct value *old_row, *new_row;        /* NULL where there is none */
    struct transition_table *old_rows, *new_rows; /* NULL: no rows */
    const bool *assigned;                         /* before a row's UPDATE: the columns in SET, or NULL if unknown */
};

/* What runs routines. sql/procedure fills it. */
struct routine_runner {
    /* The members `scalar` and `next` of a struct function with FUNCTION_ROUTINE. */
    bool (*call)(struct call *call, const struct value *arguments, struct value *out);
    bool (*next)(struct call *call, const struct value *arguments, struct set_state *state, struct value *row);
    /* *out_row is what a BEFORE ROW trigger has returned, in the arena; NULL if the row is to be left alone. */
    bool (*fire)(struct sql_txn *txn, const struct trigger_call *call, struct arena *arena, struct value **out_row,
                 struct sql_error *err);
    bool (*fire_event)(struct sql_txn *txn, uint32_t routine_oid, const char *event, const char *tag,
                       struct sql_error *err);
    /* The trigger functions that are written in C. They have PostgreSQL's oids. */
    uint32_t (*built_in_trigger_named)(const char *name); /* or 0 */
    const char *(*built_in_trigger_name)(uint32_t oid);   /* or NULL */
    /* Checks the syntax of a body, and the names and types of one in SQL. */
    bool (*validate)(struct sql_txn *txn, const struct relation *object, struct sql_error *err);
    bool (*run_do)(struct sql_txn *txn, const struct PgQuery__Node *statement, struct sql_error *err);
    int (*trigger_depth)(const struct sql_txn *txn);
    void (*session_free)(struct sql_txn *txn);
};

void routine_runner_register(const struct routine_runner *runner); /* for sql/built_in */
const struct routine_runner *routine_runner(void);

#endif
