/* ddl.h - statements that create, alter and drop objects.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: the session's fiber, inside its transaction.
 * Errors:    false; the session then rolls the statement back, so nothing here undoes its own work. */
#ifndef CAIRN_SQL_DDL_DDL_H
#define CAIRN_SQL_DDL_DDL_H

#include "sql/catalog/schema.h"
#include "sql/parse/parse.h"

struct relation;
struct schema_view;
struct sql_txn;

/* Writes the command tag, of at most COMMAND_TAG_BYTES. A statement that Cairn lacks is error 0A000. */
bool ddl_run(struct sql_txn *txn, PgQuery__Node *node, char *out_tag, struct sql_error *err);
const char *ddl_statement_tag(struct sql_txn *txn, const PgQuery__Node *node); /* NULL for such a statement */

bool ddl_before_commit(struct sql_txn *txn, struct sql_error *err); /* ON COMMIT of temporary tables */
bool ddl_drop_temporary(struct sql_txn *txn, struct sql_error *err);

/* The relation that a name means, or error 42P01. With missing_ok, *out is NULL after a notice instead. */
bool ddl_find_relation(struct sql_txn *txn, const PgQuery__RangeVar *name, bool missing_ok, const struct relation **out,
                       struct sql_error *err);

const char *ddl_role_name(struct sql_txn *txn, const PgQuery__RoleSpec *role); /* "public" for PUBLIC */

/* The value of an option such as `FORMAT csv` as text; NULL if it has none, or it is a list. */
const char *option_text(const PgQuery__DefElem *option, struct arena *arena);
bool option_bool(const PgQuery__DefElem *option, struct arena *arena, bool *out, struct sql_error *err);

/* Resolves the SQL that earlier versions stored, in objects that were just loaded. Fails only if it is cancelled. */
bool ddl_resolve_old_object(struct sql_txn *txn, struct schema_view *view, struct relation *object,
                            struct sql_error *err);

const char *ddl_kind_name(enum object_kind kind);

#endif
