/* s3_rules.c - lifecycle rules as XML.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/s3/s3_rules.h"

#include <stdio.h>

#include "blob/files/lifecycle.h"
#include "wire/http/http_text.h"
#include "wire/s3/s3_internal.h"
#include "wire/s3/s3_text.h"

enum { RULES_MAX = 1000, RULES_BYTES_MAX = 128 * 1024, ID_BYTES_MAX = 255, TAGS_MAX = 10, TAG_BYTES_MAX = 1024 };
#define DAY_MS ((uint64_t)24 * 3600 * 1000)

enum { TRANSITIONS_MAX = 16 };

static const char *class_name(uint8_t to)
{
    return to == TO_GLACIER ? "GLACIER" : to == TO_DEEP_ARCHIVE ? "DEEP_ARCHIVE" : s3_storage_classes[to];
}

/* ---- reading ---- */

struct reading {
    struct lifecycle_rule rule;
    struct buf tags, transitions;
    const char *code;
    struct error *err;
};

#define refuse(r, s3_code, ...) ((r)->code = (s3_code), error_set((r)->err, ST_INVALID, __VA_ARGS__))

/* Leaves *out as it is if the parent has no such child. */
static enum status read_number(struct reading *r, const struct s3_element *parent, const char *name, uint64_t least,
                               uint64_t most, uint64_t *out)
{
    const char *text = s3_xml_child_text(parent, name);
    if (text == NULL || (s3_parse_count(text, out) && *out >= least && *out <= most)) return ST_OK;
    return refuse(r, "InvalidArgument", "%s must be a whole number from %ju to %ju.", name, (uintmax_t)least,
                  (uintmax_t)most);
}

static enum status read_tags(struct reading *r, const struct s3_element *parent)
{
    const char *keys[TAGS_MAX];
    size_t count = 0;
    for (const struct s3_element *tag = parent->first_child; tag != NULL; tag = tag->next) {
        if (strcmp(tag->name, "Tag") != 0) continue;
        const char *key = s3_xml_child_text(tag, "Key"), *value = s3_xml_child_text(tag, "Value");
        if (key == NULL || value == NULL || key[0] == 0)
            return refuse(r, "MalformedXML", "A Tag needs a Key and a Value.");
        if (count == TAGS_MAX || strlen(key) > TAG_BYTES_MAX || strlen(value) > TAG_BYTES_MAX)
            return refuse(r, "InvalidRequest", "A filter has more or longer tags than an object can have.");
        for (size_t i = 0; i < count; i++)
            if (strcmp(keys[i], key) == 0)
                return refuse(r, "InvalidRequest", "A filter names the tag '%.80s' twice.", key);
        if (count != 0) buf_put_u8(&r->tags, '&');
        keys[count++] = key;
        http_escape(key, false, &r->tags);
        buf_put_u8(&r->tags, '=');
        http_escape(value, false, &r->tags);
    }
    r->rule.tags = buf_view(&r->tags);
    return ST_OK;
}

static enum status read_prefix(struct reading *r, const struct s3_element *parent)
{
    const char *prefix = s3_xml_child_text(parent, "Prefix");
    if (prefix == NULL) return ST_OK;
    r->rule.flags |= RULE_HAS_PREFIX;
    r->rule.prefix = bytes_str(prefix);
    return r->rule.prefix.n <= FILE_PATH_MAX ? ST_OK
                                             : refuse(r, "InvalidRequest", "A Prefix is longer than a key can be.");
}

static enum status read_filter(struct reading *r, const struct s3_element *filter)
{
    struct lifecycle_rule *rule = &r->rule;
    const struct s3_element *all = s3_xml_child(filter, "And");
    if (all != NULL && filter->first_child->next != NULL)
        return refuse(r, "MalformedXML", "A Filter with And has nothing beside it.");
    if (all != NULL) filter = all;
    if (filter->text[strspn(filter->text, " \t\r\n")] != 0)
        return refuse(r, "MalformedXML", "A Filter holds elements, not text.");
    rule->flags |= RULE_HAS_FILTER;
    if (all != NULL) rule->flags |= RULE_HAS_AND;
    if (s3_xml_child(filter, "ObjectSizeGreaterThan") != NULL) rule->flags |= RULE_HAS_SIZE_ABOVE;
    if (s3_xml_child(filter, "ObjectSizeLessThan") != NULL) rule->flags |= RULE_HAS_SIZE_BELOW;
    enum status st = s3_xml_check(filter, "Prefix ObjectSizeGreaterThan ObjectSizeLessThan", "Tag", r->err);
    if (st == ST_OK) st = read_prefix(r, filter);
    if (st == ST_OK) st = read_number(r, filter, "ObjectSizeGreaterThan", 0, INT64_MAX, &rule->size_above);
    if (st == ST_OK)
        st = read_number(r, filter, "ObjectSizeLessThan", rule->size_above + 1, INT64_MAX, &rule->size_below);
    return st == ST_OK ? read_tags(r, filter) : st;
}

static enum status read_expiration(struct reading *r, const struct s3_element *e)
{
    const char *date = s3_xml_child_text(e, "Date"), *markers = s3_xml_child_text(e, "ExpiredObjectDeleteMarker");
    enum status st = s3_xml_check(e, "Days Date ExpiredObjectDeleteMarker", "", r->err);
    if (st != ST_OK) return st;
    if (markers != NULL && !s3_is_among(markers, "true false"))
        return refuse(r, "MalformedXML", "ExpiredObjectDeleteMarker must be true or false.");
    bool expires_markers = markers != NULL && strcmp(markers, "true") == 0;
    if (e->first_child == NULL || (date != NULL) + (s3_xml_child(e, "Days") != NULL) + expires_markers > 1)
        return refuse(r, "MalformedXML", "An Expiration has one of Days, Date and ExpiredObjectDeleteMarker.");
    if (date != NULL && (!s3_parse_iso_time(date, &r->rule.date_ms) || r->rule.date_ms % DAY_MS != 0))
        return refuse(r, "InvalidArgument", "A Date must be a midnight in UTC, in ISO 8601.");
    if (date != NULL) r->rule.flags |= RULE_HAS_DATE;
    if (markers != NULL) r->rule.flags |= RULE_NAMES_MARKERS;
    if (expires_markers) r->rule.flags |= RULE_EXPIRES_MARKERS;
    return read_number(r, e, "Days", 1, INT32_MAX, &r->rule.days);
}

static enum status read_days(struct reading *r, const struct s3_element *action, const char *name, const char *children,
                             uint64_t *out)
{
    if (s3_xml_child(action, name) == NULL) return refuse(r, "MalformedXML", "%s needs %s.", action->name, name);
    enum status st = s3_xml_check(action, children, "", r->err);
    return st == ST_OK ? read_number(r, action, name, 1, INT32_MAX, out) : st;
}

static enum status read_class(struct reading *r, const struct s3_element *e, uint8_t *out)
{
    static const uint8_t classes[] = {CLASS_STANDARD,   CLASS_STANDARD_IA, CLASS_ONEZONE_IA, CLASS_INTELLIGENT_TIERING,
                                      CLASS_GLACIER_IR, TO_GLACIER,        TO_DEEP_ARCHIVE};
    const char *name = s3_xml_child_text(e, "StorageClass");
    for (size_t i = 0; name != NULL && i < ARRAY_COUNT(classes); i++) {
        *out = classes[i];
        if (strcmp(name, class_name(*out)) == 0) return ST_OK;
    }
    return refuse(
        r, "InvalidStorageClass",
        "The StorageClass of a transition is STANDARD_IA, ONEZONE_IA, INTELLIGENT_TIERING, GLACIER_IR, GLACIER "
        "or DEEP_ARCHIVE for the cold store, or STANDARD for the nodes.");
}

static enum status read_transition(struct reading *r, const struct s3_element *e, struct transition *out)
{
    const char *days = out->is_of_noncurrent ? "NoncurrentDays" : "Days", *date = s3_xml_child_text(e, "Date");
    enum status st = s3_xml_check(
        e, out->is_of_noncurrent ? "StorageClass NoncurrentDays NewerNoncurrentVersions" : "StorageClass Days Date", "",
        r->err);
    if (st == ST_OK) st = read_class(r, e, &out->to);
    if (st != ST_OK) return st;
    out->has_date = date != NULL;
    if (out->has_date == (s3_xml_child(e, days) != NULL))
        return refuse(r, "MalformedXML", "A %s needs %s%s.", e->name, days, out->is_of_noncurrent ? "" : " or a Date");
    if (date != NULL && (!s3_parse_iso_time(date, &out->when) || out->when % DAY_MS != 0))
        return refuse(r, "InvalidArgument", "A Date must be a midnight in UTC, in ISO 8601.");
    st = read_number(r, e, days, 0, INT32_MAX, &out->when);
    return st == ST_OK ? read_number(r, e, "NewerNoncurrentVersions", 0, LIFECYCLE_KEPT_MAX, &out->noncurrent_kept)
                       : st;
}

static enum status read_transitions(struct reading *r, const struct s3_element *source)
{
    size_t count = 0;
    buf_clear(&r->transitions);
    for (const struct s3_element *e = source->first_child; e != NULL; e = e->next) {
        struct transition transition = {.is_of_noncurrent = strcmp(e->name, "NoncurrentVersionTransition") == 0};
        if (!transition.is_of_noncurrent && strcmp(e->name, "Transition") != 0) continue;
        if (++count > TRANSITIONS_MAX)
            return refuse(r, "InvalidRequest", "A rule has %d transitions at most.", TRANSITIONS_MAX);
        enum status st = read_transition(r, e, &transition);
        if (st != ST_OK) return st;
        transition_put(&r->transitions, &transition);
        r->rule.flags |= RULE_HAS_TRANSITIONS;
    }
    r->rule.transitions = buf_view(&r->transitions);
    return ST_OK;
}

static enum status read_actions(struct reading *r, const struct s3_element *source)
{
    struct lifecycle_rule *rule = &r->rule;
    const struct s3_element *current = s3_xml_child(source, "Expiration");
    const struct s3_element *old = s3_xml_child(source, "NoncurrentVersionExpiration");
    const struct s3_element *uploads = s3_xml_child(source, "AbortIncompleteMultipartUpload");
    enum status st = read_transitions(r, source);
    if (st == ST_OK && current == NULL && old == NULL && uploads == NULL && rule->transitions.n == 0)
        return refuse(r, "InvalidRequest", "A rule needs an action.");
    if (st == ST_OK && current != NULL) st = read_expiration(r, current);
    if (st == ST_OK && old != NULL)
        st = read_days(r, old, "NoncurrentDays", "NoncurrentDays NewerNoncurrentVersions", &rule->noncurrent_days);
    if (st == ST_OK && old != NULL)
        st = read_number(r, old, "NewerNoncurrentVersions", 0, LIFECYCLE_KEPT_MAX, &rule->noncurrent_kept);
    if (st == ST_OK && uploads != NULL)
        st = read_days(r, uploads, "DaysAfterInitiation", "DaysAfterInitiation", &rule->upload_days);
    bool by_content = rule->tags.n != 0 || (rule->flags & (RULE_HAS_SIZE_ABOVE | RULE_HAS_SIZE_BELOW)) != 0;
    if (st == ST_OK && by_content && (uploads != NULL || (rule->flags & RULE_EXPIRES_MARKERS) != 0))
        return refuse(r, "InvalidRequest", "A rule for uploads or delete markers can't filter by tag or size.");
    return st;
}

static enum status read_rule(struct reading *r, const struct s3_element *source)
{
    const char *id = s3_xml_child_text(source, "ID"), *status = s3_xml_child_text(source, "Status");
    const struct s3_element *filter = s3_xml_child(source, "Filter");
    enum status st = s3_xml_check(
        source, "ID Status Prefix Filter Expiration NoncurrentVersionExpiration AbortIncompleteMultipartUpload",
        "Transition NoncurrentVersionTransition", r->err);
    if (st != ST_OK) return st;
    if (status == NULL || !s3_is_among(status, "Enabled Disabled"))
        return refuse(r, "MalformedXML", "A rule's Status must be Enabled or Disabled.");
    if (filter != NULL && s3_xml_child(source, "Prefix") != NULL)
        return refuse(r, "MalformedXML", "A rule has either a Prefix or a Filter.");
    if (id != NULL && strlen(id) > ID_BYTES_MAX)
        return refuse(r, "InvalidArgument", "A rule's ID has %d bytes at most.", ID_BYTES_MAX);
    buf_clear(&r->tags);
    r->rule = (struct lifecycle_rule){.flags = strcmp(status, "Enabled") == 0 ? RULE_ENABLED : 0,
                                      .id = bytes_str(id != NULL ? id : "")};
    st = filter != NULL ? read_filter(r, filter) : read_prefix(r, source);
    return st == ST_OK ? read_actions(r, source) : st;
}

static bool has_id(struct bytes rules, struct bytes id)
{
    for (struct lifecycle_rule rule; lifecycle_next(&rules, &rule);)
        if (bytes_equal(rule.id, id)) return true;
    return false;
}

enum status s3_rules_parse(const struct s3_element *root, struct buf *out, const char **out_code, struct error *err)
{
    struct reading r = {.code = "MalformedXML", .err = err};
    size_t count = 0;
    char made_id[32];
    enum status st = root->first_child != NULL ? s3_xml_check(root, "", "Rule", err)
                                               : refuse(&r, "MalformedXML", "There is no Rule.");
    for (const struct s3_element *source = root->first_child; st == ST_OK && source != NULL; source = source->next) {
        st = read_rule(&r, source);
        snprintf(made_id, sizeof made_id, "unnamed-rule-%zu", ++count);
        if (r.rule.id.n == 0) r.rule.id = bytes_str(made_id);
        if (st == ST_OK && has_id(buf_view(out), r.rule.id))
            st = refuse(&r, "InvalidArgument", "Two rules have the same ID.");
        if (st == ST_OK) lifecycle_put(out, &r.rule);
        if (st == ST_OK && (count > RULES_MAX || out->n > RULES_BYTES_MAX))
            st = refuse(&r, "InvalidRequest", "A bucket has %d rules at most, with 128 KiB of IDs and filters.",
                        RULES_MAX);
    }
    buf_deinit(&r.tags);
    buf_deinit(&r.transitions);
    *out_code = r.code;
    return st;
}

/* ---- writing ---- */

static void put_bytes(struct buf *xml, const char *name, struct bytes text)
{
    struct buf copy = {0};
    s3_xml_text(xml, name, s3_terminated(text, &copy));
    buf_deinit(&copy);
}

static void put_filter(const struct lifecycle_rule *rule, struct buf *xml)
{
    struct buf tags = {0};
    if ((rule->flags & RULE_HAS_FILTER) != 0) s3_xml_open(xml, "Filter");
    if ((rule->flags & RULE_HAS_AND) != 0) s3_xml_open(xml, "And");
    if ((rule->flags & RULE_HAS_PREFIX) != 0) put_bytes(xml, "Prefix", rule->prefix);
    if (rule->tags.n != 0 && http_query_pairs(rule->tags, &tags, NULL) == ST_OK) s3_xml_tags(xml, buf_view(&tags));
    if ((rule->flags & RULE_HAS_SIZE_ABOVE) != 0) s3_xml_number(xml, "ObjectSizeGreaterThan", rule->size_above);
    if ((rule->flags & RULE_HAS_SIZE_BELOW) != 0) s3_xml_number(xml, "ObjectSizeLessThan", rule->size_below);
    if ((rule->flags & RULE_HAS_AND) != 0) s3_xml_close(xml, "And");
    if ((rule->flags & RULE_HAS_FILTER) != 0) s3_xml_close(xml, "Filter");
    buf_deinit(&tags);
}

static void put_transitions(struct bytes list, struct buf *xml)
{
    for (struct transition t; transition_next(&list, &t);) {
        const char *name = t.is_of_noncurrent ? "NoncurrentVersionTransition" : "Transition";
        s3_xml_open(xml, name);
        if (t.has_date) s3_xml_time(xml, "Date", t.when);
        else s3_xml_number(xml, t.is_of_noncurrent ? "NoncurrentDays" : "Days", t.when);
        if (t.noncurrent_kept != 0) s3_xml_number(xml, "NewerNoncurrentVersions", t.noncurrent_kept);
        s3_xml_text(xml, "StorageClass", class_name(t.to));
        s3_xml_close(xml, name);
    }
}

static void put_actions(const struct lifecycle_rule *rule, struct buf *xml)
{
    put_transitions(rule->transitions, xml);
    if (rule->days != 0 || (rule->flags & (RULE_HAS_DATE | RULE_NAMES_MARKERS)) != 0) {
        s3_xml_open(xml, "Expiration");
        if (rule->days != 0) s3_xml_number(xml, "Days", rule->days);
        if ((rule->flags & RULE_HAS_DATE) != 0) s3_xml_time(xml, "Date", rule->date_ms);
        if ((rule->flags & RULE_NAMES_MARKERS) != 0)
            s3_xml_flag(xml, "ExpiredObjectDeleteMarker", (rule->flags & RULE_EXPIRES_MARKERS) != 0);
        s3_xml_close(xml, "Expiration");
    }
    if (rule->noncurrent_days != 0) {
        s3_xml_open(xml, "NoncurrentVersionExpiration");
        s3_xml_number(xml, "NoncurrentDays", rule->noncurrent_days);
        if (rule->noncurrent_kept != 0) s3_xml_number(xml, "NewerNoncurrentVersions", rule->noncurrent_kept);
        s3_xml_close(xml, "NoncurrentVersionExpiration");
    }
    if (rule->upload_days != 0) {
        s3_xml_open(xml, "AbortIncompleteMultipartUpload");
        s3_xml_number(xml, "DaysAfterInitiation", rule->upload_days);
        s3_xml_close(xml, "AbortIncompleteMultipartUpload");
    }
}

void s3_rules_put_xml(struct bytes rules, struct buf *xml)
{
    for (struct lifecycle_rule rule; lifecycle_next(&rules, &rule);) {
        s3_xml_open(xml, "Rule");
        put_bytes(xml, "ID", rule.id);
        put_filter(&rule, xml);
        s3_xml_text(xml, "Status", (rule.flags & RULE_ENABLED) != 0 ? "Enabled" : "Disabled");
        put_actions(&rule, xml);
        s3_xml_close(xml, "Rule");
    }
}
