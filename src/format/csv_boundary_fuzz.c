/* csv_boundary_fuzz.c - cutting CSV at a boundary changes no row, or leaves the first part with an open quote.
 * SPDX-License-Identifier: Apache-2.0 */
#include "format/csv.h"

enum { CUTS = 8 };

/* Appends the rows' fields. A malformed row costs its first line, as in a file scan. False if a quote is open at the end. */
static bool append_rows(struct bytes text, struct csv_dialect dialect, bool ends_file, struct buf *out)
{
    struct csv_row row = {0};
    for (struct error err; text.n != 0; text = bytes_of(text.p + row.size, text.n - row.size)) {
        enum status st = csv_row_parse(&row, dialect, text, ends_file, 1, &err);
        if (st == ST_NOT_READY) break;
        if (st != ST_OK) {
            const uint8_t *line_end = memchr(text.p, '\n', text.n);
            row.size = line_end != NULL ? (size_t)(line_end - text.p) + 1 : text.n;
            row.count = 0;
        }
        buf_put_varint(out, row.count);
        for (size_t i = 0; i < row.count; i++) buf_put_lp(out, row.fields[i].value);
    }
    csv_row_deinit(&row);
    return text.n == 0;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);
int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct csv_dialect dialect = {memchr(data, '\t', size) != NULL ? '\t' : ','};
    if (memchr(data, '\\', size) != NULL) dialect.escape = '\\';
    if (memchr(data, '#', size) != NULL) dialect.comment = '#';
    struct buf whole = {0}, parts = {0};
    ASSERT(append_rows(bytes_of(data, size), dialect, true, &whole));
    for (size_t cut = 0; cut < CUTS; cut++) {
        size_t start = size * cut / CUTS;
        size_t skipped = csv_boundary_find(bytes_of(data + start, size - start), dialect);
        if (skipped == 0) continue;
        size_t boundary = start + skipped;
        ASSERT(boundary <= size && data[boundary - 1] == '\n');
        buf_clear(&parts);
        if (!append_rows(bytes_of(data, boundary), dialect, false, &parts)) continue;
        ASSERT(append_rows(bytes_of(data + boundary, size - boundary), dialect, true, &parts));
        ASSERT(bytes_equal(buf_view(&whole), buf_view(&parts)));
    }
    buf_deinit(&whole);
    buf_deinit(&parts);
    return 0;
}
