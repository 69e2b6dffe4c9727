/* decompress.h - turns a source that may be compressed with gzip or zstd into one of plain bytes.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Errors: ST_CORRUPT for damaged or truncated data; ST_UNSUPPORTED, by name, for other well-known binary formats. */
#ifndef CAIRN_BASE_DECOMPRESS_H
#define CAIRN_BASE_DECOMPRESS_H

#include "base/byte_source.h"

struct decompressor;

enum status decompressor_new(struct byte_source source, struct decompressor **out, struct error *err);
void decompressor_free(struct decompressor *d);
struct byte_source decompressor_source(struct decompressor *d);
const char *decompressor_name(const struct decompressor *d); /* NULL: the input is not compressed */

#endif
