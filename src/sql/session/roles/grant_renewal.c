/* grant_renewal.c - see grant_renewal.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each object has a transaction of its own, which leaves the object up to date. So the work needs no state, can stop anywhere, and
 * can run on two nodes at once. */
#include "sql/session/roles/grant_renewal.h"

#include "base/diag.h"
#include "data/bulk/transfer.h"
#include "data/sweeper.h"
#include "router/gate/gate.h"
#include "sql/catalog/grant_changes.h"
#include "sql/catalog/object.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/roles/role_drafts.h"
#include "sql/catalog/roles/role_references.h"
#include "sql/catalog/roles/row_security.h"
#include "sql/ddl/rights/grants.h"
#include "sql/session/embedded.h"
#include "sql/session/job_session.h"

#define LOCK_WAIT "250ms" /* DDL queues behind this work, so it soon gives up */

bool grants_are_outdated(const struct relation *object)
{
    for (size_t i = 0; i < object->grant_count; i++)
        if ((object->grants[i].privileges & IMPLIES_USAGE) != 0) return !object->temporary;
    for (size_t i = 0; object->policy != NULL && i < object->policy->role_count; i++)
        if (role_reference_id(object, object->policy->roles[i]) == 0) return !object->temporary;
    return false;
}

bool default_privileges_are_outdated(struct data_session *data, uint32_t table)
{
    struct catalog_key space;
    struct bytes key = catalog_key(&space, PREFIX_DEFAULTS, DEFAULT_PRIVILEGES);
    struct data_value stored;
    struct error ignored;
    if (data_get(data, table, &key, 1, DATA_NO_LOCK, DATA_LATEST, &stored, &ignored) != ST_OK) return true;
    struct arena arena = {0};
    struct default_list list = defaults_decode(&arena, stored.value);
    bool found = false;
    for (size_t i = 0; i < list.count; i++) found |= default_creator_id(&list.entries[i]) == 0;
    arena_deinit(&arena);
    return found;
}

struct grant_renewal {
    struct sql_txn *txn;
    struct buf oids; /* of uint32_t: the outdated objects */
    uint32_t oid;
};

/* The definitions are read first, so the policy has every role that they name and that still exists. */
static bool catch_up(struct sql_txn *txn, struct sql_error *err)
{
    return catalog_refresh(txn, err) &&
           sql_txn_ok(txn, role_drafts_catch_up(data_of(txn->data), &txn->data_error), err);
}

/* Without users, a name that is no role may be that of a login. With users, it is that of a role which was dropped. */
static uint64_t id_meant_by(const struct sql_txn *txn, const char *name)
{
    uint64_t role_id = privileges_role_id(txn, name);
    return role_id == 0 && policy_has_users(grants_policy(txn)) ? ID_OF_NO_ROLE : role_id;
}

static bool find_objects(void *ctx, struct sql_error *err)
{
    struct grant_renewal *renewal = ctx;
    if (!catalog_refresh(renewal->txn, err)) return false;
    const struct schema_view *view = renewal->txn->names.view;
    buf_clear(&renewal->oids);
    for (const struct relation *object = schema_view_next(view, 0); object != NULL;
         object = schema_view_next(view, object->oid)) {
        if (grants_are_outdated(object)) buf_put(&renewal->oids, &object->oid, sizeof object->oid);
        if (!sql_txn_poll(renewal->txn, err)) return false;
    }
    return true;
}

/* A restrictive policy goes on waiting for a missing role: after a restore, that role may be yet to come. */
static void record_roles(const struct sql_txn *txn, struct relation *object)
{
    const struct row_policy *policy = object->policy;
    for (size_t i = 0; policy != NULL && i < policy->role_count; i++)
        role_references_add(object, policy->roles[i],
                            (policy->restrictive ? privileges_role_id : id_meant_by)(txn, policy->roles[i]));
}

static bool grant_implied_usage(struct sql_txn *txn, struct relation *object, struct sql_error *err)
{
    struct grant_change usage = {.add = true, .privileges = MAY_USE_SCHEMA};
    for (size_t i = 0; i < object->grant_count; i++) {
        struct stored_grant *grant = &object->grants[i];
        if ((grant->privileges & IMPLIES_USAGE) == 0) continue;
        grant->privileges &= ~(unsigned)IMPLIES_USAGE;
        if (privileges_role_exists(txn, grant) && !privileges_use_schema(txn, "public", object->namespace_oid) &&
            !grants_change_stored(txn, object->namespace_oid, grant->role_name, usage, err))
            return false;
    }
    return true;
}

static bool renew_object(void *ctx, struct sql_error *err)
{
    const struct grant_renewal *renewal = ctx;
    struct sql_txn *txn = renewal->txn;
    if (!catch_up(txn, err)) return false;
    const struct relation *object = schema_object(&txn->names, renewal->oid);
    if (object == NULL || !grants_are_outdated(object)) return true;
    struct relation *copy = object_copy(object);
    record_roles(txn, copy);
    bool is_unchanged = object->policy != NULL && copy->grant_count == object->grant_count;
    bool ok = is_unchanged || (sql_txn_check_writable(txn, "GRANT", err) && catalog_lock_grants(txn, object, err) &&
                               grant_implied_usage(txn, copy, err) && catalog_store_grants(txn, copy, err));
    object_unref(copy);
    return ok;
}

static bool record_creators(struct sql_txn *txn, struct default_list list)
{
    bool is_changed = false;
    for (size_t i = 0; i < list.count; i++) {
        uint64_t role_id = id_meant_by(txn, list.entries[i].name);
        if (default_creator_id(&list.entries[i]) != 0 || role_id == 0) continue;
        default_set_creator_id(&txn->arena, &list.entries[i], role_id);
        is_changed = true;
    }
    return is_changed;
}

/* The list is locked only if it has to change. */
static bool renew_defaults(void *ctx, struct sql_error *err)
{
    struct sql_txn *txn = ((const struct grant_renewal *)ctx)->txn;
    struct default_list list;
    if (!defaults_read(txn, DEFAULT_PRIVILEGES, false, &list, err)) return false;
    if (!record_creators(txn, list)) return true;
    return sql_txn_check_writable(txn, "GRANT", err) && defaults_read(txn, DEFAULT_PRIVILEGES, true, &list, err) &&
           catch_up(txn, err) && (!record_creators(txn, list) || defaults_write(txn, DEFAULT_PRIVILEGES, list, err));
}

bool grants_renew(struct sql_engine *engine, const char *database)
{
    struct data *data = engine->options.data;
    if (gate_cluster_version(data_gate(data)) < FEATURE_ROLE_REFERENCES) return true;
    if (data_is_being_restored(data)) return false; /* its roles come last */
    struct sql_session *session = embedded_session_new(engine);
    struct grant_renewal renewal = {sql_session_txn(session)};
    struct sql_error err = {0};
    sql_session_set_principal(session, PRINCIPAL_NODE);
    bool is_listed = sql_session_configure(session, "lock_timeout", LOCK_WAIT, &err) &&
                     job_session_for_upkeep(session, &err) && sql_session_start(session, "cairn", database, &err) &&
                     embedded_run(renewal.txn, find_objects, &renewal, &err);
    bool ok = is_listed && embedded_run(renewal.txn, renew_defaults, &renewal, &err);
    for (size_t i = 0; is_listed && i < BUF_COUNT(renewal.oids, uint32_t); i++) {
        renewal.oid = BUF_ITEMS(renewal.oids, uint32_t)[i];
        ok &= sweeper_may_run(data) && embedded_run(renewal.txn, renew_object, &renewal, &err);
    }
    if (ok && renewal.oids.n != 0) diag(DIAG_INFO, "grants.renewed database=%s", database);
    if (!ok) diag(DIAG_INFO, "grants.renewal_postponed database=%s sqlstate=%s", database, err.sqlstate);
    buf_deinit(&renewal.oids);
    sql_session_free(session);
    return ok;
}
