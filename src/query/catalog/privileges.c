/* privileges.c - the grants that SQL statements need.
 * SPDX-License-Identifier: Apache-2.0 */
#include "query/catalog/privileges.h"

#include "query/catalog/cql_names.h"
#include "query/catalog/routine.h"
#include "query/catalog/row_security.h"
#include "query/catalog/txn.h"

static const struct access *access_of(const struct sql_txn *txn) { return data_access(txn->engine->options.data); }

static bool allowed(enum status st, const struct error *refusal, struct sql_error *err)
{
    return st == ST_OK || sql_fail(err, st == ST_DENIED ? "42501" : "57P03", "permission denied: %s", refusal->text);
}

bool privileges_connect(struct sql_txn *txn, struct sql_error *err)
{
    struct access_object database = {ON_DATABASE, txn->names.database_name};
    struct error refusal;
    enum status st = data_authorize(txn->data, database, MAY_CONNECT, &refusal);
    return allowed(st == ST_OK ? data_authorize(txn->side, database, MAY_CONNECT, &refusal) : st, &refusal, err);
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
    return grant->role_id == 0 || privileges_role_id(txn, grant->role_name) == grant->role_id;
}

/* A role is a member of itself. */
static bool is_member(const struct sql_txn *txn, uint64_t member, uint64_t role)
{
    uint64_t reached[ROLE_REACH_MAX + 1] = {member};
    for (size_t i = 0, count = member != 0; i < count; i++) {
        if (reached[i] == role) return true;
        size_t grant_count;
        const struct grant *grants = policy_grants_of(access_policy(access_of(txn)), reached[i], &grant_count);
        for (size_t g = 0; g < grant_count && count < ARRAY_COUNT(reached); g++) {
            size_t known = 0;
            while (known < count && reached[known] != grants[g].object_id) known++;
            if (grants[g].type == ON_ROLE && known == count) reached[count++] = grants[g].object_id;
        }
    }
    return false;
}

bool privileges_user_is_member(const struct sql_txn *txn, const char *user, const char *role)
{
    return strcmp(user, role) == 0 || is_member(txn, privileges_role_id(txn, user), privileges_role_id(txn, role));
}

static const char *session_user(const struct sql_txn *txn)
{
    return sql_settings_get(txn->settings, "cairn.login", NULL);
}

/* SET ROLE only takes privileges away: the data layer still sees the user that logged in. */
static bool acts_as_role(const struct sql_txn *txn)
{
    const char *role = txn->settings->role;
    return role != NULL && strcmp(role, txn->names.user) == 0 && strcmp(role, session_user(txn)) != 0;
}

bool privileges_are_enforced(const struct sql_txn *txn)
{
    return access_is_locked(access_of(txn)) || acts_as_role(txn);
}

static bool may_become(const struct sql_txn *txn, const char *role)
{
    return (access_privileges(access_of(txn), data_principal(txn->data), (struct access_object){ON_CLUSTER}) &
            MAY_ADMINISTER) != 0 ||
           privileges_user_is_member(txn, session_user(txn), role);
}

bool privileges_check_set_role(struct sql_txn *txn, const char *role, struct sql_error *err)
{
    if (strcmp(role, "none") == 0 || strcmp(role, session_user(txn)) == 0) return true;
    if (!may_become(txn, role)) return sql_fail(err, "42501", "permission denied to set role \"%s\"", role);
    return role_named(txn, role) != NULL || sql_fail(err, "22023", "role \"%s\" does not exist", role);
}

/* ---- what is held ---- */

static unsigned stored_for(const struct sql_txn *txn, const struct relation *relation, uint64_t role_id)
{
    unsigned privileges = 0;
    for (size_t i = 0; relation != NULL && i < relation->grant_count; i++) {
        const struct stored_grant *grant = &relation->grants[i];
        if (grant->role_id == 0 || (privileges_role_exists(txn, grant) && is_member(txn, role_id, grant->role_id)))
            privileges |= grant->privileges;
    }
    return privileges;
}

static unsigned held_by_role(const struct sql_txn *txn, uint64_t role_id, struct access_object object,
                             const struct relation *relation)
{
    return (role_id != 0 ? policy_privileges(access_policy(access_of(txn)), role_id, object) : 0) |
           stored_for(txn, relation, role_id);
}

/* `relation` is NULL for other objects. */
static unsigned held_on(const struct sql_txn *txn, struct access_object object, const struct relation *relation)
{
    struct principal principal = data_principal(txn->data);
    unsigned privileges = access_privileges(access_of(txn), principal, object) |
                          stored_for(txn, relation, principal.role_id);
    if (!acts_as_role(txn)) return privileges;
    uint64_t role_id = may_become(txn, txn->names.user) ? privileges_role_id(txn, txn->names.user) : 0;
    return privileges & (held_by_role(txn, role_id, object, relation) | MAY_CONNECT);
}

unsigned privileges_of_user(struct sql_txn *txn, const char *user, struct access_object object)
{
    const struct relation *relation = object.type == ON_RELATION ? schema_object(&txn->names, (uint32_t)object.id)
                                                                 : NULL;
    if (strcmp(user, txn->names.user) == 0) return held_on(txn, object, relation);
    if (access_is_locked(access_of(txn))) return held_by_role(txn, privileges_role_id(txn, user), object, relation);
    return strcmp(user, session_user(txn)) == 0
               ? MAY_ALL
               : held_by_role(txn, privileges_role_id(txn, user), object, relation) | MAY_CONNECT;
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
    return (struct access_object){ON_RELATION, txn->names.database_name,
                                  (uint64_t)txn->database->oid << 32 | relation->oid};
}

static unsigned held(const struct sql_txn *txn, const struct relation *relation)
{
    return held_on(txn, privileges_object(txn, relation), relation);
}

bool privileges_hold_any(const struct sql_txn *txn, const struct relation *relation)
{
    return relation->oid < OID_FIRST_USER ||
           (held(txn, relation) & (MAY_READ | MAY_INSERT | MAY_UPDATE | MAY_DELETE)) != 0;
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

static bool owns(const struct sql_txn *txn, const char *role, const struct relation *table)
{
    return table->owner != NULL && privileges_user_is_member(txn, role, table->owner);
}

bool privileges_role_administers(const struct sql_txn *txn, const char *role)
{
    uint64_t id = privileges_role_id(txn, role);
    if (id == 0) return !access_is_locked(access_of(txn));
    return (held_by_role(txn, id, (struct access_object){ON_CLUSTER}, NULL) & MAY_ADMINISTER) != 0;
}

bool privileges_view_under_policies(const struct sql_txn *txn, const struct relation *view,
                                    const struct relation *table)
{
    if (!table->row_security || view->owner == NULL || privileges_role_administers(txn, view->owner)) return false;
    const struct role *owner = role_named(txn, view->owner);
    if (owner != NULL && owner->bypasses_row_security) return false;
    if (table->forces_row_security) return true;
    unsigned privileges = held_by_role(txn, privileges_role_id(txn, view->owner), privileges_object(txn, table), NULL);
    return (privileges & MAY_ADMINISTER) == 0 && !owns(txn, view->owner, table);
}

bool privileges_under_policies(const struct sql_txn *txn, const struct relation *table)
{
    if (!table->row_security || !privileges_are_enforced(txn)) return false;
    const struct role *role = acts_as_role(txn) ? role_named(txn, txn->names.user) : role_named(txn, session_user(txn));
    if (role != NULL && role->bypasses_row_security &&
        (acts_as_role(txn) ? may_become(txn, role->name) : role->id == data_principal(txn->data).role_id))
        return false;
    if (!table->forces_row_security && owns(txn, txn->names.user, table)) return false;
    unsigned privileges = table->forces_row_security ? held_on(txn, (struct access_object){ON_CLUSTER}, NULL)
                                                     : held(txn, table);
    return (privileges & MAY_ADMINISTER) == 0;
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

bool privileges_check_grants(struct sql_txn *txn, const struct relation *relation, unsigned privileges,
                             struct sql_error *err)
{
    if (!privileges_are_enforced(txn)) return true;
    if (relation->oid < OID_FIRST_USER && privileges == MAY_READ) return check_system_relation(txn, relation, err);
    if ((privileges & (MAY_INSERT | MAY_UPDATE | MAY_DELETE)) != 0 && relation_holds_cql_rows(txn, relation))
        return privileges_check_database(txn, MAY_ADMINISTER, err);
    if (relation->continuous.state_id != 0 && !row_security_check_sources(txn, relation, err)) return false;
    if ((held(txn, relation) & privileges) == privileges) return true;
    const char *kind = relation->kind == OBJECT_VIEW       ? "view"
                       : relation->kind == OBJECT_SEQUENCE ? "sequence"
                                                           : "table";
    return sql_fail(err, "42501", "permission denied for %s %s", kind, relation->name);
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
    if (relation->row_security && (held(txn, relation) & MAY_ADMINISTER) == 0 && !owns(txn, txn->names.user, relation))
        return fail_row_security(relation, err);
    unsigned any = (writes ? 0u : MAY_READ) | MAY_INSERT | MAY_UPDATE | MAY_DELETE | MAY_ADMINISTER;
    if ((stored_for(txn, relation, data_principal(txn->data).role_id) & any) != 0)
        return privileges_check_database(txn, MAY_CONNECT, err);
    struct error refusal;
    return allowed(
        data_authorize_any(txn->data, privileges_object(txn, granted_relation(txn, relation)), any, &refusal), &refusal,
        err);
}

/* What is read through a view needs no grant of its own, as only a database's administrators create views. That does not
 * hold for the relations of the cluster, which are not theirs. */
bool privileges_check_query(struct sql_txn *txn, const struct query_description *description, struct sql_error *err)
{
    for (size_t i = 0; i < description->dependency_count; i++) {
        const struct query_dependency *used = &description->dependencies[i];
        bool reads = used->relation->oid < OID_FIRST_USER || (used->direct && (used->scanned || !used->written));
        unsigned needed = (reads ? MAY_READ : 0u) | (used->inserted ? MAY_INSERT : 0u) |
                          (used->updated ? MAY_UPDATE : 0u) | (used->deleted ? MAY_DELETE : 0u);
        if (used->written && !used->inserted && !used->deleted) needed |= MAY_UPDATE; /* also to lock rows */
        if (used->updated) needed |= MAY_READ;
        if (!privileges_check_grants(txn, used->relation, needed, err)) return false;
    }
    return true;
}

bool privileges_check_execute(struct sql_txn *txn, const struct relation *routine, struct sql_error *err)
{
    return !routine->routine->restricted || !privileges_are_enforced(txn) || (held(txn, routine) & MAY_EXECUTE) != 0 ||
           sql_fail(err, "42501", "permission denied for %s %s",
                    routine->routine->is_procedure ? "procedure" : "function", routine->name);
}

/* Who may insert into a table may draw from the sequences of its columns. */
bool privileges_check_nextval(struct sql_txn *txn, const struct relation *sequence, struct sql_error *err)
{
    if (held(txn, sequence) & (MAY_INSERT | MAY_UPDATE)) return true;
    const struct relation *owner = schema_object(&txn->names, sequence->sequence.owner_oid);
    return (owner != NULL && held(txn, owner) & MAY_INSERT) ||
           privileges_check_relation(txn, sequence, MAY_INSERT, err);
}
