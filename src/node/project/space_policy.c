/* space_policy.c - see space_policy.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * History that has been dropped is no longer measured, but takes its space until its files are rewritten. So a project stays blamed for
 * a while, with the size that it had. Otherwise the blame would pass to its neighbour just before the space comes back.
 *
 * If more projects deserve blame than can be restricted, the others fill the disk, and all give way as without projects. */
#include "node/project/space_policy.h"

enum {
    RETURN_MS = 45000,      /* in which the space of dropped history comes back */
    BRANCH_LEAD_MS = 20000, /* by which a branch pays before its origin */
    HALVING_MS = 300000, /* in which the longest retention is halved down to the shortest, and its space comes back */
    HALVE_EVERY_MS = 10000,
    SHORTEST_MS = 60000,
    CUT_EVERY_MS = 2000,
    BRANCH_SHARE = 8, /* of its origin's history: a branch with less would not help */
};

static uint64_t available(const struct disk_space *disk) { return disk_available(disk, disk->free_bytes); }
static uint64_t since(const struct space_facts *facts, uint64_t ms) { return facts->now_ms - MIN(facts->now_ms, ms); }

uint64_t space_policy_least_bytes(const struct disk_space *disk) { return MAX(available(disk), disk_margin(disk)) / 4; }

/* ---- who is blamed ---- */

static struct blame *find(struct space_policy *policy, uint32_t project)
{
    for (size_t i = 0; i < policy->count; i++)
        if (policy->blamed[i].is.project == project) return &policy->blamed[i];
    return NULL;
}

/* False once it has had its time, as when an open snapshot keeps its history. */
static bool may_yet_help(const struct blame *blame, const struct space_facts *facts)
{
    return blame->refused_ms == 0 || since(facts, blame->refused_ms) < RETURN_MS;
}

static void accuse(struct space_policy *policy, const struct space_account *account, uint64_t now_ms)
{
    struct blame *blame = find(policy, account->project);
    if (blame == NULL && policy->count == RESTRICTIONS_MAX) return;
    if (blame == NULL) {
        blame = &policy->blamed[policy->count++];
        *blame = (struct blame){{account->project, RESTRICTED}, account->family, .first_ms = now_ms};
    }
    blame->history_bytes = MAX(blame->history_bytes, account->history_bytes);
    blame->last_ms = now_ms;
}

static uint64_t bytes_to_blame(const struct space_policy *policy, const struct space_facts *facts)
{
    uint64_t bytes = space_policy_least_bytes(facts->disk);
    for (const struct blame *blame = policy->blamed; blame < policy->blamed + policy->count; blame++)
        if (may_yet_help(blame, facts)) bytes = MAX(bytes, blame->history_bytes / 2);
    return bytes;
}

static void choose(struct space_policy *policy, const struct space_facts *facts)
{
    const struct space_account *end = facts->accounts + facts->account_count;
    for (size_t i = policy->count; i-- != 0;)
        if (since(facts, policy->blamed[i].last_ms) >= RETURN_MS) policy->blamed[i] = policy->blamed[--policy->count];
    for (const struct space_account *account = facts->accounts; account < end; account++)
        if (account->history_bytes >= bytes_to_blame(policy, facts)) accuse(policy, account, facts->now_ms);
    for (const struct space_account *account = facts->accounts; account < end; account++) {
        const struct blame *origin = account->family != account->project ? find(policy, account->family) : NULL;
        if (origin != NULL && account->history_bytes >= origin->history_bytes / BRANCH_SHARE)
            accuse(policy, account, facts->now_ms);
    }
}

/* ---- what it loses ---- */

static bool waits_for_branch(const struct space_policy *policy, const struct blame *origin,
                             const struct space_facts *facts, bool cuts)
{
    for (const struct blame *branch = policy->blamed; branch < policy->blamed + policy->count; branch++) {
        uint64_t pays_since_ms = cuts ? branch->cut_ms : branch->first_ms;
        if (branch != origin && branch->family == origin->is.project && origin->cut_ms == 0 &&
            (pays_since_ms == 0 || since(facts, pays_since_ms) < BRANCH_LEAD_MS))
            return true;
    }
    return false;
}

static void shorten(struct blame *blame, const struct space_facts *facts, bool cuts)
{
    uint64_t age_ms = since(facts, MAX(blame->is.keeps_from_ms, facts->retained_from_ms));
    if (since(facts, blame->shortened_ms) < (cuts ? CUT_EVERY_MS : HALVE_EVERY_MS) || (!cuts && age_ms <= SHORTEST_MS))
        return;
    uint64_t keeps_from_ms = facts->now_ms - (cuts ? 0 : age_ms / 2);
    ASSERT(keeps_from_ms > blame->is.keeps_from_ms);
    blame->is.keeps_from_ms = keeps_from_ms;
    blame->shortened_ms = facts->now_ms;
}

static void track(uint64_t *since_ms, bool holds, uint64_t now_ms)
{
    if (!holds) *since_ms = 0;
    else if (*since_ms == 0) *since_ms = now_ms;
}

/* Each step ends at the line above its own, so that it does not come and go. The writes of an origin do not wait for its branches,
 * because they would fill the disk meanwhile. An archive that is behind gives way only to a full disk, so a refusal would never end. */
static void restrict_project(const struct space_policy *policy, struct blame *blame, const struct space_facts *facts)
{
    const struct disk_space *disk = facts->disk;
    uint64_t bytes = available(disk);
    bool was_refused = blame->is.flags & RESTRICTED_WRITES;
    bool cuts = bytes < (blame->cut_ms != 0 ? disk_project_spills_above(disk) : disk_project_history_above(disk));
    bool refuses = !facts->is_archive_behind &&
                   bytes < (was_refused ? disk_project_history_above(disk) : disk_project_writes_above(disk));
    if (waits_for_branch(policy, blame, facts, cuts)) cuts = false;
    else shorten(blame, facts, cuts);
    track(&blame->cut_ms, cuts, facts->now_ms);
    track(&blame->refused_ms, cuts && refuses, facts->now_ms);
    blame->is.flags = RESTRICTED | (cuts ? RESTRICTED_HISTORY : 0) | (refuses ? RESTRICTED_WRITES : 0);
}

/* ---- the others ---- */

/* They are spared in advance while the disk is not full, so that nothing of theirs goes before the next step has looked at it. */
static void judge_neighbours(struct space_policy *policy, const struct space_facts *facts)
{
    uint64_t others_bytes = 0;
    for (size_t i = 0; i < facts->account_count; i++)
        if (find(policy, facts->accounts[i].project) == NULL) others_bytes += facts->accounts[i].bytes;
    policy->spares_when_short = others_bytes < space_policy_least_bytes(facts->disk);
    policy->spares_when_full = facts->disk->full_stores == 0;
    for (const struct blame *blame = policy->blamed; blame < policy->blamed + policy->count; blame++) {
        if (facts->is_archive_behind || !may_yet_help(blame, facts)) continue;
        policy->spares_when_short |= blame->cut_ms != 0 || since(facts, blame->first_ms) < HALVING_MS;
        policy->spares_when_full = true;
    }
}

void space_policy_step(struct space_policy *policy, const struct space_facts *facts)
{
    ASSERT(facts->now_ms != 0);
    choose(policy, facts);
    for (size_t i = 0; i < policy->count; i++) restrict_project(policy, &policy->blamed[i], facts);
    judge_neighbours(policy, facts);
}
