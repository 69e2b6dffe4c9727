/* sizes.c - see sizes.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "job/sizes.h"

#include "data/account.h"
#include "data/cancel.h"
#include "data/changes/project_holds.h"
#include "data/disk_use.h"
#include "data/projects.h"
#include "job/storage_meter.h"
#include "model/catalog/catalog.h"
#include "router/gate/gate.h"
#include "sql/catalog/databases/database_registry.h"
#include "sql/distribute/survey.h"
#include "sql/session/activity/answers.h"

#define PATIENCE_NS (2 * NS_PER_S)
#define POLL_NS     (10 * NS_PER_MS)

static const struct policy *policy_of(const struct data *d) { return access_cluster_policy(data_access(d)); }
static uint64_t now_ns(struct data *d) { return env_now_ns(env_loop_env(data_loop(d))); }

/* ---- one project ---- */

/* `asker` and `objects` may be NULL. */
static enum status measure_holds(struct data *d, struct data_session *asker, struct stored_objects *objects,
                                 uint64_t *out_bytes, struct error *err)
{
    struct data_session *s = data_session_open(d, PRINCIPAL_NODE);
    struct catalog_hold hold;
    struct buf holds = {0};
    enum status st = ST_OK;
    *out_bytes = 0;
    data_cancel_with(s, asker);
    for (size_t at = 0; data_next_hold(d, &at, &hold);)
        if (hold.need == HOLD_NEEDS_VERSIONS && hold.state == HOLD_ACTIVE) buf_put(&holds, &hold, sizeof hold);
    for (size_t i = 0; st == ST_OK && i < BUF_COUNT(holds, struct catalog_hold); i++) {
        hold = BUF_ITEMS(holds, struct catalog_hold)[i];
        st = data_hold_measure(s, &hold, err);
        *out_bytes += hold.bytes;
        stored_objects_add(objects, (struct stored_object){STORED_HOLD, hold.bytes, .name = hold.name});
    }
    buf_deinit(&holds);
    data_session_close(s);
    return st;
}

static enum status measure(struct data *d, struct data_session *asker, struct stored_objects *objects,
                           struct error *err)
{
    uint64_t held_bytes;
    data_ref(d);
    enum status st = storage_meter_measure(d, asker, objects, err);
    if (st == ST_OK) st = measure_holds(d, asker, objects, &held_bytes, err);
    if (st == ST_OK) data_account(d)->held_bytes = held_bytes;
    data_unref(d);
    return st;
}

/* A project that can't be read keeps its last figures. */
void sizes_measure_projects(void *of_default)
{
    struct data *d = of_default;
    const struct project *project;
    struct error ignored;
    for (uint32_t id = 0; !data_stopping(d) && (project = storage_meter_project_after(d, id)) != NULL;) {
        id = project->id;
        struct data *open = project->state == PROJECT_OPEN ? data_of_project(d, id) : NULL;
        if (open != NULL) measure(open, NULL, NULL, &ignored);
    }
    measuring_end(measuring_of_projects(d), now_ns(d));
}

/* ---- the nodes' answers ---- */

static struct project_use *use_of(struct cluster_use *use, uint32_t project)
{
    struct project_use *found = map_get(&use->projects, project);
    if (found == NULL) map_set(&use->projects, project, found = ARENA_NEW(&use->arena, struct project_use));
    return found;
}

static void add_accounts(struct reader *in, struct cluster_use *use)
{
    for (uint64_t id; (id = reader_varint(in)) != 0 && !in->failed;) {
        struct project_use *sum = use_of(use, (uint32_t)(id - 1));
        uint64_t connections = reader_varint(in), spill_bytes = reader_varint(in);
        sum->connections += connections;
        sum->spill_bytes += spill_bytes;
        sum->node_connections = MAX(sum->node_connections, connections);
        sum->node_spill_bytes = MAX(sum->node_spill_bytes, spill_bytes);
    }
}

static void add_tables(struct reader *in, struct cluster_use *use)
{
    for (uint64_t id; (id = reader_varint(in)) != 0 && !in->failed;) {
        struct table_disk_use *sum = map_get(&use->tables, id - 1);
        if (sum == NULL) map_set(&use->tables, id - 1, sum = ARENA_NEW(&use->arena, struct table_disk_use));
        sum->bytes += reader_varint(in);
        sum->history_bytes += reader_varint(in);
    }
}

/* Returns whether some node is still measuring. */
static bool add_answers(struct bytes answers, struct cluster_use *use, struct map *out_nodes)
{
    bool is_measuring = false;
    for (struct reader in = reader_of(answers); reader_left(&in) != 0 && !in.failed;) {
        map_set(out_nodes, reader_varint(&in), use);
        is_measuring |= reader_varint(&in) != 0;
        add_accounts(&in, use);
        add_tables(&in, use);
    }
    return is_measuring;
}

/* The sums cover the replicas on the nodes that have answered. */
static void divide_by_replicas(const struct catalog *catalog, const struct map *nodes, uint32_t rows,
                               struct table_disk_use *sum)
{
    struct catalog_partition partition;
    size_t partitions = 0, replicas = 0;
    for (struct catalog_at at = {0}; catalog_each_of(catalog, rows, &at, &partition); partitions++)
        for (size_t i = 0; i < partition.count; i++)
            replicas += partition.replicas[i].roles != 0 &&
                        map_get(nodes, store_addr_node(partition.replicas[i].store)) != NULL;
    if (replicas == 0) return;
    sum->bytes = (uint64_t)((double)sum->bytes * (double)partitions / (double)replicas);
    sum->history_bytes = (uint64_t)((double)sum->history_bytes * (double)partitions / (double)replicas);
}

static bool is_kept_after_drop(const struct data *d, const struct catalog_table *table)
{
    uint32_t project = definition_project(&table->is);
    return catalog_table_is_dropped(table) ||
           (project != PROJECT_DEFAULT && !project_has_servers(policy_project(policy_of(d), project)));
}

static void charge_tables(struct data *d, const struct map *nodes, struct cluster_use *use)
{
    const struct catalog *catalog = gate_catalog(data_gate(d));
    for (const struct catalog_table *t = catalog->tables; t < catalog->tables + catalog->table_count; t++) {
        struct table_disk_use *sum = map_get(&use->tables, t->rows);
        if (sum == NULL) continue;
        divide_by_replicas(catalog, nodes, t->rows, sum);
        struct project_use *project = use_of(use, definition_project(&t->is));
        if (is_kept_after_drop(d, t)) project->held_bytes += sum->bytes;
        else project->history_bytes += sum->history_bytes;
    }
}

/* `s` is of the default project. */
static enum status ask_nodes(struct data_session *s, struct cluster_use *out, struct error *err)
{
    struct data *d = data_of(s);
    struct buf answers = {0};
    struct map nodes = {0};
    enum status st = ST_OK;
    uint64_t until_ns = now_ns(d) + PATIENCE_NS;
    for (uint8_t round = 0; st == ST_OK; round++) {
        const uint8_t question[5] = {ASK_DISK_USE, round == 0};
        buf_clear(&answers);
        survey_glance(data_servers(d)->sql, bytes_of(question, sizeof question), &answers);
        cluster_use_deinit(out);
        map_deinit(&nodes);
        if (!add_answers(buf_view(&answers), out, &nodes) || now_ns(d) > until_ns) break;
        st = data_sleep(s, POLL_NS * (round + 1u), err);
    }
    if (st == ST_OK && data_stopping(d)) st = error_set(err, ST_STOPPED, "%s", data_stop_reason(d));
    if (st == ST_OK) charge_tables(d, &nodes, out);
    map_deinit(&nodes);
    buf_deinit(&answers);
    return st;
}

/* ---- all projects ---- */

static void add_measured(void *use, uint32_t project, const struct account *account)
{
    use_of(use, project)->live_bytes = account->live_bytes;
    use_of(use, project)->held_bytes += account->held_bytes;
}

static enum status gather(struct data *d, struct data_session *asker, bool measures_projects, struct cluster_use *out,
                          struct error *err)
{
    d = data_of_default_project(d);
    if (gate_catalog(data_gate(d)) == NULL)
        return error_set(err, ST_UNAVAILABLE, "this node does not know the cluster yet");
    struct data_session *s = data_session_open(d, PRINCIPAL_NODE);
    struct measuring *measuring = measuring_of_projects(d);
    uint64_t until_ns = now_ns(d) + PATIENCE_NS;
    data_cancel_with(s, asker);
    if (measures_projects && measuring_begin(measuring, now_ns(d)))
        accounts_host(d)->measure_projects(accounts_host(d)->ctx);
    enum status st = ask_nodes(s, out, err);
    while (st == ST_OK && measures_projects && measuring->is_under_way && now_ns(d) < until_ns)
        st = data_sleep(s, POLL_NS, err);
    if (st == ST_OK) accounts_each(d, add_measured, out);
    data_session_close(s);
    return st;
}

enum status cluster_use_gather(struct data *d, struct cluster_use *out, struct error *err)
{
    return gather(d, NULL, true, out, err);
}

struct project_use cluster_use_of(const struct cluster_use *use, uint32_t project)
{
    const struct project_use *found = map_get(&use->projects, project);
    return found != NULL ? *found : (struct project_use){0};
}

void cluster_use_deinit(struct cluster_use *use)
{
    map_deinit(&use->projects);
    map_deinit(&use->tables);
    arena_deinit(&use->arena);
    *use = (struct cluster_use){0};
}

/* ---- listing ---- */

static void list_history(struct data *d, const struct cluster_use *use, struct stored_objects *out)
{
    const struct catalog *catalog = gate_catalog(data_gate(d));
    struct map databases = {0};
    for (size_t i = 0; i < stored_objects_count(out); i++)
        if (stored_object_at(out, i)->database_oid != 0)
            map_set(&databases, stored_object_at(out, i)->database_oid, (void *)stored_object_at(out, i)->database);
    for (const struct catalog_table *t = catalog->tables; t < catalog->tables + catalog->table_count; t++) {
        const struct table_disk_use *on_disk = map_get(&use->tables, t->rows);
        if (on_disk == NULL || definition_project(&t->is) != data_project(d)) continue;
        const char *database = definition_is_internal(&t->is) ? map_get(&databases, database_oid_of_table(t->is.name))
                                                              : NULL;
        if (catalog_table_is_dropped(t))
            stored_objects_add(out, (struct stored_object){STORED_DROPPED, on_disk->bytes, NULL, t->dropped.was.name});
        else if (on_disk->history_bytes != 0)
            stored_objects_add(out,
                               (struct stored_object){STORED_HISTORY, on_disk->history_bytes, database, t->is.name});
    }
    map_deinit(&databases);
}

static void list_projects(const struct policy *policy, const struct cluster_use *use, struct stored_objects *out)
{
    const char *own = out->project;
    for (const struct project *p = policy->projects; p < policy->projects + policy->project_count; p++) {
        struct project_use of = cluster_use_of(use, p->id);
        out->project = arena_string(&out->arena, bytes_str(p->name));
        if (p->state == PROJECT_DROPPED) stored_objects_add(out, (struct stored_object){STORED_DROPPED, of.held_bytes});
        if (p->state != PROJECT_OPEN) continue;
        stored_objects_add(out, (struct stored_object){STORED_DATA, of.live_bytes});
        stored_objects_add(out, (struct stored_object){STORED_HISTORY, of.history_bytes});
        stored_objects_add(out, (struct stored_object){STORED_HOLD, of.held_bytes});
    }
    out->project = own;
}

enum status sizes_list(struct data *d, struct data_session *asker, struct stored_objects *out, struct error *err)
{
    struct cluster_use use = {0};
    bool is_default = data_project(d) == PROJECT_DEFAULT;
    const struct project *project = policy_project(policy_of(d), data_project(d));
    out->project = arena_string(&out->arena, bytes_str(project != NULL ? project->name : "default"));
    data_ref(d);
    enum status st = gather(d, asker, is_default, &use, err);
    if (st == ST_OK) st = measure(d, asker, out, err);
    /* Each model reports a cancel in its own way. */
    if (st != ST_OK && asker != NULL && data_yield(asker, err) != ST_OK) st = err->status;
    if (st == ST_OK) list_history(d, &use, out);
    if (st == ST_OK && is_default) list_projects(policy_of(d), &use, out);
    cluster_use_deinit(&use);
    data_unref(d);
    return st;
}
