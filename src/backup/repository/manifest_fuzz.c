/* manifest_fuzz.c - any bytes behind a good checksum are refused, or decode to a manifest that encodes to the same. Any bytes as
 * the root of a list of blocks are refused, or give as many entries as the range says.
 * SPDX-License-Identifier: Apache-2.0 */
#include "backup/repository/block_list.h"
#include "backup/restore/restore_internal.h"
#include "blob/digest.h"
#include "model/txn/txn_stamp.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static enum status get_nothing(struct storage *s, struct storage_name name, struct buf *out, struct error *err)
{
    return ST_NOT_FOUND;
}

static void walk(const struct manifest_range *range, bool of_chunks)
{
    static const struct storage_ops ops = {.get = get_nothing};
    struct storage empty = {&ops, "empty"};
    struct backup_run run = {{.storage = &empty}};
    struct block_list_cursor cursor = {&run, range};
    enum status st = ST_OK;
    while (st == ST_OK && block_list_has_more(&cursor))
        st = of_chunks ? block_list_next_chunk(&cursor, &(struct chunk_block){0}, NULL)
                       : block_list_next_block(&cursor, &(struct table_block){0}, NULL);
    ASSERT(st == ST_OK || st == ST_CORRUPT);
    block_list_cursor_deinit(&cursor);
}

static void check_same(const struct manifest_range *a, const struct manifest_range *b)
{
    ASSERT(a->table == b->table && point_equal(&a->lo, &b->lo));
    ASSERT(a->blocks == b->blocks && a->keys == b->keys && a->bytes == b->bytes);
    ASSERT(bytes_equal(buf_view(&a->root), buf_view(&b->root)));
    ASSERT(a->replaced.size == b->replaced.size && a->replaced_keys == b->replaced_keys);
}

static void decode_manifest(enum manifest_format format, struct bytes inventory, struct bytes rest)
{
    struct buf file = {0}, encoded = {0};
    struct backup_manifest manifest, again;
    buf_put_bytes(&file, BYTES_LIT("CAIRNBAK"));
    buf_put_u8(&file, (uint8_t)format);
    if (inventory.n != 0) buf_put_lp(&file, inventory);
    buf_put_bytes(&file, rest);
    struct digest_value checksum = digest_of(DIGEST_SHA256, buf_view(&file));
    buf_put_bytes(&file, digest_view(&checksum));
    if (backup_manifest_decode(buf_view(&file), &manifest, NULL) == ST_OK) {
        backup_manifest_encode(&manifest, &encoded);
        ASSERT(backup_manifest_decode(buf_view(&encoded), &again, NULL) == ST_OK);
        ASSERT(again.range_count == manifest.range_count);
        for (size_t i = 0; i < manifest.range_count; i++) {
            check_same(&manifest.ranges[i], &again.ranges[i]);
            walk(&manifest.ranges[i], false);
        }
        check_same(&manifest.chunks, &again.chunks);
        walk(&manifest.chunks, true);
        backup_manifest_deinit(&again);
        backup_manifest_deinit(&manifest);
    }
    buf_deinit(&file);
    buf_deinit(&encoded);
}

/* So that the bytes also reach what follows a good inventory. */
static void put_inventory_of_one_table(struct buf *out)
{
    struct table_definition definition;
    definition_init(&definition);
    ASSERT(definition_name(&definition, BYTES_LIT("t"), NULL) == ST_OK);
    memset(buf_extend(out, CLUSTER_ID_BYTES + 4), 0, CLUSTER_ID_BYTES + 4); /* up to the tables */
    buf_put_varint(out, 1); /* its id: 0 is the catalog's, which stands for the cluster's settings */
    buf_put_varint(out, 1); /* its rows */
    definition_encode(&definition, out);
    memset(buf_extend(out, 3), 0, 3);
    struct inventory inventory;
    ASSERT(inventory_decode(buf_view(out), &inventory) && inventory.table_count == 1);
    inventory_deinit(&inventory);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct manifest_range range = {.blocks = 1 + size % 3};
    struct buf inventory = {0};
    struct key_record record;
    put_inventory_of_one_table(&inventory);
    for (enum manifest_format format = MANIFEST_FLAT; format <= MANIFEST_LAYERS; format++) {
        decode_manifest(format, (struct bytes){0}, input);
        decode_manifest(format, buf_view(&inventory), input);
    }
    buf_put_bytes(&range.root, input);
    walk(&range, false);
    walk(&range, true);
    struct reader in = reader_of(input);
    (void)import_target_get(&in, &(struct import_target){0});
    for (in = reader_of(input); key_record_get(&in, &record);) ASSERT(key_record_type(&record) != NULL);
    in = reader_of(input);
    for (struct row_span span; row_span_get(&in, &span);) ASSERT(span.lo.n != 0);
    struct buf dropped_tables = {0};
    (void)inventory_decode_dropped(input, &dropped_tables);
    buf_deinit(&dropped_tables);
    buf_deinit(&range.root);
    buf_deinit(&inventory);
    return 0;
}
