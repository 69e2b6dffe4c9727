/* webhook.c - posts alerts to a URL, in the format of Alertmanager's webhook.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>
#include <time.h>

#include "base/diag.h"
#include "base/mem.h"
#include "data/data.h"
#include "env/tls.h"
#include "node/alert/alert.h"

enum { QUEUE_MAX = 256, ANSWER_BYTES_MAX = 64 << 10, BATCH_MAX = 64 };
#define TIMEOUT_NS   (5 * NS_PER_S)
#define PAUSE_NS_MAX (30 * NS_PER_S)

struct webhook {
    struct env_loop *loop;
    struct tls_context *tls; /* with the system's authorities; made at first use */
    struct alert queue[QUEUE_MAX];
    size_t count, sending; /* the first `sending` of them are in the call under way */
    struct http_caller *call;
    uint64_t pause_ns, next_ns;
};

/* ---- the format ---- */

static void put_time(struct json *j, const char *key, uint64_t wall_ms)
{
    char text[32] = "0001-01-01T00:00:00Z";
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm parts;
    if (wall_ms != 0 && gmtime_r(&seconds, &parts) != NULL) strftime(text, sizeof text, "%Y-%m-%dT%H:%M:%SZ", &parts);
    json_put_text(j, key, text);
}

void alert_put(const struct alert *alert, struct json *j)
{
    const struct finding *finding = &alert->finding;
    const struct alert_rule *rule = &alert_rules[finding->kind];
    struct buf consequences = {0};
    char text[24];
    for (unsigned kind = 0; kind < ALERT_KINDS; kind++)
        if (finding->consequences & ALERT_BIT(kind))
            buf_printf(&consequences, "%s%s", consequences.n != 0 ? ", " : "", alert_rules[kind].name);
    json_begin_object(j, NULL);
    json_put_text(j, "status", alert->ends_ms != 0 ? "resolved" : "firing");
    json_begin_object(j, "labels");
    json_put_text(j, "alertname", rule->name);
    json_put_text(j, "severity", rule->severity);
    snprintf(text, sizeof text, "%" PRIu64, finding->node);
    if (finding->node != 0) json_put_text(j, "node", text);
    json_end_object(j);
    json_begin_object(j, "annotations");
    json_put_text(j, "summary", rule->cause);
    if (alert->detail[0] != 0) json_put_text(j, "detail", alert->detail);
    json_put_text(j, "action", rule->action);
    if (consequences.n != 0) json_put_bytes(j, "consequences", buf_view(&consequences));
    json_end_object(j);
    put_time(j, "startsAt", alert->starts_ms);
    put_time(j, "endsAt", alert->ends_ms);
    json_put_text(j, "generatorURL", "");
    snprintf(text, sizeof text, "%04x%012" PRIx64, (unsigned)finding->kind, finding->node);
    json_put_text(j, "fingerprint", text);
    json_put_bool(j, "silenced", alert->silenced);
    json_end_object(j);
    buf_deinit(&consequences);
}

static void put_message(const struct webhook *webhook, struct buf *out)
{
    static const char *const empty[] = {"groupLabels", "commonLabels", "commonAnnotations"};
    struct json j = {out, false};
    bool firing = false;
    json_begin_object(&j, NULL);
    json_put_text(&j, "version", "4");
    json_put_text(&j, "groupKey", "cairn");
    json_put_text(&j, "receiver", "cairn");
    json_put_text(&j, "externalURL", "");
    json_put_u64(&j, "truncatedAlerts", 0);
    for (size_t i = 0; i < ARRAY_COUNT(empty); i++) {
        json_begin_object(&j, empty[i]);
        json_end_object(&j);
    }
    json_begin_array(&j, "alerts");
    for (size_t i = 0; i < webhook->sending; i++) {
        alert_put(&webhook->queue[i], &j);
        firing = firing || webhook->queue[i].ends_ms == 0;
    }
    json_end_array(&j);
    json_put_text(&j, "status", firing ? "firing" : "resolved");
    json_end_object(&j);
}

/* ---- delivery ---- */

struct target {
    bool encrypted;
    char address[CATALOG_NAME_MAX + 8];
    const char *path;
};

static bool parse_url(const char *url, struct target *out)
{
    out->encrypted = strncmp(url, "https://", 8) == 0;
    if ((!out->encrypted && strncmp(url, "http://", 7) != 0) || strlen(url) > CATALOG_NAME_MAX) return false;
    for (const char *c = url; *c != 0; c++)
        if (*c <= ' ' || *c > '~' || *c == '#') return false;
    const char *host = strchr(url, '/') + 2;
    size_t length = strcspn(host, "/?@");
    out->path = host[length] != 0 ? host + length : "/";
    bool has_port = length != 0 && host[length - 1] != ']' && memchr(host, ':', length) != NULL;
    snprintf(out->address, sizeof out->address, "%.*s%s", (int)length, host,
             has_port         ? ""
             : out->encrypted ? ":443"
                              : ":80");
    return length != 0 && out->path[0] == '/';
}

bool webhook_url_is_valid(const char *url) { return parse_url(url, &(struct target){0}); }

struct webhook *webhook_new(struct env_loop *loop)
{
    struct webhook *webhook = mem_zalloc(sizeof *webhook);
    webhook->loop = loop;
    return webhook;
}

void webhook_free(struct webhook *webhook)
{
    if (webhook->call != NULL) http_call_cancel(webhook->call);
    tls_context_close(webhook->tls);
    mem_free(webhook);
}

static void forget(struct webhook *webhook, size_t count)
{
    webhook->count -= count;
    webhook->sending -= MIN(count, webhook->sending);
    memmove(webhook->queue, webhook->queue + count, webhook->count * sizeof *webhook->queue);
}

void webhook_queue(struct webhook *webhook, const struct alert *alert)
{
    if (webhook->count == QUEUE_MAX) {
        diag(DIAG_WARN, "alert.dropped name=%s", alert_rules[webhook->queue[0].finding.kind].name);
        forget(webhook, 1);
    }
    webhook->queue[webhook->count++] = *alert;
}

/* The URL is not logged: it often holds a secret. */
static void on_answer(void *ctx, int status, struct bytes body, const char *why_not)
{
    struct webhook *webhook = ctx;
    webhook->call = NULL;
    if (status / 100 == 2) {
        forget(webhook, webhook->sending);
        webhook->pause_ns = 0;
        return;
    }
    diag(DIAG_WARN, "alert.undelivered status=%d why=\"%s\"", status, why_not != NULL ? why_not : "refused");
    webhook->pause_ns = MIN(2 * webhook->pause_ns + NS_PER_S / 2, PAUSE_NS_MAX);
    webhook->next_ns = env_now_ns(env_loop_env(webhook->loop)) + webhook->pause_ns;
}

static void load_authorities(void *ctx)
{
    struct webhook *webhook = ctx;
    struct error err;
    if (tls_context_open(NULL, TLS_CLIENT, &webhook->tls, &err) != ST_OK)
        diag(DIAG_WARN, "alert.undelivered status=0 why=\"%s\"", err.text);
}

void webhook_step(struct webhook *webhook, const char *url, struct data_session *session)
{
    struct target target;
    struct error err;
    if (webhook->call != NULL || webhook->count == 0 || env_now_ns(env_loop_env(webhook->loop)) < webhook->next_ns)
        return;
    if (!parse_url(url, &target)) {
        forget(webhook, webhook->count);
        return;
    }
    if (target.encrypted && webhook->tls == NULL &&
        (data_offload(session, load_authorities, webhook, &err) != ST_OK || webhook->tls == NULL))
        return;
    struct buf message = {0};
    webhook->sending = MIN(webhook->count, (size_t)BATCH_MAX);
    put_message(webhook, &message);
    webhook->call = http_call_start(webhook->loop,
                                    &(struct http_call_options){.address = target.address,
                                                                .method = "POST",
                                                                .path = target.path,
                                                                .body = buf_view(&message),
                                                                .answer_max = ANSWER_BYTES_MAX,
                                                                .timeout_ns = TIMEOUT_NS,
                                                                .outside = true,
                                                                .tls = target.encrypted ? webhook->tls : NULL,
                                                                .done = on_answer,
                                                                .ctx = webhook});
    buf_deinit(&message);
}
