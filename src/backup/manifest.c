/* manifest.c - the description of one backup.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   "CAIRNBAK" | format u8 | inventory lp | count, table blocks | count, chunks | SHA-256 of all that precedes it
 *   table block: hash (32) | size | table | keys | continues u8
 *   chunk:       hash (32) | size | blob id (16) | index | data slots u8 | parity slots u8
 * Other numbers are varints. */
#include "backup/manifest.h"

#include <stdio.h>
#include <time.h>

#include "backup/protocol.h"
#include "base/mem.h"
#include "blob/digest.h"

#define MAGIC BYTES_LIT("CAIRNBAK")
enum { FORMAT = 1 };

void backup_name(hlc_t moment, char out[BACKUP_NAME_BYTES])
{
    time_t seconds = (time_t)(hlc_ms(moment) / 1000);
    struct tm parts;
    size_t length = strftime(out, BACKUP_NAME_BYTES, "%Y%m%dT%H%M%S", gmtime_r(&seconds, &parts));
    snprintf(out + length, BACKUP_NAME_BYTES - length, ".%03uZ", (unsigned)(hlc_ms(moment) % 1000));
}

int chunk_block_compare(const void *a, const void *b)
{
    const struct chunk_id *left = &((const struct chunk_block *)a)->id, *right = &((const struct chunk_block *)b)->id;
    int order = memcmp(&left->blob, &right->blob, sizeof left->blob);
    return order != 0 ? order : (left->index > right->index) - (left->index < right->index);
}

static void put_ref(const struct block_ref *block, struct buf *out)
{
    buf_put(out, block->hash, sizeof block->hash);
    buf_put_varint(out, block->size);
}

static struct block_ref take_ref(struct reader *in)
{
    struct block_ref block;
    reader_take(in, block.hash, sizeof block.hash);
    uint64_t size = reader_varint(in);
    block.size = (uint32_t)size;
    in->failed = in->failed || size > BACKUP_MESSAGE_MAX;
    return block;
}

void backup_manifest_encode(const struct backup_manifest *manifest, struct buf *out)
{
    ASSERT(out->n == 0);
    buf_put_bytes(out, MAGIC);
    buf_put_u8(out, FORMAT);
    buf_put_lp(out, buf_view(&manifest->inventory.encoded));
    buf_put_varint(out, manifest->block_count);
    for (size_t i = 0; i < manifest->block_count; i++) {
        const struct table_block *block = &manifest->blocks[i];
        put_ref(&block->block, out);
        buf_put_varint(out, block->table);
        buf_put_varint(out, block->keys);
        buf_put_u8(out, block->continues);
    }
    buf_put_varint(out, manifest->chunk_count);
    for (size_t i = 0; i < manifest->chunk_count; i++) {
        const struct chunk_block *chunk = &manifest->chunks[i];
        put_ref(&chunk->block, out);
        buf_put(out, &chunk->id.blob, sizeof chunk->id.blob);
        buf_put_varint(out, chunk->id.index);
        buf_put_u8(out, chunk->layout.data);
        buf_put_u8(out, chunk->layout.parity);
    }
    struct digest_value checksum = digest_of(DIGEST_SHA256, buf_view(out));
    buf_put_bytes(out, digest_view(&checksum));
}

/* Of entries that each begin with a hash. */
static size_t take_count(struct reader *in)
{
    uint64_t count = reader_varint(in);
    in->failed = in->failed || count > reader_left(in) / BLOCK_HASH_BYTES;
    return in->failed ? 0 : (size_t)count;
}

static bool decode_blocks(struct reader *in, struct backup_manifest *out)
{
    out->block_count = take_count(in);
    out->blocks = mem_zalloc((out->block_count + 1) * sizeof *out->blocks);
    for (struct table_block *block = out->blocks; block < out->blocks + out->block_count; block++) {
        block->block = take_ref(in);
        block->table = (uint32_t)reader_varint(in);
        block->keys = (uint32_t)reader_varint(in);
        block->continues = reader_u8(in) != 0;
        if (block->table >= out->inventory.table_count) return false;
    }
    out->chunk_count = take_count(in);
    out->chunks = mem_zalloc((out->chunk_count + 1) * sizeof *out->chunks);
    for (struct chunk_block *chunk = out->chunks; chunk < out->chunks + out->chunk_count; chunk++) {
        chunk->block = take_ref(in);
        reader_take(in, &chunk->id.blob, sizeof chunk->id.blob);
        chunk->id.index = (uint32_t)reader_varint(in);
        chunk->layout.data = reader_u8(in);
        chunk->layout.parity = reader_u8(in);
        if (!layout_valid(chunk->layout)) return false;
    }
    return reader_done(in);
}

enum status backup_manifest_decode(struct bytes encoded, struct backup_manifest *out, struct error *err)
{
    struct bytes covered = bytes_of(encoded.p, encoded.n - MIN(encoded.n, (size_t)BLOCK_HASH_BYTES));
    struct reader in = reader_of(covered);
    *out = (struct backup_manifest){0};
    if (!bytes_equal(reader_bytes(&in, MAGIC.n), MAGIC))
        return error_set(err, ST_CORRUPT, "it is not a manifest of Cairn");
    struct digest_value checksum = digest_of(DIGEST_SHA256, covered);
    if (memcmp(checksum.bytes, encoded.p + covered.n, BLOCK_HASH_BYTES) != 0)
        return error_set(err, ST_CORRUPT, "its manifest fails its checksum");
    if (reader_u8(&in) != FORMAT) return error_set(err, ST_VERSION, "it was made by a later version of Cairn");
    if (inventory_decode(reader_lp(&in), &out->inventory) && decode_blocks(&in, out)) return ST_OK;
    backup_manifest_deinit(out);
    return error_set(err, ST_CORRUPT, "its manifest can't be decoded");
}

void backup_manifest_deinit(struct backup_manifest *manifest)
{
    inventory_deinit(&manifest->inventory);
    mem_free(manifest->blocks);
    mem_free(manifest->chunks);
    *manifest = (struct backup_manifest){0};
}
