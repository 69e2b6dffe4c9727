/* large_object_ddl.c - the owners, grants and comments of large objects.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/rights/large_object_ddl.h"

#include "scalar/value/scalar.h"
#include "sql/catalog/roles/role_references.h"
#include "sql/ddl/rights/grants.h"
#include "sql/ddl/rights/owners.h"

/* ---- privileges ---- */

/* In the past, a grant counts only if it still holds: see past_grants.h. */
bool large_object_check(const struct large_object *object, unsigned privileges)
{
    struct relation *present = NULL;
    if (object->txn->historic && !large_object_present_definition(object, &present)) return false;
    unsigned held = privileges_held(object->txn, object->definition);
    if (present != NULL) held &= privileges_held(object->txn, present);
    object_unref(present);
    return (held & privileges) == privileges ||
           sql_fail(object->err, "42501", "%s large object %u",
                    privileges == MAY_OWN ? "must be owner of" : "permission denied for", object->oid);
}

/* PostgreSQL lets every user create large objects. Here a user that may only read must not be able to store anything. */
static bool may_store(struct sql_txn *txn, const struct relation *definition)
{
    const unsigned any = MAY_INSERT | MAY_UPDATE | MAY_CREATE;
    if (!access_is_locked(data_access(data_of(txn->data))) || (privileges_held(txn, definition) & any) != 0)
        return true;
    size_t count;
    const struct relation *const *objects = schema_objects(&txn->names, &count);
    for (size_t i = 0; i < count; i++) {
        if (objects[i]->kind == OBJECT_SEQUENCE || objects[i]->temporary) continue;
        if ((privileges_held(txn, objects[i]) & any) != 0 || privileges_cover_columns(txn, objects[i], any, NULL))
            return true;
    }
    return false;
}

bool large_object_create_owned(struct large_object *object)
{
    if (!large_object_create(object)) return false;
    if (!may_store(object->txn, object->definition)) {
        sql_error_set(object->err, "42501", "permission denied to create a large object");
        return sql_hint(object->err, "It takes INSERT or UPDATE on a table of the database, or CREATE on a schema.");
    }
    object_take_creator(&(struct ddl){.txn = object->txn}, object->definition);
    return large_object_save(object);
}

/* ---- statements ---- */

const char *large_object_statement_tag(const PgQuery__Node *node)
{
    if (NODE_IS(node, GRANT_STMT) && node->grant_stmt->objtype == OBJECT_TYPE(LARGEOBJECT))
        return node->grant_stmt->is_grant ? "GRANT" : "REVOKE";
    if (NODE_IS(node, ALTER_OWNER_STMT) && node->alter_owner_stmt->object_type == OBJECT_TYPE(LARGEOBJECT))
        return "ALTER LARGE OBJECT";
    return NODE_IS(node, COMMENT_STMT) && node->comment_stmt->objtype == OBJECT_TYPE(LARGEOBJECT) ? "COMMENT" : NULL;
}

static bool open_named(struct ddl *ddl, PgQuery__Node *number, struct large_object *out)
{
    struct sql_context context = sql_txn_local_context(ddl->txn, ddl->arena, ddl->err);
    struct value oid;
    *out = (struct large_object){ddl->txn, ddl->err};
    if (!value_from_text(&context, TYPE_OID, -1, bytes_str(option_text(&(PgQuery__DefElem){.arg = number}, ddl->arena)),
                         &oid))
        return false;
    out->oid = (uint32_t)oid.i;
    return large_object_open(out, true);
}

static bool grant_on(struct ddl *ddl, const PgQuery__GrantStmt *node, struct large_object *object)
{
    unsigned privileges = node->n_privileges == 0 ? privileges_all_on(OBJECT_LARGE) : 0;
    for (size_t i = 0; i < node->n_privileges; i++) {
        const PgQuery__AccessPriv *named = node->privileges[i]->access_priv;
        if (named->n_cols != 0) return sql_fail(ddl->err, "0LP01", "column privileges are only valid for relations");
        if (strcmp(named->priv_name, "select") == 0) privileges |= MAY_READ;
        else if (strcmp(named->priv_name, "update") == 0) privileges |= MAY_UPDATE;
        else return sql_fail(ddl->err, "0LP01", "invalid privilege type %s for large object", named->priv_name);
    }
    struct grant_change change;
    if (!grants_begin_change(ddl->txn, object->definition, node, privileges, 0, &change, ddl->err)) return false;
    for (size_t i = 0; i < node->n_grantees; i++) {
        const PgQuery__RoleSpec *role = node->grantees[i]->role_spec;
        const char *name = role->roletype == PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC ? ""
                                                                                       : ddl_role_name(ddl->txn, role);
        if (!grants_change_edited(ddl->txn, object->definition, name, change, ddl->err)) return false;
    }
    return large_object_save(object);
}

bool large_object_statement_run(struct ddl *ddl, const PgQuery__Node *node)
{
    struct large_object object = {0};
    bool ok = true;
    if (node->node_case == PG_QUERY__NODE__NODE_COMMENT_STMT) {
        ok = open_named(ddl, node->comment_stmt->object, &object) && large_object_check(&object, MAY_OWN) &&
             large_object_set_comment(&object, node->comment_stmt->comment);
    } else if (node->node_case == PG_QUERY__NODE__NODE_ALTER_OWNER_STMT) {
        const char *owner = NULL;
        ok = open_named(ddl, node->alter_owner_stmt->object, &object) && large_object_check(&object, MAY_OWN) &&
             object_choose_owner(ddl, object.definition, node->alter_owner_stmt->newowner, &owner);
        if (ok && owner != NULL) object_set_owner(ddl, object.definition, owner);
        ok = ok && large_object_save(&object);
    } else {
        for (size_t i = 0; ok && i < node->grant_stmt->n_objects; i++) {
            large_object_close(&object);
            ok = open_named(ddl, node->grant_stmt->objects[i], &object) && grant_on(ddl, node->grant_stmt, &object);
        }
    }
    large_object_close(&object);
    return ok;
}

/* ---- all those of a role ---- */

struct leaving {
    struct ddl *ddl;
    const char *role, *to;
};

static const struct stored_grant *grant_to(const struct relation *definition, const char *role)
{
    for (size_t i = 0; i < definition->grant_count; i++)
        if (strcmp(definition->grants[i].role_name, role) == 0 && !grant_is_role_reference(&definition->grants[i]))
            return &definition->grants[i];
    return NULL;
}

static bool leave_object(const struct leaving *leaving, struct large_object *object)
{
    if (object_is_owned_by(object->txn, object->definition, leaving->role)) {
        if (!large_object_check(object, MAY_OWN)) return false;
        if (leaving->to == NULL) return large_object_remove(object);
        object_set_owner(leaving->ddl, object->definition, leaving->to);
    }
    for (const struct stored_grant *grant;
         leaving->to == NULL && (grant = grant_to(object->definition, leaving->role)) != NULL;)
        if (!grants_apply(object->txn, object->definition, *grant, (struct grant_change){.cascade = true}, object->err))
            return false;
    return large_object_save(object);
}

static bool leave_if_named(void *ctx, const struct large_item *item)
{
    const struct leaving *leaving = ctx;
    if (!object_is_owned_by(leaving->ddl->txn, item->definition, leaving->role) &&
        grant_to(item->definition, leaving->role) == NULL)
        return true;
    struct large_object object = {leaving->ddl->txn, leaving->ddl->err, item->oid};
    bool ok = large_object_open(&object, true) && leave_object(leaving, &object);
    large_object_close(&object);
    return ok;
}

bool large_objects_leave_role(struct ddl *ddl, const char *role, const char *to)
{
    return large_objects_each(ddl->txn, LARGE_HEADERS, 0, leave_if_named, &(struct leaving){ddl, role, to}, ddl->err);
}

static bool check_not_owned(void *ctx, const struct large_item *item)
{
    const struct leaving *leaving = ctx;
    const struct stored_grant *owner = privileges_owner_grant(item->definition);
    if (owner == NULL || strcmp(owner->role_name, leaving->role) != 0 ||
        !privileges_role_exists(leaving->ddl->txn, owner))
        return true;
    sql_error_set(leaving->ddl->err, "2BP01", "role \"%s\" cannot be dropped because some objects depend on it",
                  leaving->role);
    return sql_detail(leaving->ddl->err, "owner of large object %u", item->oid);
}

bool large_objects_check_none_owned(struct sql_txn *txn, const char *role, struct sql_error *err)
{
    struct ddl ddl = {.txn = txn, .err = err};
    return large_objects_each(txn, LARGE_HEADERS, 0, check_not_owned, &(struct leaving){&ddl, role}, err);
}
