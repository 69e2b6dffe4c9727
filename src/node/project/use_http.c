/* use_http.c - see use_http.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The sizes have a page of metrics of their own, because they are the same on every node, and because measuring them reads every
 * table. /metrics stays cheap. */
#include "node/project/use_http.h"

#include <inttypes.h>
#include <stdlib.h>

#include "data/account.h"
#include "data/projects.h"
#include "data/shares.h"
#include "node/admin/node_login.h"
#include "node/admin/node_pages.h"
#include "wire/http/http_project.h"

#define METRICS_TYPE "text/plain; version=0.0.4; charset=utf-8"
enum { OBJECT_SERIES_MAX = 1000 };

/* ---- /api/projects ---- */

void project_put_share_limits(const struct project *project, struct json *j)
{
    json_put_u64(j, "connections", project->limits.connections);
    json_put_u64(j, "spill_bytes", project->limits.spill_bytes);
    json_put_u64(j, "branch_stored_bytes", project->limits.branch_stored_bytes);
}

void project_put_use(struct shard *s, const struct project *project, const struct cluster_use *use, struct json *j)
{
    struct project_limits limits = project_limits_of(access_policy(s->access), project->id);
    json_begin_object(j, "limits");
    json_put_u64(j, "stored_bytes", share_stored_limit_of(s->data, project->id));
    json_put_u64(j, "spill_bytes", limits.spill_bytes);
    json_put_u64(j, "connections", limits.connections);
    json_end_object(j);
    if (use == NULL) return;
    struct project_use of = cluster_use_of(use, project->id);
    json_begin_object(j, "use");
    json_put_u64(j, "live_bytes", project_has_servers(project) ? of.live_bytes : 0);
    json_put_u64(j, "history_bytes", of.history_bytes);
    json_put_u64(j, "held_bytes", of.held_bytes);
    json_put_u64(j, "spill_bytes", of.spill_bytes);
    json_put_u64(j, "connections", of.connections);
    json_put_u64(j, "node_spill_bytes", of.node_spill_bytes);
    json_put_u64(j, "node_connections", of.node_connections);
    json_end_object(j);
}

/* ---- /metrics ---- */

static void put_gauge_head(struct buf *out, const char *name, const char *help)
{
    buf_printf(out, "# HELP %s %s\n# TYPE %s gauge\n", name, help, name);
}

struct account_lines {
    const struct policy *policy;
    struct buf connections, spill;
};

static void put_account(void *ctx, uint32_t id, const struct account *account)
{
    struct account_lines *lines = ctx;
    const struct project *project = policy_project(lines->policy, id);
    if (id != PROJECT_DEFAULT && (project == NULL || project->state != PROJECT_OPEN)) return;
    const char *name = project != NULL ? project->name : "default";
    buf_printf(&lines->connections, "cairn_project_connections{project=\"%s\"} %" PRIu64 "\n", name,
               (uint64_t)account->connections);
    buf_printf(&lines->spill, "cairn_project_spill_bytes{project=\"%s\"} %" PRIu64 "\n", name,
               (uint64_t)account->spill_bytes);
}

void projects_put_metrics(struct shard *s, struct buf *out)
{
    struct account_lines lines = {access_policy(s->access)};
    accounts_each(s->data, put_account, &lines);
    put_gauge_head(out, "cairn_project_connections", "of all protocols, on this node");
    buf_put_bytes(out, buf_view(&lines.connections));
    put_gauge_head(out, "cairn_project_spill_bytes", "in temporary files on this node");
    buf_put_bytes(out, buf_view(&lines.spill));
    buf_deinit(&lines.connections);
    buf_deinit(&lines.spill);
}

/* ---- /api/sizes ---- */

enum total { TOTAL_LIVE, TOTAL_HISTORY, TOTAL_HELD, TOTALS };

struct project_totals {
    const char *name;
    uint64_t bytes[TOTALS];
};

/* Dropped projects may have the name of an open one, and are added to it. */
static void add_up(const struct stored_objects *objects, struct buf *out)
{
    for (size_t i = 0; i < stored_objects_count(objects); i++) {
        const struct stored_object *object = stored_object_at(objects, i);
        size_t at = BUF_COUNT(*out, struct project_totals);
        while (at != 0 && strcmp(BUF_ITEMS(*out, struct project_totals)[at - 1].name, object->project) != 0) at--;
        if (at == 0) {
            buf_put(out, &(struct project_totals){object->project}, sizeof(struct project_totals));
            at = BUF_COUNT(*out, struct project_totals);
        }
        enum total total = object->kind < STORED_HISTORY    ? TOTAL_LIVE
                           : object->kind == STORED_HISTORY ? TOTAL_HISTORY
                                                            : TOTAL_HELD;
        BUF_ITEMS(*out, struct project_totals)[at - 1].bytes[total] += object->bytes;
    }
}

static int by_falling_bytes(const void *left, const void *right)
{
    const struct stored_object *a = left, *b = right;
    return (a->bytes < b->bytes) - (a->bytes > b->bytes);
}

static bool is_total(const struct stored_object *object)
{
    return object->name == NULL && object->database == NULL && object->kind >= STORED_DATA;
}

static const char *const total_names[TOTALS] = {"live_bytes", "history_bytes", "held_bytes"};

static void put_ageing(struct json *j, const struct stored_object *object)
{
    if (object->ageing.drop_ms == 0 && object->ageing.column == NULL) return;
    json_begin_object(j, "ageing");
    if (object->ageing.drop_ms != 0) json_put_u64(j, "drop_at_ms", object->ageing.drop_ms);
    if (object->ageing.column != NULL) json_put_text(j, "ttl_column", object->ageing.column);
    json_put_bool(j, "paused", object->ageing.is_paused);
    json_end_object(j);
}

static void answer_json(struct http_exchange *x, const struct stored_objects *objects, const struct buf *totals)
{
    struct buf body = {0};
    struct json j = {&body, false};
    json_begin_object(&j, NULL);
    json_begin_array(&j, "projects");
    for (size_t i = 0; i < BUF_COUNT(*totals, struct project_totals); i++) {
        const struct project_totals *project = &BUF_ITEMS(*totals, struct project_totals)[i];
        json_begin_object(&j, NULL);
        json_put_text(&j, "name", project->name);
        for (size_t t = 0; t < TOTALS; t++) json_put_u64(&j, total_names[t], project->bytes[t]);
        json_end_object(&j);
    }
    json_end_array(&j);
    json_begin_array(&j, "objects");
    for (size_t i = 0; i < stored_objects_count(objects); i++) {
        const struct stored_object *object = stored_object_at(objects, i);
        if (is_total(object)) continue;
        json_begin_object(&j, NULL);
        json_put_text(&j, "kind", stored_kind_name(object->kind));
        json_put_text(&j, "database", object->database);
        json_put_text(&j, "name", object->name);
        json_put_text(&j, "part_of", object->part_of);
        json_put_u64(&j, "bytes", object->bytes);
        put_ageing(&j, object);
        if (object->cold_bytes != 0) json_put_u64(&j, "cold_bytes", object->cold_bytes);
        json_end_object(&j);
    }
    json_end_array(&j);
    accounts_answer(x, &j);
}

static void put_label(struct buf *out, const char *name, const char *value)
{
    buf_printf(out, ",%s=\"", name);
    for (const char *c = value != NULL ? value : ""; *c != 0; c++) {
        if (*c == '\\' || *c == '"' || *c == '\n') buf_put_u8(out, '\\');
        buf_put_u8(out, *c == '\n' ? 'n' : (uint8_t)*c);
    }
    buf_put_u8(out, '"');
}

static void answer_metrics(struct http_exchange *x, const struct stored_objects *objects, const struct buf *totals)
{
    static const char *const heads[TOTALS][2] = {
        {"cairn_project_live_bytes", "of one replica, before compression"},
        {"cairn_project_history_bytes", "of old rows and logs of changes, on the disk of one replica"},
        {"cairn_project_held_bytes", "that readers of changes have yet to read, and of dropped tables that are kept"}};
    struct buf body = {0};
    for (size_t t = 0; t < TOTALS; t++) {
        put_gauge_head(&body, heads[t][0], heads[t][1]);
        for (size_t i = 0; i < BUF_COUNT(*totals, struct project_totals); i++) {
            const struct project_totals *project = &BUF_ITEMS(*totals, struct project_totals)[i];
            buf_printf(&body, "%s{project=\"%s\"} %" PRIu64 "\n", heads[t][0], project->name, project->bytes[t]);
        }
    }
    put_gauge_head(&body, "cairn_object_bytes", "of the largest tables, indexes, topics and other objects");
    for (size_t i = 0, count = 0; i < stored_objects_count(objects) && count < OBJECT_SERIES_MAX; i++) {
        const struct stored_object *object = stored_object_at(objects, i);
        if (is_total(object) || object->kind == STORED_DROPPED) continue; /* two of those may have one name */
        buf_printf(&body, "cairn_object_bytes{project=\"%s\"", object->project);
        put_label(&body, "kind", stored_kind_name(object->kind));
        put_label(&body, "database", object->database);
        put_label(&body, "name", object->name);
        put_label(&body, "part_of", object->part_of);
        buf_printf(&body, "} %" PRIu64 "\n", object->bytes);
        count++;
    }
    http_answer(x, 200, METRICS_TYPE, buf_view(&body));
    buf_deinit(&body);
}

static enum status choose_project(struct http_exchange *x, const struct http_request *r, struct data **out,
                                  struct error *err)
{
    char name[PARAMETER_BYTES];
    *out = http_data(x);
    if (!http_query(r->query, "project", name, sizeof name)) return ST_OK;
    enum status st = data_refuse_in_project(*out, "naming a project", err);
    if (st != ST_OK) return st;
    const struct project *project = policy_open_project(access_policy(data_access(*out)), bytes_str(name));
    *out = project != NULL ? data_of_project(*out, project->id) : NULL;
    return *out != NULL ? ST_OK : error_set(err, ST_NOT_FOUND, "project '%.60s' does not exist", name);
}

void sizes_get(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    bool wants_metrics = bytes_equal(r->path, BYTES_LIT("/api/sizes/metrics"));
    struct stored_objects objects = {0};
    struct buf totals = {0};
    struct data *data;
    struct error err;
    enum status st = choose_project(x, r, &data, &err);
    if (st == ST_OK) st = sizes_list(data, NULL, &objects, &err);
    if (st == ST_OK) {
        buf_put(&totals, &(struct project_totals){objects.project}, sizeof(struct project_totals));
        add_up(&objects, &totals);
        if (objects.list.n != 0)
            qsort(objects.list.p, stored_objects_count(&objects), sizeof(struct stored_object), by_falling_bytes);
        (wants_metrics ? answer_metrics : answer_json)(x, &objects, &totals);
    } else {
        answer_error(x, accounts_http_status(st), err.text);
    }
    buf_deinit(&totals);
    stored_objects_deinit(&objects);
}
