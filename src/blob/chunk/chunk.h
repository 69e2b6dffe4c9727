/* chunk.h - stores one chunk on its nodes, and reads it back around those that fail.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    fragments only; the chunk's row is the caller's to read and write.
 * Threading:  a fiber. */
#ifndef CAIRN_BLOB_CHUNK_CHUNK_H
#define CAIRN_BLOB_CHUNK_CHUNK_H

#include "base/shared_buf.h"
#include "blob/chunk/chunk_row.h"
#include "blob/service.h"

/* A *stripe* is a buffer that begins with a chunk's bytes and has room for so many. */
size_t chunk_stripe_bytes(struct layout layout, size_t chunk_bytes);
/* Fills in the stripe's padding and parity, and returns the chunk's CRC. The chunk's own bytes are only read. */
uint32_t chunk_encode(struct blob_service *s, struct layout layout, uint8_t *stripe, size_t chunk_bytes);
struct bytes chunk_fragment(struct layout layout, const uint8_t *stripe, size_t chunk_bytes, size_t slot);

/* Encodes the stripe and returns once each slot is synced on a node of its own, or no node is left to try. Slots stay empty if
 * the layout's write quorum is reached without them. With a cold layout, this is cold_store. */
enum status chunk_store(struct blob_service *s, struct chunk_id id, struct layout layout, uint8_t *stripe,
                        size_t chunk_bytes, struct chunk_row *out, struct error *err);
/* The same for replicas of a chunk that lies in `memory`. Once the quorum is reached, a node that lags is left to repair. */
enum status chunk_store_shared(struct blob_service *s, struct chunk_id id, struct layout layout, struct bytes chunk,
                               struct shared_buf *memory, struct chunk_row *out, struct error *err);

/* How much one read at this offset of the chunk may ask for. */
uint32_t chunk_read_max(const struct chunk_row *row, uint32_t offset);
/* Replaces the content of `out` by a range of the chunk: from the nearest replica that has it, or decoded. */
enum status chunk_read(struct blob_service *s, const struct chunk_row *row, uint32_t offset, uint32_t size,
                       struct buf *out, struct error *err);
/* Appends a range of any size, by as many reads as it takes. */
enum status chunk_append_range(struct blob_service *s, const struct chunk_row *row, uint32_t offset, uint32_t size,
                               struct buf *out, struct error *err);

#endif
