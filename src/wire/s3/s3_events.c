/* s3_events.c - see s3_events.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/s3/s3_events.h"

#include <stdio.h>

#include "wire/http/http_text.h"
#include "wire/s3/s3_text.h"

enum { RULES_MAX = 100, RULES_BYTES_MAX = 32 * 1024, ID_BYTES_MAX = 255, ARN_COLONS = 5 };

static const struct {
    const char *name;
    enum file_effect effect;
    enum blob_cause cause;
} events[] = {
    {"ObjectCreated:Put", EFFECT_CREATED, CAUSE_PLAIN},
    {"ObjectCreated:Post", EFFECT_CREATED, CAUSE_FORM},
    {"ObjectCreated:Copy", EFFECT_CREATED, CAUSE_COPY},
    {"ObjectCreated:CompleteMultipartUpload", EFFECT_CREATED, CAUSE_MULTIPART},
    {"ObjectRemoved:Delete", EFFECT_REMOVED, CAUSE_PLAIN},
    {"ObjectRemoved:DeleteMarkerCreated", EFFECT_MARKED, CAUSE_PLAIN},
    {"LifecycleExpiration:Delete", EFFECT_REMOVED, CAUSE_LIFECYCLE},
    {"LifecycleExpiration:DeleteMarkerCreated", EFFECT_MARKED, CAUSE_LIFECYCLE},
    {"ObjectTagging:Put", EFFECT_EDITED, CAUSE_TAGGING},
    {"ObjectTagging:Delete", EFFECT_EDITED, CAUSE_UNTAGGING},
    {"ObjectAcl:Put", EFFECT_EDITED, CAUSE_ACL},
};

const char *s3_event_name(enum file_effect effect, enum blob_cause cause)
{
    if (cause == CAUSE_COPY) effect = EFFECT_CREATED; /* a copy onto itself only edits the manifest */
    for (size_t i = 0; i < ARRAY_COUNT(events); i++)
        if (events[i].effect == effect && events[i].cause == cause) return events[i].name;
    return NULL;
}

/* The events that "ObjectCreated:Put" or "ObjectCreated:*" stands for. */
static unsigned events_named(const char *name)
{
    size_t family = strcspn(name, ":");
    bool is_wildcard = strcmp(name + family, ":*") == 0;
    unsigned found = 0;
    for (size_t i = 0; i < ARRAY_COUNT(events); i++)
        if (is_wildcard ? strncmp(events[i].name, name, family + 1) == 0 : strcmp(events[i].name, name) == 0)
            found |= 1u << i;
    return found;
}

static unsigned events_of_element(const char *text) { return s3_has_prefix(text, "s3:") ? events_named(text + 3) : 0; }

/* "arn:PARTITION:SERVICE:REGION:ACCOUNT:NAME"; NULL if it has another form. */
static const char *topic_of(const char *arn)
{
    size_t colons = 0;
    for (const char *c = arn; *c != 0; c++) colons += *c == ':';
    return s3_has_prefix(arn, "arn:") && colons == ARN_COLONS ? strrchr(arn, ':') + 1 : NULL;
}

/* ---- stored rules ---- */

static const char *stored_text(const struct event_rule *rule, const char *name)
{
    const char *text = pairs_get(buf_view(&rule->row), name);
    return text != NULL ? text : "";
}

bool s3_events_next(const char **rules, struct event_rule *rule)
{
    struct bytes line = bytes_of(*rules, strcspn(*rules, "\n"));
    buf_clear(&rule->row);
    if (line.n == 0 || http_query_pairs(line, &rule->row, NULL) != ST_OK) return false;
    *rules += line.n + ((*rules)[line.n] != 0);
    rule->kind = stored_text(rule, "kind");
    rule->arn = stored_text(rule, "arn");
    rule->id = stored_text(rule, "id");
    rule->topic = topic_of(rule->arn);
    rule->prefix = stored_text(rule, "prefix");
    rule->suffix = stored_text(rule, "suffix");
    rule->author = stored_text(rule, "author");
    rule->events = 0;
    struct bytes fields = buf_view(&rule->row);
    for (struct pair field; pairs_next(&fields, &field);)
        if (strcmp(field.name, "event") == 0) rule->events |= events_of_element(field.value);
    return rule->topic != NULL;
}

static bool has_suffix(const char *text, const char *suffix)
{
    size_t length = strlen(text), suffix_length = strlen(suffix);
    return length >= suffix_length && strcmp(text + length - suffix_length, suffix) == 0;
}

bool s3_events_find(const char *rules, const char *event_name, const char *key, struct event_rule *rule)
{
    unsigned event = events_named(event_name);
    while (s3_events_next(&rules, rule))
        if ((rule->events & event) != 0 && s3_has_prefix(key, rule->prefix) && has_suffix(key, rule->suffix))
            return true;
    return false;
}

static void put_filter(struct bytes fields, struct buf *xml)
{
    if (pairs_get(fields, "prefix") == NULL && pairs_get(fields, "suffix") == NULL) return;
    buf_printf(xml, "<Filter><S3Key>");
    for (struct pair field; pairs_next(&fields, &field);) {
        if (!s3_is_among(field.name, "prefix suffix")) continue;
        const char *given = pairs_get(fields, field.name[0] == 'p' ? "given-prefix" : "given-suffix");
        s3_xml_open(xml, "FilterRule");
        s3_xml_text(xml, "Name", field.name[0] == 'p' ? "Prefix" : "Suffix");
        s3_xml_text(xml, "Value", given != NULL ? given : field.value);
        s3_xml_close(xml, "FilterRule");
    }
    buf_printf(xml, "</S3Key></Filter>");
}

void s3_events_put_xml(const char *rules, struct buf *xml)
{
    struct event_rule rule = {0};
    while (s3_events_next(&rules, &rule)) {
        struct bytes fields = buf_view(&rule.row);
        buf_printf(xml, "<%sConfiguration>", rule.kind);
        s3_xml_text(xml, "Id", rule.id);
        s3_xml_text(xml, rule.kind, rule.arn);
        for (struct pair field; pairs_next(&fields, &field);)
            if (strcmp(field.name, "event") == 0) s3_xml_text(xml, "Event", field.value);
        put_filter(buf_view(&rule.row), xml);
        buf_printf(xml, "</%sConfiguration>", rule.kind);
    }
    buf_deinit(&rule.row);
}

/* ---- reading a configuration ---- */

static enum status put_field(const char *name, const char *value, struct buf *out, struct error *err)
{
    if (strlen(value) <= RULES_BYTES_MAX) {
        buf_printf(out, "&%s=", name);
        http_escape(value, true, out);
        if (out->n <= RULES_BYTES_MAX) return ST_OK;
    }
    return error_set(err, ST_INVALID, "The notification rules may have 32 KiB at most.");
}

/* S3 takes a filter as a form's field: '+' is a space, and %3D is '='. Keys are compared with the decoded text, and the given one is only
 * shown again. One that is not encoded in that way, such as "100%", stands for itself. */
static enum status put_affix(bool is_prefix, const char *value, struct buf *out, struct error *err)
{
    struct buf decoded = {0};
    bool differs = http_unescape(bytes_str(value), true, &decoded) == ST_OK &&
                   !bytes_equal(buf_view(&decoded), bytes_str(value));
    buf_put_u8(&decoded, 0);
    enum status st = put_field(is_prefix ? "prefix" : "suffix", differs ? (const char *)decoded.p : value, out, err);
    buf_deinit(&decoded);
    return st == ST_OK && differs ? put_field(is_prefix ? "given-prefix" : "given-suffix", value, out, err) : st;
}

static enum status parse_filter(const struct s3_element *filter, struct buf *out, struct error *err)
{
    const struct s3_element *key = s3_xml_child(filter, "S3Key");
    bool seen[2] = {false, false};
    enum status st = s3_xml_check(filter, "S3Key", "", err);
    if (st != ST_OK || key == NULL) return st;
    st = s3_xml_check(key, "", "FilterRule", err);
    for (const struct s3_element *e = key->first_child; st == ST_OK && e != NULL; e = e->next) {
        const char *name = s3_xml_child_text(e, "Name"), *value = s3_xml_child_text(e, "Value");
        if (name == NULL || value == NULL) return error_set(err, ST_INVALID, "A FilterRule needs a Name and a Value.");
        bool is_prefix = bytes_equal_nocase(bytes_str(name), "prefix");
        if ((!is_prefix && !bytes_equal_nocase(bytes_str(name), "suffix")) || seen[is_prefix])
            return error_set(err, ST_INVALID, "A Filter may have one prefix and one suffix, and nothing else.");
        seen[is_prefix] = true;
        st = s3_xml_check(e, "Name Value", "", err);
        if (st == ST_OK) st = put_affix(is_prefix, value, out, err);
    }
    return st;
}

static enum status parse_rule(const struct s3_element *rule, size_t number, const char *author, struct buf *out,
                              struct error *err)
{
    bool is_queue = strcmp(rule->name, "QueueConfiguration") == 0;
    const char *kind = is_queue ? "Queue" : "Topic", *arn = s3_xml_child_text(rule, kind),
               *id = s3_xml_child_text(rule, "Id");
    char default_id[32];
    enum status st = s3_xml_check(rule, is_queue ? "Id Queue Filter" : "Id Topic Filter", "Event", err);
    if (st != ST_OK) return st;
    if (arn == NULL || s3_xml_child(rule, "Event") == NULL)
        return error_set(err, ST_INVALID, "Each %s needs a %s and an Event.", rule->name, kind);
    if (topic_of(arn) == NULL)
        return error_set(err, ST_INVALID, "'%.80s' is not an ARN of the form arn:aws:sns:::TOPIC.", arn);
    if (id != NULL && strlen(id) > ID_BYTES_MAX)
        return error_set(err, ST_INVALID, "An Id has %d bytes at most.", ID_BYTES_MAX);
    snprintf(default_id, sizeof default_id, "notification-%zu", number);
    buf_printf(out, "kind=%s", kind);
    st = put_field("arn", arn, out, err);
    if (st == ST_OK) st = put_field("id", id != NULL && id[0] != 0 ? id : default_id, out, err);
    if (st == ST_OK && author != NULL) st = put_field("author", author, out, err);
    for (const struct s3_element *e = rule->first_child; st == ST_OK && e != NULL; e = e->next) {
        if (strcmp(e->name, "Filter") == 0) st = parse_filter(e, out, err);
        if (strcmp(e->name, "Event") != 0) continue;
        if (events_of_element(e->text) == 0)
            return error_set(err, ST_UNSUPPORTED, "Cairn does not support the event '%.80s'.", e->text);
        st = put_field("event", e->text, out, err);
    }
    buf_put_u8(out, '\n');
    return st;
}

static bool overlap(const struct event_rule *a, const struct event_rule *b)
{
    return (a->events & b->events) != 0 &&
           (s3_has_prefix(a->prefix, b->prefix) || s3_has_prefix(b->prefix, a->prefix)) &&
           (has_suffix(a->suffix, b->suffix) || has_suffix(b->suffix, a->suffix));
}

static enum status check_distinct(const char *text, struct error *err)
{
    struct event_rule rules[RULES_MAX] = {{0}};
    size_t count = 0;
    enum status st = ST_OK;
    for (; st == ST_OK && count < RULES_MAX && s3_events_next(&text, &rules[count]); count++) {
        const struct event_rule *rule = &rules[count];
        for (const struct event_rule *other = rules; st == ST_OK && other < rule; other++)
            if (strcmp(other->id, rule->id) == 0)
                st = error_set(err, ST_INVALID, "Two rules have the Id '%.80s'.", rule->id);
            else if (overlap(other, rule))
                st = error_set(err, ST_INVALID,
                               "The rules '%.60s' and '%.60s' overlap: both match an event of the same key.", other->id,
                               rule->id);
    }
    for (size_t i = 0; i < RULES_MAX; i++) buf_deinit(&rules[i].row);
    return st;
}

enum status s3_events_parse(const struct s3_element *root, const char *author, struct buf *out, struct error *err)
{
    size_t count = 0;
    ASSERT(out->n == 0);
    if (s3_xml_child(root, "CloudFunctionConfiguration") != NULL ||
        s3_xml_child(root, "EventBridgeConfiguration") != NULL)
        return error_set(err, ST_UNSUPPORTED,
                         "Cairn does not support notifications to Lambda or EventBridge: name a topic.");
    enum status st = s3_xml_check(root, "", "TopicConfiguration QueueConfiguration", err);
    for (const struct s3_element *rule = root->first_child; st == ST_OK && rule != NULL; rule = rule->next)
        st = ++count <= RULES_MAX
                 ? parse_rule(rule, count, author, out, err)
                 : error_set(err, ST_INVALID, "A bucket has %d notification rules at most.", RULES_MAX);
    buf_put_u8(out, 0);
    return st == ST_OK ? check_distinct((const char *)out->p, err) : st;
}
