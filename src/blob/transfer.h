/* transfer.h - copies chunks out of a cluster and into one, under their ids, for backups.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the other rows of the table of files can then be copied as they are, whatever refers to the blobs.
 * Errors:     see client.h. Every call may be repeated.
 * Threading:  a fiber. */
#ifndef CAIRN_BLOB_TRANSFER_H
#define CAIRN_BLOB_TRANSFER_H

#include "blob/chunk/chunk_row.h"
#include "blob/client.h"

/* Appends the chunk's bytes. ST_NOT_FOUND: it has been freed. */
enum status chunk_export(struct blob_client *c, struct chunk_id id, struct buf *out);
/* Stores the chunk unless it exists. Its blob gets a ticket that lasts a week, so an abandoned restore is collected. */
enum status chunk_import(struct blob_client *c, struct chunk_id id, struct layout layout, struct bytes data);
/* Removes the tickets of imported blobs, before the rows that refer to them are written. `ids` are struct blob_id. */
enum status blobs_adopt_imported(struct blob_client *c, struct bytes ids);

#endif
