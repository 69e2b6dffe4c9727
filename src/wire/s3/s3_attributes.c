/* s3_attributes.c - the metadata, storage class and tags of objects, and the tags of buckets.
 * SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "base/mem.h"
#include "data/data.h"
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

/* ---- storage classes ---- */

/* GLACIER and DEEP_ARCHIVE are missing: clients skip such an object until RestoreObject has brought it back. */
const char *const s3_storage_classes[STORAGE_CLASS_COUNT] = {
    [CLASS_STANDARD] = "STANDARD",
    [CLASS_REDUCED_REDUNDANCY] = "REDUCED_REDUNDANCY",
    [CLASS_STANDARD_IA] = "STANDARD_IA",
    [CLASS_ONEZONE_IA] = "ONEZONE_IA",
    [CLASS_INTELLIGENT_TIERING] = "INTELLIGENT_TIERING",
    [CLASS_GLACIER_IR] = "GLACIER_IR",
};

enum storage_class s3_asked_storage_class(const struct s3_request *r)
{
    const char *name = s3_or(s3_header(r, S3_STORAGE_CLASS), s3_storage_classes[CLASS_STANDARD]);
    enum storage_class asked = CLASS_STANDARD;
    while (asked < STORAGE_CLASS_COUNT && !s3_is(name, s3_storage_classes[asked])) asked++;
    return asked;
}

enum status s3_check_storage_class(struct s3_request *r)
{
    if (s3_asked_storage_class(r) != STORAGE_CLASS_COUNT) return ST_OK;
    return s3_fail(r, 400, "InvalidStorageClass", "Cairn does not support the storage class '%.40s'.",
                   s3_header(r, S3_STORAGE_CLASS));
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
    buf_put(attributes, FILE_ATTRIBUTE_TAGS, sizeof FILE_ATTRIBUTE_TAGS);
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

enum status s3_read_tags(struct s3_request *r, const struct s3_element *tagging, struct buf *attributes)
{
    struct buf list = {0};
    const struct s3_element *set = s3_xml_child(tagging, "TagSet");
    bool whole = set != NULL;
    for (const struct s3_element *tag = whole ? set->first_child : NULL; tag != NULL && whole; tag = tag->next) {
        const char *key = s3_xml_child_text(tag, "Key"), *value = s3_xml_child_text(tag, "Value");
        whole = key != NULL && value != NULL;
        if (whole) pairs_put(&list, key, value);
    }
    enum status st = whole ? put_tags(r, buf_view(&list), attributes)
                           : s3_fail(r, 400, "MalformedXML", "Tagging needs a TagSet, and each Tag a Key and a Value.");
    buf_deinit(&list);
    return st;
}

/* ---- changing what exists ---- */

struct checked_edit {
    struct s3_request *request;
    struct file_editor editor;
};

/* A policy may have permitted the change because of the tags that the object had when the request began. */
static enum status edit_if_unchanged(void *ctx, struct file *file)
{
    struct checked_edit *edit = ctx;
    struct s3_target *t = &edit->request->target;
    if (t->policy != NULL && !s3_is(s3_or(pairs_get(file->attributes, FILE_ATTRIBUTE_TAGS), ""),
                                    s3_or(pairs_get(t->object.attributes, FILE_ATTRIBUTE_TAGS), "")))
        return error_set(&edit->request->client.err, ST_BUSY,
                         "The object's tags changed during the request; try again.");
    t->object.version = file->version;
    return edit->editor.edit(edit->editor.ctx, file);
}

enum status s3_edit_object(struct s3_request *r, struct file_editor editor)
{
    struct checked_edit edit = {r, editor};
    enum status st = file_edit(&r->client, r->name, r->target.version_id,
                               (struct file_editor){edit_if_unchanged, &edit});
    if (st == ST_OK) s3_put_version_header(r, &r->target);
    return st;
}

enum status s3_set_attribute(struct s3_request *r, const char *name, const char *value)
{
    struct attribute_change change = {name, value};
    struct file_editor editor = {file_change_attribute, &change};
    enum status st = r->name.path[0] != 0 ? s3_edit_object(r, editor) : bucket_edit(&r->client, r->name.bucket, editor);
    buf_deinit(&change.attributes);
    return st;
}

enum status s3_put_tagging(struct s3_request *r)
{
    struct s3_element *root = NULL;
    struct buf attribute = {0};
    bool puts = s3_is(r->head->method, "PUT"), of_object = r->name.path[0] != 0;
    enum status st = puts ? s3_receive_xml(r, "Tagging", false, &root) : ST_OK;
    if (st == ST_OK && puts) st = s3_read_tags(r, root, &attribute);
    const char *tags = pairs_get(buf_view(&attribute), FILE_ATTRIBUTE_TAGS);
    if (st == ST_OK && puts && of_object)
        st = s3_permit(r, &r->target, (struct s3_ask){S3_PUT_TAGS, .tags = s3_or(tags, "")});
    s3_name_cause(r, puts ? CAUSE_TAGGING : CAUSE_UNTAGGING);
    if (st == ST_OK) st = s3_set_attribute(r, FILE_ATTRIBUTE_TAGS, tags);
    s3_xml_free(root);
    buf_deinit(&attribute);
    return st == ST_OK ? s3_answer_empty(r, puts && of_object ? 200 : 204) : st;
}

enum status s3_get_tagging(struct s3_request *r)
{
    struct buf list = {0}, xml = {0};
    bool of_object = r->name.path[0] != 0;
    const char *stored = s3_or(pairs_get(s3_subject(&r->target)->attributes, FILE_ATTRIBUTE_TAGS), "");
    enum status st = http_query_pairs(bytes_str(stored), &list, &r->client.err);
    if (st == ST_OK && !of_object && list.n == 0) st = s3_fail(r, 404, "NoSuchTagSet", "The bucket has no tags.");
    if (st == ST_OK) {
        if (of_object) s3_put_version_header(r, &r->target);
        s3_xml_begin(&xml, "Tagging");
        s3_xml_open(&xml, "TagSet");
        s3_xml_tags(&xml, buf_view(&list));
        s3_xml_close(&xml, "TagSet");
        st = s3_answer_xml(r, &xml, "Tagging");
    }
    buf_deinit(&list);
    return st;
}
