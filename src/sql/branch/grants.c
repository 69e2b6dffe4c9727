/* grants.c - who may drop a suffixed branch, and the grants that it has from its sources.
 * SPDX-License-Identifier: Apache-2.0 */
#include "data/access/prefix_grants.h"
#include "data/bulk/transfer.h"
#include "sql/branch/branch_internal.h"

static const struct policy *policy_of(const struct branch_work *work)
{
    return access_policy(data_access(work->engine->options.data));
}

/* Those on the relations of a SQL database count too. */
static bool is_grant_on(const struct grant *grant, const struct branch_part *part, const char *name, uint64_t oid)
{
    if (grant->type == ON_RELATION) /* the id 0 is that of data/access/implied_connect.h */
        return part->kind == BRANCH_DATABASE &&
               (grant->object_id != 0 ? grant->object_id >> 32 == oid : oid != 0 && strcmp(grant->name, name) == 0);
    if (grant_is_on_collections(grant)) return part->kind == BRANCH_DOCUMENTS && strcmp(grant->name, name) == 0;
    return grant_covers(grant, class_of_part(part)->granted_as, name);
}

static enum status check_administers(struct sql_txn *txn, const struct branch_part *part, const char *name,
                                     struct error *err)
{
    struct access_object object = {class_of_part(part)->granted_as, name};
    return data_authorize(txn->data, part->kind == BRANCH_DOCUMENTS ? collections_of(name) : object, MAY_ADMINISTER,
                          err);
}

enum status branch_check_keeper(struct sql_txn *txn, const struct branch *branch, struct error *err)
{
    enum status st = ST_OK;
    for (const struct branch_part *part = branch->parts; st == ST_OK && part < branch->parts + branch->part_count;
         part++)
        if (check_administers(txn, part, part->name, err) != ST_OK)
            st = check_administers(txn, part, part->source, err);
    return st;
}

/* Appends a struct policy_change for each grant on the part's source, or on the part itself if they are to be revoked. */
static void plan_changes(struct branch_work *work, const struct branch_part *part, enum policy_verb verb,
                         struct buf *out)
{
    const struct policy *policy = policy_of(work);
    for (size_t i = 0; i < policy->grant_count; i++) {
        const struct grant *grant = &policy->grants[i];
        if (verb == POLICY_GRANT ? !is_grant_on(grant, part, part->source, part->source_id)
                                 : !is_grant_on(grant, part, part->name, part->id))
            continue;
        if (grant_is_on_prefix(grant) && is_grant_on(grant, part, part->name, part->id)) continue;
        uint64_t id = grant_is_on_collections(grant) ? GRANT_ON_COLLECTIONS : 0;
        if (grant->type == ON_RELATION && grant->object_id != 0) id = part->id << 32 | (uint32_t)grant->object_id;
        struct policy_change change = {verb, arena_strdup(&work->arena, policy_role(policy, grant->role_id)->name),
                                       .object = {grant->type, part->name, id},
                                       .label = arena_strdup(&work->arena, grant->label),
                                       .privileges = grant->privileges};
        if (part->kind != BRANCH_DATABASE) change.privileges &= MAY_ALL; /* only a SQL database has an owner */
        if (change.privileges != 0) buf_put(out, &change, sizeof change);
    }
}

/* The policy is no part of any transaction, so the record is looked at as late as can be. */
static enum status change_grants(struct branch_work *work, const struct branch *branch, enum policy_verb verb)
{
    struct buf changes = {0};
    enum status st = data_catch_up_settings(work->session, &work->err);
    for (const struct branch_part *part = branch->parts; st == ST_OK && part < branch->parts + branch->part_count;
         part++) {
        st = class_of_part(part)->check_name(work, branch, part);
        if (st == ST_OK) plan_changes(work, part, verb, &changes);
        if (st == ST_EXISTS) st = ST_OK; /* the part was dropped by itself, and the name is somebody else's now */
    }
    if (st == ST_OK && changes.n != 0) st = branch_expect(work, work->session, branch);
    if (st == ST_OK && changes.n != 0)
        st = access_change(data_access(work->engine->options.data), PRINCIPAL_NODE,
                           BUF_ITEMS(changes, struct policy_change), BUF_COUNT(changes, struct policy_change),
                           &work->err);
    buf_deinit(&changes);
    return st;
}

enum status branch_copy_grants(struct branch_work *work, const struct branch *branch)
{
    return change_grants(work, branch, POLICY_GRANT);
}

enum status branch_revoke_grants(struct branch_work *work, const struct branch *branch)
{
    return change_grants(work, branch, POLICY_REVOKE);
}
