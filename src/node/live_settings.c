/* live_settings.c - chooses the value of each live setting, and gives it to the parts of a shard.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/live_settings.h"

#include "base/audit.h"
#include "base/diag.h"
#include "base/mem.h"
#include "base/mutation.h"
#include "blob/service_configure.h"
#include "cluster/control/control_configure.h"
#include "data/access/access.h"
#include "data/bulk/transfer.h"
#include "data/changes/holds.h"
#include "data/data_configure.h"
#include "data/projects.h"
#include "data/txn/deferred.h"
#include "model/catalog/catalog_cluster_settings.h"
#include "node/memory/largest_value.h"
#include "node/memory/node_memory.h"
#include "node/project/account_host.h"
#include "node/removed_settings.h"
#include "node/settings.h"
#include "node/shard_internal.h"
#include "replica/host/host_configure.h"
#include "router/gate/gate_patience.h"
#include "wire/kafka/kafka_server.h"

enum { VALUE_TEXT_BYTES = 32 };

/* ---- which value applies ---- */

enum origin { FROM_DEFAULT, FROM_CLUSTER, FROM_STARTUP, FROM_RUNTIME };
static const char *const origin_names[] = {"default", "cluster", "startup", "runtime"};

struct choice {
    enum origin origin;
    uint64_t value;
    bool is_stored;
    uint64_t stored; /* the cluster's value, which the node's own may hide */
};

/* A stored value that this binary does not accept, as one from a backup of a later release might be, counts as none. */
static struct choice choose(const struct shard *s, const struct setting *row)
{
    const struct node_options *startup = &s->node->options;
    size_t index = setting_index(row);
    struct error ignored;
    struct choice choice = {FROM_DEFAULT, setting_number(row, startup)};
    const char *text = s->catalog != NULL ? catalog_cluster_setting(s->catalog, row->name) : "";
    choice.is_stored = text[0] != 0 && setting_parse(row, text, &choice.stored, &ignored) == ST_OK;
    if (s->live.is_overridden[index]) {
        choice.origin = FROM_RUNTIME;
        choice.value = s->live.overrides[index];
    } else if (startup->is_given[index] && !MUTATION("cluster_setting_beats_flag")) {
        choice.origin = FROM_STARTUP;
    } else if (choice.is_stored) {
        choice.origin = FROM_CLUSTER;
        choice.value = choice.stored;
    }
    return choice;
}

/* Only one node's value of these applies, or each applies to shared data. So nodes that differ in one are worth a word. */
static bool should_be_uniform(const struct setting *row)
{
    static const char *const names[] = {"split-keys",     "split-bytes",   "split-load",        "merge-after",
                                        "move-spread",    "replace-after", "repartition-pause", "snapshot-history",
                                        "undo-retention", "hold-limit"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (strcmp(row->name, names[i]) == 0) return true;
    return false;
}

void live_settings_put(const struct shard *s, struct json *j)
{
    const struct setting *row;
    char text[VALUE_TEXT_BYTES];
    json_begin_array(j, "settings");
    for (size_t at = 0; setting_each(&at, &row);) {
        if (!row->runtime) continue;
        struct choice choice = choose(s, row);
        json_begin_object(j, NULL);
        json_put_text(j, "name", row->name);
        setting_format(row, choice.value, text, sizeof text);
        json_put_text(j, "value", text);
        json_put_text(j, "source", origin_names[choice.origin]);
        setting_format(row, choice.stored, text, sizeof text);
        json_put_text(j, "cluster_value", choice.is_stored ? text : NULL);
        json_put_bool(j, "uniform", should_be_uniform(row));
        json_end_object(j);
    }
    json_end_array(j);
}

/* ---- giving them to the parts of a shard ---- */

void live_settings_configure_router(struct shard *s)
{
    struct choice timeout = choose(s, setting_find("request-timeout"));
    gate_set_timeout(s->gate, timeout.value);
    if (timeout.origin == FROM_DEFAULT) gate_allow_patience(s->gate);
}

static void configure_front_ends(struct shard *s)
{
    const struct node_options *o = &s->options;
    size_t largest_bytes = largest_value_of_cluster(s);
    if (s->index == 0) node_memory_account(s->node->memory)->largest_value_bytes = largest_bytes;
    if (s->resp != NULL)
        resp_door_configure(s->resp, shard_places(s).clients, o->value_bytes_max, largest_bytes, o->redirects,
                            o->ordered_pipelines);
    data_front_ends(s->data)->argument_bytes_max = MIN(o->value_bytes_max, largest_bytes);
    if (data_servers(s->data)->kafka != NULL)
        kafka_server_configure(data_servers(s->data)->kafka, o->auto_topics, o->kafka_session_ns);
    if (s->sql != NULL) s->sql->options.clients_max = o->clients_max;
    shard_follow_places(s);
    node_memory_set_client_cap(s->node->memory, node_client_bytes(o));
    live_settings_configure_router(s);
}

/* A load leaves partitions with room to grow, but too large for the planner to merge them again. That merges below half of each bound,
 * and below three quarters of a database's live bytes (cluster/plan/plan_merge.c). */
void live_settings_for_data(const struct node_options *o, struct data_options *out)
{
    out->split_keys = (o->split_keys + 1) / 2;
    out->split_bytes = (o->limits.split_bytes + 1) / 2;
    out->database_split_keys = (o->databases.split.keys + 1) / 2;
    out->database_split_bytes = MAX((o->databases.split.bytes + 1) / 2, o->databases.split.live_bytes / 8 * 7);
    out->databases_merge_soon = o->databases.merge_soon;
    out->history_ms = o->snapshot_history_ns / NS_PER_MS;
    out->default_retention_ms = o->default_retention_ns / NS_PER_MS;
    out->hold_limit_bytes = o->hold_limit_bytes;
}

void live_settings_for_control(const struct node_options *o, struct control_options *out)
{
    out->split = (struct plan_bounds){o->split_keys, o->split_load, o->limits.split_bytes};
    out->split.busy_us = o->databases.split.busy_us; /* a saturated thread splits any table */
    out->databases = o->databases;
    out->merge_after_ns = o->merge_after_ns;
    out->move_spread_ns = o->move_spread_ns;
    out->replace_after_ns = o->replace_after_ns;
}

static void configure_data(struct shard *s)
{
    struct data_options data = {0};
    live_settings_for_data(&s->options, &data);
    data_configure(s->data, &data);
    blob_service_set_lost_after(s->blobs, s->options.replace_after_ns);
    if (s->index == 0 && s->catalog != NULL) data_watch_holds(s->data, s->catalog);
}

/* A leader proposes where to split only once it is beyond a bound, and an idle one reports nothing by itself. */
static void report_leaders(struct shard *s)
{
    struct replica *replica;
    for (size_t k = 0; s->opened && k < s->host_count && !MUTATION("idle_leaders_keep_old_bounds"); k++)
        for (size_t at = 0; host_each_replica(s->hosts[k], &at, &replica);) {
            struct replica_info info;
            replica_info(replica, &info);
            if (info.raft.role == RAFT_LEADER && !info.stopped) shard_replica_changed(s, replica);
        }
}

static bool same_bounds(const struct plan_bounds *a, const struct plan_bounds *b)
{
    return a->keys == b->keys && a->load == b->load && a->bytes == b->bytes && a->live_bytes == b->live_bytes &&
           a->busy_us == b->busy_us;
}

static void configure_placement(struct shard *s, const struct control_options *before)
{
    struct control_options now = {0};
    live_settings_for_control(&s->options, &now);
    for (size_t k = 0; k < s->host_count; k++) host_configure(s->hosts[k], &s->options.limits);
    if (s->index == 0 && s->node->control != NULL) control_configure(s->node->control, &now);
    if (!same_bounds(&before->split, &now.split) || !same_bounds(&before->databases.split, &now.databases.split))
        report_leaders(s);
}

static void apply(struct shard *s)
{
    struct node_options *o = &s->options;
    struct control_options before = {0};
    const struct setting *row;
    char text[VALUE_TEXT_BYTES];
    if (s->port == NULL) return; /* the shard is closed */
    live_settings_for_control(o, &before);
    o->databases = s->node->options.databases;
    for (size_t at = 0; setting_each(&at, &row);) {
        if (!row->runtime) continue;
        struct choice choice = choose(s, row);
        if (s->index == 0 && choice.value != setting_number(row, o)) {
            setting_format(row, choice.value, text, sizeof text);
            diag(DIAG_INFO, "node.setting name=%s value=%s source=%s", row->name, text, origin_names[choice.origin]);
        }
        setting_store(row, o, choice.value);
        if (choice.origin != FROM_DEFAULT) setting_extend_to_databases(row, o);
    }
    configure_front_ends(s);
    configure_data(s);
    configure_placement(s, &before);
    if (s->index == 0) diag_set_lowest(o->log_level);
}

/* Closing connections is left to a later iteration of the loop, as the change may have come from one of them. */
static void shed_clients(struct shard *s, void *unused)
{
    budget_shed(budget_share(s->node->budget, s->index));
    node_leave(s->node);
}

static void apply_and_shed(struct shard *s)
{
    apply(s);
    if (node_enter(s->node)) node_on_shard(s->node, s->index, shed_clients, NULL);
}

void live_settings_follow_catalog(struct shard *s)
{
    uint64_t digest = catalog_cluster_settings_digest(s->catalog) ^ ~(uint64_t)largest_value_of_cluster(s);
    if (digest == s->live.stored_digest) return;
    s->live.stored_digest = digest;
    apply_and_shed(s);
}

/* ---- changes for this node ---- */

enum status live_setting_find(const char *name, const struct setting **out, struct error *err)
{
    const struct setting *row = setting_find(name);
    struct error removal;
    if (removed_settings_refuse_name(name, name, &removal) != ST_OK)
        return error_set(err, ST_NOT_FOUND, "%s", removal.text);
    if (row == NULL)
        return error_set(err, ST_NOT_FOUND, "there is no setting '%.60s': cairn settings lists them", name);
    if (!row->runtime)
        return error_set(err, ST_DENIED, "%s can't be changed while the node runs: start it with --%s", row->name,
                         row->name);
    *out = row;
    return ST_OK;
}

enum status live_settings_show(void *shard, const char *name, char *out, size_t max)
{
    const struct shard *s = shard;
    const struct setting *row = NULL;
    struct error ignored;
    enum status st = live_setting_find(name, &row, &ignored);
    if (st == ST_OK) setting_format(row, setting_number(row, &s->options), out, max);
    return st;
}

struct override {
    size_t index;
    bool exists;
    uint64_t value;
};

static void take_override(struct shard *s, const struct override *change)
{
    s->live.is_overridden[change->index] = change->exists;
    s->live.overrides[change->index] = change->value;
    apply_and_shed(s);
}

static void hear_override(struct shard *s, void *arg)
{
    take_override(s, arg);
    mem_free(arg);
}

static void spread_override(struct shard *s, void *arg)
{
    for (uint16_t i = 0; i < s->node->shard_count; i++)
        node_on_shard(s->node, i, hear_override, mem_copy(arg, sizeof(struct override)));
    mem_free(arg);
}

static void change_override(struct shard *s, struct override change)
{
    take_override(s, &change);
    node_on_shard(s->node, 0, spread_override, mem_copy(&change, sizeof change));
}

void live_settings_override(struct shard *s, const struct setting *row, uint64_t value)
{
    ASSERT(row->runtime);
    change_override(s, (struct override){setting_index(row), true, value});
}

void live_settings_end_override(struct shard *s, const struct setting *row)
{
    ASSERT(row->runtime);
    change_override(s, (struct override){setting_index(row)});
}

/* ---- changes for the cluster ---- */

enum status live_settings_store(struct data_session *session, const char *name, const char *value, struct error *err)
{
    const struct setting *row = NULL;
    char key[CLUSTER_SETTING_KEY_BYTES], text[VALUE_TEXT_BYTES] = "";
    uint64_t number = 0;
    enum status st = live_setting_find(name, &row, err);
    if (st != ST_OK) return st;
    if (value != NULL) {
        st = setting_parse_named(row, name, value, &number, err);
        if (st != ST_OK) return st;
        setting_format(row, number, text, sizeof text);
    }
    bool has_key = cluster_setting_key(bytes_str(row->name), key);
    ASSERT(has_key);
    st = data_set_setting(session, key, text, err);
    struct audit audit;
    const char *user = access_audited_name(data_access(data_of(session)), data_principal(session));
    if (audit_begin(&audit, "setting", (struct audit_user){user}, st)) {
        json_put_text(&audit.json, "name", row->name);
        json_put_text(&audit.json, "value", value != NULL ? text : NULL);
        audit_end(&audit);
    }
    return st;
}
