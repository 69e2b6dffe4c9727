/* s3_condition.c - the patterns and conditions of bucket policies.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/s3/s3_condition.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "base/ip_range.h"
#include "base/pairs.h"
#include "wire/s3/s3_text.h"

enum { STEPS_MAX = 1 << 20 };
enum { ANY_RUN = 0xff, ANY_CHARACTER = 0xfe }; /* the wildcards of an expanded pattern: no UTF-8 text has these bytes */

#define USER_VARIABLE "${aws:username}"

/* ---- patterns ---- */

static bool is_escape(const char *text)
{
    return s3_has_prefix(text, "${*}") || s3_has_prefix(text, "${?}") || s3_has_prefix(text, "${$}");
}
static bool is_user_variable(const char *text) { return strncasecmp(text, USER_VARIABLE, strlen(USER_VARIABLE)) == 0; }

enum status s3_check_variables(const char *pattern, struct error *err)
{
    for (const char *at = pattern; (at = strstr(at, "${")) != NULL; at += 3)
        if (!is_escape(at) && !is_user_variable(at))
            return error_set(err, ST_INVALID, "The only policy variable is " USER_VARIABLE ", not '%.40s'.", at);
    return ST_OK;
}

/* False: the pattern names the user, and there is none. */
static bool expand(struct s3_matcher *m, const char *pattern, bool wildcards)
{
    buf_clear(&m->pattern);
    for (const char *at = pattern; *at != 0; at++) {
        bool is_variable = m->has_variables && *at == '$';
        if (is_variable && is_escape(at)) {
            buf_put_u8(&m->pattern, (uint8_t)at[2]);
            at += 3;
        } else if (is_variable && is_user_variable(at)) {
            if (m->facts->user == NULL) return false;
            buf_put_bytes(&m->pattern, bytes_str(m->facts->user));
            at += strlen(USER_VARIABLE) - 1;
        } else if (wildcards && (*at == '*' || *at == '?')) {
            buf_put_u8(&m->pattern, *at == '*' ? ANY_RUN : ANY_CHARACTER);
        } else {
            buf_put_u8(&m->pattern, (uint8_t)*at);
        }
    }
    buf_put_u8(&m->pattern, 0);
    return true;
}

static const uint8_t *next_character(const uint8_t *text)
{
    for (text++; (*text & 0xc0) == 0x80;) text++;
    return text;
}

bool s3_match(struct s3_matcher *m, const char *pattern, const char *text, unsigned flags)
{
    if (!expand(m, pattern, (flags & MATCH_WILDCARDS) != 0)) return false;
    const uint8_t *p = m->pattern.p, *t = (const uint8_t *)text, *after_run = NULL, *run_end = NULL;
    while (*t != 0) {
        const uint8_t *from = t;
        if (*p == ANY_RUN) {
            after_run = ++p;
            run_end = t;
        } else if (*p == ANY_CHARACTER) {
            p++;
            t = next_character(t);
        } else if (*p == *t || ((flags & MATCH_ANY_CASE) != 0 && tolower(*p) == tolower(*t))) {
            p++;
            t++;
        } else if (after_run != NULL) {
            p = after_run;
            t = run_end = next_character(run_end);
        } else {
            return false;
        }
        m->steps += t > from ? (size_t)(t - from) : 1;
        m->exhausted = m->steps > STEPS_MAX;
        if (m->exhausted) return false;
    }
    while (*p == ANY_RUN) p++;
    return *p == 0;
}

enum status s3_values_of(const struct s3_json *node, struct arena *arena, struct s3_values *out, struct error *err)
{
    bool is_list = node->kind == JSON_KIND_ARRAY;
    *out = (struct s3_values){0};
    for (const struct s3_json *item = is_list ? node->first : node; item != NULL; item = is_list ? item->next : NULL) {
        if (item->kind == JSON_KIND_NULL || item->kind >= JSON_KIND_ARRAY)
            return error_set(err, ST_INVALID, "'%.80s' must be a string or a list of strings.", node->key);
        out->items = arena_grow(arena, out->items, out->count, sizeof *out->items);
        out->items[out->count++] = item->text;
    }
    return out->count != 0 ? ST_OK : error_set(err, ST_INVALID, "'%.80s' must not be an empty list.", node->key);
}

/* ---- networks ---- */

static bool network_has(const char *text, const char *address)
{
    struct ip_range network, host;
    return ip_range_parse(bytes_str(text), &network) && ip_range_parse(bytes_str(address), &host) &&
           ip_range_has(&network, &host);
}

/* ---- operators and keys ---- */

enum operand { OF_TEXT, OF_NUMBER, OF_DATE, OF_TRUTH, OF_ADDRESS, OF_ABSENCE };
enum order { BELOW = 1, SAME = 2, ABOVE = 4 };

static const struct test {
    const char *name;
    enum operand operand;
    unsigned how; /* enum s3_match_flag for text; else the set of enum order that passes */
    bool negated;
} tests[] = {
    {"StringEquals", OF_TEXT, 0},
    {"StringNotEquals", OF_TEXT, 0, true},
    {"StringEqualsIgnoreCase", OF_TEXT, MATCH_ANY_CASE},
    {"StringNotEqualsIgnoreCase", OF_TEXT, MATCH_ANY_CASE, true},
    {"StringLike", OF_TEXT, MATCH_WILDCARDS},
    {"StringNotLike", OF_TEXT, MATCH_WILDCARDS, true},
    {"NumericEquals", OF_NUMBER, SAME},
    {"NumericNotEquals", OF_NUMBER, SAME, true},
    {"NumericLessThan", OF_NUMBER, BELOW},
    {"NumericLessThanEquals", OF_NUMBER, BELOW | SAME},
    {"NumericGreaterThan", OF_NUMBER, ABOVE},
    {"NumericGreaterThanEquals", OF_NUMBER, ABOVE | SAME},
    {"DateEquals", OF_DATE, SAME},
    {"DateNotEquals", OF_DATE, SAME, true},
    {"DateLessThan", OF_DATE, BELOW},
    {"DateLessThanEquals", OF_DATE, BELOW | SAME},
    {"DateGreaterThan", OF_DATE, ABOVE},
    {"DateGreaterThanEquals", OF_DATE, ABOVE | SAME},
    {"Bool", OF_TRUTH, SAME},
    {"IpAddress", OF_ADDRESS, SAME},
    {"NotIpAddress", OF_ADDRESS, SAME, true},
    {"Null", OF_ABSENCE, SAME},
};

enum source { FROM_FACT, FROM_HEADER, FROM_EXISTING_TAG, FROM_REQUEST_TAG, FROM_TRANSPORT, FROM_CLOCK, FROM_EPOCH };

/* A name that ends in a slash is followed by a tag's key. */
static const struct key {
    const char *name;
    enum source source;
    size_t offset; /* of the fact */
} keys[] = {
    {"aws:SourceIp", FROM_FACT, offsetof(struct s3_facts, source_ip)},
    {"aws:username", FROM_FACT, offsetof(struct s3_facts, user)},
    {"aws:Referer", FROM_FACT, offsetof(struct s3_facts, referer)},
    {"aws:UserAgent", FROM_FACT, offsetof(struct s3_facts, user_agent)},
    {"aws:SecureTransport", FROM_TRANSPORT},
    {"aws:CurrentTime", FROM_CLOCK},
    {"aws:EpochTime", FROM_EPOCH},
    {"s3:VersionId", FROM_FACT, offsetof(struct s3_facts, version_id)},
    {"s3:prefix", FROM_FACT, offsetof(struct s3_facts, prefix)},
    {"s3:delimiter", FROM_FACT, offsetof(struct s3_facts, delimiter)},
    {"s3:max-keys", FROM_FACT, offsetof(struct s3_facts, max_keys)},
    {"s3:x-amz-copy-source", FROM_FACT, offsetof(struct s3_facts, copy_source)},
    {"s3:x-amz-acl", FROM_FACT, offsetof(struct s3_facts, acl)},
    {"s3:x-amz-metadata-directive", FROM_HEADER},
    {"s3:x-amz-storage-class", FROM_HEADER},
    {"s3:x-amz-server-side-encryption", FROM_HEADER},
    {"s3:ExistingObjectTag/", FROM_EXISTING_TAG},
    {"s3:RequestObjectTag/", FROM_REQUEST_TAG},
};

struct s3_condition {
    const struct test *test;
    bool if_exists;
    const struct key *key;
    const char *tag;
    struct s3_values values;
    struct s3_condition *next;
};

/* A date is seconds since 1970, or has the form of ISO 8601. */
static bool parse_ordered(enum operand operand, const char *text, uint64_t *out)
{
    if (operand == OF_TRUTH || operand == OF_ABSENCE) {
        *out = strcasecmp(text, "true") == 0;
        return *out != 0 || strcasecmp(text, "false") == 0;
    }
    if (s3_parse_count(text, out)) return true;
    if (operand != OF_DATE || !s3_parse_iso_time(text, out)) return false;
    *out /= 1000;
    return true;
}

static enum status check_value(const struct s3_condition *c, const char *value, bool has_variables, struct error *err)
{
    struct ip_range network;
    uint64_t number;
    if (c->test->operand == OF_TEXT) return has_variables ? s3_check_variables(value, err) : ST_OK;
    if (c->test->operand == OF_ADDRESS ? ip_range_parse(bytes_str(value), &network)
                                       : parse_ordered(c->test->operand, value, &number))
        return ST_OK;
    return error_set(err, ST_INVALID, "'%.80s' is not a valid value for %s.", value, c->test->name);
}

static enum status find_test(const char *name, struct s3_condition *c, struct error *err)
{
    for (c->test = tests; c->test < tests + ARRAY_COUNT(tests); c->test++) {
        if (!s3_has_prefix(name, c->test->name)) continue;
        const char *rest = name + strlen(c->test->name);
        c->if_exists = c->test->operand != OF_ABSENCE && strcmp(rest, "IfExists") == 0;
        if (*rest == 0 || c->if_exists) return ST_OK;
    }
    return error_set(err, ST_INVALID, "Cairn does not support the condition operator '%.80s'.", name);
}

static enum status find_key(const char *name, struct s3_condition *c, struct error *err)
{
    for (c->key = keys; c->key < keys + ARRAY_COUNT(keys); c->key++) {
        size_t length = strlen(c->key->name);
        if (strncasecmp(name, c->key->name, length) != 0) continue;
        c->tag = name + length;
        if ((name[length - 1] == '/') == (*c->tag != 0)) return ST_OK;
    }
    return error_set(err, ST_INVALID, "Cairn does not support the condition key '%.80s'.", name);
}

enum status s3_conditions_parse(const struct s3_json *block, bool has_variables, struct arena *arena,
                                struct s3_condition **out, struct error *err)
{
    if (block->kind != JSON_KIND_OBJECT) return error_set(err, ST_INVALID, "Condition must be an object.");
    for (const struct s3_json *group = block->first; group != NULL; group = group->next) {
        if (group->kind != JSON_KIND_OBJECT || group->first == NULL)
            return error_set(err, ST_INVALID, "'%.80s' must be an object with condition keys.", group->key);
        for (const struct s3_json *member = group->first; member != NULL; member = member->next) {
            struct s3_condition *c = ARENA_NEW(arena, struct s3_condition);
            enum status st = find_test(group->key, c, err);
            if (st == ST_OK) st = find_key(member->key, c, err);
            if (st == ST_OK) st = s3_values_of(member, arena, &c->values, err);
            for (size_t i = 0; st == ST_OK && i < c->values.count; i++)
                st = check_value(c, c->values.items[i], has_variables, err);
            if (st != ST_OK) return st;
            c->next = *out;
            *out = c;
        }
    }
    return ST_OK;
}

/* ---- judging ---- */

static const char *value_of_key(const struct s3_condition *c, const struct s3_facts *facts, char room[32])
{
    switch (c->key->source) {
    case FROM_FACT: return *(const char *const *)((const char *)facts + c->key->offset);
    case FROM_HEADER: return pairs_get(facts->headers, c->key->name + strlen("s3:"));
    case FROM_EXISTING_TAG: return pairs_get(facts->existing_tags, c->tag);
    case FROM_REQUEST_TAG: return pairs_get(facts->request_tags, c->tag);
    case FROM_TRANSPORT: return facts->is_secure ? "true" : "false";
    case FROM_CLOCK: s3_format_time(facts->now_ms, room); break;
    case FROM_EPOCH: room[u64_to_text(facts->now_ms / 1000, room)] = 0; break;
    }
    return room;
}

static bool passes(struct s3_matcher *m, const struct test *test, const char *wanted, const char *actual)
{
    uint64_t a, b;
    if (test->operand == OF_TEXT) return s3_match(m, wanted, actual, test->how);
    m->steps += strlen(actual);
    m->exhausted = m->steps > STEPS_MAX;
    if (test->operand == OF_ADDRESS) return network_has(wanted, actual);
    if (!parse_ordered(test->operand, actual, &a) || !parse_ordered(test->operand, wanted, &b)) return false;
    return (test->how & (a < b ? BELOW : a == b ? SAME : ABOVE)) != 0;
}

/* A key that the request lacks equals nothing, so it passes a negated operator. */
static bool holds(struct s3_matcher *m, const struct s3_condition *c)
{
    char room[32];
    const char *actual = value_of_key(c, m->facts, room);
    if (c->test->operand == OF_ABSENCE) actual = actual == NULL ? "true" : "false";
    if (actual == NULL) return c->if_exists || c->test->negated;
    for (size_t i = 0; i < c->values.count && !m->exhausted; i++)
        if (passes(m, c->test, c->values.items[i], actual)) return !c->test->negated;
    return c->test->negated;
}

bool s3_conditions_hold(struct s3_matcher *m, const struct s3_condition *list)
{
    while (list != NULL && ((m->facts->is_job && strcmp(list->key->name, "aws:SourceIp") == 0) || holds(m, list)))
        list = list->next;
    return list == NULL;
}

bool s3_conditions_use_key(const struct s3_condition *list, const char *key)
{
    while (list != NULL && strcmp(list->key->name, key) != 0) list = list->next;
    return list != NULL;
}

bool s3_conditions_name_user(const struct s3_condition *list, const char *user)
{
    for (; list != NULL; list = list->next)
        for (size_t i = 0; strcmp(list->key->name, "aws:username") == 0 && i < list->values.count; i++)
            if (strcmp(list->values.items[i], user) == 0) return true;
    return false;
}

static bool confines(const struct s3_condition *c)
{
    struct ip_range network;
    if (c->test->negated || c->if_exists) return false;
    if (strcmp(c->key->name, "aws:username") == 0) return c->test->operand == OF_TEXT;
    if (strcmp(c->key->name, "aws:SourceIp") != 0 || c->test->operand != OF_ADDRESS) return false;
    for (size_t i = 0; i < c->values.count; i++)
        if (!ip_range_parse(bytes_str(c->values.items[i]), &network) || network.bits < (network.is_v4 ? 96 + 8 : 32))
            return false;
    return true;
}

bool s3_conditions_confine(const struct s3_condition *list)
{
    while (list != NULL && !confines(list)) list = list->next;
    return list != NULL;
}
