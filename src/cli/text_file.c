/* text_file.c - see text_file.h.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/text_file.h"

#include <errno.h>
#include <stdio.h>

#include "base/encoding.h"

enum { UTF32_BYTES = 4, PIECE_BYTES = 64 << 10 /* a file of keys fits into one */ };

enum status text_file_read_unchecked(const char *path, size_t bytes_max, struct buf *out, struct error *err)
{
    struct buf raw = {0};
    size_t raw_max = UTF32_BYTES * (bytes_max + 1); /* with a mark */
    FILE *file = fopen(path, "re");
    if (file == NULL) return error_set(err, ST_IO, "'%s': %s", path, strerror(errno));
    setvbuf(file, NULL, _IONBF, 0); /* so that no copy stays behind */
    do {
        buf_reserve(&raw, PIECE_BYTES);
        raw.n += fread(raw.p + raw.n, 1, PIECE_BYTES, file);
    } while (raw.n <= raw_max && !feof(file) && !ferror(file));
    enum status st = ferror(file) ? error_set(err, ST_IO, "%s", strerror(errno)) : ST_OK;
    fclose(file);
    if (st == ST_OK && raw.n <= raw_max) st = encoding_decode_file(buf_view(&raw), out, err);
    if (st == ST_OK && (raw.n > raw_max || out->n > bytes_max))
        st = error_set(err, ST_TOO_LARGE, "it has more than %zu bytes", bytes_max);
    explicit_bzero(raw.p, raw.n);
    buf_deinit(&raw);
    return st == ST_OK ? st : error_prefix(err, st, "'%s': ", path);
}

enum status text_file_read(const char *path, size_t bytes_max, struct buf *out, struct error *err)
{
    enum status st = text_file_read_unchecked(path, bytes_max, out, err);
    if (st != ST_OK || encoding_check_text(buf_view(out), err) == ST_OK) return st;
    return error_prefix(err, ST_INVALID, "'%s': ", path);
}
