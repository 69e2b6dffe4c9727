/* space_keeper.c - see space_keeper.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/project/space_keeper.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/buf_array.h"
#include "base/diag.h"
#include "base/mutation.h"
#include "blob/rows.h"
#include "data/access/project_life.h"
#include "data/bulk/transfer.h"
#include "data/changes/project_holds.h"
#include "data/clock.h"
#include "data/shares.h"
#include "data/sweeper.h"
#include "node/node_internal.h"
#include "node/project/space_policy.h"
#include "replica/host/table_size.h"

/* Near the lines, a writer must be stopped before it has crossed the margin. Measuring takes a bounded share of the time. */
#define PAUSE_NS      NS_PER_S
#define NEAR_PAUSE_NS (50 * NS_PER_MS)
enum { REST = 50, NEAR_REST = 5, NEAR_MARGINS = 4, FAST_WRITER_BYTES_PER_MS = 1 << 20 };
enum { VALID_MS = 30000, RENEW_MS = 10000, ARCHIVE_BEHIND_MS = 60000 };

struct keeper {
    struct shard *shard;
    struct data_session *session;
    struct space_policy policy;
    struct buf tables;   /* struct measured_table */
    struct buf accounts; /* struct space_account */
    struct error err;
};

struct measured_table {
    uint32_t rows;
    size_t account; /* its index */
};

static const struct policy *users_of(const struct shard *s) { return access_cluster_policy(data_access(s->data)); }

/* ---- measuring ---- */

/* The default project's account is the last. The table of files is in none, as all projects share it. */
static void open_accounts(struct keeper *k)
{
    const struct policy *users = users_of(k->shard);
    const struct catalog *c = k->shard->catalog;
    uint32_t files;
    if (data_internal_table_find(k->shard->data, BLOB_TABLE, &files) != ST_OK) files = TABLE_CATALOG;
    for (const struct project *project = users->projects; project < users->projects + users->project_count; project++)
        buf_put(&k->accounts, &(struct space_account){project->id, project_family(project)},
                sizeof(struct space_account));
    buf_put(&k->accounts, &(struct space_account){PROJECT_DEFAULT, PROJECT_DEFAULT}, sizeof(struct space_account));
    buf_clear(&k->tables);
    for (const struct catalog_table *table = c->tables; table < c->tables + c->table_count; table++) {
        uint32_t id = definition_project(&table->is);
        const struct project *project = policy_project(users, id);
        if (table->id == TABLE_CATALOG || table->id == files || (project == NULL && id != PROJECT_DEFAULT)) continue;
        struct measured_table measured = {table->rows,
                                          project != NULL ? (size_t)(project - users->projects) : users->project_count};
        buf_put(&k->tables, &measured, sizeof measured);
    }
}

static void measure_store(struct keeper *k, const struct host *host)
{
    for (size_t i = 0; i < BUF_COUNT(k->tables, struct measured_table); i++) {
        const struct measured_table *table = &BUF_ITEMS(k->tables, struct measured_table)[i];
        struct space_account *account = &BUF_ITEMS(k->accounts, struct space_account)[table->account];
        struct table_size size = host_table_size(host, table->rows);
        account->bytes += size.bytes;
        account->history_bytes += size.history_bytes;
    }
}

/* On a worker. A shard's stores do not change between their opening and the end of the node. */
static void measure_stores(void *ctx)
{
    struct keeper *k = ctx;
    const struct node *n = k->shard->node;
    for (const struct shard *s = n->shards; s < n->shards + n->shard_count; s++)
        for (size_t i = 0; i < s->host_count; i++) measure_store(k, s->hosts[i]);
}

/* The rows of a dropped or truncated SQL table look live to a store. But what lies beyond a project's limit is not its live data. */
static void count_excess(struct data *d, struct space_account *account)
{
    uint64_t limit = share_stored_limit_of(d, account->project), stored;
    if (limit == 0) return;
    if (share_branch_limit(d, account->project) == 0 &&
        share_stored_bytes(d, share_id_of_project(d, account->project), &stored))
        limit = MAX(limit, stored);
    account->history_bytes = MAX(account->history_bytes, account->bytes - MIN(account->bytes, limit));
}

static int by_falling_history(const void *left, const void *right)
{
    const struct space_account *a = left, *b = right;
    if (a->history_bytes != b->history_bytes) return a->history_bytes > b->history_bytes ? -1 : 1;
    return (a->project > b->project) - (a->project < b->project);
}

/* False: the node is stopping. */
static bool measure(struct keeper *k)
{
    struct node *n = k->shard->node;
    buf_clear(&k->accounts);
    if (n->disk.engine_bytes < space_policy_least_bytes(&n->disk)) return true;
    if (!node_enter(n)) return false;
    open_accounts(k);
    enum status st = data_offload(k->session, measure_stores, k, &k->err);
    node_leave(n);
    if (st != ST_OK) return false;
    size_t count = BUF_COUNT(k->accounts, struct space_account);
    for (size_t i = 0; i < count; i++) count_excess(k->shard->data, &BUF_ITEMS(k->accounts, struct space_account)[i]);
    qsort(k->accounts.p, count, sizeof(struct space_account), by_falling_history);
    return true;
}

/* ---- acting ---- */

static void decide(struct keeper *k)
{
    struct shard *s = k->shard;
    struct catalog_hold hold;
    uint64_t now_ms = data_wall_ms(s->data);
    struct space_facts facts = {&s->node->disk,
                                BUF_ITEMS(k->accounts, struct space_account),
                                BUF_COUNT(k->accounts, struct space_account),
                                now_ms,
                                now_ms,
                                data_is_unarchived(s->data, hlc_from_ms(now_ms - ARCHIVE_BEHIND_MS))};
    for (size_t at = 0; catalog_next_hold(s->catalog, &at, &hold);)
        if (hold_is_retention(&hold)) facts.retained_from_ms = MIN(facts.retained_from_ms, hlc_ms(hold.position));
    space_policy_step(&k->policy, &facts);
}

static const char *name_of(const struct shard *s, uint32_t id)
{
    const struct project *project = policy_project(users_of(s), id);
    return project != NULL ? project->name : id == PROJECT_DEFAULT ? "default" : "(purged)";
}

static const char *loss_of(const struct restriction *restriction)
{
    return restriction->flags & RESTRICTED_WRITES    ? "its writes are refused"
           : restriction->flags & RESTRICTED_HISTORY ? "it keeps no history"
           : restriction->keeps_from_ms != 0         ? "its retentions are shortened"
                                                     : "it has lost nothing yet";
}

/* It compares with the catalog, so a write that has failed is repeated, and what the node had set before a restart is lifted. */
static void publish(struct keeper *k)
{
    struct shard *s = k->shard;
    uint64_t now_ms = data_wall_ms(s->data);
    struct restrictions known = catalog_restrictions_by(s->catalog, s->node_id),
                        wanted = {now_ms + VALID_MS, k->policy.count};
    for (size_t i = 0; i < wanted.count; i++) wanted.of[i] = k->policy.blamed[i].is;
    if (memcmp(known.of, wanted.of, sizeof known.of) == 0 &&
        (known.count == 0 || known.until_ms + RENEW_MS > wanted.until_ms))
        return;
    struct catalog_setting setting = restrictions_encode(s->node_id, &wanted);
    if (data_set_setting(k->session, setting.name, setting.value, &k->err) != ST_OK) return;
    for (size_t i = 0; i < wanted.count; i++) {
        const struct blame *blame = &k->policy.blamed[i];
        if (i >= known.count || known.of[i].project != blame->is.project ||
            strcmp(loss_of(&known.of[i]), loss_of(&blame->is)) != 0)
            diag(DIAG_WARN, "project.fills_disk project=%s history_bytes=%llu so=\"%s\"", name_of(s, blame->is.project),
                 (unsigned long long)blame->history_bytes, loss_of(&blame->is));
        if (blame->is.keeps_from_ms > known.of[i].keeps_from_ms) data_note_given_way(s->data);
        uint64_t refused_ms = blame->refused_ms != 0 ? now_ms - MIN(now_ms, blame->refused_ms) : 0;
        data_restrict_holds(k->session, blame->is.project, blame->is.keeps_from_ms, refused_ms * NS_PER_MS);
    }
}

static bool is_needed(const struct shard *s)
{
    const struct node *n = s->node;
    return users_of(s)->project_count != 0 && n->opened == n->shard_count && n->disk.free_bytes != 0 &&
           disk_is_short(&n->disk) && sweeper_may_run(s->data) && !MUTATION("project_fills_disk");
}

/* A pause ends before a fast writer could come near the lines, also while there is no project to blame yet. */
static uint64_t next_pause_ns(const struct disk_space *disk, uint64_t took_ns)
{
    uint64_t far_ns = MIN(MAX(PAUSE_NS, REST * took_ns), RENEW_MS * NS_PER_MS);
    uint64_t near_ns = MIN(MAX(NEAR_PAUSE_NS, NEAR_REST * took_ns), PAUSE_NS);
    if (disk->free_bytes == 0) return far_ns;
    uint64_t bytes = disk_available(disk, disk->free_bytes);
    uint64_t room = bytes - MIN(bytes, disk_project_spills_above(disk) + NEAR_MARGINS * disk_margin(disk));
    return MAX(near_ns, MIN(room / FAST_WRITER_BYTES_PER_MS, far_ns / NS_PER_MS) * NS_PER_MS);
}

static void run(void *shard)
{
    struct shard *s = shard;
    const struct disk_space *disk = &s->node->disk;
    struct keeper k = {s, data_session_open(s->data, PRINCIPAL_NODE)};
    for (uint64_t pause_ns = NEAR_PAUSE_NS; data_sleep(k.session, pause_ns, &k.err) == ST_OK;) {
        if (s->catalog == NULL) continue;
        uint64_t began_ns = env_now_ns(s->node->env);
        bool works = is_needed(s) && measure(&k);
        uint64_t took_ns = env_now_ns(s->node->env) - began_ns;
        if (works) decide(&k);
        else k.policy = (struct space_policy){.spares_when_short = !disk_is_short(disk)}; /* until it has looked */
        data_spare_neighbours(s->data, k.policy.spares_when_short, k.policy.spares_when_full);
        publish(&k);
        pause_ns = next_pause_ns(disk, took_ns);
    }
    data_session_close(k.session);
    buf_deinit(&k.tables);
    buf_deinit(&k.accounts);
}

void space_keeper_start(struct shard *s) { data_spawn(s->data, run, s); }

/* ---- for the alert ---- */

bool space_keeper_takes_history(const struct shard *s)
{
    struct restrictions own = catalog_restrictions_by(s->catalog, s->node_id);
    for (size_t i = 0; i < own.count; i++)
        if (own.of[i].keeps_from_ms != 0) return true;
    return false;
}

void space_keeper_describe(const struct shard *s, uint64_t node, char *out, size_t size)
{
    struct restrictions by_node = catalog_restrictions_by(s->catalog, node);
    for (size_t i = 0, length = 0; i < by_node.count && length < size; i++)
        length += (size_t)snprintf(out + length, size - length, "%sProject %s: %s.", i != 0 ? " " : "",
                                   name_of(s, by_node.of[i].project), loss_of(&by_node.of[i]));
}
