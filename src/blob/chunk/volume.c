/* volume.c - the format of a volume file.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Each record begins at a multiple of 512 bytes, so writing one never touches a sector of an earlier one.
 *
 *   0   4    "CFR1"
 *   4   4    CRC32C of the volume's salt, the record's offset and bytes 8 to 39
 *   8   8    fragment id
 *   16  16   blob id
 *   32  4    index of the chunk in the blob
 *   36  4    bytes of data
 *   40  4n   for each block of 64 KiB, the CRC32C of the fragment id, the block's number and its bytes
 *   …        the data
 *
 * Filling the kernel's page cache can cost more processor time than all other work on a fragment. So fragments of 256
 * KiB and more are written and read with direct I/O, where the file system has it (env/uncached.h). There are two
 * exceptions. A replica that stays on the node which received the upload is written through the cache, because new
 * content is most often read there. And a fragment that is read for a second time enters the cache, unless the reader
 * is the scrub.
 *
 * A node's index of fragments is in memory, about 110 bytes each, and is rebuilt from the volumes' headers at start.
 * Dropping a fragment writes nothing. The sweep compares the index with the rows, and so removes what a restart, a lost
 * message or a failed upload has left. */
#include "blob/chunk/volume.h"

#include <inttypes.h>

#include "base/hash.h"
#include "base/mem.h"
#include "env/uncached.h"
#include "env/yielding.h"

enum {
    HEADER_BYTES = 40,
    ALIGNMENT = 512,
    BLOCKS_MAX = CHUNK_BYTES_MAX / VOLUME_BLOCK_BYTES,
    SEARCH_BYTES = 256 * 1024, /* read at a time while looking for the next intact header */
};
static const uint8_t magic[4] = {'C', 'F', 'R', '1'};

static uint32_t block_count(uint32_t size) { return (size + VOLUME_BLOCK_BYTES - 1) / VOLUME_BLOCK_BYTES; }
static uint32_t data_start(uint32_t size) { return HEADER_BYTES + 4 * block_count(size); }

uint64_t volume_record_bytes(uint32_t size)
{
    return ((uint64_t)data_start(size) + size + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
}

static uint32_t seeded_crc(uint64_t first, uint64_t second, const uint8_t *p, size_t n)
{
    const uint64_t seed[2] = {first, second};
    return crc32c(crc32c(0, seed, sizeof seed), p, n);
}

static void header_encode(uint64_t salt, const struct volume_record *r, uint8_t out[HEADER_BYTES])
{
    memcpy(out, magic, sizeof magic);
    put_u64(out + 8, r->fragment);
    memcpy(out + 16, r->chunk.blob.bytes, sizeof r->chunk.blob.bytes);
    put_u32(out + 32, r->chunk.index);
    put_u32(out + 36, r->size);
    put_u32(out + 4, seeded_crc(salt, r->offset, out + 8, HEADER_BYTES - 8));
}

static bool header_decode(uint64_t salt, uint64_t offset, const uint8_t *p, struct volume_record *out)
{
    if (memcmp(p, magic, sizeof magic) != 0 || get_u32(p + 4) != seeded_crc(salt, offset, p + 8, HEADER_BYTES - 8))
        return false;
    *out = (struct volume_record){
        .fragment = get_u64(p + 8), .chunk.index = get_u32(p + 32), .size = get_u32(p + 36), .offset = offset};
    memcpy(out->chunk.blob.bytes, p + 16, sizeof out->chunk.blob.bytes);
    return out->size > 0 && out->size <= CHUNK_BYTES_MAX;
}

static void front_encode(uint64_t salt, const struct volume_record *record, struct bytes data, uint8_t *front)
{
    ASSERT(data.n == record->size && data.n > 0 && data.n <= CHUNK_BYTES_MAX);
    ASSERT(record->offset % ALIGNMENT == 0);
    header_encode(salt, record, front);
    for (size_t block = 0; block < block_count(record->size); block++) {
        size_t at = block * VOLUME_BLOCK_BYTES;
        put_u32(front + HEADER_BYTES + 4 * block,
                seeded_crc(record->fragment, block, data.p + at, MIN(data.n - at, VOLUME_BLOCK_BYTES)));
        env_allow_preemption();
    }
}

/* In pieces, because filling the page cache is a long computation, during which a loop may be waiting for the core. */
static enum status write_cached(struct env_file *file, uint64_t to, struct bytes data, struct error *err)
{
    enum { PIECE_BYTES = 256 << 10 };
    enum status st = ST_OK;
    for (size_t at = 0, size; st == ST_OK && at < data.n; at += size) {
        size = (size_t)MIN(data.n - at, PIECE_BYTES - (to + at) % PIECE_BYTES);
        st = env_file_write(file, to + at, data.p + at, size, err);
        env_allow_preemption();
    }
    return st;
}

enum status volume_write(struct env_file *file, uint64_t salt, const struct volume_record *record, struct bytes data,
                         bool cached, struct error *err)
{
    uint8_t front[HEADER_BYTES + 4 * BLOCKS_MAX];
    front_encode(salt, record, data, front);
    enum status st = env_file_write(file, record->offset, front, data_start(record->size), err);
    if (st != ST_OK) return st;
    uint64_t to = record->offset + data_start(record->size);
    return cached ? write_cached(file, to, data, err) : env_file_write_uncached(file, to, data.p, data.n, err);
}

enum status volume_write_pages(struct env_file *file, uint64_t salt, const struct volume_record *record,
                               struct bytes data, struct error *err)
{
    size_t used = data_start(record->size) + data.n, size = volume_page_end(used);
    uint8_t *memory = mem_alloc(size + VOLUME_PAGE_BYTES);
    uint8_t *pages = memory + (volume_page_end((uintptr_t)memory) - (uintptr_t)memory);
    ASSERT(record->offset % VOLUME_PAGE_BYTES == 0);
    front_encode(salt, record, data, pages);
    memcpy(pages + data_start(record->size), data.p, data.n);
    memset(pages + used, 0, size - used);
    enum status st = env_file_write_pages(file, record->offset, pages, size, err);
    mem_free(memory);
    return st;
}

enum status volume_copy(struct env_file *source, const struct volume_record *from, struct env_file *target,
                        uint64_t salt, const struct volume_record *to, struct error *err)
{
    size_t size = (size_t)data_start(from->size) + from->size;
    uint8_t *bytes = mem_alloc(size);
    enum status st = env_file_read_uncached(source, from->offset, bytes, size, err);
    if (st == ST_OK) {
        header_encode(salt, to, bytes);
        st = env_file_write_uncached(target, to->offset, bytes, size, err);
    }
    mem_free(bytes);
    return st;
}

enum status volume_read(struct env_file *file, const struct volume_record *record, uint32_t offset, uint32_t size,
                        bool cached, struct buf *out, struct error *err)
{
    ASSERT(size > 0 && offset <= record->size && size <= record->size - offset);
    uint32_t first = offset / VOLUME_BLOCK_BYTES, blocks = block_count(offset + size) - first;
    uint32_t start = first * VOLUME_BLOCK_BYTES, span = MIN(blocks * VOLUME_BLOCK_BYTES, record->size - start);
    uint8_t crcs[4 * BLOCKS_MAX];
    buf_clear(out);
    uint8_t *data = buf_extend(out, span);
    enum status st = env_file_read(file, record->offset + HEADER_BYTES + 4 * first, crcs, 4 * blocks, err);
    uint64_t from = record->offset + data_start(record->size) + start;
    if (st == ST_OK)
        st = cached ? env_file_read(file, from, data, span, err) : env_file_read_uncached(file, from, data, span, err);
    for (size_t i = 0; st == ST_OK && i < blocks; i++) {
        size_t at = i * VOLUME_BLOCK_BYTES;
        if (get_u32(crcs + 4 * i) !=
            seeded_crc(record->fragment, first + i, data + at, MIN(span - at, VOLUME_BLOCK_BYTES)))
            st = error_set(err, ST_CORRUPT, "block %zu of fragment %016" PRIx64 " fails its checksum", first + i,
                           record->fragment);
    }
    if (st != ST_OK) return st;
    if (offset != start) memmove(data, data + (offset - start), size);
    out->n = size;
    return ST_OK;
}

/* The offset of the next intact header at or after `at`, or `end`. What can't be read is passed over. Mostly the gap
 * only fills a page. */
static uint64_t search_header(struct env_file *file, uint64_t salt, uint64_t at, uint64_t end)
{
    uint8_t *window = mem_alloc(SEARCH_BYTES);
    uint64_t found = end;
    struct volume_record record;
    for (uint64_t step = VOLUME_PAGE_BYTES; at < end && found == end; at += step, step = SEARCH_BYTES) {
        size_t size = (size_t)MIN(end - at, step);
        bool whole = env_file_read(file, at, window, size, NULL) == ST_OK;
        for (size_t i = 0; i + HEADER_BYTES <= size && found == end; i += ALIGNMENT) {
            if (!whole && env_file_read(file, at + i, window + i, HEADER_BYTES, NULL) != ST_OK) continue;
            if (header_decode(salt, at + i, window + i, &record)) found = at + i;
        }
    }
    mem_free(window);
    return found;
}

enum status volume_scan(struct env_file *file, uint64_t salt, void (*found)(void *ctx, const struct volume_record *r),
                        void *ctx, struct error *err)
{
    uint64_t end = 0;
    enum status st = env_file_size(file, &end, err);
    for (uint64_t at = 0; st == ST_OK && at + HEADER_BYTES <= end;) {
        uint8_t header[HEADER_BYTES];
        struct volume_record record;
        /* A header that can't be read may belong to the only copy of a chunk, so the caller must not take it for absent. */
        st = env_file_read(file, at, header, sizeof header, err);
        if (st != ST_OK) break;
        if (header_decode(salt, at, header, &record)) {
            if (at + data_start(record.size) + record.size <= end) found(ctx, &record);
            at += volume_record_bytes(record.size);
        } else {
            at = search_header(file, salt, at + ALIGNMENT, end);
        }
    }
    return st;
}
