/* storage_s3.c - backups in an S3 bucket, addressed by path and signed with version 4.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "backup/http_wait.h"
#include "backup/storage.h"
#include "base/hex.h"
#include "base/mem.h"
#include "blob/digest.h"
#include "env/fiber.h"
#include "env/tls.h"
#include "wire/http/http_text.h"
#include "wire/s3/s3_sign.h"
#include "wire/s3/s3_xml.h"

enum { ATTEMPTS_MAX = 6, HEAD_ATTEMPTS_MAX = 2, HEX_BYTES = 2 * DIGEST_BYTES_MAX + 1 };
#define TIMEOUT_NS (300 * NS_PER_S)

struct s3_storage {
    struct storage storage;
    struct s3_client client;
    struct s3_account account;
    struct tls_context *tls; /* NULL: plain HTTP. Its own, unless it is the client's */
    char address[300], bucket[64];
    char prefix[800]; /* empty, or ends with '/' */
};

struct s3_call {
    const char *method;
    struct buf path;   /* percent-encoded */
    struct buf params; /* the pairs of the query */
    struct bytes body;
    struct digest_value sha256, md5; /* of the body */
    const struct s3_fetch *fetch;    /* may be NULL */
};

static struct s3_storage *s3_of(struct storage *s) { return CONTAINER_OF(s, struct s3_storage, storage); }

/* Appends whole header lines. */
static void put_headers(const struct s3_storage *s3, const struct s3_call *call, struct buf *out)
{
    const struct s3_account *account = &s3->account;
    uint64_t now_s = env_wall_ms(env_loop_env(s3->client.loop)) / 1000;
    char when[S3_DATE_BYTES], payload[HEX_BYTES];
    hex_format(digest_view(&call->sha256), payload);
    s3_format_date(now_s, when);
    buf_printf(out, "Content-Type: application/octet-stream\r\n%s", call->fetch != NULL ? call->fetch->headers : "");
    if (strcmp(call->method, "PUT") == 0) { /* a bucket with Object Lock refuses an upload without a checksum */
        char md5_text[DIGEST_BASE64_MAX];
        digest_base64(&call->md5, md5_text);
        buf_printf(out, "Content-MD5: %s\r\n", md5_text);
    }
    struct buf signed_headers = {0}, path = {0};
    pairs_put(&signed_headers, "x-amz-content-sha256", payload);
    pairs_put(&signed_headers, "x-amz-date", when);
    if (account->key != NULL && account->session_token != NULL)
        pairs_put(&signed_headers, "x-amz-security-token", account->session_token);
    struct bytes rest = buf_view(&signed_headers);
    for (struct pair header; pairs_next(&rest, &header);) buf_printf(out, "%s: %s\r\n", header.name, header.value);
    if (account->key != NULL) {
        pairs_put(&signed_headers, "host", s3->address); /* the HTTP client sends it */
        buf_put_bytes(&path, buf_view(&call->path));
        buf_put_u8(&path, 0);
        struct http_head head = {
            .method = call->method, .raw_path = (const char *)path.p, .headers = buf_view(&signed_headers)};
        buf_printf(out, "Authorization: ");
        s3_put_authorization(out, &(struct s3_signer){account->key, account->secret, account->region}, &head,
                             buf_view(&call->params), now_s);
        buf_printf(out, "\r\n");
    }
    buf_deinit(&signed_headers);
    buf_deinit(&path);
}

static enum status refusal(struct s3_storage *s3, const struct s3_call *call, int status, struct bytes answer,
                           struct error *err)
{
    struct s3_element *error = NULL;
    (void)s3_xml_parse(answer, "Error", 0, &error, NULL);
    const char *code = error != NULL ? s3_xml_child_text(error, "Code") : NULL;
    const char *message = error != NULL ? s3_xml_child_text(error, "Message") : NULL;
    enum status st = code != NULL && strcmp(code, "NoSuchKey") == 0 ? ST_NOT_FOUND
                     : status == 412                                ? ST_CONFLICT
                     : status == 403 && call->fetch != NULL         ? ST_DENIED
                                                                    : ST_IO;
    st = error_set(err, st, "%s: HTTP status %d %s: %s", s3->storage.location, status, code != NULL ? code : "",
                   message != NULL ? message : "the answer is not one of S3");
    s3_xml_free(error);
    return st;
}

/* Status 0 means that no answer came. S3 reports a body that stalled, or was damaged on its way, with status 400. */
static bool is_transient(int status, struct bytes answer)
{
    static const char *const codes[] = {"RequestTimeout", "IncompleteBody", "BadDigest"};
    if (status != 400) return status == 0 || status == 408 || status == 429 || status >= 500;
    struct s3_element *error = NULL;
    (void)s3_xml_parse(answer, "Error", 0, &error, NULL);
    const char *code = error != NULL ? s3_xml_child_text(error, "Code") : NULL;
    bool found = false;
    for (size_t i = 0; code != NULL && i < ARRAY_COUNT(codes); i++) found = found || strcmp(code, codes[i]) == 0;
    s3_xml_free(error);
    return found;
}

static void digest_body(void *ctx)
{
    struct s3_call *call = ctx;
    call->sha256 = digest_of(DIGEST_SHA256, call->body);
    call->md5 = digest_of(DIGEST_MD5, call->body);
}

/* Frees the call. */
static enum status send_call(struct s3_storage *s3, struct s3_call *call, struct buf *answer, struct error *err)
{
    struct buf target = {0}, headers = {0};
    int status = 0;
    buf_put_bytes(&target, buf_view(&call->path));
    if (call->params.n != 0) buf_put_u8(&target, '?');
    s3_put_query(&target, buf_view(&call->params));
    buf_put_u8(&target, 0);
    if (call->body.n == 0 || !fiber_offload(s3->client.worker, digest_body, call)) digest_body(call);
    for (unsigned attempt = 0; attempt < ATTEMPTS_MAX && is_transient(status, buf_view(answer)); attempt++) {
        /* A service may not know HEAD, and an object that is not found is only written again. */
        bool is_hopeless = strcmp(call->method, "HEAD") == 0 && (status == 501 || attempt == HEAD_ATTEMPTS_MAX);
        if (attempt != 0 && (is_hopeless || http_stop_is_due(s3->client.stop))) break;
        if (attempt != 0) fiber_sleep(100 * NS_PER_MS << attempt);
        buf_clear(&headers);
        put_headers(s3, call, &headers);
        buf_put_u8(&headers, 0);
        struct http_call_options options = {s3->address,
                                            call->method,
                                            (const char *)target.p,
                                            (const char *)headers.p,
                                            call->body,
                                            call->fetch != NULL ? call->fetch->answer_max : STORAGE_OBJECT_MAX,
                                            TIMEOUT_NS,
                                            true,
                                            s3->tls};
        status = http_call_wait_until(s3->client.loop, options, s3->client.stop, answer, err);
    }
    buf_deinit(&target);
    buf_deinit(&headers);
    buf_deinit(&call->path);
    buf_deinit(&call->params);
    if (status == 0) return ST_IO;
    if (status == 200 && call->fetch != NULL && call->fetch->headers[0] != 0)
        return error_set(err, ST_IO, "%s: the service does not answer with ranges", s3->storage.location);
    return status / 100 == 2 ? ST_OK : refusal(s3, call, status, buf_view(answer), err);
}

/* `out` may be NULL. */
static enum status call_object(struct storage *s, struct s3_call call, struct storage_name name, struct buf *out,
                               struct error *err)
{
    struct s3_storage *s3 = s3_of(s);
    struct buf answer = {0};
    buf_printf(&call.path, "/%s/", s3->bucket);
    http_escape(s3->prefix, true, &call.path);
    buf_printf(&call.path, "%s/", name.folder);
    http_escape(name.name, false, &call.path);
    enum status st = send_call(s3, &call, &answer, err);
    if (st == ST_OK && out != NULL) buf_put_bytes(out, buf_view(&answer));
    buf_deinit(&answer);
    return st;
}

enum status storage_s3_fetch(struct storage *s, const struct s3_fetch *fetch, struct buf *out, struct error *err)
{
    struct s3_call call = {"GET", .fetch = fetch};
    buf_printf(&call.path, "/%s%s", s3_of(s)->bucket, fetch->key[0] != 0 ? "/" : "");
    http_escape(fetch->key, true, &call.path);
    buf_put_bytes(&call.params, fetch->params);
    return send_call(s3_of(s), &call, out, err);
}

static enum status s3_put(struct storage *s, struct storage_name name, struct bytes data, struct error *err)
{
    return call_object(s, (struct s3_call){"PUT", .body = data}, name, NULL, err);
}

static enum status s3_get(struct storage *s, struct storage_name name, struct buf *out, struct error *err)
{
    return call_object(s, (struct s3_call){"GET"}, name, out, err);
}

static enum status s3_remove(struct storage *s, struct storage_name name, struct error *err)
{
    return call_object(s, (struct s3_call){"DELETE"}, name, NULL, err);
}

static bool s3_has(struct storage *s, struct storage_name name)
{
    return call_object(s, (struct s3_call){"HEAD"}, name, NULL, NULL) == ST_OK;
}

/* Replaces `token`, which ends in a zero, by that of the next page; by nothing after the last. */
static enum status list_page(struct s3_storage *s3, struct storage_name wanted, struct buf *token, struct buf *out,
                             struct error *err)
{
    struct s3_call call = {"GET"};
    struct s3_element *root = NULL;
    struct buf answer = {0};
    buf_printf(&call.path, "/%s", s3->bucket);
    if (token->n != 0) pairs_put(&call.params, "continuation-token", (const char *)token->p);
    pairs_put(&call.params, "list-type", "2");
    char prefix[sizeof s3->prefix + 256];
    snprintf(prefix, sizeof prefix, "%s%s/%s", s3->prefix, wanted.folder, wanted.name);
    pairs_put(&call.params, "prefix", prefix);
    buf_clear(token);
    enum status st = send_call(s3, &call, &answer, err);
    if (st == ST_OK) st = s3_xml_parse(buf_view(&answer), "ListBucketResult", 0, &root, err);
    size_t skipped = strlen(s3->prefix) + strlen(wanted.folder) + 1;
    for (const struct s3_element *e = st == ST_OK ? root->first_child : NULL; e != NULL; e = e->next) {
        const char *key = strcmp(e->name, "Contents") == 0 ? s3_xml_child_text(e, "Key") : NULL;
        if (key != NULL && strlen(key) > skipped) buf_put(out, key + skipped, strlen(key + skipped) + 1);
        if (strcmp(e->name, "NextContinuationToken") == 0 && e->text[0] != 0)
            buf_put(token, e->text, strlen(e->text) + 1);
    }
    s3_xml_free(root);
    buf_deinit(&answer);
    return st;
}

static enum status s3_list(struct storage *s, struct storage_name prefix, struct buf *out, struct error *err)
{
    struct buf token = {0};
    enum status st;
    do st = list_page(s3_of(s), prefix, &token, out, err);
    while (st == ST_OK && token.n != 0);
    buf_deinit(&token);
    return st;
}

static enum status s3_sync(struct storage *s, const char *folder, struct error *err) { return ST_OK; }

static void s3_close(struct storage *s)
{
    if (s3_of(s)->client.tls == NULL) tls_context_close(s3_of(s)->tls);
    mem_free(s3_of(s));
}

static enum status parse_url(const char *url, struct s3_storage *s3, struct error *err)
{
    const char *bucket = url + strlen(STORAGE_S3_SCHEME);
    size_t length = strspn(bucket, "abcdefghijklmnopqrstuvwxyz0123456789.-");
    const char *prefix = bucket + length + strspn(bucket + length, "/");
    if (length == 0 || length >= sizeof s3->bucket || (bucket[length] != 0 && bucket[length] != '/') ||
        strlen(prefix) + 2 > sizeof s3->prefix)
        return error_set(err, ST_INVALID, "'%.100s' is not of the form s3://BUCKET/PREFIX", url);
    snprintf(s3->bucket, sizeof s3->bucket, "%.*s", (int)length, bucket);
    snprintf(s3->prefix, sizeof s3->prefix, "%s%s", prefix, prefix[0] == 0 || strrchr(prefix, 0)[-1] == '/' ? "" : "/");
    return ST_OK;
}

bool s3_is_encrypted(const struct s3_account *account) { return strncmp(account->endpoint, "https://", 8) == 0; }

struct tls_load {
    struct tls_context *context;
    struct error err;
};

static void load_tls(void *ctx)
{
    struct tls_load *load = ctx;
    (void)tls_context_open(NULL, TLS_CLIENT, &load->context, &load->err);
}

enum status s3_load_tls(const struct s3_account *account, struct env_worker *worker, struct tls_context **tls,
                        struct error *err)
{
    struct tls_load load = {0};
    if (*tls != NULL || !s3_is_encrypted(account)) return ST_OK;
    fiber_offload(worker, load_tls, &load);
    if (load.context == NULL) return error_set(err, ST_IO, "%s", load.err.text);
    if (*tls == NULL) *tls = load.context;
    else tls_context_close(load.context); /* another fiber was quicker */
    return ST_OK;
}

static enum status parse_endpoint(const char *endpoint, struct s3_storage *s3, struct error *err)
{
    bool encrypted = s3_is_encrypted(&s3->account);
    const char *host = encrypted || strncmp(endpoint, "http://", 7) == 0 ? strchr(endpoint, '/') + 2 : "";
    size_t length = strcspn(host, "/?#@ ");
    if (length == 0 || length + 5 > sizeof s3->address || (host[length] != 0 && strcmp(host + length, "/") != 0))
        return error_set(err, ST_INVALID, "the endpoint '%.100s' is not of the form https://HOST[:PORT]", endpoint);
    bool has_port = host[length - 1] != ']' && memchr(host, ':', length) != NULL;
    const char *default_port = encrypted ? ":443" : ":80";
    snprintf(s3->address, sizeof s3->address, "%.*s%s", (int)length, host, has_port ? "" : default_port);
    if (encrypted) s3->tls = s3->client.tls;
    return encrypted && s3->tls == NULL ? tls_context_open(NULL, TLS_CLIENT, &s3->tls, err) : ST_OK;
}

static bool fits_header(const char *text) { return text == NULL || strpbrk(text, "\r\n ") == NULL; }

enum status storage_open_s3(const struct s3_client *client, const char *url, const struct s3_account *account,
                            struct storage **out, struct error *err)
{
    static const struct storage_ops ops = {s3_put, s3_get, s3_remove, s3_has, s3_list, s3_sync, s3_close};
    if (!fits_header(account->key) || !fits_header(account->region) || !fits_header(account->session_token))
        return error_set(err, ST_INVALID, "the access key, the session token or the region has white space in it");
    struct s3_storage *s3 = mem_zalloc(sizeof *s3);
    *s3 = (struct s3_storage){{&ops, url}, *client, *account};
    enum status st = parse_url(url, s3, err);
    if (st == ST_OK) st = parse_endpoint(account->endpoint, s3, err);
    if (st == ST_OK) *out = &s3->storage;
    else s3_close(&s3->storage);
    return st;
}
