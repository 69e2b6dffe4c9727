/* grant_warnings.c - see grant_warnings.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/ddl/rights/grant_warnings.h"

#include "data/access/implied_connect.h"
#include "data/access/role_options.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/txn/txn.h"
#include "sql/ddl/ddl.h"

enum { NAMED_ROLES_MAX = 10 }; /* in the warnings about one object */

/* A grant that outweighs a REVOKE. */
struct kept {
    unsigned privileges; /* 0: there is none */
    const char *through;
};

static const char *quoted(struct sql_txn *txn, const char *name)
{
    struct buf text = {0};
    sql_quote_identifier(bytes_str(name), &text);
    const char *copy = arena_string(&txn->arena, buf_view(&text));
    buf_deinit(&text);
    return copy;
}

static const char *grantee_text(struct sql_txn *txn, const char *role)
{
    return *role != 0 ? arena_printf(&txn->arena, "role \"%s\"", role) : "PUBLIC";
}

static const char *privilege_words(struct sql_txn *txn, unsigned privileges, enum object_kind kind)
{
    const struct {
        unsigned privilege;
        const char *word;
    } words[] = {{MAY_CONNECT, "CONNECT"},
                 {MAY_READ, "SELECT"},
                 {MAY_INSERT, kind == OBJECT_SEQUENCE ? "USAGE" : "INSERT"},
                 {MAY_UPDATE, "UPDATE"},
                 {MAY_DELETE, "DELETE"},
                 {MAY_TRUNCATE, "TRUNCATE"},
                 {MAY_REFERENCE, "REFERENCES"},
                 {MAY_TRIGGER, "TRIGGER"},
                 {MAY_EXECUTE, "EXECUTE"},
                 {MAY_USE_SCHEMA, "USAGE"},
                 {MAY_CREATE, "CREATE"},
                 {MAY_CREATE_TEMPORARY, kind == 0 ? "TEMPORARY" : "MAINTAIN"}};
    const char *text = "";
    for (size_t i = 0; i < ARRAY_COUNT(words); i++)
        if ((privileges & words[i].privilege) != 0)
            text = arena_printf(&txn->arena, "%s%s%s", text, *text != 0 ? ", " : "", words[i].word);
    return text;
}

/* `kind` is 0 for a database. */
static void warn_kept(struct sql_txn *txn, const char *role, enum object_kind kind, const char *name, struct kept kept)
{
    if (kept.privileges != 0)
        sql_txn_notice(txn, "WARNING", "01006", "%s still has %s on %s \"%s\", through %s", grantee_text(txn, role),
                       privilege_words(txn, kept.privileges, kind), kind != 0 ? ddl_kind_name(kind) : "database", name,
                       kept.through);
}

/* ---- levels on the cluster and on a database ---- */

static unsigned given_by_level(unsigned level)
{
    if ((level & MAY_ADMINISTER) != 0) return ~0u;
    return (level & MAY_WRITE) != 0 ? level | MAY_CONNECT | MAY_USE_SCHEMA : level;
}

static struct kept kept_by_level(struct sql_txn *txn, const char *role, const char *database, unsigned privileges)
{
    const struct policy *policy = grants_policy(txn);
    const struct access_object objects[] = {{ON_DATABASE, database}, {ON_CLUSTER}};
    uint64_t roles[ROLE_REACH_MAX + 1];
    for (size_t i = 0, count = policy_inherited_roles(policy, privileges_role_id(txn, role), roles); i < count; i++) {
        for (size_t k = 0; k < ARRAY_COUNT(objects); k++) {
            unsigned level = policy_own_privileges(policy, roles[i], objects[k]);
            if ((given_by_level(level) & privileges) == 0) continue;
            struct buf text = {0};
            buf_printf(&text, "the grant '");
            privileges_describe(level, &text);
            if (objects[k].type == ON_CLUSTER) buf_printf(&text, "' on the cluster");
            else buf_printf(&text, "' on database \"%s\"", database);
            buf_printf(&text, " to role \"%s\"", policy_role(policy, roles[i])->name);
            struct kept kept = {given_by_level(level) & privileges, arena_string(&txn->arena, buf_view(&text))};
            buf_deinit(&text);
            return kept;
        }
    }
    return (struct kept){0};
}

/* ---- objects ---- */

static struct kept kept_by_stored(struct sql_txn *txn, const char *role, const struct relation *object,
                                  struct grant_change change)
{
    for (size_t i = 0; i < object->grant_count; i++) {
        const struct stored_grant *grant = &object->grants[i];
        if ((grant->privileges & change.privileges) == 0 || (grant->column != 0 && grant->column != change.column) ||
            !privileges_grant_applies(txn, grant, role))
            continue;
        const char *grantee = grantee_text(txn, grant->role_name);
        const char *through = (grant->privileges & MAY_OWN) != 0
                                  ? arena_printf(&txn->arena, "its owner, %s", grantee)
                                  : arena_printf(&txn->arena, "a grant %sto %s",
                                                 grant->column != change.column ? "on the whole table " : "", grantee);
        if (grant->grantor != NULL) through = arena_printf(&txn->arena, "%s by role \"%s\"", through, grant->grantor);
        return (struct kept){grant->privileges & change.privileges, through};
    }
    return (struct kept){0};
}

static struct kept kept_by_relation(struct sql_txn *txn, const struct relation *relation)
{
    if (relation == NULL) return (struct kept){0};
    return (struct kept){MAY_USE_SCHEMA, arena_printf(&txn->arena, "a grant on %s \"%s\", which implies it",
                                                      ddl_kind_name(relation->kind), relation->name)};
}

static struct kept kept_on_object(struct sql_txn *txn, const char *role, const struct relation *object,
                                  struct grant_change change)
{
    struct kept kept = kept_by_level(txn, role, sql_txn_database(txn), change.privileges);
    if (kept.privileges == 0) kept = kept_by_stored(txn, role, object, change);
    if (kept.privileges != 0) return kept;
    if (object->routine != NULL && !object->routine->restricted) return (struct kept){MAY_EXECUTE, "a grant to PUBLIC"};
    if (object->kind != OBJECT_NAMESPACE || (change.privileges & MAY_USE_SCHEMA) == 0) return kept;
    if (privileges_use_schema(txn, "public", object->oid)) return (struct kept){MAY_USE_SCHEMA, "a grant to PUBLIC"};
    return kept_by_relation(txn, listed_grant_implying_usage(txn, privileges_role_id(txn, role), object->oid));
}

const struct relation *usage_is_only_implied(struct sql_txn *txn, const char *role, const struct relation *schema)
{
    const struct relation *implying = listed_grant_implying_usage(txn, privileges_role_id(txn, role), schema->oid);
    if (implying == NULL || privileges_use_schema(txn, "public", schema->oid)) return NULL;
    unsigned held = privileges_of_user(txn, role, privileges_object(txn, schema));
    return (held & (MAY_USE_SCHEMA | MAY_WRITE)) == 0 ? implying : NULL;
}

/* The policy may change while a warning is sent, so a loop over the roles asks for each one anew. */
static bool role_at(const struct sql_txn *txn, size_t position, struct role *out)
{
    const struct policy *policy = grants_policy(txn);
    if (position < policy->role_count) *out = policy->roles[position];
    return position < policy->role_count;
}

/* In PostgreSQL, a REVOKE from PUBLIC closes a schema to all roles that were not given USAGE. */
static void warn_of_implied_usage(struct sql_txn *txn, const struct relation *schema)
{
    struct role role;
    for (size_t i = 0, named = 0; named < NAMED_ROLES_MAX && role_at(txn, i, &role); i++) {
        struct kept kept = kept_by_relation(txn, usage_is_only_implied(txn, role.name, schema));
        warn_kept(txn, role.name, schema->kind, schema->name, kept);
        named += kept.privileges != 0;
    }
}

void warn_kept_on_object(struct sql_txn *txn, const PgQuery__GrantStmt *node, uint32_t oid, struct grant_change change)
{
    const struct relation *object = schema_object(&txn->names, oid);
    for (size_t i = 0; !change.add && !change.option && change.privileges != 0 && i < node->n_grantees; i++) {
        const PgQuery__RoleSpec *grantee = node->grantees[i]->role_spec;
        bool is_public = grantee->roletype == PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_PUBLIC;
        const char *role = is_public ? "" : ddl_role_name(txn, grantee);
        if (!is_public && privileges_role_id(txn, role) == 0) continue;
        warn_kept(txn, role, relation_shown_kind(object), object->name, kept_on_object(txn, role, object, change));
        if (is_public && object->kind == OBJECT_NAMESPACE && (change.privileges & MAY_USE_SCHEMA) != 0)
            warn_of_implied_usage(txn, object);
    }
}

/* ---- databases and roles ---- */

/* The first of the role and those that it inherits from whose grants on relations let it connect; or NULL. */
static const struct role *connects_by_relations(const struct sql_txn *txn, uint64_t role_id, const char *database)
{
    const struct policy *policy = grants_policy(txn);
    uint64_t roles[ROLE_REACH_MAX + 1];
    if (strcmp(database, sql_txn_database(txn)) == 0 && !listed_grants_let_connect(txn, role_id)) return NULL;
    for (size_t i = 0, count = policy_inherited_roles(policy, role_id, roles); i < count; i++) {
        size_t entry_count;
        policy_own_relations(policy, roles[i], database, &entry_count);
        if (entry_count != 0 && policy_own_connect(policy, roles[i], database) != CONNECT_NEVER)
            return policy_role(policy, roles[i]);
    }
    return NULL;
}

bool connect_is_only_implied(const struct sql_txn *txn, uint64_t role_id, const char *database)
{
    const struct policy *policy = grants_policy(txn);
    uint64_t roles[ROLE_REACH_MAX + 1];
    for (size_t i = 0, count = policy_inherited_roles(policy, role_id, roles); i < count; i++) {
        unsigned level = policy_own_privileges(policy, roles[i], (struct access_object){ON_DATABASE, database}) |
                         policy_own_privileges(policy, roles[i], (struct access_object){ON_CLUSTER});
        if ((given_by_level(level) & MAY_CONNECT) != 0) return false;
    }
    return connects_by_relations(txn, role_id, database) != NULL;
}

static struct kept kept_connect(struct sql_txn *txn, const char *role, const char *database)
{
    uint64_t role_id = privileges_role_id(txn, role);
    const struct role *holder = connects_by_relations(txn, role_id, database);
    if (holder != NULL)
        return (struct kept){
            MAY_CONNECT, arena_printf(&txn->arena, "grants on relations to role \"%s\", which imply it", holder->name)};
    if (strcmp(database, "postgres") == 0 && role_has_option(grants_policy(txn), role_id, ROLE_OPTION_CREATEDB))
        return (struct kept){MAY_CONNECT, "its option CREATEDB"};
    if (!access_is_locked(data_access(data_of(txn->data))))
        return (struct kept){MAY_CONNECT, "the cluster, which is open to all until it has users"};
    return (struct kept){0};
}

static bool find_stored_on_database(struct sql_txn *txn, const char *role, const char *name, unsigned privileges,
                                    struct kept *out, struct sql_error *err)
{
    struct sql_database *database;
    struct default_list list;
    if (!database_open(txn, name, &database, err)) return strcmp(err->sqlstate, "3D000") == 0;
    if (!defaults_read(txn, DEFAULT_DATABASE_GRANTS, false, &list, err)) return false;
    for (size_t i = 0; i < list.count; i++) {
        const struct stored_grant *grant = &list.entries[i].grant;
        if (list.entries[i].scope == database->oid && (grant->privileges & privileges) != 0 &&
            privileges_grant_applies(txn, grant, role))
            *out = (struct kept){grant->privileges & privileges,
                                 arena_printf(&txn->arena, "a grant to %s", grantee_text(txn, grant->role_name))};
    }
    return true;
}

/* What an administrator of a database creates belongs to all its administrators. This makes it the role's own. */
static const char *keeping_objects(struct sql_txn *txn, const char *role)
{
    return arena_printf(&txn->arena, "REASSIGN OWNED BY %s TO %s", quoted(txn, role), quoted(txn, role));
}

static bool has_lost(struct sql_txn *txn, const struct relation *object, const char *revoked_from)
{
    if (object->owner == NULL || object->temporary || privileges_owner_grant(object) != NULL ||
        !privileges_user_inherits(txn, object->owner, revoked_from))
        return false;
    unsigned held = policy_privileges(grants_policy(txn), privileges_role_id(txn, object->owner),
                                      (struct access_object){ON_DATABASE, sql_txn_database(txn)});
    return (held & MAY_ADMINISTER) == 0;
}

/* In PostgreSQL, the role and its members would still own what they have created. */
static bool warn_of_lost_objects(struct sql_txn *txn, const char *role, struct sql_error *err)
{
    const char *named[NAMED_ROLES_MAX];
    size_t count = 0;
    for (const struct relation *object = schema_view_next(txn->names.view, 0);
         object != NULL && count < NAMED_ROLES_MAX; object = schema_view_next(txn->names.view, object->oid)) {
        if (!sql_txn_poll(txn, err)) return false;
        bool is_new = has_lost(txn, object, role);
        for (size_t i = 0; is_new && i < count; i++) is_new = strcmp(named[i], object->owner) != 0;
        if (!is_new) continue;
        named[count++] = object->owner;
        sql_txn_notice(txn, "WARNING", "01000",
                       "role \"%s\" no longer owns what it created as an administrator, such as %s \"%s\"; "
                       "to give that back, run: %s",
                       object->owner, ddl_kind_name(relation_shown_kind(object)), object->name,
                       keeping_objects(txn, object->owner));
    }
    return true;
}

bool warn_kept_on_database(struct sql_txn *txn, const char *role, const char *database, unsigned privileges,
                           struct sql_error *err)
{
    unsigned stored = privileges & (MAY_CREATE | MAY_CREATE_TEMPORARY), connect = privileges & MAY_CONNECT;
    struct role other;
    for (size_t i = 0, named = 0; *role == 0 && connect != 0 && named < NAMED_ROLES_MAX && role_at(txn, i, &other);
         i++) {
        if (!connect_is_only_implied(txn, other.id, database)) continue;
        warn_kept(txn, other.name, 0, database, kept_connect(txn, other.name, database));
        named++;
    }
    if (privileges_role_id(txn, role) == 0) return true;
    struct kept kept = kept_by_level(txn, role, database, connect | stored);
    if (kept.privileges == 0 && connect != 0) kept = kept_connect(txn, role, database);
    if (kept.privileges == 0 && stored != 0 && !find_stored_on_database(txn, role, database, stored, &kept, err))
        return false;
    warn_kept(txn, role, 0, database, kept);
    return (privileges & MAY_ADMINISTER) == 0 || strcmp(database, sql_txn_database(txn)) != 0 ||
           warn_of_lost_objects(txn, role, err);
}

void warn_kept_membership(struct sql_txn *txn, const char *member, const char *group)
{
    const struct policy *policy = grants_policy(txn);
    uint64_t group_id = privileges_role_id(txn, group);
    size_t count;
    const struct grant *grants = policy_grants_of(policy, privileges_role_id(txn, member), &count);
    for (size_t i = 0; i < count; i++) {
        if (grants[i].type != ON_ROLE || !policy_is_member(policy, grants[i].object_id, group_id, false)) continue;
        sql_txn_notice(txn, "WARNING", "01006", "role \"%s\" is still a member of role \"%s\", through role \"%s\"",
                       member, group, grants[i].name);
        return;
    }
}

/* ---- administrators of a database, and row-level security ---- */

const char *lesser_grant(struct sql_txn *txn, const char *role, const char *holder)
{
    const char *grantee = quoted(txn, holder), *name = quoted(txn, sql_txn_database(txn));
    return arena_printf(&txn->arena, "%s; REVOKE ALL ON DATABASE %s FROM %s; GRANT ALL ON DATABASE %s TO %s",
                        keeping_objects(txn, role), name, grantee, name, grantee);
}

const char *exemption_remedy(struct sql_txn *txn, const struct role *role, const struct relation *table)
{
    const struct policy *policy = grants_policy(txn);
    struct access_object database = {ON_DATABASE, sql_txn_database(txn)};
    uint64_t roles[ROLE_REACH_MAX + 1];
    if (!table->row_security || table->forces_row_security || role->bypasses_row_security) return NULL;
    for (size_t i = 0, count = policy_inherited_roles(policy, role->id, roles); i < count; i++) {
        if ((policy_own_privileges(policy, roles[i], database) & MAY_ADMINISTER) == 0) continue;
        bool owns = table->owner != NULL && privileges_user_inherits(txn, role->name, table->owner);
        if (owns || policy_administers(policy, role->id)) return NULL;
        return lesser_grant(txn, role->name, policy_role(policy, roles[i])->name);
    }
    return NULL;
}

void warn_exempt_from_policies(struct sql_txn *txn, const struct relation *table)
{
    struct role role;
    for (size_t i = 0, named = 0; named < NAMED_ROLES_MAX && role_at(txn, i, &role); i++) {
        const char *remedy = exemption_remedy(txn, &role, table);
        if (remedy == NULL) continue;
        sql_txn_notice(txn, "WARNING", "01000",
                       "role \"%s\" administers the database, so the policies of table \"%s\" do not apply to it; "
                       "use FORCE ROW LEVEL SECURITY, or run: %s",
                       role.name, table->name, remedy);
        named++;
    }
}
