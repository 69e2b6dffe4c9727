/* s3_write.c - S3's operations that put, copy and delete whole objects.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/mem.h"
#include "wire/s3/s3_internal.h"

static enum status precondition_failed(struct s3_request *r)
{
    return s3_fail(r, 412, "PreconditionFailed", "The object does not meet a condition of the request.");
}

static enum status check_write_conditions(void *ctx, const struct file *current)
{
    struct s3_request *r = ctx;
    const char *match = s3_header(r, "if-match"), *none_match = s3_header(r, "if-none-match");
    if (current == NULL)
        return match == NULL ? ST_OK : s3_fail(r, 404, "NoSuchKey", "If-Match was given, but the key does not exist.");
    if (match != NULL && !s3_etag_listed(match, current->etag)) return precondition_failed(r);
    return none_match != NULL && s3_etag_listed(none_match, current->etag) ? precondition_failed(r) : ST_OK;
}

struct file_guard s3_write_guard(struct s3_request *r) { return (struct file_guard){check_write_conditions, r}; }

/* ---- PutObject and CopyObject ---- */

/* Makes the upload the request's object. *file is left with its ETag, time and attributes. */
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
    *file = (struct file){
        .size = upload->extent.size, .attributes = buf_view(attributes), .extents = buf_view(&extents)};
    snprintf(file->etag, sizeof file->etag, "%s", upload->etag);
    enum status st = file_put(&r->client, r->name, file, s3_write_guard(r));
    file->extents = (struct bytes){0};
    buf_deinit(&extents);
    return st;
}

static enum status put_body(struct s3_request *r)
{
    struct s3_upload upload = {0};
    struct buf attributes = {0};
    struct layout layout = LAYOUT_DEFAULT;
    struct file file;
    bool small = r->head->has_length && content_fits_inline(&r->client, r->head->length); /* saves a round trip */
    enum status st = s3_take_metadata(r, &attributes);
    if (st == ST_OK) st = s3_take_tags(r, &attributes);
    if (st == ST_OK && !small) st = s3_bucket_layout(r, &layout);
    if (st == ST_OK) st = s3_receive_body(r, layout, &upload);
    if (st == ST_OK) st = commit_upload(r, &upload, &attributes, &file);
    if (st == ST_OK) {
        s3_put_etag_header(r, file.etag);
        s3_put_checksum_headers(r, file.attributes);
        s3_answer_empty(r, 200);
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

/* The metadata and tags of a copy: the source's or the request's. */
static enum status choose_attributes(struct s3_request *r, const struct file *source, struct buf *out,
                                     bool *out_replaced)
{
    bool new_metadata, new_tags = false;
    enum status st = read_directive(r, "x-amz-metadata-directive", &new_metadata);
    if (st == ST_OK) st = read_directive(r, "x-amz-tagging-directive", &new_tags);
    struct bytes attributes = source->attributes;
    for (struct pair a; pairs_next(&attributes, &a);)
        if (s3_is(a.name, ATTRIBUTE_TAGS) ? !new_tags : a.name[0] != FILE_ATTRIBUTE_OF_CONTENT && !new_metadata)
            pairs_put(out, a.name, a.value);
    if (st == ST_OK && new_metadata) st = s3_take_metadata(r, out);
    if (st == ST_OK && new_tags) st = s3_take_tags(r, out);
    *out_replaced = new_metadata || new_tags;
    return st;
}

struct copy {
    struct s3_request *request;
    struct file source, result;
    struct buf attributes;
};

/* A copy onto itself changes the metadata and leaves the bytes where they are. */
static enum status relabel(void *ctx, struct file *file)
{
    struct copy *copy = ctx;
    if (!bytes_equal(file->extents, copy->source.extents) || !bytes_equal(file->attributes, copy->source.attributes))
        return s3_fail(copy->request, 409, "OperationAborted", "The object changed during the copy; try again.");
    enum status st = check_write_conditions(copy->request, file);
    file->attributes = buf_view(&copy->attributes);
    file->modified_ms = blob_wall_ms(&copy->request->client);
    copy->result = *file;
    return st;
}

static enum status copy_onto_itself(struct s3_request *r, struct copy *copy)
{
    struct bytes attributes = copy->source.attributes;
    for (struct pair a; pairs_next(&attributes, &a);)
        if (a.name[0] == FILE_ATTRIBUTE_OF_CONTENT) pairs_put(&copy->attributes, a.name, a.value);
    return file_edit(&r->client, r->name, (struct file_editor){relabel, copy});
}

static enum status copy_bytes(struct s3_request *r, struct copy *copy, const struct s3_algorithm *algorithm)
{
    struct s3_upload upload = {.algorithm = algorithm};
    struct layout layout;
    if (algorithm == NULL)
        upload.algorithm = s3_algorithm_named(pairs_get(copy->source.attributes, ATTRIBUTE_ALGORITHM));
    enum status st = s3_bucket_layout(r, &layout);
    if (st == ST_OK) st = s3_receive_copy(r, layout, &copy->source, 0, copy->source.size, &upload);
    if (st == ST_OK) st = commit_upload(r, &upload, &copy->attributes, &copy->result);
    content_writer_free(upload.writer, st == ST_OK);
    return st;
}

static enum status copy_object(struct s3_request *r)
{
    struct copy copy = {.request = r};
    struct buf name = {0}, xml = {0};
    struct file_name from = {0};
    const struct s3_algorithm *algorithm = NULL;
    bool replaced = false;
    enum status st = s3_request_algorithm(r, &algorithm);
    if (st == ST_OK) st = s3_get_copy_source(r, &name, &from, &copy.source);
    if (st == ST_OK) st = choose_attributes(r, &copy.source, &copy.attributes, &replaced);
    bool in_place = algorithm == NULL && s3_is(from.bucket, r->name.bucket) && s3_is(from.path, r->name.path);
    if (st == ST_OK && in_place && !replaced)
        st = s3_fail(r, 400, "InvalidRequest",
                     "A copy of an object onto itself must replace its metadata or its tags.");
    if (st == ST_OK) st = in_place ? copy_onto_itself(r, &copy) : copy_bytes(r, &copy, algorithm);
    if (st == ST_OK) {
        s3_xml_begin(&xml, "CopyObjectResult");
        s3_xml_time(&xml, "LastModified", copy.result.modified_ms);
        s3_xml_etag(&xml, copy.result.etag);
        s3_put_checksum_elements(&xml, copy.result.attributes);
        s3_answer_xml(r, &xml, "CopyObjectResult");
    }
    file_deinit(&copy.source);
    buf_deinit(&copy.attributes);
    buf_deinit(&name);
    return st;
}

enum status s3_put_object(struct s3_request *r)
{
    return s3_header(r, "x-amz-copy-source") != NULL ? copy_object(r) : put_body(r);
}

/* ---- DeleteObject and DeleteObjects ---- */

/* Each is NULL if it is not asked for. */
struct delete_conditions {
    struct s3_request *request;
    const char *etag, *size, *modified;
};

static enum status check_delete_conditions(void *ctx, const struct file *current)
{
    const struct delete_conditions *wanted = ctx;
    uint64_t number;
    if (current == NULL) return ST_OK;
    if ((wanted->etag != NULL && !s3_etag_listed(wanted->etag, current->etag)) ||
        (wanted->size != NULL && (!s3_parse_count(wanted->size, &number) || number != current->size)) ||
        (wanted->modified != NULL &&
         (!s3_parse_time(wanted->modified, &number) || number != current->modified_ms / 1000)))
        return precondition_failed(wanted->request);
    return ST_OK;
}

enum status s3_delete_object(struct s3_request *r)
{
    struct delete_conditions conditions = {r, s3_header(r, "if-match"), s3_header(r, "x-amz-if-match-size"),
                                           s3_header(r, "x-amz-if-match-last-modified-time")};
    enum status st = file_delete(&r->client, r->name.bucket, &r->name.path, 1,
                                 (struct file_guard){check_delete_conditions, &conditions});
    return st == ST_OK ? s3_answer_empty(r, 204) : st;
}

/* An entry of DeleteObjects with a condition, or with a fault, is dealt with by itself. *out_plain: this one has neither. */
static enum status delete_if_particular(struct s3_request *r, const struct s3_element *object, const char *key,
                                        bool *out_plain)
{
    struct delete_conditions conditions = {r, s3_xml_child_text(object, "ETag"), s3_xml_child_text(object, "Size"),
                                           s3_xml_child_text(object, "LastModifiedTime")};
    *out_plain = false;
    if (!s3_is(s3_or(s3_xml_child_text(object, "VersionId"), "null"), "null"))
        return s3_fail(r, 404, "NoSuchVersion", "Cairn does not support versioning: the only version id is 'null'.");
    enum status st = name_check_path(key, &r->client.err);
    if (st != ST_OK) return st;
    *out_plain = conditions.etag == NULL && conditions.size == NULL && conditions.modified == NULL;
    if (*out_plain) return ST_OK;
    return file_delete(&r->client, r->name.bucket, &key, 1, (struct file_guard){check_delete_conditions, &conditions});
}

static void report_deletion(struct s3_request *r, struct buf *xml, const struct s3_element *object, enum status st)
{
    const char *element = st == ST_OK ? "Deleted" : "Error";
    int status;
    s3_xml_open(xml, element);
    s3_xml_text(xml, "Key", s3_xml_child_text(object, "Key"));
    s3_xml_text(xml, "VersionId", s3_xml_child_text(object, "VersionId"));
    if (st != ST_OK) {
        s3_xml_text(xml, "Code", s3_error_code(r, st, &status));
        s3_xml_text(xml, "Message", r->client.err.text);
        r->error_status = 0;
    }
    s3_xml_close(xml, element);
}

static enum status check_delete_list(struct s3_request *r, const struct s3_element *root)
{
    size_t count = 0;
    for (const struct s3_element *object = root->first_child; object != NULL; object = object->next) {
        if (!s3_is(object->name, "Object")) continue;
        if (s3_xml_child(object, "Key") == NULL) return s3_fail(r, 400, "MalformedXML", "Each Object needs a Key.");
        count++;
    }
    if (count >= 1 && count <= S3_PAGE_MAX) return ST_OK;
    return s3_fail(r, 400, "MalformedXML", "One request deletes 1 to %u objects.", S3_PAGE_MAX);
}

static enum status delete_listed(struct s3_request *r, const struct s3_element *root, struct buf *xml)
{
    const char **keys = mem_alloc(S3_PAGE_MAX * sizeof *keys);
    size_t count = 0;
    bool quiet = s3_is(s3_xml_child_text(root, "Quiet"), "true"), plain;
    for (const struct s3_element *object = root->first_child; object != NULL; object = object->next) {
        if (!s3_is(object->name, "Object")) continue;
        const char *key = s3_or(s3_xml_child_text(object, "Key"), "");
        enum status st = delete_if_particular(r, object, key, &plain);
        if (plain) keys[count++] = key;
        if (st != ST_OK || !quiet) report_deletion(r, xml, object, st);
    }
    enum status st = file_delete(&r->client, r->name.bucket, keys, count, (struct file_guard){0});
    mem_free(keys);
    return st;
}

enum status s3_delete_objects(struct s3_request *r)
{
    struct s3_element *root;
    struct buf xml = {0};
    enum status st = s3_receive_xml(r, "Delete", false, &root);
    if (st != ST_OK) return st;
    s3_xml_begin(&xml, "DeleteResult");
    st = check_delete_list(r, root);
    if (st == ST_OK) st = delete_listed(r, root, &xml);
    if (st == ST_OK) st = s3_answer_xml(r, &xml, "DeleteResult");
    buf_deinit(&xml);
    s3_xml_free(root);
    return st;
}
