/* stored_settings.c - ALTER DATABASE SET and ALTER ROLE SET: settings that new sessions start with.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/commands/stored_settings.h"

#include "sql/catalog/roles/database_owner.h"
#include "sql/catalog/roles/defaults.h"
#include "sql/catalog/settings/setting_rights.h"
#include "sql/catalog/settings/setting_sources.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/distribute/survey.h"
#include "sql/session/activity/answers.h"
#include "sql/session/commands/node_settings.h"
#include "sql/session/roles/connection_limits.h"

static bool is_of_one_transaction(const char *name)
{
    const struct setting_definition *definition = setting_definition_find(name);
    return definition != NULL && definition->initial == NULL;
}

/* Tries the value on fresh settings, and gives the setting's usual spelling. */
static bool check_value(struct arena *arena, const char **name, const char *value, struct sql_error *err)
{
    struct sql_settings trial;
    const char *usual = *name;
    sql_settings_init(&trial);
    bool ok = sql_settings_set(&trial, *name, value, SETTING_SESSION, err);
    if (ok) sql_settings_get(&trial, *name, &usual);
    *name = arena_strdup(arena, usual);
    sql_settings_deinit(&trial);
    return ok && ((!is_of_one_transaction(*name) && strcmp(*name, "role") != 0) ||
                  sql_unsupported(err, "storing this setting"));
}

static bool read_target(struct sql_txn *txn, const char *database, const PgQuery__RoleSpec *role,
                        struct default_entry *out, struct sql_error *err)
{
    struct sql_database *found = NULL;
    const char *name = role == NULL ? ""
                       : role->roletype == PG_QUERY__ROLE_SPEC_TYPE__ROLESPEC_CSTRING
                           ? project_role_name(txn, role->rolename)
                           : sql_txn_user(txn);
    bool own = strcmp(name, sql_txn_user(txn)) == 0;
    bool is_of_database = role == NULL && *database != 0;
    if (is_of_database ? !database_check_owner(txn, database, err)
                       : !own && !privileges_check_cluster(txn, MAY_ADMINISTER, err))
        return false;
    if (*database != 0 && !database_open(txn, database, &found, err)) return false;
    *out = (struct default_entry){found != NULL ? found->oid : 0, {privileges_role_id(txn, name), name}};
    return role == NULL || own || out->grant.role_id != 0 || sql_fail(err, "42704", "role \"%s\" does not exist", name);
}

/* What the user may not change stays. */
static bool reset_all(struct sql_txn *txn, const char *database, struct default_entry target, struct default_list list,
                      struct sql_error *err)
{
    for (size_t i = 0; i < list.count; i++) {
        struct default_entry *entry = &list.entries[i];
        if (entry->scope != target.scope || default_is_connection_limit(entry) ||
            strcmp(entry->grant.role_name, target.grant.role_name) != 0)
            continue;
        if (setting_check_change(txn, sql_txn_user(txn), database, entry->name, err)) entry->grant.privileges = 0;
        else if (strcmp(err->sqlstate, "42501") != 0) return false;
    }
    return defaults_write(txn, DEFAULT_SETTINGS, list, err);
}

static bool alter(struct sql_session *session, const char *database, const PgQuery__RoleSpec *role,
                  const PgQuery__VariableSetStmt *set, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    struct default_entry target;
    struct default_list list;
    const char *value;
    if (!read_target(txn, database, role, &target, err) || !utility_setting_text(session, set, &value, err) ||
        !defaults_read(txn, DEFAULT_SETTINGS, true, &list, err))
        return false;
    if (set->kind == PG_QUERY__VARIABLE_SET_KIND__VAR_RESET_ALL) return reset_all(txn, database, target, list, err);
    if (!setting_check_change(txn, sql_txn_user(txn), database, set->name, err)) return false;
    if (set->kind == PG_QUERY__VARIABLE_SET_KIND__VAR_SET_CURRENT)
        value = sql_settings_get(txn->settings, set->name, NULL);
    target.name = set->name;
    if (!check_value(&txn->arena, &target.name, value, err)) return false;
    struct default_entry *entry = defaults_entry(txn, &list, target);
    entry->grant.privileges = value != NULL;
    entry->value = value != NULL ? value : "";
    return defaults_write(txn, DEFAULT_SETTINGS, list, err);
}

bool stored_settings_alter(struct sql_session *session, const char *database, const PgQuery__RoleSpec *role,
                           const PgQuery__VariableSetStmt *set, struct sql_error *err)
{
    return sql_txn_check_writable(session->txn, "ALTER", err) && alter(session, database, role, set, err);
}

/* As in PostgreSQL it runs in a read-only session, so that it can undo the default_transaction_read_only that it has set. Only a
 * transaction in the past can't write at all. */
bool stored_settings_alter_system(struct sql_session *session, const PgQuery__VariableSetStmt *set,
                                  struct sql_error *err)
{
    if (set->kind != PG_QUERY__VARIABLE_SET_KIND__VAR_RESET_ALL && node_setting_exists(session, set->name))
        return node_setting_alter(session, set, err);
    return (!session->txn->historic || sql_txn_check_writable(session->txn, "ALTER", err)) &&
           alter(session, "", NULL, set, err);
}

static void offer(struct sql_session *session, const char *name, const char *value, enum setting_source source)
{
    struct sql_error refusal;
    if (!sql_settings_has_startup_value(&session->settings, name) &&
        !sql_settings_set_stored(&session->settings, name, value, source, &refusal))
        sql_txn_notice(session->txn, "WARNING", refusal.sqlstate, "%s", refusal.message);
}

/* As in PostgreSQL, the first of these counts: the role in the database, the role, the database, everybody. */
bool stored_settings_apply(struct sql_session *session, struct sql_error *err)
{
    struct sql_txn *txn = session->txn;
    struct default_list list;
    if (!defaults_read(txn, DEFAULT_SETTINGS, false, &list, err) || !connection_limits_check(session, list, err))
        return false;
    for (enum setting_source source = SOURCE_ROLE_IN_DATABASE; source <= SOURCE_SYSTEM; source++) {
        bool of_database = source == SOURCE_ROLE_IN_DATABASE || source == SOURCE_DATABASE;
        const char *role = source <= SOURCE_ROLE ? sql_settings_get(txn->settings, "session_authorization", NULL) : "";
        for (size_t i = 0; i < list.count; i++) {
            const struct default_entry *entry = &list.entries[i];
            if (entry->scope != (of_database ? txn->database->oid : 0) || strcmp(entry->grant.role_name, role) != 0 ||
                default_is_connection_limit(entry) || !privileges_role_exists(txn, &entry->grant))
                continue;
            offer(session, entry->name, entry->value, source);
        }
    }
    return true;
}

/* The question is ASK_TO_RELOAD u8, then each setting's name lp and value lp. The list stays locked meanwhile, so that an older
 * list cannot overtake a newer one. */
bool stored_settings_reload(struct sql_txn *txn, struct sql_error *err)
{
    struct default_list list;
    bool locks = !txn->settings->read_only && !txn->historic;
    if (!privileges_check_cluster(txn, MAY_ADMINISTER, err) || !defaults_read(txn, DEFAULT_SETTINGS, locks, &list, err))
        return false;
    struct buf question = {0}, answers = {0};
    buf_put_u8(&question, ASK_TO_RELOAD);
    for (size_t i = 0; i < list.count; i++) {
        const struct default_entry *entry = &list.entries[i];
        if (entry->scope != 0 || *entry->grant.role_name != 0 || default_is_connection_limit(entry)) continue;
        buf_put_lp(&question, bytes_str(entry->name));
        buf_put_lp(&question, bytes_str(entry->value));
    }
    bool ok = survey_ask(txn, buf_view(&question), &answers, err);
    buf_deinit(&question);
    buf_deinit(&answers);
    return ok;
}

void stored_settings_respond(struct sql_engine *engine, struct bytes question)
{
    uint64_t id;
    void *found;
    for (size_t at = 0; map_each(&engine->registry->sessions, &at, &id, &found);) {
        struct sql_session *session = found;
        if (session->txn->database == NULL) continue; /* it has yet to read the stored settings */
        buf_clear(&session->reload);
        buf_put_bytes(&session->reload, question);
    }
}

void stored_settings_follow_reload(struct sql_session *session)
{
    struct arena *arena = &session->txn->arena;
    struct buf question = session->reload;
    session->reload = (struct buf){0}; /* a warning may yield, and another reload arrive */
    struct reader in = reader_of(buf_view(&question));
    reader_u8(&in);
    sql_settings_forget_source(&session->settings, SOURCE_SYSTEM);
    while (reader_left(&in) != 0) {
        struct bytes name = reader_lp(&in), value = reader_lp(&in);
        if (in.failed) break;
        offer(session, arena_string(arena, name), arena_string(arena, value), SOURCE_SYSTEM);
    }
    buf_deinit(&question);
}
