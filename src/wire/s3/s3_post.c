/* s3_post.c - PostObject: an upload by an HTML form.
 * SPDX-License-Identifier: Apache-2.0
 *
 * The form's fields take the place of the request's headers, and its file that of the body. From there on it is a PutObject. */
#include "wire/http/http_project.h"
#include "wire/http/http_text.h"
#include "wire/s3/s3_form.h"
#include "wire/s3/s3_internal.h"

struct post {
    struct s3_request *request;
    struct s3_form form;
    struct form_limits limits;
    uint64_t received;
    struct buf fields; /* the form's, with the bucket, and with the file's name in the key */
    struct buf headers;
};

static const char *field(const struct post *p, const char *name) { return pairs_get(buf_view(&p->fields), name); }

static enum status feed(struct post *p)
{
    struct s3_request *r = p->request;
    struct bytes input;
    enum status st = http_transfer_read(r->transfer, &input, &r->client.err);
    if (st != ST_OK) return s3_coded(r, st, st == ST_TIMEOUT ? "RequestTimeout" : "IncompleteBody");
    if (input.n == 0) return s3_fail(r, 400, "MalformedPOSTRequest", "The form ends without a whole field 'file'.");
    if (p->form.state < FORM_IN_FILE) s3_hold(r, p->form.head_bytes + p->form.pending.n + input.n);
    return s3_coded(r, s3_form_feed(&p->form, input, &r->client.err), "MalformedPOSTRequest");
}

static enum status read_file(void *ctx, struct bytes *out)
{
    struct post *p = ctx;
    enum status st = ST_OK;
    while (st == ST_OK && (*out = s3_form_take(&p->form)).n == 0 && p->form.state != FORM_ENDED) st = feed(p);
    if (st != ST_OK) return st;
    p->received += out->n;
    if (p->received > p->limits.bytes_max)
        return s3_fail(p->request, 400, "EntityTooLarge", "The file is larger than the form's policy allows.");
    if (out->n != 0 || p->received >= p->limits.bytes_min) return ST_OK;
    return s3_fail(p->request, 400, "EntityTooSmall", "The file is smaller than the form's policy allows.");
}

/* Some browsers send the file's whole path. */
static void put_key(struct post *p, const char *key)
{
    static const char variable[] = "${filename}";
    const char *filename = (const char *)p->form.filename.p;
    for (const char *c = filename; *c != 0; c++)
        if (*c == '/' || *c == '\\') filename = c + 1;
    buf_put(&p->fields, "key", sizeof "key");
    size_t start = p->fields.n;
    for (const char *at; p->fields.n - start <= FILE_PATH_MAX && (at = strstr(key, variable)) != NULL;
         key = at + strlen(variable))
        buf_printf(&p->fields, "%.*s%s", (int)(at - key), key, filename);
    buf_put(&p->fields, key, strlen(key) + 1);
}

static enum status read_fields(struct post *p)
{
    struct s3_request *r = p->request;
    enum status st = s3_form_init(&p->form, s3_or(s3_header(r, "content-type"), ""), &r->client.err);
    if (st != ST_OK) return s3_coded(r, st, "MalformedPOSTRequest");
    if (r->signature.kind != S3_ANONYMOUS)
        return s3_fail(r, 400, "InvalidArgument", "A form is signed in its fields, not in a header or the query.");
    while (st == ST_OK && p->form.state < FORM_IN_FILE) st = feed(p);
    struct bytes fields = buf_view(&p->form.fields);
    if (st == ST_OK && pairs_get(fields, "key") == NULL)
        return s3_fail(r, 400, "InvalidArgument", "The form needs a field 'key' before its file.");
    pairs_put(&p->fields, "bucket", r->name.bucket);
    for (struct pair f; st == ST_OK && pairs_next(&fields, &f);) {
        if (s3_is(f.name, "key")) put_key(p, f.value);
        else if (!s3_is(f.name, "bucket")) pairs_put(&p->fields, f.name, f.value);
    }
    return st;
}

/* Until the form's key was known, the bucket was taken for one of the default project. */
static enum status follow_key(struct s3_request *r)
{
    if (s3_is_in_project(r)) return ST_OK;
    enum status st = s3_enter_project_of_key(r, r->signature.key);
    if (st != ST_OK || !s3_is_in_project(r)) return st;
    s3_target_deinit(&r->target);
    r->target = (struct s3_target){r->name};
    return s3_load(r, &r->target, false);
}

static enum status check_signature(struct post *p)
{
    struct s3_request *r = p->request;
    const char *policy = field(p, "policy");
    enum status st = s3_signature_parse_form(buf_view(&p->fields), &r->signature, &r->client.err);
    if (st == ST_OK) st = follow_key(r);
    if (st != ST_OK || policy == NULL) return st;
    if (s3_checks_signature(r)) st = s3_verify_signature(r, policy);
    if (st == ST_OK) st = http_transfer_enter_project(r->transfer, r->principal.project, &r->client.err);
    if (st != ST_OK) return st;
    if (s3_is_in_project(r))
        http_transfer_describe(r->transfer, PROTOCOL_S3, r->principal, "PostObject", bytes_str(r->name.bucket));
    st = s3_form_check_policy(policy, buf_view(&p->fields), blob_wall_ms(&r->client), &p->limits, &r->client.err);
    return st == ST_INVALID ? s3_coded(r, st, "InvalidPolicyDocument") : st;
}

static enum status put_tagging_header(struct post *p, const char *document)
{
    struct s3_request *r = p->request;
    struct s3_element *root = NULL;
    struct buf attribute = {0};
    uint64_t salt;
    blob_random(&r->client, &salt, sizeof salt);
    enum status st = s3_coded(r, s3_xml_parse(bytes_str(document), "Tagging", salt, &root, &r->client.err),
                              "MalformedXML");
    if (st == ST_OK) st = s3_read_tags(r, root, &attribute);
    pairs_put(&p->headers, "x-amz-tagging", s3_or(pairs_get(buf_view(&attribute), FILE_ATTRIBUTE_TAGS), ""));
    s3_xml_free(root);
    buf_deinit(&attribute);
    return st;
}

static enum status make_headers(struct post *p)
{
    struct s3_request *r = p->request;
    struct bytes sent = r->head->headers, fields = buf_view(&p->fields);
    enum status st = ST_OK;
    for (struct pair h; pairs_next(&sent, &h);)
        if (s3_is_among(h.name, "host origin referer user-agent")) pairs_put(&p->headers, h.name, h.value);
    for (struct pair f; st == ST_OK && pairs_next(&fields, &f);) {
        if (s3_is_among(f.name, "x-amz-copy-source x-amz-content-sha256 x-amz-decoded-content-length x-amz-trailer"))
            st = s3_fail(r, 400, "InvalidArgument", "A form can't have the field '%s'.", f.name);
        else if (s3_is(f.name, "tagging")) st = put_tagging_header(p, f.value);
        else if (s3_is(f.name, "acl")) pairs_put(&p->headers, "x-amz-acl", f.value);
        else if (
            s3_has_prefix(f.name, "x-amz-") ||
            s3_is_among(
                f.name,
                "content-type cache-control content-disposition content-encoding content-language content-md5 expires"))
            pairs_put(&p->headers, f.name, f.value);
    }
    return st;
}

static enum status redirect(struct s3_request *r, const char *url, const char *etag)
{
    struct buf location = {0};
    size_t length = strcspn(url, "#");
    buf_printf(&location, "%.*s%cbucket=%s&key=", (int)length, url, memchr(url, '?', length) != NULL ? '&' : '?',
               r->name.bucket);
    http_escape(r->name.path, false, &location);
    buf_printf(&location, "&etag=%%22%s%%22%s", etag, url + length);
    buf_put_u8(&location, 0);
    http_transfer_header(r->transfer, "Location", (const char *)location.p);
    buf_deinit(&location);
    return s3_answer_empty(r, 303);
}

static enum status answer(struct post *p, const char *etag)
{
    struct s3_request *r = p->request;
    const char *url = s3_or(field(p, "success_action_redirect"), s3_or(field(p, "redirect"), ""));
    const char *status = field(p, "success_action_status"), *path = r->head->raw_path;
    struct buf location = {0}, xml = {0};
    if (s3_has_prefix(url, "http://") || s3_has_prefix(url, "https://")) return redirect(r, url, etag);
    buf_printf(&location, "%s://%s%s%s", r->head->scheme, s3_or(s3_header(r, "host"), ""), path,
               path[strlen(path) - 1] == '/' ? "" : "/");
    http_escape(r->name.path, true, &location);
    buf_put_u8(&location, 0);
    http_transfer_header(r->transfer, "Location", (const char *)location.p);
    s3_xml_begin(&xml, "PostResponse");
    s3_xml_text(&xml, "Location", (const char *)location.p);
    s3_xml_text(&xml, "Bucket", r->name.bucket);
    s3_xml_text(&xml, "Key", r->name.path);
    s3_xml_etag(&xml, etag);
    s3_xml_close(&xml, "PostResponse");
    if (s3_is(status, "201")) http_transfer_answer(r->transfer, 201, "application/xml", buf_view(&xml));
    else s3_answer_empty(r, s3_is(status, "200") ? 200 : 204);
    buf_deinit(&location);
    buf_deinit(&xml);
    return ST_OK;
}

static enum status store(struct post *p)
{
    struct s3_request *r = p->request;
    const struct http_head *sent = r->head;
    struct http_head head = *sent;
    char etag[FILE_ETAG_MAX + 1];
    r->target.name.path = r->name.path = s3_or(field(p, "key"), "");
    enum status st = s3_check_key(r);
    if (st == ST_OK) st = make_headers(p);
    head.headers = buf_view(&p->headers);
    r->head = &head;
    r->body = (struct s3_body_source){read_file, p};
    if (st == ST_OK) st = s3_require(r, &r->target, S3_PUT);
    if (st == ST_OK) st = s3_refuse_headers(r);
    if (st == ST_OK) st = s3_check_encryption(r, S3_PUT);
    if (st == ST_OK) st = s3_check_found(r, &r->target);
    if (st == ST_OK) st = s3_store_body(r, etag);
    if (st == ST_OK) st = answer(p, etag);
    r->head = sent;
    r->body = (struct s3_body_source){0};
    r->target.name.path = r->name.path = "";
    return st;
}

enum status s3_post_object(struct s3_request *r)
{
    struct post p = {.request = r, .limits.bytes_max = UINT64_MAX};
    enum status st = read_fields(&p);
    if (st == ST_OK) st = check_signature(&p);
    s3_apply_cors(r);
    if (st == ST_OK) st = store(&p);
    s3_form_deinit(&p.form);
    buf_deinit(&p.fields);
    buf_deinit(&p.headers);
    return st;
}
