/* parked_portal.c - see parked_portal.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/parked_portal.h"

#include "data/txn/read_guards.h"
#include "sql/catalog/schema_lease.h"
#include "sql/exec/reach.h"
#include "sql/storage/write/triggers.h"

enum { FIRST_ROWS = 64 };

static bool is_long_read(const struct sql_session *session, const struct query *query)
{
    return session->txn->run->depth != 0 && session->settings.level.kind == LEVEL_STRONG &&
           !session->txn->storage->marked && query_is_worth_pausing(query);
}

bool portal_has_effects(const struct portal *portal)
{
    const struct query_description *description = portal->plan->description;
    return description->calls_volatile || (!description->writes && query_is_volatile(portal->plan->query));
}

static bool may_be_left_early(const struct sql_session *session, const struct portal *portal)
{
    const struct query_description *description = portal->plan->description;
    return description->kind == QUERY_SELECT && description->writers == 0 && description->procedure_oid == 0 &&
           portal->rows_wanted != 0 && !portal->first_row_only && !session->txn->run->alone;
}

/* A cursor that an owner's code has opened must not run more of that code once its caller's rights are back. */
bool parked_portal_suits(const struct sql_session *session, const struct portal *portal)
{
    const struct sql_txn *txn = session->txn;
    if (!may_be_left_early(session, portal) || txn->historic) return false;
    if (portal_has_effects(portal))
        return !txn->catalog.detached && !(txn->identity.rules.is_lent && portal->name[0] != 0);
    return !portal->hold && (portal->plan->description->writes || is_long_read(session, portal->plan->query));
}

bool portal_refuse_writes_ahead(const struct sql_session *session, const struct portal *portal, struct sql_error *err)
{
    return !may_be_left_early(session, portal) ||
           sql_unsupported(err, "a cursor that writes, in a routine that runs with its owner's rights,");
}

bool parked_portal_take_snapshot(struct sql_txn *txn, const struct query_description *description,
                                 struct sql_error *err)
{
    typedef const struct relation *relation_pointer;
    relation_pointer *read = ARENA_ARRAY(&txn->arena, relation_pointer, description->dependency_count);
    size_t count = 0;
    for (size_t i = 0; i < description->dependency_count; i++)
        if (description->dependencies[i].scanned) read[count++] = description->dependencies[i].relation;
    txn->run->read_latest = false;
    return txn_snapshot_time(txn->data) != 0 || storage_snapshot(txn, read, count, err);
}

/* No read has checked the plan's guards yet, and a fetch can't start again. */
bool parked_portal_check_idle_plan(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    if (!portal_has_effects(portal) || portal->plan->description->dependency_count == 0 || txn->catalog.pinned != NULL)
        return true;
    return catalog_refresh_for(txn, portal->plan->description, err) &&
           (plan_fits_view(session, portal->plan) || sql_txn_stale(txn, err));
}

/* A guard that outlasted its read would fail the transaction's later statements after any DDL on the table. A scan that opens later
 * adds its guards again. */
static bool ends_its_guards(const struct portal *portal)
{
    return portal_has_effects(portal) && !portal->plan->description->writes;
}

bool parked_portals_keep_guards(const struct sql_session *session)
{
    const struct list *parked = &session->parked_portals;
    for (struct link *link = list_first(parked); link != NULL; link = list_next(parked, link))
        if (!ends_its_guards(CONTAINER_OF(link, struct portal, in_parked))) return true;
    return false;
}

void parked_portal_park(struct sql_session *session, struct portal *portal, uint64_t started_at)
{
    ASSERT(portal->parks && portal->state == PORTAL_RUNNING);
    parked_statement_save(session->txn->data, &portal->parked);
    if (ends_its_guards(portal)) txn_end_read_guards(session->txn->data, started_at);
    list_push_back(&session->parked_portals, &portal->in_parked);
}

void parked_portal_end(struct portal *portal)
{
    parked_statement_deinit(&portal->parked);
    if (link_linked(&portal->in_parked)) link_remove(&portal->in_parked);
}

/* DDL does not read a portal with effects to its end, so the portal may find its table gone. PostgreSQL refuses that DDL instead. */
static bool check_tables_kept(struct sql_txn *txn, const struct portal *portal, struct sql_error *err)
{
    const struct query_description *description = portal->plan->description;
    for (size_t i = 0; txn->names.view != txn->catalog.base && i < description->dependency_count; i++) {
        const struct relation *then = description->dependencies[i].relation;
        const struct relation *now = schema_object(&txn->names, then->oid);
        if (then->kind == OBJECT_TABLE && (now == NULL || now->storage_id != then->storage_id))
            return sql_fail(err, "55006", "table \"%s\" was dropped or rewritten while a cursor was reading it",
                            then->name);
    }
    return true;
}

static bool next_of_parked(struct sql_txn *txn, struct portal *portal, struct sql_error *err)
{
    struct suspended_statement suspended;
    if (!txn_active(txn->data)) return sql_fail(err, "55000", "portal \"%s\" cannot be run", portal->name);
    bool may_write = portal->plan->description->calls_volatile;
    if ((portal_has_effects(portal) && !check_tables_kept(txn, portal, err)) ||
        !storage_suspend(txn, may_write, &suspended, err))
        return false;
    bool was_in_use = portal->in_use;
    portal->in_use = txn->storage->marked = true;
    bool ok = parked_statement_restore(txn->data, &portal->parked) ||
              sql_fail(err, "55000", "portal \"%s\" cannot be run", portal->name);
    ok = ok && query_next(portal->cursor, &portal->batch, err) && (!may_write || storage_finish_statement(txn, err));
    if (ok) parked_statement_save(txn->data, &portal->parked);
    if (ok && ends_its_guards(portal)) txn_end_read_guards(txn->data, suspended.last_write);
    portal->in_use = was_in_use;
    storage_resume(txn, &suspended);
    return ok;
}

bool parked_portal_next(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    struct sql_run run;
    ASSERT(portal->parks && portal->rows_wanted != 0);
    bool may_read_ahead = !portal->plan->description->writes && !portal_has_effects(portal);
    query_limit(portal->cursor, MAX(portal->rows_wanted, may_read_ahead ? FIRST_ROWS + portal->position : 0));
    if (!link_linked(&portal->in_parked)) return query_next(portal->cursor, &portal->batch, err);
    if (!sql_txn_push(txn, &run, err)) return false;
    run.alone = false;
    bool ok = next_of_parked(txn, portal, err);
    run.irrevocable |= !ok && portal->name[0] != 0; /* another attempt would find the cursor failed */
    sql_txn_pop(txn, &run);
    return ok;
}

bool parked_portals_store(struct sql_session *session, enum stored_portals which, struct sql_error *err)
{
    for (struct link *link = list_first(&session->parked_portals); link != NULL;) {
        struct portal *portal = CONTAINER_OF(link, struct portal, in_parked);
        bool stays = portal->in_use || (which == PORTALS_WITHOUT_EFFECTS && portal_has_effects(portal)) ||
                     (which == PORTALS_WITH_HOLD && !portal->hold);
        if (!stays && !portal_store(session, portal, err)) return false;
        link = stays ? list_next(&session->parked_portals, link) : list_first(&session->parked_portals);
    }
    return true;
}
