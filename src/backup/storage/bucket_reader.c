/* bucket_reader.c - listings and ranges of files, each checked for being whole.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/storage/bucket_reader.h"

#include <inttypes.h>
#include <stdio.h>

#include "backup/storage/storage.h"
#include "base/mem.h"
#include "env/tls.h"
#include "wire/http/http_pool.h"
#include "wire/s3/s3_text.h"
#include "wire/s3/s3_xml.h"

enum { PAGE_FILES = 1000, PAGE_BYTES_MAX = 8 << 20, ERROR_BYTES_MAX = 16 << 10 };

struct bucket_reader {
    struct outside_client client;
    struct env_loop *loop;
    struct http_pool *connections;
    struct env_worker *worker; /* this and the next: once an endpoint has needed TLS */
    struct tls_context *tls;
};

static enum status get(struct outside_client *client, struct outside_request request, const struct s3_fetch *fetch,
                       struct buf *out)
{
    struct bucket_reader *reader = CONTAINER_OF(client, struct bucket_reader, client);
    const struct outside_bucket *bucket = request.bucket;
    struct s3_account account = {bucket->endpoint, bucket->region, bucket->key[0] != 0 ? bucket->key : NULL,
                                 bucket->secret, .is_users = true};
    struct storage *storage;
    char url[128];
    if (s3_is_encrypted(&account) && reader->worker == NULL)
        reader->worker = env_worker_new(env_loop_env(reader->loop), "buckets", 1);
    enum status st = s3_load_tls(&account, reader->worker, &reader->tls, request.err);
    struct s3_client s3 = {reader->loop,        NULL,
                           reader->tls,         {request.is_cancelled, request.ctx},
                           reader->connections, .is_impatient = true};
    snprintf(url, sizeof url, STORAGE_S3_SCHEME "%s", bucket->name);
    if (st == ST_OK) st = storage_open_s3(&s3, url, &account, &storage, request.err);
    if (st != ST_OK) return st;
    st = storage_s3_fetch(storage, fetch, out, request.err);
    storage->ops->close(storage);
    return st;
}

static enum status malformed(struct outside_request request, const char *what)
{
    return error_set(request.err, ST_IO, STORAGE_S3_SCHEME "%s: %s", request.bucket->name, what);
}

/* From "2013-05-24T00:00:00.000Z"; the fraction may be missing. */
static bool read_time(const char *text, uint64_t *out_ms)
{
    char compact[32];
    uint64_t seconds, fraction = 0;
    if (text == NULL || strlen(text) < strlen("2013-05-24T00:00:00Z")) return false;
    snprintf(compact, sizeof compact, "%.4s%.2s%.5s%.2s%.2sZ", text, text + 5, text + 8, text + 14, text + 17);
    const char *digit = text[19] == '.' ? text + 20 : "";
    for (int i = 0; i < 3; i++)
        fraction = 10 * fraction + (*digit >= '0' && *digit <= '9' ? (unsigned)(*digit++ - '0') : 0);
    if (!s3_parse_time(compact, &seconds)) return false;
    *out_ms = 1000 * seconds + fraction;
    return true;
}

static bool read_entry(const struct s3_element *element, const char *prefix, struct listed *out)
{
    const char *size = s3_xml_child_text(element, "Size"), *etag = s3_xml_child_text(element, "ETag");
    *out = (struct listed){s3_xml_child_text(element, "Key")};
    if (out->path == NULL || strncmp(out->path, prefix, strlen(prefix)) != 0 || size == NULL || etag == NULL)
        return false;
    etag += etag[0] == '"';
    size_t length = strcspn(etag, "\" \r\n");
    snprintf(out->file.etag, sizeof out->file.etag, "%.*s", (int)length, etag);
    return length != 0 && length <= FILE_ETAG_MAX && bytes_to_u64(bytes_str(size), &out->file.size) &&
           read_time(s3_xml_child_text(element, "LastModified"), &out->file.modified_ms);
}

/* Replaces `token`, which ends in a zero, by that of the next page; by nothing after the last. */
static enum status read_page(struct outside_request request, const struct s3_element *page, struct listing *listing,
                             size_t *count, struct buf *token)
{
    const char *truncated = s3_xml_child_text(page, "IsTruncated");
    const char *next = s3_xml_child_text(page, "NextContinuationToken");
    buf_clear(token);
    for (const struct s3_element *element = page->first_child; element != NULL; element = element->next) {
        struct listed entry;
        if (strcmp(element->name, "Contents") != 0) continue;
        if (!read_entry(element, listing->prefix, &entry)) return malformed(request, "a listing is malformed");
        listing->truncated = (*count)++ == listing->max;
        if (listing->truncated) return ST_OK;
        listing->each(listing->ctx, &entry);
    }
    if (truncated != NULL && strcmp(truncated, "false") == 0) return ST_OK;
    if (next == NULL || next[0] == 0) return malformed(request, "a listing neither ends nor says where it goes on");
    buf_put(token, next, strlen(next) + 1);
    return ST_OK;
}

static enum status list(struct outside_client *client, struct outside_request request, struct listing *listing)
{
    struct buf token = {0}, params = {0}, answer = {0};
    char page_files[24];
    size_t count = 0;
    enum status st;
    u64_to_text(MIN(listing->max + 1, (size_t)PAGE_FILES), memset(page_files, 0, sizeof page_files));
    listing->truncated = false;
    do {
        struct s3_element *page = NULL;
        buf_clear(&params);
        if (token.n != 0) pairs_put(&params, "continuation-token", (const char *)token.p);
        if (listing->delimiter[0] != 0) pairs_put(&params, "delimiter", listing->delimiter);
        pairs_put(&params, "list-type", "2");
        pairs_put(&params, "max-keys", page_files);
        pairs_put(&params, "prefix", listing->prefix);
        st = get(client, request, &(struct s3_fetch){"", buf_view(&params), "", PAGE_BYTES_MAX}, &answer);
        if (st == ST_OK && s3_xml_parse(buf_view(&answer), "ListBucketResult", 0, &page, NULL) != ST_OK)
            st = malformed(request, "a listing is malformed or cut short");
        if (st == ST_OK) st = read_page(request, page, listing, &count, &token);
        if (st == ST_OK && request.is_cancelled(request.ctx)) st = error_set(request.err, ST_CANCELLED, "cancelled");
        s3_xml_free(page);
    } while (st == ST_OK && token.n != 0);
    buf_deinit(&token);
    buf_deinit(&params);
    buf_deinit(&answer);
    return st;
}

static enum status read_range(struct outside_client *client, struct outside_request request, const char *path,
                              const char *etag, uint64_t offset, uint64_t length, struct buf *out)
{
    struct buf headers = {0}, answer = {0};
    if (length == 0) return ST_OK;
    buf_printf(&headers, "Range: bytes=%" PRIu64 "-%" PRIu64 "\r\n", offset, offset + length - 1);
    buf_printf(&headers, "If-Match: \"%s\"\r\n", etag);
    buf_put_u8(&headers, 0);
    enum status st = get(client, request,
                         &(struct s3_fetch){path, {0}, (const char *)headers.p, length + ERROR_BYTES_MAX}, &answer);
    if (st == ST_OK && answer.n != length) st = malformed(request, "an answer has not the length that was asked for");
    if (st == ST_OK) buf_put_bytes(out, buf_view(&answer));
    buf_deinit(&headers);
    buf_deinit(&answer);
    return st;
}

struct outside_client *bucket_reader_new(struct env_loop *loop)
{
    struct bucket_reader *reader = mem_alloc(sizeof *reader);
    *reader = (struct bucket_reader){{list, read_range}, loop, http_pool_new(loop)};
    return &reader->client;
}

void bucket_reader_free(struct outside_client *client)
{
    if (client == NULL) return;
    struct bucket_reader *reader = CONTAINER_OF(client, struct bucket_reader, client);
    http_pool_free(reader->connections);
    env_worker_free(reader->worker);
    tls_context_close(reader->tls);
    mem_free(reader);
}
