/* s3_form.c - reads an HTML form that uploads a file, and checks it against its policy.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/s3/s3_form.h"

#include <ctype.h>
#include <stdio.h>
#include <strings.h>

#include "base/base64.h"
#include "base/pairs.h"
#include "wire/s3/s3_json.h"
#include "wire/s3/s3_text.h"

enum { HEAD_BYTES_MAX = 64 * 1024, FIELDS_MAX = 100, BOUNDARY_MAX = 70 };

/* ---- the body ---- */

/* Finds a parameter in `form-data; name="a"; filename=b`, and makes `out` its value with a zero. As browsers write them,
 * quoted values have no escapes. */
static bool find_parameter(const char *header, const char *name, struct buf *out)
{
    for (const char *at = strchr(header, ';'); at != NULL; at = strchr(at, ';')) {
        at += strspn(at, "; \t");
        struct bytes key = bytes_of(at, strcspn(at, "=;"));
        at += key.n;
        if (*at != '=') continue;
        bool quoted = *++at == '"';
        struct bytes value = bytes_of(at + quoted, strcspn(at + quoted, quoted ? "\"" : "; \t"));
        at += quoted + value.n;
        if (bytes_equal_nocase(key, name)) return s3_terminated(value, out) != NULL;
    }
    return false;
}

enum status s3_form_init(struct s3_form *form, const char *content_type, struct error *err)
{
    *form = (struct s3_form){0};
    if (!bytes_equal_nocase(bytes_of(content_type, strcspn(content_type, "; \t")), "multipart/form-data") ||
        !find_parameter(content_type, "boundary", &form->name) || form->name.n < 2 || form->name.n > BOUNDARY_MAX + 1)
        return error_set(err, ST_INVALID, "A POST to a bucket must be multipart/form-data, with a boundary.");
    snprintf(form->delimiter, sizeof form->delimiter, "\r\n--%s", (const char *)form->name.p);
    buf_put_bytes(&form->pending, BYTES_LIT("\r\n")); /* the first delimiter has no line before it */
    return ST_OK;
}

void s3_form_deinit(struct s3_form *form)
{
    buf_deinit(&form->fields);
    buf_deinit(&form->filename);
    buf_deinit(&form->name);
    buf_deinit(&form->pending);
}

static struct bytes unused(const struct s3_form *form)
{
    return bytes_of(form->pending.p + form->used, form->pending.n - form->used);
}

/* `lines` begins with the rest of the delimiter's line. */
static enum status begin_part(struct s3_form *form, struct bytes lines, struct error *err)
{
    static const char disposition[] = "\r\ncontent-disposition:";
    struct buf copy = {0};
    s3_terminated(lines, &copy);
    char *header = strcasestr((char *)copy.p, disposition);
    if (header != NULL) header[2 + strcspn(header + 2, "\r")] = 0;
    bool named = header != NULL && find_parameter(header, "name", &form->name);
    if (named && !find_parameter(header, "filename", &form->filename)) s3_terminated(BYTES_LIT(""), &form->filename);
    buf_deinit(&copy);
    if (!named) return error_set(err, ST_INVALID, "A part of the form has no name.");
    for (size_t i = 0; i < form->name.n; i++) form->name.p[i] = (uint8_t)tolower(form->name.p[i]);
    form->state = strcmp((const char *)form->name.p, "file") == 0 ? FORM_IN_FILE : FORM_IN_FIELD;
    return ST_OK;
}

static enum status add_field(struct s3_form *form, struct bytes value, struct error *err)
{
    const char *name = (const char *)form->name.p;
    if (pairs_get(buf_view(&form->fields), name) != NULL)
        return error_set(err, ST_INVALID, "The form has the field '%.80s' twice.", name);
    if (pairs_count(buf_view(&form->fields)) == FIELDS_MAX)
        return error_set(err, ST_INVALID, "The form has more than %d fields.", FIELDS_MAX);
    buf_put_bytes(&form->fields, buf_view(&form->name));
    buf_put_bytes(&form->fields, value);
    buf_put_u8(&form->fields, 0);
    return ST_OK;
}

enum status s3_form_feed(struct s3_form *form, struct bytes input, struct error *err)
{
    enum status st = ST_OK;
    buf_consume(&form->pending, form->used);
    form->used = 0;
    if (form->state != FORM_ENDED) buf_put_bytes(&form->pending, input);
    while (st == ST_OK && form->state < FORM_IN_FILE) {
        const char *mark = form->state == FORM_IN_HEADERS ? "\r\n\r\n" : form->delimiter;
        struct bytes text = unused(form);
        size_t room = HEAD_BYTES_MAX - form->head_bytes;
        const uint8_t *end = memmem(text.p, MIN(text.n, room), mark, strlen(mark));
        if (end == NULL)
            return text.n < room ? ST_OK : error_set(err, ST_INVALID, "More than 64 KiB stand before the form's file.");
        text.n = (size_t)(end - text.p);
        form->used += text.n + strlen(mark);
        form->head_bytes += text.n + strlen(mark);
        if (memchr(text.p, 0, text.n) != NULL)
            return error_set(err, ST_INVALID, "A field of the form holds a zero byte.");
        if (form->state == FORM_IN_FIELD) st = add_field(form, text, err);
        if (form->state == FORM_IN_HEADERS) st = begin_part(form, text, err);
        else form->state = FORM_IN_HEADERS;
    }
    return st;
}

struct bytes s3_form_take(struct s3_form *form)
{
    struct bytes data = unused(form);
    size_t length = strlen(form->delimiter);
    if (form->state != FORM_IN_FILE) return (struct bytes){0};
    const uint8_t *end = memmem(data.p, data.n, form->delimiter, length);
    if (end != NULL) form->state = FORM_ENDED;
    data.n = end != NULL ? (size_t)(end - data.p) : data.n - MIN(data.n, length - 1); /* a delimiter may have begun */
    form->used += data.n;
    return data;
}

/* ---- the policy ---- */

struct checking {
    struct bytes fields;
    bool covered[FIELDS_MAX + 1]; /* by the position of the field */
    const char *failed;           /* the name of the first field that does not meet its condition */
    struct form_limits limits;
};

/* A content type may be a list, of which a browser believes the last item. */
static bool starts_with(const char *name, const char *value, const char *prefix)
{
    if (!s3_has_prefix(value, prefix)) return false;
    for (const char *comma = value; strcasecmp(name, "content-type") == 0 && (comma = strchr(comma, ',')) != NULL;)
        if (!s3_has_prefix(comma += 1 + strspn(comma + 1, " "), prefix)) return false;
    return true;
}

static void check_field(struct checking *c, const char *name, const char *wanted, bool is_prefix)
{
    struct bytes fields = c->fields;
    const char *value = "";
    struct pair field;
    for (size_t i = 0; i < ARRAY_COUNT(c->covered) && pairs_next(&fields, &field); i++) {
        if (strcasecmp(field.name, name) != 0) continue;
        c->covered[i] = true;
        value = field.value;
    }
    if (c->failed == NULL && !(is_prefix ? starts_with(name, value, wanted) : strcmp(value, wanted) == 0))
        c->failed = name;
}

static bool is_scalar(const struct s3_json *node)
{
    return node->kind != JSON_KIND_NULL && node->kind < JSON_KIND_ARRAY;
}

/* False: it is no condition. */
static bool check_condition(struct checking *c, const struct s3_json *condition)
{
    const struct s3_json *first = condition->first, *second = first != NULL ? first->next : NULL;
    const struct s3_json *third = second != NULL ? second->next : NULL;
    struct form_limits range;
    if (condition->kind == JSON_KIND_OBJECT) {
        if (first == NULL || second != NULL || !is_scalar(first)) return false;
        check_field(c, first->key, first->text, false);
        return true;
    }
    if (third == NULL || third->next != NULL || !is_scalar(third)) return false;
    if (strcasecmp(first->text, "content-length-range") == 0) {
        if (!s3_parse_count(second->text, &range.bytes_min) || !s3_parse_count(third->text, &range.bytes_max))
            return false;
        c->limits = (struct form_limits){MAX(c->limits.bytes_min, range.bytes_min),
                                         MIN(c->limits.bytes_max, range.bytes_max)};
        return true;
    }
    bool is_prefix = strcasecmp(first->text, "starts-with") == 0;
    if (second->text[0] != '$' || (!is_prefix && strcasecmp(first->text, "eq") != 0)) return false;
    check_field(c, second->text + 1, third->text, is_prefix);
    return true;
}

/* A checksum can only make an upload fail. */
static bool needs_condition(const char *name)
{
    return !s3_is_among(name, "policy signature awsaccesskeyid x-amz-signature") && !s3_has_prefix(name, "x-ignore-") &&
           !s3_has_prefix(name, "x-amz-checksum-");
}

static enum status check_document(struct checking *c, const struct s3_json *root, uint64_t now_ms, struct error *err)
{
    const struct s3_json *expiration = s3_json_member(root, "expiration"),
                         *conditions = s3_json_member(root, "conditions");
    uint64_t expires_ms;
    size_t count = 0;
    if (expiration == NULL || conditions == NULL || root->first->next->next != NULL ||
        conditions->kind != JSON_KIND_ARRAY || !s3_parse_iso_time(expiration->text, &expires_ms))
        return error_set(err, ST_INVALID,
                         "A form's policy has an 'expiration' in ISO 8601, a list of 'conditions', and nothing else.");
    for (const struct s3_json *condition = conditions->first; condition != NULL; condition = condition->next)
        if (++count > (size_t)2 * FIELDS_MAX || !check_condition(c, condition))
            return error_set(err, ST_INVALID, "Condition %zu of the form's policy is malformed, or one too many.",
                             count);
    if (now_ms >= expires_ms) return error_set(err, ST_DENIED, "The form's policy has expired.");
    if (c->failed != NULL)
        return error_set(err, ST_DENIED, "The field '%.80s' does not meet the form's policy.", c->failed);
    struct pair field;
    for (size_t i = 0; pairs_next(&c->fields, &field); i++)
        if (i >= ARRAY_COUNT(c->covered) || (!c->covered[i] && needs_condition(field.name)))
            return error_set(err, ST_DENIED, "The form's policy has no condition for the field '%.80s'.", field.name);
    return ST_OK;
}

enum status s3_form_check_policy(const char *policy, struct bytes fields, uint64_t now_ms, struct form_limits *out,
                                 struct error *err)
{
    struct checking c = {.fields = fields, .limits.bytes_max = UINT64_MAX};
    struct arena arena = {0};
    struct s3_json *root = NULL;
    size_t length = strlen(policy);
    if (length == 0 || length % 4 != 0 || length > HEAD_BYTES_MAX)
        return error_set(err, ST_INVALID, "The form's policy is not in base64.");
    uint8_t *decoded = arena_alloc(&arena, length);
    size_t size;
    if (!base64_parse_lenient(bytes_of(policy, length), decoded, &size)) size = 0; /* which is no JSON either */
    enum status st = s3_json_parse(bytes_of(decoded, size), &arena, &root, err);
    if (st == ST_OK) st = check_document(&c, root, now_ms, err);
    if (st == ST_OK) *out = c.limits;
    arena_deinit(&arena);
    return st;
}
