/* parked_portal.c - see parked_portal.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/parked_portal.h"

#include "sql/exec/reach.h"
#include "sql/storage/triggers.h"

enum { FIRST_ROWS = 64 };

static bool is_long_read(const struct sql_session *session, const struct query *query)
{
    return session->txn->run->depth != 0 && session->settings.level.kind == LEVEL_STRONG &&
           !session->txn->storage->marked && query_is_worth_pausing(query);
}

bool parked_portal_suits(const struct sql_session *session, const struct portal *portal)
{
    const struct query_description *description = query_describe(portal->plan->query);
    bool changes_nothing = description->kind == QUERY_SELECT && description->writers == 0 &&
                           !description->calls_volatile && description->procedure_oid == 0;
    return changes_nothing && portal->rows_wanted != 0 && !portal->hold && !portal->first_row_only &&
           !session->txn->run->alone && !session->txn->historic &&
           (description->writes || is_long_read(session, portal->plan->query));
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

void parked_portal_park(struct sql_session *session, struct portal *portal)
{
    ASSERT(portal->parks && portal->state == PORTAL_RUNNING);
    parked_statement_save(session->txn->data, &portal->parked);
    list_push_back(&session->parked_portals, &portal->in_parked);
}

void parked_portal_end(struct portal *portal)
{
    parked_statement_deinit(&portal->parked);
    if (link_linked(&portal->in_parked)) link_remove(&portal->in_parked);
}

static bool next_of_parked(struct sql_txn *txn, struct portal *portal, struct sql_error *err)
{
    struct suspended_statement suspended;
    if (!txn_active(txn->data)) return sql_fail(err, "55000", "portal \"%s\" cannot be run", portal->name);
    if (!storage_suspend(txn, false, &suspended, err)) return false;
    bool was_in_use = portal->in_use;
    portal->in_use = txn->storage->marked = true;
    bool ok = parked_statement_restore(txn->data, &portal->parked) ||
              sql_fail(err, "55000", "portal \"%s\" cannot be run", portal->name);
    ok = ok && query_next(portal->cursor, &portal->batch, err);
    if (ok) parked_statement_save(txn->data, &portal->parked);
    portal->in_use = was_in_use;
    storage_resume(txn, &suspended);
    return ok;
}

bool parked_portal_next(struct sql_session *session, struct portal *portal, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    struct sql_run run;
    ASSERT(portal->parks && portal->rows_wanted != 0);
    bool locks = portal->plan->description->writes;
    query_limit(portal->cursor, MAX(portal->rows_wanted, locks ? 0 : FIRST_ROWS + portal->position));
    if (!link_linked(&portal->in_parked)) return query_next(portal->cursor, &portal->batch, err);
    if (!sql_txn_push(txn, &run, err)) return false;
    run.alone = false;
    bool ok = next_of_parked(txn, portal, err);
    run.irrevocable |= !ok && portal->name[0] != 0; /* another attempt would find the cursor failed */
    sql_txn_pop(txn, &run);
    return ok;
}

bool parked_portals_store(struct sql_session *session, struct sql_error *err)
{
    for (struct link *link = list_first(&session->parked_portals); link != NULL;) {
        struct portal *portal = CONTAINER_OF(link, struct portal, in_parked);
        if (!portal->in_use && !portal_store(session, portal, err)) return false;
        link = portal->in_use ? list_next(&session->parked_portals, link) : list_first(&session->parked_portals);
    }
    return true;
}
