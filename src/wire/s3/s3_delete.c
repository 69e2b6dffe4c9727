/* s3_delete.c - S3's operations that delete objects and their versions.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/mem.h"
#include "env/fiber.h"
#include "wire/s3/s3_internal.h"

/* Each is NULL if it is not asked for. */
struct conditions {
    const char *etag, *size, *modified;
};

static enum status check_conditions(void *ctx, const struct file *current)
{
    const struct conditions *wanted = ctx;
    uint64_t number;
    if (current == NULL) return ST_OK;
    if ((wanted->etag != NULL && !s3_etag_listed(wanted->etag, current->etag)) ||
        (wanted->size != NULL && (!s3_parse_count(wanted->size, &number) || number != current->size)) ||
        (wanted->modified != NULL &&
         (!s3_parse_time(wanted->modified, &number) || number != current->modified_ms / 1000)))
        return ST_INVALID;
    return ST_OK;
}

static struct deletion deletion_of(struct s3_request *r, const char *key, const char *version_id,
                                   struct conditions *wanted)
{
    struct deletion d = {key, version_id, version_id != NULL && s3_bypasses_governance(r, key)};
    if (wanted->etag != NULL || wanted->size != NULL || wanted->modified != NULL)
        d.guard = (struct file_guard){check_conditions, wanted};
    return d;
}

static enum status outcome_of(struct s3_request *r, const struct deletion *d)
{
    if (d->refusal == ST_DENIED) return s3_fail(r, 403, "AccessDenied", "The version is protected by object lock.");
    return d->refusal == ST_OK ? ST_OK : s3_precondition_failed(r);
}

enum status s3_delete_object(struct s3_request *r)
{
    struct conditions wanted = {s3_header(r, "if-match"), s3_header(r, "x-amz-if-match-size"),
                                s3_header(r, "x-amz-if-match-last-modified-time")};
    struct deletion d = deletion_of(r, r->name.path, r->target.version_id, &wanted);
    s3_name_cause(r, CAUSE_PLAIN);
    enum status st = file_delete(&r->client, r->name.bucket, &d, 1);
    if (st == ST_OK) st = outcome_of(r, &d);
    if (st != ST_OK) return st;
    struct version_id marker = version_id_of(&d.version);
    if (d.version.is_deletion) http_transfer_header(r->transfer, "x-amz-delete-marker", "true");
    if (d.version_id != NULL || d.version.is_deletion)
        http_transfer_header(r->transfer, "x-amz-version-id", s3_or(d.version_id, marker.text));
    return s3_answer_empty(r, 204);
}

/* ---- DeleteObjects ---- */

static void report(struct s3_request *r, struct buf *xml, const struct deletion *d, enum status st)
{
    const char *element = st == ST_OK ? "Deleted" : "Error";
    struct version_id marker = version_id_of(&d->version);
    int status;
    s3_xml_open(xml, element);
    s3_xml_text(xml, "Key", d->path);
    s3_xml_text(xml, "VersionId", d->version_id);
    if (st != ST_OK) {
        s3_xml_text(xml, "Code", s3_error_code(r, st, &status));
        s3_xml_text(xml, "Message", r->client.err.text);
        r->error_status = 0;
    } else if (d->version.is_deletion) {
        s3_xml_flag(xml, "DeleteMarker", true);
        s3_xml_text(xml, "DeleteMarkerVersionId", marker.text);
    }
    s3_xml_close(xml, element);
}

static enum status count_objects(struct s3_request *r, const struct s3_element *root, size_t *out)
{
    *out = 0;
    for (const struct s3_element *object = root->first_child; object != NULL; object = object->next) {
        if (!s3_is(object->name, "Object")) continue;
        if (s3_xml_child(object, "Key") == NULL) return s3_fail(r, 400, "MalformedXML", "Each Object needs a Key.");
        ++*out;
    }
    if (*out >= 1 && *out <= S3_PAGE_MAX) return ST_OK;
    return s3_fail(r, 400, "MalformedXML", "One request deletes 1 to %u objects.", S3_PAGE_MAX);
}

static enum status check_entry(struct s3_request *r, const struct deletion *d)
{
    if (d->version_id != NULL && !version_id_is_valid(d->version_id))
        return s3_fail(r, 404, "NoSuchVersion", "That is no version id.");
    enum status st = name_check_path(d->path, &r->client.err);
    return st == ST_OK ? s3_permit(r, &r->target, (struct s3_ask){S3_DELETE, d->path, d->version_id}) : st;
}

static enum status delete_listed(struct s3_request *r, const struct s3_element *root, size_t listed, struct buf *xml)
{
    struct deletion *deletions = mem_alloc(listed * sizeof *deletions);
    struct conditions *wanted = mem_alloc(listed * sizeof *wanted);
    size_t count = 0;
    bool quiet = s3_is(s3_xml_child_text(root, "Quiet"), "true");
    for (const struct s3_element *object = root->first_child; object != NULL; object = object->next) {
        if (!s3_is(object->name, "Object")) continue;
        wanted[count] = (struct conditions){s3_xml_child_text(object, "ETag"), s3_xml_child_text(object, "Size"),
                                            s3_xml_child_text(object, "LastModifiedTime")};
        deletions[count] = deletion_of(r, s3_or(s3_xml_child_text(object, "Key"), ""),
                                       s3_xml_child_text(object, "VersionId"), &wanted[count]);
        enum status st = check_entry(r, &deletions[count]);
        if (st == ST_OK) count++;
        else report(r, xml, &deletions[count], st);
        fiber_yield();
    }
    s3_name_cause(r, CAUSE_PLAIN);
    enum status st = count != 0 ? file_delete(&r->client, r->name.bucket, deletions, count) : ST_OK;
    for (size_t i = 0; st == ST_OK && i < count; i++)
        if (deletions[i].refusal != ST_OK || !quiet) report(r, xml, &deletions[i], outcome_of(r, &deletions[i]));
    mem_free(deletions);
    mem_free(wanted);
    return st;
}

enum status s3_delete_objects(struct s3_request *r)
{
    struct s3_element *root;
    struct buf xml = {0};
    size_t count;
    enum status st = s3_receive_xml(r, "Delete", false, &root);
    if (st != ST_OK) return st;
    s3_xml_begin(&xml, "DeleteResult");
    st = count_objects(r, root, &count);
    if (st == ST_OK) st = delete_listed(r, root, count, &xml);
    if (st == ST_OK) st = s3_answer_xml(r, &xml, "DeleteResult");
    buf_deinit(&xml);
    s3_xml_free(root);
    return st;
}
