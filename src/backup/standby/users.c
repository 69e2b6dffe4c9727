/* users.c - gives a standby the primary's users and projects, with their ids, which rows name.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/restore/restore_internal.h"
#include "backup/standby/standby_internal.h"
#include "data/access/follow.h"

/* The archiver has seen the projects after the second that it has stored. */
static bool has_later_projects(const struct policy *policy, uint64_t ms)
{
    for (size_t i = 0; i < policy->project_count; i++)
        if (MAX(policy->projects[i].built_ms, policy->projects[i].closed_ms) >= ms) return true;
    return false;
}

static enum status confirm(void *standby, struct error *err)
{
    enum status st = standby_check_current(standby);
    return st == ST_OK ? standby_confirm_progress(standby) : st;
}

enum status standby_copy_users(struct standby *s, const struct inventory *inventory, hlc_t time)
{
    struct policy wanted;
    if (!policy_decode(inventory->policy, &wanted))
        return error_set(&s->err, ST_VERSION, "the primary's users can't be decoded: upgrade the standby");
    bool is_final = !has_later_projects(&wanted, hlc_ms(time));
    restore_rewind_projects(&wanted, hlc_ms(time));
    enum status st = access_follow_primary(data_access(s->data), &wanted, confirm, s, &s->err);
    policy_deinit(&wanted);
    s->are_users_settled = st == ST_OK && is_final;
    return st;
}
