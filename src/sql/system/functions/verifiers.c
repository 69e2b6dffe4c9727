/* verifiers.c - the passwords in pg_authid and pg_shadow, by which a pooler checks logins.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A verifier lets its reader guess the password offline, and pose as the server. So only those who could set the password read it.
 * A project has its own policy, so its administrators find no other users here. */
#include "base/base64.h"
#include "data/access/access.h"
#include "scalar/func/func.h"
#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/roles/privileges.h"
#include "sql/catalog/txn/project_scope.h"
#include "sql/catalog/txn/txn.h"

/* In the notation that scram_verifier_parse reads. */
static const char *verifier_text(struct arena *arena, const struct scram_verifier *verifier)
{
    char salt[2 * SCRAM_SALT_BYTES_MAX], stored_key[2 * SCRAM_KEY_BYTES], server_key[2 * SCRAM_KEY_BYTES];
    base64_format(bytes_of(verifier->salt, verifier->salt_size), salt);
    base64_format(bytes_of(verifier->stored_key, SCRAM_KEY_BYTES), stored_key);
    base64_format(bytes_of(verifier->server_key, SCRAM_KEY_BYTES), server_key);
    return arena_printf(arena, "SCRAM-SHA-256$%u:%s$%s:%s", (unsigned)verifier->iterations, salt, stored_key,
                        server_key);
}

static bool role_verifier(struct call *call, const struct value *args, struct value *out)
{
    struct sql_txn *txn = call->context->txn;
    struct sql_error ignored;
    const char *name = project_role_name(txn, arena_string(call->context->arena, value_view(args[0])));
    const struct role *role = privileges_check_cluster(txn, MAY_ADMINISTER, &ignored)
                                  ? policy_role_named(grants_policy(txn), bytes_str(name))
                                  : NULL;
    *out = role != NULL && role->password.iterations != 0
               ? value_string(verifier_text(call->context->arena, &role->password))
               : value_null();
    return true;
}

const struct function verifier_functions[] = {
    SQL_FUNCTION("pg_role_verifier", role_verifier, TYPE_TEXT, (TYPE_NAME),
                 .flags = FUNCTION_STABLE | FUNCTION_SESSION),
    {0},
};
