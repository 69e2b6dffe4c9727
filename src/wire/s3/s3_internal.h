/* s3_internal.h - what the files of the S3 front end share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_WIRE_S3_S3_INTERNAL_H
#define CAIRN_WIRE_S3_S3_INTERNAL_H

#include "blob/files/files.h"
#include "wire/s3/s3.h"
#include "wire/s3/s3_text.h"
#include "wire/s3/s3_xml.h"

#define S3_OBJECT_BYTES_MAX     ((uint64_t)5 << 30) /* in one request; larger objects are uploaded in parts */
#define S3_PAGE_MAX             1000u
#define S3_REDUNDANCY           "x-cairn-redundancy"

/* A file's attributes are the headers that GET returns with it, and these, which no header can be named. */
#define ATTRIBUTE_TAGS          "@tags"          /* as a query string */
#define ATTRIBUTE_ALGORITHM     ":algorithm"     /* of the checksum: "CRC32" */
#define ATTRIBUTE_CHECKSUM      ":checksum"      /* base64, and "-PARTS" if it is composite */
#define ATTRIBUTE_CHECKSUM_TYPE ":checksum-type" /* "FULL_OBJECT" or "COMPOSITE" */
#define ATTRIBUTE_UPLOAD        ":upload"        /* the multipart upload that made it: its extents are the parts */

struct s3_request {
    struct http_transfer *transfer;
    const struct http_head *head;
    struct buf params; /* pairs */
    struct s3_signature signature;
    const struct access *access;
    struct principal principal;
    bool verified; /* against a secret */
    struct file_name name;
    char id[17];
    struct blob_client client;
    int error_status; /* with error_code: S3's own words for client.err; 0: they follow from the status */
    const char *error_code;
};

static inline const char *s3_header(const struct s3_request *r, const char *name)
{
    return pairs_get(r->head->headers, name);
}
static inline const char *s3_param(const struct s3_request *r, const char *name)
{
    return pairs_get(buf_view(&r->params), name);
}
static inline const char *s3_or(const char *text, const char *otherwise) { return text != NULL ? text : otherwise; }
static inline bool s3_is(const char *text, const char *expected) { return text != NULL && strcmp(text, expected) == 0; }

/* Notes an error for the answer, and yields a status that is not ST_OK. */
#define s3_fail(r, status, code, ...) \
    ((r)->error_status = (status), (r)->error_code = (code), error_set(&(r)->client.err, ST_INVALID, __VA_ARGS__))
#define s3_unsupported(r, what) s3_fail(r, 501, "NotImplemented", "Cairn does not support %s.", what)

/* s3_request.c */
enum status s3_authorize(struct s3_request *r, const char *bucket, unsigned privileges);
enum status s3_answer_empty(struct s3_request *r, int status);
enum status s3_answer_xml(struct s3_request *r, struct buf *xml, const char *root); /* closes the root; frees xml */
void s3_put_etag_header(struct s3_request *r, const char *etag);
void s3_put_owner(struct buf *xml, const char *element);
/* A parameter that counts something, cut to `most`. *value keeps its content if there is none. */
enum status s3_count_param(struct s3_request *r, const char *name, uint64_t most, uint64_t *value);
const char *s3_error_code(const struct s3_request *r, enum status st, int *out_status);

/* s3_body.c */
struct s3_algorithm {
    enum digest_kind kind;
    const char *name, *header, *element; /* "CRC32", "x-amz-checksum-crc32", "ChecksumCRC32" */
};
extern const struct s3_algorithm s3_algorithms[5];
const struct s3_algorithm *s3_algorithm_named(const char *name); /* NULL for NULL, and for an unknown one */
/* The algorithm of the checksum that the request sends in a header, announces for its trailer, or asks for; NULL: none. */
enum status s3_request_algorithm(struct s3_request *r, const struct s3_algorithm **out);

/* New content, from the request's body or from another object. */
struct s3_upload {
    const struct s3_algorithm *algorithm; /* set by the caller; NULL: no checksum is kept */
    struct content_writer *writer;
    struct extent extent;
    char etag[FILE_ETAG_MAX + 1], checksum[DIGEST_BASE64_MAX];
};
/* Both set upload->writer, which the caller frees, also after an error. */
enum status s3_receive_body(struct s3_request *r, struct layout layout, struct s3_upload *upload);
enum status s3_receive_copy(struct s3_request *r, struct layout layout, const struct file *source, uint64_t offset,
                            uint64_t length, struct s3_upload *upload);
/* Reads and parses an XML body. *out is NULL if it is empty and `optional`. */
enum status s3_receive_xml(struct s3_request *r, const char *root, bool optional, struct s3_element **out);

/* s3_attributes.c */
enum status s3_take_metadata(struct s3_request *r, struct buf *attributes); /* from the headers */
enum status s3_take_tags(struct s3_request *r, struct buf *attributes);     /* from x-amz-tagging */
enum status s3_get_tagging(struct s3_request *r);
enum status s3_put_tagging(struct s3_request *r); /* also DELETE */

/* s3_bucket.c */
enum status s3_list_buckets(struct s3_request *r);
enum status s3_create_bucket(struct s3_request *r);
enum status s3_head_bucket(struct s3_request *r);
enum status s3_delete_bucket(struct s3_request *r);
enum status s3_get_location(struct s3_request *r);
enum status s3_get_versioning(struct s3_request *r);
enum status s3_get_acl(struct s3_request *r);
enum status s3_put_acl(struct s3_request *r);
enum status s3_bucket_layout(struct s3_request *r, struct layout *out);
enum status s3_check_exists(struct s3_request *r); /* the object, or the bucket if the request names none */

/* s3_list.c */
enum status s3_list_objects(struct s3_request *r);
enum status s3_list_versions(struct s3_request *r);
enum status s3_list_uploads(struct s3_request *r);

/* s3_read.c */
enum status s3_get_object(struct s3_request *r); /* also HEAD */
enum status s3_get_object_attributes(struct s3_request *r);
/* The object that x-amz-copy-source names, if it meets the request's conditions. `name` holds what *out_name points at. */
enum status s3_get_copy_source(struct s3_request *r, struct buf *name, struct file_name *out_name, struct file *out);
void s3_put_checksum_elements(struct buf *xml, struct bytes attributes);
void s3_put_checksum_headers(struct s3_request *r, struct bytes attributes);

/* s3_write.c */
enum status s3_put_object(struct s3_request *r); /* also a copy */
enum status s3_delete_object(struct s3_request *r);
enum status s3_delete_objects(struct s3_request *r);
struct file_guard s3_write_guard(struct s3_request *r); /* If-Match and If-None-Match */

/* s3_multipart.c */
enum status s3_start_upload(struct s3_request *r);
enum status s3_upload_part(struct s3_request *r); /* also a copy */
enum status s3_list_parts(struct s3_request *r);
enum status s3_complete_upload(struct s3_request *r);
enum status s3_abort_upload(struct s3_request *r);

#endif
