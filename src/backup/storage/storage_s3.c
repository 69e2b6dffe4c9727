/* storage_s3.c - backups in an S3 bucket, addressed by path or by host, and signed with version 4.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>

#include "backup/storage/storage_s3_internal.h"
#include "base/mem.h"
#include "base/pairs.h"
#include "env/tls.h"
#include "wire/http/http_text.h"
#include "wire/s3/s3_endpoint.h"
#include "wire/s3/s3_xml.h"

static struct s3_storage *s3_of(struct storage *s) { return CONTAINER_OF(s, struct s3_storage, storage); }

/* ---- objects ---- */

/* `out` may be NULL. */
static enum status call_object(struct storage *s, struct s3_call call, struct storage_name name, struct buf *out,
                               struct error *err)
{
    struct s3_storage *s3 = s3_of(s);
    struct buf answer = {0};
    buf_printf(&call.path, "%s/", s3->bucket_path);
    http_escape(s3->prefix, true, &call.path);
    buf_printf(&call.path, "%s/", name.folder);
    http_escape(name.name, false, &call.path);
    enum status st = s3_send(s3, &call, &answer, err);
    if (st == ST_OK && out != NULL) buf_put_bytes(out, buf_view(&answer));
    buf_deinit(&answer);
    return st;
}

enum status storage_s3_fetch(struct storage *s, const struct s3_fetch *fetch, struct buf *out, struct error *err)
{
    struct s3_call call = {"GET", .fetch = fetch};
    buf_printf(&call.path, "%s%s", s3_of(s)->bucket_path, fetch->key[0] != 0 ? "/" : "");
    http_escape(fetch->key, true, &call.path);
    buf_put_bytes(&call.params, fetch->params);
    return s3_send(s3_of(s), &call, out, err);
}

enum status storage_s3_get_range(struct storage *s, struct storage_name name, uint64_t offset, size_t size,
                                 struct buf *out, struct error *err)
{
    enum { ERROR_BYTES_MAX = 16 << 10 };
    char key[sizeof s3_of(s)->prefix + 256], range[80];
    ASSERT(size != 0);
    snprintf(key, sizeof key, "%s%s/%s", s3_of(s)->prefix, name.folder, name.name);
    snprintf(range, sizeof range, "Range: bytes=%" PRIu64 "-%" PRIu64 "\r\n", offset, offset + size - 1);
    buf_clear(out);
    buf_reserve(out, size);
    return storage_s3_fetch(s, &(struct s3_fetch){key, .headers = range, .answer_max = size + ERROR_BYTES_MAX}, out,
                            err);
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

/* An object that is not found is only written again. */
static bool s3_has(struct storage *s, struct storage_name name)
{
    return call_object(s, (struct s3_call){"HEAD", .is_optional = true}, name, NULL, NULL) == ST_OK;
}

/* A service that does not know the header stores an empty object, so only its answer tells that it has copied. */
static bool s3_copy(struct storage *s, struct storage_name from, struct storage_name to)
{
    struct s3_storage *s3 = s3_of(s);
    struct buf source = {0}, answer = {0};
    struct s3_element *result = NULL;
    buf_printf(&source, "/%s/", s3->bucket);
    http_escape(s3->prefix, true, &source);
    buf_printf(&source, "%s/", from.folder);
    http_escape(from.name, false, &source);
    buf_put_u8(&source, 0);
    struct s3_call call = {"PUT", .copy_source = (const char *)source.p, .is_optional = true};
    if (call_object(s, call, to, &answer, NULL) == ST_OK)
        (void)s3_xml_parse(buf_view(&answer), "CopyObjectResult", 0, &result, NULL);
    bool has_copied = result != NULL;
    s3_xml_free(result);
    buf_deinit(&source);
    buf_deinit(&answer);
    return has_copied;
}

/* ---- batches ---- */

/* XML can't carry every key. Ours are plain, but the prefix is the user's. */
static bool is_printable_ascii(struct bytes text)
{
    for (size_t i = 0; i < text.n; i++)
        if (text.p[i] != 0 && (text.p[i] < ' ' || text.p[i] > '~')) return false;
    return true;
}

static void put_batch(const struct s3_storage *s3, const char *folder, struct bytes names, struct buf *out)
{
    struct buf key = {0};
    s3_xml_begin(out, "Delete");
    s3_xml_flag(out, "Quiet", true);
    for (size_t at = 0; at < names.n; at += strlen((const char *)names.p + at) + 1) {
        buf_clear(&key);
        buf_printf(&key, "%s%s/%s%c", s3->prefix, folder, (const char *)names.p + at, 0);
        s3_xml_open(out, "Object");
        s3_xml_text(out, "Key", (const char *)key.p);
        s3_xml_close(out, "Object");
    }
    s3_xml_close(out, "Delete");
    buf_deinit(&key);
}

/* False: some or all of the objects may still be there. */
static bool send_batch(struct s3_storage *s3, const char *folder, struct bytes names)
{
    struct buf body = {0}, answer = {0};
    struct s3_element *result = NULL;
    put_batch(s3, folder, names, &body);
    struct s3_call call = {"POST", .body = buf_view(&body), .is_optional = true};
    buf_printf(&call.path, "%s", s3->bucket_path);
    pairs_put(&call.params, "delete", "");
    if (s3_send(s3, &call, &answer, NULL) == ST_OK)
        (void)s3_xml_parse(buf_view(&answer), "DeleteResult", 0, &result, NULL);
    s3->lacks_batches = call.status == 400 || call.status == 404 || call.status == 405 || call.status == 501;
    bool is_done = result != NULL && s3_xml_child(result, "Error") == NULL;
    s3_xml_free(result);
    buf_deinit(&body);
    buf_deinit(&answer);
    return is_done;
}

/* Not every service has batches, and one may fail in part. Single requests then do the work, or tell why it can't be done. */
static enum status s3_remove_batch(struct storage *s, const char *folder, struct bytes names, struct error *err)
{
    struct s3_storage *s3 = s3_of(s);
    bool fits = !s3->lacks_batches && is_printable_ascii(bytes_str(s3->prefix)) && is_printable_ascii(names);
    return fits && send_batch(s3, folder, names) ? ST_OK : storage_remove_each(s, folder, names, err);
}

/* ---- listings ---- */

/* Replaces `token`, which ends in a zero, by that of the next page; by nothing after the last. `after` may be NULL. */
static enum status list_page(struct s3_storage *s3, struct storage_name wanted, const char *after, struct buf *token,
                             struct buf *out, struct error *err)
{
    struct s3_call call = {"GET"};
    struct s3_element *root = NULL;
    struct buf answer = {0};
    buf_printf(&call.path, "%s", s3->bucket_path);
    if (token->n != 0) pairs_put(&call.params, "continuation-token", (const char *)token->p);
    pairs_put(&call.params, "list-type", "2");
    char prefix[sizeof s3->prefix + 256];
    snprintf(prefix, sizeof prefix, "%s%s/%s", s3->prefix, wanted.folder, wanted.name);
    pairs_put(&call.params, "prefix", prefix);
    if (after != NULL && after[0] != 0 && token->n == 0) {
        snprintf(prefix, sizeof prefix, "%s%s/%s", s3->prefix, wanted.folder, after);
        pairs_put(&call.params, "start-after", prefix);
    }
    buf_clear(token);
    enum status st = s3_send(s3, &call, &answer, err);
    if (st == ST_OK) st = s3_xml_parse(buf_view(&answer), "ListBucketResult", 0, &root, err);
    size_t skipped = strlen(s3->prefix) + strlen(wanted.folder) + 1;
    for (const struct s3_element *e = st == ST_OK ? root->first_child : NULL; e != NULL; e = e->next) {
        const char *key = strcmp(e->name, "Contents") == 0 ? s3_xml_child_text(e, "Key") : NULL;
        if (key != NULL && strlen(key) > skipped) buf_put(out, key + skipped, strlen(key + skipped) + 1);
        if (strcmp(e->name, "NextContinuationToken") == 0 && e->text[0] != 0)
            buf_put(token, e->text, strlen(e->text) + 1);
    }
    const char *truncated = st == ST_OK ? s3_xml_child_text(root, "IsTruncated") : NULL;
    if (truncated != NULL && strcmp(truncated, "true") == 0 && token->n == 0)
        st = error_set(err, ST_IO, "%s: a listing is incomplete, and names no next page", s3->storage.location);
    s3_xml_free(root);
    buf_deinit(&answer);
    return st;
}

static enum status s3_list(struct storage *s, struct storage_name prefix, struct buf *out, struct error *err)
{
    struct buf token = {0};
    enum status st;
    do st = list_page(s3_of(s), prefix, NULL, &token, out, err);
    while (st == ST_OK && token.n != 0);
    buf_deinit(&token);
    return st;
}

enum status storage_s3_list_after(struct storage *s, struct storage_name after, struct buf *out, struct error *err)
{
    struct buf token = {0};
    size_t start = out->n;
    enum status st;
    do st = list_page(s3_of(s), (struct storage_name){after.folder, ""}, after.name, &token, out, err);
    while (st == ST_OK && token.n != 0 && out->n == start);
    buf_deinit(&token);
    for (const char *last = after.name; st == ST_OK && start < out->n; start += strlen(last) + 1) {
        if (strcmp((const char *)out->p + start, last) <= 0)
            st = error_set(err, ST_IO, "%s: the service does not list objects in order", s->location);
        last = (const char *)out->p + start;
    }
    return st;
}

static enum status s3_sync(struct storage *s, const char *folder, struct error *err) { return ST_OK; }

/* ---- opening ---- */

static void s3_close(struct storage *s)
{
    struct s3_storage *s3 = s3_of(s);
    if (s3->client.connections == NULL) http_pool_free(s3->connections);
    if (s3->client.keychain == NULL) aws_keychain_free(s3->keychain);
    if (s3->client.tls == NULL) tls_context_close(s3->tls);
    aws_keys_deinit(&s3->keys);
    mem_free(s3);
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

enum status s3_load_tls(const struct s3_account *account, struct env_worker *worker, struct tls_context **tls,
                        struct error *err)
{
    return s3_is_encrypted(account) ? http_load_tls(worker, tls, err) : ST_OK;
}

/* The only path that it may have is that of a project of Cairn. */
static bool parse_endpoint(const char *endpoint, struct http_url *out)
{
    enum { PATH_BYTES_MAX = 330 };
    struct s3_endpoint of_project;
    if (!http_url_parse(bytes_str(endpoint), out)) return false;
    if (out->path.n <= 1) return true;
    const char *path = (const char *)out->path.p;
    return out->path.n <= PATH_BYTES_MAX &&
           path[strspn(path, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./")] == 0 &&
           s3_endpoint_parse(path, &of_project) && of_project.project.n != 0 && strlen(of_project.rest) <= 1;
}

/* With AWS_BUCKET_IN_HOST, the bucket is addressed by its own host name. */
static enum status choose_endpoint(struct s3_storage *s3, const char *endpoint, struct error *err)
{
    char with_bucket[HTTP_ADDRESS_BYTES + sizeof s3->bucket + 16];
    bool is_valid = parse_endpoint(endpoint, &s3->endpoint);
    if (is_valid && strncmp(s3->endpoint.address, AWS_BUCKET_IN_HOST, strlen(AWS_BUCKET_IN_HOST)) == 0) {
        snprintf(with_bucket, sizeof with_bucket, "http%s://%s.%s", s3->endpoint.is_https ? "s" : "", s3->bucket,
                 s3->endpoint.address + strlen(AWS_BUCKET_IN_HOST));
        is_valid = s3->endpoint.path.n <= 1 && parse_endpoint(with_bucket, &s3->endpoint);
        s3->endpoint.path = (struct bytes){0};
    } else if (is_valid) {
        struct bytes path = s3->endpoint.path;
        path.n -= path.n != 0 && path.p[path.n - 1] == '/';
        snprintf(s3->bucket_path, sizeof s3->bucket_path, "%.*s/%s", (int)path.n,
                 path.n != 0 ? (const char *)path.p : "", s3->bucket);
    }
    if (is_valid && strchr(s3->endpoint.address, '{') == NULL) return ST_OK;
    return error_set(err, ST_INVALID,
                     "the endpoint '%.100s' is not of the form https://HOST[:PORT] or https://" AWS_BUCKET_IN_HOST
                     "HOST[:PORT]",
                     endpoint);
}

/* A proxy or a service may resolve ".." in a path, and so leave the prefix. */
static bool climbs_up(const char *path)
{
    for (const char *dots = path; (dots = strstr(dots, "..")) != NULL; dots++)
        if (dots != path && dots[-1] == '/' && (dots[2] == 0 || dots[2] == '/')) return true;
    return false;
}

bool s3_place_is_within(const char *endpoint, const char *url, struct bytes allowed)
{
    struct http_url given, listed;
    if (!parse_endpoint(endpoint, &given) || !http_url_parse(allowed, &listed) ||
        !http_url_same_origin(&given, &listed))
        return false;
    struct bytes root = listed.path;
    while (root.n != 0 && root.p[root.n - 1] == '/') root.n--;
    if (root.n == 0) return true;
    if (given.path.n > 1) return false; /* the entry names a bucket, which is not that of a project */
    if (strncmp(url, STORAGE_S3_SCHEME, strlen(STORAGE_S3_SCHEME)) != 0) return false;
    const char *path = url + strlen(STORAGE_S3_SCHEME) - 1; /* "/BUCKET/PREFIX" */
    return strncmp(path, (const char *)root.p, root.n) == 0 && (path[root.n] == 0 || path[root.n] == '/') &&
           !climbs_up(path);
}

static enum status choose_region(struct s3_storage *s3, const struct s3_account *account, struct error *err)
{
    struct aws_config config = {0};
    char room[AWS_REGION_BYTES];
    const char *region = account->region;
    enum status st = ST_OK;
    ASSERT(region != NULL || !account->is_users);
    if (region == NULL) {
        st = aws_config_load(env_loop_env(s3->client.loop), s3->client.worker, &config, err);
        region = aws_s3_region(&config, account->endpoint, room);
    }
    if (st == ST_OK && (!aws_is_word(region) || strlen(region) >= sizeof s3->region))
        st = error_set(err, ST_INVALID, "the region has white space in it, or is too long");
    snprintf(s3->region, sizeof s3->region, "%s", region);
    aws_config_deinit(&config);
    return st;
}

static enum status choose_keys(struct s3_storage *s3, const struct s3_account *account, struct error *err)
{
    const struct s3_client *client = &s3->client;
    if (account->key != NULL)
        return aws_keys_init(&s3->keys, account->key, account->secret, account->session_token, err);
    if (account->is_users) return ST_OK;
    s3->keychain = client->keychain != NULL ? client->keychain : aws_keychain_new(client->loop, client->worker);
    return ST_OK;
}

enum status storage_open_s3(const struct s3_client *client, const char *url, const struct s3_account *account,
                            struct storage **out, struct error *err)
{
    static const struct storage_ops ops = {s3_put,   s3_get,          s3_remove,      s3_has,  s3_list,        s3_sync,
                                           s3_close, s3_remove_batch, s3_check_rules, s3_copy, s3_check_expiry};
    struct s3_storage *s3 = mem_zalloc(sizeof *s3);
    *s3 = (struct s3_storage){{&ops, url, .has_fresh_listings = true}, *client, client->tls};
    s3->connections = client->connections != NULL ? client->connections : http_pool_new(client->loop);
    enum status st = parse_url(url, s3, err);
    if (st == ST_OK) st = choose_endpoint(s3, account->endpoint, err);
    if (st == ST_OK && s3->endpoint.is_https && s3->tls == NULL) st = tls_context_open(NULL, TLS_CLIENT, &s3->tls, err);
    if (st == ST_OK) st = choose_region(s3, account, err);
    if (st == ST_OK) st = choose_keys(s3, account, err);
    if (st == ST_OK) *out = &s3->storage;
    else s3_close(&s3->storage);
    return st;
}
