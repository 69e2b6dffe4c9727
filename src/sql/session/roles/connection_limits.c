/* connection_limits.c - stores the connection limits of roles and databases, and holds new sessions to them.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/roles/connection_limits.h"

#include "sql/catalog/roles/database_owner.h"
#include "sql/session/activity/answers.h"

bool connection_limit_read(const PgQuery__DefElem *option, int32_t *out, struct sql_error *err)
{
    const PgQuery__Node *number = option->arg;
    if (number != NULL && number->node_case != PG_QUERY__NODE__NODE_INTEGER)
        return sql_fail(err, "42601", "%s requires an integer value", option->defname);
    *out = number != NULL ? number->integer->ival : NO_CONNECTION_LIMIT;
    return *out >= NO_CONNECTION_LIMIT || sql_fail(err, "22023", "invalid connection limit: %d", *out);
}

/* Whoever may not set a limit may still say that there is none, where there is none. The caller checks the owner of a database. */
static bool store(struct sql_txn *txn, struct default_entry target, int32_t limit, struct sql_error *err)
{
    struct default_list list;
    if (!defaults_read(txn, DEFAULT_SETTINGS, false, &list, err)) return false;
    if (limit == NO_CONNECTION_LIMIT && defaults_connection_limit(list, target.scope, &target.grant) == limit)
        return true;
    if ((target.scope == 0 && !privileges_check_cluster(txn, MAY_ADMINISTER, err)) ||
        !defaults_read(txn, DEFAULT_SETTINGS, true, &list, err))
        return false;
    target.name = CONNECTION_LIMIT_ENTRY;
    struct default_entry *entry = defaults_entry(txn, &list, target);
    entry->grant.privileges = limit != NO_CONNECTION_LIMIT;
    entry->value = arena_printf(&txn->arena, "%d", limit);
    return defaults_write(txn, DEFAULT_SETTINGS, list, err);
}

bool connection_limit_set_role(struct sql_txn *txn, const char *role, int32_t limit, struct sql_error *err)
{
    struct default_entry target = {0, {privileges_role_id(txn, role), role}};
    if (target.grant.role_id == 0)
        return limit == NO_CONNECTION_LIMIT || sql_fail(err, "42704", "role \"%s\" does not exist", role);
    return store(txn, target, limit, err);
}

bool connection_limit_is_altered(const PgQuery__Node *node)
{
    return node->node_case == PG_QUERY__NODE__NODE_ALTER_DATABASE_STMT && node->alter_database_stmt->n_options == 1 &&
           strcmp(node->alter_database_stmt->options[0]->def_elem->defname, "connection_limit") == 0;
}

bool connection_limit_alter_database(struct sql_txn *txn, const PgQuery__AlterDatabaseStmt *node, struct sql_error *err)
{
    struct sql_database *database;
    int32_t limit;
    return sql_txn_check_writable(txn, "ALTER DATABASE", err) && database_check_owner(txn, node->dbname, err) &&
           connection_limit_read(node->options[0]->def_elem, &limit, err) &&
           database_open(txn, node->dbname, &database, err) &&
           store(txn, (struct default_entry){database->oid, {0, ""}}, limit, err);
}

/* ---- new sessions ---- */

static const char *login_of(const struct sql_session *session)
{
    return sql_settings_get(&session->settings, "cairn.login", NULL);
}

/* Sessions of jobs and of the console have no client. */
void connection_limits_put_client(const struct sql_session *session, struct buf *out)
{
    if (session->client[0] == 0) return;
    answer_put_number(out, session->txn->database->oid);
    answer_put_text(out, bytes_str(login_of(session)));
}

bool connection_limits_check(struct sql_session *session, struct default_list settings, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    const char *login = login_of(session);
    int32_t of_role = defaults_connection_limit(settings, 0,
                                                &(struct stored_grant){privileges_role_id(txn, login), login});
    int32_t of_database = defaults_connection_limit(settings, txn->database->oid, &(struct stored_grant){0, ""});
    struct sql_error ignored;
    if ((of_role == NO_CONNECTION_LIMIT && of_database == NO_CONNECTION_LIMIT) || session->client[0] == 0 ||
        privileges_check_cluster(txn, MAY_ADMINISTER, &ignored))
        return true;
    struct buf clients = {0};
    int64_t with_role = 0, in_database = 0; /* this session too */
    size_t missed;                          /* a node that is down has no clients */
    bool ok = answers_gather(txn, ASK_CLIENTS, 0, &clients, &missed, err);
    for (struct reader in = reader_of(buf_view(&clients)); reader_left(&in) != 0 && !in.failed;) {
        in_database += answer_get(&in).i == txn->database->oid;
        with_role += bytes_equal(value_view(answer_get(&in)), bytes_str(login_of(session)));
    }
    buf_deinit(&clients);
    if (ok && of_role != NO_CONNECTION_LIMIT && with_role > of_role)
        return sql_fail(err, "53300", "too many connections for role \"%s\"", login_of(session));
    if (ok && of_database != NO_CONNECTION_LIMIT && in_database > of_database)
        return sql_fail(err, "53300", "too many connections for database \"%s\"", sql_txn_database(txn));
    return ok;
}
