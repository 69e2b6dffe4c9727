/* s3_write.c - S3's operations that put and copy whole objects.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "wire/s3/s3_internal.h"

enum status s3_precondition_failed(struct s3_request *r)
{
    return s3_fail(r, 412, "PreconditionFailed", "The object does not meet a condition of the request.");
}

static enum status check_write_conditions(void *ctx, const struct file *current)
{
    struct s3_request *r = ctx;
    const char *match = s3_header(r, "if-match"), *none_match = s3_header(r, "if-none-match");
    if (current == NULL)
        return match == NULL ? ST_OK : s3_fail(r, 404, "NoSuchKey", "If-Match was given, but the key does not exist.");
    if (match != NULL && !s3_etag_listed(match, current->etag)) return s3_precondition_failed(r);
    return none_match != NULL && s3_etag_listed(none_match, current->etag) ? s3_precondition_failed(r) : ST_OK;
}

struct file_guard s3_write_guard(struct s3_request *r) { return (struct file_guard){check_write_conditions, r}; }

/* ---- PutObject and CopyObject ---- */

static enum status take_acl_and_lock(struct s3_request *r, struct buf *attributes, struct file_lock *out_lock)
{
    enum status st = s3_take_acl(r, s3_header(r, "x-amz-acl"), attributes);
    if (st == ST_OK) st = s3_take_lock(r, out_lock);
    return st == ST_OK ? s3_permit_new_object(r, buf_view(attributes), *out_lock) : st;
}

enum status s3_describe_new_object(struct s3_request *r, struct buf *attributes, struct file_lock *out_lock)
{
    enum status st = s3_take_metadata(r, attributes);
    if (st == ST_OK) st = s3_take_tags(r, attributes);
    return st == ST_OK ? take_acl_and_lock(r, attributes, out_lock) : st;
}

void s3_put_new_version_headers(struct s3_request *r, const struct file *file)
{
    struct version_id id = version_id_of(&file->version);
    if (file->version.salt != 0) http_transfer_header(r->transfer, "x-amz-version-id", id.text);
    s3_put_expiry_headers(r, SUBJECT_CURRENT, file);
}

/* Makes the upload the request's object. *file comes with its lock, and is left with its ETag, time, version and attributes. */
static enum status commit_upload(struct s3_request *r, const struct s3_upload *upload, struct buf *attributes,
                                 struct file *file)
{
    struct buf extents = {0};
    if (upload->algorithm != NULL) {
        pairs_put(attributes, ATTRIBUTE_ALGORITHM, upload->algorithm->name);
        pairs_put(attributes, ATTRIBUTE_CHECKSUM, upload->checksum);
        pairs_put(attributes, ATTRIBUTE_CHECKSUM_TYPE, "FULL_OBJECT");
    }
    extent_put(&extents, &upload->extent);
    *file = (struct file){.size = upload->extent.size,
                          .version.lock = file->version.lock,
                          .storage_class = s3_asked_storage_class(r),
                          .attributes = buf_view(attributes),
                          .extents = buf_view(&extents)};
    snprintf(file->etag, sizeof file->etag, "%s", upload->etag);
    enum status st = file_put(&r->client, r->name, file, s3_write_guard(r));
    file->extents = (struct bytes){0};
    buf_deinit(&extents);
    return st;
}

enum status s3_store_body(struct s3_request *r, char out_etag[FILE_ETAG_MAX + 1])
{
    struct s3_upload upload = {0};
    struct buf attributes = {0};
    struct file file = {0};
    s3_name_cause(r, s3_is(r->head->method, "POST") ? CAUSE_FORM : CAUSE_PLAIN);
    enum status st = s3_describe_new_object(r, &attributes, &file.version.lock);
    if (st == ST_OK) st = s3_receive_body(r, r->target.bucket.layout, &upload);
    if (st == ST_OK) st = commit_upload(r, &upload, &attributes, &file);
    if (st == ST_OK) {
        memcpy(out_etag, file.etag, sizeof file.etag);
        s3_put_etag_header(r, file.etag);
        s3_put_checksum_headers(r, file.attributes);
        s3_put_new_version_headers(r, &file);
    }
    content_writer_free(upload.writer, st == ST_OK);
    buf_deinit(&attributes);
    return st;
}

static enum status read_directive(struct s3_request *r, const char *header, bool *out_replace)
{
    const char *directive = s3_or(s3_header(r, header), "COPY");
    *out_replace = s3_is(directive, "REPLACE");
    if (*out_replace || s3_is(directive, "COPY")) return ST_OK;
    return s3_fail(r, 400, "InvalidArgument", "%s must be COPY or REPLACE.", header);
}

/* The metadata and tags of a copy: the source's or the request's. The source's ACL and lock are never copied. */
static enum status choose_attributes(struct s3_request *r, const struct s3_target *source, struct buf *out,
                                     bool *out_replaced)
{
    bool new_metadata, new_tags = false;
    enum status st = read_directive(r, "x-amz-metadata-directive", &new_metadata);
    if (st == ST_OK) st = read_directive(r, "x-amz-tagging-directive", &new_tags);
    struct bytes attributes = source->object.attributes;
    if (st == ST_OK && !new_tags && pairs_get(attributes, FILE_ATTRIBUTE_TAGS) != NULL)
        st = s3_permit(r, source, (struct s3_ask){S3_GET_TAGS});
    for (struct pair a; pairs_next(&attributes, &a);)
        if (s3_is(a.name, FILE_ATTRIBUTE_TAGS)
                ? !new_tags
                : a.name[0] != FILE_ATTRIBUTE_OF_CONTENT && !s3_is(a.name, ATTRIBUTE_ACL) && !new_metadata)
            pairs_put(out, a.name, a.value);
    if (st == ST_OK && new_metadata) st = s3_take_metadata(r, out);
    if (st == ST_OK && new_tags) st = s3_take_tags(r, out);
    *out_replaced = new_metadata || new_tags || s3_asks_for_encryption(r) || s3_header(r, S3_STORAGE_CLASS) != NULL;
    return st;
}

struct copy {
    struct s3_request *request;
    struct s3_target source;
    struct file result;
    struct buf attributes;
};

/* In a bucket without versions, a copy onto itself changes the metadata and leaves the bytes where they are. */
static enum status relabel(void *ctx, struct file *file)
{
    struct copy *copy = ctx;
    if (file->version.stamp != 0 || !bytes_equal(file->extents, copy->source.object.extents) ||
        !bytes_equal(file->attributes, copy->source.object.attributes))
        return s3_fail(copy->request, 409, "OperationAborted", "The object changed during the copy; try again.");
    enum status st = check_write_conditions(copy->request, file);
    file->attributes = buf_view(&copy->attributes);
    file->storage_class = s3_asked_storage_class(copy->request);
    file->is_cold = false; /* it counts as new */
    file->modified_ms = blob_wall_ms(&copy->request->client);
    copy->result = *file;
    return st;
}

static enum status copy_onto_itself(struct s3_request *r, struct copy *copy)
{
    struct bytes attributes = copy->source.object.attributes;
    for (struct pair a; pairs_next(&attributes, &a);)
        if (a.name[0] == FILE_ATTRIBUTE_OF_CONTENT) pairs_put(&copy->attributes, a.name, a.value);
    return file_edit(&r->client, r->name, NULL, (struct file_editor){relabel, copy});
}

static enum status copy_bytes(struct s3_request *r, struct copy *copy, const struct s3_algorithm *algorithm)
{
    struct s3_upload upload = {.algorithm = algorithm};
    if (algorithm == NULL)
        upload.algorithm = s3_algorithm_named(pairs_get(copy->source.object.attributes, ATTRIBUTE_ALGORITHM));
    enum status st = s3_receive_copy(r, r->target.bucket.layout, &copy->source.object, 0, copy->source.object.size,
                                     &upload);
    if (st == ST_OK) st = commit_upload(r, &upload, &copy->attributes, &copy->result);
    content_writer_free(upload.writer, st == ST_OK);
    return st;
}

static enum status copy_object(struct s3_request *r)
{
    struct copy copy = {.request = r};
    struct buf xml = {0};
    const struct s3_algorithm *algorithm = NULL;
    bool replaced = false;
    s3_name_cause(r, CAUSE_COPY);
    enum status st = s3_request_algorithm(r, &algorithm);
    if (st == ST_OK) st = s3_get_copy_source(r, &copy.source);
    if (st == ST_OK) st = choose_attributes(r, &copy.source, &copy.attributes, &replaced);
    if (st == ST_OK) st = take_acl_and_lock(r, &copy.attributes, &copy.result.version.lock);
    bool onto_itself = algorithm == NULL && s3_is(copy.source.name.bucket, r->name.bucket) &&
                       s3_is(copy.source.name.path, r->name.path);
    bool has_versions = bucket_has_versions(&copy.source.bucket);
    if (st == ST_OK && onto_itself && !replaced && !(has_versions && copy.source.version_id != NULL))
        st = s3_fail(r, 400, "InvalidRequest",
                     "A copy of an object onto itself must replace its metadata, tags or storage class.");
    if (st == ST_OK) st = onto_itself && !has_versions ? copy_onto_itself(r, &copy) : copy_bytes(r, &copy, algorithm);
    if (st == ST_OK) {
        s3_put_new_version_headers(r, &copy.result);
        s3_xml_begin(&xml, "CopyObjectResult");
        s3_xml_time(&xml, "LastModified", copy.result.modified_ms);
        s3_xml_etag(&xml, copy.result.etag);
        s3_put_checksum_elements(&xml, copy.result.attributes);
        s3_answer_xml(r, &xml, "CopyObjectResult");
    }
    s3_target_deinit(&copy.source);
    buf_deinit(&copy.attributes);
    return st;
}

enum status s3_put_object(struct s3_request *r)
{
    char etag[FILE_ETAG_MAX + 1];
    if (s3_header(r, "x-amz-copy-source") != NULL) return copy_object(r);
    enum status st = s3_store_body(r, etag);
    return st == ST_OK ? s3_answer_empty(r, 200) : st;
}
