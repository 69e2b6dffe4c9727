/* extension.h - CREATE, ALTER and DROP EXTENSION.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_SQL_DDL_EXTENSIONS_EXTENSION_H
#define CAIRN_SQL_DDL_EXTENSIONS_EXTENSION_H

#include "sql/ddl/ddl_internal.h"

bool create_extension(struct ddl *ddl, const PgQuery__CreateExtensionStmt *node);
bool update_extension(struct ddl *ddl, const PgQuery__AlterExtensionStmt *node);
bool move_extension(struct ddl *ddl, const char *name, const char *schema);
/* *out is NULL if it is missing and that is fine. */
bool ddl_find_extension(struct ddl *ddl, const char *name, bool missing_ok, const struct relation **out);
/* Keeps others from dropping or moving the extension of this name, which may be NULL, until they can see its new user. */
bool ddl_lock_extension(struct ddl *ddl, const char *name);

struct extension_request {
    const char *name;
    const char *schema;  /* "": the default */
    const char *version; /* NULL: the default */
    bool cascade;
    const struct extension_request *required_by; /* or NULL */
};
bool install_extension(struct ddl *ddl, const struct extension_request *request);
bool extension_is_installed(struct ddl *ddl, const char *name);
bool extension_store_in(struct ddl *ddl, struct relation *object, const char *schema);

/* ---- extension_script.c ---- */

bool install_sql_extension(struct ddl *ddl, const struct extension_request *request);
struct extension;
bool install_with_script(struct ddl *ddl, const struct extension_request *request, const struct extension *built_in);
bool update_sql_extension(struct ddl *ddl, const struct relation *extension, const char *version, bool *out_changed);

/* ---- extension_members.c ---- */

const uint32_t *extension_members(struct ddl *ddl, uint32_t extension_oid, size_t *out_count);
void extension_adopt(struct ddl *ddl, struct relation *object); /* if it is new, and a script is running */
/* For OR REPLACE and IF NOT EXISTS. A script must not build on an object that some other user has put in its way. */
bool extension_may_reuse(struct ddl *ddl, const struct relation *object);
bool extension_lets_drop(struct ddl *ddl, const struct relation *object); /* NULL passes */
/* Drops those that have lost a member to CASCADE. This comes last, as the statement may still be at work on other members. */
bool drop_incomplete_extensions(struct ddl *ddl);
bool move_extension_members(struct ddl *ddl, const struct relation *extension, const char *schema);
bool change_extension_members(struct ddl *ddl, const PgQuery__AlterExtensionContentsStmt *node);

/* ---- the members of built-in extensions ---- */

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
