/* role_mentions.c - see role_mentions.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/role_mentions.h"

#include "data/access/access_internal.h"

void access_set_mention_check(struct access *of_default,
                              enum status (*check)(struct data *data, const char *role, struct error *err))
{
    of_default->check_mentions = check;
}

enum status access_check_mentions(struct access *access, const struct policy_change *changes, size_t count,
                                  struct error *err)
{
    enum status st = ST_OK;
    for (size_t i = 0; st == ST_OK && access->of_default->check_mentions != NULL && i < count; i++)
        if (changes[i].verb == POLICY_DROP_ROLE &&
            policy_role_named(&access->policy, bytes_str(changes[i].role)) != NULL)
            st = access->of_default->check_mentions(access->data, changes[i].role, err);
    return st;
}
