/* privileges.c - the grants that SQL statements need.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/roles/privileges.h"

#include "base/mutation.h"
#include "data/access/draft.h"
#include "sql/catalog/names/cql_names.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/roles/database_owner.h"
#include "sql/catalog/roles/defaults.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/roles/past_grants.h"
#include "sql/catalog/roles/predefined_roles.h"
#include "sql/catalog/roles/role_references.h"
#include "sql/catalog/roles/row_security.h"
#include "sql/catalog/snapshot_schema.h"
#include "sql/catalog/txn/txn.h"

static const struct access *access_of(const struct sql_txn *txn) { return session_access(txn->data); }

static bool allowed(enum status st, const struct error *refusal, struct sql_error *err)
{
    return st == ST_OK || sql_fail(err, st == ST_DENIED ? "42501" : "57P03", "permission denied: %s", refusal->text);
}

bool privileges_connect(struct sql_txn *txn, struct sql_error *err)
{
    struct access_object database = {ON_DATABASE, txn->names.database_name};
    struct error refusal;
    enum status st = data_authorize(txn->data, database, MAY_CONNECT, &refusal);
    if (st == ST_OK) session_share_authorization(txn->data, txn->side);
    return allowed(st, &refusal, err);
}

/* ---- roles ---- */

static const struct role *role_named(const struct sql_txn *txn, const char *name)
{
    return access_of(txn) != NULL ? policy_role_named(access_policy(access_of(txn)), bytes_str(name)) : NULL;
}

uint64_t privileges_role_id(const struct sql_txn *txn, const char *name)
{
    const struct role *role = role_named(txn, name);
    return role != NULL ? role->id : 0;
}

bool privileges_role_exists(const struct sql_txn *txn, const struct stored_grant *grant)
{
    return grant->role_id == 0 || role_id_is_predefined(grant->role_id) ||
           privileges_role_id(txn, grant->role_name) == grant->role_id;
}

/* A role is a member of itself. */
static bool is_member(const struct sql_txn *txn, uint64_t member, uint64_t role, bool inheriting)
{
    if (role_id_is_predefined(role)) return predefined_role_has_member(txn, role, member);
    return member != 0 && member < PREDEFINED_ROLE_IDS &&
           policy_is_member(access_policy(access_of(txn)), member, role, inheriting);
}

static bool administers_cluster(const struct sql_txn *txn, uint64_t role_id)
{
    return (policy_privileges(access_policy(access_of(txn)), role_id, (struct access_object){ON_CLUSTER}) &
            MAY_ADMINISTER) != 0;
}

bool privileges_user_inherits(const struct sql_txn *txn, const char *user, const char *role)
{
    return strcmp(user, role) == 0 || is_member(txn, privileges_role_id(txn, user), grantee_id(txn, role), true);
}

bool privileges_user_is_member(const struct sql_txn *txn, const char *user, const char *role)
{
    return strcmp(user, role) == 0 || is_member(txn, privileges_role_id(txn, user), grantee_id(txn, role), false);
}

static const char *session_user(const struct sql_txn *txn)
{
    return sql_settings_get(txn->settings, "cairn.login", NULL);
}

/* Whether a role's privileges take the place of the login's. In a cluster without users, the data layer allows an owner's code
 * everything, so its privileges in SQL are applied here. */
static bool acts_as_role(const struct sql_txn *txn)
{
    struct principal principal = data_principal(txn->data);
    return principal.set_role.is_set ||
           (principal.is_lent && !principal.is_administrators && !access_is_locked(access_of(txn)) &&
            strcmp(txn->names.user, session_user(txn)) != 0);
}

bool privileges_are_enforced(const struct sql_txn *txn)
{
    return access_is_locked(access_of(txn)) || acts_as_role(txn);
}

static bool may_become(const struct sql_txn *txn, const char *role)
{
    struct principal login = txn->identity.login;
    return (access_privileges(access_of(txn), login, (struct access_object){ON_CLUSTER}) & MAY_ADMINISTER) != 0 ||
           is_member(txn, login.role_id, privileges_role_id(txn, role), false);
}

bool privileges_check_current_role(struct sql_txn *txn, struct sql_error *err)
{
    return !acts_as_role(txn) || access_name(access_of(txn), data_principal(txn->data)) != NULL ||
           sql_fail(err, "42501", "permission denied to role \"%s\"", txn->names.user);
}

bool privileges_check_set_role(struct sql_txn *txn, const char *role, struct sql_error *err)
{
    if (txn->identity.rules.is_lent)
        return sql_fail(err, "42501", "permission denied to set a role in code that runs with its owner's rights");
    if (strcmp(role, "none") == 0 || strcmp(role, session_user(txn)) == 0) return true;
    const char *user = sql_settings_get(txn->settings, "session_authorization", NULL);
    bool is_open_to_user = strcmp(user, session_user(txn)) == 0 || privileges_user_is_member(txn, user, role) ||
                           privileges_role_administers(txn, user);
    if (!may_become(txn, role) || !is_open_to_user)
        return sql_fail(err, "42501", "permission denied to set role \"%s\"", role);
    return role_named(txn, role) != NULL || sql_fail(err, "22023", "role \"%s\" does not exist", role);
}

/* ---- what is held ---- */

unsigned privileges_all_on(enum object_kind kind)
{
    switch (kind) {
    case OBJECT_TABLE:
    case OBJECT_VIEW: return MAY_WRITE | MAY_TRUNCATE | MAY_REFERENCE | MAY_TRIGGER;
    case OBJECT_SEQUENCE: return MAY_READ | MAY_INSERT | MAY_UPDATE; /* MAY_INSERT is USAGE */
    case OBJECT_ROUTINE: return MAY_EXECUTE;
    case OBJECT_LARGE: return MAY_READ | MAY_UPDATE;
    case OBJECT_NAMESPACE: return MAY_USE_SCHEMA | MAY_CREATE;
    default: return 0;
    }
}

const struct stored_grant *privileges_owner_grant(const struct relation *object)
{
    for (size_t i = 0; i < object->grant_count; i++)
        if ((object->grants[i].privileges & MAY_OWN) != 0) return &object->grants[i];
    return NULL;
}

/* An administrator also has the privileges that the cluster's policy does not know. */
static unsigned widened(unsigned of_policy) { return (of_policy & MAY_ADMINISTER) != 0 ? ~0u : of_policy; }

static bool applies_to(const struct sql_txn *txn, const struct stored_grant *grant, uint64_t role_id)
{
    return grant->role_id == 0 || (privileges_role_exists(txn, grant) && is_member(txn, role_id, grant->role_id, true));
}

static bool owns_database(const struct sql_txn *txn, uint64_t role_id)
{
    struct access_object database = {ON_DATABASE, txn->names.database_name};
    return role_id != 0 && role_id < PREDEFINED_ROLE_IDS &&
           (policy_privileges(grants_policy(txn), role_id, database) & MAY_OWN_DATABASE) != 0;
}

/* Column 0 is the whole object. */
static unsigned stored_in(const struct sql_txn *txn, const struct relation *relation, uint64_t role_id, int column)
{
    unsigned privileges = 0;
    if (relation != NULL && relation->oid == OID_NAMESPACE_PUBLIC && relation->owner == NULL && column == 0 &&
        owns_database(txn, role_id))
        privileges = MAY_OWN | privileges_all_on(OBJECT_NAMESPACE);
    for (size_t i = 0; relation != NULL && i < relation->grant_count; i++) {
        const struct stored_grant *grant = &relation->grants[i];
        bool meant = column == ANY_COLUMN ? relation_column_by_number(relation, grant->column) >= 0
                                          : grant->column == column;
        if (meant && applies_to(txn, grant, role_id)) privileges |= grant->privileges;
    }
    return privileges;
}

/* In a definition of the past, only what still holds counts: see past_grants.h. A snapshot's definition has the newest
 * grants, unless it may show what those were not given for. */
static unsigned stored_on(const struct sql_txn *txn, const struct relation *relation, uint64_t role_id, int column)
{
    const struct relation *present = grants_present_form(txn, relation);
    unsigned then = stored_in(txn, relation, role_id, column);
    if (present == relation) return then;
    unsigned now = stored_in(txn, present, role_id, column);
    if (snapshot_is_pinned(txn) && !definition_shows_more(relation, present)) return now;
    return (then & now) | ((then | now) & USAGE_REVOKED);
}

static unsigned stored_for(const struct sql_txn *txn, const struct relation *relation, uint64_t role_id)
{
    return stored_on(txn, relation, role_id, 0);
}

static uint64_t current_role_id(const struct sql_txn *txn)
{
    struct principal principal = data_principal(txn->data);
    return !principal.set_role.is_set || access_name(access_of(txn), principal) != NULL ? principal.role_id : 0;
}

static uint64_t role_id_of(const struct sql_txn *txn, const char *user)
{
    return strcmp(user, txn->names.user) == 0 ? current_role_id(txn) : privileges_role_id(txn, user);
}

unsigned privileges_on_column(const struct sql_txn *txn, const char *user, const struct relation *relation, int column)
{
    return stored_on(txn, relation, role_id_of(txn, user), column);
}

bool privileges_grant_applies(const struct sql_txn *txn, const struct stored_grant *grant, const char *user)
{
    return applies_to(txn, grant, role_id_of(txn, user));
}

static unsigned held_by_role(const struct sql_txn *txn, uint64_t role_id, struct access_object object,
                             const struct relation *relation)
{
    return (role_id != 0 && role_id < PREDEFINED_ROLE_IDS
                ? widened(policy_privileges(access_policy(access_of(txn)), role_id, object))
                : 0) |
           stored_for(txn, relation, role_id);
}

/* `relation` is NULL for other objects. */
static unsigned held_on(const struct sql_txn *txn, struct access_object object, const struct relation *relation)
{
    struct principal principal = data_principal(txn->data);
    unsigned privileges = widened(access_privileges(access_of(txn), principal, object)) |
                          stored_for(txn, relation, principal.role_id);
    if (!acts_as_role(txn)) return privileges;
    return held_by_role(txn, current_role_id(txn), object, relation) | (privileges & MAY_CONNECT);
}

unsigned privileges_of_user(struct sql_txn *txn, const char *user, struct access_object object)
{
    const struct relation *relation = object.type == ON_RELATION ? schema_object(&txn->names, (uint32_t)object.id)
                                                                 : NULL;
    if (strcmp(user, txn->names.user) == 0) return held_on(txn, object, relation);
    if (access_is_locked(access_of(txn))) return held_by_role(txn, grantee_id(txn, user), object, relation);
    return strcmp(user, session_user(txn)) == 0
               ? widened(MAY_ALL)
               : held_by_role(txn, grantee_id(txn, user), object, relation) | MAY_CONNECT;
}

bool privileges_in_database(struct sql_txn *txn, const char *user, struct database_entry database, unsigned *out,
                            struct sql_error *err)
{
    struct default_list list;
    *out = privileges_of_user(txn, user, (struct access_object){ON_DATABASE, database.name});
    if ((*out & MAY_ADMINISTER) != 0) return true;
    if (!defaults_read(txn, DEFAULT_DATABASE_GRANTS, false, &list, err)) return false;
    uint64_t role_id = privileges_role_id(txn, user);
    if (access_is_locked(access_of(txn)) && database.oid == txn->database->oid &&
        !listed_grants_let_connect(txn, role_id))
        *out &= ~(unsigned)MAY_CONNECT;
    for (size_t i = 0; i < list.count; i++)
        if (list.entries[i].scope == database.oid && applies_to(txn, &list.entries[i].grant, role_id))
            *out |= list.entries[i].grant.privileges & ~(unsigned)DATABASE_OWNER_MARKS;
    if (!access_is_locked(access_of(txn)) && (*out & TEMPORARY_REVOKED) == 0) *out |= MAY_CREATE_TEMPORARY;
    return true;
}

bool privileges_include_role(const struct sql_txn *txn, const char *role)
{
    return (held_on(txn, (struct access_object){ON_CLUSTER}, NULL) & MAY_ADMINISTER) != 0 ||
           (privileges_role_id(txn, role) != 0 && privileges_user_is_member(txn, txn->names.user, role));
}

bool privileges_check(struct sql_txn *txn, struct access_object object, unsigned privileges, struct sql_error *err)
{
    struct error refusal;
    if (!allowed(data_authorize(txn->data, object, privileges, &refusal), &refusal, err)) return false;
    return !acts_as_role(txn) || (held_on(txn, object, NULL) & privileges) == privileges ||
           sql_fail(err, "42501", "permission denied to role \"%s\"", txn->names.user);
}

bool privileges_check_database(struct sql_txn *txn, unsigned privileges, struct sql_error *err)
{
    return privileges_check(txn, (struct access_object){ON_DATABASE, txn->names.database_name}, privileges, err);
}

bool privileges_check_cluster(struct sql_txn *txn, unsigned privileges, struct sql_error *err)
{
    return privileges_check(txn, (struct access_object){ON_CLUSTER}, privileges, err);
}

struct access_object privileges_object(const struct sql_txn *txn, const struct relation *relation)
{
    /* No entry of the policy has the database oid 0, so none counts for a relation that has taken its entries over. */
    uint64_t database = listed_grants_are_moved(relation) && !MUTATION("moved_entries_still_count")
                            ? 0
                            : txn->database->oid;
    return (struct access_object){ON_RELATION, txn->names.database_name, database << 32 | relation->oid};
}

unsigned privileges_held(const struct sql_txn *txn, const struct relation *object)
{
    return held_on(txn, privileges_object(txn, object), object);
}

bool privileges_hold_any(const struct sql_txn *txn, const struct relation *relation)
{
    return relation->oid < OID_FIRST_USER ||
           (privileges_held(txn, relation) & (privileges_all_on(OBJECT_TABLE) | MAY_OWN)) != 0 ||
           stored_on(txn, relation, current_role_id(txn), ANY_COLUMN) != 0;
}

/* The catalogs describe the schema, which every user of the database may see. What shows keys needs more. */
static bool check_system_relation(struct sql_txn *txn, const struct relation *relation, struct sql_error *err)
{
    return relation->namespace_oid != OID_NAMESPACE_CAIRN || privileges_check_cluster(txn, MAY_MONITOR, err);
}

/* A malformed row there breaks the table for all its readers, so only administrators write it, as to restore a dump. */
bool relation_holds_cql_rows(struct sql_txn *txn, const struct relation *relation)
{
    const char *suffix = strchr(relation->name, '$');
    if (suffix == NULL || strcmp(suffix, CQL_ROWS_SUFFIX) != 0) return false;
    const char *schema = schema_namespace_name(&txn->names, relation->namespace_oid);
    return schema != NULL && schema_find_relation(&txn->names, schema, CQL_KEYSPACE_RELATION) != NULL;
}

bool privileges_role_administers(const struct sql_txn *txn, const char *role)
{
    uint64_t id = privileges_role_id(txn, role);
    if (id == 0) return !access_is_locked(access_of(txn));
    return administers_cluster(txn, id);
}

bool privileges_view_under_policies(const struct sql_txn *txn, const struct relation *view,
                                    const struct relation *table)
{
    if (snapshot_is_pinned(txn)) table = snapshot_last_form(txn, table);
    if (!table->row_security || view->owner == NULL) return false;
    bool is_stale = role_reference_is_stale(txn, view, view->owner);
    if (is_stale ? !access_is_locked(access_of(txn)) : privileges_role_administers(txn, view->owner)) return false;
    const struct role *owner = is_stale ? NULL : role_named(txn, view->owner);
    if (owner != NULL && owner->bypasses_row_security) return false;
    if (table->forces_row_security) return true;
    if (owner == NULL) return privileges_owner_grant(view) != NULL; /* or else an administrator left it behind */
    return (held_by_role(txn, owner->id, privileges_object(txn, table), table) & MAY_OWN) == 0;
}

bool privileges_under_policies(const struct sql_txn *txn, const struct relation *table)
{
    if (snapshot_is_pinned(txn)) table = snapshot_last_form(txn, table);
    if (!table->row_security || !privileges_are_enforced(txn)) return false;
    if (data_principal(txn->data).is_node || data_principal(txn->data).is_administrators) return false;
    const struct role *role = policy_role(access_policy(access_of(txn)), current_role_id(txn));
    if (role != NULL && role->bypasses_row_security) return false;
    if (data_principal(txn->data).only_database != NULL && privileges_role_administers(txn, txn->names.user))
        return false;
    unsigned privileges = table->forces_row_security ? held_on(txn, (struct access_object){ON_CLUSTER}, NULL)
                                                     : privileges_held(txn, table);
    return (privileges & MAY_OWN) == 0;
}

static bool fail_row_security(const struct relation *table, struct sql_error *err)
{
    return sql_fail(err, "42501",
                    "permission denied: table \"%s\" has row-level security, which only SQL queries apply",
                    table->name);
}

bool privileges_check_relation(struct sql_txn *txn, const struct relation *relation, unsigned privileges,
                               struct sql_error *err)
{
    return privileges_check_grants(txn, relation, privileges, err) &&
           (!privileges_under_policies(txn, relation) || fail_row_security(relation, err));
}

static bool deny(const struct relation *relation, struct sql_error *err)
{
    const char *kind = relation->kind == OBJECT_VIEW        ? "view"
                       : relation->kind == OBJECT_SEQUENCE  ? "sequence"
                       : relation->kind == OBJECT_NAMESPACE ? "schema"
                                                            : "table";
    return sql_fail(err, "42501", "permission denied for %s %s", kind, relation->name);
}

bool privileges_check_grants(struct sql_txn *txn, const struct relation *relation, unsigned privileges,
                             struct sql_error *err)
{
    if (!privileges_are_enforced(txn)) return true;
    if (relation->oid < OID_FIRST_USER && privileges == MAY_READ) return check_system_relation(txn, relation, err);
    if ((privileges & (MAY_INSERT | MAY_UPDATE | MAY_DELETE)) != 0 && relation_holds_cql_rows(txn, relation))
        return privileges_check_database(txn, MAY_ADMINISTER, err);
    if (relation->continuous.state_id != 0 && !row_security_check_sources(txn, NULL, relation, err)) return false;
    return (privileges_held(txn, relation) & privileges) == privileges || deny(relation, err);
}

/* The grants of a CQL table are on the view that has its name. */
static const struct relation *granted_relation(struct sql_txn *txn, const struct relation *relation)
{
    if (!relation_holds_cql_rows(txn, relation)) return relation;
    char name[NAME_BYTES_MAX + 1] = {0};
    memcpy(name, relation->name, strcspn(relation->name, "$"));
    const struct relation *view = schema_view_find(txn->names.view, relation->namespace_oid, name);
    return view != NULL ? view : relation;
}

bool privileges_check_open(struct sql_txn *txn, const struct relation *relation, bool writes, struct sql_error *err)
{
    if (!access_is_locked(access_of(txn))) return true;
    if (txn->identity.rules.maintains && (privileges_held(txn, relation) & MAY_MAINTAIN) != 0)
        return privileges_check_database(txn, MAY_CONNECT, err);
    if (privileges_under_policies(txn, relation) && (privileges_held(txn, relation) & MAY_OWN) == 0)
        return fail_row_security(relation, err);
    unsigned any = (writes ? 0u : MAY_READ) | MAY_INSERT | MAY_UPDATE | MAY_DELETE | MAY_ADMINISTER;
    unsigned own = stored_for(txn, relation, current_role_id(txn)) |
                   stored_for(txn, granted_relation(txn, relation), current_role_id(txn)) |
                   (acts_as_role(txn) ? privileges_held(txn, relation) : 0);
    if ((own & (any | MAY_OWN)) != 0) return privileges_check_database(txn, MAY_CONNECT, err);
    struct error refusal;
    return allowed(
        data_authorize_any(txn->data, privileges_object(txn, granted_relation(txn, relation)), any, &refusal), &refusal,
        err);
}

static unsigned changes_of(const struct query_dependency *used)
{
    return (used->inserted ? MAY_INSERT : 0u) | (used->updated ? MAY_UPDATE | MAY_READ : 0u) |
           (used->deleted ? MAY_DELETE | MAY_READ : 0u);
}

bool privileges_cover_columns(const struct sql_txn *txn, const struct relation *relation, unsigned privilege,
                              const bool *named)
{
    uint64_t role_id = current_role_id(txn);
    bool any = false;
    for (size_t i = 0; named != NULL && i < relation->column_count; i++) {
        if (named[i] && (stored_on(txn, relation, role_id, relation->columns[i].number) & privilege) == 0) return false;
        any |= named[i];
    }
    return any || (stored_on(txn, relation, role_id, ANY_COLUMN) & privilege) != 0;
}

/* Of the privileges that a statement needs on a relation that it names itself, those that it has for its columns. */
static unsigned met_by_columns(const struct sql_txn *txn, const struct query_dependency *used)
{
    const struct relation *relation = used->relation;
    bool reads_nothing = (used->updated || used->deleted) && !used->reads_system_column;
    for (size_t i = 0; i < relation->column_count; i++) reads_nothing &= !used->used_columns[i];
    return (reads_nothing || privileges_cover_columns(txn, relation, MAY_READ, used->used_columns) ? MAY_READ : 0u) |
           (privileges_cover_columns(txn, relation, MAY_INSERT, used->inserted_columns) ? MAY_INSERT : 0u) |
           (privileges_cover_columns(txn, relation, MAY_UPDATE, used->updated_columns) ? MAY_UPDATE : 0u);
}

/* The kind of change is noted for the table and for the outermost view. A view between them needs all that the statement
 * does. */
static unsigned needed_to_write(const struct query_description *description, const struct query_dependency *used)
{
    unsigned needed = changes_of(used);
    bool is_view = used->relation->kind == OBJECT_VIEW, is_between = is_view && needed == 0;
    for (size_t i = 0; is_view && i < description->dependency_count; i++)
        if (is_between || description->writers > 1 || description->dependencies[i].updated)
            needed |= changes_of(&description->dependencies[i]);
    return needed != 0 ? needed : MAY_UPDATE; /* to lock rows */
}

/* A view that an administrator of the database has made reaches all of it. */
bool privileges_check_through_view(struct sql_txn *txn, const struct relation *view, const struct relation *relation,
                                   unsigned privileges, struct sql_error *err)
{
    const struct stored_grant *owner = privileges_owner_grant(view);
    if (privileges != MAY_READ && relation_holds_cql_rows(txn, relation))
        return privileges_check_grants(txn, relation, privileges, err);
    if (owner == NULL) return true;
    uint64_t role_id = privileges_role_exists(txn, owner) ? owner->role_id : 0;
    if (relation->continuous.state_id != 0 && !row_security_check_sources(txn, view, relation, err)) return false;
    return (held_by_role(txn, role_id, privileges_object(txn, relation), relation) & privileges) == privileges ||
           deny(relation, err);
}

/* By this setting pg_dump makes sure that nobody has put a view in place of a table. */
static bool check_view_allowed(const struct sql_txn *txn, const struct relation *relation, struct sql_error *err)
{
    return relation->kind != OBJECT_VIEW || relation->oid < OID_FIRST_USER ||
           strcasestr(sql_settings_get(txn->settings, "restrict_nonsystem_relation_kind", NULL), "view") == NULL ||
           sql_fail(err, "55000", "access to non-system view \"%s\" is restricted", relation->name);
}

/* The relations of the cluster are not the database's, so they need the user's own grant, also through a view. */
bool privileges_check_query(struct sql_txn *txn, const struct query_description *description, struct sql_error *err)
{
    for (size_t i = 0; i < description->access_count; i++) {
        const struct query_access *access = &description->accesses[i];
        const struct query_dependency *used = &description->dependencies[access->dependency];
        if (!check_view_allowed(txn, used->relation, err)) return false;
        unsigned needed = access->writes ? needed_to_write(description, used) : MAY_READ;
        bool is_own = access->view == NULL || used->relation->oid < OID_FIRST_USER;
        if (privileges_check_grants(txn, used->relation, is_own ? needed : 0, err)) {
            if (!is_own && !privileges_check_through_view(txn, access->view, used->relation, needed, err)) return false;
        } else if (!access->names_columns || used->relation->oid < OID_FIRST_USER ||
                   relation_holds_cql_rows(txn, used->relation) ||
                   !privileges_check_grants(txn, used->relation, needed & ~met_by_columns(txn, used), err)) {
            return false;
        }
    }
    return true;
}

bool privileges_show_values(struct sql_txn *txn, const struct relation *table)
{
    struct sql_error ignored;
    for (; table != NULL; table = partition_parent(&txn->names, table))
        if (privileges_check_relation(txn, table, MAY_READ, &ignored)) return true;
    return false;
}

bool privileges_use_schema(struct sql_txn *txn, const char *user, uint32_t namespace_oid)
{
    const struct relation *schema = schema_object(&txn->names, namespace_oid);
    if (schema == NULL || schema->temporary || access_of(txn) == NULL) return true;
    unsigned held = privileges_of_user(txn, user, privileges_object(txn, schema));
    return (held & (MAY_USE_SCHEMA | MAY_WRITE)) != 0 ||
           (namespace_oid == OID_NAMESPACE_PUBLIC && (held & USAGE_REVOKED) == 0) ||
           listed_grant_implying_usage(txn, role_id_of(txn, user), namespace_oid) != NULL;
}

/* A move to another schema can hide an object. That schema may be newer than the snapshot, so the newest view decides. */
static bool may_follow_move(struct sql_txn *txn, const struct relation *object)
{
    uint32_t namespace_oid = snapshot_last_form(txn, object)->namespace_oid;
    if (namespace_oid == object->namespace_oid) return true;
    struct schema_view *pinned = txn->catalog.pinned;
    catalog_pin(txn, NULL);
    bool may = privileges_use_schema(txn, txn->names.user, namespace_oid);
    catalog_pin(txn, pinned);
    return may;
}

bool privileges_check_schema_of(struct sql_txn *txn, const struct relation *object, struct sql_error *err)
{
    if (!privileges_are_enforced(txn)) return true;
    if (snapshot_is_pinned(txn) && !may_follow_move(txn, object)) return sql_txn_stale(txn, err);
    return privileges_use_schema(txn, txn->names.user, object->namespace_oid) ||
           deny(schema_object(&txn->names, object->namespace_oid), err);
}

bool privileges_check_execute(struct sql_txn *txn, const struct relation *routine, struct sql_error *err)
{
    /* No plan lists a call in the check of a domain. */
    if (snapshot_is_pinned(txn) && routine->routine->security_definer && !snapshot_may_run(txn, routine))
        return sql_txn_stale(txn, err);
    bool is_restricted = routine->routine->restricted || grants_present_form(txn, routine)->routine->restricted;
    return !is_restricted || !privileges_are_enforced(txn) || (privileges_held(txn, routine) & MAY_EXECUTE) != 0 ||
           sql_fail(err, "42501", "permission denied for %s %s",
                    routine->routine->is_procedure ? "procedure" : "function", routine->name);
}

/* Who may insert into a table may draw from the sequences of its columns. */
bool privileges_check_sequence(struct sql_txn *txn, const struct relation *sequence, unsigned or_else,
                               struct sql_error *err)
{
    if (privileges_held(txn, sequence) & (MAY_INSERT | or_else)) return true;
    const struct relation *owner = schema_object(&txn->names, sequence->sequence.owner_oid);
    return (owner != NULL && privileges_held(txn, owner) & MAY_INSERT) ||
           privileges_check_relation(txn, sequence, MAY_INSERT, err);
}
