/* hdfs_request.c - reads a WebHDFS request, finds its operation, and words its errors as Hadoop's exceptions.
 * SPDX-License-Identifier: Apache-2.0 */
#include <ctype.h>
#include <strings.h>

#include "data/backends.h"
#include "data/data.h"
#include "wire/hdfs/hdfs_internal.h"
#include "wire/http/http_text.h"

bool hdfs_is_route(const char *path)
{
    size_t n = strlen(HDFS_PREFIX);
    return strncmp(path, HDFS_PREFIX, n) == 0 && (path[n] == 0 || path[n] == '/');
}

enum status hdfs_split_path(const char *path, struct buf *out, struct error *err)
{
    size_t segments = 0;
    while (*(path += strspn(path, "/")) != 0) {
        struct bytes segment = bytes_of(path, strcspn(path, "/"));
        path += segment.n;
        if (bytes_equal(segment, BYTES_LIT(".")) || bytes_equal(segment, BYTES_LIT("..")))
            return error_set(err, ST_INVALID, "a path must not contain '.' or '..'");
        if (segments++ > 0) buf_put_u8(out, segments == 2 ? 0 : '/');
        buf_put_bytes(out, segment);
    }
    if (segments < 2) buf_put_u8(out, 0);
    buf_put_u8(out, 0);
    return ST_OK;
}

enum status hdfs_parse_name(struct hdfs_request *r, const char *path, struct buf *storage, struct file_name *out)
{
    enum status st = hdfs_split_path(path, storage, &r->client.err);
    if (st != ST_OK) return st;
    out->bucket = (const char *)storage->p;
    out->path = out->bucket + strlen(out->bucket) + 1;
    return out->path[0] != 0 ? name_check_path(out->path, &r->client.err) : ST_OK;
}

/* ---- parameters ---- */

static enum status read_params(struct hdfs_request *r)
{
    enum status st = http_query_pairs(bytes_str(r->head->query), &r->params, &r->client.err);
    bool in_name = true;
    for (size_t i = 0; i < r->params.n; i++) {
        if (r->params.p[i] == 0) in_name = !in_name;
        else if (in_name) r->params.p[i] = (uint8_t)tolower(r->params.p[i]);
    }
    return st;
}

enum status hdfs_flag_param(struct hdfs_request *r, const char *name, bool *value)
{
    const char *text = hdfs_param(r, name);
    if (text == NULL) return ST_OK;
    *value = strcasecmp(text, "true") == 0;
    if (*value || strcasecmp(text, "false") == 0) return ST_OK;
    return error_set(&r->client.err, ST_INVALID, "the parameter '%s' must be true or false", name);
}

enum status hdfs_number_param(struct hdfs_request *r, const char *name, uint64_t *value)
{
    const char *text = hdfs_param(r, name);
    if (text == NULL || bytes_to_u64(bytes_str(text), value)) return ST_OK;
    return error_set(&r->client.err, ST_INVALID, "the parameter '%s' must be a whole number that is not negative",
                     name);
}

enum status hdfs_authorize(struct hdfs_request *r, const char *bucket, unsigned privileges)
{
    return data_authorize(r->client.session, (struct access_object){ON_FILES, bucket}, privileges, &r->client.err);
}

const char *hdfs_user(const struct hdfs_request *r)
{
    const char *user = access_name(r->access, r->principal);
    if (user == NULL) user = hdfs_param(r, "doas");
    if (user == NULL) user = hdfs_param(r, "user.name");
    return user != NULL && user[0] != 0 ? user : "cairn";
}

enum status hdfs_get_file(struct hdfs_request *r, bool reads, struct tree_entry *out)
{
    *out = (struct tree_entry){.is_directory = true};
    enum status st = r->name.bucket[0] != 0 ? (reads ? tree_open : tree_get)(&r->client, r->name, out) : ST_OK;
    if (st != ST_OK || !out->is_directory) return st;
    return blob_fail(&r->client, ST_NOT_FOUND, BLOB_NO_FILE, "Path is not a file: /%s/%s", r->name.bucket,
                     r->name.path);
}

/* ---- answers ---- */

enum status hdfs_answer_json(struct hdfs_request *r)
{
    json_end_object(&r->json);
    http_transfer_answer(r->transfer, 200, "application/json", buf_view(&r->body));
    return ST_OK;
}

enum status hdfs_answer_boolean(struct hdfs_request *r, bool value)
{
    json_put_bool(&r->json, "boolean", value);
    return hdfs_answer_json(r);
}

enum status hdfs_answer_empty(struct hdfs_request *r, int status)
{
    http_transfer_answer(r->transfer, status, NULL, (struct bytes){0});
    return ST_OK;
}

/* The path is encoded afresh: Hadoop sends raw UTF-8, which it would not read back from a header. */
enum status hdfs_redirect(struct hdfs_request *r)
{
    const char *host = pairs_get(r->head->headers, "host");
    struct buf url = {0};
    bool as_json = false;
    enum status st = hdfs_flag_param(r, "noredirect", &as_json);
    if (st != ST_OK) return st;
    if (host == NULL) return error_set(&r->client.err, ST_INVALID, "the request needs a Host header to be redirected");
    buf_printf(&url, "%s://%s", r->head->scheme, host);
    http_escape(r->head->path, true, &url);
    buf_printf(&url, "?%s&data=true", r->head->query);
    buf_put_u8(&url, 0);
    if (as_json) json_put_text(&r->json, "Location", (const char *)url.p);
    else http_transfer_header(r->transfer, "Location", (const char *)url.p);
    buf_deinit(&url);
    return as_json ? hdfs_answer_json(r) : hdfs_answer_empty(r, 307);
}

static void answer_exception(struct http_transfer *t, int status, const char *java_class, const char *message)
{
    struct buf body = {0};
    struct json j = {&body, false};
    json_begin_object(&j, NULL);
    json_begin_object(&j, "RemoteException");
    json_put_text(&j, "exception", strrchr(java_class, '.') + 1);
    json_put_text(&j, "javaClassName", java_class);
    json_put_text(&j, "message", message);
    json_end_object(&j);
    json_end_object(&j);
    http_transfer_answer(t, status, "application/json", buf_view(&body));
    buf_deinit(&body);
}

void hdfs_refuse(struct http_transfer *t, int status, const char *why)
{
    answer_exception(t, status, "org.apache.hadoop.security.AccessControlException", why);
}

static void answer_error(struct hdfs_request *r, enum status st)
{
    static const struct {
        enum status st;
        enum blob_fault fault;
        int status;
        const char *java_class;
    } rows[] = {
        {ST_NOT_FOUND, BLOB_NO_DETAIL, 404, "java.io.FileNotFoundException"},
        {ST_EXISTS, BLOB_NOT_EMPTY, 403, "org.apache.hadoop.fs.PathIsNotEmptyDirectoryException"},
        {ST_EXISTS, BLOB_NOT_DIRECTORY, 403, "org.apache.hadoop.fs.ParentNotDirectoryException"},
        {ST_EXISTS, BLOB_NO_DETAIL, 403, "org.apache.hadoop.fs.FileAlreadyExistsException"},
        {ST_DENIED, BLOB_NO_DETAIL, 403, "org.apache.hadoop.security.AccessControlException"},
        {ST_READ_ONLY, BLOB_NO_DETAIL, 403, "org.apache.hadoop.ipc.StandbyException"},
        {ST_QUOTA, BLOB_NO_DETAIL, 403, "org.apache.hadoop.hdfs.protocol.DSQuotaExceededException"},
        {ST_INVALID, BLOB_NO_DETAIL, 400, "java.lang.IllegalArgumentException"},
        {ST_UNSUPPORTED, BLOB_NO_DETAIL, 400, "java.lang.UnsupportedOperationException"},
        {ST_UNAVAILABLE, BLOB_NO_DETAIL, 503, "org.apache.hadoop.ipc.RetriableException"},
        {ST_OVERLOADED, BLOB_NO_DETAIL, 503, "org.apache.hadoop.ipc.RetriableException"},
        {ST_OUTCOME_UNKNOWN, BLOB_NO_DETAIL, 500, "java.io.IOException"},
    };
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        if (rows[i].st != st || (rows[i].fault != BLOB_NO_DETAIL && rows[i].fault != r->client.fault)) continue;
        answer_exception(r->transfer, rows[i].status, rows[i].java_class, r->client.err.text);
        return;
    }
    answer_exception(r->transfer, 403, "java.io.IOException", r->client.err.text);
}

/* ---- operations ---- */

static const struct {
    const char *method, *op;
    enum status (*run)(struct hdfs_request *r);
} operations[] = {
    {"GET", "OPEN", hdfs_open},
    {"GET", "GETFILESTATUS", hdfs_file_status},
    {"GET", "GETFILELINKSTATUS", hdfs_file_status},
    {"GET", "LISTSTATUS", hdfs_list_status},
    {"GET", "LISTSTATUS_BATCH", hdfs_list_status_batch},
    {"GET", "GETCONTENTSUMMARY", hdfs_content_summary},
    {"GET", "GETFILEBLOCKLOCATIONS", hdfs_block_locations},
    {"GET", "GETHOMEDIRECTORY", hdfs_home_directory},
    {"GET", "GETTRASHROOT", hdfs_trash_root},
    {"GET", "GETSERVERDEFAULTS", hdfs_server_defaults},
    {"GET", "CHECKACCESS", hdfs_check_access},
    {"PUT", "CREATE", hdfs_create},
    {"PUT", "MKDIRS", hdfs_mkdirs},
    {"PUT", "RENAME", hdfs_rename},
    {"PUT", "SETPERMISSION", hdfs_set_permission},
    {"PUT", "SETOWNER", hdfs_set_owner},
    {"PUT", "SETTIMES", hdfs_set_times},
    {"PUT", "SETREPLICATION", hdfs_set_replication},
    {"POST", "APPEND", hdfs_append},
    {"DELETE", "DELETE", hdfs_delete},
};

/* The root lists only the buckets that the client may read; its summary counts all of them. */
static unsigned privileges_of(const struct hdfs_request *r, const char *op)
{
    const char *wanted = hdfs_param(r, "fsaction");
    bool asks_about_writing = strcasecmp(op, "CHECKACCESS") == 0 && wanted != NULL && strchr(wanted, 'w') != NULL;
    if (strcmp(r->head->method, "GET") == 0 && !asks_about_writing)
        return r->name.bucket[0] != 0 || strcasecmp(op, "GETCONTENTSUMMARY") == 0 ? MAY_READ : 0;
    bool changes_bucket = r->name.path[0] == 0 && strcasecmp(op, "MKDIRS") != 0 && !asks_about_writing;
    return changes_bucket ? MAY_ADMINISTER : MAY_WRITE;
}

static enum status dispatch(struct hdfs_request *r)
{
    const char *op = hdfs_param(r, "op");
    if (op == NULL) return error_set(&r->client.err, ST_INVALID, "the parameter 'op' is missing");
    enum status st = hdfs_authorize(r, r->name.bucket, privileges_of(r, op));
    if (st != ST_OK) return st;
    for (size_t i = 0; i < ARRAY_COUNT(operations); i++) {
        if (strcasecmp(op, operations[i].op) != 0) continue;
        http_transfer_describe(r->transfer, PROTOCOL_WEBHDFS, r->principal, operations[i].op,
                               bytes_str(r->name.bucket));
        data_set_frees_space(r->client.session, strcmp(operations[i].method, "DELETE") == 0);
        if (strcmp(r->head->method, operations[i].method) == 0) return operations[i].run(r);
        return error_set(&r->client.err, ST_INVALID, "%s takes the method %s", operations[i].op, operations[i].method);
    }
    return error_set(&r->client.err, ST_UNSUPPORTED, "Cairn does not support the WebHDFS operation '%.60s'", op);
}

void hdfs_handle(struct blob_service *service, const struct access *access, struct principal principal,
                 const char *peer, struct http_transfer *t)
{
    struct hdfs_request r = {.transfer = t, .head = http_transfer_head(t), .access = access, .principal = principal};
    struct buf name = {0};
    ASSERT(hdfs_is_route(r.head->path));
    r.json.out = &r.body;
    json_begin_object(&r.json, NULL);
    blob_client_open(&r.client, service, principal);
    r.client.requester = (struct blob_requester){REQUESTER_NAMED, principal,
                                                 .origin = {peer, strcmp(r.head->scheme, "https") == 0}};
    backend_request_use(http_transfer_listed(t), r.client.session, NULL, USE_LOCKS);
    enum status st = read_params(&r);
    if (st == ST_OK) st = hdfs_parse_name(&r, r.head->path + strlen(HDFS_PREFIX), &name, &r.name);
    if (st == ST_OK) st = dispatch(&r);
    if (st != ST_OK && !http_transfer_begun(t)) answer_error(&r, st);
    backend_request_release(http_transfer_listed(t));
    blob_client_close(&r.client);
    buf_deinit(&name);
    buf_deinit(&r.params);
    buf_deinit(&r.body);
}
