/* cold_internal.h - what cold.c, cold_place.c and the keeper's sweep of the store share.
 * SPDX-License-Identifier: Apache-2.0 */
#ifndef CAIRN_BLOB_COLD_COLD_INTERNAL_H
#define CAIRN_BLOB_COLD_COLD_INTERNAL_H

#include "blob/cold/cold.h"

#define COLD_OWNERS "owners"

struct cold_folder {
    char text[32];
};
struct cold_folder cold_folder_of(const struct cold_place *place); /* of its chunks */
struct cold_name cold_mark_of(const struct cold_place *place);

const struct cold_client *cold_client_of(const struct blob_service *s);
/* It borrows the place and the folder. */
struct cold_request cold_request_to(const struct blob_service *s, const struct cold_place *place, const char *folder,
                                    struct error *err);
void cold_forget_place(struct blob_service *s); /* this shard reads its row again */
enum status cold_read_mark(struct blob_service *s, const struct cold_place *place, struct error *err);
/* Writes the chunk's object, and reads it back. */
enum status cold_put_verified(struct blob_service *s, const struct cold_place *place, const struct cold_object *object,
                              struct bytes chunk, struct error *err);

/* Gives the place if it is this cluster's, and this shard has lately seen its mark in the store. ST_NOT_FOUND: there is none. */
enum status cold_marked_place(struct blob_service *s, struct cold_place *out, struct error *err);
enum status cold_remove_dropped(struct blob_service *s, struct error *err); /* those of cold_drop */

#endif
