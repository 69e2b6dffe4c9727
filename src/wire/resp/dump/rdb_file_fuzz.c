/* rdb_file_fuzz.c - any file is read or refused; a value's pieces add up, and an entry reads the same from its place.
 * SPDX-License-Identifier: Apache-2.0 */
#include "wire/resp/dump/rdb_file.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

enum { BYTES_MAX = 1 << 20 };

static void count_piece(void *ctx, const struct rdb_value *piece)
{
    uint64_t *count = ctx;
    ASSERT(piece->count_before == *count && piece->count != 0 && piece->count <= RDB_PIECE_ITEMS);
    ASSERT(piece->items.n <= BYTES_MAX);
    *count += piece->count;
}

static void check_key(struct rdb_file *file)
{
    uint64_t count = 0, end = file->next.offset, database = file->entry.database;
    rdb_file_pieces(file, &(struct rdb_pieces){count_piece, &count});
    file->next = file->entry.place;
    enum status st = rdb_file_next(file, NULL);
    ASSERT(st == ST_OK && file->next.offset == end && file->entry.database == database);
    ASSERT(count == file->entry.value.count_before + file->entry.value.count);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct rdb_file file = {bytes_of(data, size), {.value_bytes_max = 1 << 10, .bytes_max = BYTES_MAX}};
    struct error err;
    enum status st;
    while ((st = rdb_file_next(&file, &err)) == ST_OK && file.entry.kind != RDB_ENTRY_END) {
        ASSERT(file.next.offset > file.entry.place.offset && file.next.offset <= size);
        if (file.entry.kind == RDB_ENTRY_KEY && file.entry.outcome == RDB_OK) check_key(&file);
    }
    if (st == ST_OK) (void)rdb_file_verify(&file, &err);
    rdb_file_deinit(&file);
    return 0;
}
