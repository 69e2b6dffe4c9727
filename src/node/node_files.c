/* node_files.c - hands HTTP requests for files to the S3 and WebHDFS front ends, DynamoDB's to its own, and
 * those for jobs to node_jobs.c.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>
#include <strings.h>

#include "base/mem.h"
#include "blob/files/names.h"
#include "data/data.h"
#include "env/stall.h"
#include "node/admin/node_login.h"
#include "node/admin/node_transfer.h"
#include "node/console/console.h"
#include "node/node_jobs.h"
#include "node/project/served.h"
#include "wire/dynamo/dynamo.h"
#include "wire/hdfs/hdfs.h"
#include "wire/http/http_challenge.h"
#include "wire/http/http_guard.h"
#include "wire/s3/s3.h"
#include "wire/s3/s3_endpoint.h"
#include "wire/timed_request.h"

#define LOCAL_DOMAIN "localhost"

static bool comes_from_s3_client(const struct http_head *head)
{
    struct bytes headers = head->headers;
    for (struct pair h; pairs_next(&headers, &h);)
        if (strncmp(h.name, "x-amz-", 6) == 0 ||
            (strcmp(h.name, "authorization") == 0 && strncmp(h.value, "AWS", 3) == 0))
            return true;
    return strstr(head->query, "X-Amz-Signature=") != NULL || strstr(head->query, "AWSAccessKeyId=") != NULL;
}

static bool is_for_console(const struct http_head *head)
{
    return console_is_route(head) && !comes_from_s3_client(head);
}

static struct bytes first_segment(const struct http_head *head)
{
    return head->path[0] == '/' ? bytes_of(head->path + 1, strcspn(head->path + 1, "/")) : (struct bytes){0};
}

/* BUCKET for the host BUCKET.DOMAIN, unless that is a node's own name, or the one that `s3-domain` gives. */
static struct bytes bucket_in_host(struct shard *s, struct bytes host, struct bytes domain)
{
    if (host.n != 0 && host.p[host.n - 1] == '.') host.n--; /* the root of DNS */
    if (domain.n != 0 && domain.p[domain.n - 1] == '.') domain.n--;
    if (domain.n == 0 || host.n < domain.n + 2 || host.p[host.n - domain.n - 1] != '.' ||
        strncasecmp((const char *)host.p + host.n - domain.n, (const char *)domain.p, domain.n) != 0 ||
        node_is_named(s, host) || bytes_equal_nocase(host, s->node->options.s3_domain))
        return (struct bytes){0};
    return bytes_of(host.p, host.n - domain.n - 1);
}

/* The same for the domain "localhost", or a node's name. */
static struct bytes bucket_before_node(struct shard *s, struct bytes host)
{
    const uint8_t *last_dot = host.n > 1 ? memrchr(host.p, '.', host.n - 1) : NULL;
    if (last_dot == NULL || (last_dot[1] >= '0' && last_dot[1] <= '9'))
        return (struct bytes){0}; /* one label, or an IP address */
    for (size_t at = 1; at < host.n; at++) {
        struct bytes domain = bytes_of(host.p + at, host.n - at);
        if (host.p[at - 1] == '.' && node_is_named(s, domain)) return bucket_in_host(s, host, domain);
    }
    return bucket_in_host(s, host, BYTES_LIT(LOCAL_DOMAIN));
}

/* Given an endpoint with a host's name, SDKs put the bucket before it unasked. Their request would otherwise be taken for one to the bucket
 * that the key begins with. Such a name may also just stand for the node, so other clients still reach the node's routes under it. */
static struct bytes bucket_of_request(struct shard *s, const struct http_head *head)
{
    const char *authority = pairs_get(head->headers, "host");
    struct bytes host = http_host_name(bytes_str(authority != NULL ? authority : ""));
    struct s3_endpoint endpoint;
    if (s3_endpoint_parse(head->path, &endpoint) && endpoint.host.n != 0) return bucket_in_host(s, host, endpoint.host);
    struct bytes bucket = bucket_in_host(s, host, bytes_str(s->node->options.s3_domain));
    if (bucket.n != 0) return bucket;
    bucket = bucket_before_node(s, host);
    bool is_for_node = bucket.n != 0 && (dynamo_is_request(head) ||
                                         (name_is_reserved(first_segment(head)) && !comes_from_s3_client(head)));
    return is_for_node ? (struct bytes){0} : bucket;
}

static bool serves_files_as(void *shard, struct bytes host)
{
    struct shard *s = shard;
    struct http_site site = node_site(s);
    return site.knows_host(site.ctx, host) || bucket_in_host(s, host, bytes_str(s->node->options.s3_domain)).n != 0 ||
           bucket_before_node(s, host).n != 0;
}

/* A stray request for an unknown name must not create the table of files, and gets the node's own 404 while there is none. */
bool node_is_file_request(void *ctx, const struct http_head *head)
{
    struct shard *s = ctx;
    if (head->path[0] != '/') return false;
    if (bucket_of_request(s, head).n != 0 || s3_endpoint_parse(head->path, &(struct s3_endpoint){0})) return true;
    if (node_is_backup_route(head->path) || is_for_console(head)) return true;
    if (hdfs_is_route(head->path) || node_is_job_route(head->path) || dynamo_is_request(head)) return true;
    struct bytes first = first_segment(head);
    if (name_is_reserved(first)) return comes_from_s3_client(head) && strcmp(head->method, "PUT") == 0;
    if (comes_from_s3_client(head)) return true;
    return first.n != 0 && (blob_service_in_use(s->blobs) || strcmp(head->method, "PUT") == 0);
}

/* Fails for the request of another site's page. Following a link is not one. */
static enum status guard(struct shard *s, struct http_transfer *t, struct error *err)
{
    const struct http_head *head = http_transfer_head(t);
    const char *mode = pairs_get(head->headers, "sec-fetch-mode");
    struct http_request request = http_transfer_request(t);
    if (strcmp(head->method, "GET") == 0 && mode != NULL && strcmp(mode, "navigate") == 0)
        request.fetch_site = (struct http_field){BYTES_LIT("none"), 1};
    return http_guard_read(&request, (struct http_site){serves_files_as, s, node_site(s).needs_login}, err);
}

/* Checks a password or a token. S3 checks its signatures itself. */
static enum status log_in(struct shard *s, struct http_transfer *t, const char *peer, struct principal *out,
                          struct error *err)
{
    const char *authorization = pairs_get(http_transfer_head(t)->headers, "authorization");
    *out = http_transfer_request(t).principal;
    if (authorization == NULL || s3_is_signature(authorization) || !node_checks_login(s, bytes_str(authorization)))
        return ST_OK;
    return access_login_http(s->access, peer, bytes_str(authorization), out, err);
}

static void serve_hdfs(struct shard *s, struct http_transfer *t, const char *peer)
{
    struct principal principal;
    struct error err = {0};
    if (guard(s, t, &err) != ST_OK) {
        hdfs_refuse(t, 403, err.text);
        return;
    }
    enum status st = log_in(s, t, peer, &principal, &err);
    if (st == ST_OK) st = http_transfer_enter_project(t, principal.project, &err);
    struct data *data = http_transfer_data(t);
    if (st == ST_OK) st = access_check(data_access(data), principal, (struct access_object){ON_CLUSTER}, 0, &err);
    if (st == ST_DENIED) http_transfer_challenge(t);
    if (st == ST_OK) hdfs_handle(data_servers(data)->files, data_access(data), principal, peer, t);
    else hdfs_refuse(t, node_http_login_status(st), err.text);
}

static void serve_s3(struct shard *s, struct http_transfer *t, const char *peer)
{
    struct s3_options options = {
        .service = s->blobs, .access = s->access, .peer = peer, .bucket = bucket_of_request(s, http_transfer_head(t))};
    struct error err = {0};
    if (guard(s, t, &err) != ST_OK) options.foreign = err.text;
    if (options.foreign != NULL || log_in(s, t, peer, &options.principal, &err) == ST_OK) s3_handle(&options, t);
    else s3_refuse(t, err.text);
}

static void serve_dynamo(struct shard *s, struct http_transfer *t, const char *peer)
{
    struct principal principal;
    struct error err = {0};
    if (guard(s, t, &err) == ST_OK && log_in(s, t, peer, &principal, &err) == ST_OK)
        dynamo_handle(data_servers(s->data)->dynamo, t, principal, peer);
    else dynamo_refuse(t, err.text);
    http_transfer_end(t);
}

struct file_request {
    struct shard *shard;
    struct http_transfer *transfer;
};

static void serve_files(struct shard *s, struct http_transfer *t, const char *peer, bool hdfs)
{
    struct timed_request timed = timed_request_begin(s->data);
    /* An uploaded page gets an origin of its own and no scripts, so it can't use the node's routes. */
    http_transfer_header(t, "Content-Security-Policy", "sandbox");
    http_transfer_header(t, "X-Content-Type-Options", "nosniff");
    (hdfs ? serve_hdfs : serve_s3)(s, t, peer);
    timed_request_end(&timed, request_label_of(http_transfer_listed(t), hdfs ? PROTOCOL_WEBHDFS : PROTOCOL_S3,
                                               http_transfer_head(t)->method));
    http_transfer_end(t);
}

static void serve(void *ctx)
{
    stall_label("files");
    struct file_request *request = ctx;
    struct shard *s = request->shard;
    struct http_transfer *t = request->transfer;
    const struct http_head *head = http_transfer_head(t);
    char peer[64];
    snprintf(peer, sizeof peer, "%s", http_transfer_request(t).peer);
    mem_free(request);
    bool has_routes = bucket_of_request(s, head).n == 0; /* under a bucket's name, every path is a key */
    if (has_routes && is_for_console(head)) console_serve(s, t, peer);
    else if (has_routes && node_is_backup_route(head->path)) node_serve_backup(s, t, peer);
    else if (has_routes && node_is_job_route(head->path)) node_serve_jobs(s, t, peer);
    else if (has_routes && dynamo_is_request(head)) serve_dynamo(s, t, peer);
    else serve_files(s, t, peer, has_routes && hdfs_is_route(head->path));
}

void node_file_request(void *ctx, struct http_transfer *t)
{
    struct file_request request = {ctx, t};
    data_spawn(request.shard->data, serve, mem_copy(&request, sizeof request));
}
