/* large_objects.h - PostgreSQL's large objects, as keys of their database.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    reads and writes them in the transaction. The callers check privileges.
 * Ownership:  large_object_close follows each open or create, also after an error.
 * Invariants: every change locks and rewrites the object's header, so the header's version is that of the whole object.
 *             No page has bytes beyond the size. Bytes below the size that no page has are zeros. */
#ifndef CAIRN_SQL_STORAGE_LARGE_OBJECTS_H
#define CAIRN_SQL_STORAGE_LARGE_OBJECTS_H

#include "sql/catalog/txn/txn.h"

enum { LARGE_PAGE_BYTES = 2048 };
#define LARGE_OBJECT_BYTES_MAX ((int64_t)INT32_MAX * LARGE_PAGE_BYTES)

struct large_object {
    /* The caller sets these, and zeroes the rest. */
    struct sql_txn *txn;
    struct sql_error *err;
    uint32_t oid;

    int64_t size;
    /* Its owner and grants. The oid in there is 0, as a table may have the same number. */
    struct relation *definition;
    uint64_t version;
    hlc_t read_at;
    bool is_locked;
    struct data_session *past;
};

/* Error 42704 if there is none. */
bool large_object_open(struct large_object *object, bool to_change);
bool large_object_open_at(struct large_object *object, hlc_t time);
/* Its newest committed definition, for the caller to unref; NULL if it has been removed. */
bool large_object_present_definition(const struct large_object *object, struct relation **out);
/* Takes the oid, or chooses one if that is 0. The caller sets the owner, and saves it. */
bool large_object_create(struct large_object *object);
void large_object_close(struct large_object *object);

/* The range lies within the size. */
bool large_object_read(struct large_object *object, int64_t offset, uint8_t *out, size_t length);
bool large_object_write(struct large_object *object, int64_t offset, struct bytes data);
bool large_object_truncate(struct large_object *object, int64_t size);
bool large_object_save(struct large_object *object);                             /* after a change of its definition */
bool large_object_set_comment(struct large_object *object, const char *comment); /* "": none */
bool large_object_remove(struct large_object *object);

enum large_part { LARGE_HEADERS, LARGE_COMMENTS, LARGE_PAGES };

struct relation *large_header_definition(struct bytes header); /* of a stored one; NULL if that is damaged */

struct large_item {
    uint32_t oid, page;
    struct bytes data;                 /* as it is stored */
    const struct relation *definition; /* of a header */
};

struct large_pages {
    struct data_range range; /* of the database's table; it points into `keys` */
    uint8_t keys[2][12];
};
uint64_t large_header_pages(const struct large_item *header, struct large_pages *out); /* returns the object's size */

/* Visits the parts of one object, or with oid 0 of all, in order. `visit` may change objects; it fails by setting `err`. */
bool large_objects_each(struct sql_txn *txn, enum large_part part, uint32_t oid,
                        bool (*visit)(void *ctx, const struct large_item *item), void *ctx, struct sql_error *err);

#endif
