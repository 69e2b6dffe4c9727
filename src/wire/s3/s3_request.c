/* s3_request.c - authenticates an S3 request, finds its operation, and words its errors.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/hex.h"
#include "data/access/project.h"
#include "data/backends.h"
#include "data/data.h"
#include "wire/http/http_project.h"
#include "wire/http/http_text.h"
#include "wire/s3/s3_endpoint.h"
#include "wire/s3/s3_internal.h"

#define CLOCK_SKEW_S_MAX 900u

/* ---- answers ---- */

enum status s3_answer_empty(struct s3_request *r, int status)
{
    http_transfer_answer(r->transfer, status, NULL, (struct bytes){0});
    return ST_OK;
}

enum status s3_answer_xml(struct s3_request *r, struct buf *xml, const char *root)
{
    s3_xml_close(xml, root);
    http_transfer_answer(r->transfer, 200, "application/xml", buf_view(xml));
    buf_deinit(xml);
    return ST_OK;
}

void s3_put_etag_header(struct s3_request *r, const char *etag)
{
    char quoted[FILE_ETAG_MAX + 3];
    snprintf(quoted, sizeof quoted, "\"%s\"", etag);
    http_transfer_header(r->transfer, "ETag", quoted);
}

void s3_put_owner(struct buf *xml, const char *element)
{
    buf_printf(xml, "<%s><ID>" S3_OWNER "</ID><DisplayName>" S3_OWNER "</DisplayName></%s>", element, element);
}

const char *s3_error_code(const struct s3_request *r, enum status st, int *out_status)
{
    static const struct {
        enum status st;
        enum blob_fault fault;
        int status;
        const char *code;
    } rows[] = {
        {ST_NOT_FOUND, BLOB_NO_BUCKET, 404, "NoSuchBucket"},
        {ST_NOT_FOUND, BLOB_NO_FILE, 404, "NoSuchKey"},
        {ST_NOT_FOUND, BLOB_NO_UPLOAD, 404, "NoSuchUpload"},
        {ST_NOT_FOUND, BLOB_NO_PART, 400, "InvalidPart"},
        {ST_NOT_FOUND, BLOB_NO_VERSION, 404, "NoSuchVersion"},
        {ST_NOT_FOUND, BLOB_DELETED, 404, "NoSuchKey"},
        {ST_INVALID, BLOB_BUCKET_STATE, 409, "InvalidBucketState"},
        {ST_INVALID, BLOB_NO_LOCKS, 400, "InvalidRequest"},
        {ST_EXISTS, BLOB_NOT_EMPTY, 409, "BucketNotEmpty"},
        {ST_INVALID, BLOB_NO_DETAIL, 400, "InvalidArgument"},
        {ST_TOO_LARGE, BLOB_NO_DETAIL, 400, "EntityTooLarge"},
        {ST_DENIED, BLOB_NO_DETAIL, 403, "AccessDenied"},
        {ST_UNSUPPORTED, BLOB_NO_DETAIL, 501, "NotImplemented"},
        {ST_READ_ONLY, BLOB_NO_DETAIL, 403, "AccessDenied"},
        {ST_QUOTA, BLOB_NO_DETAIL, 403, "QuotaExceeded"},
        {ST_DISK_FULL, BLOB_NO_DETAIL, 507, "InsufficientStorage"},
        {ST_OVERLOADED, BLOB_NO_DETAIL, 503, "SlowDown"},
        {ST_BUSY, BLOB_NO_DETAIL, 503, "SlowDown"},
        {ST_OUTCOME_UNKNOWN, BLOB_NO_DETAIL, 500, "InternalError"},
        {ST_CORRUPT, BLOB_NO_DETAIL, 500, "InternalError"},
    };
    *out_status = r->error_status;
    if (r->error_status != 0) return r->error_code;
    for (size_t i = 0; i < ARRAY_COUNT(rows); i++) {
        *out_status = rows[i].status;
        if (rows[i].st == st && (rows[i].fault == BLOB_NO_DETAIL || rows[i].fault == r->client.fault))
            return rows[i].code;
    }
    *out_status = 503;
    return "ServiceUnavailable";
}

static void answer_error(struct http_transfer *t, int status, const char *code, const char *message, const char *id)
{
    struct buf xml = {0};
    s3_xml_begin(&xml, "Error");
    s3_xml_text(&xml, "Code", code);
    s3_xml_text(&xml, "Message", message);
    s3_xml_text(&xml, "Resource", http_transfer_head(t)->raw_path);
    s3_xml_text(&xml, "RequestId", id);
    s3_xml_close(&xml, "Error");
    http_transfer_answer(t, status, "application/xml", buf_view(&xml));
    buf_deinit(&xml);
}

void s3_refuse(struct http_transfer *t, const char *why) { answer_error(t, 403, "AccessDenied", why, NULL); }

enum status s3_coded(struct s3_request *r, enum status st, const char *code)
{
    if (st != ST_OK) r->error_status = 400, r->error_code = code;
    return st;
}

enum status s3_count_param(struct s3_request *r, const char *name, uint64_t most, uint64_t *value)
{
    const char *text = s3_param(r, name);
    if (text != NULL && !s3_parse_count(text, value))
        return s3_fail(r, 400, "InvalidArgument", "%s must be a whole number that is not negative.", name);
    *value = MIN(*value, most);
    return ST_OK;
}

void s3_hold(struct s3_request *r, size_t bytes)
{
    http_transfer_hold(r->transfer, bytes + r->target.bucket.root.row.n + r->target.object.row.n + r->arena.bytes);
}

/* ---- who asks ---- */

bool s3_is_signature(const char *authorization) { return authorization != NULL && s3_has_prefix(authorization, "AWS"); }

/* Version 2 signs the bucket's name before the path, also if it is in the host's. Clients differ in whether they sign the endpoint's
 * path, which can be left out because a key is valid in only one project. */
static bool verify_request(struct s3_request *r, const char *secret)
{
    struct http_head head = *r->head;
    struct s3_endpoint endpoint;
    if (r->signature.kind != S3_SIGNED_V2)
        return s3_signature_verify(&r->signature, &head, buf_view(&r->params), secret);
    bool has_endpoint = s3_endpoint_parse(head.raw_path, &endpoint);
    const char *paths[] = {head.raw_path, endpoint.rest[0] != 0 ? endpoint.rest : "/"};
    for (size_t i = 0; i < 1u + has_endpoint; i++) {
        head.raw_path = r->bucket_in_host ? arena_printf(&r->arena, "/%s%s", r->name.bucket, paths[i]) : paths[i];
        if (s3_signature_verify(&r->signature, &head, buf_view(&r->params), secret)) return true;
    }
    return false;
}

enum status s3_verify_signature(struct s3_request *r, const char *form_policy)
{
    struct s3_signature *s = &r->signature;
    struct principal owner;
    const struct access_key *key = access_find_key(r->access, bytes_str(s->key), &owner); /* none that has expired */
    uint32_t project = data_project(data_of(r->client.session));
    bool known = key != NULL && owner.project == project;
    r->principal = known ? owner : (struct principal){.project = project};
    r->verified = known && (form_policy != NULL ? s3_signature_verify_form(s, form_policy, key->secret)
                                                : verify_request(r, key->secret));
    enum status st = access_login_finish(r->access, &(struct login){"s3", r->peer, bytes_str(s->key)}, r->principal,
                                         r->verified, &r->client.err);
    if (st != ST_DENIED) return st;
    if (!known) return s3_fail(r, 403, "InvalidAccessKeyId", "No user has this access key.");
    return s3_fail(r, 403, "SignatureDoesNotMatch", "The signature does not match the request and the key's secret.");
}

static enum status authenticate(struct s3_request *r)
{
    struct s3_signature *s = &r->signature;
    uint64_t now_s = blob_wall_ms(&r->client) / 1000;
    const char *authorization = s3_header(r, "authorization");
    if (authorization != NULL && !s3_is_signature(authorization) && access_is_locked(r->access))
        return ST_OK; /* the node has checked this password or token */
    enum status st = s3_signature_parse(r->head, buf_view(&r->params), s, &r->client.err);
    if (st == ST_OK) st = s3_enter_project_of_key(r, s->key);
    if (st != ST_OK) return st;
    if (s->presigned && now_s >= s->expires_s) return s3_fail(r, 403, "AccessDenied", "Request has expired.");
    if (!s3_checks_signature(r) || s->kind == S3_ANONYMOUS) return ST_OK;
    if (s->signed_s > now_s + CLOCK_SKEW_S_MAX || (!s->presigned && s->signed_s + CLOCK_SKEW_S_MAX < now_s))
        return s3_fail(r, 403, "RequestTimeTooSkewed",
                       "The request's time differs from the node's by over 15 minutes.");
    return s3_verify_signature(r, NULL);
}

/* The preflight for a presigned URL has its query, whose signature is for another method. */
static enum status place_preflight(struct s3_request *r)
{
    struct s3_signature claimed;
    if (s3_signature_parse(r->head, buf_view(&r->params), &claimed, NULL) != ST_OK) return ST_OK;
    return s3_enter_project_of_key(r, claimed.key);
}

/* Gives the session to the user, so that the audit log names the user. For a stranger it stays the node's. */
static enum status hand_over_session(struct s3_request *r)
{
    if (!access_is_logged_in(r->access, r->principal)) return ST_OK;
    data_set_principal(r->client.session, r->principal);
    return data_authorize(r->client.session, (struct access_object){ON_FILES, ""}, 0, &r->client.err);
}

/* ---- what is refused by name ---- */

/* `absent` is S3's error for a bucket on which the feature is not set up, which is the truth about every bucket here. */
static const struct {
    const char *subresource, *feature, *absent;
} unsupported[] = {
    {"website", "static websites", "NoSuchWebsiteConfiguration"},
    {"replication", "replication between buckets", "ReplicationConfigurationNotFoundError"},
    {"logging", "access logs", NULL},
    {"requestPayment", "requester pays", NULL},
    {"accelerate", "transfer acceleration", NULL},
    {"analytics", "storage analytics", NULL},
    {"inventory", "inventories", NULL},
    {"metrics", "bucket metrics", NULL},
    {"intelligent-tiering", "storage tiers", NULL},
    {"restore", "storage tiers", NULL},
    {"select", "S3 Select", NULL},
    {"torrent", "torrents", NULL},
};

static enum status refuse_subresources(struct s3_request *r)
{
    for (size_t i = 0; i < ARRAY_COUNT(unsupported); i++) {
        if (s3_param(r, unsupported[i].subresource) == NULL) continue;
        if (unsupported[i].absent == NULL || !s3_is(r->head->method, "GET"))
            return s3_unsupported(r, unsupported[i].feature);
        if (r->target.missing == BLOB_NO_BUCKET) return s3_check_found(r, &r->target);
        return s3_fail(r, 404, unsupported[i].absent, "The bucket has none: Cairn does not support %s.",
                       unsupported[i].feature);
    }
    return ST_OK;
}

enum status s3_refuse_headers(struct s3_request *r)
{
    static const struct {
        const char *prefix, *feature;
    } rows[] = {
        {"x-amz-grant-", "access control lists that are not canned"},
        {"x-amz-website-redirect-location", "static websites"},
        {"x-amz-write-offset-bytes", "appending through S3 (WebHDFS appends)"},
    };
    struct bytes headers = r->head->headers;
    for (struct pair h; pairs_next(&headers, &h);)
        for (size_t i = 0; i < ARRAY_COUNT(rows); i++)
            if (s3_has_prefix(h.name, rows[i].prefix)) return s3_unsupported(r, rows[i].feature);
    if (!s3_is(s3_or(s3_header(r, "x-amz-expected-bucket-owner"), S3_OWNER), S3_OWNER) ||
        !s3_is(s3_or(s3_header(r, "x-amz-source-expected-bucket-owner"), S3_OWNER), S3_OWNER))
        return s3_fail(r, 403, "AccessDenied",
                       "The expected bucket owner is wrong: all buckets belong to '" S3_OWNER "'.");
    if (!version_id_is_valid(s3_or(r->target.version_id, VERSION_ID_NULL)))
        return s3_fail(r, 400, "InvalidArgument", "That is no version id.");
    return s3_check_storage_class(r);
}

/* "PUT /bucket/key?newFeature" must not be taken for a plain PUT, which would replace the object by the request's XML. */
static enum status refuse_unknown_params(struct s3_request *r)
{
    static const char *const known[] = {"", "x-id", "versionId", "AWSAccessKeyId", "Expires", "Signature"};
    struct bytes params = buf_view(&r->params);
    for (struct pair p; pairs_next(&params, &p);) {
        bool is_known = s3_has_prefix(p.name, "X-Amz-") || s3_is(p.name, "content-type") ||
                        s3_is(p.name, "content-md5");
        for (size_t i = 0; i < ARRAY_COUNT(known); i++) is_known = is_known || s3_is(p.name, known[i]);
        if (!is_known)
            return s3_fail(r, 501, "NotImplemented", "Cairn does not support %s with the parameter '%.60s'.",
                           r->head->method, p.name);
    }
    return ST_OK;
}

/* ---- operations ---- */

enum target { ON_SERVICE, ON_BUCKET, ON_OBJECT };

enum permitting {
    PERMIT_FIRST,     /* the operation runs only if it is permitted, and its target exists */
    PERMIT_WITH_BODY, /* the operation calls s3_permit, because a policy may depend on the body or the upload */
    PERMIT_AS_FORM,   /* even the signature is in the body */
};

struct route {
    const char *name;
    enum target target;
    const char *method, *subresource; /* NULL: none */
    enum s3_action action;
    enum status (*run)(struct s3_request *r);
    enum permitting permitting;
};

/* Clients create their bucket unasked before they write, so that needs no more than writing does. */
static const struct route routes[] = {
    {"ListBuckets", ON_SERVICE, "GET", NULL, S3_LIST_BUCKETS, s3_list_buckets},
    {"GetBucketLocation", ON_BUCKET, "GET", "location", S3_GET_LOCATION, s3_get_location},
    {"ListObjectVersions", ON_BUCKET, "GET", "versions", S3_LIST_VERSIONS, s3_list_versions},
    {"ListMultipartUploads", ON_BUCKET, "GET", "uploads", S3_LIST_UPLOADS, s3_list_uploads},
    {"GetBucketVersioning", ON_BUCKET, "GET", "versioning", S3_GET_VERSIONING, s3_get_versioning},
    {"PutBucketVersioning", ON_BUCKET, "PUT", "versioning", S3_PUT_VERSIONING, s3_put_versioning},
    {"PutBucketHome", ON_BUCKET, "PUT", "home", S3_PUT_HOME, s3_put_home},
    {"GetBucketAcl", ON_BUCKET, "GET", "acl", S3_GET_BUCKET_ACL, s3_get_acl},
    {"PutBucketAcl", ON_BUCKET, "PUT", "acl", S3_PUT_BUCKET_ACL, s3_put_acl, PERMIT_WITH_BODY},
    {"GetBucketTagging", ON_BUCKET, "GET", "tagging", S3_GET_BUCKET_TAGS, s3_get_tagging},
    {"PutBucketTagging", ON_BUCKET, "PUT", "tagging", S3_PUT_BUCKET_TAGS, s3_put_tagging},
    {"DeleteBucketTagging", ON_BUCKET, "DELETE", "tagging", S3_PUT_BUCKET_TAGS, s3_put_tagging},
    {"GetBucketPolicy", ON_BUCKET, "GET", "policy", S3_GET_POLICY, s3_get_policy},
    {"PutBucketPolicy", ON_BUCKET, "PUT", "policy", S3_PUT_POLICY, s3_put_policy},
    {"DeleteBucketPolicy", ON_BUCKET, "DELETE", "policy", S3_DELETE_POLICY, s3_delete_policy},
    {"GetBucketPolicyStatus", ON_BUCKET, "GET", "policyStatus", S3_GET_POLICY_STATUS, s3_get_policy_status},
    {"GetPublicAccessBlock", ON_BUCKET, "GET", "publicAccessBlock", S3_GET_PUBLIC_BLOCK, s3_get_public_block},
    {"PutPublicAccessBlock", ON_BUCKET, "PUT", "publicAccessBlock", S3_PUT_PUBLIC_BLOCK, s3_put_public_block},
    {"DeletePublicAccessBlock", ON_BUCKET, "DELETE", "publicAccessBlock", S3_PUT_PUBLIC_BLOCK, s3_delete_public_block},
    {"GetBucketOwnershipControls", ON_BUCKET, "GET", "ownershipControls", S3_GET_OWNERSHIP, s3_get_ownership},
    {"PutBucketOwnershipControls", ON_BUCKET, "PUT", "ownershipControls", S3_PUT_OWNERSHIP, s3_put_ownership},
    {"DeleteBucketOwnershipControls", ON_BUCKET, "DELETE", "ownershipControls", S3_PUT_OWNERSHIP, s3_delete_ownership},
    {"GetBucketEncryption", ON_BUCKET, "GET", "encryption", S3_GET_ENCRYPTION, s3_get_encryption},
    {"PutBucketEncryption", ON_BUCKET, "PUT", "encryption", S3_PUT_ENCRYPTION, s3_put_encryption},
    {"DeleteBucketEncryption", ON_BUCKET, "DELETE", "encryption", S3_PUT_ENCRYPTION, s3_delete_encryption},
    {"GetBucketCors", ON_BUCKET, "GET", "cors", S3_GET_CORS, s3_get_cors},
    {"PutBucketCors", ON_BUCKET, "PUT", "cors", S3_PUT_CORS, s3_put_cors},
    {"DeleteBucketCors", ON_BUCKET, "DELETE", "cors", S3_PUT_CORS, s3_delete_cors},
    {"GetBucketLifecycle", ON_BUCKET, "GET", "lifecycle", S3_GET_LIFECYCLE, s3_get_lifecycle},
    {"PutBucketLifecycle", ON_BUCKET, "PUT", "lifecycle", S3_PUT_LIFECYCLE, s3_put_lifecycle},
    {"DeleteBucketLifecycle", ON_BUCKET, "DELETE", "lifecycle", S3_PUT_LIFECYCLE, s3_delete_lifecycle},
    {"GetBucketNotification", ON_BUCKET, "GET", "notification", S3_GET_NOTIFICATIONS, s3_get_notifications},
    {"PutBucketNotification", ON_BUCKET, "PUT", "notification", S3_PUT_NOTIFICATIONS, s3_put_notifications},
    {"GetObjectLockConfiguration", ON_BUCKET, "GET", "object-lock", S3_GET_LOCK, s3_get_lock},
    {"PutObjectLockConfiguration", ON_BUCKET, "PUT", "object-lock", S3_PUT_LOCK, s3_put_lock},
    {"DeleteObjects", ON_BUCKET, "POST", "delete", S3_DELETE, s3_delete_objects, PERMIT_WITH_BODY},
    {"ListObjects", ON_BUCKET, "GET", NULL, S3_LIST, s3_list_objects},
    {"HeadBucket", ON_BUCKET, "HEAD", NULL, S3_LIST, s3_head_bucket},
    {"CreateBucket", ON_BUCKET, "PUT", NULL, S3_OTHER_WRITE, s3_create_bucket},
    {"PostObject", ON_BUCKET, "POST", NULL, S3_PUT, s3_post_object, PERMIT_AS_FORM},
    {"DeleteBucket", ON_BUCKET, "DELETE", NULL, S3_DELETE_BUCKET, s3_delete_bucket},
    {"CreateMultipartUpload", ON_OBJECT, "POST", "uploads", S3_PUT, s3_start_upload},
    {"UploadPart", ON_OBJECT, "PUT", "uploadId", S3_PUT, s3_upload_part, PERMIT_WITH_BODY},
    {"ListParts", ON_OBJECT, "GET", "uploadId", S3_LIST_PARTS, s3_list_parts},
    {"CompleteMultipartUpload", ON_OBJECT, "POST", "uploadId", S3_PUT, s3_complete_upload, PERMIT_WITH_BODY},
    {"AbortMultipartUpload", ON_OBJECT, "DELETE", "uploadId", S3_ABORT_UPLOAD, s3_abort_upload},
    {"GetObjectAttributes", ON_OBJECT, "GET", "attributes", S3_GET, s3_get_object_attributes},
    {"GetObjectAcl", ON_OBJECT, "GET", "acl", S3_GET_ACL, s3_get_acl},
    {"PutObjectAcl", ON_OBJECT, "PUT", "acl", S3_PUT_ACL, s3_put_acl, PERMIT_WITH_BODY},
    {"GetObjectTagging", ON_OBJECT, "GET", "tagging", S3_GET_TAGS, s3_get_tagging},
    {"PutObjectTagging", ON_OBJECT, "PUT", "tagging", S3_PUT_TAGS, s3_put_tagging, PERMIT_WITH_BODY},
    {"DeleteObjectTagging", ON_OBJECT, "DELETE", "tagging", S3_DELETE_TAGS, s3_put_tagging},
    {"GetObjectRetention", ON_OBJECT, "GET", "retention", S3_GET_RETENTION, s3_get_retention},
    {"PutObjectRetention", ON_OBJECT, "PUT", "retention", S3_PUT_RETENTION, s3_put_retention},
    {"GetObjectLegalHold", ON_OBJECT, "GET", "legal-hold", S3_GET_HOLD, s3_get_hold},
    {"PutObjectLegalHold", ON_OBJECT, "PUT", "legal-hold", S3_PUT_HOLD, s3_put_hold},
    {"GetObject", ON_OBJECT, "GET", NULL, S3_GET, s3_get_object},
    {"HeadObject", ON_OBJECT, "HEAD", NULL, S3_GET, s3_get_object},
    {"PutObject", ON_OBJECT, "PUT", NULL, S3_PUT, s3_put_object},
    {"DeleteObject", ON_OBJECT, "DELETE", NULL, S3_DELETE, s3_delete_object},
};

static enum status refuse_method(struct s3_request *r)
{
    return s3_fail(r, 405, "MethodNotAllowed", "The method %s is not allowed on this resource.", r->head->method);
}

static bool only_reads(const struct s3_request *r) { return s3_is_among(r->head->method, "GET HEAD"); }

static struct route find_route(const struct s3_request *r)
{
    enum target target = r->name.path[0] != 0 ? ON_OBJECT : r->name.bucket[0] != 0 ? ON_BUCKET : ON_SERVICE;
    for (const struct route *route = routes; route < routes + ARRAY_COUNT(routes); route++)
        if (route->target == target && s3_is(r->head->method, route->method) &&
            (route->subresource == NULL || s3_param(r, route->subresource) != NULL))
            return *route;
    enum s3_action action = target == ON_SERVICE ? S3_LIST_BUCKETS : only_reads(r) ? S3_OTHER_READ : S3_OTHER_WRITE;
    return (struct route){"unknown", target, .action = action, .run = refuse_method};
}

enum status s3_check_key(struct s3_request *r)
{
    enum status st = name_check_path(r->name.path, &r->client.err);
    return s3_coded(r, st, st == ST_TOO_LARGE ? "KeyTooLongError" : "InvalidURI");
}

static enum status load_target(struct s3_request *r, const struct route *route)
{
    struct s3_target *t = &r->target;
    *t = (struct s3_target){r->name, s3_param(r, "versionId")};
    bool with_object = (s3_actions[route->action].flags & ACTION_NEEDS_OBJECT) != 0 &&
                       name_check_path(r->name.path, NULL) == ST_OK &&
                       version_id_is_valid(s3_or(t->version_id, VERSION_ID_NULL));
    return route->target != ON_SERVICE ? s3_load(r, t, with_object) : ST_OK;
}

static enum status check_target(struct s3_request *r)
{
    const struct s3_target *t = &r->target;
    if (t->missing == BLOB_DELETED || t->missing == BLOB_NO_FILE)
        http_transfer_header(r->transfer, "x-amz-delete-marker", t->missing == BLOB_DELETED ? "true" : "false");
    if (t->missing != BLOB_DELETED) return s3_check_found(r, t);
    s3_put_version_header(r, t);
    if (t->version_id == NULL) return s3_check_found(r, t);
    http_transfer_header(r->transfer, "Allow", "DELETE");
    return s3_fail(r, 405, "MethodNotAllowed", "The version is a delete marker, which can only be deleted.");
}

static enum status dispatch(struct s3_request *r, const struct route *route)
{
    bool plain = route->subresource == NULL, is_form = route->permitting == PERMIT_AS_FORM;
    bool takes_version = route->run == s3_delete_object || (s3_actions[route->action].flags & ACTION_NEEDS_OBJECT) != 0;
    bool waits_for_body = route->permitting == PERMIT_WITH_BODY && r->target.missing == BLOB_NO_DETAIL;
    enum status st = route->target == ON_OBJECT ? s3_check_key(r) : ST_OK;
    if (st == ST_OK && !is_form)
        st = waits_for_body ? s3_admit(r, route->action) : s3_require(r, &r->target, route->action);
    if (st == ST_OK) st = hand_over_session(r);
    if (st == ST_OK) st = s3_refuse_headers(r);
    if (st == ST_OK)
        st = s3_check_encryption(r, is_form ? S3_OTHER_WRITE : route->action); /* a form checks its fields */
    if (st == ST_OK && !takes_version && !s3_is(s3_or(r->target.version_id, VERSION_ID_NULL), VERSION_ID_NULL))
        st = s3_fail(r, 400, "InvalidArgument", "This operation takes no version id.");
    if (st == ST_OK && plain) st = refuse_subresources(r);
    if (st == ST_OK && plain && !only_reads(r)) st = refuse_unknown_params(r);
    if (st == ST_OK && !is_form && s3_actions[route->action].name != NULL) st = check_target(r);
    data_set_frees_space(r->client.session, s3_is(route->method, "DELETE") || route->action == S3_DELETE ||
                                                route->action == S3_PUT_LIFECYCLE ||
                                                route->action == S3_PUT_NOTIFICATIONS);
    return st == ST_OK ? route->run(r) : st;
}

static void drop_query_headers(struct s3_request *r)
{
    struct buf kept = {0};
    struct bytes params = buf_view(&r->params);
    for (struct pair p; pairs_next(&params, &p);)
        if (!s3_has_prefix(p.name, "x-amz-")) pairs_put(&kept, p.name, p.value);
    buf_deinit(&r->params);
    r->params = kept;
}

static struct file_name name_of(struct s3_request *r, struct bytes bucket_in_host)
{
    struct s3_endpoint endpoint;
    s3_endpoint_parse(r->head->path, &endpoint);
    const char *path = endpoint.rest + (endpoint.rest[0] != 0);
    if (bucket_in_host.n != 0) return (struct file_name){arena_string(&r->arena, bucket_in_host), path};
    size_t length = strcspn(path, "/");
    return (struct file_name){arena_string(&r->arena, bytes_of(path, length)), path + length + (path[length] != 0)};
}

/* A page can read even an error, such as that its link has expired, only with the bucket's CORS headers. */
static enum status refuse_with_cors(struct s3_request *r, enum status st)
{
    struct error cause = r->client.err;
    r->principal = (struct principal){0};
    r->target.name = r->name;
    if (s3_header(r, "origin") != NULL && s3_load(r, &r->target, false) == ST_OK) s3_apply_cors(r);
    r->client.err = cause;
    return st;
}

static enum status serve(struct s3_request *r, struct http_head *head, struct buf *lifted_headers)
{
    bool is_preflight = s3_is(head->method, "OPTIONS");
    enum status st = http_query_pairs(bytes_str(head->query), &r->params, &r->client.err);
    if (st == ST_OK) st = s3_enter_named_project(r);
    if (st == ST_OK) st = is_preflight ? place_preflight(r) : authenticate(r);
    if (st == ST_OK) st = http_transfer_enter_project(r->transfer, r->principal.project, &r->client.err);
    if (st != ST_OK) return refuse_with_cors(r, st);
    if (r->signature.presigned) {
        s3_lift_query_headers(head->headers, buf_view(&r->params), lifted_headers);
        head->headers = buf_view(lifted_headers);
        drop_query_headers(r);
    }
    struct route route = find_route(r);
    const char *shown_bucket = access_is_logged_in(r->access, r->principal) ? r->name.bucket
                                                                            : ""; /* not a stranger's text */
    http_transfer_describe(r->transfer, PROTOCOL_S3, r->principal, is_preflight ? "OPTIONS" : route.name,
                           bytes_str(shown_bucket));
    st = load_target(r, &route);
    if (st != ST_OK || is_preflight) return st == ST_OK ? s3_preflight(r) : st;
    s3_hold(r, 0);
    if (route.permitting != PERMIT_AS_FORM) s3_apply_cors(r); /* a form may yet name a project */
    st = dispatch(r, &route);
    if (!r->has_applied_cors) s3_apply_cors(r);
    return st;
}

void s3_handle(const struct s3_options *options, struct http_transfer *t)
{
    struct http_head head = *http_transfer_head(t);
    struct s3_request r = {.transfer = t,
                           .head = &head,
                           .access = options->access,
                           .peer = options->peer,
                           .foreign = options->foreign,
                           .principal = options->foreign == NULL ? options->principal : (struct principal){0},
                           .bucket_in_host = options->bucket.n != 0};
    struct buf headers = {0};
    uint8_t id[8];
    r.name = name_of(&r, options->bucket);
    s3_open_client(&r, options->service);
    blob_random(&r.client, id, sizeof id);
    hex_format(bytes_of(id, sizeof id), r.id);
    http_transfer_header(t, "x-amz-request-id", r.id);
    enum status st = serve(&r, &head, &headers);
    if (st != ST_OK && !http_transfer_begun(t)) {
        int status;
        const char *code = s3_error_code(&r, st, &status);
        answer_error(t, status, code, r.client.err.text, r.id);
    }
    s3_close_client(&r);
    s3_target_deinit(&r.target);
    arena_deinit(&r.arena);
    buf_deinit(&r.params);
    buf_deinit(&headers);
}
