/* share_fuzz.c - arbitrary bytes as a block of each kind, and as the parts of a map.
 * SPDX-License-Identifier: Apache-2.0 */
#include "store/engine/share/block_map.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void read_as_each_kind(struct bytes block)
{
    for (int kind = BLOCK_OF_ROWS; kind <= BLOCK_OF_HANDLE_DELTAS; kind++) {
        struct block_cursor c = {0};
        for (block_cursor_begin(&c, block, (enum block_kind)kind); block_cursor_next(&c);)
            ASSERT(c.key.n + c.value.n <= block.n);
        block_cursor_deinit(&c);
    }
}

static void check_copies(struct bytes block, struct bytes rewritten, const struct row_rewrite *rewrite)
{
    struct block_cursor row = {0}, copy = {0};
    block_cursor_begin(&copy, rewritten, BLOCK_OF_ROWS);
    for (block_cursor_begin(&row, block, BLOCK_OF_ROWS); block_cursor_next(&row);) {
        ASSERT(block_cursor_next(&copy) && block_row_tag(&copy) == KIND_VALUE);
        put_be32(row.key.p, rewrite->table);
        ASSERT(bytes_equal(block_row_key(&row), block_row_key(&copy)) && row.value.n == copy.value.n);
        ASSERT(rewrite->stamp != 0 ? get_u64(copy.value.p + rewrite->stamp_at) == rewrite->stamp
                                   : bytes_equal(row.value, copy.value));
    }
    ASSERT(reader_done(&row.entries) && reader_done(&copy.entries));
    block_cursor_deinit(&row);
    block_cursor_deinit(&copy);
}

static void read_as_map(struct bytes input)
{
    struct block_map map = {0};
    struct map_page pages[2];
    struct extent extent;
    for (struct reader page = reader_of(input); extent_get(&page, &extent);)
        ASSERT(extent.link != 0 || extent.size == extent.stored_size);
    if (block_map_decode(input, &map)) {
        block_map_find(&map, map.size / 2, pages);
        ASSERT(pages[0].table_end <= map.size / 2 && map.size / 2 < pages[1].table_end);
    }
    block_map_deinit(&map);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct bytes input = bytes_of(data, size);
    struct row_rewrite rewrite = {7, 2, size % 2};
    struct buf block = {0}, unpacked = {0};
    if (size == 0) return 0;
    read_as_each_kind(input);
    read_as_map(input);
    buf_put_bytes(&block, input);
    block_seal(&block, 0, STORED_LZ4);
    if (block_unpack(buf_view(&block), &unpacked)) read_as_each_kind(buf_view(&unpacked));
    block.n = size;
    if (block_rewrite(&block, &rewrite)) check_copies(input, buf_view(&block), &rewrite);
    buf_deinit(&block);
    buf_deinit(&unpacked);
    return 0;
}
