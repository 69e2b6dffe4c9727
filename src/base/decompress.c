/* decompress.c - gzip and zstd input, recognised by its first bytes.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/decompress.h"

#include <zlib.h>
#include <zstd.h>

#include "base/compress.h"
#include "base/mem.h"

#define INPUT_BYTES      (128u << 10)
#define MAGIC_BYTES      10u
#define GZIP_WINDOW_BITS (16 + MAX_WBITS) /* 16 asks zlib for the gzip wrapper */

struct decompressor {
    struct byte_source source;
    enum compression compression;
    z_stream gzip;
    ZSTD_DCtx *zstd;
    bool in_frame; /* the input may not end here */
    bool source_ended;
    struct error damage; /* reported once the bytes before it have been delivered */
    size_t at, size;     /* of input */
    uint8_t input[INPUT_BYTES];
};

static bool begins_with(struct bytes text, struct bytes magic)
{
    return text.n >= magic.n && memcmp(text.p, magic.p, magic.n) == 0;
}

static const char *unsupported_format(struct bytes start)
{
    if (begins_with(start, BYTES_LIT("PK\x03\x04")))
        return "a ZIP archive or an Excel workbook: unpack it, or save it as CSV";
    if (begins_with(start, BYTES_LIT("\xd0\xcf\x11\xe0"))) return "an Excel workbook: save it as CSV";
    if (begins_with(start, BYTES_LIT("PAR1\x15")))
        return "a Parquet file: use read_parquet, or cairn load --format parquet";
    if (begins_with(start, BYTES_LIT("\xfd\x37zXZ"))) return "compressed with xz: pipe it through xzcat";
    if (begins_with(start, BYTES_LIT("BZh")) && start.n >= MAGIC_BYTES && memcmp(start.p + 4, "1AY&SY", 6) == 0)
        return "compressed with bzip2: pipe it through bzcat";
    return NULL;
}

static bool is_zstd(struct bytes start)
{
    return start.n >= 4 && (get_u32(start.p) == ZSTD_MAGICNUMBER ||
                            (get_u32(start.p) & ZSTD_MAGIC_SKIPPABLE_MASK) == ZSTD_MAGIC_SKIPPABLE_START);
}

static enum status read_input(struct decompressor *d, struct error *err)
{
    size_t size = 0;
    if (d->at == d->size) d->at = d->size = 0;
    enum status st = d->source.read(d->source.ctx, d->input + d->size, INPUT_BYTES - d->size, &size, err);
    if (st != ST_OK) return st;
    d->size += size;
    d->source_ended = size == 0;
    return ST_OK;
}

static void *gzip_alloc(void *ctx, unsigned count, unsigned size) { return mem_alloc((size_t)count * size); }
static void gzip_free(void *ctx, void *block) { mem_free(block); }

enum status decompressor_new(struct byte_source source, struct decompressor **out, struct error *err)
{
    struct decompressor *d = mem_zalloc(sizeof *d);
    enum status st = ST_OK;
    d->source = source;
    while (st == ST_OK && d->size < MAGIC_BYTES && !d->source_ended) st = read_input(d, err);
    struct bytes start = bytes_of(d->input, d->size);
    const char *unsupported = unsupported_format(start);
    if (st == ST_OK && unsupported != NULL) st = error_set(err, ST_UNSUPPORTED, "this is %s", unsupported);
    if (st != ST_OK) {
        mem_free(d);
        return st;
    }
    if (begins_with(start, BYTES_LIT("\x1f\x8b"))) {
        d->compression = COMPRESSION_GZIP;
        d->gzip = (z_stream){.zalloc = gzip_alloc, .zfree = gzip_free};
        int result = inflateInit2(&d->gzip, GZIP_WINDOW_BITS);
        ASSERT(result == Z_OK);
    } else if (is_zstd(start)) {
        d->compression = COMPRESSION_ZSTD;
        d->zstd = ZSTD_createDCtx();
        ASSERT(d->zstd != NULL);
    }
    *out = d;
    return ST_OK;
}

void decompressor_free(struct decompressor *d)
{
    if (d == NULL) return;
    if (d->compression == COMPRESSION_GZIP) inflateEnd(&d->gzip);
    ZSTD_freeDCtx(d->zstd);
    mem_free(d);
}

const char *decompressor_name(const struct decompressor *d)
{
    static const char *const names[] = {[COMPRESSION_GZIP] = "gzip", [COMPRESSION_ZSTD] = "zstd"};
    return names[d->compression];
}

/* Each step returns the number of bytes that it produced. */

static size_t step_copy(struct decompressor *d, uint8_t *out, size_t max)
{
    size_t size = MIN(max, d->size - d->at);
    memcpy(out, d->input + d->at, size);
    d->at += size;
    return size;
}

static size_t step_gzip(struct decompressor *d, uint8_t *out, size_t max)
{
    while (!d->in_frame && d->at < d->size && d->input[d->at] == 0) d->at++; /* padding, which gzip allows too */
    if (!d->in_frame && d->at == d->size) return 0;
    d->gzip.next_in = d->input + d->at;
    d->gzip.avail_in = (unsigned)(d->size - d->at);
    d->gzip.next_out = out;
    d->gzip.avail_out = (unsigned)MIN(max, UINT32_MAX);
    int result = inflate(&d->gzip, Z_NO_FLUSH);
    size_t produced = (size_t)(d->gzip.next_out - out);
    d->at = d->size - d->gzip.avail_in;
    d->in_frame = result != Z_STREAM_END;
    if (result == Z_STREAM_END) inflateReset(&d->gzip); /* a file may have several members */
    else if (result != Z_OK && result != Z_BUF_ERROR)
        error_set(&d->damage, ST_CORRUPT, "the gzip data is damaged (%s)",
                  d->gzip.msg != NULL ? d->gzip.msg : zError(result));
    return produced;
}

static size_t step_zstd(struct decompressor *d, void *out, size_t max)
{
    if (!d->in_frame && d->at == d->size) return 0;
    ZSTD_inBuffer input = {d->input, d->size, d->at};
    ZSTD_outBuffer output = {out, max, 0};
    size_t result = ZSTD_decompressStream(d->zstd, &output, &input);
    d->at = input.pos;
    d->in_frame = result != 0;
    if (ZSTD_isError(result))
        error_set(&d->damage, ST_CORRUPT, "the zstd data cannot be read (%s)", ZSTD_getErrorName(result));
    return output.pos;
}

static enum status read_plain(void *ctx, uint8_t *out, size_t max, size_t *out_size, struct error *err)
{
    struct decompressor *d = ctx;
    for (;;) {
        if (d->damage.status != ST_OK) return error_set(err, d->damage.status, "%s", d->damage.text);
        if (d->compression == COMPRESSION_GZIP) *out_size = step_gzip(d, out, max);
        else if (d->compression == COMPRESSION_ZSTD) *out_size = step_zstd(d, out, max);
        else *out_size = step_copy(d, out, max);
        if (*out_size != 0) return ST_OK;
        if (d->at < d->size || d->damage.status != ST_OK) continue;
        if (d->source_ended && d->in_frame)
            return error_set(err, ST_CORRUPT, "the %s data ends too early: the file is truncated",
                             decompressor_name(d));
        if (d->source_ended) return ST_OK;
        enum status st = read_input(d, err);
        if (st != ST_OK) return st;
    }
}

struct byte_source decompressor_source(struct decompressor *d) { return (struct byte_source){read_plain, d}; }
