/* cql_compression.c - see cql_compression.h.
 * SPDX-License-Identifier: Apache-2.0
 *
 * A body in LZ4 is its size, big-endian in 4 bytes, and one block. One in Snappy is that library's raw form, which has the size. */
#include "wire/cql/cql_compression.h"

#include <lz4.h>
#include <snappy-c.h>

#include "base/status.h"

const char *const cql_compression_names[COMPRESSION_COUNT] = {"", "lz4", "snappy"};

size_t cql_expanded_size(enum cql_compression compression, struct bytes body)
{
    size_t size = 0;
    ASSERT(compression != COMPRESSION_NONE);
    if (compression == COMPRESSION_LZ4) return body.n >= 4 ? get_be32(body.p) : 0;
    return snappy_uncompressed_length((const char *)body.p, body.n, &size) == SNAPPY_OK ? size : 0;
}

bool cql_expand(enum cql_compression compression, struct bytes body, uint8_t *out)
{
    size_t size = cql_expanded_size(compression, body);
    if (compression == COMPRESSION_SNAPPY)
        return snappy_uncompress((const char *)body.p, body.n, (char *)out, &size) == SNAPPY_OK;
    return body.n >= 4 && size <= LZ4_MAX_INPUT_SIZE &&
           LZ4_decompress_safe((const char *)body.p + 4, (char *)out, (int)body.n - 4, (int)size) == (int)size;
}

void cql_compress(enum cql_compression compression, struct bytes body, struct buf *out)
{
    ASSERT(compression != COMPRESSION_NONE && body.n <= LZ4_MAX_INPUT_SIZE);
    bool lz4 = compression == COMPRESSION_LZ4;
    if (lz4) buf_put_be32(out, (uint32_t)body.n);
    size_t start = out->n, size = lz4 ? (size_t)LZ4_compressBound((int)body.n) : snappy_max_compressed_length(body.n);
    char *room = (char *)buf_extend(out, size);
    if (lz4) size = (size_t)LZ4_compress_default((const char *)body.p, room, (int)body.n, (int)size);
    else if (snappy_compress((const char *)body.p, body.n, room, &size) != SNAPPY_OK) size = 0;
    ASSERT(size > 0);
    out->n = start + size;
}
