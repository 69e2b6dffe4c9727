/* role_drafts.c - see role_drafts.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The row's key is PREFIX_DEFAULTS + DEFAULT_ROLE_DRAFT. With a role's name after it, that key is only locked. */
#include "sql/catalog/roles/role_drafts.h"

#include "base/mutation.h"
#include "data/access/stored_draft.h"
#include "data/txn/writers.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/catalog/roles/defaults.h"

static struct bytes row_key(struct catalog_key *space)
{
    return catalog_key(space, PREFIX_DEFAULTS, DEFAULT_ROLE_DRAFT);
}

static enum status open_table(struct sql_txn *txn, uint32_t *out)
{
    struct database_table_name name;
    return data_internal_table(txn->side, database_table_name(&name, OID_DEFAULT_DATABASE), out, &txn->data_error);
}

/* Reads the row, and ends its draft. */
static enum status end_last(struct data_session *s, uint32_t table, enum data_lock lock, bool *out_found,
                            struct error *err)
{
    struct catalog_key space;
    struct bytes key = row_key(&space);
    struct data_value row;
    struct error refusal; /* it concerns only the draft's own client */
    enum status st = data_get(s, table, &key, 1, lock, DATA_LATEST, &row, err);
    *out_found = st == ST_OK && row.found;
    if (*out_found && !MUTATION("draft_ends_with_its_node"))
        st = stored_draft_end(data_access(data_of(s)), row.value, &refusal, err);
    return st == ST_OUTCOME_UNKNOWN
               ? error_set(err, ST_UNAVAILABLE,
                           "the catalog did not answer, and an earlier change of roles is unfinished")
               : st;
}

enum status role_drafts_catch_up(struct data *data, struct error *err)
{
    uint32_t table;
    bool found;
    if (!database_find_default(data, &table)) return ST_OK;
    struct data_session *s = data_session_open(data, PRINCIPAL_NODE);
    enum status st = end_last(s, table, DATA_NO_LOCK, &found, err);
    data_session_close(s);
    return st == ST_OK ? access_catch_up(data_access(data), err) : st;
}

/* The commit checks the name again, so it may outlast the lock. */
bool role_drafts_lock_name(struct sql_txn *txn, const char *role, struct sql_error *err)
{
    struct catalog_key space;
    struct buf name = {0};
    struct data_value unused;
    uint32_t table;
    bool found;
    buf_put_bytes(&name, row_key(&space));
    buf_put(&name, role, strlen(role) + 1);
    struct bytes key = buf_view(&name);
    enum status st = open_table(txn, &table);
    if (st == ST_OK)
        st = data_get(txn->data, table, &key, 1, DATA_EXCLUSIVE, DATA_LATEST | DATA_LOCK_UNCONFIRMED, &unused,
                      &txn->data_error);
    if (st == ST_OK) st = end_last(txn->side, table, DATA_NO_LOCK, &found, &txn->data_error);
    buf_deinit(&name);
    return sql_txn_ok(txn, st, err);
}

/* If the transaction has written nothing, the write of the policy is all of its commit. But whoever waits for a new role's name
 * must find that role. */
bool role_drafts_lock(struct sql_txn *txn, uint32_t *out_table, struct sql_error *err)
{
    bool found;
    *out_table = 0;
    if (!access_draft_changes_policy(txn->data) ||
        (!txn_has_written(txn->data) && !access_draft_creates_role(txn->data)))
        return true;
    enum status st = open_table(txn, out_table);
    if (st == ST_OK) st = end_last(txn->data, *out_table, DATA_EXCLUSIVE, &found, &txn->data_error);
    return sql_txn_ok(txn, st, err);
}

/* Rights must be revocable on a full disk, and the row is soon deleted. */
bool role_drafts_store(struct sql_txn *txn, uint32_t table, struct sql_error *err)
{
    struct catalog_key space;
    bool freed = sql_txn_set_frees_space(txn, true);
    enum status st = data_put(txn->data, table, row_key(&space), access_draft_store(txn->data), &txn->data_error);
    sql_txn_set_frees_space(txn, freed);
    return sql_txn_ok(txn, st, err);
}

static enum status end_and_delete(struct data_session *s, void *table, struct error *err)
{
    struct catalog_key space;
    bool found;
    enum status st = end_last(s, *(uint32_t *)table, DATA_EXCLUSIVE, &found, err);
    return st == ST_OK && found ? data_delete(s, *(uint32_t *)table, row_key(&space), err) : st;
}

void role_drafts_sweep(struct data *data)
{
    struct error ignored;
    uint32_t table;
    bool found;
    if (access_policy(data_access(data))->last_role_id == 0 || !database_find_default(data, &table)) return;
    struct data_session *s = data_session_open(data, PRINCIPAL_NODE);
    if (end_last(s, table, DATA_NO_LOCK, &found, &ignored) == ST_OK && found)
        (void)!txn_run(s, TXN_READ_COMMITTED, end_and_delete, &table, &ignored);
    data_session_close(s);
}
