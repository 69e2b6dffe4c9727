/* twin_pack.h - the twin's compression: long runs of one byte are left out of a value.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    the long strings of simulated clients are mostly filler, and each small change of one writes a whole piece. Packed,
 *             they cost next to nothing to keep, to flush and to load.
 * Format:     the bytes that are in no run; for each run its offset in the value u32, its length u32 and its byte; the number
 *             of runs u8. Only what twin_pack made is read: on disk it is under a checksum.
 * Threading:  pure. */
#ifndef CAIRN_STORE_TWIN_PACK_H
#define CAIRN_STORE_TWIN_PACK_H

#include "base/bytes.h"

/* Appends the packed value. */
void twin_pack(struct bytes value, struct buf *out);
/* If this is less than packed.n nothing was left out: the packed bytes begin with the value. */
size_t twin_unpacked_size(struct bytes packed);
/* Writes twin_unpacked_size bytes. */
void twin_unpack(struct bytes packed, uint8_t *out);

#endif
