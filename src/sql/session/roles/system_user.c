/* system_user.c - SYSTEM_USER: how a client has proved who it is.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/session/roles/system_user.h"

#include <stdio.h>

#include "scalar/func/func.h"
#include "scalar/value/scalar.h"
#include "sql/session/session_internal.h"

void sql_session_set_system_user(struct sql_session *session, const char *method, const char *user)
{
    struct bytes name = utf8_clip(bytes_str(user), sizeof session->system_user - strlen(method) - 2);
    snprintf(session->system_user, sizeof session->system_user, "%s:%.*s", method, (int)name.n, (const char *)name.p);
}

static bool system_user(struct call *call, const struct value *arguments, struct value *out)
{
    const struct sql_session *session = call->context->txn->session;
    *out = session != NULL && session->system_user[0] != 0
               ? value_string(arena_strdup(call->context->arena, session->system_user))
               : value_null();
    return true;
}

const struct function system_user_functions[] = {
    SQL_FUNCTION("system_user", system_user, TYPE_TEXT, (TYPE_NONE), .flags = FUNCTION_SESSION | FUNCTION_STABLE),
    {0},
};
