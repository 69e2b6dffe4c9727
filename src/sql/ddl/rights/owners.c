/* owners.c - who owns an object, and who may create, alter and drop one.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/rights/owners.h"

#include "sql/catalog/objects/event_trigger.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/roles/role_references.h"
#include "sql/catalog/roles/row_security.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/ddl/rights/grants.h"
#include "sql/ddl/rights/large_object_ddl.h"
#include "sql/ddl/routines/routine.h"

/* ---- checks ---- */

static bool passed(struct ddl *ddl)
{
    ddl->unchecked = false;
    return true;
}

static bool owns(struct ddl *ddl, const struct relation *object)
{
    return object != NULL && (privileges_held(ddl->txn, object) & MAY_OWN) != 0;
}

bool ddl_check_owner(struct ddl *ddl, const struct relation *object)
{
    if (object == NULL) return true;
    touched_objects_add(ddl->txn, object->oid, true);
    if (owns(ddl, object) || (ddl->drops && owns(ddl, ddl_object(ddl, object->namespace_oid)))) return passed(ddl);
    return sql_fail(ddl->err, "42501", "permission denied: must be owner of %s %s",
                    ddl_kind_name(relation_shown_kind(object)), object->name);
}

bool ddl_check_privilege(struct ddl *ddl, const struct relation *object, unsigned privilege)
{
    if ((privileges_held(ddl->txn, object) & privilege) != 0 ||
        privileges_cover_columns(ddl->txn, object, privilege, NULL))
        return passed(ddl);
    return sql_fail(ddl->err, "42501", "permission denied for %s %s", ddl_kind_name(relation_shown_kind(object)),
                    object->name);
}

bool ddl_check_maintainer(struct ddl *ddl, const struct relation *table)
{
    return (privileges_held(ddl->txn, table) & MAY_MAINTAIN) != 0 ? passed(ddl) : ddl_check_owner(ddl, table);
}

bool ddl_check_in_database(struct ddl *ddl, unsigned privilege)
{
    struct sql_txn *txn = ddl->txn;
    struct database_entry database = {txn->database->oid, sql_txn_database(txn)};
    unsigned held;
    if (!privileges_in_database(txn, sql_txn_user(txn), database, &held, ddl->err)) return false;
    if ((held & privilege) != 0) return passed(ddl);
    return sql_fail(ddl->err, "42501", "permission denied %s database \"%s\"",
                    privilege == MAY_CREATE_TEMPORARY ? "to create temporary tables in" : "for", database.name);
}

bool ddl_check_administrator(struct ddl *ddl)
{
    return privileges_check_database(ddl->txn, MAY_ADMINISTER, ddl->err) && passed(ddl);
}

static bool fail_membership(struct ddl *ddl, const char *role)
{
    return sql_fail(ddl->err, "42501", "permission denied: must be member of role \"%s\"", role);
}

bool ddl_check_definer(struct ddl *ddl, const struct relation *object)
{
    const struct routine *routine = object->routine;
    return !routine->security_definer || routine->owner_role == 0 ||
           privileges_include_role(ddl->txn, routine->owner) || fail_membership(ddl, routine->owner);
}

/* ---- owners ---- */

static bool administers(struct ddl *ddl)
{
    struct sql_error ignored;
    return privileges_check_database(ddl->txn, MAY_ADMINISTER, &ignored);
}

const char *ddl_role_name(struct sql_txn *txn, const PgQuery__RoleSpec *role)
{
    switch (role->roletype) {
    case PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_CSTRING: return project_role_name(txn, role->rolename);
    case PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC: return "public";
    case PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_SESSION_USER:
        return sql_settings_get(txn->settings, "session_authorization", NULL);
    default: return sql_txn_user(txn);
    }
}

/* The old owner's grant passes to the new one, as it is. With role_id 0 the new owner gets none, and the object only
 * refers to it by `recorded_id`. */
static void set_owner(struct relation *object, const char *name, uint64_t role_id, uint64_t recorded_id)
{
    role_references_clear(object);
    const struct stored_grant *old = privileges_owner_grant(object);
    unsigned privileges = old != NULL ? old->privileges : MAY_OWN | privileges_all_on(object->kind);
    if (old != NULL && old->role_id != role_id) privileges &= ~(unsigned)LISTED_MARKS;
    struct stored_grant former = old != NULL ? *old : (struct stored_grant){0};
    if (old != NULL) grants_change(object, former, false);
    grants_follow_owner(object, former, name, role_id);
    object->owner = object_text(object, name);
    if (role_id != 0) grants_change(object, (struct stored_grant){role_id, name, privileges}, true);
    else role_references_add(object, name, recorded_id);
}

void object_take_creator(struct ddl *ddl, struct relation *object)
{
    const char *user = sql_txn_user(ddl->txn);
    uint64_t role_id = privileges_role_id(ddl->txn, user);
    if (role_id != 0 && object->kind != OBJECT_POLICY)
        set_owner(object, user, administers(ddl) ? 0 : role_id, role_id_to_record(ddl->txn, user));
}

void object_take_owner_of(struct relation *object, const struct relation *from)
{
    const struct stored_grant *grant = privileges_owner_grant(from);
    set_owner(object, from->owner, grant != NULL ? grant->role_id : 0,
              from->owner != NULL ? role_reference_id(from, from->owner) : 0);
}

bool object_is_owned_by(const struct sql_txn *txn, const struct relation *object, const char *role)
{
    return object->owner != NULL && strcmp(object->owner, role) == 0 && !role_reference_is_stale(txn, object, role);
}

void object_set_owner(struct ddl *ddl, struct relation *object, const char *name)
{
    uint64_t role_id = privileges_role_id(ddl->txn, name);
    set_owner(object, role_id != 0 ? name : NULL, privileges_role_administers(ddl->txn, name) ? 0 : role_id,
              role_id_to_record(ddl->txn, name));
}

/* A name that is no role stands for the administrators. */
static bool give(struct ddl *ddl, uint32_t oid, const char *name)
{
    const struct relation *current = ddl_object(ddl, oid);
    uint64_t role_id = privileges_role_id(ddl->txn, name);
    if (current == NULL || (role_id == 0 && current->owner == NULL)) return true;
    struct relation *object = ddl_edit(ddl, oid);
    if (object == NULL) return false;
    object_set_owner(ddl, object, name);
    if (object->routine != NULL) {
        object->routine->owner = object_text(object, name);
        object->routine->owner_role = role_id;
        return ddl_check_definer(ddl, object) && routine_store(ddl, object);
    }
    if (!ddl_store(ddl, object)) return false;
    size_t count;
    const struct relation *const *linked = schema_linked(&ddl->txn->names, ddl->arena, link_of_id(LINK_OWNER, oid),
                                                         &count);
    for (size_t i = 0; i < count; i++)
        if (linked[i]->sequence.owner_oid == oid && !give(ddl, linked[i]->oid, name)) return false;
    return true;
}

/* Nobody can pass an object to a role whose rights it lacks, or that could not have made it there. An administrator of the
 * database can, but not a query that would then run with that role's rights. */
static bool check_can_give(struct ddl *ddl, const struct relation *object, const char *name)
{
    if (administers(ddl) && relation_shown_kind(object) != OBJECT_MATERIALIZED_VIEW) return true;
    if (!privileges_include_role(ddl->txn, name)) return fail_membership(ddl, name);
    if (administers(ddl)) return true;
    if (object->kind == OBJECT_NAMESPACE) return ddl_check_in_database(ddl, MAY_CREATE);
    const struct relation *schema = ddl_object(ddl, object->namespace_oid);
    return schema == NULL || schema->temporary ||
           (privileges_of_user(ddl->txn, name, privileges_object(ddl->txn, schema)) & MAY_CREATE) != 0 ||
           sql_fail(ddl->err, "42501", "permission denied for schema %s", schema->name);
}

static bool is_known(struct ddl *ddl, const char *role)
{
    return privileges_role_id(ddl->txn, role) != 0 ||
           strcmp(role, sql_settings_get(ddl->txn->settings, "cairn.login", NULL)) == 0;
}

static bool fail_unknown(struct ddl *ddl, const char *role)
{
    return sql_fail(ddl->err, "42704", "role \"%s\" does not exist", role);
}

bool ddl_check_new_owner(struct ddl *ddl, const PgQuery__RoleSpec *role)
{
    const char *name = ddl_role_name(ddl->txn, role);
    bool is_public = role->roletype == PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC;
    return (!is_public && (is_known(ddl, name) || strcmp(name, ADMINISTRATORS_NAME) == 0)) || fail_unknown(ddl, name);
}

bool object_choose_owner(struct ddl *ddl, const struct relation *object, const PgQuery__RoleSpec *role,
                         const char **out)
{
    *out = NULL;
    const char *name = ddl_role_name(ddl->txn, role);
    if (!ddl_check_new_owner(ddl, role)) return false;
    if (!is_known(ddl, name)) { /* pg_database_owner, as which dumps name the administrators */
        if (object->owner == NULL) return true;
        if (!administers(ddl)) return fail_membership(ddl, name);
        if (object->routine != NULL && object->routine->security_definer && object->routine->owner_role != 0)
            return sql_unsupported(ddl->err, "giving a SECURITY DEFINER routine to " ADMINISTRATORS_NAME);
    }
    const struct relation *table = ddl_object(ddl, object->sequence.owner_oid);
    if (table != NULL && !object_is_owned_by(ddl->txn, table, name) &&
        (table->owner != NULL || privileges_role_id(ddl->txn, name) != 0))
        return sql_fail(ddl->err, "0A000", "cannot change owner of sequence \"%s\", which belongs to table \"%s\"",
                        object->name, table->name);
    *out = name;
    return object_is_owned_by(ddl->txn, object, name) || check_can_give(ddl, object, name);
}

bool object_change_owner(struct ddl *ddl, uint32_t oid, const PgQuery__RoleSpec *role)
{
    const char *name;
    return object_choose_owner(ddl, ddl_object(ddl, oid), role, &name) && (name == NULL || give(ddl, oid, name));
}

/* ---- REASSIGN OWNED and DROP OWNED ---- */

static bool check_role(struct ddl *ddl, const char *name)
{
    if (!is_known(ddl, name)) return fail_unknown(ddl, name);
    return privileges_include_role(ddl->txn, name) ? passed(ddl) : fail_membership(ddl, name);
}

/* The oids, as the list of objects does not outlive a change. */
static const uint32_t *all_objects(struct ddl *ddl, size_t *out_count)
{
    const struct relation *const *objects = schema_objects(&ddl->txn->names, out_count);
    uint32_t *oids = ARENA_ARRAY(ddl->arena, uint32_t, *out_count);
    for (size_t i = 0; i < *out_count; i++) oids[i] = objects[i]->oid;
    return oids;
}

/* The objects of a name that is no role can't be told from those of the other administrators. */
static bool check_old_owner(struct ddl *ddl, const char *name)
{
    return check_role(ddl, name) &&
           (privileges_role_id(ddl->txn, name) != 0 ||
            sql_fail(ddl->err, "2BP01", "the objects of \"%s\" are required by the database system", name));
}

bool reassign_owned(struct ddl *ddl, const PgQuery__ReassignOwnedStmt *node)
{
    const char *to = ddl_role_name(ddl->txn, node->newrole);
    size_t count;
    const uint32_t *oids = all_objects(ddl, &count);
    for (size_t r = 0; r < node->n_roles; r++) {
        const char *from = ddl_role_name(ddl->txn, node->roles[r]->role_spec);
        if (!check_old_owner(ddl, from) || !check_role(ddl, to) || !large_objects_leave_role(ddl, from, to))
            return false;
        for (size_t i = 0; i < count; i++) {
            const struct relation *object = ddl_object(ddl, oids[i]);
            if (object != NULL && object_is_owned_by(ddl->txn, object, from) &&
                (!ddl_check_owner(ddl, object) || !give(ddl, oids[i], to)))
                return false;
        }
    }
    return true;
}

/* A policy for no role would be one for all, so it goes with its last role. */
static bool leave_policy(struct ddl *ddl, const struct relation *found, const char *role)
{
    size_t left = 0;
    for (size_t i = 0; i < found->policy->role_count; i++) left += strcmp(found->policy->roles[i], role) != 0;
    if (left == found->policy->role_count || role_reference_is_stale(ddl->txn, found, role)) return true;
    if (!ddl_check_owner(ddl, ddl_object(ddl, found->namespace_oid))) return false;
    if (left == 0) return drop_object(ddl, found->oid);
    struct relation *table = ddl_edit(ddl, found->namespace_oid), *object = ddl_edit(ddl, found->oid);
    if (table == NULL || object == NULL) return false;
    struct row_policy *policy = object->policy;
    for (size_t i = policy->role_count; i-- > 0;)
        if (strcmp(policy->roles[i], role) == 0) OBJECT_REMOVE(policy->roles, policy->role_count, i);
    return ddl_store(ddl, table) && ddl_store(ddl, object);
}

static bool drop_owned_by(struct ddl *ddl, const char *role)
{
    size_t count, first = BUF_COUNT(ddl->dropping, uint32_t);
    const uint32_t *oids = all_objects(ddl, &count);
    for (size_t i = 0; i < count; i++) {
        const struct relation *object = ddl_object(ddl, oids[i]);
        if (!object_is_owned_by(ddl->txn, object, role)) continue;
        if (!ddl_check_owner(ddl, object)) return false;
        buf_put(&ddl->dropping, &oids[i], sizeof oids[i]);
    }
    for (size_t i = first, end = BUF_COUNT(ddl->dropping, uint32_t); i < end; i++)
        if (!drop_object(ddl, BUF_ITEMS(ddl->dropping, uint32_t)[i])) return false;
    for (size_t i = 0; i < count; i++) {
        const struct relation *object = ddl_object(ddl, oids[i]);
        if (object != NULL && !(object->policy != NULL ? leave_policy(ddl, object, role)
                                                       : grants_revoke_all(ddl->txn, oids[i], role, ddl->err)))
            return false;
    }
    return large_objects_leave_role(ddl, role, NULL) && grants_forget_defaults(ddl->txn, role, ddl->err);
}

bool drop_owned(struct ddl *ddl, const PgQuery__DropOwnedStmt *node)
{
    ddl->cascade = node->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE;
    for (size_t r = 0; r < node->n_roles; r++) {
        const char *role = ddl_role_name(ddl->txn, node->roles[r]->role_spec);
        if (!check_old_owner(ddl, role) || !drop_owned_by(ddl, role)) return false;
    }
    return true;
}
