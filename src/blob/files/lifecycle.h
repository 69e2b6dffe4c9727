/* lifecycle.h - a bucket's lifecycle rules, and when they make something due.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_BLOB_FILES_LIFECYCLE_H
#define CAIRN_BLOB_FILES_LIFECYCLE_H

#include "blob/files/files.h"

#define LIFECYCLE_NEVER    UINT64_MAX
#define LIFECYCLE_KEPT_MAX 100u

/* These numbers are stored. */
enum rule_flag {
    RULE_ENABLED = 1,
    RULE_HAS_FILTER = 2, /* the prefix was given within a Filter */
    RULE_HAS_PREFIX = 4,
    RULE_HAS_SIZE_ABOVE = 8,
    RULE_HAS_SIZE_BELOW = 16,
    RULE_HAS_DATE = 32,
    RULE_NAMES_MARKERS = 64,    /* ExpiredObjectDeleteMarker was given, … */
    RULE_EXPIRES_MARKERS = 128, /* … as true */
    RULE_HAS_AND = 256,         /* the Filter was given as an And */
    RULE_HAS_TRANSITIONS = 512,
};

/* The class of a transition is an enum storage_class, or one of these. These numbers are stored. */
enum { TO_GLACIER = 64, TO_DEEP_ARCHIVE };

/* One to CLASS_STANDARD brings content back to the nodes, and any other sends it to the cold store. */
struct transition {
    uint8_t to;
    bool is_of_noncurrent, has_date;
    uint64_t when; /* a number of days, which may be 0, or a time in ms since 1970 */
    uint64_t noncurrent_kept;
};

void transition_put(struct buf *list, const struct transition *transition);
bool transition_next(struct bytes *list, struct transition *out); /* as lifecycle_next */

/* A number of days that is 0 was not given. */
struct lifecycle_rule {
    uint64_t flags;
    struct bytes id, prefix;
    struct bytes tags; /* as in FILE_ATTRIBUTE_TAGS; a file must have all of them */
    uint64_t size_above, size_below;
    uint64_t days, date_ms;
    uint64_t noncurrent_days, noncurrent_kept;
    uint64_t upload_days;
    struct bytes transitions; /* with RULE_HAS_TRANSITIONS */
};

void lifecycle_put(struct buf *rules, const struct lifecycle_rule *rule);
/* Takes the first rule off *rules. False at the end, or where the bytes are no rule. */
bool lifecycle_next(struct bytes *rules, struct lifecycle_rule *out);
/* The value of BUCKET_LIFECYCLE is the rules in hex. Replaces the content of `out` by them; empty if there are none. */
struct bytes lifecycle_rules_of(const struct bucket *bucket, struct buf *out);
const char *lifecycle_text(struct bytes rules, struct buf *out); /* the reverse */

enum subject_kind {
    SUBJECT_CURRENT,
    SUBJECT_NONCURRENT,
    SUBJECT_LONE_MARKER, /* a delete marker that is the only version of its path */
    SUBJECT_UPLOAD,
};

struct lifecycle_subject {
    enum subject_kind kind;
    const char *path;
    const struct file *file;
    bool tags_unknown; /* only its front has been read: it counts as having every tag */
    uint64_t newer;    /* of a noncurrent version: how many noncurrent ones are newer */
};

/* The earliest time at which a rule makes the subject due, and that rule; or LIFECYCLE_NEVER. Days are counted from the next
 * midnight. */
uint64_t lifecycle_due_ms(struct bytes rules, uint64_t day_ms, const struct lifecycle_subject *subject,
                          struct lifecycle_rule *out_rule);

/* Finds the class of the transition that came due last. False: none is due. With `tags_unknown`, *out may be that of a rule with tags,
 * and *out_needs_tags says whether any such rule is due. */
bool lifecycle_due_class(struct bytes rules, uint64_t day_ms, uint64_t now_ms, const struct lifecycle_subject *subject,
                         enum storage_class *out, bool *out_needs_tags);

#endif
