/* s3_internal.h - what the files of the S3 front end share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_WIRE_S3_S3_INTERNAL_H
#define CAIRN_WIRE_S3_S3_INTERNAL_H

#include "blob/files/lifecycle.h"
#include "blob/files/lock.h"
#include "blob/files/tree.h"
#include "wire/s3/s3.h"
#include "wire/s3/s3_action.h"
#include "wire/s3/s3_policy.h"
#include "wire/s3/s3_text.h"
#include "wire/s3/s3_xml.h"

#define S3_OBJECT_BYTES_MAX     ((uint64_t)5 << 30) /* in one request; larger objects are uploaded in parts */
#define S3_PAGE_MAX             1000u
#define S3_OWNER                "cairn" /* of every bucket and object */
#define S3_STORAGE_CLASS        "x-amz-storage-class"
#define S3_HOME                 "x-cairn-home"
#define S3_SURVIVE              "x-cairn-survive"
#define S3_REDUNDANCY           "x-cairn-redundancy"

/* A file's attributes are the headers that GET returns with it, its tags, and these, which no header can be named. */
#define ATTRIBUTE_ACL           FILE_ATTRIBUTE_ACL /* the name of a canned ACL, unless it is private; also of a bucket */
#define ATTRIBUTE_ALGORITHM     ":algorithm"       /* of the checksum: "CRC32" */
#define ATTRIBUTE_CHECKSUM      ":checksum"        /* base64, and "-PARTS" if it is composite */
#define ATTRIBUTE_CHECKSUM_TYPE ":checksum-type"   /* "FULL_OBJECT" or "COMPOSITE" */
#define ATTRIBUTE_UPLOAD        ":upload"          /* the multipart upload that made it: its extents are the parts */

/* A bucket's attributes, beside those of files.h. */
#define SETTING_CORS            "@cors"             /* see s3_cors.h */
#define SETTING_PUBLIC_BLOCK    BUCKET_PUBLIC_BLOCK /* '0' or '1' for each enum s3_block */
#define SETTING_ENCRYPTION      "@encryption"       /* BucketKeyEnabled, which is only read back */
#define SETTING_OWNERSHIP       "@ownership"        /* S3's word for it */
#define OWNERSHIP_ENFORCED      "BucketOwnerEnforced"

enum s3_block { BLOCK_PUBLIC_ACLS, IGNORE_PUBLIC_ACLS, BLOCK_PUBLIC_POLICY, RESTRICT_PUBLIC_BUCKETS, BLOCK_COUNT };

/* What a request is about, or what it copies, as it was when the request began. */
struct s3_target {
    struct file_name name;
    const char *version_id; /* NULL: the current one */
    struct bucket bucket;
    struct s3_policy *policy; /* the bucket's; NULL: none */
    struct file object;       /* if the action needs it */
    enum blob_fault missing;  /* BLOB_NO_DETAIL: all that was asked for exists */
    struct error why_missing;
};

/* Gives the next piece of an object's content, which is empty at its end. Its errors have their S3 code. */
struct s3_body_source {
    enum status (*read)(void *ctx, struct bytes *out);
    void *ctx;
};

struct s3_request {
    struct http_transfer *transfer;
    const struct http_head *head;
    struct buf params; /* pairs */
    struct s3_signature signature;
    struct access *access;
    const char *peer, *foreign; /* as in s3_options */
    struct principal principal;
    bool verified; /* against a secret */
    struct file_name name;
    bool bucket_in_host;
    bool has_applied_cors;
    struct s3_target target;
    struct s3_body_source body; /* zero: the request's own */
    struct arena arena;
    char id[17];
    struct blob_client client; /* may read and write every bucket: s3_access.c decides what the request may */
    int error_status;          /* with error_code: S3's own words for client.err; 0: they follow from the status */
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
static inline bool s3_is_true(const char *text) { return text != NULL && bytes_equal_nocase(bytes_str(text), "true"); }
static inline const char *s3_setting(const struct s3_target *t, const char *name)
{
    return pairs_get(t->bucket.root.attributes, name);
}
/* The object, or the bucket if the request names none. */
static inline const struct file *s3_subject(const struct s3_target *t)
{
    return t->name.path[0] != 0 ? &t->object : &t->bucket.root;
}

/* Notes an error for the answer, and yields a status that is not ST_OK. */
#define s3_fail(r, status, code, ...) \
    ((r)->error_status = (status), (r)->error_code = (code), error_set(&(r)->client.err, ST_INVALID, __VA_ARGS__))
#define s3_unsupported(r, what) s3_fail(r, 501, "NotImplemented", "Cairn does not support %s.", what)

/* s3_request.c */
enum status s3_coded(struct s3_request *r, enum status st, const char *code); /* makes an error a 400 with that code */
/* Makes the signature's user the request's. `form_policy` is what a form has signed; NULL: the request is no form. */
enum status s3_verify_signature(struct s3_request *r, const char *form_policy);
void s3_hold(struct s3_request *r, size_t bytes); /* http_transfer_hold of these, the target and its policy */
enum status s3_check_key(struct s3_request *r);
enum status s3_refuse_headers(struct s3_request *r); /* those that ask for what is not supported */
enum status s3_answer_empty(struct s3_request *r, int status);
enum status s3_answer_xml(struct s3_request *r, struct buf *xml, const char *root); /* closes the root; frees xml */
void s3_put_etag_header(struct s3_request *r, const char *etag);
void s3_put_owner(struct buf *xml, const char *element);
/* A parameter that counts something, cut to `most`. *value keeps its content if there is none. */
enum status s3_count_param(struct s3_request *r, const char *name, uint64_t most, uint64_t *value);
const char *s3_error_code(const struct s3_request *r, enum status st, int *out_status);

/* s3_access.c */
struct s3_ask {
    enum s3_action action;
    const char *key, *version_id;    /* key NULL: both are the target's */
    const char *prefix, *acl, *tags; /* NULL: as the request's parameter or header says */
    bool is_part_of_put;             /* an ACL that allows the put allows this too */
};
/* Reads the bucket, and perhaps the object, of a target that has its name and version id. What is missing is no error. */
enum status s3_load(struct s3_request *r, struct s3_target *t, bool with_object);
void s3_target_deinit(struct s3_target *t);
bool s3_may(struct s3_request *r, const struct s3_target *t, struct s3_ask ask);
enum status s3_permit(struct s3_request *r, const struct s3_target *t, struct s3_ask ask);
/* s3_permit for a request's own action. If it passes, the client may be told what s3_check_found says. */
enum status s3_require(struct s3_request *r, const struct s3_target *t, enum s3_action action);
enum status s3_check_found(struct s3_request *r, const struct s3_target *t);
/* Refuses who can't be permitted whatever the request's body says. The operation calls s3_permit when it has read that. */
enum status s3_admit(struct s3_request *r, enum s3_action action);
enum status s3_permit_new_object(struct s3_request *r, struct bytes attributes, struct file_lock lock);
bool s3_apply_cors(struct s3_request *r);             /* adds the headers of the rule that matches; false: none does */
enum status s3_refuse_stranger(struct s3_request *r); /* the same whether or not the project exists */
enum status s3_preflight(struct s3_request *r);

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
/* The same for a root whose children are among those words, once each. The caller frees *out, also after an error. */
enum status s3_receive_setting(struct s3_request *r, const char *root, const char *children, struct s3_element **out);
enum status s3_receive_text(struct s3_request *r, size_t bytes_max, struct buf *out);

/* s3_attributes.c */
extern const char *const s3_storage_classes[STORAGE_CLASS_COUNT];
enum status s3_check_storage_class(struct s3_request *r);
enum storage_class s3_asked_storage_class(const struct s3_request *r);      /* once that has passed */
enum status s3_take_metadata(struct s3_request *r, struct buf *attributes); /* from the headers */
enum status s3_take_tags(struct s3_request *r, struct buf *attributes);     /* from x-amz-tagging */
enum status s3_read_tags(struct s3_request *r, const struct s3_element *tagging, struct buf *attributes);
/* Changes the manifest of the request's version. */
enum status s3_edit_object(struct s3_request *r, struct file_editor editor);
enum status s3_set_attribute(struct s3_request *r, const char *name, const char *value); /* NULL removes it */
enum status s3_get_tagging(struct s3_request *r);
enum status s3_put_tagging(struct s3_request *r); /* also DELETE */

/* s3_acl.c */
enum status s3_take_acl(struct s3_request *r, const char *name, struct buf *attributes); /* NULL is private */
enum status s3_get_acl(struct s3_request *r);
enum status s3_put_acl(struct s3_request *r);

/* s3_bucket.c */
enum status s3_list_buckets(struct s3_request *r);
enum status s3_create_bucket(struct s3_request *r);
enum status s3_head_bucket(struct s3_request *r);
enum status s3_delete_bucket(struct s3_request *r);
enum status s3_get_location(struct s3_request *r);

/* s3_settings.c */
enum status s3_save_setting(struct s3_request *r, const char *name,
                            const char *value); /* and answers; NULL removes it */
bool s3_blocks(const struct s3_target *t, enum s3_block block);
enum status s3_check_ownership(struct s3_request *r, const char *ownership, const char *bucket_acl);
/* Says when a lifecycle rule will remove a current version or an upload. */
void s3_put_expiry_headers(struct s3_request *r, enum subject_kind kind, const struct file *file);
enum status s3_get_policy(struct s3_request *r);
enum status s3_put_policy(struct s3_request *r);
enum status s3_delete_policy(struct s3_request *r);
enum status s3_get_policy_status(struct s3_request *r);
enum status s3_get_public_block(struct s3_request *r);
enum status s3_put_public_block(struct s3_request *r);
enum status s3_delete_public_block(struct s3_request *r);
enum status s3_get_ownership(struct s3_request *r);
enum status s3_put_ownership(struct s3_request *r);
enum status s3_delete_ownership(struct s3_request *r);
enum status s3_get_cors(struct s3_request *r);
enum status s3_put_cors(struct s3_request *r);
enum status s3_delete_cors(struct s3_request *r);
enum status s3_put_home(struct s3_request *r);
enum status s3_get_versioning(struct s3_request *r);
enum status s3_put_versioning(struct s3_request *r);
enum status s3_get_lifecycle(struct s3_request *r);
enum status s3_put_lifecycle(struct s3_request *r);
enum status s3_delete_lifecycle(struct s3_request *r);

/* s3_notify.c */
void s3_name_cause(struct s3_request *r, enum blob_cause cause); /* before it changes objects, for their events */
enum status s3_get_notifications(struct s3_request *r);
enum status s3_put_notifications(struct s3_request *r);

/* s3_encryption.c */
/* Refuses encryption that the request or its bucket asks for and the cluster lacks. Tells the client of what the cluster has. */
enum status s3_check_encryption(struct s3_request *r, enum s3_action action);
bool s3_asks_for_encryption(const struct s3_request *r);
enum status s3_get_encryption(struct s3_request *r);
enum status s3_put_encryption(struct s3_request *r);
enum status s3_delete_encryption(struct s3_request *r);

/* s3_lock.c */
enum status s3_take_lock(struct s3_request *r, struct file_lock *out); /* from the headers */
void s3_put_lock_headers(struct s3_request *r);
bool s3_bypasses_governance(struct s3_request *r, const char *key); /* it asks to, and may */
enum status s3_get_lock(struct s3_request *r);
enum status s3_put_lock(struct s3_request *r);
enum status s3_get_retention(struct s3_request *r);
enum status s3_put_retention(struct s3_request *r);
enum status s3_get_hold(struct s3_request *r);
enum status s3_put_hold(struct s3_request *r);

/* s3_list.c */
enum status s3_list_objects(struct s3_request *r);
enum status s3_list_versions(struct s3_request *r);
enum status s3_list_uploads(struct s3_request *r);

/* s3_read.c */
enum status s3_get_object(struct s3_request *r); /* also HEAD */
enum status s3_get_object_attributes(struct s3_request *r);
/* The object that x-amz-copy-source names, if it meets the request's conditions. The caller deinits *out in any case. */
enum status s3_get_copy_source(struct s3_request *r, struct s3_target *out);
void s3_put_version_header(struct s3_request *r, const struct s3_target *t); /* if its bucket has versions */
void s3_put_checksum_elements(struct buf *xml, struct bytes attributes);
void s3_put_checksum_headers(struct s3_request *r, struct bytes attributes);

/* s3_write.c */
enum status s3_put_object(struct s3_request *r); /* also a copy */
/* The metadata, tags, ACL and lock that the headers give a new object, if the request is permitted to. */
enum status s3_describe_new_object(struct s3_request *r, struct buf *attributes, struct file_lock *out_lock);
/* PutObject, but for its answer's status. */
enum status s3_store_body(struct s3_request *r, char out_etag[FILE_ETAG_MAX + 1]);
void s3_put_new_version_headers(struct s3_request *r, const struct file *file);
struct file_guard s3_write_guard(struct s3_request *r); /* If-Match and If-None-Match */
enum status s3_precondition_failed(struct s3_request *r);

/* s3_post.c */
enum status s3_post_object(struct s3_request *r);

/* s3_delete.c */
enum status s3_delete_object(struct s3_request *r);
enum status s3_delete_objects(struct s3_request *r);

/* s3_multipart.c */
enum status s3_start_upload(struct s3_request *r);
enum status s3_upload_part(struct s3_request *r); /* also a copy */
enum status s3_list_parts(struct s3_request *r);
enum status s3_complete_upload(struct s3_request *r);
enum status s3_abort_upload(struct s3_request *r);

/* s3_project.c. Entering a project replaces the request's client and its access. A request enters only one. */
void s3_open_client(struct s3_request *r, struct blob_service *service);
void s3_close_client(struct s3_request *r);
enum status s3_enter_named_project(struct s3_request *r); /* by the bucket's name or the principal */
enum status s3_enter_project_of_key(struct s3_request *r, const char *key);
bool s3_is_in_project(const struct s3_request *r); /* other than the default one */
bool s3_checks_signature(const struct s3_request *r);

#endif
