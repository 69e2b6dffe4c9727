/* catalog_grants.c - see catalog_grants.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/roles/catalog_grants.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/diag.h"
#include "data/access/implied_connect.h"
#include "data/sweeper.h"
#include "sql/catalog/roles/role_drafts.h"
#include "sql/ddl/rights/listed_changes.h"
#include "sql/session/background/background_reader.h"
#include "sql/session/embedded.h"
#include "sql/session/job_session.h"
#include "sql/session/session_internal.h"

#define MOVE_PERIOD_NS (2 * NS_PER_S)
#define MOVE_LOCK_WAIT \
    "250ms" /* writers queue behind the move, so it soon gives up, and tries again in the next pass */
#define LISTING_NS (5 * NS_PER_S)

typedef const char *name_pointer;

static const struct policy *policy_of(const struct sql_engine *engine)
{
    return access_policy(data_access(engine->options.data));
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(*(const name_pointer *)a, *(const name_pointer *)b);
}

/* Appends the name of each database for which the role, or with 0 any role, has entries: either on its relations, or else the one of
 * implied_connect.h. */
static void list_databases(const struct policy *policy, uint64_t role_id, bool on_relations, struct arena *arena,
                           struct buf *out)
{
    for (size_t i = 0; i < policy->grant_count; i++) {
        const struct grant *entry = &policy->grants[i];
        name_pointer name = entry->name;
        if (entry->type == ON_RELATION && (entry->object_id != 0) == on_relations &&
            (role_id == 0 || entry->role_id == role_id))
            buf_put(out, &name, sizeof name);
    }
    name_pointer *names = BUF_ITEMS(*out, name_pointer);
    size_t count = BUF_COUNT(*out, name_pointer), kept = 0;
    if (count != 0) qsort(names, count, sizeof *names, compare_names);
    for (size_t i = 0; i < count; i++)
        if (kept == 0 || strcmp(names[i], names[kept - 1]) != 0) names[kept++] = arena_strdup(arena, names[i]);
    out->n = kept * sizeof *names;
}

/* ---- the move ---- */

struct move {
    struct sql_txn *txn;
    struct buf oids; /* of uint32_t: the relations that have entries */
    uint32_t oid;
};

/* The entries of a dropped relation stay, as undo may bring it back. */
static bool find_relations(void *ctx, struct sql_error *err)
{
    struct move *move = ctx;
    if (!catalog_refresh(move->txn, err)) return false;
    const struct policy *policy = grants_policy(move->txn);
    buf_clear(&move->oids);
    for (size_t i = 0; i < policy->grant_count; i++) {
        const struct relation *object = listed_entry_relation(move->txn, &policy->grants[i]);
        if (object != NULL) buf_put(&move->oids, &object->oid, sizeof object->oid);
    }
    return true;
}

static bool move_relation(void *ctx, struct sql_error *err)
{
    const struct move *move = ctx;
    return listed_move(move->txn, move->oid, err);
}

static bool forget_entries(void *ctx, struct sql_error *err)
{
    const struct move *move = ctx;
    return catalog_refresh(move->txn, err) && listed_forget_moved(move->txn, err);
}

/* Each relation has a transaction of its own, so one that is busy holds up no other. */
static void move_database(struct sql_engine *engine, const char *database)
{
    struct sql_session *session = embedded_session_new(engine);
    struct move move = {session->txn};
    struct sql_error err;
    sql_session_set_principal(session, PRINCIPAL_NODE);
    bool ok = sql_session_configure(session, "lock_timeout", MOVE_LOCK_WAIT, &err) &&
              job_session_for_upkeep(session, &err) && sql_session_start(session, "cairn", database, &err) &&
              embedded_run(move.txn, find_relations, &move, &err);
    /* Entries go one pass after their move, so statements that began with the earlier definition still find them. */
    if (ok && move.oids.n != 0) ok = embedded_run(move.txn, forget_entries, &move, &err);
    for (size_t i = 0; ok && i < BUF_COUNT(move.oids, uint32_t); i++) {
        move.oid = BUF_ITEMS(move.oids, uint32_t)[i];
        ok = embedded_run(move.txn, move_relation, &move, &err) || strcmp(err.sqlstate, "55P03") == 0;
    }
    if (ok && move.oids.n != 0)
        diag(DIAG_INFO, "grants.moving database=%s entries=%zu", database, BUF_COUNT(move.oids, uint32_t));
    if (!ok && strcmp(err.sqlstate, "3D000") != 0)
        diag(DIAG_WARN, "grants.move_failed database=%s why=\"%s\"", database, err.message);
    buf_deinit(&move.oids);
    sql_session_free(session);
}

static bool move_all(void *ctx, uint64_t now_ms)
{
    struct sql_engine *engine = ctx;
    struct arena arena = {0};
    struct buf databases = {0};
    role_drafts_sweep(engine->options.data);
    list_databases(policy_of(engine), 0, true, &arena, &databases);
    for (size_t i = 0; i < BUF_COUNT(databases, name_pointer) && sweeper_may_run(engine->options.data); i++)
        move_database(engine, BUF_ITEMS(databases, name_pointer)[i]);
    buf_deinit(&databases);
    arena_deinit(&arena);
    return false;
}

static void run_pass(struct sweep *sweep, void *ctx)
{
    if (data_access(data_of(sweep->session)) != NULL) sweep_range(sweep, BYTES_LIT(""), move_all, ctx);
}

void catalog_grants_start_moving(struct sql_engine *engine)
{
    sweeper_start(engine->options.data, (struct sweep_source){MOVE_PERIOD_NS, database_find_default, run_pass, engine});
}

/* ---- the listing ---- */

static void list_relation(struct grant_listing *listing, struct sql_txn *txn, const char *database,
                          const struct relation *object, uint64_t role_id)
{
    const char *label = NULL;
    for (size_t i = 0; i < object->grant_count; i++) {
        const struct stored_grant *grant = &object->grants[i];
        struct access_object entry = {ON_RELATION, database, (uint64_t)txn->database->oid << 32 | object->oid};
        if ((grant->privileges & GRANT_LISTED) == 0 || (role_id != 0 && grant->role_id != role_id) ||
            !privileges_role_exists(txn, grant) ||
            policy_own_privileges(grants_policy(txn), grant->role_id, entry) != 0) /* the policy still shows it */
            continue;
        if (label == NULL)
            label = arena_printf(&listing->arena, "%s.%s", schema_namespace_name(&txn->names, object->namespace_oid),
                                 object->name);
        unsigned all = privileges_all_on(object->kind) & MAY_WRITE, held = grant->privileges & all;
        struct listed_grant listed = {grant->role_id, database, label, object->oid, held == all ? MAY_WRITE : held};
        buf_put(&listing->grants, &listed, sizeof listed);
    }
}

static bool list_database(struct grant_listing *listing, struct sql_txn *txn, const char *database, uint64_t role_id,
                          struct sql_error *err)
{
    snprintf(txn->names.database_name, sizeof txn->names.database_name, "%s", database);
    if (!database_open(txn, database, &txn->database, err) || !catalog_refresh(txn, err))
        return strcmp(err->sqlstate, "3D000") == 0;
    for (const struct relation *object = schema_view_next(txn->names.view, 0); object != NULL;
         object = schema_view_next(txn->names.view, object->oid)) {
        list_relation(listing, txn, database, object, role_id);
        if (!sql_txn_poll(txn, err)) return false;
    }
    return true;
}

static int compare_grants(const void *x, const void *y)
{
    const struct listed_grant *a = x, *b = y;
    if (a->role_id != b->role_id) return a->role_id < b->role_id ? -1 : 1;
    int by_database = strcmp(a->database, b->database);
    return by_database != 0 ? by_database : (a->oid > b->oid) - (a->oid < b->oid);
}

void grant_listing_read(struct grant_listing *listing, struct sql_engine *engine, uint64_t role_id)
{
    struct buf databases = {0};
    uint64_t deadline_ns = env_now_ns(engine->env) + LISTING_NS;
    list_databases(policy_of(engine), role_id, false, &listing->arena, &databases);
    for (size_t i = 0; i < BUF_COUNT(databases, name_pointer); i++) {
        name_pointer database = BUF_ITEMS(databases, name_pointer)[i];
        struct background_reader reader;
        struct sql_error err;
        uint64_t now_ns = env_now_ns(engine->env);
        background_reader_init(&reader, engine, &err);
        data_set_deadline(reader.txn->side, MAX(deadline_ns, now_ns + LISTING_NS / 20) - now_ns);
        if (!list_database(listing, reader.txn, database, role_id, &err))
            buf_put(&listing->unread, &database, sizeof database);
        background_reader_deinit(&reader);
    }
    buf_deinit(&databases);
    size_t count = BUF_COUNT(listing->grants, struct listed_grant);
    if (count != 0) qsort(listing->grants.p, count, sizeof(struct listed_grant), compare_grants);
}

void grant_listing_deinit(struct grant_listing *listing)
{
    buf_deinit(&listing->grants);
    buf_deinit(&listing->unread);
    arena_deinit(&listing->arena);
}
