/* s3_sign.c - reads, verifies and makes AWS signatures.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/s3/s3_sign.h"

#include <ctype.h>
#include <openssl/crypto.h>
#include <stdio.h>
#include <stdlib.h>
#include <strings.h>
#include <time.h>

#include "base/hex.h"
#include "base/mem.h"
#include "wire/http/http_text.h"
#include "wire/s3/s3_endpoint.h"
#include "wire/s3/s3_text.h"

#define V4_ALGORITHM    "AWS4-HMAC-SHA256"
#define PRESIGNED_S_MAX (7u * 24 * 3600)

enum { HEX_BYTES = 2 * DIGEST_BYTES_MAX + 1 };

/* ---- what the request claims ---- */

static bool copy_text(struct bytes text, char *out, size_t max)
{
    if (text.n == 0 || text.n >= max) return false;
    memcpy(out, text.p, text.n);
    out[text.n] = 0;
    return true;
}

/* "KEY/DATE/REGION/SERVICE/aws4_request"; the key itself may hold slashes. */
static bool take_credential(struct bytes text, struct s3_signature *s)
{
    size_t at = text.n, slashes = 0;
    while (at > 0 && slashes < 4) slashes += text.p[--at] == '/';
    return slashes == 4 && copy_text(bytes_of(text.p, at), s->key, sizeof s->key) &&
           copy_text(bytes_of(text.p + at + 1, text.n - at - 1), s->scope, sizeof s->scope) &&
           strcmp(strrchr(s->scope, '/'), "/aws4_request") == 0;
}

/* The value of "Name=value" in a list with commas. */
static struct bytes authorization_field(const char *list, const char *name_and_equals)
{
    while (*(list += strspn(list, " ,")) != 0) {
        size_t n = strcspn(list, " ,"), name_n = strlen(name_and_equals);
        if (s3_has_prefix(list, name_and_equals)) return bytes_of(list + name_n, n - name_n);
        list += n;
    }
    return (struct bytes){0};
}

static struct bytes param(struct bytes params, const char *name)
{
    const char *value = pairs_get(params, name);
    return bytes_str(value != NULL ? value : "");
}

static enum status parse_header(const struct http_head *head, const char *authorization, struct s3_signature *s,
                                struct error *err)
{
    const char *colon = strrchr(authorization, ':'), *date = pairs_get(head->headers, "x-amz-date");
    bool whole = false;
    if (s3_has_prefix(authorization, V4_ALGORITHM " ")) {
        s->kind = S3_SIGNED_V4;
        s->signed_headers = authorization_field(authorization, "SignedHeaders=");
        whole = take_credential(authorization_field(authorization, "Credential="), s) && s->signed_headers.n != 0 &&
                copy_text(authorization_field(authorization, "Signature="), s->value, sizeof s->value);
    } else if (s3_has_prefix(authorization, "AWS ") && colon != NULL) {
        s->kind = S3_SIGNED_V2;
        whole = copy_text(bytes_of(authorization + 4, (size_t)(colon - authorization) - 4), s->key, sizeof s->key) &&
                copy_text(bytes_str(colon + 1), s->value, sizeof s->value);
    }
    if (!whole) return error_set(err, ST_INVALID, "The Authorization header is no AWS signature of version 4 or 2.");
    if (date == NULL) date = pairs_get(head->headers, "date");
    if (date == NULL || !s3_parse_time(date, &s->signed_s))
        return error_set(err, ST_DENIED, "A signed request needs a valid Date or x-amz-date header.");
    return ST_OK;
}

static enum status parse_query_v4(struct bytes params, struct s3_signature *s, struct error *err)
{
    uint64_t lifetime_s;
    s->kind = S3_SIGNED_V4;
    s->signed_headers = param(params, "X-Amz-SignedHeaders");
    if (!bytes_equal(param(params, "X-Amz-Algorithm"), BYTES_LIT(V4_ALGORITHM)) || s->signed_headers.n == 0 ||
        !take_credential(param(params, "X-Amz-Credential"), s) ||
        !copy_text(param(params, "X-Amz-Signature"), s->value, sizeof s->value) ||
        !s3_parse_time((const char *)param(params, "X-Amz-Date").p, &s->signed_s))
        return error_set(
            err, ST_INVALID,
            "A presigned URL needs valid X-Amz-Algorithm, X-Amz-Credential, X-Amz-Date, X-Amz-SignedHeaders and X-Amz-Signature parameters.");
    if (!s3_parse_count((const char *)param(params, "X-Amz-Expires").p, &lifetime_s) || lifetime_s > PRESIGNED_S_MAX)
        return error_set(err, ST_DENIED, "X-Amz-Expires must be a number of seconds from 0 to %u.", PRESIGNED_S_MAX);
    s->expires_s = s->signed_s + lifetime_s;
    return ST_OK;
}

static enum status parse_query_v2(struct bytes params, struct s3_signature *s, struct error *err)
{
    s->kind = S3_SIGNED_V2;
    if (copy_text(param(params, "AWSAccessKeyId"), s->key, sizeof s->key) &&
        copy_text(param(params, "Signature"), s->value, sizeof s->value) &&
        s3_parse_count((const char *)param(params, "Expires").p, &s->expires_s))
        return ST_OK;
    return error_set(err, ST_INVALID, "A presigned URL needs valid AWSAccessKeyId, Expires and Signature parameters.");
}

enum status s3_signature_parse(const struct http_head *head, struct bytes params, struct s3_signature *out,
                               struct error *err)
{
    const char *authorization = pairs_get(head->headers, "authorization");
    bool query_v4 = pairs_get(params, "X-Amz-Algorithm") != NULL,
         query_v2 = pairs_get(params, "AWSAccessKeyId") != NULL;
    struct s3_signature s = {.presigned = query_v4 || query_v2};
    enum status st = ST_OK;
    if (authorization != NULL && s.presigned)
        st = error_set(err, ST_INVALID, "A request is signed either in its Authorization header or in its query.");
    else if (authorization != NULL) st = parse_header(head, authorization, &s, err);
    else if (query_v4) st = parse_query_v4(params, &s, err);
    else if (query_v2) st = parse_query_v2(params, &s, err);
    if (st == ST_OK) *out = s;
    return st;
}

/* Some signers write a header's name with capitals, as they do the parameters of the signature itself. */
static bool is_query_header(const char *name)
{
    return strncasecmp(name, "x-amz-", strlen("x-amz-")) == 0 &&
           !s3_is_among(name, "X-Amz-Algorithm X-Amz-Content-Sha256 X-Amz-Credential X-Amz-Date X-Amz-Expires "
                              "X-Amz-Security-Token X-Amz-Signature X-Amz-SignedHeaders");
}

void s3_lift_query_headers(struct bytes headers, struct bytes params, struct buf *out)
{
    struct buf name = {0};
    buf_put_bytes(out, headers);
    for (struct pair p; pairs_next(&params, &p);) {
        if (!is_query_header(p.name)) continue;
        buf_clear(&name);
        for (const char *c = p.name; *c != 0; c++) buf_put_u8(&name, (uint8_t)tolower((uint8_t)*c));
        buf_put_u8(&name, 0);
        if (pairs_get(headers, (const char *)name.p) == NULL) pairs_put(out, (const char *)name.p, p.value);
    }
    buf_deinit(&name);
}

/* ---- canonical forms ---- */

static int compare_pairs(const void *a, const void *b)
{
    const struct pair *x = a, *y = b;
    int order = strcmp(x->name, y->name);
    return order != 0 ? order : strcmp(x->value, y->value);
}

/* The caller frees the array. */
static struct pair *sorted_pairs(struct bytes list, size_t *out_count)
{
    struct pair *pairs = mem_alloc((pairs_count(list) + 1) * sizeof *pairs);
    size_t count = 0;
    while (pairs_next(&list, &pairs[count])) count++;
    qsort(pairs, count, sizeof *pairs, compare_pairs);
    *out_count = count;
    return pairs;
}

/* "name:value,value\n". Version 4 squeezes runs of blanks into one. */
static void put_header(struct buf *out, struct bytes headers, struct bytes name, bool squeeze)
{
    char separator = ':';
    buf_put_bytes(out, name);
    for (struct pair h; pairs_next(&headers, &h);) {
        if (!bytes_equal(bytes_str(h.name), name)) continue;
        buf_put_u8(out, (uint8_t)separator);
        separator = ',';
        for (const char *c = h.value; *c != 0; c++)
            if (!squeeze || c[0] != ' ' || c[1] != ' ') buf_put_u8(out, (uint8_t)*c);
    }
    buf_printf(out, "%s\n", separator == ':' ? ":" : "");
}

static bool same_signature(const char *computed, const char *claimed)
{
    return strlen(computed) == strlen(claimed) && CRYPTO_memcmp(computed, claimed, strlen(computed)) == 0;
}

/* ---- version 4 ---- */

void s3_put_query(struct buf *out, struct bytes params)
{
    struct buf encoded = {0};
    for (struct pair p; pairs_next(&params, &p);) {
        if (strcmp(p.name, "X-Amz-Signature") == 0) continue;
        http_escape(p.name, false, &encoded);
        buf_put_u8(&encoded, 0);
        http_escape(p.value, false, &encoded);
        buf_put_u8(&encoded, 0);
    }
    size_t count;
    struct pair *pairs = sorted_pairs(buf_view(&encoded), &count);
    for (size_t i = 0; i < count; i++) buf_printf(out, "%s%s=%s", i > 0 ? "&" : "", pairs[i].name, pairs[i].value);
    mem_free(pairs);
    buf_deinit(&encoded);
}

/* Takes what stands before the next separator off *list. */
static struct bytes take_item(struct bytes *list, char separator)
{
    const uint8_t *end = memchr(list->p, separator, list->n);
    struct bytes item = bytes_of(list->p, end != NULL ? (size_t)(end - list->p) : list->n);
    size_t used = item.n + (end != NULL);
    *list = bytes_of(list->p + used, list->n - used);
    return item;
}

static bool is_signed(const struct s3_signature *s, const char *name)
{
    for (struct bytes list = s->signed_headers; list.n > 0;)
        if (bytes_equal(take_item(&list, ';'), bytes_str(name))) return true;
    return false;
}

/* Otherwise whoever holds a presigned URL for one object could add x-amz-copy-source and read another. */
static bool covers_headers(const struct s3_signature *s, struct bytes headers)
{
    for (struct pair h; pairs_next(&headers, &h);)
        if (s3_has_prefix(h.name, "x-amz-") && strcmp(h.name, "x-amz-content-sha256") != 0 && !is_signed(s, h.name))
            return false;
    return is_signed(s, "host");
}

static struct digest_value request_hash_v4(const struct s3_signature *s, const struct http_head *head,
                                           struct bytes params, bool raw_path)
{
    const char *payload = s->body_hash != NULL ? s->body_hash : pairs_get(head->headers, "x-amz-content-sha256");
    struct buf text = {0};
    buf_printf(&text, "%s\n", head->method);
    if (raw_path) buf_put_bytes(&text, bytes_str(head->raw_path));
    else http_escape(head->path, true, &text);
    buf_put_u8(&text, '\n');
    s3_put_query(&text, params);
    buf_put_u8(&text, '\n');
    for (struct bytes list = s->signed_headers; list.n > 0;)
        put_header(&text, head->headers, take_item(&list, ';'), true);
    buf_put_u8(&text, '\n');
    buf_put_bytes(&text, s->signed_headers);
    buf_printf(&text, "\n%s", payload != NULL ? payload : "UNSIGNED-PAYLOAD");
    struct digest_value hash = digest_of(DIGEST_SHA256, buf_view(&text));
    buf_deinit(&text);
    return hash;
}

void s3_format_date(uint64_t time_s, char out[S3_DATE_BYTES])
{
    time_t seconds = (time_t)time_s;
    struct tm tm;
    if (gmtime_r(&seconds, &tm) == NULL || strftime(out, S3_DATE_BYTES, "%Y%m%dT%H%M%SZ", &tm) == 0) out[0] = 0;
}

static struct digest_value signing_key_v4(const char *secret, struct bytes scope)
{
    struct buf first_key = {0};
    buf_printf(&first_key, "AWS4%s", secret);
    struct digest_value key = digest_hmac(DIGEST_SHA256, buf_view(&first_key), take_item(&scope, '/'));
    while (scope.n > 0) key = digest_hmac(DIGEST_SHA256, digest_view(&key), take_item(&scope, '/'));
    buf_deinit(&first_key);
    return key;
}

/* The string to sign is the algorithm, the time, the scope, the lines of `middle` and a hash. */
static void sign_v4(const struct s3_signature *s, const char *algorithm, const char *middle, struct digest_value hash,
                    char out_hex[HEX_BYTES])
{
    char when[S3_DATE_BYTES], text[512];
    s3_format_date(s->signed_s, when);
    hex_format(digest_view(&hash), out_hex);
    snprintf(text, sizeof text, "%s\n%s\n%s\n%s%s", algorithm, when, s->scope, middle, out_hex);
    struct digest_value signature = digest_hmac(DIGEST_SHA256, digest_view(&s->signing_key), bytes_str(text));
    hex_format(digest_view(&signature), out_hex);
}

void s3_put_authorization(struct buf *out, const struct s3_signer *signer, const struct http_head *head,
                          struct bytes params, uint64_t time_s)
{
    struct s3_signature s = {.kind = S3_SIGNED_V4, .signed_s = time_s};
    char when[S3_DATE_BYTES], hex[HEX_BYTES];
    struct buf names = {0};
    size_t count;
    struct pair *headers = sorted_pairs(head->headers, &count);
    for (size_t i = 0; i < count; i++) buf_printf(&names, "%s%s", i > 0 ? ";" : "", headers[i].name);
    mem_free(headers);
    s3_format_date(time_s, when);
    snprintf(s.scope, sizeof s.scope, "%.8s/%s/%s/aws4_request", when, signer->region,
             signer->service != NULL ? signer->service : "s3");
    s.signed_headers = buf_view(&names);
    s.signing_key = signing_key_v4(signer->secret, bytes_str(s.scope));
    ASSERT(covers_headers(&s, head->headers));
    sign_v4(&s, V4_ALGORITHM, "", request_hash_v4(&s, head, params, true), hex);
    buf_printf(out, V4_ALGORITHM " Credential=%s/%s, SignedHeaders=%.*s, Signature=%s", signer->key, s.scope,
               (int)names.n, (const char *)names.p, hex);
    buf_deinit(&names);
}

static bool matches_v4(const struct s3_signature *s, const char *algorithm, const char *middle,
                       struct digest_value hash, const char *claimed)
{
    char when[S3_DATE_BYTES], hex[HEX_BYTES];
    s3_format_date(s->signed_s, when);
    if (strncmp(when, s->scope, 8) != 0) return false;
    sign_v4(s, algorithm, middle, hash, hex);
    return same_signature(hex, claimed);
}

static bool verify_v4(struct s3_signature *s, const struct http_head *head, struct bytes params, const char *secret)
{
    s->signing_key = signing_key_v4(secret, bytes_str(s->scope));
    /* Clients differ in whether they sign the path as they send it or as AWS would encode it. */
    return covers_headers(s, head->headers) &&
           (matches_v4(s, V4_ALGORITHM, "", request_hash_v4(s, head, params, true), s->value) ||
            matches_v4(s, V4_ALGORITHM, "", request_hash_v4(s, head, params, false), s->value));
}

static bool verify_link(struct s3_signature *s, const char *algorithm, const char *line, struct digest_value sha256,
                        const char *claimed)
{
    char middle[160];
    snprintf(middle, sizeof middle, "%s\n%s", s->value, line);
    return matches_v4(s, algorithm, middle, sha256, claimed) &&
           copy_text(bytes_str(claimed), s->value, sizeof s->value);
}

bool s3_signature_verify_chunk(struct s3_signature *s, struct digest_value sha256, const char *claimed)
{
    static const char empty_sha256[] = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855\n";
    return verify_link(s, V4_ALGORITHM "-PAYLOAD", empty_sha256, sha256, claimed);
}

bool s3_signature_verify_trailer(struct s3_signature *s, struct digest_value sha256, const char *claimed)
{
    return verify_link(s, V4_ALGORITHM "-TRAILER", "", sha256, claimed);
}

/* ---- version 2 ---- */

/* Clients leave the newer subresources out of the signature. A link must not: otherwise whoever may put an object by it could
 * also lock the object. */
static bool is_subresource(const char *name, bool in_link)
{
    static const char *const names[] = {"accelerate",     "acl",         "analytics",  "cors",        "delete",
                                        "inventory",      "lifecycle",   "location",   "logging",     "metrics",
                                        "notification",   "object-lock", "partNumber", "policy",      "replication",
                                        "requestPayment", "restore",     "select",     "select-type", "tagging",
                                        "torrent",        "uploadId",    "uploads",    "versionId",   "versioning",
                                        "versions",       "website"};
    for (size_t i = 0; i < ARRAY_COUNT(names); i++)
        if (strcmp(name, names[i]) == 0) return true;
    return s3_has_prefix(name, "response-") ||
           (in_link && s3_is_among(name, "legal-hold ownershipControls policyStatus publicAccessBlock retention"));
}

static bool matches_v2(const struct s3_signature *s, const struct http_head *head, struct bytes params,
                       const char *secret, const char *date, const char *after_path)
{
    struct buf text = {0};
    size_t count;
    char separator = '?', computed[DIGEST_BASE64_MAX];
    buf_printf(&text, "%s\n%s\n%s\n%s\n", head->method, (const char *)param(head->headers, "content-md5").p,
               (const char *)param(head->headers, "content-type").p, date);
    struct pair *pairs = sorted_pairs(head->headers, &count);
    for (size_t i = 0; i < count; i++)
        if (s3_has_prefix(pairs[i].name, "x-amz-") && (i == 0 || strcmp(pairs[i].name, pairs[i - 1].name) != 0))
            put_header(&text, head->headers, bytes_str(pairs[i].name), false);
    mem_free(pairs);
    buf_printf(&text, "%s%s", head->raw_path, after_path);
    pairs = sorted_pairs(params, &count);
    for (size_t i = 0; i < count; i++) {
        if (!is_subresource(pairs[i].name, s->presigned)) continue;
        buf_printf(&text, "%c%s%s%s", separator, pairs[i].name, pairs[i].value[0] != 0 ? "=" : "", pairs[i].value);
        separator = '&';
    }
    mem_free(pairs);
    struct digest_value signature = digest_hmac(DIGEST_SHA1, bytes_str(secret), buf_view(&text));
    buf_deinit(&text);
    digest_base64(&signature, computed);
    return same_signature(computed, s->value);
}

/* The string to sign has a line "name:value" for each header. A parameter, unlike a header, could hold these separators,
 * and so pass for several headers or for another one. */
static bool query_headers_are_plain(struct bytes params)
{
    for (struct pair p; pairs_next(&params, &p);)
        if (is_query_header(p.name) && (strpbrk(p.name, ":\n") != NULL || strchr(p.value, '\n') != NULL)) return false;
    return true;
}

/* Version 2 does not sign the query as a whole. The x-amz- parameters of a link act as headers, so they are signed as
 * headers: otherwise whoever holds a link for one object could add x-amz-copy-source and read another. */
static bool verify_v2(const struct s3_signature *s, const struct http_head *head, struct bytes params,
                      const char *secret)
{
    const char *date = (const char *)(s->presigned ? param(params, "Expires") : param(head->headers, "date")).p;
    if (!s->presigned && pairs_get(head->headers, "x-amz-date") != NULL) date = "";
    struct s3_endpoint endpoint;
    s3_endpoint_parse(head->raw_path, &endpoint);
    bool bare_bucket = endpoint.rest[0] == 0 ||
                       strchr(endpoint.rest + 1, '/') == NULL; /* boto3 signs "/bucket/" and sends "/bucket" */
    if (s->presigned && !query_headers_are_plain(params)) return false;
    struct http_head lifted = *head;
    struct buf headers = {0};
    s3_lift_query_headers(head->headers, s->presigned ? params : (struct bytes){0}, &headers);
    lifted.headers = buf_view(&headers);
    bool matches = matches_v2(s, &lifted, params, secret, date, "") ||
                   (bare_bucket && matches_v2(s, &lifted, params, secret, date, "/"));
    buf_deinit(&headers);
    return matches;
}

bool s3_signature_verify(struct s3_signature *s, const struct http_head *head, struct bytes params, const char *secret)
{
    ASSERT(s->kind != S3_ANONYMOUS && strlen(secret) <= S3_SECRET_MAX);
    return s->kind == S3_SIGNED_V4 ? verify_v4(s, head, params, secret) : verify_v2(s, head, params, secret);
}

/* ---- forms ---- */

enum status s3_signature_parse_form(struct bytes fields, struct s3_signature *out, struct error *err)
{
    struct s3_signature s = {0};
    bool has_policy = pairs_get(fields, "policy") != NULL, whole = !has_policy;
    if (pairs_get(fields, "x-amz-credential") != NULL || pairs_get(fields, "x-amz-signature") != NULL) {
        s.kind = S3_SIGNED_V4;
        whole = has_policy && bytes_equal(param(fields, "x-amz-algorithm"), BYTES_LIT(V4_ALGORITHM)) &&
                take_credential(param(fields, "x-amz-credential"), &s) &&
                copy_text(param(fields, "x-amz-signature"), s.value, sizeof s.value);
    } else if (pairs_get(fields, "awsaccesskeyid") != NULL || pairs_get(fields, "signature") != NULL) {
        s.kind = S3_SIGNED_V2;
        whole = has_policy && copy_text(param(fields, "awsaccesskeyid"), s.key, sizeof s.key) &&
                copy_text(param(fields, "signature"), s.value, sizeof s.value);
    }
    if (!whole)
        return error_set(
            err, ST_INVALID,
            "A signed form has a policy, and either x-amz-algorithm, x-amz-credential and x-amz-signature, or AWSAccessKeyId and signature.");
    *out = s;
    return ST_OK;
}

bool s3_signature_verify_form(const struct s3_signature *s, const char *policy, const char *secret)
{
    char computed[HEX_BYTES];
    if (s->kind == S3_SIGNED_V4) {
        struct digest_value key = signing_key_v4(secret, bytes_str(s->scope));
        struct digest_value signature = digest_hmac(DIGEST_SHA256, digest_view(&key), bytes_str(policy));
        hex_format(digest_view(&signature), computed);
    } else {
        struct digest_value signature = digest_hmac(DIGEST_SHA1, bytes_str(secret), bytes_str(policy));
        digest_base64(&signature, computed);
    }
    return same_signature(computed, s->value);
}
