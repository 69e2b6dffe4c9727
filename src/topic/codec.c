/* codec.c - see codec.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "topic/codec.h"

#include <lz4frame.h>
#include <snappy-c.h>

#include "base/compress.h"
#include "base/decompress.h"

enum { STEP_BYTES = 64 << 10 };

static enum status too_large(struct error *err)
{
    return error_set(err, ST_TOO_LARGE, "a batch of records is larger than %d MiB when it is decompressed",
                     CODEC_PLAIN_BYTES_MAX >> 20);
}

static enum status damaged(const char *codec_name, struct error *err)
{
    return error_set(err, ST_CORRUPT, "the %s data of a batch of records is damaged", codec_name);
}

/* Makes room for the next step of a decompressor, and returns its size. One byte beyond the limit shows that it is passed. */
static size_t make_room(struct buf *out)
{
    size_t room = MIN((size_t)STEP_BYTES, CODEC_PLAIN_BYTES_MAX - out->n + 1);
    buf_reserve(out, room);
    return room;
}

static enum status read_memory(void *ctx, uint8_t *out, size_t max, size_t *out_size, struct error *err)
{
    *out_size = MIN(max, reader_left(ctx));
    reader_take(ctx, out, *out_size);
    return ST_OK;
}

static enum status unpack_gzip_or_zstd(const char *codec_name, struct bytes packed, struct buf *out, struct error *err)
{
    struct reader in = reader_of(packed);
    struct decompressor *decompressor;
    if (decompressor_new((struct byte_source){read_memory, &in}, &decompressor, err) != ST_OK)
        return damaged(codec_name, err);
    const char *found = decompressor_name(decompressor);
    struct byte_source source = decompressor_source(decompressor);
    enum status st = found != NULL && strcmp(found, codec_name) == 0 ? ST_OK : damaged(codec_name, err);
    for (size_t size = 1; st == ST_OK && size != 0;) {
        size_t room = make_room(out);
        st = source.read(source.ctx, out->p + out->n, room, &size, err);
        if (st == ST_OK) out->n += size;
        if (out->n > CODEC_PLAIN_BYTES_MAX) st = too_large(err);
    }
    decompressor_free(decompressor);
    return st;
}

static enum status unpack_snappy_block(struct bytes block, struct buf *out, struct error *err)
{
    size_t size;
    if (block.n == 0 || snappy_uncompressed_length((const char *)block.p, block.n, &size) != SNAPPY_OK)
        return damaged("snappy", err);
    if (size > CODEC_PLAIN_BYTES_MAX - out->n) return too_large(err);
    char *plain = (char *)buf_extend(out, size);
    return snappy_uncompress((const char *)block.p, block.n, plain, &size) == SNAPPY_OK ? ST_OK
                                                                                        : damaged("snappy", err);
}

/* librdkafka sends one block. Java sends a header of 16 bytes, and then blocks, each after its length. */
static enum status unpack_snappy(struct bytes packed, struct buf *out, struct error *err)
{
    struct reader in = reader_of(packed);
    struct bytes header = reader_bytes(&in, 16);
    if (in.failed || memcmp(header.p, "\x82SNAPPY", 8) != 0) return unpack_snappy_block(packed, out, err);
    enum status st = ST_OK;
    while (st == ST_OK && reader_left(&in) != 0)
        st = unpack_snappy_block(reader_bytes(&in, reader_be32(&in)), out, err);
    return st;
}

static enum status unpack_lz4(struct bytes packed, struct buf *out, struct error *err)
{
    LZ4F_dctx *context;
    size_t wanted = LZ4F_createDecompressionContext(&context, LZ4F_VERSION);
    ASSERT(!LZ4F_isError(wanted));
    struct reader in = reader_of(packed);
    enum status st = ST_OK;
    for (wanted = 1; st == ST_OK && (wanted != 0 || reader_left(&in) != 0);) {
        size_t made = make_room(out), taken = reader_left(&in);
        wanted = LZ4F_decompress(context, out->p + out->n, &made, in.p, &taken, NULL);
        if (LZ4F_isError(wanted) || (made == 0 && taken == 0 && wanted != 0)) {
            st = damaged("lz4", err);
            break;
        }
        reader_bytes(&in, taken);
        out->n += made;
        if (out->n > CODEC_PLAIN_BYTES_MAX) st = too_large(err);
    }
    LZ4F_freeDecompressionContext(context);
    return st;
}

enum status codec_decompress(enum codec codec, struct bytes packed, struct buf *out, struct error *err)
{
    ASSERT(codec != CODEC_NONE && out->n <= CODEC_PLAIN_BYTES_MAX);
    if (codec == CODEC_SNAPPY) return unpack_snappy(packed, out, err);
    if (codec == CODEC_LZ4) return unpack_lz4(packed, out, err);
    return unpack_gzip_or_zstd(codec == CODEC_GZIP ? "gzip" : "zstd", packed, out, err);
}

void codec_compress(enum codec codec, struct bytes plain, struct buf *out)
{
    if (codec == CODEC_NONE) {
        buf_put_bytes(out, plain);
    } else if (codec == CODEC_SNAPPY) {
        size_t size = snappy_max_compressed_length(plain.n);
        buf_reserve(out, size);
        snappy_status result = snappy_compress((const char *)plain.p, plain.n, (char *)out->p + out->n, &size);
        ASSERT(result == SNAPPY_OK);
        out->n += size;
    } else if (codec == CODEC_LZ4) {
        LZ4F_preferences_t preferences = {.frameInfo.blockMode = LZ4F_blockIndependent}; /* Java reads no others */
        size_t size = LZ4F_compressFrameBound(plain.n, &preferences);
        buf_reserve(out, size);
        size = LZ4F_compressFrame(out->p + out->n, size, plain.p, plain.n, &preferences);
        ASSERT(!LZ4F_isError(size));
        out->n += size;
    } else {
        struct compressor *compressor = compressor_new(codec == CODEC_GZIP ? COMPRESSION_GZIP : COMPRESSION_ZSTD);
        compressor_write(compressor, plain, true, out);
        compressor_free(compressor);
    }
}
