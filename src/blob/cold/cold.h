/* cold.h - chunks that lie in the cold store, each as one object.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    objects only; the chunk's row is the caller's to read and write. Each shard talks to the store by itself.
 * Errors:     ST_UNAVAILABLE: the store fails, or there is none. For a moment after a failure, calls fail at once.
 * Threading:  a fiber. Any view of the service will do. */
#ifndef CAIRN_BLOB_COLD_COLD_H
#define CAIRN_BLOB_COLD_COLD_H

#include "blob/cold/cold_place.h"

struct cold_state *cold_state_new(void); /* of a shard */
void cold_state_free(struct cold_state *state);

/* The place as it was a few seconds ago at most, unless its row can't be read. */
enum status cold_known_place(struct blob_service *s, struct cold_place *out, struct error *err);

/* Changes a cold layout to a local one, if no place takes such a chunk. *out_waits: because there is none yet. */
enum status cold_resolve(struct blob_service *s, struct layout *layout, bool *out_waits, struct error *err);
/* Returns once the object has been read back. Its row may be written only after cold_confirm. */
enum status cold_store(struct blob_service *s, struct chunk_id id, struct layout layout, struct bytes chunk,
                       struct chunk_row *out, struct error *err);
/* Within the transaction that writes the row of a chunk, cold or not. */
enum status cold_confirm(struct blob_client *c, const struct chunk_row *row);
/* Replaces the content of `out`. ST_CORRUPT: the object is missing or damaged. */
enum status cold_read(struct blob_service *s, const struct chunk_row *row, struct cold_range range, struct buf *out,
                      struct error *err);
/* On shard 0, after a commit has stopped naming the object. It goes soon, or else at the next sweep. Does not block. */
void cold_drop(struct blob_service *s, const struct cold_object *object);

/* Why this shard can't use the store, or NULL. Does not block; borrowed until the fiber does. */
const char *cold_problem(const struct blob_service *s);

/* Memory for what readers fetch before they need it. False: there is no room, or the node is short of memory. These do not block. */
bool cold_take_memory(struct blob_service *s, size_t bytes);
void cold_give_memory(struct blob_service *s, size_t bytes);

#endif
