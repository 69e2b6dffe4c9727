/* saved.h - attachments in a node's checkpoint, and in the cluster that is restored from it.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: a fiber of shard 0. */
#ifndef CAIRN_BLOB_ATTACHED_SAVED_H
#define CAIRN_BLOB_ATTACHED_SAVED_H

#include "blob/client.h"

/* A checkpoint has links to the node's volumes in "volumes", and volumes of its own in SAVED_EXTRA_DIR "/volumes". A restore copies both
 * into the new node's volumes, and creates the empty directory RESTORED_MARK_DIR, which stays until they are revived. */
#define SAVED_EXTRA_DIR   "extra"
#define RESTORED_MARK_DIR "volumes.restored"

/* Adds the cluster's attachments, if there are any. Call it before and after the rows are copied. */
enum status attachments_save(struct blob_service *s, const char *checkpoint_dir, struct error *err);

/* In such a new node, makes the table of files name this node's fragments. It must succeed before the keeper frees anything. */
enum status attachments_revive(struct blob_client *c);
enum status attachments_await_revival(struct blob_client *c); /* on any shard. ST_UNAVAILABLE after a minute */

#endif
