/* s3_bucket.c - S3's operations on buckets.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdio.h>

#include "blob/files/homes.h"
#include "wire/s3/s3_internal.h"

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
    s3_xml_text(&page->xml, "Home", pairs_get(bucket->root.attributes, BUCKET_HOME));
    s3_xml_text(&page->xml, "Survive", pairs_get(bucket->root.attributes, BUCKET_SURVIVE));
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

/* Object lock is a setting, which only an administrator may choose. *out_particular: the request has one. */
static enum status take_settings(struct s3_request *r, struct buf *attributes, bool *out_particular)
{
    const char *ownership = s3_header(r, "x-amz-object-ownership");
    char lock[LOCK_TEXT_MAX];
    enum status st = s3_take_acl(r, s3_header(r, "x-amz-acl"), attributes);
    if (st == ST_OK && ownership != NULL)
        st = s3_check_ownership(r, ownership, pairs_get(buf_view(attributes), ATTRIBUTE_ACL));
    if (st == ST_OK && attributes->n != 0)
        st = s3_fail(r, 400, "InvalidBucketAclWithBlockPublicAccessError",
                     "A new bucket blocks public ACLs. Create it without one, and call DeletePublicAccessBlock.");
    if (s3_is_true(s3_header(r, "x-amz-bucket-object-lock-enabled"))) {
        lock_format_default((struct default_retention){0}, lock);
        pairs_put(attributes, BUCKET_VERSIONING, "Enabled");
        pairs_put(attributes, BUCKET_LOCK, lock);
    }
    *out_particular = attributes->n != 0;
    if (ownership != NULL) pairs_put(attributes, SETTING_OWNERSHIP, ownership);
    return st == ST_OK && *out_particular ? s3_permit(r, &r->target, (struct s3_ask){S3_PUT_BUCKET_ACL}) : st;
}

enum status s3_create_bucket(struct s3_request *r)
{
    const char *redundancy = s3_header(r, S3_REDUNDANCY);
    const char *home = s3_header(r, S3_HOME), *survive = s3_header(r, S3_SURVIVE);
    struct bucket bucket = {.layout = LAYOUT_DEFAULT};
    struct s3_element *configuration = NULL;
    char location[BUCKET_NAME_MAX + 2];
    struct buf attributes = {0};
    bool particular = false;
    enum status st = s3_coded(r, name_check_bucket(r->name.bucket, &r->client.err), "InvalidBucketName");
    if (st == ST_OK) st = take_settings(r, &attributes, &particular);
    if (st == ST_OK && redundancy != NULL) st = layout_parse(redundancy, &bucket.layout, &r->client.err);
    if (st == ST_OK && (home != NULL || survive != NULL)) {
        particular = true;
        st = s3_permit(r, &r->target, (struct s3_ask){S3_PUT_HOME});
        if (st == ST_OK) st = bucket_plan_home(&r->client, bucket.layout, home, survive, &attributes);
    }
    bucket.root.attributes = buf_view(&attributes);
    if (st == ST_OK) st = s3_receive_xml(r, "CreateBucketConfiguration", true, &configuration);
    if (st == ST_OK && configuration != NULL && s3_xml_child(configuration, "Tags") != NULL)
        st = s3_unsupported(r, "tags in CreateBucket (use PutBucketTagging)");
    if (st == ST_OK) st = bucket_create(&r->client, r->name.bucket, &bucket);
    /* As in S3's first region, creating a bucket again succeeds, unless the request asks for something particular. */
    if (st == ST_EXISTS && redundancy == NULL && configuration == NULL && !particular) st = ST_OK;
    if (st == ST_EXISTS) r->error_status = 409, r->error_code = "BucketAlreadyOwnedByYou";
    s3_xml_free(configuration);
    buf_deinit(&attributes);
    if (st != ST_OK) return st;
    snprintf(location, sizeof location, "/%s", r->name.bucket);
    http_transfer_header(r->transfer, "Location", location);
    return s3_answer_empty(r, 200);
}

enum status s3_put_home(struct s3_request *r)
{
    const char *home = s3_header(r, S3_HOME), *survive = s3_header(r, S3_SURVIVE);
    if (home == NULL && survive == NULL)
        return error_set(&r->client.err, ST_INVALID, "give the header " S3_HOME ", " S3_SURVIVE " or both");
    enum status st = bucket_set_home(&r->client, r->name.bucket, home, survive);
    return st == ST_OK ? s3_answer_empty(r, 200) : st;
}

enum status s3_head_bucket(struct s3_request *r)
{
    char redundancy[LAYOUT_TEXT_MAX];
    layout_format(r->target.bucket.layout, redundancy);
    http_transfer_header(r->transfer, S3_REDUNDANCY, redundancy);
    http_transfer_header(r->transfer, "x-amz-bucket-region", "us-east-1");
    return s3_answer_empty(r, 200);
}

enum status s3_delete_bucket(struct s3_request *r)
{
    enum status st = bucket_drop(&r->client, r->name.bucket);
    return st == ST_OK ? s3_answer_empty(r, 204) : st;
}

enum status s3_get_location(struct s3_request *r)
{
    struct buf xml = {0};
    s3_xml_begin(&xml, "LocationConstraint");
    return s3_answer_xml(r, &xml, "LocationConstraint");
}
