/* cold_object.h - the name and the bytes of the object that holds a cold chunk.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure. */
#ifndef CAIRN_BLOB_COLD_COLD_OBJECT_H
#define CAIRN_BLOB_COLD_COLD_OBJECT_H

#include "blob/chunk/chunk_row.h"

enum { COLD_KEY_BYTES = 32, COLD_NAME_BYTES = 2 * (16 + 4 + 8) + 1 };

/* The chunk's id and the object's, in hexadecimal digits. So objects sort as the rows of their chunks do. */
struct cold_name {
    char text[COLD_NAME_BYTES];
};
struct cold_name cold_name_of(const struct cold_object *object);
bool cold_name_parse(const char *text, struct cold_object *out); /* sets all but out->place */

/* A range of a chunk, or of its object. */
struct cold_range {
    uint32_t offset, size;
};
/* The part of the object that must be read for a range of the chunk. */
struct cold_range cold_object_range(uint32_t chunk_bytes, struct cold_range wanted);

/* Appends the object. */
void cold_object_seal(const uint8_t key[COLD_KEY_BYTES], const struct cold_object *object, struct bytes chunk,
                      struct buf *out);
/* Replaces that part of the object by the wanted range. False: the bytes are not those that were sealed. */
bool cold_object_open(const uint8_t key[COLD_KEY_BYTES], const struct cold_object *object, uint32_t chunk_bytes,
                      struct cold_range wanted, struct buf *part);

#endif
