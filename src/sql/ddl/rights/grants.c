/* grants.c - the grants that are stored with an object, and default privileges.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/rights/grants.h"

#include "data/access/implied_connect.h"
#include "data/bulk/transfer.h"
#include "sql/catalog/grant_changes.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/roles/database_owner.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/roles/past_grants.h"
#include "sql/catalog/roles/predefined_roles.h"
#include "sql/catalog/roles/role_drafts.h"
#include "sql/catalog/roles/role_references.h"
#include "sql/catalog/settings/setting_rights.h"
#include "sql/ddl/ddl_internal.h"

enum { PASSED_ON_MAX = 256, STORED_GRANTS_MAX = 8192 };

static bool same_name(const char *a, const char *b) { return a == NULL || b == NULL ? a == b : strcmp(a, b) == 0; }

static size_t find_grant(const struct relation *object, struct stored_grant grant)
{
    size_t at = 0;
    while (at < object->grant_count &&
           (object->grants[at].role_id != grant.role_id || object->grants[at].column != grant.column ||
            !same_name(object->grants[at].role_name, grant.role_name) ||
            !same_name(object->grants[at].grantor, grant.grantor)))
        at++;
    return at;
}

void grants_change(struct relation *object, struct stored_grant grant, bool add)
{
    size_t at = find_grant(object, grant);
    if (at == object->grant_count) {
        object->grants = object_grow(object, object->grants, object->grant_count++, sizeof grant);
        object->grants[at] = (struct stored_grant){grant.role_id, object_text(object, grant.role_name), 0,
                                                   object_text(object, grant.grantor), grant.column};
    }
    unsigned *privileges = &object->grants[at].privileges;
    *privileges = add ? *privileges | grant.privileges : *privileges & ~grant.privileges;
    if ((*privileges & MAY_WRITE) == 0) *privileges &= ~(unsigned)LISTED_MARKS;
    if (*privileges == 0) OBJECT_REMOVE(object->grants, object->grant_count, at);
}

void grants_follow_owner(struct relation *object, struct stored_grant old, const char *name, uint64_t role_id)
{
    for (size_t i = object->grant_count; i-- > 0;) {
        struct stored_grant grant = object->grants[i];
        bool is_to_old = old.role_id != 0 && grant.role_id == old.role_id && old.role_id != role_id;
        bool is_by_owner = grant.grantor != NULL &&
                           (same_name(grant.grantor, name) || same_name(grant.grantor, old.role_name));
        if (!is_to_old && !is_by_owner) continue;
        OBJECT_REMOVE(object->grants, object->grant_count, i);
        if (is_by_owner) grant.grantor = NULL;
        if (is_to_old) grant = (struct stored_grant){role_id, name, grant.privileges, grant.grantor, grant.column};
        if (!is_to_old || role_id != 0) grants_change(object, grant, true);
    }
}

/* ---- GRANT and REVOKE ---- */

static unsigned options_in(unsigned privileges) { return privileges >> GRANT_OPTION_SHIFT; }

/* The privileges that a role has been granted itself, on the object or on this column. */
static unsigned granted_to(const struct relation *object, uint64_t role_id, int16_t column)
{
    unsigned privileges = 0;
    for (const struct stored_grant *grant = object->grants; grant < object->grants + object->grant_count; grant++)
        if (grant->role_id == role_id && (grant->column == 0 || grant->column == column))
            privileges |= grant->privileges;
    return privileges;
}

/* Of the user and the roles that it inherits from, the one with the most of these grant options is the grantor. Among equals it is
 * the nearest, as in PostgreSQL, even if the owner is among them. */
static void choose_grantor(struct sql_txn *txn, const struct relation *object, struct grant_change *change)
{
    const struct policy *policy = grants_policy(txn);
    uint64_t user_id = privileges_role_id(txn, sql_txn_user(txn)), roles[ROLE_REACH_MAX + 1];
    unsigned asked = change->privileges;
    change->privileges = 0;
    if (user_id == 0 || object->grant_count == 0) return;
    for (size_t i = 0, count = policy_inherited_roles(policy, user_id, roles); i < count; i++) {
        unsigned granted = granted_to(object, roles[i], change->column);
        bool owns = (granted & MAY_OWN) != 0;
        unsigned options = owns ? asked : options_in(granted) & asked;
        if (__builtin_popcount(options) <= __builtin_popcount(change->privileges)) continue;
        change->privileges = options;
        change->grantor = owns ? NULL : arena_strdup(&txn->arena, policy_role(policy, roles[i])->name);
    }
}

bool grants_begin_change(struct sql_txn *txn, const struct relation *object, const PgQuery__GrantStmt *node,
                         unsigned privileges, int16_t column, struct grant_change *out, struct sql_error *err)
{
    unsigned held = privileges_held(txn, object), all = privileges_possible_on(object->kind);
    *out = (struct grant_change){node->is_grant,
                                 node->grant_option,
                                 node->behavior == PG_QUERY__DROP_BEHAVIOR__DROP_CASCADE,
                                 privileges & all,
                                 NULL,
                                 column};
    if ((held & MAY_OWN) != 0) {
        struct grant_change as_member = *out;
        if (!privileges_check_database(txn, MAY_ADMINISTER, &(struct sql_error){0}))
            choose_grantor(txn, object, &as_member);
        if (as_member.privileges == out->privileges) *out = as_member;
        return true;
    }
    bool held_otherwise = object->kind == OBJECT_NAMESPACE ? privileges_use_schema(txn, sql_txn_user(txn), object->oid)
                                                           : object->routine != NULL && !object->routine->restricted;
    if (column != 0) held |= privileges_on_column(txn, sql_txn_user(txn), object, column);
    if ((held & all) == 0 && !held_otherwise)
        return sql_fail(err, "42501", "permission denied for %s %s", ddl_kind_name(object->kind), object->name);
    choose_grantor(txn, object, out);
    if (out->privileges == 0 || (out->privileges != (privileges & all) && node->n_privileges != 0))
        sql_txn_notice(txn, "WARNING", node->is_grant ? "01007" : "01006", "%s privileges %s for \"%s\"",
                       out->privileges == 0 ? "no" : "not all", node->is_grant ? "were granted" : "could be revoked",
                       object->name);
    return true;
}

unsigned grant_change_bits(struct grant_change change)
{
    return (change.add || !change.option ? change.privileges : 0) |
           (!change.add || change.option ? grant_options_for(change.privileges) : 0);
}

/* Takes away what was passed on by roles that have lost the option. An option counts only if a chain of grants leads to
 * it from the owner, so roles that granted it to each other do not keep it. */
static bool revoke_dependents(struct sql_txn *txn, struct relation *object, bool cascade, struct sql_error *err)
{
    struct stored_grant *grants = object->grants;
    size_t count = object->grant_count;
    unsigned *founded = ARENA_ARRAY(&txn->arena, unsigned, count);
    for (size_t i = 0; i < count; i++) founded[i] = grants[i].grantor == NULL ? grants[i].privileges : 0;
    for (bool grew = true; grew;) {
        grew = false;
        for (size_t i = 0; i < count; i++) {
            if (founded[i] == grants[i].privileges) continue;
            unsigned options = 0, before = founded[i];
            for (size_t k = 0; k < count; k++)
                if (same_name(grants[k].role_name, grants[i].grantor) &&
                    (grants[k].column == 0 || grants[k].column == grants[i].column))
                    options |= options_in((founded[k] & MAY_OWN) != 0 ? ~0u : founded[k]);
            founded[i] = grants[i].privileges & (options | grant_options_for(options));
            grew |= founded[i] != before;
            if (!sql_txn_poll(txn, err)) return false;
        }
    }
    for (size_t i = count; i-- > 0;) {
        if (founded[i] != grants[i].privileges && !cascade) {
            sql_error_set(err, "2BP01", "dependent privileges exist");
            return sql_hint(err, "Use CASCADE to revoke them too.");
        }
        grants[i].privileges = founded[i];
        if (founded[i] == 0) OBJECT_REMOVE(object->grants, object->grant_count, i);
    }
    return true;
}

static bool check_limits(const struct relation *object, struct sql_error *err)
{
    size_t count = 0;
    if (object->grant_count > STORED_GRANTS_MAX)
        return sql_fail(err, "54000", "an object can have at most %d grants", STORED_GRANTS_MAX);
    for (size_t i = 0; i < object->grant_count; i++) count += object->grants[i].grantor != NULL;
    return count <= PASSED_ON_MAX ||
           sql_fail(err, "54000", "an object can have at most %d grants that come from grant options", PASSED_ON_MAX);
}

/* What is revoked on a table is revoked on its columns too. */
static bool is_on_column_of(const struct stored_grant *grant, struct stored_grant of_table)
{
    return of_table.column == 0 && grant->column != 0 && same_name(grant->role_name, of_table.role_name) &&
           same_name(grant->grantor, of_table.grantor);
}

bool grants_apply(struct sql_txn *txn, struct relation *object, struct stored_grant grant, struct grant_change change,
                  struct sql_error *err)
{
    grants_change(object, grant, change.add);
    if (change.add) return check_limits(object, err);
    for (size_t i = 0; i < object->grant_count; i++) /* revoke_dependents removes those that are left empty */
        if (is_on_column_of(&object->grants[i], grant)) object->grants[i].privileges &= ~grant.privileges;
    return revoke_dependents(txn, object, change.cascade, err);
}

/* DROP ROLE leaves its grants in place, so short-lived users would fill an object. Ids are never used again, but a node may not yet know
 * the newest, and a restore brings its roles last. A grant with an option stays, as others may rest on it. The id of a role
 * that a transaction creates is taken before the role appears, so a missing role is believed only after catching up. */
static void remove_grants_of_dropped_roles(struct sql_txn *txn, struct relation *object)
{
    const uint64_t last_id = grants_policy(txn)->last_role_id;
    bool has_caught_up = false;
    struct error ignored;
    unsigned kept = MAY_OWN | grant_options_for(privileges_possible_on(object->kind));
    for (size_t i = data_is_being_restored(data_of(txn->data)) ? 0 : object->grant_count; i-- > 0;) {
        const struct stored_grant *grant = &object->grants[i];
        if (grant->role_id == 0 || grant->role_id > last_id || (grant->privileges & kept) != 0 ||
            grant_is_role_reference(grant) || policy_role(grants_policy(txn), grant->role_id) != NULL)
            continue;
        if (!has_caught_up && role_drafts_catch_up(data_of(txn->data), &ignored) != ST_OK) return;
        has_caught_up = true;
        if (policy_role(grants_policy(txn), grant->role_id) == NULL)
            OBJECT_REMOVE(object->grants, object->grant_count, i);
    }
}

static bool store_change(struct sql_txn *txn, const struct relation *object, struct stored_grant grant,
                         struct grant_change change, struct sql_error *err)
{
    if (!sql_txn_check_writable(txn, "GRANT", err) || !catalog_lock_grants(txn, object, err)) return false;
    struct relation *copy = object_copy(object);
    remove_grants_of_dropped_roles(txn, copy);
    bool ok = grants_apply(txn, copy, grant, change, err) && catalog_store_grants(txn, copy, err);
    object_unref(copy);
    return ok;
}

/* The grant has no privileges if there is nothing to change. */
static bool grant_for(struct sql_txn *txn, const char *grantee, struct grant_change change, struct stored_grant *out,
                      struct sql_error *err)
{
    *out = (struct stored_grant){grantee_id(txn, grantee), grantee, grant_change_bits(change), change.grantor,
                                 change.column};
    if (change.is_listed) out->privileges |= GRANT_LISTED | IMPLIES_CONNECT;
    if (*grantee == 0 && change.add && change.option)
        return sql_fail(err, "0LP01", "grant options can only be granted to roles");
    if (out->role_id > PREDEFINED_ROLE_IDS && change.add && change.option)
        return sql_unsupported(err, "a grant option for a predefined role");
    if (*grantee == 0 || out->role_id != 0) return true;
    out->privileges = 0; /* without users, the one that logged in is no role, and may do everything */
    return strcmp(grantee, sql_settings_get(txn->settings, "cairn.login", NULL)) == 0 ||
           sql_fail(err, "42704", "role \"%s\" does not exist", grantee);
}

bool grants_change_edited(struct sql_txn *txn, struct relation *object, const char *grantee, struct grant_change change,
                          struct sql_error *err)
{
    struct stored_grant grant;
    return grant_for(txn, grantee, change, &grant, err) && grants_apply(txn, object, grant, change, err);
}

bool grants_change_stored(struct sql_txn *txn, uint32_t oid, const char *grantee, struct grant_change change,
                          struct sql_error *err)
{
    const struct relation *object = schema_object(&txn->names, oid);
    struct stored_grant grant;
    if (!grant_for(txn, grantee, change, &grant, err)) return false;
    size_t at = find_grant(object, grant);
    unsigned held = at < object->grant_count ? object->grants[at].privileges : 0;
    for (size_t i = 0; i < object->grant_count; i++)
        if (!change.add && is_on_column_of(&object->grants[i], grant)) held |= object->grants[i].privileges;
    return (held & grant.privileges) == (change.add ? grant.privileges : 0) ||
           store_change(txn, object, grant, change, err);
}

bool grants_revoke_all(struct sql_txn *txn, uint32_t oid, const char *role, struct sql_error *err)
{
    for (;;) {
        const struct relation *object = schema_object(&txn->names, oid);
        size_t at = 0;
        while (at < object->grant_count &&
               (strcmp(object->grants[at].role_name, role) != 0 || grant_is_role_reference(&object->grants[at])))
            at++;
        if (at == object->grant_count) return true;
        if (!store_change(txn, object, object->grants[at], (struct grant_change){.cascade = true}, err)) return false;
    }
}

/* Nothing says whose the dropped objects were, so only the owner of the schema speaks for them. */
bool grants_note_bulk(struct sql_txn *txn, const PgQuery__GrantStmt *node, uint32_t namespace_oid,
                      enum object_kind kind, unsigned privileges, struct sql_error *err)
{
    const struct relation *schema = schema_object(&txn->names, namespace_oid);
    if (node->is_grant || schema == NULL || schema->temporary || (privileges_held(txn, schema) & MAY_OWN) == 0)
        return true;
    unsigned revoked = grant_change_bits((struct grant_change){.option = node->grant_option, .privileges = privileges});
    bool ok = sql_txn_check_writable(txn, "REVOKE", err);
    for (size_t i = 0; ok && i < node->n_grantees; i++) {
        const PgQuery__RoleSpec *grantee = node->grantees[i]->role_spec;
        bool is_public = grantee->roletype == PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC;
        const char *role = is_public ? "" : ddl_role_name(txn, grantee);
        if (is_public || grantee_id(txn, role) != 0)
            ok = past_grants_note(txn, (struct bulk_revocation){namespace_oid, (char)kind, revoked, role}, err);
    }
    return ok;
}

/* ---- default privileges ---- */

static bool forget_in(struct sql_txn *txn, enum default_kind kind, const char *role, struct sql_error *err)
{
    struct default_list list;
    bool any = false;
    if (!defaults_read(txn, kind, true, &list, err)) return false;
    for (size_t i = 0; i < list.count; i++) {
        struct default_entry *entry = &list.entries[i];
        bool is_elsewhere = kind == DEFAULT_DATABASE_GRANTS && entry->scope != txn->database->oid &&
                            !default_is_setting_grant(entry);
        bool is_creator = kind == DEFAULT_PRIVILEGES && strcmp(entry->name, role) == 0;
        if (is_elsewhere || (strcmp(entry->grant.role_name, role) != 0 && !is_creator)) continue;
        entry->grant.privileges &= kind == DEFAULT_DATABASE_GRANTS ? DATABASE_OWNER_MARKS : 0;
        any = true;
    }
    return !any || defaults_write(txn, kind, list, err);
}

bool grants_forget_defaults(struct sql_txn *txn, const char *role, struct sql_error *err)
{
    return forget_in(txn, DEFAULT_PRIVILEGES, role, err) && forget_in(txn, DEFAULT_DATABASE_GRANTS, role, err);
}

static void apply_defaults(struct ddl *ddl, struct relation *object, struct default_list list, bool adds)
{
    for (size_t i = 0; i < list.count; i++) {
        const struct default_entry *entry = &list.entries[i];
        if (default_is_of_owner(entry) != adds && (entry->scope == 0 || entry->scope == object->namespace_oid) &&
            strcmp(entry->name, sql_txn_user(ddl->txn)) == 0 && !default_creator_is_stale(ddl->txn, entry) &&
            entry->object_kind == (char)(object->kind == OBJECT_VIEW ? OBJECT_TABLE : object->kind) &&
            privileges_role_exists(ddl->txn, &entry->grant))
            grants_change(object, entry->grant, adds);
    }
}

static bool take_defaults(struct ddl *ddl, struct relation *object)
{
    struct default_list list;
    if (!defaults_read(ddl->txn, DEFAULT_PRIVILEGES, false, &list, ddl->err)) return false;
    apply_defaults(ddl, object, list, false);
    apply_defaults(ddl, object, list, true);
    return true;
}

bool grants_take_defaults(struct ddl *ddl, struct relation *object)
{
    return object->temporary ||
           (object->kind != OBJECT_TABLE && object->kind != OBJECT_VIEW && object->kind != OBJECT_SEQUENCE &&
            (object->kind != OBJECT_NAMESPACE || *object->name == 0)) ||
           take_defaults(ddl, object);
}

bool grants_take_routine_defaults(struct ddl *ddl, struct relation *object)
{
    struct stored_grant revoked = {0, "", MAY_EXECUTE}; /* see struct default_entry */
    if (!take_defaults(ddl, object)) return false;
    object->routine->restricted = find_grant(object, revoked) < object->grant_count;
    grants_change(object, revoked, false);
    return true;
}
