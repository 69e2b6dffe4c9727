/* attached_rows.h - how attachments appear in the table of files.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    an attachment is a ROW_FILE with one extent, in a bucket that has no row, and whose name no client can give
 *             (files/scope.c). Its blob's id has a mark, so that chunks and fragments are known for an attachment's by themselves.
 * Threading:  pure, but for what takes a client. */
#ifndef CAIRN_BLOB_ATTACHED_ATTACHED_ROWS_H
#define CAIRN_BLOB_ATTACHED_ATTACHED_ROWS_H

#include "blob/chunk/content.h"
#include "blob/rows.h"

#define ATTACHED_BUCKET "+topics"
#define ATTACHING_TABLE "_topics"

void blob_mark_attached(struct blob_id *id);
bool blob_is_attached(struct blob_id id);

/* Replaces the content of `out`. */
struct bytes attached_key(uint32_t project, struct bytes name, struct buf *out);
/* The list of extents is borrowed from the row. */
enum status attached_decode(struct blob_client *c, const struct data_row *row, struct bytes *out_extents,
                            struct extent *out);

/* Calls `each` with all attachments of a project, a page at a time. It holds no cursor meanwhile. */
enum { ATTACHED_PAGE_ROWS = 128 };
struct attached_visitor {
    enum status (*each)(struct blob_client *c, void *ctx, const struct data_row *rows, size_t count);
    void *ctx;
};
enum status attached_visit(struct blob_client *c, uint32_t project, struct attached_visitor visitor);

#endif
