/* volume.h - the format of a volume file: an append-only run of fragment records.
 * SPDX-License-Identifier: Apache-2.0
 *
 * Purpose:    writes, finds and reads records. A record is a header, a CRC32C for each 64 KiB of data, and the data.
 * Errors:     ST_CORRUPT when a checksum fails. A damaged header hides its own record only.
 * Threading:  the calls block, so they run on workers. */
#ifndef CAIRN_BLOB_CHUNK_VOLUME_H
#define CAIRN_BLOB_CHUNK_VOLUME_H

#include "blob/chunk/chunk_row.h"
#include "env/env.h"

#define VOLUME_BLOCK_BYTES (64u << 10)
#define VOLUME_PAGE_BYTES  4096u

static inline uint64_t volume_page_end(uint64_t offset)
{
    return (offset + VOLUME_PAGE_BYTES - 1) / VOLUME_PAGE_BYTES * VOLUME_PAGE_BYTES;
}

struct volume_record {
    uint64_t fragment;
    struct chunk_id chunk;
    uint32_t size;   /* of the data */
    uint64_t offset; /* of the header in the file */
};

/* What a record with so much data takes of the file. */
uint64_t volume_record_bytes(uint32_t size);

/* `salt` is random for each volume and enters the checksum of each header, so that a user's bytes can't pass for one.
 * Unless `cached` is set, large data goes around the page cache, here and in volume_read. */
enum status volume_write(struct env_file *file, uint64_t salt, const struct volume_record *record, struct bytes data,
                         bool cached, struct error *err);
/* The same in one request to the disk, at a multiple of VOLUME_PAGE_BYTES. Zeros fill its last page. */
enum status volume_write_pages(struct env_file *file, uint64_t salt, const struct volume_record *record,
                               struct bytes data, struct error *err);
/* Writes a record of another volume again as `to`. Its checksums are copied, not computed, so damage stays visible. */
enum status volume_copy(struct env_file *source, const struct volume_record *from, struct env_file *target,
                        uint64_t salt, const struct volume_record *to, struct error *err);
/* Replaces the content of `out` by a checked range of the record's data. */
enum status volume_read(struct env_file *file, const struct volume_record *record, uint32_t offset, uint32_t size,
                        bool cached, struct buf *out, struct error *err);
/* Calls `found` for each record whose header is intact and which ends within the file. */
enum status volume_scan(struct env_file *file, uint64_t salt, void (*found)(void *ctx, const struct volume_record *r),
                        void *ctx, struct error *err);

#endif
