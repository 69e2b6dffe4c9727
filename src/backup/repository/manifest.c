/* manifest.c - the description of one backup.
 * SPDX-License-Identifier: Apache-2.0
 *
 *   manifest:    "CAIRNBAK" | format u8 | inventory lp | the rest, by format | SHA-256 of all that precedes it
 *   format 2:    count, ranges | the tree of the chunks
 *   range:       table | lo | tree
 *   tree:        blocks | keys | bytes | root lp
 *   format 3:    as format 2, but each range goes on: is a layer u8 | if so: its set's hash (32) | size | replaced keys
 *   table block: hash (32) | size | keys | continues u8
 *   chunk:       hash (32) | size | blob id (16) | index | data slots u8 | parity slots u8
 *   format 1:    count, table blocks, each with its table after its size | count, chunks
 * Other numbers are varints.
 *
 * Format 1 lists every block in the manifest itself, and is read as trees of one level. Cluster version 2 wrote it. */
#include "backup/repository/manifest.h"

#include <stdio.h>
#include <time.h>

#include "backup/protocol.h"
#include "base/mem.h"
#include "blob/digest.h"
#include "model/txn/txn_stamp.h"

#define MAGIC BYTES_LIT("CAIRNBAK")
enum { FLAT_RANGE_BLOCKS = 256 }; /* a flat manifest is read as ranges of about so many blocks */

void backup_name(hlc_t moment, char out[BACKUP_NAME_BYTES])
{
    time_t seconds = (time_t)(hlc_ms(moment) / 1000);
    struct tm parts;
    size_t length = strftime(out, BACKUP_NAME_BYTES, "%Y%m%dT%H%M%S", gmtime_r(&seconds, &parts));
    snprintf(out + length, BACKUP_NAME_BYTES - length, ".%03uZ", (unsigned)(hlc_ms(moment) % 1000));
}

/* ---- entries and nodes ---- */

int chunk_id_compare(const struct chunk_id *a, const struct chunk_id *b)
{
    int order = memcmp(&a->blob, &b->blob, sizeof a->blob);
    return order != 0 ? order : (a->index > b->index) - (a->index < b->index);
}

void block_ref_put(const struct block_ref *block, struct buf *out)
{
    buf_put(out, block->hash, sizeof block->hash);
    buf_put_varint(out, block->size);
}

struct block_ref block_ref_get(struct reader *in)
{
    struct block_ref block;
    reader_take(in, block.hash, sizeof block.hash);
    uint64_t size = reader_varint(in);
    block.size = (uint32_t)size;
    in->failed = in->failed || size > BACKUP_MESSAGE_MAX;
    return block;
}

void table_block_put(const struct table_block *block, struct buf *out)
{
    block_ref_put(&block->block, out);
    buf_put_varint(out, block->keys);
    buf_put_u8(out, block->continues);
}

struct table_block table_block_get(struct reader *in)
{
    struct table_block block = {block_ref_get(in)};
    block.keys = (uint32_t)reader_varint(in);
    block.continues = reader_u8(in) != 0;
    return block;
}

void chunk_block_put(const struct chunk_block *chunk, struct buf *out)
{
    block_ref_put(&chunk->block, out);
    buf_put(out, &chunk->id.blob, sizeof chunk->id.blob);
    buf_put_varint(out, chunk->id.index);
    buf_put_u8(out, chunk->layout.data);
    buf_put_u8(out, layout_second_byte(chunk->layout));
}

struct chunk_block chunk_block_get(struct reader *in)
{
    struct chunk_block chunk = {block_ref_get(in)};
    reader_take(in, &chunk.id.blob, sizeof chunk.id.blob);
    chunk.id.index = (uint32_t)reader_varint(in);
    uint8_t data_slots = reader_u8(in);
    chunk.layout = layout_of_bytes(data_slots, reader_u8(in));
    in->failed = in->failed || !layout_valid(chunk.layout);
    return chunk;
}

bool index_node_open(struct bytes node, unsigned *out_height, struct reader *out_entries)
{
    struct reader in = reader_of(node);
    *out_height = reader_u8(&in);
    *out_entries = in;
    bool good = *out_height <= INDEX_HEIGHT_MAX && reader_left(&in) != 0;
    while (good && reader_left(&in) != 0) {
        struct reader entry = reader_of(reader_lp(&in));
        block_ref_get(&entry);
        good = *out_height == 0 ? !entry.failed : reader_done(&entry);
    }
    return good && !in.failed;
}

/* ---- format 1 ---- */

/* Empties `entry`. */
static void add_flat_entry(struct manifest_range *range, struct buf *entry, uint32_t keys, uint32_t size)
{
    if (range->blocks++ == 0) buf_put_u8(&range->root, 0);
    buf_put_lp(&range->root, buf_view(entry));
    buf_clear(entry);
    range->keys += keys;
    range->bytes += size;
}

static struct manifest_range *add_range(struct buf *ranges, uint64_t table, struct backup_manifest *out)
{
    buf_put(ranges, &(struct manifest_range){.table = (uint32_t)table}, sizeof *out->ranges);
    out->ranges = (void *)ranges->p;
    return &out->ranges[out->range_count++];
}

static void decode_flat(struct reader *in, struct backup_manifest *out)
{
    struct buf ranges = {0}, entry = {0};
    struct manifest_range *range = NULL;
    for (uint64_t left = reader_varint(in); left != 0 && !in->failed; left--) {
        struct table_block block = {block_ref_get(in)};
        uint64_t table = reader_varint(in);
        block.keys = (uint32_t)reader_varint(in);
        block.continues = reader_u8(in) != 0;
        in->failed = in->failed || table >= out->inventory.table_count;
        if (range == NULL || range->table != table || (range->blocks >= FLAT_RANGE_BLOCKS && !block.continues))
            range = add_range(&ranges, table, out);
        table_block_put(&block, &entry);
        add_flat_entry(range, &entry, block.keys, block.block.size);
    }
    for (uint64_t left = reader_varint(in); left != 0 && !in->failed; left--) {
        struct chunk_block chunk = chunk_block_get(in);
        chunk_block_put(&chunk, &entry);
        add_flat_entry(&out->chunks, &entry, 0, chunk.block.size);
    }
    buf_deinit(&entry);
}

/* ---- formats 2 and 3 ---- */

static void put_tree(const struct manifest_range *range, struct buf *out)
{
    buf_put_varint(out, range->blocks);
    buf_put_varint(out, range->keys);
    buf_put_varint(out, range->bytes);
    buf_put_lp(out, buf_view(&range->root));
}

void range_tree_put(const struct manifest_range *range, struct buf *out)
{
    put_tree(range, out);
    buf_put_u8(out, range_is_layer(range));
    if (!range_is_layer(range)) return;
    block_ref_put(&range->replaced, out);
    buf_put_varint(out, range->replaced_keys);
}

static void encode_trees(const struct backup_manifest *manifest, enum manifest_format format, struct buf *out)
{
    buf_put_varint(out, manifest->range_count);
    for (size_t i = 0; i < manifest->range_count; i++) {
        buf_put_varint(out, manifest->ranges[i].table);
        point_put(&manifest->ranges[i].lo, out);
        (format == MANIFEST_LAYERS ? range_tree_put : put_tree)(&manifest->ranges[i], out);
    }
    put_tree(&manifest->chunks, out);
}

static void take_tree(struct reader *in, struct manifest_range *out)
{
    struct reader entries;
    unsigned height;
    out->blocks = reader_varint(in);
    out->keys = reader_varint(in);
    out->bytes = reader_varint(in);
    struct bytes root = reader_lp(in);
    buf_put_bytes(&out->root, root);
    if (out->blocks == 0 ? root.n != 0 : !index_node_open(root, &height, &entries)) in->failed = true;
}

void range_tree_get(struct reader *in, struct manifest_range *out)
{
    take_tree(in, out);
    if (reader_u8(in) == 0) return;
    out->replaced = block_ref_get(in);
    out->replaced_keys = reader_varint(in);
    if (out->replaced.size == 0 || out->replaced.size > CHANGED_SPANS_BYTES_MAX) in->failed = true;
}

static void decode_trees(struct reader *in, enum manifest_format format, struct backup_manifest *out)
{
    struct buf ranges = {0};
    for (uint64_t left = reader_varint(in); left != 0 && !in->failed; left--) {
        uint64_t table = reader_varint(in);
        struct manifest_range *range = add_range(&ranges, table, out);
        range->lo = point_get(in);
        (format == MANIFEST_LAYERS ? range_tree_get : take_tree)(in, range);
        bool has_base = range != out->ranges && range[-1].table == range->table;
        in->failed = in->failed || table >= out->inventory.table_count || (range_is_layer(range) && !has_base);
    }
    take_tree(in, &out->chunks);
}

/* ---- the whole ---- */

void backup_manifest_encode(const struct backup_manifest *manifest, struct buf *out)
{
    ASSERT(out->n == 0);
    enum manifest_format format = backup_manifest_has_layers(manifest) ? MANIFEST_LAYERS : MANIFEST_TREES;
    buf_put_bytes(out, MAGIC);
    buf_put_u8(out, (uint8_t)format);
    buf_put_lp(out, buf_view(&manifest->inventory.encoded));
    encode_trees(manifest, format, out);
    struct digest_value checksum = digest_of(DIGEST_SHA256, buf_view(out));
    buf_put_bytes(out, digest_view(&checksum));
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
    uint8_t format = reader_u8(&in);
    if (format < MANIFEST_FLAT || format > MANIFEST_LAYERS)
        return error_set(err, ST_VERSION, "it was made by a later version of Cairn");
    if (!inventory_decode(reader_lp(&in), &out->inventory)) in.failed = true;
    else if (format == MANIFEST_FLAT) decode_flat(&in, out);
    else decode_trees(&in, format, out);
    if (reader_done(&in)) return ST_OK;
    backup_manifest_deinit(out);
    return error_set(err, ST_CORRUPT, "its manifest can't be decoded");
}

uint64_t ranges_count_keys(const struct manifest_range *ranges, size_t count)
{
    uint64_t keys = 0;
    for (size_t i = 0; i < count; i++) keys += ranges[i].keys - ranges[i].replaced_keys;
    return keys;
}

bool backup_manifest_has_layers(const struct backup_manifest *manifest)
{
    for (size_t i = 0; i < manifest->range_count; i++)
        if (range_is_layer(&manifest->ranges[i])) return true;
    return false;
}

uint64_t backup_manifest_blocks(const struct backup_manifest *manifest)
{
    uint64_t blocks = manifest->chunks.blocks;
    for (size_t i = 0; i < manifest->range_count; i++) blocks += manifest->ranges[i].blocks;
    return blocks;
}

void backup_manifest_deinit(struct backup_manifest *manifest)
{
    inventory_deinit(&manifest->inventory);
    for (size_t i = 0; i < manifest->range_count; i++) buf_deinit(&manifest->ranges[i].root);
    mem_free(manifest->ranges);
    buf_deinit(&manifest->chunks.root);
    *manifest = (struct backup_manifest){0};
}
