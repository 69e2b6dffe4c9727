/* attachment.h - large values that belong to rows of another table, and are stored as the content of files is.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    an attachment has the key of its row for a name, within the client's project. Its bytes are uploaded first, and the
 *             transaction that writes the row then adopts them. It has as many replicas as that table.
 * Grants:     none are checked.
 * Errors:     as in client.h.
 * Threading:  a fiber. */
#ifndef CAIRN_BLOB_ATTACHED_ATTACHMENT_H
#define CAIRN_BLOB_ATTACHED_ATTACHMENT_H

#include "base/shared_buf.h"
#include "blob/rows.h"

struct attachment_upload;

/* Stores the bytes in the background, without a copy if they lie in `memory`. NULL: they should stay in their row, because they are
 * few, the table has a home, or uploads have just failed. Does not block. */
struct attachment_upload *attachment_upload_start(struct blob_service *service, uint32_t table, struct bytes content,
                                                  struct shared_buf *memory);
/* True once a majority has synced the bytes. False: they should stay in their row. */
bool attachment_upload_wait(struct attachment_upload *upload);
/* Frees it. Unless it `is_adopted`, its bytes are freed too, if really no commit has adopted them. Does not block. NULL is fine. */
void attachment_upload_end(struct attachment_upload *upload, bool is_adopted);

/* Within a transaction that the client has joined. All uploads have succeeded. */
enum status attachments_adopt(struct blob_client *c, const struct bytes *names,
                              struct attachment_upload *const *uploads, size_t count);

/* The calls below are made outside transactions, and see the newest state. */

enum status attachment_read(struct blob_client *c, struct bytes name, struct buf *out); /* appends; ST_NOT_FOUND */
enum status attachments_exist(struct blob_client *c, struct data_range names, bool *out);
enum status attachments_remove(struct blob_client *c, struct data_range names); /* in several transactions */

/* Sets wanted[i] for each name. It may block. */
struct attachment_filter {
    enum status (*choose)(void *ctx, const struct bytes *names, size_t count, bool *wanted, struct error *err);
    void *ctx;
};
/* Gives the client's project, which has none yet, the chosen attachments of another one. They share their bytes. */
enum status attachments_copy(struct blob_client *c, uint32_t from_project, struct attachment_filter filter);

#endif
