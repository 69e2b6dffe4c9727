/* parquet_fuzz.c - any bytes as a Parquet file give rows or an error, and what is read can be written and read again.
 * SPDX-License-Identifier: Apache-2.0 */
#include "base/status.h"
#include "format/parquet/parquet.h"

enum { COLUMNS_MAX = 24, ROWS_MAX = 64, GROUPS_MAX = 4 };

static bool read_bytes(void *ctx, uint64_t offset, uint64_t length, struct buf *out, struct sql_error *err)
{
    const struct bytes *file = ctx;
    ASSERT(offset <= file->n && length <= file->n - offset);
    buf_put(out, file->p + offset, length);
    return true;
}

/* Where both ways of reading succeed, they give the same values. */
static void check_packed(struct sql_context *context, const struct parquet_file *file, size_t group,
                         const size_t *positions, size_t count, struct value *const *columns, size_t row_count)
{
    struct packed_column packed[COLUMNS_MAX], *out[COLUMNS_MAX];
    struct parquet_reader *reader = parquet_reader_new(file, group, positions, count);
    size_t rows = 0;
    for (size_t i = 0; i < count; i++) out[i] = &packed[i];
    if (!parquet_read_packed(reader, context, out, &rows)) rows = 0;
    for (size_t i = 0; i < count; i++)
        for (size_t r = 0; r < rows; r++) {
            struct value value = packed_value_at(&packed[i], r);
            ASSERT(r >= row_count || value_compare(file->columns[i].type, value, columns[i][r]) == 0);
        }
    parquet_reader_free(reader);
}

/* Writes the first rows of the first row groups to `copy`. Returns their number, or -1. */
static int64_t rewrite(struct sql_context *context, struct bytes data, struct buf *copy)
{
    static struct value values[COLUMNS_MAX][ROWS_MAX];
    struct value *columns[COLUMNS_MAX], row[COLUMNS_MAX], min, max;
    size_t positions[COLUMNS_MAX];
    struct parquet_file file;
    if (!parquet_open(context, (struct parquet_source){read_bytes, &data, data.n}, &file) || file.column_count == 0)
        return -1;
    size_t count = MIN(file.column_count, (size_t)COLUMNS_MAX);
    for (size_t i = 0; i < count; i++) {
        positions[i] = i;
        columns[i] = values[i];
    }
    struct parquet_writer *writer = parquet_writer_new(file.columns, count, data.n % (PARQUET_UNCOMPRESSED + 1));
    int64_t total = 0;
    bool ok = true;
    for (size_t group = 0; ok && group < MIN(file.group_count, (size_t)GROUPS_MAX); group++) {
        struct parquet_reader *reader = parquet_reader_new(&file, group, positions, count);
        size_t rows = 0;
        for (size_t i = 0; i < count; i++) (void)parquet_bounds(context, &file, group, i, &min, &max);
        ok = parquet_read(reader, context, columns, ROWS_MAX, &rows);
        check_packed(context, &file, group, positions, count, columns, ok ? rows : 0);
        for (size_t r = 0; ok && r < rows; r++, total++) {
            for (size_t i = 0; i < count; i++) row[i] = values[i][r];
            ok = parquet_write(writer, context, row, copy);
        }
        parquet_reader_free(reader);
    }
    ok = ok && parquet_writer_finish(writer, context, copy);
    parquet_writer_free(writer);
    return ok ? total : -1;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct arena arena = {0};
    struct sql_error error;
    struct sql_context context = {&arena, &error, .extra_float_digits = 1};
    struct buf first = {0}, second = {0};
    int64_t rows = rewrite(&context, bytes_of(data, size), &first);
    ASSERT(rows < 0 || rewrite(&context, buf_view(&first), &second) >= MIN(rows, 1));
    buf_deinit(&first);
    buf_deinit(&second);
    arena_deinit(&arena);
    return 0;
}
