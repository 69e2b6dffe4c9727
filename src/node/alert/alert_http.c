/* alert_http.c - /api/alerts. docs/operations/alerts.md has the routes.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>

#include "base/mem.h"
#include "base/units.h"
#include "node/admin/node_pages.h"
#include "node/alert/alert.h"

/* Travels to shard 0, which has the alerts, and back. */
struct listing {
    struct http_exchange *exchange;
    uint16_t asker;
    bool history;
    struct buf body;
};

static void answer_listing(struct shard *s, void *arg)
{
    struct listing *listing = arg;
    http_answer(listing->exchange, 200, JSON_TYPE, buf_view(&listing->body));
    buf_deinit(&listing->body);
    mem_free(listing);
    node_leave(s->node);
}

static void fill_listing(struct shard *s, void *arg)
{
    struct listing *listing = arg;
    alerts_put(s->node, listing->history, &(struct json){&listing->body, false});
    buf_put_u8(&listing->body, '\n');
    node_on_shard(s->node, listing->asker, answer_listing, listing);
}

void alerts_get(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    struct listing listing = {x, s->index, bytes_equal(r->path, BYTES_LIT("/api/alerts/history"))};
    if (node_enter(s->node)) node_on_shard(s->node, 0, fill_listing, mem_copy(&listing, sizeof listing));
    else answer_error(x, 503, "the node is stopping");
}

static void change_setting(struct shard *s, struct http_exchange *x, const char *name, const char *value)
{
    struct buf op = {0}, answer = {0};
    catalog_op_setting(&op, name, value);
    buf_printf(&answer, "{}");
    change_catalog(s, x, CATALOG_SETTING, &op, &answer);
}

void alerts_silence(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    char text[PARAMETER_BYTES] = "", name[ALERT_SETTING_NAME_BYTES];
    uint64_t node = 0, duration_ns = 0;
    enum alert_kind kind = 0;
    (void)http_query(r->query, "name", text, sizeof text);
    while (kind < ALERT_KINDS && strcmp(alert_rules[kind].name, text) != 0) kind++;
    if (kind == ALERT_KINDS) {
        answer_error(x, 404, "there is no alert of this name: it is written as in NodeDown");
    } else if (http_query(r->query, "node", text, sizeof text) &&
               (!parse_number(text, &node) || s->catalog == NULL || catalog_node(s->catalog, node) == NULL)) {
        answer_error(x, 404, "there is no such node");
    } else if (!http_query(r->query, "for", text, sizeof text) || !parse_duration_ns(text, &duration_ns)) {
        answer_error(x, 400, "say for how long, such as 2h; 0s ends a silence");
    } else {
        alert_silence_setting(kind, node, name);
        snprintf(text, sizeof text, "%" PRIu64,
                 duration_ns != 0 ? env_wall_ms(s->node->env) + (uint64_t)(duration_ns / NS_PER_MS) : 0);
        change_setting(s, x, name, text);
    }
}

static bool query_duration_ms(const struct http_request *r, const char *name, char out[PARAMETER_BYTES])
{
    uint64_t duration_ns = 0;
    if (!http_query(r->query, name, out, PARAMETER_BYTES) || !parse_duration_ns(out, &duration_ns) ||
        duration_ns < NS_PER_S)
        return false;
    snprintf(out, PARAMETER_BYTES, "%" PRIu64, (uint64_t)(duration_ns / NS_PER_MS));
    return true;
}

static bool query_percent(const struct http_request *r, const char *name, char out[PARAMETER_BYTES])
{
    uint64_t percent = 0;
    if (!http_query(r->query, name, out, PARAMETER_BYTES) || !parse_number(out, &percent) || percent > 100)
        return false;
    snprintf(out, PARAMETER_BYTES, "%" PRIu64, percent);
    return true;
}

void alerts_configure(struct shard *s, struct http_exchange *x, const struct http_request *r)
{
    char text[PARAMETER_BYTES];
    if (http_query(r->query, "webhook", text, sizeof text)) {
        bool none = strcmp(text, "none") == 0;
        if (none || webhook_url_is_valid(text)) change_setting(s, x, ALERT_WEBHOOK_SETTING, none ? "" : text);
        else answer_error(x, 400, "the webhook is 'none', or an http or https URL of up to 255 bytes without a login");
    } else if (query_duration_ms(r, "long-transaction", text)) {
        change_setting(s, x, ALERT_LONG_TRANSACTION_SETTING, text);
    } else if (query_duration_ms(r, "lag", text)) {
        change_setting(s, x, ALERT_LAG_SETTING, text);
    } else if (query_percent(r, "disk-free", text)) {
        change_setting(s, x, ALERT_DISK_FREE_SETTING, text);
    } else {
        answer_error(
            x, 400,
            "give webhook=URL, long-transaction=TIME or lag=TIME with at least 1s, or disk-free=PERCENT from 0 to 100");
    }
}
