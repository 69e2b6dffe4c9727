/* compress.c - gzip and zstd streams.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/compress.h"

#include <zlib.h>
#include <zstd.h>

#include "base/mem.h"
#include "base/status.h"

enum { OUTPUT_BYTES = 64 << 10, GZIP_LEVEL = 4, GZIP_WRAPPER = 16, GZIP_MEMORY_LEVEL = 8 };

struct compressor {
    ZSTD_CCtx *zstd; /* NULL: gzip */
    z_stream gzip;
};

struct compressor *compressor_new(enum compression compression)
{
    struct compressor *compressor = mem_zalloc(sizeof *compressor);
    ASSERT(compression != COMPRESSION_NONE);
    if (compression == COMPRESSION_ZSTD) {
        compressor->zstd = ZSTD_createCCtx();
        ASSERT(compressor->zstd != NULL);
        ZSTD_CCtx_setParameter(compressor->zstd, ZSTD_c_checksumFlag, 1);
    } else {
        int status = deflateInit2(&compressor->gzip, GZIP_LEVEL, Z_DEFLATED, GZIP_WRAPPER + MAX_WBITS,
                                  GZIP_MEMORY_LEVEL, Z_DEFAULT_STRATEGY);
        ASSERT(status == Z_OK);
    }
    return compressor;
}

static void write_gzip(z_stream *stream, struct bytes piece, bool last, struct buf *out)
{
    ASSERT(piece.n <= UINT32_MAX);
    stream->next_in = (uint8_t *)piece.p;
    stream->avail_in = (unsigned)piece.n;
    do {
        stream->next_out = buf_extend(out, OUTPUT_BYTES);
        stream->avail_out = OUTPUT_BYTES;
        int status = deflate(stream, last ? Z_FINISH : Z_NO_FLUSH);
        ASSERT(status != Z_STREAM_ERROR);
        out->n -= stream->avail_out;
    } while (stream->avail_out == 0);
}

static void write_zstd(ZSTD_CCtx *stream, struct bytes piece, bool last, struct buf *out)
{
    ZSTD_inBuffer input = {piece.p, piece.n, 0};
    size_t unwritten;
    do {
        ZSTD_outBuffer output = {buf_extend(out, OUTPUT_BYTES), OUTPUT_BYTES, 0};
        unwritten = ZSTD_compressStream2(stream, &output, &input, last ? ZSTD_e_end : ZSTD_e_continue);
        ASSERT(!ZSTD_isError(unwritten));
        out->n -= OUTPUT_BYTES - output.pos;
    } while (last ? unwritten != 0 : input.pos < input.size);
}

void compressor_write(struct compressor *compressor, struct bytes piece, bool last, struct buf *out)
{
    if (compressor->zstd != NULL) write_zstd(compressor->zstd, piece, last, out);
    else write_gzip(&compressor->gzip, piece, last, out);
}

void compressor_free(struct compressor *compressor)
{
    if (compressor == NULL) return;
    if (compressor->zstd != NULL) ZSTD_freeCCtx(compressor->zstd);
    else deflateEnd(&compressor->gzip);
    mem_free(compressor);
}
