/* shares.c - a shard's record of each user's share.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The stored bytes of a share are the catalog's setting "stored-SLOT": the share's id, a space, and the bytes. With the id, a role
 * that gets the slot of a dropped one does not inherit its figure.
 *
 * The default project's struct data keeps the records of all shares, because a project and its branches have one together. */
#include "data/shares.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/mem.h"
#include "base/units.h"
#include "data/access/project_life.h"
#include "data/account.h"
#include "data/bulk/transfer.h"
#include "data/data_internal.h"
#include "env/fiber_share.h"
#include "model/catalog/catalog_space.h"

#define LONG_STATEMENT_NS    (100 * NS_PER_MS)
#define NOTED_PART           64 /* of the limit: a smaller change of the stored bytes is not worth a write of the catalog */
/* One measuring may begin before a write has committed, and another node may note an older sum after it. */
#define MEASURINGS_AFTER_USE 3

struct share {
    struct fiber_share fibers;
    uint64_t role_id;
    struct role_share limits;
    _Atomic(struct share_use *) use; /* NULL: it has no limits. Fibers that are away read this */
    uint64_t refusals;
};

struct share_use *share_uses_new(struct query_budget *of_node)
{
    struct share_use *uses = mem_zalloc(SHARES_MAX * sizeof *uses);
    for (size_t i = 0; i < SHARES_MAX; i++) {
        uses[i].operator_bytes_cap = of_node->bytes_max;
        uses[i].value_bytes_cap = of_node->values.bytes_max;
        uses[i].memory.parent = of_node;
        uses[i].memory.values.parent = &of_node->values;
    }
    return uses;
}

/* ---- finding a share ---- */

static const struct policy *policy_of(const struct data *d)
{
    static const struct policy none;
    return d->access != NULL ? access_cluster_policy(d->access) : &none;
}

struct share_holder share_holder_of(const struct data *d, uint64_t share_id)
{
    if (share_id >> 32 == SHARE_OF_PROJECT >> 32) {
        const struct project *project = policy_project(policy_of(d), (uint32_t)share_id);
        return project != NULL ? (struct share_holder){"project", project->name, project->share}
                               : (struct share_holder){0};
    }
    const struct role *role = policy_role(policy_of(d), share_id);
    return role != NULL ? (struct share_holder){"role", role->name, role->share} : (struct share_holder){0};
}

uint64_t share_id_of_project(const struct data *d, uint32_t project)
{
    const struct project *own = policy_project(policy_of(d), project);
    bool inherits = own != NULL && own->share.weight == 0 && policy_project(policy_of(d), project_family(own)) != NULL;
    return SHARE_OF_PROJECT | (inherits ? project_family(own) : project);
}

uint64_t share_branch_limit(const struct data *d, uint32_t project)
{
    const struct project *own = policy_project(policy_of(d), project);
    const struct project *origin = own != NULL ? policy_project(policy_of(d), project_family(own)) : NULL;
    if (origin == NULL || origin == own || own->share.weight != 0) return 0;
    return origin->limits.branch_stored_bytes != 0 ? origin->limits.branch_stored_bytes : origin->share.stored_bytes;
}

bool share_branch_limit_is_common(const struct data *d, uint32_t project)
{
    return share_branch_limit(d, project) != 0 && project_limits_of(policy_of(d), project).branch_stored_bytes == 0;
}

uint64_t share_stored_limit_of(const struct data *d, uint32_t project)
{
    uint64_t limit = share_branch_limit(d, project);
    return limit != 0 ? limit : share_holder_of(d, share_id_of_project(d, project)).share.stored_bytes;
}

static void take_limits(struct data *d, struct share *share)
{
    const struct role *role = policy_role(policy_of(d), share->role_id);
    struct role_share given = share_holder_of(d, share->role_id).share;
    share->limits = given.weight != 0 ? given : (struct role_share){.weight = 1};
    share->fibers.weight = share->limits.weight;
    if (given.weight != 0 && role != NULL && role->can_log_in && policy_administers(policy_of(d), role->id))
        share->limits = (struct role_share){.weight = given.weight}; /* it was made one after it got its limits */
    struct share_use *use = given.weight != 0 ? &d->shard->options.share_uses[given.slot] : NULL;
    if (use != NULL) {
        size_t limit = share->limits.memory_bytes != 0 ? share->limits.memory_bytes : SIZE_MAX;
        use->memory.bytes_max = MIN(limit, use->operator_bytes_cap);
        use->memory.values.bytes_max = MIN(limit, use->value_bytes_cap);
    }
    share->use = use;
}

static struct share *share_of_role(struct data *d, uint64_t role_id)
{
    struct share *share = map_get(&d->shares, role_id);
    if (share != NULL) return share;
    share = mem_zalloc(sizeof *share);
    fiber_share_init(&share->fibers);
    share->role_id = role_id;
    take_limits(d, share);
    map_set(&d->shares, role_id, share);
    return share;
}

static struct share *share_of_user(struct data *d, uint64_t user_id)
{
    /* A project that has stopped no longer follows the policy, so what it has noted may have been freed. */
    struct share *share = !d->stopping ? map_get(&d->users_shares, user_id) : NULL;
    if (share != NULL) return share;
    if (d->project != PROJECT_DEFAULT) {
        share = share_of_role(d->shard->of_default, share_id_of_project(d, d->project));
    } else {
        const struct role *holder = policy_share_holder(policy_of(d), user_id);
        share = share_of_role(d, holder != NULL ? holder->id : user_id);
    }
    map_set(&d->users_shares, user_id, share);
    return share;
}

static struct share *current_share(void)
{
    struct fiber_share *fibers = fiber_current_share();
    return fibers != NULL ? CONTAINER_OF(fibers, struct share, fibers) : NULL;
}

void shares_follow_policy(struct data *d)
{
    struct map before = d->shares;
    uint64_t role_id;
    void *each;
    d->shares = (struct map){0};
    map_deinit(&d->users_shares);
    for (size_t at = 0; map_each(&before, &at, &role_id, &each);) {
        struct share *share = each;
        if (role_id != 0 && share_holder_of(d, role_id).name == NULL && share->fibers.fibers == 0) {
            mem_free(share);
            continue;
        }
        take_limits(d, share);
        map_set(&d->shares, role_id, share);
    }
    map_deinit(&before);
}

void shares_deinit(struct data *d)
{
    uint64_t role_id;
    void *share;
    for (size_t at = 0; map_each(&d->shares, &at, &role_id, &share);) mem_free(share);
    map_deinit(&d->shares);
    map_deinit(&d->users_shares);
}

/* ---- requests ---- */

/* It reads first, so that the shards do not take the cache line from each other. */
static void note_use(const struct share *share)
{
    struct share_use *use = share->limits.stored_bytes != 0 ? share->use : NULL;
    if (use != NULL && use->measurings_due != MEASURINGS_AFTER_USE) use->measurings_due = MEASURINGS_AFTER_USE;
}

void share_enter(struct data *d, struct principal principal)
{
    principal = principal_login(principal);
    if (d == NULL || principal.is_node || fiber_current() == NULL) return;
    share_count_request(d);
    struct share *share = share_of_user(d, principal.role_id);
    note_use(share);
    fiber_join_share(&share->fibers);
}

void share_enter_job(struct data *d)
{
    if (d->project == PROJECT_DEFAULT) return;
    fiber_join_share(&share_of_user(d, 0)->fibers);
    fiber_skip_counting();
}

void share_leave_job(struct data *d) { fiber_join_share(fiber_pool_own_share(d->shard->fibers)); }

void share_count_request(struct data *d) { d->shard->client_requests++; }
uint64_t share_request_count(const struct data *d) { return d->shard->client_requests; }

void share_enter_uncounted(struct data *d, struct principal principal)
{
    share_enter(d, principal);
    fiber_skip_counting();
}

uint64_t share_current_role(void) { return current_share() != NULL ? current_share()->role_id : SHARE_OF_NODE; }

struct query_budget *share_budget(struct query_budget *of_node)
{
    const struct share *share = of_node != NULL ? current_share() : NULL;
    struct share_use *use = share != NULL ? share->use : NULL;
    return use != NULL ? &use->memory : of_node;
}

struct arena_budget *share_values_budget(struct arena_budget *of_node)
{
    return of_node != NULL ? &share_budget(CONTAINER_OF(of_node, struct query_budget, values))->values : NULL;
}

enum status share_check_running(struct data *d, bool frees_space, struct error *err)
{
    struct share *share = current_share();
    struct share_use *use = share != NULL ? share->use : NULL;
    if (use == NULL || fiber_request_ns() < LONG_STATEMENT_NS) return ST_OK;
    if (frees_space) fiber_skip_counting();
    unsigned limit = share->limits.long_statements;
    if (fiber_count_in(&use->long_statements, limit != 0 ? limit : UINT32_MAX)) return ST_OK;
    share->refusals++;
    struct share_holder holder = share_holder_of(d, share->role_id);
    return error_set(err, ST_OVERLOADED, "%s \"%s\" is at its limit of %u long statement%s at a time on this node",
                     holder.kind, holder.name, limit, limit == 1 ? "" : "s");
}

/* ---- stored bytes ---- */

struct setting_name {
    char text[24];
};

static struct setting_name setting_of(struct role_share share)
{
    struct setting_name name;
    snprintf(name.text, sizeof name.text, "stored-%u", share.slot);
    return name;
}

static bool read_stored(struct data *d, uint64_t share_id, struct role_share share, uint64_t *out)
{
    char *rest;
    if (strtoull(data_setting(d, setting_of(share).text), &rest, 10) != share_id) return false;
    *out = strtoull(rest, NULL, 10);
    return true;
}

bool share_stored_bytes(struct data *d, uint64_t share_id, uint64_t *out)
{
    struct role_share share = share_holder_of(d, share_id).share;
    return share.stored_bytes != 0 && read_stored(d, share_id, share, out);
}

enum status share_note_stored(struct data_session *s, uint64_t share_id, uint64_t bytes, struct error *err)
{
    struct role_share share = share_holder_of(s->data, share_id).share;
    uint64_t known, limit = share.stored_bytes;
    char value[48];
    if (limit == 0) return ST_OK;
    if (read_stored(s->data, share_id, share, &known) && (known >= limit) == (bytes >= limit) &&
        MAX(known, bytes) - MIN(known, bytes) <= MIN(limit / NOTED_PART, MAX(known, bytes) / 8))
        return ST_OK;
    snprintf(value, sizeof value, "%" PRIu64 " %" PRIu64, share_id, bytes);
    return data_set_setting(s, setting_of(share).text, value, err);
}

enum status share_forget_stored(struct data_session *s, uint64_t share_id, struct error *err)
{
    struct role_share share = share_holder_of(s->data, share_id).share;
    uint64_t known;
    return read_stored(s->data, share_id, share, &known) ? data_set_setting(s, setting_of(share).text, "", err) : ST_OK;
}

bool share_take_measuring(struct data *d, const struct role_share *share)
{
    _Atomic unsigned *due = &d->shard->options.share_uses[share->slot].measurings_due;
    if (*due == 0) return false;
    --*due; /* only the node's meter lowers it */
    return true;
}

/* What a statement writes may replace what is stored, so the two are not added up. */
static enum status check_storage(struct data *d, struct share *share, uint64_t bytes, struct error *err)
{
    uint64_t stored = 0, limit = share != NULL ? share->limits.stored_bytes : 0;
    char shown[32];
    if (share != NULL && policy_of(d)->project_count != 0 && (data_restricted(d) & RESTRICTED_WRITES)) {
        share->refusals++;
        return error_set(
            err, ST_QUOTA,
            "this project's history has nearly filled a disk: only deletes and drops are accepted until that space is back");
    }
    uint64_t branch_limit = share != NULL && d->project != PROJECT_DEFAULT ? share_branch_limit(d, d->project) : 0;
    if (limit == 0 && branch_limit == 0) return ST_OK;
    struct share_holder holder = share_holder_of(d, branch_limit != 0 ? SHARE_OF_PROJECT | d->project : share->role_id);
    if (branch_limit != 0) {
        holder.kind = "branch";
        limit = branch_limit;
        stored = d->account->limited_bytes;
        if (d->account->measurings_due != MEASURINGS_AFTER_USE) d->account->measurings_due = MEASURINGS_AFTER_USE;
    } else {
        note_use(share);
        read_stored(d, share->role_id, holder.share, &stored);
    }
    if (stored < limit && bytes <= limit) return ST_OK;
    share->refusals++;
    if (limit % 1024 == 0) format_size(limit, shown, sizeof shown);
    else snprintf(shown, sizeof shown, "%" PRIu64 " bytes", limit);
    bool is_common = branch_limit != 0 && share_branch_limit_is_common(d, d->project);
    return error_set(err, ST_QUOTA,
                     stored < limit ? "%s \"%s\" may store %s, and this write alone is larger"
                                    : "%s \"%s\" has reached its limit of %s of stored data: only deletes and drops "
                                      "are accepted until it stores less%s",
                     holder.kind, holder.name, shown, is_common ? " (the project's other branches count too)" : "");
}

enum status share_check_storage(struct data *d, struct principal principal, uint64_t bytes, struct error *err)
{
    principal = principal_login(principal);
    return principal.is_node ? ST_OK : check_storage(d, share_of_user(d, principal.role_id), bytes, err);
}

enum status share_check_own_storage(struct data *d, uint64_t bytes, struct error *err)
{
    return check_storage(d, current_share(), bytes, err);
}

/* ---- showing ---- */

static struct share_counts counts_of(const struct data *d, const struct share *share)
{
    const struct share_use *use = d->shard->options.shard == 0 ? share->use : NULL;
    return (struct share_counts){share->role_id,
                                 share->fibers.used_ns,
                                 share->fibers.waited_ns,
                                 share->refusals,
                                 use != NULL ? use->long_statements : 0,
                                 use != NULL ? query_budget_used(&use->memory) + use->memory.values.bytes : 0};
}

void shares_each(struct data *d, void (*each)(void *ctx, const struct share_counts *counts), void *ctx)
{
    const struct policy *policy = policy_of(d);
    const struct fiber_share *own = fiber_pool_own_share(d->shard->fibers);
    struct share_counts counts = {SHARE_OF_NODE, own->used_ns, own->waited_ns};
    uint64_t role_id;
    void *share;
    if (d->project != PROJECT_DEFAULT) counts = counts_of(d, share_of_user(d, 0));
    each(ctx, &counts);
    if (d->project != PROJECT_DEFAULT) return;
    for (size_t i = 0; i < policy->role_count; i++)
        if (policy->roles[i].share.weight != 0) share_of_role(d, policy->roles[i].id);
    for (size_t i = 0; i < policy->project_count; i++)
        if (policy->projects[i].share.weight != 0) share_of_role(d, SHARE_OF_PROJECT | policy->projects[i].id);
    for (size_t at = 0; map_each(&d->shares, &at, &role_id, &share);) {
        counts = counts_of(d, share);
        each(ctx, &counts);
    }
}
