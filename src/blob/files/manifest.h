/* manifest.h - the row that describes a file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    also the row of a directory's marker, of a multipart upload and of a part.
 * Threading:  pure. */
#ifndef CAIRN_BLOB_FILES_MANIFEST_H
#define CAIRN_BLOB_FILES_MANIFEST_H

#include "base/bytes.h"

#define FILE_ETAG_MAX    47u
#define FILE_OWNER_MAX   63u
#define FILE_EXTENTS_MAX 10000u

#define VERSION_ID_BYTES 32u /* hex digits */
#define VERSION_ID_NULL  "null"

/* These numbers are stored. */
enum retention { RETENTION_NONE, RETENTION_GOVERNANCE, RETENTION_COMPLIANCE };
enum legal_hold { HOLD_NEVER_SET, HOLD_OFF, HOLD_ON };

struct file_lock {
    enum retention retention;
    uint64_t until_ms;
    enum legal_hold hold;
};

/* All zeros in a bucket that never had versioning. */
struct file_version {
    uint64_t stamp;       /* above that of each older version of the path */
    uint64_t salt;        /* random; 0: this is the path's null version */
    uint64_t replaced_ms; /* when a newer version came; 0: it is the current one */
    bool is_deletion;     /* a delete marker */
    struct file_lock lock;
};

struct version_id {
    char text[VERSION_ID_BYTES + 1];
};

/* A text by which the versions of a path sort newest first. It is also the id of each version but the null one. */
struct version_id version_position(const struct file_version *v);
struct version_id version_id_of(const struct file_version *v);
bool version_id_is_valid(const char *text);

/* Only a label: the bucket's layout and `is_cold` decide how content is stored. These numbers are stored. */
enum storage_class {
    CLASS_STANDARD,
    CLASS_REDUCED_REDUNDANCY,
    CLASS_STANDARD_IA,
    CLASS_ONEZONE_IA,
    CLASS_INTELLIGENT_TIERING,
    CLASS_GLACIER_IR,
    STORAGE_CLASS_COUNT
};

struct file {
    uint64_t size, modified_ms;
    char etag[FILE_ETAG_MAX + 1];                              /* without quotes */
    uint16_t mode;                                             /* POSIX permission bits, with FILE_MODE_SET; 0: none */
    char owner[FILE_OWNER_MAX + 1], group[FILE_OWNER_MAX + 1]; /* "": none */
    struct file_version version;
    enum storage_class storage_class;
    bool is_cold;            /* a lifecycle rule has sent its blobs to the cold store; they may still be on their way */
    struct bytes attributes; /* pairs (base/pairs.h) */
    struct bytes extents;    /* chunk/content.h */
    struct buf row;          /* of a file that was read: what the views point into */
};

/* An attribute whose name begins with this, such as a checksum, is about the content, and goes when that is appended to. */
#define FILE_ATTRIBUTE_OF_CONTENT ':'

/* The tags, as a query string in which all but unreserved characters are escaped. */
#define FILE_ATTRIBUTE_TAGS       "@tags"

#define FILE_MODE_SET             0x8000u
#define FILE_EMPTY_ETAG           "d41d8cd98f00b204e9800998ecf8427e"

static inline void file_deinit(struct file *f) { buf_deinit(&f->row); }

void manifest_encode(const struct file *f, struct buf *out);
/* The views point into `value`; out->row is left alone. */
bool manifest_decode(struct bytes value, struct file *out);
/* The *front* is what a listing shows: all but attributes and extents. A whole manifest begins with its front. */
void manifest_encode_front(const struct file *f, struct buf *out);
bool manifest_decode_front(struct bytes value, struct file *out);

#endif
