/* s3_attributes.c - the metadata and tags of objects, and the tags of buckets.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/mem.h"
#include "wire/http/http_text.h"
#include "wire/s3/s3_internal.h"

enum {
    METADATA_BYTES_MAX = 8192,
    OBJECT_TAGS_MAX = 10,
    BUCKET_TAGS_MAX = 50,
    TAG_KEY_MAX = 128, /* characters */
    TAG_VALUE_MAX = 256,
};

/* "aws-chunked" describes the request, not the object. */
static void put_content_encoding(struct buf *attributes, const char *list)
{
    struct buf kept = {0};
    if (strstr(list, "aws-chunked") == NULL) {
        pairs_put(attributes, "content-encoding", list);
        return;
    }
    while (*(list += strspn(list, " ,")) != 0) {
        struct bytes item = bytes_of(list, strcspn(list, " ,"));
        list += item.n;
        if (bytes_equal(item, BYTES_LIT("aws-chunked"))) continue;
        if (kept.n != 0) buf_put_bytes(&kept, BYTES_LIT(", "));
        buf_put_bytes(&kept, item);
    }
    buf_put_u8(&kept, 0);
    if (kept.n > 1) pairs_put(attributes, "content-encoding", (const char *)kept.p);
    buf_deinit(&kept);
}

enum status s3_take_metadata(struct s3_request *r, struct buf *attributes)
{
    static const char *const standard[] = {"content-type", "cache-control", "content-disposition", "content-language",
                                           "expires"};
    static const char token[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789!#$%&'*+-.^_`|~";
    struct bytes headers = r->head->headers;
    size_t user_bytes = 0;
    for (size_t i = 0; i < ARRAY_COUNT(standard); i++)
        if (s3_header(r, standard[i]) != NULL) pairs_put(attributes, standard[i], s3_header(r, standard[i]));
    if (s3_header(r, "content-encoding") != NULL) put_content_encoding(attributes, s3_header(r, "content-encoding"));
    for (struct pair h; pairs_next(&headers, &h);) {
        if (!s3_has_prefix(h.name, "x-amz-meta-")) continue;
        /* A name from a presigned URL's query has not passed the HTTP parser, and is sent as a header later. */
        if (h.name[strspn(h.name, token)] != 0)
            return s3_fail(r, 400, "InvalidArgument", "A metadata name must be usable as the name of a header.");
        user_bytes += strlen(h.name) - strlen("x-amz-meta-") + strlen(h.value);
        pairs_put(attributes, h.name, h.value);
    }
    if (user_bytes <= METADATA_BYTES_MAX) return ST_OK;
    return s3_fail(r, 400, "MetadataTooLarge", "The metadata has %zu bytes; the limit is %d.", user_bytes,
                   METADATA_BYTES_MAX);
}

/* ---- tags ---- */

static size_t character_count(const char *text)
{
    size_t count = 0;
    for (; *text != 0; text += MAX(name_character_bytes(text), 1)) count++;
    return count;
}

static int compare_names(const void *a, const void *b)
{
    return strcmp(((const struct pair *)a)->name, ((const struct pair *)b)->name);
}

/* Checks a list of tags, and adds it to the attributes, sorted by key. */
static enum status put_tags(struct s3_request *r, struct bytes list, struct buf *attributes)
{
    struct pair tags[BUCKET_TAGS_MAX + 1];
    size_t count = 0, max = r->name.path[0] != 0 ? OBJECT_TAGS_MAX : BUCKET_TAGS_MAX;
    while (count <= max && pairs_next(&list, &tags[count])) count++;
    if (count > max) return s3_fail(r, 400, "InvalidTag", "There may be %zu tags at most.", max);
    qsort(tags, count, sizeof *tags, compare_names);
    for (size_t i = 0; i < count; i++) {
        if (tags[i].name[0] == 0 || character_count(tags[i].name) > TAG_KEY_MAX ||
            character_count(tags[i].value) > TAG_VALUE_MAX)
            return s3_fail(r, 400, "InvalidTag", "A tag's key has 1 to %d characters, and its value %d at most.",
                           TAG_KEY_MAX, TAG_VALUE_MAX);
        if (i > 0 && s3_is(tags[i].name, tags[i - 1].name))
            return s3_fail(r, 400, "InvalidTag", "Two tags have the key '%s'.", tags[i].name);
    }
    if (count == 0) return ST_OK;
    buf_put(attributes, ATTRIBUTE_TAGS, sizeof ATTRIBUTE_TAGS);
    for (size_t i = 0; i < count; i++) {
        if (i > 0) buf_put_u8(attributes, '&');
        http_escape(tags[i].name, false, attributes);
        buf_put_u8(attributes, '=');
        http_escape(tags[i].value, false, attributes);
    }
    buf_put_u8(attributes, 0);
    return ST_OK;
}

enum status s3_take_tags(struct s3_request *r, struct buf *attributes)
{
    struct buf list = {0};
    enum status st = http_query_pairs(bytes_str(s3_or(s3_header(r, "x-amz-tagging"), "")), &list, &r->client.err);
    if (st == ST_OK) st = put_tags(r, buf_view(&list), attributes);
    buf_deinit(&list);
    return st;
}

static enum status receive_tags(struct s3_request *r, struct buf *attributes)
{
    struct s3_element *root;
    struct buf list = {0};
    enum status st = s3_receive_xml(r, "Tagging", false, &root);
    if (st != ST_OK) return st;
    const struct s3_element *set = s3_xml_child(root, "TagSet");
    bool whole = set != NULL;
    for (const struct s3_element *tag = whole ? set->first_child : NULL; tag != NULL && whole; tag = tag->next) {
        const char *key = s3_xml_child_text(tag, "Key"), *value = s3_xml_child_text(tag, "Value");
        whole = key != NULL && value != NULL;
        if (whole) pairs_put(&list, key, value);
    }
    st = whole ? put_tags(r, buf_view(&list), attributes)
               : s3_fail(r, 400, "MalformedXML", "Tagging needs a TagSet, and each Tag a Key and a Value.");
    buf_deinit(&list);
    s3_xml_free(root);
    return st;
}

struct retagging {
    struct buf tags, attributes;
};

static enum status replace_tags(void *ctx, struct file *file)
{
    struct retagging *change = ctx;
    buf_clear(&change->attributes);
    pairs_put_except(&change->attributes, file->attributes, ATTRIBUTE_TAGS);
    buf_put_bytes(&change->attributes, buf_view(&change->tags));
    file->attributes = buf_view(&change->attributes);
    return ST_OK;
}

enum status s3_put_tagging(struct s3_request *r)
{
    struct retagging change = {0};
    struct file_editor editor = {replace_tags, &change};
    bool puts = s3_is(r->head->method, "PUT"), of_object = r->name.path[0] != 0;
    enum status st = puts ? receive_tags(r, &change.tags) : ST_OK;
    if (st == ST_OK)
        st = of_object ? file_edit(&r->client, r->name, editor) : bucket_edit(&r->client, r->name.bucket, editor);
    buf_deinit(&change.tags);
    buf_deinit(&change.attributes);
    return st == ST_OK ? s3_answer_empty(r, puts && of_object ? 200 : 204) : st;
}

enum status s3_get_tagging(struct s3_request *r)
{
    struct bucket holder = {0};
    struct buf list = {0}, xml = {0};
    bool of_object = r->name.path[0] != 0;
    enum status st = of_object ? file_get(&r->client, r->name, &holder.root)
                               : bucket_get(&r->client, r->name.bucket, &holder);
    const char *stored = s3_or(pairs_get(holder.root.attributes, ATTRIBUTE_TAGS), "");
    if (st == ST_OK) st = http_query_pairs(bytes_str(stored), &list, &r->client.err);
    if (st == ST_OK && !of_object && list.n == 0) st = s3_fail(r, 404, "NoSuchTagSet", "The bucket has no tags.");
    if (st == ST_OK) {
        struct bytes tags = buf_view(&list);
        s3_xml_begin(&xml, "Tagging");
        s3_xml_open(&xml, "TagSet");
        for (struct pair tag; pairs_next(&tags, &tag);) {
            s3_xml_open(&xml, "Tag");
            s3_xml_text(&xml, "Key", tag.name);
            s3_xml_text(&xml, "Value", tag.value);
            s3_xml_close(&xml, "Tag");
        }
        s3_xml_close(&xml, "TagSet");
        st = s3_answer_xml(r, &xml, "Tagging");
    }
    buf_deinit(&list);
    file_deinit(&holder.root);
    return st;
}
