/* s3_list.c - S3's listings of objects, of their versions and of multipart uploads.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "base/hex.h"
#include "blob/files/multipart.h"
#include "wire/http/http_text.h"
#include "wire/s3/s3_internal.h"

enum page_kind { PAGE_OBJECTS, PAGE_VERSIONS, PAGE_UPLOADS };

struct page {
    enum page_kind kind;
    struct listing listing;
    bool url_encoded, with_owner;
    struct buf xml, entries, prefixes;
    size_t count;
    char last[FILE_PATH_MAX + 1], last_id[MULTIPART_ID_BYTES + VERSION_ID_BYTES]; /* of an upload or of a version */
};

/* With encoding-type=url, keys that XML 1.0 can't carry survive. */
static void put_key(const struct page *page, struct buf *xml, const char *element, const char *key)
{
    if (key == NULL || !page->url_encoded) {
        s3_xml_text(xml, element, key);
        return;
    }
    s3_xml_open(xml, element);
    http_escape(key, true, xml);
    s3_xml_close(xml, element);
}

static void add_entry(void *ctx, const struct listed *entry)
{
    static const char *const elements[] = {
        [PAGE_OBJECTS] = "Contents", [PAGE_VERSIONS] = "Version", [PAGE_UPLOADS] = "Upload"};
    struct page *page = ctx;
    struct buf *xml = &page->entries;
    const struct file_version *version = &entry->file.version;
    const char *element = version->is_deletion ? "DeleteMarker" : elements[page->kind];
    /* A position says where to go on even after its version is deleted, which the id "null" does not. */
    struct version_id id = version_id_of(version), position = version->stamp != 0 ? version_position(version) : id;
    page->count++;
    snprintf(page->last, sizeof page->last, "%s", entry->path);
    snprintf(page->last_id, sizeof page->last_id, "%s",
             page->kind == PAGE_UPLOADS ? s3_or(entry->upload_id, "") : position.text);
    if (entry->is_prefix) {
        s3_xml_open(&page->prefixes, "CommonPrefixes");
        put_key(page, &page->prefixes, "Prefix", entry->path);
        s3_xml_close(&page->prefixes, "CommonPrefixes");
        return;
    }
    s3_xml_open(xml, element);
    put_key(page, xml, "Key", entry->path);
    if (page->kind == PAGE_UPLOADS) {
        s3_xml_text(xml, "UploadId", entry->upload_id);
        s3_xml_time(xml, "Initiated", entry->file.modified_ms);
        s3_put_owner(xml, "Initiator");
    } else {
        if (page->kind == PAGE_VERSIONS) s3_xml_text(xml, "VersionId", id.text);
        if (page->kind == PAGE_VERSIONS) s3_xml_flag(xml, "IsLatest", version->replaced_ms == 0);
        s3_xml_time(xml, "LastModified", entry->file.modified_ms);
        if (!version->is_deletion) s3_xml_etag(xml, entry->file.etag);
        if (!version->is_deletion) s3_xml_number(xml, "Size", entry->file.size);
    }
    if (page->with_owner) s3_put_owner(xml, "Owner");
    if (!version->is_deletion) s3_xml_text(xml, "StorageClass", s3_storage_classes[entry->file.storage_class]);
    s3_xml_close(xml, element);
}

/* Runs the listing, and begins the answer with what all listings have in common. */
static enum status begin_page(struct s3_request *r, struct page *page, const char *root, const char *after)
{
    const char *encoding = s3_param(r, "encoding-type");
    bool uploads = page->kind == PAGE_UPLOADS;
    uint64_t max = S3_PAGE_MAX;
    if (encoding != NULL && !s3_is(encoding, "url"))
        return s3_fail(r, 400, "InvalidArgument", "The only encoding-type is 'url'.");
    enum status st = s3_count_param(r, uploads ? "max-uploads" : "max-keys", S3_PAGE_MAX, &max);
    if (st != ST_OK) return st;
    page->url_encoded = encoding != NULL;
    page->listing = (struct listing){.bucket = r->name.bucket,
                                     .prefix = s3_or(s3_param(r, "prefix"), ""),
                                     .delimiter = s3_or(s3_param(r, "delimiter"), ""),
                                     .after = s3_or(after, ""),
                                     .max = (size_t)max,
                                     .each = add_entry,
                                     .ctx = page};
    if (uploads) st = multipart_list(&r->client, &page->listing, s3_or(s3_param(r, "upload-id-marker"), ""));
    else if (page->kind == PAGE_OBJECTS) st = file_list(&r->client, &page->listing);
    else st = file_list_versions(&r->client, &page->listing, s3_or(s3_param(r, "version-id-marker"), ""));
    if (max == 0) page->listing.truncated = false;
    s3_xml_begin(&page->xml, root);
    s3_xml_text(&page->xml, uploads ? "Bucket" : "Name", r->name.bucket);
    put_key(page, &page->xml, "Prefix", page->listing.prefix);
    if (page->listing.delimiter[0] != 0) put_key(page, &page->xml, "Delimiter", page->listing.delimiter);
    s3_xml_number(&page->xml, uploads ? "MaxUploads" : "MaxKeys", max);
    s3_xml_text(&page->xml, "EncodingType", encoding);
    s3_xml_flag(&page->xml, "IsTruncated", page->listing.truncated);
    return st;
}

static enum status end_page(struct s3_request *r, struct page *page, const char *root, enum status st)
{
    buf_put_bytes(&page->xml, buf_view(&page->entries));
    buf_put_bytes(&page->xml, buf_view(&page->prefixes));
    if (st == ST_OK) st = s3_answer_xml(r, &page->xml, root);
    buf_deinit(&page->xml);
    buf_deinit(&page->entries);
    buf_deinit(&page->prefixes);
    return st;
}

static enum status list_objects_v1(struct s3_request *r)
{
    struct page page = {.kind = PAGE_OBJECTS, .with_owner = true};
    enum status st = begin_page(r, &page, "ListBucketResult", s3_param(r, "marker"));
    put_key(&page, &page.xml, "Marker", s3_or(s3_param(r, "marker"), ""));
    if (page.listing.truncated) put_key(&page, &page.xml, "NextMarker", page.last);
    return end_page(r, &page, "ListBucketResult", st);
}

/* The continuation token is the last key of the page before, in hex. */
static enum status list_objects_v2(struct s3_request *r)
{
    struct page page = {.kind = PAGE_OBJECTS, .with_owner = s3_is(s3_param(r, "fetch-owner"), "true")};
    const char *token = s3_param(r, "continuation-token");
    char after[FILE_PATH_MAX + 1] = "", next[2 * FILE_PATH_MAX + 1];
    struct bytes digits = bytes_str(s3_or(token, ""));
    if (digits.n / 2 > FILE_PATH_MAX || !hex_parse(digits, (uint8_t *)after, digits.n / 2))
        return s3_fail(r, 400, "InvalidArgument", "The continuation token is not one that a listing returned.");
    enum status st = begin_page(r, &page, "ListBucketResult", digits.n != 0 ? after : s3_param(r, "start-after"));
    s3_xml_number(&page.xml, "KeyCount", page.count);
    s3_xml_text(&page.xml, "ContinuationToken", token);
    put_key(&page, &page.xml, "StartAfter", s3_param(r, "start-after"));
    hex_format(bytes_str(page.last), next);
    if (page.listing.truncated) s3_xml_text(&page.xml, "NextContinuationToken", next);
    return end_page(r, &page, "ListBucketResult", st);
}

enum status s3_list_objects(struct s3_request *r)
{
    return s3_is(s3_param(r, "list-type"), "2") ? list_objects_v2(r) : list_objects_v1(r);
}

enum status s3_list_versions(struct s3_request *r)
{
    struct page page = {.kind = PAGE_VERSIONS, .with_owner = true};
    const char *after_id = s3_or(s3_param(r, "version-id-marker"), "");
    if (after_id[0] != 0 && !version_id_is_valid(after_id))
        return s3_fail(r, 400, "InvalidArgument", "version-id-marker is not one that a listing returned.");
    enum status st = begin_page(r, &page, "ListVersionsResult", s3_param(r, "key-marker"));
    put_key(&page, &page.xml, "KeyMarker", s3_or(s3_param(r, "key-marker"), ""));
    s3_xml_text(&page.xml, "VersionIdMarker", after_id);
    if (page.listing.truncated) {
        put_key(&page, &page.xml, "NextKeyMarker", page.last);
        s3_xml_text(&page.xml, "NextVersionIdMarker", page.last_id);
    }
    return end_page(r, &page, "ListVersionsResult", st);
}

enum status s3_list_uploads(struct s3_request *r)
{
    struct page page = {.kind = PAGE_UPLOADS, .with_owner = true};
    enum status st = begin_page(r, &page, "ListMultipartUploadsResult", s3_param(r, "key-marker"));
    put_key(&page, &page.xml, "KeyMarker", s3_or(s3_param(r, "key-marker"), ""));
    s3_xml_text(&page.xml, "UploadIdMarker", s3_or(s3_param(r, "upload-id-marker"), ""));
    if (page.listing.truncated) {
        put_key(&page, &page.xml, "NextKeyMarker", page.last);
        s3_xml_text(&page.xml, "NextUploadIdMarker", page.last_id);
    }
    return end_page(r, &page, "ListMultipartUploadsResult", st);
}
