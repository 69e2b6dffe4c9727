/* compress.h - writes one gzip or zstd stream, piece by piece.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Threading: pure; one owner. */
#ifndef CAIRN_BASE_COMPRESS_H
#define CAIRN_BASE_COMPRESS_H

#include "base/bytes.h"

enum compression { COMPRESSION_NONE, COMPRESSION_GZIP, COMPRESSION_ZSTD };
enum { COMPRESSOR_BYTES_MAX = 4 << 20 }; /* about the memory of one */

struct compressor;

struct compressor *compressor_new(enum compression compression);
/* Appends what is ready to `out`. The last piece ends the stream. */
void compressor_write(struct compressor *compressor, struct bytes piece, bool last, struct buf *out);
void compressor_free(struct compressor *compressor); /* NULL is fine */

#endif
