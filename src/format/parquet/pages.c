/* pages.c - fetches and decompresses the pages of one column chunk.
 * SPDX-License-Identifier: Apache-2.0 */
#include <brotli/decode.h>
#include <lz4.h>
#include <snappy-c.h>
#include <zlib.h>
#include <zstd.h>

#include "format/parquet/parquet_internal.h"

enum {
    FETCH_BYTES = 2 << 20,
    HEADER_BYTES_MAX = 16 << 20,
    PAGE_BYTES_MAX = 256 << 20,
    DICTIONARY_VALUES_MAX = 1 << 24
};

struct page_header {
    uint64_t type, plain_bytes, stored_bytes, entries, encoding;
    uint64_t definition_bytes, repetition_bytes; /* PAGE_DATA_V2 */
    uint64_t definition_encoding, repetition_encoding;
    bool is_compressed, has_checksum;
    uint32_t checksum;
};

/* ---- headers ---- */

static void read_details(struct reader *in, bool is_v2, struct page_header *header)
{
    for (struct thrift_field field = {0}; thrift_next(in, &field);) {
        bool is_v1 = header->type == PAGE_DATA;
        if (field.id == 1) header->entries = thrift_size(in, field);
        else if (field.id == (is_v2 ? 4 : 2)) header->encoding = thrift_size(in, field);
        else if (is_v1 && field.id == 3) header->definition_encoding = thrift_size(in, field);
        else if (is_v1 && field.id == 4) header->repetition_encoding = thrift_size(in, field);
        else if (is_v2 && field.id == 5) header->definition_bytes = thrift_size(in, field);
        else if (is_v2 && field.id == 6) header->repetition_bytes = thrift_size(in, field);
        else if (is_v2 && field.id == 7) header->is_compressed = thrift_integer(in, field) != 0;
        else thrift_skip(in, field);
    }
}

static void read_header(struct reader *in, struct page_header *header)
{
    *header = (struct page_header){
        .definition_encoding = PAGE_RLE, .repetition_encoding = PAGE_RLE, .is_compressed = true};
    for (struct thrift_field field = {0}; thrift_next(in, &field);) {
        header->has_checksum |= field.id == 4;
        if (field.id == 1) header->type = thrift_size(in, field);
        else if (field.id == 2) header->plain_bytes = thrift_size(in, field);
        else if (field.id == 3) header->stored_bytes = thrift_size(in, field);
        else if (field.id == 4) header->checksum = (uint32_t)thrift_integer(in, field);
        else if ((field.id == 5 || field.id == 7 || field.id == 8) && thrift_struct(in, field))
            read_details(in, field.id == 8, header);
        else thrift_skip(in, field);
    }
}

static size_t buffered(const struct page_reader *pages) { return pages->input.n - pages->input_at; }

/* Makes `input` hold at least so many unread bytes. */
static bool fetch(struct sql_context *context, struct page_reader *pages, uint64_t wanted)
{
    uint64_t left = pages->chunk->length - pages->fetched;
    if (buffered(pages) >= wanted) return true;
    if (wanted - buffered(pages) > left) return parquet_damaged(context, "a page reaches beyond its column");
    uint64_t length = MIN(left, MAX(wanted, (uint64_t)FETCH_BYTES));
    if (pages->input_at != 0) buf_consume(&pages->input, pages->input_at);
    pages->input_at = 0;
    pages->fetched += length;
    return pages->source->read(pages->source->ctx, pages->chunk->offset + pages->fetched - length, length,
                               &pages->input, context->error);
}

static bool fetch_page(struct sql_context *context, struct page_reader *pages, struct page_header *header,
                       struct bytes *out)
{
    for (size_t wanted = 1;; wanted = buffered(pages) + 1) { /* a header does not state its own length */
        if (wanted > HEADER_BYTES_MAX) return parquet_damaged(context, "a page header can't be decoded");
        if (!fetch(context, pages, wanted)) return false;
        struct reader in = reader_of(bytes_of(pages->input.p + pages->input_at, buffered(pages)));
        read_header(&in, header);
        if (in.failed) continue;
        pages->input_at = (size_t)(in.p - pages->input.p);
        break;
    }
    if (header->plain_bytes > PAGE_BYTES_MAX || header->stored_bytes > PAGE_BYTES_MAX)
        return sql_fail(context->error, "54000", "a Parquet page is larger than %d MiB", PAGE_BYTES_MAX >> 20);
    if (!fetch(context, pages, header->stored_bytes)) return false;
    *out = bytes_of(pages->input.p + pages->input_at, header->stored_bytes);
    pages->input_at += out->n;
    return !header->has_checksum || crc32(0, out->p, (uInt)out->n) == header->checksum ||
           parquet_damaged(context, "a page does not match its checksum");
}

/* ---- compression ---- */

static bool inflate_page(struct bytes stored, uint8_t *out, size_t size)
{
    z_stream stream = {.next_in = (Bytef *)stored.p, .avail_in = (uInt)stored.n, .avail_out = (uInt)size};
    stream.next_out = out;
    if (inflateInit2(&stream, MAX_WBITS + 32) != Z_OK) return false;
    int result = inflate(&stream, Z_FINISH);
    while (result == Z_STREAM_END && stream.avail_out != 0 && inflateReset(&stream) == Z_OK)
        result = inflate(&stream, Z_FINISH);
    inflateEnd(&stream);
    return result == Z_STREAM_END;
}

static bool expand_lz4(struct bytes stored, uint8_t *out, size_t size)
{
    return LZ4_decompress_safe((const char *)stored.p, (char *)out, (int)stored.n, (int)size) == (int)size;
}

/* Blocks, each after its plain and its stored size. Early versions of Arrow wrote one bare block under the same number. */
static bool expand_hadoop_lz4(struct bytes stored, uint8_t *out, size_t size)
{
    struct reader in = reader_of(stored);
    size_t made = 0;
    while (reader_left(&in) != 0) {
        size_t plain = reader_be32(&in);
        struct bytes block = reader_bytes(&in, reader_be32(&in));
        in.failed = in.failed || plain > size - made || !expand_lz4(block, out + made, plain);
        made += plain;
    }
    return (!in.failed && made == size) || expand_lz4(stored, out, size);
}

static bool decompress(struct sql_context *context, struct page_reader *pages, size_t size, struct bytes *data)
{
    uint64_t codec = pages->chunk->codec;
    if (codec == CODEC_NONE) return true;
    buf_clear(&pages->page);
    uint8_t *out = buf_extend(&pages->page, size);
    size_t made = size;
    bool ok;
    if (size == 0) ok = true;
    else if (codec == CODEC_SNAPPY)
        ok = snappy_uncompress((const char *)data->p, data->n, (char *)out, &made) == SNAPPY_OK;
    else if (codec == CODEC_GZIP) ok = inflate_page(*data, out, size);
    else if (codec == CODEC_ZSTD) ok = ZSTD_decompress(out, size, data->p, data->n) == size;
    else if (codec == CODEC_LZ4) ok = expand_lz4(*data, out, size);
    else if (codec == CODEC_LZ4_HADOOP) ok = expand_hadoop_lz4(*data, out, size);
    else if (codec == CODEC_BROTLI)
        ok = BrotliDecoderDecompress(data->n, data->p, &made, out) == BROTLI_DECODER_RESULT_SUCCESS;
    else
        return sql_fail(context->error, "0A000", "Parquet compressed with %s is not supported: use snappy or zstd",
                        codec == CODEC_LZO ? "LZO" : "this codec");
    *data = bytes_of(out, size);
    return (ok && made == size) || parquet_damaged(context, "a page can't be decompressed");
}

/* ---- pages ---- */

static bool load_dictionary(struct sql_context *context, struct page_reader *pages, const struct page_header *header,
                            struct bytes data)
{
    struct sql_context lasting = *context;
    lasting.arena = &pages->dictionary_arena;
    if (!decompress(context, pages, header->plain_bytes, &data)) return false;
    if (pages->values.dictionary != NULL || header->entries > data.n * 8 || header->entries > DICTIONARY_VALUES_MAX)
        return parquet_damaged(context, "a dictionary is repeated or too large");
    struct value *dictionary = arena_alloc(lasting.arena, (header->entries + 1) * sizeof *dictionary);
    dictionary[header->entries] = value_null();
    if (!values_begin(&lasting, &pages->values, PAGE_PLAIN, bytes_of(arena_string(lasting.arena, data), data.n)) ||
        !values_read(&lasting, &pages->values, dictionary, header->entries))
        return false;
    pages->values.dictionary = dictionary;
    pages->values.dictionary_count = header->entries;
    return true;
}

static struct run_decoder levels_of(struct bytes data, unsigned max)
{
    return (struct run_decoder){reader_of(data), max != 0 ? 32 - (unsigned)__builtin_clz(max) : 0};
}

/* In version 1 the levels are compressed with the values, and each kind is preceded by its length. */
static bool load_data(struct sql_context *context, struct page_reader *pages, const struct page_header *header,
                      struct bytes data)
{
    const struct parquet_node *leaf = pages->values.leaf;
    bool is_v2 = header->type == PAGE_DATA_V2;
    if ((leaf->definition_level != 0 && header->definition_encoding != PAGE_RLE) ||
        (leaf->repetition_level != 0 && header->repetition_encoding != PAGE_RLE))
        return sql_unsupported(context->error, "Parquet's BIT_PACKED encoding");
    if (!is_v2 && !decompress(context, pages, header->plain_bytes, &data)) return false;
    struct reader in = reader_of(data);
    uint64_t length = is_v2 ? header->repetition_bytes : leaf->repetition_level != 0 ? reader_u32(&in) : 0;
    pages->repetitions = levels_of(reader_bytes(&in, length), leaf->repetition_level);
    length = is_v2 ? header->definition_bytes : leaf->definition_level != 0 ? reader_u32(&in) : 0;
    pages->definitions = levels_of(reader_bytes(&in, length), leaf->definition_level);
    size_t level_bytes = data.n - reader_left(&in);
    if (in.failed || level_bytes > header->plain_bytes) return parquet_damaged(context, "the levels exceed their page");
    data = reader_bytes(&in, reader_left(&in));
    if (is_v2 && header->is_compressed && !decompress(context, pages, header->plain_bytes - level_bytes, &data))
        return false;
    pages->left = header->entries;
    return values_begin(context, &pages->values, header->encoding, data);
}

bool pages_advance(struct sql_context *context, struct page_reader *pages)
{
    while (pages->left == 0 && (buffered(pages) != 0 || pages->fetched < pages->chunk->length)) {
        struct page_header header;
        struct bytes data;
        if (!fetch_page(context, pages, &header, &data)) return false;
        if (header.type == PAGE_DICTIONARY && !load_dictionary(context, pages, &header, data)) return false;
        if ((header.type == PAGE_DATA || header.type == PAGE_DATA_V2) && !load_data(context, pages, &header, data))
            return false;
    }
    return true;
}

void pages_deinit(struct page_reader *pages)
{
    buf_deinit(&pages->input);
    buf_deinit(&pages->page);
    buf_deinit(&pages->numbers);
    buf_deinit(&pages->values.previous);
    arena_deinit(&pages->dictionary_arena);
}
