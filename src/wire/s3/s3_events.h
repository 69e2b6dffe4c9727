/* s3_events.h - a bucket's notification rules: reads them, writes them, and finds the one for an event.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    no two rules match the same event of the same key, so a change makes at most one record. Rules are stored as text.
 *             Each line is a query string with the parameters `kind` (Topic or Queue), `arn`, `id`, `prefix`, `suffix`, and an
 *             `event` for each name, all as the client gave them. `author` names the user who has set the rule, if there was one.
 * Threading:  pure. */
#ifndef CAIRN_WIRE_S3_S3_EVENTS_H
#define CAIRN_WIRE_S3_S3_EVENTS_H

#include "blob/files/events.h"
#include "wire/s3/s3_xml.h"

/* Zero it first, and deinit `row` at the end. The strings point into that. */
struct event_rule {
    const char *kind, *arn, *id;
    const char *topic; /* the last part of the ARN */
    const char *prefix, *suffix;
    const char *author; /* or "" */
    unsigned events;    /* a bit for each */
    struct buf row;
};

/* Appends the rules of a NotificationConfiguration, and a zero. `author` may be NULL. ST_INVALID or ST_UNSUPPORTED, with a text. */
enum status s3_events_parse(const struct s3_element *root, const char *author, struct buf *out, struct error *err);
void s3_events_put_xml(const char *rules, struct buf *xml); /* the children of that element */
/* Takes the first rule off *rules. False at the end. */
bool s3_events_next(const char **rules, struct event_rule *rule);

/* S3's name without "s3:", such as "ObjectCreated:Put"; NULL: it has no event for this. */
const char *s3_event_name(enum file_effect effect, enum blob_cause cause);
bool s3_events_find(const char *rules, const char *event_name, const char *key, struct event_rule *rule);

#endif
