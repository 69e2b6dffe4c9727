/* roles.c - the cluster's users and roles as PostgreSQL's catalogs show them.
 * SPDX-License-Identifier: Apache-2.0
 *
 * An administrator, or a user with CREATEROLE, sees all of them.
 * Any other user sees itself and the roles that it belongs to, as it may not list users.
 * But a dump must name every owner and grantee. So an administrator of the database, and a user who may read the whole cluster, see the
 * other roles too, without their settings and memberships.
 * The connected user has OID_USER, also in a cluster without users, where it is no role of the policy. */
#include "data/access/access.h"
#include "data/access/role_options.h"
#include "sql/catalog/indexes/system_keys.h"
#include "sql/catalog/roles/database_owner.h"
#include "sql/catalog/roles/defaults.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/roles/predefined_roles.h"
#include "sql/catalog/roles/role_references.h"
#include "sql/catalog/settings/announced_version.h"
#include "sql/catalog/settings/setting_rights.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/catalog/txn/txn.h"
#include "sql/system/catalogs/large_object_catalogs.h"
#include "sql/system/catalogs/routine_catalogs.h"
#include "sql/system/system_internal.h"

#define OID_FIRST_DEFAULT_ACL 0xdf000000u
#define OID_FIRST_ROLE        0xe0000000u /* plus the role's id: far above the oids of a database's objects */

struct shown_role {
    uint32_t oid;
    uint64_t id; /* 0: it is not in the policy */
    const char *name;
    bool is_administrator, can_log_in, bypasses_row_security, inherits_nothing;
    struct password_expiry expiry;
    bool is_stranger;  /* it is shown only for dumps */
    const char *login; /* not NULL: it is shown under this name */
};

struct shown_roles {
    struct shown_role *items;
    size_t count;
};

static const struct shown_role *role_with_id(struct shown_roles roles, uint64_t id)
{
    for (size_t i = 0; i < roles.count; i++)
        if (roles.items[i].id == id) return &roles.items[i];
    return NULL;
}

static void show(struct arena *arena, const struct policy *policy, const struct role *role, struct shown_roles *roles)
{
    unsigned privileges = policy_privileges(policy, role->id, (struct access_object){ON_CLUSTER});
    roles->items[roles->count++] = (struct shown_role){OID_FIRST_ROLE + (uint32_t)role->id,
                                                       role->id,
                                                       arena_strdup(arena, role->name),
                                                       (privileges & MAY_ADMINISTER) != 0,
                                                       role->can_log_in,
                                                       role->bypasses_row_security,
                                                       role->inherits_nothing,
                                                       role->expiry};
}

static bool holds_on_database(struct sql_txn *txn, unsigned privileges)
{
    struct sql_error ignored;
    return privileges_check_database(txn, privileges, &ignored);
}

static void show_strangers(struct arena *arena, const struct policy *policy, struct shown_roles *roles)
{
    const struct shown_roles own = *roles;
    for (size_t i = 0; i < policy->role_count; i++) {
        if (role_with_id(own, policy->roles[i].id) != NULL) continue;
        show(arena, policy, &policy->roles[i], roles);
        roles->items[roles->count - 1].is_stranger = true;
    }
}

/* Does not yield, as the policy may change then. */
static struct shown_roles shown_roles(struct sql_txn *txn, struct arena *arena)
{
    struct sql_error ignored;
    bool administers = privileges_check_cluster(txn, MAY_ADMINISTER, &ignored);
    bool sees_all = administers ||
                    (access_privileges(data_access(txn->engine->options.data),
                                       principal_login(data_principal(txn->data)), (struct access_object){ON_CLUSTER}) &
                     MAY_ADMINISTER) != 0; /* also after SET ROLE */
    const struct policy *policy = grants_policy(txn);
    const struct role *own = policy_role_named(policy, bytes_str(sql_txn_user(txn)));
    sees_all = sees_all || role_has_option(policy, data_principal(txn->data).role_id, ROLE_OPTION_CREATEROLE) ||
               role_has_option(policy, txn->identity.login.role_id, ROLE_OPTION_CREATEROLE);
    bool sees_strangers = !sees_all && (database_check_owner(txn, sql_txn_database(txn), &ignored) ||
                                        privileges_check_cluster(txn, MAY_READ, &ignored));
    struct shown_roles roles = {
        ARENA_ARRAY(arena, struct shown_role, (sees_all || sees_strangers ? policy->role_count : ROLE_REACH_MAX) + 2),
        2};
    roles.items[0] = (struct shown_role){OID_DATABASE_OWNER, 0, "pg_database_owner"};
    roles.items[1] = (struct shown_role){OID_USER,
                                         own != NULL ? own->id : 0,
                                         sql_txn_user(txn),
                                         administers,
                                         own == NULL || own->can_log_in,
                                         own != NULL && own->bypasses_row_security,
                                         own != NULL && own->inherits_nothing,
                                         own != NULL ? own->expiry : (struct password_expiry){0}};
    for (size_t i = 0; sees_all && i < policy->role_count; i++)
        if (&policy->roles[i] != own) show(arena, policy, &policy->roles[i], &roles);
    for (size_t i = 1; !sees_all && i < roles.count; i++) {
        size_t count;
        const struct grant *grants = policy_grants_of(policy, roles.items[i].id, &count);
        for (size_t g = 0; g < count && roles.count < ROLE_REACH_MAX + 2; g++) {
            const struct role *group = grants[g].type == ON_ROLE ? policy_role(policy, grants[g].object_id) : NULL;
            if (group != NULL && role_with_id(roles, group->id) == NULL) show(arena, policy, group, &roles);
        }
    }
    if (sees_strangers) show_strangers(arena, policy, &roles);
    return roles;
}

uint32_t role_oid(struct sql_context *context, const char *name)
{
    struct shown_roles roles = shown_roles(context->txn, context->arena);
    for (size_t i = 0; i < roles.count; i++)
        if (strcmp(roles.items[i].name, name) == 0) return roles.items[i].oid;
    return predefined_role_oid(name);
}

const char *role_name(struct sql_context *context, uint32_t oid)
{
    if (oid == OID_USER) return sql_txn_user(context->txn);
    if (predefined_role_name(oid) != NULL) return predefined_role_name(oid);
    struct shown_roles roles = shown_roles(context->txn, context->arena);
    for (size_t i = 0; i < roles.count; i++)
        if (roles.items[i].oid == oid) return roles.items[i].name;
    return NULL;
}

uint32_t owner_oid(struct sql_txn *txn, const char *database)
{
    struct sql_error ignored;
    struct access_object object = {ON_DATABASE, database != NULL ? database : sql_txn_database(txn)};
    return privileges_check(txn, object, MAY_ADMINISTER, &ignored) ? OID_USER : OID_DATABASE_OWNER;
}

/* An owner whom the user does not see in pg_roles is not shown. */
uint32_t relation_owner_oid(struct system_scan *scan, const struct relation *object)
{
    bool has_owner = object != NULL && object_living_owner(scan->txn, object) != NULL;
    uint32_t oid = has_owner ? role_oid(&scan->context, object->owner) : 0;
    return oid != 0                                                ? oid
           : object != NULL && object->oid == OID_NAMESPACE_PUBLIC ? OID_DATABASE_OWNER
                                                                   : owner_oid(scan->txn, NULL);
}

uint32_t database_owner_oid(struct system_scan *scan, const struct default_list *grants, struct database_entry database)
{
    for (size_t i = 0; i < grants->count; i++) {
        const struct stored_grant *grant = &grants->entries[i].grant;
        if (grants->entries[i].scope == database.oid && (grant->privileges & MAY_OWN) != 0 &&
            privileges_role_exists(scan->txn, grant) && role_oid(&scan->context, grant->role_name) != 0)
            return role_oid(&scan->context, grant->role_name);
    }
    return owner_oid(scan->txn, database.name);
}

struct shown_grant {
    const struct shown_grant *next;
    const char *role;
    unsigned privileges;
};

void find_relation_grants(struct system_scan *scan, struct map *out)
{
    struct arena *arena = scan->context.arena;
    struct shown_roles roles = shown_roles(scan->txn, arena);
    for (size_t r = roles.count, count; r-- > 0;) {
        const struct grant *grants = policy_grants_of(grants_policy(scan->txn), roles.items[r].id, &count);
        for (size_t g = 0; g < count; g++) {
            const struct relation *relation = listed_entry_relation(scan->txn, &grants[g]);
            if (relation == NULL || listed_grants_are_moved(relation)) continue;
            uint32_t oid = relation->oid;
            struct shown_grant *shown = ARENA_ARRAY(arena, struct shown_grant, 1);
            *shown = (struct shown_grant){map_get(out, oid), roles.items[r].name, grants[g].privileges};
            map_set(out, oid, shown);
        }
    }
}

/* A role's name cannot hold a quote. */
const char *role_name_in_acl(struct arena *arena, const char *name)
{
    return strpbrk(name, "-.@$+") != NULL ? arena_printf(arena, "\"%s\"", name) : name;
}

static struct value acl_item(struct arena *arena, const char *role, unsigned may, enum object_kind kind,
                             const char *grantor)
{
    const struct {
        unsigned privilege;
        char letter;
    } letters[] = {{kind == OBJECT_SEQUENCE ? 0u : MAY_INSERT, 'a'},
                   {MAY_READ, 'r'},
                   {MAY_UPDATE, 'w'},
                   {MAY_DELETE, 'd'},
                   {MAY_TRUNCATE, 'D'},
                   {MAY_REFERENCE, 'x'},
                   {MAY_TRIGGER, 't'},
                   {MAY_EXECUTE, 'X'},
                   {kind == OBJECT_SEQUENCE ? (unsigned)MAY_INSERT : MAY_USE_SCHEMA, 'U'},
                   {MAY_CREATE, 'C'},
                   {MAY_MAINTAIN, 'm'}};
    char text[2 * ARRAY_COUNT(letters) + 1] = {0};
    for (size_t i = 0, length = 0; i < ARRAY_COUNT(letters); i++) {
        if ((may & letters[i].privilege & privileges_possible_on(kind)) == 0) continue;
        text[length++] = letters[i].letter;
        if ((may & grant_options_for(letters[i].privilege)) != 0) text[length++] = '*';
    }
    return value_string(
        arena_printf(arena, "%s=%s/%s", role_name_in_acl(arena, role), text, role_name_in_acl(arena, grantor)));
}

/* An owner may always maintain its table. PostgreSQL 17 lists that. */
static unsigned shown_of_owner(const struct system_scan *scan, enum object_kind kind, unsigned privileges)
{
    bool is_table = kind == OBJECT_TABLE || kind == OBJECT_VIEW;
    bool has_any = (privileges & privileges_all_on(kind)) != 0;
    return is_table && has_any && scan->version >= POSTGRESQL_17 ? privileges | MAY_MAINTAIN : privileges;
}

static bool is_shown(struct system_scan *scan, const struct stored_grant *grant)
{
    return privileges_role_exists(scan->txn, grant) &&
           (*grant->role_name == 0 || role_oid(&scan->context, grant->role_name) != 0);
}

static bool is_of_stranger(struct system_scan *scan, const struct stored_grant *grant)
{
    const struct shown_role *role = role_with_id(shown_roles(scan->txn, scan->context.arena), grant->role_id);
    return role != NULL && role->is_stranger;
}

/* Entries that belong to one row of pg_default_acl or pg_db_role_setting. */
static bool share_row(const struct default_entry *a, const struct default_entry *b)
{
    if (a->scope != b->scope || a->object_kind != b->object_kind) return false;
    return a->object_kind != 0 ? strcmp(a->name, b->name) == 0 : strcmp(a->grant.role_name, b->grant.role_name) == 0;
}

static void add_defaults(struct system_scan *scan, const struct default_entry *first, size_t number,
                         struct value *items, size_t count)
{
    bool is_setting = first->object_kind == 0;
    uint32_t role = role_oid(&scan->context, is_setting ? first->grant.role_name : first->name);
    if (!is_setting &&
        (role == 0 || (first->scope != 0 && schema_namespace_name(&scan->txn->names, first->scope) == NULL)))
        return;
    row_begin(scan);
    row_int(scan, is_setting ? "setdatabase" : "defaclnamespace", first->scope);
    row_int(scan, is_setting ? "setrole" : "defaclrole", role);
    if (!is_setting) row_int(scan, "oid", OID_FIRST_DEFAULT_ACL + (int64_t)number);
    if (!is_setting) row_char(scan, "defaclobjtype", first->object_kind);
    row_array(scan, is_setting ? "setconfig" : "defaclacl", items, count);
    row_end(scan);
}

static bool default_rows(struct system_scan *scan, enum default_kind kind)
{
    struct arena *arena = scan->context.arena;
    struct default_list list;
    if (!defaults_read(scan->txn, kind, false, &list, scan->context.error)) return false;
    bool *done = ARENA_ARRAY(arena, bool, list.count);
    struct value *items = ARENA_ARRAY(arena, struct value, list.count + 2);
    for (size_t i = 0; i < list.count && sql_keep_going(&scan->context); i++) {
        const struct default_entry *first = &list.entries[i];
        const char *creator = first->name;
        enum object_kind object_kind = (enum object_kind)first->object_kind;
        bool routine = object_kind == OBJECT_ROUTINE;
        size_t count = 0;
        if (done[i] || !is_shown(scan, &first->grant) || default_is_connection_limit(first)) continue;
        if (default_creator_is_stale(scan->txn, first)) continue;
        if (kind == DEFAULT_SETTINGS && is_of_stranger(scan, &first->grant)) continue;
        bool is_public = routine && first->scope == 0;
        unsigned own = privileges_all_on(object_kind);
        for (size_t k = i; k < list.count; k++) {
            if (!share_row(first, &list.entries[k])) continue;
            is_public &= *list.entries[k].grant.role_name != 0;
            if (default_is_of_owner(&list.entries[k])) own &= ~list.entries[k].grant.privileges;
        }
        if (is_public) items[count++] = acl_item(arena, "", MAY_EXECUTE, object_kind, creator);
        if (kind == DEFAULT_PRIVILEGES && first->scope == 0 && own != 0) /* it replaces the built-in list */
            items[count++] = acl_item(arena, creator, shown_of_owner(scan, object_kind, own), object_kind, creator);
        for (size_t k = i; k < list.count; k++) {
            const struct default_entry *entry = &list.entries[k];
            if (!share_row(first, entry) || !is_shown(scan, &entry->grant)) continue;
            done[k] = true;
            if ((routine && *entry->grant.role_name == 0) || default_is_of_owner(entry) ||
                default_is_connection_limit(entry))
                continue;
            items[count++] = kind == DEFAULT_SETTINGS
                                 ? value_string(arena_printf(arena, "%s=%s", entry->name, entry->value))
                                 : acl_item(arena, entry->grant.role_name, entry->grant.privileges, object_kind,
                                            creator);
        }
        add_defaults(scan, first, i, items, count);
    }
    return !scan->failed && sql_keep_going(&scan->context);
}

bool pg_default_acl_rows(struct system_scan *scan) { return default_rows(scan, DEFAULT_PRIVILEGES); }
bool pg_db_role_setting_rows(struct system_scan *scan) { return default_rows(scan, DEFAULT_SETTINGS); }

bool pg_parameter_acl_rows(struct system_scan *scan)
{
    struct arena *arena = scan->context.arena;
    struct default_list list;
    if (!defaults_read(scan->txn, DEFAULT_DATABASE_GRANTS, false, &list, scan->context.error)) return false;
    bool *done = ARENA_ARRAY(arena, bool, list.count);
    struct value *items = ARENA_ARRAY(arena, struct value, list.count);
    for (size_t i = 0; i < list.count && sql_keep_going(&scan->context); i++) {
        size_t count = 0;
        if (done[i] || !default_is_setting_grant(&list.entries[i])) continue;
        for (size_t k = i; k < list.count; k++) {
            const struct default_entry *entry = &list.entries[k];
            if (strcmp(entry->name, list.entries[i].name) != 0) continue;
            done[k] = true;
            if (is_shown(scan, &entry->grant))
                items[count++] = value_string(
                    arena_printf(arena, "%s=s/pg_database_owner", role_name_in_acl(arena, entry->grant.role_name)));
        }
        if (count == 0) continue;
        row_begin(scan);
        row_int(scan, "oid", OID_FIRST_DEFAULT_ACL + (int64_t)i);
        row_text(scan, "parname", list.entries[i].name);
        row_array(scan, "paracl", items, count);
        row_end(scan);
    }
    return !scan->failed && sql_keep_going(&scan->context);
}

struct acl {
    struct stored_grant *items;
    size_t count;
};

static void acl_add(struct arena *arena, struct acl *acl, const char *role, unsigned privileges, const char *grantor)
{
    size_t at = 0;
    while (at < acl->count &&
           (strcmp(acl->items[at].role_name, role) != 0 || strcmp(acl->items[at].grantor, grantor) != 0))
        at++;
    if (at == acl->count) {
        acl->items = arena_grow(arena, acl->items, acl->count++, sizeof *acl->items);
        acl->items[at] = (struct stored_grant){0, role, 0, grantor};
    }
    acl->items[at].privileges |= privileges;
}

/* As in PostgreSQL, it is NULL while it has only what a new object has. `number` is that of a column, or 0. */
static void row_grants(struct system_scan *scan, const char *column, const struct shown_grant *of_policy,
                       const struct relation *object, int number)
{
    struct arena *arena = scan->context.arena;
    const struct stored_grant *of_owner = privileges_owner_grant(object);
    unsigned all = privileges_all_on(object->kind);
    bool restricted = object->routine != NULL && object->routine->restricted;
    bool changed = of_policy != NULL || restricted || object->oid == OID_NAMESPACE_PUBLIC;
    for (size_t i = 0; i < object->grant_count; i++) {
        unsigned privileges = object->grants[i].privileges & ~(unsigned)(LISTED_MARKS | GRANTS_MOVED);
        changed |= object->grants[i].column == number && privileges != 0 && privileges != (all | MAY_OWN);
    }
    if (all == 0 || !changed) return;
    const char *owner = role_name(&scan->context, relation_owner_oid(scan, object));
    if (owner == NULL) owner = "pg_database_owner"; /* as for every owner that the user does not see */
    /* Whoever can dump the object gets all its grants. They name roles by text, so pg_roles need not list those. */
    bool sees_all = holds_on_database(scan->txn, MAY_READ) || (privileges_held(scan->txn, object) & MAY_OWN) != 0;
    struct acl acl = {0};
    if (object->routine != NULL && !restricted) acl_add(arena, &acl, "", MAY_EXECUTE, owner);
    if (number == 0)
        acl_add(arena, &acl, owner, shown_of_owner(scan, object->kind, of_owner != NULL ? of_owner->privileges : all),
                owner);
    if (object->oid == OID_NAMESPACE_PUBLIC && privileges_use_schema(scan->txn, "public", object->oid))
        acl_add(arena, &acl, "", MAY_USE_SCHEMA, owner);
    for (; of_policy != NULL; of_policy = of_policy->next)
        acl_add(arena, &acl, of_policy->role, of_policy->privileges, owner);
    for (size_t i = 0; i < object->grant_count && sql_keep_going(&scan->context); i++) {
        const struct stored_grant *grant = &object->grants[i];
        if (grant == of_owner || grant->column != number || !privileges_role_exists(scan->txn, grant)) continue;
        if (!sees_all && !is_shown(scan, grant)) continue;
        bool sees_grantor = grant->grantor != NULL &&
                            ((sees_all && privileges_role_id(scan->txn, grant->grantor) != 0) ||
                             role_oid(&scan->context, grant->grantor) != 0);
        acl_add(arena, &acl, grant->role_name, grant->privileges, sees_grantor ? grant->grantor : owner);
    }
    struct value *items = ARENA_ARRAY(arena, struct value, acl.count);
    size_t count = 0;
    for (const struct stored_grant *item = acl.items; item < acl.items + acl.count; item++)
        if ((item->privileges & privileges_possible_on(object->kind)) != 0)
            items[count++] = acl_item(arena, item->role_name, item->privileges, object->kind, item->grantor);
    row_array(scan, column, items, count);
}

void row_relation_grants(struct system_scan *scan, const struct map *grants, const struct relation *relation)
{
    row_grants(scan, "relacl", map_get(grants, relation->oid), relation, 0);
}

void row_routine_grants(struct system_scan *scan, const struct relation *object)
{
    row_grants(scan, "proacl", NULL, object, 0);
}
void row_schema_grants(struct system_scan *scan, const struct relation *object)
{
    row_grants(scan, "nspacl", NULL, object, 0);
}
void row_large_object_grants(struct system_scan *scan, const struct relation *definition)
{
    row_grants(scan, "lomacl", NULL, definition, 0);
}
void row_column_grants(struct system_scan *scan, const struct relation *table, int number)
{
    row_grants(scan, "attacl", NULL, table, number);
}

static bool has_option(const struct system_scan *scan, const struct shown_role *role, const char *option)
{
    return role->is_administrator || role_has_option(grants_policy(scan->txn), role->id, option);
}

/* The role's settings for all databases; NULL if it has none. */
static void row_role_settings(struct system_scan *scan, const char *column, struct default_list settings,
                              const char *role)
{
    struct arena *arena = scan->context.arena;
    struct value *items = NULL;
    size_t count = 0;
    for (size_t i = 0; i < settings.count; i++) {
        const struct default_entry *entry = &settings.entries[i];
        if (entry->scope != 0 || strcmp(entry->grant.role_name, role) != 0 || default_is_connection_limit(entry) ||
            !privileges_role_exists(scan->txn, &entry->grant))
            continue;
        items = arena_grow(arena, items, count, sizeof *items);
        items[count++] = value_string(arena_printf(arena, "%s=%s", entry->name, entry->value));
    }
    if (count != 0) row_array(scan, column, items, count);
}

/* In this database: see slots_check_access. */
static bool may_replicate(struct system_scan *scan, const struct shown_role *role)
{
    unsigned held = role->id == 0 ? 0
                                  : policy_privileges(grants_policy(scan->txn), role->id,
                                                      (struct access_object){ON_DATABASE, sql_txn_database(scan->txn)});
    return role->is_administrator || ((held & MAY_ADMINISTER) != 0 && (held & MAY_READ) != 0);
}

/* A program looks for the name with which it has logged in. In a project that is not the role's own name, so a look-up by a login also
 * gets the role under that name. A listing has each role once. */
static struct shown_roles roles_of_scan(struct system_scan *scan)
{
    struct shown_roles roles = shown_roles(scan->txn, scan->context.arena);
    const struct system_lookup *lookup = virtual_rows_lookup(scan->rows);
    if (lookup == NULL || lookup->is_prefix) return roles;
    struct shown_roles all = {ARENA_ARRAY(scan->context.arena, struct shown_role, roles.count + lookup->count),
                              roles.count};
    memcpy(all.items, roles.items, roles.count * sizeof *roles.items);
    for (size_t i = 0; i < lookup->count; i++) {
        const char *login = arena_string(scan->context.arena, value_view(lookup->values[i]));
        const char *name = project_role_name(scan->txn, login);
        bool is_new_login = name != login;
        for (size_t r = roles.count; is_new_login && r < all.count; r++)
            is_new_login = strcmp(all.items[r].login, login) != 0;
        for (size_t r = 0; is_new_login && r < roles.count; r++) {
            if (strcmp(roles.items[r].name, name) != 0 || !roles.items[r].can_log_in) continue;
            all.items[all.count] = roles.items[r];
            all.items[all.count++].login = login;
        }
    }
    return all;
}

bool pg_roles_rows(struct system_scan *scan)
{
    struct default_list settings;
    if (!defaults_read(scan->txn, DEFAULT_SETTINGS, false, &settings, scan->context.error)) return false;
    struct shown_roles roles = roles_of_scan(scan);
    for (const struct shown_role *role = roles.items; role < roles.items + roles.count; role++) {
        row_begin(scan);
        row_text(scan, "rolname", role->login != NULL ? role->login : role->name);
        row_int(scan, "rolsuper", role->is_administrator);
        row_int(scan, "rolinherit", !role->inherits_nothing);
        row_int(scan, "rolcreaterole", has_option(scan, role, ROLE_OPTION_CREATEROLE));
        row_int(scan, "rolcreatedb", has_option(scan, role, ROLE_OPTION_CREATEDB));
        row_int(scan, "rolcanlogin", role->can_log_in);
        row_int(scan, "rolreplication", may_replicate(scan, role));
        row_int(scan, "rolconnlimit",
                defaults_connection_limit(settings, 0, &(struct stored_grant){role->id, role->name}));
        row_text(scan, "rolpassword", "********");
        if (role->expiry.is_set) row_int(scan, "rolvaliduntil", role->expiry.timestamp);
        row_int(scan, "rolbypassrls", role->is_administrator || role->bypasses_row_security);
        if (!role->is_stranger) row_role_settings(scan, "rolconfig", settings, role->name);
        row_int(scan, "oid", role->oid);
        row_end(scan);
    }
    return !scan->failed;
}

bool pg_user_rows(struct system_scan *scan)
{
    struct default_list settings;
    if (!defaults_read(scan->txn, DEFAULT_SETTINGS, false, &settings, scan->context.error)) return false;
    struct shown_roles roles = roles_of_scan(scan);
    for (const struct shown_role *role = roles.items; role < roles.items + roles.count; role++) {
        if (!role->can_log_in) continue;
        row_begin(scan);
        row_text(scan, "usename", role->login != NULL ? role->login : role->name);
        row_int(scan, "usesysid", role->oid);
        row_int(scan, "usecreatedb", has_option(scan, role, ROLE_OPTION_CREATEDB));
        row_int(scan, "usesuper", role->is_administrator);
        row_int(scan, "userepl", may_replicate(scan, role));
        row_int(scan, "usebypassrls", role->is_administrator || role->bypasses_row_security);
        row_text(scan, "passwd", "********");
        if (role->expiry.is_set) row_int(scan, "valuntil", role->expiry.timestamp);
        if (!role->is_stranger) row_role_settings(scan, "useconfig", settings, role->name);
        row_end(scan);
    }
    return !scan->failed;
}

bool pg_auth_members_rows(struct system_scan *scan)
{
    struct shown_roles roles = shown_roles(scan->txn, scan->context.arena);
    uint64_t own_id = roles.items[1].id;
    for (const struct shown_role *role = roles.items; role < roles.items + roles.count; role++) {
        /* Adding a row may yield, so the grants are looked up anew for each. */
        for (size_t g = 0, count; !role->is_stranger; g++) {
            const struct grant *grants = policy_grants_of(grants_policy(scan->txn), role->id, &count);
            if (g >= count) break;
            uint64_t group = grants[g].object_id;
            if (grants[g].type != ON_ROLE) continue;
            row_begin(scan);
            row_int(scan, "roleid", group == own_id ? OID_USER : OID_FIRST_ROLE + (uint32_t)group);
            row_int(scan, "member", role->oid);
            row_int(scan, "grantor", owner_oid(scan->txn, NULL));
            row_int(scan, "admin_option", false);
            row_end(scan);
        }
    }
    return !scan->failed;
}

const char *system_role_name(struct sql_context *context, uint32_t oid) { return role_name(context, oid); }
