/* owner.c - the rights of a run.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A run has the rights of a login of its user. But an administrator of the database can put any user and any command into cron.job. If one
 * of them lacks the user's rights, the run is therefore confined, as the code of an owner is (sql/catalog/effective_role.c). */
#include "job/schedule/schedule_internal.h"

bool owner_start_session(struct sql_session *session, const char *user, const char *database, const char *home,
                         struct sql_error *err)
{
    struct sql_txn *txn = sql_session_txn(session);
    struct data *data = data_of(txn->data);
    const struct access *access = data_access(data);
    struct principal principal = {.project = data_project(data)};
    if (access_is_locked(access)) {
        const struct role *role = policy_role_named(access_policy(access), bytes_str(user));
        if (role == NULL || !role->can_log_in)
            return sql_fail(err, "28000", "role \"%s\" does not exist, or can not log in", user);
        principal.role_id = role->id;
    }
    const struct role *limiting = access_next_limiting_role(
        access, (struct principal){principal.role_id, .only_database = home}, &(size_t){0});
    if (limiting != NULL && strcmp(database, home) != 0)
        return sql_fail(
            err, "42501",
            "permission denied: the job can't run outside database \"%s\", whose administrator \"%s\" lacks the rights of \"%s\"",
            home, limiting->name, user);
    if (limiting != NULL) principal.only_database = sql_txn_database(txn);
    sql_session_set_principal(session, principal);
    txn->identity.rules.is_lent = limiting != NULL; /* SET ROLE would end the confinement */
    return sql_session_configure(session, "application_name", "pg_cron", err) &&
           sql_session_start(session, user, database, err);
}
