/* s3_bucket.c - S3's operations on buckets.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "wire/s3/s3_internal.h"

enum status s3_bucket_layout(struct s3_request *r, struct layout *out)
{
    struct bucket bucket;
    enum status st = bucket_get(&r->client, r->name.bucket, &bucket);
    if (st != ST_OK) return st;
    *out = bucket.layout;
    file_deinit(&bucket.root);
    return ST_OK;
}

enum status s3_check_exists(struct s3_request *r)
{
    struct layout layout;
    struct file file;
    if (r->name.path[0] == 0) return s3_bucket_layout(r, &layout);
    enum status st = file_get(&r->client, r->name, &file);
    if (st == ST_OK) file_deinit(&file);
    return st;
}

struct bucket_page {
    const struct s3_request *request;
    struct buf xml;
    const char *prefix, *after;
    uint64_t room;
    char last[BUCKET_NAME_MAX + 1];
    bool truncated;
};

static void add_bucket(void *ctx, const char *name, const struct bucket *bucket)
{
    struct bucket_page *page = ctx;
    char redundancy[LAYOUT_TEXT_MAX];
    if (!s3_has_prefix(name, page->prefix) || strcmp(name, page->after) <= 0) return;
    const struct s3_request *r = page->request;
    if (!(access_privileges(r->access, r->principal, (struct access_object){ON_FILES, name}) & MAY_READ)) return;
    page->truncated = page->room == 0;
    if (page->truncated) return;
    page->room--;
    snprintf(page->last, sizeof page->last, "%s", name);
    layout_format(bucket->layout, redundancy);
    s3_xml_open(&page->xml, "Bucket");
    s3_xml_text(&page->xml, "Name", name);
    s3_xml_time(&page->xml, "CreationDate", bucket->root.modified_ms);
    s3_xml_text(&page->xml, "Redundancy", redundancy); /* Cairn's own; SDKs skip elements that they do not know */
    s3_xml_close(&page->xml, "Bucket");
}

enum status s3_list_buckets(struct s3_request *r)
{
    struct bucket_page page = {.request = r,
                               .prefix = s3_or(s3_param(r, "prefix"), ""),
                               .after = s3_or(s3_param(r, "continuation-token"), ""),
                               .room = UINT64_MAX};
    s3_xml_begin(&page.xml, "ListAllMyBucketsResult");
    s3_put_owner(&page.xml, "Owner");
    s3_xml_open(&page.xml, "Buckets");
    enum status st = s3_count_param(r, "max-buckets", UINT64_MAX, &page.room);
    if (st == ST_OK) st = bucket_list(&r->client, add_bucket, &page);
    s3_xml_close(&page.xml, "Buckets");
    s3_xml_text(&page.xml, "ContinuationToken", page.truncated ? page.last : NULL);
    s3_xml_text(&page.xml, "Prefix", s3_param(r, "prefix"));
    if (st == ST_OK) return s3_answer_xml(r, &page.xml, "ListAllMyBucketsResult");
    buf_deinit(&page.xml);
    return st;
}

enum status s3_create_bucket(struct s3_request *r)
{
    const char *redundancy = s3_header(r, S3_REDUNDANCY);
    struct bucket bucket = {.layout = LAYOUT_DEFAULT};
    struct s3_element *configuration = NULL;
    char location[BUCKET_NAME_MAX + 2];
    enum status st = name_check_bucket(r->name.bucket, &r->client.err);
    if (st != ST_OK) r->error_status = 400, r->error_code = "InvalidBucketName";
    if (st == ST_OK && redundancy != NULL) st = layout_parse(redundancy, &bucket.layout, &r->client.err);
    if (st == ST_OK) st = s3_receive_xml(r, "CreateBucketConfiguration", true, &configuration);
    if (st == ST_OK && configuration != NULL && s3_xml_child(configuration, "Tags") != NULL)
        st = s3_unsupported(r, "tags in CreateBucket (use PutBucketTagging)");
    if (st == ST_OK) st = bucket_create(&r->client, r->name.bucket, &bucket);
    /* As in S3's first region, creating a bucket again succeeds, unless the request asks for something particular. */
    if (st == ST_EXISTS && redundancy == NULL && configuration == NULL) st = ST_OK;
    if (st == ST_EXISTS) r->error_status = 409, r->error_code = "BucketAlreadyOwnedByYou";
    s3_xml_free(configuration);
    if (st != ST_OK) return st;
    snprintf(location, sizeof location, "/%s", r->name.bucket);
    http_transfer_header(r->transfer, "Location", location);
    return s3_answer_empty(r, 200);
}

enum status s3_head_bucket(struct s3_request *r)
{
    struct layout layout;
    char redundancy[LAYOUT_TEXT_MAX];
    enum status st = s3_bucket_layout(r, &layout);
    if (st != ST_OK) return st;
    layout_format(layout, redundancy);
    http_transfer_header(r->transfer, S3_REDUNDANCY, redundancy);
    http_transfer_header(r->transfer, "x-amz-bucket-region", "us-east-1");
    return s3_answer_empty(r, 200);
}

enum status s3_delete_bucket(struct s3_request *r)
{
    enum status st = bucket_drop(&r->client, r->name.bucket);
    return st == ST_OK ? s3_answer_empty(r, 204) : st;
}

static enum status answer_empty_element(struct s3_request *r, const char *root)
{
    struct buf xml = {0};
    enum status st = s3_check_exists(r);
    if (st != ST_OK) return st;
    s3_xml_begin(&xml, root);
    return s3_answer_xml(r, &xml, root);
}

enum status s3_get_location(struct s3_request *r) { return answer_empty_element(r, "LocationConstraint"); }
enum status s3_get_versioning(struct s3_request *r) { return answer_empty_element(r, "VersioningConfiguration"); }

enum status s3_get_acl(struct s3_request *r)
{
    struct buf xml = {0};
    enum status st = s3_check_exists(r);
    if (st != ST_OK) return st;
    s3_xml_begin(&xml, "AccessControlPolicy");
    s3_put_owner(&xml, "Owner");
    buf_printf(&xml, "<AccessControlList><Grant>"
                     "<Grantee xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=\"CanonicalUser\">"
                     "<ID>cairn</ID><DisplayName>cairn</DisplayName></Grantee>"
                     "<Permission>FULL_CONTROL</Permission></Grant></AccessControlList>");
    return s3_answer_xml(r, &xml, "AccessControlPolicy");
}

static bool grants_owner_only(const struct s3_element *policy)
{
    const struct s3_element *list = s3_xml_child(policy, "AccessControlList");
    const struct s3_element *grant = list != NULL ? list->first_child : NULL;
    if (grant == NULL || grant->next != NULL) return false;
    const struct s3_element *grantee = s3_xml_child(grant, "Grantee");
    return grantee != NULL && s3_is(s3_xml_child_text(grantee, "ID"), "cairn") &&
           s3_is(s3_xml_child_text(grant, "Permission"), "FULL_CONTROL");
}

/* Accepts the one list that everything has already: tools copy it along with an object. */
enum status s3_put_acl(struct s3_request *r)
{
    struct s3_element *policy = NULL;
    enum status st = s3_receive_xml(r, "AccessControlPolicy", true, &policy);
    if (st == ST_OK && policy != NULL && !grants_owner_only(policy))
        st = s3_unsupported(r, "access control lists other than 'private'");
    s3_xml_free(policy);
    if (st == ST_OK) st = s3_check_exists(r);
    return st == ST_OK ? s3_answer_empty(r, 200) : st;
}
