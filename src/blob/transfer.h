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
/* Stores the chunk unless it exists. Its blob gets a ticket that lasts a week, so an abandoned restore is collected.
 * A cold chunk goes to this cluster's cold store. While it has none, the chunk is stored on the nodes, and waits. */
enum status chunk_import(struct blob_client *c, struct chunk_id id, struct layout layout, struct bytes data);
enum status chunk_find(struct blob_client *c, struct chunk_id id); /* ST_NOT_FOUND */
/* Removes the tickets of imported blobs, before the rows that refer to them are written. `ids` are struct blob_id. */
enum status blobs_adopt_imported(struct blob_client *c, struct bytes ids);

/* ---- for a standby, whose client has joined the transaction that writes the rows of the files ---- */

/* Removes the blob's ticket, and has it moved to the cold store or back if its layout on the primary says so.
 * ST_CONFLICT: the collector has freed some of its chunks, which must be imported again. */
enum status blob_adopt_copy(struct blob_client *c, struct blob_id id, uint32_t chunks, struct layout layout);
/* Leaves the blob to the collector, if the cluster has it. */
enum status blob_release_copy(struct blob_client *c, struct blob_id id);
/* Buckets whose code has more slots than there are nodes get replicas. */
enum status buckets_fit_nodes(struct blob_client *c, size_t nodes);

#endif
