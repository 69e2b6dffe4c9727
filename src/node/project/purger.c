/* purger.c - see purger.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The only decision is the edit that sets PROJECT_PURGING. It looks at the newest policy, so either an undo or a builder's renewal comes
 * first and the edit does nothing, or they find the project gone. From then on the project's id names only garbage, for ever. So
 * every later step may be repeated, run on two nodes at once, or come late, and the purger stores nothing.
 *
 * A node that has not heard of the drop may still create a table or a bucket, even after the record is gone. These are found by their
 * project's id too. The keeper of holds (data/changes/holds.c) drops a purged project's holds by the same rule. */
#include "node/project/purger.h"

#include "base/diag.h"
#include "base/map.h"
#include "base/mutation.h"
#include "blob/files/bucket_copy.h"
#include "blob/files/scope.h"
#include "data/access/project_life.h"
#include "data/bulk/transfer.h"
#include "data/changes/project_holds.h"
#include "data/clock.h"
#include "data/project_tables.h"
#include "data/projects.h"
#include "data/read_only.h"
#include "data/shares.h"
#include "data/sweeper.h"
#include "model/catalog/catalog_access.h"
#include "model/catalog/catalog_backup.h"
#include "model/catalog/catalog_hold.h"
#include "model/catalog/catalog_vacated.h"
#include "node/project/ending.h"
#include "router/gate/gate.h"

#define PASS_EVERY_NS    NS_PER_S
#define BUCKETS_EVERY_NS (30 * NS_PER_S) /* the search for those of projects without a record */
#define LOG_EVERY_NS     (60 * NS_PER_S)
#define LOCKS_EVERY_NS   (10 * NS_PER_S) /* the least time before the files of a locked project are read again */
enum { LOCKS_REST_FACTOR = 20 };         /* that time also grows by so many times as long as the reading took */
enum { BACKLOG_MAX = 32, RELIEF_MAX = 3 /* more than one reset leaves behind */ };

struct purger {
    struct data *data;
    struct blob_client client;
    uint32_t project; /* that is being removed */
    uint64_t next_buckets_ns, next_log_ns;
    struct map locked;      /* has the id of each project that is due, but that object lock keeps */
    uint64_t next_locks_ns; /* when that is forgotten */
};

static const struct policy *policy_of(const struct purger *p) { return access_policy(data_access(p->data)); }
static uint64_t now_ns(const struct purger *p) { return env_now_ns(env_loop_env(data_loop(p->data))); }

static bool is_in_charge(const struct purger *p)
{
    return sweeper_may_run(p->data) && data_leads_first_partition(p->data, TABLE_DEFAULT);
}

/* ---- deciding ---- */

/* NULL: none is due. Any node may give a dropped project up, because only that node knows that its disk is full. */
static struct project *find_due(const struct purger *p, const struct policy *policy, bool *out_early)
{
    struct project *oldest_dropped = NULL;
    bool in_charge = is_in_charge(p);
    uint64_t now_ms = data_wall_ms(p->data);
    *out_early = false;
    for (size_t i = 0; i < policy->project_count; i++) {
        struct project *project = &policy->projects[i];
        if (project->state == PROJECT_PURGING || project->expires_ms == 0 || map_get(&p->locked, project->id) != NULL)
            continue;
        if (in_charge && project->expires_ms <= now_ms) return project;
        if (project->state == PROJECT_DROPPED &&
            (oldest_dropped == NULL || project->expires_ms < oldest_dropped->expires_ms))
            oldest_dropped = project;
    }
    *out_early = oldest_dropped != NULL && sweeper_may_run(p->data) && project_undo_gives_way(p->data);
    return *out_early ? oldest_dropped : NULL;
}

struct expiry {
    const struct purger *purger;
    char name[PROJECT_NAME_MAX + 1];
    bool is_early;
    struct project_ending ending;
};

static enum status expire_one(struct policy *policy, void *ctx, struct error *err)
{
    struct expiry *expiry = ctx;
    struct project *project = find_due(expiry->purger, policy, &expiry->is_early);
    if (project == NULL) return error_set(err, ST_NOT_FOUND, "no project has expired");
    memcpy(expiry->name, project->name, sizeof expiry->name);
    return project_end(&expiry->ending, policy, project, err);
}

static void pass_over_locked(struct purger *p, uint32_t project, uint64_t reading_ns)
{
    diag(DIAG_DEBUG, "project.kept id=%u why=\"%s\"", project, p->client.err.text);
    map_set(&p->locked, project, p);
    p->next_locks_ns = MAX(p->next_locks_ns, now_ns(p) + LOCKS_EVERY_NS) + LOCKS_REST_FACTOR * reading_ns;
}

/* A pass gives up only one before its time, as that may make enough room. */
static void expire(struct purger *p)
{
    struct expiry expiry = {p};
    enum status st = ST_OK;
    if (now_ns(p) >= p->next_locks_ns) map_deinit(&p->locked);
    while (st == ST_OK && !expiry.is_early && find_due(p, policy_of(p), &expiry.is_early) != NULL) {
        uint64_t began_ns = now_ns(p);
        expiry.ending = (struct project_ending){0};
        st = project_edit_ending(p->data, &expiry.ending, expire_one, &expiry, &p->client.err);
        if (st == ST_DENIED) {
            pass_over_locked(p, expiry.ending.asked, now_ns(p) - began_ns);
            return;
        }
        project_audit(NULL, st, "purge", expiry.name);
        if (st != ST_OK || !expiry.is_early) continue;
        data_note_given_way(p->data);
        diag(DIAG_WARN, "project.given_up project=%s why=\"a disk is full, or there are too many tables\"",
             expiry.name);
    }
}

/* ---- removing ---- */

/* The archiver needs the record for the seconds in which the project was open. Those records must leave room for new projects. */
static bool archive_needs(const struct purger *p, const struct project *project)
{
    const struct catalog *catalog = gate_catalog(data_gate(p->data));
    struct catalog_hold hold;
    return policy_of(p)->project_count < PROJECTS_MAX / 2 && catalog_access(catalog).n < CATALOG_ACCESS_BYTES_MAX / 4 &&
           catalog_find_hold(catalog, ARCHIVE_HOLD, &hold) && hold.state != HOLD_LOST &&
           hlc_ms(hold.position) < project->closed_ms;
}

static enum status remove_record(struct policy *policy, void *purger, struct error *err)
{
    policy_remove_project(policy, ((const struct purger *)purger)->project);
    return ST_OK;
}

/* The catalog can't delete a setting, but an empty one counts as none. */
static enum status clear_settings(struct data_session *s, uint32_t project, struct error *err)
{
    char name[VACATED_SETTING_BYTES];
    enum status st = share_forget_stored(s, SHARE_OF_PROJECT | project, err);
    for (unsigned number = 0; st == ST_OK && number < TABLE_DATABASES; number++)
        if (catalog_number_is_vacated(gate_catalog(data_gate(data_of(s))), project, number))
            st = data_set_setting(s, vacated_setting(project, number, name), "", err);
    return st;
}

static void purge(struct purger *p, uint32_t project)
{
    struct blob_client *c = &p->client;
    ASSERT(policy_project_is_gone(policy_of(p), project));
    p->project = project;
    blob_client_enter(c, project);
    enum status st = data_drop_project_tables(c->session, project, &c->err);
    if (st == ST_OK) st = buckets_remove_all(c);
    if (st == ST_OK) st = clear_settings(c->session, project, &c->err);
    const struct project *record = policy_project(policy_of(p), project);
    if (st == ST_OK && record != NULL && !archive_needs(p, record))
        st = access_edit_projects(data_access(p->data), remove_record, p, &c->err);
    if (st == ST_OK || data_stopping(p->data) || now_ns(p) < p->next_log_ns) return;
    diag(DIAG_INFO, "project.not_purged_yet id=%u why=\"%s\"", project, c->err.text);
    p->next_log_ns = now_ns(p) + LOG_EVERY_NS;
}

/* The lowest id above `after` of a project that is gone, but has a table, or a record that may go; or 0. */
static uint32_t next_to_purge(const struct purger *p, uint32_t after)
{
    const struct policy *policy = policy_of(p);
    const struct catalog *catalog = gate_catalog(data_gate(p->data));
    uint32_t next = 0;
    for (size_t i = 0; next == 0 && i < policy->project_count; i++)
        if (policy->projects[i].id > after && policy->projects[i].state == PROJECT_PURGING &&
            !archive_needs(p, &policy->projects[i]))
            next = policy->projects[i].id;
    for (size_t i = 0; i < catalog->table_count && !MUTATION("late_table_outlives_project"); i++) {
        uint32_t id = definition_project(&catalog->tables[i].is);
        if (id > after && (next == 0 || id < next) && !catalog_table_is_dropped(&catalog->tables[i]) &&
            policy_project_is_gone(policy, id))
            next = id;
    }
    return next;
}

/* Looks into each gap between the ids that have a record. */
static void purge_late_buckets(struct purger *p)
{
    for (uint32_t done = 0; done < policy_of(p)->last_project_id && is_in_charge(p);) {
        const struct policy *policy = policy_of(p);
        uint32_t first = done + 1, last = policy->last_project_id, found;
        for (size_t i = 0; i < policy->project_count && policy->projects[i].id <= last; i++) {
            if (policy->projects[i].id == first) first++;
            else if (policy->projects[i].id > first) last = policy->projects[i].id - 1;
        }
        if (first <= done || first > last || buckets_find_project(&p->client, first, last, &found) != ST_OK) return;
        if (found != PROJECT_DEFAULT) purge(p, found);
        done = found != PROJECT_DEFAULT ? found : last;
    }
}

static void run(void *of_default)
{
    struct purger p = {of_default};
    blob_client_open(&p.client, data_servers(p.data)->files, PRINCIPAL_NODE);
    data_set_frees_space(p.client.session, true);
    while (data_sleep(p.client.session, PASS_EVERY_NS, &p.client.err) == ST_OK) {
        if (gate_catalog(data_gate(p.data)) == NULL) continue; /* a node that starts knows its users earlier */
        if (data_role(p.data) != CLUSTER_PRIMARY) continue;
        expire(&p);
        for (uint32_t id = 0; is_in_charge(&p) && (id = next_to_purge(&p, id)) != 0;) purge(&p, id);
        if (now_ns(&p) < p.next_buckets_ns || MUTATION("late_bucket_outlives_project")) continue;
        purge_late_buckets(&p);
        p.next_buckets_ns = now_ns(&p) + BUCKETS_EVERY_NS;
    }
    map_deinit(&p.locked);
    blob_client_close(&p.client);
}

/* A random one, so that builders seldom choose the same; or 0 if there is no backlog. */
static uint32_t choose_from_backlog(const struct purger *p)
{
    const struct policy *policy = policy_of(p);
    uint32_t chosen = 0, count = 0;
    for (const struct project *project = policy->projects; project < policy->projects + policy->project_count;
         project++)
        if (project->state == PROJECT_PURGING && !archive_needs(p, project) &&
            env_random_u64(env_loop_env(data_loop(p->data))) % ++count == 0)
            chosen = project->id;
    return count > BACKLOG_MAX ? chosen : 0;
}

void project_purger_relieve(struct data *of_default)
{
    struct purger p = {of_default};
    blob_client_open(&p.client, data_servers(p.data)->files, PRINCIPAL_NODE);
    data_set_frees_space(p.client.session, true);
    for (uint32_t count = 0, id; count < RELIEF_MAX && (id = choose_from_backlog(&p)) != 0; count++) {
        purge(&p, id);
        if (policy_project(policy_of(&p), id) != NULL) break; /* it has failed, and the next would too */
    }
    blob_client_close(&p.client);
}

void project_purger_start(struct data *of_default)
{
    ASSERT(data_project(of_default) == PROJECT_DEFAULT);
    data_spawn(of_default, run, of_default);
}
