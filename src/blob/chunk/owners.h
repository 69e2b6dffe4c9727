/* owners.h - counts the files that share a blob.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the copy of a bucket names the same blobs as its source. A blob gets its ticket when the last file lets it go.
 * Threading:  a fiber. Each call is made within the transaction that writes or deletes the manifests, and ends the life of values
 *             that the client has lent. No blob may be in the list of extents twice. */
#ifndef CAIRN_BLOB_CHUNK_OWNERS_H
#define CAIRN_BLOB_CHUNK_OWNERS_H

#include "blob/chunk/content.h"

/* The blobs may belong to files that were deleted. ST_NOT_FOUND: one has been freed. */
enum status owners_add(struct blob_client *c, struct bytes extents);
/* For blobs that a restore has imported: the first owner takes the ticket away. ST_NOT_FOUND: one has been freed. */
enum status owners_adopt(struct blob_client *c, struct bytes extents);
/* The blobs stay for `keep_ms` at least, whatever their other owners do, unless a disk is full. */
enum status owners_remove(struct blob_client *c, struct bytes extents, uint64_t keep_ms);
enum status owners_are_several(struct blob_client *c, struct bytes extents, bool *out); /* of any of the blobs */

#endif
