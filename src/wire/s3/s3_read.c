/* s3_read.c - S3's operations that read an object.
 * SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <stdio.h>

#include "wire/http/http_text.h"
#include "wire/s3/s3_internal.h"

/* ---- conditions ---- */

enum verdict { CONDITIONS_MET, NOT_MODIFIED, PRECONDITION_FAILED };

static const char *condition(const struct s3_request *r, const char *prefix, const char *name)
{
    char header[64];
    snprintf(header, sizeof header, "%s%s", prefix, name);
    return s3_header(r, header);
}

/* RFC 9110, 13.2.2: a condition on the ETag replaces the one on the time, and a date that can't be read is ignored. */
static enum verdict judge(const struct s3_request *r, const char *prefix, const struct file *file)
{
    const char *match = condition(r, prefix, "if-match"), *none_match = condition(r, prefix, "if-none-match");
    uint64_t modified_s = file->modified_ms / 1000, since_s;
    if (match != NULL) {
        if (!s3_etag_listed(match, file->etag)) return PRECONDITION_FAILED;
    } else if (s3_parse_time(s3_or(condition(r, prefix, "if-unmodified-since"), ""), &since_s) &&
               modified_s > since_s) {
        return PRECONDITION_FAILED;
    }
    if (none_match != NULL) return s3_etag_listed(none_match, file->etag) ? NOT_MODIFIED : CONDITIONS_MET;
    if (s3_parse_time(s3_or(condition(r, prefix, "if-modified-since"), ""), &since_s) && modified_s <= since_s)
        return NOT_MODIFIED;
    return CONDITIONS_MET;
}

static enum status name_copy_source(struct s3_request *r, struct s3_target *out)
{
    static const char version_mark[] = "?versionId=";
    const char *source = s3_or(s3_header(r, "x-amz-copy-source"), "");
    struct buf decoded = {0};
    source += source[0] == '/';
    const char *version = strstr(source, version_mark);
    enum status st = http_unescape(bytes_of(source, version != NULL ? (size_t)(version - source) : strlen(source)),
                                   false, &decoded);
    char *name = arena_string(&r->arena, buf_view(&decoded)), *slash = strchr(name, '/');
    buf_deinit(&decoded);
    if (st != ST_OK || slash == NULL || name_check_path(slash + 1, NULL) != ST_OK ||
        (version != NULL && !version_id_is_valid(version + strlen(version_mark))))
        return s3_fail(r, 400, "InvalidArgument",
                       "x-amz-copy-source must be BUCKET/KEY, URL-encoded, and perhaps ?versionId=ID.");
    *slash = 0;
    *out = (struct s3_target){{name, slash + 1}, version != NULL ? version + strlen(version_mark) : NULL};
    return ST_OK;
}

enum status s3_get_copy_source(struct s3_request *r, struct s3_target *out)
{
    enum status st = name_copy_source(r, out);
    if (st == ST_OK) st = s3_load(r, out, true);
    if (st == ST_OK) st = s3_require(r, out, S3_GET);
    if (st == ST_OK && out->missing == BLOB_DELETED && out->version_id != NULL)
        return s3_fail(r, 400, "InvalidRequest", "The source is a delete marker.");
    if (st == ST_OK) st = s3_check_found(r, out);
    if (st != ST_OK) return st;
    s3_put_version_header(r, out);
    if (judge(r, "x-amz-copy-source-", &out->object) == CONDITIONS_MET) return ST_OK;
    return s3_fail(r, 412, "PreconditionFailed", "The source does not meet a condition of the request.");
}

void s3_put_version_header(struct s3_request *r, const struct s3_target *t)
{
    struct version_id id = version_id_of(&t->object.version);
    if (bucket_has_versions(&t->bucket))
        http_transfer_header(r->transfer, t == &r->target ? "x-amz-version-id" : "x-amz-copy-source-version-id",
                             id.text);
}

/* ---- checksums ---- */

void s3_put_checksum_elements(struct buf *xml, struct bytes attributes)
{
    const struct s3_algorithm *algorithm = s3_algorithm_named(pairs_get(attributes, ATTRIBUTE_ALGORITHM));
    if (algorithm == NULL) return;
    s3_xml_text(xml, algorithm->element, pairs_get(attributes, ATTRIBUTE_CHECKSUM));
    s3_xml_text(xml, "ChecksumType", pairs_get(attributes, ATTRIBUTE_CHECKSUM_TYPE));
}

void s3_put_checksum_headers(struct s3_request *r, struct bytes attributes)
{
    const struct s3_algorithm *algorithm = s3_algorithm_named(pairs_get(attributes, ATTRIBUTE_ALGORITHM));
    const char *checksum = pairs_get(attributes, ATTRIBUTE_CHECKSUM),
               *type = pairs_get(attributes, ATTRIBUTE_CHECKSUM_TYPE);
    if (algorithm != NULL && checksum != NULL) http_transfer_header(r->transfer, algorithm->header, checksum);
    if (type != NULL) http_transfer_header(r->transfer, "x-amz-checksum-type", type);
}

static void part_checksum(const struct extent *part, char out[DIGEST_BASE64_MAX])
{
    snprintf(out, DIGEST_BASE64_MAX, "%.*s", (int)part->note.n, part->note.n != 0 ? (const char *)part->note.p : "");
}

/* ---- GetObject and HeadObject ---- */

struct download {
    struct s3_request *request;
    struct file file; /* borrowed from the target */
    uint64_t offset, length;
    bool partial;
    uint64_t parts;                        /* if one part of a multipart object is asked for: how many it has */
    char part_checksum[DIGEST_BASE64_MAX]; /* … and that part's */
};

static enum status choose_part(struct s3_request *r, struct download *d)
{
    uint64_t number = 0, offset = 0;
    if (s3_header(r, "range") != NULL)
        return s3_fail(r, 400, "InvalidRequest", "A request has either a Range header or a partNumber.");
    enum status st = s3_count_param(r, "partNumber", UINT64_MAX, &number);
    if (st != ST_OK) return st;
    struct bytes extents = pairs_get(d->file.attributes, ATTRIBUTE_UPLOAD) != NULL ? d->file.extents
                                                                                   : (struct bytes){0};
    for (struct extent part; extent_next(&extents, &part); offset += part.size) {
        if (++d->parts != number) continue;
        d->offset = offset;
        d->length = part.size;
        part_checksum(&part, d->part_checksum);
    }
    if (number == 0 || number > MAX(d->parts, 1)) return s3_fail(r, 400, "InvalidPart", "The object has no such part.");
    d->partial = d->length != 0;
    return ST_OK;
}

static enum status choose_range(struct s3_request *r, struct download *d)
{
    const char *range = s3_header(r, "range"), *if_range = s3_header(r, "if-range");
    uint64_t seen_s;
    char text[40];
    d->length = d->file.size;
    if (s3_param(r, "partNumber") != NULL) return choose_part(r, d);
    if (range == NULL) return ST_OK;
    if (if_range != NULL && (s3_parse_time(if_range, &seen_s) ? seen_s != d->file.modified_ms / 1000
                                                              : !s3_etag_listed(if_range, d->file.etag)))
        return ST_OK;
    enum s3_range found = s3_parse_range(range, d->file.size, &d->offset, &d->length);
    d->partial = found == S3_RANGE_OK;
    if (found != S3_RANGE_OUTSIDE) return ST_OK;
    snprintf(text, sizeof text, "bytes */%" PRIu64, d->file.size);
    http_transfer_header(r->transfer, "Content-Range", text);
    return s3_fail(r, 416, "InvalidRange", "The range begins behind the object's %" PRIu64 " bytes.", d->file.size);
}

static void put_validators(struct s3_request *r, const struct file *file)
{
    char date[32];
    http_date(file->modified_ms, date);
    http_transfer_header(r->transfer, "Last-Modified", date);
    s3_put_etag_header(r, file->etag);
    s3_put_version_header(r, &r->target);
}

static void put_stored_headers(struct s3_request *r, struct bytes attributes)
{
    static const char *const standard[] = {"Content-Type",     "Cache-Control",    "Content-Disposition",
                                           "Content-Encoding", "Content-Language", "Expires"};
    static const char *const overrides[] = {"response-content-type",        "response-cache-control",
                                            "response-content-disposition", "response-content-encoding",
                                            "response-content-language",    "response-expires"};
    const char *tags = pairs_get(attributes, FILE_ATTRIBUTE_TAGS);
    for (size_t i = 0; i < ARRAY_COUNT(standard); i++) {
        const char *stored = pairs_get(attributes, overrides[i] + strlen("response-"));
        const char *value = s3_or(s3_param(r, overrides[i]), s3_or(stored, i == 0 ? "binary/octet-stream" : NULL));
        if (value != NULL) http_transfer_header(r->transfer, standard[i], value);
    }
    for (struct pair a; pairs_next(&attributes, &a);)
        if (s3_has_prefix(a.name, "x-amz-meta-")) http_transfer_header(r->transfer, a.name, a.value);
    if (tags == NULL || !s3_may(r, &r->target, (struct s3_ask){S3_GET_TAGS})) return;
    char count[24];
    size_t tag_count = 1;
    for (; *tags != 0; tags++) tag_count += *tags == '&';
    snprintf(count, sizeof count, "%zu", tag_count);
    http_transfer_header(r->transfer, "x-amz-tagging-count", count);
}

static void begin_download(struct download *d)
{
    struct s3_request *r = d->request;
    const struct s3_algorithm *algorithm = s3_algorithm_named(pairs_get(d->file.attributes, ATTRIBUTE_ALGORITHM));
    char text[80];
    put_validators(r, &d->file);
    put_stored_headers(r, d->file.attributes);
    s3_put_lock_headers(r);
    if (d->file.storage_class != CLASS_STANDARD)
        http_transfer_header(r->transfer, S3_STORAGE_CLASS, s3_storage_classes[d->file.storage_class]);
    if (d->file.version.replaced_ms == 0) s3_put_expiry_headers(r, SUBJECT_CURRENT, &d->file);
    http_transfer_header(r->transfer, "Accept-Ranges", "bytes");
    if (d->partial) {
        snprintf(text, sizeof text, "bytes %" PRIu64 "-%" PRIu64 "/%" PRIu64, d->offset, d->offset + d->length - 1,
                 d->file.size);
        http_transfer_header(r->transfer, "Content-Range", text);
    }
    if (d->parts != 0) {
        snprintf(text, sizeof text, "%" PRIu64, d->parts);
        http_transfer_header(r->transfer, "x-amz-mp-parts-count", text);
    }
    bool wants_checksum = bytes_equal_nocase(bytes_str(s3_or(s3_header(r, "x-amz-checksum-mode"), "")), "enabled");
    if (wants_checksum && algorithm != NULL && d->part_checksum[0] != 0) {
        http_transfer_header(r->transfer, algorithm->header, d->part_checksum);
        http_transfer_header(r->transfer, "x-amz-checksum-type",
                             s3_or(pairs_get(d->file.attributes, ATTRIBUTE_CHECKSUM_TYPE), ""));
    } else if (wants_checksum && d->length == d->file.size) {
        s3_put_checksum_headers(r, d->file.attributes);
    }
    http_transfer_begin(r->transfer, d->partial ? 206 : 200, d->length);
}

/* The answer begins with the first bytes, so that content which can't be read still gets a proper error. */
static enum status send_piece(void *ctx, struct bytes data)
{
    struct download *d = ctx;
    if (!http_transfer_begun(d->request->transfer)) begin_download(d);
    return http_transfer_write(d->request->transfer, data, &d->request->client.err);
}

static enum status send_object(struct s3_request *r, struct download *d)
{
    enum verdict verdict = judge(r, "", &d->file);
    if (verdict == PRECONDITION_FAILED) return s3_precondition_failed(r);
    if (verdict == NOT_MODIFIED) {
        put_validators(r, &d->file);
        return s3_answer_empty(r, 304);
    }
    enum status st = choose_range(r, d);
    if (st != ST_OK) return st;
    if (d->length == 0 || s3_is(r->head->method, "HEAD")) {
        begin_download(d);
        return ST_OK;
    }
    s3_hold(r, (size_t)MIN(d->length, 2 * CONTENT_WINDOW_BYTES));
    return content_stream(&r->client, d->file.extents, d->offset, d->length, send_piece, d);
}

enum status s3_get_object(struct s3_request *r)
{
    struct bytes params = buf_view(&r->params);
    bool is_unsigned = r->signature.kind == S3_ANONYMOUS && !access_is_logged_in(r->access, r->principal);
    for (struct pair p; is_unsigned && pairs_next(&params, &p);)
        if (s3_has_prefix(p.name, "response-"))
            return s3_fail(r, 400, "InvalidRequest", "Only a signed request may choose its answer's headers.");
    return send_object(r, &(struct download){r, r->target.object});
}

/* ---- GetObjectAttributes ---- */

static bool wants_attribute(const struct s3_request *r, const char *name)
{
    struct bytes headers = r->head->headers;
    for (struct pair h; pairs_next(&headers, &h);)
        if (s3_is(h.name, "x-amz-object-attributes") && strstr(h.value, name) != NULL) return true;
    return false;
}

static void put_object_parts(struct buf *xml, const struct file *file, uint64_t after, uint64_t max)
{
    const struct s3_algorithm *algorithm = s3_algorithm_named(pairs_get(file->attributes, ATTRIBUTE_ALGORITHM));
    struct bytes extents = file->extents;
    uint64_t number = 0, last = after;
    char checksum[DIGEST_BASE64_MAX];
    s3_xml_open(xml, "ObjectParts");
    for (struct extent part; extent_next(&extents, &part);) {
        if (++number <= after || number - after > max) continue;
        last = number;
        part_checksum(&part, checksum);
        s3_xml_open(xml, "Part");
        s3_xml_number(xml, "PartNumber", number);
        s3_xml_number(xml, "Size", part.size);
        if (algorithm != NULL) s3_xml_text(xml, algorithm->element, checksum);
        s3_xml_close(xml, "Part");
    }
    s3_xml_number(xml, "PartsCount", number);
    s3_xml_number(xml, "PartNumberMarker", after);
    s3_xml_number(xml, "NextPartNumberMarker", last);
    s3_xml_number(xml, "MaxParts", max);
    s3_xml_flag(xml, "IsTruncated", last < number);
    s3_xml_close(xml, "ObjectParts");
}

enum status s3_get_object_attributes(struct s3_request *r)
{
    const struct file file = r->target.object;
    struct buf xml = {0};
    uint64_t after, max;
    if (!s3_parse_count(s3_or(s3_header(r, "x-amz-part-number-marker"), "0"), &after) ||
        !s3_parse_count(s3_or(s3_header(r, "x-amz-max-parts"), "1000"), &max))
        return s3_fail(r, 400, "InvalidArgument", "x-amz-part-number-marker and x-amz-max-parts must be numbers.");
    enum status st = s3_permit(r, &r->target, (struct s3_ask){S3_GET_ATTRIBUTES});
    if (st != ST_OK) return st;
    put_validators(r, &file);
    s3_xml_begin(&xml, "GetObjectAttributesResponse");
    if (wants_attribute(r, "ETag")) s3_xml_text(&xml, "ETag", file.etag);
    if (wants_attribute(r, "Checksum") && pairs_get(file.attributes, ATTRIBUTE_CHECKSUM) != NULL) {
        s3_xml_open(&xml, "Checksum");
        s3_put_checksum_elements(&xml, file.attributes);
        s3_xml_close(&xml, "Checksum");
    }
    if (wants_attribute(r, "ObjectParts") && pairs_get(file.attributes, ATTRIBUTE_UPLOAD) != NULL)
        put_object_parts(&xml, &file, after, max);
    if (wants_attribute(r, "StorageClass")) s3_xml_text(&xml, "StorageClass", s3_storage_classes[file.storage_class]);
    if (wants_attribute(r, "ObjectSize")) s3_xml_number(&xml, "ObjectSize", file.size);
    return s3_answer_xml(r, &xml, "GetObjectAttributesResponse");
}
