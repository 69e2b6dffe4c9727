/* key_file.c - reads the file of --encryption-key-file.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/start/key_file.h"

#include "cli/text_file.h"

enum status key_file_read(const char *path, struct key_file *out, struct error *err)
{
    struct buf text = {0};
    out->count = 0;
    if (path == NULL || path[0] == 0) return ST_OK;
    enum status st = text_file_read_unchecked(path, KEY_FILE_BYTES_MAX, &text, err);
    if (st == ST_OK && key_file_parse(buf_view(&text), out, err) != ST_OK)
        st = error_prefix(err, ST_INVALID, "'%s': ", path);
    if (text.n != 0) cipher_erase(text.p, text.n);
    buf_deinit(&text);
    return st == ST_OK ? ST_OK : error_prefix(err, ST_INVALID, "--encryption-key-file: ");
}
