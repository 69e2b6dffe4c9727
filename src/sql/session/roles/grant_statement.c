/* grant_statement.c - GRANT and REVOKE on objects, and ALTER DEFAULT PRIVILEGES.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/draft.h"
#include "sql/catalog/names/user_types.h"
#include "sql/catalog/roles/connect_grants.h"
#include "sql/catalog/roles/defaults.h"
#include "sql/catalog/roles/past_grants.h"
#include "sql/catalog/roles/predefined_roles.h"
#include "sql/catalog/roles/role_drafts.h"
#include "sql/catalog/roles/role_references.h"
#include "sql/catalog/settings/announced_version.h"
#include "sql/catalog/settings/setting_rights.h"
#include "sql/ddl/ddl.h"
#include "sql/ddl/rights/grant_warnings.h"
#include "sql/ddl/rights/listed_changes.h"
#include "sql/session/roles/role_statement.h"

static bool read_privileges(struct role_statement *statement, const PgQuery__GrantStmt *node, unsigned *out)
{
    static const struct {
        const char *name; /* "": ALL */
        PgQuery__ObjectType type;
        unsigned privileges;
    } rows[] = {
        {"", OBJECT_TYPE(TABLE), MAY_WRITE | MAY_TRUNCATE | MAY_REFERENCE | MAY_TRIGGER},
        {"select", OBJECT_TYPE(TABLE), MAY_READ},
        {"insert", OBJECT_TYPE(TABLE), MAY_INSERT},
        {"update", OBJECT_TYPE(TABLE), MAY_UPDATE},
        {"delete", OBJECT_TYPE(TABLE), MAY_DELETE},
        {"truncate", OBJECT_TYPE(TABLE), MAY_TRUNCATE},
        {"references", OBJECT_TYPE(TABLE), MAY_REFERENCE},
        {"trigger", OBJECT_TYPE(TABLE), MAY_TRIGGER},
        {"maintain", OBJECT_TYPE(TABLE), MAY_MAINTAIN},
        {"usage", OBJECT_TYPE(TABLE), MAY_USE_SCHEMA}, /* see grant_on */
        {"", OBJECT_TYPE(SEQUENCE), MAY_READ | MAY_INSERT | MAY_UPDATE},
        {"select", OBJECT_TYPE(SEQUENCE), MAY_READ},
        {"usage", OBJECT_TYPE(SEQUENCE), MAY_INSERT},
        {"update", OBJECT_TYPE(SEQUENCE), MAY_UPDATE},
        {"", OBJECT_TYPE(DATABASE), MAY_ALL | MAY_CREATE | MAY_CREATE_TEMPORARY},
        {"connect", OBJECT_TYPE(DATABASE), MAY_CONNECT},
        {"create", OBJECT_TYPE(DATABASE), MAY_CREATE},
        {"temp", OBJECT_TYPE(DATABASE), MAY_CREATE_TEMPORARY},
        {"temporary", OBJECT_TYPE(DATABASE), MAY_CREATE_TEMPORARY},
        {"", OBJECT_TYPE(SCHEMA), MAY_USE_SCHEMA | MAY_CREATE},
        {"usage", OBJECT_TYPE(SCHEMA), MAY_USE_SCHEMA},
        {"create", OBJECT_TYPE(SCHEMA), MAY_CREATE},
    };
    *out = 0;
    for (size_t i = 0; i < MAX(node->n_privileges, (size_t)1); i++) {
        const PgQuery__AccessPriv *named = node->n_privileges != 0 ? node->privileges[i]->access_priv : NULL;
        const char *name = named != NULL ? named->priv_name : "";
        size_t row = 0;
        if (named != NULL && named->n_cols != 0 &&
            (node->objtype != OBJECT_TYPE(TABLE) || node->targtype == PG_QUERY__GRANT_TARGET_TYPE__ACL_TARGET_DEFAULTS))
            return sql_fail(statement->err, "0LP01", "column privileges are only valid for relations");
        if (named != NULL && named->n_cols != 0) continue; /* see grant_on_columns */
        while (row < ARRAY_COUNT(rows) && (rows[row].type != node->objtype || strcmp(rows[row].name, name) != 0)) row++;
        if (row == ARRAY_COUNT(rows))
            return *name == 0 || node->objtype == OBJECT_TYPE(TABLESPACE) ||
                           node->objtype == OBJECT_TYPE(PARAMETER_ACL) || node->objtype == OBJECT_TYPE(FDW) ||
                           node->objtype == OBJECT_TYPE(FOREIGN_SERVER)
                       ? sql_unsupported(statement->err, "a privilege on this kind of object")
                       : sql_fail(statement->err, "0LP01", "invalid privilege type %s for this kind of object", name);
        *out |= rows[row].privileges;
    }
    if (node->objtype == OBJECT_TYPE(TABLE) && node->n_privileges == 0 &&
        (!node->is_grant || announced_version(&statement->session->settings) >= POSTGRESQL_17))
        *out |= MAY_MAINTAIN;
    /* GRANT ALL gives no level on a database, but REVOKE ALL takes one too. */
    if (node->objtype == OBJECT_TYPE(DATABASE) && node->is_grant)
        *out &= MAY_CONNECT | MAY_CREATE | MAY_CREATE_TEMPORARY;
    return true;
}

bool grant_is_on_routines(const PgQuery__GrantStmt *node)
{
    PgQuery__ObjectType type = node->objtype;
    return type == OBJECT_TYPE(FUNCTION) || type == OBJECT_TYPE(PROCEDURE) || type == OBJECT_TYPE(ROUTINE);
}

/* Whoever may connect may use all types and languages. */
static bool is_held_by_all(const PgQuery__GrantStmt *node)
{
    PgQuery__ObjectType type = node->objtype;
    return type == OBJECT_TYPE(TYPE) || type == OBJECT_TYPE(DOMAIN) || type == OBJECT_TYPE(LANGUAGE);
}

static bool has_listed_grant(const struct relation *object, uint64_t role_id, unsigned privileges)
{
    for (size_t i = 0; i < object->grant_count; i++)
        if (object->grants[i].role_id == role_id && (object->grants[i].privileges & GRANT_LISTED) != 0)
            return (object->grants[i].privileges & privileges) != 0;
    return false;
}

static bool grant_in_catalog(struct role_statement *statement, const struct relation *object,
                             struct policy_change listed, struct grant_change change)
{
    struct sql_txn *txn = statement->session->txn;
    uint32_t oid = object->oid;
    bool revokes_whole = !change.add && !change.option && change.column == 0 && change.grantor == NULL;
    bool ends_usage = revokes_whole && object->kind == OBJECT_NAMESPACE && (change.privileges & MAY_USE_SCHEMA) != 0;
    bool is_audited = change.is_listed ||
                      (revokes_whole &&
                       has_listed_grant(object, privileges_role_id(txn, listed.role), listed.privileges));
    bool implies_connect = false;
    if (change.is_listed && !connect_is_implied(txn, sql_txn_database(txn), &implies_connect, statement->err))
        return false;
    if (implies_connect && !listed_imply_connect(txn, listed.role, statement->err)) return false;
    return grants_change_stored(txn, oid, listed.role, change, statement->err) &&
           (!ends_usage || listed_end_usage(txn, listed.role, oid, statement->err)) &&
           (!is_audited ||
            sql_txn_ok(txn, access_draft_add(txn->data, DRAFT_AUDIT, &listed, 1, &txn->data_error), statement->err));
}

/* A listed grant (listed_grants.h) implies CONNECT. With any other, an administrator of the cluster grants that too. */
static bool grant_to(struct role_statement *statement, const PgQuery__GrantStmt *node, uint32_t oid, const char *role,
                     struct grant_change change)
{
    struct sql_txn *txn = statement->session->txn;
    const struct relation *object = schema_object(&txn->names, oid);
    bool gives_connect = change.add && role_statement_administers(statement) && !grantee_is_predefined(txn, role);
    struct policy_change listed = {.verb = change.add ? POLICY_GRANT : POLICY_REVOKE,
                                   .role = role,
                                   .object = privileges_object(txn, object),
                                   .privileges = object->kind == OBJECT_SEQUENCE && node->n_privileges == 0
                                                     ? MAY_WRITE
                                                     : change.privileges & MAY_WRITE};
    if (object->kind != OBJECT_NAMESPACE)
        listed.label = arena_printf(&txn->arena, "%s.%s", schema_namespace_name(&txn->names, object->namespace_oid),
                                    object->name);
    if (role_is_unlisted_user(statement, role)) return true;
    change.is_listed = gives_connect && change.column == 0 && listed.privileges != 0 &&
                       privileges_owner_grant(object) == NULL;
    if (gives_connect && !change.is_listed && !role_let_connect(statement, role, sql_txn_database(txn))) return false;
    return grant_in_catalog(statement, object, listed, change);
}

static bool grant_to_public(struct role_statement *statement, uint32_t oid, struct grant_change change)
{
    struct sql_txn *txn = statement->session->txn;
    struct grant_change mark = {.add = !change.add, .privileges = USAGE_REVOKED};
    bool marks = oid == OID_NAMESPACE_PUBLIC && (change.privileges & MAY_USE_SCHEMA) != 0 && change.grantor == NULL &&
                 !change.option;
    return grants_change_stored(txn, oid, "", change, statement->err) &&
           (!marks || grants_change_stored(txn, oid, "", mark, statement->err));
}

static bool grant_to_all(struct role_statement *statement, const PgQuery__GrantStmt *node, uint32_t oid,
                         unsigned privileges, int16_t column)
{
    struct sql_txn *txn = statement->session->txn;
    const struct relation *object = schema_object(&txn->names, oid);
    struct grant_change change;
    bool ok = grants_begin_change(txn, object, node, privileges, column, &change, statement->err);
    for (size_t i = 0; ok && i < node->n_grantees; i++) {
        const PgQuery__RoleSpec *grantee = node->grantees[i]->role_spec;
        if (!role_spec_is_public(grantee))
            ok = grant_to(statement, node, oid, role_spec_name(statement, grantee), change);
        else ok = grant_to_public(statement, oid, change);
    }
    if (ok) warn_kept_on_object(txn, node, oid, change);
    return ok;
}

static bool grant_on_columns(struct role_statement *statement, const PgQuery__GrantStmt *node, uint32_t oid,
                             const PgQuery__AccessPriv *named)
{
    const char *word = named->priv_name;
    unsigned privileges = *word == 0                        ? MAY_READ | MAY_INSERT | MAY_UPDATE | MAY_REFERENCE
                          : strcmp(word, "select") == 0     ? MAY_READ
                          : strcmp(word, "insert") == 0     ? MAY_INSERT
                          : strcmp(word, "update") == 0     ? MAY_UPDATE
                          : strcmp(word, "references") == 0 ? (unsigned)MAY_REFERENCE
                                                            : 0;
    for (size_t i = 0; i < named->n_cols; i++) {
        const struct relation *table = schema_object(&statement->session->txn->names, oid);
        const char *name = named->cols[i]->string->sval;
        int position = relation_find_column(table, name);
        if (privileges == 0) return sql_fail(statement->err, "0LP01", "invalid privilege type %s for column", word);
        if (position < 0)
            return sql_fail(statement->err, "42703", "column \"%s\" of relation \"%s\" does not exist", name,
                            table->name);
        if (!grant_to_all(statement, node, oid, privileges, table->columns[position].number)) return false;
    }
    return true;
}

/* Only who has an owner's rights can change a listed grant. */
static bool move_if_owner(struct role_statement *statement, const struct relation *object)
{
    struct sql_txn *txn = statement->session->txn;
    return (privileges_held(txn, object) & MAY_OWN) == 0 || listed_move(txn, object->oid, statement->err);
}

static bool grant_on(struct role_statement *statement, const PgQuery__GrantStmt *node, const struct relation *object,
                     unsigned privileges)
{
    uint32_t oid = object->oid;
    if (object->cache == NULL) return sql_unsupported(statement->err, "a grant on a system relation");
    if (object->kind == OBJECT_COMPOSITE)
        return sql_fail(statement->err, "42809", "\"%s\" is a composite type", object->name);
    if (node->objtype == OBJECT_TYPE(SEQUENCE) && object->kind != OBJECT_SEQUENCE)
        return sql_fail(statement->err, "42809", "\"%s\" is not a sequence", object->name);
    if (node->objtype == OBJECT_TYPE(TABLE) && (privileges & MAY_USE_SCHEMA) != 0) { /* TABLE may name a sequence */
        if (object->kind != OBJECT_SEQUENCE)
            return sql_fail(statement->err, "0LP01", "invalid privilege type USAGE for table");
        privileges |= MAY_INSERT;
    }
    bool ok = move_if_owner(statement, object) &&
              (privileges == 0 || grant_to_all(statement, node, oid, privileges, 0));
    for (size_t i = 0; ok && i < node->n_privileges; i++)
        ok = grant_on_columns(statement, node, oid, node->privileges[i]->access_priv);
    return ok;
}

static bool grant_on_schema(struct role_statement *statement, const PgQuery__GrantStmt *node, uint32_t schema,
                            unsigned privileges)
{
    struct sql_txn *txn = statement->session->txn;
    const struct relation *object = schema_object(&txn->names, schema);
    if (object != NULL) return grant_on(statement, node, object, privileges);
    bool ok = privileges_check_cluster(txn, MAY_ADMINISTER, statement->err); /* a system schema */
    for (size_t i = 0; ok && node->is_grant && i < node->n_grantees; i++)
        ok = role_spec_is_public(node->grantees[i]->role_spec) ||
             role_let_connect(statement, role_spec_name(statement, node->grantees[i]->role_spec),
                              sql_txn_database(txn));
    return ok;
}

static bool grant_in_schema(struct role_statement *statement, const PgQuery__GrantStmt *node, uint32_t schema,
                            unsigned privileges)
{
    struct sql_txn *txn = statement->session->txn;
    size_t count;
    const struct relation *const *all = schema_linked(&txn->names, &txn->arena, link_of_id(LINK_NAMESPACE, schema),
                                                      &count);
    for (size_t i = 0; i < count; i++) {
        bool meant = node->objtype == OBJECT_TYPE(SEQUENCE)
                         ? all[i]->kind == OBJECT_SEQUENCE
                         : all[i]->kind == OBJECT_TABLE || all[i]->kind == OBJECT_VIEW;
        if (meant && all[i]->namespace_oid == schema &&
            !grant_on(statement, node, schema_object(&txn->names, all[i]->oid), privileges))
            return false;
    }
    return grants_note_bulk(txn, node, schema, node->objtype == OBJECT_TYPE(SEQUENCE) ? OBJECT_SEQUENCE : OBJECT_TABLE,
                            privileges, statement->err);
}

static bool grant_on_named(struct role_statement *statement, const PgQuery__GrantStmt *node, const PgQuery__Node *name,
                           unsigned privileges)
{
    struct sql_txn *txn = statement->session->txn;
    const struct relation *relation;
    if (name->node_case == PG_QUERY__NODE__NODE_RANGE_VAR)
        return ddl_find_relation(txn, name->range_var, false, &relation, statement->err) &&
               grant_on(statement, node, relation, privileges);
    if (node->objtype == OBJECT_TYPE(DATABASE)) {
        bool ok = privileges_check_cluster(txn, MAY_ADMINISTER, statement->err);
        for (size_t i = 0; ok && i < node->n_grantees; i++)
            ok = database_statement_grant(statement, node, name->string->sval, node->grantees[i]->role_spec,
                                          privileges);
        return ok;
    }
    uint32_t schema = schema_find_namespace(&txn->names, name->string->sval);
    if (schema == 0) return sql_fail(statement->err, "3F000", "schema \"%s\" does not exist", name->string->sval);
    return (node->objtype == OBJECT_TYPE(SCHEMA) ? grant_on_schema : grant_in_schema)(statement, node, schema,
                                                                                      privileges);
}

/* Nothing is stored for a type or a language, which everybody may use. */
static bool check_usable_exists(struct role_statement *statement, PgQuery__ObjectType kind, const PgQuery__Node *node)
{
    if (kind == OBJECT_TYPE(LANGUAGE)) {
        const char *name = node->string->sval;
        if (strcmp(name, "c") == 0 || strcmp(name, "internal") == 0)
            return sql_fail(statement->err, "42809", "language \"%s\" is not trusted", name);
        return strcmp(name, "sql") == 0 || strcmp(name, "plpgsql") == 0 ||
               sql_fail(statement->err, "42704", "language \"%s\" does not exist", name);
    }
    size_t count = node->list->n_items;
    const char *name = node->list->items[count - 1]->string->sval;
    struct type_use found = schema_find_type(&statement->session->txn->names,
                                             count > 1 ? node->list->items[count - 2]->string->sval : NULL, name);
    if (found.type == TYPE_NONE) return sql_fail(statement->err, "42704", "type \"%s\" does not exist", name);
    if (modifier_is_domain(found.modifier)) return true;
    if (type_is_array(found.type)) return sql_fail(statement->err, "0LP01", "cannot set privileges of array types");
    return kind != OBJECT_TYPE(DOMAIN) || sql_fail(statement->err, "42809", "\"%s\" is not a domain", name);
}

static bool grant_what_all_hold(struct role_statement *statement, const PgQuery__GrantStmt *node)
{
    if (!node->is_grant || node->grant_option)
        return sql_unsupported(statement->err, "REVOKE or a grant option on a type or a language");
    bool ok = catalog_refresh(statement->session->txn, statement->err);
    for (size_t i = 0; ok && i < node->n_objects; i++)
        ok = check_usable_exists(statement, node->objtype, node->objects[i]);
    return ok;
}

static bool grant_on_settings(struct role_statement *statement, const PgQuery__GrantStmt *node)
{
    struct sql_txn *txn = statement->session->txn;
    bool names_set = node->n_privileges == 0, asks_more = node->n_privileges == 0 || node->grant_option;
    for (size_t i = 0; i < node->n_privileges; i++) {
        const char *word = node->privileges[i]->access_priv->priv_name;
        if (strcmp(word, "set") == 0) names_set = true;
        else if (strcmp(word, "alter system") == 0) asks_more = true;
        else return sql_fail(statement->err, "0LP01", "invalid privilege type %s for parameter", word);
    }
    if (node->is_grant && asks_more)
        return sql_unsupported(statement->err, "granting ALTER SYSTEM, ALL or a grant option on a parameter");
    bool ok = privileges_check_cluster(txn, MAY_ADMINISTER, statement->err) &&
              sql_txn_check_writable(txn, statement->tag, statement->err);
    for (size_t i = 0; ok && names_set && !node->grant_option && i < node->n_grantees; i++) {
        const PgQuery__RoleSpec *grantee = node->grantees[i]->role_spec;
        const char *role = role_spec_is_public(grantee) ? "" : role_spec_name(statement, grantee);
        for (size_t k = 0; ok && !role_is_unlisted_user(statement, role) && k < node->n_objects; k++)
            ok = setting_grant(txn, node->objects[k]->string->sval, role, node->is_grant, statement->err);
    }
    return ok;
}

bool grant_statement_run(struct role_statement *statement, const PgQuery__GrantStmt *node)
{
    unsigned privileges;
    statement->tag = node->is_grant ? "GRANT" : "REVOKE";
    if (node->grantor != NULL &&
        strcmp(ddl_role_name(statement->session->txn, node->grantor), sql_txn_user(statement->session->txn)) != 0)
        return sql_fail(statement->err, "0A000", "grantor must be current user");
    if (is_held_by_all(node)) return grant_what_all_hold(statement, node);
    if (node->objtype == OBJECT_TYPE(PARAMETER_ACL)) return grant_on_settings(statement, node);
    bool ok = read_privileges(statement, node, &privileges) && role_statement_catch_up(statement);
    for (size_t i = 0; ok && i < node->n_objects; i++)
        ok = grant_on_named(statement, node, node->objects[i], privileges);
    return ok;
}

/* ---- default privileges ---- */

static bool restricts_routines(const struct default_list *list)
{
    for (size_t i = 0; i < list->count; i++)
        if (list->entries[i].object_kind == OBJECT_ROUTINE && list->entries[i].grant.privileges != 0 &&
            *list->entries[i].grant.role_name == 0)
            return true;
    return false;
}

static bool change_defaults(struct role_statement *statement, const PgQuery__GrantStmt *node,
                            struct default_entry target, struct default_list *list)
{
    struct sql_txn *txn = statement->session->txn;
    unsigned asked = MAY_EXECUTE;
    bool of_routines = grant_is_on_routines(node);
    if (!of_routines && !read_privileges(statement, node, &asked)) return false;
    if ((asked & ~privileges_possible_on((enum object_kind)target.object_kind)) != 0)
        return sql_fail(statement->err, "0LP01", "invalid privilege type for this kind of object");
    for (size_t i = 0; i < node->n_grantees; i++) {
        const PgQuery__RoleSpec *grantee = node->grantees[i]->role_spec;
        const char *role = role_spec_is_public(grantee) ? "" : role_spec_name(statement, grantee);
        if (role_is_unlisted_user(statement, role)) continue;
        target.grant = (struct stored_grant){grantee_id(txn, role), role};
        if (*role != 0 && target.grant.role_id == 0)
            return sql_fail(statement->err, "42704", "role \"%s\" does not exist", role);
        bool inverted = of_routines && *role == 0; /* see struct default_entry */
        if (inverted && target.scope != 0 && node->is_grant && restricts_routines(list))
            return sql_unsupported(statement->err, "a default grant to PUBLIC on the functions of one schema");
        if (inverted && target.scope != 0) continue; /* a schema's defaults only add to those of the database */
        if (*role == 0 && node->grant_option && node->is_grant)
            return sql_fail(statement->err, "0LP01", "grant options can only be granted to roles");
        if (*role == 0 && node->grant_option) continue;
        inverted |= default_is_of_owner(&target);
        if (inverted && node->grant_option && !node->is_grant) continue; /* an owner always has the options */
        if (node->grant_option && node->is_grant && grantee_is_predefined(txn, role))
            return sql_unsupported(statement->err, "a grant option for a predefined role");
        unsigned privileges = inverted ? asked & ~(unsigned)MAY_MAINTAIN
                                       : grant_change_bits((struct grant_change){node->is_grant, node->grant_option,
                                                                                 .privileges = asked});
        struct default_entry *entry = defaults_entry(txn, list, target);
        default_set_creator_id(&txn->arena, entry, role_id_to_record(txn, target.name));
        unsigned *held = &entry->grant.privileges;
        *held = (node->is_grant != 0) != inverted ? *held | privileges : *held & ~privileges;
    }
    return true;
}

bool grant_statement_alter_defaults(struct role_statement *statement, const PgQuery__AlterDefaultPrivilegesStmt *node)
{
    struct sql_txn *txn = statement->session->txn;
    const PgQuery__GrantStmt *action = node->action;
    const PgQuery__List *schemas = NULL, *creators = NULL;
    struct default_list list;
    statement->tag = "ALTER DEFAULT PRIVILEGES";
    if (!sql_txn_check_writable(txn, statement->tag, statement->err)) return false;
    if (is_held_by_all(action) && action->is_grant) return true;
    if (is_held_by_all(action)) return sql_unsupported(statement->err, "revoking a default privilege on types");
    for (size_t i = 0; i < node->n_options; i++)
        *(strcmp(node->options[i]->def_elem->defname, "schemas") == 0
              ? &schemas
              : &creators) = node->options[i]->def_elem->arg->list;
    /* Whoever has locked the list before may have named a role that this node does not know yet. */
    if (!catalog_refresh(txn, statement->err) || !defaults_read(txn, DEFAULT_PRIVILEGES, true, &list, statement->err) ||
        !sql_txn_ok(txn, role_drafts_catch_up(data_of(txn->data), &txn->data_error), statement->err))
        return false;
    for (size_t i = 0; i < list.count; i++)
        if (default_creator_is_stale(txn, &list.entries[i])) list.entries[i].grant.privileges = 0;
    struct default_entry target = {.object_kind = OBJECT_SEQUENCE};
    if (action->objtype == OBJECT_TYPE(TABLE)) target.object_kind = OBJECT_TABLE;
    else if (action->objtype == OBJECT_TYPE(SCHEMA)) target.object_kind = OBJECT_NAMESPACE;
    else if (grant_is_on_routines(action)) target.object_kind = OBJECT_ROUTINE;
    if (target.object_kind == OBJECT_NAMESPACE && schemas != NULL)
        return sql_fail(statement->err, "0LP01", "cannot use IN SCHEMA clause when using GRANT/REVOKE ON SCHEMAS");
    for (size_t s = 0; s < (schemas != NULL ? schemas->n_items : 1); s++) {
        if (schemas != NULL &&
            (target.scope = schema_find_namespace(&txn->names, schemas->items[s]->string->sval)) == 0)
            return sql_fail(statement->err, "3F000", "schema \"%s\" does not exist", schemas->items[s]->string->sval);
        for (size_t c = 0; c < (creators != NULL ? creators->n_items : 1); c++) {
            target.name = creators != NULL ? role_spec_name(statement, creators->items[c]->role_spec)
                                           : sql_txn_user(txn);
            if (creators != NULL && target.name != NULL && !role_statement_check_exists(statement, target.name))
                return false;
            if (target.name != NULL && !privileges_include_role(txn, target.name))
                return sql_fail(statement->err, "42501", "permission denied: must be member of role \"%s\"",
                                target.name);
            if (target.name == NULL || !change_defaults(statement, action, target, &list)) return false;
        }
    }
    return defaults_write(txn, DEFAULT_PRIVILEGES, list, statement->err);
}

bool grant_statement_warn_of_databases(struct role_statement *statement, const PgQuery__GrantStmt *node)
{
    struct sql_txn *txn = statement->session->txn;
    unsigned privileges;
    bool ok = read_privileges(statement, node, &privileges);
    for (size_t i = 0; ok && i < node->n_objects * node->n_grantees; i++) {
        const char *database = node->objects[i / node->n_grantees]->string->sval;
        const PgQuery__RoleSpec *grantee = node->grantees[i % node->n_grantees]->role_spec;
        const char *role = role_spec_is_public(grantee) ? "" : role_spec_name(statement, grantee);
        if (!node->is_grant && !node->grant_option)
            ok = warn_kept_on_database(txn, role, database, privileges, statement->err);
    }
    return ok;
}
