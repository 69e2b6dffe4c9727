/* s3_multipart.c - S3's multipart uploads.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>

#include "base/hex.h"
#include "base/mem.h"
#include "blob/files/multipart.h"
#include "wire/s3/s3_internal.h"

#define PART_BYTES_MIN      ((uint64_t)5 << 20) /* of every part but the last */

/* Of an upload only: the x-amz-acl that it was started with, also one that leaves the object private. */
#define ATTRIBUTE_ASKED_ACL ":asked-acl"

static struct multipart upload_of(const struct s3_request *r)
{
    return (struct multipart){r->name, s3_or(s3_param(r, "uploadId"), "")};
}

/* Clients send the ACL and the tags only when they start an upload, so a policy judges its parts and its completion by those.
 * Only who is permitted learns that the upload does not exist. The caller deinits *out in any case. */
static enum status open_upload(struct s3_request *r, struct file *out)
{
    enum status found = multipart_get(&r->client, upload_of(r), out);
    if (found != ST_OK && found != ST_NOT_FOUND) return found;
    enum status st = s3_permit(r, &r->target,
                               (struct s3_ask){S3_PUT, .acl = pairs_get(out->attributes, ATTRIBUTE_ASKED_ACL),
                                               .tags = pairs_get(out->attributes, FILE_ATTRIBUTE_TAGS)});
    return st == ST_OK ? found : st;
}

static void begin_result(struct s3_request *r, struct buf *xml, const char *root)
{
    s3_xml_begin(xml, root);
    s3_xml_text(xml, "Bucket", r->name.bucket);
    s3_xml_text(xml, "Key", r->name.path);
}

static bool is_crc(const struct s3_algorithm *algorithm)
{
    return algorithm->kind != DIGEST_SHA1 && algorithm->kind != DIGEST_SHA256;
}

static const char *default_checksum_type(const struct s3_algorithm *algorithm)
{
    return algorithm->kind == DIGEST_CRC64NVME ? "FULL_OBJECT" : "COMPOSITE";
}

static enum status choose_checksum(struct s3_request *r, struct buf *attributes)
{
    const struct s3_algorithm *algorithm = NULL;
    const char *type = s3_header(r, "x-amz-checksum-type");
    enum status st = s3_request_algorithm(r, &algorithm);
    if (st != ST_OK || (algorithm == NULL && type == NULL)) return st;
    if (algorithm == NULL)
        return s3_fail(r, 400, "InvalidRequest", "x-amz-checksum-type needs x-amz-checksum-algorithm.");
    type = s3_or(type, default_checksum_type(algorithm));
    if (!s3_is(type, default_checksum_type(algorithm)) && !(s3_is(type, "FULL_OBJECT") && is_crc(algorithm)))
        return s3_fail(r, 400, "InvalidRequest", "A %s checksum can't be of type '%.20s'.", algorithm->name, type);
    pairs_put(attributes, ATTRIBUTE_ALGORITHM, algorithm->name);
    pairs_put(attributes, ATTRIBUTE_CHECKSUM_TYPE, type);
    http_transfer_header(r->transfer, "x-amz-checksum-algorithm", algorithm->name);
    http_transfer_header(r->transfer, "x-amz-checksum-type", type);
    return ST_OK;
}

enum status s3_start_upload(struct s3_request *r)
{
    struct buf attributes = {0}, xml = {0};
    char id[MULTIPART_ID_BYTES + 1];
    struct file started = {.modified_ms = blob_wall_ms(&r->client)};
    enum status st = s3_describe_new_object(r, &attributes, &started.version.lock);
    if (s3_header(r, "x-amz-acl") != NULL) pairs_put(&attributes, ATTRIBUTE_ASKED_ACL, s3_header(r, "x-amz-acl"));
    if (st == ST_OK) st = choose_checksum(r, &attributes);
    if (st == ST_OK)
        st = multipart_start(&r->client, r->name, buf_view(&attributes), started.version.lock,
                             s3_asked_storage_class(r), id);
    buf_deinit(&attributes);
    if (st != ST_OK) return st;
    s3_put_expiry_headers(r, SUBJECT_UPLOAD, &started);
    begin_result(r, &xml, "InitiateMultipartUploadResult");
    s3_xml_text(&xml, "UploadId", id);
    return s3_answer_xml(r, &xml, "InitiateMultipartUploadResult");
}

enum status s3_abort_upload(struct s3_request *r)
{
    enum status st = multipart_abort(&r->client, upload_of(r));
    return st == ST_OK ? s3_answer_empty(r, 204) : st;
}

/* ---- UploadPart and UploadPartCopy ---- */

/* Unlike Range, this header names both ends, and both must lie within the source. */
static enum status choose_copy_range(struct s3_request *r, uint64_t size, uint64_t *out_offset, uint64_t *out_length)
{
    const char *range = s3_header(r, "x-amz-copy-source-range");
    *out_offset = 0;
    *out_length = size;
    if (range == NULL) return ST_OK;
    if (s3_parse_range(range, UINT64_MAX, out_offset, out_length) != S3_RANGE_OK || s3_has_prefix(range, "bytes=-") ||
        range[strlen(range) - 1] == '-')
        return s3_fail(r, 400, "InvalidArgument", "x-amz-copy-source-range must be bytes=FIRST-LAST.");
    if (*out_offset + *out_length <= size) return ST_OK;
    return s3_fail(r, 400, "InvalidRange", "The range reaches beyond the source's %" PRIu64 " bytes.", size);
}

static enum status receive_part_copy(struct s3_request *r, struct layout layout, struct s3_upload *upload)
{
    struct s3_target source = {0};
    uint64_t offset, length;
    enum status st = s3_get_copy_source(r, &source);
    if (st == ST_OK) st = choose_copy_range(r, source.object.size, &offset, &length);
    if (st == ST_OK) st = s3_receive_copy(r, layout, &source.object, offset, length, upload);
    s3_target_deinit(&source);
    return st;
}

static void answer_part(struct s3_request *r, const struct file *part, bool copied)
{
    struct buf xml = {0};
    if (!copied) {
        s3_put_etag_header(r, part->etag);
        s3_put_checksum_headers(r, part->attributes);
        s3_answer_empty(r, 200);
        return;
    }
    s3_xml_begin(&xml, "CopyPartResult");
    s3_xml_time(&xml, "LastModified", part->modified_ms);
    s3_xml_etag(&xml, part->etag);
    s3_put_checksum_elements(&xml, part->attributes);
    s3_answer_xml(r, &xml, "CopyPartResult");
}

static enum status commit_part(struct s3_request *r, uint32_t number, struct s3_upload *upload, bool copied)
{
    struct buf attributes = {0}, extents = {0};
    if (upload->algorithm != NULL) {
        pairs_put(&attributes, ATTRIBUTE_ALGORITHM, upload->algorithm->name);
        pairs_put(&attributes, ATTRIBUTE_CHECKSUM, upload->checksum);
        upload->extent.note = bytes_str(upload->checksum);
    }
    extent_put(&extents, &upload->extent);
    struct file part = {
        .size = upload->extent.size, .attributes = buf_view(&attributes), .extents = buf_view(&extents)};
    snprintf(part.etag, sizeof part.etag, "%s", upload->etag);
    enum status st = multipart_put_part(&r->client, upload_of(r), number, &part);
    if (st == ST_OK) answer_part(r, &part, copied);
    buf_deinit(&attributes);
    buf_deinit(&extents);
    return st;
}

enum status s3_upload_part(struct s3_request *r)
{
    bool copied = s3_header(r, "x-amz-copy-source") != NULL;
    struct file started = {0};
    struct layout layout = r->target.bucket.layout;
    uint64_t number;
    if (!s3_parse_count(s3_or(s3_param(r, "partNumber"), ""), &number) || number < 1 || number > FILE_EXTENTS_MAX)
        return s3_fail(r, 400, "InvalidArgument", "partNumber must be from 1 to %u.", FILE_EXTENTS_MAX);
    enum status st = open_upload(r, &started);
    struct s3_upload upload = {.algorithm = s3_algorithm_named(pairs_get(started.attributes, ATTRIBUTE_ALGORITHM))};
    file_deinit(&started);
    if (st != ST_OK) return st;
    st = copied ? receive_part_copy(r, layout, &upload) : s3_receive_body(r, layout, &upload);
    if (st == ST_OK) st = commit_part(r, (uint32_t)number, &upload, copied);
    content_writer_free(upload.writer, st == ST_OK);
    return st;
}

/* ---- ListParts ---- */

struct parts_page {
    struct buf xml;
    uint64_t room, last;
    bool truncated;
};

static bool add_part(void *ctx, uint32_t number, const struct file *part)
{
    struct parts_page *page = ctx;
    page->truncated = page->room == 0;
    if (page->truncated) return false;
    page->room--;
    page->last = number;
    s3_xml_open(&page->xml, "Part");
    s3_xml_number(&page->xml, "PartNumber", number);
    s3_xml_time(&page->xml, "LastModified", part->modified_ms);
    s3_xml_etag(&page->xml, part->etag);
    s3_xml_number(&page->xml, "Size", part->size);
    s3_put_checksum_elements(&page->xml, part->attributes);
    s3_xml_close(&page->xml, "Part");
    return true;
}

enum status s3_list_parts(struct s3_request *r)
{
    struct parts_page page = {.room = S3_PAGE_MAX};
    struct file started;
    enum status st = s3_count_param(r, "max-parts", S3_PAGE_MAX, &page.room);
    if (st == ST_OK) st = s3_count_param(r, "part-number-marker", FILE_EXTENTS_MAX, &page.last);
    if (st == ST_OK) st = multipart_get(&r->client, upload_of(r), &started);
    if (st != ST_OK) return st;
    s3_put_expiry_headers(r, SUBJECT_UPLOAD, &started);
    begin_result(r, &page.xml, "ListPartsResult");
    s3_xml_text(&page.xml, "UploadId", upload_of(r).id);
    s3_put_owner(&page.xml, "Initiator");
    s3_put_owner(&page.xml, "Owner");
    s3_xml_text(&page.xml, "StorageClass", s3_storage_classes[started.storage_class]);
    s3_xml_text(&page.xml, "ChecksumAlgorithm", pairs_get(started.attributes, ATTRIBUTE_ALGORITHM));
    s3_xml_text(&page.xml, "ChecksumType", pairs_get(started.attributes, ATTRIBUTE_CHECKSUM_TYPE));
    s3_xml_number(&page.xml, "PartNumberMarker", page.last);
    s3_xml_number(&page.xml, "MaxParts", page.room);
    file_deinit(&started);
    st = multipart_parts(&r->client, upload_of(r), (uint32_t)page.last, add_part, &page);
    s3_xml_number(&page.xml, "NextPartNumberMarker", page.last);
    s3_xml_flag(&page.xml, "IsTruncated", page.truncated);
    if (st == ST_OK) return s3_answer_xml(r, &page.xml, "ListPartsResult");
    buf_deinit(&page.xml);
    return st;
}

/* ---- CompleteMultipartUpload ---- */

struct completion {
    struct s3_request *request;
    struct chosen_part *parts;
    const struct s3_element **elements; /* of each part, in the request */
    size_t count, matched;
    enum status status;
    const struct s3_algorithm *algorithm; /* NULL: the object gets no checksum */
    bool composite;
    uint64_t size;
    struct digest etags, checksums; /* of the parts' ETags, and of their checksums */
    struct digest_value whole;      /* the CRC of the parts so far */
};

static enum status read_chosen_parts(struct s3_request *r, const struct s3_element *root, struct completion *c)
{
    size_t children = 0;
    for (const struct s3_element *e = root->first_child; e != NULL; e = e->next) children++;
    if (children == 0 || children > FILE_EXTENTS_MAX)
        return s3_fail(r, 400, "MalformedXML", "An upload is completed with 1 to %u parts.", FILE_EXTENTS_MAX);
    c->parts = mem_zalloc(children * sizeof *c->parts);
    c->elements = mem_zalloc(children * sizeof *c->elements);
    for (const struct s3_element *e = root->first_child; e != NULL; e = e->next) {
        const char *etag = s3_xml_child_text(e, "ETag");
        uint64_t number;
        if (!s3_is(e->name, "Part") || etag == NULL ||
            !s3_parse_count(s3_or(s3_xml_child_text(e, "PartNumber"), ""), &number))
            return s3_fail(r, 400, "MalformedXML", "Each Part needs a PartNumber and an ETag.");
        if (number > FILE_EXTENTS_MAX) return s3_fail(r, 400, "InvalidPart", "There is no part %" PRIu64 ".", number);
        if (c->count > 0 && number <= c->parts[c->count - 1].number)
            return s3_fail(r, 400, "InvalidPartOrder", "The parts must be listed in ascending order.");
        etag += strspn(etag, "\"");
        c->parts[c->count].number = (uint32_t)number;
        snprintf(c->parts[c->count].etag, sizeof c->parts->etag, "%.*s", (int)strcspn(etag, "\""), etag);
        c->elements[c->count++] = e;
    }
    return ST_OK;
}

static enum status add_checksum(struct completion *c, uint32_t number, const struct file *part)
{
    const struct s3_algorithm *algorithm = s3_algorithm_named(pairs_get(part->attributes, ATTRIBUTE_ALGORITHM));
    const char *stored = s3_or(pairs_get(part->attributes, ATTRIBUTE_CHECKSUM), "");
    struct digest_value value;
    if (algorithm != NULL &&
        !s3_is(s3_or(s3_xml_child_text(c->elements[c->matched], algorithm->element), stored), stored))
        return s3_fail(c->request, 400, "InvalidPart", "Part %u has another %s checksum.", number, algorithm->name);
    if (c->algorithm == NULL) return ST_OK;
    if (algorithm != c->algorithm || !digest_from_base64(c->algorithm->kind, bytes_str(stored), &value))
        return s3_fail(c->request, 400, "InvalidRequest", "Part %u has no %s checksum.", number, c->algorithm->name);
    digest_update(&c->checksums, digest_view(&value));
    if (!c->composite) c->whole = digest_join_crc(c->algorithm->kind, c->whole, value, part->size);
    return ST_OK;
}

static bool match_part(void *ctx, uint32_t number, const struct file *part)
{
    struct completion *c = ctx;
    const struct chosen_part *chosen = &c->parts[c->matched];
    uint8_t md5[16];
    if (number != chosen->number) return number < chosen->number;
    if (!s3_is(chosen->etag, part->etag) || !hex_parse(bytes_str(part->etag), md5, sizeof md5)) return false;
    if (c->matched + 1 < c->count && part->size < PART_BYTES_MIN)
        c->status = s3_fail(c->request, 400, "EntityTooSmall", "Part %u has less than 5 MiB, and is not the last.",
                            number);
    if (c->status == ST_OK) c->status = add_checksum(c, number, part);
    digest_update(&c->etags, bytes_of(md5, sizeof md5));
    c->size += part->size;
    return ++c->matched < c->count && c->status == ST_OK;
}

static enum status check_parts(struct s3_request *r, struct completion *c, const struct file *started)
{
    const struct s3_algorithm *asked = NULL;
    const char *type = s3_or(pairs_get(started->attributes, ATTRIBUTE_CHECKSUM_TYPE),
                             s3_header(r, "x-amz-checksum-type"));
    const char *size_text = s3_header(r, "x-amz-mp-object-size");
    uint64_t size;
    enum status st = s3_request_algorithm(r, &asked);
    if (st != ST_OK) return st;
    c->algorithm = s3_algorithm_named(pairs_get(started->attributes, ATTRIBUTE_ALGORITHM));
    if (c->algorithm == NULL) c->algorithm = asked;
    if (asked != NULL && asked != c->algorithm)
        return s3_fail(r, 400, "InvalidRequest", "The upload was started with a %s checksum.", c->algorithm->name);
    c->composite = c->algorithm != NULL &&
                   !(is_crc(c->algorithm) && s3_is(s3_or(type, default_checksum_type(c->algorithm)), "FULL_OBJECT"));
    digest_init(&c->etags, DIGEST_MD5);
    digest_init(&c->checksums, c->algorithm != NULL ? c->algorithm->kind : DIGEST_NONE);
    st = multipart_parts(&r->client, upload_of(r), 0, match_part, c);
    if (st != ST_OK || c->status != ST_OK) return st != ST_OK ? st : c->status;
    if (c->matched < c->count)
        return s3_fail(r, 400, "InvalidPart", "Part %u was not uploaded, or has another ETag.",
                       c->parts[c->matched].number);
    if (size_text != NULL && (!s3_parse_count(size_text, &size) || size != c->size))
        return s3_fail(r, 400, "InvalidRequest", "x-amz-mp-object-size differs from the parts' %" PRIu64 " bytes.",
                       c->size);
    return ST_OK;
}

static enum status put_object_checksum(struct s3_request *r, const struct completion *c, struct buf *attributes)
{
    struct digest_value value = c->composite ? digest_result(&c->checksums) : c->whole;
    const char *promised = s3_header(r, c->algorithm->header);
    char bare[DIGEST_BASE64_MAX], checksum[DIGEST_BASE64_MAX + 24];
    digest_base64(&value, bare);
    if (c->composite) snprintf(checksum, sizeof checksum, "%s-%zu", bare, c->count);
    else snprintf(checksum, sizeof checksum, "%s", bare);
    if (promised != NULL && !s3_is(promised, bare) && !s3_is(promised, checksum))
        return s3_fail(r, 400, "BadDigest", "The object does not match its %s checksum.", c->algorithm->name);
    pairs_put(attributes, ATTRIBUTE_ALGORITHM, c->algorithm->name);
    pairs_put(attributes, ATTRIBUTE_CHECKSUM, checksum);
    pairs_put(attributes, ATTRIBUTE_CHECKSUM_TYPE, c->composite ? "COMPOSITE" : "FULL_OBJECT");
    return ST_OK;
}

static enum status answer_completed(struct s3_request *r, const struct file *file)
{
    struct buf xml = {0}, location = {0};
    buf_printf(&location, "%s://%s%s", r->head->scheme, s3_or(s3_header(r, "host"), ""), r->head->raw_path);
    buf_put_u8(&location, 0);
    s3_put_new_version_headers(r, file);
    begin_result(r, &xml, "CompleteMultipartUploadResult");
    s3_xml_text(&xml, "Location", (const char *)location.p);
    s3_xml_etag(&xml, file->etag);
    s3_put_checksum_elements(&xml, file->attributes);
    buf_deinit(&location);
    return s3_answer_xml(r, &xml, "CompleteMultipartUploadResult");
}

static enum status complete(struct s3_request *r, struct completion *c, const struct file *started)
{
    struct buf attributes = {0};
    struct bytes inherited = started->attributes;
    char md5[33];
    enum status st = check_parts(r, c, started);
    if (st != ST_OK) return st;
    for (struct pair a; pairs_next(&inherited, &a);)
        if (a.name[0] != FILE_ATTRIBUTE_OF_CONTENT) pairs_put(&attributes, a.name, a.value);
    pairs_put(&attributes, ATTRIBUTE_UPLOAD, upload_of(r).id);
    if (c->algorithm != NULL) st = put_object_checksum(r, c, &attributes);
    struct file file = {.version.lock = started->version.lock,
                        .storage_class = started->storage_class,
                        .attributes = buf_view(&attributes)};
    struct digest_value etags = digest_result(&c->etags);
    hex_format(digest_view(&etags), md5);
    snprintf(file.etag, sizeof file.etag, "%s-%zu", md5, c->count);
    s3_name_cause(r, CAUSE_MULTIPART);
    if (st == ST_OK) st = multipart_complete(&r->client, upload_of(r), c->parts, c->count, &file, s3_write_guard(r));
    if (st == ST_OK) st = answer_completed(r, &file);
    buf_deinit(&attributes);
    return st;
}

/* A client that lost the answer asks again: if the object is this upload's, that is a success. */
static enum status answer_if_completed(struct s3_request *r)
{
    struct file file = {0};
    enum status st = file_get(&r->client, r->name, &file);
    if (st == ST_OK && s3_is(pairs_get(file.attributes, ATTRIBUTE_UPLOAD), upload_of(r).id))
        st = answer_completed(r, &file);
    else if (st == ST_OK || (st == ST_NOT_FOUND && r->client.fault == BLOB_NO_FILE))
        st = s3_fail(r, 404, "NoSuchUpload", "The upload does not exist: it may have been aborted or completed.");
    file_deinit(&file);
    return st;
}

enum status s3_complete_upload(struct s3_request *r)
{
    struct completion c = {.request = r};
    struct s3_element *root;
    struct file started = {0};
    enum status st = s3_receive_xml(r, "CompleteMultipartUpload", false, &root);
    if (st != ST_OK) return st;
    st = read_chosen_parts(r, root, &c);
    if (st == ST_OK) st = open_upload(r, &started);
    if (st == ST_OK) st = complete(r, &c, &started);
    if (st == ST_NOT_FOUND && r->client.fault == BLOB_NO_UPLOAD) st = answer_if_completed(r);
    file_deinit(&started);
    mem_free(c.parts);
    mem_free(c.elements);
    s3_xml_free(root);
    return st;
}
