/* effective_role.h - the effective role of a SQL transaction, and the one way to run as another.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the effective role is the principal of the transaction's data sessions, and txn->names.user is its name. So it
 *             decides rights and policies in every model. It is the login, or the role of SET ROLE, or an object's owner while a
 *             scope lasts.
 * Owners:     an object belongs to the role that it names. If it names none, or one that no longer administers the database and
 *             has no owner's grant, it belongs to the built-in role of the database's administrators (data/access/principal.h).
 * Invariants: 1. Users' code never runs as the node: a routine's body begins with role_check_code.
 *             2. Nothing that a restricted scope leaves behind runs later with the rights of its caller.
 *             3. A caller who only has MAINTAIN does not choose the search_path of the owner's code.
 * Threading:  the transaction's fiber. Nothing here waits. */
#ifndef CAIRN_SQL_CATALOG_ROLES_EFFECTIVE_ROLE_H
#define CAIRN_SQL_CATALOG_ROLES_EFFECTIVE_ROLE_H

#include "sql/catalog/txn/txn.h"

enum scope_kind {
    SCOPE_DEFINER,     /* the body of a SECURITY DEFINER routine */
    SCOPE_FOREIGN_KEY, /* an action that changes the referring table. What its triggers set or defer stays */
    /* The others are restricted: settings are rolled back, and role_check_unrestricted fails. */
    SCOPE_REFRESH, /* the query of a materialized view */
    SCOPE_EVENT,   /* the function of an event trigger */
    /* Those below surround code that an object holds. Only the node and maintenance change to its owner; a client's own
     * statement runs it as the client, as in PostgreSQL. */
    SCOPE_EXPRESSION, /* a default, a check, an index's key, a call in a view. The object may be NULL if none holds it */
    SCOPE_SOURCE, /* a view reads files, a topic, keys or documents. After SET ROLE it reads what its owner and the login may */
    SCOPE_CALL,    /* of the routine that is the object */
    SCOPE_TRIGGER, /* the object is what role_trigger_holder returns */
};

/* What role_scope_leave restores. */
struct role_scope {
    bool has_changed, rolls_back;
    struct role_rules rules;
    struct principal principal;
    char user[NAME_BYTES_MAX + 1];
    size_t undo_count;
};

/* Changes to the object's owner. Whatever it returns, role_scope_leave must follow. */
bool role_scope_enter(struct role_scope *scope, struct sql_txn *txn, enum scope_kind kind,
                      const struct relation *object, struct sql_error *err);
/* SCOPE_SOURCE, for the object with this oid. With 0, or on another node, nothing changes. */
bool role_scope_enter_source(struct role_scope *scope, struct sql_txn *txn, uint32_t holder_oid, struct sql_error *err);
/* If `ok` is false, it returns false and leaves the error as it is. */
bool role_scope_leave(const struct role_scope *scope, struct sql_txn *txn, bool ok, struct sql_error *err);

/* Makes the role of SET ROLE or SET SESSION AUTHORIZATION the effective one. Call it after any change of the settings. */
void role_follow_settings(struct sql_txn *txn);

/* Whether the node itself is at work in a cluster where that matters. A client with a node's certificate is an administrator. */
bool role_is_node(const struct sql_txn *txn);
/* Whether a statement that is bound now must put the calls of its views and defaults into SCOPE_EXPRESSION. */
bool role_scopes_calls(const struct sql_txn *txn);
/* The table or the routine: that whose owner a trigger runs as. */
const struct relation *role_trigger_holder(const struct sql_txn *txn, const struct relation *table,
                                           const struct relation *routine);

bool role_check_code(const struct sql_txn *txn, struct sql_error *err);
/* `action` completes "cannot …". */
bool role_check_unrestricted(const struct sql_txn *txn, const char *action, struct sql_error *err);
bool role_check_deferred_trigger(const struct sql_txn *txn, struct sql_error *err);

#endif
