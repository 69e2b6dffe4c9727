/* s3_notify.c - a bucket's notifications: the operations that configure them, and their records.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Whoever sets the rules must be allowed to write their topics, then and at each event. The records are written with the node's
 * rights, because those who upload, such as a stranger with a form, need no grant on the topic. A rule has its author's name and not
 * the role's id, so that it means the same after a restore into a cluster that numbers its users differently.
 *
 * No event is dropped. If its topic is gone, or the rule's author has lost the grant, the change fails. A consumer that trusts the
 * events would otherwise never learn of that object. */
#include "wire/s3/s3_notify.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/json.h"
#include "data/as_node.h"
#include "topic/produce.h"
#include "wire/http/http_guard.h"
#include "wire/http/http_text.h"
#include "wire/s3/s3_events.h"
#include "wire/s3/s3_internal.h"

#define ROOT    "NotificationConfiguration"
#define SERVICE "s3.amazonaws.com" /* what consumers expect in place of an address, for the service's own work */

/* ---- the configuration ---- */

enum status s3_get_notifications(struct s3_request *r)
{
    struct buf xml = {0};
    s3_xml_begin(&xml, ROOT);
    s3_events_put_xml(s3_or(s3_setting(&r->target, BUCKET_EVENTS), ""), &xml);
    return s3_answer_xml(r, &xml, ROOT);
}

static enum status check_topic(struct s3_request *r, const char *name)
{
    struct error *err = &r->client.err;
    struct topic topic;
    if (!topic_is_name(bytes_str(name)))
        return s3_fail(r, 400, "InvalidArgument", "No topic can have the name '%.80s'.", name);
    enum status st = access_check(r->access, r->principal, (struct access_object){ON_TOPIC, name}, MAY_WRITE, err);
    if (st != ST_OK || s3_is_true(s3_header(r, "x-amz-skip-destination-validation"))) return st;
    st = topic_open(r->client.session, bytes_str(name), MAY_WRITE, &topic, err);
    return st == ST_NOT_FOUND ? s3_coded(r, st, "InvalidArgument") : st;
}

static enum status check_rules(struct s3_request *r, const char *rules)
{
    struct event_rule rule = {0};
    enum status st = ST_OK;
    while (st == ST_OK && s3_events_next(&rules, &rule)) st = check_topic(r, rule.topic);
    buf_deinit(&rule.row);
    return st;
}

enum status s3_put_notifications(struct s3_request *r)
{
    struct s3_element *root = NULL;
    struct buf text = {0};
    enum status st = s3_receive_xml(r, ROOT, false, &root);
    if (st == ST_OK) st = s3_events_parse(root, access_name(r->access, r->principal), &text, &r->client.err);
    s3_xml_free(root);
    const char *rules = text.n > 1 ? (const char *)text.p : NULL;
    if (st == ST_OK && rules != NULL) st = check_rules(r, rules);
    if (st == ST_OK) st = bucket_configure(&r->client, r->name.bucket, BUCKET_EVENTS, rules);
    buf_deinit(&text);
    return st == ST_OK ? s3_answer_empty(r, 200) : st;
}

void s3_name_cause(struct s3_request *r, enum blob_cause cause)
{
    r->client.cause = cause;
    r->client.request_id = r->id;
    r->client.requester.principal = r->principal;
    r->client.requester.origin.peer = r->peer;
}

/* ---- records ---- */

static void put_identity(struct json *j, const char *key, const char *id)
{
    json_begin_object(j, key);
    json_put_text(j, "principalId", id);
    json_end_object(j);
}

static void put_requester(struct json *j, struct blob_client *c, struct buf *text)
{
    const struct blob_requester *who = &c->requester;
    struct principal principal = who->kind == REQUESTER_OF_SESSION ? data_principal(c->session) : who->principal;
    const char *user = access_name(data_access(data_of(c->session)), principal);
    put_identity(j, "userIdentity", c->cause == CAUSE_LIFECYCLE ? SERVICE : s3_or(user, "anonymous"));
    json_begin_object(j, "requestParameters");
    struct bytes address = http_host_name(bytes_str(s3_or(who->origin.peer, "")));
    json_put_text(j, "sourceIPAddress", address.n != 0 ? s3_terminated(address, text) : SERVICE);
    json_end_object(j);
    json_begin_object(j, "responseElements");
    json_put_text(j, "x-amz-request-id", s3_or(c->request_id, ""));
    json_put_text(j, "x-amz-id-2", "");
    json_end_object(j);
}

/* It grows with each event of a key. The transaction has read the key's row for update, so its token is at least the time of the key's
 * last commit, which was above the token of that transaction. The node's clock orders the events of one transaction. */
static void put_sequencer(struct json *j, struct blob_client *c)
{
    char text[33];
    snprintf(text, sizeof text, "%016" PRIX64 "%016" PRIX64, data_token(c->session),
             env_now_ns(env_loop_env(data_loop(data_of(c->session)))));
    json_put_text(j, "sequencer", text);
}

static void put_subject(struct json *j, struct blob_client *c, const struct file_event *event, struct buf *text)
{
    const struct file *file = event->file;
    struct version_id version = version_id_of(&file->version);
    json_begin_object(j, "bucket");
    json_put_text(j, "name", event->name.bucket);
    put_identity(j, "ownerIdentity", S3_OWNER);
    buf_clear(text);
    buf_printf(text, "arn:aws:s3:::%s", event->name.bucket);
    json_put_bytes(j, "arn", buf_view(text));
    json_end_object(j);
    json_begin_object(j, "object");
    buf_clear(text);
    http_escape(event->name.path, true, text);
    json_put_bytes(j, "key", buf_view(text));
    if (event->effect == EFFECT_CREATED || event->effect == EFFECT_EDITED) {
        json_put_u64(j, "size", file->size);
        json_put_text(j, "eTag", file->etag);
    }
    if (file->version.stamp != 0) json_put_text(j, "versionId", version.text);
    if (event->effect != EFFECT_EDITED || c->cause == CAUSE_COPY) put_sequencer(j, c);
    json_end_object(j);
}

/* S3's event message, version 2.1. */
static void put_message(struct blob_client *c, const struct file_event *event, const char *name, const char *rule_id,
                        struct buf *out)
{
    struct json j = {out};
    struct buf text = {0};
    char time[32];
    s3_format_exact_time(blob_wall_ms(c), time);
    json_begin_object(&j, NULL);
    json_begin_array(&j, "Records");
    json_begin_object(&j, NULL);
    json_put_text(&j, "eventVersion", "2.1");
    json_put_text(&j, "eventSource", "aws:s3");
    json_put_text(&j, "awsRegion", "us-east-1");
    json_put_text(&j, "eventTime", time);
    json_put_text(&j, "eventName", name);
    put_requester(&j, c, &text);
    json_begin_object(&j, "s3");
    json_put_text(&j, "s3SchemaVersion", "1.0");
    json_put_text(&j, "configurationId", rule_id);
    put_subject(&j, c, event, &text);
    json_end_object(&j);
    json_end_object(&j);
    json_end_array(&j);
    json_end_object(&j);
    buf_deinit(&text);
}

struct sending {
    struct produced_record produced;
    struct arena_budget *budget;
};

static enum status send_record(struct data_session *s, void *ctx, struct error *err)
{
    const struct sending *sending = ctx;
    struct data_session *outside = data_session_fork(s);
    enum status st = topic_produce(s, outside, &sending->produced, sending->budget, err);
    data_session_close(outside);
    return st;
}

/* A rule without an author was set by a node's certificate, or while the cluster had no users. */
static bool author_may_write(struct blob_client *c, const struct event_rule *rule)
{
    const struct access *access = data_access(data_of(c->session));
    if (rule->author[0] == 0 || !access_is_locked(access)) return true;
    const struct policy *policy = access_policy(access);
    const struct role *author = policy_role_named(policy, bytes_str(rule->author));
    struct access_object topic = {ON_TOPIC, rule->topic};
    return author != NULL && (policy_privileges(policy, author->id, topic) & MAY_WRITE) == MAY_WRITE;
}

static enum status send_event(struct blob_client *c, const struct event_rule *rule, const char *name,
                              const struct file_event *event)
{
    const char *bucket = event->name.bucket;
    if (!author_may_write(c, rule))
        return blob_fail(c, ST_INVALID, BLOB_BUCKET_STATE,
                         "bucket '%s' can't notify topic '%s', because user '%s', who set its notifications, may no "
                         "longer write there: grant that, or set the notifications again",
                         bucket, rule->topic, rule->author);
    struct buf key = {0}, message = {0};
    buf_printf(&key, "%s/%s", bucket, event->name.path); /* so an object's events stay in order */
    put_message(c, event, name, rule->id, &message);
    struct sending sending = {{bytes_str(rule->topic), {.key = buf_view(&key), .value = buf_view(&message)}},
                              c->budget};
    enum status st = data_as_node(c->session, send_record, &sending, &c->err);
    buf_deinit(&key);
    buf_deinit(&message);
    if (st == ST_NOT_FOUND)
        return blob_fail(c, ST_INVALID, BLOB_BUCKET_STATE,
                         "bucket '%s' can't notify topic '%s', which does not exist: create the topic, or remove the "
                         "bucket's notifications",
                         bucket, rule->topic);
    return st == ST_OK ? ST_OK : error_prefix(&c->err, st, "the notification of bucket '%s': ", bucket);
}

enum status s3_notify(struct blob_client *c, const char *rules, const struct file_event *event)
{
    const char *name = s3_event_name(event->effect, c->cause);
    struct event_rule rule = {0};
    bool is_wanted = name != NULL && s3_events_find(rules, name, event->name.path, &rule);
    enum status st = is_wanted ? send_event(c, &rule, name, event) : ST_OK;
    buf_deinit(&rule.row);
    return st == ST_OK ? data_yield(c->session, &c->err) : st;
}
