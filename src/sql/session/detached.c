/* detached.c - a client's session goes on reading while its database has no majority.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/detached.h"

#include "data/txn/writers.h"
#include "router/gate/gate_patience.h"

static bool accepts_any_state(const struct sql_session *session)
{
    const struct sql_settings *settings = &session->settings;
    enum level_kind kind = settings->level.kind;
    return (kind == LEVEL_AVAILABLE || kind == LEVEL_EVENTUAL || kind == LEVEL_WEAK) &&
           settings->isolation == SQL_READ_COMMITTED && settings->as_of[0] == 0 && !session->txn->historic;
}

/* A database whose tables have homes has its own way to do without its leader (schema_lease.h). */
static bool is_cut_off(const struct sql_txn *txn)
{
    return !txn->database->kept && gate_is_cut_off_from(data_gate(data_of(txn->side)), txn->database->table);
}

bool detached_end(struct sql_session *session)
{
    struct sql_txn *txn = session->txn;
    if (!txn->catalog.detached || *session->client == 0) return false;
    txn->catalog.detached = txn->run->fresh = txn->schema_checked = false;
    data_set_level(txn->side, (struct level){.kind = LEVEL_STRONG});
    schema_view_unref(txn->catalog.past);
    txn->catalog.past = NULL;
    if (txn->database != NULL) catalog_adopt_view(txn);
    return true;
}

void detached_reconsider(struct sql_session *session)
{
    struct sql_txn *txn = session->txn;
    if (*session->client == 0) return;
    if (accepts_any_state(session) && !txn_has_written(txn->data) && (txn->database == NULL || is_cut_off(txn))) {
        txn->catalog.detached = true;
        data_set_level(txn->side, (struct level){.kind = LEVEL_AVAILABLE});
    } else {
        detached_end(session);
    }
}
