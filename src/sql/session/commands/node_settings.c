/* node_settings.c - ALTER SYSTEM and SHOW for the live settings of nodes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/commands/node_settings.h"

#include <ctype.h>
#include <strings.h>

#include "sql/catalog/names/collations.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/project_scope.h"

#define PREFIX "cairn."
enum { SETTING_NAME_BYTES = 64, SETTING_VALUE_BYTES = 32 };

static const struct node_description *node_of(const struct sql_session *session)
{
    return &session->engine->registry->node;
}

static bool setting_name(const struct sql_session *session, const char *parameter, char out[SETTING_NAME_BYTES])
{
    if (node_of(session)->show_setting == NULL || strncasecmp(parameter, PREFIX, strlen(PREFIX)) != 0) return false;
    const char *name = parameter + strlen(PREFIX);
    size_t length = strlen(name);
    if (length >= SETTING_NAME_BYTES) return false;
    for (size_t i = 0; i <= length; i++) out[i] = (char)(name[i] == '_' ? '-' : tolower((unsigned char)name[i]));
    return true;
}

static enum status show(const struct sql_session *session, const char *parameter, char out[SETTING_VALUE_BYTES])
{
    char name[SETTING_NAME_BYTES];
    if (!setting_name(session, parameter, name)) return ST_NOT_FOUND;
    return node_of(session)->show_setting(session->engine->options.ctx, name, out, SETTING_VALUE_BYTES);
}

const char *node_setting_value(struct sql_session *session, const char *parameter)
{
    char value[SETTING_VALUE_BYTES];
    if (sql_txn_is_in_project(session->txn)) return NULL;
    return show(session, parameter, value) == ST_OK ? arena_strdup(&session->txn->arena, value) : NULL;
}

const char *session_setting(struct sql_session *session, const char *parameter)
{
    const char *value = sql_txn_setting(session->txn, parameter);
    return value != NULL ? value : node_setting_value(session, parameter);
}

bool node_setting_exists(struct sql_session *session, const char *parameter)
{
    char value[SETTING_VALUE_BYTES];
    return show(session, parameter, value) != ST_NOT_FOUND;
}

bool node_setting_alter(struct sql_session *session, const PgQuery__VariableSetStmt *set, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    char name[SETTING_NAME_BYTES];
    const char *value;
    bool is_named = setting_name(session, set->name, name);
    ASSERT(is_named);
    if (!project_refuse(txn, set->name, err) || !privileges_check_cluster(txn, MAY_ADMINISTER, err) ||
        !utility_setting_text(session, set, &value, err))
        return false;
    if (set->kind == PG_QUERY__VARIABLE_SET_KIND__VAR_SET_CURRENT) value = node_setting_value(session, set->name);
    enum status st = node_of(session)->store_setting(txn->side, name, value, &txn->data_error);
    if (st == ST_INVALID) return sql_fail(err, "22023", "%s", txn->data_error.text);
    if (st == ST_DENIED) return sql_fail(err, "55P02", "%s", txn->data_error.text);
    return sql_txn_ok(txn, st, err);
}
