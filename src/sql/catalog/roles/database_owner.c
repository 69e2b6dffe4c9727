/* database_owner.c - see database_owner.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "sql/catalog/roles/database_owner.h"

#include "sql/catalog/roles/listed_grants.h"
#include "sql/catalog/txn/txn.h"

_Static_assert((int)MAY_OWN_DATABASE == (int)MAY_OWN, "SQL calls this bit MAY_OWN");

bool database_check_owner(struct sql_txn *txn, const char *name, struct sql_error *err)
{
    struct access_object database = {ON_DATABASE, name};
    unsigned held = privileges_of_user(txn, sql_txn_user(txn), database) & (MAY_OWN_DATABASE | MAY_ADMINISTER);
    return privileges_check(txn, database, held == MAY_OWN_DATABASE ? MAY_OWN_DATABASE : MAY_ADMINISTER, err);
}

bool database_check_new_name(struct sql_txn *txn, const char *from, const char *to, struct sql_error *err)
{
    struct access_object before = {ON_DATABASE, from}, after = {ON_DATABASE, to};
    if (privileges_check(txn, before, MAY_ADMINISTER, &(struct sql_error){0})) return true;
    const struct policy *policy = grants_policy(txn);
    for (size_t i = 0; i < policy->role_count; i++) {
        uint64_t role_id = policy->roles[i].id;
        unsigned gained = policy_privileges(policy, role_id, after) & ~policy_privileges(policy, role_id, before);
        if ((gained & (MAY_WRITE | MAY_ADMINISTER)) != 0)
            return sql_fail(
                err, "42501",
                "permission denied: the grants on the name \"%s\" would open all tables of database \"%s\", "
                "so only an administrator of that database may use the name",
                to, from);
    }
    return true;
}
