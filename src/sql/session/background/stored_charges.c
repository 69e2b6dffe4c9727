/* stored_charges.c - see stored_charges.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/background/stored_charges.h"

#include "base/buf_array.h"
#include "sql/catalog/objects/routine.h"
#include "sql/catalog/partitions/partitions.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/session/background/written_names.h"

enum { MAY_ADD = MAY_INSERT | MAY_UPDATE, ROUNDS_MAX = 16 /* of views on views, and of routines that call others */ };

/* What any of the account's roles may do with the object or with a column of it, and whether one may connect. */
static unsigned held_by_account(struct sql_txn *txn, const struct storage_account *account,
                                const struct relation *object)
{
    const struct policy *policy = access_policy(data_access(txn->engine->options.data));
    struct access_object database = {ON_DATABASE, txn->names.database_name};
    unsigned held = 0;
    uint64_t id;
    void *unused;
    for (size_t at = 0; map_each(&account->roles, &at, &id, &unused);) {
        const struct role *role = policy_role(policy, id);
        if (role == NULL) continue;
        unsigned level = policy_privileges(policy, id, database);
        held |= (level & MAY_ADMINISTER) != 0 ? ~0u : level;
        if (object->kind != OBJECT_LARGE)
            held |= policy_privileges(policy, id, privileges_object(txn, object)) & MAY_ADD;
        for (size_t i = 0; i < object->grant_count; i++)
            if (privileges_grant_applies(txn, &object->grants[i], role->name)) held |= object->grants[i].privileges;
    }
    return held;
}

static bool has_owner(const struct sql_txn *txn, const struct relation *object)
{
    const struct stored_grant *grant = privileges_owner_grant(object);
    return grant != NULL && privileges_role_exists(txn, grant);
}

bool stored_charges_include(struct sql_txn *txn, const struct storage_account *account,
                            const struct relation *large_object)
{
    unsigned counting = has_owner(txn, large_object) ? MAY_OWN : MAY_OWN | MAY_ADD;
    return account->has_everything || (held_by_account(txn, account, large_object) & counting) != 0;
}

/* ---- where an account's writes can end up ---- */

struct reach {
    struct sql_txn *txn;
    struct map
        reached; /* oids of the relations that it can write to, and of the routines that run as another role for it */
    struct written_names names; /* in those routines */
};

static bool holds_rows(const struct relation *object)
{
    return object->kind == OBJECT_TABLE || object->kind == OBJECT_VIEW;
}

/* Only a view of one relation can be written through. */
static const struct relation *base_of_view(struct sql_txn *txn, const struct relation *view)
{
    const struct relation *base = NULL;
    for (size_t i = 0; i < view->depends_on_count; i++) {
        const struct relation *named = schema_object(&txn->names, view->depends_on[i]);
        if (named == NULL || !holds_rows(named) || named == base) continue;
        if (base != NULL) return NULL;
        base = named;
    }
    return base;
}

static void add_reached(struct reach *reach, const struct relation *object)
{
    while (object != NULL && map_set(&reach->reached, object->oid, reach) == NULL) {
        if (object->routine != NULL && object->routine->body != NULL)
            written_names_add(&reach->names, bytes_str(object->routine->body));
        for (size_t i = 0; i < object->trigger_count; i++) {
            const struct relation *fired = schema_object(&reach->txn->names, object->triggers[i].routine_oid);
            if (fired != NULL && fired->routine != NULL && fired->routine->security_definer) add_reached(reach, fired);
        }
        object = object->kind == OBJECT_VIEW ? base_of_view(reach->txn, object) : NULL;
    }
}

static bool is_reached_directly(const struct relation *object, unsigned held)
{
    const struct routine *routine = object->routine;
    if (routine == NULL) return holds_rows(object) && (held & MAY_ADD) != 0;
    return routine->security_definer && routine->result != TYPE_TRIGGER && (held & MAY_CONNECT) != 0 &&
           (!routine->restricted || (held & MAY_EXECUTE) != 0);
}

static bool is_reached_through_another(const struct reach *reach, const struct relation *object)
{
    if (object->routine != NULL) return written_names_call(&reach->names, object->name);
    return holds_rows(object) && (written_names_write(&reach->names, object->name) ||
                                  map_get(&reach->reached, partition_parent_oid(object)) != NULL);
}

bool stored_charges_list(struct sql_txn *txn, const struct storage_account *account, struct buf *out,
                         struct sql_error *err)
{
    struct reach reach = {txn};
    struct buf unowned = {0};
    size_t count;
    const struct relation *const *objects = schema_objects(&txn->names, &count);
    bool ok = true;
    for (size_t i = 0; ok && i < count; i++) {
        unsigned held = account->has_everything ? MAY_OWN : held_by_account(txn, account, objects[i]);
        if ((held & MAY_OWN) != 0) buf_put(out, &objects[i], sizeof objects[i]);
        else if (objects[i]->kind == OBJECT_TABLE && !has_owner(txn, objects[i]))
            buf_put(&unowned, &objects[i], sizeof objects[i]);
        if (is_reached_directly(objects[i], held)) add_reached(&reach, objects[i]);
        ok = sql_txn_ok(txn, data_yield(txn->side, &txn->data_error), err);
    }
    for (size_t round = 0, before = 0; ok && unowned.n != 0 && before != reach.reached.count && round < ROUNDS_MAX;
         round++) {
        before = reach.reached.count;
        for (size_t i = 0; ok && i < count; i++) {
            if (is_reached_through_another(&reach, objects[i])) add_reached(&reach, objects[i]);
            ok = sql_txn_ok(txn, data_yield(txn->side, &txn->data_error), err);
        }
    }
    for (size_t i = 0; i < BUF_COUNT(unowned, const struct relation *); i++) {
        const struct relation *table = BUF_ITEMS(unowned, const struct relation *)[i];
        if (map_get(&reach.reached, table->oid) != NULL) buf_put(out, &table, sizeof table);
    }
    buf_deinit(&unowned);
    map_deinit(&reach.reached);
    written_names_deinit(&reach.names);
    return ok;
}
