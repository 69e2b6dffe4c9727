/* effective_role.c - chooses the role that code runs as, changes to it, and changes back.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A job or a command of maintenance does its own reading and writing with its own rights, and changes to an owner only for as long
 * as that owner's code runs. So a command needs no list of the code that it may reach, and what it reads does not depend on the
 * owner's grants. All such code is entered in four places: a routine's call (procedure/call.c), an expression over a row
 * (bind/stored/row_expression.c), a call that a view or a default puts into a statement (bind/routines/owned_calls.c), and a view's scan of another
 * model (plan/source_scan.c).
 *
 * An administrator of a database can replace any function, view or trigger in it. It must not gain another role's files, keys or
 * databases by that, so the rights that an owner lends are *confined* (only_database) if there is an administrator who lacks them. */
#include "sql/catalog/roles/effective_role.h"

#include <stdio.h>

#include "data/access/draft.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/roles/role_references.h"
#include "sql/catalog/roles/row_security.h"

/* A role to change to. Without a name, the effective role stays. */
struct target {
    const char *name;
    struct principal principal;
};

static const struct access *access_of(const struct sql_txn *txn) { return session_access(txn->data); }

static const char *login_name(const struct sql_txn *txn)
{
    return sql_settings_get(txn->settings, "cairn.login", NULL);
}

static bool become(struct sql_txn *txn, struct principal principal, const char *user, struct sql_error *err)
{
    if (user != txn->names.user) snprintf(txn->names.user, sizeof txn->names.user, "%s", user);
    data_set_principal(txn->data, principal);
    data_set_principal(txn->side, principal);
    return privileges_connect(txn, err);
}

/* ---- SET ROLE ---- */

void role_follow_settings(struct sql_txn *txn)
{
    const char *role = txn->settings->role;
    struct principal current = data_principal(txn->data), wanted = txn->identity.login;
    if (txn->identity.rules.is_lent || (role == NULL && !current.set_role.is_set)) return;
    if (role == NULL) role = login_name(txn);
    if (strcmp(role, login_name(txn)) != 0) wanted = principal_set_role(wanted, privileges_role_id(txn, role));
    if (wanted.role_id == current.role_id && strcmp(role, txn->names.user) == 0) return;
    struct sql_error ignored; /* if the login may no longer connect, its tables stay closed to the session */
    (void)become(txn, wanted, role, &ignored);
}

/* ---- owners ---- */

static bool is_limited(const struct sql_txn *txn, uint64_t role_id)
{
    struct principal confined = {role_id, .is_lent = true, .only_database = sql_txn_database(txn)};
    return access_next_limiting_role(access_of(txn), confined, &(size_t){0}) != NULL;
}

static bool has_all_rights(const struct sql_txn *txn, struct principal principal)
{
    if (principal.only_database != NULL && is_limited(txn, principal.role_id)) return false;
    if (principal.role_id == 0) return principal.is_administrators;
    return policy_administers(access_policy(access_of(txn)), principal.role_id);
}

static bool caller_has_all_rights(struct sql_txn *txn)
{
    return !role_is_node(txn) && data_principal(txn->data).only_database == NULL &&
           privileges_check_cluster(txn, MAY_ADMINISTER, &(struct sql_error){0});
}

/* `is_trusted`: the caller has these rights anyway, and has asked for this very code. */
static struct target lend(const struct sql_txn *txn, const char *name, uint64_t role_id, bool is_trusted)
{
    bool confines = data_principal(txn->data).only_database != NULL || (!is_trusted && is_limited(txn, role_id));
    return (struct target){name, {role_id, .is_lent = true, .only_database = confines ? sql_txn_database(txn) : NULL}};
}

static struct target administrators(const struct sql_txn *txn, const char *name, uint64_t former_id)
{
    return (struct target){
        name, {former_id, .is_lent = true, .is_administrators = true, .only_database = sql_txn_database(txn)}};
}

/* The role has the login's name where it is as good as the login, which is also how the catalogs show it. */
static struct target owner_of_ownerless(struct sql_txn *txn)
{
    if (is_limited(txn, 0)) return administrators(txn, ADMINISTRATORS_NAME, 0);
    if (caller_has_all_rights(txn)) return (struct target){0};
    unsigned held = access_privileges(access_of(txn), txn->identity.login, (struct access_object){ON_CLUSTER});
    bool is_login = (held & MAY_ADMINISTER) != 0 || txn->identity.login.is_node;
    return administrators(txn, is_login ? login_name(txn) : ADMINISTRATORS_NAME, 0);
}

static bool is_caller(const struct sql_txn *txn, uint64_t role_id)
{
    struct principal caller = data_principal(txn->data);
    return !caller.is_node && caller.role_id == role_id;
}

static bool choose_definer(struct sql_txn *txn, const struct routine *routine, struct target *out,
                           struct sql_error *err)
{
    if (routine->owner_role == 0) {
        /* It was created before the cluster had users. The first user must not turn it into an administrator's for everyone. */
        struct principal login = principal_login(data_principal(txn->data));
        *out = access_is_locked(access_of(txn)) && !login.is_node ? (struct target){routine->owner, login}
                                                                  : administrators(txn, routine->owner, 0);
        return true;
    }
    if (privileges_role_id(txn, routine->owner) != routine->owner_role)
        return sql_fail(err, "42501",
                        "permission denied: the owner of a SECURITY DEFINER routine, \"%s\", no longer exists",
                        routine->owner);
    *out = lend(txn, routine->owner, routine->owner_role, is_caller(txn, routine->owner_role));
    return true;
}

static bool administers_database(const struct sql_txn *txn, uint64_t role_id)
{
    struct access_object database = {ON_DATABASE, sql_txn_database(txn)};
    return (policy_privileges(access_policy(access_of(txn)), role_id, database) & MAY_ADMINISTER) != 0;
}

static bool choose_owner(struct sql_txn *txn, enum scope_kind kind, const struct relation *object, struct target *out,
                         struct sql_error *err)
{
    const struct stored_grant *grant = privileges_owner_grant(object);
    uint64_t role_id = object_living_owner(txn, object) != NULL ? privileges_role_id(txn, object->owner) : 0;
    /* The code of a dropped user has nobody's rights. A foreign key must still hold. */
    if (grant != NULL && grant->role_id != role_id)
        return kind == SCOPE_FOREIGN_KEY ||
               sql_fail(err, "42704", "the owner of \"%s\" no longer exists", object->name);
    if (role_id == 0) {
        *out = owner_of_ownerless(txn);
    } else if (grant == NULL && kind != SCOPE_FOREIGN_KEY && !administers_database(txn, role_id)) {
        *out = caller_has_all_rights(txn) && !access_is_locked(access_of(txn))
                   ? (struct target){0}
                   : administrators(txn, object->owner, role_id);
    } else {
        /* Nobody can replace the query of a materialized view, and the code that it calls gets scopes of its own. */
        bool is_trusted = kind == SCOPE_REFRESH ? is_caller(txn, role_id) || caller_has_all_rights(txn)
                                                : kind == SCOPE_FOREIGN_KEY && is_caller(txn, role_id);
        *out = lend(txn, object->owner, role_id, is_trusted);
    }
    return true;
}

/* The function of an event trigger runs as whoever changes the schema, so nobody who can replace it may gain by that. If it belongs
 * to an ordinary user, it runs as that user. And the caller's rights are confined if an administrator of the database lacks them. */
static bool choose_for_event(struct sql_txn *txn, const struct relation *function, struct target *out,
                             struct sql_error *err)
{
    struct principal caller = data_principal(txn->data);
    if (privileges_owner_grant(function) != NULL) return choose_owner(txn, SCOPE_EVENT, function, out, err);
    if (caller.only_database == NULL && is_limited(txn, caller.role_id))
        *out = caller.role_id != 0 ? lend(txn, sql_txn_user(txn), caller.role_id, false)
                                   : administrators(txn, sql_txn_user(txn), 0);
    return true;
}

/* The object whose owner the code runs as; NULL: it runs as its caller. All that a view computes is the view's. */
static const struct relation *holder_of_code(struct sql_txn *txn, enum scope_kind kind, const struct relation *object)
{
    const struct role_rules *rules = &txn->identity.rules;
    const struct relation *view = txn->computed_view != NULL ? txn->computed_view : rules->refreshed_view;
    if (role_is_node(txn)) return view != NULL ? view : object;
    if (!rules->maintains || kind == SCOPE_TRIGGER) return NULL;
    if (view != NULL) return view;
    /* A call that no object holds is the statement's own. And nobody gains rights by using another's domain. */
    return kind == SCOPE_EXPRESSION && object != NULL && (privileges_held(txn, object) & (MAY_OWN | MAY_MAINTAIN)) != 0
               ? object
               : NULL;
}

/* Whoever has the privilege TRIGGER can put a function on a table, which must not give it an administrator's rights. And an
 * owner can put anyone's function on its own table, which must not give it theirs. */
const struct relation *role_trigger_holder(const struct sql_txn *txn, const struct relation *table,
                                           const struct relation *routine)
{
    if (!role_is_node(txn) || privileges_owner_grant(table) != NULL) return table;
    if (privileges_owner_grant(routine) != NULL) return routine;
    return table->owner == NULL || privileges_role_administers(txn, table->owner) ? routine : table;
}

/* ---- scopes ---- */

static bool is_effective(const struct sql_txn *txn, struct target target)
{
    struct principal current = data_principal(txn->data);
    bool is_same_role = is_caller(txn, target.principal.role_id) &&
                        current.is_administrators == target.principal.is_administrators &&
                        current.only_database == target.principal.only_database;
    /* Without users, a login is only a name. */
    bool is_open_login = !access_is_locked(access_of(txn)) && !current.is_node && !current.is_lent;
    return strcmp(target.name, sql_txn_user(txn)) == 0 && (is_same_role || is_open_login);
}

/* An owner who has all rights can gain nothing from its caller, so its code may do what it could always do. */
static bool must_restrict(const struct sql_txn *txn, enum scope_kind kind, struct target target)
{
    if (kind == SCOPE_DEFINER || (kind == SCOPE_FOREIGN_KEY && !role_is_node(txn))) return false;
    return txn->computed_view != NULL || !has_all_rights(txn, target.principal);
}

static bool change_role(struct role_scope *scope, struct sql_txn *txn, enum scope_kind kind, struct target target,
                        struct sql_error *err)
{
    struct role_rules *rules = &txn->identity.rules;
    scope->has_changed = true;
    scope->rolls_back = must_restrict(txn, kind, target);
    scope->principal = data_principal(txn->data);
    scope->undo_count = txn->settings->undo_count;
    memcpy(scope->user, txn->names.user, sizeof scope->user);
    rules->is_lent = true;
    rules->is_restricted |= scope->rolls_back;
    /* When the node commits, a deferred trigger gets a scope of its own. When a client does, it runs as the client. */
    rules->refuses_deferred |= scope->rolls_back && (!txn->identity.login.is_node || txn->identity.is_client);
    return become(txn, target.principal, target.name, err);
}

/* SET ROLE hides the login's rights from statements, and not from the stored views that the role has been granted. */
static struct target reader_of_view(const struct sql_txn *txn, const struct relation *view)
{
    struct principal principal = data_principal(txn->data);
    const struct stored_grant *grant = privileges_owner_grant(view);
    if (view->kind != OBJECT_VIEW || (view->view_options & VIEW_SECURITY_INVOKER) != 0) return (struct target){0};
    principal.set_role.is_in_view = true;
    principal.set_role.view_owner_id = grant != NULL                            ? grant->role_id
                                       : object_living_owner(txn, view) != NULL ? privileges_role_id(txn, view->owner)
                                                                                : 0;
    return (struct target){sql_txn_user(txn), principal};
}

/* With its own search_path, a caller who only has MAINTAIN could put its functions in place of those that the owner's code names. */
static bool is_only_maintainer(const struct sql_txn *txn, enum scope_kind kind, const struct relation *object)
{
    return (kind == SCOPE_REFRESH || kind == SCOPE_EXPRESSION) && !role_is_node(txn) &&
           (privileges_held(txn, object) & (MAY_OWN | MAY_MAINTAIN)) == MAY_MAINTAIN;
}

bool role_scope_enter(struct role_scope *scope, struct sql_txn *txn, enum scope_kind kind,
                      const struct relation *object, struct sql_error *err)
{
    struct role_rules *rules = &txn->identity.rules;
    struct target target = {0};
    scope->has_changed = scope->rolls_back = false;
    scope->rules = *rules;
    if (kind == SCOPE_SOURCE && object != NULL && rules->refreshed_view == NULL &&
        data_principal(txn->data).set_role.is_set) {
        target = reader_of_view(txn, object);
        return target.name == NULL || change_role(scope, txn, kind, target, err);
    }
    if (kind != SCOPE_DEFINER && kind != SCOPE_FOREIGN_KEY && kind != SCOPE_REFRESH && kind != SCOPE_EVENT)
        object = holder_of_code(txn, kind, object);
    bool ok = object == NULL || (kind == SCOPE_DEFINER ? choose_definer(txn, object->routine, &target, err)
                                 : kind == SCOPE_EVENT ? choose_for_event(txn, object, &target, err)
                                                       : choose_owner(txn, kind, object, &target, err));
    /* The statements that the code runs are its own, and no part of the maintenance. */
    rules->maintains = kind == SCOPE_REFRESH;
    rules->refreshed_view = kind == SCOPE_REFRESH ? object : NULL;
    if (!ok || target.name == NULL || (kind != SCOPE_DEFINER && is_effective(txn, target))) return ok;
    if (!is_only_maintainer(txn, kind, object)) return change_role(scope, txn, kind, target, err);
    ok = change_role(scope, txn, kind, target, err);
    scope->rolls_back = true;
    return ok && sql_settings_set(txn->settings, "search_path", "pg_catalog, pg_temp", SETTING_LOCAL, err);
}

bool role_scope_enter_source(struct role_scope *scope, struct sql_txn *txn, uint32_t holder_oid, struct sql_error *err)
{
    const struct relation *holder = holder_oid != 0 && txn->session != NULL ? schema_object(&txn->names, holder_oid)
                                                                            : NULL;
    if (holder != NULL && txn->computed_view == NULL) return role_scope_enter(scope, txn, SCOPE_SOURCE, holder, err);
    scope->has_changed = false;
    scope->rules = txn->identity.rules;
    return true;
}

bool role_scope_leave(const struct role_scope *scope, struct sql_txn *txn, bool ok, struct sql_error *err)
{
    txn->identity.rules = scope->rules;
    if (!scope->has_changed) return ok;
    struct sql_error ignored;
    if (scope->rolls_back) sql_settings_roll_back(txn->settings, scope->undo_count);
    return become(txn, scope->principal, scope->user, ok ? err : &ignored) && ok;
}

/* ---- what code may do ---- */

/* Without users, every client has the node's rights. A subscription, which is confined, changes to owners there too. */
bool role_is_node(const struct sql_txn *txn)
{
    struct principal principal = data_principal(txn->data);
    return principal.is_node && !txn->identity.is_client &&
           (principal.only_database != NULL || access_is_locked(access_of(txn)));
}

bool role_scopes_calls(const struct sql_txn *txn)
{
    return txn->computed_view == NULL && (txn->identity.rules.refreshed_view != NULL || role_is_node(txn));
}

bool role_check_code(const struct sql_txn *txn, struct sql_error *err)
{
    if (txn->wishes != NULL)
        return sql_fail(err, "42501", "a user's code can't run while a statement is planned for advice");
    return !role_is_node(txn) || sql_fail(err, "42501", "permission denied: a user's code can't run as the node");
}

bool role_check_unrestricted(const struct sql_txn *txn, const char *action, struct sql_error *err)
{
    return !txn->identity.rules.is_restricted ||
           sql_fail(err, "42501", "cannot %s within security-restricted operation", action);
}

bool role_check_deferred_trigger(const struct sql_txn *txn, struct sql_error *err)
{
    return !txn->identity.rules.refuses_deferred || role_check_unrestricted(txn, "fire deferred trigger", err);
}
