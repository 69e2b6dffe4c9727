/* key_file.c - reads the file of --encryption-key-file.
 * SPDX-License-Identifier: Apache-2.0 */
#include "cli/key_file.h"

#include <errno.h>
#include <stdio.h>

enum status key_file_read(const char *path, struct key_file *out, struct error *err)
{
    char text[KEY_FILE_BYTES_MAX + 1];
    out->count = 0;
    if (path == NULL || path[0] == 0) return ST_OK;
    FILE *file = fopen(path, "re");
    if (file == NULL) return error_set(err, ST_INVALID, "--encryption-key-file: '%s': %s", path, strerror(errno));
    setvbuf(file, NULL, _IONBF, 0); /* so that no copy stays behind */
    size_t size = fread(text, 1, sizeof text, file);
    enum status st = ferror(file) ? error_set(err, ST_INVALID, "%s", strerror(errno))
                                  : key_file_parse(bytes_of(text, size), out, err);
    fclose(file);
    cipher_erase(text, sizeof text);
    return st == ST_OK ? ST_OK : error_prefix(err, st, "--encryption-key-file: '%s': ", path);
}
