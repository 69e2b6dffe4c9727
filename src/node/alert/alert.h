/* alert.h - the alerts of a node: what fires, what has fired, and their delivery.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: shard 0, except for the HTTP handlers, which run on any shard. */
#ifndef CAIRN_NODE_ALERT_ALERT_H
#define CAIRN_NODE_ALERT_ALERT_H

#include "base/json.h"
#include "model/catalog/catalog_webhook.h"
#include "node/node_internal.h"

/* Settings of the catalog. */
#define ALERT_LONG_TRANSACTION_SETTING "alert-long-transaction-ms"
#define ALERT_LAG_SETTING              "alert-lag-ms"
#define ALERT_DISK_FREE_SETTING        "alert-disk-free-percent"
enum { ALERT_SETTING_NAME_BYTES = 64 };
void alert_silence_setting(enum alert_kind kind, uint64_t node, char out[ALERT_SETTING_NAME_BYTES]);

struct alert {
    struct finding finding;
    uint64_t found_ns;
    uint64_t starts_ms, ends_ms; /* 0: it does not fire yet, or still does */
    bool silenced, delivered;
    char detail[320]; /* what it is about, if its kind and its node do not say that; or empty */
};

void alerts_start(struct shard *s); /* they run until the node stops */
void alerts_put(const struct node *n, bool history, struct json *j);
void alerts_inspect_replicas(struct shard *s, struct shard_stats *out); /* on any shard, for its next statistics */
void alerts_put_metrics(const struct node *n, struct buf *out);         /* the figures that alerts rest on */
void alerts_count(const struct node *n, uint64_t out_firing[ALERT_KINDS]);
void alert_put(const struct alert *alert, struct json *j); /* as Alertmanager's webhook has it */

/* webhook.c: a bounded queue, sent in order, with retries. */
struct data_session;
struct webhook;
struct webhook *webhook_new(struct env_loop *loop);
void webhook_free(struct webhook *webhook);
bool webhook_url_is_valid(const char *url);
void webhook_queue(struct webhook *webhook, const struct alert *alert);
void webhook_step(struct webhook *webhook, const char *url, struct data_session *session); /* blocks; "" is no URL */

/* alert_http.c */
void alerts_get(struct shard *s, struct http_exchange *x, const struct http_request *r);
void alerts_silence(struct shard *s, struct http_exchange *x, const struct http_request *r);
void alerts_configure(struct shard *s, struct http_exchange *x, const struct http_request *r);

#endif
