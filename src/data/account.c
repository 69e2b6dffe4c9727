/* account.c - see account.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A project that has no limit must still leave places for others, whose needs nobody knows. So it may hold at most four times as many
 * places of a shard as are still free (Choudhury and Hahne, "Dynamic Queue Length Thresholds for Shared-Memory Packet Switches", 1998).
 * One greedy project then gets four fifths, and each further one four fifths of the rest. All branches of a project count as one more
 * project, so that they can take the places neither of their parent nor, by their number, of its neighbours.
 *
 * The rule is only a guess. So a project's own limit replaces it, and it does not bind a project that has the cluster to itself. */
#include "data/account.h"

#include <stdatomic.h>

#include "base/mem.h"
#include "base/units.h"
#include "data/access/project_life.h"
#include "data/account_internal.h"
#include "data/data_internal.h"
#include "data/kept_memory.h"
#include "data/plan_cache.h"
#include "env/mutex.h"
#include "store/memory_account.h"

enum { HELD_PER_FREE_PLACE = 4, RESERVED_PLACES = 8 };
#define FULL_TEXT "max number of clients reached"

struct connection_group {
    size_t open[PLACE_KINDS];
};

static const struct policy *policy_of(const struct data *d)
{
    return access_cluster_policy(d->shard->of_default->access);
}

/* ---- accounts ---- */

/* These two need the mutex. */
static struct counted_account *account_ref(struct accounts *all, uint32_t project, uint32_t family)
{
    struct counted_account *counted = map_get(&all->of_project, project);
    if (counted == NULL) {
        map_set(&all->of_project, project, counted = mem_zalloc(sizeof *counted));
        counted->project = project;
        counted->family = family != project ? account_ref(all, family, family) : NULL;
        kept_pool_init(&counted->kept, family != project ? &counted->family->kept_by_branches : &all->kept);
        kept_pool_init(&counted->kept_by_branches, &all->kept);
    }
    counted->references++;
    return counted;
}

static void account_unref(struct accounts *all, struct counted_account *counted)
{
    if (counted == NULL || --counted->references != 0) return;
    ASSERT(counted->kept.bytes == 0);
    account_unref(all, counted->family);
    mem_free(map_remove(&all->of_project, counted->project));
}

void account_open(struct data *d)
{
    struct accounts *all = d->shard->accounts->node;
    const struct project *project = d->project != PROJECT_DEFAULT ? policy_project(policy_of(d), d->project) : NULL;
    if (project != NULL)
        d->connection_group = (uint64_t)project_family(project) << 1 | (project_family(project) != project->id);
    mutex_lock(all->mutex);
    d->account = &account_ref(all, d->project, project != NULL ? project_family(project) : d->project)->account;
    mutex_unlock(all->mutex);
}

void accounts_open(struct data *d, struct data *first, struct account_host host)
{
    struct accounts *all = first != NULL ? first->shard->accounts->node : mem_zalloc(sizeof *all);
    if (first == NULL) {
        size_t limit_bytes = d->shard->options.memory != NULL ? d->shard->options.memory->limit_bytes : 0;
        all->mutex = mutex_new();
        all->kept.bytes_max = kept_memory_limit(limit_bytes);
        all->cached_bytes_max = plan_cache_limit(limit_bytes);
    }
    all->shard_count++;
    d->shard->accounts = mem_copy(&(struct shard_accounts){all, host}, sizeof(struct shard_accounts));
    account_open(d);
}

void account_close(struct data *d)
{
    struct shard_accounts *shard = d->shard->accounts;
    struct accounts *all = shard->node;
    mutex_lock(all->mutex);
    account_unref(all, CONTAINER_OF(d->account, struct counted_account, account));
    bool is_last = all->of_project.count == 0;
    mutex_unlock(all->mutex);
    /* Plans may still be cached under this project's id: one whose drop was undone is served again before this is freed. */
    if (d->project != PROJECT_DEFAULT) return;
    ASSERT(shard->cached.count == 0);
    ASSERT(shard->groups.count == 0);
    map_deinit(&shard->cached);
    map_deinit(&shard->groups);
    mem_free(shard);
    if (!is_last) return;
    map_deinit(&all->of_project);
    buf_deinit(&all->tables);
    mutex_free(all->mutex);
    mem_free(all);
}

const struct account_host *accounts_host(const struct data *d) { return &d->shard->accounts->host; }
struct account *data_account(const struct data *d) { return d->account; }

void accounts_each(const struct data *d, void (*each)(void *ctx, uint32_t project, const struct account *account),
                   void *ctx)
{
    struct accounts *all = d->shard->accounts->node;
    uint64_t project;
    void *counted;
    mutex_lock(all->mutex);
    for (size_t at = 0; map_each(&all->of_project, &at, &project, &counted);)
        each(ctx, (uint32_t)project, &((struct counted_account *)counted)->account);
    mutex_unlock(all->mutex);
}

struct project_limits project_limits_of(const struct policy *policy, uint32_t project)
{
    const struct project *holder = policy_project(policy, project);
    if (holder != NULL && holder->share.weight == 0) holder = policy_project(policy, project_family(holder));
    return holder != NULL ? holder->limits : (struct project_limits){0};
}

static const char *name_of(const struct data *d)
{
    const struct project *project = policy_project(policy_of(d), d->project);
    return project != NULL ? project->name : "default";
}

/* ---- connections ---- */

void accounts_set_places(struct data *d, size_t clients, size_t http)
{
    d->shard->accounts->places[PLACE_CLIENT] = clients;
    d->shard->accounts->places[PLACE_HTTP] = http;
}

/* Without users every client is an administrator, so a reserve would only raise clients-max. */
size_t accounts_reserve(const struct data *d)
{
    return d != NULL && policy_has_users(policy_of(d)) ? RESERVED_PLACES : 0;
}

bool accounts_reserve_is_full(const struct data *d)
{
    const struct shard_accounts *shard = d->shard->accounts;
    return shard->open[PLACE_CLIENT] + 1 >= shard->places[PLACE_CLIENT] + RESERVED_PLACES;
}

static size_t held_by_group(const struct data *d, enum place_kind kind)
{
    const struct connection_group *group = map_get(&d->shard->accounts->groups, d->connection_group);
    return group != NULL ? group->open[kind] : 0;
}

static bool leaves_places_for_others(const struct data *d, enum place_kind kind, size_t held)
{
    const struct shard_accounts *shard = d->shard->accounts;
    size_t unused = shard->places[kind] - MIN(shard->places[kind], shard->open[kind]);
    return held <= HELD_PER_FREE_PLACE * unused;
}

/* Returns the project's connections on the node. */
static uint64_t add_connection(struct data *d, enum place_kind kind)
{
    struct shard_accounts *shard = d->shard->accounts;
    struct connection_group *group = map_get(&shard->groups, d->connection_group);
    if (group == NULL) map_set(&shard->groups, d->connection_group, group = mem_zalloc(sizeof *group));
    group->open[kind]++;
    shard->open[kind]++;
    return atomic_fetch_add(&d->account->connections, 1) + 1;
}

void account_connect(struct data *d, enum place_kind kind)
{
    if (d != NULL) add_connection(d, kind);
}

void account_disconnect(struct data *d, enum place_kind kind)
{
    if (d == NULL) return;
    struct shard_accounts *shard = d->shard->accounts;
    struct connection_group *group = map_get(&shard->groups, d->connection_group);
    ASSERT(group != NULL && group->open[kind] != 0);
    group->open[kind]--;
    shard->open[kind]--;
    d->account->connections--;
    if (group->open[PLACE_CLIENT] + group->open[PLACE_HTTP] == 0)
        mem_free(map_remove(&shard->groups, d->connection_group));
}

static enum status refuse_for_others(const struct data *d, struct error *err)
{
    return error_set(err, ST_OVERLOADED, FULL_TEXT ": project \"%s\" must leave the last places of this node to others",
                     name_of(d));
}

/* Nobody else can log in, except administrators, who have their reserve. */
static bool is_alone(const struct policy *policy, uint32_t project)
{
    for (const struct project *other = policy->projects; other < policy->projects + policy->project_count; other++)
        if (other->id != project && other->state == PROJECT_OPEN) return false;
    for (const struct role *role = policy->roles; role < policy->roles + policy->role_count; role++)
        if (role->can_log_in && !policy_administers(policy, role->id)) return false;
    return policy_has_users(policy);
}

static bool may_take_last_places(const struct data *d, enum place_kind kind)
{
    const struct project *project = policy_project(policy_of(d), d->project);
    const struct shard_accounts *shard = d->shard->accounts;
    return project != NULL && shard->open[kind] <= shard->places[kind] &&
           (project->limits.connections != 0 || (kind == PLACE_CLIENT && is_alone(policy_of(d), d->project)));
}

enum status account_move_connection(struct data *from, struct data *to, enum place_kind kind, struct error *err)
{
    if (to->project != PROJECT_DEFAULT && !leaves_places_for_others(to, kind, held_by_group(to, kind) + 1) &&
        !may_take_last_places(to, kind))
        return refuse_for_others(to, err);
    uint32_t limit = project_limits_of(policy_of(to), to->project).connections;
    bool fits = add_connection(to, kind) <= limit || limit == 0; /* it adds first, as other shards do the same */
    account_disconnect(fits ? from : to, kind);
    if (fits) return ST_OK;
    return error_set(err, ST_OVERLOADED, FULL_TEXT ": project \"%s\" is at its limit of %u connection%s on this node",
                     name_of(to), limit, limit == 1 ? "" : "s");
}

enum status account_check_login(struct data *d, struct principal principal, struct error *err)
{
    if (d == NULL || d->project != PROJECT_DEFAULT || principal.project != PROJECT_DEFAULT || principal.role_id == 0 ||
        principal.is_node || policy_administers(policy_of(d), principal.role_id))
        return ST_OK;
    const struct shard_accounts *shard = d->shard->accounts;
    if (shard->open[PLACE_CLIENT] > shard->places[PLACE_CLIENT])
        return error_set(err, ST_OVERLOADED, FULL_TEXT ": the remaining places are reserved for administrators");
    if (policy_of(d)->project_count == 0 || leaves_places_for_others(d, PLACE_CLIENT, held_by_group(d, PLACE_CLIENT)))
        return ST_OK;
    return refuse_for_others(d, err);
}

/* ---- temporary files ---- */

enum status account_add_spill(struct data *d, uint64_t bytes, bool is_exempt, struct error *err)
{
    uint64_t used = atomic_fetch_add(&d->account->spill_bytes, bytes) + bytes;
    uint64_t limit = project_limits_of(policy_of(d), d->project).spill_bytes;
    char shown[32];
    if (is_exempt || limit == 0 || used <= limit) return ST_OK;
    format_size(limit, shown, sizeof shown);
    return error_set(err, ST_QUOTA, "project \"%s\" has reached its limit of %s of temporary files on this node",
                     name_of(d), shown);
}
