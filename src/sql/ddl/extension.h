/* extension.h - CREATE, ALTER and DROP EXTENSION.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_EXTENSION_H
#define CAIRN_SQL_DDL_EXTENSION_H

#include "sql/ddl/ddl_internal.h"

bool create_extension(struct ddl *ddl, const PgQuery__CreateExtensionStmt *node);
bool update_extension(struct ddl *ddl, const PgQuery__AlterExtensionStmt *node);
bool move_extension(struct ddl *ddl, const char *name, const char *schema);
/* *out is NULL if it is missing and that is fine. */
bool ddl_find_extension(struct ddl *ddl, const char *name, bool missing_ok, const struct relation **out);
/* Keeps others from dropping or moving the extension of this name, which may be NULL, until they can see its new user. */
bool ddl_lock_extension(struct ddl *ddl, const char *name);

/* A name in stored text: of a function, an operator or a type, with its schema. */
struct member_name {
    PgQuery__Node **schema; /* NULL: the message has no such name */
    const char *name;
    bool is_type;
};
struct member_name member_name_in(ProtobufCMessage *message);
bool is_member_of(struct member_name name, const char *extension); /* whatever its schema is */

/* In stored_text.c: rewrites every stored text that names a member. */
bool texts_move_extension(struct ddl *ddl, const char *extension, const char *from_schema, const char *to_schema);

#endif
