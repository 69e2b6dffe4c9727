/* node_settings.c - /api/settings, /api/cluster-settings and /api/upgrade. docs/reference/http.md has the routes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "node/admin/node_settings.h"

#include "base/audit.h"
#include "data/access/access.h"
#include "model/catalog/catalog_version.h"
#include "node/settings.h"

static void answer_object(struct http_exchange *x, struct json *j)
{
    json_end_object(j);
    buf_put_u8(j->out, '\n');
    http_answer(x, 200, JSON_TYPE, buf_view(j->out));
    buf_deinit(j->out);
}

static int http_status_of(enum status st)
{
    switch (st) {
    case ST_NOT_FOUND: return 404;
    case ST_INVALID:
    case ST_DENIED: return 400;
    case ST_UNSUPPORTED: return 409;
    case ST_OUTCOME_UNKNOWN: return 504;
    default: return 503;
    }
}

/* ---- this node's settings ---- */

void settings_get(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct buf body = {0};
    struct json j = {&body, false};
    const char *name;
    char value[512];
    json_begin_object(&j, NULL);
    for (size_t at = 0; node_config_get(s, at, &name, value, sizeof value); at++) {
        const struct setting *row = setting_find(name);
        if (row != NULL && strcmp(row->name, name) == 0) json_put_text(&j, name, value);
    }
    answer_object(x, &j);
}

void settings_post(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    char name[PARAMETER_BYTES], value[PARAMETER_BYTES];
    struct error err = {0};
    if (!http_query(r->query, "name", name, sizeof name) || !http_query(r->query, "value", value, sizeof value)) {
        answer_error(
            x, 400, "specify what to set: POST /api/settings?name=NAME&value=VALUE; GET /api/settings lists the names");
        return;
    }
    enum status st = node_config_set(s, name, value, &err);
    if (st == ST_OK) settings_get(s, x, r);
    else answer_error(x, http_status_of(st), err.text);
}

void settings_delete(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    char name[PARAMETER_BYTES];
    const struct setting *row = NULL;
    struct error err = {0};
    enum status st = http_query(r->query, "name", name, sizeof name)
                         ? live_setting_find(name, &row, &err)
                         : error_set(&err, ST_INVALID, "specify what to reset: DELETE /api/settings?name=NAME");
    if (st != ST_OK) {
        answer_error(x, http_status_of(st), err.text);
        return;
    }
    live_settings_end_override(s, row);
    settings_get(s, x, r);
}

/* ---- the cluster's settings ---- */

void cluster_settings_get(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct buf body = {0};
    struct json j = {&body, false};
    json_begin_object(&j, NULL);
    json_put_u64(&j, "node", s->node_id);
    live_settings_put(s, &j);
    answer_object(x, &j);
}

void cluster_settings_change(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    char name[PARAMETER_BYTES], value[PARAMETER_BYTES];
    struct error err = {0};
    bool resets = strcmp(r->method, "DELETE") == 0;
    if (!http_query(r->query, "name", name, sizeof name) ||
        http_query(r->query, "value", value, sizeof value) == resets) {
        answer_error(x, 400, "use POST /api/cluster-settings?name=NAME&value=VALUE, or DELETE with only the name");
        return;
    }
    struct data_session *session = data_session_open(s->data, r->principal);
    enum status st = live_settings_store(session, name, resets ? NULL : value, &err);
    data_session_close(session);
    if (st == ST_OK) cluster_settings_get(s, x, r);
    else answer_error(x, http_status_of(st), err.text);
}

/* ---- the cluster's version ---- */

void upgrade_post(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct buf body = {0};
    struct json j = {&body, false};
    struct error err = {0};
    struct audit audit;
    bool holds = bytes_equal(r->path, BYTES_LIT("/api/upgrade/hold"));
    struct data_session *session = data_session_open(s->data, r->principal);
    enum status st = holds ? upgrade_hold(s, session, &err) : upgrade_finish(s, session, &err);
    data_session_close(session);
    if (audit_begin(&audit, holds ? "upgrade_held" : "upgrade_finished",
                    (struct audit_user){access_audited_name(s->access, r->principal)}, st)) {
        json_put_u64(&audit.json, "cluster_version", s->catalog->cluster_version);
        audit_end(&audit);
    }
    if (st != ST_OK) {
        answer_error(x, http_status_of(st), err.text);
        return;
    }
    json_begin_object(&j, NULL);
    json_put_u64(&j, "cluster_version", s->catalog->cluster_version);
    json_put_bool(&j, "upgrade_held", catalog_version_is_held(s->catalog));
    answer_object(x, &j);
}
