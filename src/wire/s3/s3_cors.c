/* s3_cors.c - a bucket's CORS rules.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/s3/s3_cors.h"

#include <strings.h>

#include "wire/s3/s3_text.h"

enum { RULES_MAX = 100, RULES_BYTES_MAX = 64 * 1024, VALUE_BYTES_MAX = 255, REQUEST_HEADERS_MAX = 64 };

static const struct {
    enum cors_field field;
    const char *element;
} fields[] = {{CORS_ID, "ID"},
              {CORS_ORIGIN, "AllowedOrigin"},
              {CORS_METHOD, "AllowedMethod"},
              {CORS_HEADER, "AllowedHeader"},
              {CORS_EXPOSE, "ExposeHeader"},
              {CORS_MAX_AGE, "MaxAgeSeconds"}};

static bool is_valid(enum cors_field field, const char *value)
{
    const char *star = strchr(value, '*');
    uint64_t seconds;
    for (const char *c = value; *c != 0; c++)
        if ((uint8_t)*c < ' ') return false;
    if (strlen(value) > VALUE_BYTES_MAX) return false;
    if (field == CORS_METHOD) return s3_is_among(value, "GET PUT POST DELETE HEAD");
    if (field == CORS_MAX_AGE) return s3_parse_count(value, &seconds) && seconds <= INT32_MAX;
    return field == CORS_ID || (value[0] != 0 && (star == NULL || strchr(star + 1, '*') == NULL));
}

static enum status parse_rule(const struct s3_element *rule, struct buf *out, struct error *err)
{
    if (strcmp(rule->name, "CORSRule") != 0 || s3_xml_child(rule, "AllowedOrigin") == NULL ||
        s3_xml_child(rule, "AllowedMethod") == NULL)
        return error_set(err, ST_INVALID, "Each CORSRule needs an AllowedOrigin and an AllowedMethod.");
    enum status st = s3_xml_check(rule, "ID MaxAgeSeconds", "AllowedOrigin AllowedMethod AllowedHeader ExposeHeader",
                                  err);
    for (const struct s3_element *e = rule->first_child; st == ST_OK && e != NULL; e = e->next) {
        size_t i = 0;
        while (i + 1 < ARRAY_COUNT(fields) && strcmp(fields[i].element, e->name) != 0) i++;
        if (!is_valid(fields[i].field, e->text))
            return error_set(err, ST_INVALID, "'%.80s' is not a valid %s.", e->text, e->name);
        buf_printf(out, "%c%s\n", fields[i].field, e->text);
        if (out->n > RULES_BYTES_MAX) return error_set(err, ST_INVALID, "The CORS rules may have 64 KiB at most.");
    }
    buf_put_u8(out, '\n');
    return st;
}

enum status s3_cors_parse(const struct s3_element *root, struct buf *out, struct error *err)
{
    size_t count = 0;
    for (const struct s3_element *rule = root->first_child; rule != NULL && ++count <= RULES_MAX; rule = rule->next) {
        enum status st = parse_rule(rule, out, err);
        if (st != ST_OK) return st;
    }
    buf_put_u8(out, 0);
    return count >= 1 && count <= RULES_MAX ? ST_OK
                                            : error_set(err, ST_INVALID, "A bucket has 1 to %d CORS rules.", RULES_MAX);
}

/* Moves *at past the rule's next value of the field. False at the rule's end. */
static bool next_value(const char **at, enum cors_field field, struct bytes *out)
{
    while (**at != 0 && **at != '\n') {
        const char *line = *at;
        size_t length = strcspn(line, "\n");
        *at += length + (line[length] != 0);
        *out = bytes_of(line + 1, length - 1);
        if (line[0] == (char)field) return true;
    }
    return false;
}

static const char *next_rule(const char *rule)
{
    const char *end = strstr(rule, "\n\n");
    return end != NULL ? end + 2 : "";
}

void s3_cors_put_xml(const char *rules, struct buf *xml)
{
    struct buf text = {0};
    struct bytes value;
    for (const char *rule = rules; *rule != 0; rule = next_rule(rule)) {
        s3_xml_open(xml, "CORSRule");
        for (size_t i = 0; i < ARRAY_COUNT(fields); i++)
            for (const char *at = rule; next_value(&at, fields[i].field, &value);)
                s3_xml_text(xml, fields[i].element, s3_terminated(value, &text));
        s3_xml_close(xml, "CORSRule");
    }
    buf_deinit(&text);
}

static bool same_text(const uint8_t *a, const uint8_t *b, size_t length, bool any_case)
{
    return (any_case ? strncasecmp((const char *)a, (const char *)b, length) : memcmp(a, b, length)) == 0;
}

static bool rule_has(const char *rule, enum cors_field field, struct bytes text, bool wildcards)
{
    bool any_case = field == CORS_HEADER;
    for (struct bytes value; next_value(&rule, field, &value);) {
        const uint8_t *star = memchr(value.p, '*', value.n);
        size_t before = star != NULL ? (size_t)(star - value.p) : value.n,
               after = star != NULL ? value.n - before - 1 : 0;
        if (star != NULL ? !wildcards || text.n < before + after : text.n != before) continue;
        if (same_text(value.p, text.p, before, any_case) &&
            same_text(value.p + value.n - after, text.p + text.n - after, after, any_case))
            return true;
    }
    return false;
}

static bool allows_headers(const char *rule, const char *list)
{
    for (size_t count = 1; *(list += strspn(list, " \t,")) != 0; count++) {
        struct bytes name = bytes_of(list, strcspn(list, " \t,"));
        if (count > REQUEST_HEADERS_MAX || !rule_has(rule, CORS_HEADER, name, true)) return false;
        list += name.n;
    }
    return true;
}

const char *s3_cors_find(const char *rules, const struct cors_request *request)
{
    for (const char *rule = rules; *rule != 0; rule = next_rule(rule))
        if (rule_has(rule, CORS_ORIGIN, bytes_str(request->origin), !request->named_only) &&
            rule_has(rule, CORS_METHOD, bytes_str(request->method), false) && allows_headers(rule, request->headers))
            return rule;
    return NULL;
}

const char *s3_cors_values(const char *rule, enum cors_field field, struct buf *out)
{
    buf_clear(out);
    for (struct bytes value; next_value(&rule, field, &value);)
        buf_printf(out, "%s%.*s", out->n != 0 ? ", " : "", (int)value.n, (const char *)value.p);
    buf_put_u8(out, 0);
    return out->n > 1 ? (const char *)out->p : NULL;
}

bool s3_cors_allows_all_origins(const char *rule) { return rule_has(rule, CORS_ORIGIN, BYTES_LIT(""), true); }
