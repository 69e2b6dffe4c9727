/* routine.h - the DDL of functions, procedures and triggers.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_ROUTINES_ROUTINE_H
#define CAIRN_SQL_DDL_ROUTINES_ROUTINE_H

#include "sql/catalog/objects/routine.h"
#include "sql/ddl/ddl_internal.h"

/* ---- routine.c ---- */

/* The command tag if the statement is about a routine or a trigger; else NULL. */
const char *routine_statement_tag(struct ddl *ddl, const PgQuery__Node *node);
bool routine_statement_run(struct ddl *ddl, const PgQuery__Node *node);
/* *out is NULL if it is missing and that is fine. */
bool ddl_find_routine(struct ddl *ddl, PgQuery__ObjectType type, const PgQuery__ObjectWithArgs *syntax, bool missing_ok,
                      const struct relation **out);
bool move_routine(struct ddl *ddl, struct relation *object, const char *schema, const char *name); /* NULL: it stays */
/* Whether its parameters, its result or an aggregate's parts name the object. ddl->examined is the routine's object. */
bool routine_needs(struct ddl *ddl, const struct routine *routine, const struct relation *object, bool *out);
/* Drops another object, or its triggers, if they need this one, which is being dropped. */
bool drop_routine_users(struct ddl *ddl, const struct relation *object, uint32_t user_oid);

/* ---- create_routine.c ---- */

bool create_routine(struct ddl *ddl, const PgQuery__CreateFunctionStmt *node);
struct relation *routine_new(struct ddl *ddl, PgQuery__Node *const *names, size_t count); /* NULL: failed */
bool routine_add_parameter(struct ddl *ddl, struct relation *object, const PgQuery__FunctionParameter *node);
bool routine_define(struct ddl *ddl, struct relation *object, bool replace); /* stores what routine_new has begun */
/* A type in a signature. For a table it gives TYPE_RECORD, and sets *out_relation, if that is not NULL. */
bool routine_find_type(struct ddl *ddl, const PgQuery__TypeName *name, uint32_t *out, int32_t *out_domain,
                       uint32_t *out_relation);
bool routine_apply_option(struct ddl *ddl, struct relation *object, const PgQuery__DefElem *option);
/* Stores a routine that is new or edited, and the tables that use it. */
bool routine_store(struct ddl *ddl, struct relation *object);

/* ---- create_aggregate.c ---- */

bool create_aggregate(struct ddl *ddl, const PgQuery__DefineStmt *node);

/* ---- trigger.c ---- */

bool create_trigger(struct ddl *ddl, const PgQuery__CreateTrigStmt *node);
/* `names` are those of the table and then the trigger's. *out is NULL if it is missing and that is fine. */
bool trigger_edit(struct ddl *ddl, const PgQuery__RangeVar *table, const char *name, bool missing_ok,
                  struct relation **out_table, struct trigger **out);
bool trigger_store(struct ddl *ddl, struct relation *table); /* after one was added or renamed */
bool drop_trigger(struct ddl *ddl, uint32_t table_oid, const char *name);
bool command_sets_trigger_state(const PgQuery__AlterTableCmd *command);
bool set_trigger_state(struct ddl *ddl, struct relation *table, const PgQuery__AlterTableCmd *command);
/* The first trigger that names the column, or NULL. */
bool trigger_using_column(struct ddl *ddl, const struct relation *table, int column, const struct trigger **out);

/* ---- drop.c, stored_text.c ---- */

/* A dependent is about to go too: that needs CASCADE, unless the statement drops its owner anyway. */
bool may_cascade(struct ddl *ddl, const char *target, const char *dependent, uint32_t owner_oid);
const char *ddl_describe(struct ddl *ddl, const struct relation *object); /* "table t" */
/* Keeps others from renaming or dropping the types, sequences and routines that new resolved statements name. */
bool statements_lock_named(struct ddl *ddl, const char *text);
/* Rewrites the calls of a routine that is about to be renamed or moved. */
bool texts_rename_routine(struct ddl *ddl, const struct relation *routine, const char *to_schema, const char *to_name);

#endif
