/* grant_checks.c - see grant_checks.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/system/cairn/grant_checks.h"

#include "data/access/prefix_grants.h"
#include "sql/catalog/roles/defaults.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/txn/txn.h"
#include "sql/ddl/rights/grant_warnings.h"
#include "sql/system/system_internal.h"

enum { ROLE, OBJECT, PROBLEM, REMEDY, COLUMN_COUNT };

const struct function_column grant_finding_columns[] = {[ROLE] = {"role", TYPE_TEXT},
                                                        [OBJECT] = {"object", TYPE_TEXT},
                                                        [PROBLEM] = {"problem", TYPE_TEXT},
                                                        [REMEDY] = {"remedy", TYPE_TEXT},
                                                        [COLUMN_COUNT] = {0}};

struct grant_check {
    struct sql_context context;
    struct role role;     /* a copy, as the policy may change while the check yields */
    struct value *values; /* COLUMN_COUNT for each finding */
    size_t count;
    uint32_t *closed; /* the schemas that the role has been found to lack USAGE on */
    size_t closed_count;
};

static void add_finding(struct grant_check *check, const char *object, const char *problem, const char *remedy)
{
    const char *texts[COLUMN_COUNT] = {check->role.name, object, problem, remedy};
    for (size_t i = 0; i < COLUMN_COUNT; i++) {
        check->values = arena_grow(check->context.arena, check->values, check->count, sizeof *check->values);
        check->values[check->count++] = value_string(arena_strdup(check->context.arena, texts[i]));
    }
}

static void add_missing_grant(struct grant_check *check, const char *object, const char *problem, const char *grant)
{
    add_finding(check, object, problem,
                arena_printf(check->context.arena, "GRANT %s %s TO %s", grant, object,
                             quoted_name(&check->context, check->role.name)));
}

static void check_relation(struct grant_check *check, const struct relation *relation)
{
    struct sql_txn *txn = check->context.txn;
    const char *role = check->role.name, *remedy = exemption_remedy(txn, &check->role, relation);
    unsigned held = privileges_of_user(txn, role, privileges_object(txn, relation)) |
                    privileges_on_column(txn, role, relation, ANY_COLUMN);
    bool only_inserts = (held & (MAY_INSERT | MAY_READ)) == MAY_INSERT;
    if (remedy == NULL && !only_inserts) return;
    const char *name = qualified_name(&check->context, relation->namespace_oid, relation->name);
    if (remedy != NULL) add_finding(check, name, "exempt from row policies", remedy);
    if (only_inserts) add_missing_grant(check, name, "INSERT without SELECT", "SELECT ON");
}

static void check_schema(struct grant_check *check, const struct relation *schema)
{
    if (usage_is_only_implied(check->context.txn, check->role.name, schema) != NULL)
        add_missing_grant(check, quoted_name(&check->context, schema->name), "implied USAGE", "USAGE ON SCHEMA");
}

static bool has_own_grant(const struct grant_check *check, const struct relation *object)
{
    for (size_t i = 0; i < object->grant_count; i++) {
        const struct stored_grant *grant = &object->grants[i];
        if (grant->role_id == check->role.id && privileges_role_exists(check->context.txn, grant) &&
            (grant->privileges & (privileges_all_on(object->kind) | MAY_OWN)) != 0)
            return true;
    }
    return false;
}

/* Before 0.4.0, such a grant was enough for TRUNCATE, DDL, nextval, CQL and DynamoDB. */
static void check_usage(struct grant_check *check, const struct relation *object)
{
    struct sql_txn *txn = check->context.txn;
    uint32_t schema = object->namespace_oid;
    if (!has_own_grant(check, object)) return;
    for (size_t i = 0; i < check->closed_count; i++)
        if (check->closed[i] == schema) return;
    if (privileges_use_schema(txn, check->role.name, schema)) return;
    check->closed = arena_grow(check->context.arena, check->closed, check->closed_count, sizeof *check->closed);
    check->closed[check->closed_count++] = schema;
    add_missing_grant(check, quoted_name(&check->context, schema_namespace_name(&txn->names, schema)),
                      "grants without USAGE", "USAGE ON SCHEMA");
}

/* The MongoDB role R of database D has the name R@D. */
static bool is_mongodb_role(const struct role *role) { return !role->can_log_in && strchr(role->name, '@') != NULL; }

static void add_mongodb_role(struct grant_check *check, const char *object, unsigned level)
{
    const char *role = check->role.name, *database = sql_txn_database(check->context.txn);
    const char *word = level == MAY_READ                       ? "read"
                       : level == MAY_WRITE                    ? "write"
                       : level == (MAY_WRITE | MAY_ADMINISTER) ? "admin"
                                                               : NULL;
    const char *remedy = "drop the role, and give it again with MongoDB's commands";
    if (word != NULL)
        remedy = arena_printf(
            check->context.arena,
            "cairn user grant '%s' %s --collections '%s'; cairn user revoke '%s' admin --database '%s'", role, word,
            database, role, database);
    add_finding(check, object, "MongoDB role with a level in SQL", remedy);
}

/* Until cluster version 7, GRANT ALL, an OWNER and MongoDB's roles gave levels. These can't be told from those of `cairn user`. */
static bool check_level(struct grant_check *check)
{
    struct sql_txn *txn = check->context.txn;
    const char *database = sql_txn_database(txn), *role = check->role.name;
    struct default_list list;
    unsigned level = 0;
    size_t count;
    const struct grant *grants = policy_grants_of(grants_policy(txn), check->role.id, &count);
    for (size_t i = 0; i < count; i++)
        if (grants[i].object_id == 0 && grant_covers(&grants[i], ON_DATABASE, database))
            level = grants[i].privileges & (MAY_WRITE | MAY_ADMINISTER);
    const char *name = quoted_name(&check->context, database);
    if (level != 0 && is_mongodb_role(&check->role)) add_mongodb_role(check, name, level);
    if ((level & MAY_ADMINISTER) == 0 || is_mongodb_role(&check->role) || privileges_role_administers(txn, role))
        return true;
    if (!defaults_read(txn, DEFAULT_DATABASE_GRANTS, false, &list, check->context.error)) return false;
    const struct stored_grant *owner = defaults_database_owner(txn, list, txn->database->oid);
    const char *remedy = lesser_grant(txn, role, role);
    if (owner != NULL && owner->role_id == check->role.id)
        remedy = arena_printf(check->context.arena, "%s; ALTER DATABASE %s OWNER TO %s", remedy, name,
                              quoted_name(&check->context, role));
    add_finding(check, name, "administrator of the database", remedy);
    return true;
}

static bool check_role(struct grant_check *check)
{
    if (!check_level(check)) return false;
    struct sql_txn *txn = check->context.txn;
    const char *database = sql_txn_database(txn);
    if (connect_is_only_implied(txn, check->role.id, database))
        add_missing_grant(check, quoted_name(&check->context, database), "implied CONNECT", "CONNECT ON DATABASE");
    check->closed = NULL;
    check->closed_count = 0;
    const struct schema_view *view = txn->names.view;
    for (const struct relation *object = schema_view_next(view, 0); object != NULL;
         object = schema_view_next(view, object->oid)) {
        if (object->temporary) continue;
        if (object->kind == OBJECT_NAMESPACE) check_schema(check, object);
        if (object->kind == OBJECT_TABLE || object->kind == OBJECT_VIEW) check_relation(check, object);
        if (object->kind == OBJECT_TABLE || object->kind == OBJECT_VIEW || object->kind == OBJECT_SEQUENCE)
            check_usage(check, object);
        if (!sql_txn_poll(txn, check->context.error)) return false;
    }
    return true;
}

/* Roles are ordered by id. */
static bool take_next_role(struct grant_check *check)
{
    const struct policy *policy = grants_policy(check->context.txn);
    for (size_t i = 0; i < policy->role_count; i++) {
        if (policy->roles[i].id <= check->role.id) continue;
        check->role = policy->roles[i];
        return true;
    }
    return false;
}

bool check_grants_next(struct call *call, const struct value *args, struct set_state *state, struct value *row)
{
    struct grant_check *check = state->data;
    if (check == NULL) {
        if (!privileges_check_database(call->context->txn, MAY_ADMINISTER, call->context->error)) return false;
        check = state->data = ARENA_NEW(call->state_arena, struct grant_check);
    }
    check->context = *call->context;
    check->context.arena = call->state_arena;
    while ((size_t)state->position == check->count) {
        if (!take_next_role(check)) return end_of_set(state);
        if (!check_role(check)) return false;
    }
    for (size_t i = 0; i < COLUMN_COUNT; i++) row[i] = check->values[state->position++];
    return true;
}
