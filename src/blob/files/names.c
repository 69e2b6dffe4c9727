/* names.c - what may name a bucket or a file.
 * SPDX-License-Identifier: Apache-2.0 */
#include "blob/files/names.h"

#include "base/utf8.h"

bool name_is_reserved(struct bytes name)
{
    static const char *const reserved[] = {"api",      "console",    "health",      "metrics",
                                           "hot.json", "moves.json", "status.json", "webhdfs"};
    for (size_t i = 0; i < ARRAY_COUNT(reserved); i++)
        if (bytes_equal(name, bytes_str(reserved[i]))) return true;
    return false;
}

static bool looks_like_address(const char *name)
{
    size_t dots = 0;
    for (const char *c = name; *c != 0; c++) dots += *c == '.';
    return dots == 3 && name[strspn(name, "0123456789.")] == 0;
}

enum status name_check_bucket(const char *name, struct error *err)
{
    size_t n = strlen(name);
    if (n < 3 || n > BUCKET_NAME_MAX || strspn(name, "abcdefghijklmnopqrstuvwxyz0123456789.-") != n ||
        strchr(".-", name[0]) != NULL || strchr(".-", name[n - 1]) != NULL)
        return error_set(
            err, ST_INVALID,
            "a bucket's name has 3 to 63 lower-case letters, digits, dots or hyphens, and begins and ends with a letter or digit");
    if (strstr(name, "..") != NULL || strstr(name, ".-") != NULL || strstr(name, "-.") != NULL)
        return error_set(err, ST_INVALID, "a dot in a bucket's name must stand between letters or digits");
    if (looks_like_address(name)) return error_set(err, ST_INVALID, "a bucket's name must not look like an IP address");
    if (name_is_reserved(bytes_str(name)))
        return error_set(err, ST_INVALID, "'%s' can't be a bucket: the node serves that route itself", name);
    return ST_OK;
}

size_t name_character_bytes(const char *text)
{
    return utf8_character_bytes(bytes_of(text, MAX(strnlen(text, 4), 1u)));
}

enum status name_check_path(const char *path, struct error *err)
{
    if (path[0] == 0) return error_set(err, ST_INVALID, "a file's path must not be empty");
    if (strlen(path) > FILE_PATH_MAX)
        return error_set(err, ST_TOO_LARGE, "a file's path has %zu bytes; the limit is %u", strlen(path),
                         FILE_PATH_MAX);
    if (!utf8_is_valid(bytes_str(path))) return error_set(err, ST_INVALID, "a file's path must be UTF-8");
    return ST_OK;
}
